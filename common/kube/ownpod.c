/* SPDX-License-Identifier: Apache-2.0 */
/* Implements ownpod.h as a GET of the Pod, retried with a backoff from 1 s to 5 minutes. */
#include "common/kube/ownpod.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/backoff.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/kube/denied.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"

struct ownpod {
        struct kube *kube;
        char *path, *pod;
        void (*on_uid)(void *ctx, const char *uid);
        void *ctx;
        struct kube_request *request;
        uv_timer_t timer;
        struct backoff backoff;
        struct rng rng;
        struct permission_state permission;
        bool logged;
        bool failure_notified; /* on_uid has already been called with nullptr. */
        struct closer closer;
};

static void send_get(struct ownpod *p);

static void on_timer(uv_timer_t *t)
{
        struct ownpod *p = container_of(t, struct ownpod, timer);

        if (!p->closer.closing)
                send_get(p);
}

/* Schedules a retry and reports the failure. If there was no response at all, nothing is reported, because
 * other modules detect and log API server outages. */
static void on_lookup_failed(struct ownpod *p, int code, const struct kube_response *res)
{
        (void)uv_timer_start(
                &p->timer, on_timer, backoff_next_after(&p->backoff, &p->rng, res->retry_after_s), 0);
        code = denied_classify(p->kube, &p->permission, code);
        if (res->code < 0)
                return;
        if (!p->logged && code != -EAGAIN) {
                p->logged = true;
                log_warn(
                        "cannot read this Pod; objects are created without an owner reference until it can be read",
                        F_STR("pod", p->pod), F_STR("reason", res->error), F_ERR(code));
        }
        if (!p->failure_notified) {
                p->failure_notified = true;
                p->on_uid(p->ctx, nullptr);
        }
}

static void on_done(void *ctx, const struct kube_response *res)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        struct ownpod *p = ctx;
        int code = kube_response_code(res);
        const char *uid = "";

        p->request = nullptr;
        if (code == 0 && json_parse(&tree, res->body, res->len) == 0)
                uid = json_str_at(tree, "metadata.uid", "");
        if (!p->closer.closing && uid[0] != '\0')
                p->on_uid(p->ctx, uid);
        else if (!p->closer.closing)
                on_lookup_failed(p, code < 0 ? code : ERR_MALFORMED, res);
        closer_unref(&p->closer);
}

static void send_get(struct ownpod *p)
{
        const struct kube_call call = { .method = "GET",
                .path = p->path,
                .on_done = on_done,
                .ctx = p,
                .verb = "get",
                .resource = "pods" };

        assert(!p->request);
        if (kube_send(p->kube, &p->request, &call) < 0)
                (void)uv_timer_start(&p->timer, on_timer, backoff_next(&p->backoff, &p->rng), 0);
        else
                closer_ref(&p->closer);
}

static void destroy(void *object)
{
        struct ownpod *p = object;

        free(p->path);
        free(p->pod);
        free(p);
}

struct ownpod *ownpod_new(const struct ownpod_conf *conf)
{
        struct ownpod *p = xcalloc(1, sizeof(*p));
        CLEANUP(buf_fini) struct buf path = {};

        p->kube = conf->kube;
        p->on_uid = conf->on_uid;
        p->ctx = conf->ctx;
        p->backoff = (struct backoff){ .base_ms = 1000, .cap_ms = 300000 };
        p->rng.state = uv_hrtime() ^ (uint64_t)getpid();
        kube_path(&path, "", "v1", conf->ns, "pods", conf->pod, nullptr);
        p->path = buf_take(&path);
        p->pod = xstrdup(conf->pod);
        (void)uv_timer_init(kube_loop(conf->kube), &p->timer); /* Cannot fail. */
        closer_init(&p->closer, destroy, p);
        send_get(p);

        return p;
}

void ownpod_close(struct ownpod *p, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&p->closer, closed, ctx))
                return;
        if (p->request)
                kube_cancel(p->request);
        closer_close_last(&p->closer, &p->timer);
}
