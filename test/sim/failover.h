/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover - runs the failover state machine (speaker/layer2/failover/failover.h) on every member of a simulated
 * cluster.
 *
 * failover.c stands for the dataplane thread, control.c for the control loop, kubelet.c for the kubelets and the
 * controllers of Kubernetes, lan.c for the links and the nodes' kernels, and services.c for kube-proxy and the Pods.
 *
 * Hosts are numbered like the members. Two more follow: the port of the gateway and the client, and a neighbor. */
#include <stdlib.h>

#include "speaker/layer2/failover/failover.h"
#include "test/sim/sim.h"

constexpr int SIM_FAILOVER_VIPS = 4; /* Maximum number of VIPs in a random schedule. */
/* From this size on, the cluster starts fully formed, because so many members would not all join at the same
 * moment. */
constexpr int SIM_FAILOVER_LARGE = 100;
constexpr uint32_t SIM_NOBODY = UINT32_MAX;
constexpr int SIM_API_SKEW_MS = 20; /* Spread of the times at which the members see a change in the API. */
constexpr int SIM_API_CHECK_MS = 1000; /* API_CHECK_TIMEOUT_MS */
constexpr int SIM_CONTROL_MS = 30; /* Longest time for the control loop to act on a change of the members. */

constexpr int SIM_POD_NODES = 64; /* Only this many nodes run Pods of Services. */
/* The client of VIP i uses Service i % SIM_FAILOVER_VIPS. The Service SIM_FAILOVER_VIPS places later may share the IP. */
constexpr int SIM_SERVICES = 2 * SIM_FAILOVER_VIPS;

/* The values are the first interface indexes on each node. SIM_CARD is a second card without an address. */
enum sim_link { SIM_MANAGEMENT = 1, SIM_LAN, SIM_CARD, SIM_N_LINKS };

enum sim_pod_state {
        SIM_POD_SERVES,
        SIM_POD_FULL, /* The Pod is at its connection limit whenever clients are sent to it. */
        SIM_POD_REFUSES,
        SIM_POD_HANGS,
        SIM_POD_GONE, /* This is the only state that the kubelet reports. */
};

struct sim_service { /* A zeroed struct is a TCP Service with the policy Cluster. */
        bool udp, local, affinity;
        bool source_ranges; /* They admit the client, but not the nodes. */
        bool policy; /* A NetworkPolicy admits the client and the tunnel addresses, but not the nodes. */
        uint64_t nodes; /* The nodes that run its Pods. */
};

struct sim_api { /* The objects in the API. In each mask, bit i % 64 stands for VIP i or node i. */
        uint64_t deleted; /* VIPs that no Service has. */
        /* VIPs in the condition UsedIPs. A speaker learns of a new one with the next change of another field. */
        uint64_t used;
        uint64_t excluded; /* Nodes that may not announce. */
        uint64_t preferred; /* Nodes with a higher score from preferredNodeSelectors. */
        uint64_t cordoned, not_ready;
        uint64_t endpoints[SIM_SERVICES]; /* For each Service: the nodes with a ready endpoint. */
};

struct sim_host { /* The faults of one host. A zeroed struct is a healthy host. */
        bool off; /* The node has no power. */
        /* The speaker got SIGKILL, SIGTERM or SIGSTOP. The kernel runs on. */
        bool killed, terminated, paused;
        bool pod_deleted; /* The speaker's Pod is deleted. The DaemonSet controller makes a new one. */
        bool no_kubelet;
        bool no_carrier, no_address, no_tx, no_rx; /* The state of the link to the Services' LAN. */
        unsigned side, management_side; /* Hosts on different sides of a partition have different values. */
        bool no_management; /* The link to the management network drops everything. */
        bool no_forwarding; /* The node does not pass traffic for VIPs on to Pods. */
        bool no_default_route; /* On the LAN. */
        bool no_api;
        unsigned api_lag_ms; /* The speaker's watches deliver changes this much later. */
        unsigned latency_ms;
        enum sim_pod_state pods[SIM_SERVICES];
        /* Bit i is set if the API has put a Pod of Service i on this node, or has removed it. */
        unsigned added_pods, removed_pods;
};

