/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - declarations shared by the files that implement kube.h.
 *
 * Layers of the client; each file calls only files below it:
 * - client.c: request queue, timeouts, liveness and shutdown
 * - request.c: one request and its response
 * - transport.c: connection settings and curl handles
 * - response.c, curl_uv.c, creds.c
 *
 * The informer, the event recorder and the other users of the client in this folder need only kube.h. */
#include <curl/curl.h>
#include <sys/queue.h>

#include "common/base/buf.h"
#include "common/kube/config/proxy.h"
#include "common/kube/creds.h"
#include "common/kube/kube.h"

/* ---- response.c ---- */

bool kube_status_is_2xx(int status);

/* ---- transport.c ---- */

constexpr int KUBE_TRANSPORT_IDLE_MAX = 16;

/* Connection settings and cached curl handles that all requests share. Built once per client. */
struct kube_transport {
        char *base_url; /* Server URL, to which the request path is appended. */
        /* CURLOPT_CONNECT_TO entry ("name:port:host:port") if the TLS server name differs from the host;
         * otherwise nullptr. */
        struct curl_slist *connect_to;
        char *host_header; /* Host header for the real host; set only together with connect_to. */
        char *host; /* The server's "host:port". */
        /* "address:port" that new requests connect to instead of the Service default/kubernetes (see
         * kube_set_fallback_servers()); "" if no fallback is in use. */
        char fallback_addr[IP_TEXT_MAX + 8];
        char *user_agent;
        struct proxy proxy;
        char *proxy_userinfo; /* NUL-terminated copy of proxy.userinfo, or nullptr. */
        char proxy_note[128]; /* See kube_proxy_note(). */
        /* Trusted CAs if the configuration has none. Each is nullptr for libcurl's default. */
        const char *system_ca_file, *system_ca_dirs;
        bool is_tls;
        const struct kube_conf *conf;
        const struct creds *creds;
        unsigned connect_ms;
        size_t max_response;
        /* Handles from successful transfers, kept for reuse. Creating a handle costs more than sending a
         * small request with it. */
        CURL *idle[KUBE_TRANSPORT_IDLE_MAX];
        size_t n_idle;
        /* Incremented whenever the credentials change, because handles hold copies of the credentials. */
        unsigned creds_gen;
};
/* Initializes a transport, which must outlive every transfer that uses it. Returns 0, or -EINVAL with a
 * message in @e. */
int kube_transport_init(struct kube_transport *ret, const struct kube_conf *conf, const struct creds *creds,
        const struct kube_limits *limits, struct err *e) MUST_CHECK;
void kube_transport_fini(struct kube_transport *t);
/* Frees all cached handles but one; the others are only needed for concurrent requests. */
void kube_transport_trim_idle(struct kube_transport *t);
/* Ensures that no existing handle is reused. Call this when the credentials have changed. */
void kube_transport_invalidate_handles(struct kube_transport *t);
/* Creates a curl handle with the shared settings and the current credentials. Returns nullptr on failure. */
CURL *kube_transport_new_handle(const struct kube_transport *t);

/* ---- request.c ---- */

enum kube_request_state {
        KUBE_REQUEST_WAITING, /* Queued; not yet handed to curl. */
        KUBE_REQUEST_RUNNING, /* Handed to curl. */
        /* Got a 401. The request is resent if the token file holds a new token; otherwise the 401 is
         * reported. */
        KUBE_REQUEST_AWAITING_TOKEN,
        KUBE_REQUEST_ENDED, /* Finished; on_done has not been called yet. */
};

struct kube_request {
        TAILQ_ENTRY(kube_request) link; /* Links the request into the list for its state. */
        struct kube *k;
        struct kube_call call; /* The copied strings are stored directly after this struct. */
        enum kube_request_state state;
        bool cancelled;
        bool token_retried; /* Already resent once with a new token. */
        bool fallback_retried; /* Already resent once to a fallback address. */
        bool used_fallback; /* The last attempt was sent to kube_transport.fallback_addr. */
        bool headers_received; /* All headers of the final (not 1xx) response have arrived. */
        bool too_big; /* The body of a 2xx response exceeded max_response. */
        uint64_t token_gen; /* The client's count of credential changes when the request was sent. */
        uint64_t deadline_ms; /* Time at which the request times out; UINT64_MAX if never. */
        int abort_code; /* Non-zero value returned by on_data, or 0. */
        CURL *easy; /* The curl handle; set only while the request is running. */
        struct kube_transport *transport; /* The transport that `easy` belongs to. */
        unsigned handle_gen; /* Value of kube_transport.creds_gen when the transfer was prepared. */
        struct curl_slist *headers, *connect_to;
        struct buf body; /* Response body. */
        int status;
        unsigned retry_after_s;
        int code;
        char error[CURL_ERROR_SIZE];
};
TAILQ_HEAD(kube_request_list, kube_request);

/* Allocates a request with a copy of @call and its strings. */
struct kube_request *kube_request_new(struct kube *k, const struct kube_call *call) MUST_CHECK;
/* @r must already have been removed from its list and from curl. */
struct kube_request *kube_request_free(struct kube_request *r);

/* Sets up r->easy for sending and discards any earlier response. Returns 0, or -EIO if libcurl rejects an
 * option. */
int kube_request_prepare(struct kube_request *r, struct kube_transport *t) MUST_CHECK;
/* Records the status, error code and error message of a finished transfer, and releases the curl handle. The
 * handle must already have been removed from the multi handle. */
void kube_request_finish(struct kube_request *r, CURLcode code);
/* Like kube_request_finish(), for a request that has not received a response and never will. */
void kube_request_fail(struct kube_request *r, int code, const char *message);
struct kube_response kube_request_response(const struct kube_request *r);

/* Process one header line, or one chunk of the body, of a running transfer. As in curl's own callbacks, any
 * result other than @len aborts the transfer. */
size_t kube_request_receive_header(struct kube_request *r, const char *bytes, size_t len);
size_t kube_request_receive_body(struct kube_request *r, const char *bytes, size_t len);
/* Returns the HTTP status that the transfer has received so far, or 0. */
int kube_http_status(CURL *easy);
