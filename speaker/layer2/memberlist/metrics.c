/* SPDX-License-Identifier: Apache-2.0 */
/* The Prometheus metrics of the memberlist transport, and its rate-limited warnings. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "speaker/layer2/memberlist/transport_internal.h"

constexpr int SYNC_INTERVAL_MS = 1000;
constexpr int WARN_INTERVAL_MS = 60000; /* minimum time between two warnings of the same kind */

static const char *const type_names[MEMBERLIST_N_MSG_TYPES] = {
        [MEMBERLIST_MSG_PING] = "ping",
        [MEMBERLIST_MSG_INDIRECT_PING] = "indirect-ping",
        [MEMBERLIST_MSG_ACK] = "ack",
        [MEMBERLIST_MSG_SUSPECT] = "suspect",
        [MEMBERLIST_MSG_ALIVE] = "alive",
        [MEMBERLIST_MSG_DEAD] = "dead",
        [MEMBERLIST_MSG_PUSH_PULL] = "push-pull",
        [MEMBERLIST_MSG_USER] = "user",
        [MEMBERLIST_MSG_NACK] = "nack",
        [MEMBERLIST_MSG_ERR] = "error",
};

static void init_traffic(struct memberlist *ml)
{
        static const char *const directions[] = { "in", "out" }, *const transports[] = { "udp", "tcp" };
        struct memberlist_metrics *s = &ml->metrics;
        struct metrics_family *messages = nullptr, *bytes = nullptr, *dropped = nullptr;
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "metallb_memberlist_messages_total",
                        "Memberlist messages; each part of a compound message counts",
                        .labels = { "direction", "type" }, .family = &messages },
                { METRIC_COUNTER, "metallb_memberlist_bytes_total", "Memberlist bytes sent and received",
                        .labels = { "direction", "transport" }, .family = &bytes },
                { METRIC_COUNTER, "metallb_memberlist_dropped_total",
                        "Memberlist messages that were dropped, by reason", .labels = { "reason" },
                        .family = &dropped },
        };

        metrics_register(s->reg, defs, ARRAY_LEN(defs));
        for (int d = 0; d < 2; d++)
                for (int t = 0; t < MEMBERLIST_N_MSG_TYPES; t++)
                        if (type_names[t])
                                s->messages[d][t] = metrics_with(messages, directions[d], type_names[t]);
        for (int d = 0; d < 2; d++)
                for (int t = 0; t < 2; t++)
                        s->bytes[d][t] = metrics_with(bytes, directions[d], transports[t]);
        for (int d = PACKET_OK + 1; d < PACKET_N_DROPS; d++)
                s->drops[d] = metrics_with(dropped, packet_drop_reason_name((enum packet_drop_reason)d));
        s->malformed = metrics_with(dropped, "message");
        s->unsent = metrics_with(dropped, "unsent");
        s->rejected_streams = metrics_with(dropped, "stream");
        s->rejected_members = metrics_with(dropped, "member");
}

void memberlist_metrics_init(struct memberlist *ml)
{
        static const char *const states[] = { "alive", "suspect", "dead", "left" };
        struct memberlist_metrics *s = &ml->metrics;
        struct metrics_family *members = nullptr, *joins = nullptr;
        const struct metric_def defs[] = {
                { METRIC_GAUGE, "metallb_memberlist_members",
                        "Members of the memberlist cluster, including this one", .labels = { "state" },
                        .family = &members },
                { METRIC_COUNTER, "metallb_memberlist_joins_total", "Attempts to join a peer",
                        .labels = { "result" }, .family = &joins },
                { METRIC_COUNTER, "metallb_memberlist_suspicions_total", "Members that became suspected",
                        .series = &s->suspicions },
                { METRIC_COUNTER, "metallb_memberlist_refutations_total",
                        "Suspect and dead messages about this member that it refuted",
                        .series = &s->refutations },
                { METRIC_COUNTER, "metallb_memberlist_conflicts_total",
                        "Messages in which another IP address claimed a member's name",
                        .series = &s->conflicts },
                { METRIC_COUNTER, "metallb_memberlist_probes_total", "Probes of members",
                        .series = &s->probes },
                { METRIC_COUNTER, "metallb_memberlist_probe_failures_total",
                        "Probes that were not acknowledged", .series = &s->probe_failures },
                { METRIC_GAUGE, "metallb_memberlist_health_score",
                        "Memberlist health score of this member; 0 is healthy", .series = &s->health },
        };

        s->reg = ml->conf.reg;
        metrics_register(s->reg, defs, ARRAY_LEN(defs));
        for (int i = 0; i < 4; i++)
                s->members[i] = metrics_with(members, states[i]);
        s->joins[MEMBERLIST_JOIN_OK] = metrics_with(joins, "ok");
        s->joins[MEMBERLIST_JOIN_FAILED] = metrics_with(joins, "failed");
        init_traffic(ml);
}

static void add_delta(struct series *s, uint64_t now, uint64_t before)
{
        if (now > before)
                series_add(s, (double)(now - before));
}

void memberlist_metrics_sync(struct memberlist *ml)
{
        struct memberlist_metrics *s = &ml->metrics;
        uint64_t now = uv_now(ml->loop), n[4] = {};
        struct swim_stats c;
        struct swim_member m;

        if (!s->reg || now < s->next_sync_ms)
                return;
        s->next_sync_ms = now + SYNC_INTERVAL_MS;
        swim_get_stats(ml->swim, &c);
        for (size_t i = 0; swim_member_at(ml->swim, i, &m); i++)
                n[m.status]++;
        for (int i = 0; i < 4; i++)
                series_set(s->members[i], (double)n[i]);
        add_delta(s->suspicions, c.suspicions, s->last_synced.suspicions);
        add_delta(s->refutations, c.refutations, s->last_synced.refutations);
        add_delta(s->conflicts, c.conflicts, s->last_synced.conflicts);
        add_delta(s->probes, c.probes, s->last_synced.probes);
        add_delta(s->probe_failures, c.probe_failures, s->last_synced.probe_failures);
        add_delta(s->rejected_members, c.rejected_members, s->last_synced.rejected_members);
        add_delta(s->malformed, c.bad_messages, s->last_synced.bad_messages);
        series_set(s->health, (double)c.health);
        s->last_synced = c;
}

void memberlist_metrics_count_message(
        struct memberlist *ml, unsigned direction, const uint8_t *bytes, size_t n)
{
        if (n > 0 && bytes[0] < MEMBERLIST_N_MSG_TYPES)
                series_add(ml->metrics.messages[direction][bytes[0]], 1);
}

void memberlist_warn(struct memberlist *ml, enum memberlist_warning kind, const char *fmt, ...)
{
        struct memberlist_metrics *s = &ml->metrics;
        va_list ap;

        if (s->pending_warning[0] || uv_now(ml->loop) < s->next_warning_ms[kind])
                return;
        s->next_warning_ms[kind] = uv_now(ml->loop) + WARN_INTERVAL_MS;
        va_start(ap, fmt);
        (void)vsnprintf(s->pending_warning, sizeof(s->pending_warning), fmt, ap);
        va_end(ap);
}

void memberlist_flush_warning(struct memberlist *ml)
{
        char message[sizeof(ml->metrics.pending_warning)];

        if (!ml->metrics.pending_warning[0])
                return;
        memcpy(message, ml->metrics.pending_warning, sizeof(message));
        ml->metrics.pending_warning[0] = '\0';
        if (ml->conf.warning)
                ml->conf.warning(ml->conf.ctx, message);
}
