/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* config_errors - reports errors in IPAddressPools and L2Advertisements. An error affects only the object
 * that contains it, so the reports name each invalid object. */
#include "common/base/buf.h"
#include "common/kube/informer.h"

enum config_errors_kind { CONFIG_ERRORS_POOLS, CONFIG_ERRORS_L2ADVS };

/* Appends one line to @out for each invalid object in the informer's cache, sorted by name. At most 64
 * objects are listed; the remainder is only counted. */
void config_errors_format(struct buf *out, enum config_errors_kind kind, const struct informer *inf);
/* config_errors_check_l2advs() warns about L2Advertisements that select no pool, or that name a pool which
 * does not exist. A warning is logged when the problem first appears and whenever its message changes. @state
 * remembers the logged warnings. The caller initializes *state to NULL and frees it with
 * config_errors_logged_free(). */
struct config_errors_logged;
void config_errors_check_l2advs(
        struct config_errors_logged **state, const struct informer *pools, const struct informer *l2advs);
void config_errors_logged_free(struct config_errors_logged **state);
/* Logs when an update from @old to @now introduces, changes or fixes an error in the object. Otherwise does
 * nothing. */
void config_errors_log_change(
        enum config_errors_kind kind, const struct object *old, const struct object *now);
