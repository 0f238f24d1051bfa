/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the dataplane under load: a thousand VIPs to announce at once, and a NIC whose transmit queue is full
 * for a while. SHOW_TIMES=1 prints the timings, for test/bench. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/mac.h"
#include "speaker/layer2/dataplane/loop.h"
#include "speaker/layer2/net/announce.h"
#include "speaker/layer2/net/arp.h"
#include "test/lib/speaker/dataplane_fixture.h"
#include "test/lib/unit.h"

constexpr int MANY = 1000;
constexpr int FRAMES_PER_STEP_MAX = 80; /* Maximum number of frames sent in one loop iteration. */

/* Reads the next announcement. Returns its ARP operation, or 0 if none is pending, and stores the last two
 * bytes of its IP address in @ret_ip. */
static uint16_t next_announcement(int fd, unsigned *ret_ip)
{
        uint8_t frame[2048];
        struct arp_msg m;
        size_t len;

        while ((len = lan_receive(fd, frame)) > 0) {
                if (arp_parse(&m, frame, len) < 0 || !eth_mac_is_broadcast(m.eth_dst) ||
                        memcmp(m.spa, m.tpa, 4) != 0)
                        continue;
                *ret_ip = (unsigned)m.spa[2] << 8 | m.spa[3];
                return m.op;
        }
        return 0;
}

/* Returns the number of frames that the local NICs have sent. */
static unsigned long frames_sent(void)
{
        FILE *f = fopen("/proc/net/dev", "re");
        unsigned long n, sum = 0;
        char line[512];

        ck_assert_ptr_nonnull(f);
        while (fgets(line, sizeof(line), f))
                if (sscanf(line, " a%*[01]:%*u%*u%*u%*u%*u%*u%*u%*u%*u%lu", &n) == 1)
                        sum += n;
        (void)fclose(f);
        return sum;
}

/* Builds a set of @n consecutive addresses from 10.9.0.0, plus 10.9.200.1. */
static struct desired *build_set(unsigned n)
{
        struct desired *d = desired_new(n + 1);

        for (unsigned i = 0; i < n; i++)
                desired_add(d, &(struct ip){ IP_V4, { 10, 9, (uint8_t)(i >> 8), (uint8_t)i } }, nullptr, 0);
        desired_add(d, &(struct ip){ IP_V4, { 10, 9, 200, 1 } }, nullptr, 0);
        desired_seal(d);
        return d;
}

/* With one or two LANs, every VIP must be announced once on the LAN of its subnet before any other
 * announcement is sent. The loop must keep polling its sockets in between. */
TEST(announces_a_thousand_vips_in_priority_order, .rows = 2)
{
        unsigned nics = 1 + (unsigned)_i, received = 0, frames = 0, ip = 0, others = 0;
        char local[3] = "a0", remote[3] = "b0";
        bool seen[MANY] = {};
        uint64_t begun;
        struct dataplane_fixture b;
        int fd[2];

        lan_new();
        for (unsigned i = 0; i < nics; i++) {
                local[1] = remote[1] = (char)('0' + i);
                lan_veth(local, remote, i);
        }
        lan_ip("addr add 10.9.100.1/16 dev %s", local);
        dataplane_fixture_start_inline(&b);
        dataplane_loop_set_desired(b.inline_loop, build_set(0));
        for (unsigned i = 0; i < nics; i++) {
                remote[1] = (char)('0' + i);
                fd[i] = lan_socket(remote, true);
                dataplane_fixture_until_announced(&b, fd[i], "10.9.200.1", i << 8 | 0x0a);
        }
        begun = uv_hrtime();
        dataplane_loop_set_desired(b.inline_loop, build_set(MANY));
        while (received < MANY) {
                unsigned long before = frames_sent();

                dataplane_fixture_step(&b);
                ck_assert_uint_le(frames_sent() - before, FRAMES_PER_STEP_MAX);
                for (uint16_t op; received < MANY && (op = next_announcement(fd[_i], &ip)) != 0; frames++) {
                        if (ip >= MANY)
                                continue;
                        ck_assert_msg(op == ARP_REQUEST && !seen[ip], "%u again, when %u were not heard", ip,
                                MANY - received);
                        seen[ip] = true;
                        received++;
                }
        }
        while (_i == 1 && next_announcement(fd[0], &ip) != 0)
                others += ip < MANY;
        ck_assert_uint_le(others, FRAMES_PER_STEP_MAX);
        if (getenv("SHOW_TIMES"))
                printf("%u cards: the last of %u after %.0f ms, %u frames\n", nics, MANY,
                        (double)(uv_hrtime() - begun) / 1e6, frames);
        dataplane_fixture_stop(&b);
}

