/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* The parts of announced.h. Each file calls only those that are listed before it. */
#include <string.h>

#include "common/kube/permission.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "controller/announced/announced.h"
#include "controller/announced/index.h"
#include "controller/announced/speaker_health.h"
#include "controller/announced/spread.h"

/* How long a Service must be unannounced before the cause is diagnosed. */
constexpr int ANNOUNCED_GRACE_MS = 1500;

struct announced_slices {
        struct informer *inf; /* nullptr while no Service needs its slices. */
        char *ns; /* The informer's namespace; nullptr for all. */
        bool is_by_name; /* The informer selects some Services by name. */
        bool is_denied;
        bool is_outdated; /* The needs have changed since the watch was last adapted to them. */
        struct announced_job update;
        /* Called when announced_slices_state() or the slices of @entry may have changed. */
        void (*on_change)(struct announced_status *a, struct announced_entry *entry);
        void (*on_loaded)(struct announced_status *a); /* The first list has arrived, or is denied. */
};

struct announced_rounds {
        TAILQ_HEAD(announced_entry_list, announced_entry) unannounced;
        struct announced_job job;
        bool is_running;
        bool has_changed; /* At least one diagnosis has changed in this round. */
        uint64_t started_ms;
        uint64_t not_before_ms; /* The rate limit: no round starts before this time. */
        /* When the first grace period of a stale entry ends; UINT64_MAX if there is none. */
        uint64_t stale_due_ms;
        uint64_t resync_due_ms, resync_interval_ms; /* When a round is due although no entry is stale. */
        /* The grace period if a BGP speaker may only be restarting, because routers keep its routes for this long. The value
         * outlives the node reports, which are deleted with their Pods. */
        uint32_t restart_ms;
        bool had_bgp_session; /* Some summary has had one, so the speakers are past their first start. */
        struct log_limit too_big_log;
};

struct announced_l2_statuses {
        struct informer *inf; /* nullptr while the resource is not served or listing is denied. */
        struct permission_state permission;
        struct announced_job reopen;
        /* RBAC denies the list, the CRD is not installed, or the speakers are disabled. */
        bool is_unavailable;
        uint64_t synced_ms; /* 0 until the first list is complete. */
        void (*on_settled)(struct announced_status *a); /* The first list has arrived, or none will. */
};

struct announced_status {
        struct announced_status_conf conf;
        struct tree index;
        struct tree queue; /* The jobs, by due time. */
        uv_timer_t timer;
        struct announced_slices slices;
        struct announced_rounds rounds;
        struct announced_l2_statuses l2;
        uint64_t last_status_ms; /* When the most recent status object of either protocol arrived. */
        struct tree addresses; /* The IPs that delivery.c tracks. */
        struct announced_spread spread;
        struct announced_event_queue events;
        struct announced_job events_job, multi_ip_job;
        struct speaker_health *speakers; /* nullptr until first needed. */
        bool speakers_needed; /* A caller has requested a result that depends on the speakers' health. */
        bool liveness_known; /* The first speaker summary has arrived. No condition is set before that. */
        uint64_t ifaces_hash, bgp_hash; /* Those of the previous speaker summary. */
        bool waited_for_bgp; /* A condition was left as it is because the BGP objects were still loading. */
        struct announced_result last_condition; /* Holds the strings that the public functions return. */
        struct buf last_record; /* Likewise. */
        bool is_stopped; /* No job runs, and no change is reported. */
        struct closer closer;
};

static inline uint64_t announced_now(const struct announced_status *a)
{
        return uv_now(kube_loop(a->conf.kube));
}

/* Returns the cached Service, or nullptr. */
static inline const struct service *announced_service(
        const struct announced_status *a, const struct announced_entry *entry)
{
        return service_of(informer_get(a->conf.services, entry->ns, entry->name));
}

/* Returns the speaker summary, or nullptr if there is none yet. */
static inline const struct announced_speakers *announced_summary(const struct announced_status *a)
{
        return a->speakers ? speaker_health_summary(a->speakers) : nullptr;
}

/* Makes the reconciler ask for the Service's condition again. */
static inline void announced_notify(const struct announced_status *a, const struct announced_entry *entry)
{
        if (!a->is_stopped)
                a->conf.on_service_changed(a->conf.ctx, entry->ns, entry->name);
}

static inline bool announced_is_true(const struct service *s) /* Reads the stored condition. */
{
        const struct condition *c = condition_get(&s->conditions, ANNOUNCED_CONDITION);

        return c && strcmp(c->status, "True") == 0;
}

/* ---- queue.c: the one queue of work that is due later ---- */

/* Calls @run once at @due_ms, but never in this iteration of the event loop. A queued job keeps an earlier time. UINT64_MAX
 * means never. */
void announced_schedule(struct announced_status *a, struct announced_job *job, uint64_t due_ms,
        void (*run)(struct announced_status *a, struct announced_job *job));
void announced_cancel(struct announced_status *a, struct announced_job *job);

/* ---- slices.c: the one source of EndpointSlices ---- */

enum announced_slices_state { ANNOUNCED_SLICES_LOADING, ANNOUNCED_SLICES_READY, ANNOUNCED_SLICES_DENIED };

/* The watch follows within half a second. */
void announced_slices_need(struct announced_status *a, struct announced_entry *entry,
        enum announced_slice_user user, bool needs);
/* Adapts the watch at once, unless it is loading. If the result is READY, it holds for all entries that need their slices. */
enum announced_slices_state announced_slices_load(struct announced_status *a);
/* Says whether entry->slices is complete. */
enum announced_slices_state announced_slices_state(
        const struct announced_status *a, const struct announced_entry *entry);
