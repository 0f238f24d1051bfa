/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes reach_hosts_parse() with one datagram of a route or neighbor dump. The lists must stay within their
 * limits, and the neighbors must be sorted and have unicast MACs. */
#include <stdlib.h>

#include "speaker/layer2/net/eth.h"
#include "speaker/layer2/net/reach_hosts.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        uint8_t *exact = malloc(size ? size : 1);
        struct reach_hosts h = { .ifindex = 2 };

        if (!exact)
                return 0;
        memcpy(exact, data, size); /* An exact-size heap copy lets ASan detect a read past the end. */
        (void)reach_hosts_parse(&h, exact, size);
        free(exact);
        if (h.n_gateways > REACH_GATEWAYS_MAX || h.n_neighbors > REACH_NEIGHBORS_MAX)
                abort();
        for (size_t i = 0; i < h.n_neighbors; i++)
                if (!eth_mac_is_unicast(h.neighbors[i].mac) ||
                        (i > 0 && h.neighbors[i - 1].age > h.neighbors[i].age))
                        abort();
        return 0;
}
