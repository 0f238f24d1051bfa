/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - the state of the Service reconciler and the functions that its files share. Only
 * controller/service includes this header.
 *
 * Layers, from the bottom up. A file calls only files on earlier lines.
 *   drift, lost_ip, metrics,         helpers that do not know the work items
 *     pending_events
 *   item                             work items, the queue and the wait lists
 *   release, throttle                reasons to postpone a write
 *   response                         the outcome of a write
 *   reconciler                       the loop that plans Services and sends the writes */
#include <sys/queue.h>

#include "common/base/backoff.h"
#include "common/base/tree.h"
#include "common/runtime/closer.h"
#include "controller/service/drift.h"
#include "controller/service/metrics.h"
#include "controller/service/pending_events.h"
#include "controller/service/reconciler.h"

enum reconciler_item_state { RECONCILER_IDLE, RECONCILER_QUEUED, RECONCILER_WRITING, RECONCILER_WAITING };

/* Every wait ends at its timeout or when the Service is deleted. Each constant names the event that ends the
 * wait earlier. */
enum reconciler_wait_reason {
        RECONCILER_WAIT_TIMEOUT, /* No other event. */
        /* The cache has a newer version of the Service than the one that the last write was based on. */
        RECONCILER_WAIT_OBSERVED,
        RECONCILER_WAIT_NAMESPACE, /* The Service's namespace, which was missing, appears in the cache. */
        /* An address is removed from another Service's status, or this Service changes. */
        RECONCILER_WAIT_RELEASE,
        /* Anything that can change the plan. The new plan waits again if it needs only the postponed write, or if its
         * reclaim or its lost IP is not due yet. */
        RECONCILER_WAIT_THROTTLE,
        /* The API server has rejected the write. A change in the allocator acts as above. After a change of
         * the Service, the API server may accept the write, so the wait is shortened to CHANGED_RETRY_MS. */
        RECONCILER_WAIT_CHANGE,
};

struct reconciler_item { /* The work item for one Service that the controller manages. */
        struct tree_node node; /* Node in reconciler.items, sorted by key. */
        union {
                struct { /* In state RECONCILER_QUEUED. */
                        TAILQ_ENTRY(reconciler_item) next;
                        uint64_t queued_ms;
                        bool is_deferred; /* The item is in reconciler.deferred, not in reconciler.queue. */
                };
                struct { /* In state RECONCILER_WRITING. */
                        struct writer_job *job;
                        bool may_remove_ip; /* The write may remove an address from the status. */
                        bool ingress_works; /* plan.ingress_works of the plan that is written. */
                        bool is_large_write; /* The write counts in reconciler.n_large_writes. */
                };
                struct { /* In state RECONCILER_WAITING. */
                        struct tree_node by_due;
                        /* For RECONCILER_WAIT_RELEASE: the Service whose status still has the address. */
                        struct reconciler_item *blocked_by;
                };
        };
        struct reconciler *reconciler;
        const char *ns, *name; /* Both point into @key. */
        enum reconciler_item_state state;
        /* This field and @due_ms keep their values while the item is queued after the wait. */
        enum reconciler_wait_reason wait_reason;
        uint64_t due_ms;
        uint64_t since_ms; /* When the item last left the idle state; the start of the reconcile duration. */
        /* If n_rejections > 0: when to record an event about the rejected writes. */
        uint64_t rejection_event_ms;
        uint64_t retry_ms; /* If n_rejections > 0: when the rejected write may be repeated. */
        uint64_t record_due_ms; /* The turn that reconciler_pace_record() has given the item; 0 if none. */
        uint64_t reclaim_due_ms; /* The end of PLAN_RECLAIM_WAIT_MS; 0 while the Service has no reclaim. */
        uint64_t lost_ip_due_ms; /* The end of LOST_IP_REPORTED_S; 0 if the Service has not lost an IP. */
        struct writer_failures failures;
        struct drift_tracker drift;
        struct drift_write write; /* The last write that was sent. */
        uint64_t base_rv_hash; /* Hash of the resourceVersion that the last write was based on. */
        struct pending_events *pending_events; /* Events to record once the write has succeeded. */
        uint64_t planned_ingress_hash; /* drift_hash_ingress() of the last plan. */
        /* Hash of status.loadBalancer.ingress when the pending update was planned; 0 once the planned
         * addresses have been in the status. Detects a late write by the previous leader; see
         * drift_is_late_write(). */
        uint64_t replaced_ingress_hash;
        uint16_t n_rejections; /* Consecutive writes that the API server rejected. */
        uint8_t n_conflicts; /* Consecutive resourceVersion conflicts. */
        bool was_throttled; /* The last write was postponed by drift_check_write(). */
        bool is_clearing; /* plan.is_clearing of the last plan. */
        int8_t pending_label; /* State for reconciler_metrics_set_pending(). */
        bool has_lost_ip; /* State for reconciler_metrics_set_lost_ip(). */
        bool is_assigned; /* The last plan has IPs that this controller assigned. */
        bool has_had_record; /* See plan_conf. */
        bool owns_ingress; /* The opposite of plan_conf.is_takeover. */
        uint8_t n_written_ips;
        /* The addresses in the status after the last write. Valid while that write is in flight or not yet
         * observed. */
        struct ip written_ips[2];
        char key[]; /* "ns/name" */
};

