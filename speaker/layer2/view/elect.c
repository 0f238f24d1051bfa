/* SPDX-License-Identifier: Apache-2.0 */
/* Step 2 of the view: elects the node that announces a VIP. Pure: no I/O, clock or logging. */
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/view/internal.h"

/* Builds the election input from all claims on @vip (one for each Service that has the VIP in its status), in
 * the view's scratch buffers. MetalLB hashes a Service's first IP address to elect a node for all of the
 * Service's addresses. If several Services share the VIP, every speaker uses the lowest of their first
 * addresses as @key. */
static void fill_input(struct l2view *v, const struct l2view_vip *vip, const struct cluster_pool *pool,
        struct elect_input *in, struct ip *key)
{
        const struct cluster_tables *t = cluster_tables(v->cluster);
        size_t n = 0, bitmap_words = ELECT_BITMAP_WORDS(t->n_nodes);
        const struct elect_l2adv **l2advs;
        struct elect_claim *claims;
        uint64_t *bitmaps;

        for (const struct l2view_claim *c = vip->claims; c; c = c->next_in_vip)
                n++;
        claims = l2view_scratch_reserve(&v->claims, n, sizeof(*claims));
        l2advs = l2view_scratch_reserve(&v->l2advs, n * pool->n_l2advs, sizeof(*l2advs));
        bitmaps = l2view_scratch_reserve(&v->local, n * bitmap_words, sizeof(*bitmaps));
        memset(bitmaps, 0, n * bitmap_words * sizeof(*bitmaps));
        (void)l2view_scratch_reserve(&v->ranks, t->n_nodes, sizeof(struct elect_node_result));
        n = 0;
        for (const struct l2view_claim *c = vip->claims; c; c = c->next_in_vip, n++) {
                uint64_t *local = bitmaps + n * bitmap_words;

                assert(c->s->o); /* view_run() has presented every deleted Service. */
                claim_fill(&claims[n], c->s->o, c->s->any_endpoint, pool, l2advs + n * pool->n_l2advs, local);
                for (const struct view_endpointslice_ref *ref = c->s->endpointslices;
                        ref && claims[n].local_policy; ref = ref->next)
                        claim_mark_local_endpoints(v->cluster, ref->o, local);
                if (n == 0 || ip_cmp(&c->s->claims->ip, key) < 0)
                        *key = c->s->claims->ip;
        }
        *in = (struct elect_input){ .nodes = t->nodes,
                .n_nodes = t->n_nodes,
                .ip_owner = cluster_owner_of(v->cluster, &vip->ip),
                .claims = claims,
                .n_claims = n };
}

/* Returns REASON_ANNOUNCED if this node was elected for the claim, or else the reason why this node does not
 * announce it. */
static enum announce_reason claim_outcome(const struct l2view *v, const struct elect_claim *c,
        const struct elect_result *res, const struct elect_node_result *ranks)
{
        size_t self = cluster_tables(v->cluster)->self_index;
        enum announce_reason r = elect_claim_reason(c);

        if (r != REASON_ANNOUNCED)
                return r;
        if (self == SIZE_MAX || ranks[self].status == NODE_NOT_COVERED)
                return REASON_NOT_COVERED_HERE;
        if (res->chosen == self)
                return REASON_ANNOUNCED;
        return res->chosen == SIZE_MAX ? REASON_NO_CANDIDATE : REASON_NOT_OWNER;
}

static void store_result(
        struct l2view *v, struct l2view_vip *vip, const struct elect_result *res, struct ifset *interfaces)
{
        const bool elected = res->chosen != SIZE_MAX && res->chosen == cluster_tables(v->cluster)->self_index;

        if (!v->use_candidate_lists) {
                if (elected != vip->elected || interfaces != vip->interfaces)
                        l2view_mark_changed(v, vip);
                ifset_unref(&v->interfaces, vip->interfaces);
                vip->interfaces = interfaces;
        } else if (res->chosen == SIZE_MAX) { /* No node was elected, so no speaker publishes the VIP. */
                l2view_set_candidates(v, vip, nullptr);
                vip->published = false;
        }
        vip->chosen = res->chosen;
        vip->elected = elected;
        l2view_count_candidates(v, vip, l2view_is_only_routed(v, vip) ? SIZE_MAX : res->n_candidates);
        for (struct l2view_claim *c = vip->claims; c; c = c->next_in_vip)
                l2view_mark_report(v, c->s);
}

static const struct service *next_service(void *ctx)
{
        const struct l2view_claim **at = ctx;
        const struct service *s = nullptr;

        for (; *at && !s; *at = (*at)->next_in_vip)
                s = (*at)->s->o;
        return s;
}

const struct cluster_pool *l2view_pool_of(const struct l2view *v, const struct l2view_vip *vip)
{
        const struct l2view_claim *at = vip->claims;

        return claim_find_pool(v->cluster, &vip->ip, next_service, &at);
}

/* Builds the VIP's candidate list. Without such lists, returns this node's interfaces if it is elected. */
static struct ifset *build_entry(struct l2view *v, struct l2view_vip *vip, const struct elect_input *in,
        const struct elect_result *res)
{
        if (res->chosen == SIZE_MAX)
                return nullptr;
        if (v->use_candidate_lists) {
                l2view_build_candidates(v, vip, in, res->n_candidates);
                return nullptr;
        }
        if (res->chosen != cluster_tables(v->cluster)->self_index)
                return nullptr;
        return l2view_interfaces_of(v, in, res->chosen);
}

size_t l2view_elect_vip(struct l2view *v, struct l2view_vip *vip)
{
        const struct cluster_pool *pool = l2view_pool_of(v, vip);
        const size_t self = cluster_tables(v->cluster)->self_index;
        struct elect_result res = { .reason = REASON_IP_NOT_ALLOWED, .chosen = SIZE_MAX };
        struct ifset *interfaces;
        struct elect_input in = {};
        char text[IP_TEXT_MAX];
        size_t n = 0, n_placed = 0;
        struct ip key;

        assert(vip->claims);
        if (pool) {
                fill_input(v, vip, pool, &in, &key);
                in.key = ip_format(&key, text);
                if (v->use_spread_groups)
                        n_placed = spread_apply(&in, &key, &v->spread_groups, v->cluster, v->elect);
                elect_run(&res, v->elect, &in, v->ranks.p);
                if (self != SIZE_MAX)
                        vip->local_reason = ((const struct elect_node_result *)v->ranks.p)[self].status;
        }
        interfaces = build_entry(v, vip, &in, &res);
        for (struct l2view_claim *c = vip->claims; c; c = c->next_in_vip, n++) {
                c->reason = pool ? claim_outcome(v, &in.claims[n], &res, v->ranks.p) : REASON_IP_NOT_ALLOWED;
                c->has_l2adv = pool && in.claims[n].n_l2advs > 0;
        }
        store_result(v, vip, &res, interfaces);
        l2view_update_forwarding_check(v, vip, &in);
        l2view_update_probe_only(v, vip, &in);
        return n_placed;
}
