/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the decoders of Kubernetes objects. The sample objects are in the form that an API server returns.
 * Every decoder must succeed with any JSON type in any field. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/annotation.h"
#include "common/api/endpointslice.h"
#include "common/api/l2adv.h"
#include "common/api/misc.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "common/base/buf.h"
#include "test/lib/unit.h"

#define META(more) "\"metadata\":{\"name\":\"x\"" more "}"

static const char service_json[] =
        "{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{\"name\":\"web\",\"namespace\":\"shop\",\"uid\":"
        "\"f3b1c8f2-6b1d-4c3a-9a77-0242ac120002\",\"resourceVersion\":\"4711\",\"generation\":3,\"creationTimestamp\":"
        "\"2026-11-22T01:02:03Z\",\"labels\":{\"tier\":\"front\",\"app\":\"web\"},\"annotations\":{\"metallb.io/"
        "address-pool\":\"gold\",\"metallb.universe.tf/allow-shared-ip\":\"k\",\"kubectl.kubernetes.io/"
        "last-applied-configuration\":\"{}\",\"metallb.iox/no\":\"1\",\"metallb.io\":\"no\"},\"managedFields\":[{"
        "\"manager\":\"kubectl\"}]},\"spec\":{\"ports\":[{\"name\":\"http\",\"protocol\":\"TCP\",\"port\":80,"
        "\"targetPort\":\"http\",\"nodePort\":30123},{\"name\":\"dns\",\"protocol\":\"UDP\",\"port\":53}],\"selector\":{"
        "\"zone\":\"a\",\"app\":\"web\"},\"clusterIP\":\"fd00::7\",\"clusterIPs\":[\"fd00::7\",\"10.96.0.7\"],"
        "\"type\":\"LoadBalancer\",\"externalTrafficPolicy\":\"Local\",\"ipFamilies\":[\"IPv6\",\"IPv4\"],"
        "\"ipFamilyPolicy\":\"RequireDualStack\",\"loadBalancerClass\":\"example.com/l2\",\"loadBalancerIP\":"
        "\"192.0.2.1\",\"publishNotReadyAddresses\":true},\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":"
        "\"192.0.2.1\",\"ipMode\":\"VIP\",\"ports\":[{\"port\": 80, \"protocol\": \"TCP\"}]},{\"hostname\":"
        "\"web.example.com\"}]},\"conditions\":[{\"type\":\"A\",\"status\":\"True\",\"reason\":\"R\",\"message\":\"M\","
        "\"observedGeneration\":2,\"lastTransitionTime\":\"1970-01-01T00:00:05Z\"},{\"type\":\"B\",\"status\":"
        "\"Unknown\"},{\"status\":\"True\"}]}}";

static const char endpointslice_json[] =
        "{\"metadata\":{\"name\":\"web-x7\",\"namespace\":\"shop\",\"uid\":\"u\",\"resourceVersion\":\"9\",\"labels\":{"
        "\"kubernetes.io/service-name\":\"web\",\"other\":\"x\"}},\"addressType\":\"IPv4\",\"endpoints\":["
        "{\"addresses\":[\"10.0.0.1\"],\"conditions\":{\"ready\":true,\"serving\":true},\"nodeName\":\"n2\"},"
        "{\"addresses\":[\"10.0.0.2\"],\"conditions\":{\"ready\":false,\"serving\":true,\"terminating\":true},\"nodeName\":\"n1\"},"
        "{\"addresses\":[\"10.0.0.3\"],\"conditions\":{\"ready\":false,\"serving\":false},\"nodeName\":\"n2\"},"
        "{\"addresses\":[\"10.0.0.4\"],\"conditions\":{\"ready\":null,\"serving\":false},\"nodeName\":\"n2\"},"
        "{\"addresses\":[\"10.0.0.5\"],\"conditions\":{\"ready\":false},\"nodeName\":\"n3\"},"
        "{\"addresses\":[\"10.0.0.6\"]},"
        "{\"addresses\":[\"10.0.0.7\"],\"conditions\":{\"ready\":false,\"serving\":null,\"terminating\":null},"
        "\"nodeName\":null}],\"ports\":[{\"port\":80}]}";

static const char node_json[] =
        "{\"metadata\":{\"name\":\"n1\",\"labels\":{\"node.kubernetes.io/exclude-from-external-load-balancers\":\"false\","
        "\"rack\":\"r1\"}},\"spec\":{\"podCIDR\":\"10.1.0.0/24\"},\"status\":{\"conditions\":[{\"type\":\"Ready\","
        "\"status\":\"True\"},{\"type\":\"NetworkUnavailable\",\"status\":\"True\"},{\"type\":\"DiskPressure\","
        "\"status\":\"Unknown\"}],\"addresses\":[{\"type\":\"Hostname\",\"address\":\"1.2.3.4\"},{\"type\":"
        "\"InternalIP\",\"address\":\"192.0.2.9\"},{\"type\":\"InternalIP\",\"address\":\"nonsense\"},{\"type\":"
        "\"ExternalIP\",\"address\":\"2001:db8::9\"}],\"images\":[{\"names\":[\"a\"]}]}}";

static const char pod_json[] =
        "{\"metadata\":{\"name\":\"p\",\"namespace\":\"s\"},\"spec\":{\"nodeName\":\"n1\"},\"status\":{\"phase\":"
        "\"Running\",\"podIP\":\"10.0.0.9\",\"podIPs\":[{\"ip\":\"10.0.0.1\"},{\"ip\":\"bad\"},{\"ip\":\"fd00::1\"}],"
        "\"conditions\":[{\"type\":\"Initialized\",\"status\":\"True\"},{\"type\":\"Ready\",\"status\":\"True\"}]}}";

