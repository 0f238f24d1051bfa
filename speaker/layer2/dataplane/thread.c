/* SPDX-License-Identifier: Apache-2.0 */
/* The control loop's side of thread.h: starts and stops the dataplane thread, sends it commands, and delivers
 * its events. thread_internal.h describes how the two threads communicate. */
#include "speaker/layer2/dataplane/thread.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/layer2/dataplane/thread_internal.h"
#include "speaker/layer2/net/exclude_file.h"

/* Interval at which the thread pool checks the exclusion file for changes. */
constexpr int EXCLUDE_POLL_MS = 2000;
constexpr int DEFAULT_HEARTBEAT_MS = 5000;
/* Number of consecutive missed heartbeats after which the dataplane thread counts as hung. A heartbeat is
 * missed if the thread has not woken up since the previous one. While links change on a busy node, the kernel
 * may block the thread for seconds. */
constexpr int MISSED_HEARTBEATS_MAX = 6;

static void batch_fini(struct dataplane_event_batch *b)
{
        free(b->links);
        free(b->probe_results.v);
        free(b->failover_events.v);
        free(b->pod_requests.v);
        free(b->members);
        free(b->node_status);
}

static void dataplane_free(void *object)
{
        struct dataplane *dp = object;
        struct keyring *keys;

        (void)desired_free(atomic_load(&dp->next_desired));
        (void)exclude_free(atomic_load(&dp->next_exclude));
        uv_mutex_destroy(&dp->lock);
        free(atomic_load(&dp->next_peers));
        free(atomic_load(&dp->next_nodes));
        keys = atomic_load(&dp->next_keys);
        if (keys)
                keyring_wipe(keys);
        free(keys);
        batch_fini(&dp->pending);
        free(dp->pods.v);
        free(dp->exclude_file);
        free(dp);
}

static void finish(struct dataplane *dp)
{
        assert(dp->closer.closing);
        /* Joining the dataplane thread does not block, because notifying the control loop was its last
         * action. */
        (void)uv_thread_join(&dp->thread);
        closer_close_handle(&dp->closer, &dp->events);
        closer_close_last(&dp->closer, &dp->heartbeat);
        if (dp->exclude_file)
                closer_close_handle(&dp->closer, &dp->exclude_poll);
}

/* No events are delivered after dataplane_close(), which the callback may call. */
static void deliver(struct dataplane *dp, struct dataplane_event ev)
{
        if (!dp->closer.closing)
                dp->conf.on_event(dp->conf.ctx, &ev);
}

static void deliver_batch(struct dataplane *dp, const struct dataplane_event_batch *b)
{
        struct queued_failover_event *v = b->failover_events.v;
        const struct queued_pod *pods = b->pod_requests.v;

        if (b->links)
                deliver(dp,
                        (struct dataplane_event){
                                DATAPLANE_LINKS, .links = b->links->v, .n_links = b->links->n });
        if (b->members)
                deliver(dp,
                        (struct dataplane_event){
                                DATAPLANE_MEMBERS, .members = b->members, .n_members = b->n_members });
        for (size_t i = 0; i < b->failover_events.n; i++) {
                v[i].ev.node = v[i].node[0] != '\0' ? v[i].node : nullptr;
                deliver(dp, (struct dataplane_event){ DATAPLANE_FAILOVER, .failover = &v[i].ev });
        }
        if (b->node_status)
                deliver(dp, (struct dataplane_event){ DATAPLANE_NODE_STATUS, .node_status = b->node_status });
        if (b->probe_results.n > 0)
                deliver(dp,
                        (struct dataplane_event){ DATAPLANE_PROBE_RESULTS,
                                .probe_results = b->probe_results.v, .n_probe_results = b->probe_results.n });
        if (b->check_api)
                deliver(dp, (struct dataplane_event){ .type = DATAPLANE_CHECK_API });
        for (size_t i = 0; i < b->pod_requests.n; i++)
                deliver(dp, (struct dataplane_event){ DATAPLANE_READ_POD, .node = pods[i].node });
        if (b->has_left)
                deliver(dp, (struct dataplane_event){ .type = DATAPLANE_LEFT });
}

