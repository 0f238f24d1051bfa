/* SPDX-License-Identifier: Apache-2.0 */
/* Step 2 of the view: elects the node that announces a VIP. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/view/internal.h"

/* Builds the election input from all claims on @p, in the view's scratch buffers. MetalLB hashes a Service's
 * first IP address to elect a node for all of the Service's addresses. If several Services share the VIP,
 * every speaker uses the lowest of their first addresses as @key. */
static int fill_input(struct view *v, const struct vip *p, const struct cluster_pool *pool,
        struct elect_input *in, struct ip *key)
{
        const struct cluster_tables *t = cluster_tables(v->cluster);
        size_t n = 0, words = ELECT_BITMAP_WORDS(t->n_nodes);
        struct elect_claim *claims;

        for (const struct claim *c = p->claims; c; c = c->next_in_vip)
                n++;
        if (view_scratch(&v->claims, n, sizeof(struct elect_claim)) < 0 ||
                view_scratch(&v->ads, n * pool->n_l2advs, sizeof(const struct elect_l2adv *)) < 0 ||
                view_scratch(&v->local, n * words, sizeof(uint64_t)) < 0 ||
                view_scratch(&v->places, t->n_nodes, sizeof(struct elect_node_result)) < 0)
                return -ENOMEM;
        if (n * words > 0)
                memset(v->local.p, 0, n * words * sizeof(uint64_t));
        claims = v->claims.p;
        n = 0;
        for (const struct claim *c = p->claims; c; c = c->next_in_vip, n++) {
                uint64_t *local = (uint64_t *)v->local.p + n * words;

                claim_fill(&claims[n], c->s->o, c->s->any_endpoint, pool,
                        (const struct elect_l2adv **)v->ads.p + n * pool->n_l2advs, local);
                for (const struct slot *slot = c->s->slices; slot && claims[n].local_policy;
                        slot = slot->next)
                        claim_mark_local_endpoints(v->cluster, slot->o, local);
                if (n == 0 || ip_cmp(&c->s->claims->ip, key) < 0)
                        *key = c->s->claims->ip;
        }
        *in = (struct elect_input){
                .nodes = t->nodes, .n_nodes = t->n_nodes, .claims = claims, .n_claims = n
        };
        return 0;
}

/* Returns ELECT_ANNOUNCED if this node was elected for the claim, or else the reason why this node does not
 * announce it. */
static enum elect_reason claim_outcome(const struct view *v, const struct elect_claim *c,
        const struct elect_result *res, const struct elect_node_result *places)
{
        size_t me = cluster_tables(v->cluster)->self_index;
        enum elect_reason r = elect_claim_reason(c);

        if (r != ELECT_ANNOUNCED)
                return r;
        if (me == SIZE_MAX || places[me].status == ELECT_NOT_COVERED)
                return ELECT_NOT_COVERED_HERE;
        if (res->chosen == me)
                return ELECT_ANNOUNCED;
        return res->chosen == SIZE_MAX ? ELECT_NO_CANDIDATE : ELECT_NOT_OWNER;
}

static void settle(struct view *v, struct vip *p, const struct elect_result *res, struct ifset *interfaces)
{
        const bool mine = res->chosen != SIZE_MAX && res->chosen == cluster_tables(v->cluster)->self_index;

        if (!v->lines) {
                if (mine != p->mine || interfaces != p->interfaces)
                        view_mark_changed(v, p);
                ifset_unref(&v->interfaces, p->interfaces);
                p->interfaces = interfaces;
        } else if (res->chosen == SIZE_MAX) { /* No node was elected, so no speaker publishes the VIP. */
                view_set_line(v, p, NULL);
                p->handed = false;
        }
        p->chosen = res->chosen;
        p->mine = mine;
        view_count_candidates(v, p, res->n_candidates);
        for (struct claim *c = p->claims; c; c = c->next_in_vip)
                view_mark_report(v, c->s);
}

static const struct service *next_service(void *ctx)
{
        const struct claim **at = ctx;
        const struct service *s = NULL;

        for (; *at && !s; *at = (*at)->next_in_vip)
                s = (*at)->s->o;
        return s;
}

const struct cluster_pool *view_pool_of(const struct view *v, const struct vip *p)
{
        const struct claim *at = p->claims;

        return claim_find_pool(v->cluster, &p->ip, next_service, &at);
}

int view_elect_vip(struct view *v, struct vip *p)
{
        const struct cluster_pool *pool = view_pool_of(v, p);
        const size_t me = cluster_tables(v->cluster)->self_index;
        struct elect_result res = { .reason = ELECT_IP_NOT_ALLOWED, .chosen = SIZE_MAX };
        struct ifset *interfaces = NULL;
        struct elect_input in = { 0 };
        char text[IP_TEXT_MAX];
        size_t n = 0;
        struct ip key;
        int r;

        if (pool) {
                r = fill_input(v, p, pool, &in, &key);
                if (r < 0)
                        return r;
                in.key = ip_format(&key, text);
                r = elect_run(&res, v->elect, &in, v->places.p);
                if (r < 0)
                        return r;
                if (me != SIZE_MAX)
                        p->here = ((const struct elect_node_result *)v->places.p)[me].status;
        }
        if (res.chosen != SIZE_MAX && v->lines) {
                r = view_make_line(v, p, &in, res.n_candidates);
                if (r < 0)
                        return r;
        } else if (res.chosen != SIZE_MAX && res.chosen == me) {
                r = view_interfaces_of(v, &in, res.chosen, &interfaces);
                if (r < 0)
                        return r;
        }
        for (struct claim *c = p->claims; c; c = c->next_in_vip)
                c->reason =
                        pool ? claim_outcome(v, &in.claims[n++], &res, v->places.p) : ELECT_IP_NOT_ALLOWED;
        settle(v, p, &res, interfaces);
        return 0;
}
