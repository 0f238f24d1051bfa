/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* metrics - the Prometheus metrics of the Service reconciler. Pure: no I/O, clock or logging. */
#include "common/runtime/metrics.h"

#define TALLY_WORDS 16

enum tally_result { TALLY_SUCCESS, TALLY_ERROR, TALLY_REQUEUE, TALLY_REQUEUE_AFTER, TALLY_RESULTS };

struct tally { /* A zeroed struct is valid and exports nothing. */
        struct {
                char text[32];
                unsigned n;
                struct series *series;
        } words[TALLY_WORDS];
        int n_words;
        struct metrics_family *pending;
        struct series *depth, *plans, *plan_errors, *flips, *reconcile;
        /* Metrics with the names of controller-runtime and client-go, which existing MetalLB dashboards
         * query. */
        struct series *results[TALLY_RESULTS], *errors, *time, *workers, *queued, *adds, *waited, *retries;
};

void tally_init(struct tally *t, struct metrics *m, unsigned max_writing); /* @m may be NULL. */
void tally_load(struct tally *t, size_t queued, size_t writing);
void tally_planned(struct tally *t, uint64_t waited_ms); /* Call when a Service is taken from the queue. */
/* @took_ms is recorded only for a success. */
void tally_ended(struct tally *t, enum tally_result result, uint64_t took_ms);
/* Moves a Service to the pending gauge with the reason @label; "" means that the Service is not pending.
 * *@label_index is per-Service state for this function and must start at -1. */
void tally_pending(struct tally *t, int8_t *at, const char *word);
