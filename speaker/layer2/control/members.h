/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* members - the control loop's copy of the memberlist members: which nodes take part in the election, and
 * which links each node advertises. A node takes part if its speaker is alive or awaited (see dataplane_member). Pure: no I/O, clock or logging. */
#include "common/election/members.h"
#include "speaker/layer2/dataplane/thread.h"
#include "speaker/layer2/shared/node_meta.h"

struct l2members {
        char **names; /* Node names of the alive and the awaited members, sorted; owned. */
        bool *alive; /* Parallel to names; false for a member that is only awaited. */
        struct ip *ips; /* IP address of each member, parallel to names. */
        struct node_meta **metas; /* Node metadata of each member, parallel to names; owned. */
        /* Hash of the links of all members; changes when any member advertises different links. */
        uint64_t links_hash;
        uint64_t awaited_hash; /* Hash of the names of the awaited members. */
        size_t n;
        bool known; /* The memberlist cluster has been joined, or memberlist is disabled. */
};

void l2members_fini(struct l2members *list);
/* Replaces the member list. Calls @on_change for each member that became alive or ceased to be, before the new list takes
 * effect. */
void l2members_set(struct l2members *list, const struct dataplane_member *members, size_t n,
        void (*on_change)(void *ctx, const char *node, const struct ip *ip, bool joined), void *ctx);
/* True if @node is alive or awaited. Has the signature of the callback in struct members. */
bool l2members_has(void *members, const char *node);
/* Returns how well @node can announce @ip. Has the signature of l2view_conf.reachability. A node that is
 * unknown or advertises no links is assumed to reach @ip. */
enum node_meta_reach l2members_reachability(
        void *members, const char *node, const struct ip *ip, const char *const *interfaces, size_t n);
