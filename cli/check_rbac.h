/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* rights - what the roles of the two programs must allow, and what is missing without it. Pure. Secrets and the Deployment are left
 * out: what they are called depends on the installation. */
#include "common/base/base.h"

struct right {
        const char *who; /* "controller" or "speaker" */
        const char *verbs; /* "list watch" */
        const char *group, *resource; /* "", "services/status" */
        const char *name; /* of the one object; NULL: any */
        bool at_home; /* in the namespace of the installation; else everywhere */
        const char *without; /* what is so without it; NULL: the program cannot do its work */
};

#define RIGHTS 39
extern const struct right rights[RIGHTS];

/* The @i-th of its verbs and its length; NULL: it has fewer. */
const char *right_verb(const struct right *r, unsigned i, size_t *ret_len);
