/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the packet socket as a state machine:
 *
 *   OPENING (thread pool) -> OPEN -> STOPPING (poll handle closes) -> CLOSING (thread pool)
 *   -> BACKOFF (timer) -> OPENING
 *
 * A failure to open leads directly to BACKOFF. packet_socket_close() may be called in any state. It sets the
 * closing flag, and the step in progress then ends in finish_close() instead of starting the next step. */
#include "speaker/net/packet_socket.h"

#include <errno.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <pcap/pcap.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/err.h"
#include "speaker/net/eth.h"
#include "speaker/net/ndp.h"

#define BATCH      64 /* frames read before returning to the loop */
#define BATCH_MAX  32 /* sockets opened or closed in parallel in one batch */
#define STACK      (256 << 10) /* stack size of each thread in a batch */
#define DRAIN_MAX  16 /* Maximum reads to discard unfiltered frames. One is enough except during a flood. */
#define REVIVALS   5 /* A socket that needs more recoveries than this in one second is reopened. */
#define WAIT_FIRST 1000 /* initial delay before a failed socket is retried; doubles each time */
#define WAIT_MAX   30000
#define SNAP_ARP   64
#define SNAP_NDP   NDP_SEEN_MAX

enum state { OPENING, OPEN, SHUTTING, CLOSING, WAITING };

