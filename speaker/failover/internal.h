/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - types and functions shared by the files of the failover state machine (failover.h). No other
 * code may include this header. Pure: no I/O, clock or logging.
 *
 * Each file calls only files that are listed above it:
 *
 *   peer.c        the table of peers, and what this node knows about its own connectivity
 *   candidates.c  what each candidate has stated about a VIP, and the failover order
 *   transition.c  the table of states, and the effects of a transition
 *   forwarding.c  the forwarding check
 *   send.c        heartbeats, statements, and the checks of a silent owner
 *   standby.c, first_use.c, owner.c   the rules of each state
 *   evaluate.c    applies the rules to one VIP
 *   receive.c, config.c, failover.c, query.c   the functions of failover.h */
#include <string.h>

#include "common/base/rng.h"
#include "common/base/table.h"
#include "speaker/failover/failover.h"
#include "speaker/failover/message.h"

#define NEVER UINT64_MAX

/* Timings that follow from T, the value of --failover-time-ms. */
#define T_MS(d)         ((uint64_t)(d)->conf.failover_ms)
#define HEARTBEAT_MS(d) (T_MS(d) / 7) /* Interval between the first standby's requests to the owner. */
#define ROUND_MS(d)     (T_MS(d) / 16) /* Interval between attempts to reach a silent owner. */
/* Head start of each better candidate in a takeover. Such a candidate may notice the owner's silence two
 * heartbeats later. */
#define STAGGER_MS(d) (T_MS(d) / 3)

#define ROUNDS_MIN 6 /* A takeover needs this many unanswered checks, however much time has passed. */

#define SKEW_MS  2000 /* Time within which all speakers normally learn of a change in the API. */
#define BLIND_MS 3000 /* Additional wait before a takeover if this node has no gateway and no witness. */

enum failover_contact {
        CONTACT_OK,
        CONTACT_LATE, /* A request has gone unanswered for a heartbeat interval. */
        CONTACT_LOST, /* Requests have gone unanswered for so long that the peer is not waited for. */
};

enum failover_watch { /* How closely this node follows a peer. Ordered from least to most. */
        WATCH_NONE,
        WATCH_SLOW, /* The peers at this level share a fixed rate of requests. */
        WATCH_SECOND, /* One request every T/2. */
        WATCH_FAST, /* One request every heartbeat interval. */
        WATCH_CHECK, /* The peer is an owner whose speaker is away, so its node is pinged too. */
};

enum failover_verdict { VERDICT_NONE, VERDICT_PASSED, VERDICT_INCONCLUSIVE, VERDICT_FAILED };

struct failover_scope { /* The forwarding check of one peer, for the VIPs of one LAN and address family. */
        unsigned lan; /* 0 if the entry is free. */
        uint8_t family;
        bool wanted, gating; /* The check should run; and a failback to the peer waits for its verdict. */
        bool answered, pinged; /* The peer has answered a SYN, or a ping, at some time. */
        enum failover_verdict verdict;
        uint64_t verdict_ms; /* When a check that is valid for a failback last ended; 0 if none has. */
        /* The current or last check. */
        unsigned round; /* Number of rounds sent; 0 if no check is running. */
        bool by_syn, for_failback, got_ping, got_reference, got_witness;
        uint32_t token;
        uint32_t third_party; /* Bit i is set if round i tested a VIP that a third node owns. */
        uint64_t started_ms, next_ms;
        size_t cursor, n_checks;
        struct ip ip; /* The VIP of the first round, then the VIP for which the peer tests this node. */
};
#define SCOPES_MAX 8

struct failover_test { /* A SYN that a peer asked for with OWNERSHIP_TEST_ME. */
        struct ip ip;
        uint32_t token;
        uint64_t sent_ms, answered_ms;
};

struct failover_peer {
        UT_hash_handle hh;
        uint64_t id; /* Hash of the name. */
        enum failover_peer_status status;
        uint64_t status_ms; /* When the status last changed. */
        struct node_meta *meta; /* NULL if no metadata was received. */
        struct failover_peer_mac *macs;
        unsigned n_macs;
        bool speaks; /* The peer uses ownership messages; otherwise it is mute. */
        struct failover_route route; /* The memberlist address and the LAN address, as far as known. */
        unsigned n_slots, n_dirty; /* Number of slots that refer to the peer, and of dirty ones. */
        size_t dirty_cursor, refresh_cursor;

