/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* look - lists a few collections once, for a question that comes too rarely to keep a cache for it. */
#include "common/kube/informer.h"

#define LOOK_MAX 4 /* collections in one look */

struct look;

struct look_at { /* one collection */
        const char *group, *version, *ns, *resource; /* as kube_path() */
        object_decode_fn decode;
        const char *query; /* as in struct informer_conf; NULL: all of it */
};

/* Lists them all. @done once, from the loop: @ok when all lists are complete, else after @timeout_ms, or as soon as all others
 * are refused; look_informer() then has what there is. Not called after look_close(). */
int look_new(struct look **ret, struct kube *k, const struct look_at *at, size_t n, unsigned timeout_ms,
        void (*done)(void *ctx, bool ok), void *ctx) MUST_CHECK;
/* May be called from @done. Frees itself from the loop, then calls @closed (may be NULL). */
void look_close(struct look *l, void (*closed)(void *ctx), void *ctx);

/* The objects of the i-th collection; NULL when its list is not complete. Valid until look_close(). */
const struct informer *look_informer(const struct look *l, size_t i);
/* The role may not list it, or the kind does not exist. */
bool look_is_refused(const struct look *l, size_t i);
