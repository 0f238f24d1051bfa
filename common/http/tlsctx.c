/* SPDX-License-Identifier: Apache-2.0 */
/* Implements TLS context creation, change detection for certificate files, and self-signed certificates. */
#include "common/http/tlsctx.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "common/base/alloc.h"
#include "common/runtime/read_file.h"

constexpr size_t PEM_MAX = 256 * 1024; /* Size limit of a PEM file. Real chains have a few KiB. */

struct tlsctx_config {
        unsigned refs;
        char *cert_file, *key_file, *cert_pem, *key_pem, *ciphers, *groups;
        int min_version;
};

static char *copy_optional(const char *text)
{
        return text ? xstrdup(text) : nullptr;
}

struct tlsctx_config *tlsctx_config_new(const struct http_server_tls *tls)
{
        struct tlsctx_config *config = xcalloc(1, sizeof(*config));

        config->refs = 1;
        config->min_version = tls->min_version;
        config->cert_file = copy_optional(tls->cert_file);
        config->key_file = copy_optional(tls->key_file);
        config->cert_pem = copy_optional(tls->cert_pem);
        config->key_pem = copy_optional(tls->key_pem);
        config->ciphers = copy_optional(tls->ciphers);
        config->groups = copy_optional(tls->groups);
        return config;
}

struct tlsctx_config *tlsctx_config_ref(struct tlsctx_config *config)
{
        config->refs++;
        return config;
}

struct tlsctx_config *tlsctx_config_unref(struct tlsctx_config *config)
{
        assert(!config || config->refs > 0);
        if (!config || --config->refs > 0)
                return nullptr;
        if (config->key_pem)
                OPENSSL_cleanse(config->key_pem, strlen(config->key_pem));
        free(config->cert_file);
        free(config->key_file);
        free(config->cert_pem);
        free(config->key_pem);
        free(config->ciphers);
        free(config->groups);
        free(config);
        return nullptr;
}

bool tlsctx_config_has_files(const struct tlsctx_config *config)
{
        return config->cert_file && config->key_file;
}

void tlsctx_config_stamp(const struct tlsctx_config *config, struct tlsctx_stamp *ret)
{
        const char *files[] = { config->cert_file, config->key_file };

        memset(ret, 0, sizeof(*ret));
        for (size_t i = 0; i < ARRAY_LEN(files); i++) {
                uint64_t *f = ret->field + 4 * i;
                struct stat st;

                if (!files[i] || stat(files[i], &st) < 0) {
                        memset(ret, 0, sizeof(*ret));
                        return;
                }
                f[0] = st.st_ino;
                f[1] = (uint64_t)st.st_size;
                f[2] = (uint64_t)st.st_mtim.tv_sec;
                f[3] = (uint64_t)st.st_mtim.tv_nsec;
        }
}

static int read_pem(struct buf *out, const char *path, struct err *e)
{
        int r = read_file(out, path, O_NONBLOCK, PEM_MAX);

        if (r == ERR_TOO_BIG)
                return err_set(e, ERR_TOO_BIG, "%s: too long for a PEM file", path);
        return r < 0 ? err_set(e, r, "%s: %s", path, strerror(-r)) : 0;
}

/* Stores OpenSSL's most recent error in @e and clears OpenSSL's error queue. Returns @code. */
static int openssl_error(struct err *e, int code, const char *context)
{
        const char *reason = ERR_reason_error_string(ERR_peek_last_error());

        ERR_clear_error();
        return err_set(e, code, "%s: %s", context, reason ? reason : "OpenSSL gave no reason");
}

/* Passphrase callback that rejects encrypted keys. Without the callback, OpenSSL would prompt on the
 * terminal. */
static int no_passphrase(char *, int, int, void *)
{
        return -1;
}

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

static void ctx_freep(SSL_CTX **c)
{
        SSL_CTX_free(*c);
}

static BIO *text_bio(const char *text)
{
        BIO *bio = BIO_new_mem_buf(text, -1);

        if (!bio)
                alloc_failed();
        return bio;
}

