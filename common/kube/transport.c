/* SPDX-License-Identifier: Apache-2.0 */
/* The connection settings that all requests of a client share (server URL, proxy, TLS), and the curl handles
 * that are configured with them. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/kube/internal.h"

/* ---- server address and lifecycle ---- */

/* Returns a part of @u, or nullptr if @u does not have it. Free the result with free(). */
static char *url_part(CURLU *u, CURLUPart part, unsigned flags)
{
        char *text = nullptr, *copy;

        if (curl_url_get(u, part, &text, flags) != CURLUE_OK)
                return nullptr;
        copy = xstrdup(text);
        curl_free(text);
        return copy;
}

/* Implements tls-server-name of the kubeconfig: curl connects to the server's real host, while the URL, SNI
 * and certificate verification use that name. */
static int set_tls_server_name(struct kube_transport *t, CURLU *u, const char *port, struct err *e)
{
        CLEANUP(buf_fini) struct buf to = {}, host_header = {};
        const char *name = t->conf->tls_server_name;

        if (curl_url_set(u, CURLUPART_HOST, name, 0) == CURLUE_OK)
                t->base_url = url_part(u, CURLUPART_URL, 0);
        if (!t->base_url)
                return err_set(e, -EINVAL, "tls-server-name \"%.100s\" is not a valid host name", name);
        buf_addf(&to, "%s:%s:%s", name, port, t->host);
        t->connect_to = curl_slist_append(nullptr, buf_str(&to));
        if (!t->connect_to)
                alloc_failed();
        buf_addf(&host_header, "Host: %s", t->host);
        t->host_header = buf_take(&host_header);
        return 0;
}

static int set_proxy(struct kube_transport *t, const char *host, const char *port, struct err *e)
{
        const struct proxy_query q = { .host = host,
                .port = port,
                .is_tls = t->is_tls,
                .proxy_url = t->conf->proxy_url,
                .env = environ };
        int r = proxy_select(&t->proxy, &q, e);

        if (r < 0 || !t->proxy.source)
                return r;
        (void)snprintf(t->proxy_note, sizeof(t->proxy_note), " (via proxy %.90s from %.11s)", t->proxy.url,
                t->proxy.source);
        if (t->proxy.userinfo)
                t->proxy_userinfo = xstrndup(t->proxy.userinfo, t->proxy.userinfo_len);
        return 0;
}

/* Sets the host, the proxy and the base URL. @u is an empty URL handle. */
static int set_server(struct kube_transport *t, CURLU *u, struct err *e)
{
        CLEANUP(freep) char *host = nullptr, *port = nullptr;
        struct buf both = {};
        int r;

        if (curl_url_set(u, CURLUPART_URL, t->conf->server, 0) == CURLUE_OK) {
                host = url_part(u, CURLUPART_HOST, 0);
                port = url_part(u, CURLUPART_PORT, CURLU_DEFAULT_PORT);
        }
        if (!host || !port)
                return err_set(e, -EINVAL, "server \"%s\" is not a valid URL", t->conf->server);
        buf_addf(&both, "%s:%s", host, port);
        t->host = buf_take(&both);
        r = set_proxy(t, host, port, e);
        if (r < 0)
                return r;
        if (t->conf->tls_server_name)
                return set_tls_server_name(t, u, port, e);
        t->base_url = xstrdup(t->conf->server);
        return 0;
}

/* As in Go, an unreadable $SSL_CERT_FILE is ignored, and only $SSL_CERT_DIR replaces the system's directory of certificates. */
static void set_system_cas(struct kube_transport *t)
{
        const char *file = getenv("SSL_CERT_FILE"), *dirs = getenv("SSL_CERT_DIR");
        const bool has_file = file && access(file, R_OK) == 0, has_dirs = dirs && dirs[0] != '\0';

        t->system_ca_file = has_file ? file : nullptr;
        t->system_ca_dirs = has_dirs ? dirs : nullptr;
}

int kube_transport_init(struct kube_transport *ret, const struct kube_conf *conf, const struct creds *creds,
        const struct kube_limits *limits, struct err *e)
{
        struct kube_transport t = { .conf = conf,
                .creds = creds,
                .connect_ms = limits->connect_ms,
                .max_response = limits->max_response };
        struct buf agent = {};
        CURLU *u = curl_url();
        int r;

        if (!u)
                alloc_failed();
        t.is_tls = strncmp(conf->server, "https:", 6) == 0;
        r = set_server(&t, u, e);
        curl_url_cleanup(u);
        if (r < 0) {
                kube_transport_fini(&t);
                return r;
        }
        for (size_t len = strlen(t.base_url); len > 0 && t.base_url[len - 1] == '/'; len--)
                t.base_url[len - 1] = '\0';
        set_system_cas(&t);
        buf_addf(&agent, "%s/%s (linux)", program_invocation_short_name, VERSION);
        t.user_agent = buf_take(&agent);
        *ret = t;
        return 0;
}

static void trim_idle_to(struct kube_transport *t, size_t n)
{
        while (t->n_idle > n)
                curl_easy_cleanup(t->idle[--t->n_idle]);
}

void kube_transport_trim_idle(struct kube_transport *t)
{
        trim_idle_to(t, 1);
}

void kube_transport_invalidate_handles(struct kube_transport *t)
{
        trim_idle_to(t, 0);
        t->creds_gen++;
}

