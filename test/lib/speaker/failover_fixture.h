/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover_fixture - simulates a few nodes that run speaker/layer2/failover/failover.h, with a simulated LAN,
 * memberlist cluster, API server and clock. Packets take one millisecond. Memberlist declares an unreachable
 * speaker dead after five seconds, and spreads metadata in 200 ms. Gossip has a network of its own. A node
 * answers pings and forwards traffic for as long as it has power, even without a speaker.
 *
 * A legacy node models MetalLB's Go speaker. Such a node advertises no metadata and ignores LAN traffic. The
 * node answers for every VIP for which it is the first alive candidate, and both starts and stops with a
 * delay. After leaving the cluster it keeps answering until its process exits. Double answers by two legacy
 * nodes are not measured. */
#include "speaker/layer2/failover/failover.h"

constexpr int FAILOVER_FIXTURE_NODES = 12;
constexpr int FAILOVER_FIXTURE_VIPS = 64; /* Only this many VIPs are measured, or served by a mute speaker. */
constexpr int FAILOVER_FIXTURE_PORT = 80;

/* The hosts on the LAN that are not nodes. Their numbers follow the node indexes. */
enum { FAILOVER_FIXTURE_FOREIGN = FAILOVER_FIXTURE_NODES, FAILOVER_FIXTURE_GATEWAY };

struct failover_fixture_mute_vip { /* The state of one VIP on a legacy node. */
        bool answering;
        uint64_t elected_ms; /* When the node acts on a changed election result; 0 if there is no change. */
        uint64_t announced_ms;
};

struct failover_fixture_node {
        struct failover_fixture *w;
        struct failover *failover; /* nullptr if the node's speaker is not running. */
        struct desired *set;
        char *candidates; /* The node's view of the API. */
        unsigned listed; /* With `follow_members`: one bit for each node that the candidate lists may have. */
        bool powered;
        bool stopped; /* The process is suspended. */
        bool no_carrier; /* The node's link has no carrier. */
        bool no_socket; /* The packet sockets are still opening. */
        bool dropping; /* The node loses all packets, including gossip, but has a carrier. */
        bool no_api, no_pings; /* The node cannot reach the API server; its firewall drops all pings. */
        bool no_kubelet; /* Nothing reports that the speaker's container has ended. */
        bool keeps_pod; /* SIGTERM arrives although the Pod is not being deleted, as in a reboot. */
        bool resets; /* Without forwarding, the kernel answers a SYN for a VIP with an RST, as under IPVS. */
        /* Without forwarding, the kernel routes a SYN for a VIP on to its owner, which answers. */
        bool reroutes;
        bool ambiguous; /* See failover_link.ambiguous. */
        unsigned dead_pods_percent; /* Of the SYNs through this node, in addition to the fixture's share. */
        struct failover_pod pod; /* `ended` is set while no speaker runs on a node that has a kubelet. */
        unsigned pod_reads; /* Number of Pods that this node has read. */
        bool no_forwarding[2]; /* For IPv4 and IPv6. */
        /* The flags of the node's desired set. They take effect with failover_fixture_set_candidates(). */
        bool ineligible, draining, incomplete;
        bool other_subnet; /* The node's link is on a different subnet. */
        bool legacy; /* MetalLB runs on the node. Its failover state machine exists but is unused. */
        struct failover_fixture_mute_vip mute[FAILOVER_FIXTURE_VIPS]; /* By index in `set`. */
        /* Time from which other nodes have received the node's leave message; 0 if none was sent. */
        uint64_t left_ms;
        /* Nodes with the same number can reach each other, on the LAN and by gossip respectively. */
        int lan, gossip_partition;
        uint64_t delay_ms; /* Added to each packet that the node sends or receives. */
        uint8_t mac[6];
        struct failover_flags advertised_flags;
        /* Time at which the other nodes learn the node's flags; 0 if they are up to date. */
        uint64_t flags_ms;
        /* What this node knows about each peer. */
        bool missed[FAILOVER_FIXTURE_NODES], dead[FAILOVER_FIXTURE_NODES];
        uint64_t lost_ms[FAILOVER_FIXTURE_NODES]; /* Since when the peer is unreachable; 0 if it is not. */
        /* Number of events of each kind. */
        unsigned acquired[FAILOVER_N_CAUSES], lost[FAILOVER_N_CAUSES], moved[FAILOVER_N_MOVES], blocked,
                handovers_delayed, conflicts, reassigned, proxy_warnings, forwarding_warnings, node_warnings;
        int moved_from; /* The previous owner in the last event about a move. */
        unsigned announced; /* Number of times that the node started to answer for a VIP. */
        unsigned reannounced; /* Number of repeated announcements of VIPs that the node already owned. */
        unsigned conflicts_while_active; /* Number of conflict events after which the node kept answering. */
        unsigned foreign_claims; /* Number of claims that were attributed to a foreign host. */
        uint32_t detected_ms, probed_ms; /* Timings from the last takeover event. */
        uint32_t handover_ms; /* Timing from the last loss event. */
};

