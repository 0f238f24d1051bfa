/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* swim_internal - declarations shared by the files of the SWIM state machine, and private to them. Pure: no
 * I/O, clock or logging.
 *
 * The files, from the lowest layer to the highest. A file calls only files that are listed before it.
 *
 * - swim_timer.c, swim_queue.c, swim_suspicion.c: timers, the broadcast queue and the suspicion timeout.
 * - swim_node.c: the member table, and events about members.
 * - swim_ping.c: the table of pings in flight.
 * - swim_send.c: building outgoing datagrams, and gossip rounds.
 * - swim_target.c: the list of fast ping targets.
 * - swim_rules.c: the state changes caused by alive, suspect and dead messages.
 * - swim_probe.c: probes, and pings relayed for other members.
 * - swim_fast_ping.c: frequent pings to the targets.
 * - swim_ack.c: dispatch of acks, nacks and ping timeouts.
 * - swim_input.c: decoding and dispatch of datagrams and push/pull messages.
 * - swim.c: lifecycle, dispatch of timers, commands and queries.
 *
 * The simulator injects bugs by wrapping the functions in the Makefile's SIMWRAP at link time. That works only
 * for calls between files, so do not move one of those functions into the file of its caller. */
#include "common/base/table.h"
#include "common/base/tree.h"
#include "speaker/layer2/memberlist/swim/swim.h"
#include "speaker/layer2/memberlist/swim/swim_queue.h"
#include "speaker/layer2/memberlist/swim/swim_suspicion.h"

constexpr int SWIM_NAME_MAX = 255; /* maximum name length in bytes; Kubernetes allows 253 */
constexpr int SWIM_QUEUE_MAX = 4096; /* maximum queued broadcasts */
constexpr int SWIM_RELAYS_MAX = 1024; /* maximum pings in flight on behalf of other members */
constexpr int SWIM_PINGS_SLOTS = 256;
constexpr int SWIM_TOMBSTONES = 64;
constexpr int SWIM_COMPOUND_PARTS_MAX = 255; /* a compound message stores its part count in one byte */

/* If more fast ping targets than this are unresponsive, the local link is the likely cause, and extra pings
 * are limited to avoid a packet storm. */
constexpr int UNRESPONSIVE_FEW = 8;

enum swim_timer_kind : uint8_t {
        SWIM_TIMER_PROBE, /* the next periodic probe */
        SWIM_TIMER_GOSSIP,
        SWIM_TIMER_PUSH_PULL,
        SWIM_TIMER_FAST_PING, /* the next fast ping to one target */
        /* Kinds from this value on are timeouts that count against another member. One that fires late
         * because this process stalled is extended, but only one time. */
        SWIM_TIMER_FIRST_TIMEOUT,
        SWIM_TIMER_PING = SWIM_TIMER_FIRST_TIMEOUT,
        SWIM_TIMER_SUSPICION,
};

struct swim_timer {
        struct tree_node node;
        uint64_t due_ms, seq; /* seq orders timers that are due at the same time */
        enum swim_timer_kind kind;
        bool armed, extended; /* extended: the timer has had its one extension after a stall */
};

struct swim_node {
        UT_hash_handle hh; /* hashed by name */
        /* Links in the list of dead and left members, ordered by the time of the state change. */
        struct swim_node *older, *newer;
        struct swim_queue_item *broadcast; /* the queued broadcast about this member, or nullptr */
        struct swim_suspect_state *suspect; /* nullptr unless the member is suspect */
        struct swim_fast_ping_target *fast_ping;
        uint8_t *meta;
        uint64_t changed_ms; /* time of the last state change */
        /* When this member was last sent a suspect message because it pinged us while marked dead or left. */
        uint64_t notified_ms;
        size_t index; /* position in swim.nodes[] */
        uint32_t incarnation, n_meta;
        /* Probes in flight to this member. The member is not reaped (removed from the table) while this is
         * nonzero. */
        uint32_t refs;
        uint16_t port;
        uint8_t n_addr, addr[16], vsn[MEMBERLIST_VSN_LEN];
        enum swim_status state;
        char name[];
};

struct swim_suspect_state {
        struct swim_timer timer;
        struct swim_suspicion suspicion;
        struct swim_node *node;
        /* When to ping the suspect next, and the interval, which doubles each time up to suspicion.min_ms. */
        uint64_t next_ping_ms, ping_interval_ms;
};

enum swim_ping_kind : uint8_t {
        SWIM_PING_PROBE, /* a periodic probe, or a probe triggered by a missed fast ping */
        SWIM_PING_FAST,
        SWIM_PING_FAST_INDIRECT, /* a fast ping sent through other members */
        SWIM_PING_RELAY, /* sent on behalf of another member's indirect ping */
};