static void on_events(uv_async_t *a)
{
        struct dataplane *dp = container_of(a, struct dataplane, events);
        bool more = true, done;
        struct queued_warning q;

        assert(dataplane_on_control_thread(dp));
        while (more) {
                CLEANUP(batch_fini) struct dataplane_event_batch b;

                uv_mutex_lock(&dp->lock);
                done = dp->done;
                b = dp->pending;
                dp->pending = (struct dataplane_event_batch){};
                more = dp->n > 0;
                if (more) {
                        q = dp->warnings[dp->head];
                        dp->head = (dp->head + 1) % WARNINGS_MAX;
                        dp->n--;
                }
                uv_mutex_unlock(&dp->lock);
                if (dp->closer.closing) {
                        if (done)
                                finish(dp);
                        return;
                }
                deliver_batch(dp, &b);
                if (more)
                        deliver(dp, (struct dataplane_event){ DATAPLANE_WARNING, .message = q.message });
                if (dp->closer.closing)
                        return; /* The thread sends one more notification when it exits. */
        }
}

static void on_exclude_file_changed(uv_fs_poll_t *h, int, const uv_stat_t *, const uv_stat_t *)
{
        struct dataplane *dp = container_of(h, struct dataplane, exclude_poll);
        struct exclude *x = nullptr;
        struct dataplane_event ev = { .type = DATAPLANE_WARNING };
        struct err e = {};

        if (dp->closer.closing)
                return;
        if (exclude_file_load(&x, dp->exclude_file, &e) < 0) {
                (void)err_wrap(&e, 0, "keeping the previous list of excluded interfaces");
                ev.message = e.text;
                dp->conf.on_event(dp->conf.ctx, &ev);
                return;
        }
        (void)exclude_free(atomic_exchange(&dp->next_exclude, x));
        (void)uv_async_send(&dp->wake);
}

static void on_heartbeat(uv_timer_t *t)
{
        struct dataplane *dp = container_of(t, struct dataplane, heartbeat);

        dp->missed = atomic_exchange(&dp->alive, false) ? 0 : dp->missed + 1;
        (void)uv_async_send(&dp->wake);
}

bool dataplane_is_alive(const struct dataplane *dp)
{
        assert(dataplane_on_control_thread(dp));
        return dp->missed < MISSED_HEARTBEATS_MAX;
}

/* Tells the thread to stop. A thread that is awake can see `stop` at once, so the lock keeps it from closing
 * the wake handle before uv_async_send() has returned. */
static void request_stop(struct dataplane *dp)
{
        uv_mutex_lock(&dp->lock);
        atomic_store(&dp->stop, true);
        (void)uv_async_send(&dp->wake);
        uv_mutex_unlock(&dp->lock);
}

/* Creates the thread and the control loop's async handle. The thread waits for the lock until the handle has
 * been set up. If that setup fails, the thread is stopped again. */
static int start(struct dataplane *dp, uv_loop_t *control, struct err *e)
{
        int r;

        uv_mutex_lock(&dp->lock);
        r = dataplane_thread_new(dp);
        if (r < 0) {
                uv_mutex_unlock(&dp->lock);
                dataplane_loop_close(dp->loop, dataplane_on_loop_closed, dp);
                (void)uv_run(&dp->uv, UV_RUN_DEFAULT);
                (void)uv_loop_close(&dp->uv);
                return err_set(e, r, "cannot start the dataplane thread: %s", err_name(r));
        }
        r = uv_async_init(control, &dp->events, on_events);
        dp->has_events = r >= 0;
        uv_mutex_unlock(&dp->lock);
        if (r >= 0)
                return 0;
        request_stop(dp);
        (void)uv_thread_join(&dp->thread);
        return err_set(e, r, "layer 2 cannot start: %s", err_name(r));
}

int dataplane_new(
        struct dataplane **ret, uv_loop_t *control, const struct dataplane_conf *conf, struct err *e)
{
        CLEANUP(exclude_freep) struct exclude *x = nullptr;
        struct dataplane *dp = xcalloc(1, sizeof(*dp));
        struct err read_error = {}; /* The reason why the exclusion file could not be read. */
        int r = 0;

