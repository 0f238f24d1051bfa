/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the metallb.io/Announced condition, from the objects that speakers write to the status of the
 * Service. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/api/misc.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/diagnose/condition.h"
#include "common/runtime/log.h"
#include "controller/announced/event.h"
#include "test/lib/clock.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

static const cJSON *service(const struct controller_fixture *s)
{
        return fake_cluster_get(s->api, "services", "d", "s0");
}

/* Returns @field of the Announced condition of the Service s0. */
static const char *announced(const struct controller_fixture *s, const char *field)
{
        return condition_field(service(s), ANNOUNCED_CONDITION, field);
}

static bool has_expected_message(void *ctx)
{
        const struct controller_fixture *s = ctx;

        return strcmp(announced(s, "message"), s->want_name) == 0;
}

static void wait_for(struct controller_fixture *s, const char *message)
{
        s->want_name = message;
        ck_assert_msg(fake_run_until(&s->loop, has_expected_message, s), "\"%s\" instead of \"%s\"",
                announced(s, "message"), message);
}

static void put_l2status(struct controller_fixture *s, const char *name, const char *node)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b,
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"%s\"},\"status\":{\"node\":\"%s\",\"serviceName\":\"s0\","
                "\"serviceNamespace\":\"d\"}}",
                name, node);
        fake_cluster_put(s->api, "servicel2statuses", buf_str(&b));
}

/* Stores the node report of the speaker on @node in its ConfigurationState. */
static void put_node_report(struct controller_fixture *s, const char *node, const char *report)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b,
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"speaker-%s\",\"annotations\":{\"metallb.io/node-report\":",
                node);
        buf_add_json(&b, report);
        buf_adds(&b, "}}}");
        fake_cluster_put(s->api, "configurationstates", buf_str(&b));
}

static void setup(struct controller_fixture *s)
{
        controller_fixture_init_with_pool(s, "10.0.0.10-10.0.0.12");
        controller_fixture_put_service(s, "s0", "LoadBalancer", "{}");
        fake_cluster_put(s->api, "endpointslices",
                "{\"metadata\":{\"namespace\":\"d\",\"name\":\"s0-x\",\"labels\":{\"kubernetes.io/service-name\":"
                "\"s0\"}},\"endpoints\":[{\"addresses\":[\"10.9.0.1\"],\"nodeName\":\"n1\"}]}");
        put_node_report(s, "n1", "{\"v\":1}");
}

static void delete_endpoints(struct controller_fixture *s)
{
        fake_cluster_delete(s->api, "endpointslices", "d", "s0-x");
}

static void put_node(struct controller_fixture *s, const char *name, const char *ready)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b,
                "{\"metadata\":{\"name\":\"%s\",\"labels\":{\"name\":\"%s\"}},\"status\":{\"conditions\":[{\"type\":"
                "\"Ready\",\"status\":\"%s\"}]}}",
                name, name, ready);
        fake_cluster_put(s->api, "nodes", buf_str(&b));
}

#define NO_L2ADV \
        "10.0.0.10 is not announced: no L2Advertisement covers pool \"p\". Create an L2Advertisement for the pool in namespace lb"

TEST(condition_follows_l2statuses)
{
        struct controller_fixture s;
        unsigned writes;

        setup(&s);
        put_node(&s, "n2", "True");
        put_node_report(&s, "n2", "{\"v\":1}");
        controller_fixture_start(&s);
        wait_for(&s, NO_L2ADV);
        ck_assert_str_eq(announced(&s, "status"), "False");
        ck_assert_str_eq(announced(&s, "reason"), "NoAdvertisement");
        put_l2status(&s, "l2-a", "n1");
        wait_for(&s, "announced by node \"n1\"");
        ck_assert_str_eq(announced(&s, "status"), "True");
        ck_assert_str_eq(condition_field(service(&s), "metallb.io/IPAllocated", "status"), "True");
        writes = fake_cluster_requests(s.api, "PATCH", "services/status");

        /* Handover: the condition names the new node only after the old node's object is deleted. */
        put_l2status(&s, "l2-b", "n2");
        fake_cluster_delete(s.api, "servicel2statuses", "lb", "l2-a");
        wait_for(&s, "announced by node \"n2\"");
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "services/status"), writes + 1);

        fake_cluster_delete(s.api, "servicel2statuses", "lb", "l2-b");
        wait_for(&s, NO_L2ADV);
        writes = fake_cluster_requests(s.api, "PATCH", "services/status");
        controller_fixture_restart(&s);
        controller_fixture_wait_idle(&s);
        fake_run_for(&s.loop, 4000);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "services/status"), writes);

        controller_fixture_put_service(&s, "s0", "ClusterIP", "{}");
        wait_for(&s, "");
        controller_fixture_fini(&s);
}

