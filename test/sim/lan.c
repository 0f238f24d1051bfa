/* SPDX-License-Identifier: Apache-2.0 */
/* The Services' LAN of the failover simulator: carries probes, claims and ownership messages, and answers
 * checks as the nodes' kernels and the gateway would. A kernel's reply is decided when the request is sent. */
#include <stdio.h>
#include <string.h>

#include "speaker/failover/message.h"
#include "test/sim/failover.h"

#define NEIGHBORS 3 /* Number of nodes that a check for witnesses asks. */

struct frame {
        enum { PROBE, CLAIM, CHECK_REPLY, MESSAGE, DATAGRAM } type;
        unsigned vip, mac; /* In a claim, `mac` is the node that the VIP is mapped to. */
        uint32_t token;
        uint64_t arrives_ms;
};

void sim_lan_mac(uint8_t mac[static 6], unsigned k)
{
        memcpy(mac, (uint8_t[]){ 2, 0, 0, 1, (uint8_t)(k >> 8), (uint8_t)k }, 6);
}

static unsigned host_of(const uint8_t mac[static 6])
{
        return mac[1] == 0 && mac[3] == 1 ? (unsigned)mac[4] << 8 | mac[5] : SIM_NOBODY;
}

bool sim_lan_reaches(const struct sim_failover *d, unsigned from, unsigned to)
{
        const struct sim_host *a = &d->nodes[from].host, *b = &d->nodes[to].host;

        return !a->off && !a->no_carrier && !a->no_tx && !b->off && !b->no_carrier && !b->no_rx &&
                a->side == b->side && !(d->isolated_ports && from < d->n && to < d->n);
}

/* Returns the delay of one packet, or -1 if the packet does not arrive. */
static int transit(struct sim_failover *d, unsigned from, unsigned to, bool gossip)
{
        int ms;

        if (to > d->n || to == from)
                return -1;
        if (d->sent && from < d->n && to < d->n)
                d->sent[from * d->n + to]++;
        if (gossip ? !sim_reaches(d->s, from, to, false) : !sim_lan_reaches(d, from, to))
                return -1;
        ms = sim_transit_ms(d->s, from, to);
        d->n_lost += ms < 0;
        return ms;
}

static void deliver(struct sim_failover *d, unsigned from, unsigned to, struct frame f, int delay_ms)
{
        f.arrives_ms = d->s->now_ms + (uint64_t)delay_ms;
        if (delay_ms >= 0 && to < d->n)
                sim_send_frame(d->s, from, to, &f, sizeof(f), (unsigned)delay_ms);
}

/* Only the speakers that have the VIP get the frame, as with the real packet filter. */
static void broadcast(struct sim_failover *d, unsigned from, struct frame f)
{
        const struct ip ip = sim_vip_ip(f.vip);

        for (unsigned k = 0; k < d->n; k++)
                if (d->members[k] && d->members[k]->set && desired_find(d->members[k]->set, &ip) &&
                        k != from && sim_lan_reaches(d, from, k))
                        deliver(d, from, k, f, sim_transit_ms(d->s, from, k));
}

void sim_lan_resolve(struct sim_failover *d, unsigned vip, unsigned k)
{
        if (d->resolved[vip] == k)
                return;
        if (d->s->trace)
                printf("%8.3f client: VIP %u is at n%u\n", (double)d->s->now_ms / 1000, vip, k);
        d->moves[vip] += d->resolved[vip] != SIM_NOBODY;
        d->resolved[vip] = k;
        d->s->interrupted = true;
}

void sim_lan_announce(struct sim_failover_member *m, unsigned vip)
{
        struct sim_failover *d = m->cluster;

        broadcast(d, m->k, (struct frame){ .type = CLAIM, .vip = vip, .mac = m->k });
        if (sim_lan_reaches(d, m->k, d->n))
                sim_lan_resolve(d, vip, m->k);
}

