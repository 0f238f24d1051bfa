/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* cool_down - counts the released IPs that the controller does not assign yet (--reuse-delay). Pure: no I/O, clock or
 * logging.
 *
 * Only the controller's memory has these IPs, so the model's allocator takes them to be free. A pool's status counts
 * them as withheld, together with the reserved IPs that the model knows. The difference is their number. */
#include "common/diagnose/model.h"

struct cool_down {
        int64_t n[2]; /* By family, as in struct ipam_counts. */
};

/* Moves the IPs in their cool-down from the available to the reserved ones in @info, which comes from m->ipam. Returns
 * their number. */
struct cool_down cool_down_subtract(const struct model *m, struct ipam_pool_info *info);
/* Returns a text such as "1 released IP is in its cool-down (--reuse-delay=5m)" in m->arena, or nullptr if
 * there is none. */
const char *cool_down_describe(struct model *m, const struct cool_down *c);
/* Like cool_down_describe() for the pool @name, but only if the cool-down leaves it without a free IP of a family that
 * @q wants. */
const char *cool_down_describe_shortage(struct model *m, const char *name, const struct request *q);
