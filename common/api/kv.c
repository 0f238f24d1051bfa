/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the sorted key-value lists that hold labels and annotations; selector.h declares them. Pure: no
 * I/O, clock or logging. */
#include "common/api/selector.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/label.h"
#include "common/base/alloc.h"
#include "common/base/fnv.h"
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
                "metallb.io/assigned-ips",
                "metallb.io/ip-allocated-from-pool",
        };

        for (size_t i = 0; i < ARRAY_LEN(known); i++)
                if (strcmp(key, known[i]) == 0)
                        return known[i];
        return arena_dup(a, key);
}

/* Returns the length of the white space with which the @len bytes at @text begin or end, or 0. Text that is pasted
 * from a web page or a Windows editor brings no-break spaces, zero-width spaces and byte order marks. */
static size_t space_len(const char *text, size_t len, bool at_end)
{
        static const char *const spaces[] = { " ", "\t", "\n", "\v", "\f", "\r", "\xc2\xa0", "\xe2\x80\x8b",
                "\xef\xbb\xbf" };

        for (size_t i = 0; i < ARRAY_LEN(spaces); i++) {
                const size_t n = strlen(spaces[i]);
                const bool is_there = n <= len && memcmp(at_end ? text + len - n : text, spaces[i], n) == 0;

                if (is_there)
                        return n;
        }
        return 0;
}

char *kv_trim(const char *text)
{
        const char *start = text;
        size_t len = strlen(text), n;

        for (; (n = space_len(start, len, false)) > 0; len -= n)
                start += n;
        while ((n = space_len(start, len, true)) > 0)
                len -= n;
        return len > 0 ? xstrndup(start, len) : xstrdup(text);
}

static const char *copy_value(struct arena *a, const char *value, const struct kv_filter *filter)
{
        CLEANUP(freep) char *trimmed = filter->prefixes ? kv_trim(value) : nullptr;
        char shortened[LABEL_VALUE_MAX];

        if (trimmed)
                value = trimmed;
        return arena_dup(a, strlen(value) > filter->max_value ? label_value(shortened, value) : value);
}

static bool is_known(const char *key, const char *const *known)
{
        for (; known && *known; known++)
                if (strcmp(key, *known) == 0)
                        return true;
        return false;
}

struct kv_list kv_list_from_filtered(struct arena *a, const cJSON *json, struct kv_filter *filter)
{
        CLEANUP(freep) struct kv_member *members = nullptr;
        struct kv_list l = {};
        const cJSON *item;
        size_t n = 0, n_counted = 0;

        if (!cJSON_IsObject(json))
                return l;
        members = xcalloc((size_t)cJSON_GetArraySize(json) + 1, sizeof(*members));
        cJSON_ArrayForEach (item, json) {
                if (!should_keep(item, filter->prefixes))
                        continue;
                const bool is_excess =
                        !is_known(item->string, filter->known) && ++n_counted > filter->max_entries;

                if (is_excess) {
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
                l.v[l.n++].value = copy_value(a, item->valuestring, filter);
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
        return kv_list_from_prefixed(a, json, nullptr);
}

struct kv_list kv_list_with(struct arena *a, const struct kv_list *l, const char *key, const char *value)
{
        struct kv_list copy = { .v = arena_calloc(a, (size_t)l->n + 1, sizeof(struct kv)), .rest = l->rest };
        size_t i = 0;

        for (; i < l->n && strcmp(l->v[i].key, key) < 0; i++)
                copy.v[copy.n++] = l->v[i];
        copy.v[copy.n++] = (struct kv){ key, value };
        for (; i < l->n; i++)
                if (strcmp(l->v[i].key, key) != 0)
                        copy.v[copy.n++] = l->v[i];
        return copy;
}

const char *kv_get(const struct kv_list *l, const char *key)
{
        const struct kv want = { key, nullptr }, *found;

        found = l->n > 0 ? bsearch(&want, l->v, l->n, sizeof(*l->v), kv_cmp) : nullptr;
        return found ? found->value : nullptr;
}

static uint32_t hash_of(const char *text)
{
        const uint64_t h = fnv_text(FNV_BASIS, text);

        return (uint32_t)(h ^ h >> 32);
}

struct kv_list kv_list_digest(struct arena *a, const cJSON *json, uint16_t max)
{
        struct kv_digest *v = arena_calloc(a, MIN((size_t)cJSON_GetArraySize(json), (size_t)max), sizeof(*v));
        struct kv_list l = { .digests = v };
        const cJSON *item;

        if (!cJSON_IsObject(json))
                return l;
        cJSON_ArrayForEach (item, json) {
                if (l.n_digests == max)
                        l.rest = KV_REST_FAILS;
                else if (cJSON_IsString(item))
                        v[l.n_digests++] =
                                (struct kv_digest){ hash_of(item->string), hash_of(item->valuestring) };
        }
        return l;
}

static bool has_digest(const struct kv_list *l, const char *key, const char *value)
{
        const uint32_t key_hash = hash_of(key);

        for (size_t i = 0; i < l->n_digests; i++) {
                const bool is_found =
                        l->digests[i].key == key_hash && (!value || l->digests[i].value == hash_of(value));

                if (is_found)
                        return true;
        }
        return false;
}

bool kv_has(const struct kv_list *l, const char *key, const char *value)
{
        const char *found = kv_get(l, key);

        if (l->n_digests > 0)
                return has_digest(l, key, value);
        return found && (!value || strcmp(found, value) == 0);
}

bool kv_list_equal(const struct kv_list *a, const struct kv_list *b)
{
        const bool has_same_shape = a->n == b->n && a->n_digests == b->n_digests && a->rest == b->rest;

        if (!has_same_shape)
                return false;
        if (a->n_digests > 0)
                return memcmp(a->digests, b->digests, a->n_digests * sizeof(*a->digests)) == 0;
        for (size_t i = 0; i < a->n; i++)
                if (strcmp(a->v[i].key, b->v[i].key) != 0 || strcmp(a->v[i].value, b->v[i].value) != 0)
                        return false;
        return true;
}
