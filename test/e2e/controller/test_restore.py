# SPDX-License-Identifier: Apache-2.0
"""Tests that Services get their IPs back from a backup, as Velero and kubectl make it, and that other writers leave the record intact."""

import json
import random
import re
from pathlib import Path
from typing import Any

import pytest

from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet

LAB = {"nodes": 1}
PROGRAMS = False
SERVICES = "/api/v1/namespaces/default/services"
RECORD = "metallb.io/assigned-ips"
POOLS: dict[str, list[str]] = {"a": ["10.99.0.0/26"], "b": ["10.99.1.0/24", "fd00:99::/124"], "c": ["fd00:99:1::/120"]}
N = 200
pytestmark = pytest.mark.usefixtures("controller_only")


def services(lab: Lab) -> list[dict[str, Any]]:
    return [s for s in lab.api.items(SERVICES) if s["spec"]["type"] == "LoadBalancer"]


def ips(lab: Lab) -> dict[str, list[str]]:
    return {s["metadata"]["name"]: [i["ip"] for i in s["status"]["loadBalancer"].get("ingress", [])] for s in services(lab)}


def record(lab: Lab, name: str) -> str:
    return str(lab.api.get(f"{SERVICES}/{name}")["metadata"].get("annotations", {}).get(RECORD, ""))


def create_pools(lab: Lab, names: list[str]) -> None:
    for name in names:
        lab.pool(name, *POOLS[name])


def create_original(lab: Lab, i: int) -> None:
    kinds: list[dict[str, Any]] = [
        {}, {"annotations": {"metallb.io/loadBalancerIPs": f"10.99.1.{255 - i // 4}"}},
        {"annotations": {"metallb.io/allow-shared-ip": f"key{i // 12}"}, "port": 1000 + i}, {"ipFamilyPolicy": "RequireDualStack"}]
    lab.api.create(SERVICES, lab.service_object(f"s{i}", allocateLoadBalancerNodePorts=False, **kinds[i % 4]))


