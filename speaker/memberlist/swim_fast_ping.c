/* SPDX-License-Identifier: Apache-2.0 */
/* Fast ping: frequent ordinary pings to a few chosen members, called targets. Pure: no I/O, clock or logging.
 *
 * The pings to a target are numbered in rounds. A ping is missed if its timeout expires before it or any
 * later ping is acked. A miss triggers indirect pings and an immediate regular probe, and the next few pings
 * are sent sooner, until a single lost packet is ruled out. If a target is reachable only through other
 * members, indirect pings accompany every ping, so that a broken path between two members does not repeatedly
 * look like a failure.
 *
 * Dead targets are still pinged. An ack shows that the target is alive, but the cluster accepts that only
 * from an alive message with a higher incarnation, which the target itself must send. The next ping therefore
 * carries a suspect message for the target to refute. A push/pull with the target makes both sides of a
 * healed partition do the same for all their members. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/memberlist/swim_internal.h"

#define DEAD_INTERVAL_MIN_MS 200 /* minimum time between two pings to a dead target */
#define VSN_PMAX             1
#define PMAX_CRC             5
/* If more targets than this are unresponsive, the local link is the likely cause, and extra pings are limited
 * to avoid a packet storm. */
#define UNRESPONSIVE_FEW 8
#define QUICK_RETRIES    3 /* After a miss, pings use QUICK_RETRY_MS until this many were missed. */
/* The interval of those quick retries, as a fraction of the ack timeout. */
#define QUICK_RETRY_MS(ms) ((ms)*3 / 4)
/* Delay from an ack by a dead target to the next ping, which prompts the target's refutation. */
#define HEAL_PING_DELAY_MS          20
#define HEAL_QUICK_PINGS            3 /* maximum consecutive pings that are sent early in this way */
#define HEAL_PER_TARGET_INTERVAL_MS 1000 /* minimum time between push/pulls with the same dead target */
#define HEAL_GLOBAL_INTERVAL_MS     100 /* minimum time between push/pulls with any dead targets */
#define IN_FLIGHT_MAX               4096
#define RTT_SHIFT                   3
#define RTT_DECREASE_DIVISOR        8 /* A shorter round-trip sample moves the estimate by 1/8 of the difference. */
/* A longer sample moves the estimate by only 1/64, because a stall is more common than a lasting rise in
 * latency. */
#define RTT_INCREASE_DIVISOR 64

static bool swim_target_is_dead(const struct swim_fast_ping_target *target)
{
        return !target->node || target->node->state == SWIM_DEAD;
}

static uint32_t timeout_of(const struct swim *s, const struct swim_fast_ping_target *target)
{
        /* Allow for the round-trip time, so that a distant target does not look unresponsive. */
        uint32_t rtt_based = 2 * (target->rtt_scaled >> RTT_SHIFT) + 20;

        return MAX(s->fast_ping_timeout_ms, MIN(rtt_based, s->tuning->probe_timeout));
}

static uint32_t swim_target_period(const struct swim *s, const struct swim_fast_ping_target *target)
{
        if (swim_target_is_dead(target))
                return MAX(s->fast_ping_stretched_ms, DEAD_INTERVAL_MIN_MS);
        if (target->unresponsive && s->n_unresponsive <= UNRESPONSIVE_FEW)
                return target->n_missed < QUICK_RETRIES
                        ? MIN(s->fast_ping_interval_ms, MAX(QUICK_RETRY_MS(s->fast_ping_timeout_ms), 1u))
                        : s->fast_ping_interval_ms;
        return s->fast_ping_stretched_ms;
}

static void swim_target_set_unresponsive(
        struct swim *s, struct swim_fast_ping_target *target, bool unresponsive)
{
        if (target->unresponsive == unresponsive)
                return;
        target->unresponsive = unresponsive;
        if (unresponsive)
                s->n_unresponsive++;
        else
                s->n_unresponsive--;
}

/* ---- Sending pings ---- */

static struct swim_ping *ping_new(
        struct swim *s, struct swim_fast_ping_target *target, enum swim_ping_kind kind, uint32_t wait_ms)
{
        struct swim_ping *p;

        if (s->n_fast_pings >= IN_FLIGHT_MAX)
                return NULL;
        p = swim_ping_new(s, kind, s->now_ms + wait_ms);
        if (!p)
                return NULL;
        s->n_fast_pings++;
        p->target = target;
        p->round = target->round;
        return p;
}