static int use_chain(SSL_CTX *ctx, const char *pem, struct err *e)
{
        CLEANUP(bio_freep) BIO *bio = text_bio(pem);
        CLEANUP(x509_freep) X509 *leaf = nullptr;
        X509 *intermediate;

        leaf = PEM_read_bio_X509(bio, nullptr, no_passphrase, nullptr);
        if (!leaf)
                return openssl_error(e, ERR_MALFORMED, "certificate");
        if (SSL_CTX_use_certificate(ctx, leaf) != 1)
                return openssl_error(e, ERR_MALFORMED, "certificate");
        while ((intermediate = PEM_read_bio_X509(bio, nullptr, no_passphrase, nullptr))) {
                if (SSL_CTX_add0_chain_cert(ctx, intermediate) != 1) {
                        X509_free(intermediate);
                        return openssl_error(e, ERR_MALFORMED, "certificate chain");
                }
        }
        if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
                return openssl_error(e, ERR_MALFORMED, "certificate chain");
        ERR_clear_error(); /* OpenSSL reports the end of the PEM text as an error. */
        return 0;
}

static int use_key(SSL_CTX *ctx, const char *pem, struct err *e)
{
        CLEANUP(bio_freep) BIO *bio = text_bio(pem);
        CLEANUP(pkey_freep) EVP_PKEY *key = nullptr;

        key = PEM_read_bio_PrivateKey(bio, nullptr, no_passphrase, nullptr);
        if (!key)
                return openssl_error(e, ERR_MALFORMED, "private key");
        if (SSL_CTX_use_PrivateKey(ctx, key) != 1 || SSL_CTX_check_private_key(ctx) != 1)
                return openssl_error(e, ERR_CONFLICT, "private key");
        return 0;
}

/* ALPN callback (RFC 7301). The server supports only HTTP/1.1, so the handshake fails if a client offers only
 * other protocols. */
static int choose_alpn(SSL *, const unsigned char **out, unsigned char *out_len, const unsigned char *in,
        unsigned in_len, void *)
{
        static const unsigned char supported[] = "\x08http/1.1";
        unsigned char *chosen;

        if (SSL_select_next_proto(&chosen, out_len, supported, sizeof(supported) - 1, in, in_len) !=
                OPENSSL_NPN_NEGOTIATED)
                return SSL_TLSEXT_ERR_ALERT_FATAL;
        *out = chosen;
        return SSL_TLSEXT_ERR_OK;
}

