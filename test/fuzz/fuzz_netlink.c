/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the table of the node's network interfaces (speaker/layer2/net/linktab.h) with datagrams of rtnetlink
 * messages. The first two input bytes select where the rest is split into two datagrams. For any input, also
 * after a datagram is repeated, the interfaces must be sorted by index and have valid names and addresses. An
 * rtnetlink dump that lists no interface must empty the table. */
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/net/eth.h"
#include "speaker/layer2/net/linktab.h"
#include "test/fuzz/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void apply_datagram(struct linktab *t, const uint8_t *p, size_t len, struct linktab_result *changes)
{
        uint8_t *exact = malloc(len ? len : 1);

        require(exact != nullptr);
        memcpy(exact, p, len);
        linktab_apply(t, exact, len, changes);
        (void)linktab_parse_route(exact, len); /* Only the sanitizers judge this call. */
        free(exact);
}

static void check_invariants(const struct linktab *t)
{
        for (size_t i = 0; i < linktab_count(t); i++) {
                const struct linktab_link *l = linktab_at(t, i);

                require(i == 0 || linktab_at(t, i - 1)->index < l->index);
                require(linktab_find(t, l->index) == l && linktab_by_mac(t, l->mac) != nullptr);
                require(l->index != 0 && l->name[0] != '\0' &&
                        memchr(l->name, 0, sizeof(l->name)) != nullptr);
                require(l->n_addrs <= LINKTAB_ADDRS_MAX && (l->n_addrs == 0 || linktab_link_can_announce(l)));
                for (size_t k = 0; k < l->n_addrs; k++) {
                        const struct linktab_addr *a = &l->addrs[k];

                        require(a->ip.family == IP_V4 || a->ip.family == IP_V6);
                        require(a->subnet.ip.family == a->ip.family && a->subnet.len <= ip_bits(&a->ip));
                        require(ip_prefix_has(&a->subnet, &a->subnet.ip) && linktab_link_has_ip(l, &a->ip));
                }
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        struct linktab *t = nullptr;
        struct linktab_result changes;
        size_t split;

        if (size < 2)
                return 0;
        t = linktab_new();
        split = MIN((size_t)eth_get_be16(data), size - 2);
        data += 2;
        apply_datagram(t, data, split, &changes);
        check_invariants(t);
        apply_datagram(t, data + split, size - 2 - split, &changes);
        linktab_propagate_notify(t);
        check_invariants(t);
        linktab_mark(t);
        apply_datagram(t, data, split, &changes);
        (void)linktab_sweep(t);
        check_invariants(t);
        linktab_mark(t);
        require(linktab_sweep(t) || linktab_count(t) == 0);
        require(linktab_count(t) == 0);
        (void)linktab_free(t);
        return 0;
}
