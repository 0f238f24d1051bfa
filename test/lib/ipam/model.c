/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the reference model of the allocation rules that common/ipam/ipam.h lists. */
#include "test/lib/ipam/model.h"

#include <stdio.h>
#include <string.h>

static bool in_range(const struct model_range *r, int ip)
{
        return r->first <= ip && ip <= r->last;
}

static bool covers(const struct model_pool *p, int ip)
{
        for (int i = 0; i < p->n; i++)
                if (in_range(&p->r[i], ip))
                        return true;
        return false;
}

static bool overlap(const struct model_pool *a, const struct model_pool *b)
{
        for (int i = 0; i < a->n; i++)
                for (int ip = a->r[i].first; ip <= a->r[i].last; ip++)
                        if (covers(b, ip))
                                return true;
        return false;
}

static bool overlaps_itself(const struct model_pool *p)
{
        for (int i = 0; i < p->n; i++)
                for (int j = i + 1; j < p->n; j++)
                        if (p->r[i].first <= p->r[j].last && p->r[j].first <= p->r[i].last)
                                return true;
        return false;
}

/* True if pool @a is older than pool @b. Ties are broken by index, which is also the name order. */
static bool older(const struct model *m, int a, int b)
{
        return m->pools[a].age != m->pools[b].age ? m->pools[a].age < m->pools[b].age : a < b;
}

void model_validate_pools(struct model *m)
{
        bool done[MODEL_POOLS] = {};

        for (int round = 0; round < MODEL_POOLS; round++) {
                int oldest = MODEL_NONE;
                struct model_pool *p;

                for (int i = 0; i < MODEL_POOLS; i++)
                        if (!done[i] && (oldest == MODEL_NONE || older(m, i, oldest)))
                                oldest = i;
                done[oldest] = true;
                p = &m->pools[oldest];
                p->is_invalid = p->broken || p->n == 0 || overlaps_itself(p);
                for (int i = 0; i < MODEL_POOLS; i++)
                        if (i != oldest && done[i] && m->pools[i].exists && !m->pools[i].is_invalid &&
                                overlap(p, &m->pools[i]))
                                p->is_invalid = true;
        }
}

int model_pool_of(const struct model *m, int ip)
{
        for (int i = 0; i < MODEL_POOLS; i++)
                if (m->pools[i].exists && !m->pools[i].is_invalid && covers(&m->pools[i], ip))
                        return i;
        return MODEL_NONE;
}

bool model_is_buggy(int ip)
{
        return ip < MODEL_V6 && (ip % 256 == 0 || ip % 256 == 255);
}

bool model_pool_allows(const struct model *m, const struct model_pool *p, const struct model_svc *s)
{
        if (!p->pinned)
                return true;
        if ((p->ns != MODEL_NONE || p->ns_label != MODEL_NONE) && p->ns != s->ns &&
                (p->ns_label == MODEL_NONE || p->ns_label != m->ns_label[s->ns]))
                return false;
        return p->svc_label == MODEL_NONE || p->svc_label == s->label;
}

static bool wants4(const struct model_svc *s)
{
        return s->families == MODEL_4 || s->families == MODEL_46 || s->families == MODEL_64;
}

static bool wants6(const struct model_svc *s)
{
        return s->families == MODEL_6 || s->families == MODEL_46 || s->families == MODEL_64;
}

bool model_wants(const struct model_svc *s, int ip)
{
        return s->families == MODEL_UNKNOWN || (ip >= MODEL_V6 ? wants6(s) : wants4(s));
}

bool model_is_managed(const struct model_svc *s)
{
        return s->exists && s->is_lb && !s->is_other_class;
}

bool model_is_plain(const struct model_svc *s)
{
        return model_is_managed(s) && !model_request_is_invalid(s) && s->n_ips == 0 && s->key == 0 &&
                s->external == MODEL_NONE;
}

static bool is_node(const struct model *m, int ip)
{
        for (int i = 0; i < MODEL_NODES; i++)
                if (m->nodes[i] == ip)
                        return true;
        return false;
}

bool model_looks_foreign(const struct model *m, const struct model_svc *s, int ip)
{
        for (int i = 0; i < MODEL_POOLS && !is_node(m, ip); i++)
                if (m->pools[i].exists && covers(&m->pools[i], ip))
                        return false;
        return s->n_now == 0 && s->n_ips == 0 && !s->bad_ips && s->pool == MODEL_NONE && s->key == 0;
}

bool model_keeps_nothing(const struct model_svc *s)
{
        return s->families == MODEL_EMPTY ||
                (s->policy == MODEL_REQUIRE && (s->families == MODEL_4 || s->families == MODEL_6));
}

