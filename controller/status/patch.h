/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* patch - the bytes of our writes: what differs between an object and how it should be. Pure.
 *
 * A Service is written by one strategic merge patch of services/NAME/status: the API server takes annotations, addresses
 * and conditions from it together, replaces the ingress list as a whole (it has no merge key), merges conditions by
 * type, and refuses it with 409 when metadata.resourceVersion is stale. Custom resources know no strategic merge: a pool's
 * status is a JSON merge patch (RFC 7396), where a list is always replaced as a whole. */
#include "common/api/l2adv.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/diagnose/condition.h"
#include "common/ipam/plan.h"

enum patch_wish { PATCH_KEEP, PATCH_REMOVE, PATCH_SET };

struct patch_announced { /* the condition ANNOUNCED_CONDITION of a Service */
        enum patch_wish wish;
        bool holds; /* PATCH_SET: "True" or "False", and why */
        const char *reason, *message;
};

bool patch_announced_differs(const struct service *s, const struct patch_announced *w);

/* What of @p and @w (NULL: PATCH_KEEP) differs from @s, with the resourceVersion of @s. @wall_s (since 1970) is the time of a
 * condition whose status changes; one that keeps its status keeps its time. */
void patch_service(struct buf *out, const struct service *s, const struct plan *p,
        const struct patch_announced *w, int64_t wall_s);

/* Types of conditions: of IPAddressPools and L2Advertisements; of the former; of the latter. */
#define CONDITION_VALID      "metallb.io/Valid"
#define CONDITION_ADVERTISED "metallb.io/Advertised"
#define CONDITION_EFFECTIVE  "metallb.io/Effective"

struct patch_condition { /* one as it should be */
        const char *type;
        bool holds; /* "True" or "False" */
        const char *reason, *message; /* CamelCase; "" is fine for the latter */
};

/* Also when they were said of an older generation of the object than @generation (0: it has none): kubectl wait looks at
 * that. */
bool patch_conditions_differ(
        const struct condition_list *there, int64_t generation, const struct patch_condition *want, size_t n);

struct pool_status { /* of an IPAddressPool as it should be */
        struct ipam_counts counts;
        bool extended; /* the CRD has withheld counters and conditions: MetalLB's own has not */
        const struct patch_condition *conditions;
        size_t n_conditions;
};

/* Whether the status that @p carries is another one. */
bool pool_status_differs(const struct pool *p, const struct pool_status *want);
/* The patches, with the resourceVersion of what they are for. Conditions of other types are kept. */
void patch_pool(struct buf *out, const struct pool *p, const struct pool_status *want, int64_t wall_s);
void patch_l2adv(
        struct buf *out, const struct l2adv *l, const struct patch_condition *want, size_t n, int64_t wall_s);

/* Carries out @patch on @object, as the server would have done with a PATCH: for a server that lets us only PUT. With
 * @strategic, lists named "conditions" merge by type. 0, -ENOMEM, or ERR_MALFORMED when @object is no JSON object; the
 * object is half changed after a failure. */
int patch_apply(cJSON *object, const cJSON *patch, bool strategic) MUST_CHECK;
