/* SPDX-License-Identifier: Apache-2.0 */
/* Implements failover_events.h. */
#include "speaker/layer2/status/failover_events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/mac.h"
#include "common/report/nodereport.h"
#include "common/runtime/log.h"

constexpr int PENDING_MOVES_MAX = 16384; /* Further moves are counted in the metric, but get no event. */

struct failover_pending_move {
        STAILQ_ENTRY(failover_pending_move) link;
        struct ip ip;
        enum failover_move move;
        char from[];
};

void failover_events_init(
        struct failover_events *fe, const char *node, const struct inventory *inventory, struct metrics *reg)
{
        static const double takeover_buckets[] = { 0.05, 0.1, 0.15, 0.2, 0.3, 0.4, 0.6, 0.7, 0.8, 0.9, 1,
                1.25, 1.5, 2, 3, 4, 5, 10, 30 };
        static const double handover_buckets[] = { 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 5,
                30 };
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "metallb_layer2_moves_total",
                        "IPs that moved to this node, by previous node and cause.",
                        .labels = { "from", "to", "cause" }, .family = &fe->moves },
                { METRIC_COUNTER, "metallb_layer2_forwarding_failures_total",
                        "Failed forwarding checks that this speaker reported, by the node that failed.",
                        .labels = { "node" }, .family = &fe->forwarding_failures },
                { METRIC_COUNTER, "metallb_layer2_taken_total",
                        "IPs that this node started to announce, by cause.", .labels = { "cause" },
                        .family = &fe->acquired },
                { METRIC_COUNTER, "metallb_layer2_lost_total",
                        "IPs that this node stopped announcing, by cause.", .labels = { "cause" },
                        .family = &fe->lost },
                { METRIC_COUNTER, "metallb_layer2_held_total",
                        "Takeovers that this node did not make because another host answered for the IP, by "
                        "cause.",
                        .labels = { "cause" }, .family = &fe->blocked },
                { METRIC_COUNTER, "metallb_layer2_strangers_total",
                        "IP address conflicts with hosts that are not speakers.", .series = &fe->conflicts },
                { METRIC_GAUGE, "metallb_layer2_selftest_wrong",
                        "IPs of other nodes that currently fail this node's self-test.",
                        .series = &fe->selftest_failures },
                { METRIC_HISTOGRAM, "metallb_layer2_takeover_detection_seconds",
                        "Time from the first sign that a node has failed until this node announces its IP.",
                        METRIC_BOUNDS(takeover_buckets), .series = &fe->detection },
                { METRIC_HISTOGRAM, "metallb_layer2_takeover_asking_seconds",
                        "Time from the first check of a failed node until this node announces its IP.",
                        METRIC_BOUNDS(takeover_buckets), .series = &fe->probing },
                { METRIC_HISTOGRAM, "metallb_layer2_handover_seconds",
                        "Time from offering an IP until the next node announces it. This node keeps announcing "
                        "it meanwhile.",
                        METRIC_BOUNDS(handover_buckets), .series = &fe->handover },
        };

        *fe = (struct failover_events){ .node = node, .inventory = inventory };
        STAILQ_INIT(&fe->pending_moves);
        metrics_register(reg, defs, ARRAY_LEN(defs));
        (void)metrics_with(fe->forwarding_failures, node);
        for (int c = 0; c < FAILOVER_N_CAUSES; c++) {
                /* Create every series with the value 0. Otherwise Prometheus would not see the first
                 * increment as an increase. */
                (void)metrics_with(fe->acquired, failover_cause_name((enum failover_cause)c));
                (void)metrics_with(fe->lost, failover_cause_name((enum failover_cause)c));
                (void)metrics_with(fe->blocked, failover_cause_name((enum failover_cause)c));
        }
}

struct failover_warning {
        struct failover_events *fe;
        const char *reason, *message;
};

static void record_service_event(void *ctx, const struct l2view_service_ref *service)
{
        const struct failover_warning *warning = ctx;

        events_record(warning->fe->events,
                &(struct event_object){ "v1", "Service", service->ns, service->name, service->uid },
                EVENT_WARNING, warning->reason, "%s", warning->message);
}

static void report_other_responder(struct failover_events *fe, struct l2view *view,
        const struct failover_event *ev, const char *reason, const char *message)
{
        char ip[IP_TEXT_MAX], mac[MAC_TEXT_MAX];
        struct failover_warning warning = { fe, reason, message };

        (void)mac_format(ev->mac, mac);
        log_warn("another host answers for an IP", F_STR("reason", message), F_STR("event", reason),
                F_STR("ip", ip_format(&ev->ip, ip)), F_STR("mac", mac), F_STR("interface", ev->link),
                F_STR("announcer", ev->node ? ev->node : ""), F_STR("state", failover_state_name(ev->state)));
        if (fe->events)
                l2view_each_service_of(view, &ev->ip, record_service_event, &warning);
}

