/* SPDX-License-Identifier: Apache-2.0 */
/* Implements spec.h. */
#include "common/api/spec.h"

#include <errno.h>
#include <inttypes.h>

uint32_t spec_uint(
        const struct spec_reader *r, const char *field, uint32_t min, uint32_t max, uint32_t fallback)
{
        int64_t value = 0;
        int code = json_int(r->json, field, &value);
        bool is_in_range = code == 0 && value >= min && value <= max;

        if (is_in_range)
                return (uint32_t)value;
        if (code != -ENOENT)
                SPEC_FAIL(r, "%s must be a number from %" PRIu32 " to %" PRIu32, field, min, max);
        return fallback;
}

bool spec_bool(const struct spec_reader *r, const char *field)
{
        bool value = false;

        if (json_bool(r->json, field, &value) == -EPROTOTYPE)
                SPEC_FAIL(r, "%s must be true or false", field);
        return value;
}

const char *spec_text(const struct spec_reader *r, const char *field)
{
        const char *text = "";

        if (json_str(r->json, field, &text) == -EPROTOTYPE)
                SPEC_FAIL(r, "%s must be a string", field);
        return text;
}

struct str_list spec_names(const struct spec_reader *r, const char *field)
{
        struct str_list names = str_list_field(r->arena, r->json, field, r->error);
        const char *duplicate = str_list_find_duplicate(&names, r->arena);

        if (duplicate)
                SPEC_FAIL(r, "duplicate definition of %s \"%.80s\"", field, duplicate);
        return names;
}

struct selector_list spec_selectors(const struct spec_reader *r, const char *field)
{
        struct selector_list list;
        struct err e = {};

        if (selector_list_parse(&list, r->arena, json_at(r->json, field), field, false, &e) == 0)
                return list;
        SPEC_FAIL(r, "%s", e.text);
        return (struct selector_list){};
}
