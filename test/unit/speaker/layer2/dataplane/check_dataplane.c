/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the dataplane thread on a real LAN with IPv4: which requests get a reply and which do not. */
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "speaker/layer2/net/arp.h"
#include "speaker/layer2/view/link_health.h"
#include "test/lib/files.h"
#include "test/lib/speaker/dataplane_fixture.h"
#include "test/lib/unit.h"

constexpr int A0 = 0x000a; /* The last two bytes of the MAC addresses of a0 and a1. */
constexpr int A1 = 0x010a;

TEST(replies_only_for_owned_vips, .timeout_s = 60)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.11");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), A0);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.11"), A0);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "192.0.2.12", "192.0.2.10"), 0);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "192.0.2.11", "192.0.2.10"), 1);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.12");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.12");
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "192.0.2.11", "192.0.2.10"), 0);
        dataplane_fixture_stop(&b);
}

/* Frames that must get no reply. Each is sent before a valid request. Frame offsets: Ethernet header 0-13,
 * ARP from 14, operation 20, sender MAC 22, sender IP 28, target MAC 32, target IP 38. */
static const struct {
        const char *name;
        size_t at, n;
        uint8_t bytes[10];
        size_t len; /* Number of bytes to send; 0 sends the whole frame. */
        const char *counter; /* The expected drop reason; nullptr if the kernel filter drops the frame. */
} ignored_cases[] = {
        { "unicast to another host", 0, 6, { 2, 9, 9, 9, 9, 9 }, 0, nullptr },
        { "hardware type 6", 14, 2, { 0, 6 }, 0, "malformed" },
        { "hardware length 5", 18, 1, { 5 }, 0, "malformed" },
        { "operation 8", 20, 2, { 0, 8 }, 0, nullptr },
        { "sender MAC is broadcast", 22, 6, { 255, 255, 255, 255, 255, 255 }, 0, "sender" },
        { "sender MAC is zero", 22, 6, {}, 0, "sender" },
        { "sender MAC is our own", 22, 6, { 2, 0, 0, 0, 0, 0x0a }, 0, "sender" },
        { "sender claims the address itself", 28, 4, { 192, 0, 2, 10 }, 0, "conflict" },
        { "sender claims another of ours", 28, 4, { 192, 0, 2, 11 }, 0, "conflict" },
        { "sender is multicast", 28, 4, { 224, 0, 0, 1 }, 0, "malformed" },
        { "target is not ours", 38, 4, { 192, 0, 2, 99 }, 0, nullptr },
        { "target is broadcast", 38, 4, { 255, 255, 255, 255 }, 0, nullptr },
        { "target is 0.0.0.0", 38, 4, {}, 0, nullptr },
        { "cut in the middle", 0, 0, {}, 41, nullptr },
};

static bool counted(struct dataplane_fixture *b, const void *arg)
{
        char series[128];

        (void)snprintf(series, sizeof(series), "metallb_layer2_dropped_total{protocol=\"arp\",reason=\"%s\"}",
                (const char *)arg);
        return dataplane_fixture_metric(b, series) == 1;
}

TEST(ignores_invalid_and_unrelated_frames, .rows = ARRAY_LEN(ignored_cases), .timeout_s = 60)
{
        uint8_t frame[128];
        struct dataplane_fixture b;
        char reason[32];
        int b0 = lan_new_with_link();

        dataplane_fixture_start_with_memberlist(&b);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.11", "192.0.2.12");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.12");
        while (lan_receive(b0, (uint8_t[2048]){}) > 0)
                continue;
        (void)dataplane_fixture_build_request(frame, "192.0.2.10", "192.0.2.77");
        memcpy(frame + ignored_cases[_i].at, ignored_cases[_i].bytes, ignored_cases[_i].n);
        lan_send(b0, frame, ignored_cases[_i].len ? ignored_cases[_i].len : ARP_FRAME_LEN);
        dataplane_fixture_request(b0, "192.0.2.12", "192.0.2.77");
        for (unsigned i = 0;; i++) {
                uint8_t got[2048];
                size_t len = lan_receive(b0, got);
                struct arp_msg m;

                ck_assert_uint_lt(i, 40000);
                if (len == 0) {
                        dataplane_fixture_step(&b);
                        continue;
                }
                if (arp_parse(&m, got, len) < 0 || eth_mac_is_broadcast(m.eth_dst))
                        continue;
                ck_assert_msg(m.spa[3] == 12, "%s: was answered", ignored_cases[_i].name);
                break;
        }
        if (ignored_cases[_i].counter) {
                (void)snprintf(reason, sizeof(reason), "%s", ignored_cases[_i].counter);
                dataplane_fixture_until(&b, counted, reason, ignored_cases[_i].name);
        }
        dataplane_fixture_stop(&b);
}

