/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* event - what the failover state machine (failover.h) reports to the rest of the speaker: VIP states, events
 * and status entries. Pure: no I/O, clock or logging. */
#include "common/base/ip.h"
#include "common/election/fitness.h"

enum failover_state : uint8_t { /* docs/development/failover-protocol.md has the state diagram. */
        FAILOVER_STANDBY, /* Another node owns the VIP, or is about to. This node does not answer. */
        FAILOVER_CHECKING_OWNER, /* The owner's speaker is away, and this node checks the owner's node. */
        FAILOVER_PROXYING, /* This node answers with the owner's MAC address while its speaker is away. */
        FAILOVER_PROBING, /* This node probes before first use, in case another host has the address. */
        FAILOVER_VERIFYING, /* A probe was answered. This node checks whether a real host has the address. */
        FAILOVER_BLOCKED, /* This node would take the VIP, but another host answers for it. */
        FAILOVER_ACTIVE, /* This node owns the VIP: it answers requests and sends announcements. */
        FAILOVER_YIELDING, /* This node owns the VIP and answers until another node has taken it. */
        /* This node was the owner before an interruption, and confirms that it still is. */
        FAILOVER_RECHECKING,
        FAILOVER_N_STATES
};
const char *failover_state_name(enum failover_state s); /* Returns a static one-word name. */
/* True if this node answers with its own MAC address. */
static inline bool failover_state_answers(enum failover_state s)
{
        return s == FAILOVER_ACTIVE || s == FAILOVER_YIELDING;
}

/* Why a VIP moved from one node to another. */
enum failover_move : uint8_t {
        FAILOVER_MOVE_NONE, /* The event is not a move. */
        FAILOVER_MOVE_NODE_DOWN, /* The owner stopped answering on the network. */
        FAILOVER_MOVE_SPEAKER_DOWN, /* The owner's node is up, but its speaker did not return in time. */
        FAILOVER_MOVE_SHUTDOWN, /* The owner's speaker handed the VIP over when it shut down. */
        FAILOVER_MOVE_LINK_DOWN, /* The owner has no usable interface on the VIP's LAN. */
        FAILOVER_MOVE_NOT_FORWARDING, /* The owner failed the forwarding check. */
        FAILOVER_MOVE_CUT_OFF, /* The owner is cut off from the API server. */
        FAILOVER_MOVE_INELIGIBLE, /* A change in the API made the owner ineligible. */
        FAILOVER_MOVE_PREFERRED, /* The new owner ranks higher: a failback, or a change in the API. */
        FAILOVER_N_MOVES
};

/* Returns a static name for metrics, events and the node report. */
static inline const char *failover_move_name(enum failover_move m)
{
        static const char *const names[FAILOVER_N_MOVES] = { "none", "nodeDown", "speakerDown", "shutdown",
                "linkDown", "notForwarding", "cutOff", "ineligible", "preferred" };

        return names[m];
}

enum failover_cause {
        FAILOVER_CAUSE_FIRST_USE, /* Acquired: the VIP had no owner. */
        FAILOVER_CAUSE_HANDOVER, /* Acquired: the owner is alive and handed the VIP over. */
        FAILOVER_CAUSE_OWNER_LEFT, /* Acquired: the owner's speaker shut down and did not return. */
        FAILOVER_CAUSE_OWNER_DIED, /* Acquired: the owner, or its speaker, stopped answering. */
        FAILOVER_CAUSE_UNBLOCKED, /* Acquired: the host that blocked the VIP stopped answering. */
        FAILOVER_CAUSE_RESUMED, /* Acquired: no other node took the VIP during a stall or restart. */
        FAILOVER_CAUSE_PEER_ELECTED, /* Lost: another node is now elected. */
        /* Lost: the VIP is no longer to be announced, either at all or from this node. */
        FAILOVER_CAUSE_WITHDRAWN,
        /* Lost or not acquired: a peer announces the VIP although this node did not hand it over. */
        FAILOVER_CAUSE_PEER_CONFLICT,
        /* Lost or not acquired: a MAC address that belongs to no peer answers for the VIP. */
        FAILOVER_CAUSE_FOREIGN_HOST,
        FAILOVER_N_CAUSES
};
const char *failover_cause_name(enum failover_cause c);

enum failover_event_type {
        /* This node now answers for the VIP. Sets `cause`, and `node` to the previous owner (nullptr if
         * none). */
        FAILOVER_EVENT_ACQUIRED,
        /* This node no longer answers for the VIP. Sets `cause`, and `node` to the new owner (nullptr if
         * unknown). */
        FAILOVER_EVENT_LOST,
        /* This node would take the VIP over from `node`, but `mac` still answers. The cause is PEER_CONFLICT,
         * or OWNER_DIED if an owner that seems dead still answers on the LAN. */
        FAILOVER_EVENT_BLOCKED,
        /* This node still answers, because the elected node `node` has not taken the VIP yet. The cause
         * is PEER_ELECTED. */
        FAILOVER_EVENT_HANDOVER_DELAYED,
        /* The foreign host `mac` uses the VIP. The cause is FOREIGN_HOST, and `state` shows the outcome. */
        FAILOVER_EVENT_CONFLICT,
        /* The VIP is no longer blocked, because it now belongs to `node` (nullptr if to no node). */
        FAILOVER_EVENT_REASSIGNED,
        /* `mac` answers for the VIP, but only through proxy ARP or from a stale entry of the network. This
         * node announces the VIP all the same. */
        FAILOVER_EVENT_PROXY_ARP,
        /* `node` has failed the forwarding check for the VIP. Also emitted with --forwarding-check=warn. */
        FAILOVER_EVENT_NOT_FORWARDING,
        /* SYNs for the VIP fail only through `node`, but the policy of its local Pods can explain that. No VIP moves. */
        FAILOVER_EVENT_UNPROVEN_FAILURE,
        /* Clients now follow a provisional takeover, whose ACQUIRED event had no `move`. Sets `move`, and `node` to the
         * previous owner. */
        FAILOVER_EVENT_MOVED,
        /* The kernel of `node`, which runs no speaker, answers for the VIP from `mac`. kube-proxy causes that in IPVS
         * mode without strictARP. This node announces the VIP all the same. */
        FAILOVER_EVENT_NODE_ANSWERS,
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
        /* For an acquisition with cause OWNER_DIED: the time since the first unanswered request (detected_ms),
         * and since this node began to check the owner on the LAN (probed_ms). */
        uint32_t detected_ms, probed_ms;
        /* For FAILOVER_EVENT_LOST: the time from starting the handover to hearing the new owner; UINT32_MAX
         * if the new owner was not heard. */
        uint32_t handover_ms;
};

struct failover_blocked_vip { /* A VIP that this node would own, but for which another host answers. */
        struct ip ip;
        /* The owner; nullptr for a foreign host or an unknown owner. Valid until the next input to the state
         * machine. */
        const char *node;
        uint8_t mac[6];
        bool foreign;
        uint64_t since_ms;
        bool first_use; /* A foreign host answers, and this node knows of no node that has owned the VIP. */
};

/* The time in which this node gets M before a takeover, because it has paused. All 0 if it never has. */
struct failover_pause {
        uint64_t since_ms; /* When it returned from the first pause of that time. */
        uint64_t until_ms; /* Each further pause postpones this. It may have passed. */
};

struct failover_fitness_entry { /* A VIP for which this node is a candidate but is not fit. */
        struct ip ip;
        enum fitness fitness;
};
