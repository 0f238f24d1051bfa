/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the decoder of the node reports that speakers publish. A decoded report must survive a round trip
 * through the encoder. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/nodereport.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void again(struct nodereport *r)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        CLEANUP(buf_fini) struct buf first = BUF_INIT, second = BUF_INIT;
        struct nodereport copy;

        nodereport_encode(&first, r);
        assert(a && buf_ok(&first) && first.len <= NODEREPORT_MAX);
        assert(nodereport_decode(&copy, a, buf_str(&first)) == 0);
        assert(copy.has_ring == r->has_ring && copy.withhold_until_s == r->withhold_until_s);
        assert(r->cut || (copy.n_held == r->n_held && copy.n_wrong == r->n_wrong));
        assert(r->cut || copy.n_links == r->n_links);
        if (r->cut || r->n_members > NODEREPORT_MEMBERS)
                return;
        nodereport_encode(&second, &copy);
        assert(first.len == second.len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        char *text = malloc(size + 1);
        struct nodereport r;

        if (!a || !text) {
                free(text);
                return 0;
        }
        memcpy(text, data, size);
        text[size] = '\0';
        if (nodereport_decode(&r, a, text) == 0)
                again(&r);
        free(text);
        return 0;
}
