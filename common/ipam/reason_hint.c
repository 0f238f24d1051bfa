/* SPDX-License-Identifier: Apache-2.0 */
/* Finds a hint for a Service that got no free address: the shared address that it came closest to sharing and
 * the conflict there, a node or anycast address in the pool, or an address in its reuse delay. Also explains why a Service did not
 * get the address of its sharing key.
 * Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/ipam/internal.h"

/* Limits the search for the address that the user may have meant to this many addresses with the same sharing
 * key, and as many with other keys. */
constexpr int SCAN_MAX = 1000;

struct hint_search {
        const struct ipam *m;
        const struct request *q;
        const struct ipam_svc *self;
        const bool *missing;
        size_t n_remaining; /* Number of addresses that may still be examined. */
        size_t best_score; /* Score of @best; 0 if nothing was found. */
        struct ipam_rejection *best;
};

static size_t common_prefix_len(const char *a, const char *b)
{
        size_t n = 0;

        while (a[n] && a[n] == b[n])
                n++;
        return n;
}

/* Scores a candidate address. The same sharing key and traffic policy scores highest, then the same sharing
 * key alone, then the key with the longest common prefix. */
static size_t match_score(
        const struct hint_search *search, const struct ipam_alloc *alloc, enum ipam_reason r)
{
        if (r == IPAM_PORT_TAKEN)
                return SIZE_MAX;
        return r == IPAM_BACKEND_DIFFERS
                ? SIZE_MAX - 1
                : 1 + common_prefix_len(search->q->share_key, alloc->group->share_key);
}

static void scan_group(struct hint_search *search, const struct ipam_share_group *g)
{
        for (const struct ipam_alloc *alloc = g->allocs; alloc && search->n_remaining > 0;
                alloc = alloc->next, search->n_remaining--) {
                struct ipam_rejection r = { .ip = alloc->ip };
                const struct ipam_svc *blocker;
                size_t score;

                if (!alloc->pool->marked || !search->missing[ipam_family_index(alloc->ip.family)] ||
                        ipam_pool_check_reserved(search->m, alloc->pool, &alloc->ip) ||
                        ipam_reserved_by_other(search->m, &alloc->ip, search->q->key))
                        continue;
                r.reason = ipam_share_check_request(
                        search->m, alloc, search->self, search->q, &blocker, &r.port);
                if (!r.reason)
                        continue;
                score = match_score(search, alloc, r.reason);
                if (score < search->best_score ||
                        (score == search->best_score && ipam_ip_cmp(&alloc->ip, &search->best->ip) > 0))
                        continue;
                r.pool = alloc->pool->spec->name;
                r.other = blocker->key;
                search->best_score = score;
                *search->best = r;
        }
}

bool ipam_hint_shared_ip(const struct ipam *m, const struct request *q, const struct ipam_svc *self,
        const bool missing[2], struct ipam_rejection *ret)
{
        struct hint_search search = {
                .m = m, .q = q, .self = self, .missing = missing, .n_remaining = SCAN_MAX, .best = ret
        };

        if (!*q->share_key)
                return false;
        for (struct tree_node *n = ipam_group_first(m, q->share_key); n; n = tree_next(n)) {
                const struct ipam_share_group *g = container_of(n, struct ipam_share_group, by_key);

                if (strcmp(g->share_key, q->share_key) != 0)
                        break;
                scan_group(&search, g);
        }
        search.n_remaining = search.best_score > 0 ? 0 : SCAN_MAX;
        for (struct tree_node *n = tree_first(&m->groups); n && search.n_remaining > 0; n = tree_next(n))
                scan_group(&search, container_of(n, struct ipam_share_group, by_key));
        return search.best_score > 0;
}

/* True if automatic selection could have given the Service of @q an address of @p instead of one of @own. */
static bool is_alternative_pool(
        const struct ipam_pool *p, const struct ipam_pool *own, const struct request *q)
{
        if (p == own)
                return true;
        if (*q->pool)
                return false;
        return p->spec->auto_assign && !ipam_pool_check_allowed(p, q);
}

