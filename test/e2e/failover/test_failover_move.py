# SPDX-License-Identifier: Apache-2.0
"""Faults that must move an IP exactly once, and the flags that control when. test/lab/situations.py describes each fault. Tests that
need the same lab are adjacent, so that they share it. FAILOVER_ROUNDS sets the number of power losses."""

import os
import time
from collections.abc import Callable
from typing import Any

import pytest

from test.lab import failover, situations
from test.lab.programs import Program
from test.lab.scenario import Labs, Outcome
from test.lab.scenario_checks import assert_move_reported, assert_moved_once, assert_stayed

pytest_plugins = ["test.lab.scenario_checks"]
ROUNDS = int(os.environ.get("FAILOVER_ROUNDS", "20"))


def assert_moved_between(outcome: Outcome, earliest: float, latest: float) -> None:
    assert all(earliest < m.responders[m.final[0]].first < latest for m in outcome.ips.values()), outcome


@pytest.mark.parametrize(("args", "limit"), [([], 1.0), (["--failover-time-ms=100"], 0.15)], ids=["default", "100ms"])
def test_power_loss(labs: Labs, args: list[str], limit: float) -> None:
    outages = []
    for outcome in situations.power_loss(labs, ROUNDS, *args):
        assert_moved_once(outcome, limit)
        if not outages:
            assert_move_reported(outcome, "nodeDown")
        outages.append(outcome.worst("outage"))
    print(f"worst outage of {ROUNDS}: {max(outages):.3f} s")


@pytest.mark.parametrize("notice", ["cordoned", "not-ready", "none"])
def test_shutdown(labs: Labs, notice: str) -> None:
    outcome = situations.shutdown(labs, notice)
    assert_moved_once(outcome, 0)
    assert_move_reported(outcome, "shutdown")


def test_exclude_label(labs: Labs) -> None:
    outcome = situations.exclude_label(labs)
    assert_moved_once(outcome, 0)
    assert_move_reported(outcome, "ineligible")


def test_network_answers_for_the_dead_owner(labs: Labs) -> None:
    outcome = situations.power_loss_behind_proxy(labs)
    assert_moved_once(outcome, 2)
    assert_move_reported(outcome, "nodeDown")


def test_replayed_frames_keep_no_dead_owner_alive(labs: Labs) -> None:
    assert_moved_once(situations.power_loss_with_replay(labs), 1.0)


def test_forged_syn_acks_do_not_pass_the_forwarding_check(labs: Labs) -> None:
    assert_moved_once(situations.flushed_rules_with_forged_replies(labs), situations.NOT_FORWARDING_S)


def test_new_service_while_the_elected_node_has_no_api_server(labs: Labs) -> None:
    outcome = situations.first_use(labs, situations.cut_owner_from_api, 6)
    print(outcome)
    s = outcome.scenario
    for ip, m in outcome.ips.items():
        assert len(m.responders) == 1 and m.final == list(m.responders) != [s.owner.name], outcome
        assert m.responders[m.final[0]].first < 5, outcome
        assert s.lab.client.tcp(ip)


def test_flapping_uplink(labs: Labs) -> None:
    outcome = situations.flapping_uplink(labs)
    assert_moved_once(outcome, 1.0)
    assert_move_reported(outcome, "nodeDown")


@pytest.mark.parametrize("stop", [Program.begin_replacement, Program.crash])
@pytest.mark.parametrize("grace", [0, 3, 8])
def test_restart_grace_expires(labs: Labs, grace: int, stop: Callable[[Program], Any]) -> None:
    """The node forwards throughout, so the client has no outage."""
    outcome = situations.speaker_stays_down(labs, stop, grace + 3, f"--restart-grace={grace}")
    handover = stop is Program.begin_replacement and not grace
    assert_moved_once(outcome, 0)
    assert_moved_between(outcome, grace - 0.2, grace + 1.5)
    assert outcome.worst("silence") < (0.05 if handover else 1), outcome
    assert_move_reported(outcome, "shutdown" if handover else "speakerDown")


@pytest.mark.parametrize("stop", [Program.pause, Program.kill])
def test_silent_speaker_loses_its_ips_as_with_metallb(labs: Labs, stop: Callable[[Program], Any]) -> None:
    """The kubelet reports nothing, so nothing shows that the node's other processes run."""
    outcome = situations.speaker_stays_down(labs, stop, 8)
    assert_moved_once(outcome, 0)
    assert_moved_between(outcome, situations.METALLB_DETECTION_S - 0.3, 7)
    assert outcome.worst("silence") < 1, outcome
    assert_move_reported(outcome, "speakerDown")


def test_speaker_hands_over_unless_its_pod_is_deleted(labs: Labs) -> None:
    outcome = situations.speaker_stays_down(labs, Program.stop, 2)
    assert_moved_once(outcome, 0)
    assert_moved_between(outcome, 0, 0.5)
    assert_move_reported(outcome, "shutdown")


def test_failback_delay_never(labs: Labs) -> None:
    """A recovered node takes nothing back, but a change in the API still moves the IP."""
    s = labs.scenario("--failback-delay=never", default_failback=True)
    s.serve()
    s.power_off(s.owner)
    s.wait_owner(s.standby)
    time.sleep(0.5)
    assert_stayed(s.measure(lambda: s.power_on(s.owner), 35, interval=0.05, patience=3))  # longer than the default delay
    for change, to in ((lambda: situations.prefer(s, s.backend), s.backend), (lambda: s.label(s.backend, failover.EXCLUDE), s.owner)):
        outcome = s.measure(change, 3)
        assert_moved_once(outcome, 0)
        assert all(m.final == [to.name] for m in outcome.ips.values()), outcome


def test_power_loss_after_a_restart_without_the_api_server(labs: Labs) -> None:
    outcome = situations.power_loss_without_api(labs)
    assert_moved_once(outcome, 1.0)
    assert_move_reported(outcome, "nodeDown", events=False)


@pytest.mark.parametrize("carrier", [False, True], ids=["no-carrier", "carrier-up"])
def test_owner_loses_the_cluster_link(labs: Labs, carrier: bool) -> None:
    outcome = situations.cluster_link_loss(labs, carrier)
    assert_moved_once(outcome, situations.NOT_FORWARDING_S)
    assert_move_reported(outcome, "cutOff", "notForwarding")


def test_cut_off_owner_that_forwards_keeps_its_ips_as_with_metallb(labs: Labs) -> None:
    outcome = situations.cut_off_but_forwarding(labs, 10)
    assert_moved_once(outcome, 0)
    assert_moved_between(outcome, situations.METALLB_DETECTION_S - 0.3, 8)
    assert_move_reported(outcome, "cutOff")


@pytest.mark.parametrize("more_interfaces", [0, 24])
def test_carrier_loss(labs: Labs, more_interfaces: int) -> None:
    """The owner waits for the failover time, because the carrier may return."""
    outcome = situations.carrier_loss(labs, more_interfaces)
    assert_moved_once(outcome, 1.0)
    assert_moved_between(outcome, 0.7, 1.1)
    assert_move_reported(outcome, "linkDown")


@pytest.mark.parametrize(("dead", "nodes"), [(2, 5), (6, 12)])
def test_several_nodes_die_together(labs: Labs, dead: int, nodes: int) -> None:
    outcome = situations.several_nodes_die(labs, dead, nodes)
    assert_moved_once(outcome, 2)
    assert_move_reported(outcome, "nodeDown")
