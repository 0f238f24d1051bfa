/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the infrastructure that event loop tests rely on: virtual time (test/lib/clock.c) and the loop runner
 * of test/lib/kube/fake_http.c. */
#include "test/lib/clock.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/time.h>
#include <time.h>
#include <uv.h>

#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

enum { LONG_MS = 2000000 }; /* Kept below libcheck's limit: libcheck stores a test's duration in 32 bits. */

static int64_t read_ms(clockid_t id)
{
        struct timespec t;

        ck_assert_int_eq(clock_gettime(id, &t), 0);
        return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void on_timer(uv_timer_t *t)
{
        *(bool *)t->data = true;
}

TEST(long_timer_fires_without_real_delay)
{
        int64_t mono = read_ms(CLOCK_MONOTONIC), wall = read_ms(CLOCK_REALTIME),
                cpu = read_ms(CLOCK_PROCESS_CPUTIME_ID);
        time_t day = time(nullptr);
        struct timeval tv;
        bool fired = false;
        uv_loop_t loop;
        uv_timer_t timer = { .data = &fired };

        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(uv_timer_init(&loop, &timer), 0);
        /* libuv truncates its time to milliseconds, so a timer can fire up to 1 ms early on the wall clock. */
        ck_assert_int_eq(uv_timer_start(&timer, on_timer, LONG_MS + 1, 0), 0);
        (void)uv_run(&loop, UV_RUN_DEFAULT);
        ck_assert(fired);
        uv_close((uv_handle_t *)&timer, nullptr);
        fake_finish_loop(&loop);
        ck_assert_int_eq(gettimeofday(&tv, nullptr), 0);
        ck_assert_int_ge(read_ms(CLOCK_MONOTONIC) - mono, LONG_MS);
        ck_assert_int_lt(read_ms(CLOCK_MONOTONIC) - mono, LONG_MS + 1000);
        ck_assert_int_ge(read_ms(CLOCK_REALTIME) - wall, LONG_MS);
        ck_assert_int_ge(time(nullptr) - day, LONG_MS / 1000);
        ck_assert_int_le(time(nullptr) - tv.tv_sec, 1);
        ck_assert_int_lt(read_ms(CLOCK_PROCESS_CPUTIME_ID) - cpu, LONG_MS);
}

TEST(unknown_clock_returns_einval)
{
        struct timespec t;

        errno = 0;
        ck_assert_int_eq(clock_gettime(99, &t), -1);
        ck_assert_int_eq(errno, EINVAL);
}

struct readers {
        _Atomic bool stop;
        _Atomic unsigned n_backwards;
};

static int64_t read_ns(void)
{
        struct timespec t;

        (void)clock_gettime(CLOCK_MONOTONIC, &t);
        return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static void *reader_thread(void *arg)
{
        struct readers *r = arg;

        for (int64_t last = 0; !atomic_load(&r->stop);) {
                int64_t now = read_ns();

                if (now < last)
                        atomic_fetch_add(&r->n_backwards, 1);
                last = now;
        }
        return nullptr;
}

/* Uses more reader threads than CPUs, so that some threads are preempted while reading the clock. */
TEST(monotonic_clock_never_goes_backwards)
{
        struct readers r = {};
        pthread_t threads[8];
        int64_t end;

        for (size_t i = 0; i < ARRAY_LEN(threads); i++)
                ck_assert_int_eq(pthread_create(&threads[i], nullptr, reader_thread, &r), 0);
        for (end = read_ns() + 300000000 / CLOCK_SLOWDOWN; read_ns() < end;)
                ;
        atomic_store(&r.stop, true);
        for (size_t i = 0; i < ARRAY_LEN(threads); i++)
                ck_assert_int_eq(pthread_join(threads[i], nullptr), 0);
        ck_assert_uint_eq(atomic_load(&r.n_backwards), 0);
}

/* A predicate during which time passes. The timer becomes due meanwhile, so the loop makes the predicate true
 * just before the loop would go to sleep. */
static bool slow_predicate(void *ctx)
{
        bool fired = *(bool *)ctx;

        (void)poll(nullptr, 0, 20);
        return fired;
}

TEST(run_until_does_not_sleep_once_predicate_is_true)
{
        int64_t start_ms = read_ms(CLOCK_MONOTONIC);
        bool fired = false;
        uv_loop_t loop;
        uv_timer_t timer = { .data = &fired };

        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(uv_timer_init(&loop, &timer), 0);
        ck_assert_int_eq(uv_timer_start(&timer, on_timer, 10, 0), 0);
        ck_assert(fake_run_until(&loop, slow_predicate, &fired));
        ck_assert_int_lt(read_ms(CLOCK_MONOTONIC) - start_ms, 1000);
        uv_close((uv_handle_t *)&timer, nullptr);
        fake_finish_loop(&loop);
}

int main(void)
{
        clock_enable_virtual();
        return unit_main((struct unit_options){});
}
