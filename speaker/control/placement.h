/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* placement - tells whether the DaemonSet controller would create a Pod on a node, by the scheduler's rules for
 * nodeSelector, required node affinity and taints. Pure: no I/O, clock or logging. */
#include "common/api/node.h"

bool placement_has_labels(const struct node *node, const struct kv_list *node_selector);
/* @spec is that of the DaemonSet's Pod template. nullptr allows every node without a taint. */
bool placement_allows(const cJSON *spec, const struct node *node);
