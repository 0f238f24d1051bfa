/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a new set of pools while addresses are allocated. Pure: no I/O, clock or logging.
 *
 * The update has two phases. The first builds the complete new state (specs, overlaps, free ranges) next to
 * the old state; if memory runs out, the new state is discarded. The second phase only moves pointers and
 * cannot fail. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/order.h"
#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/ipam/internal.h"

struct staged_pool { /* One pool of the new state. */
        const struct pool *in;
        struct ipam_pool *pool; /* The existing pool with this name, or a new pool. */
        struct ipam_pool_spec *spec; /* The existing spec if the configuration is unchanged, or a new spec. */
        /* The previous spec. It is freed only at the end of the update, because ipam_pool.error of this pool
         * and ipam_pool.overlaps_with of other pools may point into it until commit() has replaced them. */
        struct ipam_pool_spec *replaced_spec;
        bool is_new, spec_is_new, is_valid, is_rebuilt;
        char *error_text;
        const char *overlaps_with;
        struct tree free[2];
        struct u128 n_free[2];
};

struct accepted_range { /* A range of a pool that has passed the overlap check. */
        struct tree_node node;
        struct u128 first, last;
        uint8_t family;
        size_t pool_index; /* Index into pool_update.v. */
};

struct pool_update {
        struct ipam *m;
        struct staged_pool *v; /* All pools of the new state, oldest first. */
        size_t n, n_old;
        bool is_changed;
        struct accepted_range *accepted;
        size_t n_accepted;
        struct tree tree[2];
        struct ipam_pool **by_name, **by_order;
        /* For each pool of the old state, in name order: the orphan pool (see orphan.c) that receives its
         * orphaned addresses. NULL if no Service uses the pool or there is no orphan grace period. */
        struct ipam_orphan_pool **orphan_pools;
        uint64_t *freed_pools;
};

static void pool_update_fini(struct pool_update *update)
{
        for (size_t i = 0; update->v && i < update->n; i++) {
                struct staged_pool *x = &update->v[i];

                if (x->spec_is_new)
                        ipam_spec_free(x->spec);
                ipam_spec_free(x->replaced_spec);
                if (x->is_new)
                        free(x->pool);
                free(x->error_text);
                ipam_free_ranges_clear(x->free);
        }
        for (size_t i = 0; update->orphan_pools && i < update->n_old; i++)
                free(update->orphan_pools[i]);
        free(update->orphan_pools);
        free(update->v);
        free(update->accepted);
        free(update->by_name);
        free(update->by_order);
        free(update->freed_pools);
}

static int age_cmp(const void *a, const void *b)
{
        const struct pool *x = ((const struct staged_pool *)a)->in, *y = ((const struct staged_pool *)b)->in;

        return object_compare_age(&x->meta, &y->meta);
}

static int name_cmp(const void *a, const void *b)
{
        int c = strcmp(((const struct staged_pool *)a)->in->meta.name,
                ((const struct staged_pool *)b)->in->meta.name);

        return c ? c : age_cmp(a, b);
}

static int stage_pool(struct pool_update *update, struct staged_pool *x)
{
        CLEANUP(freep) char *fingerprint = ipam_spec_fingerprint(x->in);
        struct ipam_pool *old = ipam_pool_find(update->m, x->in->meta.name);
        int r;

        if (!fingerprint)
                return -ENOMEM;
        if (old && strcmp(old->spec->fingerprint, fingerprint) == 0) {
                x->pool = old;
                x->spec = old->spec;
                return 0;
        }
        r = ipam_spec_new(&x->spec, x->in, fingerprint);
        if (r < 0)
                return r;
        x->spec_is_new = true;
        update->is_changed = true;
        x->pool = old ? old : xcalloc(1, sizeof(*x->pool));
        x->is_new = !old;
        return x->pool ? 0 : -ENOMEM;
}

static int stage_pools(struct pool_update *update, const struct pool *const *pools, size_t n)
{
        update->v = xcalloc(n ? n : 1, sizeof(*update->v));
        if (!update->v)
                return -ENOMEM;
        for (size_t i = 0; i < n; i++)
                update->v[i].in = pools[i];
        if (n > 1)
                qsort(update->v, n, sizeof(*update->v), name_cmp);
        /* If names are duplicated, which an API server never allows, keep the oldest pool. */
        for (size_t i = 0; i < n; i++)
                if (i == 0 || strcmp(update->v[i].in->meta.name, update->v[update->n - 1].in->meta.name) != 0)
                        update->v[update->n++].in = update->v[i].in;
        if (update->n > 1)
                qsort(update->v, update->n, sizeof(*update->v), age_cmp);
        update->is_changed = update->n != update->m->n_pools;
        for (size_t i = 0; i < update->n; i++) {
                int r = stage_pool(update, &update->v[i]);

                if (r < 0)
                        return r;
        }
        return 0;
}

