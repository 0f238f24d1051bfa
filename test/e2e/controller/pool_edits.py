# SPDX-License-Identifier: Apache-2.0
"""Edits pools and Services, and waits until the controller has followed. The tests of former IPs and of `reclaim` share these steps."""

import ipaddress
import re
import subprocess
from typing import Any

from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet

SERVICES = "/api/v1/namespaces/default/services"
POOLS = f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools"
FORMER_IPS = "metallb.io/FormerIPs"
DUAL: dict[str, Any] = {"ipFamilyPolicy": "RequireDualStack"}
SHARED = {"metallb.io/allow-shared-ip": "dns"}
type IPs = dict[str, list[str]]


def services(lab: Lab, namespace: str = "default") -> list[dict[str, Any]]:
    return [s for s in lab.api.items(f"/api/v1/namespaces/{namespace}/services") if s["spec"]["type"] == "LoadBalancer"]


def ips_of(found: list[dict[str, Any]]) -> IPs:
    return {s["metadata"]["name"]: [i["ip"] for i in s["status"]["loadBalancer"].get("ingress", [])] for s in found}


def ips(lab: Lab, namespace: str = "default") -> IPs:
    return ips_of(services(lab, namespace))


def wait_in(lab: Lab, ranges: list[str], namespace: str = "default", timeout: float = 30) -> IPs:
    """Waits until every Service has all its IPs from these ranges, and returns them."""
    def is_inside(ip: str) -> bool:
        return any(ipaddress.ip_address(ip) in ipaddress.ip_network(r) for r in ranges)

    def assigned() -> IPs | NotYet:
        found = services(lab, namespace)
        now = ips_of(found)
        n_inside = sum(is_inside(ip) for v in now.values() for ip in v)
        return now if n_inside == sum(len(s["spec"]["ipFamilies"]) for s in found) else NotYet(str(now)[:2000])
    result: IPs = lab.wait_for(f"all IPs are in {ranges}", assigned, timeout, timeout / 600)
    return result


def set_spec(lab: Lab, pool: str, **spec: Any) -> None:
    """Changes a pool, and waits until the controller has applied the change."""
    generation = lab.api.patch(f"{POOLS}/{pool}", {"spec": spec})["metadata"]["generation"]
    lab.wait_for("the controller has applied the change", lambda: any(
        c.get("observedGeneration") == generation for c in lab.pool_status(pool).get("conditions", [])))


def edit(lab: Lab, ranges: list[str], pool: str = "lan") -> IPs:
    set_spec(lab, pool, addresses=ranges)
    return wait_in(lab, ranges)


def create_pool(lab: Lab, name: str, ranges: list[str], **spec: Any) -> None:
    lab.pool(name, *ranges, **spec)
    lab.wait_for("the controller counts the pool", lambda: "availableIPv4" in lab.pool_status(name))


def create_namespace(lab: Lab, name: str, **labels: str) -> None:
    lab.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    set_labels(lab, name, **labels)


def set_labels(lab: Lab, namespace: str, **labels: str | None) -> None:
    lab.api.patch(f"/api/v1/namespaces/{namespace}", {"metadata": {"labels": labels}})


def create_service(lab: Lab, name: str, namespace: str = "default", **spec: Any) -> str:
    """Returns the Service's first IP."""
    lab.service(name, namespace=namespace, **spec)
    return lab.wait_address(name, namespace)


def conditions(lab: Lab, name: str, namespace: str = "default") -> dict[str, str]:
    status = lab.api.get(f"/api/v1/namespaces/{namespace}/services/{name}")["status"]
    return {c["type"]: c["message"] for c in status.get("conditions", [])}


def lost_at(lab: Lab, name: str, namespace: str = "default") -> str:
    """Returns the time of the Service's last loss."""
    times: list[str] = re.findall(r" at (\S+Z)\)", conditions(lab, name, namespace)[FORMER_IPS])
    return times[0]


def restart(lab: Lab, *args: str) -> None:
    controller = lab.controller
    assert controller
    controller.stop()
    controller.start(args=list(args))
    lab.wait_for("the controller is ready", lambda: lab.program_ready(controller), 30)


def run_plugin(lab: Lab, *args: str, input: str | None = None, timeout: float = 60) -> subprocess.CompletedProcess[str]:
    return lab.sandbox.run([str(lab.build / "kubectl-metallb"), *args], netns=lab.cp.name, check=False, input=input, timeout=timeout,
                           env={"KUBECONFIG": str(lab.kubeconfig)})


def plugin(lab: Lab, *args: str, input: str | None = None) -> str:
    r = run_plugin(lab, *args, input=input)
    assert r.returncode in (0, 2), r.stdout + r.stderr
    return r.stdout


def reclaim(lab: Lab, *args: str, code: int = 0) -> str:
    r = run_plugin(lab, "reclaim", *args, input="")
    assert r.returncode == code, r.stdout + r.stderr
    return r.stdout + r.stderr