static const char l2status_json[] =
        "{\"metadata\":{\"name\":\"l2-abc\",\"namespace\":\"metallb-system\"},\"spec\":{},\"status\":{\"node\":\"n1\","
        "\"serviceName\":\"web\",\"serviceNamespace\":\"shop\",\"interfaces\":[{\"name\":\"eth0\"},{},{\"name\":"
        "\"eth1\"}]}}";

static const char pool_json[] =
        "{\"metadata\":{\"name\":\"gold\",\"namespace\":\"metallb-system\",\"generation\":2,\"annotations\":{\"metallb.io/"
        "reserved-addresses\":\"192.0.2.1, 192.0.2.8-192.0.2.9 ,, 192.0.2.16/30 \"}},\"spec\":{\"addresses\":["
        "\"192.0.2.0/24\",\"fd00::1-fd00::ff\"],\"autoAssign\":false,\"avoidBuggyIPs\":true,\"serviceAllocation\":{"
        "\"priority\":50,\"namespaces\":[\"shop\",\"bank\"],\"namespaceSelectors\":[{\"matchLabels\":{\"team\":\"a\"}}],"
        "\"serviceSelectors\":[{\"matchExpressions\":[{\"key\":\"app\",\"operator\":\"In\",\"values\":[\"b\",\"a\"]}]}]}},"
        "\"status\":{\"assignedIPv4\":1,\"assignedIPv6\":2,\"availableIPv4\":3,\"availableIPv6\":9223372036854775807,"
        "\"withheldIPv4\":4,\"withheldIPv6\":5,\"conditions\":[{\"type\":\"Valid\",\"status\":\"True\"}]}}";

static const char l2adv_json[] =
        "{\"metadata\":{\"name\":\"adv\",\"namespace\":\"metallb-system\"},\"spec\":{\"ipAddressPools\":[\"gold\","
        "\"silver\"],\"ipAddressPoolSelectors\":[{\"matchLabels\":{\"a\":\"b\"}}],\"nodeSelectors\":[{\"matchLabels\":{"
        "\"rack\":\"r1\"}},{\"matchLabels\":{\"rack\":\"r2\"}}],\"serviceSelectors\":[{}],\"interfaces\":[\"eth1\","
        "\"eth0\",\"eth1\"],\"preferredNodeSelectors\":[{\"weight\":5,\"preference\":{\"matchLabels\":{\"rack\":\"r1\"}}},{"
        "\"weight\":7,\"preference\":{}}]},\"status\":{\"conditions\":[{\"type\":\"Valid\",\"status\":\"False\"}]}}";

static const struct {
        const char *name;
        object_decode_fn decode;
        const char *json;
} kinds[] = {
        { "Service", service_decode, service_json },
        { "Service, brief", service_decode_brief, service_json },
        { "Service, announced", service_decode_announced, service_json },
        { "EndpointSlice", endpointslice_decode, endpointslice_json },
        { "Node", node_decode, node_json },
        { "Pod", pod_decode, pod_json },
        { "ServiceL2Status", l2status_decode, l2status_json },
        { "ServiceL2Status, brief", l2status_decode_brief, l2status_json },
        { "IPAddressPool", pool_decode, pool_json },
        { "L2Advertisement", l2adv_decode, l2adv_json },
        { "L2Advertisement, broken", l2adv_decode,
                "{\"metadata\":{\"name\":\"x\"},\"spec\":{\"nodeSelectors\":[5,{}]}}" },
        { "metadata", metadata_decode, service_json },
};

static cJSON *parse_json(const char *text)
{
        cJSON *tree = nullptr;

        ck_assert_msg(json_parse(&tree, text, strlen(text)) == 0, "bad test data: %s", text);
        return tree;
}

/* Decodes @text and frees the JSON tree before returning, so that ASan detects any pointer from the object
 * into the tree. */
static struct object *decode_json(object_decode_fn decode, const char *text)
{
        cJSON *tree = parse_json(text);
        struct object *o = nullptr;
        int r = decode(&o, tree);

        cJSON_Delete(tree);
        ck_assert_msg(r == 0, "%s: got %d", text, r);
        return o;
}

TEST(decodes_metadata)
{
        CLEANUP(object_freep) struct object *o = decode_json(metadata_decode, service_json);

        ck_assert_str_eq(o->ns, "shop");
        ck_assert_str_eq(o->name, "web");
        ck_assert_str_eq(o->uid, "f3b1c8f2-6b1d-4c3a-9a77-0242ac120002");
        ck_assert_str_eq(o->resource_version, "4711");
        ck_assert_int_eq(o->generation, 3);
        ck_assert_int_eq(o->created_s, 1795309323);
        ck_assert(!o->deleting);
        ck_assert_uint_eq(o->labels.n, 2);
        ck_assert_str_eq(kv_get(&o->labels, "app"), "web");
        ck_assert_uint_eq(o->annotations.n, 2); /* Only MetalLB's annotations are kept. */
        ck_assert_str_eq(kv_get(&o->annotations, "metallb.io/address-pool"), "gold");
        ck_assert_str_eq(kv_get(&o->annotations, "metallb.universe.tf/allow-shared-ip"), "k");
}

TEST(metadata_defaults)
{
        CLEANUP(object_freep)
        struct object
                *o = decode_json(metadata_decode, "{" META("") "}"),
                *deleting = decode_json(metadata_decode,
                        "{" META(",\"deletionTimestamp\":\"2026-11-22T01:02:03Z\",\"generation\":4294967296,"
                                 "\"creationTimestamp\":\"yesterday\"") "}");

        ck_assert_str_eq(o->ns, "");
        ck_assert_str_eq(o->uid, "");
        ck_assert_str_eq(o->resource_version, "");
        ck_assert_int_eq(o->generation, 0);
        ck_assert_int_eq(o->created_s, 0);
        ck_assert_uint_eq(o->labels.n, 0);
        ck_assert(deleting->deleting);
        ck_assert_int_eq(deleting->created_s, 0);
        ck_assert_int_eq(deleting->generation, 0); /* An out-of-range generation is read as 0. */
        ck_assert_ptr_null(object_free(nullptr));
}

