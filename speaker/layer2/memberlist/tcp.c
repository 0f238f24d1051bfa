/* SPDX-License-Identifier: Apache-2.0 */
/* The TCP side of the memberlist transport: push/pull and TCP pings.
 *
 * Each connection carries one request and at most one response. The client closes after the response. The
 * server shuts down its sending side and waits briefly for the client to close, because closing with unread
 * data resets the connection and can discard the response. Every connection has a deadline. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/rand.h>

#include "common/base/alloc.h"
#include "speaker/layer2/memberlist/transport_internal.h"

constexpr int LINGER_MS = 1000;
constexpr int READ_SIZE = 65536;
constexpr int BACKLOG = 128;
constexpr int JOIN_LOG_INTERVAL_MS = 60000; /* minimum time between "partial join" log messages */

enum memberlist_conn_role { ROLE_INBOUND, ROLE_OUTBOUND_PUSH_PULL, ROLE_OUTBOUND_PING };

struct memberlist_conn {
        uv_tcp_t tcp;
        uv_timer_t timer;
        uv_connect_t connect;
        uv_write_t write;
        uv_shutdown_t shutdown;
        struct memberlist *ml;
        struct memberlist_conn *next, **link;
        enum memberlist_conn_role role;
        bool join; /* The connection is a join attempt, so its outcome goes to join_done(). */
        bool connected; /* the outbound connection was established */
        bool succeeded; /* the exchange completed */
        unsigned key_variant; /* KEYRING_VARIANT_* flags of the key that encrypted the sent message. */
        bool lingering; /* A complete message was received; further input is discarded. */
        struct closer closer;
        struct swim_addr peer;
        uint32_t seq; /* sequence number of an outbound ping */
        struct buf in, out;
        size_t buffered; /* this connection's share of memberlist.buffered, in bytes */
        struct packet_stream stream;
};

/* ---- Connection lifecycle ---- */

static void destroy(void *object)
{
        struct memberlist_conn *c = object;

        buf_fini(&c->in);
        buf_fini(&c->out);
        free(c);
}

static void report_join(struct memberlist *ml, const struct swim_addr *peer, bool ok)
{
        const bool is_overdue = join_is_overdue(&ml->joins, peer, uv_now(ml->loop));
        char ip[IP_TEXT_MAX];
        struct swim_stats n;

        swim_get_stats(ml->swim, &n);
        series_add(ml->metrics.joins[ok ? MEMBERLIST_JOIN_OK : MEMBERLIST_JOIN_FAILED], 1);
        if (ok)
                log_info("memberlist join successfully", F_STR("component", "Memberlist"),
                        F_STR("op", "memberDiscovery"), F_UINT("number of other nodes", n.alive - 1));
        if (!is_overdue)
                return;
        if (log_limit_ok(&ml->metrics.join_limit, uv_now(ml->loop), JOIN_LOG_INTERVAL_MS, nullptr))
                log_error("partial join", F_STR("component", "Memberlist"), F_STR("op", "memberDiscovery"),
                        F_UINT("joined", ml->joins.n - join_count_missing(&ml->joins)),
                        F_UINT("expected", ml->joins.n), F_STR("peer", ip_format(&peer->ip, ip)),
                        F_STR("error",
                                "another speaker has not answered for a minute, retrying; if it runs, open the memberlist "
                                "port (7946 by default) for TCP and UDP"));
}

static enum join_result join_result_of(const struct memberlist_conn *c)
{
        if (c->succeeded)
                return JOIN_OK;
        return c->connected ? JOIN_EXCHANGE_FAILED : JOIN_UNREACHABLE;
}

