/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* judge - what a refusal by the API server is about: a right of ours, this moment, or one object. */
#include "common/kube/kube.h"
#include "common/kube/permission.h"

/* How a request that needs @right ended. Returns @code, but -EAGAIN for a refusal (ERR_DENIED) that may pass. Credentials
 * that are not accepted (ERR_STRANGER) say nothing of it. */
int judge_code(struct kube *k, struct right *right, int code);
/* The same for the answer to a write. What a webhook, a policy or a quota has against it is ERR_REJECTED. */
int judge_write(struct kube *k, struct right *right, const struct kube_response *res);