struct responder {
        /* Initialised in states OPEN and STOPPING. This field and the next few are used for every frame. */
        uv_poll_t poll;
        pcap_t *pcap; /* Owned by the thread pool in states OPENING and CLOSING, and by the loop otherwise. */
        int fd; /* pcap's file descriptor; -1 unless OPEN */
        enum state state;
        bool closing, told;
        /* The interface changed during the open. Owned by the thread pool in state OPENING. */
        bool has_changed;
        void (*on_frame)(void *ctx, const uint8_t *frame, size_t len, uint64_t at_ns);
        void *ctx;
        void (*on_state)(void *ctx, bool open, const char *words);
        uv_loop_t *loop;
        uv_timer_t timer;
        struct responder_gate *gate;
        struct responder *next; /* next socket in the batcher's queue or in a batch */
        char name[IFNAMSIZ];
        char open_name[IFNAMSIZ]; /* copy of name for the thread pool in state OPENING */
        unsigned ifindex;
        enum ip_family family;
        uint32_t ring_bytes;
        const struct filter *filter;
        uint64_t wait_ms;
        uint64_t revived_ms; /* start of the one-second window that recoveries counts in */
        unsigned revivals, lost_seen;
        struct err why; /* The last failure. Owned by the thread pool in state OPENING. */
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static void start_open(struct responder *r);
static void start_close(struct responder *r);
static void pass_gate(struct responder_gate *g);

static void on_timer_closed(uv_handle_t *h)
{
        struct responder *r = container_of((uv_timer_t *)h, struct responder, timer);
        void (*closed)(void *ctx) = r->closed;
        void *ctx = r->closed_ctx;

        free(r);
        closed(ctx);
}

static void finish(struct responder *r)
{
        uv_close((uv_handle_t *)&r->timer, on_timer_closed);
}

static void on_timer(uv_timer_t *t)
{
        struct responder *r = container_of(t, struct responder, timer);

        if (!r->closing && r->state == WAITING)
                start_open(r);
}

static void wait_open(struct responder *r)
{
        r->state = WAITING;
        (void)uv_timer_start(&r->timer, on_timer, r->wait_ms, 0); /* fails only for a closing handle */
        r->wait_ms = MIN(r->wait_ms * 2, (uint64_t)WAIT_MAX);
}

/* Checks the ifindex that the socket is bound to. libpcap opens by name, and the name may have moved to
 * another interface meanwhile. */
static bool bound_right(int fd, unsigned ifindex)
{
        struct sockaddr_ll at;
        socklen_t len = sizeof(at);

        return getsockname(fd, (struct sockaddr *)&at, &len) == 0 && at.sll_ifindex == (int)ifindex;
}

/* Returns true if the interface was removed, taken down or renamed since the open was requested. A netlink
 * notification will follow in that case. */
static bool has_changed(const struct responder *r, int status)
{
        char name[IF_NAMESIZE];

        return status == PCAP_ERROR_IFACE_NOT_UP || !if_indextoname(r->ifindex, name) ||
                strcmp(name, r->open_name) != 0;
}

/* Opens one socket; runs in the thread pool. Sets ps->pcap on success and ps->error on failure, and updates
 * ps->iface_changed. */
static void *open_one(void *responder)
{
        struct responder *r = responder;
        char text[PCAP_ERRBUF_SIZE] = "";
        pcap_t *p = pcap_create(r->open_name, text);
        int status;

        if (!p) {
                (void)err_set(&r->why, 0, "%s: %s", r->open_name, text);
                return NULL;
        }
        /* The setters fail only after activation. */
        (void)pcap_set_snaplen(p, r->family == IP_V4 ? SNAP_ARP : SNAP_NDP);
        (void)pcap_set_promisc(p, 0);
        (void)pcap_set_immediate_mode(p, 1);
        (void)pcap_set_buffer_size(p, (int)r->ring_bytes);
        (void)pcap_set_protocol_linux(p, r->family == IP_V4 ? ETH_ARP : ETH_IPV6);
        (void)pcap_set_tstamp_precision(p, PCAP_TSTAMP_PRECISION_NANO);
        status = pcap_activate(p);
        if (status < 0)
                (void)err_set(&r->why, 0, "%s: %s", r->open_name,
                        status == PCAP_ERROR_PERM_DENIED
                                ? "no permission for a packet socket (capability NET_RAW)"
                                : status == PCAP_ERROR ? pcap_geterr(p)
                                                       : pcap_statustostr(status));
        else if (pcap_setnonblock(p, 1, text) < 0)
                (void)err_set(&r->why, 0, "%s: %s", r->open_name, text);
        else if (pcap_datalink(p) != DLT_EN10MB || !bound_right(pcap_fileno(p), r->ifindex))
                (void)err_set(&r->why, 0, "%s: not the Ethernet interface it was", r->open_name);
        else
                r->pcap = TAKE(p);
        r->has_changed = p && has_changed(r, status);
        if (p)
                pcap_close(p);
        return NULL;
}

static void *close_one(void *responder)
{
        struct responder *r = responder;

        pcap_close(TAKE(r->pcap));
        return NULL;
}

/* Runs @operation on all sockets in @list at the same time, using short-lived threads. Runs in the thread
 * pool. */
static void side_by_side(struct responder *list, void *(*one)(void *responder))
{
        pthread_t threads[BATCH_MAX];
        pthread_attr_t small;
        size_t n = 0;

        (void)pthread_attr_init(&small); /* this call and the next cannot fail on Linux */
        (void)pthread_attr_setstacksize(&small, STACK);
        for (struct responder *r = list->next; r; r = r->next) {
                if (pthread_create(&threads[n], &small, one, r) == 0)
                        n++;
                else
                        (void)one(r); /* No thread is available, so run it here, which is only slower. */
        }
        (void)one(list);
        while (n > 0)
                (void)pthread_join(threads[--n], NULL); /* cannot fail: each thread is joined once */
        (void)pthread_attr_destroy(&small);
}

static void open_work(uv_work_t *w)
{
        side_by_side(container_of(w, struct responder_batch, work)->list, open_one);
}

static void close_work(uv_work_t *w)
{
        side_by_side(container_of(w, struct responder_batch, work)->list, close_one);
}

static int attach(int fd, const struct filter *f)
{
        struct sock_filter v[FILTER_MAX];
        struct sock_fprog prog = { .len = (unsigned short)f->n, .filter = v };

        memcpy(v, f->v, f->n * sizeof(v[0])); /* sock_fprog needs a non-const pointer */
        return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &prog, sizeof(prog)) < 0 ? -errno : 0;
}

static int attach_some(struct responder *r)
{
        struct filter all;
        int e = attach(r->fd, r->filter);

        if (e == 0)
                return 0;
        /* The filter is too large for this kernel's optmem_max, so use a short one that accepts more. */
        filter_all(&all, r->family);
        return attach(r->fd, &all);
}

static void ignore_frame(u_char *user, const struct pcap_pkthdr *h, const u_char *frame)
{
        (void)user;
        (void)h;
        (void)frame;
}

