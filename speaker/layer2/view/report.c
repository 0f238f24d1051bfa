/* SPDX-License-Identifier: Apache-2.0 */
/* Step 3 of the view: derives the state of each address of a Service from the election, the failover state
 * and the link health, and reports what has changed. Pure: no I/O, clock or logging. */

#include "speaker/layer2/view/internal.h"

/* True if a link failure should be reported for a VIP that this node does not answer for. The dataplane
 * thread cannot activate the VIP, and one of these holds: no other node can take the VIP; no other node will,
 * because there are no candidate lists; or this node has none of the interfaces that the L2Advertisements
 * name. */
static bool cannot_become_active(
        const struct l2view *v, const struct l2view_vip *vip, enum link_state link_state)
{
        return link_state < LINK_STATE_UNKNOWN &&
                (!v->use_candidate_lists || vip->n_candidates == 1 ||
                        (link_state == LINK_STATE_DOWN && vip->interfaces));
}

/* Sets the state of an address that this node should announce, according to the state of its interfaces. */
static void apply_link_state(
        const struct l2view_claim *c, enum link_state link_state, struct l2view_address *a)
{
        static const enum announce_reason why[] = { [LINK_STATE_DOWN] = REASON_NO_INTERFACE,
                [LINK_STATE_NO_CARRIER] = REASON_NO_CARRIER,
                [LINK_STATE_NO_SOCKET] = REASON_NO_SOCKET };

        if (link_state < LINK_STATE_UNKNOWN) {
                a->now = L2VIEW_FAILED;
                a->reason = why[link_state];
                a->winner = c->vip->owner_name ? a->winner : nullptr;
        } else if (link_state == LINK_STATE_USABLE || c->state == L2VIEW_ANNOUNCED) {
                a->now = L2VIEW_ANNOUNCED;
        } else { /* The link state is not known yet, so keep the state that was last reported. */
                a->now = c->state;
                a->reason = c->reported_reason;
                a->local_reason = c->local_reason;
        }
}

/* Sets the state of an address that this node should announce, according to its owner and the interfaces. */
static void apply_owner(const struct l2view *v, const struct l2view_claim *c, struct l2view_address *a)
{
        const struct l2view_vip *vip = c->vip;
        enum link_state link_state;

        a->interfaces = ifset_names(vip->interfaces);
        a->n_interfaces = ifset_count(vip->interfaces);
        link_state = link_health_state(&v->link_health, &vip->ip, a->interfaces, a->n_interfaces);
        if (!vip->owner_name)
                a->winner = l2view_is_active(vip) ? v->node : nullptr;
        if (l2view_is_active(vip) || cannot_become_active(v, vip, link_state))
                apply_link_state(c, link_state, a);
        else
                a->reason = a->foreign_owner ? REASON_CONFLICT : REASON_NOT_OWNER;
}

static const char *winner_of(const struct l2view *v, const struct l2view_vip *vip)
{
        assert(!vip->dirty); /* Otherwise `chosen` may be an index into an older node table. */
        if (vip->owner_name)
                return ifset_names(vip->owner_name)[0];
        return vip->chosen != SIZE_MAX ? cluster_tables(v->cluster)->nodes[vip->chosen].name : nullptr;
}

static const char *pool_name(const struct cluster_pool *pool)
{
        return pool ? (*pool->object)->name : "";
}

static struct l2view_address address_of(const struct l2view *v, const struct l2view_claim *c)
{
        const struct l2view_vip *vip = c->vip;
        struct l2view_address a = { .ip = vip->ip,
                .was = c->state,
                .reason = c->reason,
                .winner = winner_of(v, vip),
                .foreign_owner = vip->owner == L2VIEW_OWNER_FOREIGN,
                .pool = pool_name(l2view_pool_of(v, vip)) };
        /* Higher-ranked nodes could not take the VIP, so this node did. */
        const bool has_taken_over =
                v->use_candidate_lists && l2view_is_active(vip) && c->reason == REASON_NOT_OWNER;

