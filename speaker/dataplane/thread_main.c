/* SPDX-License-Identifier: Apache-2.0 */
/* The dataplane thread's side of thread.h: runs the engine, passes it the control loop's commands, and queues
 * its events. thread_internal.h describes how the two threads communicate. */
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/base/array.h"
#include "speaker/dataplane/thread_internal.h"

#define DEFAULT_REFRESH_MS           30000
#define DEFAULT_FRAMES_PER_S         500
#define DEFAULT_SENDER_REPLIES_PER_S 10000
#define TIMESLICE_NS                 100000 /* The shortest time slice that Linux accepts. */

/* ---- events for the control loop ---- */

static struct queued_warning *queue_slot(struct dataplane *dp)
{
        struct queued_warning *q;

        if (dp->n == WARNINGS_MAX)
                return NULL;
        q = &dp->warnings[(dp->head + dp->n++) % WARNINGS_MAX];
        memset(q, 0, sizeof(*q));
        return q;
}

static void notify(struct dataplane *dp)
{
        if (dp->has_events)
                (void)uv_async_send(&dp->events); /* Fails only if the handle is not an async handle. */
}

static void on_links(void *ctx)
{
        struct dataplane *dp = ctx;
        struct engine_link_list *links = engine_get_links(dp->engine), *old;

        if (!links) /* Out of memory. The next change sends a new snapshot. */
                return;
        uv_mutex_lock(&dp->lock);
        old = dp->links;
        dp->links = links;
        uv_mutex_unlock(&dp->lock);
        free(old);
        notify(dp);
}

/* Appends an item to an outbox. Every item must reach the control loop, so the outbox has no fixed limit; its
 * size depends on the number of VIPs. */
static void outbox_add(struct dataplane *dp, struct dataplane_outbox *o, const void *item, size_t size)
{
        uv_mutex_lock(&dp->lock);
        /* If the outbox cannot grow, the item is dropped. That affects only the status shown to users. */
        if (array_reserve(&o->v, &o->cap, o->n + 1, size) == 0) {
                memcpy((char *)o->v + o->n * size, item, size);
                o->n++;
        }
        uv_mutex_unlock(&dp->lock);
        notify(dp);
}

static void on_probe_results(void *ctx, const struct dataplane_probe_result *v, size_t n)
{
        struct dataplane *dp = ctx;

        for (size_t i = 0; i < n; i++)
                outbox_add(dp, &dp->probe_results, &v[i], sizeof(v[i]));
}

static void on_failover(void *ctx, const struct failover_event *ev)
{
        struct queued_failover_event t = { .ev = *ev };
        struct dataplane *dp = ctx;

        if (ev->node)
                (void)snprintf(t.node, sizeof(t.node), "%s", ev->node); /* No valid Node name is truncated. */
        outbox_add(dp, &dp->failover_events, &t, sizeof(t));
}

static void on_members(void *ctx)
{
        struct dataplane *dp = ctx;
        struct dataplane_member *now, *old;
        size_t n;

        now = engine_get_members(dp->engine, &n);
        if (!now) /* Out of memory. The next change sends a new snapshot. */
                return;
        uv_mutex_lock(&dp->lock);
        old = dp->members;
        dp->members = now;
        dp->n_members = n;
        dp->has_members = true;
        uv_mutex_unlock(&dp->lock);
        free(old);
        notify(dp);
}

static void on_node_status(void *ctx)
{
        struct dataplane *dp = ctx;
        struct dataplane_node_status *now = engine_get_node_status(dp->engine), *old;

        if (!now) /* Out of memory. The next change sends a new snapshot. */
                return;
        uv_mutex_lock(&dp->lock);
        old = dp->node_status;
        dp->node_status = now;
        uv_mutex_unlock(&dp->lock);
        free(old);
        notify(dp);
}

static void on_left(void *ctx)
{
        struct dataplane *dp = ctx;

        uv_mutex_lock(&dp->lock);
        dp->has_left = true;
        uv_mutex_unlock(&dp->lock);
        notify(dp);
}

static void on_check_api(void *ctx)
{
        struct dataplane *dp = ctx;

        atomic_store(&dp->check_api, true);
        notify(dp);
}

void dataplane_queue_warning(void *ctx, const char *message)
{
        struct dataplane *dp = ctx;
        struct queued_warning *q;

        uv_mutex_lock(&dp->lock);
        q = queue_slot(dp);
        if (q)
                /* Truncation is acceptable, because the text is only logged. */
                (void)snprintf(q->message, sizeof(q->message), "%s", message);
        uv_mutex_unlock(&dp->lock);
        notify(dp);
}

/* ---- commands from the control loop ---- */

void dataplane_on_engine_closed(void *ctx)
{
        struct dataplane *dp = ctx;

        dp->engine = NULL;
        uv_close((uv_handle_t *)&dp->wake, NULL);
}

