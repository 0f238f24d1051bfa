/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the warning of `status`, `check` and `plan` about a pool whose namespaces do not exist. */
#include "test/unit/cli/output.h"

#define SHOP             NAMESPACE("shop", "team: shop")
#define TEAM(allocation) POOL_FOR("team", "192.168.1.250/32", allocation)
#define MISSPELLED       TEAM(SELECTING("team: shpo"))
#define CORRECT          TEAM(SELECTING("team: shop"))
#define FIX              ". Correct spec.serviceAllocation, or create or label the namespace\n"
#define NO_MATCH         "no namespace matches its namespaceSelectors yet" FIX
#define ANY_WARNING      "spec.serviceAllocation"

static const struct output_case cases[] = {
        { OUTPUT_STATUS, SHOP MISSPELLED, .has = "IPAddressPool   team   " NO_MATCH },
        { OUTPUT_CHECK, SHOP MISSPELLED, .has = "warning   namespaces          pool team: " NO_MATCH },
        { OUTPUT_PLAN, SHOP, .argument = MISSPELLED, .has = "warning: IPAddressPool team: " NO_MATCH },
        { OUTPUT_PLAN, SHOP MISSPELLED, .argument = MISSPELLED, .has = NO_MATCH },
        { OUTPUT_STATUS, SHOP TEAM("namespaces: [shop, shpo]"),
                .has = "team   these namespaces do not exist yet: \"shpo\"" FIX },
        { OUTPUT_STATUS, SHOP CORRECT, .lacks = ANY_WARNING },
        { OUTPUT_STATUS, NAMESPACE("a", "") SHOP NAMESPACE("z", "") CORRECT, .lacks = ANY_WARNING },
        { OUTPUT_CHECK, SHOP CORRECT, .lacks = ANY_WARNING },
        { OUTPUT_PLAN, SHOP MISSPELLED, .argument = CORRECT, .lacks = ANY_WARNING },
        /* The files have nothing to do with the mistake. */
        { OUTPUT_PLAN, SHOP MISSPELLED, .argument = L2ADV("ad", ""), .lacks = ANY_WARNING },
        /* A pool often exists before its first Service. */
        { OUTPUT_STATUS, SHOP TEAM("serviceSelectors: [{matchLabels: {a: b}}]"), .has = "no problems" },
        /* The Namespaces were not read. */
        { OUTPUT_STATUS, TEAM("namespaces: [shop]"), .has = "no problems" },
};

TEST(commands_warn_like_the_condition, .rows = ARRAY_LEN(cases))
{
        output_expect(&cases[_i]);
}

UNIT_MAIN();
