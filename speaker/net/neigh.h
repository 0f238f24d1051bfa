/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ringneigh - which MAC has which address on our LANs, as the kernel has learned it: MetalLB's members do not tell theirs. */
#include "common/base/ip.h"

typedef void (*ringneigh_cb)(void *ctx, const struct ip *ip, const uint8_t mac[static 6]);

/* One datagram of a dump (RTM_NEWNEIGH), read with bounds. 1: the dump ends with it; 0; or what the kernel says is wrong. */
int ringneigh_parse(const void *bytes, size_t len, ringneigh_cb found, void *ctx) MUST_CHECK;
/* The whole table; it is asked for and read at once, the kernel lets nobody wait. 0 or -errno. */
int ringneigh_read(ringneigh_cb found, void *ctx) MUST_CHECK;
