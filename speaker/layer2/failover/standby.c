/* SPDX-License-Identifier: Apache-2.0 */
/* The rules for a VIP that a peer has stated to own. absence.c has those for a peer whose speaker is away. Pure: no
 * I/O, clock or logging. */
#include "speaker/layer2/failover/internal.h"

/* True if the owner has stated that it gave the VIP up. A restarted speaker has not, until it has learned
 * the epoch from a peer. */
static bool has_released(const struct failover_vip *v, const struct failover_slot *owner)
{
        const bool claims_it = owner->role == OWNERSHIP_OWNER || owner->role == OWNERSHIP_RECHECKING;

        if (!owner->known)
                return false;
        if (claims_it)
                return false;
        if (owner->fitness == FITNESS_UNKNOWN_VIP)
                return !(owner->peer->flags & OWNERSHIP_STARTING);
        return owner->epoch >= v->epoch;
}

/* Rule "Fitness favors the owner": the owner may be about to recover from the fault from which this node has. */
static bool waits_for_owner(
        const struct failover *fo, const struct failover_vip *v, const struct failover_slot *owner)
{
        /* The owner states the loss of its link after T. */
        const bool is_later_loss =
                v->owner_unfit_ms + fo->ms.m > v->recovering_until_ms + fo->ms.t + fo->ms.stagger;

        if (v->recovering_until_ms == 0)
                return false;
        switch (owner->fitness) {
        case FITNESS_FIT:
        case FITNESS_CUT_OFF: return true;
        case FITNESS_OFF_SUBNET:
        case FITNESS_NO_LINK: return !is_later_loss;
        default: return false;
        }
}

/* An owner that does not forward may be cut off too. Its list is stale then, and the best node is about to ask for the VIP. */
static bool waits_for_best(struct failover *fo, struct failover_vip *v, const struct failover_slot *owner,
        const struct failover_order *o, uint64_t now_ms)
{
        const bool may_be_detour = owner->fitness == FITNESS_NOT_FORWARDING && o->self != 0 &&
                !failover_peer_has_failed(o->v[0]->peer, now_ms);

        return may_be_detour && !failover_wait_until(fo, v, v->owner_unfit_ms + FAILOVER_RETRY_MS, now_ms);
}

/* This node accepts an offer only if it agrees that it is the better node. Otherwise two nodes with different
 * views would pass the VIP back and forth. */
static bool accepts_offer(struct failover *fo, struct failover_vip *v, const struct failover_slot *owner,
        const struct failover_order *o, uint64_t now_ms)
{
        const bool is_offered = owner->flags & OWNERSHIP_OFFER && owner->role == OWNERSHIP_OWNER &&
                owner->peer->contact == CONTACT_OK;
        const bool is_better = o->self < o->owner && v->link.lan != 0;

        if (!is_offered)
                return false;
        if (!is_better)
                return false;
        if (waits_for_owner(fo, v, owner))
                return false;
        if (waits_for_best(fo, v, owner, o, now_ms))
                return false;
        if (owner->fitness != FITNESS_CUT_OFF)
                return true;
        if (o->self != 0) /* The owner's list is stale, and the best node will ask for the VIP. */
                return false;
        /* If the API server is down for everyone, a move gains nothing. */
        failover_wake_vip(fo, v, now_ms + FAILOVER_API_DELAY_MS);
        return failover_poll_api(fo, true, FAILOVER_REPLY_MS, now_ms);
}

static void accept_offer(
        struct failover *fo, struct failover_vip *v, const struct failover_order *o, uint64_t now_ms)
{
        const struct failover_event ev = { .cause = FAILOVER_CAUSE_HANDOVER,
                .move = failover_handover_move(fo, v) };

        failover_acquire(fo, v, ev, false, now_ms);
        v->tenure.outranked = o->self > 0;
}

/* True if the API, and not memberlist, has taken the owner off the list since it became the owner. The owner's own list
 * is then the older one, even if it reaches the API server. */
static bool was_removed(const struct failover_vip *v, const struct failover_slot *owner, uint64_t now_ms)
{
        const bool is_steady_member = owner->peer->status == FAILOVER_PEER_ALIVE &&
                now_ms - owner->peer->status_ms >= FAILOVER_API_DELAY_MS;

        return v->list_is_newer && !failover_is_listed(v, owner) && is_steady_member;
}

/* An owner that should have offered the VIP to this node may be missing updates from the API server, so it is told.
 * An owner that has only dropped out of memberlist is missing nothing. */
