/* SPDX-License-Identifier: Apache-2.0 */
/* Stores, records and logs the events and log entries of a plan. */
#include "controller/service/pending_events.h"

#include <string.h>

#include "common/base/buf.h"
#include "common/runtime/log.h"

struct pending_events {
        struct arena *arena; /* Also contains this struct. */
        struct event_object object;
        const struct plan_event *v;
        size_t n;
};

static struct plan_event copy_event(struct arena *a, const struct plan_event *e)
{
        return (struct plan_event){ e->is_warning, arena_dup(a, e->reason), arena_dup(a, e->message),
                e->fix ? arena_dup(a, e->fix) : nullptr };
}

static const struct plan_event *find_clear_event(const struct plan_event *v, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (strcmp(v[i].reason, "ClearAssignment") == 0)
                        return &v[i];
        return nullptr;
}

struct pending_events *pending_events_new(const struct pending_events *old, const char *ns, const char *name,
        const char *uid, const struct plan *p)
{
        const struct plan_event *lost =
                old && strcmp(old->object.uid, uid) == 0 && !find_clear_event(p->events, p->n_events)
                ? find_clear_event(old->v, old->n)
                : nullptr;
        size_t kept = lost != nullptr;
        struct arena *a = arena_new(512);
        struct pending_events *pending = arena_calloc(a, 1, sizeof(*pending));
        struct plan_event *v = arena_calloc(a, kept + p->n_events + 1, sizeof(*v));

        if (lost)
                v[0] = copy_event(a, lost);
        for (size_t i = 0; i < p->n_events; i++)
                v[kept + i] = copy_event(a, &p->events[i]);
        *pending = (struct pending_events){ .arena = a,
                .object = { "v1", "Service", arena_dup(a, ns), arena_dup(a, name), arena_dup(a, uid) },
                .v = v,
                .n = kept + p->n_events };
        return pending;
}

struct pending_events *pending_events_free(struct pending_events *pending)
{
        if (pending)
                arena_free(pending->arena);
        return nullptr;
}

void pending_events_record(const struct pending_events *pending, struct events *events)
{
        for (size_t i = 0; pending && i < pending->n; i++)
                events_record(events, &pending->object,
                        pending->v[i].is_warning ? EVENT_WARNING : EVENT_NORMAL, pending->v[i].reason,
                        "%s%s%s", pending->v[i].message, pending->v[i].fix ? ". " : "",
                        pending->v[i].fix ? pending->v[i].fix : "");
}

void pending_events_log_plan(const char *service, const struct plan *p)
{
        static const enum log_level levels[] = { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR };

        for (size_t i = 0; i < p->n_logs; i++) {
                CLEANUP(buf_fini) struct buf ips = {};
                const struct plan_log *l = &p->logs[i];
                struct log_field f[8];
                size_t n = 0;

                if (!log_enabled(levels[l->level]))
                        continue;
                f[n++] = F_STR("service", service);
                if (l->event[0] != '\0')
                        f[n++] = F_STR("event", l->event);
                if (l->op)
                        f[n++] = F_STR("op", l->op);
                if (l->reason[0] != '\0')
                        f[n++] = F_STR("reason", l->reason);
                buf_add_json_list(&ips, l->ips);
                if (l->ips[0] != '\0') /* Log the addresses as a JSON list, like MetalLB. */
                        f[n++] = F_JSON("ip", buf_str(&ips));
                if (l->pool[0] != '\0')
                        f[n++] = F_STR("pool", l->pool);
                if (l->error[0] != '\0')
                        f[n++] = F_STR("error", l->error);
                log_write(levels[l->level], __FILE__, __LINE__, l->msg, f, n);
        }
}
