/* SPDX-License-Identifier: Apache-2.0 */
/* Plans one random fault schedule for a cluster of 2 to 1,000 members that announces VIPs, and applies its
 * faults; see schedule.h. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "test/sim/internal.h"
#include "test/sim/schedule.h"

#define LOSS_OF_1000 300

static uint64_t below(struct schedule *r, uint64_t n)
{
        return rng_below(&r->rng, n);
}

static bool one_in(struct schedule *r, unsigned n)
{
        return below(r, n) == 0;
}

static bool is_large(const struct schedule *r)
{
        return r->d.n >= SIM_FAILOVER_LARGE;
}

/* ---- Applying faults ---- */

static void add_to_host(struct schedule *r, const struct fault *f, unsigned k, struct sim_host *h)
{
        if (sim_bit(f->late_nodes, k) && f->n_changes > 0) {
                h->api_lag_ms = MAX(h->api_lag_ms, f->late_ms);
                /* A deleted VIP returns while the nodes are cut off, and the other changes begin then. */
                h->no_api |= f->late_ms == 0 && f->n_changes == (f->kind == DELETION ? 2 : 1);
        }
        if (f->n_changes % 2 == 0 || !sim_bit(f->nodes, k))
                return;
        h->off |= f->kind == POWER_LOSS;
        h->killed |= f->kind == KILL;
        h->terminated |= f->kind == TERMINATE || f->kind == DRAIN;
        h->draining |= f->kind == DRAIN;
        h->paused |= f->kind == PAUSE;
        h->no_carrier |= f->kind == CARRIER_LOSS;
        h->no_tx |= f->kind == LINK_DROP && f->direction != 2;
        h->no_rx |= f->kind == LINK_DROP && f->direction != 1;
        h->side |= f->kind == LAN_PARTITION ? 1u << (f - r->faults) : 0;
        h->no_management |= f->kind == MANAGEMENT_DOWN;
        h->no_forwarding |= f->kind == NO_FORWARDING;
        h->no_api |= f->kind == API_CUT;
        h->latency_ms = f->kind == LATENCY ? r->d.failover_ms * (f->direction ? 3 : 1) / 8 : h->latency_ms;
}

/* Derives the state of the network, of the API and of each node from the faults that are active. */
static void apply_faults(struct schedule *r)
{
        struct sim_failover *d = &r->d;
        const struct sim_api was = d->api;

        schedule_observe(r);
        d->api = (struct sim_api){ 0 };
        d->api_down = r->api_outage;
        d->isolated_ports = r->base_isolated;
        r->s->loss = r->base_loss;
        for (const struct fault *f = r->faults; f < r->faults + r->n_faults; f++) {
                if (f->n_changes % 2 == 0)
                        continue;
                d->api.excluded |= f->kind == EXCLUSION ? f->nodes : 0;
                d->api.preferred |= f->kind == PREFERENCE ? f->nodes : 0;
                d->api.deleted |= f->kind == DELETION ? f->nodes : 0;
                d->api_down |= f->kind == API_DOWN;
                d->isolated_ports |= f->kind == ISOLATED_PORTS;
                r->s->loss = f->kind == LOSS ? LOSS_OF_1000 : r->s->loss;
        }
        for (unsigned k = 0; k < d->n; k++) {
                struct sim_host h;

                memset(&h, 0, sizeof(h));
                for (size_t i = 0; i < r->n_faults; i++)
                        add_to_host(r, &r->faults[i], k, &h);
                sim_failover_set_host(d, k, &h);
        }
        if (memcmp(&was, &d->api, sizeof(was)) != 0)
                sim_api_changed(d);
        r->changed_ms = r->s->now_ms;
        schedule_observe(r);
}

static void toggle(struct schedule *r, struct fault *f)
{
        bool begins = f->n_changes % 2 == 0;

        schedule_observe(r);
        if (r->s->trace)
                printf("%8.3f -- %s of %s, nodes %#" PRIx64 ", direction %u, late nodes %#" PRIx64
                       " by %u ms\n",
                        (double)r->s->now_ms / 1000, begins ? "begin" : "end", schedule_fault_name(f->kind),
                        f->nodes, f->direction, f->late_nodes, f->late_ms);
        if (f->kind == GOSSIP_CUT && begins) {
                bool *in_a = sim_alloc(r->d.n, sizeof(bool));

                for (unsigned k = 0; k < r->d.n; k++)
                        in_a[k] = sim_bit(f->nodes, k) != (f->direction == 2);
                f->cut = sim_cut(r->s, in_a, f->direction == 0, true, !one_in(r, 4));
                free(in_a);
        } else if (f->kind == GOSSIP_CUT) {
                sim_heal(r->s, f->cut);
        }
        f->n_changes++;
        apply_faults(r);
}

static uint64_t next_change_ms(const struct fault *f)
{
        return f->n_changes < 2 * (f->repeats + 1) ? f->begin_ms + f->n_changes * f->duration_ms : UINT64_MAX;
}

