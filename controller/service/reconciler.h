/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* reconciler - reconciles Services one at a time: plans a Service, writes the differences, records the
 * events, and then leaves the Service alone until something changes.
 *
 * Plans are based on the informer cache. A Service is therefore not planned while a write to it is in flight
 * or has not yet come back through the watch, because a stale copy would undo the last decision. At most one
 * write per Service is in flight.
 *
 * Services are planned only while the status writer (controller/status/writer.h) has capacity: oldest first
 * at startup, and afterwards in the order of events. Services that wait for an address which was just
 * released go first, and writes that change only the Announced condition go last. If another client keeps
 * reverting a Service, writes to it back off to one per minute. While Services change at a high rate and the
 * writer keeps up, watch events are read in batches. */
#include "common/ipam/ipam.h"
#include "common/ipam/plan.h"
#include "common/kube/event.h"
#include "common/kube/informer.h"
#include "controller/status/patch.h"
#include "controller/status/writer.h"

struct reconciler;

struct reconciler_conf { /* All pointers are borrowed and must stay valid until @closed is called. */
        struct kube *kube;
        struct writer *writer;
        struct events *events;
        struct ipam *ipam;
        const struct informer *services, *namespaces;
        const char *lb_class;
        bool skip_conflicts, omits_records; /* See plan_conf. */
        /* Optional. Fills in what the speakers say about @s. Returns false if that is not known yet. */
        bool (*conflict_evidence)(void *ctx, const struct service *s, struct conflict_evidence *ret);
        void (*before_batch)(void *ctx); /* Must apply all known pool and node changes to the allocator. */
        /* Called after Services were planned, because pool counters may have changed. */
        void (*after_batch)(void *ctx);
        /* Returns the desired ANNOUNCED_CONDITION of a Service. @s is nullptr if the Service is deleted, has
         * no address, or is not managed by this controller. If the callback is nullptr, the condition is left
         * unchanged. */
        struct patch_announced (*announced_condition)(
                void *ctx, const char *ns, const char *name, const struct service *s);
        /* Optional. Returns the ANNOUNCED_CONDITION to write together with new IPs of a Service. @s has
         * the planned IPs. */
        struct patch_announced (*planned_announced_condition)(void *ctx, const struct service *s);
        void *ctx;
        uint64_t seed;
};

struct reconciler *reconciler_new(const struct reconciler_conf *conf);
/* Closes the reconciler asynchronously. Close the writer first, because all write jobs must have
 * completed. */
void reconciler_close(struct reconciler *s, void (*closed)(void *ctx), void *ctx);

/* Claims the addresses in all statuses, then plans all Services, oldest first. Call it once the caches are
 * synced and the allocator has the pools and nodes; nothing is planned before. */
void reconciler_start(struct reconciler *s);
bool reconciler_is_started(const struct reconciler *s);

/* Call when a Service has changed or was deleted. */
void reconciler_enqueue(struct reconciler *s, const char *ns, const char *name);
/* Call when the labels of a namespace have changed. Also repeats the reservations of its external IPs. */
void reconciler_enqueue_namespace(struct reconciler *s, const char *ns);
/* Call after the allocator has got other pools, before the next plan. */
void reconciler_notify_pools_changed(struct reconciler *s);
/* Call after that, and after the allocator has got other namespaces. See ipam_confirm_owners(). */
void reconciler_confirm_owners(struct reconciler *s);
/* Call when ipam_next_runnable() may have Services to return. */
void reconciler_notify_runnable(struct reconciler *s);

/* Call when the writer has capacity again. */
void reconciler_resume(struct reconciler *s);

/* Returns the number of Services that are queued or being written. */
size_t reconciler_pending_count(const struct reconciler *s);
