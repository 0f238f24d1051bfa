/* SPDX-License-Identifier: Apache-2.0 */
/* Implements failover_events.h. */
#include "speaker/status/failover_events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/mac.h"
#include "common/runtime/log.h"

void dutyreport_init(struct dutyreport *r, const char *node, struct metrics *reg)
{
        static const char *const cause[] = { "cause", NULL }, *const none[] = { NULL };
        static const double seconds[] = { 0.05, 0.1, 0.15, 0.2, 0.3, 0.4, 0.6, 1, 2, 5, 10, 30 };
        static const double gaps[] = { 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 5, 30 };
        struct metrics_family *f;

        *r = (struct dutyreport){ .node = node };
        r->taken = metrics_family(reg, METRIC_COUNTER, "metallb_layer2_taken_total",
                "Addresses that this node began to answer for, by cause.", cause, NULL, 0);
        r->lost = metrics_family(reg, METRIC_COUNTER, "metallb_layer2_lost_total",
                "Addresses that this node ceased to answer for, by cause.", cause, NULL, 0);
        r->held = metrics_family(reg, METRIC_COUNTER, "metallb_layer2_held_total",
                "Times that this node would have taken an address over, but somebody on the LAN answered for it.",
                cause, NULL, 0);
        for (int c = 0; c < FAILOVER_N_CAUSES; c++) {
                /* Create every series with the value 0. Otherwise Prometheus would not see the first
                         * increment as an increase. */
                (void)metrics_with(r->taken, failover_cause_name((enum failover_cause)c));
                (void)metrics_with(r->lost, failover_cause_name((enum failover_cause)c));
                (void)metrics_with(r->held, failover_cause_name((enum failover_cause)c));
        }
        f = metrics_family(reg, METRIC_COUNTER, "metallb_layer2_strangers_total",
                "Times that a MAC address of no speaker was found at an address of ours.", none, NULL, 0);
        r->conflicts = metrics_series(f, (const char *const[]){ NULL });
        f = metrics_family(reg, METRIC_GAUGE, "metallb_layer2_selftest_wrong",
                "Addresses of other nodes for which the LAN does not answer as it should, as seen from here.",
                none, NULL, 0);
        r->wrong = metrics_series(f, (const char *const[]){ NULL });
        f = metrics_family(reg, METRIC_HISTOGRAM, "metallb_layer2_takeover_detection_seconds",
                "From the first sign of a dead owner to answering for its address.", none, seconds,
                ARRAY_LEN(seconds));
        r->detection = metrics_series(f, (const char *const[]){ NULL });
        f = metrics_family(reg, METRIC_HISTOGRAM, "metallb_layer2_takeover_asking_seconds",
                "Part of it from the first question to the LAN.", none, seconds, ARRAY_LEN(seconds));
        r->takeover = metrics_series(f, (const char *const[]){ NULL });
        f = metrics_family(reg, METRIC_HISTOGRAM, "metallb_layer2_handover_seconds",
                "From giving an address away to hearing its next owner; until then this node answers.", none,
                gaps, ARRAY_LEN(gaps));
        r->handover = metrics_series(f, (const char *const[]){ NULL });
}

struct told {
        struct dutyreport *r;
        const char *reason, *words;
};

static void tell_service(void *ctx, const struct view_holder *h)
{
        const struct told *t = ctx;

        events_record(t->r->events, &(struct event_object){ "v1", "Service", h->ns, h->name, h->uid },
                EVENT_WARNING, t->reason, "%s", t->words);
}

static void warn(struct dutyreport *r, struct view *view, const struct failover_event *ev, const char *reason,
        const char *words)
{
        char ip[IP_TEXT_MAX], mac[MAC_TEXT_MAX];
        struct told t = { r, reason, words };

        (void)mac_format(ev->mac, mac);
        log_warn("an address is answered for by somebody else", F_STR("reason", words),
                F_STR("event", reason), F_STR("ip", ip_format(&ev->ip, ip)), F_STR("mac", mac),
                F_STR("interface", ev->link), F_STR("announcer", ev->node ? ev->node : ""),
                F_STR("state", failover_state_name(ev->state)));
        if (r->events)
                view_each_holder(view, &ev->ip, tell_service, &t);
}

static void say_held(struct dutyreport *r, struct view *view, const struct failover_event *ev)
{
        char words[256], ip[IP_TEXT_MAX];

        series_add(metrics_with(r->held, failover_cause_name(ev->cause)), 1);
        (void)snprintf(words, sizeof(words),
                "node \"%s\" does not take over %s from node \"%s\": %s on the LAN", r->node,
                ip_format(&ev->ip, ip), ev->node ? ev->node : "unknown",
                ev->cause == FAILOVER_CAUSE_OWNER_DIED ? "gossip does not reach it, but it answers" : "it answers, too");
        warn(r, view, ev, "announceHeld", words);
}

