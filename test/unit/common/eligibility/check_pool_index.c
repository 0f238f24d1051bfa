/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which pools an advertisement's names and selectors find. */
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/eligibility/pool_index.h"
#include "test/lib/unit.h"

#define LABELED "[{\"matchLabels\":{\"k\":\"v\"}}]"

static struct kv label = { "k", "v" };
/* The pool "b" has two versions, and only the second has the label. */
static const struct object d = { .name = "d" }, b = { .name = "b" },
                           f = { .name = "f", .labels = { .v = &label, .n = 1 } },
                           old_b = { .name = "b", .labels = { .v = &label, .n = 1 } };
static const struct object *const pools[] = { &d, &b, &f, &old_b };

static const struct {
        const char *names[3], *selectors, *positions;
} cases[] = {
        { {}, "[]", "0123" },
        { { "d" }, "[]", "0" },
        { { "b" }, "[]", "13" },
        { { "f", "d" }, "[]", "02" },
        { { "f", "b", "f" }, "[]", "123" },
        { { "a", "c", "g" }, "[]", "" },
        { {}, LABELED, "23" },
        { { "d", "f" }, LABELED, "023" },
};

TEST(selects_in_the_order_of_the_pools, .rows = ARRAY_LEN(cases))
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        CLEANUP(json_deletep) cJSON *json = cJSON_Parse(cases[_i].selectors);
        CLEANUP(buf_fini) struct buf found = {};
        CLEANUP(pool_selection_fini) struct pool_selection s = {};
        const struct pool_index index = pool_index_new(a, pools, ARRAY_LEN(pools));
        const char *names[3];
        struct str_list list = { .v = names };
        struct selector_list selectors;

        for (; list.n < ARRAY_LEN(names) && cases[_i].names[list.n]; list.n++)
                names[list.n] = cases[_i].names[list.n];
        ck_assert_int_eq(selector_list_parse(&selectors, a, json, "selectors", false, nullptr), 0);
        s = pool_index_select(&index, &list, &selectors);
        for (size_t i = 0; i < s.n; i++)
                buf_addf(&found, "%zu", s.v[i]);
        ck_assert_str_eq(buf_str(&found), cases[_i].positions);
}

UNIT_MAIN();
