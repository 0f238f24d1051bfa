/* SPDX-License-Identifier: Apache-2.0 */
/* The states of a VIP, the transitions that are allowed between them, and the effects of a transition. Every
 * change of state goes through failover_enter(). Pure: no I/O, clock or logging. */
#include "speaker/layer2/failover/internal.h"

#define TO(state) (1u << FAILOVER_##state)

/* The names appear in logs, and are released, so they differ from those of the states. Any state may go to STANDBY. */
static const struct {
        const char *name;
        enum ownership_role role;
        unsigned next;
} states[FAILOVER_N_STATES] = {
        [FAILOVER_STANDBY] = { "silent", OWNERSHIP_STANDBY,
                TO(CHECKING_OWNER) | TO(PROBING) | TO(ACTIVE) | TO(RECHECKING) },
        [FAILOVER_CHECKING_OWNER] = { "asking", OWNERSHIP_STANDBY, TO(PROXYING) | TO(ACTIVE) },
        [FAILOVER_PROXYING] = { "proxying", OWNERSHIP_PROXY, TO(CHECKING_OWNER) | TO(ACTIVE) },
        [FAILOVER_PROBING] = { "probing", OWNERSHIP_CLAIMING, TO(VERIFYING) | TO(BLOCKED) | TO(ACTIVE) },
        [FAILOVER_VERIFYING] = { "verifying", OWNERSHIP_CLAIMING, TO(PROBING) | TO(BLOCKED) | TO(ACTIVE) },
        [FAILOVER_BLOCKED] = { "holding", OWNERSHIP_CLAIMING, TO(PROBING) },
        [FAILOVER_ACTIVE] = { "owning", OWNERSHIP_OWNER, TO(YIELDING) | TO(RECHECKING) },
        [FAILOVER_YIELDING] = { "yielding", OWNERSHIP_OWNER, TO(ACTIVE) | TO(RECHECKING) },
        [FAILOVER_RECHECKING] = { "rechecking", OWNERSHIP_RECHECKING, TO(ACTIVE) },
};

const char *failover_state_name(enum failover_state s)
{
        return states[s].name;
}

const char *failover_cause_name(enum failover_cause c)
{
        static const char *const names[FAILOVER_N_CAUSES] = { "first", "handed", "left", "died", "freed",
                "resumed", "elected", "withdrawn", "rival", "stranger" };

        return names[c];
}

enum ownership_role failover_role(const struct failover_vip *v)
{
        return states[v->state].role;
}

static void end_block(struct failover *fo, struct failover_vip *v)
{
        fo->status_changed |= v->rival.blocked_ms != 0;
        v->rival.blocked_ms = 0;
        v->rival.reported = false;
}

void failover_enter(struct failover *fo, struct failover_vip *v, enum failover_state state, uint64_t now_ms)
{
        const enum failover_state was = v->state;
        const enum ownership_role role = states[state].role;
        const bool keeps_data = failover_state_is_absence(was) && failover_state_is_absence(state);

        if (state == was)
                return;
        assert(state == FAILOVER_STANDBY || states[was].next & 1u << state);
        assert((v->owner == fo->self) == (role == OWNERSHIP_OWNER || role == OWNERSHIP_RECHECKING));
        failover_slot_mark(fo, v, failover_slot_find(v, failover_successor(v))); /* Withdraws the offer. */
        v->state = state;
        v->since_ms = now_ms;
        v->next_in_line = false;
        if (!keeps_data)
                memset(&v->in, 0, sizeof(v->in));
        if (role != OWNERSHIP_CLAIMING)
                end_block(fo, v);
        if (role != states[was].role)
                failover_mark_slots(fo, v);
        if ((was == FAILOVER_PROXYING) != (state == FAILOVER_PROXYING))
                fo->conf.set_proxying(fo->conf.ctx, failover_index(fo, v), state == FAILOVER_PROXYING);
        if (failover_state_answers(was) != failover_state_answers(state))
                fo->conf.set_answering(fo->conf.ctx, failover_index(fo, v), failover_state_answers(state));
}

void failover_emit(struct failover *fo, const struct failover_vip *v, struct failover_event ev)
{
        ev.ip = failover_desired(fo, v)->ip;
        ev.state = v->state;
        fo->conf.event(fo->conf.ctx, &ev);
}

void failover_emit_conflict(struct failover *fo, const struct failover_vip *v)
{
        struct failover_event ev = { .type = FAILOVER_EVENT_CONFLICT, .cause = FAILOVER_CAUSE_FOREIGN_HOST };

        memcpy(ev.mac, v->rival.mac, 6);
        failover_emit(fo, v, ev);
}

void failover_announce(struct failover *fo, const struct failover_vip *v)
{
        fo->conf.announce(fo->conf.ctx, failover_index(fo, v));
}

static void begin_tenure(struct failover_vip *v, bool provisional, uint64_t now_ms)
{
        for (size_t i = 0; i < v->n_slots; i++)
                v->epoch = MAX(v->epoch, v->slots[i].epoch);
        v->epoch = provisional ? epoch_provisional(v->epoch) : epoch_next_final(v->epoch);
        v->tenure = (struct failover_tenure){ .began_ms = now_ms, .provisional = provisional };
}

