/* SPDX-License-Identifier: Apache-2.0 */
/* Implements service_events.h. Where upstream MetalLB has an equivalent log message or event, the same text
 * is used. */
#include "speaker/layer2/status/service_events.h"

#include <stdio.h>
#include <string.h>

#include "common/runtime/log.h"

#define PROTOCOL SERVICE_EVENTS_PROTOCOL

void service_events_init(struct service_events *se, const struct announcements *shared, struct metrics *reg)
{
        const struct metric_def defs[] = {
                { METRIC_GAUGE, "metallb_speaker_addresses",
                        "Service IPs by their state on this node: announced, or the reason why not.",
                        .labels = { "reason" }, .family = &se->addresses },
                { METRIC_COUNTER, "metallb_speaker_withdrawn_total",
                        "Service IPs that this node stopped announcing, by reason.", .labels = { "reason" },
                        .family = &se->withdrawn },
                { METRIC_GAUGE, "metallb_speaker_addresses_by_candidates",
                        "Service IPs by the number of nodes that are eligible to announce them.",
                        .labels = { "able_nodes" }, .family = &se->candidates },
        };

        *se = (struct service_events){ .shared = shared };
        metrics_register(reg, defs, ARRAY_LEN(defs));
}

/* Appends the address's interfaces as a JSON array, such as ["eth0","eth1"], or ["*"] for all interfaces. */
static void add_interfaces(struct buf *b, const struct l2view_address *a)
{
        if (a->n_interfaces == 0)
                buf_adds(b, "[\"*\"");
        for (size_t i = 0; i < a->n_interfaces; i++) {
                buf_adds(b, i == 0 ? "[" : ",");
                buf_add_json(b, a->interfaces[i]);
        }
        buf_adds(b, "]");
}

static void add_ip(struct buf *b, const struct ip *ip)
{
        char text[IP_TEXT_MAX];

        buf_adds(b, b->len == 0 ? "[" : ",");
        buf_add_json(b, ip_format(ip, text));
}

static bool is_newly_announced(const struct l2view_address *a)
{
        return a->now == L2VIEW_ANNOUNCED && a->was != L2VIEW_ANNOUNCED;
}

static bool same_pool_and_ifaces(const struct l2view_address *a, const struct l2view_address *b)
{
        /* Equal interface sets share one allocation, so comparing pointers is enough. */
        return strcmp(a->pool, b->pool) == 0 && a->interfaces == b->interfaces;
}

/* Logs one line for the address at index @at and all other newly announced addresses with the same pool and
 * interfaces. */
static void log_announced_group(
        const struct service_events *se, const struct l2view_change *c, size_t at, const char *service)
{
        CLEANUP(buf_fini) struct buf ips = {}, interfaces = {};
        const struct l2view_address *first = &c->addresses[at];
        char ip[IP_TEXT_MAX];

        for (size_t i = 0; i < c->n; i++) {
                if (!is_newly_announced(&c->addresses[i]) || !same_pool_and_ifaces(&c->addresses[i], first))
                        continue;
                if (i < at)
                        return; /* The line for that earlier address already covers this group. */
                add_ip(&ips, &c->addresses[i].ip);
        }
        buf_adds(&ips, "]");
        add_interfaces(&interfaces, first);
        log_info("service has IP, announcing", F_STR("event", "serviceAnnounced"), F_STR("service", service),
                F_JSON("ips", buf_str(&ips)), F_STR("ip", ip_format(&first->ip, ip)),
                F_STR("pool", first->pool), F_STR("protocol", PROTOCOL), F_STR("node", se->shared->node),
                F_JSON("interfaces", buf_str(&interfaces)));
}

static void report_announced(
        struct service_events *se, const struct l2view_change *c, const char *service, bool already_recorded)
{
        bool any = false;

        for (size_t i = 0; i < c->n; i++) {
                if (!is_newly_announced(&c->addresses[i]))
                        continue;
                log_announced_group(se, c, i, service);
                any = true;
        }
        if (any && c->service && !already_recorded)
                announcements_record_assigned(se->shared, PROTOCOL, &c->service->meta);
}

