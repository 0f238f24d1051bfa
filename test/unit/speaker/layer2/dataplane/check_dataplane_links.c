/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the dataplane thread on a real LAN while interfaces are added, removed and changed. */
#include <errno.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "speaker/layer2/net/announce.h"
#include "speaker/layer2/net/arp.h"
#include "speaker/layer2/net/netlink.h"
#include "speaker/layer2/net/packet_socket.h"
#include "test/lib/speaker/dataplane_fixture.h"
#include "test/lib/unit.h"

constexpr int A0 = 0x000a;
constexpr int A1 = 0x010a;

#define SEGMENT_DROPS "metallb_layer2_dropped_total{protocol=\"arp\",reason=\"segment\"}"

static void on_closed(void *ctx)
{
        *(bool *)ctx = true;
}

static const struct link_state_iface *link_of(const struct dataplane_fixture *b, const char *name)
{
        for (size_t i = 0; i < b->n_links; i++)
                if (strcmp(b->links[i].name, name) == 0)
                        return &b->links[i];
        return nullptr;
}

static bool is_present(struct dataplane_fixture *b, const void *name)
{
        return link_of(b, name) != nullptr;
}

static bool is_absent(struct dataplane_fixture *b, const void *name)
{
        return link_of(b, name) == nullptr;
}

static bool is_up(struct dataplane_fixture *b, const void *name)
{
        return link_of(b, name) && link_of(b, name)->up;
}

static bool is_down(struct dataplane_fixture *b, const void *name)
{
        return link_of(b, name) && !link_of(b, name)->up;
}