static void conn_close(struct memberlist_conn *c)
{
        struct memberlist *ml = c->ml;

        if (!closer_begin(&c->closer, closer_unref, &ml->closer))
                return;
        assert(*c->link == c);
        assert((c->role == ROLE_INBOUND ? ml->n_inbound : ml->n_outbound) > 0);
        assert(ml->buffered >= c->buffered);
        *c->link = c->next;
        if (c->next)
                c->next->link = c->link;
        (*(c->role == ROLE_INBOUND ? &ml->n_inbound : &ml->n_outbound))--;
        ml->buffered -= c->buffered;
        closer_close_handle(&c->closer, &c->tcp);
        closer_close_last(&c->closer, &c->timer);
        if (c->join && !ml->closer.closing) {
                join_done(&ml->joins, &c->peer, join_result_of(c), uv_now(ml->loop));
                report_join(ml, &c->peer, c->succeeded);
        }
}

void memberlist_tcp_close_all(struct memberlist *ml)
{
        while (ml->conns)
                conn_close(ml->conns);
}

static void on_deadline(uv_timer_t *t)
{
        struct memberlist_conn *c = t->data;
        struct memberlist *ml = c->ml;

        conn_close(c);
        memberlist_finish_callback(ml);
}

static void set_deadline(struct memberlist_conn *c, uint64_t ms)
{
        (void)uv_timer_start(&c->timer, on_deadline, ms, 0); /* fails only for a closing handle */
}

static struct memberlist_conn *conn_new(struct memberlist *ml, enum memberlist_conn_role role)
{
        struct memberlist_conn *c = xcalloc(1, sizeof(*c));

        assert(!ml->closer.closing); /* Nothing would close the connection before its deadline. */
        c->ml = ml;
        c->role = role;
        c->stream.outbound = role != ROLE_INBOUND;
        (void)uv_tcp_init(ml->loop, &c->tcp); /* cannot fail, because no socket is created yet */
        (void)uv_timer_init(ml->loop, &c->timer);
        c->tcp.data = c->timer.data = c;
        closer_init(&c->closer, destroy, c);
        closer_ref(&ml->closer); /* Dropped when the connection has closed. */
        c->link = &ml->conns;
        c->next = ml->conns;
        if (c->next)
                c->next->link = &c->next;
        ml->conns = c;
        (*(role == ROLE_INBOUND ? &ml->n_inbound : &ml->n_outbound))++;
        return c;
}

/* ---- Sharing the limits between sources ---- */

struct memberlist_source_load {
        size_t n_conns, buffered;
};

static struct memberlist_source_load inbound_load(const struct memberlist *ml, const struct ip *ip)
{
        struct memberlist_source_load load = {};

        for (const struct memberlist_conn *c = ml->conns; c; c = c->next) {
                const bool is_from_source = c->role == ROLE_INBOUND && ip_equal(&c->peer.ip, ip);

                load.n_conns += is_from_source;
                load.buffered += is_from_source ? c->buffered : 0;
        }
        return load;
}

/* Closes the oldest inbound connection of the source with the most connections or, if @by_bytes, the most buffered
 * bytes. Returns false if no source has more than the peer of @needy. Nothing shows who has the key before a message is
 * complete, so this is what keeps other hosts from using up the limits. */
static bool evict_for(struct memberlist_conn *needy, bool by_bytes)
{
        const struct memberlist_source_load own = inbound_load(needy->ml, &needy->peer.ip);
        size_t most = (by_bytes ? own.buffered : own.n_conns) + 1;
        struct memberlist_conn *victim = nullptr;

        for (struct memberlist_conn *c = needy->ml->conns; c; c = c->next) {
                const struct memberlist_source_load load = inbound_load(c->ml, &c->peer.ip);
                const size_t amount = by_bytes ? load.buffered : load.n_conns;
                const bool is_heaviest = c->role == ROLE_INBOUND && amount >= most;

                if (!is_heaviest)
                        continue;
                most = amount;
                victim = c;
        }
        if (!victim)
                return false;
        series_add(victim->ml->metrics.rejected_streams, 1);
        conn_close(victim);
        return true;
}

/* ---- Sending ---- */

static void on_shutdown(uv_shutdown_t *, int)
{
        /* The connection is closed later, on EOF or at the deadline. */
}

