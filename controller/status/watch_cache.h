/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* recent - the last few watch events, whole. Caches keep only some fields of an object; who must send all of it back, and has just
 * been told of it, need not read it again. Pure. */
#include "common/base/json.h"

#define RECENT_EVENTS 64
#define RECENT_BYTES  8192 /* of one; larger ones are not kept */

struct recent { /* zeroed: empty */
        struct {
                uint64_t version; /* a hash */
                char *text;
        } v[RECENT_EVENTS];
        size_t next;
};

void recent_fini(struct recent *t);
void recent_put(
        struct recent *t, const char *rv, const char *event, size_t len); /* without memory: not kept */
/* That object in that version, without managedFields, for the caller to free. NULL: not here. */
cJSON *recent_get(const struct recent *t, const char *name, const char *rv) MUST_CHECK;
