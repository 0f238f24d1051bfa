/* SPDX-License-Identifier: Apache-2.0 */
/* The workload of the test cluster. It is statically linked, so its image needs no libraries.
 *
 *   pod            Runs as process 1 of a node or of a Pod sandbox: reaps orphaned processes, and exits on
 *                  SIGTERM or SIGINT.
 *   pod PORT...    Replies with the host name over HTTP and UDP on each port, for IPv4 and IPv6. A UDP reply
 *                  also echoes the received datagram.
 */
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr int MAX_PORTS = 8;
constexpr int MAX_FDS = 512;

static char name[65];
/* First the listening sockets (TCP, then UDP, for each port), followed by the accepted connections. */
static struct pollfd fds[MAX_FDS];

static void exit_on_signal(int)
{
        _exit(0);
}

/* Signals have no default action in process 1, so every signal that should have an effect needs an explicit
 * handler. */
static void install_signal_handlers(void)
{
        struct sigaction stop = { .sa_handler = exit_on_signal },
                         orphan = { .sa_handler = SIG_IGN, .sa_flags = SA_NOCLDWAIT };

        sigaction(SIGTERM, &stop, nullptr);
        sigaction(SIGINT, &stop, nullptr);
        sigaction(SIGCHLD, &orphan, nullptr);
}

static int listen_at(int type, int port)
{
        struct sockaddr_in6 at = { .sin6_family = AF_INET6, .sin6_port = htons((unsigned short)port) };
        int fd = socket(AF_INET6, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), on = 1;

        if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0 ||
                bind(fd, (struct sockaddr *)&at, sizeof(at)) < 0 ||
                (type == SOCK_STREAM && listen(fd, 256) < 0)) {
                perror("pod: listening");
                exit(1);
        }
        return fd;
}

static void answer_datagram(int fd)
{
        char text[2048];
        struct sockaddr_in6 from;
        socklen_t len = sizeof(from);
        size_t head = (size_t)snprintf(text, sizeof(text), "%s ", name);
        ssize_t n = recvfrom(fd, text + head, sizeof(text) - head, 0, (struct sockaddr *)&from, &len);

        if (n >= 0)
                (void)!sendto(fd, text, head + (size_t)n, 0, (struct sockaddr *)&from, len);
}

/* Serves one request, without checking that it is complete. Returns true if the connection stays open, which
 * is the default in HTTP/1.1. */
static bool answer_stream(int fd)
{
        char text[2048] = "";

        if (recv(fd, text, sizeof(text) - 1, 0) <= 0)
                return false;
        bool keep = strstr(text, " HTTP/1.1\r\n") && !strcasestr(text, "Connection: close");
        int n = snprintf(text, sizeof(text), "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\n%s\r\n%s\n",
                strlen(name) + 1, keep ? "" : "Connection: close\r\n", name);

        return send(fd, text, (size_t)n, MSG_NOSIGNAL) == n && keep;
}

static void serve(nfds_t listeners)
{
        nfds_t used = listeners;

        for (;;) {
                if (poll(fds, used, -1) < 0 && errno != EINTR)
                        exit(1);
                for (nfds_t i = used; i-- > listeners;) {
                        if (!fds[i].revents || answer_stream(fds[i].fd))
                                continue;
                        close(fds[i].fd);
                        fds[i] = fds[--used];
                }
                for (nfds_t i = 0; i < listeners; i++) {
                        if (!(fds[i].revents & POLLIN))
                                continue;
                        if (i % 2 == 1) {
                                answer_datagram(fds[i].fd);
                                continue;
                        }
                        int c = accept4(fds[i].fd, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
                        if (c >= 0 && used < MAX_FDS)
                                fds[used++] = (struct pollfd){ .fd = c, .events = POLLIN };
                        else if (c >= 0)
                                close(c);
                }
        }
}

int main(int argc, char **argv)
{
        install_signal_handlers();
        gethostname(name, sizeof(name) - 1);
        if (argc < 2)
                for (;;)
                        pause();
        if (argc - 1 > MAX_PORTS)
                return 2;
        for (int i = 1; i < argc; i++) {
                int port = (int)strtol(argv[i], nullptr, 10);

                fds[2 * i - 2] = (struct pollfd){ .fd = listen_at(SOCK_STREAM, port), .events = POLLIN };
                fds[2 * i - 1] = (struct pollfd){ .fd = listen_at(SOCK_DGRAM, port), .events = POLLIN };
        }
        serve(2 * (nfds_t)(argc - 1));
}
