/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - types and functions shared by the files of the failover state machine (failover.h). No other
 * code may include this header. Pure: no I/O, clock or logging. failover.h defines the terms. A liveness
 * check probes a few VIPs of an owner that seems dead, to confirm that the owner is gone from the LAN. */
#include "common/base/table.h"
#include "speaker/failover/failover.h"

#define NEVER UINT64_MAX

enum failover_liveness_phase {
        FAILOVER_LIVENESS_IDLE,
        FAILOVER_LIVENESS_PROBING,
        FAILOVER_LIVENESS_ANSWERED
};

#define FAILOVER_PROBES_PER_S 1000 /* Rate limit for probes, over all VIPs. */
#define FAILOVER_PROBE_BURST  300
/* Delay before the first probe of a handover. The new owner's announcement usually arrives sooner. */
#define YIELD_FIRST_MS 50
/* A peer that was declared down may answer for a VIP again, so it is probed. This is the initial interval. */
#define DEAD_PEER_PROBE_MS     1000
#define DEAD_PEER_PROBE_MAX_MS 30000 /* The interval grows to this limit. */
#define NO_MISS_MS             2000 /* A peer that misses no ping for this long counts as reachable. */
/* A peer that has joined advertises its MAC addresses within this time, if it has any. */
#define NEW_PEER_MS     3000
#define FAILBACK_MAX_MS 300000u
/* A stall or restart of this node no longer lengthens its next failback delay after this long without another
 * one. */
#define FAILBACK_RESET_MS 600000
#define KEEP_MACS_MS      3600000 /* How long the MAC addresses of a dead peer are remembered. */
#define AHEAD_MAX         6
/* Number of VIPs that a liveness check probes on behalf of all VIPs of the owner. */
#define SAMPLE_VIPS 4
/* Time within which the other speakers also learn that a VIP has moved. */
#define MOVE_MS 2000
/* A claim of a VIP that arrives this long after failover_vip.doubted_ms is treated as unrelated to the claim
 * at that time. */
#define DOUBT_MS 10000

struct failover_peer_mac { /* Maps an interface's MAC address to its node. */
        UT_hash_handle hh;
        struct failover_peer *node;
        uint8_t mac[6];
};

struct failover_peer {
        UT_hash_handle hh;
        /* The MAC addresses from the peer's metadata, or from failover_set_peer_macs(). */
        struct failover_peer_mac *macs;
        size_t n_macs;
        enum failover_peer_status status;
        struct node_meta *meta; /* NULL if no metadata was received. */
        bool down; /* This node took over from the peer. Cleared when the peer answers again. */
        /* The peer is pinged at a high rate, typically because this node is its successor for some VIP. */
        bool fast_pinged;
        bool owns_vips; /* The peer owned a VIP when the last desired set arrived. */
        bool is_successor; /* Used only within failover_get_successors(). */
        bool macs_unknown; /* The peer is alive, but its MAC addresses are unknown. */
        unsigned n_candidacies; /* Number of VIPs for which the peer is a candidate. */
        unsigned missed;
        /* When memberlist last reported that the peer joined, and when it last reported a change of status.
         * died_ms is meaningful only if the peer died or left. */
        uint64_t joined_ms, died_ms;
        uint64_t missing_ms; /* Start of the current series of missed pings. */
        uint64_t missed_ms; /* Time of the last missed ping. */
        /* Time of the next probe for whether a peer that seems dead is still on the LAN. */
        uint64_t next_dead_probe_ms;
        size_t dead_probe_cursor;
        /* When this node last announced its VIPs again because the peer, which seemed dead, claimed one of
         * them. */
        uint64_t announced_to_ms;
        uint64_t disputed_ms; /* When the peer was last selected for failover_take_conflicting_peer(). */
        /* State of the liveness check, which probes the LAN to confirm that the peer is down. */
        enum failover_liveness_phase phase;
        uint64_t started_ms, next_ms, answered_ms;
        unsigned probes_sent;
        bool block_reported;
        uint8_t mac[6]; /* The MAC address that answered the probes of the liveness check. */
        size_t sample_vips[SAMPLE_VIPS];
        size_t n_sample_vips;
        char name[];
};

