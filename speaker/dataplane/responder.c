/* SPDX-License-Identifier: Apache-2.0 */
/* Replies to ARP and NDP requests, and sends announcements. The reply path runs for every frame that passes
 * the kernel filter, so it allocates nothing and makes no system call other than the send. */
#include <errno.h>
#include <time.h>

#include "common/base/mac.h"
#include "common/runtime/log.h"
#include "speaker/dataplane/internal.h"
#include "speaker/net/arp.h"
#include "speaker/net/ndp.h"

#define FRAME_MAX MAX(ARP_FRAME_LEN, NDP_FRAME_LEN)

const struct desired_vip *engine_find_vip(
        const struct engine *e, const struct ip *ip, struct engine_vip **ret)
{
        const struct desired_vip *v = desired_find(e->desired, ip);

        if (v)
                *ret = &e->vips[v - e->desired->vips];
        return v;
}

bool engine_vip_allows_iface(const struct desired_vip *v, const struct engine_iface *p)
{
        if (v->n_interfaces == 0)
                return !p->in_vrf;
        return desired_vip_allows(v, p->name);
}

/* Orders interfaces for replying. The interface with the lowest rank replies. */
static uint64_t iface_rank(const struct engine_iface *p, const struct ip *ip)
{
        return (linktab_link_subnet_contains(p->link, ip) ? 0 : (uint64_t)1 << 32) + p->index;
}

static bool can_announce_on(const struct desired_vip *v, const struct engine_iface *p)
{
        return engine_can_send(&p->family[engine_family_index(&v->ip)]) && engine_vip_allows_iface(v, p);
}

bool engine_is_preferred_iface(
        const struct engine *e, const struct desired_vip *v, const struct engine_iface *p)
{
        for (size_t i = 0; i < e->n_ifaces && p->shared; i++) {
                const struct engine_iface *q = e->ifaces[i];

                if (q->shared && can_announce_on(v, q) && iface_rank(q, &v->ip) < iface_rank(p, &v->ip) &&
                        segment_same(e->segment, p->index, q->index))
                        return false;
        }
        return true;
}

/* Returns the local interface that sent a frame which arrived on @p, or NULL if that is ambiguous. VLAN
 * interfaces share their parent's MAC address. Among several interfaces with the same MAC address, the sender
 * is the interface with the same VLAN ID as @p, because a switch preserves VLAN IDs. */
static const struct engine_iface *sender_of(const struct engine_iface *p, const uint8_t mac[static 6])
{
        const struct engine *e = p->engine;
        const struct engine_iface *any = NULL, *same_vlan = NULL;
        unsigned n_any = 0, n_same_vlan = 0;

        for (size_t i = 0; i < e->n_ifaces; i++) {
                const struct engine_iface *q = e->ifaces[i];

                if (!eth_mac_equal(q->mac, mac))
                        continue;
                any = q;
                n_any++;
                if (q->link->vlan != p->link->vlan)
                        continue;
                same_vlan = q;
                n_same_vlan++;
        }
        return n_any == 1 ? any : n_same_vlan == 1 ? same_vlan : NULL;
}

/* Handles a frame that this node itself sent. If the sending interface can be identified, that interface and
 * @p are on the same LAN. */
static void learn_shared_lan(struct engine_iface *p, const struct frame_info *h)
{
        struct engine *e = p->engine;
        const struct engine_iface *from;

        if (!eth_mac_equal(h->sender_mac, h->eth_src))
                return;
        from = sender_of(p, h->eth_src);
        if (from && segment_record_received(e->segment, from->index, p->index))
                engine_segments_changed(e);
}

/* Handles a frame in which the sender claims an IP address. Returns true if the address is a VIP that
 * concerns this interface; such a frame gets no reply. */
static bool handle_claim(struct engine_iface *p, unsigned family, const struct frame_info *h)
{
        struct engine *e = p->engine;
        const struct desired_vip *v;
        struct engine_vip *vip;

        v = h->claimed.family != IP_NONE ? engine_find_vip(e, &h->claimed, &vip) : NULL;
        if (!v)
                return false;
        if (linktab_by_mac(netlink_monitor_table(e->links), h->sender_mac)) {
                dataplane_metrics_drop(&e->metrics, family == ENGINE_V6, DATAPLANE_DROP_OWN_FRAME);
                /* Learn the topology even on interfaces where the VIP is not allowed. */
                learn_shared_lan(p, h);
                return true;
        }
        if (!engine_vip_allows_iface(v, p))
                return false;
        engine_failover_on_announcement(p, (size_t)(v - e->desired->vips), h);
        return true;
}

