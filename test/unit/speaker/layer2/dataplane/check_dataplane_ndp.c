/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the dataplane thread on a real LAN with IPv6: neighbor solicitations, DAD probes, multicast groups,
 * and the Linux kernel as a client. */
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "speaker/layer2/net/ndp.h"
#include "speaker/layer2/net/neigh.h"
#include "test/lib/speaker/dataplane_fixture.h"
#include "test/lib/unit.h"

constexpr int A0 = 0x000a;

static const uint8_t a0_mac[6] = { 2, 0, 0, 0, 0, 0x0a };

TEST(replies_only_for_owned_vips)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "fd00::10", "fd00::11", "192.0.2.10");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "fd00::10"), A0);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "192.0.2.10"), A0);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "fd00::11", "fd00::10"), 1);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "fd00::12", "fd00::10"), 0);
        /* This address has the same low bits as an owned VIP. */
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "fd01::10", "fd00::10"), 0);
        ck_assert_double_ge(
                dataplane_fixture_metric(&b, "metallb_layer2_responses_sent{ip=\"fd00::10\"}"), 1);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "fd00::10");
        /* The remaining VIP's announcement burst continues. */
        dataplane_fixture_until_announced(&b, b0, "fd00::10", A0);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "fd00::11", "fd00::10"), 0);
        dataplane_fixture_stop(&b);
}

/* Returns the next neighbor advertisement for @vip. Fails the test if none arrives. */
static struct ndp_msg next_advert(struct dataplane_fixture *b, int fd, const char *vip)
{
        struct ndp_msg m;
        uint8_t frame[2048];
        struct ip ip;

        ck_assert_int_eq(ip_parse(&ip, vip), 0);
        for (unsigned i = 0; i < 60000; i++) {
                size_t len = lan_receive(fd, frame);

                if (len == 0)
                        dataplane_fixture_step(b);
                else if (ndp_parse(&m, frame, len) == 0 && m.type == NDP_ADVERT &&
                        memcmp(m.target, ip.b, 16) == 0)
                        return m;
        }
        ck_abort_msg("no advertisement of %s", vip);
        return m;
}

/* A reachability probe is addressed to the VIP itself and to the owner's MAC address. */
TEST(replies_to_unicast_solicitation, .rows = 2)
{
        uint8_t frame[128];
        struct ndp_msg request, m;
        struct dataplane_fixture b;
        size_t len;
        int b0 = dataplane_fixture_start_answering(&b, "fd00::10");

        len = dataplane_fixture_build_request(frame, "fd00::10", "fd00::99");
        ck_assert_int_eq(ndp_parse(&request, frame, len), 0);
        memcpy(request.eth_dst, a0_mac, 6);
        memcpy(request.dst, request.target, 16);
        request.has_lladdr = _i == 0; /* Test both with and without the source link-layer address option. */
        lan_send(b0, frame, ndp_build(frame, &request));
        do {
                m = next_advert(&b, b0, "fd00::10");
        } while (memcmp(m.dst, request.src, 16) != 0);
        ck_assert_mem_eq(m.eth_dst, dataplane_fixture_client_mac, 6);
        ck_assert_mem_eq(m.eth_src, a0_mac, 6);
        ck_assert_mem_eq(m.src, request.target, 16);
        ck_assert_int_eq(m.flags, NDP_SOLICITED | NDP_OVERRIDE);
        ck_assert(m.has_lladdr && eth_mac_equal(m.lladdr, a0_mac));
        dataplane_fixture_stop(&b);
}