struct failover_vip { /* The state of the VIP at the same index in the desired set. */
        enum failover_state state;
        struct failover_peer *candidates[CANDIDATE_LIST_MAX]; /* Unused elements are NULL. */
        /* Peers that outranked this node until the control loop removed them from the candidate list as dead.
         * If such a peer is in fact alive, the VIP belongs to that peer. */
        struct failover_peer *ahead[AHEAD_MAX];
        /* Number of leading elements of `ahead` that were the first candidate when they died. */
        uint8_t n_firsts;
        /* The node that is believed to answer for the VIP; NULL if none so far. */
        struct failover_peer *owner;
        uint64_t next_ms; /* Deadline, set by failover_vip_wait(); NEVER if nothing is due. */
        uint64_t since_ms; /* When the current state was entered. */
        uint64_t peer_defended_ms; /* When a peer's claim was last countered with an announcement. */
        /* When a foreign host's claim was last countered with an announcement. */
        uint64_t foreign_defended_ms;
        uint64_t warned_ms; /* When a foreign host's claim was last reported. */
        /* Time since which a host that may be a legacy speaker has claimed the VIP. A value before since_ms
         * means that there is no such claim. */
        uint64_t doubted_ms;
        unsigned probes_sent;
        uint64_t blocked_since_ms; /* BLOCKED: when the block began. */
        uint8_t mac[6]; /* BLOCKED: the MAC address that answers. */
        uint8_t foreign_mac[6]; /* The foreign host against which the VIP was last defended. */
        bool owner_answers; /* The owner answers on the LAN, although memberlist considers it dead. */
        /* The owner restarted or stalled after it took this VIP, so its failback delay applies to this VIP
         * too. */
        bool owner_reset;
        bool foreign; /* BLOCKED: the blocker is a foreign host. */
        /* BLOCKED and YIELDING: the event that reports the block or the delayed handover has been emitted. */
        bool reported;
        /* YIELDING: one probe from the successor may be answered, because the successor may in turn be
         * yielding to this node. */
        bool may_reply_to_successor;
        bool waits; /* The VIP is listed in failover.waiting. */
        /* failover_put_vip() changed the VIP, and it has not been evaluated since. Implies `waits`. */
        bool changed;
};

static inline bool failover_vip_is_doubted(const struct failover_vip *p, uint64_t now_ms)
{
        return p->doubted_ms >= p->since_ms && now_ms - p->doubted_ms < DOUBT_MS;
}

struct failover {
        struct failover_conf conf;
        struct failover_peer *peers; /* Hash table keyed by node name. */
        /* Hash table of the MAC addresses of all other nodes. If two alive peers advertise the same address,
         * the first one keeps it. */
        struct failover_peer_mac *macs;
        struct failover_peer *self;
        const struct desired *set;
        struct failover_vip *vips;
        /* Indexes of the VIPs that have, or had, a deadline. Has room for each VIP twice; see
         * tick_waiting(). */
        size_t *waiting;
        size_t n_waiting;
        bool dirty; /* Candidate lists or peers have changed, so every VIP must be evaluated. */
        bool in_failback_delay, leaving;
        struct failover_flags reported_flags;
        uint64_t failback_until_ms;
        /* When this node last started a failback delay for a reason other than the speaker's first start; 0
         * if never. */
        uint64_t last_flap_ms;
        uint32_t failback_delay_ms; /* Length of the current failback delay. */
        uint64_t due_ms;
        unsigned tokens; /* Number of probes that the rate limit allows right now. */
        uint64_t tokens_ms;
        /* The result of failover_get_fast_ping_peers() may have changed since the last call. */
        bool fast_ping_changed;
        uint64_t fast_ping_hash; /* Hash of the peer names in the last result of that function. */
        size_t n_macs_unknown;
        bool blocked_changed;
        uint32_t handover_ms; /* The value of failover_event.handover_ms for the next event. */
        struct failover_peer *disputed; /* See failover_take_conflicting_peer(). */
};

/* ---- peer.c ---- */
/* Returns NULL for an unknown peer. */
struct failover_peer *failover_peer_find(const struct failover *d, const char *name);
/* Finds or creates the peer. Returns NULL if allocation fails. */
struct failover_peer *failover_peer_get(struct failover *d, const char *name);
void failover_peer_free(struct failover *d, struct failover_peer *n);
/* Takes ownership of @meta. */
void failover_peer_set_meta(struct failover *d, struct failover_peer *n, struct node_meta *meta);
/* Call after every change of the peer's status or MAC addresses. */
void failover_peer_update_macs_unknown(struct failover *d, struct failover_peer *n);
bool failover_peer_is_up(const struct failover *d, const struct failover_peer *n);
/* True if @n is MetalLB's Go speaker. Such a speaker answers for every VIP for which it is the first alive
 * candidate, regardless of any node's links and flags. It starts when it learns that it is elected, and
 * continues until some time after it no longer is, or until its process exits. It never probes, and gives no
 * signal when it stops. */
