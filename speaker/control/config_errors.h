/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* config_errors - reports errors in IPAddressPools and L2Advertisements. An error affects only the object
 * that contains it, so the reports name each invalid object. */
#include "common/base/buf.h"
#include "common/kube/informer.h"

enum mistakes_kind { MISTAKES_POOLS, MISTAKES_ADS };

/* Appends one line to @out for each invalid object in the informer's cache, sorted by name. At most 64
 * objects are listed; the remainder is only counted. */
void mistakes_add(struct buf *out, enum mistakes_kind kind, const struct informer *inf);
/* config_errors_check_l2advs() warns about L2Advertisements that select no pool, or that name a pool which
 * does not exist. A warning is logged when the problem first appears and whenever its message changes. @state
 * remembers the logged warnings. The caller initializes *state to NULL and frees it with
 * config_errors_logged_free(). */
struct mistakes_said;
void mistakes_judge(struct mistakes_said **state, const struct informer *pools, const struct informer *ads);
void mistakes_forget(struct mistakes_said **state);
/* Logs when an update from @old to @now introduces, changes or fixes an error in the object. Otherwise does
 * nothing. */
void mistakes_say(enum mistakes_kind kind, const struct object *old, const struct object *now);