static uint16_t demands_by_api(struct failover *fo, struct failover_vip *v, const struct failover_slot *owner,
        const struct failover_order *o, uint64_t now_ms)
{
        const bool may_be_cut_off =
                owner->fitness == FITNESS_CUT_OFF || owner->fitness == FITNESS_NOT_FORWARDING;
        const bool outranks = o->self == 0 && (failover_peer_is_member(fo, owner->peer) || may_be_cut_off);
        bool is_overdue, insists;

        track_since(&v->best_ms, outranks, now_ms);
        is_overdue = outranks && failover_wait_until(fo, v, v->best_ms + FAILOVER_REPLY_MS, now_ms);
        if (!is_overdue)
                return 0;
        failover_wake_vip(fo, v, now_ms + FAILOVER_RETRY_MS);
        if (!failover_poll_api(fo, true, FAILOVER_API_CHECK_MS, now_ms))
                return 0;
        insists = was_removed(v, owner, now_ms) &&
                failover_wait_until(fo, v, v->best_ms + 2 * FAILOVER_REPLY_MS, now_ms);
        return OWNERSHIP_WANTED | (insists ? OWNERSHIP_REMOVED : 0);
}

/* Rule "Failback": every delay ends if a Service works only through the node that has returned. */
static uint16_t wants_after_comparison(struct failover *fo, struct failover_vip *v,
        const struct failover_slot *owner, const struct failover_order *o, uint64_t now_ms)
{
        const bool ranks_higher =
                o->self != SIZE_MAX && o->v[o->self] < owner && v->fitness <= owner->fitness;
        /* A fault that has made this node fail the forwarding check may return with the load. */
        const bool may_fail_back = ranks_higher && fo->conf.failback_ms != FAILOVER_NO_FAILBACK &&
                !failover_peer_has_failed(fo->self, now_ms);

        if (!may_fail_back)
                return 0;
        if (failover_forwarding_compare(fo, v, v->owner, now_ms) < VERDICT_WORSE)
                return 0;
        if (v->stated_flags & OWNERSHIP_HELD)
                failover_wake_vip(fo, v, now_ms);
        v->held = false;
        v->recovering_until_ms = 0;
        return OWNERSHIP_BETTER;
}

static void update_demands(struct failover *fo, struct failover_vip *v, const struct failover_slot *owner,
        const struct failover_order *o, uint64_t now_ms)
{
        const uint16_t unconfirmed = owner->dirty ? v->flags_for_owner & OWNERSHIP_STOOD_DOWN : 0;
        const uint16_t demands = unconfirmed | demands_by_api(fo, v, owner, o, now_ms) |
                wants_after_comparison(fo, v, owner, o, now_ms);

        if (demands != v->flags_for_owner)
                failover_slot_mark(fo, v, failover_slot_find(v, v->owner));
        v->flags_for_owner = demands;
}

static void report_gossip_cut(
        struct failover *fo, const struct failover_vip *v, const struct failover_slot *owner)
{
        struct failover_peer *p = owner->peer;
        struct failover_event ev = {
                .type = FAILOVER_EVENT_BLOCKED, .cause = FAILOVER_CAUSE_OWNER_DIED, .node = p->name
        };
        const bool is_news = p->gossip_cut && !p->cut_reported;

        if (!is_news)
                return;
        memcpy(ev.mac, owner->mac, 6);
        p->cut_reported = true;
        failover_emit(fo, v, ev);
}

static enum failover_watch watch_level(const struct failover_order *o, bool owner_serves)
{
        if (!owner_serves)
                return WATCH_CHECK;
        switch (o->ahead) {
        case 0: return WATCH_FAST;
        case 1: return WATCH_SECOND;
        default: return WATCH_SLOW;
        }
}

static void follow_owner(struct failover *fo, struct failover_vip *v, const struct failover_slot *owner,
        const struct failover_order *o, uint64_t now_ms)
{
        const struct failover_peer *p = owner->peer;
        const bool serves = owner->role == OWNERSHIP_OWNER && p->contact == CONTACT_OK &&
                !(p->flags & OWNERSHIP_RESTARTING);
        const bool is_standby = o->ahead != SIZE_MAX;
        const bool checks_owner = is_standby && !serves;
        bool has_failed = false;

        if (is_standby)
                failover_watch_owner(fo, v, watch_level(o, serves));
        if (o->ahead == 0) {
                has_failed =
                        failover_forwarding_watch(fo, v, v->owner) && v->fitness < FITNESS_NOT_FORWARDING;
                report_gossip_cut(fo, v, owner);
        }
        if (checks_owner) {
                failover_step_absence(fo, v, o, has_failed, now_ms);
                return;
        }
        failover_enter(fo, v, FAILOVER_STANDBY, now_ms);
        update_demands(fo, v, owner, o, now_ms);
}

void failover_step_standby(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_peer *p = v->owner;
        const struct failover_slot *owner = failover_slot_find(v, p);
        const struct failover_order o = failover_get_order(fo, v);

        assert(owner && p->uses_messages);
        track_since(&v->owner_unfit_ms, owner->fitness != FITNESS_FIT, now_ms);
        if (has_released(v, owner)) {
                failover_stand_down(fo, v, FAILOVER_CAUSE_WITHDRAWN, nullptr, now_ms);
                failover_mark_slots(fo, v);
        } else if (accepts_offer(fo, v, owner, &o, now_ms)) {
                accept_offer(fo, v, &o, now_ms);
        } else {
                follow_owner(fo, v, owner, &o, now_ms);
                v->next_in_line = o.ahead == 0 && v->owner == p;
        }
}