TEST(announces_when_carrier_returns)
{
        struct dataplane_fixture b;
        int b0 = dataplane_fixture_start_answering(&b, "192.0.2.10");

        for (unsigned i = 0; i < 3; i++) {
                /* A veth interface loses its carrier when its peer goes down. */
                lan_ip_remote("link set b0 down");
                dataplane_fixture_until(&b, is_down, "a0", "the carrier is lost");
                ck_assert_int_eq(b.links[0].arp, LINK_STATE_NO_CARRIER);
                lan_ip_remote("link set b0 up");
                dataplane_fixture_until_announced(&b, b0, "192.0.2.10", A0);
                dataplane_fixture_until(&b, is_up, "a0", "the carrier is back");
                ck_assert_int_eq(b.links[0].arp, LINK_STATE_USABLE);
                (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        }
        dataplane_fixture_stop(&b);
}

/* Runs an interface ioctl. This is much faster than ip(8). */
static void interface_ioctl(const char *name, unsigned long request, struct ifreq *r)
{
        int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        ck_assert_int_ge(fd, 0);
        (void)snprintf(r->ifr_name, sizeof(r->ifr_name), "%s", name);
        ck_assert_int_eq(ioctl(fd, request, r), 0);
        (void)close(fd);
}

static short flags_of(const char *name)
{
        struct ifreq r = {};

        interface_ioctl(name, SIOCGIFFLAGS, &r);
        return r.ifr_flags;
}

static void flap(const char *name)
{
        short flags = flags_of(name);

        interface_ioctl(name, SIOCSIFFLAGS, &(struct ifreq){ .ifr_flags = (short)(flags & ~IFF_UP) });
        interface_ioctl(name, SIOCSIFFLAGS, &(struct ifreq){ .ifr_flags = (short)(flags | IFF_UP) });
}

TEST(announces_after_interface_down_and_up)
{
        struct dataplane_fixture b;
        int b0 = dataplane_fixture_start_answering(&b, "192.0.2.10");

        for (unsigned i = 0; i < 3; i++) {
                lan_ip("link set a0 down");
                dataplane_fixture_until(&b, is_absent, "a0", "a0 is down");
                lan_ip("link set a0 up");
                dataplane_fixture_until_announced(&b, b0, "192.0.2.10", A0);
                (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        }
        ck_assert_double_eq(dataplane_fixture_metric(&b, "metallb_layer2_socket_reopened_total"), 0);
        for (unsigned i = 0; i < 20;
                /* These flaps are usually too brief to be noticed. If many are noticed, the socket is
                 * considered dead. */
                i++)
                flap("a0");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        dataplane_fixture_stop(&b);
}

/* The carrier flaps while the dataplane is not running, so the link state is the same before and after. */
TEST(announces_after_unobserved_carrier_flap)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        dataplane_fixture_start_inline(&b);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        /* Each round sends both an ARP request and an ARP reply. */
        for (unsigned i = 0; i < 2 * ANNOUNCE_ROUNDS; i++)
                dataplane_fixture_until_announced(&b, b0, "192.0.2.10", A0);
        lan_ip_remote("link set b0 down");
        lan_ip_remote("link set b0 up");
        do {
                (void)usleep(10000);
        } while (!(flags_of("a0") & IFF_RUNNING)); /* The kernel reports the carrier with a delay. */
        dataplane_fixture_until_announced(&b, b0, "192.0.2.10", A0);
        dataplane_fixture_stop(&b);
}

static void set_mtu(const char *name, int mtu)
{
        interface_ioctl(name, SIOCSIFMTU, &(struct ifreq){ .ifr_mtu = mtu });
}

static void on_links_changed(void *ctx)
{
        ++*(unsigned *)ctx;
}

/* More changes occur than the netlink socket can buffer. The last change, a new MAC address, must still be
 * known before the callback runs. */
TEST(no_link_change_is_missed_during_a_stall, .rows = 2)
{
        static const uint8_t mac[6] = { 2, 0, 0, 0, 0x55, 0x66 };
        struct netlink_monitor *l = nullptr;
        unsigned n_changes = 0;
        bool closed = false;
        uv_loop_t loop;

        lan_new();
        lan_veth("a0", "b0", 0);
        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(netlink_monitor_new(&l, &loop, on_links_changed, &n_changes, nullptr), 0);
        while (n_changes == 0)
                (void)uv_run(&loop, UV_RUN_ONCE);
        /* With 40 changes nothing overflows, but several reads are needed. */
        for (int i = 0; i < (_i == 0 ? 40 : 2000); i++)
                set_mtu("a0", 1400 + i % 2);
        lan_ip("link set a0 address 02:00:00:00:55:66");
        (void)uv_run(&loop, UV_RUN_NOWAIT);
        ck_assert_ptr_nonnull(linktab_by_mac(netlink_monitor_table(l), mac));
        ck_assert_uint_eq(n_changes, 2);
        netlink_monitor_close(l, on_closed, &closed);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert(closed);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
}

TEST(announces_after_mac_change)
{
        struct dataplane_fixture b;
        int b0 = dataplane_fixture_start_answering(&b, "192.0.2.10");

        lan_ip("link set a0 address 02:00:00:00:55:66");
        dataplane_fixture_until_announced(&b, b0, "192.0.2.10", 0x5566);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), 0x5566);
        dataplane_fixture_stop(&b);
}

TEST(follows_interface_rename)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        lan_veth("a1", "b1", 1);
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, "lan", "192.0.2.10");
        dataplane_fixture_until(&b, is_present, "a0", "a0 is known");
        lan_ip("link set a0 name lan");
        dataplane_fixture_until_announced(&b, b0, "192.0.2.10", A0);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), A0);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.11");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.11");
        lan_ip("link set lan name lan0");
        dataplane_fixture_until(&b, is_present, "lan0", "the new name is known");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        ck_assert_double_eq(
                dataplane_fixture_metric(&b, "metallb_layer2_interface_up{interface=\"lan\"}"), -1);
        ck_assert_double_eq(
                dataplane_fixture_metric(&b, "metallb_layer2_interface_up{interface=\"lan0\"}"), 1);
        dataplane_fixture_stop(&b);
}