static void run_episode(struct schedule *r)
{
        bool cut_off = false;

        for (;;) {
                struct fault *next = r->faults;

                for (struct fault *f = r->faults; f < r->faults + r->n_faults; f++)
                        next = next_change_ms(f) < next_change_ms(next) ? f : next;
                if (next_change_ms(next) == UINT64_MAX)
                        break;
                schedule_run(r, next_change_ms(next));
                if (r->failed)
                        return;
                toggle(r, next);
        }
        for (struct fault *f = r->faults; f < r->faults + r->n_faults; f++)
                if (f->kind == DELETION && f->late_nodes && f->late_ms == 0) {
                        schedule_run(r, r->s->now_ms + (cut_off ? 0 : 20000));
                        f->late_ms = 1;
                        cut_off = true;
                        apply_faults(r);
                }
        schedule_settle(r);
}

/* ---- Planning faults ---- */

/* Picks a VIP's owner most of the time, or one of the next candidates, because faults on other nodes exercise
 * less code. */
static uint64_t pick_node(struct schedule *r)
{
        unsigned vip = (unsigned)below(r, r->d.n_vips), k = r->d.resolved[vip];

        if (k == SIM_NOBODY || one_in(r, 3))
                k = sim_failover_ranking(&r->d, vip)[below(r, MIN(r->d.n, 3u))];
        return UINT64_C(1) << k % 64;
}

/* Picks the best candidates of a VIP, but at most half of the nodes and of the candidate list. */
static uint64_t pick_nodes(struct schedule *r)
{
        const unsigned *ranking = sim_failover_ranking(&r->d, (unsigned)below(r, r->d.n_vips));
        uint64_t nodes = 0;

        for (uint64_t i = 1 + below(r, MIN((r->d.n + 1) / 2, CANDIDATE_LIST_MAX / 2u)); i-- > 0;)
                nodes |= UINT64_C(1) << ranking[i] % 64;
        return nodes;
}

static bool is_possible(const struct schedule *r, enum fault_kind kind)
{
        if (kind == MANAGEMENT_DOWN || kind == ISOLATED_PORTS)
                return r->d.management;
        return !(kind == LOSS &&
                is_large(r)); /* Mutual suspicion in a large cluster takes minutes to simulate. */
}

static struct fault plan_fault(struct schedule *r, enum fault_kind kind, uint64_t begin_ms)
{
        uint64_t t = r->d.failover_ms;
        const uint64_t durations[] = { t, 3 * t + 2000, 12000, 25000 };
        struct fault f = { .kind = kind, .nodes = pick_node(r), .begin_ms = begin_ms };

        f.duration_ms = 1 + below(r, durations[below(r, ARRAY_LEN(durations))]);
        f.direction = one_in(r, 2) ? 0 : 1 + (unsigned)below(r, 2);
        if (kind == LAN_PARTITION ||
                ((kind == POWER_LOSS || kind == KILL || kind == GOSSIP_CUT) && one_in(r, 3)))
                f.nodes = pick_nodes(r);
        if (kind == POWER_LOSS)
                f.duration_ms += 3 * t + 2000; /* A reboot takes a while. */
        if ((kind == CARRIER_LOSS || kind == LINK_DROP) && one_in(r, 3)) {
                f.repeats = 1 + (unsigned)below(r, 5);
                f.duration_ms = 100 + below(r, 3000);
        }
        if (kind == DELETION)
                f.nodes = UINT64_C(1) << below(r, r->d.n_vips);
        if (kind >= EXCLUSION && one_in(r, 2)) {
                f.late_nodes = one_in(r, 2) ? pick_node(r) : pick_nodes(r);
                f.late_ms = one_in(r, 2) ? 0 : (unsigned)below(r, 8000);
        }
        return f;
}

static enum fault_kind pick_kind(struct schedule *r)
{
        enum fault_kind kind;

        do
                kind = one_in(r, 8) ? POWER_LOSS : (enum fault_kind)below(r, N_FAULT_KINDS);
        while (!is_possible(r, kind));
        return kind;
}

static void run_faults(struct schedule *r, size_t n, enum fault_kind first)
{
        uint64_t at = r->s->now_ms + below(r, 1500);

        for (r->n_faults = 0; r->n_faults < n; r->n_faults++) {
                r->faults[r->n_faults] = plan_fault(r, r->n_faults == 0 ? first : pick_kind(r), at);
                at += below(r, one_in(r, 2) ? 2 * r->d.failover_ms : r->faults[r->n_faults].duration_ms);
        }
        if (!r->failed)
                run_episode(r);
}

/* While the API server is down, a speaker restarts from its state file, and later a node loses power. */
static void run_api_outage(struct schedule *r)
{
        if (r->s->trace)
                printf("%8.3f -- begin of API outage\n", (double)r->s->now_ms / 1000);
        r->api_outage = true;
        run_faults(r, 1, one_in(r, 2) ? KILL : TERMINATE);
        run_faults(r, 1, POWER_LOSS);
        if (r->failed)
                return;
        if (r->s->trace)
                printf("%8.3f -- end of API outage\n", (double)r->s->now_ms / 1000);
        r->api_outage = false;
        r->n_faults = 0;
        apply_faults(r);
        schedule_settle(r);
}