/* A host that runs duplicate address detection must learn that the address is in use (RFC 4862). */
TEST(replies_to_dad_probe)
{
        struct dataplane_fixture b;
        struct ndp_msg m;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, &(struct dataplane_conf){ .refresh_ms = UINT32_MAX });
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "fd00::10");
        for (unsigned i = 0; i < 5; i++)
                (void)next_advert(&b, b0, "fd00::10"); /* Consume the initial announcement burst. */
        dataplane_fixture_request(b0, "fd00::10", nullptr);
        m = next_advert(&b, b0, "fd00::10");
        ck_assert_int_eq(m.flags, NDP_OVERRIDE);
        ck_assert_mem_eq(m.eth_dst, "\x33\x33\0\0\0\x01", 6);
        ck_assert_mem_eq(m.dst, "\xff\x02\0\0\0\0\0\0\0\0\0\0\0\0\0\x01", 16);
        ck_assert_uint_eq(b.n_conflicts, 0);
        dataplane_fixture_stop(&b);
}

static const struct {
        const char *name;
        size_t at, n;
        uint8_t bytes[6];
        const char *counter; /* The expected drop reason; nullptr if the kernel filter drops the frame. */
} ignored_cases[] = {
        { "hop limit 64", 21, 1, { 64 }, nullptr },
        { "checksum", 56, 2, { 0xde, 0xad }, "malformed" },
        { "code 1", 55, 1, { 1 }, "malformed" },
        { "option of length 0", 79, 1, {}, "malformed" },
        { "unicast to another host", 0, 6, { 2, 9, 9, 9, 9, 9 }, nullptr },
        { "fragment", 20, 1, { 44 }, nullptr },
        { "target is multicast", 62, 1, { 0xff }, "malformed" },
};

static bool counted(struct dataplane_fixture *b, const void *reason)
{
        char series[128];

        (void)snprintf(series, sizeof(series), "metallb_layer2_dropped_total{protocol=\"ndp\",reason=\"%s\"}",
                (const char *)reason);
        return dataplane_fixture_metric(b, series) >= 1;
}

TEST(ignores_invalid_and_unrelated_frames, .rows = ARRAY_LEN(ignored_cases))
{
        uint8_t frame[128], mac[6];
        struct dataplane_fixture b;
        size_t len;
        int b0 = lan_new_with_link();

        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "fd00::10", "fd00::11");
        (void)dataplane_fixture_until_answered(&b, b0, "fd00::10");
        (void)dataplane_fixture_until_answered(&b, b0, "fd00::11");
        while (dataplane_fixture_answered(b0, "fd00::11", mac))
                continue;
        len = dataplane_fixture_build_request(frame, "fd00::11", "fd00::99");
        memcpy(frame + ignored_cases[_i].at, ignored_cases[_i].bytes, ignored_cases[_i].n);
        lan_send(b0, frame, len);
        (void)dataplane_fixture_answers_before(&b, b0, "fd00::12", "fd00::10");
        ck_assert_msg(
                !dataplane_fixture_answered(b0, "fd00::11", mac), "%s: was answered", ignored_cases[_i].name);
        if (ignored_cases[_i].counter)
                dataplane_fixture_until(&b, counted, ignored_cases[_i].counter, ignored_cases[_i].name);
        dataplane_fixture_stop(&b);
}

TEST(reports_conflict)
{
        uint8_t frame[NDP_FRAME_LEN];
        struct dataplane_fixture b;
        struct ip ip;
        int b0 = lan_new_with_link();

        dataplane_fixture_start_with_memberlist(&b);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "fd00::10");
        (void)dataplane_fixture_until_answered(&b, b0, "fd00::10");
        ck_assert_int_eq(ip_parse(&ip, "fd00::10"), 0);
        ndp_build_announcement(frame, &ip, dataplane_fixture_client_mac);
        lan_send(b0, frame, sizeof(frame));
        dataplane_fixture_until(&b, dataplane_fixture_has_conflict, nullptr, "a conflict is told");
        ck_assert(ip_equal(&b.conflict.ip, &ip));
        ck_assert_mem_eq(b.conflict.mac, dataplane_fixture_client_mac, 6);
        ck_assert_str_eq(b.conflict.link, "a0");
        dataplane_fixture_stop(&b);
}

struct group_expectation {
        const char *interface, *group; /* In the format of /proc/net/igmp6. */
        bool member;
};

