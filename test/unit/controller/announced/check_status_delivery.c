/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the condition and the Warnings of Services that were or are announced, but that clients cannot reach. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/api/misc.h"
#include "common/diagnose/condition.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

#define BY_N1 "announced by node \"n1\""

static struct controller_fixture f;
static struct {
        unsigned n;
        char last[1024]; /* "namespace reason: message" */
} warnings;

static void note_warning(void *, const char *resource, cJSON *o)
{
        const bool is_warning =
                strcmp(resource, "events") == 0 && strcmp(json_str_at(o, "type", ""), "Warning") == 0;

        if (!is_warning)
                return;
        warnings.n++;
        (void)snprintf(warnings.last, sizeof(warnings.last), "%s %s: %s",
                json_str_at(o, "metadata.namespace", ""), json_str_at(o, "reason", ""),
                json_str_at(o, "message", ""));
}

/* In the JSON text, ' stands for " and ` for \". */
static void PRINTF_LIKE(2, 3) put(const char *resource, const char *fmt, ...)
{
        CLEANUP(buf_fini) struct buf json = {};
        char text[2048];
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(text, sizeof(text), fmt, ap);
        va_end(ap);
        for (const char *c = text; *c; c++) {
                if (*c == '`')
                        buf_adds(&json, "\\\"");
                else
                        buf_addf(&json, "%c", *c == '\'' ? '"' : *c);
        }
        fake_cluster_put(f.api, resource, buf_str(&json));
}

static void put_service(const char *ns, const char *policy, bool is_dual_stack)
{
        put("services",
                "{'metadata':{'namespace':'%s','name':'s','annotations':{'metallb.io/allow-shared-ip':'k'}},'spec':{'type':"
                "'LoadBalancer','ipFamilyPolicy':'PreferDualStack','clusterIPs':['10.96.0.1'%s],'externalTrafficPolicy':'%s',"
                "'selector':{'app':'s'},'ports':[{'port':%d}]}}",
                ns, is_dual_stack ? ",'fd96::1'" : "", policy, ns[0]);
}

#define N1 "{'nodeName':'n1'}"
#define N2 "{'nodeName':'n2'}"

static void put_slice(const char *ns, int family, const char *endpoints)
{
        put("endpointslices",
                "{'metadata':{'namespace':'%s','name':'s-%d','labels':{'kubernetes.io/service-name':'s'}},"
                "'addressType':'IPv%d','endpoints':[%s]}",
                ns, family, family, endpoints);
}

static void put_status(const char *resource, const char *ns, const char *node)
{
        put(resource,
                "{'metadata':{'namespace':'lb','name':'%s-%s'},'status':{'node':'%s','serviceName':'s','serviceNamespace':'%s',"
                "'peers':['r']}}",
                ns, node, node, ns);
}

static void put_speaker(const char *node, const char *session)
{
        put("nodes", "{'metadata':{'name':'%s'}}", node);
        put("configurationstates",
                "{'metadata':{'namespace':'lb','name':'speaker-%s','annotations':{'metallb.io/node-report':"
                "'{`v`:4,`bgp`:{`mode`:`native`,`sessions`:[{`n`:`r`,`s`:`%s`,`v4`:true,`v6`:true}]}}'}}}",
                node, session);
}

static void setup(const char *advertisements)
{
        warnings.n = 0;
        controller_fixture_init_with_pool(&f, "10.9.0.1/32");
        controller_fixture_put_pool(&f, "p6", "fd00::1/128");
        put("namespaces", "{'metadata':{'name':'e'}}");
        put(advertisements, "{'metadata':{'namespace':'lb','name':'all'},'spec':{}}");
        put("bgppeers",
                "{'metadata':{'namespace':'lb','name':'r'},'spec':{'myASN':1,'peerASN':2,'peerAddress':'10.0.0.9','dualStackAddressFamily':true}}");
        put_speaker("n1", "Established");
        put_speaker("n2", "Established");
        fake_cluster_set_mutator(f.api, note_warning, nullptr);
}

static const char *announced(const char *ns, const char *field)
{
        return condition_field(fake_cluster_get(f.api, "services", ns, "s"), ANNOUNCED_CONDITION, field);
}

static unsigned writes(void)
{
        return fake_cluster_requests(f.api, "PATCH", "services/status");
}

