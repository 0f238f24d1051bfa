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

struct pick {
        struct ipam *m;
        const struct request *q;
        struct ipam_svc *svc; /* NULL if the Service is not registered yet. */
        /* Share group of the request; NULL if it has no sharing key or no Service has the same keys. */
        struct ipam_group *group;
        struct ipam_why *why;
        bool missing[2]; /* Families that still need an address. */
        /* The allocation that the Service keeps, if it already has one of its families. */
        struct ipam_hold *have;
        /* Allocation is postponed, because the owners of orphaned addresses may need the free addresses. */
        bool too_soon[2];
};

enum tier { PINNED = 1, UNPINNED = 2, ANY = PINNED | UNPINNED };

static enum ipam_reason pool_reason(const struct pick *k, const struct ipam_pool *p)
{
        enum ipam_reason r;

        if (p->error)
                return IPAM_BAD_POOL;
        r = pool_refuses(p, k->q);
        if (!r && !*k->q->pool && !p->def->auto_assign)
                r = IPAM_NOT_AUTO;
        return r;
}

static void flag_pools(struct pick *k)
{
        for (size_t i = 0; i < k->m->n_pools; i++) {
                struct ipam_pool *p = k->m->by_order[i];

                p->flag = (!*k->q->pool || strcmp(p->def->name, k->q->pool) == 0) && !pool_reason(k, p);
        }
}

/* ---- candidate addresses from one pool ---- */

struct offer {
        struct ipam_place place;
        bool joined; /* The address is already allocated to Services with the same sharing key. */
};

/* Finds the lowest address of @p that is allocated under the Service's sharing key and has no conflicting
 * port. */
static bool offer_joined(const struct pick *k, struct ipam_pool *p, size_t f, struct offer *o)
{
        const struct ipam_hold *best = NULL;
        const struct ipam_svc *who;
        uint32_t port;

        for (struct ipam_hold *h = k->group ? k->group->holds : NULL; h; h = h->next)
                if (h->pool == p && fam_index(h->ip.family) == f &&
                        (!best || ip_order(&h->ip, &best->ip) < 0) && !svc_slot_on(k->svc, h) &&
                        !pool_withholds(k->m, p, &h->ip) && !used_by(k->m, &h->ip, k->q->key) &&
                        !share_refuses(h, k->svc, k->group, k->q->ports, k->q->n_ports, &who, &port))
                        best = h;
        if (!best)
                return false;
        *o = (struct offer){ { .ip = best->ip, .pool = p }, true };
        return true;
}

static bool holds_orphan(const struct ipam_svc *s)
{
        for (size_t i = 0; s && i < 2 && s->slot[i].hold; i++)
                if (pool_is_former(s->slot[i].hold->pool))
                        return true;
        return false;
}

static bool offer(const struct pick *k, struct ipam_pool *p, size_t f, struct offer *o)
{
        struct ip last;

        if (k->svc && svc_last(k->svc, f, &last) && can_be_given(k->m, k->svc, p, &last)) {
                *o = (struct offer){ { .ip = last, .pool = p }, hold_find(k->m, &last) != NULL };
                return true;
        }
        if (offer_joined(k, p, f, o))
                return true;
        *o = (struct offer){ .place = { .pool = p } };
        /* Prefer the Service's own external IP, which its clients already use. */
        if (k->svc && used_own(k->m, k->svc, p, f, &o->place.ip))
                return true;
        o->place.is_first = true;
        return space_first(p, f, &o->place.ip);
}

static bool is_in_tier(const struct ipam_pool *p, enum tier tier)
{
        return p->flag && (tier & (p->def->pinned ? PINNED : UNPINNED));
}

/* Returns the first shareable address in any pool of @tier, or else the first free address. */
static bool best_one(const struct pick *k, size_t f, enum tier tier, bool joined_only, struct offer *ret)
{
        struct offer o;
        bool found = false;

        for (size_t i = 0; i < k->m->n_pools; i++) {
                struct ipam_pool *p = k->m->by_order[i];

                if (!is_in_tier(p, tier) || !offer(k, p, f, &o) || (found && !o.joined) ||
                        (joined_only && !o.joined))
                        continue;
                *ret = o;
                found = true;
                if (o.joined || !k->group)
                        break;
        }
        return found;
}

