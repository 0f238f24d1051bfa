/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the marker against a fake API server, in a private network namespace: many Pods, API faults, lost
 * leadership, and closing at any moment. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/node.h"
#include "common/api/service.h"
#include "common/runtime/log.h"
#include "controller/deadnode/marker.h"
#include "test/lib/kube/fake_cluster.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/speaker/lan.h"
#include "test/lib/unit.h"

constexpr int N_PODS = 20;
constexpr int IN_FLIGHT = 8;
#define SILENT_IP "192.0.2.9"

static struct {
        uv_loop_t loop;
        struct fake_cluster *api;
        struct kube *kube;
        struct events *events;
        struct informer *nodes, *services;
        struct dead_marker *marker;
        bool is_leader;
        const char *faulty_resource;
        int fault;
} f;

/* In @fmt, ' stands for ". */
static PRINTF_LIKE(2, 3) void put(const char *resource, const char *fmt, ...)
{
        char json[4096];
        va_list ap;

        va_start(ap, fmt);
        ck_assert_int_lt(vsnprintf(json, sizeof(json), fmt, ap), (int)sizeof(json));
        va_end(ap);
        for (char *p = json; (p = strchr(p, '\'')); p++)
                *p = '"';
        fake_cluster_put(f.api, resource, json);
}

static void put_node(const char *name, const char *ip)
{
        put("nodes",
                "{'metadata':{'name':'%s'},'status':{'addresses':[{'type':'InternalIP','address':'%s'}],"
                "'conditions':[{'type':'Ready','status':'True'}]}}",
                name, ip);
}

static void report(const char *by, const char *node, bool is_silent)
{
        put("configurationstates",
                "{'metadata':{'namespace':'lb','name':'speaker-%s','annotations':{'metallb.io/node-report':"
                "'{\\'v\\':2,\\'watched\\':[{\\'n\\':\\'%s\\',\\'silent\\':%s}]}'}}}",
                by, node, is_silent ? "true" : "false");
}

static void report_twice(bool is_silent)
{
        report("a", "x", is_silent);
        report("b", "x", is_silent);
}

static void renew_lease(void)
{
        put("leases", "{'metadata':{'namespace':'kube-node-lease','name':'x'}}");
}

static void put_service(void)
{
        CLEANUP(buf_fini) struct buf endpoints = {};

        for (int i = 0; i < N_PODS; i++) {
                char name[16];

                (void)snprintf(name, sizeof(name), "p%d", i);
                put("pods", "{'metadata':{'namespace':'shop','name':'%s'},'status':{}}", name);
                buf_addf(&endpoints,
                        "{'nodeName':'x','targetRef':{'kind':'Pod','namespace':'shop','name':'%s','uid':'%s'}},",
                        name, json_str_at(fake_cluster_get(f.api, "pods", "shop", name), "metadata.uid", ""));
        }
        put("endpointslices",
                "{'metadata':{'namespace':'shop','name':'s','labels':{'kubernetes.io/service-name':'web'}},"
                "'endpoints':[%s{'nodeName':'a'}]}",
                buf_str(&endpoints));
        put("services",
                "{'metadata':{'namespace':'shop','name':'web'},'spec':{'type':'LoadBalancer'},"
                "'status':{'loadBalancer':{'ingress':[{'ip':'192.0.2.100'}]}}}");
}

static int inject_fault(void *, const struct fake_cluster_request *q)
{
        return f.faulty_resource && strcmp(q->resource, f.faulty_resource) == 0 ? f.fault : FAKE_CLUSTER_NONE;
}

static const struct informer *cache(void *, const char *resource)
{
        const struct informer *inf = strcmp(resource, "nodes") == 0 ? f.nodes : f.services;

        return informer_is_synced(inf) ? inf : nullptr;
}

static bool may_write(void *, unsigned)
{
        return f.is_leader;
}

static void start_marker(void)
{
        const struct dead_marker_conf conf = { .kube = f.kube,
                .events = f.events,
                .ns = "lb",
                .lb_class = "",
                .cache = cache,
                .may_write = may_write };

        ck_assert_int_eq(dead_marker_new(&f.marker, &conf), 0);
}

/* The nodes a and b refuse connections. Frames for the node x go to a MAC address that no host has. */
static void setup(void)
{
        const struct informer_conf nodes = { .type = &resource_nodes, .decode = node_decode };
        const struct informer_conf services = { .type = &resource_services, .decode = service_decode };
        struct kube_conf conf = {};

        memset(&f, 0, sizeof(f));
        f.is_leader = true;
        ck_assert_int_eq(uv_loop_init(&f.loop), 0);
        f.api = fake_cluster_new(&f.loop);
        fake_cluster_set_fault(f.api, inject_fault, nullptr);
        put_node("a", "127.0.0.2");
        put_node("b", "::1");
        put_node("x", SILENT_IP);
        put_service();
        renew_lease();
        conf.server = strdup(fake_cluster_url(f.api));
        ck_assert_int_eq(kube_new(&f.kube, &f.loop, &conf, nullptr, nullptr, nullptr), 0);
        kube_conf_fini(&conf);
        f.events = events_new(f.kube, "metallb-controller", "h", nullptr);
        ck_assert_int_eq(informer_new(&f.nodes, f.kube, &nodes), 0);
        ck_assert_int_eq(informer_new(&f.services, f.kube, &services), 0);
        start_marker();
        fake_run_for(&f.loop, 1000);
}

