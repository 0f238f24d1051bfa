/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for `kubectl metallb who`, which explains the state of one IP. */
#include "cli/commands/commands.h"
#include "test/unit/cli/fixture.h"

#define DUAL_STACK \
        "---\napiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\naddressType: IPv6\n" \
        "metadata: {name: web-6, namespace: shop, labels: {kubernetes.io/service-name: web}}\nendpoints: [{nodeName: n1}]\n" \
        "---\napiVersion: v1\nkind: Service\n" SHOP_META( \
                "web") "spec: {type: LoadBalancer, clusterIPs: [10.96.0.5, 'fd00:96::5'], ports: [{port: 80}]}\n" \
                       "status: {loadBalancer: {ingress: [{ip: 192.168.1.240}, {ip: 'fd00::1'}]}}\n" POOL( \
                               "six", "addresses: ['fd00::/120']")

#define OFF_SUBNET_NOTE "fd00::1 is outside every node's subnet, so clients need a route to it"

static const struct {
        const char *name, *objects, *ip, *lines; /* lines is the expected start of the output. */
} cases[] = {
        { "fine", "", "192.168.1.240", "shop/web: 192.168.1.240 is announced by n1\n\nRANK" },
        { "free", "", "192.168.1.241",
                "192.168.1.241 is in pool lan (192.168.1.240-192.168.1.241) and is not assigned\n" },
        { "in externalIPs",
                "---\napiVersion: v1\nkind: Service\nmetadata: {name: x, namespace: a}\n"
                "spec: {type: ClusterIP, externalIPs: [10.0.0.1, 192.168.1.241]}\n",
                "192.168.1.241",
                "192.168.1.241 is in spec.externalIPs of a/x\n"
                "192.168.1.241 is in pool lan " },
        { "reserved",
                "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\n"
                "metadata: {name: big, namespace: metallb-system, annotations: {metallb.io/reserved-addresses: "
                "'10.0.0.1, 10.0.0.4-10.0.0.6'}}\nspec: {addresses: [10.0.0.0/24]}\n",
                "10.0.0.5",
                "10.0.0.5 is reserved in pool big and is never assigned\n10.0.0.5 is in pool big " },
        { "one of two is fine", DUAL_STACK L2ADV("ad", "ipAddressPools: [six]"), "fd00::1",
                "shop/web: fd00::1 is announced by n1; " OFF_SUBNET_NOTE "\n"
                "  192.168.1.240 is not announced: no L2Advertisement covers pool \"lan\". Create an L2Advertisement for the pool in namespace metallb-system\n\nRANK" },
        { "the other is not", DUAL_STACK L2ADV("ad", "ipAddressPools: [six]"), "192.168.1.240",
                "shop/web: 192.168.1.240 is not announced: no L2Advertisement covers pool \"lan\". Create an L2Advertisement for the pool in namespace metallb-system\n"
                "  " OFF_SUBNET_NOTE "\n  fd00::1 is announced by n1\n\n"
                "RANK   NODE   FITNESS   SELECTED BY   ROLE FOR 192.168.1.240\n"
                "-      n1     -         -             eligible, but the IP is not announced\n" },
        { "a Service of another class",
                "---\napiVersion: v1\nkind: Service\nmetadata: {name: x, namespace: a}\n"
                "spec: {type: LoadBalancer, loadBalancerClass: p/q}\n" INGRESS_IP("192.168.1.241"),
                "192.168.1.241",
                "a/x has 192.168.1.241: not handled by this installation: the loadBalancerClass is \"p/q\", but the controller handles only Services without a class. Recreate the Service with a matching loadBalancerClass\n"
                "192.168.1.241 is in pool lan (192.168.1.240-192.168.1.241) and is not assigned by this installation\n" },
        { "a node's own, written by ServiceLB",
                "---\napiVersion: v1\nkind: Node\nmetadata: {name: n2}\n"
                "status: {addresses: [{type: InternalIP, address: 192.168.1.241}]}\n"
                "---\napiVersion: v1\nkind: Service\nmetadata: {name: x, namespace: a, uid: u}\n"
                "spec: {type: LoadBalancer, clusterIP: 10.96.0.7, ports: [{port: 80}]}\n" INGRESS_IP(
                        "192.168.1.241"),
                "192.168.1.241",
                "a/x: not handled by this installation: the status contains node IPs 192.168.1.241, as written by k3s ServiceLB" },
        { "a node's own beside one of ours",
                "---\napiVersion: v1\nkind: Node\nmetadata: {name: n2}\n"
                "status: {addresses: [{type: InternalIP, address: 192.168.1.241}]}\n"
                "---\napiVersion: v1\nkind: Service\n" SHOP_META(
                        "web") "spec: {type: LoadBalancer, clusterIP: 10.96.0.5, ports: [{port: 80}]}\n"
                               "status: {loadBalancer: {ingress: [{ip: 192.168.1.240}, {ip: 192.168.1.241}]}}\n",
                "192.168.1.241",
                "shop/web: 192.168.1.241 is not announced: the IP belongs to a node. Request another IP\n" },
        { "both are fine", DUAL_STACK L2ADV("ad", ""), "fd00::1",
                "shop/web: fd00::1 is announced by n1; " OFF_SUBNET_NOTE "\n\nRANK" },
};

