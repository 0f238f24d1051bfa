/* SPDX-License-Identifier: Apache-2.0 */
/* Implements service_status.h with one entry for each Service that this node announces or has a status
 * object for. An entry that needs a write is queued at most once, and at most IN_FLIGHT requests run at a
 * time.
 *
 * Creating an object takes two requests: a POST, then a PATCH of the status under the name that the API
 * server generated. Every other action takes one request. Fixed names would not save a request, because the
 * status is a subresource. Objects with generated names, from upstream MetalLB or from metallb-c, would also
 * still have to be adopted.
 *
 * After a write, the entry waits until the watch delivers the resourceVersion from the response, or until
 * OBSERVE_TIMEOUT_MS has passed. This prevents a stale cached copy from causing the same write again. A
 * failed write requeues the entry and pauses all entries.
 *
 * A "sweep" (status_sweep.h) is a list request that finds the objects that other nodes left for Services that this
 * node announces. */
#include "speaker/status/service_status.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <unistd.h>

#include "common/api/label.h"
#include "common/api/misc.h"
#include "common/base/alloc.h"
#include "common/base/backoff.h"
#include "common/base/tree.h"
#include "common/kube/denied.h"
#include "common/kube/informer.h"
#include "common/kube/peek.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "speaker/status/status_object.h"
#include "speaker/status/status_sweep.h"

constexpr int IN_FLIGHT = 8;
constexpr int OBSERVE_TIMEOUT_MS = 30000;
constexpr int LOG_INTERVAL_MS = 3600000;
/* Wait before retrying a write that was rejected for one object only. */
constexpr int REJECTED_RETRY_MS = 600000;
/* Maximum number of Services that a sweep selects by name. With more, it lists the objects of all
 * Services. */
constexpr int SWEEP_NAMES_MAX = 50;
constexpr int UNSWEPT_UNKNOWN = SWEEP_NAMES_MAX + 1;
/* Minimum time between two sweeps of all Services while new Services keep arriving, because such a list is
 * expensive. */
constexpr int FULL_SWEEP_INTERVAL_MS = 30000;
/* Value of service_status_entry.expected while waiting to observe a deletion. */
constexpr int EXPECT_DELETED = 1;

struct service_status_entry { /* The state of one Service. Keep it small: there may be thousands. */
        struct tree_node node; /* Ordered by namespace and name. */
        struct service_status_writer *w;
        /* The Service's object in the informer's store; nullptr if none. Must not be dereferenced after
         * service_status_close(), because the store may be freed before the cancelled requests complete. */
        const struct object *cached;
        /* Link in either the write queue or the list of entries that wait for the watch. */
        TAILQ_ENTRY(service_status_entry) link;
        struct kube_request *request;
        /* Hash of the resourceVersion that the watch must deliver, or EXPECT_DELETED; 0 if not waiting. */
        uint64_t expected;
        uint64_t expected_until_ms;
        char **names; /* A single allocation; nullptr for an empty list. */
        unsigned n_names;
        uint32_t service_uid_hash;
        struct ip_pair ips;
        bool announced, queued;
        bool busy; /* A request is in flight. */
        /* The last write was rejected or had no effect. No write is sent until the entry changes or
         * retry_rejected_ms is reached. While busy is set, this flag instead means that the entry has not
         * changed since the request was sent. */
        bool rejected;
        bool needs_sweep; /* This node started announcing the Service after the last sweep. */
        bool was_announced; /* This process has announced the Service at some time. */
        /* This process has written the status. Fields that are still missing are not in the installed CRD. */
        bool status_written;
        char ns[]; /* The Service's namespace, followed by its name; see service_name(). */
};
TAILQ_HEAD(service_status_entry_list, service_status_entry);

/* An object to delete: a duplicate from this node, or a leftover from another node. */
struct service_status_stale {
        TAILQ_ENTRY(service_status_stale) link;
        struct service_status_writer *w;
        struct kube_request *request; /* The DELETE in flight; nullptr while queued. */
        char name[];
};
TAILQ_HEAD(service_status_stale_list, service_status_stale);

enum service_status_action {
        ACTION_NONE,
        ACTION_CREATE,
        ACTION_SET_METADATA,
        ACTION_SET_STATUS,
        ACTION_DELETE
};

