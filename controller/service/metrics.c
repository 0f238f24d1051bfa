/* SPDX-License-Identifier: Apache-2.0 */
/* Registers and updates the metrics of the Service reconciler. Pure: no I/O, clock or logging. */
#include "controller/service/metrics.h"

#include <string.h>

static const double reconcile_bounds[] = { 0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30,
        60 };

void reconciler_metrics_set_pending(
        struct reconciler_metrics *metrics, int8_t *label_index, const char *label)
{
        int i = -1;

        assert(*label_index < 0 || (*label_index < metrics->n_labels && metrics->labels[*label_index].n > 0));
        if (*label != '\0') {
                for (i = 0; i < metrics->n_labels && strcmp(metrics->labels[i].text, label) != 0; i++)
                        ;
                if (i == metrics->n_labels) {
                        if (i == RECONCILER_PENDING_LABELS_MAX ||
                                strlen(label) >= sizeof(metrics->labels[i].text))
                                return;
                        memcpy(metrics->labels[i].text, label, strlen(label) + 1);
                        metrics->labels[i].series = metrics_with(metrics->pending, label);
                        metrics->n_labels++;
                }
        }
        if (i == *label_index)
                return;
        if (*label_index >= 0)
                series_set(metrics->labels[*label_index].series, --metrics->labels[*label_index].n);
        *label_index = (int8_t)i;
        if (i >= 0)
                series_set(metrics->labels[i].series, ++metrics->labels[i].n);
}

void reconciler_metrics_set_lost_ip(
        struct reconciler_metrics *metrics, bool *is_listed, const char *key, bool has_lost_ip)
{
        if (has_lost_ip == *is_listed)
                return;
        *is_listed = has_lost_ip;
        if (has_lost_ip)
                series_set(metrics_with(metrics->lost_ips, key), 1);
        else
                metrics_drop(metrics->lost_ips, key);
}

void reconciler_metrics_set_load(struct reconciler_metrics *metrics, size_t queued, size_t writing)
{
        series_set(metrics->depth, (double)queued);
        series_set(metrics->queued, (double)queued);
        series_set(metrics->workers, (double)writing);
}

void reconciler_metrics_count_plan(struct reconciler_metrics *metrics, uint64_t waited_ms)
{
        series_add(metrics->plans, 1);
        series_observe(metrics->queue_duration, (double)waited_ms / 1000);
}

void reconciler_metrics_count_result(
        struct reconciler_metrics *metrics, enum reconciler_result result, uint64_t took_ms)
{
        series_add(metrics->results[result], 1);
        if (result == RECONCILER_SUCCESS) {
                series_observe(metrics->reconcile, (double)took_ms / 1000);
                series_observe(metrics->time, (double)took_ms / 1000);
                return;
        }
        series_add(metrics->retries, 1);
        series_add(metrics->errors, result == RECONCILER_ERROR);
        series_add(metrics->plan_errors, result == RECONCILER_ERROR);
}

/* controller-runtime names a controller and its work queue after the reconciled kind. */
#define CONTROLLER_LABELS .labels = { "controller" }, .values = { "service" }
#define QUEUE_LABELS      .labels = { "controller", "name" }, .values = { "service", "service" }

void reconciler_metrics_init(struct reconciler_metrics *metrics, struct metrics *m, unsigned max_writing)
{
        static const char *const results[RECONCILER_N_RESULTS] = { "success", "error", "requeue",
                "requeue_after" };
        struct metrics_family *by_result = nullptr;
        struct series *max_workers = nullptr;
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "controller_runtime_reconcile_total", "Service reconciles by result.",
                        .labels = { "controller", "result" }, .family = &by_result },
                { METRIC_COUNTER, "controller_runtime_reconcile_errors_total",
                        "Service reconciles that failed.", CONTROLLER_LABELS, .series = &metrics->errors },
                { METRIC_HISTOGRAM, "controller_runtime_reconcile_time_seconds",
                        "Seconds from a change of a Service until it is reconciled.", CONTROLLER_LABELS,
                        METRIC_BOUNDS(reconcile_bounds), .series = &metrics->time },
                { METRIC_GAUGE, "controller_runtime_active_workers", "Service status writes in progress.",
                        CONTROLLER_LABELS, .series = &metrics->workers },
                { METRIC_GAUGE, "controller_runtime_max_concurrent_reconciles",
                        "Maximum number of concurrent Service status writes.", CONTROLLER_LABELS,
                        .series = &max_workers },
                { METRIC_GAUGE, "workqueue_depth", "Services waiting in the work queue.", QUEUE_LABELS,
                        .series = &metrics->queued },
                { METRIC_COUNTER, "workqueue_adds_total", "Services added to the work queue.", QUEUE_LABELS,
                        .series = &metrics->adds },
                { METRIC_HISTOGRAM, "workqueue_queue_duration_seconds",
                        "Seconds that a Service waited in the work queue.", QUEUE_LABELS,
                        METRIC_BOUNDS(reconcile_bounds), .series = &metrics->queue_duration },
                { METRIC_COUNTER, "workqueue_retries_total", "Service reconciles that were retried.",
                        QUEUE_LABELS, .series = &metrics->retries },
                { METRIC_GAUGE, "metallb_controller_services_pending",
                        "LoadBalancer Services that lack one or all of their requested IPs, by reason.",
                        .labels = { "reason" }, .family = &metrics->pending },
                { METRIC_GAUGE, "metallb_controller_service_lost_ip",
                        "1 for 15 minutes after the configuration has taken an IP from the Service, and while it has none.",
                        .labels = { "service" }, .family = &metrics->lost_ips },
                { METRIC_GAUGE, "metallb_controller_queue_depth", "Services waiting in the work queue.",
                        .series = &metrics->depth },
                { METRIC_COUNTER, "metallb_k8s_client_updates_total",
                        "Number of k8s object updates that have been processed.", .series = &metrics->plans },
                { METRIC_COUNTER, "metallb_k8s_client_update_errors_total",
                        "Number of k8s object updates that failed for some reason.",
                        .series = &metrics->plan_errors },
                { METRIC_COUNTER, "metallb_controller_writes_held_total",
                        "Status writes that were delayed because the status was reverted or changed too often.",
                        .series = &metrics->writes_throttled },
                { METRIC_HISTOGRAM, "metallb_controller_reconcile_seconds",
                        "Seconds from a change of a Service until it is reconciled.",
                        METRIC_BOUNDS(reconcile_bounds), .series = &metrics->reconcile },
        };

        metrics_register(m, defs, ARRAY_LEN(defs));
        for (int i = 0; i < RECONCILER_N_RESULTS; i++)
                metrics->results[i] = metrics_with(by_result, "service", results[i]);
        series_set(max_workers, max_writing);
}
