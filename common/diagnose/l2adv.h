/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* advert - what an L2Advertisement comes to: which pools and nodes it selects, and what of it is without effect. Pure.
 *
 * Which pools it selects: l2adv_covers(). It selects the nodes that one of its node selectors matches; without any,
 * every node. */
#include "common/api/l2adv.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/diagnose/condition.h"

struct advert_world { /* lists by name; borrowed */
        const struct object **pools;
        size_t n_pools;
        const struct object **ads;
        size_t n_ads;
        const struct object **nodes; /* in any order */
        size_t n_nodes;
        bool nodes_known; /* false: every advertisement is taken to select some */
        const struct announced_speakers *said; /* which interfaces there are; NULL: nobody knows */
};

#define ADVERT_TEXT_MAX 1024

struct advert_verdict {
        bool ok;
        const char *reason; /* one CamelCase word */
        char message[ADVERT_TEXT_MAX]; /* printable; lists of names are cut ("and 7 more") */
};

/* Does all that @a says have an effect? "Effective"; else the first that applies of "InvalidSpec", "NoPools" (selects
 * none that exists), "NoNodes", "UnknownPools" (some that it names), "UnknownInterfaces" (none of its nodes
 * has them), the message saying all of them. */
void advert_judge(struct advert_verdict *ret, const struct advert_world *w, const struct l2adv *a);

struct advert_idle { /* selects nothing today, and is no mistake */
        struct str_list namespaces; /* named, and not there */
        bool ns_selectors, service_selectors;
};
/* Says so beside the verdict; what is fine stays so, with the reason "Waiting". */
void advert_add_idle(struct advert_verdict *v, const struct advert_idle *idle);

/* Will somebody answer for addresses of @pool? "Advertised", else "NotAdvertised". Reads no pools. */
void advert_judge_pool(struct advert_verdict *ret, const struct advert_world *w, const struct pool *pool);
