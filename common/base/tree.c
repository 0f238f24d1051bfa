/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the AVL tree. The heights of two sibling subtrees differ by at most one. The difference (right
 * minus left) is the balance factor, which is stored in the low bits of the parent pointer. Pure: no I/O,
 * clock or logging. */
#include "common/base/tree.h"

constexpr uintptr_t BALANCE_BITS = 3;

static struct tree_node *parent_of(const struct tree_node *n)
{
        return (struct tree_node *)(n->parent_balance & ~BALANCE_BITS);
}

static int balance_of(const struct tree_node *n)
{
        return (int)(n->parent_balance & BALANCE_BITS) - 1;
}

static void set_parent(struct tree_node *n, const struct tree_node *parent)
{
        n->parent_balance = (uintptr_t)parent | (n->parent_balance & BALANCE_BITS);
}

static void set_balance(struct tree_node *n, int balance)
{
        n->parent_balance = (n->parent_balance & ~BALANCE_BITS) | (uintptr_t)(balance + 1);
}

/* Puts @replacement (which may be nullptr) in the position of @old under @parent. */
static void replace_child(
        struct tree *t, struct tree_node *parent, const struct tree_node *old, struct tree_node *replacement)
{
        if (!parent)
                t->root = replacement;
        else
                parent->child[parent->child[1] == old] = replacement;
        if (replacement)
                set_parent(replacement, parent);
}

/* Rotates @p down in direction @dir. The child on the other side moves up and is returned. The caller must
 * update the balance factors. */
static struct tree_node *rotate(struct tree *t, struct tree_node *p, int dir)
{
        struct tree_node *c = p->child[!dir], *inner = c->child[dir];

        replace_child(t, parent_of(p), p, c);
        p->child[!dir] = inner;
        if (inner)
                set_parent(inner, p);
        c->child[dir] = p;
        set_parent(p, c);
        return c;
}

/* Rebalances @p, whose subtree on side @heavy is two levels taller than the other. Returns the new subtree
 * root. Sets *@shrunk to whether the height of the subtree decreased. */
static struct tree_node *rebalance(struct tree *t, struct tree_node *p, int heavy, bool *shrunk)
{
        int d = heavy ? 1 : -1, b;
        struct tree_node *c = p->child[heavy], *top;

        if (balance_of(c) != -d) {
                /* Equally tall subtrees occur here only after a removal. */
                bool was_even = balance_of(c) == 0;

                top = rotate(t, p, !heavy);
                set_balance(p, was_even ? d : 0);
                set_balance(c, was_even ? -d : 0);
                *shrunk = !was_even;
                return top;
        }
        b = balance_of(c->child[!heavy]);
        rotate(t, c, heavy);
        top = rotate(t, p, !heavy);
        set_balance(p, b == d ? -d : 0);
        set_balance(c, b == -d ? d : 0);
        set_balance(top, 0);
        *shrunk = true;
        return top;
}

void tree_link(struct tree *t, struct tree_node *node, struct tree_node *parent, int dir)
{
        struct tree_node *p = parent;
        bool shrunk;

        assert(parent ? !parent->child[dir] : !t->root);
        node->child[0] = node->child[1] = nullptr;
        node->parent_balance = (uintptr_t)p;
        set_balance(node, 0);
        if (!p)
                t->root = node;
        else
                p->child[dir] = node;
        t->n++;

        for (struct tree_node *n = node; p; n = p, p = parent_of(p)) {
                int d = p->child[1] == n ? 1 : -1, b = balance_of(p);

                if (b == d) {
                        rebalance(t, p, d > 0, &shrunk);
                        break;
                }
                set_balance(p, b + d);
                if (b != 0)
                        break;
        }
}

struct tree_node *tree_insert(struct tree *t, struct tree_node *node, tree_cmp cmp)
{
        struct tree_node *p = nullptr;
        int dir = 0;

        for (struct tree_node *n = t->root; n; n = n->child[dir]) {
                int c = cmp(node, n);

                if (c == 0)
                        return n;
                p = n;
                dir = c > 0;
        }
        tree_link(t, node, p, dir);
        return nullptr;
}

