/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the Announced condition is about the IPs that the speakers name, and the record of those IPs. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/api/misc.h"
#include "common/api/used_ips.h"
#include "common/diagnose/condition.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

#define L2   "servicel2statuses"
#define BGP  "servicebgpstatuses"
#define A    "10.9.0.1"
#define B    "10.9.0.2"
#define SIX  "fd00::1"
#define BOTH A "," SIX

static struct controller_fixture f;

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
                        buf_addc(&json, *c == '\'' ? '"' : *c);
        }
        fake_cluster_put(f.api, resource, buf_str(&json));
}

static const cJSON *service(void)
{
        return fake_cluster_get(f.api, "services", "d", "s");
}

/* Creates the Service with a request for @ips, or changes its request. @ingress replaces the IP in its status
 * unless it is nullptr. */
static void request(const char *ips, const char *ingress)
{
        CLEANUP(json_deletep) cJSON *status = cJSON_Duplicate(json_at(service(), "status"), true);
        CLEANUP(freep) char *text = nullptr;

        if (ingress)
                cJSON_SetValuestring(
                        cJSON_GetObjectItem(
                                cJSON_GetArrayItem(json_at(status, "loadBalancer.ingress"), 0), "ip"),
                        ingress);
        text = status ? cJSON_PrintUnformatted(status) : nullptr;
        put("services",
                "{'metadata':{'namespace':'d','name':'s','annotations':{'metallb.io/loadBalancerIPs':'%s'}},'spec':{'type':'LoadBalancer',"
                "'ipFamilyPolicy':'PreferDualStack','clusterIPs':['10.96.0.1'%s],'ports':[{'port':80}]},'status':%s}",
                ips, strchr(ips, ',') ? ",'fd96::1'" : "", text ? text : "{}");
}

/* With "", the speaker names no IPs. */
static void announce(const char *resource, const char *node, const char *ips)
{
        put(resource,
                "{'metadata':{'namespace':'lb','name':'%s','annotations':{'%s':'%s'}},'status':{'node':'%s','serviceName':'s',"
                "'serviceNamespace':'d','peers':['r']}}",
                node, *ips ? STATUS_ANNOUNCED_IPS : "other", ips, node);
}

static void setup(void)
{
        controller_fixture_init_with_pool(&f, A "-" B);
        controller_fixture_put_pool(&f, "p6", SIX "/128");
        put("l2advertisements", "{'metadata':{'namespace':'lb','name':'all'},'spec':{}}");
        put("bgpadvertisements", "{'metadata':{'namespace':'lb','name':'all'},'spec':{}}");
        for (int n = 1; n <= 2; n++) {
                put("nodes", "{'metadata':{'name':'n%d'}}", n);
                put("configurationstates",
                        "{'metadata':{'namespace':'lb','name':'speaker-n%d','annotations':{'metallb.io/node-report':"
                        "'{`v`:4,`bgp`:{`mode`:`native`,`sessions`:[{`n`:`r`,`s`:`Established`,`v4`:true,`v6`:true}]}}'}}}",
                        n);
                put("endpointslices",
                        "{'metadata':{'namespace':'d','name':'s%d','labels':{'kubernetes.io/service-name':'s'}},"
                        "'addressType':'IPv%d','endpoints':[{'nodeName':'n1'}]}",
                        n, 2 + 2 * n);
        }
        controller_fixture_start(&f);
        fake_run_for(&f.loop, 3000);
}

static void teardown(void)
{
        controller_fixture_fini(&f);
}

static unsigned writes(void)
{
        return fake_cluster_requests(f.api, "PATCH", "services/status");
}

static const char *announced(const char *field)
{
        return condition_field(service(), ANNOUNCED_CONDITION, field);
}

/* Returns the lists of the record, or "none". */
static const char *recorded(void)
{
        static char lists[256];
        const char *message = condition_field(service(), USED_IPS_TYPE, "message");
        const char *end = strstr(message, "uid=");

        if (!end)
                return "none";
        ck_assert(used_ips_parse(message, json_str_at(service(), "metadata.uid", "")).is_valid);
        ck_assert(used_ips_is_written_by(message, "lb"));
        (void)snprintf(lists, sizeof(lists), "%.*s", (int)(end > message ? end - message - 1 : 0), message);
        return lists;
}

#define EXPECT_AFTER(ms, status, lists) \
        do { \
                fake_run_for(&f.loop, ms); \
                ck_assert_msg(strcmp(announced("status"), status) == 0, "\"%s\": %s", announced("status"), \
                        announced("message")); \
                ck_assert_str_eq(recorded(), lists); \
        } while (0)

static const struct {
        const char *resource, *with_a, *with_b;
} protocols[] = { { L2, "layer2=" A, "layer2=" B }, { BGP, "bgp=" A, "bgp=" B } };

static void serve_a(size_t protocol)
{
        request(A, nullptr);
        EXPECT_AFTER(300, "", "none");
        announce(protocols[protocol].resource, "n1", A);
        EXPECT_AFTER(100, "True", protocols[protocol].with_a);
}

TEST(ip_is_recorded_in_the_write_that_sets_the_condition, .rows = 2)
{
        serve_a((size_t)_i);
        controller_fixture_restart(&f);
        EXPECT_AFTER(60000, "True", protocols[_i].with_a);
        ck_assert_uint_eq(writes(), 2);
}