static void report_blocked(struct failover_events *fe, struct l2view *view, const struct failover_event *ev)
{
        CLEANUP(buf_fini) struct buf message = {};
        const char *node = ev->node ? ev->node : "unknown";
        const struct ip *shared = inventory_ip_shared_with(fe->inventory, node);
        char ip[IP_TEXT_MAX];

        series_add(metrics_with(fe->blocked, failover_cause_name(ev->cause)), 1);
        buf_addf(&message,
                "node \"%s\" does not take over %s from node \"%s\", which still answers on the LAN. ",
                fe->node, ip_format(&ev->ip, ip), node);
        if (shared)
                buf_addf(&message,
                        "Both nodes have the same address %s. Give each kubelet its own with --node-ip, and then restart the speakers",
                        ip_format(shared, ip));
        else if (ev->cause == FAILOVER_CAUSE_OWNER_DIED)
                buf_adds(&message,
                        "Its speaker does not answer over memberlist. If that speaker runs, open the memberlist port (7946 by default) for TCP and UDP on both nodes");
        else
                buf_adds(&message,
                        "Check that the speakers on both nodes are in one memberlist cluster and can reach the API server");
        report_other_responder(fe, view, ev, "announceHeld", buf_str(&message));
}

static void report_handover_stalled(
        struct failover_events *fe, struct l2view *view, const struct failover_event *ev)
{
        char message[EVENT_MESSAGE_MAX], ip[IP_TEXT_MAX];
        struct failover_warning warning = { fe, "announceKept", message };

        (void)snprintf(message, sizeof(message),
                "node \"%s\" keeps announcing %s until node \"%s\" takes over. Check the speaker's log "
                "on that node",
                fe->node, ip_format(&ev->ip, ip), ev->node ? ev->node : "unknown");
        log_warn("the elected node has not taken over an IP", F_STR("reason", message),
                F_STR("event", warning.reason), F_STR("ip", ip),
                F_STR("announcer", ev->node ? ev->node : ""));
        if (fe->events)
                l2view_each_service_of(view, &ev->ip, record_service_event, &warning);
}

static void report_conflict(struct failover_events *fe, struct l2view *view, const struct failover_event *ev)
{
        char message[EVENT_MESSAGE_MAX], ip[IP_TEXT_MAX], mac[MAC_TEXT_MAX];

        series_add(fe->conflicts, 1);
        (void)snprintf(message, sizeof(message),
                "IP address conflict: another host (MAC %s) uses %s, which is %s. Exclude the IP from "
                "DHCP, or list it in the pool's metallb.io/reserved-addresses annotation and give the "
                "Service another IP",
                mac_format(ev->mac, mac), ip_format(&ev->ip, ip),
                failover_state_answers(ev->state) ? "still announced" : "not announced");
        report_other_responder(fe, view, ev, "addressConflict", message);
}

static void report_proxy_arp(struct failover_events *fe, struct l2view *view, const struct failover_event *ev)
{
        char message[EVENT_MESSAGE_MAX], ip[IP_TEXT_MAX], mac[MAC_TEXT_MAX];
        struct failover_warning warning = { fe, "proxyARP", message };

        (void)snprintf(message, sizeof(message),
                "%s answers for %s, apparently through proxy ARP or from a stale entry. The IP is still "
                "announced. If clients cannot connect, turn off proxy ARP (proxy NDP for IPv6) for the "
                "pool's range on the router, switch or access point, or clear the entry there",
                mac_format(ev->mac, mac), ip_format(&ev->ip, ip));
        log_warn("proxy ARP or a stale entry answers for an IP", F_STR("reason", message),
                F_STR("event", warning.reason), F_STR("ip", ip), F_STR("mac", mac),
                F_STR("interface", ev->link));
        if (fe->events)
                l2view_each_service_of(view, &ev->ip, record_service_event, &warning);
}

static void report_node_answers(
        struct failover_events *fe, struct l2view *view, const struct failover_event *ev)
{
        const char *node = ev->node ? ev->node : "unknown";
        char message[EVENT_MESSAGE_MAX], ip[IP_TEXT_MAX], mac[MAC_TEXT_MAX];
        struct failover_warning warning = { fe, "strictARP", message };

