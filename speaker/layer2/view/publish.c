/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the desired sets that are published to the dataplane thread. Pure: no I/O, clock or logging.
 *
 * Changes are normally published as partial sets, which hold only the changed VIPs, so that the cost of a
 * change does not depend on the number of VIPs. After a certain fraction of the VIPs has changed, a full set
 * is published. That lets the dataplane thread release memory, nodes and packet filter ranges that only
 * removed VIPs needed. */
#include <errno.h>

#include "speaker/layer2/view/internal.h"

#define FULL_SET_DIVISOR 16 /* A full set is published after 1/16 of the VIPs have changed. */

void l2view_mark_changed(struct l2view *v, const struct l2view_vip *vip)
{
        v->desired_changed = true;
        if (v->changes_left == 0)
                return;
        if (v->n_changed > 0 && ip_equal((const struct ip *)v->changed.p + v->n_changed - 1, &vip->ip))
                return; /* One election may change several fields of a VIP. */
        assert((v->n_changed + v->changes_left) * sizeof(struct ip) <= v->changed.cap);
        v->changes_left--;
        ((struct ip *)v->changed.p)[v->n_changed++] = vip->ip;
}

bool l2view_desired_changed(struct l2view *v)
{
        bool changed = v->desired_changed;

        v->desired_changed = false;
        return changed;
}

/* Without candidate lists, this node must be elected. With candidate lists,
 * this node must be a candidate now or have been a candidate earlier. */
bool l2view_is_published(const struct l2view *v, const struct l2view_vip *vip)
{
        return v->use_candidate_lists ? vip->published && vip->candidates : vip->elected;
}

static bool is_desired(const struct l2view *v, const struct l2view_vip *vip)
{
        return vip->probe_only || l2view_is_published(v, vip);
}

static int add_vip(struct desired *d, const struct l2view_vip *vip)
{
        const struct ifset *interfaces = vip->probe_only ? vip->probe_interfaces : vip->interfaces;
        const struct desired_vip entry = { .ip = vip->ip,
                .probe_only = vip->probe_only,
                .tcp_port = vip->tcp_port,
                .comparable = vip->comparable,
                .endpoints_digest = vip->endpoints_digest,
                .n_interfaces = (uint32_t)ifset_count(interfaces),
                .interfaces = ifset_names(interfaces),
                .candidates = vip->candidates };
        int at = desired_put(d, &entry);

        return MIN(at, 0);
}

int l2view_desired(const struct l2view *v, struct desired **ret)
{
        CLEANUP(desired_freep) struct desired *d = NULL;
        size_t n = 0;

        for (size_t i = 0; i < v->n_sorted; i++)
                n += is_desired(v, v->sorted[i]);
        if (desired_new(&d, n + n / FULL_SET_DIVISOR) < 0)
                return -ENOMEM;
        for (size_t i = 0; i < v->n_sorted; i++)
                if (is_desired(v, v->sorted[i]) && add_vip(d, v->sorted[i]) < 0)
                        return -ENOMEM;
        d->node_ineligible = v->node_ineligible;
        d->node_draining = v->node_draining;
        desired_seal(d);
        *ret = TAKE(d);
        return 0;
}

static int add_change(const struct l2view *v, struct desired *d, const struct ip *ip)
{
        const struct l2view_vip *vip = l2view_find_vip(v, ip);
        int at;

        if (vip && is_desired(v, vip))
                return add_vip(d, vip);
        at = desired_put(d, &(struct desired_vip){ .ip = *ip });
        if (at >= 0)
                d->vips[at].removed = true;
        return MIN(at, 0);
}

int l2view_next_desired(struct l2view *v, struct desired **ret)
{
        CLEANUP(desired_freep) struct desired *d = NULL;

        if (v->changes_left == 0) {
                if (l2view_desired(v, &d) < 0 ||
                        l2view_scratch_reserve(&v->changed, d->n / FULL_SET_DIVISOR, sizeof(struct ip)) < 0)
                        return -ENOMEM;
                v->changes_left = d->n / FULL_SET_DIVISOR;
        } else {
                if (desired_new(&d, v->n_changed) < 0)
                        return -ENOMEM;
                for (size_t i = 0; i < v->n_changed; i++)
                        if (add_change(v, d, (const struct ip *)v->changed.p + i) < 0)
                                return -ENOMEM;
                d->is_partial = true;
                d->node_ineligible = v->node_ineligible;
                d->node_draining = v->node_draining;
                desired_seal(d);
        }
        v->n_changed = 0;
        *ret = TAKE(d);
        return 0;
}
