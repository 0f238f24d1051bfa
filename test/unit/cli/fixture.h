/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* fixture - a small cluster in YAML for the CLI tests. It has two nodes, one pool, one L2Advertisement, and
 * the Service shop/web, which n1 announces. */
#include <errno.h>
#include <string.h>

#include "common/base/yaml.h"
#include "common/diagnose/snapshot.h"
#include "test/lib/unit.h"

#define META(name) "metadata: {name: " name "}\n"
#define INSTALL_META(name) \
        "metadata: {name: " name ", namespace: metallb-system, creationTimestamp: '2026-01-01T00:00:00Z'}\n"
#define SHOP_META(name) \
        "metadata: {name: " name ", namespace: shop, creationTimestamp: '2026-01-01T00:00:01Z'}\n"
#define NODE(meta) "---\napiVersion: v1\nkind: Node\n" meta
#define POOL(name, of) \
        "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\n" INSTALL_META(name) "spec: {" of "}\n"
#define L2ADV(name, of) \
        "---\napiVersion: metallb.io/v1beta1\nkind: L2Advertisement\n" INSTALL_META(name) "spec: {" of "}\n"
#define SERVICE(name, ip, spec) \
        "---\napiVersion: v1\nkind: Service\n" SHOP_META( \
                name) "spec: {type: LoadBalancer, clusterIP: 10.96.0.5, " \
                      "selector: {app: web}, ports: [{port: 80}]" spec "}\n" ip
/* The Service shop/web with managedFields that name @by as the writer of its status. */
#define SERVICE_WRITTEN_BY(by, what) \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: web, namespace: shop, managedFields: [{manager: kubectl}, " \
        "{manager: " by ", fieldsV1: {'f:status': {'f:loadBalancer': {'f:ingress': {}}}}}]}\n" \
        "spec: {type: LoadBalancer, clusterIP: 10.96.0.5, ports: [{port: 80}]}\n" \
        "status: {loadBalancer: {ingress: [{" what "}]}}\n"
#define INGRESS_IP(ip) "status: {loadBalancer: {ingress: [{ip: " ip "}]}}\n"
#define ENDPOINTSLICE(endpoints) \
        "---\napiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\n" \
        "metadata: {name: web-1, namespace: shop, labels: {kubernetes.io/service-name: web}}\n" \
        "endpoints: [" endpoints "]\n"
#define L2STATUS_NAMED(name, node) \
        "---\napiVersion: metallb.io/v1beta1\nkind: ServiceL2Status\n" INSTALL_META( \
                name) "status: {node: " node ", serviceName: web, serviceNamespace: shop}\n"
#define L2STATUS(node) L2STATUS_NAMED("l2-a", node)
#define SPEAKER(node, report) \
        "---\napiVersion: metallb.io/v1beta1\nkind: ConfigurationState\nmetadata: {name: speaker-" node \
        ", namespace: metallb-system, annotations: {metallb.io/node-report: '" report "'}}\n"
#define LINK(up, mac) \
        "\"links\":[{\"n\":\"eth0\",\"mac\":\"" mac "\",\"up\":" up ",\"nets\":[\"192.168.1.0/24\"]}]"
#define TWO_LINKS \
        "{\"v\":1,\"links\":[{\"n\":\"eth0\",\"mac\":\"02:00:00:00:00:02\",\"up\":true,\"nets\":[\"192.168.1.0/24\"]}," \
        "{\"n\":\"eth1\",\"mac\":\"02:00:00:00:01:02\",\"up\":true,\"nets\":[\"192.168.1.0/24\"]}]}"
#define HEALTHY_REPORT(mac) "{\"v\":1," LINK("true", mac) "}"
/* The report of node n@n, whose link is up. @keys are further JSON members, each followed by a comma. */
#define REPORT_WITH(n, keys) SPEAKER("n" n, "{\"v\":2," keys LINK("true", "02:00:00:00:00:0" n) "}")
#define UNFIT(fitness)       "\"unfit\":[{\"ip\":\"192.168.1.240\",\"s\":\"" fitness "\"}],"
#define MOVE(ip, from, cause, at) \
        "{\"ip\":\"" ip "\",\"from\":\"" from "\",\"cause\":\"" cause "\",\"at\":" at "}"
