/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the interface table with hand-built rtnetlink messages. */
#include <arpa/inet.h>
#include <errno.h>
#include <linux/if.h>
#include <linux/if_arp.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/net/linktab.h"
#include "test/lib/literal.h"
#include "test/lib/unit.h"

constexpr int UP = IFF_UP | IFF_RUNNING | IFF_BROADCAST | IFF_MULTICAST;

/* A buffer for building messages in the kernel's layout. */
struct nl_builder {
        alignas(4) uint8_t b[4096];
        size_t len, message, nest;
};

static void begin(struct nl_builder *n, uint16_t type, uint16_t flags, const void *body, size_t len)
{
        struct nlmsghdr h = { .nlmsg_type = type, .nlmsg_flags = flags };

        n->message = n->len;
        memcpy(n->b + n->len, &h, sizeof(h));
        memcpy(n->b + n->len + sizeof(h), body, len);
        n->len += sizeof(h) + NLMSG_ALIGN(len);
}

static void end(struct nl_builder *n)
{
        uint32_t len = (uint32_t)(n->len - n->message);

        memcpy(n->b + n->message, &len, sizeof(len));
}

static void attr(struct nl_builder *n, uint16_t type, const void *p, size_t len)
{
        struct rtattr a = { .rta_type = type, .rta_len = (uint16_t)(sizeof(a) + len) };

        memset(n->b + n->len, 0, RTA_ALIGN(a.rta_len));
        memcpy(n->b + n->len, &a, sizeof(a));
        memcpy(n->b + n->len + sizeof(a), p, len);
        n->len += RTA_ALIGN(a.rta_len);
}

static void text(struct nl_builder *n, uint16_t type, const char *s)
{
        attr(n, type, s, strlen(s) + 1);
}

static void number(struct nl_builder *n, uint16_t type, uint32_t v)
{
        attr(n, type, &v, sizeof(v));
}

static void open_nest(struct nl_builder *n, uint16_t type)
{
        n->nest = n->len;
        attr(n, type | NLA_F_NESTED, "", 0);
}

static void close_nest(struct nl_builder *n)
{
        uint16_t len = (uint16_t)(n->len - n->nest);

        memcpy(n->b + n->nest, &len, sizeof(len));
}

struct iface {
        int index;
        const char *name;
        unsigned flags;
        uint8_t mac_last, mac_first;
        uint32_t master, parent, mtu;
        const char *kind, *slave_kind;
        bool parent_other_netns;
        uint16_t vlan;
        uint8_t family;
        uint16_t type;
        uint32_t ups, event;
};

static void put_link(struct nl_builder *n, uint16_t message, struct iface f)
{
        struct ifinfomsg body = { .ifi_family = f.family,
                .ifi_index = f.index,
                .ifi_flags = f.flags,
                .ifi_type = f.type ? f.type : ARPHRD_ETHER };
        uint8_t mac[6] = { f.mac_first ? f.mac_first : 2, 0, 0, 0, 0,
                f.mac_last ? f.mac_last : (uint8_t)f.index };

        begin(n, message, 0, &body, sizeof(body));
        text(n, IFLA_IFNAME, f.name);
        attr(n, IFLA_ADDRESS, mac, sizeof(mac));
        number(n, IFLA_MTU, f.mtu ? f.mtu : 1500);
        number(n, IFLA_CARRIER_UP_COUNT, f.ups);
        if (f.event)
                number(n, IFLA_EVENT, f.event);
        if (f.master)
                number(n, IFLA_MASTER, f.master);
        if (f.parent)
                number(n, IFLA_LINK, f.parent);
        if (f.parent_other_netns)
                number(n, IFLA_LINK_NETNSID, 0);
        if (f.kind || f.slave_kind) {
                open_nest(n, IFLA_LINKINFO);
                if (f.kind)
                        text(n, IFLA_INFO_KIND, f.kind);
                if (f.vlan) {
                        struct rtattr inner = { .rta_type = IFLA_VLAN_ID, .rta_len = sizeof(inner) + 2 };
                        uint8_t data[8] = {};

                        memcpy(data, &inner, sizeof(inner));
                        memcpy(data + sizeof(inner), &f.vlan, 2);
                        attr(n, IFLA_INFO_DATA | NLA_F_NESTED, data, sizeof(data));
                }
                if (f.slave_kind)
                        text(n, IFLA_INFO_SLAVE_KIND, f.slave_kind);
                close_nest(n);
        }
        end(n);
}

