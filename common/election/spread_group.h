/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* spread_group - an index of the Services that have the annotation metallb.io/spread-group. Pure: no I/O, clock
 * or logging. Services without the annotation take no memory.
 *
 * A member of a group is an election key (elect_input.key), which is the first IP of a Service. Both IPs of a
 * dual-stack Service, and all Services on a shared IP, are therefore one member. The oldest annotated Service
 * with that key represents the member and names its group. Members are ordered by age and then by name. */
#include "common/api/annotation.h"
#include "common/api/service.h"
#include "common/base/tree.h"

constexpr int SPREAD_MEMBERS_MAX = 16;

struct spread_groups { /* Zero-initialize before use. */
        struct tree by_key; /* All annotated Services that have an IP. */
        struct tree by_group; /* Those that represent a member. */
};

struct spread_member {
        const struct service *service;
        struct ip key;
};

struct spread_group {
        const char *name;
        struct spread_member members[SPREAD_MEMBERS_MAX]; /* Oldest first. */
        size_t n;
        size_t index; /* The position of the member that was looked up. */
};

/* Returns the value of the annotation, or nullptr if it is absent or empty. */
const char *spread_group_name(const struct service *s);

/* Replaces @old with @now; either may be nullptr. @now is borrowed until it is passed as @old. */
void spread_groups_update(
        struct spread_groups *g, const struct service *old, const struct service *now, const char *lb_class);
void spread_groups_fini(struct spread_groups *g);

/* Finds the group of the member @key. Returns false if there is none, or if the group is full without it. */
bool spread_groups_find(const struct spread_groups *g, const struct ip *key, struct spread_group *ret);
/* Calls @fn for the members whose order may depend on @s: the member with its key, and the next
 * SPREAD_MEMBERS_MAX of that group. @s may be nullptr. @fn must not update the index. */
void spread_groups_each_dependent(const struct spread_groups *g, const struct service *s,
        void (*fn)(void *ctx, const struct spread_member *m), void *ctx);
/* Returns a static message that says why the annotation of @s has no effect, or nullptr. */
const char *spread_groups_problem(const struct spread_groups *g, const struct service *s);
