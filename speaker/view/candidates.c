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

#include "speaker/view/internal.h"

#define BY_ORDER (CANDIDATE_LIST_MAX / 2)

int view_interfaces_of(struct view *v, const struct elect_input *in, size_t node, struct ifset **ret)
{
        size_t n = 0;

        for (size_t c = 0; c < in->n_claims; c++) {
                if (elect_claim_reason(&in->claims[c]) != ELECT_ANNOUNCED)
                        continue;
                for (size_t a = 0; a < in->claims[c].n_l2advs; a++) {
                        /* The elect_l2adv is the first member of its cluster_ad. */
                        const struct cluster_l2adv *ad = (const void *)in->claims[c].l2advs[a];
                        const struct str_list *names = &l2adv_of(*ad->object)->interfaces;

                        if (!elect_bit(ad->elect.selected_nodes, node))
                                continue;
                        if (names->n == 0) {
                                *ret = NULL;
                                return 0;
                        }
                        if (view_scratch(&v->names, n + names->n, sizeof(const char *)) < 0)
                                return -ENOMEM;
                        memcpy((const char **)v->names.p + n, names->v, names->n * sizeof(const char *));
                        n += names->n;
                }
        }
        return ifset_get(ret, &v->interfaces, v->names.p, n);
}

void view_set_line(struct view *v, struct vip *p, struct candidate_list *line)
{
        /* The desired set omits VIPs for which this node is no candidate. */
        if (p->handed && line != p->line)
                view_mark_changed(v, p);
        if (line != p->line) { /* The recorded owner may not be in the new list. */
                ifset_unref(&v->names_kept, p->heir);
                p->heir = NULL;
        }
        candidate_list_unref(p->line);
        p->line = line;
}

static int able(
        struct view *v, const struct vip *p, const struct elect_input *in, size_t node, enum node_meta_reach *ret)
{
        struct ifset *names;
        int r = view_interfaces_of(v, in, node, &names);

        if (r < 0)
                return r;
        *ret = v->able(v->able_ctx, in->nodes[node].name, &p->ip, ifset_names(names), ifset_count(names));
        ifset_unref(&v->interfaces, names);
        return 0;
}

/* Stores the indexes of all candidate nodes in v->order, best rank first. */
static int put_in_order(struct view *v, const struct elect_input *in, size_t n)
{
        const struct elect_node_result *places = v->places.p;
        size_t *order;
        int r = elect_rank(v->elect, in, v->places.p);

        if (r < 0 || view_scratch(&v->order, n, sizeof(*order)) < 0)
                return -ENOMEM;
        order = v->order.p;
        for (size_t i = 0; i < in->n_nodes; i++)
                if (places[i].rank > 0 && places[i].rank <= n)
                        order[places[i].rank - 1] = i;
        return 0;
}

static int by_number(const void *a, const void *b)
{
        const size_t *x = a, *y = b;

        return (*x > *y) - (*x < *y);
}

/* Replaces the second half of the list with the most reachable of the remaining nodes, out of @n_all
 * candidates in total. The list stays in rank order. */
static int prefer_able(struct view *v, const struct vip *p, const struct elect_input *in, size_t n_all,
        size_t *line, size_t n)
{
        size_t found[NODE_META_REACHABLE + 1][CANDIDATE_LIST_MAX], count[NODE_META_REACHABLE + 1] = { 0 }, at = BY_ORDER;
        enum node_meta_reach how = NODE_META_REACHABLE;
        int r = 0;

        for (size_t i = BY_ORDER; i < n && r == 0 && how == NODE_META_REACHABLE; i++)
                r = able(v, p, in, line[i], &how);
        if (r < 0 || how == NODE_META_REACHABLE)
                return r;
        r = put_in_order(v, in, n_all);
        for (size_t i = BY_ORDER; i < n_all && r == 0 && count[NODE_META_REACHABLE] < n - BY_ORDER; i++) {
                r = able(v, p, in, ((const size_t *)v->order.p)[i], &how);
                if (r == 0 && count[how] < n - BY_ORDER)
                        found[how][count[how]++] = i;
        }
        if (r < 0)
                return r;
        for (int a = NODE_META_REACHABLE; a >= NODE_META_UNREACHABLE; a--)
                for (size_t i = 0; i < count[a] && at < n; i++)
                        line[at++] = found[a][i];
        qsort(line + BY_ORDER, n - BY_ORDER, sizeof(*line), by_number);
        for (size_t i = BY_ORDER; i < n; i++)
                line[i] = ((const size_t *)v->order.p)[line[i]];
        return 0;
}

int view_make_line(struct view *v, struct vip *p, const struct elect_input *in, size_t n_candidates)
{
        const struct cluster_tables *t = cluster_tables(v->cluster);
        struct ifset *interfaces[CANDIDATE_LIST_MAX] = { NULL };
        struct candidate_list_entry places[CANDIDATE_LIST_MAX];
        size_t line[ELECT_CANDIDATES_MAX], n;
        struct candidate_list *made = NULL;
        int r = elect_candidate_list(v->elect, in, v->places.p, CANDIDATE_LIST_MAX, line, &n);

        if (r == 0 && n_candidates > n && v->able)
                r = prefer_able(v, p, in, n_candidates, line, n);
        if (r < 0)
                return r;
        for (size_t i = 0; i < n && r == 0; i++) {
                r = view_interfaces_of(v, in, line[i], &interfaces[i]);
                places[i] = (struct candidate_list_entry){ t->nodes[line[i]].name, ifset_names(interfaces[i]),
                        ifset_count(interfaces[i]) };
        }
        if (r == 0)
                r = candidate_list_get(&made, &v->kept, places, n);
        for (size_t i = 0; i < n; i++) {
                if (r == 0 && line[i] == t->self_index) {
                        ifset_unref(&v->interfaces, p->interfaces);
                        p->interfaces = ifset_ref(interfaces[i]);
                        p->handed = true;
                }
                ifset_unref(&v->interfaces, interfaces[i]);
        }
        if (r == 0)
                view_set_line(v, p, made);
        return r;
}
