/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* namespace - detects the install namespace and removes objects in other namespaces from a snapshot. Pure: no
 * I/O, clock or logging.
 *
 * Pools and L2Advertisements take effect only in the namespace of the controller and the speakers. Any that a
 * user has created in another namespace are called "misplaced". */
#include "common/diagnose/snapshot.h"

/* Used if the namespace is neither specified nor detected. */
#define NAMESPACE_DEFAULT_INSTALL "metallb-system"

/* Returns the namespace with the most ConfigurationStates. If there are none, the following are tried in
 * order: controller and speaker Pods, ServiceL2Statuses, pools, L2Advertisements. s->ns_hint wins if it has an
 * object of the deciding kind. The result is borrowed from @s. */
const char *namespace_detect(const struct snapshot *s);
/* Returns the namespace to use if detection finds nothing or is forbidden: s->ns_hint or the default. */
const char *namespace_fallback(const struct snapshot *s);
/* Sets the install namespace of @s, truncating @ns if it does not fit. */
void namespace_set(struct snapshot *s, const char *ns);
/* Removes the metallb.io objects and Pods that are outside s->ns. Removed pools and L2Advertisements are
 * moved to s->misplaced. */
void namespace_filter(struct snapshot *s);
/* If objects of @kind (SNAP_POOL or SNAP_L2ADV) exist only in other namespaces, returns one of them.
 * Otherwise returns nullptr. */
const struct object *namespace_only_misplaced(const struct snapshot *s, enum snapshot_kind kind);
/* Returns true if namespace_filter() removed an object of @kind with the namespace and name of @o. */
bool namespace_is_misplaced(const struct snapshot *s, enum snapshot_kind kind, const struct object *o);