        if (a.reason == REASON_NO_CANDIDATE)
                a.local_reason = vip->local_reason;
        if (has_taken_over)
                a.reason = REASON_ANNOUNCED;
        if (a.reason == REASON_ANNOUNCED)
                apply_owner(v, c, &a);
        a.reason_changed = c->reported_reason != a.reason || c->local_reason != a.local_reason;
        return a;
}

static struct l2view_address lost_address_of(const struct l2view *v, const struct l2view_lost_claim *lost)
{
        return (struct l2view_address){ .ip = lost->ip,
                .was = lost->claim.state,
                .reason = lost->claim.reason,
                .pool = pool_name(cluster_pool_of(v->cluster, &lost->ip)) };
}

static bool is_different(const struct l2view_claim *c, const struct l2view_address *a)
{
        return a->was != a->now ||
                (a->now != L2VIEW_NOT_ANNOUNCED && c->reported_interfaces != c->vip->interfaces);
}

/* An IP that is routed needs no L2Advertisement, so the lack of one is not counted as a failure. */
static enum announce_reason reason_to_count(enum announce_reason reason, const struct view_claim *claim)
{
        if (reason != REASON_NO_ADVERTISEMENT)
                return reason;
        if (claim->routing == VIEW_NOT_ROUTED)
                return reason;
        return claim->is_carried ? REASON_ANNOUNCED : REASON_NOT_OWNER;
}

static void record_reported(struct l2view *v, struct l2view_claim *c, const struct l2view_address *a)
{
        struct ifset *interfaces = a->now != L2VIEW_NOT_ANNOUNCED ? c->vip->interfaces : nullptr;
        const enum announce_reason counted = reason_to_count(a->reason, view_claim_of_slot(v->slots, c));

        ifset_ref(interfaces);
        ifset_unref(&v->interfaces, c->reported_interfaces);
        c->reported_interfaces = interfaces;
        l2view_set_claim_state(v, c, a->now);
        c->local_reason = a->local_reason;
        l2view_count_reason(v, c->counted, counted);
        c->counted = counted;
        c->reported_reason = a->reason;
}

static size_t count_addresses(const struct view_service *s, const struct l2view_service *service)
{
        size_t n = 0;

        for (const struct view_claim *claim = s->claims; claim; claim = claim->next)
                n++;
        for (const struct l2view_lost_claim *lost = service->lost; lost; lost = lost->next)
                n++;
        return n;
}

void l2view_report_service(struct l2view *v, struct view_service *s,
        void (*on_change)(void *ctx, const struct l2view_change *c), void *ctx)
{
        struct l2view_service *service = l2view_service_of(v, s);
        const size_t n = count_addresses(s, service);
        struct l2view_address *a = l2view_scratch_reserve(&v->addresses, n, sizeof(*a));
        struct l2view_change change = { .ns = s->ns,
                .name = view_service_name(s),
                .service = s->o,
                .addresses = a,
                .n = n,
                .no_address_reason = service->no_address_reason };
        bool different = false, reasons = service->no_address_reason != service->reported_reason;

        /* After a Node, pool or L2Advertisement has changed, the result of cluster_tables() may point to
         * deleted objects until it is rebuilt. */
        assert(!cluster_is_changed(v->cluster));
        for (struct view_claim *claim = s->claims; claim; claim = claim->next, a++) {
                struct l2view_claim *c = l2view_claim_of(v, claim);

                *a = address_of(v, c);
                different |= is_different(c, a);
                reasons |= a->reason_changed;
                record_reported(v, c, a);
        }
        for (struct l2view_lost_claim *lost = service->lost; lost; lost = lost->next, a++) {
                *a = lost_address_of(v, lost);
                different |= a->was != a->now;
                l2view_set_claim_state(v, &lost->claim, a->now);
        }
        l2view_free_lost_claims(v, service);
        service->reported_reason = service->no_address_reason;
        change.reasons_only = !different;
        if (different || reasons)
                on_change(ctx, &change);
}
