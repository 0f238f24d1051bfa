/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes an IPAddressPool and validates its ranges, reserved addresses and selectors. */
#include "common/api/pool.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/annotation.h"
#include "common/base/alloc.h"

struct pool_range_entry { /* A parsed range and its index in spec.addresses. */
        struct ip_range range;
        size_t index;
};

static int compare_by_first_address(const void *a, const void *b)
{
        const struct pool_range_entry *x = a, *y = b;

        return ip_cmp(&x->range.first, &y->range.first);
}

/* Sets the pool's error if two of its ranges overlap. After sorting by first address, any overlap shows up
 * between adjacent ranges. A pool of ten thousand entries therefore does not need a hundred million
 * comparisons. */
static void check_overlap(struct pool *p, struct pool_range_entry *v, size_t n)
{
        qsort(v, n, sizeof(*v), compare_by_first_address);
        for (size_t i = 1; i < n; i++) {
                if (!ip_range_overlaps(&v[i - 1].range, &v[i].range))
                        continue;
                object_set_error(&p->error, p->meta.arena,
                        "CIDR \"%.80s\" overlaps with already defined CIDR \"%.80s\"",
                        p->addresses.v[MAX(v[i - 1].index, v[i].index)],
                        p->addresses.v[MIN(v[i - 1].index, v[i].index)]);
                return;
        }
}

static bool is_range_from_v4_to_v6(const char *text)
{
        char first[IP_TEXT_MAX], last[IP_TEXT_MAX], rest;
        struct ip a, b;

        static_assert(IP_TEXT_MAX > 45, "the field widths below must fit");
        if (sscanf(text, " %45[0-9.] - %45s %c", first, last, &rest) != 2)
                return false;
        return ip_parse(&a, first) == 0 && ip_parse(&b, last) == 0 && b.family == IP_V6;
}

/* Removes the entries that pool.ignored describes, unless no other entry is left. */
static void drop_empty_ranges(struct pool *p)
{
        size_t n = 0, n_empty = 0;
        struct ip_range unused;
        struct err e = {};

        for (size_t i = 0; i < p->addresses.n; i++)
                n_empty += is_range_from_v4_to_v6(p->addresses.v[i]);
        if (n_empty == p->addresses.n)
                return;
        for (size_t i = 0; i < p->addresses.n; i++) {
                const char *text = p->addresses.v[i];

                if (!is_range_from_v4_to_v6(text))
                        p->addresses.v[n++] = text;
                else if (ip_range_parse(&unused, text, &e) < 0)
                        object_set_error(&p->ignored, p->meta.arena, "%s", e.text);
        }
        p->addresses.n = n;
}

static void fill_ranges(struct pool *p, const cJSON *list)
{
        CLEANUP(freep) struct pool_range_entry *entries = nullptr;
        struct err e = {};

        p->addresses = str_list_from(p->meta.arena, list);
        if (p->addresses.n == 0) {
                object_set_error(&p->error, p->meta.arena,
                        "pool has no prefixes defined: spec.addresses is empty; add a CIDR or a range");
                return;
        }
        if (p->addresses.n != (size_t)cJSON_GetArraySize(list))
                object_set_error(&p->error, p->meta.arena, "each entry of spec.addresses must be a string");
        drop_empty_ranges(p);
        entries = xcalloc(p->addresses.n, sizeof(*entries));
        p->ranges = arena_calloc(p->meta.arena, p->addresses.n, sizeof(*p->ranges));
        for (size_t i = 0; i < p->addresses.n; i++) {
                struct ip_range *range = &p->ranges[p->n_ranges];

                if (ip_range_parse(range, p->addresses.v[i], &e) < 0)
                        object_set_error(&p->error, p->meta.arena, "%s", e.text);
                else
                        entries[p->n_ranges++] = (struct pool_range_entry){ .range = *range, .index = i };
        }
        check_overlap(p, entries, p->n_ranges);
}

/* Parses one entry of the reserved-addresses annotation: a single address, or any form that spec.addresses
 * allows. */
static int parse_reserved(struct ip_range *ret, const char *text, struct err *e)
{
        struct ip ip;

        if (ip_parse(&ip, text) < 0)
                return ip_range_parse(ret, text, e);
        *ret = (struct ip_range){ ip, ip };
        return 0;
}

