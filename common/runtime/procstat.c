/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the process_* metrics using /proc/self, getrlimit() and getrusage(). */
#include "common/runtime/procstat.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "common/runtime/read_file.h"

/* Returns field @n of /proc/self/stat, numbered as in proc(5): field 3 is the first after the command name.
 * Counting starts at the last ')', because the name may contain spaces and parentheses. */
static unsigned long long stat_field(const char *text, int n)
{
        const char *p = strrchr(text, ')');

        for (; p && n >= 3; n--)
                p = strchr(p + 1, ' ');
        return p ? strtoull(p, nullptr, 10) : 0;
}

static int count_fds(void)
{
        DIR *dir = opendir("/proc/self/fd");
        const struct dirent *d;
        int n = 0;

        if (!dir)
                return 0;
        while ((d = readdir(dir)))
                n += d->d_name[0] != '.';
        (void)closedir(dir);
        return n - 1; /* Exclude the descriptor of the directory itself. */
}

static double clock_seconds(clockid_t clock)
{
        struct timespec t = {};

        (void)clock_gettime(clock, &t); /* Cannot fail: the clocks used here exist since Linux 2.6.39. */
        return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

void procstat_init(struct procstat *p, struct metrics *reg)
{
        const struct metric_def defs[] = {
                { METRIC_GAUGE, "metallb_build_info", "Always 1. The label is the version of metallb-c.",
                        .labels = { "version" }, .family = &p->build_info },
                { METRIC_GAUGE, "process_resident_memory_bytes", "Resident memory size in bytes.",
                        .series = &p->resident },
                { METRIC_GAUGE, "process_virtual_memory_bytes", "Virtual memory size in bytes.",
                        .series = &p->virtual },
                { METRIC_GAUGE, "process_open_fds", "Number of open file descriptors.",
                        .series = &p->open_fds },
                { METRIC_GAUGE, "process_max_fds", "Maximum number of open file descriptors.",
                        .series = &p->max_fds },
                { METRIC_COUNTER, "process_cpu_seconds_total",
                        "Total user and system CPU time spent in seconds.", .series = &p->cpu },
                { METRIC_GAUGE, "process_start_time_seconds",
                        "Start time of the process since unix epoch in seconds.", .series = &p->start },
        };
        char text[1024];

        metrics_register(reg, defs, ARRAY_LEN(defs));
        series_set(metrics_with(p->build_info, VERSION), 1);
        if (read_file_head(text, sizeof(text), "/proc/self/stat") > 0)
                series_set(p->start,
                        clock_seconds(CLOCK_REALTIME) - clock_seconds(CLOCK_BOOTTIME) +
                                (double)stat_field(text, 22) / (double)sysconf(_SC_CLK_TCK));
}

static bool read_memory_usage(uint64_t *ret_virtual, uint64_t *ret_resident)
{
        uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
        char text[128], *cursor;

        if (read_file_head(text, sizeof(text), "/proc/self/statm") <= 0)
                return false;
        *ret_virtual = strtoull(text, &cursor, 10) * page;
        *ret_resident = strtoull(cursor, nullptr, 10) * page;
        return true;
}

uint64_t procstat_resident(void)
{
        uint64_t virtual, resident;

        return read_memory_usage(&virtual, &resident) ? resident : 0;
}

void procstat_update(const struct procstat *p)
{
        struct rlimit files;
        struct rusage usage;
        uint64_t virtual, resident;

        if (read_memory_usage(&virtual, &resident)) {
                series_set(p->virtual, (double)virtual);
                series_set(p->resident, (double)resident);
        }
        series_set(p->open_fds, count_fds());
        if (getrlimit(RLIMIT_NOFILE, &files) == 0)
                series_set(p->max_fds, (double)files.rlim_cur);
        if (getrusage(RUSAGE_SELF, &usage) == 0)
                series_set(p->cpu,
                        (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                                (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6);
}
