/* SPDX-License-Identifier: Apache-2.0 */
/* Tests JSON parsing, the typed accessors and RFC 3339 timestamps. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/json.h"
#include "test/lib/unit.h"

#define STR16(x) x x x x x x x x x x x x x x x x

static const struct {
        const char *text;
        int want;
} documents[] = {
        { "{}", 0 },
        { "[]", 0 },
        { " \t\r\n{ } \t\r\n", 0 },
        { "null", 0 },
        { "true", 0 },
        { "-1.5e3", 0 },
        { "\"x\"", 0 },
        { "\"\\\"\"", 0 },
        { "\"\\\\\"", 0 },
        { "\"]}[{\"", 0 },
        { "{\"a\":[1,2,{\"b\":null}]}", 0 },
        { "{\"a\":\"\\u00e4\\ud83d\\ude00\"}", 0 },
        { "", ERR_MALFORMED },
        { " ", ERR_MALFORMED },
        { "{", ERR_MALFORMED },
        { "}", ERR_MALFORMED },
        { "{]", ERR_MALFORMED },
        { "[1,]", ERR_MALFORMED },
        { "{\"1\":1,", ERR_MALFORMED }, /* The input of CVE-2023-53154. */
        { "{\"1\":1,}", ERR_MALFORMED },
        { "{\"a\"}", ERR_MALFORMED },
        { "{\"a\":}", ERR_MALFORMED },
        { "{a:1}", ERR_MALFORMED },
        { "{'a':1}", ERR_MALFORMED },
        { "[1 2]", ERR_MALFORMED },
        { "\"x", ERR_MALFORMED },
        { "\"x\\\"", ERR_MALFORMED },
        { "\"\\", ERR_MALFORMED },
        { "\"\\u12\"", ERR_MALFORMED },
        { "\"\\ud800\"", ERR_MALFORMED },
        { "{} {}", ERR_MALFORMED },
        { "{},", ERR_MALFORMED },
        { "{}x", ERR_MALFORMED },
        { "1 2", ERR_MALFORMED },
        /* Depth 64 is the limit. */
        { "nul", ERR_MALFORMED },
        { "-", ERR_MALFORMED },
        { STR16("[[[[") STR16("]]]]"), 0 },
        { STR16("[[[[") "[]" STR16("]]]]"), ERR_TOO_BIG }, /* Depth 65. */
        { STR16("{\"a\":") STR16("[[[") "1" STR16("]]]") STR16("}"), 0 },
        { STR16("{\"a\":") STR16("[[[") "{}" STR16("]]]") STR16("}"), ERR_TOO_BIG },
        { STR16("[[[[["), ERR_TOO_BIG }, /* The depth error is reported before the syntax error. */
        { "\"" STR16("[[[[[") "\"", 0 }, /* Brackets inside a string do not count as nesting. */
        { STR16("[],[],[],") "[]", ERR_MALFORMED },
        { "[" STR16("[],[],[],[],[],") "[]]", 0 }, /* Many arrays, but shallow nesting. */
};

TEST(parses_or_rejects_document, .rows = ARRAY_LEN(documents))
{
        cJSON untouched, *tree = &untouched;
        size_t len = strlen(documents[_i].text);
        char *exact = malloc(len > 0 ? len : 1);
        int r;

        ck_assert_ptr_nonnull(exact);
        /* The copy has no terminating NUL, so ASan catches a read past the end. */
        memcpy(exact, documents[_i].text, len);
        r = json_parse(&tree, exact, len);
        free(exact);
        ck_assert_msg(r == documents[_i].want, "%s: got %d", documents[_i].text, r);
        if (r < 0)
                ck_assert_ptr_eq(tree, &untouched);
        else
                cJSON_Delete(tree);
}

TEST(nul_byte_is_rejected)
{
        static const char hidden[] = "{\"a\":1}\0{\"a\":2}", in_text[] = "{\"a\":\"b\0c\"}";
        cJSON *tree = nullptr;

        ck_assert_int_eq(json_parse(&tree, hidden, sizeof(hidden) - 1), ERR_MALFORMED);
        ck_assert_int_eq(json_parse(&tree, in_text, sizeof(in_text) - 1), ERR_MALFORMED);
        ck_assert_int_eq(json_parse(&tree, "{}\0", 3), ERR_MALFORMED);
        ck_assert_ptr_null(tree);
}

