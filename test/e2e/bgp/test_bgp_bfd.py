# SPDX-License-Identifier: Apache-2.0
"""Tests BFD against real routers: each field of a BFDProfile, the time to detect a dead node, and the handover between two speakers."""

import re
import socket
import time
from typing import Any

import pytest

from test.e2e.bgp.diagnosis import wait_sessions
from test.lab import bgp
from test.lab.bgp_scenario import AT_ONCE_S, BFD_GOAL_S, PROFILE, BgpScenario, reported_session, wait_reported
from test.lab.routers import NODE_ASN, Bird, Frr, Router

SPEAKER_ARGS = ["--metrics-plain-http", "--port=9120"]
BIRD_ERROR_WAIT_S = 45  # BIRD's shortest refusal of a neighbor after an error


@pytest.fixture(autouse=True)
def without_earlier_sessions(s: BgpScenario) -> None:
    """A BFD session outlives its BGPPeer by a second, and the next peer would inherit it with its counters."""
    for node in s.lab.nodes:
        s.lab.wait_for(f"{node.name} has closed the BFD ports", lambda: not re.search(r":[34]784\b", node.exec("ss", "-uan")))


def metric(s: BgpScenario, router: Router, name: str) -> float:
    series = s.lab.metrics(s.speaker).items()
    return sum(value for key, value in series if key.startswith(f"metallb_bfd_{name}{{") and f'peer="{router.ip}"' in key)


def seen_by_frr(s: BgpScenario, router: Router, what: str = "bfd peers") -> dict[str, Any]:
    return next(peer for peer in router.show(what, "bfdd") if peer["peer"] == s.node.ip)


def assert_power_loss_is_detected(s: BgpScenario) -> None:
    times = s.withdrawal_times(s.power_off)
    assert max(times.values()) < BFD_GOAL_S, times


@pytest.mark.parametrize("over", [4, 6])
def test_a_rolling_update_changes_no_route_and_detection_resumes(s: BgpScenario, over: int) -> None:
    s.serve(bfd={}, over=over)
    assert s.disruption(s.rolling_update) == {}
    assert_power_loss_is_detected(s)


def test_frr_keeps_the_routes_of_a_speaker_that_crashes(s: BgpScenario) -> None:
    s.use_only("frr", "frr10")  # BIRD drops them when BFD fails, even during a graceful restart.
    s.serve(bfd={})
    assert s.disruption(s.crash_and_restart) == {}


def test_a_router_that_checks_the_c_bit_drops_a_dead_node(s: BgpScenario) -> None:
    s.use_only("frr10")  # FRR 8.4 reads the bit as 0, and waits for the hold time.
    s.serve(bfd={}, options="bfd check-control-plane-failure")
    assert_power_loss_is_detected(s)


def test_a_node_that_leaves_on_purpose_can_return_at_once(s: BgpScenario) -> None:
    s.serve(bfd={})
    for fault in (s.shut_down, s.deselect_in_peers):
        times = s.withdrawal_times(fault)
        assert max(times.values()) < AT_ONCE_S, times
        time.sleep(2)
        started = time.monotonic()
        s.recover()
        assert time.monotonic() - started < BIRD_ERROR_WAIT_S / 2


def test_a_change_of_the_profile_resets_nothing(s: BgpScenario) -> None:
    def change(receive: int, transmit: int, multiplier: int) -> None:
        bgp.patch(s.lab, "BFDProfile", PROFILE, receiveInterval=receive, transmitInterval=transmit, detectMultiplier=multiplier)
        wanted = {"remote-receive-interval": receive, "remote-transmit-interval": transmit, "remote-detect-multiplier": multiplier}
        s.routers[0].wait(f"it has {wanted}", lambda: wanted.items() <= seen_by_frr(s, s.routers[0]).items())
        time.sleep(2.5)

    s.serve(bfd={})
    resets = [router.resets() for router in s.routers]
    assert s.disruption(lambda: [change(1500, 2000, 2), change(100, 150, 5)]) == {}
    assert [router.resets() for router in s.routers] == resets


