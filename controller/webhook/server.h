/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* webhook - the HTTPS server that the API server asks: admission (admit.h) and conversion (convert.h), with certificates
 * from certstore.h or from files.
 *
 * Works with and without being the leader: pools and advertisements are kept here; the rest is taken from the caches of
 * whoever leads, or listed when a question needs it. After a change of a pool the next question about pools waits a moment
 * for the watch to bring it, so that what was just admitted counts. Bounded: 128 connections, 7 MiB a body, few questions
 * that wait. */
#include "common/http/tlsopt.h"
#include "common/kube/informer.h"
#include "controller/webhook/validate.h"

struct webhook;

struct webhook_conf { /* strings and kube are borrowed, and alive until @closed */
        struct kube *kube;
        const char *ns, *lb_class;
        int port; /* 0: any free one, see webhook_port() */
        const struct tlsopt *tls;
        bool rotate; /* certificates are ours to make; else they come from files */
        const char *cert_dir; /* with tls.crt and tls.key */
        const char *secret; /* of the certificates, with rotate */
        const char *dns; /* in the certificate */
        int64_t cert_life_s;
        /* A complete cache of the kind, or NULL; may be NULL. Asked anew for each question. */
        const struct informer *(*cache)(void *ctx, enum admit_kind kind);
        void *ctx;
};

int webhook_new(struct webhook **ret, const struct webhook_conf *conf) MUST_CHECK;
void webhook_close(struct webhook *w, void (*closed)(void *ctx), void *ctx); /* asynchronous */

/* The listener answers with a certificate that is good, clients are told to trust it, and the caches are complete; else
 * @why says what is missing. Also true where the installation has no webhooks. */
bool webhook_is_ready(const struct webhook *w, struct buf *why);
uint16_t webhook_port(const struct webhook *w); /* 0: does not listen yet */
