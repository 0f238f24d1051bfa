/* SPDX-License-Identifier: Apache-2.0 */
/* Judges this node's own fitness for a VIP (the rule "Fitness favors the owner"), and the flags that it states
 * with it. Pure: no I/O, clock or logging. */
#include "speaker/layer2/failover/internal.h"

/* A stopping speaker hands a VIP over if no standby answers for it by then. */
constexpr uint64_t PROXY_WAIT_MS = 2 * FAILOVER_REPLY_MS;

static bool is_worse(enum fitness a, enum fitness b)
{
        return a > b;
}

static void refresh_link(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_link old = v->link;
        struct failover_tenure *t = &v->tenure;
        bool is_lost, is_back;

        fo->conf.get_link(fo->conf.ctx, failover_index(fo, v), &v->link);
        v->link_gen = fo->link_gen;
        is_lost = v->owner == fo->self && is_worse(v->link.fitness, old.fitness) && t->link_lost_ms == 0;
        is_back = is_worse(old.fitness, v->link.fitness);
        if (is_lost) {
                t->link_lost_ms = now_ms;
                t->link_fitness = old.fitness;
        }
        if (!is_worse(v->link.fitness, t->link_fitness))
                t->link_lost_ms = 0;
        if (!fo->conf.is_unaddressed(fo->conf.ctx, failover_index(fo, v), t->uncovered_lan))
                t->uncovered_lan = 0;
        if (!mac_equal(v->link.mac, old.mac))
                failover_mark_slots(fo, v);
        if (!is_back)
                return;
        if (failover_may_be_replaced(fo, v)) /* A standby may have taken over meanwhile. */
                failover_enter(fo, v, FAILOVER_RECHECKING, now_ms);
}

/* An owner's carrier or address may come back at once, as after a NIC reset. So its loss counts only after T. */
static enum fitness link_fitness(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_tenure *t = &v->tenure;
        const bool may_come_back =
                t->link_lost_ms != 0 && !failover_wait_until(fo, v, t->link_lost_ms + fo->ms.t, now_ms);

        return may_come_back ? t->link_fitness : v->link.fitness;
}

/* True if clients may use an interface on which no standby can answer for this node. */
static bool cannot_be_proxied(const struct failover *fo, const struct failover_vip *v)
{
        const struct failover_tenure *t = &v->tenure;
        const bool may_have_clients_elsewhere = v->link.ambiguous && t->client_lan != v->link.lan;

        return v->owner == fo->self && (t->uncovered_lan != 0 || may_have_clients_elsewhere);
}

/* Rule "Speaker away": a stopping speaker keeps a VIP only if a standby answers on its behalf. */
static bool keeps_through_restart(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const bool may_keep = fo->restarting && v->owner == fo->self && !cannot_be_proxied(fo, v);

        if (!may_keep)
                return false;
        return failover_find_proxy(fo, v) ||
                !failover_wait_until(fo, v, fo->leaving_ms + PROXY_WAIT_MS, now_ms);
}

/* True if the flags of some peer's statement, as far as they are in @mask, equal @flags. */
static bool has_flags(const struct failover_vip *v, unsigned mask, unsigned flags)
{
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++)
                if ((s->flags & mask) == flags)
                        return true;
        return false;
}

/* True if a peer wants the VIP because of what the API says, and has newer knowledge, or this node cannot check it. */
static bool misses_api_change(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_slot *claimant = v->owner == fo->self ? failover_find_claimant(fo, v) : nullptr;

        if (!claimant)
                return false;
        if (claimant->flags & OWNERSHIP_REMOVED)
                return true;
        failover_wake_vip(fo, v, now_ms + FAILOVER_RETRY_MS);
        return failover_poll_api(fo, false, FAILOVER_API_CHECK_MS, now_ms);
}

static enum fitness own_fitness(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const bool is_leaving = fo->leaving_ms != 0;
        /* A stopping speaker leaves memberlist, and so drops out of its own candidate lists. */
        const bool is_ineligible = !is_leaving && !failover_slot_find(v, fo->self);
        const bool hands_over = is_leaving && !keeps_through_restart(fo, v, now_ms);
        enum fitness fitness = link_fitness(fo, v, now_ms);
        bool is_cut_off;

        if (is_ineligible)
                return FITNESS_INELIGIBLE;
        if (hands_over)
                return FITNESS_LEAVING;
        is_cut_off = misses_api_change(fo, v, now_ms) || fo->cut_off;
        if (is_cut_off)
                fitness = MAX(fitness, FITNESS_CUT_OFF);
        if (has_flags(v, OWNERSHIP_FAILED, OWNERSHIP_FAILED))
                fitness = MAX(fitness, FITNESS_NOT_FORWARDING);
        return fitness;
}

static void on_fitness_changed(struct failover *fo, struct failover_vip *v, enum fitness was, uint64_t now_ms)
{
        const bool recovered = is_worse(was, v->fitness) && was <= FITNESS_NO_LINK;

        if (recovered) {
                failover_recover(fo, v, now_ms);
                /* A switch or the API server may have failed for all nodes, and the owner may be the next to recover. Or
 * the fault follows the load, and the new owner is about to fail its check too. */
                v->recovering_until_ms = now_ms + fo->ms.m;
        }
        fo->status_changed |= v->fitness != FITNESS_FIT || was != FITNESS_N;
        failover_mark_slots(fo, v);
}

static void update_stated_flags(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        uint8_t flags = cannot_be_proxied(fo, v) ? OWNERSHIP_NO_PROXY : 0;
        bool is_held;

        v->held &= fo->failback_until_ms != 0;
        if (failover_wait_until(fo, v, v->recovering_until_ms, now_ms))
                v->recovering_until_ms = 0;
        is_held = v->held || v->recovering_until_ms != 0;
        if (is_held)
                flags |= OWNERSHIP_HELD;
        if (flags != v->stated_flags)
                failover_mark_slots(fo, v);
        v->stated_flags = flags;
}

void failover_update_fitness(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const enum fitness was = v->fitness;

        if (v->link_gen != fo->link_gen)
                refresh_link(fo, v, now_ms);
        v->fitness = own_fitness(fo, v, now_ms);
        if (has_flags(v, OWNERSHIP_FAILED | OWNERSHIP_OFF_LAN, OWNERSHIP_FAILED))
                fo->self->check_failed_ms = now_ms;
        if (v->fitness != was)
                on_fitness_changed(fo, v, was, now_ms);
        update_stated_flags(fo, v, now_ms);
}
