/* SPDX-License-Identifier: Apache-2.0 */
/* Implements pod_reader.h. Each read has its own timer, because the API client's timeout does not include the
 * time that a request waits in the client's queue. */
#include "speaker/control/pod_reader.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "speaker/control/pod_proof.h"

/* A response with more Pods is ignored, because the selector matches more than speakers. */
constexpr int PODS_MAX = 16;
/* The last part of a time limit runs as a second timer period. If this process was stalled, the loop then reads a
 * response that has already arrived. */
constexpr int LAST_READ_MS = 20;

struct pod_read {
        LIST_ENTRY(pod_read) link;
        struct pod_reader *reader;
        struct kube_request *request;
        uv_timer_t timer;
        char node[]; /* "" for this process's Pod. */
};

struct pod_reader {
        struct pod_reader_conf conf;
        struct arena *arena; /* Owns the strings of `conf`. */
        LIST_HEAD(, pod_read) reads;
        uv_timer_t last_handle; /* Never started. Closing it makes pod_reader_close() asynchronous. */
        struct closer closer;
};

struct pod_reader_list {
        struct object *objects[PODS_MAX];
        const struct pod *pods[PODS_MAX];
        size_t n;
};

static void list_fini(struct pod_reader_list *l)
{
        for (size_t i = 0; i < l->n; i++)
                (void)object_free(l->objects[i]);
}

/* Returns an error unless @res is a complete list of Pods. */
static int decode_list(struct pod_reader_list *l, const struct kube_response *res)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const cJSON *items, *item;
        const int code = kube_response_code(res);

        if (code < 0)
                return code;
        if (json_parse(&tree, res->body, res->len) < 0)
                return ERR_MALFORMED;
        if (json_arr(tree, "items", &items) < 0)
                return ERR_MALFORMED;
        cJSON_ArrayForEach (item, items) {
                if (l->n == PODS_MAX)
                        return ERR_TOO_BIG;
                if (pod_decode(&l->objects[l->n], item) < 0)
                        return ERR_MALFORMED;
                l->pods[l->n] = pod_of(l->objects[l->n]);
                l->n++;
        }
        return 0;
}

static void report(const struct pod_reader *r, const char *node, const struct kube_response *res)
{
        CLEANUP(list_fini) struct pod_reader_list l = {};
        const int code = decode_list(&l, res);
        const struct pod *pod;

        if (node[0] == '\0') {
                r->conf.on_own(r->conf.ctx, code, l.pods, l.n);
                return;
        }
        pod = code == 0 ? pod_proof_last_speaker(l.pods, l.n) : nullptr;
        if (pod)
                r->conf.on_node(r->conf.ctx, node, pod);
}

static void on_timer_closed(uv_handle_t *h)
{
        struct pod_read *read = container_of((uv_timer_t *)h, struct pod_read, timer);
        struct pod_reader *r = read->reader;

        free(read);
        closer_unref(&r->closer);
}

static void on_done(void *ctx, const struct kube_response *res)
{
        struct pod_read *read = ctx;

        LIST_REMOVE(read, link);
        uv_close((uv_handle_t *)&read->timer, on_timer_closed);
        if (!read->reader->closer.closing)
                report(read->reader, read->node, res);
}

static void on_timeout(uv_timer_t *t)
{
        kube_cancel(container_of(t, struct pod_read, timer)->request);
}

static void on_last_read(uv_timer_t *t)
{
        (void)uv_timer_start(t, on_timeout, LAST_READ_MS, 0);
}

/* Returns false if the read could not be started. */
static bool start_read(struct pod_reader *r, const char *node, struct buf *path, unsigned timeout_ms)
{
        const size_t size = strlen(node) + 1;
        CLEANUP(freep) struct pod_read *read = xcalloc(1, sizeof(*read) + size);
        const struct kube_call call = { .method = "GET",
                .path = buf_str(path),
                .urgent = node[0] == '\0', /* Status writes must not use up the short time limit. */
                .on_done = on_done,
                .ctx = read,
                .verb = "list",
                .resource = "pods" };

        if (kube_send(r->conf.kube, &read->request, &call) < 0)
                return false;
        read->reader = r;
        memcpy(read->node, node, size);
        (void)uv_timer_init(kube_loop(r->conf.kube), &read->timer); /* Never fails. */
        (void)uv_timer_start(&read->timer, on_last_read, timeout_ms - LAST_READ_MS, 0);
        LIST_INSERT_HEAD(&r->reads, read, link);
        closer_ref(&r->closer);
        (void)TAKE(read);
        return true;
}

static void select_by_field(
        struct buf *path, const struct pod_reader *r, const char *field, const char *value)
{
        kube_resource_path(path, &resource_pods, r->conf.ns, nullptr, nullptr);
        buf_addf(path, "?fieldSelector=%s%%3D", field);
        buf_add_url(path, value);
}

/* Returns false if the speaker Pods cannot be told from other Pods. */
static bool select_speakers(struct buf *path, const struct pod_reader *r, const char *node)
{
        select_by_field(path, r, "spec.nodeName", node);
        buf_adds(path, "&labelSelector=");
        buf_add_url(path, r->conf.labels);
        return r->conf.labels[0] != '\0';
}

static bool select_own(struct buf *path, const struct pod_reader *r)
{
        if (r->conf.pod[0] == '\0')
                return select_speakers(path, r, r->conf.node);
        select_by_field(path, r, "metadata.name", r->conf.pod);
        return true;
}

void pod_reader_read_own(struct pod_reader *r)
{
        CLEANUP(buf_fini) struct buf path = {};
        bool started;

        assert(!r->closer.closing);
        started = select_own(&path, r) && start_read(r, "", &path, POD_READER_OWN_MS);
        if (!started)
                r->conf.on_own(r->conf.ctx, ERR_MISSING, nullptr, 0);
}

static bool may_read(const struct pod_reader *r, const char *node)
{
        size_t n = 0;

        for (const struct pod_read *read = LIST_FIRST(&r->reads); read; read = LIST_NEXT(read, link), n++)
                if (strcmp(read->node, node) == 0)
                        return false;
        return n < POD_READER_MAX;
}

void pod_reader_read_node(struct pod_reader *r, const char *node)
{
        CLEANUP(buf_fini) struct buf path = {};

        assert(!r->closer.closing);
        if (node[0] == '\0')
                return;
        if (!may_read(r, node))
                return;
        if (select_speakers(&path, r, node))
                (void)start_read(r, node, &path, POD_READER_NODE_MS);
}

static void destroy(void *object)
{
        struct pod_reader *r = object;

        assert(LIST_EMPTY(&r->reads));
        (void)arena_free(r->arena);
        free(r);
}

struct pod_reader *pod_reader_new(const struct pod_reader_conf *conf)
{
        struct pod_reader *r = xcalloc(1, sizeof(*r));
        struct arena *a = arena_new(512);

        r->conf = *conf;
        r->conf.ns = arena_dup(a, conf->ns);
        r->conf.node = arena_dup(a, conf->node);
        r->conf.pod = arena_dup(a, conf->pod);
        r->conf.labels = arena_dup(a, conf->labels);
        r->arena = a;
        (void)uv_timer_init(kube_loop(conf->kube), &r->last_handle); /* Never fails. */
        closer_init(&r->closer, destroy, r);
        return r;
}

void pod_reader_close(struct pod_reader *r, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&r->closer, closed, ctx))
                return;
        for (struct pod_read *read = LIST_FIRST(&r->reads); read; read = LIST_NEXT(read, link))
                kube_cancel(read->request);
        closer_close_last(&r->closer, &r->last_handle);
}