static void on_written(uv_write_t *w, int status)
{
        struct memberlist_conn *c = container_of(w, struct memberlist_conn, write);
        struct memberlist *ml = c->ml;

        if (c->closer.closing)
                return;
        if (status < 0) {
                conn_close(c);
        } else if (c->role == ROLE_INBOUND) {
                c->lingering = true;
                set_deadline(c, LINGER_MS);
                if (uv_shutdown(&c->shutdown, (uv_stream_t *)&c->tcp, on_shutdown) < 0)
                        conn_close(c);
        }
        memberlist_finish_callback(ml);
}

/* Accounts for @n more bytes buffered for @c. Returns false if there is no room within MEMBERLIST_BUFFERED_MAX. */
static bool reserve_buffer(struct memberlist_conn *c, size_t n)
{
        /* conn_close() has already subtracted a closing connection's bytes from memberlist.buffered. */
        assert(!c->closer.closing);
        while (c->ml->buffered + n > MEMBERLIST_BUFFERED_MAX)
                if (!evict_for(c, true))
                        return false;
        c->ml->buffered += n;
        c->buffered += n;
        return true;
}

/* Wraps @plain in the packet layers and starts writing it. */
static int send_plain(struct memberlist_conn *c, const struct buf *plain)
{
        struct packet_conf layers = memberlist_packet_conf_for(c->ml, &c->peer.ip);
        struct memberlist *ml = c->ml;
        uint8_t nonce[PACKET_NONCE_LEN];
        uv_buf_t b;
        int r;

        assert(c->out.len == 0); /* A connection sends one message, and has one write request for it. */
        if (RAND_bytes(nonce, sizeof(nonce)) != 1)
                return -EIO;
        c->key_variant = layers.key_variant;
        r = packet_encode_stream(
                &c->out, &layers, c->role != ROLE_INBOUND, (const uint8_t *)plain->p, plain->len, nonce);
        if (r < 0)
                return r;
        if (!reserve_buffer(c, c->out.len))
                return -ENOBUFS;
        memberlist_metrics_count_message(ml, 1, (const uint8_t *)plain->p, plain->len);
        series_add(ml->metrics.bytes[1][1], (double)c->out.len);
        b = uv_buf_init(c->out.p, (unsigned)c->out.len);
        return uv_write(&c->write, (uv_stream_t *)&c->tcp, &b, 1, on_written);
}

static int send_msg(struct memberlist_conn *c, const struct memberlist_msg *m)
{
        CLEANUP(buf_fini) struct buf plain = {};

        memberlist_msg_encode(&plain, m);
        return send_plain(c, &plain);
}

static int send_local_state(struct memberlist_conn *c, bool join)
{
        CLEANUP(buf_fini) struct buf plain = {};

        swim_local_state(c->ml->swim, join, &plain);
        return send_plain(c, &plain);
}

/* ---- Receiving ---- */

static int merge(struct memberlist_conn *c, struct memberlist_bytes state)
{
        char ip[IP_TEXT_MAX];
        int r = swim_merge(c->ml->swim, state.p, state.n, uv_now(c->ml->loop));

        if (r == -EPROTO)
                memberlist_warn(c->ml, MEMBERLIST_WARN_VERSION,
                        "memberlist: the cluster of %s uses an incompatible protocol version",
                        ip_format(&c->peer.ip, ip));
        return r;
}