static bool requests_other_families(const struct model_svc *s)
{
        bool has4 = false, has6 = false;

        for (int i = 0; i < s->n_ips; i++) {
                has4 |= s->ips[i] < MODEL_V6;
                has6 |= s->ips[i] >= MODEL_V6;
        }
        return s->n_ips > 0 && (has4 != wants4(s) || has6 != wants6(s));
}

bool model_request_is_invalid(const struct model_svc *s)
{
        return s->families >= MODEL_UNKNOWN || model_keeps_nothing(s) || s->bad_ips ||
                requests_other_families(s);
}

bool model_may_share(const struct model_svc *a, const struct model_svc *b)
{
        int backend_a = a->local ? a->selector : 0, backend_b = b->local ? b->selector : 0;

        return a->key != 0 && a->key == b->key && backend_a == backend_b && (a->ports & b->ports) == 0;
}

/* True if @s may keep an address of @p. A selector that matches no namespace takes no address away. */
static bool lets_keep(const struct model *m, const struct model_pool *p, const struct model_svc *s)
{
        struct model_pool without_selector = *p;
        bool has_namespace = p->ns != MODEL_NONE;

        for (int i = 0; i < MODEL_NS; i++)
                has_namespace |= m->ns_label[i] == p->ns_label;
        if (!has_namespace)
                without_selector.ns_label = MODEL_NONE;
        return model_pool_allows(m, &without_selector, s);
}

bool model_may_keep(const struct model *m, const struct model_svc *s, int ip, bool strict)
{
        int pool_index = model_pool_of(m, ip);

        if (pool_index != MODEL_NONE)
                return lets_keep(m, &m->pools[pool_index], s) &&
                        !(m->pools[pool_index].buggy && model_is_buggy(ip));
        for (int i = 0; i < MODEL_POOLS; i++) {
                const struct model_pool *p = &m->pools[i];

                if (!p->exists || !p->is_invalid)
                        continue;
                if (!strict || covers(p, ip) ||
                        (s->was_pool_annotation == i && s->n_was > 0 && s->was[0] == ip))
                        return true;
        }
        return false;
}

static bool requests(const struct model_svc *s, int ip)
{
        return (s->n_ips > 0 && s->ips[0] == ip) || (s->n_ips > 1 && s->ips[1] == ip);
}

bool model_has_only_nodes(const struct model *m, const struct model_pool *p, bool v6)
{
        int n = 0;

        for (int k = 0; k < p->n; k++)
                for (int ip = p->r[k].first; ip <= p->r[k].last; ip++) {
                        if (p->buggy && model_is_buggy(ip))
                                continue;
                        if ((ip >= MODEL_V6) != v6)
                                continue;
                        if (!is_node(m, ip))
                                return false;
                        n++;
                }
        return n > 0;
}

static bool is_reserved(const struct model *m, const struct model_pool *p, const struct model_svc *s, int ip)
{
        return (is_node(m, ip) && !requests(s, ip) && !model_has_only_nodes(m, p, ip >= MODEL_V6)) ||
                (p->has_reserved && in_range(&p->reserved, ip));
}

bool model_had(const struct model_svc *s, int ip)
{
        return (s->n_was > 0 && s->was[0] == ip) || (s->n_was > 1 && s->was[1] == ip);
}

bool model_has(const struct model_svc *s, int ip)
{
        return (s->n_now > 0 && s->now[0] == ip) || (s->n_now > 1 && s->now[1] == ip);
}

/* True if @t has a different class and its load balancer wrote @ip into its status. */
static bool in_other_class_status(const struct model_svc *t, int ip)
{
        return t->exists && t->is_lb && t->is_other_class && model_has(t, ip);
}

/* True if @t has the external IP @ip, and may use its pool. */
static bool withholds(const struct model *m, const struct model_svc *t, int ip)
{
        const int pool = t->exists && t->external == ip ? model_pool_of(m, ip) : MODEL_NONE;

        return pool != MODEL_NONE && model_pool_allows(m, &m->pools[pool], t);
}

/* True if @ip is an external IP of @t that blocks @s. @s can get such an address only by requesting it
 * explicitly, and only for different ports. */
static bool is_external_of(
        const struct model *m, const struct model_svc *t, const struct model_svc *s, int ip)
{
        return t != s && withholds(m, t, ip) && !(model_is_managed(t) && model_has(t, ip)) &&
                (!requests(s, ip) || (t->ports & s->ports) != 0);
}

bool model_is_external(const struct model *m, int ip)
{
        for (int i = 0; i < MODEL_SVCS; i++)
                if (withholds(m, &m->svcs[i], ip) || in_other_class_status(&m->svcs[i], ip))
                        return true;
        return false;
}

