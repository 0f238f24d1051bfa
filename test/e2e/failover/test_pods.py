# SPDX-License-Identifier: Apache-2.0
"""Faults of a Service's Pods and of kube-proxy. A Pod that does not answer says nothing about its node."""

import time

from test.lab import situations
from test.lab.scenario import Labs, Outcome
from test.lab.scenario_checks import assert_move_reported, assert_moved_once, assert_no_move_reported, assert_stayed

pytest_plugins = ["test.lab.scenario_checks"]


def assert_no_node_blamed(outcome: Outcome) -> None:
    assert_stayed(outcome)
    assert all(m.failed for m in outcome.ips.values()), f"the fault had no effect: {outcome}"
    assert_no_move_reported(outcome)
    assert not [e["message"] for ip in outcome.ips for e in outcome.scenario.events("forwardingFailed", ip)]


def test_local_pod_at_its_connection_limit(labs: Labs) -> None:
    """The owner's Pod serves its connections and takes no more. The other Pods have no clients, so they would answer."""
    s = labs.scenario()
    s.use_local_pods(*s.lab.nodes)
    s.serve(settle=situations.FORWARDING_SETTLE_S)
    full = f"tcp dport {s.pods[0].port} ct state new drop"
    assert_no_node_blamed(s.measure(lambda: situations.filter_input(s, s.owner.name, full), 12, interval=0.05, patience=3))


def test_session_affinity_to_an_unreachable_pod(labs: Labs) -> None:
    """The first Pod is the only one at first, so the owner has bound every source address to it. Other nodes choose among all Pods."""
    s = labs.scenario()
    s.spec["sessionAffinity"] = "ClientIP"
    first, *others = (s.start_pod(s.backend) for _ in range(4))
    s.pods = [first]
    s.serve(settle=3)
    s.set_endpoints([first, *others])
    time.sleep(situations.FORWARDING_SETTLE_S)

    def cut_off_first_pod() -> None:
        situations.filter_input(s, s.backend.name, f"ip daddr {first.ip} drop", f"ip6 daddr {first.ip6} drop")
        time.sleep(situations.NOT_FORWARDING_S)
        s.shell(s.backend.name, "nft flush table inet fault")
    assert_no_node_blamed(s.measure(cut_off_first_pod, 3, interval=0.05, patience=8))


def test_local_pod_moves_while_the_owner_has_no_api_server(labs: Labs) -> None:
    """The owner still takes itself for the only candidate."""
    s = labs.scenario()
    s.use_local_pods(s.owner)
    replacement = s.start_pod(s.standby)
    s.serve()
    situations.cut_owner_from_api(s)
    time.sleep(1)

    def replace() -> None:
        s.pods[0].process.kill()
        s.set_endpoints([replacement])
    outcome = s.measure(replace, 5)
    assert_moved_once(outcome, 3)
    assert_move_reported(outcome, "cutOff")


def test_successor_never_had_rules(labs: Labs) -> None:
    """The owner loses power, and kube-proxy has never run on the first standby. The IP may pass through that node."""
    s = labs.scenario()
    proxy = s.standby.kube_proxy
    assert proxy
    proxy.kill()
    s.undo.callback(proxy.start)
    s.standby.exec("nft", "flush", "ruleset")
    s.serve(settle=situations.FORWARDING_SETTLE_S)
    outcome = s.measure(lambda: s.power_off(s.owner), situations.FORWARDING_WINDOW_S, interval=0.02)
    print(outcome)
    for m in outcome.ips.values():
        assert m.outage < situations.NOT_FORWARDING_S and m.moves <= 2 and m.final == [s.backend.name], outcome
