/* SPDX-License-Identifier: Apache-2.0 */
/* Tests BFD with real sockets. The router is a second state machine at the other end of a link. */
#include <string.h>
#include <unistd.h>

#include "speaker/bgp/bfd/bfd.h"
#include "speaker/bgp/bfd/session.h"
#include "speaker/bgp/net/datagram.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/lan.h"
#include "test/lib/speaker/router_link.h"
#include "test/lib/unit.h"

constexpr int STEP_MS = 100;

static struct bfd_settings settings;
static struct bfd_target target;
static struct bfd *bfd;
static struct bfd_client *client, *second;
static unsigned changes, failures;
static struct {
        int fd;
        struct ip node;
        struct bfd_session session;
} router;

static void on_change(void *, bool path_failed)
{
        changes++;
        failures += path_failed;
}

static void start_router(const char *ip, const char *node)
{
        datagram_close(&router.fd);
        target.peer = literal_ip(ip);
        router.node = literal_ip(node);
        router.fd = router_link_socket(IPPROTO_UDP, ip, bfd_control_port(target.multihop));
        bfd_session_init(&router.session, &settings, 0);
        router.session.silent_until_ms = 0;
        router.session.may_resume = false;
        router.session.loops_echo_back = true;
}

static void step_router(void)
{
        uint8_t bytes[BFD_PACKET_LEN];
        struct bfd_packet p;
        struct datagram d;
        const uint64_t now = uv_hrtime() / 1000000;

        while (datagram_receive(router.fd, &d) == 0) {
                ck_assert(d.ttl == 255 && ip_equal(&d.from, &router.node));
                ck_assert_int_eq(bfd_packet_parse(&p, d.bytes, d.len), 0);
                (void)bfd_session_receive(&router.session, &p, now);
        }
        bfd_session_expire(&router.session, now);
        while (bfd_session_next_packet(&router.session, now, &p)) {
                bfd_packet_build(bytes, &p);
                (void)datagram_send(
                        router.fd, &router.node, bfd_control_port(target.multihop), bytes, sizeof(bytes));
        }
}

static void run(int ms)
{
        for (; ms > 0; ms -= STEP_MS) {
                router_link_run(STEP_MS);
                step_router();
        }
}

static const struct bfd_status *status(void)
{
        static struct bfd_status s;

        bfd_client_status(client, &s);
        return &s;
}

static void start_speaker(void)
{
        static uint64_t seed;

        bfd = bfd_new(&router_link_loop, ++seed);
        client = bfd_client_new(bfd, &target, &settings, on_change, nullptr);
}

static void stop_speaker(void)
{
        client = bfd_client_free(client);
        second = bfd_client_free(second);
        if (bfd)
                bfd_close(TAKE(bfd), nullptr, nullptr);
}

static void expect_up(void)
{
        for (int i = 0; i < 100 && status()->state != BFD_UP; i++)
                run(STEP_MS);
        run(3 * STEP_MS);
        ck_assert_str_eq(status()->problem, "");
        ck_assert(status()->state == BFD_UP && router.session.state == BFD_UP);
}

static void expect_problem(const char *part)
{
        ck_assert_msg(strstr(status()->problem, part), "the problem is \"%s\"", status()->problem);
}

static void setup(void)
{
        router_link_setup();
        settings = (struct bfd_settings){ 300, 300, 50, .detect_multiplier = 3, .minimum_ttl = 254 };
        target = (struct bfd_target){};
        changes = failures = 0;
        router.fd = -1;
        start_router("192.0.2.2", "192.0.2.1");
}

static void teardown(void)
{
        stop_speaker();
        datagram_close(&router.fd);
        router_link_teardown();
}

static const struct {
        const char *peer, *node;
        struct bfd_target target;
} paths[] = {
        { "192.0.2.2", "192.0.2.1", { .multihop = false } },
        { "192.0.2.2", "192.0.2.1", { .multihop = true } },
        { "2001:db8::2", "2001:db8::1", { .multihop = false } },
        { ROUTER_LINK_LOCAL, NODE_LINK_LOCAL, { .device = "a0" } },
};

TEST(comes_up_and_detects_a_silent_router, .rows = ARRAY_LEN(paths))
{
        const struct bfd_counters *counters;

        target = paths[_i].target;
        start_router(paths[_i].peer, paths[_i].node);
        lan_sysctl(false, "net/ipv4/conf/a0/forwarding", "1");
        start_speaker();
        expect_up();
        ck_assert_uint_eq(router.session.remote.required_min_echo_rx_us, _i == 0 ? 50000 : 0);
        changes = 0;
        router_link_run(2000);
        ck_assert(changes == 1 && failures == 1 && status()->state == BFD_DOWN);
        expect_up();
        counters = &status()->counters;
        ck_assert(counters->session_up_events == 2 && counters->session_down_events == 1);
        ck_assert(counters->control_packet_input > 2 && counters->control_packet_output > 2);
}

TEST(checks_the_ttl, .rows = 2)
{
        target.multihop = _i;
        start_router("192.0.2.2", "192.0.2.1");
        ck_assert_int_eq(setsockopt(router.fd, IPPROTO_IP, IP_TTL, &(int){ 254 - _i }, sizeof(int)), 0);
        start_speaker();
        run(2500);
        expect_problem("too low");
        ck_assert_int_eq(setsockopt(router.fd, IPPROTO_IP, IP_TTL, &(int){ 255 - _i }, sizeof(int)), 0);
        expect_up();
}

