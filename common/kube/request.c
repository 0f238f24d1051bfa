/* SPDX-License-Identifier: Apache-2.0 */
/* One request: turns a kube_call into curl options, collects the response, and maps curl's result to an error
 * code. client.c decides when a request starts and ends, and calls on_done. Of the callbacks in a kube_call,
 * this file invokes only on_data. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/kube/internal.h"

/* Any other result than the number of bytes received makes curl abort the transfer. */
#define ABORT_TRANSFER(len) ((len) + 1)
constexpr int RETRY_AFTER_MAX_S = 6 * 3600; /* Newer versions of libcurl apply this limit themselves. */

struct kube_request *kube_request_new(struct kube *k, const struct kube_call *call)
{
        const char *type = call->content_type ? call->content_type : "application/json";
        size_t method = strlen(call->method) + 1, path = strlen(call->path) + 1, content = strlen(type) + 1;
        struct kube_request *r = xcalloc(1, sizeof(*r) + method + path + content + call->body_len);
        char *at;

        r->k = k;
        r->call = *call;
        r->deadline_ms = UINT64_MAX;
        at = (char *)(r + 1);
        r->call.method = memcpy(at, call->method, method);
        r->call.path = memcpy(at + method, call->path, path);
        r->call.content_type = memcpy(at + method + path, type, content);
        if (call->body)
                r->call.body = memcpy(at + method + path + content, call->body, call->body_len);
        return r;
}

static void free_handle(struct kube_request *r)
{
        if (r->easy)
                curl_easy_cleanup(r->easy);
        curl_slist_free_all(r->headers);
        curl_slist_free_all(r->connect_to);
        r->easy = nullptr;
        r->headers = r->connect_to = nullptr;
}

struct kube_request *kube_request_free(struct kube_request *r)
{
        if (!r)
                return nullptr;
        free_handle(r);
        buf_fini(&r->body);
        free(r);
        return nullptr;
}

/* ---- receiving ---- */

int kube_http_status(CURL *easy)
{
        long status = 0;

        (void)curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status); /* On failure, status stays 0. */
        return (int)status;
}

/* Passes stream bytes to the caller's on_data. Returns false if curl must abort the transfer. */
static bool deliver_stream_data(struct kube_request *r, const char *bytes, size_t len)
{
        int code = r->call.on_data(r->call.ctx, bytes, len);

        if (code != 0)
                r->abort_code = code;
        return code == 0 && !r->cancelled;
}

size_t kube_request_receive_header(struct kube_request *r, const char *bytes, size_t len)
{
        int status = kube_http_status(r->easy);

        if (r->cancelled)
                return ABORT_TRANSFER(len);
        /* Wait for the blank line that ends the headers of the final response. Interim responses (RFC 9110
         * section 15.2) and trailers also end with a blank line and are ignored. */
        if (len == 0 || (bytes[0] != '\r' && bytes[0] != '\n') || status < 200 || r->headers_received)
                return len;
        r->headers_received = true;
        if (!r->call.stream || !kube_status_is_2xx(status))
                return len;
        r->deadline_ms = UINT64_MAX;
        return deliver_stream_data(r, "", 0) ? len : ABORT_TRANSFER(len);
}

size_t kube_request_receive_body(struct kube_request *r, const char *bytes, size_t len)
{
        size_t room;
        bool is_success = kube_status_is_2xx(kube_http_status(r->easy)), is_too_big;

        if (r->cancelled)
                return ABORT_TRANSFER(len);
        if (r->call.stream && is_success)
                return len == 0 || deliver_stream_data(r, bytes, len) ? len : ABORT_TRANSFER(len);
        room = r->body.max - r->body.len;
        is_too_big = len > room && is_success && r->call.head_bytes == 0;
        if (is_too_big) {
                r->too_big = true;
                return ABORT_TRANSFER(len);
        }
        /* Of any other oversized body only the beginning matters. */
        buf_add(&r->body, bytes, MIN(len, room));
        return len;
}

/* ---- curl handle setup ---- */

static void append_line(struct curl_slist **list, const char *line)
{
        *list = curl_slist_append(*list, line);
        if (!*list)
                alloc_failed();
}

static void add_header(struct kube_request *r, const char *name, const char *value)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_adds(&b, name);
        buf_adds(&b, value);
        append_line(&r->headers, b.p);
}

/* Adds newline-separated headers, as found in kube_conf.impersonate_headers. */
static void add_header_lines(struct kube_request *r, const char *lines)
{
        CLEANUP(freep) char *copy = xstrdup(lines);
        char *rest = copy, *line;

        while ((line = strsep(&rest, "\n")))
                append_line(&r->headers, line);
}

