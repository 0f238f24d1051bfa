/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* services_int - what the files of services share; nobody else includes it. */
#include <sys/queue.h>

#include "common/base/backoff.h"
#include "common/base/tree.h"
#include "controller/service/drift.h"
#include "controller/service/metrics.h"
#include "controller/service/pending_events.h"
#include "controller/service/reconciler.h"

enum state { IDLE, QUEUED, WRITING, WAITING };

enum wait { /* every wait ends when its time is over, or the Service is gone; and sooner by: */
        FOR_TIME, /* nothing */
        FOR_ECHO, /* a newer object than the last write was made from */
        FOR_NAMESPACE, /* its namespace, which is not in the cache yet */
        FOR_STATUS, /* an address that leaves some status, or any change */
        FOR_OWNER, /* an edit by its owner, who is none of those that fight over it */
        FOR_CHANGE, /* a change, after which the server may take what it refused */
};

struct record { /* one for each Service of ours */
        struct tree_node node; /* by key */
        union {
                struct { /* QUEUED */
                        TAILQ_ENTRY(record) next;
                        uint64_t queued_ms;
                };
                struct { /* WRITING */
                        struct writer_job *job;
                        uint64_t writing; /* hash of what is under way */
                        bool takes_out; /* perhaps an address */
                };
                struct { /* WAITING */
                        struct tree_node place;
                        struct record *awaits; /* FOR_STATUS: whose */
                };
        };
        struct services *s;
        const char *ns, *name; /* into key */
        enum state state;
        enum wait wait; /* stays, with due_ms, while it is QUEUED afterwards */
        uint64_t due_ms;
        uint64_t since_ms; /* queued, after having been idle */
        uint64_t refusal_ms; /* tries > 0: when the owner is to hear of them */
        struct content_fight fight;
        uint64_t owner; /* record_owner() when it was to be written last */
        uint64_t version; /* hash of the resourceVersion that the last write was made from */
        struct said *said; /* events to say once it is written */
        uint64_t gives; /* content_of_addresses() of the last plan */
        uint64_t saw; /* the same of the status that it was to replace; 0: what it gives has stood there */
        uint16_t tries; /* refusals in a row */
        uint8_t conflicts; /* in a row */
        bool waited; /* because it is fought over: the next write is due */
        int8_t word; /* of tally_pending() */
        uint8_t n_shows;
        struct ip shows[2]; /* WRITING, FOR_ECHO: what its status has once it is written */
        char key[]; /* "ns/name" */
};

struct services {
        struct services_conf conf;
        uv_timer_t timer;
        struct tree all;
        TAILQ_HEAD(records, record) queue;
        struct tree awaiting, waiting; /* by due_ms: FOR_STATUS, and all others */
        size_t n_queued, n_writing;
        uint64_t second; /* of now(), in which ... */
        unsigned plans, plans_before; /* ... so many were made, and so many in the one before */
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

/* services.c */
struct record *record_find(struct services *s, const char *key);
const struct service *record_cached(const struct record *r); /* NULL: gone */
void record_move(struct record *r, enum state to); /* not to WAITING: */
void record_wait(struct record *r, enum wait what, uint64_t for_ms);
void services_wake_awaiting(struct services *s); /* something has left a status, or never will */
void services_turn(struct services *s);

/* services_write.c */
int record_act(struct record *r, const struct service *now_service, const struct plan *p) MUST_CHECK;
bool record_is_newer(const struct record *r); /* the cache is, than what the last write was made from */
uint64_t record_owner(const struct service *now_service); /* hash of what its owner says */

/* services_leave.c; 0 or -ENOMEM */
int leaving_set(struct record *r, const struct ip *ips, size_t n);
int leaving_note(struct record *r, const struct service *now_service, const struct plan *p) MUST_CHECK;
int leaving_note_moved(struct services *s) MUST_CHECK;
void leaving_end(struct record *r, const struct writer_answer *a);
bool leaving_awaits(struct record *r, const struct service *now_service, const struct plan *p);
