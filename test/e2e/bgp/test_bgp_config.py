# SPDX-License-Identifier: Apache-2.0
"""Tests that an invalid BGP object costs no route and leaks none. The lab has no webhook to reject one."""

import time
from typing import Any

import pytest

from test.e2e.bgp.diagnosis import plugin
from test.lab import bgp
from test.lab.api import METALLB
from test.lab.lab import Lab
from test.lab.process import NotYet
from test.lab.routers import NODE_ASN, Path, Router

LAB = {"nodes": 2}
ROUTERS = ("frr", "bird3")
pytestmark = pytest.mark.usefixtures("bgp_pool")
NO_EXPORT = "65535:65281"


def wait_errors(lab: Lab, *parts: str) -> None:
    """Waits until the ConfigurationState of every speaker has all these texts. Without any, waits until it is valid."""
    def reported(node: str) -> bool | NotYet:
        status = (lab.api.find(f"{METALLB}/namespaces/{lab.namespace}/configurationstates/speaker-{node}") or {}).get("status", {})
        has_result = status.get("result") == ("Invalid" if parts else "Valid")
        return (has_result and all(part in status["errorSummary"] for part in parts)) or NotYet(status)
    for node in lab.speakers:
        lab.wait_for(f"{node} reports {parts}", lambda node=node: reported(node), 60)


def connect(lab: Lab, routers: list[Router], spec: dict[str, Any] | None = None, **settings: Any) -> None:
    for r in routers:
        r.configure(**settings)
        bgp.peer(lab, r, **(spec or {}))


def announce(lab: Lab, routers: list[Router], name: str, **kw: Any) -> str:
    """Creates a Service and waits for its routes. The routers then also have every UPDATE that was sent before."""
    lab.service(name, lab.web, **kw)
    ip = lab.wait_address(name)
    for r in routers:
        r.wait_paths(ip)
    return ip


def all_paths(routers: list[Router]) -> list[Path]:
    return [*paths.values() for r in routers for paths in r.table().values()]


def test_invalid_objects_stop_nothing_else(lab: Lab, routers: list[Router], block: str) -> None:
    bgp.create(lab, "BGPPeer", "bad-address", myASN=1, peerASN=2, peerAddress="router")
    bgp.create(lab, "Community", "bad-value", communities=[{"name": "x", "value": "1:2:3"}])
    bgp.advertisement(lab, "too-wide", aggregationLength=16)
    bgp.advertisement(lab, "too-many", ipAddressPools=["pool"], communities=[f"1:{n}" for n in range(64)])
    connect(lab, routers)
    bgp.advertisement(lab)
    lab.pool("lan", block)
    lab.advertisement("lan")
    for program in lab.programs():
        program.restart()
    wait_errors(lab, "bad-address", "bad-value", "too-wide", "too-many")
    ip = announce(lab, routers, "web", annotations={"metallb.io/address-pool": "lan"})
    lab.client.wait_owner(ip)
    assert all(r.prefixes() == {f"{ip}/32"} for r in routers)
    assert not any(path.communities for path in all_paths(routers))
    lab.wait_for("all programs are ready", lambda: all(lab.program_ready(p) for p in lab.programs()), 60)
    bgp.delete_all(lab)
    wait_errors(lab)


def test_no_route_is_sent_without_its_community(lab: Lab, routers: list[Router]) -> None:
    connect(lab, routers)
    lab.service("early", lab.web)
    lab.wait_address("early")
    bgp.advertisement(lab, communities=["internal"])
    wait_errors(lab, '"internal"')
    for r in routers:
        r.wait_established()
    assert not all_paths(routers)
    bgp.create(lab, "Community", "names", communities=[{"name": "internal", "value": NO_EXPORT}])
    wait_errors(lab)
    bgp.delete(lab, "Community", "names")
    wait_errors(lab, '"internal"')
    announce(lab, routers, "late")
    assert [path.communities for path in all_paths(routers)] == [{NO_EXPORT}] * 8
    bgp.delete(lab, "BGPAdvertisement", "all")
    lab.wait_for("the routes are withdrawn", lambda: not all_paths(routers))


