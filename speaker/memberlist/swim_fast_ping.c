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

#define DEAD_EVERY_MS 200 /* minimum time between two pings to a dead target */
#define VSN_PMAX      1
#define PMAX_CRC      5
/* If more targets than this are unresponsive, the local link is the likely cause, and extra pings are limited
 * to avoid a packet storm. */
#define FEW_MISSING  8
#define QUICK_MISSES 3 /* After a miss, pings use QUICK_RETRY_MS until this many were missed. */
/* The interval of those quick retries, as a fraction of the ack timeout. */
#define QUICK(ms) ((ms)*3 / 4)
/* Delay from an ack by a dead target to the next ping, which prompts the target's refutation. */
#define HEAL_AGAIN_MS 20
#define HEAL_FAST     3 /* maximum consecutive pings that are sent early in this way */
#define HEAL_EVERY_MS 1000 /* minimum time between push/pulls with the same dead target */
#define HEAL_APART_MS 100 /* minimum time between push/pulls with any dead targets */
#define IN_FLIGHT_MAX 4096
#define RTT_SHIFT     3
#define RTT_SHORTER   8 /* A shorter round-trip sample moves the estimate by 1/8 of the difference. */
/* A longer sample moves the estimate by only 1/64, because a stall is more common than a lasting rise in
 * latency. */
#define RTT_LONGER 64

static bool believed_dead(const struct swim_watched *w)
{
        return !w->of || w->of->state == SWIM_DEAD;
}

static uint32_t timeout_of(const struct swim *s, const struct swim_watched *w)
{
        /* Allow for the round-trip time, so that a distant target does not look unresponsive. */
        uint32_t slow = 2 * (w->rtt_ms >> RTT_SHIFT) + 20;

        return MAX(s->watch_timeout_ms, MIN(slow, s->tuning->probe_timeout));
}

static uint32_t period_of(const struct swim *s, const struct swim_watched *w)
{
        if (believed_dead(w))
                return MAX(s->watch_stretched_ms, DEAD_EVERY_MS);
        if (w->missing && s->n_missing <= FEW_MISSING)
                return w->n_missed < QUICK_MISSES
                        ? MIN(s->watch_every_ms, MAX(QUICK(s->watch_timeout_ms), 1u))
                        : s->watch_every_ms;
        return s->watch_stretched_ms;
}

static void set_missing(struct swim *s, struct swim_watched *w, bool missing)
{
        if (w->missing == missing)
                return;
        w->missing = missing;
        if (missing)
                s->n_missing++;
        else
                s->n_missing--;
}

/* ---- Sending pings ---- */

static struct swim_ping *ping_new(
        struct swim *s, struct swim_watched *w, enum swim_ping_kind kind, uint32_t wait_ms)
{
        struct swim_ping *p;

        if (s->n_watch_pings >= IN_FLIGHT_MAX)
                return NULL;
        p = swim_ping_new(s, kind, s->now_ms + wait_ms);
        if (!p)
                return NULL;
        s->n_watch_pings++;
        p->watched = w;
        p->round = w->round;
        return p;
}

static void ping_drop(struct swim *s, struct swim_ping *p)
{
        s->n_watch_pings--;
        swim_ping_drop(s, p);
}

static void ask_others(struct swim *s, struct swim_watched *w, uint64_t round)
{
        struct swim_ping *p;

        if (!w->of)
                return;
        p = ping_new(s, w, PING_WATCH_VIA, s->tuning->probe_timeout);
        if (!p)
                return;
        p->round = round;
        (void)swim_ask_others(s, w->of, p->seq);
}

void swim_watch_due(struct swim *s, struct swim_watched *w)
{
        struct gossip_bytes name = { (const uint8_t *)w->name, w->hh.keylen };
        struct gossip_msg ping, suspect;
        struct swim_ping *p;

        if (!w->has_at || (w->of && w->of->state == SWIM_LEFT))
                return;
        swim_arm(s, &w->timer, s->now_ms + period_of(s, w));
        w->round++;
        p = ping_new(s, w, PING_WATCH, timeout_of(s, w));
        if (!p)
                return;
        s->counts.watch_pings++;
        ping = swim_ping_msg(s, p->seq, name);
        suspect = swim_suspect_msg(s, name, w->of ? w->of->incarnation : w->incarnation);
        /* The dead target has acked before. Put the suspect message first, so that the ack carries the
         * refutation. */
        if (believed_dead(w) && w->n_heals > 0)
                swim_send_pair(s, &w->at, &suspect, &ping, w->of && w->of->vsn[VSN_PMAX] >= PMAX_CRC);
        else if (w->of && w->of->state == SWIM_SUSPECT)
                swim_send_pair(s, &w->at, &suspect, &ping, w->of->vsn[VSN_PMAX] >= PMAX_CRC);
        else
                swim_send(s, &w->at, &ping, true);
        if (w->by_others && !believed_dead(w))
                ask_others(s, w, w->round);
}

