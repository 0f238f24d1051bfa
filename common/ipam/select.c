/* SPDX-License-Identifier: Apache-2.0 */
/* Implements ipam_allocate(): selects the addresses for a Service, or collects the reasons why none is
 * available. Pure: no I/O, clock or logging.
 *
 * During a call, ipam_pool.marked is set on the pools that may serve the request. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/fnv.h"
#include "common/ipam/internal.h"

struct selection {
        struct ipam *m;
        const struct request *q;
        struct ipam_svc *svc; /* NULL if the Service is not registered yet. */
        /* Share group of the request; NULL if it has no sharing key or no Service has the same keys. */
        struct ipam_share_group *group;
        struct ipam_rejection_list *rejections;
        bool missing[2]; /* Families that still need an address. */
        /* The allocation that the Service keeps, if it already has one of its families. */
        struct ipam_alloc *kept;
        /* Allocation is postponed, because the owners of orphaned addresses may need the free addresses. */
        bool deferred[2];
};

enum pool_tier { TIER_PINNED = 1, TIER_UNPINNED = 2, TIER_ANY = TIER_PINNED | TIER_UNPINNED };

static enum ipam_reason pool_reason(const struct selection *k, const struct ipam_pool *p)
{
        enum ipam_reason r;

        if (p->error)
                return IPAM_INVALID_POOL;
        r = ipam_pool_check_allowed(p, k->q);
        if (!r && !*k->q->pool && !p->spec->auto_assign)
                r = IPAM_NO_AUTO_ASSIGN;
        return r;
}

static void mark_candidate_pools(struct selection *k)
{
        for (size_t i = 0; i < k->m->n_pools; i++) {
                struct ipam_pool *p = k->m->by_order[i];

                p->marked = (!*k->q->pool || strcmp(p->spec->name, k->q->pool) == 0) && !pool_reason(k, p);
        }
}

/* ---- candidate addresses from one pool ---- */

struct candidate {
        struct ipam_target target;
        bool is_shared; /* The address is already allocated to Services with the same sharing key. */
};

/* Finds the lowest address of @p that is allocated under the Service's sharing key and has no conflicting
 * port. */
static bool find_shared_candidate(
        const struct selection *k, struct ipam_pool *p, size_t f, struct candidate *o)
{
        const struct ipam_alloc *best = NULL;
        const struct ipam_svc *blocker;
        uint32_t port;

        for (struct ipam_alloc *h = k->group ? k->group->allocs : NULL; h; h = h->next)
                if (h->pool == p && ipam_family_index(h->ip.family) == f &&
                        (!best || ipam_ip_cmp(&h->ip, &best->ip) < 0) && !ipam_svc_slot_for(k->svc, h) &&
                        !ipam_pool_check_reserved(k->m, p, &h->ip) &&
                        !ipam_reserved_by_other(k->m, &h->ip, k->q->key) &&
                        !ipam_share_check(h, k->svc, k->group, k->q->ports, k->q->n_ports, &blocker, &port))
                        best = h;
        if (!best)
                return false;
        *o = (struct candidate){ { .ip = best->ip, .pool = p }, true };
        return true;
}

static bool owns_orphan(const struct ipam_svc *s)
{
        for (size_t i = 0; s && i < 2 && s->slot[i].alloc; i++)
                if (ipam_pool_is_orphan(s->slot[i].alloc->pool))
                        return true;
        return false;
}

static bool find_candidate(const struct selection *k, struct ipam_pool *p, size_t f, struct candidate *o)
{
        struct ip previous;

        if (k->svc && ipam_svc_previous_ip(k->svc, f, &previous) &&
                ipam_available_from_pool(k->m, k->svc, p, &previous)) {
                *o = (struct candidate){ { .ip = previous, .pool = p },
                        ipam_alloc_find(k->m, &previous) != NULL };
                return true;
        }
        if (find_shared_candidate(k, p, f, o))
                return true;
        *o = (struct candidate){ .target = { .pool = p } };
        /* Prefer the Service's own external IP, which its clients already use. */
        if (k->svc && ipam_own_external_ip(k->m, k->svc, p, f, &o->target.ip))
                return true;
        o->target.is_first_free = true;
        return ipam_free_ranges_first(p, f, &o->target.ip);
}