TEST(follows_added_and_removed_interface)
{
        struct dataplane_fixture b;
        int b0, b1;

        b0 = dataplane_fixture_start_answering(&b, "192.0.2.10");
        for (unsigned i = 0; i < 3; i++) {
                lan_veth("a1", "b1", 1);
                b1 = lan_socket("b1", true);
                ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b1, "192.0.2.10"), A1);
                lan_ip("link del a1");
                dataplane_fixture_until(&b, is_absent, "a1", "a1 is gone");
                ck_assert_double_eq(
                        dataplane_fixture_metric(&b, "metallb_layer2_interface_up{interface=\"a1\"}"), -1);
                ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), A0);
                (void)close(b1);
        }
        dataplane_fixture_stop(&b);
}

static bool all_open(struct dataplane_fixture *b, const void *n)
{
        size_t open = 0;

        for (size_t i = 0; i < b->n_links; i++)
                open += b->links[i].arp == LINK_STATE_USABLE && b->links[i].ndp == LINK_STATE_USABLE;
        return open == *(const size_t *)n;
}

static bool all_removed(struct dataplane_fixture *b, const void *)
{
        return b->n_links == 0;
}

/* Opens and closes more sockets than may be opened concurrently. */
TEST(handles_many_interfaces)
{
        const size_t n = 40;
        struct dataplane_fixture b;
        char name[2][16];
        int last;

        lan_new();
        for (unsigned i = 0; i < n; i++) {
                (void)snprintf(name[0], sizeof(name[0]), "a%u", i);
                (void)snprintf(name[1], sizeof(name[1]), "b%u", i);
                lan_ip("link add %s address 02:00:00:00:%02x:0a type veth peer name %s", name[0], i, name[1]);
                lan_ip("link set %s up", name[0]);
                lan_ip("link set %s netns THERE up", name[1]);
        }
        last = lan_socket(name[1], true);
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "2001:db8::10");
        dataplane_fixture_until(&b, all_open, &n, "all sockets are open");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, last, "192.0.2.10"), (n - 1) << 8 | 0x0a);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, last, "2001:db8::10"), (n - 1) << 8 | 0x0a);
        for (unsigned i = 0; i < n; i++)
                lan_ip("link del a%u", i);
        dataplane_fixture_until(&b, all_removed, nullptr, "all are gone");
        dataplane_fixture_stop(&b);
}

/* The node metadata has room for only a few interfaces and subnets, so the important interfaces must come
 * first. */
TEST(interfaces_with_subnets_are_listed_first)
{
        struct dataplane_fixture b;

        lan_new();
        lan_veth("pod1", "b0", 0);
        lan_veth("bond0", "b1", 1);
        for (int i = 1; i <= 5; i++)
                lan_ip("addr add 192.0.2.%d/24 dev bond0", i);
        dataplane_fixture_start(&b, nullptr);
        dataplane_fixture_until(&b, is_present, "pod1", "both are known");
        ck_assert_str_eq(b.links[0].name, "bond0");
        ck_assert_uint_le(b.links[0].n_subnets, 2); /* One IPv4 subnet, plus fe80::/64. */
        dataplane_fixture_stop(&b);
}

TEST(late_interface_is_announced_on)
{
        struct dataplane_fixture b;
        int b1;

        (void)lan_new_with_link();
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, "a1", "192.0.2.10");
        dataplane_fixture_until(&b, is_up, "a0", "a0 is known");
        lan_ip("link add a1 address 02:00:00:00:01:0a type veth peer name b1 netns THERE");
        lan_ip_remote("link set b1 up");
        b1 = lan_socket("b1", true);
        lan_ip("link set a1 up");
        dataplane_fixture_until_announced(&b, b1, "192.0.2.10", A1);
        dataplane_fixture_stop(&b);
}

/* A bridge port does not reply. The bridge replies, with its own MAC address. */
TEST(bridge_replies_instead_of_its_port)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        lan_ip("link add br0 address 02:00:00:00:99:99 type bridge");
        lan_ip("link set br0 up");
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), A0);
        lan_ip("link set a0 master br0");
        dataplane_fixture_until(&b, is_absent, "a0", "a0 is a port now");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), 0x9999);
        lan_ip("link set a0 nomaster");
        dataplane_fixture_until(&b, is_present, "a0", "a0 is free again");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), A0);
        dataplane_fixture_stop(&b);
}

