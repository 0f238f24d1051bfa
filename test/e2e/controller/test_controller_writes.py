# SPDX-License-Identifier: Apache-2.0
"""Counts the controller's writes in the audit log: one per change, none without a change, and a decreasing rate when another writer keeps
reverting them."""

import contextlib
import threading
import time
from collections import Counter
from collections.abc import Callable
from typing import Any

import pytest

from test.lab.api import STRATEGIC, Api, ApiError
from test.lab.lab import Lab

VARIANT = "asan"
LAB = {"nodes": 1}
PROGRAMS = False
SERVICES_PATH = "/api/v1/namespaces/default/services"
N = 200
POOL_ANNOTATION = "metallb.io/ip-allocated-from-pool"
pytestmark = pytest.mark.usefixtures("controller_only")


def writes(lab: Lab, since: int) -> Counter[tuple[str, str]]:
    """Counts writes by verb and resource, excluding Lease renewals."""
    found = lab.audit.writes(since, user="controller", resource=lambda r: r != "leases")
    return Counter((e.verb, e.resource) for e in found)


def has_lease_marker(lab: Lab) -> bool:
    """The leader writes the marker once, and can be ready before it has done so (controller/leader/lock.h)."""
    state = lab.api.find(f"/apis/metallb.io/v1beta1/namespaces/{lab.namespace}/configurationstates/controller") or {"metadata": {}}
    return "metallb.io/leader" in state["metadata"].get("annotations", {})


def create_services(lab: Lab, names: list[str], **kw: Any) -> None:
    items = [lab.service_object(n, allocateLoadBalancerNodePorts=False, **kw) for n in names]
    lab.apply([{**s, "metadata": {**s["metadata"], "namespace": "default"}} for s in items])


def assigned(lab: Lab) -> int:
    return len([s for s in lab.api.get("/api/v1/services")["items"]
                if (s["status"].get("loadBalancer") or {}).get("ingress")])


def test_one_write_per_service_and_none_after_a_restart(lab: Lab) -> None:
    assert lab.controller
    lab.pool("pool", "10.99.0.0/24")
    lab.wait_for("the Lease marker is written", lambda: has_lease_marker(lab), 30)
    since, started = lab.audit.mark(), time.monotonic()
    create_services(lab, [f"s{i:03d}" for i in range(N)])
    lab.wait_for("all have an address", lambda: assigned(lab) == N, 60, pause=0.3)
    lab.wait_for("the pool counts all Services", lambda: lab.pool_status("pool").get("assignedIPv4") == N, 20)
    lab.wait_for("all events are written", lambda: writes(lab, since)[("create", "events")] == N, 30, pause=0.3)
    found = writes(lab, since)
    pools = found.pop(("patch", "ipaddresspools/status"))
    for write in (("create", "configurationstates"), ("patch", "configurationstates/status")):
        assert found.pop(write, 0) <= 1  # written once the controller has seen its first pool
    assert found == {("patch", "services/status"): N, ("create", "events"): N}
    assert 1 <= pools < max(10, time.monotonic() - started)  # on a slow machine, at most one write a second

    for end in (lab.controller.stop, lab.controller.kill):
        end()
        since = lab.audit.mark()
        lab.controller.start()
        lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)
        time.sleep(3)  # long enough to show that nothing is written
        assert not writes(lab, since)
    assert assigned(lab) == N


def test_pool_status_is_written_at_most_once_a_second(lab: Lab) -> None:
    lab.pool("pool", "10.99.0.0/24")
    since, started = lab.audit.mark(), time.monotonic()
    while time.monotonic() - started < 4:
        lab.api.create(SERVICES_PATH, lab.service_object("x", allocateLoadBalancerNodePorts=False))
        lab.wait_address("x")
        lab.api.delete(f"{SERVICES_PATH}/x")
    lab.wait_for("the pool counts none", lambda: lab.pool_status("pool").get("assignedIPv4") == 0, 20)
    took = time.monotonic() - started
    found = writes(lab, since)
    assert found[("patch", "services/status")] > 20
    assert found[("patch", "ipaddresspools/status")] <= took + 1


