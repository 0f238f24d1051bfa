/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* duties - the take-over core (speaker/failover/failover.h) of every member of a simulated ring, joined to it by the rules of
 * speaker/dataplane/membership.c and engine_duty.c, and the LAN on which they ask, answer and announce. The same addresses and lines for all, but
 * that one node may announce nothing for a while (`out`), of which each member hears when the API tells it. */
#include "speaker/failover/failover.h"
#include "test/sim/sim.h"

#define DUTIES_VIPS     4
#define DUTIES_LANS     4 /* cuts of the LAN at a time */
#define DUTIES_SEGMENTS (1u << DUTIES_LANS)
#define DUTIES_MANY \
        100 /* so many do not all join in the same moment; they have been there for long when it begins */

struct duties_member { /* what runs on one node */
        struct duties *all;
        struct duty *duty;
        struct desired *set; /* NULL: the control loop has not spoken */
        unsigned k;
        struct duty_flags flags;
        bool soon; /* something was told: decide at the end of this millisecond */
        uint64_t set_ms; /* when the control loop speaks */
        unsigned out; /* what it knows, ... */
        uint64_t told_ms; /* ... and when it is told what is so; UINT64_MAX: it knows */
        uint64_t alive_ms, leaving_ms;
        uint64_t leave_ms; /* its good-bye, at the latest; 0: none is due */
        uint64_t again_ms[DUTIES_VIPS]; /* next announcement */
        unsigned announced[DUTIES_VIPS];
};

struct duties {
        struct sim *s;
        unsigned n_vips, n_line;
        unsigned line[DUTIES_VIPS][LINE_PLACES];
        unsigned out; /* number and 1 of who may announce nothing; 0: nobody */
        bool says_out; /* that is by its Node's label, of which it tells the ring; else by advertisements */
        uint32_t failback_ms;
        struct lines known; /* shared by all members */
        struct rng rng;
        struct duties_member **of; /* [n]; NULL: down */
        bool changed; /* who answers, since the owner of this cleared it */
        uint64_t taken; /* addresses, by whomever, since the owner of this cleared it */
};

extern const struct sim_layer duties_layer; /* conf.ctx is a struct duties, conf.event NULL */

/* @d's failback_ms is the caller's. A ring of @n, of fewer than DUTIES_MANY one that forms by joins, with lines by a permutation
 * each. */
void duties_init(struct duties *d, unsigned n, unsigned vips, uint64_t seed);
void duties_fini(struct duties *d);
void duties_leave(struct duties *d, unsigned k); /* SIGTERM */
bool duties_left(const struct duties *d, unsigned k); /* the process would end now */
bool duties_answers(const struct duties *d, unsigned k, size_t vip); /* and runs */
bool duties_ready(
        const struct duties *d, unsigned k); /* it runs, has the lines, is in them and does not leave */
/* @k may announce nothing from now on, or may again. Those of @late, a bit for every 64th, hear it @late_ms after the others. */
void duties_exclude(struct duties *d, unsigned k, bool out, uint64_t late, uint64_t late_ms);
unsigned duties_segment(const struct duties *d,
        unsigned k); /* who has the same number shares a LAN, until the next cut or heal */

/* One random schedule. 0, or 1 after saying what is wrong. */
int duties_round(uint64_t seed, unsigned members, bool trace);
unsigned duties_round_members(uint64_t seed);
