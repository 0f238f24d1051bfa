/* SPDX-License-Identifier: Apache-2.0 */
/* Tests reach.h against the kernel of another network namespace, over a veth pair. Loop tests run for IPv4 and
 * for IPv6. */
#include <linux/sockios.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "speaker/layer2/net/reach.h"
#include "speaker/layer2/net/reach_hosts.h"
#include "test/lib/speaker/lan.h"
#include "test/lib/unit.h"

constexpr int QUIET_MS = 100; /* how long to wait for a reply that must not come */
constexpr int WAIT_MS = 5000;

static const uint8_t remote_mac[6] = { 2, 0, 0, 0, 1, 0x0b }, absent_mac[6] = { 2, 0, 0, 0, 1, 0x0c };
static const char *const prefix[] = { "192.0.2.", "2001:db8::" };

static uv_loop_t loop;
static struct reach *reach;
static struct linktab_addr addrs[3];
static struct linktab_link local;
static struct {
        unsigned n, ifindex;
        uint32_t token;
        uint8_t mac[6], message[REACH_MESSAGE_MAX];
        size_t n_message;
        unsigned n_queries;
        bool refuse_queries;
        bool close, closed; /* close: the next reply closes the module */
} seen;

static void on_closed(void *)
{
        seen.closed = true;
}

static void on_reply(void *, const uint8_t mac[static 6], uint32_t token, bool)
{
        seen.n++;
        seen.token = token;
        memcpy(seen.mac, mac, 6);
        if (seen.close)
                reach_close(reach, on_closed, nullptr);
}

static void on_message(
        void *ctx, unsigned ifindex, const uint8_t mac[static 6], const uint8_t *bytes, size_t n)
{
        seen.ifindex = ifindex;
        seen.n_message = n;
        memcpy(seen.message, bytes, n);
        on_reply(ctx, mac, 0, false);
}

static bool allow_query(void *, const struct ip *)
{
        seen.n_queries += !seen.refuse_queries;
        return !seen.refuse_queries;
}

constexpr int QUERY_MS = 133;

static const struct reach_conf conf = { on_reply, on_message, nullptr, allow_query, QUERY_MS, nullptr };

static struct ip host(int family, unsigned n)
{
        char text[IP_TEXT_MAX];
        struct ip ip;

        (void)snprintf(text, sizeof(text), "%s%u", prefix[family], n);
        ck_assert_int_eq(ip_parse(&ip, text), 0);
        return ip;
}

/* Runs the loop until a callback was called or @ms have passed. Returns the number of callbacks. */
static unsigned run(unsigned ms)
{
        seen.n = 0;
        for (uint64_t until = uv_hrtime() + ms * 1000000ull; seen.n == 0 && uv_hrtime() < until;) {
                (void)usleep(1000);
                (void)uv_run(&loop, UV_RUN_NOWAIT);
        }
        return seen.n;
}

static void expect_reply(uint32_t token)
{
        ck_assert_uint_eq(run(WAIT_MS), 1);
        ck_assert_uint_eq(seen.token, token);
        ck_assert_mem_eq(seen.mac, remote_mac, 6);
}

/* The local kernel does not have the addresses in `local`, so every RST comes from the code under test. */
static void setup(void)
{
        memset(&seen, 0, sizeof(seen));
        ck_assert(lan_new());
        lan_veth("a0", "b0", 1);
        lan_ip("addr add 192.0.2.3/24 dev a0");
        lan_ip("addr add 2001:db8::3/64 dev a0");
        lan_ip_remote("addr add 192.0.2.2/24 dev b0");
        lan_ip_remote("addr add 2001:db8::2/64 dev b0 nodad");
        lan_ip_remote("addr add fe80::2/64 dev b0 nodad");
        local = (struct linktab_link){
                .index = if_nametoindex("a0"), .mac = { 2, 0, 0, 0, 1, 0x0a }, .addrs = addrs, .n_addrs = 3
        };
        addrs[0].ip = host(0, 1);
        addrs[1].ip = host(1, 1);
        ck_assert_int_eq(ip_parse(&addrs[2].ip, "fe80::1"), 0);
        for (size_t i = 0; i < ARRAY_LEN(addrs); i++) {
                char text[IP_TEXT_MAX];

                lan_ip_remote("neigh add %s lladdr 02:00:00:00:01:0a dev b0", ip_format(&addrs[i].ip, text));
        }
        ck_assert_int_eq(uv_loop_init(&loop), 0);
        reach = reach_new(&loop, &conf);
        /* IPv6 starts to work a moment after the link comes up. */
        for (unsigned i = 0; i < 50 && seen.n == 0; i++)
                if (reach_echo(reach, &local, remote_mac, nullptr, 0))
                        (void)run(QUIET_MS);
        while (run(10) > 0)
                continue;
}

