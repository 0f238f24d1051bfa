/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* revisions - tells from the speaker Pods how far a rolling update has come. Pure: no I/O, clock or logging. */
#include "common/api/misc.h"

#define REVISIONS_LABEL "controller-revision-hash"

struct revisions {
        const struct object **pods; /* Pods of the speakers' namespace, with or without this speaker's. */
        size_t n_pods;
        bool are_all_speakers; /* Otherwise only the Pods of this speaker's DaemonSet count. */
        const struct pod *own; /* nullptr if it is not among them. */
};

enum revisions_relation {
        REVISIONS_UNRELATED, /* The Pod is this speaker's or no speaker's, or this speaker's is unknown. */
        REVISIONS_OLDER,
        REVISIONS_SAME,
        REVISIONS_NEWER,
};

/* Sets r->own. The name of the @pod may be "". */
void revisions_find_own(struct revisions *r, const char *node, const char *pod);
enum revisions_relation revisions_compare(const struct revisions *r, const struct pod *pod);
bool revisions_has_newer(const struct revisions *r);
/* True if the update was under way at @created_s, so that a node of that age never had an older speaker. */
bool revisions_began_before(const struct revisions *r, int64_t created_s);
void revisions_fini(struct revisions *r); /* Frees the array, but not the Pods. */
