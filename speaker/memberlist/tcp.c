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

#include "speaker/memberlist/transport_internal.h"

#define LINGER_MS 1000
#define READ_SIZE 65536
#define BACKLOG   128
#define RETRY_MS  100 /* delay before accepting again after running out of memory */
#define SAY_MS    60000 /* minimum time between "partial join" log messages */

enum role { ACCEPTED, DIALLED_PUSH_PULL, DIALLED_PING };

struct gossip_conn {
        uv_tcp_t tcp;
        uv_timer_t timer;
        uv_connect_t connect;
        uv_write_t write;
        uv_shutdown_t shutdown;
        struct gossip *g;
        struct gossip_conn *next, **link;
        enum role role;
        bool join; /* The connection is a join attempt, so its outcome goes to join_done(). */
        bool met; /* the outbound connection was established */
        bool ok; /* the exchange completed */
        unsigned form; /* KEYRING_VARIANT_* flags of the key that encrypted the sent message. */
        bool lingering; /* A complete message was received; further input is discarded. */
        bool closing;
        unsigned n_open;
        struct swim_addr peer;
        uint32_t seq; /* sequence number of an outbound ping */
        struct buf in, out;
        size_t held; /* this connection's share of memberlist.buffered, in bytes */
        struct packet_stream stream;
};

/* ---- Connection lifecycle ---- */

static void on_closed(uv_handle_t *h)
{
        struct gossip_conn *c = h->data;
        struct gossip *g = c->g;

        if (--c->n_open == 0) {
                buf_fini(&c->in);
                buf_fini(&c->out);
                free(c);
        }
        gossip_on_handle_closed(g);
}

static void say_join(struct gossip *g, bool ok)
{
        struct swim_counts n;

        swim_count_all(g->swim, &n);
        series_add(g->stat.joins[ok ? GOSSIP_JOIN_OK : GOSSIP_JOIN_FAILED], 1);
        if (ok)
                log_info("memberlist join successfully", F_STR("component", "Memberlist"),
                        F_STR("op", "memberDiscovery"), F_UINT("number of other nodes", n.alive - 1));
        else if (log_limit_ok(&g->stat.join_limit, uv_now(g->loop), SAY_MS, NULL))
                log_error("partial join", F_STR("component", "Memberlist"), F_STR("op", "memberDiscovery"),
                        F_UINT("joined", g->joins.n - joins_out(&g->joins)), F_UINT("expected", g->joins.n),
                        F_STR("error", "a peer does not take part in the ring; it is tried again"));
}

static void conn_close(struct gossip_conn *c)
{
        struct gossip *g = c->g;

        if (c->closing)
                return;
        c->closing = true;
        *c->link = c->next;
        if (c->next)
                c->next->link = c->link;
        (*(c->role == ACCEPTED ? &g->n_accepted : &g->n_dialled))--;
        g->held -= c->held;
        uv_close((uv_handle_t *)&c->tcp, on_closed);
        uv_close((uv_handle_t *)&c->timer, on_closed);
        if (c->join && !g->closing) {
                joins_done(&g->joins, &c->peer,
                        c->ok            ? JOINS_OK
                                : c->met ? JOINS_IN_VAIN
                                         : JOINS_SILENT,
                        uv_now(g->loop));
                say_join(g, c->ok);
        }
}

void gossip_tcp_close_all(struct gossip *g)
{
        while (g->conns)
                conn_close(g->conns);
}

static void on_deadline(uv_timer_t *t)
{
        struct gossip_conn *c = t->data;
        struct gossip *g = c->g;

        conn_close(c);
        gossip_settle(g);
}

static void set_deadline(struct gossip_conn *c, uint64_t ms)
{
        (void)uv_timer_start(&c->timer, on_deadline, ms, 0); /* fails only for a closing handle */
}

static struct gossip_conn *conn_new(struct gossip *g, enum role role)
{
        struct gossip_conn *c = calloc(1, sizeof(*c));

