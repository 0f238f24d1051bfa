/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ip_pair - a set of at most one IP of each family, as a Service has. Its text is "192.0.2.1,2001:db8::1". Pure: no I/O, clock
 * or logging. */
#include "common/base/ip.h"

constexpr int IP_PAIR_TEXT_MAX = 2 * IP_TEXT_MAX;

struct ip_pair { /* A zeroed struct is the empty set. */
        struct ip v[2]; /* IPv4 and IPv6. The family of an absent IP is IP_NONE. */
};

void ip_pair_add(struct ip_pair *p, const struct ip *ip); /* Does nothing if @p has an IP of that family. */
bool ip_pair_has(const struct ip_pair *p, const struct ip *ip);
bool ip_pair_is_empty(const struct ip_pair *p);
bool ip_pair_equal(const struct ip_pair *a, const struct ip_pair *b);
struct ip_pair ip_pair_intersect(const struct ip_pair *a, const struct ip_pair *b);

/* Reads the first two items of the @len bytes at @text. An item that is no IP is ignored. */
struct ip_pair ip_pair_parse(const char *text, size_t len);
const char *ip_pair_format(const struct ip_pair *p, char out[static IP_PAIR_TEXT_MAX]); /* Returns @out. */
