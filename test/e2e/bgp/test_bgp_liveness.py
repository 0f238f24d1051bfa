# SPDX-License-Identifier: Apache-2.0
"""Tests the diagnosis of BGP while speakers restart or die. The reports and statuses of a dead speaker stay in the API."""

import json
import time
from typing import Any

import pytest

from test.e2e.bgp.diagnosis import SERVICES, announce_web, plugin, wait_condition, wait_sessions, wait_why
from test.lab.api import METALLB, STRATEGIC
from test.lab.lab import Lab
from test.lab.routers import Router

VARIANT = "asan"
ROUTERS = ("frr",)


@pytest.fixture
def local_ip(lab: Lab, router: Router, bgp_pool: list[str]) -> str:
    """The IP of the Service "local", which only node1 announces."""
    announce_web(lab, router)
    lab.service("local", lab.web[:1], externalTrafficPolicy="Local")
    wait_condition(lab, "Announced", name="local")
    return lab.wait_address("local")


def collect_garbage(lab: Lab, node: str) -> None:
    """Deletes what the speaker's old Pod owned, as the garbage collector would."""
    base = f"{METALLB}/namespaces/{lab.namespace}"
    lab.api.delete(f"{base}/servicebgpstatuses?labelSelector=metallb.io/node%3D{node}")
    lab.api.delete(f"{base}/configurationstates?labelSelector=metallb.io/node-name%3D{node}")


def test_rollout_writes_no_service(lab: Lab, local_ip: str) -> None:
    def versions() -> list[tuple[str, Any]]:
        return [(s["metadata"]["resourceVersion"], s["status"]) for s in lab.api.items(SERVICES)]
    before = versions()
    for node, speaker in lab.speakers.items():
        speaker.begin_replacement()
        collect_garbage(lab, node)
        time.sleep(3)  # longer than the controller waits before it diagnoses a Service
        speaker.start()
        lab.wait_for(f"{speaker.name} is ready", lambda s=speaker: lab.program_ready(s), 60)
    wait_sessions(lab, state="Established")
    assert versions() == before
    assert lab.controller
    lab.controller.restart()
    lab.service("later", lab.web)
    wait_condition(lab, "Announced", name="later", timeout=60)
    assert all(version in versions() for version in before)


def test_report_of_a_dead_node_does_not_count(lab: Lab, local_ip: str) -> None:
    lab.nodes[0].power_off()
    try:
        wait_condition(lab, "NoSpeaker", "node1", "local")
        wait_why(lab, "is announced by BGP from node2, node3")
        assert [s["state"] for s in json.loads(plugin(lab, "bgp", "-o", "json"))["sessions"]] == ["Unknown", "Established", "Established"]
    finally:
        lab.nodes[0].power_on()
    wait_condition(lab, "Announced", name="local", timeout=60)


def set_nodes_ready(lab: Lab, status: str) -> None:
    for node in lab.nodes:
        lab.api.patch(f"{node.path()}/status", {"status": {"conditions": [{"type": "Ready", "status": status}]}}, STRATEGIC)


def test_no_report_counts_once_all_nodes_are_lost(lab: Lab, local_ip: str) -> None:
    """No speaker and no kubelet is left to report the loss, so only the node controller does."""
    for speaker in lab.speakers.values():
        speaker.kill()
    set_nodes_ready(lab, "Unknown")
    lab.after_test.append(lambda: set_nodes_ready(lab, "True"))
    wait_sessions(lab, state="Unknown")
    assert "no Node is Ready" in plugin(lab, "check", code=2)
    lab.wait_for("the condition is gone", lambda: "metallb.io/Announced" not in str(lab.api.get(f"{SERVICES}/web")["status"]), 45, 0.5)


@pytest.mark.parametrize("env", [{}, {"METALLB_ML_BIND_ADDR": ""}], ids=["memberlist", "no-memberlist"])
def test_no_report_counts_once_all_speakers_have_crashed(lab: Lab, router: Router, bgp_pool: list[str], env: dict[str, str]) -> None:
    for speaker in lab.speakers.values():
        speaker.restart(env=env)
    ip = announce_web(lab, router)
    for speaker in lab.speakers.values():
        speaker.crash()
    assert router.paths(ip)
    wait_sessions(lab, state="Unknown")
    wait_condition(lab, "Announced")
    wait_condition(lab, "NoSpeaker", timeout=45)
    router.wait_paths(ip, [], 5)
