/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the choices of next hops and router IDs, with addresses that are read from a network namespace. */
#include <net/if.h>

#include "speaker/bgp/net/address_dump.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/lan.h"
#include "test/lib/unit.h"

static struct host_addresses all;
static unsigned a0, a1;

static void add(const char *arguments)
{
        lan_ip("address add %s", arguments);
        host_addresses_fini(&all);
        ck_assert_int_eq(host_addresses_read(&all), 0);
}

static void setup(void)
{
        lan_new();
        lan_ip("link set lo up");
        lan_ip("link add a0 type veth peer name a1");
        a0 = if_nametoindex("a0");
        a1 = if_nametoindex("a1");
        add("fe80::1/64 dev a0 nodad");
}

static void teardown(void)
{
        host_addresses_fini(&all);
}

static const char *text_of(struct ip ip)
{
        static char text[IP_TEXT_MAX];

        return ip.family == IP_NONE ? "none" : ip_format(&ip, text);
}

static bool is_connected(unsigned ifindex, const char *peer)
{
        const struct ip ip = literal_ip(peer);

        return host_addresses_is_connected(&all, ifindex, &ip);
}

TEST(prefers_a_next_hop_that_stays)
{
        ck_assert_str_eq(text_of(host_addresses_next_hop(&all, a0, IP_V6)), "none");
        ck_assert_str_eq(text_of(host_addresses_next_hop(&all, 1, IP_V6)), "none");
        ck_assert_str_eq(text_of(host_addresses_next_hop(&all, 1, IP_V4)), "none");
        add("2001:db8::1/128 dev a0 nodad");
        add("2001:db8::2/64 dev a0 nodad preferred_lft 0");
        ck_assert_str_eq(text_of(host_addresses_next_hop(&all, a0, IP_V6)), "2001:db8::1");
        add("198.51.100.1/32 dev a0");
        add("192.0.2.1/24 dev a0");
        add("203.0.113.1/24 dev a0");
        ck_assert_str_eq(text_of(host_addresses_next_hop(&all, a0, IP_V4)), "192.0.2.1");
        ck_assert_str_eq(text_of(host_addresses_link_local(&all, a0)), "fe80::1");
        ck_assert_str_eq(text_of(host_addresses_link_local(&all, a1)), "none");
}

TEST(knows_the_connected_subnets)
{
        const struct ip own = literal_ip("10.0.0.1"), other_end = literal_ip("10.9.9.9");

        add("192.0.2.1/25 dev a0");
        add("10.0.0.1 peer 10.9.9.9 dev a1");
        ck_assert(is_connected(0, "192.0.2.127") && is_connected(a0, "192.0.2.127"));
        ck_assert(!is_connected(0, "192.0.2.128") && !is_connected(a1, "192.0.2.127"));
        ck_assert(is_connected(a1, "10.9.9.9") && is_connected(a1, "fe80::9"));
        ck_assert_uint_eq(host_addresses_ifindex(&all, &own), a1);
        ck_assert_uint_eq(host_addresses_ifindex(&all, &other_end), 0);
}

static const struct {
        const char *address, *other_end;
} links[] = {
        { "10.0.0.4/31 dev a0", "10.0.0.5" },
        { "10.0.0.5/31 dev a0", "10.0.0.4" },
        { "10.0.0.5/30 dev a0", "10.0.0.6" },
        { "10.0.0.6/30 dev a0", "10.0.0.5" },
        { "10.0.0.4/30 dev a0", "none" },
        { "10.0.0.5/29 dev a0", "none" },
        { "10.0.0.5/31 dev a1", "none" },
        { "2001:db8::1/31 dev a0 nodad", "none" },
};

TEST(finds_the_other_end_of_a_link_for_two_hosts, .rows = ARRAY_LEN(links))
{
        add("192.0.2.1/24 dev a0");
        add(links[_i].address);
        ck_assert_str_eq(text_of(host_addresses_other_end(&all, a0)), links[_i].other_end);
}

TEST(chooses_the_router_id_of_each_mode)
{
        struct router_id_query native = {
                .local = literal_ip("fe80::1"), .ifindex = a0, .node_name = "123456789"
        };
        struct router_id_query frr = native;

        frr.like_frr = true;
        lan_ip("link add kube-ipvs0 type veth");
        add("203.0.113.1/32 dev kube-ipvs0");
        ck_assert_uint_eq(host_addresses_router_id(&all, &native), 0x2639f4cb);
        ck_assert_uint_eq(host_addresses_router_id(&all, &frr), 0x2639f4cb);
        add("10.0.0.2/24 dev a0");
        add("10.0.0.3/24 dev a0");
        ck_assert_uint_eq(host_addresses_router_id(&all, &native), 0x0a000002);
        ck_assert_uint_eq(host_addresses_router_id(&all, &frr), 0x0a000003);
        add("10.0.0.1/32 dev lo");
        native.local = literal_ip("10.0.0.3");
        ck_assert_uint_eq(host_addresses_router_id(&all, &native), 0x0a000003);
        ck_assert_uint_eq(host_addresses_router_id(&all, &frr), 0x0a000001);
        frr.vrf_ifindex = a1;
        ck_assert_uint_eq(host_addresses_router_id(&all, &frr), 0x0a000002);
        add("10.0.0.4/32 dev a1");
        ck_assert_uint_eq(host_addresses_router_id(&all, &frr), 0x0a000004);
}

UNIT_MAIN(.setup = setup, .teardown = teardown, .timeout_s = 30);