@pytest.mark.parametrize("name", ["all", "new"], ids=["existing", "new"])
def test_routes_follow_the_pods_despite_an_undefined_community(lab: Lab, routers: list[Router], name: str) -> None:
    def run_pods(*nodes: int) -> None:
        endpoints = lab.endpoint_slice_object("web", [lab.web[n - 1] for n in nodes])["endpoints"]
        lab.api.patch("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/web-v4", {"endpoints": endpoints})
        for r in routers:
            r.wait_next_hops(ip, [f"node{n}" for n in nodes], timeout=10)

    connect(lab, routers)
    bgp.advertisement(lab, communities=["64500:1"])
    ip = announce(lab, routers, "web", externalTrafficPolicy="Local")
    run_pods(1)
    if name == "all":
        bgp.patch(lab, "BGPAdvertisement", name, communities=["64500:1", "no-export"])
    else:
        bgp.advertisement(lab, name, communities=["no-export"])
    wait_errors(lab, '"no-export"')
    run_pods(2)
    run_pods()
    run_pods(1, 2)
    announce(lab, routers, "late")
    for r in routers:
        r.wait_reachable(ip)
    assert [path.communities for path in all_paths(routers)] == [{"64500:1"}] * 8
    lab.wait_for("`why` warns", lambda: f"only until the speakers restart: BGPAdvertisement {name}" in plugin(lab, "why", "web"), 30, 0.5)

    bgp.create(lab, "Community", "names", communities=[{"name": "no-export", "value": NO_EXPORT}])
    lab.wait_for("the community is sent", lambda: [path.communities for path in all_paths(routers)] == [{"64500:1", NO_EXPORT}] * 8)


def test_an_invalid_advertisement_holds_only_its_own_pools(lab: Lab, routers: list[Router]) -> None:
    connect(lab, routers)
    bgp.advertisement(lab, "old", ipAddressPools=["pool"])
    held = announce(lab, routers, "held")
    bgp.advertisement(lab, "renamed", ipAddressPools=["pool"], communities=["internal"])
    bgp.delete(lab, "BGPAdvertisement", "old")
    wait_errors(lab, '"internal"', "changes to the BGPAdvertisements of its pools wait")
    lab.pool("other", "10.33.1.0/24", autoAssign=False)
    bgp.advertisement(lab, communities=["64500:1"])
    other = announce(lab, routers, "other", annotations={"metallb.io/address-pool": "other"})
    time.sleep(bgp.DELETION_DELAY_S + 1)
    assert not any(path.communities for r in routers for path in r.wait_paths(held).values())

    # A new speaker has nothing to keep, and must not send the route without the community.
    for speaker in lab.speakers.values():
        speaker.restart()
    for r in routers:
        r.wait_paths(other)
        r.wait_paths(held, [])
    lab.wait_for("`why` names the cause", lambda: "BGPAdvertisement renamed is invalid" in plugin(lab, "why", "held"), 30, 0.5)
    bgp.create(lab, "Community", "names", communities=[{"name": "internal", "value": NO_EXPORT}])
    assert all(path.communities == {"64500:1", NO_EXPORT} for r in routers for path in r.wait_paths(held).values())


def test_objects_that_vanish_for_a_moment_cost_no_route(lab: Lab, routers: list[Router]) -> None:
    connect(lab, routers, {"nodeSelectors": bgp.on_nodes("node1", "node2")})
    bgp.advertisement(lab)
    ip = announce(lab, routers, "web")
    for r in routers:
        r.wait_next_hops(ip)
    watches = [r.watch_routes() for r in routers]
    lab.after_test += [watch.stop for watch in watches]

    for kind in ("BGPPeer", "BGPAdvertisement"):
        saved = lab.api.delete(bgp.path(lab, kind))["items"]
        time.sleep(0.5)
        for o in saved:
            bgp.create(lab, kind, o["metadata"]["name"], **o["spec"])
    node = lab.api.get(lab.nodes[0].path())
    lab.api.delete(lab.nodes[0].path())
    try:
        time.sleep(10)
    finally:
        lab.api.create("/api/v1/nodes", node | {"metadata": {key: node["metadata"][key] for key in ("name", "labels")}})
        for n in lab.nodes:  # kube-proxy exits when its Node is deleted
            if n.kube_proxy and not n.kube_proxy.alive:
                n.kube_proxy.start()
    assert [(r.resets(), watch.changes) for r, watch in zip(routers, watches)] == [(0, [])] * len(routers)


