/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps one slot for each node that has a part in a VIP, with that node's last statement, and computes the
 * failover order from the slots. Pure: no I/O, clock or logging. */
#include <stdlib.h>

#include "speaker/failover/internal.h"

#define UNLISTED_MAX    (CANDIDATE_LIST_MAX + 4) /* Slots of one VIP for nodes outside its candidate list. */
#define FORMER_OWNER_MS 3600000 /* How long a silent former owner is still told of the new owner. */

struct failover_slot *failover_slot_find(const struct failover_vip *v, const struct failover_peer *p)
{
        for (size_t i = 0; i < v->n_slots; i++)
                if (v->slots[i].peer == p)
                        return &v->slots[i];
        return NULL;
}

void failover_slot_mark(struct failover *d, struct failover_vip *v, struct failover_slot *s)
{
        if (!s || s->peer == d->self)
                return;
        v->changed_stamp = d->stamp;
        if (s->dirty)
                return;
        s->dirty = true;
        v->n_dirty++;
        s->peer->n_dirty++;
        failover_wake(d, 0);
}

void failover_slot_confirm(struct failover_vip *v, struct failover_slot *s)
{
        if (!s->dirty)
                return;
        assert(v->n_dirty > 0 && s->peer->n_dirty > 0);
        s->dirty = false;
        s->offered &= s->peer == v->successor;
        v->n_dirty--;
        s->peer->n_dirty--;
}

void failover_mark_slots(struct failover *d, struct failover_vip *v)
{
        for (size_t i = 0; i < v->n_slots; i++)
                failover_slot_mark(d, v, &v->slots[i]);
}

static void slot_init(
        struct failover *d, struct failover_vip *v, struct failover_slot *s, struct failover_peer *p)
{
        *s = (struct failover_slot){ .peer = p };
        p->n_slots++;
        failover_slot_mark(d, v, s);
}

static void slot_fini(struct failover_vip *v, struct failover_slot *s)
{
        failover_slot_confirm(v, s);
        s->peer->n_slots--;
}

void failover_free_slots(struct failover_vip *v)
{
        while (v->n_slots > 0)
                slot_fini(v, &v->slots[--v->n_slots]);
        free(TAKE(v->slots));
}

struct failover_slot *failover_slot_get(struct failover *d, struct failover_vip *v, struct failover_peer *p)
{
        struct failover_slot *s = failover_slot_find(v, p);

        if (s || v->n_slots - v->n_listed >= UNLISTED_MAX)
                return s;
        s = realloc(v->slots, (v->n_slots + 1u) * sizeof(*s));
        if (!s)
                return NULL;
        v->slots = s;
        s += v->n_slots++;
        slot_init(d, v, s, p);
        return s;
}

/* True if a node outside the candidate list still has a part in the VIP. A former owner that has gone silent
 * may still be answering behind a partition, so it must be told as soon as it is reachable. */
static bool is_involved(const struct failover *d, const struct failover_vip *v, const struct failover_slot *s,
        uint64_t now_ms)
{
        if (s->peer == d->self || s->peer == v->owner || !s->peer->speaks)
                return s->peer == v->owner && s->peer != d->self;
        if (s->peer->contact == CONTACT_LOST)
                return s->role == OWNERSHIP_OWNER && now_ms - s->peer->silent_ms < FORMER_OWNER_MS;
        return s->dirty || s->role != OWNERSHIP_STANDBY || s->flags & OWNERSHIP_YOURS;
}

/* Returns a number that grows when the API ranks this node higher relative to the owner. Changes of the
 * membership leave it alone. */
static int64_t lead(const struct failover *d, const struct failover_vip *v)
{
        const struct failover_slot *self = failover_slot_find(v, d->self),
                                   *owner = failover_slot_find(v, v->owner);

        if (!self || self >= v->slots + v->n_listed)
                return INT64_MIN;
        return owner ? 2 * ((int64_t)self->score - owner->score) + (self < owner) : 0;
}

/* Rebuilds the slots from the candidate list. A VIP without a list has this node as its only candidate. */
static bool relist(struct failover *d, struct failover_vip *v, const struct candidate_list *list)
{
        size_t n = list ? list->n : 1, at = n;
        struct failover_slot *slots = calloc(n + v->n_slots, sizeof(*slots));
        const struct failover_slot *owner = failover_slot_find(v, v->owner);
        bool had_list = v->slots, had_owner = owner && owner < v->slots + v->n_listed;
        int64_t old_lead = lead(d, v);

        for (size_t i = 0; slots && i < n; i++)
                if (!(slots[i].peer = list ? failover_peer_get(d, list->entries[i].node) : d->self))
                        free(TAKE(slots));
        if (!slots)
                return false;
        for (size_t i = 0; i < n; i++) {
                struct failover_slot *old = failover_slot_find(v, slots[i].peer);

                if (old) {
                        slots[i] = *old;
                        old->peer = NULL;
                } else {
                        slot_init(d, v, &slots[i], slots[i].peer);
                }
                slots[i].score = list ? (int32_t)MIN(list->entries[i].score, INT32_MAX) : 0;
        }
        for (size_t i = 0; i < v->n_slots; i++)
                if (v->slots[i].peer)
                        slots[at++] = v->slots[i];
        free(v->slots);
        v->slots = slots;
        v->n_listed = (uint8_t)n;
        v->n_slots = (uint8_t)at;
        /* The failback delay holds back a node that has recovered, but not a change made through the API. */
        owner = failover_slot_find(v, v->owner);
        if (had_list && ((had_owner && owner < slots + n) || old_lead == INT64_MIN) && lead(d, v) > old_lead)
                v->held = false;
        return true;
}

