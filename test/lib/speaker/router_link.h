/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* router_link - an event loop, and a link of the test LAN between the node (a0: 192.0.2.1, 2001:db8::1,
 * fe80::ff:fe00:a) and a router (b0: 192.0.2.2, 2001:db8::2, fe80::ff:fe00:b). */
#include <uv.h>

#include "common/base/ip.h"

#define NODE_LINK_LOCAL   "fe80::ff:fe00:a"
#define ROUTER_LINK_LOCAL "fe80::ff:fe00:b"

extern uv_loop_t router_link_loop;

void router_link_setup(void);
void router_link_teardown(void); /* Fails the test if a handle or a socket is left. */
void router_link_create(void); /* Creates the link again after a test has deleted it. */
void router_link_run(uint64_t ms);
/* Returns a datagram socket of the router that is bound to @ip and @port. */
int router_link_socket(int protocol, const char *ip, uint16_t port);
