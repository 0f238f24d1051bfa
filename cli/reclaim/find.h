/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* find - applies common/ipam/reclaim/moves.h to the model of a cluster, for `reclaim`, `status` and `why`. Pure: no I/O,
 * clock or logging. */
#include "common/diagnose/model.h"
#include "common/ipam/reclaim/moves.h"

struct reclaim_name {
        const char *ns; /* NULL stands for any namespace. */
        const char *name;
};

struct reclaim_selection {
        const char *ns; /* Without names, the Services of this namespace are selected; NULL selects all. */
        const struct reclaim_name *names;
        size_t n_names;
        int64_t since_s;
};

bool reclaim_name_matches(const struct reclaim_name *name, const struct object *o);
/* The result is allocated in m->arena. */
struct reclaim_moves reclaim_find(struct model *m, const struct reclaim_selection *selection);

/* Returns the moves of `reclaim -A`, or none if the model lacks Services or pools. */
struct reclaim_moves reclaim_find_default(struct model *m);
/* Returns the advice to run that command, or NULL if @x is blocked. */
const char *reclaim_format_advice(struct model *m, const struct reclaim_move *x);
