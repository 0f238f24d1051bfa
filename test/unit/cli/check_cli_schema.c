/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for cli/schema.h: it must reject what the API server would reject, and agree with the CRDs. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/schema.h"
#include "common/base/yaml.h"
#include "test/lib/unit.h"

#define OF(kind) "apiVersion: metallb.io/v1beta1\nkind: " kind "\nmetadata: {name: a}\n"
#define POOL(more) \
        OF("IPAddressPool") \
        "spec: {addresses: [10.0.0.0/24]" more "}\n"
#define AD(spec) \
        OF("L2Advertisement") \
        "spec: {" spec "}\n"

static const struct {
        /* message is the text after "KIND NAME would be refused: ", or NULL if the object is accepted. */
        const char *text, *words;
} cases[] = {
        { POOL(""), NULL },
        { AD(""), NULL },
        { OF("L2Advertisement"), NULL },
        { "apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: Secret, data: 5}\n", NULL },
        { "apiVersion: metallb.io/v1beta2\nkind: BGPPeer\nspec: 5\n", NULL },
        { POOL(", autoAssign: null"), NULL },
        { AD("ipAddressPool: [x]"), "unknown field spec.ipAddressPool (ipAddressPools?)" },
        { POOL(", autoasign: false"), "unknown field spec.autoasign (autoAssign?)" },
        { POOL(", nothingLikeIt: false"), "unknown field spec.nothingLikeIt" },
        { POOL(", serviceAllocation: {namespace: [x]}"),
                "unknown field spec.serviceAllocation.namespace (namespaces?)" },
        { AD("nodeSelectors: [{matchLabel: {a: b}}]"),
                "unknown field spec.nodeSelectors.matchLabel (matchLabels?)" },
        { OF("L2Advertisement") "sepc: {}\n", "unknown field sepc (spec?)" },
        { POOL(", autoAssign: 'false'"), "spec.autoAssign must be true or false, without quotes" },
        { POOL(", serviceAllocation: {priority: '5'}"),
                "spec.serviceAllocation.priority must be a whole number, without quotes" },
        { AD("interfaces: eth0"), "spec.interfaces must be a list" },
        { AD("interfaces: [1]"), "spec.interfaces must be a text: put it in quotes" },
        { AD("interfaces: [[a]]"), "spec.interfaces must be a text" },
        { AD("preferredNodeSelectors: [{weight: 1000, preference: {}}]"),
                "spec.preferredNodeSelectors.weight must be from 1 to 100" },
        { AD("preferredNodeSelectors: [{weight: 10}]"), "spec.preferredNodeSelectors.preference is missing" },
        { OF("IPAddressPool") "spec: {}\n", "spec.addresses is missing" },
        { OF("IPAddressPool"), "spec is missing" },
        { "apiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: a, labels: {v: 1.0}}\n",
                "metadata.labels.v must be a text: put it in quotes" },
        { "apiVersion: metallb.io/v1\nkind: IPAddressPool\nmetadata: {name: a}\n",
                "its apiVersion must be metallb.io/v1beta1" },
        { "kind: IPAddressPool\nmetadata: {name: a}\n", "its apiVersion must be metallb.io/v1beta1" },
        { "apiVersion: metalb.io/v1beta1\nkind: BGPPeer\nmetadata: {name: a}\n",
                "its apiVersion must be metallb.io/v1beta2" },
        { OF("IPAdressPool"), "there is no such kind (IPAddressPool?)" },
        { OF("Something"), "there is no such kind" },
};

static int check(const char *text, struct err *e)
{
        CLEANUP(json_deletep) cJSON *tree = NULL;

        ck_assert_int_eq(yaml_parse_all(&tree, text, strlen(text), NULL), 0);
        return schema_check(tree, e);
}

START_TEST(what_would_be_refused_is_said)
{
        struct err e = { "" };
        const char *words = cases[_i].words, *said;
        int r = check(cases[_i].text, &e);

        ck_assert_msg(r == (words ? -EINVAL : 0), "%s\n%s", cases[_i].text, e.text);
        said = strstr(e.text, " a would be refused: ");
        ck_assert_msg(!words == !said, "%s", e.text);
        if (words)
                ck_assert_str_eq(said + strlen(" a would be refused: "), words);
}
END_TEST

START_TEST(an_object_has_a_kind_and_a_name)
{
        struct err e = { "" };

        ck_assert_int_eq(check("a: b\n", &e), -EINVAL);
        ck_assert_str_eq(e.text, "an object in the files would be refused: it has no kind");
        ck_assert_int_eq(
                check("apiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: 10}\n", &e),
                -EINVAL);
        ck_assert_msg(strstr(e.text, "metadata.name must be a text: put it in quotes"), "%s", e.text);
}
END_TEST

static const struct {
        const char *name;
        bool is_taken;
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
START_TEST(a_name_is_one_that_the_api_takes)
{
        char text[128];
        struct err e = { "" };
        int r;

        (void)snprintf(text, sizeof(text),
                "apiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: %s}\n",
                names[_i].name);
        r = check(text, &e);
        ck_assert_msg(r == (names[_i].is_taken ? 0 : -EINVAL), "%s: %s", names[_i].name, e.text);
        ck_assert_msg(
                names[_i].is_taken || strstr(e.text, "metadata.name must be of a-z, 0-9"), "%s", e.text);
}
END_TEST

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

static void read_definitions(cJSON **ret)
{
        static char text[1 << 20];
        FILE *f = fopen("manifests/metallb.yaml", "r"); /* Tests run in the root of the source tree. */
        size_t n;

        ck_assert_ptr_nonnull(f);
        n = fread(text, 1, sizeof(text), f);
        ck_assert_int_eq(fclose(f), 0);
        ck_assert_int_eq(yaml_parse_all(ret, text, n, NULL), 0);
}

START_TEST(every_field_of_the_definitions_is_known)
{
        CLEANUP(json_deletep) cJSON *docs = NULL;
        const cJSON *doc, *version;
        size_t n = 0;

        read_definitions(&docs);
        cJSON_ArrayForEach (doc, docs) {
                if (strcmp(json_str_at(doc, "kind", ""), "CustomResourceDefinition") != 0)
                        continue;
                cJSON_ArrayForEach (version, json_at(doc, "spec.versions")) {
                        CLEANUP(json_deletep) cJSON *o = sample(json_at(version, "schema.openAPIV3Schema"));
                        struct err e = { "" };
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
                        ck_assert_msg(schema_check(o, &e) == 0, "%s", e.text);
                        n++;
                }
        }
        ck_assert_uint_eq(n, 10);
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("explain schema");
        TCase *tc = tcase_create("schema");

        tcase_add_loop_test(tc, what_would_be_refused_is_said, 0, (int)ARRAY_LEN(cases));
        tcase_add_test(tc, an_object_has_a_kind_and_a_name);
        tcase_add_loop_test(tc, a_name_is_one_that_the_api_takes, 0, (int)ARRAY_LEN(names));
        tcase_add_test(tc, every_field_of_the_definitions_is_known);
        suite_add_tcase(s, tc);
        return s;
}

int main(void)
{
        return unit_main(suite());
}