static bool is_in_tier(const struct ipam_pool *p, enum pool_tier tier)
{
        return p->marked && (tier & (p->spec->pinned ? TIER_PINNED : TIER_UNPINNED));
}

/* Returns the first shareable address in any pool of @tier, or else the first free address. */
static bool best_single(
        const struct selection *k, size_t f, enum pool_tier tier, bool shared_only, struct candidate *ret)
{
        struct candidate o;
        bool found = false;

        for (size_t i = 0; i < k->m->n_pools; i++) {
                struct ipam_pool *p = k->m->by_order[i];

                if (!is_in_tier(p, tier) || !find_candidate(k, p, f, &o) || (found && !o.is_shared) ||
                        (shared_only && !o.is_shared))
                        continue;
                *ret = o;
                found = true;
                if (o.is_shared || !k->group)
                        break;
        }
        return found;
}

/* Selects both families from a single pool. Picks the first pool with the most shareable addresses, and
 * requires at least @min_shared of them. */
static bool best_pair(const struct selection *k, enum pool_tier tier, int min_shared, struct candidate ret[2])
{
        struct candidate o[2];
        int best = min_shared - 1;

        for (size_t i = 0; i < k->m->n_pools; i++) {
                struct ipam_pool *p = k->m->by_order[i];

                if (!is_in_tier(p, tier) || !find_candidate(k, p, 0, &o[0]) ||
                        !find_candidate(k, p, 1, &o[1]) || o[0].is_shared + o[1].is_shared <= best)
                        continue;
                memcpy(ret, o, sizeof(o));
                best = o[0].is_shared + o[1].is_shared;
                if (best == 2 || !k->group)
                        break;
        }
        return best >= min_shared;
}

/* ---- dual-stack selection ---- */

/* Selects an address of each family. @has says which entries of @o were filled. */
static void choose_both(const struct selection *k, struct candidate o[2], bool has[2])
{
        static const enum pool_tier prefer[] = { TIER_PINNED, TIER_UNPINNED };
        bool require = k->q->policy == SERVICE_REQUIRE_DUAL_STACK;

        has[0] = has[1] = true;
        if (k->group) {
                /* Prefer addresses of Services with the same sharing key, provided that both families are
                 * served. */
                if (best_pair(k, TIER_ANY, 2, o))
                        return;
                if (best_single(k, 0, TIER_ANY, true, &o[0]) && best_single(k, 1, TIER_ANY, true, &o[1]))
                        return;
                if (best_pair(k, TIER_ANY, 1, o))
                        return;
        }
        if (require) {
                if (best_pair(k, TIER_ANY, 0, o))
                        return;
                has[0] = best_single(k, 0, TIER_ANY, false, &o[0]);
                has[1] = best_single(k, 1, TIER_ANY, false, &o[1]);
                return;
        }
        for (size_t i = 0; i < ARRAY_LEN(prefer); i++) {
                has[0] = has[1] = true;
                if (best_pair(k, prefer[i], 0, o))
                        return;
                has[0] = best_single(k, 0, prefer[i], false, &o[0]);
                has[1] = best_single(k, 1, prefer[i], false, &o[1]);
                if (!has[0] && !has[1])
                        continue;
                for (size_t f = 0; f < 2; f++)
                        if (!has[f])
                                has[f] = best_single(k, f, TIER_ANY, false, &o[f]);
                return;
        }
}

/* Selects the address of one family, preferably from the pool of the address that the Service keeps. */
static bool choose_one(const struct selection *k, size_t f, struct candidate *o)
{
        struct ipam_pool *p = k->kept ? k->kept->pool : NULL;

        if (p && !p->error && find_candidate(k, p, f, o))
                return true;
        return best_single(k, f, TIER_ANY, false, o);
}