bool model_can_have(const struct model *m, const struct model_svc *s, int ip, bool on_request)
{
        int pool_index = model_pool_of(m, ip);
        const struct model_pool *p = &m->pools[pool_index == MODEL_NONE ? 0 : pool_index];

        if (pool_index == MODEL_NONE || (p->noauto && !on_request) || !model_pool_allows(m, p, s) ||
                (p->buggy && model_is_buggy(ip)) || is_reserved(m, p, s, ip))
                return false;
        for (int i = 0; i < MODEL_SVCS; i++) {
                const struct model_svc *t = &m->svcs[i];

                if (is_external_of(m, t, s, ip) || in_other_class_status(t, ip))
                        return false;
                for (int j = 0; t->exists && t->is_lb && !t->is_other_class && t != s && j < t->n_now; j++)
                        if (t->now[j] == ip && !model_may_share(s, t))
                                return false;
        }
        return true;
}

/* True if the Service has an address of the family, from the requested pool if it requests a pool. */
static bool has_family(const struct model *m, const struct model_svc *s, bool v6)
{
        for (int i = 0; i < s->n_now; i++) {
                int pool_index = model_pool_of(m, s->now[i]);

                if ((s->now[i] >= MODEL_V6) == v6 &&
                        (s->pool == MODEL_NONE || s->pool == pool_index ||
                                (pool_index == MODEL_NONE && s->pool < MODEL_POOLS &&
                                        m->pools[s->pool].exists && m->pools[s->pool].is_invalid)))
                        return true;
        }
        return false;
}

bool model_satisfied(const struct model *m, const struct model_svc *s)
{
        int n = (wants4(s) ? 1 : 0) + (wants6(s) ? 1 : 0);

        if (model_request_is_invalid(s))
                return false;
        for (int i = 0; i < s->n_ips; i++)
                if (!model_has(s, s->ips[i]))
                        return false;
        if (s->n_ips > 0 && s->pool == MODEL_POOLS)
                return false;
        return s->n_now == n && (!wants4(s) || has_family(m, s, false)) &&
                (!wants6(s) || has_family(m, s, true));
}

/* True if @s is a PreferDualStack Service that already has one of the addresses that it requests. */
static bool prefers_second(const struct model *m, const struct model_svc *s)
{
        return s->policy == MODEL_PREFER && (has_family(m, s, false) || has_family(m, s, true));
}

static bool any_free(const struct model *m, const struct model_svc *s, bool v6)
{
        for (int i = 0; i < MODEL_POOLS; i++) {
                const struct model_pool *p = &m->pools[i];
                /* A pool that already serves the Service is also tried for the other family. */
                bool own = false;

                if (!p->exists || p->is_invalid || (s->pool != MODEL_NONE && s->pool != i))
                        continue;
                for (int j = 0; j < s->n_now; j++)
                        own |= model_pool_of(m, s->now[j]) == i;
                if (!own && prefers_second(m, s))
                        continue;
                for (int k = 0; k < p->n; k++)
                        for (int ip = p->r[k].first; ip <= p->r[k].last; ip++)
                                if ((ip >= MODEL_V6) == v6 && model_can_have(m, s, ip, own || s->pool == i))
                                        return true;
        }
        return false;
}

const char *model_missed_allocation(const struct model *m, const struct model_svc *s)
{
        bool want[2] = { wants4(s), wants6(s) }, missing[2], can[2];

        if (model_request_is_invalid(s) || model_satisfied(m, s))
                return 0;
        if (s->n_ips > 0) {
                for (int i = 0; i < s->n_ips; i++)
                        if (!(model_has(s, s->ips[i]) &&
                                    (s->pool == MODEL_NONE || s->pool == model_pool_of(m, s->ips[i]))) &&
                                (!model_can_have(m, s, s->ips[i], true) ||
                                        (s->pool != MODEL_NONE && s->pool != model_pool_of(m, s->ips[i]))))
                                return 0;
                return "the requested addresses are available";
        }
        if (want[0] && want[1] && s->policy == MODEL_SINGLE)
                return 0;
        for (int f = 0; f < 2; f++) {
                missing[f] = want[f] && !has_family(m, s, f);
                can[f] = missing[f] && any_free(m, s, f);
        }
        if (s->policy == MODEL_REQUIRE)
                return (can[0] || !missing[0]) && (can[1] || !missing[1])
                        ? "all missing families are available"
                        : 0;
        return can[0] ? "an IPv4 address is available" : can[1] ? "an IPv6 address is available" : 0;
}

