/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for `kubectl metallb check`: real problems are reported, and harmless configurations are not. */
#include "cli/commands/commands.h"
#include "test/unit/cli/fixture.h"

#define KUBE_VIP(env, args) \
        "---\napiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: vip, namespace: kube-system}\n" \
        "spec: {template: {spec: {containers: [{image: 'ghcr.io/kube-vip/kube-vip:v0.8.0', args: [manager" args \
        "], env: [{name: cp_enable, value: 'true'}" env "]}]}}}\n"
#define IPVS(strict) \
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: kube-proxy, namespace: kube-system}\n" \
        "data: {config.conf: 'mode: ipvs\n\n  ipvs: {strictARP: " strict "}'}\n"
#define KERNEL_REPLY_REPORT \
        SPEAKER("n2", \
                "{\"v\":1,\"wrong\":[{\"ip\":\"192.168.1.240\",\"s\":\"kernel\",\"if\":\"kube-ipvs0\"}]}")
#define KERNEL_REPLY_ROW \
        "FAIL      strictARP           192.168.1.240: the kernel of n2 also replies to ARP for it, because the IP is on kube-ipvs0. Set strictARP: true in the kube-proxy configuration\n"
#define OTHER_LB_ROW \
        "FAIL      other controllers   kube-vip in kube-system/vip also assigns external IPs. Disable it, or give each load balancer its own loadBalancerClass\n"
#define NO_OTHER_LB_ROW "ok        other controllers   no other known load balancer was found\n"

/* A node whose speaker reports n1 as dead although n1 is healthy. */
#define NODE_THAT_LOST_N1(n) \
        NODE(META("n" n)) \
        COMPONENT_POD("s" n, "speaker", "n" n, "True", "") \
        SPEAKER("n" n, "{\"v\":1,\"ring\":{\"joined\":true,\"members\":[{\"n\":\"n1\",\"s\":\"dead\"}]}}")

/* A speaker that has tried all its peers and is the only member of its memberlist cluster. */
#define ISOLATED_SPEAKER(n) \
        SPEAKER("n" n, \
                "{\"v\":1,\"ring\":{\"joined\":true,\"alive\":1,\"members\":[{\"n\":\"n" n \
                "\",\"s\":\"alive\"}]}}")
#define CONTACTED_REPORT "{\"v\":1,\"ring\":{\"joined\":false,\"alive\":2}}"
#define JOINED           "\"ring\":{\"joined\":true,\"alive\":2},"
#define UNCHECKED        "\"unchecked\":[\"192.168.1.240\",\"192.168.1.99\"],"
#define UDP_SERVICE(name, ip) \
        "---\napiVersion: v1\nkind: Service\n" SHOP_META( \
                name) "spec: {type: LoadBalancer, clusterIP: 10.96.0.6, ports: [{port: 53, protocol: UDP}]}\n" INGRESS_IP(ip)
#define TCP_SERVICE(name, ip, annotations, ports) \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: " name \
        ", namespace: shop, annotations: {" annotations "}}\n" \
        "spec: {type: LoadBalancer, clusterIP: 10.96.0.6, ports: [" ports "]}\n" INGRESS_IP(ip)
#define NO_PORT_ROW \
        "note      forwarding          not checked for 192.168.1.241: the check needs a TCP port that is not for SSH (22, or named ssh), in a Service that the annotation metallb.io/forwarding-check does not exempt\n"
#define REPLY(list, result, mac) \
        "\"" list "\":[{\"ip\":\"192.168.1.240\",\"s\":\"" result "\",\"mac\":\"02:00:00:00:00:" mac "\"}],"
#define CONFLICT_ROW \
        "FAIL      IP conflicts        192.168.1.240 of Service shop/web: another host (MAC 02:00:00:00:00:99)"
#define MARKING_CONTROLLER(value) COMPONENT_POD("c2", "controller", "n2", "True", "--mark-dead-pods" value)
#define WATCHES(node)             "\"watched\":[{\"n\":\"" node "\"}],"
#define DEAD_NODES_OFF_ROW "note      dead nodes          their Pods get new connections for about 50 s. Set"
#define NOT_COMPARABLE_ROW "note      forwarding          no Service can show that a node does not forward."
#define FORWARDING_OK_ROW  "ok        forwarding          no speaker reports a failed forwarding check\n"