def restore(lab: Lab, saved: dict[str, Any], with_status: bool) -> None:
    """Like Velero, drops what the API server has assigned, and writes the status in a second request."""
    metadata = {key: saved["metadata"][key] for key in ("name", "annotations")}
    spec = {key: value for key, value in saved["spec"].items() if not key.startswith("clusterIP")}
    lab.api.create(SERVICES, {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    if with_status:
        lab.api.patch(f"{SERVICES}/{metadata['name']}/status", {"status": saved["status"]})


def test_every_service_gets_its_ips_back(lab: Lab) -> None:
    create_pools(lab, list(POOLS))
    for i in range(N):
        create_original(lab, i)
    lab.wait_for("all have their IPs", lambda: all(ips(lab).values()), 60, pause=0.5)
    before, backup, rng = ips(lab), services(lab), random.Random(1)
    assert len(before) == N
    for pools_first, with_status in (True, False), (False, False), (True, True), (False, True):
        for name in before:
            lab.api.delete(f"{SERVICES}/{name}")
        for name in POOLS:
            lab.remove("ipaddresspools", name)
        pools = rng.sample(list(POOLS), len(POOLS))
        create_pools(lab, pools if pools_first else [])
        for saved in rng.sample(backup, N):
            restore(lab, saved, with_status)
        create_pools(lab, [] if pools_first else pools)
        lab.wait_for(f"all have their old IPs (pools first: {pools_first}, with status: {with_status})",
                     lambda: not (wrong := {n: v for n, v in ips(lab).items() if v != before[n]}) or NotYet(wrong), 60, pause=0.5)


def test_exported_service_keeps_a_new_one_from_taking_its_ip(lab: Lab) -> None:
    create_pools(lab, ["a"])
    lab.service("web")
    ip = lab.wait_address("web")
    export = lab.kubectl("get", "services", "-A", "-o", r'jsonpath={range .items[?(@.spec.type=="LoadBalancer")]}{@}{"\n"}{end}')
    lab.api.delete(f"{SERVICES}/web")
    lab.remove("ipaddresspools", "a")
    lab.service("new")
    lab.kubectl("create", "-f", "-", input=export)
    lab.wait_for("the controller has seen the Service", lambda: lab.api.get(f"{SERVICES}/web")["status"].get("conditions"))
    create_pools(lab, ["a"])
    assert lab.wait_address("web") == ip != lab.wait_address("new")


def test_status_from_an_older_backup_is_accepted(lab: Lab) -> None:
    create_pools(lab, ["a"])
    for name, old in ("x", "10.99.0.1"), ("y", "10.99.0.0"):
        lab.service(name)
        lab.wait_address(name)
        lab.api.patch(f"{SERVICES}/{name}/status", {"status": {"loadBalancer": {"ingress": [{"ip": old}]}}})
        lab.wait_for("the IP is recorded", lambda n=name, ip=old: record(lab, n) == ip)
    assert ips(lab) == {"x": ["10.99.0.1"], "y": ["10.99.0.0"]}


def test_copy_takes_nothing_and_is_told_why(lab: Lab) -> None:
    create_pools(lab, ["a"])
    lab.service("web")
    ip = lab.wait_address("web")
    lab.service("copy", annotations={RECORD: record(lab, "web")})
    assert lab.wait_address("copy") != ip and lab.addresses("web") == [ip]
    lab.wait_for("an event names the owner",
                 lambda: any(e["reason"] == "IPNotRestored" and "default/web" in e["message"] for e in lab.events("copy")))


@pytest.mark.parametrize("command", ["apply", "apply --server-side"])
@pytest.mark.parametrize("copied", [[RECORD], [RECORD, "metallb.io/ip-allocated-from-pool"]], ids=["record", "both"])
def test_copy_that_follows_the_advice_has_a_usable_ip_and_a_record(lab: Lab, command: str, copied: list[str]) -> None:
    name = "copy"
    lab.pool("a", "10.213.0.16/28")
    lab.service("web")
    lab.wait_address("web")
    original = lab.api.get(f"{SERVICES}/web")["metadata"]["annotations"]

    def apply(keys: list[str]) -> None:
        manifest = lab.service_object(name, annotations={key: original[key] for key in keys})
        lab.kubectl(*command.split(), "-f", "-", input=json.dumps(manifest))

    apply(copied)
    ip = lab.wait_address(name)
    (event,) = lab.wait_for("the event arrives", lambda: [e for e in lab.events(name) if e["reason"] == "IPNotRestored"])
    advice = re.search(r"remove (\S+) and (\S+) from its manifest, apply that, and then run `kubectl (.+)`", event["message"])
    assert advice, event["message"]
    kept = [key for key in copied if key not in advice.group(1, 2)]
    apply(kept)
    lab.service("later")
    lab.wait_address("later")
    lab.kubectl(*advice[3].replace("NAMESPACE", "default").replace("NAME", name).split())
    lab.wait_for("the Service has a record", lambda: record(lab, name) == ip)
    apply(kept)
    assert (kept, ip, lab.addresses(name), record(lab, name)) == ([], "10.213.0.30", [ip], ip)

    lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools/a", {"spec": {"addresses": ["10.214.0.16/28"]}})
    lab.wait_for("the record follows the renumbered pool", lambda: record(lab, name).startswith("10.214."), 30)
    apply(kept)
    assert [record(lab, name)] == lab.addresses(name)


@pytest.mark.parametrize("command", ["apply", "apply --server-side", "replace"])
@pytest.mark.parametrize("stale", [False, True])
def test_manifest_changes_no_ip(lab: Lab, tmp_path: Path, command: str, stale: bool) -> None:
    create_pools(lab, ["a"])
    manifest = lab.service_object("web")
    lab.api.create(SERVICES, manifest)
    ip = lab.wait_address("web")
    manifest["metadata"]["annotations"] = {RECORD: "10.99.0.9"} if stale else {}
    (tmp_path / "web.json").write_text(json.dumps(manifest))
    force = ["--force-conflicts"] if stale and "server-side" in command else []
    lab.kubectl(*command.split(), *force, "-f", str(tmp_path / "web.json"))
    lab.wait_for("the record is right", lambda: record(lab, "web") == ip)
    assert lab.addresses("web") == [ip]


def test_owner_that_removes_only_the_record_is_left_alone(lab: Lab) -> None:
    """Terraform does this if it ignores exactly MetalLB's annotation."""
    create_pools(lab, ["a"])
    lab.service("web")
    lab.wait_address("web")
    lab.kubectl("annotate", "service/web", f"{RECORD}-")
    lab.wait_for("the condition says so", lambda: f"removed {RECORD}" in str(lab.api.get(f"{SERVICES}/web")["status"]))
    lab.controller.restart()
    lab.service("later")
    assert lab.wait_address("later") == record(lab, "later") and not record(lab, "web")


def test_record_can_be_turned_off(lab: Lab) -> None:
    create_pools(lab, ["a"])
    lab.controller.restart(args=["--record-ips=false"])
    lab.after_test.append(lab.controller.stop)
    lab.service("web")
    assert lab.wait_address("web") and not record(lab, "web")