/* Handles the request on an inbound connection. A nonzero result means that the connection must be closed. */
static int handle_request(struct memberlist_conn *c, struct memberlist_bytes plain)
{
        struct memberlist_reader reader = { plain.p, plain.n, 1 };
        struct memberlist_push_pull head;
        struct memberlist_msg m;
        int r;

        if (plain.p[0] == MEMBERLIST_MSG_PING) {
                r = memberlist_msg_decode(&m, plain.p, plain.n);
                if (r < 0)
                        return r;
                if (m.node.n > 0 &&
                        (m.node.n != strlen(c->ml->name) || memcmp(m.node.p, c->ml->name, m.node.n) != 0))
                        return -ENOENT;
                return send_msg(c, &(struct memberlist_msg){ .type = MEMBERLIST_MSG_ACK, .seq = m.seq });
        }
        if (plain.p[0] != MEMBERLIST_MSG_PUSH_PULL)
                return -ENOTSUP; /* This includes user messages, which speakers send only in datagrams. */
        if (memberlist_push_pull_decode(&head, &reader) < 0)
                return -EBADMSG;
        r = send_local_state(c, head.join); /* send the local state from before the merge */
        (void)merge(c, plain); /* merge() issues its own warning */
        return r;
}

/* Handles the response on an outbound connection. */
static int handle_response(struct memberlist_conn *c, struct memberlist_bytes plain)
{
        struct memberlist_msg m;
        char ip[IP_TEXT_MAX];

        if (plain.p[0] == MEMBERLIST_MSG_PUSH_PULL && c->role == ROLE_OUTBOUND_PUSH_PULL)
                return merge(c, plain);
        if (memberlist_msg_decode(&m, plain.p, plain.n) < 0)
                return -EBADMSG;
        if (m.type == MEMBERLIST_MSG_ERR)
                memberlist_warn(c->ml, MEMBERLIST_WARN_PEER, "memberlist: %s rejected the request: %.*s",
                        ip_format(&c->peer.ip, ip), (int)MIN(m.error.n, 120u),
                        m.error.p ? (const char *)m.error.p : "");
        if (m.type != MEMBERLIST_MSG_ACK || c->role != ROLE_OUTBOUND_PING || m.seq != c->seq)
                return -EBADMSG;
        swim_stream_acked(c->ml->swim, c->seq, uv_now(c->ml->loop));
        return 0;
}

/* Rejects a stream. If @message is set, it is issued as a warning and, on an inbound connection, sent as an
 * error reply. The connection is closed at once if no reply is sent. */
static void reject_stream(struct memberlist_conn *c, const char *message)
{
        struct memberlist_msg m = { .type = MEMBERLIST_MSG_ERR };
        char ip[IP_TEXT_MAX];

        series_add(c->ml->metrics.rejected_streams, 1);
        if (message)
                memberlist_warn(c->ml, MEMBERLIST_WARN_PEER, "memberlist: rejected a connection with %s: %s",
                        ip_format(&c->peer.ip, ip), message);
        if (message && c->role == ROLE_INBOUND) {
                m.error = (struct memberlist_bytes){ (const uint8_t *)message, strlen(message) };
                if (send_msg(c, &m) == 0)
                        return;
        }
        conn_close(c);
}

/* The peer could not decrypt our request, and its error reply revealed which key variant it uses. Retries the
 * push/pull one time with that variant. */
static void redial_with_peer_key(struct memberlist_conn *c)
{
        uint64_t timeout = c->ml->conf.tuning.tcp_timeout;
        bool join = c->join;

        c->join = false;
        if (memberlist_tcp_push_pull(c->ml, &c->peer, join, join ? MAX(timeout / 5, 1u) : timeout) < 0)
                c->join = join;
}

static void process_input(struct memberlist_conn *c)
{
        CLEANUP(buf_fini) struct buf scratch = {};
        struct memberlist_bytes plain;
        const char *message = nullptr;
        int r = packet_decode_stream(&plain, &c->ml->packet_conf, &c->stream, (const uint8_t *)c->in.p,
                c->in.len, &scratch, &message);

        if (r == -EAGAIN)
                return;
        c->lingering = true; /* the message is complete, so discard any further input */
        if (r < 0) {
                reject_stream(c, message);
                return;
        }
        key_hints_record(&c->ml->key_hints, &c->peer.ip, (unsigned)r);
        memberlist_metrics_count_message(c->ml, 0, plain.p, plain.n);
        if (c->role == ROLE_INBOUND) {
                set_deadline(c, c->ml->conf.tuning.tcp_timeout);
                if (handle_request(c, plain) < 0)
                        conn_close(c);
                return;
        }
        if (c->role == ROLE_OUTBOUND_PUSH_PULL && plain.p[0] == MEMBERLIST_MSG_ERR && r > 0 &&
                c->key_variant == 0)
                redial_with_peer_key(c);
        else
                c->succeeded = handle_response(c, plain) == 0;
        conn_close(c);
}

