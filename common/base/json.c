/* SPDX-License-Identifier: Apache-2.0 */
/* Implements JSON parsing and typed access. cJSON does the parsing, but a first pass over the input enforces
 * four rules that cJSON does not:
 *
 * - Nesting is bounded, because cJSON recurses.
 * - All brackets and quotes are closed. Before 1.7.18, cJSON otherwise reads past the end of the input
 *   (CVE-2023-53154).
 * - There is no NUL byte, which would hide the rest of the input.
 * - No string contains \u0000. cJSON strings end at the first NUL, so the name "a\u0000b" would read as "a".
 *   The escape is replaced by U+FFFD, which no valid name contains. */
#include "common/base/json.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/err.h"

/* 2^53 - 1. Adjacent integers above this limit map to the same double. */
constexpr double INT_MAX_EXACT = 9007199254740991.0;

struct json_scanner {
        unsigned depth;
        bool in_string;
        bool nul_escape; /* The input contains a \u0000 escape. */
};

/* Scans the character or escape at @p, which is inside a string. Returns the number of bytes consumed. */
static size_t scan_string(struct json_scanner *s, const char *p, size_t remaining)
{
        if (p[0] == '"')
                s->in_string = false;
        if (p[0] != '\\' || remaining < 2)
                return 1;
        if (remaining >= 6 && memcmp(p, "\\u0000", 6) == 0)
                s->nul_escape = true;
        return 2;
}

static int prescan(struct json_scanner *s, const char *p, size_t len)
{
        for (size_t i = 0; (i = json_next_delimiter(p, i, len)) < len;) {
                if (p[i] == '\0')
                        return ERR_MALFORMED;
                if (s->in_string) {
                        i += scan_string(s, p + i, len - i);
                        continue;
                }
                if (p[i] == '"')
                        s->in_string = true;
                else if ((p[i] == '{' || p[i] == '[') && ++s->depth > JSON_DEPTH_MAX)
                        return ERR_TOO_BIG;
                else if ((p[i] == '}' || p[i] == ']') && s->depth-- == 0)
                        return ERR_MALFORMED;
                i++;
        }
        return s->in_string || s->depth > 0 ? ERR_MALFORMED : 0;
}

/* Returns a copy of the input with each \u0000 replaced by \ufffd. */
static char *without_nul_escapes(const char *bytes, size_t len)
{
        char *copy = xmalloc(len);

        memcpy(copy, bytes, len);
        for (size_t i = 0; i + 6 <= len; i++) {
                if (copy[i] != '\\')
                        continue;
                if (memcmp(copy + i, "\\u0000", 6) == 0)
                        memcpy(copy + i, "\\ufffd", 6);
                i++; /* Skip the escaped character, which cannot start another escape. */
        }
        return copy;
}

static const char *skip_whitespace(const char *p, const char *end)
{
        while (p < end && (*p == ' ' || *p == '\t' || *p == '\r' || *p == '\n'))
                p++;
        return p;
}

/* Parses the document at *@p and advances *@p past the document and any trailing whitespace. */
static int parse_document(cJSON **ret, const char **p, const char *end)
{
        const char *next = nullptr;
        cJSON *tree;

        tree = cJSON_ParseWithLengthOpts(*p, (size_t)(end - *p), &next, false);
        if (!tree)
                return ERR_MALFORMED;
        *p = skip_whitespace(next, end);
        *ret = tree;
        return 0;
}

/* Parses at most @max concatenated documents into an array. */
static int parse_documents(cJSON **ret, const char *bytes, size_t len, size_t max)
{
        CLEANUP(json_deletep) cJSON *all = nullptr;
        CLEANUP(freep) char *copy = nullptr;
        struct json_scanner s = {};
        const char *end;
        int r = prescan(&s, bytes, len);

        if (r < 0)
                return r;
        if (s.nul_escape) {
                copy = without_nul_escapes(bytes, len);
                bytes = copy;
        }
        all = cJSON_CreateArray();
        end = bytes + len;
        for (size_t n = 0; n == 0 || bytes < end; n++) {
                cJSON *document;

                if (n == max)
                        return ERR_MALFORMED;
                r = parse_document(&document, &bytes, end);
                if (r < 0)
                        return r;
                (void)cJSON_AddItemToArray(all, document); /* Fails only if an argument is nullptr. */
        }
        *ret = TAKE(all);
        return 0;
}

