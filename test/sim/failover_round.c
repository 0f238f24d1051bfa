/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a single event, or a schedule of overlapping ones, in a cluster of 2 to 1,000 members; see schedule.h. */
#include <stdio.h>

#include "speaker/layer2/control/warm_start.h"
#include "speaker/layer2/failover/internal.h"
#include "test/sim/internal.h"
#include "test/sim/schedule.h"

constexpr int METALLB_DETECT_MS = 7000;
constexpr int METALLB_PROBE_MS = 2000; /* The part of that time until a probe has failed. */
/* A node that goes down again within this time of a pause gets no wait. */
constexpr int PAUSE_GAP_MS = 30000;
constexpr int QUIET_MS = 2000; /* A cluster has settled once it has been in order for this long. */
/* A speaker that was reverted to a snapshot works with the others again within this time. */
constexpr int REVERT_MS = 10000;

/* Most clusters are small, because they find the most bugs per CPU second. One of the first 250 schedules has a large
 * cluster, and one of the first 20,000 has 1,000 members. */
static unsigned draw_members(uint64_t seed, bool allow_large)
{
        struct rng rng = { seed * 31 + 11 };

        if (allow_large && seed % 20000 == 19846)
                return 1000;
        if (allow_large && seed % 1000 == 119)
                return SIM_FAILOVER_LARGE + (unsigned)rng_below(&rng, 100);
        if (seed % 100 == 24)
                return 11 + (unsigned)rng_below(&rng, 15);
        return 2 + (unsigned)rng_below(&rng, rng_below(&rng, 4) ? 3 : 6);
}

/* The model starts anew, from the owners that the cluster has now. */
static void begin_episode(struct schedule *r)
{
        r->n_events = r->n_faults = 0;
        sim_metallb_fini(&r->metallb);
        sim_metallb_init(&r->metallb, &r->cluster, METALLB_DETECT_MS, false);
}

/* Returns a settled cluster, in which nothing has changed for M. */
static struct schedule *schedule_new(
        uint64_t seed, unsigned n, const char *replay_flag, uint64_t salt, bool trace)
{
        struct schedule *r = xcalloc(1, sizeof(*r));

        r->seed = seed;
        r->replay_flag = replay_flag;
        r->rng.state = seed ^ salt;
        surroundings_create(r, n, trace);
        begin_episode(r);
        schedule_settle(r, QUIET_MS);
        schedule_run(r, r->s->now_ms + SIM_M(r) - QUIET_MS);
        return r;
}

/* Returns 1 if an invariant was violated. */
static int schedule_free(struct schedule *r)
{
        const int ret = r->failed;

        sim_metallb_fini(&r->metallb);
        sim_failover_fini(&r->cluster);
        free(r);
        return ret;
}

static uint64_t draw_begin_ms(struct schedule *r)
{
        return r->s->now_ms + schedule_below(r, 1500);
}

static struct schedule *schedule_for_event(
        uint64_t seed, unsigned members, const char *replay_flag, bool trace)
{
        return schedule_new(
                seed, members ? members : draw_members(seed, false), replay_flag, 0x6576656e74, trace);
}

static void plan_single_event(struct schedule *r, enum event_kind kind)
{
        begin_episode(r);
        (void)event_plan(r, kind, draw_begin_ms(r));
}

static void run_and_judge(struct schedule *r)
{
        judge_begin(r);
        faults_run(r);
        schedule_settle(r, QUIET_MS);
        judge_end(r);
        pauses_check(r);
}

/* Frees @r, and returns as schedule_free() does. */
static int run_single_event(struct schedule *r, enum event_kind kind)
{
        plan_single_event(r, kind);
        run_and_judge(r);
        return schedule_free(r);
}

