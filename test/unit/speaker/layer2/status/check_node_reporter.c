/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the node reporter: the content and timing of the report, and the detection of ARP replies from
 * the kernel. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/report/nodereport.h"
#include "common/runtime/log.h"
#include "speaker/layer2/status/bind_address.h"
#include "speaker/layer2/status/l2report.h"
#include "test/lib/clock.h"
#include "test/lib/kube/fake_kube.h"
#include "test/lib/speaker/lan.h"
#include "test/lib/unit.h"

struct fixture {
        uv_loop_t loop;
        struct node_reporter *writer;
        struct l2report *reporter;
        unsigned n_reports;
        char text[4096];
        bool closed;
};

static void on_write(void *ctx, const char *text)
{
        struct fixture *r = ctx;

        r->n_reports++;
        (void)snprintf(r->text, sizeof(r->text), "%s", text);
}

static void on_closed(void *ctx)
{
        ((struct fixture *)ctx)->closed = true;
}

static void start(struct fixture *r, struct l2report_conf conf, unsigned debounce_ms, bool ignore_exclude_lb)
{
        r->writer = conf.reporter = node_reporter_new(
                &(struct node_reporter_conf){ &r->loop, ignore_exclude_lb, debounce_ms, on_write, r });
        r->reporter = l2report_new(&conf);
}

static void fixture_init(struct fixture *r, bool memberlist)
{
        memset(r, 0, sizeof(*r));
        ck_assert_int_eq(uv_loop_init(&r->loop), 0);
        start(r, (struct l2report_conf){ .loop = &r->loop, .memberlist = memberlist }, 20, !memberlist);
}

static void fixture_fini(struct fixture *r)
{
        l2report_close(r->reporter, on_closed, r);
        node_reporter_close(r->writer, nullptr, nullptr);
        (void)uv_run(&r->loop, UV_RUN_DEFAULT);
        ck_assert(r->closed);
        ck_assert_int_eq(uv_loop_close(&r->loop), 0);
}

static void send_event(struct fixture *r, struct dataplane_event ev)
{
        l2report_on_dataplane_event(r->reporter, &ev);
}

/* Runs the loop until all pending timers have fired. No other handle keeps the loop alive. */
static void run_until_idle(struct fixture *r)
{
        (void)uv_run(&r->loop, UV_RUN_DEFAULT);
}

static const struct ip_prefix net = { { IP_V4, { 192, 0, 2 } }, 24 };
static const struct link_state_iface eth0 = {
        .name = "eth0", .mac = { 2, 0, 0, 0, 0, 1 }, .index = 7, .up = true, .subnets = &net, .n_subnets = 1
};
static const struct dataplane_member members[] = {
        { .name = "n1", .ip = { IP_V4, { 10, 0, 0, 1 } }, .alive = true, .self = true, .native = true },
        { .name = "n2", .ip = { IP_V4, { 10, 0, 0, 2 } }, .alive = true, .suspect = true },
        { .name = "n3", .ip = { IP_V4, { 10, 0, 0, 3 } }, .left = true },
        { .name = "n4", .ip = { IP_V4, { 10, 0, 0, 4 } } },
};

TEST(lost_bind_address_is_reported_until_it_returns, .rows = 2)
{
        const char *address = _i ? "fd00::1" : "10.0.0.1", *options = _i ? "nodad" : "scope global";
        struct dataplane_member self = members[0];
        const struct dataplane_event ev = { .type = DATAPLANE_MEMBERS, .members = &self, .n_members = 1 };
        struct fixture r = {};

        ck_assert(lan_new());
        lan_veth("a0", "b0", 0);
        lan_ip("addr add 10.0.0.2/24 dev a0");
        lan_ip("addr add %s dev a0 %s", address, options);
        ck_assert_int_eq(ip_parse(&self.ip, address), 0);
        ck_assert_int_eq(uv_loop_init(&r.loop), 0);
        start(&r,
                (struct l2report_conf){
                        .loop = &r.loop, .memberlist = true, .is_address_gone = bind_address_is_gone },
                1, false);
        send_event(&r, ev);
        run_until_idle(&r);
        ck_assert_ptr_null(strstr(r.text, "unbound"));
        lan_ip("addr delete %s/%d dev a0", address, _i ? 128 : 32);
        send_event(&r, ev);
        run_until_idle(&r);
        ck_assert_ptr_nonnull(strstr(r.text, _i ? "\"unbound\":\"fd00::1\"" : "\"unbound\":\"10.0.0.1\""));
        lan_ip("addr add %s dev a0 %s", address, options);
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_LINKS, .links = &eth0, .n_links = 1 });
        run_until_idle(&r);
        ck_assert_ptr_null(strstr(r.text, "unbound"));
        fixture_fini(&r);
}

