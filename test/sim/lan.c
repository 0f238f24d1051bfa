/* SPDX-License-Identifier: Apache-2.0 */
/* The links of the failover simulator: the Services' LAN, and the management network if there is one. They carry probes,
 * claims and ownership messages, and answer checks as the hosts' kernels would. A kernel's reply is decided when the
 * request is sent. */
#include <stdio.h>
#include <string.h>

#include "speaker/layer2/failover/message.h"
#include "test/sim/failover.h"

constexpr int NEIGHBORS = 3; /* Number of nodes that a check for witnesses asks. */

struct frame {
        enum { PROBE, CLAIM, CHECK_REPLY, MESSAGE, DATAGRAM } type;
        enum sim_link link;
        unsigned vip;
        uint8_t mac[6]; /* In a claim: the address that the VIP is mapped to. */
        bool reset;
        uint32_t token;
        uint64_t arrives_ms;
};

/* ---- Addresses and paths ---- */

void sim_link_mac(uint8_t mac[static 6], enum sim_link link, unsigned k)
{
        memcpy(mac, (uint8_t[]){ 2, 0, 0, (uint8_t)link, (uint8_t)(k >> 8), (uint8_t)k }, 6);
}

unsigned sim_link_host(enum sim_link link, const uint8_t mac[static 6])
{
        return mac[1] == 0 && mac[3] == link ? (unsigned)mac[4] << 8 | mac[5] : SIM_NOBODY;
}

static unsigned index_of(const struct sim_failover *cluster, unsigned k, enum sim_link link)
{
        return link + (link == SIM_LAN ? cluster->nodes[k].n_recreated * SIM_N_LINKS : 0);
}

/* Returns 0 if node @k has no interface with that index any more. */
static enum sim_link link_at(const struct sim_failover *cluster, unsigned k, unsigned index)
{
        const enum sim_link link = index % SIM_N_LINKS;

        return index_of(cluster, k, link) == index ? link : 0;
}

static bool lan_passes(const struct sim_host *a, const struct sim_host *b)
{
        return !a->no_carrier && !a->no_tx && !b->no_carrier && !b->no_rx && a->side == b->side;
}

bool sim_link_reaches(const struct sim_failover *cluster, enum sim_link link, unsigned from, unsigned to)
{
        const struct sim_host *a = &cluster->nodes[from].host, *b = &cluster->nodes[to].host;

        if (a->off || b->off)
                return false;
        if (link == SIM_MANAGEMENT)
                return !a->no_management && !b->no_management && a->management_side == b->management_side;
        return lan_passes(a, b) && !(cluster->isolated_ports && from != cluster->n && to != cluster->n);
}

bool sim_lan_connects(const struct sim_failover *cluster, unsigned a, unsigned b)
{
        return sim_link_reaches(cluster, SIM_LAN, a, b) && sim_link_reaches(cluster, SIM_LAN, b, a);
}

bool sim_lan_has_address(const struct sim_failover *cluster, unsigned k)
{
        return k >= cluster->n || !(cluster->unaddressed || cluster->nodes[k].host.no_address);
}

static bool has_address(const struct sim_failover *cluster, enum sim_link link, unsigned k)
{
        return link == SIM_MANAGEMENT || sim_lan_has_address(cluster, k);
}

static enum sim_link nodes_link(const struct sim_failover *cluster)
{
        return cluster->management ? SIM_MANAGEMENT : SIM_LAN;
}

bool sim_ip_reaches(const struct sim_failover *cluster, unsigned from, unsigned to)
{
        const enum sim_link link = nodes_link(cluster);

        return sim_link_reaches(cluster, link, from, to) && has_address(cluster, link, from) &&
                has_address(cluster, link, to);
}

static bool is_up(const struct sim_failover *cluster, unsigned link, unsigned k)
{
        return link == SIM_LAN ? !cluster->nodes[k].host.no_carrier
                               : link == SIM_MANAGEMENT && cluster->management;
}