/* Explains why this node does not announce the address. For a node that may not announce at all, the text is
 * upstream MetalLB's. */
static const char *reason_detail(const struct l2view_address *a)
{
        /* A foreign host has the address. This node was not the elected node, but had been announcing it. */
        if (a->reason == REASON_NOT_OWNER && a->foreign_owner)
                return announce_reason_message(REASON_CONFLICT);
        if (a->local_reason == NODE_NETWORK_UNAVAILABLE)
                return "speaker's node has NodeNetworkUnavailable condition";
        if (a->local_reason == NODE_EXCLUDED)
                return "speaker's node has labeled '" NODE_EXCLUDE_LABEL "'";
        return announce_reason_message(a->reason);
}

static void log_withdrawn(const struct l2view_address *a, const char *service)
{
        CLEANUP(buf_fini) struct buf ips = {};

        add_ip(&ips, &a->ip);
        buf_adds(&ips, "]"); /* Upstream MetalLB logs this field as a list. */
        log_info("withdrawing service announcement", F_STR("event", "serviceWithdrawn"),
                F_STR("service", service), F_JSON("ip", buf_str(&ips)), F_STR("protocol", PROTOCOL),
                F_STR("reason", announce_reason_metallb(a->reason)), F_STR("why", reason_detail(a)),
                F_STR("announcer", a->winner ? a->winner : ""));
}

/* Appends the message of the announceFailed event, followed by the interface names. For missing interfaces,
 * the message is upstream MetalLB's. */
static void format_failure(struct buf *b, const struct service_events *se, const struct l2view_address *a,
        const char *ip, bool missing)
{
        if (missing)
                buf_addf(b,
                        "the interfaces specified by LB IP \"%s\" doesn't exist in assigned node \"%s\" with "
                        "protocol \"" PROTOCOL "\"",
                        ip, se->shared->node);
        else
                buf_addf(b, "LB IP \"%s\" is not announced from assigned node \"%s\": %s", ip,
                        se->shared->node, announce_reason_message(a->reason));
        for (size_t i = 0; i < a->n_interfaces; i++)
                buf_addf(b, "%s%s", i == 0 ? ": " : ", ", a->interfaces[i]);
}

static void report_failed(const struct service_events *se, const struct l2view_change *c,
        const struct l2view_address *a, const char *service)
{
        CLEANUP(buf_fini) struct buf interfaces = {}, message = {};
        bool missing = a->reason == REASON_NO_INTERFACE && a->n_interfaces > 0;
        char ip[IP_TEXT_MAX];

        (void)ip_format(&a->ip, ip);
        add_interfaces(&interfaces, a);
        format_failure(&message, se, a, ip, missing);
        if (missing)
                log_warn("the specified interfaces used to announce LB IP don't exist",
                        F_STR("event", "announceFailed"), F_STR("service", service), F_STR("ip", ip),
                        F_STR("node", se->shared->node), F_STR("protocol", PROTOCOL),
                        F_JSON("interfaces", buf_str(&interfaces)));
        else
                log_warn("this node has no usable interface to announce the IP on",
                        F_STR("event", "announceFailed"), F_STR("service", service), F_STR("ip", ip),
                        F_STR("node", se->shared->node), F_STR("protocol", PROTOCOL),
                        F_STR("reason", announce_reason_message(a->reason)),
                        F_JSON("interfaces", buf_str(&interfaces)));
        if (se->shared->events && c->service)
                events_record(se->shared->events,
                        &(struct event_object){ "v1", "Service", c->ns, c->name, c->service->meta.uid },
                        EVENT_WARNING, "announceFailed", "%s", buf_str(&message));
}

/* Returns the message for not announcing. Upstream MetalLB's text is used where one exists, because users
 * search for it. */
static const char *skip_message(enum announce_reason reason)
{
        switch (reason) {
        case REASON_NO_ADVERTISEMENT:
        case REASON_NOT_COVERED_HERE: return "no advertisement matching service on my node";
        case REASON_NO_CANDIDATE: return "no available nodes";
        default: return announce_reason_message(reason);
        }
}

