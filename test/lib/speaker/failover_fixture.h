/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* dutyworld - a few nodes that run speaker/failover/failover.h on a LAN and in a ring, both imagined, under a clock of its own. It pings
 * whom a node watches, tells the ring what died after five seconds, delivers questions, answers and announcements a
 * millisecond later, and measures for each address how long nobody and how long two on one LAN would have answered.
 *
 * A foreign node is one of MetalLB's: it tells nothing of itself, and answers for what it is the first living one in line for,
 * from some time after it could know until some time after it could know better; when it leaves, until its process ends. It
 * hears nobody. That two of them answer is not measured. */
#include "speaker/failover/failover.h"

#define DW_NODES 8
#define DW_VIPS  64

struct dw_node {
        struct duty *duty; /* NULL: its process does not run */
        struct desired *set;
        bool stopped; /* the process stands still */
        bool linkless; /* no carrier */
        bool shaky; /* it has one again, which is not trusted yet */
        bool out; /* its Node is excluded, as far as it knows: goes with the next dw_lines() */
        bool elsewhere; /* its link has another subnet */
        bool foreign; /* see above; its duty is there and does nothing */
        bool has[DW_VIPS]; /* foreign: what it answers for, by position in its set */
        uint64_t elected_ms[DW_VIPS]; /* foreign: when it acts on that this has changed; 0: it has not */
        uint64_t announced_ms[DW_VIPS];
        uint64_t left_ms; /* its good-bye is heard from then on; 0: it has said none */
        int lan, ring; /* who has the same number hears each other */
        uint8_t mac[6];
        struct duty_flags told;
        uint64_t flags_ms; /* when the others hear of its flags; 0: they know */
        unsigned missed[DW_NODES]; /* of whom */
        bool watched[DW_NODES]; /* whom it pings: of others it does not hear that they answer again */
        uint64_t lost_ms[DW_NODES]; /* since when it cannot hear whom; 0: it can */
        bool dead[DW_NODES]; /* whom it takes for dead */
        unsigned taken[DUTY_N_CAUSES], lost[DUTY_N_CAUSES], held, kept, conflicts, passed;
        unsigned again; /* announcements of what it had already */
        unsigned defied; /* conflicts of which it said that it answers all the same */
        unsigned strangers; /* claims that count as a stranger's */
        uint32_t detected_ms, asked_ms; /* of the last take-over */
        uint32_t handed_ms; /* of the last loss */
};

struct dw_message {
        uint64_t at_ms;
        int to, from; /* from -1: the stranger */
        struct ip ip;
        enum { DW_CLAIM, DW_QUESTION } what;
};

struct dw {
        struct dw_node nodes[DW_NODES];
        size_t n;
        uint64_t now_ms;
        struct duty_conf conf; /* of the nodes that start from now on; callbacks are set by the world */
        struct lines known; /* shared, as in the control loop */
        struct desired *measured; /* the addresses of lines at dw_init() */
        const char *lines; /* "10.0.0.1=n0,n1 10.0.0.2=n1,n0" */
        uint64_t foreign_ms; /* how long foreign nodes take to act on what they hear */
        const char *stranger; /* an address that a foreign host answers for; NULL: none */
        int stranger_lan;
        bool blind; /* nodes that start do not hear of their lines */
        bool partial; /* dw_lines() tells only what is different; not for a start, nor for foreign nodes */
        bool proxy; /* somebody answers broadcast questions in the name of node n0, living or not */
        struct dw_message *queue;
        size_t n_queue, cap_queue;
        uint64_t silent_ms[DW_VIPS], double_ms[DW_VIPS]; /* since the last dw_measure() */
        unsigned asked;
};

void dw_init(struct dw *w, size_t n,
        const char *lines); /* nothing runs yet; gossip, quick probes, no failback delay */
/* Three nodes that have run for a second: each address is with the first in its line, and measured from now on. */
void dw_three(struct dw *w, const char *lines);
void dw_fini(struct dw *w);
void dw_start(struct dw *w,
        size_t i); /* the process of node i, which knows the ring at once, and unless blind its lines */
void dw_kill(struct dw *w, size_t i);
void dw_stop(struct dw *w, size_t i, bool stopped); /* SIGSTOP, SIGCONT */
void dw_leave(struct dw *w, size_t i); /* SIGTERM: gives away what it has; the process goes on */
void dw_bye(struct dw *w, size_t i); /* says good-bye to the ring; the process goes on */
void dw_lines(struct dw *w, size_t i, const char *lines); /* node i hears of other lines */
void dw_link(struct dw *w, size_t i, bool up);
void dw_run(struct dw *w, uint64_t ms);
void dw_measure(struct dw *w); /* from now on */

bool dw_answers(const struct dw *w, size_t i, const char *ip);
/* The one that answers on @lan: -1 nobody, -2 several. */
int dw_owner(const struct dw *w, const char *ip, int lan);
