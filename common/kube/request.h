/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* request - converts one kube_call into a curl handle, and the finished transfer into a kube_response.
 *
 * Internal to common/kube. client.c decides when a request starts and ends, and calls on_done. The only
 * caller callback that this module invokes is on_data. */
#include <curl/curl.h>
#include <sys/queue.h>

#include "common/base/buf.h"
#include "common/kube/creds.h"
#include "common/kube/kube.h"

enum exchange_state {
        EXCHANGE_WAITING, /* Queued; not yet handed to curl. */
        EXCHANGE_RUNNING, /* Handed to curl. */
        /* Got a 401. The request is resent if the token file holds a new token; otherwise the 401 is
         * reported. */
        EXCHANGE_PARKED,
        EXCHANGE_ENDED, /* Finished; on_done has not been called yet. */
};

struct kube_request {
        TAILQ_ENTRY(kube_request) link; /* Links the request into the list for its state. */
        struct kube *k;
        struct kube_call call; /* The copied strings are stored directly after this struct. */
        enum exchange_state state;
        bool cancelled;
        bool probe; /* The client's own liveness probe, which bypasses the queue and max_in_flight. */
        bool retried; /* Already resent once with a new token. */
        bool diverted; /* Already resent once to a fallback address. */
        bool direct; /* The last attempt was sent to kube_transport.fallback_addr. */
        bool opened; /* All headers of the final (not 1xx) response have arrived. */
        bool too_big;
        uint64_t token_gen; /* Generation of the token with which the request was sent. */
        uint64_t deadline_ms; /* Time at which the request times out; UINT64_MAX if never. */
        int abort_code; /* Non-zero value returned by on_data, or 0. */
        CURL *easy; /* The curl handle; set only while the request is running. */
        struct exchange_server *server; /* The transport that `easy` belongs to. */
        unsigned handle_gen; /* Value of kube_transport.creds_gen when `easy` was created. */
        struct curl_slist *headers, *connect_to;
        struct buf body; /* Response body. */
        int status;
        unsigned retry_after_s;
        int code;
        char error[CURL_ERROR_SIZE];
};
TAILQ_HEAD(exchange_list, kube_request);

/* Allocates a request with a copy of @call and its strings. Returns NULL if out of memory. */
struct kube_request *exchange_new(struct kube *k, const struct kube_call *call) MUST_CHECK;
/* @r must already have been removed from its list and from curl. */
struct kube_request *exchange_free(struct kube_request *r);

#define EXCHANGE_IDLE_MAX 16

/* Connection settings and cached curl handles that all requests share. Built once per client. */
struct exchange_server {
        char *base; /* Server URL, to which the request path is appended. */
        /* CURLOPT_CONNECT_TO entry ("name:port:host:port") if the TLS server name differs from the host;
         * otherwise NULL. */
        struct curl_slist *connect_to;
        char *host_header; /* Host header for the real host; set only together with connect_to. */
        char *host; /* The server's "host:port". */
        /* "address:port" that new requests connect to instead of the Service; "" if no fallback is in use. */
        char direct[IP_TEXT_MAX + 8];
        char *user_agent;
        /* Proxy URL; "" disables proxying, and NULL uses the proxy environment variables. */
        const char *proxy;
        bool is_tls;
        const struct kube_conf *conf;
        const struct creds *creds;
        unsigned connect_ms;
        size_t max_response;
        /* Handles from successful transfers, kept for reuse. Creating a handle costs more than sending a
         * small request with it. */
        CURL *idle[EXCHANGE_IDLE_MAX];
        size_t n_idle;
        /* Incremented whenever the credentials change, because handles hold copies of the credentials. */
        unsigned gen;
};
/* Initializes a transport, which must outlive every transfer that uses it. Returns 0, -EINVAL with a message
 * in @e, or -ENOMEM. */
int exchange_server_init(struct exchange_server *ret, const struct kube_conf *conf, const struct creds *creds,
        const struct kube_limits *limits, struct err *e) MUST_CHECK;
void exchange_server_fini(struct exchange_server *s);
/* Frees all cached handles but one; the others are only needed for concurrent requests. */
void exchange_server_rest(struct exchange_server *s);
/* Ensures that no existing handle is reused. Call this when the credentials have changed. */
void exchange_server_renew(struct exchange_server *s);

/* Sets up r->easy for sending and discards any earlier response. Returns 0 or -ENOMEM. */
int exchange_build(struct kube_request *r, struct exchange_server *s) MUST_CHECK;
/* Records the status, error code and error message of a finished transfer, and releases the curl handle. The
 * handle must already have been removed from the multi handle. */
void exchange_finish(struct kube_request *r, CURLcode code);
/* Like kube_request_finish(), for a request that has not received a response and never will. */
void exchange_fail(struct kube_request *r, int code, const char *words);
struct kube_response exchange_response(const struct kube_request *r);

/* Tells the client that bytes have arrived from the server. @is_http_response is true if the bytes belong to
 * an HTTP response. Defined in client.c. */
void client_heard(struct kube *k, bool http);
