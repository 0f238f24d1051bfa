/* SPDX-License-Identifier: Apache-2.0 */
/* Measures detection times in simulated clusters: a death under plain SWIM, a missed fast ping, a heal, a
 * leave, and the time until a VIP is announced again.
 *
 * The network has no loss and 0 to 1 ms of delay. Each output row has the scenario, the cluster size, p50,
 * p95, p99 and the maximum in seconds, and the sample count. This file also measures the packet cost of fast
 * pings and the rate of takeovers from live owners. */
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>

#include "test/sim/failover.h"
#include "test/sim/internal.h"

enum scenario { DEATH, LEAVE, FAST_PING, HEAL, SPLIT };

struct benchmark {
        enum scenario scenario;
        const char *name;
        unsigned members, rounds;
};

static const struct benchmark benchmarks[] = {
        { DEATH, "swim death", 3, 3000 },
        { DEATH, "swim death", 10, 3000 },
        { DEATH, "swim death", 100, 600 },
        { DEATH, "swim death", 1000, 100 },
        { LEAVE, "good-bye", 3, 3000 },
        { LEAVE, "good-bye", 10, 3000 },
        { LEAVE, "good-bye", 100, 600 },
        { LEAVE, "good-bye", 1000, 100 },
        { FAST_PING, "watch miss", 3, 3000 },
        { FAST_PING, "watch miss", 100, 600 },
        { FAST_PING, "watch miss", 1000, 100 },
        { HEAL, "watched heal", 3, 1000 },
        { HEAL, "watched heal", 100, 200 },
        { HEAL, "watched heal", 1000, 20 },
        { SPLIT, "split heals", 3, 200 },
        { SPLIT, "split heals", 10, 200 },
        { SPLIT, "split heals", 100, 20 },
};

static int compare_u64(const void *a, const void *b)
{
        uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

        return x < y ? -1 : x > y;
}

static void print(const char *name, unsigned members, uint64_t *ms, size_t n)
{
        if (n == 0)
                return;
        qsort(ms, n, sizeof(*ms), compare_u64);
        printf("%-20s %5u %8.3f %8.3f %8.3f %8.3f %6zu\n", name, members, (double)ms[n / 2] / 1000,
                (double)ms[n * 95 / 100] / 1000, (double)ms[n * 99 / 100] / 1000, (double)ms[n - 1] / 1000,
                n);
}

static bool sees_as(const struct sim *s, unsigned y, unsigned x, bool down)
{
        struct swim_member m;

        if (!swim_find_member(s->nodes[y].swim, s->nodes[x].name, &m))
                return down;
        return (m.status == SWIM_DEAD || m.status == SWIM_LEFT) == down;
}

/* Returns the time until @y sees @x as dead or left (if @down) or as alive. Gives up after two minutes. */
static uint64_t time_until_seen_as(struct sim *s, unsigned y, unsigned x, bool down)
{
        uint64_t began = s->now_ms;

        while (!sees_as(s, y, x, down) && s->now_ms - began < 120000)
                sim_run(s, s->now_ms + 5);
        return s->now_ms - began;
}

static uint64_t time_until_missed(struct sim *s, unsigned y, bool thrice)
{
        uint64_t began = s->now_ms;
        const struct sim_node *n = &s->nodes[y];

        while ((thrice ? n->third_miss_ms[0] : n->first_miss_ms[0]) == 0 && s->now_ms - began < 120000)
                sim_run(s, s->now_ms + 1);
        return s->now_ms - began;
}

static void isolate(struct sim *s, unsigned x, uint64_t ms)
{
        bool *in_a = xcalloc(s->conf.n, sizeof(bool));
        int cut;

        in_a[x] = true;
        cut = sim_cut(s, in_a, true, true, true);
        free(in_a);
        sim_run(s, s->now_ms + ms);
        sim_heal(s, cut);
}

/* Cuts off a quarter of the cluster for ten seconds to an hour (at most a minute in a large cluster). Returns
 * the time from the heal until all members see each other again. */
static uint64_t time_to_merge(struct sim *s)
{
        static const uint64_t lengths_ms[4] = { 10000, 32000, 60000, 3600000 };
        bool *in_a = xcalloc(s->conf.n, sizeof(bool));
        uint64_t began;
        unsigned y = 0;
        int cut;

        for (unsigned k = 0; k < (s->conf.n + 3) / 4; k++)
                in_a[k] = true;
        cut = sim_cut(s, in_a, true, true, true);
        free(in_a);
        sim_run(s,
                s->now_ms + lengths_ms[s->conf.seed % (s->conf.n < 100 ? 4 : 3)] + rng_below(&s->rng, 1000));
        sim_heal(s, cut);
        began = s->now_ms;
        while (y < s->conf.n && s->now_ms - began < 120000) {
                unsigned x = 0;

                while (x < s->conf.n && sees_as(s, y, x, false))
                        x++;
                if (x == s->conf.n)
                        y++;
                else
                        sim_run(s, s->now_ms + 5);
        }
        return s->now_ms - began;
}

