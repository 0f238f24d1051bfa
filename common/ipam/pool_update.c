/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a new set of pools while addresses are allocated. Pure: no I/O, clock or logging.
 *
 * The new pools are first compared with the existing ones and with each other, to find changes and overlaps.
 * If anything has changed, they are installed and each allocation moves to the pool that now contains it. */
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
        bool spec_is_new, is_valid;
        char *error_text;
        const char *overlaps_with;
};

struct accepted_range { /* A range of a pool that has passed the overlap check. */
        struct tree_node node;
        struct u128 first, last;
        enum ip_family family;
        size_t pool_index; /* Index into pool_update.v. */
};

struct pool_update {
        struct ipam *m;
        struct staged_pool *v; /* All pools of the new state, oldest first. */
        size_t n;
        bool is_changed;
        struct accepted_range *accepted;
        size_t n_accepted;
        struct tree tree[2];
};

static void pool_update_fini(struct pool_update *update)
{
        for (size_t i = 0; i < update->n; i++)
                ipam_spec_free(update->v[i].replaced_spec);
        free(update->v);
        free(update->accepted);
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

static void stage_pool(struct pool_update *update, struct staged_pool *x)
{
        CLEANUP(freep) char *fingerprint = ipam_spec_fingerprint(x->in);
        struct ipam_pool *old = ipam_pool_find(update->m, x->in->meta.name);

        x->pool = old ? old : xcalloc(1, sizeof(*x->pool));
        x->spec_is_new = !old || strcmp(old->spec->fingerprint, fingerprint) != 0;
        x->spec = x->spec_is_new ? ipam_spec_new(x->in, fingerprint) : old->spec;
        update->is_changed |= x->spec_is_new;
}

static void stage_pools(struct pool_update *update, const struct pool *const *pools, size_t n)
{
        update->v = xcalloc(n ? n : 1, sizeof(*update->v));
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
        for (size_t i = 0; i < update->n; i++)
                stage_pool(update, &update->v[i]);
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

static void add_range(struct buf *b, enum ip_family family, struct u128 first, struct u128 last)
{
        struct ip x = ip_from_u128(family, first), y = ip_from_u128(family, last);
        char text[IP_TEXT_MAX];

        buf_adds(b, ip_format(&x, text));
        if (!ip_equal(&x, &y))
                buf_addf(b, "-%s", ip_format(&y, text));
}

static void set_overlap_error(
        struct pool_update *update, size_t i, const struct ipam_range *r, const struct accepted_range *t)
{
        CLEANUP(buf_fini) struct buf b = {};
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
}

/* Returns the accepted range that overlaps @r, or nullptr. */
static struct accepted_range *find_overlap(const struct pool_update *update, const struct ipam_range *r)
{
        struct tree_node *n =
                tree_at_most(&update->tree[ipam_family_index(r->family)], &r->last, accepted_key_cmp);
        struct accepted_range *t = n ? container_of(n, struct accepted_range, node) : nullptr;

        return t && ipam_u128_cmp(t->last, r->first) >= 0 ? t : nullptr;
}

static void accept_ranges(struct pool_update *update, size_t i)
{
        const struct ipam_pool_spec *spec = update->v[i].spec;
        size_t before = update->n_accepted;

        for (size_t j = 0; j < spec->n_ranges; j++) {
                const struct ipam_range *r = &spec->ranges[j];
                struct accepted_range *t = find_overlap(update, r);

                if (t) {
                        set_overlap_error(update, i, r, t);
                        while (update->n_accepted > before) {
                                update->n_accepted--;
                                t = &update->accepted[update->n_accepted];
                                tree_remove(&update->tree[ipam_family_index(t->family)], &t->node);
                        }
                        return;
                }
                t = &update->accepted[update->n_accepted++];
                *t = (struct accepted_range){
                        .first = r->first, .last = r->last, .family = r->family, .pool_index = i
                };
                ipam_tree_add(&update->tree[ipam_family_index(r->family)], &t->node, accepted_cmp);
        }
        update->v[i].is_valid = true;
}

static void accept_all(struct pool_update *update)
{
        size_t n = 0;

        for (size_t i = 0; i < update->n; i++)
                n += update->v[i].spec->n_ranges;
        update->accepted = xcalloc(n ? n : 1, sizeof(*update->accepted));
        for (size_t i = 0; i < update->n; i++)
                if (!update->v[i].spec->error)
                        accept_ranges(update, i);
}

/* ---- pool order ---- */

static int by_name_cmp(const void *a, const void *b)
{
        const struct ipam_pool *x = *(struct ipam_pool *const *)a, *y = *(struct ipam_pool *const *)b;

        return strcmp(x->spec->name, y->spec->name);
}

static int by_order_cmp(const void *a, const void *b)
{
        const struct ipam_pool *x = *(struct ipam_pool *const *)a, *y = *(struct ipam_pool *const *)b;

        if (x->spec->pinned != y->spec->pinned)
                return x->spec->pinned ? -1 : 1;
        if (x->spec->pinned && x->spec->priority != y->spec->priority)
                return x->spec->priority < y->spec->priority ? -1 : 1;
        return by_name_cmp(a, b);
}

/* Returns a sorted array of the new pools, whose specs must be installed. */
static struct ipam_pool **sort_pools(const struct pool_update *update, int (*cmp)(const void *, const void *))
{
        struct ipam_pool **v = xcalloc(update->n + 1, sizeof(*v));

        for (size_t i = 0; i < update->n; i++)
                v[i] = update->v[i].pool;
        qsort(v, update->n, sizeof(*v), cmp);
        return v;
}

/* ---- installing the new pools ---- */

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
        }
        if (x->is_valid && p->last_valid_spec) {
                ipam_spec_free(p->last_valid_spec);
                p->last_valid_spec = nullptr;
        }
}

