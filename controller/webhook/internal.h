/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - the state of one admission review, shared by the files that implement validate.h. Pure: no I/O,
 * clock or logging.
 *
 * Each file calls only files that are listed below it:
 * - validate.c: parses a review, selects the validator and writes the response.
 * - validate_l2.c: the validators of pools and L2Advertisements.
 * - validate_bgp.c: the validators of the BGP kinds.
 * - protection.c: denies the changes that would take an address from a Service of a protected pool.
 * - pool_impact.c: finds the Services that a pool change would take an address from, or give one back to.
 * - review.c: records denials and warnings, and sorts the objects of a webhook_snapshot (validate.h).
 *
 * The other files in this folder do not use this header. server.c calls validate.h, convert.h and
 * cert_rotator.h; cert_rotator.c calls cert_objects.h and cert.h. */
#include "common/api/bgpadv.h"
#include "common/api/bgppeer.h"
#include "common/api/community.h"
#include "common/api/l2adv.h"
#include "common/api/misc.h"
#include "common/api/pool.h"
#include "controller/webhook/validate.h"

constexpr int WEBHOOK_WARNINGS_MAX = 8;
constexpr int WEBHOOK_WARNING_BYTES = 256; /* The API server may truncate longer warnings. */
constexpr int WEBHOOK_DENIAL_BYTES = 1536; /* Holds the denial of protection.c with the longest names. */

enum webhook_operation { WEBHOOK_OP_CREATE, WEBHOOK_OP_UPDATE, WEBHOOK_OP_DELETE, WEBHOOK_OP_OTHER };

struct webhook_validator;

struct webhook_review {
        const struct webhook_validator *validator;
        cJSON *root;
        const char *uid, *name, *ns; /* Borrowed from the JSON tree in @root. */
        const char *op_text;
        enum webhook_operation op;
        bool subresource, dry_run;
        /* request.object and request.oldObject; nullptr if absent or not a JSON object. */
        const cJSON *json, *old_json;
        /* The decoded objects; nullptr if absent. */
        struct object *object, *old;
        bool spec_unchanged; /* The request is an UPDATE that does not change the spec. */
        bool responded;
        int code; /* HTTP status code of the denial; 0 if allowed. */
        char denial[WEBHOOK_DENIAL_BYTES];
        struct err warnings[WEBHOOK_WARNINGS_MAX];
        size_t n_warnings;
};

struct webhook_validator {
        const char *path, *kind;
        object_decode_fn decode;
        /* Returns the mask of kinds that validate() needs. */
        unsigned (*required_kinds)(const struct webhook_review *review);
        /* Called only for CREATE, UPDATE and DELETE. */
        void (*validate)(struct webhook_review *review, const struct webhook_snapshot *snapshot);
};

/* ---- review.c ---- */
/* Denies the request with code 403; only the first denial is kept. */
void webhook_deny(struct webhook_review *review, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Like webhook_deny(), but with code 400, for a request that the API server should not have sent. */
void webhook_bad_request(struct webhook_review *review, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Adds an admission warning. A text that is too long for one warning continues in the next. Warnings beyond
 * WEBHOOK_WARNINGS_MAX are dropped. */
void webhook_warn(struct webhook_review *review, const char *fmt, ...) PRINTF_LIKE(2, 3);
bool webhook_is_about_pool(const struct webhook_review *review);
/* Returns the objects of @list sorted by name, as common/diagnose/layer2/l2adv.h requires. The caller frees the
 * array but not the objects. */
const struct object **webhook_sort_by_name(const struct webhook_object_list *list);

/* ---- pool_impact.c ---- */
/* Adds warnings that name the Services that would lose an address, or could reclaim one, if the pool @old
 * were replaced by @updated. @old is nullptr for a new pool, and @updated for a deletion. */
void webhook_warn_pool_impact(struct webhook_review *review, const struct webhook_snapshot *snapshot,
        const struct pool *old, const struct pool *updated);
/* Returns how many Services would lose an address in that change, and appends the first few to @names. */
size_t webhook_name_losing_services(struct buf *names, const struct webhook_snapshot *snapshot,
        const struct pool *old, const struct pool *updated);

/* ---- protection.c ---- */
/* True if the request deletes a protected pool or changes its spec. */
bool webhook_changes_protected_pool(const struct webhook_review *review);
/* Denies such a request if a Service would lose an address, or if @snapshot lacks the objects to tell. */
void webhook_protect_pool(struct webhook_review *review, const struct webhook_snapshot *snapshot);
/* Warns if @pool has the label with an unknown value or as an annotation, or if Helm would try to delete it. */
void webhook_warn_about_protection(struct webhook_review *review, const struct object *pool);

/* ---- validate_l2.c ---- */
unsigned webhook_pool_required_kinds(const struct webhook_review *review);
void webhook_validate_pool(struct webhook_review *review, const struct webhook_snapshot *snapshot);
unsigned webhook_l2adv_required_kinds(const struct webhook_review *review);
void webhook_validate_l2adv(struct webhook_review *review, const struct webhook_snapshot *snapshot);

/* ---- validate_bgp.c ---- */
unsigned webhook_bgp_peer_required_kinds(const struct webhook_review *review);
void webhook_validate_bgp_peer(struct webhook_review *review, const struct webhook_snapshot *snapshot);
unsigned webhook_bgp_adv_required_kinds(const struct webhook_review *review);
void webhook_validate_bgp_adv(struct webhook_review *review, const struct webhook_snapshot *snapshot);
unsigned webhook_community_required_kinds(const struct webhook_review *review);
void webhook_validate_community(struct webhook_review *review, const struct webhook_snapshot *snapshot);
unsigned webhook_bfd_required_kinds(const struct webhook_review *review);
void webhook_validate_bfd(struct webhook_review *review, const struct webhook_snapshot *snapshot);
/* Warns about each BGPAdvertisement that the pool in @review would make invalid. */
void webhook_warn_bgp_impact(struct webhook_review *review, const struct webhook_snapshot *snapshot);