static void log_not_announced(
        const struct service_events *se, const char *service, const struct l2view_address *a)
{
        char ip[IP_TEXT_MAX];

        (void)ip_format(&a->ip, ip);
        if (a->reason == REASON_IP_NOT_ALLOWED)
                log_error("IP allocated by controller not allowed by config", F_STR("service", service),
                        F_STR("ip", ip), F_STR("protocol", PROTOCOL),
                        F_STR("reason", skip_message(a->reason)));
        else if (a->reason == REASON_NOT_OWNER && !a->winner)
                log_debug("this node is elected for the IP, but does not announce it yet",
                        F_STR("event", "shouldannounce"), F_STR("service", service), F_STR("ip", ip),
                        F_STR("node", se->shared->node));
        else if (a->reason == REASON_NOT_OWNER)
                log_debug("another node is elected for the IP", F_STR("event", "shouldannounce"),
                        F_STR("service", service), F_STR("ip", ip), F_STR("node", se->shared->node),
                        F_STR("announcer", a->winner ? a->winner : ""));
        else
                log_debug("not announced", F_STR("event", "skipping should announce l2"),
                        F_STR("service", service), F_STR("ip", ip), F_STR("node", se->shared->node),
                        F_STR("reason", skip_message(a->reason)), F_STR("why", reason_detail(a)));
}

void service_events_report_reasons(const struct service_events *se, const struct l2view_change *c)
{
        CLEANUP(buf_fini) struct buf name = {};

        buf_addf(&name, "%s/%s", c->ns, c->name);
        if (c->no_address_reason == REASON_INVALID_IP)
                log_error("invalid IP allocated by controller", F_STR("service", buf_str(&name)),
                        F_STR("protocol", PROTOCOL),
                        F_STR("reason", announce_reason_message(c->no_address_reason)));
        for (size_t i = 0; i < c->n; i++) {
                const struct l2view_address *a = &c->addresses[i];

                /* If the address's announcement state changed as well as its reason, the report of the
                 * withdrawal or failure gives the reason. */
                if (!a->reason_changed || a->was != a->now)
                        continue;
                if (a->now == L2VIEW_NOT_ANNOUNCED)
                        log_not_announced(se, buf_str(&name), a);
                else if (a->now == L2VIEW_FAILED)
                        report_failed(se, c, a, buf_str(&name));
        }
}

void service_events_report_change(
        struct service_events *se, const struct l2view_change *c, bool already_recorded)
{
        CLEANUP(buf_fini) struct buf name = {};
        const char *service;

        buf_addf(&name, "%s/%s", c->ns, c->name);
        service = buf_str(&name);
        for (size_t i = 0; i < c->n; i++) {
                const struct l2view_address *a = &c->addresses[i];

                if (a->was == a->now)
                        continue;
                announcements_set_gauge(se->shared, PROTOCOL, service, &a->ip, a->now == L2VIEW_ANNOUNCED);
                if (a->was == L2VIEW_ANNOUNCED) {
                        series_add(metrics_with(se->withdrawn, announce_reason_name(a->reason)), 1);
                        log_withdrawn(a, service);
                }
                if (a->now == L2VIEW_FAILED)
                        report_failed(se, c, a, service);
        }
        report_announced(se, c, service, already_recorded);
}

void service_events_set_counts(struct service_events *se, const struct l2view_counts *c)
{
        static const char *const eligible_buckets[] = { "0", "1", "2", "3+" };

        for (int i = 0; i < N_REASONS; i++) {
                const char *name = announce_reason_name((enum announce_reason)i);

                if (c->reasons[i] > 0)
                        series_set(metrics_with(se->addresses, name), (double)c->reasons[i]);
                else
                        metrics_drop(se->addresses, name);
        }
        for (size_t i = 0; i < ARRAY_LEN(eligible_buckets); i++)
                series_set(metrics_with(se->candidates, eligible_buckets[i]), (double)c->candidates[i]);
}
