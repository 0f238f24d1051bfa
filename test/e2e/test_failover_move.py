# SPDX-License-Identifier: Apache-2.0
"""Faults that must move an IP exactly once, and the flags that control when. test/lab/situations.py describes each fault. Tests that
need the same lab are adjacent, so that they share it. FAILOVER_ROUNDS sets the number of power losses."""
from __future__ import annotations

import os
import time

import pytest

from test.lab import failover, situations
from test.lab.scenario import Labs
from test.lab.scenario_checks import assert_move_reported, assert_moved_once, assert_stayed

pytest_plugins = ["test.lab.scenario_checks"]
ROUNDS = int(os.environ.get("FAILOVER_ROUNDS", "20"))


@pytest.mark.parametrize(("args", "limit"), [([], 1.0), (["--failover-time-ms=100"], 0.15)], ids=["default", "100ms"])
def test_power_loss(labs: Labs, args: list[str], limit: float) -> None:
    outages = []
    for outcome in situations.power_loss(labs, ROUNDS, *args):
        assert_moved_once(outcome, limit)
        if not outages:
            assert_move_reported(outcome, "nodeDown")
        outages.append(outcome.worst("outage"))
    print(f"worst outage of {ROUNDS}: {max(outages):.3f} s")


@pytest.mark.parametrize(("notice", "limit"), [("cordoned", 0), ("not-ready", 0), ("none", 1.0)])
def test_shutdown(labs: Labs, notice: str, limit: float) -> None:
    outcome = situations.shutdown(labs, notice)
    assert_moved_once(outcome, limit)
    assert_move_reported(outcome, "nodeDown" if notice == "none" else "shutdown")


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
    assert_moved_once(situations.flushed_rules_with_forged_replies(labs), 3)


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


@pytest.mark.parametrize("graceful", [True, False], ids=["SIGTERM", "SIGKILL"])
@pytest.mark.parametrize("grace", [0, 3])
def test_restart_grace_expires(labs: Labs, grace: int, graceful: bool) -> None:
    """The node forwards throughout, so the client has no outage."""
    outcome = situations.speaker_stays_down(labs, grace, graceful)
    assert_moved_once(outcome, 0)
    for m in outcome.ips.values():
        assert grace - 0.2 < m.responders[m.final[0]].first < grace + 1.5, outcome
        assert m.silence < (0.05 if graceful and not grace else 1), outcome
    assert_move_reported(outcome, "shutdown" if graceful and not grace else "speakerDown")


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
    assert_moved_once(outcome, 3)
    assert_move_reported(outcome, "cutOff", "notForwarding")


@pytest.mark.parametrize("more_interfaces", [0, 24])
def test_carrier_loss(labs: Labs, more_interfaces: int) -> None:
    """The owner tells the standby, so the outage is far shorter than the failover time."""
    outcome = situations.carrier_loss(labs, more_interfaces)
    assert_moved_once(outcome, 0.25)
    assert_move_reported(outcome, "linkDown")


@pytest.mark.parametrize(("dead", "nodes"), [(2, 5), (6, 12)])
def test_several_nodes_die_together(labs: Labs, dead: int, nodes: int) -> None:
    outcome = situations.several_nodes_die(labs, dead, nodes)
    assert_moved_once(outcome, 2)
    assert_move_reported(outcome, "nodeDown")