static bool first_vip_has_answered(struct dataplane_fixture *, const void *fd)
{
        uint8_t mac[6];

        return dataplane_fixture_answered(*(const int *)fd, "10.9.0.0", mac);
}

/* A host that receives an announcement and then sends a request must get a reply. That holds on every NIC,
 * even though the filters of many sockets cannot all be updated at once. */
TEST(announced_vip_is_answered_on_every_interface, .rows = 4)
{
        static const unsigned nics[] = { 1, 8, 9, 20 };
        char local[16], remote[16];
        unsigned ip = MANY;
        struct dataplane_fixture b;
        int fd;

        lan_new();
        for (unsigned i = 0; i < nics[_i]; i++) {
                (void)snprintf(local, sizeof(local), "a%u", i);
                (void)snprintf(remote, sizeof(remote), "b%u", i);
                lan_veth(local, remote, i);
        }
        fd = lan_socket(remote, true);
        dataplane_fixture_start_inline(&b);
        dataplane_loop_set_desired(b.inline_loop, build_set(0));
        (void)dataplane_fixture_until_answered(&b, fd, "10.9.200.1");
        for (uint64_t end = uv_hrtime() + 200000000; uv_hrtime() < end;)
                dataplane_fixture_step(&b);
        while (next_announcement(fd, &ip) != 0)
                continue;
        dataplane_loop_set_desired(b.inline_loop, build_set(1));
        while (next_announcement(fd, &ip) == 0 || ip != 0)
                (void)uv_run(&b.loop, UV_RUN_NOWAIT);
        dataplane_fixture_request(fd, "10.9.0.0", "10.9.100.77");
        dataplane_fixture_until(&b, first_vip_has_answered, &fd, "the only request is answered");
        dataplane_fixture_stop(&b);
}

/* The NIC's transmit queue is full at first. Announcements that did not fit must be sent as soon as there is
 * room, not in the next round. */
TEST(announcements_are_retried_when_tx_queue_is_full)
{
        unsigned n = 0, ip;
        struct dataplane_fixture b;
        int b0;

        lan_new();
        lan_veth("a0", "b0", 0);
        b0 = lan_socket("b0", true);
        lan_tc("qdisc replace dev a0 root pfifo limit 0");
        dataplane_fixture_start_inline(&b);
        dataplane_loop_set_desired(b.inline_loop, build_set(9));
        for (uint64_t end = uv_hrtime() + 1500000000;
                uv_hrtime() < end;) /* Longer than the interval between rounds. */
                dataplane_fixture_step(&b);
        ck_assert_uint_eq(next_announcement(b0, &ip), 0);
        lan_tc("qdisc del dev a0 root");
        for (uint64_t end = uv_hrtime() + (uint64_t)DATAPLANE_FIXTURE_TIMEOUT_MS * 1000000;
                n < 10 * ANNOUNCE_ROUNDS && uv_hrtime() < end;) {
                dataplane_fixture_step(&b);
                for (uint16_t op; (op = next_announcement(b0, &ip)) != 0;)
                        n += op == ARP_REQUEST;
        }
        ck_assert_uint_eq(n, 10 * ANNOUNCE_ROUNDS);
        dataplane_fixture_stop(&b);
}

/* Builds a partial set from "+ADDRESS" (add) or "-ADDRESS" (remove). */
static struct desired *partial_set(const char *text)
{
        struct desired *d = dataplane_fixture_desired(nullptr, (const char *const[]){ text + 1, nullptr });

        d->is_partial = true;
        d->vips[0].removed = text[0] == '-';
        return d;
}

