/* SPDX-License-Identifier: Apache-2.0 */
/* Implements l2status.h with one entry for each Service that this node announces or has an object for. An
 * entry that needs a write is queued at most once, and at most IN_FLIGHT requests run at a time.
 *
 * Creating an object takes two requests: a POST, then a PATCH of the status under the name that the API
 * server generated. Every other action takes one request. Fixed names would not save a request, because the
 * status is a subresource. Objects with generated names, from upstream MetalLB or from metallb-c, would also
 * still have to be adopted.
 *
 * After a write, the entry waits until the watch delivers the resourceVersion from the response, or until
 * OBSERVE_TIMEOUT_MS has passed. This prevents a stale cached copy from causing the same write again. A
 * failed write requeues the entry and pauses all entries. */
#include "speaker/status/l2status.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <unistd.h>

#include "common/api/label.h"
#include "common/base/backoff.h"
#include "common/base/tree.h"
#include "common/kube/denied.h"
#include "common/kube/informer.h"
#include "common/kube/peek.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "speaker/status/l2object.h"
#include "speaker/status/l2sweep.h"

#define RESOURCE  "servicel2statuses"
#define IN_FLIGHT 8
#define ECHO_MS   30000
#define SAY_MS    3600000
#define MERCY_MS  600000 /* Wait before retrying a write that was rejected for one object only. */
/* Maximum number of Services that a sweep selects by name. With more, it lists the objects of all
 * Services. */
#define SWEEP_MAX 50
/* Minimum time between two sweeps of all Services while new Services keep arriving, because such a list is
 * expensive. */
#define ALL_MS 30000
#define GONE   1 /* Value of l2status_entry.expected while waiting to observe a deletion. */

struct entry { /* The state of one Service. Keep it small: there may be thousands. */
        struct tree_node node; /* Ordered by namespace and name. */
        struct l2status_writer *w;
        const struct object *have; /* The Service's object in the informer's store; NULL if none. */
        TAILQ_ENTRY(entry) link; /* Link in either the queue or the expecting list. */
        struct kube_request *request;
        /* Hash of the resourceVersion that the watch must deliver, or EXPECT_DELETED; 0 if not waiting. */
        uint64_t echo;
        uint64_t echo_due_ms;
        char **interfaces; /* A single allocation; NULL means all interfaces. */
        unsigned n_interfaces;
        bool wanted, queued, busy;
        /* The last write was rejected or had no effect. No write is sent until the entry changes or
         * retry_rejected_ms is reached. While busy is set, this flag instead means that the entry has not
         * changed since the request was sent. */
        bool refused;
        bool fresh; /* This node started announcing the Service after the last sweep. */
        bool came; /* This process has announced the Service at some time. */
        /* This process has written the status. Fields that are still missing are not in the installed CRD. */
        bool said;
        char ns[]; /* The Service's namespace, followed by its name; see service_name(). */
};
TAILQ_HEAD(entry_list, entry);

struct spare { /* An object to delete: a duplicate from this node, or a leftover from another node. */
        TAILQ_ENTRY(spare) link;
        struct l2status_writer *w;
        struct kube_request *request; /* The DELETE in flight; NULL while queued. */
        char name[];
};
TAILQ_HEAD(spare_list, spare);

enum need { NOTHING, CREATE, OWN, STATUS, DELETE };

