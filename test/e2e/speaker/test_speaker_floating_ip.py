# SPDX-License-Identifier: Apache-2.0
"""Imitates a provider that routes a floating IP to one machine. Each node has a /32 and can reach only its gateway, which is the host of
the control plane. The tests change the gateway's route, as a user's tool would through the provider's API."""

import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from test.chart.chart import objects, render
from test.e2e.bgp.diagnosis import plugin, wait_condition
from test.lab import failover, network
from test.lab.api import METALLB
from test.lab.doc_commands import blocks
from test.lab.lab import Lab, Node, tool
from test.lab.process import NotYet
from test.lab.sandbox import ROOT

PROGRAMS = False
REVIVE = False
IP = "203.0.113.7"
FLAG = "--self-test-interval=0"
KERNEL_CHECK_S = 30
SELF_TEST_S = 10  # for a self-test to fail twice
REPORT_S = 10  # for a speaker's report to reach the condition


def shell(lab: Lab, netns: str, *lines: str) -> None:
    lab.sandbox.run(["sh", "-ec", "\n".join(lines)], netns=netns)


@pytest.fixture(scope="module", autouse=True)
def provider(shared_lab: Lab) -> None:
    lab, gateway = shared_lab, shared_lab.cp.ip
    shell(lab, lab.cp.name, "sysctl -w net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0",
          *(f"ip route replace {n.host.pod_ip(0)}/24 via {n.host.ip}" for n in lab.nodes))
    for node in lab.nodes:
        shell(lab, node.name, "ip -4 addr flush dev eth0", f"ip addr add {node.host.ip}/32 dev eth0", f"ip route add {gateway} dev eth0",
              f"ip route add default via {gateway}")
    shell(lab, network.CLIENT.name, f"ip route add {IP} via {gateway}")
    shell(lab, network.SWITCH, *(f"bridge link set dev {n.name} isolated on" for n in lab.nodes))


@pytest.fixture
def on_eth0(lab: Lab) -> Iterator[None]:
    for node in lab.nodes:
        node.exec("ip", "addr", "add", f"{IP}/32", "dev", "eth0")
    yield
    for node in lab.nodes:
        node.exec("ip", "addr", "del", f"{IP}/32", "dev", "eth0")


def follow_announcer(lab: Lab, other_than: Node | None = None) -> Node:
    """Routes the IP to the node that announces it, and waits until the client is served."""
    def announcer() -> Node | NotYet:
        names = {s.get("status", {}).get("node") for s in lab.api.items(f"{METALLB}/servicel2statuses")}
        return next((n for n in lab.nodes if n.name in names and n is not other_than), NotYet(names))
    node = lab.wait_for("a node announces the IP", announcer, 60)
    shell(lab, lab.cp.name, f"ip route replace {IP} via {node.host.ip}")
    lab.wait_for("the client is served", lambda: lab.client.tcp(IP))
    return node


def serve(lab: Lab, name: str, *args: str) -> Node:
    if not lab.controller:
        lab.start_programs()
    failover.restart_speakers(lab, ["--failback-delay=0", "--metrics-plain-http", *args])
    failover.wait_members(lab)
    lab.pool("floating", f"{IP}/32")
    lab.advertisement("floating")
    lab.service(name, lab.web)
    assert lab.wait_address(name) == IP
    return follow_announcer(lab)


def condition(lab: Lab, name: str) -> dict[str, str]:
    conditions = lab.api.get(f"/api/v1/namespaces/default/services/{name}")["status"].get("conditions", [])
    return next((c for c in conditions if c["type"] == "metallb.io/Announced"), {})


def wait_alarm(lab: Lab, name: str, reason: str) -> str:
    message = wait_condition(lab, reason, name=name, timeout=3 * KERNEL_CHECK_S)
    assert condition(lab, name)["status"] == "False"
    return message


def warnings(lab: Lab, name: str) -> list[str]:
    return [e["message"] for e in lab.events(name) if e["type"] == "Warning"]


def assert_no_alarm(lab: Lab, name: str) -> None:
    assert condition(lab, name)["status"] == "True" and not warnings(lab, name)
    assert not [*s.lines(event="strictARP") for s in lab.speakers.values()]
    assert "ok        strictARP" in plugin(lab, "check", code=0)


def test_ip_on_no_interface_raises_no_alarm(lab: Lab) -> None:
    serve(lab, "bare", "--self-test-interval=1")
    time.sleep(SELF_TEST_S + REPORT_S)
    assert_no_alarm(lab, "bare")


def test_ip_on_eth0_raises_no_alarm_except_for_ipvs(lab: Lab, on_eth0: None) -> None:
    first = serve(lab, "quiet", "--self-test-interval=1")
    time.sleep(KERNEL_CHECK_S + REPORT_S)
    assert_no_alarm(lab, "quiet")

    lab.speakers[first.name].kill()
    second = follow_announcer(lab, other_than=first)

    (standby,) = (n for n in lab.nodes if n not in (first, second))
    shell(lab, standby.name, f"ip addr del {IP}/32 dev eth0", "ip link add kube-ipvs0 type veth", f"ip addr add {IP}/32 dev kube-ipvs0")
    try:
        assert wait_alarm(lab, "quiet", "AnotherAnswers").endswith("kube-ipvs0. Set strictARP: true in the kube-proxy configuration")
    finally:
        shell(lab, standby.name, "ip link delete kube-ipvs0", f"ip addr add {IP}/32 dev eth0")


def test_the_manual_sets_the_flag(tmp_path: Path) -> None:
    values, kustomization = blocks("troubleshoot.md", "An alarm, although clients are served", "yaml")
    assert FLAG in render(yaml.safe_load(values)).container("DaemonSet")["args"]
    shutil.copytree(ROOT / "manifests", tmp_path / "manifests")
    (tmp_path / "kustomization.yaml").write_text(kustomization)
    built = subprocess.run([tool("kubectl"), "kustomize", tmp_path], stdout=subprocess.PIPE, text=True, check=True).stdout
    assert FLAG in objects(built).container("DaemonSet")["args"]
