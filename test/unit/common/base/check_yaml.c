/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the YAML parser. The expected values of plain scalars were compared with sigs.k8s.io/yaml, which
 * kubectl and MetalLB use. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/yaml.h"
#include "test/lib/unit.h"

static const struct {
        const char *yaml;
        const char *json; /* Expected result as compact JSON; nullptr if an error is expected. */
        const char *message; /* Substring of the expected error message. */
} documents[] = {
        { "", "null", nullptr },
        { "---\n", "null", nullptr },
        { "# only a comment\n", "null", nullptr },
        { "a: b", "{\"a\":\"b\"}", nullptr },
        { "a: b\r\nc: d\r\n", "{\"a\":\"b\",\"c\":\"d\"}", nullptr },
        { "\xef\xbb\xbf"
          "a: b",
                "{\"a\":\"b\"}", nullptr },
        { "%YAML 1.1\n---\na: b\n...\n", "{\"a\":\"b\"}", nullptr },
        { "{\"a\": [1, 2.5, true, null, \"x\"]}", "{\"a\":[1,2.5,true,null,\"x\"]}", nullptr },
        { "announcedInterfacesToExclude: [\"^docker.*\", \"^cbr.*\"]",
                "{\"announcedInterfacesToExclude\":[\"^docker.*\",\"^cbr.*\"]}", nullptr },
        { "announcedInterfacesToExclude:\n- ^docker.*\n- ^cbr.*\n",
                "{\"announcedInterfacesToExclude\":[\"^docker.*\",\"^cbr.*\"]}", nullptr },
        { "- a\n- - b\n  - c\n-\n- d: e\n", "[\"a\",[\"b\",\"c\"],null,{\"d\":\"e\"}]", nullptr },
        { "a: |\n  one\n  two\nb: >-\n  one\n  two\n", "{\"a\":\"one\\ntwo\\n\",\"b\":\"one two\"}",
                nullptr },
        { "a: 'it''s'\nb: \"tab\\t\\u00e4\"", "{\"a\":\"it's\",\"b\":\"tab\\t\xc3\xa4\"}", nullptr },
        { "1: a\ntrue: b\n'': c", "{\"1\":\"a\",\"true\":\"b\",\"\":\"c\"}", nullptr },
        { "\"<<\": x", "{\"<<\":\"x\"}", nullptr },
        { "a: &x [1, 2]\nb: *x\nc: *x", "{\"a\":[1,2],\"b\":[1,2],\"c\":[1,2]}", nullptr },
        { "a: &x 1\nb: &x 2\nc: *x", "{\"a\":1,\"b\":2,\"c\":2}", nullptr },
        { "a: &x {k: &y v}\nb: *y\nc: *x", "{\"a\":{\"k\":\"v\"},\"b\":\"v\",\"c\":{\"k\":\"v\"}}", nullptr },
        { "!!map {a: !!seq [!!str 1, !!int 2, !!float 3, !!bool yes, !!null ~, ! 4]}",
                "{\"a\":[\"1\",2,3,true,null,\"4\"]}", nullptr },
        { "a: !!int \"5\"", "{\"a\":5}", nullptr },
        { "a: b: c", nullptr, "line 1: " },
        { "ok: 1\n\tbad: 2", nullptr, "line 2: " },
        { "a: [1, 2", nullptr, "while parsing a flow sequence" },
        { "a: \"x", nullptr, "line 1: " },
        { "a: 'x\n", nullptr, "line " },
        { "a: @x", nullptr, "line 1: " },
        { "a: \x01", nullptr, "control characters" },
        { "a: \xff\xfe", nullptr, "UTF-8" },
        { "a: 1\nb: 2\na: 3", nullptr, "line 1: key \"a\" appears twice" },
        { "x:\n  b: 1\n  'b': 2", nullptr, "line 2: key \"b\" appears twice" },
        { "1: a\n\"1\": b", nullptr, "key \"1\" appears twice" },
        { "b:\n  <<: {a: 1}", nullptr, "line 2: merge keys" },
        { "[a]: b", nullptr, "a mapping key must be a string" },
        { "? {a: b}\n: c", nullptr, "a mapping key must be a string" },
        { "a: &x 1\n*x : c", nullptr, "a mapping key must be a string" },
        { "a: *x", nullptr, "line 1: an alias refers to an undefined anchor" },
        { "a: &x [*x]", nullptr, "an alias refers to an undefined anchor" },
        { "a: \"x\\0y\"", nullptr, "NUL character" },
        { "\"x\\0y\": a", nullptr, "NUL character" },
        { "a: .inf", nullptr, "not finite" },
        { "a: -.Inf", nullptr, "not finite" },
        { "a: .nan", nullptr, "not finite" },
        { "a: !foo x", nullptr, "the tag is unsupported" },
        { "a: !!binary aGk=", nullptr, "the tag is unsupported" },
        { "a: !!set {b}", nullptr, "the tag is unsupported" },
        { "a: !!int x", nullptr, "the tag is unsupported" },
        { "a: !!int 1.5", nullptr, "the tag is unsupported" },
        { "a: !!bool 1", nullptr, "the tag is unsupported" },
        { "a: !!null x", nullptr, "the tag is unsupported" },
        { "a: 1\n---\nb: 2", nullptr, "more than one document" },
};