static void put_addr(struct nl_builder *n, uint16_t message, unsigned index, const char *local,
        const char *address, uint8_t len)
{
        struct ifaddrmsg body = { .ifa_index = index, .ifa_prefixlen = len };
        uint8_t b[16];
        size_t size = strchr(address, ':') ? 16 : 4;

        body.ifa_family = size == 16 ? AF_INET6 : AF_INET;
        begin(n, message, 0, &body, sizeof(body));
        ck_assert_int_eq(inet_pton(body.ifa_family, address, b), 1);
        attr(n, IFA_ADDRESS, b, size);
        if (local) {
                ck_assert_int_eq(inet_pton(body.ifa_family, local, b), 1);
                attr(n, IFA_LOCAL, b, size);
        }
        end(n);
}

static void put_done(struct nl_builder *n, uint16_t type, uint16_t flags, int code)
{
        begin(n, type, flags, &code, sizeof(code));
        end(n);
}

static struct linktab *new_table(void)
{
        struct linktab *t = nullptr;

        t = linktab_new();
        return t;
}

static struct linktab_result apply(struct linktab *t, struct nl_builder *n)
{
        struct linktab_result result;

        linktab_apply(t, n->b, n->len, &result);
        linktab_propagate_notify(t);
        n->len = 0;
        return result;
}

TEST(tracks_added_changed_and_deleted_links)
{
        struct linktab *t = new_table();
        struct nl_builder n = {};

        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 5, .name = "eth1", .flags = UP });
        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "eth0", .flags = UP });
        ck_assert(apply(t, &n).changed);
        ck_assert_uint_eq(linktab_count(t), 2);
        ck_assert_str_eq(linktab_at(t, 0)->name, "eth0");
        ck_assert_str_eq(linktab_at(t, 1)->name, "eth1");
        ck_assert(linktab_link_can_announce(linktab_find(t, 2)) && linktab_link_is_up(linktab_find(t, 2)) &&
                linktab_link_is_running(linktab_find(t, 2)));
        ck_assert_ptr_null(linktab_find(t, 3));
        ck_assert_ptr_eq(linktab_by_mac(t, (const uint8_t[]){ 2, 0, 0, 0, 0, 5 }), linktab_at(t, 1));
        ck_assert_ptr_null(linktab_by_mac(t, (const uint8_t[]){ 2, 0, 0, 0, 0, 6 }));

        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "eth0", .flags = UP });
        ck_assert_msg(!apply(t, &n).changed, "nothing differs");
        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "lan", .flags = UP });
        ck_assert(apply(t, &n).changed);
        ck_assert_str_eq(linktab_find(t, 2)->name, "lan");
        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "lan", .flags = UP, .mac_last = 9 });
        ck_assert(apply(t, &n).changed);
        ck_assert_int_eq(linktab_find(t, 2)->mac[5], 9);
        put_link(&n, RTM_NEWLINK,
                (struct iface){ .index = 2, .name = "lan", .flags = IFF_UP | IFF_BROADCAST, .mac_last = 9 });
        ck_assert(apply(t, &n).changed);
        ck_assert(linktab_link_is_up(linktab_find(t, 2)) && !linktab_link_is_running(linktab_find(t, 2)));
        put_link(&n, RTM_NEWLINK,
                (struct iface){ .index = 2, .name = "lan", .flags = UP, .mac_last = 9, .mtu = 1000 });
        ck_assert(apply(t, &n).changed);
        ck_assert_uint_eq(linktab_find(t, 2)->mtu, 1000);
        put_link(&n, RTM_DELLINK, (struct iface){ .index = 2, .name = "lan" });
        put_link(&n, RTM_DELLINK, (struct iface){ .index = 77, .name = "unknown" });
        ck_assert(apply(t, &n).changed);
        ck_assert_uint_eq(linktab_count(t), 1);
        ck_assert_ptr_null(linktab_find(t, 2));
        (void)linktab_free(t);
}

/* A link that goes down and up between two messages ends in the same state, but the LAN may have lost track
 * of its MAC. */
