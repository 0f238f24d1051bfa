/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* plan_apply - computes the configuration objects that a cluster would have after a set of files is
 * applied, or the reason why the files would be rejected. Pure: no I/O, clock or logging.
 *
 * Objects are applied one at a time, as kubectl sends them and the webhooks validate them. Pools must
 * therefore not overlap in any intermediate state either. */
#include "common/base/ip_index.h"
#include "common/diagnose/condition.h"
#include "common/diagnose/snapshot.h"

/* Limits for the files. Matching advertisements to pools takes time and memory for every pair of them. */
constexpr int PLAN_APPLY_POOLS_MAX = 10000;
constexpr int PLAN_APPLY_L2ADVS_MAX = 1000; /* Also for each BGP kind. */

struct plan_apply_note {
        const char *text;
        bool is_warning; /* Warnings are printed first. */
        const struct plan_apply_note *next;
};

struct plan_apply_name;

struct plan_apply_index { /* The names of one kind in the current cluster and in the files, sorted. */
        struct plan_apply_name *v;
        size_t n;
};

struct plan_apply {
        struct arena *arena; /* Borrowed arena for everything that this module allocates. */
        const struct snapshot *current; /* The current cluster, sorted by snapshot_seal(). */
        /* The objects to apply. They are in file order, not sorted by snapshot_seal(). */
        const struct snapshot *files;
        bool prune; /* Objects that are not in the files are deleted at the end. */
        /* Notes for the user, in order, and the tail of that list. */
        const struct plan_apply_note *notes, **next_note;
        struct plan_apply_index indexes[SNAP_KINDS]; /* Set by plan_apply_files(). */
        bool compares_spread_groups; /* Likewise: a Service in the files matters for its spread group. */
        const struct ip_index *ranges; /* During that call: the ranges of all versions of all pools. */
};

/* Fills the configuration and Service lists of @proposed. Of a Service in the files, only the spread
 * group applies. The lists are allocated in apply->arena and borrow
 * their objects from apply->current and apply->files. Sets the namespace and creation time of the objects in
 * the files. Returns 0, -EINVAL with a message, or ERR_TOO_BIG if the arena is full. */
int plan_apply_files(struct plan_apply *apply, struct snapshot *proposed, struct err *e) MUST_CHECK;

/* Adds the warnings that the webhooks would give for objects that are accepted but do not have their intended
 * effect. */
void plan_apply_warn(
        struct plan_apply *apply, const struct snapshot *proposed, const struct announced_speakers *speakers);

/* These append a note. */
void plan_apply_add_warning(struct plan_apply *apply, const char *fmt, ...) PRINTF_LIKE(2, 3);
void plan_apply_add_note(struct plan_apply *apply, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* Returns true if the files contain an object of this kind and name for the install namespace. */
bool plan_apply_files_contain(const struct plan_apply *apply, enum snapshot_kind kind, const char *name);
