/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the dataplane thread and its communication with the control loop.
 *
 * Desired sets and the exclusion list go to the thread through single-slot mailboxes, each an atomically
 * exchanged pointer. Partial sets are chained in their mailbox. Events and the latest interface list come
 * back under a mutex that is held for only a few instructions; the queue of warnings is bounded.
 *
 * To close, the control loop sets `stop`. The thread closes the engine, lets its loop finish, and sets `done`
 * as its last action. The control loop then joins the thread, which returns immediately, and closes its own
 * handles. */
#include "speaker/dataplane/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "speaker/dataplane/engine.h"

/* Maximum number of warnings that wait for the control loop. Further warnings are dropped, which is
 * acceptable because warnings recur. */
#define WARNINGS_MAX    64
#define WARNING_LEN_MAX 192
/* Interval at which the thread pool checks the exclusion file for changes. */
#define EXCLUDE_POLL_MS              2000
#define EXCLUDE_BYTES_MAX            65536
#define DEFAULT_REFRESH_MS           30000
#define DEFAULT_FRAMES_PER_S         500
#define DEFAULT_SENDER_REPLIES_PER_S 10000
#define TIMESLICE_NS                 100000 /* The shortest time slice that Linux accepts. */
#define DEFAULT_HEARTBEAT_MS         5000
/* Number of consecutive missed heartbeats after which the thread counts as hung. While links change on a busy
 * node, the kernel may block the thread for seconds. */
#define MISSED_HEARTBEATS_MAX 6

/* The exclusion list that is used if permission to read the file is denied. MetalLB's manifests up to 0.16.1
 * mount the file readable by root only, and this is the file's default content. */
#define EXCLUDE_FILE_DEFAULT_YAML \
        "announcedInterfacesToExclude: ['^docker.*', '^cbr.*', '^dummy.*', '^virbr.*', '^lxcbr.*', '^veth.*', '^lo$'," \
        " '^cali.*', '^tunl.*', '^flannel.*', '^kube-ipvs.*', '^cni.*', '^nodelocaldns.*', '^lxc.*']"

struct queued_warning { /* A warning on its way to the control loop. */
        char message[WARNING_LEN_MAX];
};

struct dataplane_peer_list {
        size_t n;
        struct ip ips[];
};

struct dataplane_outbox { /* A growable array of items on their way to the control loop. */
        void *v;
        size_t n, cap;
};

/* The events that the control loop takes from the dataplane thread under one lock. */
struct dataplane_event_batch {
        struct engine_link_list *links;
        struct dataplane_outbox probe_results, failover_events;
        struct dataplane_member *members;
        size_t n_members;
        struct dataplane_node_status *node_status;
        bool has_members, has_left;
};

struct queued_failover_event { /* A failover event, with a copy of the node name that the event points to. */
        struct failover_event ev;
        char node[254];
};

struct dataplane {
        /* Fields used only by the control loop. */
        struct dataplane_conf conf;
        char *exclude_file; /* A copy of the path, or NULL. */
        uv_async_t events;
        uv_fs_poll_t exclude_poll;
        uv_timer_t heartbeat;
        unsigned missed; /* Number of consecutive missed heartbeats. */
        bool has_exclude_poll, closing;
        unsigned n_open;
        void (*closed)(void *ctx);
        void *closed_ctx;
        /* Fields used only by the dataplane thread. */
        uv_loop_t loop;
        uv_thread_t thread;
        uv_async_t wake;
        bool has_events; /* The `events` handle is initialized. Set before the thread starts its loop. */
        struct engine *engine;
        bool stopping;
        /* Fields shared by both threads. */
        _Atomic(struct desired *) next_desired;
        _Atomic(struct exclude *) next_exclude;
        _Atomic(struct dataplane_peer_list *) next_peers;
        _Atomic(struct keyring *) next_keys;
        atomic_bool stop, leave, join;
        atomic_bool alive; /* The thread has woken up since the last heartbeat. */
        uv_mutex_t lock; /* Protects all fields below. */
        struct queued_warning warnings[WARNINGS_MAX];
        unsigned head, n;
        struct engine_link_list *links;
        /* Arrays of struct dataplane_probe_result and of struct queued_failover_event. */
        struct dataplane_outbox probe_results, failover_events;
        struct dataplane_member *members;
        size_t n_members;
        struct dataplane_node_status *node_status;
        bool has_members, has_left;
        bool done;
};

