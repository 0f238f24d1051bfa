/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the SWIM state machine to the libuv loop: its timer, its events and the join schedule.
 *
 * Events that the state machine emits during a call are queued and delivered later from the loop, so the
 * event callback may call any function. Every libuv callback ends with memberlist_finish_callback(). */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/rand.h>

#include "common/runtime/timer.h"
#include "speaker/memberlist/crypto.h"
#include "speaker/memberlist/transport_internal.h"

#define EVENTS_AT_ONCE 256 /* events delivered before the loop polls the sockets again */
#define EVENTS_MAX     4096 /* Queue limit. On overflow, the caller is told to re-read all members. */

struct gossip_queued {
        struct gossip_queued *next;
        struct swim_event ev;
        struct swim_member member;
        char bytes[]; /* storage for the member name, the message and the metadata */
};

/* ---- Events ---- */

static void queue_event(void *ctx, const struct swim_event *ev)
{
        struct gossip *g = ctx;
        size_t n_name = ev->member ? strlen(ev->member->name) + 1 : 0;
        size_t n_words = ev->words ? strlen(ev->words) + 1 : 0;
        size_t n_meta = ev->member ? ev->member->n_meta : 0;
        struct gossip_queued *q = NULL;

        if (g->n_events < EVENTS_MAX)
                q = malloc(sizeof(*q) + n_name + n_words + n_meta);
        if (!q) {
                g->events_lost = true;
                return;
        }
        q->next = NULL;
        q->ev = *ev;
        if (n_words > 0)
                q->ev.words = memcpy(q->bytes + n_name, ev->words, n_words);
        if (ev->member) {
                q->member = *ev->member;
                q->member.name = memcpy(q->bytes, ev->member->name, n_name);
                q->member.meta = (uint8_t *)q->bytes + n_name + n_words;
                if (n_meta > 0)
                        memcpy(q->bytes + n_name + n_words, ev->member->meta, n_meta);
                q->ev.member = &q->member;
        }
        *g->events_end = q;
        g->events_end = &q->next;
        g->n_events++;
}

static struct gossip_queued *pop_event(struct gossip *g)
{
        struct gossip_queued *q = g->events;

        if (!q)
                return NULL;
        g->events = q->next;
        g->n_events--;
        if (!g->events)
                g->events_end = &g->events;
        return q;
}

static void tell_events(struct gossip *g)
{
        for (unsigned n = 0; n < EVENTS_AT_ONCE && !g->closing; n++) {
                struct gossip_queued *q = pop_event(g);

                if (!q)
                        break;
                if (q->ev.type == SWIM_CONFLICT && q->ev.words)
                        gossip_warn(g, GOSSIP_WARN_CONFLICT, "memberlist: two of the name %s: %s",
                                q->ev.member->name, q->ev.words);
                if (g->conf.event)
                        /* The callback may close the member; q stays valid. */
                        g->conf.event(g->conf.ctx, &q->ev);
                free(q);
        }
        if (g->events_lost && !g->closing) {
                g->events_lost = false;
                if (g->conf.event)
                        g->conf.event(g->conf.ctx, &(struct swim_event){ .type = SWIM_UPDATE });
        }
}

/* ---- Timer ---- */

static void on_timer(uv_timer_t *t);

static void arm(struct gossip *g)
{
        uint64_t now = uv_now(g->loop), due = swim_deadline(g->swim);

        if (!g->leaving && !g->conf.quiet)
                due = MIN(due, joins_deadline(&g->joins));
        if (g->leaving && !g->told_left)
                due = swim_left(g->swim) ? now : MIN(due, g->leave_due_ms);
        if (g->stat.reg)
                due = MIN(due, g->stat.next_ms);
        if (g->accept_due_ms > 0)
                due = MIN(due, g->accept_due_ms);
        if (g->events || g->events_lost || g->stat.words[0])
                due = now;
        if (due == UINT64_MAX)
                (void)uv_timer_stop(&g->timer);
        else
                timer_at(&g->timer, on_timer, due);
}

