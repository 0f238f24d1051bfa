/* SPDX-License-Identifier: Apache-2.0 */
/* Runs one random fault schedule on a cluster of 3 to 1,000 members that announces VIPs, and checks these
 * invariants every millisecond:
 *
 * - On each LAN segment at most one node answers for a VIP, except within the SPLIT_BRAIN bounds after a
 *   fault or heal.
 * - On each LAN segment with a running candidate, some node answers for the VIP, except within the OUTAGE
 *   bounds.
 * - A graceful leave in a healthy cluster causes no outage.
 * - At the end, only the highest-ranked eligible candidate answers.
 *
 * The short bounds apply to a single fault in a cluster that has been stable for a while. The long bounds
 * always apply. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test/sim/failover.h"
#include "test/sim/internal.h"

#define SETTLED_MS 45000 /* the effects of a fault are over after this time */
#define OUTAGE_MS  1000 /* Outage after one node fails: the time to detect it and probe the LAN. */
/* Outage after several nodes fail: regular SWIM probing must find the successor, and its suspicion must
 * expire. */
#define OUTAGE_LONG_MS 30000
/* Additional outage per member: a node that reaches no peer sends its probes this far apart. */
#define PROBE_MS            8000
#define FOREIGN_RECHECK_MS  6000 /* The time to probe a foreign host that has a VIP three more times. */
#define SPLIT_BRAIN_MS      500 /* split brain after a LAN partition heals */
#define SPLIT_BRAIN_LONG_MS 12000
#define REFRESH_MAX_MS      33000
/* Maximum time from the successor's announcement until the previous owner stops answering. Also the maximum
 * outage in a handover. */
#define HAND_OVER_MS 20

enum fault { CRASH, LEAVE, PAUSE, GOSSIP_CUT, LAN_CUT, LOSS, N_FAULTS, EXCLUDE = N_FAULTS, N_NAMES };
static const char *const names[N_NAMES] = { "crash", "leave", "pause", "gossip cut", "LAN cut", "loss",
        "exclusion" };

struct action {
        uint64_t at_ms;
        enum fault fault;
        unsigned k; /* The affected node. For a cut with node_mask 0, the isolated node. */
        bool ends;
        bool both_ways, streams; /* GOSSIP_CUT only */
        bool lan_only; /* LAN_CUT only: gossip is not cut */
        /* Selects node i if bit i % 64 is set. For a cut: one side, or 0 for node k alone. For EXCLUDE: the
         * nodes that learn of it late. */
        uint64_t node_mask;
        uint64_t late_ms; /* EXCLUDE only: how much later those nodes learn of it */
        size_t id; /* shared by the actions that make up one fault */
        size_t begin_index; /* for an ending action, the index of the action that it ends */
        int cut;
};

#define FAULTS_MAX 4
/* A LAN cut may come with a gossip cut, and each has a start and an end. An exclusion adds two more
 * actions. */
#define ACTIONS_MAX (4 * FAULTS_MAX + 2)
#define SKEW_MS     400 /* range of the offset between a LAN cut and its gossip cut */
#define LOSSY_MAX   300 /* largest cluster that gets LOSS faults */

struct schedule {
        struct sim_failover d;
        struct sim *s;
        struct rng rng;
        uint64_t seed;
        struct action actions[ACTIONS_MAX];
        size_t n_actions;
        /* The time of the last fault or heal, and how long the cluster was stable before it. */
        uint64_t fault_ms, stable_for_ms;
        const struct action *last;
        unsigned n_cuts, n_lan_only; /* cuts that are active now */
        bool started_in_partition; /* A node started during a cut, so it does not know the members on the other side. */
        /* An exclusion changed while only the LAN was cut, so each half had an owner that knew of the other
         * owner. */
        bool excluded_in_lan_cut;
        unsigned base_loss, base_late;
        /* start time of the condition; 0: it does not hold */
        uint64_t split_brain_ms[SIM_FAILOVER_VIPS][SIM_FAILOVER_SEGMENTS];
        uint64_t outage_ms[SIM_FAILOVER_VIPS][SIM_FAILOVER_SEGMENTS];
        uint64_t worst_split_brain, worst_outage;
        bool failed;
};

