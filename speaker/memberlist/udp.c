/* SPDX-License-Identifier: Apache-2.0 */
/* The UDP side of the memberlist transport.
 *
 * Datagrams are sent from the listening socket, because a peer replies to the source address if a request
 * names no other. Nothing is queued here: a datagram that the kernel does not accept at once is lost, like
 * any other dropped packet. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include <openssl/rand.h>

#include "speaker/memberlist/transport_internal.h"

#define DATAGRAM 65536
#define BATCH    8 /* Datagrams per recvmmsg(2) call. Buffer pages that are never touched use no memory. */
#define RCVBUF   (2 << 20)

bool gossip_addr_from(struct swim_addr *ret, const struct sockaddr *sa)
{
        struct swim_addr at = { .port = 0 };
        const struct sockaddr_in *v4 = (const void *)sa;
        const struct sockaddr_in6 *v6 = (const void *)sa;

        if (sa->sa_family == AF_INET) {
                at.ip.family = IP_V4;
                memcpy(at.ip.b, &v4->sin_addr, 4);
                at.port = ntohs(v4->sin_port);
        } else if (sa->sa_family == AF_INET6) {
                at.ip.family = IP_V6;
                memcpy(at.ip.b, &v6->sin6_addr, 16);
                at.port = ntohs(v6->sin6_port);
        } else {
                return false;
        }
        *ret = at;
        return true;
}

void gossip_addr_to(struct sockaddr_storage *ret, const struct swim_addr *at)
{
        struct sockaddr_in *v4 = (void *)ret;
        struct sockaddr_in6 *v6 = (void *)ret;

        memset(ret, 0, sizeof(*ret));
        if (at->ip.family == IP_V4) {
                v4->sin_family = AF_INET;
                v4->sin_port = htons(at->port);
                memcpy(&v4->sin_addr, at->ip.b, 4);
        } else {
                v6->sin6_family = AF_INET6;
                v6->sin6_port = htons(at->port);
                memcpy(&v6->sin6_addr, at->ip.b, 16);
        }
}

struct arrival {
        struct gossip *g;
        const struct swim_addr *from;
};

static void on_message(void *ctx, const uint8_t *bytes, size_t n)
{
        struct arrival *a = ctx;

        gossip_stat_message(a->g, 0, bytes, n);
        swim_packet(a->g->swim, a->from, bytes, n, uv_now(a->g->loop));
}

static void take(struct gossip *g, const struct swim_addr *from, const uint8_t *bytes, size_t n)
{
        struct arrival a = { g, from };
        struct gossip_bytes plain;
        enum packet_drop why = PACKET_MALFORMED;
        unsigned bad = 0;
        char ip[IP_TEXT_MAX];
        int r;

        series_add(g->stat.bytes[0][0], (double)n);
        r = packet_open(&plain, &g->layers, bytes, n, &g->scratch, &why);
        if (r < 0) {
                series_add(g->stat.drops[r == -EBADMSG ? why : PACKET_MALFORMED], 1);
                if (r == -EBADMSG && why == PACKET_UNDECRYPTABLE)
                        gossip_warn(g, GOSSIP_WARN_PEER,
                                "memberlist: no key fits what %s sends: another secret?",
                                ip_format(&from->ip, ip));
                return;
        }
        dialect_heard(&g->dialect, &from->ip, (unsigned)r);
        if (packet_each(plain.p, plain.n, on_message, &a, &bad) < 0)
                bad++;
        series_add(g->stat.bad, bad);
}

static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *ret)
{
        struct gossip *g = h->data;

        (void)suggested; /* libuv splits the buffer into 64 KiB chunks, one per datagram. */
        *ret = uv_buf_init(g->udp_in, DATAGRAM * BATCH);
}

