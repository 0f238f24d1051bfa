/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the per-sender rate limit. */
#include <errno.h>
#include <string.h>

#include "speaker/layer2/net/ratelimit.h"
#include "test/lib/unit.h"

static const uint8_t flooder_mac[6] = { 2, 0, 0, 0, 0, 1 };

static void mac_of(uint8_t mac[6], unsigned n)
{
        const uint8_t v[6] = { 4, 0, (uint8_t)(n >> 24), (uint8_t)(n >> 16), (uint8_t)(n >> 8), (uint8_t)n };

        memcpy(mac, v, 6);
}

TEST(enforces_rate)
{
        CLEANUP(ratelimit_freep) struct ratelimit *l = nullptr;
        unsigned passed = 0;

        ck_assert_int_eq(ratelimit_new(&l, 10000, 5), 0);
        for (uint64_t ms = 1000; ms < 11000; ms++) /* 100,000 requests per second for 10 seconds */
                for (unsigned i = 0; i < 100; i++)
                        passed += ratelimit_allow(l, flooder_mac, ms);
        ck_assert_uint_ge(passed, 10000 * 10);
        ck_assert_uint_le(passed, 10000 * 11);
}

TEST(flood_does_not_limit_other_senders)
{
        CLEANUP(ratelimit_freep) struct ratelimit *l = nullptr;
        uint8_t mac[6];

        ck_assert_int_eq(ratelimit_new(&l, 100, 5), 0);
        for (unsigned i = 0; i < 1000; i++) {
                (void)ratelimit_allow(l, flooder_mac, 1000);
                mac_of(mac, i);
                ck_assert(ratelimit_allow(l, mac, 1000));
        }
}

/* A sender that stays within the rate is never limited, however late the loop processes its requests. */
TEST(sender_within_rate_is_never_limited)
{
        CLEANUP(ratelimit_freep) struct ratelimit *l = nullptr;

        ck_assert_int_eq(ratelimit_new(&l, 100, 5), 0);
        for (uint64_t ms = 5; ms < 100000; ms += 10)
                ck_assert(ratelimit_allow(l, flooder_mac, ms));
        for (unsigned i = 0; i < 100; i++) /* after a pause, one second's worth passes at once */
                ck_assert(ratelimit_allow(l, flooder_mac, 200000));
        ck_assert(!ratelimit_allow(l, flooder_mac, 200000));
        ck_assert(!ratelimit_allow(l, flooder_mac, 200009));
        ck_assert(ratelimit_allow(l, flooder_mac, 200010));
}

TEST(table_is_bounded)
{
        CLEANUP(ratelimit_freep) struct ratelimit *l = nullptr;
        uint8_t mac[6];
        unsigned limited = 0;

        ck_assert_int_eq(ratelimit_new(&l, 1, 5), 0);
        for (unsigned i = 0; i < 100000; i++) { /* forged sender addresses */
                mac_of(mac, i);
                ck_assert(ratelimit_allow(l, mac, 1000 + i / 1000));
        }
        for (unsigned i = 99990; i < 100000; i++) { /* the most recent senders are still tracked */
                mac_of(mac, i);
                limited += !ratelimit_allow(l, mac, 1100);
        }
        ck_assert_uint_ge(limited, 8);
}

/* A sender that keeps sending is never evicted, so forging other addresses does not get it more replies. */
TEST(evicts_least_recently_seen_sender)
{
        CLEANUP(ratelimit_freep) struct ratelimit *l = nullptr;
        unsigned passed = 0;
        uint8_t mac[6];

        ck_assert_int_eq(ratelimit_new(&l, 1, 5), 0);
        for (unsigned i = 0; i < 900; i++) {
                for (unsigned k = 0; k < 100; k++) {
                        mac_of(mac, i * 100 + k);
                        (void)ratelimit_allow(l, mac, 1000 + i);
                }
                passed += ratelimit_allow(l, flooder_mac, 1001 + i);
        }
        ck_assert_uint_le(passed, 2);
}

TEST(new_reports_errors)
{
        struct ratelimit *l = nullptr;

        ck_assert_int_eq(ratelimit_new(&l, 0, 5), -EINVAL);
        ck_assert_ptr_null(l);

        ck_assert_ptr_null(ratelimit_free(nullptr));
}

UNIT_MAIN();