static bool may_announce_on(const struct sim_failover *cluster, enum sim_link link, unsigned k)
{
        return is_up(cluster, link, k) && (link == SIM_LAN || !cluster->named_interface);
}

struct failover_link sim_lan_best_link(const struct sim_failover *cluster, unsigned k)
{
        const bool on_subnet = is_up(cluster, SIM_LAN, k) && sim_lan_has_address(cluster, k);
        const enum sim_link link =
                !on_subnet && may_announce_on(cluster, SIM_MANAGEMENT, k) ? SIM_MANAGEMENT : SIM_LAN;
        struct failover_link best = { .lan = index_of(cluster, k, link),
                .fitness = on_subnet ? FITNESS_FIT : FITNESS_OFF_SUBNET,
                .ambiguous = link == SIM_MANAGEMENT && is_up(cluster, SIM_LAN, k) };

        if (!is_up(cluster, link, k))
                return (struct failover_link){ .fitness = FITNESS_NO_LINK };
        sim_link_mac(best.mac, link, k);
        return best;
}

bool sim_lan_is_unaddressed(void *member, size_t, unsigned lan)
{
        const struct sim_failover_member *m = member;
        const struct sim_failover *cluster = m->cluster;
        const enum sim_link link = link_at(cluster, m->k, lan);

        if (link == SIM_CARD)
                return cluster->nodes[m->k].has_card;
        return is_up(cluster, link, m->k) && !has_address(cluster, link, m->k);
}

/* ---- Frames ---- */

static int random_transit(struct sim_failover *cluster, unsigned from, unsigned to, bool passes)
{
        int ms;

        if (cluster->sent && from < cluster->n && to < cluster->n)
                cluster->sent[from * cluster->n + to]++;
        if (!passes)
                return -1;
        ms = sim_transit_ms(cluster->s, from, to);
        cluster->n_lost += ms < 0;
        return ms;
}

/* Returns the delay of one frame, or -1 if the frame does not arrive. */
static int transit(struct sim_failover *cluster, enum sim_link link, unsigned from, unsigned to)
{
        const bool exists = to <= cluster->n + 1 && to != from;

        return exists ? random_transit(cluster, from, to, sim_link_reaches(cluster, link, from, to)) : -1;
}

static void deliver(struct sim_failover *cluster, unsigned from, unsigned to, struct frame f, int delay_ms)
{
        f.arrives_ms = cluster->s->now_ms + (uint64_t)delay_ms;
        if (delay_ms >= 0 && to < cluster->n)
                sim_send_frame(cluster->s, from, to, &f, sizeof(f), (unsigned)delay_ms);
}

/* Only the speakers that have the VIP get the frame, as with the real packet filter. */
static void broadcast(struct sim_failover *cluster, unsigned from, struct frame f)
{
        const struct ip ip = sim_vip_ip(f.vip);

        for (unsigned k = 0; k < cluster->n; k++) {
                const bool listens = k != from && cluster->members[k] && cluster->members[k]->set &&
                        desired_find(cluster->members[k]->set, &ip);

                if (listens && sim_link_reaches(cluster, f.link, from, k))
                        deliver(cluster, from, k, f, sim_transit_ms(cluster->s, from, k));
        }
}

static struct frame claim(enum sim_link link, unsigned vip, unsigned k)
{
        struct frame f = { .type = CLAIM, .link = link, .vip = vip };

        sim_link_mac(f.mac, link, k);
        return f;
}

/* ---- ARP ---- */

static void note_move(struct sim_failover *cluster, unsigned vip, unsigned to)
{
        struct sim_client *c = &cluster->clients[vip];
        const bool was_visit = c->at < cluster->n && c->announced_ms >= cluster->nodes[c->at].connected_ms;

        if (was_visit)
                c->visited |= UINT64_C(1) << c->at % 64;
        c->visit_ms = cluster->s->now_ms - c->announced_ms;
        c->announced_ms = cluster->s->now_ms;
        cluster->s->interrupted = true;
        if (cluster->s->trace)
                printf("%8.3f n%u: VIP %u is announced\n", (double)cluster->s->now_ms / 1000, to, vip);
}

