/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* reconciler - reconciles Services one at a time: plans a Service, writes the differences, records the
 * events, and then leaves the Service alone until something changes.
 *
 * Plans are based on the informer cache. A Service is therefore not planned while a write to it is in flight
 * or has not yet come back through the watch, because a stale copy would undo the last decision. At most one
 * write per Service is in flight.
 *
 * Services are planned only while the writer has capacity: oldest first at startup, and afterwards in the
 * order of events. Services that wait for an address which was just released go first. If another client
 * keeps reverting a Service, writes to it back off to one per minute. While Services change at a high rate
 * and the writer keeps up, watch events are read in batches. */
#include "common/ipam/ipam.h"
#include "common/ipam/plan.h"
#include "common/kube/event.h"
#include "common/kube/informer.h"
#include "controller/status/patch.h"
#include "controller/status/writer.h"

struct services;

struct services_conf { /* All pointers are borrowed and must stay valid until @closed is called. */
        struct kube *kube;
        struct writer *writer;
        struct events *events;
        struct ipam *ipam;
        const struct informer *services, *namespaces;
        const char *lb_class;
        void (*before_turn)(void *ctx); /* Must apply all known pool and node changes to the allocator. */
        /* Called after Services were planned, because pool counters may have changed. */
        void (*on_turn)(void *ctx);
        /* Returns the desired ANNOUNCED_CONDITION of a Service. @s is NULL if the Service is deleted, has no
         * address, or is not managed by this controller. If the callback is NULL, the condition is left
         * unchanged. */
        struct patch_announced (*announced)(
                void *ctx, const char *ns, const char *name, const struct service *s);
        void *ctx;
        uint64_t seed;
};

int services_new(struct services **ret, const struct services_conf *conf) MUST_CHECK;
/* Closes the reconciler asynchronously. Close the writer first, because all write jobs must have
 * completed. */
void services_close(struct services *s, void (*closed)(void *ctx), void *ctx);

/* Claims the addresses in all statuses, then plans all Services, oldest first. Call it once the caches are
 * synced and the allocator has the pools and nodes; nothing is planned before. Returns 0 or -ENOMEM. */
int services_start(struct services *s) MUST_CHECK;
bool services_started(const struct services *s);

/* Call when a Service has changed or was deleted. */
void services_touch(struct services *s, const char *ns, const char *name);
/* Call when the labels of a namespace have changed. */
void services_touch_namespace(struct services *s, const char *ns);
/* Call when ipam_next_runnable() may have Services to return. */
void services_woken(struct services *s);

/* Call when the writer has capacity again. */
void services_kick(struct services *s);

/* Returns the number of Services that are queued or being written. */
size_t services_busy(const struct services *s);