        if (!c)
                return NULL;
        c->g = g;
        c->role = role;
        c->stream.dialer = role != ACCEPTED;
        (void)uv_tcp_init(g->loop, &c->tcp); /* cannot fail, because no socket is created yet */
        (void)uv_timer_init(g->loop, &c->timer);
        c->tcp.data = c->timer.data = c;
        c->n_open = 2;
        g->n_open += 2;
        c->link = &g->conns;
        c->next = g->conns;
        if (c->next)
                c->next->link = &c->next;
        g->conns = c;
        (*(role == ACCEPTED ? &g->n_accepted : &g->n_dialled))++;
        return c;
}

/* ---- Sending ---- */

static void on_shutdown(uv_shutdown_t *r, int status)
{
        (void)r, (void)status; /* The connection is closed later, on EOF or at the deadline. */
}

static void on_written(uv_write_t *w, int status)
{
        struct gossip_conn *c = container_of(w, struct gossip_conn, write);
        struct gossip *g = c->g;

        if (c->closing)
                return;
        if (status < 0) {
                conn_close(c);
        } else if (c->role == ACCEPTED) {
                c->lingering = true;
                set_deadline(c, LINGER_MS);
                if (uv_shutdown(&c->shutdown, (uv_stream_t *)&c->tcp, on_shutdown) < 0)
                        conn_close(c);
        }
        gossip_settle(g);
}

/* Accounts for @n more bytes buffered for @c. Returns false if that would exceed MEMBERLIST_BUFFERED_MAX. */
static bool hold(struct gossip_conn *c, size_t n)
{
        if (c->g->held + n > GOSSIP_HELD_MAX)
                return false;
        c->g->held += n;
        c->held += n;
        return true;
}

/* Wraps @plain in the packet layers and starts writing it. */
static int say(struct gossip_conn *c, const struct buf *plain)
{
        struct packet_conf layers = gossip_layers(c->g, &c->peer.ip);
        struct gossip *g = c->g;
        uint8_t nonce[PACKET_NONCE_LEN];
        uv_buf_t b;
        int r;

        if (RAND_bytes(nonce, sizeof(nonce)) != 1)
                return -EIO;
        c->form = layers.form;
        r = packet_seal_stream(
                &c->out, &layers, c->role != ACCEPTED, (const uint8_t *)plain->p, plain->len, nonce);
        if (r < 0)
                return r;
        if (!hold(c, c->out.len))
                return -ENOBUFS;
        gossip_stat_message(g, 1, (const uint8_t *)plain->p, plain->len);
        series_add(g->stat.bytes[1][1], (double)c->out.len);
        b = uv_buf_init(c->out.p, (unsigned)c->out.len);
        return uv_write(&c->write, (uv_stream_t *)&c->tcp, &b, 1, on_written);
}

static int say_msg(struct gossip_conn *c, const struct gossip_msg *m)
{
        CLEANUP(buf_fini) struct buf plain = BUF_INIT;
        int r = gossip_msg_put(&plain, m);

        return r < 0 ? r : say(c, &plain);
}

static int say_state(struct gossip_conn *c, bool join)
{
        CLEANUP(buf_fini) struct buf plain = BUF_INIT;
        int r = swim_local_state(c->g->swim, join, &plain);

        return r < 0 ? r : say(c, &plain);
}

/* ---- Receiving ---- */

static int merge(struct gossip_conn *c, struct gossip_bytes state)
{
        char ip[IP_TEXT_MAX];
        int r = swim_merge(c->g->swim, state.p, state.n, uv_now(c->g->loop));

        if (r == -EPROTO)
                gossip_warn(c->g, GOSSIP_WARN_VERSION,
                        "memberlist: the ring that %s is in speaks another protocol version",
                        ip_format(&c->peer.ip, ip));
        return r;
}

