/* SPDX-License-Identifier: Apache-2.0 */
/* pool_impact - finds the Services that would lose an address through a change to a pool, or could then reclaim a
 * former one. Pure: no I/O, clock or logging.
 *
 * The current addresses of each Service are claimed in two allocators. The first has the old pool. The second
 * has the updated pool, and the other pools that could then own a part of the old range. A Service that keeps
 * fewer addresses in the second allocator is named in an admission warning, or in the denial of protection.c. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/order.h"
#include "common/base/alloc.h"
#include "common/ipam/overlap.h"
#include "common/ipam/reclaim/target.h"
#include "controller/webhook/internal.h"

/* Maximum number of Services named in the warning, which is limited to 256 bytes. */
constexpr int NAMES_MAX = 4;

constexpr size_t HINTS_MAX = 4; /* Maximum number of warnings that name a command. */

enum pool_effect { POOL_TAKES_IP, POOL_TAKES_REPLACEMENT, POOL_ALLOWS_FORMER_IP, POOL_N_EFFECTS };

struct affected_services {
        struct buf names; /* Of the first NAMES_MAX. */
        size_t n;
};

struct pool_warning {
        enum pool_effect effect;
        int64_t lost_s; /* The change that `reclaim` would undo; 0 for POOL_TAKES_IP. */
        struct affected_services services;
};

struct pool_impact {
        const struct pool *old, *updated;
        struct pool_warning warnings[1 + HINTS_MAX]; /* The first is for POOL_TAKES_IP. */
        struct affected_services losing; /* Those of POOL_TAKES_IP and POOL_TAKES_REPLACEMENT together. */
        struct reclaim_period period;
        struct ipam *before, *after;
        struct ip_range *ranges; /* The ranges of the old pool, sorted and disjoint. */
        size_t n_ranges;
        const struct object **namespaces; /* Sorted by name. */
        const struct webhook_snapshot *snapshot;
        const struct service **services; /* Those that may be affected, oldest first. */
        size_t n_services;
};

static void pool_impact_fini(struct pool_impact *impact)
{
        for (size_t i = 0; i < ARRAY_LEN(impact->warnings); i++)
                buf_fini(&impact->warnings[i].services.names);
        buf_fini(&impact->losing.names);
        ipam_free(impact->before);
        ipam_free(impact->after);
        free(impact->services);
        free(impact->ranges);
        free(impact->namespaces);
}

static int compare_range_starts(const void *a, const void *b)
{
        return ip_cmp(&((const struct ip_range *)a)->first, &((const struct ip_range *)b)->first);
}

/* Copies, sorts and merges the ranges of the old pool to allow a binary search. A linear search would be
 * quadratic, because there may be as many Services as ranges. Merging is needed because the ranges of an
 * invalid pool may overlap. */
static void copy_ranges(struct pool_impact *impact, const struct pool *old)
{
        impact->ranges = xcalloc(old->n_ranges + 1, sizeof(*impact->ranges));
        if (old->n_ranges > 0)
                memcpy(impact->ranges, old->ranges, old->n_ranges * sizeof(*impact->ranges));
        if (old->n_ranges > 1)
                qsort(impact->ranges, old->n_ranges, sizeof(*impact->ranges), compare_range_starts);
        for (size_t i = 0; i < old->n_ranges; i++) {
                struct ip_range *previous = &impact->ranges[impact->n_ranges - (impact->n_ranges > 0)];

                if (impact->n_ranges == 0 || !ip_range_overlaps(previous, &impact->ranges[i]))
                        impact->ranges[impact->n_ranges++] = impact->ranges[i];
                else if (ip_cmp(&impact->ranges[i].last, &previous->last) > 0)
                        previous->last = impact->ranges[i].last;
        }
}

static int compare_ip_to_range(const void *ip, const void *range)
{
        const struct ip_range *r = range;

        return ip_cmp(ip, &r->first) < 0 ? -1 : ip_cmp(ip, &r->last) > 0;
}

static bool old_pool_contains(const struct pool_impact *impact, const struct ip *ip)
{
        return impact->n_ranges > 0 &&
                bsearch(ip, impact->ranges, impact->n_ranges, sizeof(*impact->ranges), compare_ip_to_range);
}

/* An invalid pool keeps its Services, although their addresses may be in none of its ranges. @from_pool is the Service's
 * annotation, which names the pool of its first address. */
static bool is_held_by_invalid_pool(const struct pool_impact *impact, const char *from_pool)
{
        return impact->old && impact->old->error && from_pool &&
                strcmp(from_pool, impact->old->meta.name) == 0;
}

static bool may_be_affected(const struct pool_impact *impact, const struct service *s)
{
        struct ip ip;

        if (!s->is_load_balancer || !service_class_matches(s, impact->snapshot->lb_class))
                return false;
        if (is_held_by_invalid_pool(impact, annotation_get(&s->meta, FROM_POOL_SUFFIX)))
                return true;
        for (size_t i = 0; i < s->n_ingress; i++)
                if (ip_parse(&ip, s->ingress[i].ip) == 0 && old_pool_contains(impact, &ip))
                        return true;
        return reclaim_has_loss(s, impact->period);
}

