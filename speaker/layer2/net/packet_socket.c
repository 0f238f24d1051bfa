/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the packet socket as a state machine:
 *
 *   OPENING (thread pool) -> OPEN -> STOPPING (poll handle closes) -> CLOSING (thread pool)
 *   -> BACKOFF (timer) -> OPENING
 *
 * A failure to open leads directly to BACKOFF. packet_socket_close() may be called in any state. It sets the
 * closing flag, and the step in progress then ends in finish_close() instead of starting the next step. */
#include "speaker/layer2/net/packet_socket.h"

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

#include "common/base/alloc.h"
#include "common/base/err.h"
#include "common/runtime/closer.h"
#include "speaker/layer2/net/eth.h"
#include "speaker/layer2/net/ndp.h"

constexpr int FRAMES_PER_READ = 64; /* frames read before returning to the loop */
constexpr int BATCH_MAX = 32; /* sockets opened or closed in parallel in one batch */
constexpr int THREAD_STACK_SIZE = 256 << 10; /* stack size of each thread in a batch */
/* Maximum reads to discard the frames that arrived before the filter was attached. One is enough except
 * during a flood. */
constexpr int DRAIN_MAX = 16;
/* A socket that needs more recoveries (see try_recover()) than this in one second is reopened. */
constexpr int RECOVERIES_MAX = 5;
constexpr int BACKOFF_MIN_MS = 1000; /* initial delay before a failed socket is retried; doubles each time */
constexpr int BACKOFF_MAX_MS = 30000;
constexpr int SNAP_ARP = 64;
constexpr int SNAP_NDP = NDP_CAPTURE_MAX;

enum packet_socket_state { STATE_OPENING, STATE_OPEN, STATE_STOPPING, STATE_CLOSING, STATE_BACKOFF };

struct packet_socket {
        /* Initialised in states OPEN and STOPPING. This field and the next few are used for every frame. */
        uv_poll_t poll;
        pcap_t *pcap; /* Owned by the thread pool in states OPENING and CLOSING, and by the loop otherwise. */
        int fd; /* pcap's file descriptor; -1 unless OPEN */
        enum packet_socket_state state;
        bool failure_reported;
        /* The interface changed during the open. Owned by the thread pool in state OPENING. */
        bool iface_changed;
        void (*on_frame)(void *ctx, const uint8_t *frame, size_t len, uint64_t at_ns);
        void *ctx;
        void (*on_state)(void *ctx, bool open, const char *error);
        uv_loop_t *loop;
        uv_timer_t timer;
        struct packet_socket_batcher *batcher;
        struct packet_socket *next; /* next socket in the batcher's queue or in a batch */
        char name[IFNAMSIZ];
        char open_name[IFNAMSIZ]; /* copy of name for the thread pool in state OPENING */
        unsigned ifindex;
        enum ip_family family;
        uint32_t buffer_bytes;
        const struct bpf_socket_filter *filter;
        uint64_t backoff_ms;
        uint64_t recovery_window_ms; /* start of the one-second window in which `recoveries` is counted */
        unsigned recoveries, last_drops;
        struct err error; /* The last failure. Owned by the thread pool in state OPENING. */
        struct closer closer;
};

static void start_open(struct packet_socket *ps);
static void start_close(struct packet_socket *ps);
static void start_batches(struct packet_socket_batcher *batcher);

static void finish_close(struct packet_socket *ps)
{
        assert(ps->closer.closing && !ps->pcap && !ps->next);
        closer_close_last(&ps->closer, &ps->timer);
}

static void on_timer(uv_timer_t *t)
{
        struct packet_socket *ps = container_of(t, struct packet_socket, timer);

        if (!ps->closer.closing && ps->state == STATE_BACKOFF)
                start_open(ps);
}

static void schedule_reopen(struct packet_socket *ps)
{
        assert((ps->state == STATE_OPENING || ps->state == STATE_CLOSING) && !ps->pcap);
        ps->state = STATE_BACKOFF;
        (void)uv_timer_start(&ps->timer, on_timer, ps->backoff_ms, 0); /* fails only for a closing handle */
        ps->backoff_ms = MIN(ps->backoff_ms * 2, (uint64_t)BACKOFF_MAX_MS);
}