/* Handles the request on an inbound connection. A nonzero result means that the connection must be closed. */
static int take_question(struct gossip_conn *c, struct gossip_bytes plain)
{
        struct gossip_reader reader = { plain.p, plain.n, 1 };
        struct gossip_push_pull head;
        struct gossip_msg m;
        int r;

        if (plain.p[0] == GOSSIP_PING) {
                r = gossip_msg_get(&m, plain.p, plain.n);
                if (r < 0)
                        return r;
                if (m.node.n > 0 &&
                        (m.node.n != strlen(c->g->name) || memcmp(m.node.p, c->g->name, m.node.n) != 0))
                        return -ENOENT;
                return say_msg(c, &(struct gossip_msg){ .type = GOSSIP_ACK, .seq = m.seq });
        }
        if (plain.p[0] != GOSSIP_PUSH_PULL)
                return -ENOTSUP; /* This includes user messages, which speakers do not use. */
        if (gossip_push_pull_get(&head, &reader) < 0)
                return -EBADMSG;
        r = say_state(c, head.join); /* send the local state from before the merge */
        (void)merge(c, plain); /* merge() issues its own warning */
        return r;
}

/* Handles the response on an outbound connection. */
static int take_answer(struct gossip_conn *c, struct gossip_bytes plain)
{
        struct gossip_msg m;
        char ip[IP_TEXT_MAX];

        if (plain.p[0] == GOSSIP_PUSH_PULL && c->role == DIALLED_PUSH_PULL)
                return merge(c, plain);
        if (gossip_msg_get(&m, plain.p, plain.n) < 0)
                return -EBADMSG;
        if (m.type == GOSSIP_ERR)
                gossip_warn(c->g, GOSSIP_WARN_PEER, "memberlist: %s refuses: %.*s",
                        ip_format(&c->peer.ip, ip), (int)MIN(m.error.n, 120u),
                        m.error.p ? (const char *)m.error.p : "");
        if (m.type != GOSSIP_ACK || c->role != DIALLED_PING || m.seq != c->seq)
                return -EBADMSG;
        swim_stream_acked(c->g->swim, c->seq, uv_now(c->g->loop));
        return 0;
}

/* Rejects a stream. If @message is set, it is issued as a warning and, on an inbound connection, sent as an
 * error reply. The connection is closed at once if no reply is sent. */
static void refuse(struct gossip_conn *c, const char *words)
{
        struct gossip_msg m = { .type = GOSSIP_ERR };
        char ip[IP_TEXT_MAX];

        series_add(c->g->stat.refused_streams, 1);
        if (words)
                gossip_warn(c->g, GOSSIP_WARN_PEER, "memberlist: a connection with %s is of no use: %s",
                        ip_format(&c->peer.ip, ip), words);
        if (words && c->role == ACCEPTED) {
                m.error = (struct gossip_bytes){ (const uint8_t *)words, strlen(words) };
                if (say_msg(c, &m) == 0)
                        return;
        }
        conn_close(c);
}

/* The peer could not decrypt our request, and its error reply revealed which key variant it uses. Retries the
 * push/pull once with that variant. */
static void dial_again(struct gossip_conn *c)
{
        uint64_t timeout = c->g->conf.tuning.tcp_timeout;
        bool join = c->join;

        c->join = false;
        if (gossip_tcp_push_pull(c->g, &c->peer, join, join ? MAX(timeout / 5, 1u) : timeout) < 0)
                c->join = join;
}

static void look(struct gossip_conn *c)
{
        CLEANUP(buf_fini) struct buf scratch = BUF_INIT;
        struct gossip_bytes plain;
        const char *words = NULL;
        int r = packet_open_stream(
                &plain, &c->g->layers, &c->stream, (const uint8_t *)c->in.p, c->in.len, &scratch, &words);

        if (r == -EAGAIN)
                return;
        c->lingering = true; /* the message is complete, so discard any further input */
        if (r < 0) {
                refuse(c, words);
                return;
        }
        dialect_heard(&c->g->dialect, &c->peer.ip, (unsigned)r);
        gossip_stat_message(c->g, 0, plain.p, plain.n);
        if (c->role == ACCEPTED) {
                set_deadline(c, c->g->conf.tuning.tcp_timeout);
                if (take_question(c, plain) < 0)
                        conn_close(c);
                return;
        }
        if (c->role == DIALLED_PUSH_PULL && plain.p[0] == GOSSIP_ERR && r > 0 && c->form == 0)
                dial_again(c);
        else
                c->ok = take_answer(c, plain) == 0;
        conn_close(c);
}

