/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* unit - defines and runs unit tests, with libcheck. A test registers itself:
 *
 *     TEST(rejects_a_bad_range, .rows = ARRAY_LEN(cases))
 *     {
 *             ck_assert_int_lt(parse(cases[_i].text), 0);
 *     }
 *
 *     UNIT_MAIN(.setup = setup);
 *
 * The environment variable CASE selects one test ("name") or one of its rows ("name:3"). CASE=list prints the
 * rows of all tests and runs none. */
#include <check.h>
#include <stdio.h>

#include "common/base/base.h"

/* The options of one test. Those that are left out come from the file's struct unit_options. */
struct unit_test {
        const TTest *check;
        /* The test runs once for each _i from @first_row to @rows - 1. Without @rows it runs once. */
        int first_row, rows;
        double timeout_s;
        void (*setup)(void), (*teardown)(void);
        struct unit_test *next;
};

/* The options of all tests of a file. */
struct unit_options {
        /* For tests whose loop waits only for timers, and never for anything outside the loop; see clock.h. */
        bool virtual_clock;
        double timeout_s; /* 0 keeps libcheck's default. */
        void (*setup)(void), (*teardown)(void); /* These run before and after each row. */
};

#define TEST(name, ...) \
        static void name##_fn(int _i); \
        __attribute__((constructor)) static void name##_register(void) \
        { \
                static const TTest check_ = { #name, name##_fn, __FILE__, __LINE__ }; \
                static struct unit_test test_; \
                test_ = (struct unit_test){ .check = &check_, __VA_ARGS__ }; \
                unit_register(&test_); \
        } \
        static void name##_fn([[maybe_unused]] int _i)

/* Defines main(). A file that prepares something for all its tests calls unit_main() from its own. */
#define UNIT_MAIN(...) \
        int main(void) \
        { \
                return unit_main((struct unit_options){ __VA_ARGS__ }); \
        } \
        struct require_semicolon

void unit_register(struct unit_test *test); /* Borrows @test for good. */
int unit_main(struct unit_options options); /* Runs the tests in the order of their lines. */

unsigned unit_count_log_lines(FILE *log, const char *text); /* Counts the lines of @log that contain @text. */
/* Returns the CPU time used so far in seconds, for tests that limit the amount of work. The limits are
 * calibrated for ASan. Under TSan or qemu the same work takes six times as long, so only a quarter of the
 * time is counted. */
double unit_cpu_s(void);
/* False with JUDGE_SPEED=0, as in the gate. A time limit with less than tenfold room applies only if this is
 * true. */
bool unit_judges_speed(void);
