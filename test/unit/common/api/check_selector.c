/* SPDX-License-Identifier: Apache-2.0 */
/* Tests label selectors, selector lists and key-value lists. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/selector.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "test/lib/literal.h"
#include "test/lib/unit.h"

#define STR10(x) x x x x x x x x x x
#define LONG63   STR10("abcdef") "abc"
#define LONG64   LONG63 "d"

#define LABELS "{\"app\":\"web\",\"zone\":\"a\",\"empty\":\"\",\"example.com/tier\":\"front\"}"

static const struct {
        const char *json;
        const char *text; /* Expected canonical text. */
        bool matches; /* The selector matches LABELS. */
        bool matches_none; /* The selector matches an object without labels. */
} valid_cases[] = {
        { "{}", "", true, true },
        { "{\"matchLabels\":null,\"matchExpressions\":null}", "", true, true },
        { "{\"matchLabels\":{},\"matchExpressions\":[]}", "", true, true },
        { "{\"unknown\":5}", "", true, true },
        { "{\"matchLabels\":{\"app\":\"web\"}}", "app=web", true, false },
        { "{\"matchLabels\":{\"app\":\"db\"}}", "app=db", false, false },
        { "{\"matchLabels\":{\"empty\":\"\"}}", "empty=", true, false },
        { "{\"matchLabels\":{\"missing\":\"\"}}", "missing=", false, false },
        { "{\"matchLabels\":{\"zone\":\"a\",\"app\":\"web\"}}", "app=web,zone=a", true, false },
        { "{\"matchLabels\":{\"zone\":\"b\",\"app\":\"web\"}}", "app=web,zone=b", false, false },
        { "{\"matchLabels\":{\"example.com/tier\":\"front\"}}", "example.com/tier=front", true, false },
        { "{\"matchExpressions\":[{\"key\":\"zone\",\"operator\":\"In\",\"values\":[\"b\",\"a\"]}]}",
                "zone in (a,b)", true, false },
        { "{\"matchExpressions\":[{\"key\":\"zone\",\"operator\":\"In\",\"values\":[\"c\",\"b\"]}]}",
                "zone in (b,c)", false, false },
        { "{\"matchExpressions\":[{\"key\":\"zone\",\"operator\":\"NotIn\",\"values\":[\"b\",\"a\"]}]}",
                "zone notin (a,b)", false, true },
        { "{\"matchExpressions\":[{\"key\":\"zone\",\"operator\":\"NotIn\",\"values\":[\"b\"]}]}",
                "zone notin (b)", true, true },
        { "{\"matchExpressions\":[{\"key\":\"zone\",\"operator\":\"Exists\"}]}", "zone", true, false },
        { "{\"matchExpressions\":[{\"key\":\"zone\",\"operator\":\"Exists\",\"values\":[]}]}", "zone", true,
                false },
        { "{\"matchExpressions\":[{\"key\":\"zone\",\"operator\":\"DoesNotExist\",\"values\":null}]}",
                "!zone", false, true },
        { "{\"matchExpressions\":[{\"key\":\"gone\",\"operator\":\"DoesNotExist\"}]}", "!gone", true, true },
        { "{\"matchLabels\":{\"app\":\"web\"},\"matchExpressions\":[{\"key\":\"zone\",\"operator\":\"DoesNotExist\"}]}",
                "!zone,app=web", false, false },
        /* Equivalent selectors have the same canonical text, however they are written. */
        { "{\"matchLabels\":{\"app\":\"web\"},\"matchExpressions\":[{\"key\":\"app\",\"operator\":\"In\",\"values\":["
          "\"web\"]}]}",
                "app=web", true, false },
        { "{\"matchExpressions\":[{\"key\":\"zone\",\"operator\":\"Exists\"},{\"key\":\"app\",\"operator\":\"Exists\"}]}",
                "app,zone", true, false },
        { "{\"matchLabels\":{\"" LONG63 "\":\"" LONG63 "\"}}", LONG63 "=" LONG63, false, false },
        { "{\"matchLabels\":{\"A.b_c-9\":\"A.b_c-9\"}}", "A.b_c-9=A.b_c-9", false, false },
};

