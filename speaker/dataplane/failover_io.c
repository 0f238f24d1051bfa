/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the failover state machine (failover/failover.h) to the interfaces and to memberlist: sends its
 * probes, passes it received frames, and applies its decisions.
 *
 * IPv4 probes are ARP probes, which have no sender address and so change no host's ARP cache (RFC 5227
 * section 2.1.1). IPv6 probes are duplicate address detection (DAD) probes (RFC 4862 section 5.4.2), which
 * signal that this node is about to use the address. If the interface has a link-local address, an ordinary
 * neighbor solicitation is sent too, because MetalLB answers only those.
 *
 * Probing is briefly postponed while packet sockets are being opened, because replies on those interfaces
 * would be missed. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "speaker/dataplane/internal.h"
#include "speaker/net/arp.h"
#include "speaker/net/ndp.h"

#define SOCKET_WAIT_MS   1000
#define LEAVE_TIMEOUT_MS 1200 /* Slightly longer than the one second allowed for a handover. */
#define BLOCKED_MAX      256 /* Maximum number of blocked VIPs in a status report. */

static void build_arp(uint8_t out[static ARP_FRAME_LEN], const struct ip *ip,
        const struct engine_iface *iface, const uint8_t *mac)
{
        struct arp_msg m = { .op = ARP_REQUEST };

        if (mac)
                memcpy(m.eth_dst, mac, sizeof(m.eth_dst));
        else
                memset(m.eth_dst, 0xff, sizeof(m.eth_dst));
        memcpy(m.eth_src, iface->mac, sizeof(m.eth_src));
        memcpy(m.sha, iface->mac, sizeof(m.sha));
        memcpy(m.tpa, ip->b, sizeof(m.tpa));
        arp_build(out, &m);
}

static size_t build_ndp(uint8_t out[static NDP_FRAME_LEN], const struct ip *ip,
        const struct engine_iface *iface, const struct ip *from, const uint8_t *mac)
{
        struct ndp_msg m = { .type = NDP_SOLICIT, .has_lladdr = from != NULL };
        struct ip group = ndp_solicited_node_group(ip);

        /* Multicast MAC address, as in RFC 2464 section 7. */
        memcpy(m.eth_dst,
                mac ? mac
                    : (const uint8_t[]){ 0x33, 0x33, group.b[12], group.b[13], group.b[14], group.b[15] },
                sizeof(m.eth_dst));
        memcpy(m.eth_src, iface->mac, sizeof(m.eth_src));
        memcpy(m.dst, group.b, sizeof(m.dst));
        memcpy(m.target, ip->b, sizeof(m.target));
        if (from) {
                memcpy(m.src, from->b, sizeof(m.src));
                memcpy(m.lladdr, iface->mac, sizeof(m.lladdr));
        }
        return ndp_build(out, &m);
}

static const struct ip *link_local(const struct engine_iface *iface)
{
        for (size_t i = 0; i < iface->link->n_addrs; i++)
                if (iface->link->addrs[i].ip.family == IP_V6 && ip_is_link_local(&iface->link->addrs[i].ip))
                        return &iface->link->addrs[i].ip;
        return NULL;
}

static unsigned probe_on_iface(
        struct engine_iface *iface, const struct ip *ip, const uint8_t *mac, bool use_dad)
{
        struct packet_socket *sock = iface->family[engine_family_index(ip)].socket;
        uint8_t frame[MAX(ARP_FRAME_LEN, NDP_FRAME_LEN)];
        const struct ip *from;
        unsigned sent;

        if (ip->family == IP_V4) {
                build_arp(frame, ip, iface, mac);
                return packet_socket_send(sock, frame, ARP_FRAME_LEN) == 0;
        }
        from = link_local(iface);
        sent = (use_dad || !from) &&
                packet_socket_send(sock, frame, build_ndp(frame, ip, iface, NULL, mac)) == 0;
        if (from)
                sent += packet_socket_send(sock, frame, build_ndp(frame, ip, iface, from, mac)) == 0;
        return sent;
}