bool model_could_swap(struct model *m, struct model_svc *a, struct model_svc *b)
{
        const struct model_svc was_a = *a, was_b = *b;
        bool could = false;

        /* Skip reserved addresses, because the allocator knows the ports of only some Services when it looks
         * for a swap. */
        for (int i = 0; i < a->n_ips || i < b->n_ips; i++)
                if ((i < a->n_ips && model_is_external(m, a->ips[i])) ||
                        (i < b->n_ips && model_is_external(m, b->ips[i])))
                        return false;
        if (a->n_ips == 0 || b->n_ips == 0 || model_satisfied(m, a) || model_satisfied(m, b))
                return false;
        a->n_now = b->n_now = 0;
        if (model_missed_allocation(m, a)) {
                a->n_now = a->n_ips;
                a->now[0] = a->ips[0];
                a->now[1] = a->ips[1];
                could = model_missed_allocation(m, b) != 0;
        }
        *a = was_a;
        *b = was_b;
        return could;
}

int model_rank(const struct model *m, int pool, bool v6)
{
        const struct model_pool *p = &m->pools[pool];
        const int priority = p->prio > 0 ? p->prio : 100;

        return 1000 * model_has_only_nodes(m, p, v6) + (p->pinned ? priority : 101);
}

int model_former_position(const struct model_former *l, int ip)
{
        for (int i = 0; i < l->n; i++)
                if (l->v[i] == ip)
                        return i;
        return MODEL_REMEMBERS;
}

struct model_former model_expected_former(const struct model_svc *s, bool v6)
{
        const struct model_former *old = &s->was_former[v6];
        struct model_former l = {};
        int limit = MODEL_REMEMBERS;

        for (int i = 0; i < s->n_now; i++)
                limit -= (s->now[i] >= MODEL_V6) == v6;
        for (int i = 0; i < s->n_was; i++)
                if ((s->was[i] >= MODEL_V6) == v6 && !model_has(s, s->was[i]))
                        l.v[l.n++] = s->was[i];
        for (int i = 0; i < old->n && l.n < limit; i++)
                if (!model_has(s, old->v[i]))
                        l.v[l.n++] = old->v[i];
        return l;
}

int model_first_free_former(const struct model *m, const struct model_svc *s, const struct model_former *l)
{
        for (int k = 0; k < l->n; k++) {
                const int ip = l->v[k];
                bool is_free = model_can_have(m, s, ip, s->pool != MODEL_NONE) &&
                        (s->pool == MODEL_NONE || s->pool == model_pool_of(m, ip)) &&
                        !model_is_external(m, ip);

                for (int i = 0; i < MODEL_SVCS; i++)
                        is_free &= !model_had(&m->svcs[i], ip);
                if (is_free)
                        return ip;
        }
        return MODEL_NONE;
}

static bool is_remembered(const struct model *m, int ip)
{
        for (int i = 0; i < MODEL_SVCS; i++)
                if (model_former_position(&m->svcs[i].former[ip >= MODEL_V6], ip) < MODEL_REMEMBERS)
                        return true;
        return false;
}

static int first_in_pool(const struct model *m, const struct model_svc *s, const struct model_pool *p,
        bool v6, bool remembered)
{
        for (int k = 0; k < p->n; k++)
                for (int ip = p->r[k].first; ip <= p->r[k].last; ip++)
                        if ((ip >= MODEL_V6) == v6 && model_can_have(m, s, ip, false) &&
                                is_remembered(m, ip) == remembered)
                                return ip;
        return MODEL_NONE;
}

int model_first_fit(const struct model *m, const struct model_svc *s, bool v6)
{
        int best = MODEL_NONE, best_cost = 0;

        for (int i = 0; i < MODEL_POOLS; i++) { /* This is also the name order. */
                if (!m->pools[i].exists || m->pools[i].is_invalid)
                        continue;
                for (int remembered = 0; remembered < 2; remembered++) {
                        const int ip = first_in_pool(m, s, &m->pools[i], v6, remembered);
                        const int cost = 2 * model_rank(m, i, v6) + remembered;

                        if (ip != MODEL_NONE && (best == MODEL_NONE || cost < best_cost)) {
                                best = ip;
                                best_cost = cost;
                        }
                }
        }
        return best;
}

const char *model_ip_text(int ip, char out[static 32])
{
        if (ip < MODEL_V6)
                (void)snprintf(out, 32, "10.0.%d.%d", ip / 256, ip % 256);
        else if (ip == MODEL_V6)
                (void)snprintf(out, 32, "fd00::");
        else
                (void)snprintf(out, 32, "fd00::%x", (unsigned)(ip - MODEL_V6));
        return out;
}

int model_ip_number(const char *text)
{
        unsigned a, b;

        if (sscanf(text, "10.0.%u.%u", &a, &b) == 2)
                return (int)(a * 256 + b);
        if (sscanf(text, "fd00::%x", &a) == 1)
                return (int)(MODEL_V6 + a);
        return strncmp(text, "fd00::", 6) == 0 ? MODEL_V6 : MODEL_NONE;
}

const char *model_key_text(int i, char out[static 16])
{
        (void)snprintf(out, 16, "n%d/s%02d", i % MODEL_NS, i);
        return out;
}