size_t json_count_values(const char *bytes, size_t len)
{
        struct json_scanner s = {};
        size_t n = 1;

        for (size_t i = 0; i < len;) {
                if (s.in_string) {
                        i += scan_string(&s, bytes + i, len - i);
                        continue;
                }
                s.in_string = bytes[i] == '"';
                n += bytes[i] == ',' || bytes[i] == '[' || bytes[i] == '{';
                i++;
        }
        return n;
}

int json_parse_all(cJSON **ret, const char *bytes, size_t len)
{
        return parse_documents(ret, bytes, len, SIZE_MAX);
}

int json_parse(cJSON **ret, const char *bytes, size_t len)
{
        CLEANUP(json_deletep) cJSON *all = nullptr;
        int r = parse_documents(&all, bytes, len, 1);

        if (r == 0)
                *ret = cJSON_DetachItemFromArray(all, 0);
        return r;
}

/* Returns member @key of @obj, or nullptr if the member is absent or null. */
static const cJSON *get_member(const cJSON *obj, const char *key)
{
        const cJSON *item = cJSON_GetObjectItemCaseSensitive(obj, key);

        return cJSON_IsNull(item) ? nullptr : item;
}

int json_str(const cJSON *obj, const char *key, const char **ret)
{
        const cJSON *item = get_member(obj, key);

        if (!item)
                return -ENOENT;
        if (!cJSON_IsString(item) || !item->valuestring)
                return -EPROTOTYPE;
        *ret = item->valuestring;
        return 0;
}

int json_bool(const cJSON *obj, const char *key, bool *ret)
{
        const cJSON *item = get_member(obj, key);

        if (!item)
                return -ENOENT;
        if (!cJSON_IsBool(item))
                return -EPROTOTYPE;
        *ret = cJSON_IsTrue(item);
        return 0;
}

int json_int(const cJSON *obj, const char *key, int64_t *ret)
{
        const cJSON *item = get_member(obj, key);

        if (!item)
                return -ENOENT;
        if (!cJSON_IsNumber(item))
                return -EPROTOTYPE;
        if (!(item->valuedouble >= -INT_MAX_EXACT && item->valuedouble <= INT_MAX_EXACT) ||
                item->valuedouble != (double)(int64_t)item->valuedouble)
                return -ERANGE;
        *ret = (int64_t)item->valuedouble;
        return 0;
}

int64_t json_int_clamped(const cJSON *obj, const char *key, int64_t fallback)
{
        const cJSON *item = get_member(obj, key);
        int64_t value = fallback;

        if (json_int(obj, key, &value) == -ERANGE) {
                if (item->valuedouble > INT_MAX_EXACT)
                        return INT64_MAX;
                if (item->valuedouble < -INT_MAX_EXACT)
                        return INT64_MIN;
        }
        return value;
}

int json_obj(const cJSON *obj, const char *key, const cJSON **ret)
{
        const cJSON *item = get_member(obj, key);

        if (!item)
                return -ENOENT;
        if (!cJSON_IsObject(item))
                return -EPROTOTYPE;
        *ret = item;
        return 0;
}

int json_arr(const cJSON *obj, const char *key, const cJSON **ret)
{
        const cJSON *item = get_member(obj, key);

        if (!item)
                return -ENOENT;
        if (!cJSON_IsArray(item))
                return -EPROTOTYPE;
        *ret = item;
        return 0;
}

static const cJSON *get_member_n(const cJSON *obj, const char *key, size_t len)
{
        const cJSON *item;

        if (!cJSON_IsObject(obj))
                return nullptr;
        cJSON_ArrayForEach (item, obj) {
                if (strncmp(item->string, key, len) == 0 && item->string[len] == '\0')
                        return cJSON_IsNull(item) ? nullptr : item;
        }
        return nullptr;
}

const cJSON *json_at(const cJSON *obj, const char *path)
{
        while (obj) {
                size_t len = strcspn(path, ".");

                obj = get_member_n(obj, path, len);
                if (path[len] == '\0')
                        break;
                path += len + 1;
        }
        return obj;
}

const char *json_str_at(const cJSON *obj, const char *path, const char *fallback)
{
        const char *text = cJSON_GetStringValue(json_at(obj, path));

        return text ? text : fallback;
}
