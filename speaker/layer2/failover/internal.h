/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - types and functions shared by the files of the failover state machine (failover.h). No other
 * code may include this header. Pure: no I/O, clock or logging.
 *
 * docs/development/failover-protocol.md defines most terms. The code has three more:
 *
 *   statement  what one ownership message says about one VIP
 *   tenure     the time for which this node owns a VIP without a break
 *   decoy      a probe that is sent to a MAC address that nobody has, so that only a proxy can answer it
 *
 * Evidence is recorded in the structs below, judge.h says what it proves, and the files of the states act on
 * that. Each file calls only files that are listed above it:
 *
 *   peer.c        the table of peers, the failback delay, and the checks of the API server
 *   pause.c       which nodes have paused
 *   candidates.c  what each candidate has stated about a VIP
 *   order.c       the failover order
 *   transition.c  the table of states, and the effects of a transition
 *   lan.c         checks on a LAN, and its witnesses
 *   forwarding_choice.c, forwarding_result.c, forwarding_exchange.c, forwarding.c   the forwarding check
 *   ping.c        the checks of an owner's node and Pod
 *   send.c        heartbeats, statements and probes
 *   absence.c, standby.c             the states of a VIP that a peer owns
 *   verify.c, first_use.c            the states of a VIP that no peer has stated to own
 *   conflict.c, owner.c              the states of a VIP that this node owns
 *   own_fitness.c, evaluate.c        apply the rules to one VIP
 *   receive.c, observe.c, config.c, failover.c, query.c   the functions of failover.h */
#include <string.h>

#include "common/base/rng.h"
#include "common/base/table.h"
#include "speaker/layer2/failover/failover.h"
#include "speaker/layer2/failover/judge.h"
#include "speaker/layer2/failover/message.h"

constexpr uint64_t NEVER = UINT64_MAX;

/* ---- Peers ---- */

enum failover_contact {
        CONTACT_OK,
        CONTACT_LATE, /* A request has gone unanswered for a heartbeat interval. */
        CONTACT_LOST, /* Requests have gone unanswered for so long that the peer is not waited for. */
};

enum failover_watch { /* How closely this node follows a peer. Ordered from least to most. */
        WATCH_NONE,
        /* The peer should send heartbeats to this owner, and gets a request only if it has stopped. */
        WATCH_STANDBY,
        WATCH_SLOW, /* The peers at this level share a fixed rate of requests. */
        WATCH_SECOND, /* One request every T/2. */
        WATCH_FAST, /* One request every heartbeat interval. */
        WATCH_CHECK, /* The peer is an owner whose speaker is away, so its node is pinged too. */
};

/* A firewall may drop some kinds. They are ordered by their cost to the node. */
enum failover_ping_kind : uint8_t {
        PING_ECHO, /* An echo request for the node's memberlist address. */
        PING_ALL_NODES, /* An echo request for ff02::1. */
        PING_GOSSIP_PORT, /* A SYN for the memberlist port. */
        PING_VIP, /* A SYN for one of the node's VIPs. */
        PING_N_KINDS
};

struct failover_path { /* An owner's node on one LAN on which it has VIPs. */
        struct failover_path *next;
        struct failover_route to;
        struct ip sample; /* One of those VIPs. If possible it has a TCP port, which PING_VIP needs. */
        bool has_port; /* `sample` has one. */
        bool used; /* A VIP has needed the path since all VIPs were last evaluated. */
        /* The kind of the next ping: the one that was last answered, and then each in turn. */
        enum failover_ping_kind kind;
        uint32_t sent, acked; /* Sequence numbers of the last ping, and of the last one that was answered. */
        struct failover_replies replies;
};

struct failover_burst { /* The current or last forwarding check of a scope. */
        unsigned round; /* Number of rounds sent; 0 if the check has ended. */
        uint64_t started_ms;
        uint64_t sent_ms; /* When the last round of the burst was sent. */
        uint32_t token;
        bool for_failback;
        bool by_syn; /* The check waits for a SYN-ACK. Otherwise a reply to a ping ends it. */
        bool early_witness;
        /* A witness counts for the current half of the burst if it answers later. */
        uint64_t witness_mark_ms;
        struct ip first; /* The VIP of the first round. */
        struct ip compared; /* The VIP of the later rounds, for which the peer is asked to test this node. */
        uint64_t third_node; /* failover_peer.id of the third node through which it is tested; 0 if none. */
        /* Bit i is set if the SYN with token + i was for a VIP that the tested node does not own. */
        uint64_t reroutable;
        struct failover_burst_evidence evidence;
};