static void put_l2status_for_uid(struct controller_fixture *s, const char *uid)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b,
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"l2-a\",\"annotations\":{\"" STATUS_SERVICE_UID_HASH
                "\":\"%x\"}},\"status\":{\"node\":\"n1\",\"serviceName\":\"s0\",\"serviceNamespace\":\"d\"}}",
                status_hash_uid(&(struct object){ .uid = uid }));
        fake_cluster_put(s->api, "servicel2statuses", buf_str(&b));
}

TEST(l2status_of_a_deleted_service_with_the_same_name_is_ignored)
{
        struct controller_fixture s;

        setup(&s);
        put_l2status_for_uid(&s, "of-the-deleted-service");
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 20000);
        ck_assert_str_eq(announced(&s, "message"), NO_L2ADV);
        fake_cluster_delete(s.api, "servicel2statuses", "lb", "l2-a"); /* The speaker replaces the object. */
        put_l2status_for_uid(&s, json_str_at(service(&s), "metadata.uid", ""));
        wait_for(&s, "announced by node \"n1\"");
        controller_fixture_fini(&s);
}

/* A second write would make a client's read-modify-write of its new Service fail with a conflict. In case 1
 * the Service has no endpoints either. */
TEST(missing_advertisement_is_written_with_the_ip, .rows = 2)
{
        struct controller_fixture s;

        setup(&s);
        fake_cluster_delete(s.api, "services", "d", "s0");
        if (_i == 1)
                delete_endpoints(&s);
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        fake_run_for(&s.loop, 500);
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        wait_for(&s, NO_L2ADV);
        fake_run_for(&s.loop, 20000);
        ck_assert_str_eq(announced(&s, "reason"), "NoAdvertisement");
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "services/status"), 1);
        controller_fixture_fini(&s);
}

/* The informer frees a deleted ServiceL2Status, so no reference to it may remain. */
TEST(deleted_l2status_is_dropped)
{
        struct controller_fixture s;

        setup(&s);
        put_l2status(&s, "l2-a", "n1");
        controller_fixture_start(&s);
        wait_for(&s, "announced by node \"n1\"");
        put_l2status(&s, "l2-b", "n1");
        fake_run_for(&s.loop, 10000);
        fake_cluster_delete(s.api, "servicel2statuses", "lb", "l2-b");
        fake_run_for(&s.loop, 10000);
        fake_cluster_delete(s.api, "servicel2statuses", "lb", "l2-a");
        wait_for(&s, NO_L2ADV);
        controller_fixture_fini(&s);
}

/* Stores a node report in which n2 sees n1 in the memberlist state @state. */
static void put_n2_view_of_n1(struct controller_fixture *s, const char *state)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b, "{\"v\":1,\"ring\":{\"joined\":true,\"members\":[{\"n\":\"n1\",\"s\":\"%s\"}]}}", state);
        put_node_report(s, "n2", buf_str(&b));
}

#define BY_N1 "announced by node \"n1\""
#define N1_IS_DEAD \
        "10.0.0.10 is not announced: no eligible node: no running speaker on n1; no L2Advertisement of the pool selects n2. " \
        "Correct the nodeSelectors of the L2Advertisement"

/* Only n1 may announce. Its objects stay in the API both when the node loses power and when only its kubelet
 * stops, so the memberlist state must distinguish the two cases. */
TEST(l2status_of_dead_node_is_ignored)
{
        struct controller_fixture s;

        setup(&s);
        fake_cluster_put(s.api, "l2advertisements",
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"a\"},\"spec\":{\"nodeSelectors\":[{\"matchLabels\":"
                "{\"name\":\"n1\"}}]}}");
        put_node(&s, "n1", "True");
        put_node(&s, "n2", "True");
        put_n2_view_of_n1(&s, "alive");
        put_l2status(&s, "l2-a", "n1");
        controller_fixture_start(&s);
        wait_for(&s, BY_N1);
        put_node(&s, "n1", "Unknown");
        fake_run_for(&s.loop, 60000);
        wait_for(&s, BY_N1);
        put_n2_view_of_n1(&s, "dead");
        fake_run_for(&s.loop, 300000);
        wait_for(&s, N1_IS_DEAD);
        ck_assert_str_eq(announced(&s, "status"), "False");
        put_node(&s, "n1", "True");
        put_n2_view_of_n1(&s, "alive");
        wait_for(&s, BY_N1);

        put_node(&s, "n1", "Unknown");
        put_n2_view_of_n1(&s, "dead");
        wait_for(&s, N1_IS_DEAD);
        put_l2status(&s, "l2-b", "n2"); /* The stale object of n1 still exists. */
        wait_for(&s, "announced by node \"n2\"");
        /* If all Nodes are Unknown, the fault is not with the nodes, so both speakers count as alive. */
        put_node(&s, "n2", "Unknown");
        put_n2_view_of_n1(&s, "alive");
        wait_for(&s, "announced by the nodes \"n1\" and \"n2\"");
        controller_fixture_fini(&s);
}