static const struct {
        const char *text;
        int n; /* Expected number of documents, or an error code. */
} sequences[] = {
        { "1", 1 },
        { " {\"a\":1} ", 1 },
        { "{}{}", 2 },
        { "{}\n[]\r\n\t3 ", 3 },
        { "", ERR_MALFORMED },
        { " ", ERR_MALFORMED },
        { "{} x", ERR_MALFORMED },
        { "{}\n{", ERR_MALFORMED },
};

TEST(parses_concatenated_documents, .rows = ARRAY_LEN(sequences))
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        int r = json_parse_all(&tree, sequences[_i].text, strlen(sequences[_i].text));

        ck_assert_int_eq(r < 0 ? r : cJSON_GetArraySize(tree), sequences[_i].n);
}

/* A \u0000 escape must not truncate a string or make one key equal to another. */
static const struct {
        const char *json, *want;
} nul_escapes[] = {
        { "{\"k\":\"a\\u0000b\"}",
                "a\xef\xbf\xbd"
                "b" },
        { "{\"k\":\"\\u0000\"}", "\xef\xbf\xbd" },
        { "{\"k\":\"\\u0000\\u0000\"}", "\xef\xbf\xbd\xef\xbf\xbd" },
        { "{\"k\":\"\\\\u0000\"}", "\\u0000" }, /* An escaped backslash, followed by ordinary characters. */
        { "{\"k\":\"\\\\\\u0000\"}", "\\\xef\xbf\xbd" },
        { "{\"k\":\"\\\\u0000\\u0000\"}", "\\u0000\xef\xbf\xbd" },
        { "{\"k\":\"\\u00000\"}",
                "\xef\xbf\xbd"
                "0" },
        { "{\"k\\u0000\":\"no\",\"k\":\"yes\"}", "yes" },
};

TEST(nul_escape_becomes_replacement_character, .rows = ARRAY_LEN(nul_escapes))
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const char *text = nullptr;

        ck_assert_int_eq(json_parse(&tree, nul_escapes[_i].json, strlen(nul_escapes[_i].json)), 0);
        ck_assert_int_eq(json_str(tree, "k", &text), 0);
        ck_assert_str_eq(text, nul_escapes[_i].want);
}

TEST(syntax_error_is_malformed_whatever_errno_holds)
{
        cJSON *tree = nullptr;

        errno = ENOMEM;
        ck_assert_int_eq(json_parse(&tree, "{\"a\":[}", 7), ERR_MALFORMED);
        ck_assert_int_eq(json_parse(&tree, "{\"a\":}", 6), ERR_MALFORMED);
        ck_assert_ptr_null(tree);
}

static const char fields[] =
        "{\"str\":\"s\",\"empty\":\"\",\"yes\":true,\"no\":false,\"nil\":null,\"int\":42,\"neg\":-7,\"half\":0.5,"
        "\"exp\":1e3,\"max\":9007199254740991,\"over\":9007199254740992,\"under\":-9007199254740992,\"i64\":"
        "9223372036854775807,\"huge\":1e999,\"tiny\":-1e999,\"obj\":{\"x\":1},\"arr\":[1],\"dup\":1,\"dup\":2,\"Str\":"
        "\"other\",\"quoted\":\"5\",\"zero\":-0.0}";

enum kind { STR, BOOL, INT, OBJ, ARR };