/* Checks the ifindex that the socket is bound to. libpcap opens by name, and the name may have moved to
 * another interface meanwhile. */
static bool is_bound_to(int fd, unsigned ifindex)
{
        struct sockaddr_ll at;
        socklen_t len = sizeof(at);

        return getsockname(fd, (struct sockaddr *)&at, &len) == 0 && at.sll_ifindex == (int)ifindex;
}

/* Returns true if the interface was removed, taken down or renamed since the open was requested. A netlink
 * notification will follow in that case. */
static bool iface_has_changed(const struct packet_socket *ps, int status)
{
        char name[IF_NAMESIZE];

        return status == PCAP_ERROR_IFACE_NOT_UP || !if_indextoname(ps->ifindex, name) ||
                strcmp(name, ps->open_name) != 0;
}

static const char *activation_error(pcap_t *p, int status)
{
        switch (status) {
        case PCAP_ERROR_PERM_DENIED:
                return "no permission for a packet socket (capability NET_RAW); " PACKET_SOCKET_NET_RAW_FIX;
        case PCAP_ERROR: return pcap_geterr(p);
        default: return pcap_statustostr(status);
        }
}

/* Returns a libpcap status, which is negative on failure. */
static int activate(pcap_t *p, const struct packet_socket *ps)
{
        int status = pcap_set_snaplen(p, ps->family == IP_V4 ? SNAP_ARP : SNAP_NDP);

        status |= pcap_set_promisc(p, 0);
        status |= pcap_set_immediate_mode(p, 1);
        /* libpcap rounds the size down to whole pages, and the kernel rejects an empty ring buffer. */
        status |= pcap_set_buffer_size(p, MAX((int)ps->buffer_bytes, getpagesize()));
        status |= pcap_set_protocol_linux(p, ps->family == IP_V4 ? ETH_TYPE_ARP : ETH_TYPE_IPV6);
        assert(status == 0); /* The setters above fail only after activation. */
        status = pcap_set_tstamp_precision(p, PCAP_TSTAMP_PRECISION_NANO);
        if (status < 0)
                return status;
        return pcap_activate(p);
}

/* Opens one socket; runs in the thread pool. Sets ps->pcap on success and ps->error on failure, and updates
 * ps->iface_changed. */
static void *open_one(void *arg)
{
        struct packet_socket *ps = arg;
        char text[PCAP_ERRBUF_SIZE] = "";
        pcap_t *p = pcap_create(ps->open_name, text);
        int status;

        if (!p) {
                (void)err_set(&ps->error, 0, "%s: %s", ps->open_name, text);
                return nullptr;
        }
        status = activate(p, ps);
        if (status < 0)
                (void)err_set(&ps->error, 0, "%s: %s", ps->open_name, activation_error(p, status));
        else if (pcap_setnonblock(p, 1, text) < 0)
                (void)err_set(&ps->error, 0, "%s: %s", ps->open_name, text);
        else if (pcap_datalink(p) != DLT_EN10MB || !is_bound_to(pcap_fileno(p), ps->ifindex))
                (void)err_set(
                        &ps->error, 0, "%s: the interface is no longer an Ethernet interface", ps->open_name);
        else
                ps->pcap = TAKE(p);
        ps->iface_changed = p && iface_has_changed(ps, status);
        if (p)
                pcap_close(p);
        return nullptr;
}

static void *close_one(void *arg)
{
        struct packet_socket *ps = arg;

        pcap_close(TAKE(ps->pcap));
        return nullptr;
}

/* Runs @operation on all sockets in @list at the same time, using short-lived threads. Runs in the thread
 * pool. */