/* Returns 0 if the request should be answered, otherwise the reason for dropping the request. */
static unsigned drop_reason(struct engine_iface *p, const struct frame_info *h, struct engine_vip **ret)
{
        struct engine *e = p->engine;
        const struct desired_vip *v = engine_find_vip(e, &h->target, ret);

        if (!v)
                return DATAPLANE_DROP_UNOWNED;
        if (!engine_vip_allows_iface(v, p))
                return DATAPLANE_DROP_INTERFACE;
        if (!failover_should_reply(e->failover, (size_t)(v - e->desired->vips), h->eth_src)) {
                engine_failover_on_request(p, (size_t)(v - e->desired->vips), h);
                return DATAPLANE_DROP_UNOWNED;
        }
        if (failover_get_state(e->failover, (size_t)(v - e->desired->vips)) == FAILOVER_YIELDING)
                engine_failover_on_request(p, (size_t)(v - e->desired->vips), h);
        if (p->has_vip && linktab_link_has_ip(p->link, &h->target))
                return DATAPLANE_DROP_KERNEL;
        if (!engine_is_preferred_iface(e, v, p))
                return DATAPLANE_DROP_SEGMENT;
        return ratelimit_allow(e->limit, h->eth_src, uv_now(e->loop)) ? 0 : DATAPLANE_DROP_RATE;
}

/* Logs a reply with the same text as MetalLB, because users search for that text. */
static void log_reply(const struct engine_iface *p, unsigned family, const struct frame_info *h)
{
        char ip[IP_TEXT_MAX], sender[IP_TEXT_MAX] = "", to[MAC_TEXT_MAX], local_mac[MAC_TEXT_MAX];

        if (!log_enabled(LOG_DEBUG))
                return;
        if (h->sender.family != IP_NONE)
                (void)ip_format(&h->sender, sender);
        (void)mac_format(h->sender_mac, to);
        (void)mac_format(p->mac, local_mac);
        (void)ip_format(&h->target, ip);
        if (family == ENGINE_V4)
                log_debug("got ARP request for service IP, sending response", F_STR("interface", p->name),
                        F_STR("ip", ip), F_STR("senderIP", sender), F_STR("senderMAC", to),
                        F_STR("responseMAC", local_mac));
        else
                log_debug("got NDP request for service IP, sending response", F_STR("interface", p->name),
                        F_STR("ip", ip), F_STR("senderIP", sender), F_STR("senderLLAddr", to),
                        F_STR("responseMAC", local_mac));
}