/* ---- collecting rejections ---- */

static enum ipam_reason family_reason(const struct selection *k, const struct ipam_pool *p, size_t f)
{
        struct u128 used = ipam_u128_add_sat(p->n_free[f], ipam_u128_of(p->n_assigned[f]));

        if (p->free[f].root)
                return k->deferred[f] ? IPAM_REMAINDER_RESERVED : 0;
        if (!p->spec->has_family[f])
                return IPAM_NO_FAMILY;
        if (ipam_u128_cmp(p->spec->capacity[f], ipam_u128_of(0)) == 0)
                return IPAM_BUGGY_IP;
        return ipam_u128_cmp(used, p->spec->capacity[f]) < 0 ? IPAM_REMAINDER_RESERVED : IPAM_FULL;
}

static void add_pool_rejections(const struct selection *k, const struct ipam_pool *p)
{
        struct ipam_rejection r = { .pool = p->spec->name, .reason = pool_reason(k, p) };
        enum ipam_reason by_family[2] = { 0, 0 };

        if (k->kept && k->kept->pool == p && r.reason == IPAM_NO_AUTO_ASSIGN)
                r.reason = 0; /* The pool of the kept address is tried even without autoAssign. */
        if (r.reason) {
                ipam_rejections_add(k->rejections, &r);
                return;
        }
        for (size_t f = 0; f < 2; f++)
                by_family[f] = k->missing[f] ? family_reason(k, p, f) : 0;
        if (by_family[0] && by_family[0] == by_family[1]) {
                r.reason = by_family[0];
                ipam_rejections_add(k->rejections, &r);
                return;
        }
        for (size_t f = 0; f < 2; f++) {
                r.reason = by_family[f];
                r.family = ipam_family_at(f);
                if (r.reason)
                        ipam_rejections_add(k->rejections, &r);
        }
}

/* True if it is worth searching for a node address to mention. The search is slow in clusters with many
 * nodes. */
static bool node_hint_may_apply(const struct selection *k)
{
        bool may = *k->q->share_key;

        for (size_t i = 0; k->rejections && i < k->rejections->n; i++)
                may |= k->rejections->v[i].reason == IPAM_REMAINDER_RESERVED;
        return may;
}

static void add_rejections(const struct selection *k, struct ipam_need *need)
{
        struct ipam_rejection hint;

        if (k->m->n_pools == 0) {
                ipam_rejections_add(k->rejections, &(struct ipam_rejection){ .reason = IPAM_NO_POOLS });
        } else if (*k->q->pool) {
                const struct ipam_pool *p = ipam_pool_find(k->m, k->q->pool);

                if (p)
                        add_pool_rejections(k, p);
                else
                        ipam_rejections_add(k->rejections,
                                &(struct ipam_rejection){ .reason = IPAM_NO_SUCH_POOL, .pool = k->q->pool });
        } else {
                for (size_t i = 0; i < k->m->n_pools; i++)
                        add_pool_rejections(k, k->m->by_order[i]);
        }
        if (ipam_hint_shared_ip(k->m, k->q, k->svc, k->missing, &hint) ||
                ipam_hint_reserved_ip(k->m, k->q->key, k->missing, &hint) ||
                (node_hint_may_apply(k) && ipam_hint_node_ip(k->m, k->q, k->missing, &hint))) {
                ipam_rejections_add_hint(k->rejections, &hint);
                need->hint_ip = hint.ip;
        }
}

