/* SPDX-License-Identifier: Apache-2.0 */
/* Implements workloads.h. Pure: no I/O, clock or logging. */
#include "cli/commands/workloads.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/ports.h"
#include "common/diagnose/pods.h"

bool workloads_is_speakers(const struct snapshot *s, const struct object *workload)
{
        return strcmp(workload->ns, s->ns) == 0 && strcmp(pods_component(workload), "speaker") == 0;
}

const struct snapshot_summary *workloads_find_speakers(const struct snapshot *s)
{
        SNAPSHOT_FOREACH (o, s, SNAP_WORKLOAD)
                if (workloads_is_speakers(s, o))
                        return snapshot_summary_of(o);
        return nullptr;
}

uint16_t workloads_memberlist_port(const struct snapshot *s)
{
        const struct snapshot_summary *speakers = workloads_find_speakers(s);
        bool is_set, is_off;
        long port;

        if (!speakers)
                return MEMBERLIST_PORT;
        port = strtol(speakers->memberlist_port, nullptr, 10);
        is_set = port > 0 && port <= UINT16_MAX;
        if (is_set)
                return (uint16_t)port;
        /* The chart omits the variables of memberlist if it is off. */
        is_off = speakers->is_metallb_c && !speakers->has_memberlist_labels;
        return is_off ? 0 : MEMBERLIST_PORT;
}

bool workloads_uses_host_port(const struct object *workload, uint16_t port)
{
        const struct snapshot_summary *summary = snapshot_summary_of(workload);

        for (size_t i = 0; i < summary->n_host_ports; i++)
                if (summary->host_ports[i] == port)
                        return true;
        return false;
}