TEST(reports_conflict, .rows = 2, .timeout_s = 60)
{
        uint8_t frame[128];
        struct dataplane_fixture b;
        struct ip want;
        int b0 = lan_new_with_link();

        dataplane_fixture_start_with_memberlist(&b);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.11");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        for (unsigned i = 0; i < 5; i++) {
                (void)dataplane_fixture_build_request(frame, "192.0.2.10", "192.0.2.10");
                frame[21] = _i == 0 ? ARP_REQUEST : ARP_REPLY;
                lan_send(b0, frame, ARP_FRAME_LEN);
        }
        dataplane_fixture_until(&b, dataplane_fixture_has_conflict, nullptr, "a conflict is told");
        ck_assert_int_eq(ip_parse(&want, "192.0.2.10"), 0);
        ck_assert(ip_equal(&b.conflict.ip, &want));
        ck_assert_mem_eq(b.conflict.mac, dataplane_fixture_client_mac, 6);
        ck_assert_str_eq(b.conflict.link, "a0");
        /* This reply proves that all five frames have been processed. */
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.11");
        ck_assert_uint_eq(b.n_conflicts, 1);
        ck_assert_double_eq(
                dataplane_fixture_metric(&b, "metallb_layer2_conflicts_total{ip=\"192.0.2.10\"}"), 5);
        ck_assert_double_eq(
                dataplane_fixture_metric(&b, "metallb_layer2_conflicts_total{ip=\"192.0.2.11\"}"), 0);
        dataplane_fixture_stop(&b);
}

/* A host that probes before using the address must get a reply (RFC 5227). So must a host that checks
 * reachability with a unicast request. */
TEST(replies_to_probes_and_unicast_requests, .rows = 2, .timeout_s = 60)
{
        static const uint8_t a0[6] = { 2, 0, 0, 0, 0, 0x0a };
        struct dataplane_fixture b;
        uint8_t mac[6];
        int b0 = dataplane_fixture_start_answering(&b, "192.0.2.10");

        while (dataplane_fixture_answered(b0, "192.0.2.10", mac))
                continue;
        if (_i == 0)
                dataplane_fixture_request(b0, "192.0.2.10", nullptr);
        else
                dataplane_fixture_request_unicast(b0, "192.0.2.10", "192.0.2.77", a0);
        for (unsigned i = 0; !dataplane_fixture_answered(b0, "192.0.2.10", mac); i++) {
                ck_assert_uint_lt(i, 20000);
                dataplane_fixture_step(&b);
        }
        ck_assert_mem_eq(mac, a0, 6);
        ck_assert_uint_eq(b.n_conflicts, 0);
        dataplane_fixture_stop(&b);
}

TEST(announces_at_once, .timeout_s = 60)
{
        struct dataplane_fixture b;
        uint8_t frame[2048];
        struct arp_msg m;
        unsigned seen = 0;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        for (unsigned i = 0; seen < 2; i++) { /* Expect both an ARP request and an ARP reply. */
                size_t len = lan_receive(b0, frame);

                ck_assert_uint_lt(i, 40000);
                if (len == 0)
                        dataplane_fixture_step(&b);
                else if (arp_parse(&m, frame, len) == 0) {
                        ck_assert_uint_eq(len, ARP_FRAME_LEN);
                        ck_assert_int_eq(m.op, seen == 0 ? ARP_REQUEST : ARP_REPLY);
                        ck_assert_mem_eq(m.spa, m.tpa, 4);
                        seen++;
                }
        }
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.11");
        dataplane_fixture_until_announced(&b, b0, "192.0.2.11", A0);
        dataplane_fixture_stop(&b);
}