static bool group_matches(struct dataplane_fixture *, const void *arg)
{
        const struct group_expectation *g = arg;
        FILE *f = fopen("/proc/net/igmp6", "r");
        char line[256], name[32], group[40];
        bool member = false;

        ck_assert_ptr_nonnull(f);
        while (fgets(line, sizeof(line), f))
                if (sscanf(line, "%*d %31s %39s", name, group) == 2 && strcmp(name, g->interface) == 0)
                        member |= strcmp(group, g->group) == 0;
        (void)fclose(f);
        return member == g->member;
}

static void until_group(struct dataplane_fixture *b, const char *interface, const char *group, bool member)
{
        const struct group_expectation g = { interface, group, member };

        dataplane_fixture_until(b, group_matches, &g, member ? "the group is joined" : "the group is left");
}

#define G10 "ff0200000000000000000001ff000010"
#define G11 "ff0200000000000000000001ff000011"

TEST(joins_solicited_node_groups)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        lan_veth("a1", "b1", 1);
        dataplane_fixture_start(&b, nullptr);
        /* These two addresses share one solicited-node group. */
        DATAPLANE_FIXTURE_PUBLISH(&b, "a0", "fd00::10", "fd01::10");
        until_group(&b, "a0", G10, true);
        until_group(&b, "a1", G10, false);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "fd00::10", "fd00::11");
        until_group(&b, "a1", G10, true);
        until_group(&b, "a1", G11, true);
        until_group(&b, "a0", G11, true);
        lan_ip("link del a1"); /* An interface that appears later must join too. */
        lan_veth("a1", "b1", 1);
        until_group(&b, "a1", G10, true);
        /* This MTU is too small for IPv6, so the kernel drops all of the interface's groups. */
        lan_ip("link set a0 mtu 1000");
        until_group(&b, "a0", G10, false);
        lan_ip("link set a0 mtu 1500");
        until_group(&b, "a0", G10, true);
        until_group(&b, "a0", G11, true);
        lan_ip("link set a0 down");
        lan_ip("link set a0 up");
        until_group(&b, "a0", G10, true);
        (void)dataplane_fixture_until_answered(&b, b0, "fd00::10");
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "fd00::11");
        until_group(&b, "a0", G10, false);
        until_group(&b, "a1", G10, false);
        until_group(&b, "a1", G11, true);
        ck_assert_msg(b.n_warnings == 0, "%s", b.last_warning);
        dataplane_fixture_stop(&b);
        until_group(&b, "a0", G11, false);
}

/* The kernel rejects a join on an interface that was removed, or whose MTU is too small for IPv6, before
 * netlink reports the change. */
TEST(removed_interface_causes_no_join_warning)
{
        enum { ADDRESSES = 500, ROUNDS = 25 };
        const char *texts[ADDRESSES + 1] = {};
        char text[ADDRESSES][24];
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        for (unsigned i = 0; i < ADDRESSES; i++) {
                (void)snprintf(text[i], sizeof(text[i]), "fd00::20:%x", i * 16);
                texts[i] = text[i];
        }
        dataplane_fixture_start(&b, nullptr);
        dataplane_fixture_publish(&b, nullptr, texts);
        (void)dataplane_fixture_until_answered(&b, b0, text[0]);
        for (unsigned i = 0; i < ROUNDS; i++) {
                lan_veth("a1", "b1", 1);
                for (unsigned k = 0; k < i; k++)
                        dataplane_fixture_step(&b);
                lan_ip(i % 2 ? "link del a1" : "link set a1 mtu 1000");
                for (unsigned k = 0; k < 20; k++)
                        dataplane_fixture_step(&b);
                if (i % 2 == 0)
                        lan_ip("link del a1");
        }
        ck_assert_msg(b.n_warnings == 0, "%s", b.last_warning);
        dataplane_fixture_stop(&b);
}

