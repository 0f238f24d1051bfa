/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that what a speaker remembers ends with its cause. Nodes, routes and interfaces come and go, and a quiet period
 * follows. The speakers must then hold no more peers than new ones in the same cluster, and fail over as fast. Only a node
 * that has paused gets MetalLB's time. The settings are the defaults, and the network loses nothing, so that one failover
 * is a fair sample. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "speaker/layer2/failover/internal.h"
#include "test/sim/failover.h"

constexpr int STAYING = 3; /* The first nodes stay, and the others may go for good. */
constexpr int CHANGES_MAX = 24;
constexpr unsigned SETTLE_MS = FAILOVER_FAILBACK_MAX_MS + 20000;
constexpr unsigned QUIET_MS = FAILOVER_FORGET_MS - SETTLE_MS + 60000;
constexpr int START_MS = 45000; /* New speakers have settled by then, after their failback delay. */
constexpr int GIVE_UP_MS = 20000;
constexpr int PROMISED_MS = 1000; /* The longest outage after a power loss. */
constexpr int PAUSED_MS = 5200; /* The same for a node that has paused. */

enum change { NODE_GOES, REBOOT, ROUTE, CARD, INTERFACE, N_CHANGES };

struct history {
        struct sim_failover cluster;
        struct rng rng;
        uint64_t seed;
        bool bgp_only; /* There is no layer 2 IP. */
        bool failed;
};

struct sample {
        unsigned n_peers; /* Of all speakers together. */
        uint64_t outage_ms;
        bool has_paused; /* The owner has. */
};

static void PRINTF_LIKE(2, 3) fail(struct history *h, const char *fmt, ...)
{
        va_list ap;

        h->failed = true;
        printf("FAILED: history seed %" PRIu64 ": ", h->seed);
        va_start(ap, fmt);
        vprintf(fmt, ap);
        va_end(ap);
        printf("\n  replay: sim --history-seed %" PRIu64 " --trace\n", h->seed);
}

static void run_for(struct history *h, uint64_t ms)
{
        sim_failover_run(&h->cluster, h->cluster.s->now_ms + ms);
}

static void set_host(struct history *h, unsigned k, struct sim_host host)
{
        sim_failover_set_host(&h->cluster, k, &host);
}

static void interrupt(struct history *h, unsigned k, struct sim_host host, uint64_t max_ms)
{
        const uint64_t ms = 1 + rng_below(&h->rng, max_ms);
        /* With a management network, the speaker goes on answering. */
        const bool is_silent = h->cluster.members[k] && !host.off && !h->cluster.management;

        set_host(h, k, host);
        run_for(h, ms);
        h->cluster.nodes[k].has_paused |= is_silent && ms + FAILOVER_TIME_MS / 6 >= FAILOVER_TIME_MS;
}

/* ---- The history ---- */

static void set_card(struct history *h, unsigned k, bool exists)
{
        struct sim_failover *cluster = &h->cluster;

        cluster->nodes[k].has_card = exists;
        if (cluster->members[k])
                failover_on_links(cluster->members[k]->failover);
        sim_wake(cluster->s, k);
        for (unsigned vip = 0; exists && vip < cluster->n_vips; vip++)
                sim_lan_request_on_card(cluster, k, vip);
}

static void make_change(struct history *h)
{
        static const char *const names[N_CHANGES] = { "a node goes", "reboot", "default route", "second card",
                "new interface" };
        struct sim_failover *cluster = &h->cluster;
        const enum change change = rng_below(&h->rng, N_CHANGES);
        const unsigned k = change == NODE_GOES ? STAYING + (unsigned)rng_below(&h->rng, cluster->n - STAYING)
                                               : (unsigned)rng_below(&h->rng, STAYING);

        if (cluster->s->trace)
                printf("%8.3f -- %s, n%u\n", (double)cluster->s->now_ms / 1000, names[change], k);
        switch (change) {
        case NODE_GOES: set_host(h, k, (struct sim_host){ .off = true }); return;
        case ROUTE: cluster->no_gateway = !cluster->no_gateway; return;
        case CARD: set_card(h, k, !cluster->nodes[k].has_card); return;
        case REBOOT: interrupt(h, k, (struct sim_host){ .off = true }, 20000); break;
        default:
                interrupt(h, k, (struct sim_host){ .no_carrier = true }, 1500);
                cluster->nodes[k].n_recreated++;
        }
        set_host(h, k, (struct sim_host){});
}