/* If a VLAN has no local interface, the kernel strips the tag and delivers the frame on the parent interface,
 * where the frame must get no reply. A priority tag (VLAN 0) does not denote a VLAN. */
TEST(ignores_vlan_tagged_but_not_priority_tagged_requests, .rows = 2, .timeout_s = 60)
{
        uint8_t frame[160], tagged[160], got[2048];
        struct dataplane_fixture b;
        size_t len;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.11");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.11");
        while (lan_receive(b0, got) > 0)
                continue;
        len = dataplane_fixture_build_request(frame, "192.0.2.10", "192.0.2.77");
        memcpy(tagged, frame, 12);
        memcpy(tagged + 12, _i == 0 ? "\x81\x00\x00\x0a" : "\x81\x00\xa0\x00", 4);
        memcpy(tagged + 16, frame + 12, len - 12);
        lan_send(b0, tagged, len + 4);
        dataplane_fixture_request(b0, "192.0.2.11", "192.0.2.77");
        for (unsigned i = 0;; i++) {
                struct arp_msg m;

                ck_assert_uint_lt(i, 40000);
                len = lan_receive(b0, got);
                if (len == 0)
                        dataplane_fixture_step(&b);
                if (len == 0 || arp_parse(&m, got, len) < 0 ||
                        !eth_mac_equal(m.eth_dst, dataplane_fixture_client_mac))
                        continue;
                ck_assert_int_eq(m.spa[3], _i == 0 ? 11 : 10);
                break;
        }
        dataplane_fixture_stop(&b);
}

TEST(replies_only_on_allowed_interfaces, .timeout_s = 60)
{
        struct dataplane_fixture b;
        int b0, b1;

        b0 = lan_new_with_link();
        lan_veth("a1", "b1", 1);
        b1 = lan_socket("b1", true);
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, "a1", "192.0.2.10", "192.0.2.11");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b1, "192.0.2.10"), A1);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b1, "192.0.2.11", "192.0.2.10"), 1);
        ck_assert_uint_eq(b.n_links, 2);
        /* An interface on which no VIP is allowed has no socket. */
        ck_assert_int_eq(b.links[0].arp, LINK_STATE_UNKNOWN);
        ck_assert_int_eq(b.links[1].arp, LINK_STATE_USABLE);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.11", "192.0.2.12");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.12"), A0);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "192.0.2.10", "192.0.2.12"), 0);
        /* The VIP is announced on the newly allowed interface. */
        dataplane_fixture_until_announced(&b, b0, "192.0.2.11", A0);
        /* a0 has an open socket for one VIP, but must not reply for the other VIP. */
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.11@a1", "192.0.2.13");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.13"), A0);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "192.0.2.11", "192.0.2.13"), 0);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b1, "192.0.2.11", "192.0.2.13"), 1);
        dataplane_fixture_stop(&b);
}

static int packet_sockets(void)
{
        FILE *f = fopen("/proc/net/packet", "r");
        char line[256];
        int n = -1;

        ck_assert_ptr_nonnull(f);
        while (fgets(line, sizeof(line), f))
                n++;
        (void)fclose(f);
        return n;
}

static bool no_sockets(struct dataplane_fixture *, const void *)
{
        return packet_sockets() == 0;
}

static bool links_reported(struct dataplane_fixture *b, const void *)
{
        return b->n_link_events > 0;
}

TEST(socket_is_open_only_while_vips_exist, .timeout_s = 60)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, nullptr);
        dataplane_fixture_until(&b, links_reported, nullptr, "links are told");
        ck_assert_int_eq(packet_sockets(), 0);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        ck_assert_int_eq(packet_sockets(), 1 + 4); /* One for ARP, none for NDP, and four of net/reach.h. */
        dataplane_fixture_until_counted(&b, "metallb_layer2_responses_sent{ip=\"192.0.2.10\"}", 1);
        dataplane_fixture_until_counted(&b, "metallb_layer2_requests_received{ip=\"192.0.2.10\"}", 1);
        dataplane_fixture_until_counted(&b, "metallb_layer2_gratuitous_sent{ip=\"192.0.2.10\"}", 2);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, nullptr);
        dataplane_fixture_until(&b, no_sockets, nullptr, "the socket is closed");
        ck_assert_double_eq(
                dataplane_fixture_metric(&b, "metallb_layer2_responses_sent{ip=\"192.0.2.10\"}"), -1);
        ck_assert_double_eq(
                dataplane_fixture_metric(&b, "metallb_layer2_gratuitous_sent{ip=\"192.0.2.10\"}"), -1);
        dataplane_fixture_stop(&b);
}

