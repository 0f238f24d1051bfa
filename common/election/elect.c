/* SPDX-License-Identifier: Apache-2.0 */
/* Implements elect.h. Pure: no I/O, clock or logging.
 *
 * A first linear pass finds the eligible nodes. A second pass hashes only the nodes that can still win. The
 * SHA-256 digests are cached in the per-node results, so that ranking all nodes later does not hash any node
 * twice. */
#include "common/election/elect.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/eligibility/eligibility.h"

struct elect {
        EVP_MD *sha256; /* Fetched once, because OpenSSL's implicit fetch costs more than the digest. */
        EVP_MD_CTX *ctx;
};

struct elect *elect_new(void)
{
        struct elect *e = xcalloc(1, sizeof(*e));

        e->sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
        e->ctx = EVP_MD_CTX_new();
        if (!e->sha256 || !e->ctx || EVP_DigestInit_ex(e->ctx, e->sha256, nullptr) != 1)
                alloc_failed();
        return e;
}

struct elect *elect_free(struct elect *e)
{
        if (!e)
                return nullptr;
        EVP_MD_CTX_free(e->ctx);
        EVP_MD_free(e->sha256);
        free(e);
        return nullptr;
}

enum announce_reason elect_claim_reason(const struct elect_claim *c)
{
        if (!c->any_endpoint)
                return REASON_NO_ENDPOINTS;
        return c->n_l2advs > 0 ? REASON_ANNOUNCED : REASON_NO_ADVERTISEMENT;
}

/* What the L2Advertisements of one claim say about the 64 nodes of one word of the bitmaps. They are read a word at a time, because
 * each node may have an L2Advertisement of its own. */
struct elect_coverage {
        uint64_t selected, tainted;
        uint64_t scores[64]; /* A score wraps around on overflow, as it does in MetalLB. */
};

static void read_coverage(struct elect_coverage *ret, const struct elect_claim *c, size_t word)
{
        *ret = (struct elect_coverage){};
        for (size_t a = 0; a < c->n_l2advs; a++) {
                const struct elect_l2adv *l2adv = c->l2advs[a];

                ret->selected |= l2adv->selected_nodes[word];
                if (l2adv->tainted_nodes)
                        ret->tainted |= l2adv->tainted_nodes[word];
                for (uint64_t left = l2adv->scores ? l2adv->selected_nodes[word] : 0; left != 0;) {
                        const size_t bit = elect_take_bit(&left);

                        ret->scores[bit] += (uint64_t)l2adv->scores[word * 64 + bit];
                }
        }
}

/* Returns the status that prevents node @i from serving the claim (one Service that has the IP), or NODE_ELIGIBLE. */
static enum eligibility_status status_for_claim(
        const struct elect_claim *c, const struct elect_coverage *coverage, size_t i)
{
        if (!elect_bit(&coverage->selected, i % 64))
                return NODE_NOT_COVERED;
        if (c->local_policy && !elect_bit(c->local_endpoints, i))
                return NODE_NO_LOCAL_ENDPOINT;
        return NODE_ELIGIBLE;
}

/* Adds a claim that takes part in the election to the results of the nodes of one @word. */
static void add_claim(
        struct elect_node_result *node_results, size_t n_nodes, const struct elect_claim *c, size_t word)
{
        struct elect_coverage coverage;

        read_coverage(&coverage, c, word);
        for (size_t i = word * 64; i < MIN(n_nodes, (word + 1) * 64); i++) {
                struct elect_node_result *p = &node_results[i];
                const enum eligibility_status status = status_for_claim(c, &coverage, i);

                if (status == NODE_ELIGIBLE) {
                        p->n_served++;
                        p->is_tainted |= elect_bit(&coverage.tainted, i % 64);
                        p->score = MAX(p->score, (int64_t)coverage.scores[i % 64]);
                } else {
                        /* If claims fail for different reasons, report the one with the highest enum value. */
                        p->status = MAX(p->status, status);
                }
        }
}

enum eligibility_status elect_node_eligibility(const struct elect_node *node)
{
        return eligibility_of_node(node->network_unavailable, node->excluded);
}

/* Completes the result @p of @node, to which the @n_active_claims claims that take part in the election have been added. The node's own
 * properties come first. */
