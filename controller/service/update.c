/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the plan for a Service into a status update, and handles the API server's response. */
#include <errno.h>

#include "common/base/fnv.h"
#include "common/kube/peek.h"
#include "common/runtime/log.h"
#include "controller/service/internal.h"

/* Time to wait for a write to come back through the watch. Afterwards the Service is planned anyway. */
#define OBSERVE_TIMEOUT_MS 30000
#define CONFLICT_WAIT_MS   2000 /* Time to wait for the newer version of the Service after a conflict. */
#define CONFLICTS_MAX      3 /* Consecutive conflicts allowed before backing off. */
/* Writes must be rejected for this long before an event is recorded. */
#define REJECTION_EVENT_DELAY_MS  30000
#define REJECTION_EVENT_REPEAT_MS 3600000 /* The API server keeps events for an hour. */
#define REVERT_BACKOFF_MAX_MS     60000 /* Maximum interval between writes that another client keeps reverting. */
#define THROTTLE_MS               2000 /* Interval between other writes, once there are too many. */

/* ---- handling the response ---- */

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

static void reconciler_item_back_off(struct reconciler_item *item, enum reconciler_wait_reason reason,
        uint64_t base_ms, unsigned step, uint64_t cap_ms)
{
        uint64_t ms = base_ms << MIN(step, 16U);

        reconciler_item_wait(item, reason, rng_jitter(&item->reconciler->rng, MIN(ms, cap_ms), 20));
}

/* Call when the status is up to date. Counts the success and records the pending events. */
static void reconciler_item_finish(struct reconciler_item *item)
{
        item->n_rejections = 0;
        reconciler_metrics_count_result(&item->reconciler->metrics, RECONCILER_SUCCESS,
                reconciler_now(item->reconciler) - item->since_ms);
        pending_events_record(item->pending_events, item->reconciler->conf.events);
        item->pending_events = pending_events_free(item->pending_events);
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
                "the status is out of date, since the API server refuses a new one: %s", message);
}

static void on_rejected(struct reconciler_item *item, int status, const char *message)
{
        const struct service *service = reconciler_item_service(item);

        if (item->n_rejections == 0)
                item->rejection_event_ms = reconciler_now(item->reconciler) + REJECTION_EVENT_DELAY_MS;
        else if (service && reconciler_now(item->reconciler) >= item->rejection_event_ms)
                record_rejection_event(item, service, message);
        log_warn("the API server refused the status of a service, retrying later",
                F_STR("service", item->key), F_INT("code", status), F_STR("error", message));
        reconciler_metrics_count_result(&item->reconciler->metrics, RECONCILER_ERROR, 0);
        reconciler_item_back_off(item, RECONCILER_WAIT_CHANGE, 1000, item->n_rejections, 300000);
        if (item->n_rejections < UINT16_MAX)
                item->n_rejections++;
        ipam_set_release_stuck(item->reconciler->conf.ipam, item->key);
        reconciler_wake_release_waiters(item->reconciler);
}

/* Handles a successful response. If the write changed nothing, the API server keeps the resourceVersion and
 * sends no watch event, so that case is treated as a rejection. */
static void on_accepted(struct reconciler_item *item, const struct writer_response *response)
{
        struct peek stored;

        peek_names(&stored, response->text, response->len);
        if (is_base_version(item, stored.rv)) {
                on_rejected(item, response->status,
                        "it is accepted but not stored: a mutating webhook or policy undoes it");
                return;
        }
        item->replaced_ingress_hash = 0;
        drift_record_write(&item->drift, item->content_hash, reconciler_now(item->reconciler));
        reconciler_release_on_written(item, response);
        reconciler_item_finish(item);
        wait_for_newer_version(item, OBSERVE_TIMEOUT_MS);
}

