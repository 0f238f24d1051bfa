# SPDX-License-Identifier: Apache-2.0
"""Faults that must not move an IP, because its node keeps serving. Every move resets the established connections. Also tests the traffic
between speakers at rest. test/lab/situations.py describes each fault."""
from __future__ import annotations

import pytest

from test.lab import situations
from test.lab.scenario import Labs
from test.lab.scenario_checks import assert_no_move_reported, assert_stayed

pytest_plugins = ["test.lab.scenario_checks"]


@pytest.mark.parametrize("graceful", [True, False], ids=["SIGTERM", "SIGKILL"])
def test_restarted_speaker(labs: Labs, graceful: bool) -> None:
    outcome = situations.speaker_restart(labs, graceful)
    assert_stayed(outcome)
    assert outcome.worst("silence") < 1 and outcome.worst("failed") == 0, outcome
    assert_no_move_reported(outcome)


@pytest.mark.parametrize("seconds", [0.6, 10])
def test_paused_speaker(labs: Labs, seconds: float) -> None:
    outcome = situations.speaker_pause(labs, seconds)
    assert_stayed(outcome)
    assert outcome.worst("silence") < 1 and outcome.worst("failed") == 0, outcome
    assert_no_move_reported(outcome)


def test_link_drops_everything_for_half_a_second(labs: Labs) -> None:
    outcome = situations.short_link_loss(labs)
    assert_stayed(outcome)
    assert outcome.worst("silence") > 0.4, f"the fault had no effect: {outcome}"
    assert_no_move_reported(outcome)


def test_standby_that_is_cut_off_never_announces(labs: Labs) -> None:
    outcome = situations.standby_cut_off(labs)
    assert_stayed(outcome)
    assert outcome.worst("failed") == 0, outcome
    assert_no_move_reported(outcome)


@pytest.mark.parametrize("delay_ms", [150, 300])
def test_slow_link(labs: Labs, delay_ms: int) -> None:
    outcome = situations.slow_link(labs, delay_ms / 1000)
    assert_stayed(outcome)
    assert outcome.worst("silence") > delay_ms / 1000, f"the fault had no effect: {outcome}"
    assert_no_move_reported(outcome)


def test_rebooted_node_gets_no_ip_until_it_forwards(labs: Labs) -> None:
    without_proxy = situations.reboot_without_kube_proxy(labs)
    assert_stayed(without_proxy)
    assert without_proxy.worst("failed") == 0, without_proxy
    with_proxy = situations.start_kube_proxy(without_proxy.scenario)
    for m in with_proxy.ips.values():
        assert m.moves == 1 and m.failed == 0 and m.final == [with_proxy.scenario.owner.name], with_proxy


def test_replayed_gossip_moves_nothing(labs: Labs) -> None:
    outcome = situations.replayed_handovers(labs)
    assert_stayed(outcome)
    assert outcome.worst("failed") == 0, outcome
    udp = [line.split() for line in outcome.scenario.standby.exec("cat", "/proc/net/snmp").split("\n") if line.startswith("Udp:")]
    assert dict(zip(*udp))["InCsumErrors"] == "0", "the kernel dropped the replayed datagrams before the speaker saw them"


def test_packet_rate_at_rest(labs: Labs) -> None:
    """The limit applies to what failover adds to memberlist's own traffic."""
    idle, with_services = situations.packets_at_rest(labs, services=100)
    print(f"packets a second without Services: {idle}\nwith 100 Services: {with_services}")
    assert sum(idle.values()) < 5, idle
    assert 0 < sum(with_services.values()) - sum(idle.values()) <= 25, (idle, with_services)


@pytest.mark.parametrize("nodes", [3, 8])
def test_rolling_update(labs: Labs, nodes: int) -> None:
    outcome = situations.rolling_update(labs, nodes)
    assert_stayed(outcome)
    assert outcome.worst("silence") < 0.05 and outcome.worst("failed") == 0, outcome
    assert_no_move_reported(outcome)