# ---- competing writers ----


class CompetingWriter(threading.Thread):
    """Changes one Service again as soon as the controller has written to it."""

    def __init__(self, api: Api, name: str, make_patch: Callable[[dict[str, Any], int], Any]) -> None:
        super().__init__(name=f"rival of {name}", daemon=True)
        self.api, self.path, self.make_patch, self.done, self.ended = api, f"{SERVICES_PATH}/{name}", make_patch, 0, False
        self.start()

    def run(self) -> None:
        while not self.ended:
            with contextlib.suppress(ApiError):
                patch = self.make_patch(self.api.get(self.path), self.done)
                if patch:
                    self.api.patch(self.path + "/status", patch, STRATEGIC)
                    self.done += 1
            time.sleep(0.01)

    def stop(self) -> None:
        self.ended = True
        self.join(10)


def has_ip(service: dict[str, Any]) -> bool:
    return bool((service["status"].get("loadBalancer") or {}).get("ingress"))


def clear_status(service: dict[str, Any], _: int) -> Any:
    return {"status": {"loadBalancer": None}} if has_ip(service) else None


def clear_status_and_annotate(service: dict[str, Any], n: int) -> Any:
    """Also updates an annotation, like a tool that keeps its own bookkeeping."""
    return {"metadata": {"annotations": {"tool.example/seen": str(n)}}, **clear_status(service, n)} if has_ip(service) else None