TEST(writes_one_report_per_change)
{
        const struct failover_blocked_vip blocked = { { IP_V4, { 192, 0, 2, 9 } }, "", { 2, 0, 0, 0, 0, 9 },
                true, uv_hrtime() / 1000000, true };
        struct dataplane_node_status self = { .joined = true, .blocked = &blocked, .n_blocked = 1 };
        const struct dataplane_event links = { .type = DATAPLANE_LINKS, .links = &eth0, .n_links = 1 };
        struct fixture r;

        fixture_init(&r, true);
        run_until_idle(&r);
        ck_assert_uint_eq(r.n_reports, 0);
        send_event(&r, links);
        send_event(&r,
                (struct dataplane_event){ .type = DATAPLANE_MEMBERS, .members = members, .n_members = 4 });
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_NODE_STATUS, .node_status = &self });
        run_until_idle(&r);
        ck_assert_uint_eq(r.n_reports, 1);
        ck_assert_ptr_nonnull(strstr(r.text,
                "\"ring\":{\"joined\":true,\"alive\":1,\"suspect\":1,\"dead\":1,\"left\":1,\"members\":["
                "{\"n\":\"n1\",\"s\":\"alive\",\"ip\":\"10.0.0.1\",\"ours\":true},"
                "{\"n\":\"n2\",\"s\":\"suspect\",\"ip\":\"10.0.0.2\"}"));
        ck_assert_ptr_nonnull(strstr(r.text,
                "\"held\":[{\"ip\":\"192.0.2.9\",\"s\":\"conflict\",\"mac\":\"02:00:00:00:00:09\",\"since\":"));
        ck_assert_ptr_nonnull(strstr(r.text, ",\"first\":true}]"));
        ck_assert_ptr_nonnull(strstr(r.text,
                "\"links\":[{\"n\":\"eth0\",\"mac\":\"02:00:00:00:00:01\",\"up\":true,"
                "\"nets\":[\"192.0.2.0/24\"]}]}"));
        send_event(&r, links); /* The same data again must not cause a new report. */
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_NODE_STATUS, .node_status = &self });
        run_until_idle(&r);
        ck_assert_uint_eq(r.n_reports, 1);
        self.n_blocked = 0;
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_NODE_STATUS, .node_status = &self });
        run_until_idle(&r);
        ck_assert_uint_eq(r.n_reports, 2);
        ck_assert_ptr_null(strstr(r.text, "held"));
        fixture_fini(&r);
}

TEST(conflict_has_the_time_of_a_stepped_clock, .rows = 2)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        struct failover_blocked_vip blocked = {
                .ip = net.ip, .node = "", .foreign = true, .since_ms = uv_hrtime() / 1000000
        };
        const struct dataplane_node_status self = { .blocked = &blocked, .n_blocked = 1 };
        const struct dataplane_event ev = { .type = DATAPLANE_NODE_STATUS, .node_status = &self };
        struct nodereport got;
        struct fixture r;

        fixture_init(&r, true);
        send_event(&r, ev);
        clock_simulate_step(_i ? 60000 : -60000);
        /* An imprecise reading changes no report, wherever in a second it falls. */
        for (int i = 0; i < 10; i++) {
                unsigned n_reports;

                blocked.since_ms += 100;
                send_event(&r, ev);
                run_until_idle(&r);
                n_reports = r.n_reports;
                clock_simulate_step(200);
                send_event(&r, ev);
                clock_simulate_step(-200);
                run_until_idle(&r);
                ck_assert_uint_eq(r.n_reports, n_reports);
        }
        ck_assert_int_eq(nodereport_decode(&got, a, r.text), 0);
        ck_assert_int_le(llabs(got.blocked[0].since_s - time(nullptr)), 5);
        fixture_fini(&r);
}

