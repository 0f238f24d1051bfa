/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* api_check - tests on demand whether the API server is reachable, for DATAPLANE_CHECK_API.
 *
 * A check is one request on the connection that the informers use. It needs no RBAC permission, because any
 * HTTP response counts as reachable. A check logs nothing and is not repeated. A timeout cancels only that
 * request, so the API client keeps its connection and its server. */
#include "common/kube/kube.h"

constexpr int API_CHECK_TIMEOUT_MS = 1000;

struct api_check;

/* @on_result is called once for each check. */
struct api_check *api_check_new(
        struct kube *kube, void (*on_result)(void *ctx, bool reachable), void *ctx) MUST_CHECK;
/* Starts a check, unless one is running. The result follows within API_CHECK_TIMEOUT_MS, and may be reported
 * before this function returns. */
void api_check_start(struct api_check *a);
/* Closes asynchronously. A running check reports no result. Call this before kube_close(). */
void api_check_close(struct api_check *a, void (*closed)(void *ctx), void *ctx);