/* If RBAC denies watching Nodes, they are known only briefly once a minute. That is not enough to declare a
 * speaker dead. */
TEST(speakers_count_as_alive_without_node_watch)
{
        struct controller_fixture s;

        setup(&s);
        put_node(&s, "n1", "Unknown");
        put_node(&s, "n2", "True");
        put_n2_view_of_n1(&s, "dead");
        put_l2status(&s, "l2-a", "n1");
        s.fault = 403;
        s.faults_left = 1000;
        s.resource = "nodes";
        s.contains = "watch=";
        controller_fixture_start(&s);
        wait_for(&s, BY_N1);
        for (int i = 0; i < 200; i++) {
                fake_run_for(&s.loop, 1000);
                ck_assert(has_expected_message(&s));
        }
        controller_fixture_fini(&s);
}

/* A foreign host also replies for the address. The condition shows this for as long as the self-test reports
 * it. */
TEST(selftest_failure_sets_condition_false)
{
        struct controller_fixture s;
        unsigned writes;

        setup(&s);
        put_node(&s, "n1", "True");
        put_node(&s, "n2", "True");
        put_node_report(&s, "n2", "{\"v\":1}");
        put_l2status(&s, "l2-a", "n1");
        controller_fixture_start(&s);
        wait_for(&s, BY_N1);
        put_node_report(&s, "n2",
                "{\"v\":1,\"wrong\":[{\"ip\":\"10.0.0.10\",\"s\":\"more\",\"mac\":\"02:00:00:00:00:09\",\"if\":\"e\",\"node\":\"n1\"}]}");
        wait_for(&s,
                "10.0.0.10 is announced by n1, but another host (MAC 02:00:00:00:00:09) uses the IP (IP address conflict, "
                "detected by n2 on e). Give the Service another IP, or change that host's IP. Also exclude the pool from DHCP, or list the IP in the pool "
                "annotation metallb.io/reserved-addresses");
        ck_assert_str_eq(announced(&s, "status"), "False");
        ck_assert_str_eq(announced(&s, "reason"), "AnotherAnswers");
        writes = fake_cluster_requests(s.api, "PATCH", "services/status");
        put_node(&s, "n3", "True"); /* Triggers a full re-evaluation with the same result. */
        fake_run_for(&s.loop, 60000);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "services/status"), writes);
        put_node_report(&s, "n2", "{\"v\":1}");
        wait_for(&s, BY_N1);
        ck_assert_str_eq(announced(&s, "status"), "True");
        controller_fixture_fini(&s);
}

#define N1_SEES(life) "{\"v\":1,\"ring\":{\"members\":[{\"n\":\"n2\",\"s\":\"" life "\"}]}}"

/* The memberlist cluster is partitioned. Both speakers announce the address before their reports show the
 * partition. */
TEST(split_brain_is_reported)
{
        struct controller_fixture s;

        setup(&s);
        put_node(&s, "n1", "True");
        put_node(&s, "n2", "True");
        put_node_report(&s, "n1", N1_SEES("alive"));
        put_n2_view_of_n1(&s, "alive");
        put_l2status(&s, "l2-a", "n1");
        put_l2status(&s, "l2-b", "n2");
        controller_fixture_start(&s);
        wait_for(&s, "announced by the nodes \"n1\" and \"n2\"");
        put_node_report(&s, "n1", N1_SEES("dead"));
        put_n2_view_of_n1(&s, "dead");
        wait_for(&s,
                "10.0.0.10 is announced by n1 and n2 at once (split brain), because their speakers cannot reach each other. "
                "Open the memberlist port (7946 by default) between the nodes for TCP and UDP");
        ck_assert_str_eq(announced(&s, "status"), "False");
        put_node_report(&s, "n1", N1_SEES("alive"));
        put_n2_view_of_n1(&s, "alive");
        wait_for(&s, "announced by the nodes \"n1\" and \"n2\"");
        controller_fixture_fini(&s);
}

static void put_pod(struct controller_fixture *s, const char *ready)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b,
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"speaker-a\",\"labels\":{\"component\":\"speaker\"}},"
                "\"spec\":{\"nodeName\":\"n1\"},\"status\":{\"conditions\":[{\"type\":\"Ready\",\"status\":\"%s\"}]}}",
                ready);
        fake_cluster_put(s->api, "pods", buf_str(&b));
}

/* In a single-node cluster, no peer can report that the speaker is down, and its objects stay for as long as
 * its Pod exists. The Pod's readiness decides. */
