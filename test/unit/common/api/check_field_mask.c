/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that common/api/field_mask.c has every field that a decoder reads. The JSON accessors are replaced by
 * versions that look each member up in the mask, so a field counts even if the sample object lacks it. */
#include <cjson/cJSON.h>

static cJSON *checked_member(const cJSON *obj, const char *key);

#define cJSON_GetObjectItemCaseSensitive checked_member
#define json_at                          unchecked_json_at
#define json_str_at                      unchecked_json_str_at
#include "common/base/json.c" /* NOLINT(bugprone-suspicious-include) */
#undef cJSON_GetObjectItemCaseSensitive
#undef json_at
#undef json_str_at

#include "common/api/endpointslice.h"
#include "common/api/field_mask.h"
#include "common/api/misc.h"
#include "common/api/service.h"
#include "test/lib/unit.h"

const cJSON *json_at(const cJSON *obj, const char *path);
const char *json_str_at(const cJSON *obj, const char *path, const char *fallback);

static struct {
        const cJSON *json;
        const struct json_mask *mask;
} nodes[256];
static size_t n_nodes;
static unsigned n_checked;
static char missing[128];

static const struct json_mask *mask_of_member(const struct json_mask *mask, const char *key)
{
        for (const struct json_mask *m = mask->members; m && m->key; m++)
                if (strchr(m->key, '*') ? strncmp(m->key, key, strlen(m->key) - 1) == 0
                                        : strcmp(m->key, key) == 0)
                        return m;
        return nullptr;
}

static void add_nodes(const cJSON *json, const struct json_mask *mask)
{
        const cJSON *item;

        ck_assert_uint_lt(n_nodes, ARRAY_LEN(nodes));
        nodes[n_nodes].json = json;
        nodes[n_nodes++].mask = mask;
        cJSON_ArrayForEach (item, json) {
                const struct json_mask *inner = item->string ? mask_of_member(mask, item->string) : mask;

                if (inner)
                        add_nodes(item, inner);
        }
}

/* A member that only a "*" matches does not count, because the limit of members may drop it. */
static cJSON *checked_member(const cJSON *obj, const char *key)
{
        for (size_t i = 0; i < n_nodes; i++) {
                const struct json_mask *m = mask_of_member(nodes[i].mask, key);

                if (nodes[i].json != obj)
                        continue;
                n_checked++;
                if (!m || strchr(m->key, '*'))
                        (void)snprintf(missing, sizeof(missing), "%s", key);
        }
        return cJSON_GetObjectItemCaseSensitive(obj, key);
}

const cJSON *json_at(const cJSON *obj, const char *path)
{
        CLEANUP(freep) char *copy = strdup(path);
        const cJSON *at = obj;

        for (char *rest = copy; at && rest;)
                at = checked_member(at, strsep(&rest, "."));
        return unchecked_json_at(obj, path);
}

const char *json_str_at(const cJSON *obj, const char *path, const char *fallback)
{
        (void)json_at(obj, path);
        return unchecked_json_str_at(obj, path, fallback);
}

/* Each sample has every object and list that the mask has. */
#define SERVICE(type) \
        "{'metadata':{'name':'s','labels':{'a':'b'},'annotations':{'metallb.io/address-pool':'p'}," \
        "'managedFields':[{'manager':'m','fieldsV1':{'f:status':{'f:loadBalancer':{'f:ingress':{}}}}}]}," \
        "'spec':{'type':'" type "','externalIPs':['1.1.1.1'],'selector':{'a':'b'},'ports':[{'port':1}]}," \
        "'status':{'conditions':[{'type':'t'}],'loadBalancer':{'ingress':[{'ip':'1.1.1.1'," \
        "'ports':[{'port':1,'protocol':'TCP','error':'e'}]}]}}}"
#define SLICE \
        "{'metadata':{'name':'kubernetes','namespace':'default','labels':{}},'ports':[{'port':1}],'endpoints':[" \
        "{'addresses':['1.1.1.1'],'conditions':{},'hints':{},'targetRef':{'kind':'Pod','namespace':'default'}}," \
        "{'conditions':{'ready':false}}]}"

static const struct {
        const struct resource_type *type;
        object_decode_fn decode;
        const char *sample;
} decoders[] = {
        { &resource_services, service_decode, SERVICE("LoadBalancer") },
        { &resource_services, service_decode_brief, SERVICE("LoadBalancer") },
        { &resource_services, service_decode_announced, SERVICE("LoadBalancer") },
        { &resource_services, service_decode_used, SERVICE("ClusterIP") },
        { &resource_endpoint_slices, endpointslice_decode, SLICE },
        { &resource_endpoint_slices, endpointslice_pods_decode, SLICE },
        { &resource_namespaces, metadata_decode, "{'metadata':{'name':'n','labels':{}}}" },
};

TEST(decoder_reads_only_fields_of_the_mask, .rows = ARRAY_LEN(decoders))
{
        const struct json_mask *mask = field_mask_of(decoders[_i].type);
        CLEANUP(freep) char *text = strdup(decoders[_i].sample);
        CLEANUP(buf_fini) struct buf pruned = {};
        CLEANUP(json_deletep) cJSON *json = nullptr;
        CLEANUP(object_freep) struct object *o = nullptr;

        for (char *c = text; (c = strchr(c, '\''));)
                *c = '"';
        ck_assert_int_eq(json_parse(&json, text, strlen(text)), 0);
        n_nodes = n_checked = 0;
        missing[0] = '\0';
        add_nodes(json, mask);
        ck_assert_int_eq(decoders[_i].decode(&o, json), 0);
        ck_assert_uint_gt(n_checked, 10);
        ck_assert_msg(!*missing, "the decoder reads \"%s\", which the field mask lacks", missing);
        /* This covers the lists and maps that a decoder copies whole. */
        json_prune(&(struct json_pruner){ .root = mask, .out = &pruned }, text, strlen(text));
        ck_assert_str_eq(buf_str(&pruned), text);
}

UNIT_MAIN();
