/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a closer destroys its object once, after the last reference, and then notifies the owner. */
#include "common/runtime/closer.h"

#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "test/lib/unit.h"

struct thing {
        uv_timer_t timers[2];
        struct closer closer;
        char name;
};

static uv_loop_t loop;
static char trace[8]; /* The names of the destroyed things, and '.' for each call of on_closed(). */

static void destroy(void *object)
{
        struct thing *t = object;

        trace[strlen(trace)] = t->name;
        free(t);
}

static void on_closed(void *ctx)
{
        ck_assert_ptr_eq(ctx, trace);
        trace[strlen(trace)] = '.';
}

static struct thing *thing_new(char name)
{
        struct thing *t = calloc(1, sizeof(*t));

        ck_assert_ptr_nonnull(t);
        t->name = name;
        for (size_t i = 0; i < ARRAY_LEN(t->timers); i++)
                ck_assert_int_eq(uv_timer_init(&loop, &t->timers[i]), 0);
        closer_init(&t->closer, destroy, t);
        return t;
}

static void thing_close(struct thing *t, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&t->closer, closed, ctx))
                return;
        closer_close_handle(&t->closer, &t->timers[0]);
        closer_close_last(&t->closer, &t->timers[1]);
}

static void expect_after_run(const char *expected)
{
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_str_eq(trace, expected);
}

static void setup(void)
{
        memset(trace, 0, sizeof(trace));
        ck_assert_int_eq(uv_loop_init(&loop), 0);
}

static void teardown(void)
{
        ck_assert_int_eq(uv_loop_close(&loop), 0);
}

TEST(close_is_asynchronous_and_happens_once)
{
        struct thing *t = thing_new('a');

        thing_close(t, on_closed, trace);
        thing_close(t, nullptr, nullptr);
        ck_assert_str_eq(trace, "");
        expect_after_run("a.");
}

TEST(job_outlives_the_handles)
{
        struct thing *t = thing_new('a');

        ck_assert(closer_finish_job(closer_ref(&t->closer)));
        closer_ref(&t->closer);
        thing_close(t, nullptr, nullptr);
        expect_after_run("");
        ck_assert(!closer_finish_job(&t->closer));
        ck_assert_str_eq(trace, "a");
}

/* libuv releases handles in reverse order, so the two runs release the parent's handles first and last. */
TEST(parent_is_destroyed_after_its_child, .rows = 2)
{
        struct thing *parent = thing_new('p'), *child = thing_new('c');

        if (_i == 0)
                thing_close(parent, on_closed, trace);
        thing_close(child, closer_unref, closer_ref(&parent->closer));
        thing_close(parent, on_closed, trace);
        expect_after_run("cp.");
}

/* An object that closes in steps is not destroyed between two steps. */
TEST(owner_reference_lasts_until_the_last_handle)
{
        struct thing *t = thing_new('a');

        ck_assert(closer_begin(&t->closer, on_closed, trace));
        closer_close_handle(&t->closer, &t->timers[0]);
        expect_after_run("");
        closer_close_last(&t->closer, &t->timers[1]);
        expect_after_run("a.");
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
