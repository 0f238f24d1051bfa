/* SPDX-License-Identifier: Apache-2.0 */
/* Measures detection times in simulated clusters: a death under plain SWIM, a missed fast ping, a heal, a
 * leave, and the time until a VIP is announced again.
 *
 * The network has no loss and 0 to 1 ms of delay. Each output row has the scenario, the cluster size, p50,
 * p95, p99 and the maximum in seconds, and the sample count. This file also measures the packet cost of fast
 * pings and the rate of takeovers from live owners. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "test/sim/failover.h"
#include "test/sim/internal.h"

enum what { DEATH, GOOD_BYE, WATCH, HEAL, SPLIT };

struct figure {
        enum what what;
        const char *name;
        unsigned members, rounds;
};

static const struct figure all[] = {
        { DEATH, "swim death", 3, 3000 },
        { DEATH, "swim death", 10, 3000 },
        { DEATH, "swim death", 100, 600 },
        { DEATH, "swim death", 1000, 100 },
        { GOOD_BYE, "good-bye", 3, 3000 },
        { GOOD_BYE, "good-bye", 10, 3000 },
        { GOOD_BYE, "good-bye", 100, 600 },
        { GOOD_BYE, "good-bye", 1000, 100 },
        { WATCH, "watch miss", 3, 3000 },
        { WATCH, "watch miss", 100, 600 },
        { WATCH, "watch miss", 1000, 100 },
        { HEAL, "watched heal", 3, 1000 },
        { HEAL, "watched heal", 100, 200 },
        { HEAL, "watched heal", 1000, 20 },
        { SPLIT, "split heals", 3, 200 },
        { SPLIT, "split heals", 10, 200 },
        { SPLIT, "split heals", 100, 20 },
};

static int by_size(const void *a, const void *b)
{
        uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

        return x < y ? -1 : x > y;
}

static void print(const char *name, unsigned members, uint64_t *ms, size_t n)
{
        if (n == 0)
                return;
        qsort(ms, n, sizeof(*ms), by_size);
        printf("%-20s %5u %8.3f %8.3f %8.3f %8.3f %6zu\n", name, members, (double)ms[n / 2] / 1000,
                (double)ms[n * 95 / 100] / 1000, (double)ms[n * 99 / 100] / 1000, (double)ms[n - 1] / 1000,
                n);
}

static bool holds(const struct sim *s, unsigned y, unsigned x, bool gone)
{
        struct swim_member m;

        if (!swim_find_member(s->nodes[y].swim, s->nodes[x].name, &m))
                return gone;
        return (m.status == SWIM_DEAD || m.status == SWIM_LEFT) == gone;
}

/* Returns the time until @y sees @x as dead or left (if @down) or as alive. Gives up after two minutes. */
static uint64_t until(struct sim *s, unsigned y, unsigned x, bool gone)
{
        uint64_t began = s->now_ms;

        while (!holds(s, y, x, gone) && s->now_ms - began < 120000)
                sim_run(s, s->now_ms + 5);
        return s->now_ms - began;
}

static uint64_t until_missed(struct sim *s, unsigned y, bool thrice)
{
        uint64_t began = s->now_ms;
        const struct sim_node *n = &s->nodes[y];

        while ((thrice ? n->third_ms[0] : n->missed_ms[0]) == 0 && s->now_ms - began < 120000)
                sim_run(s, s->now_ms + 1);
        return s->now_ms - began;
}

static void cut_alone(struct sim *s, unsigned x, uint64_t ms)
{
        bool *side = sim_alloc(s->conf.n, sizeof(bool));
        int cut;

        side[x] = true;
        cut = sim_cut(s, side, true, true, true, true);
        free(side);
        sim_run(s, s->now_ms + ms);
        sim_heal(s, cut);
}

/* Cuts off a quarter of the cluster for ten seconds to an hour (at most a minute in a large cluster). Returns
 * the time from the heal until all members see each other again. */
