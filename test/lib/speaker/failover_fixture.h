/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover_fixture - simulates a few nodes that run speaker/failover/failover.h, with a simulated LAN,
 * memberlist cluster and clock. The fixture pings the peers that each node selects, declares an unreachable
 * node dead after five seconds, and delivers probes, replies and announcements after one millisecond. For
 * each VIP, the fixture measures how long no node answered and how long two nodes on one LAN answered.
 *
 * A legacy node models MetalLB's Go speaker. Such a node advertises no metadata and ignores LAN traffic. The
 * node answers for every VIP for which it is the first alive candidate, and both starts and stops with a
 * delay. After leaving the cluster it keeps answering until its process exits. Double answers by two legacy
 * nodes are not measured. */
#include "speaker/failover/failover.h"

#define FAILOVER_FIXTURE_NODES 8
#define FAILOVER_FIXTURE_VIPS  64

struct failover_fixture_node {
        struct failover *failover; /* NULL if the node's speaker is not running. */
        struct desired *set;
        bool stopped; /* The process is suspended. */
        bool no_carrier; /* The node's link has no carrier. */
        bool dampened; /* The carrier is back, but the link is still dampened. */
        /* The node believes that its Node is excluded. Takes effect with the next
         * failover_fixture_set_candidates(). */
        bool ineligible;
        bool other_subnet; /* The node's link is on a different subnet. */
        bool legacy; /* The node is a legacy speaker. Its failover state machine exists but is unused. */
        bool answering
                [FAILOVER_FIXTURE_VIPS]; /* Legacy nodes: whether the node answers for each VIP, by index in its set. */
        /* Legacy nodes: when the node acts on a changed election result for each VIP; 0 if there is no
         * change. */
        uint64_t elected_ms[FAILOVER_FIXTURE_VIPS];
        uint64_t announced_ms[FAILOVER_FIXTURE_VIPS];
        /* Time from which other nodes have received the node's leave message; 0 if none was sent. */
        uint64_t left_ms;
        /* Nodes with the same number can reach each other, on the LAN and by gossip respectively. */
        int lan, gossip_partition;
        uint8_t mac[6];
        struct failover_flags advertised_flags;
        /* Time at which the other nodes learn the node's flags; 0 if they are up to date. */
        uint64_t flags_ms;
        unsigned missed[FAILOVER_FIXTURE_NODES]; /* Number of pings missed by each peer. */
        /* The peers that this node pings. The node does not notice when any other peer recovers. */
        bool fast_pinged[FAILOVER_FIXTURE_NODES];
        /* Time since which each peer has been unreachable; 0 if the peer is reachable. */
        uint64_t lost_ms[FAILOVER_FIXTURE_NODES];
        bool dead[FAILOVER_FIXTURE_NODES]; /* The peers that this node considers dead. */
        unsigned acquired[FAILOVER_N_CAUSES], lost[FAILOVER_N_CAUSES], blocked, handovers_delayed, conflicts,
                reassigned;
        unsigned reannounced; /* Number of repeated announcements of VIPs that the node already owned. */
        unsigned conflicts_while_active; /* Number of conflict events after which the node kept answering. */
        unsigned foreign_claims; /* Number of claims that were attributed to a foreign host. */
        uint32_t detected_ms, probed_ms; /* Timings from the last takeover event. */
        uint32_t handover_ms; /* Timing from the last loss event. */
};

struct failover_fixture_message {
        uint64_t at_ms;
        int to, from; /* Node indexes. from == -1 means the foreign host. */
        struct ip ip;
        enum { FAILOVER_FIXTURE_CLAIM, FAILOVER_FIXTURE_PROBE } type;
};

struct failover_fixture {
        struct failover_fixture_node nodes[FAILOVER_FIXTURE_NODES];
        size_t n;
        uint64_t now_ms;
        struct failover_conf
                conf; /* Configuration for nodes that start later. The fixture sets the callbacks. */
        struct candidate_list_table
                candidate_lists; /* Interned candidate lists, shared as in the control loop. */
        /* The VIPs that are measured: the VIPs passed to failover_fixture_init(). */
        struct desired *measured;
        const char *candidates; /* The candidates of each VIP, such as "10.0.0.1=n0,n1 10.0.0.2=n1,n0". */
        uint64_t legacy_delay_ms; /* Time that legacy nodes take to act on a change. */
        const char *foreign_ip; /* An IP address that a foreign host answers for; NULL if none. */
        int foreign_lan;
        bool start_without_set; /* Nodes that start receive no desired set. */
        /* failover_fixture_set_candidates() sends partial sets, except at startup and to legacy nodes. */
        bool partial;
        bool proxy; /* A proxy answers broadcast requests on behalf of node n0, whether or not n0 is alive. */
        struct failover_fixture_message *queue;
        size_t n_queue, cap_queue;
        /* Time without an owner, and time with two owners, since the last failover_fixture_measure(). */
        uint64_t silent_ms[FAILOVER_FIXTURE_VIPS], double_ms[FAILOVER_FIXTURE_VIPS];
        unsigned n_probes;
};

/* Initializes @n nodes without starting them. The defaults are memberlist enabled, quick probes and no
 * failback delay. */
void failover_fixture_init(struct failover_fixture *w, size_t n, const char *candidates);
/* Sets up three nodes and runs them for one second, so that each VIP is owned by its first candidate. Then
 * starts measuring. */
void failover_fixture_start_three(struct failover_fixture *w, const char *candidates);
void failover_fixture_fini(struct failover_fixture *w);
/* Starts the speaker of node @i. The speaker knows the members at once, and gets its desired set unless
 * start_without_set is set. */
void failover_fixture_start(struct failover_fixture *w, size_t i);
void failover_fixture_kill(struct failover_fixture *w, size_t i);
void failover_fixture_stop(
        struct failover_fixture *w, size_t i, bool stopped); /* Simulates SIGSTOP or SIGCONT. */
/* Simulates SIGTERM: the node hands its VIPs over, and the process keeps running. */
void failover_fixture_leave(struct failover_fixture *w, size_t i);
void failover_fixture_send_leave(struct failover_fixture *w,
        size_t i); /* Sends the memberlist leave message. The process keeps running. */
void failover_fixture_set_candidates(struct failover_fixture *w, size_t i,
        const char *candidates); /* Gives node @i new candidate lists. */
void failover_fixture_set_link(struct failover_fixture *w, size_t i, bool up);
void failover_fixture_run(struct failover_fixture *w, uint64_t ms);
void failover_fixture_measure(struct failover_fixture *w); /* Restarts the measurements. */

bool failover_fixture_answers(const struct failover_fixture *w, size_t i, const char *ip);
/* Returns the node that answers for @ip on @lan; -1 if no node does, and -2 if several nodes do. */
int failover_fixture_owner(const struct failover_fixture *w, const char *ip, int lan);