#define N1_AWAITED \
        "\"ring\":{\"joined\":true,\"members\":[{\"n\":\"n1\",\"s\":\"left\",\"ours\":true,\"awaited\":true}]},"
#define EXCLUDE_LABEL "node.kubernetes.io/exclude-from-external-load-balancers"
#define EXCLUDED(n)   NODE("metadata: {name: " n ", labels: {" EXCLUDE_LABEL ": ''}}\n")

#define COMPONENT_POD(name, component, node, ready, args) \
        "---\napiVersion: v1\nkind: Pod\nmetadata: {name: " name \
        ", namespace: metallb-system, labels: {component: " component "}}\nspec: {nodeName: " node \
        ", containers: [{image: 'metallb/" component ":1', args: [" args "]}]}\n" \
        "status: {conditions: [{type: Ready, status: '" ready "'}]}\n"
#define ALL_PODS(ready, args) \
        COMPONENT_POD("c", "controller", "n1", ready, args) \
        COMPONENT_POD("s1", "speaker", "n1", "True", args) COMPONENT_POD("s2", "speaker", "n2", "True", args)

#define OFF_SUBNET \
        "is outside every node's subnet (192.168.1.0/24), so clients need a route to it. Choose a range in that subnet, or annotate a routed pool with metallb.io/routed=true"
#define HOST_BITS "192.168.1.240/24 has host bits set and means all of 192.168.1.0-192.168.1.255"
#define ROUTED_POOL(name, range) \
        "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: " name \
        ", namespace: metallb-system, annotations: {metallb.io/routed: 'true'}}\nspec: {addresses: [" range \
        "]}\n"
#define NO_PODS "---\n{apiVersion: v1, kind: PodList, items: []}\n"
#define NAMESPACE_ENFORCING(level) \
        "---\napiVersion: v1\nkind: Namespace\nmetadata: {name: metallb-system, labels: {pod-security.kubernetes.io/enforce: " level \
        "}}\n"
#define POD_SECURITY_ADVICE \
        "namespace metallb-system has the label pod-security.kubernetes.io/enforce=baseline, which rejects speaker Pods. Run `kubectl label --overwrite namespace metallb-system pod-security.kubernetes.io/enforce=privileged`"

static const char base_cluster[] =
        NODE(META("n1")) NODE(META("n2")) POOL("lan", "addresses: [192.168.1.240-192.168.1.241]")
                L2ADV("ad", "") SERVICE("web", INGRESS_IP("192.168.1.240"), "")
                        ENDPOINTSLICE("{nodeName: n1}, {nodeName: n2}") L2STATUS("n1");

static const char base_speakers[] =
        SPEAKER("n1", HEALTHY_REPORT("02:00:00:00:00:01")) SPEAKER("n2", HEALTHY_REPORT("02:00:00:00:00:02"));

static inline void fixture_add_yaml(struct snapshot *s, const char *yaml)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        struct err e = {};
        int r = yaml_parse_all(&tree, yaml, strlen(yaml), &e);

        ck_assert_msg(r == 0, "%s", e.text);
        ck_assert_int_eq(snapshot_add_json(s, tree, nullptr), 0);
}

/* Builds the fixture cluster. Each object in @objects is added, or replaces the object of the same name. */
static inline void fixture_build(struct snapshot *s, const char *objects)
{
        *s = (struct snapshot)SNAPSHOT_INIT;
        memcpy(s->ns, "metallb-system", sizeof("metallb-system"));
        s->now_s = 1800000000;
        fixture_add_yaml(s, base_cluster);
        fixture_add_yaml(s, base_speakers);
        fixture_add_yaml(s, objects);
        snapshot_seal(s);
}