struct sim_pod_status { /* What a kubelet reports. */
        struct failover_pod speaker;
        unsigned ready; /* Bit i is set if the node's Pod of Service i is ready. */
};

struct sim_node_state { /* What outlasts a speaker process. */
        struct sim_host host;
        uint64_t start_ms; /* Since when a new speaker waits for its first desired set; 0 if none does. */
        uint64_t connected_ms; /* When the node last began to reach the client on the LAN. */
        bool disconnected;
        /* When the node last stopped, and last began, to exchange IP packets with the client; 0 if it never has. */
        uint64_t lost_ms, returned_ms;
        /* Since its speaker started, the node has been away for between T and M while another was not. */
        bool has_paused;
        unsigned n_recreated; /* How often the interface on the LAN was created anew, with another index. */
        bool has_card; /* The interface SIM_CARD exists. */
        bool failed_check; /* A peer has reported that the node does not forward. */
        uint64_t saved; /* The VIPs in the state file. */
        struct failover_pod pod; /* The true state of the speaker's Pod. */
        struct sim_pod_status reported;
        uint64_t report_ms; /* When the kubelet sends its next report; 0 if none is due. */
        uint64_t lease_ms; /* Since when the kubelet has not renewed its Lease; 0 if it does. */
        uint64_t endpoints[SIM_SERVICES]; /* The endpoints in the node's NAT rules. */
};

struct sim_client { /* The clients of one VIP: one with a cached address, and new ones that have to ask. */
        unsigned at; /* The node whose MAC address is cached, or SIM_NOBODY. */
        unsigned moves; /* How often `at` has changed. */
        uint64_t stale_ms; /* Since when the replies differ from the cache; 0 if they do not. */
        uint64_t announced_ms; /* When an announcement last changed `at`. */
        /* The nodes that announcements led to and away from, since they last began to reach the client. */
        uint64_t visited;
        uint64_t visit_ms; /* For how long the client stayed on the last of those nodes. */
        bool answered; /* A request gets a reply. */
        bool served, new_served; /* The client with the cache is served; and so is a new one. */
};

struct sim_failover_member { /* One speaker process. */
        struct sim_failover *cluster;
        struct failover *failover;
        unsigned k;
        uint64_t behind_ms; /* How far reverts to a snapshot have set the clock of the state machine back. */
        struct failover_flags flags;
        uint64_t list_hashes[FAILOVER_N_LISTS];
        bool tick_pending; /* Input has arrived, so tick at the end of this millisecond. */
        bool stalled; /* The process has just resumed after a stall. */
        uint64_t leaving_ms; /* When SIGTERM arrived; 0 if it has not. */
        bool pod_deleted; /* Its Pod was being deleted at that time. */
        uint64_t own_pod_ms; /* When the read of its own Pod ends; 0 if none is pending. */
        uint64_t leave_ms; /* Latest time to send the memberlist leave; 0 if none is pending. */
        struct sim_member_vip {
                uint64_t due_ms; /* When the next announcement is due; 0 if the node does not answer. */
                unsigned rounds;
                /* The node has accepted a handover that counts as reported, and has announced nothing yet. */
                bool unannounced;
                enum failover_state traced; /* The state that was last printed. */
        } *vips; /* One for each VIP of the cluster. */
        uint64_t announce_ms; /* The earliest `due_ms`. */
        uint64_t witness_query_ms; /* Earliest time of the next ARP request to a witness. */
        uint64_t replied; /* The hosts that have replied to one of its checks on the Services' LAN. */
        unsigned neighbor; /* The last node that was asked to be a witness. */

        /* The control loop. Each deadline is UINT64_MAX if nothing is due. */
        struct desired *set; /* nullptr until the first set is published. */
        struct sim_api view;
        bool synced, joined, converged;
        bool *published; /* For each VIP: this node has been in its candidate list. */
        uint64_t view_ms, publish_ms, join_ms, api_result_ms;
        bool api_result;
        uint64_t *pod_read_ms, next_pod_read_ms; /* For each node: when a read of its speaker Pod ends. */
};

