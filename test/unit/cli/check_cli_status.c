/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the output of `kubectl metallb status`. */
#include <errno.h>

#include "cli/commands/commands.h"
#include "test/unit/cli/fixture.h"

#define OTHER_CLASS_SERVICE(name, ip) SERVICE(name, ip, ", loadBalancerClass: x/y")
#define MEMBER_COUNTS(node, counts) \
        SPEAKER(node, "{\"v\":1,\"ring\":{" counts "}," LINK("true", "02:00:00:00:00:01") "}")

#define INVALID_STATE(name) \
        "---\napiVersion: metallb.io/v1beta1\nkind: ConfigurationState\n" INSTALL_META( \
                name) "status: {result: Invalid, errorSummary: oops}\n"

static const struct {
        const char *name, *objects;
        /* Text that the output must contain (has) and must not contain (lacks). nullptr entries are not
         * checked. */
        const char *has[2], *lacks;
} cases[] = {
        { "no problem", ALL_PODS("True", ""),
                { "no problems\n", "CONTROLLER   1 ready, handles Services without a loadBalancerClass\n" },
                nullptr },
        { "no controller is ready", ALL_PODS("False", ""),
                { "no controller Pod is ready", "CONTROLLER   0 ready" }, "no problems" },
        { "the controller was scaled down", "---\n{apiVersion: v1, kind: PodList, items: []}\n",
                { "no controller Pod is running, so IPs are not assigned or released",
                        "CONTROLLER   0 ready" },
                "no problems" },
        { "the user cannot list Pods", "", { "no problems\n", "CONTROLLER   unknown, handles" }, nullptr },
        { "a pool outside the subnets", POOL("far", "addresses: [10.9.9.0/24]"),
                { "PROBLEMS\n  IPAddressPool   far   10.9.9.0/24 " OFF_SUBNET "\n", nullptr }, nullptr },
        { "a speaker's configuration error", INVALID_STATE("speaker-n2"),
                { "ConfigurationState   speaker-n2   oops\n", nullptr }, nullptr },
        { "the controller's configuration error", INVALID_STATE("controller"),
                { "ConfigurationState   controller   oops\n", nullptr }, nullptr },
        { "the error of a deleted node", INVALID_STATE("speaker-n9"), { "no problems\n", nullptr }, nullptr },
        { "the error of a speaker that is down",
                INVALID_STATE("speaker-n2") ALL_PODS("True", "")
                        COMPONENT_POD("s2", "speaker", "n2", "False", ""),
                { "the speaker Pod is not ready", nullptr }, "oops" },
        { "a dual-stack pool",
                POOL("lan", "addresses: [192.168.1.240-192.168.1.241, 'fd00::/126']")
                        POOL("z", "addresses: [192.168.1.9/32]"),
                { "1+0", "\na count such as 3+1 means 3 IPv4 and 1 IPv6 addresses\n" }, nullptr },
        { "a pool of one family", "", { "POOLS", nullptr }, "IPv6" },
        { "a pool that is not advertised",
                POOL("a", "addresses: [192.168.1.9/32]") L2ADV("ad", "ipAddressPools: [lan]"),
                { "in the pool's namespace, or set autoAssign: false if Services should use another pool\n",
                        nullptr },
                nullptr },
        { "a misspelled pool annotation",
                "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: lan, namespace: metallb-system, annotations: "
                "{metallb.io/reserved-adresses: 192.168.1.241}}\nspec: {addresses: [192.168.1.240/31]}\n",
                { "lan   annotation reserved-adresses is ignored: did you mean metallb.io/reserved-addresses?\n",
                        nullptr },
                nullptr },
        { "a range from IPv4 to IPv6 is empty, as in MetalLB",
                POOL("lan", "addresses: [10.0.0.1 - fd00::1, 192.168.1.240/31]") SERVICE("late", "", ""),
                { "lan         invalid IP range \"10.0.0.1 - fd00::1\": start and end must both be IPv4 or both be IPv6. The entry is ignored\n",
                        "an IP is available" },
                nullptr },
        { "a pool has only such a range", POOL("x", "addresses: [10.0.0.1-fd00::1]"),
                { "pool x is invalid: invalid IP range", nullptr }, nullptr },
        { "a range from IPv6 to IPv4", POOL("x", "addresses: [fd00::1-10.0.0.1, 192.168.1.9/32]"),
                { "pool x is invalid: invalid IP range", nullptr }, nullptr },
        { "a range without a valid end", POOL("x", "addresses: [10.0.0.1-10.0.0, 192.168.1.9/32]"),
                { "pool x is invalid: invalid IP range", nullptr }, nullptr },
        { "a routed pool", ROUTED_POOL("lan", "10.9.9.0/24") SERVICE("web", INGRESS_IP("10.9.9.1"), ""),
                { "no problems\n", nullptr }, nullptr },
        { "host bits", POOL("lan", "addresses: [192.168.1.240/24]"), { HOST_BITS, nullptr }, nullptr },
        { "Pod Security rejects the speakers",
                COMPONENT_POD("c", "controller", "n1", "True", "") NAMESPACE_ENFORCING("baseline"),
                { "PROBLEMS\n  Pod   speaker   no speaker is running: " POD_SECURITY_ADVICE "\n", nullptr },
                nullptr },
        { "an interface that no node has", L2ADV("ad", "interfaces: [eth7]"),
                { "L2Advertisement   ad         no selected node has a usable interface named \"eth7\". Correct spec.interfaces; `kubectl metallb speakers` lists the interfaces\n",
                        "IPAddressPool     lan        no valid L2Advertisement selects this pool, so its IPs are not announced; naming no existing interface: \"ad\". Create or correct an L2Advertisement in the pool's namespace\n" },
                "no problems" },
        { "the elected node does not announce", L2STATUS("''"),
                { "no speaker has reported announcing it yet", "1 of type LoadBalancer, 0 announced" },
                "no problems" },
        { "an owner keeps its IP with --failback-delay=never",
                ALL_PODS("True", "") L2STATUS("n2")
                        REPORT_WITH("1", "\"ring\":{\"alive\":2,\"nofailback\":true},"),
                { "no problems\n", "2 alive, no failback" }, "waits" },
        { "a speaker restarts", ALL_PODS("True", "") REPORT_WITH("2", N1_AWAITED),
                { "the speaker is restarting, and its node keeps its IPs",
                        "1 of type LoadBalancer, 1 announced" },
                "is elected" },
        { "port 7946 is closed",
                MEMBER_COUNTS("n1", "\"alive\":1,\"dead\":1") MEMBER_COUNTS("n2", "\"alive\":1"),
                { "Speaker   n1   the speaker can reach 0 of 1 other speakers. Open the memberlist port (7946 by default) between the nodes for TCP and UDP\n",
                        "Speaker   n2   the speaker can reach 0 of 1 other speakers" },
                "no problems" },
        { "no speaker is isolated",
                MEMBER_COUNTS("n1", "\"alive\":2") MEMBER_COUNTS("n2", "\"alive\":1,\"suspect\":1"),
                { "no problems\n", nullptr }, nullptr },
        { "Services of another class",
                OTHER_CLASS_SERVICE("a", "") OTHER_CLASS_SERVICE("b", INGRESS_IP("10.0.0.1")),
                { "1 of type LoadBalancer, 1 announced; 2 of another loadBalancerClass, 1 of them without an IP\n",
                        nullptr },
                nullptr },
        /* A free IP that a pending Service would get must still be counted as free. */
        { "a pending Service uses no IP", SERVICE("late", "", ""),
                { "shop/late   no external IP: an IP is available, but",
                        "192.168.1.240-192.168.1.241   1        1" },
                "no IP is free" },
};

