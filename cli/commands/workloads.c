/* SPDX-License-Identifier: Apache-2.0 */
/* Implements workloads.h. Pure: no I/O, clock or logging. */
#include "cli/commands/workloads.h"

#include <stdlib.h>
#include <string.h>

#include "common/diagnose/pods.h"

#define DEFAULT_MEMBERLIST_PORT 7946

const struct snapshot_summary *workloads_find_speakers(const struct snapshot *s)
{
        SNAPSHOT_FOREACH (o, s, SNAP_WORKLOAD) {
                bool is_installed_here = strcmp(o->ns, s->ns) == 0;

                if (is_installed_here && strcmp(pods_component(o), "speaker") == 0)
                        return snapshot_summary_of(o);
        }
        return NULL;
}

uint16_t workloads_memberlist_port(const struct snapshot *s)
{
        const struct snapshot_summary *speakers = workloads_find_speakers(s);
        bool is_set, is_off;
        long port;

        if (!speakers)
                return DEFAULT_MEMBERLIST_PORT;
        port = strtol(speakers->memberlist_port, NULL, 10);
        is_set = port > 0 && port <= UINT16_MAX;
        if (is_set)
                return (uint16_t)port;
        /* The chart omits the variables of memberlist if it is off. */
        is_off = speakers->is_metallb_c && !speakers->has_memberlist_labels;
        return is_off ? 0 : DEFAULT_MEMBERLIST_PORT;
}

bool workloads_uses_host_port(const struct object *workload, uint16_t port)
{
        const struct snapshot_summary *summary = snapshot_summary_of(workload);

        for (size_t i = 0; i < summary->n_host_ports; i++)
                if (summary->host_ports[i] == port)
                        return true;
        return false;
}
