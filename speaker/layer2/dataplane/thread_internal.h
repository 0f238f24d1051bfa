/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* thread_internal - the state that the two threads share. thread.c runs on the control loop and calls
 * thread_main.c, which runs on the dataplane thread and calls loop.h. No other code may include this
 * header.
 *
 * Desired sets, the exclusion list, peers, Nodes and keys go to the thread through single-slot mailboxes, each an
 * atomically exchanged pointer. Partial desired sets are appended to the set in their mailbox instead of
 * replacing it. Pods go to the thread under the mutex. Events and the latest snapshots of the links, members and node status come back under a mutex
 * that is held only briefly; the queue of warnings is bounded.
 *
 * To close, the control loop sets `stop`. The thread closes its loop, lets it finish, and sets `done`
 * as its last action. The control loop then joins the thread, which returns immediately, and closes its own
 * handles. */
#include <stdatomic.h>

#include "common/runtime/closer.h"
#include "speaker/layer2/dataplane/loop.h"
#include "speaker/layer2/dataplane/thread.h"

/* Maximum number of warnings that wait for the control loop. Further warnings are dropped, which is
 * acceptable because warnings recur. */
constexpr int WARNINGS_MAX = 64;
constexpr int WARNING_LEN_MAX = 192;

struct queued_warning { /* A warning on its way to the control loop. */
        char message[WARNING_LEN_MAX];
};

struct dataplane_peer_list {
        size_t n, n_starting;
        struct ip ips[];
};

struct dataplane_outbox { /* A growable array of items on their way to the control loop. */
        void *v;
        size_t n, cap;
};

struct queued_failover_event { /* A failover event, with a copy of the node name that the event points to. */
        struct failover_event ev;
        char node[254];
};

struct queued_pod { /* A request for the speaker Pod of a node, or the result. */
        char node[254];
        struct failover_pod pod;
};

/* Maximum number of requests, and of results, that wait. Further ones are dropped, because failover asks again. */
constexpr int QUEUED_PODS_MAX = 256;

/* The events other than warnings that wait for the control loop. A snapshot replaces the previous one. */
struct dataplane_event_batch {
        struct dataplane_link_list *links;
        struct dataplane_member *members;
        size_t n_members;
        struct dataplane_node_status *node_status;
        /* Arrays of struct dataplane_probe_result and of struct queued_failover_event. */
        struct dataplane_outbox probe_results, failover_events;
        struct dataplane_outbox pod_requests; /* An array of struct queued_pod. */
        bool check_api, has_left;
};

struct dataplane {
        /* Fields used only by the control loop. */
        struct dataplane_conf conf;
        uv_thread_t control_thread; /* The thread that called dataplane_new(). */
        char *exclude_file; /* A copy of the path, or nullptr. */
        uv_async_t events;
        uv_fs_poll_t exclude_poll;
        uv_timer_t heartbeat;
        unsigned missed; /* Number of consecutive missed heartbeats. */
        struct closer closer;
        /* Fields used only by the dataplane thread. */
        uv_loop_t uv;
        uv_thread_t thread;
        uv_async_t wake;
        bool has_events; /* The `events` handle is initialized. Set before the thread starts its loop. */
        struct dataplane_loop *loop;
        bool stopping;
        /* Fields shared by both threads. */
        _Atomic(struct desired *) next_desired;
        _Atomic(struct exclude *) next_exclude;
        _Atomic(struct dataplane_peer_list *) next_peers;
        _Atomic(struct node_macs_table *) next_nodes;
        _Atomic(struct keyring *) next_keys;
        atomic_bool stop, leave, join;
        atomic_bool has_successor; /* Set before `leave`. */
        atomic_int api_result; /* 1: the API server is reachable; -1: it is not; 0: no new result. */
        atomic_bool alive; /* The thread has woken up since the last heartbeat. */
        uv_mutex_t lock; /* Protects all fields below. */
        struct queued_warning warnings[WARNINGS_MAX];
        unsigned head, n;
        struct dataplane_event_batch pending;
        struct dataplane_outbox pods; /* An array of struct queued_pod, on its way to the thread. */
        bool done;
};

static inline bool dataplane_on_control_thread(const struct dataplane *dp)
{
        uv_thread_t self = uv_thread_self();

        return uv_thread_equal(&self, &dp->control_thread);
}

/* ---- thread_main.c: the functions that thread.c also uses ---- */
/* Creates the dataplane loop, before the thread exists. Takes ownership of *@x on success. */
int dataplane_thread_prepare(struct dataplane *dp, struct exclude **x, struct err *e) MUST_CHECK;
/* Creates the thread with all signals blocked, because the control loop handles signals. */
int dataplane_thread_new(struct dataplane *dp) MUST_CHECK;
/* The callback for dataplane_loop_close(). Closes the last handle of the dataplane loop. */
void dataplane_on_loop_closed(void *ctx);
/* Queues a warning for the control loop. May be called on either thread. */
void dataplane_queue_warning(struct dataplane *dp, const char *message);
/* Appends to an array of struct queued_pod. The caller holds the lock. */
void dataplane_queue_pod(struct dataplane_outbox *o, const char *node, const struct failover_pod *pod);