static int compare_by_age(const void *a, const void *b)
{
        return object_compare_age(
                &(*(const struct service *const *)a)->meta, &(*(const struct service *const *)b)->meta);
}

static void collect_services(struct pool_impact *impact)
{
        const struct webhook_object_list *all = &impact->snapshot->lists[WEBHOOK_SERVICES];

        for (size_t i = 0; i < all->n; i++)
                impact->n_services += may_be_affected(impact, service_of(all->v[i]));
        if (impact->n_services == 0)
                return;
        impact->services = xcalloc(impact->n_services, sizeof(*impact->services));
        impact->n_services = 0;
        for (size_t i = 0; i < all->n; i++)
                if (may_be_affected(impact, service_of(all->v[i])))
                        impact->services[impact->n_services++] = service_of(all->v[i]);
        qsort(impact->services, impact->n_services, sizeof(*impact->services), compare_by_age);
}

static int compare_name_to_object(const void *name, const void *o)
{
        return strcmp(name, (*(const struct object *const *)o)->name);
}

static const struct kv_list *namespace_labels(const struct pool_impact *impact, const char *ns)
{
        size_t n = impact->snapshot->lists[WEBHOOK_NAMESPACES].n;
        const struct object **o =
                n ? bsearch(ns, impact->namespaces, n, sizeof(*o), compare_name_to_object) : nullptr;

        return o ? &(*o)->labels : nullptr;
}

/* True if the Service requests the updated pool and no specific address. It then leaves an address that another pool
 * takes over. */
static bool follows_updated_pool(const struct pool_impact *impact, const struct request *q)
{
        return impact->updated && q->n_ips == 0 && strcmp(q->pool, impact->updated->meta.name) == 0;
}

/* Returns how many of @ips the Service has after the change. ipam_claim() alone is too lenient for that: as after a restart,
 * it assumes that an address outside all pools may belong to an invalid one. */
static size_t count_kept(
        const struct pool_impact *impact, const struct request *q, const struct ip *ips, size_t n)
{
        struct ipam_assignment claimed = {};
        size_t n_kept = 0;

        (void)ipam_claim(impact->after, q, ips, n, 0, nullptr);
        (void)ipam_get_assignment(impact->after, q->key, &claimed);
        for (size_t i = 0; i < claimed.n; i++) {
                const bool moves = follows_updated_pool(impact, q) && strcmp(claimed.pools[i], q->pool) != 0;

                n_kept += !moves && ipam_covers(impact->after, &claimed.ips[i]);
        }
        return n_kept;
}

static bool would_lose_address(const struct pool_impact *impact, const struct request *q)
{
        struct ip ips[2];
        size_t n = 0;

        assert(q->n_current <= ARRAY_LEN(ips));
        for (size_t i = 0; i < q->n_current; i++) {
                const bool is_from_old_pool = old_pool_contains(impact, &q->current[i]) ||
                        (i == 0 && is_held_by_invalid_pool(impact, q->current_pool));

                if (is_from_old_pool)
                        ips[n++] = q->current[i];
        }
        return count_kept(impact, q, ips, n) < ipam_claim(impact->before, q, ips, n, 0, nullptr);
}

/* Returns the time of the last loss that the change reverts, or 0. A Service that lacks the family gets its former IP by itself. */
static int64_t find_reverted_loss(const struct pool_impact *impact, const struct request *q)
{
        const struct former_ips l = reclaim_losses(q->former_message, impact->period);

        for (const struct former_ip *x = l.v; x < l.v + l.n; x++) {
                const bool has_family = request_find_family(q->current, q->n_current, x->ip.family);
                const bool becomes_allowed = has_family && reclaim_is_allowed(impact->after, q, &x->ip) &&
                        !reclaim_is_allowed(impact->before, q, &x->ip);

                if (becomes_allowed)
                        return x->lost_s;
        }
        return 0;
}

/* Returns the Services of the warning with the command for @lost_s, or nullptr if there are too many such
 * warnings. */
static struct affected_services *hint_for(struct pool_impact *impact, enum pool_effect effect, int64_t lost_s)
{
        for (struct pool_warning *w = impact->warnings + 1; w <= impact->warnings + HINTS_MAX; w++) {
                const bool fits = w->services.n == 0 || (w->effect == effect && w->lost_s == lost_s);

                if (!fits)
                        continue;
                w->effect = effect;
                w->lost_s = lost_s;
                return &w->services;
        }
        return nullptr;
}

static void add_affected(struct affected_services *affected, const struct service *s)
{
        const size_t i = affected->n++;

        if (i < NAMES_MAX)
                buf_addf(&affected->names, "%s%s/%s", i > 0 ? ", " : "", s->meta.ns, s->meta.name);
}

/* Appends the names, cut to @max_len bytes, and the number of the other Services. */
static void format_affected(struct buf *out, const struct affected_services *affected, int max_len)
{
        buf_addf(out, "%.*s", max_len, buf_str(&affected->names));
        if (affected->n > NAMES_MAX)
                buf_addf(out, " and %zu more", affected->n - NAMES_MAX);
}