TEST(parses_or_rejects_document, .rows = ARRAY_LEN(documents), .timeout_s = 30)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        size_t len = strlen(documents[_i].yaml);
        char *exact = malloc(len > 0 ? len : 1), *text;
        struct err e = {};
        int r;

        ck_assert_ptr_nonnull(exact);
        memcpy(exact, documents[_i].yaml, len);
        r = yaml_parse(&tree, exact, len, &e);
        free(exact);
        if (!documents[_i].json) {
                ck_assert_msg(r == ERR_MALFORMED, "%s: got %d", documents[_i].yaml, r);
                ck_assert_ptr_null(tree);
                ck_assert_msg(strstr(e.text, documents[_i].message) != nullptr, "%s", e.text);
                ck_assert_int_eq(yaml_parse(&tree, documents[_i].yaml, len, nullptr), ERR_MALFORMED);
                return;
        }
        ck_assert_msg(r == 0, "%s: %s", documents[_i].yaml, e.text);
        text = cJSON_PrintUnformatted(tree);
        ck_assert_str_eq(text, documents[_i].json);
        free(text);
}

/* Each scalar is parsed both plain and quoted. The quoted form must always give a string. */
static const struct {
        const char *text;
        const char *json; /* Expected JSON of the plain form; nullptr for a string. */
} scalars[] = {
        { "x", nullptr },
        { "~", "null" },
        { "null", "null" },
        { "Null", "null" },
        { "nULL", nullptr },
        { "true", "true" },
        { "True", "true" },
        { "TRUE", "true" },
        { "tRUE", nullptr },
        { "yes", "true" },
        { "on", "true" },
        { "y", "true" },
        { "off", "false" },
        { "No", "false" },
        { "n", "false" },
        { "false", "false" },
        { "truex", nullptr },
        { "0", "0" },
        { "-0", "0" },
        { "+7", "7" },
        { "-7", "-7" },
        { "1_000", "1000" },
        { "0x1F", "31" },
        { "-0x1f", "-31" },
        { "0X10", "16" },
        { "0b101", "5" },
        { "-0b101", "-5" },
        { "0o17", "15" },
        { "017", "15" },
        { "08", "8" }, /* Not valid octal, but a valid float. */
        { "00", "0" },
        { "0x", nullptr },
        { "0xg", nullptr },
        { "0x0x10", nullptr }, /* strtoull() would skip the second prefix. */
        { "-0X0X10", nullptr },
        { "0b0b1", nullptr },
        { "0b12", nullptr },
        { "0b2", nullptr },
        { "0o8", nullptr },
        { "1.5", "1.5" },
        { "-1.5e3", "-1500" },
        { "1e3", "1000" },
        { "1E+3", "1000" },
        { "1.", "1" },
        { ".5", "0.5" },
        { "+.5", "0.5" },
        { "1e", nullptr },
        { "1e+", nullptr },
        { ".", nullptr },
        { "+", nullptr },
        { "-x", nullptr },
        { "e3", nullptr },
        { "1.2.3", nullptr },
        { "1.2.3.4", nullptr },
        { "10:30", nullptr },
        { "2026-11-22", nullptr },
        { "2026-11-22T01:02:03Z", nullptr },
        { "192.0.2.0/24", nullptr },
        { "fc00::1", nullptr },
        { "0x1.8p1", nullptr }, /* A hex float, which C's strtod() would accept. */
        { "1e999", nullptr },
        { "infinity", nullptr },
        { "nan", nullptr },
};

