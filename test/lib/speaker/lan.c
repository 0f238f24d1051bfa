/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the test LAN with network namespaces and veth pairs; see lan.h. */
#include "test/lib/speaker/lan.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "test/lib/unit.h"

static int local_ns = -1, remote_ns = -1;

static void enter(int ns)
{
        ck_assert_int_eq(setns(ns, CLONE_NEWNET), 0);
}

bool lan_new(void)
{
        bool made = unshare(CLONE_NEWNET) == 0;

        remote_ns = made ? open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC) : -1;
        made = remote_ns >= 0 && unshare(CLONE_NEWNET) == 0;
        local_ns = made ? open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC) : -1;
        /* Fail rather than skip, so that a test which checked nothing does not pass. */
        ck_assert_msg(
                local_ns >= 0, "cannot create a network namespace (%s); use make unit", strerror(errno));
        return true;
}

int lan_new_with_link(void)
{
        lan_new();
        lan_veth("a0", "b0", 0);
        return lan_socket("b0", true);
}

int lan_new_with_two_links(void)
{
        lan_new();
        lan_veth("a0", "b0", 0);
        lan_veth("a1", "b1", 1);
        /* The bridge has the client's MAC address, so that it receives the replies. */
        lan_ip_remote("link add br0 address 02:ff:00:00:00:01 type bridge");
        lan_ip_remote("link set b0 master br0");
        lan_ip_remote("link set b1 master br0");
        lan_ip_remote("link set br0 up");
        return lan_socket("br0", true);
}

static void run(const char *program, int ns, char *text)
{
        char *argv[48] = { strdup(program) }, *remaining = text;
        char remote_path[64];
        unsigned n = 1;
        pid_t pid;
        int status;

        (void)snprintf(remote_path, sizeof(remote_path), "/proc/%d/fd/%d", (int)getpid(), remote_ns);
        for (char *word; (word = strsep(&remaining, " "));) {
                ck_assert_uint_lt(n, ARRAY_LEN(argv) - 1);
                argv[n++] = strcmp(word, "THERE") == 0 ? remote_path : word;
        }
        pid = fork();
        ck_assert_int_ge(pid, 0);
        if (pid == 0) {
                if (setns(ns, CLONE_NEWNET) == 0)
                        (void)execvp(program, argv);
                _exit(127);
        }
        ck_assert_int_eq(waitpid(pid, &status, 0), pid);
        ck_assert_msg(WIFEXITED(status) && WEXITSTATUS(status) == 0, "%s %s ...: status %d", program, argv[1],
                status);
        free(argv[0]);
}

static void PRINTF_LIKE(3, 0) run_text(const char *program, int ns, const char *fmt, va_list ap)
{
        char text[512];

        ck_assert_int_lt(vsnprintf(text, sizeof(text), fmt, ap), (int)sizeof(text));
        run(program, ns, text);
}

void lan_ip(const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        run_text("ip", local_ns, fmt, ap);
        va_end(ap);
}

void lan_ip_remote(const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        run_text("ip", remote_ns, fmt, ap);
        va_end(ap);
}

void lan_tc(const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        run_text("tc", local_ns, fmt, ap);
        va_end(ap);
}

void lan_sysctl(bool remote, const char *path, const char *value)
{
        char file[256];
        int fd;

        (void)snprintf(file, sizeof(file), "/proc/sys/%s", path);
        enter(remote ? remote_ns : local_ns);
        fd = open(file, O_WRONLY | O_CLOEXEC);
        enter(local_ns);
        if (fd < 0 && errno == ENOENT)
                return; /* The kernel lacks this protocol, so there is nothing to configure. */
        ck_assert_msg(fd >= 0, "%s: %s", file, strerror(errno));
        ck_assert_int_eq(write(fd, value, strlen(value)), (ssize_t)strlen(value));
        (void)close(fd);
}

static void disable_autoconf(bool remote, const char *interface)
{
        char path[128];

        (void)snprintf(path, sizeof(path), "net/ipv6/conf/%s/accept_dad", interface);
        lan_sysctl(remote, path, "0");
        (void)snprintf(path, sizeof(path), "net/ipv6/conf/%s/router_solicitations", interface);
        lan_sysctl(remote, path, "0");
}

void lan_veth(const char *name, const char *peer, unsigned n)
{
        lan_ip("link add %s address 02:00:00:00:%02x:0a type veth peer name %s address 02:00:00:00:%02x:0b netns THERE",
                name, n, peer, n);
        disable_autoconf(false, name);
        disable_autoconf(true, peer);
        lan_ip("link set %s up", name);
        lan_ip_remote("link set %s up", peer);
}

int lan_socket(const char *interface, bool remote)
{
        struct sockaddr_ll at = { .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL) };
        int fd;

        enter(remote ? remote_ns : local_ns);
        fd = socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        ck_assert_int_ge(fd, 0);
        at.sll_ifindex = (int)if_nametoindex(interface);
        ck_assert_int_ne(at.sll_ifindex, 0);
        ck_assert_int_eq(bind(fd, (struct sockaddr *)&at, sizeof(at)), 0);
        enter(local_ns);
        return fd;
}

void lan_send(int fd, const void *frame, size_t len)
{
        ck_assert_int_eq(send(fd, frame, len, 0), (ssize_t)len);
}

size_t lan_receive(int fd, uint8_t frame[static 2048])
{
        struct sockaddr_ll from;
        socklen_t len = sizeof(from);
        ssize_t n;

        do {
                n = recvfrom(fd, frame, 2048, 0, (struct sockaddr *)&from, &len);
                /* Skip frames that were sent from this interface. */
        } while (n >= 0 && from.sll_pkttype == PACKET_OUTGOING);
        return n < 0 ? 0 : (size_t)n;
}

int lan_udp6(bool remote)
{
        int fd;

        enter(remote ? remote_ns : local_ns);
        fd = socket(AF_INET6, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        enter(local_ns);
        ck_assert_int_ge(fd, 0);
        return fd;
}

void lan_enter(bool remote)
{
        enter(remote ? remote_ns : local_ns);
}
