/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* node_watch - probes a few other nodes (watch_targets.h) and reports those whose kernel is silent, for the
 * controller's --mark-dead-pods. Runs on the control loop.
 *
 * A node is silent after four unanswered rounds of probes (common/runtime/node_probe.h). A node that has never
 * answered is not reported, because a firewall is the more likely cause. */
#include <uv.h>

#include "common/election/members.h"
#include "common/kube/informer.h"
#include "common/report/nodereport.h"

struct node_watch;

struct node_watch_conf { /* Copied by node_watch_new(). The pointers are borrowed. */
        uv_loop_t *loop;
        const char *node; /* This speaker's node. */
        const struct informer *nodes;
        const struct members *speakers; /* The nodes that run a speaker. */
        uint32_t failover_ms; /* Length of the four rounds; values below the default have no effect. */
        uint16_t memberlist_port; /* 0 means the default port. */
        /* Called with the watched nodes that have answered before, whenever that list or a node's state changes.
         * @v is valid only during the call. */
        void (*on_change)(void *ctx, const struct nodereport_watched *v, size_t n);
        void *ctx;
};

struct node_watch *node_watch_new(const struct node_watch_conf *conf) MUST_CHECK;
void node_watch_close(struct node_watch *w, void (*closed)(void *ctx), void *ctx);
/* Call when the Nodes or the speakers have changed. Accepts nullptr. */
void node_watch_mark_dirty(struct node_watch *w);