struct swim_ping { /* A ping in flight. It exists until it is acked or times out. */
        struct swim_timer timer;
        struct swim_ping *next; /* next ping in the same hash slot */
        uint32_t seq;
        enum swim_ping_kind kind;
        bool periodic; /* This is the periodic probe, whose outcome updates the health score. */
        /* A probe has sent its indirect pings, or a fast ping has been counted as missed. */
        bool indirect_sent;
        bool stream_acked; /* probe only: the TCP ping was acked */
        unsigned nacks_expected, nacks;
        struct swim_node *node; /* probe only: the probed member */
        struct swim_fast_ping_target *target; /* fast ping only */
        uint64_t sent_ms, ends_ms; /* ends_ms, probe only: when the probe fails */
        uint64_t round; /* fast ping only: the ping's number among the pings to its target */
        struct swim_addr requester; /* relay only: the member that sent the indirect ping */
        uint32_t requester_seq;
        bool nack_requested;
};

struct swim_fast_ping_target {
        UT_hash_handle hh; /* hashed by name */
        struct swim_timer timer;
        struct swim_node *node; /* nullptr: the member is unknown or was reaped */
        struct swim_addr addr; /* last known address */
        bool has_addr;
        bool unresponsive; /* A ping was missed, and none has been acked since. */
        bool indirect_only; /* The last ack came through another member. */
        bool listed; /* While swim_fast_ping_set() replaces the target list: the target is in the new list. */
        uint32_t incarnation; /* last known incarnation */
        unsigned n_missed, n_acks_while_dead;
        uint32_t rtt_scaled; /* smoothed round-trip time, in eighths of a millisecond */
        /* Round numbers of the last ping sent, the last ping acked, and the last ping acked directly. */
        uint64_t round, acked_round, direct_acked_round;
        /* When a missed fast ping last started a probe, and when an ack from the target, while it was
         * considered dead, last started a push/pull. */
        uint64_t probed_ms, heal_push_pull_ms;
        char name[];
};

/* The record of a dead member that was reaped. It supplies the address if the member later becomes a fast
 * ping target. */
struct swim_tombstone {
        uint64_t hash; /* hash of the member's name; 0: unused entry */
        struct swim_addr addr;
        uint32_t incarnation;
};

struct swim {
        struct swim_conf conf;
        const struct tuning *tuning;
        struct rng rng;
        uint64_t hash_seed;
        struct swim_node *by_name, **nodes, *self, *oldest_dead, *newest_dead;
        size_t n_nodes, cap_nodes, n_dead_or_left;
        uint32_t incarnation, seq; /* the last values used */
        unsigned health;
        bool leaving;

        struct tree timers;
        uint64_t timer_seq, now_ms;
        struct swim_timer probe_timer, gossip_timer, push_pull_timer;
        uint64_t gossip_phase_ms;
        size_t probe_index;
        struct swim_ping *periodic_probe; /* the periodic probe in flight, or nullptr */
        bool probe_deferred; /* The next periodic probe became due while the previous one was in flight. */

        struct swim_ping *pings[SWIM_PINGS_SLOTS]; /* hashed by sequence number */
        size_t n_relays, n_fast_pings;
        struct swim_fast_ping_target *targets;
        /* fast_ping_stretched_ms is the interval after the limit on pings per second is applied. */
        uint32_t fast_ping_interval_ms, fast_ping_timeout_ms, fast_ping_stretched_ms;
        size_t n_targets, n_unresponsive;
        /* Times of the last push/pull with a dead target and of the last conflict event, for rate limits. */
        uint64_t heal_push_pull_ms, conflict_ms;
        struct swim_tombstone tombstones[SWIM_TOMBSTONES];
        /* Tombstones created so far. Beyond SWIM_TOMBSTONES, the oldest is overwritten. */
        size_t n_tombstones;

        struct swim_queue queue;
        struct buf out, msg; /* reused buffers for the outgoing datagram and for one encoded message */
        struct swim_stats stats;
};

/* swim_timer.c */
struct swim_timer *swim_timer_of(struct tree_node *node);
void swim_timer_arm(struct swim *s, struct swim_timer *t, uint64_t at_ms);
void swim_timer_disarm(struct swim *s, struct swim_timer *t);

/* swim_node.c */
struct swim_node *swim_node_find(const struct swim *s, const void *name, size_t n);
/* Adds a member in state dead with incarnation 0. Returns nullptr if the name is invalid or if the table is
 * full of live members. */
struct swim_node *swim_node_new(struct swim *s, const struct memberlist_msg *alive);
void swim_node_drop(struct swim *s, struct swim_node *n);
void swim_node_set_state(struct swim *s, struct swim_node *n, enum swim_status state);
void swim_node_set_meta(struct swim_node *n, const uint8_t *meta, size_t len);
void swim_node_set_addr(struct swim_node *n, struct memberlist_bytes addr, uint16_t port);
/* Removes members that have been dead or left for longer than gossip_to_dead. */
void swim_nodes_reap(struct swim *s);
void swim_nodes_shuffle(struct swim *s);
/* Picks up to @k distinct random members that are @eligible, excluding @except and the local member. Returns
 * their number. */
size_t swim_nodes_pick(struct swim *s, size_t k,
        bool (*eligible)(const struct swim *, const struct swim_node *), const struct swim_node *except,
        struct swim_node **ret);
