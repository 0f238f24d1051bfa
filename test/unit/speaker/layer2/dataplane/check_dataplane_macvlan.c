/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the dataplane thread on a node that has a macvlan interface, mv0, on top of its NIC, a0. */
#include <stdio.h>

#include "test/lib/speaker/dataplane_fixture.h"
#include "test/lib/unit.h"

constexpr int A0 = 0x000a;
constexpr int MV0 = 0x7777;

#define SEGMENT_DROPS "metallb_layer2_dropped_total{protocol=\"arp\",reason=\"segment\"}"

static const struct {
        const char *vip, *sentinel, *client;
} family_cases[] = { { "192.0.2.10", "192.0.2.11", "192.0.2.77" }, { "fd00::10", "fd00::11", "fd00::77" } };

static int setup_lan(void)
{
        ck_assert(lan_new());
        lan_veth("a0", "b0", 0);
        lan_ip("link add mv0 link a0 address 02:00:00:00:77:77 type macvlan mode bridge");
        lan_ip("link set mv0 up");
        return lan_socket("b0", true);
}

/* Returns the socket of a Pod that has its own macvlan interface on a0. */
static int add_pod(void)
{
        lan_ip("link add pod0 link a0 type macvlan mode bridge");
        lan_ip("link set pod0 netns THERE");
        lan_ip_remote("link set pod0 address %02x:%02x:%02x:%02x:%02x:%02x up",
                dataplane_fixture_client_mac[0], dataplane_fixture_client_mac[1],
                dataplane_fixture_client_mac[2], dataplane_fixture_client_mac[3],
                dataplane_fixture_client_mac[4], dataplane_fixture_client_mac[5]);
        return lan_socket("pod0", true);
}

static bool both_open(struct dataplane_fixture *b, const void *)
{
        return b->n_links == 2 && b->links[0].arp == LINK_STATE_USABLE &&
                b->links[1].arp == LINK_STATE_USABLE;
}

/* The Pod's requests arrive on mv0 only, although a0 is the preferred interface. */
TEST(pod_on_macvlan_is_answered, .rows = ARRAY_LEN(family_cases))
{
        int b0 = setup_lan(), pod = add_pod();
        struct dataplane_fixture b;

        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, family_cases[0].vip, family_cases[1].vip);
        dataplane_fixture_until_announced(&b, b0, family_cases[_i].vip, 0x0a);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, pod, family_cases[_i].vip), MV0);
        dataplane_fixture_stop(&b);
}

/* The request arrives on both interfaces, so mv0 must drop its copy. */
TEST(request_on_both_interfaces_is_answered_once)
{
        struct dataplane_fixture b;
        int b0 = setup_lan();
        uint8_t mac[6];

        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        dataplane_fixture_until(&b, both_open, nullptr, "both interfaces have a socket");
        dataplane_fixture_until_announced(&b, b0, "192.0.2.10", 0x0a);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), A0);
        dataplane_fixture_until_counted(&b, SEGMENT_DROPS, 1); /* mv0 drops the request. */
        while (dataplane_fixture_answered(b0, "192.0.2.10", mac))
                ck_assert_uint_eq(mac[5], 0x0a);
        dataplane_fixture_stop(&b);
}

/* In passthru mode, mv0 has the MAC address of a0, like a VLAN interface, and receives all unicast frames. The
 * kernel also passes them to the packet sockets of a0. The VIP is not allowed on mv0. */
TEST(frame_for_upper_device_is_not_answered_on_parent, .rows = ARRAY_LEN(family_cases))
{
        static const uint8_t a0_mac[6] = { 2, 0, 0, 0, 0, 0x0a };
        const char *vip = family_cases[_i].vip, *sentinel = family_cases[_i].sentinel;
        struct dataplane_fixture b;
        int b0 = setup_lan();
        char responses[96];

        lan_ip("link del mv0");
        lan_ip("link add mv0 up link a0 type macvlan mode passthru");
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, "a0", vip, sentinel);
        dataplane_fixture_until_announced(&b, b0, vip, 0x0a);
        dataplane_fixture_request_unicast(b0, vip, family_cases[_i].client, a0_mac);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, sentinel), A0);
        (void)snprintf(responses, sizeof(responses), "metallb_layer2_responses_sent{ip=\"%s\"}", vip);
        ck_assert_int_eq((int)dataplane_fixture_metric(&b, responses), 0);
        dataplane_fixture_stop(&b);
}

UNIT_MAIN(.timeout_s = 60);
