/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* answers - the commands: each writes one page about an outlook. Pure.
 * All return one of enum answer, or a negative code with words. */
#include "cli/check_rbac.h"
#include "cli/table.h"
#include "common/base/err.h"
#include "common/diagnose/service.h"

enum answer { /* exit codes */
        ANSWER_FINE = 0,
        ANSWER_ERROR = 1, /* could not be found out */
        ANSWER_FOUND = 2, /* plan: changes; check: something is wrong */
};

#define ANSWER_APART \
        5 /* so many pairs of speakers that do not hear each other are named: there may be thousands */

enum format { FORMAT_TEXT, FORMAT_WIDE, FORMAT_JSON, FORMAT_YAML };

int answer_why(struct page *p, struct outlook *w, const char *ns, const char *name, struct err *e) MUST_CHECK;
int answer_who(struct page *p, struct outlook *w, const char *address, struct err *e) MUST_CHECK;
int answer_status(struct page *p, struct outlook *w, enum format f, struct err *e) MUST_CHECK;
int answer_pools(struct page *p, struct outlook *w, struct err *e) MUST_CHECK;
int answer_speakers(struct page *p, struct outlook *w, struct err *e) MUST_CHECK;
/* What applying the pools and advertisements of @change (not sealed: in the order of the files) to @now would do. */
int answer_plan(struct page *p, const struct snapshot *now, const struct snapshot *change, bool prune,
        enum format f, struct err *e) MUST_CHECK;

struct check_asked { /* what check asks the API server beside lists */
        struct { /* by the place of a verb in rights[], a bit each */
                unsigned known, allowed;
        } rights[RIGHTS];
        int offered; /* HTTP status of the answer to a wrong pool (dry run: nothing is stored); 0: none, -1: not offered */
        char refusal[512]; /* its words */
};
int answer_check(struct page *p, struct outlook *w, const struct check_asked *asked,
        struct err *e) MUST_CHECK; /* @asked NULL: there is no API server */

/* What an answer about @kinds (bits: 1u << enum snapshot_kind) would have needed, a line each at the end: "(not allowed to read
 * pods: ...)". */
void answer_gaps(struct page *p, const struct snapshot *s, unsigned kinds);
#define ANSWER_GAPS (SNAP_KINDS + 2)
/* The @i-th of them, below ANSWER_GAPS; NULL: nothing is missing there. */
const char *answer_gap(struct arena *a, const struct snapshot *s, unsigned kinds, size_t i);
