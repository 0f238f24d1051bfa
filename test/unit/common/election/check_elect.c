/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for common/election/elect.h: known SHA-256 orderings, the eligibility rules, and properties of random
 * inputs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "common/election/elect.h"
#include "test/lib/unit.h"

constexpr int MAX_NODES = 70; /* Large enough to need more than one bitmap word. */

/* ---- Known-answer vectors ---- */

static const char *const five_nodes[] = { "n1", "n2", "n3", "worker-a", "worker-b", nullptr };
static const char *const abc[] = { "node-a", "node-b", "node-c", nullptr };
static const char *const edges[] = { "edge-a", "edge-b", "worker-a", "worker-b", nullptr };
static const char *const iris[] = { "iris1", "iris2", nullptr };

static const struct {
        const char *key;
        const char *const *nodes;
        const char *order;
        /* The first four bytes of each node's digest, or all 32 bytes of the winner's digest; nullptr if not
         * known. */
        const char *digests;
} vectors[] = {
        { "192.168.1.200", five_nodes, "n1 worker-b worker-a n2 n3",
                "061da392 5b42b173 63f98853 9b38ee21 db3cb55f" },
        { "10.4.11.7", five_nodes, "n3 worker-b worker-a n1 n2",
                "58e48065 87005f72 968385f0 dcf68acb f75ddd53" },
        { "2001:db8::1", five_nodes, "worker-b worker-a n2 n3 n1",
                "32f8e169 42a842e6 6a296099 b098ac6b dd9a9d9c" },
        { "192.168.1.200", five_nodes + 1, "worker-b worker-a n2 n3", nullptr },
        { "10.0.0.1", abc, "node-b node-a node-c", nullptr },
        { "10.0.0.2", abc, "node-b node-c node-a", nullptr },
        { "10.20.30.1", edges, "edge-b worker-a edge-a worker-b", nullptr },
        { "10.20.30.1", iris, "iris2 iris1", nullptr },
        { "10.20.30.2", iris, "iris1 iris2", nullptr },
        { "192.168.1.200", five_nodes, "n1 worker-b worker-a n2 n3",
                "061da39227ebd145abe7a5877b5dd9fa1305358ebf86e941f32bdd9549e07ba5" },
        { "10.4.11.7", five_nodes, "n3 worker-b worker-a n1 n2",
                "58e48065f4127e8c7d4e124ac69634ac921af1885ea2acf3d72b5299f38e4a11" },
        { "2001:db8::1", five_nodes, "worker-b worker-a n2 n3 n1",
                "32f8e1696803838a32e83036add9565eb8129345a00b067966f0876be2b2c4f8" },
};

static const uint64_t everywhere[ELECT_BITMAP_WORDS(MAX_NODES)] = { ~(uint64_t)0, ~(uint64_t)0 };
static const struct elect_l2adv all_nodes_l2adv = { .selected_nodes = everywhere };
static const struct elect_l2adv *const all_nodes_l2adv_list[] = { &all_nodes_l2adv };
static const struct elect_claim simple_claim = {
        .any_endpoint = true, .l2advs = all_nodes_l2adv_list, .n_l2advs = 1
};

TEST(ranks_match_known_vectors, .rows = ARRAY_LEN(vectors))
{
        CLEANUP(elect_freep) struct elect *e = nullptr;
        struct elect_node nodes[MAX_NODES] = {};
        struct elect_node_result node_results[MAX_NODES];
        struct elect_result res;
        struct elect_input in = {
                .key = vectors[_i].key, .nodes = nodes, .claims = &simple_claim, .n_claims = 1
        };
        char order[256] = "", digests[128] = "";
        size_t want_digest = vectors[_i].digests ? strlen(vectors[_i].digests) : 0;

        for (; vectors[_i].nodes[in.n_nodes]; in.n_nodes++)
                nodes[in.n_nodes] = (struct elect_node){ vectors[_i].nodes[in.n_nodes], true, false, false,
                        false, false, false };
        e = elect_new();
        elect_run(&res, e, &in, node_results);
        elect_rank(e, &in, node_results);
        for (size_t rank = 1; rank <= in.n_nodes; rank++) {
                for (size_t i = 0; i < in.n_nodes; i++) {
                        size_t bytes = want_digest == 64 ? 32 : 4, at = strlen(digests);

                        if (node_results[i].rank != rank)
                                continue;
                        (void)snprintf(order + strlen(order), sizeof(order) - strlen(order), "%s%s",
                                rank > 1 ? " " : "", nodes[i].name);
                        if (want_digest == 64 && rank > 1)
                                continue;
                        at += (size_t)snprintf(digests + at, sizeof(digests) - at, "%s", rank > 1 ? " " : "");
                        for (size_t b = 0; b < bytes; b++)
                                at += (size_t)snprintf(digests + at, sizeof(digests) - at, "%02x",
                                        node_results[i].digest[b]);
                        ck_assert_int_eq(node_results[i].status, rank == 1 ? NODE_CHOSEN : NODE_ELIGIBLE);
                        ck_assert(rank > 1 || res.chosen == i);
                }
        }
        ck_assert_str_eq(order, vectors[_i].order);
        if (want_digest)
                ck_assert_str_eq(digests, vectors[_i].digests);
        ck_assert_uint_eq(res.n_candidates, in.n_nodes);
}

