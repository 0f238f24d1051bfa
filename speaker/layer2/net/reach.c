/* SPDX-License-Identifier: Apache-2.0 */
/* Implements reach.h with one packet socket per EtherType, each for all interfaces.
 *
 * Closing or rebinding a packet socket waits 10-30 ms for an RCU grace period, but the first bind does not.
 * Each socket is therefore bound once and stays open until reach_close(), which closes it in the thread pool. */
#include "speaker/layer2/net/reach.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_packet.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "speaker/layer2/net/reach_hosts.h"

constexpr int FRAMES_PER_READ = 64; /* frames read from one socket before returning to the loop */
constexpr int REOPEN_MS = 1000;
constexpr int REPLY_WAIT_MS = 2000; /* how long an ARP request or neighbor solicitation is remembered */
constexpr int QUERIES_MAX = 256;
constexpr int SYNS_MAX = 256;
constexpr int RESETS_PER_SYN = 2; /* The second RST answers a retransmitted SYN-ACK. */
constexpr int HOSTS_MAX_AGE_MS = 1000;
constexpr int LINKS_MAX = 8; /* interfaces whose gateways and neighbors are cached */
constexpr int WITNESSES_MAX = 4; /* pings per call of reach_witnesses() */
constexpr int GATEWAYS_PINGED = 2; /* how many of those pings may go to gateways */

static const enum reach_ether_type ether_types[] = { REACH_ETH_IPV4, REACH_ETH_IPV6, REACH_ETH_ARP,
        REACH_ETH_MESSAGE };
constexpr size_t N_SOCKETS = sizeof(ether_types) / sizeof(ether_types[0]);

struct reach_socket {
        struct reach *reach;
        int fd; /* -1: not created */
        bool polling; /* The socket is bound, and the poll handle is initialised. */
        uv_poll_t poll;
        uv_work_t close_work;
};

struct reach_query { /* An ARP request or neighbor solicitation that awaits replies. */
        uint64_t until_ms;
        unsigned ifindex;
        uint32_t token;
        struct ip ip;
        bool witness; /* Only the first reply is reported. */
};

struct reach_sent_syn {
        uint32_t token;
        unsigned resets_left;
};

struct reach_link {
        struct reach_hosts hosts;
        bool is_read; /* hosts has been read at least once. */
        uint64_t expires_ms; /* when hosts must be read again */
        /* For each gateway, true if the kernel does not know its MAC and no request was sent since the read. */
        bool unresolved[REACH_GATEWAYS_MAX];
        /* The neighbor that last answered a ping, and the host that last answered a query; IP_NONE: none. */
        struct reach_host last_neighbor, last_witness;
        size_t next_gateway, next_neighbor, next_queried; /* positions in the rotations */
        bool query_other; /* The last witness query went to the preferred host, which has not replied. */
        uint32_t witness_token; /* the token of the last pings */
        uint64_t query_ms; /* earliest time of the next witness query */
        uint64_t restart_ms; /* From this time, the rotations start again with the best host. */
};

struct reach {
        uv_loop_t *loop;
        struct reach_conf conf;
        struct reach_socket sockets[N_SOCKETS];
        uint64_t reopen_ms; /* earliest time of the next attempt to open sockets */
        struct reach_query queries[QUERIES_MAX];
        struct reach_sent_syn syns[SYNS_MAX];
        size_t next_query, next_syn; /* the oldest entries, which are overwritten next */
        struct reach_link links[LINKS_MAX];
        struct closer closer;
};

static void open_sockets(struct reach *r);

/* ---- Sending ---- */

static bool send_frame(struct reach *r, unsigned ifindex, const struct reach_frame *f)
{
        const uint16_t type = eth_get_be16(f->bytes + 12);
        const struct sockaddr_ll to = {
                .sll_family = AF_PACKET, .sll_protocol = htons(type), .sll_ifindex = (int)ifindex
        };

        if (r->closer.closing)
                return false;
        open_sockets(r);
        for (size_t i = 0; i < N_SOCKETS; i++)
                if (ether_types[i] == type && r->sockets[i].polling)
                        return sendto(r->sockets[i].fd, f->bytes, f->len, 0, (const struct sockaddr *)&to,
                                       sizeof(to)) >= 0;
        return false;
}