        if (uv_mutex_init(&dp->lock) < 0)
                alloc_failed();
        dp->conf = *conf;
        dp->control_thread = uv_thread_self();
        if (conf->exclude_file) {
                dp->exclude_file = xstrdup(conf->exclude_file);
                r = exclude_file_load(&x, dp->exclude_file, &read_error);
                if (r == -EACCES)
                        r = exclude_parse(
                                &x, EXCLUDE_FILE_DEFAULT_YAML, strlen(EXCLUDE_FILE_DEFAULT_YAML), e);
                else if (r < 0)
                        r = err_set(e, r, "%s", read_error.text);
        }
        if (r == 0)
                r = dataplane_thread_prepare(dp, &x, e);
        if (r == 0)
                r = start(dp, control, e);
        if (r < 0) {
                dataplane_free(dp);
                return r;
        }
        /* Neither initializing nor starting the timer can fail. */
        (void)uv_timer_init(control, &dp->heartbeat);
        (void)uv_timer_start(&dp->heartbeat, on_heartbeat, 0,
                conf->heartbeat_ms ? conf->heartbeat_ms : DEFAULT_HEARTBEAT_MS);
        closer_init(&dp->closer, dataplane_free, dp);
        if (dp->exclude_file) {
                (void)uv_fs_poll_init(control, &dp->exclude_poll); /* Never fails. */
                if (uv_fs_poll_start(&dp->exclude_poll, on_exclude_file_changed, dp->exclude_file,
                            EXCLUDE_POLL_MS) < 0)
                        alloc_failed();
        }
        if (read_error.text[0] != '\0') {
                (void)err_wrap(&read_error, 0,
                        "using the default list of excluded interfaces (give the volume a defaultMode of 0444)");
                dataplane_queue_warning(dp, read_error.text);
        }
        *ret = dp;
        return 0;
}

void dataplane_publish(struct dataplane *dp, struct desired *d)
{
        assert(dataplane_on_control_thread(dp));
        if (dp->closer.closing) {
                (void)desired_free(d);
                return;
        }
        atomic_store(&dp->next_desired, desired_queue(atomic_exchange(&dp->next_desired, nullptr), d));
        (void)uv_async_send(&dp->wake);
}

void dataplane_join(struct dataplane *dp)
{
        assert(dataplane_on_control_thread(dp));
        assert(!dp->closer.closing); /* The handle that wakes the dataplane thread may be closed. */
        atomic_store(&dp->join, true);
        (void)uv_async_send(&dp->wake);
}

void dataplane_set_peers(struct dataplane *dp, const struct ip *ips, size_t n, size_t n_starting)
{
        struct dataplane_peer_list *p = xmalloc(sizeof(*p) + n * sizeof(*ips));

        assert(dataplane_on_control_thread(dp));
        assert(!dp->closer.closing); /* The handle that wakes the dataplane thread may be closed. */
        p->n = n;
        p->n_starting = n_starting;
        if (n > 0)
                memcpy(p->ips, ips, n * sizeof(*ips));
        free(atomic_exchange(&dp->next_peers, p));
        (void)uv_async_send(&dp->wake);
}

void dataplane_set_nodes(struct dataplane *dp, const struct node_macs_address *v, size_t n)
{
        struct node_macs_table *table = node_macs_table_new(v, n);

        assert(dataplane_on_control_thread(dp));
        assert(!dp->closer.closing); /* The handle that wakes the dataplane thread may be closed. */
        free(atomic_exchange(&dp->next_nodes, table));
        (void)uv_async_send(&dp->wake);
}

void dataplane_set_keys(struct dataplane *dp, const struct keyring *keys)
{
        struct keyring *copy = xmalloc(sizeof(*copy)), *old;

        assert(dataplane_on_control_thread(dp));
        assert(!dp->closer.closing); /* The handle that wakes the dataplane thread may be closed. */
        *copy = *keys;
        old = atomic_exchange(&dp->next_keys, copy);
        if (old)
                keyring_wipe(old);
        free(old);
        (void)uv_async_send(&dp->wake);
}

void dataplane_report_api(struct dataplane *dp, bool reachable)
{
        assert(dataplane_on_control_thread(dp));
        if (dp->closer.closing)
                return;
        atomic_store(&dp->api_result, reachable ? 1 : -1);
        (void)uv_async_send(&dp->wake);
}

void dataplane_report_pod(struct dataplane *dp, const char *node, const struct failover_pod *pod)
{
        assert(dataplane_on_control_thread(dp));
        if (dp->closer.closing)
                return;
        uv_mutex_lock(&dp->lock);
        dataplane_queue_pod(&dp->pods, node, pod);
        uv_mutex_unlock(&dp->lock);
        (void)uv_async_send(&dp->wake);
}

void dataplane_leave(struct dataplane *dp, bool has_successor)
{
        assert(dataplane_on_control_thread(dp));
        if (dp->closer.closing)
                return;
        atomic_store(&dp->has_successor, has_successor);
        atomic_store(&dp->leave, true);
        (void)uv_async_send(&dp->wake);
}

void dataplane_close(struct dataplane *dp, void (*closed)(void *ctx), void *ctx)
{
        assert(dataplane_on_control_thread(dp));
        if (!closer_begin(&dp->closer, closed, ctx))
                return;
        /* The heartbeat uses the thread's wake handle, which is about to be closed. */
        (void)uv_timer_stop(&dp->heartbeat);
        request_stop(dp);
}
