/* SPDX-License-Identifier: Apache-2.0 */
/* The simulator's command line; see sim.h. It runs random fault schedules on a simulated cluster, prints each
 * one that violates an invariant, and then exits with status 1. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test/sim/failover.h"

static uint64_t first;
static unsigned members;
static bool trace;
static bool has_fault; /* A bug is injected, so the first violation is enough. */

static int usage(void)
{
        fputs("sim [--first SEED] [--rounds N] [--failover-rounds N] [--events N] [--members N]\n"
              "    [--lost-routes N] [--long-outages N] [--refusals N] [--standby-outages N] [--reverts N] [--histories N]\n"
              "    [--freezes N] [--flaps N] [--seed SEED] [--failover-seed SEED] [--event-seed SEED]\n"
              "    [--trace] [--fault NAME] [--faults] [--figures PERCENT] [--outage MEMBERS:DEATHS] [--watch-cost MEMBERS]\n"
              "    [--false-alarms HOURS:PAIRS:LOST_OF_1000:SEED] [--failover-cost MEMBERS:VIPS]\n",
                stderr);
        return 2;
}

static struct kind { /* A kind of random run. */
        int (*run)(uint64_t seed, unsigned members, bool trace);
        const char *plural, *count_flag, *seed_flag;
        uint64_t count;
        const char *seed; /* If not nullptr: run only this one. */
} kinds[] = {
        { sim_run_schedule, "schedules", "--rounds", "--seed", 0, nullptr },
        { sim_failover_run_schedule, "schedules of failover", "--failover-rounds", "--failover-seed", 0,
                nullptr },
        { sim_failover_run_event, "single events", "--events", "--event-seed", 0, nullptr },
        { sim_failover_run_lost_route, "losses of a default route", "--lost-routes", "--route-seed", 0,
                nullptr },
        { sim_failover_run_long_outage, "outages of over an hour", "--long-outages", "--long-outage-seed", 0,
                nullptr },
        { sim_failover_run_brief_refusal, "brief refusals", "--refusals", "--refusal-seed", 0, nullptr },
        { sim_failover_run_standby_outage, "outages of a standby", "--standby-outages", "--standby-seed", 0,
                nullptr },
        { sim_failover_run_freeze, "freezes", "--freezes", "--freeze-seed", 0, nullptr },
        { sim_failover_run_flapping, "flapping links", "--flaps", "--flap-seed", 0, nullptr },
        { sim_failover_run_revert, "reverts to a snapshot", "--reverts", "--revert-seed", 0, nullptr },
        { sim_failover_run_history, "histories", "--histories", "--history-seed", 0, nullptr },
};

static int run(const struct kind *kind)
{
        uint64_t n_failed = 0;

        if (kind->seed)
                return kind->run(strtoull(kind->seed, nullptr, 10), members, trace);
        if (kind->count == 0)
                return 0;
        for (uint64_t seed = first; seed < first + kind->count; seed++) {
                n_failed += kind->run(seed, 0, false) != 0;
                if (has_fault && n_failed > 0)
                        return 1;
        }
        printf("%" PRIu64 " %s, seeds %" PRIu64 " to %" PRIu64 ": %" PRIu64 " failed\n", kind->count,
                kind->plural, first, first + kind->count - 1, n_failed);
        return n_failed > 0;
}

/* Each of these three functions returns false if @flag is not one of its flags, or if the argument is invalid. */
static bool parse_switch(const char *flag)
{
        if (strcmp(flag, "--trace") == 0)
                trace = true;
        else if (strcmp(flag, "--faults") == 0)
                for (size_t k = 0; sim_fault_name(k); k++)
                        puts(sim_fault_name(k));
        else
                return false;
        return true;
}

static bool parse_option(const char *flag, const char *arg)
{
        for (struct kind *kind = kinds; kind < kinds + ARRAY_LEN(kinds); kind++) {
                if (strcmp(flag, kind->count_flag) == 0)
                        return sscanf(arg, "%" SCNu64, &kind->count) == 1;
                if (strcmp(flag, kind->seed_flag) == 0) {
                        kind->seed = arg;
                        return true;
                }
        }
        if (strcmp(flag, "--first") == 0)
                return sscanf(arg, "%" SCNu64, &first) == 1;
        if (strcmp(flag, "--members") == 0)
                return sscanf(arg, "%u", &members) == 1;
        if (strcmp(flag, "--fault") != 0)
                return false;
        has_fault = true;
        return sim_inject_fault(arg);
}

static bool measure(const char *flag, const char *arg)
{
        unsigned a = 0, b = 0, c = 0;
        uint64_t seed = 0;
        const int n = sscanf(arg, "%u:%u:%u:%" SCNu64, &a, &b, &c, &seed);

        if (strcmp(flag, "--figures") == 0)
                sim_print_timings(a);
        else if (strcmp(flag, "--outage") == 0 && n == 2 && a > 2)
                sim_measure_outage(a, b);
        else if (strcmp(flag, "--watch-cost") == 0)
                sim_measure_fast_ping_cost(a);
        else if (strcmp(flag, "--failover-cost") == 0 && n == 2 && a > 1)
                sim_measure_failover_cost(a, b);
        else if (strcmp(flag, "--false-alarms") == 0 && n == 4)
                sim_measure_false_failovers(a, b, c, seed);
        else
                return false;
        return true;
}

int main(int argc, char **argv)
{
        int status = 0;

        setvbuf(stdout, nullptr, _IOLBF, 0);
        for (int i = 1; i < argc; i++) {
                bool valid;

                if (parse_switch(argv[i]))
                        continue;
                valid = i + 1 < argc && (parse_option(argv[i], argv[i + 1]) || measure(argv[i], argv[i + 1]));
                if (!valid)
                        return usage();
                i++;
        }
        for (const struct kind *kind = kinds; kind < kinds + ARRAY_LEN(kinds); kind++)
                status |= run(kind);
        return status;
}
