/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the libcheck test runner and small helpers for all unit tests. */
#include "test/lib/unit.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "test/lib/clock.h"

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

int unit_main(Suite *s)
{
        SRunner *sr = srunner_create(s);
        int failed;

        forks = srunner_fork_status(sr) == CK_FORK;
        srunner_run_all(sr, CK_ENV);
        failed = srunner_ntests_failed(sr);
        srunner_free(sr);
        return failed == 0 ? 0 : 1;
}

int unit_main_virtual(Suite *s)
{
        clock_enable_virtual();
        return unit_main(s);
}

unsigned unit_count_log_lines(FILE *log, const char *text)
{
        char line[1024];
        unsigned n = 0;

        rewind(log);
        while (fgets(line, sizeof(line), log))
                n += strstr(line, text) != NULL;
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
