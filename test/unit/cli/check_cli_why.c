/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for `kubectl metallb why`. Each case replaces some objects of the fixture cluster and gives the
 * expected first line of the output. */
#include <errno.h>
#include <string.h>

#include "cli/commands/commands.h"
#include "speaker/layer2/failover/event.h"
#include "test/unit/cli/fixture.h"

#define USE_CLASS_HINT         "Remove one of the two load balancers, or give each its own loadBalancerClass"
#define DISABLE_SERVICELB_HINT "Disable it with `k3s server --disable servicelb`"
#define NODE_AT(name, ip)      NODE(META(name) "status: {addresses: [{type: InternalIP, address: " ip "}]}\n")

#define NODE_IS(name, ready) NODE(META(name) "status: {conditions: [{type: Ready, status: '" ready "'}]}\n")
/* A report in which the speaker on @node sees the speaker on @other in the memberlist state @life. */
#define SEES(node, other, life, mac) \
        SPEAKER(node, \
                "{\"v\":1,\"ring\":{\"joined\":true,\"members\":[{\"n\":\"" other "\",\"s\":\"" life \
                "\"}]}," LINK("true", mac) "}")
#define N1_SEES(life) SEES("n1", "n2", life, "02:00:00:00:00:01")
#define N2_SEES(life) SEES("n2", "n1", life, "02:00:00:00:00:02")
#define ISOLATED_SPEAKER(node, mac) \
        SPEAKER(node, \
                "{\"v\":1,\"ring\":{\"alive\":1,\"members\":[{\"n\":\"" node \
                "\",\"s\":\"alive\"}]}," LINK("true", mac) "}")
#define SPLIT_BRAIN \
        "192.168.1.240 is announced by n1 and n2 at once (split brain), because their speakers cannot reach each other. Open the memberlist port (7946 by default) between the nodes for TCP and UDP"
#define BAD_SELECTOR  "{matchExpressions: [{key: a, operator: Foo}]}"
#define UNTIL_RESTART "192.168.1.240 is announced by n1, but only until the speakers restart: "
#define BAD_OPERATOR_ERROR \
        "unknown operator \"Foo\"; use In, NotIn, Exists or DoesNotExist. Correct that L2Advertisement"
#define SHARER(name, port) \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: " name \
        ", namespace: shop, labels: {app: " name "}, annotations: {metallb.io/allow-shared-ip: k}}\n" \
        "spec: {type: LoadBalancer, clusterIP: 10.96.0.5, ports: [{port: " port \
        "}]}\n" INGRESS_IP("192.168.1.240")
#define TWO_SHARERS \
        SHARER("web", "80") \
        SHARER("db", "81") \
        "---\napiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\n" \
        "metadata: {name: db-1, namespace: shop, labels: {kubernetes.io/service-name: db}}\nendpoints: [{nodeName: n1}]\n"
/* Limits the Service @app to @nodes, and takes the fixture's L2Advertisement away from the pool. */
#define ONLY_FOR(app, nodes) \
        NODE("metadata: {name: n1, labels: {host: n1}}\n") \
        NODE("metadata: {name: n2, labels: {host: n2}}\n") \
        L2ADV("ad", "ipAddressPools: [other]") \
        L2ADV(app, \
                "serviceSelectors: [{matchLabels: {app: " app "}}], " \
                "nodeSelectors: [{matchExpressions: [{key: host, operator: In, values: [" nodes "]}]}]")
#define ONLY_OTHER_POOL POOL("other", "addresses: [192.168.1.250/32]") L2ADV("ad", "ipAddressPools: [other]")
#define NOT_COVERED \
        "192.168.1.240 is not announced: no L2Advertisement covers pool \"lan\". Create an L2Advertisement for the pool in namespace metallb-system"
#define ANNOTATED(annotation) \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: web, namespace: shop, annotations: {metallb.io/" annotation \
        "}}\n" \
        "spec: {type: LoadBalancer, clusterIP: 10.96.0.5, ports: [{port: 80}]}\n" INGRESS_IP( \
                "192.168.1.240")
#define N2_NEXT \
        "192.168.1.240: interface eth0 of node n1 is down, so it fails over to n2, but no speaker has reported announcing it yet"
#define PODS(one, two) \
        COMPONENT_POD("s1", "speaker", "n1", one, "") COMPONENT_POD("s2", "speaker", "n2", two, "")
#define N1_OFF_SUBNET(keys) \
        SPEAKER("n1", \
                "{\"v\":2," keys \
                "\"links\":[{\"n\":\"eth0\",\"mac\":\"02:00:00:00:00:01\",\"up\":true,\"nets\":[\"10.0.0.0/8\"]}]}")
#define FAILBACK_AT(time) "\"ring\":{\"joined\":true,\"withhold\":" time "},"
#define NO_FAILBACK       "\"ring\":{\"joined\":true,\"alive\":2,\"nofailback\":true},"
#define N1_RESTARTS       PODS("False", "True") REPORT_WITH("2", N1_AWAITED)
#define STAYS_ON_N1       "192.168.1.240 stays on n1 while the speaker on that node restarts"

#define BLOCKED(nodes) \
        "the other speakers cannot reach the speaker on " nodes \
        ". If the node is up, open the memberlist port (7946 by default) between the nodes for TCP and UDP"
#define MEMBER(node, state) "{\"n\":\"" node "\",\"s\":\"" state "\",\"ours\":true}"
#define MEMBERS(n1, n2, n3) \
        "\"ring\":{\"joined\":true,\"members\":[" MEMBER("n1", n1) "," MEMBER("n2", n2) "," MEMBER( \
                "n3", n3) "]},"
#define SELFTEST(result, mac) \
        "\"wrong\":[{\"ip\":\"192.168.1.240\",\"s\":\"" result "\",\"mac\":\"" mac "\"}],"
#define N3_PARTITIONED(keys) \
        NODE(META("n3")) \
        REPORT_WITH("1", MEMBERS("alive", "alive", "dead")) \
        REPORT_WITH("2", MEMBERS("alive", "alive", "dead")) \
        REPORT_WITH("3", MEMBERS("dead", "dead", "alive") keys) \
        L2ADV("ad", "nodeSelectors: [{matchExpressions: [{key: a, operator: DoesNotExist}]}]") \
        NODE("metadata: {name: n3, labels: {a: b}}\n")