struct failover_fixture_packet {
        enum {
                FAILOVER_FIXTURE_CLAIM,
                FAILOVER_FIXTURE_PROBE,
                FAILOVER_FIXTURE_DATAGRAM, /* An ownership message over UDP. */
                FAILOVER_FIXTURE_FRAME, /* An ownership message on the LAN. */
                FAILOVER_FIXTURE_CHECK_REPLY,
                FAILOVER_FIXTURE_API_RESULT,
                FAILOVER_FIXTURE_POD, /* The Pod of node `from`. */
        } type;
        uint64_t at_ms;
        int to, from; /* Node indexes, or one of the other hosts. */
        struct ip ip;
        uint8_t mac[6]; /* The MAC address that is claimed, or that replies. */
        uint32_t token;
        bool reset;
        uint8_t *bytes;
        size_t n;
};

enum failover_fixture_foreign { /* What answers for `foreign_ip`. */
        FAILOVER_FIXTURE_REAL_HOST,
        FAILOVER_FIXTURE_FIREWALLED_HOST, /* A real host that ignores pings. */
        FAILOVER_FIXTURE_STALE_ENTRY, /* The fabric answers broadcast probes for a host that is off. */
        FAILOVER_FIXTURE_PROXY_GATEWAY, /* The default gateway answers like a host with a firewall. */
        FAILOVER_FIXTURE_PROXY_ROUTER, /* Another router answers for every address. */
        FAILOVER_FIXTURE_PROBING_SWITCH, /* A switch answers each probe with a probe of its own. */
};

struct failover_fixture {
        struct failover_fixture_node nodes[FAILOVER_FIXTURE_NODES];
        size_t n;
        uint64_t now_ms;
        struct failover_conf conf; /* For nodes that start later. The fixture sets the callbacks. */
        struct candidate_list_table candidate_lists; /* Shared, as in the control loop. */
        /* The VIPs that are measured: the VIPs passed to failover_fixture_init(). */
        struct desired *measured;
        /* The candidates of each VIP, such as "10.0.0.1=n0,n1 10.0.0.2=n1+5,n0". "+5" is a score. */
        const char *candidates;
        uint64_t legacy_delay_ms; /* Time that legacy nodes take to act on a change. */
        const char *foreign_ip; /* An IP address that a foreign host answers for; nullptr if none. */
        enum failover_fixture_foreign foreign;
        int foreign_lan, gateway_lan; /* The gateway is a witness for the nodes on its LAN. */
        bool start_without_set; /* Nodes that start receive no desired set. */
        /* failover_fixture_set_candidates() sends partial sets, except at startup and to mute nodes. */
        bool partial;
        /* Like the control loop, remove the nodes that are neither alive nor awaited from the lists. */
        bool follow_members;
        bool proxy; /* A proxy answers all probes on behalf of node n0, whether or not n0 is alive. */
        bool isolated_ports; /* The nodes reach the gateway on the LAN, but not each other. */
        bool drop_probes, udp_only; /* The switch drops probes; the Services have no TCP port. */
        bool direct_return; /* A SYN is answered from the MAC address of the last node. */
        unsigned dead_pods_percent;
        /* The flags of each VIP in the desired sets. They take effect with failover_fixture_set_candidates(). */
        bool not_comparable, probe_only, was_used;
        uint16_t endpoints_digest;
        /* From this time, the foreign host is known to be a Node; 0 if it is none. */
        uint64_t foreign_node_ms;
        /* Sees each packet when it is sent, and returns false to drop it. May be nullptr. */
        bool (*tap)(const struct failover_fixture_packet *p);
        struct failover_fixture_packet *queue;
        size_t n_queue, cap_queue;
        uint64_t random;
        /* Measured on LAN 1 since the last failover_fixture_measure(): the time in which no node answered
         * with the MAC address of a live node, the time with two owners, the time in which the last
         * announcer did not forward, and the number of times that the announcer changed. */
        uint64_t silent_ms[FAILOVER_FIXTURE_VIPS], double_ms[FAILOVER_FIXTURE_VIPS],
                outage_ms[FAILOVER_FIXTURE_VIPS];
        unsigned moves[FAILOVER_FIXTURE_VIPS];
        int announcer[FAILOVER_FIXTURE_VIPS]; /* -1 if there was none yet. */
        unsigned n_probes, n_syns, n_packets; /* n_packets: messages, probes, checks and replies. */
};