void sim_lan_announce(struct sim_failover_member *m, unsigned vip)
{
        struct sim_failover *cluster = m->cluster;

        m->vips[vip].unannounced = false;
        for (enum sim_link link = SIM_MANAGEMENT; link <= SIM_LAN; link++)
                if (may_announce_on(cluster, link, m->k))
                        broadcast(cluster, m->k, claim(link, vip, m->k));
        if (!sim_link_reaches(cluster, SIM_LAN, m->k, cluster->n))
                return;
        if (cluster->clients[vip].at != m->k)
                note_move(cluster, vip, m->k);
        sim_client_follow(&cluster->clients[vip], m->k);
}

/* Stores the MAC address with which node @k replies on @link to host @asker. Returns false if it does not reply. */
static bool get_reply(const struct sim_failover *cluster, enum sim_link link, unsigned k, unsigned asker,
        unsigned vip, uint8_t mac[static 6])
{
        const struct ip own = { IP_V4, { 10, link == SIM_LAN ? 255 : 0, 255, 1 } };
        const int index = sim_failover_index(cluster, k, vip);
        const uint8_t *proxied;
        uint8_t asker_mac[6];

        if (index < 0)
                return false;
        proxied = failover_get_proxied(cluster->members[k]->failover, (size_t)index,
                index_of(cluster, k, link), has_address(cluster, link, k) ? &own : nullptr);
        if (proxied)
                memcpy(mac, proxied, 6);
        else
                sim_link_mac(mac, link, k);
        sim_link_mac(asker_mac, link, asker);
        return proxied ||
                (sim_failover_answers(cluster, k, vip) &&
                        failover_should_reply(cluster->members[k]->failover, (size_t)index, asker_mac));
}

/* An address that is not on the LAN serves as little as the gateway does. */
unsigned sim_lan_reply(const void *ctx, unsigned k, unsigned vip)
{
        const struct sim_failover *cluster = ctx;
        uint8_t mac[6];

        return get_reply(cluster, SIM_LAN, k, cluster->n, vip, mac)
                ? MIN(sim_link_host(SIM_LAN, mac), cluster->n)
                : SIM_NOBODY;
}

void sim_lan_request(struct sim_failover *cluster, unsigned vip)
{
        const struct ip own = { IP_V4, { 10, 255, 255, 1 } };
        uint8_t client[6], mac[6];

        sim_link_mac(client, SIM_LAN, cluster->n);
        for (unsigned k = 0; k < cluster->n; k++) {
                const int index = sim_link_reaches(cluster, SIM_LAN, cluster->n, k)
                        ? sim_failover_index(cluster, k, vip)
                        : -1;
                const struct failover_request request = { .lan = index_of(cluster, k, SIM_LAN),
                        .lan_mac = mac,
                        .lan_address = sim_lan_has_address(cluster, k) ? &own : nullptr,
                        .sender = client };

                if (index < 0)
                        continue;
                sim_link_mac(mac, SIM_LAN, k);
                (void)failover_on_request(cluster->members[k]->failover, (size_t)index, &request,
                        sim_member_ms(cluster->members[k]));
                sim_wake(cluster->s, k);
        }
}

void sim_lan_request_on_card(struct sim_failover *cluster, unsigned k, unsigned vip)
{
        const int index = sim_failover_index(cluster, k, vip);
        uint8_t client[6], mac[6];

        if (index < 0)
                return;
        sim_link_mac(client, SIM_CARD, cluster->n);
        sim_link_mac(mac, SIM_CARD, k);
        (void)failover_on_request(cluster->members[k]->failover, (size_t)index,
                &(struct failover_request){ .lan = SIM_CARD, .lan_mac = mac, .sender = client },
                sim_member_ms(cluster->members[k]));
        sim_wake(cluster->s, k);
}

