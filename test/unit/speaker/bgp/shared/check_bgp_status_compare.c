/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which differences between two statuses of a session are reported at once. */
#include "speaker/bgp/shared/status.h"
#include "test/lib/unit.h"

static const struct {
        enum bgp_status_change want;
        struct bgp_session_status status;
} cases[] = {
        { BGP_STATUS_SAME, { .since_ms = 1 } },
        { BGP_STATUS_COUNTED, { .sent.total = 1 } },
        { BGP_STATUS_COUNTED, { .received.total = 1 } },
        { BGP_STATUS_COUNTED, { .bfd.counters.echo_packet_input = 1 } },
        { BGP_STATUS_CHANGED, { .state = BGP_FSM_CONNECT } },
        { BGP_STATUS_CHANGED, { .failures = 1 } },
        { BGP_STATUS_CHANGED, { .last_failure.kind = BGP_FAILURE_OTHER_DAEMON } },
        { BGP_STATUS_CHANGED, { .times_established = 1 } },
        { BGP_STATUS_CHANGED, { .remote.family = IP_V6 } },
        { BGP_STATUS_CHANGED, { .families = BGP_AFI_IPV6 } },
        { BGP_STATUS_CHANGED, { .unsent.kind = BGP_FAILURE_NO_NEXT_HOP } },
        { BGP_STATUS_CHANGED, { .prefixes_sent = 1 } },
        { BGP_STATUS_CHANGED, { .prefixes_wanted = 1 } },
        { BGP_STATUS_CHANGED, { .end_of_rib_sent = true } },
        { BGP_STATUS_CHANGED, { .has_bfd = true } },
        { BGP_STATUS_CHANGED, { .bfd.state = BFD_UP } },
        { BGP_STATUS_CHANGED, { .bfd.problem = "x" } },
};

TEST(tells_counters_from_other_changes, .rows = ARRAY_LEN(cases))
{
        static const struct bgp_session_status initial;

        ck_assert_int_eq(bgp_status_compare(&initial, &cases[_i].status), cases[_i].want);
}

UNIT_MAIN();
