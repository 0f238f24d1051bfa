/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* find - applies common/ipam/reclaim to the model of a cluster, for `reclaim`, `status` and `why`. Pure: no I/O,
 * clock or logging. */
#include "common/diagnose/model.h"
#include "common/ipam/reclaim/changes.h"

struct reclaim_name {
        const char *ns; /* nullptr stands for any namespace. */
        const char *name;
};

struct reclaim_selection {
        const char *ns; /* Without names, the Services of this namespace are selected; nullptr selects all. */
        const struct reclaim_name *names;
        size_t n_names;
        struct reclaim_period period;
};

bool reclaim_name_matches(const struct reclaim_name *name, const struct object *o);
/* Returns the arguments of `reclaim` that select the same Services. All results are allocated in m->arena. */
const char *reclaim_format_selection(struct model *m, const struct reclaim_selection *selection);
/* True if a valid L2Advertisement selects @s and the pool called @pool. */
bool reclaim_has_l2adv(const struct model *m, const struct service *s, const char *pool);

bool reclaim_any_loss(const struct model *m, struct reclaim_period period);
struct reclaim_moves reclaim_find(struct model *m, const struct reclaim_selection *selection);
/* Returns the changes that could be undone for the selected Services, and for those that move along in @moves. */
struct reclaim_changes reclaim_find_undoable(
        struct model *m, const struct reclaim_selection *selection, const struct reclaim_moves *moves);
/* Returns the changes of the last 24 hours in the namespace @ns, or in all if that is nullptr. Returns none
 * if the model lacks Services. */
struct reclaim_changes reclaim_find_recent(struct model *m, const char *ns);