/* ---- functions that run on the dataplane thread ---- */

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

/* Appends an item to an outbox. Every item matters, so only the number of VIPs limits the size. */
static void outbox_add(struct dataplane *dp, struct dataplane_outbox *o, const void *item, size_t size)
{
        size_t cap;
        void *grown;

        uv_mutex_lock(&dp->lock);
        if (o->n == o->cap) {
                cap = MAX(2 * o->cap, (size_t)16);
                grown = realloc(o->v, cap * size);
                if (grown) {
                        o->v = grown;
                        o->cap = cap;
                }
        }
        if (o->n < o->cap) {
                /* If the outbox could not grow, the item is dropped. That affects only the status shown to
                 * users. */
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
                (void)snprintf(t.node, sizeof(t.node), "%s", ev->node); /* Any valid Node name fits. */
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

static void dataplane_queue_warning(void *ctx, const char *message)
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

static void dataplane_on_engine_closed(void *ctx)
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
        if (atomic_load(&dp->leave))
                engine_leave(dp->engine);
}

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

        uv_mutex_lock(&dp->lock); /* Wait until start() has finished the setup. */
        uv_mutex_unlock(&dp->lock);
        (void)pthread_setname_np(pthread_self(), "wire"); /* The name is only for display to operators. */
        request_short_timeslice();
        (void)uv_run(&dp->loop, UV_RUN_DEFAULT); /* Returns when the engine and the wake handle are closed. */
        r = uv_loop_close(&dp->loop);
        assert(r == 0);
        (void)r;
        uv_mutex_lock(&dp->lock);
        dp->done = true;
        uv_mutex_unlock(&dp->lock);
        notify(dp);
}

/* ---- functions that run on the control loop ---- */

static void dataplane_free(struct dataplane *dp)
{
        struct keyring *keys;

        (void)desired_free(atomic_load(&dp->next_desired));
        (void)exclude_free(atomic_load(&dp->next_exclude));
        uv_mutex_destroy(&dp->lock);
        free(atomic_load(&dp->next_peers));
        keys = atomic_load(&dp->next_keys);
        if (keys)
                keyring_wipe(keys);
        free(keys);
        free(dp->links);
        free(dp->probe_results.v);
        free(dp->failover_events.v);
        free(dp->members);
        free(dp->node_status);
        free(dp->exclude_file);
        free(dp);
}

static void on_handle_closed(uv_handle_t *h)
{
        struct dataplane *dp = h->data;
        void (*closed)(void *ctx) = dp->closed;
        void *ctx = dp->closed_ctx;

        if (--dp->n_open > 0)
                return;
        dataplane_free(dp);
        closed(ctx);
}

static void finish(struct dataplane *dp)
{
        /* Returns at once, because notifying this loop was the thread's last action. */
        (void)uv_thread_join(&dp->thread);
        dp->events.data = dp->exclude_poll.data = dp->heartbeat.data = dp;
        uv_close((uv_handle_t *)&dp->events, on_handle_closed);
        uv_close((uv_handle_t *)&dp->heartbeat, on_handle_closed);
        if (dp->has_exclude_poll)
                uv_close((uv_handle_t *)&dp->exclude_poll, on_handle_closed);
}

static void deliver_links(struct dataplane *dp, struct engine_link_list *links)
{
        struct dataplane_event ev = { .type = DATAPLANE_LINKS, .links = links->v, .n_links = links->n };

        dp->conf.on_event(dp->conf.ctx, &ev);
}

