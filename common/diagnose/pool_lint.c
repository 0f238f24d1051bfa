/* SPDX-License-Identifier: Apache-2.0 */
/* Implements pool_lint.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/pool_lint.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"

constexpr int NAMED_MAX = 3; /* Maximum number of subnets that a message names. */
constexpr int SUBNETS_TEXT_MAX = NAMED_MAX * (IP_TEXT_MAX + 6) + 32;

/* ---- the nodes' subnets ---- */

static int compare_prefixes(const struct ip_prefix *a, const struct ip_prefix *b)
{
        int c = ip_cmp(&a->ip, &b->ip);

        return c != 0 ? c : (int)a->len - (int)b->len;
}

/* Returns false if there is no room for @prefix. */
static bool add_subnet(struct pool_lint_subnets *s, const struct ip_prefix *prefix)
{
        size_t lo = 0, hi = s->n;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;
                int c = compare_prefixes(&s->v[mid].prefix, prefix);

                if (c == 0) {
                        s->v[mid].n_links++;
                        return true;
                }
                if (c < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        if (s->n == POOL_LINT_SUBNETS_MAX)
                return false;
        ARRAY_RESERVE(s->v, s->cap, s->n + 1);
        memmove(&s->v[lo + 1], &s->v[lo], (s->n++ - lo) * sizeof(*s->v));
        s->v[lo] = (struct pool_lint_subnet){ *prefix, 1 };
        return true;
}

void pool_lint_subnets_add(struct pool_lint_subnets *s, const struct nodereport *report)
{
        s->is_incomplete |= !report || !nodereport_has_all_links(report);
        for (size_t i = 0; report && i < report->n_links; i++)
                for (size_t k = 0; k < report->links[i].n_subnets; k++)
                        s->is_incomplete |= !add_subnet(s, &report->links[i].subnets[k]);
}

bool pool_lint_subnets_known(const struct pool_lint_subnets *s)
{
        return s->n > 0 && !s->is_incomplete;
}

const struct ip_prefix *pool_lint_find_subnet(const struct pool_lint_subnets *s, const struct ip *ip)
{
        for (size_t i = 0; i < s->n; i++)
                if (ip_prefix_has(&s->v[i].prefix, ip))
                        return &s->v[i].prefix;
        return nullptr;
}

bool pool_lint_broadcast(const struct pool_lint_subnet *subnet, struct ip *ret)
{
        const bool has_broadcast = subnet->prefix.ip.family == IP_V4 && subnet->prefix.len <= 30;

        if (has_broadcast)
                *ret = ip_prefix_range(&subnet->prefix).last;
        return has_broadcast;
}

void pool_lint_subnets_fini(struct pool_lint_subnets *s)
{
        free(s->v);
        *s = (struct pool_lint_subnets){};
}

/* ---- ranges outside the subnets ---- */

/* True if a pool of @family could be taken from the subnet. */
static bool is_usable(const struct ip_prefix *p, enum ip_family family)
{
        return p->ip.family == family && p->len < ip_bits(&p->ip) && !ip_is_link_local(&p->ip);
}

/* Lists the usable subnets of @family and returns their number. Subnets that several nodes share hide those
 * of a single interface, which are usually Pod networks. */
static size_t format_subnets(
        char out[static SUBNETS_TEXT_MAX], const struct pool_lint_subnets *s, enum ip_family family)
{
        size_t min_links = 1, n = 0, len = 0;
        char ip[IP_TEXT_MAX];

        for (size_t i = 0; i < s->n; i++)
                if (is_usable(&s->v[i].prefix, family) && s->v[i].n_links > 1)
                        min_links = 2;
        for (size_t i = 0; i < s->n; i++) {
                const struct ip_prefix *p = &s->v[i].prefix;

                if (is_usable(p, family) && s->v[i].n_links >= min_links && n++ < NAMED_MAX)
                        len += (size_t)snprintf(out + len, SUBNETS_TEXT_MAX - len, "%s%s/%u",
                                len > 0 ? ", " : "", ip_format(&p->ip, ip), p->len);
        }
        if (n > NAMED_MAX)
                (void)snprintf(out + len, SUBNETS_TEXT_MAX - len, " and %zu more", n - NAMED_MAX);
        if (n == 0)
                (void)snprintf(out, SUBNETS_TEXT_MAX, "no node has an IPv%u subnet", family);
        return n;
}

/* Returns how much of @range the subnets contain: 0 for nothing, 1 for a part, 2 for both of its ends. */
static int coverage(const struct pool_lint_subnets *s, const struct ip_range *range)
{
        bool first = false, last = false, any = false;

        for (size_t i = 0; i < s->n && !(first && last); i++) {
                struct ip_range subnet = ip_prefix_range(&s->v[i].prefix);

                if (!ip_range_overlaps(&subnet, range))
                        continue;
                any = true;
                first |= ip_range_has(&subnet, &range->first);
                last |= ip_range_has(&subnet, &range->last);
        }
        return first && last ? 2 : any;
}

static const char *subnet_advice(size_t n_subnets)
{
        if (n_subnets == 0)
                return "Remove the range";
        return n_subnets == 1 ? "Choose a range in that subnet" : "Choose a range in one of them";
}

bool pool_lint_off_subnet(char out[static POOL_LINT_TEXT_MAX], const struct pool *p, size_t range,
        const struct pool_lint_subnets *subnets)
{
        const struct ip_range *r = &p->ranges[range];
        char first[IP_TEXT_MAX], last[IP_TEXT_MAX], entry[2 * IP_TEXT_MAX], names[SUBNETS_TEXT_MAX];
        int covered = p->is_routed || !pool_lint_subnets_known(subnets) ? 2 : coverage(subnets, r);
        size_t n;

        if (covered == 2)
                return false;
        /* The indexes of spec.addresses and of the ranges differ if an entry could not be parsed. */
        if (p->addresses.n == p->n_ranges && !strpbrk(p->addresses.v[range], " \t\n\v\f\r"))
                (void)snprintf(entry, sizeof(entry), "%s", p->addresses.v[range]);
        else
                (void)snprintf(entry, sizeof(entry), "%s-%s", ip_format(&r->first, first),
                        ip_format(&r->last, last));
        n = format_subnets(names, subnets, r->first.family);
        (void)snprintf(out, POOL_LINT_TEXT_MAX,
                "%s is %soutside every node's subnet (%s), so clients need a route to it. %s, or annotate a routed pool with metallb.io/" POOL_ROUTED_ANNOTATION
                "=true",
                entry, covered ? "partly " : "", names, subnet_advice(n));
        return true;
}

/* ---- host bits ---- */

bool pool_lint_host_bits(char out[static POOL_LINT_TEXT_MAX], const char *entry)
{
        char first[IP_TEXT_MAX], last[IP_TEXT_MAX], host_text[IP_TEXT_MAX], end_text[IP_TEXT_MAX];
        struct ip_prefix prefix;
        struct ip_range range;
        struct ip host, end;

        if (ip_prefix_parse(&prefix, entry, nullptr) < 0 ||
                ip_parse_n(&host, entry, strcspn(entry, "/")) < 0 || ip_equal(&host, &prefix.ip))
                return false;
        range = ip_prefix_range(&prefix);
        end = range.last;
        if (ip_is_buggy(&end) && !ip_equal(&host, &end))
                end.b[3]--; /* Do not suggest what is usually the broadcast address. */
        (void)snprintf(out, POOL_LINT_TEXT_MAX,
                "%.60s has host bits set and means all of %s-%s. To start at that IP, write %s-%s; otherwise write %s/%u",
                entry, ip_format(&range.first, first), ip_format(&range.last, last),
                ip_format(&host, host_text), ip_format(&end, end_text), first, prefix.len);
        return true;
}
