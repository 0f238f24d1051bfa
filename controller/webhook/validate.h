/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* validate - parses an AdmissionReview (admission.k8s.io/v1) and builds the response, following the rules of
 * MetalLB's validating webhooks. Pure: no I/O, clock or logging.
 *
 * These requests are denied:
 * - Objects that the allocator or a speaker could not use. The check uses the same decoders (pool.error,
 *   l2adv.error) and the same allocator as those components.
 * - Pools that would overlap.
 * - Objects created outside the installation's namespace.
 * - Deleting a BFDProfile that a BGPPeer uses.
 *
 * These requests are allowed with a warning:
 * - Changes that would take addresses away from Services.
 * - Pools that no L2Advertisement selects, and L2Advertisements that match nothing.
 * - Objects of the BGP kinds, which this implementation ignores.
 *
 * A problem in an already stored object never blocks a different object. The labels and finalizers of an
 * invalid object must remain editable. Therefore an update is allowed if the object is being deleted, or if
 * the update leaves the spec unchanged and introduces no new error.
 *
 * Usage: call webhook_review_new(), get the kinds to put into the snapshot from
 * webhook_review_required_kinds(), then call webhook_review_respond() once. */
#include "common/api/object.h"
#include "common/base/buf.h"

#define ADMIT_BODY_MAX ((size_t)7 * 1024 * 1024) /* The same limit as in controller-runtime. */
/* Limit on the JSON values in a review, which bounds the memory of the parsed tree. */
#define ADMIT_NODES_MAX 200000u

enum admit_kind {
        ADMIT_POOLS, /* IPAddressPools in the installation's namespace (common/api/pool.h). */
        ADMIT_ADS, /* L2Advertisements in the installation's namespace (common/api/l2adv.h). */
        ADMIT_NODES, /* Nodes (common/api/node.h). */
        ADMIT_SERVICES, /* Services in all namespaces (common/api/service.h). */
        ADMIT_NAMESPACES, /* Namespaces, metadata only. */
        ADMIT_PEERS, /* BGPPeers in the installation's namespace (common/api/misc.h). */
        N_ADMIT_KINDS,
};

struct admit_view { /* The objects of one kind, borrowed and in any order. */
        const struct object *const *v;
        size_t n;
        bool known; /* If false, the rules and warnings that need this kind are skipped. */
};

struct admit_world { /* The cluster state that a review is validated against. All pointers are borrowed. */
        const char *ns; /* The installation's namespace. */
        const char *lb_class;
        struct admit_view view[N_ADMIT_KINDS];
};

struct admit; /* One admission request and its result. */

/* Parses the review in @body. @path selects the expected kind. @body is not used after the call. Returns 0,
 * or one of these errors with a message in @e: ERR_MISSING (unknown path), ERR_MALFORMED (not JSON, or not a
 * usable review), ERR_TOO_BIG, -ENOMEM. */
int admit_new(struct admit **ret, const char *path, const char *body, size_t len, struct err *e) MUST_CHECK;
struct admit *admit_free(struct admit *a);
DEFINE_CLEANUP(struct admit, admit_free);

/* Returns a mask with the bit (1u << kind) set for each kind that the response depends on. */
unsigned admit_needs(const struct admit *a);

/* Validates the request and appends the AdmissionReview response to @out. Returns 0 or -ENOMEM. */
int admit_answer(struct admit *a, const struct admit_world *w, struct buf *out) MUST_CHECK;

/* Accessors for logs and metrics. */
const char *admit_path(const struct admit *a);
const char *admit_what(const struct admit *a); /* For example "IPAddressPool". */
const char *admit_operation(const struct admit *a); /* For example "CREATE". */
const char *admit_name(const struct admit *a); /* The object's name; "" if unknown. */
/* Returns the denial message, or NULL if the request was allowed. Call after webhook_review_respond(). */
const char *admit_denial(const struct admit *a);
/* True if the review allowed creating a pool or changing its spec, so the change will be stored unless a
 * later admission step rejects it. Subsequent reviews should wait until the cache contains the change. */
bool admit_changes_pools(const struct admit *a);
