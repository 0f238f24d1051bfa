/* SPDX-License-Identifier: Apache-2.0 */
/* Implements spread.h. Pure: no I/O, clock or logging.
 *
 * Each position of a member's order goes to the node that has the fewest older members if all nodes before that
 * position are down. That alone would not survive a loss, because a younger member could take the node that an
 * older one has as its standby. Ties are therefore broken so that each run of n - 1 members leaves one node
 * free and uses it as their common standby. */
#include "common/election/spread.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/election/claim.h"

struct spread_load { /* The older members on one node. */
        int first, standby; /* How many have the node in the first and in the second position. */
        int now; /* How many are on the node if the nodes that this member has already listed are down. */
        bool listed; /* The node is in this member's order. */
};

constexpr int N_COSTS = 5;

static bool is_open(const struct elect_node_result *r, const struct spread_load *load)
{
        return r->rank > 0 && !load->listed;
}

static void count_loads(struct spread_load *loads, size_t n_nodes, const struct elect_order *older, size_t n)
{
        for (size_t i = 0; i < n_nodes; i++)
                loads[i] = (struct spread_load){ .listed = loads[i].listed };
        for (const struct elect_order *o = older; o < older + n; o++) {
                size_t at = 0;

                if (o->n > 0)
                        loads[o->nodes[0]].first++;
                if (o->n > 1)
                        loads[o->nodes[1]].standby++;
                while (at < o->n && loads[o->nodes[at]].listed)
                        at++;
                if (at < o->n)
                        loads[o->nodes[at]].now++;
        }
}

static bool costs_less(const int64_t *a, const int64_t *b)
{
        size_t i = 0;

        while (i < N_COSTS - 1 && a[i] == b[i])
                i++;
        return a[i] < b[i];
}

/* Returns the node for the next position of orders[@k], or SIZE_MAX. */
static size_t choose(const struct elect_order *orders, size_t k, const struct elect_node_result *results,
        const struct spread_load *loads, size_t n_nodes)
{
        size_t position = orders[k].n, best = SIZE_MAX, n_unused = 0;
        size_t last_standby = k > 0 && orders[k - 1].n > 1 ? orders[k - 1].nodes[1] : SIZE_MAX;
        int64_t lowest[N_COSTS];
        bool share_standby;

        for (size_t i = 0; position == 1 && i < n_nodes; i++)
                n_unused += is_open(&results[i], &loads[i]) && loads[i].first + loads[i].standby == 0 &&
                        results[i].score == results[orders[k].nodes[0]].score;
        /* A member gets a standby of its own if that leaves an unused node for every future member. */
        share_standby = position == 1 && n_unused < SPREAD_MEMBERS_MAX - k;
        for (size_t i = 0; i < n_nodes; i++) {
                const int64_t costs[N_COSTS] = { ~results[i].score, loads[i].now,
                        share_standby ? -loads[i].first : loads[i].standby,
                        share_standby && i != last_standby, results[i].rank };

                if (is_open(&results[i], &loads[i]) && (best == SIZE_MAX || costs_less(costs, lowest))) {
                        memcpy(lowest, costs, sizeof(costs));
                        best = i;
                }
        }
        return best;
}

/* Makes every node that has a speaker eligible, except for a control plane that is excluded as a whole. That is
 * how kubeadm and Talos set a cluster up, whereas the label on other nodes comes and goes with maintenance. */
static void assume_healthy(struct elect_node *ret, const struct cluster_tables *t)
{
        bool all_excluded = true;

        for (size_t i = 0; i < t->n_nodes; i++)
                if (!t->nodes[i].outside_spread)
                        all_excluded &= !t->nodes[i].control_plane || t->nodes[i].excluded;
        for (size_t i = 0; i < t->n_nodes; i++)
                ret[i] = (struct elect_node){ .name = t->nodes[i].name,
                        .has_speaker = !t->nodes[i].outside_spread,
                        .excluded = all_excluded && t->nodes[i].control_plane };
}

static const struct service *take_service(void *ctx)
{
        return TAKE(*(const struct service **)ctx);
}

/* Runs the ordinary election for @m, as if it had an endpoint on each of @nodes. */
static void rank_nodes(struct elect_node_result *results, const struct spread_member *m,
        const struct elect_node *nodes, const struct cluster *c, struct elect *e)
{
        const struct service *service = m->service;
        const struct cluster_pool *pool = claim_find_pool(c, &m->key, take_service, &service);
        CLEANUP(freep)
        const struct elect_l2adv **l2advs = xcalloc(pool ? pool->n_l2advs + 1 : 1, sizeof(*l2advs));
        struct elect_claim claim = {};
        char text[IP_TEXT_MAX];
        const struct elect_input in = { .key = ip_format(&m->key, text),
                .nodes = nodes,
                .n_nodes = cluster_tables(c)->n_nodes,
                .claims = &claim,
                .n_claims = 1 };
        struct elect_result unused;

        if (pool)
                claim_fill(&claim, m->service, true, pool, l2advs, nullptr);
        claim.local_policy = false;
        elect_run(&unused, e, &in, results);
        for (size_t i = 0; i < in.n_nodes; i++)
                results[i].is_tainted = false; /* Taints come and go with maintenance. */
        elect_rank(e, &in, results);
}

void spread_place(struct elect_order *ret, size_t n, const struct spread_group *group,
        const struct cluster *c, struct elect *e)
{
        const size_t n_nodes = cluster_tables(c)->n_nodes;
        CLEANUP(freep) struct elect_node *nodes = xcalloc(n_nodes + 1, sizeof(*nodes));
        CLEANUP(freep) struct elect_node_result *results = xcalloc(n_nodes + 1, sizeof(*results));
        CLEANUP(freep) struct spread_load *loads = xcalloc(n_nodes + 1, sizeof(*loads));

        assert(n <= group->n);
        assume_healthy(nodes, cluster_tables(c));
        for (size_t k = 0; k < n; k++) {
                rank_nodes(results, &group->members[k], nodes, c, e);
                memset(loads, 0, n_nodes * sizeof(*loads));
                for (ret[k].n = 0; ret[k].n < ARRAY_LEN(ret[k].nodes);) {
                        size_t node;

                        count_loads(loads, n_nodes, ret, k);
                        node = choose(ret, k, results, loads, n_nodes);
                        if (node == SIZE_MAX)
                                break;
                        loads[node].listed = true;
                        ret[k].nodes[ret[k].n++] = node;
                }
        }
}

size_t spread_apply(struct elect_input *in, const struct ip *key, const struct spread_groups *groups,
        const struct cluster *c, struct elect *e)
{
        struct elect_order orders[SPREAD_MEMBERS_MAX];
        struct spread_group group;

        in->spread.n = 0;
        if (!spread_groups_find(groups, key, &group))
                return 0;
        spread_place(orders, group.index + 1, &group, c, e);
        in->spread = orders[group.index];
        return group.index + 1;
}
