/* SPDX-License-Identifier: Apache-2.0 */
/* Applies full desired sets, and partial ones (which hold only changes), to the failover state machine. A VIP
 * that is in both the old and the new set keeps its state. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/failover/internal.h"

#define LIST_CACHE_SIZE 64 /* Number of candidate lists whose resolved peers are cached. */

/* Frees the peers that are in no candidate list and not alive in memberlist, because they are gone from the
 * cluster. Peers with remembered MAC addresses are kept. The control loop removes dead nodes from the lists,
 * but such a node is still on the LAN if only gossip is interrupted, or if it left and came back with a
 * different memberlist key. It must not be mistaken for a foreign host. */
static void forget_unused_peers(struct failover *d, uint64_t now_ms)
{
        struct failover_peer *n, *next;

        for (n = d->peers; n; n = n->hh.next)
                n->owns_vips = false;
        for (size_t i = 0; i < d->set->n; i++)
                if (d->vips[i].owner)
                        d->vips[i].owner->owns_vips = true;
        HASH_ITER (hh, d->peers, n, next)
                if (n != d->self && !n->n_candidacies && !n->owns_vips && n->status != FAILOVER_PEER_ALIVE &&
                        !failover_peer_has_macs(n, now_ms))
                        failover_peer_free(d, n);
}

struct failover_list_cache {
        const struct candidate_list *list;
        struct failover_peer *nodes[CANDIDATE_LIST_MAX];
};

/* Resolves the node names of @list to peers, using a cache because VIPs share lists. Returns 0 or -ENOMEM. */
static int resolve_candidates(struct failover *d, struct failover_list_cache cache[static LIST_CACHE_SIZE],
        const struct candidate_list *list, struct failover_vip *p)
{
        struct failover_list_cache *m = &cache[((uintptr_t)list >> 4) % LIST_CACHE_SIZE];

        if (m->list != list) {
                m->list = NULL;
                for (size_t i = 0; i < list->n; i++) {
                        m->nodes[i] = failover_peer_get(d, list->entries[i].node);
                        if (!m->nodes[i])
                                return -ENOMEM;
                }
                m->list = list;
        }
        memcpy(p->candidates, m->nodes, list->n * sizeof(*p->candidates));
        return 0;
}

static int resolve_all_candidates(struct failover *d, const struct desired *set, struct failover_vip *vips)
{
        struct failover_list_cache cache[LIST_CACHE_SIZE] = { { .list = NULL } };

        for (size_t i = 0; i < set->n; i++) {
                vips[i].next_ms = NEVER;
                if (set->vips[i].candidates &&
                        resolve_candidates(d, cache, set->vips[i].candidates, &vips[i]) < 0)
                        return -ENOMEM;
        }
        return 0;
}

/* Returns the index of @n in the candidate list of @p, or the length of the list if @n is not listed. */
static size_t rank_in(const struct failover_vip *p, const struct failover_peer *n)
{
        size_t at = 0;

        while (at < CANDIDATE_LIST_MAX && p->candidates[at] && p->candidates[at] != n)
                at++;
        return at;
}

static void count_candidates(const struct failover_vip *p, int by)
{
        for (size_t i = 0; i < CANDIDATE_LIST_MAX && p->candidates[i]; i++)
                p->candidates[i]->n_candidacies += (unsigned)by;
}

/* True if @h is a peer that memberlist considers dead but that may still answer on the LAN, and @h is not in
 * the VIP's new candidate list. */
static bool is_lost(const struct failover *d, const struct failover_peer *h, const struct failover_vip *now,
        uint64_t now_ms)
{
        return h && h != d->self && failover_peer_may_be_alive(h, now_ms) &&
                rank_in(now, h) == rank_in(now, NULL);
}

/* Computes p->ahead (the peers that outranked this node until they were removed from the candidate list as
 * dead) from the old `ahead` array and the old candidate list. If only gossip is interrupted, a peer that was
 * the first candidate when it was declared dead keeps announcing; among several such peers, the earliest
 * does. Former first candidates are therefore dropped last when the array is full. */
static void keep_ahead(
        const struct failover *d, const struct failover_vip *old, struct failover_vip *p, uint64_t now_ms)
{
        size_t n = 0, own_rank = rank_in(old, d->self);
        struct failover_peer *found[AHEAD_MAX] = { NULL };

        for (size_t i = 0; i < old->n_firsts; i++)
                if (is_lost(d, old->ahead[i], p, now_ms))
                        found[n++] = old->ahead[i];
        if (n < AHEAD_MAX && own_rank > 0 && is_lost(d, old->candidates[0], p, now_ms))
                found[n++] = old->candidates[0];
        p->n_firsts = (uint8_t)n;
        for (size_t i = old->n_firsts; i < AHEAD_MAX && n < AHEAD_MAX; i++)
                if (is_lost(d, old->ahead[i], p, now_ms))
                        found[n++] = old->ahead[i];
        for (size_t i = 1; i < own_rank && n < AHEAD_MAX; i++)
                if (is_lost(d, old->candidates[i], p, now_ms))
                        found[n++] = old->candidates[i];
        memcpy(p->ahead, found, sizeof(found));
}

