/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how interface changes over time affect the link state for the VIP 192.0.2.10. */
#include <stdio.h>
#include <string.h>

#include "common/base/fnv.h"
#include "speaker/layer2/view/link_health.h"
#include "test/lib/unit.h"

constexpr int DEBOUNCE = LINK_HEALTH_DEBOUNCE_MS;
constexpr int RETAIN = LINK_HEALTH_RETAIN_MS;

static const struct {
        const char *name;
        const char *only; /* The only allowed interface; nullptr allows all interfaces. */
        struct {
                uint64_t at_ms;
                /* All interfaces, each as NAME=STATE. The suffix "/net" puts the interface on the VIP's
                 * subnet, "/vrf" puts it in a VRF, and "/was-OLD" gives its previous name. nullptr means that
                 * only time passes. */
                const char *links;
                const char *want;
        } steps[9];
} cases[] = {
        { "a cable is pulled and plugged", nullptr,
                { { 0, "eth0=heard", "heard" }, { 10, "eth0=carrier", "unknown" },
                        { DEBOUNCE + 9, nullptr, "unknown" }, { DEBOUNCE + 10, nullptr, "carrier" },
                        { 9000, "eth0=heard", "heard" } } },
        { "a flap, again and again", nullptr,
                { { 0, "eth0=heard", "heard" }, { 10, "eth0=carrier", "unknown" },
                        { 2000, "eth0=heard", "heard" }, { 2010, "eth0=carrier", "unknown" },
                        { DEBOUNCE + 10, nullptr, "unknown" }, { DEBOUNCE + 2010, nullptr, "carrier" } } },
        { "other news do not begin the wait anew", nullptr,
                { { 0, "eth0=carrier", "unknown" }, { 2000, "eth0=carrier eth1=carrier", "unknown" },
                        { DEBOUNCE - 1, nullptr, "unknown" }, { DEBOUNCE + 2000, nullptr, "carrier" } } },
        { "the socket is on its way, then refused, then there", "eth0",
                { { 0, "eth0=unknown", "unknown" }, { 90000, "eth0=unknown eth1=heard", "unknown" },
                        { 90010, "eth0=socket", "unknown" }, { 90010 + DEBOUNCE, nullptr, "socket" },
                        { 99000, "eth0=heard", "heard" } } },
        { "one that never was is missing at once, one that goes a little later", "eth7",
                { { 0, "eth0=heard", "link" }, { 10, "eth7=heard", "heard" }, { 20, "eth0=heard", "unknown" },
                        { 20 + DEBOUNCE, nullptr, "link" } } },
        { "a network of containers is no substitute", nullptr,
                { { 0, "eth0=heard/net br-1=heard", "heard" },
                        { 10, "eth0=carrier/net br-1=heard", "unknown" },
                        /* The operating system has removed the interface's address. */
                        { 2000, "eth0=carrier br-1=heard", "unknown" }, { DEBOUNCE + 10, nullptr, "carrier" },
                        { 9000, "br-1=heard", "unknown" }, { 9000 + DEBOUNCE, nullptr, "link" },
                        { 20000, "lan0=heard/net br-1=heard", "heard" } } },
        { "one that is gone for good, whatever else comes and goes", nullptr,
                { { 0, "eth0=heard/net br-1=heard", "heard" }, { 10, "br-1=heard", "unknown" },
                        { 200000, "br-1=heard br-2=heard", "link" }, { 9 + RETAIN, nullptr, "link" },
                        { 10 + RETAIN, nullptr, "heard" }, { 20 + RETAIN, "br-1=heard", "heard" } } },
        { "one that lost its carrier for good is there", nullptr,
                { { 0, "eth0=heard/net br-1=heard", "heard" }, { 10, "eth0=carrier br-1=heard", "unknown" },
                        { 20 + RETAIN, nullptr, "carrier" },
                        { 30 + RETAIN, "eth0=carrier br-1=heard", "carrier" } } },
        { "one that has a new name took its subnet along, and may lose it", nullptr,
                { { 0, "eth0=heard/net br-1=heard", "heard" },
                        { 10, "lan0=heard/net/was-eth0 br-1=heard", "heard" },
                        { 20, "lan0=heard/was-eth0 br-1=heard", "heard" },
                        { 20 + DEBOUNCE, nullptr, "heard" } } },
        { "one that is named has another name", "eth0",
                { { 0, "eth0=heard/net", "heard" }, { 10, "lan0=heard/net/was-eth0", "unknown" },
                        { 10 + DEBOUNCE, nullptr, "link" } } },
        { "nobody is on its subnet: any will do", nullptr, { { 0, "eth0=carrier eth1=heard", "heard" } } },
        { "a tunnel of the Pod network is no substitute", nullptr,
                { { 0, "eth0=carrier vxlan.calico=heard", "unknown" }, { DEBOUNCE, nullptr, "carrier" } } },
        { "a tunnel that is named", "vxlan.calico", { { 0, "eth0=carrier vxlan.calico=heard", "heard" } } },
        { "a VRF is not used unless it is named", nullptr, { { 0, "red0=heard/net/vrf", "link" } } },
        { "a VRF that is named", "red0", { { 0, "red0=heard/net/vrf", "heard" } } },
};

static const struct ip vip = { IP_V4, { 192, 0, 2, 10 } };
static const struct ip_prefix net = { { IP_V4, { 192, 0, 2, 0 } }, 24 };

static enum link_state parse_state(const char *word)
{
        static const char *const names[] = { "link", "carrier", "socket", "unknown", "heard" };
        int v = LINK_STATE_USABLE;