/* Initializes @n nodes without starting them. The settings are the speaker's defaults, except that there is
 * no failback delay. */
void failover_fixture_init(struct failover_fixture *w, size_t n, const char *candidates);
/* Starts all nodes and runs them for @ms. Then starts measuring. */
void failover_fixture_start_all(struct failover_fixture *w, uint64_t ms);
/* Sets up three nodes and runs them for one second, so that each VIP is owned by its first candidate. Then
 * starts measuring. */
void failover_fixture_start_three(struct failover_fixture *w, const char *candidates);
void failover_fixture_fini(struct failover_fixture *w);
/* Starts node @i and its speaker. The speaker knows the members at once, and gets its desired set unless
 * start_without_set is set. */
void failover_fixture_start(struct failover_fixture *w, size_t i);
void failover_fixture_kill(struct failover_fixture *w, size_t i); /* The node loses power. */
void failover_fixture_crash(struct failover_fixture *w, size_t i); /* Only the speaker exits. */
/* Simulates SIGSTOP or SIGCONT for the speaker. */
void failover_fixture_stop(struct failover_fixture *w, size_t i, bool stopped);
/* Suspends or resumes the whole node, like a virtual machine. */
void failover_fixture_freeze(struct failover_fixture *w, size_t i, bool frozen);
/* Simulates the start of a shutdown after SIGTERM. The process keeps running. */
void failover_fixture_leave(struct failover_fixture *w, size_t i);
/* Sends the memberlist leave message. The process keeps running. */
void failover_fixture_send_leave(struct failover_fixture *w, size_t i);
/* Simulates SIGTERM, and runs until the speaker has exited. The node keeps running. */
void failover_fixture_terminate(struct failover_fixture *w, size_t i);
/* Gives node @i new candidate lists. */
void failover_fixture_set_candidates(struct failover_fixture *w, size_t i, const char *candidates);
/* Gives new candidate lists to all running speakers, and to those that start later. */
void failover_fixture_set_all(struct failover_fixture *w, const char *candidates);
void failover_fixture_set_link(struct failover_fixture *w, size_t i, bool up);
/* Tells node @to the memberlist status of node @about. Takes ownership of @meta, which may be nullptr. */
void failover_fixture_tell(struct failover_fixture *w, size_t to, size_t about,
        enum failover_peer_status status, struct node_meta *meta);
/* Passes a claim for the first VIP to node @i. */
void failover_fixture_claim(struct failover_fixture *w, size_t i, const uint8_t mac[static 6]);
/* Passes a client's request for the first VIP to node @i, on an interface that has no address unless it is the
 * VIP's own. Returns the node whose MAC address is the answer, or -1. */
int failover_fixture_request(struct failover_fixture *w, size_t i, bool on_vips_lan);
/* Queues a copy of @p for delivery at p->at_ms, whatever the state of the network. */
void failover_fixture_inject(struct failover_fixture *w, const struct failover_fixture_packet *p);
void failover_fixture_run(struct failover_fixture *w, uint64_t ms);
void failover_fixture_measure(struct failover_fixture *w); /* Restarts the measurements. */

bool failover_fixture_answers(const struct failover_fixture *w, size_t i, const char *ip);
/* Returns the node that answers for @ip on @lan with its own MAC address; -1 if no node does, and -2 if
 * several nodes do. */
int failover_fixture_owner(const struct failover_fixture *w, const char *ip, int lan);
size_t failover_fixture_count(const struct failover_fixture *w, size_t i, enum failover_state state);
/* Returns the number of events about a move with the cause @move, or any cause for FAILOVER_MOVE_NONE. */
unsigned failover_fixture_move_events(const struct failover_fixture *w, enum failover_move move);
/* Returns @n VIPs that all have the candidates @nodes, in a static buffer. */
const char *failover_fixture_many(unsigned n, const char *nodes);