/* Selects both families from a single pool. Picks the first pool with the most shareable addresses, and
 * requires at least @min_shared of them. */
static bool best_pair(const struct pick *k, enum tier tier, int n_joined, struct offer ret[2])
{
        struct offer o[2];
        int best = n_joined - 1;

        for (size_t i = 0; i < k->m->n_pools; i++) {
                struct ipam_pool *p = k->m->by_order[i];

                if (!is_in_tier(p, tier) || !offer(k, p, 0, &o[0]) || !offer(k, p, 1, &o[1]) ||
                        o[0].joined + o[1].joined <= best)
                        continue;
                memcpy(ret, o, sizeof(o));
                best = o[0].joined + o[1].joined;
                if (best == 2 || !k->group)
                        break;
        }
        return best >= n_joined;
}

/* ---- dual-stack selection ---- */

/* Selects an address of each family. @has says which entries of @o were filled. */
static void choose_both(const struct pick *k, struct offer o[2], bool has[2])
{
        static const enum tier prefer[] = { PINNED, UNPINNED };
        bool require = k->q->policy == SERVICE_REQUIRE_DUAL_STACK;

        has[0] = has[1] = true;
        if (k->group) {
                /* Prefer addresses of Services with the same sharing key, provided that both families are
                 * served. */
                if (best_pair(k, ANY, 2, o))
                        return;
                if (best_one(k, 0, ANY, true, &o[0]) && best_one(k, 1, ANY, true, &o[1]))
                        return;
                if (best_pair(k, ANY, 1, o))
                        return;
        }
        if (require) {
                if (best_pair(k, ANY, 0, o))
                        return;
                has[0] = best_one(k, 0, ANY, false, &o[0]);
                has[1] = best_one(k, 1, ANY, false, &o[1]);
                return;
        }
        for (size_t i = 0; i < ARRAY_LEN(prefer); i++) {
                has[0] = has[1] = true;
                if (best_pair(k, prefer[i], 0, o))
                        return;
                has[0] = best_one(k, 0, prefer[i], false, &o[0]);
                has[1] = best_one(k, 1, prefer[i], false, &o[1]);
                if (!has[0] && !has[1])
                        continue;
                for (size_t f = 0; f < 2; f++)
                        if (!has[f])
                                has[f] = best_one(k, f, ANY, false, &o[f]);
                return;
        }
}

/* Selects the address of one family, preferably from the pool of the address that the Service keeps. */
static bool choose_one(const struct pick *k, size_t f, struct offer *o)
{
        struct ipam_pool *p = k->have ? k->have->pool : NULL;

        if (p && !p->error && offer(k, p, f, o))
                return true;
        return best_one(k, f, ANY, false, o);
}

/* ---- collecting rejections ---- */

static enum ipam_reason family_reason(const struct pick *k, const struct ipam_pool *p, size_t f)
{
        struct u128 used = u128_add_sat(p->n_free[f], u128_of(p->n_assigned[f]));

        if (p->free[f].root)
                return k->too_soon[f] ? IPAM_WITHHELD : 0;
        if (!p->def->has_family[f])
                return IPAM_NO_FAMILY;
        if (u128_cmp(p->def->capacity[f], u128_of(0)) == 0)
                return IPAM_BUGGY;
        return u128_cmp(used, p->def->capacity[f]) < 0 ? IPAM_WITHHELD : IPAM_FULL;
}

static void explain_pool(const struct pick *k, const struct ipam_pool *p)
{
        struct ipam_refusal r = { .pool = p->def->name, .reason = pool_reason(k, p) };
        enum ipam_reason by_family[2] = { 0, 0 };

        if (k->have && k->have->pool == p && r.reason == IPAM_NOT_AUTO)
                r.reason = 0; /* The pool of the kept address is tried even without autoAssign. */
        if (r.reason) {
                why_add(k->why, &r);
                return;
        }
        for (size_t f = 0; f < 2; f++)
                by_family[f] = k->missing[f] ? family_reason(k, p, f) : 0;
        if (by_family[0] && by_family[0] == by_family[1]) {
                r.reason = by_family[0];
                why_add(k->why, &r);
                return;
        }
        for (size_t f = 0; f < 2; f++) {
                r.reason = by_family[f];
                r.family = fam_of(f);
                if (r.reason)
                        why_add(k->why, &r);
        }
}