#define CAN_SHARE \
        ". Services with different ports can share an IP if they have the same annotation metallb.io/allow-shared-ip"

static const struct {
        const char *name, *objects, *summary;
} causes[] = {
        { "no problem", "", "192.168.1.240 is announced by n1" },
        { "only the anycast address of a reported subnet is free",
                POOL("six", "addresses: ['fd00::/128'], autoAssign: false") SPEAKER("n1",
                        "{\"v\":1,\"links\":[{\"n\":\"eth0\",\"mac\":\"02:00:00:00:00:01\",\"up\":true,\"nets\":[\"fd00::/64\"]}]}") "---\napiVersion: v1\nkind: Service\nmetadata: {name: web, namespace: shop, annotations: {metallb.io/address-pool: six}}\n"
                                                                                                                                     "spec: {type: LoadBalancer, clusterIP: 'fd96::5'}\n",
                "no external IP: pool \"six\" is full (0 of 1 IPv6 addresses in use, 1 reserved); fd00:: is the Subnet-Router anycast "
                "address, which is assigned only on request. Add a range to spec.addresses of the pool, or delete an unused Service" CAN_SHARE },
        { "missing advertisement", L2ADV("ad", "ipAddressPools: [other]"),
                "192.168.1.240 is not announced: no L2Advertisement covers pool \"lan\". Create an L2Advertisement for the pool in namespace metallb-system" },
        { "another pool is advertised", ONLY_OTHER_POOL,
                NOT_COVERED
                ". If Services should use another pool, set autoAssign: false on this one, and move "
                "this Service with the annotation metallb.io/address-pool\n" },
        { "the pool already has autoAssign: false",
                ONLY_OTHER_POOL POOL("lan", "addresses: [192.168.1.240/32], autoAssign: false"),
                NOT_COVERED "\n" },
        { "the Service requests the pool", ONLY_OTHER_POOL ANNOTATED("address-pool: lan"), NOT_COVERED "\n" },
        { "the Service requests the IP", ONLY_OTHER_POOL ANNOTATED("loadBalancerIPs: 192.168.1.240"),
                NOT_COVERED "\n" },
        { "the Service has a loadBalancerIP",
                ONLY_OTHER_POOL SERVICE(
                        "web", INGRESS_IP("192.168.1.240"), ", loadBalancerIP: 192.168.1.240"),
                NOT_COVERED "\n" },
        { "misspelled spread group", ANNOTATED("spreadGroup: dns"),
                "annotation spreadGroup is ignored: did you mean metallb.io/spread-group?\n  192.168.1.240 is announced by n1" },
        { "the pool does not allow the Service",
                POOL("lan", "addresses: [192.168.1.240/32], serviceAllocation: {namespaces: [other]}"),
                "the controller will release the Service's IP: pool \"lan\" does not allow the namespace\n  192.168.1.240 is announced by n1" },
        { "advertisement for other Services", L2ADV("ad", "serviceSelectors: [{matchLabels: {a: b}}]"),
                "192.168.1.240 is not announced: no L2Advertisement for pool \"lan\" selects this Service: "
                "serviceSelectors of ad do not match. Label the Service to match, or change the serviceSelectors" },
        { "invalid node selector", L2ADV("ad", "nodeSelectors: [" BAD_SELECTOR "]"),
                UNTIL_RESTART
                "no eligible node: no L2Advertisement of the pool selects n1, n2; L2Advertisement "
                "ad is invalid: nodeSelectors[0]: matchExpressions[0]: " BAD_OPERATOR_ERROR },
        { "invalid Service selector", L2ADV("ad", "serviceSelectors: [" BAD_SELECTOR "]"),
                UNTIL_RESTART
                "no L2Advertisement for pool \"lan\" selects this Service: "
                "serviceSelectors of ad do not match; L2Advertisement ad is invalid: serviceSelectors[0]: matchExpressions[0]: " BAD_OPERATOR_ERROR },
        { "invalid pool selector", L2ADV("ad", "ipAddressPoolSelectors: [" BAD_SELECTOR "]"),
                UNTIL_RESTART
                "no L2Advertisement covers pool \"lan\"; L2Advertisement ad is invalid: ipAddressPoolSelectors[0]: matchExpressions[0]: " BAD_OPERATOR_ERROR },
        { "invalid interfaces", L2ADV("ad", "interfaces: x"),
                UNTIL_RESTART "no L2Advertisement covers pool \"lan\"; L2Advertisement ad is invalid: "
                              "interfaces must be a list of strings. Correct that L2Advertisement" },
        { "invalid interfaces, and no node announces", L2ADV("ad", "interfaces: x") L2STATUS("''"),
                "192.168.1.240 is not announced: no L2Advertisement covers pool \"lan\"; L2Advertisement ad is invalid: "
                "interfaces must be a list of strings. Correct that L2Advertisement" },
        { "invalid advertisement of another pool",
                L2ADV("ad", "ipAddressPools: [other]")
                        L2ADV("odd", "ipAddressPools: [other], nodeSelectors: [" BAD_SELECTOR "]"),
                "192.168.1.240 is not announced: no L2Advertisement covers pool \"lan\". Create an L2Advertisement for the pool in namespace metallb-system\n" },
        { "shared IP and serviceSelectors", SHARER("web", "80") ONLY_FOR("web", "n1, n2"),
                "192.168.1.240 is announced by n1\n" },
        { "only one node is allowed for all Services on the IP",
                TWO_SHARERS ONLY_FOR("web", "n1, n2") ONLY_FOR("db", "n2") L2STATUS("n2"),
                "192.168.1.240 is announced by n2\n" },
        { "no node is allowed for all Services on the IP",
                TWO_SHARERS ONLY_FOR("web", "n1") ONLY_FOR("db", "n2"),
                "192.168.1.240 is announced by n1; no node is eligible for all Services that share 192.168.1.240, and n1 is eligible for 1 of 2\n" },
        { "exclude label on all", EXCLUDED("n1") EXCLUDED("n2"),
                "192.168.1.240 is not announced: no eligible node: n1, n2 have the label " EXCLUDE_LABEL
                ". Remove the label, or set the chart value speaker.ignoreExcludeLB=true" },
        { "exclude label on one", EXCLUDED("n2"),
                "192.168.1.240 is announced by n1; n2 has the label " EXCLUDE_LABEL },
        { "no endpoint", ENDPOINTSLICE(""),
                "192.168.1.240 is not announced: the Service has no endpoints: no running Pod matches its selector. Start the Pods, or correct spec.selector" },
        { "no ready endpoint", ENDPOINTSLICE("{nodeName: n1, conditions: {ready: false}}"),
                "192.168.1.240 is not announced: the Service has no ready endpoint (1 not ready). Check the readiness probes of its Pods" },
        { "local policy",
                SERVICE("web", INGRESS_IP("192.168.1.240"), ", externalTrafficPolicy: Local")
                        ENDPOINTSLICE("{nodeName: n9}"),
                "192.168.1.240 is not announced: no eligible node: externalTrafficPolicy is Local and no ready endpoint "
                "is on n1, n2. Run a Pod on an eligible node, or set externalTrafficPolicy to Cluster" },
        { "local policy without nodeName",
                SERVICE("web", INGRESS_IP("192.168.1.240"), ", externalTrafficPolicy: Local")
                        ENDPOINTSLICE("{addresses: [10.1.1.1]}"),
                "192.168.1.240 is not announced: externalTrafficPolicy is Local, and every ready endpoint lacks a nodeName. Set nodeName in the EndpointSlice, or set externalTrafficPolicy to Cluster" },
        { "local policy, partly without nodeName",
                SERVICE("web", INGRESS_IP("192.168.1.240"), ", externalTrafficPolicy: Local")
                        ENDPOINTSLICE("{addresses: [10.1.1.1]}, {nodeName: n1}"),
                "192.168.1.240 is announced by n1" },
        { "network unavailable",
                NODE(META("n1") "status: {conditions: [{type: NetworkUnavailable, status: 'True'}]}\n") NODE(
                        META("n2") "status: {conditions: [{type: NetworkUnavailable, status: 'True'}]}\n"),
                "192.168.1.240 is not announced: no eligible node: n1, n2 have the condition NetworkUnavailable. Check the network plugin (CNI) on those nodes" },
        { "no node selected", L2ADV("ad", "nodeSelectors: [{matchLabels: {a: b}}]"),
                "192.168.1.240 is not announced: no eligible node: no L2Advertisement of the pool selects n1, n2. Correct the nodeSelectors of the L2Advertisement" },
        { "link down, moved",
                SPEAKER("n1", "{\"v\":1," LINK("false", "02:00:00:00:00:01") "}") L2STATUS("n2"),
                "192.168.1.240 is announced by n2, but interface eth0 of node n1 is down. Check the node's network link" },
        { "link down on several standbys",
                NODE(META("n3")) SPEAKER("n2", "{\"v\":1," LINK("false", "02:00:00:00:00:02") "}")
                        SPEAKER("n3", "{\"v\":1," LINK("false", "02:00:00:00:00:03") "}"),
                "192.168.1.240 is announced by n1; n2, n3 have no working interface for the IP" },
        { "link down, no node announces",
                SPEAKER("n1", "{\"v\":1," LINK("false", "02:00:00:00:00:01") "}") "---\napiVersion: metallb.io/v1beta1\nkind: ServiceL2Status\n" INSTALL_META(
                        "l2-a"),
                N2_NEXT },
        { "link down at the standby", SPEAKER("n2", "{\"v\":1," LINK("false", "02:00:00:00:00:02") "}"),
                "192.168.1.240 is announced by n1; interface eth0 of node n2 is down" },
        { "link down, and a legacy speaker does not take over",
                SPEAKER("n1",
                        "{\"v\":1,\"ring\":{\"joined\":true,\"members\":[{\"n\":\"n2\",\"s\":\"alive\"}]}," LINK(
                                "false",
                                "02:00:00:00:00:01") "}") "---\napiVersion: metallb.io/v1beta1\nkind: ServiceL2Status\n" INSTALL_META("l2-a"),
                "192.168.1.240 is not announced: interface eth0 of node n1 is down. Check the node's network link" },
        { "unknown interface",
                L2ADV("ad", "interfaces: [eth7]") "---\napiVersion: metallb.io/v1beta1\nkind: ServiceL2Status\n" INSTALL_META(
                        "l2-a"),
                "192.168.1.240 is not announced: no eligible node: n1, n2 have no interface eth7. Correct spec.interfaces of the L2Advertisement" },
        { "unknown interface, but still announced", L2ADV("ad", "interfaces: [eth7]"),
                "192.168.1.240 is announced by n1, but n1, n2 have no interface eth7. Correct spec.interfaces of the L2Advertisement" },
        { "only one node has the interface",
                L2ADV("ad", "interfaces: [eth1]") SPEAKER("n2", TWO_LINKS) L2STATUS("n2"),
                "192.168.1.240 is announced by n2" },
        { "a legacy standby ignores interfaces",
                L2ADV("ad", "interfaces: [eth1]") SPEAKER("n1",
                        "{\"v\":1,\"ring\":{\"members\":[{\"n\":\"n2\",\"s\":\"alive\"}]}," LINK("true",
                                "02:00:00:00:00:01") "}") "---\napiVersion: metallb.io/v1beta1\nkind: ServiceL2Status\n" INSTALL_META("l2-a"),
                "192.168.1.240 is not announced: node n1 has none of the L2Advertisement's interfaces. Correct spec.interfaces of the L2Advertisement" },
        { "an elected legacy speaker ignores interfaces",
                L2ADV("ad", "interfaces: [eth1]") SPEAKER("n1", HEALTHY_REPORT("02:00:00:00:00:01")) SPEAKER(
                        "n2",
                        "{\"v\":1,\"ring\":{\"members\":[{\"n\":\"n1\",\"s\":\"alive\"}]},\"links\":[{\"n\":\"eth1\","
                        "\"mac\":\"02:00:00:00:00:02\",\"up\":true,\"nets\":[\"192.168.1.0/24\"]}]}"),
                "192.168.1.240 is announced by n1, but node n1 has none of the L2Advertisement's interfaces. Correct spec.interfaces of the L2Advertisement" },
        { "interfaces apply among metallb-c speakers",
                L2ADV("ad", "interfaces: [eth1]") SPEAKER("n2", TWO_LINKS) SPEAKER("n1",
                        "{\"v\":1,\"ring\":{\"members\":[{\"n\":\"n3\",\"s\":\"alive\"}]}," LINK(
                                "true", "02:00:00:00:00:01") "}") L2STATUS("n2"),
                "192.168.1.240 is announced by n2" },
        { "only one node is on the subnet",
                SPEAKER("n1",
                        "{\"v\":1,\"links\":[{\"n\":\"eth0\",\"mac\":\"02:00:00:00:00:01\",\"up\":true,\"nets\":[\"10.0.0.0/8\"]}]}")
                        L2STATUS("n2"),
                "192.168.1.240 is announced by n2" },
        { "--require-subnet=off", N1_OFF_SUBNET("\"anysubnet\":true,"), "192.168.1.240 is announced by n1" },
        { "--require-subnet=auto", N1_OFF_SUBNET(""),
                "192.168.1.240 is announced by n1, although n2 ranks first" },
        { "the elected node does not forward", REPORT_WITH("1", UNFIT("notForwarding")) L2STATUS("n2"),
                "192.168.1.240 is announced by n2, but node n1 does not forward traffic. Check the node's Service proxy (kube-proxy, or a replacement such as Cilium), IP forwarding and firewall" },
        { "the owner does not forward", REPORT_WITH("2", UNFIT("notForwarding")) L2STATUS("n2"),
                "192.168.1.240 is announced by n2, but node n2 does not forward traffic. Check the node's Service proxy (kube-proxy, or a replacement such as Cilium), IP forwarding and firewall" },
        { "only the owner lacks the allowed interface",
                L2ADV("ad", "interfaces: [eth1]") SPEAKER("n2", TWO_LINKS),
                "192.168.1.240 is announced by n1, but node n1 has none of the L2Advertisement's interfaces. Correct spec.interfaces of the L2Advertisement" },
        { "a standby is cut off", REPORT_WITH("2", UNFIT("cutOff")),
                "192.168.1.240 is announced by n1; node n2 is cut off from the API server" },
        { "the elected node does not know the IP", REPORT_WITH("1", UNFIT("unknownIP")) L2STATUS("''"),
                "192.168.1.240: node n1 does not know the IP, so it fails over to n2, but no speaker has reported announcing it yet" },
        { "no node forwards, so the elected node stays first",
                REPORT_WITH("1", UNFIT("notForwarding")) REPORT_WITH("2", UNFIT("notForwarding"))
                        L2STATUS("''"),
                "192.168.1.240: n1 is elected, but no speaker has reported announcing it yet" },
        { "failback delay", REPORT_WITH("1", FAILBACK_AT("1800000020")) L2STATUS("n2"),
                "192.168.1.240 is announced by n2 until the failback delay of n1 ends" },
        { "failback delay has ended", REPORT_WITH("1", FAILBACK_AT("1799999999")) L2STATUS("n2"),
                "192.168.1.240 is announced by n2, although n1 ranks first" },
        { "no failback", REPORT_WITH("1", NO_FAILBACK) REPORT_WITH("2", NO_FAILBACK) L2STATUS("n2"),
                "192.168.1.240 is announced by n2; n1 does not fail back (--failback-delay=never)" },
        { "graceful restart", N1_RESTARTS, STAYS_ON_N1 },
        { "graceful restart, and the ServiceL2Status was deleted with the Pod", N1_RESTARTS L2STATUS("''"),
                STAYS_ON_N1 },
        { "graceful restart ignores the last report of the old speaker",
                N1_RESTARTS REPORT_WITH("1", UNFIT("leaving")), STAYS_ON_N1 },
        { "graceful restart, but this IP has moved", N1_RESTARTS L2STATUS_NAMED("l2-b", "n2"),
                "192.168.1.240 is announced by n2" },
        { "no node is on the subnet",
                POOL("lan", "addresses: [10.7.0.1/32]") SERVICE("web", INGRESS_IP("10.7.0.1"), "")
                        L2STATUS("n1"),
                "10.7.0.1 is announced by n1; 10.7.0.1 is outside every node's subnet, so clients need a route to it" },
        { "pool full",
                SERVICE("old", INGRESS_IP("192.168.1.241"), "") SERVICE("old2", INGRESS_IP("192.168.1.240"), "") SERVICE("web", "", ""), "no external IP: pool \"lan\" is full (2 of 2 addresses in use). Add a range to spec.addresses of the pool, or delete an unused Service" CAN_SHARE },
        { "pool of another family", POOL("lan", "addresses: ['fd00::/120']") SERVICE("web", "", ""),
                "no external IP: pool \"lan\" has no IPv4 range. Add a range of that family to a pool, or change spec.ipFamilies of the Service" },
        { "PreferDualStack with one IP",
                SERVICE("web", INGRESS_IP("192.168.1.240"),
                        ", clusterIPs: [10.96.0.5, 'fd00::5'], ipFamilyPolicy: PreferDualStack"),
                "192.168.1.240 is announced by n1; no IP of the second family: pool \"lan\" has no IPv6 range" },
        { "autoAssign is false",
                POOL("lan", "addresses: [192.168.1.0/24], autoAssign: false") SERVICE("web", "", ""),
                "no external IP: pool \"lan\" assigns addresses only on request (autoAssign is false). Request the pool with the annotation metallb.io/address-pool" },
        { "invalid pool", POOL("lan", "addresses: [192.168.1.9-192.168.1.1]") SERVICE("web", "", ""),
                "no external IP: pool \"lan\" is invalid: invalid IP range \"192.168.1.9-192.168.1.1\": start IP is after the "
                "end IP. Correct the error that kubectl describe ipaddresspools -A shows" },
        { "unknown Namespace labels",
                POOL("lan",
                        "addresses: [192.168.1.240/32], serviceAllocation: {namespaceSelectors: [{matchLabels: {a: b}}]}")
                        SERVICE("web", "", ""),
                "no external IP: IPAddressPool lan has namespaceSelectors, but the Namespace labels are unknown: " },
        { "the controller has not assigned a free IP", SERVICE("web", "", ""),
                "no external IP: an IP is available, but the controller has not assigned it. Check the controller's Pod and log in namespace metallb-system" },
        { "IP conflict before the announcement",
                SPEAKER("n1",
                        "{\"v\":1,\"held\":[{\"ip\":\"192.168.1.240\",\"s\":\"conflict\",\"mac\":"
                        "\"02:00:00:00:00:99\",\"if\":\"eth0\"}]," LINK("true", "02:00:00:00:00:01") "}"),
                "192.168.1.240 is not announced: another host (MAC 02:00:00:00:00:99) uses the IP (IP address conflict, detected by n1 on eth0). Give the Service another IP, or change that host's IP. Also exclude the pool from DHCP, or list the IP in the pool annotation metallb.io/reserved-addresses" },
        { "the elected node waits for the owner",
                SPEAKER("n1",
                        "{\"v\":1,\"held\":[{\"ip\":\"192.168.1.240\",\"s\":\"conflict\",\"mac\":"
                        "\"02:00:00:00:00:02\",\"if\":\"eth0\"}]," LINK("true", "02:00:00:00:00:01") "}")
                        L2STATUS("n2"),
                "192.168.1.240 is announced by n2, although n1 ranks first" },
        { "IP conflict after the announcement",
                SPEAKER("n2",
                        "{\"v\":1,\"wrong\":[{\"ip\":\"192.168.1.240\",\"s\":\"more\",\"mac\":"
                        "\"02:00:00:00:00:99\",\"if\":\"eth0\",\"node\":\"n1\"}]," LINK(
                                "true", "02:00:00:00:00:02") "}"),
                "192.168.1.240 is announced by n1, but another host (MAC 02:00:00:00:00:99) uses the IP (IP address conflict, detected by n2 on eth0). Give the Service another IP, or change that host's IP. Also exclude the pool from DHCP, or list the IP in the pool annotation metallb.io/reserved-addresses" },
        { "another node replies",
                SPEAKER("n2",
                        "{\"v\":1,\"wrong\":[{\"ip\":\"192.168.1.240\",\"s\":\"other\",\"mac\":"
                        "\"02:00:00:00:00:02\",\"if\":\"eth0\"}]," LINK("true", "02:00:00:00:00:02") "}"),
                "192.168.1.240 is announced by n1, but node n2 (MAC 02:00:00:00:00:02) replies for it instead (detected by n2 on eth0). Check that node for another load balancer, strictARP, proxy ARP and a blocked memberlist port (7946 by default)" },
        { "another node's kernel replies",
                SPEAKER("n2",
                        "{\"v\":1,\"wrong\":[{\"ip\":\"192.168.1.240\",\"s\":\"kernel\",\"if\":\"kube-ipvs0\"},"
                        "{\"ip\":\"192.168.1.240\",\"s\":\"silent\"}]," LINK(
                                "true", "02:00:00:00:00:02") "}"),
                "192.168.1.240 is announced by n1, but the kernel of n2 also replies to ARP for it, because the IP is on kube-ipvs0. Set strictARP: true in the kube-proxy configuration" },
        { "the owner's kernel replies",
                SPEAKER("n1",
                        "{\"v\":1,\"wrong\":[{\"ip\":\"192.168.1.240\",\"s\":\"kernel\",\"if\":\"kube-ipvs0\"}]," LINK(
                                "true", "02:00:00:00:00:01") "}"),
                "192.168.1.240 is announced by n1" },
        { "the self-test gets no reply",
                SPEAKER("n2",
                        "{\"v\":1,\"wrong\":[{\"ip\":\"192.168.1.240\",\"s\":\"silent\"}]," LINK(
                                "true", "02:00:00:00:00:02") "}"),
                "192.168.1.240 is announced by n1, but ARP/NDP probes from n2 get no reply. Check that the nodes share a layer 2 network that does not filter ARP or NDP. If clients are served, set the speaker flag --self-test-interval=0" },
        { "in no pool", SERVICE("web", INGRESS_IP("10.0.0.1"), ""),
                "10.0.0.1 is not announced: no IPAddressPool contains it. Add the IP to a pool, or request an IP from an existing pool" },
        { "invalid IP in the status", SERVICE("web", INGRESS_IP("nonsense"), ""),
                "not announced: the status contains \"nonsense\", which is not an IP address. Check which controller writes the status of this Service" },
        { "a valid and an invalid IP in the status",
                SERVICE("web", "status: {loadBalancer: {ingress: [{ip: 192.168.1.240}, {ip: x}]}}\n", ""),
                "not announced: the status contains \"x\", which is not an IP address. Check which controller writes the status of this Service" },
        { "a host name",
                L2STATUS("''")
                        SERVICE("web", "status: {loadBalancer: {ingress: [{hostname: a.example}]}}\n", ""),
                "not handled by this installation: the status contains a.example, as written by cloud load balancers. " USE_CLASS_HINT },
        { "a host name with its field manager",
                L2STATUS("''") SERVICE_WRITTEN_BY("cloud-controller-manager", "hostname: a.example"),
                "not handled by this installation: the status contains a.example, which cloud-controller-manager wrote. " USE_CLASS_HINT },
        { "node IPs in the status",
                L2STATUS("''") NODE_AT("n1", "10.0.0.1") NODE_AT("n2", "10.0.0.2") SERVICE(
                        "web", "status: {loadBalancer: {ingress: [{ip: 10.0.0.1}, {ip: 10.0.0.2}]}}\n", ""),
                "not handled by this installation: the status contains node IPs 10.0.0.1, 10.0.0.2, as written by k3s ServiceLB. " DISABLE_SERVICELB_HINT
                "\n" },
        { "a pool IP written by kube-vip", L2STATUS("''") SERVICE_WRITTEN_BY("kube-vip", "ip: 192.168.1.240"),
                "not handled by this installation: the status contains 192.168.1.240, which kube-vip wrote. " USE_CLASS_HINT },
        { "a pool IP written by the controller",
                L2STATUS("''") SERVICE_WRITTEN_BY("controller", "ip: 192.168.1.240"),
                "192.168.1.240: n1 is elected, but no speaker has reported announcing it yet" },
        { "written by kube-vip, and announced", SERVICE_WRITTEN_BY("kube-vip", "ip: 192.168.1.240"),
                "192.168.1.240 is announced by n1" },
        { "another IP is requested",
                SERVICE("web", INGRESS_IP("192.168.1.240"), ", loadBalancerIP: 192.168.1.241"),
                "the Service should have 192.168.1.241, but the controller has not assigned it. Check the controller's Pod and log in namespace metallb-system\n"
                "  192.168.1.240 is announced by n1" },
        { "another IP is requested, and no controller runs",
                PODS("True", "True")
                        SERVICE("web", INGRESS_IP("192.168.1.240"), ", loadBalancerIP: 192.168.1.241"),
                "the Service should have 192.168.1.241, but no controller Pod is running. Check the controller's Pod and log in namespace metallb-system" },
        { "misspelled annotation",
                "---\napiVersion: v1\nkind: Service\nmetadata: {name: web, namespace: shop, annotations: "
                "{metallb.io/loadBalancerIP: 192.168.1.241}}\n"
                "spec: {type: LoadBalancer, clusterIP: 10.96.0.5, ports: [{port: 80}]}\n" INGRESS_IP(
                        "192.168.1.240"),
                "annotation loadBalancerIP is ignored: did you mean metallb.io/loadBalancerIPs?\n"
                "  192.168.1.240 is announced by n1" },
        { "another class",
                SERVICE("web", "", ", loadBalancerClass: x/y"), "not handled by this installation: the loadBalancerClass is \"x/y\", but the controller handles only Services without a class. Recreate the Service with a matching loadBalancerClass" },
        { "type ClusterIP",
                "---\napiVersion: v1\nkind: Service\n" SHOP_META("web") "spec: {type: ClusterIP}\n",
                "not of type LoadBalancer, so it gets no external IP. Set spec.type to LoadBalancer" },
        { "elected, but not reported",
                "---\napiVersion: metallb.io/v1beta1\nkind: ServiceL2Status\n" INSTALL_META("l2-a"),
                "192.168.1.240: n1 is elected, but no speaker has reported announcing it yet" },
        { "a standby announces", L2STATUS("n2"),
                "192.168.1.240 is announced by n2, although n1 ranks first" },
        { "memberlist reports a node dead",
                SPEAKER("n1",
                        "{\"v\":1,\"ring\":{\"members\":[{\"n\":\"n2\",\"s\":\"dead\"}]}," LINK(
                                "true", "02:00:00:00:00:01") "}"),
                "192.168.1.240 is announced by n1; no running speaker on n2" },
        { "the kubelet is down, but the speaker runs",
                NODE_IS("n1", "Unknown") NODE_IS("n2", "True") PODS("False", "True") N1_SEES("alive")
                        N2_SEES("alive"),
                "192.168.1.240 is announced by n1" },
        { "a node is off",
                NODE_IS("n1", "Unknown") NODE_IS("n2", "True") PODS("False", "True") N1_SEES("alive")
                        N2_SEES("dead"),
                "192.168.1.240: n2 is elected, but no speaker has reported announcing it yet" },
        { "all kubelets are unreachable",
                NODE_IS("n1", "Unknown") NODE_IS("n2", "Unknown") PODS("False", "False"),
                "192.168.1.240 is announced by n1" },
        { "a speaker in a crash loop", NODE_IS("n1", "True") NODE_IS("n2", "True") PODS("False", "True"),
                "192.168.1.240: n2 is elected, but no speaker has reported announcing it yet" },
        { "gossip is cut, and both announce",
                PODS("True", "True") N1_SEES("dead") N2_SEES("dead") L2STATUS_NAMED("l2-b", "n2"),
                SPLIT_BRAIN },
        { "the speakers never joined each other",
                PODS("True", "True") ISOLATED_SPEAKER("n1", "02:00:00:00:00:01")
                        ISOLATED_SPEAKER("n2", "02:00:00:00:00:02") L2STATUS_NAMED("l2-b", "n2"),
                SPLIT_BRAIN },
        { "both announce on different LANs",
                PODS("True", "True") N1_SEES("dead") SPEAKER("n2",
                        "{\"v\":1,\"ring\":{\"members\":[{\"n\":\"n1\",\"s\":\"dead\"}]},\"links\":[{\"n\":\"eth0\","
                        "\"mac\":\"02:00:00:00:00:02\",\"up\":true,\"nets\":[\"10.0.0.0/8\"]}]}")
                        L2STATUS_NAMED("l2-b", "n2"),
                "192.168.1.240 is announced by n1; " BLOCKED("n1, n2") },
        { "stale ServiceL2Status of the previous owner",
                PODS("True", "True") N1_SEES("alive") N2_SEES("alive") L2STATUS_NAMED("l2-b", "n2"),
                "192.168.1.240 is announced by n1" },
        { "a failure has not reached the third node yet",
                PODS("True", "True") NODE(META("n3")) COMPONENT_POD("s3", "speaker", "n3", "True", "")
                        N1_SEES("alive") N2_SEES("dead") SEES("n3", "n1", "alive", "02:00:00:00:00:03")
                                L2STATUS_NAMED("l2-b", "n2"),
                "192.168.1.240 is announced by n1" },
        { "split brain with a speaker without a report",
                PODS("True", "True") ISOLATED_SPEAKER("n1", "02:00:00:00:00:01") SPEAKER("n2", "")
                        L2STATUS_NAMED("l2-b", "n2"),
                SPLIT_BRAIN },
        { "gossip is cut between two running speakers", PODS("True", "True") N1_SEES("dead") N2_SEES("dead"),
                "192.168.1.240 is announced by n1; " BLOCKED("n1, n2") },
        { "port 7946 is blocked on n3, whose self-test therefore expects the wrong node",
                N3_PARTITIONED(SELFTEST("other", "02:00:00:00:00:01")),
                "192.168.1.240 is announced by n1; " BLOCKED("n3") },
        { "an isolated speaker still detects an IP conflict",
                N3_PARTITIONED(SELFTEST("other", "02:00:00:00:00:99")),
                "192.168.1.240 is announced by n1, but another host (MAC 02:00:00:00:00:99) uses the IP (IP address conflict, detected by n3). Give the Service another IP, or change that host's IP. Also exclude the pool from DHCP, or list the IP in the pool annotation metallb.io/reserved-addresses" },
        { "only incoming packets are blocked on n2", PODS("True", "True") N1_SEES("dead") N2_SEES("alive"),
                "192.168.1.240 is announced by n1; no running speaker on n2; " BLOCKED("n2") },
        { "incoming packets are blocked on the node that announces",
                PODS("True", "True") N2_SEES("alive") L2STATUS("n2") REPORT_WITH("1",
                        "\"ring\":{\"joined\":true,\"members\":[" MEMBER("n2",
                                "dead") "]},\"held\":[{\"ip\":\"192.168.1.240\",\"s\":\"hold\",\"node\":\"n2\"}],"),
                "192.168.1.240: n1 is elected, but another node (n2) still announces it: " BLOCKED("n2") },
        { "Pod Security rejects the speakers",
                NO_PODS NAMESPACE_ENFORCING("baseline") SPEAKER("n1", "") NODE_IS("n1", "False")
                        NODE_IS("n2", "False") NODE_IS("n3", "True"),
                "192.168.1.240 is not announced: no speaker is running: " POD_SECURITY_ADVICE },
};

