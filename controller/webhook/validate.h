/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* validate - parses an AdmissionReview (admission.k8s.io/v1) and builds the response, following the rules of
 * MetalLB's validating webhooks. Pure: no I/O, clock or logging.
 *
 * These requests are denied:
 * - Objects that the allocator or a speaker could not use. The check uses the same decoders (pool.error,
 *   l2adv.error) and the same allocator as those components.
 * - Pools that would overlap.
 * - BGP objects that conflict with a pool or with each other (common/bgp/config.h).
 * - Objects created outside the installation's namespace.
 * - Deleting a BFDProfile that a BGPPeer uses.
 * - Editing or deleting a pool with the label metallb.io/protected so that a Service loses an address.
 *
 * These requests are allowed with a warning:
 * - Other changes that would take addresses away from Services.
 * - Ranges outside the nodes' subnets, and CIDRs with host bits set (common/diagnose/pool_lint.h).
 * - Pools with a misspelled annotation, pools that only look protected, and protected pools that Helm would delete.
 * - Updates of pools that no advertisement selects. Creating one causes no warning, because its
 *   advertisement usually follows in the same `kubectl apply`. If none follows, the pool's Advertised
 *   condition and an event on each of its Services report that.
 * - L2Advertisements that match nothing.
 * - BGP objects that name a missing alias or BFDProfile, and changes that make a BGPAdvertisement invalid.
 *
 * A problem in an already stored object never causes a request for a different object to be denied. The
 * labels and finalizers of an invalid object must remain editable. Therefore an update is allowed if the
 * object is being deleted, or if the update leaves the spec unchanged and introduces no new error. The spec of a
 * protected pool is validated even while the pool is being deleted.
 *
 * Usage: call webhook_review_new(), get the kinds to put into the webhook_snapshot from
 * webhook_review_required_kinds(), then call webhook_review_respond() once. */
#include "common/api/object.h"
#include "common/base/buf.h"

/* Any Pod can send a review, so these limits bound its memory. The first holds two versions of the largest object that
 * etcd stores, and each holds a list of 1,000 BGPPeers. */
constexpr size_t WEBHOOK_BODY_MAX = 4 << 20;
constexpr unsigned WEBHOOK_JSON_VALUES_MAX = 100000;

/* Returns 0, or ERR_TOO_BIG with a message. */
int webhook_check_size(const char *body, size_t len, struct err *e) MUST_CHECK;

enum webhook_kind {
        WEBHOOK_POOLS, /* IPAddressPools in the installation's namespace (common/api/pool.h). */
        WEBHOOK_L2ADVS, /* L2Advertisements in the installation's namespace (common/api/l2adv.h). */
        WEBHOOK_NODES, /* Nodes (common/api/node.h). */
        WEBHOOK_SERVICES, /* Services in all namespaces (common/api/service.h). */
        WEBHOOK_NAMESPACES, /* Namespaces, metadata only. */
        WEBHOOK_BGP_PEERS, /* BGPPeers in the installation's namespace (common/api/bgppeer.h). */
        WEBHOOK_CONFSTATES, /* ConfigurationStates, metadata only; they carry the node reports. */
        /* The other BGP kinds in the installation's namespace. */
        WEBHOOK_BGP_ADVS,
        WEBHOOK_COMMUNITIES,
        WEBHOOK_BFD_PROFILES,
        WEBHOOK_N_KINDS,
};

#define WEBHOOK_BIT(kind) (1u << (kind))
/* The kinds that improve the warnings of any review. Put them into the snapshot if they are at hand. */
constexpr unsigned WEBHOOK_OPTIONAL_KINDS = WEBHOOK_BIT(WEBHOOK_BGP_PEERS) | WEBHOOK_BIT(WEBHOOK_BGP_ADVS);
/* Likewise, but a cache of these is as good as a list. */
constexpr unsigned WEBHOOK_CACHED_KINDS = WEBHOOK_BIT(WEBHOOK_SERVICES) | WEBHOOK_BIT(WEBHOOK_NAMESPACES);

struct webhook_object_list { /* The objects of one kind, borrowed and in any order. */
        const struct object *const *v;
        size_t n;
        /* If false, the rules and warnings that need this kind are skipped, except for a protected pool. */
        bool known;
};

/* The cluster state that a review is validated against. All pointers are borrowed. */
struct webhook_snapshot {
        const char *ns; /* The installation's namespace. */
        const char *lb_class;
        bool speakers_disabled; /* --speakers=false */
        bool bgp_disabled; /* --bgp=false */
        int64_t now_s; /* Unix time. */
        struct webhook_object_list lists[WEBHOOK_N_KINDS];
};

struct webhook_review; /* One admission request and its result. */

/* Parses the review in @body. @path selects the expected kind. @body is not used after the call. Returns 0,
 * or one of these errors with a message in @e: ERR_MISSING (unknown path), ERR_MALFORMED (not JSON, or not a
 * usable review), ERR_TOO_BIG. */
int webhook_review_new(struct webhook_review **ret, const char *path, const char *body, size_t len,
        struct err *e) MUST_CHECK;
struct webhook_review *webhook_review_free(struct webhook_review *review);
DEFINE_CLEANUP(struct webhook_review, webhook_review_free);

/* Returns a mask with WEBHOOK_BIT() set for each kind that the response depends on. */
unsigned webhook_review_required_kinds(const struct webhook_review *review);

/* Validates the request and appends the AdmissionReview response to @out. */
void webhook_review_respond(
        struct webhook_review *review, const struct webhook_snapshot *snapshot, struct buf *out);

/* Accessors for logs and metrics. */
const char *webhook_review_path(const struct webhook_review *review);
const char *webhook_review_kind(const struct webhook_review *review); /* For example "IPAddressPool". */
const char *webhook_review_operation(const struct webhook_review *review); /* For example "CREATE". */
const char *webhook_review_name(const struct webhook_review *review); /* The object's name; "" if unknown. */
/* Returns the denial message, or nullptr if the request was allowed. Call after webhook_review_respond(). */
const char *webhook_review_denial(const struct webhook_review *review);
/* True if the review allowed creating or deleting a pool, or changing its spec, so the change will be stored unless a
 * later admission step rejects it. Subsequent reviews should wait until the cache contains the change. */
bool webhook_review_changes_pools(const struct webhook_review *review);
