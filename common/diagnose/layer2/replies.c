/* SPDX-License-Identifier: Apache-2.0 */
/* Finds wrong and missing ARP and NDP replies in the node reports: IP conflicts, failed self-tests and a
 * split brain. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/diagnose/layer2/internal.h"
#include "common/diagnose/layer2/link_rank.h"

/* Returns the speaker whose node has the MAC address, or nullptr if it belongs to another host. */
static const struct model_speaker *find_mac(const struct model *m, const uint8_t mac[static 6])
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;

                for (size_t k = 0; r && k < r->n_links; k++)
                        if (memcmp(r->links[k].mac, mac, 6) == 0)
                                return &m->speakers[i];
        }
        return nullptr;
}

bool diagnose_is_ip_conflict(const struct model *m, const struct nodereport_address *x)
{
        return (x->reason == NODEREPORT_CONFLICT || x->reason == NODEREPORT_WRONG_REPLY ||
                       x->reason == NODEREPORT_EXTRA_REPLY) &&
                !find_mac(m, x->mac);
}

bool diagnose_is_unreliable(
        const struct model *m, const struct model_speaker *s, const struct nodereport_address *x)
{
        return s->is_isolated && x->reason != NODEREPORT_KERNEL && !diagnose_is_ip_conflict(m, x);
}

/* The provider comes first, because some tools for floating IPs need the IP on every node. */
static const char *kernel_reply_advice(struct model *m, const char *iface)
{
        if (strcmp(iface, NODEREPORT_IPVS_IFACE) == 0)
                return "Set strictARP: true in the kube-proxy configuration";
        return bounded_printf(m->arena,
                "If a provider routes the IP, " NODEREPORT_SELFTEST_OFF_ADVICE
                ". Otherwise remove the IP from %s, unless it is the node's own address",
                iface);
}

const char *diagnose_describe_selftest(
        struct model *m, const struct model_speaker *s, const struct nodereport_address *failure)
{
        const struct model_speaker *other = find_mac(m, failure->mac);
        const char *mac = diagnose_format_mac(m->arena, failure->mac), *observer;

        if (failure->reason == NODEREPORT_NO_REPLY)
                return bounded_printf(m->arena,
                        "ARP/NDP probes from %s get no reply. Check that the nodes share a layer 2 network that does not filter ARP or NDP. " NODEREPORT_NO_REPLY_ADVICE,
                        s->node);
        if (failure->reason == NODEREPORT_KERNEL)
                return bounded_printf(m->arena,
                        "the kernel of %s also replies to ARP for it, because the IP is on %s. %s", s->node,
                        failure->iface, kernel_reply_advice(m, failure->iface));
        observer = bounded_printf(
                m->arena, "detected by %s%s%s", s->node, failure->iface[0] ? " on " : "", failure->iface);
        if (!other)
                return bounded_printf(m->arena,
                        "another host (MAC %s) uses the IP (IP address conflict, %s). "
                        "Give the Service another IP, or change that host's IP. Also exclude the pool from DHCP, or list the IP in the pool annotation metallb.io/" POOL_RESERVED_ANNOTATION,
                        mac, observer);
        return bounded_printf(m->arena, "node %s (MAC %s) replies for it%s (%s). %s", other->node, mac,
                failure->reason == NODEREPORT_EXTRA_REPLY ? " too" : " instead", observer,
                other->is_isolated || s->is_isolated
                        ? diagnose_gossip_advice(m, DIAGNOSE_OPEN_PORT)
                        : "Check that node for another load balancer, strictARP, proxy ARP and a blocked memberlist port (7946 by default)");
}

/* Describes the foreign host that blocks a node from announcing @ip, or returns nullptr. If @announcer is not
 * "", only the report of that node is considered. */
static const char *describe_conflict(struct model *m, const struct ip *ip, const char *announcer)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];

                if (announcer[0] != '\0' && strcmp(announcer, s->node) != 0)
                        continue;
                for (size_t k = 0; s->alive && s->report && k < s->report->n_blocked; k++) {
                        const struct nodereport_address *x = &s->report->blocked[k];

                        if (ip_equal(&x->ip, ip) && x->reason == NODEREPORT_CONFLICT)
                                return diagnose_describe_selftest(m, s, x);
                }
        }
        return nullptr;
}

/* Returns true if a self-test failure (a missing or wrong reply for an IP that a speaker reported) no longer
 * applies now that @node announces the IP: the IP has moved, or the node whose kernel replied has become the
 * announcer. */
static bool failure_is_stale(
        const struct model_speaker *s, const struct nodereport_address *x, const char *node)
{
        if (x->reason == NODEREPORT_KERNEL)
                return strcmp(s->node, node) == 0;
        return x->node[0] != '\0' && strcmp(x->node, node) != 0;
}

