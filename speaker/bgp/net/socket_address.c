/* SPDX-License-Identifier: Apache-2.0 */
/* Implements socket_address.h. */
#include "speaker/bgp/net/socket_address.h"

#include <string.h>

union socket_address socket_address_of(const struct ip *ip, uint16_t port)
{
        union socket_address a = { .v6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) } };

        if (ip->family == IP_V4) {
                a.v4 = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(port) };
                memcpy(&a.v4.sin_addr, ip->b, sizeof(a.v4.sin_addr));
        } else {
                memcpy(&a.v6.sin6_addr, ip->b, sizeof(a.v6.sin6_addr));
        }
        return a;
}

struct ip socket_address_ip(const union socket_address *a)
{
        struct ip ip = { .family = a->any.sa_family == AF_INET ? IP_V4 : IP_V6 };

        if (ip.family == IP_V4)
                memcpy(ip.b, &a->v4.sin_addr, sizeof(a->v4.sin_addr));
        else
                memcpy(ip.b, &a->v6.sin6_addr, sizeof(a->v6.sin6_addr));
        return ip;
}
