# SPDX-License-Identifier: Apache-2.0
"""In these networks the speakers' own checks fail although clients are served. With the default settings, no IP may move, and no alarm may
be raised. Rules on the switch imitate what each network does to the checks' frames."""

import ipaddress
import time
from collections.abc import Callable

import pytest

from test.lab import network, situations
from test.lab.election import ranking
from test.lab.lab import Node
from test.lab.scenario import Labs, Scenario
from test.lab.scenario_checks import assert_no_move_reported, assert_stayed

pytest_plugins = ["test.lab.scenario_checks"]

VLAN, VLAN_GATEWAY = ipaddress.ip_network("10.9.0.0/24"), "10.9.0.254"
SYN_ACK = "tcp sport 80 tcp flags & (syn|ack) == syn|ack"


def filter_on_switch(s: Scenario, *rules: str) -> None:
    s.shell(network.SWITCH, "nft 'add table bridge unusual; add chain bridge unusual f { type filter hook forward priority 0; }; "
            + "".join(f"add rule bridge unusual f {rule}; " for rule in rules) + "'", undo="nft delete table bridge unusual")


def warnings(s: Scenario) -> list[str]:
    return [e["message"] for name in s.services for e in s.lab.events(name) if e["type"] == "Warning"]


def self_tests(s: Scenario, result: str) -> float:
    return s.lab.metrics(s.lab.speakers[s.standby.name]).get(f'metallb_layer2_selftests_total{{result="{result}"}}', 0)


@pytest.mark.parametrize("rule", ["arp saddr ip 0.0.0.0 drop", "oifname node2 arp daddr ip 0.0.0.0 drop"],
                         ids=["port-security", "standby-behind-a-wifi-bridge"])
def test_self_test_passes_without_probes(labs: Labs, rule: str) -> None:
    """A bridge that translates MAC addresses finds the receiver of a reply by its IP address, which a probe lacks."""
    s = labs.scenario("--self-test-interval=1")
    filter_on_switch(s, rule)
    s.serve()
    s.lab.wait_for("both IPs have been tested several times", lambda: self_tests(s, "ok") + self_tests(s, "silent") >= 10, 60, pause=0.5)
    assert self_tests(s, "silent") == 0 and not warnings(s)


def direct_server_return(s: Scenario) -> None:
    """The standby runs the Pod, whose replies to the standby's own SYNs never reach an interface, through whichever node they came."""
    s.pods = [s.start_pod(s.standby)]
    filter_on_switch(s, f"oifname {s.standby.name} {SYN_ACK} drop")


def kubespan_on_two_nodes(s: Scenario) -> None:
    """The owner and the standby reply to each other through a tunnel."""
    filter_on_switch(s, *(f"iifname {a.name} oifname {b.name} {SYN_ACK} drop" for a, b in ((s.owner, s.standby), (s.standby, s.owner))))


def assert_left_alone(s: Scenario, ips: list[str]) -> None:
    outcome = s.measure(lambda: None, 2 * situations.FORWARDING_WINDOW_S)
    assert_stayed(outcome)
    assert all(outcome.ips[ip].final == [s.owner.name] for ip in ips) and outcome.worst("failed") == 0, outcome
    assert_no_move_reported(outcome)
    assert not warnings(s)


@pytest.mark.parametrize("owners", [1, 2])
@pytest.mark.parametrize("divert", [direct_server_return, kubespan_on_two_nodes])
def test_fault_that_follows_the_path_moves_nothing(labs: Labs, divert: Callable[[Scenario], None], owners: int) -> None:
    """With two owners, the standby checks the third node too."""
    s = labs.scenario()
    divert(s)
    s.start_speakers()
    s.add_services(*[s.owner, *[s.backend] * 4 * (owners - 1)])
    assert_left_alone(s, s.ips[:2])


def add_vlan(s: Scenario, *nodes: Node) -> None:
    """The nodes have no address on it. They route the pool's replies to its gateway, which is the client, as troubleshoot.md advises."""
    s.reusable = False
    s.shell(network.SWITCH, "ip link add vlan type bridge mcast_snooping 0; ip link set vlan up")
    for host in (network.CLIENT.name, *(node.name for node in nodes)):
        s.shell(network.SWITCH, f"ip link add {host}-v type veth peer name eth9 netns {host}; ip link set {host}-v master vlan up")
        s.shell(host, "ip link set eth9 up")
    s.shell(network.CLIENT.name, f"ip addr add {VLAN_GATEWAY}/24 dev eth9")
    for node in nodes:
        s.shell(node.name, f"ip route add default via {VLAN_GATEWAY} dev eth9 onlink table 9; ip rule add fwmark 9 table 9")
        for kind, hook in ("filter", "prerouting"), ("route", "output"):  # The lab's Pods are processes of their node.
            node.exec("nft", f"add table ip marks; add chain ip marks {hook} {{ type {kind} hook {hook} priority mangle; }}; "
                             f"add rule ip marks {hook} ct direction reply ct original ip daddr {VLAN} meta mark set 9")


def test_vlan_without_addresses_that_the_standby_lacks(labs: Labs) -> None:
    s = labs.scenario()
    add_vlan(s, s.owner, s.backend)
    ip = next(str(ip) for ip in VLAN.hosts() if ranking(s.lab.speakers, str(ip)) == list(s.lab.speakers))
    s.lab.pool("vlan", str(VLAN))
    s.start_speakers()
    s.services["on-vlan"] = [ip]
    s.create("on-vlan")
    s.lab.wait_for("the client is served", lambda: s.lab.client.tcp(ip))
    ended = time.monotonic() + 2 * situations.FORWARDING_WINDOW_S
    while time.monotonic() < ended:
        assert s.lab.client.tcp(ip, timeout=2)
        time.sleep(0.2)
    assert not s.counted_moves() and not warnings(s)
