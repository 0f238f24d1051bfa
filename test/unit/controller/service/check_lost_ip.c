/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for how long the complete manager reports that a Service has lost its IP. */
#include "controller/service/lost_ip.h"

#include <string.h>

#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

constexpr uint64_t REPORTED_MS = LOST_IP_REPORTED_S * 1000;

static bool is_reported(const struct controller_fixture *s)
{
        CLEANUP(buf_fini) struct buf text = {};

        metrics_print(s->m, &text);
        ck_assert_ptr_null(strstr(buf_str(&text), "d/s1"));
        return strstr(buf_str(&text), "metallb_controller_service_lost_ip{service=\"d/s0\"} 1");
}

static void set_range(struct controller_fixture *s, const char *range)
{
        controller_fixture_put_pool(s, "p", range);
        fake_run_for(&s->loop, 10000);
}

/* The Service s0 has an IP, and s1 never gets one. */
static void start(struct controller_fixture *s)
{
        controller_fixture_init_with_pool(s, "10.0.0.1/32");
        controller_fixture_put_services(s, 2);
        controller_fixture_start(s);
        controller_fixture_wait_idle(s);
        ck_assert(!is_reported(s));
}

TEST(a_loss_is_reported_for_15_minutes_also_across_a_restart, .rows = 2)
{
        struct controller_fixture s;

        start(&s);
        set_range(&s, "10.0.1.1/32");
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.1.1");
        if (_i)
                controller_fixture_restart(&s);
        fake_run_for(&s.loop, REPORTED_MS - 20000);
        ck_assert(is_reported(&s));
        fake_run_for(&s.loop, 20000);
        ck_assert(!is_reported(&s));
        controller_fixture_fini(&s);
}

TEST(a_loss_is_reported_while_the_service_has_no_ip)
{
        struct controller_fixture s;

        start(&s);
        set_range(&s, "fd00::1/128");
        fake_run_for(&s.loop, 2 * REPORTED_MS);
        ck_assert(is_reported(&s));
        set_range(&s, "10.0.1.0/31");
        ck_assert_str_ne(service_ip(&s, "s0"), "");
        ck_assert(!is_reported(&s));
        controller_fixture_fini(&s);
}

TEST(a_loss_stays_reported_when_the_ip_returns_but_not_when_the_type_changes)
{
        struct controller_fixture s;

        start(&s);
        set_range(&s, "fd00::1/128");
        set_range(&s, "10.0.0.1/32");
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.1");
        ck_assert(is_reported(&s));
        controller_fixture_put_service(&s, "s0", "ClusterIP", "{}");
        fake_run_for(&s.loop, 1000);
        ck_assert(!is_reported(&s));
        controller_fixture_fini(&s);
}

#define TAKEN(ip, day) ip " (taken away by the configuration at 1970-01-0" day "T00:00:00Z), "
#define LEFT(ip, day)  ip " (given up by a change of the type at 1970-01-0" day "T00:00:00Z), "

static const struct {
        const char *former_ips;
        enum plan_state state;
        bool is_unreplaced;
} plans[] = {
        { TAKEN("10.0.0.2", "3") LEFT("10.0.0.1", "2"), PLAN_PENDING, true },
        { LEFT("10.0.0.2", "3") TAKEN("10.0.0.1", "2"), PLAN_PENDING, false },
        { TAKEN("10.0.0.2", "3"), PLAN_DEGRADED, false },
        { "10.0.0.2", PLAN_PENDING, false },
};

TEST(a_service_is_without_an_ip_by_its_last_loss, .rows = ARRAY_LEN(plans))
{
        const struct plan p = { .former_ips = plans[_i].former_ips, .state = plans[_i].state };

        ck_assert_int_eq(lost_ip_of(&p, INT32_MAX).is_unreplaced, plans[_i].is_unreplaced);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