/* Takes one measurement in the settled cluster @s. Member @x fails or leaves, and member @y must notice. */
static uint64_t measure(struct sim *s, enum scenario scenario, unsigned x, unsigned y, uint64_t *ret_extra)
{
        uint64_t ms = 0;

        if (scenario == FAST_PING || scenario == HEAL)
                sim_set_fast_ping(s, y, &x, 1);
        sim_run(s, s->now_ms + 3000 + rng_below(&s->rng, 1000));
        switch (scenario) {
        case DEATH:
                sim_crash(s, x);
                ms = time_until_seen_as(s, y, x, true);
                break;
        case LEAVE:
                sim_leave(s, x);
                ms = time_until_seen_as(s, y, x, true);
                sim_run(s, s->now_ms + 2000);
                sim_crash(s, x);
                break;
        case FAST_PING:
                sim_crash(s, x);
                ms = time_until_missed(s, y, false);
                *ret_extra = ms + time_until_missed(s, y, true);
                break;
        case HEAL:
                isolate(s, x, 20000 + rng_below(&s->rng, 1000));
                ms = time_until_seen_as(s, y, x, false);
                *ret_extra = ms + time_until_seen_as(s, x, y, false);
                return ms;
        case SPLIT: return time_to_merge(s);
        }
        return ms;
}

static void run_benchmark(const struct benchmark *f, unsigned rounds)
{
        uint64_t *ms = xcalloc(rounds, sizeof(*ms)), *extra_ms = xcalloc(rounds, sizeof(*extra_ms));
        size_t per_cluster = f->members >= 100 && f->scenario != SPLIT ? 10 : 1, n = 0;

        while (n < rounds) {
                struct sim *s = sim_new(&(struct sim_conf){ .n = f->members, .seed = 1000 + n });

                sim_run(s, s->now_ms + 2000);
                for (size_t i = 0; i < per_cluster && n < rounds; i++) {
                        /* Each measurement uses a different pair of members. */
                        unsigned x = (unsigned)(2 * i), y = (unsigned)(2 * i + 1);

                        ms[n] = measure(s, f->scenario, x, y, &extra_ms[n]);
                        sim_set_fast_ping(s, y, nullptr, 0);
                        n++;
                }
                sim_free(s);
        }
        print(f->name, f->members, ms, n);
        if (f->scenario == FAST_PING)
                print("  three in a row", f->members, extra_ms, n);
        else if (f->scenario == HEAL)
                print("  both sides", f->members, extra_ms, n);
        free(ms);
        free(extra_ms);
}

/* Measures the outage that a client sees when a VIP's owner dies, and then each of its successors in turn. */
void sim_measure_outage(unsigned members, unsigned rounds)
{
        uint64_t *ms = xcalloc(rounds, sizeof(*ms));
        unsigned deaths = MIN(members - 2, 4u), n = 0;

        for (unsigned run = 0; n < rounds; run++) {
                struct sim_failover cluster = SIM_FAILOVER_DEFAULTS;
                /* In a small cluster, the owners of several VIPs would die together. */
                unsigned vips = members < 100 ? 1 : SIM_FAILOVER_VIPS;

                cluster.failback_ms = 0;
                sim_failover_init(&cluster, members, vips, 5000 + run);
                sim_failover_run(&cluster, cluster.s->now_ms + 10000 + rng_below(&cluster.rng, 1000));
                for (unsigned i = 0; i < vips * deaths && n < rounds; i++) {
                        unsigned vip = i % vips, rank = i / vips;
                        uint64_t began = cluster.s->now_ms;

                        /* The node is a candidate for two VIPs and was already killed for the other one. */
                        if (!sim_failover_answers(&cluster, sim_failover_ranking(&cluster, vip)[rank], vip) ||
                                !sim_is_running(cluster.s, sim_failover_ranking(&cluster, vip)[rank + 1]))
                                continue;
                        sim_failover_set_host(&cluster, sim_failover_ranking(&cluster, vip)[rank],
                                &(struct sim_host){ .off = true });
                        while (!sim_failover_answers(
                                       &cluster, sim_failover_ranking(&cluster, vip)[rank + 1], vip) &&
                                cluster.s->now_ms - began < 120000)
                                sim_failover_run(&cluster, cluster.s->now_ms + 1);
                        ms[n++] = cluster.s->now_ms - began;
                        sim_failover_run(&cluster,
                                cluster.s->now_ms + (vips > 1 ? 5000 : 20000) +
                                        rng_below(&cluster.rng, 1000));
                }
                sim_failover_fini(&cluster);
        }
        print("outage at a death", members, ms, rounds);
        free(ms);
}

