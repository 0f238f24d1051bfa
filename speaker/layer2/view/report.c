/* SPDX-License-Identifier: Apache-2.0 */
/* Step 3 of the view: derives the state of each address of a Service from the election, the failover state
 * and the link health, and reports what has changed. Pure: no I/O, clock or logging. */
#include <errno.h>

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
        static const enum elect_reason why[] = { [LINK_STATE_DOWN] = ELECT_NO_INTERFACE,
                [LINK_STATE_NO_CARRIER] = ELECT_NO_CARRIER,
                [LINK_STATE_NO_SOCKET] = ELECT_NO_SOCKET };

        if (link_state < LINK_STATE_UNKNOWN) {
                a->now = L2VIEW_FAILED;
                a->reason = why[link_state];
                a->winner = c->vip->owner_name ? a->winner : NULL;
        } else if (link_state == LINK_STATE_USABLE || c->state == L2VIEW_ANNOUNCED) {
                a->now = L2VIEW_ANNOUNCED;
        } else { /* The link state is not known yet, so keep the state that was last reported. */
                a->now = c->state;
                a->reason = c->counted;
                a->local_reason = c->local_reason;
        }
}

static struct l2view_address address_of(const struct l2view *v, const struct l2view_claim *c)
{
        const struct cluster_tables *t = cluster_tables(v->cluster);
        const struct cluster_pool *pool =
                c->vip ? l2view_pool_of(v, c->vip) : cluster_pool_of(v->cluster, &c->ip);
        struct l2view_address a = { .ip = c->ip, .was = c->state, .reason = c->reason };
        enum link_state link_state;

        a.pool = pool ? (*pool->object)->name : "";
        if (!c->vip)
                return a;
        assert(!c->vip->dirty); /* Otherwise `chosen` may be an index into an older node table. */
        if (c->vip->chosen != SIZE_MAX)
                a.winner = t->nodes[c->vip->chosen].name;
        if (c->vip->owner_name)
                a.winner = ifset_names(c->vip->owner_name)[0];
        a.foreign_owner = c->vip->foreign_owner;
        if (a.reason == ELECT_NO_CANDIDATE)
                a.local_reason = c->vip->local_reason;
        /* Higher-ranked nodes could not take the VIP, so this node did. */
        if (v->use_candidate_lists && c->vip->active && c->reason == ELECT_NOT_OWNER)
                a.reason = ELECT_ANNOUNCED;
        if (a.reason != ELECT_ANNOUNCED)
                return a;
        a.interfaces = ifset_names(c->vip->interfaces);
        a.n_interfaces = ifset_count(c->vip->interfaces);
        link_state = link_health_state(&v->link_health, &c->ip, a.interfaces, a.n_interfaces);
        if (!c->vip->owner_name)
                a.winner = c->vip->active ? v->node : NULL;
        if (!c->vip->active && !cannot_become_active(v, c->vip, link_state))
                a.reason = a.foreign_owner ? ELECT_CONFLICT : ELECT_NOT_OWNER;
        else
                apply_link_state(c, link_state, &a);
        return a;
}

static bool is_different(const struct l2view_claim *c, const struct l2view_address *a)
{
        return a->was != a->now ||
                (a->now != L2VIEW_NOT_ANNOUNCED && c->reported_interfaces != c->vip->interfaces);
}

static void record_reported(struct l2view *v, struct l2view_claim *c, const struct l2view_address *a)
{
        struct ifset *interfaces = c->vip && a->now != L2VIEW_NOT_ANNOUNCED ? c->vip->interfaces : NULL;

        ifset_ref(interfaces);
        ifset_unref(&v->interfaces, c->reported_interfaces);
        c->reported_interfaces = interfaces;
        l2view_set_claim_state(v, c, a->now);
        c->local_reason = a->local_reason;
        if (c->vip)
                l2view_count_reason(v, &c->counted, a->reason);
}

int l2view_report_service(struct l2view *v, struct l2view_service *s,
        void (*on_change)(void *ctx, const struct l2view_change *c), void *ctx)
{
        struct l2view_change change = { .ns = s->key, .name = l2view_service_name(s), .service = s->o };
        struct l2view_address *addresses;
        bool different = false, reasons = s->counted != s->reported_reason;
        size_t n = 0;

        /* After a Node, pool or L2Advertisement has changed, the result of cluster_tables() may point to
         * deleted objects until it is rebuilt. */
        assert(!cluster_is_changed(v->cluster));
        for (const struct l2view_claim *c = s->claims; c; c = c->next)
                n++;
        for (const struct l2view_claim *c = s->dropped; c; c = c->next)
                n++;
        if (l2view_scratch_reserve(&v->addresses, n, sizeof(*addresses)) < 0)
                return -ENOMEM;
        addresses = v->addresses.p;
        for (struct l2view_claim *list = s->claims, *next = s->dropped; list || next;
                list = next, next = NULL) {
                for (struct l2view_claim *c = list; c; c = c->next) {
                        addresses[change.n] = address_of(v, c);
                        addresses[change.n].reason_changed = c->vip &&
                                (c->counted != addresses[change.n].reason ||
                                        c->local_reason != addresses[change.n].local_reason);
                        different |= is_different(c, &addresses[change.n]);
                        reasons |= addresses[change.n].reason_changed;
                        record_reported(v, c, &addresses[change.n]);
                        change.n++;
                }
        }
        l2view_free_claims(v, TAKE(s->dropped));
        s->reported_reason = s->counted;
        change.addresses = addresses;
        change.no_address_reason = s->counted == L2VIEW_UNCOUNTED ? ELECT_ANNOUNCED : s->counted;
        change.reasons_only = !different;
        if (different || reasons)
                on_change(ctx, &change);
        return 0;
}