static void PRINTF_LIKE(2, 3) report_failure(struct schedule *r, const char *fmt, ...)
{
        va_list ap;

        if (r->failed)
                return;
        r->failed = true;
        printf("FAILED: duty seed %" PRIu64 ", %u members, at %.3f s: ", r->seed, r->s->conf.n,
                (double)r->s->now_ms / 1000);
        va_start(ap, fmt);
        vprintf(fmt, ap);
        va_end(ap);
        printf("\n  replay: sim --duty-seed %" PRIu64 " --trace\n", r->seed);
}

static bool is_large(const struct schedule *r)
{
        return r->s->conf.n >= SIM_FAILOVER_LARGE;
}

/* ---- Invariants ---- */

/* True if the cluster was stable for SETTLED_MS before the last fault. An older fault may still be active. */
static bool is_isolated_fault(const struct schedule *r)
{
        return r->stable_for_ms >= SETTLED_MS;
}

static uint64_t network_slack_ms(const struct schedule *r)
{
        return 12 * r->s->delay_max + (r->s->loss || r->s->late || r->base_loss ? 3000 : 0);
}

/* Returns the longest outage allowed on @segment. If two nodes fail at once, the successor may be one of
 * them, and no node fast-pings the successor. If most of a large cluster remains, regular probing still finds
 * it soon. If the LAN is partitioned but gossip is not, no node can detect the outage, so there is no
 * bound. */
static uint64_t max_outage_ms(const struct schedule *r, unsigned segment)
{
        unsigned elsewhere = 0;

        for (unsigned k = 0; k < r->s->conf.n; k++)
                elsewhere += sim_failover_segment(&r->d, k) != segment;
        if (r->n_lan_only > 0)
                return UINT64_MAX;
        if (!is_isolated_fault(r) || elsewhere > 1)
                return OUTAGE_LONG_MS +
                        (is_large(r) && elsewhere < r->s->conf.n / 2 ? 0 : PROBE_MS * r->s->conf.n);
        if (r->last && r->last->fault == LEAVE && !r->last->ends && r->n_cuts == 0)
                return HAND_OVER_MS + network_slack_ms(r);
        /* A node that cannot reach the owner by gossip but sees it on the LAN waits for one more second of
         * silence. An owner that it never knew as a member is treated as a foreign host. */
        return OUTAGE_MS +
                (r->n_cuts > 0 ? (r->started_in_partition ? FOREIGN_RECHECK_MS : FAILOVER_BLOCK_TIMEOUT_MS) +
                                        OUTAGE_MS
                               : 0) +
                network_slack_ms(r);
}

/* Returns the longest split brain allowed. Two owners that do not know of each other discover the conflict
 * only through their periodic announcements on the LAN. */
static uint64_t max_split_brain_ms(const struct schedule *r)
{
        bool part_healed = r->last && r->last->ends && (r->n_cuts > 0 || r->started_in_partition);

        if ((r->n_cuts > 0 && r->started_in_partition) || r->excluded_in_lan_cut)
                return SPLIT_BRAIN_LONG_MS + REFRESH_MAX_MS;
        return is_isolated_fault(r) && !part_healed ? SPLIT_BRAIN_MS + network_slack_ms(r)
                                                    : SPLIT_BRAIN_LONG_MS;
}

static void observe(struct schedule *r, size_t vip, unsigned segment)
{
        struct sim_failover *d = &r->d;
        unsigned answering = 0, eligible = 0;
        uint64_t now = r->s->now_ms, *split_brain = &r->split_brain_ms[vip][segment],
                 *outage = &r->outage_ms[vip][segment];

        for (unsigned k = 0; k < r->s->conf.n; k++)
                answering += sim_failover_segment(d, k) == segment && sim_failover_answers(d, k, vip);
        for (unsigned i = 0; i < d->n_candidates; i++)
                eligible += sim_failover_segment(d, d->candidates[vip][i]) == segment &&
                        sim_failover_ready(d, d->candidates[vip][i]);
        *split_brain = answering < 2 ? 0 : *split_brain ? *split_brain : now;
        *outage = answering > 0 || eligible == 0 ? 0 : *outage ? *outage : now;
}

