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

#define EVENTS_PER_BATCH 256 /* events delivered before the loop polls the sockets again */
#define EVENTS_MAX       4096 /* Queue limit. On overflow, the caller is told to re-read all members. */

struct memberlist_queued_event {
        struct memberlist_queued_event *next;
        struct swim_event ev;
        struct swim_member member;
        char bytes[]; /* storage for the member name, the message and the metadata */
};

/* ---- Events ---- */

static void memberlist_queue_event(void *ctx, const struct swim_event *ev)
{
        struct memberlist *ml = ctx;
        size_t n_name = ev->member ? strlen(ev->member->name) + 1 : 0;
        size_t n_message = ev->message ? strlen(ev->message) + 1 : 0;
        size_t n_meta = ev->member ? ev->member->n_meta : 0;
        struct memberlist_queued_event *q = NULL;

        if (ml->n_events < EVENTS_MAX)
                q = malloc(sizeof(*q) + n_name + n_message + n_meta);
        if (!q) {
                ml->events_lost = true;
                return;
        }
        q->next = NULL;
        q->ev = *ev;
        if (n_message > 0)
                q->ev.message = memcpy(q->bytes + n_name, ev->message, n_message);
        if (ev->member) {
                q->member = *ev->member;
                q->member.name = memcpy(q->bytes, ev->member->name, n_name);
                q->member.meta = (uint8_t *)q->bytes + n_name + n_message;
                if (n_meta > 0)
                        memcpy(q->bytes + n_name + n_message, ev->member->meta, n_meta);
                q->ev.member = &q->member;
        }
        *ml->events_end = q;
        ml->events_end = &q->next;
        ml->n_events++;
}

static struct memberlist_queued_event *pop_event(struct memberlist *ml)
{
        struct memberlist_queued_event *q = ml->events;

        if (!q)
                return NULL;
        ml->events = q->next;
        ml->n_events--;
        if (!ml->events)
                ml->events_end = &ml->events;
        return q;
}

static void dispatch_events(struct memberlist *ml)
{
        for (unsigned n = 0; n < EVENTS_PER_BATCH && !ml->closing; n++) {
                struct memberlist_queued_event *q = pop_event(ml);

                if (!q)
                        break;
                if (q->ev.type == SWIM_CONFLICT && q->ev.message)
                        memberlist_warn(ml, MEMBERLIST_WARN_CONFLICT, "memberlist: two of the name %s: %s",
                                q->ev.member->name, q->ev.message);
                if (ml->conf.event)
                        /* The callback may close the member; q stays valid. */
                        ml->conf.event(ml->conf.ctx, &q->ev);
                free(q);
        }
        if (ml->events_lost && !ml->closing) {
                ml->events_lost = false;
                if (ml->conf.event)
                        ml->conf.event(ml->conf.ctx, &(struct swim_event){ .type = SWIM_UPDATE });
        }
}

/* ---- Timer ---- */

static void on_timer(uv_timer_t *t);

static void memberlist_arm_timer(struct memberlist *ml)
{
        uint64_t now = uv_now(ml->loop), due = swim_deadline(ml->swim);

        if (!ml->leaving && !ml->conf.paused)
                due = MIN(due, join_deadline(&ml->joins));
        if (ml->leaving && !ml->leave_finished)
                due = swim_leave_done(ml->swim) ? now : MIN(due, ml->leave_due_ms);
        if (ml->metrics.reg)
                due = MIN(due, ml->metrics.next_sync_ms);
        if (ml->accept_due_ms > 0)
                due = MIN(due, ml->accept_due_ms);
        if (ml->events || ml->events_lost || ml->metrics.pending_warning[0])
                due = now;
        if (due == UINT64_MAX)
                (void)uv_timer_stop(&ml->timer);
        else
                timer_at(&ml->timer, on_timer, due);
}

/* Completes a leave once the broadcast is done or the timeout has expired. */
static void finish_leave(struct memberlist *ml)
{
        void (*left)(void *ctx) = ml->on_left;

        if (!ml->leaving || ml->leave_finished ||
                (uv_now(ml->loop) < ml->leave_due_ms && !swim_leave_done(ml->swim)))
                return;
        ml->leave_finished = true;
        log_info("left memberlist cluster", F_STR("component", "Memberlist"));
        if (left)
                left(ml->on_left_ctx);
}