TEST(carrier_flap_and_notify_change_notify_seq)
{
        static const struct {
                uint32_t ups, event;
                bool counts;
        } messages[] = { { 3, 0, false }, { 4, 0, true }, { 4, 0, false },
                { 4, IFLA_EVENT_NOTIFY_PEERS, true }, { 4, IFLA_EVENT_NOTIFY_PEERS, true },
                { 4, IFLA_EVENT_BONDING_FAILOVER, true }, { 4, IFLA_EVENT_FEATURES, false },
                { 4, 0, false } };
        struct linktab *t = new_table();
        struct iface f = { .index = 2, .name = "eth0", .flags = UP, .ups = 3 };
        struct nl_builder n = {};

        put_link(&n, RTM_NEWLINK, f);
        (void)apply(t, &n);
        for (size_t i = 0; i < ARRAY_LEN(messages); i++) {
                unsigned before = linktab_find(t, 2)->notify_seq;

                f.ups = messages[i].ups;
                f.event = messages[i].event;
                put_link(&n, RTM_NEWLINK, f);
                ck_assert_msg(apply(t, &n).changed == messages[i].counts, "message %zu", i);
                ck_assert_msg(
                        (linktab_find(t, 2)->notify_seq != before) == messages[i].counts, "message %zu", i);
        }
        (void)linktab_free(t);
}

/* A bridge on top of a bond. After a bond failover, switches still forward the bridge's MAC to the old
 * port. */
static const struct iface stack[] = {
        { .index = 2, .name = "bond0", .master = 9, .slave_kind = "bridge" },
        { .index = 3, .name = "bond0.10", .kind = "vlan", .parent = 2, .vlan = 10 },
        /* listed before its underlying interface */
        { .index = 4, .name = "br1.5", .kind = "vlan", .parent = 12, .vlan = 5 },
        { .index = 5, .name = "veth1", .kind = "veth", .parent = 9, .master = 9, .slave_kind = "bridge" },
        { .index = 6, .name = "far", .kind = "vlan", .parent = 9, .vlan = 6, .parent_other_netns = true },
        { .index = 9, .name = "br0", .kind = "bridge" },
        { .index = 10, .name = "br0.10", .kind = "vlan", .parent = 9, .vlan = 10, .master = 12 },
        { .index = 11, .name = "mv0", .kind = "macvlan", .parent = 9 },
        { .index = 12, .name = "br1", .kind = "bridge" },
        { .index = 20, .name = "odd0", .master = 21 },
        { .index = 21, .name = "odd1", .kind = "vlan", .parent = 22, .vlan = 1, .master = 21 },
        { .index = 22, .name = "odd2", .kind = "macvlan", .parent = 21, .master = 20 },
};

static const struct {
        const char *member;
        uint32_t event; /* 0: only the carrier came up, as it does for every new container's veth */
        const char *notified;
} stack_cases[] = {
        { "bond0", 0, " bond0" },
        /* The kernel sends a separate event for bond0.10. */
        { "bond0", IFLA_EVENT_NOTIFY_PEERS, " bond0 br1.5 br0 br0.10 mv0 br1" },
        { "bond0.10", IFLA_EVENT_BONDING_FAILOVER, " bond0.10" },
        { "br0.10", IFLA_EVENT_NOTIFY_PEERS, " br1.5 br0.10 br1" },
        { "odd0", IFLA_EVENT_NOTIFY_PEERS, " odd0 odd1 odd2" },
};

TEST(notify_propagates_to_bridge_and_upper_links, .rows = ARRAY_LEN(stack_cases))
{
        struct linktab *t = new_table();
        struct nl_builder n = {};
        char notified[200] = "";
        size_t len = 0;

        for (size_t i = 0; i < ARRAY_LEN(stack); i++)
                put_link(&n, RTM_NEWLINK, stack[i]);
        (void)apply(t, &n);
        for (size_t i = 0; i < ARRAY_LEN(stack); i++) {
                struct iface f = stack[i];

                f.event = stack_cases[_i].event;
                f.ups = f.event == 0;
                for (int k = 0; k < 2 && strcmp(f.name, stack_cases[_i].member) == 0; k++)
                        put_link(&n, RTM_NEWLINK, f);
        }
        ck_assert(apply(t, &n).changed);
        for (size_t i = 0; i < ARRAY_LEN(stack); i++) {
                const struct linktab_link *l = linktab_at(t, i);

                ck_assert_msg(l->notify_seq <= 1 || strcmp(l->name, stack_cases[_i].member) == 0,
                        "%s: for both messages once", l->name);
                if (l->notify_seq > 0)
                        len += (size_t)snprintf(notified + len, sizeof(notified) - len, " %s", l->name);
        }
        ck_assert_str_eq(notified, stack_cases[_i].notified);
        (void)linktab_free(t);
}

