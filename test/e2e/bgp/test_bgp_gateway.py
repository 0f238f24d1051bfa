# SPDX-License-Identifier: Apache-2.0
"""Tests a BGPPeer that takes its address from the default route of the first node."""

import time

import pytest

from test.lab import bgp
from test.lab.bgp_scenario import BgpScenario, reported_session, wait_reported
from test.lab.routers import NODE_ASN, Neighbor, wiring

ROUTERS = ("frr", "bird")
ROUTES = 20_000


def run_ip(s: BgpScenario, *commands: str, check: bool = True) -> None:
    s.lab.sandbox.run(["ip", "-force", "-batch", "-"], netns=s.node.name, input="\n".join([*commands, ""]), check=check)


@pytest.fixture(autouse=True)
def no_default_routes(s: BgpScenario) -> None:
    for family in ("-4", "-6"):
        for route in s.node.exec("ip", family, "route", "show", "default").splitlines():
            s.undo.callback(s.node.exec, "ip", family, "route", "replace", *route.split()[:5])
        s.undo.callback(s.node.exec, "ip", family, "route", "flush", "exact", "default")
        s.node.exec("ip", family, "route", "flush", "exact", "default")


def serve(s: BgpScenario, family: int = 4) -> str:
    source = "default-gateway" if family == 4 else "default-gateway-ipv6"
    bgp.create(s.lab, "BGPPeer", "rack", {"metallb.io/peer-address-from": source}, myASN=NODE_ASN, dynamicASN="external",
               nodeSelectors=bgp.on_nodes(s.node.name))
    bgp.advertisement(s.lab)
    return bgp.dual_stack_service(s.lab, "web", s.lab.web)[family == 6]


@pytest.mark.parametrize("has_backup", [False, True], ids=["only-route", "backup-route"])
def test_a_route_that_is_gone_for_a_second_ends_no_session(s: BgpScenario, has_backup: bool) -> None:
    router, backup = s.routers
    router.configure()
    route = f"default via {router.ip}"
    run_ip(s, f"route add {route}", *[f"route add default via {backup.ip} metric 600"] * has_backup)
    router.wait_paths(serve(s), [s.node.name])
    for _ in range(5):
        run_ip(s, f"route del {route}")
        time.sleep(1)
        run_ip(s, f"route add {route}")
        time.sleep(0.6)
    assert router.resets() == 0 and router.established() == {s.node.name}


def test_the_gateway_is_found_among_many_ipv6_routes(s: BgpScenario) -> None:
    router = s.routers[0]
    router.configure(over=6)
    s.undo.callback(s.node.exec, "ip", "-6", "route", "flush", "root", "2001:db8::/32")
    run_ip(s, *(f"route add 2001:db8:{n:x}::/48 via {router.ip6}" for n in range(ROUTES)), f"route add ::/0 via {router.ip6}")
    router.wait_paths(serve(s, 6), [s.node.name], 20)


def test_a_dead_route_is_skipped(s: BgpScenario) -> None:
    router = s.routers[0]
    router.configure()
    s.undo.callback(run_ip, s, "link del uplink")
    run_ip(s, "link add uplink type veth peer name unplugged", "link set uplink up", "address add 192.0.2.2/24 dev uplink")
    s.node.exec("sh", "-c", "echo 1 >/proc/sys/net/ipv4/conf/uplink/ignore_routes_with_linkdown")
    run_ip(s, "route add default via 192.0.2.1", f"route add default via {router.ip} metric 100")
    assert "dead" in s.node.exec("ip", "route", "show", "default")
    router.wait_paths(serve(s), [s.node.name], 20)


def test_a_link_local_gateway_needs_no_router_advertisement(s: BgpScenario) -> None:
    router, address = s.routers[1], wiring.link_local(s.node.mac)
    router.exec("ip", "address", "add", "fe80::1/64", "dev", "eth0", "nodad")
    s.undo.callback(router.exec, "ip", "address", "del", "fe80::1/64", "dev", "eth0")
    router.configure([Neighbor(s.node.name, address)], text=f"""
        router id {router.ip}; protocol device {{}}
        protocol bgp {s.node.name} {{
            local as {router.asn}; neighbor {address} as {NODE_ASN}; interface "eth0"; passive; ipv6 {{ import all; export none; }};
        }}""")
    run_ip(s, "route add ::/0 via fe80::1 dev eth0")
    router.wait_paths(serve(s, 6), [s.node.name], 20)


def test_a_next_hop_without_a_session_causes_a_warning(s: BgpScenario) -> None:
    lab, (first, second) = s.lab, s.routers
    for router in s.routers:
        router.configure()
    run_ip(s, f"route add default nexthop via {first.ip} nexthop via {second.ip}")
    ip = serve(s)
    first.wait_paths(ip, [s.node.name])
    events = f"/api/v1/namespaces/{lab.namespace}/events"
    lab.wait_for("the BGPPeer has a Warning", lambda: any(
        second.ip in event["message"] for event in lab.api.items(events, fields="type=Warning,reason=BGPGatewayUnused")), 10)
    wait_reported(lab, s.node, "rack", warn=second.ip)
    bgp.peer(lab, second, nodeSelectors=bgp.on_nodes(s.node.name))
    second.wait_paths(ip, [s.node.name])
    lab.wait_for("the warning is gone", lambda: "warn" not in reported_session(lab, s.node, "rack"))
