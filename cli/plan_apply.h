/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* apply - the pools and advertisements of a cluster once files were applied to them, or why they would be refused. Pure.
 * One object after the other, as kubectl does and as the webhooks judge: two pools may not overlap in between either. */
#include "common/diagnose/condition.h"
#include "common/diagnose/snapshot.h"

struct apply_note {
        const char *text;
        const struct apply_note *next;
};

struct apply {
        struct arena *a; /* holds what is made here; borrowed */
        const struct snapshot *now; /* sealed */
        const struct snapshot *files; /* not sealed: in the order of the files */
        bool prune; /* what is not in the files is deleted in the end */
        const struct apply_note *notes, **next_note; /* what is worth a line, in order */
};

/* @then: lists of pools and advertisements that borrow their objects from now and files, and live in @x->a. Sets namespace and
 * creation time of objects in the files. 0, -EINVAL with words, or -ENOMEM. */
int apply_files(struct apply *x, struct snapshot *then, struct err *e) MUST_CHECK;

/* What the webhooks warn of, too: objects that are taken and do not do what they say. */
void apply_warn(struct apply *x, const struct snapshot *then, const struct announced_speakers *said);

/* One more line at the end. */
void apply_say(struct apply *x, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* The files have an object of this kind and name. */
bool apply_has(const struct apply *x, enum snapshot_kind kind, const char *name);