struct failover_scope { /* The forwarding check of one peer, for the VIPs of one LAN and address family. */
        unsigned lan; /* 0 if the entry is free. */
        enum ip_family family;
        bool wanted; /* The check should run. */
        bool decides_failback; /* A failback waits for its verdict. */
        bool pinged; /* The peer has answered a ping at some time. */
        enum failover_verdict verdict;
        uint64_t verdict_ms; /* When a check that is valid for a failback last ended; 0 if none has. */
        uint64_t failback_ms; /* Since when the checks decide a failback; 0 if they do not. */
        /* Since when each check has failed the first comparison, while that is less than M; otherwise 0. */
        uint64_t failing_ms;
        uint64_t next_ms; /* When the next round or check is due. */
        /* When a comparison last ended with VERDICT_LOCAL_PODS; 0 if none has recently. */
        uint64_t unproven_ms;
        struct ip unproven; /* The VIP of the first such comparison. */
        size_t first_cursor, compared_cursor, other_cursor; /* Where each search for a VIP goes on. */
        unsigned n_checks;
        struct failover_burst burst;
};
constexpr int SCOPES_MAX = 8;

struct failover_test { /* The SYNs that a peer asks for with OWNERSHIP_TEST_ME, for one VIP. */
        struct ip ip;
        uint32_t token; /* Of the first SYN. */
        /* Number of SYNs, of SYN-ACKs, and of those that the peer has been told of. */
        unsigned sent, passed, reported;
        uint64_t started_ms, sent_ms; /* When the peer asked first, and last. */
};

/* The probes for an owner's VIP. Every second one goes to a MAC address that nobody has. */
struct failover_decoy {
        uint64_t sent_ms;
        unsigned n_sent;
        bool pending; /* The last probe was such a decoy, so only a proxy answers it. */
        uint8_t score; /* Rises by two if a decoy is answered, and falls by one with each decoy. */
        /* failover_peer.id of the other standby that was last probed, and when. */
        uint64_t standby_id, standby_ms;
        bool kernels_answer; /* That standby has replied, although its speaker does not answer for the VIP. */
};

struct failover_pod_evidence { /* The reads of a peer's speaker Pod. */
        uint64_t asked_ms;
        uint64_t silence_ms; /* failover_peer.silent_ms at the time of `first`. */
        struct failover_pod first; /* The first result since the speaker fell silent. */
};

constexpr int PEER_MACS_MAX = 128;

struct failover_peer {
        UT_hash_handle hh;
        uint64_t id; /* Hash of the name. */
        enum failover_peer_status status;
        uint64_t status_ms; /* When the status last changed. */
        struct node_meta *meta; /* nullptr if no metadata was received. */
        struct failover_peer_mac *macs;
        unsigned n_macs;
        bool uses_messages; /* The peer uses ownership messages; otherwise it is mute. */
        struct failover_route route; /* The memberlist address and the LAN address, as far as known. */
        unsigned n_slots, n_dirty; /* Number of slots that refer to the peer, and of dirty ones. */
        size_t dirty_cursor, refresh_cursor;

        /* The last accepted message. */
        uint64_t session, stamp, echo, udp_stamp;
        uint8_t flags;
        uint32_t rtt_ms; /* Round-trip time of the last answered request. */
        uint64_t heard_ms, udp_ms, lan_ms; /* When it arrived: by any carrier, by UDP, on the LAN. */
        enum failover_contact contact;
        /* When the peer last sent a request which showed that it does not hear this node. */
        uint64_t stale_request_ms;
        uint64_t returned_ms; /* When the peer last answered after it had been lost, or had restarted. */
        uint64_t silent_ms; /* When the first request that is still unanswered was sent; 0 if none. */
        /* Its node has counted as down during that silence, and this node had a witness throughout. */
        bool was_down;
        uint64_t paused_ms; /* When the speaker last ended such a silence within M; 0 if it never has. */
        uint64_t sent_ms; /* When the last request was sent. */
        uint64_t missed_ms; /* When memberlist last reported a missed fast ping to the mute peer. */
        bool urgent; /* Send a request now. */
        uint64_t lan_only_ms; /* Since when messages need the LAN; 0 if they do not. */
        bool gossip_cut, cut_reported; /* The peer is heard only on the LAN; and an event says so. */

        /* Set while VIPs are evaluated, and reset before all VIPs are evaluated. */
        enum failover_watch watch;
        bool is_owner; /* The peer is watched as an owner, and `route` has the LAN of one of its VIPs. */
        bool awaited;

        struct failover_node_evidence node;
        struct failover_path *paths;
        uint64_t pinged_ms; /* When the last round of pings was sent; 0 if a path is new. */
        bool explored; /* The node has answered on each path, and each of those LANs has a known gateway. */
        struct failover_decoy decoy;
        struct failover_pod_evidence pod;
        uint64_t restarted_ms; /* When there last was proof that Kubernetes is replacing the speaker. */