static void deliver_failover_events(struct dataplane *dp, struct queued_failover_event *v, size_t n)
{
        for (size_t i = 0; i < n && !dp->closing; i++) {
                struct dataplane_event ev = { .type = DATAPLANE_FAILOVER, .failover = &v[i].ev };

                v[i].ev.node = v[i].node[0] != '\0' ? v[i].node : NULL;
                dp->conf.on_event(dp->conf.ctx, &ev);
        }
}

/* Delivers all pending events except warnings. */
static void deliver_batch(struct dataplane *dp, const struct dataplane_event_batch *b)
{
        struct dataplane_event ev = {
                .type = DATAPLANE_MEMBERS, .members = b->members, .n_members = b->n_members
        };

        if (b->links && !dp->closing)
                deliver_links(dp, b->links);
        if (b->has_members && !dp->closing)
                dp->conf.on_event(dp->conf.ctx, &ev);
        deliver_failover_events(dp, b->failover_events.v, b->failover_events.n);
        ev = (struct dataplane_event){ .type = DATAPLANE_NODE_STATUS, .node_status = b->node_status };
        if (b->node_status && !dp->closing)
                dp->conf.on_event(dp->conf.ctx, &ev);
        ev = (struct dataplane_event){ .type = DATAPLANE_PROBE_RESULTS,
                .probe_results = b->probe_results.v,
                .n_probe_results = b->probe_results.n };
        if (b->probe_results.n > 0 && !dp->closing)
                dp->conf.on_event(dp->conf.ctx, &ev);
        ev = (struct dataplane_event){ .type = DATAPLANE_LEFT };
        if (b->has_left && !dp->closing)
                dp->conf.on_event(dp->conf.ctx, &ev);
}

static void take_batch(struct dataplane *dp, struct dataplane_event_batch *b)
{
        *b = (struct dataplane_event_batch){ .links = TAKE(dp->links),
                .probe_results = dp->probe_results,
                .failover_events = dp->failover_events,
                .members = TAKE(dp->members),
                .n_members = dp->n_members,
                .node_status = TAKE(dp->node_status),
                .has_members = dp->has_members,
                .has_left = dp->has_left };
        dp->probe_results = dp->failover_events = (struct dataplane_outbox){ .n = 0 };
        dp->has_members = dp->has_left = false;
}

static void batch_fini(struct dataplane_event_batch *b)
{
        free(b->links);
        free(b->probe_results.v);
        free(b->failover_events.v);
        free(b->members);
        free(b->node_status);
}

static void deliver_warning(struct dataplane *dp, const struct queued_warning *q)
{
        struct dataplane_event ev = { .type = DATAPLANE_WARNING, .message = q->message };

        dp->conf.on_event(dp->conf.ctx, &ev);
}

static void on_events(uv_async_t *a)
{
        struct dataplane *dp = container_of(a, struct dataplane, events);
        bool more = true, done;
        struct queued_warning q;

        while (more) {
                CLEANUP(batch_fini) struct dataplane_event_batch b;

                uv_mutex_lock(&dp->lock);
                done = dp->done;
                take_batch(dp, &b);
                more = dp->n > 0;
                if (more) {
                        q = dp->warnings[dp->head];
                        dp->head = (dp->head + 1) % WARNINGS_MAX;
                        dp->n--;
                }
                uv_mutex_unlock(&dp->lock);
                if (dp->closing) { /* No events are delivered after dataplane_close(). */
                        if (done)
                                finish(dp);
                        return;
                }
                deliver_batch(dp, &b);
                if (more && !dp->closing)
                        deliver_warning(dp, &q);
                if (dp->closing)
                        return; /* The thread sends one more notification when it exits. */
        }
}

