/* SPDX-License-Identifier: Apache-2.0 */
/* Determines which IPv6 solicited-node multicast groups each interface must join, and reports failed joins.
 * net/mcast.h joins and leaves the groups. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/layer2/dataplane/internal.h"
#include "speaker/layer2/net/ndp.h"

#define NETLINK_DELAY_MS 1000 /* Netlink is expected to report an interface change within this time. */

void engine_on_groups_result(void *ctx, size_t n_failed, int code)
{
        struct engine *e = ctx;
        uint64_t now = uv_now(e->loop);
        char message[160];

        if (n_failed == 0 || e->groups_failed == 0)
                e->groups_failed_ms = now;
        e->groups_failed = n_failed; /* The housekeeping timer retries the failed joins. */
        if (n_failed == 0 || e->closer.closing)
                return;
        /* Do not warn yet. The interface was probably removed or lost IPv6, and the netlink notification is
         * still on its way. */
        if ((code == -ENODEV || code == -EINVAL) && now - e->groups_failed_ms < NETLINK_DELAY_MS)
                return;
        (void)snprintf(message, sizeof(message), "cannot join %zu IPv6 multicast groups (%s)", n_failed,
                err_name(code));
        engine_warn(e, message);
}

void engine_sync_groups(struct engine *e)
{
        struct mcast_membership *v;
        size_t room = 0, n = 0;

        if (!e->groups_dirty)
                return;
        for (size_t i = 0; i < e->n_ifaces; i++)
                room += e->ifaces[i]->family[ENGINE_V6].socket ? e->n_vips[ENGINE_V6] : 0;
        v = xcalloc(room + 1, sizeof(*v));
        for (size_t i = 0; i < e->n_ifaces; i++) {
                const struct engine_iface *iface = e->ifaces[i];

                for (size_t k = 0; iface->family[ENGINE_V6].socket && k < e->desired->n; k++) {
                        const struct desired_vip *vip = &e->desired->vips[k];

                        if (vip->ip.family == IP_V6 && engine_may_reply(e, k, 2) &&
                                engine_vip_allows_iface(vip, iface))
                                v[n++] = (struct mcast_membership){ iface->index, iface->groups_gen,
                                        ndp_solicited_node_group(&vip->ip) };
                }
        }
        assert(n <= room);
        e->groups_dirty = false;
        mcast_sync(e->groups, v, n);
}
