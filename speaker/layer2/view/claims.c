/* SPDX-License-Identifier: Apache-2.0 */
/* Step 1 of the view: determines which IP addresses a Service claims, and whether the Service has endpoints.
 * Pure: no I/O, clock or logging. */
#include "speaker/layer2/view/internal.h"

#include <errno.h>
#include <stdlib.h>

#include "common/base/alloc.h"

static bool has_usable_endpoint(const struct l2view_service *s)
{
        for (const struct l2view_endpointslice_ref *ref = s->endpointslices; ref; ref = ref->next)
                if (claim_has_usable_endpoint(ref->o))
                        return true;
        return false;
}

/* Updates any_endpoint. With externalTrafficPolicy Cluster, a Service that loses its last endpoint still
 * counts as having an endpoint during the grace period. */
static void update_endpoint_state(struct l2view *v, struct l2view_service *s, uint64_t now_ms)
{
        if (has_usable_endpoint(s)) {
                s->any_endpoint = s->had_endpoint = true;
                s->grace_until_ms = 0;
                return;
        }
        if (s->had_endpoint && s->grace_until_ms == 0 && s->o && !s->o->local_policy && v->grace_ms > 0) {
                s->grace_until_ms = now_ms + v->grace_ms;
                if (s->in_grace)
                        TAILQ_REMOVE(&v->grace_queue, s, grace_link);
                s->in_grace = true;
                TAILQ_INSERT_TAIL(&v->grace_queue, s, grace_link);
        }
        s->any_endpoint = s->grace_until_ms > now_ms && s->o && !s->o->local_policy;
        if (!s->any_endpoint) {
                s->had_endpoint = false;
                s->grace_until_ms = 0;
        }
}

static void attach(struct l2view_claim *c, struct l2view_vip *vip)
{
        assert(!c->vip);
        c->vip = vip;
        c->next_in_vip = vip->claims;
        vip->claims = c;
}

static void detach(struct l2view *v, struct l2view_claim *c)
{
        struct l2view_claim **at = &c->vip->claims;

        while (*at != c)
                at = &(*at)->next_in_vip;
        *at = c->next_in_vip;
        l2view_mark_vip(v, c->vip);
        c->vip = NULL;
}

static struct l2view_claim *take_claim(struct l2view_claim **list, const struct ip *ip)
{
        for (struct l2view_claim **at = list; *at; at = &(*at)->next) {
                struct l2view_claim *c = *at;

                if (ip_equal(&c->ip, ip)) {
                        *at = c->next;
                        return c;
                }
        }
        return NULL;
}

/* Returns the Service's claim on @ip (the record that @ip is in the Service's status), unlinked from the
 * Service's lists of current and dropped claims. Reuses a current or a recently dropped claim, or else
 * creates a claim. Returns NULL if allocation fails. */
static struct l2view_claim *claim_for(struct l2view *v, struct l2view_service *s, const struct ip *ip)
{
        struct l2view_claim *c = take_claim(&s->claims, ip);
        struct l2view_vip *vip = c ? c->vip : l2view_get_vip(v, ip);

        if (c || !vip)
                return c;
        /* Marking the VIP for step 2 (the election) also ensures that the VIP is freed again if the claim
         * cannot be allocated. */
        l2view_mark_vip(v, vip);
        c = take_claim(&s->dropped, ip);
        if (!c) {
                c = xcalloc(1, sizeof(*c));
                if (!c)
                        return NULL;
                c->s = s;
                c->ip = *ip;
                c->counted = L2VIEW_UNCOUNTED;
        }
        attach(c, vip);
        return c;
}

static void drop_claim(
        struct l2view *v, struct l2view_service *s, struct l2view_claim *c, enum elect_reason why)
{
        detach(v, c);
        l2view_count_reason(v, &c->counted, L2VIEW_UNCOUNTED);
        c->reason = why;
        c->next = s->dropped;
        s->dropped = c;
}

int l2view_refresh_service(struct l2view *v, struct l2view_service *s, uint64_t now_ms)
{
        struct l2view_claim *kept = NULL, **tail = &kept, *c;
        enum elect_reason reason;
        struct ip *ips;
        int r = 0;
        size_t n;

        if (l2view_scratch_reserve(&v->ips, s->o ? s->o->n_ingress : 0, sizeof(*ips)) < 0)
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
                l2view_mark_vip(v, c->vip);
        l2view_count_reason(v, &s->counted,
                reason == ELECT_NO_IP || reason == ELECT_INVALID_IP ? reason : L2VIEW_UNCOUNTED);
        l2view_mark_report(v, s);
        return 0;
}

void l2view_free_claims(struct l2view *v, struct l2view_claim *c)
{
        for (struct l2view_claim *next; c; c = next) {
                next = c->next;
                ifset_unref(&v->interfaces, c->reported_interfaces);
                l2view_set_claim_state(v, c, L2VIEW_NOT_ANNOUNCED);
                l2view_count_reason(v, &c->counted, L2VIEW_UNCOUNTED);
                free(c);
        }
}