/* ---- Eligibility rules, using the nodes and the IP of the first vector ---- */

/* The test cases describe a claim as text, in which MASK is a list of node indexes:
 *   e            the Service has endpoints
 *   lMASK        externalTrafficPolicy Local, with endpoints on these nodes
 *   aMASK        an L2Advertisement that selects these nodes, optionally followed by:
 *   tMASK        the L2Advertisement avoids a taint of these nodes
 *   +NODE=SCORE  the L2Advertisement prefers this node */
struct test_l2adv {
        uint64_t covers[1], tainted[1];
        int64_t scores[8];
        struct elect_l2adv l2adv;
};

struct test_claims {
        struct test_l2adv l2advs[4][4];
        const struct elect_l2adv *list[4][4];
        uint64_t local[4][1];
        struct elect_claim claims[4];
};

static const char *read_mask(const char *p, uint64_t *ret)
{
        for (; *p >= '0' && *p <= '9'; p++)
                elect_set_bit(ret, (size_t)(*p - '0'));
        return p;
}

static void build_claim(struct test_claims *b, size_t c, const char *text)
{
        struct elect_claim *claim = &b->claims[c];
        struct test_l2adv *l2adv = nullptr;
        char *end;

        claim->local_endpoints = b->local[c];
        claim->l2advs = b->list[c];
        for (const char *p = text; *p;) {
                switch (*p++) {
                case 'e': claim->any_endpoint = true; break;
                case 'l':
                        claim->local_policy = true;
                        p = read_mask(p, b->local[c]);
                        break;
                case 'a':
                        l2adv = &b->l2advs[c][claim->n_l2advs];
                        l2adv->l2adv.selected_nodes = l2adv->covers;
                        b->list[c][claim->n_l2advs++] = &l2adv->l2adv;
                        p = read_mask(p, l2adv->covers);
                        break;
                case 't':
                        l2adv->l2adv.tainted_nodes = l2adv->tainted;
                        p = read_mask(p, l2adv->tainted);
                        break;
                case '+':
                        l2adv->l2adv.scores = l2adv->scores;
                        l2adv->scores[*p - '0'] = strtoll(p + 2, &end, 10);
                        p = end;
                        break;
                default: break;
                }
        }
}

/* One letter per eligibility_status: C chosen, r eligible (runner-up), o another node's IP, s no speaker, u network
 * unavailable, x excluded, c not covered, l no local endpoint, n not ready, - the IP is not announced at all. An
 * eligible node that is a fallback has f. */
static const char status_letters[] = "Crosuxcln-";

