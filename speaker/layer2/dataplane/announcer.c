/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the announcement schedule: keeps its VIPs and interfaces up to date, and sends what is due. */
#include "speaker/layer2/dataplane/announcer.h"

#include <errno.h>
#include <stdio.h>

#include "common/runtime/timer.h"
#include "speaker/layer2/net/arp.h"
#include "speaker/layer2/net/ndp.h"

/* Maximum number of announcements sent before the loop polls the sockets again. */
constexpr int ANNOUNCE_BATCH = 32;
constexpr int FRAME_MAX = MAX(ARP_FRAME_LEN, NDP_FRAME_LEN);

/* ---- the schedule ---- */

void announcer_start_vip(struct dataplane_announcer *a, size_t vip)
{
        const struct ip *ip = &a->vips->desired->vips[vip].ip;
        struct dataplane_vip *v = &a->vips->v[vip];

        if (!v->counters)
                v->counters = dataplane_metrics_vip(a->metrics, ip);
        announce_add(a->schedule, ip);
}

void announcer_stop_vip(struct dataplane_announcer *a, size_t vip)
{
        announce_remove(a->schedule, &a->vips->desired->vips[vip].ip);
}

void announcer_restart_vip(struct dataplane_announcer *a, const struct ip *ip)
{
        announce_restart(a->schedule, ip);
}

static void unschedule(struct dataplane_announcer *a, struct dataplane_iface *iface, unsigned f)
{
        if (iface->family[f].scheduled)
                announce_remove_iface(a->schedule, family_at(f), iface->index);
        iface->family[f].scheduled = false;
}

void announcer_remove_gone_ifaces(struct dataplane_announcer *a)
{
        for (size_t i = 0; i < a->ifaces->n; i++)
                for (unsigned f = 0; f < N_FAMILIES; f++)
                        if (a->ifaces->v[i]->gone)
                                unschedule(a, a->ifaces->v[i], f);
}

void announcer_sync_ifaces(struct dataplane_announcer *a)
{
        for (size_t i = 0; i < a->ifaces->n; i++) {
                struct dataplane_iface *iface = a->ifaces->v[i];

                for (unsigned f = 0; f < N_FAMILIES; f++) {
                        struct dataplane_iface_family *fam = &iface->family[f];

                        if (!iface_can_send(fam)) {
                                unschedule(a, iface, f);
                        } else if (!fam->scheduled || iface->reannounce) {
                                announce_add_iface(a->schedule, family_at(f), iface->index);
                                fam->scheduled = true;
                        }
                }
                iface->reannounce = false;
        }
        if (ifaces_any_socket_opening(a->ifaces))
                a->ifaces->opening_ms = uv_now(a->loop);
}

void announcer_on_segments_changed(struct dataplane_announcer *a)
{
        ifaces_on_segments_changed(a->ifaces);
        announcer_sync_ifaces(a);
        /* Deferred, because the caller may be in the middle of sending an announcement. */
        announcer_send_soon(a);
}

static bool may_announce(void *ctx, const struct ip *ip, unsigned ifindex)
{
        const struct dataplane_announcer *a = ctx;
        const struct desired_vip *v = desired_find(a->vips->desired, ip);
        const struct dataplane_iface *iface = ifaces_find(a->ifaces, ifindex);

        if (!v || !iface)
                return false;
        if (!failover_may_announce(a->vips->failover, vips_index(a->vips, v), uv_now(a->loop)))
                return false;
        return iface_can_announce(v, iface) && iface_is_preferred(v, iface);
}

static unsigned primary_iface(void *ctx, const struct ip *ip)
{
        const struct dataplane_announcer *a = ctx;
        const struct desired_vip *v = desired_find(a->vips->desired, ip);

        return v ? ifaces_primary_index(a->ifaces, v) : 0;
}

/* ---- sending ---- */

/* True if interface @index can receive frames of the address family of @sender, which is the struct
 * dataplane_iface_family that sent an announcement. An interface has sockets only for the families of the VIPs
 * that it may announce. */
static bool can_receive(const void *sender, unsigned index)
{
        const struct dataplane_iface_family *fam = sender;
        const struct dataplane_iface *iface = ifaces_find(fam->iface->table, index);

        return iface && iface_can_send(&iface->family[fam - fam->iface->family]);
}

