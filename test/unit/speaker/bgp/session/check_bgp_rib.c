/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the Adj-RIB-Out and its table: what is sent, in which order, and what stays in memory. */
#include "speaker/bgp/session/attribute_pool.h"
#include "speaker/bgp/session/rib.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/bgp_trace.h"
#include "test/lib/unit.h"

static const struct bgp_attributes plain, preferred = { .local_pref = 200 };
static struct bgp_rib rib;
static struct bgp_trace trace;

static void setup(void)
{
        trace = (struct bgp_trace){};
        bgp_rib_advertise(&rib, BGP_AFI_IPV4, true);
}

static void teardown(void)
{
        bgp_rib_fini(&rib);
        buf_fini(&trace.text);
}

static void set(const char *text, const struct bgp_attributes *attributes)
{
        struct ip_prefix prefix = bgp_test_prefix(text);

        bgp_rib_set(&rib, &prefix, attributes);
}

static void set_many(unsigned first, unsigned n, const struct bgp_attributes *attributes)
{
        for (unsigned i = first; i < first + n; i++) {
                struct ip_prefix prefix = bgp_test_host_route(i);

                bgp_rib_set(&rib, &prefix, attributes);
        }
}

static const char *sent(void)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct bgp_path path = { .asn = 1 };
        unsigned afi;

        while ((afi = bgp_rib_next_family(&rib)) != 0) {
                path.next_hop.address = literal_ip(afi == BGP_AFI_IPV4 ? "192.0.2.9" : "fd00::9");
                bgp_rib_encode_next(&rib, &path, &out);
        }
        buf_reset(&trace.text);
        bgp_trace_add(&trace, buf_str(&out), out.len);
        return buf_str(&trace.text);
}

TEST(orders_attributes_in_one_direction)
{
        static const uint32_t numbers[] = { 1 };
        const struct bgp_attributes larger[] = { preferred, { .weight = 1 }, { .prepends = 1 },
                { .is_last_resort = true }, { .communities = numbers, .n_communities = 1 } };

        for (size_t i = 0; i < ARRAY_LEN(larger); i++)
                ck_assert(bgp_attributes_cmp(&plain, &larger[i]) < 0 &&
                        bgp_attributes_cmp(&larger[i], &plain) > 0);
}

TEST(groups_routes_by_family_and_attributes)
{
        bgp_rib_advertise(&rib, BGP_AFI_IPV6, true);
        set("fd01::/16", &plain);
        set("1.0.0.0/8", &plain);
        set("2.0.0.0/8", &preferred);
        set("3.0.0.0/8", &plain);
        ck_assert_str_eq(sent(), "+1.0.0.0/8+3.0.0.0/8 +2.0.0.0/8 +fd01::/16");
        ck_assert_uint_eq(rib.n_advertised, 4);
        ck_assert_uint_eq(bgp_rib_count(&rib, BGP_AFI_IPV4), 3);
        ck_assert_uint_eq(rib.table.attribute_pool.n, 2);
}

TEST(sends_a_route_again_only_if_an_attribute_changes)
{
        static const uint32_t a[] = { 1, 2, 3 }, b[] = { 1, 2, 4 };
        static const struct bgp_attributes steps[] = { {}, { .local_pref = 1 },
                { .local_pref = 1, .weight = 1 }, { 1, 1, 0, false, a, 2, nullptr, 0 },
                { 1, 1, 0, false, a, 3, nullptr, 0 }, { 1, 1, 0, false, b, 3, nullptr, 0 },
                { 1, 1, 0, false, b, 3, a, 1 }, { 1, 1, 0, false, b, 3, b, 1 },
                { 1, 1, 2, false, b, 3, b, 1 } };

        for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
                set("1.0.0.0/8", &steps[i]);
                ck_assert_str_eq(sent(), "+1.0.0.0/8");
                set("1.0.0.0/8", &steps[i]);
                ck_assert_str_eq(sent(), "");
        }
        ck_assert_uint_eq(rib.n_advertised, 1);
        ck_assert_uint_eq(rib.table.attribute_pool.n, 1);
}

TEST(announces_before_it_withdraws)
{
        set("1.0.0.0/8", &plain);
        (void)sent();
        set("1.0.0.0/8", nullptr);
        set("1.0.0.0/32", &plain);
        ck_assert_str_eq(sent(), "+1.0.0.0/32 -1.0.0.0/8");
        ck_assert_uint_eq(rib.table.entries.n, 1);
}

TEST(cancels_a_withdrawal_that_has_not_been_sent)
{
        set("1.0.0.0/8", &plain);
        (void)sent();
        set("1.0.0.0/8", nullptr);
        set("1.0.0.0/8", &plain);
        ck_assert_str_eq(sent(), "+1.0.0.0/8");
}

TEST(forgets_routes_that_the_router_never_got)
{
        set_many(0, 100, &plain);
        set_many(0, 100, &preferred);
        set_many(0, 200, nullptr);
        ck_assert_uint_eq(rib.table.entries.n, 0);
        ck_assert_uint_eq(bgp_rib_count(&rib, BGP_AFI_IPV4), 0);
        ck_assert_str_eq(sent(), "");
}

TEST(advertises_each_family_by_itself)
{
        set("1.0.0.0/8", &plain);
        set("fd01::/16", &plain);
        ck_assert_str_eq(sent(), "+1.0.0.0/8");
        bgp_rib_advertise(&rib, BGP_AFI_IPV6, true);
        ck_assert_str_eq(sent(), "+fd01::/16");
        bgp_rib_advertise(&rib, BGP_AFI_IPV6, false);
        ck_assert_str_eq(sent(), "-fd01::/16");
        ck_assert_uint_eq(bgp_rib_count(&rib, BGP_AFI_IPV6), 1);
}

TEST(starts_a_new_session_without_withdrawals)
{
        set_many(0, 2, &plain);
        (void)sent();
        set_many(0, 1, nullptr);
        bgp_rib_reset(&rib);
        set_many(2, 1, &plain);
        ck_assert_str_eq(sent(), "");
        ck_assert_uint_eq(rib.n_advertised, 0);
        bgp_rib_advertise(&rib, BGP_AFI_IPV4, true);
        ck_assert_str_eq(sent(), "+10.0.0.1/32+10.0.0.2/32");
}

TEST(packs_10000_routes_into_13_updates, .timeout_s = 60)
{
        set_many(0, 10000, &plain);
        (void)sent();
        set_many(0, 10000, nullptr);
        (void)sent();
        ck_assert_uint_eq(trace.announced, 10000);
        ck_assert_uint_eq(trace.withdrawn, 10000);
        ck_assert_uint_eq(trace.updates, 13 + 13);
}

TEST(merges_newer_changes_over_older_ones)
{
        struct ip_prefix a = bgp_test_host_route(1), b = bgp_test_host_route(2);
        struct bgp_table table = {}, newer = {};

        bgp_table_assign(&newer, bgp_table_get(&newer, &a), &plain);
        bgp_table_assign(&newer, bgp_table_get(&newer, &b), &preferred);
        bgp_table_merge(&table, &newer);
        bgp_table_assign(&newer, bgp_table_get(&newer, &a), nullptr);
        bgp_table_merge(&table, &newer);
        ck_assert_uint_eq(newer.entries.n, 0);
        ck_assert_uint_eq(table.entries.n, 2);
        ck_assert_ptr_null(bgp_table_get(&table, &a)->attributes);
        ck_assert_uint_eq(bgp_table_get(&table, &b)->attributes->local_pref, 200);
        bgp_table_fini(&table);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