static uint64_t now_ns(void)
{
        struct timespec t = { .tv_sec = 0 };

        /* The clock of the kernel's receive timestamps. Cannot fail. */
        (void)clock_gettime(CLOCK_REALTIME, &t);
        return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

/* True if the frame was queued during a stall. Such a frame is dropped, because a requester will have retried
 * and a claim may be outdated. The check tolerates a wall clock that was set back. */
static bool is_stale(const struct engine *e, uint64_t at_ns)
{
        uint64_t now = now_ns();

        return now > at_ns && now - at_ns >= e->stall_ms * 1000000;
}

void engine_handle_frame(
        struct engine_iface *p, unsigned family, const uint8_t *frame, size_t len, uint64_t at_ns)
{
        struct engine *e = p->engine;
        uint8_t out[FRAME_MAX];
        enum frame_result result;
        struct engine_vip *vip = NULL;
        struct frame_info h;
        uint64_t now;
        unsigned why;

        (void)engine_check_stall(e);
        if (is_stale(e, at_ns)) {
                dataplane_metrics_drop(&e->metrics, family == ENGINE_V6, DATAPLANE_DROP_STALE);
                return;
        }
        result = family == ENGINE_V4 ? arp_classify(&h, frame, len, p->mac)
                                     : ndp_classify(&h, frame, len, p->mac);
        if (result != FRAME_OK) {
                dataplane_metrics_drop(&e->metrics, family == ENGINE_V6, (enum dataplane_drop_reason)result);
                return;
        }
        if (handle_claim(p, family, &h) || h.target.family == IP_NONE)
                return;
        why = drop_reason(p, &h, &vip);
        if (why == 0) {
                if (family == ENGINE_V4)
                        arp_build_reply(out, &h, p->mac);
                else
                        ndp_build_reply(out, &h, p->mac);
                if (packet_socket_send(p->family[family].socket, out,
                            family == ENGINE_V4 ? ARP_FRAME_LEN : NDP_FRAME_LEN) < 0)
                        why = DATAPLANE_DROP_SEND;
        }
        /* Update the metrics last, so that they do not delay the reply. */
        if (why == 0 || why >= DATAPLANE_DROP_RATE)
                series_add(vip->metrics.requests, 1);
        if (why != 0) {
                dataplane_metrics_drop(&e->metrics, family == ENGINE_V6, (enum dataplane_drop_reason)why);
                return;
        }
        series_add(vip->metrics.responses, 1);
        log_reply(p, family, &h);
        now = now_ns();
        series_observe(e->metrics.latency, now > at_ns ? (double)(now - at_ns) / 1e9 : 0);
}

/* A VIP that is being handed over is still answered for but no longer announced, because an announcement
 * would suggest that this node is keeping the VIP. */
bool engine_should_announce(void *engine, const struct ip *ip, unsigned ifindex)
{
        struct engine *e = engine;
        const struct desired_vip *v = desired_find(e->desired, ip);
        const struct engine_iface *p = engine_find_iface(e, ifindex);

        return v && p && failover_get_state(e->failover, (size_t)(v - e->desired->vips)) == FAILOVER_ACTIVE &&
                can_announce_on(v, p) && engine_is_preferred_iface(e, v, p);
}

unsigned engine_primary_ifindex(void *engine, const struct ip *ip)
{
        const struct engine *e = engine;
        const struct desired_vip *v = desired_find(e->desired, ip);
        const struct engine_iface *best = NULL;

        for (size_t i = 0; i < e->n_ifaces && v; i++)
                if (can_announce_on(v, e->ifaces[i]) &&
                        (!best || iface_rank(e->ifaces[i], ip) < iface_rank(best, ip)))
                        best = e->ifaces[i];
        return best ? best->index : 0;
}

/* True if interface @index can receive the address family of @sender. An interface has sockets only for the
 * families of the VIPs that it may announce. */
static bool can_receive(const void *sender, unsigned index)
{
        const struct engine_iface_family *s = sender;
        const struct engine_iface *p = engine_find_iface(s->iface->engine, index);

        return p && engine_can_send(&p->family[s - s->iface->family]);
}

bool engine_send_announcement(struct engine *e, const struct announce_item *item)
{
        struct engine_iface *p = engine_find_iface(e, item->ifindex);
        bool v6 = item->ip.family == IP_V6;
        uint8_t out[FRAME_MAX];
        struct engine_vip *vip = NULL;
        int r = 0;

        /* Wait for the new filter. The old filter would drop the requests that the announcement may
         * trigger. */
        if (p->family[v6].filter_gen != e->filter_gen[v6])
                return false;
        /* engine_should_announce() has just found both the VIP and the interface. */
        (void)engine_find_vip(e, &item->ip, &vip);
        for (unsigned form = ANNOUNCE_AS_REQUEST; form <= ANNOUNCE_AS_REPLY && r != -ENOBUFS && r != -EAGAIN;
                form <<= 1) {
                if (!(item->forms & form))
                        continue;
                if (v6)
                        ndp_build_announcement(out, &item->ip, p->mac);
                else
                        arp_build_announcement(out, &item->ip, p->mac,
                                form == ANNOUNCE_AS_REQUEST ? ARP_REQUEST : ARP_REPLY);
                r = packet_socket_send(p->family[v6].socket, out, v6 ? NDP_FRAME_LEN : ARP_FRAME_LEN);
                series_add(vip->metrics.gratuitous, r == 0);
        }
        if (r == 0 && p->shared &&
                segment_record_sent(e->segment, p->index, uv_now(e->loop), can_receive, &p->family[v6]))
                engine_segments_changed(e);
        return r != -ENOBUFS && r != -EAGAIN;
}
