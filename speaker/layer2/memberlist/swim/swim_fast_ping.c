/* SPDX-License-Identifier: Apache-2.0 */
/* Fast ping: frequent ordinary pings to a few chosen members, called targets. Pure: no I/O, clock or logging.
 *
 * The pings to a target are numbered consecutively; that number is called the round. A ping is missed if its
 * timeout expires before it or any later ping is acked. A miss triggers indirect pings and an immediate
 * regular probe, and the next few pings are sent sooner, until a single lost packet is ruled out. If a target
 * is reachable only through other members, indirect pings accompany every ping, so that a broken path between
 * two members does not repeatedly look like a failure.
 *
 * Dead targets are still pinged. An ack shows that the target is alive, but the cluster accepts that only
 * from an alive message with a higher incarnation, which the target itself must send. The next ping therefore
 * carries a suspect message for the target to refute. A push/pull with the target lets all other members on
 * both sides of a healed partition refute in the same way. */
#include "speaker/layer2/memberlist/swim/swim_internal.h"

constexpr int VSN_PMAX = 1;
constexpr int PMAX_CRC = 5;
/* Delay from an ack by a dead target to the next ping, which prompts the target's refutation. */
constexpr int HEAL_PING_DELAY_MS = 20;
/* maximum consecutive pings that are sent early after acks by a dead target */
constexpr int HEAL_QUICK_PINGS = 3;
/* minimum time between push/pulls with the same dead target */
constexpr int HEAL_PER_TARGET_INTERVAL_MS = 1000;
constexpr int HEAL_GLOBAL_INTERVAL_MS = 100; /* minimum time between push/pulls with any dead targets */
constexpr int IN_FLIGHT_MAX = 4096;
constexpr int RTT_SHIFT = 3;
/* A shorter round-trip sample moves the estimate by 1/8 of the difference. */
constexpr int RTT_DECREASE_DIVISOR = 8;
/* A longer sample moves the estimate by only 1/64, because a stall is more common than a lasting rise in
 * latency. */
constexpr int RTT_INCREASE_DIVISOR = 64;

static uint32_t timeout_of(const struct swim *s, const struct swim_fast_ping_target *target)
{
        /* Allow for the round-trip time, so that a distant target does not look unresponsive. */
        uint32_t rtt_based = 2 * (target->rtt_scaled >> RTT_SHIFT) + 20;

        return MAX(s->fast_ping_timeout_ms, MIN(rtt_based, s->tuning->probe_timeout));
}

/* ---- Sending pings ---- */

static struct swim_ping *ping_new(
        struct swim *s, struct swim_fast_ping_target *target, enum swim_ping_kind kind, uint32_t wait_ms)
{
        struct swim_ping *p;

        if (s->n_fast_pings >= IN_FLIGHT_MAX)
                return nullptr;
        p = swim_ping_new(s, kind, s->now_ms + wait_ms);
        s->n_fast_pings++;
        p->target = target;
        p->round = target->round;
        return p;
}

static void send_indirect_pings(struct swim *s, struct swim_fast_ping_target *target, uint64_t round)
{
        struct swim_ping *p;

        if (!target->node)
                return;
        p = ping_new(s, target, SWIM_PING_FAST_INDIRECT, s->tuning->probe_timeout);
        if (!p)
                return;
        p->round = round;
        (void)swim_send_indirect_pings(s, target->node, p->seq);
}

void swim_fast_ping_due(struct swim *s, struct swim_fast_ping_target *target)
{
        struct memberlist_bytes name = { (const uint8_t *)target->name, target->hh.keylen };
        struct memberlist_msg ping, suspect;
        struct swim_ping *p;

        if (!target->has_addr || (target->node && target->node->state == SWIM_LEFT))
                return;
        swim_timer_arm(s, &target->timer, s->now_ms + swim_target_period(s, target));
        target->round++;
        p = ping_new(s, target, SWIM_PING_FAST, timeout_of(s, target));
        if (!p)
                return;
        s->stats.fast_pings++;
        ping = swim_ping_msg(s, p->seq, name);
        suspect = swim_suspect_msg(s, name, target->node ? target->node->incarnation : target->incarnation);
        /* If the target has acked while it is considered dead, put the suspect message first, so that the ack
         * carries the refutation. */
        if (swim_target_is_dead(target) && target->n_acks_while_dead > 0)
                swim_send_pair(s, &target->addr, &suspect, &ping,
                        target->node && target->node->vsn[VSN_PMAX] >= PMAX_CRC);
        else if (target->node && target->node->state == SWIM_SUSPECT)
                swim_send_pair(s, &target->addr, &suspect, &ping, target->node->vsn[VSN_PMAX] >= PMAX_CRC);
        else /* A broadcast is sent only a few times, so these pings would keep it from the other members. */
                swim_send(s, &target->addr, &ping, false);
        if (target->indirect_only && !swim_target_is_dead(target))
                send_indirect_pings(s, target, target->round);
}