/* True if it is worth searching for a node address to mention. The search is slow in clusters with many
 * nodes. */
static bool may_be_nodes(const struct pick *k)
{
        bool may = *k->q->share_key;

        for (size_t i = 0; k->why && i < k->why->n; i++)
                may |= k->why->v[i].reason == IPAM_WITHHELD;
        return may;
}

static void explain(const struct pick *k, struct ipam_need *need)
{
        struct ipam_refusal near;

        if (k->m->n_pools == 0) {
                why_add(k->why, &(struct ipam_refusal){ .reason = IPAM_NO_POOLS });
        } else if (*k->q->pool) {
                const struct ipam_pool *p = pool_find(k->m, k->q->pool);

                if (p)
                        explain_pool(k, p);
                else
                        why_add(k->why,
                                &(struct ipam_refusal){ .reason = IPAM_NO_SUCH_POOL, .pool = k->q->pool });
        } else {
                for (size_t i = 0; i < k->m->n_pools; i++)
                        explain_pool(k, k->m->by_order[i]);
        }
        if (near_miss(k->m, k->q, k->svc, k->missing, &near) ||
                used_near(k->m, k->q->key, k->missing, &near) ||
                (may_be_nodes(k) && near_node(k->m, k->q, k->missing, &near))) {
                why_add_second(k->why, &near);
                need->near = near.ip;
        }
}

static int code_of(const struct ipam_why *w)
{
        static const struct {
                enum ipam_reason from, to;
                int code;
        } codes[] = {
                /* The first matching row wins. */
                { IPAM_FULL, IPAM_NO_FAMILY, ERR_FULL },
                { IPAM_WITHHELD, IPAM_WITHHELD, ERR_FULL },
                { IPAM_HELD, IPAM_PORT_TAKEN, ERR_CONFLICT },
                { IPAM_NO_SUCH_POOL, IPAM_NOT_COVERED, ERR_MISSING },
                { IPAM_BUGGY, IPAM_IS_SHOWN, ERR_FULL },
                { IPAM_NO_POOLS, IPAM_NO_POOLS, ERR_MISSING },
        };

        for (size_t i = 0; i < ARRAY_LEN(codes); i++)
                for (size_t j = 0; j < w->n; j++)
                        if (w->v[j].reason >= codes[i].from && w->v[j].reason <= codes[i].to)
                                return codes[i].code;
        return ERR_REJECTED;
}

/* ---- requests for specific addresses ---- */

static struct ipam_pool *bad_pool_at(const struct ipam *m, const struct ip *ip)
{
        for (size_t i = 0; i < m->n_pools; i++) {
                struct ipam_pool *p = m->by_name[i];

                if (p->error && (def_covers(p->def, ip) || (p->last && def_covers(p->last, ip))))
                        return p;
        }
        return NULL;
}

static enum ipam_reason check_address(
        struct pick *k, const struct ip *ip, struct ipam_place *to, struct ipam_refusal *why)
{
        const struct ipam_range *r = pool_range_at(k->m, ip);
        struct ipam_hold *h = hold_find(k->m, ip);
        struct ipam_svc *s = k->svc;
        const struct ipam_svc *who = NULL;
        const struct ipam_user *user = used_by_port(k->m, ip, k->q->key, k->q->ports, k->q->n_ports);
        enum ipam_reason reason;
        bool mine = svc_slot_on(s, h) != NULL;

        *why = (struct ipam_refusal){ .ip = *ip };
        *to = (struct ipam_place){ .ip = *ip, .pool = mine ? h->pool : r ? r->pool : bad_pool_at(k->m, ip) };
        if (!to->pool) {
                why->pool = pool_nearest(k->m, ip);
                return IPAM_NOT_COVERED;
        }
        why->pool = to->pool->def->name;
        if (*k->q->pool && strcmp(why->pool, k->q->pool) != 0) {
                why->other = k->q->pool;
                return IPAM_OTHER_POOL;
        }
        if (mine)
                return 0;
        if (to->pool->error)
                return IPAM_BAD_POOL;
        if (to->pool->def->avoid_buggy && ip_is_buggy(ip))
                return IPAM_BUGGY;
        reason = pool_refuses(to->pool, k->q);
        if (!reason)
                reason = pool_withholds(k->m, to->pool, ip);
        if (!reason && h && h->until_ms > 0 && h->last_user != fnv_text(FNV_BASIS, k->q->key))
                reason = IPAM_IS_COOLING;
        if (!reason && h)
                reason = share_refuses_request(k->m, h, s, k->q, &who, &why->port);
        if (who)
                why->other = who->key;
        if (reason || !user)
                return reason;
        why->other = user->key;
        return used_reason(user);
}