static int error_code_of(const struct ipam_rejection_list *w)
{
        static const struct {
                enum ipam_reason from, to;
                int code;
        } codes[] = {
                /* The first matching row wins. */
                { IPAM_FULL, IPAM_NO_FAMILY, ERR_FULL },
                { IPAM_REMAINDER_RESERVED, IPAM_REMAINDER_RESERVED, ERR_FULL },
                { IPAM_IN_USE, IPAM_PORT_TAKEN, ERR_CONFLICT },
                { IPAM_NO_SUCH_POOL, IPAM_NOT_COVERED, ERR_MISSING },
                { IPAM_BUGGY_IP, IPAM_IN_OTHER_STATUS, ERR_FULL },
                { IPAM_NO_POOLS, IPAM_NO_POOLS, ERR_MISSING },
        };

        for (size_t i = 0; i < ARRAY_LEN(codes); i++)
                for (size_t j = 0; j < w->n; j++)
                        if (w->v[j].reason >= codes[i].from && w->v[j].reason <= codes[i].to)
                                return codes[i].code;
        return ERR_REJECTED;
}

/* ---- requests for specific addresses ---- */

static struct ipam_pool *invalid_pool_at(const struct ipam *m, const struct ip *ip)
{
        for (size_t i = 0; i < m->n_pools; i++) {
                struct ipam_pool *p = m->by_name[i];

                if (p->error &&
                        (ipam_spec_covers(p->spec, ip) ||
                                (p->last_valid_spec && ipam_spec_covers(p->last_valid_spec, ip))))
                        return p;
        }
        return NULL;
}

static enum ipam_reason check_address(
        struct selection *k, const struct ip *ip, struct ipam_target *to, struct ipam_rejection *rejection)
{
        const struct ipam_range *r = ipam_range_at(k->m, ip);
        struct ipam_alloc *h = ipam_alloc_find(k->m, ip);
        struct ipam_svc *s = k->svc;
        const struct ipam_svc *blocker = NULL;
        const struct ipam_reservation *reservation =
                ipam_reserved_for_ports(k->m, ip, k->q->key, k->q->ports, k->q->n_ports);
        enum ipam_reason reason;
        bool is_owner = ipam_svc_slot_for(s, h) != NULL;

        *rejection = (struct ipam_rejection){ .ip = *ip };
        *to = (struct ipam_target){ .ip = *ip,
                .pool = is_owner ? h->pool
                        : r      ? r->pool
                                 : invalid_pool_at(k->m, ip) };
        if (!to->pool) {
                rejection->pool = ipam_pool_nearest(k->m, ip);
                return IPAM_NOT_COVERED;
        }
        rejection->pool = to->pool->spec->name;
        if (*k->q->pool && strcmp(rejection->pool, k->q->pool) != 0) {
                rejection->other = k->q->pool;
                return IPAM_OTHER_POOL;
        }
        if (is_owner)
                return 0;
        if (to->pool->error)
                return IPAM_INVALID_POOL;
        if (to->pool->spec->avoid_buggy && ip_is_buggy(ip))
                return IPAM_BUGGY_IP;
        reason = ipam_pool_check_allowed(to->pool, k->q);
        if (!reason)
                reason = ipam_pool_check_reserved(k->m, to->pool, ip);
        if (!reason && h && h->reuse_at_ms > 0 && h->last_owner_hash != fnv_text(FNV_BASIS, k->q->key))
                reason = IPAM_IN_REUSE_DELAY;
        if (!reason && h)
                reason = ipam_share_check_request(k->m, h, s, k->q, &blocker, &rejection->port);
        if (blocker)
                rejection->other = blocker->key;
        if (reason || !reservation)
                return reason;
        rejection->other = reservation->key;
        return ipam_reservation_reason(reservation);
}

/* True if the rejection can end when another Service releases something. All other rejections end only with a
 * configuration change. */
static bool may_clear_on_release(enum ipam_reason r)
{
        return r == IPAM_IN_USE || r == IPAM_KEY_DIFFERS || r == IPAM_BACKEND_DIFFERS ||
                r == IPAM_PORT_TAKEN || (r >= IPAM_NODE_IP && r <= IPAM_IN_OTHER_STATUS);
}

