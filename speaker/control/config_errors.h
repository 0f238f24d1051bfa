/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* config_errors - reports errors in configuration objects. An error affects only the object that contains it,
 * so the reports name each invalid object. */
#include "common/base/buf.h"
#include "common/kube/informer.h"

struct config_errors_kind {
        const char *name;
        const char *(*error_of)(const struct object *o); /* Returns nullptr for a valid object. */
        void (*log_invalid)(const struct object *o, const char *error); /* Logs the error and its effect. */
};

extern const struct config_errors_kind config_errors_pools;

/* Appends one line to @out for each invalid object in the informer's cache, sorted by name. At most 64
 * objects are listed; the remainder is only counted. */
void config_errors_format(struct buf *out, const struct config_errors_kind *kind, const struct informer *inf);
/* Logs when an update from @old to @now introduces, changes or fixes an error in the object. Otherwise does
 * nothing. */
void config_errors_log_change(
        const struct config_errors_kind *kind, const struct object *old, const struct object *now);
