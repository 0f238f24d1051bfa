/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps one slot for each node that has a part in a VIP, with that node's last statement. Pure: no
 * I/O, clock or logging. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/layer2/failover/internal.h"

/* Slots of one VIP for nodes outside its candidate list. */
constexpr int UNLISTED_MAX = CANDIDATE_LIST_MAX + 4;

struct failover_slot *failover_slot_find(const struct failover_vip *v, const struct failover_peer *p)
{
        for (size_t i = 0; i < v->n_slots; i++)
                if (v->slots[i].peer == p)
                        return &v->slots[i];
        return nullptr;
}

void failover_slot_mark(struct failover *fo, struct failover_vip *v, struct failover_slot *s)
{
        if (!s)
                return;
        if (s->peer == fo->self)
                return;
        v->changed_stamp = fo->stamp;
        if (s->dirty)
                return;
        s->dirty = true;
        v->n_dirty++;
        s->peer->n_dirty++;
        failover_wake(fo, 0);
}

void failover_slot_confirm(struct failover_vip *v, struct failover_slot *s)
{
        if (!s->dirty)
                return;
        assert(v->n_dirty > 0 && s->peer->n_dirty > 0);
        s->dirty = false;
        s->offered &= s->peer == failover_successor(v);
        v->n_dirty--;
        s->peer->n_dirty--;
}

void failover_mark_slots(struct failover *fo, struct failover_vip *v)
{
        for (size_t i = 0; i < v->n_slots; i++)
                failover_slot_mark(fo, v, &v->slots[i]);
}

static void slot_init(
        struct failover *fo, struct failover_vip *v, struct failover_slot *s, struct failover_peer *p)
{
        *s = (struct failover_slot){ .peer = p };
        p->n_slots++;
        failover_slot_mark(fo, v, s);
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
        v->n_listed = 0;
        free(TAKE(v->slots));
}

struct failover_slot *failover_slot_get(struct failover *fo, struct failover_vip *v, struct failover_peer *p)
{
        struct failover_slot *s = failover_slot_find(v, p);

        if (s)
                return s;
        if (v->n_slots - v->n_listed >= UNLISTED_MAX)
                return nullptr;
        v->slots = xreallocarray(v->slots, v->n_slots + 1u, sizeof(*s));
        s = &v->slots[v->n_slots++];
        slot_init(fo, v, s, p);
        return s;
}

/* True if a node outside the candidate list still has a part in the VIP. A former owner that has gone silent
 * may still be answering behind a partition, so it must be told as soon as it is reachable. */
static bool is_involved(const struct failover *fo, const struct failover_vip *v,
        const struct failover_slot *s, uint64_t now_ms)
{
        if (s->peer == fo->self)
                return false;
        if (s->peer == v->owner)
                return true;
        if (!s->peer->uses_messages)
                return false;
        if (s->peer->contact == CONTACT_LOST)
                return s->role == OWNERSHIP_OWNER && now_ms - s->peer->silent_ms < FAILOVER_FORGET_MS;
        return s->dirty || s->role != OWNERSHIP_STANDBY || s->flags & OWNERSHIP_YOURS;
}

/* How the API ranks this node relative to the owner. The membership does not change that. */
struct failover_lead {
        bool self_listed, owner_listed;
        int64_t value; /* If both are listed: grows when this node is ranked higher. */
};

static struct failover_lead lead_of(const struct failover *fo, const struct failover_vip *v)
{
        const struct failover_slot *self = failover_slot_find(v, fo->self);
        const struct failover_slot *owner = failover_slot_find(v, v->owner);
        struct failover_lead lead = { failover_is_listed(v, self), failover_is_listed(v, owner), 0 };
        const bool both_listed = lead.self_listed && lead.owner_listed;

        if (both_listed)
                lead.value = 2 * ((int64_t)self->score - owner->score) + (self < owner);
        return lead;
}

static bool is_promotion(struct failover_lead before, struct failover_lead after)
{
        if (!before.self_listed)
                return after.self_listed;
        return after.self_listed && before.owner_listed && after.owner_listed && after.value > before.value;
}