#define METALLB_POD \
        "---\napiVersion: v1\nkind: Pod\nmetadata: {name: old, namespace: metallb-system, labels: {component: speaker}}\n" \
        "spec: {containers: [{image: 'quay.io/metallb/speaker:v0.16.1'}]}\n"
#define OWN_DAEMONSET \
        "---\napiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: speaker, namespace: metallb-system, labels: {component: speaker}}\n" \
        "spec: {template: {spec: {containers: [{args: [1, --metrics-plain-http=false]}]}}}\n"
#define POD_WITHOUT_IMAGE(component) \
        "---\napiVersion: v1\nkind: Pod\nmetadata: {name: late, namespace: metallb-system, labels: {component: " component \
        "}}\nspec: {nodeName: n3, containers: [{name: speaker, image: 'metallb-c/speaker:1'}]}\n" \
        "status: {containerStatuses: [{name: speaker, state: {waiting: {reason: ErrImageNeverPull}}}]}\n"

static const struct {
        const char *name, *objects, *row;
        int code;
} cases[] = {
        { "a new node lacks the image", POD_WITHOUT_IMAGE("speaker"),
                "FAIL      images              the kubelet cannot use the image for late on node n3. If your Helm values or kustomization lack the images that `make cluster-images` prints, add them. If it was never loaded, as on a node that joined later, repeat the command that loaded it: `make deploy`, or `make cluster-images` and then apply the images that it prints.",
                CLI_EXIT_FINDINGS },
        { "another Pod lacks its image", POD_WITHOUT_IMAGE("other"),
                "ok        speakers            2 of 2 ready", CLI_EXIT_OK },
        { "forwarding is checked", REPORT_WITH("1", JOINED), FORWARDING_OK_ROW, CLI_EXIT_OK },
        { "dead Pods are not marked", "", DEAD_NODES_OFF_ROW, CLI_EXIT_OK },
        { "marking is turned off", MARKING_CONTROLLER("=false"), DEAD_NODES_OFF_ROW, CLI_EXIT_OK },
        { "every node is watched",
                MARKING_CONTROLLER("") REPORT_WITH("1", WATCHES("n2")) REPORT_WITH("2", WATCHES("n1")),
                "ok        dead nodes          their Pods are marked as not ready", CLI_EXIT_OK },
        { "a node is not watched", MARKING_CONTROLLER("") REPORT_WITH("1", WATCHES("n2")),
                "warning   dead nodes          too few speakers watch 1 of 2 nodes (n1).", CLI_EXIT_OK },
        { "an IP has never answered", REPORT_WITH("1", JOINED UNCHECKED) REPORT_WITH("2", JOINED UNCHECKED),
                "note      forwarding          not checked for 192.168.1.240: no SYN has ever been answered (direct server return, a NetworkPolicy or loadBalancerSourceRanges). Only the lowest usable TCP port is tested, so it must be open\n",
                CLI_EXIT_OK },
        { "an IP has no TCP port", REPORT_WITH("1", JOINED) UDP_SERVICE("dns", "192.168.1.241"), NO_PORT_ROW,
                CLI_EXIT_OK },
        { "an IP has only a port for SSH",
                REPORT_WITH("1", JOINED) TCP_SERVICE("vm", "192.168.1.241", "", "{port: 22}"), NO_PORT_ROW,
                CLI_EXIT_OK },
        { "a Service is exempt",
                REPORT_WITH("1", JOINED) TCP_SERVICE(
                        "db", "192.168.1.241", "metallb.io/forwarding-check: 'false'", "{port: 3306}"),
                NO_PORT_ROW, CLI_EXIT_OK },
        { "a Service for SSH shares its IP",
                REPORT_WITH("1", JOINED) TCP_SERVICE("vm", "192.168.1.240", "", "{port: 22}"),
                FORWARDING_OK_ROW "ok        exclude label", CLI_EXIT_OK },
        { "the only Service is for SSH",
                REPORT_WITH("1", JOINED) TCP_SERVICE("web", "192.168.1.240", "", "{port: 22}"),
                NOT_COMPARABLE_ROW
                " That needs a Service with a TCP port that is not for SSH, ready endpoints that are all on nodes, the traffic policy Cluster, and no session affinity, source ranges, topology hints or exemption by metallb.io/forwarding-check\n",
                CLI_EXIT_OK },
        { "a UDP Service shares its IP with a TCP Service",
                REPORT_WITH("1", JOINED) UDP_SERVICE("dns", "192.168.1.240"),
                FORWARDING_OK_ROW "ok        exclude label", CLI_EXIT_OK },
        { "the only Service has session affinity",
                REPORT_WITH("1", JOINED)
                        SERVICE("web", INGRESS_IP("192.168.1.240"), ", sessionAffinity: ClientIP"),
                NOT_COMPARABLE_ROW, CLI_EXIT_OK },
        { "the only Service has topology hints",
                REPORT_WITH("1", JOINED) ENDPOINTSLICE("{nodeName: n1, hints: {forZones: [{name: a}]}}"),
                NOT_COMPARABLE_ROW, CLI_EXIT_OK },
        { "the only Service has an endpoint on no node",
                REPORT_WITH("1", JOINED) ENDPOINTSLICE("{nodeName: n1}, {addresses: [192.168.1.9]}"),
                "note      forwarding          not checked for 192.168.1.240: a Service with an endpoint outside the cluster (without nodeName) gets no test connections\n" NOT_COMPARABLE_ROW,
                CLI_EXIT_OK },
        { "such a Service shares its IP with a UDP Service",
                REPORT_WITH("1", JOINED) ENDPOINTSLICE("{addresses: [192.168.1.9]}")
                        UDP_SERVICE("dns", "192.168.1.240"),
                "not checked for 192.168.1.240: a Service with an endpoint outside the cluster",
                CLI_EXIT_OK },
        { "the only other Service has no endpoints",
                REPORT_WITH("1", JOINED) SERVICE("web", INGRESS_IP("192.168.1.240"),
                        ", sessionAffinity: ClientIP") SERVICE("idle", INGRESS_IP("192.168.1.241"), ""),
                NOT_COMPARABLE_ROW, CLI_EXIT_OK },
        { "the forwarding check is off", REPORT_WITH("2", JOINED "\"fwdcheck\":\"off\","),
                "note      forwarding          not checked by n2 (--forwarding-check=off)", CLI_EXIT_OK },
        { "the forwarding check only warns", REPORT_WITH("2", JOINED "\"fwdcheck\":\"warn\","),
                "note      forwarding          a failed check moves no IP on n2 (--forwarding-check=warn)\n",
                CLI_EXIT_OK },
        { "a node does not forward", REPORT_WITH("2", JOINED UNFIT("notForwarding")),
                "FAIL      forwarding          n2 does not forward traffic for 192.168.1.240. Check the node's Service proxy (kube-proxy, or a replacement such as Cilium), IP forwarding, firewall and switch port\n",
                CLI_EXIT_FINDINGS },
        { "a node is cut off", REPORT_WITH("2", JOINED UNFIT("cutOff")),
                "FAIL      API server          n2 is cut off from the API server", CLI_EXIT_FINDINGS },
        { "a node is on another subnet", REPORT_WITH("2", JOINED UNFIT("offSubnet")), FORWARDING_OK_ROW,
                CLI_EXIT_OK },
        { "kube-vip for Services", KUBE_VIP(", {name: svc_enable, value: 'true'}", ""), OTHER_LB_ROW,
                CLI_EXIT_FINDINGS },
        { "kube-vip by a flag", KUBE_VIP("", ", --services"), OTHER_LB_ROW, CLI_EXIT_FINDINGS },
        { "kube-vip configured with valueFrom", KUBE_VIP(", {name: svc_enable, valueFrom: {}}", ""),
                OTHER_LB_ROW, CLI_EXIT_FINDINGS },
        { "kube-vip for the control plane", KUBE_VIP(", {name: svc_enable, value: 'false'}", ""),
                NO_OTHER_LB_ROW, CLI_EXIT_OK },
        { "ServiceLB in MetalLB's namespace",
                "---\napiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: svclb, namespace: metallb-system}\n"
                "spec: {template: {spec: {containers: [{image: rancher/klipper-lb}]}}}\n",
                "FAIL      other controllers   k3s ServiceLB in metallb-system/svclb also assigns external IPs. Disable it with `k3s server --disable servicelb`\n",
                CLI_EXIT_FINDINGS },
        { "kube-vip with defaults", KUBE_VIP("", ""), NO_OTHER_LB_ROW, CLI_EXIT_OK },
        { "no ConfigMap, but the speakers report", "",
                "ok        strictARP           no speaker reports that its kernel replies to ARP for another node's IP\n",
                CLI_EXIT_OK },
        { "strictARP is unknown", SPEAKER("n2", ""),
                "unknown   strictARP           ConfigMap kube-system/kube-proxy is missing or unreadable\n",
                CLI_EXIT_OK },
        { "only a speaker reports kernel replies", KERNEL_REPLY_REPORT, KERNEL_REPLY_ROW, CLI_EXIT_FINDINGS },
        { "the IP is on an ordinary interface",
                SPEAKER("n2",
                        "{\"v\":1,\"wrong\":[{\"ip\":\"192.168.1.240\",\"s\":\"kernel\",\"if\":\"eth0\"}]}"),
                "FAIL      strictARP           192.168.1.240: the kernel of n2 also replies to ARP for it, because the IP is on eth0. If a provider routes the IP, set the speaker flag --self-test-interval=0. Otherwise remove the IP from eth0, unless it is the node's own address\n",
                CLI_EXIT_FINDINGS },
        { "strictARP", IPVS("true"),
                "ok        strictARP           kube-proxy is in mode ipvs with strictARP\n", CLI_EXIT_OK },
        { "kube-proxy has not loaded strictARP yet", IPVS("true") KERNEL_REPLY_REPORT, KERNEL_REPLY_ROW,
                CLI_EXIT_FINDINGS },
        { "no strictARP, confirmed by a speaker", IPVS("false") KERNEL_REPLY_REPORT,
                "FAIL      strictARP           kube-proxy uses IPVS without strictARP, so every node replies to ARP for every IP. Set ipvs.strictARP: true in ConfigMap kube-system/kube-proxy, and restart kube-proxy\n",
                CLI_EXIT_FINDINGS },
        { "many partitioned speakers",
                NODE_THAT_LOST_N1("3") NODE_THAT_LOST_N1("4") NODE_THAT_LOST_N1("5") NODE_THAT_LOST_N1("6")
                        NODE_THAT_LOST_N1("7") NODE_THAT_LOST_N1("8") NODE_THAT_LOST_N1("9"),
                "FAIL      port 7946           ... and 2 more\n", CLI_EXIT_FINDINGS },
        { "the speakers never joined each other", ISOLATED_SPEAKER("1") ISOLATED_SPEAKER("2"),
                "FAIL      port 7946           n1 can reach 0 of 1 other speakers. Open the memberlist port (7946 by default) between the nodes for TCP and UDP\n"
                "FAIL      port 7946           n2 can reach 0 of 1 other speakers. Open the memberlist port (7946 by default) between the nodes for TCP and UDP\n",
                CLI_EXIT_FINDINGS },
        { "the speakers have contacted each other",
                SPEAKER("n1", CONTACTED_REPORT) SPEAKER("n2", CONTACTED_REPORT),
                "ok        port 7946           the 2 reporting speakers can reach each other\n",
                CLI_EXIT_OK },
        { "a pool partly outside the subnets", POOL("far", "addresses: [192.168.1.250-192.168.2.9]"),
                "warning   subnets             pool far: 192.168.1.250-192.168.2.9 is partly outside every node's subnet",
                CLI_EXIT_OK },
        { "a misspelled annotation",
                "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: x, namespace: metallb-system, annotations: "
                "{metallb.io/route: 'true'}}\nspec: {addresses: [192.168.1.9/32]}\n",
                "warning   annotations         pool x: annotation route is ignored: did you mean metallb.io/routed?\n",
                CLI_EXIT_OK },
        { "a range contains node IPs",
                POOL("x", "addresses: [10.9.9.0/24, 10.0.0.0/24]") NODE(
                        META("n1") "status: {addresses: [{type: InternalIP, address: 10.0.0.1}]}\n")
                        NODE(META("n2") "status: {addresses: [{type: InternalIP, address: 10.0.0.2}]}\n"),
                "warning   ranges              pool x: 10.0.0.0/24 contains the IP 10.0.0.1 of node n1, which is assigned only on request (and 1 more). Choose another range\n",
                CLI_EXIT_OK },
        { "a pool has only node IPs",
                POOL("x", "addresses: [10.0.0.1/32]")
                        NODE(META("n1") "status: {addresses: [{type: InternalIP, address: 10.0.0.1}]}\n"),
                "note      ranges              pool x has only node IPs for IPv4, so those cannot fail over\n",
                CLI_EXIT_OK },
        { "a range overlaps the Pod network",
                POOL("x", "addresses: [10.9.9.0/24, 10.244.1.9/32]")
                        NODE(META("n1") "spec: {podCIDRs: [10.244.1.0/24]}\n"),
                "FAIL      ranges              pool x: 10.244.1.9/32 overlaps the Pod network of node n1 (10.244.1.0/24). Choose another range\n",
                CLI_EXIT_FINDINGS },
        { "a range contains a cluster IP", POOL("x", "addresses: [10.96.0.0/24]"),
                "FAIL      ranges              pool x: 10.96.0.0/24 contains the cluster IP 10.96.0.5 of Service shop/web. Choose another range\n",
                CLI_EXIT_FINDINGS },
        { "a range overlaps the Service network",
                POOL("x", "addresses: [10.97.0.0/24]") "---\napiVersion: networking.k8s.io/v1\nkind: ServiceCIDR\n" META(
                        "kubernetes") "spec: {cidrs: [10.96.0.0/12, 'fd00::/112']}\n",
                "FAIL      ranges              pool x: 10.97.0.0/24 overlaps the Service network (10.96.0.0/12). Choose another range\n",
                CLI_EXIT_FINDINGS },
        { "too many to be listed",
                POOL("x",
                        "addresses: [10.96.0.5/32, 10.0.1.0/24, 10.0.2.0/24, 10.0.3.0/24, 10.0.4.0/24, 10.0.5.0/24, "
                        "10.0.6.0/24]"),
                "warning   subnets             pool x: and 2 more\n", CLI_EXIT_FINDINGS },
        { "a routed pool", ROUTED_POOL("far", "10.9.9.0/24"), "ok        subnets", CLI_EXIT_OK },
        { "host bits", POOL("lan", "addresses: [192.168.1.240/24]"),
                "warning   ranges              pool lan: " HOST_BITS, CLI_EXIT_OK },
        { "no advertisement for a pool in use",
                POOL("spare", "addresses: [192.168.1.9/32]") L2ADV("ad", "ipAddressPools: [spare]"),
                "FAIL      advertisements      pool lan: no valid L2Advertisement selects this pool",
                CLI_EXIT_FINDINGS },
        { "no advertisement for any pool", SERVICE("web", "", "") L2ADV("ad", "ipAddressPools: [x]"),
                "FAIL      advertisements      pool lan: ", CLI_EXIT_FINDINGS },
        { "no advertisement for a spare pool",
                POOL("spare", "addresses: [192.168.1.9/32]") L2ADV("ad", "ipAddressPools: [lan]"),
                "warning   advertisements      pool spare: ", CLI_EXIT_OK },
        { "an IP conflict blocks the elected node", REPORT_WITH("1", REPLY("held", "conflict", "99")),
                CONFLICT_ROW, CLI_EXIT_FINDINGS },
        { "a self-test finds an IP conflict", REPORT_WITH("2", REPLY("wrong", "more", "99")), CONFLICT_ROW,
                CLI_EXIT_FINDINGS },
        { "a standby waits for the announcing node", REPORT_WITH("2", REPLY("held", "conflict", "01")),
                "ok        IP conflicts", CLI_EXIT_OK },
        { "Pod Security would reject new speaker Pods", NAMESPACE_ENFORCING("baseline"),
                "FAIL      Pod Security        " POD_SECURITY_ADVICE "\n", CLI_EXIT_FINDINGS },
        { "a pool outside the subnets", POOL("far", "addresses: [10.9.9.0/24]"),
                "warning   subnets             pool far: 10.9.9.0/24 " OFF_SUBNET, CLI_EXIT_OK },
};

