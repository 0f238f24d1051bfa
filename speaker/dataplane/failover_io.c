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

#define OPENING_MS 1000
#define LEAVE_MS   1200 /* Slightly longer than the one second allowed for a handover. */
#define HELD_MAX   256 /* Maximum number of blocked VIPs in a status report. */

static void build_arp(
        uint8_t out[static ARP_FRAME_LEN], const struct ip *ip, const struct port *p, const uint8_t *mac)
{
        struct arp_msg m = { .op = ARP_REQUEST };

        if (mac)
                memcpy(m.eth_dst, mac, sizeof(m.eth_dst));
        else
                memset(m.eth_dst, 0xff, sizeof(m.eth_dst));
        memcpy(m.eth_src, p->mac, sizeof(m.eth_src));
        memcpy(m.sha, p->mac, sizeof(m.sha));
        memcpy(m.tpa, ip->b, sizeof(m.tpa));
        arp_build(out, &m);
}

static size_t build_ndp(uint8_t out[static NDP_FRAME_LEN], const struct ip *ip, const struct port *p,
        const struct ip *from, const uint8_t *mac)
{
        struct ndp_msg m = { .type = NDP_SOLICIT, .has_lladdr = from != NULL };
        struct ip group = ndp_group(ip);

        /* Multicast MAC address, as in RFC 2464 section 7. */
        memcpy(m.eth_dst,
                mac ? mac
                    : (const uint8_t[]){ 0x33, 0x33, group.b[12], group.b[13], group.b[14], group.b[15] },
                sizeof(m.eth_dst));
        memcpy(m.eth_src, p->mac, sizeof(m.eth_src));
        memcpy(m.dst, group.b, sizeof(m.dst));
        memcpy(m.target, ip->b, sizeof(m.target));
        if (from) {
                memcpy(m.src, from->b, sizeof(m.src));
                memcpy(m.lladdr, p->mac, sizeof(m.lladdr));
        }
        return ndp_build(out, &m);
}

static const struct ip *link_local(const struct port *p)
{
        for (size_t i = 0; i < p->link->n_addrs; i++)
                if (p->link->addrs[i].ip.family == IP_V6 && ip_is_link_local(&p->link->addrs[i].ip))
                        return &p->link->addrs[i].ip;
        return NULL;
}

static unsigned probe_port(struct port *p, const struct ip *ip, const uint8_t *mac, bool claim)
{
        struct responder *r = p->side[side_of(ip)].responder;
        uint8_t frame[MAX(ARP_FRAME_LEN, NDP_FRAME_LEN)];
        const struct ip *from;
        unsigned sent;

        if (ip->family == IP_V4) {
                build_arp(frame, ip, p, mac);
                return responder_send(r, frame, ARP_FRAME_LEN) == 0;
        }
        from = link_local(p);
        sent = (claim || !from) && responder_send(r, frame, build_ndp(frame, ip, p, NULL, mac)) == 0;
        if (from)
                sent += responder_send(r, frame, build_ndp(frame, ip, p, from, mac)) == 0;
        return sent;
}

/* True if frames on interface @p are relevant to the VIP. If any allowed interface is on the VIP's subnet,
 * only such interfaces are relevant, because clients send their requests there. A node that is cut off from
 * that LAN may still answer on another LAN, such as a management network. */
static bool matters(const struct engine *e, const struct desired_vip *v, const struct port *p)
{
        if (link_subnet_has(p->link, &v->ip))
                return true;
        for (size_t i = 0; i < e->n_ports; i++)
                if (e->ports[i] != p && engine_allows(v, e->ports[i]) && e->ports[i]->running &&
                        link_subnet_has(e->ports[i]->link, &v->ip))
                        return false;
        return true;
}

unsigned duties_probe(struct engine *e, const struct desired_vip *v, const uint8_t *mac, bool claim)
{
        unsigned sent = 0;

        for (size_t i = 0; i < e->n_ports; i++) {
                struct port *p = e->ports[i];

                if (side_speaks(&p->side[side_of(&v->ip)]) && engine_allows(v, p) && matters(e, v, p))
                        sent += probe_port(p, &v->ip, mac, claim);
        }
        return sent;
}

static bool is_opening(const struct engine *e)
{
        for (size_t i = 0; i < e->n_ports; i++)
                for (unsigned f = 0; f < FAMILIES; f++) {
                        const struct side *s = &e->ports[i]->side[f];

                        if (s->responder && !s->failed && s->port->running && !side_speaks(s))
                                return true;
                }
        return false;
}

