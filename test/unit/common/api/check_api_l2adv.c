/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the error and warning messages of invalid L2Advertisements. check_api.c tests the rest of the
 * decoder. */
#include <stdio.h>
#include <string.h>

#include "common/api/l2adv.h"
#include "test/lib/unit.h"

static const struct {
        const char *spec;
        const char *error; /* Expected error; nullptr if the L2Advertisement is usable. */
        const char *warning; /* Expected warning; nullptr if there is none. */
        bool has_invalid_selector;
} advertisements[] = {
        { "", nullptr, nullptr, false },
        { "\"ipAddressPools\":[],\"nodeSelectors\":null", nullptr, nullptr, false },
        { "\"ipAddressPools\":[\"a\",\"b\",\"a\"]", nullptr, "duplicate definition of ipAddressPools \"a\"",
                false },
        { "\"ipAddressPools\":\"a\"", "ipAddressPools must be a list of strings", nullptr, false },
        { "\"ipAddressPools\":[5]", "ipAddressPools must be a list of strings", nullptr, false },
        { "\"interfaces\":[\"a\",\"a\"]", nullptr, nullptr, false },
        { "\"interfaces\":{\"a\":1}", "interfaces must be a list of strings", nullptr, false },
        { "\"nodeSelectors\":5", nullptr, "nodeSelectors is not a list", true },
        { "\"nodeSelectors\":[null]", nullptr, "nodeSelectors[0]: a selector must be an object", true },
        { "\"nodeSelectors\":[{},{}]", nullptr, "duplicate definition of nodeSelectors \"\"", false },
        { "\"serviceSelectors\":[{\"matchExpressions\":[{\"key\":\"a\",\"operator\":\"In\",\"values\":[\"x\",\"x\"]}]}]",
                nullptr, "duplicate definition of serviceSelectors expression value \"x\"", false },
        { "\"ipAddressPoolSelectors\":[{\"matchLabels\":{\"!\":\"\"}}]", nullptr,
                "ipAddressPoolSelectors[0]: matchLabels: \"!\" is not a valid label key", true },
        { "\"preferredNodeSelectors\":[{\"weight\":1,\"preference\":{}},{\"weight\":1,\"preference\":{}}]",
                nullptr, nullptr, false },
        { "\"preferredNodeSelectors\":{}", nullptr, "preferredNodeSelectors is not a list", true },
        { "\"preferredNodeSelectors\":[{\"weight\":1}]", nullptr,
                "preferredNodeSelectors[0]: a selector must be an object", true },
        { "\"preferredNodeSelectors\":[{\"weight\":1,\"preference\":{}},5]", nullptr,
                "preferredNodeSelectors[1]: a selector must be an object", true },
        { "\"preferredNodeSelectors\":[{\"weight\":1e300,\"preference\":{}}]", nullptr, nullptr, false },
        /* With two problems, only the first is reported. */
        { "\"ipAddressPools\":[\"a\",\"a\"],\"nodeSelectors\":5", nullptr,
                "duplicate definition of ipAddressPools \"a\"", true },
};

static bool strings_equal(const char *a, const char *b)
{
        return a && b ? strcmp(a, b) == 0 : a == b;
}

static struct object *decode_spec(const char *spec)
{
        struct object *o = nullptr;
        cJSON *tree = nullptr;
        char text[512];

        (void)snprintf(text, sizeof(text), "{\"metadata\":{\"name\":\"x\"},\"spec\":{%s}}", spec);
        ck_assert_int_eq(json_parse(&tree, text, strlen(text)), 0);
        ck_assert_int_eq(l2adv_decode(&o, tree), 0);
        cJSON_Delete(tree); /* The object must not point into the JSON tree. */
        return o;
}

TEST(reports_config_errors, .rows = ARRAY_LEN(advertisements))
{
        CLEANUP(object_freep) struct object *o = decode_spec(advertisements[_i].spec);
        const struct l2adv *l = l2adv_of(o);

        ck_assert_msg(strings_equal(l->error, advertisements[_i].error), "%s", l->error);
        ck_assert_msg(strings_equal(l->warning, advertisements[_i].warning), "%s", l->warning);
        ck_assert_ptr_eq(l2adv_config_error(l), l->error ? l->error : l->warning);
        ck_assert_int_eq(l->has_invalid_selector, advertisements[_i].has_invalid_selector);
        for (size_t i = 0; i < l->n_preferences; i++)
                ck_assert_int_le(l->preferences[i].weight, INT32_MAX);
}

/* An invalid selector matches nothing and does not affect the other selectors. */
TEST(valid_selectors_survive_invalid_ones)
{
        CLEANUP(object_freep)
        struct object *o = decode_spec(
                "\"ipAddressPools\":[\"b\",\"a\",\"b\"],"
                "\"nodeSelectors\":[{\"matchExpressions\":[{\"key\":\"a\",\"operator\":\"in\",\"values\":[\"x\"]}]},"
                "{\"matchLabels\":{\"a\":\"y\"}}],\"serviceSelectors\":[5],"
                "\"preferredNodeSelectors\":[5,{\"weight\":7,\"preference\":{\"matchLabels\":{\"a\":\"y\"}}}]");
        const struct l2adv *l = l2adv_of(o);
        struct kv x = { "a", "x" }, y = { "a", "y" };

        ck_assert_uint_eq(l->pools.n, 2);
        ck_assert(str_list_has(&l->pools, "a") && str_list_has(&l->pools, "b"));
        ck_assert(!selector_list_matches(&l->node_selectors, &(struct kv_list){ .v = &x, .n = 1 }));
        ck_assert(selector_list_matches(&l->node_selectors, &(struct kv_list){ .v = &y, .n = 1 }));
        ck_assert(!selector_list_matches(&l->service_selectors, &(struct kv_list){ .v = &y, .n = 1 }));
        ck_assert(!selector_list_matches(&l->service_selectors, &(struct kv_list){}));
        ck_assert_uint_eq(l->n_preferences, 1);
        ck_assert_int_eq(l->preferences[0].weight, 7);
}

UNIT_MAIN();
