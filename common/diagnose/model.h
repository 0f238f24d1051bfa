/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* model - a snapshot of the cluster (snapshot.h) indexed for diagnosis. It shows which Services claim an IP
 * (have it in their status), which node is elected for it, which node reports that it announces it, what the
 * speakers report, and what the allocator would do. Pure: no I/O, clock or logging.
 *
 * The model runs the same election and fitness code (common/election) as the speaker, and the same allocation
 * code (common/ipam) as the controller. ERR_TOO_BIG means that the model's arena is full (bounded.h). */
#include "common/api/bgpstatus.h"
#include "common/api/misc.h"
#include "common/api/service.h"
#include "common/base/table.h"
#include "common/bgp/decide.h"
#include "common/diagnose/announcement.h"
#include "common/diagnose/bounded.h"
#include "common/diagnose/pods.h"
#include "common/diagnose/pool_lint.h"
#include "common/election/claim.h"
#include "common/election/spread.h"
#include "common/ipam/plan.h"
#include "common/report/nodereport.h"

struct model_claim { /* One IP of one Service. */
        struct ip ip;
        struct model_service *service;
        struct model_address *address;
        struct model_claim *next; /* The next claim on the same IP, in reverse snapshot order. */
        size_t index; /* The position among the claims on the IP, in snapshot order. */
};

struct model_endpoints {
        const struct endpointslice *eps;
        struct model_endpoints *next;
};

struct model_bgp_status {
        const struct bgpstatus *status;
        struct model_bgp_status *next;
};

struct model_service {
        UT_hash_handle hh; /* Keyed by the "key" field. */
        const char *key; /* "namespace/name". */
        const struct service *object;
        struct model_endpoints *endpointslices;
        /* REASON_ANNOUNCED if the Service claims IPs, otherwise the reason why it does not. */
        enum announce_reason reason;
        struct model_claim *claims;
        size_t n_claims;
        bool any_endpoint;
        /* The nodes named by the Service's status objects, whether or not their speakers are alive. If
         * ServiceL2Statuses cannot be read, the nodes named by its Announced condition or by its latest
         * nodeAssigned event. */
        struct announcement_nodes announcers;
        struct model_bgp_status *bgp_statuses;
        const struct event *assigned_event; /* The latest nodeAssigned event, or nullptr. */
        const struct event *refused_event; /* The latest StatusRefused event, or nullptr. */
        bool reported_unannounced; /* The Announced condition says that no node announces the Service. */
        /* The message of the Announced condition if it says that an IP is announced but has a problem on the
         * network; otherwise nullptr. */
        const char *network_problem;
        /* The following fields are set by model_simulate_allocation(). */
        enum plan_state state;
        const char *message; /* Explains why the Service does not get what it requests; otherwise "". */
        /* Why each pool rejected the request; nullptr if there are no rejections. */
        const struct ipam_rejection_list *rejections;
        /* The IPs that the controller would assign, as text; nullptr if they are the current IPs. */
        const char *planned_ips;
        const char *planned_pool; /* The pool of the first of these IPs; "" if there is none. */
};

struct model_address {
        UT_hash_handle hh;
        struct ip ip;
        struct model_claim *claims;
        struct delivery_address *delivery; /* Set by model_diagnose_delivery() when it is first needed. */
        /* What model_elect() has kept of the election for a shared IP, or nullptr. */
        const struct model_election *election;
};

struct model_speaker { /* What is known about the speaker on one node. */
        const char *node;
        const struct pod *pod; /* nullptr if no speaker Pod is known on the node. */
        const struct object *state; /* The speaker's ConfigurationState, or nullptr. */
        const struct nodereport *report; /* nullptr if the speaker has not published a node report. */
        bool is_running; /* According to Kubernetes, the speaker is running and its node is Ready. */
        /* Number of other running speakers that see this speaker as alive, and as dead or left. */
        unsigned alive_votes, down_votes;
        bool alive; /* Best estimate, from is_running, alive_votes and down_votes. */
        /* The speaker is not alive, but a peer expects it back. The node keeps its IPs and stays a candidate. */
        bool is_restarting;
        /* The speaker runs, but most other speakers cannot reach it. The memberlist port is probably blocked. */
        bool is_isolated;
        bool is_legacy; /* The speaker is MetalLB's Go speaker. */
        struct ip node_ip; /* The Node's first InternalIP, which its speaker Pod gets. IP_NONE if unknown. */
        /* If the speaker is isolated: another running speaker with the same node_ip, or nullptr. */
        const struct model_speaker *same_node_ip;
};

