/* SPDX-License-Identifier: Apache-2.0 */
/* Describes speakers that have not joined the memberlist cluster or are cut off from it. Pure: no I/O, clock
 * or logging. */

#include "common/diagnose/layer2/internal.h"

const struct model_speaker *diagnose_find_unbound(const struct model *m)
{
        for (const struct model_speaker *s = m->speakers; s < m->speakers + m->tables->n_nodes; s++) {
                const bool is_unbound =
                        s->is_running && s->report && s->report->lost_address.family != IP_NONE;

                if (is_unbound)
                        return s;
        }
        return nullptr;
}

/* A speaker that has lost only one peer is not cut off: that peer is. */
static bool is_cut_off(const struct model_speaker *s)
{
        return s->is_isolated || s->down_votes > s->alive_votes;
}

/* Names what has the node's address @ip, or returns nullptr. `why` reads only one Service, so a range of just
 * that address stands for the others. */
static const char *describe_user(struct model *m, const struct ip *ip)
{
        const struct model_address *address;

        HASH_FIND(hh, m->addresses, ip, sizeof(*ip), address);
        if (address)
                return bounded_printf(m->arena, "Service %s", address->claims->service->key);
        if (!m->snap->lists[SNAP_SERVICE].single_service)
                return nullptr;
        SNAPSHOT_FOREACH (o, m->snap, SNAP_POOL) {
                for (size_t i = 0; i < pool_of(o)->n_ranges; i++) {
                        const struct ip_range *range = &pool_of(o)->ranges[i];
                        const bool is_just_that = ip_equal(&range->first, ip) && ip_equal(&range->last, ip);

                        if (is_just_that)
                                return bounded_printf(m->arena, "Pool %s", o->name);
                }
        }
        return nullptr;
}

/* A node that IPVS cuts off may lose the API server too, and then looks like a node that is down. */
static const char *describe_silence(struct model *m, const struct model_speaker *s)
{
        if (s->alive)
                return "";
        return bounded_printf(m->arena,
                "Node %s is down, or its speaker is unreachable. If the node is up, the cause may be that ",
                s->node);
}

static const char *describe_captured_node_ip(struct model *m)
{
        char text[IP_TEXT_MAX];

        SNAPSHOT_FOREACH (o, m->snap, SNAP_NODE) {
                const struct model_speaker *s = model_find_speaker(m, o->name);
                const bool is_suspect = s && s->pod && is_cut_off(s);

                for (size_t i = 0; is_suspect && i < node_of(o)->n_internal; i++) {
                        const char *user = describe_user(m, &node_of(o)->addresses[i]);

                        if (user)
                                return bounded_printf(m->arena,
                                        "%s%s has the IP %s of node %s. In IPVS mode, kube-proxy binds that IP on every node, which cuts %s off, so use another IP. In other modes, check the memberlist port (7946 by default)",
                                        describe_silence(m, s), user,
                                        ip_format(&node_of(o)->addresses[i], text), o->name, o->name);
                }
        }
        return nullptr;
}

const char *diagnose_duplicate_node_ip(struct model *m)
{
        char ip[IP_TEXT_MAX];

        for (const struct model_speaker *s = m->speakers; s < m->speakers + m->tables->n_nodes; s++)
                if (s->same_node_ip)
                        return bounded_printf(m->arena,
                                "Nodes %s and %s have the same address %s. Give each kubelet its own with --node-ip, and then restart the speakers",
                                s->node, s->same_node_ip->node, ip_format(&s->node_ip, ip));
        return nullptr;
}

const char *diagnose_node_ip_problem(struct model *m)
{
        return diagnose_duplicate_node_ip(m) ?: describe_captured_node_ip(m);
}

const char *diagnose_gossip_advice(struct model *m, const char *otherwise)
{
        const struct model_speaker *s = diagnose_find_unbound(m);
        char ip[IP_TEXT_MAX];

        if (!s)
                return diagnose_node_ip_problem(m) ?: otherwise;
        return bounded_printf(m->arena,
                "Node %s no longer has its speaker's bind address %s. Delete that speaker Pod, so that the next one uses the new address",
                s->node, ip_format(&s->report->lost_address, ip));
}

const char *l2_describe_blocked_port(struct model *m)
{
        struct diagnose_name_list l = { .model = m };

        for (size_t i = 0; i < m->tables->n_nodes; i++)
                if (m->speakers[i].is_isolated)
                        diagnose_add_name(&l, m->speakers[i].node);
        if (l.n == 0)
                return nullptr;
        return bounded_printf(m->arena, "the other speakers cannot reach the speaker on %s. %s",
                diagnose_names_text(&l), diagnose_gossip_advice(m, DIAGNOSE_OPEN_PORT_IF_UP));
}

const char *diagnose_isolation(struct model *m, const struct model_speaker *s, const char *subject)
{
        const struct nodereport *r = s->report;
        size_t others = m->n_alive_speakers - 1, n_reachable = 0;

        assert(s->alive); /* n_alive_speakers counts @s, so the subtraction above cannot wrap. */
        if (!r || !r->has_memberlist)
                return nullptr;
        n_reachable = r->state_counts[NODEREPORT_ALIVE] + r->state_counts[NODEREPORT_SUSPECT];
        n_reachable -= n_reachable > 0; /* Do not count the speaker itself. */
        return 2 * n_reachable < others
                ? bounded_printf(m->arena, "%s can reach %zu of %zu other speakers. %s", subject, n_reachable,
                          others, diagnose_gossip_advice(m, DIAGNOSE_OPEN_PORT))
                : nullptr;
}

bool diagnose_is_joining(const struct nodereport *r)
{
        return r->has_memberlist && !r->joined &&
                r->state_counts[NODEREPORT_ALIVE] + r->state_counts[NODEREPORT_SUSPECT] <= 1;
}
