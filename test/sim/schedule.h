/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* schedule - one run of the failover simulator: a cluster in random surroundings, and the events that hit it.
 *
 * An event is something that an operator would name, such as a reboot. It consists of faults, each of which changes one
 * thing for a time. An episode starts in a settled cluster, has one event or several overlapping ones, and ends when the
 * cluster has settled again.
 *
 *   surroundings.c  draws the settings, the network and the Services
 *   events.c        plans the faults of an event
 *   faults.c        applies the faults
 *   invariants.c    checks every episode
 *   judge.c         compares a single event with the model of MetalLB (metallb.h)
 *   minutes.c       does the same for each minute of a flapping link
 *   pauses.c        knows which nodes have paused, and checks what their speakers believe
 *   promises.c      says where the manual promises more than MetalLB does */
#include "test/sim/metallb.h"

/* The timings of docs/development/failover-protocol.md. They are repeated here, so that a change in the speaker is noticed. */
#define SIM_T(r)         ((uint64_t)(r)->cluster.failover_ms)
#define SIM_M(r)         MAX(SIM_T(r), 5000)
#define SIM_HEARTBEAT(r) (SIM_T(r) / 7)
#define SIM_ROUND(r)     (SIM_T(r) / 16)

enum fault_kind {
        FAULT_NO_POWER,
        FAULT_SIGKILL,
        FAULT_SIGTERM,
        FAULT_SIGSTOP,
        FAULT_POD_DELETED, /* The speaker's Pod. */
        FAULT_NO_KUBELET,
        FAULT_NO_CARRIER,
        FAULT_NO_ADDRESS,
        FAULT_NO_DEFAULT_ROUTE,
        FAULT_NO_TX, /* The link to the LAN drops frames, but keeps its carrier. */
        FAULT_NO_RX,
        FAULT_NO_MANAGEMENT,
        FAULT_NO_FORWARDING,
        FAULT_NO_API,
        FAULT_LAN_PARTITION,
        FAULT_MANAGEMENT_PARTITION,
        FAULT_LATENCY, /* `value` is in milliseconds. */
        FAULT_API_LAG, /* `value` is in milliseconds. */
        FAULT_PODS, /* `value` is the state of the Pods of `services`. */
        FAULT_PODS_ADDED,
        FAULT_PODS_REMOVED,
        FAULT_GOSSIP_CUT, /* `value` is 0 for both directions, 1 for outgoing, 2 for incoming. */
        FAULT_ISOLATED_PORTS,
        FAULT_LOSS,
        FAULT_ROUTER_DOWN,
        FAULT_API_DOWN,
        FAULT_CORDON,
        FAULT_EXCLUSION,
        FAULT_PREFERENCE,
        FAULT_DELETION, /* The VIPs of `services` are deleted, and are new when the fault ends. */
        N_FAULT_KINDS
};

struct fault {
        enum fault_kind kind;
        uint64_t nodes; /* Node k is affected if bit k % 64 is set. */
        bool gateway_port, neighbor; /* These hosts are affected too. */
        unsigned services, value;
        uint64_t begin_ms, duration_ms;
        /* Number of times that the fault comes back, each after a pause of `duration_ms`. */
        unsigned repeats;
        unsigned n_changes; /* How often the fault has begun or ended. It is active while this is odd. */
        int cut;
};

enum event_kind {
        EVENT_POWER_LOSS,
        EVENT_REBOOT,
        EVENT_HANG,
        EVENT_CRASH,
        EVENT_PAUSE,
        EVENT_LIVENESS_PROBE,
        EVENT_REPLACEMENT,
        EVENT_DRAIN,
        EVENT_ROLLING_UPDATE,
        EVENT_CARRIER_LOSS,
        EVENT_ADDRESS_LOSS,
        EVENT_LINK_DROP,
        EVENT_PARTITION,
        EVENT_HYPERVISOR,
        EVENT_SWITCH_REBOOT,
        EVENT_ISOLATED_PORTS,
        EVENT_GOSSIP_CUT,
        EVENT_MANAGEMENT_DOWN,
        EVENT_NO_FORWARDING,
        EVENT_LATENCY,
        EVENT_LOSS,
        EVENT_ROUTER_DOWN,
        EVENT_API_CUT,
        EVENT_API_DOWN,
        EVENT_EXCLUSION,
        EVENT_PREFERENCE,
        EVENT_DELETION,
        EVENT_OVERLOAD,
        EVENT_POD_FAILURE,
        EVENT_POD_MOVE,
        EVENT_POD_ROLLOUT,
        /* event_pick() does not return the following kinds, which have runs of their own. */
        N_RANDOM_EVENT_KINDS,
        EVENT_LOST_ROUTE = N_RANDOM_EVENT_KINDS,
        EVENT_LONG_OUTAGE,
        EVENT_BRIEF_REFUSAL,
        EVENT_FREEZE,
        EVENT_FLAPPING,
        N_EVENT_KINDS
};

