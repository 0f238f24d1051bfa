# SPDX-License-Identifier: Apache-2.0
"""Tests that ordinary disturbances cost no session, on routers that keep their default timers."""

import contextlib
import json
import socket
import time
from collections.abc import Callable
from typing import Any

from test.e2e.bgp.diagnosis import plugin, wait_sessions
from test.lab.bgp_scenario import FAST, BgpScenario

TCP_RTO_MAX_MS = 44  # Linux 6.15


def assert_harmless(s: BgpScenario, fault: Callable[[], Any]) -> None:
    resets = [router.resets() for router in s.routers]
    assert s.disruption(fault) == {}
    assert [router.resets() for router in s.routers] == resets


def pause(seconds: float, *processes: Any) -> None:
    for p in processes:
        p.pause()
    time.sleep(seconds)
    for p in processes:
        p.resume()


def test_packet_loss_and_stalls_cost_no_session(s: BgpScenario) -> None:
    s.serve()
    assert_harmless(s, lambda: s.lose_packets(6))
    assert_harmless(s, lambda: pause(12, s.speaker))
    assert_harmless(s, lambda: pause(12, *s.routers))


def test_a_router_with_a_minimum_hold_time_survives_a_rolling_update(s: BgpScenario) -> None:
    s.use_only("bird3")
    s.serve(options="min hold time 30;")
    assert s.disruption(s.rolling_update) == {}
    assert "Unacceptable hold time" not in s.routers[0].log()


def kernel_limits_the_rto() -> bool:
    with socket.socket() as probe, contextlib.suppress(OSError):
        probe.setsockopt(socket.IPPROTO_TCP, TCP_RTO_MAX_MS, 1000)
        return True
    return False


def test_a_short_hold_time_survives_the_stated_packet_loss(s: BgpScenario) -> None:
    """The loss must begin shortly before a KEEPALIVE to matter, so twelve sessions meet it three times."""
    s.serve(peer=FAST)
    for _ in range(3):
        assert_harmless(s, lambda: s.lose_packets(4.5 if kernel_limits_the_rto() else 2.5))


def test_tcp_does_not_give_up_before_the_hold_time(s: BgpScenario) -> None:
    """With a limit of 1 s on the retransmission timeout, Linux would end the connection after 15 s."""
    s.serve(peer={"holdTime": "36s", "keepaliveTime": "1s"})
    resets = [router.resets() for router in s.routers]
    s.lose_packets(22)
    time.sleep(5)
    assert [router.resets() for router in s.routers] == resets


def test_the_plugin_shows_how_long_a_dead_node_keeps_its_routes(s: BgpScenario) -> None:
    s.use_only("frr")
    s.serve()
    wait_sessions(s.lab, deadAfterMilliseconds=90_000)
    assert " 90s " in plugin(s.lab, "bgp")
    s.patch_peers(holdTime="0s")
    wait_sessions(s.lab, neverDead=True)
    assert " never " in plugin(s.lab, "bgp")
    assert any("holdTime is 0" in str(problem) for problem in json.loads(plugin(s.lab, "bgp", "-o", "json"))["problems"])
