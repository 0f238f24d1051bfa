/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* cr_sync - reconciles the status subresource of the custom resources of one kind.
 *
 * An object is reconciled shortly after it is enqueued, so that several changes result in one write. The
 * status is written only if it differs from the desired status, and at most once a second (once every two
 * seconds during continuous changes). No write starts while the previous write is in flight or has not yet
 * been observed in the cache. If another client changes the status, this drift is reverted immediately the
 * first time, and once a minute if it recurs.
 *
 * Errors are handled as follows:
 * - With upstream MetalLB's CRDs, the API server prunes or rejects the extended status fields (those that
 *   only metallb-c's CRDs have). This is logged once, and only the upstream fields are written for the next
 *   ten minutes.
 * - If RBAC denies the write, this is logged once and the write is retried every ten minutes.
 * - If the write is rejected for a single object, for example by an admission policy, it is retried every
 *   minute and an event is recorded on the object. */
#include "common/api/object.h"
#include "controller/status/writer.h"

struct buf;
struct events;
struct cr_sync;

struct cr_sync_conf { /* All pointers are borrowed and must stay valid until the @closed callback has run. */
        struct kube *kube;
        struct writer *writer;
        const char *ns;
        const char *resource, *kind; /* Static strings, such as "ipaddresspools" and "IPAddressPool". */
        struct events *events;
        /* Returns the cached object, or nullptr if the object does not exist. */
        const struct object *(*find)(void *ctx, const char *name);
        /* Compares the status of @o with the desired status. If they differ, appends a merge patch to @body
         * and returns true. @extended is false if the installed CRD is upstream MetalLB's, which lacks the
         * extended fields. Called whenever the object is due for a reconcile. */
        bool (*build_patch)(void *ctx, const struct object *o, bool extended, struct buf *body);
        /* Called after each batch of reconciles, in the same loop iteration. May be nullptr. */
        void (*on_batch_done)(void *ctx);
        void *ctx;
        /* Interval for reverting repeated drift and for retrying a rejected write; 0 means one minute. */
        unsigned retry_ms;
};

struct cr_sync *cr_sync_new(const struct cr_sync_conf *conf);
/* Stops sending writes. Call this before closing the writer (writer.h). */
void cr_sync_stop(struct cr_sync *sync);
/* Closes asynchronously. Close the writer first, because all writer jobs must have completed. */
void cr_sync_close(struct cr_sync *sync, void (*closed)(void *ctx), void *ctx);

/* Enqueues an object that was created, updated or deleted. Set @desired_changed if its desired status may
 * have changed as well. */
void cr_sync_enqueue(struct cr_sync *sync, const char *name, bool desired_changed);