struct event {
        enum event_kind kind;
        uint64_t nodes; /* The node that the event is about, as a mask. */
        uint64_t begin_ms, duration_ms;
};

enum invariant {
        SINGLE_OWNER,
        ANSWERED,
        NO_IDLE_WAIT,
        RIGHT_OWNER,
        NO_LONGER_OUTAGE,
        NO_NEEDLESS_MOVE,
        TRUE_EVENTS,
        PROMISED_TIME,
        PROMISED_STAY,
        IN_CONTACT,
        TRUE_PAUSES,
        NO_WORSE_MINUTE,
        N_INVARIANTS
};

constexpr int EVENTS_MAX = 4;
constexpr int FAULTS_MAX = 64;
constexpr uint64_t NO_PROMISE = UINT64_MAX;

struct outage { /* Sums of the time without service. */
        uint64_t cached_ms, new_ms; /* For the client with a cached address, and for new clients. */
};

constexpr int MINUTE_SAMPLES = 600;

struct minute { /* The sums of a verdict, as they were at regular times in the last minute. */
        uint64_t n_samples;
        struct minute_sample {
                struct outage ours, metallb;
        } samples[MINUTE_SAMPLES];
};

struct verdict { /* What judge.c has seen of one VIP. */
        struct outage ours, metallb;
        struct minute minute;
        bool excused; /* The current outage is a departure that the manual states. */
        unsigned failures; /* How often a node did not serve for T after the client had used it. */
        bool met_broken_node; /* The VIP has had to move on from the node that is always broken. */
        unsigned moves, exempt_moves; /* The moves so far, and those that a departure allows. */
        unsigned at; /* Where the client was at the last observation. */
        uint64_t split_owners; /* The nodes on which MetalLB answers for the VIP behind a partition. */
        unsigned failing; /* The node that the client used, and that does not serve now; or SIM_NOBODY. */
        uint64_t failing_ms; /* Since when; UINT64_MAX once the failure has been counted. */
        uint64_t avoidable_ms; /* Since when clients are not served although a node could; 0 if they are. */
        bool recovered; /* The first such time has ended. */
        uint64_t promised_ms;
        bool promised_stay;
};

struct judge {
        bool active;
        /* Both detect a silent speaker after M. The second has no late watches and no node without the LAN, with which MetalLB may save a move by
         * leaving the VIP unanswered. */
        struct sim_metallb eager[2];
        uint64_t observed_ms;
        struct verdict verdicts[SIM_FAILOVER_VIPS];
};

struct schedule {
        struct sim_failover cluster;
        struct sim *s;
        struct rng rng;
        uint64_t seed;
        const char *replay_flag;

        /* What is wrong with the surroundings all the time. */
        unsigned base_loss;
        bool base_isolated;
        unsigned broken_node; /* A standby that lacks the LAN or the NAT rules; or SIM_NOBODY. */
        struct sim_host broken_host;
        bool api_outage; /* The API server is down for the whole episode. */

        struct event events[EVENTS_MAX];
        size_t n_events;
        struct fault faults[FAULTS_MAX];
        size_t n_faults;
        uint64_t changed_ms; /* When a fault last began or ended. */

        struct sim_metallb metallb; /* Detects a silent speaker after 7 s. */
        struct judge judge;
        /* For each VIP: since when each invariant's condition has been violated; 0 if it holds. */
        uint64_t since_ms[SIM_FAILOVER_VIPS][RIGHT_OWNER];
        /* Where our client and MetalLB's were last printed to be. */
        unsigned traced_at[SIM_FAILOVER_VIPS][2];
        bool failed;
};