static const struct {
        const char *name;
        struct iface f;
        bool can_announce, in_vrf;
        unsigned parent;
} kind_cases[] = {
        { "plain", { .flags = UP }, true, false, 0 },
        { "down speaks too, once it is up", { .flags = IFF_BROADCAST }, true, false, 0 },
        { "loopback", { .flags = UP | IFF_LOOPBACK, .type = ARPHRD_LOOPBACK }, false, false, 0 },
        { "no ARP (dummy, kube-ipvs0)", { .flags = UP | IFF_NOARP }, false, false, 0 },
        { "point to point", { .flags = IFF_UP | IFF_POINTOPOINT }, false, false, 0 },
        { "tunnel", { .flags = UP, .type = ARPHRD_TUNNEL }, false, false, 0 },
        { "group MAC", { .flags = UP, .mac_first = 3 }, false, false, 0 },
        { "bridge port", { .flags = UP, .master = 9, .slave_kind = "bridge" }, true, false, 0 },
        { "member of a VRF", { .flags = UP, .master = 9, .slave_kind = "vrf" }, true, true, 0 },
        { "VRF kind without a master", { .flags = UP, .slave_kind = "vrf" }, true, false, 0 },
        { "kind that starts like vrf", { .flags = UP, .master = 9, .slave_kind = "vrfx" }, true, false, 0 },
        { "macvlan", { .flags = UP, .kind = "macvlan", .parent = 2 }, true, false, 2 },
        { "macvlan whose parent is in another namespace",
                { .flags = UP, .kind = "macvlan", .parent = 2, .parent_other_netns = true }, true, false, 0 },
        { "VLAN is another LAN than its parent", { .flags = UP, .kind = "vlan", .parent = 2 }, true, false,
                0 },
        { "VLAN with its number", { .flags = UP, .kind = "vlan", .parent = 2, .vlan = 4094 }, true, false,
                0 },
        { "macvlan with data that looks alike", { .flags = UP, .kind = "macvlan", .parent = 2, .vlan = 10 },
                true, false, 2 },
        { "veth", { .flags = UP, .kind = "veth", .parent = 2 }, true, false, 0 },
};

TEST(classifies_link_kinds, .rows = ARRAY_LEN(kind_cases))
{
        struct linktab *t = new_table();
        struct iface f = kind_cases[_i].f;
        struct nl_builder n = {};
        const struct linktab_link *l;

        f.index = 4;
        f.name = "x0";
        put_link(&n, RTM_NEWLINK, f);
        ck_assert(apply(t, &n).changed);
        l = linktab_find(t, 4);
        ck_assert_msg(linktab_link_can_announce(l) == kind_cases[_i].can_announce, "%s", kind_cases[_i].name);
        ck_assert_msg(l->in_vrf == kind_cases[_i].in_vrf, "%s: VRF", kind_cases[_i].name);
        ck_assert_msg(
                l->l2_parent == kind_cases[_i].parent, "%s: parent %u", kind_cases[_i].name, l->l2_parent);
        ck_assert_uint_eq(l->vlan, f.kind && strcmp(f.kind, "vlan") == 0 ? f.vlan : 0);
        ck_assert_uint_eq(l->master, f.master);
        (void)linktab_free(t);
}