/* Reads the whole file. A missing file is treated as empty. */
static int read_file(char **ret, size_t *ret_len, const char *path, struct err *e)
{
        CLEANUP(freep) char *text = malloc(EXCLUDE_BYTES_MAX + 1);
        int fd = open(path, O_RDONLY | O_CLOEXEC), r = 0;
        size_t len = 0;
        ssize_t n = 1;

        if (fd < 0 && errno != ENOENT && errno != ENOTDIR) {
                r = -errno;
                return err_set(e, r, "%s: %s", path, err_name(r));
        }
        while (text && fd >= 0 && n > 0 && len <= EXCLUDE_BYTES_MAX) {
                n = read(fd, text + len, EXCLUDE_BYTES_MAX + 1 - len);
                len += n > 0 ? (size_t)n : 0;
        }
        if (n < 0)
                r = -errno;
        if (fd >= 0)
                (void)close(fd); /* The file was only read, so errors do not matter. */
        if (!text)
                return err_set(e, -ENOMEM, "%s: no memory", path);
        if (r < 0)
                return err_set(e, r, "%s: %s", path, err_name(r));
        if (len > EXCLUDE_BYTES_MAX)
                return err_set(e, ERR_TOO_BIG, "%s: larger than %d bytes", path, EXCLUDE_BYTES_MAX);
        *ret = TAKE(text);
        *ret_len = len;
        return 0;
}

static int exclude_file_load(struct exclude **ret, const char *path, struct err *e)
{
        CLEANUP(freep) char *text = NULL;
        size_t len = 0;
        int r = read_file(&text, &len, path, e);

        if (r < 0)
                return r;
        r = exclude_parse(ret, text, len, e);
        return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}