static void close_reach(void)
{
        if (!seen.close)
                reach_close(reach, on_closed, nullptr);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert(seen.closed);
}

static void teardown(void)
{
        close_reach();
        ck_assert_int_eq(uv_loop_close(&loop), 0);
}

static void enter_namespace(int socket_fd)
{
        int ns = ioctl(socket_fd, SIOCGSKNS);

        ck_assert_int_eq(setns(ns, CLONE_NEWNET), 0);
        (void)close(ns);
}

static void listen_remote(uint16_t port)
{
        const struct sockaddr_in6 at = { .sin6_family = AF_INET6, .sin6_port = htons(port) };
        int here = lan_udp6(false), fd;

        enter_namespace(lan_udp6(true));
        fd = socket(AF_INET6, SOCK_STREAM, 0);
        ck_assert_int_eq(bind(fd, (const struct sockaddr *)&at, sizeof(at)), 0);
        ck_assert_int_eq(listen(fd, 8), 0);
        enter_namespace(here);
}

TEST(syn_is_answered_and_reset, .rows = 2)
{
        const struct ip ip = host(_i, 2);

        ck_assert(reach_syn(reach, &local, remote_mac, &ip, 80, UINT32_MAX)); /* a closed port */
        expect_reply(UINT32_MAX);
        listen_remote(80);
        /* These tokens share a source port, so the second is answered only if the first connection was reset. */
        for (uint32_t token = 0x70000005; token <= 0x70001005; token += 0x1000) {
                ck_assert(reach_syn(reach, &local, remote_mac, &ip, 80, token));
                expect_reply(token);
        }
        ck_assert(reach_syn(reach, &local, absent_mac, &ip, 80, 6));
        ck_assert_uint_eq(run(QUIET_MS), 0);
        local.n_addrs = 0;
        ck_assert(!reach_syn(reach, &local, remote_mac, &ip, 80, 7));
}

TEST(resets_are_limited_to_sent_syns)
{
        const struct ip ip = host(0, 2);
        int fd = lan_socket("b0", true);
        unsigned n_resets = 0;
        uint8_t frame[2048];
        struct reach_frame f;

        ck_assert(reach_syn(reach, &local, absent_mac, &ip, 80, 5));
        /* Turn a SYN into its SYN-ACK, first for the token that was sent and then for another one. */
        for (uint8_t i = 0; i < 10; i++) {
                const uint8_t token = i < 5 ? 5 : 6;

                ck_assert(reach_build_syn(&f, &local, local.mac, &ip, REACH_PORT_FIRST + token, token));
                memcpy(f.bytes + 6, remote_mac, 6);
                f.bytes[45] = token + 1;
                f.bytes[47] = 0x12;
                lan_send(fd, f.bytes, f.len);
                expect_reply(token);
        }
        while (lan_receive(fd, frame) > 0)
                n_resets += eth_get_be16(frame + 12) == REACH_ETH_IPV4 && frame[47] == 0x04;
        ck_assert_uint_eq(n_resets, 2);
}

TEST(echo_is_answered, .rows = 2)
{
        const struct ip ip = host(_i, 2);

        ck_assert(reach_echo(reach, &local, remote_mac, &ip, 0x12345678));
        expect_reply(0x12345678);
        ck_assert(reach_echo(reach, &local, remote_mac, nullptr, 2));
        expect_reply(2);
        ck_assert(reach_echo(reach, &local, absent_mac, nullptr, 3));
        ck_assert_uint_eq(run(QUIET_MS), 0);
}

TEST(resolve_reports_the_mac, .rows = 4)
{
        const struct ip ip = host(_i % 2, 2), absent = host(_i % 2, 9);

        if (_i >= 2)
                local.n_addrs = 0;
        ck_assert(reach_resolve(reach, &local, &absent, 1));
        ck_assert(reach_resolve(reach, &local, &ip, 2));
        expect_reply(2);
        (void)run(2100); /* The first request expires, so it does not match the next reply. */
        ck_assert(reach_resolve(reach, &local, &ip, 3));
        expect_reply(3);
}

TEST(gateway_is_a_witness, .rows = 2)
{
        lan_ip("route add default via %s2", prefix[_i]);
        ck_assert(reach_witnesses(reach, &local, 1));
        expect_reply(1);
}

