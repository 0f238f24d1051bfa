/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* link_rank - uses the interfaces in the speakers' reports to decide which election candidates can reach the
 * network of an IP. Pure: no I/O, clock or logging.
 *
 * The rules mirror those that the speakers apply (speaker/failover/failover.h). A node that has none of the
 * interfaces that the L2Advertisements allow is skipped, and a node on the IP's subnet ranks above a node
 * that is not. Legacy (MetalLB Go) speakers do not know these rules: a legacy speaker announces the IP if it
 * wins the election, and never otherwise. */
#include "common/diagnose/model.h"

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
/* Returns the node that takes over the IP when the chosen node has no carrier: the highest-ranked non-legacy
 * speaker with a working interface. Returns NULL if there is none. */
const char *link_rank_successor(const struct model *m, const struct model_election *e, const struct ip *ip);
/* Returns the interfaces that the L2Advertisements allow on any node ("eth7"), or "" if all interfaces are
 * allowed. The string is allocated in m->arena. */
const char *link_rank_allowed_ifaces(struct model *m, const struct model_election *e);

/* link_rank_subnets_known() returns true if any speaker reports a subnet. link_rank_on_node_subnet() returns
 * true if @ip is in a subnet of any node. */
bool link_rank_subnets_known(const struct model *m);
bool link_rank_on_node_subnet(const struct model *m, const struct ip *ip);

/* Returns true if one network segment may see announcements of @ip from both speakers. Returns false if only
 * one of them is on the IP's subnet. */
bool link_rank_same_segment(
        const struct model_speaker *a, const struct model_speaker *b, const struct ip *ip);

/* Applies the rules at the top of this file to the election @e: updates the ranks in @node_results and the
 * chosen node. A node with none of the allowed interfaces gets rank 0. If that applies to all candidates, the
 * original winner stays chosen although it cannot announce. Returns 0 or -ENOMEM. */
int link_rank_reorder(struct model *m, struct model_election *e, struct elect_node_result *node_results,
        const struct ip *ip) MUST_CHECK;
