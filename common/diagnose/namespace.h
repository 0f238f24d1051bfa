/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* home - the namespace of the installation: found from who runs there, and what is elsewhere left out. Pure.
 * Pools and advertisements count only where the programs are; anybody may have left some in another namespace. */
#include "common/diagnose/snapshot.h"

#define HOME_NAMESPACE "metallb-system" /* unless it is found or told */

/* Where ConfigurationStates, pods of the programs or ServiceL2Statuses are; else where most pools are, then
 * advertisements. Borrowed from @s, or HOME_NAMESPACE. */
const char *home_find(const struct snapshot *s);
/* Puts down @ns (cut to what has room) as that of the installation. */
void home_set(struct snapshot *s, const char *ns);
/* Takes out what does not count: objects of our kinds, and pods, of other namespaces than s->ns. Which pools and advertisements
 * those were is remembered. 0 or -ENOMEM. */
int home_clear(struct snapshot *s) MUST_CHECK;
/* There is none of this kind (SNAP_POOL or SNAP_AD) but in other namespaces: one of those. Else NULL. */
const struct object *home_only_stray(const struct snapshot *s, enum snapshot_kind kind);
/* One of this kind, namespace and name was taken out. */
bool home_has_stray(const struct snapshot *s, enum snapshot_kind kind, const struct object *o);
