/* SPDX-License-Identifier: Apache-2.0 */
/* Implements failover_network.h. */
#include "test/lib/speaker/failover_network.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"

constexpr int IFINDEX = 2;
constexpr int GOSSIP_PORT = 7946;
constexpr int API_MS = 5;
constexpr int API_TIMEOUT_MS = 1000;
constexpr int FOREIGN = FAILOVER_FIXTURE_FOREIGN;
constexpr int GATEWAY = FAILOVER_FIXTURE_GATEWAY;

static const uint8_t *mac_of(const struct failover_fixture *w, int host)
{
        static const uint8_t others[2][6] = { { 0xde, 0xad, 0, 0, 0, 1 }, { 0xde, 0xad, 0, 0, 0, 2 } };

        return host < FOREIGN ? w->nodes[host].mac : others[host - FOREIGN];
}

static int index_of(const struct failover_fixture_node *n)
{
        return (int)(n - n->w->nodes);
}

struct failover_route failover_network_address(size_t i)
{
        return (struct failover_route){ .ip = { IP_V4, { 192, 0, 2, (uint8_t)i } }, .port = GOSSIP_PORT };
}

bool failover_network_gossips(const struct failover_fixture *w, size_t a, size_t b)
{
        const struct failover_fixture_node *x = &w->nodes[a], *y = &w->nodes[b];

        return x->failover && y->failover && !x->stopped && !y->stopped && !x->dropping && !y->dropping &&
                x->gossip_partition == y->gossip_partition;
}

bool failover_network_is_up(const struct failover_fixture *w, int host, int lan)
{
        const struct failover_fixture_node *n = host < FOREIGN ? &w->nodes[host] : nullptr;

        if (!n)
                return lan == (host == FOREIGN ? w->foreign_lan : w->gateway_lan);
        return n->powered && !n->no_carrier && !n->dropping && n->lan == lan;
}

/* True if a frame from node @from reaches the host @to. */
static bool hears(const struct failover_fixture *w, int from, int to)
{
        int lan = w->nodes[from].lan;

        return from != to && failover_network_is_up(w, from, lan) && failover_network_is_up(w, to, lan) &&
                !(w->isolated_ports && to < FOREIGN);
}

/* Returns the node that a frame from @from to @mac reaches, or -1. */
static int node_at(const struct failover_fixture *w, int from, const uint8_t mac[static 6])
{
        for (int k = 0; k < (int)w->n; k++)
                if (memcmp(mac, w->nodes[k].mac, 6) == 0 && hears(w, from, k))
                        return k;
        return -1;
}

static uint64_t latency_ms(const struct failover_fixture *w, int a, int b)
{
        return 1 + (a < FOREIGN ? w->nodes[a].delay_ms : 0) + (b < FOREIGN ? w->nodes[b].delay_ms : 0);
}

void failover_fixture_inject(struct failover_fixture *w, const struct failover_fixture_packet *p)
{
        uint8_t *bytes = p->n > 0 ? malloc(p->n) : nullptr;

        if (w->n_queue == w->cap_queue) {
                w->cap_queue = w->cap_queue ? w->cap_queue * 2 : 256;
                w->queue = xreallocarray(w->queue, w->cap_queue, sizeof(*w->queue));
        }
        assert(bytes || p->n == 0);
        w->queue[w->n_queue] = *p;
        w->queue[w->n_queue++].bytes = bytes ? memcpy(bytes, p->bytes, p->n) : nullptr;
}

/* Sends @p, which arrives after @trips times the latency. @mac is the MAC address in the packet. */
static void post(struct failover_fixture *w, struct failover_fixture_packet p, const uint8_t mac[static 6],
        unsigned trips)
{
        p.at_ms = w->now_ms + trips * latency_ms(w, p.from, p.to);
        memcpy(p.mac, mac, 6);
        if (!w->tap || w->tap(&p))
                failover_fixture_inject(w, &p);
}