TEST(bond_announces_again_if_a_member_with_its_own_mac_is_lost, .rows = 2)
{
        struct iface slave = { .index = 2,
                .name = "eth0",
                .flags = UP | IFF_RUNNING,
                .master = 9,
                .slave_kind = "bond",
                .mac_last = _i ? 4 : 3 };
        struct linktab *t = new_table();
        struct nl_builder n = {};

        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 9, .name = "bond0", .flags = UP, .mac_last = 3 });
        put_link(&n, RTM_NEWLINK, slave);
        put_link(&n, RTM_NEWLINK, slave);
        (void)apply(t, &n);
        linktab_propagate_notify(t);
        ck_assert_uint_eq(linktab_find(t, 9)->notify_seq, 0);
        slave.flags &= ~(unsigned)IFF_RUNNING;
        put_link(&n, RTM_NEWLINK, slave);
        (void)apply(t, &n);
        linktab_propagate_notify(t);
        ck_assert_uint_eq(linktab_find(t, 9)->notify_seq, _i);
        slave.mac_last = 4; /* A primary member gets the other MAC only after it has failed. */
        put_link(&n, RTM_NEWLINK, slave);
        (void)apply(t, &n);
        linktab_propagate_notify(t);
        ck_assert_uint_eq(linktab_find(t, 9)->notify_seq, 1);
        (void)linktab_free(t);
}

/* In balance-alb mode, a bond sends each reply with the MAC of the member that transmits it. */
TEST(detects_bond_member_with_own_mac)
{
        struct linktab *t = new_table();
        struct nl_builder n = {};
        struct iface slave = { .index = 2, .name = "eth0", .flags = UP, .master = 9, .slave_kind = "bond" };

        put_link(&n, RTM_NEWLINK, slave);
        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 3, .name = "eth1", .flags = UP });
        (void)apply(t, &n);
        ck_assert(!linktab_bond_may_use_mac(t, linktab_find(t, 2))); /* the bond is not known yet */
        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 9, .name = "bond0", .flags = UP, .mac_last = 3 });
        (void)apply(t, &n);
        ck_assert(linktab_bond_may_use_mac(t, linktab_find(t, 2)));
        ck_assert(!linktab_bond_may_use_mac(t, linktab_find(t, 3)) &&
                !linktab_bond_may_use_mac(t, linktab_find(t, 9)));
        slave.mac_last = 3;
        put_link(&n, RTM_NEWLINK, slave);
        ck_assert(apply(t, &n).changed);
        /* In all other modes, members have the bond's MAC. */
        ck_assert(!linktab_bond_may_use_mac(t, linktab_find(t, 2)));
        slave.mac_last = 2;
        slave.slave_kind = "bridge";
        put_link(&n, RTM_NEWLINK, slave);
        ck_assert(apply(t, &n).changed);
        ck_assert(!linktab_bond_may_use_mac(t, linktab_find(t, 2)));
        (void)linktab_free(t);
}

TEST(tracks_addresses_and_subnets)
{
        struct linktab *t = new_table();
        struct nl_builder n = {};
        struct ip a = literal_ip("192.0.2.5"), in = literal_ip("192.0.2.200"), out = literal_ip("192.0.3.1"),
                  six = literal_ip("fd00::5");
        struct ip six_in = literal_ip("fd00::ffff"), peer = literal_ip("10.0.0.9"),
                  own = literal_ip("10.0.0.1");

        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "eth0", .flags = UP });
        put_addr(&n, RTM_NEWADDR, 2, "192.0.2.5", "192.0.2.5", 24);
        put_addr(&n, RTM_NEWADDR, 2, nullptr, "fd00::5", 64);
        put_addr(&n, RTM_NEWADDR, 2, "10.0.0.1", "10.0.0.9", 32); /* a point-to-point address with a peer */
        put_addr(&n, RTM_NEWADDR, 99, "192.0.2.9", "192.0.2.9", 24);
        ck_assert(apply(t, &n).changed);
        ck_assert_uint_eq(linktab_find(t, 2)->n_addrs, 3);
        ck_assert(
                linktab_link_has_ip(linktab_find(t, 2), &a) && linktab_link_has_ip(linktab_find(t, 2), &six));
        ck_assert(linktab_link_has_ip(linktab_find(t, 2), &own) &&
                !linktab_link_has_ip(linktab_find(t, 2), &peer));
        ck_assert(linktab_link_subnet_contains(linktab_find(t, 2), &in) &&
                linktab_link_subnet_contains(linktab_find(t, 2), &six_in));
        ck_assert(linktab_link_subnet_contains(linktab_find(t, 2), &peer) &&
                !linktab_link_subnet_contains(linktab_find(t, 2), &out));
        put_addr(&n, RTM_NEWADDR, 2, "192.0.2.5", "192.0.2.5", 24);
        ck_assert(!apply(t, &n).changed);
        /* another prefix length makes it a different address */
        put_addr(&n, RTM_DELADDR, 2, "192.0.2.5", "192.0.2.5", 25);
        ck_assert(!apply(t, &n).changed);
        put_addr(&n, RTM_DELADDR, 2, "192.0.2.5", "192.0.2.5", 24);
        ck_assert(apply(t, &n).changed);
        ck_assert(!linktab_link_has_ip(linktab_find(t, 2), &a) &&
                !linktab_link_subnet_contains(linktab_find(t, 2), &in));
        ck_assert(linktab_link_has_ip(linktab_find(t, 2), &six));
        /* a rename keeps the addresses */
        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "eth9", .flags = UP });
        (void)apply(t, &n);
        ck_assert(linktab_link_has_ip(linktab_find(t, 2), &six));
        (void)linktab_free(t);
}

