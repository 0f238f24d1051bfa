/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* store - an informer's cache of decoded objects, keyed by namespace and name. Each object is marked as seen
 * or not seen by the current list, which identifies the objects that a relist did not contain.
 *
 * The overhead is about 32 bytes per object. Pure: no I/O, clock or logging. */
#include "common/api/object.h"

struct store;

struct store *store_new(void) MUST_CHECK;
/* Frees the store and all its objects. Accepts nullptr; returns nullptr. */
struct store *store_free(struct store *s);
DEFINE_CLEANUP(struct store, store_free);

/* Adds or replaces an object and marks it as seen. The store then owns @o. Returns the replaced object, which
 * the caller now owns, or nullptr. */
struct object *store_put(struct store *s, struct object *o) MUST_CHECK;
/* Returns nullptr if not found. */
const struct object *store_get(const struct store *s, const char *ns, const char *name);
/* Removes an object and passes its ownership to the caller. Returns nullptr if not found. */
struct object *store_remove(struct store *s, const char *ns, const char *name);
size_t store_count(const struct store *s);
int store_each(const struct store *s, int (*fn)(void *ctx, const struct object *o), void *ctx);
/* Returns all objects, sorted by name. The array belongs to the store, and is valid until that changes. */
const struct object **store_by_name(struct store *s);

/* Marks all objects as not seen. Call this when a list starts. */
void store_begin_list(struct store *s);
/* Marks an object as seen without replacing it. Returns false if the object is not in the store. */
bool store_mark_seen(struct store *s, const char *ns, const char *name);
/* Removes and returns one object that has not been seen since store_begin_list(), or nullptr if none is left.
 * Repeated calls make a single pass over the table, so the store must not be changed between the calls. */
struct object *store_sweep(struct store *s);