static void randomize_settings(struct schedule *r, unsigned n)
{
        static const uint32_t times[] = { 100, 300, 800, 800, 800, 800, 800, 2000 },
                              graces[] = { 0, 3000, 10000, 60000 };
        struct sim_failover *d = &r->d;

        d->failover_ms = n > 40 ? FAILOVER_TIME_MS : times[below(r, ARRAY_LEN(times))];
        d->restart_grace_ms = graces[below(r, ARRAY_LEN(graces))];
        d->failback_ms = one_in(r, 3) ? 0
                : one_in(r, 3)        ? FAILOVER_NO_FAILBACK
                                      : 1000 + (uint32_t)below(r, 6000);
        d->management = one_in(r, 2);
        d->no_gateway = one_in(r, 5);
        d->proxy = one_in(r, 5);
        d->drops_messages = one_in(r, 5);
        d->drops_echo = one_in(r, 8);
        d->reroutes = one_in(r, 2);
        d->udp_only = one_in(r, 10);
        d->isolated_ports = r->base_isolated = d->management && one_in(r, 8);
}

/* The protocol assumes that a round trip takes much less than the failover time. */
static void randomize_network(struct schedule *r)
{
        static const unsigned delays[][2] = { { 0, 1 }, { 0, 5 }, { 2, 15 } };
        const unsigned *d = delays[r->d.failover_ms < FAILOVER_TIME_MS ? 0 : below(r, ARRAY_LEN(delays))];

        r->s->delay_min = d[0];
        r->s->delay_max = d[1];
        if (one_in(r, 5))
                r->s->loss = r->base_loss = (unsigned)below(r, 30);
        if (one_in(r, 3))
                r->s->duplicate = 20;
        if (one_in(r, 8) && r->d.failover_ms >= FAILOVER_TIME_MS)
                r->s->late = 20;
}

static void print_settings(const struct schedule *r)
{
        const struct sim_failover *d = &r->d;

        printf("-- %u nodes, failover %u ms, grace %u ms, failback %d ms, delay %u ms, loss %u, late %u%s%s%s%s%s%s%s%s\n",
                d->n, d->failover_ms, d->restart_grace_ms, (int)d->failback_ms, r->s->delay_max, r->s->loss,
                r->s->late, d->management ? ", management network" : "", d->no_gateway ? ", no gateway" : "",
                d->proxy ? ", proxy" : "", d->drops_messages ? ", no messages on the LAN" : "",
                d->drops_echo ? ", no echo" : "", d->reroutes ? ", rerouting" : "",
                d->udp_only ? ", UDP only" : "", d->isolated_ports ? ", isolated ports" : "");
        for (unsigned vip = 0; vip < d->n_vips; vip++) {
                printf("-- VIP %u ranks", vip);
                for (unsigned i = 0; i < MIN(d->n, CANDIDATE_LIST_MAX + 2u); i++)
                        printf(" n%u", sim_failover_ranking(d, vip)[i]);
                printf("\n");
        }
}

/* Most clusters are small, because they find the most bugs per CPU second. One of the 250 seeds in `make
 * test` has a large cluster, and one seed in `make test-all` has 1,000 members. */
unsigned sim_failover_schedule_members(uint64_t seed)
{
        struct rng rng = { seed * 31 + 11 };

        if (seed % 20000 == 19846)
                return 1000;
        if (seed % 1000 == 119)
                return SIM_FAILOVER_LARGE + (unsigned)rng_below(&rng, 100);
        if (seed % 50 == 24)
                return 11 + (unsigned)rng_below(&rng, 15);
        return 2 + (unsigned)rng_below(&rng, rng_below(&rng, 4) ? 4 : 8);
}

int sim_failover_run_schedule(uint64_t seed, unsigned members, bool trace)
{
        unsigned n = members ? members : sim_failover_schedule_members(seed);
        struct schedule *r = sim_alloc(1, sizeof(*r));
        int ret;

        r->seed = seed;
        r->rng.state = seed ^ 0x64757479;
        randomize_settings(r, n);
        sim_failover_init(&r->d, n, 1 + (unsigned)below(r, SIM_FAILOVER_VIPS), seed * 7 + 1);
        r->s = r->d.s;
        r->s->trace = trace;
        r->changed_ms = r->s->now_ms;
        randomize_network(r);
        if (trace)
                print_settings(r);
        schedule_settle(r);
        for (uint64_t i = is_large(r) ? 1 : 1 + below(r, 3); i > 0 && !r->failed; i--)
                if (one_in(r, 16))
                        run_api_outage(r);
                else
                        run_faults(r, is_large(r) || !one_in(r, 3) ? 1 : 2 + below(r, FAULTS_MAX - 1),
                                pick_kind(r));
        ret = r->failed;
        sim_failover_fini(&r->d);
        free(r);
        return ret;
}
