/* SPDX-License-Identifier: Apache-2.0 */
/* Tests on a real LAN how the dataplane learns about other Nodes: their speaker Pods, and the MAC addresses of those
 * without a speaker. The remote namespace plays such a Node. */
#include <stdio.h>
#include <stdlib.h>

#include "speaker/layer2/dataplane/loop.h"
#include "speaker/layer2/dataplane/thread_internal.h"
#include "speaker/layer2/net/arp.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/dataplane_fixture.h"
#include "test/lib/unit.h"

#define VIP "192.0.2.10"

static const uint8_t remote_mac[6] = { 2, 0, 0, 0, 0, 0x0b };

static const struct {
        const char *name;
        const char *node_ip, *remote_command, *local_command;
        bool is_node;
} cases[] = {
        { "a Node on the LAN", "192.0.2.2", nullptr, nullptr, true },
        { "a Node whose address is on another interface", "198.51.100.2", "addr add 198.51.100.2/32 dev lo",
                nullptr, true },
        { "a Node with only an IPv6 address", "2001:db8::2", "addr add 2001:db8::2/64 dev b0 nodad", nullptr,
                true },
        { "a Node that only the kernel knows", "198.51.100.2", nullptr,
                "neigh add 198.51.100.2 lladdr 02:00:00:00:00:0b dev a0", true },
        { "a Node that is the gateway", "192.0.2.2", nullptr, "route add default via 192.0.2.2", true },
        { "a gateway that answers for a Node", "198.51.100.2", "addr add 198.51.100.2/32 dev lo",
                "route add default via 192.0.2.2", false },
        { "a host that answers for every address", "198.51.100.2", "route add local 198.51.100.0/24 dev lo",
                nullptr, false },
        { "a Node whose own address is the VIP", VIP, "addr add " VIP "/32 dev lo", nullptr, false },
        { "a foreign host", "192.0.2.3", nullptr, nullptr, false },
};

static void run_for(struct dataplane_fixture *b, uint64_t ms)
{
        for (const uint64_t until = uv_now(&b->loop) + ms; uv_now(&b->loop) < until;)
                dataplane_fixture_step(b);
}

static bool is_node(struct dataplane_fixture *b, const void *)
{
        return checks_find_node(&b->inline_loop->checks, 0, remote_mac) != nullptr;
}

static bool was_claimed(struct dataplane_fixture *b, const void *)
{
        return b->inline_loop->vips.v[0].claim_ifindex != 0;
}

static bool sweep_timer_is_stopped(struct dataplane_fixture *b, const void *)
{
        return !uv_is_active((uv_handle_t *)&b->inline_loop->checks.sweep_timer);
}

static void claim_vip(int fd)
{
        struct arp_msg m = { .eth_dst = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff },
                .op = ARP_REPLY,
                .spa = { 192, 0, 2, 10 },
                .tpa = { 192, 0, 2, 10 } };
        uint8_t frame[ARP_FRAME_LEN];

        memcpy(m.eth_src, remote_mac, 6);
        memcpy(m.sha, remote_mac, 6);
        arp_build(frame, &m);
        lan_send(fd, frame, sizeof(frame));
}

static int start(struct dataplane_fixture *b, const char *node_ip)
{
        const struct node_macs_address nodes[] = { { literal_ip(node_ip), "n4", false },
                { literal_ip("198.51.100.1"), "n2", true } };
        int b0 = lan_new_with_link();

        lan_ip("addr add 192.0.2.1/24 dev a0");
        lan_ip_remote("addr add 192.0.2.2/24 dev b0");
        lan_ip_remote("link set lo up");
        dataplane_fixture_start_inline(b);
        dataplane_loop_set_nodes(b->inline_loop, node_macs_table_new(nodes, ARRAY_LEN(nodes)));
        dataplane_loop_set_desired(
                b->inline_loop, dataplane_fixture_desired(nullptr, (const char *const[]){ VIP, nullptr }));
        (void)dataplane_fixture_until_answered(b, b0, VIP);
        return b0;
}

