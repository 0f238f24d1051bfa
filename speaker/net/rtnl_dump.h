/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* rtnl_dump - reads one of the kernel's tables over rtnetlink. The call is synchronous. The kernel produces each
 * datagram while it is read, so the call waits at most for the kernel's RTNL lock. */
#include "speaker/net/rtnl_parse.h"

constexpr int RTNL_DATAGRAM_MAX = 32768; /* The largest datagram that the kernel sends in a dump. */

struct rtnl_dump {
        uint16_t type; /* RTM_GETADDR, RTM_GETROUTE or RTM_GETNEIGH. */
        uint8_t family; /* AF_INET, AF_INET6 or AF_UNSPEC. */
        /* Asks for the routes or neighbors of only this interface, unless it is 0. Old kernels ignore that. */
        unsigned ifindex;
        unsigned datagrams_max; /* Ends the dump early and without an error, unless it is 0. */
        void (*on_message)(void *ctx, const struct rtnl_message *m);
        void *ctx;
};

int rtnl_dump(const struct rtnl_dump *d) MUST_CHECK; /* Returns 0 or -errno. */
/* Passes on the messages of one datagram. Returns 0 if the dump continues, or else the result of rtnl_result(). */
int rtnl_dump_apply(const struct rtnl_dump *d, const void *bytes, size_t len) MUST_CHECK;