static struct failover_fixture_packet claim_of(int from, int to, const struct ip *ip)
{
        return (struct failover_fixture_packet){
                .type = FAILOVER_FIXTURE_CLAIM, .from = from, .to = to, .ip = *ip
        };
}

static void announce(struct failover_fixture_node *n, size_t vip)
{
        struct failover_fixture *w = n->w;
        const struct ip *ip = &n->set->vips[vip].ip;
        const struct desired_vip *measured = desired_find(w->measured, ip);
        size_t v = measured ? (size_t)(measured - w->measured->vips) : SIZE_MAX;
        int i = index_of(n);

        for (int k = 0; k < (int)w->n; k++)
                if (hears(w, i, k))
                        post(w, claim_of(i, k, ip), n->mac, 1);
        if (v < FAILOVER_FIXTURE_VIPS && failover_network_is_up(w, i, 1)) {
                w->moves[v] += w->announcer[v] >= 0 && w->announcer[v] != i;
                w->announcer[v] = i;
        }
}

static bool is_foreign_ip(const struct failover_fixture *w, const struct ip *ip)
{
        char text[IP_TEXT_MAX];

        return w->foreign_ip && strcmp(ip_format(ip, text), w->foreign_ip) == 0;
}

/* ---- Callbacks of the state machine ---- */

static void on_set_answering(void *ctx, size_t vip, bool answers)
{
        struct failover_fixture_node *n = ctx;

        n->announced += answers;
        if (answers)
                announce(n, vip);
}

static void on_set_proxying(void *ctx, size_t vip, bool proxies)
{
        const struct failover_fixture_node *n = ctx;

        assert(proxies == (failover_get_state(n->failover, vip) == FAILOVER_PROXYING));
}

static void on_announce(void *ctx, size_t vip)
{
        struct failover_fixture_node *n = ctx;

        assert(failover_state_answers(failover_get_state(n->failover, vip)));
        n->reannounced++;
        announce(n, vip);
}

static void on_get_link(void *ctx, size_t, struct failover_link *ret)
{
        const struct failover_fixture_node *n = ctx;

        *ret = (struct failover_link){ .lan = n->no_carrier || n->no_socket ? 0 : IFINDEX,
                .fitness = (uint8_t)fitness_of_links(
                        !n->no_carrier, !n->other_subnet, n->w->conf.require_subnet),
                .ambiguous = n->ambiguous };
        if (!n->no_carrier)
                memcpy(ret->mac, n->mac, 6);
}

static void probe_foreign_host(struct failover_fixture *w, int i, const struct ip *ip, const uint8_t *mac)
{
        int host = w->foreign == FAILOVER_FIXTURE_PROXY_GATEWAY ? GATEWAY : FOREIGN;
        struct failover_fixture_packet p = claim_of(host, i, ip);

        if (!is_foreign_ip(w, ip) || !hears(w, i, host) ||
                (mac && (memcmp(mac, mac_of(w, host), 6) != 0 || w->foreign == FAILOVER_FIXTURE_STALE_ENTRY)))
                return;
        if (w->foreign == FAILOVER_FIXTURE_PROBING_SWITCH) {
                p.type = FAILOVER_FIXTURE_PROBE;
                post(w, p, (const uint8_t[6]){ 0, 0, 0x0c, 0, 0, 1 }, 2);
        } else {
                post(w, p, mac_of(w, host), 2);
        }
}

static unsigned on_probe(void *ctx, size_t vip, const uint8_t *mac)
{
        struct failover_fixture_node *n = ctx;
        struct failover_fixture *w = n->w;
        struct failover_fixture_packet p = {
                .type = FAILOVER_FIXTURE_PROBE, .from = index_of(n), .ip = n->set->vips[vip].ip
        };

        w->n_probes++;
        if (n->no_carrier || n->no_socket)
                return 0;
        w->n_packets++;
        if (w->drop_probes)
                return 1;
        for (p.to = 0; p.to < (int)w->n; p.to++)
                if (hears(w, p.from, p.to) && (!mac || memcmp(mac, w->nodes[p.to].mac, 6) == 0))
                        post(w, p, n->mac, 1);
        probe_foreign_host(w, p.from, &p.ip, mac);
        if (w->proxy && p.from != 0 && !n->dropping)
                post(w, claim_of(FOREIGN, p.from, &p.ip), w->nodes[0].mac, 2);
        return 1;
}

