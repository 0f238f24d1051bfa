# SPDX-License-Identifier: Apache-2.0
"""Tests leader election between two controller replicas. However the old leader fails, no IP may be allocated twice or taken away."""

import random
import time
from collections.abc import Iterator
from typing import Any

import pytest

from test.lab.allocation_checker import AllocationChecker
from test.lab.churn import SERVICES_PATH, STABLE_SERVICES, Churn, create_stable_services
from test.lab.lab import NAMESPACE, Lab
from test.lab.programs import Program

VARIANT = "asan"
LAB = {"nodes": 1}
PROGRAMS = REVIVE = False
CLEAN_S = 2.0  # from the release of the Lease to its acquisition
CRASH_S = 15.0
SLACK_S = 5.0  # margin for a busy machine
LEASE = f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/metallb-controller"


@pytest.fixture
def pair(lab: Lab) -> Iterator[tuple[Program, Program]]:
    """Yields two stopped controllers, and stops them again after the test."""
    if not lab.controller:
        lab.prepare_programs()
        lab.spare = lab.second_controller()  # type: ignore[attr-defined]
    a, b = lab.controller, lab.spare  # type: ignore[attr-defined]
    assert a
    a.server = b.server = lab.server_for(a.host)
    yield a, b
    for p in (a, b):
        if p.alive:
            p.resume()
            p.stop()


@pytest.fixture
def checker(lab: Lab) -> Iterator[AllocationChecker]:
    with AllocationChecker(lab) as j:
        yield j


def lease_holder(lab: Lab) -> str:
    return ((lab.api.find(LEASE) or {}).get("spec") or {}).get("holderIdentity") or ""


def wait_leader(lab: Lab, p: Program, timeout: float = CRASH_S + SLACK_S) -> None:
    lab.wait_for(f"{p.pod_name} leads", lambda: lease_holder(lab) == p.pod_name, timeout)
    lab.wait_for(f"{p.pod_name} is ready", lambda: lab.program_ready(p), 20)


def start_both(lab: Lab, a: Program, b: Program) -> None:
    a.start()
    wait_leader(lab, a)
    b.start()
    lab.wait_for("the second controller is ready as a standby", lambda: lab.program_ready(b), 20)
    assert "standby" in lab.http(b.host, 17472, "/readyz?verbose")[1] or not b.lines(event="leader")


def acquired(lab: Lab, p: Program, since: int) -> float:
    """Returns the time of this process's first successful write to the Lease."""
    return min(e.at for e in lab.audit.writes(since, user="controller", resource="leases", source=p.host.ip, code=200))


def assert_allocations_intact(lab: Lab, checker: AllocationChecker, before: dict[str, str]) -> None:
    checker.wait_steady_state()
    violations = checker.duplicates() + checker.unjustified_losses(set(STABLE_SERVICES))
    assert not violations, "\n".join(violations)
    assert {name: lab.addresses(name)[0] for name in STABLE_SERVICES} == before


def test_standby_takes_over_after_shutdown_and_after_a_crash(lab: Lab, pair: tuple[Program, Program], checker: AllocationChecker) -> None:
    """The first leader shuts down cleanly and the second crashes, both under churn."""
    a, b = pair
    start_both(lab, a, b)
    before, seed = create_stable_services(lab), random.SystemRandom().randrange(1 << 32)
    print(f"seed {seed}")
    churn = Churn(lab, seed)
    try:
        since = lab.audit.mark()
        assert a.stop() == 0
        wait_leader(lab, b)
        released = max(e.at for e in lab.audit.writes(since, resource="leases", source=a.host.ip))
        clean_s = acquired(lab, b, since) - released

        a.start()
        lab.wait_for("the first controller is a standby again", lambda: lab.program_ready(a), 20)
        since, started = lab.audit.mark(), time.time()
        b.kill()
        wait_leader(lab, a)
        crash_s = acquired(lab, a, since) - started
    finally:
        churn.stop()
    print(f"clean end: {clean_s:.2f} s, crash: {crash_s:.2f} s")
    assert_allocations_intact(lab, checker, before)
    assert clean_s < CLEAN_S
    assert crash_s < CRASH_S


