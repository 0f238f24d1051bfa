/* SPDX-License-Identifier: Apache-2.0 */
/* Implements status_object.h. */
#include "speaker/status/status_object.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/label.h"
#include "common/api/misc.h"
#include "common/base/alloc.h"
#include "common/base/fnv.h"

/* A 64-bit hash is enough to distinguish the Services that one node announces. */
uint64_t status_object_hash_identity(const char *node, const char *service_ns, const char *service_name)
{
        return fnv_text(fnv_text(fnv_text(FNV_BASIS, node), service_ns), service_name);
}

/* The hashes of the names are added up, so that their order does not matter. */
uint64_t status_object_hash_names(const char *const *names, size_t n)
{
        uint64_t sum = n;

        for (size_t i = 0; i < n; i++)
                sum += fnv_text(FNV_BASIS, names[i]);
        return sum;
}

uint64_t status_object_hash_owner(const char *uid)
{
        return fnv_text(FNV_BASIS, uid);
}

char **status_object_copy_names(const char *const *names, size_t n)
{
        size_t size = n * sizeof(char *);
        char **block, *p;

        if (n == 0)
                return nullptr;
        for (size_t i = 0; i < n; i++)
                size += strlen(names[i]) + 1;
        block = xmalloc(size);
        p = (char *)(block + n);
        for (size_t i = 0; i < n; i++) {
                size_t len = strlen(names[i]) + 1;

                memcpy(p, names[i], len);
                block[i] = p;
                p += len;
        }
        return block;
}

static void fill(struct object *o, const cJSON *json)
{
        struct status_object *s = (struct status_object *)o;
        const cJSON *meta = json_at(json, "metadata"), *labels = json_at(meta, "labels");
        const cJSON *status = json_at(json, "status"), *owners = nullptr;

        s->service_ns = object_text(o->arena, labels, "metallb.io/service-namespace");
        s->service_name = object_text(o->arena, labels, "metallb.io/service-name");
        s->service_uid_hash = status_read_uid_hash(json);
        s->ips = status_read_ips(json);
        s->has_status = json_str_at(status, "node", nullptr) != nullptr;
        s->status_names_service = json_str_at(status, "serviceName", nullptr) != nullptr;
        s->identity_hash = status_object_hash_identity(json_str_at(status, "node", ""),
                s->status_names_service ? json_str_at(status, "serviceNamespace", "") : s->service_ns,
                json_str_at(status, "serviceName", s->service_name));
        if (json_arr(meta, "ownerReferences", &owners) == 0 && cJSON_GetArraySize(owners) == 1)
                s->owner_hash =
                        status_object_hash_owner(json_str_at(cJSON_GetArrayItem(owners, 0), "uid", ""));
}

static void hash_list(struct status_object *s, const cJSON *json, const struct status_object_kind *kind)
{
        const cJSON *list = nullptr, *item;
        const char *previous = "";

        s->is_sorted = true;
        if (json_arr(json_at(json, "status"), kind->list, &list) < 0)
                return;
        cJSON_ArrayForEach (item, list) {
                const char *name = kind->item_name(item);

                s->names_hash += fnv_text(FNV_BASIS, name) + 1;
                s->is_sorted = s->is_sorted && strcmp(previous, name) < 0;
                previous = name;
        }
}

int status_object_decode(struct object **ret, const cJSON *json, const struct status_object_kind *kind)
{
        static const struct object_kind layout = {
                .size = sizeof(struct status_object), .minimal_metadata = true, .fill = fill
        };
        int r = object_build(ret, &layout, json);

        if (r == 0)
                hash_list((struct status_object *)*ret, json, kind);
        return r;
}

/* Appends the members of the metadata that can change. */
static void add_metadata(
        struct buf *b, const struct status_object_desired *desired, const char *pod, const char *uid)
{
        char ips[IP_PAIR_TEXT_MAX];

        buf_addf(b,
                "\"annotations\":{\"" STATUS_SERVICE_UID_HASH "\":\"%08" PRIx32 "\",\"" STATUS_ANNOUNCED_IPS
                "\":\"%s\"}",
                desired->service_uid_hash, ip_pair_format(&desired->ips, ips));
        if (!pod)
                return;
        buf_adds(b, ",\"ownerReferences\":[{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"name\":");
        buf_add_json(b, pod);
        buf_adds(b, ",\"uid\":");
        buf_add_json(b, uid);
        buf_adds(b, "}]");
}

void status_object_create_body(
        struct buf *b, const struct status_object_desired *desired, const char *pod, const char *uid)
{
        char value[LABEL_VALUE_MAX];

        buf_addf(b,
                "{\"apiVersion\":\"metallb.io/v1beta1\",\"kind\":\"%s\",\"metadata\":"
                "{\"generateName\":\"%s\",\"labels\":{\"metallb.io/node\":",
                desired->kind->type->kind, desired->kind->name_prefix);
        buf_add_json(b, label_value(value, desired->node));
        buf_adds(b, ",\"metallb.io/service-name\":");
        buf_add_json(b, label_value(value, desired->service_name));
        buf_adds(b, ",\"metallb.io/service-namespace\":");
        buf_add_json(b, label_value(value, desired->service_ns));
        buf_adds(b, "},");
        add_metadata(b, desired, pod, uid);
        buf_adds(b, "},\"spec\":{}}");
}

void status_object_metadata_patch(
        struct buf *b, const struct status_object_desired *desired, const char *pod, const char *uid)
{
        buf_adds(b, "{\"metadata\":{");
        add_metadata(b, desired, pod, uid);
        buf_adds(b, "}}");
}

void status_object_status_patch(struct buf *b, const struct status_object_desired *desired)
{
        buf_adds(b, "{\"status\":{\"node\":");
        buf_add_json(b, desired->node);
        buf_adds(b, ",\"serviceName\":");
        buf_add_json(b, desired->service_name);
        buf_adds(b, ",\"serviceNamespace\":");
        buf_add_json(b, desired->service_ns);
        buf_addf(b, ",\"%s\":", desired->kind->list);
        if (desired->n_names == 0)
                buf_adds(b, "null"); /* In a merge patch, null removes the existing list. */
        for (size_t i = 0; i < desired->n_names; i++) {
                buf_adds(b, i == 0 ? "[" : ",");
                desired->kind->add_item(b, desired->names[i]);
                if (i + 1 == desired->n_names)
                        buf_adds(b, "]");
        }
        buf_adds(b, "}}");
}
