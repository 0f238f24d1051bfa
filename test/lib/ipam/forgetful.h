/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* forgetful - repeats the choice of one plan in a second allocator, which has the same pools and owners but remembers
 * no former address. The two must choose the same families, at the same rank and with the same sharing.
 *
 * A request, a restore and a Service that has been pending since its loss are no such choice. */
#include "test/lib/ipam/fixture.h"
#include "test/lib/ipam/model.h"

struct forgetful {
        struct ipam_fixture *w;
        const char *key;
        struct object *service; /* As it was before the plan; nullptr if it does not exist. */
        struct ipam_assignment before;
};

enum forgetful_result { FORGETFUL_NO_DIFFERENCE, FORGETFUL_TIE_BROKEN, FORGETFUL_OVERRULED };

/* Call before the plan. */
void forgetful_init(struct forgetful *ret, struct ipam_fixture *w, const char *key);
/* Call after it. */
enum forgetful_result forgetful_compare(const struct forgetful *x, const struct model *model);
void forgetful_fini(struct forgetful *x);
