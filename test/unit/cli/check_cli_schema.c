/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for cli/input/schema.h: it must reject what the API server would reject, and agree with the CRDs. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/input/schema.h"
#include "common/base/yaml.h"
#include "test/lib/files.h"
#include "test/lib/unit.h"

#define OBJECT_HEADER(kind) "apiVersion: metallb.io/v1beta1\nkind: " kind "\nmetadata: {name: a}\n"
#define POOL(more) \
        OBJECT_HEADER("IPAddressPool") \
        "spec: {addresses: [10.0.0.0/24]" more "}\n"
#define L2ADV(spec) \
        OBJECT_HEADER("L2Advertisement") \
        "spec: {" spec "}\n"
#define METADATA(more) \
        "apiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: a, " more "}\n"
#define TOO_FAR     ": it is indented too far. Put spec at the level of metadata, and its fields below spec"
#define LABEL_RULE  "at most 63 letters, digits, \"-\", \"_\" and \".\", with a letter or digit at both ends"
#define INVALID_KEY ": after an optional DNS prefix, the key must have " LABEL_RULE
#define OWNER       "apiVersion: v1, kind: K, name: b"
#define PEER_OF(version) "apiVersion: " version "\nkind: BGPPeer\nmetadata: {name: a}\nspec: {asNumber: 1}\n"
#define NEEDS_V1BETA2    "its apiVersion must be metallb.io/v1beta2"
#define NAMESPACE(more)  "apiVersion: v1\nkind: Namespace\nmetadata: {name: a, " more "}\n"
#define BGP(kind, spec)  OBJECT_HEADER(kind) "spec: {" spec "}\n"

