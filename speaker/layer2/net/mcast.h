/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* mcast - joins the solicited-node multicast groups of the IPv6 VIPs that this node owns or may soon own.
 *
 * Membership makes the NIC's filter accept neighbor solicitations for these VIPs, and makes the kernel report
 * the groups to MLD-snooping switches. The groups are joined on ordinary sockets that never receive data,
 * which needs no capability.
 *
 * One socket can hold only a limited number of memberships (net.core.optmem_max), so several sockets are
 * used. Each change takes a kernel lock that other processes may hold for long (such as CNI plugins creating
 * interfaces), so changes run in libuv's thread pool. Only the latest membership list passed to mcast_sync()
 * is applied. */
#include <uv.h>

#include "common/base/ip.h"

constexpr int MCAST_MEMBERSHIPS_MAX = 16384; /* limit on memberships; any excess is counted as failed */
constexpr int MCAST_PER_SOCKET_MAX = 300; /* limit on the memberships of one socket */

struct mcast;

struct mcast_membership {
        unsigned ifindex;
        /* When this value changes, the group is left and joined again, because the interface lost its
         * groups. */
        unsigned generation;
        struct ip group;
};

/* @on_done is called when the latest list passed to mcast_sync() has been applied, except for @n_failed
 * memberships. @code is the error of one of those. Failed memberships are retried on the next mcast_sync(). */
struct mcast *mcast_new(
        uv_loop_t *loop, void (*on_done)(void *ctx, size_t n_failed, int code), void *ctx) MUST_CHECK;
void mcast_close(struct mcast *g, void (*closed)(void *ctx), void *ctx);

/* Sets the desired memberships. Takes ownership of @v, which must come from xmalloc(). It may be unsorted and
 * contain duplicates. */
void mcast_sync(struct mcast *g, struct mcast_membership *v, size_t n);
