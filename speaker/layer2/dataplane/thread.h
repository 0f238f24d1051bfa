/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* thread - the dataplane thread, which is the speaker's second thread. It runs its own libuv loop, and owns
 * all packet sockets, the link table, the announcement timers and memberlist. It holds the desired set, and
 * alone decides which VIPs to answer for at each moment.
 *
 * The control loop publishes desired sets to the thread and receives events back. No other state is shared,
 * and no handler takes a lock that the other thread can hold for long. A relist of 10,000 objects in the
 * control loop therefore delays no ARP or NDP reply.
 *
 * All functions below must be called on the thread that runs the control loop. dataplane_join(),
 * dataplane_set_peers(), dataplane_set_nodes() and dataplane_set_keys() must not be called after dataplane_close(). */
#include <uv.h>

#include "common/base/err.h"
#include "common/runtime/metrics.h"
#include "speaker/layer2/failover/failover.h"
#include "speaker/layer2/failover/selftest.h"
#include "speaker/layer2/memberlist/transport.h"
#include "speaker/layer2/net/node_macs.h"
#include "speaker/layer2/shared/link_state.h"
#include "speaker/layer2/shared/node_meta.h"

struct dataplane;

enum dataplane_event_type {
        DATAPLANE_LINKS, /* The interfaces that the dataplane uses changed. Sets links and n_links. */
        /* Probes for VIPs with probe_first finished. Sets probe_results and n_probe_results. */
        DATAPLANE_PROBE_RESULTS,
        /* The failover state machine emitted an event. Sets failover. All such events are delivered, in
         * order. */
        DATAPLANE_FAILOVER,
        DATAPLANE_MEMBERS, /* The cluster was joined, or its members changed. Sets members and n_members. */
        DATAPLANE_NODE_STATUS, /* This node's status changed. Sets node_status. */
        DATAPLANE_LEFT, /* The handover started by dataplane_leave() has finished. */
        /* A problem that the operator should see, such as a socket that cannot be opened. Sets message. */
        DATAPLANE_WARNING,
        /* Failover must know whether the API server is reachable. The control loop sends one request and calls
         * dataplane_report_api() within about a second. */
        DATAPLANE_CHECK_API,
        /* Failover must know the state of a node's speaker Pod. Sets node. If the control loop can read that Pod, it
         * calls dataplane_report_pod(). */
        DATAPLANE_READ_POD,
};

/* The probe result for a VIP that was restored from the state file (desired_vip.probe_first). */
struct dataplane_probe_result {
        struct ip ip;
        /* If true, another host has the address and this node does not answer. If false, this node now
         * announces the VIP. */
        bool answered;
        uint8_t mac[6]; /* MAC address of the other host. */
};

struct dataplane_member { /* One member of the memberlist cluster. */
        const char *name; /* The Node's name. */
        struct ip ip;
        bool alive; /* Also true for a suspect member. */
        /* The member is not alive, but it owns a VIP and its speaker is expected back. It must stay in the
         * candidate lists for as long as the API allows. */
        bool awaited;
        bool self;
        bool suspect, left; /* A member that is neither alive nor has left is dead. */
        bool native; /* The member runs metallb-c rather than MetalLB's Go speaker. */
        const uint8_t *meta; /* Encoded metadata; see node_meta_decode(). */
        size_t n_meta;
};

/* Returns whether this speaker uses spread groups, which it does if all live members state that they do. */
static inline enum node_meta_spread dataplane_members_spread(const struct dataplane_member *members, size_t n)
{
        enum node_meta_spread own = NODE_META_SPREAD_OFF, limit = NODE_META_SPREAD_ON;

        for (const struct dataplane_member *m = members; n > 0; m++, n--) {
                if (m->self)
                        own = node_meta_get_spread(m->meta, m->n_meta);
                else if (m->alive && node_meta_get_spread(m->meta, m->n_meta) != NODE_META_SPREAD_ON)
                        limit = NODE_META_SPREAD_WAITING;
        }
        return MIN(own, limit);
}

constexpr int DATAPLANE_STATUS_MAX = 64; /* Longer lists in the node status are truncated. */

struct dataplane_node_status {
        bool joined; /* The membership is known: another speaker was reached, or every speaker was tried. */
        bool leaving;
        /* End of the failback delay, during which this node takes no VIP from other nodes. In milliseconds of
         * uv_hrtime(); 0 if no delay is running, UINT64_MAX with --failback-delay=never. */
        uint64_t failback_until_ms;
        struct failover_pause pause; /* In milliseconds of uv_hrtime(). */
        /* At most 256 VIPs that this node would own, but for which another host answers. An entry's node is
         * "" if that host is not a known speaker. */
        const struct failover_blocked_vip *blocked;
        size_t n_blocked;
        /* Self-test failures for VIPs of other nodes. */
        struct selftest_failure failures[SELFTEST_FAILURES_MAX];
        size_t n_failures;
        /* VIPs for which this node is a candidate but is not fit. */
        struct failover_fitness_entry unfit[DATAPLANE_STATUS_MAX];
        size_t n_unfit;
        /* VIPs whose owner this node checks, but which have never answered a SYN of the forwarding check. */
        struct ip unchecked[DATAPLANE_STATUS_MAX];
        size_t n_unchecked;
        /* One VIP for each peer, LAN and address family with a recent FAILOVER_EVENT_UNPROVEN_FAILURE. */
        struct ip unproven[DATAPLANE_STATUS_MAX];
        size_t n_unproven;
};

