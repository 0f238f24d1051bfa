/* SPDX-License-Identifier: Apache-2.0 */
/* Implements node_probe.h with non-blocking sockets. */
#include "common/runtime/node_probe.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/ports.h"

constexpr int DISCARD_PORT = 9;
constexpr int KUBELET_PORT = 10250;

void node_probe_init(struct node_probe *p, const struct ip *ip, uint16_t memberlist_port)
{
        *p = (struct node_probe){ .ip = *ip,
                .ports = {
                        DISCARD_PORT, memberlist_port ? memberlist_port : MEMBERLIST_PORT, KUBELET_PORT } };
        memset(p->fds, -1, sizeof(p->fds));
}

static void abort_attempt(int *fd)
{
        if (*fd >= 0)
                (void)close(*fd);
        *fd = -1;
}

void node_probe_fini(struct node_probe *p)
{
        for (size_t i = 0; i < NODE_PROBE_WINDOW; i++)
                for (size_t k = 0; k < NODE_PROBE_PORTS; k++)
                        abort_attempt(&p->fds[i][k]);
}

/* Returns a socket whose SYN has been sent, or -1. */
static int start_attempt(const struct ip *ip, uint16_t port)
{
        const struct linger reset = { .l_onoff = 1 }; /* Closing with an RST leaves no TIME_WAIT entry. */
        struct sockaddr_in v4 = { .sin_family = AF_INET, .sin_port = htons(port) };
        struct sockaddr_in6 v6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) };
        bool is_v4 = ip->family == IP_V4;
        const struct sockaddr *to = is_v4 ? (const struct sockaddr *)&v4 : (const struct sockaddr *)&v6;
        int fd = socket(to->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd < 0)
                return -1;
        memcpy(&v4.sin_addr, ip->b, sizeof(v4.sin_addr));
        memcpy(&v6.sin6_addr, ip->b, sizeof(v6.sin6_addr));
        (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
        if (connect(fd, to, is_v4 ? sizeof(v4) : sizeof(v6)) < 0 && errno != EINPROGRESS)
                abort_attempt(&fd);
        return fd;
}

/* Other errors, such as EHOSTUNREACH, come from a router or from this host. */
static bool is_answered(int *fd)
{
        struct pollfd ready = { .fd = *fd, .events = POLLOUT };
        socklen_t len = sizeof(int);
        int error = 0;

        if (*fd < 0 || poll(&ready, 1, 0) <= 0 || getsockopt(*fd, SOL_SOCKET, SO_ERROR, &error, &len) < 0)
                return false;
        abort_attempt(fd); /* SO_ERROR can be read only once. */
        return error == 0 || error == ECONNREFUSED || error == ECONNRESET;
}

/* Returns the index of the first port that has answered, or NODE_PROBE_PORTS. */
static size_t first_answered_port(struct node_probe *p)
{
        for (size_t k = 0; k < NODE_PROBE_PORTS; k++)
                for (size_t i = 0; i < NODE_PROBE_WINDOW; i++)
                        if (is_answered(&p->fds[i][k]))
                                return k;
        return NODE_PROBE_PORTS;
}

void node_probe_step(struct node_probe *p)
{
        size_t answered = first_answered_port(p);
        int *round = p->fds[p->n_rounds++ % NODE_PROBE_WINDOW];

        if (answered < NODE_PROBE_PORTS) {
                node_probe_fini(p); /* A late answer to an older round says nothing new. */
                p->has_answered = true;
        }
        p->n_unanswered = answered == NODE_PROBE_PORTS && p->was_sent ? p->n_unanswered + 1 : 0;
        p->was_sent = true;
        for (size_t k = 0; k < NODE_PROBE_PORTS && k <= answered; k++) {
                abort_attempt(&round[k]);
                round[k] = start_attempt(&p->ip, p->ports[k]);
                p->was_sent &= round[k] >= 0;
        }
}