static void probe_link(struct sim_failover_member *m, enum sim_link link, unsigned vip, const uint8_t *mac)
{
        struct sim_failover *cluster = m->cluster;
        const struct frame f = { .type = PROBE, .link = link, .vip = vip };
        const unsigned cached = cluster->clients[vip].at;
        const bool proxy_replies = cluster->proxy && link == SIM_LAN && cached < cluster->n &&
                cached != m->k && sim_link_reaches(cluster, link, m->k, cluster->n);

        if (mac)
                deliver(cluster, m->k, sim_link_host(link, mac), f,
                        transit(cluster, link, m->k, sim_link_host(link, mac)));
        else
                broadcast(cluster, m->k, f);
        if (proxy_replies)
                deliver(cluster, cached, m->k, claim(link, vip, cached),
                        transit(cluster, link, cluster->n, m->k));
}

unsigned sim_lan_probe(void *member, size_t index, const uint8_t *mac)
{
        struct sim_failover_member *m = member;
        unsigned n = 0;

        for (enum sim_link link = SIM_MANAGEMENT; link <= SIM_LAN; link++) {
                if (!may_announce_on(m->cluster, link, m->k))
                        continue;
                probe_link(m, link, sim_vip_of(&m->set->vips[index].ip), mac);
                n++;
        }
        return n;
}

/* Handles a probe or a claim as speaker/layer2/dataplane/responder.c does. */
static void on_arp(struct sim_failover_member *m, unsigned from, const struct frame *f)
{
        struct sim_failover *cluster = m->cluster;
        const int index = sim_failover_index(cluster, m->k, f->vip);
        const bool dropped =
                index < 0 || cluster->s->now_ms - f->arrives_ms >= failover_stall_ms(m->failover);
        struct frame reply = { .type = CLAIM, .link = f->link, .vip = f->vip };
        uint8_t eth_src[6];

        if (dropped)
                return;
        sim_link_mac(eth_src, f->link, from);
        if (f->type == CLAIM) {
                if (sim_link_host(f->link, f->mac) != m->k)
                        failover_on_claim(m->failover, (size_t)index, f->mac, eth_src, sim_member_ms(m));
                return;
        }
        if (get_reply(cluster, f->link, m->k, from, f->vip, reply.mac) &&
                sim_link_host(f->link, reply.mac) != from)
                deliver(cluster, m->k, from, reply, transit(cluster, f->link, m->k, from));
        else
                failover_on_probe(m->failover, (size_t)index, eth_src, sim_member_ms(m));
}

/* ---- Checks ---- */

/* Sends the request of @c to host @to, to which host @by replies. Returns true if the reply will arrive. */
static bool exchange(
        struct sim_failover_member *m, const struct failover_check *c, unsigned to, unsigned by, bool reset)
{
        struct sim_failover *cluster = m->cluster;
        const enum sim_link link = c->to.lan;
        const int there = transit(cluster, link, m->k, to);
        const bool replies =
                there >= 0 && by != SIM_NOBODY && (by == to || sim_link_reaches(cluster, link, to, by));
        int back = -1;

        /* A node that gets its own SYN back answers it without the link, as it does with IPv6. */
        if (replies)
                back = by == m->k ? 0 : transit(cluster, link, by, m->k);
        if (back < 0)
                return false;
        m->replied |= (uint64_t)(link == SIM_LAN) << by % 64;
        deliver(cluster, by, m->k,
                (struct frame){ .type = CHECK_REPLY, .link = link, .token = c->token, .reset = reset },
                there + back);
        return true;
}