/* Sends one announcement of @ip. Returns the result of packet_socket_send(). */
static int send_frame(const struct dataplane_iface_family *fam, const struct ip *ip, enum announce_form form)
{
        uint8_t out[FRAME_MAX];

        if (ip->family == IP_V6) {
                ndp_build_announcement(out, ip, fam->iface->mac);
                return packet_socket_send(fam->socket, out, NDP_FRAME_LEN);
        }
        arp_build_announcement(
                out, ip, fam->iface->mac, form == ANNOUNCE_AS_REQUEST ? ARP_REQUEST : ARP_REPLY);
        return packet_socket_send(fam->socket, out, ARP_FRAME_LEN);
}

static void update_own_cache(
        struct dataplane_announcer *a, const struct dataplane_iface *iface, const struct ip *ip)
{
        const int r = own_cache_update(&a->own_cache, iface->index, ip, iface->mac);
        char message[256];

        if (r == 0)
                return;
        (void)snprintf(message, sizeof(message),
                "%s: cannot update this node's IPv6 neighbor cache (%s), so a client may be redirected to an IP's "
                "former node. Allow neighbor advertisements to ff01::1 in the node's firewall",
                iface->name, err_name(r));
        events_warn(a->ifaces->events, message);
}

/* Returns false if the announcement must be retried. */
static bool send_announcement(struct dataplane_announcer *a, const struct announce_item *item)
{
        const struct dataplane_iface *iface = ifaces_find(a->ifaces, item->ifindex);
        const struct desired_vip *v = desired_find(a->vips->desired, &item->ip);
        const unsigned f = family_index(&item->ip);
        int r = 0;

        assert(v && iface && iface->family[f].socket); /* may_announce() has just accepted this item. */
        /* Retry when the current packet filter has been attached to this socket. The outdated filter would
 * drop the requests that the announcement may trigger. */
        if (iface->family[f].filter_gen != a->filters->current[f].gen)
                return false;
        if (f == FAMILY_V6) /* This comes first, because clients may follow the announcement at once. */
                update_own_cache(a, iface, &item->ip);
        for (unsigned form = ANNOUNCE_AS_REQUEST; form <= ANNOUNCE_AS_REPLY; form <<= 1) {
                if (!(item->forms & form))
                        continue;
                r = send_frame(&iface->family[f], &item->ip, (enum announce_form)form);
                if (r == -ENOBUFS || r == -EAGAIN)
                        return false;
                if (r == 0)
                        series_count(a->vips->v[vips_index(a->vips, v)].counters, DATAPLANE_VIP_GRATUITOUS);
        }
        if (r < 0 || !iface->shared)
                return true;
        if (segment_record_sent(
                    a->ifaces->segment, iface->index, uv_now(a->loop), can_receive, &iface->family[f]))
                announcer_on_segments_changed(a);
        return true;
}

static void on_timer(uv_timer_t *t)
{
        announcer_send(container_of(t, struct dataplane_announcer, timer));
}

void announcer_send(struct dataplane_announcer *a)
{
        uint64_t now = uv_now(a->loop), due;
        struct announce_item item;

        if (a->paused || stall_is_recent(a->stall)) {
                announcer_send_soon(a);
                return;
        }
        for (unsigned n = 0; n < ANNOUNCE_BATCH && announce_pop(a->schedule, now, &item); n++)
                if (!send_announcement(a, &item))
                        announce_retry(a->schedule, &item, now);
        due = announce_deadline(a->schedule);
        if (due == UINT64_MAX)
                (void)uv_timer_stop(&a->timer);
        else
                timer_at(&a->timer, on_timer, due);
}

void announcer_send_soon(struct dataplane_announcer *a)
{
        timer_soon(&a->timer, on_timer);
}

/* ---- lifecycle ---- */

int announcer_init(struct dataplane_announcer *a, const struct dataplane_conf *conf, struct rng *rng)
{
        const struct announce_conf schedule = {
                .refresh_ms = conf->refresh_ms,
                .rate_s = conf->max_frames_s,
                .limit_s = conf->announce_rate,
                .rng = rng,
                .may_announce = may_announce,
                .primary_iface = primary_iface,
                .ctx = a,
        };

        a->own_cache = OWN_CACHE_INIT;
        if (conf->gossip)
                a->own_address = conf->gossip->bind;
        a->has_rate_limit = conf->announce_rate > 0;
        (void)uv_timer_init(a->loop, &a->timer); /* Never fails. */
        return announce_new(&a->schedule, &schedule);
}

void announcer_close(struct dataplane_announcer *a, struct closer *closer)
{
        closer_close_handle(closer, &a->timer);
}

void announcer_fini(struct dataplane_announcer *a)
{
        a->schedule = announce_free(a->schedule);
        own_cache_fini(&a->own_cache);
}