        /* When the node last failed a burst, and was last known to fail a comparison. Also kept for this node. */
        uint64_t burst_failed_ms, check_failed_ms;
        struct failover_scope scopes[SCOPES_MAX];
        struct failover_test tests[SCOPES_MAX];
        char name[];
};

/* ---- VIPs ---- */

struct failover_slot { /* One node's last statement about one VIP. */
        struct failover_peer *peer;
        uint32_t epoch;
        int32_t score;
        uint16_t flags;
        enum ownership_role role;
        enum fitness fitness;
        uint8_t mac[6];
        bool known; /* The node has made a statement since it started. */
        bool offered; /* The node may still accept an offer, because it has not confirmed the withdrawal. */
        bool dirty; /* The node has not confirmed this node's current statement. */
};

struct failover_rival { /* The other host that claims a VIP. */
        uint64_t blocked_ms; /* Since when it keeps this node from the VIP; 0 if it does not. */
        uint64_t defended_ms; /* When a conflict was last answered with an announcement or an event. */
        uint64_t corrected_ms; /* When a peer's claim was last answered with an announcement. */
        uint64_t node_reported_ms; /* When FAILOVER_EVENT_NODE_ANSWERS was last emitted. */
        uint8_t mac[6];
        uint8_t proxy_macs[2][6]; /* Hosts that answer for the VIP without having it. */
        bool foreign; /* `mac` is known to be a foreign host. */
        bool pinged; /* `mac` answered a ping for the VIP. */
        bool reported; /* The event for the block has been emitted. */
};

struct failover_tenure { /* What this node has learned since it became the owner of a VIP. */
        uint64_t began_ms;
        uint64_t link_lost_ms; /* Since when the link is worse than `link_fitness`; 0 if it is not. */
        uint64_t quiet_until_ms; /* When the quiet time of a provisional owner ends; 0 if it has. */
        struct failover_peer *replaced; /* The previous owner, while the move has not been reported. */
        enum failover_move move; /* The cause of that move. */
        enum fitness link_fitness;
        bool provisional; /* No witness has shown yet that this node reaches the clients. */
        /* Nothing has arrived on the LAN since the takeover, although other hosts used to answer. */
        bool may_not_receive;
        bool seen; /* A client has asked this node for the VIP. */
        bool outranked; /* This node accepted the VIP although it knew a better candidate. */
        /* The interface of failover_vip.link when a client last asked there; 0 if none has. */
        unsigned client_lan;
        /* Another interface, which has no address, on which a client has asked; or 0. */
        unsigned uncovered_lan;
};

struct failover_absence { /* The data of the states CHECKING_OWNER and PROXYING. */
        uint64_t noticed_ms; /* Since when this node checks the owner. */
        uint64_t since_ms; /* Since when there is no sign of the owner's speaker. */
        uint64_t covered_ms; /* When a standby was last able to answer on the owner's behalf; 0 if never. */
        uint64_t due_ms; /* When the VIP became due to move; 0 if it is not. */
        uint64_t unwitnessed_ms; /* When it was last due while this node had no witness. */
};

union failover_state_data { /* Zeroed when a state is entered. */
        struct failover_absence absence; /* Kept between its two states. */
        struct {
                uint64_t next_ms;
                uint8_t sent;
                bool repeated; /* The probes have started anew, because another host probed too. */
        } probing;
        struct {
                uint64_t next_ms;
                uint8_t round, n_resolved;
                uint16_t replies; /* Bit i is set if the rival replied in round i. */
        } verifying;
        struct {
                uint64_t until_ms;
        } blocked;
        struct {
                uint64_t decide_ms; /* When the rival's claim is judged; 0 if there is no claim. */
                bool probed, replied;
                bool replied_before; /* An earlier probe was answered too. */
                uint64_t lookup_ms; /* By when it is known whether the rival is a Node. */
                /* When a Node that is no peer first and last claimed the VIP, and when it was probed after that. */
                uint64_t node_first_ms, node_last_ms, node_probed_ms;
        } active;
        struct {
                struct failover_peer *successor; /* The node that the VIP is offered to, if any. */
                uint64_t probe_ms;
                bool reported;
        } yielding;
        struct {
                uint64_t next_ms;
                uint8_t sent;
        } rechecking;
};