/* ---- callbacks from the failover state machine ---- */

/* Adds a VIP to the announcement schedule. Doing so immediately keeps the cost for one VIP independent of the
 * number of VIPs. */
static void owned(struct engine *e, size_t vip)
{
        const struct ip *ip = &e->desired->vips[vip].ip;
        struct vip *v = &e->vips[vip];

        if (!v->stat.requests)
                v->stat = wirestat_vip(&e->stat, ip);
        if (announce_add(e->announce, ip) < 0)
                e->owned_unsaid = true;
}

static void on_own(void *ctx, size_t vip, bool answers)
{
        struct engine *e = ctx;
        struct vip *v = &e->vips[vip];

        if (v->own == answers)
                return;
        v->own = answers;
        e->n_owned += answers ? 1 : (size_t)-1;
        e->owned_changed = true;
        if (answers && !v->asked)
                engine_let_through(e, vip);
        /* A VIP for which this node is not among the top two candidates has not joined its multicast group in
         * advance. */
        e->groups_dirty |= e->desired->vips[vip].ip.family == IP_V6 && !v->near;
        if (answers)
                owned(e, vip);
        else
                announce_remove(e->announce, &e->desired->vips[vip].ip);
}

static void on_announce(void *ctx, size_t vip)
{
        struct engine *e = ctx;

        announce_restart(e->announce, &e->desired->vips[vip].ip);
        engine_pump_soon(e);
}

static unsigned on_ask(void *ctx, size_t vip, const uint8_t *mac)
{
        struct engine *e = ctx;

        if (uv_now(e->loop) - e->opening_ms < OPENING_MS && is_opening(e))
                return 0;
        return duties_probe(e, &e->desired->vips[vip], mac, true);
}

/* Reports the probe result for a VIP that was published with probe_first. */
static void tell_asked(struct engine *e, const struct duty_event *ev)
{
        const struct desired_vip *v = desired_find(e->desired, &ev->ip);
        struct wire_asked asked = { .ip = ev->ip, .answered = ev->type != DUTY_TAKEN };

        if (!v || !v->ask || !e->conf.on_asked || ev->type == DUTY_LOST || ev->type == DUTY_PASSED)
                return;
        /* This node keeps answering, so the result has not changed. */
        if (ev->type != DUTY_TAKEN && duty_answers(ev->state))
                return;
        memcpy(asked.mac, ev->mac, sizeof(asked.mac));
        e->conf.on_asked(e->conf.ctx, &asked, 1);
}

static void on_event(void *ctx, const struct duty_event *ev)
{
        struct duty_event told = *ev;
        struct engine *e = ctx;

        tell_asked(e, ev);
        if (e->heard_on)
                memcpy(told.link, e->heard_on->name, sizeof(told.link));
        if (e->conf.on_duty)
                e->conf.on_duty(e->conf.ctx, &told);
}

/* Does the work that is needed only once for a whole batch of ownership changes. */
static void owned_sync(struct engine *e)
{
        bool unsaid = e->owned_unsaid;

        if (e->ranges_changed) {
                engine_programs(e);
                ports_filters(e);
        }
        e->owned_changed = e->owned_unsaid = false;
        for (size_t i = 0; i < e->desired->n && unsaid; i++)
                if (e->vips[i].own)
                        owned(e, i); /* VIPs that are already scheduled are unaffected. */
        if (e->owned_unsaid) {
                e->owned_changed = true;
                engine_again(e);
        }
        series_set(e->stat.owned, (double)e->n_owned);
        ports_groups(e);
        engine_pump(e);
}

static void on_duties(uv_timer_t *t);

static void arm(struct engine *e)
{
        timer_at(&e->duties, on_duties, MIN(duty_deadline(e->duty), uv_now(e->loop) + e->stall_ms * 2 / 5));
}

/* Calls on_left once this node has left the cluster and handed over all VIPs. If no node takes some VIP,
 * on_left is called shortly after the handover time has run out. */
static void check_left(struct engine *e)
{
        if (!e->leaving || !e->ring_left)
                return;
        if (!duty_idle(e->duty) && uv_now(e->loop) - e->leaving_ms < LEAVE_MS)
                return;
        e->ring_left = false;
        e->conf.on_left(e->conf.ctx);
}

