/* SPDX-License-Identifier: Apache-2.0 */
/* The list of fast ping targets, and the interval at which each target is pinged. Pure: no I/O, clock or logging.
 *
 * A target is kept by name, so it can exist before its member is known and after its member was reaped
 * (removed from the member table). swim_fast_ping.c sends the pings. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/layer2/memberlist/swim/swim_internal.h"

constexpr int DEAD_INTERVAL_MIN_MS = 200; /* minimum time between two pings to a dead target */
constexpr int QUICK_RETRIES = 3; /* After a miss, pings use QUICK_RETRY_MS until this many were missed. */
/* The interval of those quick retries, as a fraction of the ack timeout. */
#define QUICK_RETRY_MS(ms) ((ms) * 3 / 4)

bool swim_target_is_dead(const struct swim_fast_ping_target *target)
{
        return !target->node || target->node->state == SWIM_DEAD;
}

uint32_t swim_target_period(const struct swim *s, const struct swim_fast_ping_target *target)
{
        if (swim_target_is_dead(target))
                return MAX(s->fast_ping_stretched_ms, DEAD_INTERVAL_MIN_MS);
        if (target->unresponsive && s->n_unresponsive <= UNRESPONSIVE_FEW)
                return target->n_missed < QUICK_RETRIES
                        ? MIN(s->fast_ping_interval_ms, MAX(QUICK_RETRY_MS(s->fast_ping_timeout_ms), 1u))
                        : s->fast_ping_interval_ms;
        return s->fast_ping_stretched_ms;
}

void swim_target_set_unresponsive(struct swim *s, struct swim_fast_ping_target *target, bool unresponsive)
{
        if (target->unresponsive == unresponsive)
                return;
        assert(unresponsive ? s->n_unresponsive < s->n_targets : s->n_unresponsive > 0);
        target->unresponsive = unresponsive;
        if (unresponsive)
                s->n_unresponsive++;
        else
                s->n_unresponsive--;
}

void swim_target_drop_ping(struct swim *s, struct swim_ping *p)
{
        assert(p->target && s->n_fast_pings > 0);
        s->n_fast_pings--;
        swim_ping_drop(s, p);
}

/* ---- The target list ---- */

/* Schedules the next ping no later than swim_target_period() from now. This also brings forward a ping that
 * was scheduled at the longer interval for dead targets. */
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

static void target_drop(struct swim *s, struct swim_fast_ping_target *target)
{
        assert(!target->node || target->node->fast_ping == target);
        swim_target_set_unresponsive(s, target, false);
        swim_timer_disarm(s, &target->timer);
        if (target->node)
                target->node->fast_ping = nullptr;
        HASH_DEL(s->targets, target);
        s->n_targets--;
        free(target);
}

/* Removes all targets that are not in the new list (`listed` is false), together with their in-flight
 * pings. */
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
        struct swim_fast_ping_target *target = nullptr;

        HASH_FIND_BYHASHVALUE(hh, s->targets, name, (unsigned)len, hash, target);
        if (target)
                return target;
        target = xcalloc(1, sizeof(*target) + len + 1);
        memcpy(target->name, name, len);
        target->timer.kind = SWIM_TIMER_FAST_PING;
        HASH_ADD_KEYPTR_BYHASHVALUE(hh, s->targets, target->name, (unsigned)len, hash, target);
        s->n_targets++;
        return target;
}

int swim_fast_ping_set(struct swim *s, const struct swim_fast_ping_conf *conf, uint64_t now_ms)
{
        struct swim_fast_ping_target *target, *next;
        uint64_t stretched = conf->interval_ms;

        if (conf->interval_ms == 0 || conf->timeout_ms == 0)
                return -EINVAL;
        s->now_ms = MAX(s->now_ms, now_ms);
        HASH_ITER (hh, s->targets, target, next) {
                target->listed = false;
        }
        for (size_t i = 0; i < conf->n; i++) {
                target = find_or_add_target(
                        s, conf->names[i], (unsigned)swim_hash(s, conf->names[i], strlen(conf->names[i])));
                target->listed = true;
        }
        drop_unlisted_targets(s);
        if (conf->max_per_s > 0)
                stretched = MAX(stretched, (s->n_targets * 1000 + conf->max_per_s - 1) / conf->max_per_s);
        s->fast_ping_interval_ms = conf->interval_ms;
        s->fast_ping_timeout_ms = conf->timeout_ms;
        s->fast_ping_stretched_ms = (uint32_t)MIN(stretched, UINT32_MAX);
        HASH_ITER (hh, s->targets, target, next) {
                struct swim_node *n =
                        target->node ? nullptr : swim_node_find(s, target->name, target->hh.keylen);

                if (n)
                        swim_target_node_changed(s, n, false);
                else if (!target->node && !target->has_addr)
                        restore_from_tombstone(s, target);
        }
        return 0;
}
