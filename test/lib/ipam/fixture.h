/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* fixture - a small simulated cluster for testing the allocator. Pools, nodes, namespaces and Services are
 * described by one-line commands, so that a test consists of a script and its expected transcript. Each
 * Service has a stored status, as on an API server.
 *
 *   pool NAME RANGE... [noauto] [buggy] [pin] [prio=N] [ns=A,B] [nssel=k:v] [svcsel=k:v] [age=N]
 *           [reserve=R,R] [broken]                    create or replace a pool
 *   svc KEY [4|6|46|64|0|none] [prefer|require] [ip=A,B] [lbip=A] [ext=A] [pool=P] [key=K] [local]
 *           [sel=k:v] [ports=80,53u] [label=k:v] [age=N] [type=T] [class=C] [note=k:v]
 *                                                     create or replace a Service; its status is kept
 *   nopool NAME, nosvc KEY    delete a pool or a Service
 *   nodes IP...               set the node addresses
 *   subnets CIDR...           set the subnets of the nodes; repeat it after nodes
 *   ns NAME k:v...            set the labels of a namespace
 *   tick MS                   advance the clock
 *   record KEY TEXT           set the annotation that records the Service's IPs, as a backup has it
 *   restores MS               like orphans, and also print changes of the record
 *   shown KEY [IP...]         set the addresses that are pending release in the Service's status
 *   stuck KEY                 note that this status cannot be updated
 *   confirm [NAMESPACE]       call ipam_confirm_owners(), as after a change of pools, or of that namespace's labels
 *   reuse-delay MS            set ipam_conf.reuse_delay_ms; must be the first command
 *   orphans MS                set ipam_conf.orphan_grace_ms; must be the first command
 *
 * Arguments are separated by spaces; in pool ranges, "_" stands for a space. A KEY without "/" is in the
 * namespace "d". A malformed command fails the test. */
#include "common/base/buf.h"
#include "common/ipam/ipam.h"
#include "common/ipam/plan.h"
#include "common/ipam/reclaim/target.h"

constexpr int IPAM_FIXTURE_POOLS_MAX = 96;
constexpr int IPAM_FIXTURE_SVCS_MAX = 2048;
constexpr int IPAM_FIXTURE_NS_MAX = 16;
constexpr int IPAM_FIXTURE_NODES_MAX = 64;

struct ipam_fixture_pool {
        char *name;
        struct object *o;
};

struct ipam_fixture_svc {
        char *key;
        char *meta, *spec; /* JSON of the metadata and the spec, as the user wrote them. */
        char *annotations; /* JSON members of the annotations object: "", or ending with a comma. */
        int64_t created_s;
        /* The fields that the controller writes. */
        char *ingress; /* JSON list, or nullptr. */
        char *pool; /* Value of the pool annotation, or nullptr. */
        char *record; /* Value of REQUEST_RECORD_ANNOTATION, or nullptr. */
        char *condition; /* JSON list with PLAN_CONDITION, or nullptr. */
        char *former_ips; /* Message of the condition FORMER_IPS_TYPE, or nullptr. */
        char *reclaim; /* Message of the condition RECLAIM_REQUEST_TYPE, or nullptr. */
        int64_t reclaim_s; /* Its lastTransitionTime. */
        struct object *o; /* The decoded object; nullptr if it must be decoded again. */
};

struct ipam_fixture {
        struct ipam *m;
        struct ipam_fixture_pool pools[IPAM_FIXTURE_POOLS_MAX];
        size_t n_pools;
        struct ipam_fixture_svc svcs[IPAM_FIXTURE_SVCS_MAX];
        size_t n_svcs;
        struct object *namespaces[IPAM_FIXTURE_NS_MAX];
        size_t n_namespaces;
        struct ip nodes[IPAM_FIXTURE_NODES_MAX];
        size_t n_nodes;
        struct ip_prefix subnets[IPAM_FIXTURE_NODES_MAX];
        size_t n_subnets;
        struct plan_conf conf;
        struct ipam_conf ipam_conf;
        uint64_t now_ms;
        struct buf out; /* The transcript. */
        struct reclaim_period reclaim_period; /* This and the next are for the tests of `reclaim`. */
        char unadvertised_pool[16];
        bool stale; /* Discard writes, to simulate a stale cache. */
        bool show_logs, show_records, show_fixes;
        size_t n_writes, n_events;
};

void ipam_fixture_init(struct ipam_fixture *w, uint64_t reuse_delay_ms);
void ipam_fixture_fini(struct ipam_fixture *w);
/* Runs one of the commands listed above. Returns false for an unknown command. */
bool ipam_fixture_exec(struct ipam_fixture *w, const char *line);
/* Passes the pools to the allocator. Every pool command does this. */
int ipam_fixture_set_pools(struct ipam_fixture *w);
/* Renames a pool in a single update of the allocator. */
void ipam_fixture_rename_pool(struct ipam_fixture *w, const char *name, const char *new_name);
/* Returns nullptr if there is no such Service. */
struct ipam_fixture_svc *ipam_fixture_find_svc(struct ipam_fixture *w, const char *key);
const struct service *ipam_fixture_service(struct ipam_fixture_svc *s);
/* Returns nullptr if the namespace is unknown. */
const struct kv_list *ipam_fixture_ns_labels(const struct ipam_fixture *w, const char *ns);
/* Replaces the allocator with a new one that knows only the pools and nodes. */
void ipam_fixture_restart(struct ipam_fixture *w);
/* Appends "KEY IP@POOL,IP@POOL" to the transcript, or "KEY -" if the Service has no address. */
void ipam_fixture_show_assigned(struct ipam_fixture *w, const char *key);
/* Appends "NAME assigned/available[-reserved]" for each pool, with the counters for IPv4 and then IPv6,
 * separated by "; ". */
void ipam_fixture_show_pools(struct ipam_fixture *w);

/* Plans one Service (with plan_deleted() if it does not exist) and stores the write as the API server would.
 * Appends "KEY STATE [ADDRESSES] pool=P" to the transcript, and one line each for the condition and the events.
 * Only the parts that change are shown, or "quiet" if there is no write and no event. */
void ipam_fixture_plan(struct ipam_fixture *w, const char *key);
void ipam_fixture_confirm_owners(struct ipam_fixture *w);
/* Calls plan_claim_all() with all Services, shuffled by @seed. */
void ipam_fixture_claim_all(struct ipam_fixture *w, uint64_t seed);
/* Simulates another client writing the status. @ingress is the JSON of the ingress list with ' in place of ",
 * or nullptr for no list. */
void ipam_fixture_set_status(struct ipam_fixture *w, const char *key, const char *ingress);
