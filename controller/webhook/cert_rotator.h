/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* certstore - keeps the webhook's certificates: the Secret they live in, and the CA bundle in the webhook configuration
 * and in the definition of BGPPeer.
 *
 * Made when missing, renewed when due (cert.h), and handed over as soon as clients trust them. Several controllers may run:
 * all read, each writes with the resourceVersion it read, and whoever loses takes what the other wrote. A missing
 * webhook configuration, or a role that may not read or write one, is said once and is no reason to serve nothing.
 * Needs get, list, watch, patch (and create) on the Secret; list, watch, patch on the other two, each by name. */
#include "common/kube/kube.h"

#define CERTSTORE_HOOKS "metallb-webhook-configuration"
#define CERTSTORE_CRD   "bgppeers.metallb.io"

struct certstore;

struct certstore_conf { /* copied; strings too */
        struct kube *kube;
        const char *ns, *secret;
        const char *dns; /* in the certificate, beside the name that the webhook configuration asks for */
        int64_t life_s; /* of a certificate */
        /* Serve this from now on; PEM. Called again for every other certificate. */
        void (*on_cert)(void *ctx, const char *crt, const char *key);
        /* The role does not let us read the Secret: certificates must come by other ways. Not @is_certain: it is refused for
         * now, and on_cert() may come yet. At most once each. */
        void (*on_denied)(void *ctx, bool is_certain);
        void *ctx;
};

int certstore_new(struct certstore **ret, const struct certstore_conf *conf) MUST_CHECK;
void certstore_close(struct certstore *s, void (*closed)(void *ctx), void *ctx); /* asynchronous */

/* What was handed over last is in time, and clients are told to trust it; else @why says what is missing. */
bool certstore_is_ready(const struct certstore *s, struct buf *why);
/* The role is known not to allow reading the Secret, and the webhook configuration is refused as well. */
bool certstore_is_shut_out(const struct certstore *s);
