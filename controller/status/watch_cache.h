/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* watch_cache - keeps the full JSON of the most recent watch events. Pure: no I/O, clock or logging.
 *
 * Informer caches keep only some fields of an object, but a PUT must send the whole object. If the object was
 * in a recent watch event, this cache saves the GET before the PUT. */
#include "common/base/json.h"

constexpr int WATCH_CACHE_EVENTS = 64;
constexpr int WATCH_CACHE_EVENT_BYTES = 8192; /* Size limit of one event; larger events are not cached. */

struct watch_cache { /* A ring buffer of events. A zeroed struct is an empty cache. */
        struct {
                uint64_t rv_hash; /* Hash of the object's resourceVersion. */
                char *text;
        } v[WATCH_CACHE_EVENTS];
        size_t next;
};

void watch_cache_fini(struct watch_cache *cache);
/* Stores a copy of @event, replacing the oldest one. */
void watch_cache_put(struct watch_cache *cache, const char *rv, const char *event, size_t len);
/* Returns the object @name at resourceVersion @rv, without managedFields. The caller frees the result.
 * Returns nullptr if that version is not cached. */
cJSON *watch_cache_get(const struct watch_cache *cache, const char *name, const char *rv) MUST_CHECK;