#define EXPECT_AFTER(seconds, ns, reason) \
        do { \
                fake_run_for(&f.loop, (seconds) * 1000); \
                ck_assert_msg(strcmp(announced(ns, "reason"), reason) == 0, "%s: %s", \
                        announced(ns, "reason"), announced(ns, "message")); \
        } while (0)

/* ---- dual stack ---- */

static void start_dual_stack(const char *policy)
{
        setup("l2advertisements");
        put_service("d", policy, true);
        put_slice("d", 4, N1);
        put_slice("d", 6, N1);
        put_status("servicel2statuses", "d", "n1");
        controller_fixture_start(&f);
        EXPECT_AFTER(20, "d", "Announced");
}

/* Cilium's Gateway has such an endpoint, also if it has both families. */
TEST(placeholder_endpoint_is_no_problem)
{
        start_dual_stack("Cluster");
        put_slice("d", 4, "{'addresses':['192.192.192.192']}");
        put_slice("d", 6, "");
        EXPECT_AFTER(120, "d", "Announced");
        ck_assert_uint_eq(warnings.n, 0);
        put_slice("d", 4, N1);
        EXPECT_AFTER(13, "d", "NoEndpointsInFamily");
        controller_fixture_fini(&f);
}

TEST(family_without_endpoints_is_named)
{
        unsigned n_writes;

        start_dual_stack("Cluster");
        put_slice("d", 6, "");
        EXPECT_AFTER(13, "d", "NoEndpointsInFamily");
        ck_assert_str_eq(announced("d", "status"), "False");
        ck_assert_str_eq(announced("d", "message"),
                BY_N1
                ", but traffic for fd00::1 reaches no Pod: the Service has no ready IPv6 endpoint. Give its Pods "
                "IPv6 addresses, or remove that family from the Service");
        n_writes = writes();
        controller_fixture_restart(&f);
        EXPECT_AFTER(120, "d", "NoEndpointsInFamily");
        ck_assert_uint_eq(writes(), n_writes);
        ck_assert_uint_eq(warnings.n, 1);
        ck_assert_ptr_nonnull(strstr(warnings.last, "d NotAnnounced: " BY_N1 ", but traffic for fd00::1"));
        put_slice("d", 6, N2);
        EXPECT_AFTER(2, "d", "Announced");
        fake_cluster_delete(f.api, "endpointslices", "d", "s-4");
        EXPECT_AFTER(13, "d", "NoEndpointsInFamily");
        controller_fixture_fini(&f);
}

/* The endpoint appears while no controller runs (case 0), or the next one may not read EndpointSlices (case 1). */
TEST(next_controller_clears_the_condition, .rows = 2)
{
        start_dual_stack("Cluster");
        put_slice("d", 6, "");
        EXPECT_AFTER(13, "d", "NoEndpointsInFamily");
        if (_i == 0)
                put_slice("d", 6, N1);
        f.fault = 403;
        f.resource = "endpointslices";
        f.faults_left = _i * 100000;
        controller_fixture_restart(&f);
        EXPECT_AFTER(_i == 0 ? 5 : 120, "d", "Announced");
        controller_fixture_fini(&f);
}

/* A speaker that is slow to withdraw the IPs does not make one family the cause. */
TEST(service_without_any_endpoint_is_left_to_the_speakers)
{
        start_dual_stack("Cluster");
        put_slice("d", 4, "");
        put_slice("d", 6, "");
        EXPECT_AFTER(30, "d", "Announced");
        controller_fixture_fini(&f);
}

TEST(lag_between_the_slices_raises_nothing)
{
        unsigned n_writes;

        start_dual_stack("Local");
        n_writes = writes();
        for (int i = 0; i < 10; i++) {
                put_slice("d", 6, "");
                fake_run_for(&f.loop, 8000);
                put_slice("d", 6, N1);
                fake_run_for(&f.loop, 2000);
        }
        ck_assert_uint_eq(writes(), n_writes);
        ck_assert_uint_eq(warnings.n, 0);
        controller_fixture_fini(&f);
}

TEST(local_policy_needs_the_family_on_the_announcing_node)
{
        start_dual_stack("Local");
        put_slice("d", 4, N1 "," N2);
        put_slice("d", 6, N2);
        EXPECT_AFTER(13, "d", "NoLocalEndpoints");
        ck_assert_ptr_nonnull(strstr(announced("d", "message"), "fd00::1 reaches no Pod on n1"));
        put_status("servicel2statuses", "d", "n2"); /* It is unknown which node has which IP. */
        EXPECT_AFTER(6, "d", "Announced");
        fake_cluster_delete(f.api, "servicel2statuses", "lb", "d-n2");
        EXPECT_AFTER(16, "d", "NoLocalEndpoints");
        put_service("d", "Cluster", true);
        EXPECT_AFTER(3, "d", "Announced");
        controller_fixture_fini(&f);
}

