/* SPDX-License-Identifier: Apache-2.0 */
/* Implements announcements.h, in MetalLB's words. */
#include "speaker/status/announcements.h"

void announcements_init(struct announcements *a, const char *node, struct events *events, struct metrics *reg)
{
        const struct metric_def defs[] = {
                { METRIC_GAUGE, "metallb_speaker_announced",
                        "1 for each Service IP that this node announces.",
                        .labels = { "ip", "node", "protocol", "service" }, .family = &a->gauge },
                { METRIC_GAUGE, "metallb_speaker_awaiting_session",
                        "1 for each Service IP for which this node has a route that no BGP session carries.",
                        .labels = { "ip", "node", "protocol", "service" }, .family = &a->awaiting_session },
        };

        *a = (struct announcements){ .node = node, .events = events };
        metrics_register(reg, defs, ARRAY_LEN(defs));
}

static void set_series(struct metrics_family *gauge, const char *node, const char *protocol,
        const char *service, const struct ip *ip, bool exists)
{
        char text[IP_TEXT_MAX];

        (void)ip_format(ip, text);
        if (exists)
                series_set(metrics_with(gauge, text, node, protocol, service), 1);
        else
                metrics_drop(gauge, text, node, protocol, service);
}

void announcements_set_gauge(const struct announcements *a, const char *protocol, const char *service,
        const struct ip *ip, bool is_announced)
{
        set_series(a->gauge, a->node, protocol, service, ip, is_announced);
}

void announcements_set_awaiting_session(const struct announcements *a, const char *protocol,
        const char *service, const struct ip *ip, bool is_awaiting)
{
        set_series(a->awaiting_session, a->node, protocol, service, ip, is_awaiting);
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
