/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* condition_ips - writes and reads the facts in the message of the metallb.io/IPAllocated condition. Pure:
 * no I/O, clock or logging.
 *
 * The condition is the only record of an assignment that survives both a replacement of the Service, which
 * drops the pool annotation, and another load balancer's write to the ingress list. A condition has no field
 * for IPs, so they are stored in its message, as in MetalLB's events:
 *
 *   ["192.0.2.1"]   or   ["192.0.2.1" "2001:db8::1"]
 *
 * These lists are a stored format, which every release has written. So are the phrases below, because the condition's
 * released reasons are too coarse to tell these cases apart. Only this module looks for them, and all other words may change. */
#include "common/base/ip.h"

#define CONDITION_IPS_TYPE "metallb.io/IPAllocated"
constexpr int CONDITION_IPS_TEXT_MAX = 2 * IP_TEXT_MAX + 8;

/* A message starts with one of these, and a list, if the Service has IPs. */
#define CONDITION_IPS_ASSIGNED "Assigned IP "
#define CONDITION_IPS_KEPT     "keeps IP "
/* These come before the reasons why the Service has no IP although any would do, or only one of two. */
#define CONDITION_IPS_NONE_AVAILABLE "no available IPs"
#define CONDITION_IPS_ONE_FAMILY     "without the second family"
/* These follow an IP that the Service cannot have. */
#define CONDITION_IPS_OF_NODE      "belongs to a node"
#define CONDITION_IPS_IN_COOL_DOWN "was released recently and is in its cool-down (--reuse-delay)"

struct condition_ips {
        struct ip v[4]; /* Room for two lists: during a swap, the message has the old and the new IPs. */
        size_t n;
};

/* Formats the @n (at most two) IPs as one list. Returns @out. */
const char *condition_ips_format(const struct ip *ips, size_t n, char out[static CONDITION_IPS_TEXT_MAX]);
/* Returns the IPs of the well-formed lists in @message. IPs beyond the fourth are ignored. */
struct condition_ips condition_ips_parse(const char *message);
/* Returns only the IPs that the start of @message states as the Service's own. The rest can quote the user's text. */
struct condition_ips condition_ips_parse_assigned(const char *message);
bool condition_ips_has(const struct condition_ips *l, const struct ip *ip);
/* True if @message refuses the request for @ip because it belongs to a node. */
bool condition_ips_refused_node_ip(const char *message, const struct ip *ip);
bool condition_ips_lacks_family(const char *message); /* True if the Service could not get its second IP. */
/* True if --reuse-delay keeps an IP from the Service. */
bool condition_ips_names_cool_down(const char *message);