/* True if frames on interface @iface are relevant to the VIP. If any allowed interface is on the VIP's subnet,
 * only such interfaces are relevant, because clients send their requests there. A node that is cut off from
 * that LAN may still answer on another LAN, such as a management network. */
static bool engine_is_client_facing(
        const struct engine *e, const struct desired_vip *v, const struct engine_iface *iface)
{
        if (linktab_link_subnet_contains(iface->link, &v->ip))
                return true;
        for (size_t i = 0; i < e->n_ifaces; i++)
                if (e->ifaces[i] != iface && engine_vip_allows_iface(v, e->ifaces[i]) &&
                        e->ifaces[i]->running && linktab_link_subnet_contains(e->ifaces[i]->link, &v->ip))
                        return false;
        return true;
}

unsigned engine_send_probe(struct engine *e, const struct desired_vip *v, const uint8_t *mac, bool use_dad)
{
        unsigned sent = 0;

        for (size_t i = 0; i < e->n_ifaces; i++) {
                struct engine_iface *iface = e->ifaces[i];

                if (engine_can_send(&iface->family[engine_family_index(&v->ip)]) &&
                        engine_vip_allows_iface(v, iface) && engine_is_client_facing(e, v, iface))
                        sent += probe_on_iface(iface, &v->ip, mac, use_dad);
        }
        return sent;
}

static bool engine_any_socket_opening(const struct engine *e)
{
        for (size_t i = 0; i < e->n_ifaces; i++)
                for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++) {
                        const struct engine_iface_family *fam = &e->ifaces[i]->family[f];

                        if (fam->socket && !fam->failed && fam->iface->running && !engine_can_send(fam))
                                return true;
                }
        return false;
}

/* ---- callbacks from the failover state machine ---- */

/* Adds a VIP to the announcement schedule. Doing so immediately keeps the cost for one VIP independent of the
 * number of VIPs. */
static void start_announcing(struct engine *e, size_t vip)
{
        const struct ip *ip = &e->desired->vips[vip].ip;
        struct engine_vip *v = &e->vips[vip];

        if (!v->metrics.requests)
                v->metrics = dataplane_metrics_vip(&e->metrics, ip);
        if (announce_add(e->announce, ip) < 0)
                e->schedule_failed = true;
}

static void on_set_answering(void *ctx, size_t vip, bool answers)
{
        struct engine *e = ctx;
        struct engine_vip *v = &e->vips[vip];

        if (v->answering == answers)
                return;
        v->answering = answers;
        e->n_owned += answers ? 1 : (size_t)-1;
        e->owned_changed = true;
        if (answers && !v->requests_pass)
                engine_add_to_ranges(e, vip);
        /* A VIP for which this node is not among the top two candidates has not joined its multicast group in
         * advance. */
        e->groups_dirty |= e->desired->vips[vip].ip.family == IP_V6 && !v->in_top_two;
        if (answers)
                start_announcing(e, vip);
        else
                announce_remove(e->announce, &e->desired->vips[vip].ip);
}

static void on_announce(void *ctx, size_t vip)
{
        struct engine *e = ctx;

        announce_restart(e->announce, &e->desired->vips[vip].ip);
        engine_send_announcements_soon(e);
}

static unsigned on_probe(void *ctx, size_t vip, const uint8_t *mac)
{
        struct engine *e = ctx;

        if (uv_now(e->loop) - e->opening_ms < SOCKET_WAIT_MS && engine_any_socket_opening(e))
                return 0;
        return engine_send_probe(e, &e->desired->vips[vip], mac, true);
}

/* Reports the probe result for a VIP that was published with probe_first. */
static void notify_probe_result(struct engine *e, const struct failover_event *ev)
{
        const struct desired_vip *v = desired_find(e->desired, &ev->ip);
        struct dataplane_probe_result result = { .ip = ev->ip,
                .answered = ev->type != FAILOVER_EVENT_ACQUIRED };

        if (!v || !v->probe_first || !e->conf.on_probe_results || ev->type == FAILOVER_EVENT_LOST ||
                ev->type == FAILOVER_EVENT_REASSIGNED)
                return;
        /* This node keeps answering, so the result has not changed. */
        if (ev->type != FAILOVER_EVENT_ACQUIRED && failover_state_answers(ev->state))
                return;
        memcpy(result.mac, ev->mac, sizeof(result.mac));
        e->conf.on_probe_results(e->conf.ctx, &result, 1);
}

