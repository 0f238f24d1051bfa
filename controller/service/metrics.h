/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* metrics - the Prometheus metrics of the Service reconciler. Pure: no I/O, clock or logging. */
#include "common/runtime/metrics.h"

constexpr int RECONCILER_PENDING_LABELS_MAX = 16;

enum reconciler_result {
        RECONCILER_SUCCESS,
        RECONCILER_ERROR,
        RECONCILER_REQUEUE,
        RECONCILER_REQUEUE_AFTER,
        RECONCILER_N_RESULTS
};

struct reconciler_metrics { /* A zeroed struct is valid and exports nothing. */
        struct {
                char text[32];
                unsigned n;
                struct series *series;
        } labels[RECONCILER_PENDING_LABELS_MAX];
        int n_labels;
        struct metrics_family *pending, *lost_ips;
        struct series *depth, *plans, *plan_errors, *writes_throttled, *reconcile;
        /* Metrics with the names of controller-runtime and client-go, which existing MetalLB dashboards
         * query. */
        struct series *results[RECONCILER_N_RESULTS], *errors, *time, *workers, *queued, *adds,
                *queue_duration, *retries;
};

/* @m may be nullptr. */
void reconciler_metrics_init(struct reconciler_metrics *metrics, struct metrics *m, unsigned max_writing);
void reconciler_metrics_set_load(struct reconciler_metrics *metrics, size_t queued, size_t writing);
/* Call when a Service is taken from the queue. */
void reconciler_metrics_count_plan(struct reconciler_metrics *metrics, uint64_t waited_ms);
/* @took_ms is recorded only for a success. */
void reconciler_metrics_count_result(
        struct reconciler_metrics *metrics, enum reconciler_result result, uint64_t took_ms);
/* Adds the Service @key to the gauge of lost IPs, or removes it. *@is_listed is per-Service state and must start as false. */
void reconciler_metrics_set_lost_ip(
        struct reconciler_metrics *metrics, bool *is_listed, const char *key, bool has_lost_ip);
/* Moves a Service to the pending gauge with the reason @label; "" means that the Service is not pending.
 * *@label_index is per-Service state for this function and must start at -1. */
void reconciler_metrics_set_pending(
        struct reconciler_metrics *metrics, int8_t *label_index, const char *label);