        /* The last accepted message. */
        uint64_t session, stamp, echo, udp_stamp;
        uint8_t flags;
        uint32_t rtt_ms; /* Round-trip time of the last answered request. */
        uint64_t heard_ms, udp_ms, lan_ms; /* When it arrived: by any carrier, by UDP, on the LAN. */
        enum failover_contact contact;
        uint64_t silent_ms; /* When the first request that is still unanswered was sent; 0 if none. */
        uint64_t sent_ms; /* When the last request was sent; for a mute peer, when it last missed a ping. */
        bool urgent; /* Send a request now. */
        uint64_t lan_only_ms; /* Since when messages need the LAN; 0 if they do not. */
        bool gossip_cut, cut_reported; /* The peer is heard only on the LAN; and an event says so. */

        /* Set while VIPs are evaluated, and reset before all VIPs are evaluated. */
        enum failover_watch watch;
        bool is_owner; /* The peer is watched as the owner of `sample`. */
        bool awaited;
        struct ip sample;

        /* Other evidence: when the node last answered a ping, when a probe was last answered with its MAC
         * address, and when another peer last heard its speaker. */
        uint64_t ping_ms, claim_ms, vouched_ms;
        uint64_t pinged_ms, probed_ms;
        unsigned n_probes;
        uint32_t ping_token, ping_acked;
        bool decoy; /* The last probe went to a MAC address that nobody has, so only a proxy answers it. */
        uint8_t proxied; /* Rises by two if such a probe is answered, and falls by one with each probe. */
        unsigned rounds; /* Number of checks since the last evidence that the node is alive. */

        struct failover_scope scopes[SCOPES_MAX];
        struct failover_test tests[SCOPES_MAX];
        char name[];
};

struct failover_slot { /* One node's last statement about one VIP. */
        struct failover_peer *peer;
        uint32_t epoch;
        int32_t score;
        uint8_t role, fitness, flags, mac[6];
        bool known; /* The node has made a statement since it started. */
        bool offered; /* The node may still accept an offer, because it has not confirmed the withdrawal. */
        bool dirty; /* The node has not confirmed this node's current statement. */
};

struct failover_vip { /* The state of the VIP at the same index in the desired set. */
        uint64_t due_ms; /* When the VIP must be evaluated; NEVER if nothing is due. */
        /* The candidate list (n_listed slots), followed by unlisted nodes that have a part in the VIP. */
        struct failover_slot *slots;
        uint8_t n_slots, n_listed, n_dirty;
        uint8_t state;
        uint32_t epoch; /* Grows with each move. An even epoch is provisional; see failover_acquire(). */
        struct failover_peer *owner; /* NULL if unknown. */
        struct failover_peer *last_owner; /* Like `owner`, but stays set while the VIP has none. */
        struct failover_peer *successor; /* YIELDING: the node that the VIP is offered to, if any. */
        uint64_t list_digest; /* Identifies the candidate list that the slots were built from. */
        uint64_t changed_stamp; /* A reply confirms the statement only if it echoes a later stamp. */
        uint64_t best_ms; /* Since when this node, as a standby, is first in the order; 0 if it is not. */
        uint64_t checked_ms; /* Since when the owner's silence counts. */
        uint64_t since_ms; /* When the current state was entered. */
        /* Since when this node waits for another: for a claim, a returning speaker, an offer, or
         * its own view of the API. 0: it does not. */
        uint64_t waiting_ms;
        struct failover_link link;
        unsigned link_gen; /* `link` is current if this equals failover.link_gen. */
        uint8_t fitness; /* This node's own fitness; FITNESS_N before the first evaluation. */
        bool held; /* The failback delay applies to this VIP. */
        bool stated_held, wanted; /* The flags OWNERSHIP_HELD and OWNERSHIP_WANTED, as last stated. */
        bool probe_first;
        bool next_in_line; /* BACKUP: this node is the first standby. */
        bool answered; /* Some node has answered a SYN for the VIP. */
        uint8_t syns; /* Number of checks that began with this VIP, up to UNCHECKED_SYNS. */
        /* Probes, and the other host that claims the VIP. */
        uint64_t next_ms; /* When the next probe is due; in ACTIVE, 0 if no claim is being looked into. */
        uint64_t blocked_ms; /* Since when another host keeps this node from the VIP; 0 if none does. */
        uint64_t defended_ms; /* When a conflict was last answered with an announcement or an event. */
        uint64_t corrected_ms; /* When a peer's claim was last answered with an announcement. */
        uint8_t probes_sent, n_resolved;
        uint16_t replies; /* Bit i is set if `mac` replied after probe i. */
        uint8_t mac[6];
        uint8_t proxy_macs[2][6]; /* Hosts that answer for the VIP without having it. */
        bool foreign : 1; /* `mac` is known to be a foreign host. */
        bool pinged : 1; /* `mac` answered a ping for the VIP. */
        bool reported : 1; /* The event for the block or the delayed handover has been emitted. */
};
#define UNCHECKED_SYNS 3

