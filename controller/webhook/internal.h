/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* admit_int - one review, shared by the admit*.c files only. Pure. */
#include "common/api/l2adv.h"
#include "common/api/misc.h"
#include "common/api/pool.h"
#include "controller/webhook/validate.h"

#define ADMIT_WARNINGS_MAX 8
#define ADMIT_WARNING_TEXT 256 /* the API server may cut longer ones */

enum admit_verb { ADMIT_CREATE, ADMIT_UPDATE, ADMIT_DELETE, ADMIT_OTHER };

struct admit_rule;

struct admit {
        const struct admit_rule *rule;
        cJSON *review;
        const char *uid, *name, *ns; /* borrowed from the tree */
        const char *op_text;
        enum admit_verb op;
        bool subresource, dry_run;
        const cJSON *json, *old_json; /* object and oldObject; NULL: absent or no object */
        struct object *object, *old; /* decoded, for rules that have a decoder; NULL: absent */
        bool spec_same; /* UPDATE that leaves spec as it is */
        bool answered;
        int code; /* of the denial; 0: allowed */
        struct err why;
        struct err warnings[ADMIT_WARNINGS_MAX];
        size_t n_warnings;
};

struct admit_rule {
        const char *path, *kind;
        object_decode_fn decode; /* NULL: rules read the JSON */
        unsigned (*needs)(const struct admit *a); /* NULL: nothing */
        int (*judge)(
                struct admit *a, const struct admit_world *w); /* 0 or -ENOMEM; only CREATE, UPDATE, DELETE */
};

/* The first denial counts. Return 0, so that a rule can say: return admit_deny(a, "..."). */
int admit_deny(struct admit *a, const char *fmt, ...) PRINTF_LIKE(2, 3);
void admit_warn(struct admit *a, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* admit_l2.c */
/* By name, as advert.h wants them; the caller frees the list alone. NULL: no memory. */
const struct object **admit_sorted(const struct admit_view *view);
unsigned admit_pool_needs(const struct admit *a);
int admit_pool(struct admit *a, const struct admit_world *w);
unsigned admit_ad_needs(const struct admit *a);
int admit_ad(struct admit *a, const struct admit_world *w);

/* admit_lost.c: warns of Services that hold an address of the old pool which @now (NULL: nothing) would not leave them. */
int admit_lost(struct admit *a, const struct admit_world *w, const struct pool *old,
        const struct pool *now) MUST_CHECK;

/* admit_bgp.c */
int admit_peer(struct admit *a, const struct admit_world *w);
int admit_bgp_ad(struct admit *a, const struct admit_world *w);
int admit_community(struct admit *a, const struct admit_world *w);
unsigned admit_bfd_needs(const struct admit *a);
int admit_bfd(struct admit *a, const struct admit_world *w);
