/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for BGP in the conditions of Services and pools, and for the number of writes. */
#include <string.h>

#include "common/diagnose/condition.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

#define SESSION(keys) "{\"v\":4,\"bgp\":{\"mode\":\"native\",\"sessions\":[{\"n\":\"r\"," keys "}]}}"
#define UP            SESSION("\"s\":\"Established\",\"v4\":true,\"restart\":30")
#define DUAL_STACK    SESSION("\"s\":\"Established\",\"v4\":true,\"v6\":true")
#define CONNECTING    SESSION("\"s\":\"Connecting\"")
#define DOWN          SESSION("\"s\":\"Down\",\"err\":\"refused\"")
#define STATUS \
        "\"status\":{\"node\":\"n1\",\"serviceName\":\"s0\",\"serviceNamespace\":\"d\",\"peers\":[\"r\"]}"

static void put(struct controller_fixture *s, const char *resource, const char *name, const char *body)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b, "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"%s\"},%s}", name, body);
        fake_cluster_put(s->api, resource, buf_str(&b));
}

static void put_report(struct controller_fixture *s, const char *report)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_adds(&b,
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"speaker-n1\",\"annotations\":{\"metallb.io/node-report\":");
        buf_add_json(&b, report);
        buf_adds(&b, "}}}");
        fake_cluster_put(s->api, "configurationstates", buf_str(&b));
}

static void put_pod(struct controller_fixture *s, const char *ready)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b,
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"s\",\"labels\":{\"component\":\"speaker\"}},\"spec\":{\"nodeName\":\"n1\"},"
                "\"status\":{\"conditions\":[{\"type\":\"Ready\",\"status\":\"%s\"}]}}",
                ready);
        fake_cluster_put(s->api, "pods", buf_str(&b));
}

static const char *announced(const struct controller_fixture *s, const char *field)
{
        return condition_field(fake_cluster_get(s->api, "services", "d", "s0"), ANNOUNCED_CONDITION, field);
}

static const char *advertised(const struct controller_fixture *s, const char *field)
{
        return condition_field(
                fake_cluster_get(s->api, "ipaddresspools", "lb", "p"), "metallb.io/Advertised", field);
}

static unsigned writes(const struct controller_fixture *s)
{
        return fake_cluster_requests(s->api, "PATCH", "services/status") +
                fake_cluster_requests(s->api, "PATCH", "ipaddresspools/status");
}

#define EXPECT_AFTER(s, seconds, reason) \
        do { \
                fake_run_for(&(s)->loop, (seconds) * 1000); \
                ck_assert_msg(strcmp(announced(s, "reason"), reason) == 0, "%s: %s", announced(s, "reason"), \
                        announced(s, "message")); \
        } while (0)

static void setup(struct controller_fixture *s)
{
        controller_fixture_init_with_pool(s, "10.9.0.1-10.9.0.9");
        controller_fixture_put_service(s, "s0", "LoadBalancer", "{}");
        fake_cluster_put(s->api, "endpointslices",
                "{\"metadata\":{\"namespace\":\"d\",\"name\":\"s0-x\",\"labels\":{\"kubernetes.io/service-name\":"
                "\"s0\"}},\"endpoints\":[{\"addresses\":[\"10.8.0.1\"],\"nodeName\":\"n1\"}]}");
        put(s, "bgppeers", "r",
                "\"spec\":{\"myASN\":1,\"peerASN\":2,\"peerAddress\":\"10.0.0.9\",\"dualStackAddressFamily\":true}");
        put(s, "bgpadvertisements", "all", "\"spec\":{}");
        put(s, "servicebgpstatuses", "bgp-a", STATUS);
        put_pod(s, "True");
        put_report(s, UP);
}

static void start_announced(struct controller_fixture *s)
{
        setup(s);
        controller_fixture_start(s);
        EXPECT_AFTER(s, 5, "Announced");
}

static void add_layer2(struct controller_fixture *s)
{
        put(s, "l2advertisements", "l2", "\"spec\":{\"ipAddressPools\":[\"p\"]}");
        put(s, "servicel2statuses", "l2-a", STATUS);
}

static int fail_resource(void *ctx, const struct fake_cluster_request *q)
{
        const struct controller_fixture *s = ctx;

        return strcmp(q->resource, s->resource) == 0 ? s->fault : FAKE_CLUSTER_NONE;
}