/* ---- overlap detection: the older pool keeps its ranges ---- */

static int accepted_key_cmp(const void *key, struct tree_node *node)
{
        return ipam_u128_cmp(
                *(const struct u128 *)key, container_of(node, struct accepted_range, node)->first);
}

static int accepted_cmp(struct tree_node *a, struct tree_node *b)
{
        return accepted_key_cmp(&container_of(a, struct accepted_range, node)->first, b);
}

static void add_range(struct buf *b, uint8_t family, struct u128 first, struct u128 last)
{
        struct ip x = ip_from_u128(family, first), y = ip_from_u128(family, last);
        char text[IP_TEXT_MAX];

        buf_adds(b, ip_format(&x, text));
        if (!ip_equal(&x, &y))
                buf_addf(b, "-%s", ip_format(&y, text));
}

static int set_overlap_error(
        struct pool_update *update, size_t i, const struct ipam_range *r, const struct accepted_range *t)
{
        CLEANUP(buf_fini) struct buf b = BUF_INIT;
        struct staged_pool *x = &update->v[i];

        buf_adds(&b, "CIDR ");
        add_range(&b, r->family, r->first, r->last);
        buf_adds(&b, " overlaps with already defined CIDR ");
        add_range(&b, r->family, t->first, t->last);
        if (t->pool_index == i) {
                buf_adds(&b, " of the same pool");
        } else {
                x->overlaps_with = update->v[t->pool_index].spec->name;
                buf_addf(&b, " of the older pool \"%s\"", x->overlaps_with);
        }
        x->error_text = buf_take(&b);
        return x->error_text ? 0 : -ENOMEM;
}

/* Returns the accepted range that overlaps @r, or NULL. */
static struct accepted_range *find_overlap(const struct pool_update *update, const struct ipam_range *r)
{
        struct tree_node *n =
                tree_at_most(&update->tree[ipam_family_index(r->family)], &r->last, accepted_key_cmp);
        struct accepted_range *t = n ? container_of(n, struct accepted_range, node) : NULL;

        return t && ipam_u128_cmp(t->last, r->first) >= 0 ? t : NULL;
}

static int accept_ranges(struct pool_update *update, size_t i)
{
        const struct ipam_pool_spec *spec = update->v[i].spec;
        size_t before = update->n_accepted;

        for (size_t j = 0; j < spec->n_ranges; j++) {
                const struct ipam_range *r = &spec->ranges[j];
                struct accepted_range *t = find_overlap(update, r);

                if (t) {
                        int err = set_overlap_error(update, i, r, t);

                        while (update->n_accepted > before) {
                                update->n_accepted--;
                                t = &update->accepted[update->n_accepted];
                                tree_remove(&update->tree[ipam_family_index(t->family)], &t->node);
                        }
                        return err;
                }
                t = &update->accepted[update->n_accepted++];
                *t = (struct accepted_range){
                        .first = r->first, .last = r->last, .family = r->family, .pool_index = i
                };
                ipam_tree_add(&update->tree[ipam_family_index(r->family)], &t->node, accepted_cmp);
        }
        update->v[i].is_valid = true;
        return 0;
}

static int accept_all(struct pool_update *update)
{
        size_t n = 0;

        for (size_t i = 0; i < update->n; i++)
                n += update->v[i].spec->n_ranges;
        update->accepted = xcalloc(n ? n : 1, sizeof(*update->accepted));
        if (!update->accepted)
                return -ENOMEM;
        for (size_t i = 0; i < update->n; i++) {
                int r = update->v[i].spec->error ? 0 : accept_ranges(update, i);

                if (r < 0)
                        return r;
        }
        return 0;
}

/* ---- pool order and free ranges ---- */

static int by_name_cmp(const void *a, const void *b)
{
        const struct staged_pool *x = *(const struct staged_pool *const *)a,
                                 *y = *(const struct staged_pool *const *)b;

        return strcmp(x->spec->name, y->spec->name);
}

static int by_order_cmp(const void *a, const void *b)
{
        const struct staged_pool *x = *(const struct staged_pool *const *)a,
                                 *y = *(const struct staged_pool *const *)b;

        if (x->spec->pinned != y->spec->pinned)
                return x->spec->pinned ? -1 : 1;
        if (x->spec->pinned && x->spec->priority != y->spec->priority)
                return x->spec->priority < y->spec->priority ? -1 : 1;
        return by_name_cmp(a, b);
}

