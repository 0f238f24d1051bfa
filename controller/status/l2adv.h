/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* l2adv - reconciles the status of L2Advertisements.
 *
 * The condition metallb.io/Valid shows whether an L2Advertisement is usable, and metallb.io/Effective shows
 * whether every part of its spec has an effect. This module also evaluates whether a pool is advertised. Each
 * problem is logged once. */
#include "common/diagnose/layer2/l2adv.h"
#include "common/kube/event.h"
#include "common/kube/informer.h"
#include "controller/status/bgp_cache.h"
#include "controller/status/writer.h"

struct l2adv_status;

/* All pointers are borrowed and must stay valid until the @closed callback has run. */
struct l2adv_status_conf {
        struct kube *kube;
        struct writer *writer;
        struct events *events;
        const char *ns;
        /* Return the L2Advertisement and Node informers, or nullptr while those objects are not available. */
        const struct informer *(*l2advs)(void *ctx), *(*nodes)(void *ctx);
        /* Returns the speaker summary (speaker_health.h), which includes each node's network interfaces, or
         * nullptr if it is not available. */
        const struct announced_speakers *(*speakers)(void *ctx);
        /* Returns true while the speaker summary is still expected. Conditions that depend on the nodes'
         * interfaces are not written during that time. */
        bool (*speakers_pending)(void *ctx);
        bool speakers_disabled; /* --speakers=false */
        const struct informer *pools, *services;
        const struct bgp_cache *bgp;
        void *ctx;
};

struct l2adv_status *l2adv_status_new(const struct l2adv_status_conf *conf);
/* Shut down in this order: l2adv_status_stop(), close the writer (writer.h), then l2adv_status_close(). The
 * close is asynchronous and requires that all writer jobs have completed. */
void l2adv_status_stop(struct l2adv_status *s); /* See cr_sync_stop(). */
void l2adv_status_close(struct l2adv_status *s, void (*closed)(void *ctx), void *ctx);

/* Enqueues an L2Advertisement that was created, updated or deleted. Set @desired_changed if more than its
 * status changed. */
void l2adv_status_enqueue(struct l2adv_status *s, const char *name, bool desired_changed);
/* Enqueues the L2Advertisements that have serviceSelectors. Call when a Service was created, deleted or
 * relabeled. */
void l2adv_status_enqueue_with_selectors(struct l2adv_status *s);
/* Enqueues the L2Advertisements that name interfaces, and returns true if there are any. Call when the
 * interfaces of a node have changed. */
bool l2adv_status_enqueue_with_ifaces(struct l2adv_status *s);
/* Enqueues all L2Advertisements. Call when a pool or a Node was created, deleted or relabeled. */
void l2adv_status_enqueue_all(struct l2adv_status *s);

/* True if at least one existing Service of type LoadBalancer matches @selectors. */
bool l2adv_status_any_service_matches(const struct l2adv_status *s, const struct selector_list *selectors);

/* Evaluates whether any node will announce the addresses of @pool, and logs a negative result once. Returns
 * false if the result cannot be determined yet. */
bool l2adv_status_evaluate_pool(
        struct l2adv_status *s, const struct pool *pool, struct diagnose_l2adv_result *ret);
/* Frees the snapshot that l2adv_status_evaluate_pool() builds. Call after one or more evaluations, before
 * returning to the event loop. */
void l2adv_status_end_batch(struct l2adv_status *s);