TEST(valid_selector_compiles_and_matches, .rows = ARRAY_LEN(valid_cases))
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        CLEANUP(json_deletep)
        cJSON *json = literal_json(valid_cases[_i].json), *labels_json = literal_json(LABELS);
        const struct selector *s = nullptr;
        struct kv_list labels = kv_list_from(a, labels_json), none = {};
        struct err e = {};

        ck_assert_msg(selector_parse(&s, a, json, &e) == 0, "%s: %s", valid_cases[_i].json, e.text);
        ck_assert_str_eq(selector_text(s), valid_cases[_i].text);
        ck_assert_int_eq(selector_matches(s, &labels), valid_cases[_i].matches);
        ck_assert_int_eq(selector_matches(s, &none), valid_cases[_i].matches_none);
}

TEST(well_known_keys_are_not_copied)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(0);
        CLEANUP(json_deletep)
        cJSON *json = literal_json(
                "{\"metallb.io/ip-allocated-from-pool\":\"gold\",\"app.kubernetes.io/name\":\"web\"}");
        struct kv_list l = kv_list_from(a, json);

        ck_assert_uint_eq(l.n, 2);
        ck_assert_str_eq(kv_get(&l, "app.kubernetes.io/name"), "web");
        ck_assert_str_eq(kv_get(&l, "metallb.io/ip-allocated-from-pool"), "gold");
        ck_assert_uint_eq(arena_used(a), 2 * sizeof(struct kv) + sizeof("gold") + sizeof("web"));
}

TEST(copy_outlives_its_original, .rows = ARRAY_LEN(valid_cases))
{
        CLEANUP(arena_freep) struct arena *own = arena_new(1);
        CLEANUP(json_deletep)
        cJSON *json = literal_json(valid_cases[_i].json), *labels_json = literal_json(LABELS);
        struct arena *a = arena_new(256);
        const struct selector *s = nullptr;
        struct selector_list l = { &s, 1 }, copy;
        struct kv_list labels, none = {};

        ck_assert_int_eq(selector_parse(&s, a, json, nullptr), 0);
        selector_list_dup(&copy, own, &l);
        ck_assert_uint_eq(copy.n, 1);
        arena_free(a);
        labels = kv_list_from(own, labels_json);
        ck_assert_str_eq(selector_text(copy.v[0]), valid_cases[_i].text);
        ck_assert_int_eq(selector_list_matches(&copy, &labels), valid_cases[_i].matches);
        ck_assert_int_eq(selector_list_matches(&copy, &none), valid_cases[_i].matches_none);
}

#define EXPR(x) "{\"matchExpressions\":[" x "]}"