TEST(noarp_interface_is_unused)
{
        struct dataplane_fixture b;
        int b0 = dataplane_fixture_start_answering(&b, "192.0.2.10");

        lan_ip("link set a0 arp off");
        dataplane_fixture_until(&b, is_absent, "a0", "a0 does not speak");
        lan_ip("link set a0 arp on");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        dataplane_fixture_stop(&b);
}

/* The kernel replies for an address that is configured on the interface, so the speaker must not send a
 * second reply. */
TEST(no_reply_for_address_on_the_interface)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.11");
        lan_ip("addr add 192.0.2.10/24 dev a0");
        for (unsigned i = 0; i < DATAPLANE_FIXTURE_TIMEOUT_MS; i++) {
                /* Wait until the dataplane thread has seen the address. */
                if (link_of(&b, "a0") && link_of(&b, "a0")->n_subnets > 1)
                        break;
                dataplane_fixture_step(&b);
        }
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "192.0.2.10", "192.0.2.11"), 1);
        ck_assert_double_ge(dataplane_fixture_metric(
                                    &b, "metallb_layer2_dropped_total{protocol=\"arp\",reason=\"kernel\"}"),
                1);
        dataplane_fixture_stop(&b);
}

static bool sharing(struct dataplane_fixture *b, const void *n)
{
        return dataplane_fixture_metric(b, "metallb_layer2_shared_interfaces") == *(const unsigned *)n;
}

/* Both NICs receive both requests, each on its own socket. The NIC that does not reply must have processed
 * the requests before the replies are counted. */
static void expect_one_answer(struct dataplane_fixture *b, int fd)
{
        double drops = dataplane_fixture_metric(b, SEGMENT_DROPS) + 2;
        uint8_t mac[6];

        ck_assert_uint_eq(dataplane_fixture_answers_before(b, fd, "192.0.2.11", "192.0.2.10"), 1);
        dataplane_fixture_until_counted(b, SEGMENT_DROPS, drops);
        ck_assert(!dataplane_fixture_answered(fd, "192.0.2.11", mac));
}

TEST(two_nics_on_one_lan_reply_once)
{
        unsigned two = 2, none = 0;
        struct dataplane_fixture b;
        int br0;

        br0 = lan_new_with_two_links();
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.11");
        dataplane_fixture_until(&b, sharing, &two, "both cards are found on one LAN");
        /* The NIC with the lower interface index replies. */
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, br0, "192.0.2.10"), A0);
        expect_one_answer(&b, br0);
        ck_assert_uint_eq(b.n_conflicts, 0);
        lan_ip("addr add 192.0.2.2/24 dev a1"); /* Now the NIC on the VIP's subnet replies. */
        while (dataplane_fixture_until_answered(&b, br0, "192.0.2.10") != A1)
                dataplane_fixture_step(&b);
        expect_one_answer(&b, br0);
        lan_ip("link set a1 down"); /* When the replying NIC goes down, the other NIC takes over at once. */
        dataplane_fixture_until_announced(&b, br0, "192.0.2.10", A0);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, br0, "192.0.2.10"), A0);
        dataplane_fixture_until(&b, sharing, &none, "what was learnt is forgotten");
        lan_ip("link set a1 up");
        dataplane_fixture_until(&b, sharing, &two, "both cards are found again");
        /* After a carrier loss, the cable may be plugged into a different LAN. */
        lan_ip_remote("link set b1 down");
        dataplane_fixture_until(&b, sharing, &none, "what was learnt is forgotten again");
        lan_ip_remote("link set b1 up");
        dataplane_fixture_until(&b, sharing, &two, "both cards are found for the third time");
        dataplane_fixture_stop(&b);
}

/* A cable is moved behind the switch, so no carrier is lost. The NICs detect the change because they no
 * longer receive each other's announcements. */
