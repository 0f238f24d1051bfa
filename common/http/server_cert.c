/* SPDX-License-Identifier: Apache-2.0 */
/* Manages the certificate that an HTTP server uses: loads the first one, installs replacements, and reports
 * the certificate's state in logs and metrics. */
#include "common/http/internal.h"

#include <errno.h>
#include <string.h>
#include <time.h>

enum http_server_cert_state http_server_cert_state(const struct http_server *s, struct buf *reason)
{
        const char *name = s->name ? s->name : "TLS";
        int64_t now = (int64_t)time(nullptr);

        if (!s->tls_config)
                return HTTP_SERVER_CERT_GOOD;
        if (!s->tls) {
                buf_addf(reason, "%s certificate: %s", name, s->tls_error.p);
                return HTTP_SERVER_CERT_NONE;
        }
        if (now > s->not_after || now < s->not_before) {
                buf_addf(reason, "%s certificate: %s", name,
                        now > s->not_after ? "it has expired"
                                           : "it is not valid yet; check the system clock");
                return HTTP_SERVER_CERT_EXPIRED;
        }
        if (s->tls_error.len > 0) {
                buf_addf(reason,
                        "%s certificate: the files contain a new certificate that cannot be used: %s", name,
                        s->tls_error.p);
                return HTTP_SERVER_CERT_STALE;
        }
        return HTTP_SERVER_CERT_GOOD;
}

void http_server_report_cert_state(struct http_server *s)
{
        CLEANUP(buf_fini) struct buf reason = {};
        enum http_server_cert_state state = http_server_cert_state(s, &reason);

        series_set(s->m_expiry, s->tls ? (double)s->not_after : 0);
        series_set(s->m_good, state == HTTP_SERVER_CERT_GOOD);
        if (state == HTTP_SERVER_CERT_EXPIRED && !s->logged_expired)
                log_warn("the certificate in use is not valid", F_STR("error", buf_str(&reason)));
        s->logged_expired = state == HTTP_SERVER_CERT_EXPIRED;
}

void http_server_install_tls(struct http_server *s, SSL_CTX *tls, const struct tlsctx_stamp *stamp)
{
        SSL_CTX_free(s->tls);
        s->tls = tls;
        s->stamp = *stamp;
        buf_reset(&s->tls_error);
        s->logged_expired = false;
        tlsctx_validity(tls, &s->not_before, &s->not_after);
        series_add(s->m_reads, 1);
        http_server_report_cert_state(s);
}

int http_server_load_tls(struct http_server *s, const struct http_server_tls *tls, struct err *e)
{
        struct err reason = { .whole = &s->tls_error };
        SSL_CTX *ctx;
        int r;

        s->tls_config = tlsctx_config_new(tls);
        tlsctx_config_stamp(s->tls_config, &s->stamp);
        r = tlsctx_new(&ctx, s->tls_config, &reason);
        if (r == 0) {
                http_server_install_tls(s, ctx, &s->stamp);
                return 0;
        }
        if (!tlsctx_config_has_files(s->tls_config) || r == -EINVAL)
                return err_set(e, r, "%s", err_message(&reason));
        /* Missing or invalid files are not fatal. The files may appear or be fixed later, and a speaker must
         * be able to announce in the meantime. */
        if (r == -ENOENT)
                log_warn("the certificate files do not exist yet; rejecting connections until they do",
                        F_STR("listener", s->name ? s->name : ""), F_STR("error", err_message(&reason)));
        else
                log_warn("the certificate is invalid; rejecting connections until it is replaced",
                        F_STR("listener", s->name ? s->name : ""), F_STR("error", err_message(&reason)));
        if (r != -ENOENT)
                series_add(s->m_read_errors, 1);
        /* Set the stamp (the files' inode, size and modification time) to a value that matches neither
         * existing nor missing files, so that every periodic check tries to load the files and updates the
         * error message. */
        memset(&s->stamp, 0xff, sizeof(s->stamp));
        http_server_report_cert_state(s);
        return 0;
}
