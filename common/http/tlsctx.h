/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* tlsctx - creates OpenSSL server contexts from a struct http_server_tls.
 *
 * A context is never modified. A new certificate gets a new context, and established connections keep their
 * old context, which OpenSSL reference-counts. One worker thread may read a struct tlsctx_config while the
 * owning thread keeps using it. */
#include <openssl/ssl.h>

#include "common/http/server.h"

/* An immutable, reference-counted copy of a struct http_server_tls. Only the owning thread may change the
 * reference count. */
struct tlsctx_config;

struct tlsctx_config *tlsctx_config_new(const struct http_server_tls *tls);
struct tlsctx_config *tlsctx_config_ref(struct tlsctx_config *config);
/* Accepts nullptr. Always returns nullptr. */
struct tlsctx_config *tlsctx_config_unref(struct tlsctx_config *config);
bool tlsctx_config_has_files(const struct tlsctx_config *config);

/* The inode, size and modification time of the certificate and key files, used to detect changes. All zero if
 * either file is missing. */
struct tlsctx_stamp {
        uint64_t field[8];
};
void tlsctx_config_stamp(const struct tlsctx_config *config, struct tlsctx_stamp *ret);

/* Creates a context, reading the certificate and key files if @config has files. Returns 0, -ENOENT (a file
 * is missing), ERR_MALFORMED, ERR_CONFLICT (the key does not match the certificate), ERR_TOO_BIG, -EINVAL (no
 * certificate is given, or OpenSSL rejects a setting), or the -errno of a failed read. */
int tlsctx_new(SSL_CTX **ret, const struct tlsctx_config *config, struct err *e) MUST_CHECK;

/* Returns the validity period of the certificate in @ctx as Unix times. A time that is not available is 0. */
void tlsctx_validity(SSL_CTX *ctx, int64_t *ret_not_before, int64_t *ret_not_after);

/* Generates a P-256 key and a self-signed certificate for localhost, 127.0.0.1 and ::1, valid for ten years,
 * both as PEM. Intended for endpoints whose clients cannot verify a host name. Returns 0, or -EIO if OpenSSL
 * fails. */
int tlsctx_self_signed(char **ret_cert, char **ret_key) MUST_CHECK;