TEST(detects_nic_moved_to_another_lan)
{
        const struct dataplane_conf often = { .refresh_ms = 1000 };
        unsigned two = 2, none = 0;
        struct dataplane_fixture b;
        int br0, br1;

        br0 = lan_new_with_two_links();
        dataplane_fixture_start(&b, &often);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        dataplane_fixture_until(&b, sharing, &two, "both cards are found on one LAN");
        lan_ip_remote("link add br1 address 02:ff:00:00:00:01 type bridge");
        lan_ip_remote("link set br1 up");
        lan_ip_remote("link set b1 master br1");
        br1 = lan_socket("br1", true);
        dataplane_fixture_until(&b, sharing, &none, "they are found to be apart");
        dataplane_fixture_until_announced(&b, br1, "192.0.2.10", A1);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, br1, "192.0.2.10"), A1);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, br0, "192.0.2.10"), A0);
        dataplane_fixture_stop(&b);
}

/* The non-replying NIC announces VIPs that are allowed only on that NIC. The other NIC must still count these
 * frames as proof of a shared LAN. */
TEST(vips_restricted_to_one_nic_keep_lan_shared)
{
        const struct dataplane_conf often = { .refresh_ms = 1000 };
        unsigned two = 2, n = 0;
        uint8_t frame[2048];
        struct arp_msg m;
        struct dataplane_fixture b;
        size_t len;
        int br0;

        br0 = lan_new_with_two_links();
        dataplane_fixture_start(&b, &often);
        DATAPLANE_FIXTURE_PUBLISH(
                &b, nullptr, "192.0.2.10", "192.0.2.11@a1", "192.0.2.12@a1", "192.0.2.13@a1");
        dataplane_fixture_until(&b, sharing, &two, "both cards are found on one LAN");
        while (lan_receive(br0, frame) > 0)
                continue;
        while (n < 5 * 3 * 2) {
                /* Five seconds of announcements for the three restricted VIPs, two frames each. */
                dataplane_fixture_step(&b);
                while ((len = lan_receive(br0, frame)) > 0) {
                        if (arp_parse(&m, frame, len) < 0 || m.sha[4] != A1 >> 8)
                                continue;
                        ck_assert_msg(m.spa[3] != 10, "after %u frames both announce what both have", n);
                        n++;
                }
        }
        dataplane_fixture_stop(&b);
}

/* The non-replying NIC has no IPv6 socket and misses the other NIC's IPv6 announcements, which must not count
 * as a split LAN. Afterwards, the IPv4 VIP is restricted to the non-replying NIC. */
TEST(family_restricted_to_one_nic_keeps_lan_shared)
{
        const struct dataplane_conf once = { .refresh_ms = UINT32_MAX };
        unsigned two = 2;
        uint8_t frame[2048];
        struct arp_msg m;
        struct dataplane_fixture b;
        int br0;

        br0 = lan_new_with_two_links();
        dataplane_fixture_start(&b, &once);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        dataplane_fixture_until(&b, sharing, &two, "both cards are found on one LAN");
        for (int part = 0; part < 2; part++) {
                /* First wait for the IPv4 burst to end, then for the IPv6 bursts. */
                if (part == 1)
                        DATAPLANE_FIXTURE_PUBLISH(
                                &b, nullptr, "192.0.2.10", "2001:db8::1@a0", "2001:db8::2@a0");
                for (uint64_t end = uv_hrtime() + (part ? 2500000000 : 4800000000); uv_hrtime() < end;) {
                        dataplane_fixture_step(&b);
                        for (size_t len; (len = lan_receive(br0, frame)) > 0;)
                                ck_assert(part == 0 || arp_parse(&m, frame, len) < 0 || m.sha[4] != A1 >> 8);
                }
        }
        DATAPLANE_FIXTURE_PUBLISH(&b, "a1", "192.0.2.10");
        dataplane_fixture_until_announced(&b, br0, "192.0.2.10", A1);
        dataplane_fixture_stop(&b);
}