bool reach_syn(struct reach *r, const struct linktab_link *l, const uint8_t mac[static 6],
        const struct ip *ip, uint16_t port, uint32_t token)
{
        struct reach_frame f;

        if (!reach_build_syn(&f, l, mac, ip, port, token) || !send_frame(r, l->index, &f))
                return false;
        r->syns[r->next_syn++ % SYNS_MAX] = (struct reach_sent_syn){ token, RESETS_PER_SYN };
        return true;
}

bool reach_echo(struct reach *r, const struct linktab_link *l, const uint8_t mac[static 6],
        const struct ip *ip, uint32_t token)
{
        struct reach_frame f;

        return reach_build_echo(&f, l, mac, ip, token) && send_frame(r, l->index, &f);
}

bool reach_send_message(struct reach *r, const struct linktab_link *l, const uint8_t mac[static 6],
        const uint8_t *bytes, size_t n)
{
        struct reach_frame f;

        return reach_build_message(&f, l, mac, bytes, n) && send_frame(r, l->index, &f);
}

static bool send_query(struct reach *r, const struct linktab_link *l, const uint8_t *mac, const struct ip *ip)
{
        struct reach_frame f;

        if (r->conf.allow_query && !r->conf.allow_query(r->conf.ctx, ip))
                return false;
        reach_build_query(&f, l, mac, ip);
        return send_frame(r, l->index, &f);
}

/* Sends a request and remembers it. A repeated request replaces the earlier one. */
static bool ask(struct reach *r, const struct linktab_link *l, const uint8_t *mac, const struct ip *ip,
        uint32_t token, bool witness)
{
        if (!send_query(r, l, mac, ip))
                return false;
        for (struct reach_query *q = r->queries; q < r->queries + QUERIES_MAX; q++)
                if (q->token == token && q->ifindex == l->index && ip_equal(&q->ip, ip))
                        q->until_ms = 0;
        r->queries[r->next_query++ % QUERIES_MAX] =
                (struct reach_query){ uv_now(r->loop) + REPLY_WAIT_MS, l->index, token, *ip, witness };
        return true;
}

bool reach_resolve(struct reach *r, const struct linktab_link *l, const struct ip *ip, uint32_t token)
{
        return ask(r, l, nullptr, ip, token, false);
}

bool reach_ask_all(struct reach *r, const struct linktab_link *l, const struct ip *ip)
{
        return send_query(r, l, nullptr, ip);
}

/* ---- Gateways and neighbors ---- */

static struct reach_link *find_link(struct reach *r, unsigned ifindex)
{
        for (size_t i = 0; i < LINKS_MAX; i++)
                if (r->links[i].hosts.ifindex == ifindex)
                        return &r->links[i];
        return nullptr;
}

/* Returns the cache entry of the interface, after reading the kernel's tables if the entry has expired. */
static struct reach_link *current_link(struct reach *r, unsigned ifindex)
{
        struct reach_link *link = find_link(r, ifindex);
        struct reach_hosts fresh;

        if (!link) {
                link = r->links;
                for (size_t i = 1; i < LINKS_MAX; i++)
                        if (r->links[i].expires_ms < link->expires_ms)
                                link = &r->links[i];
                *link = (struct reach_link){ .hosts.ifindex = ifindex };
        }
        if (uv_now(r->loop) < link->expires_ms)
                return link;
        link->expires_ms = uv_now(r->loop) + HOSTS_MAX_AGE_MS;
        if (reach_hosts_read(&fresh, ifindex) < 0)
                return link;
        for (size_t i = 0; i < fresh.n_gateways; i++) {
                const struct reach_host *old = reach_hosts_gateway(&link->hosts, &fresh.gateways[i].ip);

                /* The kernel creates no entry for a reply that it did not request, so keep the learned MAC. */
                link->unresolved[i] = !eth_mac_is_unicast(fresh.gateways[i].mac);
                if (link->unresolved[i] && old)
                        fresh.gateways[i] = *old;
        }
        link->hosts = fresh;
        link->is_read = true;
        return link;
}