TEST(live_neighbor_is_found_among_dead_ones, .rows = 2)
{
        uint32_t token = 0;

        ck_assert(!reach_witnesses(reach, &local, token));
        lan_ip("neigh add %s2 lladdr 02:00:00:00:01:0b dev a0 nud stale", prefix[_i]);
        for (unsigned i = 10; i < 25; i++)
                lan_ip("neigh add %s%u lladdr 02:00:00:00:01:0c dev a0 nud stale", prefix[_i], i);
        (void)run(1100); /* The cached table expires. */
        do {
                ck_assert_uint_lt(token, 5);
                ck_assert(reach_witnesses(reach, &local, ++token));
        } while (run(QUIET_MS) == 0);
        while (run(QUIET_MS) > 0) /* The neighbor may answer both a ping and a query. */
                continue;
        ck_assert(reach_witnesses(reach, &local, 9)); /* The neighbor that replied is asked again at once. */
        ck_assert_uint_gt(run(WAIT_MS), 0);
        ck_assert_uint_eq(seen.token, 9);
        ck_assert_mem_eq(seen.mac, remote_mac, 6);
}

/* Calls reach_witnesses() @n times, and advances the loop's clock by at least @gap_ms after each call. Returns the
 * number of calls that got a reply. */
static unsigned ask_witnesses(unsigned n, unsigned gap_ms)
{
        unsigned answered = 0;

        for (uint32_t token = 100; token < 100 + n; token++) {
                (void)reach_witnesses(reach, &local, token);
                answered += run(gap_ms) > 0;
                while (run(gap_ms) > 0)
                        continue;
        }
        return answered;
}

TEST(gateway_that_answers_pings_gets_one_query, .rows = 2)
{
        lan_ip("route add default via %s2", prefix[_i]);
        ck_assert(reach_witnesses(reach, &local, 1)); /* The query finds the gateway's MAC. */
        expect_reply(1);
        for (uint32_t token = 2; token < 10; token++) {
                uint64_t answered_ms = uv_now(&loop);
                unsigned n_queries = seen.n_queries;

                (void)run(QUERY_MS / 3);
                ck_assert(reach_witnesses(reach, &local, token));
                if (token > 2 && uv_now(&loop) - answered_ms < QUERY_MS - 1) /* Load can stretch the pause. */
                        ck_assert_uint_eq(seen.n_queries, n_queries);
                ck_assert_uint_gt(run(WAIT_MS), 0);
        }
}

TEST(queries_for_dead_hosts_are_paced)
{
        uint64_t start_ms;

        lan_ip("route add default via 192.0.2.9");
        for (unsigned i = 10; i < 25; i++)
                lan_ip("neigh add 192.0.2.%u lladdr 02:00:00:00:01:0c dev a0 nud stale", i);
        start_ms = uv_now(&loop);
        ck_assert_uint_eq(ask_witnesses(20, 20), 0);
        ck_assert_uint_ge(seen.n_queries, 2);
        ck_assert_uint_le(seen.n_queries, 1 + (uv_now(&loop) - start_ms) / QUERY_MS);
}

TEST(neighbor_that_ignores_pings_is_found_behind_a_dead_gateway)
{
        lan_ip("route add default via 192.0.2.9");
        lan_ip("neigh add 192.0.2.2 lladdr 02:00:00:00:01:0b dev a0 nud stale");
        local.n_addrs = 0; /* Without an address, no ping is sent. */
        ck_assert(reach_witnesses(reach, &local, 1));
        for (uint32_t token = 2; token < 5; token++) { /* The host that replied is asked again. */
                ck_assert_uint_eq(run(QUERY_MS + 10), 0);
                uv_update_time(&loop);
                ck_assert(reach_witnesses(reach, &local, token));
                expect_reply(token);
        }
}

TEST(refused_queries_are_not_sent)
{
        const struct ip remote = host(0, 2);

        lan_ip("route add default via 192.0.2.2");
        seen.refuse_queries = true;
        ck_assert(!reach_witnesses(reach, &local, 1));
        ck_assert(!reach_resolve(reach, &local, &remote, 2));
        ck_assert_uint_eq(run(QUIET_MS), 0);
}

