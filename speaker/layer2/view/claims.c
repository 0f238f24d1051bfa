/* SPDX-License-Identifier: Apache-2.0 */
/* Step 1: links the claims of a Service that the view presents to their VIPs. Pure: no I/O, clock or logging. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/layer2/view/internal.h"

/* A Service that regains an address before the loss was reported continues with the old claim's state. */
static struct l2view_claim initial_state(struct l2view_service *service, const struct ip *ip)
{
        for (struct l2view_lost_claim **at = &service->lost; *at; at = &(*at)->next) {
                if (ip_equal(&(*at)->ip, ip)) {
                        CLEANUP(freep) struct l2view_lost_claim *lost = *at;

                        *at = lost->next;
                        return lost->claim;
                }
        }
        return (struct l2view_claim){ .reported_reason = L2VIEW_UNCOUNTED, .counted = L2VIEW_UNCOUNTED };
}

static void attach(struct l2view *v, struct view_service *s, struct view_claim *claim)
{
        struct l2view_claim *c = l2view_claim_of(v, claim);

        *c = initial_state(l2view_service_of(v, s), &claim->ip);
        c->s = s;
        c->vip = l2view_get_vip(v, &claim->ip);
        c->next_in_vip = c->vip->claims;
        c->vip->claims = c;
}

static void detach(struct l2view *v, struct l2view_claim *c)
{
        struct l2view_claim **at = &c->vip->claims;

        while (*at != c)
                at = &(*at)->next_in_vip;
        *at = c->next_in_vip;
        l2view_mark_vip(v, c->vip);
        c->vip = nullptr;
}

static void lose(struct l2view *v, struct view_claim *claim, enum announce_reason why)
{
        struct l2view_claim *c = l2view_claim_of(v, claim);
        struct l2view_service *service = l2view_service_of(v, c->s);
        struct l2view_lost_claim *lost = xmalloc(sizeof(*lost));

        detach(v, c);
        l2view_count_reason(v, c->counted, L2VIEW_UNCOUNTED);
        c->reported_reason = c->counted = L2VIEW_UNCOUNTED;
        c->reason = why;
        *lost = (struct l2view_lost_claim){ .next = service->lost, .claim = *c, .ip = claim->ip };
        service->lost = lost;
}

/* A Service without an address is counted only if it is one of this load balancer. */
static enum announce_reason counted_as(enum announce_reason why)
{
        return why == REASON_NO_IP || why == REASON_INVALID_IP ? why : L2VIEW_UNCOUNTED;
}

void l2view_update_claims(struct l2view *v, const struct view_change *change)
{
        struct view_service *s = change->service;
        struct l2view_service *service = l2view_service_of(v, s);
        const enum announce_reason counted = counted_as(change->reason);

        for (struct view_claim *claim = s->claims; claim; claim = claim->next) {
                if (!l2view_claim_of(v, claim)->vip)
                        attach(v, s, claim);
                l2view_mark_vip(v, l2view_claim_of(v, claim)->vip);
        }
        for (struct view_claim *claim = change->lost; claim; claim = claim->next)
                if (l2view_claim_of(v, claim)->vip)
                        lose(v, claim, change->reason);
        l2view_count_reason(v, counted_as(service->no_address_reason), counted);
        service->no_address_reason = counted == L2VIEW_UNCOUNTED ? REASON_ANNOUNCED : counted;
        l2view_mark_report(v, s);
}

void l2view_free_lost_claims(struct l2view *v, struct l2view_service *service)
{
        for (struct l2view_lost_claim *lost; (lost = service->lost) != nullptr;) {
                service->lost = lost->next;
                ifset_unref(&v->interfaces, lost->claim.reported_interfaces);
                free(lost);
        }
}
