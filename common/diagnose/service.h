/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* service - diagnoses one Service and describes its problems to the user, most severe first. Pure: no I/O,
 * clock or logging.
 *
 * The findings are shown by `kubectl metallb why` and in the Service condition metallb.io/Announced
 * (common/diagnose/condition.h). Each finding comes from one observable fact: an election result, a rejected
 * allocation or a speaker's report. */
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

/* Diagnoses @s. Strings are allocated in m->arena. Calls model_simulate_allocation(), unless the list of
 * Services is partial or the pools are unknown. Returns 0 or -ENOMEM. */
int diagnose_service(struct diagnose_result *ret, struct model *m, struct model_service *s) MUST_CHECK;

/* Returns a one-line summary: the most severe finding or, if there is no warning or error, the DIAGNOSE_OK
 * findings followed by the DIAGNOSE_NOTE findings. The string is allocated in m->arena. */
const char *diagnose_summary(struct model *m, const struct diagnose_result *result);
/* Like diagnose_summary(), but leaves out the findings about IPs other than that of @c. Stores the level of
 * the most severe remaining finding in @ret. */
const char *diagnose_claim_summary(struct model *m, const struct diagnose_result *result,
        const struct model_claim *c, enum diagnose_level *ret);

/* Describes the status of @node in the election for the IP, such as "standby" or "excluded by label
 * ...". Faults that its speaker reports are included. The string is allocated in m->arena. */
const char *diagnose_describe_candidate(
        struct model *m, const struct diagnose_address_result *a, size_t node);

/* Returns the static name of the fitness of @node for the IP, such as "fit" or "noLink". Returns "unknown" if
 * the node's speaker publishes no report, and NULL if the node is not a candidate. */
const char *diagnose_fitness_name(
        const struct model *m, const struct diagnose_address_result *a, size_t node);

/* Describes a failed self-test (a missing or wrong reply for an IP) or a conflict from the node report of @s:
 * a clause, followed by a sentence of advice. The string is allocated in m->arena. */
const char *diagnose_describe_selftest(
        struct model *m, const struct model_speaker *s, const struct nodereport_address *failure);

/* Returns true if the report entry @x shows that a host that is not a node uses the IP. */
bool diagnose_is_ip_conflict(const struct model *m, const struct nodereport_address *x);
/* Returns true if the self-test failure @x must be ignored, because @s is isolated and therefore does not know
 * which node should reply. */
bool diagnose_is_unreliable(
        const struct model *m, const struct model_speaker *s, const struct nodereport_address *x);

/* Explains why no speaker is running, with advice. The string is allocated in m->arena. */
const char *diagnose_no_speaker(struct model *m);
/* If the Pod Security label of the install namespace rejects speaker Pods, returns that label and the command
 * that changes it, in m->arena. Otherwise returns NULL. */
const char *diagnose_pod_security(struct model *m);

/* Returns true if the speaker has not joined memberlist and no peer has contacted it. A speaker that may not
 * list Pods cannot look for peers, but peers can still find it. */
bool diagnose_is_joining(const struct nodereport *r);

/* Detects a live speaker that reaches fewer than half of the other live speakers over memberlist. This
 * happens when port 7946 is blocked, and each part of the partitioned cluster then announces all IPs. Returns
 * "@subject can reach 0 of 2 other speakers ..." in m->arena, or NULL if the speaker is not isolated. */
const char *diagnose_isolation(struct model *m, const struct model_speaker *s, const char *subject);

/* If objects of @kind exist only outside the install namespace, returns a clause such as "; IPAddressPool lan
 * is in namespace default, where it is ignored". Otherwise returns "". The string is allocated in
 * m->arena. */
const char *diagnose_describe_misplaced(struct model *m, enum snapshot_kind kind);

/* Message for a split brain. Its arguments are an IP and two nodes that both announce it because they cannot
 * reach each other. */
#define DIAGNOSE_SPLIT_BRAIN_FORMAT \
        "%s is announced by %s and %s at once (split brain), because their speakers cannot reach each other. " DIAGNOSE_OPEN_PORT
#define DIAGNOSE_OPEN_PORT "Open TCP and UDP port 7946 between the nodes"
/* Advice for a pool without an L2Advertisement. Its arguments are the install namespace and the result of
 * spare_pool_advice(). */
#define DIAGNOSE_CREATE_L2ADV_FORMAT "Create an L2Advertisement for the pool in namespace %s%s"

const char *diagnose_format_mac(struct arena *a, const uint8_t mac[static 6]);
/* Returns the ranges of the pool as written in its spec, such as "10.0.0.1-10.0.0.9,fd00::/64". The string is
 * allocated in m->arena. */
const char *diagnose_format_ranges(struct model *m, const struct pool *p);
