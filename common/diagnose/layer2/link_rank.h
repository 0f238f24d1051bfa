/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* link_rank - rates the election candidates of an IP from the speakers' reports, and orders them with the
 * code that the speakers use (common/election/fitness.h). Pure: no I/O, clock or logging.
 *
 * A report lists only a limited number of IPs for which its node is not fit. For
 * all other IPs, the fitness is derived from the reported interfaces. */
#include "common/diagnose/model.h"
#include "common/election/fitness.h"

/* Sets e->allowed_links, which the other functions read. For each node, it says which links of its report the
 * L2Advertisements of e->claims allow. A node's entry is nullptr if it has no report, or if none of them
 * selects it. */
void link_rank_find_allowed(const struct model *m, struct arena *arena, struct model_election *e);
/* Returns the same table for all L2Advertisements of @pool. */
bool **link_rank_allowed_for_pool(
        const struct model *m, struct arena *arena, const struct cluster_pool *pool);

/* Returns the fitness of the candidate @node for @ip. @e is the election for that IP. A node without a report
 * counts as fit. */
enum fitness link_rank_fitness(
        const struct model *m, const struct model_election *e, const struct ip *ip, size_t node);
/* True if the failback delay keeps @node from taking the IP from its owner. */
bool link_rank_is_held(const struct model *m, const struct model_election *e, size_t node);

/* The state of a node's interfaces, for explaining a fitness to the user. It does not affect the order. */
enum link_rank_state {
        LINK_RANK_OK, /* An allowed interface is up on the IP's subnet, or the interfaces are unknown. */
        LINK_RANK_OFF_SUBNET, /* An allowed interface is up, but the IP is in none of its subnets. */
        LINK_RANK_DOWN, /* The interfaces on which the node would announce the IP have no carrier. */
        LINK_RANK_NO_IFACE, /* The node has none of the allowed interfaces. */
};

/* Returns the link state of @node for @ip. @e is the election for that IP. */
enum link_rank_state link_rank_classify(
        const struct model *m, const struct model_election *e, const struct ip *ip, size_t node);
/* Returns the names of the interfaces without carrier ("eth0, eth1") if the state is LINK_RANK_DOWN,
 * otherwise "". The string is allocated in m->arena. */
const char *link_rank_down_ifaces(
        struct model *m, const struct model_election *e, const struct ip *ip, size_t node);
/* Returns the interfaces that the L2Advertisements allow on any node ("eth7"), or "" if all interfaces are
 * allowed. The string is allocated in m->arena. */
const char *link_rank_allowed_ifaces(struct model *m, const struct model_election *e);

/* Returns true if one network segment may see announcements of @ip from both speakers. Returns false if only
 * one of them is on the IP's subnet. */
bool link_rank_same_segment(
        const struct model_speaker *a, const struct model_speaker *b, const struct ip *ip);

/* Orders the candidates of the election @e by fitness: updates the elected node, e->owner, e->first and the
 * ranks in @node_results. If no candidate has an allowed interface, the original winner stays elected although
 * it cannot announce. See model_elect() for @service. */
void link_rank_reorder(struct model *m, struct model_election *e, struct elect_node_result *node_results,
        const struct ip *ip, const struct model_service *service);
