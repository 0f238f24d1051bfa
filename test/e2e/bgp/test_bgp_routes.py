# SPDX-License-Identifier: Apache-2.0
"""Tests which nodes announce which routes, for every field of BGPAdvertisement and Community. The routers' tables decide."""

import ipaddress
import time
from collections.abc import Iterator
from typing import Any

import pytest

from test.lab import bgp
from test.lab.api import METALLB
from test.lab.lab import Lab
from test.lab.process import NotYet
from test.lab.routers import NODE_ASN, Router

pytestmark = pytest.mark.usefixtures("bgp_pool")
EXCLUDE = "node.kubernetes.io/exclude-from-external-load-balancers"
PUBLIC = {"tier": "public"}


def connect(lab: Lab, routers: list[Router], **settings: Any) -> None:
    for r in routers:
        r.configure(**settings)
        bgp.peer(lab, r, dualStackAddressFamily=True)
    for r in routers:
        r.wait_established()


@pytest.fixture
def peers(lab: Lab, routers: list[Router]) -> Iterator[list[Router]]:
    """The routers, with eBGP sessions that no change of routes may reset."""
    connect(lab, routers)
    yield routers
    assert not [r for r in routers if r.resets()]


def service(lab: Lab, name: str, **kw: Any) -> str:
    lab.service(name, lab.web, **kw)
    return lab.wait_address(name)


def wait_table(routers: list[Router], *prefixes: str) -> None:
    """Waits until each router has exactly these prefixes, from every node."""
    wanted = {str(ipaddress.ip_network(prefix)) for prefix in prefixes}
    for r in routers:
        for prefix in wanted:
            r.wait_paths(prefix)
        r.wait(f"the table is {wanted}", lambda r=r: (found := r.prefixes()) == wanted or NotYet(found))


def wait_nodes(routers: list[Router], prefix: str, *numbers: int) -> None:
    for r in routers:
        r.wait_paths(prefix, [f"node{n}" for n in numbers])


def wait_attribute(routers: list[Router], prefix: str, name: str, *by_node: Any) -> None:
    """Waits for the value of an attribute on each node's path. A single value applies to all three nodes."""
    wanted = list(by_node * 3)[:3]

    def matches(r: Router) -> bool | NotYet:
        found = [getattr(path, name) for _, path in sorted(r.paths(prefix).items())]
        return found == wanted or NotYet(found)
    for r in routers:
        r.wait(f"{prefix} has {name} {wanted}", lambda r=r: matches(r))


def label(lab: Lab, path: str, labels: dict[str, Any]) -> None:
    lab.api.patch(path, {"metadata": {"labels": labels}})


def test_host_routes_spread_connections(lab: Lab, peers: list[Router]) -> None:
    bgp.advertisement(lab)
    ips = bgp.dual_stack_service(lab, "web", lab.web, externalTrafficPolicy="Local")
    wait_table(peers, *ips)
    wait_attribute(peers, ips[0], "next_hop", *(node.ip for node in lab.nodes))
    wait_attribute(peers, ips[1], "next_hop", *(node.ip6 for node in lab.nodes))
    for ip in ips:
        wait_attribute(peers, ip, "as_path", (NODE_ASN,))
        wait_attribute(peers, ip, "origin", "IGP")
        for r in peers:
            r.wait_next_hops(ip)
            r.wait_reachable(ip)
            assert r.connections(ip, 60).keys() == {"web1", "web2", "web3"}, r
    lab.delete_service("web")
    wait_table(peers)


def test_pools_by_name_and_label(lab: Lab, peers: list[Router]) -> None:
    lab.pool("second", "10.33.0.1/32", autoAssign=False)
    first, second = service(lab, "first"), service(lab, "second", annotations={"metallb.io/address-pool": "second"})
    bgp.advertisement(lab, ipAddressPools=["pool", "unknown"], ipAddressPoolSelectors=[{"matchLabels": PUBLIC}])
    wait_table(peers, first)
    label(lab, f"{METALLB}/namespaces/{lab.namespace}/ipaddresspools/second", PUBLIC)
    wait_table(peers, first, second)
    bgp.patch(lab, "BGPAdvertisement", "all", ipAddressPools=None)
    wait_table(peers, second)
    bgp.delete(lab, "BGPAdvertisement", "all")
    wait_table(peers)


def test_selectors_follow_labels(lab: Lab, peers: list[Router]) -> None:
    lab.after_test.append(lambda: label(lab, lab.nodes[2].path(), {"tier": None}))
    public, private = service(lab, "public", labels=PUBLIC), service(lab, "private")
    bgp.advertisement(lab, serviceSelectors=[{"matchLabels": PUBLIC}], nodeSelectors=[*bgp.on_nodes("node1"), {"matchLabels": PUBLIC}])
    wait_nodes(peers, public, 1)
    label(lab, lab.nodes[2].path(), PUBLIC)
    wait_nodes(peers, public, 1, 3)
    assert not any(r.paths(private) for r in peers)
    label(lab, "/api/v1/namespaces/default/services/private", PUBLIC)
    label(lab, "/api/v1/namespaces/default/services/public", {"tier": None})
    wait_nodes(peers, private, 1, 3)
    wait_nodes(peers, public)


