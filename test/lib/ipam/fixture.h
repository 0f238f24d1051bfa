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
 *   ns NAME k:v...            set the labels of a namespace
 *   tick MS                   advance the clock
 *   orphans MS                set ipam_conf.orphan_grace_ms; must be the first command
 *
 * Arguments are separated by spaces; in pool ranges, "_" stands for a space. A KEY without "/" is in the
 * namespace "d". A malformed command fails the test. */
#include "common/base/buf.h"
#include "common/ipam/ipam.h"
#include "common/ipam/plan.h"

#define WORLD_POOLS 96
#define WORLD_SVCS  2048
#define WORLD_NS    16
#define WORLD_NODES 64

struct world_pool {
        char *name;
        struct object *o;
};

struct world_svc {
        char *key;
        char *meta, *spec; /* JSON of the metadata and the spec, as the user wrote them. */
        char *notes; /* JSON members of the annotations object: "", or ending with a comma. */
        int64_t created_s;
        /* The fields that the controller writes. */
        char *ingress; /* JSON list, or NULL. */
        char *pool; /* Value of the pool annotation, or NULL. */
        char *condition; /* JSON list, or NULL. */
        struct object *o; /* The decoded object; NULL if it must be decoded again. */
};

struct world {
        struct ipam *m;
        struct world_pool pools[WORLD_POOLS];
        size_t n_pools;
        struct world_svc svcs[WORLD_SVCS];
        size_t n_svcs;
        struct object *namespaces[WORLD_NS];
        size_t n_namespaces;
        struct ip nodes[WORLD_NODES];
        size_t n_nodes;
        struct plan_conf conf;
        struct ipam_conf ipam_conf;
        uint64_t now_ms;
        struct buf out; /* The transcript. */
        bool stale; /* Discard writes, to simulate a stale cache. */
        bool show_logs;
        size_t n_writes, n_events;
};

void world_init(struct world *w, uint64_t reuse_delay_ms);
void world_fini(struct world *w);
/* Runs one of the commands listed above. Returns false for an unknown command. */
bool world_line(struct world *w, const char *line);
int world_set_pools(struct world *w); /* Passes the pools to the allocator. Every pool command does this. */
/* Runs a "pool" command without passing the pools to the allocator. */
void world_describe_pool(struct world *w, const char *line);
/* Renames a pool in a single update of the allocator. */
void world_rename_pool(struct world *w, const char *name, const char *now);
struct world_svc *world_svc(struct world *w, const char *key); /* Returns NULL if there is no such Service. */
const struct service *world_service(struct world_svc *s);
/* Returns NULL if the namespace is unknown. */
const struct kv_list *world_ns_labels(const struct world *w, const char *ns);
/* Replaces the allocator with a new one that knows only the pools and nodes. */
void world_restart(struct world *w);
/* Appends "KEY IP@POOL,IP@POOL" to the transcript, or "KEY -" if the Service has no address. */
void world_show_held(struct world *w, const char *key);
/* Appends "NAME assigned/available[-reserved]" for each pool, with the counters for IPv4 and then IPv6,
 * separated by "; ". */
void world_show_pools(struct world *w);

/* Plans one Service (with plan_deleted() if it does not exist) and stores the write as the API server would.
 * Appends "KEY STATE [ADDRESSES] pool=P CONDITION EVENTS" to the transcript, with only the parts that change,
 * or "quiet" if there is no write and no event. */
void world_plan(struct world *w, const char *key);
/* Calls plan_claim_all() with all Services, shuffled by @seed. */
void world_claim_all(struct world *w, uint64_t seed);
/* Simulates another client writing the status. @ingress is the JSON of the ingress list with ' in place of ",
 * or NULL for no list. */
void world_status(struct world *w, const char *key, const char *ingress);