TEST(replies_are_rate_limited_per_sender, .timeout_s = 60)
{
        struct dataplane_conf conf = { .max_sender_s = 20 };
        uint8_t frame[128], got[2048];
        struct dataplane_fixture b;
        bool other = false;
        size_t len;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, &conf);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        for (unsigned i = 0; i < 200; i++)
                dataplane_fixture_request(b0, "192.0.2.10", "192.0.2.77");
        dataplane_fixture_until_counted(
                &b, "metallb_layer2_dropped_total{protocol=\"arp\",reason=\"rate\"}", 51);
        len = dataplane_fixture_build_request(frame, "192.0.2.10", "192.0.2.78");
        frame[11] = frame[27] = 9; /* Use the MAC address of a different host. */
        lan_send(b0, frame, len);
        for (unsigned i = 0; i < 40000 && !other; i++) {
                len = lan_receive(b0, got);
                if (len == 0)
                        dataplane_fixture_step(&b);
                other = len >= 42 && memcmp(got, frame + 6, 6) == 0;
        }
        ck_assert(other);
        dataplane_fixture_stop(&b);
}

static bool warned(struct dataplane_fixture *b, const void *)
{
        return b->n_warnings > 0;
}

/* The dataplane's threads inherit the capabilities of the test's thread. */
static void drop_capability(unsigned capability)
{
        struct __user_cap_header_struct head = { _LINUX_CAPABILITY_VERSION_3, 0 };
        struct __user_cap_data_struct caps[2];

        ck_assert_int_eq(syscall(SYS_capget, &head, caps), 0);
        caps[0].effective &= ~(1u << capability);
        caps[0].permitted &= ~(1u << capability);
        ck_assert_int_eq(syscall(SYS_capset, &head, caps), 0);
}

TEST(missing_net_raw_is_reported_once)
{
        struct dataplane_fixture b;

        (void)lan_new_with_link();
        lan_veth("a1", "b1", 1);
        drop_capability(CAP_NET_RAW);
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "fd00::10");
        dataplane_fixture_until(&b, warned, nullptr, "it says so");
        ck_assert_msg(strstr(b.last_warning, "NET_RAW"), "%s", b.last_warning);
        ck_assert_msg(strstr(b.last_warning, "speaker.runAsRoot"), "%s", b.last_warning);
        for (unsigned i = 0; i < 3000; i++) /* Wait a few seconds, until the second attempt has failed too. */
                dataplane_fixture_step(&b);
        ck_assert_uint_eq(b.n_warnings, 1); /* One warning covers all four sockets. */
        ck_assert(link_health_no_sockets(b.links, b.n_links));
        dataplane_fixture_stop(&b);
}

static bool is_alive(struct dataplane_fixture *b, const void *want)
{
        return dataplane_is_alive(b->dataplane) == *(const bool *)want;
}

/* The thread hangs while writing a log line to a full pipe. */
TEST(hung_thread_fails_liveness_check)
{
        static const char filler[4096];
        const bool yes = true, no = false;
        char text[sizeof(filler)];
        int b0, log[2], seen = 0;
        struct dataplane_fixture b;

        b0 = lan_new_with_link();
        dataplane_fixture_start(&b, &(struct dataplane_conf){ .node = "n1", .heartbeat_ms = 20 });
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        ck_assert_int_eq(pipe2(log, O_NONBLOCK), 0);
        while (write(log[1], filler, sizeof(filler)) > 0)
                continue;
        ck_assert_int_eq(fcntl(log[1], F_SETFL, 0), 0);
        log_set_fd(log[1]);
        ck_assert_int_eq(log_set_level("debug"), 0);
        dataplane_fixture_request(b0, "192.0.2.10", "192.0.2.77");
        /* Both threads are stalled, as after SIGSTOP, so no heartbeat counts as missed. */
        (void)usleep(500000);
        dataplane_fixture_step(&b);
        ck_assert(dataplane_is_alive(b.dataplane));
        dataplane_fixture_until(&b, is_alive, &no, "it is missed");
        ck_assert_int_eq(log_set_level("info"), 0);
        log_set_fd(1);
        while (read(log[0], text, sizeof(text)) > 0)
                seen++;
        ck_assert_int_gt(seen, 0);
        dataplane_fixture_until(&b, is_alive, &yes, "it is back");
        dataplane_fixture_stop(&b);
        ck_assert_int_eq(close(log[0]) + close(log[1]), 0);
}