static bool is_segment(const struct schedule *r, unsigned segment)
{
        for (unsigned k = 0; k < r->s->conf.n; k++)
                if (sim_failover_segment(&r->d, k) == segment)
                        return true;
        return false;
}

static void observe_all(struct schedule *r)
{
        r->d.changed = false;
        for (unsigned g = 0; g < SIM_FAILOVER_SEGMENTS; g++)
                for (size_t v = 0; v < r->d.n_vips; v++) {
                        if (is_segment(r, g))
                                observe(r, v, g);
                        else
                                r->split_brain_ms[v][g] = r->outage_ms[v][g] = 0;
                }
}

/* Checks that a node that left a healthy cluster has handed over its VIPs in time and has stopped
 * answering. */
static void check_leaver(struct schedule *r)
{
        const struct action *a = r->last;

        if (!a || a->fault != LEAVE || a->ends || !is_isolated_fault(r) || r->n_cuts > 0 ||
                r->s->now_ms - r->fault_ms <= HAND_OVER_MS + network_slack_ms(r))
                return;
        for (size_t v = 0; v < r->d.n_vips; v++)
                for (unsigned i = 0; i < r->d.n_candidates && sim_failover_answers(&r->d, a->k, v); i++)
                        if (sim_failover_ready(&r->d, r->d.candidates[v][i])) {
                                report_failure(r, "n%u has left and still answers for address %zu", a->k, v);
                                break;
                        }
}

static void check(struct schedule *r)
{
        uint64_t now = r->s->now_ms;

        for (unsigned g = 0; g < SIM_FAILOVER_SEGMENTS; g++)
                for (size_t v = 0; v < r->d.n_vips; v++) {
                        uint64_t split_brain = r->split_brain_ms[v][g], outage = r->outage_ms[v][g];

                        if (split_brain)
                                r->worst_split_brain =
                                        MAX(r->worst_split_brain, now - MAX(split_brain, r->fault_ms));
                        if (outage)
                                r->worst_outage = MAX(r->worst_outage, now - MAX(outage, r->fault_ms));
                        if (split_brain && now - MAX(split_brain, r->fault_ms) > max_split_brain_ms(r))
                                report_failure(r, "two answer for address %zu on one LAN since %.3f s", v,
                                        (double)split_brain / 1000);
                        if (outage && now - MAX(outage, r->fault_ms) > max_outage_ms(r, g))
                                report_failure(r,
                                        "nobody answers for address %zu since %.3f s, and a node could", v,
                                        (double)outage / 1000);
                }
        check_leaver(r);
}

static void exit_finished_leavers(struct schedule *r)
{
        for (unsigned k = 0; k < r->s->conf.n; k++)
                if (sim_failover_leave_done(&r->d, k))
                        sim_crash(r->s, k);
}

static void run(struct schedule *r, uint64_t until_ms)
{
        while (r->s->now_ms < until_ms && !r->failed) {
                sim_run(r->s, r->s->now_ms + 1);
                exit_finished_leavers(r);
                if (r->d.changed)
                        observe_all(r);
                check(r);
        }
}

static void check_end(struct schedule *r)
{
        for (size_t v = 0; v < r->d.n_vips && !r->failed; v++) {
                unsigned first = r->s->conf.n;

                for (unsigned i = r->d.n_candidates; i-- > 0;)
                        if (sim_failover_ready(&r->d, r->d.candidates[v][i]))
                                first = r->d.candidates[v][i];
                for (unsigned k = 0; k < r->s->conf.n; k++)
                        if (sim_failover_answers(&r->d, k, v) != (k == first))
                                report_failure(r, "in the end n%u %s for address %zu; n%u is first in line",
                                        k, k == first ? "does not answer" : "answers", v, first);
        }
}