struct service_status_writer {
        struct kube *kube;
        const struct status_object_kind *kind;
        bool is_exclusive;
        void (*warn)(const char *reason, int code);
        struct informer *informer;
        struct status_sweep *sweep;
        char *ns, *node, *pod, *uid;
        struct tree entries;
        struct service_status_entry_list queue, expecting;
        struct service_status_stale_list stale, stale_in_flight;
        unsigned in_flight;
        bool started, paused, synced;
        void (*on_new_announcement)(void *ctx, const char *ns, const char *name);
        void (*on_result)(void *ctx, int code);
        void *ctx;
        bool needs_full_sweep; /* The next sweep covers all Services, not only the newly announced ones. */
        /* The entries that have needs_sweep set, so that a small sweep need not search the tree. If n_unswept is
         * UNSWEPT_UNKNOWN, the array is not valid. */
        struct service_status_entry *unswept[SWEEP_NAMES_MAX];
        size_t n_unswept;
        unsigned sweep_delay_ms, retain_ms;
        uint64_t sweep_at_ms; /* When the next sweep is due; 0 if not scheduled. */
        uint64_t last_full_sweep_ms; /* When the last sweep of all Services started; 0 if never. */
        /* Until when an earlier speaker's objects are retained; 0 outside that period. */
        uint64_t retain_until_ms;
        uint64_t pause_until_ms;
        uint64_t retry_rejected_ms; /* When rejected entries are retried; 0 if there are none. */
        /* Indexed by action. Both kinds of patch use ACTION_SET_STATUS. */
        struct permission_state permissions[ACTION_DELETE + 1];
        uv_timer_t timer;
        struct backoff backoff;
        struct rng rng;
        struct log_limit log_limit;
        struct closer closer;
};

/* ---- entries ---- */

static uint64_t hash_version(const char *rv)
{
        /* Any string hash works here. Setting bit 1 keeps the result distinct from 0 and EXPECT_DELETED. */
        return status_object_hash_owner(rv) | 2;
}

static const char *service_name(const struct service_status_entry *e)
{
        return e->ns + strlen(e->ns) + 1;
}

static struct status_object_desired desired_of(const struct service_status_entry *e)
{
        return (struct status_object_desired){ .kind = e->w->kind,
                .node = e->w->node,
                .service_ns = e->ns,
                .service_name = service_name(e),
                .service_uid_hash = e->service_uid_hash,
                .ips = e->ips,
                .names = (const char *const *)e->names,
                .n_names = e->n_names };
}

static struct service_status_entry *entry_at(
        struct tree_node *node) /* Returns nullptr if @node is nullptr. */
{
        return node ? container_of(node, struct service_status_entry, node) : nullptr;
}

static int key_cmp(const void *key, struct tree_node *node)
{
        const struct service_status_entry *e = entry_at(node);
        const char *const *service = key; /* The namespace, then the name. */
        int order = strcmp(service[0], e->ns);

        return order != 0 ? order : strcmp(service[1], service_name(e));
}

static int entry_cmp(struct tree_node *a, struct tree_node *b)
{
        return key_cmp((const char *[]){ entry_at(a)->ns, service_name(entry_at(a)) }, b);
}

static struct service_status_entry *entry_find(
        const struct service_status_writer *w, const char *ns, const char *name)
{
        return entry_at(tree_find(&w->entries, (const char *[]){ ns, name }, key_cmp));
}

static struct service_status_entry *entry_get_or_create(
        struct service_status_writer *w, const char *ns, const char *name)
{
        size_t ns_len = strlen(ns) + 1, name_len = strlen(name) + 1;
        struct service_status_entry *e = entry_find(w, ns, name);

        if (e)
                return e;
        e = xcalloc(1, sizeof(*e) + ns_len + name_len);
        e->w = w;
        memcpy(e->ns, ns, ns_len);
        memcpy(e->ns + ns_len, name, name_len);
        (void)tree_insert(&w->entries, &e->node, entry_cmp); /* Cannot fail: the key is not in the tree. */
        return e;
}

static void entry_free(struct service_status_entry *e)
{
        assert(!e->busy); /* The callback of the request still needs the entry. */
        tree_remove(&e->w->entries, &e->node);
        if (e->needs_sweep)
                e->w->n_unswept = UNSWEPT_UNKNOWN;
        if (e->queued)
                TAILQ_REMOVE(&e->w->queue, e, link);
        if (e->expected)
                TAILQ_REMOVE(&e->w->expecting, e, link);
        free(e->names);
        free(e);
}

static bool has_desired_status(const struct service_status_entry *e, const struct status_object *cached)
{
        const bool is_complete = cached->status_names_service || e->status_written;

        if (!cached->has_status || !is_complete)
                return false;
        return cached->is_sorted &&
                cached->names_hash == status_object_hash_names((const char *const *)e->names, e->n_names);
}

