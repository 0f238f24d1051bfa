/* SPDX-License-Identifier: Apache-2.0 */
/* Step 1 of the view: determines which IP addresses a Service claims, and whether the Service has endpoints.
 * Pure: no I/O, clock or logging. */
#include "speaker/view/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static bool has_usable_endpoint(const struct view_service *s)
{
        for (const struct view_endpointslice_ref *ref = s->endpointslices; ref; ref = ref->next)
                if (claim_has_usable_endpoint(ref->o))
                        return true;
        return false;
}

/* Updates any_endpoint. With externalTrafficPolicy Cluster, a Service that loses its last endpoint still
 * counts as having an endpoint during the grace period. */
static void update_endpoint_state(struct view *v, struct view_service *s, uint64_t now_ms)
{
        if (has_usable_endpoint(s)) {
                s->any_endpoint = s->had_endpoint = true;
                s->grace_until_ms = 0;
                return;
        }
        if (s->had_endpoint && s->grace_until_ms == 0 && s->o && !s->o->local_policy && v->grace_ms > 0) {
                s->grace_until_ms = now_ms + v->grace_ms;
                if (!s->in_grace) {
                        s->in_grace = true;
                        s->next_in_grace = NULL;
                        *v->grace_tail = s;
                        v->grace_tail = &s->next_in_grace;
                }
        }
        s->any_endpoint = s->grace_until_ms > now_ms && s->o && !s->o->local_policy;
        if (!s->any_endpoint) {
                s->had_endpoint = false;
                s->grace_until_ms = 0;
        }
}

/* Returns the index of @ip in v->sorted, or the index at which @ip would be inserted. */
static size_t sorted_index_of(const struct view *v, const struct ip *ip)
{
        size_t lo = 0, hi = v->n_sorted;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (ip_cmp(&v->sorted[mid]->ip, ip) < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

void view_drop_vip(struct view *v, struct view_vip *vip)
{
        size_t at = sorted_index_of(v, &vip->ip);

        HASH_DEL(v->vips, vip);
        v->n_sorted--;
        memmove(v->sorted + at, v->sorted + at + 1, (v->n_sorted - at) * sizeof(struct view_vip *));
}

static int add_vip(struct view *v, struct view_vip *vip)
{
        size_t at = sorted_index_of(v, &vip->ip);

        if (v->n_sorted == v->cap_sorted) {
                size_t cap = MAX(2 * v->cap_sorted, (size_t)16);
                struct view_vip **more = realloc(v->sorted, cap * sizeof(struct view_vip *));

                if (!more)
                        return -ENOMEM;
                v->sorted = more;
                v->cap_sorted = cap;
        }
        HASH_ADD(hh, v->vips, ip, sizeof(vip->ip), vip);
        if (!vip->hh.tbl)
                return -ENOMEM;
        memmove(v->sorted + at + 1, v->sorted + at, (v->n_sorted - at) * sizeof(struct view_vip *));
        v->sorted[at] = vip;
        v->n_sorted++;
        return 0;
}

struct view_vip *view_get_vip(struct view *v, const struct ip *ip)
{
        struct view_vip *vip;

        HASH_FIND(hh, v->vips, ip, sizeof(*ip), vip);
        if (vip)
                return vip;
        vip = calloc(1, sizeof(*vip));
        if (!vip)
                return NULL;
        vip->ip = *ip;
        vip->chosen = vip->n_candidates = SIZE_MAX;
        if (add_vip(v, vip) < 0) {
                free(vip);
                return NULL;
        }
        return vip;
}

static void attach(struct view_claim *c, struct view_vip *vip)
{
        c->vip = vip;
        c->next_in_vip = vip->claims;
        vip->claims = c;
}

static void detach(struct view *v, struct view_claim *c)
{
        struct view_claim **at = &c->vip->claims;

        while (*at != c)
                at = &(*at)->next_in_vip;
        *at = c->next_in_vip;
        view_mark_vip(v, c->vip);
        c->vip = NULL;
}

static struct view_claim *take_claim(struct view_claim **list, const struct ip *ip)
{
        for (struct view_claim **at = list; *at; at = &(*at)->next) {
                struct view_claim *c = *at;

                if (ip_equal(&c->ip, ip)) {
                        *at = c->next;
                        return c;
                }
        }
        return NULL;
}

/* Returns the Service's claim on @ip, unlinked from the Service's lists. Reuses a current or a recently
 * dropped claim, or else creates a claim. Returns NULL if allocation fails. */
static struct view_claim *claim_for(struct view *v, struct view_service *s, const struct ip *ip)
{
        struct view_claim *c = take_claim(&s->claims, ip);
        struct view_vip *vip = c ? c->vip : view_get_vip(v, ip);

        if (c || !vip)
                return c;
        /* Marking also ensures that the VIP is freed again if the claim cannot be allocated. */
        view_mark_vip(v, vip);
        c = take_claim(&s->dropped, ip);
        if (!c) {
                c = calloc(1, sizeof(*c));
                if (!c)
                        return NULL;
                c->s = s;
                c->ip = *ip;
                c->counted = VIEW_UNCOUNTED;
        }
        attach(c, vip);
        return c;
}

static void drop_claim(struct view *v, struct view_service *s, struct view_claim *c, enum elect_reason why)
{
        detach(v, c);
        view_count_reason(v, &c->counted, VIEW_UNCOUNTED);
        c->reason = why;
        c->next = s->dropped;
        s->dropped = c;
}

int view_refresh_service(struct view *v, struct view_service *s, uint64_t now_ms)
{
        struct view_claim *kept = NULL, **tail = &kept, *c;
        enum elect_reason reason;
        struct ip *ips;
        int r = 0;
        size_t n;

        if (view_scratch_reserve(&v->ips, s->o ? s->o->n_ingress : 0, sizeof(*ips)) < 0)
                return -ENOMEM;
        ips = v->ips.p;
        reason = claim_addresses(s->o, v->lb_class, ips, &n);
        for (size_t i = 0; i < n && r == 0; i++) {
                c = claim_for(v, s, &ips[i]);
                if (!c) {
                        r = -ENOMEM;
                        break;
                }
                *tail = c;
                tail = &c->next;
                *tail = NULL;
        }
        if (r < 0) { /* Keep the claims that were not processed. The retry will update them. */
                *tail = s->claims;
                s->claims = kept;
                return r;
        }
        while ((c = s->claims) != NULL) {
                s->claims = c->next;
                drop_claim(v, s, c, reason == ELECT_ANNOUNCED ? ELECT_IP_CHANGED : reason);
        }
        s->claims = kept;
        update_endpoint_state(v, s, now_ms);
        for (c = s->claims; c; c = c->next)
                view_mark_vip(v, c->vip);
        view_count_reason(v, &s->counted,
                reason == ELECT_NO_IP || reason == ELECT_INVALID_IP ? reason : VIEW_UNCOUNTED);
        view_mark_report(v, s);
        return 0;
}