static void run_in_parallel(struct packet_socket *list, void *(*operation)(void *arg))
{
        pthread_t threads[BATCH_MAX];
        pthread_attr_t attr;
        size_t n = 0;

        (void)pthread_attr_init(&attr); /* this call and the next cannot fail on Linux */
        (void)pthread_attr_setstacksize(&attr, THREAD_STACK_SIZE);
        for (struct packet_socket *ps = list->next; ps; ps = ps->next) {
                if (pthread_create(&threads[n], &attr, operation, ps) == 0)
                        n++;
                else
                        /* No thread is available, so run it here, which is only slower. */
                        (void)operation(ps);
        }
        (void)operation(list);
        while (n > 0)
                (void)pthread_join(threads[--n], nullptr); /* cannot fail: each thread is joined once */
        (void)pthread_attr_destroy(&attr);
}

static void open_work(uv_work_t *w)
{
        run_in_parallel(container_of(w, struct packet_socket_batch, work)->list, open_one);
}

static void close_work(uv_work_t *w)
{
        run_in_parallel(container_of(w, struct packet_socket_batch, work)->list, close_one);
}

static int attach_filter(const struct packet_socket *ps, const struct bpf_socket_filter *f)
{
        struct bpf_socket_filter restricted;
        struct sock_fprog prog;

        bpf_restrict_to_iface(&restricted, f, ps->ifindex);
        prog = (struct sock_fprog){ .len = (unsigned short)restricted.n, .filter = restricted.v };
        return setsockopt(ps->fd, SOL_SOCKET, SO_ATTACH_FILTER, &prog, sizeof(prog)) < 0 ? -errno : 0;
}

static int attach_filter_or_fallback(struct packet_socket *ps)
{
        struct bpf_socket_filter all;
        int e = attach_filter(ps, ps->filter);

        if (e == 0)
                return 0;
        /* The filter is too large for this kernel's optmem_max, so use a short one that accepts more. */
        bpf_build_fallback(&all, ps->family);
        return attach_filter(ps, &all);
}

static void ignore_frame(u_char *, const struct pcap_pkthdr *, const u_char *)
{
}

static void deliver_frame(u_char *user, const struct pcap_pkthdr *h, const u_char *frame)
{
        struct packet_socket *ps = (struct packet_socket *)(void *)user;

        if (!ps->closer.closing) /* With nanosecond precision, tv_usec holds nanoseconds. */
                ps->on_frame(ps->ctx, frame, h->caplen,
                        (uint64_t)h->ts.tv_sec * 1000000000u + (uint64_t)h->ts.tv_usec);
}

static void on_poll_closed(uv_handle_t *h)
{
        struct packet_socket *ps = container_of((uv_poll_t *)h, struct packet_socket, poll);

        start_close(ps);
        if (!ps->closer.closing)
                ps->on_state(ps->ctx, false, nullptr);
}

static void stop_polling(struct packet_socket *ps)
{
        assert(ps->state == STATE_OPEN);
        ps->state = STATE_STOPPING;
        ps->fd = -1;
        uv_close((uv_handle_t *)&ps->poll, on_poll_closed);
}

static void on_readable(uv_poll_t *p, int status, int events);

/* Resumes polling after a socket error. An interface that goes down leaves an error on the socket, which
 * stops both libpcap and libuv. If the socket is still bound, it will deliver again when the interface comes
 * up, and the frames in the ring buffer are still valid. */
static bool try_recover(struct packet_socket *ps)
{
        socklen_t len = sizeof(int);
        int code = 0;

        if (uv_now(ps->loop) - ps->recovery_window_ms >= 1000) {
                ps->recovery_window_ms = uv_now(ps->loop);
                ps->recoveries = 0;
        }
        (void)getsockopt(ps->fd, SOL_SOCKET, SO_ERROR, &code, &len); /* reading SO_ERROR clears the error */
        if (++ps->recoveries > RECOVERIES_MAX || (code != 0 && code != ENETDOWN) ||
                !is_bound_to(ps->fd, ps->ifindex))
                return false;
        return uv_poll_start(&ps->poll, UV_READABLE, on_readable) == 0;
}

