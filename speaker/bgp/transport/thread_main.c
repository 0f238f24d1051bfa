/* SPDX-License-Identifier: Apache-2.0 */
/* The BGP thread's side of thread.h: applies the control loop's changes, and passes each status back. */
#include <stdlib.h>

#include "common/runtime/worker.h"
#include "speaker/bgp/transport/thread_internal.h"

static void on_status(void *ctx, const struct bgp_session_status *status)
{
        struct bgp_thread_peer *peer = ctx;
        struct bgp_thread *t = peer->thread;

        uv_mutex_lock(&t->lock);
        peer->status = *status;
        if (!peer->in_outbox)
                TAILQ_INSERT_TAIL(&t->outbox, peer, outbox_link);
        peer->in_outbox = true;
        uv_mutex_unlock(&t->lock);
        (void)uv_async_send(&t->events);
}

static void remove_peer(struct bgp_thread *t, struct bgp_thread_peer *peer)
{
        if (peer->neighbor) {
                bgp_neighbor_close(peer->neighbor, BGP_STOP_REMOVED);
                TAILQ_REMOVE(&t->running, peer, running_link);
        }
        uv_mutex_lock(&t->lock);
        if (peer->in_outbox)
                TAILQ_REMOVE(&t->outbox, peer, outbox_link);
        uv_mutex_unlock(&t->lock);
        free(peer);
}

static void apply(struct bgp_thread *t, struct bgp_thread_peer *peer, const struct bgp_peer_changes *changes)
{
        if (changes->is_removed) {
                remove_peer(t, peer);
                return;
        }
        if (!peer->neighbor) {
                peer->neighbor = bgp_neighbor_new(&t->context, &changes->settings, on_status, peer);
                TAILQ_INSERT_TAIL(&t->running, peer, running_link);
        } else if (changes->has_settings) {
                bgp_neighbor_configure(peer->neighbor, &changes->settings);
        }
        bgp_neighbor_change_routes(peer->neighbor, &changes->routes, changes->is_complete);
}

/* BFD closes after the last connection, so that its AdminDown cannot overtake a Cease. */
static void close_bfd(void *object)
{
        struct bgp_context *context = object;

        bfd_close(context->bfd, nullptr, nullptr);
}

static void begin_exit(struct bgp_thread *t)
{
        struct bgp_thread_peer *peer;

        if (!closer_begin(&t->context.closer, nullptr, nullptr))
                return;
        TAILQ_FOREACH (peer, &t->running, running_link)
                bgp_neighbor_close(peer->neighbor, t->exit_reason);
        closer_close_last(&t->context.closer, &t->wake);
}

/* Handles one peer in each turn of the loop, so that timers and sockets are served between large sets of routes. */
static void on_wake(uv_async_t *wake)
{
        struct bgp_thread *t = container_of(wake, struct bgp_thread, wake);
        struct bgp_peer_changes changes = {};
        struct bgp_thread_peer *peer;
        bool must_exit;

        uv_mutex_lock(&t->lock);
        t->has_woken = true;
        must_exit = t->must_exit;
        peer = TAILQ_FIRST(&t->inbox);
        if (peer) {
                TAILQ_REMOVE(&t->inbox, peer, inbox_link);
                peer->in_inbox = false;
                changes = peer->committed;
                peer->committed = (struct bgp_peer_changes){};
        }
        uv_mutex_unlock(&t->lock);

        if (peer) {
                apply(t, peer, &changes);
                bgp_table_fini(&changes.routes);
                (void)uv_async_send(wake);
        } else if (must_exit) {
                begin_exit(t);
        }
}

static void run_and_close_loop(struct bgp_thread *t)
{
        int r;

        (void)uv_run(&t->loop, UV_RUN_DEFAULT); /* Returns when the last handle is closed. */
        r = uv_loop_close(&t->loop);
        assert(r == 0);
}

static void thread_main(void *arg)
{
        struct bgp_thread *t = arg;

        worker_enter("bgp");
        t->context.loop = &t->loop;
        t->context.node = t->node;
        t->context.bfd = bfd_new(&t->loop, rng_next(&t->context.rng));
        closer_init(&t->context.closer, close_bfd, &t->context);
        TAILQ_INIT(&t->running);
        run_and_close_loop(t);

        uv_mutex_lock(&t->lock);
        t->has_exited = true;
        uv_mutex_unlock(&t->lock);
        (void)uv_async_send(&t->events);
}

static int start_with_loop(struct bgp_thread *t)
{
        int r = uv_async_init(&t->loop, &t->wake, on_wake);

        if (r < 0)
                return r;
        r = worker_start(&t->thread, thread_main, t);
        if (r < 0)
                uv_close((uv_handle_t *)&t->wake, nullptr);
        return r;
}

int bgp_thread_start(struct bgp_thread *t)
{
        int r = uv_random(nullptr, nullptr, &t->context.rng, sizeof(t->context.rng), 0, nullptr);

        if (r < 0)
                return r;
        r = uv_loop_init(&t->loop);
        if (r < 0)
                return r;
        r = start_with_loop(t);
        if (r < 0)
                run_and_close_loop(t);
        return r;
}
