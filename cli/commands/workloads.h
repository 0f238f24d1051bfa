/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* workloads - finds the speakers' DaemonSet, and the Deployments and DaemonSets that use its memberlist port. Pure: no
 * I/O, clock or logging. */
#include "common/diagnose/snapshot.h"

/* True if @workload is the DaemonSet of the speakers in the install namespace. */
bool workloads_is_speakers(const struct snapshot *s, const struct object *workload);
/* Returns that DaemonSet, or nullptr. */
const struct snapshot_summary *workloads_find_speakers(const struct snapshot *s);
/* Returns the memberlist port of that DaemonSet, or 0 if memberlist is off. Without a DaemonSet, it is the default. */
uint16_t workloads_memberlist_port(const struct snapshot *s);
bool workloads_uses_host_port(const struct object *workload, uint16_t port);