static const struct many_groups_case {
        unsigned n;
        /* The sysctl that limits a socket's option memory; nullptr leaves the value unchanged. */
        const char *optmem_max;
} many_groups_cases[] = {
        { 700, nullptr }, /* More than twice MCAST_PER_SOCKET_MAX. */
        { 200, "2048" }, /* A socket then holds about thirty groups, and no sizable filter program. */
};

static bool group_count_is(struct dataplane_fixture *, const void *n)
{
        FILE *f = fopen("/proc/net/igmp6", "r");
        char line[256], group[40];
        unsigned have = 0;

        ck_assert_ptr_nonnull(f);
        while (fgets(line, sizeof(line), f))
                if (sscanf(line, "%*d a0 %39s", group) == 1)
                        have += strncmp(group, "ff0200000000000000000001ff10", 28) == 0;
        (void)fclose(f);
        return have == *(const unsigned *)n;
}

static unsigned open_files(void)
{
        unsigned n = 0;
        DIR *d = opendir("/proc/self/fd");

        ck_assert_ptr_nonnull(d);
        while (readdir(d))
                n++;
        (void)closedir(d);
        return n;
}

/* Memberships are spread over several sockets. A filter that is too large for the kernel is replaced by a
 * more permissive filter. */
TEST(spreads_many_groups_over_sockets, .rows = ARRAY_LEN(many_groups_cases))
{
        const unsigned n = many_groups_cases[_i].n, none = 0, one = 1;
        unsigned files;
        const char **texts = calloc(n + 1, sizeof(char *));
        char (*text)[24] = calloc(n, sizeof(*text)), last[24];
        struct dataplane_fixture b;
        int b0;

        ck_assert(texts && text);
        b0 = lan_new_with_link();
        if (many_groups_cases[_i].optmem_max)
                lan_sysctl(false, "net/core/optmem_max", many_groups_cases[_i].optmem_max);
        for (unsigned i = 0; i < n; i++) {
                /* Leave gaps, so that the filter cannot merge the addresses into ranges. */
                (void)snprintf(text[i], sizeof(text[i]), "fd00::10:%x", i * 16);
                texts[i] = text[i];
        }
        (void)snprintf(last, sizeof(last), "%s", text[n - 1]);
        dataplane_fixture_start(&b, nullptr);
        dataplane_fixture_publish(&b, nullptr, texts);
        dataplane_fixture_until(&b, group_count_is, &n, "all groups are joined");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "fd00::10:0"), A0);
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, last), A0);
        ck_assert_uint_eq(dataplane_fixture_answers_before(&b, b0, "fd00::10:1", last), 0);
        if (many_groups_cases[_i].optmem_max)
                ck_assert_double_ge(
                        dataplane_fixture_metric(
                                &b, "metallb_layer2_dropped_total{protocol=\"ndp\",reason=\"unowned\"}"),
                        1);
        ck_assert_msg(b.n_warnings == 0, "%s", b.last_warning);
        files = open_files();
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, last);
        dataplane_fixture_until(&b, group_count_is, &one, "all but one are left");
        dataplane_fixture_publish(&b, nullptr, texts);
        dataplane_fixture_until(&b, group_count_is, &n, "all are joined again");
        ck_assert_uint_eq(open_files(), files); /* The existing sockets are reused. */
        dataplane_fixture_stop(&b);
        ck_assert(group_count_is(&b, &none));
        free(text);
        free(texts);
}

/* IPv6 is disabled on the node's interface, but the packet socket still sends and receives frames. */
TEST(replies_with_ipv6_disabled_on_interface)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();

        lan_sysctl(false, "net/ipv6/conf/a0/disable_ipv6", "1");
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "fd00::10");
        ck_assert_uint_eq(dataplane_fixture_until_answered(&b, b0, "fd00::10"), A0);
        dataplane_fixture_until_announced(&b, b0, "fd00::10", A0);
        ck_assert_msg(!strstr(b.last_warning, "neighbor cache"), "%s", b.last_warning);
        dataplane_fixture_stop(&b);
}

static void count_own_entry(void *ctx, const struct ip *ip, const uint8_t mac[static 6])
{
        *(unsigned *)ctx += ip->b[0] == 0xfd && eth_mac_equal(mac, a0_mac);
}

