/* SPDX-License-Identifier: Apache-2.0 */
/* Tests, through the complete manager, that one tenant's Services cost the others no IP, time or memory. */
#include <string.h>

#include "common/api/service.h"
#include "common/base/buf.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define LB      "'type':'LoadBalancer','clusterIPs':['10.96.0.1']"
#define HAS(ip) "'loadBalancer':{'ingress':[{'ip':'" ip "'}]}"

static void put_json(struct controller_fixture *s, const char *resource, struct buf *text)
{
        for (char *c = text->p; (c = strchr(c, '\''));)
                *c = '"';
        fake_cluster_put(s->api, resource, text->p);
}

static void put(struct controller_fixture *s, const char *name, const char *meta, const char *spec,
        const char *status)
{
        CLEANUP(buf_fini) struct buf text = {};

        buf_addf(&text,
                "{'metadata':{'namespace':'d','name':'%s','resourceVersion':'0'%s},'spec':{%s},'status':{%s}}",
                name, meta, spec, status);
        put_json(s, "services", &text);
}

static void add_labels(struct buf *b, int n, int size)
{
        buf_adds(b, ",'labels':{");
        for (int i = 0; i < n; i++)
                buf_addf(b, "%s'l%d':'%0*d'", i ? "," : "", i, size, 0);
        buf_addc(b, '}');
}

static void add_long_annotation(struct buf *b, const char *key, int size)
{
        buf_addf(b, ",'annotations':{'%s':'%0*d'}", key, size, 0);
}

static void add_deep_managed_fields(struct buf *b)
{
        buf_adds(b, ",'managedFields':[{'manager':'x','fieldsV1':{'f:ingress':");
        for (int i = 0; i < 200; i++)
                buf_addc(b, i < 100 ? '[' : ']');
        buf_adds(b, "}}]");
}

static void wait_for_ip(struct controller_fixture *s, const char *name, const char *ip)
{
        s->want_name = name;
        ck_assert(fake_run_until(&s->loop, controller_fixture_has_ip, s));
        ck_assert_str_eq(service_ip(s, name), ip);
}

static double oversized(const struct controller_fixture *s)
{
        return series_value(
                metrics_series(metrics_family(s->m, METRIC_GAUGE, "metallb_controller_services_oversized", "",
                                       nullptr, nullptr, 0),
                        nullptr));
}

TEST(ip_of_an_unwieldy_service_is_never_free, .rows = 4)
{
        CLEANUP(buf_fini) struct buf meta = {};
        struct controller_fixture s;

        if (_i == 0)
                add_labels(&meta, 30000, 63);
        else if (_i == 1)
                add_long_annotation(&meta, "metallb.io/allow-shared-ip", 2200000);
        else if (_i == 2)
                add_long_annotation(&meta, "example.com/note", 2200000);
        else
                add_deep_managed_fields(&meta);
        controller_fixture_init_with_pool(&s, "10.0.0.8/31");
        put(&s, "large", meta.p, LB, HAS("10.0.0.8"));
        controller_fixture_start(&s);
        put(&s, "other", "", LB, "");
        wait_for_ip(&s, "other", "10.0.0.9");
        ck_assert_str_eq(service_ip(&s, "large"), "10.0.0.8");
        ck_assert_double_eq(oversized(&s), _i == 0);
        put(&s, "large", "", LB, HAS("10.0.0.8"));
        fake_run_for(&s.loop, 100);
        ck_assert_double_eq(oversized(&s), 0);
        controller_fixture_fini(&s);
}

static const struct {
        const char *spec, *status;
} holders[] = {
        { LB ",'loadBalancerClass':'other'", HAS("010.0.0.008") },
        { "'type':'ClusterIP','externalIPs':['10.000.0.08']", "" },
        { "'type':'ClusterIP'",
                "'loadBalancer':{'ingress':[{'ip':'1.0.0.1'},{'ip':'1.0.0.2'},{'ip':'1.0.0.3'},"
                "{'ip':'1.0.0.4'},{'ip':'10.0.0.8'}]}" },
};

static int reject_holder(void *, const struct fake_cluster_request *req)
{
        return strcmp(req->name, "holder") == 0 ? FAKE_CLUSTER_WEBHOOK_403 : FAKE_CLUSTER_NONE;
}

TEST(ip_in_any_form_is_never_free, .rows = ARRAY_LEN(holders))
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.8/31");
        fake_cluster_set_fault(s.api, reject_holder, nullptr);
        put(&s, "holder", "", holders[_i].spec, holders[_i].status);
        put(&s, "other", "", LB, "");
        controller_fixture_start(&s);
        wait_for_ip(&s, "other", "10.0.0.9");
        controller_fixture_fini(&s);
}

TEST(ip_from_another_load_balancer_is_not_free_in_a_new_pool)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        put(&s, "a", "", LB, "");
        put(&s, "served", "", LB, HAS("10.0.0.8"));
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        controller_fixture_put_pool(&s, "p", "10.0.0.8/31");
        wait_for_ip(&s, "a", "10.0.0.9");
        controller_fixture_wait_idle(&s);
        ck_assert_str_eq(service_ip(&s, "served"), "10.0.0.8");
        controller_fixture_fini(&s);
}

static void put_pool_for(struct controller_fixture *s, const char *allocation)
{
        CLEANUP(buf_fini) struct buf text = {};

        buf_addf(&text,
                "{'metadata':{'namespace':'lb','name':'p'},'spec':{'addresses':['10.0.0.8/31'],'serviceAllocation':{%s}}}",
                allocation);
        put_json(s, "ipaddresspools", &text);
}

