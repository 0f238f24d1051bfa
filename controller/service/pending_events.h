/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* said - the events of one plan, kept until its write went through: an address is announced to people once it is true. */
#include "common/ipam/plan.h"
#include "common/kube/event.h"

struct said;

/* Copies all. @old (NULL: none) is of a plan that was not written: that an address was taken away then, no later plan knows,
 * so it is still to be said. 0 or -ENOMEM. */
int said_new(struct said **ret, const struct said *old, const char *ns, const char *name, const char *uid,
        const struct plan *p) MUST_CHECK;
struct said *said_free(struct said *s); /* NULL is fine; returns NULL */
/* Says them. NULL: nothing. */
void said_say(const struct said *s, struct events *events);
/* The log lines of a plan of "namespace/name". */
void said_log(const char *service, const struct plan *p);