static void install_pool(struct ipam *m, struct staged_pool *x)
{
        struct ipam_pool *p = x->pool;
        bool was_valid = !p->error;

        p->marked = false;
        p->changed = x->spec_is_new || was_valid != x->is_valid;
        install_spec(x);
        free(p->error_text);
        p->error_text = x->error_text;
        p->error = p->error_text ? p->error_text : p->spec->error;
        assert(x->is_valid == !p->error);
        p->overlaps_with = x->overlaps_with;
        p->n_assigned[0] = p->n_assigned[1] = 0;
        if (p->changed)
                ipam_free_ranges_rebuild(m, p);
        if (x->is_valid)
                link_ranges(m, p);
        ipam_pool_bump_version(m, p);
}

/* Returns the pool that @alloc belongs to after the update, or nullptr if its address must be released. */
static struct ipam_pool *new_pool_of(const struct ipam *m, const struct ipam_alloc *alloc)
{
        const struct ipam_range *r = ipam_range_at(m, &alloc->ip);
        struct ipam_pool *old = alloc->pool;
        bool is_excluded = r && r->pool->spec->avoid_buggy && ip_is_buggy(&alloc->ip);
        bool exists_but_is_invalid = !old->marked && old->error; /* True for every orphan pool. */

        if (is_excluded)
                return nullptr;
        if (r)
                return r->pool;
        if (!alloc->owners)
                return nullptr;
        return exists_but_is_invalid ? old : old->orphan_pool;
}

static void reassign_allocs(struct ipam *m)
{
        struct tree_node *next;

        for (struct tree_node *n = tree_first(&m->allocs); n; n = next) {
                struct ipam_alloc *alloc = container_of(n, struct ipam_alloc, by_ip);
                struct ipam_pool *old = alloc->pool, *to = new_pool_of(m, alloc);

                next = tree_next(n);
                if (!to) {
                        ipam_alloc_revoke(m, alloc, m->wall_s);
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
        ipam_free_ranges_clear(p);
        ipam_spec_free(p->spec);
        ipam_spec_free(p->last_valid_spec);
        free(p->error_text);
        free(p);
}

/* Treats @p as removed, until install_pool() finds it in the new set. The update may leave any of its addresses
 * outside all pools, so it gets an orphan pool (see orphan.c) if there is a grace period. */
static void uninstall_pool(struct ipam *m, struct ipam_pool *p, uint64_t now_ms)
{
        bool may_leave_orphans = m->conf.orphan_grace_ms > 0 && p->n_services > 0;

        p->marked = true;
        if (may_leave_orphans)
                p->orphan_pool = &ipam_orphan_new(m, p->spec->name, now_ms + m->conf.orphan_grace_ms)->pool;
        if (!p->error)
                unlink_ranges(m, p->spec);
}

static void commit(struct pool_update *update, uint64_t now_ms)
{
        struct ipam *m = update->m;
        struct ipam_pool **old = m->by_name;
        size_t n_old = m->n_pools;

        for (size_t i = 0; i < n_old; i++)
                uninstall_pool(m, old[i], now_ms);
        for (size_t i = 0; i < update->n; i++)
                install_pool(m, &update->v[i]);
        m->by_name = sort_pools(update, by_name_cmp);
        free(m->by_order);
        m->by_order = sort_pools(update, by_order_cmp);
        m->n_pools = update->n;
        for (size_t i = 0; i < m->n_pools; i++)
                m->by_order[i]->index = i;
        ipam_orphan_reset_counts(m);
        reassign_allocs(m);
        ipam_orphan_free_unused(m);
        ipam_wait_pools_changed(m);
        for (size_t i = 0; i < n_old; i++) {
                old[i]->orphan_pool = nullptr;
                if (old[i]->marked)
                        pool_free(old[i]);
        }
        free(old);
}

bool ipam_set_pools(struct ipam *m, const struct pool *const *pools, size_t n, uint64_t now_ms)
{
        CLEANUP(pool_update_fini) struct pool_update update = { .m = m };

        stage_pools(&update, pools, n);
        ipam_tick(m, now_ms);
        if (!update.is_changed)
                return false;
        accept_all(&update);
        commit(&update, now_ms);
        ipam_restore_note_arrival(m, now_ms);
        return true;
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
        m->by_name = m->by_order = nullptr;
        m->n_pools = 0;
}
