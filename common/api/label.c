/* SPDX-License-Identifier: Apache-2.0 */
/* Shortens long names to label values by replacing the end of the name with a hash. */
#include "common/api/label.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"

constexpr int PREFIX_BYTES = 40;
constexpr int HASH_BYTES = 11;

const char *label_value(char out[static LABEL_VALUE_MAX], const char *name)
{
        size_t len = strlen(name), at;
        uint8_t digest[32];

        if (len < LABEL_VALUE_MAX) {
                memcpy(out, name, len + 1);
                return out;
        }
        if (EVP_Digest(name, len, digest, nullptr, EVP_sha256(), nullptr) != 1)
                alloc_failed();
        memcpy(out, name, PREFIX_BYTES);
        out[PREFIX_BYTES] = '-';
        at = PREFIX_BYTES + 1;
        for (size_t i = 0; i < HASH_BYTES; i++)
                at += (size_t)snprintf(out + at, LABEL_VALUE_MAX - at, "%02x", digest[i]);
        return out;
}
