/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* watch_cache - keeps the full JSON of the most recent watch events. Pure: no I/O, clock or logging.
 *
 * Informer caches keep only some fields of an object, but a PUT must send the whole object. If the object was
 * in a recent watch event, this cache saves the GET before the PUT. */
#include "common/base/json.h"

#define RECENT_EVENTS 64
#define RECENT_BYTES  8192 /* Size limit of one event; larger events are not cached. */

struct recent { /* A ring buffer of events. A zeroed struct is an empty cache. */
        struct {
                uint64_t version; /* Hash of the object's resourceVersion. */
                char *text;
        } v[RECENT_EVENTS];
        size_t next;
};

void recent_fini(struct recent *t);
/* Stores a copy of @event, replacing the oldest one. If out of memory, the event is not cached. */
void recent_put(struct recent *t, const char *rv, const char *event, size_t len);
/* Returns the object @name at resourceVersion @rv, without managedFields. The caller frees the result.
 * Returns NULL if that version is not cached. */
cJSON *recent_get(const struct recent *t, const char *name, const char *rv) MUST_CHECK;