static uint64_t split(struct sim *s)
{
        static const uint64_t lengths_ms[4] = { 10000, 32000, 60000, 3600000 };
        bool *side = sim_alloc(s->conf.n, sizeof(bool));
        uint64_t began;
        unsigned y = 0;
        int cut;

        for (unsigned k = 0; k < (s->conf.n + 3) / 4; k++)
                side[k] = true;
        cut = sim_cut(s, side, true, true, true, true);
        free(side);
        sim_run(s,
                s->now_ms + lengths_ms[s->conf.seed % (s->conf.n < 100 ? 4 : 3)] + rng_below(&s->rng, 1000));
        sim_heal(s, cut);
        began = s->now_ms;
        while (y < s->conf.n && s->now_ms - began < 120000) {
                unsigned x = 0;

                while (x < s->conf.n && holds(s, y, x, false))
                        x++;
                if (x == s->conf.n)
                        y++;
                else
                        sim_run(s, s->now_ms + 5);
        }
        return s->now_ms - began;
}

/* Takes one measurement in the settled cluster @s. Member @x fails or leaves, and member @y must notice. */
static uint64_t measure(struct sim *s, enum what what, unsigned x, unsigned y, uint64_t *third)
{
        uint64_t ms = 0;

        if (what == WATCH || what == HEAL)
                sim_watch(s, y, &x, 1);
        sim_run(s, s->now_ms + 3000 + rng_below(&s->rng, 1000));
        switch (what) {
        case DEATH:
                sim_crash(s, x);
                ms = until(s, y, x, true);
                break;
        case GOOD_BYE:
                sim_leave(s, x);
                ms = until(s, y, x, true);
                sim_run(s, s->now_ms + 2000);
                sim_crash(s, x);
                break;
        case WATCH:
                sim_crash(s, x);
                ms = until_missed(s, y, false);
                *third = ms + until_missed(s, y, true);
                break;
        case HEAL:
                cut_alone(s, x, 20000 + rng_below(&s->rng, 1000));
                ms = until(s, y, x, false);
                *third = ms + until(s, x, y, false);
                return ms;
        case SPLIT: return split(s);
        }
        return ms;
}

static void figure(const struct figure *f, unsigned rounds)
{
        uint64_t *ms = sim_alloc(rounds, sizeof(*ms)), *thirds = sim_alloc(rounds, sizeof(*thirds));
        size_t per_ring = f->members >= 100 && f->what != SPLIT ? 10 : 1, n = 0;

        while (n < rounds) {
                struct sim *s = sim_new(&(struct sim_conf){ .n = f->members, .seed = 1000 + n });

                sim_run(s, s->now_ms + 2000);
                for (size_t i = 0; i < per_ring && n < rounds; i++) {
                        /* Each measurement uses a different pair of members. */
                        unsigned x = (unsigned)(2 * i), y = (unsigned)(2 * i + 1);

                        ms[n] = measure(s, f->what, x, y, &thirds[n]);
                        sim_watch(s, y, NULL, 0);
                        n++;
                }
                sim_free(s);
        }
        print(f->name, f->members, ms, n);
        if (f->what == WATCH)
                print("  three in a row", f->members, thirds, n);
        else if (f->what == HEAL)
                print("  both sides", f->members, thirds, n);
        free(ms);
        free(thirds);
}

