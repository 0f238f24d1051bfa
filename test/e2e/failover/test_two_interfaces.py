# SPDX-License-Identifier: Apache-2.0
"""Each node has two interfaces on the LAN, with addresses in the pool's subnet. eth0 has the node's IP, and a lower index than eth2."""

import time

import pytest

from test.lab import lan, situations
from test.lab.lab import Node
from test.lab.scenario import Labs, Scenario
from test.lab.scenario_checks import assert_no_move_reported, assert_stayed

pytest_plugins = ["test.lab.scenario_checks"]
FOLLOW_S = 35


def serve(s: Scenario, mac: str) -> None:
    s.start_speakers()
    s.create(s.reserve())
    s.wait_replies_from(mac)
    for node in s.lab.nodes:
        s.wait_rules(node)
    time.sleep(situations.FORWARDING_SETTLE_S)


def add_interfaces(s: Scenario, routed: str) -> None:
    for node in s.lab.nodes:
        lan.add_second_interface(s, node)
        lan.route_through(s, node, routed)


def set_strict_rp_filter(s: Scenario) -> None:
    """Neighbor caches may still have the MAC address of an interface that now drops everything."""
    for node in s.lab.nodes:
        s.shell(node.name, "sysctl -w net.ipv4.conf.all.rp_filter=1")
    for host in s.lab.hosts:
        s.shell(host.name, "ip neigh flush all")


def mac_of(node: Node, device: str) -> str:
    return node.mac if device == "eth0" else lan.second_mac(node)


@pytest.mark.parametrize("routed", ["eth2", "eth0"])
def test_strict_rp_filter_drops_no_client(labs: Labs, routed: str) -> None:
    s = labs.scenario()
    add_interfaces(s, routed)
    set_strict_rp_filter(s)
    serve(s, mac_of(s.owner, routed))
    for ip in s.ips * 20:
        s.lab.client.flush_neighbour(ip)
        assert s.lab.client.tcp(ip), ip
        assert s.lab.client.neighbour(ip) == mac_of(s.owner, routed)
    assert not s.counted_moves()


def test_unrouted_interface_stops_and_keeps_its_carrier(labs: Labs) -> None:
    """As Wi-Fi does, which is also slower. The standby must check the interface that replies, or it would move the IPs."""
    s = labs.scenario(gossip_on_mgmt=True)
    lan.insert_relay(s, s.owner)(0.003)
    add_interfaces(s, "eth2")
    serve(s, lan.second_mac(s.owner))
    outcome = s.measure(lambda: lan.block_ports(s, [f"{s.owner.name}-b"], 10), 2, interval=0.05, patience=3)
    assert_stayed(outcome)
    assert outcome.worst("failed") == 0, outcome
    assert_no_move_reported(outcome)


def test_replies_follow_the_route_and_no_ip_moves(labs: Labs) -> None:
    s = labs.scenario()
    add_interfaces(s, "eth2")
    serve(s, lan.second_mac(s.owner))
    for device in "eth0", "eth2":
        def change(device: str = device) -> None:
            lan.route_through(s, s.owner, device, pods=False)
            s.wait_replies_from(mac_of(s.owner, device), timeout=FOLLOW_S)
        outcome = s.measure(change, 2, interval=0.05, patience=3)
        new = s.owner.name if device == "eth0" else lan.second_mac(s.owner)
        for m in outcome.ips.values():
            assert m.final == [new] and m.responders[new].announcements, outcome
            assert m.failed == 0 and m.resets == 0 and m.hung == 0, outcome
        assert_no_move_reported(outcome)
        assert_standby_answers_with(s, mac_of(s.owner, device))


def assert_standby_answers_with(s: Scenario, mac: str) -> None:
    """While the owner's speaker restarts, the standby replies with the MAC address that failover knows."""
    speaker = s.lab.speakers[s.owner.name]
    speaker.begin_replacement()
    s.wait_replies_from(mac, timeout=2)
    speaker.start()
    s.wait_ready(s.owner)
    time.sleep(2)
    assert not s.counted_moves()


def test_standby_takes_over_on_its_routed_interface(labs: Labs) -> None:
    s = labs.scenario()
    add_interfaces(s, "eth2")
    set_strict_rp_filter(s)
    serve(s, lan.second_mac(s.owner))

    def power_off() -> None:
        s.power_off(s.owner)
        s.lab.switch("ip", "link", "set", f"{s.owner.name}-2", "down")
    outcome = s.measure(power_off, 4)
    for m in outcome.ips.values():
        assert m.outage < 1.5 and m.final == [lan.second_mac(s.standby)], outcome
