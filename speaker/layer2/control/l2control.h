/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* l2control - layer 2 as an announcer of the control loop (speaker/control/announcer.h). It runs the elections,
 * publishes desired sets to the dataplane thread, and reports what that thread does.
 *
 * Nothing is elected until the caches are complete and the memberlist members are known. If the API server is
 * unreachable at startup, warm_start.h covers that period. */
#include "speaker/control/announcer.h"
#include "speaker/layer2/dataplane/thread.h"
#include "speaker/layer2/shared/desired.h"

struct l2control;

struct l2control_conf { /* Copied by l2control_new(). The strings are borrowed. */
        bool probes; /* --conflict-probe is not off. */
        bool any_subnet; /* --require-subnet=off; used only for the node report. */
        enum failover_forwarding_mode forwarding; /* --forwarding-check; used only for the node report. */
        bool is_selftest_off; /* --self-test-interval=0; used only for the node report. */
        bool report_dead_nodes; /* --report-dead-nodes; see node_watch.h, also for the next two fields. */
        uint32_t failover_ms;
        uint16_t memberlist_port;
        const char *state_file_path; /* Path of the state file; see warm_start_conf.path. */
        /* Why layer 2 cannot work at all, as the readiness message; nullptr if it can. */
        const char *unusable;
        /* Memberlist is enabled: the dataplane thread reports which nodes are alive (DATAPLANE_MEMBERS), and
         * each desired VIP has a candidate list. Otherwise every Node must run a speaker. */
        bool use_memberlist;
        const char *ml_labels; /* Label selector of the speaker Pods; used only with memberlist. */
        enum ip_family memberlist_family;
        bool awaits_successor; /* The VIPs stay on this node while its Pod is replaced. */

        /* Each callback stands for a function of the dataplane thread. */
        void (*publish)(void *ctx, struct desired *d); /* dataplane_publish() */
        void (*on_synced)(void *ctx); /* dataplane_join(); called only with memberlist. */
        /* dataplane_set_peers() */
        void (*on_peers)(void *ctx, const struct ip *ips, size_t n, size_t n_starting);
        void (*on_nodes)(void *ctx, const struct node_macs_address *v, size_t n); /* dataplane_set_nodes() */
        void (*on_api_checked)(void *ctx, bool reachable); /* dataplane_report_api() */
        /* dataplane_report_pod() */
        void (*on_pod)(void *ctx, const char *node, const struct failover_pod *pod);
        void (*on_successor)(void *ctx, bool is_expected); /* dataplane_leave() */
        void *ctx;
};

struct l2control *l2control_new(const struct l2control_conf *conf);
struct l2control *l2control_free(struct l2control *l); /* Call this after the control loop has closed. */
struct control_announcer l2control_announcer(struct l2control *l); /* For control_conf.announcers. */
/* Handles an event from the dataplane thread. Does nothing unless the announcer is open. */
void l2control_on_dataplane_event(struct l2control *l, const struct dataplane_event *ev);
