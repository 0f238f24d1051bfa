/* SPDX-License-Identifier: Apache-2.0 */
/* Applies multicast memberships in libuv's thread pool.
 *
 * The worker state in struct mcast belongs to the worker thread while `busy` is set, and to the loop
 * otherwise. A membership list that mcast_sync() receives meanwhile waits in `next`, where a newer list
 * replaces it. */
#include "speaker/layer2/net/mcast.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"

constexpr size_t NO_SOCKET = SIZE_MAX;

struct mcast_entry {
        struct mcast_membership m;
        size_t socket; /* index in mcast.sockets; NO_SOCKET: the join failed */
};

struct mcast_socket {
        int fd;
        unsigned n;
        bool full; /* The kernel rejected a join before MCAST_PER_SOCKET_MAX was reached. */
};

struct mcast {
        uv_loop_t *loop;
        uv_work_t work;
        bool busy, has_next;
        struct mcast_membership *next;
        size_t n_next;
        void (*on_done)(void *ctx, size_t n_failed, int code);
        void *ctx;
        struct closer closer;
        /* Worker state: the fields below belong to the worker thread while busy is set. */
        struct mcast_membership *desired;
        size_t n_desired;
        struct mcast_entry *v; /* current memberships, sorted and unique */
        size_t n;
        struct mcast_socket *sockets;
        size_t n_sockets;
        size_t n_failed;
        int code;
};

static int cmp(const struct mcast_membership *a, const struct mcast_membership *b)
{
        if (a->ifindex != b->ifindex)
                return a->ifindex < b->ifindex ? -1 : 1;
        return ip_cmp(&a->group, &b->group);
}

static int cmp_void(const void *a, const void *b)
{
        return cmp(a, b);
}

static int set_group_option(int fd, int option, const struct mcast_membership *m)
{
        struct ipv6_mreq req = { .ipv6mr_interface = m->ifindex };

        memcpy(&req.ipv6mr_multiaddr, m->group.b, sizeof(m->group.b));
        return setsockopt(fd, IPPROTO_IPV6, option, &req, sizeof(req)) < 0 ? -errno : 0;
}

/* Stores the index of a socket with room for another membership in *ret, creating a socket if needed. */
static int get_free_socket(struct mcast *g, size_t *ret)
{
        int fd;

        for (size_t i = 0; i < g->n_sockets; i++) {
                if (g->sockets[i].n < MCAST_PER_SOCKET_MAX && !g->sockets[i].full) {
                        *ret = i;
                        return 0;
                }
        }

        fd = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        if (fd < 0)
                return -errno;
        g->sockets = xreallocarray(g->sockets, g->n_sockets + 1, sizeof(*g->sockets));
        *ret = g->n_sockets;
        g->sockets[g->n_sockets++] = (struct mcast_socket){ .fd = fd };
        return 0;
}

static int try_join(struct mcast *g, struct mcast_entry *j)
{
        struct mcast_socket *sock;
        size_t at = 0;
        int r = get_free_socket(g, &at);

        if (r < 0)
                return r;
        sock = &g->sockets[at];
        r = set_group_option(sock->fd, IPV6_JOIN_GROUP, &j->m);
        if (r == 0) {
                j->socket = at;
                sock->n++;
        } else if ((r == -ENOBUFS || r == -ENOMEM) && sock->n > 0) {
                sock->full = true; /* optmem_max is smaller than assumed, so try the next socket. */
                return -EAGAIN;
        }
        return r;
}

static void join(struct mcast *g, struct mcast_entry *j)
{
        int r;

        j->socket = NO_SOCKET;
        do {
                r = try_join(g, j);
        } while (r == -EAGAIN); /* This terminates, because an empty socket never returns -EAGAIN. */
        if (r < 0) {
                g->n_failed++;
                g->code = r;
        }
}

static void leave(struct mcast *g, const struct mcast_entry *j)
{
        if (j->socket == NO_SOCKET)
                return;
        assert(j->socket < g->n_sockets && g->sockets[j->socket].n > 0);
        /* This fails only if the interface was deleted, and then the kernel has already dropped the
         * membership. */
        (void)set_group_option(g->sockets[j->socket].fd, IPV6_LEAVE_GROUP, &j->m);
        g->sockets[j->socket].n--;
        g->sockets[j->socket].full = false;
}

/* Joins or rejoins @desired as needed and returns its entry. @old is the existing entry, or nullptr. */
static struct mcast_entry reconcile_membership(
        struct mcast *g, const struct mcast_membership *desired, const struct mcast_entry *old)
{
        struct mcast_entry j = { .m = *desired, .socket = old ? old->socket : NO_SOCKET };

