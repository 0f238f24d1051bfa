/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes an EndpointSlice by sorting its endpoints by node and counting them. */
#include "common/api/endpointslice.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/service.h"
#include "common/base/alloc.h"
#include "common/base/fnv.h"

struct endpointslice_endpoint { /* One endpoint. The node name is borrowed from the JSON tree. */
        const char *node;
        bool usable, ready;
};

static bool is_ready(const cJSON *endpoint) /* An absent condition counts as ready. */
{
        return !cJSON_IsFalse(json_at(endpoint, "conditions.ready"));
}

/* An endpoint is usable if kube-proxy may send it traffic: it is ready, or it still serves while it terminates. An absent
 * `serving` counts as true. See EndpointConditions in the Kubernetes API. */
static bool is_usable(const cJSON *endpoint)
{
        const bool is_draining = cJSON_IsTrue(json_at(endpoint, "conditions.terminating")) &&
                !cJSON_IsFalse(json_at(endpoint, "conditions.serving"));

        return is_ready(endpoint) || is_draining;
}

static int compare_by_node(const void *a, const void *b)
{
        const struct endpointslice_endpoint *x = a, *y = b;

        return strcmp(x->node, y->node);
}

static bool is_first_of_node(const struct endpointslice_endpoint *p, size_t i)
{
        return i == 0 || strcmp(p[i - 1].node, p[i].node) != 0;
}

static const struct endpointslice_api_servers *decode_api_servers(
        struct object *o, const cJSON *json, const cJSON *endpoints)
{
        const cJSON *ports = nullptr, *item;
        struct endpointslice_api_servers *s;
        struct ip *ips;
        int64_t port = 0;

        if (strcmp(json_str_at(json, "metadata.name", ""), "kubernetes") != 0 ||
                strcmp(json_str_at(json, "metadata.namespace", ""), "default") != 0 ||
                json_arr(json, "ports", &ports) < 0 || json_int(ports->child, "port", &port) < 0 ||
                port < 1 || port > UINT16_MAX)
                return nullptr;
        s = arena_calloc(o->arena, 1, sizeof(*s));
        ips = arena_calloc(o->arena, (size_t)cJSON_GetArraySize(endpoints), sizeof(*ips));
        *s = (struct endpointslice_api_servers){ .ips = ips, .port = (uint16_t)port };
        cJSON_ArrayForEach (item, endpoints) {
                const cJSON *addresses = nullptr;

                if (json_arr(item, "addresses", &addresses) == 0 && cJSON_IsString(addresses->child) &&
                        is_usable(item))
                        s->n += ip_parse(&s->ips[s->n], addresses->child->valuestring) == 0;
        }
        return s;
}

static uint64_t hash_ports(const cJSON *json)
{
        const cJSON *item;
        uint64_t sum = 0;

        cJSON_ArrayForEach (item, json_at(json, "ports")) {
                int64_t port = json_int_clamped(item, "port", 0);

                sum += fnv_bytes(fnv_text(FNV_BASIS, json_str_at(item, "name", "")), &port, sizeof(port));
        }
        return sum;
}

/* Hashes what decides where a proxy sends packets for the endpoint. Proxies use only the first address. */
static uint16_t hash_endpoint(const cJSON *endpoint, uint64_t ports)
{
        const char *address = cJSON_GetStringValue(cJSON_GetArrayItem(json_at(endpoint, "addresses"), 0));
        uint64_t h = fnv_byte(FNV_BASIS, !is_ready(endpoint));

        h = fnv_text(h, address ? address : "");
        h = fnv_text(h, json_str_at(endpoint, "nodeName", ""));
        h = fnv_text(h, json_str_at(endpoint, "targetRef.uid", ""));
        h = fnv_bytes(h, &ports, sizeof(ports));
        return (uint16_t)(h >> 32);
}

static void fill_digest(struct endpointslice *s, const cJSON *json, const cJSON *endpoints)
{
        const uint64_t ports = hash_ports(json);
        const cJSON *item;

        cJSON_ArrayForEach (item, endpoints) {
                s->has_hints |= cJSON_GetArraySize(json_at(item, "hints")) > 0;
                if (is_usable(item))
                        s->digest = (uint16_t)(s->digest + hash_endpoint(item, ports));
        }
}

static void count_endpoint(struct endpointslice_node *node, const struct endpointslice_endpoint *endpoint)
{
        node->usable += endpoint->usable;
        if (node->ready < UINT16_MAX)
                node->ready += endpoint->ready;
        if (node->not_usable < UINT16_MAX)
                node->not_usable += !endpoint->usable;
}