/* Returns true if the self-test failure @x, which @s reports, is evidence against @node's announcement of @ip. */
static bool failure_applies(const struct model *m, const struct model_speaker *s,
        const struct nodereport_address *x, const struct ip *ip, const char *node)
{
        if (!ip_equal(&x->ip, ip))
                return false;
        if (failure_is_stale(s, x, node))
                return false;
        return !diagnose_is_unreliable(m, s, x);
}

/* Describes the most significant self-test failure for @ip, which @node announces. A reply from a node's
 * kernel ranks first, then an extra reply, a wrong reply and a missing reply. Returns nullptr if there is no
 * failure. */
static const char *describe_worst_selftest_failure(struct model *m, const struct ip *ip, const char *node)
{
        const struct nodereport_address *worst = nullptr;
        const struct model_speaker *by = nullptr;

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];
                const size_t n = s->alive && s->report ? s->report->n_anomalies : 0;

                for (size_t k = 0; k < n; k++) {
                        const struct nodereport_address *x = &s->report->anomalies[k];
                        const bool is_worse = !worst || x->reason > worst->reason;

                        if (!failure_applies(m, s, x, ip, node))
                                continue;
                        if (!is_worse)
                                continue;
                        worst = x;
                        by = s;
                }
        }
        return worst ? diagnose_describe_selftest(m, by, worst) : nullptr;
}

/* Returns another node that announces the IP on the same network segment because it cannot reach the
 * announcer (split brain), or nullptr. */
static const char *find_conflicting_peer(
        const struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        const struct model_speaker *by = model_find_speaker(ctx->model, a->l2.announcer);
        const struct str_list *nodes = &ctx->result->service->announcers.by[ANNOUNCEMENT_LAYER2];

        for (size_t i = 0; i < nodes->n && by; i++) {
                const struct model_speaker *x = model_find_speaker(ctx->model, nodes->v[i]);

                if (x && x->alive && x != by &&
                        model_is_partitioned(ctx->model->reachable, ctx->model->tables->n_nodes,
                                (size_t)(x - ctx->model->speakers), (size_t)(by - ctx->model->speakers)) &&
                        link_rank_same_segment(x, by, &a->claim->ip))
                        return x->node;
        }
        return nullptr;
}

static bool starts_with_address(const char *message, const char *address)
{
        size_t n = strlen(address);

        return message && strncmp(message, address, n) == 0 && message[n] == ' ';
}

bool l2_check_replies(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const char *announcer = a->l2.announcer, *reported = ctx->result->service->network_problem;
        const bool is_announced = announcer[0] != '\0';
        const char *peer = find_conflicting_peer(ctx, a);
        const char *conflict = describe_conflict(m, &a->claim->ip, announcer);
        const char *failure =
                describe_worst_selftest_failure(m, &a->claim->ip, is_announced ? announcer : a->l2.elected);

        if (peer)
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        bounded_printf(m->arena, DIAGNOSE_SPLIT_BRAIN_FORMAT, a->text, announcer, peer,
                                diagnose_gossip_advice(m, DIAGNOSE_OPEN_PORT)));
        else if (conflict)
                diagnose_add_not_announced(ctx, a, conflict);
        else if (failure && is_announced)
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        bounded_printf(
                                m->arena, "%s is announced by %s, but %s", a->text, announcer, failure));
        else if (failure)
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        bounded_printf(
                                m->arena, "%s: %s is elected, but %s", a->text, a->l2.elected, failure));
        else if (starts_with_address(reported, a->text))
                diagnose_add_finding(ctx, DIAGNOSE_ERROR, reported);
        else
                return false;
        return true;
}

void diagnose_l2_note_conflict_history(struct diagnose_context *ctx)
{
        struct model *m = ctx->model;
        struct conflict_history h;
        const char *skipped = "";
        char ip[IP_TEXT_MAX];

        plan_conflict_history(&h, ctx->service);
        for (const struct conflict_entry *e = h.v; e < h.v + h.n; e++) {
                if (e->step == CONFLICT_KEPT && describe_conflict(m, &e->ip, ""))
                        diagnose_add_finding(ctx, DIAGNOSE_NOTE, conflict_describe(m->arena, &h, e));
                if (conflict_is_set_aside(e, m->snap->now_s))
                        skipped = bounded_printf(m->arena, "%s%s%s (MAC %s)", skipped, *skipped ? ", " : "",
                                ip_format(&e->ip, ip), e->mac);
        }
        if (*skipped)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        bounded_printf(
                                m->arena, "the controller skipped IPs that other hosts use: %s", skipped));
}