/* Completes a leave once the broadcast is done or the timeout has expired. */
static void tell_left(struct gossip *g)
{
        void (*left)(void *ctx) = g->left;

        if (!g->leaving || g->told_left || (uv_now(g->loop) < g->leave_due_ms && !swim_left(g->swim)))
                return;
        g->told_left = true;
        log_info("left memberlist cluster", F_STR("component", "Memberlist"));
        if (left)
                left(g->left_ctx);
}

void gossip_settle(struct gossip *g)
{
        if (!g->closing)
                tell_events(g);
        if (!g->closing)
                gossip_stat_tell(g);
        if (!g->closing)
                tell_left(g);
        if (!g->closing)
                arm(g);
}

struct addresses {
        struct swim_addr *list;
        size_t n;
};

static int by_address(const void *pa, const void *pb)
{
        const struct swim_addr *a = pa, *b = pb;
        int r = ip_cmp(&a->ip, &b->ip);

        return r != 0 ? r : (a->port > b->port) - (a->port < b->port);
}

static bool is_member(void *ctx, const struct swim_addr *at)
{
        struct addresses *a = ctx;

        return a->n > 0 && bsearch(at, a->list, a->n, sizeof(*at), by_address) != NULL;
}

/* Dials the peers that are not members. If memory runs out, they are dialed one second later. */
static void run_joins(struct gossip *g)
{
        uint64_t now = uv_now(g->loop), timeout = MAX(g->conf.tuning.tcp_timeout / 5, 1u);
        struct addresses a = { .n = 0 };
        struct swim_member m;
        struct swim_addr to;

        if (now < joins_deadline(&g->joins) || g->leaving || g->conf.quiet)
                return;
        a.list = calloc(swim_count(g->swim) + 1, sizeof(*a.list));
        if (!a.list) {
                g->joins.look_ms = now + JOINS_LOOK_MS;
                return;
        }
        for (size_t i = 0; swim_at(g->swim, i, &m); i++)
                if (m.self || m.status == SWIM_ALIVE || m.status == SWIM_SUSPECT)
                        a.list[a.n++] = m.at;
        qsort(a.list, a.n, sizeof(*a.list), by_address);
        while (g->n_dialled < GOSSIP_CONNS_MAX && joins_next(&g->joins, is_member, &a, now, &to))
                if (gossip_tcp_push_pull(g, &to, true, timeout) < 0)
                        joins_done(&g->joins, &to, JOINS_SILENT, now);
        if (g->n_dialled >= GOSSIP_CONNS_MAX)
                /* Scan again soon, when some connections have finished. */
                g->joins.look_ms = now + JOINS_LOOK_MS / 10;
        free(a.list);
}

static void on_timer(uv_timer_t *t)
{
        struct gossip *g = t->data;

        if (g->closing)
                return;
        if (uv_now(g->loop) >= swim_deadline(g->swim))
                swim_tick(g->swim, uv_now(g->loop));
        run_joins(g);
        if (g->accept_due_ms > 0 && g->accept_due_ms <= uv_now(g->loop))
                gossip_tcp_accept(g);
        gossip_stat_sync(g);
        gossip_settle(g);
}

/* ---- Callbacks from the SWIM state machine ---- */

static void on_send(void *ctx, const struct swim_addr *to, const uint8_t *bytes, size_t n, bool crc)
{
        gossip_udp_send(ctx, to, bytes, n, crc);
}

static void on_push_pull(void *ctx, const struct swim_addr *to, bool join)
{
        struct gossip *g = ctx;

        if (!g->closing && gossip_tcp_push_pull(g, to, join, g->conf.tuning.tcp_timeout) < 0)
                series_add(g->stat.unsent, 1);
}

static void on_stream_ping(
        void *ctx, const struct swim_addr *to, const char *node, uint32_t seq, uint32_t timeout_ms)
{
        struct gossip *g = ctx;

        if (!g->closing && gossip_tcp_ping(g, to, node, seq, timeout_ms) < 0)
                series_add(g->stat.unsent, 1);
}

