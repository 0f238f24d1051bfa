# SPDX-License-Identifier: Apache-2.0
"""Runs the documented commands against a live cluster. For a console block, the output must match the documented lines in order. Ages,
versions, node numbers and generated names may differ, and "..." matches any lines. Commands in scripts and in running text must succeed."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from test.lab.api import MERGE, METALLB
from test.lab.doc_commands import commands, output_matches, run_doc_command, section
from test.lab.lab import NAMESPACE, Lab
from test.lab.network import CLIENT
from test.lab.process import NotYet

LAB = {"nodes": 3, "gossip_on_mgmt": True}
SPEAKER_ARGS = ["--failback-delay=0", "--self-test-interval=1"]
POOL, FIRST = "10.4.8.200-10.4.8.220", "10.4.8.200"
EXCLUDE = "node.kubernetes.io/exclude-from-external-load-balancers"
QUERIES = [c for c in commands() if c.is_query]
CONSOLE_COMMANDS = {name: [c for c in QUERIES if c.kind == "console" and c.file == name] for name in dict.fromkeys(c.file for c in QUERIES)}
# Sends one ICMP echo request, and exits with 0 if an echo reply arrives within a second.
PING = """import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)
s.settimeout(1)
s.sendto(bytes.fromhex("0800f7ff00000000"), (sys.argv[1], 0))
while s.recv(1500)[20] != 0: pass"""


@pytest.fixture
def example(lab: Lab) -> Lab:
    lab.pool("home", POOL)
    lab.advertisement("home", ipAddressPools=["home"])
    lab.service("web", lab.web)
    assert lab.wait_address("web") == FIRST
    lab.client.wait_owner(FIRST, tails=lab.tails)
    (lab.dir / "pools.yaml").write_text(
        f"apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {{name: home, namespace: {NAMESPACE}}}\n"
        "spec: {addresses: [10.4.8.210-10.4.8.220]}\n")
    return lab


def test_documented_output_matches(example: Lab) -> None:
    """Covers operate.md and every other page that needs neither a fault nor another Service."""
    assert len(CONSOLE_COMMANDS["operate.md"]) + len(CONSOLE_COMMANDS["plugin.md"]) >= 13
    for c in (c for name in CONSOLE_COMMANDS.keys() - {"troubleshoot.md"} for c in CONSOLE_COMMANDS[name]):
        example.wait_for(f"the output matches the docs: {c.text}", lambda c=c: output_matches(example, c.text, c.expected_output), 20, 0.5)


# ---- one fault for each section of docs/troubleshoot.md ----

@contextmanager
def pool_full(lab: Lab) -> Iterator[None]:
    lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools/home", {"spec": {"addresses": ["10.4.8.200-10.4.8.201"]}})
    for name in ("second", "third"):
        lab.service(name)
        if name == "second":
            lab.wait_address(name)
    yield


@contextmanager
def no_l2advertisement(lab: Lab) -> Iterator[None]:
    lab.remove("l2advertisements", "home")
    yield


@contextmanager
def all_nodes_excluded(lab: Lab) -> Iterator[None]:
    def label(value: str | None) -> None:
        for n in lab.nodes:
            lab.api.call("PATCH", n.path(), {"metadata": {"labels": {EXCLUDE: value}}}, MERGE)
    label("")
    try:
        yield
    finally:
        label(None)


@contextmanager
def no_endpoint(lab: Lab) -> Iterator[None]:
    lab.delete_endpoint_slices("web")
    yield


@contextmanager
def link_down(lab: Lab) -> Iterator[None]:
    lab.node_of_mac(lab.client.wait_owner(FIRST, tails=lab.tails)).unplug()  # the fixture's cleanup reconnects the node
    yield


@contextmanager
def ip_conflict(lab: Lab) -> Iterator[None]:
    address = ["ip", "addr", "add", "10.4.8.201/32", "dev", "eth0"]
    lab.sandbox.run(address, netns=CLIENT.name)
    lab.delete_service("web")
    lab.wait_for("the IP is withdrawn", lambda: not lab.client.who_has(FIRST))
    lab.service("web", lab.web, annotations={"metallb.io/loadBalancerIPs": "10.4.8.201"})
    try:
        yield
    finally:
        lab.sandbox.run([*address[:2], "del", *address[3:]], netns=CLIENT.name)


@contextmanager
def ipvs_without_strict_arp(lab: Lab) -> Iterator[None]:
    """Creates the ConfigMap that kubeadm writes for kube-proxy in IPVS mode."""
    proxy = {"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration", "mode": "ipvs"}
    lab.api.create("/api/v1/namespaces/kube-system/configmaps", {
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-proxy"}, "data": {"config.conf": json.dumps(proxy)}})
    try:
        yield
    finally:
        lab.api.delete("/api/v1/namespaces/kube-system/configmaps/kube-proxy")


@contextmanager
def broadcasts_dropped(lab: Lab) -> Iterator[None]:
    """Drops the client's broadcasts, like Wi-Fi with client isolation."""
    lab.client.run("ip", "neigh", "flush", "all")
    lab.switch("nft", "add table bridge wifi; add chain bridge wifi f { type filter hook forward priority 0; }; "
               f"add rule bridge wifi f iifname {CLIENT.name} ether daddr ff:ff:ff:ff:ff:ff drop")
    try:
        assert lab.client.who_has(FIRST) == [], "the client's broadcasts should be dropped"
        yield
    finally:
        lab.switch("nft", "delete table bridge wifi")
    lab.client.wait_owner(FIRST, tails=lab.tails)


