/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* certobj - the objects that certificates live in: read, and patches for them. Pure.
 *
 * Every patch names the resourceVersion it was made from and no field but ours: of two writers the second gets a conflict,
 * and what charts and people keep in these objects stays theirs. */
#include "common/api/object.h"
#include "common/base/buf.h"
#include "controller/webhook/cert.h"

struct certobj_secret { /* core/v1 Secret */
        struct object meta;
        const char *ca_crt, *ca_key, *tls_crt, *tls_key; /* decoded; NULL: absent, empty or no base64 */
};
int certobj_secret_decode(struct object **ret, const cJSON *json) MUST_CHECK;
/* Borrows from the object: not to be fini'd. */
struct cert_set certobj_secret_set(const struct object *o);

struct certobj_bundle { /* where an object says whom to trust */
        const char *name; /* of the webhook; "" for a conversion */
        const char *ca; /* caBundle as stored: base64; "" when absent */
        const char *ns, *service; /* the Service that is asked; "" when absent */
};
struct certobj_bundles { /* ValidatingWebhookConfiguration, or CustomResourceDefinition that converts by webhook */
        struct object meta;
        struct certobj_bundle *v;
        size_t n; /* 0: nothing to keep */
};
int certobj_hooks_decode(struct object **ret, const cJSON *json) MUST_CHECK;
int certobj_crd_decode(struct object **ret, const cJSON *json) MUST_CHECK;
/* All of them hold exactly @ca_crt (PEM). -ENOMEM, else 0 or 1. */
int certobj_bundles_hold(const struct object *o, const char *ca_crt);

/* The namespace, not @ns, whose Service one of them asks: the object belongs to another installation. NULL: none. */
const char *certobj_bundles_elsewhere(const struct object *o, const char *ns);

/* The Service in @ns that one of them asks; NULL: none. @o: may be NULL. */
const char *certobj_bundles_service(const struct object *o, const char *ns);

/* The Secret as it should be: a merge patch, or with @rv NULL the whole object. */
void certobj_secret_body(
        struct buf *out, const char *ns, const char *name, const char *rv, const struct cert_set *s);
/* A strategic merge patch of the webhook configuration. */
void certobj_hooks_patch(struct buf *out, const struct object *o, const char *ca_crt);
/* A merge patch of the definition. */
void certobj_crd_patch(struct buf *out, const struct object *o, const char *ca_crt);