TEST(reports_since_and_until_when_the_failover_is_slower)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        const uint64_t now_ms = uv_hrtime() / 1000000;
        const struct dataplane_node_status self = { .pause = { now_ms, now_ms + 100000 } };
        struct nodereport got;
        struct fixture r;

        fixture_init(&r, true);
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_NODE_STATUS, .node_status = &self });
        run_until_idle(&r);
        ck_assert_int_eq(nodereport_decode(&got, a, r.text), 0);
        ck_assert_int_le(llabs(got.slow_since_s - time(nullptr)), 5);
        ck_assert_int_eq(got.slow_until_s - got.slow_since_s, 100);
        fixture_fini(&r);
}

TEST(reports_fitness_and_settings, .rows = 2)
{
        const struct dataplane_member awaited = {
                .name = "n2", .left = true, .native = true, .awaited = true
        };
        const struct dataplane_node_status self = { .joined = true,
                .failback_until_ms = UINT64_MAX,
                .unfit = { { { IP_V4, { 192, 0, 2, 9 } }, FITNESS_NOT_FORWARDING } },
                .n_unfit = 1,
                .unchecked = { { IP_V4, { 192, 0, 2, 8 } } },
                .n_unchecked = 1 };
        const struct dataplane_event status = { .type = DATAPLANE_NODE_STATUS, .node_status = &self };
        struct fixture r = {};
        const struct l2report_conf conf = { .loop = &r.loop,
                .memberlist = true,
                .any_subnet = true,
                .forwarding = _i == 0 ? FAILOVER_FORWARDING_WARN : FAILOVER_FORWARDING_OFF,
                .ctx = &r };

        ck_assert_int_eq(uv_loop_init(&r.loop), 0);
        start(&r, conf, 0, false);
        send_event(&r, status);
        send_event(&r,
                (struct dataplane_event){ .type = DATAPLANE_MEMBERS, .members = &awaited, .n_members = 1 });
        run_until_idle(&r);
        ck_assert_ptr_nonnull(strstr(
                r.text, _i == 0 ? "\"anysubnet\":true,\"fwdcheck\":\"warn\"" : "\"fwdcheck\":\"off\""));
        ck_assert_ptr_nonnull(strstr(r.text,
                "\"ring\":{\"joined\":true,\"nofailback\":true,\"left\":1,"
                "\"members\":[{\"n\":\"n2\",\"s\":\"left\",\"ours\":true,\"awaited\":true}]},"
                "\"unfit\":[{\"ip\":\"192.0.2.9\",\"s\":\"notForwarding\"}],\"unchecked\":[\"192.0.2.8\"]}"));
        send_event(&r, status);
        run_until_idle(&r);
        ck_assert_uint_eq(r.n_reports, 1);
        fixture_fini(&r);
}

TEST(reports_the_last_moves)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        char from[] = "n2";
        struct failover_event move = {
                .type = FAILOVER_EVENT_ACQUIRED, .ip = { IP_V4, { 192, 0, 2, 0 } }, .node = from
        };
        const struct dataplane_event ev = { .type = DATAPLANE_FAILOVER, .failover = &move };
        int64_t start_s = (int64_t)time(nullptr);
        struct nodereport got;
        struct fixture r;

        fixture_init(&r, true);
        send_event(&r, ev); /* The first use of an IP is not a move. */
        move.move = FAILOVER_MOVE_NODE_DOWN;
        move.type = FAILOVER_EVENT_CONFLICT;
        send_event(&r, ev);
        run_until_idle(&r);
        ck_assert_uint_eq(r.n_reports, 0);

        move.type = FAILOVER_EVENT_ACQUIRED;
        for (int i = 0; i < NODEREPORT_MOVES_MAX; i++)
                send_event(&r, ev);
        from[0] = '?'; /* The reporter must have copied the name. */
        move.node = nullptr;
        move.type = FAILOVER_EVENT_MOVED;
        move.move = FAILOVER_MOVE_PREFERRED;
        send_event(&r, ev);
        run_until_idle(&r);
        ck_assert_uint_eq(r.n_reports, 1);
        ck_assert_int_eq(nodereport_decode(&got, a, r.text), 0);
        ck_assert_uint_eq(got.n_moves, NODEREPORT_MOVES_MAX);
        ck_assert(ip_equal(&got.moves[0].ip, &move.ip));
        ck_assert(got.moves[0].at_s >= start_s && got.moves[0].at_s <= (int64_t)time(nullptr));
        ck_assert_str_eq(got.moves[0].from, "");
        ck_assert_str_eq(got.moves[0].cause, "preferred");
        ck_assert_str_eq(got.moves[1].from, "n2");
        ck_assert_str_eq(got.moves[1].cause, "nodeDown");
        fixture_fini(&r);
}