static int allocate_addresses(struct selection *k, struct ipam_need *need, struct ipam_target *to, size_t *n)
{
        struct ip blocked_ip = { .family = IP_NONE };
        bool can_wait = true;
        struct ipam_rejection rejection;

        if (*k->q->pool && !ipam_pool_find(k->m, k->q->pool)) {
                ipam_rejections_add(k->rejections,
                        &(struct ipam_rejection){ .reason = IPAM_NO_SUCH_POOL, .pool = k->q->pool });
                return ERR_MISSING;
        }
        for (size_t i = 0; i < k->q->n_ips; i++) {
                rejection.reason = check_address(k, &k->q->ips[i], &to[i], &rejection);
                if (!rejection.reason)
                        continue;
                ipam_rejections_add(k->rejections, &rejection);
                if (may_clear_on_release(rejection.reason))
                        blocked_ip = rejection.ip;
                else
                        can_wait = false;
        }
        *n = k->q->n_ips;
        if (k->rejections->n == 0)
                return 0;
        if (can_wait) {
                memcpy(need->ips, k->q->ips, sizeof(need->ips));
                need->n_ips = (uint8_t)k->q->n_ips;
        } else {
                need->hint_ip = blocked_ip;
        }
        return error_code_of(k->rejections);
}

/* ---- requests for any address, optionally from a specific pool ---- */

/* Stores in @to, in their current order, the Service's addresses that satisfy the request, and marks the
 * other families as missing. While the Service owns an orphaned address, its pool may be about to return, so
 * a requested pool does not make the Service give up any address. */
static size_t find_missing(struct selection *k, struct ipam_target *to)
{
        bool any_pool = !*k->q->pool || owns_orphan(k->svc);
        size_t n = 0;

        k->missing[0] = k->q->want4;
        k->missing[1] = k->q->want6;
        for (size_t i = 0; i < 2; i++) {
                struct ipam_alloc *h = k->svc ? k->svc->slot[i].alloc : NULL;

                if (!h || !k->missing[ipam_family_index(h->ip.family)])
                        continue;
                if (!any_pool && strcmp(h->pool->spec->name, k->q->pool) != 0)
                        continue;
                to[n++] = (struct ipam_target){ .ip = h->ip, .pool = h->pool };
                k->missing[ipam_family_index(h->ip.family)] = false;
                k->kept = h;
        }
        return n;
}

/* Fills in @need, and leaves only those pools marked in which a released address would help. */
static void wait_for_pools(const struct selection *k, struct ipam_need *need)
{
        for (size_t i = 0; i < k->m->n_pools; i++) {
                struct ipam_pool *p = k->m->by_order[i];
                bool is_candidate = p->marked || (k->kept && k->kept->pool == p && !p->error && !*k->q->pool);

                p->marked = is_candidate &&
                        ((k->missing[0] && p->spec->has_family[0]) ||
                                (k->missing[1] && p->spec->has_family[1]));
        }
        need->family[0] = k->missing[0];
        need->family[1] = k->missing[1];
        need->all_families = k->q->policy == SERVICE_REQUIRE_DUAL_STACK;
}

/* While addresses are orphaned, a Service without an address may have to wait briefly. It waits if the owners
 * of the orphans may soon need the last free addresses of a pool, or if it would share an orphaned address.
 * It does not fall back to another pool, because that choice would be permanent. */
static bool must_defer(const struct selection *k, size_t f)
{
        struct u128 n = ipam_u128_of(k->m->orphan_pools ? ipam_orphan_count(k->m, f) : 0);

        if (!k->missing[f] || !k->m->orphan_pools || k->q->n_current > 0 || owns_orphan(k->svc))
                return false;
        for (const struct ipam_alloc *h = k->group ? k->group->allocs : NULL; h; h = h->next)
                if (ipam_family_index(h->ip.family) == f && ipam_pool_is_orphan(h->pool))
                        return true;
        for (size_t i = 0; i < k->m->n_pools; i++) {
                const struct ipam_pool *p = k->m->by_order[i];

                if (p->marked && p->free[f].root && ipam_u128_cmp(p->n_free[f], n) <= 0)
                        return true;
        }
        return false;
}