static void ignore(void *)
{
}

static void on_kube_closed(void *)
{
        fake_cluster_close(f.api);
}

static void on_marker_closed(void *)
{
        informer_close(f.nodes, ignore, nullptr);
        informer_close(f.services, ignore, nullptr);
        events_close(f.events, ignore, nullptr);
        kube_close(f.kube, on_kube_closed, nullptr);
}

static void teardown(void)
{
        dead_marker_close(f.marker, on_marker_closed, nullptr);
        fake_finish_loop(&f.loop);
}

static unsigned patches_after(unsigned ms)
{
        fake_run_for(&f.loop, ms);
        return fake_cluster_requests(f.api, "PATCH", "pods/status");
}

TEST(marks_all_pods_once_in_five_minutes)
{
        report("a", "x", true);
        ck_assert_uint_eq(patches_after(2000), 0);
        report("b", "x", true);
        ck_assert_uint_eq(patches_after(1000), N_PODS);
        ck_assert_str_eq(
                json_str_at(
                        json_at(fake_cluster_get(f.api, "pods", "shop", "p19"), "status.conditions")->child,
                        "reason", ""),
                "NodeSilent");
        for (unsigned i = 1; i <= 2; i++) {
                report_twice(false);
                fake_run_for(&f.loop, 200000);
                report_twice(true);
                ck_assert_uint_eq(patches_after(1000), i * N_PODS);
        }
}

static const char *const unproven[][2] = {
        /* A node and its address. */
        { "x", "127.0.0.9" }, /* The node answers. */
        { "x", "198.51.100.9" }, /* The controller has no route to the node. */
        { "b", "192.0.2.8" } /* The controller cannot reach a reporter. */
};

TEST(reports_alone_mark_nothing, .rows = ARRAY_LEN(unproven))
{
        put_node(unproven[_i][0], unproven[_i][1]);
        report_twice(true);
        ck_assert_uint_eq(patches_after(5000), 0);
        ck_assert_uint_eq(fake_cluster_count(f.api, "events"), 1);
}

TEST(a_second_silent_node_stops_the_attempt)
{
        report_twice(true);
        fake_run_for(&f.loop, 100);
        report("x", "b", true);
        ck_assert_uint_eq(patches_after(5000), 0);
}

TEST(a_new_leader_compares_old_reports_with_the_lease, .rows = 2)
{
        dead_marker_close(f.marker, nullptr, nullptr);
        report_twice(true);
        if (_i)
                renew_lease();
        start_marker();
        ck_assert_uint_eq(patches_after(5000), _i ? 0 : N_PODS);
}

TEST(waits_for_leadership_and_for_the_api_server, .rows = 2)
{
        f.is_leader = _i != 0;
        f.faulty_resource = _i ? "leases" : nullptr;
        f.fault = 500;
        report_twice(true);
        ck_assert_uint_eq(patches_after(12000), 0);
        f.is_leader = true;
        f.faulty_resource = nullptr;
        ck_assert_uint_eq(patches_after(12000), N_PODS);
}

TEST(stops_when_the_reports_are_withdrawn)
{
        f.faulty_resource = "pods";
        f.fault = FAKE_CLUSTER_DELAY_RESPONSE;
        report_twice(true);
        ck_assert_uint_eq(patches_after(1000), IN_FLIGHT);
        report_twice(false);
        fake_run_for(&f.loop, 500);
        fake_cluster_release(f.api);
        ck_assert_uint_eq(patches_after(1000), IN_FLIGHT);
        report_twice(true); /* The hold applies. */
        ck_assert_uint_eq(patches_after(10000), IN_FLIGHT);
}

/* teardown() closes the marker while it probes, lists or patches. */
TEST(closes_during_an_attempt, .rows = 3)
{
        f.faulty_resource = _i == 1 ? "leases" : "pods";
        f.fault = FAKE_CLUSTER_DELAY_REQUEST;
        report_twice(true);
        ck_assert_uint_eq(patches_after(_i == 0 ? 100 : 1000), _i == 2 ? IN_FLIGHT : 0);
}

static void create_network(void)
{
        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert(lan_new());
        lan_ip("link set lo up");
        lan_veth("a0", "b0", 1);
        lan_ip("addr add 192.0.2.1/24 dev a0");
        lan_ip("neigh add " SILENT_IP " lladdr 02:00:00:00:00:99 dev a0");
}

int main(void)
{
        create_network();
        return unit_main(
                (struct unit_options){ .virtual_clock = true, .setup = setup, .teardown = teardown });
}