def test_each_peer_gets_its_own_advertisements(lab: Lab, peers: list[Router]) -> None:
    ip, some, others = service(lab, "web"), peers[::2], peers[1::2]
    bgp.advertisement(lab, "none", peers=["unknown"], communities=["9:9"])
    bgp.advertisement(lab, "some", peers=[r.name for r in some], communities=["1:1"])
    wait_attribute(some, ip, "communities", {"1:1"})
    assert not any(r.prefixes() for r in others)
    bgp.advertisement(lab, communities=["2:2"])
    wait_attribute(some, ip, "communities", {"1:1", "2:2"})
    wait_attribute(others, ip, "communities", {"2:2"})


def test_aggregate_stays_until_its_last_service_goes(lab: Lab, peers: list[Router], bgp_pool: list[str]) -> None:
    bgp.advertisement(lab, "wide", aggregationLength=24, aggregationLengthV6=120)
    both, single = bgp.dual_stack_service(lab, "both", lab.web), service(lab, "single")
    wait_table(peers, *bgp_pool)
    bgp.advertisement(lab, "hosts", communities=["65535:65281"])
    wait_table(peers, *bgp_pool, *both, single)
    wait_attribute(peers, single, "communities", {"65535:65281"})
    wait_attribute(peers, bgp_pool[0], "communities", set())
    lab.delete_service("both")
    wait_table(peers, bgp_pool[0], single)
    lab.delete_service("single")
    wait_table(peers)


def test_aliases_and_large_communities(lab: Lab, peers: list[Router]) -> None:
    def aliases(standard: str, large: str) -> list[dict[str, str]]:
        return [{"name": "standard", "value": standard}, {"name": "large", "value": f"large:{large}"}]

    ips = bgp.dual_stack_service(lab, "web", lab.web)
    bgp.create(lab, "Community", "names", communities=aliases("1:2", "4294967295:0:1"))
    bgp.advertisement(lab, communities=["standard", "large", "3:4", "large:5:6:7"])
    for ip in ips:
        wait_attribute(peers, ip, "communities", {"1:2", "3:4"})
        wait_attribute(peers, ip, "large_communities", {"4294967295:0:1", "5:6:7"})
    bgp.patch(lab, "Community", "names", communities=aliases("3:4", "1:1:1"))
    wait_attribute(peers, ips[0], "communities", {"3:4"})
    wait_attribute(peers, ips[0], "large_communities", {"1:1:1", "5:6:7"})


def test_united_communities_may_exceed_255_bytes(lab: Lab, peers: list[Router]) -> None:
    ip = service(lab, "web")
    standard, large = [f"1:{n}" for n in range(70)], [f"1:2:{n}" for n in range(25)]
    bgp.advertisement(lab, "first", communities=standard[:63])
    bgp.advertisement(lab, "second", communities=standard[60:] + [f"large:{value}" for value in large])
    wait_attribute(peers, ip, "communities", set(standard))
    wait_attribute(peers, ip, "large_communities", set(large))
    bgp.delete(lab, "BGPAdvertisement", "first")
    wait_attribute(peers, ip, "communities", set(standard[60:]))


def test_node_state_withdraws_routes(lab: Lab, peers: list[Router]) -> None:
    def set_state(on: bool) -> None:
        lab.api.patch(lab.nodes[2].path(), {"spec": {"unschedulable": on}})
        label(lab, lab.nodes[0].path(), {EXCLUDE: "" if on else None})
        lab.api.patch(lab.nodes[1].path() + "/status", {"status": {"conditions": [{"type": "NetworkUnavailable", "status": str(on)}]}},
                      "application/strategic-merge-patch+json")

    lab.after_test.append(lambda: set_state(False))
    bgp.advertisement(lab)
    ip = service(lab, "web")
    wait_table(peers, ip)
    set_state(True)
    wait_nodes(peers, ip, 3)
    set_state(False)
    wait_table(peers, ip)


def stop_calico(lab: Lab, ago_s: float) -> None:
    """Sets the condition on node1 until the end of the test."""
    def set_condition(status: str, reason: str, at: float) -> None:
        since = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(at))
        condition = {"type": "NetworkUnavailable", "status": status, "reason": reason, "lastTransitionTime": since}
        lab.api.patch(lab.nodes[0].path() + "/status", {"status": {"conditions": [condition]}}, "application/strategic-merge-patch+json")

    lab.after_test.append(lambda: set_condition("False", "CalicoIsUp", time.time()))
    set_condition("True", "CalicoIsDown", time.time() - ago_s)


