/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - types and functions shared by the files in speaker/view. No other code may include this header.
 * Pure: no I/O, clock or logging. */
#include "common/base/table.h"
#include "common/election/claim.h"
#include "speaker/failover/ifset.h"
#include "speaker/view/view.h"

#define VIEW_UNCOUNTED ELECT_N_REASONS

struct view_endpointslice_ref { /* One EndpointSlice of a Service. */
        struct view_endpointslice_ref *next;
        const struct endpointslice *o;
};

struct view_claim { /* A claim: one IP address in the status of one Service. */
        struct view_claim *next; /* The Service's next claim, in the order of the Service's status. */
        struct view_claim *next_in_vip;
        struct view_service *s;
        struct view_vip *vip; /* NULL if the Service no longer has this address. */
        struct ip ip;
        struct ifset *reported_interfaces; /* The interfaces last reported to on_change. */
        enum view_state state; /* The state last reported to on_change. */
        enum elect_reason reason, counted;
        enum elect_node_status
                local_reason; /* The value of view_address.local_reason last reported to on_change. */
};

struct view_service { /* A Service, or a placeholder for a Service that only EndpointSlices refer to. */
        UT_hash_handle hh; /* Keyed by "<ns>\0<name>". */
        const struct service *o; /* NULL if the Service was deleted or has not been seen yet. */
        struct view_endpointslice_ref *endpointslices;
        struct view_claim *claims;
        struct view_claim *dropped; /* Claims that were dropped but have not been reported yet. */
        struct view_service *next_dirty, *next_report, *next_in_grace;
        bool dirty, needs_report, in_grace;
        bool any_endpoint; /* Election input: the Service has a usable endpoint, or is in its grace period. */
        bool had_endpoint; /* The value of any_endpoint at the last evaluation. */
        uint64_t grace_until_ms; /* End of the endpoint grace period; 0 if no grace period is running. */
        /* The reason why the Service claims no address. VIEW_UNCOUNTED if the Service has a claim or is not
         * handled by this load balancer. */
        enum elect_reason counted;
        enum elect_reason reported_reason; /* The value of `counted` last reported to on_change. */
        const char *name; /* Points into key, after the namespace. */
        char key[];
};

/* One IP address, shared by all Services that claim it. The fields that view_desired() reads for every VIP
 * come first. */
struct view_vip {
        struct ip ip;
        bool elected;
        /* This node is, or has been, in the VIP's candidate list, so the VIP is part of the desired set. */
        bool published;
        bool dirty;
        bool active; /* Set by view_set_active(). An active VIP is kept even if no Service claims it. */
        /* view_set_inactive() reported that a foreign host (not a speaker) owns the VIP. See also
         * owner_name. */
        bool foreign_owner;
        struct candidate_list *candidates; /* Set only with view_conf.use_candidate_lists. */
        /* This node's interfaces for the VIP. Set if this node is elected or is a candidate, and kept during
         * a handover. */
        struct ifset *interfaces;
        UT_hash_handle hh;
        struct view_claim *claims;
        struct view_vip *next_dirty;
        /* Index of the elected node; SIZE_MAX if there is none. Valid only while the VIP is not dirty. */
        size_t chosen;
        enum elect_node_status local_reason; /* How this node fared in the election. */
        size_t n_candidates; /* SIZE_MAX until the first election. */
        /* The owner reported by view_set_inactive(), stored as a set that contains only the node's name. */
        struct ifset *owner_name;
};

struct view_scratch { /* A growable buffer that is reused between calls. */
        void *p;
        size_t cap;
};

struct view {
        char *lb_class, *node;
        bool use_candidate_lists, desired_changed;
        bool node_ineligible; /* See desired.node_ineligible. */
        uint32_t grace_ms;
        struct cluster *cluster;
        struct elect *elect;
        struct view_service *services;
        struct view_vip *vips;
        /* The same VIPs sorted by IP address. Iterating over this array is faster than following the hash
         * table's pointers. */
        struct view_vip **sorted;
        size_t n_sorted, cap_sorted;
        struct candidate_list_table candidate_lists;
        struct ifset_table interfaces, owner_names;
        struct view_service *dirty, *report; /* Stacks of the Services that await step 1 and step 3. */
        /* The Services in their grace period. A FIFO queue is enough, because all grace periods have the same
         * length. */
        struct view_service *grace_head, **grace_tail;
        struct view_vip *dirty_vips;
        /* IP addresses of the VIPs that changed since the last view_next_desired(). */
        struct view_scratch changed;
        size_t n_changed;
        /* Number of further changes before a full set is due. `changed` has room for that many. */
        size_t changes_left;
        struct link_health link_health;
        struct view_scratch ips, ranks, claims, l2advs, local, names, addresses, order;
        enum node_meta_reach (*reachability)(
                void *ctx, const char *node, const struct ip *ip, const char *const *interfaces, size_t n);
        void *reachability_ctx;
        struct view_counts counts;
};

/* Defined in view.c. The view_mark functions never fail, and add an item to its work list at most once. */
/* Grows @s to hold @n items of @size bytes. Returns 0 or -ENOMEM. */
int view_scratch_reserve(struct view_scratch *s, size_t n, size_t size) MUST_CHECK;
void view_mark_service(struct view *v, struct view_service *s);
void view_mark_report(struct view *v, struct view_service *s);
void view_mark_vip(struct view *v, struct view_vip *vip);
/* Moves one item from the counter for reason *at to the counter for @now, and stores @now in *at.
 * VIEW_UNCOUNTED has no counter. */
void view_count_reason(struct view *v, enum elect_reason *at, enum elect_reason now);
void view_count_candidates(struct view *v, struct view_vip *vip, size_t now);

/* Defined in publish.c. Notes that the VIP's entry in the desired set may have changed. Never fails. */
void view_mark_changed(struct view *v, const struct view_vip *vip);

/* Defined in candidates.c. Builds the VIP's candidate list, including the interfaces that each node may use.
 * Returns 0 or -ENOMEM. */
int view_build_candidates(
        struct view *v, struct view_vip *vip, const struct elect_input *in, size_t n_candidates) MUST_CHECK;
/* Takes over the reference to @list. NULL means that no node announces the VIP. */
void view_set_candidates(struct view *v, struct view_vip *vip, struct candidate_list *list);
/* Returns in *ret the union of the interfaces of all applicable L2Advertisements that select @node. A NULL
 * set means all interfaces. Returns 0 or -ENOMEM. */
int view_interfaces_of(
        struct view *v, const struct elect_input *in, size_t node, struct ifset **ret) MUST_CHECK;

/* Defined in claims.c. Removes the VIP from the hash table and from the sorted array. */
void view_drop_vip(struct view *v, struct view_vip *vip);
/* Defined in claims.c. Returns the entry for @ip, creating the entry if needed. Returns NULL if allocation
 * fails. */
struct view_vip *view_get_vip(struct view *v, const struct ip *ip);
/* Step 1, in claims.c. Updates the claims of a Service to match its status. Returns 0 or -ENOMEM. */
int view_refresh_service(struct view *v, struct view_service *s, uint64_t now_ms) MUST_CHECK;

/* Defined in elect.c. Returns the pool that the VIP belongs to; see claim_find_pool(). */
const struct cluster_pool *view_pool_of(const struct view *v, const struct view_vip *vip);
/* Step 2, in elect.c. Runs the election for a VIP, and marks the Services that claim the VIP for reporting.
 * Returns 0 or -ENOMEM. */
int view_elect_vip(struct view *v, struct view_vip *vip) MUST_CHECK;
