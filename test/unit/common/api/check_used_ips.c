/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the stored format of a Service's used IPs. */
#include <string.h>

#include "common/api/used_ips.h"
#include "test/lib/unit.h"

#define END "uid=u installation=lb"

static const struct {
        /* nullptr if the record is not about the Service with the UID "u". */
        const char *message, *canonical;
        bool is_own;
} records[] = {
        { "layer2=192.0.2.1,2001:db8::1 bgp=192.0.2.1 " END,
                "layer2=192.0.2.1,2001:db8::1 bgp=192.0.2.1 " END, true },
        { END, END, true },
        { "  uid=u  later=1 bgp=2001:DB8::1", "bgp=2001:db8::1 " END, false },
        { "layer2=2001:db8::1,192.0.2.1 " END, "layer2=192.0.2.1,2001:db8::1 " END, true },
        { "layer2=192.0.2.1,192.0.2.2,2001:db8::1 " END, "layer2=192.0.2.1 " END, true },
        { "layer2=printer,192.0.2.1 bgp=, " END, "layer2=192.0.2.1 " END, true },
        { "nolayer2=192.0.2.1 uid=u installation=lb2", END, false },
        { "layer2=192.0.2.1 uid=u2 installation=lb", nullptr, true },
        { "layer2=192.0.2.1 uid=v installation=l", nullptr, false },
        { "layer2=192.0.2.1", nullptr, false },
        { "", nullptr, false },
};

TEST(record_is_read, .rows = ARRAY_LEN(records))
{
        const struct used_ips record = used_ips_parse(records[_i].message, "u");
        CLEANUP(buf_fini) struct buf text = {};

        used_ips_format(&text, &record, "u", "lb");
        ck_assert_int_eq(record.is_valid, records[_i].canonical != nullptr);
        ck_assert_str_eq(buf_str(&text), records[_i].canonical ? records[_i].canonical : END);
        ck_assert_int_eq(used_ips_is_written_by(records[_i].message, "lb"), records[_i].is_own);
}

static const struct {
        const char *a, *b, *both;
} pairs[] = {
        { "192.0.2.1,::1", "192.0.2.1,::1", "192.0.2.1,::1" },
        { "192.0.2.1,::1", "192.0.2.2,::1", "::1" },
        { "192.0.2.1,::1", "192.0.2.1", "192.0.2.1" },
        { "::1", "192.0.2.1", "" },
};

TEST(pairs_are_compared, .rows = ARRAY_LEN(pairs))
{
        const struct ip_pair a = ip_pair_parse(pairs[_i].a, strlen(pairs[_i].a)),
                             b = ip_pair_parse(pairs[_i].b, strlen(pairs[_i].b));
        const struct ip_pair both = ip_pair_intersect(&a, &b);
        char text[IP_PAIR_TEXT_MAX];

        ck_assert_str_eq(ip_pair_format(&both, text), pairs[_i].both);
        ck_assert_int_eq(ip_pair_is_empty(&both), *pairs[_i].both == '\0');
        ck_assert_int_eq(ip_pair_equal(&a, &b), _i == 0);
        ck_assert(!ip_pair_has(&both, &(struct ip){ .family = IP_NONE }));
}

UNIT_MAIN();
