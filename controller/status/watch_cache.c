/* SPDX-License-Identifier: Apache-2.0 */
/* Implements watch_cache.h. Events are stored as text and parsed only on lookup. */
#include "controller/status/watch_cache.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/fnv.h"

void recent_fini(struct recent *t)
{
        for (size_t i = 0; i < RECENT_EVENTS; i++)
                free(TAKE(t->v[i].text));
}

void recent_put(struct recent *t, const char *rv, const char *event, size_t len)
{
        if (len > RECENT_BYTES)
                return;
        free(t->v[t->next].text);
        t->v[t->next].text = strndup(event, len);
        t->v[t->next].version = fnv_text(FNV_BASIS, rv);
        t->next = (t->next + 1) % RECENT_EVENTS;
}

cJSON *recent_get(const struct recent *t, const char *name, const char *rv)
{
        uint64_t version = fnv_text(FNV_BASIS, rv);

        for (size_t i = 0; i < RECENT_EVENTS; i++) {
                CLEANUP(json_deletep) cJSON *event = NULL;
                const char *text = t->v[i].text;
                cJSON *object;

                if (!text || t->v[i].version != version || json_parse(&event, text, strlen(text)) < 0)
                        continue;
                if (strcmp(json_str_at(event, "object.metadata.name", ""), name) != 0)
                        continue; /* A bookmark has the same resourceVersion as the preceding event. */
                object = cJSON_DetachItemFromObjectCaseSensitive(event, "object");
                /* Remove managedFields, because the cached copy may have been emptied. If a write omits the
                 * field, the API server keeps the stored value. */
                cJSON_DeleteItemFromObjectCaseSensitive(
                        cJSON_GetObjectItemCaseSensitive(object, "metadata"), "managedFields");
                return object;
        }
        return NULL;
}
