/* SPDX-License-Identifier: Apache-2.0 */
/* The control loop's side of thread.h: collects and commits changes, and delivers each status. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/bgp/transport/thread_internal.h"

constexpr int HEARTBEAT_MS = 5000;
constexpr int MISSED_HEARTBEATS_MAX = 6;

/* ---- changes ---- */

struct bgp_thread_peer *bgp_thread_add_peer(
        struct bgp_thread *t, const struct bgp_settings *settings, void *peer_ctx)
{
        struct bgp_thread_peer *peer = xcalloc(1, sizeof(*peer));

        peer->thread = t;
        peer->ctx = peer_ctx;
        TAILQ_INSERT_TAIL(&t->peers, peer, peers_link);
        bgp_thread_update_peer(peer, settings);
        return peer;
}

void bgp_thread_update_peer(struct bgp_thread_peer *peer, const struct bgp_settings *settings)
{
        peer->staged.has_settings = true;
        peer->staged.settings = *settings;
}

void bgp_thread_remove_peer(struct bgp_thread_peer *peer)
{
        peer->is_removed = true;
        peer->staged.is_removed = true;
}

void bgp_thread_set_route(
        struct bgp_thread_peer *peer, const struct ip_prefix *prefix, const struct bgp_attributes *attributes)
{
        struct bgp_table *routes = &peer->staged.routes;

        bgp_table_assign(routes, bgp_table_get(routes, prefix), attributes);
}

void bgp_thread_set_complete(struct bgp_thread_peer *peer)
{
        if (peer->is_complete)
                return;
        peer->is_complete = true;
        peer->staged.is_complete = true;
}

static bool has_changes(const struct bgp_peer_changes *c)
{
        return c->has_settings || c->is_complete || c->is_removed || c->routes.entries.n > 0;
}

static void merge_changes(struct bgp_peer_changes *c, struct bgp_peer_changes *newer)
{
        if (newer->has_settings)
                c->settings = newer->settings;
        c->has_settings |= newer->has_settings;
        c->is_complete |= newer->is_complete;
        c->is_removed |= newer->is_removed;
        bgp_table_merge(&c->routes, &newer->routes);
        *newer = (struct bgp_peer_changes){};
}

static void commit_peer(struct bgp_thread *t, struct bgp_thread_peer *peer)
{
        if (peer->is_removed)
                TAILQ_REMOVE(&t->peers, peer, peers_link);
        uv_mutex_lock(&t->lock);
        merge_changes(&peer->committed, &peer->staged);
        if (!peer->in_inbox)
                TAILQ_INSERT_TAIL(&t->inbox, peer, inbox_link);
        peer->in_inbox = true;
        uv_mutex_unlock(&t->lock);
        (void)uv_async_send(&t->wake);
}

void bgp_thread_commit(struct bgp_thread *t)
{
        if (t->must_exit)
                return;
        for (struct bgp_thread_peer *peer = TAILQ_FIRST(&t->peers), *next; peer; peer = next) {
                next = TAILQ_NEXT(peer, peers_link);
                if (has_changes(&peer->staged))
                        commit_peer(t, peer);
        }
}

/* ---- events ---- */

/* Returns false if the outbox is empty. */
static bool deliver_status(struct bgp_thread *t)
{
        struct bgp_session_status status;
        struct bgp_thread_peer *peer;
        bool is_wanted;

        uv_mutex_lock(&t->lock);
        peer = TAILQ_FIRST(&t->outbox);
        if (!peer) {
                uv_mutex_unlock(&t->lock);
                return false;
        }
        TAILQ_REMOVE(&t->outbox, peer, outbox_link);
        peer->in_outbox = false;
        status = peer->status;
        is_wanted = !peer->is_removed && !t->closer.closing;
        uv_mutex_unlock(&t->lock); /* From here on, the BGP thread may free a removed peer. */
        if (is_wanted)
                t->conf.on_status(t->conf.ctx, peer->ctx, &status);
        return true;
}

