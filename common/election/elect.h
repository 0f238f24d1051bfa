/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* elect - decides which node announces an IP by layer 2, and why each other node does not. Pure: no I/O, clock
 * or logging. The rules that hold for every protocol are in common/eligibility.
 *
 * An election is held per IP, not per Service. Every Service that has the IP is a "claim", and all claims are
 * decided together, so that two nodes never reply for the same IP.
 *
 * Candidates are ordered as in MetalLB: by score (from the L2Advertisements' preferredNodeSelectors)
 * descending, then by the SHA-256 of "<node>#<address>" ascending. With one claim, or with claims that allow
 * the same nodes and give them the same scores, the candidates and the winner are the same as in MetalLB. If
 * the claims differ (because different L2Advertisements select their Services, or because of their endpoints
 * under externalTrafficPolicy Local), the nodes that can serve more claims come first. If no node can serve them
 * all, the IP is still announced, as in MetalLB. Among nodes that serve equally many, those with a taint that an
 * L2Advertisement avoids come last.
 * For a member of a spread group, elect_input.spread takes precedence over the hash.
 *
 * Events, status, metrics, logs and the CLI all use the same result. The result does not depend on the order
 * of nodes, claims or L2Advertisements, and removing a node other than the winner does not move the IP. */
#include "common/base/base.h"
#include "common/base/err.h"
#include "common/eligibility/reason.h"

struct elect_node { /* Node properties that are the same for every IP. Node names must be unique. */
        const char *name;
        bool has_speaker;
        bool network_unavailable;
        /* The node has the exclude-from-external-load-balancers label. Always false with
         * --ignore-exclude-lb. */
        bool excluded;
        bool last_resort; /* The node is a candidate only if no other node is eligible. */
        bool control_plane; /* The node has the label node-role.kubernetes.io/control-plane; see spread.c. */
        /* The node has no speaker at all, rather than one that is down, so spread groups leave it out. */
        bool outside_spread;
};

/* Checks the Node's conditions and labels, which apply to every IP. Returns the status that disqualifies the
 * node, or NODE_ELIGIBLE. */
enum eligibility_status elect_node_eligibility(const struct elect_node *node);

/* Number of 64-bit words in a bitmap of nodes. Node i is bit i % 64 of word i / 64. */
#define ELECT_BITMAP_WORDS(n_nodes) (((n_nodes) + 63) / 64)
static inline bool elect_bit(const uint64_t *map, size_t i)
{
        return (map[i / 64] >> (i % 64)) & 1;
}
static inline void elect_set_bit(uint64_t *map, size_t i)
{
        map[i / 64] |= (uint64_t)1 << (i % 64);
}

/* Clears the lowest bit of a word of a bitmap, which must not be 0, and returns its position. */
static inline size_t elect_take_bit(uint64_t *word)
{
        const size_t bit = (size_t)__builtin_ctzll(*word);

        *word &= *word - 1;
        return bit;
}

struct elect_l2adv { /* An L2Advertisement that selects the pool of the IP. */
        const uint64_t *selected_nodes; /* Bitmap of the nodes that match its nodeSelectors. */
        const uint64_t *tainted_nodes; /* Bitmap of the nodes with a taint that it avoids. May be nullptr. */
        /* Score of each node from preferredNodeSelectors, or nullptr if there are no preferences. Scores of
         * nodes that are not in selected_nodes are ignored, and each node in it must have one. */
        const int64_t *scores;
};

struct elect_claim { /* One Service that has the IP in its status. */
        bool any_endpoint; /* The Service has a usable endpoint on any node. */
        bool local_policy; /* externalTrafficPolicy is Local. */
        /* Bitmap of the nodes with a usable endpoint. Read only if local_policy is set. */
        const uint64_t *local_endpoints;
        const struct elect_l2adv *const *l2advs; /* The L2Advertisements that select the Service. */
        size_t n_l2advs;
};

constexpr int ELECT_CANDIDATES_MAX = 12;

struct elect_order {
        size_t nodes[ELECT_CANDIDATES_MAX]; /* Indexes of nodes, best first. */
        size_t n;
};

struct elect_input {
        /* The text that is hashed with each node name: the first IP in the Service's status, in canonical
         * form. If several Services share the IP, the lowest of their first IPs. */
        const char *key;
        const struct elect_node *nodes;
        size_t n_nodes;
        /* The element of `nodes` whose own address the IP is, or nullptr. */
        const struct elect_node *ip_owner;
        const struct elect_claim *claims;
        size_t n_claims;
        /* Among candidates with the same score, these nodes come first, in this order; see spread.h. */
        struct elect_order spread;
};

/* The result for one node. Arrays of this type are parallel to elect_input.nodes. */
struct elect_node_result {
        enum eligibility_status status;
        /* Set by elect_rank(): 1 for the chosen node, 2 for its successor, and so on; 0 if the node is not a
         * candidate. */
        uint32_t rank;
        int64_t score;
        uint32_t n_served; /* Number of claims that this node could serve. */
        bool is_tainted; /* The node has a taint that one of those claims avoids. */
        /* Because of n_served or is_tainted, this candidate may have the IP only while the better ones cannot. */
        bool is_fallback;
        uint8_t spread_priority; /* Higher for an earlier position in elect_input.spread; 0 for none. */
        bool hashed;
        uint8_t digest[32]; /* Valid only if hashed is set. */
};

struct elect_result {
        enum announce_reason reason; /* REASON_ANNOUNCED if nodes[chosen] announces the IP. */
        size_t chosen; /* Index of the elected node; SIZE_MAX if there is none. */
        size_t n_candidates;
};

struct elect; /* Reusable SHA-256 state, so that an election does not allocate memory. */

struct elect *elect_new(void);
struct elect *elect_free(struct elect *e);
DEFINE_CLEANUP(struct elect, elect_free);

/* Runs the election. @node_results must have room for in->n_nodes entries. At most one digest is computed per
 * candidate. */
void elect_run(struct elect_result *ret, struct elect *e, const struct elect_input *in,
        struct elect_node_result *node_results);
/* Sets the rank of every candidate in the @node_results that elect_run() produced. */
void elect_rank(struct elect *e, const struct elect_input *in, struct elect_node_result *node_results);
/* Writes the node indexes of the first @max candidates to @ret_list, in rank order, using the @node_results that
 * elect_run() produced. Returns their number, which is at most ELECT_CANDIDATES_MAX. */
size_t elect_candidate_list(struct elect *e, const struct elect_input *in,
        struct elect_node_result *node_results, size_t max, size_t *ret_list);
/* Returns REASON_ANNOUNCED if the claim takes part in the election, otherwise the reason why it does not. The
 * checks run in the same order as in MetalLB. REASON_NO_ADVERTISEMENT says nothing about other protocols. */
enum announce_reason elect_claim_reason(const struct elect_claim *c);