void kube_transport_fini(struct kube_transport *t)
{
        kube_transport_invalidate_handles(t);
        free(t->base_url);
        curl_slist_free_all(t->connect_to);
        free(t->host);
        free(t->host_header);
        free(t->user_agent);
        free(t->proxy_userinfo);
        *t = (struct kube_transport){};
}

/* ---- new curl handles ---- */

static bool set_blob(CURL *easy, CURLoption option, const char *text)
{
        struct curl_blob blob = { .flags = CURL_BLOB_COPY };

        if (!text)
                return true;
        /* Drops const. The field is not const, but curl only copies the data. */
        memcpy(&blob.data, &text, sizeof(text));
        blob.len = strlen(text);
        return curl_easy_setopt(easy, option, &blob) == CURLE_OK;
}

static bool set_ca_dirs(CURL *easy, const char *dirs)
{
        return curl_easy_setopt(easy, CURLOPT_CAPATH, dirs) == CURLE_OK &&
                curl_easy_setopt(easy, CURLOPT_PROXY_CAPATH, dirs) == CURLE_OK;
}

/* Sets the CAs that the server and an https:// proxy are verified with. client-go uses the same for both.
 *
 * If the configuration names a CA, only that CA is trusted. A blob replaces libcurl's default file of CAs,
 * but not its default directory. That becomes a path without certificates, because nullptr restores the
 * default in newer versions of libcurl.
 *
 * Otherwise only what the environment names is set. Some builds of libcurl, such as that of Nix, use
 * OpenSSL's CAs, but only if neither a file nor a directory is set. */
static bool build_trust(CURL *easy, const struct kube_transport *t)
{
        const char *ca = creds_text(t->creds, CREDS_CA);

        if (ca)
                return set_blob(easy, CURLOPT_CAINFO_BLOB, ca) &&
                        set_blob(easy, CURLOPT_PROXY_CAINFO_BLOB, ca) && set_ca_dirs(easy, "/dev/null");
        if (t->system_ca_file &&
                (curl_easy_setopt(easy, CURLOPT_CAINFO, t->system_ca_file) != CURLE_OK ||
                        curl_easy_setopt(easy, CURLOPT_PROXY_CAINFO, t->system_ca_file) != CURLE_OK))
                return false;
        return !t->system_ca_dirs || set_ca_dirs(easy, t->system_ca_dirs);
}

static bool build_tls(CURL *easy, const struct kube_transport *t)
{
        long verify = t->conf->insecure ? 0 : 1;

        return build_trust(easy, t) &&
                set_blob(easy, CURLOPT_SSLCERT_BLOB, creds_text(t->creds, CREDS_CERT)) &&
                set_blob(easy, CURLOPT_SSLKEY_BLOB, creds_text(t->creds, CREDS_KEY)) &&
                /* Set an empty password, because curl dereferences nullptr if the key is encrypted and no
                 * password is set. */
                curl_easy_setopt(easy, CURLOPT_KEYPASSWD, "") == CURLE_OK &&
                curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, verify) == CURLE_OK &&
                curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, 2 * verify) == CURLE_OK &&
                curl_easy_setopt(easy, CURLOPT_PROXY_SSL_VERIFYPEER, verify) == CURLE_OK &&
                curl_easy_setopt(easy, CURLOPT_PROXY_SSL_VERIFYHOST, 2 * verify) == CURLE_OK &&
                curl_easy_setopt(easy, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) == CURLE_OK;
}

/* QUICK_EXIT abandons a hanging resolver thread instead of joining the thread on the event loop. */
static bool build_versioned_options(CURL *h)
{
#if CURL_AT_LEAST_VERSION(7, 87, 0)
        if (curl_easy_setopt(h, CURLOPT_QUICK_EXIT, 1L) != CURLE_OK)
                return false;
        return curl_easy_setopt(h, CURLOPT_PROTOCOLS_STR, "http,https") == CURLE_OK;
#else
        return curl_easy_setopt(h, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS)) == CURLE_OK;
#endif
}

/* Sets the options that are the same for every request.
 * - PIPEWAIT makes a transfer wait for a connection that is being established, so that all transfers share
 *   one HTTP/2 connection. The option is off without TLS, because sharing is then impossible and curl would
 *   only learn that from the first response.
 * - As in Go, a SOCKS5 proxy is not offered GSS-API, which only some builds of libcurl have.
 * - Buffers are small, because responses are streamed. */
static bool build_transport(CURL *h, const struct kube_transport *t)
{
        bool ok = curl_easy_setopt(h, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_2TLS) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_PIPEWAIT, t->is_tls ? 1L : 0L) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_UPLOAD_BUFFERSIZE, 16384L) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_CONNECTTIMEOUT_MS, (long)t->connect_ms) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_USERAGENT, t->user_agent) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_PATH_AS_IS, 1L) == CURLE_OK && build_versioned_options(h);

        /* PROXY and NOPROXY are set even if empty, because curl would otherwise read the environment. */
        return ok && curl_easy_setopt(h, CURLOPT_PROXY, t->proxy.url) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_NOPROXY, "") == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_SOCKS5_AUTH, (long)CURLAUTH_BASIC) == CURLE_OK &&
                (!t->proxy_userinfo ||
                        curl_easy_setopt(h, CURLOPT_PROXYUSERPWD, t->proxy_userinfo) == CURLE_OK);
}

CURL *kube_transport_new_handle(const struct kube_transport *t)
{
        CURL *h = curl_easy_init();

        if (h && build_transport(h, t) && build_tls(h, t))
                return h;
        curl_easy_cleanup(h); /* Accepts nullptr. */
        return nullptr;
}
