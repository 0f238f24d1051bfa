# SPDX-License-Identifier: Apache-2.0
"""Two controllers where the role has no Leases, as MetalLB's own: an annotation of the ConfigurationState says who leads. While one role
takes the place of the other, with a new Pod beside the old one as in a rolling update, there are never two leaders."""
from __future__ import annotations

from test.e2e.test_rbac_upstream import LEADER, STATES
from test.lab.lab import NAMESPACE, Lab
from test.lab.programs import Program
from test.lab.upstream_rbac import grant_what_metallb_grants

LAB = {"nodes": 1}
PROGRAMS = REVIVE = False
RBAC = "/apis/rbac.authorization.k8s.io/v1"
ROLES = (f"{RBAC}/clusterroles/metallb-system:controller", f"{RBAC}/namespaces/{NAMESPACE}/roles/controller")
BELIEVED_S = 60.0  # that a right is missing: half a minute, and time to start


def leads(p: Program) -> bool:
    told = p.lines(event="leader")
    return bool(told) and "not leading" not in told[-1]["msg"]


def said(lab: Lab) -> str:
    return lab.api.get(f"{STATES}/controller")["metadata"]["annotations"][LEADER]


def test_one_leads_whatever_the_roles_are(lab: Lab) -> None:
    ours = {path: lab.api.get(path)["rules"] for path in ROLES}
    grant_what_metallb_grants(lab)
    theirs = {path: lab.api.get(path)["rules"] for path in ROLES}
    lab.prepare_programs()
    a, b = lab.controller, lab.second_controller()
    assert a
    a.start()
    lab.wait_for("the first one leads", lambda: leads(a), BELIEVED_S)
    assert a.pod_name in said(lab)
    b.start()
    lab.wait_for("the second one is ready, as a standby", lambda: lab.program_ready(b), 20)
    assert leads(a) and not leads(b)
    assert a.stop() == 0
    lab.wait_for("the second one leads", lambda: leads(b), 10)

    for path, rules in ours.items():
        lab.api.patch(path, {"rules": rules})
    a.start()
    lab.wait_for("the new one is ready, as a standby", lambda: lab.program_ready(a), 20)
    assert leads(b) and not leads(a)
    assert b.stop() == 0
    lab.wait_for("the new one leads", lambda: leads(a), 10)
    assert said(lab) == "leases/metallb-controller"

    for path, rules in theirs.items():
        lab.api.patch(path, {"rules": rules})
    b.start()
    lab.wait_for("the old one cannot keep its Lease", lambda: not leads(a), 20)
    assert not leads(b)
    lab.wait_for("the new one leads", lambda: leads(b), BELIEVED_S)
    assert not leads(a) and b.pod_name in said(lab)
    assert b.stop() == 0