static void inject(struct controller_fixture *s, const char *resource, int fault)
{
        s->resource = resource;
        s->fault = fault;
        fake_cluster_set_fault(s->api, fail_resource, s);
}

TEST(condition_follows_the_session_and_the_status)
{
        struct controller_fixture s;

        start_announced(&s);
        ck_assert_str_eq(announced(&s, "message"), "announced by BGP");
        ck_assert_str_eq(advertised(&s, "message"), "by BGPAdvertisements \"all\"");
        put_report(&s, DOWN);
        EXPECT_AFTER(&s, 3, "NoSession");
        ck_assert_str_eq(announced(&s, "status"), "False");
        put_report(&s, UP);
        EXPECT_AFTER(&s, 1, "Announced");
        fake_cluster_delete(s.api, "servicebgpstatuses", "lb", "bgp-a");
        EXPECT_AFTER(&s, 32, "NotTaken");
        fake_cluster_delete(s.api, "bgpadvertisements", "lb", "all");
        EXPECT_AFTER(&s, 3, "NoAdvertisement");
        ck_assert_str_eq(advertised(&s, "status"), "False");
        controller_fixture_fini(&s);
}

/* The garbage collector deletes the objects of the old Pod. */
static void replace_pod(struct controller_fixture *s)
{
        put_pod(s, "False");
        fake_run_for(&s->loop, 3000);
        fake_cluster_delete(s->api, "servicebgpstatuses", "lb", "bgp-a");
        fake_cluster_delete(s->api, "configurationstates", "lb", "speaker-n1");
        fake_run_for(&s->loop, 6000);
}

TEST(restart_of_the_only_speaker_causes_no_write)
{
        struct controller_fixture s;
        unsigned before;

        start_announced(&s);
        before = writes(&s);
        replace_pod(&s);
        put_pod(&s, "True");
        put_report(&s, CONNECTING);
        fake_run_for(&s.loop, 2000);
        put_report(&s, UP);
        put(&s, "servicebgpstatuses", "bgp-b", "\"spec\":{}");
        fake_run_for(&s.loop, 3000);
        put(&s, "servicebgpstatuses", "bgp-b", STATUS);
        EXPECT_AFTER(&s, 60, "Announced");
        ck_assert_uint_eq(writes(&s), before);
        controller_fixture_fini(&s);
}

TEST(wait_for_a_restart_ends, .rows = 3)
{
        struct controller_fixture s;

        start_announced(&s);
        if (_i == 0) { /* The speaker does not return. */
                replace_pod(&s);
                EXPECT_AFTER(&s, 23, "NoSpeaker");
        } else if (_i == 1) { /* It returns, but its session fails. */
                replace_pod(&s);
                put_pod(&s, "True");
                put_report(&s, DOWN);
                EXPECT_AFTER(&s, 6, "NoSession");
        } else { /* The session had no graceful restart. */
                put_report(&s, DUAL_STACK);
                put_pod(&s, "False");
                EXPECT_AFTER(&s, 3, "NoSpeaker");
        }
        controller_fixture_fini(&s);
}

TEST(wait_for_a_restart_is_the_restart_time, .rows = 2)
{
        struct controller_fixture s;

        start_announced(&s);
        put_report(&s,
                _i ? SESSION("\"s\":\"Established\",\"v4\":true,\"restart\":60")
                   : SESSION("\"s\":\"Established\",\"v4\":true,\"restart\":11"));
        fake_run_for(&s.loop, 3000);
        replace_pod(&s);
        EXPECT_AFTER(&s, _i ? 49 : 1, "Announced");
        EXPECT_AFTER(&s, 4, "NoSpeaker");
        controller_fixture_fini(&s);
}

TEST(one_protocol_is_enough)
{
        struct controller_fixture s;

        start_announced(&s);
        add_layer2(&s);
        EXPECT_AFTER(&s, 1, "Announced");
        ck_assert_str_eq(announced(&s, "message"), "announced by node \"n1\" and by BGP");
        put_report(&s, DOWN);
        EXPECT_AFTER(&s, 5, "Announced");
        ck_assert_str_eq(announced(&s, "message"), "announced by node \"n1\"");
        put_report(&s, UP);
        fake_run_for(&s.loop, 5000);
        fake_cluster_delete(s.api, "servicel2statuses", "lb", "l2-a");
        EXPECT_AFTER(&s, 5, "Announced");
        ck_assert_str_eq(announced(&s, "message"), "announced by BGP");
        controller_fixture_fini(&s);
}

