/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the cost of reviewing a pool with as many ranges as fit into one object, in a cluster with thousands
 * of Services. The time limit is generous and only catches quadratic behavior. Also tests the size limits of conversions. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/misc.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "controller/webhook/convert.h"
#include "controller/webhook/validate.h"
#include "test/lib/unit.h"

enum { ENTRIES = 16000, N = 5000 };

static void add_ip(struct buf *b, int net, int i)
{
        buf_addf(b, "%d.%d.%d.%d", net, i >> 14 & 255, i >> 6 & 255, (i & 63) * 4);
}

static void add_pool(struct buf *b, int net, int n)
{
        buf_addf(b, "{\"metadata\":{\"name\":\"p%d\",\"namespace\":\"lb\"},\"spec\":{\"addresses\":[", net);
        for (int i = 0; i < n; i++) {
                buf_adds(b, i ? ",\"" : "\"");
                add_ip(b, net, i);
                buf_adds(b, "/32\"");
        }
        buf_adds(b, "],\"serviceAllocation\":{\"namespaceSelectors\":[{\"matchLabels\":{\"a\":\"b\"}}]}}}");
}

static void add_service(struct buf *b, int i)
{
        buf_addf(b,
                "{\"metadata\":{\"name\":\"s\",\"namespace\":\"n%d\"},\"spec\":{\"type\":\"LoadBalancer\",\"clusterIPs\":"
                "[\"10.96.0.1\"],\"ports\":[{\"port\":80}]},\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"",
                i);
        add_ip(b, 10, ENTRIES - 1 - i);
        buf_adds(b, "\"}]}}}");
}

static void add_namespace(struct buf *b, int i)
{
        buf_addf(b, "{\"metadata\":{\"name\":\"n%d\",\"labels\":{\"a\":\"b\"}}}", i);
}

static struct object *decoded(struct buf *b, object_decode_fn decode)
{
        struct object *o = nullptr;
        cJSON *json = nullptr;

        ck_assert_int_eq(json_parse(&json, buf_str(b), b->len), 0);
        ck_assert_int_eq(decode(&o, json), 0);
        cJSON_Delete(json);
        buf_reset(b);
        return o;
}

TEST(large_pool_review_is_not_quadratic)
{
        CLEANUP(buf_fini) struct buf b = {}, out = {};
        struct object **v = calloc(2 * N + 2, sizeof(*v)), **services = v + 2, **namespaces = services + N;
        struct webhook_snapshot w = { .ns = "lb", .lb_class = "" };
        struct webhook_review *a;
        double start;
        struct err e = {};

        for (int i = 0; i < 2; i++) {
                add_pool(&b, 10 + i, ENTRIES);
                v[i] = decoded(&b, pool_decode);
        }
        for (int i = 0; i < N; i++) {
                add_service(&b, i);
                services[i] = decoded(&b, service_decode);
                add_namespace(&b, i);
                namespaces[i] = decoded(&b, metadata_decode);
        }
        w.lists[WEBHOOK_POOLS] = (struct webhook_object_list){ (const struct object *const *)v, 2, true };
        w.lists[WEBHOOK_SERVICES] =
                (struct webhook_object_list){ (const struct object *const *)services, N, true };
        w.lists[WEBHOOK_NAMESPACES] =
                (struct webhook_object_list){ (const struct object *const *)namespaces, N, true };
        buf_adds(&b,
                "{\"apiVersion\":\"admission.k8s.io/v1\",\"kind\":\"AdmissionReview\",\"request\":{\"uid\":\"u\",\"kind\":"
                "{\"group\":\"metallb.io\",\"version\":\"v1beta1\",\"kind\":\"IPAddressPool\"},"
                "\"operation\":\"UPDATE\",\"name\":\"p10\",\"namespace\":\"lb\",\"object\":");
        add_pool(&b, 10, ENTRIES - 1);
        buf_adds(&b, ",\"oldObject\":");
        add_pool(&b, 10, ENTRIES);
        buf_adds(&b, "}}");
        ck_assert_int_eq(
                webhook_review_new(&a, "/validate-metallb-io-v1beta1-ipaddresspool", buf_str(&b), b.len, &e),
                0);
        start = unit_cpu_s();
        webhook_review_respond(a, &w, &out);
        start = unit_cpu_s() - start;
        ck_assert_msg(strstr(buf_str(&out), "of Service n0/s;"), "%.300s", buf_str(&out));
        if (unit_judges_speed())
                ck_assert_msg(start < 3, "one edit took %.2f s", start);
        webhook_review_free(a);
        for (int i = 0; i < 2 * N + 2; i++)
                object_free(v[i]);
        free(v);
}

#define PEER_HEAD \
        "{\"apiVersion\":\"metallb.io/v1beta2\",\"kind\":\"BGPPeer\",\"spec\":{\"vrf\":\"red\"},\"x\":["

static const struct {
        int n_peers, n_values;
        const char *value;
        int result;
        const char *text;
} conversions[] = {
        { 1000, 90, "\"twenty-five bytes of text\"", 0, "Success" },
        { 1, 200000, "0", ERR_TOO_BIG, "100000 JSON values" },
        { 1, 90000, "\"\1\1\1\1\1\1\"", 0, "more than 1024 KiB" },
};

TEST(conversion_is_limited, .rows = ARRAY_LEN(conversions))
{
        CLEANUP(buf_fini) struct buf in = {}, out = {};
        struct err e = {};

        buf_adds(&in,
                "{\"apiVersion\":\"apiextensions.k8s.io/v1\",\"kind\":\"ConversionReview\",\"request\":"
                "{\"uid\":\"u\",\"desiredAPIVersion\":\"metallb.io/v1beta1\",\"objects\":[");
        for (int i = 0; i < conversions[_i].n_peers; i++) {
                buf_adds(&in, i > 0 ? "," PEER_HEAD : PEER_HEAD);
                for (int j = 0; j < conversions[_i].n_values; j++)
                        buf_addf(&in, "%s%s", j > 0 ? "," : "", conversions[_i].value);
                buf_adds(&in, "]}");
        }
        buf_adds(&in, "]}}");
        ck_assert_int_eq(convert_review(&out, in.p, in.len, &e), conversions[_i].result);
        ck_assert_ptr_nonnull(strstr(conversions[_i].result < 0 ? e.text : out.p, conversions[_i].text));
}

UNIT_MAIN(.timeout_s = 120);