/* ---- Fault injection ---- */

static void cut(struct schedule *r, struct action *a)
{
        struct sim *s = r->s;
        bool *in_a = sim_alloc(s->conf.n, sizeof(bool));

        for (unsigned k = 0; k < s->conf.n; k++)
                in_a[k] = a->node_mask ? a->node_mask >> k % 64 & 1 : k == a->k;
        a->cut = sim_cut(s, in_a, a->both_ways, a->fault == GOSSIP_CUT, a->streams, a->fault == LAN_CUT);
        r->n_cuts += a->cut >= 0;
        r->n_lan_only += a->cut >= 0 && a->lan_only;
        free(in_a);
}

static void heal(struct schedule *r, const struct action *a)
{
        if (a->cut < 0)
                return;
        sim_heal(r->s, a->cut);
        r->n_cuts--;
        r->n_lan_only -= a->lan_only;
}

static void begin_fault(struct schedule *r, struct action *a)
{
        struct sim *s = r->s;

        switch (a->fault) {
        case CRASH: sim_crash(s, a->k); break;
        case LEAVE:
                if (sim_failover_ready(&r->d, a->k))
                        sim_failover_leave(&r->d, a->k);
                else
                        sim_crash(s, a->k);
                break;
        case PAUSE: sim_pause(s, a->k, true); break;
        case GOSSIP_CUT:
        case LAN_CUT: cut(r, a); break;
        case LOSS: s->loss = s->late = 300; break;
        case EXCLUDE: sim_failover_exclude(&r->d, a->k, true, a->node_mask, a->late_ms); break;
        case N_NAMES: break;
        }
}

static void end_fault(struct schedule *r, const struct action *a)
{
        struct sim *s = r->s;

        switch (a->fault) {
        case CRASH:
        case LEAVE:
                sim_crash(s, a->k);
                sim_start(s, a->k);
                r->started_in_partition |= r->n_cuts > 0;
                break;
        case PAUSE: sim_pause(s, a->k, false); break;
        case GOSSIP_CUT:
        case LAN_CUT: heal(r, &r->actions[a->begin_index]); break;
        case LOSS:
                s->loss = r->base_loss;
                s->late = r->base_late;
                break;
        case EXCLUDE: sim_failover_exclude(&r->d, a->k, false, a->node_mask, a->late_ms); break;
        case N_NAMES: break;
        }
}

static void run_action(struct schedule *r, struct action *a)
{
        if (r->s->trace)
                printf("%8.3f -- %s of %s, n%u, sides %#" PRIx64 "%s\n", (double)r->s->now_ms / 1000,
                        a->ends ? "end" : "begin", names[a->fault], a->k, a->node_mask,
                        a->both_ways || a->fault == LAN_CUT ? "" : ", one way");
        if (!r->last || r->last->id != a->id || r->last->ends != a->ends)
                r->stable_for_ms = r->last || !is_large(r) ? r->s->now_ms - r->fault_ms : SETTLED_MS;
        r->fault_ms = r->s->now_ms;
        r->last = a;
        r->excluded_in_lan_cut |= a->fault == EXCLUDE && r->n_lan_only > 0;
        if (a->ends) {
                end_fault(r, a);
        } else {
                r->started_in_partition &= r->n_cuts > 0;
                begin_fault(r, a);
        }
        observe_all(r);
}

/* ---- Schedule generation ---- */

static int by_time(const void *a, const void *b)
{
        const struct action *x = a, *y = b;

        return x->at_ms < y->at_ms ? -1 : x->at_ms > y->at_ms;
}

/* Picks a VIP's owner half of the time, and always in a large cluster, because faults on other nodes exercise
 * less code. */
static unsigned pick_victim(struct schedule *r)
{
        if (is_large(r) || rng_below(&r->rng, 2))
                return r->d.candidates[rng_below(&r->rng, r->d.n_vips)][0];
        return (unsigned)rng_below(&r->rng, r->s->conf.n);
}