static void on_event(void *ctx, const struct failover_event *ev)
{
        struct failover_event copy = *ev;
        struct engine *e = ctx;

        notify_probe_result(e, ev);
        if (e->rx_iface)
                memcpy(copy.link, e->rx_iface->name, sizeof(copy.link));
        if (e->conf.on_failover)
                e->conf.on_failover(e->conf.ctx, &copy);
}

/* Does the work that is needed only once for a whole batch of ownership changes. */
static void apply_ownership_changes(struct engine *e)
{
        bool retry = e->schedule_failed;

        if (e->ranges_changed) {
                engine_compile_filters(e);
                engine_attach_filters(e);
        }
        e->owned_changed = e->schedule_failed = false;
        for (size_t i = 0; i < e->desired->n && retry; i++)
                if (e->vips[i].answering)
                        start_announcing(e, i); /* VIPs that are already scheduled are unaffected. */
        if (e->schedule_failed) {
                e->owned_changed = true;
                engine_retry_later(e);
        }
        series_set(e->metrics.owned, (double)e->n_owned);
        engine_sync_groups(e);
        engine_send_announcements(e);
}

static void on_failover_timer(uv_timer_t *t);

static void arm_timer(struct engine *e)
{
        timer_at(&e->failover_timer, on_failover_timer,
                MIN(failover_deadline(e->failover), uv_now(e->loop) + e->stall_ms * 2 / 5));
}

/* Calls on_left once this node has left the cluster and handed over all VIPs. If no node takes some VIP,
 * on_left is called shortly after the handover time has run out. */
static void engine_check_left(struct engine *e)
{
        if (!e->leaving || !e->cluster_left)
                return;
        if (!failover_is_idle(e->failover) && uv_now(e->loop) - e->leaving_ms < LEAVE_TIMEOUT_MS)
                return;
        e->cluster_left = false;
        e->conf.on_left(e->conf.ctx);
}

static void engine_notify_node_status(struct engine *e)
{
        uint64_t until_ms = failover_failback_deadline(e->failover);
        bool joined = e->membership && membership_is_joined(e->membership),
             changed = failover_blocked_changed(e->failover);

        changed |= e->selftest_changed;
        e->selftest_changed = false;
        if (!changed && until_ms == e->reported.failback_until_ms && joined == e->reported.joined &&
                e->leaving == e->reported.leaving)
                return;
        e->reported.failback_until_ms = until_ms;
        e->reported.joined = joined;
        e->reported.leaving = e->leaving;
        if (e->conf.on_node_status)
                e->conf.on_node_status(e->conf.ctx);
}

static void on_failover_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, failover_timer);

        if (e->closing)
                return;
        if (engine_check_stall(e)) {
                engine_failover_tick_soon(e);
                return;
        }
        failover_tick(e->failover, uv_now(e->loop));
        if (e->owned_changed)
                apply_ownership_changes(e);
        if (e->membership)
                membership_after_tick(e->membership);
        engine_notify_node_status(e);
        engine_check_left(e);
        arm_timer(e);
}

void engine_failover_tick_soon(struct engine *e)
{
        timer_soon(&e->failover_timer, on_failover_timer);
}

/* ---- inputs to the failover state machine ---- */

