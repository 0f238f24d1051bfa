/* SPDX-License-Identifier: Apache-2.0 */
/* Handles the API server's response to a status update, and decides when the Service is planned again. */
#include "common/base/fnv.h"
#include "common/kube/peek.h"
#include "common/runtime/log.h"
#include "controller/service/internal.h"

/* Time to wait for a write to come back through the watch. Afterwards the Service is planned anyway. */
constexpr int OBSERVE_TIMEOUT_MS = 30000;
/* Time to wait for the newer version of the Service after a conflict. */
constexpr int CONFLICT_WAIT_MS = 2000;
constexpr int CONFLICTS_MAX = 3; /* Consecutive conflicts allowed before backing off. */
/* Writes must be rejected for this long before an event is recorded. */
constexpr int REJECTION_EVENT_DELAY_MS = 30000;
constexpr int REJECTION_EVENT_REPEAT_MS = 3600000; /* The API server keeps events for an hour. */

static bool is_base_version(const struct reconciler_item *item, const char *rv)
{
        return item->base_rv_hash == fnv_text(FNV_BASIS, rv);
}

bool reconciler_cache_is_newer(const struct reconciler_item *item)
{
        const struct service *service = reconciler_item_service(item);

        return !service || !is_base_version(item, service->meta.resource_version);
}

static void wait_for_newer_version(struct reconciler_item *item, uint64_t for_ms)
{
        if (reconciler_cache_is_newer(item))
                reconciler_item_set_state(item, RECONCILER_QUEUED);
        else
                reconciler_item_wait(item, RECONCILER_WAIT_OBSERVED, for_ms);
}

static void on_conflict(struct reconciler_item *item)
{
        reconciler_metrics_count_result(&item->reconciler->metrics, RECONCILER_REQUEUE, 0);
        if (item->n_conflicts < UINT8_MAX)
                item->n_conflicts++;
        if (item->n_conflicts > CONFLICTS_MAX)
                reconciler_item_back_off(
                        item, RECONCILER_WAIT_TIMEOUT, 100, item->n_conflicts - CONFLICTS_MAX, 10000);
        else
                wait_for_newer_version(item, CONFLICT_WAIT_MS);
}

/* Reports the rejection as an event on the Service, where its owner will see it. */
static void record_rejection_event(
        struct reconciler_item *item, const struct service *service, const char *message)
{
        const struct event_object object = { "v1", "Service", item->ns, item->name, service->meta.uid };

        item->rejection_event_ms = reconciler_now(item->reconciler) + REJECTION_EVENT_REPEAT_MS;
        events_record(item->reconciler->conf.events, &object, EVENT_WARNING, "StatusRefused",
                "the status is out of date because the API server rejects updates; exempt the controller "
                "from the webhook or policy, or correct the field: %s",
                message);
}

static void on_rejected(struct reconciler_item *item, int status, const char *message)
{
        const struct service *service = reconciler_item_service(item);

        if (item->n_rejections == 0)
                item->rejection_event_ms = reconciler_now(item->reconciler) + REJECTION_EVENT_DELAY_MS;
        else if (service && reconciler_now(item->reconciler) >= item->rejection_event_ms)
                record_rejection_event(item, service, message);
        log_warn("the API server rejected the status update of a Service, retrying later",
                F_STR("service", item->key), F_INT("code", status), F_STR("error", message));
        reconciler_metrics_count_result(&item->reconciler->metrics, RECONCILER_ERROR, 0);
        reconciler_item_back_off(item, RECONCILER_WAIT_CHANGE, 1000, item->n_rejections, 300000);
        item->retry_ms = item->due_ms;
        if (item->n_rejections < UINT16_MAX)
                item->n_rejections++;
        ipam_set_release_stuck(item->reconciler->conf.ipam, item->key);
        reconciler_wake_release_waiters(item->reconciler);
}

void reconciler_report_failing(const struct reconciler_item *item, int status, const char *message)
{
        const struct service *service = reconciler_item_service(item);

        if (!service)
                return;
        log_warn("the status update of a Service keeps failing, retrying; check the admission webhooks",
                F_STR("service", item->key), F_INT("code", status), F_STR("error", message));
        events_record(item->reconciler->conf.events,
                &(struct event_object){ "v1", "Service", item->ns, item->name, service->meta.uid },
                EVENT_WARNING, "StatusRefused", WRITER_FAILING_MESSAGE ": %s", message);
}

/* Handles a successful response. If the write changed nothing, the API server keeps the resourceVersion and
 * sends no watch event. That counts as a revert for the annotation, and as a rejection for the status. A policy
 * may add host names or ports, so a write that only removes those is not rejected. */
static void on_accepted(struct reconciler_item *item, const struct writer_response *response)
{
        const unsigned optional_parts = 1U << DRIFT_POOL | (item->ingress_works ? 1U << DRIFT_INGRESS : 0);
        bool changes_status = drift_changed_parts(&item->write) & ~optional_parts;
        struct peek stored;
        bool is_stored, is_rejected;

        peek_names(&stored, response->text, response->len);
        is_stored = !is_base_version(item, stored.rv);
        is_rejected = !is_stored && changes_status;
        if (is_rejected) {
                on_rejected(item, response->status,
                        "the update is accepted but not stored: a mutating webhook or policy reverts it");
                return;
        }
        item->replaced_ingress_hash = item->record_due_ms = 0;
        item->owns_ingress = item->is_assigned;
        drift_record_write(&item->drift, &item->write, reconciler_now(item->reconciler));
        reconciler_release_on_written(item, response);
        reconciler_item_finish(item);
        wait_for_newer_version(item, is_stored ? OBSERVE_TIMEOUT_MS : 0);
}

void reconciler_handle_response(struct reconciler_item *item, const struct writer_response *response)
{
        assert(item->state == RECONCILER_WRITING);
        if (response->result != WRITER_CONFLICT && response->result != WRITER_REJECTED)
                item->n_conflicts = 0;
        switch (response->result) {
        case WRITER_DONE: on_accepted(item, response); break;
        case WRITER_EXPIRED: /* The newer version, if any, shows whether an attempt was applied. */
        case WRITER_CONFLICT: on_conflict(item); break;
        /* Wait until the cache shows the deletion or a recreated Service. */
        case WRITER_NOT_FOUND: wait_for_newer_version(item, OBSERVE_TIMEOUT_MS); break;
        case WRITER_REJECTED: on_rejected(item, response->status, response->text); break;
        case WRITER_CANCELED: reconciler_item_set_state(item, RECONCILER_IDLE); break;
        }
}
