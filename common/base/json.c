/* SPDX-License-Identifier: Apache-2.0 */
/* Implements JSON parsing, typed access and RFC 3339 timestamps. cJSON does the parsing, but a first pass
 * over the input enforces four rules that cJSON does not:
 *
 * - Nesting is bounded, because cJSON recurses.
 * - All brackets and quotes are closed. Before 1.7.18, cJSON otherwise reads past the end of the input
 *   (CVE-2023-53154).
 * - There is no NUL byte, which would hide the rest of the input.
 * - No string contains \u0000. cJSON strings end at the first NUL, so the name "a\u0000b" would read as "a".
 *   The escape is replaced by U+FFFD, which no valid name contains. */
#include "common/base/json.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/err.h"

/* 2^53 - 1. Adjacent integers above this limit map to the same double. */
#define INT_MAX_EXACT 9007199254740991.0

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

/* Returns a copy of the input with each \u0000 replaced by \ufffd, or NULL if out of memory. */
static char *without_nul_escapes(const char *bytes, size_t len)
{
        char *copy = malloc(len);

        if (!copy)
                return NULL;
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
        const char *next = NULL;
        cJSON *tree;

        /* cJSON returns NULL for both a syntax error and a failed allocation. Only errno distinguishes the
         * two cases. */
        errno = 0;
        tree = cJSON_ParseWithLengthOpts(*p, (size_t)(end - *p), &next, false);
        if (!tree)
                return errno == ENOMEM ? -ENOMEM : ERR_MALFORMED;
        *p = skip_whitespace(next, end);
        *ret = tree;
        return 0;
}

/* Parses at most @max concatenated documents into an array. */
static int parse_documents(cJSON **ret, const char *bytes, size_t len, size_t max)
{
        CLEANUP(json_deletep) cJSON *all = NULL;
        CLEANUP(freep) char *copy = NULL;
        struct json_scanner s = { 0 };
        const char *end;
        int r = prescan(&s, bytes, len);

        if (r < 0)
                return r;
        if (s.nul_escape) {
                copy = without_nul_escapes(bytes, len);
                if (!copy)
                        return -ENOMEM;
                bytes = copy;
        }
        all = cJSON_CreateArray();
        if (!all)
                return -ENOMEM;
        end = bytes + len;
        for (size_t n = 0; n == 0 || bytes < end; n++) {
                cJSON *document;

                if (n == max)
                        return ERR_MALFORMED;
                r = parse_document(&document, &bytes, end);
                if (r < 0)
                        return r;
                (void)cJSON_AddItemToArray(all, document); /* Fails only if an argument is NULL. */
        }
        *ret = TAKE(all);
        return 0;
}

int json_parse_all(cJSON **ret, const char *bytes, size_t len)
{
        return parse_documents(ret, bytes, len, SIZE_MAX);
}

int json_parse(cJSON **ret, const char *bytes, size_t len)
{
        CLEANUP(json_deletep) cJSON *all = NULL;
        int r = parse_documents(&all, bytes, len, 1);

        if (r == 0)
                *ret = cJSON_DetachItemFromArray(all, 0);
        return r;
}