/* Measures the outage that a client sees when a VIP's owner dies, and then each of its successors in turn. */
void sim_outage(unsigned members, unsigned rounds)
{
        uint64_t *ms = sim_alloc(rounds, sizeof(*ms));
        unsigned deaths = MIN(members - 2, 4u), n = 0;

        for (unsigned ring = 0; n < rounds; ring++) {
                struct duties d = { .failback_ms = 0 };
                /* In a small cluster, the owners of several VIPs would die together. */
                unsigned vips = members < 100 ? 1 : DUTIES_VIPS;

                duties_init(&d, members, vips, 5000 + ring);
                sim_run(d.s, d.s->now_ms + 10000 + rng_below(&d.rng, 1000));
                for (unsigned i = 0; i < vips * deaths && n < rounds; i++) {
                        unsigned vip = i % vips, place = i / vips;
                        uint64_t began = d.s->now_ms;

                        /* The node is a candidate for two VIPs and was already killed for the other one. */
                        if (!duties_answers(&d, d.line[vip][place], vip) ||
                                !sim_up(d.s, d.line[vip][place + 1]))
                                continue;
                        sim_crash(d.s, d.line[vip][place]);
                        while (!duties_answers(&d, d.line[vip][place + 1], vip) &&
                                d.s->now_ms - began < 120000)
                                sim_run(d.s, d.s->now_ms + 1);
                        ms[n++] = d.s->now_ms - began;
                        sim_run(d.s, d.s->now_ms + (vips > 1 ? 5000 : 20000) + rng_below(&d.rng, 1000));
                }
                duties_fini(&d);
        }
        print("outage at a death", members, ms, rounds);
        free(ms);
}

/* Compares the packets sent in one minute when each member fast-pings the next with those sent without fast
 * pings. */
void sim_watch_cost(unsigned members)
{
        uint64_t packets[2];

        for (int watching = 0; watching < 2; watching++) {
                struct sim *s = sim_new(&(struct sim_conf){ .n = members, .seed = 1 });

                for (unsigned k = 0; k < members && watching; k++)
                        sim_watch(s, k, &(unsigned){ (k + 1) % members }, 1);
                sim_run(s, s->now_ms + 5000);
                packets[watching] = s->n_packets;
                sim_run(s, s->now_ms + 60000);
                packets[watching] = s->n_packets - packets[watching];
                sim_free(s);
        }
        printf("packets a second: %.2f a watched pair, %.2f a member that watches nobody\n",
                ((double)packets[1] - (double)packets[0]) / 60 / members, (double)packets[0] / 60 / members);
}

/* No node ever fails here, so every takeover is false. Runs one cluster after another, each with eight
 * members and four VIPs. */
void sim_false_alarms(unsigned hours, unsigned pairs, unsigned loss, uint64_t seed)
{
        uint64_t taken = 0, misses = 0;
        unsigned rings = (pairs + DUTIES_VIPS - 1) / DUTIES_VIPS;

        for (unsigned ring = 0; ring < rings; ring++) {
                struct duties d = { .failback_ms = 30000 };

                duties_init(&d, 8, DUTIES_VIPS, seed + ring);
                sim_run(d.s, d.s->now_ms + 120000);
                d.taken = 0;
                d.s->loss = loss;
                sim_run(d.s, d.s->now_ms + (uint64_t)hours * 3600000);
                taken += d.taken;
                for (unsigned k = 0; k < 8; k++) {
                        struct swim_stats c;

                        swim_get_stats(d.s->nodes[k].swim, &c);
                        misses += c.fast_ping_misses;
                }
                duties_fini(&d);
        }
        printf("false take-overs: %" PRIu64 " in %u hours of %u watched pairs, %.1f%% loss, %" PRIu64
               " pings missed\n",
                taken, hours, rings * DUTIES_VIPS, loss / 10.0, misses);
}

void sim_figures(unsigned percent)
{
        printf("%-20s %5s %8s %8s %8s %8s %6s\n", "seconds", "ring", "p50", "p95", "p99", "max", "n");
        sim_outage(3, MAX(1u, 1000 * percent / 100));
        sim_outage(100, MAX(1u, 200 * percent / 100));
        sim_outage(1000, MAX(1u, 100 * percent / 100));
        for (size_t i = 0; i < ARRAY_LEN(all); i++)
                figure(&all[i], MAX(1u, all[i].rounds * percent / 100));
}