static void find_effect(struct pool_impact *impact, const struct service *s)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        struct request q;

        request_init(&q, a, s, namespace_labels(impact, s->meta.ns));
        const bool loses = would_lose_address(impact, &q);
        const int64_t lost_s = find_reverted_loss(impact, &q);
        const enum pool_effect revert_effect = loses ? POOL_TAKES_REPLACEMENT : POOL_ALLOWS_FORMER_IP;
        struct affected_services *hint = lost_s ? hint_for(impact, revert_effect, lost_s) : nullptr;

        if (loses)
                add_affected(&impact->losing, s);
        if (hint)
                add_affected(hint, s);
        else if (loses)
                add_affected(&impact->warnings[0].services, s);
}

static void add_warning(struct webhook_review *review, const struct pool_warning *w)
{
        /* For one Service, for several, and for more than are named. */
        static const struct {
                const char *before, *after;
        } texts[POOL_N_EFFECTS][3] = {
                [POOL_TAKES_IP] = { { "releases the IP of Service", "it gets a new IP if one is free" },
                        { "releases the IPs of Services", "each gets a new IP if one is free" },
                        { "releases the IPs of Services", "they get new IPs if any are free" } },
                [POOL_TAKES_REPLACEMENT] = { { "releases the IP of Service",
                                                     "if it does not get its former IP back, run" },
                        { "releases the IPs of Services", "if one does not get its former IP back, run" },
                        { "releases the IPs of Services", "if one does not get its former IP back, run" } },
                [POOL_ALLOWS_FORMER_IP] = { { "allows the former IP of Service", "to give it back, run" },
                        { "allows the former IPs of Services", "to give them back, run" },
                        { "allows the former IPs of Services", "to give them back, run" } },
        };
        CLEANUP(buf_fini) struct buf names = {};
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        const size_t n = w->services.n, form = (size_t)(n > 1) + (n > NAMES_MAX);
        const char *command =
                w->lost_s ? arena_printf(a, " `%s`", former_ips_undo_command(a, "-A", w->lost_s)) : "";

        if (n == 0)
                return;
        format_affected(&names, &w->services, w->lost_s ? 96 : 160);
        webhook_warn(review, "this change %s %s; %s%s", texts[w->effect][form].before, buf_str(&names),
                texts[w->effect][form].after, command);
}

/* Like overlap_build_ipam(), with the pools and namespaces of @snapshot. */
static struct ipam *build_allocator(
        const struct webhook_snapshot *snapshot, const struct pool *removed, const struct pool *added)
{
        const struct webhook_object_list *pools = &snapshot->lists[WEBHOOK_POOLS];
        const struct webhook_object_list *namespaces = &snapshot->lists[WEBHOOK_NAMESPACES];
        struct ipam *m = overlap_build_ipam(pools->v, pools->known ? pools->n : 0, removed, added);

        ipam_set_namespaces(m, namespaces->v, namespaces->n);
        return m;
}

static void find_effects(struct pool_impact *impact, const struct webhook_snapshot *snapshot,
        const struct pool *old, const struct pool *updated)
{
        *impact = (struct pool_impact){ .old = old,
                .updated = updated,
                .snapshot = snapshot,
                .period = reclaim_recent_period(snapshot->now_s) };
        if (old)
                copy_ranges(impact, old);
        collect_services(impact);
        if (impact->n_services == 0)
                return;
        impact->namespaces = webhook_sort_by_name(&snapshot->lists[WEBHOOK_NAMESPACES]);
        impact->before =
                old ? build_allocator(snapshot, nullptr, old) : build_allocator(snapshot, updated, nullptr);
        impact->after = build_allocator(snapshot, old, updated);
        for (size_t i = 0; i < impact->n_services; i++)
                find_effect(impact, impact->services[i]);
}

void webhook_warn_pool_impact(struct webhook_review *review, const struct webhook_snapshot *snapshot,
        const struct pool *old, const struct pool *updated)
{
        CLEANUP(pool_impact_fini) struct pool_impact impact = {};
        bool by_namespace = (old && old->ns_selectors.n > 0) || (updated && updated->ns_selectors.n > 0);

        if (!snapshot->lists[WEBHOOK_SERVICES].known)
                return;
        if (by_namespace && !snapshot->lists[WEBHOOK_NAMESPACES].known)
                return;
        find_effects(&impact, snapshot, old, updated);
        for (size_t i = 0; i < ARRAY_LEN(impact.warnings); i++)
                add_warning(review, &impact.warnings[i]);
}

size_t webhook_name_losing_services(struct buf *names, const struct webhook_snapshot *snapshot,
        const struct pool *old, const struct pool *updated)
{
        CLEANUP(pool_impact_fini) struct pool_impact impact = {};

        find_effects(&impact, snapshot, old, updated);
        format_affected(names, &impact.losing, INT_MAX);
        return impact.losing.n;
}