/* The kernel would put the former owner's MAC address into Redirects. The second VIP has no entry, and gets none. */
TEST(announcement_corrects_the_nodes_own_neighbor_entry)
{
        struct dataplane_fixture b;
        int b0 = lan_new_with_link();
        unsigned n_entries = 0;
        struct ndp_msg m;

        lan_ip("addr add fd00::1/64 dev a0 nodad");
        lan_ip("neigh add fd00::10 lladdr 02:00:00:00:00:99 dev a0 nud stale");
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "fd00::10", "fd00::11");
        for (unsigned i = 0; i < 2; i++) {
                m = next_advert(&b, b0, "fd00::10");
                ck_assert_mem_eq(m.src, m.target, 16); /* The kernel's copy stays off the LAN. */
        }
        ck_assert_int_eq(neigh_read(count_own_entry, &n_entries), 0);
        ck_assert_uint_eq(n_entries, 1);
        ck_assert_msg(b.n_warnings == 0, "%s", b.last_warning);
        dataplane_fixture_stop(&b);
}

/* Counts the frames from the client's kernel that arrive at a0: [0] multicast solicitations for the VIP, [1]
 * unicast solicitations, and [2] UDP datagrams, which require a resolved neighbor. */
static void count_client(int a0, unsigned counts[3])
{
        uint8_t frame[2048];
        struct ndp_msg m;
        size_t len;

        while ((len = lan_receive(a0, frame)) > 0) {
                if (ndp_parse(&m, frame, len) == 0 && m.type == NDP_SOLICIT && m.target[15] == 0x10)
                        counts[m.eth_dst[0] == 0x33 ? 0 : 1]++;
                else if (len > 54 && eth_get_be16(frame + 12) == ETH_TYPE_IPV6 && frame[20] == IPPROTO_UDP &&
                        eth_mac_equal(frame, a0_mac))
                        counts[2]++;
        }
}

/* Linux resolves the VIP, keeps using it, and confirms it repeatedly with unicast solicitations. If a
 * solicitation went unanswered, Linux would fall back to multicast. */
TEST(real_client_stays_reachable)
{
        struct sockaddr_in6 to = { .sin6_family = AF_INET6, .sin6_port = htons(9) };
        unsigned counts[3] = {};
        struct dataplane_fixture b;
        int b0, a0, udp;

        b0 = lan_new_with_link();
        lan_sysctl(true, "net/ipv6/neigh/b0/base_reachable_time_ms", "200");
        lan_sysctl(true, "net/ipv6/neigh/b0/delay_first_probe_time", "0");
        lan_sysctl(true, "net/ipv6/neigh/b0/retrans_time_ms", "300");
        lan_ip_remote("addr add fd00::2/64 dev b0 nodad");
        udp = lan_udp6(true);
        a0 = lan_socket("a0", false);
        dataplane_fixture_start(&b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(&b, nullptr, "fd00::10");
        (void)dataplane_fixture_until_answered(&b, b0, "fd00::10");
        ck_assert_int_eq(inet_pton(AF_INET6, "fd00::10", &to.sin6_addr), 1);
        count_client(a0, counts);
        memset(counts, 0, sizeof(counts));
        for (unsigned i = 0; counts[1] < 3; i++) {
                ck_assert_msg(
                        i < 4000, "%u multicast, %u unicast, %u datagrams", counts[0], counts[1], counts[2]);
                /* May fail while the address is being resolved. */
                (void)sendto(udp, "x", 1, 0, (struct sockaddr *)&to, sizeof(to));
                for (unsigned k = 0; k < 10; k++)
                        dataplane_fixture_step(&b);
                count_client(a0, counts);
        }
        ck_assert_uint_gt(counts[2], 3);
        ck_assert_uint_le(counts[0], 1);
        dataplane_fixture_stop(&b);
}

UNIT_MAIN(.timeout_s = 90);