static bool is_of_deleted_service(const struct service_status_entry *e)
{
        return !status_hash_matches(status_object_of(e->cached)->service_uid_hash, e->service_uid_hash);
}

/* Returns what the existing object of an announced Service needs. */
static enum service_status_action repair_action(const struct service_status_entry *e)
{
        const struct status_object *cached = status_object_of(e->cached);
        const struct service_status_writer *w = e->w;
        const bool has_other_owner = w->uid && cached->owner_hash != status_object_hash_owner(w->uid);
        const bool has_other_metadata = has_other_owner || !ip_pair_equal(&cached->ips, &e->ips);

        if (is_of_deleted_service(e))
                return ACTION_DELETE;
        /* status.node, serviceName and serviceNamespace are immutable, so the object is deleted and recreated. */
        if (cached->has_status &&
                cached->identity_hash != status_object_hash_identity(w->node, e->ns, service_name(e)))
                return ACTION_DELETE;
        if (has_other_metadata)
                return ACTION_SET_METADATA;
        return has_desired_status(e, cached) ? ACTION_NONE : ACTION_SET_STATUS;
}

static enum service_status_action next_action(const struct service_status_entry *e)
{
        const bool is_waiting = e->rejected || e->busy || e->expected;
        const bool is_retained = !e->was_announced && e->w->retain_until_ms;

        assert(!e->w->closer.closing); /* The informer's store, and with it `cached`, may be gone. */
        if (is_waiting)
                return ACTION_NONE;
        if (e->announced)
                return e->cached ? repair_action(e) : ACTION_CREATE;
        return e->cached && !is_retained ? ACTION_DELETE : ACTION_NONE;
}

/* ---- timer: backoff, unobserved writes, sweeps ---- */

static void process_queue(struct service_status_writer *w);
static void enqueue_or_free(struct service_status_entry *e);
static void start_sweep(struct service_status_writer *w);

static void on_timer(uv_timer_t *t);

static void arm_timer(struct service_status_writer *w)
{
        const struct service_status_entry *first = TAILQ_FIRST(&w->expecting);
        uint64_t due = first ? first->expected_until_ms : UINT64_MAX;

        if (w->closer.closing)
                return;
        if (w->paused)
                due = MIN(due, w->pause_until_ms);
        if (w->sweep_at_ms && w->started && !w->sweep)
                due = MIN(due, w->sweep_at_ms);
        if (w->retain_until_ms)
                due = MIN(due, w->retain_until_ms);
        if (w->retry_rejected_ms)
                due = MIN(due, w->retry_rejected_ms);
        if (due == UINT64_MAX)
                (void)uv_timer_stop(&w->timer);
        else
                timer_at(&w->timer, on_timer, due);
}

static void enqueue_all(struct service_status_writer *w, bool retry_rejected)
{
        for (struct service_status_entry *e = entry_at(tree_first(&w->entries)), *next; e; e = next) {
                next = entry_at(tree_next(&e->node));
                e->rejected &= !retry_rejected || e->busy;
                enqueue_or_free(e);
        }
}

/* Makes the entry wait for the watch to deliver @expected; 0 ends the wait. */
static void set_expectation(struct service_status_entry *e, uint64_t expected)
{
        if (e->expected)
                TAILQ_REMOVE(&e->w->expecting, e, link);
        e->expected = expected;
        if (!expected)
                return;
        assert(!e->queued); /* w->queue and w->expecting use the same link. */
        e->expected_until_ms = uv_now(e->w->timer.loop) + OBSERVE_TIMEOUT_MS;
        /* All entries have the same timeout, so appending keeps the list sorted by deadline. */
        TAILQ_INSERT_TAIL(&e->w->expecting, e, link);
}

static void on_timer(uv_timer_t *t)
{
        struct service_status_writer *w = container_of(t, struct service_status_writer, timer);
        uint64_t now = uv_now(t->loop);

        if (w->closer.closing)
                return;
        if (w->paused && now >= w->pause_until_ms)
                w->paused = false;
        for (struct service_status_entry *e;
                (e = TAILQ_FIRST(&w->expecting)) != nullptr && now >= e->expected_until_ms;) {
                set_expectation(e, 0);
                enqueue_or_free(e);
        }
        if (w->sweep_at_ms && now >= w->sweep_at_ms && w->started && !w->sweep)
                start_sweep(w);
        if (w->retain_until_ms && now >= w->retain_until_ms) {
                /* The objects of an earlier speaker whose Services were not announced again can now be
                 * deleted. */
                w->retain_until_ms = 0;
                enqueue_all(w, false);
        }
        if (w->retry_rejected_ms && now >= w->retry_rejected_ms) {
                w->retry_rejected_ms = 0;
                enqueue_all(w, true);
        }
        process_queue(w);
}

