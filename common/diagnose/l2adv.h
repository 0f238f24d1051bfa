/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* l2adv - evaluates the effect of an L2Advertisement: which pools and nodes it selects, and which parts of
 * its spec have no effect. Pure: no I/O, clock or logging.
 *
 * l2adv_selects_pool() decides which pools are selected. A node is selected if it matches any node selector, or if
 * there are no node selectors. */
#include "common/api/l2adv.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/diagnose/condition.h"

/* The objects to evaluate against. All lists are borrowed; pools and l2advs are sorted by name. */
struct advert_world {
        const struct object **pools;
        size_t n_pools;
        const struct object **ads;
        size_t n_ads;
        const struct object **nodes; /* In any order. */
        size_t n_nodes;
        bool nodes_known; /* If false, every L2Advertisement is assumed to select at least one node. */
        /* Provides the interfaces of each node; NULL if they are unknown. */
        const struct announced_speakers *said;
};

#define ADVERT_TEXT_MAX 1024

struct advert_verdict {
        bool ok;
        const char *reason; /* Condition reason, one CamelCase word. */
        /* Printable ASCII. Long lists of names are shortened ("and 7 more"). */
        char message[ADVERT_TEXT_MAX];
};

/* Checks that every part of @l2adv has an effect. The reason is "Effective", or the first of the following
 * that applies. The message lists all problems.
 * - "InvalidSpec": all or part of the spec is invalid.
 * - "NoPools": no existing pool is selected.
 * - "NoNodes": no node is selected.
 * - "UnknownPools": some of the named pools do not exist.
 * - "UnknownInterfaces": a named interface exists on none of the selected nodes. */
void advert_judge(struct advert_verdict *ret, const struct advert_world *w, const struct l2adv *a);

struct advert_idle { /* Parts of a spec that match nothing yet. These are not errors. */
        struct str_list namespaces; /* Namespaces that are named but do not exist. */
        bool ns_selectors, service_selectors;
};
/* Appends the unmatched parts to the message. A successful result stays successful, but its reason becomes
 * "Waiting". */
void advert_add_idle(struct advert_verdict *v, const struct advert_idle *idle);

/* Checks whether any node would announce the IPs of @pool. The reason is "Advertised" or "NotAdvertised".
 * in->pools is not read. */
void advert_judge_pool(struct advert_verdict *ret, const struct advert_world *w, const struct pool *pool);
