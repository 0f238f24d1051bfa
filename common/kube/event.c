/* SPDX-License-Identifier: Apache-2.0 */
/* Implements event.h as the I/O layer around event_correlator.h: one timer, set to the time at which the
 * correlator has the next write due, and a few concurrent writes. */
#include "common/kube/event.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/kube/denied.h"
#include "common/kube/event_correlator.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"

constexpr int LOG_INTERVAL_MS = 60000;
/* Retry interval while the API server is unreachable. A response to any other request of this client ends the
 * wait early. */
constexpr int OUTAGE_RETRY_MS = 5000;
/* While the rate limit applies, writes are sent in batches this far apart, because each wake-up costs CPU
 * time. */
constexpr int BATCH_MS = 35;
constexpr int DEFER_MAX_MS = 30000;
/* Maximum number of concurrent writes. The rest of the client's max_in_flight limit is left for more
 * important requests. */
constexpr int MAX_IN_FLIGHT = 4;

struct events_write {
        struct events *ev;
        struct event_entry *entry; /* The event being written; nullptr if this struct is unused. */
        struct kube_request *request;
};

struct events_counters {
        struct series *written, *dropped, *failed;
};

struct events {
        struct kube *k;
        struct event_correlator *correlator;
        char *component, *host;
        struct events_write writes[MAX_IN_FLIGHT];
        uv_timer_t timer;
        struct events_counters counters;
        struct log_limit log_limit;
        struct permission_state permission; /* Denial history for writing Events. */
        uint64_t paused_until_ms, next_batch_ms;
        /* Time of the first events_defer() call since writes were last allowed for more than one second. */
        uint64_t defer_start_ms;
        struct kube_waiter waiter;
        struct closer closer;
};

static void send_due_events(struct events *ev);

static uint64_t now_ms(const struct events *ev)
{
        return uv_now(kube_loop(ev->k));
}

static void on_timer(uv_timer_t *t)
{
        struct events *ev = t->data;

        if (!ev->closer.closing)
                send_due_events(ev);
}

static void arm_timer(struct events *ev)
{
        uint64_t now = now_ms(ev), due = event_correlator_deadline(ev->correlator, now);
        bool has_free_slot = false;

        for (size_t i = 0; i < MAX_IN_FLIGHT; i++)
                has_free_slot |= !ev->writes[i].entry;
        if (due != UINT64_MAX)
                due = MAX(due, MAX(ev->paused_until_ms, ev->next_batch_ms));
        if (due == UINT64_MAX || !has_free_slot)
                (void)uv_timer_stop(&ev->timer); /* Cannot fail. */
        else
                timer_at(&ev->timer, on_timer, due);
}

static enum event_outcome outcome_of(const struct events *ev, const struct event_entry *e, int code)
{
        switch (code) {
        case 0: return EVENT_WRITTEN;
        case ERR_CONFLICT:
                /* A conflict on create means that an earlier attempt succeeded and its response was lost. */
                return event_entry_exists(e) ? EVENT_RETRY : EVENT_WRITTEN;
        case ERR_MISSING:
                /* A 404 on patch means that the Event has expired; on create, that the namespace does not
                 * exist. */
                return event_entry_exists(e) ? EVENT_EXPIRED : EVENT_REJECTED;
        case ERR_DENIED:
        case ERR_REJECTED:
        case ERR_TOO_BIG: return EVENT_REJECTED;
        case -ECANCELED: return ev->closer.closing ? EVENT_REJECTED : EVENT_RETRY;
        default: return EVENT_RETRY;
        }
}

/* Counts a lost event and logs it, subject to a rate limit. */
static void report_lost(struct events *ev, struct series *counter, const char *reason)
{
        uint64_t more = 0;

        series_add(counter, 1);
        if (!ev->closer.closing && log_limit_ok(&ev->log_limit, now_ms(ev), LOG_INTERVAL_MS, &more))
                log_warn("cannot record an event", F_STR("reason", reason), F_UINT("more", more));
}

