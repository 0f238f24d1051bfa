/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which of two interfaces on one LAN replies, against the routes of a real kernel. */
#include <net/if.h>
#include <sys/resource.h>

#include "speaker/layer2/failover/internal.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/dataplane_fixture.h"
#include "test/lib/unit.h"

constexpr int A0 = 0x000a;
constexpr int A1 = 0x010a;

static const struct family_row {
        const char *vip, *off_subnet_vip, *subnet, *a0, *a1, *gateway, *first;
} families[] = {
        { "192.0.2.10", "203.0.113.10", "192.0.2.0/24", "192.0.2.2/24", "192.0.2.3/24", "192.0.2.1",
                "192.0.2.0" },
        { "fd00::10", "2001:db8::10", "fd00::/64", "fd00::2/64", "fd00::3/64", "fd00::1", "fd00::" },
};

/* Both interfaces get an address in the subnet, and a1 gets the better route. Returns a socket on the LAN. */
static int new_lan(const struct family_row *f)
{
        const int fd = lan_new_with_two_links();

        lan_ip("link set lo up");
        lan_ip("addr add %s dev a0 metric 600", f->a0);
        lan_ip("addr add %s dev a1 metric 100", f->a1);
        return fd;
}

static void start(struct dataplane_fixture *b, const char *interface, const char *vip)
{
        dataplane_fixture_start_inline(b);
        DATAPLANE_FIXTURE_PUBLISH(b, interface, vip);
}

/* Runs the periodic work, which is otherwise 10 s away. */
static void run_housekeeping(struct dataplane_fixture *b)
{
        uv_timer_t *timer = &b->inline_loop->housekeeping_timer;

        ck_assert_int_eq(uv_timer_start(timer, timer->timer_cb, 0, uv_timer_get_repeat(timer)), 0);
        dataplane_fixture_step(b);
}

static struct failover_link best_link(const struct dataplane_fixture *b, const char *vip)
{
        const struct ip ip = literal_ip(vip);

        return ifaces_best_link(
                &b->inline_loop->ifaces, desired_find(b->inline_loop->vips.desired, &ip), false);
}

static unsigned best_mac(const struct dataplane_fixture *b, const char *vip)
{
        const struct failover_link link = best_link(b, vip);

        return (unsigned)link.mac[4] << 8 | link.mac[5];
}

static bool shares_lan(struct dataplane_fixture *b, const void *)
{
        const struct dataplane_ifaces *t = &b->inline_loop->ifaces;

        return t->v[0]->shared && !ifaces_any_socket_opening(t);
}

/* Asserts that the interface with @mac replies, and that failover uses it. */
static void expect_choice(struct dataplane_fixture *b, int fd, const char *vip, unsigned mac)
{
        uint8_t frame[2048];

        dataplane_fixture_until(b, shares_lan, nullptr, "both interfaces are found on one LAN");
        while (lan_receive(fd, frame) > 0)
                continue;
        ck_assert_uint_eq(dataplane_fixture_until_answered(b, fd, vip), mac);
        ck_assert_uint_eq(best_mac(b, vip), mac);
}

static bool is_burst_over(struct dataplane_fixture *b, const void *)
{
        return announce_deadline(b->inline_loop->announcer.schedule) == UINT64_MAX;
}

static bool failover_uses(struct dataplane_fixture *b, const void *name)
{
        return b->inline_loop->failover_io.failover->vips[0].link.lan == if_nametoindex(name);
}

static void wait_for_link_event(struct dataplane_fixture *b)
{
        for (const unsigned before = b->n_link_events; b->n_link_events == before;)
                dataplane_fixture_step(b);
}

TEST(replies_and_announcements_follow_the_route, .rows = ARRAY_LEN(families))
{
        const struct family_row *f = &families[_i];
        const int fd = new_lan(f);
        struct dataplane_fixture b;

        start(&b, nullptr, f->vip);
        expect_choice(&b, fd, f->vip, A1);
        dataplane_fixture_until(&b, is_burst_over, nullptr, "the first announcements end");
        lan_ip("route add %s dev a0 metric 50", f->subnet);
        run_housekeeping(&b);
        dataplane_fixture_until(&b, failover_uses, "a0", "failover learns of the change");
        dataplane_fixture_until_announced(&b, fd, f->vip, A0);
        expect_choice(&b, fd, f->vip, A0);
        lan_ip("route del %s dev a0 metric 50", f->subnet);
        run_housekeeping(&b);
        dataplane_fixture_until_announced(&b, fd, f->vip, A1);
        expect_choice(&b, fd, f->vip, A1);
        dataplane_fixture_stop(&b);
}

