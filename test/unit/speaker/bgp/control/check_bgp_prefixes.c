/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the table of a node's prefixes: sharing, the union of attributes, weights and limits. */
#include <string.h>

#include "common/base/buf.h"
#include "speaker/bgp/control/prefixes.h"
#include "test/lib/unit.h"

static struct fixture {
        struct bgppeer peer;
        struct bgpadv specs[2];
        struct bgpconf_entry peer_entry, advs[2];
        const struct bgpconf_entry *peers[1];
        uint64_t recipients[2]; /* Of each advertisement. */
        struct bgpconf_node node;
        struct bgp_prefixes table;
        struct buf sent;
        bool has_room;
        char claims[BGP_PREFIXES_MAX + 1]; /* Their addresses are the keys. */
} f;

static void setup(void)
{
        f = (struct fixture){ .peer = { .meta.name = "r", .address.family = IP_V4, .interface = "" },
                .peer_entry.active = &f.peer.meta,
                .advs = { { .active = &f.specs[0].meta }, { .active = &f.specs[1].meta } },
                .peers = { &f.peer_entry },
                .recipients = { 1, 1 },
                .node = { .peers = f.peers, .n_peers = 1 } };
        bgp_prefixes_init(&f.table, &f.node);
}

static void teardown(void)
{
        bgp_prefixes_fini(&f.table);
        buf_fini(&f.sent);
}

static int set(size_t claim, uint64_t prefix, size_t adv, uint32_t weight)
{
        const struct bgpconf_route route = { { ip_from_u128(IP_V4, (struct u128){ 0, prefix }), 32 },
                &f.advs[adv], nullptr, f.recipients[adv] };

        return bgp_prefixes_set(&f.table, &f.claims[claim], &route, 1, weight);
}

static void record(void *, size_t, const struct ip_prefix *prefix, const struct bgp_attributes *a)
{
        buf_addf(&f.sent, "%c%u", a ? '+' : '-', (unsigned)ip_to_u128(&prefix->ip).lo);
        if (!a)
                return;
        if (a->weight > 0)
                buf_addf(&f.sent, "*%u", a->weight);
        if (a->is_last_resort)
                buf_adds(&f.sent, " last resort");
        if (a->local_pref > 0)
                buf_addf(&f.sent, " pref=%u", a->local_pref);
        for (size_t i = 0; i < a->n_communities; i++)
                buf_addf(&f.sent, " %u", a->communities[i]);
        for (size_t i = 0; i < 3 * a->n_large_communities; i++)
                buf_addf(&f.sent, "%c%u", i % 3 ? ':' : ' ', a->large_communities[i]);
}

static const char *flush(uint64_t now_ms)
{
        buf_reset(&f.sent);
        f.has_room = bgp_prefixes_flush(&f.table, now_ms, record, nullptr);
        return buf_str(&f.sent);
}

static void set_communities(size_t adv, struct community_value *v, size_t n)
{
        f.advs[adv].adv.communities = v;
        f.advs[adv].adv.n_communities = n;
}

TEST(shared_prefix_stays_until_its_last_claim_goes)
{
        set(0, 7, 0, 1);
        set(1, 7, 0, 1);
        ck_assert_str_eq(flush(0), "+7");
        bgp_prefixes_remove(&f.table, &f.claims[0]);
        ck_assert_str_eq(flush(0), "+7");
        bgp_prefixes_remove(&f.table, &f.claims[1]);
        ck_assert_str_eq(flush(0), "-7");
        ck_assert(!f.has_room && f.table.prefixes.n == 0);
}

TEST(attributes_are_united_for_each_peer)
{
        struct community_value a[] = { { false, { 1 } }, { false, { 3 } }, { true, { 1, 1, 2 } } },
                               b[] = { { false, { 2 } }, { false, { 3 } }, { true, { 1, 1, 1 } },
                                       { true, { 1, 1, 2 } } };

        set_communities(0, a, ARRAY_LEN(a));
        set_communities(1, b, ARRAY_LEN(b));
        f.specs[1].local_pref = 5;
        set(0, 7, 0, 1);
        set(1, 7, 1, 1);
        ck_assert_str_eq(flush(0), "+7 pref=5 1 2 3 1:1:1 1:1:2");
        f.recipients[1] = 0;
        set(1, 7, 1, 1);
        ck_assert_str_eq(flush(0), "+7 1 3 1:1:2");
        f.peer.address.family = IP_V6;
        set(1, 7, 1, 1);
        ck_assert_str_eq(flush(0), "-7");
}

TEST(prefix_is_a_last_resort_while_one_of_its_claims_is)
{
        const struct bgpconf_route tainted = { .prefix = { ip_from_u128(IP_V4, (struct u128){ 0, 7 }), 32 },
                .adv = &f.advs[0],
                .taint = "drained",
                .peers = 1 };

        set(0, 7, 0, 1);
        ck_assert_int_eq(bgp_prefixes_set(&f.table, &f.claims[1], &tainted, 1, 1), 0);
        ck_assert_str_eq(flush(0), "+7 last resort");
        bgp_prefixes_remove(&f.table, &f.claims[1]);
        ck_assert_str_eq(flush(0), "+7");
}

