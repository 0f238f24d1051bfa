# SPDX-License-Identifier: Apache-2.0
"""Faults that must not move an IP, because its node keeps serving. Every move resets the established connections. Also tests the traffic
between speakers at rest. test/lab/situations.py describes each fault."""

import time
from collections.abc import Callable
from typing import Any

import pytest

from test.lab import failover, lan, situations
from test.lab.programs import Program
from test.lab.scenario import Labs
from test.lab.scenario_checks import assert_no_move_reported, assert_stayed

pytest_plugins = ["test.lab.scenario_checks"]


@pytest.mark.parametrize(("stop", "down"), [(Program.begin_replacement, 2), (Program.begin_replacement, 10), (Program.crash, 2),
                                            (Program.crash, 10), (Program.kill, 2)])
def test_restarted_speaker(labs: Labs, stop: Callable[[Program], Any], down: float) -> None:
    """Without a report of the kubelet, the IP stays only as long as with MetalLB."""
    outcome = situations.speaker_restart(labs, stop, down)
    assert_stayed(outcome)
    assert outcome.worst("silence") < 1 and outcome.worst("failed") == 0, outcome
    assert_no_move_reported(outcome)


@pytest.mark.parametrize("seconds", [0.6, 4])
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


def test_standby_whose_link_returns_after_a_rest_never_announces(labs: Labs) -> None:
    """The pauses let all evidence from the last outage expire."""
    s = labs.scenario(default_failback=True)
    s.serve()
    outcome = s.measure(lambda: lan.interrupt(s, s.standby, *((down, 4) for down in (0.4, 0.5, 1.0, 1.5))), 0.5, patience=3)
    assert_stayed(outcome)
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


@pytest.mark.parametrize("args, limit", [((), 15), (("--announce-rate=8",), 8)], ids=["default", "announce-rate"])
def test_standby_stays_below_arp_limit_of_switches(labs: Labs, args: tuple[str, ...], limit: int) -> None:
    """The owner's speaker is killed, and then its node loses power. The standby's kernel sends a few requests of its own."""
    s = labs.scenario(*args)
    s.serve()

    def fail() -> None:
        s.lab.speakers[s.owner.name].kill()
        time.sleep(3)
        s.power_off(s.owner)
        time.sleep(3)
    frames = situations.record(s, f"arp and ether src {s.standby.mac}", fail)
    announced = min(at for at, f in frames if f[28:32] == f[38:42])  # sender IP = target IP
    checks = [at for at, f in frames if at < announced and f[21] == 1]
    assert len(checks) > 5, "the standby did not check the owner"
    assert max(sum(start <= at < start + 1 for at in checks) for start in checks) <= limit


def test_closed_gossip_port_is_named_and_fails_no_self_test(labs: Labs) -> None:
    s = labs.scenario("--self-test-interval=1")
    s.serve()
    s.undo.callback(failover.cut_gossip(s.owner, "in", "out"))
    assert_stayed(s.measure(lambda: None, 20))
    assert not [e["message"] for ip in s.ips for e in s.events("selfTestFailed", ip)]
    held = [e["message"] for ip in s.ips for e in s.events("announceHeld", ip)]
    assert held and all("7946" in message and s.owner.name in message for message in held), held


@pytest.mark.parametrize("nodes", [3, 8])
def test_rolling_update(labs: Labs, nodes: int) -> None:
    outcome = situations.rolling_update(labs, nodes)
    assert_stayed(outcome)
    assert outcome.worst("silence") < 0.05 and outcome.worst("failed") == 0, outcome
    assert_no_move_reported(outcome)
