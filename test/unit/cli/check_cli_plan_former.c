/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that `kubectl metallb plan` predicts the return of former IPs as the controller carries it out. */
#include "test/unit/cli/output.h"

/* It is as old as shop/web, and its name comes later. */
#define YOUNGER(ip, former) \
        SERVICE("x", \
                "status: {loadBalancer: {ingress: [{ip: " ip \
                "}]}, conditions: [{type: metallb.io/FormerIPs, " \
                "status: 'True', message: 'Most recent first: " former "'}]}\n", \
                "")

static const struct output_case cases[] = {
        { OUTPUT_PLAN, YOUNGER("192.168.1.241", "192.168.1.230"),
                .argument = POOL("lan", "addresses: [192.168.1.230/31]"),
                .has = "192.168.1.241 (lan) -> 192.168.1.230 (lan)" },
        /* The only address goes to the Service that had it. */
        { OUTPUT_PLAN, YOUNGER("192.168.1.241", "192.168.1.230"),
                .argument = POOL("lan", "addresses: [192.168.1.230/32]"),
                .has = "192.168.1.241 (lan) -> 192.168.1.230 (lan)" },
};

TEST(plan_predicts_former_ips, .rows = ARRAY_LEN(cases))
{
        output_expect(&cases[_i]);
}

UNIT_MAIN();
