/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - the state of one admission review and the validators of each kind. Shared only by validate*.c
 * and pool_impact.c. Pure: no I/O, clock or logging. */
#include "common/api/l2adv.h"
#include "common/api/misc.h"
#include "common/api/pool.h"
#include "controller/webhook/validate.h"

#define ADMIT_WARNINGS_MAX 8
#define ADMIT_WARNING_TEXT 256 /* The API server may truncate longer warnings. */

enum admit_verb { ADMIT_CREATE, ADMIT_UPDATE, ADMIT_DELETE, ADMIT_OTHER };

struct admit_rule;

struct admit {
        const struct admit_rule *rule;
        cJSON *review;
        const char *uid, *name, *ns; /* Borrowed from the JSON tree in @review. */
        const char *op_text;
        enum admit_verb op;
        bool subresource, dry_run;
        /* request.object and request.oldObject; NULL if absent or not a JSON object. */
        const cJSON *json, *old_json;
        /* The decoded objects, if the validator has a decoder; NULL if absent. */
        struct object *object, *old;
        bool spec_same; /* The request is an UPDATE that does not change the spec. */
        bool answered;
        int code; /* HTTP status code of the denial; 0 if allowed. */
        struct err why;
        struct err warnings[ADMIT_WARNINGS_MAX];
        size_t n_warnings;
};

struct admit_rule {
        const char *path, *kind;
        object_decode_fn decode; /* NULL if the validator reads the JSON directly. */
        /* Returns the mask of kinds that validate() needs. NULL if it needs none. */
        unsigned (*needs)(const struct admit *a);
        /* Returns 0 or -ENOMEM. Called only for CREATE, UPDATE and DELETE. */
        int (*judge)(struct admit *a, const struct admit_world *w);
};

/* Denies the request; only the first denial is kept. Always returns 0, so that a validator can end with
 * `return webhook_deny(a, "...")`. */
int admit_deny(struct admit *a, const char *fmt, ...) PRINTF_LIKE(2, 3);
void admit_warn(struct admit *a, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* ---- validate_l2.c ---- */
/* Returns the objects of @list sorted by name, as common/diagnose/l2adv.h requires. The caller frees the
 * array but not the objects. Returns NULL if out of memory. */
const struct object **admit_sorted(const struct admit_view *view);
unsigned admit_pool_needs(const struct admit *a);
int admit_pool(struct admit *a, const struct admit_world *w);
unsigned admit_ad_needs(const struct admit *a);
int admit_ad(struct admit *a, const struct admit_world *w);

/* Defined in pool_impact.c. Adds a warning that names the Services that would lose an address if the pool
 * @old were replaced by @updated. @updated is NULL for a deletion. */
int admit_lost(struct admit *a, const struct admit_world *w, const struct pool *old,
        const struct pool *now) MUST_CHECK;

/* ---- validate_bgp.c ---- */
int admit_peer(struct admit *a, const struct admit_world *w);
int admit_bgp_ad(struct admit *a, const struct admit_world *w);
int admit_community(struct admit *a, const struct admit_world *w);
unsigned admit_bfd_needs(const struct admit *a);
int admit_bfd(struct admit *a, const struct admit_world *w);
