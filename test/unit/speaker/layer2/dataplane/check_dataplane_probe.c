/* SPDX-License-Identifier: Apache-2.0 */
/* Tests probing by the dataplane thread on a real LAN: VIPs that are announced only if no other host has
 * them. */
#include <linux/filter.h>
#include <linux/if_packet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "speaker/layer2/net/arp.h"
#include "speaker/layer2/net/ndp.h"
#include "test/lib/clock.h"
#include "test/lib/speaker/dataplane_fixture.h"
#include "test/lib/unit.h"

constexpr int A0 = 0x000a;

#define PUBLISH_PROBE_FIRST(b, ...) \
        dataplane_fixture_publish_probe_first((b), nullptr, (const char *const[]){ __VA_ARGS__, nullptr })

static bool has_probe_results(struct dataplane_fixture *b, const void *arg)
{
        return b->n_unanswered + b->n_answered >= *(const unsigned *)arg;
}

static void until_probe_results(struct dataplane_fixture *b, unsigned n)
{
        dataplane_fixture_until(b, has_probe_results, &n, "the LAN was asked");
}

static const struct {
        const char *ips[2];
} family_cases[] = { { { "192.0.2.10", "192.0.2.11" } }, { { "2001:db8::10", "2001:db8::11" } } };

/* A VIP is neither announced nor answered before the probe result, and is both afterwards. */
TEST(announces_when_probes_go_unanswered, .rows = ARRAY_LEN(family_cases))
{
        const char *const *ips = family_cases[_i].ips;
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, nullptr);
        PUBLISH_PROBE_FIRST(&b, ips[0], ips[1]);
        until_probe_results(&b, 2);
        ck_assert_uint_eq(b.n_unanswered, 2);
        dataplane_fixture_until_announced(&b, b0, ips[0], 0x0a);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, ips[1]), A0);
        PUBLISH_PROBE_FIRST(&b, ips[1]); /* A VIP that stays in the set is not probed again. */
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, ips[1]), A0);
        ck_assert_uint_eq(b.n_unanswered, 2);
        dataplane_fixture_stop(&b);
}

/* Another host's kernel has the first address. */
TEST(blocks_when_another_host_answers, .rows = ARRAY_LEN(family_cases))
{
        const char *const *ips = family_cases[_i].ips;
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        if (_i == 0)
                lan_ip_remote("addr add %s/24 dev b0", ips[0]);
        else
                lan_ip_remote("addr add %s/64 dev b0 nodad", ips[0]);
        dataplane_fixture_start(&b, nullptr);
        PUBLISH_PROBE_FIRST(&b, ips[0], ips[1]);
        until_probe_results(&b, 2);
        ck_assert_uint_eq(b.n_unanswered, 1);
        ck_assert_uint_eq(b.n_answered, 1);
        ck_assert(eth_mac_is_unicast(b.probe_mac));
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, ips[1]), A0);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, ips[0], ips[1]), 0);
        ck_assert_uint_eq(b.n_conflicts, 0);
        /* A set without probe_first overrides the block. */
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, ips[0], ips[1]);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, ips[0]), A0);
        dataplane_fixture_stop(&b);
}

/* A foreign host that claims the VIP later is answered with an announcement, and produces no new probe
 * result. */
TEST(later_conflict_does_not_change_probe_result)
{
        uint8_t frame[128];
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        dataplane_fixture_start_with_memberlist(&b);
        PUBLISH_PROBE_FIRST(&b, "192.0.2.10");
        until_probe_results(&b, 1);
        (void)dataplane_fixture_build_request(frame, "192.0.2.10", "192.0.2.10");
        lan_send(b0, frame, ARP_FRAME_LEN);
        dataplane_fixture_until(&b, dataplane_fixture_has_conflict, nullptr, "a conflict is told");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), A0);
        ck_assert_uint_eq(b.n_unanswered, 1);
        ck_assert_uint_eq(b.n_answered, 0);
        dataplane_fixture_stop(&b);
}