static const struct {
        /* message is the text after "KIND NAME would be rejected: ", or nullptr if the object is accepted. */
        const char *text, *message;
} cases[] = {
        { POOL(""), nullptr },
        { L2ADV(""), nullptr },
        { OBJECT_HEADER("L2Advertisement"), nullptr },
        { "apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: Secret, data: 5}\n", nullptr },
        { "apiVersion: metallb.io/v1beta1\nkind: ServiceBGPStatus\nspec: 5\n", nullptr },
        { POOL(", autoAssign: null"), nullptr },
        { L2ADV("ipAddressPool: [x]"), "unknown field spec.ipAddressPool (ipAddressPools?)" },
        { POOL(", autoasign: false"), "unknown field spec.autoasign (autoAssign?)" },
        { POOL(", nothingLikeIt: false"), "unknown field spec.nothingLikeIt" },
        { POOL(", serviceAllocation: {namespace: [x]}"),
                "unknown field spec.serviceAllocation.namespace (namespaces?)" },
        { L2ADV("nodeSelectors: [{matchLabel: {a: b}}]"),
                "unknown field spec.nodeSelectors.matchLabel (matchLabels?)" },
        { OBJECT_HEADER("L2Advertisement") "sepc: {}\n", "unknown field sepc (spec?)" },
        { POOL(", autoAssign: 'false'"), "spec.autoAssign must be true or false, without quotes" },
        { POOL(", serviceAllocation: {priority: '5'}"),
                "spec.serviceAllocation.priority must be an integer, without quotes" },
        { L2ADV("interfaces: eth0"), "spec.interfaces must be a list" },
        { L2ADV("interfaces: [1]"), "spec.interfaces must be a string: put it in quotes" },
        { L2ADV("interfaces: [[a]]"), "spec.interfaces must be a string" },
        { L2ADV("preferredNodeSelectors: [{weight: 1000, preference: {}}]"),
                "spec.preferredNodeSelectors.weight must be from 1 to 100" },
        { L2ADV("preferredNodeSelectors: [{weight: 10}]"),
                "spec.preferredNodeSelectors.preference is missing" },
        { OBJECT_HEADER("IPAddressPool") "spec: {}\n", "spec.addresses is missing" },
        { OBJECT_HEADER("IPAddressPool"), "spec is missing" },
        { "apiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: a, labels: {v: 1.0}}\n",
                "metadata.labels.v must be a string: put it in quotes" },
        { "apiVersion: metallb.io/v1\nkind: IPAddressPool\nmetadata: {name: a}\n",
                "its apiVersion must be metallb.io/v1beta1" },
        { "kind: IPAddressPool\nmetadata: {name: a}\n", "its apiVersion must be metallb.io/v1beta1" },
        { "apiVersion: metalb.io/v1beta1\nkind: BGPPeer\nmetadata: {name: a}\n",
                "its apiVersion must be metallb.io/v1beta2" },
        { PEER_OF("projectcalico.org/v3"), nullptr },
        { PEER_OF("crd.projectcalico.org/v1"), nullptr },
        { PEER_OF("cilium.io/v2"), nullptr },
        { PEER_OF("a-group-that-is-longer-than-any-misspelled-one.example/v1"), nullptr },
        { PEER_OF("v1beta2"), NEEDS_V1BETA2 },
        { PEER_OF("/v1beta2"), NEEDS_V1BETA2 },
        { PEER_OF("metallb.io"), NEEDS_V1BETA2 },
        { PEER_OF("metlalb.io/v1beta2"), NEEDS_V1BETA2 },
        { PEER_OF("MetalLB.io/v1beta2"), NEEDS_V1BETA2 },
        { PEER_OF("metallb.universe.tf/v1beta2"), NEEDS_V1BETA2 },
        { "apiVersion: frrk8s.metallb.io/v1beta1\nkind: FRRConfiguration\nmetadata: {name: a}\n", nullptr },
        { "apiVersion: serving.knative.dev/v1\nkind: Service\nmetadata: {name: a}\nsops: {mac: x}\n",
                nullptr },
        { NAMESPACE("labels: {team: a}") "spec: {finalizers: [kubernetes]}\nstatus: {phase: Active}\n",
                nullptr },
        { NAMESPACE("labels: {team: 1}"), "metadata.labels.team must be a string: put it in quotes" },
        { NAMESPACE("team: a"), "unknown field metadata.team" },
        { "apiVersion: example.com/v1\nkind: Namespace\nmetadata: {name: a, team: a}\n", nullptr },
        { OBJECT_HEADER("IPAdressPool"), "unknown kind (IPAddressPool?)" },
        { BGP("BGPPeer", "myASN: 1, vrf: red"),
                "spec.vrf does not exist in v1beta1: set apiVersion to metallb.io/v1beta2" },
        { BGP("BGPPeer", "myASN: 1, holdTime: 90"), "spec.holdTime must be a string such as \"90s\"" },
        { BGP("BGPPeer", "myASN: 1.5"), "spec.myASN must be an integer" },
        { BGP("BGPPeer", "myASN: 1, ebgpMultiHop: 1"), "spec.ebgpMultiHop must be true or false" },
        { BGP("BFDProfile", "receiveInterval: 300ms"),
                "spec.receiveInterval must be an integer, such as 300 for 300 ms" },
        { BGP("Community", "communities: ['64512:10']"),
                "each item of spec.communities must be an object with the fields name and value" },
        { OBJECT_HEADER("Something"), "unknown kind" },
        { METADATA("namspace: b"), "unknown field metadata.namspace (namespace?)" },
        { METADATA("labels: {}, department: b"), "unknown field metadata.department" },
        { METADATA("spec: {ipAddressPools: [b]}"), "unknown field metadata.spec" TOO_FAR },
        { METADATA("ipAddressPools: [b]"), "unknown field metadata.ipAddressPools" TOO_FAR },
        { METADATA("addresses: [b]"), "unknown field metadata.addresses" },
        { OBJECT_HEADER("L2Advertisement") "interfaces: [b]\n", "unknown field interfaces" },
        { METADATA("generateName: a, selfLink: /a, uid: b, resourceVersion: '1', generation: 1, "
                   "creationTimestamp: 2024-01-01T00:00:00Z, deletionTimestamp: null, "
                   "deletionGracePeriodSeconds: 0, finalizers: [a/b]"),
                nullptr },
        { METADATA("managedFields: [{manager: a, operation: Update, apiVersion: v1, time: a, "
                   "fieldsType: FieldsV1, fieldsV1: {'f:spec': {.: {}}}, subresource: status}]"),
                nullptr },
        { METADATA("ownerReferences: [{" OWNER ", uid: c, controller: true, blockOwnerDeletion: true}]"),
                nullptr },
        { METADATA("ownerReferences: [{" OWNER "}]"), "metadata.ownerReferences.uid is missing" },
        { METADATA("labels: {example.com/a: B_1, c: ''}, annotations: {Example.com/a: two words}"), nullptr },
        { METADATA("labels: {Example.com/a: b}"), "metadata.labels.Example.com/a" INVALID_KEY },
        { METADATA("annotations: {two words: b}"), "metadata.annotations.two words" INVALID_KEY },
        { METADATA("labels: {a: two words}"), "metadata.labels.a: the value must have " LABEL_RULE },
        { L2ADV("nodeSelectors: [{matchLabels: {a: two words}}]"), nullptr }, /* The decoder rejects it. */
        { L2ADV("interfaces: [null]"), "spec.interfaces has an empty item: remove it" },
};

static int check_tree(const cJSON *tree, struct err *e)
{
        CLEANUP(buf_fini) struct buf message = {};
        int r = schema_check(tree, &message);

        return err_set(e, r, "%s", buf_str(&message));
}

static int check(const char *text, struct err *e)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;

        ck_assert_int_eq(yaml_parse_all(&tree, text, strlen(text), nullptr), 0);
        return check_tree(tree, e);
}

TEST(schema_violations_are_reported, .rows = ARRAY_LEN(cases))
{
        struct err e = {};
        const char *message = cases[_i].message, *actual;
        int r = check(cases[_i].text, &e);

        ck_assert_msg(r == (message ? -EINVAL : 0), "%s\n%s", cases[_i].text, e.text);
        actual = strstr(e.text, " a would be rejected: ");
        ck_assert_msg(!message == !actual, "%s", e.text);
        if (message)
                ck_assert_str_eq(actual + strlen(" a would be rejected: "), message);
}

