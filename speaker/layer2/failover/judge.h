/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* judge - the judgements of docs/development/failover-protocol.md, one function for each rule. Each takes evidence and returns what
 * that evidence proves. Pure: no I/O, clock or logging. A time of 0 stands for "never". */
#include "speaker/layer2/failover/timing.h"

/* ---- Rule "Witness" ---- */

struct failover_replies { /* The last run of replies that had no gap longer than failover_timing.witness. */
        uint64_t first_ms, last_ms;
};
void failover_replies_add(struct failover_replies *r, const struct failover_timing *ms, uint64_t now_ms);
/* True if the run has lasted for failover_timing.witness, and goes on. */
bool failover_replies_are_steady(
        const struct failover_replies *r, const struct failover_timing *ms, uint64_t now_ms);

struct failover_lan_evidence { /* Who answers this node on one LAN. */
        struct failover_replies any_host, gateway;
        /* The LAN had none when the hosts were last asked; see update_default_route(). */
        bool no_default_route;
        /* A request has been sent at some time. That takes an address, and a known host to ask. */
        bool asked;
};

/* A gateway is known once it has answered, and for as long as the LAN has a default route, even if it falls silent. */
static inline bool failover_knows_gateway(const struct failover_lan_evidence *lan)
{
        return lan->gateway.last_ms != 0 && !lan->no_default_route;
}

/* Returns when the gateway last answered, or any host on a LAN without a known gateway. */
static inline uint64_t failover_best_witness_ms(const struct failover_lan_evidence *lan)
{
        return failover_knows_gateway(lan) ? lan->gateway.last_ms : lan->any_host.last_ms;
}

enum failover_witness { /* Ordered from least to most. */
        WITNESS_NONE, /* This node's own link may be the fault. */
        WITNESS_PROVISIONAL, /* The link works, but the clients may be on the other side of a partition. */
        WITNESS_FINAL, /* This node reaches the clients. */
};
enum failover_witness failover_witness(
        const struct failover_lan_evidence *lan, const struct failover_timing *ms, uint64_t now_ms);

/* ---- Rule "Node down" ---- */

/* A node is down only after this many unanswered checks, however long they took. */
constexpr int FAILOVER_ROUNDS_MIN = 6;

struct failover_node_evidence { /* The signs of life of a peer, apart from its own messages. */
        uint64_t ping_ms; /* When its node last answered a ping, on any LAN. */
        uint64_t claim_ms; /* When a probe was last answered with its MAC address. */
        /* The same, but only since this node gave way to it in a conflict on the LAN. */
        uint64_t contested_ms;
        uint64_t peer_heard_ms; /* When another peer last heard its speaker. */
        unsigned rounds; /* Number of checks since the last evidence that the node is alive. */
};

enum failover_liveness {
        LIVENESS_ALIVE, /* The speaker or the node answers. */
        LIVENESS_UNKNOWN, /* Pings cannot test the node, so its silence proves nothing. */
        LIVENESS_SILENT, /* The node has stopped answering, but not for T yet. */
        LIVENESS_DOWN,
};
/* @silent_ms is when the speaker fell silent, or 0 if it answers. */
enum failover_liveness failover_owner_liveness(const struct failover_node_evidence *e, uint64_t silent_ms,
        const struct failover_timing *ms, uint64_t now_ms);
/* Returns when the node counts as down, if it stays silent. */
uint64_t failover_down_ms(
        const struct failover_node_evidence *e, uint64_t silent_ms, const struct failover_timing *ms);

/* ---- Rule "Paused node" ---- */

/* True if this node's best witness has answered since about when the other node fell silent. @down_ms is the result of
 * failover_down_ms() for that node. */
bool failover_witnessed_throughout(const struct failover_lan_evidence *lan, uint64_t down_ms,
        const struct failover_timing *ms, uint64_t now_ms);

/* ---- Rule "Speaker away" ---- */

struct failover_absence_evidence { /* Why the owner's speaker does not serve a VIP. */
        bool stopped; /* The speaker has shut down, and announced no restart for the VIP. */
        bool announced; /* The speaker has stated that its Pod is being deleted. */
        /* The kubelet has reported that its container ended, or a new speaker has been heard. */
        bool restarted;
        bool eligible; /* The API still allows the node to announce the VIP. */
        bool draining; /* The Node is cordoned or not Ready. */
        bool covered; /* A standby can answer on the node's behalf, wherever its clients are. */
        bool mute_candidate; /* A candidate knows no restart grace, and would take the VIP by itself. */
};

enum failover_restart { /* How long the VIP stays on the node. */
        RESTART_STOPPED, /* Not at all, as with MetalLB. */
        /* For T. MetalLB would have moved the VIP already, and the speaker may still hand it over. */
        RESTART_REFUSED,
        RESTART_UNPROVEN, /* For M, as with MetalLB. */
        RESTART_PROVEN, /* For the restart grace, and at least for T. */
};
enum failover_restart failover_restart_proof(const struct failover_absence_evidence *e);
uint64_t failover_stay_ms(enum failover_restart restart, uint64_t grace_ms, const struct failover_timing *ms);

/* ---- Rules "Not forwarding" and "Failback" ---- */

struct failover_reference { /* What became of the burst's SYNs through another node. */
        unsigned sent, passed;
        bool trusted; /* That node has failed no burst within M, and no comparison within ten minutes. */
};

struct failover_burst_evidence { /* A burst in which no SYN passed through the tested node. */
        bool comparable; /* Every node treats the Service alike, and its endpoints have not changed for M. */
        /* The share of the SYNs that may have gone to the node's own Pods. A local Pod's NetworkPolicy sees the prober's
         * address, whereas a remote Pod's may see a tunnel address, so the paths to those Pods are not alike. */
        uint8_t local_percent;
        bool has_failed; /* The node has failed an earlier burst, and has not passed since. */
        bool used_to_ping, answers_pings;
        bool witnessed; /* This node reached the clients' side of the LAN, early and late in the burst. */
        bool peer_witnessed; /* The tested node has stated that it reaches that side too. */
        struct failover_reference third_node, this_node;
};

enum failover_verdict {
        VERDICT_NONE, /* No check has ended yet. */
        VERDICT_PASSED,
        VERDICT_INCONCLUSIVE,
        /* Only this node passes the SYNs, or only it reaches the clients, or a failure has not lasted for M yet. That decides
         * a failback, but is no failure. */
        VERDICT_WORSE,
        /* The SYNs pass through another node, but the node's local Pods can explain that. This is no failure, and can
         * end a failback delay but not prolong it, because that is what MetalLB would do. */
        VERDICT_LOCAL_PODS,
        VERDICT_NO_FORWARDING, /* Failed: the SYNs pass through another node. */
        VERDICT_NO_PINGS, /* Failed: the node has left the LAN. */
};
enum failover_verdict failover_forwarding_verdict(const struct failover_burst_evidence *e);

static inline bool failover_verdict_fails(enum failover_verdict verdict)
{
        return verdict >= VERDICT_NO_FORWARDING;
}
