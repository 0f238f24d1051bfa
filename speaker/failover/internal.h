/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - types and functions shared by the files of the failover state machine (failover.h). No other
 * code may include this header. Pure: no I/O, clock or logging. */
#include "common/base/table.h"
#include "speaker/failover/failover.h"

#define NEVER UINT64_MAX

enum failover_liveness_phase {
        FAILOVER_LIVENESS_IDLE,
        FAILOVER_LIVENESS_PROBING,
        FAILOVER_LIVENESS_ANSWERED
};

#define FAILOVER_PROBES_PER_S  1000 /* over all addresses */
#define FAILOVER_PROBE_BURST   300
#define YIELD_FIRST_MS         50 /* an announcement comes sooner; after it, it is asked for */
#define DEAD_PEER_PROBE_MS     1000 /* an address of whom was given up may be answered for again ... */
#define DEAD_PEER_PROBE_MAX_MS 30000 /* ... and less and less often is it asked whether it is */
#define NO_MISS_MS             2000 /* who misses no ping for so long is there */
#define NEW_PEER_MS            3000 /* who has come has told its MACs by then, if it has any */
#define FAILBACK_MAX_MS        300000u
#define FAILBACK_RESET_MS      600000 /* after so long without another one, that a node flapped is forgotten */
#define KEEP_MACS_MS           3600000 /* the MACs of a dead node */
#define AHEAD_MAX              6
#define SAMPLE_VIPS            4 /* addresses that stand for all of an owner's */
#define MOVE_MS                2000 /* in which others have heard, too, that an address has moved */
#define DOUBT_MS               10000 /* then it is another story */

struct failover_peer_mac { /* which node an interface belongs to */
        UT_hash_handle hh;
        struct failover_peer *node;
        uint8_t mac[6];
};

struct failover_peer {
        UT_hash_handle hh;
        struct failover_peer_mac *macs; /* of its meta */
        size_t n_macs;
        enum failover_peer_status status;
        struct node_meta *meta; /* NULL: not told */
        bool down; /* we took over from it; until it answers again */
        bool fast_pinged; /* some address is its, and ours after it */
        bool owns_vips; /* the holder of some address, when the set came */
        bool is_successor; /* within failover_get_successors() */
        bool macs_unknown; /* lives, and where it is on the LAN is not known */
        unsigned n_candidacies; /* for so many addresses */
        unsigned missed;
        uint64_t joined_ms, died_ms; /* when the ring said so last */
        uint64_t missing_ms; /* since when it misses pings */
        uint64_t missed_ms; /* when it last missed one */
        uint64_t next_dead_probe_ms; /* when to ask next whether it is on the LAN all the same */
        size_t dead_probe_cursor;
        uint64_t announced_to_ms; /* when it, dead for the ring, was last told all that is ours */
        uint64_t disputed_ms; /* when it was last given by failover_take_conflicting_peer() */
        /* The inquest: is it really gone? */
        enum failover_liveness_phase phase;
        uint64_t started_ms, next_ms, answered_ms;
        unsigned probes_sent;
        bool block_reported;
        uint8_t mac[6]; /* that answered */
        size_t sample_vips[SAMPLE_VIPS];
        size_t n_sample_vips;
        char name[];
};

struct failover_vip { /* one address, at the same position as in the set */
        enum failover_state state;
        struct failover_peer *candidates[CANDIDATE_LIST_MAX]; /* NULL behind its end */
        /* Were before us in line until the control loop heard that they are dead: if they live, it is theirs. */
        struct failover_peer *ahead[AHEAD_MAX];
        uint8_t n_firsts; /* of ahead: they died as the first in line */
        struct failover_peer *owner; /* who answers for it as far as we know; NULL: nobody so far */
        uint64_t next_ms; /* NEVER: nothing is due; set by failover_vip_wait() */
        uint64_t since_ms; /* of the state */
        uint64_t peer_defended_ms; /* when a rival's claim was last met with an announcement */
        uint64_t foreign_defended_ms; /* ... and a stranger's */
        uint64_t warned_ms; /* when a stranger's was last reported */
        uint64_t
                doubted_ms; /* since when somebody claims it who may be one of MetalLB's; before since_ms: not now */
        unsigned probes_sent;
        uint64_t blocked_since_ms; /* HOLD: since when */
        uint8_t mac[6]; /* HOLD: who answers */
        uint8_t foreign_mac[6]; /* the stranger against whom it was announced last */
        bool owner_answers; /* its holder answers on the LAN, though the ring takes it for dead */
        bool owner_reset; /* its holder has said that it wants nothing since it became the holder */
        bool foreign; /* HOLD: it is one */
        bool reported; /* HOLD, YIELD: the event was given */
        bool may_reply_to_successor; /* YIELD: one question of its successor may be answered: that may be yielding to us */
        bool waits; /* stands in duty.waiting */
        bool changed; /* by failover_put_vip(), and not considered since; it waits */
};

static inline bool failover_vip_is_doubted(const struct failover_vip *p, uint64_t now_ms)
{
        return p->doubted_ms >= p->since_ms && now_ms - p->doubted_ms < DOUBT_MS;
}

