/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bgp_unsupported.h with a periodic one-shot list of the four BGP kinds. */
#include "controller/tasks/bgp_unsupported.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/misc.h"
#include "common/kube/list_once.h"

#define AGAIN_MS 600000
#define LOOK_MS  30000
#define UID_TEXT 40
#define GROUP    "metallb.io"

struct told { /* A sorted array of object UIDs. */
        char (*v)[UID_TEXT];
        size_t n;
};

struct inert {
        struct kube *k;
        struct events *events;
        const char *ns;
        uv_timer_t timer;
        struct list_once *look;
        struct told told[LIST_ONCE_MAX];
        bool closing;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static const struct {
        const char *version, *kind, *resource;
} kinds[LIST_ONCE_MAX] = {
        { "v1beta2", "BGPPeer", "bgppeers" },
        { "v1beta1", "BGPAdvertisement", "bgpadvertisements" },
        { "v1beta1", "BFDProfile", "bfdprofiles" },
        { "v1beta1", "Community", "communities" },
};

static int by_uid(const void *a, const void *b)
{
        return strncmp(a, b, UID_TEXT);
}

struct telling {
        struct inert *i;
        size_t kind;
        struct told now;
};

static int tell(void *ctx, const struct object *o)
{
        struct telling *t = ctx;
        const struct told *before = &t->i->told[t->kind];
        const struct event_object on = { .api_version = t->kind == 0 ? GROUP "/v1beta2" : GROUP "/v1beta1",
                .kind = kinds[t->kind].kind,
                .ns = o->ns,
                .name = o->name,
                .uid = o->uid };
        char *uid = t->now.v[t->now.n++];

        /* calloc() has provided the terminating NUL. */
        memcpy(uid, o->uid, MIN(strlen(o->uid), (size_t)UID_TEXT - 1));
        if (before->n > 0 && bsearch(uid, before->v, before->n, UID_TEXT, by_uid))
                return 0;
        events_record(t->i->events, &on, EVENT_WARNING, "NotSupported",
                "this installation announces by layer 2 only: the object is kept, but nothing acts on it");
        return 0;
}

static void tell_kind(struct inert *i, size_t kind, const struct informer *inf)
{
        struct telling t = { .i = i, .kind = kind };
        size_t n = informer_count(inf);

        if (n > 0) {
                t.now.v = calloc(n, UID_TEXT);
                if (!t.now.v)
                        return; /* Out of memory. The next list tries again. */
                (void)informer_each(inf, tell, &t); /* report_object() never fails. */
                qsort(t.now.v, t.now.n, UID_TEXT, by_uid);
        }
        free(i->told[kind].v);
        i->told[kind] = t.now;
}

static void on_timer(uv_timer_t *t);

static void on_looked(void *ctx, bool ok UNUSED)
{
        struct inert *i = ctx;

        for (size_t kind = 0; kind < LIST_ONCE_MAX; kind++) {
                const struct informer *inf = list_once_informer(i->look, kind);

                if (inf)
                        tell_kind(i, kind, inf);
        }
        list_once_close(TAKE(i->look), NULL, NULL);
        uv_timer_start(&i->timer, on_timer, AGAIN_MS, 0);
}

static void on_timer(uv_timer_t *t)
{
        struct inert *i = container_of(t, struct inert, timer);
        struct list_once_spec at[LIST_ONCE_MAX];

        if (i->closing)
                return;
        for (size_t kind = 0; kind < LIST_ONCE_MAX; kind++)
                at[kind] = (struct list_once_spec){ .group = GROUP,
                        .version = kinds[kind].version,
                        .ns = i->ns,
                        .resource = kinds[kind].resource,
                        .decode = metadata_decode };
        if (list_once_new(&i->look, i->k, at, LIST_ONCE_MAX, LOOK_MS, on_looked, i) < 0)
                uv_timer_start(&i->timer, on_timer, AGAIN_MS, 0);
}

int inert_new(struct inert **ret, struct kube *k, struct events *ev, const char *ns, unsigned first_ms)
{
        struct inert *i = calloc(1, sizeof(*i));
        int r;

        if (!i)
                return -ENOMEM;
        *i = (struct inert){ .k = k, .events = ev, .ns = ns };
        r = uv_timer_init(kube_loop(k), &i->timer);
        if (r < 0) {
                free(i);
                return r;
        }
        uv_timer_start(&i->timer, on_timer, first_ms, 0);
        *ret = i;
        return 0;
}

static void on_timer_closed(uv_handle_t *h)
{
        struct inert *i = container_of(h, struct inert, timer);
        void (*closed)(void *ctx) = i->closed;
        void *ctx = i->closed_ctx;

        for (size_t kind = 0; kind < LIST_ONCE_MAX; kind++)
                free(i->told[kind].v);
        free(i);
        if (closed)
                closed(ctx);
}

void inert_close(struct inert *i, void (*closed)(void *ctx), void *ctx)
{
        if (i->closing)
                return;
        i->closing = true;
        i->closed = closed;
        i->closed_ctx = ctx;
        if (i->look)
                list_once_close(TAKE(i->look), NULL, NULL);
        uv_close((uv_handle_t *)&i->timer, on_timer_closed);
}
