/* SPDX-License-Identifier: Apache-2.0 */
/* Implements announcements.h, in MetalLB's words. */
#include "speaker/status/announcements.h"

void announcements_init(struct announcements *a, const char *node, struct events *events, struct metrics *reg)
{
        const struct metric_def def = { METRIC_GAUGE, "metallb_speaker_announced",
                "1 for each Service IP that this node announces.",
                .labels = { "ip", "node", "protocol", "service" }, .family = &a->gauge };

        *a = (struct announcements){ .node = node, .events = events };
        metrics_register(reg, &def, 1);
}

void announcements_set_gauge(const struct announcements *a, const char *protocol, const char *service,
        const struct ip *ip, bool is_announced)
{
        char text[IP_TEXT_MAX];

        (void)ip_format(ip, text);
        if (is_announced)
                series_set(metrics_with(a->gauge, text, a->node, protocol, service), 1);
        else
                metrics_drop(a->gauge, text, a->node, protocol, service);
}

void announcements_record_assigned(
        const struct announcements *a, const char *protocol, const struct object *service)
{
        if (a->events)
                events_record(a->events,
                        &(struct event_object){ "v1", "Service", service->ns, service->name, service->uid },
                        EVENT_NORMAL, "nodeAssigned", "announcing from node \"%s\" with protocol \"%s\"",
                        a->node, protocol);
}