/* ---- Acks and timeouts ---- */

/* Checks a live target in other ways after it has missed the ping @round. @first is true for the first of
 * consecutive misses. */
static void confirm_miss(struct swim *s, struct swim_fast_ping_target *target, uint64_t round, bool first)
{
        bool few = s->n_unresponsive <= UNRESPONSIVE_FEW;
        bool is_probe_due = first || s->now_ms - target->probed_ms >= s->tuning->probe_interval;
        bool is_being_probed = target->node->refs > 0;

        if (!target->indirect_only && (first || few))
                send_indirect_pings(s, target, round);
        if (few && is_probe_due && !is_being_probed) {
                target->probed_ms = s->now_ms;
                swim_probe(s, target->node, false);
        }
}

/* True if the ping that follows a target's first miss is sent at once. */
static bool should_retry_now(const struct swim *s, const struct swim_fast_ping_target *target)
{
        if (!target->timer.armed)
                return false;
        if (!swim_target_is_dead(target) && s->n_unresponsive <= UNRESPONSIVE_FEW)
                return true;
        return target->timer.due_ms > s->now_ms + s->fast_ping_interval_ms;
}

void swim_fast_ping_missed(struct swim *s, struct swim_ping *p)
{
        struct swim_fast_ping_target *target = p->target;
        uint64_t round = p->round;
        bool dead = swim_target_is_dead(target), first = !target->unresponsive;

        if (p->kind == SWIM_PING_FAST_INDIRECT || p->indirect_sent || round <= target->acked_round) {
                swim_target_drop_ping(s, p);
                return;
        }
        /* Marks the ping as missed. It stays in flight so that a late ack still counts. */
        p->indirect_sent = true;
        swim_timer_arm(s, &p->timer, p->sent_ms + MAX(s->tuning->probe_timeout, timeout_of(s, target)));
        target->n_missed++;
        target->n_acks_while_dead = 0;
        swim_target_set_unresponsive(s, target, true);
        if (dead && !first)
                return;
        s->stats.fast_ping_misses++;
        if (!dead)
                confirm_miss(s, target, round, first);
        if (first && should_retry_now(s, target))
                swim_timer_arm(s, &target->timer, s->now_ms);
        if (target->node)
                swim_emit(s, SWIM_FAST_PING_MISSED, target->node, target->n_missed, nullptr);
}

/* Handles an ack from a target that is considered dead: pings it again soon and starts a push/pull, both
 * rate-limited. */
static void heal(struct swim *s, struct swim_fast_ping_target *target)
{
        if (target->n_acks_while_dead < HEAL_QUICK_PINGS)
                swim_timer_arm(
                        s, &target->timer, s->now_ms + (target->n_acks_while_dead ? HEAL_PING_DELAY_MS : 0));
        target->n_acks_while_dead++;
        if (target->heal_push_pull_ms && s->now_ms - target->heal_push_pull_ms < HEAL_PER_TARGET_INTERVAL_MS)
                return;
        if (s->heal_push_pull_ms && s->now_ms - s->heal_push_pull_ms < HEAL_GLOBAL_INTERVAL_MS)
                return;
        target->heal_push_pull_ms = s->heal_push_pull_ms = s->now_ms;
        s->conf.push_pull(s->conf.ctx, &target->addr, false);
}

static void update_rtt(struct swim_fast_ping_target *target, uint64_t sample_ms)
{
        int64_t rtt = (int64_t)(sample_ms << RTT_SHIFT), was = target->rtt_scaled;
        int64_t divisor = rtt < was ? RTT_DECREASE_DIVISOR : RTT_INCREASE_DIVISOR;
        bool is_first_sample = target->acked_round == 0;

        target->rtt_scaled = (uint32_t)(is_first_sample ? rtt : was + (rtt - was) / divisor);
}

void swim_fast_ping_acked(struct swim *s, struct swim_ping *p)
{
        struct swim_fast_ping_target *target = p->target;
        bool recovered = target->unresponsive;

        if (p->kind == SWIM_PING_FAST) {
                update_rtt(target, s->now_ms - p->sent_ms);
                target->indirect_only = false;
                target->direct_acked_round = MAX(target->direct_acked_round, p->round);
        } else if (p->round > target->direct_acked_round) {
                target->indirect_only = true;
        }
        target->acked_round = MAX(target->acked_round, p->round);
        target->n_missed = 0;
        swim_target_set_unresponsive(s, target, false);
        swim_target_drop_ping(s, p);
        if (recovered && target->node)
                swim_emit(s, SWIM_FAST_PING_RECOVERED, target->node, 0, nullptr);
        if (swim_target_is_dead(target))
                heal(s, target);
}
