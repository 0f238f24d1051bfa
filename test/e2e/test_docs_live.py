# SPDX-License-Identifier: Apache-2.0
"""What the documents show is what a cluster answers: each command of their console blocks is run, and each line that is shown must
come, in that order. Ages, versions, nodes' numbers and generated names may be others; "..." stands for any lines. Commands of scripts
and in running text must work."""
from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from test.lab.api import MERGE, METALLB
from test.lab.doc_commands import commands, typed
from test.lab.lab import NAMESPACE, Lab
from test.lab.network import CLIENT
from test.lab.process import Not

LAB = {"nodes": 3, "apart": True}
SPEAKER_ARGS = ["--failback-delay=0", "--self-test-interval=1"]
POOL, FIRST = "10.4.8.200-10.4.8.220", "10.4.8.200"
EXCLUDE = "node.kubernetes.io/exclude-from-external-load-balancers"
ASKED = [c for c in commands() if c.asks]
SHOWN = {name: [c for c in ASKED if c.kind == "console" and c.file == name] for name in dict.fromkeys(c.file for c in ASKED)}
SAME = ((r"node\d+", "NODE"), (r"\b\d+[smh](\d+s)?\b", "AGE"), (r"\b0\.\d+\.\d+\b", "VERSION"),
        (r"\bl2-\w{5}\b", "L2"), (r"speaker-x\d+", "POD"), (r"([0-9a-f]{2}:){5}[0-9a-f]{2}", "MAC"), (r"[ \t]+", " "))


def plain(text: str) -> str:
    for pattern, word in SAME:
        text = re.sub(pattern, word, text)
    return re.sub(r" *\n *", "\n", text.strip() + "\n")


def shown(lab: Lab, command: str, output: str) -> bool | Not:
    """Does the command answer so?"""
    r = typed(lab, command, lab.dir)
    want = "".join(r"(?:.*\n)*?" if line == "..." else re.escape(line) + r"\n" for line in plain(output).splitlines())
    got = plain(r.stdout + r.stderr)
    return bool(re.fullmatch(want, got)) or Not(f"{command}\n{got}\nwant\n{plain(output)}")


@pytest.fixture
def home(lab: Lab) -> Lab:
    lab.pool("home", POOL)
    lab.advertisement("home", ipAddressPools=["home"])
    lab.service("web", lab.web)
    assert lab.wait_address("web") == FIRST
    lab.client.wait_owner(FIRST, tails=lab.tails)
    (lab.dir / "pools.yaml").write_text(
        f"apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {{name: home, namespace: {NAMESPACE}}}\n"
        "spec: {addresses: [10.4.8.210-10.4.8.220]}\n")
    return lab


def test_what_is_shown(home: Lab) -> None:
    """In operate.md, and wherever else no fault is needed and no other Service."""
    assert len(SHOWN["operate.md"]) >= 13
    for c in (c for name in SHOWN.keys() - {"README.md", "troubleshoot.md"} for c in SHOWN[name]):
        home.wait_for(f"it is as shown: {c.text}", lambda c=c: shown(home, c.text, c.shown), 20, 0.5)


# ---- docs/troubleshoot.md: a way to plant each fault ----

@contextmanager
def full(lab: Lab) -> Iterator[None]:
    lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools/home", {"spec": {"addresses": ["10.4.8.200-10.4.8.201"]}})
    for name in ("second", "third"):
        lab.service(name)
        if name == "second":
            lab.wait_address(name)
    yield


@contextmanager
def uncovered(lab: Lab) -> Iterator[None]:
    lab.remove("l2advertisements", "home")
    yield


@contextmanager
def excluded(lab: Lab) -> Iterator[None]:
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
    lab.delete_slices("web")
    yield


@contextmanager
def link_down(lab: Lab) -> Iterator[None]:
    lab.node_of_mac(lab.client.wait_owner(FIRST, tails=lab.tails)).unplug()  # the tidying plugs it in again
    yield