def test_calico_shutdown_withdraws_routes_only_after_a_minute(lab: Lab, peers: list[Router]) -> None:
    bgp.advertisement(lab)
    ip = service(lab, "web")
    wait_table(peers, ip)
    started = time.monotonic()
    stop_calico(lab, 52)
    wait_nodes(peers, ip, 2, 3)
    assert time.monotonic() - started > 6.9


def test_a_speaker_that_starts_before_calico_announces_nothing(lab: Lab, routers: list[Router]) -> None:
    bgp.advertisement(lab)
    ip = service(lab, "web")
    stop_calico(lab, 0)
    started = time.monotonic()
    lab.speakers["node1"].restart()
    connect(lab, routers)
    time.sleep(1)
    wait_nodes(routers, ip, 2, 3)
    assert time.monotonic() - started < 50, "the minute has not passed"


def test_routes_follow_endpoints(lab: Lab, peers: list[Router]) -> None:
    def set_conditions(*by_node: dict[str, bool]) -> None:
        slices = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
        for s in lab.api.items(slices, labels="kubernetes.io/service-name!=kubernetes"):
            endpoints = [{**e, "conditions": c} for e, c in zip(s["endpoints"], by_node)]
            lab.api.patch(f"{slices}/{s['metadata']['name']}", {"endpoints": endpoints})

    bgp.advertisement(lab)
    cluster, local = service(lab, "cluster"), service(lab, "local", externalTrafficPolicy="Local")
    wait_table(peers, cluster, local)
    down = {"ready": False, "serving": False}
    set_conditions({}, {"ready": False, "serving": True, "terminating": True}, down)
    wait_nodes(peers, local, 1, 2)
    wait_nodes(peers, cluster, 1, 2, 3)
    set_conditions(down, down, down)
    wait_table(peers)


def test_layer2_and_bgp_announce_one_ip(lab: Lab, peers: list[Router], block: str) -> None:
    lab.pool("lan", block)
    ip = service(lab, "web", annotations={"metallb.io/address-pool": "lan"})
    bgp.advertisement(lab)
    wait_table(peers, ip)
    assert not lab.client.who_has(ip)
    lab.advertisement("lan")
    owner = lab.client.wait_owner(ip)
    wait_table(peers, ip)
    bgp.delete(lab, "BGPAdvertisement", "all")
    wait_table(peers)
    assert lab.client.who_has(ip) == [owner]


def test_local_preference_by_node(lab: Lab, routers: list[Router]) -> None:
    connect(lab, routers, router_asn=NODE_ASN)
    ip = service(lab, "web")
    bgp.advertisement(lab, "preferred", localPref=300, nodeSelectors=bgp.on_nodes("node2"))
    bgp.advertisement(lab, "others", localPref=50, nodeSelectors=bgp.on_nodes("node1", "node3"))
    wait_attribute(routers, ip, "local_pref", 50, 300, 50)
    wait_attribute(routers, ip, "as_path", ())
    for r in routers:
        r.wait_next_hops(ip, ["node2"])


def test_local_preference_by_service(lab: Lab, routers: list[Router]) -> None:
    """Services that share an IP unite their routes. A Service that both advertisements match has none."""
    connect(lab, routers, router_asn=NODE_ASN)
    for name, preference in (("low", 10), ("high", 20)):
        bgp.advertisement(lab, name, localPref=preference, communities=[f"1:{preference}"],
                          serviceSelectors=[{"matchLabels": {name: "yes"}}])
    shared = {"metallb.io/allow-shared-ip": "key"}
    ip = service(lab, "low", labels={"low": "yes"}, annotations=shared)
    service(lab, "high", labels={"high": "yes"}, annotations=shared, port=81, loadBalancerIP=ip)
    wait_attribute(routers, ip, "communities", {"1:10", "1:20"})
    wait_attribute(routers, ip, "local_pref", 20)
    lab.delete_service("high")
    wait_attribute(routers, ip, "local_pref", 10)
    label(lab, "/api/v1/namespaces/default/services/low", {"high": "yes"})
    wait_table(routers)


def test_default_local_preference_follows_the_mode(lab: Lab, routers: list[Router]) -> None:
    for speaker, mode in zip(lab.speakers.values(), ("native", "frr", "frr-k8s")):
        speaker.restart(env={"METALLB_BGP_TYPE": mode})
        lab.after_test.append(speaker.restart)
    connect(lab, routers, router_asn=NODE_ASN)
    ip = service(lab, "web")
    bgp.advertisement(lab)
    wait_attribute(routers, ip, "local_pref", 0, 100, 100)
    bgp.patch(lab, "BGPAdvertisement", "all", localPref=7)
    wait_attribute(routers, ip, "local_pref", 7)
    for r in routers:
        r.wait_next_hops(ip)
