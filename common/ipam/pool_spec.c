/* SPDX-License-Identifier: Apache-2.0 */
/* Copies the configuration of a pool into a struct ipam_pool_spec, so that it outlives the decoded API
 * object. Pure: no I/O, clock or logging. */
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/ipam/internal.h"

static void add_ranges(struct buf *b, const struct ip_range *v, size_t n)
{
        char first[IP_TEXT_MAX], last[IP_TEXT_MAX];

        for (size_t i = 0; i < n; i++)
                buf_addf(b, "%s-%s,", ip_format(&v[i].first, first), ip_format(&v[i].last, last));
        buf_addc(b, ';');
}

static void add_selectors(struct buf *b, const struct selector_list *l)
{
        for (size_t i = 0; i < l->n; i++)
                buf_add_json(b, selector_text(l->v[i]));
        buf_addc(b, ';');
}

char *ipam_spec_fingerprint(const struct pool *in)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b, "%lld,%d,%d,%d,%lld;", (long long)in->meta.created_s, in->auto_assign,
                in->avoid_buggy_ips, in->has_service_allocation, (long long)in->priority);
        add_ranges(&b, in->ranges, in->n_ranges);
        add_ranges(&b, in->reserved, in->n_reserved);
        for (size_t i = 0; i < in->namespaces.n; i++)
                buf_add_json(&b, in->namespaces.v[i]);
        buf_addc(&b, ';');
        add_selectors(&b, &in->ns_selectors);
        add_selectors(&b, &in->service_selectors);
        if (in->error)
                buf_add_json(&b, in->error);
        return buf_take(&b);
}

static int bounds_cmp(const void *a, const void *b)
{
        const struct ipam_bounds *x = a, *y = b;

        return ipam_u128_cmp(x->first, y->first);
}

/* Copies the ranges of the family with index @f as ascending, disjoint intervals. Overlapping ranges are
 * merged; adjacent ranges need not be. */
static struct ipam_bounds *copy_bounds(
        struct arena *a, const struct ip_range *in, size_t n_in, size_t f, size_t *ret_n)
{
        struct ipam_bounds *v = arena_calloc(a, n_in, sizeof(*v));
        size_t n = 0, kept = 0;

        for (size_t i = 0; i < n_in; i++)
                if (in[i].first.family == ipam_family_at(f))
                        v[n++] = (struct ipam_bounds){ ipam_ip_to_u128(&in[i].first),
                                ipam_ip_to_u128(&in[i].last) };
        if (n > 1)
                qsort(v, n, sizeof(*v), bounds_cmp);
        for (size_t i = 0; i < n; i++) {
                if (kept > 0 && ipam_u128_cmp(v[i].first, v[kept - 1].last) <= 0) {
                        if (ipam_u128_cmp(v[i].last, v[kept - 1].last) > 0)
                                v[kept - 1].last = v[i].last;
                        continue;
                }
                v[kept++] = v[i];
        }
        *ret_n = kept;
        return v;
}

size_t ipam_bounds_search(const struct ipam_bounds *v, size_t n, struct u128 at)
{
        size_t lo = 0, hi = n;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (ipam_u128_cmp(v[mid].last, at) < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

bool ipam_bounds_contain(const struct ipam_bounds *v, size_t n, struct u128 at)
{
        size_t i = ipam_bounds_search(v, n, at);

        return i < n && ipam_u128_cmp(v[i].first, at) <= 0;
}

struct u128 ipam_count_usable(
        const struct ipam_pool_spec *spec, enum ip_family family, struct u128 first, struct u128 last)
{
        struct u128 n = ipam_u128_add_sat(ipam_u128_sub(last, first), ipam_u128_of(1));
        struct ip_range r = { ip_from_u128(family, first), ip_from_u128(family, last) };

        return spec->avoid_buggy ? ipam_u128_sub(n, ipam_u128_of(ip_range_count_buggy(&r))) : n;
}

static void copy_ranges(struct ipam_pool_spec *spec, const struct pool *in)
{
        spec->ranges = arena_calloc(spec->arena, in->n_ranges, sizeof(*spec->ranges));
        for (size_t i = 0; i < in->n_ranges; i++) {
                struct ipam_range *r = &spec->ranges[i];
                size_t f = ipam_family_index(in->ranges[i].first.family);

                r->first = ipam_ip_to_u128(&in->ranges[i].first);
                r->last = ipam_ip_to_u128(&in->ranges[i].last);
                r->family = in->ranges[i].first.family;
                r->order = (uint32_t)i;
                spec->n_ranges++;
                spec->has_family[f] = true;
                spec->capacity[f] = ipam_u128_add_sat(
                        spec->capacity[f], ipam_count_usable(spec, ipam_family_at(f), r->first, r->last));
        }
}

struct ipam_pool_spec *ipam_spec_new(const struct pool *in, const char *fingerprint)
{
        struct arena *a = arena_new(512 + in->n_ranges * sizeof(struct ipam_range));
        struct ipam_pool_spec *spec = arena_calloc(a, 1, sizeof(*spec));

        spec->arena = a;
        spec->name = arena_dup(a, in->meta.name);
        spec->fingerprint = arena_dup(a, fingerprint);
        spec->created_s = in->meta.created_s;
        spec->error = arena_dup(a, in->error);
        spec->auto_assign = in->auto_assign;
        spec->avoid_buggy = in->avoid_buggy_ips;
        spec->pinned = in->has_service_allocation;
        spec->priority = in->priority > 0 ? in->priority : INT64_MAX;
        spec->namespaces.v = arena_calloc(a, in->namespaces.n, sizeof(*spec->namespaces.v));
        for (size_t i = 0; i < in->namespaces.n; i++)
                spec->namespaces.v[spec->namespaces.n++] = arena_dup(a, in->namespaces.v[i]);
        copy_ranges(spec, in);
        for (size_t f = 0; f < 2; f++) {
                spec->reserved[f] = copy_bounds(a, in->reserved, in->n_reserved, f, &spec->n_reserved[f]);
                spec->covered[f] = copy_bounds(a, in->ranges, in->n_ranges, f, &spec->n_covered[f]);
        }
        selector_list_dup(&spec->ns_selectors, a, &in->ns_selectors);
        selector_list_dup(&spec->service_selectors, a, &in->service_selectors);
        return spec;
}

void ipam_spec_free(struct ipam_pool_spec *spec)
{
        if (spec)
                arena_free(spec->arena);
}

bool ipam_spec_covers(const struct ipam_pool_spec *spec, const struct ip *ip)
{
        size_t f = ipam_family_index(ip->family);

        return ipam_bounds_contain(spec->covered[f], spec->n_covered[f], ipam_ip_to_u128(ip));
}
