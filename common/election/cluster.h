/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* cluster - the election inputs that change rarely: Nodes, IPAddressPools and L2Advertisements. They are
 * indexed in advance into struct cluster_tables ("the tables"), so that an election only has to do lookups.
 *
 * Pure: no I/O, clock or logging. Objects are borrowed. Each object must stay valid until the next update
 * call for that object, as in speaker/view/view.h. */
#include "common/api/l2adv.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/election/elect.h"
#include "common/election/members.h"

struct cluster_l2adv {
        struct elect_l2adv elect; /* The part that an election reads. Must be the first member. */
        const struct object *const *object; /* The latest valid version of the L2Advertisement. */
};

struct cluster_pool {
        const struct object *const *object; /* The latest version of the IPAddressPool. */
        const struct cluster_l2adv **l2advs; /* The L2Advertisements that select this pool, sorted by name. */
        size_t n_l2advs;
};

struct cluster_range;

struct cluster_tables { /* Valid only while cluster_is_changed() returns false. */
        struct arena *arena;
        struct elect_node *nodes; /* Sorted by name. */
        size_t n_nodes;
        size_t self_index; /* Index of the local node in nodes; SIZE_MAX if its Node object is unknown. */
        /* The n_pools current pools, oldest first, followed by n_old_pools versions of pools that were
         * recently changed or deleted. */
        struct cluster_pool *pools;
        size_t n_pools, n_old_pools;
        struct cluster_range *ranges;
        size_t n_ranges;
        struct ip *node_ips; /* The IPs of all nodes, sorted. */
        size_t n_node_ips;
};

struct cluster;

/* Creates an empty cluster for the local node @self. @self is copied and @members is borrowed. Returns 0 or
 * -ENOMEM.
 *
 * A deleted object stays in effect for a grace period, because it may be about to be re-created under the
 * same name (or, for a pool, under another name). Nodes and L2Advertisements stay for @grace_ms. The old
 * ranges of a pool stay for ten seconds, which gives the controller time to move the Services of that
 * pool. */
int cluster_new(struct cluster **ret, const char *self, bool ignore_exclude, uint32_t grace_ms,
        const struct members *members) MUST_CHECK;
struct cluster *cluster_free(struct cluster *c);
DEFINE_CLEANUP(struct cluster, cluster_free);

/* The three update functions apply one change: @old is NULL for an added object and @cur is NULL for a
 * deleted object. They return 0 or -ENOMEM. A deletion never fails. */
int cluster_update_node(
        struct cluster *c, const struct object *old, const struct object *cur, uint64_t now_ms) MUST_CHECK;
int cluster_update_pool(
        struct cluster *c, const struct object *old, const struct object *cur, uint64_t now_ms) MUST_CHECK;
int cluster_update_l2adv(
        struct cluster *c, const struct object *old, const struct object *cur, uint64_t now_ms) MUST_CHECK;
void cluster_members_changed(struct cluster *c);

/* Returns true if an election input has changed since the last cluster_build(). */
bool cluster_is_changed(const struct cluster *c);
/* Returns the time at which the next deleted or replaced object expires, or UINT64_MAX if there is none. */
uint64_t cluster_deadline(const struct cluster *c);
void cluster_expire(struct cluster *c, uint64_t now_ms);

/* Rebuilds all tables. Returns 0 or -ENOMEM. After a failure the old tables must not be used. */
int cluster_build(struct cluster *c) MUST_CHECK;
const struct cluster_tables *cluster_tables(const struct cluster *c);
/* Returns the pool that contains @ip, or NULL. */
const struct cluster_pool *cluster_pool_of(const struct cluster *c, const struct ip *ip);
/* Returns the pool called @name if it has a configuration error, otherwise NULL. */
const struct cluster_pool *cluster_invalid_pool(const struct cluster *c, const char *name);
/* Returns true if @ip is the IP of a node. */
bool cluster_is_node_ip(const struct cluster *c, const struct ip *ip);
/* Returns the index of the node in the tables, or SIZE_MAX if the node is unknown. */
size_t cluster_node_index(const struct cluster *c, const char *name);