static void pause_writing(struct service_status_writer *w, unsigned retry_after_s)
{
        if (w->paused)
                return; /* Concurrent requests tend to fail together; back off only once for them. */
        w->paused = true;
        w->pause_until_ms = uv_now(w->timer.loop) + backoff_next_after(&w->backoff, &w->rng, retry_after_s);
}

/* True if the resource is not served, RBAC denies access, or the API server rejects the request. */
static bool is_permanent_error(int code)
{
        return code == ERR_DENIED || code == ERR_MISSING || code == ERR_REJECTED;
}

static void report_result(const struct service_status_writer *w, int code)
{
        if (w->on_result)
                w->on_result(w->ctx, code);
}

static void report_permanent_error(struct service_status_writer *w, int code, const char *message)
{
        if (!is_permanent_error(code))
                return;
        report_result(w, code);
        if (log_limit_ok(&w->log_limit, uv_now(w->timer.loop), LOG_INTERVAL_MS, nullptr))
                w->warn(message, code);
}

/* ---- requests ---- */

static int send_request(struct service_status_writer *w, struct kube_request **ret, const char *method,
        const char *name, const char *sub, const struct buf *body,
        void (*on_done)(void *ctx, const struct kube_response *res), void *ctx)
{
        CLEANUP(buf_fini) struct buf path = {};
        bool is_patch = strcmp(method, "PATCH") == 0;
        const char *other_verb = name ? "delete" : "create";
        struct kube_call call = {
                .method = method,
                .content_type = is_patch ? KUBE_MERGE_PATCH : nullptr,
                .body = body ? buf_str(body) : nullptr,
                .body_len = body ? body->len : 0,
                .on_done = on_done,
                .ctx = ctx,
                .verb = is_patch ? "patch" : other_verb,
                .resource = w->kind->type->plural,
        };
        int r;

        kube_resource_path(&path, w->kind->type, w->ns, name, sub);
        call.path = buf_str(&path);
        r = kube_send(w->kube, ret, &call);
        if (r < 0)
                return r;
        w->in_flight++;
        closer_ref(&w->closer);
        return 0;
}

/* Parses a response that contains the object. Returns the hash of its resourceVersion, or 0 if there is none.
 * Appends the object's name to @name unless @name is nullptr. */
static uint64_t parse_response(const struct kube_response *res, struct buf *name)
{
        struct peek p;

        peek_names(&p, res->body, res->len);
        if (name)
                buf_adds(name, p.name);
        return p.rv[0] != '\0' ? hash_version(p.rv) : 0;
}

/* Makes the entry wait for the watch to deliver @expected, unless the cache already shows that state. */
static void expect_write(struct service_status_entry *e, uint64_t expected)
{
        bool observed = expected == EXPECT_DELETED
                ? !e->cached
                : e->cached && hash_version(e->cached->resource_version) == expected;

        set_expectation(e, observed ? 0 : expected);
        /* If the write succeeded but the cached object never changed, a policy is reverting the write. Treat
         * that as a rejection. */
        e->rejected = e->rejected && observed;
}

/* Handles the response to the last request of an action. If @code is 0, the watch is expected to deliver
 * @expected. */
static void finish_write(
        struct service_status_entry *e, int code, uint64_t expected, const struct kube_response *res)
{
        struct service_status_writer *w = e->w;

        assert(e->busy && w->in_flight > 0);
        e->request = nullptr;
        e->busy = false;
        w->in_flight--;
        if (!w->closer.closing) {
                if (code == 0) {
                        backoff_reset(&w->backoff);
                        report_result(w, 0);
                        expect_write(e, expected);
                } else {
                        report_permanent_error(w, code, res->error);
                        e->rejected = code == ERR_REJECTED;
                        if (!e->rejected)
                                pause_writing(w, res->retry_after_s);
                }
                if (e->rejected && !w->retry_rejected_ms)
                        w->retry_rejected_ms = uv_now(w->timer.loop) + REJECTED_RETRY_MS;
                enqueue_or_free(e);
                process_queue(w);
        }
        closer_unref(&w->closer);
}

static void on_written(void *ctx, const struct kube_response *res)
{
        struct service_status_entry *e = ctx;
        int code = denied_classify_write(e->w->kube, &e->w->permissions[ACTION_SET_STATUS], res);

        if (code != ERR_MISSING)
                finish_write(e, code, parse_response(res, nullptr), res);
        else if (e->cached) /* The object was deleted; wait for the watch to confirm that. */
                finish_write(e, 0, EXPECT_DELETED, res);
        else /* If the CRD is missing instead, creating the object again shows that. */
                finish_write(e, -EAGAIN, 0, res);
}

