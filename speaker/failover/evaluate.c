/* SPDX-License-Identifier: Apache-2.0 */
/* Evaluates one VIP: judges this node's fitness, settles the ownership from the nodes' statements, and applies
 * the rules of the current state. The result depends only on the stored state and the time, so a VIP may be
 * evaluated at any moment. Pure: no I/O, clock or logging. */
#include "speaker/failover/internal.h"

#define OOM_RETRY_MS 1000
#define SWEEP_MS     2000
#define STEPS_MAX    8 /* The longest chain of transitions without new input is shorter. */

static enum fitness own_fitness(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_slot *self = failover_slot_find(v, d->self);
        enum fitness f = MAX(v->link.fitness, d->cut_off ? FITNESS_CUT_OFF : FITNESS_FIT);

        /* A restarting speaker leaves memberlist, and so drops out of its own candidate lists. */
        if (!(d->restarting && v->owner == d->self) && (!self || d->leaving))
                return self ? FITNESS_LEAVING : FITNESS_INELIGIBLE;
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++) {
                if (s->flags & OWNERSHIP_FAILED)
                        f = MAX(f, FITNESS_NOT_FORWARDING);
                if (!(s->flags & OWNERSHIP_WANTED) || v->owner != d->self ||
                        !failover_peer_is_reachable(d, s->peer))
                        continue;
                if (failover_api_is(d, false, SKEW_MS, now_ms))
                        f = MAX(f, FITNESS_CUT_OFF);
                failover_wake_vip(d, v, now_ms + SKEW_MS / 2);
        }
        return f;
}

static void update_fitness(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_link old = v->link;
        enum fitness was = v->fitness;

        if (v->link_gen != d->link_gen) {
                d->conf.get_link(d->conf.ctx, failover_index(d, v), &v->link);
                v->link_gen = d->link_gen;
                /* A standby may have taken over while the link was down. */
                if (v->link.fitness < old.fitness && failover_may_be_replaced(d, v))
                        failover_enter(d, v, FAILOVER_RECHECKING, now_ms);
        }
        v->fitness = (uint8_t)own_fitness(d, v, now_ms);
        if (v->fitness < was && was <= FITNESS_NO_LINK)
                failover_recover(d, v, now_ms);
        v->held &= d->failback_until_ms != 0;
        d->status_changed |= v->fitness != was && (v->fitness != FITNESS_FIT || was != FITNESS_N);
        if (v->fitness != was || v->held != v->stated_held || !mac_equal(v->link.mac, old.mac))
                failover_mark_slots(d, v);
        v->stated_held = v->held;
}

/* The total order of claims: the higher epoch wins, and then the lower node name. */
static bool beats(const struct failover_slot *s, uint32_t epoch, const struct failover_peer *p)
{
        return s->epoch != epoch ? s->epoch > epoch : strcmp(s->peer->name, p->name) < 0;
}

static void settle_as_owner(
        struct failover *d, struct failover_vip *v, const struct failover_slot *claim, uint64_t now_ms)
{
        bool handed = v->state == FAILOVER_YIELDING || claim->offered;

        if (claim->epoch == v->epoch && !beats(claim, v->epoch, d->self)) {
                v->epoch += 2; /* The winner of a tie also wins against the next newcomer. */
                failover_mark_slots(d, v);
        }
        if (!beats(claim, v->epoch, d->self))
                return;
        v->epoch = claim->epoch;
        failover_stand_down(d, v, handed ? FAILOVER_CAUSE_PEER_ELECTED : FAILOVER_CAUSE_PEER_CONFLICT,
                claim->peer, now_ms);
}

static void settle_ownership(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_slot *claim = NULL;
        uint32_t yours = 0; /* The highest epoch at which a peer believes that this node is the owner. */

        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++) {
                if (!s->known || !s->peer->speaks || s->peer->contact == CONTACT_LOST)
                        continue;
                if (s->role == OWNERSHIP_OWNER && (!claim || beats(s, claim->epoch, claim->peer)))
                        claim = s;
                if (s->flags & OWNERSHIP_YOURS)
                        yours = MAX(yours, s->epoch);
        }
        if (yours > v->epoch && (!claim || yours > claim->epoch)) { /* The speaker has restarted. */
                v->epoch = yours;
                failover_mark_slots(d, v);
                if (v->owner == d->self)
                        return;
                failover_stand_down(d, v, FAILOVER_CAUSE_WITHDRAWN, NULL, now_ms);
                if (!fitness_can_announce(v->fitness))
                        return;
                v->owner = v->last_owner = d->self;
                failover_enter(d, v, FAILOVER_RECHECKING, now_ms);
        } else if (claim && v->owner == d->self) {
                settle_as_owner(d, v, claim, now_ms);
        } else if (claim && v->owner == claim->peer) {
                v->epoch = MAX(v->epoch, claim->epoch);
        } else if (claim &&
                (!v->owner || !v->owner->speaks || v->owner->contact == CONTACT_LOST ||
                        beats(claim, v->epoch, v->owner))) {
                v->epoch = claim->epoch;
                failover_stand_down(d, v, FAILOVER_CAUSE_PEER_ELECTED, claim->peer, now_ms);
        }
}

void failover_evaluate(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        v->due_ms = NEVER;
        if (!d->dirty) /* Evaluating one VIP can only raise the watch levels. */
                d->sweep_ms = MIN(d->sweep_ms, now_ms + SWEEP_MS);
        if (!failover_refresh(d, v, now_ms)) {
                failover_wake_vip(d, v, now_ms + OOM_RETRY_MS);
                return;
        }
        for (unsigned i = 0; i < STEPS_MAX; i++) {
                const struct failover_peer *owner = v->owner;
                enum failover_state state = v->state;

                update_fitness(d, v, now_ms);
                settle_ownership(d, v, now_ms);
                if (v->state != state || v->owner != owner)
                        continue;
                if (v->owner == d->self) {
                        failover_step_owner(d, v, now_ms);
                } else if (v->owner && v->owner->speaks) {
                        if (failover_role(v) == OWNERSHIP_CLAIMING) /* A mute owner was upgraded. */
                                failover_stand_down(d, v, FAILOVER_CAUSE_PEER_ELECTED, v->owner, now_ms);
                        failover_step_standby(d, v, now_ms);
                } else if (v->state == FAILOVER_PROXYING && failover_peer_is_legacy(v->owner) &&
                        failover_peer_is_reachable(d, v->owner) &&
                        !failover_is_due(d, v, v->owner->status_ms + SKEW_MS, now_ms)) {
                        return; /* A legacy speaker joins memberlist before it starts to answer. */
                } else {
                        if (v->state == FAILOVER_CHECKING_OWNER ||
                                v->state == FAILOVER_PROXYING) /* The reverse. */
                                failover_stand_down(d, v, FAILOVER_CAUSE_PEER_ELECTED, v->owner, now_ms);
                        failover_step_first_use(d, v, now_ms);
                }
                if (v->state == state && v->owner == owner)
                        return;
        }
        /* Statements come from other nodes and may contradict each other, so the loop is bounded. */
        failover_wake_vip(d, v, now_ms + ROUND_MS(d));
}
