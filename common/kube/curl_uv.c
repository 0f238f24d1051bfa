/* SPDX-License-Identifier: Apache-2.0 */
/* Implements curl_uv.h. curl uses two callbacks to request socket polls and a timeout; this
 * file serves them with one uv_poll_t per socket and one timer.
 *
 * Pitfalls:
 * - libuv aborts if a descriptor is closed while being polled, and curl closes descriptors on its own. The
 *   close-socket callback therefore stops the poll first. The descriptor may then be closed immediately, but
 *   the poll handle must stay allocated until libuv's close callback.
 * - curl's timer callback can run inside curl_multi_socket_action(), so that callback only arms the libuv
 *   timer.
 * - curl reads a limited amount in one call, and then asks for a timeout of 0 if more has arrived. That timeout must wait for the
 *   next loop iteration (see timer.h), or nothing else would run until a large list has ended.
 * - curl may request polls while the multi handle is being destroyed. Those requests are ignored.
 *
 * Read batching: with HTTP/2, curl visits every open transfer whenever any transfer receives data, each time
 * with cold CPU caches. Data that arrives in quick succession is therefore read in batches, after a delay
 * that doubles for as long as the burst lasts. If there are several connections, as with HTTP/1.1, each is
 * read in every batch; otherwise a busy connection would starve the others. */
#include "common/kube/curl_uv.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "common/runtime/timer.h"

/* TCP keepalive detects a vanished peer on an idle connection in about 14 s: one probe after 5 s of silence,
 * then two more probes 3 s apart. Unacknowledged data fails the connection after 10 s (TCP user timeout, RFC
 * 5482). On Linux, that timeout also limits the keepalives. */
constexpr int KEEPALIVE_IDLE_S = 5;
constexpr int KEEPALIVE_INTERVAL_S = 3;
constexpr int KEEPALIVE_COUNT = 3;
constexpr int USER_TIMEOUT_MS = 10000;

/* After this long without data, a burst is over and the next data is read immediately. */
constexpr int BATCH_RESET_MS = 50;

struct curl_uv_socket {
        uv_poll_t poll; /* Must finish closing before the struct is freed. */
        struct curl_uv *cu;
        struct curl_uv_socket *next; /* The socket is in cu->socks for as long as curl wants it polled. */
        curl_socket_t fd;
        int events; /* libuv events that curl is waiting for. */
        uint64_t last_read_ms; /* Time at which this socket was last read. */
};

struct curl_uv {
        uv_loop_t *loop;
        CURLM *multi; /* nullptr after curl_uv_reset(), until the next transfer creates a new multi handle. */
        uv_timer_t timer, batch_timer;
        uint32_t max_batch_ms; /* Upper limit for batch_ms; 0 disables read batching. */
        uint32_t batch_ms; /* Current delay between reads. */
        uint64_t last_read_ms; /* Time at which any socket was last read. */
        struct curl_uv_socket *socks; /* List of the sockets being polled, normally very short. */
        bool destroying, broken;
        uint64_t n_connections;
        void (*on_done)(void *ctx, CURL *easy, CURLcode code);
        void *ctx;
        struct closer closer;
};

static void on_poll_closed(uv_handle_t *h)
{
        struct curl_uv_socket *s = h->data;
        struct curl_uv *cu = s->cu;

        free(s);
        closer_unref(&cu->closer);
}

static void sock_close(struct curl_uv_socket *s)
{
        struct curl_uv_socket **at = &s->cu->socks;

        while (*at != s)
                at = &(*at)->next;
        *at = s->next;
        uv_close((uv_handle_t *)&s->poll, on_poll_closed);
}

static void report_finished(struct curl_uv *cu)
{
        CURLMsg *msg;
        int left;

        while ((msg = curl_multi_info_read(cu->multi, &left))) {
                CURL *easy = msg->easy_handle;
                CURLcode code = msg->data.result;

                if (msg->msg != CURLMSG_DONE)
                        continue;
                /* Invalidates @msg. Fails only for a handle that belongs to another multi handle. */
                (void)curl_multi_remove_handle(cu->multi, easy);
                cu->on_done(cu->ctx, easy, code);
        }
}

static void run_socket_action(struct curl_uv *cu, curl_socket_t fd, int events)
{
        int running;

        if (cu->closer.closing || !cu->multi)
                return;
        if (curl_multi_socket_action(cu->multi, fd, events, &running) != CURLM_OK)
                cu->broken = true;
        report_finished(cu);
}

static void on_batch_timer(uv_timer_t *t);
static void on_poll(uv_poll_t *poll, int status, int events);

