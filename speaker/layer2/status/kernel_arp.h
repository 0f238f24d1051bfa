/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* kernel_arp - checks whether this node's kernel replies to ARP for addresses that this node does not
 * announce. strictarp.h explains how that happens. */
#include "common/report/nodereport.h"
#include "speaker/layer2/status/strictarp.h"

/* Adds to @found each of the @n IPv4 addresses in @ips for which the kernel would reply on one of @links, unless it
 * may be a floating IP. At most NODEREPORT_LINKS_MAX links and STRICTARP_MAX addresses may be passed. Uses blocking system calls.
 * Returns 0 or a negative error code. */
int kernel_arp_check(const struct nodereport_link *links, size_t n_links, const struct ip *ips, size_t n,
        struct strictarp *found) MUST_CHECK;
/* Logs that the kernel has started or stopped replying for addresses that this node does not announce, or
 * that another interface now has those addresses. Call this only if the results of two consecutive checks
 * differ. */
void kernel_arp_log_change(const struct strictarp *previous, const struct strictarp *current);
