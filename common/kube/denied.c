/* SPDX-License-Identifier: Apache-2.0 */
/* Implements denied.h by combining the denial history (permission.h) with the client's knowledge of whether
 * other requests are currently authorized. */
#include "common/kube/denied.h"

#include <errno.h>

int denied_classify(struct kube *k, struct permission_state *permission, int code)
{
        uint64_t now_ms = uv_now(kube_loop(k));

        if (code == ERR_DENIED) {
                bool is_missing = kube_has_authorized_stream(k)
                        ? permission_note_denied(permission, now_ms)
                        : permission_note_all_denied(permission, now_ms);

                return is_missing ? code : -EAGAIN;
        }
        if (code == 0)
                permission_note_granted(permission);
        else
                permission_note_inconclusive(permission);
        return code;
}

int denied_classify_write(
        struct kube *k, struct permission_state *permission, const struct kube_response *res)
{
        bool is_admission_denial = res->status == 403 && !permission_is_rbac_denial(res->error);

        return denied_classify(k, permission, is_admission_denial ? ERR_REJECTED : kube_response_code(res));
}
