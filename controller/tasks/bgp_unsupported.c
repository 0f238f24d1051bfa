/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bgp_unsupported.h with a periodic one-shot list of the four BGP kinds. */
#include "controller/tasks/bgp_unsupported.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/misc.h"
#include "common/base/alloc.h"
#include "common/kube/list_once.h"
#include "common/runtime/closer.h"

#define INTERVAL_MS     600000
#define LIST_TIMEOUT_MS 30000
#define UID_TEXT        40
#define GROUP           "metallb.io"

struct bgp_uid_set { /* A sorted array of object UIDs. */
        char (*v)[UID_TEXT];
        size_t n;
};

struct bgp_unsupported {
        struct kube *k;
        struct events *events;
        const char *ns;
        uv_timer_t timer;
        struct list_once *list;
        struct bgp_uid_set
                /* For each kind, the objects that already got the NotSupported event. */
                reported[LIST_ONCE_MAX];
        struct closer closer;
};

static const struct resource_type *const kinds[LIST_ONCE_MAX] = { &resource_bgp_peers, &resource_bgp_advs,
        &resource_bfd_profiles, &resource_communities };

static int compare_uids(const void *a, const void *b)
{
        return strncmp(a, b, UID_TEXT);
}

struct bgp_report_pass {
        struct bgp_unsupported *task;
        size_t kind;
        struct bgp_uid_set current;
};

static int report_object(void *ctx, const struct object *o)
{
        struct bgp_report_pass *pass = ctx;
        const struct bgp_uid_set *reported = &pass->task->reported[pass->kind];
        const struct event_object involved = { .api_version =
                                                       pass->kind == 0 ? GROUP "/v1beta2" : GROUP "/v1beta1",
                .kind = kinds[pass->kind]->kind,
                .ns = o->ns,
                .name = o->name,
                .uid = o->uid };
        char *uid = pass->current.v[pass->current.n++];

        /* xcalloc() has provided the terminating NUL. */
        memcpy(uid, o->uid, MIN(strlen(o->uid), (size_t)UID_TEXT - 1));
        if (reported->n > 0 && bsearch(uid, reported->v, reported->n, UID_TEXT, compare_uids))
                return 0;
        events_record(pass->task->events, &involved, EVENT_WARNING, "NotSupported",
                "metallb-c supports only layer 2 mode, so this object is ignored. Use an L2Advertisement, or upstream MetalLB for BGP");
        return 0;
}

static void report_kind(struct bgp_unsupported *task, size_t kind, const struct informer *inf)
{
        struct bgp_report_pass pass = { .task = task, .kind = kind };
        size_t n = informer_count(inf);

        if (n > 0) {
                pass.current.v = xcalloc(n, UID_TEXT);
                (void)informer_each(inf, report_object, &pass); /* report_object() never fails. */
                qsort(pass.current.v, pass.current.n, UID_TEXT, compare_uids);
        }
        free(task->reported[kind].v);
        task->reported[kind] = pass.current;
}

static void on_timer(uv_timer_t *t);

static void on_listed(void *ctx, bool ok UNUSED)
{
        struct bgp_unsupported *task = ctx;

        for (size_t kind = 0; kind < LIST_ONCE_MAX; kind++) {
                const struct informer *inf = list_once_informer(task->list, kind);

                if (inf)
                        report_kind(task, kind, inf);
        }
        list_once_close(TAKE(task->list), NULL, NULL);
        uv_timer_start(&task->timer, on_timer, INTERVAL_MS, 0);
}

static void on_timer(uv_timer_t *t)
{
        struct bgp_unsupported *task = container_of(t, struct bgp_unsupported, timer);
        struct list_once_spec targets[LIST_ONCE_MAX];

        if (task->closer.closing)
                return;
        assert(!task->list); /* The timer does not run during a list. */
        for (size_t kind = 0; kind < LIST_ONCE_MAX; kind++)
                targets[kind] = (struct list_once_spec){ kinds[kind], task->ns, .decode = metadata_decode };
        if (list_once_new(&task->list, task->k, targets, LIST_ONCE_MAX, LIST_TIMEOUT_MS, on_listed, task) < 0)
                uv_timer_start(&task->timer, on_timer, INTERVAL_MS, 0);
}

static void destroy(void *object)
{
        struct bgp_unsupported *task = object;

        for (size_t kind = 0; kind < LIST_ONCE_MAX; kind++)
                free(task->reported[kind].v);
        free(task);
}

struct bgp_unsupported *bgp_unsupported_new(
        struct kube *k, struct events *ev, const char *ns, unsigned initial_delay_ms)
{
        struct bgp_unsupported *task = xcalloc(1, sizeof(*task));

        *task = (struct bgp_unsupported){ .k = k, .events = ev, .ns = ns };
        (void)uv_timer_init(kube_loop(k), &task->timer); /* Cannot fail. */
        closer_init(&task->closer, destroy, task);
        uv_timer_start(&task->timer, on_timer, initial_delay_ms, 0);
        return task;
}

void bgp_unsupported_close(struct bgp_unsupported *task, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&task->closer, closed, ctx))
                return;
        if (task->list)
                list_once_close(TAKE(task->list), NULL, NULL);
        closer_close_last(&task->closer, &task->timer);
}
