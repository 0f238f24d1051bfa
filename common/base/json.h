/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* json - typed accessors on top of cJSON that distinguish a missing field from a field of the wrong type.
 * Pure: no I/O, clock or logging.
 *
 * Returned values are borrowed from the tree. cJSON stores numbers as doubles, so integers beyond 2^53 - 1
 * are rejected with -ERANGE instead of being rounded. If an object has duplicate keys, the first member
 * wins. */
#include <cjson/cJSON.h>

#include "common/base/base.h"
#include "common/base/err.h"

constexpr int JSON_DEPTH_MAX = 64; /* Deepest nesting that json_parse() accepts. */

/* Parses exactly @len bytes, which need not be NUL-terminated. Free the tree with cJSON_Delete(). Returns 0,
 * ERR_MALFORMED or ERR_TOO_BIG (nested too deeply).
 *
 * Trailing whitespace is allowed; trailing text and NUL bytes are not. An escaped NUL (\u0000) is replaced by
 * U+FFFD, because a NUL would end the C string. */
int json_parse(cJSON **ret, const char *bytes, size_t len) MUST_CHECK;
/* Returns an upper bound on the values in a JSON text, each of which takes up to 150 bytes in a parsed tree. */
size_t json_count_values(const char *bytes, size_t len);
/* Parses one or more concatenated JSON documents, optionally separated by whitespace, into a JSON array. */
int json_parse_all(cJSON **ret, const char *bytes, size_t len) MUST_CHECK;
static inline void json_deletep(cJSON **p)
{
        cJSON_Delete(*p);
        *p = nullptr;
}

/* Returns the index of the first NUL, quote, backslash, brace or bracket at or after @i, or @len if there is
 * none. Lets a scanner skip the ordinary bytes that make up most of the input. */
static inline size_t json_next_delimiter(const char *p, size_t i, size_t len)
{
        static const bool is_delimiter[256] = { ['\0'] = true,
                ['"'] = true,
                ['\\'] = true,
                ['{'] = true,
                ['}'] = true,
                ['['] = true,
                [']'] = true };

        while (i < len && !is_delimiter[(unsigned char)p[i]])
                i++;
        return i;
}

/* The typed accessors read member @key of @obj. They return 0, -ENOENT if the member is absent or null or if
 * @obj is nullptr, -EPROTOTYPE if the member has another type, or -ERANGE if json_int() finds a fraction or a
 * value beyond +/-(2^53 - 1). On failure *ret is unchanged, so the caller can preset a default. */
int json_str(const cJSON *obj, const char *key, const char **ret);
int json_bool(const cJSON *obj, const char *key, bool *ret);
int json_int(const cJSON *obj, const char *key, int64_t *ret);
/* Returns the integer member @key. Values beyond +/-(2^53 - 1) become INT64_MAX or INT64_MIN. Returns
 * @fallback if the member is absent or not an integer. */
int64_t json_int_clamped(const cJSON *obj, const char *key, int64_t fallback);
int json_obj(const cJSON *obj, const char *key, const cJSON **ret);
int json_arr(const cJSON *obj, const char *key, const cJSON **ret);
/* Looks up a dotted path of object members, such as "spec.loadBalancerIP". Returns nullptr if any component
 * is missing. */
const cJSON *json_at(const cJSON *obj, const char *path);
/* Returns the string at a dotted path, or @fallback if there is no string. */
const char *json_str_at(const cJSON *obj, const char *path, const char *fallback);

/* Converts an RFC 3339 timestamp such as "2026-11-22T01:02:03Z" to Unix time. Fractional seconds are dropped.
 * Returns 0 or ERR_MALFORMED. As strptime() does, it accepts some invalid dates, which no API server writes. */
int json_time(const char *text, int64_t *ret) MUST_CHECK;
/* Formats Unix time as an RFC 3339 timestamp in UTC, which uses 21 bytes of @out. Times outside the years 0
 * to 9999 are clamped. Returns @out. */
const char *json_time_format(int64_t seconds, char out[static 32]);