static void tell_self(struct engine *e)
{
        uint64_t until_ms = duty_withheld_until(e->duty);
        bool joined = e->ring && ring_is_joined(e->ring), held = duty_held_changed(e->duty);

        held |= e->tests_changed;
        e->tests_changed = false;
        if (!held && until_ms == e->told.until_ms && joined == e->told.joined &&
                e->leaving == e->told.leaving)
                return;
        e->told.until_ms = until_ms;
        e->told.joined = joined;
        e->told.leaving = e->leaving;
        if (e->conf.on_self)
                e->conf.on_self(e->conf.ctx);
}

static void on_duties(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, duties);

        if (e->closing)
                return;
        if (duties_stood_still(e)) {
                duties_soon(e);
                return;
        }
        duty_tick(e->duty, uv_now(e->loop));
        if (e->owned_changed)
                owned_sync(e);
        if (e->ring)
                ring_after(e->ring);
        tell_self(e);
        check_left(e);
        arm(e);
}

void duties_soon(struct engine *e)
{
        timer_soon(&e->duties, on_duties);
}

/* ---- inputs to the failover state machine ---- */

int duties_new(struct engine *e)
{
        struct duty_conf conf = {
                .node = e->conf.node ? e->conf.node : "",
                .gossip = e->conf.gossip != NULL,
                .require_subnet = e->conf.require_subnet,
                .policy = e->conf.policy,
                .probes = e->conf.probes,
                .probe_gap_ms = e->conf.probe_gap_ms ? e->conf.probe_gap_ms : DUTY_PROBE_GAP_MS,
                .hand_over_ms = 1000,
                .failback_ms = e->conf.failback_ms,
                .return_ms = e->conf.return_ms,
                .own = on_own,
                .announce = on_announce,
                .ask = on_ask,
                .event = on_event,
                .ctx = e,
        };

        return duty_new(&e->duty, &conf, uv_now(e->loop));
}

int duties_desired(struct engine *e, const struct desired *d)
{
        int r = duty_desired(e->duty, d, uv_now(e->loop));

        if (r == 0)
                /* Join with any first set, including a warm start set from the state file. */
                engine_begin(e);
        return r;
}

void duties_adopted(struct engine *e)
{
        e->opening_ms = uv_now(e->loop);
        e->owned_changed = true;
        duties_soon(e);
        tests_adopted(e);
}

void duties_ports(struct engine *e)
{
        if (is_opening(e))
                e->opening_ms = uv_now(e->loop);
        if (e->owned_changed)
                duties_soon(e);
}

void duties_claimed(struct port *p, size_t vip, const struct heard *h)
{
        struct engine *e = p->engine;

        if (!matters(e, &e->desired->vips[vip], p)) {
                wirestat_drop(&e->stat, h->claim.family == IP_V6, DROP_NOTHING);
                return;
        }
        tests_heard(p, vip, h);
        if (duty_is_strangers(e->duty, vip, h->sender_mac, uv_now(e->loop))) {
                wirestat_drop(&e->stat, h->claim.family == IP_V6, DROP_CONFLICT);
                series_add(e->vips[vip].stat.conflicts, 1);
        }
        e->heard_on = p;
        duty_claimed(e->duty, vip, h->sender_mac, uv_now(e->loop));
        e->heard_on = NULL;
        duties_soon(e);
}

void duties_asked(struct port *p, size_t vip, const struct heard *h)
{
        struct engine *e = p->engine;

        if (linktab_by_mac(links_table(e->links), h->sender_mac) || !matters(e, &e->desired->vips[vip], p))
                return;
        e->heard_on = p;
        duty_asked(e->duty, vip, h->sender_mac, h->sender.family == IP_NONE, p->mac, uv_now(e->loop));
        e->heard_on = NULL;
        duties_soon(e);
}

