/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* plan_apply - computes the pools and L2Advertisements that a cluster would have after a set of files is
 * applied, or the reason why the files would be rejected. Pure: no I/O, clock or logging.
 *
 * Objects are applied one at a time, as kubectl sends them and the webhooks validate them. Pools must
 * therefore not overlap in any intermediate state either. */
#include "common/diagnose/condition.h"
#include "common/diagnose/snapshot.h"

struct apply_note {
        const char *text;
        const struct apply_note *next;
};

struct apply {
        struct arena *a; /* Borrowed arena for everything that this module allocates. */
        const struct snapshot *now; /* The current cluster, sealed. */
        const struct snapshot *files; /* The objects to apply. Not sealed, so they are in file order. */
        bool prune; /* Objects that are not in the files are deleted at the end. */
        /* Notes for the user, in order, and the tail of that list. */
        const struct apply_note *notes, **next_note;
};

/* Fills the pool and L2Advertisement lists of @proposed. The lists are allocated in apply->arena and borrow
 * their objects from apply->current and apply->files. Sets the namespace and creation time of the objects in
 * the files. Returns 0, -EINVAL with a message, or -ENOMEM. */
int apply_files(struct apply *x, struct snapshot *then, struct err *e) MUST_CHECK;

/* Adds the warnings that the webhooks would give for objects that are accepted but do not have their intended
 * effect. */
void apply_warn(struct apply *x, const struct snapshot *then, const struct announced_speakers *said);

/* Appends a note. */
void apply_say(struct apply *x, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* Returns true if the files contain an object of this kind and name for the install namespace. */
bool apply_has(const struct apply *x, enum snapshot_kind kind, const char *name);