static int run_why(struct buf *out, const struct snapshot *s)
{
        struct cli_output p = { .buf = out };
        struct model m;
        int r = model_init(&m, s);

        if (r < 0)
                return r;
        p.arena = m.arena;
        r = cli_cmd_why(&p, &m, "shop", "web", nullptr);
        model_fini(&m);
        return r;
}

TEST(why_names_the_cause, .rows = ARRAY_LEN(causes))
{
        CLEANUP(buf_fini) struct buf out = {}, want = {};
        struct snapshot s;

        fixture_build(&s, causes[_i].objects);
        ck_assert_int_eq(run_why(&out, &s), 0);
        buf_addf(&want, "shop/web: %s\n", causes[_i].summary);
        ck_assert_msg(strncmp(buf_str(&out), buf_str(&want), want.len) == 0, "%s:\n%s", causes[_i].name,
                buf_str(&out));
        snapshot_fini(&s);
}

/* The other nodes come first by name, so n1 and n2 are in the second word of the bitmaps. */
TEST(interfaces_apply_beyond_the_first_64_nodes)
{
        CLEANUP(buf_fini) struct buf out = {}, objects = {};
        struct snapshot s;

        for (int i = 0; i < 64; i++)
                buf_addf(&objects, NODE("metadata: {name: a%d, labels: {other: ''}}\n"), i);
        buf_adds(&objects,
                L2ADV("ad",
                        "interfaces: [eth7], nodeSelectors: [{matchExpressions: [{key: other, operator: DoesNotExist}]}]"));
        fixture_build(&s, buf_str(&objects));
        ck_assert_int_eq(run_why(&out, &s), 0);
        ck_assert_msg(strstr(buf_str(&out), "n1, n2 have no interface eth7"), "%s", buf_str(&out));
        snapshot_fini(&s);
}

