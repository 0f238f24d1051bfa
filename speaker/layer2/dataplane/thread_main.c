/* SPDX-License-Identifier: Apache-2.0 */
/* The dataplane thread's side of thread.h: runs its loop, passes it the control loop's commands, and queues
 * its events. thread_internal.h describes how the two threads communicate. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/runtime/worker.h"
#include "speaker/layer2/dataplane/thread_internal.h"

/* ---- events for the control loop ---- */

static void notify(struct dataplane *dp)
{
        if (dp->has_events)
                (void)uv_async_send(&dp->events); /* Fails only if the handle is not an async handle. */
}

/* Appends an item to an outbox. Every item must reach the control loop, so the outbox has no fixed limit; its
 * size depends on the number of VIPs. */
static void outbox_add(struct dataplane_outbox *o, const void *item, size_t size)
{
        array_reserve(&o->v, &o->cap, o->n + 1, size);
        memcpy((char *)o->v + o->n++ * size, item, size);
}

static void add_failover_event(struct dataplane_outbox *o, const struct failover_event *ev)
{
        struct queued_failover_event copy = { .ev = *ev };

        if (ev->node) /* No valid Node name is truncated. */
                (void)snprintf(copy.node, sizeof(copy.node), "%s", ev->node);
        outbox_add(o, &copy, sizeof(copy));
}

void dataplane_queue_pod(struct dataplane_outbox *o, const char *node, const struct failover_pod *pod)
{
        struct queued_pod copy = { .pod = *pod };

        (void)snprintf(copy.node, sizeof(copy.node), "%s", node); /* No valid Node name is truncated. */
        if (o->n < QUEUED_PODS_MAX)
                outbox_add(o, &copy, sizeof(copy));
}

static void add_warning(struct dataplane *dp, const char *message)
{
        if (dp->n < WARNINGS_MAX) /* Truncation is acceptable, because the text is only logged. */
                (void)snprintf(dp->warnings[(dp->head + dp->n++) % WARNINGS_MAX].message, WARNING_LEN_MAX,
                        "%s", message);
}

/* Returns the snapshot that an event of @type stands for. Returns nullptr for other types. */
static void *take_snapshot(const struct dataplane *dp, enum dataplane_event_type type, size_t *ret_n)
{
        switch (type) {
        case DATAPLANE_LINKS: return dataplane_loop_get_links(dp->loop);
        case DATAPLANE_MEMBERS: return dataplane_loop_get_members(dp->loop, ret_n);
        case DATAPLANE_NODE_STATUS: return dataplane_loop_get_node_status(dp->loop);
        default: return nullptr;
        }
}

/* Queues an event for the control loop. A snapshot is taken, and the one that it replaces is freed, outside the
 * lock. */
static void queue_event(void *ctx, const struct dataplane_event *ev)
{
        struct dataplane *dp = ctx;
        struct dataplane_event_batch *b = &dp->pending;
        size_t n = 0;
        void *snapshot = take_snapshot(dp, ev->type, &n), *old = nullptr;

        uv_mutex_lock(&dp->lock);
        if (snapshot && ev->type == DATAPLANE_LINKS) {
                old = b->links;
                b->links = snapshot;
        } else if (snapshot && ev->type == DATAPLANE_MEMBERS) {
                old = b->members;
                b->members = snapshot;
                b->n_members = n;
        } else if (snapshot) {
                old = b->node_status;
                b->node_status = snapshot;
        } else if (ev->type == DATAPLANE_FAILOVER) {
                add_failover_event(&b->failover_events, ev->failover);
        } else if (ev->type == DATAPLANE_WARNING) {
                add_warning(dp, ev->message);
        } else if (ev->type == DATAPLANE_READ_POD) {
                dataplane_queue_pod(&b->pod_requests, ev->node, &(struct failover_pod){});
        }
        for (size_t i = 0; i < ev->n_probe_results; i++)
                outbox_add(&b->probe_results, &ev->probe_results[i], sizeof(ev->probe_results[i]));
        b->check_api |= ev->type == DATAPLANE_CHECK_API;
        b->has_left |= ev->type == DATAPLANE_LEFT;
        uv_mutex_unlock(&dp->lock);
        free(old);
        notify(dp);
}

void dataplane_queue_warning(struct dataplane *dp, const char *message)
{
        queue_event(dp, &(struct dataplane_event){ .type = DATAPLANE_WARNING, .message = message });
}

/* ---- commands from the control loop ---- */

