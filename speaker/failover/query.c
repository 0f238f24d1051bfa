/* SPDX-License-Identifier: Apache-2.0 */
/* Queries on the failover state, used by the responder, the membership module and status reporting. Pure: no
 * I/O, clock or logging. */
#include <string.h>

#include "speaker/failover/internal.h"

enum failover_state failover_get_state(const struct failover *d, size_t vip)
{
        return d->vips[vip].state;
}

bool failover_should_reply(const struct failover *d, size_t vip, const uint8_t mac[static 6])
{
        enum failover_state s = d->vips[vip].state;
        struct failover_peer *by;

        if (s != FAILOVER_YIELDING)
                return failover_state_answers(s);
        by = failover_peer_by_mac(d, mac);
        return !by || by != failover_best_candidate(d, vip, NULL) ||
                (d->vips[vip].may_reply_to_successor && strcmp(d->self->name, by->name) < 0);
}

/* True if a legacy speaker is alive, or died or left less than MOVE_MS ago. Always true without memberlist,
 * because the answer is then unknown. */
static bool legacy_speaker_may_be_alive(const struct failover *d, uint64_t now_ms)
{
        if (!d->conf.use_memberlist)
                return true;
        for (const struct failover_peer *n = d->peers; n; n = n->hh.next)
                if (failover_peer_is_legacy(d, n) &&
                        (failover_peer_is_up(d, n) || now_ms - n->died_ms < MOVE_MS))
                        return true;
        return false;
}

bool failover_is_foreign_host(
        const struct failover *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        const struct failover_vip *p = &d->vips[vip];

        if (p->state != FAILOVER_ACTIVE || failover_peer_by_mac(d, mac) ||
                failover_has_new_peer_without_macs(d, now_ms))
                return false;
        return (failover_vip_is_doubted(p, now_ms) && now_ms - p->doubted_ms >= MOVE_MS) ||
                !legacy_speaker_may_be_alive(d, now_ms);
}

bool failover_get_fast_ping_peers(struct failover *d, const char **names, size_t max, size_t *ret_n)
{
        uint64_t sum = 0;
        bool changed;

        *ret_n = 0;
        if (!d->fast_ping_changed)
                return false;
        d->fast_ping_changed = false;
        for (struct failover_peer *n = d->peers; n; n = n->hh.next) {
                if (!n->fast_pinged || n == d->self)
                        continue;
                /* A sum of name hashes, so the order does not matter. */
                sum += n->hh.hashv * 0x9e3779b97f4a7c15u;
                if (*ret_n < max)
                        names[(*ret_n)++] = n->name;
        }
        changed = sum != d->fast_ping_hash;
        d->fast_ping_hash = sum;
        return changed;
}

size_t failover_get_successors(struct failover *d, const char **names, size_t max)
{
        size_t n = 0;

        for (size_t i = 0; i < d->set->n; i++) {
                struct failover_peer *successor = failover_state_answers(d->vips[i].state)
                        ? failover_best_candidate(d, i, d->self)
                        : NULL;

                if (!successor || successor->is_successor || n >= max)
                        continue;
                successor->is_successor = true;
                names[n++] = successor->name;
        }
        for (struct failover_peer *h = d->peers; h; h = h->hh.next)
                h->is_successor = false;
        return n;
}

const char *failover_take_conflicting_peer(struct failover *d)
{
        const struct failover_peer *n = d->disputed;

        d->disputed = NULL;
        return n ? n->name : NULL;
}

bool failover_is_idle(const struct failover *d)
{
        for (size_t i = 0; i < d->set->n; i++)
                if (failover_state_answers(d->vips[i].state))
                        return false;
        return true;
}

uint64_t failover_failback_deadline(const struct failover *d)
{
        return d->in_failback_delay ? d->failback_until_ms : 0;
}

bool failover_blocked_changed(struct failover *d)
{
        bool changed = d->blocked_changed;

        d->blocked_changed = false;
        return changed;
}

size_t failover_get_blocked(const struct failover *d, struct failover_blocked_vip *v, size_t max)
{
        size_t n = 0;

        for (size_t i = 0; i < d->set->n; i++) {
                const struct failover_vip *p = &d->vips[i];
                bool owner = failover_liveness_blocks(d, i);

                if (p->state != FAILOVER_BLOCKED && !owner)
                        continue;
                if (n < max) {
                        v[n] = (struct failover_blocked_vip){ .ip = d->set->vips[i].ip,
                                .node = p->owner && !p->foreign ? p->owner->name : NULL,
                                .foreign = !owner && p->foreign,
                                .since_ms = owner ? p->owner->started_ms : p->blocked_since_ms };
                        memcpy(v[n].mac, owner ? p->owner->mac : p->mac, sizeof(v[n].mac));
                }
                n++;
        }
        return n;
}