static bool build_headers(struct kube_request *r, const struct kube_transport *t)
{
        const char *token = creds_text(t->creds, CREDS_TOKEN);

        /* Accept-Encoding is not sent: on a cluster network, the memory needed for decompression outweighs
         * the transfer time saved. */
        add_header(r, "Accept: ", "application/json");
        add_header(r, "Expect:", "");
        if (r->call.body)
                add_header(r, "Content-Type: ", r->call.content_type);
        if (t->host_header)
                append_line(&r->headers, t->host_header);
        if (token)
                add_header(r, "Authorization: Bearer ", token);
        if (t->conf->impersonate_headers)
                add_header_lines(r, t->conf->impersonate_headers);
        return curl_easy_setopt(r->easy, CURLOPT_HTTPHEADER, r->headers) == CURLE_OK;
}

static bool build_target(struct kube_request *r, const struct kube_transport *t)
{
        struct buf url = {};
        bool ok;

        buf_adds(&url, t->base_url);
        buf_adds(&url, r->call.path);
        ok = curl_easy_setopt(r->easy, CURLOPT_URL, url.p) == CURLE_OK;
        buf_fini(&url);
        if (ok && r->call.body)
                ok = curl_easy_setopt(r->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)r->call.body_len) ==
                                CURLE_OK &&
                        curl_easy_setopt(r->easy, CURLOPT_POSTFIELDS, r->call.body) == CURLE_OK;
        else if (ok)
                ok = curl_easy_setopt(r->easy, CURLOPT_HTTPGET, 1L) == CURLE_OK;
        return ok && curl_easy_setopt(r->easy, CURLOPT_CUSTOMREQUEST, r->call.method) == CURLE_OK &&
                curl_easy_setopt(r->easy, CURLOPT_ERRORBUFFER, r->error) == CURLE_OK &&
                curl_easy_setopt(r->easy, CURLOPT_PRIVATE, r) == CURLE_OK &&
                curl_easy_setopt(r->easy, CURLOPT_HEADERDATA, r) == CURLE_OK &&
                curl_easy_setopt(r->easy, CURLOPT_WRITEDATA, r) == CURLE_OK;
}

static bool build_connect_to(struct kube_request *r, const struct kube_transport *t)
{
        char to[sizeof(t->fallback_addr) + 2];

        r->used_fallback = t->fallback_addr[0] != '\0';
        if (!r->used_fallback)
                return curl_easy_setopt(r->easy, CURLOPT_CONNECT_TO, t->connect_to) == CURLE_OK;
        /* CURLOPT_CONNECT_TO takes "host:port:address:port". The empty first two fields match any host and
         * port. */
        (void)snprintf(to, sizeof(to), "::%s", t->fallback_addr);
        append_line(&r->connect_to, to);
        return curl_easy_setopt(r->easy, CURLOPT_CONNECT_TO, r->connect_to) == CURLE_OK;
}

/* Clears every option that points into the finished request. Returns false on failure. */
static bool clear_request_options(CURL *h)
{
        void *const none = nullptr; /* The type checks in curl.h do not know nullptr_t. */

        return curl_easy_setopt(h, CURLOPT_HTTPHEADER, none) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_CONNECT_TO, none) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_POSTFIELDS, none) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)-1) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_ERRORBUFFER, none) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_PRIVATE, none) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_HEADERDATA, none) == CURLE_OK &&
                curl_easy_setopt(h, CURLOPT_WRITEDATA, none) == CURLE_OK;
}

/* Caches the handle for reuse. Only call this after a successful transfer, because a failed transfer may
 * leave state in the handle. */
static void recycle_handle(struct kube_request *r)
{
        struct kube_transport *t = r->transport;

        if (r->handle_gen == t->creds_gen && t->n_idle < KUBE_TRANSPORT_IDLE_MAX &&
                clear_request_options(r->easy))
                t->idle[t->n_idle++] = TAKE(r->easy);
}

int kube_request_prepare(struct kube_request *r, struct kube_transport *t)
{
        free_handle(r);
        buf_reset(&r->body);
        r->body.max = r->call.head_bytes > 0 ? r->call.head_bytes : t->max_response;
        r->headers_received = r->too_big = false;
        r->status = r->code = r->abort_code = 0;
        r->retry_after_s = 0;
        r->error[0] = '\0';
        r->transport = t;
        r->handle_gen = t->creds_gen;
        r->easy = t->n_idle > 0 ? t->idle[--t->n_idle] : kube_transport_new_handle(t);
        if (!r->easy)
                return -EIO;
        if (build_target(r, t) && build_connect_to(r, t) && build_headers(r, t))
                return 0;
        free_handle(r);
        return -EIO;
}

/* ---- response ---- */