static void take_frame(u_char *user, const struct pcap_pkthdr *h, const u_char *frame)
{
        struct responder *r = (struct responder *)(void *)user;

        if (!r->closing) /* With nanosecond precision, tv_usec holds nanoseconds. */
                r->on_frame(r->ctx, frame, h->caplen,
                        (uint64_t)h->ts.tv_sec * 1000000000u + (uint64_t)h->ts.tv_usec);
}

static void on_poll_closed(uv_handle_t *h)
{
        struct responder *r = container_of((uv_poll_t *)h, struct responder, poll);

        start_close(r);
        if (!r->closing)
                r->on_state(r->ctx, false, NULL);
}

static void shut(struct responder *r)
{
        r->state = SHUTTING;
        r->fd = -1;
        uv_close((uv_handle_t *)&r->poll, on_poll_closed);
}

static void on_readable(uv_poll_t *p, int status, int events);

/* Resumes polling after a socket error. An interface that goes down leaves an error on the socket, which
 * stops both libpcap and libuv. If the socket is still bound, it will deliver again when the interface comes
 * up, and the frames in the ring buffer are still valid. */
static bool revive(struct responder *r)
{
        socklen_t len = sizeof(int);
        int code = 0;

        if (uv_now(r->loop) - r->revived_ms >= 1000) {
                r->revived_ms = uv_now(r->loop);
                r->revivals = 0;
        }
        (void)getsockopt(r->fd, SOL_SOCKET, SO_ERROR, &code, &len); /* reading SO_ERROR clears the error */
        if (++r->revivals > REVIVALS || (code != 0 && code != ENETDOWN) || !bound_right(r->fd, r->ifindex))
                return false;
        return uv_poll_start(&r->poll, UV_READABLE, on_readable) == 0;
}

static void on_readable(uv_poll_t *p, int status, int events)
{
        struct responder *r = container_of(p, struct responder, poll);

        (void)events;
        if (r->closing)
                return;
        if (status >= 0 && pcap_dispatch(r->pcap, BATCH, take_frame, (u_char *)r) >= 0)
                return;
        if (r->closing || revive(r))
                return;
        shut(r);
}

static void opened(struct responder *r)
{
        int e = -ENODEV;
        bool is_news;

        if (r->closing && r->pcap) {
                start_close(r);
                return;
        }
        if (r->closing) {
                finish(r);
                return;
        }
        if (r->pcap) {
                r->fd = pcap_fileno(r->pcap);
                e = attach_some(r);
                if (e == 0)
                        e = uv_poll_init(r->loop, &r->poll, r->fd);
                if (e < 0)
                        (void)err_set(&r->why, 0, "%s: packet socket: %s", r->name, err_name(e));
        }
        if (e == 0) {
                for (unsigned i = 0; i < DRAIN_MAX && pcap_dispatch(r->pcap, -1, ignore_frame, NULL) > 0; i++)
                        continue;
                r->lost_seen = 0;
                r->state = OPEN;
                r->told = false;
                r->wait_ms = WAIT_FIRST;
                (void)uv_poll_start(&r->poll, UV_READABLE, on_readable); /* fails only for a closing handle */
                r->on_state(r->ctx, true, NULL);
                return;
        }
        r->fd = -1;
        /* A first failure is expected if the interface changed. A second failure is reported. */
        is_news = r->has_changed && r->wait_ms == WAIT_FIRST;
        if (r->pcap)
                start_close(r);
        else
                wait_open(r);
        if (!r->told && !is_news) {
                r->told = true;
                r->on_state(r->ctx, false, r->why.text);
        }
}

static struct responder *gate_take(struct responder **list)
{
        struct responder *r = *list;

        *list = r->next;
        r->next = NULL;
        return r;
}

static void gate_put(struct responder **list, struct responder *r)
{
        while (*list)
                list = &(*list)->next;
        *list = r;
}

static void after_open(uv_work_t *w, int status)
{
        struct responder_batch *b = container_of(w, struct responder_batch, work);
        struct responder *list = TAKE(b->list);

        (void)status; /* the work is never cancelled */
        pass_gate(b->gate);
        while (list)
                opened(gate_take(&list));
}

