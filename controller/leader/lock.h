/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* lock - chooses the leader election lock and decides whether this process leads.
 *
 * The preferred lock is the Lease. If the controller's RBAC role does not allow Leases (upstream MetalLB's
 * role does not), the Lease's spec (the leader record, or "record") is stored in an annotation of the
 * ConfigurationState: the annotation lock. If the role does not allow that either, the process leads without
 * a lock.
 *
 * Pure: responses and the monotonic and wall clocks are passed as arguments, and the output is the next
 * request to send.
 *
 * Two processes can end up using different locks, while roles are being replaced or because one process is
 * denied temporarily. They coordinate through the annotation, which this module only updates with a
 * resourceVersion precondition:
 * - A process that acquires the Lease reads the annotation next, and leads once the annotation holds no valid
 *   record of another process. The annotation is then set to the Lease marker, which says that the Lease is
 *   the lock in use. The leader reads the annotation again every minute. It restores a missing marker, and
 *   stops leading if it finds the record of another process.
 * - A process that is denied the Lease uses the annotation lock. It switches immediately if the annotation
 *   holds a record, because no process leads by the Lease in that case. It switches after a few seconds if
 *   there is neither a record nor the marker. If the marker is present, it switches only when the permission
 *   is known to be missing (common/kube/permission.h); by then, any Lease that was held has expired.
 *
 * A process that leads without a lock cannot tell the others so. Time takes the place of the lock:
 * - It starts to lead only after both locks have been denied for a lease duration. By then, every lock that
 *   was acquired under earlier roles has expired.
 * - It asks for the locks as often as a holder renews, and leads only for a lease duration after a denial. It
 *   acquires a lock as soon as that is allowed.
 * - Every other process waits for a lease duration after it could first read a lock, before it first acquires
 *   one. It does not wait if the lock is in use, or if there is no other controller Pod.
 * Two processes that both run under roles without a lock do both lead, as MetalLB's controllers do.
 *
 * A process that uses the annotation lock tries the Lease again every minute, and switches to the Lease as
 * soon as that is allowed. */
#include "common/kube/permission.h"
#include "controller/leader/lease.h"

#define LEADER_LOCK_LEASE_NAME "metallb-controller"
/* Name of the ConfigurationState that carries the annotation. */
#define LEADER_LOCK_CONFSTATE_NAME "controller"
#define LEADER_LOCK_ANNOTATION     "metallb.io/leader"
/* Annotation value that says that the Lease is the lock in use. Any other value is a leader record: a Lease
 * spec in JSON. */
#define LEADER_LOCK_LEASE_MARKER "leases/" LEADER_LOCK_LEASE_NAME

enum leader_lock_target {
        LEADER_LOCK_ON_LEASE, /* The Lease: GET, POST or PUT. */
        /* The ConfigurationState: list by name, POST or PATCH. This project's own RBAC role allows these
         * verbs too. */
        LEADER_LOCK_ON_CONFSTATE,
        LEADER_LOCK_ON_POOLS, /* List one IPAddressPool, to test whether the API server grants any request. */
        LEADER_LOCK_ON_PODS, /* List the Pods with CONTROLLER_PODS_QUERY. */
};

struct leader_lock_op {
        enum leader_lock_target target;
        enum lease_action action;
};

struct leader_lock { /* Callers may read the fields but must not change them. */
        struct lease lease, annotation;
        /* Denial history for reading and for writing the Lease. */
        struct permission_state lease_read_perm, lease_write_perm;
        /* Whichever of lease_read_perm and lease_write_perm was denied most recently. Points into this
         * struct, so do not copy the struct. */
        struct permission_state *last_denied;
        struct permission_state confstate_perm;
        char rv[64]; /* resourceVersion of the ConfigurationState; "" if the object did not exist. */
        /* Resource to read next in order to diagnose a denial; LEADER_LOCK_ON_LEASE if there is none. */
        enum leader_lock_target pending_check;
        bool has_lease_marker; /* The annotation held the Lease marker at the last read. */
        bool uses_annotation; /* The annotation is the lock in use. */
        bool leads_by_lease; /* This process holds the Lease, and the annotation holds no competing record. */
        bool lockless; /* This process uses no lock, and leads until lockless_until_ms. */
        uint64_t lockless_until_ms;
        uint64_t no_lock_since_ms; /* Time since which the roles allow no lock; UINT64_MAX if not known. */
        uint64_t lease_requested_ms; /* Time at which the last request for the Lease was sent. */
        /* No other process leads without a lock, so this process may acquire one. If that is not known yet,
         * it becomes certain at may_acquire_ms, which is UINT64_MAX while no lock can be read. */
        bool may_acquire;
        uint64_t may_acquire_ms;
        /* While leads_by_lease is set: the time of the next request about the Lease marker, and the delay
         * before the next read if the ConfigurationState does not exist yet. */
        uint64_t marker_due_ms, marker_retry_ms;
        bool must_write_marker; /* That request is a write. */
        bool maintains_marker; /* The request in flight is such a request. */
        bool writes_marker; /* The write in flight sets the annotation to the Lease marker. */
        bool releasing;
        /* Releasing the annotation lock conflicted with another write and must be retried. */
        bool release_conflicted;
};

/* Returns the same codes as lease_init(). */
int leader_lock_init(struct leader_lock *l, const char *identity, uint64_t now_ms) MUST_CHECK;

/* Returns the request to send now. If the action is LEASE_WAIT, there is nothing to send before
 * *ret_at_ms. */
struct leader_lock_op leader_lock_next(struct leader_lock *l, uint64_t now_ms, uint64_t *ret_at_ms);
/* Appends the body for the write @op. @now_ms and @wall_us are as for lease_format_object(). */
void leader_lock_format_body(struct leader_lock *l, struct leader_lock_op op, struct buf *out, const char *ns,
        uint64_t now_ms, int64_t wall_us);
/* Processes the response to @op. @json is the body of a successful response, or nullptr if there is none or
 * it cannot be parsed. */
void leader_lock_handle_result(struct leader_lock *l, struct leader_lock_op op, enum lease_result result,
        const cJSON *json, uint64_t now_ms);

/* True if this process leads now and its lock, if any, is still valid after @for_ms. */
bool leader_lock_may_write(const struct leader_lock *l, uint64_t now_ms, unsigned for_ms);
/* Returns the identity of the other process that was last seen holding the lock, or "" if none is known. */
const char *leader_lock_holder(const struct leader_lock *l, uint64_t now_ms);
/* Stops leading. leader_lock_next() then returns the requests that release any held lock, and after that
 * LEASE_WAIT forever. */
void leader_lock_release(struct leader_lock *l);