static bool ping_host(
        struct reach *r, const struct linktab_link *l, const struct reach_host *h, uint32_t token)
{
        return eth_mac_is_unicast(h->mac) && reach_echo(r, l, h->mac, &h->ip, token);
}

static bool ping_witnesses(
        struct reach *r, const struct linktab_link *l, struct reach_link *link, uint32_t token)
{
        const struct reach_hosts *h = &link->hosts;
        const struct reach_host *last = &link->last_neighbor;
        size_t n = 0;
        bool sent = false;

        for (; n < MIN(h->n_gateways, (size_t)GATEWAYS_PINGED); n++)
                sent |= ping_host(r, l, &h->gateways[link->next_gateway++ % h->n_gateways], token);
        if (last->ip.family != IP_NONE) {
                sent |= ping_host(r, l, last, token);
                n++;
        }
        for (size_t i = 0; i < h->n_neighbors && n < WITNESSES_MAX; i++) {
                const struct reach_host *host = &h->neighbors[link->next_neighbor++ % h->n_neighbors];

                if (ip_equal(&host->ip, &last->ip) && eth_mac_equal(host->mac, last->mac))
                        continue;
                sent |= ping_host(r, l, host, token);
                n++;
        }
        link->witness_token = token;
        return sent;
}

/* Sends one ARP request or neighbor solicitation. While the host that replied last stays silent, every second
 * request goes to one of the others, gateways first. */
static bool query_witness(
        struct reach *r, const struct linktab_link *l, struct reach_link *link, uint32_t token)
{
        struct reach_hosts *h = &link->hosts;
        const struct reach_host *host = &link->last_witness;
        const bool other = link->query_other || host->ip.family == IP_NONE;

        if (other && h->n_gateways + h->n_neighbors > 0) {
                size_t i = link->next_queried % (h->n_gateways + h->n_neighbors);

                host = i < h->n_gateways ? &h->gateways[i] : &h->neighbors[i - h->n_gateways];
        }
        /* A gateway is asked by broadcast, because its MAC may be unknown or may have changed. */
        if (host->ip.family == IP_NONE ||
                !ask(r, l, reach_hosts_gateway(h, &host->ip) ? nullptr : host->mac, &host->ip, token, true))
                return false;
        link->next_queried += other;
        link->query_other = !other;
        link->query_ms = uv_now(r->loop) + r->conf.witness_query_ms;
        return true;
}

bool reach_witnesses(struct reach *r, const struct linktab_link *l, uint32_t token)
{
        struct reach_link *link = current_link(r, l->index);
        bool sent;

        if (uv_now(r->loop) >= link->restart_ms) {
                link->next_neighbor = link->next_queried = 0;
                link->query_other = link->hosts.n_gateways > 0;
        }
        link->restart_ms = uv_now(r->loop) + REPLY_WAIT_MS;
        sent = ping_witnesses(r, l, link, token);
        return (uv_now(r->loop) >= link->query_ms && query_witness(r, l, link, token)) || sent;
}

bool reach_is_gateway(
        struct reach *r, const struct linktab_link *l, const uint8_t mac[static 6], const struct ip *except)
{
        struct reach_link *link = current_link(r, l->index);
        bool found = false, excepted = false;

        for (size_t i = 0; i < link->hosts.n_gateways; i++) {
                const struct reach_host *gateway = &link->hosts.gateways[i];

                if (link->unresolved[i] && send_query(r, l, nullptr, &gateway->ip))
                        link->unresolved[i] = false;
                if (!eth_mac_is_unicast(mac) || !eth_mac_equal(gateway->mac, mac))
                        continue;
                found = true;
                excepted |= except && ip_equal(except, &gateway->ip);
        }
        return found && !excepted;
}