struct l2status_writer {
        struct kube *kube;
        struct informer *informer;
        struct l2sweep *sweep;
        char *ns, *node, *pod, *uid;
        struct tree entries;
        struct entry_list queue, echoing;
        struct spare_list spares, sent_spares;
        unsigned in_flight;
        bool begun, paused, known;
        void (*on_new)(void *ctx, const char *ns, const char *name);
        void *ctx;
        bool sweep_all; /* The next sweep covers all Services, not only the newly announced ones. */
        unsigned sweep_ms, keep_ms;
        uint64_t sweep_at_ms; /* When the next sweep is due; 0 if not scheduled. */
        uint64_t all_at_ms; /* When the last sweep of all Services started; 0 if never. */
        /* Until when an earlier speaker's objects are retained; 0 outside that period. */
        uint64_t keep_until_ms;
        uint64_t pause_until_ms;
        uint64_t mercy_ms; /* When rejected entries are retried; 0 if there are none. */
        struct permission_state rights[DELETE + 1]; /* Indexed by action. Both kinds of patch use ACTION_SET_STATUS. */
        uv_timer_t timer;
        struct backoff backoff;
        struct rng rng;
        struct log_limit said;
        bool closing;
        unsigned n_open; /* Counts the informer, the timer, requests in flight and a running sweep. */
        void (*closed)(void *ctx);
        void *closed_ctx;
};

/* ---- entries ---- */

static uint64_t echo_of(const char *rv)
{
        /* Any string hash works here. Setting bit 1 keeps the result distinct from 0 and EXPECT_DELETED. */
        return l2object_owner(rv) | 2;
}

static const char *name_of(const struct entry *e)
{
        return e->ns + strlen(e->ns) + 1;
}

static struct l2announcement announcement(const struct entry *e)
{
        return (struct l2announcement){ .node = e->w->node,
                .service_ns = e->ns,
                .service_name = name_of(e),
                .interfaces = (const char *const *)e->interfaces,
                .n_interfaces = e->n_interfaces };
}

static struct entry *entry_at(struct tree_node *node) /* Returns NULL if @node is NULL. */
{
        return node ? container_of(node, struct entry, node) : NULL;
}

static int key_cmp(const void *key, struct tree_node *node)
{
        const struct entry *e = entry_at(node);
        const char *const *service = key; /* The namespace, then the name. */
        int order = strcmp(service[0], e->ns);

        return order != 0 ? order : strcmp(service[1], name_of(e));
}

static int entry_cmp(struct tree_node *a, struct tree_node *b)
{
        return key_cmp((const char *[]){ entry_at(a)->ns, name_of(entry_at(a)) }, b);
}

/* Finds an entry without allocating, because handling a deletion must not fail when memory is short. */
static struct entry *entry_find(const struct l2status_writer *w, const char *ns, const char *name)
{
        return entry_at(tree_find(&w->entries, (const char *[]){ ns, name }, key_cmp));
}

static struct entry *entry_make(struct l2status_writer *w, const char *ns, const char *name)
{
        size_t ns_len = strlen(ns) + 1, name_len = strlen(name) + 1;
        struct entry *e = entry_find(w, ns, name);

        if (e)
                return e;
        e = calloc(1, sizeof(*e) + ns_len + name_len);
        if (!e)
                return NULL;
        e->w = w;
        memcpy(e->ns, ns, ns_len);
        memcpy(e->ns + ns_len, name, name_len);
        (void)tree_insert(&w->entries, &e->node, entry_cmp); /* Cannot fail: the key is not in the tree. */
        return e;
}

static void entry_free(struct entry *e)
{
        tree_remove(&e->w->entries, &e->node);
        if (e->queued)
                TAILQ_REMOVE(&e->w->queue, e, link);
        if (e->echo)
                TAILQ_REMOVE(&e->w->echoing, e, link);
        free(e->interfaces);
        free(e);
}

static enum need entry_need(const struct entry *e)
{
        const struct l2object *have = l2object_of(e->have);
        const struct l2status_writer *w = e->w;

        if (e->refused || e->busy || e->echo)
                return NOTHING;
        if (!e->wanted && !e->came && w->keep_until_ms)
                return NOTHING;
        if (!e->wanted || !have)
                return e->wanted ? CREATE : have ? DELETE : NOTHING;
        if (have->has_status && have->identity != l2object_identity(w->node, e->ns, name_of(e)))
                /* These status fields are immutable, so the object is deleted and recreated. */
                return DELETE;
        if (w->uid && have->owner != l2object_owner(w->uid))
                return OWN;
        if (!have->has_status || !have->is_sorted || !(have->is_named || e->said) ||
                have->interfaces != l2object_interfaces((const char *const *)e->interfaces, e->n_interfaces))
                return STATUS;
        return NOTHING;
}

