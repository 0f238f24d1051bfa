/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* cert - validates and generates the webhook's CA and serving (leaf) certificate. Pure except for key
 * generation, which uses OpenSSL's random source.
 *
 * The certificates have the same form as those of upstream MetalLB's cert rotator, so that either
 * implementation can take over the other's Secret: a CA with the subject "O=metallb, CN=cert" and a leaf with
 * a DNS name, both with RSA 2048 keys in PKCS#1 format.
 *
 * A new CA is placed in front of the CA that it replaces, and clients must trust the whole bundle. Both CAs
 * thus stay trusted during a rotation, while some parties still use the old bundle or the old leaf. */
#include "common/base/base.h"
#include "common/base/err.h"

struct cert_set { /* Owned PEM strings; nullptr if absent. */
        char *ca_crt; /* The current CA, followed by the previous CA if that is still valid. */
        char *ca_key;
        char *tls_crt, *tls_key;
};

void cert_set_fini(struct cert_set *s); /* Wipes and frees the strings. Safe to call twice. */
struct cert_set cert_set_copy(const struct cert_set *from);

struct cert_params {
        const char *dns; /* The DNS name that clients verify: "metallb-webhook-service.<ns>.svc". */
        char alt_dns[192]; /* A second DNS name that some clients verify; ignored if empty or invalid. */
        int64_t now_s; /* Current Unix time. */
        int64_t lifetime_s; /* Lifetime of a leaf certificate. A CA is valid ten times as long. */
};

enum cert_renewal { CERT_RENEW_NONE, CERT_RENEW_LEAF, CERT_RENEW_ALL };

struct cert_result {
        enum cert_renewal renewal; /* Which certificates must be regenerated now. */
        bool is_usable; /* The leaf can be served, and a CA in ca_crt has signed it. */
        int64_t renew_at_s; /* Unix time of the next renewal; set only for CERT_RENEW_NONE. */
        int64_t not_after_s; /* Unix time at which the leaf expires; 0 if there is no leaf. */
        const char *reason; /* Static message that explains the renewal; "" for CERT_RENEW_NONE. */
};

/* Decides whether the certificates in @s must be renewed. Renewal is due a quarter of lifetime_s before
 * expiry. It is due immediately if a certificate or key is missing, if they do not match each other, or if
 * the leaf is for a different name. */
void cert_validate(struct cert_result *ret, const struct cert_set *s, const struct cert_params *params);

/* True if a CA in the bundle @ca_crt is valid at @now_s and has signed @tls_crt. */
bool cert_is_trusted(const char *ca_crt, const char *tls_crt, int64_t now_s);

/* Generates the certificates selected by @renewal. For CERT_RENEW_LEAF, the CA of @old signs the new leaf.
 * This takes 100 to 200 ms, so call it on a worker thread. @serial must be random. Returns 0, -EINVAL if the
 * DNS name is invalid or the CA of @old has no matching key, or -EIO if OpenSSL fails, as it does for a CA whose
 * key cannot sign with SHA-256. */
int cert_generate(struct cert_set *ret, const struct cert_set *old, enum cert_renewal renewal,
        const struct cert_params *params, uint64_t serial) MUST_CHECK;