/* Cases without ServiceL2Statuses: the user may not read them, or the cluster runs a version that predates
 * them. */
#define N1_DOWN                         SPEAKER("n1", "{\"v\":1," LINK("false", "02:00:00:00:00:01") "}")
#define N2_DOWN                         SPEAKER("n2", "{\"v\":1," LINK("false", "02:00:00:00:00:02") "}")
#define WITH_CONDITION(status, message) WITH_REASON(status, "x", message)
#define WITH_REASON(status, reason, message) \
        SERVICE("web", \
                "status: {loadBalancer: {ingress: [{ip: 192.168.1.240}]}, conditions: [{type: metallb.io/Announced, status: '" status \
                "', reason: " reason ", message: '" message "'}]}\n", \
                "")
#define ASSIGNED_EVENT(name, node, protocol, second) \
        "---\napiVersion: v1\nkind: Event\n" SHOP_META( \
                name) "involvedObject: {kind: Service, namespace: shop, name: web}\n" \
                      "reason: nodeAssigned\nmessage: announcing from node \"" node \
                      "\" with protocol \"" protocol "\"\n" \
                      "lastTimestamp: '2026-01-01T00:00:" second "Z'\n"
#define MAYBE_N2 \
        "192.168.1.240: interface eth0 of node n1 is down, so it fails over to n2; whether n2 announces it is not known"