static bool find_unshared_in_group(
        struct hint_search *search, const struct ipam_share_group *g, const struct ipam_alloc *own)
{
        for (const struct ipam_alloc *alloc = g->allocs; alloc && search->n_remaining > 0;
                alloc = alloc->next, search->n_remaining--) {
                const bool is_alternative = alloc->ip.family == own->ip.family &&
                        is_alternative_pool(alloc->pool, own->pool, search->q);
                struct ipam_rejection r = { .ip = alloc->ip, .pool = alloc->pool->spec->name };
                const struct ipam_svc *blocker;

                if (!is_alternative)
                        continue;
                r.reason = ipam_share_check_request(
                        search->m, alloc, search->self, search->q, &blocker, &r.port);
                if (!r.reason)
                        continue;
                r.other = blocker->key;
                *search->best = r;
                return true;
        }
        return false;
}

bool ipam_explain_unshared(
        const struct ipam *m, const struct request *q, const struct ip *ip, struct ipam_rejection *ret)
{
        struct hint_search search = { .m = m, .q = q, .n_remaining = SCAN_MAX, .best = ret };
        const struct ipam_alloc *own;

        if (!*q->share_key)
                return false;
        own = ipam_alloc_find(m, ip);
        if (own->owners->next)
                return false;
        search.self = own->owners->svc;
        for (struct tree_node *n = ipam_group_first(m, q->share_key); n && search.n_remaining > 0;
                n = tree_next(n)) {
                const struct ipam_share_group *g = container_of(n, struct ipam_share_group, by_key);

                if (strcmp(g->share_key, q->share_key) != 0)
                        return false;
                if (find_unshared_in_group(&search, g, own))
                        return true;
        }
        return false;
}

bool ipam_hint_node_ip(
        const struct ipam *m, const struct request *q, const bool missing[2], struct ipam_rejection *ret)
{
        for (size_t i = 0; i < MIN(m->n_nodes, (size_t)SCAN_MAX); i++) {
                const struct ip *ip = &m->nodes[i];
                const struct ipam_range *r =
                        missing[ipam_family_index(ip->family)] ? ipam_range_at(m, ip) : nullptr;
                const bool is_withheld = r && r->pool->marked &&
                        !r->pool->has_only_node_ips[ipam_family_index(ip->family)] &&
                        (*q->share_key || !ipam_alloc_find(m, ip));

                if (!is_withheld)
                        continue;
                *ret = (struct ipam_rejection){
                        .reason = IPAM_NODE_IP, .ip = *ip, .pool = r->pool->spec->name
                };
                return true;
        }
        return false;
}

bool ipam_hint_anycast_ip(const struct ipam *m, const bool missing[2], struct ipam_rejection *ret)
{
        const size_t n = missing[1] ? MIN(m->n_anycast_ips, (size_t)SCAN_MAX) : 0;

        for (size_t i = 0; i < n; i++) {
                const struct ip *ip = &m->anycast_ips[i];
                const struct ipam_range *r = ipam_range_at(m, ip);
                const bool is_withheld = r && r->pool->marked && !ipam_alloc_find(m, ip);

                if (!is_withheld)
                        continue;
                *ret = (struct ipam_rejection){
                        .reason = IPAM_ANYCAST, .ip = *ip, .pool = r->pool->spec->name
                };
                return true;
        }
        return false;
}

/* True if @list says that the pool of @alloc has only reserved addresses of that family left. */
static bool has_only_reserved_left(const struct ipam_rejection_list *list, const struct ipam_alloc *alloc)
{
        for (const struct ipam_rejection *r = list->v; r < list->v + list->n; r++) {
                const bool is_of_family = r->family == IP_NONE || r->family == alloc->ip.family;
                const bool matches = r->reason == IPAM_REMAINDER_RESERVED && is_of_family &&
                        strcmp(r->pool, alloc->pool->spec->name) == 0;

                if (matches)
                        return true;
        }
        return false;
}

bool ipam_hint_reuse_delay(const struct ipam *m, const struct request *q,
        const struct ipam_rejection_list *list, struct ipam_rejection *ret)
{
        size_t n_remaining = SCAN_MAX;

        for (const struct ipam_alloc *alloc = m->reuse_queue; alloc && n_remaining > 0;
                alloc = alloc->next, n_remaining--) {
                const bool would_help = has_only_reserved_left(list, alloc) &&
                        !ipam_pool_check_reserved(m, alloc->pool, &alloc->ip) &&
                        !ipam_reserved_by_other(m, &alloc->ip, q->key);

                if (!would_help)
                        continue;
                *ret = (struct ipam_rejection){
                        .reason = IPAM_IN_REUSE_DELAY, .ip = alloc->ip, .pool = alloc->pool->spec->name
                };
                return true;
        }
        return false;
}