bool reach_lacks_gateway(struct reach *r, const struct linktab_link *l)
{
        const struct reach_link *link = current_link(r, l->index);

        return link->is_read && link->hosts.n_gateways == 0;
}

/* ---- Receiving ---- */

/* Answers a SYN-ACK with an RST, but only if it matches a recent SYN. This limits the RSTs that forged frames can
 * cause. It also protects a masqueraded connection whose port happens to fit its sequence number. */
static void reset_connection(struct reach *r, unsigned ifindex, const struct reach_input *in)
{
        struct reach_frame f;

        for (struct reach_sent_syn *s = r->syns; s < r->syns + SYNS_MAX; s++) {
                if (s->token != in->token || s->resets_left == 0)
                        continue;
                s->resets_left--;
                reach_build_rst(&f, in);
                (void)send_frame(r, ifindex, &f); /* Without the RST, the half-open connection times out. */
                return;
        }
}

static void learn_host(struct reach_link *link, const struct reach_input *in, bool witness)
{
        struct reach_host *gateway = reach_hosts_gateway(&link->hosts, &in->src);

        if (gateway)
                memcpy(gateway->mac, in->mac, 6);
        if (!witness)
                return;
        link->last_witness.ip = in->src;
        memcpy(link->last_witness.mac, in->mac, 6);
        link->query_other = false;
}

/* A witness that answers pings makes the next query unnecessary. If there is a gateway, only its reply does,
 * because the caller trusts a gateway more than a neighbor. */
static void on_witness_ping(struct reach *r, struct reach_link *link, const uint8_t mac[static 6])
{
        const struct reach_hosts *h = &link->hosts;
        bool suffices = h->n_gateways == 0;

        for (size_t i = 0; i < h->n_gateways; i++)
                suffices |= eth_mac_equal(h->gateways[i].mac, mac);
        if (suffices)
                link->query_ms = uv_now(r->loop) + r->conf.witness_query_ms;
        for (size_t i = 0; i < h->n_neighbors; i++)
                if (eth_mac_equal(h->neighbors[i].mac, mac))
                        link->last_neighbor = h->neighbors[i];
}

static void handle_ping_reply(struct reach *r, unsigned ifindex, const struct reach_input *in)
{
        struct reach_link *link = find_link(r, ifindex);

        if (link && in->token == link->witness_token)
                on_witness_ping(r, link, in->mac);
        r->conf.on_reply(r->conf.ctx, in->mac, in->token, in->kind == REACH_RST);
}

static void handle_neighbor(struct reach *r, unsigned ifindex, const struct reach_input *in)
{
        struct reach_link *link = find_link(r, ifindex);
        /* The tokens are collected first, so that this reply does not match a request that a callback sends. */
        uint32_t tokens[QUERIES_MAX];
        bool witness = false;
        size_t n = 0;

        for (struct reach_query *q = r->queries; q < r->queries + QUERIES_MAX; q++) {
                if (uv_now(r->loop) >= q->until_ms || q->ifindex != ifindex || !ip_equal(&q->ip, &in->src))
                        continue;
                tokens[n++] = q->token;
                witness |= q->witness;
                if (q->witness)
                        q->until_ms = 0;
        }
        if (link)
                learn_host(link, in, witness);
        if (r->conf.on_neighbor)
                r->conf.on_neighbor(r->conf.ctx, &in->src, in->mac);
        for (size_t i = 0; i < n && !r->closer.closing; i++)
                r->conf.on_reply(r->conf.ctx, in->mac, tokens[i], false);
}

static void handle_input(struct reach *r, unsigned ifindex, const struct reach_input *in)
{
        if (in->kind == REACH_SYN_ACK)
                reset_connection(r, ifindex, in);
        if (in->kind == REACH_NEIGHBOR)
                handle_neighbor(r, ifindex, in);
        else if (in->kind == REACH_MESSAGE)
                r->conf.on_message(r->conf.ctx, ifindex, in->mac, in->message, in->n_message);
        else
                handle_ping_reply(r, ifindex, in);
}

