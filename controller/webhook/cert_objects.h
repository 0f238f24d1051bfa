/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* cert_objects - decodes and patches the Kubernetes objects that store the webhook's certificates. Pure: no
 * I/O, clock or logging.
 *
 * Every patch has the resourceVersion that it was built from as a precondition, so the second of two
 * concurrent writers gets a conflict. A patch contains only the certificate fields, so fields set by Helm
 * charts or users are preserved. */
#include "common/api/object.h"
#include "common/base/buf.h"
#include "controller/webhook/cert.h"

struct cert_objects_secret { /* A core/v1 Secret. */
        struct object meta;
        /* Decoded from base64; nullptr if absent, empty, not valid base64 or longer than 64 KiB. */
        const char *ca_crt, *ca_key, *tls_crt, *tls_key;
};
int cert_objects_secret_decode(struct object **ret, const cJSON *json) MUST_CHECK;
/* Returns the certificates of the Secret @o, which may be nullptr. The strings are borrowed from @o, so do
 * not call cert_set_fini() on the result. */
struct cert_set cert_objects_secret_certs(const struct object *o);

/* The clientConfig of one webhook, which holds the CA bundle that the API server trusts. */
struct cert_objects_bundle {
        const char *name; /* Name of the webhook; "" for a conversion webhook. */
        const char *ca; /* caBundle as stored, in base64; "" if absent. */
        const char *ns, *service; /* The Service that the API server calls; "" if absent. */
};
/* A ValidatingWebhookConfiguration, or a CustomResourceDefinition with a conversion webhook. */
struct cert_objects_bundles {
        struct object meta;
        struct cert_objects_bundle *v;
        size_t n; /* 0 if the object has no CA bundle to maintain. */
};
int cert_objects_webhook_config_decode(struct object **ret, const cJSON *json) MUST_CHECK;
int cert_objects_crd_decode(struct object **ret, const cJSON *json) MUST_CHECK;
/* True if every CA bundle in @o equals @ca_crt (PEM). */
bool cert_objects_bundles_match(const struct object *o, const char *ca_crt);

/* If a webhook in @o calls a Service outside @ns, returns that Service's namespace; the object then belongs
 * to another installation. Otherwise returns nullptr. */
const char *cert_objects_foreign_namespace(const struct object *o, const char *ns);

/* Returns the name of a Service in @ns that a webhook in @o calls, or nullptr if there is none. @o may be
 * nullptr. */
const char *cert_objects_service_name(const struct object *o, const char *ns);

/* Appends the request body that stores @s in the Secret: a merge patch, or the whole object if @rv is
 * nullptr. */
void cert_objects_secret_body(
        struct buf *out, const char *ns, const char *name, const char *rv, const struct cert_set *s);
/* Appends a strategic merge patch that sets every CA bundle of the ValidatingWebhookConfiguration. */
void cert_objects_webhook_config_patch(struct buf *out, const struct object *o, const char *ca_crt);
/* Appends a merge patch that sets the CA bundle of the CRD's conversion webhook. */
void cert_objects_crd_patch(struct buf *out, const struct object *o, const char *ca_crt);