static void on_wake(uv_async_t *a)
{
        struct dataplane *dp = container_of(a, struct dataplane, wake);
        struct exclude *x;
        struct desired *d;
        struct keyring *keys;
        struct dataplane_peer_list *peers;
        int api_result;

        assert(!dataplane_on_control_thread(dp));
        atomic_store(&dp->alive, true);
        if (dp->stopping)
                return;
        if (atomic_load(&dp->stop)) {
                dp->stopping = true;
                engine_close(dp->engine, dataplane_on_engine_closed, dp);
                return;
        }
        x = atomic_exchange(&dp->next_exclude, NULL);
        if (x)
                engine_set_exclude(dp->engine, x);
        keys = atomic_exchange(&dp->next_keys, NULL);
        if (keys) {
                engine_set_keys(dp->engine, keys);
                keyring_wipe(keys);
                free(keys);
        }
        if (atomic_load(&dp->join))
                engine_join(dp->engine);
        peers = atomic_exchange(&dp->next_peers, NULL);
        if (peers)
                engine_set_peers(dp->engine, peers->ips, peers->n);
        free(peers);
        d = atomic_exchange(&dp->next_desired, NULL);
        if (d)
                engine_set_desired(dp->engine, d);
        api_result = atomic_exchange(&dp->api_result, 0);
        if (api_result != 0)
                engine_report_api(dp->engine, api_result > 0);
        if (atomic_load(&dp->leave))
                engine_leave(dp->engine);
}

/* ---- the thread ---- */

/* The first version of struct sched_attr from sched_setattr(2), which glibc does not declare. */
struct sched_attr_v0 {
        uint32_t size, policy;
        uint64_t flags;
        int32_t nice;
        uint32_t priority;
        uint64_t runtime, deadline, period;
};

/* Reduces reply latency on a busy node, where the thread must wait for a CPU. Since Linux 6.12, a thread that
 * requests short time slices is scheduled sooner (sched(7)); older kernels ignore the request. The thread's
 * CPU share stays the same, and no capability is needed. */
static void request_short_timeslice(void)
{
        struct sched_attr_v0 attr = { .size = sizeof(attr) };

        if (syscall(SYS_sched_getattr, 0, &attr, sizeof(attr), 0) != 0)
                return;
        attr.runtime = TIMESLICE_NS;
        /* A seccomp profile may deny the call, which leaves the default time slice. */
        (void)syscall(SYS_sched_setattr, 0, &attr, 0);
}

static void thread_main(void *arg)
{
        struct dataplane *dp = arg;
        int r;

        uv_mutex_lock(&dp->lock); /* Wait until start() in thread.c has finished the setup. */
        uv_mutex_unlock(&dp->lock);
        (void)pthread_setname_np(pthread_self(), "wire"); /* The name is only for display to operators. */
        request_short_timeslice();
        engine_adopt(dp->engine);
        (void)uv_run(&dp->loop, UV_RUN_DEFAULT); /* Returns when the engine and the wake handle are closed. */
        assert(!dp->engine); /* The loop ends only after the engine has closed. */
        r = uv_loop_close(&dp->loop);
        assert(r == 0);
        (void)r;
        uv_mutex_lock(&dp->lock);
        dp->done = true;
        uv_mutex_unlock(&dp->lock);
        notify(dp);
}

/* ---- setup, which runs on the control loop ---- */

int dataplane_loop_new(struct dataplane *dp, struct exclude **x, struct err *e)
{
        struct engine_conf conf = {
                .refresh_ms = dp->conf.refresh_ms ? dp->conf.refresh_ms : DEFAULT_REFRESH_MS,
                .max_frames_s = dp->conf.max_frames_s ? dp->conf.max_frames_s : DEFAULT_FRAMES_PER_S,
                .max_sender_s = dp->conf.max_sender_s ? dp->conf.max_sender_s : DEFAULT_SENDER_REPLIES_PER_S,
                .announce_rate = dp->conf.announce_rate,
                .reg = dp->conf.reg,
                .exclude = *x,
                .on_links = on_links,
                .on_probe_results = on_probe_results,
                .on_failover = on_failover,
                .on_members = on_members,
                .on_node_status = on_node_status,
                .on_left = on_left,
                .node = dp->conf.node,
                .gossip = dp->conf.gossip,
                .require_subnet = dp->conf.require_subnet,
                .spread_groups = dp->conf.spread_groups,
                .policy = dp->conf.policy,
                .probes = dp->conf.probes,
                .probe_gap_ms = dp->conf.probe_gap_ms,
                .failback_ms = dp->conf.failback_ms,
                .initial_failback_ms = dp->conf.initial_failback_ms,
                .failover_ms = dp->conf.failover_ms,
                .restart_grace_ms = dp->conf.restart_grace_ms,
                .forwarding = dp->conf.forwarding,
                .on_check_api = on_check_api,
                .selftest_ms = dp->conf.selftest_ms,
                .on_warning = dataplane_queue_warning,
                .ctx = dp,
        };
        int r = uv_loop_init(&dp->loop);

        if (r < 0)
                return err_set(e, r, "layer 2 cannot start: %s", err_name(r));
        r = uv_async_init(&dp->loop, &dp->wake, on_wake);
        if (r < 0) {
                (void)uv_loop_close(&dp->loop); /* The loop has no open handles. */
                return err_set(e, r, "layer 2 cannot start: %s", err_name(r));
        }
        r = engine_new(&dp->engine, &dp->loop, &conf, e);
        if (r == 0) {
                (void)TAKE(*x);
                return 0;
        }
        uv_close((uv_handle_t *)&dp->wake, NULL);
        (void)uv_run(&dp->loop, UV_RUN_DEFAULT);
        (void)uv_loop_close(&dp->loop);
        return r;
}

int dataplane_thread_new(struct dataplane *dp)
{
        sigset_t all, before;
        int r;

        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, &before); /* Fails only if the first argument is invalid. */
        r = uv_thread_create(&dp->thread, thread_main, dp);
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
        return r;
}