/* Returns true if reading from @s is postponed until the batch timer fires. */
static bool defer_read(struct curl_uv_socket *s)
{
        struct curl_uv *cu = s->cu;
        uint64_t now = uv_now(cu->loop);
        /* If another connection was read in this millisecond of loop time and this one was not, this
         * connection joins the same batch. */
        bool joins_batch = now == cu->last_read_ms && s->last_read_ms != now;

        if (cu->max_batch_ms == 0)
                return false;
        if (now < cu->last_read_ms + cu->batch_ms && !joins_batch) {
                if (uv_poll_start(&s->poll, s->events & ~UV_READABLE, on_poll) < 0)
                        cu->broken = true;
                timer_at(&cu->batch_timer, on_batch_timer, cu->last_read_ms + cu->batch_ms);
                return true;
        }
        if (!joins_batch)
                cu->batch_ms = now - cu->last_read_ms >= cu->batch_ms + BATCH_RESET_MS
                        ? 1
                        : MIN(2 * cu->batch_ms, cu->max_batch_ms);
        s->last_read_ms = cu->last_read_ms = now;
        return false;
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
        struct curl_uv_socket *s = poll->data;
        int flags = 0;

        if (s->cu->closer.closing || (status == 0 && events == UV_READABLE && defer_read(s)))
                return;
        if (status < 0)
                flags = CURL_CSELECT_ERR;
        if (events & UV_READABLE)
                flags |= CURL_CSELECT_IN;
        if (events & UV_WRITABLE)
                flags |= CURL_CSELECT_OUT;
        /* May close @s, but @s is only freed later, in libuv's close callback. */
        run_socket_action(s->cu, s->fd, flags);
}

static void on_batch_timer(uv_timer_t *t)
{
        struct curl_uv *cu = t->data;

        for (struct curl_uv_socket *s = cu->socks; s; s = s->next)
                if (uv_poll_start(&s->poll, s->events, on_poll) < 0)
                        cu->broken = true;
}

static void on_timer(uv_timer_t *t)
{
        bool is_due_again;

        run_socket_action(t->data, CURL_SOCKET_TIMEOUT, 0);
        is_due_again = uv_is_active((uv_handle_t *)t) && uv_timer_get_due_in(t) == 0;
        if (is_due_again)
                timer_soon(t, on_timer);
}

static int on_curl_timer(CURLM *, long timeout_ms, void *ctx)
{
        struct curl_uv *cu = ctx;

        if (timeout_ms < 0 || cu->closer.closing)
                (void)uv_timer_stop(&cu->timer); /* Cannot fail. */
        else if (uv_timer_start(&cu->timer, on_timer, (uint64_t)timeout_ms, 0) < 0)
                cu->broken = true;
        return 0;
}

static struct curl_uv_socket *sock_open(struct curl_uv *cu, curl_socket_t fd)
{
        struct curl_uv_socket *s = xcalloc(1, sizeof(*s));

        if (uv_poll_init_socket(cu->loop, &s->poll, fd) < 0) {
                free(s);
                return nullptr;
        }
        s->poll.data = s;
        s->cu = cu;
        s->fd = fd;
        s->next = cu->socks;
        cu->socks = s;
        closer_ref(&cu->closer);
        return s;
}

static struct curl_uv_socket *sock_find(const struct curl_uv *cu, curl_socket_t fd)
{
        struct curl_uv_socket *s = cu->socks;

        while (s && s->fd != fd)
                s = s->next;
        return s;
}

static int on_curl_socket(CURL *, curl_socket_t fd, int what, void *ctx, void *)
{
        struct curl_uv *cu = ctx;
        struct curl_uv_socket *s = sock_find(cu, fd);
        int events = 0;

        if (what == CURL_POLL_REMOVE || cu->destroying) {
                if (s)
                        sock_close(s);
                return 0;
        }
        if (what == CURL_POLL_IN || what == CURL_POLL_INOUT)
                events |= UV_READABLE;
        if (what == CURL_POLL_OUT || what == CURL_POLL_INOUT)
                events |= UV_WRITABLE;
        if (!s)
                s = sock_open(cu, fd);
        if (s)
                s->events = events;
        if (!s || uv_poll_start(&s->poll, events, on_poll) < 0)
                /* client.c sees cu->broken through curl_uv_is_broken() and calls curl_uv_reset(). Returning
                 * -1 instead would make curl abort all transfers at once. */
                cu->broken = true;
        return 0;
}

static int on_close_socket(void *ctx, curl_socket_t fd)
{
        struct curl_uv_socket *s = sock_find(ctx, fd);

        if (s)
                sock_close(s);
        return close(fd);
}

/* Enables TCP keepalive and the user timeout. Errors are ignored, because the liveness probe of client.c
 * (GET /livez) also detects a dead peer. */
static int on_sockopt(void *ctx, curl_socket_t fd, curlsocktype purpose)
{
        const int on = 1, idle = KEEPALIVE_IDLE_S, interval = KEEPALIVE_INTERVAL_S, count = KEEPALIVE_COUNT;
        const unsigned user_ms = USER_TIMEOUT_MS;
        struct curl_uv *cu = ctx;

        if (purpose != CURLSOCKTYPE_IPCXN)
                return CURL_SOCKOPT_OK;
        cu->n_connections++;
        (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof(interval));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &user_ms, sizeof(user_ms));
        return CURL_SOCKOPT_OK;
}