/* Returns member @key of @obj, or NULL if the member is absent or null. */
static const cJSON *get_member(const cJSON *obj, const char *key)
{
        const cJSON *item = cJSON_GetObjectItemCaseSensitive(obj, key);

        return cJSON_IsNull(item) ? NULL : item;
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
                return NULL;
        cJSON_ArrayForEach (item, obj) {
                if (strncmp(item->string, key, len) == 0 && item->string[len] == '\0')
                        return cJSON_IsNull(item) ? NULL : item;
        }
        return NULL;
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

/* Reads exactly @n decimal digits and advances *@p past them. Returns the value, or -1 on a non-digit. */
static int read_digits(const char **p, unsigned n)
{
        int value = 0;

        for (; n > 0; n--, (*p)++) {
                if (**p < '0' || **p > '9')
                        return -1;
                value = value * 10 + (**p - '0');
        }
        return value;
}

static bool skip_char(const char **p, char c)
{
        if (**p != c)
                return false;
        (*p)++;
        return true;
}

static bool is_leap(int year)
{
        return (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
}

static int month_days(int year, int month)
{
        static const int days[] = { 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 };

        return days[month - 1] + (month == 2 && is_leap(year));
}

/* Returns the number of days from 1970-01-01 to January 1 of @year (0 .. 10000). */
static int64_t year_start(int year)
{
        /* Add one 400-year leap cycle to keep y positive, so that the divisions round down. */
        int y = year - 1 + 400;

        return (int64_t)365 * year + y / 4 - y / 100 + y / 400 - 97 - 719527;
}

/* Parses a time zone ("Z", "+hh:mm" or "-hh:mm") into an offset in seconds. Returns false for any other form
 * or for trailing text. */
static bool parse_zone(const char *p, int64_t *ret)
{
        int sign = *p == '-' ? -1 : 1, h, m;

        *ret = 0;
        if (skip_char(&p, 'Z') || skip_char(&p, 'z'))
                return *p == '\0';
        if (!skip_char(&p, '+') && !skip_char(&p, '-'))
                return false;
        h = read_digits(&p, 2);
        if (h < 0 || h > 23 || !skip_char(&p, ':'))
                return false;
        m = read_digits(&p, 2);
        if (m < 0 || m > 59 || *p != '\0')
                return false;
        *ret = sign * (h * 3600 + m * 60);
        return true;
}

int json_time(const char *text, int64_t *ret)
{
        int64_t days, zone;
        const char *p = text;
        int year, month, day, h, m, s;

        year = read_digits(&p, 4);
        if (year < 0 || !skip_char(&p, '-'))
                return ERR_MALFORMED;
        month = read_digits(&p, 2);
        if (month < 1 || month > 12 || !skip_char(&p, '-'))
                return ERR_MALFORMED;
        day = read_digits(&p, 2);
        if (day < 1 || day > month_days(year, month) || (!skip_char(&p, 'T') && !skip_char(&p, 't')))
                return ERR_MALFORMED;
        h = read_digits(&p, 2);
        if (h < 0 || h > 23 || !skip_char(&p, ':'))
                return ERR_MALFORMED;
        m = read_digits(&p, 2);
        if (m < 0 || m > 59 || !skip_char(&p, ':'))
                return ERR_MALFORMED;
        s = read_digits(&p, 2);
        if (s < 0 || s > 60) /* 60 is a leap second (RFC 3339 section 5.7). */
                return ERR_MALFORMED;
        if (skip_char(&p, '.')) {
                if (read_digits(&p, 1) < 0)
                        return ERR_MALFORMED;
                p += strspn(p, "0123456789");
        }
        if (!parse_zone(p, &zone))
                return ERR_MALFORMED;
        days = year_start(year) + day - 1;
        for (int i = 1; i < month; i++)
                days += month_days(year, i);
        *ret = days * 86400 + h * 3600 + m * 60 + s - zone;
        return 0;
}

const char *json_time_format(int64_t seconds, char out[static 32])
{
        unsigned day_seconds;
        int64_t days;
        int year, month = 1;

        seconds = MAX(seconds, year_start(0) * 86400);
        seconds = MIN(seconds, year_start(10000) * 86400 - 1);
        days = seconds / 86400 - (seconds % 86400 < 0);
        day_seconds = (unsigned)(seconds - days * 86400) % 86400;
        /* This estimate of the year is never too high and at most a few years too low. */
        year = (int)(1970 + (days < 0 ? days / 365 - 1 : days / 366));
        while (days >= year_start(year + 1))
                year++;
        days -= year_start(year);
        for (; days >= month_days(year, month); month++)
                days -= month_days(year, month);
        /* The modulo operations do not change any value. They prove to the compiler that the output fits in
         * 20 characters. */
        (void)snprintf(out, 32, "%04u-%02u-%02uT%02u:%02u:%02uZ", (unsigned)year % 10000,
                (unsigned)month % 100, ((unsigned)days + 1) % 100, day_seconds / 3600, day_seconds / 60 % 60,
                day_seconds % 60);
        return out;
}