static void on_alloc(uv_handle_t *h, size_t, uv_buf_t *ret)
{
        struct memberlist_conn *c = h->data;

        /* All connections share one read buffer, because each read is consumed before the next starts. */
        *ret = uv_buf_init(c->ml->tcp_in, READ_SIZE);
}

static bool reserve_input(struct memberlist_conn *c, size_t n)
{
        const bool exceeds_share = c->role == ROLE_INBOUND &&
                inbound_load(c->ml, &c->peer.ip).buffered + n > MEMBERLIST_BUFFERED_PER_IP;

        return !exceeds_share && c->in.len + n <= PACKET_STREAM_MAX && reserve_buffer(c, n);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
        struct memberlist_conn *c = s->data;
        struct memberlist *ml = c->ml;

        if (c->closer.closing || n == 0)
                return;
        if (n < 0) {
                conn_close(c);
                memberlist_finish_callback(ml);
                return;
        }
        series_add(ml->metrics.bytes[0][1], (double)n);
        if (c->lingering)
                return;
        if (!reserve_input(c, (size_t)n)) {
                reject_stream(c, nullptr);
        } else {
                buf_add(&c->in, b->base, (size_t)n);
                process_input(c);
        }
        memberlist_finish_callback(ml);
}

/* ---- Inbound connections ---- */

static bool may_accept(struct memberlist_conn *c)
{
        struct sockaddr_storage sa;
        int len = sizeof(sa);

        return !c->ml->conf.paused && uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&sa, &len) == 0 &&
                memberlist_addr_from_sockaddr(&c->peer, (struct sockaddr *)&sa) &&
                inbound_load(c->ml, &c->peer.ip).n_conns <= MEMBERLIST_CONNS_PER_IP &&
                (c->ml->n_inbound <= MEMBERLIST_CONNS_MAX || evict_for(c, false));
}

static void accept_connection(struct memberlist *ml)
{
        struct memberlist_conn *c = conn_new(ml, ROLE_INBOUND);

        if (uv_accept((uv_stream_t *)&ml->server, (uv_stream_t *)&c->tcp) < 0) {
                conn_close(c);
                return;
        }
        if (!may_accept(c)) {
                series_add(ml->metrics.rejected_streams, 1);
                conn_close(c);
                return;
        }
        set_deadline(c, ml->conf.tuning.tcp_timeout);
        if (uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read) < 0)
                conn_close(c);
}

static void on_connection(uv_stream_t *s, int status)
{
        struct memberlist *ml = s->data;

        if (ml->closer.closing || status < 0)
                /* A negative status means, for example, that no file descriptors are left. The peer will
                 * retry. */
                return;
        accept_connection(ml);
        memberlist_finish_callback(ml);
}

int memberlist_tcp_open(struct memberlist *ml)
{
        const struct swim_addr at = { ml->conf.bind, ml->conf.port };
        struct sockaddr_storage sa;
        int r;

        ml->tcp_in = xmalloc(READ_SIZE);
        r = uv_tcp_init_ex(ml->loop, &ml->server, at.ip.family == IP_V6 ? AF_INET6 : AF_INET);
        if (r < 0)
                return r;
        ml->server.data = ml;
        memberlist_addr_to_sockaddr(&sa, &at);
        memberlist_set_freebind((uv_handle_t *)&ml->server, at.ip.family);
        r = uv_tcp_bind(&ml->server, (struct sockaddr *)&sa, at.ip.family == IP_V6 ? UV_TCP_IPV6ONLY : 0);
        if (r < 0)
                return r;
        return uv_listen((uv_stream_t *)&ml->server, BACKLOG, on_connection);
}

