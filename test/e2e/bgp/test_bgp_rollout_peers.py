# SPDX-License-Identifier: Apache-2.0
"""Tests for which routers a new speaker pauses a rolling update, and for how long."""

import time
from collections.abc import Iterator

import pytest

from test.e2e.bgp.test_bgp_rollout import READINESS_WAIT_S, assert_paused, update_first_node
from test.lab import bgp
from test.lab.api import METALLB
from test.lab.bgp_scenario import BgpScenario, wait_reported
from test.lab.routers import Neighbor

ROUTERS = ("frr", "bird")


@pytest.fixture(autouse=True)
def roll_back(s: BgpScenario) -> Iterator[None]:
    yield
    for speaker in s.lab.speakers.values():
        if speaker.revision != "1":
            speaker.revision = "1"
            speaker.begin_replacement()


def pose_as_metallb(s: BgpScenario) -> None:
    """Leaves Pods that seem to run, and have no node report. The first speaker is ready for update_first_node()."""
    states = f"{METALLB}/namespaces/{s.lab.namespace}/configurationstates"
    for speaker in s.lab.speakers.values():
        speaker.kill()
        s.lab.api.patch(f"{states}/speaker-{speaker.host.name}", {"metadata": {"annotations": None}})


def assert_continues(s: BgpScenario) -> None:
    s.lab.wait_for("the new speaker is ready", lambda: s.lab.program_ready(s.speaker), READINESS_WAIT_S + 10, 0.5)


def wait_sessions_reported(s: BgpScenario, peer: str, state: str) -> None:
    for node in s.lab.nodes:
        wait_reported(s.lab, node, peer, s=state)


def refuse_first_node(s: BgpScenario) -> None:
    wait_sessions_reported(s, "frr", "Established")
    s.speaker.pause()  # It keeps its report of an established session.
    s.routers[0].configure([Neighbor(node.name, node.ip) for node in s.lab.nodes[1:]])
    s.speaker.kill()
    s.routers[0].wait_established()
    for node in s.lab.nodes[1:]:
        wait_reported(s.lab, node, "frr", s="Established")


def test_a_leftover_peer_without_routes_does_not_stop_a_migration(s: BgpScenario) -> None:
    bgp.peer(s.lab, s.routers[0])
    pose_as_metallb(s)
    update_first_node(s)
    assert_continues(s)


def test_a_node_that_the_router_does_not_list_waits_only_for_one_new_speaker(s: BgpScenario) -> None:
    s.use_only("frr")
    s.create(neighbors=[Neighbor(node.name, node.ip) for node in s.lab.nodes[1:]])
    pose_as_metallb(s)
    update_first_node(s)
    assert_paused(s, "nodeSelectors")
    second = s.lab.speakers[s.others[0]]
    second.revision = "2"
    second.replace_pod(0)
    assert_continues(s)


def test_node_selectors_prevent_the_pause_at_a_node_that_the_router_does_not_list(s: BgpScenario) -> None:
    s.use_only("frr")
    s.create(neighbors=[Neighbor(node.name, node.ip) for node in s.lab.nodes[1:]])
    bgp.patch(s.lab, "BGPPeer", "frr", nodeSelectors=bgp.on_nodes(*s.others))
    pose_as_metallb(s)
    update_first_node(s)
    assert_continues(s)


def test_a_pause_outlasts_a_reboot_of_the_router(s: BgpScenario) -> None:
    s.use_only("frr")
    s.serve()
    refuse_first_node(s)
    update_first_node(s)
    assert_paused(s, "no router has this node's routes")
    s.routers[0].kill()
    wait_sessions_reported(s, "frr", "Down")
    time.sleep(1)
    assert not s.lab.program_ready(s.speaker)
    s.routers[0].configure()
    assert_continues(s)


def test_one_router_of_two_stops_the_update(s: BgpScenario) -> None:
    s.serve()
    refuse_first_node(s)
    update_first_node(s)
    assert_paused(s, "a router lacks this node's routes (BGPPeer frr")


def test_a_router_that_was_down_before_does_not_stop_the_update(s: BgpScenario) -> None:
    s.serve()
    s.routers[0].kill()
    wait_sessions_reported(s, "frr", "Down")
    update_first_node(s)
    assert_continues(s)