static void finish_node(struct elect_node_result *p, const struct elect_input *in,
        const struct elect_node *node, size_t n_active_claims)
{
        const bool is_other_nodes_ip = in->ip_owner && in->ip_owner != node;
        const enum eligibility_status node_status = elect_node_eligibility(node);

        if (p->n_served == 0)
                p->score = 0;
        if (is_other_nodes_ip)
                p->status = NODE_OTHER_NODES_IP;
        else if (!node->has_speaker)
                p->status = NODE_NO_SPEAKER;
        else if (node_status != NODE_ELIGIBLE)
                p->status = node_status;
        else if (n_active_claims == 0)
                p->status = NODE_IP_NOT_ANNOUNCED;
        else if (p->n_served > 0)
                p->status = NODE_ELIGIBLE;
}

/* Returns the number of claims that take part in the election. */
static size_t evaluate_nodes(const struct elect_input *in, struct elect_node_result *node_results)
{
        size_t n_active_claims = 0;

        for (size_t i = 0; i < in->n_nodes; i++)
                node_results[i] =
                        (struct elect_node_result){ .status = NODE_NOT_COVERED, .score = INT64_MIN };
        for (size_t c = 0; c < in->n_claims; c++) {
                if (elect_claim_reason(&in->claims[c]) != REASON_ANNOUNCED)
                        continue;
                for (size_t word = 0; word < ELECT_BITMAP_WORDS(in->n_nodes); word++)
                        add_claim(node_results, in->n_nodes, &in->claims[c], word);
                n_active_claims++;
        }
        for (size_t i = 0; i < in->n_nodes; i++)
                finish_node(&node_results[i], in, &in->nodes[i], n_active_claims);
        return n_active_claims;
}

static void hash_node(struct elect *e, const struct elect_input *in, size_t i, struct elect_node_result *p)
{
        const char *name = in->nodes[i].name;

        if (p->hashed)
                return;
        if (EVP_DigestInit_ex(e->ctx, nullptr, nullptr) != 1 ||
                EVP_DigestUpdate(e->ctx, name, strlen(name)) != 1 || EVP_DigestUpdate(e->ctx, "#", 1) != 1 ||
                EVP_DigestUpdate(e->ctx, in->key, strlen(in->key)) != 1 ||
                EVP_DigestFinal_ex(e->ctx, p->digest, nullptr) != 1)
                alloc_failed();
        p->hashed = true;
}

/* Returns the reason to report when no claim takes part in the election. Taking the highest enum value makes
 * the result independent of the order of the claims. */
static enum announce_reason combined_claim_reason(const struct elect_input *in)
{
        enum announce_reason r = REASON_ANNOUNCED;

        for (size_t c = 0; c < in->n_claims; c++)
                r = MAX(r, elect_claim_reason(&in->claims[c]));
        return r == REASON_ANNOUNCED ? REASON_NO_IP : r;
}

/* Marks the nodes that have elect_node.last_resort set as NODE_NOT_READY if any other node is eligible. */
static void exclude_last_resort_nodes(const struct elect_input *in, struct elect_node_result *node_results)
{
        bool others = false;

        for (size_t i = 0; i < in->n_nodes; i++)
                others |= node_results[i].status == NODE_ELIGIBLE && !in->nodes[i].last_resort;
        for (size_t i = 0; others && i < in->n_nodes; i++)
                if (node_results[i].status == NODE_ELIGIBLE && in->nodes[i].last_resort)
                        node_results[i].status = NODE_NOT_READY;
}

/* Compares what makes a node a fallback. A taint counts less than a claim, which would have no node otherwise. */
static int compare_suitability(const struct elect_node_result *x, const struct elect_node_result *y)
{
        if (x->n_served != y->n_served)
                return x->n_served > y->n_served ? -1 : 1;
        return (int)x->is_tainted - (int)y->is_tainted;
}

/* Compares two candidates as far as that needs no hash. */
static int compare_merit(const struct elect_node_result *x, const struct elect_node_result *y)
{
        const int order = compare_suitability(x, y);

        if (order != 0)
                return order;
        return (x->score < y->score) - (x->score > y->score);
}

