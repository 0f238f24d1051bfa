# SPDX-License-Identifier: Apache-2.0
"""Tests what depends on the node: peers with settings from the node, a prepended AS path, and the node's own address."""

import time
from typing import Any

import pytest

from test.chart.chart import render
from test.e2e.bgp.diagnosis import plugin
from test.e2e.bgp.test_bgp_diagnosis import manifest
from test.lab import bgp
from test.lab.bgp_scenario import BgpScenario, wait_reported
from test.lab.lab import Lab, Node
from test.lab.routers import NODE_ASN, Neighbor, Router

VARIANT = "asan"
ROUTERS = ("frr", "bird")
LARGE_ASN = 4_200_000_000


def set_metadata(s: BgpScenario, node: Node, kind: str, key: str, value: Any) -> None:
    s.lab.api.patch(node.path(), {"metadata": {kind: {key: None if value is None else str(value)}}})
    s.undo.callback(s.lab.api.patch, node.path(), {"metadata": {kind: {key: None}}})


def set_gateway(s: BgpScenario, node: Node, router: Router) -> None:
    """The lab's own default route stays, with a higher metric."""
    route = node.exec("ip", "route", "show", "default").splitlines()[-1].split()[:5]
    node.exec("ip", "route", "replace", *route, "metric", "100")
    node.exec("ip", "route", "replace", "default", "via", router.ip)
    s.undo.callback(node.exec, "ip", "route", "replace", *route)


def serve_web(lab: Lab) -> str:
    lab.service("web", lab.web)
    return lab.wait_address("web")


@pytest.mark.parametrize("source", ["default-gateway", "label:example.com/router", "annotation:example.com/router"])
def test_one_peer_serves_two_racks(s: BgpScenario, source: str) -> None:
    lab, (first, second) = s.lab, s.routers
    asns = {node.name: LARGE_ASN + n for n, node in enumerate(lab.nodes)}
    for n, router in enumerate(s.routers):
        router.configure([Neighbor(node.name, node.ip, asn=asns[node.name]) for node in lab.nodes], router_asn=65001 + n)

    def place(node: Node, router: Router) -> None:
        if source == "default-gateway":
            set_gateway(s, node, router)
        else:
            set_metadata(s, node, source.split(":")[0] + "s", "example.com/router", router.ip)

    for node, router in zip(lab.nodes, (first, second, second)):
        place(node, router)
    for node in lab.nodes[:2]:
        set_metadata(s, node, "labels", "example.com/asn", asns[node.name])
    bgp.create(lab, "BGPPeer", "rack", {"metallb.io/peer-address-from": source, "metallb.io/my-asn-from": "label:example.com/asn"},
               myASN=NODE_ASN, dynamicASN="external")
    bgp.advertisement(lab)
    ip = serve_web(lab)
    assert first.wait_paths(ip, ["node1"])["node1"].as_path == (asns["node1"],)
    assert second.wait_paths(ip, ["node2"])["node2"].as_path == (asns["node2"],)
    wait_reported(lab, lab.nodes[2], "rack", err="no label example.com/asn")
    assert "no label example.com/asn" in plugin(lab, "why", "web")

    set_metadata(s, lab.nodes[2], "labels", "example.com/asn", asns["node3"])
    place(lab.nodes[0], second)
    first.wait_paths(ip, [])
    second.wait_paths(ip)
    assert first.resets() <= 1 and second.resets() == 0
    lab.wait_for("the plugin shows each node's router", lambda: plugin(lab, "bgp").count(second.ip) == 3, 30, 1)


@pytest.mark.parametrize("has_as4", [True, False], ids=["four-octet-router", "two-octet-router"])
def test_a_standby_site_gets_traffic_only_without_the_main_site(s: BgpScenario, has_as4: bool) -> None:
    lab = s.lab
    if not has_as4:
        s.use_only("bird")  # FRR cannot turn off this capability alone.
    for router in s.routers:
        router.configure(**({"asn": LARGE_ASN} if has_as4 else {"asn": 0, "options": "neighbor external; enable as4 off;"}))
        bgp.peer(lab, router, myASN=LARGE_ASN)
    bgp.advertisement(lab, "main", nodeSelectors=bgp.on_nodes("node1"))
    bgp.advertisement(lab, "standby", asPathPrepend=3)
    ip = serve_web(lab)
    for router in s.routers:
        as_paths = {name: p.as_path for name, p in router.wait_paths(ip).items()}
        assert as_paths == {"node1": (LARGE_ASN,), **dict.fromkeys(s.others, 4 * (LARGE_ASN,))}
        router.wait_next_hops(ip, ["node1"])
    assert "standby (asPathPrepend 3)" in plugin(lab, "why", "web")
    longer = manifest(lab, "BGPAdvertisement", "standby", asPathPrepend=5)
    assert "(asPathPrepend 5)" in plugin(lab, "plan", "-f", "-", input=longer, code=2)
    set_metadata(s, s.node, "labels", "node.kubernetes.io/exclude-from-external-load-balancers", "")
    for router in s.routers:
        router.wait_next_hops(ip, s.others)
        router.wait_reachable(ip)


def test_only_a_node_announces_its_own_address(s: BgpScenario) -> None:
    s.serve()
    s.lab.pool("node", f"{s.node.ip}/32", autoAssign=False)
    s.lab.service("own", s.lab.web, annotations={"metallb.io/loadBalancerIPs": s.node.ip})
    s.lab.wait_for("the node announces its address", lambda: s.speaker.lines(event="serviceAnnounced", ip=s.node.ip))
    time.sleep(3)
    for router in s.routers:
        assert set(router.paths(s.node.ip)) <= {s.node.name} and router.resets() == 0
        router.wait_established()


def test_why_warns_about_a_routed_pool_in_the_subnet_of_the_nodes(s: BgpScenario, block: str) -> None:
    s.serve()
    s.lab.pool("lan", block, autoAssign=False)
    s.lab.service("lan", s.lab.web, annotations={"metallb.io/address-pool": "lan"})
    s.routers[0].wait_paths(s.lab.wait_address("lan"))
    s.lab.wait_for("`why` warns", lambda: "only BGP announces it" in plugin(s.lab, "why", "lan"), 20, 1)


def test_helm_values_configure_a_session(s: BgpScenario) -> None:
    router = s.routers[0]
    router.configure(bfd=True, asn=LARGE_ASN)
    found = render({"bgpPeers": [{"name": "router", "myASN": LARGE_ASN, "peerASN": router.asn, "peerAddress": router.ip,
                                  "bfdProfile": "quick"}],
                    "bfdProfiles": [{"name": "quick", "receiveInterval": "300ms"}],
                    "bgpAdvertisements": [{"name": "all", "communities": ["own"]}],
                    "communities": [{"name": "all", "communities": [{"name": "own", "value": "64500:1"}]}]}, namespace=s.lab.namespace)
    s.lab.apply([o for o in found if o["kind"] in bgp.PLURALS])
    assert router.wait_paths(serve_web(s.lab))["node1"].communities == {"64500:1"}
    router.wait_bfd()
