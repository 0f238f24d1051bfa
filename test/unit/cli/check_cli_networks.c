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
#define NEW_ADDRESS ALL_PODS("True", "") ALONE("1", "2", "") ALONE("2", "1", "\"unbound\":\"192.168.1.2\",")
#define ADDRESS_ADVICE "Node n2 no longer has its speaker's bind address 192.168.1.2. Delete that speaker Pod"
#define N2_HAS(ip)     NODE(META("n2") "status: {addresses: [{type: InternalIP, address: " ip "}]}\n")
#define EXCLUDED_N2_HAS(ip) \
        NODE("metadata: {name: n2, labels: {" EXCLUDE_LABEL \
             ": ''}}\nstatus: {addresses: [{type: InternalIP, address: " ip "}]}\n")
#define CUT_OFF ALL_PODS("True", "") ALONE("1", "2", "") ALONE("2", "1", "")
#define CAPTURED \
        N2_HAS("192.168.1.240") \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: web, namespace: shop, annotations: " \
        "{metallb.io/ip-allocated-from-pool: lan}}\nspec: {type: LoadBalancer, clusterIP: 10.96.0.5}\n" INGRESS_IP( \
                "192.168.1.240")
#define SEES(n, other, state) "{\"n\":\"n" n "\",\"s\":\"alive\"},{\"n\":\"n" other "\",\"s\":\"" state "\"}"
/* The speakers of n@a and n@b reach each other, but not that of n@dead. */
#define VIEW(a, b, dead) \
        REPORT_WITH(a, \
                "\"ring\":{\"joined\":true,\"alive\":2,\"dead\":1,\"members\":[{\"n\":\"n" a \
                "\",\"s\":\"alive\"}," SEES(b, dead, "dead") "]},")
#define ONE_DEAD(a, b, dead) \
        NODE(META("n3")) \
        ALL_PODS("True", "") \
        COMPONENT_POD("s3", "speaker", "n3", "True", "") VIEW(a, b, dead) VIEW(b, a, dead)
#define ON_SUBNET(subnet, ip) \
        POOL("lan", "addresses: ['" subnet "']") \
        SERVICE("web", INGRESS_IP("'" ip "'"), "") \
        SPEAKER("n1", \
                "{\"v\":1,\"links\":[{\"n\":\"eth0\",\"mac\":\"02:00:00:00:00:01\",\"up\":true,\"nets\":[\"" subnet \
                "\"]}]}")
#define BROADCAST  "10.213.0.31 is the broadcast address of the nodes' subnet 10.213.0.0/27"
#define IPVS_CAUSE "Service shop/web has the IP 192.168.1.240 of node n2. In IPVS mode"
#define N2_DOWN    "Node n2 is down, or its speaker is unreachable. If the node is up, the cause may be that "
#define BEHIND_NAT(name, type) \
        NODE(META(name) "status: {addresses: [{type: " type ", address: 10.0.2.15}]}\n")
#define ONE_ADDRESS BEHIND_NAT("n1", "InternalIP") BEHIND_NAT("n2", "InternalIP")
#define NEVER_MET(n) \
        REPORT_WITH(n, \
                "\"ring\":{\"joined\":true,\"alive\":1,\"members\":[{\"n\":\"n" n "\",\"s\":\"alive\"}]},")
#define VAGRANT ONE_ADDRESS ALL_PODS("True", "") NEVER_MET("1") NEVER_MET("2")
#define VAGRANT_NODE(n) \
        BEHIND_NAT("n" n, "InternalIP") COMPONENT_POD("s" n, "speaker", "n" n, "True", "") NEVER_MET(n)
#define NODE_IP_ADVICE \
        "Nodes n1 and n2 have the same address 10.0.2.15. Give each kubelet its own with --node-ip"
/* The fixture's time is 08:00:00. */
#define CALICO_DOWN(time) \
        NODE(META( \
                "n2") "status: {conditions: [{type: NetworkUnavailable, status: 'True', reason: CalicoIsDown, " \
                      "lastTransitionTime: '2027-01-15T" time "Z'}]}\n")