struct failover_vip { /* The state of the VIP at the same index in the desired set. */
        uint64_t due_ms; /* When the VIP must be evaluated; NEVER if nothing is due. */
        /* The candidate list (n_listed slots), followed by unlisted nodes that have a part in the VIP. Never
         * nullptr, because loops compute the end of the array. n_listed is 0 until the list has been read. */
        struct failover_slot *slots;
        uint8_t n_slots, n_listed, n_dirty;
        enum failover_state state;
        uint32_t epoch; /* Grows with each move; see epoch_is_final(). */
        struct failover_peer *owner; /* nullptr if unknown. */
        struct failover_peer *last_owner; /* Like `owner`, but stays set while the VIP has none. */
        uint64_t list_digest; /* Identifies the candidate list that the slots were built from. */
        uint64_t changed_stamp; /* A reply confirms the statement only if it echoes a later stamp. */
        uint64_t since_ms; /* When the current state was entered. */
        uint64_t best_ms; /* Since when this node, as a standby, is first in the order; 0 if it is not. */
        /* Since when this node waits for another one to claim the VIP; 0 if it does not. */
        uint64_t unowned_ms;
        uint64_t recovering_until_ms; /* This node displaces no running owner until then; 0 if it may. */
        uint64_t owner_unfit_ms; /* Since when the owner states that it is not fit; 0 if it does not. */
        uint64_t endpoints_ms; /* When desired_vip.endpoints_digest last changed. */
        union failover_state_data in;
        struct failover_tenure tenure;
        struct failover_rival rival;
        struct failover_link link;
        unsigned link_gen; /* `link` is current if this equals failover.link_gen. */
        uint16_t endpoints_digest;
        /* The flags that this node states only to the owner, such as OWNERSHIP_WANTED. */
        uint16_t flags_for_owner;
        enum fitness fitness; /* This node's own fitness; FITNESS_N before the first evaluation. */
        uint8_t stated_flags; /* OWNERSHIP_HELD and OWNERSHIP_NO_PROXY, as last stated. */
        uint8_t syns; /* Number of forwarding checks that began with this VIP, up to UNCHECKED_SYNS. */
        bool held : 1; /* The failback delay applies to this VIP. */
        bool list_is_newer : 1; /* The candidate list has changed since the VIP last moved. */
        bool probe_first : 1, probe_only : 1; /* As in the desired set when it was last applied. */
        bool probed : 1; /* The probes for a VIP with `probe_only` have ended. */
        bool next_in_line : 1; /* This node is the first standby. */
        bool answered : 1; /* A SYN for the VIP has passed through some node. */
        bool answers : 1; /* The same, and no burst has failed through all nodes since. */
};
constexpr int UNCHECKED_SYNS = 3;

/* ---- This node ---- */

struct failover_lan { /* The witnesses on one of this node's interfaces. */
        unsigned index; /* 0 if the entry is free. */
        struct ip sample; /* A VIP on that LAN. */
        uint32_t token; /* Of the last request. */
        uint64_t asked_ms;
        uint64_t peer_id, peer_ms; /* failover_peer.id of the last peer that answered a request, and when. */
        /* The pings of failover_seek_other_node(). */
        uint64_t node_cursor; /* The next one goes to the first failover_peer.id from this value on. */
        uint32_t node_token;
        bool has_node; /* One has been answered. */
        struct failover_lan_evidence evidence;
};
constexpr int LANS_MAX = 64;

/* Consecutive VIPs form a block with a common deadline, so that a tick visits only the blocks in which something
 * is due. The last block has no size limit. */
constexpr int BLOCK_VIPS = 64;
constexpr int BLOCKS_MAX = 1024;

struct failover {
        struct failover_conf conf;
        struct failover_timing ms;
        struct rng rng;
        struct failover_peer *peers, *self; /* Hash table keyed by node name. */
        struct failover_peer_mac *macs; /* Hash table of the MAC addresses of all other nodes. */
        const struct desired *set;
        bool has_set; /* False until the first desired set arrives. */
        struct failover_vip *vips; /* Never nullptr, because loops compute the end of the array. */
        size_t n_vips; /* Equals set->n between inputs. The set may be freed before this module. */
        bool starting, restarting;
        uint64_t leaving_ms; /* When the shutdown began; 0 if it has not. */
        bool dirty; /* Every VIP must be evaluated. */
        bool status_changed;
        unsigned link_gen, n_slow, about_cursor;
        uint64_t due_ms, vips_due_ms; /* The next deadline of any kind, and of any VIP. */
        uint64_t block_due_ms[BLOCKS_MAX]; /* No VIP of the block is due earlier. */
        /* When all VIPs are evaluated, to lower the watch levels and to forget peers; NEVER if not needed. */
        uint64_t sweep_ms;
        uint64_t session, stamp_base, stamp;

        uint64_t failback_until_ms; /* 0 if no failback delay is running. */
        uint64_t recovered_ms; /* When this node last recovered from a fault; 0 if never. */
        uint32_t failback_delay_ms;
        struct failover_pause pause;