static int run_status(struct buf *out, const struct snapshot *s, enum cli_format f)
{
        struct cli_output p = { .buf = out };
        struct model m;
        int r = model_init(&m, s);

        if (r < 0)
                return r;
        p.arena = m.arena;
        r = cli_cmd_status(&p, &m, f, nullptr);
        model_fini(&m);
        return r;
}

TEST(status_prints_expected_text, .rows = ARRAY_LEN(cases))
{
        CLEANUP(buf_fini) struct buf out = {};
        struct snapshot s;

        fixture_build(&s, cases[_i].objects);
        ck_assert_int_eq(run_status(&out, &s, CLI_FORMAT_TEXT), 0);
        for (size_t i = 0; i < 2 && cases[_i].has[i]; i++)
                ck_assert_msg(
                        strstr(buf_str(&out), cases[_i].has[i]), "%s:\n%s", cases[_i].name, buf_str(&out));
        ck_assert_msg(!cases[_i].lacks || !strstr(buf_str(&out), cases[_i].lacks), "%s:\n%s", cases[_i].name,
                buf_str(&out));
        snapshot_fini(&s);
}

/* "elected" ignores faults, and "candidates" does not. The second move is older than the Service. */
TEST(document_has_fitness_and_moves)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct snapshot s;

        fixture_build(&s,
                L2STATUS("n2") REPORT_WITH("1", UNFIT("notForwarding")) REPORT_WITH("2",
                        "\"moves\":[" MOVE("192.168.1.240", "n1", "notForwarding", "1799999990") "," MOVE(
                                "192.168.1.240", "n1", "nodeDown", "1700000000") "],"));
        ck_assert_int_eq(run_status(&out, &s, CLI_FORMAT_YAML), 0);
        ck_assert_msg(strstr(buf_str(&out), "    elected: \"n1\"\n    announcedBy: \"n2\"\n") &&
                        strstr(buf_str(&out),
                                "    candidates:\n"
                                "    - node: \"n2\"\n      fitness: \"fit\"\n"
                                "    - node: \"n1\"\n      fitness: \"notForwarding\"\n"
                                "    moves:\n"
                                "    - unixTime: 1799999990\n      from: \"n1\"\n      to: \"n2\"\n      cause: \"notForwarding\"\n"
                                "pools:"),
                "%s", buf_str(&out));
        snapshot_fini(&s);
}

UNIT_MAIN();