/* Consecutive VIPs form a block with a common deadline, so that a tick visits only the blocks in which something
 * is due. The last block has no size limit. */
#define BLOCK_VIPS 64
#define BLOCKS_MAX 1024

struct failover {
        struct failover_conf conf;
        struct rng rng;
        struct failover_peer *peers, *self; /* Hash table keyed by node name. */
        struct failover_peer_mac *macs; /* Hash table of the MAC addresses of all other nodes. */
        const struct desired *set;
        struct failover_vip *vips;
        size_t n_vips; /* Equals set->n between inputs. The set may be freed before this module. */
        bool starting, leaving, restarting;
        bool dirty; /* Every VIP must be evaluated. */
        bool status_changed;
        unsigned link_gen, n_slow, about_cursor;
        uint64_t due_ms, vips_due_ms; /* The next deadline of any kind, and of any VIP. */
        uint64_t block_due_ms[BLOCKS_MAX]; /* No VIP of the block is due earlier. */
        uint64_t sweep_ms; /* When all VIPs are evaluated to lower the watch levels; NEVER if not needed. */
        uint64_t stamp_base, stamp;

        uint64_t failback_until_ms; /* 0 if no failback delay is running. */
        uint64_t recovered_ms; /* When this node last recovered from a fault; 0 if never. */
        uint32_t failback_delay_ms;

        /* This node's connectivity. A witness is any other host that answers this node. */
        uint64_t witness_ms, connected_ms; /* The last witness, and the first one after the last gap. */
        uint64_t peer_witness_ms, witness_asked_ms;
        uint32_t witness_token, verify_token;
        struct ip witness_vip; /* A VIP on the LAN on which witnesses were last asked for. */
        unsigned gateway_lan; /* The LAN on which a gateway that is not a peer has been a witness; or 0. */
        uint64_t gateway_ms; /* When a witness that is not a peer last answered. */
        bool isolated; /* No witness has answered for as long as a takeover needs. */
        uint64_t udp_ms, lan_ms; /* When the last message arrived by UDP, and on the LAN. */
        bool cut_off; /* Neither gossip nor the API server is reachable. */
        bool api_reachable;
        uint64_t api_ms, api_asked_ms;

        unsigned tokens; /* Number of probes that the rate limit allows right now. */
        uint64_t tokens_ms, hello_ms;
        uint8_t hello_mac[6];
};

struct failover_order { /* The candidates that can announce a VIP, best first; see fitness_order(). */
        struct failover_slot *v[CANDIDATE_LIST_MAX];
        size_t n;
        size_t self, owner; /* Positions in `v`; SIZE_MAX if absent. */
        size_t ahead; /* Number of nodes before this one, without the owner; SIZE_MAX if this node is absent. */
};

/* One claim after a decoy probe may be an announcement or a late reply. Several are the work of a proxy. */
#define PROXIED_MIN 2
#define PROXIED_MAX 8

#define NOBODY_MAC ((const uint8_t[6]){ 0x02, 'm', 'l', 'b', 0, 0 })

static inline bool mac_equal(const uint8_t a[static 6], const uint8_t b[static 6])
{
        return memcmp(a, b, 6) == 0;
}

static inline bool mac_is_set(const uint8_t mac[static 6])
{
        return memcmp(mac, "\0\0\0\0\0", 6) != 0;
}

static inline void failover_wake(struct failover *d, uint64_t at_ms)
{
        d->due_ms = MIN(d->due_ms, at_ms);
}

static inline void failover_wake_all(struct failover *d)
{
        d->dirty = true;
        d->due_ms = 0;
}

static inline size_t failover_index(const struct failover *d, const struct failover_vip *v)
{
        return (size_t)(v - d->vips);
}