void announced_slices_close(struct announced_status *a);

/* ---- announcers.c: which nodes announce a Service ---- */

/* These update the entry's fields for one protocol, and return true if they have changed. */
bool announced_update_l2(const struct announced_status *a, struct announced_entry *entry);
bool announced_update_bgp(const struct announced_status *a, struct announced_entry *entry);
bool announced_by_l2(const struct announced_entry *entry);
bool announced_by_bgp(const struct announced_entry *entry); /* True if that holds for all IPs. */
/* Returns an IP that no protocol announces, or nullptr. */
const struct ip *announced_missing_ip(const struct announced_entry *entry);
/* True if a status object that names @ips may be about an IP that the Service has now. */
bool announced_is_about(const struct ip_pair *ips, const struct ip_pair *of_service);
/* Finds those of the families @wanted in which some node announces the Service by BGP. @ips are the Service's. */
struct announced_families announced_find_bgp_families(const struct announced_status *a,
        const struct announced_entry *entry, const struct ip_pair *ips, unsigned wanted);
/* Appends the nodes that announce the Service by BGP in @family. @nodes needs room for all its ServiceBGPStatuses. */
void announced_add_bgp_nodes(const struct announced_status *a, const struct announced_entry *entry,
        enum ip_family family, struct str_list *nodes);
/* These return sorted, distinct names in @arena. */
struct str_list announced_l2_nodes(
        const struct announced_status *a, const struct announced_entry *entry, struct arena *arena);
struct str_list announced_distinct(struct str_list nodes, struct arena *arena);

/* ---- delivery.c: whether the traffic for an announced IP reaches a Pod ---- */

/* Call when the Service has changed. @s is nullptr if it has no IP from this controller. Otherwise it is a
 * decoded object, to which a reference is kept. */
void announced_delivery_update(
        struct announced_status *a, struct announced_entry *entry, const struct service *s);
/* Call when its slices or its announcing nodes have changed. */
void announced_delivery_mark_dirty(struct announced_status *a, struct announced_entry *entry);

struct announced_delivery_result {
        const char *reason, *message; /* From delivery_check(); nullptr if no problem is known. */
        /* The stored condition reports a problem, which is neither confirmed nor refuted yet. */
        bool is_pending;
};
/* The strings are valid until the next update, or until the caller returns to the event loop. */
struct announced_delivery_result announced_delivery_get(const struct announced_entry *entry);

/* ---- diagnosis.c: why a Service is not announced ---- */

void announced_rounds_init(struct announced_rounds *r);
void announced_set_unannounced(
        struct announced_status *a, struct announced_entry *entry, bool is_unannounced);
/* Call with each version of the Service that is reconciled, or with nullptr. */
void announced_rounds_note_service(
        struct announced_status *a, struct announced_entry *entry, const struct service *s);
void announced_rounds_note_speakers(struct announced_status *a, const struct announced_speakers *summary);
/* Call after any other change that can affect a diagnosis. @is_urgent shortens the wait from 5 s to ANNOUNCED_GRACE_MS. */
void announced_rounds_resync(struct announced_status *a, bool is_urgent);
void announced_rounds_on_slices_loaded(struct announced_status *a);
/* Fills the pools, the L2Advertisements and the BGP configuration of @l from the caches. */
void announced_collect_config(
        const struct announced_status *a, struct announced_lists *l, struct arena *arena);
/* True if no advertisement covers the Service's pools; sets @ret in that case. */
bool announced_is_uncovered(
        const struct announced_status *a, const struct service *s, struct announced_result *ret);

/* ---- statuses.c: the speakers' status objects ---- */

int announced_l2_statuses_open(struct announced_status *a) MUST_CHECK;
/* Recomputes whether the Service is announced. Returns true if its announcers have changed. */
bool announced_refresh(struct announced_status *a, struct announced_entry *entry);
/* Also notifies of a change. */
void announced_refresh_bgp(struct announced_status *a, struct announced_entry *entry);
/* Frees it if it is unused. */
void announced_release(struct announced_status *a, struct announced_entry *entry);

/* ---- record.c: the record of used IPs ---- */

/* Adds the desired record of @s to @desired. If @entry is not nullptr, what it announces now is recorded. */
void announced_record(struct announced_status *a, const struct announced_entry *entry,
        const struct service *s, struct patch_announced *desired);
/* True if the stored condition of @s is True, but was written for other IPs or another Service. */
bool announced_is_outdated(const struct service *s);
/* True if this installation has written the stored condition of @s. */
bool announced_is_own(const struct announced_status *a, const struct service *s);

/* ---- other_class.c: the condition of a Service that this installation no longer handles ---- */

/* Call after each change of a Service. @s is nullptr unless it is a LoadBalancer Service of another class.
 * Returns PATCH_REMOVE or PATCH_KEEP for its condition. */
enum patch_action announced_other_class_update(
        struct announced_status *a, struct announced_entry *entry, const struct service *s);

/* ---- condition.c: the desired condition ---- */

/* Returns the desired condition of @s, which has an IP, and schedules or cancels its event. */
struct patch_announced announced_evaluate(
        struct announced_status *a, struct announced_entry *entry, const struct service *s);
/* True if @summary may change the condition although the announcers are the same. */
bool announced_is_affected(struct announced_status *a, const struct announced_speakers *summary,
        const struct announced_entry *entry);
