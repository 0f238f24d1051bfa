/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* tally - the figures of what is done for Services. Pure. */
#include "common/runtime/metrics.h"

#define TALLY_WORDS 16

enum tally_result { TALLY_SUCCESS, TALLY_ERROR, TALLY_REQUEUE, TALLY_REQUEUE_AFTER, TALLY_RESULTS };

struct tally { /* zeroed: counts for nobody */
        struct {
                char text[32];
                unsigned n;
                struct series *series;
        } words[TALLY_WORDS];
        int n_words;
        struct family *pending;
        struct series *depth, *plans, *plan_errors, *flips, *reconcile;
        /* By the names of MetalLB's libraries, which dashboards read. */
        struct series *results[TALLY_RESULTS], *errors, *time, *workers, *queued, *adds, *waited, *retries;
};

void tally_init(struct tally *t, struct metrics *m, unsigned max_writing); /* @m may be NULL */
void tally_load(struct tally *t, size_t queued, size_t writing);
void tally_planned(struct tally *t, uint64_t waited_ms); /* a Service has its turn */
void tally_ended(struct tally *t, enum tally_result result, uint64_t took_ms); /* the time: of a success */
/* A Service is pending for another reason than before: @word ("" when it is not). *at is this file's, -1 at first. */
void tally_pending(struct tally *t, int8_t *at, const char *word);
