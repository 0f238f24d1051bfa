/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* kube - asynchronous client for one Kubernetes API server, built on libcurl's multi interface and a libuv
 * loop.
 *
 * Requests share one HTTP/2 connection (or use HTTP/1.1 if the server requires that), unless they set separate_connection.
 * A dead connection, or a frozen server that still acknowledges TCP segments, is detected within 15 s even if no request is
 * being sent. Detection uses TCP_USER_TIMEOUT and a liveness probe (GET /livez), which is sent when a request
 * is open and no byte has arrived for 5 s.
 *
 * Call all functions from the loop's thread. A function that starts an operation never runs the operation's
 * callback before returning. */
#include <sys/queue.h>
#include <uv.h>

#include "common/base/base.h"
#include "common/base/err.h"
#include "common/base/ip.h"
#include "common/kube/config/conf.h"
#include "common/kube/path.h"
#include "common/runtime/metrics.h"

/* ---- client ---- */

struct kube;

struct kube_limits { /* A field that is 0 takes the default shown in brackets. */
        /* Maximum number of concurrent requests, not counting streams [16]. Further requests wait in a FIFO
         * queue. */
        unsigned max_in_flight;
        /* Maximum number of queued requests [20000]. When the queue is full, kube_send() returns -ENOBUFS. */
        unsigned max_queued;
        /* Timeout for a whole request, measured from when the request is sent [10000]. Does not apply to
         * streams. */
        unsigned request_ms;
        unsigned connect_ms; /* Timeout for establishing a connection [5000]. */
        /* Time without a byte from the server before a liveness probe is sent [5000]. If the same time passes
         * again without a byte, the connection is considered dead. */
        unsigned silence_ms;
        size_t max_response; /* Maximum size in bytes of a response body that is not streamed [1 MiB]. */
};

/* Creates a client. Copies @conf and @limits; nullptr for @limits selects all defaults. @reg is the registry
 * for the API request metrics and may be nullptr. */
int kube_new(struct kube **ret, uv_loop_t *loop, const struct kube_conf *conf,
        const struct kube_limits *limits, struct metrics *reg, struct err *e) MUST_CHECK;
/* Closes the client asynchronously. Every open request completes once with -ECANCELED, then @k is freed and
 * @closed is called once. First close every user of @k (informers, event recorders and so on); there is no
 * need to wait for those closes to finish. */
void kube_close(struct kube *k, void (*closed)(void *ctx), void *ctx);
/* Frees the cached curl handles that are only needed for bursts of concurrent requests (up to 16 handles of
 * 40 KiB each). Call this every few seconds. */
void kube_trim_idle_handles(struct kube *k);
/* Enables or disables read batching, which is off by default. When enabled, watch events and responses that
 * arrive in quick succession may wait up to 40 ms so that they are read together, which uses less CPU. Must
 * not be called after kube_close(). */
void kube_set_read_batching(struct kube *k, bool enable);
/* Sets the addresses of the API servers behind the Service default/kubernetes, for use as a fallback. Only
 * the first KUBE_FALLBACK_MAX addresses are kept. An empty list leaves the previous addresses in place.
 *
 * An API server that stops removes itself from that Service, and kube-proxy refuses connections until it
 * learns that the server is back. After several restarts in a row, that can take up to a minute. Therefore,
 * if conf.is_service is set, a request whose connection is refused is resent to one of these addresses
 * (chosen round-robin). All later requests use the same address until that connection fails. The server
 * certificate is verified in the same way as for the Service. */
constexpr int KUBE_FALLBACK_MAX = 8;
void kube_set_fallback_servers(struct kube *k, const struct ip *ips, size_t n, uint16_t port);
const char *kube_server(const struct kube *k);
/* Returns a suffix for error messages, such as " (via proxy http://proxy:3128 from HTTPS_PROXY)", or "" if no
 * proxy is used. The error of a kube_response already has it where the proxy may be the cause. */
const char *kube_proxy_note(const struct kube *k);
uv_loop_t *kube_loop(const struct kube *k);
struct metrics *kube_metrics(const struct kube *k); /* The registry passed to kube_new(); may be nullptr. */
/* True if the server is responding. Any HTTP response sets this, whatever its status; a request that fails
 * without a response clears it. */
bool kube_reachable(const struct kube *k);
/* True if a list or watch that the server accepted is currently open. This proves that the server has loaded
 * at least one of the client's RBAC roles. */
bool kube_has_authorized_stream(const struct kube *k);