def test_the_speaker_detects_a_router_that_hangs(s: BgpScenario) -> None:
    s.use_only("bird3")  # FRR 10 may restart BFD once as BGP comes up, which the counters would show.
    router = s.routers[0]
    s.serve(bfd={})
    router.wait("the metric shows the session", lambda: metric(s, router, "session_up") == 1)
    wait_sessions(s.lab, deadAfterMilliseconds=900)
    router.pause()
    wait_reported(s.lab, s.node, router.name, s="Down", bfd="Down", warn="packets have stopped")
    assert (metric(s, router, "session_up"), metric(s, router, "session_down_events")) == (0, 1)
    router.resume()
    router.wait("the session is up again", lambda: metric(s, router, "session_up") == 1)
    for name in ("control_packet_input", "control_packet_output", "session_up_events", "zebra_notifications"):
        assert metric(s, router, name) >= 2, name


def test_a_passive_speaker_waits_for_the_router(s: BgpScenario) -> None:
    s.create(bfd={"passiveMode": True}, bfd_options={Bird: "passive on;"})
    time.sleep(5)
    for router in s.routers:
        if isinstance(router, Frr):
            router.wait_bfd()
        else:
            assert metric(s, router, "control_packet_output") == 0
    bgp.patch(s.lab, "BFDProfile", PROFILE, passiveMode=False)
    s.wait_healthy()


@pytest.mark.parametrize("arguments", [{"peer": {"ebgpMultiHop": True}}, {"router_asn": NODE_ASN, "over": 6}], ids=["ebgp", "ibgp"])
def test_multihop_obeys_the_minimum_ttl(s: BgpScenario, arguments: dict[str, Any]) -> None:
    s.create(bfd={}, multihop=True, **arguments)
    for router in s.routers:
        if isinstance(router, Frr):
            router.wait_bfd()
        else:
            wait_reported(s.lab, s.node, router.name, bfd="Down", warn="TTL 63")  # BIRD sends with the system's TTL.
    bgp.patch(s.lab, "BFDProfile", PROFILE, minimumTtl=63)
    s.wait_healthy()
    s.power_off()
    for router in s.routers:
        router.wait_paths(s.ips[0], s.others, timeout=3)


def test_echo_works_in_both_directions_and_across_a_restart(s: BgpScenario) -> None:
    s.use_only("frr", "frr10")  # BIRD has no Echo function.
    s.lab.remove("ipaddresspools", "pool")
    s.lab.pool("ipv4", "10.33.0.0/24", avoidBuggyIPs=True)  # MetalLB rejects echo mode with a pool that has IPv6.
    s.serve(bfd={"echoMode": True, "echoInterval": 200}, bfd_options={Frr: "echo-mode"})
    assert s.disruption(lambda: s.restart_after(s.speaker.begin_replacement)) == {}
    for router in s.routers:
        router.wait("the node's packets return", lambda: metric(s, router, "echo_packet_input") > 3)
        router.wait("its own packets return", lambda: seen_by_frr(s, router, "bfd peers counters")["echo-packet-input"] > 3)
        assert seen_by_frr(s, router)["remote-echo-receive-interval"] == 200
        s.undo.callback(router.exec, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/conf/eth0/forwarding")
        router.exec("sh", "-c", "echo 0 >/proc/sys/net/ipv4/conf/eth0/forwarding")
        router.wait("the node detects the failure", lambda: metric(s, router, "session_down_events") > 0)


def test_a_port_in_use_is_reported_and_retried(s: BgpScenario) -> None:
    with s.lab.sandbox.in_netns(s.node.name):
        other_daemon = s.undo.enter_context(socket.socket(type=socket.SOCK_DGRAM))
    other_daemon.bind(("", 3784))
    s.create(bfd={})
    peer = s.routers[0].name
    wait_reported(s.lab, s.node, peer, bfd="Down", warn="UDP port 3784 is in use")
    s.lab.wait_for("the BGPPeer has a Warning",
                   lambda: "3784 is in use" in s.lab.kubectl("describe", "-n", s.lab.namespace, "bgppeer", peer))
    other_daemon.close()
    s.wait_healthy()
    wait_reported(s.lab, s.node, peer, s="Established", bfd="Up")
    assert not reported_session(s.lab, s.node, peer).get("warn")


def test_a_profile_for_a_router_without_bfd_costs_no_route(s: BgpScenario) -> None:
    def add_and_remove_profile() -> None:
        s.patch_peers(bfdProfile=PROFILE)
        wait_reported(s.lab, s.node, s.routers[0].name, s="Established", bfd="Down", warn="sends no BFD packets")
        s.patch_peers(bfdProfile=None)

    bgp.create(s.lab, "BFDProfile", PROFILE)
    s.serve()
    assert s.disruption(add_and_remove_profile) == {}
