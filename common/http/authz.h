/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* authz - asks the API server whether the owner of a bearer token may access a path. Like kube-rbac-proxy and
 * controller-runtime, a check sends a TokenReview and then a SubjectAccessReview for the non-resource URL.
 *
 * Results are cached: a token's user (or the fact that the token is invalid) for 1 min, an allowed access for
 * 5 min and a denied access for 30 s. The token cache and the access cache hold 64 entries each, and tokens
 * are stored only as SHA-256 hashes. At most 16 checks are in flight at once. Anonymous access is never
 * allowed.
 *
 * Requires the RBAC permission to create tokenreviews.authentication.k8s.io and
 * subjectaccessreviews.authorization.k8s.io. */
#include "common/kube/kube.h"

enum authz_result {
        AUTHZ_PENDING, /* The done callback delivers the result later. */
        AUTHZ_ALLOWED,
        AUTHZ_UNAUTHENTICATED, /* HTTP 401: the token is not valid. */
        AUTHZ_DENIED, /* HTTP 403: the user lacks the permission. */
        AUTHZ_FAILED, /* HTTP 500: the API server gave no usable response. */
        AUTHZ_BUSY, /* HTTP 503: too many checks are in flight. */
};

struct authz;
struct authz_request; /* One check in flight. */

struct authz_conf {
        /* Sends a request to the API server: kube_send(), or a test double. */
        int (*send)(void *ctx, struct kube_request **ret, const struct kube_call *call);
        uint64_t (*now_ms)(void *ctx);
        void *ctx;
};

struct authz *authz_new(const struct authz_conf *conf) MUST_CHECK;
/* Frees @a. The done callbacks of pending checks are never called, but API requests that were already sent
 * still run to completion. Accepts nullptr. */
struct authz *authz_free(struct authz *a);
DEFINE_CLEANUP(struct authz, authz_free);

/* Checks whether @token may use @verb (the HTTP method in lower case) on @path. If the result is
 * AUTHZ_PENDING, *ret identifies the check until @done or authz_cancel() is called. Any other result is
 * final, and @done is not called. */
enum authz_result authz_check(struct authz *a, struct authz_request **ret, const char *token,
        const char *verb, const char *path, void (*done)(void *ctx, enum authz_result result),
        void *ctx) MUST_CHECK;
/* Cancels the done callback, for example after the client has disconnected. */
void authz_cancel(struct authz_request *req);
