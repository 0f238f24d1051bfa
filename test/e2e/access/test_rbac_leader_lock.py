# SPDX-License-Identifier: Apache-2.0
"""Tests leader election under roles without Lease permissions, such as upstream MetalLB's, where an annotation on the ConfigurationState is
the lock. When the roles change during a rolling update, there must never be two leaders."""

from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest

from test.e2e.access.test_rbac_upstream import LEADER, STATES
from test.lab.lab import NAMESPACE, Lab
from test.lab.programs import Program
from test.lab.upstream_rbac import CONTROLLER, install_upstream_roles

LAB = {"nodes": 1}
PROGRAMS = REVIVE = False
RBAC = "/apis/rbac.authorization.k8s.io/v1"
ROLES = (f"{RBAC}/clusterroles/metallb-system:controller", f"{RBAC}/namespaces/{NAMESPACE}/roles/controller")
LEASE = f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/metallb-controller"
DENIAL_CONFIRMED_S = 60.0  # 30 s to confirm that a permission is missing, plus startup time


def is_leader(p: Program) -> bool:
    log_lines = p.lines(event="leader")
    return bool(log_lines) and log_lines[-1]["level"] == "info"


def lock_annotation(lab: Lab) -> str:
    return lab.api.get(f"{STATES}/controller")["metadata"]["annotations"][LEADER]


class Setup(NamedTuple):
    a: Program
    b: Program
    chart_rules: dict[str, Any]
    upstream_rules: dict[str, Any]


@pytest.fixture(scope="module")
def installed(shared_lab: Lab) -> Setup:
    chart_rules = {path: shared_lab.api.get(path)["rules"] for path in ROLES}
    install_upstream_roles(shared_lab)
    upstream_rules = {path: shared_lab.api.get(path)["rules"] for path in ROLES}
    shared_lab.prepare_programs()
    assert shared_lab.controller
    return Setup(shared_lab.controller, shared_lab.second_controller(), chart_rules, upstream_rules)


@pytest.fixture
def setup(lab: Lab, installed: Setup) -> Iterator[Setup]:
    """Two controllers that are not running, under upstream's roles, in a cluster without a lock."""
    for path, rules in installed.upstream_rules.items():
        lab.api.patch(path, {"rules": rules})
    yield installed
    installed.a.stop()
    installed.b.stop()
    lab.api.delete(LEASE)
    lab.api.delete(f"{STATES}/controller")


def test_at_most_one_leader_while_roles_change(lab: Lab, setup: Setup) -> None:
    a, b, chart_rules, upstream_rules = setup
    a.start()
    lab.wait_for("the first controller is leader", lambda: is_leader(a), DENIAL_CONFIRMED_S)
    assert a.pod_name in lock_annotation(lab)
    b.start()
    lab.wait_for("the second controller is ready as a standby", lambda: lab.program_ready(b), 20)
    assert is_leader(a) and not is_leader(b)
    assert a.stop() == 0
    lab.wait_for("the second controller is leader", lambda: is_leader(b), 10)

    for path, rules in chart_rules.items():
        lab.api.patch(path, {"rules": rules})
    a.start()
    lab.wait_for("the new controller is ready as a standby", lambda: lab.program_ready(a), 20)
    assert is_leader(b) and not is_leader(a)
    assert b.stop() == 0
    lab.wait_for("the new controller is leader", lambda: is_leader(a), 10)
    assert lock_annotation(lab) == "leases/metallb-controller"

    for path, rules in upstream_rules.items():
        lab.api.patch(path, {"rules": rules})
    b.start()
    lab.wait_for("the old controller loses its Lease", lambda: not is_leader(a), 20)
    assert not is_leader(b)
    lab.wait_for("the new controller is leader", lambda: is_leader(b), DENIAL_CONFIRMED_S)
    assert not is_leader(a) and b.pod_name in lock_annotation(lab)
    assert b.stop() == 0


def test_second_controller_waits_for_a_leader_without_a_lock(lab: Lab, setup: Setup) -> None:
    """MetalLB 0.14's roles allow no lock. The chart's roles then arrive together with a second controller."""
    a, b, chart_rules, _ = setup
    lab.api.patch(ROLES[0], {"rules": [r for r in CONTROLLER if r["apiGroups"] != ["metallb.io"]]})
    a.start()
    lab.wait_for("the first controller leads without a lock", lambda: a.lines(event="leader", lease="none"), DENIAL_CONFIRMED_S)
    for path, rules in chart_rules.items():
        lab.api.patch(path, {"rules": rules})
    b.start()
    lab.wait_for("the second controller is ready as a standby", lambda: lab.program_ready(b), 30)
    assert lab.api.get(LEASE)["spec"]["holderIdentity"] == a.pod_name
    assert len(a.lines(event="leader")) == 1 and not b.lines(event="leader")
    lab.wait_for("the annotation names the Lease", lambda: lab.api.get(f"{STATES}/controller")["metadata"].get(
        "annotations", {}).get(LEADER) == "leases/metallb-controller", 70)
    assert b.stop() == 0