TEST(waits_for_a_port_that_is_in_use)
{
        int other = datagram_open(IP_V4, IPPROTO_UDP, "");

        ck_assert_int_eq(setsockopt(other, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)), 0);
        ck_assert_int_eq(datagram_bind(other, &(struct ip){ .family = IP_V4 }, 3784), 0);
        start_speaker();
        run(4000);
        expect_problem("3784 is in use");
        ck_assert(changes == 1 && router.session.state == BFD_DOWN);
        datagram_close(&other);
        expect_up();
}

TEST(waits_for_its_source_address)
{
        target.source = router.node = literal_ip("192.0.2.9");
        start_speaker();
        router_link_run(100);
        expect_problem("cannot open");
        lan_ip("address add 192.0.2.9/24 dev a0");
        expect_up();
}

TEST(follows_an_interface_that_is_created_again)
{
        target = (struct bfd_target){ .device = "a0", .source = router.node, .peer = target.peer };
        start_speaker();
        expect_up();
        lan_ip("link delete a0");
        router_link_create();
        router_link_run(1500);
        start_router("192.0.2.2", "192.0.2.1");
        expect_up();
}

TEST(the_next_speaker_resumes_the_session)
{
        start_speaker();
        expect_up();
        bfd_client_hand_over(client);
        stop_speaker();
        run(3000);
        start_speaker();
        expect_up();
        ck_assert(router.session.down_events == 0 && router.session.remote.detect_mult == 3);
        stop_speaker();
        run(STEP_MS);
        ck_assert_int_eq(router.session.remote.state, BFD_ADMIN_DOWN);
}

TEST(an_abandoned_session_times_out)
{
        start_speaker();
        expect_up();
        bfd_client_abandon(client);
        stop_speaker();
        run(1500);
        ck_assert_int_eq(router.session.local_diag, BFD_DIAG_DETECTION_TIME_EXPIRED);
}

TEST(clients_share_a_session)
{
        start_speaker();
        target.source = router.node;
        settings.receive_interval_ms = 200;
        second = bfd_client_new(bfd, &target, &settings, on_change, nullptr);
        expect_up();
        ck_assert_uint_eq(router.session.remote.required_min_rx_us, 200000);
        second = bfd_client_free(second);
        run(1500);
        ck_assert_uint_eq(router.session.remote.required_min_rx_us, 300000);
        bfd_client_update(client, &target, &settings);
        client = bfd_client_free(client);
        run(500);
        ck_assert(router.session.remote.required_min_rx_us == 200000 && router.session.down_events == 0);
        run(1000);
        ck_assert_int_eq(router.session.remote.state, BFD_ADMIN_DOWN);
}

TEST(two_routers_share_the_port)
{
        const struct bfd_target absent = { .peer = literal_ip("192.0.2.3") };
        struct bfd_status s;

        start_speaker();
        second = bfd_client_new(bfd, &absent, &settings, on_change, nullptr);
        expect_up();
        bfd_client_status(second, &s);
        ck_assert(s.counters.control_packet_input == 0 && !s.problem[0]);
        bfd_client_update(second, &target, &settings);
        run(2500);
        ck_assert_uint_eq(failures, 0);
        router_link_run(1500);
        ck_assert_uint_eq(failures, 2);
}

static void remove_both(void *, bool)
{
        client = bfd_client_free(client);
        second = bfd_client_free(second);
}

TEST(a_callback_may_remove_clients)
{
        start_speaker();
        second = bfd_client_new(bfd, &target, &settings, remove_both, nullptr);
        run(2000);
        ck_assert(!client && changes == 0);
}

static void on_router_timer(uv_timer_t *)
{
        step_router();
}

TEST(a_stall_of_the_thread_is_no_failure)
{
        uv_loop_t other_loop;
        uv_timer_t timer;

        settings.detect_multiplier = 50; /* The router outlasts the stall. */
        start_speaker();
        expect_up();
        ck_assert(uv_loop_init(&other_loop) == 0 && uv_timer_init(&other_loop, &timer) == 0);
        for (int i = 0; i < 20; i++) {
                (void)uv_timer_start(&timer, on_router_timer, STEP_MS, 0);
                (void)uv_run(&other_loop, UV_RUN_DEFAULT);
        }
        uv_close((uv_handle_t *)&timer, nullptr);
        ck_assert(uv_run(&other_loop, UV_RUN_DEFAULT) == 0 && uv_loop_close(&other_loop) == 0);
        run(500);
        ck_assert_uint_eq(failures, 0);
}

TEST(echo_detects_a_router_that_stops_forwarding)
{
        lan_sysctl(false, "net/ipv4/conf/a0/forwarding", "0");
        lan_sysctl(true, "net/ipv4/conf/b0/forwarding", "1");
        settings.echo_mode = true;
        start_speaker();
        expect_up();
        ck_assert_uint_eq(router.session.remote.required_min_echo_rx_us, 0);
        ck_assert_uint_ge(status()->counters.echo_packet_input, 2);
        ck_assert_uint_ge(status()->counters.echo_packet_output, status()->counters.echo_packet_input);
        lan_sysctl(true, "net/ipv4/conf/b0/forwarding", "0");
        run(4000);
        ck_assert(failures == 1 && status()->state == BFD_UP);
        expect_problem("does not return");
}

UNIT_MAIN(.virtual_clock = true, .setup = setup, .teardown = teardown);