static uint64_t ms_until_report(struct fixture *r)
{
        uint64_t begun = uv_now(&r->loop);

        run_until_idle(r);
        return uv_now(&r->loop) - begun;
}

/* All nodes see a membership change at the same time, and each one writes to the API server. Their reports
 * must be spread out. */
TEST(large_cluster_spreads_reports_over_time)
{
        static struct dataplane_member many[200];
        const struct dataplane_event members_event = {
                .type = DATAPLANE_MEMBERS, .members = many, .n_members = ARRAY_LEN(many)
        };
        uint64_t first = UINT64_MAX, last = 0;
        struct fixture r;

        for (size_t i = 0; i < ARRAY_LEN(many); i++)
                many[i] = members[0];
        for (int i = 0; i < 20; i++) {
                uint64_t ms;

                fixture_init(&r, true);
                send_event(&r, members_event);
                ms = ms_until_report(&r);
                ck_assert_uint_eq(r.n_reports, 1);
                first = MIN(first, ms);
                last = MAX(last, ms);
                fixture_fini(&r);
        }
        ck_assert_uint_gt(last - first, 5000);
        ck_assert_uint_lt(last, 21000);
        for (int i = 0; i < 5; i++) {
                /* A change that is local to this node is reported without the random delay. */
                fixture_init(&r, true);
                send_event(&r, members_event);
                send_event(&r,
                        (struct dataplane_event){ .type = DATAPLANE_LINKS, .links = &eth0, .n_links = 1 });
                send_event(&r, members_event);
                ck_assert_uint_lt(ms_until_report(&r), 100);
                ck_assert_uint_eq(r.n_reports, 1);
                fixture_fini(&r);
        }
}

/* Pods and virtual machines add many interfaces, and the interface that faces the clients may have been
 * created last. It must still be in the report. */
TEST(used_interfaces_survive_truncation)
{
        struct link_state_iface links[3 * NODEREPORT_LINKS_MAX];
        struct fixture r;

        for (size_t i = 0; i < ARRAY_LEN(links); i++) {
                links[i] = (struct link_state_iface){
                        .up = true, .arp = LINK_STATE_UNKNOWN, .ndp = LINK_STATE_UNKNOWN
                };
                (void)snprintf(links[i].name, sizeof(links[i].name), "tap%zu", i);
        }
        (void)snprintf(links[150].name, sizeof(links[150].name), "bond0");
        links[150].arp = LINK_STATE_USABLE;
        (void)snprintf(links[160].name, sizeof(links[160].name), "bond1");
        links[160].ndp = LINK_STATE_NO_CARRIER;
        fixture_init(&r, true);
        send_event(&r,
                (struct dataplane_event){
                        .type = DATAPLANE_LINKS, .links = links, .n_links = ARRAY_LEN(links) });
        run_until_idle(&r);
        ck_assert_ptr_nonnull(strstr(r.text, "bond0"));
        ck_assert_ptr_nonnull(strstr(r.text, "bond1"));
        ck_assert_ptr_nonnull(strstr(r.text, "\"tap61\""));
        ck_assert_ptr_null(strstr(r.text, "\"tap62\""));
        fixture_fini(&r);
}

static size_t unannounced_ips(void *, struct ip *ips, size_t max)
{
        ck_assert_uint_ge(max, 3);
        for (uint8_t i = 0; i < 3; i++)
                ips[i] = (struct ip){ IP_V4, { 192, 0, 2, (uint8_t)(100 + i) } };
        return 3;
}

static void wait_for_report(struct fixture *r, const char *want)
{
        while (!strstr(r->text, want))
                (void)uv_run(&r->loop, UV_RUN_ONCE);
}