TEST(gateway_mac_is_resolved, .rows = 2)
{
        const struct ip gateway = host(_i, 2), vip = host(_i, 9);

        lan_ip("route add default via %s2", prefix[_i]);
        ck_assert(!reach_is_gateway(reach, &local, remote_mac, &vip));
        ck_assert_uint_eq(run(1100), 0); /* The learned MAC outlives the cached table. */
        ck_assert(reach_is_gateway(reach, &local, remote_mac, &vip));
        ck_assert(reach_is_gateway(reach, &local, remote_mac, nullptr));
        ck_assert(!reach_is_gateway(reach, &local, remote_mac, &gateway));
        ck_assert(!reach_is_gateway(reach, &local, absent_mac, &vip));
}

TEST(gateway_is_lacking_once_its_route_is_gone_and_not_while_it_is_silent, .rows = 2)
{
        lan_ip("route add default via %s9", prefix[_i]);
        ck_assert(!reach_lacks_gateway(reach, &local));
        lan_ip("route del default via %s9", prefix[_i]);
        ck_assert_uint_eq(run(1100), 0); /* The cached table expires. */
        ck_assert(reach_lacks_gateway(reach, &local));
}

TEST(gateway_is_not_lacking_if_the_routes_cannot_be_read)
{
        struct rlimit was;
        bool lacks;

        ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &was), 0);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 0, was.rlim_max }), 0);
        lacks = reach_lacks_gateway(reach, &local);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &was), 0);
        ck_assert(!lacks);
}

TEST(hosts_are_read_for_one_interface)
{
        const struct ip second = host(0, 5), recent = host(0, 7);
        const struct reach_host *gateway;
        struct reach_hosts h;

        lan_veth("a1", "b1", 2);
        lan_ip("route add default via 198.51.100.1 dev a1 onlink metric 9");
        lan_ip("neigh add 198.51.100.2 lladdr 02:00:00:00:02:0b dev a1");
        lan_ip("route add 203.0.113.0/24 via 192.0.2.9");
        lan_ip("route add default nexthop via 192.0.2.4 nexthop via 192.0.2.5");
        lan_ip("route add default via inet6 fe80::9 dev a0 table 7");
        lan_ip("neigh add 192.0.2.5 lladdr 02:00:00:00:01:0b dev a0");
        lan_ip("neigh add 192.0.2.6 lladdr 02:00:00:00:01:0c dev a0 nud stale");
        lan_ip("neigh add 192.0.2.7 lladdr 02:00:00:00:01:0c dev a0 nud reachable");
        ck_assert_int_eq(reach_hosts_read(&h, local.index), 0);
        ck_assert_uint_eq(h.n_gateways, 3);
        gateway = reach_hosts_gateway(&h, &second);
        ck_assert(gateway && eth_mac_equal(gateway->mac, remote_mac));
        ck_assert_uint_eq(h.n_neighbors, 2);
        ck_assert(ip_equal(&h.neighbors[0].ip, &recent));
}

TEST(message_arrives_without_padding, .rows = 2)
{
        static const uint8_t bytes[REACH_MESSAGE_MAX + 1] = { 1, 2, 3, [REACH_MESSAGE_MAX - 1] = 4 };
        const size_t n = _i ? REACH_MESSAGE_MAX : 3;
        struct linktab_link other = { .mac = { 2, 0, 0, 0, 1, 0x0b } };

        lan_ip("link add c0 address 02:00:00:00:01:0a up type veth peer name d0");
        lan_ip("link set d0 up");
        other.index = if_nametoindex("d0");
        ck_assert(!reach_send_message(reach, &other, local.mac, bytes, sizeof(bytes)));
        ck_assert(reach_send_message(reach, &other, absent_mac, bytes, n));
        ck_assert_uint_eq(run(QUIET_MS), 0);
        ck_assert(reach_send_message(reach, &other, local.mac, bytes, n));
        expect_reply(0);
        ck_assert_uint_eq(seen.ifindex, if_nametoindex("c0"));
        ck_assert_uint_eq(seen.n_message, n);
        ck_assert_mem_eq(seen.message, bytes, n);
}

TEST(sockets_are_opened_later)
{
        struct rlimit limit;

        close_reach();
        ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 0, limit.rlim_max }), 0);
        reach = reach_new(&loop, &conf);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
        ck_assert(!reach_echo(reach, &local, remote_mac, nullptr, 1));
        (void)run(1100);
        ck_assert(reach_echo(reach, &local, remote_mac, nullptr, 2));
        expect_reply(2);
}

TEST(no_callback_follows_close)
{
        const struct ip ip = host(0, 2);

        seen.close = true;
        for (uint32_t token = 1; token <= 3; token++)
                ck_assert(reach_resolve(reach, &local, &ip, token));
        expect_reply(1);
}

UNIT_MAIN(.timeout_s = 60, .setup = setup, .teardown = teardown);