struct reconciler {
        struct reconciler_conf conf;
        uv_timer_t timer;
        struct tree items;
        /* The items in state RECONCILER_QUEUED. Those in @deferred are planned while @queue is empty, or when they are overdue. */
        TAILQ_HEAD(reconciler_queue, reconciler_item) queue, deferred;
        bool took_deferred; /* The last item came from @deferred. */
        /* Waiting items by @due_ms: those with RECONCILER_WAIT_RELEASE, and all others. */
        struct tree waiting_for_release, waiting;
        size_t n_queued, n_writing, n_large_writes;
        uint64_t next_record_ms; /* The next free turn of reconciler_pace_record(). */
        uint64_t second; /* The current second, by reconciler_now(). */
        /* Number of plans in the current second and in the previous second. */
        unsigned n_plans, n_plans_previous;
        bool started;
        bool check_runnable; /* ipam_next_runnable() may have Services to return. */
        bool in_batch;
        uint32_t boot_id;
        struct rng rng;
        struct reconciler_metrics metrics;
        struct closer closer;
};

static inline uint64_t reconciler_now(const struct reconciler *s)
{
        return uv_now(kube_loop(s->conf.kube));
}

static inline bool reconciler_item_waits_for(
        const struct reconciler_item *item, enum reconciler_wait_reason reason)
{
        return item->state == RECONCILER_WAITING && item->wait_reason == reason;
}

/* ---- item.c ---- */
/* Returns the earliest due time in the wait list @list, or UINT64_MAX if it is empty. */
uint64_t reconciler_first_due_ms(const struct tree *list);
/* To enter RECONCILER_WAITING, use reconciler_item_wait() instead. */
void reconciler_item_set_state(struct reconciler_item *item, enum reconciler_item_state to);
/* Moves a queued item to the end of reconciler.deferred, or back to the end of reconciler.queue. */
void reconciler_item_set_deferred(struct reconciler_item *item, bool is_deferred);
void reconciler_item_wait(struct reconciler_item *item, enum reconciler_wait_reason reason, uint64_t for_ms);
/* Waits for @base_ms * 2^@step, at most @cap_ms, with jitter. */
void reconciler_item_back_off(struct reconciler_item *item, enum reconciler_wait_reason reason,
        uint64_t base_ms, unsigned step, uint64_t cap_ms);
void reconciler_item_finish(struct reconciler_item *item);
/* Queues the items of the wait list @list that are due at @due_ms. */
void reconciler_enqueue_due(struct tree *list, uint64_t due_ms);
/* Call when an address was removed from a status, or when its removal has failed. */
void reconciler_wake_release_waiters(struct reconciler *s);
struct reconciler_item *reconciler_item_find(struct reconciler *s, const char *key);
/* Finds or creates the item of a Service. */
struct reconciler_item *reconciler_item_get(struct reconciler *s, const char *ns, const char *name);
/* Returns the cached Service, or nullptr if it was deleted. */
const struct service *reconciler_item_service(const struct reconciler_item *item);

/* ---- release.c ---- */
void reconciler_release_set(struct reconciler_item *item, const struct ip *ips, size_t n);
void reconciler_release_track(
        struct reconciler_item *item, const struct service *service, const struct plan *p);
void reconciler_release_track_swapped(struct reconciler *s);
void reconciler_release_on_written(struct reconciler_item *item, const struct writer_response *response);
bool reconciler_release_blocks_write(
        struct reconciler_item *item, const struct service *service, const struct plan *p);

/* ---- throttle.c ---- */
/* Postpones a write that changes only REQUEST_RECORD_ANNOTATION until its turn, and returns true if it must wait. After
 * an upgrade every Service needs such a write, and they must leave the writer and the API server to new IPs. */
bool reconciler_pace_record(struct reconciler_item *item);
/* Postpones the write @w and returns true if it must wait. */
bool reconciler_throttle_write(
        struct reconciler_item *item, const struct service *service, struct drift_write *w);

/* ---- response.c ---- */
/* True if the cached Service is deleted or newer than the version that the last write was based on. */
bool reconciler_cache_is_newer(const struct reconciler_item *item);
/* Logs, and records an event, that the item's write keeps failing. */
void reconciler_report_failing(const struct reconciler_item *item, int status, const char *message);
/* Moves the item from RECONCILER_WRITING to its next state. */
void reconciler_handle_response(struct reconciler_item *item, const struct writer_response *response);
