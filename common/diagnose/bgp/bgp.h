/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bgp - the part of a diagnosis that is about BGP. Pure: no I/O, clock or logging.
 *
 * Three sources must agree before a node counts as announcing an IP: the configuration yields a route for a peer
 * (common/bgp), the node's ServiceBGPStatus names that peer, and its live speaker reports an established session in
 * the IP's family. A source that cannot be read never counts against a node. Whether the router accepts the route
 * cannot be seen. All strings are allocated in the model's arena. */
#include "common/diagnose/result.h"

/* ---- One IP ---- */

/* Fills a->bgp. */
void diagnose_bgp_evaluate(struct model *m, struct diagnose_address_result *a);
/* Adds the findings and the announcing nodes of an IP that has a pool and endpoints, and sets ctx->reason. */
void diagnose_bgp_address(struct diagnose_context *ctx, struct diagnose_address_result *a);
/* Describes what @node does with the IP, such as "announces it to router". a->bgp.nodes must be set. */
const char *diagnose_bgp_describe_node(struct model *m, const struct diagnose_address_result *a, size_t node);
/* Names the BGPAdvertisements that give @node a route for @c. Returns nullptr if it has none. */
const char *diagnose_bgp_selecting_advs(struct model *m, const struct model_claim *c, size_t node);

struct diagnose_bgp_route { /* A route that the configuration makes one node send to one peer. */
        size_t node;
        const struct bgppeer *peer;
        const struct bgpconf_route *route;
};
/* Calls @fn for each route of @c, whatever the state of the sessions. */
void diagnose_bgp_each_route(const struct model *m, const struct model_claim *c,
        void (*fn)(void *ctx, const struct diagnose_bgp_route *route), void *ctx);

/* Sets @is_sender, which has one flag for each node, for the nodes that have a route of @c for an established session. It
 * needs no ServiceBGPStatus, because the plugin may have read only those of one Service. */
void diagnose_bgp_mark_senders(const struct model *m, const struct model_claim *c, bool *is_sender);

/* ---- Sessions ---- */

struct diagnose_bgp_session { /* One BGPPeer on one node. */
        const char *node, *peer, *address;
        /* nullptr if the state is unknown. The report of a speaker that is not alive is out of date, and is
         * not used. */
        const struct nodereport_session *report;
        enum diagnose_level level;
        const char *error; /* The last error, or why the state is unknown; "" if there is none. */
        const struct diagnose_bgp_session *next;
};
/* Returns the reported and the configured sessions, sorted by node and peer. The list ends early if the arena is
 * full. */
const struct diagnose_bgp_session *diagnose_bgp_sessions(struct model *m);
/* Returns true if @node has or may have a speaker, even one that is down at the moment. */
bool diagnose_bgp_has_speaker(const struct model *m, size_t node);

#define DIAGNOSE_BGP_IMPORT_HINT \
        "if a session is established but the router has no route, check its import policy: FRR discards eBGP routes without one"

/* ---- Problems that are not those of one Service ---- */

struct diagnose_bgp_problem {
        enum diagnose_level level; /* DIAGNOSE_WARNING or DIAGNOSE_ERROR. */
        const char *kind, *name, *text;
        struct diagnose_bgp_problem *next;
};

struct diagnose_bgp_problems { /* Set `model`, and zero the rest. */
        struct model *model;
        struct diagnose_bgp_problem *first, *last;
        size_t n;
};

/* Adds the objects that are invalid or have no effect. */
void diagnose_bgp_config_problems(struct diagnose_bgp_problems *l);
/* Adds what the speakers cannot do, and their warnings about sessions. Equal texts of several nodes appear once. */
void diagnose_bgp_speaker_problems(struct diagnose_bgp_problems *l);
/* Adds the sessions that are not established, once for each peer and cause. */
void diagnose_bgp_session_problems(struct diagnose_bgp_problems *l);
