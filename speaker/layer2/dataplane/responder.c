/* SPDX-License-Identifier: Apache-2.0 */
/* Implements responder.h. */
#include "speaker/layer2/dataplane/responder.h"

#include <limits.h>
#include <string.h>
#include <time.h>

#include "common/base/mac.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "speaker/layer2/net/arp.h"
#include "speaker/layer2/net/eth.h"
#include "speaker/layer2/net/ndp.h"

constexpr int FRAME_MAX = MAX(ARP_FRAME_LEN, NDP_FRAME_LEN);
/* A held request waits for one to two of these intervals, so the loop reads the other sockets at least once. */
constexpr int HOLD_MS = 20;
constexpr unsigned HELD = UINT_MAX; /* A result of drop_reason(): the request is decided later. */

/* Returns the local interface that sent a frame which arrived on @iface, or nullptr if that is ambiguous.
 * VLAN interfaces share their parent's MAC address. Among several interfaces with the same MAC address, the
 * sender is the interface with the same VLAN ID as @iface, because a switch preserves VLAN IDs. */
static const struct dataplane_iface *sender_of(
        const struct dataplane_iface *iface, const uint8_t mac[static 6])
{
        const struct dataplane_ifaces *t = iface->table;
        const struct dataplane_iface *any = nullptr, *same_vlan = nullptr;
        unsigned n_any = 0, n_same_vlan = 0;

        for (size_t i = 0; i < t->n; i++) {
                const struct dataplane_iface *q = t->v[i];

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
        return n_same_vlan == 1 ? same_vlan : nullptr;
}

/* Handles a frame that this node itself sent. If the sending interface can be identified, that interface and
 * @iface are on the same LAN. */
static void learn_shared_lan(
        struct responder *r, struct dataplane_iface *iface, const struct frame_info *info)
{
        const struct dataplane_iface *from;

        if (!eth_mac_equal(info->sender_mac, info->eth_src))
                return;
        from = sender_of(iface, info->eth_src);
        if (from && segment_record_received(r->ifaces->segment, from->index, iface->index))
                announcer_on_segments_changed(r->announcer);
}

static bool is_conflict(struct responder *r, size_t vip, const uint8_t mac[static 6])
{
        return failover_is_foreign_host(r->failover, vip, mac, uv_now(r->loop)) &&
                !checks_may_be_node(r->checks, vip, mac);
}

/* Handles the claim of another host for a VIP that is allowed on @iface. */
static void handle_foreign_claim(
        struct responder *r, struct dataplane_iface *iface, size_t vip, const struct frame_info *info)
{
        if (!iface_is_client_facing(&r->vips->desired->vips[vip], iface)) {
                dataplane_metrics_drop(r->metrics, info->claimed.family == IP_V6, DATAPLANE_DROP_IRRELEVANT);
                return;
        }
        r->vips->v[vip].claim_ifindex = iface->index;
        selftest_io_on_claim(r->selftest_io, iface, vip, info);
        if (is_conflict(r, vip, info->sender_mac)) {
                dataplane_metrics_drop(r->metrics, info->claimed.family == IP_V6, DATAPLANE_DROP_CONFLICT);
                series_count(r->vips->v[vip].counters, DATAPLANE_VIP_CONFLICTS);
        }
        failover_on_claim(r->failover, vip, info->sender_mac, info->eth_src, uv_now(r->loop));
        failover_io_on_input(r->failover_io);
}

/* Handles a probe that this node does not answer. */
static void handle_probe(
        struct responder *r, struct dataplane_iface *iface, size_t vip, const struct frame_info *info)
{
        if (ifaces_is_local_mac(r->ifaces, info->sender_mac) ||
                !iface_is_client_facing(&r->vips->desired->vips[vip], iface))
                return;
        failover_on_probe(r->failover, vip, info->sender_mac, uv_now(r->loop));
        failover_io_on_input(r->failover_io);
}

/* Handles a frame in which the sender claims an IP address. Returns true if the address is a VIP, and either
 * the VIP is allowed on @iface or this node sent the frame; such a frame gets no reply. */
static bool handle_claim(
        struct responder *r, struct dataplane_iface *iface, unsigned family, const struct frame_info *info)
{
        const struct desired_vip *v =
                info->claimed.family != IP_NONE ? desired_find(r->vips->desired, &info->claimed) : nullptr;

        if (!v)
                return false;
        if (ifaces_is_local_mac(r->ifaces, info->sender_mac)) {
                dataplane_metrics_drop(r->metrics, family == FAMILY_V6, DATAPLANE_DROP_OWN_FRAME);
                /* Learn which interfaces share a LAN even on interfaces where the VIP is not allowed. */
                learn_shared_lan(r, iface, info);
                return true;
        }
        if (!iface_is_allowed(v, iface))
                return false;
        handle_foreign_claim(r, iface, vips_index(r->vips, v), info);
        return true;
}

/* Passes a request to the failover state machine. Returns the MAC address to answer with, or nullptr. */
static const uint8_t *submit_request(
        struct responder *r, struct dataplane_iface *iface, size_t vip, const struct frame_info *info)
{
        const struct failover_request request = { .lan = iface->index,
                .lan_mac = iface->mac,
                .lan_address = iface_address(iface),
                .sender = info->eth_src,
                .is_probe = info->sender.family == IP_NONE };
        const uint8_t *mac = failover_on_request(r->failover, vip, &request, uv_now(r->loop));
        const bool is_unanswered_probe = !mac && request.is_probe;

        if (is_unanswered_probe)
                handle_probe(r, iface, vip, info);
        return mac;
}

/* Returns 0 if @iface should send the reply for a VIP that this node answers for, otherwise HELD or the reason for
 * dropping the request. */
static unsigned drop_reason(const struct responder *r, const struct dataplane_iface *iface,
        const struct desired_vip *v, const struct frame_info *info, bool was_held)
{
        const bool kernel_replies = iface->has_vip && linktab_link_has_ip(iface->link, &info->target);

        if (kernel_replies)
                return DATAPLANE_DROP_KERNEL;
        /* A Pod on an ipvlan receives a reply only from another ipvlan, which need not be the preferred
         * interface. */
        if (frame_is_local_request(info, iface->mac))
                return 0;
        if (iface_is_preferred(v, iface))
                return 0;
        if (iface_preferred_one_hears(v, iface, &r->senders, info->eth_src))
                return DATAPLANE_DROP_SEGMENT;
        if (ifaces_is_local_mac(r->ifaces, info->eth_src))
                return DATAPLANE_DROP_SEGMENT;
        if (was_held)
                return 0;
        return r->n_held < ARRAY_LEN(r->held) ? HELD : DATAPLANE_DROP_SEGMENT;
}

/* Logs a reply with the same text as MetalLB, because users search for that text. */
static void log_reply(const struct dataplane_iface *iface, unsigned family, const struct frame_info *info,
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
        if (family == FAMILY_V4)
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
        struct timespec t = {};

        /* The clock of the kernel's receive timestamps. Cannot fail. */
        (void)clock_gettime(CLOCK_REALTIME, &t);
        return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

/* True if the frame was queued during a stall. Such a frame is dropped, because a requester will have retried
 * and a claim may be outdated. The check tolerates a wall clock that was set back. */
static bool is_stale(const struct responder *r, uint64_t at_ns)
{
        uint64_t now = now_ns();

        return now > at_ns && now - at_ns >= r->stall->limit_ms * 1000000;
}

static void on_hold_timer(uv_timer_t *t);

static void hold_request(struct responder *r, const struct dataplane_iface *iface,
        const struct frame_info *info, uint64_t at_ns)
{
        if (r->n_held == 0)
                timer_at(&r->hold_timer, on_hold_timer, uv_now(r->loop) + HOLD_MS);
        r->held[r->n_held++] = (struct responder_held_request){ *info, at_ns, iface->index, false };
}

/* Returns 0, or the reason why no reply was sent. */
static unsigned send_reply(struct responder *r, struct dataplane_iface *iface, const struct frame_info *info,
        const uint8_t mac[static 6])
{
        const unsigned family = family_index(&info->target);
        const size_t len = family == FAMILY_V4 ? ARP_FRAME_LEN : NDP_FRAME_LEN;
        uint8_t out[FRAME_MAX];

        if (!ratelimit_allow(r->limit, info->eth_src, uv_now(r->loop)))
                return DATAPLANE_DROP_RATE;
        if (family == FAMILY_V4)
                arp_build_reply(out, info, mac);
        else
                ndp_build_reply(out, info, mac);
        /* A reply on the owner's behalf keeps this node's Ethernet source. Otherwise switches would learn the
         * owner's MAC address on the wrong port. */
        memcpy(out + 6, iface->mac, 6);
        return packet_socket_send(iface->family[family].socket, out, len) < 0 ? DATAPLANE_DROP_SEND : 0;
}

/* Returns 0 if the request was answered, otherwise HELD or the reason for dropping it. */
static unsigned answer_request(struct responder *r, struct dataplane_iface *iface,
        const struct frame_info *info, uint64_t at_ns, bool was_held)
{
        const struct desired_vip *v = desired_find(r->vips->desired, &info->target);
        const uint8_t *mac;
        unsigned why;
        uint64_t now;
        size_t vip;

        if (!v)
                return DATAPLANE_DROP_UNOWNED;
        if (!iface_is_allowed(v, iface))
                return DATAPLANE_DROP_INTERFACE;
        vip = vips_index(r->vips, v);
        mac = submit_request(r, iface, vip, info);
        if (!mac)
                return DATAPLANE_DROP_UNOWNED;
        why = drop_reason(r, iface, v, info, was_held);
        if (why != 0)
                return why;
        why = send_reply(r, iface, info, mac);
        /* Update the metrics last, so that they do not delay the reply. */
        series_count(r->vips->v[vip].counters, DATAPLANE_VIP_REQUESTS);
        if (why != 0)
                return why;
        series_count(r->vips->v[vip].counters, DATAPLANE_VIP_RESPONSES);
        log_reply(iface, family_index(&info->target), info, mac);
        now = now_ns();
        series_observe(r->metrics->latency, now > at_ns ? (double)(now - at_ns) / 1e9 : 0);
        return 0;
}

static void handle_request(struct responder *r, struct dataplane_iface *iface, const struct frame_info *info,
        uint64_t at_ns, bool was_held)
{
        const unsigned why = answer_request(r, iface, info, at_ns, was_held);

        if (why == HELD)
                hold_request(r, iface, info, at_ns);
        else if (why != 0)
                dataplane_metrics_drop(
                        r->metrics, info->target.family == IP_V6, (enum dataplane_drop_reason)why);
}

static void on_hold_timer(uv_timer_t *t)
{
        struct responder *r = container_of(t, struct responder, hold_timer);
        size_t kept = 0;

        failover_io_check_stall(r->failover_io);
        for (struct responder_held_request *held = r->held; held < r->held + r->n_held; held++) {
                struct dataplane_iface *iface = ifaces_find(r->ifaces, held->ifindex);
                const unsigned family = family_index(&held->info.target);

                if (!held->due) {
                        held->due = true;
                        r->held[kept++] = *held;
                } else if (!iface || !iface_can_send(&iface->family[family]) || is_stale(r, held->at_ns)) {
                        dataplane_metrics_drop(r->metrics, family == FAMILY_V6, DATAPLANE_DROP_STALE);
                } else {
                        handle_request(r, iface, &held->info, held->at_ns, true);
                }
        }
        r->n_held = kept;
        if (kept > 0)
                timer_at(t, on_hold_timer, uv_now(r->loop) + HOLD_MS);
}

void responder_on_frame(struct responder *r, struct dataplane_iface_family *fam, const uint8_t *frame,
        size_t len, uint64_t at_ns)
{
        struct dataplane_iface *iface = fam->iface;
        const unsigned family = (unsigned)(fam - iface->family);
        enum frame_result result;
        struct frame_info info;

        failover_io_check_stall(r->failover_io);
        if (is_stale(r, at_ns)) {
                dataplane_metrics_drop(r->metrics, family == FAMILY_V6, DATAPLANE_DROP_STALE);
                return;
        }
        result = family == FAMILY_V4 ? arp_classify(&info, frame, len, iface->mac)
                                     : ndp_classify(&info, frame, len, iface->mac);
        if (result != FRAME_OK) {
                dataplane_metrics_drop(r->metrics, family == FAMILY_V6, (enum dataplane_drop_reason)result);
                return;
        }
        if (handle_claim(r, iface, family, &info) || info.target.family == IP_NONE)
                return;
        if (iface->shared)
                senders_record(&r->senders, iface->index, info.eth_src, uv_now(r->loop));
        handle_request(r, iface, &info, at_ns, false);
}

int responder_init(struct responder *r, uint32_t max_sender_s, uint64_t salt)
{
        (void)uv_timer_init(r->loop, &r->hold_timer); /* Never fails. */
        return ratelimit_new(&r->limit, max_sender_s, salt);
}

void responder_close(struct responder *r, struct closer *closer)
{
        closer_close_handle(closer, &r->hold_timer);
}

void responder_fini(struct responder *r)
{
        r->limit = ratelimit_free(r->limit);
}
