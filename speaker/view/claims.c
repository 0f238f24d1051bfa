/* SPDX-License-Identifier: Apache-2.0 */
/* Step 1 of the view: determines which IP addresses a Service claims, and whether the Service has endpoints.
 * Pure: no I/O, clock or logging. */
#include "speaker/view/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static bool has_usable(const struct vservice *s)
{
        for (const struct slot *slot = s->slices; slot; slot = slot->next)
                if (claim_has_usable_endpoint(slot->o))
                        return true;
        return false;
}

/* Updates any_endpoint. With externalTrafficPolicy Cluster, a Service that loses its last endpoint still
 * counts as having an endpoint during the grace period. */
static void judge_endpoints(struct view *v, struct vservice *s, uint64_t now_ms)
{
        if (has_usable(s)) {
                s->any_endpoint = s->had_endpoint = true;
                s->hold_until_ms = 0;
                return;
        }
        if (s->had_endpoint && s->hold_until_ms == 0 && s->o && !s->o->local_policy && v->hold_ms > 0) {
                s->hold_until_ms = now_ms + v->hold_ms;
                if (!s->held) {
                        s->held = true;
                        s->next_held = NULL;
                        *v->held_tail = s;
                        v->held_tail = &s->next_held;
                }
        }
        s->any_endpoint = s->hold_until_ms > now_ms && s->o && !s->o->local_policy;
        if (!s->any_endpoint) {
                s->had_endpoint = false;
                s->hold_until_ms = 0;
        }
}

/* Returns the index of @ip in v->sorted, or the index at which @ip would be inserted. */
static size_t place_of(const struct view *v, const struct ip *ip)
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

void view_drop_vip(struct view *v, struct vip *p)
{
        size_t at = place_of(v, &p->ip);

        HASH_DEL(v->vips, p);
        v->n_sorted--;
        memmove(v->sorted + at, v->sorted + at + 1, (v->n_sorted - at) * sizeof(struct vip *));
}

static int add_vip(struct view *v, struct vip *p)
{
        size_t at = place_of(v, &p->ip);

        if (v->n_sorted == v->cap_sorted) {
                size_t cap = MAX(2 * v->cap_sorted, (size_t)16);
                struct vip **more = realloc(v->sorted, cap * sizeof(struct vip *));

                if (!more)
                        return -ENOMEM;
                v->sorted = more;
                v->cap_sorted = cap;
        }
        HASH_ADD(hh, v->vips, ip, sizeof(p->ip), p);
        if (!p->hh.tbl)
                return -ENOMEM;
        memmove(v->sorted + at + 1, v->sorted + at, (v->n_sorted - at) * sizeof(struct vip *));
        v->sorted[at] = p;
        v->n_sorted++;
        return 0;
}

struct vip *view_vip_at(struct view *v, const struct ip *ip)
{
        struct vip *p;

        HASH_FIND(hh, v->vips, ip, sizeof(*ip), p);
        if (p)
                return p;
        p = calloc(1, sizeof(*p));
        if (!p)
                return NULL;
        p->ip = *ip;
        p->chosen = p->n_candidates = SIZE_MAX;
        if (add_vip(v, p) < 0) {
                free(p);
                return NULL;
        }
        return p;
}

static void attach(struct claim *c, struct vip *p)
{
        c->vip = p;
        c->next_in_vip = p->claims;
        p->claims = c;
}

static void detach(struct view *v, struct claim *c)
{
        struct claim **at = &c->vip->claims;

        while (*at != c)
                at = &(*at)->next_in_vip;
        *at = c->next_in_vip;
        view_mark_vip(v, c->vip);
        c->vip = NULL;
}

static struct claim *take_claim(struct claim **list, const struct ip *ip)
{
        for (struct claim **at = list; *at; at = &(*at)->next) {
                struct claim *c = *at;

                if (ip_equal(&c->ip, ip)) {
                        *at = c->next;
                        return c;
                }
        }
        return NULL;
}

/* Returns the Service's claim on @ip, unlinked from the Service's lists. Reuses a current or a recently
 * dropped claim, or else creates a claim. Returns NULL if allocation fails. */
static struct claim *claim_for(struct view *v, struct vservice *s, const struct ip *ip)
{
        struct claim *c = take_claim(&s->claims, ip);
        struct vip *p = c ? c->vip : view_vip_at(v, ip);

        if (c || !p)
                return c;
        /* Marking also ensures that the VIP is freed again if the claim cannot be allocated. */
        view_mark_vip(v, p);
        c = take_claim(&s->lost, ip);
        if (!c) {
                c = calloc(1, sizeof(*c));
                if (!c)
                        return NULL;
                c->s = s;
                c->ip = *ip;
                c->counted = UNCOUNTED;
        }
        attach(c, p);
        return c;
}

static void lose(struct view *v, struct vservice *s, struct claim *c, enum elect_reason why)
{
        detach(v, c);
        view_count_reason(v, &c->counted, UNCOUNTED);
        c->reason = why;
        c->next = s->lost;
        s->lost = c;
}

int view_refresh_service(struct view *v, struct vservice *s, uint64_t now_ms)
{
        struct claim *kept = NULL, **tail = &kept, *c;
        enum elect_reason reason;
        struct ip *ips;
        int r = 0;
        size_t n;

        if (view_scratch(&v->ips, s->o ? s->o->n_ingress : 0, sizeof(*ips)) < 0)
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
                lose(v, s, c, reason == ELECT_ANNOUNCED ? ELECT_IP_CHANGED : reason);
        }
        s->claims = kept;
        judge_endpoints(v, s, now_ms);
        for (c = s->claims; c; c = c->next)
                view_mark_vip(v, c->vip);
        view_count_reason(
                v, &s->counted, reason == ELECT_NO_IP || reason == ELECT_INVALID_IP ? reason : UNCOUNTED);
        view_mark_report(v, s);
        return 0;
}
