/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the message of the FormerIPs condition. */
#include "common/ipam/conditions/former_ips.h"

#include "test/lib/unit.h"

static const struct {
        const char *message, *again; /* @again is the result of parsing and formatting. */
} rows[] = {
        /* Format 1, as stored in clusters. Never reword this message. */
        { "Most recent first: 192.0.2.7, 192.0.2.1, 2001:db8::1",
                "Most recent first: 192.0.2.7, 192.0.2.1, 2001:db8::1" },
        { "", NULL },
        { " , 192.0.2.1/24 192.0.2 x192.0.2.1", NULL },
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

UNIT_MAIN();