#define WEBHOOK(ca) \
        "---\napiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\nmetadata: {name: w-1, namespace: metallb-system, " \
        "labels: {kubernetes.io/service-name: w}}\nendpoints: [{nodeName: n1}]\n" \
        "---\napiVersion: admissionregistration.k8s.io/v1\nkind: ValidatingWebhookConfiguration\nmetadata: {name: hook}\n" \
        "webhooks: [{clientConfig: {service: {namespace: metallb-system, name: w}, caBundle: '" ca "'}}]\n"
#define DENIED "admission webhook \"ipaddresspoolvalidationwebhook.metallb.io\" denied the request: no range"
#define FAILED_CALL(webhook, cause) "failed calling webhook \"" webhook "\": failed to call webhook: " cause
#define OWN_WEBHOOK                 "ipaddresspoolvalidationwebhook.metallb.io"
#define OPEN_THE_PORT               ". Let the API server reach the controller's port 9443\n"
#define K3S_PROXY_ERROR \
        "proxy error from 127.0.0.1:6443 while dialing 10.42.0.5:9443, code 502: 502 Bad Gateway"

/* Cases for the probe results: the response to the invalid pool, and missing RBAC permissions. */
static const struct {
        const char *name, *objects;
        int dry_run_status;
        const char *dry_run_message;
        /* The first verb of this component's rule for this resource is denied. If only resource is nullptr,
         * the component's permissions are unknown. If both are nullptr, everything is allowed. */
        const char *component, *resource;
        const char *row;
        int code;
} probe_cases[] = {
        { "the webhook rejects an invalid pool", WEBHOOK("x"), 403, DENIED, nullptr, nullptr,
                "ok        admission           the webhook rejects an invalid pool (tested with a dry run)\n",
                CLI_EXIT_OK },
        { "another webhook rejects it", WEBHOOK("x"), 403,
                "admission webhook \"policy.example\" denied the request: no", nullptr, nullptr,
                "unknown   admission           the dry run did not reach the webhook: admission webhook \"policy",
                CLI_EXIT_OK },
        { "the user lacks permission", WEBHOOK("x"), 403, "ipaddresspools.metallb.io is forbidden", nullptr,
                nullptr,
                "unknown   admission           the dry run did not reach the webhook: ipaddresspools.metallb.io is forbidden\n",
                CLI_EXIT_OK },
        { "the webhook is unreachable", WEBHOOK("x"), 500, "failed calling webhook: connection refused",
                nullptr, nullptr,
                "FAIL      admission           pools cannot be changed: failed calling webhook: connection refused\n",
                CLI_EXIT_FINDINGS },
        { "a firewall drops the calls", WEBHOOK("x"), 500,
                FAILED_CALL(OWN_WEBHOOK, "context deadline exceeded"), nullptr, nullptr,
                "FAIL      admission           pools cannot be changed: " FAILED_CALL(
                        OWN_WEBHOOK, "context deadline exceeded") OPEN_THE_PORT,
                CLI_EXIT_FINDINGS },
        { "a firewall rejects the calls", WEBHOOK("x"), 500,
                FAILED_CALL(OWN_WEBHOOK, "connect: no route to host"), nullptr, nullptr,
                "no route to host" OPEN_THE_PORT, CLI_EXIT_FINDINGS },
        { "the proxy of k3s cannot connect", WEBHOOK("x"), 500, FAILED_CALL(OWN_WEBHOOK, K3S_PROXY_ERROR),
                nullptr, nullptr, K3S_PROXY_ERROR OPEN_THE_PORT, CLI_EXIT_FINDINGS },
        { "the calls are refused although a controller is ready", WEBHOOK("x"), 500,
                FAILED_CALL(OWN_WEBHOOK, "connect: connection refused"), nullptr, nullptr,
                "connection refused" OPEN_THE_PORT, CLI_EXIT_FINDINGS },
        { "the calls are refused, and no controller is ready",
                WEBHOOK("x") COMPONENT_POD("c", "controller", "n1", "False", ""), 500,
                FAILED_CALL(OWN_WEBHOOK, "connect: connection refused"), nullptr, nullptr,
                "connection refused\n", CLI_EXIT_FINDINGS },
        { "the controller is not ready", WEBHOOK("x"), 500,
                FAILED_CALL(OWN_WEBHOOK, "no endpoints available"), nullptr, nullptr,
                "no endpoints available\n", CLI_EXIT_FINDINGS },
        { "another webhook is unreachable", WEBHOOK("x"), 500,
                FAILED_CALL("policy.example", "context deadline exceeded"), nullptr, nullptr,
                "context deadline exceeded\n", CLI_EXIT_FINDINGS },
        { "the API server does not respond", WEBHOOK("x"), 0, "", nullptr, nullptr,
                "FAIL      admission           pools cannot be changed: the API server does not respond\n",
                CLI_EXIT_FINDINGS },
        { "the invalid pool is accepted", WEBHOOK("x"), 201, "", nullptr, nullptr,
                "FAIL      admission           an invalid pool would be accepted, because the webhook does not respond. Check the controller's log, and let the API server reach its port 9443\n",
                CLI_EXIT_FINDINGS },
        { "all permissions are granted", "", 403, DENIED, nullptr, nullptr,
                "ok        RBAC                the controller and the speakers have all required permissions\n",
                CLI_EXIT_OK },
        { "a required permission is missing", "", 403, DENIED, "speaker", "nodes",
                "FAIL      RBAC                the speaker lacks permission to list nodes: it cannot run. Apply the RBAC rules of the chart or manifests\n",
                CLI_EXIT_FINDINGS },
        { "the speakers' permissions are unknown", "", 403, DENIED, "speaker", nullptr,
                "unknown   RBAC                not checked for speakers: you lack permission to create SubjectAccessReviews, or the ServiceAccount was not found\n",
                CLI_EXIT_OK },
        { "a permission for a feature that is off", "", 403, DENIED, "controller", "pods/status",
                "ok        RBAC                the controller and the speakers have all", CLI_EXIT_OK },
        { "a permission for a feature that is on", MARKING_CONTROLLER(""), 403, DENIED, "controller",
                "pods/status", "lacks permission to patch pods/status: --mark-dead-pods has no effect",
                CLI_EXIT_OK },
        { "MetalLB lacks a permission of metallb-c", METALLB_POD, 403, DENIED, "controller", "events",
                "note      RBAC                MetalLB's roles lack 1 of metallb-c's permissions. The migration adds them\n",
                CLI_EXIT_OK },
        { "MetalLB lacks a required permission", METALLB_POD, 403, DENIED, "speaker", "nodes",
                "FAIL      RBAC                the speaker lacks permission to list nodes",
                CLI_EXIT_FINDINGS },
        { "a permission is missing during a migration", METALLB_POD OWN_DAEMONSET, 403, DENIED, "controller",
                "events", "warning   RBAC                the controller lacks permission to create events",
                CLI_EXIT_OK },
        { "an optional permission is missing", "", 403, DENIED, "controller", "events",
                "warning   RBAC                the controller lacks permission to create events: it records no events. Apply the RBAC rules of the chart or manifests\n",
                CLI_EXIT_OK },
};