TEST(status_of_a_deleted_service_hides_nothing)
{
        start_dual_stack("Local");
        put("servicel2statuses",
                "{'metadata':{'namespace':'lb','name':'old','annotations':{'" STATUS_SERVICE_UID_HASH
                "':'1234'}},'status':{'node':'n2','serviceName':'s','serviceNamespace':'d'}}");
        put_slice("d", 6, N2);
        EXPECT_AFTER(16, "d", "NoLocalEndpoints");
        put_slice("d", 6, "");
        EXPECT_AFTER(2, "d", "NoEndpointsInFamily");
        controller_fixture_fini(&f);
}

/* IPv4 is announced and has no endpoint, but IPv6 is not announced at all. */
TEST(ip_that_is_not_announced_is_reported_first)
{
        setup("bgpadvertisements");
        put("bgpadvertisements",
                "{'metadata':{'namespace':'lb','name':'all'},'spec':{'ipAddressPools':['p']}}");
        put_service("d", "Cluster", true);
        put_slice("d", 6, N1);
        put_status("servicebgpstatuses", "d", "n1");
        controller_fixture_start(&f);
        EXPECT_AFTER(60, "d", "NoAdvertisement");
        controller_fixture_fini(&f);
}

/* Layer 2 announces only IPv4, from n1. BGP announces only IPv6, from n2. */
TEST(each_family_is_checked_on_the_nodes_of_its_protocol)
{
        start_dual_stack("Local");
        put("l2advertisements",
                "{'metadata':{'namespace':'lb','name':'all'},'spec':{'ipAddressPools':['p']}}");
        put("bgpadvertisements",
                "{'metadata':{'namespace':'lb','name':'all'},'spec':{'ipAddressPools':['p6']}}");
        put_status("servicebgpstatuses", "d", "n2");
        put_slice("d", 6, N2);
        EXPECT_AFTER(60, "d", "Announced");
        controller_fixture_fini(&f);
}

/* ---- shared IPs ---- */

static void put_sharers(const char *policy)
{
        put_service("d", policy, false);
        put_service("e", policy, false);
        put_slice("d", 4, N1);
        put_slice("e", 4, N2);
}

TEST(layer2_serves_only_one_of_two_local_services)
{
        setup("l2advertisements");
        put_sharers("Local");
        put_status("servicel2statuses", "d", "n1");
        put_status("servicel2statuses", "e", "n1");
        controller_fixture_start(&f);
        EXPECT_AFTER(60, "e", "NoLocalEndpoints");
        EXPECT_AFTER(0, "d", "Announced");
        ck_assert_uint_eq(warnings.n, 1);
        ck_assert_ptr_nonnull(strstr(warnings.last,
                "e NotAnnounced: " BY_N1
                ", but traffic for 10.9.0.1 reaches no Pod on n1: that node announces the shared IP for Service d/s"));
        fake_cluster_delete(f.api, "services", "d", "s");
        EXPECT_AFTER(3, "e", "Announced");
        controller_fixture_fini(&f);
}

TEST(bgp_loses_traffic_of_both_local_services)
{
        setup("bgpadvertisements");
        put_sharers("Local");
        put_status("servicebgpstatuses", "d", "n1");
        put_status("servicebgpstatuses", "e", "n2");
        controller_fixture_start(&f);
        EXPECT_AFTER(60, "d", "NoLocalEndpoints");
        EXPECT_AFTER(0, "e", "NoLocalEndpoints");
        ck_assert_uint_eq(warnings.n, 2);
        ck_assert_ptr_nonnull(strstr(announced("d", "message"),
                "announced by BGP, but traffic for 10.9.0.1 reaches no Pod on n2: that node announces the shared IP for Service e/s"));
        put_speaker("n2", "Connecting");
        EXPECT_AFTER(3, "d", "Announced");
        put_speaker("n2", "Established");
        EXPECT_AFTER(13, "d", "NoLocalEndpoints");
        fake_cluster_delete(f.api, "servicebgpstatuses", "lb", "e-n2");
        EXPECT_AFTER(3, "d", "Announced");
        controller_fixture_fini(&f);
}

