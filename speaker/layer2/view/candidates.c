/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the candidate list of a VIP: which nodes are published to the dataplane thread, and in which order.
 * Pure: no I/O, clock or logging.
 *
 * A list is truncated to a length that is enough to survive node failures. In a large cluster, the top-ranked
 * nodes may all be unable to announce the VIP, because they are in another rack or lack the interface that an
 * L2Advertisement names. So the first half of the list follows the election rank alone, which matches
 * MetalLB's speakers, and the second half prefers nodes that can reach the VIP's subnet. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/view/internal.h"

#define N_BY_RANK (CANDIDATE_LIST_MAX / 2)

_Static_assert(CANDIDATE_LIST_MAX <= ELECT_CANDIDATES_MAX, "the election must fill a candidate list");

int l2view_interfaces_of(struct l2view *v, const struct elect_input *in, size_t node, struct ifset **ret)
{
        size_t n = 0;

        for (size_t c = 0; c < in->n_claims; c++) {
                if (elect_claim_reason(&in->claims[c]) != ELECT_ANNOUNCED)
                        continue;
                for (size_t a = 0; a < in->claims[c].n_l2advs; a++) {
                        /* The elect_l2adv is the first member of its cluster_l2adv. */
                        const struct cluster_l2adv *l2adv = (const void *)in->claims[c].l2advs[a];
                        const struct str_list *names = &l2adv_of(*l2adv->object)->interfaces;

                        if (!elect_bit(l2adv->elect.selected_nodes, node))
                                continue;
                        if (names->n == 0) {
                                *ret = NULL;
                                return 0;
                        }
                        if (l2view_scratch_reserve(&v->names, n + names->n, sizeof(const char *)) < 0)
                                return -ENOMEM;
                        memcpy((const char **)v->names.p + n, names->v, names->n * sizeof(const char *));
                        n += names->n;
                }
        }
        return ifset_get(ret, &v->interfaces, v->names.p, n);
}

/* Forgets the owner from l2view_set_inactive(), because that node may no longer be a candidate. */
static void forget_owner(struct l2view *v, struct l2view_vip *vip)
{
        ifset_unref(&v->owner_names, vip->owner_name);
        vip->owner_name = NULL;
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

static int node_reachability(struct l2view *v, const struct l2view_vip *vip, const struct elect_input *in,
        size_t node, enum node_meta_reach *ret)
{
        struct ifset *names;
        int r = l2view_interfaces_of(v, in, node, &names);

        if (r < 0)
                return r;
        *ret = v->reachability(
                v->reachability_ctx, in->nodes[node].name, &vip->ip, ifset_names(names), ifset_count(names));
        ifset_unref(&v->interfaces, names);
        return 0;
}

/* Stores the indexes of all candidate nodes in v->order, best rank first. */
static int sort_by_rank(struct l2view *v, const struct elect_input *in, size_t n)
{
        const struct elect_node_result *ranks = v->ranks.p;
        size_t *order;
        int r = elect_rank(v->elect, in, v->ranks.p);

        if (r < 0 || l2view_scratch_reserve(&v->order, n, sizeof(*order)) < 0)
                return -ENOMEM;
        order = v->order.p;
        for (size_t i = 0; i < in->n_nodes; i++)
                if (ranks[i].rank > 0 && ranks[i].rank <= n)
                        order[ranks[i].rank - 1] = i;
        return 0;
}

static int by_number(const void *a, const void *b)
{
        const size_t *x = a, *y = b;

        return (*x > *y) - (*x < *y);
}

/* Replaces the second half of the candidate list with those remaining nodes that can best reach the VIP's
 * subnet, out of @n_all candidates in total. The list stays in rank order. */
static int prefer_reachable(struct l2view *v, const struct l2view_vip *vip, const struct elect_input *in,
        size_t n_all, size_t *chosen, size_t n)
{
        size_t found[NODE_META_REACHABLE + 1][CANDIDATE_LIST_MAX], count[NODE_META_REACHABLE + 1] = { 0 },
                                                                                               at = N_BY_RANK;
        enum node_meta_reach reach = NODE_META_REACHABLE;
        int r = 0;

        for (size_t i = N_BY_RANK; i < n && r == 0 && reach == NODE_META_REACHABLE; i++)
                r = node_reachability(v, vip, in, chosen[i], &reach);
        if (r < 0 || reach == NODE_META_REACHABLE)
                return r;
        r = sort_by_rank(v, in, n_all);
        for (size_t i = N_BY_RANK; i < n_all && r == 0 && count[NODE_META_REACHABLE] < n - N_BY_RANK; i++) {
                r = node_reachability(v, vip, in, ((const size_t *)v->order.p)[i], &reach);
                if (r == 0 && count[reach] < n - N_BY_RANK)
                        found[reach][count[reach]++] = i;
        }
        if (r < 0)
                return r;
        for (int a = NODE_META_REACHABLE; a >= NODE_META_UNREACHABLE; a--)
                for (size_t i = 0; i < count[a] && at < n; i++)
                        chosen[at++] = found[a][i];
        assert(at == n); /* There are more candidates than positions to fill. */
        qsort(chosen + N_BY_RANK, n - N_BY_RANK, sizeof(*chosen), by_number);
        for (size_t i = N_BY_RANK; i < n; i++)
                chosen[i] = ((const size_t *)v->order.p)[chosen[i]];
        return 0;
}

static bool is_listed(size_t node, const size_t *chosen, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (chosen[i] == node)
                        return true;
        return false;
}

int l2view_build_candidates(
        struct l2view *v, struct l2view_vip *vip, const struct elect_input *in, size_t n_candidates)
{
        const struct cluster_tables *t = cluster_tables(v->cluster);
        const struct elect_node_result *ranks = v->ranks.p;
        struct ifset *interfaces[CANDIDATE_LIST_MAX] = { NULL };
        struct candidate_list_entry entries[CANDIDATE_LIST_MAX];
        size_t chosen[ELECT_CANDIDATES_MAX], n;
        struct candidate_list *list = NULL;
        int r = elect_candidate_list(v->elect, in, v->ranks.p, CANDIDATE_LIST_MAX, chosen, &n);

        if (r == 0 && n_candidates > n && v->reachability)
                r = prefer_reachable(v, vip, in, n_candidates, chosen, n);
        if (r < 0)
                return r;
        /* In a large cluster nearly every VIP has a different list, and this node publishes few of them. */
        if (!vip->published && !is_listed(t->self_index, chosen, n)) {
                forget_owner(v, vip);
                return 0;
        }
        for (size_t i = 0; i < n && r == 0; i++) {
                r = l2view_interfaces_of(v, in, chosen[i], &interfaces[i]);
                entries[i] = (struct candidate_list_entry){ t->nodes[chosen[i]].name,
                        ifset_names(interfaces[i]), ifset_count(interfaces[i]), ranks[chosen[i]].score,
                        l2view_is_draining(v, t->nodes[chosen[i]].name) };
        }
        if (r == 0)
                r = candidate_list_get(&list, &v->candidate_lists, entries, n);
        for (size_t i = 0; i < n; i++) {
                if (r == 0 && chosen[i] == t->self_index) {
                        ifset_unref(&v->interfaces, vip->interfaces);
                        vip->interfaces = ifset_ref(interfaces[i]);
                        vip->published = true;
                }
                ifset_unref(&v->interfaces, interfaces[i]);
        }
        if (r == 0)
                l2view_set_candidates(v, vip, list);
        return r;
}