static void on_readable(uv_poll_t *p, int status, int)
{
        struct reach_socket *s = container_of(p, struct reach_socket, poll);

        if (status < 0) /* libuv stops polling on a socket error, and the next read clears the error. */
                (void)uv_poll_start(p, UV_READABLE, on_readable);
        for (unsigned i = 0; i < FRAMES_PER_READ && !s->reach->closer.closing; i++) {
                uint8_t frame[REACH_FRAME_MAX];
                struct sockaddr_ll from = { .sll_family = AF_PACKET };
                socklen_t n_from = sizeof(from);
                ssize_t len = recvfrom(s->fd, frame, sizeof(frame), 0, (struct sockaddr *)&from, &n_from);
                struct reach_input in;

                if (len < 0)
                        return;
                if (reach_parse(&in, frame, (size_t)len) == 0)
                        handle_input(s->reach, (unsigned)from.sll_ifindex, &in);
        }
}

/* ---- Lifecycle ---- */

/* After a failure, the descriptor is kept for the next attempt, because closing it would block. */
static void open_socket(struct reach_socket *s, enum reach_ether_type type)
{
        const struct sockaddr_ll at = { .sll_family = AF_PACKET, .sll_protocol = htons(type) };
        struct bpf_socket_filter filter;
        struct sock_fprog program;

        if (s->fd < 0) /* With protocol 0, the socket receives nothing until it is bound. */
                s->fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (s->fd < 0)
                return;
        reach_build_filter(&filter, type);
        program = (struct sock_fprog){ (unsigned short)filter.n, filter.v };
        if (setsockopt(s->fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) < 0 ||
                bind(s->fd, (const struct sockaddr *)&at, sizeof(at)) < 0 ||
                uv_poll_init(s->reach->loop, &s->poll, s->fd) < 0)
                return;
        s->polling = true;
        (void)uv_poll_start(&s->poll, UV_READABLE, on_readable); /* fails only for a closing handle */
}

static void open_sockets(struct reach *r)
{
        if (uv_now(r->loop) < r->reopen_ms)
                return;
        r->reopen_ms = uv_now(r->loop) + REOPEN_MS;
        for (size_t i = 0; i < N_SOCKETS; i++)
                if (!r->sockets[i].polling)
                        open_socket(&r->sockets[i], ether_types[i]);
}

struct reach *reach_new(uv_loop_t *loop, const struct reach_conf *conf)
{
        struct reach *r = xcalloc(1, sizeof(*r));

        closer_init(&r->closer, free, r);
        r->loop = loop;
        r->conf = *conf;
        for (size_t i = 0; i < N_SOCKETS; i++) {
                r->sockets[i].reach = r;
                r->sockets[i].fd = -1;
        }
        open_sockets(r);
        return r;
}

static void close_descriptor(uv_work_t *w)
{
        struct reach_socket *s = container_of(w, struct reach_socket, close_work);

        if (s->fd >= 0)
                (void)close(s->fd); /* a failure cannot be handled */
}

static void on_descriptor_closed(uv_work_t *w, int) /* The work is never cancelled. */
{
        closer_unref(&container_of(w, struct reach_socket, close_work)->reach->closer);
}

/* The sockets are closed in parallel, so that they share one grace period. */
static void queue_close(struct reach_socket *s)
{
        /* uv_queue_work() fails only if the work callback is nullptr. */
        (void)uv_queue_work(s->reach->loop, &s->close_work, close_descriptor, on_descriptor_closed);
}

static void on_poll_closed(uv_handle_t *h)
{
        queue_close(container_of((uv_poll_t *)h, struct reach_socket, poll));
}

void reach_close(struct reach *r, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&r->closer, closed, ctx))
                return;
        for (struct reach_socket *s = r->sockets; s < r->sockets + N_SOCKETS; s++) {
                closer_ref(&r->closer);
                if (s->polling)
                        uv_close((uv_handle_t *)&s->poll, on_poll_closed);
                else
                        queue_close(s);
        }
        closer_unref(&r->closer); /* The sockets replace the reference of the owner. */
}