static const struct {
        const char *json, *message;
} invalid_cases[] = {
        { "null", "must be an object" },
        { "[]", "must be an object" },
        { "5", "must be an object" },
        { "{\"matchLabels\":5}", "matchLabels is not an object" },
        { "{\"matchLabels\":[]}", "matchLabels is not an object" },
        { "{\"matchExpressions\":{}}", "matchExpressions is not a list" },
        { "{\"matchLabels\":{\"app\":5}}", "the value of \"app\"" },
        { "{\"matchLabels\":{\"app\":null}}", "the value of \"app\"" },
        { "{\"matchLabels\":{\"app\":\"-x\"}}", "the value of \"app\"" },
        { "{\"matchLabels\":{\"app\":\"x.\"}}", "the value of \"app\"" },
        { "{\"matchLabels\":{\"app\":\"a b\"}}", "the value of \"app\"" },
        { "{\"matchLabels\":{\"app\":\"a,b\"}}", "the value of \"app\"" },
        { "{\"matchLabels\":{\"app\":\"" LONG64 "\"}}", "the value of \"app\"" },
        { "{\"matchLabels\":{\"" LONG64 "\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\"\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\"a b\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\"/a\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\"a/\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\"a/b/c\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\"Upper.com/a\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\".com/a\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\"x..com/a\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\"x.-c/a\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\"x-/a\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\"x_y/a\":\"x\"}}", "is not a valid label key" },
        { "{\"matchLabels\":{\"a\\u0000\":\"x\"}}", "is not a valid label key" },
        { EXPR("5"), "matchExpressions[0]: not an object" },
        { EXPR("{}"), "matchExpressions[0]: key \"\" is not a valid label key" },
        { EXPR("{\"key\":\"a\"}"), "unknown operator \"\"" },
        { EXPR("{\"key\":5,\"operator\":\"Exists\"}"), "is not a valid label key" },
        { EXPR("{\"key\":\"a\",\"operator\":\"in\",\"values\":[\"x\"]}"),
                "unknown operator \"in\"; use In, NotIn, Exists or DoesNotExist" },
        { EXPR("{\"key\":\"a\",\"operator\":\"Gt\",\"values\":[\"1\"]}"), "unknown operator \"Gt\"" },
        { EXPR("{\"key\":\"a\",\"operator\":7}"), "unknown operator" },
        { EXPR("{\"key\":\"a\",\"operator\":\"In\"}"), "operator In needs values" },
        { EXPR("{\"key\":\"a\",\"operator\":\"In\",\"values\":[]}"), "operator In needs values" },
        { EXPR("{\"key\":\"a\",\"operator\":\"NotIn\",\"values\":null}"), "operator NotIn needs values" },
        { EXPR("{\"key\":\"a\",\"operator\":\"Exists\",\"values\":[\"x\"]}"),
                "operator Exists takes no values" },
        { EXPR("{\"key\":\"a\",\"operator\":\"DoesNotExist\",\"values\":[\"x\"]}"),
                "operator DoesNotExist takes no values" },
        { EXPR("{\"key\":\"a\",\"operator\":\"In\",\"values\":\"x\"}"), "values is not a list" },
        { EXPR("{\"key\":\"a\",\"operator\":\"In\",\"values\":[\"x\",5]}"),
                "values[1] is not a valid label value" },
        { EXPR("{\"key\":\"a\",\"operator\":\"In\",\"values\":[\"x!\"]}"),
                "values[0] is not a valid label value" },
        { EXPR("{\"key\":\"a\",\"operator\":\"Exists\"},{\"key\":\"!\",\"operator\":\"Exists\"}"),
                "matchExpressions[1]: key \"!\"" },
};

TEST(invalid_selector_is_rejected, .rows = ARRAY_LEN(invalid_cases))
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        CLEANUP(json_deletep) cJSON *json = literal_json(invalid_cases[_i].json);
        const struct selector *s = nullptr;
        struct err e = {};

        ck_assert_msg(selector_parse(&s, a, json, &e) == -EINVAL, "%s was accepted", invalid_cases[_i].json);
        ck_assert_ptr_null(s);
        ck_assert_msg(strstr(e.text, invalid_cases[_i].message) != nullptr, "%s: %s", invalid_cases[_i].json,
                e.text);
        ck_assert_int_eq(selector_parse(&s, a, json, nullptr), -EINVAL);
        ck_assert_int_eq(selector_parse(&s, a, nullptr, nullptr), -EINVAL);
}

TEST(label_key_prefix_is_limited_to_253_bytes)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        const struct selector *s;
        char json[512];

        for (int n = 253; n <= 254; n++) {
                CLEANUP(json_deletep) cJSON *tree = nullptr;

                (void)snprintf(json, sizeof(json), "{\"matchLabels\":{\"%0*d/a\":\"x\"}}", n, 1);
                tree = literal_json(json);
                ck_assert_int_eq(selector_parse(&s, a, tree, nullptr), n == 253 ? 0 : -EINVAL);
        }
}

#define ZONE_AB "{\"key\":\"zone\",\"operator\":\"In\",\"values\":[\"a\",\"b\"]}"
#define ZONE_BA "{\"key\":\"zone\",\"operator\":\"In\",\"values\":[\"b\",\"a\"]}"
#define APP     "{\"key\":\"app\",\"operator\":\"Exists\"}"

