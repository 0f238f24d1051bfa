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

#include "common/base/alloc.h"
#include "speaker/layer2/memberlist/transport_internal.h"

constexpr int DATAGRAM_MAX = 65536;
/* Datagrams per recvmmsg(2) call. Buffer pages that are never touched use no memory. */
constexpr int BATCH = 8;
constexpr int RCVBUF = 2 << 20;

struct udp_receive_ctx {
        struct memberlist *ml;
        const struct swim_addr *from;
};

static void on_message(void *ctx, const uint8_t *bytes, size_t n)
{
        struct udp_receive_ctx *rx = ctx;
        struct memberlist *ml = rx->ml;

        if (ml->closer.closing) /* The user callback closed the member earlier in this datagram. */
                return;
        memberlist_metrics_count_message(ml, 0, bytes, n);
        if (bytes[0] != MEMBERLIST_MSG_USER)
                swim_handle_packet(ml->swim, rx->from, bytes, n, uv_now(ml->loop));
        else if (ml->conf.user)
                ml->conf.user(ml->conf.ctx, rx->from, bytes + 1, n - 1);
}

static void handle_datagram(
        struct memberlist *ml, const struct swim_addr *from, const uint8_t *bytes, size_t n)
{
        struct udp_receive_ctx rx = { ml, from };
        struct memberlist_bytes plain;
        enum packet_drop_reason reason = PACKET_MALFORMED;
        unsigned n_malformed = 0;
        char ip[IP_TEXT_MAX];
        int r;

        series_add(ml->metrics.bytes[0][0], (double)n);
        r = packet_decode(&plain, &ml->packet_conf, bytes, n, &ml->scratch, &reason);
        if (r < 0) {
                series_add(ml->metrics.drops[r == -EBADMSG ? reason : PACKET_MALFORMED], 1);
                if (r == -EBADMSG && reason == PACKET_UNDECRYPTABLE)
                        memberlist_warn(ml, MEMBERLIST_WARN_PEER,
                                "memberlist: cannot decrypt packets from %s; check that all speakers use the same Secret",
                                ip_format(&from->ip, ip));
                return;
        }
        key_hints_record(&ml->key_hints, &from->ip, (unsigned)r);
        packet_for_each_message(plain.p, plain.n, on_message, &rx, &n_malformed);
        series_add(ml->metrics.malformed, n_malformed);
}

static void on_alloc(uv_handle_t *h, size_t, uv_buf_t *ret)
{
        struct memberlist *ml = h->data;

        /* libuv splits the buffer into 64 KiB chunks, one per datagram. */
        *ret = uv_buf_init(ml->udp_in, DATAGRAM_MAX * BATCH);
}

static void on_recv(uv_udp_t *u, ssize_t n, const uv_buf_t *b, const struct sockaddr *sa, unsigned flags)
{
        struct memberlist *ml = u->data;
        struct swim_addr from;

        /* n == 0 means no more data for now, or an empty datagram. */
        if (ml->closer.closing || n == 0 || ml->conf.paused)
                return;
        if (n < 0 || !sa)
                /* An ICMP error for an earlier datagram. The missing response is detected by its timeout
                 * anyway. */
                return;
        if (flags & UV_UDP_PARTIAL || !memberlist_addr_from_sockaddr(&from, sa))
                series_add(ml->metrics.drops[PACKET_MALFORMED], 1);
        else
                handle_datagram(ml, &from, (const uint8_t *)b->base, (size_t)n);
        memberlist_finish_callback(ml);
}

int memberlist_udp_open(struct memberlist *ml)
{
        const struct swim_addr at = { ml->conf.bind, ml->conf.port };
        const unsigned flags = at.ip.family == IP_V6 ? UV_UDP_IPV6ONLY : 0;
        struct sockaddr_storage sa;
        char text[IP_TEXT_MAX];
        int r, size = RCVBUF;

        ml->udp_in = xmalloc((size_t)DATAGRAM_MAX * BATCH);
        r = uv_udp_init_ex(
                ml->loop, &ml->udp, (at.ip.family == IP_V6 ? AF_INET6 : AF_INET) | UV_UDP_RECVMMSG);
        if (r < 0)
                return r;
        ml->udp.data = ml;
        memberlist_addr_to_sockaddr(&sa, &at);
        r = uv_udp_bind(&ml->udp, (struct sockaddr *)&sa, flags);
        if (r == UV_EADDRNOTAVAIL) {
                memberlist_warn(ml, MEMBERLIST_WARN_ADDRESS,
                        "the memberlist address %s is not on this node, so other speakers cannot reach this one; "
                        "check --ml-bindaddr",
                        ip_format(&at.ip, text));
                memberlist_set_freebind((uv_handle_t *)&ml->udp, at.ip.family);
                r = uv_udp_bind(&ml->udp, (struct sockaddr *)&sa, flags);
        }
        if (r < 0)
                return r;
        (void)uv_recv_buffer_size((uv_handle_t *)&ml->udp, &size); /* best effort; the kernel caps the size */
        return uv_udp_recv_start(&ml->udp, on_alloc, on_recv);
}

