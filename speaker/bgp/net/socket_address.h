/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* socket_address - converts between struct ip and the addresses of the socket API. */
#include <netinet/in.h>

#include "common/base/ip.h"

/* Linux accepts the size of this union as the address length of both families. */
union socket_address {
        struct sockaddr_in6 v6;
        struct sockaddr_in v4;
        struct sockaddr any;
};

/* The address has no scope. For a link-local @ip, bind the socket to its interface first. */
union socket_address socket_address_of(const struct ip *ip, uint16_t port);
struct ip socket_address_ip(const union socket_address *a);