static const struct {
        const char *key;
        int want[5]; /* Expected result of each accessor, indexed by enum kind. */
} accesses[] = {
        { "missing", { -ENOENT, -ENOENT, -ENOENT, -ENOENT, -ENOENT } },
        { "nil", { -ENOENT, -ENOENT, -ENOENT, -ENOENT, -ENOENT } },
        { "", { -ENOENT, -ENOENT, -ENOENT, -ENOENT, -ENOENT } },
        { "str", { 0, -EPROTOTYPE, -EPROTOTYPE, -EPROTOTYPE, -EPROTOTYPE } },
        { "STR", { -ENOENT, -ENOENT, -ENOENT, -ENOENT, -ENOENT } },
        { "empty", { 0, -EPROTOTYPE, -EPROTOTYPE, -EPROTOTYPE, -EPROTOTYPE } },
        { "quoted", { 0, -EPROTOTYPE, -EPROTOTYPE, -EPROTOTYPE, -EPROTOTYPE } },
        { "yes", { -EPROTOTYPE, 0, -EPROTOTYPE, -EPROTOTYPE, -EPROTOTYPE } },
        { "no", { -EPROTOTYPE, 0, -EPROTOTYPE, -EPROTOTYPE, -EPROTOTYPE } },
        { "int", { -EPROTOTYPE, -EPROTOTYPE, 0, -EPROTOTYPE, -EPROTOTYPE } },
        { "neg", { -EPROTOTYPE, -EPROTOTYPE, 0, -EPROTOTYPE, -EPROTOTYPE } },
        { "exp", { -EPROTOTYPE, -EPROTOTYPE, 0, -EPROTOTYPE, -EPROTOTYPE } },
        { "zero", { -EPROTOTYPE, -EPROTOTYPE, 0, -EPROTOTYPE, -EPROTOTYPE } },
        { "max", { -EPROTOTYPE, -EPROTOTYPE, 0, -EPROTOTYPE, -EPROTOTYPE } },
        { "half", { -EPROTOTYPE, -EPROTOTYPE, -ERANGE, -EPROTOTYPE, -EPROTOTYPE } },
        { "over", { -EPROTOTYPE, -EPROTOTYPE, -ERANGE, -EPROTOTYPE, -EPROTOTYPE } },
        { "under", { -EPROTOTYPE, -EPROTOTYPE, -ERANGE, -EPROTOTYPE, -EPROTOTYPE } },
        { "i64", { -EPROTOTYPE, -EPROTOTYPE, -ERANGE, -EPROTOTYPE, -EPROTOTYPE } },
        { "huge", { -EPROTOTYPE, -EPROTOTYPE, -ERANGE, -EPROTOTYPE, -EPROTOTYPE } },
        { "tiny", { -EPROTOTYPE, -EPROTOTYPE, -ERANGE, -EPROTOTYPE, -EPROTOTYPE } },
        { "obj", { -EPROTOTYPE, -EPROTOTYPE, -EPROTOTYPE, 0, -EPROTOTYPE } },
        { "arr", { -EPROTOTYPE, -EPROTOTYPE, -EPROTOTYPE, -EPROTOTYPE, 0 } },
};

TEST(accessors_check_the_type, .rows = ARRAY_LEN(accesses))
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const cJSON *obj, *arr;
        const char *str = "default", *key = accesses[_i].key;
        const int *want = accesses[_i].want;
        bool yes = true;
        int64_t i = 99;

        ck_assert_int_eq(json_parse(&tree, fields, strlen(fields)), 0);
        obj = arr = tree;
        ck_assert_int_eq(json_str(tree, key, &str), want[STR]);
        ck_assert_int_eq(json_bool(tree, key, &yes), want[BOOL]);
        ck_assert_int_eq(json_int(tree, key, &i), want[INT]);
        ck_assert_int_eq(json_obj(tree, key, &obj), want[OBJ]);
        ck_assert_int_eq(json_arr(tree, key, &arr), want[ARR]);
        /* A failed accessor leaves the preset default unchanged. */
        ck_assert_int_eq(strcmp(str, "default") == 0, want[STR] < 0);
        ck_assert(want[BOOL] == 0 || yes);
        ck_assert_int_eq(i == 99, want[INT] < 0);
        ck_assert_int_eq(obj == tree, want[OBJ] < 0);
        ck_assert_int_eq(arr == tree, want[ARR] < 0);
        ck_assert_int_eq(json_str(nullptr, key, &str), -ENOENT);
}

TEST(accessors_return_the_values)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const char *str;
        int64_t i;
        bool b;

        ck_assert_int_eq(json_parse(&tree, fields, strlen(fields)), 0);
        ck_assert(json_str(tree, "str", &str) == 0 && strcmp(str, "s") == 0);
        ck_assert(json_str(tree, "Str", &str) == 0 && strcmp(str, "other") == 0);
        ck_assert(json_bool(tree, "yes", &b) == 0 && b);
        ck_assert(json_bool(tree, "no", &b) == 0 && !b);
        ck_assert(json_int(tree, "int", &i) == 0 && i == 42);
        ck_assert(json_int(tree, "neg", &i) == 0 && i == -7);
        ck_assert(json_int(tree, "exp", &i) == 0 && i == 1000);
        ck_assert(json_int(tree, "zero", &i) == 0 && i == 0);
        ck_assert(json_int(tree, "max", &i) == 0 && i == 9007199254740991);
        ck_assert(json_int(tree, "dup", &i) == 0 && i == 1);
        /* Looking up a member of an array or string is safe and finds nothing. */
        ck_assert_int_eq(json_str(json_at(tree, "arr"), "x", &str), -ENOENT);
        ck_assert_int_eq(json_str(json_at(tree, "str"), "x", &str), -ENOENT);
}