static int configure_context(SSL_CTX *ctx, const struct tlsctx_config *config, struct err *e)
{
        /* Disable session tickets, because a resumed session would outlive the certificate. Release the
         * buffers between records, so that an idle connection uses little memory. */
        SSL_CTX_set_options(ctx,
                SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE |
                        SSL_OP_IGNORE_UNEXPECTED_EOF);
        SSL_CTX_set_num_tickets(ctx, 0);
        SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
        SSL_CTX_set_mode(ctx,
                SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
                        SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
        SSL_CTX_set_alpn_select_cb(ctx, choose_alpn, nullptr);
        if (config->min_version && SSL_CTX_set_min_proto_version(ctx, config->min_version) != 1)
                return openssl_error(e, -EINVAL, "minimum TLS version");
        if (config->ciphers && SSL_CTX_set_cipher_list(ctx, config->ciphers) != 1)
                return openssl_error(e, -EINVAL, "TLS cipher suites");
        if (config->groups && SSL_CTX_set1_groups_list(ctx, config->groups) != 1)
                return openssl_error(e, -EINVAL, "TLS curve preferences");
        return 0;
}

static void buf_wipe(struct buf *b)
{
        if (b->p)
                OPENSSL_cleanse(b->p, b->cap);
        buf_fini(b);
}

int tlsctx_new(SSL_CTX **ret, const struct tlsctx_config *config, struct err *e)
{
        CLEANUP(buf_wipe) struct buf cert = {}, key = {};
        CLEANUP(ctx_freep) SSL_CTX *ctx = nullptr;
        bool has_files = tlsctx_config_has_files(config);
        int r = 0;

        if (has_files) {
                r = read_pem(&cert, config->cert_file, e);
                if (r == 0)
                        r = read_pem(&key, config->key_file, e);
        } else if (!config->cert_pem || !config->key_pem) {
                r = err_set(e, -EINVAL, "no certificate given");
        }
        if (r < 0)
                return r;
        ctx = SSL_CTX_new(TLS_server_method());
        if (!ctx)
                return openssl_error(e, -EINVAL, "TLS");
        r = configure_context(ctx, config, e);
        if (r == 0)
                r = use_chain(ctx, has_files ? buf_str(&cert) : config->cert_pem, e);
        if (r == 0)
                r = use_key(ctx, has_files ? buf_str(&key) : config->key_pem, e);
        if (r < 0)
                return r;
        *ret = TAKE(ctx);
        return 0;
}

static int64_t asn1_to_unix_time(const ASN1_TIME *at)
{
        struct tm tm;

        return at && ASN1_TIME_to_tm(at, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

void tlsctx_validity(SSL_CTX *ctx, int64_t *ret_not_before, int64_t *ret_not_after)
{
        const X509 *x = SSL_CTX_get0_certificate(ctx);

        *ret_not_before = x ? asn1_to_unix_time(X509_get0_notBefore(x)) : 0;
        *ret_not_after = x ? asn1_to_unix_time(X509_get0_notAfter(x)) : 0;
}

static bool add_extension(X509 *x, int nid, const char *value)
{
        X509_EXTENSION *ext = X509V3_EXT_conf_nid(nullptr, nullptr, nid, value);
        bool ok = ext && X509_add_ext(x, ext, -1) == 1;

        X509_EXTENSION_free(ext);
        return ok;
}

static bool set_subject_and_issuer(X509 *x)
{
        static const unsigned char cn[] = "localhost";
        X509_NAME *name = X509_NAME_new();
        bool ok = name && X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, cn, -1, -1, 0) == 1 &&
                X509_set_subject_name(x, name) == 1 && X509_set_issuer_name(x, name) == 1;

        X509_NAME_free(name);
        return ok;
}

static bool fill_self_signed(X509 *x, EVP_PKEY *key)
{
        uint64_t serial;

        if (RAND_bytes((unsigned char *)&serial, sizeof(serial)) != 1)
                return false;
        return X509_set_version(x, X509_VERSION_3) == 1 &&
                ASN1_INTEGER_set_uint64(X509_get_serialNumber(x), serial >> 1 | 1) == 1 &&
                X509_gmtime_adj(X509_getm_notBefore(x), -3600) &&
                X509_time_adj_ex(X509_getm_notAfter(x), 3650, 0, nullptr) && set_subject_and_issuer(x) &&
                X509_set_pubkey(x, key) == 1 &&
                add_extension(x, NID_subject_alt_name, "DNS:localhost,IP:127.0.0.1,IP:::1") &&
                add_extension(x, NID_basic_constraints, "critical,CA:TRUE") &&
                add_extension(x, NID_ext_key_usage, "serverAuth") && X509_sign(x, key, EVP_sha256()) > 0;
}

static char *bio_text(BIO *bio)
{
        char *p;
        long n = BIO_get_mem_data(bio, &p);

        return xstrndup(p, (size_t)n);
}

int tlsctx_self_signed(char **ret_cert, char **ret_key)
{
        CLEANUP(pkey_freep) EVP_PKEY *key = EVP_EC_gen("P-256");
        CLEANUP(x509_freep) X509 *x = X509_new();
        CLEANUP(bio_freep) BIO *cert_bio = BIO_new(BIO_s_mem()), *key_bio = BIO_new(BIO_s_secmem());

        if (!key || !x || !cert_bio || !key_bio || !fill_self_signed(x, key) ||
                PEM_write_bio_X509(cert_bio, x) != 1 ||
                PEM_write_bio_PrivateKey(key_bio, key, nullptr, nullptr, 0, nullptr, nullptr) != 1) {
                ERR_clear_error();
                return -EIO;
        }
        *ret_cert = bio_text(cert_bio);
        *ret_key = bio_text(key_bio);
        return 0;
}