static void on_deleted(void *ctx, const struct kube_response *res)
{
        struct service_status_entry *e = ctx;
        int code = denied_classify_write(e->w->kube, &e->w->permissions[ACTION_DELETE], res);

        finish_write(e, code == ERR_MISSING ? 0 : code, EXPECT_DELETED, res);
}

/* The POST creates the object without a status, so send the status patch next. If that patch fails, the watch
 * delivers the object and it is reconciled like any other. */
static void on_created(void *ctx, const struct kube_response *res)
{
        CLEANUP(buf_fini) struct buf name = {}, body = {};
        struct service_status_entry *e = ctx;
        struct service_status_writer *w = e->w;
        int code = denied_classify_write(w->kube, &w->permissions[ACTION_CREATE], res);
        uint64_t expected = parse_response(res, &name);

        if (!w->closer.closing && code == 0) {
                const struct status_object_desired desired = desired_of(e);

                backoff_reset(&w->backoff);
                e->status_written = true;
                status_object_status_patch(&body, &desired);
                if (e->announced && name.len > 0 &&
                        send_request(w, &e->request, "PATCH", buf_str(&name), "status", &body, on_written,
                                e) == 0) {
                        w->in_flight--;
                        closer_unref(&w->closer);
                        return;
                }
        }
        finish_write(e, code, expected, res);
}

static int start_action(struct service_status_entry *e, enum service_status_action action)
{
        CLEANUP(buf_fini) struct buf body = {};
        const struct status_object_desired desired = desired_of(e);
        struct service_status_writer *w = e->w;
        const char *name = e->cached ? e->cached->name : nullptr;

        assert(!e->request && !e->expected); /* One write at a time for each Service. */
        switch (action) {
        case ACTION_CREATE:
                status_object_create_body(&body, &desired, w->pod, w->uid);
                return send_request(w, &e->request, "POST", nullptr, nullptr, &body, on_created, e);
        case ACTION_SET_METADATA:
                status_object_metadata_patch(&body, &desired, w->pod, w->uid);
                return send_request(w, &e->request, "PATCH", name, nullptr, &body, on_written, e);
        case ACTION_SET_STATUS:
                e->status_written = true;
                status_object_status_patch(&body, &desired);
                return send_request(w, &e->request, "PATCH", name, "status", &body, on_written, e);
        case ACTION_DELETE:
                return send_request(w, &e->request, "DELETE", name, nullptr, nullptr, on_deleted, e);
        case ACTION_NONE: break;
        }
        return 0;
}

/* Queues the entry if it needs a write. Frees the entry if its Service is not announced, has no object, and
 * has no write pending. */
static void enqueue_or_free(struct service_status_entry *e)
{
        if (next_action(e) != ACTION_NONE && !e->queued) {
                e->queued = true;
                TAILQ_INSERT_TAIL(&e->w->queue, e, link);
        } else if (!e->announced && !e->cached && !e->busy && !e->expected) {
                entry_free(e);
        }
}

static void on_stale_deleted(void *ctx, const struct kube_response *res)
{
        struct service_status_stale *s = ctx;
        struct service_status_writer *w = s->w;
        int code = denied_classify_write(w->kube, &w->permissions[ACTION_DELETE], res);

        assert(s->request && w->in_flight > 0);
        TAILQ_REMOVE(&w->stale_in_flight, s, link);
        w->in_flight--;
        s->request = nullptr;
        if (w->closer.closing || code == 0 || code == ERR_MISSING || code == ERR_REJECTED) {
                free(s);
        } else {
                report_permanent_error(w, code, res->error);
                pause_writing(w, res->retry_after_s);
                TAILQ_INSERT_TAIL(&w->stale, s, link);
        }
        if (!w->closer.closing)
                process_queue(w);
        closer_unref(&w->closer);
}

