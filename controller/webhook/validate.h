/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* admit - reads an AdmissionReview (admission.k8s.io/v1) and answers it: the rules of MetalLB's validating webhooks. Pure.
 *
 * Denied: what the allocator or a speaker could not use, as told by the same decoders (pool.error, l2adv.error) and the same
 * allocator; pools that would overlap; objects made outside the namespace of the installation; a BFDProfile that a BGPPeer
 * uses. Allowed with a warning: edits that would take addresses from Services, pools that no advertisement covers,
 * advertisements that match nothing, and all BGP kinds, on which nothing acts here. What is stored already never stands in
 * the way of another object, and an edit that leaves spec as it is, or comes while the object is being deleted, is always
 * allowed: labels and finalizers of a bad object must be changeable.
 *
 * Life of a review: admit_new(), then admit_needs() says which kinds must be known, then admit_answer() once. */
#include "common/api/object.h"
#include "common/base/buf.h"

#define ADMIT_BODY_MAX  ((size_t)7 * 1024 * 1024) /* controller-runtime's limit */
#define ADMIT_NODES_MAX 200000u /* JSON values in a review: bounds the memory that its tree takes */

enum admit_kind {
        ADMIT_POOLS, /* pool.h, of the namespace */
        ADMIT_ADS, /* l2adv.h, of the namespace */
        ADMIT_NODES, /* node.h */
        ADMIT_SERVICES, /* service.h, of the whole cluster */
        ADMIT_NAMESPACES, /* metadata */
        ADMIT_PEERS, /* bgppeer in misc.h, of the namespace */
        N_ADMIT_KINDS,
};

struct admit_view { /* borrowed; any order */
        const struct object *const *v;
        size_t n;
        bool known; /* false: rules and warnings that need it are left out */
};

struct admit_world { /* borrowed */
        const char *ns; /* of the installation */
        const char *lb_class;
        struct admit_view view[N_ADMIT_KINDS];
};

struct admit; /* one review */

/* @path decides what is expected. 0; ERR_MISSING: no such path; ERR_MALFORMED: no JSON, or no review that could be
 * answered; ERR_TOO_BIG; -ENOMEM; with words. Needs nothing of @body afterwards. */
int admit_new(struct admit **ret, const char *path, const char *body, size_t len, struct err *e) MUST_CHECK;
struct admit *admit_free(struct admit *a);
DEFINE_CLEANUP(struct admit, admit_free);

/* One bit (1u << kind) for each kind that the answer depends on. */
unsigned admit_needs(const struct admit *a);

/* Appends the AdmissionReview that answers. 0 or -ENOMEM. */
int admit_answer(struct admit *a, const struct admit_world *w, struct buf *out) MUST_CHECK;

/* For logs and metrics. */
const char *admit_path(const struct admit *a);
const char *admit_what(const struct admit *a); /* "IPAddressPool" */
const char *admit_operation(const struct admit *a); /* "CREATE" */
const char *admit_name(const struct admit *a); /* of the object, "" when unknown */
const char *admit_denial(const struct admit *a); /* after the answer; NULL: allowed */
/* The pool was made or changed, for good if nobody else objects: what follows should wait until the cache has it. */
bool admit_changes_pools(const struct admit *a);