        if (fe->lacks_memberlist) {
                log_info(
                        "another node answers for an IP too; if this lasts, check that its speaker reaches the API server",
                        F_STR("ip", ip_format(&ev->ip, ip)), F_STR("node", node));
                return;
        }
        (void)snprintf(message, sizeof(message),
                "node \"%s\" (MAC %s) runs no speaker, but its kernel answers for %s. The IP is announced all the "
                "same, but clients may reach that node. If kube-proxy uses IPVS, set strictARP: true in its "
                "configuration",
                node, mac_format(ev->mac, mac), ip_format(&ev->ip, ip));
        log_warn("a node without a speaker answers for an IP", F_STR("reason", message),
                F_STR("event", warning.reason), F_STR("ip", ip), F_STR("node", node), F_STR("mac", mac),
                F_STR("interface", ev->link));
        if (fe->events)
                l2view_each_service_of(view, &ev->ip, record_service_event, &warning);
}

/* ---- moves and failed forwarding checks ---- */

/* Returns the label value for @node. */
static const char *node_label_of(struct failover_events *fe, const char *node)
{
        for (size_t i = 0; i < fe->n_label_nodes; i++)
                if (strcmp(fe->label_nodes[i], node) == 0)
                        return node;
        if (fe->n_label_nodes == FAILOVER_EVENTS_NODES_MAX)
                return "(other)";
        fe->label_nodes[fe->n_label_nodes++] = xstrdup(node);
        return node;
}

void failover_events_add_nodes(struct failover_events *fe, char *const *nodes, size_t n)
{
        if (n > FAILOVER_EVENTS_PRESET_MAX)
                return;
        /* The second limit applies if nodes are replaced by nodes with other names. */
        for (size_t i = 0; i < n && fe->n_label_nodes < 2 * FAILOVER_EVENTS_PRESET_MAX; i++) {
                const char *label;

                if (strcmp(nodes[i], fe->node) == 0)
                        continue;
                label = node_label_of(fe, nodes[i]);
                (void)metrics_with(fe->forwarding_failures, label);
                for (int m = FAILOVER_MOVE_NONE + 1; m < FAILOVER_N_MOVES; m++)
                        (void)metrics_with(
                                fe->moves, label, fe->node, failover_move_name((enum failover_move)m));
        }
}

static void report_not_forwarding(
        struct failover_events *fe, struct l2view *view, const struct failover_event *ev)
{
        const char *node = ev->node ? ev->node : "unknown";
        char message[EVENT_MESSAGE_MAX], ip[IP_TEXT_MAX];
        struct failover_warning warning = { fe, "forwardingFailed", message };

        series_add(metrics_with(fe->forwarding_failures, node_label_of(fe, node)), 1);
        (void)snprintf(message, sizeof(message),
                "node \"%s\" does not forward TCP connections to %s. Check the node's Service proxy (kube-proxy, or a "
                "replacement such as Cilium), its ip_forward sysctl, its firewall and its VLAN",
                node, ip_format(&ev->ip, ip));
        log_warn("a node failed the forwarding check", F_STR("reason", message),
                F_STR("event", warning.reason), F_STR("ip", ip), F_STR("node", node));
        if (fe->events)
                l2view_each_service_of(view, &ev->ip, record_service_event, &warning);
}

static void report_unproven_failure(
        struct failover_events *fe, struct l2view *view, const struct failover_event *ev)
{
        const char *node = ev->node ? ev->node : "unknown";
        char message[EVENT_MESSAGE_MAX], ip[IP_TEXT_MAX];
        struct failover_warning warning = { fe, "forwardingFailed", message };

        (void)snprintf(message, sizeof(message),
                "test connections to %s fail through node \"%s\", which runs most of the Service's Pods. A NetworkPolicy "
                "can cause that, so no IP moves. Admit the nodes' addresses in that policy. If clients cannot connect "
                "either, check the node's forwarding rules",
                ip_format(&ev->ip, ip), node);
        log_warn("the forwarding check cannot test a node", F_STR("reason", message),
                F_STR("event", warning.reason), F_STR("ip", ip), F_STR("node", node));
        if (fe->events)
                l2view_each_service_of(view, &ev->ip, record_service_event, &warning);
}