static void add_action(struct schedule *r, struct action a, uint64_t duration_ms)
{
        r->actions[r->n_actions++] = a;
        if (duration_ms == UINT64_MAX)
                return;
        a.ends = true;
        a.at_ms += duration_ms;
        r->actions[r->n_actions++] = a;
}

static uint64_t skew(struct schedule *r)
{
        return rng_below(&r->rng, 2) ? 0 : rng_below(&r->rng, SKEW_MS);
}

/* Adds a cut. Gossip may share the LAN and be cut with it, or use a separate network that is cut slightly
 * earlier, slightly later or not at all. In a large cluster the cut isolates one node or every 64th node. */
static void add_cut(struct schedule *r, struct action a, uint64_t duration_ms)
{
        bool with_gossip = a.fault == LAN_CUT && rng_below(&r->rng, 3) > 0;
        uint64_t longer, end_skew;

        a.node_mask = rng_below(&r->rng, 2) ? (is_large(r) ? UINT64_C(1) << a.k % 64 : rng_next(&r->rng)) : 0;
        a.both_ways = a.fault == LAN_CUT || rng_below(&r->rng, 4) > 0;
        a.streams = a.fault == GOSSIP_CUT && rng_below(&r->rng, 4) > 0;
        a.lan_only = a.fault == LAN_CUT && !with_gossip;
        add_action(r, a, duration_ms);
        if (!with_gossip)
                return;
        a.fault = GOSSIP_CUT;
        a.streams = true;
        a.at_ms += skew(r) - SKEW_MS / 2;
        longer = duration_ms + skew(r);
        end_skew = skew(r);
        add_action(r, a, MAX(longer, end_skew + 1) - end_skew);
}

/* Adds an exclusion. Some nodes may learn of it late, as if the API server failed after notifying the
 * others. */
static void add_exclusion(struct schedule *r, uint64_t at)
{
        struct action a = { .at_ms = at, .fault = EXCLUDE, .id = FAULTS_MAX, .k = pick_victim(r), .cut = -1 };

        a.node_mask = rng_below(&r->rng, 2) ? rng_next(&r->rng) : 0;
        a.late_ms = rng_below(&r->rng, SETTLED_MS);
        r->d.excluded_by_label = a.late_ms % 2;
        add_action(r, a, 2 * SETTLED_MS + rng_below(&r->rng, SETTLED_MS));
}

static bool is_cut(enum fault f)
{
        return f == GOSSIP_CUT || f == LAN_CUT;
}

/* In half of the schedules, each fault starts after the cluster has settled from the previous one, or during
 * a long cut. A large cluster is slow to simulate, so it starts settled and gets only one fault. */
static void plan_faults(struct schedule *r)
{
        bool large = is_large(r);
        size_t faults = 1 + (large ? 0 : rng_below(&r->rng, FAULTS_MAX));
        bool apart = rng_below(&r->rng, 2);
        uint64_t at = r->s->now_ms + (large ? 5000 : SETTLED_MS + 1000);
        bool in_cut = false;

        for (size_t i = 0; i < faults; i++) {
                struct action a = {
                        .at_ms = at, .fault = (enum fault)rng_below(&r->rng, N_FAULTS), .id = i, .cut = -1
                };
                uint64_t duration_ms = 200 + rng_below(&r->rng, rng_below(&r->rng, 2) ? 3000 : 20000);
                bool permanent = (a.fault == CRASH || a.fault == LEAVE) && rng_below(&r->rng, 3) == 0;
                bool spans_later_faults = !large && apart && is_cut(a.fault) && rng_below(&r->rng, 2);

                a.k = pick_victim(r);
                /* Avoid packet loss in two cases. During a cut, nodes that never met may fail to join and
                 * treat each other as foreign hosts. In a very large cluster, mutual suspicion takes minutes
                 * of real time to simulate. */
                if (a.fault == LOSS && (in_cut || r->s->conf.n > LOSSY_MAX))
                        a.fault = PAUSE;
                in_cut |= spans_later_faults;
                if (spans_later_faults)
                        duration_ms += 4 * SETTLED_MS;
                else if (apart && rng_below(&r->rng, 2))
                        duration_ms += SETTLED_MS;
                if (a.fault == LEAVE)
                        duration_ms += 2000;
                if (is_cut(a.fault))
                        add_cut(r, a, duration_ms);
                else
                        add_action(r, a, permanent ? UINT64_MAX : duration_ms);
                at += apart ? (spans_later_faults ? 0 : duration_ms) + SETTLED_MS + 1000 +
                                rng_below(&r->rng, 1000)
                            : rng_below(&r->rng, rng_below(&r->rng, 2) ? 1000 : 15000);
        }
        if (!large && rng_below(&r->rng, 3) == 0)
                add_exclusion(r, apart ? at : r->s->now_ms + SETTLED_MS + rng_below(&r->rng, at));
        qsort(r->actions, r->n_actions, sizeof(r->actions[0]), by_time);
        for (size_t i = 0; i < r->n_actions; i++)
                for (size_t j = 0; r->actions[i].ends && j < i; j++)
                        if (r->actions[j].id == r->actions[i].id &&
                                r->actions[j].fault == r->actions[i].fault)
                                r->actions[i].begin_index = j;
}

