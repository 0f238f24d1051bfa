/* SPDX-License-Identifier: Apache-2.0 */
/* Implements base64.h. */
#include "common/base/base64.h"

#include <limits.h>
#include <openssl/evp.h>
#include <string.h>

#include "common/base/alloc.h"

int base64_decode_text(char **ret, const char *text)
{
        CLEANUP(freep) char *clean = nullptr, *out = nullptr;
        size_t n = 0, pad = 0;
        int len;

        clean = xmalloc(strlen(text) + 1);
        for (const char *p = text; *p; p++) {
                if (strchr(" \t\r\n", *p))
                        continue;
                pad += *p == '=';
                clean[n++] = *p;
        }
        if (n % 4 != 0 || n > INT_MAX || pad > 2 || (pad > 0 && clean[n - 1] != '=') ||
                (pad == 2 && clean[n - 2] != '='))
                return ERR_MALFORMED;
        out = xcalloc(1, n / 4 * 3 + 1);
        len = EVP_DecodeBlock((unsigned char *)out, (const unsigned char *)clean, (int)n);
        /* Rejects embedded NUL bytes. EVP_DecodeBlock() decodes padding as zero bytes and includes them in
         * len. */
        if (len < 0 || memchr(out, '\0', (size_t)len - pad))
                return ERR_MALFORMED;
        out[(size_t)len - pad] = '\0';
        *ret = TAKE(out);
        return 0;
}