void memberlist_finish_callback(struct memberlist *ml)
{
        if (!ml->closing)
                dispatch_events(ml);
        if (!ml->closing)
                memberlist_flush_warning(ml);
        if (!ml->closing)
                finish_leave(ml);
        if (!ml->closing)
                memberlist_arm_timer(ml);
}

struct member_addresses {
        struct swim_addr *list;
        size_t n;
};

static int compare_by_address(const void *pa, const void *pb)
{
        const struct swim_addr *a = pa, *b = pb;
        int r = ip_cmp(&a->ip, &b->ip);

        return r != 0 ? r : (a->port > b->port) - (a->port < b->port);
}

static bool is_member(void *ctx, const struct swim_addr *at)
{
        struct member_addresses *a = ctx;

        return a->n > 0 && bsearch(at, a->list, a->n, sizeof(*at), compare_by_address) != NULL;
}

/* Dials the peers that are not members. If memory runs out, they are dialed one second later. */
static void run_joins(struct memberlist *ml)
{
        uint64_t now = uv_now(ml->loop), timeout = MAX(ml->conf.tuning.tcp_timeout / 5, 1u);
        struct member_addresses a = { .n = 0 };
        struct swim_member m;
        struct swim_addr to;

        if (now < join_deadline(&ml->joins) || ml->leaving || ml->conf.paused)
                return;
        a.list = calloc(swim_member_count(ml->swim) + 1, sizeof(*a.list));
        if (!a.list) {
                ml->joins.next_scan_ms = now + JOIN_SCAN_INTERVAL_MS;
                return;
        }
        for (size_t i = 0; swim_member_at(ml->swim, i, &m); i++)
                if (m.self || m.status == SWIM_ALIVE || m.status == SWIM_SUSPECT)
                        a.list[a.n++] = m.addr;
        qsort(a.list, a.n, sizeof(*a.list), compare_by_address);
        while (ml->n_outbound < MEMBERLIST_CONNS_MAX && join_next(&ml->joins, is_member, &a, now, &to))
                if (memberlist_tcp_push_pull(ml, &to, true, timeout) < 0)
                        join_done(&ml->joins, &to, JOIN_UNREACHABLE, now);
        if (ml->n_outbound >= MEMBERLIST_CONNS_MAX)
                /* Scan again soon, when some connections have finished. */
                ml->joins.next_scan_ms = now + JOIN_SCAN_INTERVAL_MS / 10;
        free(a.list);
}

static void on_timer(uv_timer_t *t)
{
        struct memberlist *ml = t->data;

        if (ml->closing)
                return;
        if (uv_now(ml->loop) >= swim_deadline(ml->swim))
                swim_tick(ml->swim, uv_now(ml->loop));
        run_joins(ml);
        if (ml->accept_due_ms > 0 && ml->accept_due_ms <= uv_now(ml->loop))
                memberlist_tcp_accept(ml);
        memberlist_metrics_sync(ml);
        memberlist_finish_callback(ml);
}

/* ---- Callbacks from the SWIM state machine ---- */

static void on_send(void *ctx, const struct swim_addr *to, const uint8_t *bytes, size_t n, bool crc)
{
        memberlist_udp_send(ctx, to, bytes, n, crc);
}

static void on_push_pull(void *ctx, const struct swim_addr *to, bool join)
{
        struct memberlist *ml = ctx;

        if (!ml->closing && memberlist_tcp_push_pull(ml, to, join, ml->conf.tuning.tcp_timeout) < 0)
                series_add(ml->metrics.unsent, 1);
}

static void on_stream_ping(
        void *ctx, const struct swim_addr *to, const char *node, uint32_t seq, uint32_t timeout_ms)
{
        struct memberlist *ml = ctx;

        if (!ml->closing && memberlist_tcp_ping(ml, to, node, seq, timeout_ms) < 0)
                series_add(ml->metrics.unsent, 1);
}

/* ---- Lifecycle ---- */

