/* SPDX-License-Identifier: Apache-2.0 */
/* Tests timer_soon() and timer_at(). */
#include <unistd.h>

#include "common/runtime/timer.h"
#include "test/lib/unit.h"

struct fixture {
        uv_timer_t timer;
        uv_poll_t poll;
        int runs;
        bool read;
};

static void on_soon(uv_timer_t *t)
{
        struct fixture *f = container_of(t, struct fixture, timer);

        ck_assert_int_lt(f->runs++, 100);
        if (!f->read)
                timer_soon(t, on_soon);
}

static void on_past(uv_timer_t *t)
{
        struct fixture *f = container_of(t, struct fixture, timer);

        ck_assert_int_lt(f->runs++, 100);
        if (!f->read)
                timer_at(t, on_past, uv_now(t->loop) - (uint64_t)(f->runs % 2));
}

static void on_readable(uv_poll_t *p, int status, int events)
{
        ck_assert(status == 0 && events == UV_READABLE);
        container_of(p, struct fixture, poll)->read = true;
        (void)uv_poll_stop(p);
}

/* A timer that keeps restarting itself must not prevent the loop from polling a readable pipe. */
TEST(rearming_timer_does_not_starve_io, .rows = 2)
{
        struct fixture f = {};
        uv_loop_t loop;
        int fd[2];

        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(pipe(fd), 0);
        ck_assert_int_eq(write(fd[1], "x", 1), 1);
        ck_assert_int_eq(uv_timer_init(&loop, &f.timer), 0);
        ck_assert_int_eq(uv_poll_init(&loop, &f.poll, fd[0]), 0);
        ck_assert_int_eq(uv_poll_start(&f.poll, UV_READABLE, on_readable), 0);
        timer_soon(&f.timer, _i == 0 ? on_soon : on_past);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert(f.read);
        uv_close((uv_handle_t *)&f.timer, nullptr);
        uv_close((uv_handle_t *)&f.poll, nullptr);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
        (void)close(fd[0]);
        (void)close(fd[1]);
}

TEST(timer_fires_at_due_time)
{
        struct fixture f = { .read = true };
        uv_loop_t loop;
        uint64_t due;

        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(uv_timer_init(&loop, &f.timer), 0);
        due = uv_now(&loop) + 50;
        timer_at(&f.timer, on_soon, due);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_int_eq(f.runs, 1);
        ck_assert_uint_ge(uv_now(&loop), due);
        uv_close((uv_handle_t *)&f.timer, nullptr);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
}

UNIT_MAIN(.virtual_clock = true);