static void on_exclude_file_changed(uv_fs_poll_t *h, int status, const uv_stat_t *was, const uv_stat_t *is)
{
        struct dataplane *dp = container_of(h, struct dataplane, exclude_poll);
        struct exclude *x = NULL;
        struct dataplane_event ev = { .type = DATAPLANE_WARNING };
        struct err e = { "" };

        (void)status;
        (void)was;
        (void)is;
        if (dp->closing)
                return;
        if (exclude_file_load(&x, dp->exclude_file, &e) < 0) {
                (void)err_wrap(&e, 0, "excluded interfaces stay as they were");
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
        return dp->missed < MISSED_HEARTBEATS_MAX;
}

/* Creates the dataplane loop and its engine, before the thread exists. Takes ownership of *@x on success. */
static int dataplane_loop_new(struct dataplane *dp, struct exclude **x, struct err *e)
{
        struct engine_conf conf = {
                .refresh_ms = dp->conf.refresh_ms ? dp->conf.refresh_ms : DEFAULT_REFRESH_MS,
                .max_frames_s = dp->conf.max_frames_s ? dp->conf.max_frames_s : DEFAULT_FRAMES_PER_S,
                .max_sender_s = dp->conf.max_sender_s ? dp->conf.max_sender_s : DEFAULT_SENDER_REPLIES_PER_S,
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
                .policy = dp->conf.policy,
                .probes = dp->conf.probes,
                .probe_gap_ms = dp->conf.probe_gap_ms,
                .failback_ms = dp->conf.failback_ms,
                .initial_failback_ms = dp->conf.initial_failback_ms,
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

/* Creates the thread with all signals blocked, because the control loop handles signals. */
static int dataplane_thread_new(struct dataplane *dp)
{
        sigset_t all, before;
        int r;

        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, &before); /* Fails only if the first argument is invalid. */
        r = uv_thread_create(&dp->thread, thread_main, dp);
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
        return r;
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
                engine_close(dp->engine, dataplane_on_engine_closed, dp);
                (void)uv_run(&dp->loop, UV_RUN_DEFAULT);
                (void)uv_loop_close(&dp->loop);
                return err_set(e, r, "no thread for layer 2: %s", err_name(r));
        }
        r = uv_async_init(control, &dp->events, on_events);
        dp->has_events = r >= 0;
        uv_mutex_unlock(&dp->lock);
        if (r >= 0)
                return 0;
        atomic_store(&dp->stop, true);
        (void)uv_async_send(&dp->wake);
        (void)uv_thread_join(&dp->thread);
        return err_set(e, r, "layer 2 cannot start: %s", err_name(r));
}

int dataplane_new(
        struct dataplane **ret, uv_loop_t *control, const struct dataplane_conf *conf, struct err *e)
{
        CLEANUP(exclude_freep) struct exclude *x = NULL;
        struct dataplane *dp = calloc(1, sizeof(*dp));
        struct err read_error = { "" }; /* The reason why the exclusion file could not be read. */
        int r = 0;

        if (!dp || uv_mutex_init(&dp->lock) < 0) {
                free(dp);
                return err_set(e, -ENOMEM, "no memory");
        }
        dp->conf = *conf;
        if (conf->exclude_file) {
                dp->exclude_file = strdup(conf->exclude_file);
                r = dp->exclude_file ? exclude_file_load(&x, dp->exclude_file, &read_error) : -ENOMEM;
                if (r == -EACCES)
                        r = exclude_parse(
                                &x, EXCLUDE_FILE_DEFAULT_YAML, strlen(EXCLUDE_FILE_DEFAULT_YAML), e);
                else if (r < 0)
                        r = err_set(e, r, "%s", r == -ENOMEM ? "no memory" : read_error.text);
        }
        if (r == 0)
                r = dataplane_loop_new(dp, &x, e);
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
        dp->n_open = 2;
        if (dp->exclude_file && uv_fs_poll_init(control, &dp->exclude_poll) >= 0) {
                dp->has_exclude_poll = true;
                dp->n_open = 3;
                if (uv_fs_poll_start(&dp->exclude_poll, on_exclude_file_changed, dp->exclude_file,
                            EXCLUDE_POLL_MS) < 0)
                        dataplane_queue_warning(dp,
                                "no memory to watch the list of excluded interfaces: later changes are not seen");
        }
        if (read_error.text[0] != '\0') {
                (void)err_wrap(&read_error, 0,
                        "the usual interfaces are excluded (give the volume a defaultMode of 0444)");
                dataplane_queue_warning(dp, read_error.text);
        }
        *ret = dp;
        return 0;
}

void dataplane_publish(struct dataplane *dp, struct desired *d)
{
        if (dp->closing) {
                (void)desired_free(d);
                return;
        }
        atomic_store(&dp->next_desired, desired_queue(atomic_exchange(&dp->next_desired, NULL), d));
        (void)uv_async_send(&dp->wake);
}

void dataplane_join(struct dataplane *dp)
{
        atomic_store(&dp->join, true);
        (void)uv_async_send(&dp->wake);
}

int dataplane_set_peers(struct dataplane *dp, const struct ip *ips, size_t n)
{
        struct dataplane_peer_list *p = malloc(sizeof(*p) + n * sizeof(*ips));

        if (!p)
                return -ENOMEM;
        p->n = n;
        if (n > 0)
                memcpy(p->ips, ips, n * sizeof(*ips));
        free(atomic_exchange(&dp->next_peers, p));
        (void)uv_async_send(&dp->wake);
        return 0;
}

int dataplane_set_keys(struct dataplane *dp, const struct keyring *keys)
{
        struct keyring *copy = malloc(sizeof(*copy)), *old;

        if (!copy)
                return -ENOMEM;
        *copy = *keys;
        old = atomic_exchange(&dp->next_keys, copy);
        if (old)
                keyring_wipe(old);
        free(old);
        (void)uv_async_send(&dp->wake);
        return 0;
}

void dataplane_leave(struct dataplane *dp)
{
        if (dp->closing)
                return;
        atomic_store(&dp->leave, true);
        (void)uv_async_send(&dp->wake);
}

void dataplane_close(struct dataplane *dp, void (*closed)(void *ctx), void *ctx)
{
        if (dp->closing)
                return;
        dp->closing = true;
        dp->closed = closed;
        dp->closed_ctx = ctx;
        /* The heartbeat uses the thread's wake handle, which is about to be closed. */
        (void)uv_timer_stop(&dp->heartbeat);
        atomic_store(&dp->stop, true);
        (void)uv_async_send(&dp->wake);
}
