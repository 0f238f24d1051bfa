/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* plan - computes the changes that one Service needs now: the status to write, the events to record and the
 * log entries.
 * Pure: no I/O, clock or logging; it works on an allocator and decoded objects. Planning is level-triggered:
 * the same state gives the same plan, and a Service that is up to date gives an empty plan.
 *
 * The caller uses this module as follows:
 * - At startup or on becoming leader, once pools, nodes, namespaces and Services are listed: call
 *   plan_claim_all(), then plan_service() for each Service.
 * - When a Service or the labels of its namespace change: call plan_service(). When a Service is deleted:
 *   call plan_deleted().
 * - When pools, namespaces or nodes change: pass the time and them to the allocator, see ipam.h. For pools and
 *   namespaces, also call plan_reserve_external_ips() and ipam_confirm_owners() before the next plan.
 * - After each of these: call plan_service() for every key that ipam_next_runnable() returns. */
#include "common/ipam/conditions/condition_ips.h"
#include "common/ipam/conditions/reclaim_request.h"
#include "common/ipam/conflict.h"
#include "common/ipam/ipam.h"

#define PLAN_POOL_ANNOTATION "metallb.io/ip-allocated-from-pool"
/* Deprecated name; it is removed from Services. */
#define PLAN_OLD_POOL_ANNOTATION "metallb.universe.tf/ip-allocated-from-pool"
#define PLAN_CONDITION           CONDITION_IPS_TYPE
/* Ends the message of that condition while the record stays away. This is a stored format. */
#define PLAN_RECORD_REMOVED "; another client has removed " REQUEST_RECORD_ANNOTATION

/* A reclaim waits this long for the holders of its addresses, whose own requests may arrive later. */
constexpr int PLAN_RECLAIM_WAIT_MS = 300000;

/* Returns a message about a misspelled annotation, allocated in @a, or nullptr. Example: "annotation
 * loadBalancerIP is ignored: did you mean metallb.io/loadBalancerIPs?". Such a typo would otherwise go
 * unnoticed, because the Service simply gets another address. */
const char *plan_annotation_typo(struct arena *a, const struct service *s);

/* Reads the history that the PLAN_CONDITION of @s stores; see conflict.h. */
void plan_conflict_history(struct conflict_history *ret, const struct service *s);

struct plan_conf {
        const char *lb_class; /* Value of --lb-class, or "". */
        bool skip_conflicts; /* --on-conflict is "next". */
        int64_t wall_s; /* The current Unix time. */
        uint32_t boot_id; /* Identifies the clock of the now_ms arguments; see conflict_time. */
        /* For plan_service(): what the speakers say about the Service; nullptr if unknown. */
        const struct conflict_evidence *evidence;
        /* For plan_service(): this process has not yet written or accepted the IPs in the status, so the other
         * fields of the ingress list may come from a former load balancer. */
        bool is_takeover;
        /* For plan_service(): the status has had the allocator's IPs, so any others are from another client. */
        bool follows_status;
        bool has_had_record; /* For plan_service(): this process has seen the Service with its record. */
        bool omits_records; /* --record-ips is false. */
        /* For plan_service(): plan.keeps_reclaim has been set for PLAN_RECLAIM_WAIT_MS. */
        bool is_reclaim_overdue;
};

struct plan_input {
        const struct service *service;
        const struct kv_list *ns_labels; /* Labels of the Service's namespace; nullptr if unknown. */
};

struct plan_condition {
        const char *status; /* "True" or "False". */
        const char *reason; /* A CamelCase identifier. */
        const char *message; /* One line of at most 1024 bytes, followed by the history of conflict.h. */
};

struct plan_event {
        bool is_warning;
        const char *reason;
        const char *message; /* At most 1024 bytes. */
        const char *fix; /* A sentence to append to the message, or nullptr. */
};

enum plan_level { PLAN_DEBUG, PLAN_INFO, PLAN_WARN, PLAN_ERROR };

struct plan_log { /* The fields of one log entry. Unused fields are "". */
        enum plan_level level;
        /* Value of the log key "event", such as "ipAllocated", "clearAssignment" or "serviceDeleted". */
        const char *event;
        /* "allocateIPs" for allocationFailed, because users search their logs for it; otherwise nullptr. */
        const char *op;
        /* For clearAssignment: "notLoadBalancer", "noConfig" and so on. For allocationFailed: the reason of
         * the condition. */
        const char *reason;
        /* Comma-separated, such as "10.4.11.0,fd00::1". For clearAssignment, these and @pool are what was released. */
        const char *ips;
        const char *pool;
        const char *error; /* Error message. */
        const char *msg; /* One of a few constant strings. */
};

constexpr int PLAN_EVENTS_MAX = 12;
constexpr int PLAN_LOGS_MAX = 12;

enum plan_state {
        PLAN_UNMANAGED, /* The Service is not of type LoadBalancer, or has a different loadBalancerClass. */
        PLAN_ASSIGNED, /* The request is fully satisfied. */
        PLAN_DEGRADED, /* The Service has addresses, but not all the requested ones. */
        PLAN_PENDING, /* The Service has no address. */
        /* The Service has an address from another load balancer and no pool can serve it, so it is left
         * unchanged. */
        PLAN_FOREIGN,
};

struct plan {
        enum plan_state state;
        /* For PLAN_DEGRADED and PLAN_PENDING, a metric label: the result of ipam_rejection_label(), or
         * "invalid". Otherwise "". */
        const char *pending_reason;