/* A standby announces nothing, so it does not learn that its interfaces share a LAN. */
TEST(choice_needs_no_announcement, .rows = ARRAY_LEN(families))
{
        const struct family_row *f = &families[_i];
        struct dataplane_fixture b;

        (void)new_lan(f);
        start(&b, nullptr, f->vip);
        ck_assert(!b.inline_loop->ifaces.v[0]->shared);
        ck_assert_uint_eq(best_mac(&b, f->vip), A1);
        dataplane_fixture_stop(&b);
}

/* IPVS makes the VIPs local addresses. Here they include the first address of the subnet. */
TEST(local_addresses_do_not_hide_the_route, .rows = ARRAY_LEN(families))
{
        const struct family_row *f = &families[_i];
        const int fd = new_lan(f);
        struct dataplane_fixture b;

        lan_ip("addr add %s dev lo", f->vip);
        lan_ip("addr add %s dev lo", f->first);
        start(&b, nullptr, f->vip);
        ck_assert_uint_eq(best_mac(&b, f->vip), A1);
        dataplane_fixture_until_announced(&b, fd, f->vip, A1);
        dataplane_fixture_stop(&b);
}

/* DHCP clients add host routes, and so do programs that block hosts. */
TEST(host_route_does_not_hide_the_route, .rows = 2 * ARRAY_LEN(families))
{
        const struct family_row *f = &families[_i / 2];
        const int fd = new_lan(f);
        struct dataplane_fixture b;

        lan_ip(_i % 2 ? "route add prohibit %s" : "route add %s dev a0", f->first);
        start(&b, nullptr, f->vip);
        expect_choice(&b, fd, f->vip, A1);
        dataplane_fixture_stop(&b);
}

TEST(routes_to_both_halves_outrank_the_subnets_route)
{
        const int fd = new_lan(families);
        struct dataplane_fixture b;

        lan_ip("route add 192.0.2.0/24 dev a0 metric 50");
        lan_ip("route add 192.0.2.0/25 dev a1");
        lan_ip("route add 192.0.2.128/25 dev a1");
        lan_ip("route add 192.0.2.240/28 dev a0");
        start(&b, nullptr, families->vip);
        expect_choice(&b, fd, families->vip, A1);
        dataplane_fixture_stop(&b);
}

TEST(default_route_decides_while_the_subnets_route_is_unknown)
{
        const int fd = new_lan(families);
        struct dataplane_fixture b;

        lan_ip("route add default via 192.0.2.1 dev a1");
        lan_ip("route add prohibit 192.0.2.0/24");
        start(&b, nullptr, families->vip);
        expect_choice(&b, fd, families->vip, A1);
        dataplane_fixture_stop(&b);
}

TEST(choice_stays_without_a_route_through_either_interface, .rows = ARRAY_LEN(families))
{
        const struct family_row *f = &families[_i];
        const int fd = new_lan(f);
        struct dataplane_fixture b;

        lan_veth("a2", "b2", 2);
        start(&b, nullptr, f->vip);
        lan_ip("route flush %s", f->subnet);
        run_housekeeping(&b);
        expect_choice(&b, fd, f->vip, A1);
        lan_ip("route add %s dev a2", f->subnet);
        run_housekeeping(&b);
        expect_choice(&b, fd, f->vip, A1);
        lan_ip("route replace unreachable %s", f->subnet);
        run_housekeeping(&b);
        expect_choice(&b, fd, f->vip, A1);
        dataplane_fixture_stop(&b);
}

TEST(choice_stays_if_no_socket_can_be_opened)
{
        const int fd = new_lan(families);
        struct dataplane_fixture b;
        struct rlimit files;

        start(&b, nullptr, families->vip);
        expect_choice(&b, fd, families->vip, A1);
        lan_ip("route add %s dev a0 metric 50", families->subnet);
        ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &files), 0);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 0, files.rlim_max }), 0);
        run_housekeeping(&b);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &files), 0);
        expect_choice(&b, fd, families->vip, A1);
        dataplane_fixture_stop(&b);
}

