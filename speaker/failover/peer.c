/* SPDX-License-Identifier: Apache-2.0 */
/* The failover state machine's table of peers, indexed by node name and by the MAC addresses that the peers
 * use on the local LANs. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/failover/internal.h"

struct failover_peer *failover_peer_find(const struct failover *d, const char *name)
{
        struct failover_peer *n;

        HASH_FIND_STR(d->peers, name, n);
        return n;
}

struct failover_peer *failover_peer_get(struct failover *d, const char *name)
{
        size_t len = strlen(name);
        struct failover_peer *n = failover_peer_find(d, name);

        if (n)
                return n;
        n = calloc(1, sizeof(*n) + len + 1);
        if (!n)
                return NULL;
        memcpy(n->name, name, len + 1);
        HASH_ADD_STR(d->peers, name, n);
        if (!n->hh.tbl) {
                free(n);
                return NULL;
        }
        return n;
}

static void forget_macs(struct failover *d, struct failover_peer *n)
{
        for (size_t i = 0; i < n->n_macs; i++)
                if (n->macs[i].hh.tbl)
                        HASH_DEL(d->macs, &n->macs[i]);
        free(n->macs);
        n->macs = NULL;
        n->n_macs = 0;
}

void failover_peer_update_macs_unknown(struct failover *d, struct failover_peer *n)
{
        bool was = n->macs_unknown;

        n->macs_unknown = n != d->self && n->status == FAILOVER_PEER_ALIVE && n->n_macs == 0;
        d->n_macs_unknown = d->n_macs_unknown - was + n->macs_unknown;
}

static void add_mac(struct failover *d, struct failover_peer *n, struct failover_peer_mac *at,
        const uint8_t mac[static 6])
{
        struct failover_peer_mac *known;

        memcpy(at->mac, mac, 6);
        at->node = n;
        HASH_FIND(hh, d->macs, at->mac, 6, known);
        if (known && known->node->status != FAILOVER_PEER_ALIVE) {
                /* The MAC address belonged to a node that is not alive: assume that the machine was
                 * renamed. */
                HASH_DEL(d->macs, known);
                known->hh.tbl = NULL;
                known = NULL;
        }
        if (!known)
                HASH_ADD(hh, d->macs, mac, 6, at);
}

/* A node that has just started, or that now runs MetalLB, advertises no links, so it keeps its previous MAC
 * addresses. If the entries for the MAC address table cannot be allocated, the node's MAC addresses are
 * unknown until its next metadata arrives. */
void failover_peer_set_meta(struct failover *d, struct failover_peer *n, struct node_meta *meta)
{
        free(n->meta);
        n->meta = meta;
        if (n == d->self || meta->n_links == 0)
                return;
        forget_macs(d, n);
        n->macs = calloc(meta->n_links, sizeof(*n->macs));
        n->n_macs = n->macs ? meta->n_links : 0;
        for (size_t i = 0; i < n->n_macs; i++)
                add_mac(d, n, &n->macs[i], meta->links[i].mac);
        failover_on_peer_macs_learned(d, n);
}

void failover_peer_free(struct failover *d, struct failover_peer *n)
{
        d->n_macs_unknown -= n->macs_unknown;
        forget_macs(d, n);
        if (d->disputed == n)
                d->disputed = NULL;
        HASH_DEL(d->peers, n);
        free(n->meta);
        free(n);
}

bool failover_peer_is_up(const struct failover *d, const struct failover_peer *n)
{
        if (n == d->self || !d->conf.use_memberlist)
                return true;
        return n->status == FAILOVER_PEER_ALIVE && !n->down;
}

bool failover_peer_is_legacy(const struct failover *d, const struct failover_peer *n)
{
        return n != d->self && d->conf.use_memberlist && n->meta && !n->meta->native;
}

bool failover_peer_has_macs(const struct failover_peer *n, uint64_t now_ms)
{
        return n->n_macs > 0 && now_ms - n->died_ms < KEEP_MACS_MS;
}

bool failover_peer_may_be_alive(const struct failover_peer *n, uint64_t now_ms)
{
        return n->status == FAILOVER_PEER_DEAD && failover_peer_has_macs(n, now_ms);
}

struct failover_peer *failover_peer_by_mac(const struct failover *d, const uint8_t mac[static 6])
{
        struct failover_peer_mac *m;

        HASH_FIND(hh, d->macs, mac, 6, m);
        return m ? m->node : NULL;
}

bool failover_has_new_peer_without_macs(const struct failover *d, uint64_t now_ms)
{
        for (const struct failover_peer *n = d->peers; n && d->n_macs_unknown > 0; n = n->hh.next)
                if (n->macs_unknown && now_ms - n->joined_ms < NEW_PEER_MS)
                        return true;
        return false;
}

int failover_set_peer_macs(struct failover *d, const char *name, const uint8_t (*macs)[6], size_t count)
{
        struct failover_peer *n = failover_peer_find(d, name);
        struct failover_peer_mac *fresh;

        if (!n || n == d->self || count == 0 || (n->meta && n->meta->n_links > 0))
                return 0;
        fresh = calloc(count, sizeof(*fresh));
        if (!fresh)
                return -ENOMEM;
        forget_macs(d, n);
        n->macs = fresh;
        n->n_macs = count;
        for (size_t i = 0; i < count; i++)
                add_mac(d, n, &fresh[i], macs[i]);
        failover_on_peer_macs_learned(d, n);
        failover_peer_update_macs_unknown(d, n);
        return 0;
}
