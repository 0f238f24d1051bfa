/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the limits that keep an input from ending the process: the size of an object, and the size of the
 * arena (common/diagnose/bounded.h). */
#include "cli/commands/commands.h"
#include "cli/commands/plan_apply.h"
#include "test/unit/cli/fixture.h"

/* The memory of this arena is reserved but hardly touched. */
static struct arena *new_full_arena(void)
{
        return arena_new(BOUNDED_ARENA_MAX);
}

TEST(a_full_arena_takes_no_text)
{
        CLEANUP(arena_freep) struct arena *a = new_full_arena();

        ck_assert_int_eq(bounded_check(a), ERR_TOO_BIG);
        ck_assert_str_eq(bounded_printf(a, "%d", 1), "");
        ck_assert_str_eq(bounded_dup(a, "text"), "");
        ck_assert_ptr_null(bounded_dup(a, NULL));
        ck_assert_uint_eq(arena_used(a), 0);
}

TEST(a_long_text_is_truncated)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(64);

        ck_assert_uint_eq(strlen(bounded_printf(a, "%*s", (int)BOUNDED_TEXT_MAX + 1, "")), BOUNDED_TEXT_MAX);
        ck_assert_int_eq(bounded_check(a), 0);
}

TEST(a_full_model_is_an_error)
{
        CLEANUP(buf_fini) struct buf text = BUF_INIT;
        CLEANUP(arena_freep) struct arena *full = new_full_arena();
        struct cli_output out = { .buf = &text, .arena = full };
        struct announced_speakers speakers;
        struct model_election election;
        struct arena *own;
        struct snapshot s;
        struct model m;

        fixture_build(&s, "");
        ck_assert_int_eq(model_init(&m, &s), 0);
        own = m.arena;
        m.arena = full;
        ck_assert_int_eq(model_elect(&m, m.arena, m.addresses, NULL, &election), ERR_TOO_BIG);
        ck_assert_int_eq(cli_cmd_why(&out, &m, "shop", "web", NULL), ERR_TOO_BIG);
        ck_assert_int_eq(cli_cmd_who(&out, &m, "192.168.1.240", NULL), ERR_TOO_BIG);
        ck_assert_int_eq(announced_collect_speakers_from_model(&speakers, &m), ERR_TOO_BIG);
        ck_assert_int_eq(cli_cmd_speakers(&out, &m, NULL), 0); /* Its caller checks the arena. */
        ck_assert_uint_eq(arena_used(full), 0);
        ck_assert_int_eq(cli_cmd_pools(&out, &m, NULL), ERR_TOO_BIG);
        ck_assert_int_eq(cli_cmd_status(&out, &m, CLI_FORMAT_JSON, NULL), ERR_TOO_BIG);
        ck_assert_int_eq(cli_cmd_check(&out, &m, NULL, NULL), ERR_TOO_BIG);
        m.arena = own;
        model_fini(&m);
        snapshot_fini(&s);
}

TEST(a_full_plan_is_an_error)
{
        CLEANUP(arena_freep) struct arena *full = new_full_arena();
        struct snapshot current, proposed, files = SNAPSHOT_INIT;
        struct plan_apply apply = { .arena = full, .current = &current, .files = &files };

        fixture_build(&current, "");
        fixture_add_yaml(&files, POOL("new", "addresses: [10.0.0.0/24]"));
        proposed = current;
        ck_assert_int_eq(plan_apply_files(&apply, &proposed, NULL), ERR_TOO_BIG);
        ck_assert_ptr_null(apply.notes);
        snapshot_fini(&files);
        snapshot_fini(&current);
}

static const struct {
        const char *kind;
        size_t padding;
        int want;
} object_sizes[] = {
        { "Node", SNAPSHOT_OBJECT_MAX - 100, 0 },
        { "Node", SNAPSHOT_OBJECT_MAX, ERR_TOO_BIG },
        { "Secret", SNAPSHOT_OBJECT_MAX, 0 }, /* It is not decoded. */
};

TEST(the_size_of_an_object_is_limited, .rows = ARRAY_LEN(object_sizes))
{
        CLEANUP(buf_fini) struct buf text = BUF_INIT;
        CLEANUP(json_deletep) cJSON *tree = NULL;
        struct snapshot s = SNAPSHOT_INIT;
        struct err e = { 0 };

        buf_addf(&text,
                "[{\"apiVersion\":\"v1\",\"kind\":\"%s\",\"metadata\":{\"name\":\"big\"},\"x\":[\"%*s\"]}]",
                object_sizes[_i].kind, (int)object_sizes[_i].padding, "");
        ck_assert_int_eq(json_parse(&tree, buf_str(&text), text.len), 0);
        ck_assert_int_eq(snapshot_add_json(&s, tree, &e), object_sizes[_i].want);
        ck_assert((strstr(e.text, "Node big is larger than 4 MiB") != NULL) == (object_sizes[_i].want < 0));
        snapshot_fini(&s);
}

/* A list that is built by repeated copying would fill the arena with this input. */
TEST(long_lists_need_linear_memory)
{
        CLEANUP(buf_fini) struct buf yaml = BUF_INIT, text = BUF_INIT;
        struct cli_output out = { .buf = &text };
        struct snapshot s;
        struct model m;

        buf_adds(&yaml, SERVICE("db", "", "") "status: {loadBalancer: {ingress: [");
        for (int i = 0; i < 1000; i++)
                buf_addf(&yaml, "{hostname: host-%d.example.com}, ", i);
        buf_adds(&yaml, "]}}\n");
        for (int i = 0; i < 1000; i++)
                buf_addf(&yaml, L2ADV("advertisement-%d", ""), i);
        fixture_build(&s, buf_str(&yaml));
        ck_assert_int_eq(model_init(&m, &s), 0);
        out.arena = m.arena;
        ck_assert_int_eq(cli_cmd_status(&out, &m, CLI_FORMAT_TEXT, NULL), 0);
        ck_assert_ptr_nonnull(strstr(buf_str(&text), "host-999.example.com"));
        ck_assert_ptr_nonnull(strstr(buf_str(&text), "advertisement-999"));
        ck_assert_uint_lt(arena_used(m.arena), 1 << 20);
        model_fini(&m);
        snapshot_fini(&s);
}

UNIT_MAIN();
