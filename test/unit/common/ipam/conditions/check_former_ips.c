/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the message of the FormerIPs condition. */
#include "common/ipam/conditions/former_ips.h"

#include "test/lib/unit.h"

/* Format 2, as stored in clusters. Never reword this message. */
#define FORMAT_2 \
        "Most recent first: 192.0.2.1 (taken away by the configuration at 2027-01-02T03:04:05Z), " \
        "192.0.2.2 (given up by the request of the Service at 2027-01-02T03:04:04Z), " \
        "192.0.2.3 (a temporary replacement, given up by a change of the type at 2027-01-02T03:04:03Z), " \
        "192.0.2.4 (a temporary replacement), ::1 (left to a Service that cannot share it at 2027-01-02T03:04:02Z), " \
        "::2 (replaced by another client in the status at 2027-01-02T03:04:01Z), " \
        "::3 (replaced by kubectl metallb reclaim at 2027-01-02T03:04:00Z), ::4"

static const struct {
        const char *message, *again; /* @again is the result of parsing and formatting. */
} rows[] = {
        /* Format 1, as stored in clusters. Never reword this message. */
        { "Most recent first: 192.0.2.7, 192.0.2.1, 2001:db8::1",
                "Most recent first: 192.0.2.7, 192.0.2.1, 2001:db8::1" },
        { FORMAT_2, FORMAT_2 },
        { "::1 (for a reason of a later format at 2027-01-02T03:04:05Z), ::2 (taken away by the configuration at noon), "
          "::3 (taken away by the configuration at ",
                "Most recent first: ::1, ::2, ::3" },
        { "::1, a temporary replacement", "Most recent first: ::1" },
        { "", nullptr },
        { " , 192.0.2.1/24 192.0.2 x192.0.2.1", nullptr },
        { ",::1,other words 192.0.2.1 ", "Most recent first: ::1, 192.0.2.1" },
        { "::1 ::2 ::3 ::4 ::5 0.0.0.1 0.0.0.2 0.0.0.3 0.0.0.4 0.0.0.5",
                "Most recent first: ::1, ::2, ::3, ::4, 0.0.0.1, 0.0.0.2, 0.0.0.3, 0.0.0.4" },
};

TEST(parses_stored_messages, .rows = ARRAY_LEN(rows))
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        const struct former_ips l = former_ips_parse(rows[_i].message);

        ck_assert_pstr_eq(former_ips_format(a, &l), rows[_i].again);
}

TEST(reads_the_cause_and_the_time)
{
        static const char *const names[] = { "configuration", "request", "type", nullptr, "sharing", "status",
                "reclaim", nullptr };
        const struct former_ips l = former_ips_parse(FORMAT_2);

        ck_assert_uint_eq(l.n, ARRAY_LEN(names));
        for (size_t i = 0; i < l.n; i++) {
                ck_assert_pstr_eq(former_ips_cause_name(l.v[i].cause), names[i]);
                ck_assert_int_eq(l.v[i].is_temporary, i == 2 || i == 3);
        }
        ck_assert_int_eq(l.v[0].lost_s, 1798859045);
}

UNIT_MAIN();