#define DAEMONSET(metadata, pod) \
        "---\napiVersion: apps/v1\nkind: DaemonSet\nmetadata: {" metadata "}\nspec: {template: {spec: {" pod \
        "}}}\n"
#define SPEAKERS_IN(ns, container) \
        DAEMONSET("name: speaker, namespace: " ns ", labels: {component: speaker}", \
                "hostNetwork: true, containers: [{" container "}]")
#define SPEAKERS(container) SPEAKERS_IN("metallb-system", container)
#define PORT_VARIABLE(port) "env: [{name: METALLB_ML_BIND_PORT, value: '" port "'}]"
#define OWN_FLAG            "args: [--metrics-plain-http=false]"
#define SWARM(pod)          DAEMONSET("name: swarm, namespace: kube-system", pod)
#define SWARM_ON(port) \
        SWARM("hostNetwork: true, containers: [{ports: [{containerPort: 80}]}, {ports: [{containerPort: " port \
              "}]}]")
#define CLASH(port) \
        "FAIL      port 7946           kube-system/swarm uses host port " port ", which the speakers require"
#define RETIRED \
        "See `kubectl get pods -n metallb-system -o wide`. If node n2 is gone for good, run `kubectl delete node n2`"
#define N2_READY(status) \
        NODE(META( \
                "n2") "status: {addresses: [{type: InternalIP, address: 192.168.1.240}], conditions: [{type: Ready, status: '" status \
                      "'}]}\n")
#define N2_IS_DOWN ALL_PODS("True", "") COMPONENT_POD("s2", "speaker", "n2", "False", "") SPEAKER("n2", "")
/* Node n@n has eth0 in 10.0.0.0/24, and the interface @name in @subnet. */
#define SECOND_LINK(n, name, subnet) \
        SPEAKER("n" n, \
                "{\"v\":1,\"links\":[{\"n\":\"eth0\",\"mac\":\"02:00:00:00:00:0" n \
                "\",\"up\":true,\"nets\":[\"10.0.0.0/24\"]}," \
                "{\"n\":\"" name "\",\"mac\":\"02:00:00:00:01:0" n "\",\"up\":true,\"nets\":[\"" subnet \
                "\"]}]}")
#define LAN_ON(name)   SECOND_LINK("1", name, "192.168.1.0/24") SECOND_LINK("2", name, "192.168.1.0/24")
#define ONLY_ETH0      L2ADV("ad", "interfaces: [eth0]")
#define N1_LAN_ON_ETH1 SECOND_LINK("1", "eth1", "192.168.1.0/24") ONLY_ETH0
#define UNSELECTED(subject, node) \
        "no L2Advertisement for " subject " selects interface eth1 of node " node \
        ", which is in its subnet 192.168.1.0/24, so clients there cannot reach it. "
#define ADD_ETH1      "Add eth1 to spec.interfaces"
#define NOT_SELECTED  "selects interface"
#define N2_HAS_NO_LAN SECOND_LINK("2", "eth1", "10.1.0.0/24")
#define ONLY_N2 \
        NODE("metadata: {name: n2, labels: {a: b}}\n") \
        L2ADV("ad", "nodeSelectors: [{matchLabels: {a: b}}]") L2STATUS("n2")
#define N2_POD(status) \
        "---\napiVersion: v1\nkind: Pod\nmetadata: {name: s2, namespace: metallb-system, labels: {component: speaker}}\n" \
        "spec: {nodeName: n2, containers: [{name: speaker}]}\nstatus: {" status "}\n"
#define N2_WAITS(phase, reason, more) \
        N2_POD("phase: " phase ", containerStatuses: [{name: speaker, state: {waiting: {reason: " reason \
               "}}" more "}]")
#define N2_LACKS_IMAGE N2_WAITS("Pending", "ErrImageNeverPull", "")
#define N2_DEAD        ONE_DEAD("1", "3", "2")
#define NO_IMAGE "n2   the kubelet cannot use the image for Pod s2 (ErrImageNeverPull). If your Helm values"

enum command { WHY, STATUS, CHECK };