TEST(reset_withdraws_only_what_is_not_set_again)
{
        set(0, 7, 0, 1);
        set(1, 8, 0, 1);
        flush(0);
        bgp_prefixes_reset(&f.table);
        set(0, 7, 1, 1);
        ck_assert_uint_eq(strlen(flush(0)), 4);
        ck_assert(strstr(f.sent.p, "+7") && strstr(f.sent.p, "-8"));
}

TEST(claims_of_one_advertisement_may_have_different_peers)
{
        f.recipients[0] = 0;
        set(0, 7, 0, 1);
        f.recipients[0] = 1;
        set(1, 7, 0, 1);
        ck_assert_str_eq(flush(0), "+7");
        bgp_prefixes_remove(&f.table, &f.claims[1]);
        ck_assert_str_eq(flush(0), "-7");
}

TEST(weights_add_up_over_claims_but_not_over_advertisements)
{
        f.specs[0].link_bandwidth = f.specs[1].link_bandwidth = true;
        set(0, 7, 0, 2);
        set(1, 7, 0, 3);
        set(2, 7, 1, 4);
        ck_assert_str_eq(flush(0), "+7*5");
}

TEST(only_a_lasting_change_of_weight_is_sent)
{
        f.specs[0].link_bandwidth = true;
        set(0, 7, 1, 9);
        ck_assert_str_eq(flush(0), "+7");
        set(0, 7, 0, 1);
        ck_assert_str_eq(flush(0), "+7*1");
        set(0, 7, 0, 2);
        ck_assert_str_eq(flush(10), "+7*1");
        set(0, 7, 0, 1);
        flush(20);
        ck_assert_uint_eq(bgp_prefixes_deadline(&f.table), UINT64_MAX);

        set(0, 7, 0, 2);
        flush(100);
        bgp_prefixes_reset(&f.table);
        set(0, 7, 0, 3);
        ck_assert_str_eq(flush(99 + BGP_PREFIXES_DAMPING_MS), "+7*1");
        ck_assert_str_eq(flush(100 + BGP_PREFIXES_DAMPING_MS), "+7*3");

        set(0, 7, 0, 4);
        flush(9000);
        bgp_prefixes_remove(&f.table, &f.claims[0]);
        ck_assert_str_eq(flush(9000), "-7");
        ck_assert_uint_eq(bgp_prefixes_deadline(&f.table), UINT64_MAX);
}

TEST(claim_with_one_community_too_many_is_refused, .rows = 2)
{
        const size_t max = _i ? BGP_ATTRIBUTES_LARGE_COMMUNITIES_MAX : BGP_ATTRIBUTES_COMMUNITIES_MAX;
        struct community_value v[BGP_ATTRIBUTES_COMMUNITIES_MAX + 1];

        for (uint32_t i = 0; i < ARRAY_LEN(v); i++)
                v[i] = (struct community_value){ _i, { i } };
        set_communities(0, v, max);
        set_communities(1, v + max, 1);
        ck_assert_int_eq(set(0, 7, 0, 1), 0);
        ck_assert_int_eq(set(1, 7, 1, 1), ERR_TOO_BIG);
        ck_assert_int_eq(flush(0)[0], '+');
}

TEST(full_table_refuses_only_new_prefixes)
{
        for (size_t i = 0; i < BGP_PREFIXES_MAX; i++)
                set(i, i, 0, 1);
        ck_assert_int_eq(set(BGP_PREFIXES_MAX, BGP_PREFIXES_MAX, 0, 1), ERR_FULL);
        flush(0);
        ck_assert_int_eq(set(5, 5, 0, 1), 0);
        ck_assert_str_eq(flush(0), "+5");
        ck_assert(!f.has_room && f.table.n_refused == 1);
        bgp_prefixes_remove(&f.table, &f.claims[5]);
        ck_assert_str_eq(flush(0), "-5");
        ck_assert(f.has_room);
        ck_assert_int_eq(set(BGP_PREFIXES_MAX, BGP_PREFIXES_MAX, 0, 1), 0);
        ck_assert_uint_eq(f.table.n_refused, 0);
}

/* A cost in proportion to the claims of the aggregate would take many seconds. */
TEST(change_within_a_large_aggregate_is_cheap)
{
        const double started_s = unit_cpu_s();

        for (size_t i = 0; i < BGP_PREFIXES_MAX; i++) {
                set(i, 7, 0, 1);
                flush(0);
        }
        if (unit_judges_speed())
                ck_assert_double_lt(unit_cpu_s() - started_s, 2);
}

UNIT_MAIN(.timeout_s = 60, .setup = setup, .teardown = teardown);
