# SPDX-License-Identifier: Apache-2.0
"""Tests BGP and BFD with one router inside a VRF of the nodes and one outside."""

import time
from collections.abc import Iterator

import pytest

from test.kernel.guest import SLOW_S
from test.kernel.lab import KernelLab
from test.kernel.networks import VLAN, Network, VlanHost
from test.lab import bgp
from test.lab.bgp_scenario import wait_reported
from test.lab.routers import Neighbor, Router, new_router

VRF, PASSWORD = "red", "secret"
DETECT_MULTIPLIER = 15  # With the default, a busy guest would look like a dead node.


@pytest.fixture(scope="module")
def routers(lab: KernelLab) -> Iterator[tuple[Router, Router]]:
    """The first router is on the VLAN, at addresses to which only the VRF has a route."""
    lab.prepare(Network(vlan="address", master="vrf"))
    lab.create_service(interfaces=["none"])
    lab.start_speakers()
    inside, outside = new_router(lab, "frr"), new_router(lab, "bird")
    address = VlanHost(inside.name, inside.host.number)
    lab.switch("ip", "link", "set", "dev", inside.name, "master", "vlan")
    inside.exec("sh", "-ec", f"ip addr add {address.ip}/24 dev eth0; ip addr add {address.ip6}/64 dev eth0")
    client = inside.client.host.ip
    for node in lab.nodes:
        node.exec("sh", "-ec", f"""for table in main 10; do ip route add {client} via {address.ip} dev eth0.{VLAN} table $table; done
                                   ip route add unreachable {address.ip}; ip route add unreachable {address.ip6}""")
    bgp.create(lab, "BFDProfile", "slow", detectMultiplier=DETECT_MULTIPLIER)
    bgp.advertisement(lab)
    outside.configure(bfd=True, bfd_options=f"multiplier {DETECT_MULTIPLIER};")
    bgp.peer(lab, outside, bfdProfile="slow")
    yield inside, outside
    bgp.delete_all(lab)
    inside.kill()
    outside.kill()


@pytest.mark.parametrize("attribute", ["ip", "ip6"])
def test_a_peer_in_a_vrf(lab: KernelLab, routers: tuple[Router, Router], attribute: str, request: pytest.FixtureRequest) -> None:
    inside, outside = routers
    hosts = [VlanHost(node.name, node.host.number) for node in lab.nodes]
    inside.configure([Neighbor(host.name, getattr(host, attribute), password=PASSWORD, bfd=True,
                               bfd_options=f"detect-multiplier {DETECT_MULTIPLIER}") for host in hosts])
    bgp.peer(lab, inside, peerAddress=getattr(VlanHost(inside.name, inside.host.number), attribute), vrf="absent", password=PASSWORD,
             bfdProfile="slow", dualStackAddressFamily=True)
    request.addfinalizer(lambda: bgp.delete(lab, "BGPPeer", inside.name))
    wait_reported(lab, lab.owner, inside.name, s="Down", err="absent")

    bgp.patch(lab, "BGPPeer", inside.name, vrf=VRF)
    for router in routers:
        router.wait_bfd(timeout=SLOW_S)
    ipv4, ipv6 = lab.ips
    assert {path.next_hop for path in inside.wait_paths(ipv4).values()} == {host.ip for host in hosts}
    assert {path.next_hop for path in inside.wait_paths(ipv6).values()} == {host.ip6 for host in hosts}
    outside.wait_next_hops(ipv4)
    inside.wait("its client reaches the Pod", lambda: inside.client.tcp(ipv4))
    time.sleep(1)  # FRR installs the last next hop.

    with inside.watch_routes() as inside_watch, outside.watch_routes() as outside_watch:
        lab.replace_speaker(lab.owner, gap=0.3 * DETECT_MULTIPLIER + 1)
        for router in routers:
            router.wait_established()
            router.wait_bfd()
    assert inside_watch.changes == outside_watch.changes == []
