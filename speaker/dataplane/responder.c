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

const struct desired_vip *engine_find(const struct engine *e, const struct ip *ip, struct vip **ret)
{
        const struct desired_vip *v = desired_find(e->desired, ip);

        if (v)
                *ret = &e->vips[v - e->desired->vips];
        return v;
}

bool engine_allows(const struct desired_vip *v, const struct port *p)
{
        if (v->n_interfaces == 0)
                return !p->in_vrf;
        return desired_vip_allows(v, p->name);
}

/* Orders interfaces for replying. The interface with the lowest rank replies. */
static uint64_t rank(const struct port *p, const struct ip *ip)
{
        return (link_subnet_has(p->link, ip) ? 0 : (uint64_t)1 << 32) + p->index;
}

static bool may_speak(const struct desired_vip *v, const struct port *p)
{
        return side_speaks(&p->side[side_of(&v->ip)]) && engine_allows(v, p);
}

bool engine_leads(const struct engine *e, const struct desired_vip *v, const struct port *p)
{
        for (size_t i = 0; i < e->n_ports && p->shared; i++) {
                const struct port *q = e->ports[i];

                if (q->shared && may_speak(v, q) && rank(q, &v->ip) < rank(p, &v->ip) &&
                        segment_same(e->segment, p->index, q->index))
                        return false;
        }
        return true;
}

/* Returns the local interface that sent a frame which arrived on @p, or NULL if that is ambiguous. VLAN
 * interfaces share their parent's MAC address. Among several interfaces with the same MAC address, the sender
 * is the interface with the same VLAN ID as @p, because a switch preserves VLAN IDs. */
static const struct port *sender_of(const struct port *p, const uint8_t mac[static 6])
{
        const struct engine *e = p->engine;
        const struct port *any = NULL, *alike = NULL;
        unsigned n_any = 0, n_alike = 0;

        for (size_t i = 0; i < e->n_ports; i++) {
                const struct port *q = e->ports[i];

                if (!mac_equal(q->mac, mac))
                        continue;
                any = q;
                n_any++;
                if (q->link->vlan != p->link->vlan)
                        continue;
                alike = q;
                n_alike++;
        }
        return n_any == 1 ? any : n_alike == 1 ? alike : NULL;
}

/* Handles a frame that this node itself sent. If the sending interface can be identified, that interface and
 * @p are on the same LAN. */
static void learn(struct port *p, const struct heard *h)
{
        struct engine *e = p->engine;
        const struct port *from;

        if (!mac_equal(h->sender_mac, h->eth_src))
                return;
        from = sender_of(p, h->eth_src);
        if (from && segment_heard(e->segment, from->index, p->index))
                engine_segments_changed(e);
}

/* Handles a frame in which the sender claims an IP address. Returns true if the address is a VIP that
 * concerns this interface; such a frame gets no reply. */
static bool claimed(struct port *p, unsigned side, const struct heard *h)
{
        struct engine *e = p->engine;
        const struct desired_vip *v;
        struct vip *own;

        v = h->claim.family != IP_NONE ? engine_find(e, &h->claim, &own) : NULL;
        if (!v)
                return false;
        if (linktab_by_mac(links_table(e->links), h->sender_mac)) {
                wirestat_drop(&e->stat, side == V6, DROP_OWN);
                learn(p, h); /* Learn the topology even on interfaces where the VIP is not allowed. */
                return true;
        }
        if (!engine_allows(v, p))
                return false;
        duties_claimed(p, (size_t)(v - e->desired->vips), h);
        return true;
}

/* Returns 0 if the request should be answered, otherwise the reason for dropping the request. */
static unsigned refusal(struct port *p, const struct heard *h, struct vip **ret)
{
        struct engine *e = p->engine;
        const struct desired_vip *v = engine_find(e, &h->ask, ret);

        if (!v)
                return DROP_UNOWNED;
        if (!engine_allows(v, p))
                return DROP_INTERFACE;
        if (!duty_replies(e->duty, (size_t)(v - e->desired->vips), h->eth_src)) {
                duties_asked(p, (size_t)(v - e->desired->vips), h);
                return DROP_UNOWNED;
        }
        if (duty_state(e->duty, (size_t)(v - e->desired->vips)) == DUTY_YIELD)
                duties_asked(p, (size_t)(v - e->desired->vips), h);
        if (p->has_vip && link_has_ip(p->link, &h->ask))
                return DROP_KERNEL;
        if (!engine_leads(e, v, p))
                return DROP_SEGMENT;
        return limit_ok(e->limit, h->eth_src, uv_now(e->loop)) ? 0 : DROP_RATE;
}