static void on_reachable(void *ctx)
{
        struct events *ev = ctx;

        ev->paused_until_ms = 0;
        if (!ev->closer.closing)
                arm_timer(ev);
}

static void finish_write(struct events *ev, struct event_entry *e, int code, unsigned retry_after_s)
{
        enum event_outcome outcome = outcome_of(ev, e, code);

        if (outcome == EVENT_WRITTEN)
                series_add(ev->counters.written, 1);
        if (code < 0 && outcome == EVENT_RETRY && !kube_reachable(ev->k)) {
                /* events_close() cancels every write, so none is retried while closing. Registering
                 * ev->waiter then would leave the API client with a pointer to freed memory. */
                assert(!ev->closer.closing);
                ev->paused_until_ms = now_ms(ev) + OUTAGE_RETRY_MS;
                kube_wait_reachable(ev->k, &ev->waiter);
        }
        if (!event_correlator_done(ev->correlator, e, now_ms(ev), outcome, retry_after_s))
                report_lost(ev, ev->counters.failed, err_name(code));
}

static void on_written(void *ctx, const struct kube_response *res)
{
        struct events_write *w = ctx;
        struct events *ev = w->ev;

        w->request = nullptr;
        finish_write(
                ev, TAKE(w->entry), denied_classify_write(ev->k, &ev->permission, res), res->retry_after_s);
        if (!ev->closer.closing)
                arm_timer(ev);
        closer_unref(&ev->closer);
}

static int send_write(struct events *ev, struct events_write *w)
{
        CLEANUP(buf_fini) struct buf name = {}, path = {}, body = {};
        const struct event_entry *e = w->entry;
        bool patch = event_entry_exists(e);
        struct kube_call call = { .method = patch ? "PATCH" : "POST",
                .content_type = patch ? KUBE_MERGE_PATCH : nullptr,
                .on_done = on_written,
                .ctx = w,
                .verb = patch ? "patch" : "create",
                .resource = "events" };

        assert(!w->request);
        if (patch)
                event_entry_name(e, &name);
        kube_path(&path, "", "v1", event_entry_ns(e), "events", buf_str(&name), nullptr);
        event_entry_body(e, ev->component, ev->host, &body);
        call.path = buf_str(&path);
        call.body = buf_str(&body);
        call.body_len = body.len;
        return kube_send(ev->k, &w->request, &call);
}

static void send_due_events(struct events *ev)
{
        uint64_t due;

        for (size_t i = 0; i < MAX_IN_FLIGHT && now_ms(ev) >= ev->paused_until_ms; i++) {
                struct events_write *w = &ev->writes[i];
                int r;

                if (w->entry)
                        continue;
                w->entry = event_correlator_next(ev->correlator, now_ms(ev));
                if (!w->entry)
                        break;
                r = send_write(ev, w);
                if (r == 0)
                        closer_ref(&ev->closer);
                else
                        finish_write(ev, TAKE(w->entry), r, 0);
        }
        due = event_correlator_deadline(ev->correlator, now_ms(ev));
        if (due > now_ms(ev) && due < now_ms(ev) + BATCH_MS)
                ev->next_batch_ms = now_ms(ev) + BATCH_MS;
        arm_timer(ev);
}

static void init_metrics(struct events *ev, struct metrics *reg)
{
        struct metrics_family *f = nullptr;
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "metallb_k8s_events_total",
                        "Kubernetes events by result: written, dropped by a limit, or failed.",
                        .labels = { "result" }, .family = &f },
        };

        metrics_register(reg, defs, ARRAY_LEN(defs));
        ev->counters.written = metrics_with(f, "written");
        ev->counters.dropped = metrics_with(f, "dropped");
        ev->counters.failed = metrics_with(f, "failed");
}

static void destroy(void *object)
{
        struct events *ev = object;

        (void)event_correlator_free(ev->correlator);
        free(ev->component);
        free(ev->host);
        free(ev);
}