static void fill_reserved(struct pool *p)
{
        const char *text = annotation_get(&p->meta, POOL_RESERVED_ANNOTATION);
        CLEANUP(freep) char *copy = nullptr;
        size_t capacity = 1;
        char *cursor;
        struct err e = {};

        if (!text)
                return;
        copy = cursor = xstrdup(text);
        for (const char *c = text; *c; c++)
                capacity += *c == ',' || *c == '\n';
        p->reserved = arena_calloc(p->meta.arena, capacity, sizeof(*p->reserved));
        while (cursor) {
                char *part = strsep(&cursor, ",\n");
                size_t len;

                part += strspn(part, " \t\r\n");
                len = strlen(part);
                while (len > 0 && strchr(" \t\r\n", part[len - 1]))
                        part[--len] = '\0';
                if (len == 0)
                        continue;
                if (parse_reserved(&p->reserved[p->n_reserved], part, &e) == 0) {
                        p->n_reserved++;
                } else {
                        (void)err_wrap(&e, 0, "annotation " POOL_RESERVED_ANNOTATION);
                        object_set_error(&p->error, p->meta.arena, "%s", e.text);
                }
        }
}

static void fill_selectors(
        struct selector_list *ret, struct pool *p, const cJSON *allocation, const char *field)
{
        const cJSON *list = cJSON_GetObjectItemCaseSensitive(allocation, field);
        struct err e = {};

        if (selector_list_parse(ret, p->meta.arena, list, field, false, &e) < 0)
                object_set_error(&p->error, p->meta.arena, "%s", e.text);
}

static void fill_allocation(struct pool *p, const cJSON *allocation)
{
        const char *duplicate;

        p->has_service_allocation = true;
        p->priority = MAX(json_int_clamped(allocation, "priority", 0), (int64_t)0);
        p->namespaces = str_list_field(p->meta.arena, allocation, "namespaces", &p->error);
        duplicate = str_list_find_duplicate(&p->namespaces, p->meta.arena);
        if (duplicate)
                object_set_error(&p->error, p->meta.arena, "duplicate definition in namespaces field: \"%s\"",
                        duplicate);
        fill_selectors(&p->ns_selectors, p, allocation, "namespaceSelectors");
        fill_selectors(&p->service_selectors, p, allocation, "serviceSelectors");
}

static void fill_status(struct pool *p, const cJSON *json)
{
        const cJSON *status = json_at(json, "status");
        const struct {
                const char *key;
                int64_t *value;
        } counters[] = {
                { "assignedIPv4", &p->assigned4 },
                { "assignedIPv6", &p->assigned6 },
                { "availableIPv4", &p->available4 },
                { "availableIPv6", &p->available6 },
        };

        p->has_status = cJSON_IsObject(status) != 0;
        for (size_t i = 0; i < ARRAY_LEN(counters); i++) {
                *counters[i].value = json_int_clamped(status, counters[i].key, 0);
                if (!cJSON_IsNumber(cJSON_GetObjectItemCaseSensitive(status, counters[i].key)))
                        p->has_status = false;
        }
        p->reserved4 = json_int_clamped(status, "withheldIPv4", 0);
        p->reserved6 = json_int_clamped(status, "withheldIPv6", 0);
        p->conditions = condition_list_from(p->meta.arena, json_at(status, "conditions"));
}

static void fill_pool(struct object *o, const cJSON *json)
{
        struct pool *p = (struct pool *)o;
        const cJSON *spec = json_at(json, "spec"), *allocation = nullptr;
        const char *routed = annotation_get(o, POOL_ROUTED_ANNOTATION);

        p->is_routed = routed && strcmp(routed, "true") == 0;
        p->auto_assign = true;
        (void)json_bool(spec, "autoAssign", &p->auto_assign);
        (void)json_bool(spec, "avoidBuggyIPs", &p->avoid_buggy_ips);
        fill_status(p, json);
        fill_ranges(p, json_at(spec, "addresses"));
        if (json_obj(spec, "serviceAllocation", &allocation) == -EPROTOTYPE)
                object_set_error(&p->error, o->arena, "serviceAllocation is not an object");
        if (allocation)
                fill_allocation(p, allocation);
        fill_reserved(p);
}

int pool_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct pool), .fill = fill_pool };

        return object_build(ret, &kind, json);
}

bool pool_same_ranges(const struct pool *a, const struct pool *b)
{
        bool same = a->n_ranges == b->n_ranges;

        for (size_t i = 0; same && i < a->n_ranges; i++)
                same = ip_equal(&a->ranges[i].first, &b->ranges[i].first) &&
                        ip_equal(&a->ranges[i].last, &b->ranges[i].last);
        return same;
}