static void on_readable(uv_poll_t *p, int status, int)
{
        struct packet_socket *ps = container_of(p, struct packet_socket, poll);

        if (ps->closer.closing)
                return;
        if (status >= 0 && pcap_dispatch(ps->pcap, FRAMES_PER_READ, deliver_frame, (u_char *)ps) >= 0)
                return;
        if (ps->closer.closing || try_recover(ps))
                return;
        stop_polling(ps);
}

static void finish_open(struct packet_socket *ps)
{
        int e = -ENODEV;
        bool expected_failure;

        assert(ps->state == STATE_OPENING);
        if (ps->closer.closing && ps->pcap) {
                start_close(ps);
                return;
        }
        if (ps->closer.closing) {
                finish_close(ps);
                return;
        }
        if (ps->pcap) {
                ps->fd = pcap_fileno(ps->pcap);
                e = attach_filter_or_fallback(ps);
                if (e == 0)
                        e = uv_poll_init(ps->loop, &ps->poll, ps->fd);
                if (e < 0)
                        (void)err_set(&ps->error, 0, "%s: packet socket: %s", ps->name, err_name(e));
        }
        if (e == 0) {
                for (unsigned i = 0; i < DRAIN_MAX && pcap_dispatch(ps->pcap, -1, ignore_frame, nullptr) > 0;
                        i++)
                        continue;
                ps->last_drops = 0;
                ps->state = STATE_OPEN;
                ps->failure_reported = false;
                ps->backoff_ms = BACKOFF_MIN_MS;
                /* fails only for a closing handle */
                (void)uv_poll_start(&ps->poll, UV_READABLE, on_readable);
                ps->on_state(ps->ctx, true, nullptr);
                return;
        }
        ps->fd = -1;
        /* A first failure is expected if the interface changed. A second failure is reported. */
        expected_failure = ps->iface_changed && ps->backoff_ms == BACKOFF_MIN_MS;
        if (ps->pcap)
                start_close(ps);
        else
                schedule_reopen(ps);
        if (!ps->failure_reported && !expected_failure) {
                ps->failure_reported = true;
                ps->on_state(ps->ctx, false, ps->error.text);
        }
}

static struct packet_socket *queue_pop(struct packet_socket **list)
{
        struct packet_socket *ps = *list;

        *list = ps->next;
        ps->next = nullptr;
        return ps;
}

static void queue_push(struct packet_socket **list, struct packet_socket *ps)
{
        assert(!ps->next); /* A socket is in at most one queue or batch. */
        while (*list)
                list = &(*list)->next;
        *list = ps;
}

/* The work is never cancelled, so it has no status to check. */
static void after_open(uv_work_t *w, int)
{
        struct packet_socket_batch *b = container_of(w, struct packet_socket_batch, work);
        struct packet_socket *list = TAKE(b->list);

        start_batches(b->batcher);
        while (list)
                finish_open(queue_pop(&list));
}

static void after_close(uv_work_t *w, int)
{
        struct packet_socket_batch *b = container_of(w, struct packet_socket_batch, work);
        struct packet_socket *list = TAKE(b->list);

        start_batches(b->batcher);
        while (list) {
                struct packet_socket *ps = queue_pop(&list);

                if (ps->closer.closing)
                        finish_close(ps);
                else
                        schedule_reopen(ps);
        }
}

/* Moves as many sockets from @waiting into the batch as BATCH_MAX allows. */
static void fill_batch(
        struct packet_socket_batch *b, struct packet_socket_batcher *batcher, struct packet_socket **waiting)
{
        unsigned n = 0;

        assert(!b->list); /* The batch is idle. */
        b->batcher = batcher;
        while (*waiting && n < BATCH_MAX) {
                struct packet_socket *ps = queue_pop(waiting);

                if (waiting == &batcher->opens && ps->closer.closing) {
                        /* The socket was closed before it was opened. */
                        finish_close(ps);
                        continue;
                }
                memcpy(ps->open_name, ps->name, sizeof(ps->name));
                queue_push(&b->list, ps);
                n++;
        }
}

