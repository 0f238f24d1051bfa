/* SPDX-License-Identifier: Apache-2.0 */
/* Implements mutant.h. With MUTANT=number:milliseconds, that mutant is active, and the process is killed after that
 * much CPU time. Otherwise the process prints the mutants that it has reached when it exits. */
#include "test/mutation/mutant.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/time.h>

#define MEMORY_MAX (1u << 30) /* A mutant may allocate in an endless loop. */

unsigned mutant_active = MUTANTS_MAX;
bool mutant_reached[MUTANTS_MAX];

static void print_reached(void)
{
        printf("\nreached");
        for (unsigned i = 0; i < MUTANTS_MAX; i++)
                if (mutant_reached[i])
                        printf(" %u", i);
        printf("\n");
}

__attribute__((constructor)) static void select_mutant(void)
{
        const char *text = getenv("MUTANT");
        struct itimerval limit = { 0 };
        char *rest;
        long ms;

        if (!text) {
                (void)atexit(print_reached);
                return;
        }
        mutant_active = (unsigned)strtoul(text, &rest, 10);
        ms = strtol(rest + 1, NULL, 10);
        limit.it_value = (struct timeval){ ms / 1000, ms % 1000 * 1000 };
        (void)setitimer(ITIMER_PROF, &limit, NULL);
        (void)setrlimit(RLIMIT_AS, &(struct rlimit){ MEMORY_MAX, MEMORY_MAX });
        (void)prctl(PR_SET_DUMPABLE, 0); /* Many mutants crash, and need no core dump. */
}
