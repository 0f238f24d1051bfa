/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* cluster - the election inputs that change rarely. It adds the L2Advertisements and the live speakers to the Nodes
 * and pools of an inventory, and indexes them in advance into struct cluster_tables ("the tables"), so that an
 * election only has to do lookups.
 *
 * Pure: no I/O, clock or logging. Objects are borrowed. Each object must stay valid until the next update
 * call for that object. */
#include "common/api/l2adv.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/election/elect.h"
#include "common/election/members.h"
#include "common/eligibility/inventory.h"

struct cluster_l2adv {
        struct elect_l2adv elect; /* The part that an election reads. Must be the first member. */
        const struct object *const *object; /* The latest valid version of the L2Advertisement. */
};

struct cluster_pool {
        const struct object *const *object; /* The latest version of the IPAddressPool. */
        const struct cluster_l2adv **l2advs; /* The L2Advertisements that select this pool, sorted by name. */
        size_t n_l2advs;
};

struct cluster_tables { /* Valid only while cluster_is_changed() returns false. */
        struct arena *arena;
        struct elect_node *nodes; /* Sorted by name. */
        size_t n_nodes;
        size_t self_index; /* Index of the local node in nodes; SIZE_MAX if its Node object is unknown. */
        struct cluster_pool *pools; /* Parallel to inventory_tables.pools. */
        bool *advertised; /* For each pool, whether an L2Advertisement selects it. */
};

struct cluster;

/* Creates a cluster that borrows @inventory and @members. The owner of the inventory updates it and lets its
 * objects expire. A deleted L2Advertisement stays in effect for @grace_ms, because it may be about to be
 * re-created. */
struct cluster *cluster_new(struct inventory *inventory, uint32_t grace_ms, const struct members *members);
struct cluster *cluster_free(struct cluster *c);
const struct inventory *cluster_inventory(const struct cluster *c);

/* Applies one change: @old is nullptr for an added object and @cur is nullptr for a deleted object. */
void cluster_update_l2adv(
        struct cluster *c, const struct object *old, const struct object *cur, uint64_t now_ms);
void cluster_members_changed(struct cluster *c);

/* Returns true if an election input has changed since the last cluster_build(). */
bool cluster_is_changed(const struct cluster *c);
/* Returns the time at which the next deleted L2Advertisement expires, or UINT64_MAX if there is none. */
uint64_t cluster_deadline(const struct cluster *c);
void cluster_expire(struct cluster *c, uint64_t now_ms);

void cluster_build(struct cluster *c);
const struct cluster_tables *cluster_tables(const struct cluster *c);
/* Returns the pool that contains @ip, or nullptr. */
const struct cluster_pool *cluster_pool_of(const struct cluster *c, const struct ip *ip);
/* Returns the value for elect_input.ip_owner. */
const struct elect_node *cluster_owner_of(const struct cluster *c, const struct ip *ip);