static const char *const nameless[] = {
        "{}",
        "[]",
        "null",
        "5",
        "\"x\"",
        "{\"metadata\":null}",
        "{\"metadata\":[]}",
        "{\"metadata\":{}}",
        "{\"metadata\":{\"name\":\"\"}}",
        "{\"metadata\":{\"name\":null}}",
        "{\"metadata\":{\"name\":5}}",
};

TEST(object_without_name_is_malformed, .rows = ARRAY_LEN(nameless))
{
        CLEANUP(json_deletep) cJSON *json = parse_json(nameless[_i]);
        struct object *o = nullptr;

        for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
                ck_assert_msg(kinds[i].decode(&o, json) == ERR_MALFORMED, "%s", kinds[i].name);
        ck_assert_ptr_null(o);
}

TEST(decodes_service)
{
        CLEANUP(object_freep) struct object *o = decode_json(service_decode, service_json);
        const struct service *s = service_of(o);
        const struct condition *c = condition_get(&s->conditions, "A");

        ck_assert(s->is_load_balancer && s->local_policy && s->publish_not_ready && s->ipv6_first);
        ck_assert_str_eq(s->lb_class, "example.com/l2");
        ck_assert_str_eq(s->lb_ip, "192.0.2.1");
        ck_assert_uint_eq(s->cluster_ips.n, 2);
        ck_assert_str_eq(s->cluster_ips.v[0], "fd00::7");
        ck_assert_int_eq(s->ip_policy, SERVICE_REQUIRE_DUAL_STACK);
        ck_assert_uint_eq(s->selector.n, 2);
        ck_assert_str_eq(s->selector.v[0].key, "app");
        ck_assert_uint_eq(s->n_ports, 2);
        ck_assert_str_eq(s->ports[0].protocol, "TCP");
        ck_assert_uint_eq(s->ports[0].port, 80);
        ck_assert_str_eq(s->ports[1].protocol, "UDP");
        ck_assert_uint_eq(s->ports[1].port, 53);
        ck_assert_uint_eq(s->n_ingress, 2);
        ck_assert_str_eq(s->ingress[0].ip, "192.0.2.1");
        ck_assert_str_eq(s->ingress[0].hostname, "");
        ck_assert_str_eq(s->ingress[0].ip_mode, "VIP");
        ck_assert_str_eq(s->ingress[0].ports, "[{\"port\":80,\"protocol\":\"TCP\"}]");
        ck_assert_str_eq(s->ingress[1].ip, "");
        ck_assert_str_eq(s->ingress[1].hostname, "web.example.com");
        ck_assert_ptr_null(s->ingress[1].ports);
        ck_assert_uint_eq(s->conditions.n, 2);
        ck_assert_str_eq(c->status, "True");
        ck_assert_str_eq(c->reason, "R");
        ck_assert_str_eq(c->message, "M");
        ck_assert_int_eq(c->observed_generation, 2);
        ck_assert_int_eq(c->last_transition_s, 5);
        ck_assert_str_eq(condition_get(&s->conditions, "B")->message, "");
        ck_assert_ptr_null(condition_get(&s->conditions, "C"));
}

TEST(service_defaults)
{
        CLEANUP(object_freep) struct object *o = decode_json(service_decode, "{" META("") "}");
        const struct service *s = service_of(o);

        ck_assert(!s->is_load_balancer && !s->local_policy && !s->publish_not_ready && !s->ipv6_first);
        ck_assert_ptr_null(s->lb_class);
        ck_assert_str_eq(s->lb_ip, "");
        ck_assert_uint_eq(s->cluster_ips.n, 0);
        ck_assert_int_eq(s->ip_policy, SERVICE_SINGLE_STACK);
        ck_assert_uint_eq(s->n_ports + s->n_ingress + s->conditions.n + s->selector.n, 0);
}

static const struct {
        const char *text;
        enum service_ip_policy want;
} policies[] = {
        { "\"SingleStack\"", SERVICE_SINGLE_STACK },
        { "\"PreferDualStack\"", SERVICE_PREFER_DUAL_STACK },
        { "\"RequireDualStack\"", SERVICE_REQUIRE_DUAL_STACK },
        { "\"dualstack\"", SERVICE_SINGLE_STACK },
        { "null", SERVICE_SINGLE_STACK },
        { "5", SERVICE_SINGLE_STACK },
};

TEST(decodes_ip_family_policy, .rows = ARRAY_LEN(policies))
{
        CLEANUP(object_freep) struct object *o = nullptr;
        char text[128];

        (void)snprintf(
                text, sizeof(text), "{" META("") ",\"spec\":{\"ipFamilyPolicy\":%s}}", policies[_i].text);
        o = decode_json(service_decode, text);
        ck_assert_int_eq(service_of(o)->ip_policy, policies[_i].want);
}

TEST(service_brief_has_no_conditions)
{
        CLEANUP(object_freep) struct object *o = decode_json(service_decode_brief, service_json);
        const struct service *s = service_of(o);

        ck_assert_uint_eq(s->conditions.n, 0);
        ck_assert_uint_eq(s->n_ingress, 2);
        ck_assert_uint_eq(s->n_ports, 2);
}

TEST(service_announced_keeps_the_lowest_tcp_port)
{
        CLEANUP(object_freep)
        struct object *o = decode_json(service_decode_announced,
                "{" META(
                        "") ",\"spec\":{\"ports\":[{\"port\":443,\"protocol\":\"TCP\"},{\"port\":53,\"protocol\":\"UDP\"},"
                            "{\"port\":80},{\"port\":8080},{\"port\":65537},{\"port\":0},7]}}");

        ck_assert_uint_eq(service_of(o)->tcp_port, 80);
        ck_assert_ptr_null(service_of(o)->ports);
}

