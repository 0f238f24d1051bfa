/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what `why`, `status` and `check` say about Pod networks, dual-stack endpoints and the nodes' addresses. */
#include "cli/commands/commands.h"
#include "test/unit/cli/fixture.h"

#define TUNNEL_ONLY(n) \
        SPEAKER("n" n, \
                "{\"v\":6,\"links\":[{\"n\":\"eth0\",\"mac\":\"02:00:00:00:00:0" n "\",\"up\":false}," \
                "{\"n\":\"vxlan.calico\",\"mac\":\"66:00:00:00:00:0" n "\",\"up\":true}]}")
#define SLICE(name, type, endpoints) \
        "---\napiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\naddressType: " type \
        "\nmetadata: {name: " name \
        ", namespace: shop, labels: {kubernetes.io/service-name: web}}\nendpoints: [" endpoints "]\n"
/* The speaker of node n@n reaches only itself. */
#define ALONE(n, other, keys) \
        REPORT_WITH(n, \
                "\"ring\":{\"joined\":true," keys "\"alive\":1,\"dead\":1,\"members\":[{\"n\":\"n" n \
                "\",\"s\":\"alive\"},{\"n\":\"n" other "\",\"s\":\"dead\"}]},")
#define NEW_ADDRESS    ALL_PODS("True", "") ALONE("1", "2", "") ALONE("2", "1", "\"unbound\":\"192.168.1.2\",")
#define ADDRESS_ADVICE "Node n2 no longer has its speaker's bind address 192.168.1.2. Delete that speaker Pod"
/* The fixture's time is 08:00:00. */
#define CALICO_DOWN(time) \
        NODE(META( \
                "n2") "status: {conditions: [{type: NetworkUnavailable, status: 'True', reason: CalicoIsDown, " \
                      "lastTransitionTime: '2027-01-15T" time "Z'}]}\n")

enum command { WHY, STATUS, CHECK };

static const struct {
        enum command command;
        const char *objects, *has, *lacks;
} cases[] = {
        { WHY, TUNNEL_ONLY("1"), "interface eth0 of node n1 is down", NULL },
        { WHY, TUNNEL_ONLY("1") TUNNEL_ONLY("2") L2ADV("ad", "interfaces: [vxlan.calico]"),
                "is announced by n1", "is down" },
        { WHY, SLICE("web-2", "IPv6", "{nodeName: n2}, {nodeName: n1}"),
                "endpoints   n1: 1 ready, n2: 1 ready\n", NULL },
        { WHY, SLICE("web-2", "IPv4", "{nodeName: n1}"), "endpoints   n1: 2 ready, n2: 1 ready\n", NULL },
        { WHY, SLICE("web-1", "IPv6", "{nodeName: n1}"), "endpoints   n1: 1 ready\n", NULL },
        { WHY, SLICE("web-1", "IPv4", ""), "endpoints   none\n", NULL },
        { WHY, SLICE("web-2", "IPv6", "{nodeName: n2}"),
                "endpoints   n1: 1 ready, n2: 1 ready (IPv4); n2: 1 ready (IPv6)\n", NULL },
        { WHY, CALICO_DOWN("07:59:01"), "is announced by n1", "NetworkUnavailable" },
        { WHY, CALICO_DOWN("07:59:00"), "NetworkUnavailable", NULL },
        { WHY, NEW_ADDRESS, ADDRESS_ADVICE, "7946" },
        { WHY, NEW_ADDRESS L2STATUS_NAMED("l2-b", "n2"), ADDRESS_ADVICE, "7946" },
        { CHECK, NEW_ADDRESS, "FAIL      bind address        " ADDRESS_ADVICE, "7946" },
        { STATUS, NEW_ADDRESS, ADDRESS_ADVICE, "7946" },
        { STATUS, NEW_ADDRESS COMPONENT_POD("s2", "speaker", "n2", "False", ""), "Speaker", "bind address" },
        { CHECK, REPORT_WITH("2", "\"ring\":{\"joined\":true,\"alive\":2},\"unproven\":[\"192.168.1.240\"],"),
                "warning   forwarding          test connections to 192.168.1.240 fail through the node that runs most of the Pods. A NetworkPolicy",
                "ok        forwarding" },
};

static int run_command(struct cli_output *out, struct model *m, enum command command)
{
        switch (command) {
        case WHY: return cli_cmd_why(out, m, "shop", "web", NULL);
        case STATUS: return cli_cmd_status(out, m, CLI_FORMAT_TEXT, NULL);
        default: return cli_cmd_check(out, m, NULL, NULL);
        }
}

TEST(output_names_the_cause, .rows = ARRAY_LEN(cases))
{
        CLEANUP(buf_fini) struct buf text = BUF_INIT;
        struct cli_output out = { .buf = &text };
        struct snapshot s;
        struct model m;

        fixture_build(&s, cases[_i].objects);
        ck_assert_int_eq(model_init(&m, &s), 0);
        out.arena = m.arena;
        ck_assert_int_ge(run_command(&out, &m, cases[_i].command), 0);
        ck_assert_msg(strstr(buf_str(&text), cases[_i].has), "%s", buf_str(&text));
        ck_assert_msg(!cases[_i].lacks || !strstr(buf_str(&text), cases[_i].lacks), "%s", buf_str(&text));
        model_fini(&m);
        snapshot_fini(&s);
}

UNIT_MAIN();
