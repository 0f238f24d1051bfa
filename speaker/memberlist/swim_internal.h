/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* swim_int - what the files of the core share; nobody else includes it. Pure.
 *
 * swim.c: birth, time, orders, questions. swim_node.c: the table of members. swim_rules.c: what a message does to it.
 * swim_input.c: from datagrams and push/pulls to rules. swim_send.c: from rules to datagrams. swim_probe.c: pings in
 * flight and the probe loop. swim_watch.c: the close watch. */
#include "common/base/table.h"
#include "common/base/tree.h"
#include "speaker/memberlist/swim.h"
#include "speaker/memberlist/swim_queue.h"
#include "speaker/memberlist/swim_suspicion.h"

#define SWIM_NAME_MAX    255 /* bytes; Kubernetes allows 253 */
#define SWIM_QUEUE_MAX   4096 /* broadcasts waiting */
#define SWIM_RELAYS_MAX  1024 /* pings in flight for others */
#define SWIM_PINGS_SLOTS 256
#define SWIM_GRAVES      64
#define SWIM_PARTS_MAX   255 /* a compound counts them in one byte */

enum swim_timer_kind {
        TIMER_PROBE, /* the ordinary probe's next turn */
        TIMER_GOSSIP,
        TIMER_PUSH_PULL,
        TIMER_WATCH, /* a watched member's next ping */
        TIMER_VERDICTS, /* from here on: something is held against somebody when it fires */
        TIMER_PING = TIMER_VERDICTS,
        TIMER_SUSPICION,
};

struct swim_timer {
        struct tree_node node;
        uint64_t at, seq; /* seq orders what is due at the same time */
        uint8_t kind;
        bool armed, spared; /* spared: it fired late once, and was given more time */
};

struct swim_node {
        UT_hash_handle hh; /* by name */
        struct swim_node *older, *newer; /* among the gone (dead, left), by when that was */
        struct swim_item *item; /* what is being told about it */
        struct swim_accused *accused; /* while suspected */
        struct swim_watched *watched;
        uint8_t *meta;
        uint64_t changed_ms; /* state */
        uint64_t told_ms; /* that it is held for gone, though it lives */
        size_t index; /* in nodes[] */
        uint32_t incarnation, n_meta;
        uint32_t refs; /* probes in flight; not forgotten while there are some */
        uint16_t port;
        uint8_t n_addr, addr[16], vsn[GOSSIP_VSN_LEN], state; /* enum swim_status */
        char name[];
};

struct swim_accused {
        struct swim_timer timer;
        struct swim_suspicion s;
        struct swim_node *of;
        uint64_t ask_ms, gap_ms; /* it is asked then, and after twice as long, up to min_ms */
};

enum swim_ping_kind {
        PING_PROBE, /* the ordinary one, or one that a watch's miss brought forward */
        PING_WATCH,
        PING_WATCH_VIA, /* through others */
        PING_RELAY, /* for another member */
};

struct swim_ping { /* in flight, until answered or too late */
        struct swim_timer timer;
        struct swim_ping *next; /* in its slot */
        uint32_t seq;
        uint8_t kind;
        bool by_turn; /* probe: the ordinary one; scores */
        bool asked_others, stream_ok;
        unsigned nacks_due, nacks;
        struct swim_node *of; /* probe */
        struct swim_watched *watched;
        uint64_t sent_ms, ends_ms;
        uint64_t round; /* watch */
        struct swim_addr asker; /* relay */
        uint32_t asker_seq;
        bool nack;
};

struct swim_watched {
        UT_hash_handle hh; /* by name */
        struct swim_timer timer;
        struct swim_node *of; /* NULL: not known, or forgotten */
        struct swim_addr at; /* where it was seen last */
        bool has_at, missing, by_others, listed, fresh;
        uint32_t incarnation; /* of then */
        unsigned n_missed, n_heals;
        uint32_t rtt_ms; /* smoothed, times 8 */
        uint64_t round, answered, direct; /* pings are numbered; the last answered, by itself */
        uint64_t probed_ms, healed_ms;
        char name[];
};

struct swim_grave { /* a dead member that was forgotten: whoever is told to watch it finds it here */
        uint64_t hash; /* of its name; 0: none */
        struct swim_addr at;
        uint32_t incarnation;
};

struct swim {
        struct swim_conf conf;
        const struct tuning *tuning;
        struct rng rng;
        uint64_t hash_seed;
        struct swim_node *by_name, **nodes, *self, *gone_first, *gone_last;
        size_t n_nodes, cap_nodes, n_gone;
        char *name;
        uint32_t incarnation, seq; /* last used */
        unsigned health;
        bool leaving;

        struct tree timers;
        uint64_t timer_seq, now_ms;
        struct swim_timer probe_timer, gossip_timer, push_pull_timer;
        uint64_t gossip_phase_ms;
        size_t probe_index;
        struct swim_ping *probing; /* the ordinary probe */
        bool probe_held; /* its next turn came while it was under way */

