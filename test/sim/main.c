/* SPDX-License-Identifier: Apache-2.0 */
/* The simulator's command line; see sim.h. It runs random fault schedules on a simulated cluster, and exits
 * with status 1 at the first schedule that violates an invariant. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test/sim/failover.h"

static bool keep_going; /* Run the remaining schedules after one has failed. */

static int usage(void)
{
        fputs("sim [--first SEED] [--rounds N] [--duty-rounds N] [--seed SEED] [--duty-seed SEED] [--members N]\n"
              "    [--trace] [--fault NAME] [--faults] [--figures PERCENT] [--outage MEMBERS:DEATHS] [--watch-cost MEMBERS]\n"
              "    [--false-alarms HOURS:PAIRS:LOST_OF_1000:SEED] [--failover-cost MEMBERS:VIPS] [--keep-going]\n",
                stderr);
        return 2;
}

static int run(int (*round)(uint64_t seed, unsigned members, bool trace), const char *suffix, uint64_t first,
        uint64_t rounds)
{
        int failed = 0;

        for (uint64_t seed = first; seed < first + rounds && (keep_going || !failed); seed++)
                failed |= round(seed, 0, false);
        if (failed || rounds == 0)
                return failed;
        printf("%" PRIu64 " schedules%s, seeds %" PRIu64 " to %" PRIu64 "\n", rounds, suffix, first,
                first + rounds - 1);
        return 0;
}

int main(int argc, char **argv)
{
        uint64_t rounds = 0, failover_rounds = 0, first = 0;
        unsigned members = 0, count, pairs, loss;
        const char *seed = NULL, *failover_seed = NULL;
        bool trace = false;

        setvbuf(stdout, NULL, _IOLBF, 0);
        for (int i = 1; i < argc; i++) {
                const char *arg = i + 1 < argc ? argv[i + 1] : NULL;

                if (strcmp(argv[i], "--trace") == 0) {
                        trace = true;
                        continue;
                }
                if (strcmp(argv[i], "--keep-going") == 0) {
                        keep_going = true;
                        continue;
                }
                if (strcmp(argv[i], "--faults") == 0) {
                        for (size_t k = 0; sim_fault_name(k); k++)
                                puts(sim_fault_name(k));
                        return 0;
                }
                if (!arg)
                        return usage();
                if (strcmp(argv[i], "--rounds") == 0)
                        rounds = strtoull(arg, NULL, 10);
                else if (strcmp(argv[i], "--duty-rounds") == 0)
                        failover_rounds = strtoull(arg, NULL, 10);
                else if (strcmp(argv[i], "--duty-seed") == 0)
                        failover_seed = arg;
                else if (strcmp(argv[i], "--first") == 0)
                        first = strtoull(arg, NULL, 10);
                else if (strcmp(argv[i], "--seed") == 0)
                        seed = arg;
                else if (strcmp(argv[i], "--members") == 0)
                        members = (unsigned)strtoul(arg, NULL, 10);
                else if (strcmp(argv[i], "--figures") == 0)
                        sim_print_timings((unsigned)strtoul(arg, NULL, 10));
                else if (strcmp(argv[i], "--outage") == 0 && sscanf(arg, "%u:%u", &members, &count) == 2 &&
                        members > 2)
                        sim_measure_outage(members, count);
                else if (strcmp(argv[i], "--watch-cost") == 0)
                        sim_measure_fast_ping_cost((unsigned)strtoul(arg, NULL, 10));
                else if (strcmp(argv[i], "--failover-cost") == 0 &&
                        sscanf(arg, "%u:%u", &members, &count) == 2 && members > 1)
                        sim_measure_failover_cost(members, count);
                else if (strcmp(argv[i], "--false-alarms") == 0 &&
                        sscanf(arg, "%u:%u:%u:%" SCNu64, &count, &pairs, &loss, &first) == 4)
                        sim_measure_false_failovers(count, pairs, loss, first);
                else if (strcmp(argv[i], "--fault") != 0 || !sim_inject_fault(arg))
                        return usage();
                i++;
        }
        if (seed)
                return sim_run_schedule(strtoull(seed, NULL, 10), members, trace);
        if (failover_seed)
                return sim_failover_run_schedule(strtoull(failover_seed, NULL, 10), members, trace);
        return run(sim_run_schedule, "", first, rounds) ||
                run(sim_failover_run_schedule, " of failover", first, failover_rounds);
}
