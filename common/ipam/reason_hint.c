/* SPDX-License-Identifier: Apache-2.0 */
/* Finds a hint for a Service that got no free address: the shared address that it came closest to sharing and
 * the conflict there, or a node address in the pool. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/ipam/internal.h"

/* Limits the search for the address that the user may have meant to this many addresses with the same sharing
 * key, and as many with other keys. */
#define LOOK_MAX 1000

struct near {
        const struct ipam *m;
        const struct request *q;
        const struct ipam_svc *self;
        const bool *missing;
        size_t left; /* Number of addresses that may still be examined. */
        size_t fit; /* Score of @best; 0 if nothing was found. */
        struct ipam_refusal *found;
};

static size_t common_start(const char *a, const char *b)
{
        size_t n = 0;

        while (a[n] && a[n] == b[n])
                n++;
        return n;
}

/* Scores a candidate address. The same sharing key and traffic policy scores highest, then the same sharing
 * key alone, then the key with the longest common prefix. */
static size_t fit_of(const struct near *k, const struct ipam_hold *h, enum ipam_reason r)
{
        if (r == IPAM_PORT_TAKEN)
                return SIZE_MAX;
        return r == IPAM_BACKEND_DIFFERS ? SIZE_MAX - 1 : 1 + common_start(k->q->share_key, h->group->share);
}

static void look_at(struct near *k, const struct ipam_group *g)
{
        for (const struct ipam_hold *h = g->holds; h && k->left > 0; h = h->next, k->left--) {
                struct ipam_refusal r = { .ip = h->ip };
                const struct ipam_svc *who;
                size_t fit;

                if (!h->pool->flag || !k->missing[fam_index(h->ip.family)] ||
                        pool_withholds(k->m, h->pool, &h->ip) || used_by(k->m, &h->ip, k->q->key))
                        continue;
                r.reason = share_refuses_request(k->m, h, k->self, k->q, &who, &r.port);
                if (!r.reason)
                        continue;
                fit = fit_of(k, h, r.reason);
                if (fit < k->fit || (fit == k->fit && ip_order(&h->ip, &k->found->ip) > 0))
                        continue;
                r.pool = h->pool->def->name;
                r.other = who->key;
                k->fit = fit;
                *k->found = r;
        }
}

bool near_miss(const struct ipam *m, const struct request *q, const struct ipam_svc *self,
        const bool missing[2], struct ipam_refusal *ret)
{
        struct near k = { .m = m, .q = q, .self = self, .missing = missing, .left = LOOK_MAX, .found = ret };

        if (!*q->share_key)
                return false;
        for (struct tree_node *n = group_first(m, q->share_key); n; n = tree_next(n)) {
                const struct ipam_group *g = container_of(n, struct ipam_group, by_key);

                if (strcmp(g->share, q->share_key) != 0)
                        break;
                look_at(&k, g);
        }
        k.left = k.fit > 0 ? 0 : LOOK_MAX;
        for (struct tree_node *n = tree_first(&m->groups); n && k.left > 0; n = tree_next(n))
                look_at(&k, container_of(n, struct ipam_group, by_key));
        return k.fit > 0;
}

bool near_node(const struct ipam *m, const struct request *q, const bool missing[2], struct ipam_refusal *ret)
{
        for (size_t i = 0; i < MIN(m->n_nodes, (size_t)LOOK_MAX); i++) {
                const struct ip *ip = &m->nodes[i];
                const struct ipam_range *r = missing[fam_index(ip->family)] ? pool_range_at(m, ip) : NULL;

                if (!r || !r->pool->flag || (!*q->share_key && hold_find(m, ip)))
                        continue;
                *ret = (struct ipam_refusal){ .reason = IPAM_IS_NODE, .ip = *ip, .pool = r->pool->def->name };
                return true;
        }
        return false;
}