static inline void failover_wake_vip(struct failover *d, struct failover_vip *v, uint64_t at_ms)
{
        uint64_t *block_due_ms =
                &d->block_due_ms[MIN(failover_index(d, v) / BLOCK_VIPS, (size_t)BLOCKS_MAX - 1)];

        v->due_ms = MIN(v->due_ms, at_ms);
        *block_due_ms = MIN(*block_due_ms, at_ms);
        d->vips_due_ms = MIN(d->vips_due_ms, at_ms);
        failover_wake(d, at_ms);
}

/* True if @at_ms has come. Otherwise has the VIP evaluated again at that time. */
static inline bool failover_is_due(
        struct failover *d, struct failover_vip *v, uint64_t at_ms, uint64_t now_ms)
{
        if (now_ms < at_ms)
                failover_wake_vip(d, v, at_ms);
        return now_ms >= at_ms;
}

static inline const struct desired_vip *failover_desired(
        const struct failover *d, const struct failover_vip *v)
{
        return &d->set->vips[v - d->vips];
}

static inline struct failover_vip *failover_find_vip(const struct failover *d, const struct ip *ip)
{
        const struct desired_vip *found = d->set->n > 0 ? desired_find(d->set, ip) : NULL;

        return found ? &d->vips[found - d->set->vips] : NULL;
}

/* ---- peer.c ---- */
struct failover_peer *failover_peer_find(const struct failover *d, const char *name);
/* Finds or creates the peer. Returns NULL if allocation fails. */
struct failover_peer *failover_peer_get(struct failover *d, const char *name);
void failover_peer_free(struct failover *d, struct failover_peer *p);
void failover_peer_forget_macs(struct failover *d, struct failover_peer *p);
void failover_peer_add_mac(struct failover *d, struct failover_peer *p, const uint8_t mac[static 6]);
struct failover_peer *failover_peer_by_mac(const struct failover *d, const uint8_t mac[static 6]);
bool failover_peer_is_member(const struct failover *d, const struct failover_peer *p);
bool failover_peer_is_legacy(const struct failover_peer *p);
/* True if the peer's speaker is running and answers, as far as this node knows. */
bool failover_peer_is_reachable(const struct failover *d, const struct failover_peer *p);
/* Recomputes `contact` from the time for which the peer has been silent. */
void failover_peer_update_contact(struct failover *d, struct failover_peer *p, uint64_t now_ms);
void failover_watch(struct failover *d, struct failover_peer *p, enum failover_watch level);
/* True if a mute speaker may be running, so that an unknown MAC address may belong to a speaker. */
bool failover_has_mute_peers(const struct failover *d, uint64_t now_ms);
/* Starts the failback delay, because this node has recovered from a fault. The delay applies to @v, or to all
 * VIPs if @v is NULL. */
void failover_recover(struct failover *d, struct failover_vip *v, uint64_t now_ms);
void failover_on_witness(struct failover *d, uint64_t now_ms);
/* True if other hosts have been answering this node, so that a peer's silence is not this node's fault. */
bool failover_is_witnessed(const struct failover *d, uint64_t now_ms);
/* True if a recent check of the API server had the result @reachable. Starts a new check if the last one is
 * older than @max_age_ms. */
bool failover_api_is(struct failover *d, bool reachable, uint64_t max_age_ms, uint64_t now_ms);

/* ---- candidates.c ---- */
struct failover_slot *failover_slot_find(const struct failover_vip *v, const struct failover_peer *p);
/* Finds or adds a slot. Adding one may move the others. Returns NULL if there is no room. */
struct failover_slot *failover_slot_get(struct failover *d, struct failover_vip *v, struct failover_peer *p);
/* Has this node's statement sent to the node of @s, whose reply brings its own statement. @s may be NULL. */
void failover_slot_mark(struct failover *d, struct failover_vip *v, struct failover_slot *s);
void failover_slot_confirm(struct failover_vip *v, struct failover_slot *s);
void failover_mark_slots(struct failover *d, struct failover_vip *v);
void failover_free_slots(struct failover_vip *v);
/* Brings the slots and the link in line with the desired set. Returns false if memory runs out. */
bool failover_refresh(struct failover *d, struct failover_vip *v, uint64_t now_ms);
/* True if another node may have taken the VIP while this owner was out of touch. */
bool failover_may_be_replaced(const struct failover *d, const struct failover_vip *v);
/* True if every reachable peer has confirmed this node's statement. */
bool failover_is_confirmed(const struct failover *d, const struct failover_vip *v);
enum fitness failover_slot_fitness(
        const struct failover *d, const struct failover_vip *v, const struct failover_slot *s);
