/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* schedule - one random fault schedule of the failover simulator. failover_round.c plans and applies the
 * faults, and invariants.c checks the cluster meanwhile.
 *
 * A schedule is a series of episodes. Each episode starts in a settled cluster, has one fault or several
 * overlapping ones, and ends when the cluster has settled again. */
#include "test/sim/failover.h"

enum fault_kind {
        POWER_LOSS,
        KILL,
        TERMINATE,
        DRAIN, /* SIGTERM on a cordoned node. */
        PAUSE,
        CARRIER_LOSS,
        LINK_DROP, /* The link to the LAN drops frames in one or both directions, but keeps its carrier. */
        LAN_PARTITION,
        ISOLATED_PORTS,
        GOSSIP_CUT,
        MANAGEMENT_DOWN,
        NO_FORWARDING,
        LATENCY,
        LOSS,
        API_CUT,
        API_DOWN,
        EXCLUSION,
        PREFERENCE,
        DELETION, /* The VIP is deleted, and is new when the fault ends. */
        N_FAULT_KINDS
};

static inline const char *schedule_fault_name(enum fault_kind kind)
{
        static const char *const names[N_FAULT_KINDS] = { "power loss", "kill", "terminate", "drain", "pause",
                "carrier loss", "link drop", "LAN partition", "isolated ports", "gossip cut",
                "management down", "no forwarding", "latency", "loss", "API cut", "API down", "exclusion",
                "preference", "deletion" };

        return names[kind];
}

struct fault {
        enum fault_kind kind;
        uint64_t nodes; /* Node k is affected if bit k % 64 is set. For DELETION the bits stand for VIPs. */
        uint64_t begin_ms, duration_ms;
        unsigned
                repeats; /* Number of times that the fault comes back, each after a pause of `duration_ms`. */
        unsigned direction; /* For LINK_DROP and GOSSIP_CUT: 0 for both, 1 for outgoing, 2 for incoming. */
        /* For a change in the API: the nodes that learn of it `late_ms` later, or (with 0) are cut off. */
        uint64_t late_nodes;
        unsigned late_ms;
        unsigned n_changes; /* How often the fault has begun or ended. It is active while this is odd. */
        int cut;
};

enum invariant { SINGLE_OWNER, ANSWERED, SERVED, NO_IDLE_WAIT, STABLE, N_INVARIANTS };

#define FAULTS_MAX 4

struct schedule {
        struct sim_failover d;
        struct sim *s;
        struct rng rng;
        uint64_t seed;
        unsigned base_loss;
        bool base_isolated; /* The ports are isolated for the whole schedule. */
        bool api_outage; /* The API server is down for the whole episode. */
        struct fault faults[FAULTS_MAX];
        size_t n_faults; /* 0 while the cluster forms. */
        uint64_t changed_ms; /* When a fault last began or ended. */

        /* For each VIP: since when each invariant's condition has been violated; 0 if it holds. */
        uint64_t since_ms[SIM_FAILOVER_VIPS][N_INVARIANTS];
        uint64_t stale_ms[SIM_FAILOVER_VIPS]; /* Since when the replies differ from the client's cache. */
        unsigned first_owner[SIM_FAILOVER_VIPS]; /* Each VIP's owner at the start of the episode. */
        bool guessed; /* A node had no way to tell whether the owner works, so moves are not limited. */
        bool failed;
};

/* Runs the cluster until @until_ms or the first violation. */
void schedule_run(struct schedule *r, uint64_t until_ms);
/* Call before and after changing the faults. */
void schedule_observe(struct schedule *r);
/* Runs until the right node owns each VIP and nothing is pending, and then checks the number of moves. */
void schedule_settle(struct schedule *r);