static void swim_target_drop_ping(struct swim *s, struct swim_ping *p)
{
        s->n_fast_pings--;
        swim_ping_drop(s, p);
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
        /* The dead target has acked before. Put the suspect message first, so that the ack carries the
         * refutation. */
        if (swim_target_is_dead(target) && target->n_acks_while_dead > 0)
                swim_send_pair(s, &target->addr, &suspect, &ping,
                        target->node && target->node->vsn[VSN_PMAX] >= PMAX_CRC);
        else if (target->node && target->node->state == SWIM_SUSPECT)
                swim_send_pair(s, &target->addr, &suspect, &ping, target->node->vsn[VSN_PMAX] >= PMAX_CRC);
        else
                swim_send(s, &target->addr, &ping, true);
        if (target->indirect_only && !swim_target_is_dead(target))
                send_indirect_pings(s, target, target->round);
}

/* ---- Acks and timeouts ---- */

void swim_fast_ping_missed(struct swim *s, struct swim_ping *p)
{
        struct swim_fast_ping_target *target = p->target;
        uint64_t round = p->round;
        bool dead = swim_target_is_dead(target), first = !target->unresponsive, few;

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
        few = s->n_unresponsive <= UNRESPONSIVE_FEW;
        if (!dead && !target->indirect_only && (first || few))
                send_indirect_pings(s, target, round);
        if (!dead && few && target->node->refs == 0 &&
                (first || s->now_ms - target->probed_ms >= s->tuning->probe_interval)) {
                target->probed_ms = s->now_ms;
                swim_probe(s, target->node, false);
        }
        if (first && target->timer.armed &&
                ((!dead && few) || target->timer.due_ms > s->now_ms + s->fast_ping_interval_ms))
                swim_timer_arm(s, &target->timer, s->now_ms);
        if (target->node)
                swim_emit(s, SWIM_FAST_PING_MISSED, target->node, target->n_missed, NULL);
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

void swim_fast_ping_acked(struct swim *s, struct swim_ping *p)
{
        struct swim_fast_ping_target *target = p->target;
        bool recovered = target->unresponsive;

        if (p->kind == SWIM_PING_FAST) {
                int64_t rtt = (int64_t)((s->now_ms - p->sent_ms) << RTT_SHIFT), was = target->rtt_scaled;

                target->rtt_scaled = (uint32_t)(target->acked_round ? was +
                                        (rtt - was) /
                                                (rtt < was ? RTT_DECREASE_DIVISOR : RTT_INCREASE_DIVISOR)
                                                                    : rtt);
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
                swim_emit(s, SWIM_FAST_PING_RECOVERED, target->node, 0, NULL);
        if (swim_target_is_dead(target))
                heal(s, target);
}

/* ---- The target list ---- */

/* Schedules the next ping within one period. This also moves up a ping that was scheduled at the longer
 * interval for dead targets. */
static void schedule_ping(struct swim *s, struct swim_fast_ping_target *target)
{
        uint32_t period = swim_target_period(s, target);

        if (!target->timer.armed || target->timer.due_ms > s->now_ms + period)
                swim_timer_arm(s, &target->timer, s->now_ms + rng_below(&s->rng, period));
}

void swim_target_node_changed(struct swim *s, struct swim_node *n, bool joined)
{
        struct swim_fast_ping_target *target = n->fast_ping;

        if (!target) {
                HASH_FIND_BYHASHVALUE(hh, s->targets, n->name, n->hh.keylen, n->hh.hashv, target);
                if (!target || n == s->self)
                        return;
                target->node = n;
                n->fast_ping = target;
        }
        target->has_addr =
                swim_addr_of(&target->addr, (struct memberlist_bytes){ n->addr, n->n_addr }, n->port);
        target->incarnation = n->incarnation;
        if (joined) { /* Earlier misses belong to the time before the member rejoined. */
                target->n_acks_while_dead = target->n_missed = 0;
                target->indirect_only = false;
                swim_target_set_unresponsive(s, target, false);
                target->acked_round = target->round;
        }
        schedule_ping(s, target);
}

static struct swim_tombstone *swim_tombstone_find(struct swim *s, uint64_t hash)
{
        for (size_t i = 0; i < SWIM_TOMBSTONES; i++)
                if (s->tombstones[i].hash == hash)
                        return &s->tombstones[i];
        return NULL;
}

/* Saves the address of a reaped member, so that it can still become a target. A member that left gets no
 * tombstone and is not pinged again. */
static void save_tombstone(struct swim *s, const struct swim_node *n)
{
        struct swim_tombstone tombstone = { .hash = swim_hash(s, n->name, n->hh.keylen),
                .incarnation = n->incarnation };
        struct swim_tombstone *entry = swim_tombstone_find(s, tombstone.hash);

        if (n->state == SWIM_LEFT ||
                !swim_addr_of(&tombstone.addr, (struct memberlist_bytes){ n->addr, n->n_addr }, n->port)) {
                if (entry)
                        entry->hash = 0;
                return;
        }
        if (!entry)
                entry = &s->tombstones[s->n_tombstones++ % SWIM_TOMBSTONES];
        *entry = tombstone;
}

static void restore_from_tombstone(struct swim *s, struct swim_fast_ping_target *target)
{
        const struct swim_tombstone *entry =
                swim_tombstone_find(s, swim_hash(s, target->name, target->hh.keylen));

        if (!entry)
                return;
        target->addr = entry->addr;
        target->has_addr = true;
        target->incarnation = entry->incarnation;
        schedule_ping(s, target);
}

void swim_node_detach_target(struct swim *s, struct swim_node *n)
{
        save_tombstone(s, n);
        if (!n->fast_ping)
                return;
        if (n->state == SWIM_LEFT) {
                n->fast_ping->has_addr = false;
                swim_timer_disarm(s, &n->fast_ping->timer);
        }
        n->fast_ping->incarnation = n->incarnation;
        n->fast_ping->node = NULL;
        n->fast_ping = NULL;
}

static void target_drop(struct swim *s, struct swim_fast_ping_target *target)
{
        swim_target_set_unresponsive(s, target, false);
        swim_timer_disarm(s, &target->timer);
        if (target->node)
                target->node->fast_ping = NULL;
        HASH_DEL(s->targets, target);
        s->n_targets--;
        free(target);
}

/* Removes all targets that are not marked as listed, together with their in-flight pings. */
static void drop_unlisted_targets(struct swim *s)
{
        struct swim_fast_ping_target *target, *next;

        for (size_t i = 0; i < SWIM_PINGS_SLOTS; i++)
                for (struct swim_ping *p = s->pings[i], *after; p; p = after) {
                        after = p->next;
                        if (p->target && !p->target->listed)
                                swim_target_drop_ping(s, p);
                }
        HASH_ITER (hh, s->targets, target, next) {
                if (!target->listed)
                        target_drop(s, target);
        }
}

void swim_targets_fini(struct swim *s)
{
        struct swim_fast_ping_target *target, *next;

        HASH_ITER (hh, s->targets, target, next) {
                target->listed = false;
        }
        drop_unlisted_targets(s);
}

static struct swim_fast_ping_target *find_or_add_target(struct swim *s, const char *name, unsigned hash)
{
        size_t len = strlen(name);
        struct swim_fast_ping_target *target = NULL;

        HASH_FIND_BYHASHVALUE(hh, s->targets, name, (unsigned)len, hash, target);
        if (target)
                return target;
        target = calloc(1, sizeof(*target) + len + 1);
        if (!target)
                return NULL;
        memcpy(target->name, name, len);
        target->is_new = true;
        target->timer.kind = SWIM_TIMER_FAST_PING;
        HASH_ADD_KEYPTR_BYHASHVALUE(hh, s->targets, target->name, (unsigned)len, hash, target);
        if (!target->hh.tbl) {
                free(target);
                return NULL;
        }
        s->n_targets++;
        return target;
}

int swim_fast_ping_set(struct swim *s, const struct swim_fast_ping_conf *conf, uint64_t now_ms)
{
        struct swim_fast_ping_target *target, *next;
        uint64_t stretched = conf->interval_ms;
        int err = 0;

        if (conf->interval_ms == 0 || conf->timeout_ms == 0)
                return -EINVAL;
        s->now_ms = MAX(s->now_ms, now_ms);
        HASH_ITER (hh, s->targets, target, next) {
                target->listed = false;
        }
        for (size_t i = 0; i < conf->n && err == 0; i++) {
                target = find_or_add_target(
                        s, conf->names[i], (unsigned)swim_hash(s, conf->names[i], strlen(conf->names[i])));
                if (target)
                        target->listed = true;
                else
                        err = -ENOMEM;
        }
        HASH_ITER (hh, s->targets, target, next) {
                if (err < 0) /* On failure, keep exactly the previous targets. */
                        target->listed = !target->is_new;
                target->is_new = false;
        }
        drop_unlisted_targets(s);
        if (err < 0)
                return err;
        if (conf->max_per_s > 0)
                stretched = MAX(stretched, (s->n_targets * 1000 + conf->max_per_s - 1) / conf->max_per_s);
        s->fast_ping_interval_ms = conf->interval_ms;
        s->fast_ping_timeout_ms = conf->timeout_ms;
        s->fast_ping_stretched_ms = (uint32_t)MIN(stretched, UINT32_MAX);
        HASH_ITER (hh, s->targets, target, next) {
                struct swim_node *n =
                        target->node ? NULL : swim_node_find(s, target->name, target->hh.keylen);

                if (n)
                        swim_target_node_changed(s, n, false);
                else if (!target->node && !target->has_addr)
                        restore_from_tombstone(s, target);
        }
        return 0;
}
