/* SPDX-License-Identifier: Apache-2.0 */
/* Implements status_sweep.h with a streamed list request whose label selector excludes this node. */
#include "speaker/status/status_sweep.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/label.h"
#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/kube/stream.h"
#include "speaker/status/status_object.h"

constexpr size_t OBJECT_MAX = 1 << 20;

struct status_sweep {
        /* The strings in conf are not used after status_sweep_start() returns. */
        struct status_sweep_conf conf;
        char node[LABEL_VALUE_MAX];
        struct stream *stream;
        struct kube_request *request;
        bool cancelled;
};

static struct status_sweep *status_sweep_free(struct status_sweep *s)
{
        if (!s)
                return nullptr;
        stream_free(s->stream);
        free(s);
        return nullptr;
}
DEFINE_CLEANUP(struct status_sweep, status_sweep_free);

static int on_object(void *ctx, const char *bytes, size_t len, bool truncated)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        CLEANUP(object_freep) struct object *o = nullptr;
        struct status_sweep *s = ctx;
        const cJSON *node;

        if (truncated || json_parse(&tree, bytes, len) < 0)
                return 0; /* Skip oversized or malformed objects; no speaker wrote them. */
        if (status_object_decode(&o, tree, s->conf.kind) < 0)
                return 0;
        node = cJSON_GetObjectItemCaseSensitive(json_at(tree, "metadata.labels"), "metallb.io/node");
        if (!cJSON_IsString(node) || strcmp(node->valuestring, s->node) == 0)
                return 0;
        if (!s->cancelled &&
                s->conf.is_announced(
                        s->conf.ctx, status_object_of(o)->service_ns, status_object_of(o)->service_name))
                s->conf.on_stale_found(s->conf.ctx, o->name);
        return 0;
}

static int on_data(void *ctx, const char *bytes, size_t len)
{
        struct status_sweep *s = ctx;

        return len > 0 ? stream_write(s->stream, bytes, len) : 0;
}

static void on_done(void *ctx, const struct kube_response *res)
{
        CLEANUP(status_sweep_freep) struct status_sweep *s = ctx;
        int code = kube_response_code(res);

        if (code == 0)
                code = stream_end(s->stream);
        s->conf.on_done(s->conf.ctx, s->cancelled ? -ECANCELED : code);
}

static void add_query(struct buf *b, const struct status_sweep_conf *conf, const char *node)
{
        CLEANUP(buf_fini) struct buf selector = {};

        buf_addf(&selector, "metallb.io/node!=%s", node);
        for (size_t i = 0; i < conf->n_services; i++)
                buf_addf(
                        &selector, "%s%s", i == 0 ? ",metallb.io/service-name in (" : ",", conf->services[i]);
        if (conf->n_services > 0)
                buf_adds(&selector, ")");
        /* resourceVersion=0 lets the API server respond from its cache. That is recent enough, because stale
         * objects are old. */
        buf_adds(b, "?resourceVersion=0&labelSelector=");
        buf_add_url(b, buf_str(&selector));
}

int status_sweep_start(struct status_sweep **ret, const struct status_sweep_conf *conf)
{
        CLEANUP(status_sweep_freep) struct status_sweep *s = xcalloc(1, sizeof(*s));
        CLEANUP(buf_fini) struct buf path = {};
        int r;

        s->conf = *conf;
        (void)label_value(s->node, conf->node);
        s->stream = stream_new(STREAM_LIST, OBJECT_MAX, on_object, s);
        kube_resource_path(&path, conf->kind->type, conf->ns, nullptr, nullptr);
        add_query(&path, conf, s->node);
        r = kube_send(conf->kube, &s->request,
                &(struct kube_call){ .method = "GET",
                        .path = buf_str(&path),
                        .stream = true,
                        .on_data = on_data,
                        .on_done = on_done,
                        .ctx = s,
                        .verb = "list",
                        .resource = conf->kind->type->plural });
        if (r < 0)
                return r;

        *ret = TAKE(s);
        return 0;
}

void status_sweep_cancel(struct status_sweep *s)
{
        if (s->cancelled)
                return;
        s->cancelled = true;
        kube_cancel(s->request);
}