/* A DHCP client removes the address, and later adds it again before its route. */
TEST(choice_survives_a_new_lease, .rows = ARRAY_LEN(families))
{
        const struct family_row *f = &families[_i];
        const int fd = new_lan(f);
        struct dataplane_fixture b;

        start(&b, nullptr, f->vip);
        expect_choice(&b, fd, f->vip, A1);
        lan_ip("addr del %s dev a1", f->a1);
        wait_for_link_event(&b);
        run_housekeeping(&b);
        lan_ip("addr add %s dev a1 noprefixroute", f->a1);
        wait_for_link_event(&b);
        expect_choice(&b, fd, f->vip, A1);
        dataplane_fixture_stop(&b);
}

TEST(each_subnet_has_its_own_route)
{
        const int fd = new_lan(families);
        struct dataplane_fixture b;

        lan_ip("addr add 198.51.100.2/24 dev a0 metric 100");
        lan_ip("addr add 198.51.100.3/24 dev a1 metric 600");
        lan_ip("route add default via 192.0.2.1 dev a0");
        dataplane_fixture_start_inline(&b);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "198.51.100.10");
        expect_choice(&b, fd, "192.0.2.10", A1);
        expect_choice(&b, fd, "198.51.100.10", A0);
        dataplane_fixture_stop(&b);
}

TEST(default_route_decides_outside_the_subnets, .rows = ARRAY_LEN(families))
{
        const struct family_row *f = &families[_i];
        const int fd = new_lan(f);
        struct dataplane_fixture b;

        lan_ip("route add default via %s dev a1", f->gateway);
        start(&b, nullptr, f->off_subnet_vip);
        ck_assert_uint_eq(best_mac(&b, f->off_subnet_vip), A1);
        expect_choice(&b, fd, f->off_subnet_vip, A1);
        dataplane_fixture_stop(&b);
}

TEST(default_route_decides_without_a_common_subnet)
{
        const int fd = lan_new_with_two_links();
        struct dataplane_ifaces *t;
        struct dataplane_fixture b;
        bool is_pending;

        lan_ip("addr add 192.0.2.3/24 dev a1");
        lan_ip("route add default via 192.0.2.1 dev a1");
        start(&b, nullptr, "203.0.113.10");
        t = &b.inline_loop->ifaces;
        dataplane_fixture_until(&b, shares_lan, nullptr, "both interfaces are found on one LAN");
        run_housekeeping(&b);
        expect_choice(&b, fd, "203.0.113.10", A1);
        /* The other direction of the pair may have been learned since. Each change is reported once. */
        is_pending = t->segments_changed;
        ck_assert_int_eq(ifaces_refresh_routes(t), is_pending);
        ck_assert(!ifaces_refresh_routes(t));
        /* The choice ends with the shared LAN, and failover must learn that. */
        ck_assert(segment_reset(t->segment, t->v[0]->index));
        ifaces_on_segments_changed(t);
        ck_assert_uint_eq(best_mac(&b, "203.0.113.10"), A0);
        ck_assert(ifaces_refresh_routes(t));
        dataplane_fixture_stop(&b);
}

/* Nodes must agree on the LAN on which they check each other, whatever their routes. Row 0 has the other LAN between
 * the two interfaces, and row 1 before them. */
TEST(route_does_not_choose_among_lans, .rows = 2)
{
        const char *const orders[2][3] = { { "wlan", "other", "usb" }, { "other", "wlan", "usb" } };
        struct dataplane_fixture b;

        lan_new();
        for (unsigned i = 0; i < 3; i++)
                lan_veth(orders[_i][i], orders[_i][i], i);
        lan_ip("addr add 192.0.2.2/24 dev wlan");
        lan_ip("addr add 192.0.2.3/24 dev usb");
        lan_ip("addr add 198.51.100.2/24 dev other");
        lan_ip("route add default via 192.0.2.1 dev usb");
        start(&b, nullptr, "203.0.113.10");
        ck_assert_uint_eq(best_mac(&b, "203.0.113.10"), _i == 0 ? 0x020a : A0);
        dataplane_fixture_stop(&b);
}