TEST(check_reports_probe_results, .rows = ARRAY_LEN(probe_cases))
{
        struct cli_check_probes probes = { .dry_run_status = probe_cases[_i].dry_run_status };
        CLEANUP(buf_fini) struct buf out = {};
        struct cli_output p = { .buf = &out };
        struct snapshot s;
        struct model m;
        int r;

        memcpy(probes.dry_run_message, probe_cases[_i].dry_run_message,
                strlen(probe_cases[_i].dry_run_message) + 1);
        for (size_t i = 0; i < CHECK_RBAC_N_RULES; i++) {
                probes.permissions[i].known = probes.permissions[i].allowed = ~0u;
                if (!probe_cases[_i].component ||
                        strcmp(check_rbac_rules[i].component, probe_cases[_i].component) != 0)
                        continue;
                if (!probe_cases[_i].resource)
                        probes.permissions[i].known = 0;
                else if (strcmp(check_rbac_rules[i].resource, probe_cases[_i].resource) == 0)
                        probes.permissions[i].allowed = ~1u;
        }
        fixture_build(&s, ALL_PODS("True", ""));
        fixture_add_yaml(&s, probe_cases[_i].objects);
        snapshot_seal(&s);
        ck_assert_int_eq(model_init(&m, &s), 0);
        p.arena = m.arena;
        r = cli_cmd_check(&p, &m, &probes, nullptr);
        ck_assert_msg(
                strstr(buf_str(&out), probe_cases[_i].row), "%s:\n%s", probe_cases[_i].name, buf_str(&out));
        ck_assert_msg(r == probe_cases[_i].code, "%s: %d", probe_cases[_i].name, r);
        model_fini(&m);
        snapshot_fini(&s);
}