TEST(service_announced_keeps_only_needed_fields)
{
        CLEANUP(object_freep) struct object *o = decode_json(service_decode_announced, service_json);
        CLEANUP(object_freep) struct object *none = decode_json(service_decode_announced, "{" META("") "}");
        const struct service *s = service_of(o);

        ck_assert(s->is_load_balancer && s->local_policy);
        ck_assert_str_eq(s->lb_class, "example.com/l2");
        ck_assert_uint_eq(s->n_ingress, 2);
        ck_assert_str_eq(s->ingress[0].ip, "192.0.2.1");
        ck_assert_str_eq(s->ingress[1].ip, "");
        ck_assert_str_eq(s->ingress[1].hostname, "");
        ck_assert_uint_eq(s->n_ports + s->conditions.n + s->selector.n + s->cluster_ips.n, 0);
        ck_assert_uint_eq(service_of(none)->n_ingress, 0);
        ck_assert(!service_of(none)->is_load_balancer && !service_of(none)->lb_class);
}

static const struct {
        const char *spec;
        const char *ips; /* Expected addresses, separated by spaces. */
} cluster_ips[] = {
        { "\"clusterIP\":\"10.0.0.1\"", "10.0.0.1" },
        { "\"clusterIP\":\"None\"", "None" },
        { "\"clusterIP\":\"None\",\"clusterIPs\":[\"None\"]", "None" },
        { "\"clusterIP\":\"10.0.0.1\",\"clusterIPs\":[\"10.0.0.2\"]", "10.0.0.2" },
        { "\"clusterIP\":\"10.0.0.1\",\"clusterIPs\":[]", "10.0.0.1" },
        { "\"clusterIP\":\"10.0.0.1\",\"clusterIPs\":null", "10.0.0.1" },
        { "\"clusterIP\":\"\",\"clusterIPs\":[]", "" },
        { "\"clusterIPs\":[\"a\",5,\"b\",\"c\"]", "a b c" },
};

TEST(decodes_cluster_ips, .rows = ARRAY_LEN(cluster_ips))
{
        CLEANUP(object_freep) struct object *o = nullptr;
        char text[256], joined[256] = "";
        const struct service *s;

        (void)snprintf(text, sizeof(text), "{" META("") ",\"spec\":{%s}}", cluster_ips[_i].spec);
        o = decode_json(service_decode, text);
        s = service_of(o);
        for (size_t i = 0; i < s->cluster_ips.n; i++)
                (void)snprintf(joined + strlen(joined), sizeof(joined) - strlen(joined), "%s%s",
                        i > 0 ? " " : "", s->cluster_ips.v[i]);
        ck_assert_str_eq(joined, cluster_ips[_i].ips);
}

static const struct {
        const char *port;
        const char *protocol;
        unsigned number;
} ports[] = {
        { "{\"port\":1}", "TCP", 1 },
        { "{\"port\":65535,\"protocol\":\"SCTP\"}", "SCTP", 65535 },
        { "{\"port\":65536}", "TCP", 0 },
        { "{\"port\":0}", "TCP", 0 },
        { "{\"port\":-1}", "TCP", 0 },
        { "{\"port\":1.5}", "TCP", 0 },
        { "{\"port\":1e300}", "TCP", 0 },
        { "{\"port\":\"80\"}", "TCP", 0 },
        { "{\"protocol\":\"QUIC\"}", "QUIC", 0 },
        { "{\"protocol\":5,\"port\":80}", "TCP", 80 },
        { "null", "TCP", 0 },
        { "5", "TCP", 0 },
};

TEST(decodes_service_ports, .rows = ARRAY_LEN(ports))
{
        CLEANUP(object_freep) struct object *o = nullptr;
        char text[256];

        (void)snprintf(text, sizeof(text), "{" META("") ",\"spec\":{\"ports\":[%s]}}", ports[_i].port);
        o = decode_json(service_decode, text);
        ck_assert_uint_eq(service_of(o)->n_ports, 1);
        ck_assert_str_eq(service_of(o)->ports[0].protocol, ports[_i].protocol);
        ck_assert_uint_eq(service_of(o)->ports[0].port, ports[_i].number);
}

static const struct {
        const char *class, *flag;
        bool want;
} classes[] = {
        { nullptr, "", true },
        { nullptr, "foo", false },
        { "foo", "", false },
        { "foo", "bar", false },
        { "foo", "foo", true },
        { "foo", "Foo", false },
        { "", "", false },
};

TEST(matches_load_balancer_class, .rows = ARRAY_LEN(classes))
{
        struct service s = { .lb_class = classes[_i].class };

        ck_assert_int_eq(service_class_matches(&s, classes[_i].flag), classes[_i].want);
}

static const struct {
        const char *annotations;
        const char *want;
} annotations[] = {
        { "", nullptr },
        { "\"metallb.io/address-pool\":\"new\"", "new" },
        { "\"metallb.universe.tf/address-pool\":\"old\"", "old" },
        { "\"metallb.universe.tf/address-pool\":\"old\",\"metallb.io/address-pool\":\"new\"", "new" },
        { "\"metallb.universe.tf/address-pool\":\"old\",\"metallb.io/address-pool\":\"\"", "" },
        { "\"metallb.universe.tf/address-pool\":\"old\",\"metallb.io/address-pool\":null", "old" },
        { "\"metallb.io/address-pools\":\"x\"", nullptr },
        { "\"metallb.io/\":\"x\"", nullptr },
};