bool failover_refresh(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        const struct candidate_list *list = failover_desired(d, v)->candidates;

        if (!v->slots || v->list_digest != (list ? list->digest : 0)) {
                if (!relist(d, v, list))
                        return false;
                v->list_digest = list ? list->digest : 0;
        }
        for (size_t i = v->n_slots; i-- > v->n_listed;)
                if (!is_involved(d, v, &v->slots[i], now_ms)) {
                        slot_fini(v, &v->slots[i]);
                        v->slots[i] = v->slots[--v->n_slots];
                }
        return true;
}

/* The candidate list does not show the members that this node took for dead meanwhile. */
bool failover_may_be_replaced(const struct failover *d, const struct failover_vip *v)
{
        bool others = v->n_slots > 1 || !failover_desired(d, v)->candidates;

        for (const struct failover_peer *p = d->peers; p && !others; p = p->hh.next)
                others = p->status == FAILOVER_PEER_DEAD;
        return others && failover_state_answers(v->state);
}

bool failover_is_confirmed(const struct failover *d, const struct failover_vip *v)
{
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++)
                if (s->dirty && s->peer->speaks && failover_peer_is_reachable(d, s->peer))
                        return false;
        return true;
}

/* Without a statement, the metadata of the node decides. */
enum fitness failover_slot_fitness(
        const struct failover *d, const struct failover_vip *v, const struct failover_slot *s)
{
        const struct desired_vip *vip = failover_desired(d, v);
        const struct node_meta *m = s->peer->meta;
        const struct candidate_list_entry *entry;
        enum node_meta_reach reach;

        if (s->peer == d->self || (s->known && s->peer->speaks))
                return s->peer == d->self ? v->fitness : s->fitness;
        if (m && (m->leaving || m->ineligible))
                return m->ineligible ? FITNESS_INELIGIBLE : FITNESS_LEAVING;
        if (!m || (size_t)(s - v->slots) >= candidate_list_count(vip->candidates))
                return FITNESS_FIT;
        entry = &vip->candidates->entries[s - v->slots];
        reach = node_meta_reachability_with_dampened(m, &vip->ip, entry->interfaces, entry->n_interfaces);
        return fitness_of_links(
                reach != NODE_META_UNREACHABLE, reach == NODE_META_REACHABLE, d->conf.require_subnet);
}

/* A mute owner knows this node's failback delay only from the metadata, where it applies to all VIPs. */
static bool is_held(const struct failover *d, const struct failover_vip *v, const struct failover_slot *s)
{
        /* A delay that never ends keeps the VIP where it is, but does not choose the successor. */
        if (!v->owner ||
                (d->conf.failback_ms == FAILOVER_NO_FAILBACK && v->owner == d->self &&
                        !fitness_can_announce(v->fitness)))
                return false;
        if (s->peer == d->self)
                return d->failback_until_ms && (v->held || (v->owner != d->self && !v->owner->speaks));
        if (s->known && s->peer->speaks)
                return s->flags & OWNERSHIP_HELD;
        return s->peer->meta && s->peer->meta->in_failback_delay;
}

struct failover_order failover_get_order(const struct failover *d, const struct failover_vip *v)
{
        struct failover_order o = { .self = SIZE_MAX, .owner = SIZE_MAX, .ahead = SIZE_MAX };
        struct fitness_candidate c[CANDIDATE_LIST_MAX] = { 0 };
        size_t order[CANDIDATE_LIST_MAX], owner = SIZE_MAX;

        for (size_t i = 0; i < v->n_listed; i++) {
                const struct failover_slot *s = &v->slots[i];

                c[i] = (struct fitness_candidate){ .fitness = failover_slot_fitness(d, v, s),
                        .held = is_held(d, v, s),
                        .member = failover_peer_is_member(d, s->peer),
                        .reachable = failover_peer_is_reachable(d, s->peer),
                        .legacy = failover_peer_is_legacy(s->peer) };
                owner = s->peer == v->owner ? i : owner;
        }
        o.n = fitness_order(c, v->n_listed, owner, order);
        for (size_t i = 0; i < o.n; i++) {
                o.v[i] = &v->slots[order[i]];
                o.self = o.v[i]->peer == d->self ? i : o.self;
                o.owner = order[i] == owner ? i : o.owner;
        }
        if (o.self != SIZE_MAX)
                o.ahead = o.self - (o.owner < o.self);
        return o;
}