static void close_handles(struct bgp_thread *t)
{
        closer_close_handle(&t->closer, &t->events);
        closer_close_last(&t->closer, &t->heartbeat);
}

static void on_events(uv_async_t *events)
{
        struct bgp_thread *t = container_of(events, struct bgp_thread, events);
        bool has_exited;

        if (t->is_joined)
                return;
        while (deliver_status(t))
                continue;
        uv_mutex_lock(&t->lock);
        has_exited = t->has_exited;
        uv_mutex_unlock(&t->lock);
        if (!has_exited)
                return;
        (void)uv_thread_join(&t->thread);
        t->is_joined = true;
        if (t->closer.closing)
                close_handles(t);
        else
                t->conf.on_left(t->conf.ctx);
}

static void on_heartbeat(uv_timer_t *timer)
{
        struct bgp_thread *t = container_of(timer, struct bgp_thread, heartbeat);

        uv_mutex_lock(&t->lock);
        t->missed_heartbeats = t->has_woken ? 0 : t->missed_heartbeats + 1;
        t->has_woken = false;
        uv_mutex_unlock(&t->lock);
        (void)uv_async_send(&t->wake);
}

bool bgp_thread_is_alive(const struct bgp_thread *t)
{
        return t->missed_heartbeats < MISSED_HEARTBEATS_MAX;
}

/* ---- start and exit ---- */

static void destroy(void *object)
{
        struct bgp_thread *t = object;

        for (struct bgp_thread_peer *peer = TAILQ_FIRST(&t->peers), *next; peer; peer = next) {
                next = TAILQ_NEXT(peer, peers_link);
                bgp_table_fini(&peer->staged.routes);
                free(peer);
        }
        uv_mutex_destroy(&t->lock);
        free(t->node);
        free(t);
}

/* Releases @t on failure. */
static int start(struct bgp_thread *t, uv_loop_t *control)
{
        int r = uv_async_init(control, &t->events, on_events);

        if (r < 0) {
                destroy(t);
                return r;
        }
        (void)uv_timer_init(control, &t->heartbeat);
        r = bgp_thread_start(t);
        if (r < 0) {
                t->is_joined = true;
                bgp_thread_close(t, nullptr, nullptr);
                return r;
        }
        (void)uv_timer_start(&t->heartbeat, on_heartbeat, HEARTBEAT_MS, HEARTBEAT_MS);
        return 0;
}

int bgp_thread_new(
        struct bgp_thread **ret, uv_loop_t *control, const struct bgp_thread_conf *conf, struct err *e)
{
        struct bgp_thread *t = xcalloc(1, sizeof(*t));
        int r;

        if (uv_mutex_init(&t->lock) < 0)
                alloc_failed();
        t->conf = *conf;
        t->node = xstrdup(conf->node);
        TAILQ_INIT(&t->peers);
        TAILQ_INIT(&t->inbox);
        TAILQ_INIT(&t->outbox);
        closer_init(&t->closer, destroy, t);
        r = start(t, control);
        if (r < 0)
                return err_set(e, r, "cannot start the BGP thread: %s", err_name(r));
        *ret = t;
        return 0;
}

static void request_exit(struct bgp_thread *t, enum bgp_stop why)
{
        if (t->must_exit)
                return;
        bgp_thread_commit(t);
        (void)uv_timer_stop(&t->heartbeat);
        uv_mutex_lock(&t->lock);
        t->must_exit = true;
        t->exit_reason = why;
        /* The lock keeps the thread from closing the handle during this call. */
        (void)uv_async_send(&t->wake);
        uv_mutex_unlock(&t->lock);
}

void bgp_thread_leave(struct bgp_thread *t, bool being_replaced)
{
        request_exit(t, being_replaced ? BGP_STOP_REPLACED : BGP_STOP_SHUTDOWN);
}

void bgp_thread_close(struct bgp_thread *t, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&t->closer, closed, ctx))
                return;
        if (t->is_joined)
                close_handles(t);
        else
                request_exit(t, BGP_STOP_ABORTED);
}