static void after_close(uv_work_t *w, int status)
{
        struct responder_batch *b = container_of(w, struct responder_batch, work);
        struct responder *list = TAKE(b->list);

        (void)status;
        pass_gate(b->gate);
        while (list) {
                struct responder *r = gate_take(&list);

                if (r->closing)
                        finish(r);
                else
                        wait_open(r);
        }
}

/* Moves as many sockets from @waiting into the batch as fit. */
static void fill(struct responder_batch *b, struct responder_gate *g, struct responder **waiting)
{
        unsigned n = 0;

        b->gate = g;
        while (*waiting && n < BATCH_MAX) {
                struct responder *r = gate_take(waiting);

                if (waiting == &g->opens && r->closing) { /* The socket was closed before it was opened. */
                        finish(r);
                        continue;
                }
                memcpy(r->open_name, r->name, sizeof(r->name));
                gate_put(&b->list, r);
                n++;
        }
}

static void pass_gate(struct responder_gate *g)
{
        for (unsigned i = 0; i < RESPONDER_BATCHES; i++) {
                struct responder_batch *open = &g->opening[i], *close = &g->closing[i];

                /* uv_queue_work() fails only if the work callback is NULL. */
                if (!open->list && g->opens) {
                        fill(open, g, &g->opens);
                        if (open->list)
                                (void)uv_queue_work(open->list->loop, &open->work, open_work, after_open);
                }
                if (!close->list && g->closes) {
                        fill(close, g, &g->closes);
                        (void)uv_queue_work(close->list->loop, &close->work, close_work, after_close);
                }
        }
}

static void start_open(struct responder *r)
{
        r->state = OPENING;
        gate_put(&r->gate->opens, r);
        pass_gate(r->gate);
}

static void start_close(struct responder *r)
{
        r->state = CLOSING;
        gate_put(&r->gate->closes, r);
        pass_gate(r->gate);
}

int responder_new(struct responder **ret, uv_loop_t *loop, const struct responder_conf *conf)
{
        struct responder *r = calloc(1, sizeof(*r));

        if (!r)
                return -ENOMEM;
        r->loop = loop;
        r->gate = conf->gate;
        r->fd = -1;
        /* An interface name always fits into IFNAMSIZ. */
        (void)snprintf(r->name, sizeof(r->name), "%s", conf->name);
        r->ifindex = conf->ifindex;
        r->family = conf->family;
        r->ring_bytes = conf->ring_bytes;
        r->filter = conf->filter;
        r->on_frame = conf->on_frame;
        r->on_state = conf->on_state;
        r->ctx = conf->ctx;
        r->wait_ms = WAIT_FIRST;
        (void)uv_timer_init(loop, &r->timer); /* cannot fail */
        start_open(r);
        *ret = r;
        return 0;
}

void responder_close(struct responder *r, void (*closed)(void *ctx), void *ctx)
{
        if (r->closing)
                return;
        r->closing = true;
        r->closed = closed;
        r->closed_ctx = ctx;
        if (r->state == OPEN)
                shut(r);
        else if (r->state == WAITING)
                finish(r);
}

bool responder_is_forbidden(void)
{
        /* with protocol 0 the socket receives nothing */
        int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);

        if (fd < 0)
                return errno == EPERM || errno == EACCES;
        (void)close(fd);
        return false;
}

void responder_rename(struct responder *r, const char *name)
{
        (void)snprintf(r->name, sizeof(r->name), "%s", name);
}

bool responder_is_open(const struct responder *r)
{
        return r->state == OPEN && !r->closing;
}

void responder_filter(struct responder *r, const struct filter *f)
{
        r->filter = f;
        if (r->state == OPEN && !r->closing && attach_some(r) < 0)
                shut(r); /* Reopen the socket, because the old filter does not match the new addresses. */
}

int responder_send(struct responder *r, const uint8_t *frame, size_t len)
{
        if (r->state != OPEN)
                return -ENOTCONN;
        return send(r->fd, frame, len, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
}

unsigned responder_lost(struct responder *r)
{
        struct pcap_stat now;
        unsigned lost;

        if (r->state != OPEN || pcap_stats(r->pcap, &now) < 0)
                return 0;
        lost = now.ps_drop - r->lost_seen;
        r->lost_seen = now.ps_drop;
        return lost;
}
