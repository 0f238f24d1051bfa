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
#define SILENT_MS  1000 /* Outage after one node fails: the time to detect it and probe the LAN. */
/* Outage after several nodes fail: regular SWIM probing must find the successor, and its suspicion must
 * expire. */
#define SILENT_LONG_MS 30000
/* Additional outage per member: a node that reaches no peer sends its probes this far apart. */
#define PROBE_MS       8000
#define STRANGER_MS    6000 /* The time to probe a foreign host that has a VIP three more times. */
#define DOUBLE_MS      500 /* split brain after a LAN partition heals */
#define DOUBLE_LONG_MS 12000
#define REFRESH_MAX_MS 33000
/* Maximum time from the successor's announcement until the previous owner stops answering. Also the maximum
 * outage in a handover. */
#define HAND_OVER_MS 20

enum fault { CRASH, LEAVE, PAUSE, GOSSIP, LAN, LOSS, N_FAULTS, EXCLUDE = N_FAULTS, N_NAMES };
static const char *const names[N_NAMES] = { "crash", "leave", "pause", "gossip cut", "LAN cut", "loss",
        "exclusion" };

struct action {
        uint64_t at_ms;
        enum fault fault;
        unsigned k; /* The affected node. For a cut with node_mask 0, the isolated node. */
        bool ends;
        bool both_ways, streams; /* GOSSIP_CUT only */
        bool blind; /* LAN_CUT only: gossip is not cut */
        /* Selects node i if bit i % 64 is set. For a cut: one side, or 0 for node k alone. For EXCLUDE: the
         * nodes that learn of it late. */
        uint64_t side;
        uint64_t late_ms; /* EXCLUDE only: how much later those nodes learn of it */
        size_t id; /* shared by the actions that make up one fault */
        size_t begun; /* for an ending action, the index of the action that it ends */
        int cut;
};

#define FAULTS_MAX 4
/* A LAN cut may come with a gossip cut, and each has a start and an end. An exclusion adds two more
 * actions. */
#define ACTIONS_MAX (4 * FAULTS_MAX + 2)
#define SKEW_MS     400 /* range of the offset between a LAN cut and its gossip cut */
#define LOSSY_MAX   300 /* largest cluster that gets LOSS faults */

struct round {
        struct duties d;
        struct sim *s;
        struct rng rng;
        uint64_t seed;
        struct action actions[ACTIONS_MAX];
        size_t n_actions;
        /* The time of the last fault or heal, and how long the cluster was stable before it. */
        uint64_t fault_ms, calm_ms;
        const struct action *last;
        unsigned n_cuts, n_blind; /* cuts that are active now */
        bool newcomer; /* A node started during a cut, so it does not know the members on the other side. */
        /* An exclusion changed while only the LAN was cut, so each half had an owner that knew of the other
         * owner. */
        bool excluded_blind;
        unsigned base_loss, base_late;
        /* start time of the condition; 0: it does not hold */
        uint64_t double_ms[DUTIES_VIPS][DUTIES_SEGMENTS];
        uint64_t silent_ms[DUTIES_VIPS][DUTIES_SEGMENTS];
        uint64_t worst_double, worst_silent;
        bool bad;
};

static void PRINTF_LIKE(2, 3) wrong(struct round *r, const char *fmt, ...)
{
        va_list ap;

        if (r->bad)
                return;
        r->bad = true;
        printf("FAILED: duty seed %" PRIu64 ", %u members, at %.3f s: ", r->seed, r->s->conf.n,
                (double)r->s->now_ms / 1000);
        va_start(ap, fmt);
        vprintf(fmt, ap);
        va_end(ap);
        printf("\n  replay: sim --duty-seed %" PRIu64 " --trace\n", r->seed);
}

static bool is_large(const struct round *r)
{
        return r->s->conf.n >= DUTIES_MANY;
}

/* ---- Invariants ---- */

/* True if the cluster was stable for SETTLED_MS before the last fault. An older fault may still be active. */
static bool single(const struct round *r)
{
        return r->calm_ms >= SETTLED_MS;
}

static uint64_t weather_ms(const struct round *r)
{
        return 12 * r->s->delay_max + (r->s->loss || r->s->late || r->base_loss ? 3000 : 0);
}