/* ---- timer: backoff, unobserved writes, sweeps ---- */

static void pump(struct l2status_writer *w);
static void settle(struct entry *e);
static void sweep(struct l2status_writer *w);

static void on_timer(uv_timer_t *t);

static void arm(struct l2status_writer *w)
{
        const struct entry *first = TAILQ_FIRST(&w->echoing);
        uint64_t due = first ? first->echo_due_ms : UINT64_MAX;

        if (w->closing)
                return;
        if (w->paused)
                due = MIN(due, w->pause_until_ms);
        if (w->sweep_at_ms && w->begun && !w->sweep)
                due = MIN(due, w->sweep_at_ms);
        if (w->keep_until_ms)
                due = MIN(due, w->keep_until_ms);
        if (w->mercy_ms)
                due = MIN(due, w->mercy_ms);
        if (due == UINT64_MAX)
                (void)uv_timer_stop(&w->timer);
        else
                timer_at(&w->timer, on_timer, due);
}

static void settle_all(struct l2status_writer *w, bool with_refused)
{
        for (struct entry *e = entry_at(tree_first(&w->entries)), *next; e; e = next) {
                next = entry_at(tree_next(&e->node));
                e->refused &= !with_refused || e->busy;
                settle(e);
        }
}

static void await(struct entry *e, uint64_t echo)
{
        if (e->echo)
                TAILQ_REMOVE(&e->w->echoing, e, link);
        e->echo = echo;
        if (!echo)
                return;
        e->echo_due_ms = uv_now(e->w->timer.loop) + ECHO_MS;
        /* All entries have the same timeout, so appending keeps the list sorted by deadline. */
        TAILQ_INSERT_TAIL(&e->w->echoing, e, link);
}

static void on_timer(uv_timer_t *t)
{
        struct l2status_writer *w = container_of(t, struct l2status_writer, timer);
        uint64_t now = uv_now(t->loop);

        if (w->closing)
                return;
        if (w->paused && now >= w->pause_until_ms)
                w->paused = false;
        for (struct entry *e; (e = TAILQ_FIRST(&w->echoing)) != NULL && now >= e->echo_due_ms;) {
                await(e, 0);
                settle(e);
        }
        if (w->sweep_at_ms && now >= w->sweep_at_ms && w->begun && !w->sweep)
                sweep(w);
        if (w->keep_until_ms && now >= w->keep_until_ms) {
                /* The objects of an earlier speaker whose Services were not announced again can now be
                 * deleted. */
                w->keep_until_ms = 0;
                settle_all(w, false);
        }
        if (w->mercy_ms && now >= w->mercy_ms) {
                w->mercy_ms = 0;
                settle_all(w, true);
        }
        pump(w);
}

static void pause_writing(struct l2status_writer *w, unsigned retry_after_s)
{
        if (w->paused)
                return; /* Concurrent requests tend to fail together; back off only once for them. */
        w->paused = true;
        w->pause_until_ms = uv_now(w->timer.loop) + backoff_next_after(&w->backoff, &w->rng, retry_after_s);
}

/* True if the resource is not served, RBAC denies access, or the API server rejects the request. */
static bool is_final(int code)
{
        return code == ERR_DENIED || code == ERR_MISSING || code == ERR_REJECTED;
}

static void complain(struct l2status_writer *w, int code, const char *words)
{
        if (is_final(code) && log_limit_ok(&w->said, uv_now(w->timer.loop), SAY_MS, NULL))
                log_warn("ServiceL2Status objects cannot be kept up to date; nothing else depends on them",
                        F_STR("reason", words), F_STR("mend", kube_error_hint(code)), F_ERR(code));
}