struct sim_failover {
        /* The settings of all speakers and the kind of network. The caller sets them before sim_failover_init(). */
        uint32_t failover_ms, restart_grace_ms, failback_ms;
        bool management; /* Gossip and the API use a management network instead of the Services' LAN. */
        bool named_interface; /* The L2Advertisement names the interface on the LAN. */
        bool unaddressed; /* The nodes have no address on the LAN. Needs `management`. */
        bool no_link_local; /* The nodes have no IPv6 link-local addresses. */
        bool no_gateway; /* The nodes know no gateway on the LAN. */
        bool has_neighbor; /* The nodes know another host on the LAN. */
        /* The LAN answers probes with the MAC address that was last announced, even a dead one. */
        bool proxy;
        bool drops_messages; /* The LAN drops the frames that carry ownership messages. */
        bool drops_echo; /* The nodes ignore ICMP echo requests. */
        /* A node that does not forward routes a SYN on to the VIP's owner, even to the sender. */
        bool reroutes;
        bool ipvs; /* A node that does not forward answers a SYN with an RST. */
        struct sim_service services[SIM_SERVICES];
        /* The nodes reach only the gateway and the client on the LAN. May change later. */
        bool isolated_ports;

        struct sim *s;
        struct rng rng;
        unsigned n, n_vips;
        unsigned *rankings; /* See sim_failover_ranking(). */
        struct sim_node_state *nodes; /* One for each host. */
        struct sim_failover_member **members; /* One for each node; nullptr if no speaker runs. */
        struct sim_api api;
        bool api_down;
        bool router_down; /* The gateway on the LAN does not answer. The client is not affected. */
        struct candidate_list_table lists; /* Shared by all members. */
        uint64_t kubelets_ms; /* When sim_kubelets_run() is due. */
        uint64_t n_changes; /* Counts the changes of faults and of speaker processes. */
        uint64_t started_ms; /* When a speaker last started. */

        struct sim_client *clients; /* One for each VIP. */
        /* For each VIP: the number of ipMoved events that are not exempt. The caller resets it. */
        int *reported;
        uint64_t taken; /* Counts VIP acquisitions by any node. The caller resets it. */
        /* The VIPs that a provisional owner has handed over, and those that a node without an address has won by its name. */
        uint64_t handed_provisionally, won_by_name;
        uint64_t n_conflicts; /* Counts the reports of a foreign host, although there is none. */
        uint64_t n_lost; /* Counts the messages and frames that were lost at random. */
        uint64_t *sent; /* If not nullptr: counts the packets from node a to node b at index a * n + b. */
};

#define SIM_FAILOVER_DEFAULTS \
        { .failover_ms = FAILOVER_TIME_MS, .restart_grace_ms = 60000, .failback_ms = 30000 }

/* ---- failover.c ---- */

/* Creates a cluster of @n members. Each VIP ranks the nodes in a random order. */
void sim_failover_init(struct sim_failover *cluster, unsigned n, unsigned vips, uint64_t seed);
void sim_failover_fini(struct sim_failover *cluster);
/* Runs until @until_ms, or until a node may have started or stopped to answer for a VIP. */
void sim_failover_step(struct sim_failover *cluster, uint64_t until_ms);
void sim_failover_run(struct sim_failover *cluster, uint64_t until_ms);
/* Replaces the faults of node @k, and stops, pauses or starts its speaker accordingly. */
void sim_failover_set_host(struct sim_failover *cluster, unsigned k, const struct sim_host *host);
/* Reverts the speaker of node @k to its state in @snapshot, an earlier copy of the cluster, which gets the present state in
 * exchange and must not run any more. Memberlist keeps its present state. */
void sim_failover_revert(struct sim_failover *cluster, struct sim_failover *snapshot, unsigned k);
/* Returns the VIP's index in the desired set of node @k, or -1 if its speaker is not running or lacks the VIP. */
int sim_failover_index(const struct sim_failover *cluster, unsigned k, unsigned vip);
/* True if the speaker of node @k is running and answers for the VIP with its own MAC address. */
bool sim_failover_answers(const struct sim_failover *cluster, unsigned k, unsigned vip);

