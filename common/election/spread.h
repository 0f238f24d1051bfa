/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* spread - orders the nodes for the members of a spread group (spread_group.h), so that their IPs are on
 * different nodes. Pure: no I/O, clock or logging.
 *
 * The order of a member depends only on the configuration, on which nodes have a speaker, and on the older
 * members. It does not depend on which nodes are alive, are excluded or have an endpoint; the election skips such
 * nodes afterwards. So a lost node moves only its own IPs, and a new member moves none. Neither does a Node
 * without a speaker (elect_node.outside_spread).
 *
 * If N members have the same n best-preferred nodes, no node gets more than ceil(N / n) of them, and no more
 * than ceil(N / (n - 1)) after the loss of any one node. */
#include "common/election/cluster.h"
#include "common/election/spread_group.h"

/* Stores the orders of the first @n members of @group in @ret. */
void spread_place(struct elect_order *ret, size_t n, const struct spread_group *group,
        const struct cluster *c, struct elect *e);

/* Sets in->spread for the election of @key. The order is empty if @key is not a member of a group. Returns the
 * number of members that had to be placed. */
size_t spread_apply(struct elect_input *in, const struct ip *key, const struct spread_groups *groups,
        const struct cluster *c, struct elect *e);
