/* SPDX-License-Identifier: Apache-2.0 */
/* Implements router_link.h. */
#include "test/lib/speaker/router_link.h"

#include <sys/stat.h>
#include <unistd.h>

#include "speaker/bgp/net/datagram.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/lan.h"
#include "test/lib/unit.h"

uv_loop_t router_link_loop;
static uv_timer_t stop_timer;
static int sockets_before;

static int count_sockets(void)
{
        struct stat st;
        int n = 0;

        for (int fd = 0; fd < 256; fd++)
                n += fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode);
        return n;
}

/* The kernel activates IPv6 addresses in the background, so this waits in real time. */
static int bound_socket(bool remote, int protocol, const char *text, uint16_t port)
{
        const struct ip ip = literal_ip(text);
        int fd;

        lan_enter(remote);
        fd = datagram_open(ip.family, protocol, remote ? "b0" : "a0");
        lan_enter(false);
        ck_assert_int_ge(fd, 0);
        for (int i = 0; datagram_bind(fd, &ip, port) < 0; i++) {
                ck_assert_msg(i < 10000, "cannot bind to %s", text);
                (void)usleep(1000);
        }
        return fd;
}

int router_link_socket(int protocol, const char *ip, uint16_t port)
{
        return bound_socket(true, protocol, ip, port);
}

void router_link_create(void)
{
        lan_veth("a0", "b0", 0);
        lan_ip("address add 2001:db8::1/64 dev a0");
        lan_ip_remote("address add 2001:db8::2/64 dev b0");
        (void)close(bound_socket(false, IPPROTO_UDP, NODE_LINK_LOCAL, 0));
        (void)close(bound_socket(true, IPPROTO_UDP, ROUTER_LINK_LOCAL, 0));
        lan_ip("address add 192.0.2.1/24 dev a0");
        lan_ip_remote("address add 192.0.2.2/24 dev b0");
}

void router_link_setup(void)
{
        lan_new();
        router_link_create();
        sockets_before = count_sockets();
        ck_assert_int_eq(uv_loop_init(&router_link_loop), 0);
        ck_assert_int_eq(uv_timer_init(&router_link_loop, &stop_timer), 0);
}

void router_link_teardown(void)
{
        uv_close((uv_handle_t *)&stop_timer, nullptr);
        (void)uv_run(&router_link_loop, UV_RUN_DEFAULT);
        ck_assert_int_eq(uv_loop_close(&router_link_loop), 0);
        ck_assert_int_eq(count_sockets(), sockets_before);
}

static void stop(uv_timer_t *timer)
{
        uv_stop(timer->loop);
}

void router_link_run(uint64_t ms)
{
        uv_update_time(&router_link_loop);
        ck_assert_int_eq(uv_timer_start(&stop_timer, stop, ms, 0), 0);
        (void)uv_run(&router_link_loop, UV_RUN_DEFAULT);
}
