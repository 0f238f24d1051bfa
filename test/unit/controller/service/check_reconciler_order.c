/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that IPs are written before updates that change only the Announced condition. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "controller/status/writer.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

constexpr int SERVICES = 200;

static const char *announced_reason(const struct controller_fixture *s, unsigned i)
{
        char name[16];

        (void)snprintf(name, sizeof(name), "s%u", i);
        return condition_field(
                fake_cluster_get(s->api, "services", "d", name), "metallb.io/Announced", "reason");
}

static unsigned count_without_advertisement(const struct controller_fixture *s)
{
        unsigned n = 0;

        for (unsigned i = 0; i < SERVICES; i++)
                n += strcmp(announced_reason(s, i), "NoAdvertisement") == 0;
        return n;
}

static int delay_service_writes(void *, const struct fake_cluster_request *q)
{
        bool is_service_write = strcmp(q->method, "PATCH") == 0 && strcmp(q->resource, "services") == 0;

        return is_service_write ? FAKE_CLUSTER_DELAY_REQUEST : FAKE_CLUSTER_NONE;
}

/* Lets the API server answer @rounds sets of concurrent writes. */
static void answer_writes(struct controller_fixture *s, unsigned rounds)
{
        for (unsigned i = 0; i < rounds; i++) {
                fake_run_for(&s->loop, 100);
                fake_cluster_release(s->api);
        }
        fake_run_for(&s->loop, 100);
}

/* Changes the Announced condition of all Services while the API server is slow. */
static void start_with_backlog(struct controller_fixture *s)
{
        controller_fixture_init_with_pool(s, "10.0.1.0/24");
        fake_cluster_put(s->api, "l2advertisements", "{\"metadata\":{\"name\":\"a\",\"namespace\":\"lb\"}}");
        controller_fixture_put_services(s, SERVICES);
        controller_fixture_start(s);
        fake_run_for(&s->loop, 70000);
        ck_assert_uint_eq(count_without_advertisement(s), 0);
        fake_cluster_set_fault(s->api, delay_service_writes, nullptr);
        fake_cluster_delete(s->api, "l2advertisements", "lb", "a");
        fake_run_for(&s->loop, 3000);
        answer_writes(s, 1);
        ck_assert_uint_gt(count_without_advertisement(s), 0);
        ck_assert_uint_le(count_without_advertisement(s), WRITER_IN_FLIGHT);
}

static void finish_backlog(struct controller_fixture *s, unsigned n_left)
{
        fake_cluster_set_fault(s->api, nullptr, nullptr);
        answer_writes(s, 1);
        controller_fixture_wait_idle(s);
        ck_assert_uint_eq(count_without_advertisement(s), n_left);
        controller_fixture_fini(s);
}

TEST(new_services_do_not_wait_for_announced_conditions)
{
        struct controller_fixture s;

        start_with_backlog(&s);
        controller_fixture_put_service(&s, "first", "LoadBalancer", "{}");
        controller_fixture_put_service(&s, "second", "LoadBalancer", "{}");
        answer_writes(&s, 2);
        ck_assert_str_ne(service_ip(&s, "first"), "");
        ck_assert_str_ne(service_ip(&s, "second"), "");
        finish_backlog(&s, SERVICES);
}

TEST(changed_service_does_not_wait_with_its_announced_condition)
{
        struct controller_fixture s;

        start_with_backlog(&s);
        ck_assert_str_ne(announced_reason(&s, 190), "NoAdvertisement");
        controller_fixture_put_service(&s, "s190", "LoadBalancer", "{}");
        fake_cluster_delete(s.api, "services", "d", "s191");
        answer_writes(&s, 2);
        ck_assert_str_ne(service_ip(&s, "s190"), "");
        finish_backlog(&s, SERVICES - 1);
}

TEST(overdue_conditions_take_turns_with_new_services)
{
        struct controller_fixture s;
        unsigned n_before;
        char name[16];

        start_with_backlog(&s);
        for (unsigned i = 0; i < 50; i++) {
                (void)snprintf(name, sizeof(name), "new%u", i);
                controller_fixture_put_service(&s, name, "LoadBalancer", "{}");
        }
        fake_run_for(&s.loop, 3000);
        n_before = count_without_advertisement(&s);
        answer_writes(&s, 2);
        /* The first round answers the writes that were in flight already. */
        ck_assert_uint_gt(count_without_advertisement(&s), n_before + WRITER_IN_FLIGHT);
        ck_assert_str_ne(service_ip(&s, "new0"), "");
        ck_assert_str_eq(service_ip(&s, "new49"), "");
        finish_backlog(&s, SERVICES);
}

static unsigned long read_counter(const struct controller_fixture *s, const char *line_start)
{
        CLEANUP(buf_fini) struct buf text = {};
        const char *line;

        metrics_print(s->m, &text);
        line = strstr(buf_str(&text), line_start);
        ck_assert_ptr_nonnull(line);
        return strtoul(line + strcspn(line, " "), nullptr, 10);
}

TEST(only_queued_service_is_planned_once)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.1.0/24");
        fake_cluster_put(s.api, "l2advertisements", "{\"metadata\":{\"name\":\"a\",\"namespace\":\"lb\"}}");
        controller_fixture_put_services(&s, 1);
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 70000);
        ck_assert_str_ne(announced_reason(&s, 0), "");
        ck_assert_uint_eq(read_counter(&s, "\nworkqueue_queue_duration_seconds_count"),
                read_counter(&s, "\nworkqueue_adds_total"));
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true);
