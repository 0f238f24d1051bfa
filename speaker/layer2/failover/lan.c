/* SPDX-License-Identifier: Apache-2.0 */
/* Sends SYNs and pings on a LAN, and records which other hosts answer there: the evidence for the rule "Witness",
 * and for the self-test. Pure: no I/O, clock or logging. */
#include "speaker/layer2/failover/internal.h"

constexpr int WITNESS_TOKENS = 16; /* Number of recent requests to witnesses whose replies count. */

struct failover_route failover_route_to(const struct failover_vip *v, const uint8_t mac[static 6])
{
        struct failover_route r = { .lan = v->link.lan };

        memcpy(r.mac, mac, 6);
        return r;
}

static bool send_check(struct failover *fo, enum failover_check_type type, const struct failover_route *at,
        const struct ip *ip, uint16_t port, uint32_t token)
{
        struct failover_check c = { type, *at, token };

        c.to.ip = *ip;
        c.to.port = port;
        return at->lan != 0 && mac_is_set(at->mac) && fo->conf.check(fo->conf.ctx, &c);
}

bool failover_send_syn(
        struct failover *fo, const struct failover_vip *v, const uint8_t mac[static 6], uint32_t token)
{
        const struct desired_vip *vip = failover_desired(fo, v);
        const struct failover_route to = failover_route_to(v, mac);

        return vip->tcp_port != 0 && send_check(fo, FAILOVER_CHECK_SYN, &to, &vip->ip, vip->tcp_port, token);
}

bool failover_send_ping(struct failover *fo, const struct failover_peer *p, const struct failover_route *to,
        const struct failover_vip *v, enum failover_ping_kind kind, uint32_t token)
{
        static const struct ip all_nodes = { .family = IP_NONE };
        const bool has_address = p->route.ip.family != IP_NONE;

        switch (kind) {
        case PING_ECHO: return has_address && send_check(fo, FAILOVER_CHECK_ECHO, to, &p->route.ip, 0, token);
        case PING_ALL_NODES: return send_check(fo, FAILOVER_CHECK_ECHO, to, &all_nodes, 0, token);
        case PING_GOSSIP_PORT:
                return has_address &&
                        send_check(fo, FAILOVER_CHECK_SYN, to, &p->route.ip, p->route.port, token);
        default: return failover_send_syn(fo, v, to->mac, token);
        }
}

/* Returns the position of the LAN's entry, or LANS_MAX. Entries are used in order and never freed. */
static size_t find_lan(const struct failover *fo, unsigned index)
{
        for (size_t i = 0; i < LANS_MAX && fo->lans[i].index != 0; i++)
                if (fo->lans[i].index == index)
                        return i;
        return LANS_MAX;
}

/* Finds the LAN's entry, or else reuses the one that was asked least recently. */
static struct failover_lan *get_lan(struct failover *fo, unsigned index)
{
        const size_t at = find_lan(fo, index);
        struct failover_lan *oldest = fo->lans;

        if (at < LANS_MAX)
                return &fo->lans[at];
        for (struct failover_lan *lan = fo->lans; lan < fo->lans + LANS_MAX; lan++)
                if (lan->asked_ms < oldest->asked_ms)
                        oldest = lan;
        *oldest = (struct failover_lan){ .index = index, .token = (uint32_t)rng_next(&fo->rng) };
        oldest->node_token = ~oldest->token;
        return oldest;
}

const struct failover_lan_evidence *failover_lan_evidence(const struct failover *fo, unsigned lan)
{
        static const struct failover_lan_evidence none;
        const size_t at = find_lan(fo, lan);

        return at < LANS_MAX ? &fo->lans[at].evidence : &none;
}

/* Returns the index of a candidate. They take turns until one answers, because a witness must answer without a gap. */
static size_t choose_candidate(const struct failover *fo, const struct failover_vip *v,
        const struct failover_lan *lan, uint64_t now_ms)
{
        if (is_within(lan->peer_ms, fo->ms.witness / 2, now_ms))
                for (size_t i = 0; i < v->n_listed; i++)
                        if (v->slots[i].peer->id == lan->peer_id)
                                return i;
        return lan->token / PING_VIP;
}

/* Pings one other candidate, from the index @first on, because the kernel's neighbor table need not have it. */
static void ping_candidate(struct failover *fo, const struct failover_vip *v, size_t first, uint32_t token)
{
        for (size_t i = 0; i < v->n_listed; i++) {
                const struct failover_slot *s = &v->slots[(first + i) % v->n_listed];
                const struct failover_route to = failover_route_to(v, s->mac);
                const bool may_answer = s->peer != v->owner && s->peer->contact == CONTACT_OK;

                for (uint32_t k = 0; may_answer && k < PING_VIP; k++)
                        if (failover_send_ping(fo, s->peer, &to, v, (token + k) % PING_VIP, token))
                                return;
        }
}

/* A route that is learned from the router goes with the carrier, and stays away for as long as the router is out of
 * reach. So soon after a recovery, a node does not begin to take a missing route as proof that there is no gateway. */
