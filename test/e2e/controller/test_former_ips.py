# SPDX-License-Identifier: Apache-2.0
"""Makes mistakes that cost Services their IPs, and undoes them. Every Service must get its own IP back."""
from __future__ import annotations

import ipaddress
import json
from collections.abc import Callable
from typing import Any

import pytest

from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet

VARIANT = "asan"
LAB = {"nodes": 1}
PROGRAMS = False
pytestmark = pytest.mark.usefixtures("controller_only")

SERVICES = "/api/v1/namespaces/default/services"
POOLS = f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools"
RIGHT = ["10.4.11.0/28", "fd00:4::1100/124"]
WRONG = ["10.4.12.0/28", "fd00:4::1200/124"]
ALSO_WRONG = ["10.4.13.0/28", "fd00:4::1300/124"]
DUAL = {"ipFamilyPolicy": "RequireDualStack"}
SHARED = {"metallb.io/allow-shared-ip": "dns"}
IPs = dict[str, list[str]]


def services(lab: Lab, namespace: str = "default") -> list[dict[str, Any]]:
    return [s for s in lab.api.items(f"/api/v1/namespaces/{namespace}/services") if s["spec"]["type"] == "LoadBalancer"]


def wait_in(lab: Lab, ranges: list[str], namespace: str = "default") -> IPs:
    """Waits until every Service has all its IPs from these ranges, and returns them."""
    def is_inside(ip: str) -> bool:
        return any(ipaddress.ip_address(ip) in ipaddress.ip_network(r) for r in ranges)

    def assigned() -> IPs | NotYet:
        found = services(lab, namespace)
        ips = {s["metadata"]["name"]: [i["ip"] for i in s["status"]["loadBalancer"].get("ingress", [])] for s in found}
        n_inside = sum(is_inside(ip) for v in ips.values() for ip in v)
        return ips if n_inside == sum(len(s["spec"]["ipFamilies"]) for s in found) else NotYet(str(ips))
    return lab.wait_for(f"all IPs are in {ranges}", assigned, 30)


def edit(lab: Lab, ranges: list[str]) -> IPs:
    lab.api.patch(f"{POOLS}/lan", {"spec": {"addresses": ranges}})
    return wait_in(lab, ranges)


def create_pool(lab: Lab, name: str, ranges: list[str], **spec: Any) -> None:
    lab.pool(name, *ranges, **spec)
    lab.wait_for("the controller counts the pool", lambda: lab.pool_status(name).get("availableIPv4"))


def conditions(lab: Lab, name: str) -> dict[str, str]:
    return {c["type"]: c["message"] for c in lab.api.get(f"{SERVICES}/{name}")["status"].get("conditions", [])}


def plugin(lab: Lab, *args: str, input: str | None = None) -> str:
    r = lab.sandbox.run([str(lab.build / "kubectl-metallb"), *args], netns=lab.cp.name, check=False, input=input,
                        env={"KUBECONFIG": str(lab.kubeconfig)})
    assert r.returncode in (0, 2), r.stderr
    return r.stdout


@pytest.fixture
def before(lab: Lab) -> IPs:
    """Creates Services whose IPs follow neither their age nor their name, and leaves the first IPs of the pool free."""
    create_pool(lab, "lan", RIGHT)
    kinds: dict[str, dict[str, Any]] = {
        "gone": DUAL, "web": {}, "shop": DUAL, "six": {"ipFamilies": ["IPv6"]}, "mail": {"ipFamilyPolicy": "PreferDualStack"},
        "dns-a": {"annotations": SHARED, **DUAL}, "dns-b": {"annotations": SHARED, "port": 53, **DUAL}, "billing": {}}
    for name, kind in kinds.items():
        lab.service(name, **kind)
        lab.wait_address(name)
    lab.delete_service("gone")
    ips = wait_in(lab, RIGHT)
    assert ips["dns-a"] == ips["dns-b"]
    return ips


def restart(lab: Lab) -> None:
    lab.controller.restart()
    lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)


def change_leader(lab: Lab) -> None:
    standby = lab.second_controller()
    standby.start()
    lab.after_test.append(standby.stop)
    lab.wait_for("the standby is ready", lambda: lab.program_ready(standby), 30)
    lab.controller.stop()


def create_new_services(lab: Lab) -> None:
    for name in ("a-new", "b-new"):
        lab.service(name, **DUAL)
    wait_in(lab, WRONG)


def edit_again_and_restart(lab: Lab) -> None:
    edit(lab, ALSO_WRONG)
    restart(lab)


@pytest.mark.parametrize("in_between", [lambda _: None, restart, edit_again_and_restart, create_new_services, change_leader],
                         ids=["nothing", "a restart", "a second wrong edit", "new Services", "another leader"])
def test_reverting_a_range_gives_every_service_its_own_ips(lab: Lab, before: IPs, in_between: Callable[[Lab], None]) -> None:
    edit(lab, WRONG)
    in_between(lab)
    after = edit(lab, RIGHT)
    assert {name: after[name] for name in before} == before


