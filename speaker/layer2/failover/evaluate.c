/* SPDX-License-Identifier: Apache-2.0 */
/* Evaluates one VIP: updates this node's fitness, settles the ownership from the nodes' statements, and applies
 * the rules of the current state. The result depends only on the stored state and the time, so a VIP may be
 * evaluated at any moment. Pure: no I/O, clock or logging. */
#include "speaker/layer2/failover/internal.h"

constexpr int STEPS_MAX = 8; /* The longest chain of transitions without new input is shorter. */

/* The total order of claims: the higher epoch wins, and then the lower node name. */
static bool beats(const struct failover_slot *s, uint32_t epoch, const struct failover_peer *p)
{
        return s->epoch != epoch ? s->epoch > epoch : strcmp(s->peer->name, p->name) < 0;
}

static bool is_current(const struct failover_slot *s)
{
        return s->known && failover_peer_is_in_contact(s->peer);
}

/* Returns the peer with the best claim to own the VIP, or nullptr. */
static const struct failover_slot *best_claim(const struct failover_vip *v)
{
        const struct failover_slot *best = nullptr;

        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++) {
                const bool is_better = is_current(s) && s->role == OWNERSHIP_OWNER &&
                        (!best || beats(s, best->epoch, best->peer));

                if (is_better)
                        best = s;
        }
        return best;
}

/* Returns the highest epoch at which a peer believes that this node is the owner, or 0. */
static uint32_t epoch_attributed_to_self(const struct failover_vip *v)
{
        uint32_t epoch = 0;

        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++) {
                const bool attributes = is_current(s) && s->flags & OWNERSHIP_YOURS;

                if (attributes)
                        epoch = MAX(epoch, s->epoch);
        }
        return epoch;
}

/* This speaker has restarted, and its peers remember that its node owns the VIP. */
static void resume(struct failover *fo, struct failover_vip *v, uint32_t epoch, uint64_t now_ms)
{
        v->epoch = epoch;
        failover_mark_slots(fo, v);
        if (v->owner == fo->self)
                return;
        failover_stand_down(fo, v, FAILOVER_CAUSE_WITHDRAWN, nullptr, now_ms);
        if (!fitness_can_announce(v->fitness))
                return;
        v->owner = v->last_owner = fo->self;
        failover_enter(fo, v, FAILOVER_RECHECKING, now_ms);
}

static void settle_as_owner(
        struct failover *fo, struct failover_vip *v, const struct failover_slot *claim, uint64_t now_ms)
{
        const bool handed = v->state == FAILOVER_YIELDING || claim->offered;
        /* A provisional epoch must stay below that of the old owner. */
        const bool wins_final_tie = claim->epoch == v->epoch && epoch_is_final(v->epoch);

        if (beats(claim, v->epoch, fo->self)) {
                v->epoch = claim->epoch;
                failover_stand_down(fo, v,
                        handed ? FAILOVER_CAUSE_PEER_ELECTED : FAILOVER_CAUSE_PEER_CONFLICT, claim->peer,
                        now_ms);
        } else if (wins_final_tie) {
                v->epoch += 2; /* The winner of a tie also wins against the next newcomer. */
                failover_mark_slots(fo, v);
        }
}

static void settle_as_standby(
        struct failover *fo, struct failover_vip *v, const struct failover_slot *claim, uint64_t now_ms)
{
        const bool follows = !failover_peer_is_in_contact(v->owner) || beats(claim, v->epoch, v->owner);

        if (v->owner == claim->peer) {
                v->epoch = MAX(v->epoch, claim->epoch);
        } else if (follows) {
                v->epoch = claim->epoch;
                failover_stand_down(fo, v, FAILOVER_CAUSE_PEER_ELECTED, claim->peer, now_ms);
        }
}

static void settle_ownership(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_slot *claim = best_claim(v);
        const uint32_t attributed = epoch_attributed_to_self(v);

        if (attributed > MAX(v->epoch, claim ? claim->epoch : 0))
                resume(fo, v, attributed, now_ms);
        else if (!claim)
                return;
        else if (v->owner == fo->self)
                settle_as_owner(fo, v, claim, now_ms);
        else
                settle_as_standby(fo, v, claim, now_ms);
}

/* A legacy speaker that has replaced the owner's speaker joins memberlist before it starts to answer. */
static bool proxies_for_starting_legacy(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        return v->state == FAILOVER_PROXYING && failover_peer_is_reachable(fo, v->owner) &&
                !failover_wait_until(fo, v, v->owner->status_ms + FAILOVER_API_DELAY_MS, now_ms);
}

/* An upgrade or a rollback can change the kind of the owner's speaker. The states of the other kind then end. */
static void step(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const bool has_stating_owner = failover_peer_uses_messages(v->owner);

        if (v->owner == fo->self) {
                failover_step_owner(fo, v, now_ms);
        } else if (has_stating_owner) {
                if (failover_role(v) == OWNERSHIP_CLAIMING)
                        failover_stand_down(fo, v, FAILOVER_CAUSE_PEER_ELECTED, v->owner, now_ms);
                failover_step_standby(fo, v, now_ms);
        } else if (!proxies_for_starting_legacy(fo, v, now_ms)) {
                if (failover_state_is_absence(v->state))
                        failover_stand_down(fo, v, FAILOVER_CAUSE_PEER_ELECTED, v->owner, now_ms);
                failover_step_first_use(fo, v, now_ms);
        }
}

/* Returns true if neither the state nor the owner has changed. */
static bool evaluate_once(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_peer *owner = v->owner;
        const enum failover_state state = v->state;

        failover_update_fitness(fo, v, now_ms);
        settle_ownership(fo, v, now_ms);
        if (v->state != state)
                return false;
        if (v->owner != owner)
                return false;
        step(fo, v, now_ms);
        return v->state == state && v->owner == owner;
}

void failover_evaluate(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        v->due_ms = NEVER;
        /* Evaluating one VIP can only raise the watch levels. */
        fo->sweep_ms = MIN(fo->sweep_ms, now_ms + FAILOVER_SWEEP_MS);
        if (!failover_refresh(fo, v, now_ms)) {
                failover_wake_vip(fo, v, now_ms + FAILOVER_RETRY_MS);
                return;
        }
        for (unsigned i = 0; i < STEPS_MAX; i++)
                if (evaluate_once(fo, v, now_ms))
                        return;
        /* Statements come from other nodes and may contradict each other, so the loop is bounded. */
        failover_wake_vip(fo, v, now_ms + fo->ms.round);
}