#define FORMER_OWNER(name, type, ips, status) \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: " name ", namespace: a}\nspec: {type: " type \
        "}\nstatus: {conditions: [{type: metallb.io/FormerIPs, status: 'True', message: 'Most recent first: " ips \
        "'}]" status "}\n"

TEST(who_names_the_services_that_had_the_ip, .rows = 2)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct cli_output p = { .buf = &out, .format = _i ? CLI_FORMAT_JSON : CLI_FORMAT_TEXT };
        struct snapshot s;
        struct model m;

        fixture_build(&s,
                FORMER_OWNER("had", "ClusterIP", "10.0.0.2, 10.0.0.1", "")
                        FORMER_OWNER("other", "ClusterIP", "10.0.0.11", "") FORMER_OWNER("has",
                                "LoadBalancer", "10.0.0.1", ", loadBalancer: {ingress: [{ip: 10.0.0.1}]}"));
        ck_assert_int_eq(model_init(&m, &s), 0);
        p.arena = m.arena;
        ck_assert_int_eq(cli_cmd_who(&p, &m, "10.0.0.1", nullptr), 0);
        if (_i)
                ck_assert_msg(strstr(buf_str(&out), "\"formerIPOf\": [\n        \"a/had\"\n    ]"), "%s",
                        buf_str(&out));
        else
                ck_assert_str_eq(
                        strstr(buf_str(&out), "10.0.0.1 is a former"), "10.0.0.1 is a former IP of a/had\n");
        model_fini(&m);
        snapshot_fini(&s);
}

TEST(who_gives_the_time_and_the_cause_of_a_loss, .rows = 2)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct cli_output p = { .buf = &out, .format = _i ? CLI_FORMAT_YAML : CLI_FORMAT_TEXT };
        const char *want = _i ? "cause: \"configuration\"\n  time: \"2027-01-02T03:04:05Z\""
                              : "a/had (taken away by the configuration at 2027-01-02T03:04:05Z)\n";
        struct snapshot s;
        struct model m;

        fixture_build(&s,
                FORMER_OWNER("had", "ClusterIP",
                        "10.0.0.1 (taken away by the configuration at 2027-01-02T03:04:05Z)", ""));
        ck_assert_int_eq(model_init(&m, &s), 0);
        p.arena = m.arena;
        ck_assert_int_eq(cli_cmd_who(&p, &m, "10.0.0.1", nullptr), 0);
        ck_assert_msg(strstr(buf_str(&out), want), "%s", buf_str(&out));
        model_fini(&m);
        snapshot_fini(&s);
}

TEST(who_describes_the_given_ip, .rows = ARRAY_LEN(cases))
{
        CLEANUP(buf_fini) struct buf out = {};
        struct cli_output p = { .buf = &out };
        struct snapshot s;
        struct model m;

        fixture_build(&s, cases[_i].objects);
        ck_assert_int_eq(model_init(&m, &s), 0);
        p.arena = m.arena;
        ck_assert_int_eq(cli_cmd_who(&p, &m, cases[_i].ip, nullptr), 0);
        ck_assert_msg(strncmp(buf_str(&out), cases[_i].lines, strlen(cases[_i].lines)) == 0, "%s:\n%s",
                cases[_i].name, buf_str(&out));
        model_fini(&m);
        snapshot_fini(&s);
}

UNIT_MAIN();