@pytest.mark.parametrize("how", ["stalled", "stopped"])
def test_cut_off_leader_writes_nothing_after_losing_the_lease(lab: Lab, pair: tuple[Program, Program], checker: AllocationChecker,
                                                              how: str) -> None:
    """The leader's connection stalls, or its process is frozen, and the standby takes over. On recovery the old leader must notice that it
    lost the Lease before it writes."""
    a, b = pair
    proxy = lab.fault_proxy()
    a.server = proxy.raw
    start_both(lab, a, b)
    before, seed = create_stable_services(lab), random.SystemRandom().randrange(1 << 32)
    print(f"seed {seed}")
    churn = Churn(lab, seed)
    try:
        since, started = lab.audit.mark(), time.time()
        if how == "stalled":
            proxy.stall()
        else:
            a.pause()
        wait_leader(lab, b)
        acquired_at = acquired(lab, b, since)
        back = lab.audit.mark()
        proxy.clear()
        a.resume()
        lab.wait_for("the first controller is a standby", lambda: lab.program_ready(a) and not is_leader(lab, a), 30)
        time.sleep(2)  # both run now; long enough to show that only one writes
    finally:
        churn.stop()
    assert_allocations_intact(lab, checker, before)
    assert acquired_at - started < CRASH_S
    # The old leader's requests come through the proxy, from the loopback address. Stalled requests may still arrive, but none may succeed.
    late = [e for e in lab.audit.writes(back, user="controller", source=lambda s: s != b.host.ip)
            if e.code < 300 and e.resource not in ("events", "configurationstates/status")]
    assert not late, late


def is_leader(lab: Lab, p: Program) -> bool:
    log_lines = p.lines(event="leader")
    return bool(log_lines) and log_lines[-1]["level"] == "info"


def test_late_write_of_the_old_leader_is_corrected(lab: Lab, pair: tuple[Program, Program], checker: AllocationChecker) -> None:
    """Worst case: the old leader's write arrives after the new leader allocated the same IP to another Service, and its precondition still
    holds. The Service that got the IP later must lose it."""
    a, b = pair
    proxy = lab.fault_proxy()
    a.server = proxy.http
    lab.pool("one", "10.99.3.1/32")
    spec = {"allocateLoadBalancerNodePorts": False}
    lab.api.create(SERVICES_PATH, {**lab.service_object("older"), "spec": {"type": "ClusterIP", "ports": [{"port": 80}]}})
    lab.api.create(SERVICES_PATH, lab.service_object("holder", **spec))
    start_both(lab, a, b)
    ip = lab.wait_address("holder")
    time.sleep(1.1)  # creation timestamps have a resolution of one second
    lab.api.create(SERVICES_PATH, lab.service_object("late", **spec))
    lab.wait_for("the Service is reported as pending", lambda: condition(lab, "late").get("status") == "False")

    rule = proxy.rule(method="PATCH", path="services/late/status", count=1, hold=True)
    lab.api.delete(f"{SERVICES_PATH}/holder")
    lab.wait_for("the proxy holds the write", lambda: proxy.hits(rule) == 1)
    proxy.refuse()
    proxy.cut()
    lab.api.patch(f"{SERVICES_PATH}/older", {"spec": {"type": "LoadBalancer", **spec}})
    wait_leader(lab, b)
    assert lab.wait_address("older") == ip and not lab.addresses("late")

    assert proxy.release() == [200], "the late write is carried out"
    lab.wait_for("the duplicate IP is removed", lambda: not lab.addresses("late"))
    lab.wait_for("the change is reported in an event or log line",
                 lambda: [e for e in lab.events("late") if e["reason"] == "ClearAssignment"])
    assert lab.addresses("older") == [ip]
    proxy.clear()
    lab.wait_for("the first controller is a standby", lambda: lab.program_ready(a) and not is_leader(lab, a), 30)
    checker.wait_steady_state()
    assert len(checker.duplicates()) == 1, "only the injected late write may cause a duplicate"
    assert lab.addresses("older") == [ip] and condition(lab, "late")["status"] == "False"


def condition(lab: Lab, name: str) -> dict[str, Any]:
    found = lab.api.get(f"{SERVICES_PATH}/{name}").get("status", {}).get("conditions") or []
    return next((c for c in found if c["type"] == "metallb.io/IPAllocated"), {})


def test_stalled_watch_is_reopened(lab: Lab, pair: tuple[Program, Program]) -> None:
    """One watch stream stalls in the middle of a line while everything else keeps working."""
    a, _ = pair
    proxy = lab.fault_proxy()
    a.server = proxy.http
    lab.pool("one", "10.99.3.0/30")
    rule = proxy.rule(method="GET", path=r"/services\?watch=", count=1, stall=150)
    a.start()
    wait_leader(lab, a)
    lab.wait_for("the watch is open", lambda: proxy.hits(rule) == 1)
    lab.api.create(SERVICES_PATH, lab.service_object("x", allocateLoadBalancerNodePorts=False))
    started = time.monotonic()
    lab.wait_address("x", timeout=15 + SLACK_S + 10)
    print(f"noticed after {time.monotonic() - started:.1f} s")
    assert lab.program_ready(a), "a stalled watch must not affect readiness"
