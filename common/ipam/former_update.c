/* SPDX-License-Identifier: Apache-2.0 */
/* Adds and removes the former addresses of a Service. Pure: no I/O, clock or logging.
 *
 * The place of a free address in its pool depends on whether a Service remembers it (see free_ranges.c). So it is
 * taken out of the free ranges before each change, and put back afterwards. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/ipam/conditions/condition_ips.h"
#include "common/ipam/internal.h"

/* Returns the pool of @ip, or NULL if @ip was not free. */
static struct ipam_pool *take_if_free(struct ipam *m, const struct ip *ip)
{
        const struct ipam_range *r = ipam_range_at(m, ip);

        return r && ipam_free_ranges_take(m, r->pool, ip) ? r->pool : NULL;
}

static void insert_first(struct ipam *m, struct ipam_svc *s, const struct ip *ip)
{
        struct ipam_pool *p = take_if_free(m, ip);
        struct ipam_former *x = xmalloc(sizeof(*x));

        *x = (struct ipam_former){ .next = s->formers, .ip = *ip };
        s->formers = x;
        ipam_tree_add(&m->formers, &x->by_ip, ipam_former_cmp);
        if (p)
                ipam_free_ranges_put(m, p, ip);
}

static void remove_at(struct ipam *m, struct ipam_former **link)
{
        struct ipam_former *x = *link;
        struct ipam_pool *p = take_if_free(m, &x->ip);

        *link = x->next;
        tree_remove(&m->formers, &x->by_ip);
        if (p)
                ipam_free_ranges_put(m, p, &x->ip);
        free(x);
}

static void forget(struct ipam *m, struct ipam_svc *s, const struct ip *ip)
{
        struct ipam_former **link = &s->formers;

        while (*link && !ip_equal(&(*link)->ip, ip))
                link = &(*link)->next;
        if (*link)
                remove_at(m, link);
}

/* Forgets the oldest address of @family if there is one too many. The address that @s owns counts too. */
static void enforce_limit(struct ipam *m, struct ipam_svc *s, uint8_t family)
{
        size_t n = ipam_svc_has_family(s, family);

        IPAM_FOREACH_FORMER (x, s, ipam_family_index(family))
                if (++n > FORMER_IPS_PER_FAMILY) {
                        forget(m, s, &x->ip);
                        return;
                }
}

void ipam_former_note_gain(struct ipam *m, struct ipam_svc *s, const struct ip *ip)
{
        forget(m, s, ip);
        enforce_limit(m, s, ip->family);
}

void ipam_former_forget_all(struct ipam *m, struct ipam_svc *s)
{
        while (s->formers)
                remove_at(m, &s->formers);
}

static void remember_unless_owned(struct ipam *m, struct ipam_svc *s, const struct ip *ip)
{
        if (ipam_svc_slot_for(s, ipam_alloc_find(m, ip)))
                return;
        forget(m, s, ip);
        insert_first(m, s, ip);
        enforce_limit(m, s, ip->family);
}

void ipam_former_note_loss(struct ipam *m, struct ipam_svc *s, const struct ip *ip)
{
        if (!ipam_set_aside_for(m, ip))
                remember_unless_owned(m, s, ip);
}

static void remember_status(struct ipam *m, struct ipam_svc *s, const struct request *q)
{
        const struct former_ips stored = former_ips_parse(q->former_message);
        const struct condition_ips assigned = condition_ips_parse_assigned(q->allocated_message);

        for (size_t i = stored.n; i-- > 0;)
                remember_unless_owned(m, s, &stored.v[i]);
        for (size_t i = 0; i < assigned.n; i++)
                remember_unless_owned(m, s, &assigned.v[i]);
        /* MetalLB writes no condition, only the pool annotation. */
        for (size_t i = 0; i < q->n_current; i++) {
                const bool is_from_metallb = assigned.n == 0 && *q->current_pool;

                if (is_from_metallb)
                        remember_unless_owned(m, s, &q->current[i]);
        }
}

void ipam_former_load(struct ipam *m, struct ipam_svc *s, const struct request *q)
{
        const bool has_status = *q->former_message || *q->allocated_message || q->n_current > 0;

        ipam_former_forget_all(m, s);
        if (has_status)
                remember_status(m, s, q);
}
