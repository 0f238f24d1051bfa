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
        return NULL;
}

const char *diagnose_gossip_advice(struct model *m, const char *otherwise)
{
        const struct model_speaker *s = diagnose_find_unbound(m);
        char ip[IP_TEXT_MAX];

        if (!s)
                return otherwise;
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
                return NULL;
        return bounded_printf(m->arena, "the other speakers cannot reach the speaker on %s. %s",
                diagnose_names_text(&l), diagnose_gossip_advice(m, DIAGNOSE_OPEN_PORT_IF_UP));
}

const char *diagnose_isolation(struct model *m, const struct model_speaker *s, const char *subject)
{
        const struct nodereport *r = s->report;
        size_t others = m->n_alive_speakers - 1, n_reachable = 0;

        assert(s->alive); /* n_alive_speakers counts @s, so the subtraction above cannot wrap. */
        if (!r || !r->has_memberlist)
                return NULL;
        n_reachable = r->state_counts[NODEREPORT_ALIVE] + r->state_counts[NODEREPORT_SUSPECT];
        n_reachable -= n_reachable > 0; /* Do not count the speaker itself. */
        return 2 * n_reachable < others
                ? bounded_printf(m->arena, "%s can reach %zu of %zu other speakers. %s", subject, n_reachable,
                          others, diagnose_gossip_advice(m, DIAGNOSE_OPEN_PORT))
                : NULL;
}

bool diagnose_is_joining(const struct nodereport *r)
{
        return r->has_memberlist && !r->joined &&
                r->state_counts[NODEREPORT_ALIVE] + r->state_counts[NODEREPORT_SUSPECT] <= 1;
}