int engine_failover_new(struct engine *e)
{
        struct failover_conf conf = {
                .node = e->conf.node ? e->conf.node : "",
                .use_memberlist = e->conf.gossip != NULL,
                .require_subnet = e->conf.require_subnet,
                .policy = e->conf.policy,
                .probes = e->conf.probes,
                .probe_gap_ms = e->conf.probe_gap_ms ? e->conf.probe_gap_ms : FAILOVER_PROBE_GAP_MS,
                .handover_ms = 1000,
                .failback_ms = e->conf.failback_ms,
                .initial_failback_ms = e->conf.initial_failback_ms,
                .set_answering = on_set_answering,
                .announce = on_announce,
                .probe = on_probe,
                .event = on_event,
                .ctx = e,
        };

        return failover_new(&e->failover, &conf, uv_now(e->loop));
}

int engine_failover_set_desired(struct engine *e, const struct desired *d)
{
        int r = failover_set_desired(e->failover, d, uv_now(e->loop));

        if (r == 0)
                /* Join with any first set, including a warm start set from the state file. */
                engine_join(e);
        return r;
}

void engine_failover_on_applied(struct engine *e)
{
        e->opening_ms = uv_now(e->loop);
        e->owned_changed = true;
        engine_failover_tick_soon(e);
        engine_selftest_on_applied(e);
}

void engine_failover_on_ifaces(struct engine *e)
{
        if (engine_any_socket_opening(e))
                e->opening_ms = uv_now(e->loop);
        if (e->owned_changed)
                engine_failover_tick_soon(e);
}

void engine_failover_on_announcement(struct engine_iface *iface, size_t vip, const struct frame_info *info)
{
        struct engine *e = iface->engine;

        if (!engine_is_client_facing(e, &e->desired->vips[vip], iface)) {
                dataplane_metrics_drop(&e->metrics, info->claimed.family == IP_V6, DATAPLANE_DROP_IRRELEVANT);
                return;
        }
        engine_selftest_on_reply(iface, vip, info);
        if (failover_is_foreign_host(e->failover, vip, info->sender_mac, uv_now(e->loop))) {
                dataplane_metrics_drop(&e->metrics, info->claimed.family == IP_V6, DATAPLANE_DROP_CONFLICT);
                series_add(e->vips[vip].metrics.conflicts, 1);
        }
        e->rx_iface = iface;
        failover_on_announcement(e->failover, vip, info->sender_mac, uv_now(e->loop));
        e->rx_iface = NULL;
        engine_failover_tick_soon(e);
}

void engine_failover_on_request(struct engine_iface *iface, size_t vip, const struct frame_info *info)
{
        struct engine *e = iface->engine;

        if (linktab_by_mac(netlink_monitor_table(e->links), info->sender_mac) ||
                !engine_is_client_facing(e, &e->desired->vips[vip], iface))
                return;
        e->rx_iface = iface;
        failover_on_request(e->failover, vip, info->sender_mac, info->sender.family == IP_NONE, iface->mac,
                uv_now(e->loop));
        e->rx_iface = NULL;
        engine_failover_tick_soon(e);
}

