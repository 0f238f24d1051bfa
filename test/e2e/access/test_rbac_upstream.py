# SPDX-License-Identifier: Apache-2.0
"""Runs the programs under upstream MetalLB's roles, as after swapping only the images. Those roles lack `patch` on services/status and
several optional reads."""

import json
from collections import defaultdict
from dataclasses import replace
from typing import Any

import pytest

from test.lab.api import METALLB
from test.lab.audit import Entry
from test.lab.lab import NAMESPACE, Lab
from test.lab.upstream_rbac import install_upstream_roles

pytestmark = pytest.mark.gate

PROGRAMS = False
STATES = f"{METALLB}/namespaces/{NAMESPACE}/configurationstates"
LEADER = "metallb.io/leader"
QUICK_TRIES = 10  # an informer's backoff reaches its longest delay, 2 to 4 s, after seven tries


def assert_retries_back_off(refused: list[Entry]) -> None:
    """After its first tries, each request is repeated at most once a second. A slower machine only makes the pauses longer."""
    times: dict[Entry, list[float]] = defaultdict(list)
    for entry in refused:
        times[replace(entry, at=0)].append(entry.at)
    for request, tries in times.items():
        seconds = max(tries) - min(tries)
        assert len(tries) <= QUICK_TRIES + seconds, f"{len(tries)} tries in {seconds:.1f} s: {request}"


def test_allocation_and_announcement_work_with_upstream_roles(lab: Lab, block: str) -> None:
    install_upstream_roles(lab)
    lab.start_programs()
    lab.pool("pool", block)
    lab.advertisement("all")
    since = lab.audit.mark()
    names = ["a", "b", "c", "d"]
    for name in names:
        lab.service(name, lab.web)
    for name in names:
        lab.client.wait_owner(lab.wait_address(name), tails=lab.tails)
    lab.wait_for("the pool's counters", lambda: lab.pool_status("pool").get("assignedIPv4") == 4)
    lab.delete_service("a")
    lab.wait_for("the pool's counters", lambda: lab.pool_status("pool").get("assignedIPv4") == 3)
    for name in names[1:]:
        service = lab.api.get(f"/api/v1/namespaces/default/services/{name}")
        assert service["metadata"]["annotations"]["metallb.io/ip-allocated-from-pool"] == "pool"
        assert service["metadata"]["annotations"]["metallb.io/assigned-ips"] == lab.addresses(name)[0]

    written = [e for e in lab.audit.writes(since, user="controller", resource="services/status") if e.code == 200]
    assert sorted((e.verb, e.name) for e in written) == [("update", n) for n in names]
    refused = [e for e in lab.audit.entries(user=lambda u: u in ("controller", "speaker")) if e.code == 403]
    assert len([e for e in refused if e.resource == "services/status"]) <= len(names)
    assert_retries_back_off(refused)


def test_each_missing_permission_logs_one_warning(lab: Lab) -> None:
    assert lab.controller
    warnings = [line for line in lab.controller.lines(level="warn", resource="services")
                if "patch" in line["msg"]]
    assert len(warnings) == 1, lab.controller.lines(level="warn")
    lab.advertisement("vain", ipAddressPools=["none"])  # the controller would report this in the status
    for what in ("no RBAC permission to write the status", "no condition metallb.io/Announced"):
        def matching_lines() -> list[dict[str, Any]]:
            return [line for line in lab.controller.lines(level="warn") if what in line["msg"]]
        lab.wait_for(f"a warning is logged: {what}", matching_lines, 60)  # a denial is confirmed after 30 s
        assert len(matching_lines()) <= 2, lab.controller.lines(level="warn")  # one for pools, one for L2Advertisements


def test_leader_lock_falls_back_to_an_annotation(lab: Lab) -> None:
    assert lab.controller
    assert not lab.api.items(f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases")
    warnings = [line for line in lab.controller.lines(level="warn") if line["msg"] == "no RBAC permission to use Leases"]
    assert len(warnings) == 1, lab.controller.lines(level="warn")
    assert lab.controller.lines(event="leader", lease=LEADER)
    lock = lab.api.get(f"{STATES}/controller")["metadata"]["annotations"][LEADER]
    assert json.loads(lock)["holderIdentity"] == lab.controller.pod_name
    assert lab.program_ready(lab.controller)