int sim_failover_run_event(uint64_t seed, unsigned members, bool trace)
{
        struct schedule *r = schedule_for_event(seed, members, "--event-seed", trace);

        /* Few surroundings can prove that an owner does not forward, so that event needs more seeds than the others. */
        return run_single_event(r, seed % 16 == 15 ? EVENT_NO_FORWARDING : event_pick(r));
}

/* Returns the first seed, starting with @seed, whose surroundings suit the event. */
static uint64_t find_seed(
        uint64_t seed, unsigned members, const char *replay_flag, bool (*suits)(const struct schedule *))
{
        for (;; seed += UINT64_C(1) << 32) {
                struct schedule *r = schedule_for_event(seed, members, replay_flag, false);
                const bool is_found = suits(r) || r->failed;

                (void)schedule_free(r);
                if (is_found)
                        return seed;
        }
}

/* Without a gateway there is no route to lose. */
static bool has_gateway(const struct schedule *r)
{
        return !r->cluster.no_gateway;
}

int sim_failover_run_lost_route(uint64_t seed, unsigned members, bool trace)
{
        const char *flag = "--route-seed";
        const uint64_t found = find_seed(seed, members, flag, has_gateway);
        struct schedule *r = schedule_for_event(found, members, flag, trace);

        /* The standbys must know the gateway, and they repeat a lost ping to it only after M. */
        schedule_run(r, r->s->now_ms + 2 * SIM_M(r));
        return run_single_event(r, EVENT_LOST_ROUTE);
}

/* A broken standby would keep the VIP for the whole hour, with MetalLB too. */
static bool has_no_broken_node(const struct schedule *r)
{
        return r->broken_node == SIM_NOBODY;
}

int sim_failover_run_long_outage(uint64_t seed, unsigned members, bool trace)
{
        const char *flag = "--long-outage-seed";
        const uint64_t found = find_seed(seed, members, flag, has_no_broken_node);

        return run_single_event(schedule_for_event(found, members, flag, trace), EVENT_LONG_OUTAGE);
}

int sim_failover_run_brief_refusal(uint64_t seed, unsigned members, bool trace)
{
        return run_single_event(
                schedule_for_event(seed, members, "--refusal-seed", trace), EVENT_BRIEF_REFUSAL);
}

static void interrupt_link(struct schedule *r, unsigned node, uint64_t begin_ms, uint64_t duration_ms)
{
        const struct event e = { .kind = EVENT_LINK_DROP,
                .nodes = UINT64_C(1) << node,
                .begin_ms = begin_ms,
                .duration_ms = duration_ms };

        r->events[0] = e;
        r->n_events = 1;
        for (int i = 0; i < 2; i++)
                r->faults[r->n_faults++] = (struct fault){ .kind = i ? FAULT_NO_RX : FAULT_NO_TX,
                        .nodes = e.nodes,
                        .begin_ms = begin_ms,
                        .duration_ms = duration_ms };
}

int sim_failover_run_standby_outage(uint64_t seed, unsigned members, bool trace)
{
        struct schedule *r = schedule_new(seed, members ? members : 3, "--standby-seed", 0x7374616e64, trace);
        const unsigned *ranking = sim_failover_ranking(&r->cluster, 0);
        const unsigned standby = ranking[ranking[0] == r->cluster.clients[0].at];
        const uint64_t duration_ms = 1 + seed * 37 % 3000, begin_ms = draw_begin_ms(r);

        begin_episode(r);
        for (uint64_t i = 0; i < 4; i++)
                interrupt_link(r, standby, begin_ms + i * (duration_ms + 4000), duration_ms);
        r->cluster.clients[0].moves = 0;
        faults_run(r);
        schedule_settle(r, QUIET_MS);
        if (r->cluster.clients[0].moves > 0)
                schedule_fail(r, PROMISED_STAY, 0, "moved %u times", r->cluster.clients[0].moves);
        pauses_check(r);
        return schedule_free(r);
}

/* The nodes must be able to ping each other, and another host. And the model of MetalLB judges the second event only if the first has left
 * each VIP on its elected node, and no node with a failed forwarding check. */
