/* SPDX-License-Identifier: Apache-2.0 */
/* Tests starting on the objects that MetalLB's controller leaves behind, as the API server returns them. No
 * Service may change its address, and no address may be allocated twice. In the JSON strings, ' stands for "
 * and @ for the annotation prefix of the MetalLB version. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/json.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

static const struct {
        const char *name, *prefix, *pool_status; /* MetalLB 0.14 has no fields in the pool status. */
} metallb_versions[] = {
        { "0.14.5", "metallb.universe.tf/", "{}" },
        { "0.16.1", "metallb.io/",
                "{'assignedIPv4':7,'assignedIPv6':1,'availableIPv4':18,'availableIPv6':15}" },
};

#define POOL(name, more) \
        "{'apiVersion':'metallb.io/v1beta1','kind':'IPAddressPool','metadata':{'name':'" name \
        "','namespace':'lb','generation':1,'annotations':{'kubectl.kubernetes.io/last-applied-configuration':'{}'}}," \
        "'spec':{" more ",'avoidBuggyIPs':false},'status':"

static const char *const pools[] = {
        POOL("first", "'addresses':['10.0.0.0/28','fc00::/124'],'autoAssign':true"),
        POOL("second", "'addresses':['10.0.1.1-10.0.1.9'],'autoAssign':false"),
};

/* MetalLB writes the pool annotation and the address; the API server adds ipMode. */
#define SERVICE(pool, notes, spec) \
        "'annotations':{'@ip-allocated-from-pool':'" pool "'" notes "}},'spec':{'type':'LoadBalancer'," spec \
        "'internalTrafficPolicy':'Cluster','allocateLoadBalancerNodePorts':true"
#define V4 \
        "'clusterIP':'10.96.0.5','clusterIPs':['10.96.0.5'],'ipFamilies':['IPv4'],'ipFamilyPolicy':'SingleStack',"
#define V46 \
        "'clusterIP':'10.96.0.6','clusterIPs':['10.96.0.6','fd96::6'],'ipFamilies':['IPv4','IPv6'],'ipFamilyPolicy':" \
        "'RequireDualStack',"
#define PORT(n) "'ports':[{'port':" n ",'protocol':'TCP','targetPort':" n ",'nodePort':31" n "0}],"
#define HAS(ip) "{'ip':'" ip "','ipMode':'VIP'}"

static const struct {
        const char *name, *pool, *text, *ingress;
} services[] = {
        { "plain", "first", SERVICE("first", "", V4 PORT("80")), HAS("10.0.0.9") },
        { "annotated", "first", SERVICE("first", ",'@loadBalancerIPs':'10.0.0.3'", V4 PORT("80")),
                HAS("10.0.0.3") },
        { "field", "first", SERVICE("first", "", "'loadBalancerIP':'10.0.0.12'," V4 PORT("80")),
                HAS("10.0.0.12") },
        { "one", "first", SERVICE("first", ",'@allow-shared-ip':'key'", V4 PORT("80")), HAS("10.0.0.5") },
        { "other", "first", SERVICE("first", ",'@allow-shared-ip':'key'", V4 PORT("81")), HAS("10.0.0.5") },
        { "local", "first",
                SERVICE("first", "",
                        "'externalTrafficPolicy':'Local','healthCheckNodePort':32000," V4 PORT("80")),
                HAS("10.0.0.2") },
        { "both", "first", SERVICE("first", "", V46 PORT("80")), HAS("10.0.0.7") "," HAS("fc00::4") },
        { "pinned", "second", SERVICE("second", ",'@address-pool':'second'", V4 PORT("80")),
                HAS("10.0.1.4") },
};

static void put(struct controller_fixture *s, const char *resource, const char *prefix, const char *text)
{
        CLEANUP(buf_fini) struct buf b = {};

        for (; *text; text++)
                if (*text == '@')
                        buf_adds(&b, prefix);
                else
                        buf_addc(&b, *text == '\'' ? '"' : *text);
        fake_cluster_put(s->api, resource, buf_str(&b));
}

/* Returns the Service's ingress list as JSON with ' in place of ". The caller frees it. */
static char *ingress_of(const struct controller_fixture *s, const char *name)
{
        char *text = cJSON_PrintUnformatted(
                json_at(fake_cluster_get(s->api, "services", "d", name), "status.loadBalancer.ingress"));

        for (char *p = text; p && *p; p++)
                if (*p == '"')
                        *p = '\'';
        return text;
}

static const char *annotation_of(const struct controller_fixture *s, const char *name, const char *key)
{
        const cJSON *annotations =
                json_at(fake_cluster_get(s->api, "services", "d", name), "metadata.annotations");
        const char *v = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(annotations, key));

        return v ? v : "";
}

TEST(services_keep_ips_after_migration, .rows = ARRAY_LEN(metallb_versions))
{
        CLEANUP(buf_fini) struct buf text = {};
        CLEANUP(freep) char *first = nullptr;
        unsigned writes;
        struct controller_fixture s;

        controller_fixture_init(&s);
        for (size_t i = 0; i < ARRAY_LEN(pools); i++) {
                buf_reset(&text);
                buf_addf(&text, "%s%s}", pools[i], metallb_versions[_i].pool_status);
                put(&s, "ipaddresspools", "", buf_str(&text));
        }
        /* The oldest Service. */
        controller_fixture_put_service(&s, "waits", "LoadBalancer", "{\"loadBalancer\":{}}");
        for (size_t i = 0; i < ARRAY_LEN(services); i++) {
                buf_reset(&text);
                buf_addf(&text,
                        "{'metadata':{'name':'%s','namespace':'d',%s},'status':{'loadBalancer':{'ingress':[%s]}}}",
                        services[i].name, services[i].text, services[i].ingress);
                put(&s, "services", metallb_versions[_i].prefix, buf_str(&text));
        }
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        for (size_t i = 0; i < ARRAY_LEN(services); i++) {
                CLEANUP(freep) char *now = ingress_of(&s, services[i].name);

                buf_reset(&text);
                buf_addf(&text, "[%s]", services[i].ingress);
                ck_assert_msg(strcmp(now, buf_str(&text)) == 0, "%s, %s: %s, not %s",
                        metallb_versions[_i].name, services[i].name, now, buf_str(&text));
                ck_assert_str_eq(annotation_of(&s, services[i].name, "metallb.io/ip-allocated-from-pool"),
                        services[i].pool);
                ck_assert_str_eq(
                        annotation_of(&s, services[i].name, "metallb.universe.tf/ip-allocated-from-pool"),
                        "");
        }
        first = ingress_of(&s, "waits");
        ck_assert_msg(first && strstr(first, "'10.0.0.0'"), "%s", first);
        writes = fake_cluster_requests(s.api, "PATCH", "services/status");
        ck_assert_uint_le(writes, ARRAY_LEN(services) + 1);
        controller_fixture_restart(&s);
        controller_fixture_wait_idle(&s);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "services/status"), writes);
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true);