unsigned sim_lan_reply(const struct sim_failover *d, unsigned k, unsigned vip)
{
        int index = sim_failover_index(d, k, vip);
        const uint8_t *mac = index < 0
                ? NULL
                : failover_get_proxied(d->members[k]->failover, (size_t)index, SIM_LAN_INDEX, NULL);

        return mac ? host_of(mac) : index >= 0 && sim_failover_answers(d, k, vip) ? k : SIM_NOBODY;
}

unsigned sim_lan_probe(void *member, size_t index, const uint8_t *mac)
{
        struct sim_failover_member *m = member;
        struct sim_failover *d = m->cluster;
        const struct frame f = { .type = PROBE, .vip = sim_vip_of(&m->set->vips[index].ip) };
        unsigned cached = d->resolved[f.vip];

        if (d->nodes[m->k].host.no_carrier)
                return 0;
        if (mac)
                deliver(d, m->k, host_of(mac), f, transit(d, m->k, host_of(mac), false));
        else
                broadcast(d, m->k, f);
        if (d->proxy && cached != SIM_NOBODY && cached != m->k && sim_lan_reaches(d, m->k, d->n))
                deliver(d, cached, m->k, (struct frame){ .type = CLAIM, .vip = f.vip, .mac = cached },
                        transit(d, d->n, m->k, false));
        return 1;
}

/* Sends a request to host @to, to which host @by replies. Returns true if the reply will arrive. */
static bool exchange(struct sim_failover_member *m, unsigned to, unsigned by, uint32_t token)
{
        struct sim_failover *d = m->cluster;
        int there = transit(d, m->k, to, false);
        int back = there < 0 || (by != to && (by > d->n || !sim_lan_reaches(d, to, by)))
                ? -1
                : transit(d, by, m->k, false);

        if (back >= 0)
                deliver(d, by, m->k, (struct frame){ .type = CHECK_REPLY, .token = token }, there + back);
        return back >= 0;
}

/* Returns the node that replies to a SYN for the VIP in a frame for node @to. */
static unsigned syn_responder(const struct sim_failover *d, unsigned to, unsigned vip)
{
        if (to >= d->n || vip >= d->n_vips || sim_bit(d->api.deleted, vip))
                return SIM_NOBODY;
        if (d->nodes[to].host.no_forwarding && d->reroutes)
                to = d->resolved[vip];
        return to == SIM_NOBODY || d->nodes[to].host.no_forwarding ? SIM_NOBODY : to;
}

static bool is_standby_of(const struct sim_failover_member *m, unsigned k)
{
        const char *owner;

        for (size_t i = 0; i < m->set->n && !m->forwarded[k]; i++)
                if (failover_should_selftest(m->failover, i, &owner) && sim_member_index(owner) == k)
                        return true;
        return false;
}

/* Hosts that ignore pings are asked by ARP, and so less often, as in speaker/net/reach.c. */
static void ask_witnesses(struct sim_failover_member *m, uint32_t token)
{
        struct sim_failover *d = m->cluster;

        if (d->drops_echo && d->s->now_ms < m->witness_query_ms)
                return;
        m->witness_query_ms = d->s->now_ms + FAILOVER_WITNESS_QUERY_MS(d->failover_ms);
        if (!d->no_gateway)
                (void)exchange(m, d->n, d->n, token);
        /* Gossip on the LAN fills the neighbor table with the other nodes. */
        for (unsigned i = 0; i < NEIGHBORS && !d->management; i++) {
                unsigned k = (m->neighbor + i) % d->n;

                if (exchange(m, k, k, token)) {
                        m->neighbor = k;
                        return;
                }
        }
        m->neighbor += NEIGHBORS;
}