static const struct {
        const char *json;
        const char *message; /* Expected error message; nullptr if the list is valid. */
        size_t n;
        bool matches; /* The list matches LABELS. */
} lists[] = {
        { "null", nullptr, 0, true },
        { "[]", nullptr, 0, true },
        { "[{}]", nullptr, 1, true },
        { "[{\"matchLabels\":{\"app\":\"db\"}}]", nullptr, 1, false },
        { "[{\"matchLabels\":{\"app\":\"db\"}},{\"matchLabels\":{\"zone\":\"a\"}}]", nullptr, 2, true },
        { "[{\"matchLabels\":{\"app\":\"db\"}},{\"matchLabels\":{\"zone\":\"b\"}}]", nullptr, 2, false },
        /* The same expressions in a different order are not duplicates. */
        { "[" EXPR(ZONE_AB "," APP) "," EXPR(APP "," ZONE_AB) "]", nullptr, 2, true },
        { "[{\"matchLabels\":{\"app\":\"web\"}},"
          "{\"matchExpressions\":[{\"key\":\"app\",\"operator\":\"In\",\"values\":[\"web\"]}]}]",
                nullptr, 2, true },
        { "[{\"matchLabels\":{\"a\":\"1\"}},{\"matchLabels\":{\"a\":\"1\",\"b\":\"2\"}}]", nullptr, 2,
                false },
        { "[{\"matchLabels\":{\"a\":\"1\"},\"matchExpressions\":["
          "{\"key\":\"b\",\"operator\":\"In\",\"values\":[\"2\"]}," APP "]},"
          "{\"matchLabels\":{\"a\":\"1\",\"b\":\"2\"},\"matchExpressions\":[" APP "]}]",
                nullptr, 2,
                false }, /* Equivalent selectors that are written differently are not duplicates. */
        { "{}", "nodeSelectors is not a list", 0, false },
        { "\"x\"", "nodeSelectors is not a list", 0, false },
        { "[{},5]", "nodeSelectors[1]: a selector must be an object", 0, false },
        { "[{},{}]", "duplicate definition of nodeSelectors \"\"", 0, false },
        { "[{},{\"matchLabels\":{\"app\":\"db\"}},{\"matchLabels\":{\"app\":\"db\"}}]",
                "duplicate definition of nodeSelectors \"app=db\"", 0, false },
        { "[{\"matchLabels\":{\"b\":\"2\",\"a\":\"1\"}},{\"matchLabels\":{\"a\":\"1\",\"b\":\"2\"}}]",
                "duplicate definition of nodeSelectors \"a=1,b=2\"", 0, false },
        { "[" EXPR(ZONE_AB) "," EXPR(ZONE_BA) "]", "duplicate definition of nodeSelectors \"zone in (a,b)\"",
                0, false },
        { "[" EXPR(ZONE_AB "," APP "," ZONE_BA) "]",
                "duplicate definition of nodeSelectors expression \"zone in (a,b)\"", 0, false },
        { "[" EXPR("{\"key\":\"zone\",\"operator\":\"In\",\"values\":[\"b\",\"a\",\"b\"]}") "]",
                "duplicate definition of nodeSelectors expression value \"b\"", 0, false },
        { "[" EXPR("{\"key\":\"zone\",\"operator\":\"NotIn\",\"values\":[\"\",\"\"]}") "]",
                "duplicate definition of nodeSelectors expression value \"\"", 0, false },
};

TEST(parses_lists_and_rejects_duplicates, .rows = ARRAY_LEN(lists))
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        CLEANUP(json_deletep) cJSON *json = literal_json(lists[_i].json), *labels_json = literal_json(LABELS);
        struct kv_list labels = kv_list_from(a, labels_json);
        struct selector_list l = { nullptr, 77 };
        struct err e = {};
        int r = selector_list_parse(&l, a, json, "nodeSelectors", false, &e);

        if (lists[_i].message) {
                ck_assert_int_eq(r, -EINVAL);
                ck_assert_uint_eq(l.n, 77);
                ck_assert_str_eq(e.text, lists[_i].message);
                r = selector_list_parse(&l, a, json, "nodeSelectors", true, nullptr);
                ck_assert_int_eq(r, strstr(e.text, "duplicate") ? 0 : -EINVAL);
                return;
        }
        ck_assert_msg(r == 0, "%s", e.text);
        ck_assert_uint_eq(l.n, lists[_i].n);
        ck_assert_int_eq(selector_list_matches(&l, &labels), lists[_i].matches);
}