static void on_recv(uv_udp_t *u, ssize_t n, const uv_buf_t *b, const struct sockaddr *sa, unsigned flags)
{
        struct gossip *g = u->data;
        struct swim_addr from;

        if (g->closing || n == 0 || g->conf.quiet)
                return; /* n == 0 means no more data for now, or an empty datagram. */
        if (n < 0 || !sa)
                /* An ICMP error for an earlier datagram. The missing response is detected by its timeout
                 * anyway. */
                return;
        if (flags & UV_UDP_PARTIAL || !gossip_addr_from(&from, sa))
                series_add(g->stat.drops[PACKET_MALFORMED], 1);
        else
                take(g, &from, (const uint8_t *)b->base, (size_t)n);
        gossip_settle(g);
}

/* Allows binding to an address that the node does not have yet. An interface that is still down must not keep
 * the speaker from starting. */
void gossip_free_bind(uv_handle_t *h, enum ip_family family)
{
        int one = 1;
        uv_os_fd_t fd;

        if (uv_fileno(h, &fd) == 0) /* If this fails, the bind reports the error. */
                (void)setsockopt(fd, family == IP_V6 ? IPPROTO_IPV6 : IPPROTO_IP,
                        family == IP_V6 ? IPV6_FREEBIND : IP_FREEBIND, &one, sizeof(one));
}

int gossip_udp_open(struct gossip *g)
{
        const struct swim_addr at = { g->conf.bind, g->conf.port };
        const unsigned flags = at.ip.family == IP_V6 ? UV_UDP_IPV6ONLY : 0;
        struct sockaddr_storage sa;
        char text[IP_TEXT_MAX];
        int r, size = RCVBUF;

        g->udp_in = malloc((size_t)DATAGRAM * BATCH);
        if (!g->udp_in)
                return -ENOMEM;
        r = uv_udp_init_ex(g->loop, &g->udp, (at.ip.family == IP_V6 ? AF_INET6 : AF_INET) | UV_UDP_RECVMMSG);
        if (r < 0)
                return r;
        g->udp.data = g;
        g->n_open++;
        gossip_addr_to(&sa, &at);
        r = uv_udp_bind(&g->udp, (struct sockaddr *)&sa, flags);
        if (r == UV_EADDRNOTAVAIL) {
                gossip_warn(g, GOSSIP_WARN_ADDRESS,
                        "this node does not have the ring's address, %s: no other speaker hears it until it does",
                        ip_format(&at.ip, text));
                gossip_free_bind((uv_handle_t *)&g->udp, at.ip.family);
                r = uv_udp_bind(&g->udp, (struct sockaddr *)&sa, flags);
        }
        if (r < 0)
                return r;
        (void)uv_recv_buffer_size((uv_handle_t *)&g->udp, &size); /* best effort; the kernel caps the size */
        return uv_udp_recv_start(&g->udp, on_alloc, on_recv);
}

static void count_message(void *ctx, const uint8_t *bytes, size_t n)
{
        gossip_stat_message(ctx, 1, bytes, n);
}

void gossip_udp_send(struct gossip *g, const struct swim_addr *to, const uint8_t *bytes, size_t n, bool crc)
{
        struct packet_conf layers = gossip_layers(g, &to->ip);
        uint8_t nonce[PACKET_NONCE_LEN];
        struct sockaddr_storage sa;
        unsigned bad = 0;
        uv_buf_t b;
        int r = -EIO;

        if (g->closing || to->ip.family != g->conf.bind.family)
                return;
        buf_reset(&g->udp_out);
        if (RAND_bytes(nonce, sizeof(nonce)) == 1)
                r = packet_seal(&g->udp_out, &layers, bytes, n, crc, nonce);
        if (r == 0) {
                gossip_addr_to(&sa, to);
                b = uv_buf_init(g->udp_out.p, (unsigned)g->udp_out.len);
                r = uv_udp_try_send(&g->udp, &b, 1, (struct sockaddr *)&sa);
        }
        if (r < 0) {
                series_add(g->stat.unsent, 1);
                return;
        }
        series_add(g->stat.bytes[1][0], (double)g->udp_out.len);
        if (packet_each(bytes, n, count_message, g, &bad) < 0)
                return;
}