#define BY_N2 \
        "192.168.1.240 is announced by n2, but interface eth0 of node n1 is down. Check the node's network link"
#define NOT_ANNOUNCED \
        "192.168.1.240 is not announced: interface eth0 of node n1 is down. Check the node's network link"

static const struct {
        const char *name, *objects, *summary;
} no_l2status_cases[] = {
        { "no problem", "", "192.168.1.240 is assigned to n1" },
        { "only the standby is eligible", N1_DOWN, MAYBE_N2 },
        { "no node is eligible", N1_DOWN N2_DOWN, NOT_ANNOUNCED },
        { "the condition names the owner", N1_DOWN WITH_CONDITION("True", "announced by node \"n2\""),
                BY_N2 },
        { "the condition names the owner of one of two IPs",
                N1_DOWN WITH_CONDITION(
                        "False", "announced by node \"n2\", but not fd00::1: no L2Advertisement"),
                BY_N2 },
        { "a pool has the name of a node",
                N1_DOWN WITH_CONDITION("False",
                        "announced by node \"n2\", but not fd00::1: no L2Advertisement of pool \"n1\" takes"),
                BY_N2 },
        { "the condition names several owners",
                N1_DOWN WITH_CONDITION("True", "announced by the nodes \"n8\", \"n9\" and \"n2\""), BY_N2 },
        { "the last name in the condition is truncated",
                N1_DOWN WITH_CONDITION("True", "announced by the nodes \"n9\", \"n2"), MAYBE_N2 },
        { "the condition reports no owner",
                N1_DOWN WITH_CONDITION("False", "192.168.1.240 is not announced: x"), N2_NEXT },
        { "the condition reports a conflict",
                WITH_REASON("False", "AnotherAnswers", "192.168.1.240 is announced by n2, but x"),
                "192.168.1.240 is announced by n2, but x" },
        { "the condition is about another IP",
                WITH_REASON("False", "NobodyAnswers", "192.168.1.24 is announced by n2, but x"),
                "192.168.1.240 is assigned to n1" },
        { "the condition waits for the elected node",
                WITH_CONDITION("False", "192.168.1.240: n1 is elected, but x"),
                "192.168.1.240: n1 is elected, but no speaker has reported announcing it yet" },
        { "the last event names the owner",
                N1_DOWN ASSIGNED_EVENT("a", "n2", "layer2", "09") ASSIGNED_EVENT("b", "n1", "layer2", "08"),
                BY_N2 },
        { "the last event names a standby",
                ASSIGNED_EVENT("a", "n1", "layer2", "08") ASSIGNED_EVENT("b", "n2", "layer2", "09"),
                "192.168.1.240 is announced by n2, although n1 ranks first" },
        { "an event of a node that is gone", N1_DOWN ASSIGNED_EVENT("a", "n9", "layer2", "09"), MAYBE_N2 },
        { "a BGP event", N1_DOWN ASSIGNED_EVENT("a", "n2", "bgp", "09"), MAYBE_N2 },
};

