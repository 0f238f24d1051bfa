/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover - decides which VIPs this node answers ARP and NDP requests for at each moment. Pure: no sockets,
 * clock or logging, so the simulator runs this same code.
 *
 * The control loop supplies an ordered candidate list for each VIP (desired.h). Whether a candidate is alive,
 * has a usable link and is willing changes faster than the API server reports. That part is therefore decided
 * here, on the dataplane thread: the first candidate that is able to announce a VIP becomes its owner.
 *
 * Terms: a peer is another speaker in the memberlist cluster. A legacy speaker is MetalLB's Go speaker. A
 * foreign host is a host that is not a speaker. A probe is an ARP request or a neighbor solicitation that
 * this node sends for a VIP. A host claims a VIP by replying for it or announcing it. A node is elected if it
 * is the first candidate that is able to announce the VIP. A stall is a period in which the dataplane thread
 * did not run.
 *
 * A node starts answering only for a reason that the LAN confirms:
 * - The owner is alive and hands the VIP over. The new owner starts at once. The old owner keeps answering
 *   until it hears the new owner on the LAN, however long the API server takes to inform the new owner. Only
 *   if the two nodes share no subnet, and so cannot hear each other, does the old owner stop after five
 *   seconds. A node that may not announce anything also advertises that over memberlist, so that peers skip
 *   the node even before the API server informs them.
 * - The owner has left the cluster gracefully. A metallb-c speaker keeps answering for one more second,
 *   except to its successor, which probes once more.
 * - The owner is a legacy speaker. Such a speaker answers until it learns that the VIP has moved or until its
 *   process exits, and gives no signal when it stops. This node probes every few milliseconds and starts when
 *   the replies stop.
 * - The owner stops answering pings, or memberlist declares the owner dead. The next candidate probes a few
 *   of the owner's VIPs, and takes over if no reply arrives. A reply from the owner's MAC address means that
 *   only gossip is interrupted, so the takeover is blocked. From then on probes are unicast to that MAC
 *   address, because proxies and switches answer broadcast requests. The block ends after one second without
 *   a reply, or after half a second during the block's first second.
 * - The VIP had no owner. This node probes for a foreign host that uses the address (RFC 5227 section 2.1.1;
 *   RFC 4862 section 5.4).
 * - This node was stalled. The node probes before it resumes answering.
 *
 * If two nodes probe at the same time because one considers the other dead, the lower-ranked node backs off.
 * If a peer announces a VIP that this node owns, the higher-ranked node continues. If the two nodes disagree
 * for longer, the node that has heard the other twice becomes blocked and pings the other node. As a result
 * one node answers at any time, and no rule depends on the API server being reachable.
 *
 * All times are monotonic milliseconds. Callbacks run inside the call that causes them, and must not call
 * into this module. */
#include "speaker/failover/desired.h"
#include "speaker/failover/event.h"
#include "speaker/failover/node_meta.h"

/* Number of unanswered probes after which an owner counts as absent from the LAN. */
#define FAILOVER_LIVENESS_PROBES 5
/* Interval between the probes that check whether an owner is still on the LAN. */
#define FAILOVER_LIVENESS_GAP_MS 25
#define FAILOVER_REPLY_WAIT_MS   40 /* Time to wait for a reply after the last probe. */
/* Number of missed pings that a takeover requires in addition to unanswered probes. */
#define FAILOVER_MISSED_PINGS 3
/* A blocked takeover proceeds if the owner has not answered probes for this long. */
#define FAILOVER_BLOCK_TIMEOUT_MS 1000
#define FAILOVER_CONFLICT_PROBES  3 /* Number of conflict probes before the first use of a VIP. */
/* Interval between conflict probes for --conflict-probe=quick. */
#define FAILOVER_PROBE_GAP_MS 80
/* Probe interval for --conflict-probe=full. RFC 5227 section 1.1 specifies 1 to 2 s between probes, then a
 * wait of 2 s. */
#define FAILOVER_RFC5227_GAP_MS 1700

struct failover;

enum failover_state {
        FAILOVER_BACKUP, /* Another node is elected. This node does not answer. */
        /* This node is elected, and probes before first use in case another host has the address. */
        FAILOVER_PROBING,
        /* This node is elected, and takes over once the previous owner is confirmed to be down. */
        FAILOVER_CHECKING_OWNER,
        FAILOVER_BLOCKED, /* This node is elected, but another host answers for the VIP. */
        FAILOVER_ACTIVE, /* This node owns the VIP: it answers requests and sends announcements. */
        /* Another node is elected. This node keeps answering until it hears the new owner. */
        FAILOVER_YIELDING,
        FAILOVER_RECHECKING, /* This node owned the VIP before a stall, and probes before it resumes. */
        FAILOVER_N_STATES
};
const char *failover_state_name(enum failover_state s); /* Returns a static one-word name. */
static inline bool failover_state_answers(enum failover_state s)
{
        return s == FAILOVER_ACTIVE || s == FAILOVER_YIELDING;
}