/* ---- requests ---- */

static void one_less(struct l2status_writer *w)
{
        void (*closed)(void *ctx) = w->closed;
        void *ctx = w->closed_ctx;

        if (--w->n_open > 0 || !w->closing)
                return;
        while (w->entries.root)
                entry_free(entry_at(w->entries.root));
        for (struct spare *s; (s = TAILQ_FIRST(&w->spares)) != NULL;) {
                TAILQ_REMOVE(&w->spares, s, link);
                free(s);
        }
        free(w->ns);
        free(w->node);
        free(w->pod);
        free(w->uid);
        free(w);
        if (closed)
                closed(ctx);
}

static int request(struct l2status_writer *w, struct kube_request **ret, const char *method, const char *name,
        const char *sub, const struct buf *body, void (*on_done)(void *ctx, const struct kube_response *res),
        void *ctx)
{
        CLEANUP(buf_fini) struct buf path = BUF_INIT;
        bool is_patch = strcmp(method, "PATCH") == 0;
        struct kube_call call = {
                .method = method,
                .content_type = is_patch ? KUBE_MERGE_PATCH : NULL,
                .body = body ? buf_str(body) : NULL,
                .body_len = body ? body->len : 0,
                .on_done = on_done,
                .ctx = ctx,
                .verb = is_patch ? "patch"
                        : name   ? "delete"
                                 : "create",
                .resource = RESOURCE,
        };
        int r;

        kube_path(&path, "metallb.io", "v1beta1", w->ns, RESOURCE, name, sub);
        call.path = buf_str(&path);
        if (!buf_ok(&path) || (body && !buf_ok(body)))
                return -ENOMEM;
        r = kube_send(w->kube, ret, &call);
        if (r < 0)
                return r;
        w->in_flight++;
        w->n_open++;
        return 0;
}

/* Parses a response that contains the object. Returns the hash of its resourceVersion, or 0 if there is none.
 * Appends the object's name to @name unless @name is NULL. */
static uint64_t read_answer(const struct kube_response *res, struct buf *name)
{
        struct peek p;

        peek_names(&p, res->body, res->len);
        if (name)
                buf_adds(name, p.name);
        return p.rv[0] != '\0' ? echo_of(p.rv) : 0;
}

/* Makes the entry wait for the watch to deliver @expected, unless the cache already shows that state. */
static void await_version(struct entry *e, uint64_t echo)
{
        bool here = echo == GONE ? !e->have : e->have && echo_of(e->have->resource_version) == echo;

        await(e, here ? 0 : echo);
        /* If the write succeeded but the cached object never changed, a policy is reverting the write. Treat
         * that as a rejection. */
        e->refused = e->refused && here;
}

/* Handles the response to the last request of an action. If @code is 0, the watch is expected to deliver
 * @expected. */
static void ended(struct entry *e, int code, uint64_t echo, const struct kube_response *res)
{
        struct l2status_writer *w = e->w;

        e->request = NULL;
        e->busy = false;
        w->in_flight--;
        if (!w->closing) {
                if (code == 0) {
                        backoff_reset(&w->backoff);
                        await_version(e, echo);
                } else {
                        complain(w, code, res->error);
                        e->refused = code == ERR_REJECTED;
                        if (!e->refused)
                                pause_writing(w, res->retry_after_s);
                }
                if (e->refused && !w->mercy_ms)
                        w->mercy_ms = uv_now(w->timer.loop) + MERCY_MS;
                settle(e);
                pump(w);
        }
        one_less(w);
}

static void on_written(void *ctx, const struct kube_response *res)
{
        struct entry *e = ctx;
        int code = denied_classify_write(e->w->kube, &e->w->rights[STATUS], res);

        if (code == ERR_MISSING && e->have)
                ended(e, 0, GONE, res); /* The object was deleted; wait for the watch to confirm that. */
        else
                ended(e, code, read_answer(res, NULL), res);
}

