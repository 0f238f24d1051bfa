/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* cert_rotator - maintains the webhook's certificates: the Secret that stores them, and the CA bundles in the
 * ValidatingWebhookConfiguration and in the BGPPeer CRD.
 *
 * Certificates are generated if they are missing and renewed when due (cert.h). A certificate is passed to
 * the webhook server as soon as clients trust it. Several controller replicas may run at once. Each one
 * writes with the resourceVersion that it read, and a replica that gets a conflict uses the certificates of
 * the replica that won.
 *
 * If the webhook configuration is missing, or RBAC denies reading or writing it, the problem is logged and
 * the certificate is served anyway.
 *
 * Required permissions: get, list, watch, patch (and create) on the Secret; list, watch and patch on the
 * ValidatingWebhookConfiguration and the CRD. Each object is accessed by name. */
#include "common/kube/kube.h"

#define CERT_ROTATOR_WEBHOOK_CONFIG "metallb-webhook-configuration"
#define CERT_ROTATOR_CRD            "bgppeers.metallb.io"

struct cert_rotator;

struct cert_rotator_conf { /* The struct and its strings are copied. */
        struct kube *kube;
        const char *ns, *secret;
        /* DNS name for the certificate. The certificate also gets the DNS name of the Service in the webhook
         * configuration. */
        const char *dns;
        int64_t lifetime_s; /* Lifetime of a serving certificate. */
        /* Delivers the certificate and key (PEM) to serve from now on. Called again whenever the certificate
         * changes. */
        void (*on_cert)(void *ctx, const char *crt, const char *key);
        /* Called when RBAC denies reading the Secret, so the certificates must come from another source. If
         * @is_confirmed is false, the denial may be temporary and on_cert() may still follow. Called at most
         * once for each value of @is_confirmed. */
        void (*on_denied)(void *ctx, bool is_confirmed);
        void *ctx;
};

int cert_rotator_new(struct cert_rotator **ret, const struct cert_rotator_conf *conf) MUST_CHECK;
/* Closes asynchronously, then calls @closed. */
void cert_rotator_close(struct cert_rotator *rotator, void (*closed)(void *ctx), void *ctx);

/* True if a certificate has been delivered, which happens only after clients are configured to trust it, and
 * has not expired. Otherwise appends an explanation to @reason. */
bool cert_rotator_is_ready(const struct cert_rotator *rotator, struct buf *reason);
/* True if the permission to read the Secret is confirmed to be missing and reading the webhook configuration
 * is denied too. */
bool cert_rotator_has_no_access(const struct cert_rotator *rotator);
