/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the libcheck test runner and small helpers for all unit tests. */
#include "test/lib/unit.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

#include "test/lib/clock.h"

/* Some tests flood a server with more connections than a login's limit of 1,024. */
constexpr int OPEN_FILES = 8192;

static struct unit_test *tests;
static bool forks; /* Set once, before the first test. */

void __real__mark_point(const char *file, int line);
void __wrap__mark_point(const char *file, int line);

/* libcheck writes the position of every passed assertion to a file, so that it can say where a forked test
 * crashed. That is most of the work in tests with long loops. Without a fork, a crash also ends the reader of
 * that file, so the positions are not needed. A failed assertion reports its own position. */
void __wrap__mark_point(const char *file, int line)
{
        if (forks)
                __real__mark_point(file, line);
}

void unit_register(struct unit_test *test)
{
        struct unit_test **place = &tests;

        while (*place && (*place)->check->line <= test->check->line)
                place = &(*place)->next;
        test->rows = MAX(test->rows, 1);
        test->next = *place;
        *place = test;
}

static int list_rows(void)
{
        for (const struct unit_test *t = tests; t; t = t->next)
                for (int row = t->first_row; row < t->rows; row++)
                        printf("case %s:%d\n", t->check->name, row);
        return 0;
}

/* Keeps only the test and the row that @wanted names. Returns false if there is no such test or row. */
static bool select_case(const char *wanted)
{
        size_t len = strcspn(wanted, ":");
        char *end;
        long row;

        while (tests && (strlen(tests->check->name) != len || strncmp(tests->check->name, wanted, len) != 0))
                tests = tests->next;
        if (!tests)
                return false;
        tests->next = nullptr;
        if (wanted[len] == '\0')
                return true;
        row = strtol(wanted + len + 1, &end, 10);
        if (*end != '\0' || row < tests->first_row || row >= tests->rows)
                return false;
        tests->first_row = (int)row;
        tests->rows = (int)row + 1;
        return true;
}

static TCase *tcase_of(const struct unit_test *t, const struct unit_options *options)
{
        TCase *tc = tcase_create(program_invocation_short_name);
        double timeout_s = t->timeout_s > 0 ? t->timeout_s : options->timeout_s;

        if (timeout_s > 0)
                tcase_set_timeout(tc, timeout_s);
        tcase_add_checked_fixture(tc, t->setup ?: options->setup, t->teardown ?: options->teardown);
        tcase_add_loop_test(tc, t->check, t->first_row, t->rows);
        return tc;
}

static int run_tests(const struct unit_options *options)
{
        Suite *s = suite_create(program_invocation_short_name);
        SRunner *sr;
        int failed;

        for (const struct unit_test *t = tests; t; t = t->next)
                suite_add_tcase(s, tcase_of(t, options));
        sr = srunner_create(s);
        forks = srunner_fork_status(sr) == CK_FORK;
        srunner_run_all(sr, CK_ENV);
        failed = srunner_ntests_failed(sr);
        srunner_free(sr);
        return failed == 0 ? 0 : 1;
}

static void raise_open_files_limit(void)
{
        struct rlimit limit;

        if (getrlimit(RLIMIT_NOFILE, &limit) < 0)
                return;
        limit.rlim_cur = MIN(limit.rlim_max, (rlim_t)OPEN_FILES);
        (void)setrlimit(RLIMIT_NOFILE, &limit);
}

int unit_main(struct unit_options options)
{
        const char *wanted = getenv("CASE") ?: "";

        if (strcmp(wanted, "list") == 0)
                return list_rows();
        if (wanted[0] != '\0' && !select_case(wanted)) {
                (void)fprintf(stderr, "%s has no test \"%s\". CASE=list prints the names.\n",
                        program_invocation_short_name, wanted);
                return 2;
        }
        if (options.virtual_clock)
                clock_enable_virtual();
        raise_open_files_limit();
        return run_tests(&options);
}

unsigned unit_count_log_lines(FILE *log, const char *text)
{
        char line[1024];
        unsigned n = 0;

        rewind(log);
        while (fgets(line, sizeof(line), log))
                n += strstr(line, text) != nullptr;
        return n;
}

double unit_cpu_s(void)
{
#ifdef __SANITIZE_THREAD__
        const double slower = 4;
#else
        const double slower = getenv("UNDER_QEMU") ? 4 : 1;
#endif
        struct timespec t;

        (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
        return ((double)t.tv_sec + (double)t.tv_nsec / 1e9) / slower;
}

bool unit_judges_speed(void)
{
        return strcmp(getenv("JUDGE_SPEED") ?: "", "0") != 0;
}