struct dataplane_event {
        enum dataplane_event_type type;
        const struct failover_event *failover;
        const struct dataplane_member *members;
        size_t n_members;
        const struct dataplane_node_status *node_status;
        const struct link_state_iface *links;
        size_t n_links;
        const struct dataplane_probe_result *probe_results;
        size_t n_probe_results;
        const char *message;
        const char *node;
};

/* Copied by dataplane_new(). A field that is zero gets the default shown in brackets. */
struct dataplane_conf {
        /* Path of a YAML file with the key announcedInterfacesToExclude, which is re-read when it changes. If
         * the file is missing, no interface is excluded. If permission to read the file is denied, a default
         * list is used and a warning is issued. */
        const char *exclude_file;
        uint32_t refresh_ms; /* Interval between periodic announcements [30000]; UINT32_MAX disables them. */
        /* Limit on unsolicited frames per second, over all VIPs [500]; see net/announce.h. */
        uint32_t max_frames_s;
        uint32_t announce_rate; /* --announce-rate; 0 means no strict limit. */
        uint32_t max_sender_s; /* Limit on replies per second to one sender [10000]. */
        struct metrics *reg; /* May be nullptr. */
        const char *node; /* This node's name, as it appears in candidate lists. The string is borrowed. */
        /* Memberlist settings, which are copied. nullptr disables memberlist, and every node then counts as
         * alive. */
        const struct memberlist_conf *gossip;
        bool require_subnet;
        bool spread_groups; /* --spread-groups */
        enum failover_policy policy;
        unsigned probes; /* Number of conflict probes before the first use of a VIP; 0 disables them. */
        uint32_t probe_gap_ms, failback_ms, initial_failback_ms; /* See failover_conf. */
        uint32_t failover_ms; /* --failover-time-ms [FAILOVER_TIME_MS] */
        uint32_t restart_grace_ms; /* --restart-grace; 0 hands VIPs over when the speaker stops. */
        enum failover_forwarding_mode forwarding;
        /* Interval at which the self-test (failover/selftest.h) probes each VIP of another node; 0 disables
         * the self-test. */
        uint32_t selftest_ms;
        uint32_t heartbeat_ms; /* Interval between checks that the thread is responsive [5000]. */
        /* Called on the control loop's thread. The pointers in @ev are valid only during the call. */
        void (*on_event)(void *ctx, const struct dataplane_event *ev);
        void *ctx;
};

/* Reads the exclusion file and starts the thread. If the file exists but is invalid, fails with a message in
 * @e. */
int dataplane_new(struct dataplane **ret, uv_loop_t *control, const struct dataplane_conf *conf,
        struct err *e) MUST_CHECK;
/* Publishes the next desired set, and takes ownership of @d. Never blocks. A set is full or partial (see
 * shared/desired.h). A full set replaces earlier sets that the thread has not applied yet. */
void dataplane_publish(struct dataplane *dp, struct desired *d);
/* Starts joining the memberlist cluster. Call when the first lists are complete; membership_join() explains
 * why. The first desired set, even one restored from the state file, also starts the join. */
void dataplane_join(struct dataplane *dp);
/* Sets the IP addresses of the other speakers' Pods; @peers is copied. The speakers of the first @n_starting
 * are about to start (join_wait.h). Has no effect if memberlist is disabled. */
void dataplane_set_peers(struct dataplane *dp, const struct ip *peers, size_t n, size_t n_starting);
/* Sets the addresses by which Nodes without a speaker are recognized (net/node_macs.h); @v is copied. */
void dataplane_set_nodes(struct dataplane *dp, const struct node_macs_address *v, size_t n);
/* Replaces the memberlist encryption keys. */
void dataplane_set_keys(struct dataplane *dp, const struct keyring *keys);
/* Reports the result of the check that DATAPLANE_CHECK_API asked for. */
void dataplane_report_api(struct dataplane *dp, bool reachable);
/* Reports the Pod that DATAPLANE_READ_POD asked for. */
void dataplane_report_pod(struct dataplane *dp, const char *node, const struct failover_pod *pod);
/* Prepares for the speaker's exit. If @has_successor is true, other nodes may answer for this node's VIPs until the
 * next speaker runs. Otherwise they take the VIPs over. DATAPLANE_LEFT is delivered when they do either, or after
 * about one second. */
void dataplane_leave(struct dataplane *dp, bool has_successor);
/* False if the thread has missed six heartbeats (the checks made every heartbeat_ms) in a row. The control
 * loop counts the heartbeats, so time in which both threads were stalled does not count, as when the process
 * was stopped or the machine was suspended or overloaded. */
bool dataplane_is_alive(const struct dataplane *dp);
/* Withdraws all VIPs and stops the thread. Asynchronous: calls @closed on the control loop when done. */
void dataplane_close(struct dataplane *dp, void (*closed)(void *ctx), void *ctx);