static void put_route(struct nl_builder *n, uint8_t type, uint32_t oif)
{
        struct rtmsg body = { .rtm_family = AF_INET, .rtm_dst_len = 24, .rtm_type = type };

        n->len = 0;
        begin(n, RTM_NEWROUTE, 0, &body, sizeof(body));
        number(n, RTA_TABLE, 255);
        number(n, RTA_OIF, oif);
        end(n);
}

TEST(route_gives_type_length_and_ifindex)
{
        struct nl_builder n = {};

        put_route(&n, RTN_LOCAL, 7);
        ck_assert_uint_eq(linktab_parse_route(n.b, n.len).type, RTN_LOCAL);
        ck_assert_uint_eq(linktab_parse_route(n.b, n.len).prefix_len, 24);
        ck_assert_uint_eq(linktab_parse_route(n.b, n.len).ifindex, 7);
        for (size_t i = 0; i < n.len; i++) { /* truncated at every length */
                uint8_t *exact = malloc(MAX(i, (size_t)1));

                ck_assert_ptr_nonnull(exact);
                memcpy(exact, n.b, i);
                ck_assert_uint_eq(linktab_parse_route(exact, i).type, RTN_UNSPEC);
                free(exact);
        }
        put_route(&n, RTN_UNICAST, 7);
        ck_assert_uint_eq(linktab_parse_route(n.b, n.len).type, RTN_UNICAST);
        n.len = 0;
        put_done(&n, NLMSG_ERROR, 0, -ENETUNREACH);
        ck_assert_uint_eq(linktab_parse_route(n.b, n.len).type, RTN_UNSPEC);
}

/* IPVS keeps thousands of addresses on an interface that cannot announce. Those addresses must not be
 * stored. */
TEST(addresses_are_stored_only_for_usable_links)
{
        struct linktab *t = new_table();
        struct nl_builder n = {};
        struct ip ip = literal_ip("192.0.2.5");

        put_link(
                &n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "kube-ipvs0", .flags = UP | IFF_NOARP });
        put_addr(&n, RTM_NEWADDR, 2, "192.0.2.5", "192.0.2.5", 32);
        (void)apply(t, &n);
        ck_assert(!linktab_link_has_ip(linktab_find(t, 2), &ip));
        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "kube-ipvs0", .flags = UP });
        ck_assert_msg(apply(t, &n).needs_dump, "it speaks now: its addresses have to be asked for");
        put_addr(&n, RTM_NEWADDR, 2, "192.0.2.5", "192.0.2.5", 32);
        (void)apply(t, &n);
        ck_assert(linktab_link_has_ip(linktab_find(t, 2), &ip));
        put_link(
                &n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "kube-ipvs0", .flags = UP | IFF_NOARP });
        ck_assert(!apply(t, &n).needs_dump);
        ck_assert(!linktab_link_has_ip(linktab_find(t, 2), &ip));
        (void)linktab_free(t);
}