static const struct {
        const char *name;
        /* One character per node: "." is healthy; s, u, x and n are as in status_letters; S means both s and
         * x. The IP is the address of the node with I, or with X, which is also excluded. */
        const char *nodes;
        const char *claims[4];
        enum announce_reason reason;
        const char *statuses;
} cases[] = {
        { "all able", ".....", { "e a01234" }, REASON_ANNOUNCED, "Crrrr" },
        { "no speaker", "s....", { "e a01234" }, REASON_ANNOUNCED, "srrrC" },
        { "network unavailable", "u....", { "e a01234" }, REASON_ANNOUNCED, "urrrC" },
        { "excluded", "x....", { "e a01234" }, REASON_ANNOUNCED, "xrrrC" },
        { "speaker is asked first", "S....", { "e a01234" }, REASON_ANNOUNCED, "srrrC" },
        { "not ready", "n...n", { "e a01234" }, REASON_ANNOUNCED, "nrrCn" },
        { "not ready, and nobody else", "n...n", { "e a04" }, REASON_ANNOUNCED, "Ccccr" },
        { "nobody left", "suxsu", { "e a01234" }, REASON_NO_CANDIDATE, "suxsu" },
        { "advertisement of two nodes", ".....", { "e a12" }, REASON_ANNOUNCED, "cCrcc" },
        { "two advertisements add up", ".....", { "e a1 a4" }, REASON_ANNOUNCED, "crccC" },
        { "advertisement of no node", ".....", { "e a" }, REASON_NO_CANDIDATE, "ccccc" },
        { "no advertisement", ".....", { "e" }, REASON_NO_ADVERTISEMENT, "-----" },
        { "no endpoint", ".....", { "a01234" }, REASON_NO_ENDPOINTS, "-----" },
        { "no endpoint comes before no advertisement", "s....", { "" }, REASON_NO_ENDPOINTS, "s----" },
        { "preferred", ".....", { "e a01234+2=10" }, REASON_ANNOUNCED, "rrCrr" },
        { "equal scores go by hash", ".....", { "e a01234+2=10+3=10" }, REASON_ANNOUNCED, "rrrCr" },
        { "scores add up over advertisements", ".....", { "e a01234+2=10 a01234+3=6 a3+3=5" },
                REASON_ANNOUNCED, "rrrCr" },
        { "score of a node not covered is nothing", ".....", { "e a01234+2=1 a34+1=90" }, REASON_ANNOUNCED,
                "rrCrr" },
        { "negative score", ".....", { "e a01234+0=-1" }, REASON_ANNOUNCED, "rrrrC" },
        { "preferred but excluded", "..x..", { "e a01234+2=10+1=5" }, REASON_ANNOUNCED, "rCxrr" },
        { "local", ".....", { "el23 a01234" }, REASON_ANNOUNCED, "llrCl" },
        { "local outside the advertisement", ".....", { "el23 a014" }, REASON_NO_CANDIDATE, "llccl" },
        { "local without a node name", ".....", { "el a01234" }, REASON_NO_CANDIDATE, "lllll" },
        { "cluster ignores where endpoints are", ".....", { "e a01234" }, REASON_ANNOUNCED, "Crrrr" },
        { "two alike", ".....", { "e a01234", "e a01234" }, REASON_ANNOUNCED, "Crrrr" },
        { "one without endpoints takes no part", ".....", { "e a01234", "l a1" }, REASON_ANNOUNCED, "Crrrr" },
        { "different local sets meet", ".....", { "el012 a01234", "el123 a01234" }, REASON_ANNOUNCED,
                "fCrfl" },
        { "disjoint local sets: one is served", ".....", { "el1 a01234", "el2 a01234" }, REASON_ANNOUNCED,
                "lCrll" },
        { "different advertisements meet", ".....", { "e a012", "e a123" }, REASON_ANNOUNCED, "fCrfc" },
        { "disjoint advertisements: one node announces", ".....", { "e a1", "e a2" }, REASON_ANNOUNCED,
                "cCrcc" },
        { "local beside cluster", ".....", { "el12 a01234", "e a01234" }, REASON_ANNOUNCED, "fCrff" },
        { "who serves all but is unable", ".s...", { "el12 a01234", "el1 a01234" }, REASON_ANNOUNCED,
                "lsCll" },
        { "a node's own address", "..I..", { "e a01234" }, REASON_ANNOUNCED, "ooCoo" },
        { "the address of an excluded node", "..X..", { "e a01234" }, REASON_NO_CANDIDATE, "ooxoo" },
        { "a taint outweighs a preference", ".....", { "e a01234t02+2=9" }, REASON_ANNOUNCED, "frfrC" },
        { "one advertisement's taint is enough", ".....", { "e a01234 a0t0" }, REASON_ANNOUNCED, "frrrC" },
        { "all nodes are tainted", ".....", { "e a01234t01234" }, REASON_ANNOUNCED, "Crrrr" },
        { "only a tainted node serves all", ".....", { "e a01234t1", "el1 a01234" }, REASON_ANNOUNCED,
                "fCfff" },
        { "both refused for different reasons", ".....", { "e", "" }, REASON_NO_ADVERTISEMENT, "-----" },
};