/* The next controller must wait for the speakers' reports (case 0), or for the ServiceBGPStatuses (case 1). */
TEST(slow_start_keeps_the_condition, .rows = 2)
{
        unsigned n_writes;

        setup("bgpadvertisements");
        put_sharers("Local");
        put_status("servicebgpstatuses", "d", "n1");
        put_status("servicebgpstatuses", "e", "n2");
        controller_fixture_start(&f);
        EXPECT_AFTER(60, "d", "NoLocalEndpoints");
        n_writes = writes();
        f.resource = _i == 0 ? "configurationstates" : "servicebgpstatuses";
        f.fault = 500;
        f.faults_left = 5;
        controller_fixture_restart(&f);
        EXPECT_AFTER(120, "d", "NoLocalEndpoints");
        ck_assert_uint_eq(writes(), n_writes);
        controller_fixture_fini(&f);
}

/* The plugin does not check such a Service, and the result must not depend on the other Services of the IP. */
TEST(address_type_of_a_single_stack_service_is_not_checked)
{
        start_dual_stack("Cluster");
        put_service("e", "Cluster", false);
        put_slice("e", 6, N1);
        put_status("servicel2statuses", "e", "n1");
        EXPECT_AFTER(60, "e", "Announced");
        controller_fixture_fini(&f);
}

/* The Services share an IP with the policy Cluster (case 0), or one Local Service has it alone (case 1). */
TEST(endpointslices_are_not_watched_without_need, .rows = 2)
{
        setup("l2advertisements");
        put_sharers(_i == 0 ? "Cluster" : "Local");
        if (_i == 1)
                fake_cluster_delete(f.api, "services", "e", "s");
        put_status("servicel2statuses", "d", "n1");
        put_status("servicel2statuses", "e", "n1");
        controller_fixture_start(&f);
        EXPECT_AFTER(60, "d", "Announced");
        ck_assert_uint_eq(fake_cluster_requests(f.api, "GET", "endpointslices"), 0);
        controller_fixture_fini(&f);
}

/* ---- which EndpointSlices are watched ---- */

static char slices_request[8192]; /* The path and the query of the latest one. */

static int note_slices_request(void *, const struct fake_cluster_request *req)
{
        if (strcmp(req->resource, "endpointslices") == 0)
                (void)snprintf(slices_request, sizeof(slices_request), "%s", req->target);
        return FAKE_CLUSTER_NONE;
}

/* Returns the request with which the controller resumes its watch, or "". */
static const char *watched_slices(void)
{
        fake_run_for(&f.loop, 5000);
        slices_request[0] = '\0';
        fake_cluster_set_fault(f.api, note_slices_request, nullptr);
        fake_cluster_close_watches(f.api, false);
        fake_run_for(&f.loop, 5000);
        return slices_request;
}

#define EXPECT_WATCH(text, is_present) \
        ck_assert_msg((strstr(watched_slices(), text) != nullptr) == (is_present), "%s", slices_request)

TEST(only_the_slices_of_a_dual_stack_service_are_watched)
{
        start_dual_stack("Cluster");
        EXPECT_WATCH("/namespaces/d/endpointslices?watch", true);
        EXPECT_WATCH("labelSelector=kubernetes.io%2Fservice-name%20in%20%28s%29", true);
        put_service("e", "Cluster", true);
        put_status("servicel2statuses", "e", "n1");
        put_slice("e", 4, N1);
        EXPECT_WATCH("/v1/endpointslices?watch", true);
        EXPECT_WATCH("labelSelector", true);
        EXPECT_AFTER(0, "e", "NoEndpointsInFamily");
        fake_cluster_delete(f.api, "services", "d", "s");
        fake_cluster_delete(f.api, "services", "e", "s");
        ck_assert_str_eq(watched_slices(), "");
        controller_fixture_fini(&f);
}

static void put_numbered(const char *ns, int i, bool has_ipv6_endpoint)
{
        put("services",
                "{'metadata':{'namespace':'%s','name':'s%d'},'spec':{'type':'LoadBalancer','ipFamilyPolicy':'RequireDualStack',"
                "'clusterIPs':['10.96.0.1','fd96::1'],'ports':[{'port':80}]}}",
                ns, i);
        for (int family = 4; family <= (has_ipv6_endpoint ? 6 : 4); family += 2)
                put("endpointslices",
                        "{'metadata':{'namespace':'%s','name':'s%d-%d','labels':{'kubernetes.io/service-name':'s%d'}},"
                        "'addressType':'IPv%d','endpoints':[" N1 "]}",
                        ns, i, family, i, family);
        put("servicel2statuses",
                "{'metadata':{'namespace':'lb','name':'s%d'},'status':{'node':'n1','serviceName':'s%d','serviceNamespace':'%s'}}",
                i, i, ns);
}

