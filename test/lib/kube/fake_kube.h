/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* fake_kube - a minimal in-process Kubernetes API server for testing code that writes objects. Built on
 * fake_http.h.
 *
 * Supports list, watch, create with generateName, merge patches with a status subresource, delete,
 * resourceVersions, label and field selectors, and injected failures. Everything else (schemas, RBAC, 410,
 * pagination) is not implemented; test/lab uses a real API server. */
#include <cjson/cJSON.h>
#include <uv.h>

#include "common/base/base.h"

/* A status for fake_kube_fail(): 403 with the message of an admission webhook. */
constexpr int FAKE_KUBE_WEBHOOK_403 = -403;

struct fake_kube;
struct kube;

struct fake_kube *fake_kube_new(uv_loop_t *loop); /* Aborts the test on failure. */
/* @k must not be used after this call. The memory is freed once the loop has run. */
void fake_kube_close(struct fake_kube *k);
const char *fake_kube_url(const struct fake_kube *k);

/* Creates or replaces the object with the namespace and name in @json. @collection is the path used to list
 * the object, such as "/api/v1/services". */
void fake_kube_put(struct fake_kube *k, const char *collection, const char *json);
void fake_kube_remove(struct fake_kube *k, const char *collection, const char *ns, const char *name);
size_t fake_kube_count(const struct fake_kube *k, const char *collection);
/* Return an object by its position in creation order, or by name. Both return nullptr if there is no such
 * object. */
const cJSON *fake_kube_at(const struct fake_kube *k, const char *collection, size_t i);
const cJSON *fake_kube_get(const struct fake_kube *k, const char *collection, const char *name);

/* Returns all requests other than GET since the last reset, without object names. Example: "POST events;
 * PATCH servicel2statuses/status; ". */
const char *fake_kube_writes(const struct fake_kube *k);
void fake_kube_reset_writes(struct fake_kube *k);
/* Counts the GET requests whose path or query contains @substring. */
unsigned fake_kube_reads(const struct fake_kube *k, const char *substring);

/* While @paused is true, watches receive no events; on resuming, they receive all events they missed.
 * Simulates a watch that is slower than the responses to writes. */
void fake_kube_pause_watches(struct fake_kube *k, bool paused);
void fake_kube_close_watches(struct fake_kube *k); /* Ends every watch by closing its connection. */
/* Opens a watch on Services, as every speaker does. The client then has evidence that the server has loaded
 * its roles. */
void fake_kube_open_authorized_watch(struct kube *client);
/* Responds with @status to the next @times requests of @method whose path or query contains @substring.
 * Status 0 never responds. Status 200 returns the unchanged object, as if a policy had reverted the write. */
void fake_kube_fail(
        struct fake_kube *k, const char *method, const char *substring, int status, unsigned times);
/* Removes @fields from the status of every object stored from now on, like a CRD whose schema lacks those
 * fields. @fields is null-terminated and borrowed. */
void fake_kube_prune(struct fake_kube *k, const char *const *fields);