struct events *events_new(struct kube *k, const char *component, const char *host, struct metrics *reg)
{
        struct events *ev = xcalloc(1, sizeof(*ev));

        ev->k = k;
        ev->component = xstrdup(component);
        ev->host = xstrdup(host);
        ev->correlator = event_correlator_new();
        init_metrics(ev, reg);
        for (size_t i = 0; i < MAX_IN_FLIGHT; i++)
                ev->writes[i].ev = ev;
        (void)uv_timer_init(kube_loop(k), &ev->timer); /* Cannot fail. */
        ev->timer.data = ev;
        ev->waiter = (struct kube_waiter){ .on_reachable = on_reachable, .ctx = ev };
        closer_init(&ev->closer, destroy, ev);
        return ev;
}

static size_t count_in_flight(const struct events *ev)
{
        size_t n = 0;

        for (size_t i = 0; i < MAX_IN_FLIGHT; i++)
                n += ev->writes[i].entry != nullptr;
        return n;
}

/* Counts the queued events as failed and logs the loss. Writes in flight are included in the log line, but
 * are counted when they complete. */
static void report_pending_as_lost(struct events *ev)
{
        size_t waiting = event_correlator_pending(ev->correlator), n = waiting + count_in_flight(ev);

        series_add(ev->counters.failed, (double)waiting);
        if (n > 0)
                log_warn("shutting down: discarding events that were not recorded yet", F_UINT("events", n));
}

void events_flush(struct events *ev)
{
        if (ev->closer.closing)
                return;
        event_correlator_flush(ev->correlator, now_ms(ev));
        ev->paused_until_ms = 0;
        arm_timer(ev);
}

bool events_is_idle(const struct events *ev)
{
        return event_correlator_pending(ev->correlator) + count_in_flight(ev) == 0 || !kube_reachable(ev->k);
}

void events_close(struct events *ev, void (*closed)(void *ctx), void *ctx)
{
        if (!ev->closer.closing)
                report_pending_as_lost(ev); /* Comes first, because a closing recorder logs nothing. */
        if (!closer_begin(&ev->closer, closed, ctx))
                return;
        kube_cancel_wait(ev->k, &ev->waiter);
        for (size_t i = 0; i < MAX_IN_FLIGHT; i++)
                if (ev->writes[i].entry)
                        kube_cancel(ev->writes[i].request);
        closer_close_last(&ev->closer, &ev->timer);
}

void events_defer(struct events *ev, unsigned ms)
{
        uint64_t now;

        if (ev->closer.closing)
                return; /* The API client (ev->k) may have been freed already. */
        now = now_ms(ev);
        if (now > ev->paused_until_ms + 1000)
                ev->defer_start_ms = now;
        if (now - ev->defer_start_ms < DEFER_MAX_MS)
                ev->paused_until_ms = MAX(ev->paused_until_ms, now + ms);
        arm_timer(ev);
}

void events_record(struct events *ev, const struct event_object *object, enum event_type type,
        const char *reason, const char *fmt, ...)
{
        char message[EVENT_MESSAGE_MAX];
        const struct event_spec spec = {
                .object = object, .type = type, .reason = reason, .message = message
        };
        struct timespec wall;
        va_list ap;
        int r;

        if (ev->closer.closing)
                return;
        va_start(ap, fmt);
        /* Truncation is acceptable, because the message is only read by people. */
        (void)vsnprintf(message, sizeof(message), fmt, ap);
        va_end(ap);
        (void)clock_gettime(CLOCK_REALTIME, &wall); /* Cannot fail. */
        r = event_correlator_record(ev->correlator, now_ms(ev),
                (uint64_t)wall.tv_sec * 1000000000u + (uint64_t)wall.tv_nsec, &spec);
        if (r < 0)
                report_lost(ev, ev->counters.dropped, "rate limit exceeded");
        else
                arm_timer(ev);
}