void dataplane_on_loop_closed(void *ctx)
{
        struct dataplane *dp = ctx;

        dp->loop = nullptr;
        uv_mutex_lock(&dp->lock); /* Wait until request_stop() in thread.c has finished with the handle. */
        uv_close((uv_handle_t *)&dp->wake, nullptr);
        uv_mutex_unlock(&dp->lock);
}

static void take_pods(struct dataplane *dp)
{
        struct queued_pod *pods;
        size_t n;

        uv_mutex_lock(&dp->lock);
        pods = dp->pods.v;
        n = dp->pods.n;
        dp->pods = (struct dataplane_outbox){};
        uv_mutex_unlock(&dp->lock);
        for (size_t i = 0; i < n; i++)
                dataplane_loop_report_pod(dp->loop, pods[i].node, &pods[i].pod);
        free(pods);
}

static void on_wake(uv_async_t *a)
{
        struct dataplane *dp = container_of(a, struct dataplane, wake);
        struct exclude *x;
        struct desired *d;
        struct keyring *keys;
        struct dataplane_peer_list *peers;
        struct node_macs_table *nodes;
        int api_result;

        assert(!dataplane_on_control_thread(dp));
        atomic_store(&dp->alive, true);
        if (dp->stopping)
                return;
        if (atomic_load(&dp->stop)) {
                dp->stopping = true;
                dataplane_loop_close(dp->loop, dataplane_on_loop_closed, dp);
                return;
        }
        x = atomic_exchange(&dp->next_exclude, nullptr);
        if (x)
                dataplane_loop_set_exclude(dp->loop, x);
        keys = atomic_exchange(&dp->next_keys, nullptr);
        if (keys) {
                dataplane_loop_set_keys(dp->loop, keys);
                keyring_wipe(keys);
                free(keys);
        }
        if (atomic_load(&dp->join))
                dataplane_loop_join(dp->loop);
        peers = atomic_exchange(&dp->next_peers, nullptr);
        if (peers)
                dataplane_loop_set_peers(dp->loop, peers->ips, peers->n, peers->n_starting);
        free(peers);
        nodes = atomic_exchange(&dp->next_nodes, nullptr);
        if (nodes)
                dataplane_loop_set_nodes(dp->loop, nodes);
        d = atomic_exchange(&dp->next_desired, nullptr);
        if (d)
                dataplane_loop_set_desired(dp->loop, d);
        api_result = atomic_exchange(&dp->api_result, 0);
        if (api_result != 0)
                dataplane_loop_report_api(dp->loop, api_result > 0);
        take_pods(dp);
        if (atomic_load(&dp->leave))
                dataplane_loop_leave(dp->loop, atomic_load(&dp->has_successor));
}

/* ---- the thread ---- */

static void thread_main(void *arg)
{
        struct dataplane *dp = arg;
        int r;

        uv_mutex_lock(&dp->lock); /* Wait until start() in thread.c has finished the setup. */
        uv_mutex_unlock(&dp->lock);
        worker_enter("wire");
        dataplane_loop_adopt(dp->loop);
        (void)uv_run(&dp->uv, UV_RUN_DEFAULT); /* Returns when the last handle is closed. */
        assert(!dp->loop); /* Its handles keep the libuv loop running. */
        r = uv_loop_close(&dp->uv);
        assert(r == 0);
        uv_mutex_lock(&dp->lock);
        dp->done = true;
        uv_mutex_unlock(&dp->lock);
        notify(dp);
}

/* ---- setup, which runs on the control loop ---- */

int dataplane_thread_prepare(struct dataplane *dp, struct exclude **x, struct err *e)
{
        struct dataplane_conf conf = dp->conf;
        int r = uv_loop_init(&dp->uv);

        if (r < 0)
                return err_set(e, r, "layer 2 cannot start: %s", err_name(r));
        r = uv_async_init(&dp->uv, &dp->wake, on_wake);
        if (r < 0) {
                (void)uv_loop_close(&dp->uv); /* The loop has no open handles. */
                return err_set(e, r, "layer 2 cannot start: %s", err_name(r));
        }
        conf.on_event = queue_event;
        conf.ctx = dp;
        r = dataplane_loop_new(&dp->loop, &dp->uv, &conf, *x, e);
        if (r == 0) {
                (void)TAKE(*x);
                return 0;
        }
        uv_close((uv_handle_t *)&dp->wake, nullptr);
        (void)uv_run(&dp->uv, UV_RUN_DEFAULT);
        (void)uv_loop_close(&dp->uv);
        return r;
}

int dataplane_thread_new(struct dataplane *dp)
{
        return worker_start(&dp->thread, thread_main, dp);
}