/* In case 1, layer 2 also announces the IPv4 address. */
TEST(each_family_needs_a_route, .rows = 2)
{
        struct controller_fixture s;

        setup(&s);
        controller_fixture_put_pool(&s, "six", "fd00::1-fd00::9");
        fake_cluster_put(s.api, "services",
                "{\"metadata\":{\"namespace\":\"d\",\"name\":\"s0\"},\"spec\":{\"type\":\"LoadBalancer\",\"ports\":[{\"port\":80}],"
                "\"ipFamilyPolicy\":\"RequireDualStack\",\"clusterIPs\":[\"10.96.0.5\",\"fd96::5\"]}}");
        if (_i == 1)
                add_layer2(&s);
        controller_fixture_start(&s);
        EXPECT_AFTER(&s, 5, "NoSession");
        ck_assert_ptr_nonnull(strstr(announced(&s, "message"), "fd00::1"));
        put_report(&s, DUAL_STACK);
        EXPECT_AFTER(&s, 1, "Announced");
        put(&s, "bgpadvertisements", "all", "\"spec\":{\"ipAddressPools\":[\"p\"]}");
        EXPECT_AFTER(&s, 5, "NoAdvertisement");
        controller_fixture_fini(&s);
}

static const char *const resources[] = { "bgpadvertisements", "servicebgpstatuses", "bgppeers" };

TEST(new_controller_waits_for_slow_lists, .rows = 2 * ARRAY_LEN(resources))
{
        struct controller_fixture s;
        unsigned before;

        start_announced(&s);
        if (_i % 2)
                add_layer2(&s);
        fake_run_for(&s.loop, 5000);
        before = writes(&s);
        inject(&s, resources[_i / 2], 500);
        controller_fixture_restart(&s);
        fake_run_for(&s.loop, 40000);
        s.fault = FAKE_CLUSTER_NONE;
        EXPECT_AFTER(&s, 70, "Announced");
        ck_assert_uint_eq(writes(&s), before);
        controller_fixture_fini(&s);
}

TEST(unavailable_list_does_not_delay_layer2, .rows = 2 * ARRAY_LEN(resources))
{
        struct controller_fixture s;

        setup(&s);
        add_layer2(&s);
        inject(&s, resources[_i / 2], _i % 2 ? 403 : 404);
        controller_fixture_start(&s);
        EXPECT_AFTER(&s, 3, "Announced");
        ck_assert(manager_is_ready(s.r, nullptr));
        ck_assert_str_eq(advertised(&s, "status"), "True");
        controller_fixture_fini(&s);
}

/* MetalLB's speaker reports no sessions, and older roles do not allow listing or writing ServiceBGPStatuses. */
TEST(unknown_state_gives_no_condition, .rows = 3)
{
        struct controller_fixture s;

        setup(&s);
        fake_cluster_delete(s.api, "servicebgpstatuses", "lb", "bgp-a");
        if (_i == 0)
                put_report(&s, "");
        else if (_i == 1)
                put_report(&s,
                        "{\"v\":4,\"bgp\":{\"mode\":\"native\",\"nostatus\":true,\"sessions\":[{\"n\":\"r\",\"s\":\"Established\",\"v4\":true}]}}");
        else
                inject(&s, "servicebgpstatuses", 403);
        controller_fixture_start(&s);
        for (int i = 0; i < 30; i++)
                EXPECT_AFTER(&s, 4, "");
        put_report(&s, DOWN);
        EXPECT_AFTER(&s, 7, "NoSession");
        controller_fixture_fini(&s);
}

TEST(statuses_are_not_watched_without_bgp, .rows = 2)
{
        struct controller_fixture s;

        setup(&s);
        s.bgp_disabled = _i == 1;
        if (!s.bgp_disabled)
                fake_cluster_delete(s.api, "bgpadvertisements", "lb", "all");
        controller_fixture_start(&s);
        EXPECT_AFTER(&s, 5, "NoAdvertisement");
        ck_assert_uint_eq(fake_cluster_requests(s.api, nullptr, "servicebgpstatuses"), 0);
        ck_assert(s.bgp_disabled == (fake_cluster_requests(s.api, nullptr, "bgppeers") == 0));
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