        while (v > 0 && strncmp(word, names[v], strlen(names[v])) != 0)
                v--;
        return (enum link_state)v;
}

static size_t parse_links(const char *spec, struct link_state_iface links[static 2])
{
        size_t n = 0;

        for (const char *p = spec; *p; n++) {
                int len = (int)strcspn(p, " "), name = (int)strcspn(p, "=");
                const char *was;
                char word[32];

                (void)snprintf(word, sizeof(word), "%.*s", len, p);
                was = strstr(word, "/was-");
                links[n] = (struct link_state_iface){ .arp = parse_state(word + name + 1),
                        .in_vrf = strstr(word, "/vrf") != nullptr,
                        .subnets = &net,
                        .n_subnets = strstr(word, "/net") != nullptr };
                (void)snprintf(links[n].name, sizeof(links[n].name), "%.*s", name, word);
                links[n].index = (unsigned)fnv_text(FNV_BASIS, was ? was + strlen("/was-") : links[n].name);
                p += len + (p[len] == ' ');
        }
        return n;
}

TEST(state_follows_interface_changes, .rows = ARRAY_LEN(cases))
{
        const char *const *only = &cases[_i].only;
        struct link_health t = {};

        ck_assert_int_eq(link_health_state(&t, &vip, only, *only != nullptr), LINK_STATE_USABLE);
        ck_assert_uint_eq(link_health_deadline(&t), UINT64_MAX);
        for (size_t i = 0; cases[_i].steps[i].want; i++) {
                const char *spec = cases[_i].steps[i].links;
                uint64_t now = cases[_i].steps[i].at_ms;
                struct link_state_iface links[2];
                enum link_state got;

                if (spec)
                        link_health_set(&t, links, parse_links(spec, links), now);
                else
                        (void)link_health_tick(&t, now);
                got = link_health_state(&t, &vip, only, *only != nullptr);
                ck_assert_msg(got == parse_state(cases[_i].steps[i].want), "%s: step %zu: %d", cases[_i].name,
                        i, got);
                ck_assert_uint_gt(link_health_deadline(&t), now);
        }
        link_health_fini(&t);
}

/* Container interfaces come and go for years, so the list of removed interfaces must not grow without
 * limit. */
TEST(removed_interfaces_are_bounded)
{
        struct link_state_iface l = { .arp = LINK_STATE_USABLE };
        struct link_health t = {};

        for (unsigned i = 0; i < 1000; i++) {
                (void)snprintf(l.name, sizeof(l.name), "br-%u", i);
                link_health_set(&t, &l, 1, i);
        }
        ck_assert_uint_lt(t.n, 50);
        link_health_fini(&t);
}

/* After netlink messages were lost, a deleted interface and its replacement are both listed under the same
 * name until the next dump completes. Without a carrier, each of them inherits the previous subnets. */
TEST(two_interfaces_may_have_the_same_name)
{
        const struct ip_prefix subnet = { { IP_V4, { 192, 0, 2 } }, 24 };
        const struct ip ip = { IP_V4, { 192, 0, 2, 10 } };
        const struct link_state_iface before = {
                .name = "eth0", .index = 2, .arp = LINK_STATE_USABLE, .subnets = &subnet, .n_subnets = 1
        };
        const struct link_state_iface after[] = {
                { .name = "eth0", .index = 2, .arp = LINK_STATE_NO_CARRIER },
                { .name = "eth0", .index = 3, .arp = LINK_STATE_NO_CARRIER },
                { .name = "br0", .index = 4, .arp = LINK_STATE_USABLE },
        };
        struct link_health health = {};

        link_health_set(&health, &before, 1, 0);
        link_health_set(&health, after, ARRAY_LEN(after), 10);
        ck_assert(link_health_tick(&health, 10 + DEBOUNCE));
        ck_assert_int_eq(link_health_state(&health, &ip, nullptr, 0), LINK_STATE_NO_CARRIER);
        link_health_fini(&health);
}

static const struct {
        enum link_state states[4]; /* The ARP and NDP states of the first interface, then of the second. */
        bool no_sockets;
} socket_cases[] = {
        { { LINK_STATE_UNKNOWN, LINK_STATE_UNKNOWN, LINK_STATE_UNKNOWN, LINK_STATE_UNKNOWN }, false },
        { { LINK_STATE_NO_SOCKET, LINK_STATE_UNKNOWN, LINK_STATE_UNKNOWN, LINK_STATE_UNKNOWN }, true },
        { { LINK_STATE_NO_CARRIER, LINK_STATE_NO_CARRIER, LINK_STATE_UNKNOWN, LINK_STATE_NO_SOCKET }, true },
        { { LINK_STATE_NO_SOCKET, LINK_STATE_UNKNOWN, LINK_STATE_UNKNOWN, LINK_STATE_USABLE }, false },
        { { LINK_STATE_NO_CARRIER, LINK_STATE_NO_CARRIER, LINK_STATE_UNKNOWN, LINK_STATE_UNKNOWN }, false },
};

TEST(detects_that_no_socket_can_be_opened, .rows = ARRAY_LEN(socket_cases))
{
        const enum link_state *v = socket_cases[_i].states;
        const struct link_state_iface links[2] = { { .arp = v[0], .ndp = v[1] },
                { .arp = v[2], .ndp = v[3] } };

        ck_assert_int_eq(link_health_no_sockets(links, 2), socket_cases[_i].no_sockets);
}

UNIT_MAIN();
