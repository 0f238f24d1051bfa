/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cert.h with the X.509 API of OpenSSL 3. The public functions leave OpenSSL's error queue empty.
 * Pure except for key generation. */
#include "controller/webhook/cert.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/alloc.h"

constexpr int KEY_BITS = 2048;
constexpr int BACKDATE_S = 3600; /* notBefore is backdated for clients whose clocks are behind. */
constexpr int CA_LIFETIME_FACTOR = 10; /* Lifetime of a CA, as a multiple of the leaf lifetime. */
constexpr int DNS_MAX = 253;
constexpr size_t PEM_MAX = 64 * 1024;
constexpr int CAS_MAX = 8; /* Maximum number of CAs read from one bundle. */

static void bio_freep(BIO **b)
{
        BIO_free(*b);
}

static void pkey_freep(EVP_PKEY **k)
{
        EVP_PKEY_free(*k);
}

static void x509_freep(X509 **x)
{
        X509_free(*x);
}

static void wipe(char **text)
{
        if (*text)
                OPENSSL_cleanse(*text, strlen(*text));
        free(*text);
        *text = nullptr;
}

void cert_set_fini(struct cert_set *s)
{
        wipe(&s->ca_crt);
        wipe(&s->ca_key);
        wipe(&s->tls_crt);
        wipe(&s->tls_key);
}

static char *copy_text(const char *from)
{
        return from ? xstrdup(from) : nullptr;
}

struct cert_set cert_set_copy(const struct cert_set *from)
{
        return (struct cert_set){ .ca_crt = copy_text(from->ca_crt),
                .ca_key = copy_text(from->ca_key),
                .tls_crt = copy_text(from->tls_crt),
                .tls_key = copy_text(from->tls_key) };
}

/* ---- parsing ---- */

static int no_passphrase(char *, int, int, void *)
{
        return -1; /* Without this callback, OpenSSL would prompt on the terminal. */
}

/* Parses the first certificate in @pem. Returns nullptr if that fails. */
static X509 *read_cert(const char *pem)
{
        CLEANUP(bio_freep) BIO *bio = pem && strlen(pem) < PEM_MAX ? BIO_new_mem_buf(pem, -1) : nullptr;

        return bio ? PEM_read_bio_X509(bio, nullptr, no_passphrase, nullptr) : nullptr;
}

static EVP_PKEY *read_key(const char *pem)
{
        CLEANUP(bio_freep) BIO *bio = pem && strlen(pem) < PEM_MAX ? BIO_new_mem_buf(pem, -1) : nullptr;

        return bio ? PEM_read_bio_PrivateKey(bio, nullptr, no_passphrase, nullptr) : nullptr;
}

/* Returns the certificate's expiry as Unix time, or 0 if the time cannot be parsed. */
static int64_t not_after_s(const X509 *x)
{
        struct tm tm;

        if (ASN1_TIME_to_tm(X509_get0_notAfter(x), &tm) != 1)
                return 0;
        return (int64_t)timegm(&tm);
}

static int64_t not_before_s(const X509 *x)
{
        struct tm tm;

        if (ASN1_TIME_to_tm(X509_get0_notBefore(x), &tm) != 1)
                return INT64_MAX;
        return (int64_t)timegm(&tm);
}

static bool key_matches(X509 *x, const EVP_PKEY *key)
{
        return x && key && X509_check_private_key(x, key) == 1;
}

static bool is_signed_by(X509 *leaf, X509 *ca)
{
        return X509_check_issued(ca, leaf) == X509_V_OK && X509_verify(leaf, X509_get0_pubkey(ca)) == 1;
}

/* ---- validation ---- */

static void require_renewal(struct cert_result *result, enum cert_renewal renewal, const char *reason)
{
        if (renewal <= result->renewal)
                return;
        result->renewal = renewal;
        result->reason = reason;
}

static void validate_ca(
        struct cert_result *result, const struct cert_set *s, X509 *ca, int64_t now_s, int64_t renew_before_s)
{
        CLEANUP(pkey_freep) EVP_PKEY *key = read_key(s->ca_key);

        if (!s->ca_crt || !*s->ca_crt)
                require_renewal(result, CERT_RENEW_ALL, "there is no CA yet");
        else if (!ca)
                require_renewal(result, CERT_RENEW_ALL, "the CA cannot be read");
        else if (!key_matches(ca, key))
                require_renewal(result, CERT_RENEW_ALL, "the CA has no matching key");
        else if (X509_check_ca(ca) != 1)
                require_renewal(result, CERT_RENEW_ALL, "the CA certificate is not marked as a CA");
        else if (not_before_s(ca) > now_s)
                require_renewal(result, CERT_RENEW_ALL, "the CA is not valid yet");
        else if (not_after_s(ca) <= now_s + renew_before_s)
                require_renewal(result, CERT_RENEW_ALL,
                        not_after_s(ca) <= now_s ? "the CA has expired" : "the CA expires soon");
}