/* True if the rejection can end when another Service releases something. All other rejections end only with a
 * configuration change. */
static bool is_freeable(enum ipam_reason r)
{
        return r == IPAM_HELD || r == IPAM_KEY_DIFFERS || r == IPAM_BACKEND_DIFFERS || r == IPAM_PORT_TAKEN ||
                (r >= IPAM_IS_NODE && r <= IPAM_IS_SHOWN);
}

static int allocate_addresses(struct pick *k, struct ipam_need *need, struct ipam_place *to, size_t *n)
{
        struct ip freeable = { .family = IP_NONE };
        bool waits = true;
        struct ipam_refusal refusal;

        if (*k->q->pool && !pool_find(k->m, k->q->pool)) {
                why_add(k->why, &(struct ipam_refusal){ .reason = IPAM_NO_SUCH_POOL, .pool = k->q->pool });
                return ERR_MISSING;
        }
        for (size_t i = 0; i < k->q->n_ips; i++) {
                refusal.reason = check_address(k, &k->q->ips[i], &to[i], &refusal);
                if (!refusal.reason)
                        continue;
                why_add(k->why, &refusal);
                if (is_freeable(refusal.reason))
                        freeable = refusal.ip;
                else
                        waits = false;
        }
        *n = k->q->n_ips;
        if (k->why->n == 0)
                return 0;
        if (waits) {
                memcpy(need->ips, k->q->ips, sizeof(need->ips));
                need->n_ips = (uint8_t)k->q->n_ips;
        } else {
                need->near = freeable;
        }
        return code_of(k->why);
}

/* ---- requests for any address, optionally from a specific pool ---- */

/* Stores in @to, in their current order, the Service's addresses that satisfy the request, and marks the
 * other families as missing. While the Service owns an orphaned address, its pool may be about to return, so
 * a requested pool does not make the Service give up any address. */
static size_t find_missing(struct pick *k, struct ipam_place *to)
{
        bool any_pool = !*k->q->pool || holds_orphan(k->svc);
        size_t n = 0;

        k->missing[0] = k->q->want4;
        k->missing[1] = k->q->want6;
        for (size_t i = 0; i < 2; i++) {
                struct ipam_hold *h = k->svc ? k->svc->slot[i].hold : NULL;

                if (!h || !k->missing[fam_index(h->ip.family)])
                        continue;
                if (!any_pool && strcmp(h->pool->def->name, k->q->pool) != 0)
                        continue;
                to[n++] = (struct ipam_place){ .ip = h->ip, .pool = h->pool };
                k->missing[fam_index(h->ip.family)] = false;
                k->have = h;
        }
        return n;
}

/* Fills in @need, and leaves only those pools marked in which a released address would help. */
static void wait_for_pools(const struct pick *k, struct ipam_need *need)
{
        for (size_t i = 0; i < k->m->n_pools; i++) {
                struct ipam_pool *p = k->m->by_order[i];
                bool is_asked = p->flag || (k->have && k->have->pool == p && !p->error && !*k->q->pool);

                p->flag = is_asked &&
                        ((k->missing[0] && p->def->has_family[0]) ||
                                (k->missing[1] && p->def->has_family[1]));
        }
        need->family[0] = k->missing[0];
        need->family[1] = k->missing[1];
        need->all = k->q->policy == SERVICE_REQUIRE_DUAL_STACK;
}

/* While addresses are orphaned, a Service without an address may have to wait briefly. It waits if the owners
 * of the orphans may soon need the last free addresses of a pool, or if it would share an orphaned address.
 * It does not fall back to another pool, because that choice would be permanent. */
