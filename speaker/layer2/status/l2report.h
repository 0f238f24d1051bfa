/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* node_report - builds the report that this node publishes about itself (common/api/nodereport.h).
 *
 * The encoded report is passed to a callback whenever it has changed: two seconds after the change, and at
 * least two seconds after the previous report. When nothing changes, the only activity is a check of the
 * kernel's ARP behavior twice a minute.
 *
 * A change in the memberlist cluster or in kube-proxy's behavior reaches all nodes at the same time. For such
 * changes, each node adds a random delay whose range grows with the number of members. The API server
 * therefore receives about ten reports a second, regardless of the cluster size. */
#include <uv.h>

#include "common/api/nodereport.h"
#include "speaker/layer2/dataplane/thread.h"

struct l2report;

struct l2report_conf { /* The struct is copied. */
        uv_loop_t *loop;
        bool memberlist; /* Memberlist is enabled. */
        bool ignore_exclude_lb; /* --ignore-exclude-lb */
        bool any_subnet; /* --require-subnet=off */
        enum failover_forwarding_mode forwarding; /* --forwarding-check */
        unsigned debounce_ms; /* Delay from a change to the report; 0 means two seconds. */
        /* Receives each new report. @text is valid only during the call. */
        void (*write)(void *ctx, const char *text);
        /* Stores up to @max IPv4 addresses of Services that this node does not announce, and returns their
         * number. The reporter checks whether the kernel replies to ARP for these addresses anyway
         * (kernel_arp.h), and logs a warning if so. NULL disables the check. */
        size_t (*unannounced_ips)(void *ctx, struct ip *ips, size_t max);
        struct metrics *reg; /* May be NULL. */
        void *ctx;
};

/* Returns 0 or -ENOMEM. */
int l2report_new(struct l2report **ret, const struct l2report_conf *conf) MUST_CHECK;
void l2report_close(struct l2report *nr, void (*closed)(void *ctx), void *ctx);

/* Updates the report from a dataplane event about interfaces, members, moves or this node's own state. Other events
 * are ignored. If out of memory, the previous data is kept. */
void l2report_on_dataplane_event(struct l2report *nr, const struct dataplane_event *ev);
/* Replaces the list of watched nodes. If a node has become silent or answers again, the report is written without
 * delay. Returns 0 or -ENOMEM. */
int l2report_set_watched(struct l2report *nr, const struct nodereport_watched *watched, size_t n) MUST_CHECK;
/* Sets nodereport.spreads_over_speakers and nodereport.absent. If out of memory, the previous data is kept. */
void l2report_set_speaker_nodes(
        struct l2report *nr, bool spreads_over_speakers, const char *const *absent, size_t n);
