/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* rtnl_parse - walks through rtnetlink datagrams, with bounds checks and without regard to alignment. Pure: no I/O,
 * clock or logging. */
#include <linux/rtnetlink.h>

#include "common/base/ip.h"

struct rtnl_span { /* Bytes that remain to be read. */
        const uint8_t *p;
        size_t len;
};

struct rtnl_message {
        struct nlmsghdr header;
        struct rtnl_span body;
};

struct rtnl_attribute {
        unsigned type;
        struct rtnl_span value;
};

struct rtnl_next_hop {
        struct ip gateway; /* IP_NONE if there is none. May be IPv6 for an IPv4 route. */
        unsigned ifindex;
        bool is_down, lacks_carrier; /* Only in a route with several next hops. */
};

/* Each takes one item from the start of @s. Returns false at the end, or if the item is truncated. */
bool rtnl_next_message(struct rtnl_message *ret, struct rtnl_span *s) MUST_CHECK;
bool rtnl_next_attribute(struct rtnl_attribute *ret, struct rtnl_span *s) MUST_CHECK;
bool rtnl_take(void *ret, size_t size, struct rtnl_span *s) MUST_CHECK; /* A struct such as rtmsg. */

/* Returns the value of the first attribute of @type, which is empty if there is none. */
struct rtnl_span rtnl_find(struct rtnl_span attributes, unsigned type);
uint32_t rtnl_u32(struct rtnl_span value); /* Returns 0 unless @value has four bytes. */
struct ip rtnl_ip(struct rtnl_span value); /* Returns IP_NONE unless @value has 4 or 16 bytes. */

/* Returns 1 if @m ends a dump, the negative error code that it carries, or else 0. */
int rtnl_result(const struct rtnl_message *m);
/* Calls @fn for each next hop in the @attributes of a route. */
void rtnl_each_next_hop(
        struct rtnl_span attributes, void (*fn)(void *ctx, const struct rtnl_next_hop *hop), void *ctx);