/* Returns the longest outage allowed on @segment. If two nodes fail at once, the successor may be one of
 * them, and no node fast-pings the successor. If most of a large cluster remains, regular probing still finds
 * it soon. If the LAN is partitioned but gossip is not, no node can detect the outage, so there is no
 * bound. */
static uint64_t may_be_silent(const struct round *r, unsigned segment)
{
        unsigned elsewhere = 0;

        for (unsigned k = 0; k < r->s->conf.n; k++)
                elsewhere += duties_segment(&r->d, k) != segment;
        if (r->n_blind > 0)
                return UINT64_MAX;
        if (!single(r) || elsewhere > 1)
                return SILENT_LONG_MS +
                        (is_large(r) && elsewhere < r->s->conf.n / 2 ? 0 : PROBE_MS * r->s->conf.n);
        if (r->last && r->last->fault == LEAVE && !r->last->ends && r->n_cuts == 0)
                return HAND_OVER_MS + weather_ms(r);
        /* A node that cannot reach the owner by gossip but sees it on the LAN waits for one more second of
         * silence. An owner that it never knew as a member is treated as a foreign host. */
        return SILENT_MS + (r->n_cuts > 0 ? (r->newcomer ? STRANGER_MS : FAILOVER_BLOCK_TIMEOUT_MS) + SILENT_MS : 0) +
                weather_ms(r);
}

/* Returns the longest split brain allowed. Two owners that do not know of each other discover the conflict
 * only through their periodic announcements on the LAN. */
static uint64_t may_be_double(const struct round *r)
{
        bool part_healed = r->last && r->last->ends && (r->n_cuts > 0 || r->newcomer);

        if ((r->n_cuts > 0 && r->newcomer) || r->excluded_blind)
                return DOUBLE_LONG_MS + REFRESH_MAX_MS;
        return single(r) && !part_healed ? DOUBLE_MS + weather_ms(r) : DOUBLE_LONG_MS;
}

static void look(struct round *r, size_t vip, unsigned segment)
{
        struct duties *d = &r->d;
        unsigned answering = 0, could = 0;
        uint64_t now = r->s->now_ms, *twice = &r->double_ms[vip][segment],
                 *silent = &r->silent_ms[vip][segment];

        for (unsigned k = 0; k < r->s->conf.n; k++)
                answering += duties_segment(d, k) == segment && duties_answers(d, k, vip);
        for (unsigned i = 0; i < d->n_line; i++)
                could += duties_segment(d, d->line[vip][i]) == segment && duties_ready(d, d->line[vip][i]);
        *twice = answering < 2 ? 0 : *twice ? *twice : now;
        *silent = answering > 0 || could == 0 ? 0 : *silent ? *silent : now;
}

static bool is_segment(const struct round *r, unsigned segment)
{
        for (unsigned k = 0; k < r->s->conf.n; k++)
                if (duties_segment(&r->d, k) == segment)
                        return true;
        return false;
}

static void look_at_all(struct round *r)
{
        r->d.changed = false;
        for (unsigned g = 0; g < DUTIES_SEGMENTS; g++)
                for (size_t v = 0; v < r->d.n_vips; v++) {
                        if (is_segment(r, g))
                                look(r, v, g);
                        else
                                r->double_ms[v][g] = r->silent_ms[v][g] = 0;
                }
}

/* Checks that a node that left a healthy cluster has handed over its VIPs in time and has stopped
 * answering. */
static void check_leaver(struct round *r)
{
        const struct action *a = r->last;

        if (!a || a->fault != LEAVE || a->ends || !single(r) || r->n_cuts > 0 ||
                r->s->now_ms - r->fault_ms <= HAND_OVER_MS + weather_ms(r))
                return;
        for (size_t v = 0; v < r->d.n_vips; v++)
                for (unsigned i = 0; i < r->d.n_line && duties_answers(&r->d, a->k, v); i++)
                        if (duties_ready(&r->d, r->d.line[v][i])) {
                                wrong(r, "n%u has left and still answers for address %zu", a->k, v);
                                break;
                        }
}

