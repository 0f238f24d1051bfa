# SPDX-License-Identifier: Apache-2.0
"""The forwarding check: an owner whose speaker runs but whose node does not forward must lose its IPs, with kube-proxy in nftables and in
iptables mode. test/lab/situations.py describes each fault."""
from __future__ import annotations

from collections.abc import Callable

import pytest

from test.lab import situations
from test.lab.scenario import NEVER, Labs, Outcome, Scenario
from test.lab.scenario_checks import assert_move_reported, assert_moved_once, assert_no_move_reported

pytest_plugins = ["test.lab.scenario_checks"]


def warnings(outcome: Outcome) -> list[str]:
    s = outcome.scenario
    return [e["message"] for name in s.services for e in s.lab.events(name) if (e["reason"], e["type"]) == ("forwardingFailed", "Warning")]


def assert_broken_but_not_moved(outcome: Outcome) -> None:
    print(outcome)
    for m in outcome.ips.values():
        assert m.outage == NEVER, f"the fault had no effect: {outcome}"
        assert m.moves == 0 and list(m.responders) == m.final == [outcome.scenario.owner.name], outcome
    assert_no_move_reported(outcome)


@pytest.mark.parametrize("verdict", ["drop", "reject with tcp reset"], ids=["silent", "refusing"])
def test_dead_pods_move_nothing(labs: Labs, verdict: str) -> None:
    """No other node would do better."""
    assert_broken_but_not_moved(situations.all_pods_dead(labs, verdict))


def test_service_with_the_policy_local_fails_no_node(labs: Labs) -> None:
    """Each node would reach another Pod, so a comparison proves nothing."""
    outcome = situations.flushed_rules_with_policy_local(labs)
    assert_broken_but_not_moved(outcome)
    assert not warnings(outcome)


@pytest.mark.parametrize("mode", ["warn", "off"])
def test_check_that_does_not_act(labs: Labs, mode: str) -> None:
    outcome = situations.forwarding_fault(labs, situations.flush_rules, f"--forwarding-check={mode}")
    assert_broken_but_not_moved(outcome)
    assert bool(warnings(outcome)) == (mode == "warn"), warnings(outcome)


@pytest.mark.parametrize(("proxy_mode", "fault"), [pytest.param(mode, fault, id=f"{mode}-{fault.__name__}")
                                                   for mode in ("nftables", "iptables") for fault in situations.FORWARDING_FAULTS])
def test_owner_cannot_forward(labs: Labs, proxy_mode: str, fault: Callable[[Scenario], None]) -> None:
    """If the fault affects one address family, the Service's other IP may move along or stay."""
    outcome = situations.forwarding_fault(labs, fault, proxy_mode=proxy_mode)
    ip4, ip6 = outcome.ips
    unaffected = {"disable_ipv4_forwarding": ip6, "disable_ipv6_forwarding": ip4}.get(fault.__name__)
    assert_moved_once(Outcome(outcome.scenario, {ip: m for ip, m in outcome.ips.items() if ip != unaffected}), 3)
    if unaffected:
        assert outcome.ips[unaffected].moves <= 1 and outcome.ips[unaffected].failed == 0, outcome
    assert_move_reported(outcome, "notForwarding", *["linkDown"] * (fault is situations.unplug_bridge_uplink))
    assert warnings(outcome) or fault is situations.unplug_bridge_uplink


def test_rules_flushed_with_two_nodes(labs: Labs) -> None:
    """The standby has no third node to compare the owner with."""
    outcome = situations.forwarding_fault(labs, situations.flush_rules, nodes=2)
    assert_moved_once(outcome, 3)
    assert_move_reported(outcome, "notForwarding")