def set_other_ip(service: dict[str, Any], _: int) -> Any:
    needs_change = has_ip(service) and service["status"]["loadBalancer"]["ingress"][0]["ip"] != "192.0.2.1"
    return {"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}} if needs_change else None


def remove_pool_annotation(service: dict[str, Any], _: int) -> Any:
    """Removes the annotation, as GitOps tools do."""
    return {"metadata": {"annotations": {POOL_ANNOTATION: None}}} if POOL_ANNOTATION in (
        service["metadata"].get("annotations") or {}) else None


def request_other_ip(service: dict[str, Any], n: int) -> Any:
    """Alternates between two requested IPs, like two owners who disagree. Each single change is a legitimate request. It waits until the
    last one is granted, because the controller's write would otherwise race with the next edit, and lose on a busy machine."""
    requested = service["metadata"].get("annotations", {}).get("metallb.io/loadBalancerIPs")
    is_granted = has_ip(service) and requested in (None, service["status"]["loadBalancer"]["ingress"][0]["ip"])
    return {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": f"10.99.0.{200 + n % 2}"}}} if is_granted else None


COMPETING_WRITERS = {"wiped": clear_status, "noted": clear_status_and_annotate, "replaced": set_other_ip,
                     "stripped": remove_pool_annotation,
                     "torn": request_other_ip}


def test_controller_backs_off_from_a_competing_writer(lab: Lab) -> None:
    """Five writers compete for 12 s or more, and react within 20 ms. Without backoff the controller would write 500 times per Service."""
    lab.pool("pool", "10.99.0.0/24")
    for name in COMPETING_WRITERS:
        lab.api.create(SERVICES_PATH, lab.service_object(name, allocateLoadBalancerNodePorts=False))
        lab.wait_address(name)
    since, started = lab.audit.mark(), time.monotonic()
    writers = {name: CompetingWriter(lab.api, name, make_patch) for name, make_patch in COMPETING_WRITERS.items()}
    try:
        time.sleep(4)
        early = writes_by_service(lab, since)
        lab.wait_for("the changes without delay are used up", lambda: conflict_events(lab, "torn"), 40, pause=0.5)
        middle = lab.audit.mark()
        time.sleep(8)
        late, total, took = writes_by_service(lab, middle), writes_by_service(lab, since), time.monotonic() - started
    finally:
        for r in writers.values():
            r.stop()
    print(f"in the first 4 s {dict(early)}, in the last 8 s {dict(late)}, in all {took:.0f} s {dict(total)}")
    for name in COMPETING_WRITERS:
        assert early[name] >= 3, "the first rewrites must not be delayed"
    for name in COMPETING_WRITERS.keys() - {"torn"}:
        assert total[name] <= 10
    # The controller makes 30 changes at once, and then one every 2 s.
    assert total["torn"] <= 31 + took / 2 and late["torn"] <= 6
    for name in COMPETING_WRITERS:
        lab.wait_for(f"{name} is reconciled", lambda name=name: is_reconciled(lab, name), 60, pause=0.5)
        events = conflict_events(lab, name)
        assert len(events) == 1, "expected exactly one StatusConflict event"
        assert (POOL_ANNOTATION in events[0]["message"]) == (name == "stripped"), events[0]["message"]
    # The pool's status follows the last change by up to 2 s, and may still count the IP that "torn" has left.
    lab.wait_for("the pool counts only the IPs in use", lambda: lab.pool_status("pool")["availableIPv4"] == 256 - len(COMPETING_WRITERS), 5)
    since = lab.audit.mark()
    time.sleep(2)
    assert not writes(lab, since), "quiet afterwards"


def conflict_events(lab: Lab, name: str) -> list[dict[str, Any]]:
    return [e for e in lab.events(name) if e["reason"] == "StatusConflict"]


def writes_by_service(lab: Lab, since: int) -> Counter[str]:
    return Counter(e.name for e in lab.audit.writes(since, user="controller", resource="services/status"))


def is_reconciled(lab: Lab, name: str) -> bool:
    s = lab.api.get(f"{SERVICES_PATH}/{name}")
    ips = [i["ip"] for i in (s["status"].get("loadBalancer") or {}).get("ingress") or []]
    requested = s["metadata"].get("annotations", {}).get("metallb.io/loadBalancerIPs")
    return len(ips) == 1 and ips[0].startswith("10.99.0.") and (not requested or ips == [requested]) and (
        s["metadata"].get("annotations", {}).get(POOL_ANNOTATION) == "pool")


def test_foreign_conditions_and_annotations_cause_no_write(lab: Lab) -> None:
    lab.pool("pool", "10.99.0.0/24")
    lab.api.create(SERVICES_PATH, lab.service_object("x", allocateLoadBalancerNodePorts=False))
    ip = lab.wait_address("x")
    lab.wait_for("the pool counts the Service", lambda: lab.pool_status("pool").get("assignedIPv4") == 1, 20)
    lab.wait_for("the change is reported in an event or log line", lambda: lab.events("x"))
    since = lab.audit.mark()
    for i in range(100):
        lab.api.patch(f"{SERVICES_PATH}/x/status", {
            "metadata": {"annotations": {"other.example/n": str(i)}},
            "status": {"conditions": [{"type": "other.example/Ready", "status": "True", "reason": "Yes",
                                       "message": str(i), "lastTransitionTime": "2026-01-01T00:00:00Z"}]}}, STRATEGIC)
    time.sleep(1)
    assert not writes(lab, since)
    assert lab.addresses("x") == [ip]
    types = {c["type"] for c in lab.api.get(f"{SERVICES_PATH}/x")["status"]["conditions"]}
    assert types == {"other.example/Ready", "metallb.io/IPAllocated", "metallb.io/Announced"}  # The pool has no L2Advertisement.


@pytest.mark.parametrize("down_s", [5, 15])
def test_allocation_resumes_soon_after_an_api_outage(lab: Lab, down_s: int) -> None:
    """The outage is shorter or longer than the Lease duration. A new Service must get an IP soon after the API server returns."""
    lab.pool("pool", "10.99.0.0/24")
    lab.api.create(SERVICES_PATH, lab.service_object("before", allocateLoadBalancerNodePorts=False))
    ip = lab.wait_address("before")
    lab.apiserver.kill()
    time.sleep(down_s)
    lab.apiserver.start()
    lab.wait_api()
    started = time.monotonic()
    lab.api.create(SERVICES_PATH, lab.service_object("after", allocateLoadBalancerNodePorts=False))
    lab.wait_address("after")
    print(f"at work {time.monotonic() - started:.2f} s after the API server")
    assert time.monotonic() - started < 10
    assert lab.addresses("before") == [ip]
