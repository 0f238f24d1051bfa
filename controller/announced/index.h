/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* index - the one index by Service of this folder. An entry has all that is known about a Service's announcement. It exists
 * while the Service has an IP from this controller, or while a status object names it. Pure: no I/O, clock or logging. */
#include "common/base/tree.h"
#include "controller/announced/event.h"

struct announced_status;

struct announced_job { /* An element of the queue (queue.c). Zero-initialize before use. */
        struct tree_node node;
        uint64_t due_ms;
        /* nullptr unless the job is queued. */
        void (*run)(struct announced_status *a, struct announced_job *job);
};

struct announced_objects { /* The objects are borrowed from an informer, and have no order. */
        const struct object **v;
        size_t n;
};

enum announced_slice_user { ANNOUNCED_FOR_DIAGNOSIS = 1, ANNOUNCED_FOR_DELIVERY = 2 };

struct announced_families { /* Sets of ANNOUNCED_FAMILY(), which stand for the Service's IPs. */
        uint8_t announced; /* By one protocol. */
        uint8_t named; /* Those of them that a status object names. */
};

struct announced_entry { /* Keep it small: there may be tens of thousands. */
        struct tree_node node;
        struct announced_objects l2_statuses, bgp_statuses, slices;
        /* Queued while the announcing nodes are changing. The condition stays as it is meanwhile. */
        struct announced_job handover;
        struct announced_event event;
        struct announced_delivery *delivery; /* nullptr unless delivery.c tracks the Service. */
        struct announced_other_class *other_class; /* nullptr unless other_class.c has work to do. */
        struct object *spread_member; /* A reference to the Service while it is in a spread group. */
        const char *spread_problem; /* The last result of spread_groups_problem(). */

        TAILQ_ENTRY(announced_entry) unannounced_link;
        uint64_t unannounced_since_ms;
        uint64_t service_hash; /* Hash of the Service fields that a diagnosis depends on. */
        struct announced_result *diagnosis; /* The last diagnosis; nullptr if there is none yet. */

        uint32_t l2_nodes_hash; /* Of the nodes that announce the Service by layer 2; 0 if there are none. */
        struct ip_pair ips; /* Those of the Service; empty unless has_address is set. */
        struct announced_families l2, bgp;
        uint8_t bgp_allowed; /* The families that BGP may announce, according to the advertisements. */
        uint8_t slice_users; /* A set of enum announced_slice_user. */
        bool is_watched : 1; /* The EndpointSlices of the Service arrive in `slices`. */
        bool has_address : 1, has_multiple_ips : 1;
        bool is_unannounced : 1; /* The Service has an address, but neither layer 2 nor BGP announces it. */
        bool is_partial : 1; /* Layer 2 announces one IP, and no protocol announces the other. */
        /* The Service has never been diagnosed, or has changed since its last diagnosis. */
        bool is_stale : 1;
        bool is_transient : 1, may_recover : 1; /* From the last diagnosis; see struct announced_result. */
        /* announced_check_network() found a problem on the LAN when the condition was last computed. */
        bool has_lan_mismatch : 1;
        const char *name;
        char ns[]; /* The name is stored after it. */
};

static inline struct announced_entry *announced_entry_at(struct tree_node *n) /* Accepts nullptr. */
{
        return n ? container_of(n, struct announced_entry, node) : nullptr;
}

/* The loop body must not free the current entry. */
#define ANNOUNCED_FOREACH(entry, index) \
        for (struct announced_entry *entry = announced_entry_at(tree_first(index)); entry; \
                entry = announced_entry_at(tree_next(&entry->node)))

/* Returns nullptr if there is no such entry. */
struct announced_entry *announced_entry_find(const struct tree *index, const char *ns, const char *name);
/* Creates the entry if there is none. */
struct announced_entry *announced_entry_get(struct tree *index, const char *ns, const char *name);
/* None of the entry's jobs and events may be queued. */
void announced_entry_free(struct tree *index, struct announced_entry *entry);
/* By namespace and name. */
int announced_entry_compare(struct announced_entry *x, struct announced_entry *y);

void announced_objects_add(struct announced_objects *l, const struct object *o);
void announced_objects_remove(struct announced_objects *l, const struct object *o); /* @o must be in @l. */
void announced_objects_clear(struct announced_objects *l);