/* Four NICs on two LANs share two MAC addresses. The sender of a frame cannot be identified, so every NIC
 * replies. */
TEST(nics_with_duplicate_macs_all_reply)
{
        unsigned answers = 0;
        struct dataplane_fixture b;
        uint8_t mac[6];
        int br0;

        br0 = lan_new_with_two_links();
        lan_veth("a2", "b2", 2);
        lan_veth("a3", "b3", 3);
        lan_ip("link set a2 address 02:00:00:00:00:0a");
        lan_ip("link set a3 address 02:00:00:00:01:0a");
        lan_ip_remote("link add br1 type bridge");
        lan_ip_remote("link set b2 master br1");
        lan_ip_remote("link set b3 master br1");
        lan_ip_remote("link set br1 up");
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        dataplane_fixture_until_counted(
                &b, "metallb_layer2_dropped_total{protocol=\"arp\",reason=\"own\"}", 8);
        ck_assert_double_eq(dataplane_fixture_metric(&b, "metallb_layer2_shared_interfaces"), 0);
        (void)dataplane_fixture_until_answered(&b, br0, "192.0.2.10");
        while (dataplane_fixture_answered(br0, "192.0.2.10", mac))
                continue;
        dataplane_fixture_request(br0, "192.0.2.10", "192.0.2.99");
        while (answers < 2) { /* No NIC is silenced on a guess. */
                dataplane_fixture_step(&b);
                answers += dataplane_fixture_answered(br0, "192.0.2.10", mac);
        }
        ck_assert_uint_eq(b.n_conflicts, 0);
        dataplane_fixture_stop(&b);
}

TEST(only_allowed_nic_replies)
{
        struct dataplane_fixture b;
        int br0;

        br0 = lan_new_with_two_links();
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, "a1", "192.0.2.10", "192.0.2.11");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, br0, "192.0.2.10"), A1);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, br0, "192.0.2.11", "192.0.2.10"), 1);
        dataplane_fixture_stop(&b);
}

static bool both_open(struct dataplane_fixture *b, const void *)
{
        return b->n_links == 2 && b->links[0].arp == LINK_STATE_USABLE &&
                b->links[1].arp == LINK_STATE_USABLE;
}

/* A macvlan interface and its parent are on the same LAN, although neither receives the other's frames. */
TEST(macvlan_and_parent_reply_once)
{
        unsigned two = 2, none = 0;
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        lan_ip("link add mv0 link a0 address 02:00:00:00:77:77 type macvlan mode bridge");
        lan_ip("link set mv0 up");
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.11");
        dataplane_fixture_until(&b, sharing, &two, "both are known to share the LAN");
        dataplane_fixture_until(
                &b, both_open, nullptr, "both have a socket: until then the one that has answers");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), A0);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "192.0.2.11", "192.0.2.10"), 1);
        DATAPLANE_FIXTURE_PUBLISH(&b, "mv0", "192.0.2.10", "192.0.2.11");
        while (dataplane_fixture_until_answered(&b, b0, "192.0.2.10") != 0x7777)
                dataplane_fixture_step(&b);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "192.0.2.11", "192.0.2.10"), 1);
        lan_ip("link del mv0");
        dataplane_fixture_until(&b, sharing, &none, "it is alone again");
        dataplane_fixture_stop(&b);
}

/* Finds the thread's packet socket among the process's descriptors and rebinds the socket to @victim. When
 * the caller deletes @victim, the socket dies while @interface stays up. */
static void kill_socket(const char *interface, const char *victim, int not_this)
{
        int wanted = (int)if_nametoindex(interface), other = (int)if_nametoindex(victim);

        for (int fd = 3; fd < 256; fd++) {
                struct sockaddr_ll at = {};
                socklen_t len = sizeof(at);

                if (fd == not_this || getsockname(fd, (struct sockaddr *)&at, &len) < 0 ||
                        at.sll_family != AF_PACKET || at.sll_ifindex != wanted)
                        continue;
                at.sll_ifindex = other;
                /* A raw system call keeps ThreadSanitizer from reporting this deliberate race. */
                ck_assert_int_eq(syscall(SYS_bind, fd, &at, sizeof(at)), 0);
                return;
        }
        ck_abort_msg("no packet socket on %s", interface);
}

