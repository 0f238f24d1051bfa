/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the condition, the events and the log entries of a plan. Pure: no I/O, clock or logging.
 *
 * Events are not repeated. A rejection is reported only if the condition does not already state it, and all
 * events of a plan are dropped if they equal those of the previous plan. ipam_set_user_data() stores a hash
 * of the events for this purpose. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/fnv.h"
#include "common/ipam/plan/internal.h"

constexpr int TEXT_MAX = 1024;

const char *plan_format_message(struct arena *a, const char *fmt, ...)
{
        char out[TEXT_MAX];
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(out, sizeof(out), fmt, ap); /* Longer messages are truncated. */
        va_end(ap);
        for (char *c = out; *c; c++)
                if (*c < ' ' || *c > '~')
                        *c = '?';
        return arena_dup(a, out);
}

const char *plan_format_ip_list(const struct ipam_assignment *assigned, struct plan_ip_list_text *out)
{
        return condition_ips_format(assigned->ips, assigned->n, out->v);
}

void plan_add_event(struct plan_builder *b, bool is_warning, const char *reason, const char *message)
{
        struct plan *p = b->p;

        if (p->n_events < PLAN_EVENTS_MAX)
                p->events[p->n_events++] = (struct plan_event){ is_warning, reason, message, nullptr };
}

void plan_add_fix_to_last_event(struct plan_builder *b, const char *fix)
{
        if (b->p->n_events > 0)
                b->p->events[b->p->n_events - 1].fix = fix;
}

static void set_log_ips(struct arena *a, struct plan_log *l, const struct ipam_assignment *assigned)
{
        char ip[2][IP_TEXT_MAX] = { "", "" };

        for (size_t i = 0; i < assigned->n; i++)
                ip_format(&assigned->ips[i], ip[i]);
        l->ips = arena_printf(a, "%s%s%s", ip[0], assigned->n == 2 ? "," : "", ip[1]);
        l->pool = assigned->n ? arena_dup(a, assigned->pools[0]) : "";
}

void plan_add_log(struct plan_builder *b, enum plan_level level, const char *event, const char *reason,
        const char *error, const char *msg)
{
        struct plan *p = b->p;

        if (p->n_logs == PLAN_LOGS_MAX)
                return;
        p->logs[p->n_logs] = (struct plan_log){
                .level = level,
                .event = event,
                .op = strcmp(event, "allocationFailed") == 0 ? "allocateIPs" : nullptr,
                .reason = reason,
                .error = error,
                .msg = msg,
        };
        set_log_ips(b->a, &p->logs[p->n_logs++], &b->assigned);
}

void plan_name_released_ips_in_logs(struct plan_builder *b)
{
        struct ipam_assignment released;

        for (struct plan_log *l = b->p->logs; l < b->p->logs + b->p->n_logs; l++) {
                if (strcmp(l->event, "clearAssignment") != 0)
                        continue;
                plan_find_released(&released, b->m, &b->q, &b->before);
                set_log_ips(b->a, l, &released);
        }
}

const char *plan_annotation_typo(struct arena *a, const struct service *s)
{
        char text[ANNOTATION_TYPO_MAX];

        return annotation_find_typo(text, ANNOTATION_OF_SERVICE, &s->meta)
                ? plan_format_message(a, "%s", text)
                : nullptr;
}

void plan_set_condition(struct plan_builder *b, bool is_true, const char *reason, const char *message)
{
        struct plan_condition *c = arena_calloc(b->a, 1, sizeof(*c));
        const char *typo = plan_annotation_typo(b->a, b->s);

        if (typo)
                message = plan_format_message(b->a, "%s; %s", message, typo);
        *c = (struct plan_condition){ is_true ? "True" : "False", reason, message };
        b->p->condition = b->condition = c;
}

void plan_drop_repeated_events(struct plan_builder *b)
{
        struct plan *p = b->p;
        uint64_t h = FNV_BASIS;

        if (b->is_rejected && !p->condition_differs) { /* The condition already states the rejection. */
                size_t n = 0;

                for (size_t i = 0; i < p->n_events; i++)
                        if (strcmp(p->events[i].reason, "IPAllocated") == 0 ||
                                strcmp(p->events[i].reason, "ClearAssignment") == 0)
                                p->events[n++] = p->events[i];
                p->n_logs = n ? p->n_logs : 0;
                p->n_events = n;
        }
        if (p->n_events == 0) {
                if (p->needs_write) /* The state has changed, so the previous events may be recorded again. */
                        ipam_set_user_data(b->m, b->q.key, 0);
                return;
        }
        h = fnv_text(h, b->s->meta.uid);
        for (size_t i = 0; i < p->n_events; i++)
                h = fnv_text(fnv_text(h, p->events[i].reason), p->events[i].message);
        if (h == ipam_get_user_data(b->m, b->q.key)) {
                p->n_events = 0;
                p->n_logs = 0;
        }
        ipam_set_user_data(b->m, b->q.key, h);
}
