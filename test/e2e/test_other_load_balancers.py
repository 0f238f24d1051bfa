# SPDX-License-Identifier: Apache-2.0
"""ServiceLB of k3s, or kube-vip, left on beside our controller: no war of writes, a clear word, and what is theirs alone is let alone.

Both are played by what they are known to write, each under its own name, and more eagerly than they do it: they look every 20 ms."""
from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from test.e2e.test_cli import ask
from test.lab.allocation_checker import ips_of
from test.lab.api import ApiError
from test.lab.churn import ONE
from test.lab.lab import Lab
from test.lab.process import Not

VARIANT = "asan"
LAB = {"nodes": 2}
PROGRAMS = False
VIP, CLASS = "10.4.9.9", "kube-vip.io/kube-vip-class"


class Rival(threading.Thread):
    """Another load balancer: `sees` is called with each LoadBalancer Service, again and again."""

    def __init__(self, lab: Lab, name: str, sees: Callable[[Rival, dict[str, Any]], None]) -> None:
        super().__init__(name=name, daemon=True)
        self.lab, self.sees, self.writes, self.ended = lab, sees, 0, False
        self.start()

    def run(self) -> None:
        while not self.ended:
            for s in self.lab.api.items(ONE):
                if s["spec"]["type"] == "LoadBalancer":
                    with contextlib.suppress(ApiError):  # somebody was faster, or it is gone
                        self.sees(self, s)
            time.sleep(0.02)

    def write(self, s: dict[str, Any], part: str, **what: Any) -> None:
        what.setdefault("metadata", {})["resourceVersion"] = s["metadata"]["resourceVersion"]
        self.lab.api.patch(f"{ONE}/{s['metadata']['name']}{part}?fieldManager={self.name}", what)
        self.writes += 1

    def stop(self) -> None:
        self.ended = True
        self.join(10)


def service_lb(rival: Rival, s: dict[str, Any]) -> None:
    """The addresses of all nodes, for every Service without a class. It has no class of its own."""
    nodes = [n.ip for n in rival.lab.nodes]
    if "loadBalancerClass" not in s["spec"] and ips_of(s) != nodes:
        rival.write(s, "/status", status={"loadBalancer": {"ingress": [{"ip": ip} for ip in nodes]}})


def kube_vip(rival: Rival, s: dict[str, Any]) -> None:
    """Shows the address that its annotation names or, without one, whatever the status has, and notes the ports with it."""
    notes = s["metadata"].get("annotations") or {}
    ips = [notes["kube-vip.io/loadbalancerIPs"]] if "kube-vip.io/loadbalancerIPs" in notes else ips_of(s)
    ports = [{"port": p["port"], "protocol": p["protocol"]} for p in s["spec"]["ports"]]
    if s["spec"].get("loadBalancerClass", CLASS) != CLASS or not ips:
        return
    if notes.get("kube-vip.io/vipHost") != "node1":
        rival.write(s, "", metadata={"annotations": {"kube-vip.io/vipHost": "node1"}})
    elif [(i.get("ip"), i.get("ports")) for i in s["status"]["loadBalancer"].get("ingress", [])] != [(ip, ports) for ip in ips]:
        rival.write(s, "/status", status={"loadBalancer": {"ingress": [{"ip": ip, "ports": ports} for ip in ips]}})


def kube_vip_with_provider(rival: Rival, s: dict[str, Any]) -> None:
    """Its cloud provider chooses the address, and asks for it in the spec as well."""
    if (s["metadata"].get("labels") or {}).get("implementation") == "kube-vip":
        kube_vip(rival, s)
    elif s["spec"].get("loadBalancerClass", CLASS) == CLASS:
        rival.write(s, "", spec={"loadBalancerIP": VIP}, metadata={
            "labels": {"implementation": "kube-vip"}, "annotations": {"kube-vip.io/loadbalancerIPs": VIP}})


BOTH = pytest.mark.parametrize("name, sees", [("k3s", service_lb), ("kube-vip", kube_vip_with_provider)], ids=["k3s", "kube-vip"])


@pytest.fixture
def rival(lab: Lab) -> Iterator[Callable[..., Rival]]:
    """Starts one, which ends with the test. Our controller is ready."""
    begun: list[Rival] = []

    def begin(name: str, sees: Callable[[Rival, dict[str, Any]], None]) -> Rival:
        begun.append(Rival(lab, name, sees))
        return begun[-1]

    if not lab.controller:
        lab.prepare_programs()
    assert lab.controller
    if not lab.controller.alive:
        lab.controller.start()
    lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)
    yield begin
    for r in begun:
        r.stop()


