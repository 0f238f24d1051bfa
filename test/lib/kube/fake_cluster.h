/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* fake_cluster - a minimal Kubernetes API server for controller tests, running in the test's own event loop.
 *
 * Supports list, watch with resourceVersions, create, optimistic locking, and merge and strategic merge
 * patches of the status. Tests can inject faults: an error status, a connection reset, a lost or delayed
 * response, or a delayed request. test/lab uses a real API server; this fake exists to test failures. */
#include <cjson/cJSON.h>
#include <uv.h>

#include "common/base/base.h"

struct fakecluster;

enum fakecluster_fault {
        /* No fault. A positive value responds with that HTTP status instead of applying the request. */
        FAKECLUSTER_NONE = 0,
        FAKECLUSTER_CUT = -1, /* Reset the connection without applying the request. */
        FAKECLUSTER_LOSE = -2, /* Apply the request, then reset the connection. */
        FAKECLUSTER_HOLD = -3, /* Apply the request now, but respond only at fake_cluster_release(). */
        FAKECLUSTER_WAIT = -5, /* Apply the request and respond only at fake_cluster_release(). */
        FAKECLUSTER_DENY = -4, /* 403 with the message of an admission webhook. */
        FAKECLUSTER_POLICY = -6, /* 403 with the message of a ValidatingAdmissionPolicy. */
        /* 422 with the message of a ValidatingAdmissionPolicy that sets no reason. */
        FAKECLUSTER_INVALID = -7,
        /* 422 because the CRD has become stricter and no longer allows the object's existing spec. */
        FAKECLUSTER_SPEC = -8,
        /* For a list: send the objects, then close the connection before the list ends. */
        FAKECLUSTER_TRUNCATE = -9,
};

struct fakecluster_request {
        const char *method, *target;
        const char *resource, *ns, *name, *sub; /* A part that is not in the path is "". */
};

struct fakecluster *fakecluster_new(uv_loop_t *loop);
/* @f must not be used after this call. The memory is freed once the loop has run. */
void fakecluster_close(struct fakecluster *f);
const char *fakecluster_url(const struct fakecluster *f);

/* Sets a callback that chooses the fault for each request before the request is applied. NULL disables
 * faults. */
void fakecluster_set_fault(
        struct fakecluster *f, int (*fault)(void *ctx, const struct fakecluster_request *req), void *ctx);
/* Sets a callback that can modify an object just before a client's write stores it, to simulate a faster
 * concurrent writer or schema pruning. */
void fakecluster_set_mangle(
        struct fakecluster *f, void (*mangle)(void *ctx, const char *resource, cJSON *object), void *ctx);
/* Applies all delayed requests and sends all delayed responses. */
void fakecluster_release(struct fakecluster *f);

/* Creates or replaces the object named by metadata.name and metadata.namespace of @json, and notifies
 * watchers. Generates uid, resourceVersion and creationTimestamp. Invalid JSON aborts the test. */
void fakecluster_put(struct fakecluster *f, const char *resource, const char *json);
void fakecluster_delete(struct fakecluster *f, const char *resource, const char *ns, const char *name);
/* Returns the stored object, or NULL if there is none. The object is borrowed until the next change. */
const cJSON *fakecluster_get(
        const struct fakecluster *f, const char *resource, const char *ns, const char *name);
size_t fakecluster_count(const struct fakecluster *f, const char *resource);
/* Ends all watches. With @compact, also discards the watch history, so that clients must relist. */
void fakecluster_cut_watches(struct fakecluster *f, bool compact);

/* Counts the requests received, whether or not they were applied. @what is "resource" or
 * "resource/subresource", such as "services/status". NULL for @method or @what matches everything. */
unsigned fakecluster_requests(const struct fakecluster *f, const char *method, const char *what);
