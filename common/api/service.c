/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes a Service at three levels of detail: full, brief, and only the fields needed to announce. */
#include "common/api/service.h"

#include <stdio.h>
#include <string.h>

#include "common/api/comparable.h"

static bool member_equals(const cJSON *obj, const char *key, const char *want)
{
        const char *text;

        return json_str(obj, key, &text) == 0 && strcmp(text, want) == 0;
}

static struct str_list decode_cluster_ips(struct arena *a, const cJSON *spec)
{
        struct str_list l = str_list_from(a, json_at(spec, "clusterIPs"));
        const char *single_ip = "";

        if (l.n == 0)
                (void)json_str(spec, "clusterIP", &single_ip);
        if (single_ip[0] == '\0')
                return l;
        l.v = arena_calloc(a, 1, sizeof(*l.v));
        l.v[l.n++] = arena_dup(a, single_ip);
        return l;
}

static enum service_ip_policy decode_ip_policy(const cJSON *spec)
{
        if (member_equals(spec, "ipFamilyPolicy", "PreferDualStack"))
                return SERVICE_PREFER_DUAL_STACK;
        if (member_equals(spec, "ipFamilyPolicy", "RequireDualStack"))
                return SERVICE_REQUIRE_DUAL_STACK;
        return SERVICE_SINGLE_STACK;
}

static const char *decode_protocol(struct arena *a, const cJSON *port)
{
        static const char *const known[] = { "TCP", "UDP", "SCTP" };
        const char *text = known[0];

        (void)json_str(port, "protocol", &text);
        for (size_t i = 0; i < ARRAY_LEN(known); i++)
                if (strcmp(known[i], text) == 0)
                        return known[i];
        return arena_dup(a, text);
}

static void fill_ports(struct service *s, const cJSON *spec)
{
        const cJSON *list = NULL, *item;

        if (json_arr(spec, "ports", &list) < 0)
                return;
        s->ports = arena_calloc(s->meta.arena, (size_t)cJSON_GetArraySize(list), sizeof(*s->ports));
        cJSON_ArrayForEach (item, list) {
                int64_t port = 0;

                (void)json_int(item, "port", &port);
                s->ports[s->n_ports++] = (struct service_port){
                        .protocol = decode_protocol(s->meta.arena, item),
                        .port = port > 0 && port <= UINT16_MAX ? (uint16_t)port : 0,
                };
        }
}

/* Stores the ports of an ingress entry as compact JSON. The list is never interpreted, but must be written
 * back when the status is rewritten. */
static const char *decode_ingress_ports(struct arena *a, const cJSON *item)
{
        const cJSON *list = NULL;
        const char *copy;
        char *text;

        if (json_arr(item, "ports", &list) < 0 || cJSON_GetArraySize(list) == 0)
                return NULL;
        text = cJSON_PrintUnformatted(list);
        copy = arena_dup(a, text);
        cJSON_free(text);
        return copy;
}

static void fill_ingress(struct service *s, const cJSON *json)
{
        const cJSON *list = json_at(json, "status.loadBalancer.ingress"), *item;
        struct arena *a = s->meta.arena;

        if (!cJSON_IsArray(list))
                return;
        s->ingress = arena_calloc(a, (size_t)cJSON_GetArraySize(list), sizeof(*s->ingress));
        cJSON_ArrayForEach (item, list) {
                struct service_ingress *in = &s->ingress[s->n_ingress++];

                in->ip = object_text(a, item, "ip");
                in->hostname = object_text(a, item, "hostname");
                in->ip_mode = object_text(a, item, "ipMode");
                in->ports = decode_ingress_ports(a, item);
        }
}

static uint16_t lowest_tcp_port(const cJSON *spec)
{
        const cJSON *list = NULL, *item;
        uint16_t lowest = 0;

        (void)json_arr(spec, "ports", &list);
        cJSON_ArrayForEach (item, list) {
                int64_t port = 0;

                (void)json_int(item, "port", &port);
                if (port > 0 && port <= UINT16_MAX && (lowest == 0 || port < lowest) &&
                        strcmp(json_str_at(item, "protocol", "TCP"), "TCP") == 0)
                        lowest = (uint16_t)port;
        }
        return lowest;
}

/* Fills the fields of the spec that every level of detail has. */
static void fill_basic_spec(struct service *s, const cJSON *json)
{
        const cJSON *spec = json_at(json, "spec");
        const char *text;

        s->is_load_balancer = member_equals(spec, "type", "LoadBalancer");
        s->local_policy = member_equals(spec, "externalTrafficPolicy", "Local");
        s->node_dependent = comparable_is_node_dependent(json);
        s->tcp_port = lowest_tcp_port(spec);
        if (json_str(spec, "loadBalancerClass", &text) == 0)
                s->lb_class = arena_dup(s->meta.arena, text);
}