static int sort_pools(
        struct ipam_pool ***ret, const struct pool_update *update, int (*cmp)(const void *, const void *))
{
        CLEANUP(freep) const struct staged_pool **v = xcalloc(update->n ? update->n : 1, sizeof(*v));
        struct ipam_pool **out = xcalloc(update->n ? update->n : 1, sizeof(*out));

        if (!v || !out) {
                free(out);
                return -ENOMEM;
        }
        for (size_t i = 0; i < update->n; i++)
                v[i] = &update->v[i];
        if (update->n > 1)
                qsort(v, update->n, sizeof(*v), cmp);
        for (size_t i = 0; i < update->n; i++)
                out[i] = v[i]->pool;
        *ret = out;
        return 0;
}

/* If an orphan grace period is configured, allocates an orphan pool (see orphan.c) for every pool from which
 * a Service has an address, because the update may leave any of these addresses outside all pools. */
static int prepare_orphan_pools(struct pool_update *update, uint64_t now_ms)
{
        const struct ipam *m = update->m;

        update->orphan_pools = xcalloc(m->n_pools + 1, sizeof(struct ipam_orphan_pool *));
        if (!update->orphan_pools)
                return -ENOMEM;
        update->n_old = m->n_pools;
        for (size_t i = 0; m->conf.orphan_grace_ms > 0 && i < update->n_old; i++) {
                if (m->by_name[i]->n_services == 0)
                        continue;
                update->orphan_pools[i] =
                        ipam_orphan_new(m->by_name[i]->spec->name, now_ms + m->conf.orphan_grace_ms);
                if (!update->orphan_pools[i])
                        return -ENOMEM;
        }
        return 0;
}

static int prepare(struct pool_update *update)
{
        int r = sort_pools(&update->by_name, update, by_name_cmp);

        if (r == 0)
                r = sort_pools(&update->by_order, update, by_order_cmp);
        update->freed_pools = xcalloc(update->n / 64 + 1, sizeof(*update->freed_pools));
        if (!update->freed_pools)
                r = -ENOMEM;
        for (size_t i = 0; r == 0 && i < update->n; i++) {
                struct staged_pool *x = &update->v[i];

                x->is_rebuilt = x->is_valid && (x->spec_is_new || x->pool->error);
                if (x->is_rebuilt)
                        r = ipam_free_ranges_build(
                                update->m, x->spec, update->m->nodes, update->m->n_nodes, x->free, x->n_free);
        }
        return r;
}

/* ---- commit: nothing below can fail ---- */

static int range_cmp(struct tree_node *a, struct tree_node *b)
{
        return ipam_u128_cmp(container_of(a, struct ipam_range, by_addr)->first,
                container_of(b, struct ipam_range, by_addr)->first);
}

static void unlink_ranges(struct ipam *m, struct ipam_pool_spec *spec)
{
        for (size_t i = 0; i < spec->n_ranges; i++)
                tree_remove(&m->ranges[ipam_family_index(spec->ranges[i].family)], &spec->ranges[i].by_addr);
}

static void link_ranges(struct ipam *m, struct ipam_pool *p)
{
        for (size_t i = 0; i < p->spec->n_ranges; i++) {
                struct ipam_range *r = &p->spec->ranges[i];

                r->pool = p;
                /* Cannot collide, because the ranges are disjoint. */
                ipam_tree_add(&m->ranges[ipam_family_index(r->family)], &r->by_addr, range_cmp);
        }
}

static void install_spec(struct staged_pool *x)
{
        struct ipam_pool *p = x->pool;

        if (x->spec_is_new) {
                if (p->spec && !x->is_valid && !p->last_valid_spec)
                        p->last_valid_spec = p->spec;
                else
                        x->replaced_spec = p->spec;
                p->spec = x->spec;
                x->spec_is_new = false;
        }
        if (x->is_valid && p->last_valid_spec) {
                ipam_spec_free(p->last_valid_spec);
                p->last_valid_spec = NULL;
        }
}

/* Moves each allocation to the valid pool that now contains its address, or releases it if that pool excludes
 * the address with avoidBuggyIPs. An allocation that is outside all valid pools and has an owner stays in its
 * pool if that pool still exists but is invalid (as every orphan pool is). Otherwise it moves to an orphan
 * pool for the grace period. It is released if it has no owner or there is no grace period. */