/* A provisional takeover may be seen by no client, so its move is reported only later. */
void failover_acquire(struct failover *fo, struct failover_vip *v, struct failover_event ev, bool provisional,
        uint64_t now_ms)
{
        struct failover_peer *previous = v->last_owner == fo->self ? nullptr : v->last_owner;

        if (v->owner != fo->self)
                begin_tenure(v, provisional, now_ms);
        ev.type = FAILOVER_EVENT_ACQUIRED;
        ev.node = previous ? previous->name : nullptr;
        if (!previous)
                ev.move = FAILOVER_MOVE_NONE;
        if (provisional) {
                v->tenure.replaced = previous;
                v->tenure.move = ev.move;
                ev.move = FAILOVER_MOVE_NONE;
        }
        v->owner = v->last_owner = fo->self;
        v->unowned_ms = 0;
        v->flags_for_owner = 0;
        v->held = false;
        failover_enter(fo, v, FAILOVER_ACTIVE, now_ms);
        failover_emit(fo, v, ev);
}

void failover_report_move(struct failover *fo, struct failover_vip *v)
{
        const struct failover_peer *previous = TAKE(v->tenure.replaced);

        if (previous)
                failover_emit(fo, v,
                        (struct failover_event){ .type = FAILOVER_EVENT_MOVED,
                                .move = v->tenure.move,
                                .node = previous->name });
}

/* True if the control loop waits to hear that the VIP is not this node's. */
static bool reports_standing_down(
        const struct failover *fo, const struct failover_vip *v, const struct failover_peer *to)
{
        /* The warm start waits for a result for each saved VIP. */
        const bool resolves_saved_vip = v->probe_first && to && !v->owner;

        return v->owner == fo->self || v->rival.reported || resolves_saved_vip;
}

static struct failover_event event_for_standing_down(const struct failover *fo, const struct failover_vip *v,
        enum failover_cause why, const struct failover_peer *to, uint64_t now_ms)
{
        const bool handed_over = v->state == FAILOVER_YIELDING && why == FAILOVER_CAUSE_PEER_ELECTED;
        const struct failover_slot *s = failover_slot_find(v, to);
        struct failover_event ev = { .type = v->owner == fo->self ? FAILOVER_EVENT_LOST
                                                                  : FAILOVER_EVENT_REASSIGNED,
                .cause = why,
                .handover_ms = UINT32_MAX };

        assert(to != fo->self && (!to || s));
        if (handed_over)
                ev.handover_ms = (uint32_t)MIN(now_ms - v->since_ms, (uint64_t)UINT32_MAX - 1);
        if (to) {
                ev.node = to->name;
                memcpy(ev.mac, s->mac, 6);
        }
        return ev;
}

void failover_stand_down(struct failover *fo, struct failover_vip *v, enum failover_cause why,
        struct failover_peer *to, uint64_t now_ms)
{
        const struct failover_event ev = event_for_standing_down(fo, v, why, to, now_ms);
        const bool report = reports_standing_down(fo, v, to);
        const bool has_moved = to && v->last_owner && to != v->last_owner;
        /* The other node took this one for dead, or the reverse. */
        const bool lost_conflict = v->owner == fo->self && why == FAILOVER_CAUSE_PEER_CONFLICT &&
                failover_peer_uses_messages(to);

        if (lost_conflict)
                failover_recover(fo, v, now_ms);
        fo->status_changed |= v->owner && v->owner->gossip_cut;
        v->list_is_newer &= !has_moved;
        v->owner = to;
        if (to)
                v->last_owner = to;
        v->unowned_ms = v->best_ms = v->owner_unfit_ms = 0;
        v->flags_for_owner = lost_conflict ? OWNERSHIP_STOOD_DOWN : 0;
        v->tenure = (struct failover_tenure){};
        failover_enter(fo, v, FAILOVER_STANDBY, now_ms);
        if (report)
                failover_emit(fo, v, ev);
}

enum failover_move failover_handover_move(const struct failover *fo, const struct failover_vip *v)
{
        static const enum failover_move moves[FITNESS_N] = {
                [FITNESS_OFF_SUBNET] = FAILOVER_MOVE_LINK_DOWN,
                [FITNESS_CUT_OFF] = FAILOVER_MOVE_CUT_OFF,
                [FITNESS_NOT_FORWARDING] = FAILOVER_MOVE_NOT_FORWARDING,
                [FITNESS_NO_LINK] = FAILOVER_MOVE_LINK_DOWN,
                [FITNESS_LEAVING] = FAILOVER_MOVE_SHUTDOWN,
                [FITNESS_INELIGIBLE] = FAILOVER_MOVE_INELIGIBLE,
                [FITNESS_UNKNOWN_VIP] = FAILOVER_MOVE_INELIGIBLE,
        };
        const struct failover_slot *s = failover_slot_find(v, v->last_owner);
        enum fitness fitness;

        if (!s)
                return FAILOVER_MOVE_INELIGIBLE;
        fitness = failover_slot_fitness(fo, v, s);
        if (fitness > v->fitness)
                return moves[fitness];
        return s->known || failover_is_listed(v, s) ? FAILOVER_MOVE_PREFERRED : FAILOVER_MOVE_INELIGIBLE;
}