static void reconciler_handle_response(struct reconciler_item *item, const struct writer_response *response)
{
        if (response->result != WRITER_CONFLICT && response->result != WRITER_REJECTED)
                item->n_conflicts = 0;
        switch (response->result) {
        case WRITER_DONE: on_accepted(item, response); break;
        case WRITER_CONFLICT: on_conflict(item); break;
        /* Wait until the cache shows the deletion or a recreated Service. */
        case WRITER_NOT_FOUND: wait_for_newer_version(item, OBSERVE_TIMEOUT_MS); break;
        case WRITER_REJECTED: on_rejected(item, response->status, response->text); break;
        case WRITER_CANCELED: reconciler_item_set_state(item, RECONCILER_IDLE); break;
        }
}

static void on_written(void *ctx, const struct writer_response *response)
{
        struct reconciler_item *item = ctx;

        reconciler_handle_response(item, response);
        reconciler_run_batch(item->reconciler);
}

/* ---- sending the update ---- */

uint64_t reconciler_hash_user_inputs(const struct service *service)
{
        return drift_hash_inputs(service, &(struct patch_announced){ .action = PATCH_KEEP });
}

/* Postpones the write and returns true if another client keeps reverting the controller's writes, or if two
 * clients keep changing the request. */
static bool reconciler_throttle_write(struct reconciler_item *item, const struct service *service,
        const struct patch_announced *announced, uint64_t hash)
{
        const struct event_object object = { "v1", "Service", item->ns, item->name, service->meta.uid };
        struct reconciler *s = item->reconciler;
        /* If the wait ended early, the user has edited the Service. */
        bool is_due = item->was_throttled && reconciler_now(s) >= item->due_ms;
        uint64_t previous_inputs_hash = item->inputs_hash;
        unsigned n;

        item->inputs_hash = reconciler_hash_user_inputs(service);
        item->was_throttled = false;
        if (is_due || item->n_rejections > 0) /* Retrying a rejected write does not count as a revert. */
                return false;
        n = drift_check_write(&item->drift, service, announced, hash, reconciler_now(s));
        if (n == 0)
                return false;
        series_add(s->metrics.writes_throttled, 1);
        reconciler_metrics_count_result(&s->metrics, RECONCILER_REQUEUE_AFTER, 0);
        if (n == 1 && (drift_is_conflict(&item->drift) || item->inputs_hash != previous_inputs_hash)) {
                CLEANUP(arena_freep) struct arena *a = arena_new(256);
                /* Without a write conflict, the status may just be the controller's own earlier write. */
                bool is_foreign = a && drift_is_conflict(&item->drift);
                const char *description =
                        is_foreign ? plan_describe_foreign_ips(a, s->conf.ipam, item->key, service) : "";

                log_warn("somebody else keeps changing a service or its status back, writing it less often",
                        F_STR("service", item->key));
                events_record(s->conf.events, &object, EVENT_WARNING, "StatusConflict",
                        "somebody keeps changing this Service or its load balancer status back; writing it less often%s%s",
                        *description ? ". " : "", description);
        }
        if (drift_is_conflict(&item->drift))
                reconciler_item_back_off(item, RECONCILER_WAIT_USER_EDIT, 500, n, REVERT_BACKOFF_MAX_MS);
        else
                reconciler_item_wait(item, RECONCILER_WAIT_TIMEOUT, THROTTLE_MS);
        item->was_throttled = true;
        return true;
}