static const char *reason_of(const char *ns, const char *name)
{
        return condition_field(fake_cluster_get(f.api, "services", ns, name), ANNOUNCED_CONDITION, "reason");
}

static constexpr int NAMES_MAX = 64;

static void start_with_numbered(int n)
{
        setup("l2advertisements");
        controller_fixture_put_pool(&f, "p", "10.9.0.0/24");
        controller_fixture_put_pool(&f, "p6", "fd00::/120");
        for (int i = 0; i < n; i++)
                put_numbered("d", i, true);
        controller_fixture_start(&f);
}

static void delete_numbered(int i)
{
        char name[16];

        (void)snprintf(name, sizeof(name), "s%d", i);
        fake_cluster_delete(f.api, "services", "d", name);
}

TEST(all_slices_are_watched_only_while_many_services_need_them)
{
        unsigned n_requests;

        start_with_numbered(NAMES_MAX + 1);
        EXPECT_WATCH("/namespaces/d/endpointslices?watch", true);
        EXPECT_WATCH("labelSelector", false);

        /* The watch already has the slices of the first Service, but not those of the second. */
        n_requests = fake_cluster_requests(f.api, "GET", "endpointslices");
        put_numbered("d", 100, false);
        fake_run_for(&f.loop, 15000);
        ck_assert_str_eq(reason_of("d", "s100"), "NoEndpointsInFamily");
        ck_assert_uint_eq(fake_cluster_requests(f.api, "GET", "endpointslices"), n_requests);
        put_numbered("e", 101, false);
        fake_run_for(&f.loop, 15000);
        ck_assert_str_eq(reason_of("e", "s101"), "NoEndpointsInFamily");
        ck_assert_str_eq(reason_of("d", "s0"), "Announced");

        fake_cluster_delete(f.api, "services", "d", "s100");
        fake_cluster_delete(f.api, "services", "e", "s101");
        for (int i = NAMES_MAX; i > NAMES_MAX / 2; i--)
                delete_numbered(i);
        EXPECT_WATCH("labelSelector", false);
        delete_numbered(0);
        EXPECT_WATCH("labelSelector", true);
        controller_fixture_fini(&f);
}

TEST(services_that_come_and_go_at_the_limit_cause_one_list)
{
        unsigned n_requests;

        start_with_numbered(NAMES_MAX);
        EXPECT_WATCH("labelSelector", true);
        n_requests = fake_cluster_requests(f.api, "GET", "endpointslices");
        for (int i = 100; i < 105; i++) {
                put_numbered("d", i, true);
                fake_run_for(&f.loop, 2000);
                delete_numbered(i);
                fake_run_for(&f.loop, 2000);
        }
        /* One list, and its watch. */
        ck_assert_uint_eq(fake_cluster_requests(f.api, "GET", "endpointslices") - n_requests, 2);
        controller_fixture_fini(&f);
}

/* ---- another class ---- */

/* The controller has announced the Service, and then gets a class. The speakers do not have it yet. */
static void start_with_class(const char *advertisements, const char *statuses)
{
        setup(advertisements);
        put_service("d", "Cluster", false);
        put(statuses,
                "{'metadata':{'namespace':'lb','name':'d-n1','annotations':{'" STATUS_ANNOUNCED_IPS
                "':'10.9.0.1'}},"
                "'status':{'node':'n1','serviceName':'s','serviceNamespace':'d','peers':['r']}}");
        controller_fixture_start(&f);
        EXPECT_AFTER(5, "d", "Announced");
        f.lb_class = "new";
        controller_fixture_restart(&f);
}