/* ---- Outbound connections ---- */

static void on_connected(uv_connect_t *r, int status)
{
        struct memberlist_conn *c = container_of(r, struct memberlist_conn, connect);
        struct memberlist *ml = c->ml;

        if (c->closer.closing)
                return;
        c->connected = status == 0;
        if (status == 0) {
                join_connected(&ml->joins, &c->peer);
                if (c->role == ROLE_OUTBOUND_PUSH_PULL)
                        status = send_local_state(c, c->join);
                else
                        status = uv_write(&c->write, (uv_stream_t *)&c->tcp,
                                &(uv_buf_t){ .base = c->out.p, .len = c->out.len }, 1, on_written);
        }
        if (status == 0)
                status = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
        if (status < 0)
                conn_close(c);
        memberlist_finish_callback(ml);
}

static int dial(struct memberlist_conn *c, const struct swim_addr *to, uint64_t timeout_ms)
{
        const struct swim_addr from = { c->ml->conf.bind, 0 };
        struct sockaddr_storage sa;
        int r;

        c->peer = *to;
        set_deadline(c, timeout_ms);
        memberlist_addr_to_sockaddr(&sa, &from);
        r = uv_tcp_bind(&c->tcp, (struct sockaddr *)&sa, 0);
        if (r < 0)
                return r;
        memberlist_addr_to_sockaddr(&sa, to);
        return uv_tcp_connect(&c->connect, &c->tcp, (struct sockaddr *)&sa, on_connected);
}

int memberlist_tcp_push_pull(
        struct memberlist *ml, const struct swim_addr *to, bool join, uint64_t timeout_ms)
{
        struct memberlist_conn *c;
        int r;

        if (ml->n_outbound >= MEMBERLIST_CONNS_MAX)
                return -ENOBUFS;
        if (to->ip.family != ml->conf.bind.family)
                return -EAFNOSUPPORT;
        c = conn_new(ml, ROLE_OUTBOUND_PUSH_PULL);
        r = dial(c, to, timeout_ms);
        if (r < 0)
                conn_close(c);
        c->join = r == 0 && join;
        return r;
}

int memberlist_tcp_ping(struct memberlist *ml, const struct swim_addr *to, const char *node, uint32_t seq,
        uint64_t timeout_ms)
{
        CLEANUP(buf_fini) struct buf plain = {};
        struct memberlist_msg m = { .type = MEMBERLIST_MSG_PING,
                .seq = seq,
                .node = { (const uint8_t *)node, strlen(node) },
                .source_addr = { ml->conf.advertise.b, ml->conf.advertise.family == IP_V4 ? 4 : 16 },
                .source_port = ml->conf.port,
                .source_node = { (const uint8_t *)ml->name, strlen(ml->name) } };
        struct packet_conf layers = memberlist_packet_conf_for(ml, &to->ip);
        uint8_t nonce[PACKET_NONCE_LEN];
        struct memberlist_conn *c;
        int r;

        if (ml->n_outbound >= MEMBERLIST_CONNS_MAX)
                return -ENOBUFS;
        if (to->ip.family != ml->conf.bind.family)
                return -EAFNOSUPPORT;
        memberlist_msg_encode(&plain, &m);
        if (RAND_bytes(nonce, sizeof(nonce)) != 1)
                return -EIO;
        c = conn_new(ml, ROLE_OUTBOUND_PING);
        c->seq = seq;
        r = packet_encode_stream(&c->out, &layers, true, (uint8_t *)plain.p, plain.len, nonce);
        if (r == 0)
                r = dial(c, to, timeout_ms);
        if (r < 0) {
                conn_close(c);
                return r;
        }
        memberlist_metrics_count_message(ml, 1, (uint8_t *)plain.p, plain.len);
        series_add(ml->metrics.bytes[1][1], (double)c->out.len);
        return 0;
}
