/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* tcp - opens a peer's socket, and finds the node's addresses that belong to it. */
#include "speaker/bgp/net/addresses.h"
#include "speaker/bgp/session/failure.h"

/* Returns a non-blocking socket that has begun to connect to @remote, or -errno with the step that failed. The socket
 * is writable only while the kernel has nothing left to send. */
int bgp_tcp_connect(
        const struct bgp_settings *s, const struct ip *remote, enum bgp_connect_step *ret_step) MUST_CHECK;
/* Returns 0 if the router accepted the connection, or -errno. */
int bgp_tcp_connect_result(int fd) MUST_CHECK;
/* Returns the time since the last acknowledgment if TCP is retransmitting in vain, and otherwise 0. */
uint32_t bgp_tcp_outage_ms(int fd);
bool bgp_tcp_has_lost_device(int fd); /* TCP reports no error when the socket's device is deleted. */
/* Limits the retransmission timeout, unless @ms is 0 or the kernel is older than Linux 6.15. */
void bgp_tcp_limit_rto(int fd, uint32_t ms);
/* Lets the socket take as much output as its buffer holds. */
void bgp_tcp_allow_backlog(int fd);

/* Returns 0 or -errno. */
int bgp_tcp_read_link(struct bgp_link *ret, int fd, const struct bgp_settings *s, const struct ip *remote,
        const struct host_addresses *addresses, const char *node) MUST_CHECK;
