/* SPDX-License-Identifier: Apache-2.0 */
/* Helpers that the UDP and TCP sides of the memberlist transport share: socket addresses, socket options and
 * the packet settings for a peer. */
#include <string.h>
#include <sys/socket.h>

#include "speaker/layer2/memberlist/transport_internal.h"

bool memberlist_addr_from_sockaddr(struct swim_addr *ret, const struct sockaddr *sa)
{
        struct swim_addr at = {};
        const struct sockaddr_in *v4 = (const void *)sa;
        const struct sockaddr_in6 *v6 = (const void *)sa;

        if (sa->sa_family == AF_INET) {
                at.ip.family = IP_V4;
                memcpy(at.ip.b, &v4->sin_addr, 4);
                at.port = ntohs(v4->sin_port);
        } else if (sa->sa_family == AF_INET6) {
                at.ip.family = IP_V6;
                memcpy(at.ip.b, &v6->sin6_addr, 16);
                at.port = ntohs(v6->sin6_port);
        } else {
                return false;
        }
        *ret = at;
        return true;
}

void memberlist_addr_to_sockaddr(struct sockaddr_storage *ret, const struct swim_addr *at)
{
        struct sockaddr_in *v4 = (void *)ret;
        struct sockaddr_in6 *v6 = (void *)ret;

        memset(ret, 0, sizeof(*ret));
        if (at->ip.family == IP_V4) {
                v4->sin_family = AF_INET;
                v4->sin_port = htons(at->port);
                memcpy(&v4->sin_addr, at->ip.b, 4);
        } else {
                v6->sin6_family = AF_INET6;
                v6->sin6_port = htons(at->port);
                memcpy(&v6->sin6_addr, at->ip.b, 16);
        }
}

/* Allows binding to an address that the node does not have yet. An interface that is still down must not keep
 * the speaker from starting. */
void memberlist_set_freebind(uv_handle_t *h, enum ip_family family)
{
        int one = 1;
        uv_os_fd_t fd;

        if (uv_fileno(h, &fd) == 0) /* If this fails, the bind reports the error. */
                (void)setsockopt(fd, family == IP_V6 ? IPPROTO_IPV6 : IPPROTO_IP,
                        family == IP_V6 ? IPV6_FREEBIND : IP_FREEBIND, &one, sizeof(one));
}

struct packet_conf memberlist_packet_conf_for(const struct memberlist *ml, const struct ip *to)
{
        struct packet_conf c = ml->packet_conf;

        c.key_variant = key_hints_lookup(&ml->key_hints, to);
        return c;
}
