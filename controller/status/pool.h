/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* pool - reconciles the status and the metrics of IPAddressPools.
 *
 * The status holds the address counters and two conditions. metallb.io/Valid shows whether the pool is
 * usable, and metallb.io/Advertised shows whether any node will announce its addresses. cr_sync.h describes
 * how often the status is written and what happens with upstream MetalLB's CRD. */
#include "common/ipam/ipam.h"
#include "common/kube/event.h"
#include "common/kube/informer.h"
#include "controller/status/l2adv.h"
#include "controller/status/writer.h"

struct poolstatus;

/* All pointers are borrowed and must stay valid until the @closed callback has run. */
struct poolstatus_conf {
        struct kube *kube;
        struct writer *writer;
        struct events *events;
        const struct ipam *ipam;
        const struct informer *pools, *namespaces;
        struct adstatus *ads;
        const char *ns;
        /* Called when the result of pool_status_format_errors() may have changed. */
        void (*on_verdict)(void *ctx);
        void *ctx;
};

int poolstatus_new(struct poolstatus **ret, const struct poolstatus_conf *conf) MUST_CHECK;
/* Shut down in this order: pool_status_stop(), close the writer, then pool_status_close(). The close is
 * asynchronous and requires that all writer jobs have completed. */
void poolstatus_stop(struct poolstatus *p); /* See cr_sync_stop(). */
void poolstatus_close(struct poolstatus *p, void (*closed)(void *ctx), void *ctx);

/* Call when the allocator's counters may have changed, or pools were added or removed. Do not call before the
 * addresses of existing Services have been claimed in the allocator, because the counters are wrong until
 * then. */
void poolstatus_update(struct poolstatus *p);
/* Enqueues a pool whose object has changed. Set @desired_changed if more than its status changed. */
void poolstatus_touch(struct poolstatus *p, const char *name, bool wanted);
/* Enqueues the pools that select namespaces or Services. Call when a Service or a namespace was created,
 * deleted or relabeled. */
void poolstatus_touch_selecting(struct poolstatus *p);
/* Enqueues all pools. Call when the set of advertised pools may have changed. */
void poolstatus_touch_all(struct poolstatus *p);

/* pool_status_format_errors() appends one line of the form `pool "NAME": ERROR` to @out for each invalid
 * pool, and returns the number of invalid pools. */
struct buf;
size_t poolstatus_errors(const struct poolstatus *p, struct buf *out);
