/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what follows from a peer's settings, and the causes that are named for failures. */
#include <errno.h>
#include <string.h>

#include "speaker/bgp/session/failure.h"
#include "test/lib/speaker/bgp_trace.h"
#include "test/lib/unit.h"

/* clang-format off */
#define NONE       { IP_NONE, {} }
#define V4         { IP_V4, { 192, 0, 2, 9 } }
#define V6         { IP_V6, { 0xfd, [15] = 9 } }
#define LINK_LOCAL { IP_V6, { 0xfe, 0x80, [15] = 9 } }
/* clang-format on */
#define EBGP .my_asn = 1, .peer_asn = 2
#define IBGP .my_asn = 1, .peer_asn = 1
#define FRR  .frr_defaults = true

static const struct {
        struct bgp_settings settings;
        int ttl;
        bool multihop_if_connected, multihop_otherwise;
} hops[] = {
        { { EBGP }, -1, false, true },
        { { EBGP, .ebgp_multihop = true }, -1, true, true },
        { { EBGP, .ebgp_multihop = true, .interface = "eth1" }, -1, false, false },
        { { FRR, EBGP }, 1, false, false },
        { { FRR, EBGP, .ebgp_multihop = true }, 255, true, true },
        { { FRR, EBGP, .local_asn = 2 }, 255, false, true },
        { { FRR, IBGP }, 255, false, true },
        { { FRR, .remote_as = BGP_REMOTE_AS_EXTERNAL }, 1, false, false },
        { { FRR, .remote_as = BGP_REMOTE_AS_INTERNAL, .ebgp_multihop = true }, 255, false, true },
};

TEST(chooses_the_ttl_and_the_kind_of_bfd, .rows = ARRAY_LEN(hops))
{
        ck_assert_int_eq(bgp_policy_ttl(&hops[_i].settings), hops[_i].ttl);
        ck_assert_int_eq(
                bgp_policy_is_bfd_multihop(&hops[_i].settings, true), hops[_i].multihop_if_connected);
        ck_assert_int_eq(bgp_policy_is_bfd_multihop(&hops[_i].settings, false), hops[_i].multihop_otherwise);
}

static const struct {
        bool resets;
        struct bgp_settings a, b;
} changes[] = {
        { true, .a = { .address = V6 }, .b = { .address = LINK_LOCAL } },
        { true, .b = { .port = 1 } },
        { true, .a = { .interface = "a" }, .b = { .interface = "b" } },
        { true, .b = { .vrf = "red" } },
        { true, .b = { .source = V4 } },
        { true, .b = { .password_len = 1 } },
        { true, .a = { .password_len = 1 }, .b = { .password = "x", .password_len = 1 } },
        { true, .a = { FRR, EBGP }, .b = { FRR, EBGP, .ebgp_multihop = true } },
        { true, .b = { .my_asn = 1 } },
        { true, .b = { .local_asn = 1 } },
        { true, .b = { .router_id = V4 } },
        { true, .b = { .dual_stack = true } },
        { true, .b = { .has_hold_time = true } },
        { true, .a = { .has_hold_time = true }, .b = { .has_hold_time = true, .hold_time_s = 3 } },
        { false, .b = { .has_hold_time = true, .hold_time_s = 90 } },
        { true, .b = { .restart = BGP_RESTART_ALWAYS } },
        { false,
                .b = { .ebgp_multihop = true, .keepalive_time_s = 1, .connect_time_s = 1, .has_bfd = true } },
        { false, .a = { .my_asn = 1 }, .b = { .my_asn = 2, .local_asn = 1 } },
};

TEST(resets_only_for_another_connection_or_open, .rows = ARRAY_LEN(changes))
{
        ck_assert_int_eq(bgp_policy_needs_reset(&changes[_i].a, &changes[_i].b), changes[_i].resets);
}

#define GRACEFUL .restart = BGP_RESTART_DEFAULT

static const struct {
        bool is_graceful;
        struct bgp_settings to;
} resets[] = {
        { true,
                { GRACEFUL, .has_hold_time = true, .router_id = V4, .dual_stack = true,
                        .ebgp_multihop = true } },
        { false, { .has_hold_time = true } },
        { false, { GRACEFUL, .source = V4 } },
        { false, { GRACEFUL, .password_len = 1 } },
        { false, { GRACEFUL, .local_asn = 1 } },
};

TEST(resets_gracefully_unless_the_router_must_change_too, .rows = ARRAY_LEN(resets))
{
        ck_assert_int_eq(bgp_policy_resets_gracefully(&(struct bgp_settings){ GRACEFUL }, &resets[_i].to),
                resets[_i].is_graceful);
}