uint64_t swim_hash(const struct swim *s, const void *name, size_t n);
bool swim_addr_of(struct swim_addr *ret, struct memberlist_bytes addr, uint16_t port);
bool swim_is_dead_or_left(const struct swim_node *n);
struct memberlist_bytes swim_name_of(const struct swim_node *n);
bool swim_node_addr(const struct swim_node *n, struct swim_addr *ret);
struct swim_tombstone *swim_tombstone_find(struct swim *s, uint64_t hash);
void swim_emit(struct swim *s, enum swim_event_type type, const struct swim_node *n, unsigned n_missed,
        const char *message);
void swim_member_of(const struct swim *s, const struct swim_node *n, struct swim_member *ret);

/* swim_ping.c */
struct swim_ping *swim_ping_new(struct swim *s, enum swim_ping_kind kind, uint64_t due_ms);
void swim_ping_drop(struct swim *s, struct swim_ping *p);
struct swim_ping *swim_ping_find(struct swim *s, uint32_t seq);

/* swim_send.c */
/* Sends one message. With @piggyback, as many queued broadcasts are added as the datagram has room for. */
void swim_send(struct swim *s, const struct swim_addr *to, const struct memberlist_msg *m, bool piggyback);
void swim_send_pair(struct swim *s, const struct swim_addr *to, const struct memberlist_msg *a,
        const struct memberlist_msg *b, bool crc);
/* Queues @m for gossip, replacing any earlier broadcast about the member @about. */
void swim_broadcast(struct swim *s, struct swim_node *about, const struct memberlist_msg *m);
/* Returns the local member's alive message. */
struct memberlist_msg swim_self_alive_msg(const struct swim *s);
void swim_gossip(struct swim *s);
void swim_push_pull_due(struct swim *s);
unsigned swim_push_pull_scale(size_t members);
bool swim_is_alive(const struct swim *s, const struct swim_node *n); /* predicate for swim_nodes_pick() */
struct memberlist_msg swim_ping_msg(const struct swim *s, uint32_t seq, struct memberlist_bytes node);
struct memberlist_msg swim_suspect_msg(
        const struct swim *s, struct memberlist_bytes node, uint32_t incarnation);
/* Sends @n a ping and a suspect message, so that it can refute. */
void swim_ping_suspect(struct swim *s, const struct swim_node *n);
/* Asks up to indirect_checks other members to ping @n, using sequence number @seq. Returns how many of them
 * will send a nack on failure. */
unsigned swim_send_indirect_pings(struct swim *s, const struct swim_node *n, uint32_t seq);

/* swim_target.c */
/* True if the target's member is dead, unknown or reaped. False if it is known to have left. */
bool swim_target_is_dead(const struct swim_fast_ping_target *target);
/* Returns the time until the next ping to @target, in milliseconds. */
uint32_t swim_target_period(const struct swim *s, const struct swim_fast_ping_target *target);
void swim_target_set_unresponsive(struct swim *s, struct swim_fast_ping_target *target, bool unresponsive);
/* Like swim_ping_drop(), for a fast ping. */
void swim_target_drop_ping(struct swim *s, struct swim_ping *p);
/* Called when @n was added, became alive again, moved to another address, died or left. @joined is true if @n
 * was unknown, dead or left and is now alive. */
void swim_target_node_changed(struct swim *s, struct swim_node *n, bool joined);
void swim_targets_fini(struct swim *s);

/* swim_rules.c */
void swim_handle_alive(struct swim *s, const struct memberlist_msg *m);
void swim_handle_suspect(struct swim *s, const struct memberlist_msg *m);
void swim_handle_dead(struct swim *s, const struct memberlist_msg *m);
void swim_self_changed(struct swim *s); /* Broadcasts the local member's new incarnation. */
void swim_suspicion_due(struct swim *s, struct swim_suspect_state *suspect);
void swim_adjust_health(struct swim *s, int delta);

/* swim_probe.c */
void swim_probe_due(struct swim *s);
void swim_probe(struct swim *s, struct swim_node *n, bool periodic);
/* Handles the timer of a probe: sends indirect and TCP pings the first time, and ends the probe the second time. */
void swim_probe_timeout(struct swim *s, struct swim_ping *p);
/* Frees the probe. For the periodic probe, also adds @health_delta to the health score. */
void swim_probe_end(struct swim *s, struct swim_ping *p, int health_delta);
/* Frees the relayed ping, and sends its requester an ack or a nack (@type). */
void swim_relay_end(struct swim *s, struct swim_ping *p, enum memberlist_msg_type type);
void swim_handle_indirect_ping(struct swim *s, const struct swim_addr *from, const struct memberlist_msg *m);

/* swim_fast_ping.c */
void swim_fast_ping_due(struct swim *s, struct swim_fast_ping_target *target);
void swim_fast_ping_acked(struct swim *s, struct swim_ping *p);
void swim_fast_ping_missed(struct swim *s, struct swim_ping *p);

/* swim_ack.c */
void swim_handle_ack(struct swim *s, uint32_t seq);
void swim_handle_nack(struct swim *s, uint32_t seq);
void swim_ping_due(struct swim *s, struct swim_ping *p);
