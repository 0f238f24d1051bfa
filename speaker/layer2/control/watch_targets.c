/* SPDX-License-Identifier: Apache-2.0 */
/* Implements watch_targets.h. Pure: no I/O, clock or logging. */
#include "speaker/layer2/control/watch_targets.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/fnv.h"
#include "common/base/rng.h"

static uint64_t position(const char *name)
{
        return rng_next(&(struct rng){ fnv_text(FNV_BASIS, name) });
}

static int by_distance(const void *a, const void *b)
{
        const struct watch_candidate *x = a, *y = b;

        return (x->distance > y->distance) - (x->distance < y->distance);
}

size_t watch_targets_select(struct watch_candidate *v, size_t n, const char *self, size_t max)
{
        uint64_t start = position(self) + 1; /* The subtraction wraps around, which puts @self last. */
        size_t n_targets = 0, n_speakers = 0;

        for (size_t i = 0; i < n; i++)
                v[i].distance = position(v[i].node->meta.name) - start;
        if (n > 1)
                qsort(v, n, sizeof(*v), by_distance);
        while (n_targets < MIN(n, max) && n_speakers < WATCH_TARGETS_WATCHERS &&
                strcmp(v[n_targets].node->meta.name, self) != 0)
                n_speakers += v[n_targets++].has_speaker;
        return n_targets;
}
