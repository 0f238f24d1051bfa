# SPDX-License-Identifier: Apache-2.0
"""Enforces the chart's network policies with nftables around a controller in its own network namespace. All required traffic must pass, and
nothing else. Speakers use the host network, where policies do not apply."""

from test.chart.chart import Objects, render
from test.lab.api import METALLB
from test.lab.client import Client
from test.lab.lab import API_PORT, NAMESPACE, Lab
from test.lab.process import NotYet

VARIANT = "asan"
LAB = {"nodes": 2, "webhooks": True, "api_args": ["--enable-aggregator-routing=true"]}
PROGRAMS = REVIVE = False
GOSSIP = 7946
KUBERNETES = ("10.96.0.1", 443)  # the API server's Service, as Pods see it
HOOKS = (("Ingress", "input", "iif"), ("Egress", "output", "oif"))


def nft_rules(found: Objects, kind: str) -> str:
    """Translates the policies that select a workload's Pods to nftables, as a network plugin would. Asserts that the policies use no
    unsupported field: each rule names only ports, and so applies to all peers."""
    template = found.get(kind)["spec"]["template"]
    labels = template["metadata"]["labels"]
    named = {p["name"]: p["containerPort"] for p in found.container(kind)["ports"]}
    chains = ""
    for direction, hook, device in HOOKS:
        policy, allowed = "accept", [f"{device} lo", "ct state established,related", "meta l4proto { icmp, ipv6-icmp }"]
        for spec in (o["spec"] for o in found.of("NetworkPolicy")):
            assert spec.keys() <= {"podSelector", "policyTypes", "ingress", "egress"} and spec["podSelector"].keys() <= {"matchLabels"}
            if direction not in spec["policyTypes"] or not spec["podSelector"].get("matchLabels", {}).items() <= labels.items():
                continue
            policy = "drop"
            for rule in spec.get(direction.lower(), []):
                assert rule.keys() == {"ports"} and all(p.keys() == {"protocol", "port"} for p in rule["ports"])
                allowed += [f"{p['protocol'].lower()} dport {named.get(p['port'], p['port'])}" for p in rule["ports"]]
        chains += f"chain {hook} {{\ntype filter hook {hook} priority filter; policy {policy};\n"
        chains += "".join(f"{what} accept\n" for what in allowed) + "}\n"
    return f"table inet policies {{\n{chains}}}\n"


def test_policies_allow_only_what_the_controller_needs(lab: Lab) -> None:
    found = render({"networkpolicies": {"enabled": True, "defaultDeny": True}})
    assert found.get("DaemonSet")["spec"]["template"]["spec"]["hostNetwork"]
    lab.prepare_programs()
    outside, pod = lab.nodes
    controller = lab.second_controller(2)
    lab.webhook_endpoints(ip=pod.ip)
    lab.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
        "addressType": "IPv4", "metadata": {"name": "kubernetes", "labels": {"kubernetes.io/service-name": "kubernetes"}},
        "ports": [{"name": "https", "port": API_PORT, "protocol": "TCP"}],
        "endpoints": [{"addresses": [lab.cp.ip], "conditions": {"ready": True}}]})
    paths = [(Client(lab.sandbox, a.host), lab.pod(f"gossip{n}", n, GOSSIP).ip) for a, n in ((outside, 2), (pod, 1))]

    def gossip_port_replies() -> list[bytes | None]:
        """Tries the gossip port, which only speakers need, into and out of the Pod over TCP and UDP."""
        return [send(ip, GOSSIP) for client, ip in paths for send in (client.tcp, client.udp)]

    def get(url: str) -> str:
        return outside.exec("curl", "-sk", "-o", "/dev/null", "-w", "%{http_code}", "--max-time", "3", "-H",
                            f"Authorization: Bearer {lab.tokens['admin']}", url, check=False)

    assert all(gossip_port_replies()), "without policies the traffic should pass"
    lab.sandbox.run(["nft", "-f", "-"], netns=pod.name, input=nft_rules(found, "Deployment"))
    controller.start(server=KUBERNETES)
    lab.wait_for("the readiness probe succeeds", lambda: get(f"http://{pod.ip}:17472/readyz") == "200" or NotYet(controller.tail()), 30)
    pool = {"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": {"name": "bad"},
            "spec": {"addresses": ["10.5.0.9-10.5.0.1"]}}

    def refused() -> bool | NotYet:
        status, body = lab.api.exchange("POST", f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools", pool)
        return status == 403 and "denied the request" in body["message"] or NotYet(body)

    lab.wait_for("the API server calls the webhook", refused, 30, 0.5)
    assert get(f"https://{pod.ip}:9120/metrics") == "200", "Prometheus, whose token the API server is asked about"
    lab.pool("pool", "10.4.11.0/28")
    lab.service("web")
    lab.wait_address("web")
    assert gossip_port_replies() == [None] * 4
