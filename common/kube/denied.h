/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* denied - classifies a 403 response as a missing RBAC permission, a transient denial, or the rejection of
 * one object. */
#include "common/kube/kube.h"
#include "common/kube/permission.h"

/* Records in @permission the result @code of a request that needs this permission. Returns @code, except that
 * ERR_DENIED becomes -EAGAIN while the denial may still be transient. An authentication failure
 * (ERR_UNAUTHENTICATED) is no evidence about the permission. */
int denied_classify(struct kube *k, struct permission_state *permission, int code);
/* Like denied_classify(), for the response to a write. A 403 from an admission webhook, an admission policy
 * or a quota is returned as ERR_REJECTED. */
int denied_classify_write(
        struct kube *k, struct permission_state *permission, const struct kube_response *res);