static const struct {
        enum command command;
        const char *objects, *has, *lacks;
} cases[] = {
        { WHY, TUNNEL_ONLY("1"), "interface eth0 of node n1 is down", nullptr },
        { WHY, TUNNEL_ONLY("1") TUNNEL_ONLY("2") L2ADV("ad", "interfaces: [vxlan.calico]"),
                "is announced by n1", "is down" },
        { WHY, SLICE("web-2", "IPv6", "{nodeName: n2}, {nodeName: n1}"),
                "endpoints   n1: 1 ready, n2: 1 ready\n", nullptr },
        { WHY, SLICE("web-2", "IPv4", "{nodeName: n1}"), "endpoints   n1: 2 ready, n2: 1 ready\n", nullptr },
        { WHY, SLICE("web-1", "IPv6", "{nodeName: n1}"), "endpoints   n1: 1 ready\n", nullptr },
        { WHY, SLICE("web-1", "IPv4", ""), "endpoints   none\n", nullptr },
        { WHY, SLICE("web-2", "IPv6", "{nodeName: n2}"),
                "endpoints   n1: 1 ready, n2: 1 ready (IPv4); n2: 1 ready (IPv6)\n", nullptr },
        { WHY, CALICO_DOWN("07:59:01"), "is announced by n1", "NetworkUnavailable" },
        { WHY, CALICO_DOWN("07:59:00"), "NetworkUnavailable", nullptr },
        { WHY, CUT_OFF CAPTURED, IPVS_CAUSE, "Open the memberlist port" },
        { STATUS, CUT_OFF CAPTURED, IPVS_CAUSE, "Open the memberlist port" },
        { CHECK, CUT_OFF CAPTURED, "node IP             n1 can reach 0 of 1 other speakers. " IPVS_CAUSE,
                "Open the memberlist port" },
        { STATUS, ONE_DEAD("1", "2", "3") CAPTURED,
                "n3   the other speakers cannot reach this speaker. If the node is up", "IPVS" },
        { CHECK, ONE_DEAD("1", "2", "3") CAPTURED, "n2 reports n3 as dead", "IPVS mode" },
        { STATUS, ONE_DEAD("1", "3", "2") CAPTURED COMPONENT_POD("s2", "speaker", "n2", "False", ""),
                N2_DOWN IPVS_CAUSE, nullptr },
        { STATUS, ONE_DEAD("1", "3", "2") CAPTURED, "cannot reach this speaker. " N2_DOWN, nullptr },
        { WHY, VAGRANT, NODE_IP_ADVICE, "7946" },
        { WHY, VAGRANT L2STATUS_NAMED("l2-b", "n2"), "cannot reach each other. " NODE_IP_ADVICE, "7946" },
        { STATUS, VAGRANT, NODE_IP_ADVICE, "7946" },
        { CHECK, VAGRANT, "node IP             n1 can reach 0 of 1 other speakers. " NODE_IP_ADVICE, "7946" },
        { CHECK, VAGRANT VAGRANT_NODE("3") VAGRANT_NODE("4") VAGRANT_NODE("5") VAGRANT_NODE("6"),
                "node IP             ... and 1 more", "7946" },
        { STATUS, VAGRANT N2_HAS("10.0.2.16"), "Open the memberlist port", "--node-ip" },
        { STATUS, VAGRANT BEHIND_NAT("n2", "ExternalIP"), "Open the memberlist port", "--node-ip" },
        /* The Node n3 is left over from a machine that n1 has replaced. */
        { STATUS, CUT_OFF BEHIND_NAT("n1", "InternalIP") BEHIND_NAT("n3", "InternalIP"),
                "Open the memberlist port", "--node-ip" },
        { STATUS, ONE_DEAD("1", "2", "3") ONE_ADDRESS, "If the node is up", "--node-ip" },
        { WHY, ON_SUBNET("10.213.0.0/27", "10.213.0.31"), BROADCAST, nullptr },
        { CHECK, ON_SUBNET("10.213.0.0/27", "10.213.0.31"), "Service shop/web: " BROADCAST, nullptr },
        { CHECK, ON_SUBNET("10.213.0.0/27", "10.213.0.31") L2ADV("ad", "ipAddressPools: [other]"), "subnets",
                "broadcast" },
        { CHECK, ON_SUBNET("10.213.0.0/27", "10.213.0.31") POOL("lan", "addresses: [10.213.0.0/28]"),
                "subnets", "broadcast" },
        { WHY, ON_SUBNET("10.213.0.0/26", "10.213.0.31"), "is announced by", "broadcast" },
        { WHY, ON_SUBNET("10.213.0.30/31", "10.213.0.31"), "is announced by", "broadcast" },
        { WHY, ON_SUBNET("fd00::/16", "fd00:ffff:ffff:ffff:ffff:ffff:ffff:ffff"), "is announced by",
                "broadcast" },
        { WHY, LAN_ON("eth1") ONLY_ETH0, "shop/web: " UNSELECTED("192.168.1.240", "n1") ADD_ETH1, nullptr },
        { STATUS, LAN_ON("eth1") ONLY_ETH0, UNSELECTED("the pool", "n1") ADD_ETH1, nullptr },
        { CHECK, LAN_ON("eth1") ONLY_ETH0,
                "warning   subnets             pool lan: " UNSELECTED("the pool", "n1") ADD_ETH1,
                "every pool is in" },
        { CHECK, LAN_ON("eth1") ONLY_ETH0 POOL("lan", "addresses: [10.0.0.250-192.168.1.240]"),
                UNSELECTED("the pool", "n1"), nullptr },
        { CHECK,
                LAN_ON("eth1") ONLY_ETH0 POOL("lan", "addresses: [10.0.0.250/32, 192.168.1.240-192.168.2.1]"),
                UNSELECTED("the pool", "n1"), nullptr },
        { STATUS, LAN_ON("eth1"), "no problems", nullptr },
        { STATUS, LAN_ON("eth1") ONLY_ETH0 L2ADV("more", "interfaces: [eth1]"), "no problems", nullptr },
        { WHY,
                LAN_ON("eth1") ONLY_ETH0 L2ADV(
                        "more", "interfaces: [eth1], serviceSelectors: [{matchLabels: {a: b}}]"),
                UNSELECTED("192.168.1.240", "n1"), nullptr },
        { STATUS, LAN_ON("eth1") ONLY_ETH0 ROUTED_POOL("lan", "192.168.1.240/31"), "no problems", nullptr },
        { STATUS, LAN_ON("cni0"), "no problems", nullptr },
        { STATUS, SECOND_LINK("1", "eth1", "192.168.1.240/32") N2_HAS_NO_LAN ONLY_ETH0, "SERVICES",
                NOT_SELECTED },
        { STATUS, LAN_ON("eth1") L2ADV("ad", "interfaces: [eth7]"), "no interface eth7", NOT_SELECTED },
        { STATUS, SPEAKER("n1", TWO_LINKS) SPEAKER("n2", TWO_LINKS) ONLY_ETH0, "no problems", nullptr },
        /* The selected interface of n2 is in the subnet, which helps only if n2 has the IP. */
        { STATUS, N1_LAN_ON_ETH1 L2STATUS("n2"), "no problems", nullptr },
        { WHY,
                N1_LAN_ON_ETH1 ENDPOINTSLICE("{nodeName: n1}")
                        SERVICE("web", INGRESS_IP("192.168.1.240"), ", externalTrafficPolicy: Local"),
                UNSELECTED("192.168.1.240", "n1"), nullptr },
        /* The interfaces of n2 are unknown. */
        { CHECK, N1_LAN_ON_ETH1 SPEAKER("n2", ""), "subnets", NOT_SELECTED },
        { STATUS, N1_LAN_ON_ETH1 SPEAKER("n2", "") L2STATUS("n2"), "SERVICES", NOT_SELECTED },
        { WHY, LAN_ON("eth1") N2_HAS_NO_LAN ONLY_N2,
                UNSELECTED("192.168.1.240", "n1") "Select that node in spec.nodeSelectors", nullptr },
        { CHECK,
                LAN_ON("eth1")
                        ONLY_N2 L2ADV("ad", "interfaces: [eth0], nodeSelectors: [{matchLabels: {a: b}}]"),
                UNSELECTED("the pool", "n2") ADD_ETH1, nullptr },
        { STATUS, N2_DEAD N2_LACKS_IMAGE, NO_IMAGE, "7946" },
        { STATUS, N2_DEAD N2_LACKS_IMAGE, "n2     not ready", "unreachable" },
        { STATUS, ALL_PODS("True", "") N2_LACKS_IMAGE, NO_IMAGE, nullptr },
        { STATUS, N2_DEAD N2_WAITS("Running", "ErrImageNeverPull", ""), NO_IMAGE, "7946" },
        /* The report of a large cluster lists only the members that are not alive. */
        { STATUS,
                ALL_PODS("True", "") REPORT_WITH("1", "\"ring\":{\"joined\":true,\"alive\":1},")
                        N2_LACKS_IMAGE,
                NO_IMAGE, "7946" },
        { STATUS, N2_DEAD N2_WAITS("Pending", "ImagePullBackOff", ""),
                "n2   the speaker has not started. See `kubectl describe pod -n metallb-system s2`", "7946" },
        { STATUS, N2_DEAD N2_WAITS("Running", "CrashLoopBackOff", ", lastState: {terminated: {}}"),
                "n2   the speaker has exited. See `kubectl logs -n metallb-system s2`", "7946" },
        { STATUS,
                N2_DEAD N2_POD("phase: Running, containerStatuses: [{name: speaker, state: {running: {}}}]"),
                "If the node is up, open the memberlist port", nullptr },
        { STATUS,
                ALL_PODS("True", "") REPORT_WITH("1",
                        "\"ring\":{\"joined\":true,\"members\":[{\"n\":\"n2\",\"s\":\"left\",\"awaited\":true}]},")
                        N2_WAITS("Pending", "ContainerCreating", ""),
                "the speaker is restarting", "has not started" },
        { CHECK, SWARM_ON("7946"), CLASH("7946"), nullptr },
        { CHECK, SPEAKERS("") SWARM_ON("7946"), CLASH("7946"), nullptr },
        { CHECK, SPEAKERS(PORT_VARIABLE("7000")) SWARM_ON("7946"), "port 7946", "swarm" },
        { CHECK, SPEAKERS(OWN_FLAG ", " PORT_VARIABLE("7000")) SWARM_ON("7000"), CLASH("7000"), nullptr },
        { CHECK, SPEAKERS("args: [--ml-bindport, '7001'], " PORT_VARIABLE("7000")) SWARM_ON("7001"),
                CLASH("7001"), nullptr },
        { CHECK, SPEAKERS(PORT_VARIABLE("eighty")) SWARM_ON("7946"), CLASH("7946"), nullptr },
        { CHECK, SPEAKERS(PORT_VARIABLE("72536")) SWARM_ON("7946"), CLASH("7946"), nullptr },
        { CHECK, SWARM_ON("73482"), "port 7946", "swarm" },
        { CHECK, SPEAKERS_IN("other", PORT_VARIABLE("7000")) SWARM_ON("7946"), CLASH("7946"), nullptr },
        { CHECK,
                SPEAKERS(PORT_VARIABLE("7000"))
                        SWARM("containers: [{ports: [{containerPort: 80, hostPort: 7000}]}]"),
                CLASH("7000"), nullptr },
        { CHECK, SPEAKERS(PORT_VARIABLE("7000")) SWARM("containers: [{ports: [{containerPort: 7000}]}]"),
                "port 7946", "swarm" },
        { CHECK, SPEAKERS("ports: [{containerPort: 7946}]"), "port 7946", "uses host port" },
        { CHECK,
                DAEMONSET("name: other, namespace: metallb-system",
                        "containers: [{ports: [{hostPort: 7946}]}]"),
                "metallb-system/other uses host port 7946", nullptr },
        /* The chart omits these variables if memberlist is off. */
        { CHECK, SPEAKERS(OWN_FLAG) SWARM_ON("7946"), "port 7946", "swarm" },
        { CHECK, SPEAKERS(OWN_FLAG) SWARM("containers: [{ports: [{containerPort: 80}]}]"), "port 7946",
                "swarm" },
        { CHECK, SPEAKERS(OWN_FLAG ", env: [{name: METALLB_ML_LABELS, value: a=b}]") SWARM_ON("7946"),
                CLASH("7946"), nullptr },
        { WHY, N2_IS_DOWN CAPTURED, RETIRED, nullptr },
        { WHY, N2_IS_DOWN CAPTURED N2_READY("Unknown"), RETIRED, nullptr },
        { WHY, N2_IS_DOWN CAPTURED N2_READY("True"), "See `kubectl get pods -n metallb-system -o wide`\n",
                "delete node" },
        { WHY, ALL_PODS("True", "") CAPTURED EXCLUDED_N2_HAS("192.168.1.240"), "Remove the label",
                "delete node" },
        { WHY, N2_IS_DOWN L2ADV("ad", "nodeSelectors: [{matchLabels: {a: b}}]"), "no running speaker on n2",
                "delete node" },
        { CHECK, CUT_OFF N2_HAS("192.168.1.241"), "Open the memberlist port", "IPVS mode" },
        { CHECK, ALL_PODS("True", "") CAPTURED, "port 7946", "IPVS mode" },
        { WHY,
                SERVICE("web",
                        "status: {loadBalancer: {ingress: [{ip: 192.168.1.240}]}, conditions: [{type: metallb.io/IPAllocated, status: 'True'}]}\n",
                        ""),
                "no annotation metallb.io/assigned-ips", nullptr },
        { WHY,
                N2_HAS("192.168.1.241") SERVICE("web", "", "")
                        SERVICE("other", INGRESS_IP("192.168.1.240"), ""),
                "or request the node's IP with the annotation metallb.io/loadBalancerIPs. That IP cannot fail over",
                nullptr },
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
        case WHY: return cli_cmd_why(out, m, "shop", "web", nullptr);
        case STATUS: return cli_cmd_status(out, m, CLI_FORMAT_TEXT, nullptr);
        default: return cli_cmd_check(out, m, nullptr, nullptr);
        }
}