/* ---- Acks and timeouts ---- */

void swim_watch_missed(struct swim *s, struct swim_ping *p)
{
        struct swim_watched *w = p->watched;
        uint64_t round = p->round;
        bool dead = believed_dead(w), first = !w->missing, few;

        if (p->kind == PING_WATCH_VIA || p->asked_others || round <= w->answered) {
                ping_drop(s, p);
                return;
        }
        /* Marks the ping as missed. It stays in flight so that a late ack still counts. */
        p->asked_others = true;
        swim_arm(s, &p->timer, p->sent_ms + MAX(s->tuning->probe_timeout, timeout_of(s, w)));
        w->n_missed++;
        w->n_heals = 0;
        set_missing(s, w, true);
        if (dead && !first)
                return;
        s->counts.watch_misses++;
        few = s->n_missing <= FEW_MISSING;
        if (!dead && !w->by_others && (first || few))
                ask_others(s, w, round);
        if (!dead && few && w->of->refs == 0 &&
                (first || s->now_ms - w->probed_ms >= s->tuning->probe_interval)) {
                w->probed_ms = s->now_ms;
                swim_probe(s, w->of, false);
        }
        if (first && w->timer.armed && ((!dead && few) || w->timer.at > s->now_ms + s->watch_every_ms))
                swim_arm(s, &w->timer, s->now_ms);
        if (w->of)
                swim_emit(s, SWIM_WATCH_MISS, w->of, w->n_missed, NULL);
}

/* Handles an ack from a target that is considered dead: pings it again soon and starts a push/pull, both
 * rate-limited. */
static void heal(struct swim *s, struct swim_watched *w)
{
        if (w->n_heals < HEAL_FAST)
                swim_arm(s, &w->timer, s->now_ms + (w->n_heals ? HEAL_AGAIN_MS : 0));
        w->n_heals++;
        if (w->healed_ms && s->now_ms - w->healed_ms < HEAL_EVERY_MS)
                return;
        if (s->healed_ms && s->now_ms - s->healed_ms < HEAL_APART_MS)
                return;
        w->healed_ms = s->healed_ms = s->now_ms;
        s->conf.push_pull(s->conf.ctx, &w->at, false);
}

void swim_watch_acked(struct swim *s, struct swim_ping *p)
{
        struct swim_watched *w = p->watched;
        bool back = w->missing;

        if (p->kind == PING_WATCH) {
                int64_t rtt = (int64_t)((s->now_ms - p->sent_ms) << RTT_SHIFT), was = w->rtt_ms;

                w->rtt_ms =
                        (uint32_t)(w->answered ? was + (rtt - was) / (rtt < was ? RTT_SHORTER : RTT_LONGER)
                                               : rtt);
                w->by_others = false;
                w->direct = MAX(w->direct, p->round);
        } else if (p->round > w->direct) {
                w->by_others = true;
        }
        w->answered = MAX(w->answered, p->round);
        w->n_missed = 0;
        set_missing(s, w, false);
        ping_drop(s, p);
        if (back && w->of)
                swim_emit(s, SWIM_WATCH_BACK, w->of, 0, NULL);
        if (believed_dead(w))
                heal(s, w);
}

/* ---- The target list ---- */

/* Schedules the next ping within one period. This also moves up a ping that was scheduled at the longer
 * interval for dead targets. */
static void start(struct swim *s, struct swim_watched *w)
{
        uint32_t period = period_of(s, w);

        if (!w->timer.armed || w->timer.at > s->now_ms + period)
                swim_arm(s, &w->timer, s->now_ms + rng_below(&s->rng, period));
}

void swim_watch_known(struct swim *s, struct swim_node *n, bool joined)
{
        struct swim_watched *w = n->watched;

        if (!w) {
                HASH_FIND_BYHASHVALUE(hh, s->watched, n->name, n->hh.keylen, n->hh.hashv, w);
                if (!w || n == s->self)
                        return;
                w->of = n;
                n->watched = w;
        }
        w->has_at = swim_addr_of(&w->at, (struct gossip_bytes){ n->addr, n->n_addr }, n->port);
        w->incarnation = n->incarnation;
        if (joined) { /* Earlier misses belong to the time before the member rejoined. */
                w->n_heals = w->n_missed = 0;
                w->by_others = false;
                set_missing(s, w, false);
                w->answered = w->round;
        }
        start(s, w);
}

static struct swim_grave *grave_of(struct swim *s, uint64_t hash)
{
        for (size_t i = 0; i < SWIM_GRAVES; i++)
                if (s->graves[i].hash == hash)
                        return &s->graves[i];
        return NULL;
}

/* Saves the address of a reaped member, so that it can still become a target. A member that left gets no
 * tombstone and is not pinged again. */