static void check(struct round *r)
{
        uint64_t now = r->s->now_ms;

        for (unsigned g = 0; g < DUTIES_SEGMENTS; g++)
                for (size_t v = 0; v < r->d.n_vips; v++) {
                        uint64_t twice = r->double_ms[v][g], silent = r->silent_ms[v][g];

                        if (twice)
                                r->worst_double = MAX(r->worst_double, now - MAX(twice, r->fault_ms));
                        if (silent)
                                r->worst_silent = MAX(r->worst_silent, now - MAX(silent, r->fault_ms));
                        if (twice && now - MAX(twice, r->fault_ms) > may_be_double(r))
                                wrong(r, "two answer for address %zu on one LAN since %.3f s", v,
                                        (double)twice / 1000);
                        if (silent && now - MAX(silent, r->fault_ms) > may_be_silent(r, g))
                                wrong(r, "nobody answers for address %zu since %.3f s, and a node could", v,
                                        (double)silent / 1000);
                }
        check_leaver(r);
}

static void end_leavers(struct round *r)
{
        for (unsigned k = 0; k < r->s->conf.n; k++)
                if (duties_left(&r->d, k))
                        sim_crash(r->s, k);
}

static void run(struct round *r, uint64_t until_ms)
{
        while (r->s->now_ms < until_ms && !r->bad) {
                sim_run(r->s, r->s->now_ms + 1);
                end_leavers(r);
                if (r->d.changed)
                        look_at_all(r);
                check(r);
        }
}

static void check_end(struct round *r)
{
        for (size_t v = 0; v < r->d.n_vips && !r->bad; v++) {
                unsigned first = r->s->conf.n;

                for (unsigned i = r->d.n_line; i-- > 0;)
                        if (duties_ready(&r->d, r->d.line[v][i]))
                                first = r->d.line[v][i];
                for (unsigned k = 0; k < r->s->conf.n; k++)
                        if (duties_answers(&r->d, k, v) != (k == first))
                                wrong(r, "in the end n%u %s for address %zu; n%u is first in line", k,
                                        k == first ? "does not answer" : "answers", v, first);
        }
}

/* ---- Fault injection ---- */

static void cut(struct round *r, struct action *a)
{
        struct sim *s = r->s;
        bool *side = sim_alloc(s->conf.n, sizeof(bool));

        for (unsigned k = 0; k < s->conf.n; k++)
                side[k] = a->side ? a->side >> k % 64 & 1 : k == a->k;
        a->cut = sim_cut(s, side, a->both_ways, a->fault == GOSSIP, a->streams, a->fault == LAN);
        r->n_cuts += a->cut >= 0;
        r->n_blind += a->cut >= 0 && a->blind;
        free(side);
}

static void heal(struct round *r, const struct action *a)
{
        if (a->cut < 0)
                return;
        sim_heal(r->s, a->cut);
        r->n_cuts--;
        r->n_blind -= a->blind;
}

static void begin(struct round *r, struct action *a)
{
        struct sim *s = r->s;

        switch (a->fault) {
        case CRASH: sim_crash(s, a->k); break;
        case LEAVE:
                if (duties_ready(&r->d, a->k))
                        duties_leave(&r->d, a->k);
                else
                        sim_crash(s, a->k);
                break;
        case PAUSE: sim_pause(s, a->k, true); break;
        case GOSSIP:
        case LAN: cut(r, a); break;
        case LOSS: s->loss = s->late = 300; break;
        case EXCLUDE: duties_exclude(&r->d, a->k, true, a->side, a->late_ms); break;
        case N_NAMES: break;
        }
}

static void end(struct round *r, const struct action *a)
{
        struct sim *s = r->s;

        switch (a->fault) {
        case CRASH:
        case LEAVE:
                sim_crash(s, a->k);
                sim_start(s, a->k);
                r->newcomer |= r->n_cuts > 0;
                break;
        case PAUSE: sim_pause(s, a->k, false); break;
        case GOSSIP:
        case LAN: heal(r, &r->actions[a->begun]); break;
        case LOSS:
                s->loss = r->base_loss;
                s->late = r->base_late;
                break;
        case EXCLUDE: duties_exclude(&r->d, a->k, false, a->side, a->late_ms); break;
        case N_NAMES: break;
        }
}