static void memberlist_destroy(struct memberlist *ml)
{
        struct memberlist_queued_event *q;

        while ((q = pop_event(ml)))
                free(q);
        ml->swim = swim_free(ml->swim);
        join_list_fini(&ml->joins);
        buf_fini(&ml->scratch);
        buf_fini(&ml->udp_out);
        keyring_wipe(&ml->conf.keys);
        free(ml->udp_in);
        free(ml->tcp_in);
        free(ml->name);
        free(ml->label);
        free(ml);
}

void memberlist_on_handle_closed(struct memberlist *ml)
{
        void (*closed)(void *ctx) = ml->closed;
        void *ctx = ml->closed_ctx;

        if (--ml->n_open > 0 || !ml->closing)
                return;
        memberlist_destroy(ml);
        if (closed)
                closed(ctx); /* Called last, because the callback may free ctx or stop the loop. */
}

static void on_closed(uv_handle_t *h)
{
        memberlist_on_handle_closed(h->data);
}

void memberlist_close(struct memberlist *ml, void (*closed)(void *ctx), void *ctx)
{
        if (ml->closing)
                return;
        ml->closing = true;
        ml->closed = closed;
        ml->closed_ctx = ctx;
        uv_close((uv_handle_t *)&ml->timer, on_closed);
        if (ml->udp.data)
                uv_close((uv_handle_t *)&ml->udp, on_closed);
        if (ml->server.data)
                uv_close((uv_handle_t *)&ml->server, on_closed);
        memberlist_tcp_close_all(ml);
}

static void destroyp(struct memberlist **ml)
{
        if (*ml)
                memberlist_destroy(*ml);
}

struct packet_conf memberlist_packet_conf_for(const struct memberlist *ml, const struct ip *to)
{
        struct packet_conf c = ml->packet_conf;

        c.key_variant = key_hints_lookup(&ml->key_hints, to);
        return c;
}

static int create_swim(struct memberlist *ml)
{
        uint64_t seed;
        struct swim_conf c = {
                .name = ml->name,
                .advertise = { ml->conf.advertise, ml->conf.port },
                .delegate_vsn = { ml->conf.delegate_vsn[0], ml->conf.delegate_vsn[1],
                        ml->conf.delegate_vsn[2] },
                .tuning = &ml->conf.tuning,
                /* Always reserve room for encryption, because a key may be set at any time. */
                .label_and_crypt_overhead =
                        MEMBERLIST_CRYPTO_OVERHEAD + (ml->label[0] ? 2 + (unsigned)strlen(ml->label) : 0),
                .send = on_send,
                .push_pull = on_push_pull,
                .stream_ping = on_stream_ping,
                .event = memberlist_queue_event,
                .ctx = ml,
        };

        if (RAND_bytes((unsigned char *)&seed, sizeof(seed)) != 1)
                return -EIO;
        c.seed = seed;
        join_list_init(&ml->joins, ~seed);
        return swim_new(&ml->swim, &c, uv_now(ml->loop));
}

static int validate_conf(const struct memberlist_conf *c, struct err *e)
{
        static const uint8_t zeros[16];
        const struct ip *at = c->advertise.family == IP_NONE ? &c->bind : &c->advertise;

        if (!c->name || !c->name[0])
                return err_set(e, -EINVAL, "memberlist: a name is needed");
        if (at->family == IP_NONE || at->family != c->bind.family || memcmp(at->b, zeros, sizeof(zeros)) == 0)
                return err_set(
                        e, -EINVAL, "memberlist: an address of this node is needed, one that others reach");
        if (c->label && strlen(c->label) > PACKET_LABEL_MAX)
                return err_set(e, -EINVAL, "memberlist: the label is longer than 255 bytes");
        return 0;
}

int memberlist_new(
        struct memberlist **ret, uv_loop_t *loop, const struct memberlist_conf *conf, struct err *e)
{
        CLEANUP(destroyp) struct memberlist *ml = NULL;
        struct memberlist *owned;
        int r = validate_conf(conf, e);

