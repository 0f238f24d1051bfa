/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - the state of the Service reconciler and the functions that its files share. Only
 * controller/service includes this header. */
#include <sys/queue.h>

#include "common/base/backoff.h"
#include "common/base/tree.h"
#include "controller/service/drift.h"
#include "controller/service/metrics.h"
#include "controller/service/pending_events.h"
#include "controller/service/reconciler.h"

enum state { IDLE, QUEUED, WRITING, WAITING };

/* Every wait ends at its timeout or when the Service is deleted. Each constant names the event that ends the
 * wait earlier. */
enum wait {
        FOR_TIME, /* No other event. */
        /* The cache has a newer version of the Service than the one that the last write was based on. */
        FOR_ECHO,
        FOR_NAMESPACE, /* The Service's namespace, which was missing, appears in the cache. */
        FOR_STATUS, /* An address is removed from another Service's status, or this Service changes. */
        /* The user edits the Service. Changes by the client that reverts the status do not count. */
        FOR_OWNER,
        /* The Service changes, after which the API server may accept the update that it rejected. */
        FOR_CHANGE,
};

struct record { /* The work item for one Service that the controller manages. */
        struct tree_node node; /* Node in reconciler.items, sorted by key. */
        union {
                struct { /* In state RECONCILER_QUEUED. */
                        TAILQ_ENTRY(record) next;
                        uint64_t queued_ms;
                };
                struct { /* In state RECONCILER_WRITING. */
                        struct writer_job *job;
                        uint64_t writing; /* drift_hash_plan() of the write in flight. */
                        bool takes_out; /* The write may remove an address from the status. */
                };
                struct { /* In state RECONCILER_WAITING. */
                        struct tree_node place;
                        /* For RECONCILER_WAIT_RELEASE: the Service whose status still has the address. */
                        struct record *awaits;
                };
        };
        struct services *s;
        const char *ns, *name; /* Both point into @key. */
        enum state state;
        /* This field and @due_ms keep their values while the item is queued after the wait. */
        enum wait wait;
        uint64_t due_ms;
        uint64_t since_ms; /* When the item last left the idle state. */
        uint64_t refusal_ms; /* If n_rejections > 0: when to record an event about the rejected writes. */
        struct content_fight fight;
        uint64_t owner; /* reconciler_hash_user_inputs() at the last attempt to write. */
        uint64_t version; /* Hash of the resourceVersion that the last write was based on. */
        struct said *said; /* Events to record once the write has succeeded. */
        uint64_t gives; /* drift_hash_ingress() of the last plan. */
        /* Hash of status.loadBalancer.ingress when the pending update was planned; 0 once the planned
         * addresses have been in the status. Detects a late write by the previous leader. */
        uint64_t saw;
        uint16_t tries; /* Consecutive writes that the API server rejected. */
        uint8_t conflicts; /* Consecutive resourceVersion conflicts. */
        /* The last write was postponed because of too many writes, so it may proceed when its wait has
         * expired. */
        bool waited;
        int8_t word; /* State for reconciler_metrics_set_pending(). */
        uint8_t n_shows;
        /* The addresses in the status after the last write. Valid while that write is in flight or not yet
         * observed. */
        struct ip shows[2];
        char key[]; /* "ns/name" */
};

struct services {
        struct services_conf conf;
        uv_timer_t timer;
        struct tree all;
        TAILQ_HEAD(records, record) queue;
        /* Waiting items by @due_ms: those with RECONCILER_WAIT_RELEASE, and all others. */
        struct tree awaiting, waiting;
        size_t n_queued, n_writing;
        uint64_t second; /* The current second, by reconciler_now(). */
        unsigned plans, plans_before; /* Number of plans in the current second and in the previous second. */
        bool started, woken, in_turn, closing;
        struct rng rng;
        struct tally tally;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static inline uint64_t now(const struct services *s)
{
        return uv_now(kube_loop(s->conf.kube));
}

static inline bool record_waits(const struct record *r, enum wait what)
{
        return r->state == WAITING && r->wait == what;
}

/* ---- reconciler.c ---- */
struct record *record_find(struct services *s, const char *key);
/* Returns the cached Service, or NULL if it was deleted. */
const struct service *record_cached(const struct record *r);
/* To enter RECONCILER_WAITING, use reconciler_item_wait() instead. */
void record_move(struct record *r, enum state to);
void record_wait(struct record *r, enum wait what, uint64_t for_ms);
/* Call when an address was removed from a status, or when its removal has failed. */
void services_wake_awaiting(struct services *s);
void services_turn(struct services *s);

/* ---- update.c ---- */
int record_act(struct record *r, const struct service *now_service, const struct plan *p) MUST_CHECK;
/* True if the cached Service is deleted or newer than the version that the last write was based on. */
bool record_is_newer(const struct record *r);
/* Hashes the fields that the Service's owner controls. */
uint64_t record_owner(const struct service *now_service);

/* ---- release.c; functions that return int return 0 or -ENOMEM ---- */
int leaving_set(struct record *r, const struct ip *ips, size_t n);
int leaving_note(struct record *r, const struct service *now_service, const struct plan *p) MUST_CHECK;
int leaving_note_moved(struct services *s) MUST_CHECK;
void leaving_end(struct record *r, const struct writer_answer *a);
bool leaving_awaits(struct record *r, const struct service *now_service, const struct plan *p);
