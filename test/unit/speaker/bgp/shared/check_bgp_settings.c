/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which peers can share a session. */
#include "speaker/bgp/shared/settings.h"
#include "test/lib/unit.h"

static const struct {
        bool same_ends, can_share;
        struct bgp_settings other;
} peers[] = {
        { true, true, { .has_hold_time = true, .keepalive_time_s = 1, .restart = BGP_RESTART_ALWAYS } },
        { false, false, { .address.family = IP_V4 } },
        { false, false, { .port = 1 } },
        { false, false, { .interface = "a" } },
        { false, false, { .vrf = "red" } },
        { false, false, { .source.family = IP_V4 } },
        { true, false, { .password_len = 1 } },
        { true, false, { .my_asn = 1 } },
        { true, false, { .local_asn = 1 } },
        { true, false, { .remote_as = BGP_REMOTE_AS_EXTERNAL } },
        { true, false, { .peer_asn = 1 } },
        { true, false, { .ebgp_multihop = true } },
        { true, false, { .dual_stack = true } },
        { true, false, { .has_bfd = true } },
};

TEST(peers_share_a_session_only_if_it_works_for_both, .rows = ARRAY_LEN(peers))
{
        static const struct bgp_settings plain;

        ck_assert_int_eq(bgp_settings_same_ends(&plain, &peers[_i].other), peers[_i].same_ends);
        ck_assert_int_eq(bgp_settings_can_share(&plain, &peers[_i].other), peers[_i].can_share);
}

UNIT_MAIN();