#define NO_POOL_ROW \
        "ok        ranges              no IPAddressPool in metallb-system. Create one outside the Pod and Service networks: " \
        "10.244.0.0/16, 10.96.0.0/12\n"

/* Before MetalLB is installed, `check` reports what would get in the way of an installation. */
TEST(check_runs_before_installation)
{
        static const char *const rows[] = {
                "ok        installation        not installed yet; checking the prerequisites\n",
                "FAIL      port 7946           kube-system/swarm uses host port 7946, which the speakers require. Change its port, or the chart value speaker.memberlist.mlBindPort\n",
                "warning   exclude label       1 of 2 nodes do not announce (n2), because they have the label " EXCLUDE_LABEL
                ". To use them",
                "FAIL      other controllers   MetalLB in metallb-system/speaker also assigns external IPs. Disable it, or give each load balancer its own loadBalancerClass\n",
                NO_POOL_ROW,
        };
        CLEANUP(buf_fini) struct buf out = {};
        struct cli_check_probes probes = { .dry_run_status = -1 };
        struct cli_output p = { .buf = &out };
        struct snapshot s = SNAPSHOT_INIT;
        struct model m;

        memcpy(s.ns, "metallb-system", sizeof("metallb-system"));
        fixture_add_yaml(&s,
                NODE(META("n1")) EXCLUDED("n2") "---\napiVersion: apps/v1\nkind: DaemonSet\n" INSTALL_META(
                        "speaker") "spec: {template: "
                                   "{spec: {containers: [{image: 'quay.io/metallb/speaker:v0.15.2'}]}}}\n"
                                   "---\napiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: swarm, namespace: kube-system}\n"
                                   "spec: {template: {spec: {hostNetwork: true, containers: [{image: x, ports: [{containerPort: 7946}]}]}}}\n"
                                   "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: kubeadm-config, namespace: kube-system}\n"
                                   "data: {ClusterConfiguration: 'networking: {podSubnet: 10.244.0.0/16}'}\n"
                                   "---\napiVersion: networking.k8s.io/v1\nkind: ServiceCIDR\n" META(
                                           "kubernetes") "spec: {cidrs: [10.96.0.0/12]}\n");
        s.lists[SNAP_POOL].state = s.lists[SNAP_L2ADV].state = SNAP_NOT_SERVED;
        snapshot_seal(&s);
        ck_assert_int_eq(model_init(&m, &s), 0);
        p.arena = m.arena;
        ck_assert_int_eq(cli_cmd_check(&p, &m, &probes, nullptr), CLI_EXIT_FINDINGS);
        for (size_t i = 0; i < ARRAY_LEN(rows); i++)
                ck_assert_msg(strstr(buf_str(&out), rows[i]), "%s in:\n%s", rows[i], buf_str(&out));
        ck_assert_msg(
                !strstr(buf_str(&out), "RBAC") && !strstr(buf_str(&out), "webhook"), "%s", buf_str(&out));
        model_fini(&m);
        snapshot_fini(&s);
}

TEST(check_prints_expected_row, .rows = ARRAY_LEN(cases))
{
        CLEANUP(buf_fini) struct buf out = {};
        struct cli_output p = { .buf = &out };
        struct snapshot s;
        struct model m;
        int r;

        fixture_build(&s, cases[_i].objects);
        fixture_add_yaml(&s, ALL_PODS("True", ""));
        ck_assert_int_eq(model_init(&m, &s), 0);
        p.arena = m.arena;
        r = cli_cmd_check(&p, &m, nullptr, nullptr);
        ck_assert_msg(strstr(buf_str(&out), cases[_i].row), "%s:\n%s", cases[_i].name, buf_str(&out));
        if (strstr(cases[_i].row, "has only node IPs")) /* No other row calls that wrong, or denies it. */
                ck_assert(!strstr(buf_str(&out), "contains the IP") &&
                        !strstr(buf_str(&out), "no pool overlaps"));
        ck_assert_int_eq(r, cases[_i].code);
        /* Failures come first. */
        ck_assert_int_eq(strncmp(buf_str(&out), "FAIL", 4) == 0, r == CLI_EXIT_FINDINGS);
        model_fini(&m);
        snapshot_fini(&s);
}

UNIT_MAIN();