static void run_history(struct history *h)
{
        for (uint64_t n = 1 + rng_below(&h->rng, CHANGES_MAX); n > 0; n--) {
                make_change(h);
                run_for(h, rng_below(&h->rng, 40000));
        }
        for (unsigned k = 0; k < STAYING; k++)
                set_card(h, k, false);
        run_for(h, SETTLE_MS);
        h->cluster.taken = 0;
        run_for(h, QUIET_MS);
        if (h->cluster.taken > 0)
                fail(h, "an IP has moved in the quiet period");
}

/* ---- The comparison ---- */

static bool is_served(struct sim_failover *cluster)
{
        sim_client_update(&cluster->clients[0], cluster, 0, sim_lan_reply, cluster);
        return cluster->clients[0].served && cluster->clients[0].new_served;
}

/* Returns for how long the clients of the first VIP are not served after its owner gets the fault. */
static uint64_t measure_outage(struct history *h, struct sim_host fault)
{
        struct sim_failover *cluster = &h->cluster;
        const uint64_t began_ms = cluster->s->now_ms;
        unsigned owner;

        if (!is_served(cluster)) {
                fail(h, "the clients are not served before the fault");
                return 0;
        }
        owner = cluster->clients[0].at;
        set_host(h, owner, fault);
        while (!is_served(cluster) && cluster->s->now_ms - began_ms < GIVE_UP_MS)
                run_for(h, 5);
        set_host(h, owner, (struct sim_host){});
        return cluster->s->now_ms - began_ms;
}

static struct sample take_sample(struct history *h, struct sim_host fault)
{
        struct sample s = {};

        for (unsigned k = 0; k < h->cluster.n; k++)
                if (h->cluster.members[k])
                        s.n_peers += HASH_COUNT(h->cluster.members[k]->failover->peers);
        if (h->bgp_only)
                return s;
        s.has_paused = is_served(&h->cluster) && h->cluster.nodes[h->cluster.clients[0].at].has_paused;
        s.outage_ms = measure_outage(h, fault);
        return s;
}

/* All speakers stop before the first one starts, so that none learns anything from an old one. */
static void replace_speakers(struct history *h)
{
        struct sim_failover *cluster = &h->cluster;

        for (unsigned k = 0; k < cluster->n; k++)
                set_host(h, k, (struct sim_host){ .off = cluster->nodes[k].host.off, .killed = true });
        run_for(h, 1000);
        for (unsigned k = 0; k < cluster->n; k++)
                set_host(h, k, (struct sim_host){ .off = cluster->nodes[k].host.off });
        run_for(h, START_MS);
}

/* The samples differ by where in the interval of the heartbeats or of the checks the fault begins. */
static void compare(struct history *h)
{
        const bool loses_power = rng_below(&h->rng, 4) > 0;
        const struct sim_host fault = { .off = loses_power, .no_forwarding = !loses_power };
        const uint64_t tolerance_ms = loses_power ? FAILOVER_TIME_MS / 6 : FAILOVER_CHECK_PERIOD_MS + 50;
        const struct sample old = take_sample(h, fault);
        struct sample new;
        uint64_t limit_ms;

        replace_speakers(h);
        new = take_sample(h, fault);
        limit_ms = loses_power && old.has_paused ? PAUSED_MS : new.outage_ms + tolerance_ms;
        if (old.n_peers > new.n_peers)
                fail(h, "the old speakers hold %u peers, and new ones %u", old.n_peers, new.n_peers);
        if (old.outage_ms > limit_ms)
                fail(h, "the outage is %" PRIu64 " ms, and with new speakers %" PRIu64 " ms", old.outage_ms,
                        new.outage_ms);
        if (loses_power && new.outage_ms > PROMISED_MS)
                fail(h, "the outage with new speakers is %" PRIu64 " ms", new.outage_ms);
}

int sim_failover_run_history(uint64_t seed, unsigned members, bool trace)
{
        struct history h = { .cluster = SIM_FAILOVER_DEFAULTS, .rng = { seed ^ 0x61676564 }, .seed = seed };
        const unsigned n = members ? MAX(members, STAYING + 1) : STAYING + 1 + (unsigned)rng_below(&h.rng, 3);

        h.bgp_only = rng_below(&h.rng, 6) == 0;
        h.cluster.api.deleted = h.bgp_only ? UINT64_MAX : 0;
        h.cluster.management = rng_below(&h.rng, 2);
        h.cluster.has_neighbor = rng_below(&h.rng, 2);
        sim_failover_init(&h.cluster, n, 1 + (unsigned)rng_below(&h.rng, 2), rng_next(&h.rng));
        h.cluster.s->trace = trace;
        run_for(&h, START_MS);
        run_history(&h);
        compare(&h);
        sim_failover_fini(&h.cluster);
        return h.failed;
}