static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *ret)
{
        struct gossip_conn *c = h->data;

        /* All connections share one read buffer, because each read is consumed before the next starts. */
        (void)suggested;
        *ret = uv_buf_init(c->g->tcp_in, READ_SIZE);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
        struct gossip_conn *c = s->data;
        struct gossip *g = c->g;

        if (c->closing || n == 0)
                return;
        if (n < 0) {
                conn_close(c);
                gossip_settle(g);
                return;
        }
        series_add(g->stat.bytes[0][1], (double)n);
        if (c->lingering)
                return;
        if (c->in.len + (size_t)n > PACKET_STREAM_MAX || !hold(c, (size_t)n)) {
                refuse(c, NULL);
        } else {
                buf_add(&c->in, b->base, (size_t)n);
                if (buf_ok(&c->in))
                        look(c);
                else
                        conn_close(c);
        }
        gossip_settle(g);
}

/* ---- Inbound connections ---- */

static size_t from_same_ip(const struct gossip *g, const struct ip *ip)
{
        size_t n = 0;

        for (const struct gossip_conn *c = g->conns; c; c = c->next)
                n += c->role == ACCEPTED && ip_equal(&c->peer.ip, ip);
        return n;
}

static bool welcome(struct gossip_conn *c)
{
        struct sockaddr_storage sa;
        int len = sizeof(sa);

        return !c->g->conf.quiet && uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&sa, &len) == 0 &&
                gossip_addr_from(&c->peer, (struct sockaddr *)&sa) && c->g->n_accepted <= GOSSIP_CONNS_MAX &&
                from_same_ip(c->g, &c->peer.ip) <= GOSSIP_CONNS_PER_IP;
}

void gossip_tcp_accept(struct gossip *g)
{
        struct gossip_conn *c = conn_new(g, ACCEPTED);

        if (!c) { /* libuv keeps the connection pending until it is accepted, so retry later. */
                g->accept_due_ms = uv_now(g->loop) + RETRY_MS;
                return;
        }
        g->accept_due_ms = 0;
        if (uv_accept((uv_stream_t *)&g->server, (uv_stream_t *)&c->tcp) < 0) {
                conn_close(c);
                return;
        }
        if (!welcome(c)) {
                series_add(g->stat.refused_streams, 1);
                conn_close(c);
                return;
        }
        set_deadline(c, g->conf.tuning.tcp_timeout);
        if (uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read) < 0)
                conn_close(c);
}

static void on_connection(uv_stream_t *s, int status)
{
        struct gossip *g = s->data;

        if (g->closing || status < 0)
                return; /* For example, no file descriptors are left. The peer will retry. */
        gossip_tcp_accept(g);
        gossip_settle(g);
}

int gossip_tcp_open(struct gossip *g)
{
        const struct swim_addr at = { g->conf.bind, g->conf.port };
        struct sockaddr_storage sa;
        int r;

        g->tcp_in = malloc(READ_SIZE);
        if (!g->tcp_in)
                return -ENOMEM;
        r = uv_tcp_init_ex(g->loop, &g->server, at.ip.family == IP_V6 ? AF_INET6 : AF_INET);
        if (r < 0)
                return r;
        g->server.data = g;
        g->n_open++;
        gossip_addr_to(&sa, &at);
        gossip_free_bind((uv_handle_t *)&g->server, at.ip.family);
        r = uv_tcp_bind(&g->server, (struct sockaddr *)&sa, at.ip.family == IP_V6 ? UV_TCP_IPV6ONLY : 0);
        if (r < 0)
                return r;
        return uv_listen((uv_stream_t *)&g->server, BACKLOG, on_connection);
}

