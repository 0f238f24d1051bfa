/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* layer2 - the part of a diagnosis that is about layer 2: L2Advertisements, the election, interfaces, IP
 * conflicts and failover. Pure: no I/O, clock or logging. */
#include "common/diagnose/result.h"

/* ---- The steps of diagnose_service() ---- */

/* Runs the election for the IP and fills a->l2. Returns 0 or the error of model_elect(). */
int diagnose_l2_elect(struct model *m, struct diagnose_address_result *a) MUST_CHECK;
/* Returns the condition reason for an IP that has a pool and endpoints. */
const char *diagnose_l2_condition_reason(const struct model *m, const struct diagnose_address_result *a);
/* Adds the findings and the announcing node of an IP that has a pool and endpoints. Call diagnose_l2_elect()
 * first. */
void diagnose_l2_address(struct diagnose_context *ctx, struct diagnose_address_result *a);
/* Warns that @ip is the broadcast address of a node's subnet, or returns nullptr. The string is allocated in
 * m->arena. */
const char *diagnose_l2_describe_broadcast(struct model *m, const struct ip *ip);
/* Warns that only interfaces that no L2Advertisement selects are in the subnet of a range of @p, or returns
 * nullptr. The string is allocated in m->arena. */
const char *diagnose_l2_describe_unselected(struct model *m, const struct pool *p);
/* Reports why the Service's spread group has no effect. */
void diagnose_l2_spread_group(struct diagnose_context *ctx);
/* Adds notes about the addresses that the controller has skipped in the last hour, and about a conflict that
 * it has not resolved. */
void diagnose_l2_note_conflict_history(struct diagnose_context *ctx);

/* ---- Nodes and their reports ---- */

/* Describes the status of @node in the election for the IP, such as "standby" or "excluded by label
 * ...". Faults that its speaker reports are included. The string is allocated in m->arena. */
const char *diagnose_describe_candidate(
        struct model *m, const struct diagnose_address_result *a, size_t node);

/* Returns the static name of the fitness of @node for the IP, such as "fit" or "noLink". Returns "unknown" if
 * the node's speaker publishes no report, and nullptr if the node is not a candidate. */
const char *diagnose_fitness_name(
        const struct model *m, const struct diagnose_address_result *a, size_t node);

/* Describes a failed self-test (a missing or wrong reply for an IP) or a conflict from the node report of @s:
 * a clause, followed by a sentence of advice. The string is allocated in m->arena. */
const char *diagnose_describe_selftest(
        struct model *m, const struct model_speaker *s, const struct nodereport_address *failure);

/* Returns true if the standbys wait for 5 s before they take over from the node of @s, because it has paused. */
bool diagnose_fails_over_slowly(const struct model *m, const struct model_speaker *s);
/* Says since when they do and what ends it, or returns nullptr if they do not. The string is allocated in
 * m->arena. */
const char *diagnose_describe_slow_failover(struct model *m, const struct model_speaker *s);

/* Returns true if the report entry @x shows that a host that is not a node uses the IP. */
bool diagnose_is_ip_conflict(const struct model *m, const struct nodereport_address *x);
/* Returns true if the self-test failure @x must be ignored, because @s is isolated and therefore does not
 * know which node should reply. */
bool diagnose_is_unreliable(
        const struct model *m, const struct model_speaker *s, const struct nodereport_address *x);

/* Returns true if the speaker has not joined memberlist and no peer has contacted it. A speaker that may not
 * list Pods cannot look for peers, but peers can still find it. */
bool diagnose_is_joining(const struct nodereport *r);

/* Returns a running speaker whose node no longer has the address to which memberlist is bound, or nullptr. */
const struct model_speaker *diagnose_find_unbound(const struct model *m);
/* Says what to do about speakers that cannot reach each other: replace such a speaker if there is one, else
 * diagnose_node_ip_problem(), and else @otherwise, which is about the port. The string is @otherwise, or is allocated
 * in m->arena. */
const char *diagnose_gossip_advice(struct model *m, const char *otherwise);
/* Explains that another node has the address of an isolated speaker's node, as under Vagrant, or returns
 * nullptr. */
const char *diagnose_duplicate_node_ip(struct model *m);
/* Explains that another node or a Service has the address of a node that has lost contact with others, or
 * returns nullptr. */
const char *diagnose_node_ip_problem(struct model *m);

/* Detects a live speaker that reaches fewer than half of the other live speakers over memberlist. This
 * happens when its port is blocked, and each part of the partitioned cluster then announces all IPs. Returns
 * "@subject can reach 0 of 2 other speakers ..." in m->arena, or nullptr if the speaker is not isolated. */
const char *diagnose_isolation(struct model *m, const struct model_speaker *s, const char *subject);

/* Message for a split brain. Its arguments are an IP, two nodes that both announce it because they cannot
 * reach each other, and the advice. */
#define DIAGNOSE_SPLIT_BRAIN_FORMAT \
        "%s is announced by %s and %s at once (split brain), because their speakers cannot reach each other. %s"
#define DIAGNOSE_OPEN_PORT_IF_UP \
        "If the node is up, open the memberlist port (7946 by default) between the nodes for TCP and UDP"
#define DIAGNOSE_OPEN_PORT   "Open the memberlist port (7946 by default) between the nodes for TCP and UDP"
#define DIAGNOSE_CHECK_PROXY "Check the node's Service proxy (kube-proxy, or a replacement such as Cilium)"
/* Advice for a pool without an advertisement. Its arguments are diagnose_advertisement_kinds(), the install namespace
 * and the result of spare_pool_advice(). */
#define DIAGNOSE_CREATE_L2ADV_FORMAT "Create an %s for the pool in namespace %s%s"
/* Names the L2Advertisements that select both the Service and @node. Returns nullptr if there is none. */
const char *diagnose_selecting_l2advs(struct model *m, const struct diagnose_address_result *a, size_t node);