TEST(addresses_are_bounded)
{
        struct linktab *t = new_table();
        struct nl_builder n = {};

        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "eth0", .flags = UP });
        (void)apply(t, &n);
        for (unsigned i = 0; i < LINKTAB_ADDRS_MAX + 50; i++) {
                char s[32];

                (void)snprintf(s, sizeof(s), "10.1.%u.%u", i / 250, i % 250 + 1);
                put_addr(&n, RTM_NEWADDR, 2, s, s, 32);
                (void)apply(t, &n);
        }
        ck_assert_uint_eq(linktab_find(t, 2)->n_addrs, LINKTAB_ADDRS_MAX);
        put_addr(&n, RTM_DELADDR, 2, "10.1.0.1", "10.1.0.1", 32);
        ck_assert_msg(apply(t, &n).needs_dump, "one that was left out fits now");
        (void)linktab_free(t);
}

TEST(sweep_removes_entries_missing_from_dump)
{
        struct linktab *t = new_table();
        struct nl_builder n = {};
        struct ip kept = literal_ip("192.0.2.5"), removed = literal_ip("192.0.2.6");

        for (int i = 2; i < 5; i++)
                put_link(&n, RTM_NEWLINK, (struct iface){ .index = i, .name = "ethX", .flags = UP });
        put_addr(&n, RTM_NEWADDR, 2, "192.0.2.5", "192.0.2.5", 24);
        put_addr(&n, RTM_NEWADDR, 2, "192.0.2.6", "192.0.2.6", 24);
        (void)apply(t, &n);
        linktab_mark(t);
        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "ethX", .flags = UP });
        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 4, .name = "eth4", .flags = UP });
        /* a notification during the dump */
        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 7, .name = "eth7", .flags = UP });
        put_addr(&n, RTM_NEWADDR, 2, "192.0.2.5", "192.0.2.5", 24);
        put_done(&n, NLMSG_DONE, NLM_F_MULTI, 0);
        ck_assert(apply(t, &n).dump_done);
        ck_assert(linktab_sweep(t));
        ck_assert_uint_eq(linktab_count(t), 3);
        ck_assert_ptr_null(linktab_find(t, 3));
        ck_assert(linktab_link_has_ip(linktab_find(t, 2), &kept) &&
                !linktab_link_has_ip(linktab_find(t, 2), &removed));
        ck_assert(!linktab_sweep(t));
        (void)linktab_free(t);
}

static const struct {
        const char *name;
        uint16_t type, flags;
        int code;
        struct linktab_result want;
} result_cases[] = {
        { "end of a dump", NLMSG_DONE, NLM_F_MULTI, 0, { .dump_done = true } },
        { "dump that failed at its end", NLMSG_DONE, NLM_F_MULTI, -EBUSY, { .error = -EBUSY } },
        { "disturbed dump", NLMSG_DONE, NLM_F_MULTI | NLM_F_DUMP_INTR, 0,
                { .dump_done = true, .needs_dump = true } },
        { "refusal", NLMSG_ERROR, 0, -EPERM, { .error = -EPERM } },
        { "acknowledgement", NLMSG_ERROR, 0, 0, {} },
        { "error that is none", NLMSG_ERROR, 0, 77, {} },
        { "overrun", NLMSG_OVERRUN, 0, 0, { .needs_dump = true } },
        { "other", RTM_NEWROUTE, 0, 0, {} },
};

TEST(reports_dump_end_and_errors, .rows = ARRAY_LEN(result_cases))
{
        struct linktab *t = new_table();
        struct linktab_result got, want = result_cases[_i].want;
        struct nl_builder n = {};

        put_done(&n, result_cases[_i].type, result_cases[_i].flags, result_cases[_i].code);
        got = apply(t, &n);
        ck_assert_msg(got.changed == want.changed && got.dump_done == want.dump_done &&
                        got.needs_dump == want.needs_dump && got.error == want.error,
                "%s", result_cases[_i].name);
        (void)linktab_free(t);
}

/* A bridge reports its members with the same message types but another family. Removing a member does not
 * delete the interface. */
TEST(bridge_messages_are_ignored)
{
        struct linktab *t = new_table();
        struct nl_builder n = {};

        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "eth0", .flags = UP });
        (void)apply(t, &n);
        put_link(&n, RTM_DELLINK, (struct iface){ .index = 2, .name = "eth0", .family = AF_BRIDGE });
        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 3, .name = "eth1", .family = AF_BRIDGE });
        ck_assert(!apply(t, &n).changed);
        ck_assert_uint_eq(linktab_count(t), 1);
        (void)linktab_free(t);
}

