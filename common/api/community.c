/* SPDX-License-Identifier: Apache-2.0 */
/* Implements community.h. */
#include "common/api/community.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define LARGE_PREFIX "large:"
constexpr int DIGITS_MAX = 10;

/* Parses exactly @n decimal numbers that are separated by colons. */
static bool parse_numbers(uint32_t *ret, size_t n, uint32_t max, const char *text)
{
        for (size_t i = 0; i < n; i++) {
                size_t digits = strspn(text, "0123456789");
                unsigned long long value = strtoull(text, nullptr, 10);
                bool is_number = digits > 0 && digits <= DIGITS_MAX && value <= max;

                if (!is_number)
                        return false;
                if (text[digits] != (i + 1 < n ? ':' : '\0'))
                        return false;
                ret[i] = (uint32_t)value;
                text += digits + 1;
        }
        return true;
}

static bool parse_standard(struct community_value *ret, const char *text)
{
        uint32_t halves[2];

        if (!parse_numbers(halves, ARRAY_LEN(halves), UINT16_MAX, text))
                return false;
        *ret = (struct community_value){ .parts = { halves[0] << 16 | halves[1] } };
        return true;
}

static bool parse_large(struct community_value *ret, const char *text)
{
        if (strncmp(text, LARGE_PREFIX, strlen(LARGE_PREFIX)) != 0)
                return false;
        ret->is_large = true;
        return parse_numbers(ret->parts, ARRAY_LEN(ret->parts), UINT32_MAX, text + strlen(LARGE_PREFIX));
}

int community_value_parse(struct community_value *ret, const char *text, struct err *e)
{
        if (parse_standard(ret, text))
                return 0;
        if (parse_large(ret, text))
                return 0;
        /* Scripts look for MetalLB's opening words. */
        if (strchr(text, ':') != strrchr(text, ':'))
                return err_set(e, ERR_MALFORMED,
                        "invalid community value: %sexpected community to be of format large:1:2:3, but it is \"%.60s\"",
                        strncmp(text, LARGE_PREFIX, strlen(LARGE_PREFIX)) == 0 ? "invalid section; " : "",
                        text);
        return err_set(e, ERR_MALFORMED,
                "invalid community value: invalid section in \"%.60s\"; use two numbers up to 65535, such as 1234:5678, or large:1:2:3",
                text);
}

int community_value_cmp(const struct community_value *a, const struct community_value *b)
{
        if (a->is_large != b->is_large)
                return a->is_large ? 1 : -1;
        for (size_t i = 0; i < ARRAY_LEN(a->parts); i++)
                if (a->parts[i] != b->parts[i])
                        return a->parts[i] < b->parts[i] ? -1 : 1;
        return 0;
}

static int by_name(const void *a, const void *b)
{
        const struct community_alias *x = a, *y = b;

        return strcmp(x->name, y->name);
}

static void fill_community(struct object *o, const cJSON *json)
{
        struct community *c = (struct community *)o;
        const cJSON *list = nullptr, *item;
        struct err e = {};

        if (json_arr(json_at(json, "spec"), "communities", &list) == -EPROTOTYPE)
                object_set_error(&c->error, o->arena, "communities must be a list");
        c->aliases = arena_calloc(o->arena, (size_t)cJSON_GetArraySize(list) + 1, sizeof(*c->aliases));
        cJSON_ArrayForEach (item, list) {
                struct community_alias *alias = &c->aliases[c->n_aliases++];

                alias->name = object_text(o->arena, item, "name");
                if (community_value_parse(&alias->value, json_str_at(item, "value", ""), &e) < 0)
                        object_set_error(
                                &c->error, o->arena, "parsing community \"%.60s\": %s", alias->name, e.text);
        }
        qsort(c->aliases, c->n_aliases, sizeof(*c->aliases), by_name);
        for (size_t i = 1; i < c->n_aliases; i++)
                if (by_name(&c->aliases[i - 1], &c->aliases[i]) == 0)
                        object_set_error(&c->error, o->arena, "duplicate definition of community \"%.60s\"",
                                c->aliases[i].name);
}

int community_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct community), .fill = fill_community };

        return object_build(ret, &kind, json);
}

const struct community_alias *community_find(const struct community *c, const char *name)
{
        const struct community_alias key = { .name = name };

        return bsearch(&key, c->aliases, c->n_aliases, sizeof(key), by_name);
}
