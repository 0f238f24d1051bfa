/* SPDX-License-Identifier: Apache-2.0 */
/* Registers and updates the metrics of the Service reconciler. Pure: no I/O, clock or logging. */
#include "controller/service/metrics.h"

#include <string.h>

static const char *const reason_label[] = { "reason", NULL };
static const double reconcile_bounds[] = { 0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30,
        60 };

void tally_pending(struct tally *t, int8_t *at, const char *word)
{
        int i = -1;

        if (*word != '\0') {
                for (i = 0; i < t->n_words && strcmp(t->words[i].text, word) != 0; i++)
                        ;
                if (i == t->n_words) {
                        if (i == TALLY_WORDS || strlen(word) >= sizeof(t->words[i].text))
                                return;
                        memcpy(t->words[i].text, word, strlen(word) + 1);
                        t->words[i].series = metrics_with(t->pending, word);
                        t->n_words++;
                }
        }
        if (i == *at)
                return;
        if (*at >= 0)
                series_set(t->words[*at].series, --t->words[*at].n);
        *at = (int8_t)i;
        if (i >= 0)
                series_set(t->words[i].series, ++t->words[i].n);
}

void tally_load(struct tally *t, size_t queued, size_t writing)
{
        series_set(t->depth, (double)queued);
        series_set(t->queued, (double)queued);
        series_set(t->workers, (double)writing);
}

void tally_planned(struct tally *t, uint64_t waited_ms)
{
        series_add(t->plans, 1);
        series_observe(t->waited, (double)waited_ms / 1000);
}

void tally_ended(struct tally *t, enum tally_result result, uint64_t took_ms)
{
        series_add(t->results[result], 1);
        if (result == TALLY_SUCCESS) {
                series_observe(t->reconcile, (double)took_ms / 1000);
                series_observe(t->time, (double)took_ms / 1000);
                return;
        }
        series_add(t->retries, 1);
        series_add(t->errors, result == TALLY_ERROR);
        series_add(t->plan_errors, result == TALLY_ERROR);
}

static struct series *one(struct metrics *m, enum metric_type type, const char *name, const char *help)
{
        return metrics_series(metrics_family(m, type, name, help, NULL, NULL, 0), NULL);
}

/* controller-runtime names a controller and its work queue after the reconciled kind, so both labels are
 * "service". */
static struct series *of_service(struct metrics *m, enum metric_type type, const char *name, const char *help)
{
        static const char *const of_controller[] = { "controller", NULL };
        static const char *const of_queue[] = { "controller", "name", NULL };
        bool is_queue = strncmp(name, "workqueue", strlen("workqueue")) == 0;
        struct metrics_family *f = metrics_family(m, type, name, help, is_queue ? of_queue : of_controller,
                reconcile_bounds, ARRAY_LEN(reconcile_bounds));

        return metrics_with(f, "service", is_queue ? "service" : NULL);
}

static void init_theirs(struct tally *t, struct metrics *m, unsigned max_writing)
{
        static const char *const labels[] = { "controller", "result", NULL };
        static const char *const results[TALLY_RESULTS] = { "success", "error", "requeue", "requeue_after" };
        struct metrics_family *f = metrics_family(m, METRIC_COUNTER, "controller_runtime_reconcile_total",
                "Looks at Services by how they ended.", labels, NULL, 0);

        for (int i = 0; i < TALLY_RESULTS; i++)
                t->results[i] = metrics_with(f, "service", results[i]);
        t->errors = of_service(m, METRIC_COUNTER, "controller_runtime_reconcile_errors_total",
                "Looks at Services that failed.");
        t->time = of_service(m, METRIC_HISTOGRAM, "controller_runtime_reconcile_time_seconds",
                "From the change of a Service to the end of what it needed.");
        t->workers = of_service(
                m, METRIC_GAUGE, "controller_runtime_active_workers", "Services that are being written.");
        series_set(of_service(m, METRIC_GAUGE, "controller_runtime_max_concurrent_reconciles",
                           "Writes that may be under way at once."),
                max_writing);
        t->queued = of_service(m, METRIC_GAUGE, "workqueue_depth", "Services that wait to be looked at.");
        t->adds = of_service(m, METRIC_COUNTER, "workqueue_adds_total", "Services put into the queue.");
        t->waited = of_service(m, METRIC_HISTOGRAM, "workqueue_queue_duration_seconds",
                "How long Services stood in the queue.");
        t->retries = of_service(
                m, METRIC_COUNTER, "workqueue_retries_total", "Looks at Services that have to be repeated.");
}

void tally_init(struct tally *t, struct metrics *m, unsigned max_writing)
{
        if (!m)
                return;
        init_theirs(t, m, max_writing);
        t->pending = metrics_family(m, METRIC_GAUGE, "metallb_controller_services_pending",
                "Services of type LoadBalancer without (all) their addresses, by reason.", reason_label, NULL,
                0);
        t->depth =
                one(m, METRIC_GAUGE, "metallb_controller_queue_depth", "Services that wait to be looked at.");
        t->plans = one(m, METRIC_COUNTER, "metallb_k8s_client_updates_total",
                "Number of k8s object updates that have been processed.");
        t->plan_errors = one(m, METRIC_COUNTER, "metallb_k8s_client_update_errors_total",
                "Number of k8s object updates that failed for some reason.");
        t->flips = one(m, METRIC_COUNTER, "metallb_controller_writes_held_total",
                "Writes put off because somebody else changed the same status back.");
        t->reconcile =
                metrics_series(metrics_family(m, METRIC_HISTOGRAM, "metallb_controller_reconcile_seconds",
                                       "From the change of a Service to the end of what it needed.", NULL,
                                       reconcile_bounds, ARRAY_LEN(reconcile_bounds)),
                        NULL);
}
