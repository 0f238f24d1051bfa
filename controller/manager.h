/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* manager - owns everything that exists only while this process is the leader: the informers, the allocator,
 * the Service reconciler and the status writers.
 *
 * The manager is created when the Lease is acquired and closed when the Lease is lost. Its initial lists are
 * therefore always newer than the previous leader's last write, and the addresses in the listed Services are
 * claimed before any address is allocated.
 *
 * The manager watches all Services, Namespaces and Nodes, and the IPAddressPools and L2Advertisements in the
 * controller's namespace. Nodes are optional; their addresses are excluded from allocation. If RBAC allows
 * listing but not watching Nodes, they are listed every minute. If it allows neither, the manager starts
 * without them after half a minute. */
#include "common/kube/confstate.h"
#include "common/kube/event.h"
#include "common/kube/kube.h"

struct manager;
struct buf;
struct informer;

/* All pointers and strings are borrowed and must stay valid until @closed is called. */
struct manager_conf {
        struct kube *kube;
        struct events *events;
        struct confstate *confstate; /* Receives the result of pool validation; may be nullptr. */
        const char *ns; /* Namespace of the pools. */
        const char *lb_class;
        uint64_t reuse_delay_ms;
        bool omits_records; /* See plan_conf. */
        bool skip_conflicts; /* Replace a new IP that another host uses; see common/ipam/conflict.h. */
        bool speakers_disabled; /* --speakers=false */
        bool bgp_disabled; /* --bgp=false */
        /* Returns whether writes are allowed for the next @for_ms. If nullptr, writes are always allowed. */
        bool (*may_write)(void *ctx, unsigned for_ms);
        /* Optional. Called when etcd was restored. The allocator then no longer matches the cluster, so the
         * owner must close this manager and create a new one. */
        void (*on_restore)(void *ctx);
        void *ctx;
        uint64_t seed;
};

int manager_new(struct manager **ret, const struct manager_conf *conf) MUST_CHECK;
/* Cancels all requests in flight and closes the manager asynchronously. */
void manager_close(struct manager *mgr, void (*closed)(void *ctx), void *ctx);

/* Starts no new work. Requests that were already sent may complete. */
void manager_stop(struct manager *mgr);
bool manager_is_idle(const struct manager *mgr); /* True if no write is in flight. */

/* True if the initial lists are complete, existing addresses are claimed, and the API server responds.
 * Otherwise appends the reason to @message, which may be nullptr. */
bool manager_is_ready(const struct manager *mgr, struct buf *message);
/* Returns the synced informer for "services", "namespaces" or "nodes", or nullptr if it is not available at
 * the moment. */
const struct informer *manager_cache(const struct manager *mgr, const char *resource);
/* Returns the number of Services that are queued or being written. Used by tests. */
size_t manager_pending_count(const struct manager *mgr);
