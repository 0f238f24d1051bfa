/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* roster - on which nodes a living speaker is known, and what it tells of its links: the ring's members as the control loop
 * sees them. Pure. */
#include "common/election/members.h"
#include "speaker/dataplane/thread.h"
#include "speaker/failover/node_meta.h"

struct roster {
        char **names; /* of the living, sorted; owned */
        struct ip *ips; /* beside them */
        struct meta **metas; /* beside them; owned */
        uint64_t links; /* another number when any of them tells other links */
        size_t n;
        bool known; /* the ring was joined, or there is none to join */
};

void roster_fini(struct roster *r);
/* The members from now on. @on_change for each that came or went, before it counts. 0, or -ENOMEM and nothing changed. */
int roster_set(struct roster *r, const struct wire_member *members, size_t n,
        void (*on_change)(void *ctx, const char *node, const struct ip *ip, bool joined),
        void *ctx) MUST_CHECK;
bool roster_has(void *roster, const char *node); /* fits struct members */
/* Fits view_conf.able. Whoever is not known or tells nothing is able, and so is a link that has just come back. */
enum meta_able roster_able(
        void *roster, const char *node, const struct ip *ip, const char *const *interfaces, size_t n);
