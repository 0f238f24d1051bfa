/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* endpoint_cache - watches all EndpointSlices, and indexes them by Service. Most clusters do not need them, so the
 * watch starts with the first call of endpoint_cache_open(). A watch that is denied is retried. */
#include "common/api/endpointslice.h"
#include "common/kube/informer.h"

struct endpoint_cache;

enum endpoint_cache_state { ENDPOINT_CACHE_LOADING, ENDPOINT_CACHE_READY, ENDPOINT_CACHE_DENIED };

/* All pointers are borrowed and must stay valid until the @closed callback has run. */
struct endpoint_cache_conf {
        struct kube *kube;
        void (*on_service_changed)(
                void *ctx, const char *ns, const char *name); /* One of its slices has changed. */
        void (*on_state_changed)(void *ctx);
        void *ctx;
};

struct endpoint_cache *endpoint_cache_new(const struct endpoint_cache_conf *conf);
/* @closed may be called before this returns. */
void endpoint_cache_close(struct endpoint_cache *c, void (*closed)(void *ctx), void *ctx);

/* Starts the watch unless it is running. */
enum endpoint_cache_state endpoint_cache_open(struct endpoint_cache *c);
/* Returns the slices of a Service. They are valid until the caller returns to the event loop. */
const struct endpointslice *const *endpoint_cache_get(
        const struct endpoint_cache *c, const struct object *service, size_t *ret_n);