        bool needs_write; /* At least one of @ingress_differs, @pool_differs and @condition_differs is set. */
        bool ingress_differs, pool_differs, condition_differs;
        /* The stored ingress list has the right IPs and ipMode, even if it differs otherwise. */
        bool ingress_works;
        /* The complete desired ingress list; see service.h for the fields. */
        const struct service_ingress *ingress;
        size_t n_ingress;
        const char *pool; /* Desired value of the pool annotation; nullptr: no annotation. */
        const char *record; /* Desired value of REQUEST_RECORD_ANNOTATION; nullptr: no annotation. */
        bool record_differs; /* This alone does not set @needs_write, because such a write is not urgent. */
        const struct plan_condition *condition; /* Desired condition; nullptr: no condition. */
        const char *former_ips; /* Desired message of the condition FORMER_IPS_TYPE; nullptr: no condition. */
        /* This causes no write of its own. A Service that loses an IP is written anyway. */
        bool former_ips_differ;
        /* If the Service has the condition of reclaim_request.h, one of these is set. The second removes it, and sets
         * @condition_differs. */
        bool keeps_reclaim, ends_reclaim;
        /* Key of a Service whose status is about to lose an address that this Service needs, or nullptr. The
         * request may succeed after that update, so the plan reports no failure yet. If the update takes too
         * long, call ipam_set_release_stuck() and plan again. */
        const char *blocked_by;
        /* The plan clears the status for a swap. ipam_next_runnable() returns the Service after each such plan. */
        bool is_clearing;
        uint64_t write_by_ms; /* Do not send the write from this time on, but plan again. 0: no limit. */

        /* Record the events after the status update, if any, has been sent. */
        struct plan_event events[PLAN_EVENTS_MAX];
        size_t n_events;
        struct plan_log logs[PLAN_LOGS_MAX];
        size_t n_logs;
};

/* Claims the addresses in the status of every Service, before any new address is allocated. Sorts @v oldest
 * first (by creation time, then key), so that the older of two Services with the same address keeps it.
 * Services whose addresses differ from their request claim after all others.
 * Addresses that a Service has recently skipped are set aside again.
 * This produces no status updates. Call plan_service() afterwards for the runnable Services, then for each Service
 * in the resulting order of @v, in which Services with another load balancer's address come last. */
void plan_claim_all(
        struct ipam *m, const struct plan_conf *conf, struct plan_input *v, size_t n, uint64_t now_ms);

/* Repeats the reservation of a Service's spec.externalIPs, which depends on the pools and on the labels of the
 * Service's namespace. */
void plan_reserve_external_ips(struct ipam *m, const struct plan_input *in);

/* Plans one Service. All strings in @ret are allocated in @a or borrowed from @in, and are valid while both
 * exist. */
void plan_service(struct plan *ret, struct arena *a, struct ipam *m, const struct plan_conf *conf,
        const struct plan_input *in, uint64_t now_ms);

/* Performs only the claim of plan_service(), for ipam_confirm_owners(). A later plan_service() reports the result. A loss
 * gets the time of the last ipam_set_wall_clock(). */
void plan_claim_only(
        struct ipam *m, const struct plan_conf *conf, const struct plan_input *in, uint64_t now_ms);

/* Performs only the allocation step of plan_service(). Use it when ipam_next_runnable() returns a Service
 * whose status update is still in flight: the Service then secures the released address, even if a newer
 * Service could be written sooner. A later plan_service() reports the result. */
void plan_allocate_only(
        struct ipam *m, const struct plan_conf *conf, const struct plan_input *in, uint64_t now_ms);

/* Describes the ingress entries of @s that this allocator did not assign, and their writer as far as it can
 * be identified: "10.0.0.5 was written by kube-vip". Returns "" if there are no such entries. The string is
 * allocated in @a. */
const char *plan_describe_foreign_ips(
        struct arena *a, const struct ipam *m, const char *key, const struct service *s);

/* Returns the value of REQUEST_RECORD_ANNOTATION for the Service of @q, which has the addresses @assigned (at least
 * one). A family that it lacks keeps its recorded address. The string is allocated in @a. */
const char *plan_format_record(
        struct arena *a, const struct request *q, const struct ipam_assignment *assigned);
/* Says why the Service of @q gets the addresses @assigned instead of its recorded ones. Returns "" if it does not, or if
 * its status has the address that is being replaced. The string is allocated in @a. */
const char *plan_explain_unrestored(struct arena *a, const struct ipam *m, const struct request *q,
        const struct ipam_assignment *assigned);

/* Makes @q request the addresses in the condition of reclaim_request.h, if @s has that. Returns the reason instead if the
 * condition has expired, if the Service has a request of its own, or if the list does not fit its families. */
const char *plan_reclaim_apply(struct request *q, const struct service *s, int64_t wall_s);
void plan_reclaim_drop(struct request *q); /* Undoes that. */
/* True if only other Services that could move are in the way. */
bool plan_reclaim_may_succeed(const struct ipam_rejection_list *rejections);

/* Stores in @ret the addresses that the Service of @q had, in @before or in its status, and has no longer. A pool is ""
 * if it is unknown. */
void plan_find_released(struct ipam_assignment *ret, const struct ipam *m, const struct request *q,
        const struct ipam_assignment *before);

/* Plans the deletion of the Service @key ("namespace/name"). The rules of plan_service() apply; the plan
 * never needs a write. */
void plan_deleted(struct plan *ret, struct arena *a, struct ipam *m, const char *key, uint64_t now_ms);
