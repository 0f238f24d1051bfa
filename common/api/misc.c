/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes Pod, ServiceL2Status, ConfigMap and metadata-only objects. */
#include "common/api/misc.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/fnv.h"

static void fill_ips(struct pod *p, const cJSON *status)
{
        const cJSON *list = nullptr, *item;
        size_t capacity = 1;

        if (json_arr(status, "podIPs", &list) == 0)
                capacity += (size_t)cJSON_GetArraySize(list);
        p->ips = arena_calloc(p->meta.arena, capacity, sizeof(*p->ips));
        cJSON_ArrayForEach (item, list) {
                if (ip_parse(&p->ips[p->n_ips], json_str_at(item, "ip", "")) == 0)
                        p->n_ips++;
        }
        if (p->n_ips == 0 && ip_parse(&p->ips[0], json_str_at(status, "podIP", "")) == 0)
                p->n_ips = 1;
}

/* Returns the item of @list that has this @name, or nullptr. */
static const cJSON *find_named(const cJSON *list, const char *name)
{
        const cJSON *item;

        cJSON_ArrayForEach (item, list)
                if (strcmp(json_str_at(item, "name", ""), name) == 0)
                        return item;
        return nullptr;
}

static const char *speaker_container_name(const cJSON *json)
{
        const cJSON *containers = json_at(json, "spec.containers");

        if (find_named(containers, "speaker"))
                return "speaker";
        return json_str_at(cJSON_GetArrayItem(containers, 0), "name", "");
}

static enum pod_container_state decode_container_state(const cJSON *status)
{
        const char *reason = json_str_at(status, "state.waiting.reason", "");
        bool awaits_restart = json_at(status, "state.waiting") && json_at(status, "lastState.terminated");
        bool is_created = strcmp(reason, "ContainerCreating") == 0 || strcmp(reason, "PodInitializing") == 0;

        if (json_at(status, "state.running"))
                return POD_CONTAINER_RUNNING;
        if (json_at(status, "state.terminated"))
                return POD_CONTAINER_ENDED;
        if (awaits_restart)
                return POD_CONTAINER_ENDED;
        return is_created ? POD_CONTAINER_CREATING : POD_CONTAINER_UNKNOWN;
}

static void fill_container(struct pod *p, const cJSON *json)
{
        const cJSON *status =
                find_named(json_at(json, "status.containerStatuses"), speaker_container_name(json));
        int64_t restarts = json_int_clamped(status, "restartCount", 0);

        p->state = decode_container_state(status);
        p->lacks_image = strcmp(json_str_at(status, "state.waiting.reason", ""), "ErrImageNeverPull") == 0;
        p->restart_count = (uint32_t)MIN(MAX(restarts, (int64_t)0), (int64_t)UINT32_MAX);
        if (json_time(json_str_at(json, "status.startTime", ""), &p->started_s) < 0)
                p->started_s = p->meta.created_s;
        if (json_time(json_str_at(json, "metadata.deletionTimestamp", ""), &p->deletion_s) < 0)
                p->deletion_s = 0;
}

static const char *find_bgp_type(struct arena *a, const cJSON *containers)
{
        const cJSON *item;

        cJSON_ArrayForEach (item, containers) {
                const cJSON *variable = find_named(json_at(item, "env"), "METALLB_BGP_TYPE");

                if (variable)
                        return object_text(a, variable, "value");
        }
        return "";
}

static const char *find_daemon_set(struct arena *a, const cJSON *owners)
{
        const cJSON *item;

        cJSON_ArrayForEach (item, owners)
                if (strcmp(json_str_at(item, "kind", ""), "DaemonSet") == 0)
                        return object_text(a, item, "name");
        return "";
}

static void fill_tolerations(struct pod *p, const cJSON *list)
{
        struct str_list *keys = &p->tolerated_taints;
        const cJSON *item;

        keys->v = arena_calloc(p->meta.arena, (size_t)cJSON_GetArraySize(list), sizeof(*keys->v));
        cJSON_ArrayForEach (item, list) {
                const char *effect = json_str_at(item, "effect", "");
                const bool covers_eviction = effect[0] == '\0' || strcmp(effect, "NoExecute") == 0;

                if (covers_eviction)
                        keys->v[keys->n++] = object_text(p->meta.arena, item, "key");
        }
}

static void fill_conditions(struct pod *p, const cJSON *status)
{
        const cJSON *conditions = nullptr, *item;

        (void)json_arr(status, "conditions", &conditions);
        cJSON_ArrayForEach (item, conditions) {
                const char *type = json_str_at(item, "type", "");
                const bool is_true = strcmp(json_str_at(item, "status", ""), "True") == 0;

                if (strcmp(type, "Ready") == 0)
                        p->ready = is_true;
                else if (strcmp(type, "DisruptionTarget") == 0)
                        p->is_evicted = is_true;
        }
}