TEST(output_names_the_cause, .rows = ARRAY_LEN(cases))
{
        CLEANUP(buf_fini) struct buf text = {};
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

/* Its CRDs lack ConfigurationState and ServiceBGPStatus, and before 0.14.6 it writes no ServiceL2Status. */
TEST(healthy_metallb_0_14_has_no_problem, .rows = 2)
{
        CLEANUP(buf_fini) struct buf text = {};
        struct cli_output out = { .buf = &text };
        struct snapshot s = SNAPSHOT_INIT;
        struct model m;

        memcpy(s.ns, "metallb-system", sizeof("metallb-system"));
        fixture_add_yaml(&s,
                NODE(META("n1")) NODE(META("n2")) POOL("lan", "addresses: [192.168.1.240/28]")
                        ALL_PODS("True", "") SERVICE("web", INGRESS_IP("192.168.1.240"), "")
                                ENDPOINTSLICE("{nodeName: n1}"));
        fixture_add_yaml(&s,
                _i == 0 ? L2ADV("ad", "")
                        : "apiVersion: metallb.io/v1beta1\nkind: BGPAdvertisement\n" INSTALL_META("ad") "---\napiVersion: metallb.io/v1beta2\nkind: BGPPeer\n" INSTALL_META(
                                  "r") "spec: {myASN: 1, peerASN: 2, peerAddress: 192.168.1.254}\n");
        snapshot_seal(&s);
        s.lists[SNAP_L2STATUS].state = s.lists[SNAP_L2ADV].state = SNAP_KNOWN;
        s.lists[SNAP_CONFSTATE].state = s.lists[SNAP_BGPSTATUS].state = SNAP_NOT_SERVED;
        s.now_s = 1800000000;
        ck_assert_int_eq(model_init(&m, &s), 0);
        out.arena = m.arena;
        ck_assert_int_ge(run_command(&out, &m, STATUS), 0);
        ck_assert_msg(!strstr(buf_str(&text), "PROBLEMS"), "%s", buf_str(&text));
        model_fini(&m);
        snapshot_fini(&s);
}

UNIT_MAIN();