static const struct {
        const char *path, *want; /* want is nullptr if the fallback is expected. */
} paths[] = {
        { "a", "top" },
        { "spec.b", "below" },
        { "spec.deep.c", "bottom" },
        { "spec.num", nullptr },
        { "spec.nil", nullptr },
        { "spec.nil.c", nullptr },
        { "spec.deep", nullptr },
        { "spec.deep.c.d", nullptr },
        { "spec.dee", nullptr },
        { "spec.deeper", nullptr },
        { "spec", nullptr },
        { "spec.", nullptr },
        { ".a", nullptr },
        { "", nullptr },
        { "arr.0", nullptr },
};

TEST(looks_up_dotted_paths, .rows = ARRAY_LEN(paths))
{
        static const char text[] =
                "{\"a\":\"top\",\"spec\":{\"b\":\"below\",\"num\":5,\"nil\":null,\"deep\":{\"c\":"
                "\"bottom\"}},\"arr\":[\"x\"]}";
        CLEANUP(json_deletep) cJSON *tree = nullptr;

        ck_assert_int_eq(json_parse(&tree, text, strlen(text)), 0);
        ck_assert_str_eq(
                json_str_at(tree, paths[_i].path, "fallback"), paths[_i].want ? paths[_i].want : "fallback");
        ck_assert_ptr_null(json_str_at(nullptr, paths[_i].path, nullptr));
        ck_assert_ptr_null(json_at(tree, "spec.nil"));
        ck_assert_ptr_nonnull(json_at(tree, "spec.num"));
}

static const struct {
        const char *text;
        int64_t want; /* INT64_MIN if the text is malformed. */
} times[] = {
        { "1970-01-01T00:00:00Z", 0 },
        { "1970-01-01T00:00:01Z", 1 },
        { "1969-12-31T23:59:59Z", -1 },
        { "2026-11-22T01:02:03Z", 1795309323 },
        { "2026-11-22T01:02:03.999999999Z", 1795309323 },
        { "2026-11-22T03:02:03+02:00", 1795309323 },
        { "2026-11-21T23:32:03-01:30", 1795309323 },
        { "2000-02-29T00:00:00Z", 951782400 },
        { "2024-02-29T12:00:00Z", 1709208000 },
        { "2100-03-01T00:00:00Z", 4107542400 },
        { "9999-12-31T23:59:59Z", 253402300799 },
        { "0000-01-01T00:00:00Z", -62167219200 },
        { "2016-12-31T23:59:60Z", 1483228800 },
        { "", INT64_MIN },
        { "2026-11-22", INT64_MIN },
        { "2026-11-22T01:02:03", INT64_MIN },
        { "2026-11-22 01:02:03Z", INT64_MIN },
        { "2026-11-22T01:02Z", INT64_MIN },
        { "2026-11-22T01:02:03Zx", INT64_MIN },
        { "2026-11-22T01:02:03+02:60", INT64_MIN },
        { "2026-13-22T01:02:03Z", INT64_MIN },
        { "2026-00-22T01:02:03Z", INT64_MIN },
        { "2026-11-00T01:02:03Z", INT64_MIN },
        { "2026-11-22T24:02:03Z", INT64_MIN },
        { "2026-11-22T01:60:03Z", INT64_MIN },
        { "-026-11-22T01:02:03Z", INT64_MIN },
        { "12026-11-22T01:02:03Z", INT64_MIN },
};

TEST(time_parses, .rows = ARRAY_LEN(times))
{
        int64_t seconds = 12345;

        if (times[_i].want == INT64_MIN) {
                ck_assert_int_eq(json_time(times[_i].text, &seconds), ERR_MALFORMED);
                ck_assert_int_eq(seconds, 12345);
        } else {
                ck_assert_int_eq(json_time(times[_i].text, &seconds), 0);
                ck_assert_int_eq(seconds, times[_i].want);
        }
}

TEST(time_formats_and_parses_back)
{
        char text[32];
        int64_t back;

        for (int64_t s = -62167219200; s < 253402300800; s += 86400ll * 131 + 3607) {
                ck_assert_uint_eq(strlen(json_time_format(s, text)), 20);
                ck_assert_int_eq(json_time(text, &back), 0);
                ck_assert_int_eq(back, s);
        }
        ck_assert_str_eq(json_time_format(1795309323, text), "2026-11-22T01:02:03Z");
        ck_assert_str_eq(json_time_format(-1, text), "1969-12-31T23:59:59Z");
        ck_assert_str_eq(json_time_format(951782399, text), "2000-02-28T23:59:59Z");
        ck_assert_str_eq(json_time_format(INT64_MAX, text), "9999-12-31T23:59:59Z");
        ck_assert_str_eq(json_time_format(INT64_MIN, text), "0000-01-01T00:00:00Z");
}

UNIT_MAIN();