TEST(crash_looping_speaker_is_reported)
{
        struct controller_fixture s;

        setup(&s);
        fake_cluster_put(s.api, "l2advertisements",
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"a\"},\"spec\":{}}");
        put_node(&s, "n1", "True");
        put_pod(&s, "True");
        put_l2status(&s, "l2-a", "n1");
        controller_fixture_start(&s);
        wait_for(&s, BY_N1);
        put_pod(&s, "False");
        wait_for(&s,
                "10.0.0.10 is not announced: no speaker is ready (1 Pod in namespace lb). See `kubectl get pods -n lb -o wide`");
        put_pod(&s, "True");
        wait_for(&s, BY_N1);
        put_node(&s, "n1", "Unknown"); /* Only the kubelet has stopped; the speaker may still be running. */
        put_pod(&s, "False");
        fake_run_for(&s.loop, 60000);
        wait_for(&s, BY_N1);
        controller_fixture_fini(&s);
}

static bool has_address(void *ctx)
{
        const struct controller_fixture *s = ctx;

        return json_at(fake_cluster_get(s->api, "services", "d", s->want_name), "status.loadBalancer") !=
                nullptr;
}

/* The deadline also holds for a Service that is created just after other Services were diagnosed. */
TEST(reason_is_set_within_two_seconds)
{
        static const char *const names[] = { "s0", "s1", "s2" };
        struct controller_fixture s;

        setup(&s);
        controller_fixture_start(&s);
        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
                s.want_name = names[i];
                controller_fixture_put_service(&s, names[i], "LoadBalancer", "{}");
                ck_assert(fake_run_until(&s.loop, has_address, &s));
                fake_run_for(&s.loop, i == 0 ? 1600 : 100);
        }
        fake_run_for(&s.loop, 1900);
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                ck_assert_msg(condition_field(fake_cluster_get(s.api, "services", "d", names[i]),
                                      ANNOUNCED_CONDITION, "reason")[0] != '\0',
                        "%s", names[i]);
        controller_fixture_fini(&s);
}

static void put_l2adv(struct controller_fixture *s, const char *name, const char *pools)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b,
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"%s\"},\"spec\":{\"ipAddressPools\":[\"%s\"]}}",
                name, pools);
        fake_cluster_put(s->api, "l2advertisements", buf_str(&b));
}

/* A speaker writes a ServiceL2Status as soon as it announces one of two addresses. The condition must still
 * report the other address. */
TEST(partly_announced_dual_stack_is_reported)
{
        struct controller_fixture s;

        setup(&s);
        controller_fixture_put_pool(&s, "p6", "fd00::10-fd00::12");
        fake_cluster_put(s.api, "services",
                "{\"metadata\":{\"name\":\"s0\",\"namespace\":\"d\"},\"spec\":{\"type\":\"LoadBalancer\",\"clusterIPs\":["
                "\"10.96.0.1\",\"fd96::1\"],\"ipFamilyPolicy\":\"RequireDualStack\",\"ports\":[{\"port\":80}]},\"status\":{"
                "\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.0.10\"},{\"ip\":\"fd00::10\"}]}}}");
        put_l2adv(&s, "four", "p");
        put_l2status(&s, "l2-a", "n1");
        controller_fixture_start(&s);
        wait_for(&s,
                BY_N1
                ", but not fd00::10: no L2Advertisement of pool \"p6\" selects this Service. Create an L2Advertisement for the pool in namespace lb");
        ck_assert_str_eq(announced(&s, "status"), "False");
        ck_assert_str_eq(announced(&s, "reason"), "NoAdvertisement");
        fake_cluster_put(s.api, "l2advertisements",
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"six\",\"generation\":1},\"spec\":{\"ipAddressPools\":[\"p6\"],"
                "\"nodeSelectors\":[{\"matchLabels\":{\"name\":\"n7\"}}]}}");
        wait_for(&s,
                BY_N1 ", but not fd00::10: no L2Advertisement of pool \"p6\" that selects this Service "
                      "selects a node. Correct its nodeSelectors");
        put_node(&s, "n7", "True");
        wait_for(&s, BY_N1);
        ck_assert_str_eq(announced(&s, "status"), "True");
        controller_fixture_fini(&s);
}

static bool has_no_condition(void *ctx)
{
        return condition_field(service(ctx), ANNOUNCED_CONDITION, "status")[0] == '\0';
}

/* Until a speaker has reported, the speakers may still be starting. No condition is set, and no
 * EndpointSlices are listed. */
TEST(no_condition_while_speakers_start)
{
        struct controller_fixture s;

        setup(&s);
        fake_cluster_put(s.api, "l2advertisements",
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"a\"},\"spec\":{}}");
        fake_cluster_delete(s.api, "configurationstates", "lb", "speaker-n1");
        fake_cluster_put(s.api, "pods",
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"speaker-a\",\"labels\":{\"component\":\"speaker\"}}}");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        fake_run_for(&s.loop, 9000);
        ck_assert(has_no_condition(&s));
        ck_assert_uint_ge(fake_cluster_requests(s.api, "GET", "configurationstates"), 1);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "GET", "endpointslices"), 0);
        controller_fixture_fini(&s);
}