/* Returns the host that answers a SYN or an echo request from node @i, or -1. */
static int ping_responder(struct failover_fixture *w, int i, const struct failover_check *c, bool *ret_reset)
{
        bool for_node = c->to.ip.family == IP_NONE || c->to.ip.b[0] == 192;
        int k = node_at(w, i, c->to.mac);
        struct rng rng = { w->random++ };

        if (memcmp(c->to.mac, mac_of(w, FOREIGN), 6) == 0 && hears(w, i, FOREIGN) &&
                is_foreign_ip(w, &c->to.ip) && w->foreign == FAILOVER_FIXTURE_REAL_HOST)
                return FOREIGN;
        if (k < 0 || for_node)
                return k < 0 || w->nodes[k].no_pings ? -1 : k;
        w->n_syns += c->type == FAILOVER_CHECK_SYN;
        if (c->type != FAILOVER_CHECK_SYN)
                return -1;
        if (w->nodes[k].no_forwarding[c->to.ip.family == IP_V6]) {
                char text[IP_TEXT_MAX];

                if (w->nodes[k].reroutes)
                        return failover_fixture_owner(w, ip_format(&c->to.ip, text), 1);
                *ret_reset = true;
                return w->nodes[k].resets ? k : -1;
        }
        if (rng_below(&rng, 100) < w->dead_pods_percent + w->nodes[k].dead_pods_percent)
                return -1;
        return w->direct_return ? (int)w->n - 1 : k;
}

static bool on_check(void *ctx, const struct failover_check *c)
{
        struct failover_fixture_node *n = ctx;
        struct failover_fixture *w = n->w;
        struct failover_fixture_packet p = {
                .type = FAILOVER_FIXTURE_CHECK_REPLY, .to = index_of(n), .token = c->token
        };

        if (n->no_carrier || c->to.lan != IFINDEX)
                return false;
        if (c->type == FAILOVER_CHECK_WITNESSES)
                p.from = hears(w, p.to, GATEWAY) ? GATEWAY : -1;
        else if (c->type == FAILOVER_CHECK_RESOLVE)
                p.from = w->foreign_ip && w->foreign == FAILOVER_FIXTURE_PROXY_ROUTER ? FOREIGN : -1;
        else
                p.from = ping_responder(w, p.to, c, &p.reset);
        w->n_packets += p.from >= 0 ? 2 : 1;
        if (p.from >= 0)
                post(w, p, mac_of(w, p.from), 2);
        return true;
}

static bool on_is_gateway(void *ctx, size_t, const uint8_t mac[static 6])
{
        const struct failover_fixture_node *n = ctx;

        return memcmp(mac, mac_of(n->w, GATEWAY), 6) == 0;
}

static bool on_is_unaddressed(void *, size_t, unsigned)
{
        return true; /* No interface goes. */
}

static bool on_lacks_default_route(void *, unsigned)
{
        return false;
}

static void on_send(void *ctx, const struct failover_route *to, const uint8_t *bytes, size_t len)
{
        struct failover_fixture_node *n = ctx;
        struct failover_fixture *w = n->w;
        uint8_t copy[2048];
        struct failover_fixture_packet p = {
                .type = FAILOVER_FIXTURE_DATAGRAM, .from = index_of(n), .bytes = copy, .n = len
        };

        assert(len <= sizeof(copy));
        memcpy(copy, bytes, len);
        w->n_packets++;
        if (to->ip.family == IP_NONE) {
                p.type = FAILOVER_FIXTURE_FRAME;
                p.to = to->lan == IFINDEX ? node_at(w, p.from, to->mac) : -1;
        } else {
                p.to = to->ip.b[3] < w->n && failover_network_gossips(w, (size_t)p.from, to->ip.b[3])
                        ? to->ip.b[3]
                        : -1;
        }
        if (p.to >= 0)
                post(w, p, n->mac, 1);
}

