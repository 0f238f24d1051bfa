/* SPDX-License-Identifier: Apache-2.0 */
/* Implements patch_apply() of patch.h: a JSON merge patch (RFC 7396), plus the part of strategic merge that
 * merges conditions by type. Pure: no I/O, clock or logging. */
#include <string.h>

#include "controller/status/patch.h"

/* Adds or replaces the member @key, which takes ownership of @value. Returns @value. */
static cJSON *set_member(cJSON *object, const char *key, cJSON *value)
{
        cJSON_DeleteItemFromObjectCaseSensitive(object, key);
        cJSON_AddItemToObject(object, key, value);
        return value;
}

static int merge_condition(cJSON *list, const cJSON *c)
{
        const char *type = json_str_at(c, "type", "");
        bool drop = json_at(c, "$patch") != nullptr;
        cJSON *old;
        int at = 0;

        cJSON_ArrayForEach (old, list) {
                if (strcmp(json_str_at(old, "type", ""), type) == 0)
                        break;
                at++;
        }
        if (drop) {
                if (old)
                        cJSON_DeleteItemFromArray(list, at);
                return 0;
        }
        if (old)
                return patch_apply(old, c, true);
        cJSON_AddItemToArray(list, cJSON_Duplicate(c, true));
        return 0;
}

static int merge_conditions(cJSON *object, const cJSON *conditions)
{
        cJSON *list = cJSON_GetObjectItemCaseSensitive(object, conditions->string);
        const cJSON *c;
        int r;

        if (!cJSON_IsArray(list))
                list = set_member(object, conditions->string, cJSON_CreateArray());
        cJSON_ArrayForEach (c, conditions) {
                r = merge_condition(list, c);
                if (r < 0)
                        return r;
        }
        return 0;
}

static int merge_member(cJSON *object, const cJSON *m, bool strategic)
{
        cJSON *old = cJSON_GetObjectItemCaseSensitive(object, m->string);

        if (cJSON_IsNull(m)) {
                cJSON_DeleteItemFromObjectCaseSensitive(object, m->string);
                return 0;
        }
        if (strategic && cJSON_IsArray(m) && strcmp(m->string, "conditions") == 0)
                return merge_conditions(object, m);
        if (!cJSON_IsObject(m)) {
                set_member(object, m->string, cJSON_Duplicate(m, true));
                return 0;
        }
        /* Merge into a new empty object instead of copying, so that nulls nested in the patch are not stored. */
        if (!cJSON_IsObject(old))
                old = set_member(object, m->string, cJSON_CreateObject());
        return patch_apply(old, m, strategic);
}

int patch_apply(cJSON *object, const cJSON *patch, bool strategic)
{
        const cJSON *m;
        int r;

        if (!cJSON_IsObject(object))
                return ERR_MALFORMED;
        cJSON_ArrayForEach (m, patch) {
                r = merge_member(object, m, strategic);
                if (r < 0)
                        return r;
        }
        return 0;
}
