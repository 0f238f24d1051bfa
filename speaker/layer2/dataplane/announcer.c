/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the announcement schedule (net/announce.h): keeps the schedule's list of interfaces up to date, and
 * sends the announcements that are due. Also tracks which interfaces share a LAN, because a change requires
 * new announcements. */
#include <errno.h>

#include "speaker/layer2/dataplane/internal.h"
#include "speaker/layer2/net/arp.h"
#include "speaker/layer2/net/ndp.h"

#define ANNOUNCE_BATCH 32 /* Maximum number of announcements sent before the loop polls the sockets again. */
#define FRAME_MAX      MAX(ARP_FRAME_LEN, NDP_FRAME_LEN)

static void on_announce_timer(uv_timer_t *t);

/* ---- interfaces in the schedule ---- */

void engine_sync_schedule(struct engine *e)
{
        for (size_t i = 0; i < e->n_ifaces; i++) {
                struct engine_iface *iface = e->ifaces[i];

                for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++) {
                        struct engine_iface_family *fam = &iface->family[f];
                        bool on = engine_can_send(fam);

                        if (on && (!fam->scheduled || iface->reannounce)) {
                                announce_add_iface(e->announce, engine_families[f], iface->index);
                                fam->scheduled = true;
                        } else if (!on && fam->scheduled) {
                                announce_remove_iface(e->announce, engine_families[f], iface->index);
                                fam->scheduled = false;
                        }
                }
                iface->reannounce = false;
        }
        engine_failover_on_ifaces(e);
}

void engine_update_shared_flags(struct engine *e)
{
        unsigned n = 0;

        for (size_t i = 0; i < e->n_ifaces; i++) {
                e->ifaces[i]->shared = segment_is_shared(e->segment, e->ifaces[i]->index);
                n += e->ifaces[i]->shared;
        }
        series_set(e->metrics.shared, n);
}

void engine_reannounce_on_shared(struct engine *e)
{
        for (size_t i = 0; i < e->n_ifaces; i++)
                e->ifaces[i]->reannounce |= e->ifaces[i]->shared;
}

void engine_segments_changed(struct engine *e)
{
        /* Re-announce on interfaces that shared a LAN before, and on interfaces that share a LAN now. */
        engine_reannounce_on_shared(e);
        engine_update_shared_flags(e);
        engine_reannounce_on_shared(e);
        engine_sync_schedule(e);
        /* Deferred, because the caller may be in the middle of sending an announcement. */
        engine_send_announcements_soon(e);
}

/* ---- sending ---- */

bool engine_should_announce(void *engine, const struct ip *ip, unsigned ifindex)
{
        struct engine *e = engine;
        const struct desired_vip *v = desired_find(e->desired, ip);
        const struct engine_iface *iface = engine_find_iface(e, ifindex);

        return v && iface &&
                failover_may_announce(e->failover, (size_t)(v - e->desired->vips), uv_now(e->loop)) &&
                engine_can_announce_on(v, iface) && engine_is_preferred_iface(e, v, iface);
}

/* True if interface @index can receive frames of the address family of @sender, which is the struct
 * engine_iface_family that sent an announcement. An interface has sockets only for the families of the VIPs
 * that it may announce. */
static bool can_receive(const void *sender, unsigned index)
{
        const struct engine_iface_family *fam = sender;
        const struct engine_iface *iface = engine_find_iface(fam->iface->engine, index);

        return iface && engine_can_send(&iface->family[fam - fam->iface->family]);
}

/* Returns false if the announcement must be retried. */
static bool engine_send_announcement(struct engine *e, const struct announce_item *item)
{
        struct engine_iface *iface = engine_find_iface(e, item->ifindex);
        bool v6 = item->ip.family == IP_V6;
        uint8_t out[FRAME_MAX];
        struct engine_vip *vip = NULL;
        int r = 0;

        assert(iface && iface->family[v6].socket); /* engine_should_announce() has just accepted this item. */
        /* Retry when the current packet filter has been attached to this socket. The outdated filter would
         * drop the requests that the announcement may trigger. */
        if (iface->family[v6].filter_gen != e->filter_gen[v6])
                return false;
        /* engine_should_announce() has just found both the VIP and the interface. */
        (void)engine_find_vip(e, &item->ip, &vip);
        for (unsigned form = ANNOUNCE_AS_REQUEST; form <= ANNOUNCE_AS_REPLY && r != -ENOBUFS && r != -EAGAIN;
                form <<= 1) {
                if (!(item->forms & form))
                        continue;
                if (v6)
                        ndp_build_announcement(out, &item->ip, iface->mac);
                else
                        arp_build_announcement(out, &item->ip, iface->mac,
                                form == ANNOUNCE_AS_REQUEST ? ARP_REQUEST : ARP_REPLY);
                r = packet_socket_send(iface->family[v6].socket, out, v6 ? NDP_FRAME_LEN : ARP_FRAME_LEN);
                if (r == 0)
                        series_count(vip->counters, DATAPLANE_VIP_GRATUITOUS);
        }
        if (r == 0 && iface->shared &&
                segment_record_sent(
                        e->segment, iface->index, uv_now(e->loop), can_receive, &iface->family[v6]))
                engine_segments_changed(e);
        return r != -ENOBUFS && r != -EAGAIN;
}

void engine_send_announcements(struct engine *e)
{
        uint64_t now = uv_now(e->loop), due;
        struct announce_item item;

        /* A link that has come back may belong to a node that has been replaced meanwhile. */
        if (engine_check_stall(e) || e->links_changed) {
                engine_send_announcements_soon(e);
                return;
        }
        for (unsigned n = 0; n < ANNOUNCE_BATCH && announce_pop(e->announce, now, &item); n++)
                if (!engine_send_announcement(e, &item))
                        announce_retry(e->announce, &item, now);
        due = announce_deadline(e->announce);
        if (due == UINT64_MAX)
                (void)uv_timer_stop(&e->announce_timer);
        else
                timer_at(&e->announce_timer, on_announce_timer, due);
}

void engine_send_announcements_soon(struct engine *e)
{
        timer_soon(&e->announce_timer, on_announce_timer);
}

static void on_announce_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, announce_timer);

        if (!e->closer.closing)
                engine_send_announcements(e);
}