static void update_default_route(struct failover *fo, struct failover_lan *lan, uint64_t now_ms)
{
        const bool may_return =
                !lan->evidence.no_default_route && is_within(fo->recovered_ms, FAILOVER_STABLE_MS, now_ms);

        if (!may_return)
                lan->evidence.no_default_route = fo->conf.lacks_default_route(fo->conf.ctx, lan->index);
}

void failover_ask_witnesses(
        struct failover *fo, const struct failover_vip *v, uint64_t interval_ms, uint64_t now_ms)
{
        struct failover_check c = { FAILOVER_CHECK_WITNESSES, { .lan = v->link.lan }, 0 };
        struct failover_lan *lan;

        if (v->link.lan == 0)
                return;
        lan = get_lan(fo, v->link.lan);
        if (is_within(lan->asked_ms, interval_ms, now_ms))
                return;
        lan->sample = failover_desired(fo, v)->ip;
        lan->asked_ms = now_ms;
        c.token = ++lan->token;
        update_default_route(fo, lan, now_ms);
        lan->evidence.asked |= fo->conf.check(fo->conf.ctx, &c);
        ping_candidate(fo, v, choose_candidate(fo, v, lan, now_ms), c.token);
}

/* Returns the MAC address that @p has on the VIP's LAN, or nullptr if that is unknown or if @p is not to be
 * pinged. */
static const uint8_t *other_node_mac(
        const struct failover *fo, const struct failover_vip *v, const struct failover_peer *p)
{
        const struct failover_slot *s = failover_slot_find(v, p);
        const bool is_other_node = p != v->owner && p->status == FAILOVER_PEER_ALIVE && p->meta;

        if (!is_other_node)
                return nullptr;
        return s ? s->mac : failover_mac_in_subnet(p->meta, &failover_desired(fo, v)->ip, NOBODY_MAC);
}

void failover_seek_other_node(struct failover *fo, const struct failover_vip *v)
{
        struct failover_lan *lan = get_lan(fo, v->link.lan);
        const struct failover_peer *next = nullptr;
        struct failover_route to;

        if (lan->has_node)
                return;
        for (const struct failover_peer *p = fo->peers; p; p = p->hh.next) {
                /* The subtraction wraps, so the search goes round. */
                const bool comes_sooner = !next || p->id - lan->node_cursor < next->id - lan->node_cursor;
                const bool is_next = comes_sooner && other_node_mac(fo, v, p);

                if (is_next)
                        next = p;
        }
        if (!next)
                return;
        lan->node_cursor = next->id + 1;
        to = failover_route_to(v, other_node_mac(fo, v, next));
        for (unsigned kind = 0; kind < PING_VIP; kind++)
                (void)failover_send_ping(fo, next, &to, v, kind, lan->node_token);
}

bool failover_lan_has_node(const struct failover *fo, unsigned lan)
{
        const size_t at = find_lan(fo, lan);

        return at < LANS_MAX && fo->lans[at].has_node;
}

void failover_lan_on_host(struct failover *fo, unsigned lan, uint64_t now_ms)
{
        const size_t at = find_lan(fo, lan);

        if (at < LANS_MAX)
                failover_replies_add(&fo->lans[at].evidence.any_host, &fo->ms, now_ms);
        failover_on_connected(fo, now_ms);
}

/* A node that is also the gateway does not count as one, because it fails together with its VIPs. */
static bool is_gateway(struct failover *fo, const struct failover_lan *lan, const uint8_t mac[static 6])
{
        const struct failover_vip *v = failover_find_vip(fo, &lan->sample);

        return v && !failover_peer_by_mac(fo, mac) &&
                fo->conf.is_gateway(fo->conf.ctx, failover_index(fo, v), mac);
}

/* A partition may have healed, and then the peers behind it must be heard before this node announces again. */
static void ask_lost_peers(struct failover *fo)
{
        for (struct failover_peer *p = fo->peers; p; p = p->hh.next)
                if (p->contact == CONTACT_LOST)
                        failover_peer_ask_now(fo, p);
}

void failover_lan_on_reply(struct failover *fo, const uint8_t mac[static 6], uint32_t token, uint64_t now_ms)
{
        const struct failover_peer *by = failover_peer_by_mac(fo, mac);

        for (struct failover_lan *lan = fo->lans; lan < fo->lans + LANS_MAX && lan->index != 0; lan++) {
                const bool is_recent =
                        lan->token - token < WITNESS_TOKENS && now_ms - lan->asked_ms < fo->ms.t;
                const bool was_witnessed =
                        is_within(failover_best_witness_ms(&lan->evidence), fo->ms.witness, now_ms);

                lan->has_node |= by && token == lan->node_token;
                if (!is_recent)
                        continue;
                failover_lan_on_host(fo, lan->index, now_ms);
                if (by) {
                        lan->peer_id = by->id;
                        lan->peer_ms = now_ms;
                }
                if (is_gateway(fo, lan, mac))
                        failover_replies_add(&lan->evidence.gateway, &fo->ms, now_ms);
                if (was_witnessed)
                        continue;
                if (failover_best_witness_ms(&lan->evidence) == now_ms)
                        ask_lost_peers(fo);
        }
}