static void process_queue(struct service_status_writer *w)
{
        bool may_write = w->started && informer_is_synced(w->informer);

        while (may_write && !w->closer.closing && !w->paused && w->in_flight < IN_FLIGHT) {
                struct service_status_stale *s = TAILQ_FIRST(&w->stale);
                struct service_status_entry *e = TAILQ_FIRST(&w->queue);
                enum service_status_action action = ACTION_NONE;

                if (e) {
                        TAILQ_REMOVE(&w->queue, e, link);
                        e->queued = false;
                        action = next_action(e);
                }
                if (action != ACTION_NONE) {
                        /* While the request is in flight, rejected means "unchanged since it was sent": any
                         * change to the entry clears the flag. See expect_write(). */
                        e->busy = e->rejected = true;
                        if (start_action(e, action) < 0) {
                                e->busy = e->rejected = false;
                                pause_writing(w, 0);
                                enqueue_or_free(e);
                        }
                } else if (!e && s) {
                        if (send_request(w, &s->request, "DELETE", s->name, nullptr, nullptr,
                                    on_stale_deleted, s) < 0) {
                                pause_writing(w, 0);
                                continue;
                        }
                        TAILQ_REMOVE(&w->stale, s, link);
                        TAILQ_INSERT_TAIL(&w->stale_in_flight, s, link);
                } else if (!e) {
                        break;
                } else {
                        enqueue_or_free(e);
                }
        }
        arm_timer(w);
}

static void add_stale(struct service_status_writer *w, const char *name)
{
        size_t len = strlen(name) + 1;
        struct service_status_stale *s = xmalloc(sizeof(*s) + len);

        s->w = w;
        s->request = nullptr;
        memcpy(s->name, name, len);
        TAILQ_INSERT_TAIL(&w->stale, s, link);
}

/* ---- sweeping other nodes' stale objects ---- */

static bool is_announced(void *ctx, const char *ns, const char *name)
{
        const struct service_status_entry *e = entry_find(ctx, ns, name);

        return e && e->announced;
}

static void on_stale_found(void *ctx, const char *object)
{
        add_stale(ctx, object);
}

static void schedule_sweep(struct service_status_writer *w, uint64_t in_ms)
{
        if (w->sweep_at_ms == 0)
                w->sweep_at_ms = uv_now(w->timer.loop) + in_ms + 1;
}

static void on_sweep_done(void *ctx, int code)
{
        struct service_status_writer *w = ctx;

        w->sweep = nullptr;
        if (!w->closer.closing && code < 0) {
                w->needs_full_sweep = true;
                schedule_sweep(w, backoff_next(&w->backoff, &w->rng));
        }
        if (!w->closer.closing)
                process_queue(w);
        closer_unref(&w->closer);
}

static void mark_unswept(struct service_status_entry *e)
{
        struct service_status_writer *w = e->w;
        size_t at = w->n_unswept;

        if (e->needs_sweep)
                return;
        e->needs_sweep = true;
        if (at >= SWEEP_NAMES_MAX) {
                w->n_unswept = UNSWEPT_UNKNOWN;
                return;
        }
        /* Keep the order of the tree. */
        for (; at > 0 && entry_cmp(&w->unswept[at - 1]->node, &e->node) > 0; at--)
                w->unswept[at] = w->unswept[at - 1];
        w->unswept[at] = e;
        w->n_unswept++;
}

static void mark_all_swept(struct service_status_writer *w)
{
        if (w->n_unswept == UNSWEPT_UNKNOWN) {
                TREE_FOREACH (node, &w->entries)
                        entry_at(node)->needs_sweep = false;
                w->n_unswept = 0;
        }
        while (w->n_unswept > 0)
                w->unswept[--w->n_unswept]->needs_sweep = false;
}

/* Stores the names of the Services announced since the last sweep in @names and returns their number. Returns
 * SWEEP_NAMES_MAX + 1 if there are more than SWEEP_NAMES_MAX. */
static size_t collect_unswept(
        const struct service_status_writer *w, const char *names[static SWEEP_NAMES_MAX])
{
        size_t n = 0;

        if (w->n_unswept != UNSWEPT_UNKNOWN) {
                for (size_t i = 0; i < w->n_unswept; i++)
                        if (w->unswept[i]->announced)
                                names[n++] = service_name(w->unswept[i]);
                return n;
        }
        TREE_FOREACH (node, &w->entries) {
                const struct service_status_entry *e = entry_at(node);

                if (!e->needs_sweep || !e->announced)
                        continue;
                if (n == SWEEP_NAMES_MAX)
                        return n + 1;
                names[n++] = service_name(e);
        }
        return n;
}