static void on_check_api(void *ctx)
{
        struct failover_fixture_node *n = ctx;
        bool ok = !n->no_api && !n->dropping;

        failover_fixture_inject(n->w,
                &(struct failover_fixture_packet){ .type = FAILOVER_FIXTURE_API_RESULT,
                        .at_ms = n->w->now_ms + (ok ? API_MS : API_TIMEOUT_MS),
                        .to = index_of(n),
                        .token = ok });
}

static void on_read_pod(void *ctx, const char *node)
{
        struct failover_fixture_node *n = ctx;

        n->pod_reads++;
        if (n->no_api || n->dropping)
                return;
        failover_fixture_inject(n->w,
                &(struct failover_fixture_packet){ .type = FAILOVER_FIXTURE_POD,
                        .at_ms = n->w->now_ms + API_MS,
                        .to = index_of(n),
                        .from = (int)strtol(node + 1, nullptr, 10) });
}

static const char *on_find_node(void *ctx, size_t, const uint8_t mac[static 6])
{
        const struct failover_fixture *w = ((const struct failover_fixture_node *)ctx)->w;
        const bool is_known = w->foreign_node_ms != 0 && w->now_ms >= w->foreign_node_ms;

        return is_known && memcmp(mac, mac_of(w, FOREIGN), 6) == 0 ? "n99" : nullptr;
}

int failover_fixture_request(struct failover_fixture *w, size_t i, bool on_vips_lan)
{
        const struct failover_request request = { .lan = on_vips_lan ? IFINDEX : IFINDEX + 1,
                .lan_mac = w->nodes[i].mac,
                .sender = mac_of(w, GATEWAY) };
        const uint8_t *mac = failover_on_request(w->nodes[i].failover, 0, &request, w->now_ms);

        return mac ? mac[5] - 1 : -1;
}

void failover_network_connect(struct failover_conf *conf)
{
        conf->set_answering = on_set_answering;
        conf->set_proxying = on_set_proxying;
        conf->announce = on_announce;
        conf->get_link = on_get_link;
        conf->is_unaddressed = on_is_unaddressed;
        conf->probe = on_probe;
        conf->check = on_check;
        conf->is_gateway = on_is_gateway;
        conf->lacks_default_route = on_lacks_default_route;
        conf->send = on_send;
        conf->read_pod = on_read_pod;
        conf->find_node = on_find_node;
        conf->check_api = on_check_api;
}

/* ---- Mute speakers ---- */

static int candidate_at(const struct desired_vip *v, size_t k)
{
        return (int)strtol(v->candidates->entries[k].node + 1, nullptr, 10);
}

static void run_legacy(struct failover_fixture_node *n, size_t vip)
{
        const struct desired_vip *v = &n->set->vips[vip];
        struct failover_fixture_mute_vip *m = &n->mute[vip];
        size_t k = 0, count = candidate_list_count(v->candidates);
        uint64_t now_ms = n->w->now_ms;

        while (k < count && n->dead[candidate_at(v, k)])
                k++;
        if (m->answering == (k < count && candidate_at(v, k) == index_of(n))) {
                m->elected_ms = 0;
        } else if (m->elected_ms == 0) {
                m->elected_ms = now_ms + n->w->legacy_delay_ms;
        } else if (now_ms >= m->elected_ms) {
                m->answering = !m->answering;
                m->announced_ms = now_ms;
        }
        if (m->answering && now_ms - m->announced_ms < 5000 && (now_ms - m->announced_ms) % 1100 == 0)
                announce(n, vip);
}

