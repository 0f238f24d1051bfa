/* SPDX-License-Identifier: Apache-2.0 */
/* Implements list_once.h with short-lived informers, which provide pagination, decoding and retries. */
#include "common/kube/list_once.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "common/runtime/timer.h"

struct list_once_collection {
        struct list_once *l;
        struct informer *inf;
        bool listed, unavailable;
};

struct list_once {
        struct kube *k;
        struct list_once_collection collections[LIST_ONCE_MAX];
        size_t n;
        /* Fires at the timeout, or as soon as every collection is listed or known to be unavailable. */
        uv_timer_t timer;
        void (*done)(void *ctx, bool ok);
        void *ctx;
        bool notified;
        struct closer closer;
};

static void on_timer(uv_timer_t *t)
{
        struct list_once *l = container_of(t, struct list_once, timer);
        bool ok = true;

        for (size_t i = 0; i < l->n; i++)
                ok &= l->collections[i].listed;
        if (l->closer.closing || l->notified)
                return;
        l->notified = true;
        l->done(l->ctx, ok);
}

/* Schedules the done callback if every collection is listed or known to be unavailable. The callback runs
 * from the timer because it may close the informers, which should not happen in the middle of an informer's
 * own callback. */
static void notify_if_finished(struct list_once *l)
{
        bool all = true;

        for (size_t i = 0; i < l->n; i++)
                all &= l->collections[i].listed || l->collections[i].unavailable;
        if (all && !l->closer.closing && !l->notified)
                timer_soon(&l->timer, on_timer);
}

static void on_synced(void *ctx)
{
        struct list_once_collection *coll = ctx;

        coll->listed = true;
        notify_if_finished(coll->l);
}

static void on_state(void *ctx, bool ok, int code, const char *)
{
        struct list_once_collection *coll = ctx;

        if (!ok && (code == ERR_DENIED || code == ERR_MISSING) && !coll->listed) {
                coll->unavailable = true;
                notify_if_finished(coll->l);
        }
}

void list_once_close(struct list_once *l, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&l->closer, closed, ctx))
                return;
        for (size_t i = 0; i < l->n; i++)
                if (l->collections[i].inf)
                        informer_close(TAKE(l->collections[i].inf), closer_unref, closer_ref(&l->closer));
        closer_close_last(&l->closer, &l->timer);
}

static int start_informer(struct list_once_collection *coll, const struct list_once_spec *spec)
{
        const struct informer_conf conf = { .type = spec->type,
                .ns = spec->ns,
                .decode = spec->decode,
                .query = spec->query,
                .query_value = spec->query_value,
                .max_object = spec->max_object,
                .on_synced = on_synced,
                .on_state = on_state,
                .ctx = coll };

        return informer_new(&coll->inf, coll->l->k, &conf);
}

int list_once_new(struct list_once **ret, struct kube *k, const struct list_once_spec *specs, size_t n,
        unsigned timeout_ms, void (*done)(void *ctx, bool ok), void *ctx)
{
        struct list_once *l = xcalloc(1, sizeof(*l));
        int r;

        assert(n <= LIST_ONCE_MAX);
        *l = (struct list_once){ .k = k, .done = done, .ctx = ctx };
        r = uv_timer_init(kube_loop(k), &l->timer);
        if (r < 0) {
                free(l);
                return r;
        }
        closer_init(&l->closer, free, l);
        for (; l->n < n && r == 0; l->n++) {
                l->collections[l->n].l = l;
                r = start_informer(&l->collections[l->n], &specs[l->n]);
        }
        if (r < 0) {
                list_once_close(l, nullptr, nullptr); /* The struct is freed later, from the event loop. */
                return r;
        }
        uv_timer_start(&l->timer, on_timer, timeout_ms, 0);
        *ret = l;
        return 0;
}

const struct informer *list_once_informer(const struct list_once *l, size_t i)
{
        return i < l->n && l->collections[i].listed ? l->collections[i].inf : nullptr;
}

bool list_once_is_unavailable(const struct list_once *l, size_t i)
{
        return i < l->n && l->collections[i].unavailable;
}
