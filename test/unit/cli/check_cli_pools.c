/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how `kubectl metallb pools` shows whose pool it is. */
#include "test/unit/cli/output.h"

#define NAMESPACES       NAMESPACE("bank", "team: b") NAMESPACE("shop", "team: a") NAMESPACE("web", "team: a")
#define TEAM(allocation) POOL_FOR("team", "192.168.1.250/32", allocation)
#define ON_REQUEST(allocation) \
        POOL("team", "addresses: [192.168.1.250/32], autoAssign: false, serviceAllocation: {" allocation "}")
#define BY_APP                 "serviceSelectors: [{matchLabels: {app: x}}]"
#define WIDE(objects, ...)     { OUTPUT_POOLS, objects, .format = CLI_FORMAT_WIDE, __VA_ARGS__ }
#define FOR_SHOP(objects, ...) { OUTPUT_POOLS, objects, .argument = "shop", __VA_ARGS__ }
/* The end of the row of the pool "team", which has no Services. */
#define ROW(cells) " 0          ad              " cells "\n"

static const struct output_case cases[] = {
        { OUTPUT_POOLS, TEAM("priority: 5"), .has = "ADVERTISED BY\n", .lacks = "does not exist" },
        WIDE("", .has = "ADVERTISED BY   PRIORITY   NAMESPACES\n"),
        WIDE(TEAM(""), .has = ROW("-          all")),
        WIDE(TEAM("priority: 5, namespaces: [shop, bank]"), .has = ROW("5          shop, bank")),
        WIDE(NAMESPACES TEAM(SELECTING("team: a")), .has = ROW("-          shop, web (team=a)")),
        WIDE(NAMESPACES TEAM("namespaces: [web], " SELECTING("team: a")), .has = " web, shop (team=a)\n"),
        WIDE(NAMESPACES TEAM("namespaces: [web]"), .has = ROW("-          web")),
        WIDE(NAMESPACES TEAM(SELECTING("team: x")), .has = " none (team=x)\n"),
        WIDE(NAMESPACES TEAM("namespaceSelectors: [{matchLabels: {team: b}}, {}]"),
                .has = " bank, shop, web (team=b or {})\n"),
        WIDE(TEAM(SELECTING("team: a")), .has = " unknown (team=a)\n"),
        WIDE(TEAM("namespaces: [a, b, c, d, e, f, g, h]"), .has = " a, b, c, d, e, f and 2 more\n"),
        WIDE(TEAM("namespaces: [bank]"), .argument = "shop", .has = ROW("-          bank         no")),

        FOR_SHOP("", .has = "ADVERTISED BY   USABLE IN shop\n", .lacks = "does not exist"),
        FOR_SHOP(NAMESPACES TEAM(""), .has = ROW("yes"), .lacks = "does not exist"),
        FOR_SHOP(TEAM("namespaces: [shop]"), .has = ROW("yes")),
        FOR_SHOP(TEAM("namespaces: [bank]"), .has = ROW("no")),
        FOR_SHOP(NAMESPACES TEAM(SELECTING("team: a")), .has = ROW("yes")),
        FOR_SHOP(NAMESPACES TEAM(SELECTING("team: b")), .has = ROW("no")),
        FOR_SHOP(TEAM(SELECTING("team: a")), .has = ROW("unknown")),
        FOR_SHOP(TEAM("namespaces: [shop], " SELECTING("team: a")), .has = ROW("yes")),
        FOR_SHOP(ON_REQUEST(""), .has = ROW("yes, on request")),
        FOR_SHOP(ON_REQUEST("namespaces: [bank]"), .has = ROW("no")),
        FOR_SHOP(TEAM(BY_APP), .has = ROW("yes, for Services with app=x")),
        FOR_SHOP(ON_REQUEST(BY_APP), .has = ROW("yes, on request, for Services with app=x")),
        FOR_SHOP(POOL("team", "addresses: [10.0.0.0/33]"), .has = ROW("no")),
        FOR_SHOP(NAMESPACE("bank", "") TEAM(SELECTING("team: a")),
                .has = ROW("no") "namespace shop does not exist. Check the value of -n\n"),

        { OUTPUT_POOLS, TEAM("priority: 5, namespaces: [bank], " SELECTING("team: a") ", " BY_APP),
                .format = CLI_FORMAT_YAML,
                .has = "  priority: 5\n  namespaces:\n  - \"bank\"\n  namespaceSelectors:\n  - \"team=a\"\n  serviceSelectors:\n  - \"app=x\"\n",
                .lacks = "usable" },
        { OUTPUT_POOLS, "", .format = CLI_FORMAT_YAML, .lacks = "priority" },
        FOR_SHOP("", .format = CLI_FORMAT_YAML, .has = "usable: \"yes\"\n"),
        FOR_SHOP(TEAM("namespaces: [bank]"), .format = CLI_FORMAT_YAML, .has = "usable: \"no\"\n"),
        { OUTPUT_STATUS, "", .argument = "shop", .format = CLI_FORMAT_YAML, .has = "usable: \"yes\"\n" },
};

TEST(pools_shows_who_may_use_a_pool, .rows = ARRAY_LEN(cases))
{
        output_expect(&cases[_i]);
}

UNIT_MAIN();