TEST(follows_the_mode_and_the_overrides)
{
        struct bgp_settings s = { EBGP, .router_id = V6, .vrf = "red" };
        const struct bgp_link link = { .default_router_id = 7 };
        const struct bgp_negotiated n = {};
        const struct bgp_history history = {};
        const struct bgp_next_hop next_hop = {};
        struct bgp_path path = bgp_policy_path(&s, &n, &next_hop);

        ck_assert(path.asn == 1 && !path.has_med && path.default_local_pref == 0);
        ck_assert_uint_eq(bgp_policy_open(&s, &link, &history).identifier, 7);
        ck_assert_str_eq(bgp_policy_device(&s), "red");

        s = (struct bgp_settings){ FRR, EBGP, .local_asn = 5, .router_id = V4, .vrf = "red",
                .interface = "eth1" };
        path = bgp_policy_path(&s, &n, &next_hop);
        ck_assert(path.asn == 5 && path.has_med && path.default_local_pref == 100);
        ck_assert_uint_eq(bgp_policy_open(&s, &link, &history).identifier, 0xc0000209);
        ck_assert_uint_eq(bgp_policy_open(&s, &link, &history).asn, 5);
        ck_assert_str_eq(bgp_policy_device(&s), "eth1");
}

TEST(offers_graceful_restart, .rows = 3)
{
        const struct bgp_settings s = { .restart = _i, .restart_time_s = 15 };
        struct bgp_open open = bgp_policy_open(&s, &(struct bgp_link){}, &(struct bgp_history){});

        ck_assert_int_eq(open.capabilities.graceful_restart, _i != BGP_RESTART_OFF);
        ck_assert_uint_eq(open.capabilities.restart_time_s, 15);
        ck_assert_int_eq(bgp_policy_bfd(&s).control_plane_independent, _i == BGP_RESTART_DEFAULT);
}

TEST(limits_the_retransmission_timeout_to_a_part_of_the_hold_time)
{
        ck_assert_uint_eq(bgp_policy_rto_max_ms(0), 0);
        ck_assert_uint_eq(bgp_policy_rto_max_ms(3), 1000);
        ck_assert_uint_eq(bgp_policy_rto_max_ms(9), 1000);
        ck_assert_uint_eq(bgp_policy_rto_max_ms(90), 10000);
        ck_assert_uint_eq(bgp_policy_rto_max_ms(UINT16_MAX), 120000);
}

TEST(assumes_ipv4_and_two_octets_without_capabilities)
{
        const struct bgp_open full = bgp_test_router_open(), bare = { .asn = full.asn };
        struct bgp_negotiated n = bgp_policy_negotiate(&full, &bare);

        ck_assert(n.is_internal && n.families == BGP_AFI_IPV4 && !n.four_octet_as);
        n = bgp_policy_negotiate(&bare, &full);
        ck_assert(n.families == BGP_AFI_IPV4 && !n.four_octet_as && !n.graceful_restart);
        ck_assert(bgp_policy_negotiate(&full, &full).four_octet_as);
}

static const struct {
        struct bgp_settings settings;
        struct bgp_link link;
        bool router_has_rfc8950;
        struct bgp_next_hop ipv4, ipv6;
} next_hops[] = {
        { { .dual_stack = true }, { V4, V6, LINK_LOCAL, 1 }, true, { V4, NONE }, { V6, LINK_LOCAL } },
        { { .dual_stack = true }, { V4, NONE, LINK_LOCAL, 1 }, true, { V4, NONE },
                { LINK_LOCAL, LINK_LOCAL } },
        { { .dual_stack = true }, { V4, NONE, NONE, 1 }, true, { V4, NONE }, { NONE, NONE } },
        { { .dual_stack = true }, { V6, V4, NONE, 1 }, true, { V4, NONE }, { V6, NONE } },
        { { .dual_stack = true }, { V6, NONE, NONE, 1 }, true, { V6, NONE }, { V6, NONE } },
        { { .dual_stack = true }, { V6, NONE, NONE, 1 }, false, { NONE, NONE }, { V6, NONE } },
        { { .address = V6 }, { V6, NONE, NONE, 1 }, true, { NONE, NONE }, { V6, NONE } },
        { { .interface = "a" }, { LINK_LOCAL, V4, LINK_LOCAL, 1 }, true, { LINK_LOCAL, LINK_LOCAL },
                { LINK_LOCAL, LINK_LOCAL } },
        { { .interface = "a" }, { LINK_LOCAL, V4, LINK_LOCAL, 1 }, false, { V4, NONE },
                { LINK_LOCAL, LINK_LOCAL } },
        { { .interface = "a" }, { V4, V6, LINK_LOCAL, 1 }, true, { V4, NONE }, { V6, LINK_LOCAL } },
};

