/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* right - whether our role lacks a right, or the API server only refuses it for a while.
 *
 * Pure. A refusal (403) alone says little: an API server that was just started refuses everything until it has read the
 * roles, which can take minutes, and while roles are applied anew they may be gone for a moment. So a right is taken to be
 * missing once it has been refused for 30 s on end while the server granted other things. One that worked before in this
 * process is hardly ever taken away, but it may be: that takes 10 minutes, all in all. So it does where nothing is granted,
 * on end: a server that was just started knows the roles by then. */
#include <stdint.h>

#include "common/base/base.h"

struct right { /* of one verb on one resource; zeroed at first */
        uint64_t for_ms; /* refused so long */
        uint64_t last_ms; /* and then for the last time; 0: it was not, or what came after says nothing */
        uint64_t all_ms; /* since then everything is refused; 0: it is not */
        bool worked;
};

/* Whether a refusal says in its words that this user may not do such a thing to any object of the kind. Webhooks, policies and
 * quotas, which refuse with the same status, speak of one object, and so does whatever cannot be understood. */
bool right_is_named(const char *words);

void right_granted(struct right *r);
/* Refused, while something else is granted. True: taken to be missing. */
bool right_refused(struct right *r, uint64_t now_ms);
/* Refused, and so is everything else. True: taken to be missing. */
bool right_all_refused(struct right *r, uint64_t now_ms);
/* Other things are refused as well, or nothing is answered: that says nothing of this right. */
void right_doubted(struct right *r);
