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
        ck_assert_ptr_null(bounded_dup(a, nullptr));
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
        CLEANUP(buf_fini) struct buf text = {};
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
        ck_assert_int_eq(model_elect(&m, m.arena, m.addresses, nullptr, &election), ERR_TOO_BIG);
        ck_assert_int_eq(cli_cmd_why(&out, &m, "shop", "web", nullptr), ERR_TOO_BIG);
        ck_assert_int_eq(cli_cmd_who(&out, &m, "192.168.1.240", nullptr), ERR_TOO_BIG);
        ck_assert_int_eq(announced_collect_speakers_from_model(&speakers, &m), ERR_TOO_BIG);
        ck_assert_int_eq(cli_cmd_speakers(&out, &m, nullptr), 0); /* Its caller checks the arena. */
        ck_assert_uint_eq(arena_used(full), 0);
        ck_assert_int_eq(cli_cmd_pools(&out, &m, nullptr), ERR_TOO_BIG);
        ck_assert_int_eq(cli_cmd_status(&out, &m, CLI_FORMAT_JSON, nullptr), ERR_TOO_BIG);
        ck_assert_int_eq(cli_cmd_check(&out, &m, nullptr, nullptr), ERR_TOO_BIG);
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
        ck_assert_int_eq(plan_apply_files(&apply, &proposed, nullptr), ERR_TOO_BIG);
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
        CLEANUP(buf_fini) struct buf text = {};
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        struct snapshot s = SNAPSHOT_INIT;
        struct err e = {};

        buf_addf(&text,
                "[{\"apiVersion\":\"v1\",\"kind\":\"%s\",\"metadata\":{\"name\":\"big\"},\"x\":[\"%*s\"]}]",
                object_sizes[_i].kind, (int)object_sizes[_i].padding, "");
        ck_assert_int_eq(json_parse(&tree, buf_str(&text), text.len), 0);
        ck_assert_int_eq(snapshot_add_json(&s, tree, &e), object_sizes[_i].want);
        ck_assert(
                (strstr(e.text, "Node big is larger than 4 MiB") != nullptr) == (object_sizes[_i].want < 0));
        snapshot_fini(&s);
}

/* A list that is built by repeated copying would fill the arena with this input. */
TEST(long_lists_need_linear_memory)
{
        CLEANUP(buf_fini) struct buf yaml = {}, text = {};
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
        ck_assert_int_eq(cli_cmd_status(&out, &m, CLI_FORMAT_TEXT, nullptr), 0);
        ck_assert_ptr_nonnull(strstr(buf_str(&text), "host-999.example.com"));
        ck_assert_ptr_nonnull(strstr(buf_str(&text), "advertisement-999"));
        ck_assert_uint_lt(arena_used(m.arena), 1 << 20);
        model_fini(&m);
        snapshot_fini(&s);
}

/* Adds @n Services, of which @per_ip share each IP. */
static void build_sharers(struct snapshot *s, int n, int per_ip)
{
        CLEANUP(buf_fini) struct buf yaml = {};

        buf_adds(&yaml, POOL("many", "addresses: [10.1.0.0/16]"));
        for (int i = 0; i < n; i++)
                buf_addf(&yaml, SERVICE("s%d", INGRESS_IP("10.1.%d.%d"), ""), i, i / per_ip / 256,
                        i / per_ip % 256);
        fixture_build(s, buf_str(&yaml));
}

/* Returns the bytes that the elections for all Services allocate. Each has its own arena, as in `plan` and the controller. */
static size_t measure_elections(int n, int per_ip)
{
        struct snapshot s;
        struct model m;
        size_t bytes = 0;

        build_sharers(&s, n, per_ip);
        ck_assert_int_eq(model_init(&m, &s), 0);
        for (const struct model_service *x = m.services; x; x = x->hh.next) {
                CLEANUP(arena_freep) struct arena *scratch = arena_new(1024);
                const bool has_endpoints = strcmp(x->key, "shop/web") == 0;
                struct model_election e;

                ck_assert_int_eq(model_elect(&m, scratch, x->claims->address, x, &e), 0);
                ck_assert_int_eq(model_claim_reason(&e, x->claims),
                        has_endpoints ? REASON_ANNOUNCED : REASON_NO_ENDPOINTS);
                bytes += arena_used(scratch);
        }
        bytes += arena_used(m.election_arena);
        model_fini(&m);
        snapshot_fini(&s);
        return bytes;
}

/* Each election allocates its input for every Service on the IP, so the bytes count the work. */
TEST(a_shared_ip_is_elected_once)
{
        ck_assert_uint_le(measure_elections(300, 300), measure_elections(300, 1));
}

TEST(a_shared_election_has_the_owner_and_reason_of_each_service)
{
        struct model_election web, db;
        const struct model_service *a, *b;
        struct snapshot s;
        struct model m;

        fixture_build(&s, SERVICE("db", INGRESS_IP("192.168.1.240"), ""));
        ck_assert_int_eq(model_init(&m, &s), 0);
        a = model_find_service(&m, "shop", "web");
        b = model_find_service(&m, "shop", "db");
        ck_assert_int_eq(model_elect(&m, m.arena, a->claims->address, a, &web), 0);
        ck_assert_int_eq(model_elect(&m, m.arena, b->claims->address, b, &db), 0);
        ck_assert_uint_eq(web.owner, 0);
        ck_assert_uint_eq(db.owner, SIZE_MAX);
        ck_assert_ptr_ne(web.node_results, db.node_results);
        ck_assert_int_eq(model_claim_reason(&web, a->claims), REASON_ANNOUNCED);
        ck_assert_int_eq(model_claim_reason(&db, b->claims), REASON_NO_ENDPOINTS);
        model_fini(&m);
        snapshot_fini(&s);
}

/* In the second row, the model has no room left. */
TEST(only_shared_ips_are_kept_and_only_up_to_a_limit, .rows = 2)
{
        struct model_election e;
        struct snapshot s;
        struct model m;
        size_t used;

        build_sharers(&s, 2, _i + 1);
        ck_assert_int_eq(model_init(&m, &s), 0);
        ck_assert((arena_calloc(m.election_arena, (size_t)_i, MODEL_ELECTIONS_MAX) != nullptr) == (_i == 1));
        used = arena_used(m.election_arena);
        ck_assert_int_eq(
                model_elect(&m, m.arena, model_find_service(&m, "shop", "s0")->claims->address, nullptr, &e),
                0);
        ck_assert_uint_eq(e.n_claims, (size_t)_i + 1);
        ck_assert_uint_eq(arena_used(m.election_arena), used);
        model_fini(&m);
        snapshot_fini(&s);
}

UNIT_MAIN();