static void start_sweep(struct service_status_writer *w)
{
        uint64_t now = uv_now(w->timer.loop);
        const char *names[SWEEP_NAMES_MAX];
        size_t n = collect_unswept(w, names);
        bool full = n > SWEEP_NAMES_MAX || w->needs_full_sweep;

        assert(!w->sweep);
        w->sweep_at_ms = 0;
        if (n == 0 && !full)
                return;
        if (full && !w->needs_full_sweep && w->last_full_sweep_ms != 0 &&
                now - w->last_full_sweep_ms < FULL_SWEEP_INTERVAL_MS) {
                schedule_sweep(w, w->last_full_sweep_ms + FULL_SWEEP_INTERVAL_MS - now);
                return;
        }
        mark_all_swept(w);
        if (full)
                w->last_full_sweep_ms = now;
        w->needs_full_sweep = false;
        if (status_sweep_start(&w->sweep,
                    &(struct status_sweep_conf){ .kube = w->kube,
                            .kind = w->kind,
                            .ns = w->ns,
                            .node = w->node,
                            .services = names,
                            .n_services = full ? 0 : n,
                            .is_announced = is_announced,
                            .on_stale_found = on_stale_found,
                            .on_done = on_sweep_done,
                            .ctx = w }) < 0) {
                w->needs_full_sweep = true;
                schedule_sweep(w, w->sweep_delay_ms);
                return;
        }
        closer_ref(&w->closer);
}

/* ---- informer callbacks ---- */

static bool has_service(const struct object *o)
{
        return o && status_object_of(o)->service_name[0] != '\0';
}

static void unlink_object(struct service_status_writer *w, const struct object *old)
{
        struct service_status_entry *e =
                entry_find(w, status_object_of(old)->service_ns, status_object_of(old)->service_name);

        if (!e || e->cached != old)
                return;
        e->cached = nullptr;
        e->rejected = false;
        if (e->expected == EXPECT_DELETED)
                set_expectation(e, 0);
        enqueue_or_free(e);
}

static void link_object(
        struct service_status_writer *w, const struct object *old, const struct object *updated)
{
        struct service_status_entry *e = entry_get_or_create(
                w, status_object_of(updated)->service_ns, status_object_of(updated)->service_name);

        if (e->cached && e->cached != old) {
                add_stale(w, updated->name);
                return;
        }
        e->cached = updated;
        e->rejected = false;
        if (e->expected == hash_version(updated->resource_version))
                set_expectation(e, 0);
        enqueue_or_free(e);
}

static void on_change(void *ctx, const struct object *old, const struct object *updated)
{
        struct service_status_writer *w = ctx;
        bool same = has_service(old) && has_service(updated) &&
                strcmp(status_object_of(old)->service_name, status_object_of(updated)->service_name) == 0 &&
                strcmp(status_object_of(old)->service_ns, status_object_of(updated)->service_ns) == 0;

        if (w->closer.closing)
                return;
        if (has_service(old) && !same)
                unlink_object(w, old);
        if (has_service(updated))
                link_object(w, old, updated);
        process_queue(w);
}

static bool is_new_announcement(const struct service_status_entry *e)
{
        const bool has_status = e->cached && status_object_of(e->cached)->has_status;
        const bool is_recorded = has_status && !is_of_deleted_service(e);

        return e->announced && !is_recorded;
}

static void mark_synced(struct service_status_writer *w)
{
        if (w->synced || w->closer.closing)
                return;
        w->synced = true;
        for (struct service_status_entry *e = TAILQ_FIRST(&w->queue); e && w->on_new_announcement;
                e = TAILQ_NEXT(e, link))
                /* Nothing is written before the first sync, so every new announcement is still in the
                 * queue. */
                if (is_new_announcement(e))
                        w->on_new_announcement(w->ctx, e->ns, service_name(e));
}

static void on_synced(void *ctx)
{
        mark_synced(ctx);
        process_queue(ctx);
}

static void on_state(void *ctx, bool ok, int code, const char *message)
{
        struct service_status_writer *w = ctx;

        if (w->closer.closing)
                return;
        if (ok)
                report_result(w, 0);
        report_permanent_error(w, code, message);
        if (is_permanent_error(code))
                mark_synced(w);
}

/* ---- lifecycle and public functions ---- */

static struct service_status_writer *writer_free(struct service_status_writer *w)
{
        if (!w)
                return nullptr;
        assert(w->in_flight == 0 && TAILQ_EMPTY(&w->stale_in_flight) && !w->sweep);
        while (w->entries.root)
                entry_free(entry_at(w->entries.root));
        for (struct service_status_stale *s; (s = TAILQ_FIRST(&w->stale)) != nullptr;) {
                TAILQ_REMOVE(&w->stale, s, link);
                free(s);
        }
        free(w->ns);
        free(w->node);
        free(w->pod);
        free(w->uid);
        free(w);
        return nullptr;
}
DEFINE_CLEANUP(struct service_status_writer, writer_free);