TEST(absent_list_matches_everything)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        struct selector_list l = { nullptr, 77 };
        struct kv_list none = {};

        ck_assert_int_eq(selector_list_parse(&l, a, nullptr, "x", false, nullptr), 0);
        ck_assert_uint_eq(l.n, 0);
        ck_assert(selector_list_matches(&l, &none));
}

TEST(kv_list_sorts_and_deduplicates)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(64);
        CLEANUP(json_deletep)
        cJSON *json = literal_json("{\"b\":\"2\",\"a\":\"1\",\"n\":5,\"nil\":null,\"c\":\"\",\"b\":"
                                   "\"again\",\"a\":\"again\",\"aa\":\"3\"}"),
              *wrong = literal_json("[\"a\",\"b\"]"), *flat = literal_json("\"a\"");
        struct kv_list l = kv_list_from(a, json);

        ck_assert_uint_eq(l.n, 4);
        ck_assert_str_eq(l.v[0].key, "a");
        ck_assert_str_eq(l.v[1].key, "aa");
        ck_assert_str_eq(l.v[3].key, "c");
        ck_assert_str_eq(kv_get(&l, "a"), "1"); /* The first value of a duplicate key wins. */
        ck_assert_str_eq(kv_get(&l, "b"), "2");
        ck_assert_str_eq(kv_get(&l, "c"), "");
        ck_assert_ptr_null(kv_get(&l, "n"));
        ck_assert_ptr_null(kv_get(&l, "nil"));
        ck_assert_ptr_null(kv_get(&l, ""));
        ck_assert(kv_list_equal(&l, &l));
        ck_assert(!kv_list_equal(&l, &(struct kv_list){ .v = l.v, .n = l.n - 1 }));
        ck_assert(!kv_list_equal(
                &(struct kv_list){ .v = l.v, .n = 1 }, &(struct kv_list){ .v = l.v + 1, .n = 1 }));
        ck_assert_uint_eq(kv_list_from(a, wrong).n, 0);
        ck_assert_uint_eq(kv_list_from(a, flat).n, 0);
        l = kv_list_from(a, nullptr);
        ck_assert_uint_eq(l.n, 0);
        ck_assert_ptr_null(kv_get(&l, "a"));
}

/* Each repetition of a key must not copy the first value again. */
TEST(repeated_keys_use_linear_memory)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(64);
        CLEANUP(buf_fini) struct buf text = {};
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct kv_list l;

        buf_addf(&text, "{\"k\":\"%010000d\"", 1);
        for (int i = 0; i < 1000; i++)
                buf_adds(&text, ",\"k\":\"\"");
        buf_adds(&text, "}");
        json = literal_json(buf_str(&text));
        l = kv_list_from(a, json);
        ck_assert_uint_eq(l.n, 1);
        ck_assert_uint_eq(strlen(l.v[0].value), 10000);
        ck_assert_uint_lt(arena_used(a), 2 * text.len);
}

/* The longest list that an object can hold must not take quadratic time. */
TEST(long_lists_are_fast)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(64);
        CLEANUP(json_deletep) cJSON *json = cJSON_CreateArray(), *labels = cJSON_CreateObject();
        struct selector_list l;
        struct kv_list kv;
        char name[32];

        for (int i = 30000; i > 0; i--) {
                cJSON *s = cJSON_CreateObject(), *m = cJSON_AddObjectToObject(s, "matchLabels");

                (void)snprintf(name, sizeof(name), "v%d", i);
                ck_assert_ptr_nonnull(cJSON_AddStringToObject(m, "a", name));
                ck_assert(cJSON_AddItemToArray(json, s));
                ck_assert_ptr_nonnull(cJSON_AddStringToObject(labels, name, "x"));
        }
        ck_assert_int_eq(selector_list_parse(&l, a, json, "x", false, nullptr), 0);
        ck_assert_uint_eq(l.n, 30000);
        kv = kv_list_from(a, labels);
        ck_assert_uint_eq(kv.n, 30000);
        ck_assert_str_eq(kv_get(&kv, "v29999"), "x");
}

UNIT_MAIN(.timeout_s = 30);
