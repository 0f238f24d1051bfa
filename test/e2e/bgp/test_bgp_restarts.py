# SPDX-License-Identifier: Apache-2.0
"""Tests which routes the routers keep when a speaker restarts, and how soon they drop those of a node that leaves."""

import time
from collections.abc import Callable
from typing import Any

import pytest

from test.lab import bgp
from test.lab.bgp_scenario import AT_ONCE_S, FAST, HOLD_TIMER_GOAL_S, BgpScenario

RESTART_TIME_S = 15


def assert_withdrawn_at_once(s: BgpScenario, fault: Callable[[], None]) -> None:
    times = s.withdrawal_times(fault)
    assert max(times.values()) < AT_ONCE_S, (fault.__name__, times)


def test_a_rolling_update_and_a_crash_change_no_route(s: BgpScenario) -> None:
    s.serve(peer={"dualStackAddressFamily": True})
    assert s.disruption(s.rolling_update) == {}
    assert s.disruption(s.crash_and_restart) == {}


def test_the_new_speaker_removes_a_route_that_has_become_stale(s: BgpScenario) -> None:
    s.serve()
    s.speaker.begin_replacement()
    s.deselect_in_advertisement()
    times = s.withdrawal_times(s.speaker.start)
    assert max(times.values()) < RESTART_TIME_S / 2, times


def test_the_routes_of_a_speaker_that_never_returns_expire(s: BgpScenario) -> None:
    s.serve()
    times = s.withdrawal_times(s.speaker.crash)
    assert RESTART_TIME_S - 2 < times.pop("bird") < RESTART_TIME_S + 3.5, "BIRD 2.0 acts only when its event loop next wakes, within 3 s"
    assert times == pytest.approx(dict.fromkeys(times, RESTART_TIME_S), abs=2)


def test_the_restart_time_can_be_set(s: BgpScenario) -> None:
    s.undo.callback(s.speaker.stop)
    s.speaker.restart(args=["--bgp-restart-time=40"])
    s.serve()
    assert s.routers[0].neighbor_details()[s.node.name]["gracefulRestartInfo"]["timers"]["receivedRestartTimer"] == 40


def test_a_node_loses_power(s: BgpScenario) -> None:
    s.serve(peer=FAST)
    times = s.withdrawal_times(s.power_off)
    assert max(times.values()) < HOLD_TIMER_GOAL_S, times
    for router in s.routers:
        router.wait_next_hops(s.ips[0], s.others)
        router.wait_reachable(s.ips[0])


def test_a_node_that_shuts_down_withdraws_at_once(s: BgpScenario) -> None:
    s.serve()
    for fault in (s.shut_down, s.shut_down_after_drain, s.shut_down_gracefully):
        assert_withdrawn_at_once(s, fault)
        for router in s.routers:
            router.wait_reachable(s.ips[0])
        s.recover()


@pytest.mark.parametrize("fault", ["shut_down_by_autoscaler", "shut_down_after_taint", "shut_down_after_eviction",
                                   "shut_down_without_daemon_set"])
def test_a_deleted_pod_without_a_successor_withdraws_at_once(s: BgpScenario, fault: str) -> None:
    s.serve()
    assert_withdrawn_at_once(s, getattr(s, fault))


ON_EDGE = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "edge", "operator": "Exists"}]}]}


@pytest.mark.parametrize("placement", [{"nodeSelector": {"edge": "yes"}},
                                       {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": ON_EDGE}}}],
                         ids=["nodeSelector", "affinity"])
def test_a_node_that_loses_the_label_of_the_daemon_set_withdraws_at_once(s: BgpScenario, placement: dict[str, Any]) -> None:
    api, daemon_set = s.lab.api, f"/apis/apps/v1/namespaces/{s.lab.namespace}/daemonsets/speaker"
    s.undo.callback(api.patch, daemon_set, {"spec": {"template": {"spec": {"nodeSelector": {"edge": None}, "affinity": None}}}})
    api.patch(daemon_set, {"spec": {"template": {"spec": placement}}})
    api.patch(s.node.path(), {"metadata": {"labels": {"edge": "yes"}}})
    s.serve()
    assert s.disruption(lambda: s.restart_after(s.speaker.begin_replacement)) == {}
    api.patch(s.node.path(), {"metadata": {"labels": {"edge": None}}})
    time.sleep(0.5)  # The speaker sees the change of its Node first.
    assert_withdrawn_at_once(s, s.speaker.begin_replacement)


@pytest.mark.parametrize(("slow", "memberlist"), [({"slow": 1 << 20, "every": 0.25}, False), ({"stall": 0}, True), ({"stall": 0}, False)],
                         ids=["slow", "stalled", "stalled-without-memberlist"])
def test_a_rolling_update_with_a_slow_api_server_changes_no_route(s: BgpScenario, slow: dict[str, float], memberlist: bool) -> None:
    """A slow response has two pieces, and so takes 0.5 s."""
    proxy = s.lab.fault_proxy()
    s.undo.callback(setattr, s.speaker, "server", s.speaker.server)
    s.undo.callback(s.speaker.stop)
    s.speaker.restart(server=proxy.http, args=[] if memberlist else ["--ml-bindaddr=", "--ml-labels="])
    s.serve()
    rule = proxy.rule(method="GET", path=r".*/(pods\?fieldSelector|daemonsets).*", **slow)
    assert s.disruption(lambda: s.restart_after(s.speaker.begin_replacement)) == {}
    assert proxy.hits(rule) > 0


@pytest.mark.parametrize("enabled", [None, True])
def test_a_node_that_is_no_longer_selected_withdraws_at_once(s: BgpScenario, enabled: bool | None) -> None:
    s.serve(peer={"enableGracefulRestart": enabled})
    for fault in (s.deselect_in_advertisement, s.deselect_in_peers):
        assert_withdrawn_at_once(s, fault)
        s.recover()
    times = s.withdrawal_times(s.delete_peers)
    assert all(0 < seconds - bgp.DELETION_DELAY_S < AT_ONCE_S for seconds in times.values()), times


def test_enabled_graceful_restart_keeps_the_routes_at_any_exit(s: BgpScenario) -> None:
    s.serve(peer={"enableGracefulRestart": True})
    offer = s.routers[0].neighbor_details()[s.node.name]["gracefulRestartInfo"]
    assert (offer["timers"]["receivedRestartTimer"], offer["ipv4Unicast"]["fBit"], offer["nBit"]) == (120, True, False)
    assert s.disruption(lambda: s.restart_after(s.speaker.stop)) == {}


def test_disabled_graceful_restart_keeps_no_route(s: BgpScenario) -> None:
    s.serve(peer={"enableGracefulRestart": False})
    seen = s.disruption(lambda: s.restart_after(s.speaker.begin_replacement))
    assert [disruption.route_changes for disruption in seen.values()] == [2] * len(s.routers)
    assert any(disruption.broken_connections for disruption in seen.values())
    assert_withdrawn_at_once(s, s.speaker.crash)


def test_the_flag_turns_the_default_off(s: BgpScenario) -> None:
    s.speaker.restart(args=["--bgp-graceful-restart=false"])
    s.serve()
    assert_withdrawn_at_once(s, s.speaker.crash)
