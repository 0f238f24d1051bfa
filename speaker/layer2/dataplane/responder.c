/* SPDX-License-Identifier: Apache-2.0 */
/* Handles received ARP and NDP frames, and replies to requests. This path runs for every frame that passes
 * the kernel filter, so it allocates nothing and makes no system call other than the send. */
#include <limits.h>
#include <string.h>
#include <time.h>

#include "common/base/mac.h"
#include "common/runtime/log.h"
#include "speaker/layer2/dataplane/internal.h"
#include "speaker/layer2/net/arp.h"
#include "speaker/layer2/net/eth.h"
#include "speaker/layer2/net/ndp.h"

#define FRAME_MAX MAX(ARP_FRAME_LEN, NDP_FRAME_LEN)
/* A held request waits for one to two of these intervals, so the loop reads the other sockets at least once. */
#define HOLD_MS 20
#define HELD    UINT_MAX /* A result of drop_reason(): the request is decided later. */

/* Returns the local interface that sent a frame which arrived on @iface, or NULL if that is ambiguous. VLAN
 * interfaces share their parent's MAC address. Among several interfaces with the same MAC address, the sender
 * is the interface with the same VLAN ID as @iface, because a switch preserves VLAN IDs. */
static const struct engine_iface *sender_of(const struct engine_iface *iface, const uint8_t mac[static 6])
{
        const struct engine *e = iface->engine;
        const struct engine_iface *any = NULL, *same_vlan = NULL;
        unsigned n_any = 0, n_same_vlan = 0;

        for (size_t i = 0; i < e->n_ifaces; i++) {
                const struct engine_iface *q = e->ifaces[i];

                if (!eth_mac_equal(q->mac, mac))
                        continue;
                any = q;
                n_any++;
                if (q->link->vlan != iface->link->vlan)
                        continue;
                same_vlan = q;
                n_same_vlan++;
        }
        if (n_any == 1)
                return any;
        return n_same_vlan == 1 ? same_vlan : NULL;
}

/* Handles a frame that this node itself sent. If the sending interface can be identified, that interface and
 * @iface are on the same LAN. */
static void learn_shared_lan(struct engine_iface *iface, const struct frame_info *info)
{
        struct engine *e = iface->engine;
        const struct engine_iface *from;

        if (!eth_mac_equal(info->sender_mac, info->eth_src))
                return;
        from = sender_of(iface, info->eth_src);
        if (from && segment_record_received(e->segment, from->index, iface->index))
                engine_segments_changed(e);
}

/* Handles a frame in which the sender claims an IP address. Returns true if the address is a VIP, and either
 * the VIP is allowed on @iface or this node sent the frame; such a frame gets no reply. */
static bool handle_claim(struct engine_iface *iface, unsigned family, const struct frame_info *info)
{
        struct engine *e = iface->engine;
        const struct desired_vip *v;
        struct engine_vip *vip;

        v = info->claimed.family != IP_NONE ? engine_find_vip(e, &info->claimed, &vip) : NULL;
        if (!v)
                return false;
        if (linktab_by_mac(netlink_monitor_table(e->links), info->sender_mac)) {
                dataplane_metrics_drop(&e->metrics, family == ENGINE_V6, DATAPLANE_DROP_OWN_FRAME);
                /* Learn which interfaces share a LAN even on interfaces where the VIP is not allowed. */
                learn_shared_lan(iface, info);
                return true;
        }
        if (!engine_vip_allows_iface(v, iface))
                return false;
        engine_failover_on_announcement(iface, (size_t)(v - e->desired->vips), info);
        return true;
}

/* Returns 0 if the request should be answered with the MAC address *ret_mac, otherwise HELD or the reason for
 * dropping the request. */
static unsigned drop_reason(struct engine_iface *iface, const struct frame_info *info, bool was_held,
        struct engine_vip **ret, const uint8_t **ret_mac)
{
        struct engine *e = iface->engine;
        const struct desired_vip *v = engine_find_vip(e, &info->target, ret);
        size_t vip = v ? (size_t)(v - e->desired->vips) : 0;
        /* A Pod on an ipvlan receives a reply only from another ipvlan, which need not be the preferred
         * interface. */
        const bool is_local = frame_is_local_request(info, iface->mac);

        if (!v)
                return DATAPLANE_DROP_UNOWNED;
        if (!engine_vip_allows_iface(v, iface))
                return DATAPLANE_DROP_INTERFACE;
        *ret_mac = failover_on_request(e->failover, vip,
                &(struct failover_request){ .lan = iface->index,
                        .lan_mac = iface->mac,
                        .lan_address = engine_iface_address(iface),
                        .sender = info->eth_src,
                        .is_probe = info->sender.family == IP_NONE },
                uv_now(e->loop));
        if (!*ret_mac) {
                if (info->sender.family == IP_NONE)
                        engine_failover_on_probe(iface, vip, info);
                return DATAPLANE_DROP_UNOWNED;
        }
        if (iface->has_vip && linktab_link_has_ip(iface->link, &info->target))
                return DATAPLANE_DROP_KERNEL;
        if (!is_local && !engine_is_preferred_iface(e, v, iface)) {
                if (engine_preferred_iface_hears(e, v, iface, info->eth_src) ||
                        linktab_by_mac(netlink_monitor_table(e->links), info->eth_src))
                        return DATAPLANE_DROP_SEGMENT;
                if (!was_held)
                        return e->n_held < ARRAY_LEN(e->held) ? HELD : DATAPLANE_DROP_SEGMENT;
        }
        return ratelimit_allow(e->limit, info->eth_src, uv_now(e->loop)) ? 0 : DATAPLANE_DROP_RATE;
}