struct failover {
        struct failover_conf conf;
        struct failover_peer *peers; /* by name */
        struct failover_peer_mac
                *macs; /* of all other nodes; of two that claim the same and live, the first */
        struct failover_peer *self;
        const struct desired *set;
        struct failover_vip *vips;
        size_t *waiting; /* positions of those for which something is, or was, due; room for each twice: see tick_waiting() */
        size_t n_waiting;
        bool dirty; /* lines or nodes changed: look at every address */
        bool in_failback_delay, leaving;
        struct failover_flags reported_flags;
        uint64_t failback_until_ms;
        uint64_t
                last_flap_ms; /* when it last had to withhold itself though it had not just started; 0: never */
        uint32_t failback_delay_ms; /* how long, this time */
        uint64_t due_ms;
        unsigned tokens; /* questions that may be sent now */
        uint64_t tokens_ms;
        bool fast_ping_changed; /* perhaps, since the names were given last */
        uint64_t fast_ping_hash; /* of those */
        size_t n_macs_unknown;
        bool blocked_changed;
        uint32_t handover_ms; /* of the event that comes next */
        struct failover_peer *disputed; /* see failover_take_conflicting_peer() */
};

/* duty_node.c */
struct failover_peer *failover_peer_find(
        const struct failover *d, const char *name); /* NULL: never heard of */
struct failover_peer *failover_peer_get(
        struct failover *d, const char *name); /* made if need be; NULL: no memory */
void failover_peer_free(struct failover *d, struct failover_peer *n);
void failover_peer_set_meta(struct failover *d, struct failover_peer *n, struct node_meta *meta); /* taken */
void failover_peer_update_macs_unknown(
        struct failover *d, struct failover_peer *n); /* after every change of its status or its MACs */
bool failover_peer_is_up(const struct failover *d, const struct failover_peer *n);
/* A speaker of MetalLB's. It answers for what it is the first living one in line for, whatever anybody's links and wishes are:
 * from when it hears of that until some time after it has ended, or until its process has. It asks nobody, and nothing is heard
 * of it when it ceases. */
bool failover_peer_is_legacy(const struct failover *d, const struct failover_peer *n);
bool failover_peer_has_macs(
        const struct failover_peer *n, uint64_t now_ms); /* its MACs are, though it may be dead */
/* The ring takes it for dead, and it may answer on the LAN. */
bool failover_peer_may_be_alive(const struct failover_peer *n, uint64_t now_ms);
struct failover_peer *failover_peer_by_mac(const struct failover *d, const uint8_t mac[static 6]);
/* A MAC that nobody has told: one that has just come may have it. */
bool failover_has_new_peer_without_macs(const struct failover *d, uint64_t now_ms);

/* duty.c */
/* The speaker of MetalLB's that has the address until it hears that it is ours, as far as is known. NULL: none has. */
struct failover_peer *failover_legacy_owner(const struct failover *d, size_t vip);
struct failover_peer *failover_best_candidate(const struct failover *d, size_t vip,
        const struct failover_peer *without); /* in line; NULL: nobody */
size_t failover_rank(
        const struct failover *d, size_t vip, const struct failover_peer *n); /* SIZE_MAX: not in line */
bool failover_outranks_self(
        const struct failover *d, size_t vip, const struct failover_peer *n); /* in line, or before it died */
void failover_vip_wait(
        struct failover *d, size_t vip, uint64_t until_ms); /* for failover_vip_tick(); NEVER: no more */
void failover_vip_mark(struct failover *d, size_t vip, uint64_t now_ms); /* for failover_vip_evaluate() */
void failover_vip_set_state(struct failover *d, size_t vip, enum failover_state s, uint64_t now_ms);
void failover_vip_acquire(struct failover *d, size_t vip, enum failover_cause why, uint64_t now_ms);
void failover_vip_lose(
        struct failover *d, size_t vip, enum failover_cause why, struct failover_peer *to, uint64_t now_ms);
void failover_vip_set_owner(struct failover_vip *p, struct failover_peer *n);
void failover_vip_evaluate(struct failover *d, size_t vip, uint64_t now_ms);
void failover_emit_event(struct failover *d, size_t vip, enum failover_event_type type,
        enum failover_cause why, const struct failover_peer *n, const uint8_t *mac);

/* duty_ask.c */
void failover_announce_to(struct failover *d, const struct failover_peer *n);
bool failover_send_probe(
        struct failover *d, size_t vip, const uint8_t *mac, uint64_t now_ms); /* false: not now */
void failover_liveness_tick(
        struct failover *d, struct failover_peer *n, uint64_t now_ms); /* begins, goes on or ends it */
void failover_liveness_rebase(
        struct failover *d, struct failover_peer *n); /* addresses have other positions now */
void failover_liveness_answered(struct failover *d, struct failover_peer *n, size_t vip,
        const uint8_t mac[static 6], uint64_t now_ms);
void failover_liveness_end(struct failover *d, struct failover_peer *n);
bool failover_liveness_blocks(
        const struct failover *d, size_t vip); /* its owner seems gone, but answers on the LAN */
void failover_vip_tick(struct failover *d, size_t vip, uint64_t now_ms);
/* @by NULL: a stranger, or one of MetalLB's members, which are not known by their MACs. */
void failover_vip_block(struct failover *d, size_t vip, struct failover_peer *by, const uint8_t mac[static 6],
        bool report, uint64_t now_ms);
/* A hold is checked once a second. So that it ends sooner when the member dies that has the address, that one is pinged; and
 * when it begins to miss pings, the LAN is asked at once. */
void failover_vip_fast_ping_blocker(struct failover *d, size_t vip);
void failover_on_blocker_ping_missed(struct failover *d, const struct failover_peer *n, uint64_t now_ms);
void failover_on_peer_macs_learned(struct failover *d,
        struct failover_peer *n); /* its MACs are known now: none of them is a stranger's */