/* Logs a reply with the same text as MetalLB, because users search for that text. */
static void say_answered(const struct port *p, unsigned side, const struct heard *h)
{
        char ip[IP_TEXT_MAX], sender[IP_TEXT_MAX] = "", to[MAC_TEXT_MAX], mine[MAC_TEXT_MAX];

        if (!log_enabled(LOG_DEBUG))
                return;
        if (h->sender.family != IP_NONE)
                (void)ip_format(&h->sender, sender);
        (void)mac_format(h->sender_mac, to);
        (void)mac_format(p->mac, mine);
        (void)ip_format(&h->ask, ip);
        if (side == V4)
                log_debug("got ARP request for service IP, sending response", F_STR("interface", p->name),
                        F_STR("ip", ip), F_STR("senderIP", sender), F_STR("senderMAC", to),
                        F_STR("responseMAC", mine));
        else
                log_debug("got NDP request for service IP, sending response", F_STR("interface", p->name),
                        F_STR("ip", ip), F_STR("senderIP", sender), F_STR("senderLLAddr", to),
                        F_STR("responseMAC", mine));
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
static bool is_old(const struct engine *e, uint64_t at_ns)
{
        uint64_t now = now_ns();

        return now > at_ns && now - at_ns >= e->stall_ms * 1000000;
}

void answer_frame(struct port *p, unsigned side, const uint8_t *frame, size_t len, uint64_t at_ns)
{
        struct engine *e = p->engine;
        uint8_t out[FRAME_MAX];
        enum heard_verdict verdict;
        struct vip *own = NULL;
        struct heard h;
        uint64_t now;
        unsigned why;

        (void)duties_stood_still(e);
        if (is_old(e, at_ns)) {
                wirestat_drop(&e->stat, side == V6, DROP_OLD);
                return;
        }
        verdict = side == V4 ? arp_hear(&h, frame, len, p->mac) : ndp_hear(&h, frame, len, p->mac);
        if (verdict != HEARD_OK) {
                wirestat_drop(&e->stat, side == V6, (enum wire_drop)verdict);
                return;
        }
        if (claimed(p, side, &h) || h.ask.family == IP_NONE)
                return;
        why = refusal(p, &h, &own);
        if (why == 0) {
                if (side == V4)
                        arp_answer(out, &h, p->mac);
                else
                        ndp_answer(out, &h, p->mac);
                if (responder_send(p->side[side].responder, out, side == V4 ? ARP_FRAME_LEN : NDP_FRAME_LEN) <
                        0)
                        why = DROP_SEND;
        }
        /* Update the metrics last, so that they do not delay the reply. */
        if (why == 0 || why >= DROP_RATE)
                series_add(own->stat.requests, 1);
        if (why != 0) {
                wirestat_drop(&e->stat, side == V6, (enum wire_drop)why);
                return;
        }
        series_add(own->stat.responses, 1);
        say_answered(p, side, &h);
        now = now_ns();
        series_observe(e->stat.latency, now > at_ns ? (double)(now - at_ns) / 1e9 : 0);
}

/* A VIP that is being handed over is still answered for but no longer announced, because an announcement
 * would suggest that this node is keeping the VIP. */
bool answer_wants(void *engine, const struct ip *ip, unsigned ifindex)
{
        struct engine *e = engine;
        const struct desired_vip *v = desired_find(e->desired, ip);
        const struct port *p = engine_port(e, ifindex);

        return v && p && duty_state(e->duty, (size_t)(v - e->desired->vips)) == DUTY_OWN && may_speak(v, p) &&
                engine_leads(e, v, p);
}

unsigned answer_home(void *engine, const struct ip *ip)
{
        const struct engine *e = engine;
        const struct desired_vip *v = desired_find(e->desired, ip);
        const struct port *home = NULL;

        for (size_t i = 0; i < e->n_ports && v; i++)
                if (may_speak(v, e->ports[i]) && (!home || rank(e->ports[i], ip) < rank(home, ip)))
                        home = e->ports[i];
        return home ? home->index : 0;
}

/* True if interface @index can receive the address family of @sender. An interface has sockets only for the
 * families of the VIPs that it may announce. */
static bool listens(const void *sender, unsigned index)
{
        const struct side *s = sender;
        const struct port *p = engine_port(s->port->engine, index);

        return p && side_speaks(&p->side[s - s->port->side]);
}

bool answer_announce(struct engine *e, const struct announce_item *item)
{
        struct port *p = engine_port(e, item->ifindex);
        bool v6 = item->ip.family == IP_V6;
        uint8_t out[FRAME_MAX];
        struct vip *own = NULL;
        int r = 0;

        /* Wait for the new filter. The old filter would drop the requests that the announcement may
         * trigger. */
        if (p->side[v6].filter_gen != e->filter_gen[v6])
                return false;
        /* engine_should_announce() has just found both the VIP and the interface. */
        (void)engine_find(e, &item->ip, &own);
        for (unsigned form = ANNOUNCE_ASK; form <= ANNOUNCE_TELL && r != -ENOBUFS && r != -EAGAIN;
                form <<= 1) {
                if (!(item->forms & form))
                        continue;
                if (v6)
                        ndp_announce(out, &item->ip, p->mac);
                else
                        arp_announce(out, &item->ip, p->mac, form == ANNOUNCE_ASK ? ARP_REQUEST : ARP_REPLY);
                r = responder_send(p->side[v6].responder, out, v6 ? NDP_FRAME_LEN : ARP_FRAME_LEN);
                series_add(own->stat.gratuitous, r == 0);
        }
        if (r == 0 && p->shared && segment_sent(e->segment, p->index, uv_now(e->loop), listens, &p->side[v6]))
                engine_segments_changed(e);
        return r != -ENOBUFS && r != -EAGAIN;
}
