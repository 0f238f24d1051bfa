/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the node that probes a new VIP whose Services have no endpoints yet. A conflict is then known within
 * moments of the assignment, before anything else depends on the IP. Pure: no I/O, clock or logging. */

#include "speaker/layer2/view/internal.h"

/* Takes over the reference to @interfaces. */
static void store(struct l2view *v, struct l2view_vip *vip, bool probe_only, struct ifset *interfaces)
{
        if (probe_only != vip->probe_only) {
                l2view_mark_changed(v, vip);
                /* Failover starts afresh, and reports a conflict again. */
                if (vip->owner == L2VIEW_OWNER_FOREIGN)
                        vip->owner = L2VIEW_OWNER_PEER;
        } else if (interfaces != vip->probe_interfaces) {
                l2view_mark_changed(v, vip);
        }
        ifset_unref(&v->interfaces, vip->probe_interfaces);
        vip->probe_interfaces = interfaces;
        vip->probe_only = probe_only;
}

void l2view_clear_probe_only(struct l2view *v, struct l2view_vip *vip)
{
        store(v, vip, false, nullptr);
}

/* Lets the claims without endpoints take part as if every node had one. Returns false if there is no such claim. */
static bool assume_endpoints(struct l2view *v, const struct elect_input *in)
{
        struct elect_claim *claims = v->claims.p;
        bool any = false;

        assert(in->n_claims == 0 || in->claims == claims);
        for (size_t i = 0; i < in->n_claims; i++) {
                if (claims[i].any_endpoint)
                        continue;
                claims[i].any_endpoint = any = true;
                claims[i].local_policy = false;
        }
        return any;
}

void l2view_update_probe_only(struct l2view *v, struct l2view_vip *vip, const struct elect_input *in)
{
        struct elect_result res = { .chosen = SIZE_MAX };
        bool is_wanted, is_chosen;

        vip->was_announced |= vip->chosen != SIZE_MAX || l2view_is_active(vip);
        is_wanted = v->probe_new_vips && !vip->was_announced && assume_endpoints(v, in);
        if (is_wanted)
                elect_run(&res, v->elect, in, v->ranks.p);
        is_chosen = res.chosen != SIZE_MAX && res.chosen == cluster_tables(v->cluster)->self_index;
        store(v, vip, is_chosen, is_chosen ? l2view_interfaces_of(v, in, res.chosen) : nullptr);
}
