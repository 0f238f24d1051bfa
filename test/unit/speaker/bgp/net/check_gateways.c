/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which default gateway is chosen and when it changes, with the routes of a network namespace. */
#include <string.h>

#include "speaker/bgp/net/gateways.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/lan.h"
#include "test/lib/unit.h"

static struct gateways g;
static struct bgppeer peer;
static struct bgpconf_entry entry = { .active = &peer.meta };
static struct bgpconf conf = { .lists[BGPCONF_PEERS] = { &entry, 1 } };
static uint64_t now;

/* The interface a0 works, and d0 has no carrier. */
static void setup(void)
{
        lan_new();
        lan_veth("a0", "b0", 1);
        lan_ip("link add d0 up type veth peer name d1");
        lan_ip("address add 192.0.2.9/24 dev a0");
        lan_ip("address add 198.51.100.9/24 dev d0");
        g = (struct gateways){};
        peer = (struct bgppeer){ .address_from.origin = BGPPEER_FROM_GATEWAY4, .interface = "" };
        now = 1000;
}

static const char *chosen(void)
{
        static char text[IP_TEXT_MAX];

        return g.chosen.v4.ip.family == IP_NONE ? "none" : ip_format(&g.chosen.v4.ip, text);
}

static bool read_again(void)
{
        if (gateways_deadline(&g) != UINT64_MAX)
                now = gateways_deadline(&g);
        return gateways_poll(&g, &conf, now);
}

static const struct {
        const char *first, *second, *want;
} tables[] = {
        { "default via 192.0.2.1 metric 2", "default via 192.0.2.2 metric 1", "192.0.2.2" },
        { "default via 198.51.100.1", "default via 192.0.2.2 metric 1", "192.0.2.2" },
        { "default nexthop via 198.51.100.1 nexthop via 192.0.2.2", "default via 192.0.2.3 metric 1",
                "192.0.2.2" },
        { "default dev a0", "default via 192.0.2.2 metric 1", "192.0.2.2" },
        { "default via 192.0.2.1 table 5", "10.0.0.0/8 via 192.0.2.2", "none" },
};

TEST(best_working_gateway_of_the_main_table_is_chosen, .rows = ARRAY_LEN(tables))
{
        lan_ip("route add %s", tables[_i].first);
        lan_ip("route add %s", tables[_i].second);
        (void)read_again();
        ck_assert_str_eq(chosen(), tables[_i].want);
}

TEST(gateway_stays_until_another_has_lasted)
{
        uint64_t since;

        lan_ip("route add default via 192.0.2.1");
        ck_assert(read_again());
        lan_ip("route del default");
        for (unsigned i = 0; i < 5; i++)
                ck_assert(!read_again());
        lan_ip("route add default via 192.0.2.2 metric 1");
        ck_assert(!read_again());
        lan_ip("route add default via 192.0.2.1");
        for (unsigned i = 0; i < 5; i++)
                ck_assert(!read_again());
        lan_ip("route del default via 192.0.2.1");
        ck_assert(!read_again());
        ck_assert_str_eq(chosen(), "192.0.2.1");
        for (since = now; !read_again();)
                ck_assert_uint_lt(now - since, GATEWAYS_REPLACE_MS);
        ck_assert_uint_ge(now - since, GATEWAYS_REPLACE_MS);
        ck_assert_str_eq(chosen(), "192.0.2.2");
}

TEST(only_a_family_in_use_is_read)
{
        lan_ip("route add default via 192.0.2.1");
        lan_ip("route add ::/0 via fe80::1 dev a0");
        ck_assert(read_again() && g.chosen.v6.ip.family == IP_NONE);
        peer.address_from.origin = BGPPEER_FROM_GATEWAY6;
        ck_assert(gateways_poll(&g, &conf, now));
        ck_assert_str_eq(g.chosen.v6.interface, "a0");
        ck_assert_str_eq(chosen(), "none");
        entry.active = nullptr;
        ck_assert(!read_again() && gateways_deadline(&g) == UINT64_MAX);
        entry.active = &peer.meta;
}

TEST(further_next_hop_changes_no_gateway_but_needs_a_peer)
{
        const struct bgppeer other = { .address = literal_ip("192.0.2.1"), .interface = "" };
        const struct bgpconf_entry *peers[] = { &entry, &(struct bgpconf_entry){ .active = &other.meta } };
        struct err warning = {};

        lan_ip("route add default via 192.0.2.2");
        ck_assert(read_again());
        lan_ip("route replace default nexthop via 192.0.2.1 nexthop via 192.0.2.2");
        ck_assert(read_again());
        ck_assert_str_eq(chosen(), "192.0.2.2");
        peer.address = g.chosen.v4.ip;
        gateways_check_hops(&g, &peer, peers, 1, &warning);
        ck_assert_ptr_nonnull(strstr(warning.text, "next hop 192.0.2.1,"));
        gateways_check_hops(&g, &peer, peers, 2, &warning);
        ck_assert_str_eq(warning.text, "");
}

UNIT_MAIN(.setup = setup);