struct failover_order failover_get_order(const struct failover *d, const struct failover_vip *v);

/* ---- transition.c ---- */
enum ownership_role failover_role(const struct failover_vip *v);
void failover_enter(struct failover *d, struct failover_vip *v, enum failover_state state, uint64_t now_ms);
/* Completes @ev with the VIP's address and state, and emits it. */
void failover_emit(struct failover *d, const struct failover_vip *v, struct failover_event ev);
/* Makes this node the owner. A provisional owner loses a conflict with the node that it replaces. */
void failover_acquire(struct failover *d, struct failover_vip *v, struct failover_event ev, bool provisional,
        uint64_t now_ms);
/* Enters BACKUP from any state, with @to as the owner (NULL if unknown). */
void failover_stand_down(struct failover *d, struct failover_vip *v, enum failover_cause why,
        struct failover_peer *to, uint64_t now_ms);
/* Returns why the VIP leaves its last owner, which is still running. */
enum failover_move failover_handover_move(const struct failover *d, const struct failover_vip *v);

/* ---- forwarding.c ---- */
/* Keeps checking whether @p forwards the VIP, and returns the verdict. With @gating, returns VERDICT_NONE
 * until there is a verdict that is valid for a failback. */
enum failover_verdict failover_forwarding_check(
        struct failover *d, struct failover_vip *v, struct failover_peer *p, bool gating, uint64_t now_ms);
uint8_t failover_forwarding_flags(
        const struct failover *d, const struct failover_vip *v, struct failover_peer *p, uint64_t now_ms);
void failover_forwarding_on_entry(struct failover *d, struct failover_vip *v, struct failover_peer *p,
        const struct ownership_entry *e, uint64_t now_ms);
void failover_forwarding_on_reply(struct failover *d, struct failover_peer *p, const uint8_t mac[static 6],
        uint32_t token, uint64_t now_ms);
void failover_forwarding_tick(struct failover *d, struct failover_peer *p, uint64_t now_ms);
/* Sends one ping to the peer's node at @to. The kind of ping follows from @token, because a firewall may drop
 * some kinds. A SYN for @vip is one of the kinds, unless @vip is NULL. */
void failover_ping(struct failover *d, const struct failover_peer *p, const struct failover_route *to,
        const struct desired_vip *vip, uint32_t token);

/* ---- send.c ---- */
#define STAMP_SHIFT 10 /* A stamp counts 1/1024 milliseconds. */
/* Returns this node's statement for @p about @v. */
struct ownership_entry failover_entry(
        const struct failover *d, const struct failover_vip *v, struct failover_peer *p, uint64_t now_ms);
/* Completes the header of @m and sends it: to @p, or only to @route if @p is NULL. */
void failover_send(struct failover *d, struct failover_peer *p, const struct failover_route *route,
        struct ownership_message *m, uint64_t now_ms);
/* Asks the unknown host v->mac whether it is a speaker. */
void failover_send_hello(struct failover *d, const struct failover_vip *v, uint64_t now_ms);
/* Returns false if no probe can be sent right now. */
bool failover_send_probe(
        struct failover *d, const struct failover_vip *v, const uint8_t *mac, uint64_t now_ms);
void failover_send_due(struct failover *d, struct failover_peer *p, uint64_t now_ms);
#define PROBES_PER_S 1000 /* Rate limit for probes, over all VIPs. */
#define PROBE_BURST  300

/* ---- standby.c, first_use.c, owner.c: each step may change the state, and is then followed by another ---- */
void failover_step_standby(struct failover *d, struct failover_vip *v, uint64_t now_ms);
void failover_watch_owner(struct failover *d, struct failover_vip *v, enum failover_watch level);
void failover_step_first_use(struct failover *d, struct failover_vip *v, uint64_t now_ms);
void failover_first_use_on_claim(struct failover *d, struct failover_vip *v, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms);
void failover_step_owner(struct failover *d, struct failover_vip *v, uint64_t now_ms);
void failover_owner_on_claim(struct failover *d, struct failover_vip *v, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms);

/* ---- evaluate.c ---- */
void failover_evaluate(struct failover *d, struct failover_vip *v, uint64_t now_ms);
