/* SPDX-License-Identifier: Apache-2.0 */
/* Implements mutant.h, and replaces main() of a test program with a fork server, because loading a program takes
 * longer than most cases.
 *
 * Each line of the input is "mutant cpu_limit_ms case [argument]" and runs one case: a unit test's name, or a flag
 * of the simulator with its argument. Each line of the output is "[reached mutants] status cpu_us". */
#include "test/mutation/mutant.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr unsigned MEMORY_MAX = 1 << 28; /* A mutant may allocate in an endless loop. */

unsigned mutant_active = MUTANTS_MAX;
bool mutant_reached[MUTANTS_MAX];

int __real_main(int argc, char **argv);
int __wrap_main(int argc, char **argv);

static int run_case(char *program, char *request, FILE *replies)
{
        char *argv[4] = { program };
        char *rest;
        long ms;
        int status;

        mutant_active = (unsigned)strtoul(request, &rest, 10);
        ms = strtol(rest, &rest, 10);
        argv[1] = strtok_r(rest, " \n", &rest);
        argv[2] = strtok_r(nullptr, " \n", &rest);
        (void)setenv("CASE", argv[1], 1);
        (void)setitimer(
                ITIMER_PROF, &(struct itimerval){ .it_value = { ms / 1000, ms % 1000 * 1000 } }, nullptr);
        status = __real_main(argv[2] ? 3 : 1, argv);
        for (unsigned i = 0; mutant_active == MUTANTS_MAX && i < MUTANTS_MAX; i++)
                if (mutant_reached[i])
                        (void)fprintf(replies, "%u ", i);
        (void)fflush(replies);
        return status;
}

static long microseconds(struct timeval t)
{
        return (long)t.tv_sec * 1000000 + (long)t.tv_usec;
}

static int serve(char *program)
{
        FILE *replies = fdopen(dup(STDOUT_FILENO), "w");
        char request[256];

        if (!replies)
                return 1;
        (void)dup2(STDERR_FILENO, STDOUT_FILENO);
        (void)setrlimit(RLIMIT_AS, &(struct rlimit){ MEMORY_MAX, MEMORY_MAX });
        (void)prctl(PR_SET_DUMPABLE, 0); /* Many mutants crash, and need no core dump. */
        while (fgets(request, sizeof(request), stdin)) {
                const pid_t child = fork();
                struct rusage usage;
                int status;

                if (child == 0)
                        _exit(run_case(program, request, replies));
                if (child < 0 || wait4(child, &status, 0, &usage) != child)
                        return 1;
                (void)fprintf(replies, "%d %ld\n", status,
                        microseconds(usage.ru_utime) + microseconds(usage.ru_stime));
                (void)fflush(replies);
        }
        return 0;
}

int __wrap_main(int argc, char **argv)
{
        return getenv("MUTANT_SERVER") ? serve(argv[0]) : __real_main(argc, argv);
}