static CURLM *multi_new(struct curl_uv *cu)
{
        CURLM *m = curl_multi_init();

        if (!m)
                return nullptr;
#if CURL_AT_LEAST_VERSION(8, 20, 0)
        /* Keeps curl_multi_cleanup() from joining a hanging resolver thread on the event loop. Fails only if an
         * older library is loaded, for which CURLOPT_QUICK_EXIT is enough. */
        (void)curl_multi_setopt(m, CURLMOPT_QUICK_EXIT, 1L);
#endif
        if (curl_multi_setopt(m, CURLMOPT_SOCKETFUNCTION, on_curl_socket) == CURLM_OK &&
                curl_multi_setopt(m, CURLMOPT_SOCKETDATA, cu) == CURLM_OK &&
                curl_multi_setopt(m, CURLMOPT_TIMERFUNCTION, on_curl_timer) == CURLM_OK &&
                curl_multi_setopt(m, CURLMOPT_TIMERDATA, cu) == CURLM_OK &&
                curl_multi_setopt(m, CURLMOPT_PIPELINING, (long)CURLPIPE_MULTIPLEX) == CURLM_OK)
                return m;
        (void)curl_multi_cleanup(m);
        return nullptr;
}

int curl_uv_new(struct curl_uv **ret, uv_loop_t *loop, void (*on_done)(void *ctx, CURL *easy, CURLcode code),
        void *ctx)
{
        struct curl_uv *cu = xcalloc(1, sizeof(*cu));

        cu->loop = loop;
        cu->on_done = on_done;
        cu->ctx = ctx;
        cu->multi = multi_new(cu);
        if (!cu->multi) {
                free(cu);
                return -EIO;
        }
        *ret = cu;
        return 0;
}

static void destroy(void *object)
{
        struct curl_uv *cu = object;

        assert(!cu->socks);
        free(cu);
}

void curl_uv_start(struct curl_uv *cu)
{
        (void)uv_timer_init(cu->loop, &cu->timer); /* Cannot fail. */
        (void)uv_timer_init(cu->loop, &cu->batch_timer);
        cu->timer.data = cu->batch_timer.data = cu;
        closer_init(&cu->closer, destroy, cu);
}

struct curl_uv *curl_uv_free(struct curl_uv *cu)
{
        if (!cu)
                return nullptr;
        assert(!cu->timer.loop); /* After curl_uv_start(), only curl_uv_close() may release @cu. */
        if (cu->multi)
                (void)curl_multi_cleanup(cu->multi); /* Fails only for an invalid handle. */
        free(cu);
        return nullptr;
}

static void multi_destroy(struct curl_uv *cu)
{
        cu->destroying = true;
        if (cu->multi)
                (void)curl_multi_cleanup(cu->multi); /* curl closes its sockets through on_close_socket(). */
        cu->multi = nullptr;
        while (cu->socks)
                sock_close(cu->socks);
        (void)uv_timer_stop(&cu->timer);
        cu->destroying = false;
}

void curl_uv_close(struct curl_uv *cu, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&cu->closer, closed, ctx))
                return;
        multi_destroy(cu);
        closer_close_handle(&cu->closer, &cu->timer);
        closer_close_last(&cu->closer, &cu->batch_timer);
}

void curl_uv_set_read_batching(struct curl_uv *cu, uint32_t ms)
{
        cu->max_batch_ms = ms;
}

bool curl_uv_prepare(struct curl_uv *cu, CURL *easy)
{
        return curl_easy_setopt(easy, CURLOPT_SOCKOPTFUNCTION, on_sockopt) == CURLE_OK &&
                curl_easy_setopt(easy, CURLOPT_SOCKOPTDATA, cu) == CURLE_OK &&
                curl_easy_setopt(easy, CURLOPT_CLOSESOCKETFUNCTION, on_close_socket) == CURLE_OK &&
                curl_easy_setopt(easy, CURLOPT_CLOSESOCKETDATA, cu) == CURLE_OK;
}

int curl_uv_add(struct curl_uv *cu, CURL *easy)
{
        assert(!cu->closer.closing); /* A new multi handle would never be destroyed. */
        if (!cu->multi)
                cu->multi = multi_new(cu);
        if (!cu->multi || curl_multi_add_handle(cu->multi, easy) != CURLM_OK)
                return -EIO;
        return 0;
}

void curl_uv_remove(struct curl_uv *cu, CURL *easy)
{
        if (cu->multi)
                /* Fails only for a handle that is not in the multi handle. */
                (void)curl_multi_remove_handle(cu->multi, easy);
}

void curl_uv_reset(struct curl_uv *cu)
{
        multi_destroy(cu);
        cu->broken = false;
}

bool curl_uv_is_broken(const struct curl_uv *cu)
{
        return cu->broken;
}

uint64_t curl_uv_connections(const struct curl_uv *cu)
{
        return cu->n_connections;
}