static void start_batches(struct packet_socket_batcher *batcher)
{
        for (unsigned i = 0; i < PACKET_SOCKET_BATCHES; i++) {
                struct packet_socket_batch *open = &batcher->opening[i], *close = &batcher->closing[i];

                /* uv_queue_work() fails only if the work callback is nullptr. */
                if (!open->list && batcher->opens) {
                        fill_batch(open, batcher, &batcher->opens);
                        if (open->list)
                                (void)uv_queue_work(open->list->loop, &open->work, open_work, after_open);
                }
                if (!close->list && batcher->closes) {
                        fill_batch(close, batcher, &batcher->closes);
                        (void)uv_queue_work(close->list->loop, &close->work, close_work, after_close);
                }
        }
}

static void start_open(struct packet_socket *ps)
{
        assert(!ps->pcap && !ps->closer.closing);
        ps->state = STATE_OPENING;
        queue_push(&ps->batcher->opens, ps);
        start_batches(ps->batcher);
}

static void start_close(struct packet_socket *ps)
{
        assert((ps->state == STATE_OPENING || ps->state == STATE_STOPPING) && ps->pcap);
        ps->state = STATE_CLOSING;
        queue_push(&ps->batcher->closes, ps);
        start_batches(ps->batcher);
}

struct packet_socket *packet_socket_new(uv_loop_t *loop, const struct packet_socket_conf *conf)
{
        struct packet_socket *ps = xcalloc(1, sizeof(*ps));

        closer_init(&ps->closer, free, ps);
        ps->loop = loop;
        ps->batcher = conf->batcher;
        ps->fd = -1;
        /* An interface name always fits into IFNAMSIZ. */
        (void)snprintf(ps->name, sizeof(ps->name), "%s", conf->name);
        ps->ifindex = conf->ifindex;
        ps->family = conf->family;
        ps->buffer_bytes = conf->buffer_bytes;
        ps->filter = conf->filter;
        ps->on_frame = conf->on_frame;
        ps->on_state = conf->on_state;
        ps->ctx = conf->ctx;
        ps->backoff_ms = BACKOFF_MIN_MS;
        (void)uv_timer_init(loop, &ps->timer); /* cannot fail */
        start_open(ps);
        return ps;
}

void packet_socket_close(struct packet_socket *ps, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&ps->closer, closed, ctx))
                return;
        if (ps->state == STATE_OPEN)
                stop_polling(ps);
        else if (ps->state == STATE_BACKOFF)
                finish_close(ps);
}

bool packet_socket_is_forbidden(void)
{
        /* with protocol 0 the socket receives nothing */
        int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);

        if (fd < 0)
                return errno == EPERM || errno == EACCES;
        (void)close(fd);
        return false;
}

void packet_socket_rename(struct packet_socket *ps, const char *name)
{
        (void)snprintf(ps->name, sizeof(ps->name), "%s", name);
}

bool packet_socket_is_open(const struct packet_socket *ps)
{
        return ps->state == STATE_OPEN && !ps->closer.closing;
}

void packet_socket_set_filter(struct packet_socket *ps, const struct bpf_socket_filter *f)
{
        ps->filter = f;
        if (ps->state == STATE_OPEN && !ps->closer.closing && attach_filter_or_fallback(ps) < 0)
                /* Reopen the socket, because the old filter does not match the new addresses. */
                stop_polling(ps);
}

int packet_socket_send(struct packet_socket *ps, const uint8_t *frame, size_t len)
{
        if (ps->state != STATE_OPEN)
                return -ENOTCONN;
        return send(ps->fd, frame, len, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
}

unsigned packet_socket_take_drops(struct packet_socket *ps)
{
        struct pcap_stat now;
        unsigned lost;

        if (ps->state != STATE_OPEN || pcap_stats(ps->pcap, &now) < 0)
                return 0;
        lost = now.ps_drop - ps->last_drops;
        ps->last_drops = now.ps_drop;
        return lost;
}