TEST(only_a_node_is_recognized, .rows = ARRAY_LEN(cases))
{
        struct dataplane_fixture b;
        int b0 = start(&b, cases[_i].node_ip);

        if (cases[_i].remote_command)
                lan_ip_remote("%s", cases[_i].remote_command);
        if (cases[_i].local_command)
                lan_ip("%s", cases[_i].local_command);
        ck_assert(!is_node(&b, nullptr)); /* No interface has heard a claim. */
        claim_vip(b0);
        dataplane_fixture_until(&b, was_claimed, nullptr, "the claim arrives");
        for (int i = 0; i < 2; i++) { /* The second lookup may have to resolve the gateway. */
                (void)is_node(&b, nullptr);
                run_for(&b, 100);
        }
        if (cases[_i].is_node)
                dataplane_fixture_until(&b, is_node, nullptr, cases[_i].name);
        ck_assert_pstr_eq(
                checks_find_node(&b.inline_loop->checks, 0, remote_mac), cases[_i].is_node ? "n4" : nullptr);
        ck_assert_int_eq(checks_may_be_node(&b.inline_loop->checks, 0, remote_mac), cases[_i].is_node);
        /* After a second, the lookup of an unknown MAC address starts another sweep. */
        dataplane_fixture_until(&b, sweep_timer_is_stopped, nullptr, "the timer stops after the sweep");
        dataplane_fixture_stop(&b);
}

/* The claims come from a Node in case 0, and from a foreign host in case 1. */
TEST(claims_of_a_node_are_no_conflicts, .rows = 2)
{
        const struct node_macs_address node = { literal_ip(_i == 0 ? "192.0.2.2" : "192.0.2.3"), "n4",
                false };
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        lan_ip_remote("addr add 192.0.2.2/24 dev b0");
        dataplane_fixture_start_with_memberlist(&b);
        dataplane_set_nodes(b.dataplane, &node, 1);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, VIP);
        (void)dataplane_fixture_until_answered(&b, b0, VIP);
        for (int i = 0; i < 2; i++) {
                claim_vip(b0);
                (void)dataplane_fixture_until_answered(&b, b0, VIP);
                run_for(&b, 300);
        }
        ck_assert_int_eq(
                dataplane_fixture_metric(&b, "metallb_layer2_conflicts_total{ip=\"" VIP "\"}") > 0, _i);
        dataplane_fixture_stop(&b);
}

static bool pods_were_taken(struct dataplane_fixture *b, const void *)
{
        size_t n;

        uv_mutex_lock(&b->dataplane->lock);
        n = b->dataplane->pods.n;
        uv_mutex_unlock(&b->dataplane->lock);
        return n == 0 && b->read_pod[0] != '\0';
}

TEST(pod_requests_and_results_cross_the_thread_boundary)
{
        struct dataplane_fixture b;
        char node[16];

        (void)lan_new_with_link();
        dataplane_fixture_start(&b, nullptr);
        for (unsigned i = 1; i <= QUEUED_PODS_MAX + 1; i++) {
                (void)snprintf(node, sizeof(node), "n%u", i);
                events_emit(&b.dataplane->loop->events,
                        (struct dataplane_event){ DATAPLANE_READ_POD, .node = node });
                dataplane_report_pod(b.dataplane, node, &(struct failover_pod){ .ended = true });
        }
        dataplane_fixture_until(&b, pods_were_taken, nullptr, "both queues are empty");
        ck_assert_str_eq(b.read_pod, "n256");
        dataplane_fixture_stop(&b);
}

/* The VIP is allowed only on an interface that does not exist. In case 1 it is only probed. */
TEST(node_is_not_unfit_for_a_vip_that_it_only_probes, .rows = 2)
{
        struct desired *d = dataplane_fixture_desired("absent0", (const char *const[]){ VIP, nullptr });
        CLEANUP(freep) struct dataplane_node_status *status = nullptr;
        struct dataplane_fixture b;

        (void)lan_new_with_link();
        dataplane_fixture_start_inline(&b);
        d->vips[0].probe_only = _i == 1;
        dataplane_loop_set_desired(b.inline_loop, d);
        run_for(&b, 2 * FAILOVER_TIME_MS);
        status = dataplane_loop_get_node_status(b.inline_loop);
        ck_assert_uint_eq(status->n_unfit, _i == 0);
        dataplane_fixture_stop(&b);
}

UNIT_MAIN(.timeout_s = 60);