static void reassign_allocs(struct ipam *m)
{
        struct tree_node *next;

        for (struct tree_node *n = tree_first(&m->allocs); n; n = next) {
                struct ipam_alloc *alloc = container_of(n, struct ipam_alloc, by_ip);
                const struct ipam_range *r = ipam_range_at(m, &alloc->ip);
                struct ipam_pool *old = alloc->pool, *to = r ? r->pool : NULL;

                next = tree_next(n);
                if (to && to->spec->avoid_buggy && ip_is_buggy(&alloc->ip))
                        to = NULL;
                else if (!to && alloc->owners)
                        to = !old->marked && old->error ? old : old->orphan_pool;
                if (!to) {
                        ipam_alloc_revoke(m, alloc);
                        continue;
                }
                alloc->pool = to;
                if (!alloc->owners)
                        continue;
                to->n_assigned[ipam_family_index(alloc->ip.family)]++;
                if ((to != old && to != old->orphan_pool) || to->changed)
                        for (struct ipam_slot *slot = alloc->owners; slot; slot = slot->next)
                                ipam_svc_mark_dirty(m, slot->svc);
        }
        ipam_recount_services(m);
}

static void pool_free(struct ipam_pool *p)
{
        ipam_free_ranges_clear(p->free);
        ipam_spec_free(p->spec);
        ipam_spec_free(p->last_valid_spec);
        free(p->error_text);
        free(p);
}

/* Adds the orphan pools from prepare_orphan_pools() to the allocator, and then frees every orphan pool that
 * has no allocations. */
static void install_orphan_pools(struct pool_update *update, struct ipam_pool **old)
{
        for (size_t i = 0; i < update->n_old; i++) {
                old[i]->orphan_pool = NULL;
                if (update->orphan_pools[i])
                        ipam_orphan_add(update->m, TAKE(update->orphan_pools[i]));
        }
        ipam_orphan_free_unused(update->m);
}

static void commit(struct pool_update *update)
{
        struct ipam *m = update->m;
        struct ipam_pool **old = m->by_name;
        size_t n_old = m->n_pools;

        for (size_t i = 0; i < n_old; i++) {
                /* Assume that the pool was removed, until it is found in the new set. */
                old[i]->marked = true;
                old[i]->orphan_pool = update->orphan_pools[i] ? &update->orphan_pools[i]->pool : NULL;
                if (!old[i]->error)
                        unlink_ranges(m, old[i]->spec);
        }
        for (size_t i = 0; i < update->n; i++) {
                struct staged_pool *x = &update->v[i];
                struct ipam_pool *p = x->pool;

                p->marked = false;
                p->changed = x->spec_is_new || !p->error != x->is_valid;
                install_spec(x);
                free(p->error_text);
                p->error_text = TAKE(x->error_text);
                p->error = x->is_valid ? NULL : p->error_text ? p->error_text : p->spec->error;
                p->overlaps_with = x->overlaps_with;
                p->n_assigned[0] = p->n_assigned[1] = 0;
                if (x->is_rebuilt || p->error) {
                        ipam_free_ranges_clear(p->free);
                        memcpy(p->free, x->free, sizeof(p->free));
                        memcpy(p->n_free, x->n_free, sizeof(p->n_free));
                        memset(x->free, 0, sizeof(x->free));
                }
                x->is_new = false;
                if (x->is_valid)
                        link_ranges(m, p);
                ipam_pool_bump_version(m, p);
        }
        m->by_name = TAKE(update->by_name);
        free(m->by_order);
        m->by_order = TAKE(update->by_order);
        m->n_pools = update->n;
        for (size_t i = 0; i < m->n_pools; i++)
                m->by_order[i]->index = i;
        ipam_orphan_reset_counts(m);
        reassign_allocs(m);
        install_orphan_pools(update, old);
        ipam_wait_pools_changed(m, TAKE(update->freed_pools), (update->n + 63) / 64);
        for (size_t i = 0; i < n_old; i++)
                if (old[i]->marked)
                        pool_free(old[i]);
        free(old);
}

int ipam_set_pools(struct ipam *m, const struct pool *const *pools, size_t n, uint64_t now_ms)
{
        struct pool_update update = { .m = m };
        int r = stage_pools(&update, pools, n);

        ipam_tick(m, now_ms);
        if (r == 0 && update.is_changed)
                r = accept_all(&update);
        if (r == 0 && update.is_changed)
                r = prepare(&update);
        if (r == 0 && update.is_changed)
                r = prepare_orphan_pools(&update, now_ms);
        if (r == 0 && update.is_changed) {
                commit(&update);
                r = 1;
        }
        pool_update_fini(&update);
        return r;
}

void ipam_pools_clear(struct ipam *m)
{
        assert(m->allocs.n == 0);
        for (size_t i = 0; i < m->n_pools; i++) {
                assert(m->by_name[i]->n_assigned[0] == 0 && m->by_name[i]->n_assigned[1] == 0);
                pool_free(m->by_name[i]);
        }
        free(m->by_name);
        free(m->by_order);
        m->by_name = m->by_order = NULL;
        m->n_pools = 0;
}
