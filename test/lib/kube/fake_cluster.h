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

struct fake_cluster;

enum fake_cluster_fault {
        /* No fault. A positive value responds with that HTTP status instead of applying the request. */
        FAKE_CLUSTER_NONE = 0,
        FAKE_CLUSTER_RESET = -1, /* Reset the connection without applying the request. */
        FAKE_CLUSTER_LOSE_RESPONSE = -2, /* Apply the request, then reset the connection. */
        /* Apply the request now, but respond only at fake_cluster_release(). */
        FAKE_CLUSTER_DELAY_RESPONSE = -3,
        FAKE_CLUSTER_DELAY_REQUEST = -5, /* Neither apply nor respond until fake_cluster_release(). */
        FAKE_CLUSTER_WEBHOOK_403 = -4, /* 403 with the message of an admission webhook. */
        FAKE_CLUSTER_POLICY_403 = -6, /* 403 with the message of a ValidatingAdmissionPolicy. */
        /* 422 with the message of a ValidatingAdmissionPolicy that sets no reason. */
        FAKE_CLUSTER_POLICY_422 = -7,
        /* 422 because the CRD has become stricter and no longer allows the object's existing spec. */
        FAKE_CLUSTER_SCHEMA_422 = -8,
        /* For a list: send the objects, then close the connection before the list ends. */
        FAKE_CLUSTER_TRUNCATE = -9,
};

struct fake_cluster_request {
        const char *method, *target;
        const char *resource, *ns, *name, *sub; /* A part that is not in the path is "". */
        const char *body; /* "" if there is none. */
};

struct fake_cluster *fake_cluster_new(uv_loop_t *loop);
/* Frees @f. Run the loop afterwards, so that the connections finish closing. */
void fake_cluster_close(struct fake_cluster *f);
const char *fake_cluster_url(const struct fake_cluster *f);

/* Sets a callback that chooses the fault for each request before the request is applied. nullptr disables
 * faults. */
void fake_cluster_set_fault(
        struct fake_cluster *f, int (*fault)(void *ctx, const struct fake_cluster_request *req), void *ctx);
/* Sets a callback that can modify an object just before a client's write stores it, to simulate a faster
 * concurrent writer or schema pruning. */
void fake_cluster_set_mutator(
        struct fake_cluster *f, void (*mutate)(void *ctx, const char *resource, cJSON *object), void *ctx);
/* Applies all delayed requests and sends all delayed responses. */
void fake_cluster_release(struct fake_cluster *f);

/* Creates or replaces the object named by metadata.name and metadata.namespace of @json, and notifies
 * watchers. Generates uid, resourceVersion and creationTimestamp. Invalid JSON aborts the test. */
void fake_cluster_put(struct fake_cluster *f, const char *resource, const char *json);
void fake_cluster_delete(struct fake_cluster *f, const char *resource, const char *ns, const char *name);
/* Returns the stored object, or nullptr if there is none. The object is borrowed until the next change. */
const cJSON *fake_cluster_get(
        const struct fake_cluster *f, const char *resource, const char *ns, const char *name);
size_t fake_cluster_count(const struct fake_cluster *f, const char *resource);
/* Ends all watches. With @compact, also discards the watch history, so that clients must relist. */
void fake_cluster_close_watches(struct fake_cluster *f, bool compact);

/* Counts the requests received, whether or not they were applied. @what is "resource" or
 * "resource/subresource", such as "services/status". nullptr for @method or @what matches everything. */
unsigned fake_cluster_requests(const struct fake_cluster *f, const char *method, const char *what);
