/* SPDX-License-Identifier: Apache-2.0 */
/* Postpones a write that another client keeps reverting, that the API server has just rejected, or that would
 * occupy the writer with large objects or with writes that are not urgent. Reports the other client. drift.c detects the reverts. */
#include <string.h>

#include "common/runtime/log.h"
#include "controller/service/internal.h"

/* The API server needs up to a second to write a large Service, so the other requests are left to small ones. */
constexpr int LARGE_WRITES_MAX = 2;
constexpr int LARGE_WRITE_WAIT_MS = 250;
constexpr int RECORD_INTERVAL_MS = 20;
#define FIND_CLIENT "Find the client with kubectl get service --show-managed-fields -o yaml, and stop it"

/* Returns the message about @conflict, allocated in @a. */
static const char *describe_conflict(struct arena *a, const struct reconciler_item *item,
        const struct service *service, enum drift_conflict conflict)
{
        bool has_old_annotation = kv_get(&service->meta.annotations, PLAN_OLD_POOL_ANNOTATION) != nullptr;
        const char *foreign;

        if (conflict == DRIFT_CONFLICT_ANNOTATION)
                return arena_printf(a,
                        "another client keeps reverting the annotation %s or " REQUEST_RECORD_ANNOTATION
                        ", so the controller corrects them less "
                        "often. The Service's IPs are not affected. Make that client, such as an operator or a "
                        "GitOps tool, ignore both annotations",
                        has_old_annotation ? PLAN_OLD_POOL_ANNOTATION : PLAN_POOL_ANNOTATION);
        if (conflict == DRIFT_CONFLICT_CONDITIONS)
                return "another client keeps reverting this Service's status conditions, so the controller "
                       "restores them less often. The Service's IPs are not affected. " FIND_CLIENT;
        if (conflict == DRIFT_CONFLICT_REQUEST)
                return "another client keeps reverting or changing this Service's request, such as its IP or "
                       "pool, so updates are delayed. " FIND_CLIENT;
        foreign = plan_describe_foreign_ips(a, item->reconciler->conf.ipam, item->key, service);
        return arena_printf(a,
                "another client keeps reverting this Service's load balancer status, so updates are delayed. " FIND_CLIENT
                "%s%s",
                *foreign ? ". " : "", foreign);
}

static void report_conflict(
        struct reconciler_item *item, const struct service *service, enum drift_conflict conflict)
{
        const struct event_object object = { "v1", "Service", item->ns, item->name, service->meta.uid };
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        const char *message = describe_conflict(a, item, service, conflict);

        log_warn("another client keeps reverting a Service; backing off", F_STR("service", item->key),
                F_STR("error", message));
        events_record(item->reconciler->conf.events, &object, EVENT_WARNING, "StatusConflict", "%s", message);
}

/* Returns the rest of the backoff if @w repeats the write that the API server has rejected, and otherwise 0. */
static uint64_t rejection_wait_ms(const struct reconciler_item *item, const struct drift_write *w)
{
        uint64_t now_ms = reconciler_now(item->reconciler);
        bool is_repeated =
                item->n_rejections > 0 && memcmp(w->content, item->write.content, sizeof(w->content)) == 0;

        return is_repeated ? item->retry_ms - MIN(item->retry_ms, now_ms) : 0;
}

static bool postpone_large_write(struct reconciler_item *item, const struct service *service)
{
        const bool must_wait = service->meta.is_large && item->reconciler->n_large_writes >= LARGE_WRITES_MAX;

        if (must_wait)
                reconciler_item_wait(item, RECONCILER_WAIT_THROTTLE, LARGE_WRITE_WAIT_MS);
        return must_wait;
}

bool reconciler_pace_record(struct reconciler_item *item)
{
        struct reconciler *s = item->reconciler;
        const uint64_t now_ms = reconciler_now(s);

        if (item->record_due_ms == 0) {
                item->record_due_ms = MAX(now_ms, s->next_record_ms);
                s->next_record_ms = item->record_due_ms + RECORD_INTERVAL_MS;
        }
        if (item->record_due_ms <= now_ms)
                return false;
        reconciler_item_wait(item, RECONCILER_WAIT_THROTTLE, item->record_due_ms - now_ms);
        return true;
}

bool reconciler_throttle_write(
        struct reconciler_item *item, const struct service *service, struct drift_write *w)
{
        struct reconciler *s = item->reconciler;
        struct drift_verdict verdict = drift_check_write(&item->drift, service, w, reconciler_now(s));
        uint64_t rejection_ms = rejection_wait_ms(item, w);
        bool was_throttled = item->was_throttled;

        if (verdict.new_conflict != DRIFT_CONFLICT_NONE)
                report_conflict(item, service, verdict.new_conflict);
        if (rejection_ms > 0) {
                reconciler_item_wait(item, RECONCILER_WAIT_CHANGE, rejection_ms);
                return true;
        }
        item->was_throttled = verdict.wait_ms > 0;
        if (!item->was_throttled)
                return postpone_large_write(item, service);
        if (!was_throttled) {
                series_add(s->metrics.writes_throttled, 1);
                reconciler_metrics_count_result(&s->metrics, RECONCILER_REQUEUE_AFTER, 0);
        }
        reconciler_item_wait(item, RECONCILER_WAIT_THROTTLE, verdict.wait_ms);
        return true;
}
