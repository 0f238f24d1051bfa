/* SPDX-License-Identifier: Apache-2.0 */
/* The part of model.h that runs the speaker's election for one IP. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/diagnose/layer2/link_rank.h"
#include "common/diagnose/model.h"

static int fill_claims(struct model *m, struct arena *arena, const struct model_address *address,
        const struct cluster_pool *pool, struct elect_input *in, struct elect_claim *claims, struct ip *key)
{
        size_t n = 0;

        for (const struct model_claim *c = address->claims; c; c = c->next, n++) {
                const struct elect_l2adv **l2advs;
                uint64_t *local;

                if (bounded_is_full(arena))
                        return ERR_TOO_BIG;
                l2advs = arena_calloc(arena, pool->n_l2advs + 1, sizeof(const struct elect_l2adv *));
                local = arena_calloc(arena, ELECT_BITMAP_WORDS(m->tables->n_nodes) + 1, sizeof(*local));
                claim_fill(&claims[n], c->service->object, model_has_endpoints(m, c->service), pool, l2advs,
                        local);
                /* If EndpointSlices are unknown, assume that every node has an endpoint. */
                if (!snapshot_knows(m->snap, SNAP_ENDPOINTSLICE))
                        memset(local, 0xff, ELECT_BITMAP_WORDS(m->tables->n_nodes) * sizeof(*local));
                for (const struct model_endpoints *e = c->service->endpointslices;
                        e && claims[n].local_policy; e = e->next)
                        claim_mark_local_endpoints(m->cluster, e->eps, local);
                if (n == 0 || ip_cmp(&c->service->claims->ip, key) < 0)
                        *key = c->service->claims->ip;
        }
        in->n_claims = n;
        return 0;
}

int model_elect(struct model *m, struct arena *arena, const struct model_address *address,
        const struct model_service *service, struct model_election *ret)
{
        struct elect_input in = { .nodes = m->tables->nodes,
                .n_nodes = m->tables->n_nodes,
                .ip_owner = cluster_owner_of(m->cluster, &address->ip) };
        struct elect_node_result *node_results;
        struct elect_claim *claims;
        char text[IP_TEXT_MAX];
        struct ip key = address->ip;
        size_t n = 0;
        int r;

        *ret = (struct model_election){
                .pool = model_find_pool(m, address),
                .result = { .reason = REASON_IP_NOT_ALLOWED, .chosen = SIZE_MAX },
                .first = SIZE_MAX,
                .owner = SIZE_MAX,
        };
        if (!ret->pool)
                return 0;
        if (bounded_is_full(arena))
                return ERR_TOO_BIG;
        for (const struct model_claim *c = address->claims; c; c = c->next)
                n++;
        claims = arena_calloc(arena, n + 1, sizeof(*claims));
        node_results = arena_calloc(arena, m->tables->n_nodes + 1, sizeof(*node_results));
        r = fill_claims(m, arena, address, ret->pool, &in, claims, &key);
        if (r < 0)
                return r;
        in.key = ip_format(&key, text);
        in.claims = claims;
        ret->key = key;
        if (!m->spread_off)
                spread_apply(&in, &key, m->groups, m->cluster, m->elect);
        elect_run(&ret->result, m->elect, &in, node_results);
        elect_rank(m->elect, &in, node_results);
        ret->claims = claims;
        ret->n_claims = n;
        link_rank_find_allowed(m, arena, ret);
        if (m->speakers_disabled)
                return 0;
        ret->node_results = node_results;
        link_rank_reorder(m, ret, node_results, &address->ip, service);
        return 0;
}

enum announce_reason model_claim_reason(const struct model_election *e, const struct model_claim *c)
{
        enum announce_reason r;
        size_t i = 0;

        if (!e->pool)
                return REASON_IP_NOT_ALLOWED;
        for (const struct model_claim *x = c->address->claims; x && x != c; x = x->next)
                i++;
        assert(i < e->n_claims); /* @e is the election for the IP of @c. */
        r = elect_claim_reason(&e->claims[i]);
        if (r != REASON_ANNOUNCED)
                return r;
        return e->result.chosen == SIZE_MAX ? REASON_NO_CANDIDATE : REASON_ANNOUNCED;
}
