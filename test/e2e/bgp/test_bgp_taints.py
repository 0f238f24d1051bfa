# SPDX-License-Identifier: Apache-2.0
"""Tests the annotation avoid-taints: the routes of a tainted node are a last resort, on routers with default settings."""

import time
from typing import Any

import pytest

from test.e2e.bgp.diagnosis import plugin
from test.lab import bgp
from test.lab.bgp_scenario import BgpScenario
from test.lab.routers import NODE_ASN, ROUTER_ASN, Neighbor

ROUTERS = ("frr", "bird")
GRACEFUL_SHUTDOWN = "65535:0"
SESSION_KINDS = pytest.mark.parametrize("router_asn", [ROUTER_ASN, NODE_ASN], ids=["ebgp", "ibgp"])


def avoid_cordoned_nodes(s: BgpScenario, advertisement: str = "all") -> None:
    s.lab.api.patch(bgp.path(s.lab, "BGPAdvertisement", advertisement),
                    {"metadata": {"annotations": {"metallb.io/avoid-taints": "node.kubernetes.io/unschedulable"}}})


def drain(s: BgpScenario, name: str) -> None:
    s.undo.callback(s.lab.kubectl, "uncordon", name)
    s.lab.kubectl("drain", name, "--ignore-daemonsets")


def wait_next_hops(s: BgpScenario, names: list[str]) -> None:
    for router in s.routers:
        router.wait_next_hops(s.ips[0], names, timeout=10)


@SESSION_KINDS
def test_a_drain_and_a_power_off_fail_no_new_connection(s: BgpScenario, router_asn: int) -> None:
    s.serve(router_asn=router_asn)
    avoid_cordoned_nodes(s)
    for router in s.routers:
        router.wait_reachable(s.ips[0])
    probers = [router.prober(s.ips[0]) for router in s.routers]
    try:
        drain(s, s.node.name)
        wait_next_hops(s, s.others)
        assert "as a last resort, because the node has the taint node.kubernetes.io/unschedulable" in plugin(s.lab, "why", "web")
        assert "MetalLB ignores avoid-taints" in plugin(s.lab, "check")
        s.power_off()
        time.sleep(3)
    finally:
        for prober in probers:
            prober.stop()
    assert all(prober.good for prober in probers)
    assert [prober.errors for prober in probers] == [[]] * len(probers)


@pytest.mark.parametrize(("router_asn", "main", "standby"), [(ROUTER_ASN, {}, {"asPathPrepend": 10}),
                                                             (NODE_ASN, {"localPref": 200}, {"localPref": 1})], ids=["ebgp", "ibgp"])
def test_a_standby_site_is_preferred_to_a_drained_node(s: BgpScenario, router_asn: int, main: dict[str, Any],
                                                       standby: dict[str, Any]) -> None:
    s.create(router_asn=router_asn)
    bgp.patch(s.lab, "BGPAdvertisement", "all", nodeSelectors=bgp.on_nodes(s.node.name), **main)
    bgp.advertisement(s.lab, "standby", nodeSelectors=bgp.on_nodes(*s.others), **standby)
    avoid_cordoned_nodes(s)
    for router in s.routers:
        router.wait_paths(s.ips[0])
    wait_next_hops(s, [s.node.name])
    drain(s, s.node.name)
    wait_next_hops(s, s.others)
    s.lab.kubectl("uncordon", s.node.name)
    wait_next_hops(s, [s.node.name])


@SESSION_KINDS
def test_a_router_that_knows_only_cordoned_nodes_keeps_its_route(s: BgpScenario, router_asn: int) -> None:
    s.serve(router_asn=router_asn, neighbors=[Neighbor(node.name, node.ip) for node in s.lab.nodes[1:]])
    avoid_cordoned_nodes(s)
    drain(s, s.others[0])
    wait_next_hops(s, s.others[1:])
    drain(s, s.others[1])
    wait_next_hops(s, s.others)
    for router in s.routers:
        for path in router.wait_paths(s.ips[0]).values():
            assert path.med if router_asn == NODE_ASN else GRACEFUL_SHUTDOWN in path.communities
        router.wait_reachable(s.ips[0])


def test_a_drained_node_draws_no_traffic_when_its_speaker_restarts_with_a_slow_api_server(s: BgpScenario) -> None:
    s.serve()
    avoid_cordoned_nodes(s)
    drain(s, s.node.name)
    wait_next_hops(s, s.others)
    for router in s.routers:
        router.wait_reachable(s.ips[0])
    watches = [s.undo.enter_context(router.watch_routes()) for router in s.routers]
    clients = [router.open_connections(s.ips[0]) for router in s.routers]
    proxy = s.lab.fault_proxy()
    proxy.rule(method="GET", path=".*/pods.*", slow=1000, every=0.3)
    s.undo.callback(s.speaker.restart, server=s.speaker.server)
    try:
        s.speaker.stop()
        for router in s.routers:
            router.wait_established(s.others)
        s.speaker.start(server=proxy.http)
        for router in s.routers:
            router.wait_established()
        s.wait_ready()
        time.sleep(3)
    finally:
        broken = [client.stop(5) + client.resets for client in clients]
    assert {*change.next_hops for watch in watches for change in watch.stop()} <= set(s.others)
    assert broken == [0] * len(clients)