static void destroy(void *object)
{
        (void)writer_free(object);
}

int service_status_new(struct service_status_writer **ret, const struct service_status_conf *conf)
{
        CLEANUP(writer_freep) struct service_status_writer *w = xcalloc(1, sizeof(*w));
        char label[LABEL_VALUE_MAX];
        int r;

        w->ns = xstrdup(conf->ns);
        w->node = xstrdup(conf->node);
        w->kube = conf->kube;
        w->kind = conf->kind;
        w->is_exclusive = conf->is_exclusive;
        w->warn = conf->warn;
        w->on_new_announcement = conf->on_new_announcement;
        w->on_result = conf->on_result;
        w->ctx = conf->ctx;
        w->sweep_delay_ms = conf->sweep_delay_ms ? conf->sweep_delay_ms : 2000;
        w->retain_ms = conf->retain_ms;
        w->backoff = (struct backoff){ .base_ms = 1000, .cap_ms = 300000 };
        w->rng.state = uv_hrtime() ^ (uint64_t)getpid();
        TAILQ_INIT(&w->queue);
        TAILQ_INIT(&w->expecting);
        TAILQ_INIT(&w->stale);
        TAILQ_INIT(&w->stale_in_flight);
        r = informer_new(&w->informer, conf->kube,
                &(struct informer_conf){ .type = w->kind->type,
                        .ns = conf->ns,
                        .query = SERVICE_STATUS_BY_NODE,
                        .query_value = label_value(label, conf->node),
                        .decode = w->kind->decode,
                        .on_change = on_change,
                        .on_synced = on_synced,
                        .on_state = on_state,
                        .debounce_denials = true,
                        .ctx = w });
        if (r < 0)
                return r;
        (void)uv_timer_init(kube_loop(conf->kube), &w->timer); /* Never fails. */
        closer_init(&w->closer, destroy, w);

        *ret = TAKE(w);
        return 0;
}

void service_status_close(struct service_status_writer *w, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&w->closer, closed, ctx))
                return;
        TREE_FOREACH (node, &w->entries)
                if (entry_at(node)->request)
                        kube_cancel(entry_at(node)->request);
        for (struct service_status_stale *s = TAILQ_FIRST(&w->stale_in_flight); s; s = TAILQ_NEXT(s, link))
                kube_cancel(s->request);
        if (w->sweep)
                status_sweep_cancel(w->sweep);
        informer_close(w->informer, closer_unref, closer_ref(&w->closer));
        closer_close_last(&w->closer, &w->timer);
}

void service_status_set_owner(struct service_status_writer *w, const char *pod, const char *uid)
{
        free(w->pod);
        free(w->uid);
        w->pod = xstrdup(pod);
        w->uid = xstrdup(uid);
        enqueue_all(w, false);
        process_queue(w);
}

void service_status_announce(struct service_status_writer *w, const struct object *service,
        const struct ip_pair *ips, const char *const *names, size_t n)
{
        struct service_status_entry *e = entry_get_or_create(w, service->ns, service->name);

        e->service_uid_hash = status_hash_uid(service);
        e->ips = *ips;
        free(e->names);
        e->names = status_object_copy_names(names, n);
        e->n_names = (unsigned)n;
        e->rejected = false;
        if (w->is_exclusive && !e->announced) {
                mark_unswept(e);
                schedule_sweep(w, w->sweep_delay_ms);
        }
        e->announced = e->was_announced = true;
        enqueue_or_free(e);
        process_queue(w);
}

bool service_status_is_synced(const struct service_status_writer *w)
{
        return w->synced;
}

bool service_status_exists(const struct service_status_writer *w, const struct object *service)
{
        const struct service_status_entry *e = entry_find(w, service->ns, service->name);
        bool has_status = e && e->cached && status_object_of(e->cached)->has_status;

        if (!has_status)
                return false;
        if (!status_is_for(status_object_of(e->cached)->service_uid_hash, service))
                return false;
        if (e->announced)
                return true;
        return !e->was_announced && e->cached->created_s >= service->created_s;
}

void service_status_withdraw(struct service_status_writer *w, const char *ns, const char *name)
{
        struct service_status_entry *e = entry_find(w, ns, name);

        if (!e)
                return;
        e->announced = false;
        e->rejected = false;
        enqueue_or_free(e);
        process_queue(w);
}

void service_status_start(struct service_status_writer *w)
{
        if (!w->started && w->retain_ms)
                w->retain_until_ms = uv_now(w->timer.loop) + w->retain_ms;
        w->started = true;
        process_queue(w);
}