TEST(only_a_service_that_may_use_a_pool_withholds_its_ips, .rows = 2)
{
        CLEANUP(buf_fini) struct buf text = {};
        struct controller_fixture s;

        controller_fixture_init(&s);
        buf_adds(&text, "{'metadata':{'namespace':'tenant','name':'t'},'spec':{'externalIPs':['10.0.0.8']}}");
        put_json(&s, "services", &text);
        put(&s, "owner", "", LB, "");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        put_pool_for(&s, _i == 0 ? "'namespaces':['d']" : "'namespaces':['d','tenant']");
        wait_for_ip(&s, "owner", _i == 0 ? "10.0.0.8" : "10.0.0.9");
        controller_fixture_fini(&s);
}

/* The rows exchange the names, which decide the order of the plans. */
TEST(external_ip_is_withheld_as_soon_as_its_namespace_may_use_the_pool, .rows = 2)
{
        static const char *const names[] = { "a", "b" };
        struct controller_fixture s;

        controller_fixture_init(&s);
        put_pool_for(&s, "'namespaceSelectors':[{'matchLabels':{'team':'y'}}]");
        put(&s, names[_i], "", LB, "");
        put(&s, names[1 - _i], "", "'externalIPs':['10.0.0.8']", "");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        fake_cluster_put(s.api, "namespaces", "{\"metadata\":{\"name\":\"d\",\"labels\":{\"team\":\"y\"}}}");
        wait_for_ip(&s, names[_i], "10.0.0.9");
        controller_fixture_fini(&s);
}

TEST(label_that_is_not_read_costs_no_ip)
{
        CLEANUP(buf_fini) struct buf meta = {};
        struct controller_fixture s;

        controller_fixture_init(&s);
        put_pool_for(&s, "'serviceSelectors':[{'matchLabels':{'l4099':'0'}}]");
        add_labels(&meta, 4100, 1);
        put(&s, "large", meta.p, LB, HAS("10.0.0.9"));
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        ck_assert_str_eq(service_ip(&s, "large"), "10.0.0.9");
        controller_fixture_fini(&s);
}

static int delay_large(void *, const struct fake_cluster_request *req)
{
        return strncmp(req->name, "large", 5) == 0 ? FAKE_CLUSTER_DELAY_RESPONSE : FAKE_CLUSTER_NONE;
}

TEST(large_services_leave_requests_to_others)
{
        CLEANUP(buf_fini) struct buf meta = {};
        struct controller_fixture s;
        char name[32];

        add_long_annotation(&meta, "example.com/note", 140000);
        controller_fixture_init_with_pool(&s, "10.0.1.0/24");
        fake_cluster_set_fault(s.api, delay_large, nullptr);
        for (int i = 0; i < 30; i++) {
                (void)snprintf(name, sizeof(name), "large%d", i);
                put(&s, name, meta.p, LB, "");
        }
        put(&s, "other", "", LB, "");
        controller_fixture_start(&s);
        wait_for_ip(&s, "other", "10.0.1.30");
        fake_cluster_set_fault(s.api, nullptr, nullptr);
        fake_cluster_release(s.api);
        s.want_name = "large29";
        ck_assert(fake_run_until(&s.loop, controller_fixture_has_ip, &s));
        controller_fixture_fini(&s);
}

TEST(long_response_to_a_write_is_a_success)
{
        CLEANUP(buf_fini) struct buf meta = {};
        struct controller_fixture s;
        struct metrics_family *writes;

        add_long_annotation(&meta, "example.com/note", 1100000);
        controller_fixture_init_with_pool(&s, "10.0.0.8/32");
        put(&s, "large", meta.p, LB, "");
        controller_fixture_start(&s);
        wait_for_ip(&s, "large", "10.0.0.8");
        controller_fixture_wait_idle(&s);
        writes = metrics_family(
                s.m, METRIC_COUNTER, "metallb_controller_status_writes_total", "", nullptr, nullptr, 0);
        ck_assert_double_gt(series_value(metrics_with(writes, "services", "done")), 0);
        controller_fixture_fini(&s);
}

static const struct {
        object_decode_fn decode;
        const char *type;
        int n_external_ips;
        size_t max_bytes;
} sizes[] = {
        { service_decode_used, "ClusterIP", 0, 512 },
        { service_decode_used, "ClusterIP", 5000, 64 << 10 },
        { service_decode_used, "LoadBalancer", 5000, 400 << 10 },
        { service_decode_brief, "ClusterIP", 5000, 512 },
        { service_decode_announced, "ClusterIP", 5000, 512 },
        { service_decode_announced, "LoadBalancer", 5000, 32 << 10 },
};

TEST(memory_depends_on_what_is_used, .rows = ARRAY_LEN(sizes))
{
        CLEANUP(buf_fini) struct buf meta = {}, spec = {};
        CLEANUP(object_freep) struct object *o = nullptr;

        add_labels(&meta, 5000, 63);
        add_long_annotation(&meta, "metallb.io/x", 100000);
        buf_addf(&spec, "'type':'%s','ports':[{}", sizes[_i].type);
        for (int i = 0; i < 30000; i++)
                buf_adds(&spec, ",{}");
        for (int i = 0; i < sizes[_i].n_external_ips; i++)
                buf_adds(&spec, i == 0 ? "],'externalIPs':['1.2.3.4'" : ",'1.2.3.4'");
        buf_addc(&spec, ']');
        o = object_make(sizes[_i].decode, &(struct object_text){ "d", "s", 0, meta.p + 1, spec.p, nullptr });
        ck_assert_uint_le(arena_used(o->arena), sizes[_i].max_bytes);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