/* Case 0 goes through the thread's mailbox. Case 1 runs without a thread. */
TEST(applies_partial_sets, .rows = 2)
{
        static const char *const changes[] = { "+10.9.7.7@a0", "-10.9.0.0", "+10.9.0.1@other", "-10.9.9.9",
                "+2001:db8::7" };
        struct dataplane_fixture b;
        int b0;

        lan_new();
        lan_veth("a0", "b0", 0);
        b0 = lan_socket("b0", true);
        if (_i == 0)
                dataplane_fixture_start(&b, nullptr);
        else
                dataplane_fixture_start_inline(&b);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "10.9.0.0", "10.9.0.1", "10.9.0.2", "10.9.200.1");
        (void)dataplane_fixture_until_answered(&b, b0, "10.9.0.0");
        for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
                struct desired *d = partial_set(changes[i]);

                if (_i == 0)
                        dataplane_publish(b.dataplane, d);
                else
                        dataplane_loop_set_desired(b.inline_loop, d);
        }
        (void)dataplane_fixture_until_answered(&b, b0, "10.9.7.7");
        (void)dataplane_fixture_until_answered(&b, b0, "2001:db8::7");
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "10.9.0.0", "10.9.200.1"), 0);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "10.9.0.1", "10.9.0.2"), 0);
        ck_assert(
                !b.reg || dataplane_fixture_metric(&b, "metallb_layer2_responses_sent{ip=\"10.9.0.0\"}") < 0);
        ck_assert(
                !b.reg || dataplane_fixture_metric(&b, "metallb_layer2_responses_sent{ip=\"10.9.7.7\"}") > 0);
        dataplane_fixture_stop(&b);
}

TEST(partial_set_carries_node_eligibility)
{
        struct dataplane_fixture b;

        lan_new();
        dataplane_fixture_start_inline(&b);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "10.9.0.0");
        for (int out = 1; out >= 0; out--) {
                struct desired *d = partial_set("+10.9.0.1");
                struct failover_flags flags;

                d->node_ineligible = out;
                dataplane_loop_set_desired(b.inline_loop, d);
                flags = failover_get_flags(b.inline_loop->failover_io.failover);
                ck_assert_int_eq(flags.ineligible, out);
        }
        dataplane_fixture_stop(&b);
}

/* Provided by the sanitizers, and nullptr in other builds. */
int install_allocation_hooks(void (*on_malloc)(const volatile void *p, size_t size),
        void (*on_free)(const volatile void *p)) __asm__("__sanitizer_install_malloc_and_free_hooks")
        __attribute__((weak));

static thread_local unsigned n_allocations;

static void count_allocation(const volatile void *, size_t)
{
        n_allocations++;
}

static void ignore_free(const volatile void *)
{
}

TEST(reply_allocates_nothing, .rows = 2)
{
        const char *vip = _i == FAMILY_V4 ? "192.0.2.10" : "fd00::10";
        uint8_t frame[128], mac[6];
        size_t len = dataplane_fixture_build_request(frame, vip, _i == FAMILY_V4 ? "192.0.2.77" : "fd00::77");
        int b0 = lan_new_with_link();
        struct dataplane_fixture b;
        unsigned before, after;

        if (install_allocation_hooks && n_allocations == 0)
                ck_assert(install_allocation_hooks(count_allocation, ignore_free));
        dataplane_fixture_start_inline(&b);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, vip);
        (void)dataplane_fixture_until_answered(&b, b0, vip);
        while (dataplane_fixture_answered(b0, vip, mac))
                continue;
        before = n_allocations;
        /* A receive time in the future is never stale. */
        responder_on_frame(
                &b.inline_loop->responder, &b.inline_loop->ifaces.v[0]->family[_i], frame, len, UINT64_MAX);
        after = n_allocations;
        ck_assert_uint_eq(after, before);
        ck_assert_int_eq(before > 0, install_allocation_hooks != nullptr); /* The hook counts. */
        ck_assert_int_eq(
                poll(&(struct pollfd){ .fd = b0, .events = POLLIN }, 1, DATAPLANE_FIXTURE_TIMEOUT_MS), 1);
        ck_assert(dataplane_fixture_answered(b0, vip, mac));
        dataplane_fixture_stop(&b);
}

UNIT_MAIN(.timeout_s = 60);