TEST(chooses_next_hops, .rows = ARRAY_LEN(next_hops))
{
        const struct bgp_link *link = &next_hops[_i].link;
        struct bgp_open sent = bgp_policy_open(&next_hops[_i].settings, link, &(struct bgp_history){});
        struct bgp_open received = { .capabilities.extended_next_hop = next_hops[_i].router_has_rfc8950 };
        struct bgp_negotiated n = bgp_policy_negotiate(&sent, &received);
        struct bgp_next_hop ipv4 = bgp_policy_next_hop(link, &n, BGP_AFI_IPV4);
        struct bgp_next_hop ipv6 = bgp_policy_next_hop(link, &n, BGP_AFI_IPV6);

        ck_assert_mem_eq(&ipv4, &next_hops[_i].ipv4, sizeof(ipv4));
        ck_assert_mem_eq(&ipv6, &next_hops[_i].ipv6, sizeof(ipv6));
}

static const struct {
        struct bgp_settings settings;
        enum bgp_connect_step step;
        int error;
        enum bgp_failure_kind kind;
        const char *text;
} attempts[] = {
        { { .port = 179 }, BGP_STEP_CONNECT, -ECONNREFUSED, BGP_FAILURE_REFUSED, "port 179" },
        { { EBGP }, BGP_STEP_CONNECT, -ETIMEDOUT, BGP_FAILURE_TIMEOUT, "firewall" },
        { { .password = "s3cret", .password_len = 6 }, BGP_STEP_CONNECT, -ETIMEDOUT,
                BGP_FAILURE_PASSWORD_TIMEOUT, "MD5" },
        { { FRR, EBGP }, BGP_STEP_CONNECT, -EHOSTUNREACH, BGP_FAILURE_UNREACHABLE, "ebgpMultiHop" },
        { { FRR, EBGP, .interface = "a" }, BGP_STEP_CONNECT, -EINVAL, BGP_FAILURE_UNREACHABLE, "routes" },
        { { .address = LINK_LOCAL }, BGP_STEP_CONNECT, -EINVAL, BGP_FAILURE_UNREACHABLE, "set interface" },
        { { .address = LINK_LOCAL }, BGP_STEP_CONNECT, -ETIMEDOUT, BGP_FAILURE_TIMEOUT, "firewall" },
        { { .source = V4 }, BGP_STEP_SOURCE, -EADDRNOTAVAIL, BGP_FAILURE_NO_SOURCE_ADDRESS,
                "use sourceAddress 192.0.2.9" },
        { { .source = V4 }, BGP_STEP_SOURCE, -EAFNOSUPPORT, BGP_FAILURE_NO_SOURCE_ADDRESS,
                "different IP families" },
        { { .vrf = "red" }, BGP_STEP_DEVICE, -ENODEV, BGP_FAILURE_NO_DEVICE, "VRF \"red\"" },
        { { .interface = "a" }, BGP_STEP_DEVICE, -ENODEV, BGP_FAILURE_NO_DEVICE, "interface \"a\"" },
        { { EBGP }, BGP_STEP_PASSWORD, -ENOPROTOOPT, BGP_FAILURE_SOCKET, "CONFIG_TCP_MD5SIG" },
        { { .address = V6 }, BGP_STEP_SOCKET, -EAFNOSUPPORT, BGP_FAILURE_SOCKET, "supports IPv6" },
};

TEST(explains_a_failed_attempt, .rows = ARRAY_LEN(attempts))
{
        struct bgp_failure f =
                bgp_failure_connecting(&attempts[_i].settings, attempts[_i].step, attempts[_i].error);

        ck_assert_int_eq(f.kind, attempts[_i].kind);
        ck_assert_msg(strstr(f.text, attempts[_i].text), "%s", f.text);
        ck_assert_int_eq(!strstr(f.text, "ebgpMultiHop"), !strstr(attempts[_i].text, "ebgpMultiHop"));
        ck_assert_ptr_null(strstr(f.text, "s3cret"));
}

