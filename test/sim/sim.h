/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* sim - a whole ring in one process under a virtual clock: the shipped core of every member, a network that loses, delays,
 * doubles and reorders, cuts, pauses, crashes. Everything follows from the seed, so that a run replays exactly.
 *
 * A layer may sit on every member (struct sim_layer): it hears the member's events, takes part in time, and sends frames
 * on the LAN, which has cuts of its own. Member k is "n<k>" at 10.x.y.z, number k + 1. */
#include "speaker/memberlist/join.h"
#include "speaker/memberlist/swim.h"

#define SIM_WHEEL   4096 /* ms that a datagram may be under way, at most */
#define SIM_CUTS    8
#define SIM_WATCHES 8 /* members that one watches */
#define SIM_EVERY   100 /* ms between the pings of a watch ... */
#define SIM_TIMEOUT 100 /* ... and for their answers */
#define SIM_DIAL_MS \
        1000 /* a connection that is not made by then is tried again by the kernel: here it has failed */
#define SIM_INBOX 4096 /* datagrams that a stopped process keeps */

struct sim;

struct sim_layer {
        void *(*start)(struct sim *s, unsigned k);
        void (*stop)(void *layer);
        void (*event)(void *layer, const struct swim_event *ev);
        void (*frame)(void *layer, unsigned from, const void *bytes, size_t n);
        void (*tick)(void *layer, uint64_t now_ms);
        uint64_t (*deadline)(const void *layer);
};

struct sim_cut { /* members on side a do not reach the others */
        bool on, both_ways, datagrams, streams, lan;
        bool *a; /* [n] */
};

struct sim_node {
        struct swim *swim; /* NULL: down */
        void *layer;
        void *owner; /* ring.c: of the callbacks */
        unsigned k, life;
        bool paused;
        char name[16];
        uint64_t disturbed_ms; /* last start, stop, pause, resume, cut of its own */
        uint64_t silent_ms; /* it ran and was not paused until then */
        struct joins joins; /* all others are its peers */
        uint64_t *dialled_ms; /* [n]: since when one is being joined; 0: it is not */
        uint64_t peer_ms; /* when to look next who is to be joined */
        uint32_t incarnation; /* the highest it ever had */
        struct sim_packet *inbox, **inbox_end; /* while paused */
        size_t n_inbox, heap_at;
        uint64_t wake_ms;
        unsigned watches[SIM_WATCHES];
        uint64_t missed_ms[SIM_WATCHES]; /* last first miss; 0: none since it was last well */
        uint64_t third_ms[SIM_WATCHES];
        unsigned n_watches;
};

struct sim_conf {
        unsigned n;
        uint64_t seed;
        bool by_join; /* the ring forms by joins; else it stands when the run begins */
        const struct sim_layer *layer;
        /* Hears all that members say, before their layers. */
        void (*event)(void *ctx, struct sim *s, struct sim_node *at, const struct swim_event *ev);
        void *ctx;
};

struct sim {
        struct sim_conf conf;
        struct tuning tuning;
        struct rng rng;
        uint64_t now_ms, net_ms; /* net_ms: when the network last changed */
        struct sim_node *nodes;
        struct sim_cut cuts[SIM_CUTS];
        unsigned loss, twice, late; /* of 1000 datagrams */
        unsigned delay_min, delay_max, delay_late; /* ms */
        struct sim_packet *wheel[SIM_WHEEL], **wheel_end[SIM_WHEEL];
        size_t n_flying;
        struct sim_node **heap; /* by wake_ms */
        size_t n_heap;
        bool mute; /* forming: nothing is delivered */
        bool trace;
        uint64_t n_packets, n_events;
};

struct sim *sim_new(const struct sim_conf *conf);
struct sim *sim_free(struct sim *s);
void sim_run(struct sim *s, uint64_t until_ms);

void sim_start(struct sim *s, unsigned k); /* again, too; joins up to three others at once */
void sim_crash(struct sim *s, unsigned k);
void sim_leave(struct sim *s, unsigned k); /* says good-bye; sim_crash() ends it */
void sim_pause(struct sim *s, unsigned k, bool paused);
void sim_watch(struct sim *s, unsigned k, const unsigned *targets, unsigned n);
/* -1: no cut is free. @in_a: side a by number; copied. */
int sim_cut(struct sim *s, const bool *in_a, bool both_ways, bool datagrams, bool streams, bool lan);
void sim_heal(struct sim *s, int cut);
bool sim_reaches(const struct sim *s, unsigned from, unsigned to, bool stream);
/* A frame on the LAN; @to -1: everybody. Lost and delayed like datagrams, but never doubled or late, and cut by cuts of the
 * LAN only. */
void sim_lan_send(struct sim *s, unsigned from, int to, const void *bytes, size_t n);
void sim_wake(struct sim *s, unsigned k); /* its layer's deadline changed outside of a call */

unsigned sim_number(const char *name); /* of a member */
bool sim_up(const struct sim *s, unsigned k); /* runs and is not paused */

/* ---- the other files ---- */

/* One random schedule. 0, or 1 after saying what is wrong. */
int sim_round(uint64_t seed, unsigned members, bool trace);
unsigned sim_round_members(uint64_t seed);
void sim_figures(unsigned percent); /* of the usual number of rounds */
void sim_outage(unsigned members, unsigned rounds); /* one line of them */
void sim_watch_cost(unsigned members);
/* @loss of 1000 datagrams and frames; as many rings as give @pairs watched pairs, one after the other, from @seed on. */
void sim_false_alarms(unsigned hours, unsigned pairs, unsigned loss, uint64_t seed);
bool sim_fault(const char *name); /* plants a fault in the core; false: no such */
const char *sim_fault_name(size_t i); /* NULL after the last */