/* Other hosts must see exactly three ARP probes, which change no ARP cache. */
TEST(sends_three_arp_probes)
{
        uint8_t frame[2048];
        struct arp_msg m;
        unsigned n = 0;
        struct dataplane_fixture b;
        size_t len;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, nullptr);
        PUBLISH_PROBE_FIRST(&b, "192.0.2.11");
        until_probe_results(&b, 1);
        while ((len = lan_receive(b0, frame)) > 0) {
                if (arp_parse(&m, frame, len) < 0 || m.tpa[3] != 11 || m.spa[3] == 11)
                        continue;
                ck_assert(eth_mac_is_broadcast(m.eth_dst) && m.op == ARP_REQUEST);
                ck_assert_uint_eq(m.sha[5], 0x0a);
                ck_assert_mem_eq(m.spa, "\0\0\0\0", 4);
                ck_assert_mem_eq(m.tha, "\0\0\0\0\0\0", 6);
                n++;
        }
        ck_assert_uint_eq(n, 3);
        dataplane_fixture_stop(&b);
}

static bool has_link(struct dataplane_fixture *b, const void *)
{
        return b->n_links > 0 && b->links[0].arp == LINK_STATE_USABLE;
}

/* Without an interface no probe can be sent, so the VIP is not taken. Once the interface exists, the probe is
 * sent and the other host answers. */
TEST(probing_waits_for_an_interface)
{
        struct dataplane_fixture b;
        int b0;

        lan_new();
        dataplane_fixture_start(&b, nullptr);
        PUBLISH_PROBE_FIRST(&b, "192.0.2.10");
        dataplane_fixture_step(&b);
        lan_veth("a0", "b0", 0);
        b0 = lan_socket("b0", true);
        lan_ip_remote("addr add 192.0.2.10/24 dev b0");
        dataplane_fixture_until(&b, has_link, nullptr, "a socket is open");
        until_probe_results(&b, 1);
        ck_assert_uint_eq(b.n_answered, 1);
        (void)b0;
        dataplane_fixture_stop(&b);
}

static bool has_no_socket(struct dataplane_fixture *b, const void *)
{
        return b->n_links > 0 && b->links[0].ndp == LINK_STATE_NO_SOCKET;
}

static bool republish_until_result(struct dataplane_fixture *b, const void *)
{
        PUBLISH_PROBE_FIRST(b, "192.0.2.10", "192.0.2.11", "2001:db8::10");
        return b->n_unanswered > 0;
}

/* With each new set, probes wait for sockets that are being opened. They must not wait for a socket that has
 * failed to open. */
TEST(failed_socket_does_not_delay_probes)
{
        struct rlimit was, none;
        struct dataplane_fixture b;

        (void)dataplane_fixture_start_answering(&b, "192.0.2.10");
        ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &was), 0);
        none = (struct rlimit){ (rlim_t)dup(0), was.rlim_max }; /* The lowest free descriptor. */
        ck_assert_int_eq(close((int)none.rlim_cur), 0);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &none), 0);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "2001:db8::10");
        dataplane_fixture_until(&b, has_no_socket, nullptr, "there is no socket for IPv6");
        dataplane_fixture_until(&b, republish_until_result, nullptr, "the LAN was asked");
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &was), 0);
        dataplane_fixture_stop(&b);
}

/* Some switches answer a probe with a probe of their own, which is no conflict. The other host may also be
 * about to use the address, so this node probes for longer if its own MAC address is the higher one. */
TEST(probe_of_another_host_does_not_block, .rows = 2)
{
        static const uint8_t low[6] = { 2, 0, 0, 0, 0, 1 };
        struct arp_msg m = { .op = ARP_REQUEST, .tpa = { 192, 0, 2, 10 } };
        uint8_t frame[ARP_FRAME_LEN], received[2048];
        struct dataplane_fixture b;
        unsigned n_probes = 0;
        int b0 = lan_new_with_link();

        memset(m.eth_dst, 0xff, 6);
        /* The client's MAC address is higher than the local address. */
        memcpy(m.eth_src, _i == 0 ? low : dataplane_fixture_client_mac, 6);
        memcpy(m.sha, m.eth_src, 6);
        arp_build(frame, &m);
        dataplane_fixture_start(&b, nullptr);
        PUBLISH_PROBE_FIRST(&b, "192.0.2.10");
        while (b.n_unanswered + b.n_answered == 0) {
                /* Keep probing until there is a result, however slow the machine is. */
                lan_send(b0, frame, sizeof(frame));
                dataplane_fixture_step(&b);
        }
        ck_assert_uint_eq(b.n_answered, 0);
        for (size_t len; (len = lan_receive(b0, received)) > 0;)
                n_probes += arp_parse(&m, received, len) == 0 && m.sha[5] == 0x0a && m.spa[0] == 0;
        if (_i == 0)
                ck_assert_uint_gt(n_probes, FAILOVER_CONFLICT_PROBES);
        else
                ck_assert_uint_eq(n_probes, FAILOVER_CONFLICT_PROBES);
        dataplane_fixture_stop(&b);
}

