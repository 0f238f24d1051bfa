/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* watch_targets - decides which nodes a speaker watches. Pure: no I/O, clock or logging.
 *
 * The nodes form a circle in the order of a hash of their names, because nodes with similar names often share a
 * rack. Each node, with or without a speaker, is watched by the two nearest speakers before it. */
#include "common/api/node.h"

constexpr int WATCH_TARGETS_WATCHERS = 2;

struct watch_candidate {
        const struct node *node;
        bool has_speaker;
        uint64_t distance; /* Set by watch_targets_select(). */
};

/* Reorders @v so that it starts with the nodes that the speaker on @self watches. Returns their number, which is
 * at most @max. */
size_t watch_targets_select(struct watch_candidate *v, size_t n, const char *self, size_t max);