TEST(annotation_precedence, .rows = ARRAY_LEN(annotations))
{
        CLEANUP(object_freep) struct object *o = nullptr;
        char text[256];
        const char *got;

        (void)snprintf(
                text, sizeof(text), "{" META(",\"annotations\":{%s}") "}", annotations[_i].annotations);
        o = decode_json(service_decode, text);
        got = annotation_get(o, "address-pool");
        if (annotations[_i].want)
                ck_assert_str_eq(got, annotations[_i].want);
        else
                ck_assert_ptr_null(got);
}

TEST(decodes_endpointslice)
{
        CLEANUP(object_freep) struct object *o = decode_json(endpointslice_decode, endpointslice_json);
        static const struct endpointslice_node want[] = { { "", 1, 1, 1 }, { "n1", 1, 0, 0 },
                { "n2", 2, 2, 1 }, { "n3", 0, 0, 1 } };
        const struct endpointslice *s = endpointslice_of(o);

        ck_assert_str_eq(s->service, "web");
        ck_assert_str_eq(o->ns, "shop");
        ck_assert_str_eq(o->resource_version, "9");
        ck_assert_str_eq(o->uid, "");
        ck_assert_uint_eq(o->labels.n, 0);
        ck_assert_uint_eq(s->n_nodes, ARRAY_LEN(want));
        for (size_t i = 0; i < ARRAY_LEN(want); i++) {
                ck_assert_str_eq(s->nodes[i].node, want[i].node);
                ck_assert_uint_eq(s->nodes[i].usable, want[i].usable);
                ck_assert_uint_eq(s->nodes[i].ready, want[i].ready);
                ck_assert_uint_eq(s->nodes[i].not_usable, want[i].not_usable);
        }
}

static const struct {
        const char *conditions;
        bool usable;
} usability[] = {
        { "{}", true },
        { "null", true },
        { "5", true },
        { "{\"ready\":true}", true },
        { "{\"ready\":true,\"serving\":false}", true },
        { "{\"ready\":null,\"serving\":false}", true },
        { "{\"serving\":false}", true },
        { "{\"ready\":false}", false },
        { "{\"ready\":false,\"serving\":null}", false },
        { "{\"ready\":false,\"serving\":false}", false },
        { "{\"ready\":false,\"serving\":true}", false },
        { "{\"ready\":false,\"serving\":true,\"terminating\":false}", false },
        { "{\"ready\":false,\"terminating\":true}", true },
        { "{\"ready\":false,\"serving\":false,\"terminating\":true}", false },
        { "{\"ready\":false,\"serving\":true,\"terminating\":true}", true },
        { "{\"ready\":\"false\"}", true }, /* A value of the wrong type is treated as absent. */
};

TEST(endpoint_usability, .rows = ARRAY_LEN(usability))
{
        CLEANUP(object_freep) struct object *o = nullptr;
        char text[256];

        (void)snprintf(text, sizeof(text), "{" META("") ",\"endpoints\":[5,{\"conditions\":%s}]}",
                usability[_i].conditions);
        o = decode_json(endpointslice_decode, text);
        ck_assert_uint_eq(endpointslice_of(o)->n_nodes, 1);
        ck_assert_uint_eq(endpointslice_of(o)->nodes[0].usable, usability[_i].usable);
        ck_assert_uint_eq(endpointslice_of(o)->nodes[0].not_usable, !usability[_i].usable);
}

TEST(decodes_node)
{
        CLEANUP(object_freep)
        struct object *o = decode_json(node_decode, node_json),
                      *bare = decode_json(node_decode, "{" META("") "}");
        const struct node *n = node_of(o);
        char text[IP_TEXT_MAX];

        ck_assert(n->ready && n->network_unavailable && n->excluded);
        ck_assert_uint_eq(n->n_addresses, 2);
        ck_assert_str_eq(ip_format(&n->addresses[0], text), "192.0.2.9");
        ck_assert_str_eq(ip_format(&n->addresses[1], text), "2001:db8::9");
        ck_assert_str_eq(kv_get(&o->labels, "rack"), "r1");
        n = node_of(bare);
        ck_assert(!n->ready && !n->network_unavailable && !n->excluded);
        ck_assert_uint_eq(n->n_addresses, 0);
}

TEST(decodes_pod)
{
        CLEANUP(object_freep)
        struct object
                *o = decode_json(pod_decode, pod_json),
                *old = decode_json(pod_decode,
                        "{" META("") ",\"status\":{\"podIP\":\"10.0.0.9\",\"podIPs\":[{\"ip\":\"?\"}]}}"),
                *none = decode_json(
                        pod_decode, "{" META("") ",\"status\":{\"podIPs\":[],\"phase\":\"Pending\"}}");
        char text[IP_TEXT_MAX];

        ck_assert_str_eq(pod_of(o)->node, "n1");
        ck_assert_str_eq(pod_of(o)->phase, "Running");
        ck_assert(pod_of(o)->ready);
        ck_assert_uint_eq(pod_of(o)->n_ips, 2);
        ck_assert_str_eq(ip_format(&pod_of(o)->ips[1], text), "fd00::1");
        ck_assert_uint_eq(pod_of(old)->n_ips, 1);
        ck_assert_str_eq(ip_format(&pod_of(old)->ips[0], text), "10.0.0.9");
        ck_assert_uint_eq(pod_of(none)->n_ips, 0);
        ck_assert(!pod_of(none)->ready);
        ck_assert_str_eq(pod_of(none)->node, "");
}

static const struct {
        const char *data;
        bool is_legacy_config;
} config_maps[] = {
        { ",\"data\":{\"config\":\"address-pools:\\n- name: a\\n\"}", true },
        { ",\"data\":{\"config\":\"peers: []\\n\"}", false },
        { ",\"data\":{\"other\":\"address-pools:\"}", false },
        { ",\"data\":{\"config\":7}", false },
        { "", false },
};

