/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* control - the speaker's control loop: what the API says goes into the view, what the view decides goes to the
 * wire thread, into the log, events, metrics and status objects.
 *
 * Nothing is decided before every informer is synced; boot.h bridges that time where the API is missing. Afterwards the API may be slow or gone: the last desired set stays.
 * Changes are gathered for one turn of the loop; a turn elects for a bounded time, and a large desired set is handed
 * over at most every few tens of milliseconds. */
#include <uv.h>

#include "common/election/members.h"
#include "common/kube/kube.h"
#include "common/runtime/metrics.h"
#include "speaker/dataplane/thread.h"
#include "speaker/failover/desired.h"

struct control;

struct control_conf { /* copied, strings too */
        struct kube *kube; /* its loop is ours */
        struct metrics *reg;
        const char *ns, *node;
        const char *pod; /* own Pod; "": unknown */
        const char *lb_class;
        bool ignore_exclude;
        uint32_t hold_ms; /* see view_conf */
        const char *saved_path; /* see boot_conf */
        const struct members *members; /* borrowed; unused with a ring */
        bool ring; /* the wire thread tells who lives (WIRE_MEMBERS) and what this node answers for (WIRE_DUTY) */
        const char *ml_labels; /* of the speakers' Pods; used with a ring */
        enum ip_family ring_family;
        void (*on_peers)(void *ctx, const struct ip *ips, size_t n); /* where those Pods are: wire_peers() */
        void (*on_synced)(void *ctx); /* with a ring: all but who lives is known: wire_begin() */
        void (*post)(void *ctx, struct desired *d); /* takes a sealed set: wire_post() */
        void *ctx;
};

/* 0 or a negative code. After a failure *ret is NULL or must still be closed. */
int control_new(struct control **ret, const struct control_conf *conf) MUST_CHECK;
/* The end is near: events that wait for their turn are written now. */
void control_hurry(struct control *c);
bool control_has_said(const struct control *c); /* none waits, or the API server does not answer */
void control_close(struct control *c, void (*closed)(void *ctx), void *ctx); /* before kube_close() */

void control_on_wire(struct control *c, const struct wire_event *ev); /* what the wire thread reports */

/* True once decisions are made on complete knowledge. @words always says how things stand. */
bool control_is_ready(const struct control *c, struct buf *words);