        struct swim_ping *pings[SWIM_PINGS_SLOTS]; /* by seq */
        size_t n_relays, n_watch_pings;
        struct swim_watched *watched;
        uint32_t watch_every_ms, watch_timeout_ms, watch_stretched_ms;
        size_t n_watched, n_missing;
        uint64_t healed_ms, conflict_ms;
        struct swim_grave graves[SWIM_GRAVES];
        size_t n_graves; /* used so far; beyond SWIM_GRAVES the oldest goes */

        struct swim_queue queue;
        struct buf out, msg;
        struct swim_counts counts;
};

/* swim.c */
void swim_arm(struct swim *s, struct swim_timer *t, uint64_t at_ms);
void swim_disarm(struct swim *s, struct swim_timer *t);
void swim_emit(struct swim *s, enum swim_event_type type, const struct swim_node *n, unsigned n_missed,
        const char *words);
void swim_member_of(const struct swim *s, const struct swim_node *n, struct swim_member *ret);

/* swim_node.c */
struct swim_node *swim_node_find(const struct swim *s, const void *name, size_t n);
/* As dead, with incarnation 0. NULL: no memory, or the table is full of members that live. */
struct swim_node *swim_node_new(struct swim *s, const struct gossip_msg *alive);
void swim_node_drop(struct swim *s, struct swim_node *n);
void swim_node_set_state(struct swim *s, struct swim_node *n, enum swim_status state);
int swim_node_set_meta(struct swim_node *n, const uint8_t *meta, size_t len);
void swim_node_set_addr(struct swim_node *n, struct gossip_bytes addr, uint16_t port);
void swim_nodes_reap(struct swim *s); /* forgets those that are gone long enough */
void swim_nodes_shuffle(struct swim *s);
/* Up to @k different ones, at random. */
size_t swim_nodes_pick(struct swim *s, size_t k, bool (*fits)(const struct swim *, const struct swim_node *),
        const struct swim_node *except, struct swim_node **ret);
uint64_t swim_hash(const struct swim *s, const void *name, size_t n);
bool swim_addr_of(struct swim_addr *ret, struct gossip_bytes addr, uint16_t port);
bool swim_is_gone(const struct swim_node *n);
struct gossip_bytes swim_name_of(const struct swim_node *n);

/* swim_rules.c */
void swim_alive(struct swim *s, const struct gossip_msg *m);
void swim_suspect(struct swim *s, const struct gossip_msg *m);
void swim_dead(struct swim *s, const struct gossip_msg *m);
void swim_self_changed(struct swim *s); /* a new incarnation of us goes out */
void swim_suspicion_expired(struct swim *s, struct swim_accused *a);
void swim_health(struct swim *s, int delta);

/* swim_send.c */
/* One message; @piggyback: with as many broadcasts as fit. */
void swim_send(struct swim *s, const struct swim_addr *to, const struct gossip_msg *m, bool piggyback);
void swim_send_pair(struct swim *s, const struct swim_addr *to, const struct gossip_msg *a,
        const struct gossip_msg *b, bool crc);
void swim_broadcast(struct swim *s, struct swim_node *about, const struct gossip_msg *m);
struct gossip_msg swim_self_msg(const struct swim *s); /* that we are alive */
void swim_gossip(struct swim *s);
void swim_push_pull_due(struct swim *s);
unsigned swim_push_pull_scale(size_t members);
bool swim_is_alive(const struct swim *s, const struct swim_node *n); /* for swim_nodes_pick() */
struct gossip_msg swim_ping_msg(const struct swim *s, uint32_t seq, struct gossip_bytes node);
struct gossip_msg swim_suspect_msg(const struct swim *s, struct gossip_bytes node, uint32_t incarnation);

/* swim_probe.c */
void swim_probe_due(struct swim *s);
void swim_probe(struct swim *s, struct swim_node *n, bool by_turn);
void swim_relay(struct swim *s, const struct swim_addr *from, const struct gossip_msg *m);
void swim_ack(struct swim *s, uint32_t seq);
void swim_nack(struct swim *s, uint32_t seq);
void swim_ping_due(struct swim *s, struct swim_ping *p);
struct swim_ping *swim_ping_new(struct swim *s, enum swim_ping_kind kind, uint64_t due_ms);
void swim_ping_drop(struct swim *s, struct swim_ping *p);
struct swim_ping *swim_ping_find(struct swim *s, uint32_t seq);
void swim_ask_suspect(struct swim *s, const struct swim_node *n); /* it is told, and may answer */
/* Asks up to indirect_checks others to ping @n under @seq; returns how many will say so when they fail. */
unsigned swim_ask_others(struct swim *s, const struct swim_node *n, uint32_t seq);

/* swim_watch.c */
void swim_watch_due(struct swim *s, struct swim_watched *w);
void swim_watch_acked(struct swim *s, struct swim_ping *p);
void swim_watch_missed(struct swim *s, struct swim_ping *p);
/* New, alive again or elsewhere, gone. @joined: a new life. */
void swim_watch_known(struct swim *s, struct swim_node *n, bool joined);
void swim_watch_forget(struct swim *s, struct swim_node *n);
void swim_watch_fini(struct swim *s);
