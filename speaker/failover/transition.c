/* SPDX-License-Identifier: Apache-2.0 */
/* The states of a VIP, the transitions that are allowed between them, and the effects of a transition. Every
 * change of state goes through failover_enter(). Pure: no I/O, clock or logging. */
#include "speaker/failover/internal.h"

#define TO(state) (1u << FAILOVER_##state)

/* The names appear in logs. Any state may go to BACKUP. */
static const struct {
        const char *name;
        enum ownership_role role;
        unsigned next;
} states[FAILOVER_N_STATES] = {
        [FAILOVER_BACKUP] = { "silent", OWNERSHIP_STANDBY,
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

void failover_enter(struct failover *d, struct failover_vip *v, enum failover_state state, uint64_t now_ms)
{
        enum failover_state was = v->state;
        enum ownership_role role = states[state].role;

        if (state == was)
                return;
        assert(state == FAILOVER_BACKUP || states[was].next & 1u << state);
        assert((v->owner == d->self) == (role == OWNERSHIP_OWNER || role == OWNERSHIP_RECHECKING));
        v->state = (uint8_t)state;
        v->since_ms = now_ms;
        v->next_ms = 0;
        v->probes_sent = 0;
        v->replies = 0;
        failover_slot_mark(d, v, failover_slot_find(v, TAKE(v->successor)));
        v->next_in_line = false;
        if (role != OWNERSHIP_CLAIMING) {
                d->status_changed |= v->blocked_ms != 0;
                v->blocked_ms = 0;
                v->reported = false;
        }
        if (role != states[was].role)
                failover_mark_slots(d, v);
        if ((was == FAILOVER_PROXYING) != (state == FAILOVER_PROXYING))
                d->conf.set_proxying(d->conf.ctx, failover_index(d, v), state == FAILOVER_PROXYING);
        if (failover_state_answers(was) != failover_state_answers(state))
                d->conf.set_answering(d->conf.ctx, failover_index(d, v), failover_state_answers(state));
}

void failover_emit(struct failover *d, const struct failover_vip *v, struct failover_event ev)
{
        ev.ip = failover_desired(d, v)->ip;
        ev.state = v->state;
        if (ev.type != FAILOVER_EVENT_ACQUIRED && ev.type != FAILOVER_EVENT_LOST && !mac_is_set(ev.mac))
                memcpy(ev.mac, v->mac, 6);
        d->conf.event(d->conf.ctx, &ev);
}

/* Epochs are odd, and each move adds two. A provisional epoch is one less than the previous owner's. */
void failover_acquire(struct failover *d, struct failover_vip *v, struct failover_event ev, bool provisional,
        uint64_t now_ms)
{
        ev.type = FAILOVER_EVENT_ACQUIRED;
        ev.node = v->last_owner && v->last_owner != d->self ? v->last_owner->name : NULL;
        ev.move = ev.node ? ev.move : FAILOVER_MOVE_NONE;
        if (v->owner != d->self) {
                for (size_t i = 0; i < v->n_slots; i++)
                        v->epoch = MAX(v->epoch, v->slots[i].epoch);
                v->epoch = provisional ? MAX(v->epoch & ~1u, 2u) : (v->epoch | 1) + 2;
        }
        v->owner = v->last_owner = d->self;
        v->waiting_ms = 0;
        v->wanted = v->held = false;
        failover_enter(d, v, FAILOVER_ACTIVE, now_ms);
        failover_emit(d, v, ev);
}

void failover_stand_down(struct failover *d, struct failover_vip *v, enum failover_cause why,
        struct failover_peer *to, uint64_t now_ms)
{
        struct failover_event ev = { .type = v->owner == d->self ? FAILOVER_EVENT_LOST
                                                                 : FAILOVER_EVENT_REASSIGNED,
                .cause = why,
                .node = to ? to->name : NULL,
                .handover_ms = UINT32_MAX };
        /* The warm start waits for a result for each saved VIP. */
        bool report =
                v->owner == d->self || (v->blocked_ms && v->reported) || (v->probe_first && to && !v->owner);
        const struct failover_slot *s = failover_slot_find(v, to);

        assert(to != d->self && (!to || s));
        if (v->state == FAILOVER_YIELDING && why == FAILOVER_CAUSE_PEER_ELECTED)
                ev.handover_ms = (uint32_t)MIN(now_ms - v->since_ms, (uint64_t)UINT32_MAX - 1);
        if (v->owner == d->self && why == FAILOVER_CAUSE_PEER_CONFLICT && to && to->speaks)
                failover_recover(d, v, now_ms); /* The other node took this one for dead, or the reverse. */
        if (s)
                memcpy(ev.mac, s->mac, 6);
        d->status_changed |= v->owner && v->owner->gossip_cut;
        v->owner = to;
        v->last_owner = to ? to : v->last_owner;
        v->waiting_ms = v->best_ms = 0;
        v->wanted = false;
        failover_enter(d, v, FAILOVER_BACKUP, now_ms);
        if (report)
                failover_emit(d, v, ev);
}

enum failover_move failover_handover_move(const struct failover *d, const struct failover_vip *v)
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
        enum fitness f = s ? failover_slot_fitness(d, v, s) : FITNESS_INELIGIBLE;

        if (f > v->fitness)
                return moves[f];
        return s && (s->known || s < v->slots + v->n_listed) ? FAILOVER_MOVE_PREFERRED
                                                             : FAILOVER_MOVE_INELIGIBLE;
}
