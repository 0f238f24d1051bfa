/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* echo_socket - sends BFD Echo packets over IPv4, and counts those that return (RFC 5881 section 4).
 *
 * An Echo packet goes from the node's address to the same address, so the router forwards it back. Linux
 * neither sends nor accepts that on a UDP socket. The raw sockets used instead need NET_RAW. */
#include <uv.h>

#include "common/base/ip.h"

struct bfd_echo_socket;

struct bfd_echo_path {
        struct ip local, peer;
        unsigned ifindex;
        uint32_t local_discr;
};

/* Returns 0 or -errno. */
int bfd_echo_socket_open(
        struct bfd_echo_socket **ret, uv_loop_t *loop, const struct bfd_echo_path *path) MUST_CHECK;
struct bfd_echo_socket *bfd_echo_socket_free(struct bfd_echo_socket *e); /* Accepts and returns nullptr. */
int bfd_echo_socket_send(const struct bfd_echo_socket *e); /* Returns 0 or -errno. */
/* Returns the number of packets that have returned since the last call. */
unsigned bfd_echo_socket_drain(const struct bfd_echo_socket *e);

/* Returns whether the kernel forwards IPv4 on the interface, and so loops the router's Echo packets back. */
bool bfd_echo_is_looped_back(unsigned ifindex);