TEST(resolves_plain_scalars, .rows = ARRAY_LEN(scalars), .timeout_s = 30)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        char yaml[128], want[128], *text;

        (void)snprintf(yaml, sizeof(yaml), "p: %s\nq: \"%s\"", scalars[_i].text, scalars[_i].text);
        (void)snprintf(want, sizeof(want), "{\"p\":%s%s%s,\"q\":\"%s\"}", scalars[_i].json ? "" : "\"",
                scalars[_i].json ? scalars[_i].json : scalars[_i].text, scalars[_i].json ? "" : "\"",
                scalars[_i].text);
        ck_assert_int_eq(yaml_parse(&tree, yaml, strlen(yaml), nullptr), 0);
        text = cJSON_PrintUnformatted(tree);
        ck_assert_str_eq(text, want);
        free(text);
}

/* Not a row of the table above, because only some versions of cJSON print the sign of a zero. */
TEST(resolves_negative_zero, .timeout_s = 30)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const cJSON *p;

        ck_assert_int_eq(yaml_parse(&tree, "p: -0.0", 7, nullptr), 0);
        p = cJSON_GetObjectItem(tree, "p");
        ck_assert(cJSON_IsNumber(p) && fpclassify(p->valuedouble) == FP_ZERO && signbit(p->valuedouble));
}

TEST(parses_multiple_documents, .timeout_s = 30)
{
        static const char yaml[] = "a: &x 1\n---\n---\n# nothing\n---\n- b\n...\n---\nlast\n";
        CLEANUP(json_deletep) cJSON *docs = nullptr;
        char *text;

        ck_assert_int_eq(yaml_parse_all(&docs, yaml, strlen(yaml), nullptr), 0);
        text = cJSON_PrintUnformatted(docs);
        ck_assert_str_eq(text, "[{\"a\":1},[\"b\"],\"last\"]");
        free(text);
        cJSON_Delete(docs);
        docs = nullptr;
        ck_assert_int_eq(yaml_parse_all(&docs, nullptr, 0, nullptr), 0);
        ck_assert_int_eq(cJSON_GetArraySize(docs), 0);
        /* An anchor is valid only within its own document. */
        ck_assert_int_eq(yaml_parse_all(&docs, "a: &x 1\n---\nb: *x", 18, nullptr), ERR_MALFORMED);
}

/* Parses @n nested lists between @prefix and @suffix. */
static int parse_nested(unsigned n, const char *prefix, const char *suffix)
{
        CLEANUP(buf_fini) struct buf b = {};
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        struct err e = {};
        int r;

        buf_adds(&b, prefix);
        for (unsigned i = 0; i < n; i++)
                buf_addc(&b, '[');
        for (unsigned i = 0; i < n; i++)
                buf_addc(&b, ']');
        buf_adds(&b, suffix);
        r = yaml_parse(&tree, b.p, b.len, &e);
        if (r < 0)
                ck_assert_ptr_nonnull(strstr(e.text, "nested deeper than 64"));
        return r;
}

TEST(depth_is_bounded)
{
        ck_assert_int_eq(parse_nested(64, "", ""), 0);
        ck_assert_int_eq(parse_nested(65, "", ""), ERR_TOO_BIG);
        ck_assert_int_eq(parse_nested(63, "a: ", ""), 0);
        ck_assert_int_eq(parse_nested(64, "a: ", ""), ERR_TOO_BIG);
        ck_assert_int_eq(parse_nested(300000, "", ""), ERR_TOO_BIG);
        /* The depth of an alias is counted at the point where the alias is expanded. */
        ck_assert_int_eq(parse_nested(31, "[&x ", ", [[*x]]]"), 0);
        ck_assert_int_eq(parse_nested(60, "[&x ", ", [[[*x]]]]"), 0);
        ck_assert_int_eq(parse_nested(61, "[&x ", ", [[[*x]]]]"), ERR_TOO_BIG);
}