        if (old && old->m.generation != desired->generation) {
                leave(g, old);
                j.socket = NO_SOCKET;
        }
        if (j.socket == NO_SOCKET)
                join(g, &j);
        return j;
}

/* Sorts @v, and drops duplicates (from addresses with the same low 24 bits) and entries beyond
 * MCAST_MEMBERSHIPS_MAX. Returns the new length. */
static size_t sort_and_trim(struct mcast *g, struct mcast_membership *v, size_t n)
{
        size_t out = 0;

        qsort(v, n, sizeof(*v), cmp_void);
        for (size_t i = 0; i < n; i++)
                if (out == 0 || cmp(&v[out - 1], &v[i]) != 0)
                        v[out++] = v[i];
        if (out <= MCAST_MEMBERSHIPS_MAX)
                return out;
        g->n_failed += out - MCAST_MEMBERSHIPS_MAX;
        g->code = -ENOBUFS;
        return MCAST_MEMBERSHIPS_MAX;
}

static void sync_work(uv_work_t *w)
{
        struct mcast *g = container_of(w, struct mcast, work);
        struct mcast_entry *v = xcalloc(g->n_desired + 1, sizeof(*v));
        size_t old = 0;

        g->n_failed = 0;
        g->code = 0;
        g->n_desired = sort_and_trim(g, g->desired, g->n_desired);
        /* Both lists are sorted, so one merge pass compares them. */
        for (size_t i = 0; i < g->n_desired; i++) {
                bool exists;

                while (old < g->n && cmp(&g->v[old].m, &g->desired[i]) < 0)
                        leave(g, &g->v[old++]);
                exists = old < g->n && cmp(&g->v[old].m, &g->desired[i]) == 0;
                v[i] = reconcile_membership(g, &g->desired[i], exists ? &g->v[old++] : nullptr);
        }
        while (old < g->n)
                leave(g, &g->v[old++]);
        free(g->v);
        g->v = v;
        g->n = g->n_desired;
}

static void destroy(void *object)
{
        struct mcast *g = object;

        assert(!g->busy);
        free(g->next);
        free(g->desired);
        free(g->v);
        free(g->sockets);
        free(g);
}

static void close_work(uv_work_t *w)
{
        struct mcast *g = container_of(w, struct mcast, work);

        for (size_t i = 0; i < g->n_sockets; i++)
                (void)close(g->sockets[i].fd); /* closing a socket leaves its groups */
}

static void after_close(uv_work_t *w, int) /* The work is never cancelled. */
{
        closer_unref(&container_of(w, struct mcast, work)->closer);
}

static void start_sync(struct mcast *g);

static void after_sync(uv_work_t *w, int)
{
        struct mcast *g = container_of(w, struct mcast, work);

        assert(g->busy);
        g->busy = false;
        if (g->closer.closing)
                /* fails only if the work callback is nullptr */
                (void)uv_queue_work(g->loop, &g->work, close_work, after_close);
        else if (g->has_next)
                start_sync(g);
        else
                g->on_done(g->ctx, g->n_failed, g->code);
}

static void start_sync(struct mcast *g)
{
        assert(!g->busy && g->has_next && !g->closer.closing);
        free(g->desired);
        g->desired = TAKE(g->next);
        g->n_desired = g->n_next;
        g->has_next = false;
        g->busy = true;
        (void)uv_queue_work(g->loop, &g->work, sync_work, after_sync);
}

struct mcast *mcast_new(uv_loop_t *loop, void (*on_done)(void *ctx, size_t n_failed, int code), void *ctx)
{
        struct mcast *g = xcalloc(1, sizeof(*g));

        closer_init(&g->closer, destroy, g);
        g->loop = loop;
        g->on_done = on_done;
        g->ctx = ctx;
        return g;
}

void mcast_sync(struct mcast *g, struct mcast_membership *v, size_t n)
{
        if (g->closer.closing || (!g->busy && n == 0 && g->n == 0)) {
                /* g->n must not be read while busy, because the worker owns it. */
                free(v);
                return;
        }
        free(g->next);
        g->next = v;
        g->n_next = n;
        g->has_next = true;
        if (!g->busy)
                start_sync(g);
}

void mcast_close(struct mcast *g, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&g->closer, closed, ctx))
                return;
        if (!g->busy)
                (void)uv_queue_work(g->loop, &g->work, close_work, after_close);
}
