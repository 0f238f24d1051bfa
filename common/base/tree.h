/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* tree - an intrusive, ordered, balanced (AVL) tree. The tree never allocates memory, so removal cannot fail.
 * Pure: no I/O, clock or logging.
 *
 * Each element embeds a struct tree_node; use container_of() to get from the node to the element. An element
 * must not move in memory while it is in a tree. */
#include "common/base/base.h"

struct tree_node {
        struct tree_node *child[2];
        uintptr_t parent_balance; /* Parent pointer, with the balance factor + 1 in the two lowest bits. */
};

struct tree {
        struct tree_node *root;
        size_t n;
};

/* Comparators return <0, 0 or >0 if the first argument sorts before, equal to or after the second. */
typedef int (*tree_key_cmp)(const void *key, struct tree_node *node);
typedef int (*tree_cmp)(struct tree_node *a, struct tree_node *b);

/* Inserts @node and returns nullptr. If the tree already has an equal node, returns that node and changes
 * nothing. */
struct tree_node *tree_insert(struct tree *t, struct tree_node *node, tree_cmp cmp);
/* The second half of tree_insert(), for callers that have already found the insertion point. Links @node as
 * child @dir (0 left, 1 right) of @parent; that slot must be empty. @parent is nullptr if the tree is
 * empty. */
void tree_link(struct tree *t, struct tree_node *node, struct tree_node *parent, int dir);
void tree_remove(struct tree *t, struct tree_node *node); /* @node must be in @t. */

struct tree_node *tree_find(const struct tree *t, const void *key, tree_key_cmp cmp);
/* Returns the first node >= @key, or nullptr. */
struct tree_node *tree_at_least(const struct tree *t, const void *key, tree_key_cmp cmp);
/* Returns the last node <= @key, or nullptr. */
struct tree_node *tree_at_most(const struct tree *t, const void *key, tree_key_cmp cmp);
struct tree_node *tree_first(const struct tree *t);
struct tree_node *tree_last(const struct tree *t);
struct tree_node *tree_next(const struct tree_node *node);
struct tree_node *tree_prev(const struct tree_node *node);

/* Iterates in ascending order. The loop body must not remove the current node. */
#define TREE_FOREACH(pos, t) for (struct tree_node *pos = tree_first(t); pos; pos = tree_next(pos))

/* Removes and returns an arbitrary node, or nullptr if the tree is empty. Use this function only to tear a
 * tree down completely: nodes come in no particular order and the tree is not rebalanced. */
struct tree_node *tree_pop_any(struct tree *t);