static void build_case(size_t row, struct test_claims *b, struct elect_node *nodes, struct elect_input *in)
{
        memset(b, 0, sizeof(*b));
        *in = (struct elect_input){
                .key = "192.168.1.200", .nodes = nodes, .n_nodes = 5, .claims = b->claims
        };
        for (size_t i = 0; i < 5; i++) {
                char c = cases[row].nodes[i];

                nodes[i] = (struct elect_node){ five_nodes[i], c != 's' && c != 'S', c == 'u',
                        c == 'x' || c == 'S' || c == 'X', c == 'n', false, false };
                if (c == 'I' || c == 'X')
                        in->ip_owner = &nodes[i];
        }
        for (; in->n_claims < 4 && cases[row].claims[in->n_claims]; in->n_claims++)
                build_claim(b, in->n_claims, cases[row].claims[in->n_claims]);
}

static void format_statuses(char out[static 8], const struct elect_node_result *node_results, size_t n)
{
        for (size_t i = 0; i < n; i++)
                out[i] = (char)(node_results[i].is_fallback ? 'f' : status_letters[node_results[i].status]);
        out[n] = '\0';
}

TEST(assigns_status_to_every_node, .rows = ARRAY_LEN(cases))
{
        CLEANUP(elect_freep) struct elect *e = nullptr;
        struct elect_node nodes[8];
        struct elect_node_result node_results[8];
        struct elect_result res;
        struct elect_input in;
        struct test_claims b;
        char got[8];

        build_case((size_t)_i, &b, nodes, &in);
        e = elect_new();
        elect_run(&res, e, &in, node_results);
        format_statuses(got, node_results, 5);
        ck_assert_msg(
                res.reason == cases[_i].reason, "%s: %s", cases[_i].name, announce_reason_name(res.reason));
        ck_assert_msg(strcmp(got, cases[_i].statuses) == 0, "%s: %s, not %s", cases[_i].name, got,
                cases[_i].statuses);
        ck_assert((res.chosen == SIZE_MAX) == (strchr(got, 'C') == nullptr));

        /* Reversing the order of the claims must not change the result. */
        for (size_t c = 0; c < in.n_claims / 2; c++) {
                struct elect_claim t = b.claims[c];

                b.claims[c] = b.claims[in.n_claims - 1 - c];
                b.claims[in.n_claims - 1 - c] = t;
        }
        elect_run(&res, e, &in, node_results);
        format_statuses(got, node_results, 5);
        ck_assert_str_eq(got, cases[_i].statuses);
        ck_assert_int_eq(res.reason, cases[_i].reason);
}

/* ---- Properties of random inputs ---- */

struct random_input {
        char names[MAX_NODES][32];
        char key[24];
        struct elect_node nodes[MAX_NODES];
        uint64_t covers[3][2], local[2][2];
        int64_t scores[3][MAX_NODES];
        struct elect_l2adv l2advs[3];
        const struct elect_l2adv *lists[2][3];
        struct elect_claim claims[2];
        struct elect_input in;
};