/* If there is no speaker Pod, the controller does not wait for speakers to start. */
TEST(missing_speaker_pods_are_reported)
{
        struct controller_fixture s;

        setup(&s);
        fake_cluster_delete(s.api, "configurationstates", "lb", "speaker-n1");
        fake_cluster_put(s.api, "l2advertisements",
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"a\"},\"spec\":{}}");
        controller_fixture_start(&s);
        wait_for(&s,
                "10.0.0.10 is not announced: no speaker is running: namespace lb has no speaker Pod. See "
                "`kubectl describe daemonset -n lb`. If Pod Security rejects the Pods, run "
                "`kubectl label --overwrite namespace lb pod-security.kubernetes.io/enforce=privileged`");
        ck_assert_str_eq(announced(&s, "reason"), "NoSpeaker");
        put_l2status(&s, "l2-a", "n1");
        wait_for(&s, "announced by node \"n1\"");
        controller_fixture_fini(&s);
}

/* During a migration from MetalLB 0.14.5, the elected speaker may publish no status. The earlier condition is
 * removed, because the address may well be announced. */
TEST(no_condition_for_speaker_without_reports)
{
        struct controller_fixture s;

        setup(&s);
        put_node(&s, "n1", "True");
        put_pod(&s, "True");
        controller_fixture_start(&s);
        wait_for(&s, NO_L2ADV);
        fake_cluster_delete(s.api, "configurationstates", "lb", "speaker-n1");
        put_node_report(&s, "n2", "{\"v\":1}");
        put_l2adv(&s, "a", "p");
        ck_assert(fake_run_until(&s.loop, has_no_condition, &s));
        fake_run_for(&s.loop, 300000);
        ck_assert(has_no_condition(&s));
        put_l2status(&s, "l2-a", "n1");
        wait_for(&s, BY_N1);
        controller_fixture_fini(&s);
}

static const int list_errors[] = { 403, 404 };

/* ServiceL2Status objects cannot be listed with upstream MetalLB's role (403) or with CRDs that predate the
 * kind (404). The condition left by an earlier controller is removed. */
TEST(condition_is_removed_if_l2statuses_are_unreadable, .rows = ARRAY_LEN(list_errors))
{
        struct controller_fixture s;

        setup(&s);
        controller_fixture_put_service(&s, "s0", "LoadBalancer",
                "{\"conditions\":[{\"type\":\"metallb.io/Announced\",\"status\":\"True\",\"reason\":\"Announced\","
                "\"message\":\"old\",\"lastTransitionTime\":\"2026-01-01T00:00:00Z\"}]}");
        s.fault = list_errors[_i];
        s.faults_left = 1000;
        s.resource = "servicel2statuses";
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 30000);
        ck_assert(fake_run_until(&s.loop, has_no_condition, &s));
        controller_fixture_wait_idle(&s);
        ck_assert_uint_le(fake_cluster_requests(s.api, "GET", "servicel2statuses"), _i == 0 ? 10 : 1);
        controller_fixture_fini(&s);
}

TEST(transient_denial_keeps_condition)
{
        struct controller_fixture s;

        setup(&s);
        controller_fixture_put_service(&s, "s0", "LoadBalancer",
                "{\"conditions\":[{\"type\":\"metallb.io/Announced\",\"status\":\"True\",\"reason\":\"Announced\","
                "\"message\":\"old\",\"lastTransitionTime\":\"2026-01-01T00:00:00Z\"}]}");
        put_l2status(&s, "l2-a", "n1");
        s.fault = 403;
        s.faults_left = 2;
        s.resource = "servicel2statuses";
        controller_fixture_start(&s);
        s.want_name = "announced by node \"n1\"";
        while (!has_expected_message(&s)) {
                ck_assert(!has_no_condition(&s));
                (void)uv_run(&s.loop, UV_RUN_ONCE);
        }
        controller_fixture_fini(&s);
}

/* With two installations in one cluster, neither changes the conditions on the other's Services. */
TEST(other_load_balancer_class_is_ignored)
{
        struct controller_fixture s;

        setup(&s);
        fake_cluster_put(s.api, "services",
                "{\"metadata\":{\"namespace\":\"d\",\"name\":\"s0\"},\"spec\":{\"type\":\"LoadBalancer\","
                "\"loadBalancerClass\":\"other\",\"clusterIPs\":[\"10.96.0.9\"]},\"status\":{\"loadBalancer\":{\"ingress\":[{"
                "\"ip\":\"10.9.9.9\"}]},\"conditions\":[{\"type\":\"metallb.io/Announced\",\"status\":\"True\",\"reason\":"
                "\"Announced\",\"message\":\"theirs\",\"lastTransitionTime\":\"2026-01-01T00:00:00Z\"}]}}");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        fake_run_for(&s.loop, 3000);
        ck_assert_str_eq(announced(&s, "message"), "theirs");
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "services/status"), 0);
        controller_fixture_fini(&s);
}