@contextmanager
def foreign(lab: Lab) -> Iterator[None]:
    address = ["ip", "addr", "add", "10.4.8.201/32", "dev", "eth0"]
    lab.box.run(address, netns=CLIENT.name)
    lab.delete_service("web")
    lab.wait_for("it is gone", lambda: not lab.client.who_has(FIRST))
    lab.service("web", lab.web, annotations={"metallb.io/loadBalancerIPs": "10.4.8.201"})
    try:
        yield
    finally:
        lab.box.run([*address[:2], "del", *address[3:]], netns=CLIENT.name)


@contextmanager
def loose_arp(lab: Lab) -> Iterator[None]:
    """As kubeadm writes it for kube-proxy in IPVS mode."""
    proxy = {"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration", "mode": "ipvs"}
    lab.api.create("/api/v1/namespaces/kube-system/configmaps", {
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-proxy"}, "data": {"config.conf": json.dumps(proxy)}})
    try:
        yield
    finally:
        lab.api.delete("/api/v1/namespaces/kube-system/configmaps/kube-proxy")


@contextmanager
def unheard(lab: Lab) -> Iterator[None]:
    """What the client sends to all goes nowhere, as from a Wi-Fi that isolates its clients."""
    lab.client.run("ip", "neigh", "flush", "all")
    lab.switch("nft", "add table bridge wifi; add chain bridge wifi f { type filter hook forward priority 0; }; "
               f"add rule bridge wifi f iifname {CLIENT.name} ether daddr ff:ff:ff:ff:ff:ff drop")
    try:
        assert lab.client.who_has(FIRST) == [], "its broadcasts do not arrive"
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
        lab.wait_for("it moves away", lambda: lab.client.who_has(FIRST) not in ([], [first.mac]))
    finally:
        label(None)
    lab.wait_for("it moves back", lambda: lab.client.who_has(FIRST) == [first.mac])
    yield


FAULTS: dict[str, Callable] = {
    "The pool is full": full, "No advertisement covers the pool": uncovered, "Every node is excluded": excluded,
    "No endpoint": no_endpoint, "The link is down": link_down, "A foreign host has the address": foreign,
    "Every node answers": loose_arp, "Broadcasts do not arrive: Wi-Fi, virtual switches": unheard,
    "It moves too often": flapping}


def test_every_block_is_tried() -> None:
    assert list(dict.fromkeys(c.heading for c in SHOWN["troubleshoot.md"])) == list(FAULTS)


@pytest.mark.parametrize("heading", FAULTS, ids=lambda h: h.replace(" ", "-"))
def test_troubleshoot(home: Lab, heading: str) -> None:
    with FAULTS[heading](home):
        for c in (c for c in SHOWN["troubleshoot.md"] if c.heading == heading):
            home.wait_for(f"it is as shown: {c.text}", lambda c=c: shown(home, c.text, c.shown), 60, 0.5)


# ---- the README, and commands without an answer ----

def test_readme(lab: Lab) -> None:
    def here(text: str) -> str:
        return text.replace("192.168.1.240", FIRST)
    if not lab.api.find("/api/v1/namespaces/shop"):
        lab.api.create("/api/v1/namespaces", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})
    lab.pool("home", POOL)
    lab.service("web", lab.web, namespace="shop")
    (lab.dir / "pools.yaml").write_text(lab.kubectl("get", "-n", NAMESPACE, "-o", "yaml", "ipaddresspools"))
    assert len(SHOWN["README.md"]) >= 5
    for c in SHOWN["README.md"]:
        lab.wait_for(f"it is as shown: {c.text}", lambda c=c: shown(lab, here(c.text), here(c.shown)), 20, 0.5)
        assert typed(lab, here(c.text), lab.dir).returncode in (0, 2), c.text


def test_the_other_commands_work(home: Lab) -> None:
    """In their order, since one reads what another has written. Of BGP there is nothing to be found."""
    def works(command: str) -> bool | Not:
        r = typed(home, command, home.dir)
        found = "No resources found" not in r.stderr or "bgp" in command
        return r.returncode in (0, 2) and found and "error" not in r.stderr.lower() or Not(f"{r.returncode}: {r.stdout}{r.stderr}")
    others = dict.fromkeys(c.text for c in ASKED if c.kind != "console")
    assert len(others) >= 18, others
    for command in others:
        home.wait_for(f"it works: {command}", lambda c=command: works(c), 20, 0.5)
