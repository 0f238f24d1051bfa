/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* former_ips - writes and reads the message of the metallb.io/FormerIPs condition, which lists the IPs that a
 * Service had and has no longer. Pure: no I/O, clock or logging.
 *
 *   Most recent first: 192.0.2.7, 192.0.2.1, 2001:db8::1
 *
 * This is a stored format. The order holds within each family. The list has a condition of its own, because
 * metallb.io/IPAllocated can quote the user's text, and is removed when the Service changes its type. */
#include "common/api/service.h"
#include "common/base/ip.h"

#define FORMER_IPS_TYPE       "metallb.io/FormerIPs"
#define FORMER_IPS_REASON     "Remembered"
#define FORMER_IPS_PER_FAMILY 4 /* One fewer while the Service has an IP of the family. */

struct former_ips {
        struct ip v[2 * FORMER_IPS_PER_FAMILY];
        size_t n;
};

/* Returns the message for @l, allocated in @a, or NULL if @l is empty. */
const char *former_ips_format(struct arena *a, const struct former_ips *l);
/* Returns the IPs in @message, up to the limit for each family. All other words are ignored. */
struct former_ips former_ips_parse(const char *message);
/* Returns the stored message of @s, or "". */
const char *former_ips_message(const struct service *s);
bool former_ips_has(const struct former_ips *l, const struct ip *ip);