static int compare_candidates(const struct elect_node_result *x, const struct elect_node_result *y)
{
        const int order = compare_merit(x, y);

        assert(x->hashed && y->hashed);
        if (order != 0)
                return order;
        if (x->spread_priority != y->spread_priority)
                return x->spread_priority > y->spread_priority ? -1 : 1;
        return memcmp(x->digest, y->digest, sizeof(x->digest));
}

/* Returns the first of the eligible nodes with the highest merit, or SIZE_MAX. */
static size_t find_best(const struct elect_node_result *node_results, size_t n)
{
        size_t best = SIZE_MAX;

        for (size_t i = 0; i < n; i++) {
                if (node_results[i].status != NODE_ELIGIBLE)
                        continue;
                if (best == SIZE_MAX || compare_merit(&node_results[i], &node_results[best]) < 0)
                        best = i;
        }
        return best;
}

void elect_run(struct elect_result *ret, struct elect *e, const struct elect_input *in,
        struct elect_node_result *node_results)
{
        struct elect_result res = { .reason = REASON_NO_CANDIDATE, .chosen = SIZE_MAX };
        const size_t n_active_claims = evaluate_nodes(in, node_results);

        for (size_t i = 0; i < in->spread.n; i++)
                node_results[in->spread.nodes[i]].spread_priority = (uint8_t)(in->spread.n - i);
        exclude_last_resort_nodes(in, node_results);
        res.chosen = find_best(node_results, in->n_nodes);
        for (size_t i = 0; i < in->n_nodes; i++) {
                struct elect_node_result *p = &node_results[i];

                if (p->status != NODE_ELIGIBLE)
                        continue;
                res.n_candidates++;
                p->is_fallback = compare_suitability(p, &node_results[res.chosen]) > 0;
                if (i == res.chosen || compare_merit(p, &node_results[res.chosen]) > 0)
                        continue; /* A node that alone has the highest merit wins without hashing. */
                hash_node(e, in, res.chosen, &node_results[res.chosen]);
                hash_node(e, in, i, p);
                if (compare_candidates(p, &node_results[res.chosen]) < 0)
                        res.chosen = i;
        }
        assert((res.chosen != SIZE_MAX) == (res.n_candidates > 0));
        if (n_active_claims == 0)
                res.reason = combined_claim_reason(in);
        if (res.chosen != SIZE_MAX) {
                res.reason = REASON_ANNOUNCED;
                node_results[res.chosen].status = NODE_CHOSEN;
        }

        *ret = res;
}

static int by_rank(const void *a, const void *b)
{
        return compare_candidates(
                *(struct elect_node_result *const *)a, *(struct elect_node_result *const *)b);
}

size_t elect_candidate_list(struct elect *e, const struct elect_input *in,
        struct elect_node_result *node_results, size_t max, size_t *ret_list)
{
        size_t n = 0;

        max = MIN(max, (size_t)ELECT_CANDIDATES_MAX);
        /* An insertion sort that keeps only the best @max nodes. */
        for (size_t i = 0; i < in->n_nodes && max > 0; i++) {
                struct elect_node_result *p = &node_results[i];
                size_t at = n;

                if (p->status != NODE_ELIGIBLE && p->status != NODE_CHOSEN)
                        continue;
                if (n == max && compare_merit(p, &node_results[ret_list[n - 1]]) > 0)
                        continue;
                hash_node(e, in, i, p);
                for (; at > 0 && compare_candidates(p, &node_results[ret_list[at - 1]]) < 0; at--)
                        if (at < max)
                                ret_list[at] = ret_list[at - 1];
                if (at < max)
                        ret_list[at] = i;
                n += n < max;
        }
        return n;
}

void elect_rank(struct elect *e, const struct elect_input *in, struct elect_node_result *node_results)
{
        CLEANUP(freep)
        struct elect_node_result **order = xcalloc(in->n_nodes + 1, sizeof(struct elect_node_result *));
        size_t n = 0;

        for (size_t i = 0; i < in->n_nodes; i++) {
                if (node_results[i].status != NODE_CHOSEN && node_results[i].status != NODE_ELIGIBLE)
                        continue;
                hash_node(e, in, i, &node_results[i]);
                order[n++] = &node_results[i];
        }
        qsort(order, n, sizeof(struct elect_node_result *), by_rank);
        for (size_t i = 0; i < n; i++)
                order[i]->rank = (uint32_t)(i + 1);
}
