/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the LZW codec. Decompressing the input may succeed or fail, but must not produce more than LIMIT
 * bytes. Compressing the input and decompressing the result must give the input back. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/memberlist/wire/lzw.h"

constexpr int LIMIT = 100000;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(buf_fini) struct buf out = {}, compressed = {};
        uint8_t *exact = malloc(size ? size : 1);
        int r;

        if (!exact)
                return 0;
        memcpy(exact, data, size);
        r = lzw_decode(&out, exact, size, LIMIT);
        if (out.len > LIMIT || (r != 0 && r != -EBADMSG && r != -E2BIG))
                abort();
        buf_reset(&out);
        lzw_encode(&compressed, exact, size);
        if (lzw_decode(&out, (uint8_t *)compressed.p, compressed.len, size) < 0 || out.len != size ||
                memcmp(buf_str(&out), exact, size) != 0)
                abort();
        free(exact);
        return 0;
}