/* A temporary failure to list EndpointSlices (case 0: 503; case 2: a single 403) must not change the reason.
 * If the permission is missing (case 1), the diagnosis is made without EndpointSlices. */
TEST(endpointslice_outage_keeps_reason, .rows = 3)
{
        struct controller_fixture s;
        const char *no_endpoint;

        setup(&s);
        put_l2adv(&s, "a", "p");
        delete_endpoints(&s);
        controller_fixture_start(&s);
        no_endpoint =
                "10.0.0.10 is not announced: the Service has no endpoints: it has no selector and no EndpointSlice. "
                "Add a selector, or create an EndpointSlice";
        wait_for(&s, no_endpoint);
        s.fault = _i == 0 ? 503 : 403;
        s.faults_left = _i == 2 ? 1 : 100000;
        s.resource = "endpointslices";
        for (int i = 0; i < 100; i++) {
                fake_run_for(&s.loop, 1000);
                if (_i != 1)
                        ck_assert_str_eq(announced(&s, "message"), no_endpoint);
        }
        ck_assert(s.faults_left < (_i == 2 ? 1 : 100000));
        if (_i == 1)
                wait_for(&s,
                        "10.0.0.10 is not announced: no eligible node: n1 has no interface to announce on. "
                        "Correct spec.interfaces of the L2Advertisement");
        s.faults_left = 0;
        fake_run_for(&s.loop, 300000); /* A Service that has a diagnosis may be rechecked only this rarely. */
        wait_for(&s, no_endpoint);
        controller_fixture_fini(&s);
}

/* A node that takes over many Services writes their ServiceL2Status objects one by one. The last Service is
 * not reported as unannounced meanwhile, but the wait is bounded. */
TEST(grace_period_extends_during_mass_takeover)
{
        CLEANUP(buf_fini) struct buf b = {};
        struct controller_fixture s;

        setup(&s);
        put_node(&s, "n1", "True");
        put_node_report(
                &s, "n1", "{\"v\":1,\"links\":[{\"n\":\"e\",\"mac\":\"02:00:00:00:00:01\",\"up\":true}]}");
        put_l2adv(&s, "a", "p");
        put_l2status(&s, "l2-a", "n1");
        controller_fixture_start(&s);
        wait_for(&s, BY_N1);
        fake_cluster_delete(s.api, "servicel2statuses", "lb", "l2-a");
        for (int i = 0; i < 300; i++) {
                buf_reset(&b);
                buf_addf(&b,
                        "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"l2-%d\"},\"status\":{\"node\":\"n1\",\"serviceName\":"
                        "\"x%d\",\"serviceNamespace\":\"d\"}}",
                        i, i);
                fake_cluster_put(s.api, "servicel2statuses", buf_str(&b));
                fake_run_for(&s.loop, 500);
                if (i < 200)
                        ck_assert_str_eq(announced(&s, "message"), BY_N1);
        }
        ck_assert_str_eq(announced(&s, "message"),
                "10.0.0.10: n1 is elected, but no speaker has reported announcing it yet");
        controller_fixture_fini(&s);
}