static void fill_announced(struct object *o, const cJSON *json)
{
        const cJSON *list = json_at(json, "status.loadBalancer.ingress"), *item;
        struct service *s = (struct service *)o;

        fill_basic_spec(s, json);
        s->lb_ip = "";
        if (!cJSON_IsArray(list))
                return;
        s->ingress = arena_calloc(o->arena, (size_t)cJSON_GetArraySize(list), sizeof(*s->ingress));
        cJSON_ArrayForEach (item, list)
                s->ingress[s->n_ingress++] = (struct service_ingress){
                        .ip = object_text(o->arena, item, "ip"), .hostname = "", .ip_mode = ""
                };
}

static void fill_brief(struct object *o, const cJSON *json)
{
        struct service *s = (struct service *)o;
        const cJSON *spec = json_at(json, "spec"), *families = NULL, *first;

        fill_basic_spec(s, json);
        (void)json_bool(spec, "publishNotReadyAddresses", &s->publish_not_ready);
        s->lb_ip = object_text(o->arena, spec, "loadBalancerIP");
        s->cluster_ips = decode_cluster_ips(o->arena, spec);
        s->ip_policy = decode_ip_policy(spec);
        (void)json_arr(spec, "ipFamilies", &families);
        first = families ? families->child : NULL;
        s->ipv6_first = cJSON_IsString(first) && strcmp(first->valuestring, "IPv6") == 0;
        s->selector = kv_list_from(o->arena, json_at(spec, "selector"));
        fill_ports(s, spec);
        fill_ingress(s, json);
}

/* Decodes spec.externalIPs. Entries that do not parse are skipped without an error, because the API server
 * accepts only valid addresses. */
static const struct ip *decode_external_ips(struct arena *a, const cJSON *spec)
{
        const cJSON *list = json_at(spec, "externalIPs"), *item;
        int n = cJSON_IsArray(list) ? cJSON_GetArraySize(list) : 0;
        struct ip *v = n > 0 ? arena_calloc(a, (size_t)n + 1, sizeof(*v)) : NULL, *at = v;

        if (!v)
                return NULL;
        cJSON_ArrayForEach (item, list)
                at += cJSON_IsString(item) && ip_parse(at, item->valuestring) == 0;
        *at = (struct ip){ .family = IP_NONE };
        return v;
}

const char *service_ingress_manager(const cJSON *json)
{
        const cJSON *entry;
        const char *name = "";

        /* Of the managedFields entries that cover the ingress field, the last is the most recent writer. */
        cJSON_ArrayForEach (entry, json_at(json, "metadata.managedFields"))
                if (json_at(entry, "fieldsV1.f:status.f:loadBalancer.f:ingress"))
                        name = json_str_at(entry, "manager", name);
        return *name == '\0' || strcmp(name, "controller") == 0 || strcasestr(name, "metallb") ? NULL : name;
}

static void fill_service(struct object *o, const cJSON *json)
{
        struct service *s = (struct service *)o;

        s->ingress_manager = arena_dup(o->arena, service_ingress_manager(json));
        s->external_ips = decode_external_ips(o->arena, json_at(json, "spec"));
        s->conditions = condition_list_from(o->arena, json_at(json, "status.conditions"));
        fill_brief(o, json);
}

int service_decode_announced(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct service), .fill = fill_announced };

        return object_build(ret, &kind, json);
}

int service_decode_brief(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct service), .fill = fill_brief };

        return object_build(ret, &kind, json);
}

int service_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct service), .fill = fill_service };

        return object_build(ret, &kind, json);
}

const struct service_ingress *service_find_ingress(
        const struct service_ingress *v, size_t n, const struct ip *ip)
{
        struct ip entry_ip;

        for (size_t i = 0; i < n; i++)
                if (ip_parse(&entry_ip, v[i].ip) == 0 && ip_equal(&entry_ip, ip))
                        return &v[i];
        return NULL;
}

bool service_class_matches(const struct service *s, const char *lb_class)
{
        if (!s->lb_class)
                return lb_class[0] == '\0';
        return lb_class[0] != '\0' && strcmp(s->lb_class, lb_class) == 0;
}

const char *service_annotation(const struct object *o, const char *suffix)
{
        for (size_t i = 0; object_annotation_prefixes[i]; i++) {
                size_t len = strlen(object_annotation_prefixes[i]);

                for (size_t j = 0; j < o->annotations.n; j++) {
                        const struct kv *kv = &o->annotations.v[j];

                        if (strncmp(kv->key, object_annotation_prefixes[i], len) == 0 &&
                                strcmp(kv->key + len, suffix) == 0)
                                return kv->value;
                }
        }
        return NULL;
}
