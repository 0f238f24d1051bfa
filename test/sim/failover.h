/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover - runs the failover state machine (speaker/failover/failover.h) on every member of a simulated
 * cluster.
 *
 * It is connected to SWIM in the same way as in speaker/dataplane/membership.c and membership_io.c, and to a
 * simulated LAN for probes, replies and announcements. All members have the same VIPs and candidate lists,
 * with one exception: a node can be excluded from announcing for a while, and each member learns this from
 * the API at a different time. */
#include "speaker/failover/failover.h"
#include "test/sim/sim.h"

#define SIM_FAILOVER_VIPS     4
#define SIM_FAILOVER_LAN_CUTS 4 /* maximum simultaneous LAN partitions */
#define SIM_FAILOVER_SEGMENTS (1u << SIM_FAILOVER_LAN_CUTS)
/* From this size on, the cluster starts fully formed, because so many members would not all join at the same
 * moment. */
#define SIM_FAILOVER_LARGE 100

struct sim_failover_member { /* The failover state of one simulated node. */
        struct sim_failover *cluster;
        struct failover *failover;
        struct desired *set; /* NULL: the control loop has not published a desired state yet */
        unsigned k;
        struct failover_flags flags;
        bool tick_pending; /* Input has arrived, so tick at the end of this millisecond. */
        uint64_t publish_ms; /* when the control loop next publishes the desired state */
        unsigned excluded; /* this member's view of sim_failover.excluded */
        uint64_t exclusion_due_ms; /* When that view is updated. UINT64_MAX: it is up to date. */
        uint64_t last_tick_ms, leaving_ms;
        uint64_t leave_ms; /* Latest time to send the memberlist leave. 0: none is pending. */
        uint64_t next_announce_ms[SIM_FAILOVER_VIPS]; /* time of the next announcement */
        unsigned announced[SIM_FAILOVER_VIPS];
};

struct sim_failover {
        struct sim *s;
        unsigned n_vips, n_candidates;
        unsigned candidates[SIM_FAILOVER_VIPS][CANDIDATE_LIST_MAX];
        unsigned excluded; /* index of the excluded node plus 1; 0: none */
        /* The exclusion is by Node label, which the node also publishes through memberlist. Otherwise it is
         * by L2Advertisement. */
        bool excluded_by_label;
        uint32_t failback_ms;
        struct candidate_list_table lists; /* candidate lists shared by all members */
        struct rng rng;
        struct sim_failover_member **members; /* one per node; NULL: the node is down */
        bool changed; /* Set when the nodes that answer for a VIP may have changed. The caller clears it. */
        uint64_t taken; /* Counts VIP takeovers by any node. The caller resets it. */
};

/* Needs conf.ctx to be a struct sim_failover and conf.event to be NULL. */
extern const struct sim_layer sim_failover_layer;

/* Creates a cluster of @n members; the caller sets d->failback_ms first. A cluster smaller than
 * SIM_FAILOVER_LARGE forms by joining. Each VIP's candidate list comes from a random permutation of the
 * nodes. */
void sim_failover_init(struct sim_failover *d, unsigned n, unsigned vips, uint64_t seed);
void sim_failover_fini(struct sim_failover *d);
void sim_failover_leave(struct sim_failover *d, unsigned k); /* starts a graceful shutdown, as SIGTERM does */
/* True if the leaving node @k would exit now. */
bool sim_failover_leave_done(const struct sim_failover *d, unsigned k);
/* True if node @k is running and answers for the VIP. */
bool sim_failover_answers(const struct sim_failover *d, unsigned k, size_t vip);
/* True if node @k is running, has the candidate lists, is not excluded and is not leaving. */
bool sim_failover_ready(const struct sim_failover *d, unsigned k);
/* Excludes node @k from announcing, or ends the exclusion. Node i learns of it @late_ms after the others if
 * bit i % 64 of @late is set. */
void sim_failover_exclude(struct sim_failover *d, unsigned k, bool excluded, uint64_t late, uint64_t late_ms);
/* Nodes with the same result share a LAN segment, until the next cut or heal. */
unsigned sim_failover_segment(const struct sim_failover *d, unsigned k);

/* Runs one random fault schedule. Returns 0, or 1 after printing the violated invariant. */
int sim_failover_run_schedule(uint64_t seed, unsigned members, bool trace);
unsigned sim_failover_schedule_members(uint64_t seed);