/* ---- Lifecycle ---- */

static void destroy(struct gossip *g)
{
        struct gossip_queued *q;

        while ((q = pop_event(g)))
                free(q);
        g->swim = swim_free(g->swim);
        joins_fini(&g->joins);
        buf_fini(&g->scratch);
        buf_fini(&g->udp_out);
        keyring_wipe(&g->conf.keys);
        free(g->udp_in);
        free(g->tcp_in);
        free(g->name);
        free(g->label);
        free(g);
}

void gossip_on_handle_closed(struct gossip *g)
{
        void (*closed)(void *ctx) = g->closed;
        void *ctx = g->closed_ctx;

        if (--g->n_open > 0 || !g->closing)
                return;
        destroy(g);
        if (closed)
                closed(ctx); /* Called last, because the callback may free ctx or stop the loop. */
}

static void on_closed(uv_handle_t *h)
{
        gossip_on_handle_closed(h->data);
}

void gossip_close(struct gossip *g, void (*closed)(void *ctx), void *ctx)
{
        if (g->closing)
                return;
        g->closing = true;
        g->closed = closed;
        g->closed_ctx = ctx;
        uv_close((uv_handle_t *)&g->timer, on_closed);
        if (g->udp.data)
                uv_close((uv_handle_t *)&g->udp, on_closed);
        if (g->server.data)
                uv_close((uv_handle_t *)&g->server, on_closed);
        gossip_tcp_close_all(g);
}

static void freep_gossip(struct gossip **g)
{
        if (*g)
                destroy(*g);
}

struct packet_conf gossip_layers(const struct gossip *g, const struct ip *to)
{
        struct packet_conf c = g->layers;

        c.form = dialect_of(&g->dialect, to);
        return c;
}

static int new_core(struct gossip *g)
{
        uint64_t seed;
        struct swim_conf c = {
                .name = g->name,
                .at = { g->conf.at, g->conf.port },
                .delegate = { g->conf.delegate[0], g->conf.delegate[1], g->conf.delegate[2] },
                .tuning = &g->conf.tuning,
                /* Always reserve room for encryption, because a key may be set at any time. */
                .label_and_crypt_overhead =
                        ENVELOPE_OVERHEAD + (g->label[0] ? 2 + (unsigned)strlen(g->label) : 0),
                .send = on_send,
                .push_pull = on_push_pull,
                .stream_ping = on_stream_ping,
                .event = queue_event,
                .ctx = g,
        };

        if (RAND_bytes((unsigned char *)&seed, sizeof(seed)) != 1)
                return -EIO;
        c.seed = seed;
        joins_init(&g->joins, ~seed);
        return swim_new(&g->swim, &c, uv_now(g->loop));
}

static int check(const struct gossip_conf *c, struct err *e)
{
        static const uint8_t zeros[16];
        const struct ip *at = c->at.family == IP_NONE ? &c->bind : &c->at;

        if (!c->name || !c->name[0])
                return err_set(e, -EINVAL, "memberlist: a name is needed");
        if (at->family == IP_NONE || at->family != c->bind.family || memcmp(at->b, zeros, sizeof(zeros)) == 0)
                return err_set(
                        e, -EINVAL, "memberlist: an address of this node is needed, one that others reach");
        if (c->label && strlen(c->label) > PACKET_LABEL_MAX)
                return err_set(e, -EINVAL, "memberlist: the label is longer than 255 bytes");
        return 0;
}