/* Logs a reply with the same text as MetalLB, because users search for that text. */
static void log_reply(const struct engine_iface *iface, unsigned family, const struct frame_info *info,
        const uint8_t mac[static 6])
{
        char ip[IP_TEXT_MAX], sender[IP_TEXT_MAX] = "", to[MAC_TEXT_MAX], local_mac[MAC_TEXT_MAX];

        if (!log_enabled(LOG_DEBUG))
                return;
        if (info->sender.family != IP_NONE)
                (void)ip_format(&info->sender, sender);
        (void)mac_format(info->sender_mac, to);
        (void)mac_format(mac, local_mac);
        (void)ip_format(&info->target, ip);
        if (family == ENGINE_V4)
                log_debug("got ARP request for service IP, sending response", F_STR("interface", iface->name),
                        F_STR("ip", ip), F_STR("senderIP", sender), F_STR("senderMAC", to),
                        F_STR("responseMAC", local_mac));
        else
                log_debug("got NDP request for service IP, sending response", F_STR("interface", iface->name),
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

static void on_hold_timer(uv_timer_t *t);

static void hold_request(const struct engine_iface *iface, const struct frame_info *info, uint64_t at_ns)
{
        struct engine *e = iface->engine;

        if (e->n_held == 0)
                timer_at(&e->hold_timer, on_hold_timer, uv_now(e->loop) + HOLD_MS);
        e->held[e->n_held++] = (struct engine_held_request){ *info, at_ns, iface->index, false };
}

static void handle_request(
        struct engine_iface *iface, const struct frame_info *info, uint64_t at_ns, bool was_held)
{
        struct engine *e = iface->engine;
        const unsigned family = engine_family_index(&info->target);
        uint8_t out[FRAME_MAX];
        struct engine_vip *vip = NULL;
        const uint8_t *mac = NULL;
        unsigned why = drop_reason(iface, info, was_held, &vip, &mac);
        uint64_t now;

        if (why == HELD) {
                hold_request(iface, info, at_ns);
                return;
        }
        if (why == 0) {
                if (family == ENGINE_V4)
                        arp_build_reply(out, info, mac);
                else
                        ndp_build_reply(out, info, mac);
                /* A reply on the owner's behalf keeps this node's Ethernet source. Otherwise switches would learn
                 * the owner's MAC address on the wrong port. */
                memcpy(out + 6, iface->mac, 6);
                if (packet_socket_send(iface->family[family].socket, out,
                            family == ENGINE_V4 ? ARP_FRAME_LEN : NDP_FRAME_LEN) < 0)
                        why = DATAPLANE_DROP_SEND;
        }
        /* Update the metrics last, so that they do not delay the reply. */
        if (why == 0 || why >= DATAPLANE_DROP_RATE)
                series_count(vip->counters, DATAPLANE_VIP_REQUESTS);
        if (why != 0) {
                dataplane_metrics_drop(&e->metrics, family == ENGINE_V6, (enum dataplane_drop_reason)why);
                return;
        }
        series_count(vip->counters, DATAPLANE_VIP_RESPONSES);
        log_reply(iface, family, info, mac);
        now = now_ns();
        series_observe(e->metrics.latency, now > at_ns ? (double)(now - at_ns) / 1e9 : 0);
}

static void on_hold_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, hold_timer);
        size_t kept = 0;

        if (e->closer.closing)
                return;
        (void)engine_check_stall(e);
        for (struct engine_held_request *r = e->held; r < e->held + e->n_held; r++) {
                struct engine_iface *iface = engine_find_iface(e, r->ifindex);
                const unsigned family = engine_family_index(&r->info.target);

                if (!r->due) {
                        r->due = true;
                        e->held[kept++] = *r;
                } else if (!iface || !engine_can_send(&iface->family[family]) || is_stale(e, r->at_ns)) {
                        dataplane_metrics_drop(&e->metrics, family == ENGINE_V6, DATAPLANE_DROP_STALE);
                } else {
                        handle_request(iface, &r->info, r->at_ns, true);
                }
        }
        e->n_held = kept;
        if (kept > 0)
                timer_at(t, on_hold_timer, uv_now(e->loop) + HOLD_MS);
}

void engine_handle_frame(
        struct engine_iface *iface, unsigned family, const uint8_t *frame, size_t len, uint64_t at_ns)
{
        struct engine *e = iface->engine;
        enum frame_result result;
        struct frame_info info;

        (void)engine_check_stall(e);
        if (is_stale(e, at_ns)) {
                dataplane_metrics_drop(&e->metrics, family == ENGINE_V6, DATAPLANE_DROP_STALE);
                return;
        }
        result = family == ENGINE_V4 ? arp_classify(&info, frame, len, iface->mac)
                                     : ndp_classify(&info, frame, len, iface->mac);
        if (result != FRAME_OK) {
                dataplane_metrics_drop(&e->metrics, family == ENGINE_V6, (enum dataplane_drop_reason)result);
                return;
        }
        if (handle_claim(iface, family, &info) || info.target.family == IP_NONE)
                return;
        if (iface->shared)
                senders_record(&e->senders, iface->index, info.eth_src, uv_now(e->loop));
        handle_request(iface, &info, at_ns, false);
}