static size_t count_in_log(int log_fd, const char *wanted)
{
        char text[4096];
        ssize_t len = pread(log_fd, text, sizeof(text) - 1, 0);
        size_t n = 0;

        ck_assert_int_ge(len, 0);
        text[len] = '\0';
        for (const char *at = text; (at = strstr(at, wanted)); at++)
                n++;
        return n;
}

static struct series *kernel_answers(struct metrics *reg)
{
        return metrics_series(
                metrics_family(reg, METRIC_GAUGE, "metallb_layer2_kernel_answers", "", nullptr, nullptr, 0),
                nullptr);
}

/* Puts Service addresses on kube-ipvs0, as kube-proxy does in IPVS mode. */
TEST(detects_kernel_arp_replies)
{
        static const struct link_state_iface a0 = {
                .name = "a0", .mac = { 2, 0, 0, 0, 0, 0x0a }, .up = true
        };
        struct ip_prefix lan, containers;
        const struct link_state_iface both[] = {
                { .name = "a0", .up = true, .subnets = &lan, .n_subnets = 1 },
                { .name = "br0", .up = true, .subnets = &containers, .n_subnets = 1 }
        };
        struct fixture r = {};
        struct l2report_conf conf = { .loop = &r.loop, .unannounced_ips = unannounced_ips, .ctx = &r };
        char path[] = "/tmp/check_selfreport.XXXXXX";
        int log_fd = mkstemp(path);
        struct series *kernel_replies;

        ck_assert(log_fd >= 0 && unlink(path) == 0);
        log_set_fd(log_fd);
        ck_assert_int_eq(ip_prefix_parse(&lan, "192.0.2.0/24", nullptr), 0);
        ck_assert_int_eq(ip_prefix_parse(&containers, "172.17.0.0/16", nullptr), 0);
        if (!lan_new())
                return;
        lan_veth("a0", "b0", 0);
        lan_veth("kube-ipvs0", "b1", 1);
        lan_veth("br0", "b2", 2);
        lan_sysctl(false, "net/ipv4/conf/all/arp_ignore", "0");
        lan_sysctl(false, "net/ipv4/conf/a0/arp_ignore", "0");
        lan_ip("addr add 192.0.2.5/32 dev kube-ipvs0");
        lan_ip("addr add 192.0.2.101/32 dev kube-ipvs0");
        ck_assert_int_eq(uv_loop_init(&r.loop), 0);
        conf.reg = metrics_new();
        start(&r, conf, 20, false);
        kernel_replies = kernel_answers(conf.reg);
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_LINKS, .links = &a0, .n_links = 1 });
        wait_for_report(&r, "\"wrong\":[{\"ip\":\"192.0.2.101\",\"s\":\"kernel\",\"if\":\"kube-ipvs0\"}]");
        ck_assert_double_eq(series_value(kernel_replies), 1);
        lan_ip("addr add 192.0.2.102/32 dev kube-ipvs0");
        wait_for_report(&r, "192.0.2.102");
        ck_assert_double_eq(series_value(kernel_replies), 2);
        ck_assert_uint_eq(count_in_log(log_fd, "\"strictARP\""), 1);
        ck_assert_uint_eq(count_in_log(log_fd, "set strictARP: true"), 1);
        lan_sysctl(false, "net/ipv4/conf/all/arp_ignore", "1"); /* This is the effect of strictARP. */
        while (strstr(r.text, "kernel"))
                (void)uv_run(&r.loop, UV_RUN_ONCE);
        ck_assert_double_eq(series_value(kernel_replies), 0);
        /* Now be strict only on the LAN interface, not on the container bridge. No problem may be
         * reported. */
        lan_sysctl(false, "net/ipv4/conf/all/arp_ignore", "0");
        lan_sysctl(false, "net/ipv4/conf/a0/arp_ignore", "1");
        lan_sysctl(false, "net/ipv4/conf/br0/arp_ignore", "0");
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_LINKS, .links = both, .n_links = 2 });
        for (uint64_t end = uv_now(&r.loop) + 70000; uv_now(&r.loop) < end;)
                (void)uv_run(&r.loop, UV_RUN_ONCE);
        ck_assert_double_eq(series_value(kernel_replies), 0);
        fixture_fini(&r);
        (void)metrics_free(conf.reg);
        log_set_fd(1);
        (void)close(log_fd);
}