TEST(ip_stays_recorded_for_as_long_as_the_service_has_it, .rows = 2)
{
        serve_a((size_t)_i);
        fake_cluster_delete(f.api, protocols[_i].resource, "lb", "n1");
        EXPECT_AFTER(1000, "True", protocols[_i].with_a); /* Another node may be taking over. */
        fake_cluster_delete(f.api, "endpointslices", "d", "s1");
        fake_cluster_delete(f.api, "endpointslices", "d", "s2");
        controller_fixture_restart(&f);
        EXPECT_AFTER(60000, "False", protocols[_i].with_a);
        request(B, nullptr);
        EXPECT_AFTER(100, "False", "");
        request(A, nullptr);
        EXPECT_AFTER(100, "False", "");
}

static bool has_b(void *)
{
        return strcmp(service_ip(&f, "s"), B) == 0;
}

/* The controller changes the IP (cases 0 and 1), or another client does. */
TEST(condition_is_not_true_until_the_new_ip_is_announced, .rows = 4)
{
        const size_t p = (size_t)_i % 2;

        serve_a(p);
        request(B, _i < 2 ? nullptr : B);
        ck_assert(fake_run_until(&f.loop, has_b, nullptr));
        EXPECT_AFTER(_i < 2 ? 0 : 100, "", "");
        for (int i = 0; i < 30; i++) {
                fake_run_for(&f.loop, 1000);
                ck_assert_str_ne(announced("status"), "True");
        }
        announce(protocols[p].resource, "n1", B);
        EXPECT_AFTER(100, "True", protocols[p].with_b);
}

TEST(new_ip_without_an_advertisement_is_reported_with_the_ip)
{
        serve_a(0);
        controller_fixture_put_pool(&f, "q", "10.8.0.1/32");
        put("l2advertisements",
                "{'metadata':{'namespace':'lb','name':'all'},'spec':{'ipAddressPools':['p']}}");
        fake_cluster_delete(f.api, "bgpadvertisements", "lb", "all");
        fake_run_for(&f.loop, 3000);
        request("10.8.0.1", nullptr);
        EXPECT_AFTER(100, "False", "");
        ck_assert_str_eq(announced("reason"), "NoAdvertisement");
}

/* Then a speaker that names the IP takes the object over. */
TEST(nothing_is_recorded_if_the_speaker_names_no_ip, .rows = 2)
{
        request(A, nullptr);
        announce(protocols[_i].resource, "n1", "");
        EXPECT_AFTER(20000, "True", "none");
        request(B, nullptr);
        EXPECT_AFTER(100, "True", "none");
        ck_assert_uint_eq(writes(), 3);
        announce(protocols[_i].resource, "n1", B);
        EXPECT_AFTER(100, "True", protocols[_i].with_b);
}

/* The second IP follows on the same node (case 0), on another (case 1), or by BGP (case 2). */
TEST(second_ip_costs_no_write_and_no_wait, .rows = 3)
{
        request(BOTH, nullptr);
        announce(L2, "n1", SIX);
        EXPECT_AFTER(1000, "", "none");
        announce(_i < 2 ? L2 : BGP, _i == 0 ? "n1" : "n2", _i == 0 ? BOTH : A);
        EXPECT_AFTER(100, "True", _i < 2 ? "layer2=" BOTH : "layer2=" SIX " bgp=" A);
        fake_run_for(&f.loop, 60000);
        ck_assert_uint_eq(writes(), 2);
}

TEST(ip_that_is_not_announced_is_named_and_not_recorded, .rows = 2)
{
        request(BOTH, nullptr);
        announce(L2, "n1", _i ? A : SIX);
        EXPECT_AFTER(4000, "False", _i ? "layer2=" A : "layer2=" SIX);
        ck_assert_str_eq(announced("reason"), "NotTaken");
        ck_assert_ptr_nonnull(
                strstr(announced("message"), _i ? "\"n1\", but not " SIX ": " : "\"n1\", but not " A ": "));
        announce(L2, "n1", BOTH);
        EXPECT_AFTER(100, "True", "layer2=" BOTH);
}

TEST(bgp_must_announce_both_ips)
{
        request(BOTH, nullptr);
        announce(BGP, "n1", SIX);
        fake_run_for(&f.loop, 30000);
        ck_assert_str_ne(announced("status"), "True");
        announce(BGP, "n2", A);
        EXPECT_AFTER(100, "True", "bgp=" BOTH);
}

TEST(restored_service_loses_its_record_and_its_condition)
{
        put("services",
                "{'metadata':{'namespace':'d','name':'s'},'spec':{'type':'LoadBalancer','clusterIPs':['10.96.0.1']},'status':{"
                "'loadBalancer':{'ingress':[{'ip':'" A "'}]},'conditions':[{'type':'" ANNOUNCED_CONDITION
                "','status':'True'},"
                "{'type':'" USED_IPS_TYPE "','status':'True','message':'layer2=" A
                " uid=old installation=lb'}]}}");
        EXPECT_AFTER(100, "", "none");
        ck_assert_str_eq(service_ip(&f, "s"), A);
}

UNIT_MAIN(.setup = setup, .teardown = teardown, .virtual_clock = true, .timeout_s = 60);