uint64_t duties_clock(void)
{
        struct timespec t = { .tv_sec = 0 };

        (void)clock_gettime(CLOCK_BOOTTIME, &t); /* Supported by every Linux kernel. */
        return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

bool duties_stood_still(struct engine *e)
{
        uint64_t now = duties_clock();

        if (e->alive_ms == 0 || now - e->alive_ms < e->stall_ms)
                return e->woke_ms == uv_now(e->loop);
        e->alive_ms = now;
        e->woke_ms = uv_now(e->loop);
        duty_stalled(e->duty, e->woke_ms);
        for (size_t i = 0; i < e->desired->n; i++)
                /* No other node can own this VIP, but a resumed machine may be attached elsewhere in the
                 * network. */
                if (e->vips[i].own)
                        announce_restart(e->announce, &e->desired->vips[i].ip);
        duties_soon(e);
        engine_pump_soon(e);
        return true;
}

/* ---- memberlist ---- */

static void on_told(void *ctx)
{
        struct engine *e = ctx;

        if (!e->closing)
                duties_soon(e);
}

static void on_members(void *ctx)
{
        struct engine *e = ctx;

        if (!e->closing)
                e->conf.on_members(e->conf.ctx);
}

static void on_relink(void *ctx)
{
        struct engine *e = ctx;

        if (!e->closing)
                duties_links(e);
}

static void on_ring_warning(void *ctx, const char *words)
{
        struct engine *e = ctx;

        if (!e->closing)
                engine_warn(e, words);
}

int duties_ring(struct engine *e, const struct gossip_conf *gossip, struct err *err)
{
        const struct ring_conf conf = {
                .gossip = *gossip,
                .duty = e->duty,
                .failback_ms = e->conf.failback_ms,
                .on_duty = on_told,
                .on_members = on_members,
                .on_relink = on_relink,
                .on_warning = on_ring_warning,
                .ctx = e,
        };
        int r = ring_new(&e->ring, e->loop, &conf, err);

        if (r < 0)
                return r;
        e->n_open++;
        return 0;
}

void duties_links(struct engine *e)
{
        struct engine_view *v;

        if (!e->ring)
                return;
        v = engine_links(e);
        if (v)
                ring_links(e->ring, v->v, v->n_all);
        else
                engine_again(e);
        free(v);
}

void engine_begin(struct engine *e)
{
        if (e->ring && !e->closing)
                ring_begin(e->ring);
}

void engine_peers(struct engine *e, const struct ip *peers, size_t n)
{
        if (e->ring && !e->closing)
                ring_peers(e->ring, peers, n);
}

void engine_keys(struct engine *e, const struct keyring *keys)
{
        if (e->ring && !e->closing)
                ring_keys(e->ring, keys);
}

static void on_ring_left(void *ctx)
{
        struct engine *e = ctx;

        e->ring_left = true;
        on_told(e);
}

void engine_leave(struct engine *e)
{
        if (e->closing || e->leaving)
                return;
        e->leaving = true;
        e->leaving_ms = uv_now(e->loop);
        duty_leave(e->duty, e->leaving_ms);
        if (e->ring)
                ring_leave(e->ring, on_ring_left, e);
        else
                e->ring_left = true;
        duties_soon(e);
}

struct wire_member *engine_members(const struct engine *e, size_t *ret_n)
{
        *ret_n = 0;
        return e->ring && !e->closing ? ring_members(e->ring, ret_n) : NULL;
}

struct wire_self *engine_self(const struct engine *e)
{
        CLEANUP(freep) struct duty_held *held = calloc(HELD_MAX, sizeof(*held));
        size_t n = held ? duty_held(e->duty, held, HELD_MAX) : 0, room = 1;
        struct duty_held *copy;
        struct wire_self *s;
        char *names;

        n = MIN(n, (size_t)HELD_MAX);
        for (size_t i = 0; i < n; i++)
                room += held[i].node ? strlen(held[i].node) + 1 : 0;
        s = held ? calloc(1, sizeof(*s) + n * sizeof(*held) + room) : NULL;
        if (!s)
                return NULL;
        if (e->selftest)
                s->n_wrong = selftest_wrong(e->selftest, s->wrong);
        copy = (struct duty_held *)(s + 1);
        names = (char *)(copy + n) + 1; /* The first byte is the empty string used for unknown nodes. */
        for (size_t i = 0; i < n; i++) {
                copy[i] = held[i];
                copy[i].node = (const char *)(copy + n);
                if (!held[i].node)
                        continue;
                copy[i].node = names;
                memcpy(names, held[i].node, strlen(held[i].node) + 1);
                names += strlen(held[i].node) + 1;
        }
        s->joined = e->told.joined;
        s->leaving = e->leaving;
        s->withheld_until_ms = e->told.until_ms;
        s->held = copy;
        s->n_held = n;
        return s;
}
