/* SPDX-License-Identifier: Apache-2.0 */
/* Implements groups.h. */
#include "speaker/layer2/dataplane/groups.h"

#include <errno.h>
#include <stdio.h>

#include "common/base/array.h"
#include "speaker/layer2/net/ndp.h"

/* Netlink is expected to report an interface change within this time. */
constexpr int NETLINK_DELAY_MS = 1000;
/* This many candidates of a VIP join its group in advance, so that they can take over at once. */
constexpr int EARLY_CANDIDATES = 2;

static void on_result(void *ctx, size_t n_failed, int code)
{
        struct dataplane_groups *g = ctx;
        uint64_t now = uv_now(g->loop);
        char message[160];

        if (n_failed == 0 || g->n_failed == 0)
                g->failed_ms = now;
        g->n_failed = n_failed;
        if (n_failed == 0)
                return;
        /* Do not warn yet. The interface was probably removed or lost IPv6, and the netlink notification is
         * still on its way. */
        if ((code == -ENODEV || code == -EINVAL) && now - g->failed_ms < NETLINK_DELAY_MS)
                return;
        (void)snprintf(message, sizeof(message), "cannot join %zu IPv6 multicast groups (%s)", n_failed,
                err_name(code));
        events_warn(g->events, message);
}

void groups_on_vips_changed(struct dataplane_groups *g)
{
        g->dirty = true;
}

void groups_on_replying_changed(struct dataplane_groups *g, size_t vip)
{
        if (g->vips->desired->vips[vip].ip.family == IP_V6)
                g->dirty |= !vips_is_in_top(g->vips, vip, EARLY_CANDIDATES);
}

static bool needs_group(const struct dataplane_vips *vips, size_t vip)
{
        if (vips->desired->vips[vip].ip.family != IP_V6)
                return false;
        return vips_is_replying(vips, vip) || vips_is_in_top(vips, vip, EARLY_CANDIDATES);
}

void groups_sync(struct dataplane_groups *g)
{
        struct mcast_membership *v = nullptr;
        size_t n = 0, cap = 0;

        if (!g->dirty && !g->ifaces->groups_changed)
                return;
        g->dirty = g->ifaces->groups_changed = false;
        ARRAY_RESERVE(v, cap, 1); /* Even an empty list must be allocated. */
        for (size_t k = 0; k < g->vips->desired->n; k++) {
                const struct desired_vip *vip = &g->vips->desired->vips[k];

                if (!needs_group(g->vips, k))
                        continue;
                for (size_t i = 0; i < g->ifaces->n; i++) {
                        const struct dataplane_iface *iface = g->ifaces->v[i];
                        const bool listens = iface->family[FAMILY_V6].socket && iface_is_allowed(vip, iface);

                        if (!listens)
                                continue;
                        ARRAY_RESERVE(v, cap, n + 1);
                        v[n++] = (struct mcast_membership){ iface->index, iface->groups_gen,
                                ndp_solicited_node_group(&vip->ip) };
                }
        }
        mcast_sync(g->mcast, v, n);
}

void groups_retry_failed(struct dataplane_groups *g)
{
        if (g->n_failed == 0)
                return;
        g->dirty = true;
        groups_sync(g);
}

void groups_init(struct dataplane_groups *g)
{
        g->mcast = mcast_new(g->loop, on_result, g);
}

void groups_close(struct dataplane_groups *g, struct closer *closer)
{
        mcast_close(TAKE(g->mcast), closer_unref, closer_ref(closer));
}
