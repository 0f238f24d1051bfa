/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bind_address.h by binding another socket to the address. */
#include "speaker/layer2/status/bind_address.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/runtime/log.h"

static int bind_to(int fd, const struct ip *ip)
{
        struct sockaddr_in6 v6 = { .sin6_family = AF_INET6 };
        struct sockaddr_in v4 = { .sin_family = AF_INET };

        memcpy(&v6.sin6_addr, ip->b, sizeof(v6.sin6_addr));
        memcpy(&v4.sin_addr, ip->b, sizeof(v4.sin_addr));
        if (ip->family == IP_V6)
                return bind(fd, (const struct sockaddr *)&v6, sizeof(v6));
        return bind(fd, (const struct sockaddr *)&v4, sizeof(v4));
}

bool bind_address_is_gone(const struct ip *ip)
{
        const int fd = socket(ip->family == IP_V6 ? AF_INET6 : AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        bool is_gone;

        if (fd < 0)
                return false;
        is_gone = bind_to(fd, ip) < 0 && errno == EADDRNOTAVAIL;
        (void)close(fd); /* a failure cannot be handled */
        return is_gone;
}

void bind_address_log_change(const struct ip *lost)
{
        char ip[IP_TEXT_MAX];

        if (lost->family == IP_NONE)
                log_info("the node has memberlist's bind address again");
        else
                log_warn(
                        "the node no longer has memberlist's bind address, so other speakers cannot reach this one",
                        F_STR("ip", ip_format(lost, ip)),
                        F_STR("mend", "if the node has a new address, delete this Pod"));
}