static void act(struct round *r, struct action *a)
{
        if (r->s->trace)
                printf("%8.3f -- %s of %s, n%u, sides %#" PRIx64 "%s\n", (double)r->s->now_ms / 1000,
                        a->ends ? "end" : "begin", names[a->fault], a->k, a->side,
                        a->both_ways || a->fault == LAN ? "" : ", one way");
        if (!r->last || r->last->id != a->id || r->last->ends != a->ends)
                r->calm_ms = r->last || !is_large(r) ? r->s->now_ms - r->fault_ms : SETTLED_MS;
        r->fault_ms = r->s->now_ms;
        r->last = a;
        r->excluded_blind |= a->fault == EXCLUDE && r->n_blind > 0;
        if (a->ends) {
                end(r, a);
        } else {
                r->newcomer &= r->n_cuts > 0;
                begin(r, a);
        }
        look_at_all(r);
}

/* ---- Schedule generation ---- */

static int by_time(const void *a, const void *b)
{
        const struct action *x = a, *y = b;

        return x->at_ms < y->at_ms ? -1 : x->at_ms > y->at_ms;
}

/* Picks a VIP's owner half of the time, and always in a large cluster, because faults on other nodes exercise
 * less code. */
static unsigned victim(struct round *r)
{
        if (is_large(r) || rng_below(&r->rng, 2))
                return r->d.line[rng_below(&r->rng, r->d.n_vips)][0];
        return (unsigned)rng_below(&r->rng, r->s->conf.n);
}

static void put(struct round *r, struct action a, uint64_t lasts)
{
        r->actions[r->n_actions++] = a;
        if (lasts == UINT64_MAX)
                return;
        a.ends = true;
        a.at_ms += lasts;
        r->actions[r->n_actions++] = a;
}

static uint64_t skew(struct round *r)
{
        return rng_below(&r->rng, 2) ? 0 : rng_below(&r->rng, SKEW_MS);
}

/* Adds a cut. Gossip may share the LAN and be cut with it, or use a separate network that is cut slightly
 * earlier, slightly later or not at all. In a large cluster the cut isolates one node or every 64th node. */
static void put_cut(struct round *r, struct action a, uint64_t lasts)
{
        bool with_gossip = a.fault == LAN && rng_below(&r->rng, 3) > 0;
        uint64_t longer, a_bit_later;

        a.side = rng_below(&r->rng, 2) ? (is_large(r) ? UINT64_C(1) << a.k % 64 : rng_next(&r->rng)) : 0;
        a.both_ways = a.fault == LAN || rng_below(&r->rng, 4) > 0;
        a.streams = a.fault == GOSSIP && rng_below(&r->rng, 4) > 0;
        a.blind = a.fault == LAN && !with_gossip;
        put(r, a, lasts);
        if (!with_gossip)
                return;
        a.fault = GOSSIP;
        a.streams = true;
        a.at_ms += skew(r) - SKEW_MS / 2;
        longer = lasts + skew(r);
        a_bit_later = skew(r);
        put(r, a, MAX(longer, a_bit_later + 1) - a_bit_later);
}

/* Adds an exclusion. Some nodes may learn of it late, as if the API server failed after notifying the
 * others. */
static void put_exclusion(struct round *r, uint64_t at)
{
        struct action a = { .at_ms = at, .fault = EXCLUDE, .id = FAULTS_MAX, .k = victim(r), .cut = -1 };

        a.side = rng_below(&r->rng, 2) ? rng_next(&r->rng) : 0;
        a.late_ms = rng_below(&r->rng, SETTLED_MS);
        r->d.says_out = a.late_ms % 2;
        put(r, a, 2 * SETTLED_MS + rng_below(&r->rng, SETTLED_MS));
}

static bool is_cut(enum fault f)
{
        return f == GOSSIP || f == LAN;
}

/* In half of the schedules, each fault starts after the cluster has settled from the previous one, or during
 * a long cut. A large cluster is slow to simulate, so it starts settled and gets only one fault. */