/* An unannounced Service is rechecked less and less often, regardless of unrelated changes in the cluster. */
TEST(unannounced_service_is_rechecked_rarely)
{
        char text[256];
        struct controller_fixture s;
        unsigned lists;

        setup(&s);
        put_l2status(&s, "l2-a", "n1");
        controller_fixture_put_service(&s, "silent", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        wait_for(&s, BY_N1);
        fake_run_for(&s.loop, 900000);
        lists = fake_cluster_requests(s.api, "GET", "endpointslices");
        for (int i = 0; i < 60; i++) { /* The loop covers 10 minutes. */
                (void)snprintf(
                        text, sizeof(text), "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"job-%d\"}}", i);
                fake_cluster_put(s.api, "pods", text);
                (void)snprintf(text, sizeof(text),
                        "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"controller\",\"annotations\":{\"metallb.io/x\":\"%d\"}}}",
                        i);
                fake_cluster_put(s.api, "configurationstates", text);
                put_node_report(&s, "n1", "{\"v\":1}"); /* The report is unchanged. */
                /* Changes the pool's counters. */
                controller_fixture_put_service(&s, "s0", i % 2 ? "LoadBalancer" : "ClusterIP", "{}");
                fake_run_for(&s.loop, 10000);
        }
        lists = fake_cluster_requests(s.api, "GET", "endpointslices") - lists;
        ck_assert_msg(lists <= 6, "%u", lists);
        controller_fixture_fini(&s);
}

enum { BATCHED_SERVICES = 60 };

/* Counts the diagnoses of each loop iteration by their log lines. */
struct batch_counter {
        uv_check_t check;
        FILE *log;
        unsigned total, largest;
};

static void on_loop_iteration(uv_check_t *h)
{
        struct batch_counter *c = container_of(h, struct batch_counter, check);
        unsigned total = unit_count_log_lines(c->log, "a Service is not announced");

        c->largest = MAX(c->largest, total - c->total);
        c->total = total;
}

static bool all_have_a_reason(void *ctx)
{
        const struct controller_fixture *s = ctx;
        char name[16];

        for (int i = 0; i < BATCHED_SERVICES; i++) {
                const cJSON *o;

                (void)snprintf(name, sizeof(name), "s%d", i);
                o = fake_cluster_get(s->api, "services", "d", name);
                if (condition_field(o, ANNOUNCED_CONDITION, "reason")[0] == '\0')
                        return false;
        }
        return true;
}

/* Many Services become unannounced at once, as when the speakers are removed. Diagnosing them must not block
 * the event loop. */
TEST(diagnoses_run_in_short_batches)
{
        enum { DIAGNOSIS_MS = 10, BATCH_MS = 50 };
        struct batch_counter batches = { .log = tmpfile() };
        struct controller_fixture s;

        ck_assert_ptr_nonnull(batches.log);
        setup(&s);
        put_l2adv(&s, "a", "p");
        controller_fixture_put_pool(&s, "p", "10.0.0.0/16");
        controller_fixture_put_services(&s, BATCHED_SERVICES);
        log_set_fd(fileno(batches.log));
        ck_assert_int_eq(log_set_level("info"), 0);
        clock_simulate_thread_cpu(DIAGNOSIS_MS);
        ck_assert_int_eq(uv_check_init(&s.loop, &batches.check), 0);
        ck_assert_int_eq(uv_check_start(&batches.check, on_loop_iteration), 0);
        controller_fixture_start(&s);
        ck_assert(fake_run_until(&s.loop, all_have_a_reason, &s));
        uv_close((uv_handle_t *)&batches.check, nullptr);
        controller_fixture_fini(&s);
        clock_simulate_thread_cpu(0);
        log_set_fd(STDOUT_FILENO);
        (void)fclose(batches.log);
        ck_assert_uint_ge(batches.total, BATCHED_SERVICES);
        /* Between two checks, libuv can run the timers twice and deliver the list that starts a round. */
        ck_assert_uint_le(batches.largest, 3 * BATCH_MS / DIAGNOSIS_MS);
}

/* ---- the NotAnnounced event ---- */

static struct {
        unsigned n;
        char message[ANNOUNCED_TEXT_MAX];
} warnings;

static void count_warning(void *, const char *resource, cJSON *o)
{
        if (strcmp(resource, "events") != 0 ||
                strcmp(json_str_at(o, "reason", ""), ANNOUNCED_EVENT_REASON) != 0)
                return;
        ck_assert_str_eq(json_str_at(o, "type", ""), "Warning");
        warnings.n++;
        (void)snprintf(warnings.message, sizeof(warnings.message), "%s", json_str_at(o, "message", ""));
}

static void start_counting_warnings(struct controller_fixture *s)
{
        warnings.n = 0;
        fake_cluster_set_mutator(s->api, count_warning, nullptr);
        controller_fixture_start(s);
}

static void expect_warnings(struct controller_fixture *s, unsigned after_ms, unsigned n)
{
        fake_run_for(&s->loop, after_ms);
        ck_assert_uint_eq(warnings.n, n);
}

/* The pool "p" sorts before the advertised pool, so the Service gets its IP, as with MetalLB. */
TEST(spare_pool_is_pointed_out)
{
        static const char message[] = NO_L2ADV
                ". If Services should use another pool, set autoAssign: false on this one, and move this Service with the annotation metallb.io/address-pool";
        struct controller_fixture s;

        setup(&s);
        controller_fixture_put_pool(&s, "q", "10.0.1.0/28");
        put_l2adv(&s, "a", "q");
        start_counting_warnings(&s);
        wait_for(&s, message);
        expect_warnings(&s, 15000, 1);
        ck_assert_str_eq(warnings.message, message);
        controller_fixture_fini(&s);
}

static const char *advertised(const struct controller_fixture *s, const char *field)
{
        return condition_field(
                fake_cluster_get(s->api, "ipaddresspools", "lb", "p"), "metallb.io/Advertised", field);
}

/* The conditions of an earlier run with speakers are cleared too. */
TEST(nothing_is_reported_if_speakers_are_disabled)
{
        struct controller_fixture s;
        unsigned lists;

        setup(&s);
        start_counting_warnings(&s);
        wait_for(&s, NO_L2ADV);
        expect_warnings(&s, 2000, 0);
        ck_assert_str_eq(advertised(&s, "status"), "False");
        s.speakers_disabled = true;
        controller_fixture_restart(&s);
        lists = fake_cluster_requests(s.api, "GET", "servicel2statuses");
        controller_fixture_put_service(&s, "s1", "LoadBalancer", "{}");
        expect_warnings(&s, 120000, 0);
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.11");
        ck_assert_str_eq(announced(&s, "status"), "");
        ck_assert_str_eq(advertised(&s, "status"), "True");
        ck_assert_str_eq(advertised(&s, "reason"), "SpeakersDisabled");
        ck_assert_uint_eq(fake_cluster_requests(s.api, "GET", "servicel2statuses"), lists);
        controller_fixture_fini(&s);
}

TEST(one_event_per_cause)
{
        struct controller_fixture s;

        setup(&s);
        start_counting_warnings(&s);
        expect_warnings(&s, 9000, 0);
        expect_warnings(&s, 5000, 1);
        ck_assert_str_eq(warnings.message, announced(&s, "message"));
        expect_warnings(&s, 60000, 1);
        controller_fixture_restart(&s);
        expect_warnings(&s, 60000, 1);

        delete_endpoints(&s);
        put_l2adv(&s, "a", "p");
        expect_warnings(&s, 29000, 1);
        expect_warnings(&s, 10000, 2);
        ck_assert_str_eq(announced(&s, "reason"), "NoEndpoints");

        /* The same cause is reported again after the Service was announced in between. */
        put_l2status(&s, "l2-a", "n1");
        expect_warnings(&s, 5000, 2);
        fake_cluster_delete(s.api, "servicel2statuses", "lb", "l2-a");
        expect_warnings(&s, 40000, 3);
        controller_fixture_fini(&s);
}

/* The Service has no endpoints for 25 s. It is then announced (case 0) or deleted (case 1). */
TEST(no_event_while_pods_start, .rows = 2)
{
        struct controller_fixture s;

        setup(&s);
        put_l2adv(&s, "a", "p");
        delete_endpoints(&s);
        start_counting_warnings(&s);
        expect_warnings(&s, 25000, 0);
        ck_assert_str_eq(announced(&s, "reason"), "NoEndpoints");
        if (_i == 0)
                put_l2status(&s, "l2-a", "n1");
        else
                fake_cluster_delete(s.api, "services", "d", "s0");
        expect_warnings(&s, 60000, 0);
        controller_fixture_fini(&s);
}

TEST(next_leader_records_a_pending_event)
{
        struct controller_fixture s;

        setup(&s);
        start_counting_warnings(&s);
        expect_warnings(&s, 5000, 0);
        controller_fixture_restart(&s);
        expect_warnings(&s, 30000, 1);
        controller_fixture_fini(&s);
}

TEST(events_are_rate_limited)
{
        struct controller_fixture s;
        char name[16];

        setup(&s);
        controller_fixture_put_pool(&s, "p", "10.0.0.0/16");
        for (int i = 1; i < ANNOUNCED_EVENT_BURST + 30; i++) {
                (void)snprintf(name, sizeof(name), "s%d", i);
                controller_fixture_put_service(&s, name, "LoadBalancer", "{}");
        }
        start_counting_warnings(&s);
        fake_run_for(&s.loop, 20000);
        ck_assert_uint_ge(warnings.n, ANNOUNCED_EVENT_BURST);
        ck_assert_uint_le(warnings.n, ANNOUNCED_EVENT_BURST + 10);
        expect_warnings(&s, 30000, ANNOUNCED_EVENT_BURST + 30);
        controller_fixture_fini(&s);
}

TEST(closes_at_any_time)
{
        for (unsigned ms = 1950; ms < 2150; ms += 50) {
                struct controller_fixture s;

                setup(&s);
                put_l2status(&s, "l2-a", "n1");
                controller_fixture_start(&s);
                fake_run_for(&s.loop, 100);
                fake_cluster_delete(s.api, "servicel2statuses", "lb", "l2-a");
                fake_run_for(&s.loop, ms);
                controller_fixture_fini(&s);
        }
}

static bool has_no_faults_left(void *ctx)
{
        return ((const struct controller_fixture *)ctx)->faults_left == 0;
}

/* The first ServiceL2Status list is truncated after one object, and the retry gets 403 or 404. The controller
 * then closes the informer, which frees that object, so the object must not be used or counted afterwards. */
TEST(objects_of_a_truncated_list_are_dropped_with_the_informer, .rows = 2)
{
        struct controller_fixture s;

        setup(&s);
        put_node(&s, "n1", "True");
        put_l2status(&s, "l2-a", "n1");
        s.resource = "servicel2statuses";
        s.fault = FAKE_CLUSTER_TRUNCATE;
        s.faults_left = 1;
        controller_fixture_start(&s);
        ck_assert(fake_run_until(&s.loop, has_no_faults_left, &s));
        s.fault = _i == 0 ? 403 : 404;
        s.faults_left = 1;
        ck_assert(fake_run_until(&s.loop, has_no_faults_left, &s));
        fake_cluster_delete(s.api, "servicel2statuses", "lb", "l2-a");
        fake_run_for(&s.loop, 70000);
        wait_for(&s, NO_L2ADV);
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
