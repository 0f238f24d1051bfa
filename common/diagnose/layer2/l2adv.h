/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* l2adv - evaluates the effect of an L2Advertisement: which pools and nodes it selects, and which parts of
 * its spec have no effect. Pure: no I/O, clock or logging.
 *
 * l2adv_selects_pool() decides which pools are selected. A node is selected if it matches any node
 * selector, or if there are no node selectors. */
#include "common/api/bgpadv.h"
#include "common/api/l2adv.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/diagnose/condition.h"
#include "common/diagnose/pods.h"

/* The objects to evaluate against. All lists are borrowed; pools and advertisements are sorted by name. */
struct diagnose_l2adv_input {
        const struct object **pools;
        size_t n_pools;
        const struct object **l2advs;
        size_t n_l2advs;
        const struct object **nodes; /* In any order. */
        size_t n_nodes;
        bool nodes_known; /* If false, every L2Advertisement is assumed to select at least one node. */
        /* Provides the interfaces of each node; nullptr if they are unknown. */
        const struct announced_speakers *speakers;
        /* The controller runs with --speakers=false. Every pool and every valid L2Advertisement is then ok, with
         * the reason PODS_SPEAKERS_DISABLED_REASON. */
        bool speakers_disabled;
        const struct object **bgpadvs; /* These affect only diagnose_l2adv_pool(). */
        size_t n_bgpadvs;
        bool has_bgp_peers; /* Affects only the advice. */
};

/* Returns the input for the objects in @s. @speakers may be nullptr. */
struct diagnose_l2adv_input diagnose_l2adv_input_of(
        const struct snapshot *s, const struct announced_speakers *speakers);

constexpr int DIAGNOSE_L2ADV_TEXT_MAX = 1024;

struct diagnose_l2adv_result {
        bool ok;
        const char *reason; /* Condition reason, one CamelCase word. */
        /* Printable ASCII. Long lists of names are shortened ("and 7 more"). */
        char message[DIAGNOSE_L2ADV_TEXT_MAX];
};

/* Checks that every part of @l2adv has an effect. The reason is "Effective", or the first of the following
 * that applies. The message lists all problems.
 * - "InvalidSpec": all or part of the spec is invalid.
 * - "NoPools": no existing pool is selected.
 * - "NoNodes": no node is selected.
 * - "UnknownPools": some of the named pools do not exist.
 * - "UnknownInterfaces": a named interface exists on none of the selected nodes. */
void diagnose_l2adv(
        struct diagnose_l2adv_result *ret, const struct diagnose_l2adv_input *in, const struct l2adv *l2adv);

struct diagnose_l2adv_unmatched { /* Parts of a spec that match nothing yet. These are not errors. */
        struct str_list namespaces; /* Namespaces that are named but do not exist. */
        bool ns_selectors, service_selectors;
};
/* Appends the parts of the spec in @unmatched to the message of @result. A successful result stays
 * successful, but its reason becomes "Waiting". */
void diagnose_l2adv_add_unmatched(
        struct diagnose_l2adv_result *result, const struct diagnose_l2adv_unmatched *unmatched);

/* Checks whether any node would announce the IPs of @pool, by layer 2 or by BGP. The reason is "Advertised" or "NotAdvertised".
 * in->pools may be empty; it affects only the advice. */
void diagnose_l2adv_pool(
        struct diagnose_l2adv_result *ret, const struct diagnose_l2adv_input *in, const struct pool *pool);
