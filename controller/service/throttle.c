/* SPDX-License-Identifier: Apache-2.0 */
/* Slows down the writes to a Service whose status or request another client keeps changing. drift.c detects
 * this. */
#include "common/runtime/log.h"
#include "controller/service/internal.h"

#define REVERT_BACKOFF_MAX_MS 60000 /* Maximum interval between writes that another client keeps reverting. */
/* Interval between writes that are not reverted, after they have exceeded CHANGES_ALLOWED in drift.c. */
#define THROTTLE_MS 2000

uint64_t reconciler_hash_user_inputs(const struct service *service)
{
        return drift_hash_inputs(service, &(struct patch_announced){ .action = PATCH_KEEP });
}

/* Postpones the write and returns true if another client keeps reverting the controller's writes, or if the
 * desired content changes too often, as when two clients keep changing the request. */
bool reconciler_throttle_write(struct reconciler_item *item, const struct service *service,
        const struct patch_announced *announced, uint64_t hash)
{
        const struct event_object object = { "v1", "Service", item->ns, item->name, service->meta.uid };
        struct reconciler *s = item->reconciler;
        /* If the wait ended early, the user has edited the Service. */
        bool is_due = item->was_throttled && reconciler_now(s) >= item->due_ms;
        uint64_t inputs_hash = reconciler_hash_user_inputs(service);
        unsigned n;

        if (inputs_hash != item->inputs_hash)
                drift_record_edit(&item->drift);
        item->inputs_hash = inputs_hash;
        item->was_throttled = false;
        if (is_due || item->n_rejections > 0) /* Retrying a rejected write does not count as a revert. */
                return false;
        n = drift_check_write(&item->drift, service, announced, hash, reconciler_now(s));
        if (n == 0)
                return false;
        series_add(s->metrics.writes_throttled, 1);
        reconciler_metrics_count_result(&s->metrics, RECONCILER_REQUEUE_AFTER, 0);
        if (n == 1 && (drift_is_conflict(&item->drift) || drift_is_edited_often(&item->drift))) {
                CLEANUP(arena_freep) struct arena *a = arena_new(256);
                /* Unless another client reverts the writes, the status may be the controller's own earlier
                 * write, so do not attribute it to another load balancer. */
                bool is_foreign = a && drift_is_conflict(&item->drift);
                const char *description =
                        is_foreign ? plan_describe_foreign_ips(a, s->conf.ipam, item->key, service) : "";

                log_warn(
                        "another client keeps reverting a Service's status or changing its request; backing off",
                        F_STR("service", item->key));
                events_record(s->conf.events, &object, EVENT_WARNING, "StatusConflict",
                        "another client keeps reverting this Service's load balancer status or changing its request, "
                        "so updates are delayed. Find the client with kubectl get service --show-managed-fields -o "
                        "yaml, and stop it%s%s",
                        *description ? ". " : "", description);
        }
        if (drift_is_conflict(&item->drift))
                reconciler_item_back_off(item, RECONCILER_WAIT_USER_EDIT, 500, n, REVERT_BACKOFF_MAX_MS);
        else
                reconciler_item_wait(item, RECONCILER_WAIT_TIMEOUT, THROTTLE_MS);
        item->was_throttled = true;
        return true;
}
