# SPDX-License-Identifier: Apache-2.0
"""One eBGP session from each node to BIRD, which is the only router that the gate sets up."""

import pytest

from test.lab import bgp
from test.lab.lab import Lab
from test.lab.routers import NODE_ASN, Router

LAB = {"nodes": 2}
ROUTERS = ("bird",)


@pytest.mark.gate
def test_ebgp_routes_follow_the_service_and_the_peer(lab: Lab, router: Router, bgp_pool: list[str]) -> None:
    router.configure()
    bgp.peer(lab, router)
    bgp.advertisement(lab)
    lab.service("web", lab.web, externalTrafficPolicy="Local")
    lab.service("single", lab.web[:1], externalTrafficPolicy="Local")
    ip, single = lab.wait_address("web"), lab.wait_address("single")
    paths = router.wait_paths(ip)
    assert {name: (path.next_hop, path.as_path) for name, path in paths.items()} == {n.name: (n.ip, (NODE_ASN,)) for n in lab.nodes}
    router.wait_next_hops(ip)
    router.wait_reachable(ip)
    assert set(router.connections(ip, 40)) == {"web1", "web2"}
    lab.wait_announced()

    router.wait_paths(single, ["node1"])
    lab.delete_service("single")
    router.wait_paths(single, [])
    assert router.resets() == 0

    bgp.delete(lab, "BGPPeer", router.name)
    router.wait_next_hops(ip, [], timeout=12)  # sooner than graceful restart would remove the routes
