/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* result - the diagnosis of one Service: a list of findings, and the state of each IP. Pure: no I/O, clock or
 * logging. */
#include "common/diagnose/model.h"

enum diagnose_level { DIAGNOSE_OK, DIAGNOSE_NOTE, DIAGNOSE_WARNING, DIAGNOSE_ERROR };

struct diagnose_finding {
        enum diagnose_level level;
        const char *reason; /* Condition reason, one CamelCase word. The string is static. */
        const char *text; /* The problem and, after a full stop, the advice if there is any. */
        /* The Service's IP (its "claim") that the finding is about; nullptr if it is not specific to one
         * IP. */
        const struct model_claim *claim;
        /* The IP is announced in spite of this finding, which thus does not decide the condition. */
        bool is_announced;
};

struct diagnose_l2_result { /* What layer 2 does with one IP. */
        struct model_election election;
        enum announce_reason reason; /* The election result for this Service's claim. */
        const char *elected; /* Name of the elected node, or "". */
        const char *announcer; /* Name of the node that reports announcing the IP, or "". */
};

/* How far the route of an IP gets from one node to one peer. A later value is further. */
enum diagnose_bgp_state {
        DIAGNOSE_BGP_NOT_ELIGIBLE, /* The node yields no route; see diagnose_bgp_node.reason. */
        DIAGNOSE_BGP_NO_PEER,
        DIAGNOSE_BGP_FAMILY_NOT_CONFIGURED,
        DIAGNOSE_BGP_NO_SPEAKER,
        DIAGNOSE_BGP_OFF, /* The speaker's report has no member "bgp", as with --bgp=false. */
        /* The speaker is expected back, and the router may keep its routes meanwhile. */
        DIAGNOSE_BGP_RESTARTING,
        DIAGNOSE_BGP_CONNECTING,
        DIAGNOSE_BGP_SESSION_DOWN,
        DIAGNOSE_BGP_FAMILY_NOT_CARRIED,
        DIAGNOSE_BGP_NO_STATUS, /* Only the ServiceBGPStatus is missing. */
        DIAGNOSE_BGP_UNREPORTED, /* The route may be sent. MetalLB's speakers, for one, report no sessions. */
        DIAGNOSE_BGP_SENT,
};

struct diagnose_bgp_node {
        const char *peer; /* The first BGPPeer that has `state`; nullptr up to DIAGNOSE_BGP_NO_PEER. */
        enum diagnose_bgp_state state : 8; /* The furthest state of the node's peers. */
        enum bgpconf_reason reason : 8;
        unsigned n_sent; /* The peers that get the route. */
        const char *taint; /* A taint of the node that an advertisement avoids, or nullptr. */
};

struct diagnose_bgp_result { /* What BGP does with one IP. */
        /* A BGPAdvertisement selects the pool, or may do so. If false, all fields are zero. */
        bool covers_pool;
        bool covers_service; /* Such an advertisement also selects the Service. */
        const struct bgpconf_entry *invalid_adv; /* An invalid advertisement of the pool, or nullptr. */
        struct diagnose_bgp_node *nodes; /* One for each node; nullptr if the configuration cannot be read. */
        size_t best; /* The first node on which the route gets furthest. */
        enum diagnose_bgp_state state; /* The state of that node. */
        size_t n_sessions_down;
        bool may_recover; /* A restart may be all that keeps some node from reporting the route. */
        bool has_status; /* A ServiceBGPStatus confirms the state DIAGNOSE_BGP_SENT. */
        bool is_last_valid; /* The route comes from the last valid version of an object. */
};

struct diagnose_address_result {
        const struct model_claim *claim;
        const char *text; /* The IP as text. */
        const struct cluster_pool *pool; /* nullptr if the IP is in no pool. */
        struct announcement_nodes announcers; /* The nodes that announce the IP, as far as is known. */
        struct diagnose_l2_result l2;
        struct diagnose_bgp_result bgp;
        /* The protocols that are diagnosed. Layer 2 is if no advertisement applies. */
        bool uses_l2, uses_bgp;
};

constexpr int DIAGNOSE_FINDINGS_MAX = 16;

struct diagnose_result {
        const struct model_service *service;
        enum diagnose_level level; /* Level of the most severe finding. */
        /* Most severe first. There is at least one finding. */
        struct diagnose_finding findings[DIAGNOSE_FINDINGS_MAX];
        size_t n_findings;
        struct diagnose_address_result *addresses;
        size_t n_addresses;
};

/* Returns a one-line summary: the most severe finding or, if there is no warning or error, the DIAGNOSE_OK
 * findings followed by the DIAGNOSE_NOTE findings. The string is allocated in m->arena. */
const char *diagnose_summary(struct model *m, const struct diagnose_result *result);
/* Like diagnose_summary(), but leaves out the findings about IPs other than that of @c. Stores the level of
 * the most severe remaining finding in @ret. */
const char *diagnose_claim_summary(struct model *m, const struct diagnose_result *result,
        const struct model_claim *c, enum diagnose_level *ret);

/* ---- Building a result ---- */

struct diagnose_context {
        struct diagnose_result *result;
        struct model *model;
        const struct service *service;
        const char *reason; /* Condition reason given to the findings that are added next. */
        const struct model_claim *claim; /* The Service's IP that the findings added next are about. */
        const char *fix; /* Advice that is appended to the next finding; may be nullptr. */
        const char *protocol; /* The protocol that diagnose_add_not_announced() names; may be nullptr. */
        bool is_announced; /* Copied to the findings that are added next. */
        bool is_served; /* The other protocol is known to bring the IP to its clients. */
        bool is_final; /* The diagnosis is complete; further findings are dropped. */
};

/* Adds a finding after those of the same or a higher level. Does nothing if @text is nullptr. */
void diagnose_add_finding(struct diagnose_context *ctx, enum diagnose_level level, const char *text);
/* Adds the error "IP is not announced: @cause". It is only a warning if ctx->is_announced is set, and only a note if
 * ctx->is_served is. */
void diagnose_add_not_announced(
        struct diagnose_context *ctx, const struct diagnose_address_result *a, const char *cause);