/* Logs at debug level only, because the serviceAnnounced line already reports each move. */
static void report_move(struct failover_events *fe, const struct failover_event *ev)
{
        const char *from = ev->node ? ev->node : "unknown", *cause = failover_move_name(ev->move);
        size_t size = strlen(from) + 1;
        struct failover_pending_move *m =
                fe->n_pending_moves < PENDING_MOVES_MAX ? xmalloc(sizeof(*m) + size) : nullptr;
        char ip[IP_TEXT_MAX];

        series_add(metrics_with(fe->moves, node_label_of(fe, from), fe->node, cause), 1);
        log_debug("an IP moved to this node", F_STR("event", "ipMoved"), F_STR("ip", ip_format(&ev->ip, ip)),
                F_STR("from", from), F_STR("cause", cause));
        if (!m)
                return;
        m->ip = ev->ip;
        m->move = ev->move;
        memcpy(m->from, from, size);
        STAILQ_INSERT_TAIL(&fe->pending_moves, m, link);
        fe->n_pending_moves++;
}

struct failover_move_record {
        const struct failover_events *fe;
        const struct failover_pending_move *m;
};

static void record_move_event(void *ctx, const struct l2view_service_ref *service)
{
        /* Each text follows the name of the previous owner. */
        static const char *const why[FAILOVER_N_MOVES] = {
                [FAILOVER_MOVE_NODE_DOWN] = "stopped answering on the network",
                [FAILOVER_MOVE_SPEAKER_DOWN] = "is up, but its speaker did not return in time",
                [FAILOVER_MOVE_SHUTDOWN] = "handed the IP over when its speaker shut down",
                [FAILOVER_MOVE_LINK_DOWN] = "has no usable interface on the IP's network",
                [FAILOVER_MOVE_NOT_FORWARDING] = "failed the forwarding check",
                [FAILOVER_MOVE_CUT_OFF] = "cannot reach the API server",
                [FAILOVER_MOVE_INELIGIBLE] = "is no longer eligible",
                [FAILOVER_MOVE_PREFERRED] = "ranks lower for this IP",
        };
        const struct failover_move_record *r = ctx;
        char ip[IP_TEXT_MAX];

        assert(why[r->m->move]);
        events_record(r->fe->events,
                &(struct event_object){ "v1", "Service", service->ns, service->name, service->uid },
                EVENT_NORMAL, "ipMoved", "%s moved from node \"%s\" to node \"%s\": node \"%s\" %s (%s)",
                ip_format(&r->m->ip, ip), r->m->from, r->fe->node, r->m->from, why[r->m->move],
                failover_move_name(r->m->move));
}

static void drop_oldest_move(struct failover_events *fe)
{
        struct failover_pending_move *m = STAILQ_FIRST(&fe->pending_moves);

        STAILQ_REMOVE_HEAD(&fe->pending_moves, link);
        fe->n_pending_moves--;
        free(m);
}

void failover_events_record_moves(struct failover_events *fe, struct l2view *view)
{
        while (!STAILQ_EMPTY(&fe->pending_moves)) {
                struct failover_move_record record = { fe, STAILQ_FIRST(&fe->pending_moves) };

                if (fe->events)
                        l2view_each_service_of(view, &record.m->ip, record_move_event, &record);
                drop_oldest_move(fe);
        }
}

/* ---- dispatch ---- */

void failover_events_report(struct failover_events *fe, struct l2view *view, const struct failover_event *ev)
{
        switch (ev->type) {
        case FAILOVER_EVENT_ACQUIRED:
                if (ev->move != FAILOVER_MOVE_NONE)
                        report_move(fe, ev);
                series_add(metrics_with(fe->acquired, failover_cause_name(ev->cause)), 1);
                if (ev->cause != FAILOVER_CAUSE_OWNER_DIED)
                        break;
                series_observe(fe->detection, (double)ev->detected_ms / 1000);
                series_observe(fe->probing, (double)ev->probed_ms / 1000);
                break;
        case FAILOVER_EVENT_LOST:
                series_add(metrics_with(fe->lost, failover_cause_name(ev->cause)), 1);
                if (ev->handover_ms != UINT32_MAX)
                        series_observe(fe->handover, (double)ev->handover_ms / 1000);
                break;
        case FAILOVER_EVENT_BLOCKED: report_blocked(fe, view, ev); break;
        case FAILOVER_EVENT_HANDOVER_DELAYED: report_handover_stalled(fe, view, ev); break;
        case FAILOVER_EVENT_CONFLICT: report_conflict(fe, view, ev); break;
        case FAILOVER_EVENT_PROXY_ARP: report_proxy_arp(fe, view, ev); break;
        case FAILOVER_EVENT_NOT_FORWARDING: report_not_forwarding(fe, view, ev); break;
        case FAILOVER_EVENT_UNPROVEN_FAILURE: report_unproven_failure(fe, view, ev); break;
        case FAILOVER_EVENT_MOVED: report_move(fe, ev); break;
        case FAILOVER_EVENT_NODE_ANSWERS: report_node_answers(fe, view, ev); break;
        case FAILOVER_EVENT_REASSIGNED:
                break; /* The blocked takeover was reported earlier; its end needs no report. */
        }
}

