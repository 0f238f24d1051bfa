# SPDX-License-Identifier: Apache-2.0
"""Splits and replaces pools in several steps, as GitOps tools and kubectl do, while a client queries the IP. The webhooks are enabled."""

import json
import time
from typing import Any

import pytest

from test.lab.api import METALLB
from test.lab.client import Observer
from test.lab.lab import NAMESPACE, Lab

LAB = {"nodes": 2, "webhooks": True, "api_args": ["--enable-aggregator-routing=true"]}
SILENCE_MS = 500
ANNOTATION = "metallb.io/ip-allocated-from-pool"


@pytest.fixture(scope="module", autouse=True)
def reachable(shared_lab: Lab) -> None:
    shared_lab.connect_webhooks()


def pool(name: str, *addresses: str, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": {"name": name, "namespace": NAMESPACE},
            "spec": {"addresses": list(addresses), **spec}}


def kubectl(lab: Lab, *args: str, objects: list[dict[str, Any]]) -> None:
    for o in objects:
        output = lab.kubectl(*args, "-f", "-", input=json.dumps(o), check=False)
        assert "denied" not in output and "Error" not in output, output


def serve(lab: Lab, ip: str) -> None:
    """Creates the Service db with this IP and waits until the IP is announced."""
    lab.service("db", lab.web, annotations={"metallb.io/loadBalancerIPs": ip})
    assert lab.wait_address("db") == ip
    lab.client.wait_owner(ip, tails=lab.tails)


def assert_ip_kept(lab: Lab, ip: str, observer: Observer, name: str) -> None:
    result = observer.result()["targets"][ip]
    assert result["longest_silence_ms"] < SILENCE_MS, result
    assert lab.addresses("db") == [ip]
    meta = lab.api.get("/api/v1/namespaces/default/services/db")["metadata"]
    assert meta["annotations"][ANNOTATION] == name
    assert not [e for e in lab.events("db") if e["reason"] == "ClearAssignment"]


@pytest.mark.parametrize("new_first", [True, False], ids=["the new pool first", "the old pool first"])
@pytest.mark.parametrize("pause", [0, 2], ids=["at once", "slowly"])
def test_service_keeps_its_ip_when_its_pool_is_split(lab: Lab, new_first: bool, pause: int) -> None:
    lab.pool("lan", "10.4.12.0/28")
    lab.advertisement("all")
    serve(lab, "10.4.12.0")
    change = [pool("db", "10.4.12.0/32", autoAssign=False), pool("lan", "10.4.12.1-10.4.12.15")]
    if not new_first:
        change.reverse()
    kubectl(lab, "apply", "--dry-run=server", objects=change)
    observer = Observer(lab, 8, ["10.4.12.0"])
    for o in change:
        kubectl(lab, "apply", objects=[o])
        time.sleep(pause)
    assert_ip_kept(lab, "10.4.12.0", observer, "db")
    assert all(c["status"] == "True" for c in lab.pool_status("db")["conditions"])


def test_service_keeps_its_ip_when_pool_and_l2advertisement_are_recreated(lab: Lab) -> None:
    lab.pool("lan", "10.4.12.16/28")
    lab.advertisement("all")
    serve(lab, "10.4.12.17")
    observer = Observer(lab, 8, ["10.4.12.17"])
    l2adv = {"apiVersion": "metallb.io/v1beta1", "kind": "L2Advertisement", "metadata": {"name": "all", "namespace": NAMESPACE}}
    lab.kubectl("replace", "--force", "-f", "-", input=json.dumps({"apiVersion": "v1", "kind": "List",
                                                                   "items": [pool("lan", "10.4.12.16/28"), l2adv]}))
    assert_ip_kept(lab, "10.4.12.17", observer, "lan")


def test_service_keeps_its_ip_when_the_controller_starts_while_the_pool_is_missing(lab: Lab) -> None:
    lab.pool("lan", "10.4.12.32/28")
    lab.advertisement("all")
    serve(lab, "10.4.12.33")
    assert lab.controller
    lab.controller.stop()
    observer = Observer(lab, 8, ["10.4.12.33"])
    lab.remove("ipaddresspools", "lan")
    lab.controller.start()
    lab.wait_for("the controller has loaded its configuration", lambda: "configLoaded" in lab.controller.log(), 20)
    time.sleep(1)  # a withdrawal would now exceed SILENCE_MS
    lab.wait_for("the pool is accepted", lambda: "created" in lab.kubectl(
        "apply", "-f", "-", input=json.dumps(pool("lan", "10.4.12.32/28")), check=False), 20)
    assert_ip_kept(lab, "10.4.12.33", observer, "lan")


def test_ip_is_released_when_its_pool_stays_deleted(lab: Lab) -> None:
    lab.pool("lan", "10.4.12.48/28")
    lab.advertisement("all")
    serve(lab, "10.4.12.49")
    lab.remove("ipaddresspools", "lan")
    lab.wait_for("the Service has no IP", lambda: not lab.addresses("db"), 10)
    lab.client.wait_silence("10.4.12.49", tails=lab.tails)
    assert lab.api.items(f"{METALLB}/ipaddresspools") == []