static int error_from_curl(CURLcode code, CURL *easy)
{
        long os_errno = 0;

        switch (code) {
        case CURLE_OK: return 0;
        case CURLE_OPERATION_TIMEDOUT: return -ETIMEDOUT;
        case CURLE_COULDNT_RESOLVE_HOST:
        case CURLE_COULDNT_RESOLVE_PROXY: return -EHOSTUNREACH;
        case CURLE_COULDNT_CONNECT:
                /* On failure, os_errno stays 0. */
                (void)curl_easy_getinfo(easy, CURLINFO_OS_ERRNO, &os_errno);
                return os_errno > 0 && os_errno < 2000 ? -(int)os_errno : -ECONNREFUSED;
        case CURLE_GOT_NOTHING:
        case CURLE_SEND_ERROR:
        case CURLE_RECV_ERROR:
        case CURLE_PARTIAL_FILE:
        case CURLE_HTTP2:
        case CURLE_HTTP2_STREAM: return -ECONNRESET;
        case CURLE_SSL_CONNECT_ERROR:
        case CURLE_PEER_FAILED_VERIFICATION:
        case CURLE_SSL_CERTPROBLEM:
        case CURLE_SSL_CACERT_BADFILE:
        case CURLE_SSL_ISSUER_ERROR:
        case CURLE_UNSUPPORTED_PROTOCOL:
        case CURLE_WEIRD_SERVER_REPLY: return -EPROTO;
        default:
                /* CURLE_OUT_OF_MEMORY must not end the process, because libcurl also reports it for a
                 * response header that is too long. */
                return -EIO;
        }
}

/* Names the proxy, if there is one, at the end of r->error. Shortens the error if both do not fit. */
static void add_proxy_note(struct kube_request *r)
{
        const char *note = r->transport ? r->transport->proxy_note : "";
        size_t size = strlen(note) + 1;

        memcpy(r->error + strnlen(r->error, sizeof(r->error) - size), note, size);
}

/* Sets r->error to the message of the meta/v1 Status in the body, or to the bare HTTP status if there is no
 * message. */
static void read_error_message(struct kube_request *r)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const char *message = "";

        if (r->body.len > 0 && json_parse(&tree, r->body.p, r->body.len) == 0)
                message = json_str_at(tree, "message", "");
        if (message[0] != '\0') {
                (void)snprintf(r->error, sizeof(r->error), "%.*s", (int)sizeof(r->error) - 1, message);
                return;
        }
        (void)snprintf(r->error, sizeof(r->error), "HTTP status %d", r->status);
        add_proxy_note(r);
}

/* Newer versions of libcurl, such as 8.18, report an unusable key with a code that has other causes too. */
static CURLcode normalize_code(const struct kube_request *r, CURLcode code)
{
        const bool is_bad_key = code == CURLE_BAD_FUNCTION_ARGUMENT && strstr(r->error, "private key");

        return is_bad_key ? CURLE_SSL_CERTPROBLEM : code;
}

void kube_request_finish(struct kube_request *r, CURLcode code)
{
        curl_off_t after = 0;

        code = normalize_code(r, code);
        r->status = kube_http_status(r->easy);
        r->code = error_from_curl(code, r->easy);
        if (curl_easy_getinfo(r->easy, CURLINFO_RETRY_AFTER, &after) == CURLE_OK && after > 0)
                r->retry_after_s = (unsigned)MIN(after, (curl_off_t)RETRY_AFTER_MAX_S);
        if (r->abort_code != 0)
                kube_request_fail(r, r->abort_code, err_name(r->abort_code));
        else if (r->too_big)
                kube_request_fail(r, ERR_TOO_BIG, "the response is too large");
        else if (r->code == 0 && !kube_status_is_2xx(r->status))
                read_error_message(r);
        else if (r->code == 0)
                r->error[0] = '\0';
        else if (code == CURLE_SSL_CERTPROBLEM)
                (void)snprintf(r->error, sizeof(r->error), "%s",
                        "the client certificate and its key cannot be used: they must be a matching, unencrypted PEM pair");
        else if (r->error[0] == '\0')
                (void)snprintf(r->error, sizeof(r->error), "%s", curl_easy_strerror(code));
        if (r->easy && code != CURLE_OK) /* kube_request_fail() has not cleared r->easy, so curl failed. */
                add_proxy_note(r);
        if (r->easy && code == CURLE_OK)
                recycle_handle(r);
        free_handle(r);
}

void kube_request_fail(struct kube_request *r, int code, const char *message)
{
        free_handle(r);
        r->code = code;
        if (message != r->error)
                (void)snprintf(r->error, sizeof(r->error), "%s", message);
        if (code == -ETIMEDOUT)
                add_proxy_note(r);
}

struct kube_response kube_request_response(const struct kube_request *r)
{
        bool answered = r->code == 0;

        return (struct kube_response){ .code = r->code,
                .status = answered ? r->status : 0,
                .body = answered ? buf_str(&r->body) : "",
                .len = answered ? r->body.len : 0,
                .retry_after_s = answered ? r->retry_after_s : 0,
                .error = r->error };
}