static bool suits_freeze(const struct schedule *r)
{
        const bool can_ping = !r->base_isolated && (!r->cluster.no_gateway || r->cluster.has_neighbor);

        return can_ping && r->cluster.failback_ms != FAILOVER_NO_FAILBACK && has_no_broken_node(r);
}

static bool has_paused_node(const struct sim_failover *cluster)
{
        for (unsigned k = 0; k < cluster->n; k++)
                if (sim_failover_pauses(cluster, k))
                        return true;
        return false;
}

int sim_failover_run_freeze(uint64_t seed, unsigned members, bool trace)
{
        const char *flag = "--freeze-seed";
        const uint64_t found = find_seed(seed, members, flag, suits_freeze);
        struct schedule *r = schedule_for_event(found, members, flag, trace);
        const unsigned owner = r->cluster.clients[0].at;
        bool must_notice;

        plan_single_event(r, EVENT_FREEZE);
        must_notice = promise_notices_freeze(r, 0);
        run_and_judge(r);
        if (must_notice && !sim_failover_pauses(&r->cluster, owner))
                schedule_fail(r, TRUE_PAUSES, 0, "was on n%u, whose freeze no standby has noticed", owner);
        if (!has_paused_node(&r->cluster))
                return schedule_free(r);
        /* The next event is judged as a single one, so it must not follow the pause as if the link flapped. */
        schedule_run(r, r->s->now_ms + PAUSE_GAP_MS);
        return run_single_event(r, seed % 2 ? EVENT_FREEZE : event_pick(r));
}

int sim_failover_run_flapping(uint64_t seed, unsigned members, bool trace)
{
        const char *flag = "--flap-seed";
        const bool freezes_first = seed % 2;
        const uint64_t found =
                find_seed(seed, members, flag, freezes_first ? suits_freeze : has_no_broken_node);
        struct schedule *r = schedule_for_event(found, members, flag, trace);

        if (freezes_first) {
                plan_single_event(r, EVENT_FREEZE);
                run_and_judge(r);
                schedule_run(r, r->s->now_ms + 2 * SIM_M(r) + schedule_below(r, PAUSE_GAP_MS));
        }
        plan_single_event(r, EVENT_FLAPPING);
        r->metallb.probe_ms = promise_leaves_flapping_node(r) ? METALLB_PROBE_MS : 0;
        run_and_judge(r);
        return schedule_free(r);
}

/* ---- A revert to a snapshot ---- */

static bool has_lost_a_candidate(const struct sim_failover *cluster)
{
        for (unsigned k = 0; k < cluster->n; k++)
                for (const struct failover_peer *p = cluster->members[k]->failover->peers; p; p = p->hh.next)
                        if (p->n_slots > 0 && p->contact == CONTACT_LOST)
                                return true;
        return false;
}

/* A lost packet can interrupt the contact for a moment, so most samples must show it. */
static void expect_cooperation(struct schedule *r)
{
        enum { SAMPLES = 20, SAMPLE_GAP_MS = 250 };
        unsigned n_lost = 0;

        for (unsigned vip = 0; vip < r->cluster.n_vips; vip++)
                if (r->since_ms[vip][SINGLE_OWNER] != 0)
                        schedule_fail(r, SINGLE_OWNER, vip, "still has two owners");
        for (unsigned i = 0; i < SAMPLES; i++) {
                n_lost += has_lost_a_candidate(&r->cluster);
                schedule_run(r, r->s->now_ms + SAMPLE_GAP_MS);
        }
        if (n_lost > SAMPLES / 2)
                schedule_fail(r, IN_CONTACT, 0, "has candidates that do not hear each other");
}

