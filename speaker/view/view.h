/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* view - what every protocol must know about the cluster: the Services, the IPs that they claim, their endpoints,
 * and the Nodes and pools (common/eligibility/inventory.h). It knows no advertisement, and decides for no
 * protocol. Pure: no I/O, clock or logging.
 *
 * The caller passes in objects as the informers report them, which only marks work as pending. view_run() then
 * presents each Service that has changed. Services, EndpointSlices and pools are borrowed: each object must stay
 * valid until the next update call for that object. The order of the updates does not affect the result. */
#include "common/base/tree.h"
#include "common/eligibility/eligibility.h"

struct view;

struct view_conf { /* Copied by view_new(), including the strings. */
        const char *node; /* This node's name. */
        const char *lb_class; /* --lb-class; "" if not set. */
        bool ignore_exclude; /* --ignore-exclude-lb */
        /* Grace period for which a deleted Node still counts, as does the last usable endpoint of a Service with
         * externalTrafficPolicy Cluster. This keeps announcements in place when a Node is re-created or
         * EndpointSlices are briefly empty. 0 disables the grace period. */
        uint32_t grace_ms;
};

struct view_endpointslice_ref { /* One EndpointSlice of a Service. */
        struct view_endpointslice_ref *next;
        const struct endpointslice *o;
};

enum view_routing { /* Whether routers are told of a claim, which then needs no announcement on the LAN. */
        VIEW_NOT_ROUTED,
        VIEW_ROUTED_ELSEWHERE, /* An advertisement applies, but this node has no route to offer. */
        VIEW_ROUTED_HERE,
        VIEW_ROUTING_FAILED, /* This node should have a route, but a conflict or a limit prevents it. */
};

struct view_claim { /* One IP address in the status of one Service. */
        struct view_claim *next;
        struct ip ip;
        enum view_routing routing : 8; /* A routing protocol sets this while the claim is presented. */
        bool is_carried; /* Likewise. The claim is routed here, and an established session has its route. */
};

/* A Service. An entry also exists for a Service that is absent but that EndpointSlices refer to. Only the view
 * writes to it. Keep it small: there may be tens of thousands. */
struct view_service {
        const struct service *o; /* nullptr if the Service was deleted or has not been seen yet. */
        struct view_claim *claims; /* In the order of the Service's status, as of the last view_run(). */
        struct view_endpointslice_ref *endpointslices;

        /* These fields are private. */
        struct tree_node node; /* Ordered by namespace and name. */
        /* Storage for one element of `endpointslices`, because most Services have only one. Free if its `o`
         * is nullptr. */
        struct view_endpointslice_ref embedded_ref;
        struct view_service *next_dirty;
        struct view_grace *grace; /* nullptr unless the grace period of the last endpoint is running. */
        uint8_t n_holds;
        bool dirty;

        /* The Service has a usable endpoint on any node, or is in its grace period, as of the last view_run(). */
        bool any_endpoint;
        char ns[]; /* The namespace, followed by the name; see view_service_name(). */
};

struct view_change { /* A Service that is presented. Valid only during the callback. */
        struct view_service *service;
        struct view_claim *lost; /* The claims that the Service has lost since it was last presented. */
        /* Why the Service has no claim, or REASON_IP_CHANGED if it has one. This is also the reason for `lost`. */
        enum announce_reason reason;
};

struct view *view_new(const struct view_conf *conf);
struct view *view_free(struct view *v);

/* Each applies one update. @old is nullptr for a new object, and @now is nullptr for a deleted object. */
void view_update_service(struct view *v, const struct object *old, const struct object *now);
void view_update_endpointslice(struct view *v, const struct object *old, const struct object *now);
struct inventory *view_inventory(const struct view *v); /* Takes the updates of Nodes and pools. */
/* Makes the next view_run() present every Service. */
void view_present_all(struct view *v);

/* Removes the expired objects from the inventory, and builds its tables. */
void view_refresh_inventory(struct view *v, uint64_t now_ms);
/* Refreshes the inventory, and calls @present for each Service whose object or endpoints have changed. After a
 * change of the inventory it presents every Service that has a claim. @present must not update the view. */
void view_run(
        struct view *v, uint64_t now_ms, void (*present)(void *ctx, const struct view_change *c), void *ctx);
/* Returns the time at which view_run() must be called: 0 if work is pending, UINT64_MAX if none is expected. */
uint64_t view_deadline(const struct view *v);

/* May be nullptr. */
struct view_service *view_find_service(const struct view *v, const char *ns, const char *name);
const char *view_service_name(const struct view_service *s);
/* Counts the usable endpoints on @node, or anywhere if @node is nullptr. No grace period applies. */
size_t view_count_endpoints(const struct view_service *s, const char *node);
/* Counts the ready endpoints on @node, which leaves out those that are terminating. */
size_t view_count_ready_endpoints(const struct view_service *s, const char *node);
size_t view_count_services(const struct view *v);

/* ---- a protocol's own state ----
 *
 * A protocol keeps its state for a Service or a claim in a slot, which shares the entry's allocation and so needs no
 * table of its own. A slot starts as zeros. The protocol must release what a claim's slot points to when the claim
 * is presented as lost, and what a Service's slot points to when the Service is presented without a claim. */

struct view_slots {
        size_t service, claim;
};

/* Reserves a slot in every Service and every claim. Call this before the first update. */
struct view_slots view_reserve_slots(struct view *v, size_t service_size, size_t claim_size);

static inline void *view_service_slot(struct view_slots slots, struct view_service *s)
{
        return (char *)s - slots.service;
}

static inline void *view_claim_slot(struct view_slots slots, struct view_claim *c)
{
        return (char *)c - slots.claim;
}

static inline const struct view_claim *view_claim_of_slot(struct view_slots slots, const void *slot)
{
        return (const void *)((const char *)slot + slots.claim);
}

/* An entry without a claim may be freed after it has been presented. A hold keeps it until view_release(). */
void view_hold(struct view_service *s);
void view_release(struct view *v, struct view_service *s);
