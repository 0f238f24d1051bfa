/* SPDX-License-Identifier: Apache-2.0 */
/* Implements patch_apply() of patch.h: a JSON merge patch (RFC 7396), plus the part of strategic merge that
 * merges conditions by type. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <string.h>

#include "controller/status/patch.h"

/* Replaces a member by deleting and adding it. cJSON's replace function is avoided, because version 1.7.15
 * leaves the member without a name if it runs out of memory. */
static int set_member(cJSON *object, const char *key, cJSON *value)
{
        if (!value)
                return -ENOMEM;
        cJSON_DeleteItemFromObjectCaseSensitive(object, key);
        if (cJSON_AddItemToObject(object, key, value))
                return 0;
        cJSON_Delete(value);
        return -ENOMEM;
}

static int merge_condition(cJSON *list, const cJSON *c)
{
        const char *type = json_str_at(c, "type", "");
        bool drop = json_at(c, "$patch") != NULL;
        cJSON *old, *copy;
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
        copy = cJSON_Duplicate(c, true);
        if (!copy)
                return -ENOMEM;
        if (cJSON_AddItemToArray(list, copy))
                return 0;
        cJSON_Delete(copy);
        return -ENOMEM;
}

static int merge_conditions(cJSON *object, const cJSON *conditions)
{
        cJSON *list = cJSON_GetObjectItemCaseSensitive(object, conditions->string);
        const cJSON *c;
        int r;

        if (!cJSON_IsArray(list)) {
                r = set_member(object, conditions->string, cJSON_CreateArray());
                if (r < 0)
                        return r;
                list = cJSON_GetObjectItemCaseSensitive(object, conditions->string);
        }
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
        int r;

        if (cJSON_IsNull(m)) {
                cJSON_DeleteItemFromObjectCaseSensitive(object, m->string);
                return 0;
        }
        if (strategic && cJSON_IsArray(m) && strcmp(m->string, "conditions") == 0)
                return merge_conditions(object, m);
        if (!cJSON_IsObject(m))
                return set_member(object, m->string, cJSON_Duplicate(m, true));
        if (!cJSON_IsObject(old)) {
                /* Merge into a new empty object instead of copying, so that nulls nested in the patch are not
                 * stored. */
                r = set_member(object, m->string, cJSON_CreateObject());
                if (r < 0)
                        return r;
                old = cJSON_GetObjectItemCaseSensitive(object, m->string);
        }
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
