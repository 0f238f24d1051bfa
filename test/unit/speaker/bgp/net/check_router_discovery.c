/* SPDX-License-Identifier: Apache-2.0 */
/* Tests router discovery with real sockets. The test plays the router. */
#include <errno.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/bgp/net/datagram.h"
#include "speaker/bgp/net/router_discovery.h"
#include "test/lib/hex.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/lan.h"
#include "test/lib/speaker/router_link.h"
#include "test/lib/unit.h"

static struct router_discovery *discovery;
static int router_fd;

static void start_router(void)
{
        lan_sysctl(true, "net/ipv6/conf/b0/forwarding", "1"); /* Joins the group of all routers. */
        router_fd = router_link_socket(IPPROTO_ICMPV6, "::", 0);
}

static void setup(void)
{
        router_link_setup();
        start_router();
        discovery = router_discovery_new(&router_link_loop, "a0");
        router_discovery_refresh(discovery);
        router_link_run(100);
}

static void teardown(void)
{
        if (discovery)
                router_discovery_close(discovery, nullptr, nullptr);
        datagram_close(&router_fd);
        router_link_teardown();
}

static void advertise(uint8_t code)
{
        const uint8_t message[16] = { 134, code, [4] = 64 };
        const struct ip all_nodes = literal_ip("ff02::1");

        ck_assert_int_eq(datagram_send(router_fd, &all_nodes, 0, message, sizeof(message)), 0);
        router_link_run(100);
}

static void expect_sent(int advertisements, int solicitations)
{
        struct datagram d;

        while (datagram_receive(router_fd, &d) == 0) {
                solicitations -= d.bytes[0] == 133;
                if (d.bytes[0] != 134)
                        continue;
                advertisements--;
                ck_assert_int_eq(d.ttl, 255);
                hex_expect("advertisement", d.bytes + 4, d.len - 4,
                        "00000000 00000000 00000000 0101 02000000000a");
        }
        ck_assert_int_eq(advertisements, 0);
        ck_assert_int_eq(solicitations, 0);
}

static void expect_router(void)
{
        char text[IP_TEXT_MAX];
        struct ip ip;

        ck_assert_int_eq(router_discovery_get(discovery, &ip, nullptr), (int)if_nametoindex("a0"));
        ck_assert_str_eq(ip_format(&ip, text), ROUTER_LINK_LOCAL);
}

static void expect_problem(const char *part)
{
        struct err e = {};
        struct ip ip;

        ck_assert_int_eq(router_discovery_get(discovery, &ip, &e), ERR_MISSING);
        ck_assert_msg(strstr(e.text, part), "%s", e.text);
}

static void retry_for(unsigned seconds)
{
        for (unsigned i = 0; i < 4 * seconds; i++) {
                router_discovery_refresh(discovery);
                router_link_run(250);
        }
}

TEST(solicits_three_times_and_keeps_advertising)
{
        expect_sent(1, 1);
        advertise(1);
        ck_assert_int_eq(router_discovery_get(discovery, &(struct ip){}, nullptr), -EINPROGRESS);
        retry_for(14);
        expect_sent(1, 2);
        expect_problem("no router advertisement has arrived on a0");
        retry_for(20);
        expect_sent(2, 0);
        advertise(0);
        expect_router();
}

TEST(advertises_to_a_known_router_at_most_every_three_seconds)
{
        expect_sent(1, 1);
        advertise(0);
        router_link_run(15000);
        expect_sent(1, 0);
        retry_for(8);
        expect_sent(3, 0);
}

TEST(follows_the_interface)
{
        advertise(0);
        datagram_close(&router_fd);
        lan_ip("link delete a0");
        router_link_run(3000);
        expect_problem("no interface a0");
        router_link_create();
        start_router();
        router_link_run(1500);
        expect_sent(1, 1);
        advertise(0);
        expect_router();
}

TEST(reports_an_interface_that_is_down)
{
        lan_ip("link set a0 down");
        retry_for(12);
        expect_problem("check that the interface is up");
}

UNIT_MAIN(.virtual_clock = true, .setup = setup, .teardown = teardown);
