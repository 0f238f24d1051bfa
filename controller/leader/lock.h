/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* lock - chooses the leader election lock and decides whether this process leads.
 *
 * The preferred lock is the Lease. If the role does not allow Leases (upstream MetalLB's role does not), the
 * same leader record is stored in an annotation of the ConfigurationState: the annotation lock. If the role
 * does not allow that either, the process leads without a lock.
 *
 * Pure: responses and both clocks are passed as arguments, and the output is the next request to send.
 *
 * Two processes can end up using different locks, while roles are being replaced or because one process is
 * denied temporarily. They coordinate through the annotation, which this module only updates with a
 * resourceVersion precondition:
 * - A process that acquires the Lease reads the annotation next, and leads once the annotation holds no valid
 *   record of another process. The annotation is then set to the Lease marker, which says that the Lease is
 *   the lock in use. This module writes the marker when it replaces a record; otherwise the controller does
 *   so through confstate_annotate().
 * - A process that is denied the Lease uses the annotation lock. It switches immediately if the annotation
 *   holds a record, because no process leads by the Lease in that case. It switches after a few seconds if
 *   there is neither a record nor the marker. If the marker is present, it switches only when the permission
 *   is known to be missing (common/kube/permission.h); by then, any Lease that was held has expired.
 *
 * A process that uses the annotation lock or no lock tries the Lease again every minute, and switches to the
 * Lease as soon as that is allowed. */
#include "common/kube/permission.h"
#include "controller/leader/lease.h"

#define LOCKS_LEASE      "metallb-controller"
#define LOCKS_STATE      "controller" /* Name of the ConfigurationState that carries the annotation. */
#define LOCKS_ANNOTATION "metallb.io/leader"
/* Annotation value that says that the Lease is the lock in use. Any other value is a leader record: a Lease
 * spec in JSON. */
#define LOCKS_BY_LEASE "leases/" LOCKS_LEASE

enum locks_on {
        LOCKS_ON_LEASE, /* The Lease: GET, POST or PUT. */
        /* The ConfigurationState: list by name, POST or PATCH. This project's own role allows these verbs
         * too. */
        LOCKS_ON_STATE,
        LOCKS_ON_POOLS, /* List one IPAddressPool, to test whether the API server grants any request. */
};

struct locks_ask {
        enum locks_on on;
        enum lease_do what;
};

struct locks { /* Callers may read the fields but must not change them. */
        struct lease lease, record;
        struct permission_state reading, writing; /* Denial history for reading and for writing the Lease. */
        struct permission_state *refused; /* Whichever of those two permissions was denied most recently. */
        struct permission_state states;
        char rv[64]; /* resourceVersion of the ConfigurationState; "" if the object did not exist. */
        /* Resource to read next in order to diagnose a denial; LEADER_LOCK_ON_LEASE if there is none. */
        enum locks_on question;
        bool lease_counts; /* The annotation held the Lease marker at the last read. */
        bool by_record; /* The annotation is the lock in use. */
        bool is_clear; /* This process holds the Lease, and the annotation holds no competing record. */
        bool unguarded; /* This process leads without a lock. */
        bool removes; /* The write in flight sets the annotation to the Lease marker. */
        bool ending;
        bool owes; /* Releasing the annotation lock conflicted with another write and must be retried. */
};

/* Returns the same codes as lease_init(). */
int locks_init(struct locks *l, const char *identity, uint64_t now_ms) MUST_CHECK;

/* Returns the request to send now. If the action is LEASE_WAIT, there is nothing to send before
 * *ret_at_ms. */
struct locks_ask locks_next(struct locks *l, uint64_t now_ms, uint64_t *ret_at_ms);
/* Appends the body for the write @op. @now_ms and @wall_us are as for lease_format_object(). */
void locks_body(struct locks *l, struct locks_ask ask, struct buf *out, const char *ns, uint64_t now_ms,
        int64_t wall_us);
/* Processes the response to @op. @json is the response body, or NULL if there is none or it cannot be
 * parsed. */
void locks_took(
        struct locks *l, struct locks_ask ask, enum lease_result result, const cJSON *json, uint64_t now_ms);

/* True if this process leads now and will still lead after @for_ms. */
bool locks_may_write(const struct locks *l, uint64_t now_ms, unsigned for_ms);
/* Returns the identity of the other process that was last seen holding the lock, or "" if none is known. */
const char *locks_holder(const struct locks *l, uint64_t now_ms);
/* Stops leading. leader_lock_next() then returns the requests that release any held lock, and after that
 * LEASE_WAIT forever. */
void locks_end(struct locks *l);