static void count_message(void *ctx, const uint8_t *bytes, size_t n)
{
        memberlist_metrics_count_message(ctx, 1, bytes, n);
}

/* Returns an unused random nonce, or nullptr if OpenSSL fails. Nonces are generated in batches, because each
 * call of RAND_bytes() has a high fixed cost. */
static const uint8_t *next_nonce(struct memberlist *ml)
{
        if (ml->n_nonces == 0 && RAND_bytes((uint8_t *)ml->nonces, sizeof(ml->nonces)) == 1)
                ml->n_nonces = ARRAY_LEN(ml->nonces);
        return ml->n_nonces > 0 ? ml->nonces[--ml->n_nonces] : nullptr;
}

void memberlist_udp_send(
        struct memberlist *ml, const struct swim_addr *to, const uint8_t *bytes, size_t n, bool crc)
{
        struct packet_conf layers = memberlist_packet_conf_for(ml, &to->ip);
        const uint8_t *nonce;
        struct sockaddr_storage sa;
        unsigned n_malformed = 0;
        uv_buf_t b;
        int r = -EIO;

        if (ml->closer.closing || to->ip.family != ml->conf.bind.family)
                return;
        if (n > 0 && bytes[0] == MEMBERLIST_MSG_USER)
                /* User messages are small and frequent, so it is not worth the CPU time. */
                layers.compress = false;
        buf_reset(&ml->udp_out);
        nonce = next_nonce(ml);
        if (nonce)
                r = packet_encode(&ml->udp_out, &layers, bytes, n, crc, nonce);
        if (r == 0) {
                memberlist_addr_to_sockaddr(&sa, to);
                b = uv_buf_init(ml->udp_out.p, (unsigned)ml->udp_out.len);
                r = uv_udp_try_send(&ml->udp, &b, 1, (struct sockaddr *)&sa);
        }
        if (r < 0) {
                series_add(ml->metrics.unsent, 1);
                return;
        }
        series_add(ml->metrics.bytes[1][0], (double)ml->udp_out.len);
        packet_for_each_message(bytes, n, count_message, ml, &n_malformed);
}

/* ---- User messages ---- */

/* Builds the message in ml->user_out. */
static void build_user_message(struct memberlist *ml, const uint8_t *bytes, size_t n)
{
        buf_reset(&ml->user_out);
        buf_addc(&ml->user_out, MEMBERLIST_MSG_USER);
        buf_add(&ml->user_out, bytes, n);
}

void memberlist_send_user(struct memberlist *ml, const struct swim_addr *to, const uint8_t *bytes, size_t n)
{
        if (ml->closer.closing || ml->conf.paused)
                return;
        build_user_message(ml, bytes, n);
        memberlist_udp_send(ml, to, (const uint8_t *)ml->user_out.p, ml->user_out.len, false);
}

static bool can_seal(const struct memberlist *ml)
{
        return ml->conf.keys.n > 0 && !ml->conf.paused;
}

static struct packet_conf sealed_layers(struct memberlist *ml)
{
        return (struct packet_conf){ .label = ml->label,
                .keys = &ml->conf.keys,
                .verify_incoming = true,
                .verify_outgoing = true,
                .cipher = &ml->cipher };
}

int memberlist_seal(struct memberlist *ml, const uint8_t *bytes, size_t n, struct buf *out)
{
        const struct packet_conf layers = sealed_layers(ml);
        const uint8_t *nonce;

        if (!can_seal(ml))
                return -ENOKEY;
        build_user_message(ml, bytes, n);
        nonce = next_nonce(ml);
        if (!nonce)
                return -EIO;
        return packet_encode(out, &layers, (const uint8_t *)ml->user_out.p, ml->user_out.len, false, nonce);
}

int memberlist_unseal(struct memberlist *ml, const uint8_t *bytes, size_t n, struct memberlist_bytes *ret)
{
        const struct packet_conf layers = sealed_layers(ml);
        enum packet_drop_reason reason;
        struct memberlist_bytes plain;

        if (!can_seal(ml))
                return -ENOKEY;
        if (packet_decode(&plain, &layers, bytes, n, &ml->unsealed, &reason) < 0 ||
                plain.p[0] != MEMBERLIST_MSG_USER)
                return -EBADMSG;
        *ret = (struct memberlist_bytes){ plain.p + 1, plain.n - 1 };
        return 0;
}