TEST(names_white_space_around_the_password, .rows = 3)
{
        static const char *const passwords[] = { "a b", " ab", "ab\n" };
        struct bgp_settings s = { .password_len = 3 };

        memcpy(s.password, passwords[_i], 3);
        ck_assert_int_eq(strstr(bgp_failure_connecting(&s, BGP_STEP_CONNECT, -ETIMEDOUT).text,
                                 "white space") != nullptr,
                _i > 0);
}

static const struct {
        uint16_t code;
        enum bgp_failure_kind kind;
        const char *text;
} reasons[] = {
        { 0x0202, BGP_FAILURE_WRONG_AS, "than 64501" },
        { 0x0203, BGP_FAILURE_NOTIFICATION, "routerID" },
        { 0x0206, BGP_FAILURE_NOTIFICATION, "refuses 180 s" },
        { 0x0207, BGP_FAILURE_NO_COMMON_FAMILY, "IPv4 or IPv6 unicast" },
        { 0x0400, BGP_FAILURE_NOTIFICATION, "longer holdTime" },
        { 0x0601, BGP_FAILURE_NOTIFICATION, "aggregationLength" },
        { 0x0602, BGP_FAILURE_NOTIFICATION, "xxx\"" },
        { 0x0605, BGP_FAILURE_NOTIFICATION, "as a neighbor" },
        { 0x0607, BGP_FAILURE_NOTIFICATION, "Calico" },
};

TEST(explains_a_notification_with_the_longest_data, .rows = ARRAY_LEN(reasons))
{
        struct bgp_error e = { reasons[_i].code, 256, { 255 } };
        struct bgp_open sent = bgp_test_router_open();
        struct bgp_failure f;

        memset(e.data + 1, 'x', 255);
        f = bgp_failure_received(&e, &sent);
        ck_assert_int_eq(f.kind, reasons[_i].kind);
        ck_assert_msg(strstr(f.text, reasons[_i].text), "%s", f.text);
}

TEST(gives_only_the_advice_that_applies)
{
        const struct ip local = V4;

        ck_assert(strstr(bgp_failure_lost(-ECONNRESET).text, err_name(-ECONNRESET)));
        ck_assert(strstr(
                bgp_failure_closed_at_once(&(struct bgp_settings){ .has_bfd = true }, &local).text, "BFD"));
        ck_assert(!strstr(bgp_failure_closed_at_once(&(struct bgp_settings){}, &local).text, "BFD"));
        ck_assert(strstr(bgp_failure_unsent(BGP_AFI_IPV4, true).text, "RFC 8950"));
        ck_assert(!strstr(bgp_failure_unsent(BGP_AFI_IPV6, true).text, "RFC 8950"));
}

TEST(needs_capabilities_for_ipv6)
{
        const struct bgp_history refused = { .capabilities_refused = true };
        const struct bgp_open open =
                bgp_policy_open(&(struct bgp_settings){ .interface = "a" }, &(struct bgp_link){}, &refused);

        ck_assert_uint_eq(open.capabilities.families, BGP_AFI_IPV4 | BGP_AFI_IPV6);
}

TEST(knows_the_consequences_of_a_failure)
{
        ck_assert(bgp_failure_follows_from(BGP_FAILURE_REFUSED, BGP_FAILURE_WRONG_AS, 300000));
        ck_assert(!bgp_failure_follows_from(BGP_FAILURE_REFUSED, BGP_FAILURE_WRONG_AS, 400000));
        ck_assert(!bgp_failure_follows_from(BGP_FAILURE_TIMEOUT, BGP_FAILURE_WRONG_AS, 0));
        ck_assert(bgp_failure_follows_from(BGP_FAILURE_CLOSED_AT_ONCE, BGP_FAILURE_NOTIFICATION, 0));
        ck_assert(!bgp_failure_follows_from(BGP_FAILURE_REFUSED, BGP_FAILURE_NOTIFICATION, 0));
        ck_assert(bgp_failure_follows_from(BGP_FAILURE_TIMEOUT, BGP_FAILURE_UNREACHABLE, 10000));
        ck_assert(bgp_failure_follows_from(BGP_FAILURE_PASSWORD_TIMEOUT, BGP_FAILURE_UNREACHABLE, 10000));
        ck_assert(!bgp_failure_follows_from(BGP_FAILURE_REFUSED, BGP_FAILURE_UNREACHABLE, 10000));
        ck_assert(!bgp_failure_follows_from(BGP_FAILURE_TIMEOUT, BGP_FAILURE_UNREACHABLE, 30000));
        ck_assert(!bgp_failure_follows_from(BGP_FAILURE_CLOSED_AT_ONCE, BGP_FAILURE_REFUSED, 0));
}

UNIT_MAIN();