int gossip_new(struct gossip **ret, uv_loop_t *loop, const struct gossip_conf *conf, struct err *e)
{
        CLEANUP(freep_gossip) struct gossip *g = NULL;
        struct gossip *open;
        int r = check(conf, e);

        if (r < 0)
                return r;
        g = calloc(1, sizeof(*g));
        if (!g)
                return err_set(e, -ENOMEM, "memberlist: no memory");
        g->loop = loop;
        g->conf = *conf;
        g->events_end = &g->events;
        g->name = strdup(conf->name);
        g->label = strdup(conf->label ? conf->label : "");
        if (!g->name || !g->label)
                return err_set(e, -ENOMEM, "memberlist: no memory");
        g->conf.name = g->name;
        g->conf.label = g->label;
        if (g->conf.at.family == IP_NONE)
                g->conf.at = g->conf.bind;
        g->conf.port = conf->port ? conf->port : GOSSIP_PORT;
        g->layers = (struct packet_conf){ g->label, &g->conf.keys, conf->tuning.verify_incoming,
                conf->tuning.verify_outgoing, conf->tuning.compress, 0 };
        r = new_core(g);
        if (r < 0)
                return err_set(e, r, "memberlist: %s", err_name(r));
        gossip_stat_init(g);

        (void)uv_timer_init(loop, &g->timer); /* cannot fail */
        g->timer.data = g;
        g->n_open = 1;
        open = TAKE(g);
        r = gossip_udp_open(open);
        if (r == 0)
                r = gossip_tcp_open(open);
        if (r < 0) {
                char ip[IP_TEXT_MAX];

                (void)err_set(e, r, "memberlist: %s port %u: %s", ip_format(&open->conf.bind, ip),
                        open->conf.port, uv_strerror(r));
                gossip_close(open, NULL, NULL);
                return r;
        }
        arm(open);

        *ret = open;
        return 0;
}

/* ---- Commands ---- */

void gossip_begin(struct gossip *g)
{
        g->conf.quiet = false;
        if (!g->closing)
                arm(g);
}

int gossip_peers(struct gossip *g, const struct swim_addr *peers, size_t n)
{
        CLEANUP(freep) struct swim_addr *list = NULL;
        int r;

        if (n > GOSSIP_PEERS_MAX)
                return -E2BIG;
        list = calloc(n + 1, sizeof(*list));
        if (!list)
                return -ENOMEM;
        for (size_t i = 0; i < n; i++) {
                list[i] = peers[i];
                if (list[i].port == 0)
                        list[i].port = g->conf.port;
        }
        r = joins_set(&g->joins, list, n, uv_now(g->loop));
        if (r == 0 && !g->closing)
                arm(g);
        return r;
}

bool gossip_joined(const struct gossip *g)
{
        return joins_settled(&g->joins);
}

int gossip_set_meta(struct gossip *g, const uint8_t *meta, size_t n)
{
        int r = swim_set_meta(g->swim, meta, n, uv_now(g->loop));

        if (!g->closing)
                arm(g);
        return r;
}

void gossip_tell(struct gossip *g, const char *const *names, size_t n)
{
        swim_tell(g->swim, names, n, uv_now(g->loop));
}

void gossip_sync(struct gossip *g, const char *name)
{
        swim_sync(g->swim, name, uv_now(g->loop));
}

int gossip_watch(struct gossip *g, const struct swim_watch *w)
{
        int r = swim_watch(g->swim, w, uv_now(g->loop));

        if (!g->closing)
                arm(g);
        return r;
}

void gossip_keys(struct gossip *g, const struct keyring *keys)
{
        struct keyring copy = *keys;

        keyring_wipe(&g->conf.keys);
        g->conf.keys = copy;
        keyring_wipe(&copy);
}

void gossip_leave(struct gossip *g, uint32_t timeout_ms, void (*done)(void *ctx), void *ctx)
{
        if (g->closing || g->leaving)
                return;
        log_info("leaving memberlist cluster", F_STR("component", "Memberlist"));
        g->leaving = true;
        g->left = done;
        g->left_ctx = ctx;
        g->leave_due_ms = uv_now(g->loop) + timeout_ms;
        swim_leave(g->swim, uv_now(g->loop));
        arm(g);
}

const struct swim *gossip_swim(const struct gossip *g)
{
        return g->swim;
}