TEST(why_works_without_l2status, .rows = ARRAY_LEN(no_l2status_cases))
{
        CLEANUP(buf_fini) struct buf out = {}, want = {};
        CLEANUP(buf_fini) struct buf objects = {};
        struct snapshot s;

        buf_addf(&objects, "%s%s", L2STATUS("''"), no_l2status_cases[_i].objects);
        fixture_build(&s, buf_str(&objects));
        s.lists[SNAP_L2STATUS].state = SNAP_DENIED;
        ck_assert_int_eq(run_why(&out, &s), 0);
        buf_addf(&want, "shop/web: %s\n", no_l2status_cases[_i].summary);
        ck_assert_msg(strncmp(buf_str(&out), buf_str(&want), want.len) == 0, "%s:\n%s",
                no_l2status_cases[_i].name, buf_str(&out));
        snapshot_fini(&s);
}

#define CANDIDATES   "RANK   NODE   FITNESS"
#define N2_IS_SILENT REPORT_WITH("1", "\"watched\":[{\"n\":\"n2\",\"silent\":true}],")
#define MOVES_OF_TWO_NODES \
        REPORT_WITH("1", \
                "\"moves\":[" MOVE("192.168.1.240", "n2", "preferred", "1799999995") "," MOVE( \
                        "192.168.1.241", "n2", "cutOff", "1799999994") "," MOVE("192.168.1.240", "", \
                        "later", "1799999900") "],") \
        REPORT_WITH("2", "\"moves\":[" MOVE("192.168.1.240", "n1", "nodeDown", "1799999950") "],")

