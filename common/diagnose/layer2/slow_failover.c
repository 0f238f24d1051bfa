/* SPDX-License-Identifier: Apache-2.0 */
/* Says which nodes fail over more slowly because they have paused. Pure: no I/O, clock or logging. */
#include "common/base/json.h"
#include "common/diagnose/layer2/internal.h"

/* The report of a speaker that has ended says nothing about its successor. */
bool diagnose_fails_over_slowly(const struct model *m, const struct model_speaker *s)
{
        return s->alive && s->report && s->report->slow_until_s > m->snap->now_s;
}

const char *diagnose_describe_slow_failover(struct model *m, const struct model_speaker *s)
{
        char since[32], until[32];

        if (!diagnose_fails_over_slowly(m, s))
                return nullptr;
        return bounded_printf(m->arena,
                "%s paused at %s, as for a snapshot, and since then its IPs fail over only after 5 s. That ends at %s unless it pauses again, or when you restart its speaker",
                s->node, json_time_format(s->report->slow_since_s, since),
                json_time_format(s->report->slow_until_s, until));
}

/* After its first pause, the elected node gets the IP back only when its failback delay ends. */
void l2_note_slow_failover(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        const struct model_election *e = &a->l2.election;
        struct model *m = ctx->model;

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const bool gets_ip = i == e->owner || i == e->result.chosen;

                if (gets_ip)
                        diagnose_add_finding(
                                ctx, DIAGNOSE_NOTE, diagnose_describe_slow_failover(m, &m->speakers[i]));
        }
}