TEST(detects_legacy_config_map, .rows = ARRAY_LEN(config_maps))
{
        char text[256];

        (void)snprintf(text, sizeof(text), "{" META("") "%s}", config_maps[_i].data);
        CLEANUP(object_freep) struct object *o = decode_json(config_map_decode, text);

        ck_assert_int_eq(config_map_of(o)->is_legacy_config, config_maps[_i].is_legacy_config);
}

TEST(decodes_l2status)
{
        CLEANUP(object_freep) struct object *o = decode_json(l2status_decode, l2status_json);
        const struct l2status *s = l2status_of(o);

        ck_assert_str_eq(s->node, "n1");
        ck_assert_str_eq(s->service_name, "web");
        ck_assert_str_eq(s->service_ns, "shop");
        ck_assert_uint_eq(s->interfaces.n, 2);
        ck_assert_str_eq(s->interfaces.v[1], "eth1");
}

/* With the CRD of MetalLB 0.14, only the labels identify the Service. */
TEST(l2status_falls_back_to_labels)
{
        CLEANUP(object_freep)
        struct object *o = decode_json(l2status_decode,
                "{\"metadata\":{\"name\":\"l2-abc\",\"labels\":{\"metallb.io/service-name\":\"web\","
                "\"metallb.io/service-namespace\":\"shop\"}},\"status\":{\"node\":\"n1\"}}");

        ck_assert_str_eq(l2status_of(o)->service_name, "web");
        ck_assert_str_eq(l2status_of(o)->service_ns, "shop");
}

/* Status objects store the hash, so another value would make the speakers replace all of them after an upgrade. */
TEST(hash_of_a_service_uid_never_changes)
{
        const struct object service = { .uid = "0b7f3c52-9a41-4d6e-8c1f-5e2a7d90b634" };

        ck_assert_uint_eq(status_hash_uid(&service), 0x876b7011);
}

TEST(decodes_pool)
{
        CLEANUP(object_freep) struct object *o = decode_json(pool_decode, pool_json);
        const struct pool *p = pool_of(o);
        char text[IP_TEXT_MAX];

        ck_assert_ptr_null(p->error);
        ck_assert_uint_eq(p->addresses.n, 2);
        ck_assert_uint_eq(p->n_ranges, 2);
        ck_assert_str_eq(ip_format(&p->ranges[1].last, text), "fd00::ff");
        ck_assert_uint_eq(p->n_reserved, 3);
        ck_assert_uint_eq(ip_range_count(&p->reserved[0]), 1);
        ck_assert_uint_eq(ip_range_count(&p->reserved[1]), 2);
        ck_assert_uint_eq(ip_range_count(&p->reserved[2]), 4);
        ck_assert(!p->auto_assign && p->avoid_buggy_ips && p->has_service_allocation && p->has_status);
        ck_assert_int_eq(p->priority, 50);
        ck_assert(str_list_has(&p->namespaces, "bank") && !str_list_has(&p->namespaces, "ban"));
        ck_assert_uint_eq(p->ns_selectors.n, 1);
        ck_assert_str_eq(selector_text(p->ns_selectors.v[0]), "team=a");
        ck_assert_str_eq(selector_text(p->service_selectors.v[0]), "app in (a,b)");
        ck_assert_int_eq(p->assigned4, 1);
        ck_assert_int_eq(p->assigned6, 2);
        ck_assert_int_eq(p->available4, 3);
        ck_assert_int_eq(p->available6, INT64_MAX);
        ck_assert_int_eq(p->reserved4, 4);
        ck_assert_int_eq(p->reserved6, 5);
        ck_assert_ptr_nonnull(condition_get(&p->conditions, "Valid"));
}

#define POOL(spec)        "{" META("") ",\"spec\":{" spec "}}"
#define ADDRESSES(list)   POOL("\"addresses\":[" list "]")
#define ALLOCATION(alloc) POOL("\"addresses\":[\"10.0.0.0/24\"],\"serviceAllocation\":" alloc)
#define RESERVED(text) \
        "{" META(",\"annotations\":{\"metallb.io/reserved-addresses\":\"" text \
                 "\"}") ",\"spec\":{\"addresses\":[\"10.0.0.0/24\"]}}"

