/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* The state of thread.h. thread.c runs on the control loop, and thread_main.c on the BGP thread.
 *
 * The control loop collects each peer's changes in @staged. A commit merges them into @committed and puts the peer
 * into the inbox. The BGP thread overwrites the peer's @status and puts the peer into the outbox. It also frees a
 * removed peer, unless the removal came after the request to exit. */
#include <sys/queue.h>

#include "speaker/bgp/transport/neighbor.h"
#include "speaker/bgp/transport/thread.h"

struct bgp_peer_changes {
        bool has_settings, is_complete, is_removed;
        struct bgp_settings settings;
        struct bgp_table routes;
};

struct bgp_thread_peer {
        struct bgp_thread *thread;

        /* The control loop's. */
        TAILQ_ENTRY(bgp_thread_peer) peers_link;
        void *ctx;
        struct bgp_peer_changes staged;
        bool is_complete, is_removed;

        /* Guarded by the lock. */
        TAILQ_ENTRY(bgp_thread_peer) inbox_link, outbox_link;
        bool in_inbox, in_outbox;
        struct bgp_peer_changes committed;
        struct bgp_session_status status;

        /* The BGP thread's. */
        TAILQ_ENTRY(bgp_thread_peer) running_link;
        struct bgp_neighbor *neighbor;
};

TAILQ_HEAD(bgp_thread_peers, bgp_thread_peer);

struct bgp_thread {
        char *node;

        /* The control loop's. */
        struct bgp_thread_conf conf;
        struct bgp_thread_peers peers;
        uv_thread_t thread;
        bool is_joined;
        unsigned missed_heartbeats;
        uv_timer_t heartbeat;
        uv_async_t events;
        struct closer closer;

        /* Guarded by the lock. The control loop alone writes @must_exit, so it reads that without the lock. */
        uv_mutex_t lock;
        struct bgp_thread_peers inbox, outbox;
        bool has_woken, must_exit, has_exited;
        enum bgp_stop exit_reason;

        /* The BGP thread's. */
        uv_loop_t loop;
        uv_async_t wake; /* Closed once the thread has seen @must_exit. */
        struct bgp_context context;
        struct bgp_thread_peers running;
};

/* Sets up the BGP thread's part of @t and starts the thread. Returns 0 or -errno. */
int bgp_thread_start(struct bgp_thread *t) MUST_CHECK;