TEST(subnet_and_advertisement_outrank_the_route)
{
        const int fd = new_lan(families);
        struct dataplane_fixture b;

        lan_ip("addr add 198.51.100.2/24 dev a0");
        lan_ip("route add default via 192.0.2.1 dev a1");
        dataplane_fixture_start_inline(&b);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.11@a0", "198.51.100.10");
        expect_choice(&b, fd, "192.0.2.10", A1);
        expect_choice(&b, fd, "192.0.2.11", A0);
        expect_choice(&b, fd, "198.51.100.10", A0);
        dataplane_fixture_stop(&b);
}

TEST(route_to_a_pod_device_does_not_count)
{
        const int fd = new_lan(families);
        struct dataplane_fixture b;

        lan_ip("link set a1 down");
        lan_ip("link set a1 name cni0 up");
        start(&b, nullptr, families->vip);
        expect_choice(&b, fd, families->vip, A0);
        dataplane_fixture_stop(&b);
}

/* The longer prefix has the route to the VIP. a0's address is outside it, and a1's is inside both subnets. */
TEST(subnets_may_have_different_lengths)
{
        struct dataplane_fixture b;

        (void)lan_new_with_two_links();
        lan_ip("addr add 10.0.0.2/16 dev a0");
        lan_ip("addr add 10.0.7.3/24 dev a1");
        start(&b, nullptr, "10.0.7.10");
        ck_assert_uint_eq(best_mac(&b, "10.0.7.10"), A1);
        ck_assert_uint_eq(b.inline_loop->ifaces.v[0]->n_on_lan, 2);
        dataplane_fixture_stop(&b);
}

/* The kernel is asked only about the listed routes. */
TEST(only_routes_that_choose_are_listed)
{
        struct dataplane_fixture b;
        const struct dataplane_ifaces *t;

        (void)lan_new_with_two_links();
        lan_ip("addr add 192.0.2.2/24 dev a0");
        lan_ip("addr add 198.51.100.2/24 dev a1");
        lan_ip("addr add fe80::2/64 dev a0");
        lan_ip("addr add fe80::3/64 dev a1");
        dataplane_fixture_start_inline(&b);
        t = &b.inline_loop->ifaces;
        ck_assert_uint_eq(t->n_routes, 0);
        lan_ip("addr add 192.0.2.4/32 dev a0");
        lan_ip("addr add 192.0.2.3/24 dev a1");
        wait_for_link_event(&b);
        ck_assert_uint_eq(t->n_routes, 3); /* The common subnet, and two default routes. */
        lan_ip("-4 addr flush dev a0");
        lan_ip("-4 addr flush dev a1");
        wait_for_link_event(&b);
        ck_assert_uint_eq(t->n_routes, 0);
        dataplane_fixture_stop(&b);
}

TEST(index_decides_beyond_the_limit)
{
        struct dataplane_fixture b;

        (void)lan_new_with_two_links();
        for (unsigned i = 0; i < IFACES_ROUTES_MAX; i++) {
                lan_ip("addr add 10.0.%u.2/24 dev a0 metric 600", i);
                lan_ip("addr add 10.0.%u.3/24 dev a1 metric 100", i);
        }
        dataplane_fixture_start_inline(&b);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "10.0.61.10", "10.0.62.10");
        ck_assert_uint_eq(best_mac(&b, "10.0.61.10"), A1);
        ck_assert_uint_eq(best_mac(&b, "10.0.62.10"), A0);
        dataplane_fixture_stop(&b);
}

TEST(only_own_addresses_are_local)
{
        const struct ip ips[] = { literal_ip("192.0.2.3"), literal_ip("192.0.2.10"),
                literal_ip("203.0.113.1") };
        unsigned found[ARRAY_LEN(ips)];

        (void)new_lan(families);
        ck_assert_int_eq(netlink_find_local(found, ips, ARRAY_LEN(ips)), 0);
        ck_assert_uint_eq(found[0], if_nametoindex("a1"));
        ck_assert_uint_eq(found[1], 0);
        ck_assert_uint_eq(found[2], 0);
}

UNIT_MAIN(.timeout_s = 90);