        /* This node's connectivity. */
        struct failover_lan lans[LANS_MAX];
        uint64_t connected_ms; /* When any other host last answered. */
        bool isolated; /* A takeover was due while no other host answered. */
        uint64_t udp_ms, lan_ms; /* When the last message arrived by UDP, and on the LAN. */
        bool cut_off; /* Neither gossip nor the API server is reachable. */
        bool api_reachable;
        uint64_t api_ms, api_asked_ms;

        uint32_t verify_token;
        unsigned tokens; /* Number of probes that the rate limit allows right now. */
        uint64_t tokens_ms, hello_ms;
        uint8_t hello_mac[6];
};

struct failover_order { /* The candidates that can announce a VIP, best first; see fitness_order(). */
        struct failover_slot *v[CANDIDATE_LIST_MAX];
        size_t n;
        size_t self, owner; /* Positions in `v`; SIZE_MAX if absent. */
        /* Number of nodes before this one, without the owner; SIZE_MAX if this node is absent. */
        size_t ahead;
};

#define NOBODY_MAC ((const uint8_t[6]){ 0x02, 'm', 'l', 'b', 0, 0 })

static inline bool mac_equal(const uint8_t a[static 6], const uint8_t b[static 6])
{
        return memcmp(a, b, 6) == 0;
}

static inline bool mac_is_set(const uint8_t mac[static 6])
{
        return memcmp(mac, "\0\0\0\0\0", 6) != 0;
}

/* True if something happened at @at_ms (0: it never did), and that was less than @span_ms ago. */
static inline bool is_within(uint64_t at_ms, uint64_t span_ms, uint64_t now_ms)
{
        return at_ms != 0 && now_ms - at_ms < span_ms;
}

/* Keeps *since_ms at the time from which @holds has been true, or at 0 while it is false. */
static inline void track_since(uint64_t *since_ms, bool holds, uint64_t now_ms)
{
        if (!holds)
                *since_ms = 0;
        else if (*since_ms == 0)
                *since_ms = now_ms;
}

/* An epoch is a number that orders the claims to a VIP. Final epochs are odd, and each move adds two. A provisional
 * epoch is the even number below the previous owner's, so that it loses to that owner if the two meet. */
static inline bool epoch_is_final(uint32_t epoch)
{
        return epoch % 2 == 1;
}

static inline uint32_t epoch_next_final(uint32_t highest)
{
        return (highest | 1) + 2;
}

static inline uint32_t epoch_provisional(uint32_t highest)
{
        return MAX(highest & ~1u, 2u);
}

static inline void failover_wake(struct failover *fo, uint64_t at_ms)
{
        fo->due_ms = MIN(fo->due_ms, at_ms);
}

static inline void failover_wake_all(struct failover *fo)
{
        fo->dirty = true;
        fo->due_ms = 0;
}

static inline size_t failover_index(const struct failover *fo, const struct failover_vip *v)
{
        return (size_t)(v - fo->vips);
}

static inline void failover_wake_vip(struct failover *fo, struct failover_vip *v, uint64_t at_ms)
{
        uint64_t *block_due_ms =
                &fo->block_due_ms[MIN(failover_index(fo, v) / BLOCK_VIPS, (size_t)BLOCKS_MAX - 1)];

        v->due_ms = MIN(v->due_ms, at_ms);
        *block_due_ms = MIN(*block_due_ms, at_ms);
        fo->vips_due_ms = MIN(fo->vips_due_ms, at_ms);
        failover_wake(fo, at_ms);
}

/* Has the VIP evaluated again at @at_ms, unless that time has come. Returns true if the wait is over. */
static inline bool failover_wait_until(
        struct failover *fo, struct failover_vip *v, uint64_t at_ms, uint64_t now_ms)
{
        if (now_ms < at_ms)
                failover_wake_vip(fo, v, at_ms);
        return now_ms >= at_ms;
}

static inline const struct desired_vip *failover_desired(
        const struct failover *fo, const struct failover_vip *v)
{
        return &fo->set->vips[v - fo->vips];
}

/* Returns nullptr also for a VIP that is only probed, because the peers have no part in it. */
static inline struct failover_vip *failover_find_vip(const struct failover *fo, const struct ip *ip)
{
        const struct desired_vip *found = fo->set->n > 0 ? desired_find(fo->set, ip) : nullptr;

        return found && !found->probe_only ? &fo->vips[found - fo->set->vips] : nullptr;
}

static inline bool failover_is_listed(const struct failover_vip *v, const struct failover_slot *s)
{
        return s && s < v->slots + v->n_listed;
}

static inline struct failover_peer *failover_successor(const struct failover_vip *v)
{
        return v->state == FAILOVER_YIELDING ? v->in.yielding.successor : nullptr;
}

