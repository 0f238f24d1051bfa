# SPDX-License-Identifier: Apache-2.0
"""Runs the controller next to k3s ServiceLB or kube-vip. The controller must back off from write conflicts, report them clearly, and ignore
Services that belong to the other load balancer.

Both are simulated by their known writes under their own field manager names. They poll every 20 ms, more often than the real ones."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from test.e2e.plugin.test_cli import plugin_output
from test.lab.allocation_checker import ips_of
from test.lab.api import ApiError
from test.lab.churn import SERVICES_PATH
from test.lab.lab import Lab
from test.lab.process import NotYet

VARIANT = "asan"
LAB = {"nodes": 2}
PROGRAMS = False
VIP, CLASS = "10.4.9.9", "kube-vip.io/kube-vip-class"


class OtherLoadBalancer(threading.Thread):
    """Simulates another load balancer by calling `reconcile` repeatedly for each LoadBalancer Service."""

    def __init__(self, lab: Lab, name: str, reconcile: Callable[[OtherLoadBalancer, dict[str, Any]], None]) -> None:
        super().__init__(name=name, daemon=True)
        self.lab, self.reconcile, self.writes, self.ended = lab, reconcile, 0, False
        self.start()

    def run(self) -> None:
        while not self.ended:
            for s in self.lab.api.items(SERVICES_PATH):
                if s["spec"]["type"] == "LoadBalancer":
                    with contextlib.suppress(ApiError):  # a write conflict, or the Service was deleted
                        self.reconcile(self, s)
            time.sleep(0.02)

    def write(self, s: dict[str, Any], part: str, **what: Any) -> None:
        what.setdefault("metadata", {})["resourceVersion"] = s["metadata"]["resourceVersion"]
        self.lab.api.patch(f"{SERVICES_PATH}/{s['metadata']['name']}{part}?fieldManager={self.name}", what)
        self.writes += 1

    def stop(self) -> None:
        self.ended = True
        self.join(10)


def service_lb(lb: OtherLoadBalancer, s: dict[str, Any]) -> None:
    """Simulates ServiceLB, which has no class: writes all node IPs to every Service without a class."""
    nodes = [n.ip for n in lb.lab.nodes]
    if "loadBalancerClass" not in s["spec"] and ips_of(s) != nodes:
        lb.write(s, "/status", status={"loadBalancer": {"ingress": [{"ip": ip} for ip in nodes]}})


def kube_vip(lb: OtherLoadBalancer, s: dict[str, Any]) -> None:
    """Simulates kube-vip: writes the IP from its annotation, or else the IP already in the status, together with the ports."""
    annotations = s["metadata"].get("annotations") or {}
    ips = [annotations["kube-vip.io/loadbalancerIPs"]] if "kube-vip.io/loadbalancerIPs" in annotations else ips_of(s)
    ports = [{"port": p["port"], "protocol": p["protocol"]} for p in s["spec"]["ports"]]
    if s["spec"].get("loadBalancerClass", CLASS) != CLASS or not ips:
        return
    if annotations.get("kube-vip.io/vipHost") != "node1":
        lb.write(s, "", metadata={"annotations": {"kube-vip.io/vipHost": "node1"}})
    elif [(i.get("ip"), i.get("ports")) for i in s["status"]["loadBalancer"].get("ingress", [])] != [(ip, ports) for ip in ips]:
        lb.write(s, "/status", status={"loadBalancer": {"ingress": [{"ip": ip, "ports": ports} for ip in ips]}})


def kube_vip_with_provider(lb: OtherLoadBalancer, s: dict[str, Any]) -> None:
    """Simulates kube-vip with its cloud provider, which chooses the IP and also sets spec.loadBalancerIP."""
    if (s["metadata"].get("labels") or {}).get("implementation") == "kube-vip":
        kube_vip(lb, s)
    elif s["spec"].get("loadBalancerClass", CLASS) == CLASS:
        lb.write(s, "", spec={"loadBalancerIP": VIP}, metadata={
            "labels": {"implementation": "kube-vip"}, "annotations": {"kube-vip.io/loadbalancerIPs": VIP}})


BOTH = pytest.mark.parametrize("name, reconcile", [("k3s", service_lb), ("kube-vip", kube_vip_with_provider)], ids=["k3s", "kube-vip"])


@pytest.fixture
def start_other_lb(lab: Lab, controller_only: None) -> Iterator[Callable[..., OtherLoadBalancer]]:
    """Yields a function that starts a simulated load balancer for this test."""
    running: list[OtherLoadBalancer] = []

    def start(name: str, reconcile: Callable[[OtherLoadBalancer, dict[str, Any]], None]) -> OtherLoadBalancer:
        running.append(OtherLoadBalancer(lab, name, reconcile))
        return running[-1]

    yield start
    for r in running:
        r.stop()


def create_service(lab: Lab, name: str, **spec: Any) -> None:
    lab.api.create(SERVICES_PATH, lab.service_object(name, allocateLoadBalancerNodePorts=False, **spec))


def writes(lab: Lab, since: int) -> int:
    """Counts the controller's writes to Services."""
    return len(lab.audit.writes(since, user="controller", resource=lambda r: r.startswith("services")))