/* A peer's status in memberlist. A suspect member counts as alive. */
enum failover_peer_status {
        FAILOVER_PEER_UNKNOWN,
        FAILOVER_PEER_ALIVE,
        FAILOVER_PEER_DEAD,
        FAILOVER_PEER_LEFT
};

enum failover_cause {
        FAILOVER_CAUSE_FIRST_USE, /* Acquired: the VIP had no owner. */
        FAILOVER_CAUSE_HANDOVER, /* Acquired: the owner is alive and handed the VIP over. */
        FAILOVER_CAUSE_OWNER_LEFT, /* Acquired: the owner left the cluster gracefully. */
        FAILOVER_CAUSE_OWNER_DIED, /* Acquired: the owner is down and probes went unanswered. */
        FAILOVER_CAUSE_UNBLOCKED, /* Acquired: the host that blocked the VIP stopped answering. */
        FAILOVER_CAUSE_RESUMED, /* Acquired: no other host took the VIP while this node was stalled. */
        FAILOVER_CAUSE_PEER_ELECTED, /* Lost: another node is now elected. */
        /* Lost: the VIP is no longer to be announced, either at all or from this node. */
        FAILOVER_CAUSE_WITHDRAWN,
        /* Lost or not acquired: a peer with a different view of the cluster announces the VIP. */
        FAILOVER_CAUSE_PEER_CONFLICT,
        /* Lost or not acquired: a MAC address that belongs to no peer answers for the VIP. */
        FAILOVER_CAUSE_FOREIGN_HOST,
        FAILOVER_N_CAUSES
};
const char *failover_cause_name(enum failover_cause c);

enum failover_event_type {
        /* This node now answers for the VIP. Sets `cause`, and `node` to the previous owner (NULL if
         * none). */
        FAILOVER_EVENT_ACQUIRED,
        /* This node no longer answers for the VIP. Sets `cause`, and `node` to the new owner (NULL if
         * unknown). */
        FAILOVER_EVENT_LOST,
        /* This node would take the VIP over from `node`, but `mac` still answers. The cause is PEER_CONFLICT,
         * or OWNER_DIED if an owner that seems dead still answers on the LAN. */
        FAILOVER_EVENT_BLOCKED,
        /* This node still answers, because the new owner `node` has not been heard on the LAN yet. The cause
         * is PEER_ELECTED. */
        FAILOVER_EVENT_HANDOVER_DELAYED,
        /* The foreign host `mac` uses the VIP. The cause is FOREIGN_HOST, and `state` shows the outcome. */
        FAILOVER_EVENT_CONFLICT,
        /* The VIP is no longer blocked, because it now belongs to `node` (NULL if to no node). */
        FAILOVER_EVENT_REASSIGNED,
        /* `mac` answers for the VIP, but only through proxy ARP or from a stale entry of the network. This
         * node announces the VIP all the same. */
        FAILOVER_EVENT_PROXY_ARP,
        /* `node` has failed the forwarding check for the VIP. Also emitted with --forwarding-check=warn. */
        FAILOVER_EVENT_NOT_FORWARDING,
};

struct failover_event {
        enum failover_event_type type;
        enum failover_cause cause;
        enum failover_move move; /* For FAILOVER_EVENT_ACQUIRED: why the VIP moved here from `node`. */
        struct ip ip;
        const char *node;
        uint8_t mac[6];
        /* The interface on which `mac` was heard; "" if unknown. Filled in by this module's caller. */
        char link[16];
        enum failover_state state;
        /* For an acquisition with cause OWNER_DIED: the time since the first missed ping (detected_ms) and
         * since the first probe (probed_ms). */
        uint32_t detected_ms, probed_ms;
        /* For FAILOVER_EVENT_LOST: the time from starting the handover to hearing the new owner; UINT32_MAX
         * if the new owner was not heard. */
        uint32_t handover_ms;
};

enum failover_policy {
        FAILOVER_POLICY_DEFEND,
        FAILOVER_POLICY_YIELD,
        FAILOVER_POLICY_WARN
}; /* The values of --conflict-policy. */

