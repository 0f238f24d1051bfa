/* SPDX-License-Identifier: Apache-2.0 */
/* Adds and removes the former addresses of a Service. Pure: no I/O, clock or logging.
 *
 * The place of a free address in its pool depends on whether a Service remembers it (see free_ranges.c). So it is
 * taken out of the free ranges before each change, and put back afterwards. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/ipam/conditions/condition_ips.h"
#include "common/ipam/internal.h"

/* Returns the pool of @ip, or nullptr if @ip was not free. */
static struct ipam_pool *take_if_free(struct ipam *m, const struct ip *ip)
{
        const struct ipam_range *r = ipam_range_at(m, ip);

        return r && ipam_free_ranges_take(m, r->pool, ip) ? r->pool : nullptr;
}

static void insert_first(struct ipam *m, struct ipam_svc *s, const struct ipam_former *from)
{
        struct ipam_pool *p = take_if_free(m, &from->loss.ip);
        struct ipam_former *x = xmalloc(sizeof(*x));

        *x = *from;
        x->next = s->formers;
        s->formers = x;
        ipam_tree_add(&m->formers, &x->by_ip, ipam_former_cmp);
        if (p)
                ipam_free_ranges_put(m, p, &x->loss.ip);
}

static void remove_at(struct ipam *m, struct ipam_former **link)
{
        struct ipam_former *x = *link;
        struct ipam_pool *p = take_if_free(m, &x->loss.ip);

        *link = x->next;
        tree_remove(&m->formers, &x->by_ip);
        if (p)
                ipam_free_ranges_put(m, p, &x->loss.ip);
        free(x);
}

/* Returns the link to the entry for @ip, or the end of the list. */
static struct ipam_former **find_link(struct ipam_svc *s, const struct ip *ip)
{
        struct ipam_former **link = &s->formers;

        while (*link && !ip_equal(&(*link)->loss.ip, ip))
                link = &(*link)->next;
        return link;
}

static void forget(struct ipam *m, struct ipam_svc *s, const struct ip *ip)
{
        struct ipam_former **link = find_link(s, ip);

        if (*link)
                remove_at(m, link);
}

/* Forgets the oldest address of @family if there is one too many. The address that @s owns counts too. */
static void enforce_limit(struct ipam *m, struct ipam_svc *s, enum ip_family family)
{
        size_t n = ipam_svc_has_family(s, family);

        IPAM_FOREACH_FORMER (x, s, ipam_family_index(family))
                if (++n > FORMER_IPS_PER_FAMILY) {
                        forget(m, s, &x->loss.ip);
                        return;
                }
}

/* The addresses that the Service had between the loss of @returned and its return were only temporary, so `reclaim`
 * must not move it to them. After a long time, though, the return is more likely the mistake than its undoing. */
static void mark_temporary_ips(
        const struct ipam *m, struct ipam_svc *s, const struct ipam_former *returned, enum former_cause cause)
{
        const bool is_recent = m->wall_s - returned->loss.lost_s <= FORMER_IPS_RECENT_S;
        const bool undoes_loss =
                cause == FORMER_RECLAIM || (returned->loss.cause == FORMER_CONFIGURATION && is_recent);

        if (!undoes_loss)
                return;
        for (struct ipam_former *x = s->formers; x != returned; x = x->next)
                x->loss.is_temporary |= x->loss.ip.family == returned->loss.ip.family;
}

void ipam_former_note_gain(struct ipam *m, struct ipam_svc *s, const struct ip *ip, enum former_cause cause)
{
        struct ipam_former **link = find_link(s, ip);

        if (*link) {
                mark_temporary_ips(m, s, *link, cause);
                remove_at(m, link);
        }
        enforce_limit(m, s, ip->family);
}

void ipam_former_forget_all(struct ipam *m, struct ipam_svc *s)
{
        while (s->formers)
                remove_at(m, &s->formers);
}

static void remember_unless_owned(struct ipam *m, struct ipam_svc *s, const struct ipam_former *x)
{
        if (ipam_svc_slot_for(s, ipam_alloc_find(m, &x->loss.ip)))
                return;
        forget(m, s, &x->loss.ip);
        insert_first(m, s, x);
        enforce_limit(m, s, x->loss.ip.family);
}

void ipam_former_note_loss(struct ipam *m, struct ipam_svc *s, const struct ipam_alloc *alloc,
        enum former_cause cause, int64_t lost_s)
{
        const struct ipam_former x = { .loss = { .ip = alloc->ip, .cause = cause, .lost_s = lost_s },
                .pool_hash = ipam_pool_name_hash(alloc->pool->spec->name) };

        if (!ipam_set_aside_for(m, &alloc->ip))
                remember_unless_owned(m, s, &x);
}

/* The status does not say which pool an address came from. The annotation names the pool of the Service's first address. */
static struct ipam_former former_from_status(
        const struct ipam *m, const struct request *q, const struct former_ip *loss)
{
        const struct ipam_range *r = ipam_range_at(m, &loss->ip);

        return (struct ipam_former){ .loss = *loss,
                .pool_hash = ipam_pool_name_hash(r ? r->pool->spec->name : q->current_pool) };
}

static void remember_unwritten_loss(
        struct ipam *m, struct ipam_svc *s, const struct request *q, const struct ip *ip)
{
        const enum former_cause cause = q->loss_causes[ipam_family_index(ip->family)];
        const struct ipam_former x = former_from_status(m, q,
                &(struct former_ip){
                        .ip = *ip, .cause = cause, .lost_s = ipam_loss_time(m, cause, q->reclaim_s) });

        remember_unless_owned(m, s, &x);
}

static void remember_status(struct ipam *m, struct ipam_svc *s, const struct request *q)
{
        const struct former_ips stored = former_ips_parse(q->former_message);
        const struct condition_ips assigned = condition_ips_parse_assigned(q->allocated_message);

        for (size_t i = stored.n; i-- > 0;) {
                struct ipam_former x = former_from_status(m, q, &stored.v[i]);

                x.is_stored = true;
                remember_unless_owned(m, s, &x);
        }
        for (size_t i = 0; i < assigned.n; i++)
                remember_unwritten_loss(m, s, q, &assigned.v[i]);
        /* MetalLB writes no condition, only the pool annotation. */
        for (size_t i = 0; i < q->n_current; i++) {
                const bool is_from_metallb = assigned.n == 0 && *q->current_pool;

                if (is_from_metallb)
                        remember_unwritten_loss(m, s, q, &q->current[i]);
        }
}

void ipam_former_load(struct ipam *m, struct ipam_svc *s, const struct request *q)
{
        const bool has_status = *q->former_message || *q->allocated_message || q->n_current > 0;

        ipam_former_forget_all(m, s);
        if (has_status)
                remember_status(m, s, q);
}

void ipam_former_follow_status(struct ipam *m, struct ipam_svc *s, const struct request *q)
{
        struct former_ips stored;

        if (!s->formers)
                return;
        stored = former_ips_parse(q->former_message);
        for (struct ipam_former **link = &s->formers; *link;) {
                struct ipam_former *x = *link;
                const struct former_ip *listed = former_ips_find(&stored, &x->loss.ip);
                const bool was_removed = x->is_stored && !listed && !q->lacks_conditions;

                if (was_removed) {
                        remove_at(m, link);
                        continue;
                }
                /* The status can still list an earlier loss of the same address. */
                x->is_stored = listed && listed->lost_s == x->loss.lost_s;
                link = &x->next;
        }
}

void ipam_set_wall_clock(struct ipam *m, int64_t wall_s)
{
        m->wall_s = wall_s;
}