uint64_t engine_boottime_ms(void)
{
        struct timespec t = { .tv_sec = 0 };

        (void)clock_gettime(CLOCK_BOOTTIME, &t); /* Supported by every Linux kernel. */
        return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

bool engine_check_stall(struct engine *e)
{
        uint64_t now = engine_boottime_ms();

        if (e->alive_ms == 0 || now - e->alive_ms < e->stall_ms)
                return e->last_stall_ms == uv_now(e->loop);
        e->alive_ms = now;
        e->last_stall_ms = uv_now(e->loop);
        failover_on_stall(e->failover, e->last_stall_ms);
        for (size_t i = 0; i < e->desired->n; i++)
                /* No other node can own this VIP, but a resumed machine may be attached elsewhere in the
                 * network. */
                if (e->vips[i].answering)
                        announce_restart(e->announce, &e->desired->vips[i].ip);
        engine_failover_tick_soon(e);
        engine_send_announcements_soon(e);
        return true;
}

/* ---- memberlist ---- */

static void on_failover_input(void *ctx)
{
        struct engine *e = ctx;

        if (!e->closing)
                engine_failover_tick_soon(e);
}

static void on_members(void *ctx)
{
        struct engine *e = ctx;

        if (!e->closing)
                e->conf.on_members(e->conf.ctx);
}

static void on_damping_expired(void *ctx)
{
        struct engine *e = ctx;

        if (!e->closing)
                engine_advertise_links(e);
}

static void on_membership_warning(void *ctx, const char *message)
{
        struct engine *e = ctx;

        if (!e->closing)
                engine_warn(e, message);
}

int engine_membership_new(struct engine *e, const struct memberlist_conf *gossip, struct err *err)
{
        const struct membership_conf conf = {
                .gossip = *gossip,
                .failover = e->failover,
                .failback_ms = e->conf.failback_ms,
                .on_failover_input = on_failover_input,
                .on_members = on_members,
                .on_damping_expired = on_damping_expired,
                .on_warning = on_membership_warning,
                .ctx = e,
        };
        int r = membership_new(&e->membership, e->loop, &conf, err);

        if (r < 0)
                return r;
        e->n_open++;
        return 0;
}

void engine_advertise_links(struct engine *e)
{
        struct engine_link_list *v;

        if (!e->membership)
                return;
        v = engine_get_links(e);
        if (v)
                membership_set_links(e->membership, v->v, v->n_all);
        else
                engine_retry_later(e);
        free(v);
}

void engine_join(struct engine *e)
{
        if (e->membership && !e->closing)
                membership_join(e->membership);
}

void engine_set_peers(struct engine *e, const struct ip *peers, size_t n)
{
        if (e->membership && !e->closing)
                membership_set_peers(e->membership, peers, n);
}

void engine_set_keys(struct engine *e, const struct keyring *keys)
{
        if (e->membership && !e->closing)
                membership_set_keys(e->membership, keys);
}

static void on_membership_left(void *ctx)
{
        struct engine *e = ctx;

        e->cluster_left = true;
        on_failover_input(e);
}

void engine_leave(struct engine *e)
{
        if (e->closing || e->leaving)
                return;
        e->leaving = true;
        e->leaving_ms = uv_now(e->loop);
        failover_leave(e->failover, e->leaving_ms);
        if (e->membership)
                membership_leave(e->membership, on_membership_left, e);
        else
                e->cluster_left = true;
        engine_failover_tick_soon(e);
}

struct dataplane_member *engine_get_members(const struct engine *e, size_t *ret_n)
{
        *ret_n = 0;
        return e->membership && !e->closing ? membership_get_members(e->membership, ret_n) : NULL;
}

struct dataplane_node_status *engine_get_node_status(const struct engine *e)
{
        CLEANUP(freep) struct failover_blocked_vip *blocked = calloc(BLOCKED_MAX, sizeof(*blocked));
        size_t n = blocked ? failover_get_blocked(e->failover, blocked, BLOCKED_MAX) : 0, names_size = 1;
        struct failover_blocked_vip *copy;
        struct dataplane_node_status *s;
        char *names;

        n = MIN(n, (size_t)BLOCKED_MAX);
        for (size_t i = 0; i < n; i++)
                names_size += blocked[i].node ? strlen(blocked[i].node) + 1 : 0;
        s = blocked ? calloc(1, sizeof(*s) + n * sizeof(*blocked) + names_size) : NULL;
        if (!s)
                return NULL;
        if (e->selftest)
                s->n_failures = selftest_get_failures(e->selftest, s->failures);
        copy = (struct failover_blocked_vip *)(s + 1);
        names = (char *)(copy + n) + 1; /* The first byte is the empty string used for unknown nodes. */
        for (size_t i = 0; i < n; i++) {
                copy[i] = blocked[i];
                copy[i].node = (const char *)(copy + n);
                if (!blocked[i].node)
                        continue;
                copy[i].node = names;
                memcpy(names, blocked[i].node, strlen(blocked[i].node) + 1);
                names += strlen(blocked[i].node) + 1;
        }
        s->joined = e->reported.joined;
        s->leaving = e->leaving;
        s->failback_until_ms = e->reported.failback_until_ms;
        s->blocked = copy;
        s->n_blocked = n;
        return s;
}
