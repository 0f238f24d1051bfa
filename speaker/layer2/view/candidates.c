/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the candidate list of a VIP: which nodes are published to the dataplane thread, and in which order.
 * Pure: no I/O, clock or logging.
 *
 * A list is truncated to a length that is enough to survive node failures. In a large cluster, the top-ranked
 * nodes may all be unable to announce the VIP, because they are in another rack or lack the interface that an
 * L2Advertisement names. So the first half of the list follows the election rank alone, which matches
 * MetalLB's speakers, and the second half prefers nodes that can reach the VIP's subnet. */
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/view/internal.h"

constexpr int N_BY_RANK = CANDIDATE_LIST_MAX / 2;
constexpr int N_BY_REACH = CANDIDATE_LIST_MAX - N_BY_RANK;

static_assert(CANDIDATE_LIST_MAX <= ELECT_CANDIDATES_MAX, "the election must fill a candidate list");

struct ifset *l2view_interfaces_of(struct l2view *v, const struct elect_input *in, size_t node)
{
        size_t n = 0;

        for (size_t c = 0; c < in->n_claims; c++) {
                if (elect_claim_reason(&in->claims[c]) != REASON_ANNOUNCED)
                        continue;
                for (size_t a = 0; a < in->claims[c].n_l2advs; a++) {
                        /* The elect_l2adv is the first member of its cluster_l2adv. */
                        const struct cluster_l2adv *l2adv = (const void *)in->claims[c].l2advs[a];
                        const struct str_list *names = &l2adv_of(*l2adv->object)->interfaces;
                        const char **all;

                        if (!elect_bit(l2adv->elect.selected_nodes, node))
                                continue;
                        if (names->n == 0)
                                return nullptr;
                        all = l2view_scratch_reserve(&v->names, n + names->n, sizeof(*all));
                        memcpy(all + n, names->v, names->n * sizeof(*all));
                        n += names->n;
                }
        }
        return ifset_get(&v->interfaces, v->names.p, n);
}

/* Forgets the owner from l2view_set_inactive(), because that node may no longer be a candidate. */
static void forget_owner(struct l2view *v, struct l2view_vip *vip)
{
        ifset_unref(&v->owner_names, vip->owner_name);
        vip->owner_name = nullptr;
}

void l2view_set_candidates(struct l2view *v, struct l2view_vip *vip, struct candidate_list *list)
{
        /* A new list changes the desired set only if the VIP is part of that set. */
        if (vip->published && list != vip->candidates)
                l2view_mark_changed(v, vip);
        if (list != vip->candidates)
                forget_owner(v, vip);
        candidate_list_unref(vip->candidates);
        vip->candidates = list;
}

static enum node_meta_reach node_reachability(
        struct l2view *v, const struct l2view_vip *vip, const struct elect_input *in, size_t node)
{
        struct ifset *names = l2view_interfaces_of(v, in, node);
        enum node_meta_reach reach = v->reachability(
                v->reachability_ctx, in->nodes[node].name, &vip->ip, ifset_names(names), ifset_count(names));

        ifset_unref(&v->interfaces, names);
        return reach;
}

static bool are_reachable(struct l2view *v, const struct l2view_vip *vip, const struct elect_input *in,
        const size_t *nodes, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (node_reachability(v, vip, in, nodes[i]) != NODE_META_REACHABLE)
                        return false;
        return true;
}

/* Returns the indexes of all @n candidate nodes, best rank first. */
static const size_t *sort_by_rank(struct l2view *v, const struct elect_input *in, size_t n)
{
        struct elect_node_result *ranks = v->ranks.p;
        size_t *order = l2view_scratch_reserve(&v->order, n, sizeof(*order));

        elect_rank(v->elect, in, ranks);
        for (size_t i = 0; i < in->n_nodes; i++)
                if (ranks[i].rank > 0 && ranks[i].rank <= n)
                        order[ranks[i].rank - 1] = i;
        return order;
}

static int by_number(const void *a, const void *b)
{
        const size_t *x = a, *y = b;

        return (*x > *y) - (*x < *y);
}

/* Fills @chosen, the second half of a full candidate list, with those remaining nodes that can best reach the VIP's
 * subnet, out of @n_all candidates in total. The list stays in rank order. */
static void prefer_reachable(struct l2view *v, const struct l2view_vip *vip, const struct elect_input *in,
        size_t n_all, size_t chosen[static N_BY_REACH])
{
        /* For each reachability, the first positions in `order` that have it. */
        size_t found[NODE_META_REACHABLE + 1][N_BY_REACH], count[NODE_META_REACHABLE + 1] = {};
        const size_t *order;
        size_t at = 0;

        if (are_reachable(v, vip, in, chosen, N_BY_REACH))
                return;
        order = sort_by_rank(v, in, n_all);
        for (size_t i = N_BY_RANK; i < n_all && count[NODE_META_REACHABLE] < N_BY_REACH; i++) {
                enum node_meta_reach reach = node_reachability(v, vip, in, order[i]);

                if (count[reach] < N_BY_REACH)
                        found[reach][count[reach]++] = i;
        }
        for (int reach = NODE_META_REACHABLE; reach >= NODE_META_UNREACHABLE; reach--)
                for (size_t i = 0; i < count[reach] && at < N_BY_REACH; i++)
                        chosen[at++] = found[reach][i];
        assert(at == N_BY_REACH); /* There are more candidates than positions to fill. */
        qsort(chosen, N_BY_REACH, sizeof(*chosen), by_number);
        for (size_t i = 0; i < N_BY_REACH; i++)
                chosen[i] = order[chosen[i]];
}

static bool is_listed(size_t node, const size_t *chosen, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (chosen[i] == node)
                        return true;
        return false;
}

void l2view_build_candidates(
        struct l2view *v, struct l2view_vip *vip, const struct elect_input *in, size_t n_candidates)
{
        const struct cluster_tables *t = cluster_tables(v->cluster);
        const struct elect_node_result *ranks = v->ranks.p;
        struct ifset *interfaces[CANDIDATE_LIST_MAX] = {};
        struct candidate_list_entry entries[CANDIDATE_LIST_MAX];
        struct candidate_list *list = nullptr;
        size_t chosen[ELECT_CANDIDATES_MAX];
        size_t n = elect_candidate_list(v->elect, in, v->ranks.p, CANDIDATE_LIST_MAX, chosen);

        if (n_candidates > CANDIDATE_LIST_MAX && v->reachability)
                prefer_reachable(v, vip, in, n_candidates, chosen + N_BY_RANK);
        /* In a large cluster nearly every VIP has a different list, and this node publishes few of them. */
        if (!vip->published && !is_listed(t->self_index, chosen, n)) {
                forget_owner(v, vip);
                return;
        }
        for (size_t i = 0; i < n; i++) {
                interfaces[i] = l2view_interfaces_of(v, in, chosen[i]);
                entries[i] = (struct candidate_list_entry){ t->nodes[chosen[i]].name,
                        ifset_names(interfaces[i]), ifset_count(interfaces[i]), ranks[chosen[i]].score,
                        l2view_is_draining(v, t->nodes[chosen[i]].name), ranks[chosen[i]].is_fallback };
        }
        list = candidate_list_get(&v->candidate_lists, entries, n);
        for (size_t i = 0; i < n; i++) {
                if (chosen[i] == t->self_index) {
                        ifset_unref(&v->interfaces, vip->interfaces);
                        vip->interfaces = ifset_ref(interfaces[i]);
                        vip->published = true;
                }
                ifset_unref(&v->interfaces, interfaces[i]);
        }
        l2view_set_candidates(v, vip, list);
}