static void make_random_input(struct random_input *w, struct rng *rng)
{
        memset(w, 0, sizeof(*w));
        w->in = (struct elect_input){ .key = w->key,
                .nodes = w->nodes,
                .claims = w->claims,
                .n_nodes = 1 + rng_below(rng, MAX_NODES - 1),
                .n_claims = 1 + rng_below(rng, 2) };
        (void)snprintf(w->key, sizeof(w->key), "10.0.0.%u", (unsigned)rng_below(rng, 256));
        for (size_t i = 0; i < w->in.n_nodes; i++) {
                (void)snprintf(w->names[i], sizeof(w->names[i]), "node-%zu", i);
                w->nodes[i] = (struct elect_node){ w->names[i], rng_below(rng, 5) > 0, rng_below(rng, 9) == 0,
                        rng_below(rng, 9) == 0, rng_below(rng, 9) == 0, false, false };
                for (size_t a = 0; a < 3; a++) {
                        if (rng_below(rng, 3) > 0)
                                elect_set_bit(w->covers[a], i);
                        w->scores[a][i] = (int64_t)rng_below(rng, 3);
                }
                for (size_t c = 0; c < 2; c++)
                        if (rng_below(rng, 2) > 0)
                                elect_set_bit(w->local[c], i);
        }
        for (size_t a = 0; a < 3; a++)
                w->l2advs[a] = (struct elect_l2adv){ .selected_nodes = w->covers[a],
                        .tainted_nodes = a == 0 ? w->local[1] : nullptr,
                        .scores = rng_below(rng, 2) ? w->scores[a] : nullptr };
        for (size_t c = 0; c < 2; c++) {
                w->claims[c] = (struct elect_claim){ .any_endpoint = rng_below(rng, 8) > 0,
                        .local_policy = rng_below(rng, 2) > 0,
                        .local_endpoints = w->local[c],
                        .l2advs = w->lists[c] };
                for (size_t a = 0; a < 3; a++)
                        if (rng_below(rng, 2) > 0)
                                w->lists[c][w->claims[c].n_l2advs++] = &w->l2advs[a];
        }
}

/* Swaps two nodes in all arrays and bitmaps, which gives the same input in a different order. */
static void swap_nodes(struct random_input *w, size_t a, size_t b)
{
        struct elect_node n = w->nodes[a];

        w->nodes[a] = w->nodes[b];
        w->nodes[b] = n;
        for (size_t i = 0; i < 5; i++) {
                uint64_t *map = i < 3 ? w->covers[i] : w->local[i - 3];
                bool x = elect_bit(map, a), y = elect_bit(map, b);

                if (x != y) {
                        map[a / 64] ^= (uint64_t)1 << (a % 64);
                        map[b / 64] ^= (uint64_t)1 << (b % 64);
                }
        }
        for (size_t i = 0; i < 3; i++) {
                int64_t s = w->scores[i][a];

                w->scores[i][a] = w->scores[i][b];
                w->scores[i][b] = s;
        }
}

TEST(winner_is_stable_under_reordering_and_removal, .rows = 5)
{
        CLEANUP(elect_freep) struct elect *e = nullptr;
        struct rng rng = { (uint64_t)_i * 7919 + 1 };
        struct elect_node_result node_results[MAX_NODES];
        struct elect_result first, again;
        struct random_input w;

        e = elect_new();
        for (unsigned round = 0; round < 200; round++) {
                const char *winner;
                size_t out;

                make_random_input(&w, &rng);
                elect_run(&first, e, &w.in, node_results);
                winner = first.chosen == SIZE_MAX ? nullptr : w.nodes[first.chosen].name;
                for (unsigned i = 0; i < 20; i++)
                        swap_nodes(&w, rng_below(&rng, w.in.n_nodes), rng_below(&rng, w.in.n_nodes));
                elect_run(&again, e, &w.in, node_results);
                ck_assert_int_eq(again.reason, first.reason);
                ck_assert_uint_eq(again.n_candidates, first.n_candidates);
                ck_assert(winner == (again.chosen == SIZE_MAX ? nullptr : w.nodes[again.chosen].name));

                /* Remove a node other than the winner: swap it to the end of the list and shorten the
                 * list. */
                out = rng_below(&rng, w.in.n_nodes);
                if (!winner || w.nodes[out].name == winner)
                        continue;
                swap_nodes(&w, out, w.in.n_nodes - 1);
                w.in.n_nodes--;
                elect_run(&again, e, &w.in, node_results);
                ck_assert_msg(again.chosen != SIZE_MAX && w.nodes[again.chosen].name == winner,
                        "seed %d round %u: removing a loser moved the address", _i, round);
        }
}

TEST(rank_agrees_with_run)
{
        CLEANUP(elect_freep) struct elect *e = elect_new();
        struct rng rng = { 42 };
        struct elect_node_result node_results[MAX_NODES];
        struct elect_result res;
        struct random_input w;

        for (unsigned round = 0; round < 500; round++) {
                size_t ranked = 0;

                make_random_input(&w, &rng);
                elect_run(&res, e, &w.in, node_results);
                elect_rank(e, &w.in, node_results);
                for (size_t i = 0; i < w.in.n_nodes; i++) {
                        ranked += node_results[i].rank > 0;
                        ck_assert_int_eq(node_results[i].rank == 1, node_results[i].status == NODE_CHOSEN);
                        ck_assert_int_eq(node_results[i].rank > 1, node_results[i].status == NODE_ELIGIBLE);
                }
                ck_assert_uint_eq(ranked, res.n_candidates);
        }
}