        if (r < 0)
                return r;
        ml = calloc(1, sizeof(*ml));
        if (!ml)
                return err_set(e, -ENOMEM, "memberlist: no memory");
        ml->loop = loop;
        ml->conf = *conf;
        ml->events_end = &ml->events;
        ml->name = strdup(conf->name);
        ml->label = strdup(conf->label ? conf->label : "");
        if (!ml->name || !ml->label)
                return err_set(e, -ENOMEM, "memberlist: no memory");
        ml->conf.name = ml->name;
        ml->conf.label = ml->label;
        if (ml->conf.advertise.family == IP_NONE)
                ml->conf.advertise = ml->conf.bind;
        ml->conf.port = conf->port ? conf->port : MEMBERLIST_PORT;
        ml->packet_conf = (struct packet_conf){ ml->label, &ml->conf.keys, conf->tuning.verify_incoming,
                conf->tuning.verify_outgoing, conf->tuning.compress, 0 };
        r = create_swim(ml);
        if (r < 0)
                return err_set(e, r, "memberlist: %s", err_name(r));
        memberlist_metrics_init(ml);

        (void)uv_timer_init(loop, &ml->timer); /* cannot fail */
        ml->timer.data = ml;
        ml->n_open = 1;
        owned = TAKE(ml);
        r = memberlist_udp_open(owned);
        if (r == 0)
                r = memberlist_tcp_open(owned);
        if (r < 0) {
                char ip[IP_TEXT_MAX];

                (void)err_set(e, r, "memberlist: %s port %u: %s", ip_format(&owned->conf.bind, ip),
                        owned->conf.port, uv_strerror(r));
                memberlist_close(owned, NULL, NULL);
                return r;
        }
        memberlist_arm_timer(owned);

        *ret = owned;
        return 0;
}

/* ---- Commands ---- */

void memberlist_start(struct memberlist *ml)
{
        ml->conf.paused = false;
        if (!ml->closing)
                memberlist_arm_timer(ml);
}

int memberlist_set_peers(struct memberlist *ml, const struct swim_addr *peers, size_t n)
{
        CLEANUP(freep) struct swim_addr *list = NULL;
        int r;

        if (n > MEMBERLIST_PEERS_MAX)
                return -E2BIG;
        list = calloc(n + 1, sizeof(*list));
        if (!list)
                return -ENOMEM;
        for (size_t i = 0; i < n; i++) {
                list[i] = peers[i];
                if (list[i].port == 0)
                        list[i].port = ml->conf.port;
        }
        r = join_set_peers(&ml->joins, list, n, uv_now(ml->loop));
        if (r == 0 && !ml->closing)
                memberlist_arm_timer(ml);
        return r;
}

bool memberlist_initial_join_done(const struct memberlist *ml)
{
        return join_first_pass_done(&ml->joins);
}

int memberlist_set_meta(struct memberlist *ml, const uint8_t *meta, size_t n)
{
        int r = swim_set_meta(ml->swim, meta, n, uv_now(ml->loop));

        if (!ml->closing)
                memberlist_arm_timer(ml);
        return r;
}

void memberlist_send_alive_to(struct memberlist *ml, const char *const *names, size_t n)
{
        swim_send_alive_to(ml->swim, names, n, uv_now(ml->loop));
}

void memberlist_push_pull_with(struct memberlist *ml, const char *name)
{
        swim_push_pull_with(ml->swim, name, uv_now(ml->loop));
}

int memberlist_set_fast_ping(struct memberlist *ml, const struct swim_fast_ping_conf *conf)
{
        int r = swim_fast_ping_set(ml->swim, conf, uv_now(ml->loop));

        if (!ml->closing)
                memberlist_arm_timer(ml);
        return r;
}

void memberlist_set_keys(struct memberlist *ml, const struct keyring *keys)
{
        struct keyring copy = *keys;

        keyring_wipe(&ml->conf.keys);
        ml->conf.keys = copy;
        keyring_wipe(&copy);
}

void memberlist_leave(struct memberlist *ml, uint32_t timeout_ms, void (*done)(void *ctx), void *ctx)
{
        if (ml->closing || ml->leaving)
                return;
        log_info("leaving memberlist cluster", F_STR("component", "Memberlist"));
        ml->leaving = true;
        ml->on_left = done;
        ml->on_left_ctx = ctx;
        ml->leave_due_ms = uv_now(ml->loop) + timeout_ms;
        swim_leave(ml->swim, uv_now(ml->loop));
        memberlist_arm_timer(ml);
}

const struct swim *memberlist_swim(const struct memberlist *ml)
{
        return ml->swim;
}