def wait_event(lab: Lab, name: str, reason: str) -> str:
    return lab.wait_for(f"{name} has the event {reason}", lambda: next(
        (e["message"] for e in lab.events(name) if e["reason"] == reason), None) or NotYet([e["message"] for e in lab.events(name)]))


def ips_of_other_lb(name: str, lab: Lab) -> list[str]:
    return [n.ip for n in lab.nodes] if name == "k3s" else [VIP]


@BOTH
def test_controller_backs_off_when_another_lb_overwrites_its_service(lab: Lab, pool: str, start_other_lb: Callable[..., OtherLoadBalancer],
                                                                     name: str, reconcile: Any) -> None:
    create_service(lab, "web")
    ip, since = lab.wait_address("web"), lab.audit.mark()
    other = start_other_lb(name, reconcile)
    time.sleep(5)
    early, middle = writes(lab, since), lab.audit.mark()
    time.sleep(10)
    late = writes(lab, middle)
    print(f"{early} writes in 5 s, {late} in the next 10 s, {other.writes} by the other one")
    assert 3 <= early <= 8 and late <= 3, "the write rate must decrease"
    message = wait_event(lab, "web", "StatusConflict")
    assert all(x in message for x in ips_of_other_lb(name, lab)) and name in message, message
    if name == "k3s":
        other.stop()
        lab.wait_for("the MetalLB IP is restored", lambda: lab.addresses("web") == [ip] or NotYet(lab.addresses("web")), 70, 0.5)


@BOTH
def test_service_of_another_lb_is_ignored_until_a_pool_applies(lab: Lab, block: str, start_other_lb: Callable[..., OtherLoadBalancer],
                                                               name: str, reconcile: Any) -> None:
    """While no pool applies, the controller writes nothing. Once a pool applies, the controller takes over and names the previous writer. A
    Service that requests the other IP in its spec, as with kube-vip, keeps that IP."""
    lab.pool("asked", block, autoAssign=False)
    other = start_other_lb(name, reconcile)
    create_service(lab, "web")
    lab.wait_for("the Service has the other load balancer's IP",
                 lambda: lab.addresses("web") == ips_of_other_lb(name, lab) or NotYet(lab.addresses("web")))
    lab.wait_for("the pending condition is removed", lambda: "conditions" not in lab.api.get(f"{SERVICES_PATH}/web")["status"])
    since = lab.audit.mark()
    time.sleep(3)
    assert not writes(lab, since) and lab.addresses("web") == ips_of_other_lb(name, lab)
    assert name in plugin_output(lab, "why", "web")
    other.stop()
    lab.pool("all", "10.4.10.0/28")
    if name == "k3s":
        lab.wait_address("web")
        message = wait_event(lab, "web", "ClearAssignment")
        assert all(x in message for x in ips_of_other_lb(name, lab)) and name in message, message
    else:
        time.sleep(3)
        assert not writes(lab, since) and lab.addresses("web") == [VIP]


def test_service_with_another_class_is_ignored(lab: Lab, pool: str, start_other_lb: Callable[..., OtherLoadBalancer]) -> None:
    since = lab.audit.mark()
    start_other_lb("kube-vip", kube_vip_with_provider)
    create_service(lab, "web", loadBalancerClass=CLASS)
    lab.wait_for("the Service has the other load balancer's IP", lambda: lab.addresses("web") == [VIP])
    time.sleep(3)
    assert not writes(lab, since) and not lab.events("web")


def test_kube_vip_adding_ports_causes_no_write(lab: Lab, pool: str, start_other_lb: Callable[..., OtherLoadBalancer]) -> None:
    """Without its cloud provider kube-vip allocates nothing and only adds ports to the status, which the controller accepts."""
    create_service(lab, "web")
    ip = lab.wait_address("web")
    lab.wait_for("the pool counts the Service", lambda: lab.pool_status(pool).get("assignedIPv4") == 1)
    since = lab.audit.mark()
    other = start_other_lb("kube-vip", kube_vip)
    lab.wait_for("kube-vip has added the ports",
                 lambda: "ports" in lab.api.get(f"{SERVICES_PATH}/web")["status"]["loadBalancer"]["ingress"][0])
    time.sleep(3)
    assert not writes(lab, since) and other.writes == 2 and lab.addresses("web") == [ip]


def test_takeover_removes_what_a_former_lb_left(lab: Lab, block: str, start_other_lb: Callable[..., OtherLoadBalancer]) -> None:
    """The IP stays, because the new pool contains it. With ipMode Proxy, kube-proxy would ignore that IP."""
    ip, path = block.split("-")[1], f"{SERVICES_PATH}/web"
    create_service(lab, "web")
    lab.api.patch(f"{path}/status?fieldManager=former", {"status": {"loadBalancer": {"ingress": [
        {"ip": ip, "ipMode": "Proxy", "ports": [{"port": 80, "protocol": "TCP"}]}, {"hostname": "lb.example"}]}}})
    lab.pool("pool", block)
    lab.wait_for("only the IP is left", lambda: (found := lab.api.get(path)["status"]["loadBalancer"]["ingress"]) == [
        {"ip": ip, "ipMode": "VIP"}] or NotYet(found))