/* Builds the patch and submits it to the writer. */
static int write_plan(struct reconciler_item *item, const struct service *service, const struct plan *p,
        const struct patch_announced *announced)
{
        CLEANUP(buf_fini) struct buf body = BUF_INIT;
        struct writer_call call = { .group = "",
                .version = "v1",
                .resource = "services",
                .ns = item->ns,
                .name = item->name,
                .rv = service->meta.resource_version,
                .strategic = true,
                .on_done = on_written,
                .ctx = item };
        uv_timeval64_t wall = { 0 };
        struct writer_job *job;
        int code;

        (void)uv_gettimeofday(&wall); /* Cannot fail with a valid pointer. */
        patch_service(&body, service, p, announced, wall.tv_sec);
        if (!buf_ok(&body))
                return -ENOMEM;
        call.body = body.p;
        call.body_len = body.len;
        code = writer_send(item->reconciler->conf.writer, &job, &call);
        if (code < 0)
                return code;
        reconciler_item_set_state(item, RECONCILER_WRITING);
        item->job = job;
        item->may_remove_ip = p->ingress_differs && service->n_ingress > 0;
        item->n_written_ips = 0;
        for (size_t i = 0; i < p->n_ingress && item->n_written_ips < ARRAY_LEN(item->written_ips); i++)
                item->n_written_ips +=
                        ip_parse(&item->written_ips[item->n_written_ips], p->ingress[i].ip) == 0;
        item->base_rv_hash = fnv_text(FNV_BASIS, call.rv);
        return 0;
}

/* Returns the desired ANNOUNCED_CONDITION. The condition is left unchanged while the address is about to
 * change, and always for a Service of another class. */
static struct patch_announced desired_announced_condition(
        struct reconciler_item *item, const struct service *service, const struct plan *p)
{
        struct reconciler *s = item->reconciler;
        struct patch_announced announced = { .action = PATCH_KEEP };
        bool has_no_managed_ip =
                !service || p->state == PLAN_UNMANAGED || p->state == PLAN_FOREIGN || p->n_ingress == 0;

        if (s->conf.announced_condition && (has_no_managed_ip || !p->ingress_differs))
                announced = s->conf.announced_condition(
                        s->conf.ctx, item->ns, item->name, has_no_managed_ip ? NULL : service);
        if (service && service->is_load_balancer && p->state == PLAN_UNMANAGED)
                announced.action = PATCH_KEEP;
        return announced;
}

int apply_plan(struct reconciler_item *item, const struct service *service, const struct plan *p)
{
        struct patch_announced announced = desired_announced_condition(item, service, p);
        struct reconciler *s = item->reconciler;
        struct pending_events *events = NULL;
        uint64_t hash, ingress_hash = drift_hash_ingress(p->ingress, p->n_ingress);
        int code = reconciler_release_track(item, service, p);

        if (code < 0)
                return code;
        reconciler_metrics_set_pending(&s->metrics, &item->pending_label, p->pending_reason);
        pending_events_log_plan(item->key, p);
        /* Drop pending events that describe a write which will never happen. */
        if (p->state == PLAN_UNMANAGED || p->state == PLAN_FOREIGN ||
                (p->n_events == 0 && item->planned_ingress_hash != ingress_hash))
                item->pending_events = pending_events_free(item->pending_events);
        item->replaced_ingress_hash = service && p->ingress_differs &&
                        (item->replaced_ingress_hash != 0 || item->planned_ingress_hash != ingress_hash)
                ? drift_hash_ingress(service->ingress, service->n_ingress)
                : 0;
        item->planned_ingress_hash = ingress_hash;
        if (p->n_events > 0) {
                code = pending_events_new(&events, item->pending_events, item->ns, item->name,
                        service ? service->meta.uid : "", p);
                if (code < 0)
                        return code;
                item->pending_events = pending_events_free(item->pending_events);
                item->pending_events = events;
        }
        if (service && reconciler_release_blocks_write(item, service, p))
                return 0;
        if (!service || (!p->needs_write && !patch_announced_differs(service, &announced))) {
                reconciler_item_finish(item);
                reconciler_item_set_state(item, RECONCILER_IDLE);
                return 0;
        }
        hash = drift_hash_plan(p, &announced);
        if (reconciler_throttle_write(item, service, &announced, hash))
                return 0;
        code = write_plan(item, service, p, &announced);
        if (code < 0)
                return code;
        item->content_hash = hash;
        return 0;
}
