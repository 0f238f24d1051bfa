/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* output - runs one command on the fixture cluster, and checks what it prints. */
#include "cli/commands/commands.h"
#include "test/unit/cli/fixture.h"

#define NAMESPACE(name, labels) \
        "---\n{apiVersion: v1, kind: Namespace, metadata: {name: " name ", labels: {" labels "}}}\n"
#define POOL_FOR(name, range, allocation) \
        POOL(name, "addresses: [" range "], serviceAllocation: {" allocation "}")
#define SELECTING(labels) "namespaceSelectors: [{matchLabels: {" labels "}}]"

enum output_command { OUTPUT_WHY, OUTPUT_STATUS, OUTPUT_CHECK, OUTPUT_POOLS, OUTPUT_PLAN };

struct output_case {
        enum output_command command;
        const char *objects; /* For fixture_build(). */
        /* Texts that the output must and must not contain. nullptr is not checked. */
        const char *has, *lacks;
        const char *argument; /* The name of a Service for `why`, the files for `plan`, and otherwise -n. */
        enum cli_format format;
        void (*adjust)(struct snapshot *s); /* Optional. Changes the snapshot before the command runs. */
};

static inline int output_run_plan(struct cli_output *out, const struct snapshot *s, const char *yaml)
{
        struct snapshot files = SNAPSHOT_INIT;
        int r;

        fixture_add_yaml(&files, yaml);
        r = cli_cmd_plan(out, s, &files, false, out->format, nullptr);
        snapshot_fini(&files);
        return r;
}

static inline int output_run(struct cli_output *out, struct model *m, const struct output_case *c)
{
        switch (c->command) {
        case OUTPUT_WHY: return cli_cmd_why(out, m, "shop", c->argument, nullptr);
        case OUTPUT_STATUS: return cli_cmd_status(out, m, c->format, nullptr);
        case OUTPUT_CHECK: return cli_cmd_check(out, m, nullptr, nullptr);
        case OUTPUT_POOLS: return cli_cmd_pools(out, m, nullptr);
        default: return output_run_plan(out, m->snap, c->argument);
        }
}

static inline void output_expect(const struct output_case *c)
{
        CLEANUP(buf_fini) struct buf text = {};
        struct cli_output out = { .buf = &text, .format = c->format, .service_ns = c->argument };
        struct snapshot s;
        struct model m;

        fixture_build(&s, c->objects);
        if (c->adjust)
                c->adjust(&s);
        ck_assert_int_eq(model_init(&m, &s), 0);
        out.arena = m.arena;
        ck_assert_int_ge(output_run(&out, &m, c), 0);
        ck_assert_msg(!c->has || strstr(buf_str(&text), c->has), "%s", buf_str(&text));
        ck_assert_msg(!c->lacks || !strstr(buf_str(&text), c->lacks), "%s", buf_str(&text));
        model_fini(&m);
        snapshot_fini(&s);
}