/* Runs the time that the revert undoes. It has an event that ends, or a change in the API that lasts, or neither. */
static void run_lost_time(struct schedule *r, unsigned node)
{
        const uint64_t kind = schedule_below(r, 4);

        if (kind == 0) {
                (void)event_plan(r, event_pick(r), draw_begin_ms(r));
                faults_run(r);
                schedule_settle(r, QUIET_MS);
        } else if (kind < 3) {
                r->faults[r->n_faults++] =
                        (struct fault){ .kind = kind == 1 ? FAULT_EXCLUSION : FAULT_PREFERENCE,
                                .nodes = UINT64_C(1) << (kind == 1 ? node : schedule_below(r, r->cluster.n)),
                                .n_changes = 1 };
                faults_apply(r);
        }
        schedule_run(r, r->s->now_ms + 1 + schedule_below(r, schedule_one_in(r, 4) ? 2000 : 100000));
}

/* The same seed gives the same cluster, so a second one that stops earlier is the snapshot. */
int sim_failover_run_revert(uint64_t seed, unsigned members, bool trace)
{
        const unsigned n = members ? members : draw_members(seed, false);
        struct schedule *snapshot = schedule_new(seed, n, "--revert-seed", 0x726576657274, false);
        struct schedule *r = schedule_new(seed, n, "--revert-seed", 0x726576657274, trace);
        const unsigned node = (unsigned)schedule_below(r, n);

        run_lost_time(r, node);
        if (!r->failed) {
                if (trace)
                        printf("%8.3f -- revert of n%u\n", (double)r->s->now_ms / 1000, node);
                sim_failover_revert(&r->cluster, &snapshot->cluster, node);
                r->changed_ms = r->s->now_ms;
                schedule_run(r, r->s->now_ms + REVERT_MS);
                expect_cooperation(r);
        }
        r->n_faults = 0;
        faults_apply(r);
        schedule_settle(r, QUIET_MS);
        (void)schedule_free(snapshot);
        return schedule_free(r);
}

/* ---- Overlapping events ---- */

static void run_overlapping_events(struct schedule *r, uint64_t n)
{
        uint64_t at_ms = draw_begin_ms(r);

        begin_episode(r);
        while (n-- > 0) {
                const struct event *e = event_plan(r, event_pick(r), at_ms);

                at_ms += schedule_below(r, schedule_one_in(r, 2) ? 2 * SIM_T(r) : e->duration_ms);
        }
        faults_run(r);
        schedule_settle(r, QUIET_MS);
}

static void set_api_outage(struct schedule *r, bool on)
{
        if (r->s->trace)
                printf("%8.3f -- %s of API outage\n", (double)r->s->now_ms / 1000, on ? "begin" : "end");
        r->api_outage = on;
        faults_apply(r);
}

/* While the API server is down, a speaker restarts from its state file, and later a node loses power. */
static void run_api_outage(struct schedule *r)
{
        const enum event_kind kinds[] = { schedule_one_in(r, 2) ? EVENT_CRASH : EVENT_LIVENESS_PROBE,
                EVENT_POWER_LOSS };

        begin_episode(r);
        set_api_outage(r, true);
        for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
                (void)event_plan(r, kinds[i], draw_begin_ms(r));
                faults_run(r);
                schedule_run(r, r->s->now_ms + WARM_START_WAIT_MS + 3 * SIM_M(r));
        }
        set_api_outage(r, false);
        schedule_settle(r, QUIET_MS);
}

int sim_failover_run_schedule(uint64_t seed, unsigned members, bool trace)
{
        const unsigned n = members ? members : draw_members(seed, true);
        const bool large = n >= SIM_FAILOVER_LARGE;
        struct schedule *r = schedule_new(seed, n, "--failover-seed", 0x64757479, trace);

        for (int i = !large && schedule_one_in(r, 4) ? 2 : 1; i > 0 && !r->failed; i--)
                if (schedule_one_in(r, 16))
                        run_api_outage(r);
                else
                        run_overlapping_events(r, large ? 1 : 2 + schedule_below(r, EVENTS_MAX - 1));
        return schedule_free(r);
}
