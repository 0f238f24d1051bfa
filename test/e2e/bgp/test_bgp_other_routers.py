# SPDX-License-Identifier: Apache-2.0
"""The basic sessions with GoBGP and OpenBGPD."""

import pytest

from test.lab import bgp
from test.lab.lab import Lab
from test.lab.routers import NODE_ASN, ROUTER_ASN, Router

LAB = {"nodes": 2}
ROUTERS = ("gobgp", "openbgpd")


@pytest.mark.parametrize(("router_asn", "as_path", "over"), [(ROUTER_ASN, (NODE_ASN,), 4), (NODE_ASN, (), 6)], ids=["ebgp", "ibgp"])
def test_both_families_are_announced_and_withdrawn(lab: Lab, routers: list[Router], bgp_pool: list[str], router_asn: int,
                                                   as_path: tuple[int, ...], over: int) -> None:
    for router in routers:
        router.configure(router_asn=router_asn, over=over)
        bgp.peer(lab, router, peerAddress=router.ip if over == 4 else router.ip6, dualStackAddressFamily=True)
    bgp.advertisement(lab, communities=["1:2", "large:1:2:3"])
    ips = bgp.dual_stack_service(lab, "web", lab.web)
    for router in routers:
        for node in lab.nodes:
            paths = [router.wait_paths(ip)[node.name] for ip in ips]
            assert [(path.next_hop, path.as_path) for path in paths] == [(node.ip, as_path), (node.ip6, as_path)], router
    lab.delete_service("web")
    for router in routers:
        router.wait("the table is empty", lambda: not router.prefixes())
        assert router.resets() == 0, router
