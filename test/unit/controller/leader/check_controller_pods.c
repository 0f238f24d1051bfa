/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which lists of Pods prove that no other controller runs. */
#include "controller/leader/controller_pods.h"

#include <string.h>

#include "test/lib/unit.h"

#define POD(name, key, component, phase) \
        "{\"metadata\":{\"name\":\"" name "\",\"labels\":{\"" key "\":\"" component \
        "\"}},\"status\":{\"phase\":\"" phase "\"}}"
#define OWN       POD("own", "component", "controller", "Running")
#define WITH(pod) "{\"items\":[" OWN "," pod "]}"

static const struct {
        const char *list;
        bool is_alone;
} rows[] = {
        { "{\"items\":[]}", true },
        { "{\"items\":[" OWN "]}", true },
        { WITH(POD("b", "component", "controller", "Running")), false },
        { WITH(POD("b", "app.kubernetes.io/component", "controller", "Pending")), false },
        { WITH(POD("b", "component", "controller", "Failed")), true },
        { WITH(POD("b", "component", "controller", "Succeeded")), true },
        { WITH(POD("b", "component", "frr-k8s", "Running")), true },
        { WITH("{}"), true },
        { "{\"metadata\":{\"continue\":\"x\"},\"items\":[" OWN "]}", false },
        { nullptr, false },
};

TEST(list_gives_the_expected_result, .rows = ARRAY_LEN(rows))
{
        CLEANUP(json_deletep) cJSON *list = nullptr;

        if (rows[_i].list)
                ck_assert_int_eq(json_parse(&list, rows[_i].list, strlen(rows[_i].list)), 0);
        ck_assert_int_eq(controller_pods_is_alone(list, "own"), rows[_i].is_alone);
}

UNIT_MAIN();
