/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* server - the HTTPS server for the admission webhooks (validate.h) and the conversion webhook (convert.h).
 * Its certificate comes from cert_rotator.h or from files.
 *
 * The server runs on every replica, leader or not. It has its own informers for pools, L2Advertisements and
 * ConfigurationStates; the last are optional. Other kinds are read from the leader's caches if this replica
 * is the leader, and are otherwise listed when a request needs them. The optional informers for BGPPeers and
 * BGPAdvertisements serve only warnings, so a request for a pool never waits for a BGP kind.
 *
 * After a pool change has been admitted, the next request that depends on pools waits briefly for the watch
 * to deliver that change, so that the request is validated against it.
 *
 * Limits: 128 connections, 7 MiB per request body, and a small number of waiting requests. */
#include "common/http/tlsopt.h"
#include "common/kube/informer.h"
#include "controller/webhook/validate.h"

struct webhook_server;

/* The strings and the client are borrowed and must stay valid until the @closed callback has run. */
struct webhook_server_conf {
        struct kube *kube;
        const char *ns, *lb_class;
        bool speakers_disabled; /* --speakers=false */
        bool bgp_disabled; /* --bgp=false */
        int port; /* TCP port; 0 picks a free port, see webhook_server_port(). */
        const struct tlsopt *tls;
        /* If true, the server generates and rotates its certificates. Otherwise it reads them from files. */
        bool rotate;
        const char *cert_dir; /* Directory that contains tls.crt and tls.key. */
        const char *secret; /* Name of the Secret that stores the certificates; used with @rotate. */
        const char *dns; /* DNS name for the certificate. */
        int64_t cert_lifetime_s;
        /* Returns a synced informer for @kind, or nullptr if there is none. Called for each request. The
         * callback itself may be nullptr. */
        const struct informer *(*shared_informer)(void *ctx, enum webhook_kind kind);
        void *ctx;
};

int webhook_server_new(struct webhook_server **ret, const struct webhook_server_conf *conf) MUST_CHECK;
/* Closes asynchronously, then calls @closed. */
void webhook_server_close(struct webhook_server *w, void (*closed)(void *ctx), void *ctx);

/* True if the server listens with a valid certificate, clients are configured to trust it, and the caches
 * have synced. Also true if the installation has no webhooks. Otherwise appends an explanation to @reason. */
bool webhook_server_is_ready(const struct webhook_server *w, struct buf *reason);
/* Returns the TCP port, or 0 if the server is not listening yet. */
uint16_t webhook_server_port(const struct webhook_server *w);