bool sim_lan_check(void *member, const struct failover_check *c)
{
        struct sim_failover_member *m = member;
        struct sim_failover *d = m->cluster;
        unsigned to = host_of(c->to.mac), vip = sim_vip_of(&c->to.ip), by;

        if (d->nodes[m->k].host.no_carrier)
                return false;
        switch (c->type) {
        case FAILOVER_CHECK_SYN:
                by = vip == SIM_NOBODY ? to : syn_responder(d, to, vip);
                if (exchange(m, to, by, c->token) && by == to && vip != SIM_NOBODY && is_standby_of(m, to))
                        m->forwarded[to] = true;
                break;
        case FAILOVER_CHECK_ECHO: /* A node does not answer a ping for a VIP. */
                (void)exchange(m, to, d->drops_echo || vip != SIM_NOBODY ? SIM_NOBODY : to, c->token);
                break;
        case FAILOVER_CHECK_RESOLVE: break;
        case FAILOVER_CHECK_WITNESSES: ask_witnesses(m, c->token); break;
        }
        return true;
}

void sim_lan_send(void *member, const struct failover_route *to, const uint8_t *bytes, size_t n)
{
        struct sim_failover_member *m = member;
        struct sim_failover *d = m->cluster;
        bool gossip = to->ip.family != IP_NONE;
        unsigned k = gossip ? ((unsigned)to->ip.b[2] << 8 | to->ip.b[3]) - 1 : host_of(to->mac);
        unsigned copies = 1 + (d->s->duplicate && rng_below(&d->rng, 1000) < d->s->duplicate);
        uint8_t packet[sizeof(struct frame) + OWNERSHIP_MESSAGE_MAX];

        if (k >= d->n || (!gossip && d->drops_messages))
                return;
        memcpy(packet, &(struct frame){ .type = gossip ? DATAGRAM : MESSAGE }, sizeof(struct frame));
        memcpy(packet + sizeof(struct frame), bytes, n);
        while (copies-- > 0) {
                int ms = transit(d, m->k, k, gossip);

                if (ms >= 0)
                        sim_send_frame(d->s, m->k, k, packet, sizeof(struct frame) + n, (unsigned)ms);
        }
}

/* Handles a probe or a claim as speaker/dataplane/responder.c does. */
static void on_arp(struct sim_failover_member *m, unsigned from, const struct frame *f)
{
        struct sim_failover *d = m->cluster;
        int index = sim_failover_index(d, m->k, f->vip);
        uint8_t mac[6], eth_src[6];
        unsigned reply;

        if (index < 0 || d->s->now_ms - f->arrives_ms >= failover_stall_ms(m->failover))
                return;
        sim_lan_mac(eth_src, from);
        sim_lan_mac(mac, f->mac);
        if (f->type == CLAIM) {
                if (f->mac != m->k)
                        failover_on_claim(m->failover, (size_t)index, mac, eth_src, d->s->now_ms);
                return;
        }
        reply = sim_lan_reply(d, m->k, f->vip);
        if (reply == SIM_NOBODY || reply == from)
                failover_on_probe(m->failover, (size_t)index, eth_src, d->s->now_ms);
        else
                deliver(d, m->k, from, (struct frame){ .type = CLAIM, .vip = f->vip, .mac = reply },
                        transit(d, m->k, from, false));
}

void sim_lan_on_frame(struct sim_failover_member *m, unsigned from, const void *bytes, size_t n)
{
        struct failover_route route = { .lan = SIM_LAN_INDEX };
        uint64_t now = m->cluster->s->now_ms;
        struct frame f;

        memcpy(&f, bytes, sizeof(f));
        sim_lan_mac(route.mac, from);
        if (f.type == DATAGRAM)
                route = (struct failover_route){
                        .ip = { IP_V4, { 10, 0, (uint8_t)((from + 1) >> 8), (uint8_t)(from + 1) } },
                        .port = 7946
                };
        if (f.type == DATAGRAM || f.type == MESSAGE)
                failover_on_message(
                        m->failover, &route, (const uint8_t *)bytes + sizeof(f), n - sizeof(f), now);
        else if (f.type == CHECK_REPLY)
                failover_on_check_reply(m->failover, route.mac, f.token, false, now);
        else
                on_arp(m, from, &f);
}
