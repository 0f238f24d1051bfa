/* SPDX-License-Identifier: Apache-2.0 */
/* Registers and updates the dataplane thread's metrics; see metrics.h. Pure: no I/O, clock or logging. */
#include "speaker/layer2/dataplane/metrics.h"

static const double latency_bounds[] = { 25e-6, 50e-6, 100e-6, 200e-6, 500e-6, 1e-3, 2e-3, 5e-3, 10e-3, 50e-3,
        100e-3, 1 };

static const char *const reasons[DATAPLANE_N_DROP_REASONS] = {
        [DATAPLANE_DROP_MALFORMED] = "malformed",
        [DATAPLANE_DROP_BAD_SENDER] = "sender",
        [DATAPLANE_DROP_NOT_FOR_US] = "destination",
        [DATAPLANE_DROP_IRRELEVANT] = "nothing",
        [DATAPLANE_DROP_UNOWNED] = "unowned",
        [DATAPLANE_DROP_INTERFACE] = "interface",
        [DATAPLANE_DROP_KERNEL] = "kernel",
        [DATAPLANE_DROP_SEGMENT] = "segment",
        [DATAPLANE_DROP_CONFLICT] = "conflict",
        [DATAPLANE_DROP_OWN_FRAME] = "own",
        [DATAPLANE_DROP_PROBING] = "asking",
        [DATAPLANE_DROP_STALE] = "old",
        [DATAPLANE_DROP_RATE] = "rate",
        [DATAPLANE_DROP_SEND] = "send",
};

static const struct metric_def vip_counters[] = {
        [DATAPLANE_VIP_REQUESTS] = { METRIC_COUNTER, "metallb_layer2_requests_received",
                "ARP requests and neighbor solicitations received for an IP that this node announces",
                .labels = { "ip" } },
        [DATAPLANE_VIP_RESPONSES] = { METRIC_COUNTER, "metallb_layer2_responses_sent",
                "ARP and NDP replies sent for an IP that this node announces", .labels = { "ip" } },
        [DATAPLANE_VIP_GRATUITOUS] = { METRIC_COUNTER, "metallb_layer2_gratuitous_sent",
                "Gratuitous ARP frames and unsolicited neighbor advertisements sent for an IP",
                .labels = { "ip" } },
        [DATAPLANE_VIP_CONFLICTS] = { METRIC_COUNTER, "metallb_layer2_conflicts_total",
                "Frames in which another host claims an IP that this node announces", .labels = { "ip" } },
};

void dataplane_metrics_init(struct dataplane_metrics *s, struct metrics *reg)
{
        struct metrics_family *drops = nullptr;
        const struct metric_def defs[] = {
                { METRIC_GAUGE, "metallb_layer2_interface_up",
                        "1 if the interface is up and has a carrier, for each Ethernet interface that is not "
                        "excluded",
                        .labels = { "interface" }, .family = &s->links },
                { METRIC_COUNTER, "metallb_layer2_selftests_total",
                        "Self-test probes for IPs that other nodes announce, by result; ok means that only that "
                        "node replied",
                        .labels = { "result" }, .family = &s->selftests },
                { METRIC_COUNTER, "metallb_layer2_dropped_total",
                        "Received frames that were not answered, by reason",
                        .labels = { "protocol", "reason" }, .family = &drops },
                { METRIC_HISTOGRAM, "metallb_layer2_reply_latency_seconds",
                        "Time from the kernel's receive timestamp of a request until the reply is sent",
                        METRIC_BOUNDS(latency_bounds), .series = &s->latency },
                { METRIC_GAUGE, "metallb_layer2_stall_seconds_max",
                        "Longest time that the dataplane thread was busy without reading its sockets",
                        .series = &s->stall },
                { METRIC_COUNTER, "metallb_layer2_socket_reopened_total",
                        "Packet sockets that failed and were reopened", .series = &s->reopened },
                { METRIC_COUNTER, "metallb_layer2_capture_lost_total",
                        "Frames dropped because the capture buffer was full", .series = &s->lost },
                { METRIC_GAUGE, "metallb_layer2_owned_addresses", "IPs that this node announces",
                        .series = &s->owned },
                { METRIC_GAUGE, "metallb_layer2_shared_interfaces",
                        "Interfaces that are on the same layer 2 segment as another interface of this node",
                        .series = &s->shared },
        };

        *s = (struct dataplane_metrics){ .vips = metrics_counter_group(
                                                 reg, vip_counters, ARRAY_LEN(vip_counters)) };
        metrics_register(reg, defs, ARRAY_LEN(defs));
        for (unsigned i = 0; i < DATAPLANE_N_DROP_REASONS; i++) {
                if (!reasons[i])
                        continue;
                s->drops[0][i] = metrics_with(drops, "arp", reasons[i]);
                s->drops[1][i] = metrics_with(drops, "ndp", reasons[i]);
        }
}

void dataplane_metrics_drop(struct dataplane_metrics *s, bool ipv6, enum dataplane_drop_reason why)
{
        series_add(s->drops[ipv6][why], 1);
}

void dataplane_metrics_stall(struct dataplane_metrics *s, double seconds)
{
        if (seconds <= s->stall_max_s)
                return;
        s->stall_max_s = seconds;
        series_set(s->stall, seconds);
}

struct series *dataplane_metrics_vip(struct dataplane_metrics *s, const struct ip *ip)
{
        char text[IP_TEXT_MAX];

        return metrics_with(s->vips, ip_format(ip, text));
}

void dataplane_metrics_remove_vip(struct dataplane_metrics *s, const struct ip *ip)
{
        char text[IP_TEXT_MAX];

        metrics_drop(s->vips, ip_format(ip, text));
}

void dataplane_metrics_link(struct dataplane_metrics *s, const char *name, bool exists, bool up)
{
        if (!s->links)
                return;
        if (exists)
                series_set(metrics_with(s->links, name), up ? 1 : 0);
        else
                metrics_drop(s->links, name);
}
