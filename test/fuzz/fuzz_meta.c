/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the decoder of the memberlist node metadata that other speakers send. Decoded metadata must survive
 * a round trip through the encoder, unless the encoder has to truncate it. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/failover/node_meta.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void again(const struct meta *m)
{
        uint8_t bytes[META_MAX];
        size_t n = meta_put(bytes, m);
        struct meta *copy = meta_get(bytes, n);

        assert(copy && copy->ours && copy->withhold == m->withhold && copy->leaving == m->leaving);
        assert(copy->out == m->out);
        assert(copy->n_links == m->n_links || copy->truncated);
        for (size_t i = 0; i < copy->n_links && copy->n_links == m->n_links; i++) {
                assert(strcmp(copy->links[i].name, m->links[i].name) == 0);
                assert(copy->links[i].n_subnets == m->links[i].n_subnets);
        }
        free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        struct ip ip = { IP_V4, { 192, 0, 2, 1 } };
        struct meta *m = meta_get(data, size);

        assert(m);
        assert(meta_able(m, &ip, NULL, 0) <= meta_heard(m, &ip, NULL, 0));
        if (m->ours && size <= META_MAX)
                again(m);
        free(m);
        return 0;
}
