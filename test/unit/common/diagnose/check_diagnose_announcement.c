/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for common/diagnose/announcement.h: which nodes announce a Service, and by which protocol. */
#include "common/diagnose/announcement.h"
#include "test/unit/cli/fixture.h"

TEST(layer2_keeps_its_first_four_nodes)
{
        static const char *const names[] = { "a", "b", "c", "d", "e" };
        CLEANUP(arena_freep) struct arena *a = arena_new(64);
        struct announcement_nodes nodes = {};

        ck_assert_ptr_null(announcement_first_node(&nodes));
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                ck_assert(announcement_add_node(&nodes, a, ANNOUNCEMENT_LAYER2, names[i]) == (i < 4));
        ck_assert_uint_eq(nodes.by[ANNOUNCEMENT_LAYER2].n, 4);
        for (size_t i = 0; i < 4; i++)
                ck_assert_str_eq(nodes.by[ANNOUNCEMENT_LAYER2].v[i], names[i]);
        ck_assert_str_eq(announcement_first_node(&nodes), "a");
}

static const struct {
        const char *objects, *ns, *name;
        bool want;
} reports[] = {
        { "", "shop", "web", true },
        { "", "shop", "db", false },
        { "", "lab", "web", false },
        { L2STATUS("''"), "shop", "web", false },
};

TEST(a_status_counts_for_its_service_once_it_has_a_node, .rows = ARRAY_LEN(reports))
{
        const struct object service = { .ns = reports[_i].ns, .name = reports[_i].name, .uid = "u1" };
        struct snapshot s;

        fixture_build(&s, reports[_i].objects);
        ck_assert(announcement_is_reported(&s, &service) == reports[_i].want);
        snapshot_fini(&s);
}

UNIT_MAIN();
