/* SPDX-License-Identifier: Apache-2.0 */
/* Knows from the faults which nodes have paused: they were away for between T and M, with the same speaker, while another
 * node was not. Only such a node may get the slower failover of the rule "Paused node". */
#include "test/sim/schedule.h"

static bool is_away(const struct sim_node_state *node)
{
        return node->lost_ms > node->returned_ms;
}

/* True if another node has reached the client from soon after node @k was lost, and for T. */
static bool has_observer(const struct schedule *r, unsigned k)
{
        const uint64_t lost_ms = r->cluster.nodes[k].lost_ms, slack_ms = schedule_resolution_ms(r);

        for (unsigned j = 0; j < r->cluster.n; j++) {
                const struct sim_node_state *other = &r->cluster.nodes[j];
                const bool came_in_time = other->returned_ms <= lost_ms + SIM_T(r) / 2 + slack_ms;
                const bool stayed = !is_away(other) || other->lost_ms + slack_ms >= lost_ms + SIM_T(r);

                if (j != k && came_in_time && stayed)
                        return true;
        }
        return false;
}

static void on_return(struct schedule *r, unsigned k)
{
        struct sim_node_state *node = &r->cluster.nodes[k];
        const uint64_t away_ms = r->s->now_ms - node->lost_ms, slack_ms = schedule_resolution_ms(r);
        /* The second standby asks every T/2, so it may notice the silence that much later. */
        const bool is_brief = away_ms + slack_ms >= SIM_T(r) && away_ms < SIM_M(r) + SIM_T(r) / 2 + slack_ms;

        node->has_paused |= is_brief && r->cluster.members[k] && has_observer(r, k);
        node->returned_ms = r->s->now_ms;
}

void pauses_observe(struct schedule *r)
{
        struct sim_failover *cluster = &r->cluster;

        for (unsigned k = 0; k < cluster->n; k++) {
                struct sim_node_state *node = &cluster->nodes[k];
                const bool by_lan = sim_lan_connects(cluster, k, cluster->n) && !node->host.no_address;
                const bool reaches = cluster->unaddressed ? sim_ip_reaches(cluster, k, cluster->n) : by_lan;

                if (!reaches && !is_away(node))
                        node->lost_ms = r->s->now_ms;
                else if (reaches && is_away(node))
                        on_return(r, k);
        }
}

/* "Without a known gateway, any host is a witness. Standbys that are cut off together with one take the owner for paused." */
static bool may_blame_owner(const struct schedule *r)
{
        const enum event_kind kind = r->events[0].kind;

        return r->cluster.no_gateway && (kind == EVENT_PARTITION || kind == EVENT_HYPERVISOR);
}

void pauses_check(struct schedule *r)
{
        if (may_blame_owner(r))
                return;
        for (unsigned k = 0; k < r->cluster.n; k++)
                if (sim_failover_pauses(&r->cluster, k) && !r->cluster.nodes[k].has_paused)
                        schedule_fail(r, TRUE_PAUSES, 0,
                                "or another one gets a slower failover on n%u, which has not paused", k);
}