TEST(candidate_list_agrees_with_rank)
{
        CLEANUP(elect_freep) struct elect *e = elect_new();
        struct rng rng = { 43 };
        struct elect_node_result node_results[MAX_NODES];
        struct elect_result res;
        struct random_input w;

        for (unsigned round = 0; round < 500; round++) {
                size_t list[ELECT_CANDIDATES_MAX], max = round % (ELECT_CANDIDATES_MAX + 2), n;

                make_random_input(&w, &rng);
                elect_run(&res, e, &w.in, node_results);
                n = elect_candidate_list(e, &w.in, node_results, max, list);
                max = MIN(max, ARRAY_LEN(list));
                ck_assert_uint_eq(n, MIN(max, res.n_candidates));
                elect_rank(e, &w.in, node_results);
                for (size_t i = 0; i < n; i++)
                        ck_assert_uint_eq(node_results[list[i]].rank, i + 1);
        }
}

/* The bitmaps have three words. Every third node has no L2Advertisement, and every fifth has a taint. */
TEST(each_node_has_its_own_advertisement)
{
        enum { N = 140 };
        CLEANUP(elect_freep) struct elect *e = elect_new();
        uint64_t selected[N][ELECT_BITMAP_WORDS(N)] = {};
        int64_t scores[N];
        struct elect_node nodes[N];
        struct elect_l2adv own[N];
        const struct elect_l2adv *l2advs[N];
        struct elect_claim claim = { .any_endpoint = true, .l2advs = l2advs };
        struct elect_node_result results[N];
        struct elect_result res;

        for (size_t i = 0; i < N; i++) {
                nodes[i] = (struct elect_node){ .name = "node", .has_speaker = true };
                scores[i] = (int64_t)i + 1;
                elect_set_bit(selected[i], i);
                own[i] = (struct elect_l2adv){ selected[i], i % 5 == 0 ? selected[i] : nullptr, scores };
                if (i % 3 != 0)
                        l2advs[claim.n_l2advs++] = &own[i];
        }
        elect_run(&res, e,
                &(struct elect_input){
                        .key = "10.0.0.1", .nodes = nodes, .n_nodes = N, .claims = &claim, .n_claims = 1 },
                results);
        ck_assert_uint_eq(res.chosen, N - 1);
        for (size_t i = 0; i < N - 1; i++) {
                const bool is_selected = i % 3 != 0;

                ck_assert_int_eq(results[i].status, is_selected ? NODE_ELIGIBLE : NODE_NOT_COVERED);
                ck_assert_int_eq(results[i].score, is_selected ? scores[i] : 0);
                ck_assert(results[i].is_tainted == (is_selected && i % 5 == 0));
        }
}

TEST(empty_input_elects_no_node)
{
        CLEANUP(elect_freep) struct elect *e = elect_new();
        struct elect_input in = { .key = "10.0.0.1" };
        struct elect_result res;

        elect_run(&res, e, &in, nullptr);
        ck_assert_int_eq(res.reason, REASON_NO_IP);
        ck_assert_uint_eq(res.chosen, SIZE_MAX);
        elect_rank(e, &in, nullptr);
}

TEST(every_code_has_a_message)
{
        for (int r = 0; r < N_REASONS; r++) {
                ck_assert_uint_gt(strlen(announce_reason_name((enum announce_reason)r)), 0);
                ck_assert_uint_gt(strlen(announce_reason_message((enum announce_reason)r)), 0);
                ck_assert(r == REASON_ANNOUNCED ||
                        strlen(announce_reason_metallb((enum announce_reason)r)) > 0);
        }
        for (int w = 0; w < N_NODE_STATUSES; w++)
                ck_assert_uint_gt(strlen(eligibility_status_message((enum eligibility_status)w)), 0);
        ck_assert_str_eq(announce_reason_metallb(REASON_NO_ENDPOINTS), "notOwner");
        ck_assert_str_eq(announce_reason_metallb(REASON_NOT_COVERED_HERE), "noMatchingAdvertisement");
}

UNIT_MAIN();