static void say_kept(struct dutyreport *r, struct view *view, const struct failover_event *ev)
{
        char words[256], ip[IP_TEXT_MAX];
        struct told t = { r, "announceKept", words };

        (void)snprintf(words, sizeof(words),
                "node \"%s\" still answers for %s: node \"%s\" is to, and has not begun", r->node,
                ip_format(&ev->ip, ip), ev->node ? ev->node : "unknown");
        log_warn("an address is not taken over by the node whose it is", F_STR("reason", words),
                F_STR("event", t.reason), F_STR("ip", ip), F_STR("announcer", ev->node ? ev->node : ""));
        if (r->events)
                view_each_holder(view, &ev->ip, tell_service, &t);
}

static void say_conflict(struct dutyreport *r, struct view *view, const struct failover_event *ev)
{
        char words[256], ip[IP_TEXT_MAX], mac[MAC_TEXT_MAX];

        series_add(r->conflicts, 1);
        (void)snprintf(words, sizeof(words), "%s, which is no speaker's, answers for %s on the LAN: %s",
                mac_format(ev->mac, mac), ip_format(&ev->ip, ip),
                failover_state_answers(ev->state) ? "announced all the same" : "not announced");
        warn(r, view, ev, "addressConflict", words);
}

void dutyreport_say(struct dutyreport *r, struct view *view, const struct failover_event *ev)
{
        switch (ev->type) {
        case FAILOVER_EVENT_ACQUIRED:
                series_add(metrics_with(r->taken, failover_cause_name(ev->cause)), 1);
                if (ev->cause != FAILOVER_CAUSE_OWNER_DIED)
                        break;
                series_observe(r->detection, (double)ev->detected_ms / 1000);
                series_observe(r->takeover, (double)ev->probed_ms / 1000);
                break;
        case FAILOVER_EVENT_LOST:
                series_add(metrics_with(r->lost, failover_cause_name(ev->cause)), 1);
                if (ev->handover_ms != UINT32_MAX)
                        series_observe(r->handover, (double)ev->handover_ms / 1000);
                break;
        case FAILOVER_EVENT_BLOCKED: say_held(r, view, ev); break;
        case FAILOVER_EVENT_HANDOVER_DELAYED: say_kept(r, view, ev); break;
        case FAILOVER_EVENT_CONFLICT: say_conflict(r, view, ev); break;
        case FAILOVER_EVENT_REASSIGNED: break; /* The blocked takeover was reported earlier; its end needs no report. */
        }
}

/* ---- self-test results ---- */

void dutyreport_fini(struct dutyreport *r)
{
        free(r->wrong_ips);
        r->wrong_ips = NULL;
        r->n_wrong = 0;
}

static bool has_ip(const struct ip *ips, size_t n, const struct ip *ip)
{
        for (size_t i = 0; i < n; i++)
                if (ip_equal(&ips[i], ip))
                        return true;
        return false;
}

static void say_wrong(struct dutyreport *r, struct view *view, const struct selftest_failure *w)
{
        char words[448], heard[64] = "nobody answered", ip[IP_TEXT_MAX], mac[MAC_TEXT_MAX];
        struct told t = { r, "selfTestFailed", words };

        (void)mac_format(w->mac, mac);
        if (w->result != SELFTEST_NO_REPLY)
                (void)snprintf(heard, sizeof(heard), "%s answered on %s, %s", mac, w->link,
                        w->result == SELFTEST_EXTRA_HOST ? "too" : "and the node did not");
        (void)snprintf(words, sizeof(words), "asked on the LAN for %s, which node \"%s\" announces: %s",
                ip_format(&w->ip, ip), w->node, heard);
        log_warn("the LAN does not answer for an address as it should", F_STR("reason", words),
                F_STR("event", t.reason), F_STR("ip", ip), F_STR("heard", selftest_result_name(w->result)),
                F_STR("mac", w->result == SELFTEST_NO_REPLY ? "" : mac), F_STR("interface", w->link),
                F_STR("announcer", w->node));
        if (r->events)
                view_each_holder(view, &w->ip, tell_service, &t);
}

void dutyreport_wrong(struct dutyreport *r, struct view *view, const struct selftest_failure *wrong, size_t n)
{
        struct ip *ips = calloc(n + 1, sizeof(*ips));
        char ip[IP_TEXT_MAX];

        if (!ips)
                return; /* Out of memory. The next change reports the failures. */
        for (size_t i = 0; i < n; i++) {
                ips[i] = wrong[i].ip;
                if (!has_ip(r->wrong_ips, r->n_wrong, &ips[i]))
                        say_wrong(r, view, &wrong[i]);
        }
        for (size_t i = 0; i < r->n_wrong; i++)
                if (!has_ip(ips, n, &r->wrong_ips[i]))
                        log_info("nothing is wrong any more with how the LAN answers for an address",
                                F_STR("event", "selfTestPassed"),
                                F_STR("ip", ip_format(&r->wrong_ips[i], ip)));
        free(r->wrong_ips);
        r->wrong_ips = ips;
        r->n_wrong = n;
        series_set(r->wrong, (double)n);
}