/* Restores the balance from @p up to the root after the subtree on side @dir of @p has lost one level. */
static void rebalance_after_removal(struct tree *t, struct tree_node *p, int dir)
{
        while (p) {
                int d = dir ? -1 : 1, b = balance_of(p);
                struct tree_node *top = p, *parent;
                bool shrunk = b != 0;

                if (b == d)
                        top = rebalance(t, p, !dir, &shrunk);
                else
                        set_balance(p, b + d);
                if (!shrunk)
                        return;
                parent = parent_of(top);
                if (parent)
                        dir = parent->child[1] == top;
                p = parent;
        }
}

void tree_remove(struct tree *t, struct tree_node *node)
{
        struct tree_node *p = parent_of(node), *next = node->child[1], *hole;
        int dir = p && p->child[1] == node;

        assert(t->n > 0);
        assert((p ? p->child[dir] : t->root) == node); /* Catches a node that was already removed. */
        t->n--;
        if (!node->child[0] || !node->child[1]) {
                replace_child(t, p, node, node->child[0] ? node->child[0] : node->child[1]);
                rebalance_after_removal(t, p, dir);
                return;
        }
        /* The node has two children, so its in-order successor replaces it. Rebalancing starts at the
         * successor's old position. */
        while (next->child[0])
                next = next->child[0];
        hole = parent_of(next);
        if (hole == node) {
                hole = next;
                dir = 1;
        } else {
                dir = 0;
                hole->child[0] = next->child[1];
                if (next->child[1])
                        set_parent(next->child[1], hole);
                next->child[1] = node->child[1];
                set_parent(next->child[1], next);
        }
        next->child[0] = node->child[0];
        set_parent(next->child[0], next);
        set_balance(next, balance_of(node));
        replace_child(t, p, node, next);
        rebalance_after_removal(t, hole, dir);
}

struct tree_node *tree_find(const struct tree *t, const void *key, tree_key_cmp cmp)
{
        for (struct tree_node *n = t->root; n;) {
                int c = cmp(key, n);

                if (c == 0)
                        return n;
                n = n->child[c > 0];
        }
        return nullptr;
}

struct tree_node *tree_at_least(const struct tree *t, const void *key, tree_key_cmp cmp)
{
        struct tree_node *best = nullptr;

        for (struct tree_node *n = t->root; n;) {
                int c = cmp(key, n);

                if (c <= 0)
                        best = n;
                n = n->child[c > 0];
        }
        return best;
}

struct tree_node *tree_at_most(const struct tree *t, const void *key, tree_key_cmp cmp)
{
        struct tree_node *best = nullptr;

        for (struct tree_node *n = t->root; n;) {
                int c = cmp(key, n);

                if (c >= 0)
                        best = n;
                n = n->child[c >= 0];
        }
        return best;
}

/* Returns the leftmost (@dir 0) or rightmost (@dir 1) node of the subtree @n. */
static struct tree_node *outermost(struct tree_node *n, int dir)
{
        while (n && n->child[dir])
                n = n->child[dir];
        return n;
}

static struct tree_node *adjacent_node(const struct tree_node *n, int dir)
{
        struct tree_node *p;

        if (n->child[dir])
                return outermost(n->child[dir], !dir);
        for (p = parent_of(n); p && p->child[dir] == n; p = parent_of(p))
                n = p;
        return p;
}

struct tree_node *tree_first(const struct tree *t)
{
        return outermost(t->root, 0);
}

struct tree_node *tree_last(const struct tree *t)
{
        return outermost(t->root, 1);
}

struct tree_node *tree_next(const struct tree_node *node)
{
        return adjacent_node(node, 1);
}

struct tree_node *tree_prev(const struct tree_node *node)
{
        return adjacent_node(node, 0);
}

struct tree_node *tree_pop_any(struct tree *t)
{
        struct tree_node *n = t->root, *p;

        if (!n)
                return nullptr;
        while (n->child[0] || n->child[1])
                n = n->child[0] ? n->child[0] : n->child[1];
        /* Unlink this leaf without rebalancing. The balance factors are invalid from now on. */
        p = parent_of(n);
        if (p)
                p->child[p->child[1] == n] = nullptr;
        else
                t->root = nullptr;
        t->n--;
        return n;
}