def make(lab: Lab, name: str, **spec: Any) -> None:
    lab.api.create(ONE, lab.service_object(name, allocateLoadBalancerNodePorts=False, **spec))


def writes(lab: Lab, since: int) -> int:
    """Ours, to Services."""
    return len(lab.audit.writes(since, user="controller", resource=lambda r: r.startswith("services")))


def told(lab: Lab, name: str, reason: str) -> str:
    return lab.wait_for(f"{name} is told {reason}", lambda: next(
        (e["message"] for e in lab.events(name) if e["reason"] == reason), None) or Not([e["message"] for e in lab.events(name)]))


def theirs(name: str, lab: Lab) -> list[str]:
    return [n.ip for n in lab.nodes] if name == "k3s" else [VIP]


@BOTH
def test_it_comes_to_a_service_of_ours(lab: Lab, pool: str, rival: Callable[..., Rival], name: str, sees: Any) -> None:
    make(lab, "web")
    ip, since = lab.wait_address("web"), lab.audit.mark()
    other = rival(name, sees)
    time.sleep(5)
    early, middle = writes(lab, since), lab.audit.mark()
    time.sleep(10)
    late = writes(lab, middle)
    print(f"{early} writes in 5 s, {late} in the next 10 s, {other.writes} by the other one")
    assert 3 <= early <= 8 and late <= 3, "less and less"
    said = told(lab, "web", "StatusConflict")
    assert all(x in said for x in theirs(name, lab)) and name in said, said
    if name == "k3s":
        other.stop()
        lab.wait_for("ours is back", lambda: lab.addresses("web") == [ip] or Not(lab.addresses("web")), 70, 0.5)


@BOTH
def test_a_pool_comes_to_a_service_of_theirs(lab: Lab, block: str, rival: Callable[..., Rival], name: str, sees: Any) -> None:
    """While no pool serves, it is theirs, and nothing is said. Then ours takes over and says from whom; where the Service asks for the
    other's address, as kube-vip sees to it, it stays theirs."""
    lab.pool("asked", block, autoAssign=False)
    other = rival(name, sees)
    make(lab, "web")
    lab.wait_for("it has their address", lambda: lab.addresses("web") == theirs(name, lab) or Not(lab.addresses("web")))
    lab.wait_for("we say no more that it waits", lambda: "conditions" not in lab.api.get(f"{ONE}/web")["status"])
    since = lab.audit.mark()
    time.sleep(3)
    assert not writes(lab, since) and lab.addresses("web") == theirs(name, lab)
    assert name in ask(lab, "why", "web")
    other.stop()
    lab.pool("all", "10.4.10.0/28")
    if name == "k3s":
        lab.wait_address("web")
        said = told(lab, "web", "ClearAssignment")
        assert all(x in said for x in theirs(name, lab)) and name in said, said
    else:
        time.sleep(3)
        assert not writes(lab, since) and lab.addresses("web") == [VIP]


def test_their_class_is_theirs(lab: Lab, pool: str, rival: Callable[..., Rival]) -> None:
    since = lab.audit.mark()
    rival("kube-vip", kube_vip_with_provider)
    make(lab, "web", loadBalancerClass=CLASS)
    lab.wait_for("it has their address", lambda: lab.addresses("web") == [VIP])
    time.sleep(3)
    assert not writes(lab, since) and not lab.events("web")


def test_kube_vip_alone_shows_our_address(lab: Lab, pool: str, rival: Callable[..., Rival]) -> None:
    """It has no addresses to give without its cloud provider, but notes the ports beside ours: nobody minds."""
    make(lab, "web")
    ip = lab.wait_address("web")
    lab.wait_for("the pool counts it", lambda: lab.pool_status(pool).get("assignedIPv4") == 1)
    since = lab.audit.mark()
    other = rival("kube-vip", kube_vip)
    lab.wait_for("its ports are there", lambda: "ports" in lab.api.get(f"{ONE}/web")["status"]["loadBalancer"]["ingress"][0])
    time.sleep(3)
    assert not writes(lab, since) and other.writes == 2 and lab.addresses("web") == [ip]