@contextmanager
def flapping(lab: Lab) -> Iterator[None]:
    first = lab.node_of_mac(lab.client.wait_owner(FIRST, tails=lab.tails))

    def label(value: str | None) -> None:
        lab.api.call("PATCH", first.path(), {"metadata": {"labels": {EXCLUDE: value}}}, MERGE)
    label("")
    try:
        lab.wait_for("the IP moves to another node", lambda: lab.client.who_has(FIRST) not in ([], [first.mac]))
    finally:
        label(None)
    lab.wait_for("the IP moves back", lambda: lab.client.who_has(FIRST) == [first.mac])
    yield


FAULTS: dict[str, Callable] = {
    "The pool is full": pool_full, "No advertisement selects the pool": no_l2advertisement, "The Service has no endpoints": no_endpoint,
    "Every node is excluded": all_nodes_excluded, "An interface is down or missing": link_down, "IP address conflict": ip_conflict,
    "No ARP reply: Wi-Fi, virtual machines and clouds": broadcasts_dropped,
    "Every node replies: kube-proxy in IPVS mode": ipvs_without_strict_arp, "The IP moves too often": flapping}


def test_every_troubleshooting_section_has_a_fault() -> None:
    assert list(dict.fromkeys(c.heading for c in CONSOLE_COMMANDS["troubleshoot.md"])) == list(FAULTS)


@pytest.mark.parametrize("heading", FAULTS, ids=lambda h: h.replace(" ", "-"))
def test_troubleshoot(example: Lab, heading: str) -> None:
    with FAULTS[heading](example):
        for c in (c for c in CONSOLE_COMMANDS["troubleshoot.md"] if c.heading == heading):
            example.wait_for(f"the output matches the docs: {c.text}", lambda c=c: output_matches(example, c.text, c.expected_output), 60,
                             0.5)


# ---- the README, and commands without documented output ----

def test_quick_start(lab: Lab) -> None:
    """Follows the README with the lab's subnet. The lab has no kubelets, so its own servers become the Deployment's endpoints."""
    def in_lab(text: str) -> str:
        return text.replace("192.168.1.", "10.4.8.")
    apply, *steps, curl = (c for c in commands() if c.is_quick_start)
    assert len(steps) == 3 and run_doc_command(lab, in_lab(apply.text), lab.dir).returncode == 0
    for c in steps:
        lab.wait_for(f"the output matches the README: {c.text}",
                     lambda c=c: output_matches(lab, c.text, in_lab(c.expected_output)), 20, 0.5)
    endpoints = lab.endpoint_slice_object("hello", lab.web)
    lab.apply({**endpoints, "ports": [{"name": "", "port": lab.web[0].port}]})
    lab.wait_for("curl gets a response", lambda: "web" in lab.client.run(*in_lab(curl.text).split(), "-m1", check=False).stdout)


def test_ping_gets_no_reply_from_a_working_service(example: Lab) -> None:
    """docs/troubleshoot.md says that ping is not a test."""
    example.wait_for("the Service responds", lambda: example.client.tcp(FIRST))
    assert example.client.run("python3", "-c", PING, example.nodes[0].ip, check=False).returncode == 0
    assert example.client.run("python3", "-c", PING, FIRST, check=False).returncode == 1


def test_external_ips_are_not_announced(example: Lab) -> None:
    """docs/configure.md says so. Like Envoy Gateway, the test writes the wanted IP to spec.externalIPs."""
    first, edited, path = "10.4.8.210", "10.4.8.211", "/api/v1/namespaces/default/services/gateway"
    example.service("gateway", example.web, externalIPs=[first])
    assert example.wait_address("gateway") == first
    example.client.wait_owner(first, tails=example.tails)

    example.api.patch(path, {"spec": {"externalIPs": [edited]}})
    example.service("later", example.web)  # once this Service is announced, the programs have seen the edit
    example.client.wait_owner(example.wait_address("later"), tails=example.tails)
    assert example.addresses("gateway") == [first] and not example.client.who_has(edited)

    (annotation,) = re.findall(r"`spec.externalIPs` is not announced.*?`(metallb.io/\w+)`", section("configure.md", "Request a fixed IP"),
                               re.S)
    example.api.patch(path, {"metadata": {"annotations": {annotation: edited}}})
    example.client.wait_owner(edited, tails=example.tails)
    assert example.addresses("gateway") == [edited]


def test_commands_without_documented_output_succeed(example: Lab) -> None:
    """Runs the commands in document order, because some read files that others write. BGP queries may return no resources."""
    def works(command: str) -> bool | NotYet:
        r = run_doc_command(example, command, example.dir)
        found = "No resources found" not in r.stderr or "bgp" in command
        return r.returncode in (0, 2) and found and "error" not in r.stderr.lower() or NotYet(f"{r.returncode}: {r.stdout}{r.stderr}")
    others = dict.fromkeys(c.text for c in QUERIES if c.kind != "console")
    assert len(others) >= 18, others
    example.apply({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
                   "metadata": {"name": "other"}})  # for the command that lists them, because this cluster runs without webhooks
    for command in others:
        example.wait_for(f"the command succeeds: {command}", lambda c=command: works(c), 20, 0.5)