static void on_deleted(void *ctx, const struct kube_response *res)
{
        struct entry *e = ctx;
        int code = denied_classify_write(e->w->kube, &e->w->rights[DELETE], res);

        ended(e, code == ERR_MISSING ? 0 : code, GONE, res);
}

/* The POST creates the object without a status, so send the status patch next. If that patch fails, the watch
 * delivers the object and it is reconciled like any other. */
static void on_created(void *ctx, const struct kube_response *res)
{
        CLEANUP(buf_fini) struct buf name = BUF_INIT, body = BUF_INIT;
        struct entry *e = ctx;
        struct l2status_writer *w = e->w;
        int code = denied_classify_write(w->kube, &w->rights[CREATE], res);
        uint64_t echo = read_answer(res, &name);

        if (!w->closing && code == 0) {
                const struct l2announcement a = announcement(e);

                backoff_reset(&w->backoff);
                e->said = true;
                l2object_add_status(&body, &a);
                if (e->wanted && name.len > 0 && buf_ok(&name) &&
                        request(w, &e->request, "PATCH", buf_str(&name), "status", &body, on_written, e) ==
                                0) {
                        w->in_flight--;
                        one_less(w);
                        return;
                }
        }
        ended(e, code, echo, res);
}

static int start(struct entry *e, enum need need)
{
        CLEANUP(buf_fini) struct buf body = BUF_INIT;
        const struct l2announcement a = announcement(e);
        struct l2status_writer *w = e->w;
        const char *name = e->have ? e->have->name : NULL;

        switch (need) {
        case CREATE:
                l2object_add_new(&body, &a, w->pod, w->uid);
                return request(w, &e->request, "POST", NULL, NULL, &body, on_created, e);
        case OWN:
                l2object_add_owner(&body, w->pod, w->uid);
                return request(w, &e->request, "PATCH", name, NULL, &body, on_written, e);
        case STATUS:
                e->said = true;
                l2object_add_status(&body, &a);
                return request(w, &e->request, "PATCH", name, "status", &body, on_written, e);
        case DELETE: return request(w, &e->request, "DELETE", name, NULL, NULL, on_deleted, e);
        case NOTHING: break;
        }
        return 0;
}

/* Queues the entry if it needs a write. Frees the entry if its Service is not announced, has no object, and
 * has no write pending. */
static void settle(struct entry *e)
{
        if (entry_need(e) != NOTHING && !e->queued) {
                e->queued = true;
                TAILQ_INSERT_TAIL(&e->w->queue, e, link);
        } else if (!e->wanted && !e->have && !e->busy && !e->echo) {
                entry_free(e);
        }
}

static void on_spare_deleted(void *ctx, const struct kube_response *res)
{
        struct spare *s = ctx;
        struct l2status_writer *w = s->w;
        int code = denied_classify_write(w->kube, &w->rights[DELETE], res);

        TAILQ_REMOVE(&w->sent_spares, s, link);
        w->in_flight--;
        s->request = NULL;
        if (w->closing || code == 0 || code == ERR_MISSING || code == ERR_REJECTED) {
                free(s);
        } else {
                complain(w, code, res->error);
                pause_writing(w, res->retry_after_s);
                TAILQ_INSERT_TAIL(&w->spares, s, link);
        }
        if (!w->closing)
                pump(w);
        one_less(w);
}

