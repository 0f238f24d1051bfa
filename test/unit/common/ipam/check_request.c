/* SPDX-License-Identifier: Apache-2.0 */
/* Tests parsing a Service into a request. */
#include "common/ipam/request.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define V4               "'clusterIP':'10.96.0.1','clusterIPs':['10.96.0.1']"
#define V6               "'clusterIP':'fd96::1','clusterIPs':['fd96::1']"
#define DUAL             "'clusterIPs':['10.96.0.1','fd96::1']"
#define DUAL_V6_FIRST    "'clusterIPs':['fd96::1','10.96.0.1']"
#define IPS(x)           "'annotations':{'metallb.io/loadBalancerIPs':'" x "'}"
#define ANNOTATION(k, v) "'annotations':{'" k "':'" v "'}"
#define INGRESS(x)       "'loadBalancer':{'ingress':[" x "]}"
#define TEN(x)           x x x x x x x x x x

/* Formats the request as one line, so that each test case compares all its fields. */
static void show(struct buf *b, const struct request *q)
{
        static const char *const errors[] = {
                [REQUEST_OK] = "",
                [REQUEST_NO_CLUSTER_IPS] = " NO_CLUSTER_IPS",
                [REQUEST_NOT_ENOUGH_CLUSTER_IPS] = " NOT_ENOUGH",
                [REQUEST_BAD_CLUSTER_IPS] = " BAD_CLUSTER_IPS",
                [REQUEST_BAD_IPS] = " BAD_IPS",
                [REQUEST_BAD_FAMILY] = " BAD_FAMILY",
                [REQUEST_NEEDS_DUAL_STACK] = " NEEDS_DUAL_STACK",
        };
        static const char *const policies[] = { "single", "prefer", "require" };
        char ip[IP_TEXT_MAX];

        buf_addf(b, "%s%s%s %s", q->want4 ? "4" : "", q->want6 ? "6" : "",
                q->want4 && q->want6 ? (q->primary == IP_V4 ? " 4first" : " 6first") : "",
                policies[q->policy]);
        for (size_t i = 0; i < q->n_ips; i++)
                buf_addf(b, " ip=%s", ip_format(&q->ips[i], ip));
        if (*q->pool)
                buf_addf(b, " pool=%s", q->pool);
        if (*q->share_key)
                buf_addf(b, " key=%s", q->share_key);
        if (*q->backend_key)
                buf_addf(b, " backend=%s", q->backend_key);
        for (size_t i = 0; i < q->n_ports; i++)
                buf_addf(b, " %u:%u", q->ports[i] >> 16, q->ports[i] & 0xffff);
        for (size_t i = 0; i < q->n_current; i++)
                buf_addf(b, " now=%s", ip_format(&q->current[i], ip));
        if (q->current_is_malformed)
                buf_adds(b, " odd");
        if (*q->current_pool)
                buf_addf(b, " from=%s", q->current_pool);
        buf_addf(b, "%s", errors[q->error]);
        if (*q->error_message)
                buf_addf(b, ": %s", q->error_message);
}