static inline bool failover_state_is_absence(enum failover_state s)
{
        return s == FAILOVER_CHECKING_OWNER || s == FAILOVER_PROXYING;
}

/* ---- peer.c ---- */
struct failover_peer *failover_peer_find(const struct failover *fo, const char *name);
/* Finds or creates the peer. Returns nullptr if the table is full. */
struct failover_peer *failover_peer_get(struct failover *fo, const char *name);
void failover_peer_free(struct failover *fo, struct failover_peer *p);
/* Frees the peers that have been gone for FAILOVER_FORGET_MS. Must follow an evaluation of all VIPs. */
void failover_forget_peers(struct failover *fo, uint64_t now_ms);
void failover_peer_forget_macs(struct failover *fo, struct failover_peer *p);
void failover_peer_add_mac(struct failover *fo, struct failover_peer *p, const uint8_t mac[static 6]);
struct failover_peer *failover_peer_by_mac(const struct failover *fo, const uint8_t mac[static 6]);
/* Returns the MAC address of the node's interface in the subnet of @ip, or nullptr. Of several, it prefers
 * @stated, because the node replies on that one. */
const uint8_t *failover_mac_in_subnet(
        const struct node_meta *m, const struct ip *ip, const uint8_t stated[static 6]);
bool failover_peer_is_member(const struct failover *fo, const struct failover_peer *p);
bool failover_peer_is_legacy(const struct failover_peer *p);
/* True if @p is not nullptr and uses ownership messages. */
bool failover_peer_uses_messages(const struct failover_peer *p);
/* True if @p is not nullptr and does not use ownership messages. */
bool failover_peer_is_mute(const struct failover_peer *p);
/* True if @p is not nullptr, uses ownership messages, and has not been lost. */
bool failover_peer_is_in_contact(const struct failover_peer *p);
/* True if the peer's speaker is running and answers, as far as this node knows. */
bool failover_peer_is_reachable(const struct failover *fo, const struct failover_peer *p);
/* True if the network or a kernel answers probes with the peer's MAC address, whether or not its speaker runs. */
bool failover_peer_is_impersonated(const struct failover_peer *p);
/* True if the node, which may be this one, has failed a forwarding comparison within ten minutes. */
bool failover_peer_has_failed(const struct failover_peer *p, uint64_t now_ms);
/* Recomputes `contact` from the time for which the peer has been silent. */
void failover_peer_update_contact(struct failover *fo, struct failover_peer *p, uint64_t now_ms);
void failover_peer_ask_now(struct failover *fo, struct failover_peer *p);
void failover_watch(struct failover *fo, struct failover_peer *p, enum failover_watch level);
/* True if a mute speaker may be running, so that an unknown MAC address may belong to a speaker. */
bool failover_has_mute_peers(const struct failover *fo, uint64_t now_ms);
/* Starts the failback delay, because this node has recovered from a fault. The delay applies to @v, or to all
 * VIPs if @v is nullptr. */
void failover_recover(struct failover *fo, struct failover_vip *v, uint64_t now_ms);
void failover_on_connected(struct failover *fo, uint64_t now_ms); /* Another host has answered. */
/* Starts a check of the API server if the last one is older than @max_age_ms. Returns true if a recent check had the
 * result @reachable. */
bool failover_poll_api(struct failover *fo, bool reachable, uint64_t max_age_ms, uint64_t now_ms);

/* ---- pause.c ---- */
/* The speaker of @p answers. Call this before its silence is forgotten. */
void failover_pause_on_return(struct failover *fo, struct failover_peer *p, uint64_t now_ms);
void failover_pause_on_notice(struct failover *fo, uint64_t now_ms); /* A peer states OWNERSHIP_YOU_PAUSED. */
/* True if this node states OWNERSHIP_PAUSES. */
bool failover_pauses(const struct failover *fo, uint64_t now_ms);

/* ---- candidates.c ---- */
struct failover_slot *failover_slot_find(const struct failover_vip *v, const struct failover_peer *p);
/* Finds or adds a slot. Adding one may move the others. Returns nullptr if there is no room. */
struct failover_slot *failover_slot_get(struct failover *fo, struct failover_vip *v, struct failover_peer *p);
/* Has this node's statement sent to the node of @s, whose reply brings its own statement. @s may be
 * nullptr. */
void failover_slot_mark(struct failover *fo, struct failover_vip *v, struct failover_slot *s);
void failover_slot_confirm(struct failover_vip *v, struct failover_slot *s);
void failover_mark_slots(struct failover *fo, struct failover_vip *v);
void failover_free_slots(struct failover_vip *v);
/* Brings the slots in line with the desired set. Returns false if the table of peers is full. */
bool failover_refresh(struct failover *fo, struct failover_vip *v, uint64_t now_ms);
/* Returns the slot's entry in the candidate list, or nullptr. */
const struct candidate_list_entry *failover_slot_entry(
        const struct failover *fo, const struct failover_vip *v, const struct failover_slot *s);