static bool is_valid_for_host(X509 *leaf, const char *dns)
{
        return X509_check_host(leaf, dns, strlen(dns), X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr) == 1 &&
                X509_check_purpose(leaf, X509_PURPOSE_SSL_SERVER, 0) == 1;
}

/* True if a CA in the bundle @pem is valid at @now_s and has signed @leaf. */
static bool is_trusted_by_bundle(X509 *leaf, const char *pem, int64_t now_s)
{
        CLEANUP(bio_freep) BIO *bio = BIO_new_mem_buf(pem, -1);
        bool found = false;

        for (int i = 0; bio && !found && i < CAS_MAX; i++) {
                CLEANUP(x509_freep) X509 *ca = PEM_read_bio_X509(bio, nullptr, no_passphrase, nullptr);

                if (!ca)
                        break;
                found = is_signed_by(leaf, ca) && not_after_s(ca) > now_s && not_before_s(ca) <= now_s;
        }
        return found;
}

static bool is_dns_name(const char *dns)
{
        size_t n = strlen(dns);

        return n > 0 && n <= DNS_MAX &&
                strspn(dns, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.") == n;
}

static bool is_valid_for_all_hosts(X509 *leaf, const struct cert_params *params)
{
        return is_valid_for_host(leaf, params->dns) &&
                (!is_dns_name(params->alt_dns) || is_valid_for_host(leaf, params->alt_dns));
}

static void validate_issuer_and_period(struct cert_result *result, const struct cert_set *s, X509 *ca,
        X509 *leaf, const struct cert_params *params, int64_t renew_before_s)
{
        bool is_current = not_after_s(leaf) > params->now_s && not_before_s(leaf) <= params->now_s;

        result->is_usable = is_current && s->ca_crt && is_trusted_by_bundle(leaf, s->ca_crt, params->now_s);
        if (ca && !is_signed_by(leaf, ca))
                require_renewal(result, CERT_RENEW_LEAF, "the certificate was issued by another CA");
        else if (not_before_s(leaf) > params->now_s)
                require_renewal(result, CERT_RENEW_LEAF, "the certificate is not valid yet");
        else if (not_after_s(leaf) <= params->now_s + renew_before_s)
                require_renewal(result, CERT_RENEW_LEAF,
                        is_current ? "the certificate expires soon" : "the certificate has expired");
}

static void validate_leaf(struct cert_result *result, const struct cert_set *s, X509 *ca, X509 *leaf,
        const struct cert_params *params, int64_t renew_before_s)
{
        CLEANUP(pkey_freep) EVP_PKEY *key = read_key(s->tls_key);

        if (!s->tls_crt || !*s->tls_crt)
                require_renewal(result, CERT_RENEW_LEAF, "there is no certificate yet");
        else if (!leaf)
                require_renewal(result, CERT_RENEW_LEAF, "the certificate cannot be read");
        else if (!key_matches(leaf, key))
                require_renewal(result, CERT_RENEW_LEAF, "the certificate has no matching key");
        else if (!is_valid_for_all_hosts(leaf, params))
                require_renewal(result, CERT_RENEW_LEAF, "the certificate is for another name or use");
        if (result->renewal == CERT_RENEW_LEAF || !leaf || !key_matches(leaf, key) ||
                !is_valid_for_all_hosts(leaf, params))
                return;
        validate_issuer_and_period(result, s, ca, leaf, params, renew_before_s);
}

void cert_validate(struct cert_result *ret, const struct cert_set *s, const struct cert_params *params)
{
        CLEANUP(x509_freep) X509 *ca = read_cert(s->ca_crt);
        CLEANUP(x509_freep) X509 *leaf = read_cert(s->tls_crt);
        int64_t renew_before_s = params->lifetime_s / 4;
        struct cert_result result = {
                .renewal = CERT_RENEW_NONE, .not_after_s = leaf ? not_after_s(leaf) : 0, .reason = ""
        };

        validate_ca(&result, s, ca, params->now_s, renew_before_s);
        validate_leaf(&result, s, ca, leaf, params, renew_before_s);
        if (result.renewal == CERT_RENEW_NONE)
                result.renew_at_s = MIN(not_after_s(ca), not_after_s(leaf)) - renew_before_s;
        ERR_clear_error();
        *ret = result;
}

bool cert_is_trusted(const char *ca_crt, const char *tls_crt, int64_t now_s)
{
        CLEANUP(x509_freep) X509 *leaf = read_cert(tls_crt);
        bool found = leaf && is_trusted_by_bundle(leaf, ca_crt, now_s);

        ERR_clear_error();
        return found;
}

/* ---- generation ---- */

static bool add_extension(X509 *x, X509 *issuer, int nid, const char *value)
{
        X509V3_CTX ctx;
        X509_EXTENSION *ext;
        bool ok;

        X509V3_set_ctx(&ctx, issuer, x, nullptr, nullptr, 0);
        ext = X509V3_EXT_conf_nid(nullptr, &ctx, nid, value);
        ok = ext && X509_add_ext(x, ext, -1) == 1;
        X509_EXTENSION_free(ext);
        return ok;
}

static bool add_to_subject(X509 *x, const char *field, const char *text)
{
        X509_NAME *name = X509_NAME_dup(X509_get_subject_name(x));
        bool ok = name &&
                X509_NAME_add_entry_by_txt(
                        name, field, MBSTRING_UTF8, (const unsigned char *)text, -1, -1, 0) == 1 &&
                X509_set_subject_name(x, name) == 1;

        X509_NAME_free(name);
        return ok;
}

/* Sets @at from a date string rather than from a time_t, because time_t has only 32 bits in the OpenSSL of
 * some distributions. */
static bool set_time(ASN1_TIME *at, int64_t s)
{
        char text[32];
        time_t t = (time_t)s;
        struct tm tm;

        return gmtime_r(&t, &tm) && strftime(text, sizeof(text), "%Y%m%d%H%M%SZ", &tm) > 0 &&
                ASN1_TIME_set_string_X509(at, text) == 1;
}

/* Sets the fields that a CA and a leaf share. @serial is reduced to a positive, non-zero 63-bit number (RFC
 * 5280, section 4.1.2.2). */
static bool fill_common(X509 *x, EVP_PKEY *key, uint64_t serial, int64_t from_s, int64_t to_s)
{
        return X509_set_version(x, X509_VERSION_3) == 1 &&
                ASN1_INTEGER_set_uint64(X509_get_serialNumber(x), serial >> 1 | 1) == 1 &&
                set_time(X509_getm_notBefore(x), from_s) && set_time(X509_getm_notAfter(x), to_s) &&
                X509_set_pubkey(x, key) == 1;
}

static bool fill_ca(X509 *x, EVP_PKEY *key)
{
        return add_to_subject(x, "O", "metallb") && add_to_subject(x, "CN", "cert") &&
                X509_set_issuer_name(x, X509_get_subject_name(x)) == 1 &&
                add_extension(x, x, NID_basic_constraints, "critical,CA:TRUE") &&
                add_extension(x, x, NID_key_usage, "critical,digitalSignature,keyEncipherment,keyCertSign") &&
                add_extension(x, x, NID_subject_key_identifier, "hash") &&
                X509_sign(x, key, EVP_sha256()) > 0;
}

/* Fills in and signs the leaf. The common name is truncated to its limit of 64 bytes (RFC 5280, appendix A).
 * That is harmless, because clients verify the subject alternative name. */
static bool fill_leaf(X509 *x, X509 *ca, EVP_PKEY *ca_key, const struct cert_params *params)
{
        bool has_alt_dns = is_dns_name(params->alt_dns) && strcmp(params->alt_dns, params->dns) != 0;
        char san[DNS_MAX + sizeof(params->alt_dns) + 16], cn[65];

        (void)snprintf(san, sizeof(san), "DNS:%s%s%s", params->dns, has_alt_dns ? ",DNS:" : "",
                has_alt_dns ? params->alt_dns : "");
        (void)snprintf(cn, sizeof(cn), "%s", params->dns);
        return add_to_subject(x, "CN", cn) && X509_set_issuer_name(x, X509_get_subject_name(ca)) == 1 &&
                add_extension(x, ca, NID_subject_alt_name, san) &&
                add_extension(x, ca, NID_basic_constraints, "critical,CA:FALSE") &&
                add_extension(x, ca, NID_key_usage, "critical,digitalSignature,keyEncipherment") &&
                add_extension(x, ca, NID_ext_key_usage, "serverAuth") &&
                add_extension(x, ca, NID_authority_key_identifier, "keyid") &&
                X509_sign(x, ca_key, EVP_sha256()) > 0;
}

static char *bio_text(BIO *bio)
{
        char *p;
        long n = BIO_get_mem_data(bio, &p);

        return n > 0 ? xstrndup(p, (size_t)n) : nullptr;
}

static char *cert_to_pem(X509 *x)
{
        CLEANUP(bio_freep) BIO *bio = BIO_new(BIO_s_mem());

        return bio && PEM_write_bio_X509(bio, x) == 1 ? bio_text(bio) : nullptr;
}

static char *key_to_pem(EVP_PKEY *key)
{
        CLEANUP(bio_freep) BIO *bio = BIO_new(BIO_s_secmem());

        return bio &&
                        PEM_write_bio_PrivateKey_traditional(
                                bio, key, nullptr, nullptr, 0, nullptr, nullptr) == 1
                ? bio_text(bio)
                : nullptr;
}

/* Returns the PEM of the new CA, followed by the previous CA if that is still valid. Returns nullptr if
 * OpenSSL fails. */
static char *build_ca_bundle(X509 *ca, const struct cert_set *old, int64_t now_s)
{
        CLEANUP(x509_freep) X509 *previous = old ? read_cert(old->ca_crt) : nullptr;
        CLEANUP(freep) char *first = cert_to_pem(ca), *second = nullptr;
        char *both;
        size_t n;

        if (!previous || X509_check_ca(previous) != 1 || not_after_s(previous) <= now_s ||
                not_before_s(previous) > now_s)
                return TAKE(first);
        second = cert_to_pem(previous);
        if (!first || !second)
                return nullptr;
        n = strlen(first) + strlen(second) + 1;
        both = xmalloc(n);
        (void)snprintf(both, n, "%s%s", first, second);
        return both;
}

static int generate_ca(struct cert_set *s, X509 **ret_ca, EVP_PKEY **ret_key, const struct cert_set *old,
        const struct cert_params *params, uint64_t serial)
{
        CLEANUP(pkey_freep) EVP_PKEY *key = EVP_RSA_gen(KEY_BITS);
        CLEANUP(x509_freep) X509 *ca = X509_new();

        if (!key || !ca ||
                !fill_common(ca, key, serial ^ 0x5555555555555555, params->now_s - BACKDATE_S,
                        params->now_s + CA_LIFETIME_FACTOR * params->lifetime_s) ||
                !fill_ca(ca, key))
                return -EIO;
        s->ca_crt = build_ca_bundle(ca, old, params->now_s);
        s->ca_key = key_to_pem(key);
        if (!s->ca_crt || !s->ca_key)
                return -EIO;
        *ret_ca = TAKE(ca);
        *ret_key = TAKE(key);
        return 0;
}

static int reuse_ca(struct cert_set *s, X509 **ret_ca, EVP_PKEY **ret_key, const struct cert_set *old)
{
        CLEANUP(x509_freep) X509 *ca = read_cert(old->ca_crt);
        CLEANUP(pkey_freep) EVP_PKEY *key = read_key(old->ca_key);

        if (!key_matches(ca, key))
                return -EINVAL;
        s->ca_crt = xstrdup(old->ca_crt);
        s->ca_key = xstrdup(old->ca_key);
        *ret_ca = TAKE(ca);
        *ret_key = TAKE(key);
        return 0;
}

static int generate_leaf(
        struct cert_set *s, X509 *ca, EVP_PKEY *ca_key, const struct cert_params *params, uint64_t serial)
{
        CLEANUP(pkey_freep) EVP_PKEY *key = EVP_RSA_gen(KEY_BITS);
        CLEANUP(x509_freep) X509 *leaf = X509_new();
        int64_t to_s = MIN(params->now_s + params->lifetime_s, not_after_s(ca));

        if (!key || !leaf || !fill_common(leaf, key, serial, params->now_s - BACKDATE_S, to_s) ||
                !fill_leaf(leaf, ca, ca_key, params))
                return -EIO;
        s->tls_crt = cert_to_pem(leaf);
        s->tls_key = key_to_pem(key);
        return s->tls_crt && s->tls_key ? 0 : -EIO;
}

int cert_generate(struct cert_set *ret, const struct cert_set *old, enum cert_renewal renewal,
        const struct cert_params *params, uint64_t serial)
{
        CLEANUP(cert_set_fini) struct cert_set s = {};
        CLEANUP(x509_freep) X509 *ca = nullptr;
        CLEANUP(pkey_freep) EVP_PKEY *ca_key = nullptr;
        int r;

        if (!is_dns_name(params->dns))
                return -EINVAL;
        r = renewal == CERT_RENEW_ALL ? generate_ca(&s, &ca, &ca_key, old, params, serial)
                                      : reuse_ca(&s, &ca, &ca_key, old);
        if (r == 0)
                r = generate_leaf(&s, ca, ca_key, params, serial);
        ERR_clear_error();
        if (r < 0)
                return r;
        *ret = s;
        s = (struct cert_set){};
        return 0;
}
