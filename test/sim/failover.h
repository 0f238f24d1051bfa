/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover - runs the failover state machine (speaker/failover/failover.h) on every member of a simulated
 * cluster.
 *
 * It is connected to SWIM in the same way as in speaker/dataplane/membership.c and failover_io.c, and to a
 * simulated LAN for probes, replies and announcements. All members have the same VIPs and candidate lists,
 * with one exception: a node can be excluded from announcing for a while, and each member learns this from
 * the API at a different time. */
#include "speaker/failover/failover.h"
#include "test/sim/sim.h"

#define DUTIES_VIPS     4
#define DUTIES_LANS     4 /* maximum simultaneous LAN partitions */
#define DUTIES_SEGMENTS (1u << DUTIES_LANS)
/* From this size on, the cluster starts fully formed, because so many members would not all join at the same
 * moment. */
#define DUTIES_MANY 100

struct duties_member { /* The failover state of one simulated node. */
        struct duties *all;
        struct failover *duty;
        struct desired *set; /* NULL: the control loop has not published a desired state yet */
        unsigned k;
        struct failover_flags flags;
        bool soon; /* Input has arrived, so tick at the end of this millisecond. */
        uint64_t set_ms; /* when the control loop next publishes the desired state */
        unsigned out; /* this member's view of sim_failover.excluded */
        uint64_t told_ms; /* When that view is updated. UINT64_MAX: it is up to date. */
        uint64_t alive_ms, leaving_ms;
        uint64_t leave_ms; /* Latest time to send the memberlist leave. 0: none is pending. */
        uint64_t again_ms[DUTIES_VIPS]; /* time of the next announcement */
        unsigned announced[DUTIES_VIPS];
};

struct duties {
        struct sim *s;
        unsigned n_vips, n_line;
        unsigned line[DUTIES_VIPS][CANDIDATE_LIST_MAX];
        unsigned out; /* index of the excluded node plus 1; 0: none */
        /* The exclusion is by Node label, which the node also publishes through memberlist. Otherwise it is
         * by L2Advertisement. */
        bool says_out;
        uint32_t failback_ms;
        struct candidate_list_table known; /* candidate lists shared by all members */
        struct rng rng;
        struct duties_member **of; /* one per node; NULL: the node is down */
        bool changed; /* Set when the nodes that answer for a VIP may have changed. The caller clears it. */
        uint64_t taken; /* Counts VIP takeovers by any node. The caller resets it. */
};

/* Needs conf.ctx to be a struct sim_failover and conf.event to be NULL. */
extern const struct sim_layer duties_layer;

/* Creates a cluster of @n members; the caller sets d->failback_ms first. A cluster smaller than
 * SIM_FAILOVER_LARGE forms by joining. Each VIP's candidate list comes from a random permutation of the
 * nodes. */
void duties_init(struct duties *d, unsigned n, unsigned vips, uint64_t seed);
void duties_fini(struct duties *d);
void duties_leave(struct duties *d, unsigned k); /* starts a graceful shutdown, as SIGTERM does */
bool duties_left(const struct duties *d, unsigned k); /* true if the process would exit now */
/* True if node @k is running and answers for the VIP. */
bool duties_answers(const struct duties *d, unsigned k, size_t vip);
/* True if node @k is running, has the candidate lists, is not excluded and is not leaving. */
bool duties_ready(const struct duties *d, unsigned k);
/* Excludes node @k from announcing, or ends the exclusion. Node i learns of it @late_ms after the others if
 * bit i % 64 of @late is set. */
void duties_exclude(struct duties *d, unsigned k, bool out, uint64_t late, uint64_t late_ms);
/* Nodes with the same result share a LAN segment, until the next cut or heal. */
unsigned duties_segment(const struct duties *d, unsigned k);

/* Runs one random fault schedule. Returns 0, or 1 after printing the violated invariant. */
int duties_round(uint64_t seed, unsigned members, bool trace);
unsigned duties_round_members(uint64_t seed);
