/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the sorted key-value lists that hold labels and annotations; selector.h declares them. Pure: no
 * I/O, clock or logging. */
#include "common/api/selector.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/json.h"

struct kv_member { /* A member of a JSON object, and its position there. */
        const cJSON *item;
        size_t index;
};

static int kv_cmp(const void *a, const void *b)
{
        const struct kv *x = a, *y = b;

        return strcmp(x->key, y->key);
}

static int compare_members(const void *a, const void *b)
{
        const struct kv_member *x = a, *y = b;
        int order = strcmp(x->item->string, y->item->string);

        return order != 0 ? order : (x->index > y->index) - (x->index < y->index);
}

static bool should_keep(const cJSON *item, const char *const *prefixes)
{
        if (!cJSON_IsString(item))
                return false;
        if (!prefixes)
                return true;
        for (; *prefixes; prefixes++)
                if (strncmp(item->string, *prefixes, strlen(*prefixes)) == 0)
                        return true;
        return false;
}

/* Returns a static string for a well-known label or annotation key, or else a copy in the arena. This saves
 * memory, because most of the thousands of cached objects have some of these keys. */
static const char *intern_key(struct arena *a, const char *key)
{
        static const char *const known[] = {
                "app.kubernetes.io/component",
                "app.kubernetes.io/instance",
                "app.kubernetes.io/managed-by",
                "app.kubernetes.io/name",
                "app.kubernetes.io/part-of",
                "app.kubernetes.io/version",
                "helm.sh/chart",
                "metallb.io/ip-allocated-from-pool",
        };

        for (size_t i = 0; i < ARRAY_LEN(known); i++)
                if (strcmp(key, known[i]) == 0)
                        return known[i];
        return arena_dup(a, key);
}

static bool fits(const struct kv_filter *filter, size_t n_kept, const cJSON *item)
{
        return n_kept < filter->max_entries && strlen(item->valuestring) <= filter->max_value;
}

struct kv_list kv_list_from_filtered(struct arena *a, const cJSON *json, struct kv_filter *filter)
{
        CLEANUP(freep) struct kv_member *members = NULL;
        struct kv_list l = { 0 };
        const cJSON *item;
        size_t n = 0;

        if (!cJSON_IsObject(json))
                return l;
        members = xcalloc((size_t)cJSON_GetArraySize(json) + 1, sizeof(*members));
        cJSON_ArrayForEach (item, json) {
                if (!should_keep(item, filter->prefixes))
                        continue;
                if (!fits(filter, n, item)) {
                        filter->is_exceeded = true;
                        continue;
                }
                members[n] = (struct kv_member){ item, n };
                n++;
        }
        qsort(members, n, sizeof(*members), compare_members);
        l.v = arena_calloc(a, n, sizeof(*l.v));
        for (size_t i = 0; i < n; i++) {
                item = members[i].item;
                if (i > 0 && strcmp(members[i - 1].item->string, item->string) == 0)
                        continue;
                l.v[l.n].key = intern_key(a, item->string);
                l.v[l.n++].value = arena_dup(a, item->valuestring);
        }
        return l;
}

struct kv_list kv_list_from_prefixed(struct arena *a, const cJSON *json, const char *const *prefixes)
{
        return kv_list_from_filtered(a, json,
                &(struct kv_filter){ .prefixes = prefixes, .max_entries = SIZE_MAX, .max_value = SIZE_MAX });
}

struct kv_list kv_list_from(struct arena *a, const cJSON *json)
{
        return kv_list_from_prefixed(a, json, NULL);
}

const char *kv_get(const struct kv_list *l, const char *key)
{
        const struct kv want = { key, NULL }, *found;

        found = l->n > 0 ? bsearch(&want, l->v, l->n, sizeof(*l->v), kv_cmp) : NULL;
        return found ? found->value : NULL;
}

bool kv_list_equal(const struct kv_list *a, const struct kv_list *b)
{
        if (a->n != b->n)
                return false;
        for (size_t i = 0; i < a->n; i++)
                if (strcmp(a->v[i].key, b->v[i].key) != 0 || strcmp(a->v[i].value, b->v[i].value) != 0)
                        return false;
        return true;
}
