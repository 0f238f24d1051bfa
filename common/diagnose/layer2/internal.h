/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - declarations that the files of common/diagnose/layer2 share. Pure: no I/O, clock or logging.
 *
 * address.c is the entry point. Each file calls only files that are listed after it here. */
#include "common/diagnose/describe.h"
#include "common/diagnose/layer2/layer2.h"

/* ---- elected.c ---- */

/* Diagnoses an IP for which a node was elected, by checking whether that node really announces it. */
void l2_diagnose_elected(struct diagnose_context *ctx, const struct diagnose_address_result *a);
bool l2_owner_is_restarting(const struct model *m, const struct model_election *e);

/* ---- advertisements.c ---- */

/* Returns a clause that names an invalid or partly invalid L2Advertisement that may apply to @pool, or "" if
 * there is none. */
const char *l2_describe_invalid_l2adv(struct model *m, const struct cluster_pool *pool);
/* Returns why no L2Advertisement selects both @pool and the Service, and sets the advice in ctx->fix. */
const char *l2_explain_no_l2adv(struct diagnose_context *ctx, const struct cluster_pool *pool);

/* ---- candidates.c ---- */

/* Returns why no node is eligible, and sets the advice in ctx->fix. */
const char *l2_explain_no_candidate(struct diagnose_context *ctx, const struct diagnose_address_result *a);
/* Adds notes about nodes that would be candidates if they were not excluded, down or unfit. */
void l2_note_unusable_nodes(struct diagnose_context *ctx, const struct diagnose_address_result *a);

/* ---- replies.c ---- */

/* Reports a wrong or missing reply for the IP on the network, and returns true if there is one. */
bool l2_check_replies(struct diagnose_context *ctx, const struct diagnose_address_result *a);

/* ---- faults.c ---- */

/* Describes the link problem that prevents @node from announcing the IP, or returns nullptr. */
const char *l2_describe_link_problem(struct model *m, const struct diagnose_address_result *a, size_t node);
/* Describes the fault that makes @node unfit for the IP, or returns nullptr. Being off the IP's subnet is not
 * a fault, because a pool may be routed. */
const char *l2_describe_fault(struct model *m, const struct diagnose_address_result *a, size_t node);
/* Returns the advice for a fault from l2_describe_fault(). */
const char *l2_fix_fault(struct model *m, const struct diagnose_address_result *a, size_t node);

/* ---- unselected.c ---- */

/* Warns if the IP, for which a node was elected, is announced only outside its subnet although a node is in it. */
void l2_warn_unselected(struct diagnose_context *ctx, const struct diagnose_address_result *a);

/* ---- slow_failover.c ---- */

/* Adds a note if the owner of the IP, or its elected node, has paused. */
void l2_note_slow_failover(struct diagnose_context *ctx, const struct diagnose_address_result *a);

/* ---- members.c ---- */

/* Names the speakers that run but are cut off from the memberlist cluster, or returns nullptr. */
const char *l2_describe_blocked_port(struct model *m);
