/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the flap damping of links. */
#include "speaker/dataplane/damping.h"
#include "test/lib/unit.h"

static const struct link_state_iface a_up = { .name = "a", .up = true }, a_down = { .name = "a" },
                                     b_up = { .name = "b", .up = true };

/* Takes link a down and up again, and returns the resulting delay. */
static uint64_t flap(struct damping *t, uint64_t now_ms)
{
        ck_assert_uint_eq(damping_update(t, &a_down, now_ms), 0);
        return damping_update(t, &a_up, now_ms);
}

START_TEST(delay_doubles_up_to_a_limit_and_resets)
{
        struct damping t = { .first_delay_ms = 100000 };

        ck_assert_uint_eq(damping_update(&t, &a_up, 1000), 0);
        ck_assert_uint_eq(flap(&t, 2000), 100000);
        ck_assert_uint_eq(damping_update(&t, &a_up, 3000), 99000);
        ck_assert_uint_eq(flap(&t, 4000), 200000);
        ck_assert_uint_eq(flap(&t, 5000), 300000);
        ck_assert_uint_eq(flap(&t, 605000), 100000);
}
END_TEST

START_TEST(removal_counts_as_failure)
{
        struct damping t = { .first_delay_ms = 500 };

        ck_assert_uint_eq(damping_update(&t, &a_up, 1000), 0);
        ck_assert_uint_eq(damping_update(&t, &b_up, 1000), 0);
        damping_detect_removed(&t, &b_up, 1, 2000);
        ck_assert_uint_eq(damping_update(&t, &a_up, 3000), 500);
        ck_assert_uint_eq(damping_update(&t, &b_up, 3000), 0);
}
END_TEST

START_TEST(each_delay_expires_once)
{
        struct damping t = { .first_delay_ms = 500 };
        uint64_t wait_ms;

        ck_assert_uint_eq(damping_update(&t, &b_up, 1000), 0);
        damping_detect_removed(&t, NULL, 0, 1000);
        ck_assert_uint_eq(flap(&t, 2000), 500);
        ck_assert_uint_eq(damping_update(&t, &b_up, 2200), 500);
        ck_assert(!damping_expire(&t, 2499, &wait_ms));
        ck_assert_uint_eq(wait_ms, 1);
        ck_assert(damping_expire(&t, 2500, &wait_ms));
        ck_assert_uint_eq(wait_ms, 200);
        ck_assert(damping_expire(&t, 2700, &wait_ms));
        ck_assert(!damping_expire(&t, 2700, &wait_ms));
        ck_assert_uint_eq(wait_ms, UINT64_MAX);
}
END_TEST

int main(void)
{
        Suite *s = suite_create("damping");
        TCase *tc = tcase_create("damping");

        tcase_add_test(tc, delay_doubles_up_to_a_limit_and_resets);
        tcase_add_test(tc, removal_counts_as_failure);
        tcase_add_test(tc, each_delay_expires_once);
        suite_add_tcase(s, tc);
        return unit_main(s);
}
