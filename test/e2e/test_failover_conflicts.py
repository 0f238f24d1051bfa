# SPDX-License-Identifier: Apache-2.0
"""Exactly one host must answer for an IP: at its first use, when something else on the network answers too, and when the speakers cannot
hear each other. test/lab/situations.py and test/lab/lan.py describe each network."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from test.lab import lan, situations
from test.lab.scenario import Labs, Outcome, Scenario
from test.lab.scenario_checks import assert_move_reported, assert_moved_once

pytest_plugins = ["test.lab.scenario_checks"]


def nodes_seen(outcome: Outcome) -> set[str]:
    return {name for m in outcome.ips.values() for name in m.responders} & set(outcome.scenario.lab.speakers)


def warnings(outcome: Outcome) -> list[str]:
    """Returns the reasons of the Services' Warning events."""
    s = outcome.scenario
    return [e["reason"] for name in s.services for e in s.lab.events(name) if e["type"] == "Warning"]


def assert_announced(outcome: Outcome, within: float) -> None:
    print(outcome)
    owner = outcome.scenario.owner.name
    assert nodes_seen(outcome) == {owner}, outcome
    for m in outcome.ips.values():
        assert owner in m.final and m.responders[owner].announcements and m.responders[owner].first < within, outcome


def test_stale_entry_does_not_block_first_use(labs: Labs) -> None:
    outcome = situations.first_use(labs, situations.stale_entry, 3)
    assert_announced(outcome, 2)
    assert "addressConflict" not in warnings(outcome)
    for ip in outcome.ips:
        assert outcome.scenario.lab.client.tcp(ip)


@pytest.mark.parametrize("router", [situations.proxy_arp_gateway, situations.proxy_arp_host], ids=["default-gateway", "other-router"])
def test_proxy_arp_does_not_block_first_use(labs: Labs, router: Callable[[Scenario], None]) -> None:
    outcome = situations.first_use(labs, router, 5)
    assert_announced(outcome, 5)
    assert set(warnings(outcome)) == {"proxyARP"}
    for ip in outcome.ips:
        events = outcome.scenario.events("proxyARP", ip)
        assert len(events) == 1 and "proxy" in events[0]["message"].lower(), events


def test_probe_from_a_switch_does_not_delay_first_use(labs: Labs) -> None:
    outcome = situations.first_use(labs, lan.device_tracking_switch, 3)
    assert_announced(outcome, 1)
    assert not warnings(outcome)


@pytest.mark.parametrize("host", [situations.real_host, situations.firewalled_host], ids=["open", "firewalled"])
def test_real_host_blocks_first_use(labs: Labs, host: Callable[[Scenario], Any]) -> None:
    outcome = situations.first_use(labs, host, 6)
    print(outcome)
    assert not nodes_seen(outcome) and all(m.final for m in outcome.ips.values()), outcome
    assert set(warnings(outcome)) == {"addressConflict"}


def test_yielded_ip_stays_yielded(labs: Labs) -> None:
    outcome = situations.changes_after_yielding(labs)
    print(outcome)
    assert not nodes_seen(outcome) and all(m.final for m in outcome.ips.values()), outcome


@pytest.mark.parametrize("drop_probes", [False, True], ids=["probes-pass", "probes-dropped"])
def test_one_owner_without_gossip(labs: Labs, drop_probes: bool) -> None:
    """From 5 s after the power loss, one node answers for each IP and no other node claims it."""
    outcome = situations.power_loss_without_gossip(labs, drop_probes)
    print(outcome)
    for m in outcome.ips.values():
        late = [name for name, r in m.responders.items() if r.last >= 5]
        assert len(late) == 1 and m.final == late, outcome
        assert m.responders[late[0]].first < 5 and m.silence < 5, outcome


def test_handover_on_isolated_ports(labs: Labs) -> None:
    outcome = situations.handover_on_isolated_ports(labs)
    print(outcome)
    assert outcome.worst("split_brain") < 1, outcome
    assert_moved_once(outcome, 1)
    assert all(m.responders[outcome.scenario.owner.name].last < 1 for m in outcome.ips.values()), outcome
    assert_move_reported(outcome, "ineligible")
