# SPDX-License-Identifier: Apache-2.0
"""Tests that a rolling update stops at the first speaker that lacks routes. test/cluster/test_bgp.py has one with real kubelets."""

import time
from collections.abc import Iterator

import pytest

from test.e2e.bgp.diagnosis import plugin
from test.lab import bgp
from test.lab.api import METALLB
from test.lab.bgp_scenario import BgpScenario
from test.lab.lab import Lab

VARIANT = "asan"
ROUTERS = ("frr",)
READINESS_WAIT_S = 20
NO_MEMBERLIST = ["--ml-bindaddr=", "--ml-labels="]


@pytest.fixture(autouse=True)
def roll_back(s: BgpScenario) -> Iterator[None]:
    yield
    s.speaker.revision = "1"
    s.speaker.begin_replacement()


def state_path(s: BgpScenario) -> str:
    return f"{METALLB}/namespaces/{s.lab.namespace}/configurationstates/speaker-{s.node.name}"


def update_first_node(s: BgpScenario, args: list[str] | None = None) -> None:
    """Replaces the Pod with one of a new revision, and does what the garbage collector would do meanwhile."""
    s.speaker.revision = "2"
    s.speaker.begin_replacement()
    if all(owner["kind"] == "Pod" for owner in s.lab.api.get(state_path(s))["metadata"]["ownerReferences"]):
        s.lab.api.delete(state_path(s))
    s.speaker.start(args=args)


def assert_paused(s: BgpScenario, cause: str) -> None:
    s.lab.wait_for("the log names the cause", lambda: any(cause in line.get("reason", "") and "protectRollout=false" in line["reason"]
                                                          for line in s.speaker.lines(level="warn")), READINESS_WAIT_S + 15, 0.5)
    time.sleep(1)
    assert not s.lab.program_ready(s.speaker)


def prune_secret(lab: Lab) -> None:
    lab.api.delete(f"/api/v1/namespaces/{lab.namespace}/secrets/key")


def serve_with_secret(s: BgpScenario) -> None:
    bgp.secret(s.lab, "key", "swordfish")
    s.serve(password="swordfish", peer={"passwordSecret": {"name": "key"}})


@pytest.mark.parametrize("args", [[], NO_MEMBERLIST], ids=["memberlist", "no-memberlist"])
def test_a_pruned_secret_stops_the_update_until_it_is_back(s: BgpScenario, block: str, args: list[str]) -> None:
    lab = s.lab
    for speaker in lab.speakers.values() if args else []:
        speaker.restart(args=args)
        lab.after_test.append(speaker.restart)
    serve_with_secret(s)
    prune_secret(lab)
    update_first_node(s, args)
    assert_paused(s, "Secret key does not exist")
    events = f"/api/v1/namespaces/{lab.namespace}/events"
    paused = f"involvedObject.name={s.speaker.pod_name},reason=RolloutPaused"
    lab.wait_for("the Pod has an event", lambda: lab.api.items(events, fields=paused))
    lab.wait_for("check names the way out", lambda: "protectRollout=false" in plugin(lab, "check", code=2), 20, 1)

    lab.pool("lan", block, autoAssign=False)
    lab.advertisement("lan", ipAddressPools=["lan"], nodeSelectors=bgp.on_nodes(s.node.name))
    lab.service("lan", lab.web, annotations={"metallb.io/address-pool": "lan"})
    ip = lab.wait_address("lan")
    lab.wait_for("layer 2 works", lambda: lab.client.tcp(ip, 80), 30)

    s.speaker.crash()
    s.speaker.start(args=args)
    assert_paused(s, "Secret key does not exist")
    s.routers[0].wait_paths(s.ips[0], s.others)

    bgp.secret(lab, "key", "swordfish")
    s.wait_ready()
    s.wait_healthy()


def test_a_router_that_refuses_the_new_speaker_stops_the_update_unless_the_rule_is_off(s: BgpScenario) -> None:
    s.serve()
    s.speaker.pause()  # It keeps its report of an established session.
    s.routers[0].command(f"configure\nrouter bgp\nneighbor {s.node.ip} shutdown")
    s.speaker.kill()
    update_first_node(s)
    assert_paused(s, "no router has this node's routes")
    update_first_node(s, ["--bgp-protect-rollout=false"])
    s.wait_ready()


def test_a_missing_community_stops_the_update(s: BgpScenario) -> None:
    s.serve()
    bgp.advertisement(s.lab, "tagged", communities=["internal"])
    update_first_node(s)
    assert_paused(s, "invalid BGPAdvertisement tagged")
    s.routers[0].wait_paths(s.ips[0], s.others)
    bgp.delete(s.lab, "BGPAdvertisement", "tagged")
    s.wait_ready()


def test_a_node_that_had_no_session_does_not_stop_the_update(s: BgpScenario) -> None:
    s.serve()
    s.routers[0].command(f"configure\nrouter bgp\nneighbor {s.node.ip} shutdown")
    s.lab.wait_for("the report will outlive the Pod", lambda: "Node" in str(s.lab.api.get(state_path(s))["metadata"]["ownerReferences"]))
    update_first_node(s)
    s.wait_ready()