def test_remembering_costs_no_write_and_nothing_before_an_ip_is_lost(lab: Lab, before: IPs) -> None:
    assert not [name for name in before if "metallb.io/FormerIPs" in conditions(lab, name)]
    since = lab.audit.mark()
    edit(lab, WRONG)
    restart(lab)
    lab.service("last")
    lab.wait_address("last")
    written = [e.name for e in lab.audit.writes(since, user="controller", resource="services/status") if e.code == 200]
    assert sorted(name for name in written if name != "last") == sorted(before)
    assert conditions(lab, "shop")["metallb.io/FormerIPs"] == "Most recent first: " + ", ".join(before["shop"])


def test_the_warning_and_the_log_name_the_lost_ip(lab: Lab, before: IPs) -> None:
    edit(lab, WRONG)
    (event,) = lab.wait_for("the event arrives", lambda: [e for e in lab.events("web") if e["reason"] == "ClearAssignment"])
    assert event["type"] == "Warning"
    for part in (f"{before['web'][0]} is in no pool", "undo", "metallb.io/loadBalancerIPs"):
        assert part in event["message"]
    entries = [json.loads(line) for line in lab.controller.log().splitlines() if '"clearAssignment"' in line and "default/web" in line]
    assert (entries[-1]["ip"], entries[-1]["pool"]) == (before["web"], "lan")


def test_plan_predicts_the_revert_and_who_names_the_former_owner(lab: Lab, before: IPs) -> None:
    edit(lab, WRONG)
    create_new_services(lab)
    pool = {"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": {"name": "lan", "namespace": NAMESPACE},
            "spec": {"addresses": RIGHT}}
    changes = json.loads(plugin(lab, "plan", "-f", "-", "-o", "json", input=json.dumps(pool)))["services"]
    predicted = {c["name"]: c["after"].replace(" (lan)", "").split(",") for c in changes if c["change"] == "renumbered"}
    assert f"{before['web'][0]} is a former IP of default/web" in plugin(lab, "who", before["web"][0])
    assert predicted == edit(lab, RIGHT)
    assert predicted["web"] == before["web"]


def test_services_keep_a_working_ip_when_a_label_returns_and_others_avoid_the_old_ones(lab: Lab) -> None:
    def label(value: str | None) -> None:
        lab.api.patch("/api/v1/namespaces/team", {"metadata": {"labels": {"team": value}}})

    for name in ("team", "other-team"):  # a selector that matches no namespace takes no IP away
        lab.api.create("/api/v1/namespaces", {"metadata": {"name": name, "labels": {"team": "yes"}}})
    create_pool(lab, "own", ["10.4.11.0/29"], serviceAllocation={"namespaceSelectors": [{"matchLabels": {"team": "yes"}}]})
    create_pool(lab, "open", ["10.4.12.0/29"])
    for name in ("web", "shop"):
        lab.service(name, namespace="team")
    old = wait_in(lab, ["10.4.11.0/29"], "team")
    label(None)
    moved = wait_in(lab, ["10.4.12.0/29"], "team")
    label("yes")
    restart(lab)
    lab.service("new", namespace="team")
    assert lab.wait_address("new", "team") == "10.4.11.2"
    assert {name: lab.addresses(name, "team") for name in moved} == moved
    lab.api.patch("/api/v1/namespaces/team/services/web", {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": old["web"][0]}}})
    lab.wait_for("the request brings the IP back", lambda: lab.addresses("web", "team") == old["web"])


@pytest.mark.parametrize("is_running", [True, False], ids=["while the controller runs", "while it is down"])
def test_reverting_the_type_gives_the_ips_back(lab: Lab, before: IPs, is_running: bool) -> None:
    if not is_running:
        lab.controller.stop()
    lab.api.patch(f"{SERVICES}/shop", {"spec": {"type": "ClusterIP"}})
    if not is_running:
        lab.controller.start()
    lab.wait_for("only the former IPs are left", lambda: list(conditions(lab, "shop")) == ["metallb.io/FormerIPs"], 30)
    restart(lab)
    for name in ("a-new", "b-new", "c-new"):
        lab.service(name, **DUAL)
    wait_in(lab, RIGHT)
    lab.api.patch(f"{SERVICES}/shop", {"spec": {"type": "LoadBalancer"}})
    assert wait_in(lab, RIGHT)["shop"] == before["shop"]
    assert "metallb.io/FormerIPs" not in conditions(lab, "shop")


def test_a_deleted_service_remembers_nothing(lab: Lab) -> None:
    create_pool(lab, "lan", RIGHT)
    lab.service("web")
    first = lab.wait_address("web")
    lab.api.patch(f"{SERVICES}/web", {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": "10.4.11.9"}}})
    lab.wait_for("the Service moves", lambda: lab.addresses("web") == ["10.4.11.9"])
    lab.service("second")
    assert lab.wait_address("second") != first
    lab.delete_service("web")
    lab.wait_for("the controller has seen the deletion", lambda: lab.pool_status("lan")["assignedIPv4"] == 1)
    lab.service("third")
    assert lab.wait_address("third") == first