/* True if another node may have taken the VIP while this owner was out of touch. */
bool failover_may_be_replaced(const struct failover *fo, const struct failover_vip *v);
/* True if every reachable peer has confirmed this node's statement. */
bool failover_is_confirmed(const struct failover *fo, const struct failover_vip *v);
/* Returns a reachable peer that states that it answers on the owner's behalf, or nullptr. */
const struct failover_slot *failover_find_proxy(const struct failover *fo, const struct failover_vip *v);
/* Returns a reachable peer that states OWNERSHIP_WANTED to this owner, or nullptr. */
const struct failover_slot *failover_find_claimant(const struct failover *fo, const struct failover_vip *v);

/* ---- order.c ---- */
enum fitness failover_slot_fitness(
        const struct failover *fo, const struct failover_vip *v, const struct failover_slot *s);
struct failover_order failover_get_order(const struct failover *fo, const struct failover_vip *v);
/* Returns the position of @s in @o, or SIZE_MAX. */
size_t failover_position(const struct failover_order *o, const struct failover_slot *s);

/* ---- transition.c ---- */
enum ownership_role failover_role(const struct failover_vip *v);
void failover_enter(struct failover *fo, struct failover_vip *v, enum failover_state state, uint64_t now_ms);
/* Completes @ev with the VIP's address and state, and emits it. */
void failover_emit(struct failover *fo, const struct failover_vip *v, struct failover_event ev);
void failover_emit_conflict(struct failover *fo, const struct failover_vip *v);
void failover_announce(struct failover *fo, const struct failover_vip *v);
/* Makes this node the owner. A provisional owner loses a conflict with the node that it replaces. */
void failover_acquire(struct failover *fo, struct failover_vip *v, struct failover_event ev, bool provisional,
        uint64_t now_ms);
/* Emits the move of a provisional takeover, unless that has been done. */
void failover_report_move(struct failover *fo, struct failover_vip *v);
/* Enters STANDBY from any state, with @to as the owner (nullptr if unknown). */
void failover_stand_down(struct failover *fo, struct failover_vip *v, enum failover_cause why,
        struct failover_peer *to, uint64_t now_ms);
/* Returns why the VIP leaves its last owner, which is still running. */
enum failover_move failover_handover_move(const struct failover *fo, const struct failover_vip *v);

/* ---- lan.c ---- */
struct failover_route failover_route_to(const struct failover_vip *v, const uint8_t mac[static 6]);
/* Sends a SYN for the VIP to @mac. Returns false if nothing was sent. */
bool failover_send_syn(
        struct failover *fo, const struct failover_vip *v, const uint8_t mac[static 6], uint32_t token);
/* Sends one ping of the given kind to the peer's node at @to. PING_VIP needs @v. Returns false if nothing was sent. */
bool failover_send_ping(struct failover *fo, const struct failover_peer *p, const struct failover_route *to,
        const struct failover_vip *v, enum failover_ping_kind kind, uint32_t token);
/* Returns who answers this node on the LAN. Never returns nullptr. */
const struct failover_lan_evidence *failover_lan_evidence(const struct failover *fo, unsigned lan);
/* Asks the hosts on the VIP's LAN for a reply, unless they were asked within @interval_ms. */
void failover_ask_witnesses(
        struct failover *fo, const struct failover_vip *v, uint64_t interval_ms, uint64_t now_ms);
/* Pings one node other than the owner on the VIP's LAN, each in turn, until one has answered. */
void failover_seek_other_node(struct failover *fo, const struct failover_vip *v);
bool failover_lan_has_node(const struct failover *fo, unsigned lan); /* True once one has. */
/* Any host has answered there. */
void failover_lan_on_host(struct failover *fo, unsigned lan, uint64_t now_ms);
void failover_lan_on_reply(struct failover *fo, const uint8_t mac[static 6], uint32_t token, uint64_t now_ms);

/* ---- forwarding*.c ---- */
/* Keeps checking whether @p forwards the VIP. Returns true if it has failed, and the VIP should move. */
bool failover_forwarding_watch(struct failover *fo, struct failover_vip *v, struct failover_peer *p);
/* Compares @p with this node. Returns VERDICT_NONE until there is a verdict that is valid for a failback. */
enum failover_verdict failover_forwarding_compare(
        struct failover *fo, struct failover_vip *v, struct failover_peer *p, uint64_t now_ms);