static void deliver_to_mute(
        struct failover_fixture_node *n, size_t vip, const struct failover_fixture_packet *p)
{
        if (p->type == FAILOVER_FIXTURE_PROBE && n->mute[vip].answering)
                post(n->w, claim_of(p->to, p->from, &p->ip), n->mac, 1);
}

void failover_network_run_mute(struct failover_fixture *w, size_t i)
{
        struct failover_fixture_node *n = &w->nodes[i];

        for (size_t v = 0; n->left_ms == 0 && v < n->set->n && v < FAILOVER_FIXTURE_VIPS; v++)
                run_legacy(n, v);
}

/* ---- Delivery ---- */

static void deliver_arp(struct failover_fixture_node *n, const struct failover_fixture_packet *p)
{
        const struct desired_vip *v = n->set && !n->no_carrier ? desired_find(n->set, &p->ip) : nullptr;
        size_t vip = v ? (size_t)(v - n->set->vips) : 0;
        struct failover_fixture *w = n->w;
        const uint8_t *mac;

        if (!v || memcmp(p->mac, n->mac, 6) == 0)
                return;
        if (n->legacy) {
                if (vip < FAILOVER_FIXTURE_VIPS)
                        deliver_to_mute(n, vip, p);
                return;
        }
        if (p->type == FAILOVER_FIXTURE_CLAIM) {
                n->foreign_claims += failover_is_foreign_host(n->failover, vip, p->mac, w->now_ms);
                failover_on_claim(
                        n->failover, vip, p->mac, p->from < FOREIGN ? mac_of(w, p->from) : p->mac, w->now_ms);
                return;
        }
        mac = failover_on_request(n->failover, vip,
                &(struct failover_request){
                        .lan = IFINDEX, .lan_mac = n->mac, .sender = p->mac, .is_probe = true },
                w->now_ms);
        if (!mac) {
                failover_on_probe(n->failover, vip, p->mac, w->now_ms);
        } else if (p->from < FOREIGN) {
                w->n_packets++;
                post(w, claim_of(p->to, p->from, &p->ip), mac, 1);
        }
}

static void deliver(struct failover_fixture *w, const struct failover_fixture_packet *p)
{
        struct failover_fixture_node *n = &w->nodes[p->to];
        struct failover_route from = { .lan = IFINDEX };

        if (!n->failover || n->stopped)
                return;
        if (p->type == FAILOVER_FIXTURE_CLAIM || p->type == FAILOVER_FIXTURE_PROBE) {
                deliver_arp(n, p);
        } else if (n->legacy) {
                return;
        } else if (p->type == FAILOVER_FIXTURE_API_RESULT) {
                failover_on_api_result(n->failover, p->token, w->now_ms);
        } else if (p->type == FAILOVER_FIXTURE_POD) {
                char name[16];

                (void)snprintf(name, sizeof(name), "n%d", p->from);
                failover_on_pod(n->failover, name, &w->nodes[p->from].pod, w->now_ms);
        } else if (p->type == FAILOVER_FIXTURE_CHECK_REPLY) {
                failover_on_check_reply(n->failover, p->mac, p->token, p->reset, w->now_ms);
        } else {
                memcpy(from.mac, p->mac, 6);
                if (p->type == FAILOVER_FIXTURE_DATAGRAM)
                        from = failover_network_address((size_t)p->from);
                failover_on_message(n->failover, &from, p->bytes, p->n, w->now_ms);
        }
}

void failover_network_deliver_due(struct failover_fixture *w)
{
        size_t kept = 0, n = w->n_queue;

        for (size_t i = 0; i < n; i++) {
                struct failover_fixture_packet p = w->queue[i]; /* deliver() may move the queue. */

                if (p.at_ms > w->now_ms) {
                        w->queue[kept++] = p;
                        continue;
                }
                deliver(w, &p);
                free(p.bytes);
        }
        if (n > 0)
                memmove(w->queue + kept, w->queue + n, (w->n_queue - n) * sizeof(*w->queue));
        w->n_queue -= n - kept;
}
