/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* l2report - layer 2's part of the node report (speaker/status/node_report.h). When nothing changes, the only
 * activity is a check of the kernel's ARP behavior and of memberlist's address twice a minute. */
#include <uv.h>

#include "common/report/nodereport.h"
#include "speaker/layer2/dataplane/thread.h"
#include "speaker/status/node_report.h"

struct l2report;

struct l2report_conf { /* The struct is copied. */
        uv_loop_t *loop;
        bool memberlist; /* Memberlist is enabled. */
        struct node_reporter *reporter; /* Borrowed. Close it together with this part. */
        bool any_subnet; /* --require-subnet=off */
        enum failover_forwarding_mode forwarding; /* --forwarding-check */
        /* Stores up to @max IPv4 addresses of Services that this node does not announce, and returns their
         * number. The reporter checks whether the kernel replies to ARP for these addresses anyway
         * (kernel_arp.h), and logs a warning if so. nullptr disables the check. */
        size_t (*unannounced_ips)(void *ctx, struct ip *ips, size_t max);
        /* --self-test-interval=0: that check covers only kube-ipvs0, because a floating IP is often on another
         * interface of every node on purpose. */
        bool is_selftest_off;
        /* bind_address_is_gone(); nullptr disables that check. */
        bool (*is_address_gone)(const struct ip *ip);
        struct metrics *reg; /* May be nullptr. */
        void *ctx;
};

struct l2report *l2report_new(const struct l2report_conf *conf);
void l2report_close(struct l2report *nr, void (*closed)(void *ctx), void *ctx);

/* Updates the report from a dataplane event about interfaces, members, moves or this node's own state. Other events
 * are ignored. */
void l2report_on_dataplane_event(struct l2report *nr, const struct dataplane_event *ev);
/* Replaces the list of watched nodes. If a node has become silent or answers again, the report is written without
 * delay. */
void l2report_set_watched(struct l2report *nr, const struct nodereport_watched *watched, size_t n);
/* Sets nodereport.spreads_over_speakers and nodereport.absent. */
void l2report_set_speaker_nodes(struct l2report *nr, const char *const *absent, size_t n);