static void bury(struct swim *s, const struct swim_node *n)
{
        struct swim_grave fresh = { .hash = swim_hash(s, n->name, n->hh.keylen),
                .incarnation = n->incarnation };
        struct swim_grave *g = grave_of(s, fresh.hash);

        if (n->state == SWIM_LEFT ||
                !swim_addr_of(&fresh.at, (struct gossip_bytes){ n->addr, n->n_addr }, n->port)) {
                if (g)
                        g->hash = 0;
                return;
        }
        if (!g)
                g = &s->graves[s->n_graves++ % SWIM_GRAVES];
        *g = fresh;
}

static void dig_up(struct swim *s, struct swim_watched *w)
{
        const struct swim_grave *g = grave_of(s, swim_hash(s, w->name, w->hh.keylen));

        if (!g)
                return;
        w->at = g->at;
        w->has_at = true;
        w->incarnation = g->incarnation;
        start(s, w);
}

void swim_watch_forget(struct swim *s, struct swim_node *n)
{
        bury(s, n);
        if (!n->watched)
                return;
        if (n->state == SWIM_LEFT) {
                n->watched->has_at = false;
                swim_disarm(s, &n->watched->timer);
        }
        n->watched->incarnation = n->incarnation;
        n->watched->of = NULL;
        n->watched = NULL;
}

static void watched_drop(struct swim *s, struct swim_watched *w)
{
        set_missing(s, w, false);
        swim_disarm(s, &w->timer);
        if (w->of)
                w->of->watched = NULL;
        HASH_DEL(s->watched, w);
        s->n_watched--;
        free(w);
}

/* Removes all targets that are not marked as listed, together with their in-flight pings. */
static void sweep(struct swim *s)
{
        struct swim_watched *w, *next;

        for (size_t i = 0; i < SWIM_PINGS_SLOTS; i++)
                for (struct swim_ping *p = s->pings[i], *after; p; p = after) {
                        after = p->next;
                        if (p->watched && !p->watched->listed)
                                ping_drop(s, p);
                }
        HASH_ITER (hh, s->watched, w, next) {
                if (!w->listed)
                        watched_drop(s, w);
        }
}

void swim_watch_fini(struct swim *s)
{
        struct swim_watched *w, *next;

        HASH_ITER (hh, s->watched, w, next) {
                w->listed = false;
        }
        sweep(s);
}

static struct swim_watched *watched_of(struct swim *s, const char *name, unsigned hash)
{
        size_t len = strlen(name);
        struct swim_watched *w = NULL;

        HASH_FIND_BYHASHVALUE(hh, s->watched, name, (unsigned)len, hash, w);
        if (w)
                return w;
        w = calloc(1, sizeof(*w) + len + 1);
        if (!w)
                return NULL;
        memcpy(w->name, name, len);
        w->fresh = true;
        w->timer.kind = TIMER_WATCH;
        HASH_ADD_KEYPTR_BYHASHVALUE(hh, s->watched, w->name, (unsigned)len, hash, w);
        if (!w->hh.tbl) {
                free(w);
                return NULL;
        }
        s->n_watched++;
        return w;
}

int swim_watch(struct swim *s, const struct swim_watch *watch, uint64_t now_ms)
{
        struct swim_watched *w, *next;
        uint64_t stretched = watch->every_ms;
        int err = 0;

        if (watch->every_ms == 0 || watch->timeout_ms == 0)
                return -EINVAL;
        s->now_ms = MAX(s->now_ms, now_ms);
        HASH_ITER (hh, s->watched, w, next) {
                w->listed = false;
        }
        for (size_t i = 0; i < watch->n && err == 0; i++) {
                w = watched_of(
                        s, watch->names[i], (unsigned)swim_hash(s, watch->names[i], strlen(watch->names[i])));
                if (w)
                        w->listed = true;
                else
                        err = -ENOMEM;
        }
        HASH_ITER (hh, s->watched, w, next) {
                if (err < 0) /* On failure, keep exactly the previous targets. */
                        w->listed = !w->fresh;
                w->fresh = false;
        }
        sweep(s);
        if (err < 0)
                return err;
        if (watch->max_per_s > 0)
                stretched = MAX(stretched, (s->n_watched * 1000 + watch->max_per_s - 1) / watch->max_per_s);
        s->watch_every_ms = watch->every_ms;
        s->watch_timeout_ms = watch->timeout_ms;
        s->watch_stretched_ms = (uint32_t)MIN(stretched, UINT32_MAX);
        HASH_ITER (hh, s->watched, w, next) {
                struct swim_node *n = w->of ? NULL : swim_node_find(s, w->name, w->hh.keylen);

                if (n)
                        swim_watch_known(s, n, false);
                else if (!w->of && !w->has_at)
                        dig_up(s, w);
        }
        return 0;
}
