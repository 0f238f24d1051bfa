/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the handling of certificates and keys that third parties put into the webhook's Secret or into
 * --cert-dir. The input is PEM text or a DER certificate. The target checks that:
 * - the certificate is unchanged after it is written to a Secret's JSON and decoded again;
 * - the fields of cert_validate()'s result agree (for example, a usable certificate has not expired);
 * - OpenSSL's error queue is left empty;
 * - the validity period can be read from any certificate that the server accepts. */
#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "common/http/tlsctx.h"
#include "controller/webhook/cert_objects.h"
#include "test/fuzz/require.h"

constexpr int NOW = 1800000000;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static char *input_to_pem(const uint8_t *data, size_t size)
{
        struct buf b = {};
        unsigned char line[65];

        if (size == 0 || data[0] != 0x30) {
                /* The input does not start an ASN.1 SEQUENCE, so treat it as PEM text. */
                buf_add(&b, data, strnlen((const char *)data, size));
                return buf_take(&b);
        }
        buf_adds(&b, "-----BEGIN CERTIFICATE-----\n");
        for (size_t at = 0; at < size; at += 48) {
                buf_add(&b, line, (size_t)EVP_EncodeBlock(line, data + at, (int)MIN(size - at, (size_t)48)));
                buf_addc(&b, '\n');
        }
        buf_adds(&b, "-----END CERTIFICATE-----\n");
        return buf_take(&b);
}

static void check_validation(const struct cert_set *s)
{
        const struct cert_params params = {
                .dns = "a.b.svc", .alt_dns = "c.b.svc", .now_s = NOW, .lifetime_s = 86400
        };
        struct cert_result result;

        cert_validate(&result, s, &params);
        require((result.renewal == CERT_RENEW_NONE) == (result.reason[0] == '\0'));
        require(result.renewal != CERT_RENEW_NONE ||
                (result.is_usable && result.renew_at_s > NOW && result.renew_at_s < result.not_after_s));
        require(!result.is_usable || result.not_after_s > NOW);
        require(!result.is_usable || cert_is_trusted(s->ca_crt, s->tls_crt, NOW));
        require(ERR_peek_error() == 0);
}

static void check_secret_round_trip(const struct cert_set *s)
{
        CLEANUP(object_freep) struct object *o = nullptr;
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct buf body = {};
        struct cert_set back;

        cert_objects_secret_body(&body, "ns", "name", nullptr, s);
        require(json_parse(&json, buf_str(&body), body.len) == 0 &&
                cert_objects_secret_decode(&o, json) == 0);
        back = cert_objects_secret_certs(o);
        require(back.tls_crt ? strcmp(back.tls_crt, s->tls_crt) == 0 : *s->tls_crt == '\0');
        buf_fini(&body);
}

static void check_tls_context(const char *pem)
{
        const struct http_server_tls tls = { .cert_pem = pem, .key_pem = pem };
        struct tlsctx_config *config = tlsctx_config_new(&tls);
        int64_t begin_s, end_s;
        SSL_CTX *ctx = nullptr;
        struct err e = {};

        if (tlsctx_new(&ctx, config, &e) == 0)
                tlsctx_validity(ctx, &begin_s, &end_s);
        else
                require(!ctx && e.text[0] != '\0');
        require(ERR_peek_error() == 0);
        SSL_CTX_free(ctx);
        tlsctx_config_unref(config);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        char *pem = size < 16384 ? input_to_pem(data, size) : nullptr;

        if (pem) {
                const struct cert_set s = { pem, pem, pem, pem };

                check_validation(&s);
                check_secret_round_trip(&s);
                check_tls_context(pem);
        }
        free(pem);
        return 0;
}
