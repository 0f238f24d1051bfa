/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* content - what stands in a Service as one number, to see that somebody keeps changing it back. Pure. */
#include "controller/status/patch.h"

/* Of what a plan would leave in the object, whatever is there now. */
uint64_t content_of_plan(const struct plan *p, const struct patch_announced *w);
/* Of what its owner and the speakers say: when that changes, a write of the same content as before is no fight. */
uint64_t content_of_owner(const struct service *v, const struct patch_announced *w);

uint64_t content_of_addresses(const struct service_ingress *v, size_t n);
/* Before another address could be written to @v, whose status had those of the number @saw (0: none is to be written), one of a
 * pool came into it. So it is when a controller that was killed had sent it, and the next one decided before it was stored. */
bool content_is_given(const struct service *v, uint64_t saw, const struct ipam *m, const char *key);

struct content_fight { /* over one Service; zeroed at first */
        uint8_t flips; /* in a row */
        uint8_t changes; /* other writes since changes_ms */
        uint64_t changes_ms, wrote_ms;
        uint64_t owner; /* content_of_owner() when it was to be written last */
        uint64_t wrote[2]; /* what was written last */
};

/* What @hash stands for is to be written to @v: 0, or how many times in a row this is too often. Another
 * content than was written last, while that is still there, is our own change of mind. */
unsigned content_fight_next(struct content_fight *f, const struct service *v, const struct patch_announced *w,
        uint64_t hash, uint64_t now_ms);
/* It was written. */
void content_fight_wrote(struct content_fight *f, uint64_t hash, uint64_t now_ms);
/* Too often because somebody changes it back, not because it is to be another one each time. */
bool content_fight_is_on(const struct content_fight *f);