TEST(condition_is_removed_once_the_speakers_have_withdrawn, .rows = 2)
{
        const char *statuses = _i == 0 ? "servicel2statuses" : "servicebgpstatuses";

        start_with_class(_i == 0 ? "l2advertisements" : "bgpadvertisements", statuses);
        EXPECT_AFTER(60, "d", "Announced");
        fake_cluster_delete(f.api, statuses, "lb", "d-n1");
        EXPECT_AFTER(6, "d", "");
        EXPECT_AFTER(60, "d", "");
        ck_assert_str_eq(warnings.last,
                "d ClassNotHandled: 10.9.0.1 is no longer announced, because the Service's loadBalancerClass is not set, and "
                "this installation now handles the class \"new\". Recreate the Service with a matching loadBalancerClass, or change "
                "the Helm value loadBalancerClass back");
        controller_fixture_restart(&f);
        EXPECT_AFTER(60, "d", "");
        ck_assert_uint_eq(warnings.n, 1);
        ck_assert_str_eq(service_ip(&f, "s"), "10.9.0.1");
        f.lb_class = nullptr;
        put_status(statuses, "d", "n1");
        controller_fixture_restart(&f);
        EXPECT_AFTER(5, "d", "Announced");
        controller_fixture_fini(&f);
}

TEST(condition_stays_while_the_statuses_are_loading, .rows = 2)
{
        start_with_class("bgpadvertisements", "servicebgpstatuses");
        f.resource = _i == 0 ? "servicel2statuses" : "servicebgpstatuses";
        f.fault = 500;
        f.faults_left = 100000;
        EXPECT_AFTER(60, "d", "Announced");
        controller_fixture_fini(&f);
}

/* Stores a Service of another class with an IP of the pool "p". If @writer is nullptr, it has no record. */
static void put_other_class(const char *writer, const char *uid)
{
        char record[256] = "";

        put("services",
                "{'metadata':{'namespace':'d','name':'s'},'spec':{'type':'LoadBalancer','loadBalancerClass':'other'}}");
        if (writer)
                (void)snprintf(record, sizeof(record),
                        ",{'type':'metallb.io/UsedIPs','message':'layer2=10.9.0.1 uid=%s installation=%s'}",
                        uid ? uid
                            : json_str_at(fake_cluster_get(f.api, "services", "d", "s"), "metadata.uid", ""),
                        writer);
        put("services",
                "{'metadata':{'namespace':'d','name':'s','annotations':{'metallb.io/ip-allocated-from-pool':'p'}},'spec':{'type':"
                "'LoadBalancer','loadBalancerClass':'other','clusterIPs':['10.96.0.1']},'status':{'loadBalancer':{'ingress':[{'ip':"
                "'10.9.0.1'}]},'conditions':[{'type':'metallb.io/Announced','status':'True','reason':'Announced','message':'theirs'}%s]}}",
                record);
}

/* The other installation has a pool of the same name and range. It runs this version (case 0) or an older one (case 1), or
 * the Service has been restored from another cluster (case 2). */
TEST(condition_of_another_installation_stays, .rows = 3)
{
        static const char *const writers[] = { "theirs", nullptr, "lb" };

        setup("l2advertisements");
        put_other_class(writers[_i], _i == 2 ? "old" : nullptr);
        controller_fixture_start(&f);
        EXPECT_AFTER(120, "d", "Announced");
        ck_assert_uint_eq(writes(), 0);
        ck_assert_uint_eq(warnings.n, 0);
        controller_fixture_fini(&f);
}

static bool has_written(void *)
{
        return writes() > 0;
}

/* Another installation takes the Service over before the controller has seen the removal (case 0), or afterwards (case 1). */
TEST(condition_that_comes_back_stays, .rows = 2)
{
        setup("l2advertisements");
        put_other_class("lb", nullptr);
        controller_fixture_start(&f);
        ck_assert(fake_run_until(&f.loop, has_written, nullptr));
        if (_i == 1)
                EXPECT_AFTER(2, "d", "");
        put_other_class("theirs", nullptr);
        EXPECT_AFTER(120, "d", "Announced");
        ck_assert_uint_eq(writes(), 1);
        ck_assert_uint_eq(warnings.n, 0);
        controller_fixture_fini(&f);
}

/* The Service is deleted before the condition is removed (case 0), or before the Warning is due (case 1). */
TEST(deleted_service_gets_no_warning, .rows = 2)
{
        setup("l2advertisements");
        put_other_class("lb", nullptr);
        controller_fixture_start(&f);
        EXPECT_AFTER(_i == 0 ? 2 : 7, "d", _i == 0 ? "Announced" : "");
        fake_cluster_delete(f.api, "services", "d", "s");
        fake_run_for(&f.loop, 60000);
        ck_assert_uint_eq(warnings.n, 0);
        controller_fixture_fini(&f);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