static void pump(struct l2status_writer *w)
{
        bool may = w->begun && informer_is_synced(w->informer);

        while (may && !w->closing && !w->paused && w->in_flight < IN_FLIGHT) {
                struct spare *s = TAILQ_FIRST(&w->spares);
                struct entry *e = TAILQ_FIRST(&w->queue);
                enum need need = NOTHING;

                if (e) {
                        TAILQ_REMOVE(&w->queue, e, link);
                        e->queued = false;
                        need = entry_need(e);
                }
                if (need != NOTHING) {
                        e->busy = e->refused = true;
                        if (start(e, need) < 0) {
                                e->busy = e->refused = false;
                                pause_writing(w, 0);
                                settle(e);
                        }
                } else if (!e && s) {
                        if (request(w, &s->request, "DELETE", s->name, NULL, NULL, on_spare_deleted, s) < 0) {
                                pause_writing(w, 0);
                                continue;
                        }
                        TAILQ_REMOVE(&w->spares, s, link);
                        TAILQ_INSERT_TAIL(&w->sent_spares, s, link);
                } else if (!e) {
                        break;
                } else {
                        settle(e);
                }
        }
        arm(w);
}

static void add_spare(struct l2status_writer *w, const char *name)
{
        size_t len = strlen(name) + 1;
        struct spare *s = malloc(sizeof(*s) + len);

        if (!s)
                /* Out of memory. The object stays until a later sweep or the next speaker finds it. */
                return;
        s->w = w;
        s->request = NULL;
        memcpy(s->name, name, len);
        TAILQ_INSERT_TAIL(&w->spares, s, link);
}

/* ---- sweeping other nodes' stale objects ---- */

static bool is_ours(void *ctx, const char *ns, const char *name)
{
        const struct entry *e = entry_find(ctx, ns, name);

        return e && e->wanted;
}

static void on_foreign(void *ctx, const char *object)
{
        add_spare(ctx, object);
}

static void plan_sweep(struct l2status_writer *w, uint64_t in_ms)
{
        if (w->sweep_at_ms == 0)
                w->sweep_at_ms = uv_now(w->timer.loop) + in_ms + 1;
}

static void on_swept(void *ctx, int code)
{
        struct l2status_writer *w = ctx;

        w->sweep = NULL;
        if (!w->closing && code < 0) {
                w->sweep_all = true;
                plan_sweep(w, backoff_next(&w->backoff, &w->rng));
        }
        if (!w->closing)
                pump(w);
        one_less(w);
}

/* Stores the names of the Services announced since the last sweep in @names and returns their number. Returns
 * SWEEP_NAMES_MAX + 1 if they do not all fit. */
static size_t list_fresh(const struct l2status_writer *w, const char *names[static SWEEP_MAX])
{
        size_t n = 0;

        TREE_FOREACH (node, &w->entries) {
                const struct entry *e = entry_at(node);

                if (!e->fresh || !e->wanted)
                        continue;
                if (n == SWEEP_MAX)
                        return n + 1;
                names[n++] = name_of(e);
        }
        return n;
}

static void sweep(struct l2status_writer *w)
{
        uint64_t now = uv_now(w->timer.loop);
        const char *names[SWEEP_MAX];
        size_t n = list_fresh(w, names);
        bool all = n > SWEEP_MAX || w->sweep_all;

        w->sweep_at_ms = 0;
        if (n == 0 && !all)
                return;
        if (all && !w->sweep_all && w->all_at_ms != 0 && now - w->all_at_ms < ALL_MS) {
                plan_sweep(w, w->all_at_ms + ALL_MS - now);
                return;
        }
        TREE_FOREACH (node, &w->entries)
                entry_at(node)->fresh = false;
        if (all)
                w->all_at_ms = now;
        w->sweep_all = false;
        if (l2sweep_start(&w->sweep,
                    &(struct l2sweep_conf){ .kube = w->kube,
                            .ns = w->ns,
                            .node = w->node,
                            .services = names,
                            .n_services = all ? 0 : n,
                            .is_ours = is_ours,
                            .on_foreign = on_foreign,
                            .on_done = on_swept,
                            .ctx = w }) < 0) {
                w->sweep_all = true;
                plan_sweep(w, w->sweep_ms);
                return;
        }
        w->n_open++;
}

