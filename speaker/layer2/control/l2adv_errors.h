/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* l2adv_errors - reports L2Advertisements that are invalid or have no effect. */
#include "speaker/control/config_errors.h"

extern const struct config_errors_kind l2adv_errors_kind;

/* l2adv_errors_check() warns about L2Advertisements that select no pool, or that name a pool which does not
 * exist. A warning is logged when the problem first appears and whenever its message changes. @state
 * remembers the logged warnings. The caller initializes *state to nullptr and frees it with
 * l2adv_errors_logged_free(). */
struct l2adv_errors_logged;
void l2adv_errors_check(
        struct l2adv_errors_logged **state, const struct informer *pools, const struct informer *l2advs);
void l2adv_errors_logged_free(struct l2adv_errors_logged **state);