static const struct {
        const char *name, *objects, *table;
} table_cases[] = {
        { "all nodes are fit", "",
                CANDIDATES "   SELECTED BY   ROLE FOR 192.168.1.240\n"
                           "1      n1     fit       ad            active; first choice\n"
                           "2      n2     fit       ad            standby\n" },
        { "a silent node has a ready endpoint", N2_IS_SILENT,
                "n2: 1 ready\n            n2 does not answer, but its Pods still get connections" },
        { "the Pods of a silent node are marked",
                N2_IS_SILENT ENDPOINTSLICE("{nodeName: n1}, {nodeName: n2, conditions: {ready: false}}"),
                "1 not ready\n            n2 does not answer, and its Pods get no connections\n" },
        { "a watched node answers", REPORT_WITH("1", "\"watched\":[{\"n\":\"n2\"}],"), "n2: 1 ready\n\n" },
        { "a node without a report", SPEAKER("n2", ""), "2      n2     unknown   ad            standby\n" },
        { "a node that is not a candidate", EXCLUDED("n2"),
                "-      n2     -         ad            excluded by label" },
        { "a node without a link", N1_DOWN L2STATUS("n2"),
                "1      n2     fit       ad            active; first choice\n"
                "-      n1     noLink    ad            interface eth0 of node n1 is down\n" },
        { "a node on another subnet", N1_OFF_SUBNET(""), "2      n1     offSubnet   " },
        { "a node that does not forward", REPORT_WITH("1", UNFIT("notForwarding")) L2STATUS("n2"),
                "2      n1     notForwarding   ad            standby, but node n1 does not forward traffic\n" },
        { "--forwarding-check=warn keeps the order",
                REPORT_WITH("1", "\"fwdcheck\":\"warn\"," UNFIT("notForwarding")),
                "1      n1     notForwarding   ad            active; first choice, but node n1 does not forward traffic\n" },
        { "failback delay", REPORT_WITH("1", FAILBACK_AT("1800000020")) L2STATUS("n2"),
                "1      n2     fit       ad            active; first choice\n"
                "2      n1     fit       ad            standby, failback delay ends in 20s\n" },
        { "the failback delay does not apply without an owner", REPORT_WITH("1", NO_FAILBACK) L2STATUS("''"),
                "1      n1     fit       ad            first choice\n" },
        { "a terminating endpoint is not called ready",
                ENDPOINTSLICE("{nodeName: n1, conditions: {ready: false, serving: true, terminating: true}}"),
                "n1: 0 ready and 1 terminating but serving\n" },
        { "graceful restart", N1_RESTARTS,
                "1      n1     fit       ad            active; first choice, its speaker is restarting\n" },
        { "a legacy speaker that is not first", N1_SEES("alive"),
                "-      n2     unknown   ad            runs MetalLB's speaker, which announces only if it wins the election\n" },
        { "moves are merged, newest first", MOVES_OF_TWO_NODES,
                "LAST MOVES\n"
                "AGE    IP              FROM   TO   CAUSE\n"
                "5s     192.168.1.240   n2     n1   the new node ranks higher (failback or a configuration change)\n"
                "50s    192.168.1.240   n1     n2   the old node stopped responding\n"
                "100s   192.168.1.240   -      n1   later\n" },
};