static const struct {
        const char *meta, *spec, *status, *want;
} cases[] = {
        /* IP families. */
        { nullptr, V4, nullptr, "4 single" },
        { nullptr, V6, nullptr, "6 single" },
        { nullptr, "'clusterIP':'10.96.0.1'", nullptr, "4 single" },
        { nullptr, DUAL, nullptr, "46 4first single" },
        { nullptr, DUAL_V6_FIRST ",'ipFamilyPolicy':'PreferDualStack'", nullptr, "46 6first prefer" },
        { nullptr, DUAL ",'ipFamilyPolicy':'RequireDualStack'", nullptr, "46 4first require" },
        { nullptr, V4 ",'ipFamilyPolicy':'PreferDualStack'", nullptr, "4 prefer" },
        { nullptr, V4 ",'ipFamilyPolicy':'RequireDualStack'", nullptr,
                "4 require NOT_ENOUGH: ipFamilyPolicy RequireDualStack needs two cluster IPs, the Service has one" },
        { nullptr, "", nullptr, " single NO_CLUSTER_IPS: the Service has no cluster IP" },
        { nullptr, "'clusterIP':'','clusterIPs':[]", nullptr,
                " single NO_CLUSTER_IPS: the Service has no cluster IP" },
        { nullptr, "'clusterIP':'None','clusterIPs':['None']", nullptr,
                " single BAD_CLUSTER_IPS: cluster IP \"None\" is not an IP address" },
        { nullptr, "'clusterIPs':['10.96.0.1','10.96.0.2']", nullptr,
                " single BAD_CLUSTER_IPS: the cluster IPs are not one of each family" },
        { nullptr, "'clusterIPs':['10.96.0.1','fd96::1','fd96::2']", nullptr,
                " single BAD_CLUSTER_IPS: the cluster IPs are not one of each family" },
        /* Requested addresses. */
        { IPS("10.0.0.9"), V4, nullptr, "4 single ip=10.0.0.9" },
        { nullptr, V4 ",'loadBalancerIP':'10.0.0.9'", nullptr, "4 single ip=10.0.0.9" },
        { IPS("::ffff:10.0.0.9"), V4, nullptr, "4 single ip=10.0.0.9" },
        { IPS(" 10.0.0.9 , fd00::9\\t"), DUAL, nullptr, "46 4first single ip=10.0.0.9 ip=fd00::9" },
        { IPS("fd00::9,10.0.0.9"), DUAL, nullptr, "46 4first single ip=fd00::9 ip=10.0.0.9" },
        { IPS(""), V4, nullptr, "4 single" },
        { IPS(""), V4 ",'loadBalancerIP':'10.0.0.9'", nullptr, "4 single ip=10.0.0.9" },
        { IPS("10.0.0.9"), V4 ",'loadBalancerIP':'10.0.0.9'", nullptr,
                "4 single BAD_IPS: addresses are requested by both spec.loadBalancerIP and annotation loadBalancerIPs" },
        { IPS("10.0.0.9,"), V4, nullptr,
                "4 single BAD_IPS: the list of requested addresses \"10.0.0.9,\" has an empty entry" },
        { IPS("10.0.0.9,fd00::9,"), DUAL, nullptr,
                "46 4first single BAD_IPS: the list of requested addresses \"10.0.0.9,fd00::9,\" has an empty entry" },
        { IPS(" "), V4, nullptr,
                "4 single BAD_IPS: the list of requested addresses \" \" has an empty entry" },
        { IPS("10.0.0.9,10.0.0.8"), DUAL, nullptr,
                "46 4first single BAD_IPS: the two requested addresses are of the same family" },
        { IPS("10.0.0.9,fd00::9,fd00::8"), DUAL, nullptr,
                "46 4first single BAD_IPS: more than two addresses are requested" },
        { IPS("10.0.0.9/32"), V4, nullptr,
                "4 single BAD_IPS: requested address \"10.0.0.9/32\" is not an IP address" },
        { IPS("010.0.0.9"), V4, nullptr,
                "4 single BAD_IPS: requested address \"010.0.0.9\" is not an IP address" },
        { IPS("fe80::1%eth0"), V6, nullptr,
                "6 single BAD_IPS: requested address \"fe80::1%eth0\" is not an IP address" },
        { nullptr, V4 ",'loadBalancerIP':' 10.0.0.9'", nullptr,
                "4 single BAD_IPS: spec.loadBalancerIP \" 10.0.0.9\" is not an IP address" },
        { IPS(TEN(TEN("x"))), V4, nullptr,
                "4 single BAD_IPS: requested address \"" TEN("xxxxxx") "xxxx\" is not an IP address" },
        { IPS("fd00::9"), V4, nullptr,
                "4 single BAD_FAMILY: the request is for an IPv6 address, but the Service is IPv4" },
        { IPS("10.0.0.9"), V6, nullptr,
                "6 single BAD_FAMILY: the request is for an IPv4 address, but the Service is IPv6" },
        { IPS("10.0.0.9"), DUAL ",'ipFamilyPolicy':'PreferDualStack'", nullptr,
                "46 4first prefer BAD_FAMILY: the request is for an IPv4 address, but the Service is dual-stack" },
        { IPS("10.0.0.9,fd00::9"), V4, nullptr,
                "4 single NEEDS_DUAL_STACK: the request is for one address of each family, but the Service is IPv4, because spec.ipFamilyPolicy is SingleStack" },
        /* Annotations: the current prefix takes precedence whenever it is present, even with an empty
         * value. */
        { ANNOTATION("metallb.io/address-pool", "gold"), V4, nullptr, "4 single pool=gold" },
        { ANNOTATION("metallb.io/address-pool", " gold "), V4, nullptr, "4 single pool=gold" },
        { ANNOTATION("metallb.universe.tf/address-pool", "old"), V4, nullptr, "4 single pool=old" },
        { "'annotations':{'metallb.io/address-pool':'','metallb.universe.tf/address-pool':'old'}", V4,
                nullptr, "4 single" },
        { "'annotations':{'metallb.io/loadBalancerIPs':'','metallb.universe.tf/loadBalancerIPs':'10.0.0.9'}",
                V4, nullptr, "4 single" },
        { ANNOTATION("metallb.universe.tf/loadBalancerIPs", "10.0.0.9"), V4, nullptr,
                "4 single ip=10.0.0.9" },
        { ANNOTATION("example.com/address-pool", "x"), V4, nullptr, "4 single" },
        { ANNOTATION("metallb.io/ip-allocated-from-pool", "p"), V4, nullptr, "4 single from=p" },
        /* Sharing key, backend key and ports. */
        { ANNOTATION("metallb.io/allow-shared-ip", "k"), V4 ",'ports':[{'port':80}]", nullptr,
                "4 single key=k 1:80" },
        { ANNOTATION("metallb.io/allow-shared-ip", ""), V4, nullptr, "4 single" },
        { nullptr,
                V4
                ",'ports':[{'port':53,'protocol':'UDP'},{'port':53,'protocol':'TCP'},{'port':9,'protocol':'SCTP'}]",
                nullptr, "4 single 1:53 2:53 3:9" },
        { nullptr, V4 ",'ports':[{'port':80},{'port':80,'protocol':'TCP'},{'port':443},{'port':80}]", nullptr,
                "4 single 1:80 1:443" },
        { nullptr, V4 ",'ports':[{'port':80,'protocol':'XYZ'}]", nullptr, "4 single 255:80" },
        { nullptr, V4 ",'externalTrafficPolicy':'Local','selector':{'b':'2','a':'1'}", nullptr,
                "4 single backend=a=1,b=2" },
        { nullptr, V4 ",'externalTrafficPolicy':'Local'", nullptr, "4 single" },
        { nullptr, V4 ",'externalTrafficPolicy':'Cluster','selector':{'a':'1'}", nullptr, "4 single" },
        /* Addresses in the status. */
        { nullptr, V4, INGRESS("{'ip':'10.0.0.1'}"), "4 single now=10.0.0.1" },
        { nullptr, DUAL, INGRESS("{'ip':'fd00::1'},{'ip':'10.0.0.1'}"),
                "46 4first single now=fd00::1 now=10.0.0.1" },
        { nullptr, V4, INGRESS("{'hostname':'x.example'},{'ip':'10.0.0.1'}"), "4 single now=10.0.0.1" },
        { nullptr, V4, INGRESS("{'ip':'10.0.0.1'},{'ip':'10.0.0.2'}"), "4 single now=10.0.0.1 odd" },
        { nullptr, V4, INGRESS("{'ip':'junk'},{'ip':'10.0.0.2'}"), "4 single now=10.0.0.2 odd" },
        { nullptr, DUAL, INGRESS("{'ip':'10.0.0.1'},{'ip':'fd00::1'},{'ip':'fd00::2'}"),
                "46 4first single now=10.0.0.1 now=fd00::1 odd" },
};

