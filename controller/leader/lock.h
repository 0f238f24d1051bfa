/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* locks - whether this process leads: by the Lease; where the role has no Leases, as MetalLB's own, by the same record in an
 * annotation of the ConfigurationState; where it may not write that either, by none.
 *
 * Pure: what to ask next comes out, answers and both clocks come in.
 *
 * Two processes may go by different locks, while roles are replaced or because one is refused in passing. They meet in that
 * annotation, whose every change has the resourceVersion as precondition:
 *  - Who got the Lease looks there next, leads once no record of another one stands there any more, and leaves word that the
 *    Lease counts.
 *  - Who is refused the Lease leads by the record: at once where there is one, since then nobody leads by the Lease; after some
 *    seconds where there is neither a record nor that word; else only when the right is known to be missing
 *    (common/kube/permission.h). By then every Lease that was held has run out.
 * Who goes by the record, or by nothing, asks for the Lease again every minute, and goes by that as soon as it may. */
#include "common/kube/permission.h"
#include "controller/leader/lease.h"

#define LOCKS_LEASE      "metallb-controller"
#define LOCKS_STATE      "controller" /* the ConfigurationState */
#define LOCKS_ANNOTATION "metallb.io/leader"
#define LOCKS_BY_LEASE   "leases/" LOCKS_LEASE /* its text where the Lease counts; else the spec of a Lease */

enum locks_on {
        LOCKS_ON_LEASE, /* GET, POST, PUT */
        LOCKS_ON_STATE, /* list it alone, POST, PATCH: what our own role may, too */
        LOCKS_ON_POOLS, /* list one: whether the API server grants anything */
};

struct locks_ask {
        enum locks_on on;
        enum lease_do what;
};

struct locks { /* read only for users */
        struct lease lease, record;
        struct right reading, writing; /* Leases */
        struct right *refused; /* the one of them that was refused last */
        struct right states;
        char rv[64]; /* of the ConfigurationState; "": there was none */
        enum locks_on question; /* to be asked next; LOCKS_ON_LEASE: none */
        bool lease_counts; /* so somebody had left word, at the last look */
        bool by_record; /* that is the lock */
        bool is_clear; /* the Lease is ours, and no record stands against it */
        bool unguarded; /* leads without a lock */
        bool removes; /* the write under way leaves word that the Lease counts */
        bool ending;
        bool owes; /* the record could not be given back: another write came between */
};

int locks_init(struct locks *l, const char *identity, uint64_t now_ms) MUST_CHECK; /* as lease_init() */

/* What to send now; LEASE_WAIT: nothing before *ret_at_ms. */
struct locks_ask locks_next(struct locks *l, uint64_t now_ms, uint64_t *ret_at_ms);
/* The body of a write; clocks as for lease_body(). */
void locks_body(struct locks *l, struct locks_ask ask, struct buf *out, const char *ns, uint64_t now_ms,
        int64_t wall_us);
/* The answer. @json: its body, NULL: none that can be read. */
void locks_took(
        struct locks *l, struct locks_ask ask, enum lease_result result, const cJSON *json, uint64_t now_ms);

/* This process leads, and will for @for_ms more. */
bool locks_may_write(const struct locks *l, uint64_t now_ms, unsigned for_ms);
/* Who leads instead, as far as it was seen; "": nobody known. */
const char *locks_holder(const struct locks *l, uint64_t now_ms);
/* Leads no more; locks_next() gives back what is held, then waits for ever. */
void locks_end(struct locks *l);