struct model_bgp {
        struct bgpconf *conf;
        struct bgpconf_node *nodes; /* Parallel to model.speakers. */
        /* The first BGPAdvertisement and the first BGPPeer that have an error, or nullptr. */
        const struct bgpconf_entry *first_invalid[BGPCONF_N_KINDS];
        bool is_used; /* There is a BGPPeer or a BGPAdvertisement, or a speaker reports a session. */
        bool advs_known, peers_known;
};

struct model {
        const struct snapshot *snap;
        struct arena *arena; /* Owns the model's memory and the strings of all diagnoses. */
        struct inventory *inventory;
        struct cluster *cluster;
        const struct cluster_tables *tables;
        struct elect *elect;
        struct arena *election_arena; /* Owns each model_address.election. */
        struct members members;
        struct model_speaker *speakers; /* One entry per Node, parallel to tables->nodes. */
        /* For each speaker, a bitmap of the nodes that it can reach over memberlist. An entry is nullptr if
         * the speaker is down or reports no membership. */
        uint64_t **reachable;
        /* If false, it is unknown where speakers run, and every Node is assumed to have one. */
        bool speakers_known;
        bool all_nodes_unready; /* The speakers then count as alive, but their reports may be out of date. */
        bool speakers_disabled; /* See pods_speakers_disabled(). No node then has a speaker. */
        size_t n_alive_speakers, n_speaker_pods; /* Number of live speakers, and of speaker Pods. */
        bool ignore_exclude; /* The speakers ignore the exclude-from-external-load-balancers label. */
        struct pool_lint_subnets subnets; /* The subnets of the nodes that have a speaker. */
        struct model_service *services; /* Hash table. Iteration follows the snapshot order. */
        struct model_address *addresses; /* Hash table, keyed by IP. */
        /* The spread groups of the snapshot's Services. A caller that knows more Services may point `groups` to
         * its own index. */
        struct spread_groups own_groups;
        const struct spread_groups *groups;
        /* Why the speakers ignore spread groups, with advice; nullptr if they use them. */
        const char *spread_off;
        struct model_bgp bgp;
        struct ipam *ipam; /* Set by model_load_ipam(). */
        bool skips_delivery; /* The caller runs the check of delivery.h itself, with all Services. */
        bool is_simulated; /* model_simulate_allocation() has completed. */
        /* If not nullptr, allocation is simulated for this Service only. */
        const struct model_service *only_service;
};

/* Builds the model. @s is borrowed and must have been sorted by snapshot_seal(). Returns 0 or ERR_TOO_BIG. */
int model_init(struct model *ret, const struct snapshot *s) MUST_CHECK;
void model_fini(struct model *m); /* Idempotent. */
/* Builds m->bgp anew, as speakers that were running in the cluster @previous would. model_init() passes
 * nullptr. Returns 0 or ERR_TOO_BIG. */
int model_resolve_bgp(struct model *m, const struct model *previous) MUST_CHECK;
void model_add_bgp_status(struct model *m, struct model_service *s, const struct bgpstatus *status);
enum snapshot_kind model_bgp_kind(enum bgpconf_kind kind);
/* Returns the BGP part of the speaker's report, or nullptr if there is none or it may be out of date. */
static inline const struct nodereport_bgp *model_bgp_report(
        const struct model *m, const struct model_speaker *s)
{
        bool is_current = s->report && s->alive && !m->all_nodes_unready;

        return is_current ? &s->report->bgp : nullptr;
}
/* Returns true if BGP is in use but the BGPAdvertisements were not read, so that any pool may have one. */
static inline bool model_lacks_bgp_advertisements(const struct model *m)
{
        return m->bgp.is_used && !m->bgp.advs_known;
}

struct model_service *model_find_service(const struct model *m, const char *ns, const char *name);
struct model_address *model_find_address(const struct model *m, const struct ip *ip);

