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

struct pool_status;

/* All pointers are borrowed and must stay valid until the @closed callback has run. */
struct pool_status_conf {
        struct kube *kube;
        struct writer *writer;
        struct events *events;
        const struct ipam *ipam;
        const struct informer *pools, *namespaces;
        struct l2adv_status *l2adv_status;
        const char *ns;
        /* Called when the result of pool_status_format_errors() may have changed. */
        void (*on_errors_changed)(void *ctx);
        void *ctx;
};

struct pool_status *pool_status_new(const struct pool_status_conf *conf);
/* Shut down in this order: pool_status_stop(), close the writer (writer.h), then pool_status_close(). The
 * close is asynchronous and requires that all writer jobs have completed. */
void pool_status_stop(struct pool_status *p); /* See cr_sync_stop(). */
void pool_status_close(struct pool_status *p, void (*closed)(void *ctx), void *ctx);

/* Call when the allocator's counters may have changed, or pools were added or removed. Do not call before the
 * addresses of existing Services have been claimed in the allocator, because the counters are wrong until
 * then. */
void pool_status_update(struct pool_status *p);
/* Enqueues a pool whose object has changed. Set @desired_changed if more than its status changed. */
void pool_status_enqueue(struct pool_status *p, const char *name, bool desired_changed);
/* Enqueues the pools that select namespaces or Services. Call when a Service or a namespace was created,
 * deleted or relabeled. */
void pool_status_enqueue_with_selectors(struct pool_status *p);
/* Enqueues all pools. Call when the set of advertised pools may have changed. */
void pool_status_enqueue_all(struct pool_status *p);

/* pool_status_format_errors() appends one line of the form `pool "NAME": ERROR` to @out for each invalid
 * pool, and returns the number of invalid pools. */
struct buf;
size_t pool_status_format_errors(const struct pool_status *p, struct buf *out);