def test_missing_profile_concerns_only_the_nodes_of_its_peer(lab: Lab) -> None:
    def result(node: str) -> str:
        return lab.api.get(f"{METALLB}/namespaces/{lab.namespace}/configurationstates/speaker-{node}")["status"]["result"]
    bgp.create(lab, "BGPPeer", "rack", myASN=1, peerASN=2, peerAddress="10.4.0.250", bfdProfile="missing",
               nodeSelectors=bgp.on_nodes("node1"))
    lab.wait_for("node1 reports the error", lambda: result("node1") == "Invalid")
    time.sleep(1)
    assert result("node2") == "Valid"


def test_peer_outlives_its_secret_and_profile_and_a_bad_edit(lab: Lab, routers: list[Router]) -> None:
    connect(lab, routers, {"passwordSecret": {"name": "key"}, "bfdProfile": "fast"}, password="swordfish")
    bgp.advertisement(lab)
    wait_errors(lab, "Secret key does not exist")
    bgp.secret(lab, "key", "swordfish")
    wait_errors(lab, "BFDProfile fast does not exist")
    assert not any(r.established() for r in routers)
    bgp.create(lab, "BFDProfile", "fast")
    wait_errors(lab)
    ip = announce(lab, routers, "early")

    bgp.delete(lab, "BFDProfile", "fast")
    wait_errors(lab, "BFDProfile fast does not exist")
    lab.api.delete(f"/api/v1/namespaces/{lab.namespace}/secrets/key")
    bgp.patch(lab, "BGPPeer", routers[0].name, holdTime="2s")
    wait_errors(lab, "Secret key does not exist", "holdTime")
    announce(lab, routers, "late")
    for r in routers:
        assert r.resets() == 0
        r.kill()
        r.start()
        r.wait_paths(ip)
    assert not any("swordfish" in p.log(all_runs=True) for p in lab.programs())


def test_renamed_peer_keeps_its_routes_until_its_secret_exists(lab: Lab, routers: list[Router]) -> None:
    connect(lab, routers, {"password": "swordfish"}, password="swordfish")
    bgp.advertisement(lab)
    ip = announce(lab, routers, "web")
    for r in routers:
        r.wait_next_hops(ip)
    watches = [r.watch_routes() for r in routers]
    lab.after_test += [watch.stop for watch in watches]
    for r in routers:
        bgp.peer(lab, r, f"{r.name}-renamed", passwordSecret={"name": "key"})
        bgp.delete(lab, "BGPPeer", r.name)
    wait_errors(lab, "Secret key does not exist")
    time.sleep(bgp.DELETION_DELAY_S + 2)
    bgp.secret(lab, "key", "swordfish")
    wait_errors(lab)
    time.sleep(2)
    assert [watch.changes for watch in watches] == [[]] * len(routers)


def test_conflicting_advertisement_waits_for_the_older_one(lab: Lab, routers: list[Router]) -> None:
    connect(lab, routers, router_asn=NODE_ASN)
    bgp.advertisement(lab, "older", localPref=10)
    bgp.advertisement(lab, "newer", localPref=20)
    wait_errors(lab, "older sets 10")
    lab.speakers["node2"].restart()
    announce(lab, routers, "web")
    assert {path.local_pref for path in all_paths(routers)} == {10}
    bgp.delete(lab, "BGPAdvertisement", "older")
    lab.wait_for("the newer one applies", lambda: [path.local_pref for path in all_paths(routers)] == [20] * 4)


def test_small_pool_neither_ends_nor_gets_an_aggregate(lab: Lab, routers: list[Router], bgp_pool: list[str]) -> None:
    connect(lab, routers)
    bgp.advertisement(lab, "wide", aggregationLength=24)
    bgp.advertisement(lab, "hosts")
    first = announce(lab, routers, "first")
    lab.pool("small", "10.33.0.16/28")
    wait_errors(lab, "invalid aggregation length 24")
    second = announce(lab, routers, "second", annotations={"metallb.io/address-pool": "small"})
    for r in routers:
        assert r.prefixes() == {bgp_pool[0], f"{first}/32", f"{second}/32"}