enum failover_forwarding_mode {
        FAILOVER_FORWARDING_ACT,
        FAILOVER_FORWARDING_WARN,
        FAILOVER_FORWARDING_OFF
}; /* The values of --forwarding-check. */

#define FAILOVER_TIME_MS     800 /* The default of --failover-time-ms. */
#define FAILOVER_NO_FAILBACK UINT32_MAX /* The failback delay for --failback-delay=never. */

struct failover_conf { /* Copied by failover_new(). */
        const char *node;
        bool use_memberlist; /* If false, there is no liveness information and every node counts as alive. */
        bool require_subnet; /* Prefer nodes that have an interface on the VIP's subnet. */
        enum failover_policy policy;
        unsigned probes; /* Number of conflict probes before the first use of a VIP; 0 disables them. */
        /* With failback_ms == 0, a recovered node takes its VIPs back at once. */
        uint32_t probe_gap_ms, handover_ms, failback_ms;
        /* The failback delay at startup, which is longer after repeated restarts; 0 means failback_ms. */
        uint32_t initial_failback_ms;
        /* Starts or stops answering for a VIP. In all callbacks, @vip is an index into the current desired
         * set. */
        void (*set_answering)(void *ctx, size_t vip, bool answers);
        /* Immediately repeats the announcement of a VIP that this node owns. */
        void (*announce)(void *ctx, size_t vip);
        /* Sends a probe to @mac, or to all hosts on the VIP's LANs if @mac is NULL. Returns the number of
         * frames sent; 0 means that probing is not possible right now. */
        unsigned (*probe)(void *ctx, size_t vip, const uint8_t *mac);
        void (*event)(void *ctx, const struct failover_event *ev);
        void *ctx;
};

/* Returns 0 or -ENOMEM. */
int failover_new(struct failover **ret, const struct failover_conf *conf, uint64_t now_ms) MUST_CHECK;
struct failover *failover_free(struct failover *d);
DEFINE_CLEANUP(struct failover, failover_free);

/* ---- inputs ---- */

/* Replaces the desired set. @set is borrowed until the next set is passed. VIPs that are in both sets keep
 * their state. VIPs that are missing from @set are lost immediately, and the callbacks receive their old
 * indexes. All other decisions wait for failover_tick(). Returns 0, or -ENOMEM with nothing changed. */
int failover_set_desired(struct failover *d, const struct desired *set, uint64_t now_ms) MUST_CHECK;
/* These four functions update this module's state while the caller merges a partial set (one that holds only
 * changes) into the current desired set. First call failover_begin_partial(), which returns 0 or -ENOMEM.
 * Then, for each VIP of the partial set, call failover_put_vip() after desired_put(), or failover_drop_vip()
 * before desired_drop(). Finally call failover_finish_partial(). */
int failover_begin_partial(struct failover *d, const struct desired *partial) MUST_CHECK;
void failover_put_vip(struct failover *d, size_t vip, bool is_new, uint64_t now_ms);
void failover_drop_vip(struct failover *d, size_t vip, uint64_t now_ms);
void failover_finish_partial(struct failover *d);
/* Records a node's memberlist status. Takes ownership of @meta, which must be releasable with free(); NULL
 * keeps the previous metadata. Returns 0 or -ENOMEM. */
int failover_update_peer(struct failover *d, const char *node, enum failover_peer_status status,
        struct node_meta *meta, uint64_t now_ms) MUST_CHECK;
/* Records the MAC addresses of a peer that does not advertise its own links; does nothing for other peers.
 * The addresses are remembered after the peer dies. Returns 0, or -ENOMEM with nothing changed. */
int failover_set_peer_macs(
        struct failover *d, const char *node, const uint8_t (*macs)[6], size_t n) MUST_CHECK;
/* Reports that @node did not answer a ping. */
void failover_on_ping_missed(struct failover *d, const char *node, unsigned in_a_row, uint64_t now_ms);
/* Reports that @node answered a ping after missing at least one. */
void failover_on_ping_answered(struct failover *d, const char *node, uint64_t now_ms);
/* Sets this node's own metadata, which lists its links. Takes ownership of @meta. */
void failover_set_local_meta(struct failover *d, struct node_meta *meta, uint64_t now_ms);
/* Starts the failback delay, because this node has just started or recovered. Other nodes keep their VIPs for
 * failback_ms. The delay doubles, up to five minutes, each time this node stalls and loses its VIPs again
 * within ten minutes. The caller accounts for restarts (control/restart_count.h). */