/* True if the speaker of node @k runs, and believes that its node pauses. */
bool sim_failover_pauses(const struct sim_failover *cluster, unsigned k);

/* Returns the time by the clock of the member's state machine. */
static inline uint64_t sim_member_ms(const struct sim_failover_member *m)
{
        return m->cluster->s->now_ms - m->behind_ms;
}

static inline const unsigned *sim_failover_ranking(const struct sim_failover *cluster, unsigned vip)
{
        return &cluster->rankings[(size_t)vip * cluster->n];
}

static inline bool sim_bit(uint64_t mask, unsigned i)
{
        return mask >> i % 64 & 1;
}

static inline struct ip sim_vip_ip(unsigned vip)
{
        return (struct ip){ .family = IP_V4, .b = { 10, 255, (uint8_t)(vip >> 8), (uint8_t)vip } };
}

static inline unsigned sim_vip_of(const struct ip *ip)
{
        return ip->b[1] == 255 ? (unsigned)ip->b[2] << 8 | ip->b[3] : SIM_NOBODY;
}

static inline void sim_must(int r)
{
        if (r < 0)
                abort(); /* No simulated cluster reaches a limit. */
}

/* ---- control.c ---- */

bool sim_api_reaches(const struct sim_failover *cluster, unsigned k);
void sim_api_changed(struct sim_failover *cluster); /* Call after changing cluster->api. */
/* Returns the node at position @i of the election according to @api, which lists the preferred nodes and then the
 * others. @i is below twice the number of nodes. Returns SIM_NOBODY for a position that is empty. */
unsigned sim_api_ranked(
        const struct sim_failover *cluster, const struct sim_api *api, unsigned vip, unsigned i);
bool sim_api_is_eligible(
        const struct sim_failover *cluster, const struct sim_api *api, unsigned vip, unsigned k);
/* True if a speaker that has waited since cluster->nodes[k].start_ms now has a desired set, and so joins. */
bool sim_control_can_start(const struct sim_failover *cluster, unsigned k);
void sim_control_start(struct sim_failover_member *m);
void sim_control_stop(struct sim_failover_member *m);
void sim_control_on_members(struct sim_failover_member *m);
void sim_control_check_api(void *member);
void sim_control_read_pod(void *member, const char *node);
const char *sim_control_find_node(void *member, size_t index, const uint8_t mac[static 6]);
void sim_control_tick(struct sim_failover_member *m, uint64_t now_ms);
uint64_t sim_control_deadline(const struct sim_failover_member *m);

/* ---- kubelet.c ---- */

void sim_kubelets_init(struct sim_failover *cluster);
/* Starts and ends speakers, reports on Pods, and updates the Nodes, the endpoints and the NAT rules. */
void sim_kubelets_run(struct sim_failover *cluster);

/* ---- services.c ---- */

enum sim_syn_reply { SIM_NO_REPLY, SIM_SYN_ACK, SIM_RST };

/* Returns the Service whose TCP port the speakers test for the VIP, or SIM_NOBODY. */
unsigned sim_tested_service(const struct sim_failover *cluster, unsigned vip);
bool sim_service_is_comparable(const struct sim_service *s);
/* True if no test SYN passes through the node that runs the Pods, so that this node looks broken as a reference. */
bool sim_policy_hides_only_pod(const struct sim_service *s);
/* Returns the entry of desired_vip.local_pods for node @k, given these @endpoints. */
uint8_t sim_local_percent(const struct sim_service *s, uint64_t endpoints, unsigned k);
bool sim_has_pod(const struct sim_failover *cluster, unsigned service, unsigned k);
/* True if node @k exchanges IP packets with the client, and has NAT rules. */
bool sim_carries_traffic(const struct sim_failover *cluster, unsigned k);
/* True if a client of the Service that sends to node @k gets through to a Pod that serves. */
bool sim_serves(const struct sim_failover *cluster, unsigned k, unsigned service);
/* Returns the answer to a SYN for the VIP that node @from sends through node @k, which has NAT rules. */
enum sim_syn_reply sim_forward_syn(struct sim_failover *cluster, unsigned from, unsigned k, unsigned vip);

/* ---- client.c ---- */

