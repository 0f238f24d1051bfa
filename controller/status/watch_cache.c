/* SPDX-License-Identifier: Apache-2.0 */
/* Implements watch_cache.h. Events are stored as text and parsed only on lookup. */
#include "controller/status/watch_cache.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/fnv.h"

void watch_cache_fini(struct watch_cache *cache)
{
        for (size_t i = 0; i < WATCH_CACHE_EVENTS; i++)
                free(TAKE(cache->v[i].text));
}

void watch_cache_put(struct watch_cache *cache, const char *rv, const char *event, size_t len)
{
        if (len > WATCH_CACHE_EVENT_BYTES)
                return;
        free(cache->v[cache->next].text);
        cache->v[cache->next].text = xstrndup(event, len);
        cache->v[cache->next].rv_hash = fnv_text(FNV_BASIS, rv);
        cache->next = (cache->next + 1) % WATCH_CACHE_EVENTS;
}

cJSON *watch_cache_get(const struct watch_cache *cache, const char *name, const char *rv)
{
        uint64_t rv_hash = fnv_text(FNV_BASIS, rv);

        for (size_t i = 0; i < WATCH_CACHE_EVENTS; i++) {
                CLEANUP(json_deletep) cJSON *event = nullptr;
                const char *text = cache->v[i].text;
                cJSON *object;

                if (!text || cache->v[i].rv_hash != rv_hash || json_parse(&event, text, strlen(text)) < 0)
                        continue;
                if (strcmp(json_str_at(event, "object.metadata.name", ""), name) != 0)
                        /* The resourceVersion alone is not enough: a bookmark has the same one as the
                         * preceding event. */
                        continue;
                object = cJSON_DetachItemFromObjectCaseSensitive(event, "object");
                /* Remove managedFields, because the stream decoder (common/kube/stream.h) may have emptied
                 * that list. If a write omits the field, the API server keeps the stored value. */
                cJSON_DeleteItemFromObjectCaseSensitive(
                        cJSON_GetObjectItemCaseSensitive(object, "metadata"), "managedFields");
                return object;
        }
        return nullptr;
}