TEST(why_prints_fitness_and_moves, .rows = ARRAY_LEN(table_cases))
{
        CLEANUP(buf_fini) struct buf out = {};
        struct snapshot s;

        fixture_build(&s, table_cases[_i].objects);
        ck_assert_int_eq(run_why(&out, &s), 0);
        ck_assert_msg(
                strstr(buf_str(&out), table_cases[_i].table), "%s:\n%s", table_cases[_i].name, buf_str(&out));
        snapshot_fini(&s);
}

/* Each cause that a speaker can report is put into words, and only the newest moves are printed. */
TEST(why_explains_every_cause_of_a_move, .first_row = FAILOVER_MOVE_NONE + 1, .rows = FAILOVER_N_MOVES)
{
        CLEANUP(buf_fini) struct buf out = {}, moves = {}, objects = {};
        const char *cause = failover_move_name((enum failover_move)_i);
        struct snapshot s;

        for (int age = 20; age > 0; age--)
                buf_addf(&moves, MOVE("192.168.1.240", "n2", "%s", "%d") "%s", cause, 1800000000 - age,
                        age > 1 ? "," : "");
        buf_addf(&objects, REPORT_WITH("1", "\"moves\":[%s],"), buf_str(&moves));
        fixture_build(&s, buf_str(&objects));
        ck_assert_int_eq(run_why(&out, &s), 0);
        ck_assert_msg(strstr(buf_str(&out), "CAUSE\n1s    192.168.1.240   n2     n1   the ") &&
                        strstr(buf_str(&out), "\n8s ") && !strstr(buf_str(&out), "\n9s "),
                "%s:\n%s", cause, buf_str(&out));
        snapshot_fini(&s);
}

UNIT_MAIN();
