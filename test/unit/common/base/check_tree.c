/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the AVL tree. Every operation is compared with a sorted array that shares no code with the tree, and
 * the AVL invariants are verified after each operation. */
#include "common/base/tree.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "test/lib/unit.h"

/* A fast assertion. libcheck's assertions write to a file, which is too slow for millions of checks. */
#define MUST(x) \
        do { \
                if (!(x)) \
                        ck_abort_msg("not so: %s", #x); \
        } while (0)

struct elem {
        struct tree_node node;
        int key;
        bool in_tree;
};

static int elem_cmp(struct tree_node *a, struct tree_node *b)
{
        int x = container_of(a, struct elem, node)->key, y = container_of(b, struct elem, node)->key;

        return (x > y) - (x < y);
}

static int key_cmp(const void *key, struct tree_node *b)
{
        int x = *(const int *)key, y = container_of(b, struct elem, node)->key;

        return (x > y) - (x < y);
}

/* Returns the height of the subtree. Fails the test if sibling heights differ by more than one, or if a
 * parent pointer or balance factor is wrong. */
static int checked_height(const struct tree_node *n, const struct tree_node *parent)
{
        int l, r;

        if (!n)
                return 0;
        MUST((const struct tree_node *)(n->parent_balance & ~(uintptr_t)3) == parent);
        l = checked_height(n->child[0], n);
        r = checked_height(n->child[1], n);
        MUST(abs(l - r) <= 1);
        MUST((int)(n->parent_balance & 3) - 1 == r - l);
        return 1 + MAX(l, r);
}

constexpr int N_KEYS = 160;

static void check_against_reference(const struct tree *t, struct elem *all)
{
        struct tree_node *n = tree_first(t), *last = nullptr;
        size_t count = 0;

        checked_height(t->root, nullptr);
        for (int k = 0; k < N_KEYS; k++) {
                struct tree_node *at_least = nullptr, *at_most = nullptr;

                for (int i = k; i < N_KEYS && !at_least; i++)
                        if (all[i].in_tree)
                                at_least = &all[i].node;
                for (int i = k; i >= 0 && !at_most; i--)
                        if (all[i].in_tree)
                                at_most = &all[i].node;
                MUST(tree_at_least(t, &k, key_cmp) == at_least);
                MUST(tree_at_most(t, &k, key_cmp) == at_most);
                MUST(tree_find(t, &k, key_cmp) == (all[k].in_tree ? &all[k].node : nullptr));
                if (!all[k].in_tree)
                        continue;
                MUST(n == &all[k].node);
                MUST(tree_prev(n) == last);
                last = n;
                n = tree_next(n);
                count++;
        }
        MUST(n == nullptr);
        MUST(tree_last(t) == last);
        MUST(t->n == count);
}

static const struct {
        const char *name;
        unsigned insert_percent;
} workloads[] = { { "growing", 70 }, { "even", 50 }, { "shrinking", 35 } };

TEST(random_operations_match_reference, .rows = ARRAY_LEN(workloads))
{
        struct rng rng = { 42 + (uint64_t)_i };
        struct tree t = {};
        struct elem *all = calloc(N_KEYS, sizeof(*all));
        struct tree_node *n;

        ck_assert_ptr_nonnull(all);
        for (int i = 0; i < N_KEYS; i++)
                all[i].key = i;
        for (int op = 0; op < 1500; op++) {
                struct elem *e = &all[rng_below(&rng, N_KEYS)];

                if (rng_below(&rng, 100) < workloads[_i].insert_percent) {
                        struct elem duplicate = { .key = e->key };

                        n = tree_insert(&t, e->in_tree ? &duplicate.node : &e->node, elem_cmp);
                        ck_assert_ptr_eq(n, e->in_tree ? &e->node : nullptr);
                        e->in_tree = true;
                } else if (e->in_tree) {
                        tree_remove(&t, &e->node);
                        e->in_tree = false;
                }
                check_against_reference(&t, all);
        }
        while ((n = tree_pop_any(&t))) {
                struct elem *e = container_of(n, struct elem, node);

                ck_assert(e->in_tree);
                e->in_tree = false;
        }
        for (int i = 0; i < N_KEYS; i++)
                ck_assert_msg(!all[i].in_tree, "key %d was lost", i);
        ck_assert_uint_eq(t.n, 0);
        free(all);
}

TEST(sorted_insertion_stays_balanced, .rows = 2)
{
        enum { N = 4096 };
        struct tree t = {};
        struct elem *all = calloc(N, sizeof(*all));
        int want = 0;

        ck_assert_ptr_nonnull(all);
        for (int i = 0; i < N; i++) {
                all[i].key = _i ? N - i : i;
                ck_assert_ptr_null(tree_insert(&t, &all[i].node, elem_cmp));
        }
        /* The height of an AVL tree is at most 1.44 log2(n). */
        ck_assert_int_le(checked_height(t.root, nullptr), 17);
        TREE_FOREACH (n, &t)
                ck_assert_int_eq(container_of(n, struct elem, node)->key, want++ + (_i ? 1 : 0));
        free(all);
}

TEST(empty_tree_returns_null)
{
        struct tree t = {};
        int k = 1;

        ck_assert_ptr_null(tree_first(&t));
        ck_assert_ptr_null(tree_last(&t));
        ck_assert_ptr_null(tree_find(&t, &k, key_cmp));
        ck_assert_ptr_null(tree_at_least(&t, &k, key_cmp));
        ck_assert_ptr_null(tree_at_most(&t, &k, key_cmp));
        ck_assert_ptr_null(tree_pop_any(&t));
}

UNIT_MAIN();