TEST(expansion_is_bounded)
{
        CLEANUP(buf_fini) struct buf b = {};
        cJSON *tree = nullptr;
        struct err e = {};

        buf_adds(&b, "a0: &a0 lol\n");
        for (int i = 1; i < 12; i++)
                buf_addf(&b, "a%d: &a%d [*a%d,*a%d,*a%d,*a%d,*a%d,*a%d,*a%d,*a%d,*a%d]\n", i, i, i - 1, i - 1,
                        i - 1, i - 1, i - 1, i - 1, i - 1, i - 1, i - 1);
        ck_assert_int_eq(yaml_parse(&tree, b.p, b.len, &e), ERR_TOO_BIG);
        ck_assert_ptr_nonnull(strstr(e.text, "with all aliases expanded"));
        /* A few nodes with long strings must also hit the size limit. */
        buf_reset(&b);
        buf_adds(&b, "- &x ");
        for (int i = 0; i < 100000; i++)
                buf_addc(&b, 'x');
        for (int i = 0; i < 1000; i++)
                buf_adds(&b, "\n- *x");
        ck_assert_int_eq(yaml_parse(&tree, b.p, b.len, &e), ERR_TOO_BIG);
        ck_assert_ptr_null(tree);
}

/* The limit on aliases depends on the actual size of the input, not on the size that the caller allows. */
TEST(expansion_of_a_small_file_is_bounded)
{
        CLEANUP(buf_fini) struct buf b = {};
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        struct err e = {};

        buf_adds(&b, "a0: &a0 lol\n");
        for (int i = 1; i <= 16; i++) /* Expands to 2^18 nodes, which take about 25 MiB. */
                buf_addf(&b, "a%d: &a%d [*a%d,*a%d]\n", i, i, i - 1, i - 1);
        ck_assert_int_eq(yaml_parse_large(&tree, b.p, b.len, 50 << 20, &e), ERR_TOO_BIG);
        ck_assert_ptr_nonnull(strstr(e.text, "with all aliases expanded"));
        /* A large file may use many aliases. */
        buf_reset(&b);
        buf_adds(&b, "- &x [a, b]");
        for (int i = 0; i < 50000; i++)
                buf_adds(&b, "\n- {selector: *x}");
        ck_assert_int_eq(yaml_parse_large(&tree, b.p, b.len, 50 << 20, &e), 0);
}

TEST(size_is_bounded)
{
        size_t len = YAML_BYTES_MAX + 1;
        char *text = malloc(len);
        cJSON *tree = nullptr;
        struct err e = {};

        ck_assert_ptr_nonnull(text);
        memset(text, 'x', len);
        ck_assert_int_eq(yaml_parse(&tree, text, len, &e), ERR_TOO_BIG);
        ck_assert_ptr_nonnull(strstr(e.text, "more than 1048576 bytes"));
        ck_assert_int_eq(yaml_parse(&tree, text, len - 1, &e), 0);
        cJSON_Delete(tree);
        free(text);
}

TEST(anchors_are_bounded)
{
        CLEANUP(buf_fini) struct buf b = {};
        cJSON *tree = nullptr;

        for (int i = 0; i < 256; i++)
                buf_addf(&b, "- &a%d x\n", i);
        ck_assert_int_eq(yaml_parse(&tree, b.p, b.len, nullptr), 0);
        cJSON_Delete(tree);
        tree = nullptr;
        buf_adds(&b, "- &b x\n");
        ck_assert_int_eq(yaml_parse(&tree, b.p, b.len, nullptr), ERR_TOO_BIG);
        ck_assert_ptr_null(tree);
}

/* The check for duplicate keys must not take quadratic time. */
TEST(many_keys_are_fast)
{
        CLEANUP(buf_fini) struct buf b = {};
        CLEANUP(json_deletep) cJSON *tree = nullptr;

        for (int i = 0; i < 60000; i++)
                buf_addf(&b, "k%d: v\n", i);
        ck_assert_int_eq(yaml_parse(&tree, b.p, b.len, nullptr), 0);
        ck_assert_int_eq(cJSON_GetArraySize(tree), 60000);
}

UNIT_MAIN(.timeout_s = 60);