/* A one-time notification that the server is reachable again, so that a caller can cut short a backoff caused
 * by an outage. The caller embeds this struct and initializes it to zero. */
struct kube_waiter {
        TAILQ_ENTRY(kube_waiter) link;
        void (*on_reachable)(void *ctx); /* Called from the event loop. */
        void *ctx;
        bool is_waiting;
};

/* Registers @w to be notified the next time kube_reachable() becomes true. Does nothing if the server is
 * reachable now or if @w is already registered. */
void kube_wait_reachable(struct kube *k, struct kube_waiter *w);
/* Unregisters @w. Safe to call if @w is not registered. */
void kube_cancel_wait(struct kube *k, struct kube_waiter *w);

struct kube_response {
        /* 0 if an HTTP response arrived (see @status), otherwise a negative error such as -ECANCELED or
         * -ETIMEDOUT. */
        int code;
        int status; /* HTTP status; 0 if there was no response. */
        /* Response body: borrowed, NUL-terminated and at most max_response bytes. "" if there is no body or
         * the body was streamed. */
        const char *body;
        size_t len;
        unsigned retry_after_s; /* Value of the Retry-After header; 0 if absent. */
        /* Error message from curl, or the Status.message of the body; borrowed. "" on success. */
        const char *error;
};

/* Maps a response to one error code: 0 for 2xx, -errno if there was no response, ERR_UNAUTHENTICATED for 401,
 * ERR_DENIED for 403, ERR_MISSING for 404, ERR_CONFLICT for 409, ERR_GONE for 410, ERR_BUSY for 429 and 5xx,
 * and ERR_REJECTED for any other status. */
int kube_response_code(const struct kube_response *res);
/* Returns a static string for the log that tells an operator how to fix the error @code. Here -EAGAIN stands
 * for a 403 that may be transient. */
const char *kube_error_hint(int code);

struct kube_request; /* Owned by the client until the request completes. */

struct kube_call { /* Describes a request. kube_send() copies the contents. */
        const char *method; /* "GET", "POST", "PUT", "PATCH" or "DELETE". */
        const char *path; /* Path and query ("/api/v1/..."), already URL-escaped. */
        const char *content_type; /* Content type of the body; nullptr means application/json. */
        const char *body; /* Request body; nullptr if there is none. */
        size_t body_len;
        unsigned timeout_ms; /* Timeout, measured from when the request is sent; 0 means limits.request_ms. */
        /* Streams the response body to on_data. A stream has no overall timeout and does not count towards
         * max_in_flight. */
        bool stream;
        bool urgent; /* The request does not count towards max_in_flight, so it waits for no other. */
        /* Uses a second connection. On the shared one, a response can be behind megabytes of a list in the sockets' buffers,
         * which take seconds to read on a slow CPU. A timeout closes the second connection, and fails all requests on it. Not
         * for streams. */
        bool separate_connection;
        /* If not 0, only this many bytes of the response body are kept, and a longer body is no error. */
        size_t head_bytes;
        /* For streams only: receives the body of a 2xx response as the bytes arrive. A first call with @len 0
         * signals that the 2xx response has begun. The body of any other response is buffered and passed to
         * on_done instead. A non-zero return value ends the request with that code. The callback runs inside
         * curl, but may call any function in this header. The response headers of a stream must arrive within
         * timeout_ms (default 60 s). */
        int (*on_data)(void *ctx, const char *bytes, size_t len);
        /* Called exactly once and always from the event loop. After kube_cancel(), the code is -ECANCELED. */
        void (*on_done)(void *ctx, const struct kube_response *res);
        void *ctx;
        /* Metric labels such as "patch" and "services". Must be static strings or nullptr. */
        const char *verb, *resource;
};

/* Queues a request. Returns 0, -ENOBUFS, or -ECANCELED if the client is closing. @ret may be nullptr; the
 * handle in *ret is valid until on_done is called. */
int kube_send(struct kube *k, struct kube_request **ret, const struct kube_call *call) MUST_CHECK;
/* Aborts a request whose on_done has not been called yet. on_done is still called, with -ECANCELED. A write
 * that was already sent may still be applied by the server. */
void kube_cancel(struct kube_request *r);

/* Content types for PATCH requests (Kubernetes API concepts, "Patches"). */
#define KUBE_MERGE_PATCH     "application/merge-patch+json"
#define KUBE_STRATEGIC_PATCH "application/strategic-merge-patch+json"
#define KUBE_APPLY_PATCH     "application/apply-patch+yaml"