/* A wireless NIC reports a finished scan with the same message type, but without the other link
 * attributes. */
TEST(wireless_messages_are_ignored)
{
        struct ifinfomsg body = { .ifi_index = 2, .ifi_flags = UP, .ifi_type = ARPHRD_ETHER };
        struct linktab *t = new_table();
        struct nl_builder n = {};

        put_link(&n, RTM_NEWLINK, (struct iface){ .index = 2, .name = "wlan0", .flags = UP });
        (void)apply(t, &n);
        begin(&n, RTM_NEWLINK, 0, &body, sizeof(body));
        text(&n, IFLA_IFNAME, "wlan0");
        attr(&n, IFLA_WIRELESS, (const uint8_t[8]){ 8, 0, 0x19, 0x8b }, 8);
        end(&n);
        ck_assert(!apply(t, &n).changed);
        ck_assert(linktab_link_can_announce(linktab_find(t, 2)));
        (void)linktab_free(t);
}

static size_t put_typical_dump(struct nl_builder *n)
{
        put_link(n, RTM_NEWLINK,
                (struct iface){ .index = 2,
                        .name = "eth0",
                        .flags = UP,
                        .master = 7,
                        .kind = "veth",
                        .slave_kind = "vrf" });
        put_addr(n, RTM_NEWADDR, 2, "192.0.2.5", "192.0.2.5", 24);
        put_done(n, NLMSG_DONE, NLM_F_MULTI, 0);
        return n->len;
}

/* Tries every length, and every byte with several edge values. ASan checks that nothing is read past the
 * end. */
TEST(corrupt_messages_stay_in_bounds)
{
        static const uint8_t edge_values[] = { 0, 1, 3, 4, 15, 16, 0x7f, 0xff };
        struct nl_builder n = {};
        size_t len = put_typical_dump(&n);

        for (size_t i = 0; i <= len; i++) {
                for (size_t k = 0; k < ARRAY_LEN(edge_values); k++) {
                        struct linktab *t = new_table();
                        uint8_t *exact = malloc(len), *shorter = malloc(i ? i : 1);
                        struct linktab_result result;

                        ck_assert(exact && shorter);
                        memcpy(shorter, n.b, i);
                        linktab_apply(t, shorter, i, &result);
                        memcpy(exact, n.b, len);
                        if (i < len)
                                exact[i] = edge_values[k];
                        linktab_apply(t, exact, len, &result);
                        free(exact);
                        free(shorter);
                        (void)linktab_free(t);
                }
        }
}

static const struct {
        const char *name, *interface;
        bool accepted;
} name_cases[] = {
        { "longest", "abcdefghijklmno", true },
        { "too long", "abcdefghijklmnop", false },
        { "empty", "", false },
};

TEST(validates_name_length, .rows = ARRAY_LEN(name_cases))
{
        struct linktab *t = new_table();
        struct nl_builder n = {};

        put_link(
                &n, RTM_NEWLINK, (struct iface){ .index = 2, .name = name_cases[_i].interface, .flags = UP });
        ck_assert_msg(apply(t, &n).changed == name_cases[_i].accepted, "%s", name_cases[_i].name);
        if (name_cases[_i].accepted)
                ck_assert_str_eq(linktab_find(t, 2)->name, name_cases[_i].interface);
        (void)linktab_free(t);
}

TEST(table_grows_for_many_links)
{
        CLEANUP(linktab_freep) struct linktab *t = linktab_new();
        struct nl_builder n = {};

        for (int i = 1; i < 40; i++)
                put_link(&n, RTM_NEWLINK, (struct iface){ .index = i, .name = "eth0", .flags = UP });
        put_addr(&n, RTM_NEWADDR, 2, "192.0.2.5", "192.0.2.5", 24);
        ck_assert(apply(t, &n).changed);
        ck_assert_uint_eq(linktab_count(t), 39);
        ck_assert_uint_eq(linktab_find(t, 2)->n_addrs, 1);
}

UNIT_MAIN(.timeout_s = 60);