static bool is_up(struct dataplane_fixture *b, const void *up)
{
        return b->n_links == 1 && b->links[0].up == *(const bool *)up;
}

/* Other nodes must learn that this node cannot announce, or its VIPs would never move. */
TEST(link_without_socket_counts_as_down)
{
        const bool up = true, down = false;
        struct rlimit was, none;
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, nullptr);
        dataplane_fixture_until(&b, is_up, &up, "the link is up");
        ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &was), 0);
        none = was;
        none.rlim_cur = (rlim_t)dup(0); /* The lowest free descriptor. */
        ck_assert_int_eq(close((int)none.rlim_cur), 0);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &none), 0);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        dataplane_fixture_until(&b, is_up, &down, "a link without a socket counts as down");
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, nullptr);
        dataplane_fixture_until(&b, is_up, &up, "a socket that is not needed does not count");
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        dataplane_fixture_until(&b, is_up, &down, "the link is down again");
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &was), 0);
        dataplane_fixture_until(&b, is_up, &up, "with a socket it is up");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        dataplane_fixture_stop(&b);
}

TEST(no_usable_interface_is_reported_once)
{
        struct dataplane_fixture b;

        lan_new();
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        dataplane_fixture_until(&b, warned, nullptr, "it says so");
        ck_assert_msg(strstr(b.last_warning, "no usable network interface"), "%s", b.last_warning);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "192.0.2.11");
        for (unsigned i = 0; i < 300; i++)
                dataplane_fixture_step(&b);
        ck_assert_uint_eq(b.n_warnings, 1);
        dataplane_fixture_stop(&b);
}

static void count_call(void *ctx)
{
        unsigned *n = ctx;

        (*n)++;
}

/* Closes at different moments: while links are read, while sockets are opened, and while frames arrive. */
TEST(close_at_every_step)
{
        int b0 = lan_new_with_link();

        for (unsigned step = 0; step < 40; step++) {
                struct dataplane_fixture b;
                unsigned n = 0;

                dataplane_fixture_start(&b, nullptr);
                if (step > 0)
                        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10", "fd00::10");
                for (unsigned i = 0; i < step; i++) {
                        dataplane_fixture_request(b0, "192.0.2.10", "192.0.2.77");
                        (void)uv_run(&b.loop, UV_RUN_NOWAIT);
                        (void)usleep(step * 40);
                }
                if (step % 3 == 0)
                        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, nullptr);
                dataplane_close(b.dataplane, count_call, &n);
                dataplane_close(b.dataplane, count_call, &n); /* A second close has no effect. */
                /* A set published after closing must still be freed. */
                DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.11");
                ck_assert_uint_eq(n, 0);
                ck_assert_int_eq(uv_run(&b.loop, UV_RUN_DEFAULT), 0);
                ck_assert_uint_eq(n, 1);
                ck_assert_int_eq(uv_loop_close(&b.loop), 0);
                (void)metrics_free(b.reg);
        }
}

/* Case 0 starts without an exclusion file. The others fail at an early step and at the last step of the start. */
TEST(start_leaves_no_handle_behind, .rows = 3)
{
        const struct memberlist_conf gossip = {
                .name = "", .bind = { IP_V4, { 127, 0, 0, 1 } }, .tuning = tuning_lan
        };
        const struct dataplane_conf confs[] = { { .exclude_file = "/nowhere/at/all" }, { .refresh_ms = 1 },
                { .gossip = &gossip } };
        struct dataplane *dp = nullptr;
        struct err e = {};
        unsigned closed = 0;
        uv_loop_t loop;

        (void)lan_new_with_link();
        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(dataplane_new(&dp, &loop, &confs[_i], &e) == 0, _i == 0);
        ck_assert_int_eq(e.text[0] == '\0', _i == 0);
        if (dp)
                dataplane_close(dp, count_call, &closed);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_uint_eq(closed, _i == 0);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
}

