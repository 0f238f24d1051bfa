/* SPDX-License-Identifier: Apache-2.0 */
/* Implements legacy_peer.h by matching member IP addresses against one dump of the neighbor table. */
#include "speaker/layer2/dataplane/legacy_peer.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/layer2/net/neigh.h"

constexpr int NEIGH_MS = 5000;
/* Lookup interval while the MAC address of some legacy speaker is unknown. */
constexpr int NEIGH_SOON_MS = 1000;
constexpr int NEIGH_MACS = 4; /* Maximum number of MAC addresses stored per legacy speaker. */

struct legacy_peer {
        struct ip ip;
        const char *name;
        uint8_t macs[NEIGH_MACS][6];
        size_t n;
};

struct legacy_peer_list {
        struct legacy_peer *v;
        size_t n;
};

bool legacy_peer_is_alive(const struct swim_member *m)
{
        return !m->self && (m->status == SWIM_ALIVE || m->status == SWIM_SUSPECT) &&
                !node_meta_is_native(m->meta, m->n_meta);
}

static void on_neighbour(void *ctx, const struct ip *ip, const uint8_t mac[static 6])
{
        struct legacy_peer_list *all = ctx;

        for (size_t i = 0; i < all->n; i++)
                if (ip_equal(&all->v[i].ip, ip) && all->v[i].n < NEIGH_MACS)
                        memcpy(all->v[i].macs[all->v[i].n++], mac, 6);
}

uint64_t legacy_peer_learn_macs(const struct swim *s, struct failover *failover)
{
        CLEANUP(freep) struct legacy_peer *v = xcalloc(swim_member_count(s) + 1, sizeof(*v));
        struct legacy_peer_list all = { .v = v };
        uint64_t again = NEIGH_MS;
        struct swim_member m;

        for (size_t i = 0; swim_member_at(s, i, &m); i++)
                if (legacy_peer_is_alive(&m))
                        v[all.n++] = (struct legacy_peer){ .ip = m.addr.ip, .name = m.name };
        if (all.n > 0 && neigh_read(on_neighbour, &all) == 0)
                for (size_t i = 0; i < all.n; i++) {
                        failover_add_peer_macs(failover, v[i].name, (const uint8_t (*)[6])v[i].macs, v[i].n);
                        again = v[i].n == 0 ? NEIGH_SOON_MS : again;
                }
        return all.n == 0 ? 0 : again;
}
