/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* procstat - the standard process_* metrics that every Prometheus client library exports, read from /proc,
 * and metallb_build_info. */
#include "common/runtime/metrics.h"

struct procstat {
        struct series *resident, *virtual, *open_fds, *max_fds, *cpu, *start;
        struct metrics_family *build_info;
};

void procstat_init(struct procstat *p, struct metrics *reg);
uint64_t procstat_resident(void); /* Returns the resident set size in bytes, or 0 if unknown. */
/* Refreshes the metrics; call before each scrape is printed. Reads /proc, which never blocks. */
void procstat_update(const struct procstat *p);