/* Closing in any phase of probing must leak nothing. */
TEST(closes_while_probing, .rows = 12)
{
        struct dataplane_fixture b;

        (void)lan_new_with_link();
        dataplane_fixture_start(&b, nullptr);
        PUBLISH_PROBE_FIRST(&b, "192.0.2.10", "192.0.2.11", "2001:db8::10");
        for (int i = 0; i < 20 * _i; i++)
                dataplane_fixture_step(&b);
        dataplane_fixture_stop(&b);
}

static bool two_members(struct dataplane_fixture *b, const void *)
{
        return b->n_members == 2;
}

static bool resumed(struct dataplane_fixture *b, const void *)
{
        return b->n_resumed > 0;
}

/* Builds a set with the VIP 192.0.2.10 and the candidates n1 and n2, in that order. */
static struct desired *set_with_two_candidates(void)
{
        const struct candidate_list_entry entries[] = { { .node = "n1" }, { .node = "n2" } };
        const struct ip vip = { IP_V4, { 192, 0, 2, 10 } };
        struct desired *d = desired_new(1);
        struct candidate_list *list;

        desired_add(d, &vip, nullptr, 0);
        list = candidate_list_get(nullptr, entries, ARRAY_LEN(entries));
        desired_set_candidates(d, &vip, list);
        desired_seal(d);
        return d;
}

/* The other candidate may have taken over while the machine was suspended. A clock that stops during suspend
 * would not reveal that. */
TEST(probes_after_suspend)
{
        const struct ip peer = { IP_V4, { 127, 0, 0, 2 } };
        struct memberlist_conf gossip = {
                .name = "n1", .bind = { IP_V4, { 127, 0, 0, 1 } }, .tuning = tuning_lan
        };
        const struct dataplane_conf conf = { .node = "n1", .gossip = &gossip };
        struct memberlist *other;
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        ck_assert_int_eq(log_set_level("error"), 0);
        lan_ip("link set lo up");
        dataplane_fixture_start(&b, &conf);
        gossip.name = "n2";
        gossip.bind = peer;
        ck_assert_int_eq(memberlist_new(&other, &b.loop, &gossip, nullptr), 0);
        dataplane_set_peers(b.dataplane, &peer, 1, 0);
        dataplane_publish(b.dataplane, set_with_two_candidates());
        dataplane_fixture_until(&b, two_members, nullptr, "the other member is known");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        ck_assert_uint_eq(b.n_resumed, 0);
        clock_simulate_suspend(60000);
        dataplane_fixture_until(&b, resumed, nullptr, "the LAN is asked before it goes on");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        memberlist_close(other, nullptr, nullptr);
        dataplane_fixture_stop(&b);
}

struct frame_counts { /* Frames about 192.0.2.10 that one interface has sent. */
        unsigned answers, announcements, probes;
        unsigned moved; /* Announcements that carry the interface's new MAC address. */
};

static void count_frames(int fd, struct frame_counts *s)
{
        uint8_t frame[2048];
        struct arp_msg m;
        size_t len;

        while ((len = lan_receive(fd, frame)) > 0) {
                if (arp_parse(&m, frame, len) < 0)
                        continue;
                s->moved += m.spa[3] == 10 && m.sha[5] == 0x66;
                if (m.sha[5] != 0x0a)
                        continue;
                s->probes += m.spa[3] == 0 && m.tpa[3] == 10;
                s->announcements += m.spa[3] == 10 && eth_mac_is_broadcast(m.eth_dst);
                s->answers += m.spa[3] == 10 && !eth_mac_is_broadcast(m.eth_dst);
        }
}

/* Without memberlist, the process stalls in the middle of its announcements, with requests queued. In case 0,
 * another host takes the address meanwhile. In case 1, no host does, but one of the two interfaces gets a new
 * MAC address. */
