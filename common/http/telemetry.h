/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* telemetry - serves a program's health probes and metrics.
 *
 * The health listener serves the kubelet over plain HTTP, at "/healthz" and "/readyz" (also
 * "/healthz/healthz" and "/readyz/readyz"). The response is 200 "ok", or 503 with the reason; "?verbose"
 * adds the name of the endpoint's only check to the response. The program is not ready while there is no
 * usable metrics certificate. If a certificate in use expires or is replaced by an invalid one, the response
 * is "ok, but" followed by the reason.
 *
 * The metrics listener serves "/metrics" to Prometheus, either over HTTPS with authorization
 * (common/http/authz.h) or over plain HTTP without. The status is 200, 401 for a missing or invalid token,
 * 403 for a missing permission, 500 if the API server gave no usable response, or 503 if too many token
 * checks are in flight. */
#include "common/http/tlsopt.h"
#include "common/kube/kube.h"
#include "common/runtime/metrics.h"

constexpr int TELEMETRY_ANY_PORT = -1; /* As a port number, picks any free port. For tests. */

struct telemetry;

/* telemetry_new() copies this struct. Everything that the struct points to stays owned by the caller and must
 * outlive the telemetry object, except health_address, cert_dir and tls. */
struct telemetry_conf {
        const char *health_address; /* "" or nullptr means all addresses. */
        int health_port; /* 0 disables the health listener. */
        int metrics_port; /* Listens on all addresses; 0 disables the metrics listener. */
        bool metrics_plain; /* Serve metrics over plain HTTP, without authorization. */
        /* Directory with tls.crt and tls.key. If "", controller-runtime's default directory is used if it has
         * both files, and otherwise a self-signed certificate, which is replaced whenever it is not valid. */
        const char *cert_dir;
        const struct tlsopt *tls;
        /* Liveness and readiness checks. A failing check appends an explanation to @reason. A null
         * callback always passes. Liveness should fail only if a restart would help. */
        bool (*is_alive)(void *ctx, struct buf *reason);
        bool (*is_ready)(void *ctx, struct buf *reason);
        void (*on_scrape)(void *ctx); /* Optional; called before each scrape to update gauges. */
        void *ctx;
        /* Sends the TokenReviews and SubjectAccessReviews: telemetry_kube_send, with the API client as
         * @send_ctx. nullptr if metrics_plain is set. */
        int (*send)(void *send_ctx, struct kube_request **ret, const struct kube_call *call);
        void *send_ctx;
        struct metrics *reg;
};

/* Starts the listeners, reading certificates synchronously. Returns 0 if all configured listeners are
 * running. Otherwise no listener runs, @e holds the reason, and the loop must keep running to finish closing
 * the handles. */
int telemetry_new(
        struct telemetry **ret, uv_loop_t *loop, const struct telemetry_conf *conf, struct err *e) MUST_CHECK;
/* Must be called before kube_close(). */
void telemetry_close(struct telemetry *t, void (*closed)(void *ctx), void *ctx);
uint16_t telemetry_health_port(const struct telemetry *t); /* Returns 0 if the listener is disabled. */
uint16_t telemetry_metrics_port(const struct telemetry *t);

/* kube_send() with the signature of telemetry_conf.send. @kube is a struct kube. */
int telemetry_kube_send(void *kube, struct kube_request **ret, const struct kube_call *call);
