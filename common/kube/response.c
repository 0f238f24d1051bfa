/* SPDX-License-Identifier: Apache-2.0 */
/* Interprets responses for callers: maps an HTTP status to an error code, and an error code to a hint for the
 * operator. */
#include <errno.h>

#include "common/kube/internal.h"

bool kube_status_is_2xx(int status)
{
        return status >= 200 && status < 300;
}

int kube_response_code(const struct kube_response *res)
{
        if (res->code < 0)
                return res->code;
        if (kube_status_is_2xx(res->status))
                return 0;
        switch (res->status) {
        case 401: return ERR_UNAUTHENTICATED;
        case 403: return ERR_DENIED;
        case 404: return ERR_MISSING;
        case 409: return ERR_CONFLICT;
        case 410: return ERR_GONE;
        case 429: return ERR_BUSY;
        default: return res->status >= 500 ? ERR_BUSY : ERR_REJECTED;
        }
}

const char *kube_error_hint(int code)
{
        switch (code) {
        case -EAGAIN:
                return "nothing, if it passes: an API server that was just started refuses everything; else apply the roles of this "
                       "release, by helm upgrade with rbac.create=true or kubectl apply of its manifests";
        case ERR_DENIED:
                return "this service account lacks a right: apply the roles of this release, by helm upgrade with "
                       "rbac.create=true or kubectl apply of its manifests";
        case ERR_UNAUTHENTICATED:
                return "the API server does not accept the token of this service account: if that lasts, delete this Pod, and the new "
                       "one gets another";
        case ERR_MISSING:
                return "the kind is not installed: apply the CustomResourceDefinitions of this release, by helm upgrade with "
                       "crds.enabled=true or kubectl apply --server-side";
        case ERR_REJECTED:
                return "if the reason names a webhook, a policy or a quota, let that except this object; else the kind is of another "
                       "release: apply the CustomResourceDefinitions of this one, by helm upgrade with crds.enabled=true or kubectl "
                       "apply --server-side";
        default: return "nothing, as long as the API server comes back";
        }
}