/* ---- informer callbacks ---- */

static bool has_service(const struct object *o)
{
        return o && l2object_of(o)->service_name[0] != '\0';
}

static void forget(struct l2status_writer *w, const struct object *old)
{
        struct entry *e = entry_find(w, l2object_of(old)->service_ns, l2object_of(old)->service_name);

        if (!e || e->have != old)
                return;
        e->have = NULL;
        e->refused = false;
        if (e->echo == GONE)
                await(e, 0);
        settle(e);
}

static void learn(struct l2status_writer *w, const struct object *old, const struct object *now)
{
        struct entry *e = entry_make(w, l2object_of(now)->service_ns, l2object_of(now)->service_name);

        if (!e)
                return; /* Out of memory. The object is ignored until it changes again. */
        if (e->have && e->have != old) {
                add_spare(w, now->name);
                return;
        }
        e->have = now;
        e->refused = false;
        if (e->echo == echo_of(now->resource_version))
                await(e, 0);
        settle(e);
}

static void on_change(void *ctx, const struct object *old, const struct object *now)
{
        struct l2status_writer *w = ctx;
        bool same = has_service(old) && has_service(now) &&
                strcmp(l2object_of(old)->service_name, l2object_of(now)->service_name) == 0 &&
                strcmp(l2object_of(old)->service_ns, l2object_of(now)->service_ns) == 0;

        if (w->closing)
                return;
        if (has_service(old) && !same)
                forget(w, old);
        if (has_service(now))
                learn(w, old, now);
        pump(w);
}

static bool is_new(const struct entry *e)
{
        return e->wanted && !(e->have && l2object_of(e->have)->has_status);
}

static void now_known(struct l2status_writer *w)
{
        if (w->known || w->closing)
                return;
        w->known = true;
        for (struct entry *e = TAILQ_FIRST(&w->queue); e && w->on_new; e = TAILQ_NEXT(e, link))
                /* Nothing is written before the first sync, so every new announcement is still in the
                 * queue. */
                if (is_new(e))
                        w->on_new(w->ctx, e->ns, name_of(e));
}

static void on_synced(void *ctx)
{
        now_known(ctx);
        pump(ctx);
}

static void on_state(void *ctx, bool ok, int code, const char *words)
{
        struct l2status_writer *w = ctx;

        if (ok || w->closing)
                return;
        complain(w, code, words);
        if (is_final(code))
                now_known(w);
}

/* ---- lifecycle and public functions ---- */

/* Frees a writer that has no open handles yet. */
static struct l2status_writer *writer_free(struct l2status_writer *w)
{
        if (!w)
                return NULL;
        free(w->ns);
        free(w->node);
        free(w);
        return NULL;
}
DEFINE_CLEANUP(struct l2status_writer, writer_free);

int l2status_new(struct l2status_writer **ret, const struct l2status_conf *conf)
{
        CLEANUP(writer_freep) struct l2status_writer *w = calloc(1, sizeof(*w));
        CLEANUP(buf_fini) struct buf path = BUF_INIT, query = BUF_INIT;
        char label[LABEL_VALUE_MAX];
        int r;

        if (!w)
                return -ENOMEM;
        w->ns = strdup(conf->ns);
        w->node = strdup(conf->node);
        w->kube = conf->kube;
        w->on_new = conf->on_new;
        w->ctx = conf->ctx;
        w->sweep_ms = conf->sweep_ms ? conf->sweep_ms : 2000;
        w->keep_ms = conf->keep_ms;
        w->backoff = (struct backoff){ .base_ms = 1000, .cap_ms = 300000 };
        w->rng.state = uv_hrtime() ^ (uint64_t)getpid();
        TAILQ_INIT(&w->queue);
        TAILQ_INIT(&w->echoing);
        TAILQ_INIT(&w->spares);
        TAILQ_INIT(&w->sent_spares);
        kube_path(&path, "metallb.io", "v1beta1", conf->ns, RESOURCE, NULL, NULL);
        buf_adds(&query, "labelSelector=metallb.io%2Fnode%3D");
        buf_add_url(&query, label_value(label, conf->node));
        if (!w->ns || !w->node || !buf_ok(&path) || !buf_ok(&query))
                return -ENOMEM;
        r = informer_new(&w->informer, conf->kube,
                &(struct informer_conf){ .path = buf_str(&path),
                        .query = buf_str(&query),
                        .resource = RESOURCE,
                        .decode = l2object_decode,
                        .on_change = on_change,
                        .on_synced = on_synced,
                        .on_state = on_state,
                        .debounce_denials = true,
                        .ctx = w });
        if (r < 0)
                return r;
        (void)uv_timer_init(kube_loop(conf->kube), &w->timer); /* Never fails. */
        w->n_open = 2;

        *ret = TAKE(w);
        return 0;
}