void failover_events_fini(struct failover_events *fe)
{
        while (!STAILQ_EMPTY(&fe->pending_moves))
                drop_oldest_move(fe);
        while (fe->n_label_nodes > 0)
                free(fe->label_nodes[--fe->n_label_nodes]);
        free(fe->failed_ips);
        fe->failed_ips = nullptr;
        fe->n_failed = 0;
}

/* ---- a pause of this node ---- */

void failover_events_report_pause(struct failover_events *fe, const struct failover_pause *pause)
{
        /* The kubelet's events also have the name as the UID, so `kubectl describe node` finds them. */
        const struct event_object node = { "v1", "Node", "", fe->node, fe->node };
        char message[EVENT_MESSAGE_MAX];

        if (pause->since_ms == fe->pause_since_ms)
                return;
        fe->pause_since_ms = pause->since_ms;
        (void)snprintf(message, sizeof(message),
                "node \"%s\" was unreachable for a moment, as during a snapshot of a virtual machine. So that the next such "
                "pause resets no connection, its IPs now fail over only after 5 s. That ends eight days after the last "
                "pause, or when you restart the speaker on that node",
                fe->node);
        log_warn("this node has paused, so its failover is slower", F_STR("reason", message),
                F_STR("event", "nodePaused"));
        if (fe->events)
                events_record(fe->events, &node, EVENT_WARNING, "nodePaused", "%s", message);
}

/* ---- self-test results ---- */

static bool has_ip(const struct ip *ips, size_t n, const struct ip *ip)
{
        for (size_t i = 0; i < n; i++)
                if (ip_equal(&ips[i], ip))
                        return true;
        return false;
}

static void report_selftest_failure(
        struct failover_events *fe, struct l2view *view, const struct selftest_failure *failure)
{
        char message[EVENT_MESSAGE_MAX],
                observed[160] =
                        "no host replied. Check the VLAN and port isolation between the nodes. " NODEREPORT_NO_REPLY_ADVICE,
                ip[IP_TEXT_MAX], mac[MAC_TEXT_MAX];
        struct failover_warning warning = { fe, "selfTestFailed", message };

        (void)mac_format(failure->mac, mac);
        if (failure->result != SELFTEST_NO_REPLY)
                (void)snprintf(observed, sizeof(observed),
                        "%s replied on %s, %s. Check that host for the same IP or for proxy ARP", mac,
                        failure->link,
                        failure->result == SELFTEST_EXTRA_HOST ? "in addition to the node"
                                                               : "instead of the node");
        (void)snprintf(message, sizeof(message), "node \"%s\" probed %s, which node \"%s\" announces: %s",
                fe->node, ip_format(&failure->ip, ip), failure->node, observed);
        log_warn("an IP failed the self-test", F_STR("reason", message), F_STR("event", warning.reason),
                F_STR("ip", ip), F_STR("heard", selftest_result_name(failure->result)),
                F_STR("mac", failure->result == SELFTEST_NO_REPLY ? "" : mac),
                F_STR("interface", failure->link), F_STR("announcer", failure->node));
        if (fe->events)
                l2view_each_service_of(view, &failure->ip, record_service_event, &warning);
}

void failover_events_report_selftest(
        struct failover_events *fe, struct l2view *view, const struct selftest_failure *failures, size_t n)
{
        struct ip *ips = xcalloc(n + 1, sizeof(*ips));
        char ip[IP_TEXT_MAX];

        for (size_t i = 0; i < n; i++) {
                ips[i] = failures[i].ip;
                if (!has_ip(fe->failed_ips, fe->n_failed, &ips[i]))
                        report_selftest_failure(fe, view, &failures[i]);
        }
        for (size_t i = 0; i < fe->n_failed; i++)
                if (!has_ip(ips, n, &fe->failed_ips[i]))
                        log_info("an IP passes the self-test again", F_STR("event", "selfTestPassed"),
                                F_STR("ip", ip_format(&fe->failed_ips[i], ip)));
        free(fe->failed_ips);
        fe->failed_ips = ips;
        fe->n_failed = n;
        series_set(fe->selftest_failures, (double)n);
}
