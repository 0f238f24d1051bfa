/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* patch - builds the patch bodies that bring an object's status to its desired state. Pure: no I/O, clock or
 * logging.
 *
 * A Service is updated with one strategic merge patch of services/NAME/status. The API server applies the
 * annotations, addresses and conditions of that patch together. It replaces the ingress list as a whole,
 * because that list has no merge key, and merges conditions by type. It responds with 409 if
 * metadata.resourceVersion is stale.
 *
 * Custom resources do not support strategic merge. Their status is updated with a JSON merge patch (RFC
 * 7396), which always replaces a list as a whole. */
#include "common/api/l2adv.h"
#include "common/api/used_ips.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/diagnose/condition.h"
#include "common/ipam/plan.h"

enum patch_action { PATCH_KEEP, PATCH_REMOVE, PATCH_SET };

struct patch_announced { /* The desired ANNOUNCED_CONDITION of a Service, and its record of used IPs. */
        enum patch_action action;
        /* The condition's status, reason and message; used only for PATCH_SET. */
        bool is_true;
        const char *reason, *message;
        enum patch_action record_action;
        const char *record; /* The message of USED_IPS_TYPE; used only for PATCH_SET. */
};

bool patch_announced_differs(const struct service *s, const struct patch_announced *announced);

/* Appends a patch with the parts of the plan @p and the condition @announced that differ from the Service @s.
 * The resourceVersion of @s is the precondition. A nullptr @announced means PATCH_KEEP. @wall_s (Unix time)
 * becomes the lastTransitionTime of a condition whose status changes; other conditions keep their time. */
void patch_service(struct buf *out, const struct service *s, const struct plan *p,
        const struct patch_announced *announced, int64_t wall_s);

/* Condition types. IPAddressPools have Valid and Advertised; L2Advertisements have Valid and Effective. */
#define PATCH_CONDITION_VALID      "metallb.io/Valid"
#define PATCH_CONDITION_ADVERTISED "metallb.io/Advertised"
#define PATCH_CONDITION_EFFECTIVE  "metallb.io/Effective"

struct patch_condition { /* The desired state of one condition. */
        const char *type;
        bool is_true; /* The status: "True" or "False". */
        const char *reason, *message; /* The reason is CamelCase. The message may be "". */
};

/* True if a condition in @desired is missing from @current or differs from it. A condition also differs if
 * its observedGeneration is not @generation, because `kubectl wait` checks that field. Pass 0 if the object
 * has no generation. */
bool patch_conditions_differ(const struct condition_list *current, int64_t generation,
        const struct patch_condition *desired, size_t n);

struct patch_pool_status { /* The desired status of an IPAddressPool. */
        struct ipam_counts counts;
        /* The CRD has the withheldIPv4, withheldIPv6 and conditions fields, which upstream MetalLB's CRD
         * lacks. */
        bool extended;
        const struct patch_condition *conditions;
        size_t n_conditions;
};

/* True if the current status of @p differs from @desired. */
bool patch_pool_status_differs(const struct pool *p, const struct patch_pool_status *desired);
/* These two functions append a status merge patch, with the object's resourceVersion as the precondition.
 * Conditions of other types are preserved. */
void patch_pool(
        struct buf *out, const struct pool *p, const struct patch_pool_status *desired, int64_t wall_s);
void patch_l2adv(struct buf *out, const struct l2adv *l, const struct patch_condition *desired, size_t n,
        int64_t wall_s);

/* Applies @patch to @object as the API server would. This is needed when RBAC allows PUT but not PATCH. If
 * @strategic is set, lists named "conditions" are merged by type. Returns 0, or ERR_MALFORMED if
 * @object is not a JSON object. After a failure, @object may be partly modified. */
int patch_apply(cJSON *object, const cJSON *patch, bool strategic) MUST_CHECK;