static const struct {
        const char *text, *message;
} without_value[] = {
        { L2ADV("nodeSelectors: [{matchLabels: {role: }}]"),
                "L2Advertisement a: spec.nodeSelectors.matchLabels.role has no value, so kubectl apply drops it, and the selector can match everything. For an empty value, write \"\"" },
        { METADATA("labels: {role: }"),
                "L2Advertisement a: metadata.labels.role has no value, so kubectl apply drops it. For an empty value, write \"\"" },
        { METADATA("annotations: {note: }"),
                "L2Advertisement a: metadata.annotations.note has no value. For an empty value, write \"\"" },
};

TEST(label_without_a_value_is_an_error, .rows = ARRAY_LEN(without_value))
{
        struct err e = {};

        ck_assert_int_eq(check(without_value[_i].text, &e), -EINVAL);
        ck_assert_str_eq(e.text, without_value[_i].message);
}

TEST(kind_and_string_name_are_required)
{
        struct err e = {};

        ck_assert_int_eq(check("metadata: {name: a}\n", &e), -EINVAL);
        ck_assert_str_eq(e.text, "an object in the files would be rejected: it has no kind");
        ck_assert_int_eq(
                check("apiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: 10}\n", &e),
                -EINVAL);
        ck_assert_msg(strstr(e.text, "metadata.name must be a string: put it in quotes"), "%s", e.text);
}

static const struct {
        const char *name;
        bool is_valid;
} names[] = {
        { "a", true },
        { "home-lan.2", true },
        { "Home", false },
        { "home_lan", false },
        { "home lan", false },
        { "-home", false },
        { "home.", false },
        { "a..b", false },
        { "a-.b", false },
        { "''", false },
};

/* The CRDs do not restrict names; the API server applies its own rule. */
TEST(name_must_be_rfc1123_subdomain, .rows = ARRAY_LEN(names))
{
        char text[128];
        struct err e = {};
        int r;

        (void)snprintf(text, sizeof(text),
                "apiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: %s}\n",
                names[_i].name);
        r = check(text, &e);
        ck_assert_msg(r == (names[_i].is_valid ? 0 : -EINVAL), "%s: %s", names[_i].name, e.text);
        ck_assert_msg(
                names[_i].is_valid || strstr(e.text, "metadata.name must consist of a-z, 0-9"), "%s", e.text);
}

/* ---- Agreement with the CRDs ---- */

/* Builds a sample value for an OpenAPI schema, with every possible field set. */
static cJSON *sample(const cJSON *schema)
{
        const char *type = json_str_at(schema, "type", "");
        const cJSON *field;
        cJSON *o;

        if (strcmp(type, "boolean") == 0)
                return cJSON_CreateBool(true);
        if (strcmp(type, "integer") == 0)
                return cJSON_CreateNumber(100);
        if (strcmp(type, "string") == 0)
                return cJSON_CreateString("x");
        o = strcmp(type, "array") == 0 ? cJSON_CreateArray() : cJSON_CreateObject();
        if (cJSON_IsArray(o))
                ck_assert(cJSON_AddItemToArray(o, sample(json_at(schema, "items"))));
        if (json_at(schema, "additionalProperties"))
                ck_assert(cJSON_AddItemToObject(o, "any", sample(json_at(schema, "additionalProperties"))));
        cJSON_ArrayForEach (field, json_at(schema, "properties"))
                ck_assert(cJSON_AddItemToObject(o, field->string, sample(field)));
        return o;
}

TEST(every_crd_field_is_accepted)
{
        CLEANUP(json_deletep) cJSON *docs = nullptr;
        const cJSON *doc, *version;
        size_t n = 0;

        docs = files_read_manifests();
        cJSON_ArrayForEach (doc, docs) {
                if (strcmp(json_str_at(doc, "kind", ""), "CustomResourceDefinition") != 0)
                        continue;
                cJSON_ArrayForEach (version, json_at(doc, "spec.versions")) {
                        CLEANUP(json_deletep) cJSON *o = sample(json_at(version, "schema.openAPIV3Schema"));
                        struct err e = {};
                        char name[64];

                        (void)snprintf(name, sizeof(name), "metallb.io/%s", json_str_at(version, "name", ""));
                        cJSON_DeleteItemFromObject(o, "apiVersion");
                        cJSON_DeleteItemFromObject(o, "kind");
                        cJSON_DeleteItemFromObject(o, "metadata");
                        ck_assert(cJSON_AddStringToObject(o, "apiVersion", name));
                        ck_assert(
                                cJSON_AddStringToObject(o, "kind", json_str_at(doc, "spec.names.kind", "")));
                        ck_assert(
                                cJSON_AddStringToObject(cJSON_AddObjectToObject(o, "metadata"), "name", "a"));
                        ck_assert_msg(check_tree(o, &e) == 0, "%s", e.text);
                        n++;
                }
        }
        ck_assert_uint_eq(n, 10);
}

UNIT_MAIN();
