/* SPDX-License-Identifier: Apache-2.0 */
/* pool_impact - finds the Services that would lose an address through a change to a pool. Pure: no I/O, clock
 * or logging.
 *
 * The current addresses of each Service are claimed in two allocators. The first has the old pool. The second
 * has the updated pool, and the other pools that could then own a part of the old range. A Service that keeps
 * fewer addresses in the second allocator is named in an admission warning. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/ipam/overlap.h"
#include "controller/webhook/internal.h"

#define NAMES_MAX 4 /* Maximum number of Services named in the warning, which is limited to 256 bytes. */

struct lost {
        struct ipam *before, *after;
        struct ip_range *ranges; /* The ranges of the old pool, sorted and disjoint. */
        size_t n_ranges;
        const struct object **namespaces; /* Sorted by name. */
        const struct admit_world *w;
        const struct service **v; /* The Services that have an address from the old pool, oldest first. */
        size_t n;
};

static void lost_fini(struct lost *l)
{
        ipam_free(l->before);
        ipam_free(l->after);
        free(l->v);
        free(l->ranges);
        free(l->namespaces);
}

static int by_first(const void *a, const void *b)
{
        return ip_cmp(&((const struct ip_range *)a)->first, &((const struct ip_range *)b)->first);
}

/* Copies, sorts and merges the ranges of the old pool to allow a binary search. A linear search would be
 * quadratic, because there may be as many Services as ranges. Merging is needed because the ranges of an
 * invalid pool may overlap. */
static int copy_ranges(struct lost *l, const struct pool *old)
{
        l->ranges = calloc(old->n_ranges + 1, sizeof(*l->ranges));
        if (!l->ranges)
                return -ENOMEM;
        if (old->n_ranges > 0)
                memcpy(l->ranges, old->ranges, old->n_ranges * sizeof(*l->ranges));
        if (old->n_ranges > 1)
                qsort(l->ranges, old->n_ranges, sizeof(*l->ranges), by_first);
        for (size_t i = 0; i < old->n_ranges; i++) {
                struct ip_range *before = &l->ranges[l->n_ranges - (l->n_ranges > 0)];

                if (l->n_ranges == 0 || !ip_range_overlaps(before, &l->ranges[i]))
                        l->ranges[l->n_ranges++] = l->ranges[i];
                else if (ip_cmp(&l->ranges[i].last, &before->last) > 0)
                        before->last = l->ranges[i].last;
        }
        return 0;
}

static int ip_to_range(const void *ip, const void *range)
{
        const struct ip_range *r = range;

        return ip_cmp(ip, &r->first) < 0 ? -1 : ip_cmp(ip, &r->last) > 0;
}

static bool has_ip(const struct lost *l, const struct ip *ip)
{
        return l->n_ranges > 0 && bsearch(ip, l->ranges, l->n_ranges, sizeof(*l->ranges), ip_to_range);
}

static bool holds_some(const struct lost *l, const struct service *s)
{
        struct ip ip;

        if (!s->is_load_balancer || !service_class_matches(s, l->w->lb_class))
                return false;
        for (size_t i = 0; i < s->n_ingress; i++)
                if (ip_parse(&ip, s->ingress[i].ip) == 0 && has_ip(l, &ip))
                        return true;
        return false;
}

static int by_age(const void *a, const void *b)
{
        const struct service *x = *(const struct service *const *)a, *y = *(const struct service *const *)b;
        int c;

        if (x->meta.created_s != y->meta.created_s)
                return x->meta.created_s < y->meta.created_s ? -1 : 1;
        c = strcmp(x->meta.ns, y->meta.ns);
        return c ? c : strcmp(x->meta.name, y->meta.name);
}

static int gather(struct lost *l)
{
        const struct admit_view *all = &l->w->view[ADMIT_SERVICES];

        for (size_t i = 0; i < all->n; i++)
                l->n += holds_some(l, service_of(all->v[i]));
        if (l->n == 0)
                return 0;
        l->v = calloc(l->n, sizeof(*l->v));
        if (!l->v)
                return -ENOMEM;
        l->n = 0;
        for (size_t i = 0; i < all->n; i++)
                if (holds_some(l, service_of(all->v[i])))
                        l->v[l->n++] = service_of(all->v[i]);
        qsort(l->v, l->n, sizeof(*l->v), by_age);
        return 0;
}

static int name_to_object(const void *name, const void *o)
{
        return strcmp(name, (*(const struct object *const *)o)->name);
}

static const struct kv_list *labels_of(const struct lost *l, const char *ns)
{
        size_t n = l->w->view[ADMIT_NAMESPACES].n;
        const struct object **o = n ? bsearch(ns, l->namespaces, n, sizeof(*o), name_to_object) : NULL;

        return o ? &(*o)->labels : NULL;
}

/* Returns 1 if the Service would lose an address, 0 if not, or a negative error code. */
static int loses(const struct lost *l, const struct service *s)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        struct request q;
        struct ip ips[2];
        size_t n = 0;
        int before, after, r;

        if (!a)
                return -ENOMEM;
        r = request_init(&q, a, s, labels_of(l, s->meta.ns));
        if (r < 0)
                return r;
        for (size_t i = 0; i < q.n_current; i++)
                if (has_ip(l, &q.current[i]))
                        ips[n++] = q.current[i];
        before = ipam_claim(l->before, &q, ips, n, 0, NULL);
        after = ipam_claim(l->after, &q, ips, n, 0, NULL);
        if (before < 0 || after < 0)
                return -ENOMEM;
        return after < before;
}

static void say(struct admit *a, const struct buf *names, size_t n)
{
        size_t more = n > NAMES_MAX ? n - NAMES_MAX : 0;

        if (more > 0)
                admit_warn(a,
                        "this takes addresses from Services %.160s and %zu more; they get others if there are any",
                        buf_str(names), more);
        else
                admit_warn(a, "this takes the address from %s %.180s; %s another if there is one",
                        n > 1 ? "Services" : "Service", buf_str(names), n > 1 ? "they get" : "it gets");
}

int admit_lost(struct admit *a, const struct admit_world *w, const struct pool *old, const struct pool *now)
{
        CLEANUP(lost_fini) struct lost l = { .w = w };
        CLEANUP(buf_fini) struct buf names = BUF_INIT;
        const struct admit_view *pools = &w->view[ADMIT_POOLS];
        bool by_namespace = old->ns_selectors.n > 0 || (now && now->ns_selectors.n > 0);
        size_t n = 0;
        int r;

        if (!w->view[ADMIT_SERVICES].known || (by_namespace && !w->view[ADMIT_NAMESPACES].known))
                return 0;
        l.namespaces = admit_sorted(&w->view[ADMIT_NAMESPACES]);
        r = l.namespaces ? copy_ranges(&l, old) : -ENOMEM;
        if (r == 0)
                r = gather(&l);
        if (r < 0 || l.n == 0)
                return r;
        r = overlap_build_ipam(&l.before, pools->v, pools->known ? pools->n : 0, NULL, old);
        if (r >= 0)
                r = overlap_build_ipam(&l.after, pools->v, pools->known ? pools->n : 0, old, now);
        for (size_t i = 0; i < l.n && r >= 0; i++) {
                r = loses(&l, l.v[i]);
                if (r > 0 && n++ < NAMES_MAX)
                        buf_addf(&names, "%s%s/%s", n > 1 ? ", " : "", l.v[i]->meta.ns, l.v[i]->meta.name);
        }
        if (r < 0 || !buf_ok(&names))
                return -ENOMEM;
        if (n > 0)
                say(a, &names, n);
        return 0;
}
