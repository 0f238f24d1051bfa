/* SPDX-License-Identifier: Apache-2.0 */
/* duty among nodes whose links have flapped, and whom the API tells at different times. */
#include "speaker/duty.h"
#include "test/lib/dutyworld.h"
#include "test/lib/unit.h"

#define A           "10.0.0.1"
#define LINES       A "=n0,n1,n2"
#define N0_EXCLUDED A "=n1,n2"

static struct dw w;

static void end(void)
{
        dw_fini(&w);
}

static void shake(size_t i, bool shaky)
{
        w.nodes[i].shaky = shaky;
        dw_link(&w, i, true);
}

static void shake_all(void)
{
        for (size_t i = 0; i < 3; i++)
                shake(i, true);
        dw_run(&w, 1000);
        ck_assert_int_eq(dw_owner(&w, A, 1), 0);
        dw_measure(&w);
}

static void exclude(size_t i, bool out, const char *lines)
{
        w.nodes[i].out = out;
        dw_lines(&w, i, lines);
}

static void expect_smoothly_at(int node)
{
        ck_assert_int_eq(dw_owner(&w, A, 1), node);
        ck_assert_uint_eq(w.silent_ms[0], 0);
        ck_assert_uint_lt(w.double_ms[0], 10);
}

/* A switch has restarted, and one of its ports stays down. Gossip has a network of its own. */
START_TEST(a_shaky_link_is_better_than_none)
{
        dw_three(&w, LINES);
        shake_all();
        dw_link(&w, 0, false);
        dw_run(&w, 1000);
        ck_assert_int_eq(dw_owner(&w, A, 1), 1);
        ck_assert_uint_lt(w.silent_ms[0], 300);
}
END_TEST

START_TEST(a_trusted_link_is_better_than_a_shaky_one)
{
        dw_three(&w, LINES);
        shake_all();
        shake(2, false);
        dw_run(&w, 1000);
        expect_smoothly_at(2);
        shake(0, false);
        dw_run(&w, 1000);
        expect_smoothly_at(0);
}
END_TEST

/* It is heard by clients, and the others may not be. */
START_TEST(a_shaky_link_on_the_subnet_is_better_than_one_elsewhere)
{
        dw_three(&w, LINES);
        for (size_t i = 1; i < 3; i++) {
                w.nodes[i].elsewhere = true;
                dw_link(&w, i, true);
        }
        shake(0, true);
        dw_run(&w, 10000);
        expect_smoothly_at(0);
}
END_TEST

/* n0 is to give it away: its line has changed (0), or it is no longer in it. Nobody else is told. */
START_TEST(on_shaky_links_it_is_kept_too)
{
        dw_three(&w, LINES);
        shake_all();
        dw_lines(&w, 0, _i == 0 ? A "=n1,n0,n2" : N0_EXCLUDED);
        dw_run(&w, 60000);
        expect_smoothly_at(0);
        ck_assert_uint_eq(w.nodes[0].kept, 1);
}
END_TEST

START_TEST(who_is_out_is_passed_over)
{
        dw_three(&w, LINES);
        w.partial = _i;
        exclude(0, true, N0_EXCLUDED);
        dw_run(&w, 1000);
        expect_smoothly_at(1);
        exclude(0, false, LINES);
        dw_run(&w, 1000);
        ck_assert_int_eq(dw_owner(&w, A, 1), 0);
        ck_assert_uint_eq(w.silent_ms[0], 0);
        ck_assert_uint_eq(w.nodes[0].taken[DUTY_HANDED] + w.nodes[1].taken[DUTY_HANDED], 2);
        ck_assert_uint_eq(w.nodes[1].held, 0);
}
END_TEST

/* n0 was excluded and has not heard that it is no more. n1 has, and dies. For n2 it is n0's. */
START_TEST(who_thinks_it_is_out_is_not_waited_for)
{
        dw_three(&w, LINES);
        for (size_t i = 0; i < 3; i++)
                exclude(i, i == 0, N0_EXCLUDED);
        dw_run(&w, 1000);
        dw_lines(&w, 1, LINES);
        dw_lines(&w, 2, LINES);
        dw_run(&w, 10000);
        expect_smoothly_at(1);
        dw_kill(&w, 1);
        dw_run(&w, 10000);
        ck_assert_int_eq(dw_owner(&w, A, 1), 2);
        ck_assert_uint_lt(w.silent_ms[0], 1000);
}
END_TEST

START_TEST(where_all_think_so_it_is_kept)
{
        dw_three(&w, LINES);
        exclude(2, true, A "=n0,n1");
        exclude(1, true, A "=n0,n2");
        exclude(0, true, N0_EXCLUDED);
        dw_run(&w, 60000);
        expect_smoothly_at(0);
}
END_TEST

int main(void)
{
        Suite *s = suite_create("duty_links");
        TCase *t = tcase_create("duty_links");

        tcase_add_checked_fixture(t, NULL, end);
        tcase_add_test(t, a_shaky_link_is_better_than_none);
        tcase_add_test(t, a_trusted_link_is_better_than_a_shaky_one);
        tcase_add_test(t, a_shaky_link_on_the_subnet_is_better_than_one_elsewhere);
        tcase_add_loop_test(t, on_shaky_links_it_is_kept_too, 0, 2);
        tcase_add_loop_test(t, who_is_out_is_passed_over, 0, 2);
        tcase_add_test(t, who_thinks_it_is_out_is_not_waited_for);
        tcase_add_test(t, where_all_think_so_it_is_kept);
        suite_add_tcase(s, t);
        return unit_main(s);
}