static inline uint64_t schedule_below(struct schedule *r, uint64_t n)
{
        return rng_below(&r->rng, n);
}

static inline bool schedule_one_in(struct schedule *r, unsigned n)
{
        return schedule_below(r, n) == 0;
}

/* The time for four round trips: to get a fresh stamp, to make an offer, to accept it, and to confirm it. */
static inline uint64_t schedule_round_trips_ms(const struct schedule *r)
{
        return 8 * r->s->delay_max + 4;
}

/* The same with retransmissions, each of which comes within a second. */
static inline uint64_t schedule_network_ms(const struct schedule *r)
{
        return schedule_round_trips_ms(r) + (r->s->loss || r->s->late ? 2000 + SIM_T(r) : 0);
}

/* A speaker that asks at intervals cannot tell exactly when a silence began and ended. */
static inline uint64_t schedule_resolution_ms(const struct schedule *r)
{
        return SIM_HEARTBEAT(r) + SIM_ROUND(r) + schedule_round_trips_ms(r) +
                (r->s->loss || r->s->late ? SIM_T(r) / 4 : 0);
}

/* ---- surroundings.c ---- */

/* Creates a cluster of @n members. */
void surroundings_create(struct schedule *r, unsigned n, bool trace);

/* ---- events.c ---- */

enum event_kind event_pick(struct schedule *r);
/* Adds an event and its faults to the episode. Returns the event. */
const struct event *event_plan(struct schedule *r, enum event_kind kind, uint64_t begin_ms);
const char *event_name(enum event_kind kind);

/* ---- faults.c ---- */

/* Derives the state of the network, of the API and of each host from the faults that are active. */
void faults_apply(struct schedule *r);
/* Runs the cluster until the last fault has ended, or until the first violation. */
void faults_run(struct schedule *r);
bool faults_include(const struct schedule *r, enum fault_kind kind);

/* ---- invariants.c ---- */

void schedule_fail(struct schedule *r, enum invariant which, unsigned vip, const char *fmt, ...)
        PRINTF_LIKE(4, 5);
/* Runs the cluster until @until_ms or the first violation. */
void schedule_run(struct schedule *r, uint64_t until_ms);
/* Call before and after changing the faults. */
void schedule_observe(struct schedule *r);
/* Runs until the right node has owned each VIP, with nothing pending, for @quiet_ms. */
void schedule_settle(struct schedule *r, uint64_t quiet_ms);
/* True if the speaker of node @k runs and could take the VIP, and its node carries traffic. */
bool schedule_is_fit(const struct schedule *r, unsigned k, unsigned vip);

/* ---- judge.c ---- */

void judge_begin(struct schedule *r); /* Call after planning the event. */
void judge_add_time(struct schedule *r); /* Call before the clients are updated. */
void judge_observe(struct schedule *r); /* Call after the clients have been updated. */
void judge_end(struct schedule *r);
/* True if the client is not served because of a departure from MetalLB that docs/differences.md states. */
bool judge_is_departure(const struct schedule *r, unsigned vip);

/* ---- minutes.c ---- */

/* Call after adding to the sums of the VIP's verdict. */
void minutes_check(struct schedule *r, unsigned vip);

/* ---- pauses.c ---- */

void pauses_observe(struct schedule *r); /* Call after changing the faults. */
/* Fails if a speaker believes that its node pauses, although that node has not. */
void pauses_check(struct schedule *r);

/* ---- promises.c ---- */

/* True if the standbys can prove the owner of the VIP down, and so notice a freeze. */
bool promise_notices_freeze(const struct schedule *r, unsigned vip);
/* True if the standbys can prove a node down in each outage for which MetalLB would suspect it. */
bool promise_leaves_flapping_node(const struct schedule *r);
/* Returns how soon the clients of the VIP are served again after the event begins, or NO_PROMISE. */
uint64_t promise_time_ms(const struct schedule *r, unsigned vip);
bool promise_stay(const struct schedule *r, unsigned vip); /* True if the event must not move the VIP. */
