/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* cert - the webhook's CA and serving certificate: judged and made. Pure but for the keys, which OpenSSL draws.
 *
 * Of the shape that MetalLB's rotator makes, so that either takes over the other's Secret: a CA "O=metallb, CN=cert" and a
 * leaf with a DNS name, both RSA 2048, PKCS#1 keys. A new CA is put in front of the one it replaces, and the whole text
 * is what clients must trust: while some still see the old bundle or the old leaf, both are good. */
#include "common/base/base.h"
#include "common/base/err.h"

struct cert_set { /* PEM, owned; NULL: absent */
        char *ca_crt; /* the CA first, then the one it replaced, if that is still good */
        char *ca_key;
        char *tls_crt, *tls_key;
};
#define CERT_SET_INIT \
        { \
                0 \
        }

void cert_set_fini(struct cert_set *s); /* wipes keys; idempotent */
int cert_set_copy(struct cert_set *ret, const struct cert_set *from) MUST_CHECK; /* 0 or -ENOMEM */

struct cert_terms {
        const char *dns; /* the name clients check: "metallb-webhook-service.<ns>.svc" */
        char also[192]; /* another one that some check; "", or no name at all: none */
        int64_t now_s; /* since 1970 */
        int64_t life_s; /* of a leaf; a CA lives ten times as long */
};

enum cert_work { CERT_NOTHING, CERT_LEAF, CERT_ALL };

struct cert_verdict {
        enum cert_work work; /* what must be made anew now */
        bool is_usable; /* the leaf can be served, and ca_crt vouches for it */
        int64_t due_s; /* when there will be work; of CERT_NOTHING */
        int64_t end_s; /* of the leaf; 0: none */
        const char *why; /* of work: in words; static, "" for CERT_NOTHING */
};

/* Work is due a quarter of life_s before the end, or at once when something is missing, does not fit together or is for
 * another name. */
void cert_judge(struct cert_verdict *ret, const struct cert_set *s, const struct cert_terms *t);

/* Any CA in @ca_crt vouches for @tls_crt now. */
bool cert_vouches(const char *ca_crt, const char *tls_crt, int64_t now_s);

/* Makes what is wanted; for CERT_LEAF the CA of @old signs. Takes a tenth of a second or two: for a worker thread.
 * @serial: random bits. 0, -EINVAL (a name that no certificate takes; the CA of @old cannot sign), -ENOMEM. */
int cert_make(struct cert_set *ret, const struct cert_set *old, enum cert_work work,
        const struct cert_terms *t, uint64_t serial) MUST_CHECK;
