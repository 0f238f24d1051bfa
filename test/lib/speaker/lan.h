/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* lan - a private LAN for one test, made of two network namespaces that vanish with the process. The code
 * under test opens its sockets in the local namespace, and the remote namespace plays another host. The
 * script test/unit/run provides the privileges. */
#include <sys/types.h>

#include "common/base/base.h"

/* Creates the namespaces and returns true. Fails the test if that is not permitted. */
bool lan_new(void);
/* Calls lan_new(), and connects the local interface a0 to the remote interface b0. Returns a socket on b0. */
int lan_new_with_link(void);
/* Calls lan_new(), and puts the local interfaces a0 and a1 on one LAN: their remote ends b0 and b1 are ports of the
 * bridge br0. Returns a socket on br0. */
int lan_new_with_two_links(void);
/* These run ip(8) in the local or the remote namespace, and fail the test if the command fails. The token
 * "THERE" stands for the remote namespace, as in "link add a0 type veth peer name b0 netns THERE". */
void lan_ip(const char *fmt, ...) PRINTF_LIKE(1, 2);
void lan_ip_remote(const char *fmt, ...) PRINTF_LIKE(1, 2);
void lan_tc(const char *fmt, ...) PRINTF_LIKE(1, 2); /* Runs tc(8) in the local namespace. */
/* Creates a veth pair and brings it up. The local end gets MAC address 02:00:00:00:<n>:0a, and the remote end
 * 02:00:00:00:<n>:0b. IPv6 duplicate address detection and router solicitations are disabled to keep the link
 * quiet. */
void lan_veth(const char *local, const char *remote, unsigned n);
/* Opens a non-blocking raw socket that receives every frame on a local or remote interface. */
int lan_socket(const char *interface, bool remote);
void lan_send(int fd, const void *frame, size_t len);
/* Reads the next frame and returns its length, or 0 if no frame is pending. */
size_t lan_receive(int fd, uint8_t frame[static 2048]);
/* Sets a sysctl, given by a path such as "net/ipv6/conf/a0/...". Does nothing if the sysctl does not
 * exist. */
void lan_sysctl(bool remote, const char *path, const char *value);
int lan_udp6(bool remote); /* Opens a non-blocking IPv6 UDP socket. */
/* Switches the namespace in which the calling thread opens sockets. */
void lan_enter(bool remote);