/* Returns zeroed slots that have only the peers of the list, with room for the VIP's current slots; or
 * nullptr if the table of peers is full. A VIP without a list has this node as its only candidate. */
static struct failover_slot *new_slots(
        struct failover *fo, const struct failover_vip *v, const struct candidate_list *list, size_t n)
{
        struct failover_slot *slots = xcalloc(n + v->n_slots, sizeof(*slots));

        for (size_t i = 0; slots && i < n; i++) {
                slots[i].peer = list ? failover_peer_get(fo, list->entries[i].node) : fo->self;
                if (!slots[i].peer)
                        free(TAKE(slots));
        }
        return slots;
}

/* Rebuilds the slots from the candidate list. */
static bool relist(struct failover *fo, struct failover_vip *v, const struct candidate_list *list)
{
        const size_t n = list ? list->n : 1;
        struct failover_slot *slots = new_slots(fo, v, list, n);
        size_t at = n;

        if (!slots)
                return false;
        for (size_t i = 0; i < n; i++) {
                struct failover_slot *old = failover_slot_find(v, slots[i].peer);

                if (old) {
                        slots[i] = *old;
                        old->peer = nullptr;
                } else {
                        slot_init(fo, v, &slots[i], slots[i].peer);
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
        v->list_digest = list ? list->digest : 0;
        return true;
}

/* The failback delay holds back a node that has recovered, but not a change made through the API. */
static bool change_list(struct failover *fo, struct failover_vip *v, const struct candidate_list *list)
{
        const struct failover_lead before = lead_of(fo, v);

        if (!relist(fo, v, list))
                return false;
        v->list_is_newer = true;
        if (is_promotion(before, lead_of(fo, v))) {
                v->held = false;
                v->recovering_until_ms = 0;
        }
        return true;
}

bool failover_refresh(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const struct candidate_list *list = failover_desired(fo, v)->candidates;
        const bool changed = v->list_digest != (list ? list->digest : 0);
        bool is_current;

        if (v->n_listed == 0)
                return relist(fo, v, list);
        is_current = !changed || change_list(fo, v, list);
        if (!is_current)
                return false;
        for (size_t i = v->n_slots; i-- > v->n_listed;)
                if (!is_involved(fo, v, &v->slots[i], now_ms)) {
                        slot_fini(v, &v->slots[i]);
                        v->slots[i] = v->slots[--v->n_slots];
                }
        return true;
}

const struct candidate_list_entry *failover_slot_entry(
        const struct failover *fo, const struct failover_vip *v, const struct failover_slot *s)
{
        const struct candidate_list *list = failover_desired(fo, v)->candidates;
        const size_t at = (size_t)(s - v->slots);

        return at < candidate_list_count(list) ? &list->entries[at] : nullptr;
}

/* The candidate list does not show the members that this node took for dead meanwhile. */
bool failover_may_be_replaced(const struct failover *fo, const struct failover_vip *v)
{
        if (!failover_state_answers(v->state))
                return false;
        if (v->n_slots > 1)
                return true;
        for (const struct failover_peer *p = fo->peers; p; p = p->hh.next)
                if (p->status == FAILOVER_PEER_DEAD)
                        return true;
        return !failover_desired(fo, v)->candidates;
}

bool failover_is_confirmed(const struct failover *fo, const struct failover_vip *v)
{
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++) {
                const bool will_confirm =
                        s->dirty && s->peer->uses_messages && failover_peer_is_reachable(fo, s->peer);

                if (will_confirm)
                        return false;
        }
        return true;
}

const struct failover_slot *failover_find_proxy(const struct failover *fo, const struct failover_vip *v)
{
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++) {
                const bool proxies = s->role == OWNERSHIP_PROXY && failover_peer_is_reachable(fo, s->peer);

                if (proxies)
                        return s;
        }
        return nullptr;
}

const struct failover_slot *failover_find_claimant(const struct failover *fo, const struct failover_vip *v)
{
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++) {
                const bool wants = s->flags & OWNERSHIP_WANTED && failover_peer_is_reachable(fo, s->peer);

                if (wants)
                        return s;
        }
        return nullptr;
}