static void send_vip_syn(
        struct sim_failover_member *m, const struct failover_check *c, unsigned to, unsigned vip)
{
        struct sim_failover *cluster = m->cluster;
        const bool has_rules = !cluster->nodes[to].host.no_forwarding;
        const bool rerouted =
                !has_rules && !cluster->ipvs && cluster->reroutes && cluster->clients[vip].at < cluster->n;
        const unsigned by = rerouted ? cluster->clients[vip].at : to;
        enum sim_syn_reply reply = cluster->ipvs ? SIM_RST : SIM_NO_REPLY;

        if (!cluster->nodes[by].host.no_forwarding)
                reply = sim_forward_syn(cluster, m->k, by, vip);
        (void)exchange(m, c, to, reply == SIM_NO_REPLY ? SIM_NOBODY : by, reply == SIM_RST);
}

static bool send_syn(struct sim_failover_member *m, const struct failover_check *c)
{
        struct sim_failover *cluster = m->cluster;
        const unsigned to = sim_link_host(c->to.lan, c->to.mac), vip = sim_vip_of(&c->to.ip);
        const bool can_reply = to < cluster->n && has_address(cluster, c->to.lan, to);

        if (!has_address(cluster, c->to.lan, m->k))
                return false;
        if (!can_reply)
                return true;
        if (vip == SIM_NOBODY) /* The port is memberlist's. */
                (void)exchange(m, c, to, to, !cluster->members[to]);
        else
                send_vip_syn(m, c, to, vip);
        return true;
}

/* A node does not answer a ping for a VIP. */
static bool send_echo(struct sim_failover_member *m, const struct failover_check *c)
{
        struct sim_failover *cluster = m->cluster;
        const unsigned to = sim_link_host(c->to.lan, c->to.mac);
        const bool link_local = c->to.ip.family == IP_NONE;
        const bool has_source = link_local ? !cluster->no_link_local : has_address(cluster, c->to.lan, m->k);
        const bool replies = !cluster->drops_echo &&
                (link_local || (sim_vip_of(&c->to.ip) == SIM_NOBODY && has_address(cluster, c->to.lan, to)));

        if (has_source)
                (void)exchange(m, c, to, replies ? to : SIM_NOBODY, false);
        return has_source;
}

static bool has_gateway(const struct sim_failover *cluster, unsigned link, unsigned k)
{
        const bool has_route = !cluster->no_gateway && !cluster->nodes[k].host.no_default_route;

        return link == SIM_MANAGEMENT || (link == SIM_LAN && has_route && sim_lan_has_address(cluster, k));
}

/* Gossip fills the neighbor table of its link with the other nodes. */
static void ask_nodes(struct sim_failover_member *m, const struct failover_check *c)
{
        const struct sim_failover *cluster = m->cluster;

        for (unsigned i = 0; i < NEIGHBORS; i++) {
                const unsigned k = (m->neighbor + i) % cluster->n;

                if (exchange(m, c, k, has_address(cluster, c->to.lan, k) ? k : SIM_NOBODY, false)) {
                        m->neighbor = k;
                        return;
                }
        }
        m->neighbor += NEIGHBORS;
}

/* Hosts that ignore pings are asked by ARP, and so less often, as in speaker/layer2/net/reach.c. */
static bool ask_witnesses(struct sim_failover_member *m, const struct failover_check *c)
{
        struct sim_failover *cluster = m->cluster;
        const bool on_lan = c->to.lan == SIM_LAN;
        const bool gateway_runs = has_gateway(cluster, c->to.lan, m->k) && !(on_lan && cluster->router_down);

        if (!has_address(cluster, c->to.lan, m->k))
                return false;
        if (cluster->drops_echo && cluster->s->now_ms < m->witness_query_ms)
                return true;
        m->witness_query_ms = cluster->s->now_ms + FAILOVER_WITNESS_QUERY_MS(cluster->failover_ms);
        if (gateway_runs)
                (void)exchange(m, c, cluster->n, cluster->n, false);
        if (on_lan && cluster->has_neighbor)
                (void)exchange(m, c, cluster->n + 1, cluster->n + 1, false);
        if (c->to.lan == nodes_link(cluster))
                ask_nodes(m, c);
        return true;
}

