/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* spec - reads the fields of a spec strictly, for the decoders of the BGP kinds. A value of the wrong type is an
 * error, because the plugin also reads files that no API server has checked. Pure: no I/O, clock or logging. */
#include "common/api/object.h"

struct spec_reader {
        const cJSON *json; /* The spec; may be nullptr. */
        struct arena *arena;
        const char **error; /* Receives the first error. */
};

#define SPEC_FAIL(r, ...) object_set_error((r)->error, (r)->arena, __VA_ARGS__)

/* Each returns @fallback, false or an empty value if the field is absent or invalid. */
uint32_t spec_uint(
        const struct spec_reader *r, const char *field, uint32_t min, uint32_t max, uint32_t fallback);
bool spec_bool(const struct spec_reader *r, const char *field);
const char *spec_text(const struct spec_reader *r, const char *field); /* Borrowed from the JSON. */
/* A repeated entry in these lists is an error. */
struct str_list spec_names(const struct spec_reader *r, const char *field);
struct selector_list spec_selectors(const struct spec_reader *r, const char *field);
