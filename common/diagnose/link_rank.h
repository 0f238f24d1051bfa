/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* links - which candidates of an election have a link for the address, by what their speakers report. Pure.
 * Speakers settle the same among themselves (speaker/failover/failover.h): who has none of the interfaces that he may use is passed over,
 * and who is on the address's subnet goes before who is not. MetalLB's speakers know nothing of that: one of theirs that is first
 * has the address, and else none of them. */
#include "common/diagnose/model.h"

enum links {
        LINKS_FINE, /* or nothing is known of them */
        LINKS_OFF_SUBNET, /* there is one, but the address is in none of its subnets */
        LINKS_DOWN, /* without carrier */
        LINKS_NONE, /* it has none of the interfaces that it may use */
};

/* What the node has for @ip, whose election @e is. */
enum links links_of(
        const struct outlook *w, const struct outlook_election *e, const struct ip *ip, size_t node);
/* LINKS_DOWN: the names of those, "eth0, eth1"; else "". In w->a. */
const char *links_down(struct outlook *w, const struct outlook_election *e, const struct ip *ip, size_t node);
/* Who has the address if the chosen one has no link with carrier: the next of ours that has one; NULL: nobody. */
const char *links_heir(const struct outlook *w, const struct outlook_election *e, const struct ip *ip);
/* The interfaces that advertisements allow on some node, "eth7"; "": every one. In w->a. */
const char *links_allowed(struct outlook *w, const struct outlook_election *e);

/* Some speaker tells subnets; and @ip is in one of any node. */
bool links_any_subnet(const struct outlook *w);
bool links_is_near(const struct outlook *w, const struct ip *ip);

/* Whether one LAN hears @ip from both: not if only one of them is on its subnet. */
bool links_share_lan(const struct outlook_speaker *a, const struct outlook_speaker *b, const struct ip *ip);

/* Puts the candidates of @e, whose places are @places, in that order: ranks, and who is chosen. Who has none of the interfaces
 * is none: rank 0. Where that is everybody, the first one stays chosen, though in vain. 0 or -ENOMEM. */
int links_arrange(struct outlook *w, struct outlook_election *e, struct elect_place *places,
        const struct ip *ip) MUST_CHECK;