void failover_start_failback_delay(struct failover *d, uint64_t now_ms);
/* Starts handing over all VIPs, because the speaker is shutting down. */
void failover_leave(struct failover *d, uint64_t now_ms);
/* Reports that this thread was stalled for so long that other nodes may have taken over. */
void failover_on_stall(struct failover *d, uint64_t now_ms);

/* Reports that @mac claims the VIP, in a reply or in an unsolicited announcement. @mac must not belong to a
 * local interface. */
void failover_on_announcement(struct failover *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms);
/* Reports that @mac sent a request for the VIP, which may be a peer's probe. @is_probe is true if the request
 * has no sender IP address. @local_mac is the MAC address of the receiving interface: if this node and an
 * unknown host probe at the same time before first use, the lower MAC address wins. */
void failover_on_request(struct failover *d, size_t vip, const uint8_t mac[static 6], bool is_probe,
        const uint8_t local_mac[static 6], uint64_t now_ms);

/* Does all work that is due. All decisions are made in this function. */
void failover_tick(struct failover *d, uint64_t now_ms);
/* Returns when failover_tick() must be called next, or UINT64_MAX. */
uint64_t failover_deadline(const struct failover *d);

/* ---- queries ---- */

/* True if this node should reply to a request for the VIP from @mac. During a handover the successor gets no
 * reply, because the successor waits for this node to stop replying. */
bool failover_should_reply(const struct failover *d, size_t vip, const uint8_t mac[static 6]);
enum failover_state failover_get_state(const struct failover *d, size_t vip);
/* True if this node is active for the VIP and @mac, which claims the VIP, belongs to a foreign host. Not all
 * MAC addresses of legacy speakers are known. While a legacy speaker is alive, or if memberlist is disabled,
 * @mac therefore counts as foreign only if it still claims the VIP after all speakers have had time to learn
 * the new owner. */
bool failover_is_foreign_host(
        const struct failover *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms);
/* Stores in @names up to @max peers to ping at a high rate: owners that this node would succeed, and peers
 * that are considered dead. Returns true if the list has changed since the last call. */
bool failover_get_fast_ping_peers(struct failover *d, const char **names, size_t max, size_t *ret_n);
/* Stores in @names up to @max nodes that would take over the VIPs this node answers for, and returns their
 * number. These nodes should be informed first when this node gives up a VIP. */
size_t failover_get_successors(struct failover *d, const char **names, size_t max);
/* Returns an alive peer that keeps answering for a VIP which this node should own. The two nodes disagree
 * about the membership and should exchange their memberlist state. Returns NULL if there is no such peer, or
 * if the peer was returned recently. The name is valid until the next call to a function of the "inputs"
 * section. */
const char *failover_take_conflicting_peer(struct failover *d);
struct failover_flags {
        bool in_failback_delay, leaving, ineligible;
};
/* Returns in @ret the flags to advertise in this node's metadata. Returns true if the flags have changed
 * since the last call. `leaving` is also set before the first desired set arrives, because the node cannot
 * announce VIPs that it does not know. */
bool failover_get_flags(struct failover *d, struct failover_flags *ret);
bool failover_is_idle(const struct failover *d); /* True if this node answers for no VIP. */
/* True if this node should run the self-test (selftest.h) for the VIP: a healthy peer announces the VIP and
 * this node is the next candidate. Sets *ret_owner to the owner's name, which is valid until the next call to
 * a function of the "inputs" section. */
bool failover_should_selftest(const struct failover *d, size_t vip, const char **ret_owner);
/* True if @mac belongs to the VIP's owner, or may belong to the owner. The MAC addresses of legacy speakers
 * are not reliably known. */
bool failover_is_owner_mac(const struct failover *d, size_t vip, const uint8_t mac[static 6]);
/* Returns the monotonic time at which the failback delay ends, or 0 if no delay is running. */
uint64_t failover_failback_deadline(const struct failover *d);

struct failover_blocked_vip { /* A VIP that this node would own, but for which another host answers. */
        struct ip ip;
        /* The owner; NULL for a foreign host or an unknown owner. Valid until the next call to a function of
         * the "inputs" section. */
        const char *node;
        uint8_t mac[6];
        bool foreign;
        uint64_t since_ms;
};
/* Stores up to @max blocked VIPs in @v, and returns the total number of blocked VIPs. Takes time proportional
 * to the size of the desired set. */
size_t failover_get_blocked(const struct failover *d, struct failover_blocked_vip *v, size_t max);
/* True if the result of failover_get_blocked() may have changed since the last call to this function. */
bool failover_blocked_changed(struct failover *d);