/* Returns the flags of a statement that is about to be sent to @p. */
uint16_t failover_forwarding_flags(
        struct failover *fo, const struct failover_vip *v, struct failover_peer *p);
void failover_forwarding_on_entry(struct failover *fo, struct failover_vip *v, struct failover_peer *p,
        const struct ownership_entry *e, uint64_t now_ms);
/* @by is the peer that sent the reply, or nullptr. */
void failover_forwarding_on_reply(struct failover *fo, struct failover_peer *p,
        const struct failover_peer *by, uint32_t token, bool reset, uint64_t now_ms);
void failover_forwarding_tick(struct failover *fo, struct failover_peer *p, uint64_t now_ms);

/* ---- ping.c ---- */
void failover_watch_owner(struct failover *fo, struct failover_vip *v, enum failover_watch level);
/* Returns the pings that the owner has answered on the VIP's LAN. Never returns nullptr. */
const struct failover_replies *failover_owner_replies(const struct failover_vip *v);
/* True if there is proof, from this absence or just before it, that the kubelet has restarted the owner's speaker. */
bool failover_owner_has_restarted(const struct failover *fo, const struct failover_vip *v);
void failover_drop_unused_paths(struct failover_peer *p);
void failover_ping_tick(struct failover *fo, struct failover_peer *p, uint64_t now_ms);
void failover_ping_on_reply(struct failover *fo, struct failover_peer *p, uint32_t token, uint64_t now_ms);
void failover_decoy_on_claim(struct failover_peer *p); /* A claim has arrived with the MAC address of @p. */
void failover_read_pod(struct failover *fo, struct failover_peer *p, uint64_t now_ms);

/* ---- send.c ---- */
constexpr int STAMP_SHIFT = 10; /* A stamp counts 1/1024 milliseconds. */
/* Adds this node's statement about @v to a message for @p. */
void failover_add_entry(struct failover *fo, struct ownership_message *m, const struct failover_vip *v,
        struct failover_peer *p);
/* Completes the header of @m and sends it to @p. */
void failover_send(
        struct failover *fo, struct failover_peer *p, struct ownership_message *m, uint64_t now_ms);
/* The same for a host that is not known to be a peer. */
void failover_send_to(
        struct failover *fo, const struct failover_route *to, struct ownership_message *m, uint64_t now_ms);
/* Asks the VIP's rival whether it is a speaker. */
void failover_send_hello(struct failover *fo, const struct failover_vip *v, uint64_t now_ms);
/* Returns false if no probe can be sent right now. */
bool failover_send_probe(
        struct failover *fo, const struct failover_vip *v, const uint8_t *mac, uint64_t now_ms);
void failover_send_due(struct failover *fo, struct failover_peer *p, uint64_t now_ms);
constexpr int PROBES_PER_S = 1000; /* Rate limit for probes, over all VIPs. */
constexpr int PROBE_BURST = 300;

/* ---- The files of the states. Each step may change the state, and is then followed by another. ---- */
/* @has_failed: the owner has failed this node's forwarding check. */
void failover_step_absence(struct failover *fo, struct failover_vip *v, const struct failover_order *o,
        bool has_failed, uint64_t now_ms);
void failover_step_standby(struct failover *fo, struct failover_vip *v, uint64_t now_ms);

enum failover_host { HOST_UNDECIDED, HOST_REAL, HOST_NOT_REAL };
/* Runs the next round of the state VERIFYING, and returns what the rival is. */
enum failover_host failover_verify(struct failover *fo, struct failover_vip *v, uint64_t now_ms);
void failover_verify_on_reply(struct failover *fo, const uint8_t mac[static 6], uint32_t token);
/* True if @mac belongs to a Node without a speaker, which is no foreign host. Reports that Node. */
bool failover_recognize_node(
        struct failover *fo, struct failover_vip *v, const uint8_t mac[static 6], uint64_t now_ms);
void failover_step_first_use(struct failover *fo, struct failover_vip *v, uint64_t now_ms);
void failover_first_use_on_claim(struct failover *fo, struct failover_vip *v, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms);

void failover_step_conflict(struct failover *fo, struct failover_vip *v, uint64_t now_ms);
/* A Node that is no peer has claimed the VIP. Only the state ACTIVE acts on that. */
void failover_owner_on_node_claim(struct failover *fo, struct failover_vip *v, uint64_t now_ms);
void failover_owner_on_claim(struct failover *fo, struct failover_vip *v, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms);
void failover_step_owner(struct failover *fo, struct failover_vip *v, uint64_t now_ms);

/* ---- own_fitness.c, evaluate.c ---- */
void failover_update_fitness(struct failover *fo, struct failover_vip *v, uint64_t now_ms);
void failover_evaluate(struct failover *fo, struct failover_vip *v, uint64_t now_ms);
