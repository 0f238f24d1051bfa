/* SPDX-License-Identifier: Apache-2.0 */
/* Implements objects.h. */
#include "test/lib/metallb/objects.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

const char *reference_name(const cJSON *object)
{
        return json_str_at(object, "metadata.name", "");
}

const cJSON *reference_find(
        const struct reference_objects *objects, enum reference_kind kind, const char *name)
{
        REFERENCE_FOREACH (o, objects, kind) {
                if (strcmp(reference_name(o), name) == 0)
                        return o;
        }
        return nullptr;
}

/* Finds a free slot if @object is nullptr. */
static size_t slot_of(const struct reference_store *s, enum reference_kind kind, const cJSON *object)
{
        size_t slot = 0;

        while (slot < REFERENCE_OBJECTS_MAX - 1 && s->now.v[kind][slot] != object)
                slot++;
        ck_assert_ptr_eq(s->now.v[kind][slot], object);
        return slot;
}

static void set_member(cJSON *object, const char *key, cJSON *value)
{
        cJSON_DeleteItemFromObjectCaseSensitive(object, key);
        cJSON_AddItemToObject(object, key, value);
}

static void assign_ip(cJSON *service)
{
        const char *ip = "";
        char status[128];

        (void)json_str(json_at(service, "metadata.annotations"), "metallb.io/loadBalancerIPs", &ip);
        (void)snprintf(status, sizeof(status), "{\"loadBalancer\":{\"ingress\":[{\"ip\":\"%s\"}]}}", ip);
        set_member(service, "status", cJSON_Parse(status));
}

/* The generation changes only with the spec. The uid also serves as the order of creation. */
static void set_metadata(cJSON *object, const cJSON *old, int version)
{
        cJSON *metadata = cJSON_GetObjectItemCaseSensitive(object, "metadata");
        const int64_t generation = json_int_clamped(json_at(old, "metadata"), "generation", 0);
        const bool has_same_spec = cJSON_Compare(json_at(old, "spec"), json_at(object, "spec"), true);
        char created[32];

        json_time_format(version, created);
        set_member(metadata, "uid", cJSON_CreateString(json_str_at(old, "metadata.uid", created)));
        set_member(metadata, "creationTimestamp", cJSON_CreateString(json_str_at(metadata, "uid", "")));
        set_member(metadata, "generation", cJSON_CreateNumber((double)(generation + !has_same_spec)));
}

struct reference_change reference_store_put(
        struct reference_store *s, enum reference_kind kind, cJSON *object)
{
        const cJSON *old = reference_find(&s->now, kind, reference_name(object));
        const size_t slot = slot_of(s, kind, old);

        set_metadata(object, old, ++s->n_versions);
        if (kind == REFERENCE_SERVICES)
                assign_ip(object);
        if (!s->versions)
                s->versions = cJSON_CreateArray();
        cJSON_AddItemToArray(s->versions, object);
        s->now.v[kind][slot] = object;
        return (struct reference_change){ kind, slot };
}

struct reference_change reference_store_delete(
        struct reference_store *s, enum reference_kind kind, const char *name)
{
        const size_t slot = slot_of(s, kind, reference_find(&s->now, kind, name));

        s->now.v[kind][slot] = nullptr;
        return (struct reference_change){ kind, slot };
}

/* RFC 7386. Takes @target over, which may be nullptr. */
static cJSON *merge_patch(cJSON *target, const cJSON *patch)
{
        const cJSON *member;

        if (!cJSON_IsObject(patch)) {
                cJSON_Delete(target);
                return cJSON_Duplicate(patch, true);
        }
        if (!target)
                target = cJSON_CreateObject();
        cJSON_ArrayForEach (member, patch) {
                cJSON *old = cJSON_DetachItemFromObjectCaseSensitive(target, member->string);

                if (cJSON_IsNull(member))
                        cJSON_Delete(old);
                else
                        cJSON_AddItemToObject(target, member->string, merge_patch(old, member));
        }
        return target;
}

struct reference_change reference_store_request(struct reference_store *s, const cJSON *request)
{
        static const char *const collections[REFERENCE_N_KINDS] = { "/ipaddresspools", "/communities",
                "/bgpadvertisements", "/bgppeers", "/l2advertisements", "/secrets", "/nodes", "/services",
                "/endpointslices" };
        const char *method = json_str_at(request, "method", ""), *path = json_str_at(request, "path", "");
        enum reference_kind kind = 0;
        cJSON *old = nullptr;
        char name[32] = "";

        while (kind < REFERENCE_N_KINDS - 1 && !strstr(path, collections[kind]))
                kind++;
        ck_assert_ptr_nonnull(strstr(path, collections[kind]));
        (void)sscanf(strstr(path, collections[kind]), "/%*[^/]/%31[^/]", name);
        if (strcmp(method, "DELETE") == 0)
                return reference_store_delete(s, kind, name);
        if (strcmp(method, "PATCH") == 0)
                old = cJSON_Duplicate(reference_find(&s->now, kind, name), true);
        return reference_store_put(s, kind, merge_patch(old, json_at(request, "body")));
}

void reference_store_fini(struct reference_store *s)
{
        cJSON_Delete(s->versions);
        *s = (struct reference_store){};
}