static bool is_too_soon(const struct pick *k, size_t f)
{
        struct u128 n = u128_of(k->m->former ? former_n_held(k->m, f) : 0);

        if (!k->missing[f] || !k->m->former || k->q->n_current > 0 || holds_orphan(k->svc))
                return false;
        for (const struct ipam_hold *h = k->group ? k->group->holds : NULL; h; h = h->next)
                if (fam_index(h->ip.family) == f && pool_is_former(h->pool))
                        return true;
        for (size_t i = 0; i < k->m->n_pools; i++) {
                const struct ipam_pool *p = k->m->by_order[i];

                if (p->flag && p->free[f].root && u128_cmp(p->n_free[f], n) <= 0)
                        return true;
        }
        return false;
}

static int allocate_any(struct pick *k, struct ipam_need *need, struct ipam_place *to, size_t *n)
{
        struct offer o[2];
        bool has[2] = { false, false }, enough;
        size_t first = k->q->primary == IP_V6;

        *n = find_missing(k, to);
        if (!k->missing[0] && !k->missing[1])
                return 0;
        if (k->q->want4 && k->q->want6 && k->q->policy == SERVICE_SINGLE_STACK) {
                why_add(k->why, &(struct ipam_refusal){ .reason = IPAM_SINGLE_POLICY });
                return ERR_REJECTED;
        }
        flag_pools(k);
        for (size_t f = 0; f < 2; f++)
                k->too_soon[f] = is_too_soon(k, f);
        if (k->too_soon[0] || k->too_soon[1]) {
                /* All waiting Services are retried when the grace period ends. */
                explain(k, &(struct ipam_need){ .n_ips = 0 });
                return code_of(k->why);
        }
        if (k->missing[0] && k->missing[1])
                choose_both(k, o, has);
        else
                has[k->missing[1]] = choose_one(k, k->missing[1], &o[k->missing[1]]);
        for (size_t i = 0; i < 2; i++) { /* List the primary family first. */
                size_t f = i ? !first : first;

                if (has[f])
                        to[(*n)++] = o[f].place;
                k->missing[f] &= !has[f];
        }
        if (*n == 2 && has[first] && !has[!first]) {
                /* The new address is of the primary family, so move it to the front. */
                struct ipam_place kept = to[0];

                to[0] = to[1];
                to[1] = kept;
        }
        if (!k->missing[0] && !k->missing[1])
                return 0;
        enough = k->q->policy == SERVICE_PREFER_DUAL_STACK && *n > 0;
        explain(k, need);
        if (!enough) /* Nothing is allocated, so recompute the missing families from the current addresses. */
                (void)find_missing(k, (struct ipam_place[2]){ 0 });
        wait_for_pools(k, need);
        return enough ? 0 : code_of(k->why);
}

int ipam_allocate(struct ipam *m, const struct request *q, uint64_t now_ms, struct ipam_why *why)
{
        CLEANUP(wait_freep) struct ipam_wait *wait = NULL;
        struct ipam_why own;
        struct ipam_need need = { .n_ips = 0 };
        struct pick k = {
                .m = m, .q = q, .svc = svc_find(m, q->key), .group = group_find(m, q), .why = &own
        };
        struct ipam_place to[2];
        size_t n = 0;
        int r, set = 0;

        assert(q->fault == REQUEST_OK);
        own.n = own.n_more = 0; /* Leave the array uninitialized: it is large and usually not needed. */
        r = q->n_ips > 0 ? allocate_addresses(&k, &need, to, &n) : allocate_any(&k, &need, to, &n);
        if (own.n > 0)
                set = wait_new(&wait, m, &need);
        if (set == 0 && (r == 0 || !k.svc))
                set = svc_set(&k.svc, m, q, to, r == 0 ? n : 0, now_ms);
        if (set == 0 && r == ERR_CONFLICT)
                set = ring_exchange(m, k.svc, &need, now_ms);
        if (set < 0)
                return set;
        svc_untouch(m, k.svc);
        if (set > 0) { /* A swap has satisfied the whole request. */
                own.n = own.n_more = 0;
                r = 0;
        }
        if (wait && set == 0)
                wait_add(m, k.svc, TAKE(wait));
        else
                wait_remove(m, k.svc);
        if (why) {
                memcpy(why->v, own.v, own.n * sizeof(own.v[0]));
                why->n = own.n;
                why->n_more = own.n_more;
        }
        return r;
}
