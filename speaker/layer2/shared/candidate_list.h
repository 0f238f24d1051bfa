/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* candidate_list - the nodes that may announce a VIP, best rank first, each with the interfaces it may use.
 * Pure: no I/O, clock or logging.
 *
 * Thousands of VIPs share the same few lists, and the lists rarely change. Lists are therefore immutable,
 * interned and reference counted, and are shared between the control loop and the dataplane thread. Comparing
 * the pointers of a VIP's old and new list shows whether the list changed. */
#include "common/base/base.h"

/* Maximum number of nodes in a list. More nodes are not expected to fail before the next election. */
constexpr int CANDIDATE_LIST_MAX = 12;

struct candidate_list_entry { /* One node that may announce the VIP. */
        const char *node;
        /* Sorted interface names without duplicates; n_interfaces == 0 means all interfaces. */
        const char *const *interfaces;
        size_t n_interfaces;
        int64_t score; /* The node's score from preferredNodeSelectors. */
        /* The Node is cordoned or not Ready, so a speaker that stops there is not expected back. */
        bool draining;
        bool is_fallback; /* See elect_node_result.is_fallback. */
};

struct candidate_list { /* An empty list is represented by nullptr. */
        /* Hash of the entries. Equal lists have equal digests, even if they are interned in different
         * candidate_list_tables. */
        uint64_t digest;
        size_t n;
        struct candidate_list_entry entries[];
};

static inline size_t candidate_list_count(const struct candidate_list *l)
{
        return l ? l->n : 0;
}

struct candidate_list_table { /* The interned lists of one thread. A zero-initialized table is empty. */
        struct interned_list *lists;
        size_t n_after_sweep; /* Number of lists that remained after unreferenced lists were last freed. */
};

/* Returns a list with a copy of @entries, truncated to CANDIDATE_LIST_MAX, or nullptr if @n is 0. Reuses an
 * equal list from @table if there is one; if @table is nullptr, always creates a list. The caller owns one
 * reference. */
struct candidate_list *candidate_list_get(
        struct candidate_list_table *table, const struct candidate_list_entry *entries, size_t n);
struct candidate_list *candidate_list_ref(struct candidate_list *l);
void candidate_list_unref(struct candidate_list *l); /* May be called from any thread. */
void candidate_list_table_fini(struct candidate_list_table *table);
