# SPDX-License-Identifier: Apache-2.0
"""Tests peers that are given by an interface, on links that have only link-local addresses."""

import pytest

from test.lab import bgp
from test.lab.bgp_scenario import BFD_GOAL_S, BgpScenario, wait_reported
from test.lab.routers import Neighbor, wiring


def test_both_families_use_the_link_local_next_hop(s: BgpScenario) -> None:
    s.serve(unnumbered=True, password="secret", peer={"password": "secret", "dynamicASN": "external"})
    assert len(s.ips) == 2
    for router in s.routers:
        for ip in s.ips:
            assert {name: path.next_hop for name, path in router.paths(ip).items()} == {n.name: n.address for n in router.neighbors}
            router.wait_reachable(ip)


def test_a_rolling_update_with_bfd_changes_no_route(s: BgpScenario) -> None:
    s.serve(unnumbered=True, bfd={})
    assert s.disruption(s.rolling_update) == {}
    times = s.withdrawal_times(s.speaker.pause)
    assert max(times.values()) < BFD_GOAL_S, times


def test_a_router_that_restarts_hears_the_node_again(s: BgpScenario) -> None:
    s.serve(unnumbered=True)
    for router in s.routers:
        router.kill()
        router.start()
    for router in s.routers:
        router.wait_next_hops(s.ips[0], timeout=20)


@pytest.mark.parametrize(("length", "node_host", "router_host"), [(30, 2, 1), (31, 0, 1)])
def test_the_frr_modes_peer_over_a_link_for_two_ipv4_hosts(s: BgpScenario, length: int, node_host: int, router_host: int) -> None:
    s.speaker.restart(env={"METALLB_BGP_TYPE": "frr"})
    s.undo.callback(s.speaker.stop)
    bgp.advertisement(s.lab)
    ips = bgp.dual_stack_service(s.lab, "web", s.lab.web)
    for n, router in enumerate(s.routers):
        router.configure(unnumbered=True)  # creates the links
        for host, address, device in ((s.node, node_host, router.name), (router, router_host, s.node.name)):
            host.exec("ip", "address", "add", f"10.9.{n}.{address}/{length}", "dev", device)
            s.undo.callback(host.exec, "ip", "address", "del", f"10.9.{n}.{address}/{length}", "dev", device)
        router.configure([Neighbor(s.node.name, f"10.9.{n}.{node_host}", bfd=True)])
    bgp.create(s.lab, "BFDProfile", "default")
    for router in s.routers:
        bgp.peer(s.lab, router, interface=router.name, nodeSelectors=bgp.on_nodes(s.node.name), bfdProfile="default")
    for n, router in enumerate(s.routers):
        assert router.wait_paths(ips[0])[s.node.name].next_hop == f"10.9.{n}.{node_host}"
        router.wait_paths(ips[1])
        router.wait_bfd()


def test_the_interface_may_vanish_and_return_with_another_router_address(s: BgpScenario) -> None:
    s.use_only("frr", "bird", "bird3")  # The zebra of FRR 10.3 crashes when its end of the link is deleted.
    s.serve(unnumbered=True)
    for router in s.routers:
        s.node.remove_link(router.name)
    try:
        for router in s.routers:
            wait_reported(s.lab, s.node, router.name, s="Down", err=f"no interface {router.name}")
            router.wait_next_hops(s.ips[0], s.others)
    finally:
        for router in s.routers:
            s.lab.sandbox.run(["sh", "-es"], input=wiring.direct_link(router.host, s.node.host))  # The router's MAC address is random.
    s.wait_healthy()
