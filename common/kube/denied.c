/* SPDX-License-Identifier: Apache-2.0 */
/* Implements denied.h by combining the denial history (permission.h) with the client's knowledge of whether
 * other requests are currently authorized. */
#include "common/kube/denied.h"

#include <errno.h>

int judge_code(struct kube *k, struct right *right, int code)
{
        uint64_t now_ms = uv_now(kube_loop(k));

        if (code == ERR_DENIED) {
                bool is_missing =
                        kube_grants(k) ? right_refused(right, now_ms) : right_all_refused(right, now_ms);

                return is_missing ? code : -EAGAIN;
        }
        if (code == 0)
                right_granted(right);
        else
                right_doubted(right);
        return code;
}

int judge_write(struct kube *k, struct right *right, const struct kube_response *res)
{
        bool is_of_object = res->status == 403 && !right_is_named(res->error);

        return judge_code(k, right, is_of_object ? ERR_REJECTED : kube_response_code(res));
}