/* Compares the packets sent in one minute when each member fast-pings the next with those sent without fast
 * pings. */
void sim_measure_fast_ping_cost(unsigned members)
{
        uint64_t packets[2];

        for (int fast_ping = 0; fast_ping < 2; fast_ping++) {
                struct sim *s = sim_new(&(struct sim_conf){ .n = members, .seed = 1 });

                for (unsigned k = 0; k < members && fast_ping; k++)
                        sim_set_fast_ping(s, k, &(unsigned){ (k + 1) % members }, 1);
                sim_run(s, s->now_ms + 5000);
                packets[fast_ping] = s->n_packets;
                sim_run(s, s->now_ms + 60000);
                packets[fast_ping] = s->n_packets - packets[fast_ping];
                sim_free(s);
        }
        printf("packets a second: %.2f a watched pair, %.2f a member that watches nobody\n",
                ((double)packets[1] - (double)packets[0]) / 60 / members, (double)packets[0] / 60 / members);
}

static size_t heap_bytes(void)
{
        struct mallinfo2 info = mallinfo2();

        return info.uordblks + info.hblkhd;
}

/* Counts the ownership messages, checks and replies of a cluster at rest, without SWIM's own packets. The heap
 * is what one state machine releases when it is freed. */
void sim_measure_failover_cost(unsigned members, unsigned vips)
{
        enum { SECONDS = 10 };
        struct sim_failover cluster = SIM_FAILOVER_DEFAULTS;
        uint64_t node_max = 0, pair_max = 0, total = 0;
        size_t heap_max = 0;

        cluster.failback_ms = 0;
        sim_failover_init(&cluster, members, vips, 1);
        sim_failover_run(&cluster, cluster.s->now_ms + 10000);
        cluster.sent = xcalloc((size_t)members * members, sizeof(*cluster.sent));
        sim_failover_run(&cluster, cluster.s->now_ms + SECONDS * 1000);
        for (unsigned a = 0; a < members; a++) {
                size_t before = heap_bytes();
                uint64_t sent = 0;

                for (unsigned b = 0; b < members; b++) {
                        sent += cluster.sent[a * members + b];
                        pair_max =
                                MAX(pair_max, cluster.sent[a * members + b] + cluster.sent[b * members + a]);
                }
                total += sent;
                node_max = MAX(node_max, sent);
                cluster.members[a]->failover = failover_free(cluster.members[a]->failover);
                heap_max = MAX(heap_max, before - heap_bytes());
        }
        printf("packets per second: %.1f between two nodes at most, %.1f sent by a node on average, %.1f at most; "
               "heap of a node: %zu KiB at most\n",
                (double)pair_max / SECONDS, (double)total / SECONDS / members, (double)node_max / SECONDS,
                heap_max / 1024);
        sim_failover_fini(&cluster);
}

/* No node ever fails here, so every takeover is false. Runs one cluster after another, each with eight
 * members and four VIPs. */
void sim_measure_false_failovers(unsigned hours, unsigned pairs, unsigned loss, uint64_t seed)
{
        uint64_t taken = 0, lost = 0;
        unsigned clusters = (pairs + SIM_FAILOVER_VIPS - 1) / SIM_FAILOVER_VIPS;

        for (unsigned run = 0; run < clusters; run++) {
                struct sim_failover cluster = SIM_FAILOVER_DEFAULTS;

                sim_failover_init(&cluster, 8, SIM_FAILOVER_VIPS, seed + run);
                sim_failover_run(&cluster, cluster.s->now_ms + 120000);
                cluster.taken = 0;
                cluster.s->loss = loss;
                sim_failover_run(&cluster, cluster.s->now_ms + (uint64_t)hours * 3600000);
                taken += cluster.taken;
                lost += cluster.n_lost;
                sim_failover_fini(&cluster);
        }
        printf("false take-overs: %" PRIu64 " in %u hours of %u watched pairs, %.1f%% loss, %" PRIu64
               " packets lost\n",
                taken, hours, clusters * SIM_FAILOVER_VIPS, loss / 10.0, lost);
}

void sim_print_timings(unsigned percent)
{
        printf("%-20s %5s %8s %8s %8s %8s %6s\n", "seconds", "ring", "p50", "p95", "p99", "max", "n");
        sim_measure_outage(3, MAX(1u, 1000 * percent / 100));
        sim_measure_outage(100, MAX(1u, 200 * percent / 100));
        sim_measure_outage(1000, MAX(1u, 100 * percent / 100));
        for (size_t i = 0; i < ARRAY_LEN(benchmarks); i++)
                run_benchmark(&benchmarks[i], MAX(1u, benchmarks[i].rounds * percent / 100));
}