static void on_informer_closed(void *ctx)
{
        one_less(ctx);
}

static void on_timer_closed(uv_handle_t *h)
{
        one_less(container_of((uv_timer_t *)h, struct l2status_writer, timer));
}

void l2status_close(struct l2status_writer *w, void (*closed)(void *ctx), void *ctx)
{
        if (w->closing)
                return;
        w->closing = true;
        w->closed = closed;
        w->closed_ctx = ctx;
        TREE_FOREACH (node, &w->entries)
                if (entry_at(node)->request)
                        kube_cancel(entry_at(node)->request);
        for (struct spare *s = TAILQ_FIRST(&w->sent_spares); s; s = TAILQ_NEXT(s, link))
                kube_cancel(s->request);
        if (w->sweep)
                l2sweep_cancel(w->sweep);
        informer_close(w->informer, on_informer_closed, w);
        uv_close((uv_handle_t *)&w->timer, on_timer_closed);
}

void l2status_set_owner(struct l2status_writer *w, const char *pod, const char *uid)
{
        char *own_pod = strdup(pod), *own_uid = strdup(uid);

        if (!own_pod || !own_uid) { /* Out of memory. Continue without setting the owner. */
                free(own_pod);
                free(own_uid);
                return;
        }
        free(w->pod);
        free(w->uid);
        w->pod = own_pod;
        w->uid = own_uid;
        settle_all(w, false);
        pump(w);
}

int l2status_announced(
        struct l2status_writer *w, const char *ns, const char *name, const char *const *interfaces, size_t n)
{
        struct entry *e = entry_make(w, ns, name);
        char **copy;
        int r;

        if (!e)
                return -ENOMEM;
        r = l2object_copy_names(&copy, interfaces, n);
        if (r < 0) {
                settle(e);
                return r;
        }
        free(e->interfaces);
        e->interfaces = copy;
        e->n_interfaces = (unsigned)n;
        e->refused = false;
        if (!e->wanted) {
                e->wanted = e->fresh = e->came = true;
                plan_sweep(w, w->sweep_ms);
        }
        settle(e);
        pump(w);
        return 0;
}

bool l2status_is_known(const struct l2status_writer *w)
{
        return w->known;
}

bool l2status_has(const struct l2status_writer *w, const char *ns, const char *name)
{
        const struct entry *e = entry_find(w, ns, name);

        return e && (e->wanted || !e->came) && e->have && l2object_of(e->have)->has_status;
}

void l2status_withdrawn(struct l2status_writer *w, const char *ns, const char *name)
{
        struct entry *e = entry_find(w, ns, name);

        if (!e)
                return;
        e->wanted = false;
        e->refused = false;
        settle(e);
        pump(w);
}

void l2status_begin(struct l2status_writer *w)
{
        if (!w->begun && w->keep_ms)
                w->keep_until_ms = uv_now(w->timer.loop) + w->keep_ms;
        w->begun = true;
        pump(w);
}