static void fill_endpointslice(struct object *o, const cJSON *json)
{
        struct endpointslice *s = (struct endpointslice *)o;
        const cJSON *list = nullptr, *item, *labels = json_at(json_at(json, "metadata"), "labels");
        CLEANUP(freep) struct endpointslice_endpoint *endpoints = nullptr;
        size_t n = 0, n_nodes = 0;

        s->service = object_text(o->arena, labels, ENDPOINTSLICE_SERVICE_LABEL);
        s->is_ipv6 = strcmp(json_str_at(json, "addressType", ""), "IPv6") == 0;
        if (json_arr(json, "endpoints", &list) < 0 || cJSON_GetArraySize(list) == 0)
                return;
        s->api_servers = decode_api_servers(o, json, list);
        fill_digest(s, json, list);
        endpoints = xcalloc((size_t)cJSON_GetArraySize(list), sizeof(*endpoints));
        cJSON_ArrayForEach (item, list) {
                if (!cJSON_IsObject(item))
                        continue;
                endpoints[n++] = (struct endpointslice_endpoint){ .node = json_str_at(item, "nodeName", ""),
                        .usable = is_usable(item),
                        .ready = is_ready(item) };
        }
        qsort(endpoints, n, sizeof(*endpoints), compare_by_node);
        for (size_t i = 0; i < n; i++)
                n_nodes += is_first_of_node(endpoints, i);
        s->nodes = arena_calloc(o->arena, n_nodes, sizeof(*s->nodes));
        for (size_t i = 0; i < n; i++) {
                if (is_first_of_node(endpoints, i))
                        s->nodes[s->n_nodes++].node = arena_dup(o->arena, endpoints[i].node);
                count_endpoint(&s->nodes[s->n_nodes - 1], &endpoints[i]);
        }
}

int endpointslice_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = {
                .size = sizeof(struct endpointslice), .minimal_metadata = true, .fill = fill_endpointslice
        };

        return object_build(ret, &kind, json);
}

static void fill_with_ports(struct object *o, const cJSON *json)
{
        const cJSON *list = json_at(json, "ports"), *item;
        const size_t n = (size_t)cJSON_GetArraySize(list);
        struct endpointslice_ports *ports;

        fill_endpointslice(o, json);
        if (n == 0)
                return;
        ports = arena_calloc(o->arena, 1, sizeof(*ports) + n * sizeof(*ports->name_hashes));
        cJSON_ArrayForEach (item, list)
                ports->name_hashes[ports->n++] = service_hash_port_name(item);
        ((struct endpointslice *)o)->ports = ports;
}

int endpointslice_decode_with_ports(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = {
                .size = sizeof(struct endpointslice), .minimal_metadata = true, .fill = fill_with_ports
        };

        return object_build(ret, &kind, json);
}

static void fill_pods(struct object *o, const cJSON *json)
{
        struct endpointslice_pods *s = (struct endpointslice_pods *)o;
        const cJSON *list = nullptr, *item;

        s->service = object_text(o->arena, json_at(json, "metadata.labels"), ENDPOINTSLICE_SERVICE_LABEL);
        s->address_type = object_text(o->arena, json, "addressType");
        if (json_arr(json, "endpoints", &list) < 0)
                return;
        s->ready = arena_calloc(o->arena, (size_t)cJSON_GetArraySize(list), sizeof(*s->ready));
        cJSON_ArrayForEach (item, list) {
                const cJSON *ref = json_at(item, "targetRef");

                /* With publishNotReadyAddresses, only "serving" shows whether the Pod is ready. */
                if (!cJSON_IsObject(item) || cJSON_IsFalse(json_at(item, "conditions.ready")) ||
                        cJSON_IsFalse(json_at(item, "conditions.serving")))
                        continue;
                if (strcmp(json_str_at(ref, "kind", ""), "Pod") != 0 ||
                        strcmp(json_str_at(ref, "namespace", ""),
                                json_str_at(json, "metadata.namespace", "")) != 0)
                        ref = nullptr;
                s->ready[s->n_ready].node = object_text(o->arena, item, "nodeName");
                s->ready[s->n_ready].name = object_text(o->arena, ref, "name");
                s->ready[s->n_ready++].uid = object_text(o->arena, ref, "uid");
        }
}

int endpointslice_pods_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = {
                .size = sizeof(struct endpointslice_pods), .minimal_metadata = true, .fill = fill_pods
        };

        return object_build(ret, &kind, json);
}