TEST(probes_and_drops_stale_requests_after_stall, .rows = 2)
{
        const char *alone[] = { "192.0.2.10", nullptr };
        struct frame_counts b0 = {}, b1 = b0;
        bool taken = _i == 0;
        struct dataplane_fixture b;
        int fd0, fd1;

        fd0 = lan_new_with_link();
        lan_veth("a1", "b1", 1);
        fd1 = lan_socket("b1", true);
        dataplane_fixture_start_inline(&b);
        dataplane_loop_set_desired(b.inline_loop, dataplane_fixture_desired(nullptr, alone));
        (void)dataplane_fixture_until_answered(&b, fd0, "192.0.2.10");
        (void)dataplane_fixture_until_answered(&b, fd1, "192.0.2.10");
        for (unsigned i = 0; i < 32; i++)
                dataplane_fixture_request(fd0, "192.0.2.10", "192.0.2.77");
        if (taken)
                lan_ip_remote("addr add 192.0.2.10/24 dev b0");
        else
                lan_ip("link set a1 address 02:00:00:00:55:66");
        (void)usleep(3100000);
        while (lan_receive(fd0, (uint8_t[2048]){}) + lan_receive(fd1, (uint8_t[2048]){}) > 0)
                continue;
        for (uint64_t end = uv_hrtime() + DATAPLANE_FIXTURE_TIMEOUT_MS * 1000000ull; uv_hrtime() < end;) {
                dataplane_fixture_step(&b);
                count_frames(fd0, &b0);
                count_frames(fd1, &b1);
                if (taken ? b0.probes >= 3 : b0.announcements >= 2 && b1.moved >= 2)
                        break;
        }
        ck_assert_uint_eq(b0.answers, 0);
        ck_assert(taken ? b0.announcements == 0 : b0.announcements >= 2);
        ck_assert_uint_eq(b1.announcements, 0);
        ck_assert(taken ? b0.probes >= 3 : b1.moved >= 2);
        dataplane_fixture_stop(&b);
}

TEST(probes_after_suspend_without_memberlist)
{
        struct dataplane_fixture b;
        int b0 = dataplane_fixture_start_answering(&b, "192.0.2.10");

        clock_simulate_suspend(60000);
        dataplane_fixture_until(&b, resumed, nullptr, "the LAN is asked before it goes on");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        dataplane_fixture_stop(&b);
}

/* With a longer gap than that of --conflict-probe=quick, every VIP gets all its probes. */
TEST(full_probing_is_not_shortened_for_many_vips)
{
        enum { N = 400 };
        const struct dataplane_conf conf = {
                .node = "n1", .probes = 3, .probe_gap_ms = FAILOVER_PROBE_GAP_MS + 1
        };
        const char *list[N + 1] = {};
        char texts[N][IP_TEXT_MAX];
        struct tpacket_stats stats;
        socklen_t len = sizeof(stats);
        /* This filter accepts ARP frames without a sender address. */
        struct sock_filter code[] = { BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 12),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_TYPE_ARP, 0, 3),
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 28), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 0, 1),
                BPF_STMT(BPF_RET | BPF_K, 64), BPF_STMT(BPF_RET | BPF_K, 0) };
        const struct sock_fprog probes_only = { ARRAY_LEN(code), code };
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        ck_assert_int_eq(setsockopt(b0, SOL_SOCKET, SO_ATTACH_FILTER, &probes_only, sizeof(probes_only)), 0);
        for (unsigned i = 0; i < N; i++) {
                (void)snprintf(texts[i], sizeof(texts[i]), "10.0.%u.%u", i / 200, 1 + i % 200);
                list[i] = texts[i];
        }
        dataplane_fixture_start(&b, &conf);
        dataplane_fixture_publish_probe_first(&b, nullptr, list);
        until_probe_results(&b, N);
        /* The count includes the frames that did not fit into the socket's buffer. */
        ck_assert_int_eq(getsockopt(b0, SOL_PACKET, PACKET_STATISTICS, &stats, &len), 0);
        ck_assert_uint_ge(stats.tp_packets, 3 * N);
        dataplane_fixture_stop(&b);
}

UNIT_MAIN(.timeout_s = 60);