TEST(parses_requests, .rows = ARRAY_LEN(cases))
{
        CLEANUP(object_freep)
        struct object *o = object_make(service_decode,
                &(struct object_text){ "ns", "web", 77, cases[_i].meta, cases[_i].spec, cases[_i].status });
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        CLEANUP(buf_fini) struct buf b = {};
        struct kv_list labels = {};
        struct request q;

        request_init(&q, a, service_of(o), &labels);
        show(&b, &q);
        ck_assert_str_eq(buf_str(&b), cases[_i].want);
        ck_assert_str_eq(q.key, "ns/web");
        ck_assert_int_eq(q.created_s, 77);
        ck_assert_ptr_eq(q.ns_labels, &labels);
}

static const struct {
        const char *annotation;
        int n_addresses;
        const char *message;
} long_lists[] = {
        { "loadBalancerIPs", 100, "more than two addresses are requested" },
        { "loadBalancerIPs", 10000, "more than two addresses are requested" },
};

/* Parsing stops at the third address. */
TEST(rejects_long_address_list, .rows = ARRAY_LEN(long_lists))
{
        CLEANUP(buf_fini) struct buf b = {};
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        CLEANUP(object_freep) struct object *o = nullptr;
        struct request q;

        buf_addf(&b, "'annotations':{'metallb.io/%s':'10.0.0.1", long_lists[_i].annotation);
        for (int i = 1; i < long_lists[_i].n_addresses; i++)
                buf_adds(&b, ",10.0.0.1");
        buf_adds(&b, "'}");
        o = object_make(service_decode, &(struct object_text){ "ns", "web", 1, buf_str(&b), V4, nullptr });
        request_init(&q, a, service_of(o), nullptr);
        ck_assert_int_eq(q.error, REQUEST_BAD_IPS);
        ck_assert_ptr_nonnull(strstr(q.error_message, long_lists[_i].message));
        ck_assert_uint_eq(q.n_ips, 0);
}

UNIT_MAIN();