static void fill_pod(struct object *o, const cJSON *json)
{
        struct pod *p = (struct pod *)o;
        const cJSON *status = json_at(json, "status"), *containers = nullptr;

        p->node = object_text(o->arena, json_at(json, "spec"), "nodeName");
        p->service_account = object_text(o->arena, json_at(json, "spec"), "serviceAccountName");
        p->phase = object_text(o->arena, status, "phase");
        p->daemon_set = find_daemon_set(o->arena, json_at(json, "metadata.ownerReferences"));
        fill_tolerations(p, json_at(json, "spec.tolerations"));
        p->node_selector = kv_list_from(o->arena, json_at(json, "spec.nodeSelector"));
        fill_conditions(p, status);
        fill_ips(p, status);
        fill_container(p, json);
        p->bgp_type = find_bgp_type(o->arena, json_at(json, "spec.containers"));
        if (json_arr(json_at(json, "spec"), "containers", &containers) == 0) {
                p->image = object_text(o->arena, containers->child, "image");
                p->args = str_list_from(o->arena, json_at(containers->child, "args"));
        } else {
                p->image = "";
        }
}

int pod_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct pod), .fill = fill_pod };

        return object_build(ret, &kind, json);
}

uint32_t status_hash_uid(const struct object *service)
{
        return (uint32_t)(fnv_text(FNV_BASIS, service->uid) >> 32) | 1;
}

static const char *read_annotation(const cJSON *json, const char *key)
{
        const char *text = cJSON_GetStringValue(
                cJSON_GetObjectItemCaseSensitive(json_at(json, "metadata.annotations"), key));

        return text ? text : "";
}

uint32_t status_read_uid_hash(const cJSON *json)
{
        return (uint32_t)strtoull(read_annotation(json, STATUS_SERVICE_UID_HASH), nullptr, 16);
}

struct ip_pair status_read_ips(const cJSON *json)
{
        const char *text = read_annotation(json, STATUS_ANNOUNCED_IPS);

        return ip_pair_parse(text, strlen(text));
}

bool status_hash_matches(uint32_t uid_hash, uint32_t service_uid_hash)
{
        return uid_hash == 0 || uid_hash == service_uid_hash;
}

bool status_is_for(uint32_t uid_hash, const struct object *service)
{
        return status_hash_matches(uid_hash, status_hash_uid(service));
}

static void fill_l2status(struct object *o, const cJSON *json)
{
        struct l2status *s = (struct l2status *)o;
        const cJSON *status = json_at(json, "status"), *list = nullptr, *item;

        s->node = object_text(o->arena, status, "node");
        s->service_name = object_text(o->arena, status, "serviceName");
        s->service_ns = object_text(o->arena, status, "serviceNamespace");
        s->service_uid_hash = status_read_uid_hash(json);
        s->ips = status_read_ips(json);
        if (s->service_name[0] == '\0') {
                /* The CRD of MetalLB 0.14 has no status fields for the Service's name and namespace, so read
                 * them from the labels of the ServiceL2Status. */
                const cJSON *labels = json_at(json, "metadata.labels");

                s->service_name = object_text(o->arena, labels, "metallb.io/service-name");
                s->service_ns = object_text(o->arena, labels, "metallb.io/service-namespace");
        }
        if (json_arr(status, "interfaces", &list) < 0)
                return;
        s->interfaces.v = arena_calloc(o->arena, (size_t)cJSON_GetArraySize(list), sizeof(*s->interfaces.v));
        cJSON_ArrayForEach (item, list) {
                const char *name = json_str_at(item, "name", nullptr);

                if (name)
                        s->interfaces.v[s->interfaces.n++] = arena_dup(o->arena, name);
        }
}

int l2status_decode_brief(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = {
                .size = sizeof(struct l2status), .minimal_metadata = true, .fill = fill_l2status
        };

        return object_build(ret, &kind, json);
}

int l2status_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct l2status), .fill = fill_l2status };

        return object_build(ret, &kind, json);
}

static void fill_config_map(struct object *o, const cJSON *json)
{
        const char *text = json_str_at(json_at(json, "data"), "config", "");

        ((struct config_map *)o)->is_legacy_config = strstr(text, "address-pools") != nullptr;
}

int config_map_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct config_map), .fill = fill_config_map };

        return object_build(ret, &kind, json);
}

int metadata_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct object) };

        return object_build(ret, &kind, json);
}