bool sim_lan_check(void *member, const struct failover_check *check)
{
        struct sim_failover_member *m = member;
        struct failover_check on_link = *check, *c = &on_link;

        c->to.lan = link_at(m->cluster, m->k, check->to.lan);
        if (!is_up(m->cluster, c->to.lan, m->k))
                return false;
        switch (c->type) {
        case FAILOVER_CHECK_SYN: return send_syn(m, c);
        case FAILOVER_CHECK_ECHO: return send_echo(m, c);
        case FAILOVER_CHECK_WITNESSES: return ask_witnesses(m, c);
        case FAILOVER_CHECK_RESOLVE: break;
        }
        return true;
}

bool sim_lan_is_gateway(void *member, size_t, const uint8_t mac[static 6])
{
        const struct sim_failover_member *m = member;
        const struct sim_failover *cluster = m->cluster;
        const unsigned link = link_at(cluster, m->k, sim_lan_best_link(cluster, m->k).lan);

        return has_gateway(cluster, link, m->k) && sim_link_host(link, mac) == cluster->n;
}

bool sim_lan_lacks_default_route(void *member, unsigned lan)
{
        const struct sim_failover_member *m = member;

        return !has_gateway(m->cluster, link_at(m->cluster, m->k, lan), m->k);
}

/* ---- Ownership messages ---- */

void sim_lan_send(void *member, const struct failover_route *to, const uint8_t *bytes, size_t n)
{
        struct sim_failover_member *m = member;
        struct sim_failover *cluster = m->cluster;
        const enum sim_link link = link_at(cluster, m->k, to->lan);
        const bool gossip = to->ip.family != IP_NONE;
        const unsigned k =
                gossip ? ((unsigned)to->ip.b[2] << 8 | to->ip.b[3]) - 1 : sim_link_host(link, to->mac);
        const bool has_path = k < cluster->n && k != m->k &&
                (gossip || (!cluster->drops_messages && is_up(cluster, link, m->k)));
        unsigned copies =
                1 + (cluster->s->duplicate && rng_below(&cluster->rng, 1000) < cluster->s->duplicate);
        uint8_t packet[sizeof(struct frame) + OWNERSHIP_MESSAGE_MAX];

        if (!has_path)
                return;
        memcpy(packet, &(struct frame){ .type = gossip ? DATAGRAM : MESSAGE, .link = link },
                sizeof(struct frame));
        memcpy(packet + sizeof(struct frame), bytes, n);
        while (copies-- > 0) {
                const int ms = gossip
                        ? random_transit(cluster, m->k, k, sim_reaches(cluster->s, m->k, k, false))
                        : transit(cluster, link, m->k, k);

                if (ms >= 0)
                        sim_send_frame(cluster->s, m->k, k, packet, sizeof(struct frame) + n, (unsigned)ms);
        }
}

void sim_lan_on_frame(struct sim_failover_member *m, unsigned from, const void *bytes, size_t n)
{
        struct failover_route route;
        uint64_t now = sim_member_ms(m);
        struct frame f;

        memcpy(&f, bytes, sizeof(f));
        route = (struct failover_route){ .lan = index_of(m->cluster, m->k, f.link) };
        sim_link_mac(route.mac, f.link, from);
        if (f.type == DATAGRAM)
                route = (struct failover_route){
                        .ip = { IP_V4, { 10, 0, (uint8_t)((from + 1) >> 8), (uint8_t)(from + 1) } },
                        .port = 7946
                };
        if (f.type == DATAGRAM || f.type == MESSAGE)
                failover_on_message(
                        m->failover, &route, (const uint8_t *)bytes + sizeof(f), n - sizeof(f), now);
        else if (f.type == CHECK_REPLY)
                failover_on_check_reply(m->failover, route.mac, f.token, f.reset, now);
        else
                on_arp(m, from, &f);
}
