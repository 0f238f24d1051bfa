/* SPDX-License-Identifier: Apache-2.0 */
/* The Prometheus metrics of the memberlist transport, and its rate-limited warnings. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "speaker/memberlist/transport_internal.h"

#define SYNC_MS 1000
#define WARN_MS 60000 /* minimum time between two warnings of the same kind */

static const char *const type_names[GOSSIP_TYPES] = {
        [GOSSIP_PING] = "ping",
        [GOSSIP_INDIRECT_PING] = "indirect-ping",
        [GOSSIP_ACK] = "ack",
        [GOSSIP_SUSPECT] = "suspect",
        [GOSSIP_ALIVE] = "alive",
        [GOSSIP_DEAD] = "dead",
        [GOSSIP_PUSH_PULL] = "push-pull",
        [GOSSIP_USER] = "user",
        [GOSSIP_NACK] = "nack",
        [GOSSIP_ERR] = "error",
};

/* The label names are static because the registry keeps pointers to them. */
static const char *const by_type[] = { "direction", "type", NULL };
static const char *const by_transport[] = { "direction", "transport", NULL };
static const char *const by_reason[] = { "reason", NULL };
static const char *const by_state[] = { "state", NULL };
static const char *const by_result[] = { "result", NULL };

static struct metrics_family *family(struct gossip *g, enum metric_type type, const char *name, const char *help,
        const char *const *labels)
{
        return metrics_family(g->stat.reg, type, name, help, labels, NULL, 0);
}

static struct series *single(struct gossip *g, enum metric_type type, const char *name, const char *help)
{
        return metrics_series(family(g, type, name, help, NULL), (const char *const[]){ NULL });
}

static void init_traffic(struct gossip *g)
{
        static const char *const directions[] = { "in", "out" }, *const transports[] = { "udp", "tcp" };
        struct gossip_stat *s = &g->stat;
        struct metrics_family *f = family(g, METRIC_COUNTER, "metallb_memberlist_messages_total",
                "Messages of the ring, those inside compounds one by one", by_type);

        for (int d = 0; d < 2; d++)
                for (int t = 0; t < GOSSIP_TYPES; t++)
                        if (type_names[t])
                                s->messages[d][t] = metrics_with(f, directions[d], type_names[t]);
        f = family(g, METRIC_COUNTER, "metallb_memberlist_bytes_total",
                "Bytes of the ring as they are on the wire", by_transport);
        for (int d = 0; d < 2; d++)
                for (int t = 0; t < 2; t++)
                        s->bytes[d][t] = metrics_with(f, directions[d], transports[t]);
        f = family(g, METRIC_COUNTER, "metallb_memberlist_dropped_total", "What was not taken, or not sent",
                by_reason);
        for (int d = PACKET_OK + 1; d < PACKET_N_DROPS; d++)
                s->drops[d] = metrics_with(f, packet_drop_name((enum packet_drop)d));
        s->bad = metrics_with(f, "message");
        s->unsent = metrics_with(f, "unsent");
        s->refused_streams = metrics_with(f, "stream");
        s->refused_members = metrics_with(f, "member");
}

void gossip_stat_init(struct gossip *g)
{
        static const char *const states[] = { "alive", "suspect", "dead", "left" };
        struct gossip_stat *s = &g->stat;
        struct metrics_family *f;

        s->reg = g->conf.reg;
        if (!s->reg)
                return;
        f = family(g, METRIC_GAUGE, "metallb_memberlist_members", "Members of the ring, this one included",
                by_state);
        for (int i = 0; i < 4; i++)
                s->members[i] = metrics_with(f, states[i]);
        init_traffic(g);
        f = family(g, METRIC_COUNTER, "metallb_memberlist_joins_total", "Attempts to join a peer", by_result);
        s->joins[GOSSIP_JOIN_OK] = metrics_with(f, "ok");
        s->joins[GOSSIP_JOIN_FAILED] = metrics_with(f, "failed");
        s->suspicions = single(
                g, METRIC_COUNTER, "metallb_memberlist_suspicions_total", "Members that became suspected");
        s->refutations = single(g, METRIC_COUNTER, "metallb_memberlist_refutations_total",
                "Claims about this member that it contradicted");
        s->conflicts = single(g, METRIC_COUNTER, "metallb_memberlist_conflicts_total",
                "Messages by which another address claimed a name that is taken");
        s->probes = single(g, METRIC_COUNTER, "metallb_memberlist_probes_total", "Probes of members");
        s->probe_failures = single(
                g, METRIC_COUNTER, "metallb_memberlist_probe_failures_total", "Probes that nobody answered");
        s->health = single(g, METRIC_GAUGE, "metallb_memberlist_health_score",
                "How badly this member fares itself; 0 is well");
}

static void grown(struct series *s, uint64_t now, uint64_t before)
{
        if (now > before)
                series_add(s, (double)(now - before));
}

void gossip_stat_sync(struct gossip *g)
{
        struct gossip_stat *s = &g->stat;
        uint64_t now = uv_now(g->loop), n[4] = { 0 };
        struct swim_counts c;
        struct swim_member m;

        if (!s->reg || now < s->next_ms)
                return;
        s->next_ms = now + SYNC_MS;
        swim_count_all(g->swim, &c);
        for (size_t i = 0; swim_at(g->swim, i, &m); i++)
                n[m.status]++;
        for (int i = 0; i < 4; i++)
                series_set(s->members[i], (double)n[i]);
        grown(s->suspicions, c.suspicions, s->said.suspicions);
        grown(s->refutations, c.refutations, s->said.refutations);
        grown(s->conflicts, c.conflicts, s->said.conflicts);
        grown(s->probes, c.probes, s->said.probes);
        grown(s->probe_failures, c.probe_failures, s->said.probe_failures);
        grown(s->refused_members, c.refused_members, s->said.refused_members);
        grown(s->bad, c.bad_messages, s->said.bad_messages);
        series_set(s->health, (double)c.health);
        s->said = c;
}

void gossip_stat_message(struct gossip *g, unsigned direction, const uint8_t *bytes, size_t n)
{
        if (n > 0 && bytes[0] < GOSSIP_TYPES)
                series_add(g->stat.messages[direction][bytes[0]], 1);
}

void gossip_warn(struct gossip *g, enum gossip_warning kind, const char *fmt, ...)
{
        struct gossip_stat *s = &g->stat;
        va_list ap;

        if (s->words[0] || uv_now(g->loop) < s->next_warning_ms[kind])
                return;
        s->next_warning_ms[kind] = uv_now(g->loop) + WARN_MS;
        va_start(ap, fmt);
        (void)vsnprintf(s->words, sizeof(s->words), fmt, ap);
        va_end(ap);
}

void gossip_stat_tell(struct gossip *g)
{
        char words[sizeof(g->stat.words)];

        if (!g->stat.words[0])
                return;
        memcpy(words, g->stat.words, sizeof(words));
        g->stat.words[0] = '\0';
        if (g->conf.warning)
                g->conf.warning(g->conf.ctx, words);
}
