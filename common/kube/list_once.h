/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* list_once - lists a few collections once, for data that is needed too rarely to justify a permanent
 * cache. */
#include "common/kube/informer.h"

constexpr int LIST_ONCE_MAX = 4; /* Maximum number of collections per list_once_new() call. */

struct list_once;

struct list_once_spec { /* Describes one collection to list. See struct informer_conf. */
        const struct resource_type *type;
        const char *ns;
        object_decode_fn decode;
        const char *query, *query_value;
        size_t max_object;
};

/* Lists the @n collections in @specs and calls @done once from the event loop. @ok is true if all lists are
 * complete. @ok is false after @timeout_ms, or as soon as every incomplete collection is known to be
 * unavailable (see list_once_is_unavailable()); the complete lists can still be read with
 * list_once_informer(). @done is not called after list_once_close(). */
int list_once_new(struct list_once **ret, struct kube *k, const struct list_once_spec *specs, size_t n,
        unsigned timeout_ms, void (*done)(void *ctx, bool ok), void *ctx) MUST_CHECK;
/* Frees @l asynchronously, then calls @closed, which may be nullptr. May be called from the done callback. */
void list_once_close(struct list_once *l, void (*closed)(void *ctx), void *ctx);

/* Returns the informer that holds collection @i, or nullptr if that list is not complete. Valid until
 * list_once_close(). */
const struct informer *list_once_informer(const struct list_once *l, size_t i);
/* True if RBAC denies listing collection @i or the resource type does not exist. */
bool list_once_is_unavailable(const struct list_once *l, size_t i);