/* The client asks again after this time without a reply from its cached address. */
constexpr int SIM_CLIENT_CACHE_MS = 5000;

/* Returns the node whose MAC address node @k gives in reply to a request for the VIP, or SIM_NOBODY. */
typedef unsigned (*sim_reply_fn)(const void *ctx, unsigned k, unsigned vip);
void sim_client_follow(struct sim_client *c, unsigned k); /* The client learns the address of node @k. */
/* Asks for the VIP, and updates all fields of @c. */
void sim_client_update(struct sim_client *c, const struct sim_failover *cluster, unsigned vip,
        sim_reply_fn reply, const void *ctx);

/* ---- lan.c ---- */

void sim_link_mac(uint8_t mac[static 6], enum sim_link link, unsigned k);
/* SIM_NOBODY if it is not on @link. */
unsigned sim_link_host(enum sim_link link, const uint8_t mac[static 6]);
bool sim_link_reaches(const struct sim_failover *cluster, enum sim_link link, unsigned from, unsigned to);
/* Frames pass both ways. */
bool sim_lan_connects(const struct sim_failover *cluster, unsigned a, unsigned b);
/* True if IP packets pass on the network that carries gossip, the API and the traffic between Pods. */
bool sim_ip_reaches(const struct sim_failover *cluster, unsigned from, unsigned to);
bool sim_lan_has_address(const struct sim_failover *cluster, unsigned k);
/* Returns what ifaces_best_link() returns on node @k. */
struct failover_link sim_lan_best_link(const struct sim_failover *cluster, unsigned k);
unsigned sim_lan_reply(const void *ctx, unsigned k, unsigned vip); /* A sim_reply_fn. */
/* The speakers get a request of the client. */
void sim_lan_request(struct sim_failover *cluster, unsigned vip);
void sim_lan_announce(struct sim_failover_member *m, unsigned vip);
void sim_lan_on_frame(struct sim_failover_member *m, unsigned from, const void *bytes, size_t n);
void sim_lan_request_on_card(struct sim_failover *cluster, unsigned k, unsigned vip);
/* The callbacks of struct failover_conf. */
bool sim_lan_is_unaddressed(void *member, size_t index, unsigned lan);
unsigned sim_lan_probe(void *member, size_t index, const uint8_t *mac);
bool sim_lan_check(void *member, const struct failover_check *check);
bool sim_lan_is_gateway(void *member, size_t index, const uint8_t mac[static 6]);
bool sim_lan_lacks_default_route(void *member, unsigned lan);
void sim_lan_send(void *member, const struct failover_route *to, const uint8_t *bytes, size_t n);

/* ---- failover_round.c ---- */

/* Each runs one random cluster, and returns 0, or 1 after printing the violated invariant. */
int sim_failover_run_event(uint64_t seed, unsigned members, bool trace);
int sim_failover_run_lost_route(uint64_t seed, unsigned members, bool trace); /* EVENT_LOST_ROUTE */
int sim_failover_run_long_outage(uint64_t seed, unsigned members, bool trace); /* EVENT_LONG_OUTAGE */
int sim_failover_run_brief_refusal(uint64_t seed, unsigned members, bool trace); /* EVENT_BRIEF_REFUSAL */
/* The switch drops all frames of the first standby, four times. 3,000 successive seeds have every length up to 3 s. */
int sim_failover_run_standby_outage(uint64_t seed, unsigned members, bool trace);
/* An owner freezes for between T and M. Later it freezes again, or any other event follows. */
int sim_failover_run_freeze(uint64_t seed, unsigned members, bool trace);
/* A link is down and up for random times. With every second seed, a node has frozen before. */
int sim_failover_run_flapping(uint64_t seed, unsigned members, bool trace);
int sim_failover_run_schedule(uint64_t seed, unsigned members, bool trace);
/* A node is a virtual machine, and is reverted to a snapshot with memory. */
int sim_failover_run_revert(uint64_t seed, unsigned members, bool trace);

/* ---- history.c ---- */

/* Compares speakers that have seen nodes, routes and interfaces come and go with new ones. Returns as those above do. */
int sim_failover_run_history(uint64_t seed, unsigned members, bool trace);
