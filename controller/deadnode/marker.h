/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* marker - implements --mark-dead-pods: sets Ready=False on the Pods of a node that the speakers report as silent,
 * so that the Pods leave their Services long before the node controller would do the same.
 *
 * verdict.h decides whether a node counts as dead, and endpoints.h which of its Pods are marked. Any speaker's
 * token can write any report, and a report can be old. The controller therefore also probes the node itself. It
 * never deletes a Pod and never writes Ready=True; the kubelet does that if the node returns. */
#include "common/kube/event.h"
#include "common/kube/informer.h"

struct dead_marker;

struct dead_marker_conf { /* Copied by dead_marker_new(). The pointers are borrowed. */
        struct kube *kube;
        struct events *events;
        struct series *marked; /* From dead_marker_counter(). */
        const char *ns, *lb_class;
        /* Returns the synced informer for "nodes" or "services", or nullptr. */
        const struct informer *(*cache)(void *ctx, const char *resource);
        /* Returns whether a write that takes up to @for_ms may be sent now. */
        bool (*may_write)(void *ctx, unsigned for_ms);
        void *ctx;
};

/* Registers the counter of marked Pods. */
struct series *dead_marker_counter(struct metrics *reg);
/* Returns 0 or an error code of informer_new(). */
int dead_marker_new(struct dead_marker **ret, const struct dead_marker_conf *conf) MUST_CHECK;
/* Cancels the requests in flight, and calls @closed from the event loop. */
void dead_marker_close(struct dead_marker *m, void (*closed)(void *ctx), void *ctx);
