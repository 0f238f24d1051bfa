/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* route_table - maps prefixes to attributes. It stores the Adj-RIB-Out (rib.h), and the changes on their way there.
 * A table starts zeroed, and may be moved by assignment. Pure: no I/O, clock or logging. */
#include "common/base/ip.h"
#include "speaker/bgp/session/attribute_pool.h"

/* In the order of sending. Announcements go first, so that an IP stays reachable while its prefix length
 * changes. */
enum bgp_rib_action : uint8_t { BGP_RIB_NOT_QUEUED, BGP_RIB_ANNOUNCE, BGP_RIB_WITHDRAW };

struct bgp_table_entry {
        struct tree_node node;
        struct bgp_attributes *attributes; /* nullptr for a withdrawn route. */
        struct ip_prefix prefix;

        /* Only rib.c uses these. */
        bool is_advertised; /* The router has been sent some version of the route. */
        enum bgp_rib_action action;
        struct tree_node queue_node;
};

struct bgp_table {
        struct tree entries, attribute_pool;
};

static inline struct bgp_table_entry *bgp_table_entry_of(struct tree_node *node)
{
        return container_of(node, struct bgp_table_entry, node);
}

int bgp_table_cmp_prefixes(const struct ip_prefix *a, const struct ip_prefix *b);

void bgp_table_fini(struct bgp_table *t); /* Leaves an empty table. */
/* Returns the entry of @prefix, which is added as withdrawn if it is missing. */
struct bgp_table_entry *bgp_table_get(struct bgp_table *t, const struct ip_prefix *prefix);
void bgp_table_assign(
        struct bgp_table *t, struct bgp_table_entry *entry, const struct bgp_attributes *attributes);
void bgp_table_remove(struct bgp_table *t, struct bgp_table_entry *entry);
/* Moves all entries of @newer to @t, where they replace those of the same prefixes. */
void bgp_table_merge(struct bgp_table *t, struct bgp_table *newer);