static bool reopened(struct dataplane_fixture *b, const void *)
{
        return dataplane_fixture_metric(b, "metallb_layer2_socket_reopened_total") == 1;
}

TEST(dead_socket_is_reopened)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        lan_veth("other", "p1", 1);
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, "a0", "192.0.2.10");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        kill_socket("a0", "other", b0);
        lan_ip("link del other");
        dataplane_fixture_until(&b, reopened, nullptr, "the dead socket is noticed");
        dataplane_fixture_until_announced(&b, b0, "192.0.2.10", A0);
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        dataplane_fixture_stop(&b);
}

/* Changes desired sets and links while requests arrive, for the benefit of the sanitizers. Afterwards both
 * VIPs must be answered. */
TEST(survives_concurrent_changes)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, nullptr);
        for (unsigned i = 0; i < 60; i++) {
                if (i % 2)
                        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "fd00::10");
                else
                        DATAPLANE_FIXTURE_PUBLISH(
                                &b, i % 4 ? "a0" : nullptr, "192.0.2.10", "192.0.2.11", "fd00::11");
                if (i % 10 == 5)
                        lan_veth("a1", "b1", 1);
                if (i % 10 == 9)
                        lan_ip("link del a1");
                if (i % 15 == 14) {
                        lan_ip("link set a0 down");
                        lan_ip("link set a0 up");
                }
                for (unsigned k = 0; k < 20 && i % 15 != 14; k++) {
                        dataplane_fixture_request(
                                b0, k % 2 ? "192.0.2.10" : "fd00::10", k % 2 ? "192.0.2.77" : "fd00::77");
                        dataplane_fixture_step(&b);
                }
        }
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "fd00::10");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), A0);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "fd00::10"), A0);
        dataplane_fixture_stop(&b);
}

struct failure {
        uint64_t at_ms;
        char message[128];
};

static void on_failure(void *ctx, bool open, const char *message)
{
        struct failure *f = ctx;

        ck_assert(!open && message && !f->at_ms);
        f->at_ms = uv_hrtime() / 1000000;
        (void)snprintf(f->message, sizeof(f->message), "%s", message);
}

static void no_frame(void *, const uint8_t *, size_t, uint64_t)
{
}

/* Container interfaces come and go constantly. Failing to open a socket on a removed interface is an error
 * only if the removal is never reported. */
TEST(open_failure_on_removed_interface_is_reported_late)
{
        struct failure f = {};
        struct bpf_socket_filter filter;
        struct packet_socket_batcher gate = {};
        struct packet_socket_conf conf = {
                .batcher = &gate,
                .name = "a0",
                .family = IP_V4,
                .buffer_bytes = 16 << 10,
                .filter = &filter,
                .on_frame = no_frame,
                .on_state = on_failure,
                .ctx = &f,
        };
        struct packet_socket *r = nullptr;
        bool closed = false;
        uint64_t begun;
        uv_loop_t loop;

        (void)lan_new_with_link();
        conf.ifindex = if_nametoindex("a0");
        bpf_build_fallback(&filter, IP_V4);
        lan_ip("link del a0");
        ck_assert_int_eq(uv_loop_init(&loop), 0);
        begun = uv_hrtime() / 1000000;
        r = packet_socket_new(&loop, &conf);
        while (!f.at_ms)
                (void)uv_run(&loop, UV_RUN_ONCE);
        ck_assert_uint_ge(f.at_ms - begun, 1000); /* The second failure is reported, not the first. */
        ck_assert_str_eq(f.message, "a0: No such device exists");
        packet_socket_close(r, on_closed, &closed);
        while (!closed)
                (void)uv_run(&loop, UV_RUN_ONCE);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
}

UNIT_MAIN(.timeout_s = 90);