static void plan(struct round *r)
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
                uint64_t lasts = 200 + rng_below(&r->rng, rng_below(&r->rng, 2) ? 3000 : 20000);
                bool for_good = (a.fault == CRASH || a.fault == LEAVE) && rng_below(&r->rng, 3) == 0;
                bool around = !large && apart && is_cut(a.fault) && rng_below(&r->rng, 2);

                a.k = victim(r);
                /* Avoid packet loss in two cases. During a cut, nodes that never met may fail to join and
                 * treat each other as foreign hosts. In a very large cluster, mutual suspicion takes minutes
                 * of real time to simulate. */
                if (a.fault == LOSS && (in_cut || r->s->conf.n > LOSSY_MAX))
                        a.fault = PAUSE;
                in_cut |= around;
                if (around)
                        lasts += 4 * SETTLED_MS;
                else if (apart && rng_below(&r->rng, 2))
                        lasts += SETTLED_MS;
                if (a.fault == LEAVE)
                        lasts += 2000;
                if (is_cut(a.fault))
                        put_cut(r, a, lasts);
                else
                        put(r, a, for_good ? UINT64_MAX : lasts);
                at += apart ? (around ? 0 : lasts) + SETTLED_MS + 1000 + rng_below(&r->rng, 1000)
                            : rng_below(&r->rng, rng_below(&r->rng, 2) ? 1000 : 15000);
        }
        if (!large && rng_below(&r->rng, 3) == 0)
                put_exclusion(r, apart ? at : r->s->now_ms + SETTLED_MS + rng_below(&r->rng, at));
        qsort(r->actions, r->n_actions, sizeof(r->actions[0]), by_time);
        for (size_t i = 0; i < r->n_actions; i++)
                for (size_t j = 0; r->actions[i].ends && j < i; j++)
                        if (r->actions[j].id == r->actions[i].id &&
                                r->actions[j].fault == r->actions[i].fault)
                                r->actions[i].begun = j;
}

static void weather(struct round *r)
{
        static const unsigned delays[][2] = { { 0, 1 }, { 0, 5 }, { 2, 15 } };
        const unsigned *d = delays[rng_below(&r->rng, ARRAY_LEN(delays))];

        r->s->delay_min = d[0];
        r->s->delay_max = d[1];
        if (rng_below(&r->rng, 3) == 0)
                r->s->loss = r->base_loss = (unsigned)rng_below(&r->rng, 30);
        if (rng_below(&r->rng, 3) == 0)
                r->s->twice = 20;
        if (rng_below(&r->rng, 4) == 0)
                r->s->late = r->base_late = 20;
}

/* Most clusters are small, because they find the most bugs per CPU second. One of the 125 seeds in `make
 * test` has a large cluster, and one seed in `make test-all` has 1,000 members. */
unsigned duties_round_members(uint64_t seed)
{
        struct rng rng = { seed * 31 + 11 };

        if (seed % 5000 == 846)
                return 1000;
        if (seed % 125 == 119)
                return DUTIES_MANY + (unsigned)rng_below(&rng, 200);
        if (seed % 25 == 24)
                return 11 + (unsigned)rng_below(&rng, 30);
        return 3 + (unsigned)rng_below(&rng, rng_below(&rng, 2) ? 3 : 8);
}

int duties_round(uint64_t seed, unsigned members, bool trace)
{
        unsigned n = members ? members : duties_round_members(seed);
        struct round *r = sim_alloc(1, sizeof(*r));
        int ret;

        r->seed = seed;
        r->rng.state = seed ^ 0x64757479;
        r->d.failback_ms = rng_below(&r->rng, 2) ? 0 : 1000 + (uint32_t)rng_below(&r->rng, 6000);
        duties_init(&r->d, n, 1 + (unsigned)rng_below(&r->rng, DUTIES_VIPS), rng_next(&r->rng));
        r->s = r->d.s;
        r->s->trace = trace;
        r->fault_ms = r->s->now_ms;
        weather(r);
        plan(r);
        for (size_t i = 0; i < r->n_actions && !r->bad; i++) {
                run(r, r->actions[i].at_ms);
                if (!r->bad)
                        act(r, &r->actions[i]);
        }
        run(r, r->s->now_ms + (is_large(r) ? 1 : 2) * SETTLED_MS);
        check_end(r);
        if (getenv("SIM_WORST"))
                printf("%" PRIu64 " double %" PRIu64 " silent %" PRIu64 "\n", seed, r->worst_double,
                        r->worst_silent);
        ret = r->bad;
        duties_fini(&r->d);
        free(r);
        return ret;
}
