/* SPDX-License-Identifier: Apache-2.0 */
/* The failover state machine's table of peers, indexed by node name and by the MAC addresses that the peers
 * use on the local LANs. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/failover/internal.h"

struct node *node_find(const struct duty *d, const char *name)
{
        struct node *n;

        HASH_FIND_STR(d->nodes, name, n);
        return n;
}

struct node *node_get(struct duty *d, const char *name)
{
        size_t len = strlen(name);
        struct node *n = node_find(d, name);

        if (n)
                return n;
        n = calloc(1, sizeof(*n) + len + 1);
        if (!n)
                return NULL;
        memcpy(n->name, name, len + 1);
        HASH_ADD_STR(d->nodes, name, n);
        if (!n->hh.tbl) {
                free(n);
                return NULL;
        }
        return n;
}

static void forget_macs(struct duty *d, struct node *n)
{
        for (size_t i = 0; i < n->n_macs; i++)
                if (n->macs[i].hh.tbl)
                        HASH_DEL(d->macs, &n->macs[i]);
        free(n->macs);
        n->macs = NULL;
        n->n_macs = 0;
}

void node_count_bare(struct duty *d, struct node *n)
{
        bool was = n->bare;

        n->bare = n != d->me && n->status == DUTY_ALIVE && n->n_macs == 0;
        d->n_bare = d->n_bare - was + n->bare;
}

static void add_mac(struct duty *d, struct node *n, struct mac_of *at, const uint8_t mac[static 6])
{
        struct mac_of *known;

        memcpy(at->mac, mac, 6);
        at->node = n;
        HASH_FIND(hh, d->macs, at->mac, 6, known);
        if (known && known->node->status != DUTY_ALIVE) { /* the machine has another name now */
                HASH_DEL(d->macs, known);
                known->hh.tbl = NULL;
                known = NULL;
        }
        if (!known)
                HASH_ADD(hh, d->macs, mac, 6, at);
}

/* A node that has just started, or runs MetalLB now, tells no links: it has those it had before. Without memory
 * for the index the node's MACs are nobody's until its next meta. */
void node_set_meta(struct duty *d, struct node *n, struct meta *meta)
{
        free(n->meta);
        n->meta = meta;
        if (n == d->me || meta->n_links == 0)
                return;
        forget_macs(d, n);
        n->macs = calloc(meta->n_links, sizeof(*n->macs));
        n->n_macs = n->macs ? meta->n_links : 0;
        for (size_t i = 0; i < n->n_macs; i++)
                add_mac(d, n, &n->macs[i], meta->links[i].mac);
        post_is_members(d, n);
}

void node_free(struct duty *d, struct node *n)
{
        d->n_bare -= n->bare;
        forget_macs(d, n);
        if (d->disputed == n)
                d->disputed = NULL;
        HASH_DEL(d->nodes, n);
        free(n->meta);
        free(n);
}

bool node_present(const struct duty *d, const struct node *n)
{
        if (n == d->me || !d->conf.gossip)
                return true;
        return n->status == DUTY_ALIVE && !n->gone;
}

bool node_is_theirs(const struct duty *d, const struct node *n)
{
        return n != d->me && d->conf.gossip && n->meta && !n->meta->ours;
}

bool node_is_known(const struct node *n, uint64_t now_ms)
{
        return n->n_macs > 0 && now_ms - n->died_ms < KEEP_MS;
}

bool node_may_live(const struct node *n, uint64_t now_ms)
{
        return n->status == DUTY_DEAD && node_is_known(n, now_ms);
}

struct node *duty_by_mac(const struct duty *d, const uint8_t mac[static 6])
{
        struct mac_of *m;

        HASH_FIND(hh, d->macs, mac, 6, m);
        return m ? m->node : NULL;
}

bool duty_may_be_members(const struct duty *d, uint64_t now_ms)
{
        for (const struct node *n = d->nodes; n && d->n_bare > 0; n = n->hh.next)
                if (n->bare && now_ms - n->came_ms < NEW_MS)
                        return true;
        return false;
}

int duty_macs(struct duty *d, const char *name, const uint8_t (*macs)[6], size_t count)
{
        struct node *n = node_find(d, name);
        struct mac_of *fresh;

        if (!n || n == d->me || count == 0 || (n->meta && n->meta->n_links > 0))
                return 0;
        fresh = calloc(count, sizeof(*fresh));
        if (!fresh)
                return -ENOMEM;
        forget_macs(d, n);
        n->macs = fresh;
        n->n_macs = count;
        for (size_t i = 0; i < count; i++)
                add_mac(d, n, &fresh[i], macs[i]);
        post_is_members(d, n);
        node_count_bare(d, n);
        return 0;
}