static bool has_n_links(struct dataplane_fixture *b, const void *arg)
{
        return b->n_links == *(const size_t *)arg;
}

TEST(exclusion_file_is_reloaded)
{
        char dir[] = "/tmp/check_wire.XXXXXX", path[64];
        struct dataplane_conf conf = { .exclude_file = path };
        size_t one = 1, two = 2;
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)snprintf(path, sizeof(path), "%s/excludel2.yaml", dir);
        lan_veth("veth1", "b1", 1);
        files_write(path, "announcedInterfacesToExclude: ['^veth.*', '^lo$']\n");
        dataplane_fixture_start(&b, &conf);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        dataplane_fixture_until(&b, has_n_links, &one, "one interface is left");
        ck_assert_str_eq(b.links[0].name, "a0");
        files_write(path, "announcedInterfacesToExclude: []\n");
        dataplane_fixture_until(&b, has_n_links, &two, "the change is seen");
        files_write(path, "announcedInterfacesToExclude: ['(']\n");
        dataplane_fixture_until(&b, warned, nullptr, "a broken file is told");
        ck_assert_msg(
                strstr(b.last_warning, path) && strstr(b.last_warning, "announcedInterfacesToExclude[0]"),
                "%s", b.last_warning);
        ck_assert_uint_eq(b.n_links, 2);
        ck_assert_int_eq(unlink(path), 0);
        ck_assert_int_eq(rmdir(dir), 0);
        dataplane_fixture_stop(&b);
}

/* MetalLB's manifests mount the file readable by root only, and this speaker runs as another user. */
TEST(unreadable_exclusion_file_uses_default_list)
{
        char dir[] = "/tmp/check_wire.XXXXXX", path[64];
        struct dataplane_conf conf = { .exclude_file = path };
        size_t one = 1, two = 2;
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)snprintf(path, sizeof(path), "%s/excludel2.yaml", dir);
        lan_veth("veth1", "b1", 1);
        files_write(path, "announcedInterfacesToExclude: []\n");
        ck_assert_int_eq(chmod(path, 0), 0); /* A user namespace may not have a second user. */
        drop_capability(CAP_DAC_OVERRIDE);
        drop_capability(CAP_DAC_READ_SEARCH);
        dataplane_fixture_start(&b, &conf);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "192.0.2.10");
        (void)dataplane_fixture_until_answered(&b, b0, "192.0.2.10");
        dataplane_fixture_until(&b, has_n_links, &one, "one interface is left");
        dataplane_fixture_until(&b, warned, nullptr, "it is told");
        ck_assert_msg(strstr(b.last_warning, path) && strstr(b.last_warning, "0444"), "%s", b.last_warning);
        ck_assert_int_eq(chmod(path, 0444), 0);
        dataplane_fixture_until(&b, has_n_links, &two, "it is read as soon as it may be");
        dataplane_fixture_stop(&b);
        ck_assert_int_eq(unlink(path), 0);
        ck_assert_int_eq(rmdir(dir), 0);
}

TEST(invalid_exclusion_file_aborts_startup)
{
        char dir[] = "/tmp/check_wire.XXXXXX", path[64];
        struct dataplane_conf conf = { .exclude_file = path };
        struct dataplane *w = nullptr;
        struct err e = {};
        uv_loop_t loop;

        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)snprintf(path, sizeof(path), "%s/excludel2.yaml", dir);
        files_write(path, "announcedInterfacesToExclude: yes please\n");
        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(dataplane_new(&w, &loop, &conf, &e), ERR_MALFORMED);
        ck_assert_msg(strncmp(e.text, path, strlen(path)) == 0, "%s", e.text);
        ck_assert_ptr_null(w);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
        ck_assert_int_eq(unlink(path), 0);
        ck_assert_int_eq(rmdir(dir), 0);
}

UNIT_MAIN(.timeout_s = 90);