/* Returns the pool that the IP belongs to, or nullptr if speakers may not announce the IP. */
const struct cluster_pool *model_find_pool(const struct model *m, const struct model_address *address);
/* The same for BGP. The results differ only while two pools have an identical range. */
const struct pool *model_find_bgp_pool(const struct model *m, const struct model_address *address);
/* Returns true if the Service has a usable endpoint, or if EndpointSlices are unknown. */
bool model_has_endpoints(const struct model *m, const struct model_service *s);

struct model_election { /* The layer 2 election for one IP. */
        const struct cluster_pool *pool; /* nullptr if the IP is in no pool. */
        /* result.chosen is the elected node: the one that owns the IP once all faults and failback delays have
         * ended. */
        struct elect_result result;
        /* One result per node; nullptr if pool is nullptr or the speakers are disabled. The ranks are the
         * failover order at this moment, and a candidate that cannot announce the IP has rank 0. */
        const struct elect_node_result *node_results;
        size_t first; /* The node with rank 1, or SIZE_MAX. */
        /* The node that has the IP as far as is known, or SIZE_MAX. Failback delays apply only if there is one. */
        size_t owner;
        const struct elect_claim *claims; /* In the same order as model_address.claims. */
        size_t n_claims;
        size_t n_active; /* The number of claims that take part. */
        bool **allowed_links; /* See link_rank_find_allowed(). nullptr if pool is nullptr. */
        struct ip key; /* See elect_input.key. Set only if pool is set. */
};

/* A model keeps no further elections once they take this many bytes, because the controller's memory is limited. */
constexpr size_t MODEL_ELECTIONS_MAX = (size_t)8 << 20;

/* Runs the speaker's election for @address and orders the candidates by fitness (link_rank.h). The node that
 * announces @service counts as the IP's owner; if @service is nullptr, the IP has no owner. The result is
 * valid as long as both @arena and the model are, because the model keeps the part that all Services on a
 * shared IP have in common. Returns 0 or ERR_TOO_BIG. */
int model_elect(struct model *m, struct arena *arena, struct model_address *address,
        const struct model_service *service, struct model_election *ret) MUST_CHECK;
/* Returns the result of the election for one claim: REASON_ANNOUNCED, or the reason why no node announces
 * it. */
enum announce_reason model_claim_reason(const struct model_election *e, const struct model_claim *c);

/* Loads the IPs from every Service's status into m->ipam, as the controller does at startup. Calling it again
 * resets m->ipam. The IPs of Services that are missing from the snapshot count as free. */
void model_load_ipam(struct model *m);

/* Runs the controller's allocation rules for each Service and sets its state, message and rejections. Each
 * trial allocation is undone, so m->ipam ends up with the IPs that the Services really have. Only the first
 * call does any work. The IPs of Services that are missing from the snapshot count as free. Returns 0 or
 * ERR_TOO_BIG. */
int model_simulate_allocation(struct model *m) MUST_CHECK;

/* Reconciles one Service against m->ipam and keeps the resulting allocation. The labels of its Namespace are
 * taken from @labels. Sets s->rejections only if s->message is empty, because finding them tries every pool again. Returns 0 or ERR_TOO_BIG. */
int model_replan(struct model *m, struct model_service *s, const struct snapshot *labels) MUST_CHECK;

/* Returns a node that reports announcing the Service by @protocol, preferring @preferred if there are
 * several. A node whose speaker is restarting counts only if there is no other. Returns "" if there is
 * none. */
const char *model_announcer(const struct model *m, const struct model_service *s,
        enum announcement_protocol protocol, const char *preferred);
/* Returns true if model_announcer() finds a node for any protocol. */
bool model_is_announced(const struct model *m, const struct model_service *s);

/* Returns the speaker entry of @node, or nullptr if there is no such Node. */
const struct model_speaker *model_find_speaker(const struct model *m, const char *node);
/* Returns true if memberlist is partitioned between the live speakers with the indexes @a and @b. @reachable
 * is model.reachable and has @n entries.
 *
 * If only one of the two reports the other as unreachable, it may just be the first to notice that the other
 * died. Each must therefore report the other as unreachable. If one of them publishes no member list, the
 * condition is instead that no speaker reaches both. */
bool model_is_partitioned(uint64_t *const *reachable, size_t n, size_t a, size_t b);
