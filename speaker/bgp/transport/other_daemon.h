/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* other_daemon - looks in the kernel's table of TCP sockets for another BGP session between the same two addresses.
 * The search runs in the thread pool, because it takes long on a node with many sockets. */
#include <uv.h>

#include "common/base/ip.h"
#include "common/runtime/closer.h"

struct bgp_endpoints {
        struct ip local, remote;
        uint16_t port; /* The router's. */
};

struct bgp_daemon_search { /* The owner embeds this, sets the first three members, and zeroes the others. */
        uv_loop_t *loop;
        struct closer *owner;
        /* Not called once the owner is closing. */
        void (*on_result)(struct bgp_daemon_search *s, bool found);

        uv_work_t work;
        struct bgp_endpoints endpoints; /* The thread pool uses this and @found. */
        bool found;
        bool is_running, owner_has_connected;
        uint64_t not_before;
};

/* Call this while the owner has no connection. Does nothing during a search, for 1 s after finding a
 * session, and for 10 s after finding none. */
void bgp_daemon_search_start(struct bgp_daemon_search *s, const struct bgp_endpoints *e);
/* Call this before the owner connects, because a running search could take that connection for another daemon's. */
void bgp_daemon_search_on_connect(struct bgp_daemon_search *s);
void bgp_daemon_search_cancel(struct bgp_daemon_search *s); /* For an owner that is closing. */

/* Returns whether @line of /proc/net/tcp or tcp6 is such a session, whichever side has opened it. */
bool bgp_other_daemon_matches(const struct bgp_endpoints *e, const char *line);