/* ---- Outbound connections ---- */

static void on_connected(uv_connect_t *r, int status)
{
        struct gossip_conn *c = container_of(r, struct gossip_conn, connect);
        struct gossip *g = c->g;

        if (c->closing)
                return;
        c->met = status == 0;
        if (status == 0) {
                if (c->role == DIALLED_PUSH_PULL)
                        status = say_state(c, c->join);
                else
                        status = uv_write(&c->write, (uv_stream_t *)&c->tcp,
                                &(uv_buf_t){ .base = c->out.p, .len = c->out.len }, 1, on_written);
        }
        if (status == 0)
                status = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
        if (status < 0)
                conn_close(c);
        gossip_settle(g);
}

static int dial(struct gossip_conn *c, const struct swim_addr *to, uint64_t timeout_ms)
{
        const struct swim_addr from = { c->g->conf.bind, 0 };
        struct sockaddr_storage sa;
        int r;

        c->peer = *to;
        set_deadline(c, timeout_ms);
        gossip_addr_to(&sa, &from);
        r = uv_tcp_bind(&c->tcp, (struct sockaddr *)&sa, 0);
        if (r < 0)
                return r;
        gossip_addr_to(&sa, to);
        return uv_tcp_connect(&c->connect, &c->tcp, (struct sockaddr *)&sa, on_connected);
}

int gossip_tcp_push_pull(struct gossip *g, const struct swim_addr *to, bool join, uint64_t timeout_ms)
{
        struct gossip_conn *c;
        int r;

        if (g->n_dialled >= GOSSIP_CONNS_MAX)
                return -ENOBUFS;
        if (to->ip.family != g->conf.bind.family)
                return -EAFNOSUPPORT;
        c = conn_new(g, DIALLED_PUSH_PULL);
        if (!c)
                return -ENOMEM;
        r = dial(c, to, timeout_ms);
        if (r < 0)
                conn_close(c);
        c->join = r == 0 && join;
        return r;
}

int gossip_tcp_ping(
        struct gossip *g, const struct swim_addr *to, const char *node, uint32_t seq, uint64_t timeout_ms)
{
        CLEANUP(buf_fini) struct buf plain = BUF_INIT;
        struct gossip_msg m = { .type = GOSSIP_PING,
                .seq = seq,
                .node = { (const uint8_t *)node, strlen(node) },
                .source_addr = { g->conf.at.b, g->conf.at.family == IP_V4 ? 4 : 16 },
                .source_port = g->conf.port,
                .source_node = { (const uint8_t *)g->name, strlen(g->name) } };
        struct packet_conf layers = gossip_layers(g, &to->ip);
        uint8_t nonce[PACKET_NONCE_LEN];
        struct gossip_conn *c;
        int r;

        if (g->n_dialled >= GOSSIP_CONNS_MAX)
                return -ENOBUFS;
        if (to->ip.family != g->conf.bind.family)
                return -EAFNOSUPPORT;
        r = gossip_msg_put(&plain, &m);
        if (r < 0 || RAND_bytes(nonce, sizeof(nonce)) != 1)
                return r < 0 ? r : -EIO;
        c = conn_new(g, DIALLED_PING);
        if (!c)
                return -ENOMEM;
        c->seq = seq;
        r = packet_seal_stream(&c->out, &layers, true, (uint8_t *)plain.p, plain.len, nonce);
        if (r == 0)
                r = dial(c, to, timeout_ms);
        if (r < 0) {
                conn_close(c);
                return r;
        }
        gossip_stat_message(g, 1, (uint8_t *)plain.p, plain.len);
        series_add(g->stat.bytes[1][1], (double)c->out.len);
        return 0;
}