#define ONLY_IPVS \
        "\"wrong\":[{\"ip\":\"192.0.2.101\",\"s\":\"kernel\",\"if\":\"kube-ipvs0\"}]", \
                "set strictARP: true", "--self-test-interval", 1

static const struct {
        bool is_selftest_off;
        const char *subnet, *wrong, *advice, *other_advice;
        double n_replies;
} floating_cases[] = {
        { false, "192.0.2.0/24",
                "\"wrong\":[{\"ip\":\"192.0.2.100\",\"s\":\"kernel\",\"if\":\"a0\"},"
                "{\"ip\":\"192.0.2.101\",\"s\":\"kernel\",\"if\":\"kube-ipvs0\"}]",
                "if a provider routes the IP, set the speaker flag --self-test-interval=0. Otherwise remove the IP from that interface, unless it is the node's own address",
                "strictARP: true", 2 },
        { true, "192.0.2.0/24", ONLY_IPVS },
        { false, "198.51.100.0/24", ONLY_IPVS },
        { false, "192.0.2.100/32", ONLY_IPVS },
};

/* The first address is on the node's own interface, as a floating IP is. The log names only the first reply. */
TEST(ip_that_may_be_floating_is_reported_only_for_ipvs, .rows = ARRAY_LEN(floating_cases))
{
        struct ip_prefix subnet;
        const struct link_state_iface a0 = { .name = "a0", .up = true, .subnets = &subnet, .n_subnets = 1 };
        struct fixture r = {};
        struct l2report_conf conf = { .loop = &r.loop,
                .unannounced_ips = unannounced_ips,
                .is_selftest_off = floating_cases[_i].is_selftest_off };
        char path[] = "/tmp/check_selfreport.XXXXXX";
        int log_fd;

        if (!lan_new())
                return;
        ck_assert_int_eq(ip_prefix_parse(&subnet, floating_cases[_i].subnet, nullptr), 0);
        log_fd = mkstemp(path);
        ck_assert(log_fd >= 0 && unlink(path) == 0);
        log_set_fd(log_fd);
        lan_veth("a0", "b0", 0);
        lan_veth("kube-ipvs0", "b1", 1);
        lan_sysctl(false, "net/ipv4/conf/all/arp_ignore", "0");
        lan_sysctl(false, "net/ipv4/conf/a0/arp_ignore", "0");
        lan_ip("addr add 192.0.2.100/32 dev a0");
        lan_ip("addr add 192.0.2.101/32 dev kube-ipvs0");
        ck_assert_int_eq(uv_loop_init(&r.loop), 0);
        conf.reg = metrics_new();
        start(&r, conf, 20, false);
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_LINKS, .links = &a0, .n_links = 1 });
        wait_for_report(&r, "\"wrong\"");
        ck_assert_msg(strstr(r.text, floating_cases[_i].wrong), "%s", r.text);
        ck_assert_double_eq(series_value(kernel_answers(conf.reg)), floating_cases[_i].n_replies);
        ck_assert_uint_eq(count_in_log(log_fd, floating_cases[_i].advice), 1);
        ck_assert_uint_eq(count_in_log(log_fd, floating_cases[_i].other_advice), 0);
        fixture_fini(&r);
        (void)metrics_free(conf.reg);
        log_set_fd(1);
        (void)close(log_fd);
}

TEST(reports_without_memberlist)
{
        struct dataplane_node_status self = {};
        struct fixture r;

        fixture_init(&r, false);
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_NODE_STATUS, .node_status = &self });
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_LEFT });
        run_until_idle(&r);
        ck_assert_uint_eq(r.n_reports, 1);
        ck_assert_str_eq(r.text, "{\"v\":7,\"ver\":\"" VERSION "\",\"allnodes\":true}");
        fixture_fini(&r);
}

TEST(close_cancels_pending_report)
{
        struct fixture r;

        fixture_init(&r, true);
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_LINKS, .links = &eth0, .n_links = 1 });
        l2report_close(r.reporter, on_closed, &r);
        send_event(&r, (struct dataplane_event){ .type = DATAPLANE_LINKS, .links = &eth0, .n_links = 1 });
        fixture_fini(&r);
        ck_assert_uint_eq(r.n_reports, 0);
}

UNIT_MAIN(.virtual_clock = true);
