/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the decoder of the memberlist node metadata that other speakers send. Every input must decode. The
 * metadata of a metallb-c speaker must keep its flags (failback delay, leaving, ineligible) through a round
 * trip of encoding and decoding. Unless the encoder truncates the metadata, the interface names and subnet
 * counts must be kept too. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/shared/node_meta.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trip(const struct node_meta *m)
{
        uint8_t bytes[NODE_META_MAX];
        size_t n = node_meta_encode(bytes, m);
        struct node_meta *copy = node_meta_decode(bytes, n);

        assert(copy->native && copy->in_failback_delay == m->in_failback_delay &&
                copy->leaving == m->leaving);
        assert(copy->ineligible == m->ineligible);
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
        struct node_meta *m = node_meta_decode(data, size);

        (void)node_meta_reachability(m, &ip, nullptr, 0);
        if (m->native && size <= NODE_META_MAX)
                check_round_trip(m);
        free(m);
        return 0;
}