static const struct {
        const char *json;
        const char *error; /* Expected message; nullptr if the pool is valid. */
        size_t n_ranges;
} pools[] = {
        { "{" META("") "}", "pool has no prefixes defined: spec.addresses is empty; add a CIDR or a range",
                0 },
        { ADDRESSES(""), "pool has no prefixes defined: spec.addresses is empty; add a CIDR or a range", 0 },
        { POOL("\"addresses\":null"),
                "pool has no prefixes defined: spec.addresses is empty; add a CIDR or a range", 0 },
        { POOL("\"addresses\":\"10.0.0.0/24\""),
                "pool has no prefixes defined: spec.addresses is empty; add a CIDR or a range", 0 },
        { ADDRESSES("\"10.0.0.0/24\",5"), "each entry of spec.addresses must be a string", 1 },
        { ADDRESSES("\"10.0.0.0/24\",\"10.0.1.0\",\"10.0.2.0/24\""),
                "invalid CIDR \"10.0.1.0\": write a single IP as 10.0.1.0/32", 2 },
        { ADDRESSES("\"10.0.0.9-10.0.0.1\""),
                "invalid IP range \"10.0.0.9-10.0.0.1\": start IP is after the end IP", 0 },
        { ADDRESSES("\"1.2.3.4-fc00::1\""),
                "invalid IP range \"1.2.3.4-fc00::1\": start and end must both be IPv4 or both be IPv6", 0 },
        { ADDRESSES("\"10.0.0.0/24\",\"10.0.0.0/24\""),
                "CIDR \"10.0.0.0/24\" overlaps with already defined CIDR \"10.0.0.0/24\"", 2 },
        { ADDRESSES("\"10.0.0.128/25\",\"10.0.0.0/24\""),
                "CIDR \"10.0.0.0/24\" overlaps with already defined CIDR \"10.0.0.128/25\"", 2 },
        { ADDRESSES("\"10.0.0.0/16\",\"10.0.1.0/24\",\"10.0.9.0-10.0.9.3\""),
                "CIDR \"10.0.1.0/24\" overlaps with already defined CIDR \"10.0.0.0/16\"", 3 },
        /* The first and third entries overlap, although they are not adjacent in the list. */
        { ADDRESSES("\"10.0.0.0/16\",\"10.1.0.0/24\",\"10.0.9.0-10.0.9.3\""),
                "CIDR \"10.0.9.0-10.0.9.3\" overlaps with already defined CIDR \"10.0.0.0/16\"", 3 },
        { ADDRESSES("\"10.0.0.0/24\",\"::ffff:10.0.0.9-10.0.0.10\""),
                "CIDR \"::ffff:10.0.0.9-10.0.0.10\" overlaps with already defined CIDR \"10.0.0.0/24\"", 2 },
        { ADDRESSES("\"10.0.0.0-10.0.0.4\",\"10.0.0.5-10.0.0.9\",\"fd00::/64\",\"fd00:0:0:1::/64\",\"::/8\""),
                nullptr, 5 },
        { ADDRESSES("\"0.0.0.0/0\",\"::/0\""), nullptr, 2 },
        { ALLOCATION("null"), nullptr, 1 },
        { ALLOCATION("{}"), nullptr, 1 },
        { ALLOCATION("5"), "serviceAllocation is not an object", 1 },
        { ALLOCATION("{\"namespaces\":[\"a\",\"b\",\"a\"]}"),
                "duplicate definition in namespaces field: \"a\"", 1 },
        { ALLOCATION("{\"namespaces\":\"a\"}"), "namespaces must be a list of strings", 1 },
        { ALLOCATION("{\"namespaces\":[\"a\",5]}"), "namespaces must be a list of strings", 1 },
        { ALLOCATION("{\"namespaceSelectors\":[{},{}]}"), "duplicate definition of namespaceSelectors \"\"",
                1 },
        { ALLOCATION("{\"serviceSelectors\":{}}"), "serviceSelectors is not a list", 1 },
        { ALLOCATION("{\"serviceSelectors\":[{\"matchExpressions\":[{\"key\":\"a\",\"operator\":\"Is\"}]}]}"),
                "serviceSelectors[0]: matchExpressions[0]: unknown operator \"Is\"; use In, NotIn, Exists or DoesNotExist",
                1 },
        { RESERVED(""), nullptr, 1 },
        { RESERVED(" , "), nullptr, 1 },
        { RESERVED("10.0.0.1"), nullptr, 1 },
        { RESERVED("192.0.2.1,fd00::1"), nullptr, 1 },
        /* Newline-separated, as from a YAML block scalar. */
        { RESERVED("10.0.0.1\\n10.0.0.2 - 10.0.0.3,\\r\\n10.0.0.4\\n"), nullptr, 1 },
        { RESERVED("10.0.0.1 10.0.0.2"),
                "annotation reserved-addresses: invalid CIDR \"10.0.0.1 10.0.0.2\": write a CIDR (192.0.2.0/28) or a range (192.0.2.1-192.0.2.9)",
                1 },
        { RESERVED("10.0.0.1,10.0.0.x/3,10.0.0.y"),
                "annotation reserved-addresses: invalid CIDR \"10.0.0.x/3\": the part before the slash is not an IP address",
                1 },
};

TEST(reports_invalid_pools, .rows = ARRAY_LEN(pools))
{
        CLEANUP(object_freep) struct object *o = decode_json(pool_decode, pools[_i].json);
        const struct pool *p = pool_of(o);

        if (pools[_i].error) {
                ck_assert_ptr_nonnull(p->error);
                ck_assert_str_eq(p->error, pools[_i].error);
        } else {
                ck_assert_msg(!p->error, "%s", p->error);
        }
        ck_assert_uint_eq(p->n_ranges, pools[_i].n_ranges);
        ck_assert(p->auto_assign && !p->avoid_buggy_ips && !p->has_status);
}

static const struct {
        const char *priority;
        int64_t want;
} priorities[] = {
        { "1", 1 },
        { "0", 0 },
        { "-5", 0 },
        { "-1e300", 0 },
        { "1e300", INT64_MAX },
        { "9007199254740991", 9007199254740991 },
        { "9007199254740993", INT64_MAX },
        { "1.5", 0 },
        { "\"1\"", 0 },
        { "null", 0 },
};

TEST(clamps_pool_priority, .rows = ARRAY_LEN(priorities))
{
        CLEANUP(object_freep) struct object *o = nullptr;
        char text[256];

        (void)snprintf(text, sizeof(text), ALLOCATION("{\"priority\":%s}"), priorities[_i].priority);
        o = decode_json(pool_decode, text);
        ck_assert(pool_of(o)->has_service_allocation);
        ck_assert_int_eq(pool_of(o)->priority, priorities[_i].want);
        ck_assert_ptr_null(pool_of(o)->error);
}

TEST(pool_status_needs_all_counters)
{
        CLEANUP(object_freep)
        struct object *o = decode_json(pool_decode,
                "{" META("") ",\"status\":{\"assignedIPv4\":1,\"assignedIPv6\":0,"
                             "\"availableIPv4\":2,\"availableIPv6\":\"0\"}}");

        ck_assert(!pool_of(o)->has_status);
        ck_assert_int_eq(pool_of(o)->available4, 2);
}

