/* SPDX-License-Identifier: Apache-2.0 */
/* Implements list_once.h with short-lived informers, which provide pagination, decoding and retries. */
#include "common/kube/list_once.h"

#include <errno.h>
#include <stdlib.h>

#include "common/base/buf.h"
#include "common/runtime/timer.h"

struct seen {
        struct look *l;
        struct informer *inf;
        bool listed, refused;
};

struct look {
        struct kube *k;
        struct seen seen[LOOK_MAX];
        size_t n;
        uv_timer_t timer; /* Fires at the timeout, or immediately once every collection has a result. */
        void (*done)(void *ctx, bool ok);
        void *ctx;
        bool told, closing;
        unsigned n_open;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static void on_timer(uv_timer_t *t)
{
        struct look *l = container_of(t, struct look, timer);
        bool ok = true;

        for (size_t i = 0; i < l->n; i++)
                ok &= l->seen[i].listed;
        if (l->closing || l->told)
                return;
        l->told = true;
        l->done(l->ctx, ok);
}

/* Schedules the done callback if every collection has a result. The callback runs from the timer because it
 * may close the informers, which should not happen in the middle of an informer's own callback. */
static void maybe_tell(struct look *l)
{
        bool all = true;

        for (size_t i = 0; i < l->n; i++)
                all &= l->seen[i].listed || l->seen[i].refused;
        if (all && !l->closing && !l->told)
                timer_soon(&l->timer, on_timer);
}

static void on_synced(void *ctx)
{
        struct seen *s = ctx;

        s->listed = true;
        maybe_tell(s->l);
}

static void on_state(void *ctx, bool ok, int code, const char *words UNUSED)
{
        struct seen *s = ctx;

        if (!ok && (code == ERR_DENIED || code == ERR_MISSING) && !s->listed) {
                s->refused = true;
                maybe_tell(s->l);
        }
}

static void released(void *ctx)
{
        struct look *l = ctx;
        void (*closed)(void *ctx) = l->closed;
        void *closed_ctx = l->closed_ctx;

        if (--l->n_open > 0)
                return;
        free(l);
        if (closed)
                closed(closed_ctx);
}

static void on_timer_closed(uv_handle_t *h)
{
        released(container_of(h, struct look, timer));
}

void look_close(struct look *l, void (*closed)(void *ctx), void *ctx)
{
        if (l->closing)
                return;
        l->closing = true;
        l->closed = closed;
        l->closed_ctx = ctx;
        for (size_t i = 0; i < l->n; i++)
                if (l->seen[i].inf)
                        informer_close(TAKE(l->seen[i].inf), released, l);
        uv_close((uv_handle_t *)&l->timer, on_timer_closed);
}

static int open_one(struct seen *s, const struct look_at *at)
{
        CLEANUP(buf_fini) struct buf path = BUF_INIT;
        struct informer_conf conf = { .resource = at->resource,
                .decode = at->decode,
                .query = at->query,
                .on_synced = on_synced,
                .on_state = on_state,
                .ctx = s };
        int r;

        kube_path(&path, at->group, at->version, at->ns, at->resource, NULL, NULL);
        if (!buf_ok(&path))
                return -ENOMEM;
        conf.path = buf_str(&path);
        r = informer_new(&s->inf, s->l->k, &conf);
        s->l->n_open += r == 0;
        return r;
}

int look_new(struct look **ret, struct kube *k, const struct look_at *at, size_t n, unsigned timeout_ms,
        void (*done)(void *ctx, bool ok), void *ctx)
{
        struct look *l = calloc(1, sizeof(*l));
        int r;

        assert(n <= LOOK_MAX);
        if (!l)
                return -ENOMEM;
        *l = (struct look){ .k = k, .done = done, .ctx = ctx };
        r = uv_timer_init(kube_loop(k), &l->timer);
        if (r < 0) {
                free(l);
                return r;
        }
        l->n_open = 1;
        for (; l->n < n && r == 0; l->n++) {
                l->seen[l->n].l = l;
                r = open_one(&l->seen[l->n], &at[l->n]);
        }
        if (r < 0) {
                look_close(l, NULL, NULL); /* The struct is freed later, from the event loop. */
                return r;
        }
        uv_timer_start(&l->timer, on_timer, timeout_ms, 0);
        *ret = l;
        return 0;
}

const struct informer *look_informer(const struct look *l, size_t i)
{
        return i < l->n && l->seen[i].listed ? l->seen[i].inf : NULL;
}

bool look_is_refused(const struct look *l, size_t i)
{
        return i < l->n && l->seen[i].refused;
}
