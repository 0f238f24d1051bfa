/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* other_daemon - looks in the kernel's table of TCP sockets for another BGP session between the same two addresses. */
#include "common/base/ip.h"

struct bgp_endpoints {
        struct ip local, remote;
        uint16_t port; /* The router's. */
};

/* Also finds the caller's own connection. Takes long on a node with many sockets, so call it in the thread pool. */
bool bgp_other_daemon_exists(const struct bgp_endpoints *e);
/* Returns whether @line of /proc/net/tcp or tcp6 is such a session, whichever side has opened it. */
bool bgp_other_daemon_matches(const struct bgp_endpoints *e, const char *line);