TEST(decodes_l2adv)
{
        CLEANUP(object_freep) struct object *o = decode_json(l2adv_decode, l2adv_json);
        const struct l2adv *l = l2adv_of(o);

        ck_assert_ptr_null(l->error);
        ck_assert_uint_eq(l->pools.n, 2);
        ck_assert_str_eq(l->pools.v[1], "silver");
        ck_assert_uint_eq(l->pool_selectors.n, 1);
        ck_assert_uint_eq(l->node_selectors.n, 2);
        ck_assert_uint_eq(l->service_selectors.n, 1);
        ck_assert_uint_eq(l->interfaces.n, 2);
        ck_assert_str_eq(l->interfaces.v[0], "eth0");
        ck_assert_str_eq(l->interfaces.v[1], "eth1");
        ck_assert_uint_eq(l->n_preferences, 2);
        ck_assert_int_eq(l->preferences[0].weight, 5);
        ck_assert_str_eq(selector_text(l->preferences[0].nodes), "rack=r1");
        ck_assert_int_eq(l->preferences[1].weight, 7);
        ck_assert_str_eq(selector_text(l->preferences[1].nodes), "");
        ck_assert_uint_eq(l->conditions.n, 1);
}

/* ---- Properties of all decoders ---- */

static const char *const replacement_values[] = { "null", "true", "false", "0", "-1", "1e300", "1e999",
        "\"\"", "\"x\"", "[]", "{}", "[null,5,\"x\",[],{}]",
        "{\"type\":5,\"ip\":5,\"key\":[],\"name\":{},\"values\":[5]}" };

/* Replaces each descendant of @parent with each of replacement_values, one at a time, and decodes @root every
 * time. */
static void decode_with_each_field_replaced(object_decode_fn decode, const cJSON *root, cJSON *parent)
{
        for (int at = 0; at < cJSON_GetArraySize(parent); at++) {
                cJSON *item = cJSON_GetArrayItem(parent, at);

                for (size_t i = 0; i < ARRAY_LEN(replacement_values); i++) {
                        cJSON *replacement = parse_json(replacement_values[i]), saved = *item;
                        struct object *o = nullptr;
                        int r;

                        /* Overwrite the item's value in place, keeping its key and position. */
                        item->type = replacement->type;
                        item->valuedouble = replacement->valuedouble;
                        item->valueint = replacement->valueint;
                        item->valuestring = replacement->valuestring;
                        item->child = replacement->child;
                        r = decode(&o, root);
                        *item = saved;
                        cJSON_Delete(replacement);
                        ck_assert_msg(r == 0 || r == ERR_MALFORMED, "got %d", r);
                        if (r == ERR_MALFORMED)
                                ck_assert_msg(strcmp(item->string, "metadata") == 0 ||
                                                strcmp(item->string, "name") == 0,
                                        "%s decides whether the object decodes", item->string);
                        (void)object_free(o);
                }
                decode_with_each_field_replaced(decode, root, item);
        }
}

TEST(decodes_any_type_in_any_field, .rows = ARRAY_LEN(kinds), .timeout_s = 60)
{
        CLEANUP(json_deletep) cJSON *json = parse_json(kinds[_i].json);

        decode_with_each_field_replaced(kinds[_i].decode, json, json);
}

TEST(arena_fits_exactly, .rows = ARRAY_LEN(kinds), .timeout_s = 60)
{
        CLEANUP(object_freep) struct object *o = decode_json(kinds[_i].decode, kinds[_i].json);
        struct arena *empty = arena_new(0);

        ck_assert_uint_eq(arena_size(o->arena), arena_used(o->arena) + arena_size(empty));
        (void)arena_free(empty);
}

/* Lists as large as the API server can store. Decoding must not take quadratic time, and memory must stay
 * proportional to the number of elements. */
static const struct {
        object_decode_fn decode;
        const char *head, *before, *after, *tail; /* Each element consists of before, a number and after. */
} huge[] = {
        { endpointslice_decode, "{" META("") ",\"endpoints\":[", "{\"nodeName\":\"n", "\"}", "]}" },
        { pool_decode, "{" META("") ",\"spec\":{\"addresses\":[", "\"fd00::", "/128\"", "]}}" },
        { pool_decode, "{" META("") ",\"spec\":{\"serviceAllocation\":{\"namespaces\":[", "\"n", "\"",
                "]}}}" },
        { service_decode, "{" META("") ",\"spec\":{\"ports\":[", "{\"port\":", "}", "]}}" },
        { metadata_decode, "{\"metadata\":{\"name\":\"x\",\"labels\":{", "\"l", "\":\"\"", "}}}" },
        { l2adv_decode, "{" META("") ",\"spec\":{\"nodeSelectors\":[", "{\"matchLabels\":{\"a\":\"", "\"}}",
                "]}}" },
};

/* Builds an object with @n list elements. The numbers have four digits, so they are also valid IPv6 address
 * groups. */
static void build_huge(struct buf *text, int kind, unsigned n)
{
        buf_adds(text, huge[kind].head);
        for (unsigned i = 0; i < n; i++)
                buf_addf(text, "%s%s%u%s", i > 0 ? "," : "", huge[kind].before, 1000 + i, huge[kind].after);
        buf_adds(text, huge[kind].tail);
}

TEST(huge_lists_use_linear_memory, .rows = ARRAY_LEN(huge), .timeout_s = 60)
{
        CLEANUP(object_freep) struct object *o = nullptr;
        CLEANUP(buf_fini) struct buf text = {};
        const unsigned n = 8999;

        build_huge(&text, _i, n);
        o = decode_json(huge[_i].decode, buf_str(&text));
        ck_assert_uint_gt(arena_size(o->arena), n * 4);
        ck_assert_uint_lt(arena_size(o->arena), n * 600);
}

UNIT_MAIN();