bool failover_peer_is_legacy(const struct failover *d, const struct failover_peer *n);
/* True if the peer's MAC addresses are still remembered. The peer may be dead. */
bool failover_peer_has_macs(const struct failover_peer *n, uint64_t now_ms);
/* True if memberlist considers the peer dead, but the peer may still answer on the LAN. */
bool failover_peer_may_be_alive(const struct failover_peer *n, uint64_t now_ms);
struct failover_peer *failover_peer_by_mac(const struct failover *d, const uint8_t mac[static 6]);
/* True if a peer has just joined and its MAC addresses are unknown. An unknown MAC address may then belong to
 * that peer. */
bool failover_has_new_peer_without_macs(const struct failover *d, uint64_t now_ms);

/* ---- failover.c ---- */
/* Returns the legacy speaker that is believed to keep the VIP until it learns that this node is elected, or
 * NULL if there is none. */
struct failover_peer *failover_legacy_owner(const struct failover *d, size_t vip);
/* Returns the best candidate other than @without, or NULL if there is none. */
struct failover_peer *failover_best_candidate(
        const struct failover *d, size_t vip, const struct failover_peer *without);
/* Returns the index of @n in the VIP's candidate list, or SIZE_MAX if @n is not listed. */
size_t failover_rank(const struct failover *d, size_t vip, const struct failover_peer *n);
/* True if @n precedes this node in the candidate list, or did so before it died. */
bool failover_outranks_self(const struct failover *d, size_t vip, const struct failover_peer *n);
/* Sets the time at which failover_vip_tick() is called for the VIP; NEVER cancels the call. */
void failover_vip_wait(struct failover *d, size_t vip, uint64_t until_ms);
/* Marks the VIP for failover_vip_evaluate(). */
void failover_vip_mark(struct failover *d, size_t vip, uint64_t now_ms);
void failover_vip_set_state(struct failover *d, size_t vip, enum failover_state s, uint64_t now_ms);
void failover_vip_acquire(struct failover *d, size_t vip, enum failover_cause why, uint64_t now_ms);
void failover_vip_lose(
        struct failover *d, size_t vip, enum failover_cause why, struct failover_peer *to, uint64_t now_ms);
void failover_vip_set_owner(struct failover_vip *p, struct failover_peer *n);
void failover_vip_evaluate(struct failover *d, size_t vip, uint64_t now_ms);
void failover_emit_event(struct failover *d, size_t vip, enum failover_event_type type,
        enum failover_cause why, const struct failover_peer *n, const uint8_t *mac);

/* ---- probe.c ---- */
void failover_announce_to(struct failover *d, const struct failover_peer *n);
/* Returns false if no probe can be sent right now. */
bool failover_send_probe(struct failover *d, size_t vip, const uint8_t *mac, uint64_t now_ms);
/* Starts, continues or ends the liveness check of @n. */
void failover_liveness_tick(struct failover *d, struct failover_peer *n, uint64_t now_ms);
/* Reselects the VIPs that the liveness check of @n probes, after the indexes of the VIPs have changed.
 * Ends the check if there are none. */
void failover_liveness_rebase(struct failover *d, struct failover_peer *n);
void failover_liveness_answered(struct failover *d, struct failover_peer *n, size_t vip,
        const uint8_t mac[static 6], uint64_t now_ms);
void failover_liveness_end(struct failover *d, struct failover_peer *n);
/* True if the VIP's owner seems to be down, but answers on the LAN. */
bool failover_liveness_blocks(const struct failover *d, size_t vip);
void failover_vip_tick(struct failover *d, size_t vip, uint64_t now_ms);
/* Puts the VIP in the BLOCKED state, because @mac of the peer @by answers for it. @by is NULL if @mac belongs
 * to no known peer: to a foreign host, or to a speaker whose MAC address is unknown. */
void failover_vip_block(struct failover *d, size_t vip, struct failover_peer *by, const uint8_t mac[static 6],
        bool report, uint64_t now_ms);
/* A VIP that a peer blocks is probed about once a second. To end the block sooner when that peer dies,
 * failover_vip_fast_ping_blocker() has the peer pinged, and failover_on_blocker_ping_missed() probes the LAN
 * at once when the peer starts missing pings. */
void failover_vip_fast_ping_blocker(struct failover *d, size_t vip);
void failover_on_blocker_ping_missed(struct failover *d, const struct failover_peer *n, uint64_t now_ms);
/* Called when the MAC addresses of @n have become known, so that none of them counts as a foreign host any
 * longer. */
void failover_on_peer_macs_learned(struct failover *d, struct failover_peer *n);
