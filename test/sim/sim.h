/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* sim - simulates a whole memberlist cluster in one process, on a virtual clock.
 *
 * Every member runs the production SWIM code. The network loses, delays, duplicates and reorders packets and
 * can be partitioned, and members can pause or crash. Everything is derived from the seed, so a run replays
 * exactly.
 *
 * A layer (struct sim_layer) can run on top of every member. It receives the member's events and timer ticks,
 * and exchanges frames with the other members. Member k is named "n<k>" and has the address
 * 10.0.0.0 + k + 1. */
#include "common/base/alloc.h"
#include "speaker/layer2/memberlist/join.h"
#include "speaker/layer2/memberlist/swim/swim.h"

constexpr int SIM_WHEEL = 4096; /* maximum delay of a packet, in milliseconds */
constexpr int SIM_CUTS = 8;
constexpr int SIM_FAST_PING_TARGETS = 8; /* maximum fast ping targets per member */
constexpr int SIM_FAST_PING_MS = 100; /* fast ping interval */
constexpr int SIM_FAST_PING_TIMEOUT_MS = 100; /* fast ping ack timeout */
/* A join that has not connected by then counts as failed. A real kernel would retry the connection. */
constexpr int SIM_DIAL_MS = 1000;
constexpr int SIM_INBOX = 4096; /* packets buffered for a paused process */

struct sim;

struct sim_layer {
        void *(*start)(struct sim *s, unsigned k);
        void (*stop)(void *layer);
        void (*event)(void *layer, const struct swim_event *ev);
        void (*frame)(void *layer, unsigned from, const void *bytes, size_t n);
        void (*tick)(void *layer, uint64_t now_ms);
        uint64_t (*deadline)(const void *layer);
        /* False if a fault that only the layer knows blocks gossip from member @from to member @to. */
        bool (*reaches)(const struct sim *s, unsigned from, unsigned to);
};

struct sim_cut { /* A network partition: members on side A cannot reach the others. */
        bool on, both_ways, datagrams, streams;
        bool *in_a; /* per member: true if it is on side A */
};

struct sim_node {
        struct swim *swim; /* nullptr: the node is down */
        void *layer;
        void *callback_ctx; /* context of the SWIM callbacks in members.c */
        unsigned k, generation;
        bool paused;
        unsigned latency_ms; /* additional delay of each packet from or to this node */
        char name[16];
        uint64_t disturbed_ms; /* time of this node's last start, stop, pause, resume or isolation */
        uint64_t silent_ms; /* when the node last crashed or was paused */
        struct join_list joins; /* lists all other nodes as peers */
        uint64_t *dialed_ms; /* per peer: start time of the join in progress; 0: none */
        uint64_t next_join_ms; /* when to check next for peers to join */
        uint32_t incarnation; /* the highest incarnation that the node ever had */
        struct sim_packet *inbox, **inbox_end; /* packets received while paused */
        size_t n_inbox, heap_at;
        uint64_t wake_ms;
        unsigned targets[SIM_FAST_PING_TARGETS];
        /* Time of the first miss in the current series; 0: none since the last ack. */
        uint64_t first_miss_ms[SIM_FAST_PING_TARGETS];
        uint64_t third_miss_ms[SIM_FAST_PING_TARGETS];
        unsigned n_targets;
};

struct sim_conf {
        unsigned n;
        uint64_t seed;
        bool by_join; /* True: the cluster forms by joining. False: it starts fully formed. */
        const struct sim_layer *layer;
        /* Receives every member's events, before that member's layer does. */
        void (*event)(void *ctx, struct sim *s, struct sim_node *at, const struct swim_event *ev);
        void *ctx;
};

struct sim {
        struct sim_conf conf;
        struct tuning tuning;
        struct rng rng;
        uint64_t now_ms, net_ms; /* net_ms is the time of the last cut or heal */
        struct sim_node *nodes;
        struct sim_cut cuts[SIM_CUTS];
        unsigned loss, duplicate, late; /* probabilities per 1000 datagrams */
        unsigned delay_min, delay_max, delay_late; /* in milliseconds */
        struct sim_packet *wheel[SIM_WHEEL], **wheel_end[SIM_WHEEL];
        size_t n_in_flight;
        struct sim_node **heap; /* min-heap by wake_ms */
        size_t n_heap;
        bool forming; /* The initial cluster is being set up, so no packets are delivered. */
        bool trace;
        bool interrupted; /* Makes sim_run() return at the end of this millisecond. The caller clears it. */
        uint64_t n_packets, n_events;
};

struct sim *sim_new(const struct sim_conf *conf);
struct sim *sim_free(struct sim *s);
void sim_run(struct sim *s, uint64_t until_ms);

/* Starts or restarts node @k, which immediately joins up to three others. */
void sim_start(struct sim *s, unsigned k);
void sim_crash(struct sim *s, unsigned k);
void sim_leave(struct sim *s, unsigned k); /* Leaves gracefully. Call sim_crash() to end the process. */
void sim_pause(struct sim *s, unsigned k, bool paused);
void sim_set_fast_ping(struct sim *s, unsigned k, const unsigned *targets, unsigned n);
/* Creates a partition and returns its index, or -1 if all cut slots are in use. @in_a marks the members on
 * side A and is copied. */
int sim_cut(struct sim *s, const bool *in_a, bool both_ways, bool datagrams, bool streams);
void sim_heal(struct sim *s, int cut);
bool sim_reaches(const struct sim *s, unsigned from, unsigned to, bool stream);
/* Returns the delay of one packet, or -1 if the packet is lost. @to may be a host that is not a member. */
int sim_transit_ms(struct sim *s, unsigned from, unsigned to);
/* Passes a frame to the layer of member @to after @delay_ms. Partitions do not apply. */
void sim_send_frame(
        struct sim *s, unsigned from, unsigned to, const void *bytes, size_t n, unsigned delay_ms);
/* Call this if the layer's deadline changed outside a simulator callback. */
void sim_wake(struct sim *s, unsigned k);

unsigned sim_member_index(const char *name); /* returns k for the member name "n<k>" */
bool sim_is_running(const struct sim *s, unsigned k); /* true if the node is up and not paused */

/* ---- Entry points in round.c, timings.c and bugs.c ---- */

/* Runs one random fault schedule. Returns 0, or 1 after printing the violated invariant. */
int sim_run_schedule(uint64_t seed, unsigned members, bool trace);
unsigned sim_schedule_members(uint64_t seed);
/* Prints all timings, using @percent of the usual number of rounds. */
void sim_print_timings(unsigned percent);
/* Prints one row of the timings: the outage after an owner dies. */
void sim_measure_outage(unsigned members, unsigned rounds);
void sim_measure_fast_ping_cost(unsigned members);
/* Prints the packets per second and the heap that failover needs at rest. */
void sim_measure_failover_cost(unsigned members, unsigned vips);
/* Counts takeovers from live owners when @loss of 1000 datagrams and frames are lost. Runs clusters one after
 * another, starting at @seed, until @pairs fast-pinged pairs are covered. */
void sim_measure_false_failovers(unsigned hours, unsigned pairs, unsigned loss, uint64_t seed);
bool sim_inject_fault(const char *name); /* Injects the named bug. Returns false for an unknown name. */
const char *sim_fault_name(size_t i); /* nullptr after the last name */
/* Returns the failover invariant that must catch the injected bug, or nullptr. */
const char *sim_fault_invariant(void);