static void randomize_network(struct schedule *r)
{
        static const unsigned delays[][2] = { { 0, 1 }, { 0, 5 }, { 2, 15 } };
        const unsigned *d = delays[rng_below(&r->rng, ARRAY_LEN(delays))];

        r->s->delay_min = d[0];
        r->s->delay_max = d[1];
        if (rng_below(&r->rng, 3) == 0)
                r->s->loss = r->base_loss = (unsigned)rng_below(&r->rng, 30);
        if (rng_below(&r->rng, 3) == 0)
                r->s->duplicate = 20;
        if (rng_below(&r->rng, 4) == 0)
                r->s->late = r->base_late = 20;
}

/* Most clusters are small, because they find the most bugs per CPU second. One of the 125 seeds in `make
 * test` has a large cluster, and one seed in `make test-all` has 1,000 members. */
unsigned sim_failover_schedule_members(uint64_t seed)
{
        struct rng rng = { seed * 31 + 11 };

        if (seed % 5000 == 846)
                return 1000;
        if (seed % 125 == 119)
                return SIM_FAILOVER_LARGE + (unsigned)rng_below(&rng, 200);
        if (seed % 25 == 24)
                return 11 + (unsigned)rng_below(&rng, 30);
        return 3 + (unsigned)rng_below(&rng, rng_below(&rng, 2) ? 3 : 8);
}

int sim_failover_run_schedule(uint64_t seed, unsigned members, bool trace)
{
        unsigned n = members ? members : sim_failover_schedule_members(seed);
        struct schedule *r = sim_alloc(1, sizeof(*r));
        int ret;

        r->seed = seed;
        r->rng.state = seed ^ 0x64757479;
        r->d.failback_ms = rng_below(&r->rng, 2) ? 0 : 1000 + (uint32_t)rng_below(&r->rng, 6000);
        sim_failover_init(&r->d, n, 1 + (unsigned)rng_below(&r->rng, SIM_FAILOVER_VIPS), rng_next(&r->rng));
        r->s = r->d.s;
        r->s->trace = trace;
        r->fault_ms = r->s->now_ms;
        randomize_network(r);
        plan_faults(r);
        for (size_t i = 0; i < r->n_actions && !r->failed; i++) {
                run(r, r->actions[i].at_ms);
                if (!r->failed)
                        run_action(r, &r->actions[i]);
        }
        run(r, r->s->now_ms + (is_large(r) ? 1 : 2) * SETTLED_MS);
        check_end(r);
        if (getenv("SIM_WORST"))
                printf("%" PRIu64 " double %" PRIu64 " silent %" PRIu64 "\n", seed, r->worst_split_brain,
                        r->worst_outage);
        ret = r->failed;
        sim_failover_fini(&r->d);
        free(r);
        return ret;
}
