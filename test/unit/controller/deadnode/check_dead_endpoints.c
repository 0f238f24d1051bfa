/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which Pods of a dead node are selected for marking. */
#include <string.h>

#include "common/base/buf.h"
#include "controller/deadnode/endpoints.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

constexpr int SLICES_MAX = 4;

#define SLICE_IN(ns, service, family, endpoints) \
        "{'metadata':{'name':'s','namespace':'" ns "','labels':{'kubernetes.io/service-name':'" service \
        "'}},'addressType':'" family "','endpoints':[" endpoints "{'conditions':{'ready':false}}]}"
#define SLICE(service, endpoints) SLICE_IN("shop", service, "IPv4", endpoints)
#define ENDPOINT(node, kind, ns, name, uid, conditions) \
        "{'nodeName':'" node "','conditions':{" conditions "},'targetRef':{'kind':'" kind \
        "','namespace':'" ns "','name':'" name "','uid':'" uid "'}},"
#define POD_WITH(node, name, conditions) ENDPOINT(node, "Pod", "shop", name, "1", conditions)
#define DEAD(name)                       POD_WITH("dead", name, "'ready':true")
#define LIVE                             POD_WITH("live", "z", "")

static const struct {
        const char *name, *want;
        size_t want_spared;
        const char *slices[SLICES_MAX];
} cases[] = {
        { "no slices", "", 0, {} },
        { "the usual case", "a/1 b/1 ", 0, { SLICE("web", DEAD("b") LIVE DEAD("a")) } },
        { "nothing on the node", "", 0, { SLICE("web", LIVE) } },
        { "the Pod is not ready", "", 0, { SLICE("web", POD_WITH("dead", "a", "'ready':false") LIVE) } },
        { "the last endpoint", "", 1, { SLICE("web", DEAD("a")) } },
        { "all endpoints are on the node", "", 2, { SLICE("web", DEAD("a") DEAD("b")) } },
        { "the other endpoint is terminating", "", 1,
                { SLICE("web", DEAD("a") POD_WITH("live", "z", "'ready':false,'serving':true")) } },
        { "the other node is silent too", "", 1, { SLICE("web", DEAD("a") POD_WITH("silent", "z", "")) } },
        { "the other endpoint is outside the cluster", "a/1 ", 0, { SLICE("web", DEAD("a") "{},") } },
        { "the other endpoint is in another slice", "a/1 ", 0,
                { SLICE("web", DEAD("a")), SLICE("internal", LIVE), SLICE("web", LIVE) } },
        { "the other endpoint is in another namespace", "", 1,
                { SLICE("web", DEAD("a")), SLICE_IN("bank", "web", "IPv4", LIVE) } },
        { "dual stack", "a/1 ", 0,
                { SLICE("web", DEAD("a") LIVE), SLICE_IN("shop", "web", "IPv6", DEAD("a") LIVE) } },
        { "the last endpoint of one family", "", 1,
                { SLICE("web", DEAD("a") LIVE), SLICE_IN("shop", "web", "IPv6", DEAD("a")) } },
        { "the last endpoint of a ClusterIP Service", "b/1 ", 1,
                { SLICE("web", DEAD("a") DEAD("b") LIVE), SLICE("internal", DEAD("a")) } },
        { "the last endpoint of an unknown Service", "", 1,
                { SLICE("web", DEAD("a") LIVE), SLICE("unknown", DEAD("a")) } },
        { "the other endpoint is published but not ready", "", 1,
                { SLICE("web", DEAD("a") LIVE),
                        SLICE("published",
                                DEAD("a") POD_WITH("live", "z", "'ready':true,'serving':false")) } },
        { "a shared Pod", "a/1 ", 0, { SLICE("local", DEAD("a") LIVE), SLICE("web", DEAD("a") LIVE) } },
        { "ClusterIP", "", 0, { SLICE("internal", DEAD("a") LIVE) } },
        { "policy Local", "", 0, { SLICE("local", DEAD("a") LIVE) } },
        { "another class", "", 0, { SLICE("classy", DEAD("a") LIVE) } },
        { "no external IP", "", 0, { SLICE("pending", DEAD("a") LIVE) } },
        { "publishNotReadyAddresses", "", 0, { SLICE("published", DEAD("a") LIVE) } },
        { "an unknown Service", "", 0, { SLICE("unknown", DEAD("a") LIVE) } },
        { "a reference to another namespace", "", 0,
                { SLICE("web", ENDPOINT("dead", "Pod", "bank", "a", "1", "") LIVE) } },
        { "a reference to another kind", "", 0,
                { SLICE("web", ENDPOINT("dead", "Node", "shop", "a", "1", "") LIVE) } },
        { "a reference without a UID", "", 0,
                { SLICE("web", ENDPOINT("dead", "Pod", "shop", "a", "", "") LIVE) } },
        { "two Pods had one name", "a/2 ", 0,
                { SLICE("web", ENDPOINT("dead", "Pod", "shop", "a", "2", "") LIVE),
                        SLICE("internal", DEAD("a")) } },
};

static const struct service *find_service(void *, const char *ns, const char *name)
{
        static const struct service services[] = {
                { .meta.name = "web", .is_load_balancer = true, .n_ingress = 1 },
                { .meta.name = "internal", .n_ingress = 1 },
                { .meta.name = "local", .is_load_balancer = true, .n_ingress = 1, .local_policy = true },
                { .meta.name = "classy", .is_load_balancer = true, .n_ingress = 1, .lb_class = "other" },
                { .meta.name = "pending", .is_load_balancer = true },
                { .meta.name = "published",
                        .is_load_balancer = true,
                        .n_ingress = 1,
                        .publish_not_ready = true },
        };

        for (size_t i = 0; i < ARRAY_LEN(services); i++)
                if (strcmp(ns, "shop") == 0 && strcmp(name, services[i].meta.name) == 0)
                        return &services[i];
        return nullptr;
}

static bool is_silent(void *, const char *node)
{
        return strcmp(node, "silent") == 0;
}

TEST(selects_pods, .rows = ARRAY_LEN(cases))
{
        CLEANUP(arena_freep) struct arena *a = arena_new(64);
        CLEANUP(buf_fini) struct buf got = {};
        const struct endpointslice_pods *slices[SLICES_MAX];
        struct object *objects[SLICES_MAX] = {};
        struct dead_endpoints_input in = { "dead", "", slices, 0, find_service, is_silent, nullptr };
        struct dead_pod_list pods;

        for (size_t i = 0; i < SLICES_MAX && cases[_i].slices[i]; i++) {
                objects[i] = object_from(endpointslice_pods_decode, "%s", cases[_i].slices[i]);
                slices[in.n_slices++] = endpointslice_pods_of(objects[i]);
        }
        dead_endpoints_select(&pods, a, &in);
        for (size_t i = 0; i < SLICES_MAX; i++)
                (void)object_free(objects[i]); /* The result must not point into the slices. */
        for (size_t i = 0; i < pods.n; i++) {
                ck_assert_str_eq(pods.v[i].ns, "shop");
                buf_addf(&got, "%s/%s ", pods.v[i].name, pods.v[i].uid);
        }
        ck_assert_msg(strcmp(buf_str(&got), cases[_i].want) == 0 && pods.n_spared == cases[_i].want_spared,
                "%s: \"%s\", %zu spared", cases[_i].name, buf_str(&got), pods.n_spared);
}

UNIT_MAIN();