/* Copies the state of a VIP from @old to @p, except for the candidate list, which @p already has. Updates
 * p->ahead to match that list. */
static void inherit(
        const struct failover *d, const struct failover_vip *old, struct failover_vip *p, uint64_t now_ms)
{
        struct failover_peer *candidates[CANDIDATE_LIST_MAX];

        memcpy(candidates, p->candidates, sizeof(candidates));
        *p = *old;
        memcpy(p->candidates, candidates, sizeof(candidates));
        if (old->ahead[0] || memcmp(old->candidates, candidates, sizeof(candidates)) != 0)
                keep_ahead(d, old, p, now_ms);
}

static void withdraw(struct failover *d, size_t vip, uint64_t now_ms)
{
        if (d->vips[vip].state != FAILOVER_BACKUP)
                failover_vip_lose(d, vip, FAILOVER_CAUSE_WITHDRAWN, NULL, now_ms);
}

static void carry_over(
        struct failover *d, const struct desired *set, struct failover_vip *vips, uint64_t now_ms)
{
        for (size_t i = 0; i < d->set->n; i++) {
                const struct desired_vip *v = desired_find(set, &d->set->vips[i].ip);

                if (v)
                        inherit(d, &d->vips[i], &vips[v - set->vips], now_ms);
                else
                        withdraw(d, i, now_ms);
        }
}

/* Rebuilds d->waiting, the list of VIPs that have a deadline, after the indexes of the VIPs have changed. */
static void rebuild_waiting_list(struct failover *d)
{
        d->n_waiting = 0;
        for (size_t i = 0; i < d->set->n; i++) {
                d->vips[i].waits = d->vips[i].next_ms != NEVER;
                if (d->vips[i].waits)
                        d->waiting[d->n_waiting++] = i;
        }
}

int failover_set_desired(struct failover *d, const struct desired *set, uint64_t now_ms)
{
        CLEANUP(freep) struct failover_vip *vips = calloc(set->n + 1, sizeof(*vips));
        CLEANUP(freep) size_t *waiting = calloc(2 * set->n + 1, sizeof(*waiting));

        if (!vips || !waiting || resolve_all_candidates(d, set, vips) < 0)
                return -ENOMEM;
        carry_over(d, set, vips, now_ms);
        free(d->vips);
        d->vips = TAKE(vips);
        d->set = set;
        free(d->waiting);
        d->waiting = TAKE(waiting);
        rebuild_waiting_list(d);
        for (struct failover_peer *n = d->peers; n; n = n->hh.next)
                n->n_candidacies = 0;
        for (size_t i = 0; i < set->n; i++)
                count_candidates(&d->vips[i], 1);
        d->blocked_changed = true;
        forget_unused_peers(d, now_ms);
        failover_finish_partial(d);
        d->dirty = true;
        d->due_ms = now_ms;
        return 0;
}

/* ---- partial sets ----
 * Unused peers are freed, and no longer pinged, at the latest when the next full set arrives. */

int failover_begin_partial(struct failover *d, const struct desired *partial)
{
        size_t n = d->set->n + partial->n + 1, *waiting;
        struct failover_vip *vips = realloc(d->vips, n * sizeof(*vips));

        if (!vips)
                return -ENOMEM;
        d->vips = vips;
        waiting = realloc(d->waiting, 2 * n * sizeof(*waiting));
        if (!waiting)
                return -ENOMEM;
        d->waiting = waiting;
        for (size_t i = 0; i < partial->n; i++)
                for (size_t k = 0; k < candidate_list_count(partial->vips[i].candidates); k++)
                        if (!failover_peer_get(d, partial->vips[i].candidates->entries[k].node))
                                return -ENOMEM;
        return 0;
}

void failover_put_vip(struct failover *d, size_t vip, bool is_new, uint64_t now_ms)
{
        const struct candidate_list *list = d->set->vips[vip].candidates;
        struct failover_vip p = { .next_ms = NEVER };

        for (size_t i = 0; i < candidate_list_count(list); i++)
                p.candidates[i] = failover_peer_find(d, list->entries[i].node);
        count_candidates(&p, 1);
        if (!is_new) {
                count_candidates(&d->vips[vip], -1);
                inherit(d, &d->vips[vip], &p, now_ms);
        }
        if (p.owner)
                p.owner->owns_vips = true;
        d->vips[vip] = p;
        failover_vip_mark(d, vip, now_ms);
}

void failover_drop_vip(struct failover *d, size_t vip, uint64_t now_ms)
{
        size_t last = d->set->n - 1, kept = 0;

        withdraw(d, vip, now_ms);
        count_candidates(&d->vips[vip], -1);
        d->vips[vip] = d->vips[last];
        for (size_t i = 0; i < d->n_waiting; i++)
                if (d->waiting[i] != vip)
                        d->waiting[kept++] = d->waiting[i] == last ? vip : d->waiting[i];
        d->n_waiting = kept;
}

void failover_finish_partial(struct failover *d)
{
        for (struct failover_peer *n = d->peers; n; n = n->hh.next) {
                d->blocked_changed |= n->block_reported;
                /* A running liveness check of the peer continues, however often partial sets arrive. */
                if (n->phase != FAILOVER_LIVENESS_IDLE)
                        failover_liveness_rebase(d, n);
        }
}
