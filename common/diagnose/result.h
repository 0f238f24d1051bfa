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
        /* The Service's IP (its "claim") that the finding is about; NULL if it is not specific to one IP. */
        const struct model_claim *claim;
};

struct diagnose_l2_result { /* What layer 2 does with one IP. */
        struct model_election election;
        enum elect_reason reason; /* The election result for this Service's claim. */
        const char *elected; /* Name of the elected node, or "". */
        const char *announcer; /* Name of the node that reports announcing the IP, or "". */
};

struct diagnose_address_result {
        const struct model_claim *claim;
        const char *text; /* The IP as text. */
        const struct cluster_pool *pool; /* NULL if the IP is in no pool. */
        struct announcement_nodes announcers; /* The nodes that announce the IP, as far as is known. */
        struct diagnose_l2_result l2;
};

#define DIAGNOSE_FINDINGS_MAX 16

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
        const char *fix; /* Advice that is appended to the next finding; may be NULL. */
        bool is_final; /* The diagnosis is complete; further findings are dropped. */
};

/* Adds a finding after those of the same or a higher level. Does nothing if @text is NULL. */
void diagnose_add_finding(struct diagnose_context *ctx, enum diagnose_level level, const char *text);
/* Adds the error "IP is not announced: @cause". */
void diagnose_add_not_announced(
        struct diagnose_context *ctx, const struct diagnose_address_result *a, const char *cause);