static int allocate_any(struct selection *k, struct ipam_need *need, struct ipam_target *to, size_t *n)
{
        struct candidate o[2];
        bool has[2] = { false, false }, enough;
        size_t first = k->q->primary == IP_V6;

        *n = find_missing(k, to);
        if (!k->missing[0] && !k->missing[1])
                return 0;
        if (k->q->want4 && k->q->want6 && k->q->policy == SERVICE_SINGLE_STACK) {
                ipam_rejections_add(
                        k->rejections, &(struct ipam_rejection){ .reason = IPAM_SINGLE_STACK_POLICY });
                return ERR_REJECTED;
        }
        mark_candidate_pools(k);
        for (size_t f = 0; f < 2; f++)
                k->deferred[f] = must_defer(k, f);
        if (k->deferred[0] || k->deferred[1]) {
                /* All waiting Services are retried when the grace period ends. */
                add_rejections(k, &(struct ipam_need){ .n_ips = 0 });
                return error_code_of(k->rejections);
        }
        if (k->missing[0] && k->missing[1])
                choose_both(k, o, has);
        else
                has[k->missing[1]] = choose_one(k, k->missing[1], &o[k->missing[1]]);
        for (size_t i = 0; i < 2; i++) { /* List the primary family first. */
                size_t f = i ? !first : first;

                if (has[f])
                        to[(*n)++] = o[f].target;
                k->missing[f] &= !has[f];
        }
        if (*n == 2 && has[first] && !has[!first]) {
                /* The new address is of the primary family, so move it to the front. */
                struct ipam_target kept = to[0];

                to[0] = to[1];
                to[1] = kept;
        }
        if (!k->missing[0] && !k->missing[1])
                return 0;
        enough = k->q->policy == SERVICE_PREFER_DUAL_STACK && *n > 0;
        add_rejections(k, need);
        if (!enough) /* Nothing is allocated, so recompute the missing families from the current addresses. */
                (void)find_missing(k, (struct ipam_target[2]){ 0 });
        wait_for_pools(k, need);
        return enough ? 0 : error_code_of(k->rejections);
}

int ipam_allocate(
        struct ipam *m, const struct request *q, uint64_t now_ms, struct ipam_rejection_list *rejections)
{
        CLEANUP(ipam_waiter_freep) struct ipam_waiter *waiter = NULL;
        struct ipam_rejection_list local;
        struct ipam_need need = { .n_ips = 0 };
        struct selection k = { .m = m,
                .q = q,
                .svc = ipam_svc_find(m, q->key),
                .group = ipam_group_find(m, q),
                .rejections = &local };
        struct ipam_target to[2];
        size_t n = 0;
        int r, set = 0;

        assert(q->error == REQUEST_OK);
        /* Leave the array uninitialized: it is large and usually not needed. */
        local.n = local.n_omitted = 0;
        r = q->n_ips > 0 ? allocate_addresses(&k, &need, to, &n) : allocate_any(&k, &need, to, &n);
        if (local.n > 0)
                set = ipam_waiter_new(&waiter, m, &need);
        if (set == 0 && (r == 0 || !k.svc))
                set = ipam_svc_assign(&k.svc, m, q, to, r == 0 ? n : 0, now_ms);
        if (set == 0 && r == ERR_CONFLICT)
                set = ipam_swap_try(m, k.svc, &need, now_ms);
        if (set < 0)
                return set;
        ipam_svc_clear_dirty(m, k.svc);
        if (set > 0) { /* A swap has satisfied the whole request. */
                local.n = local.n_omitted = 0;
                r = 0;
        }
        if (waiter && set == 0)
                ipam_wait_add(m, k.svc, TAKE(waiter));
        else
                ipam_wait_remove(m, k.svc);
        if (rejections) {
                memcpy(rejections->v, local.v, local.n * sizeof(local.v[0]));
                rejections->n = local.n;
                rejections->n_omitted = local.n_omitted;
        }
        return r;
}
