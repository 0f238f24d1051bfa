# SPDX-License-Identifier: Apache-2.0
"""The fields of a BGPPeer, with FRR and BIRD in an old and a new version. All four routers peer with the same speakers at once."""

import contextlib
import time
from collections.abc import Iterator
from typing import Any

import pytest

from test.lab import bgp
from test.lab.api import METALLB
from test.lab.bgp_scenario import wait_reported
from test.lab.capture import Capture
from test.lab.lab import Lab
from test.lab.routers import NODE_ASN, ROUTER_ASN, Frr, Neighbor, Router
from test.lab.routers.model import as_prefix

LAB = {"webhooks": True, "api_args": ["--enable-aggregator-routing=true"]}  # v1beta1 needs the conversion webhook
LARGE_ASN = 4_200_000_000
AT_ONCE_S = 12  # shorter than the restart time, after which a router would remove the routes anyway
QUIET_S = 3  # how long a test watches for something that must not happen
KEEPALIVE = b"\xff" * 16 + b"\x00\x13\x04"


@pytest.fixture(scope="module", autouse=True)
def webhook(shared_lab: Lab) -> None:
    shared_lab.connect_webhooks()


@pytest.fixture
def ips(lab: Lab, bgp_pool: list[str]) -> list[str]:
    """The IPv4 and the IPv6 address of an advertised Service. Its policy is Local, so the Pod that replies identifies the node."""
    bgp.advertisement(lab)
    return bgp.dual_stack_service(lab, "web", lab.web, externalTrafficPolicy="Local")


@pytest.fixture
def ip(ips: list[str]) -> str:
    return ips[0]


def connect(lab: Lab, routers: list[Router], settings: dict[str, Any] | None = None, **spec: Any) -> None:
    """Starts each router with `settings`, and creates its BGPPeer with `spec`."""
    settings = settings or {}
    for router in routers:
        router.configure(**settings)
        bgp.peer(lab, router, peerAddress=router.ip6 if settings.get("over") == 6 else router.ip, **spec)


def patch_peers(lab: Lab, routers: list[Router], **spec: Any) -> None:
    for router in routers:
        bgp.patch(lab, "BGPPeer", router.name, **spec)


def wait_routes(routers: list[Router], ip: str, nodes: list[str] | None = None, **kw: Any) -> None:
    for router in routers:
        router.wait_next_hops(ip, nodes, **kw)


def path_values(router: Router, ip: str, attribute: str) -> set[Any]:
    return {getattr(path, attribute) for path in router.wait_paths(ip).values()}


def assert_never_established(routers: list[Router]) -> None:
    time.sleep(QUIET_S)
    for router in routers:
        assert (router.established(), router.resets()) == (set(), 0), router


@contextlib.contextmanager
def undisturbed(routers: list[Router], ip: str) -> Iterator[None]:
    """Asserts that no session of these routers ends during the block, and that the route to `ip` does not change."""
    wait_routes(routers, ip)
    with contextlib.ExitStack() as stack:
        before = [(router, router.resets(), stack.enter_context(router.watch_routes())) for router in routers]
        yield
    for router, resets, watch in before:
        assert (router.resets(), watch.of(ip)) == (resets, []), router


@contextlib.contextmanager
def frr_mode(lab: Lab, node: str) -> Iterator[None]:
    """Runs one speaker in the chart's default mode. The others keep the manifest's native mode."""
    speaker = lab.speakers[node]
    speaker.restart(env={"METALLB_BGP_TYPE": "frr-k8s"})
    try:
        lab.wait_for(f"{speaker.name} is ready", lambda: lab.program_ready(speaker), 60)
        yield
    finally:
        speaker.stop()  # the cleanup starts it again


# ---- families ----

@pytest.mark.parametrize("over", [4, 6])
def test_one_session_carries_both_families_and_all_nodes_get_connections(lab: Lab, routers: list[Router], ips: list[str],
                                                                         over: int) -> None:
    connect(lab, routers, {"over": over}, dualStackAddressFamily=True)
    for router in routers:
        assert path_values(router, ips[0], "next_hop") == {node.ip for node in lab.nodes}, router
        assert path_values(router, ips[1], "next_hop") == {node.ip6 for node in lab.nodes}, router
        assert {name: s.router_id for name, s in router.sessions().items()} == {node.name: node.ip for node in lab.nodes}, router
        for ip in ips:
            assert path_values(router, ip, "origin") == {"IGP"}, router
            router.wait_next_hops(ip)
            router.wait_reachable(ip)
            assert set(router.connections(ip, 60)) == {"web1", "web2", "web3"}, router


@pytest.mark.parametrize(("over", "spec"), [(4, {}), (6, {}), (4, {"disableMP": True})], ids=["ipv4", "ipv6", "disableMP"])
def test_by_default_a_session_carries_the_family_of_its_address(lab: Lab, routers: list[Router], ips: list[str], over: int,
                                                                spec: dict[str, Any]) -> None:
    ip = ips[0] if over == 4 else ips[1]
    connect(lab, routers, {"over": over}, **spec)
    wait_routes(routers, ip)
    for router in routers:
        assert router.prefixes() == {as_prefix(ip)}, router


def test_a_router_with_one_family_gets_that_family(lab: Lab, routers: list[Router], ips: list[str]) -> None:
    connect(lab, routers, {"families": (6,)}, dualStackAddressFamily=True)
    wait_routes(routers, ips[1])
    for router in routers:
        assert (router.prefixes(), router.resets()) == ({as_prefix(ips[1])}, 0), router


# ---- AS numbers ----

@pytest.mark.parametrize(("settings", "spec", "as_path"), [
    pytest.param({"router_asn": NODE_ASN}, {}, (), id="ibgp"),
    pytest.param({"router_asn": LARGE_ASN + 1, "asn": LARGE_ASN}, {"myASN": LARGE_ASN}, (LARGE_ASN,), id="four-octet-ebgp"),
    pytest.param({"router_asn": LARGE_ASN, "asn": LARGE_ASN}, {"myASN": LARGE_ASN}, (), id="four-octet-ibgp"),
    pytest.param({}, {"dynamicASN": "external"}, (NODE_ASN,), id="external"),
    pytest.param({"router_asn": NODE_ASN}, {"dynamicASN": "internal"}, (), id="internal"),
    pytest.param({"asn": 65010}, {"localASN": 65010}, (65010,), id="localASN"),
])
def test_as_path(lab: Lab, routers: list[Router], ip: str, settings: dict[str, Any], spec: dict[str, Any],
                 as_path: tuple[int, ...]) -> None:
    connect(lab, routers, settings, **spec)
    wait_routes(routers, ip)
    for router in routers:
        assert path_values(router, ip, "as_path") == {as_path}, router


def test_a_router_with_two_octet_as_numbers_gets_as4_path(lab: Lab, routers: list[Router], ip: str) -> None:
    birds = [router for router in routers if not isinstance(router, Frr)]  # FRR cannot turn off this capability alone
    connect(lab, birds, {"asn": 0, "options": "neighbor external; enable as4 off;"}, myASN=LARGE_ASN)
    for router in birds:
        assert path_values(router, ip, "as_path") == {(LARGE_ASN,)}, router


@pytest.mark.parametrize(("router_asn", "spec"), [
    (ROUTER_ASN, {"peerASN": 65099}), (ROUTER_ASN, {"dynamicASN": "internal"}), (NODE_ASN, {"dynamicASN": "external"}),
], ids=["peerASN", "internal", "external"])
def test_a_router_with_the_wrong_as_is_told_so(lab: Lab, routers: list[Router], router_asn: int, spec: dict[str, Any]) -> None:
    connect(lab, routers, {"router_asn": router_asn}, **spec)
    for router in routers:
        router.wait("it has received the NOTIFICATION", lambda: "bad peer as" in router.log().lower())
        assert (router.established(), router.resets()) == (set(), 0), router


def test_the_mode_sets_the_default_attributes(lab: Lab, routers: list[Router], ip: str) -> None:
    with frr_mode(lab, "node1"):
        connect(lab, routers, {"router_asn": NODE_ASN})
        for router in routers:
            paths = router.wait_paths(ip)
            assert [(paths[name].local_pref, paths[name].med) for name in ("node1", "node2")] == [(100, 0), (0, None)], router


# ---- the connection ----

def test_port_source_address_and_router_id(lab: Lab, routers: list[Router], ip: str) -> None:
    source, node = "10.4.1.11", lab.nodes[0]
    connect(lab, routers, {"neighbors": [Neighbor(node.name, source)], "port": 1179}, sourceAddress=source, routerID="192.0.2.7",
            nodeSelectors=bgp.on_nodes(node.name))
    assert_never_established(routers)
    node.exec("ip", "addr", "add", f"{source}/20", "dev", "eth0")
    lab.after_test.append(lambda: node.exec("ip", "addr", "del", f"{source}/20", "dev", "eth0"))
    for router in routers:
        assert path_values(router, ip, "next_hop") == {source}, router
        assert router.sessions()[node.name].router_id == "192.0.2.7", router
    assert node.exec("ss", "-Hltn", "sport = 179 or sport = 1179") == ""


@pytest.mark.parametrize("over", [4, 6])
def test_only_the_frr_modes_need_ebgp_multihop(lab: Lab, routers: list[Router], ip: str, over: int) -> None:
    with frr_mode(lab, "node1"):
        connect(lab, routers, {"multihop": True, "over": over}, dualStackAddressFamily=True)
        time.sleep(QUIET_S)
        for router in routers:
            router.wait_paths(ip, ["node2", "node3"])
        patch_peers(lab, routers, ebgpMultiHop=True)
        for router in routers:
            router.wait_paths(ip)


@pytest.mark.parametrize("over", [4, 6])
def test_only_the_right_password_connects(lab: Lab, routers: list[Router], ip: str, over: int) -> None:
    password = "k3y-" * 19
    connect(lab, routers, {"password": password, "over": over}, password="k3y-wrong", dualStackAddressFamily=True)
    assert_never_established(routers)
    patch_peers(lab, routers, password=password)
    wait_routes(routers, ip)
    assert not any("k3y-" in program.log() for program in lab.programs())


def test_the_password_follows_its_secret(lab: Lab, routers: list[Router], ip: str) -> None:
    connect(lab, routers, passwordSecret={"name": "key"})
    assert_never_established(routers)  # a missing Secret must not mean a session without a password
    for password in ("k3y-first", "k3y-second"):
        for router in routers:
            router.configure(password=password)
        bgp.secret(lab, "key", password)
        wait_routes(routers, ip)
    with undisturbed(routers, ip):
        secret = f"/api/v1/namespaces/{lab.namespace}/secrets/key"
        lab.api.patch(secret, {"metadata": {"labels": {"changed": "yes"}}})
        lab.api.delete(secret)
        time.sleep(QUIET_S)
    assert not any("k3y-" in program.log() for program in lab.programs())


def test_only_the_frr_modes_drop_the_newline_of_a_password(lab: Lab, routers: list[Router], ip: str) -> None:
    bgp.secret(lab, "key", "k3y\n")
    with frr_mode(lab, "node1"):
        connect(lab, routers, {"password": "k3y"}, passwordSecret={"name": "key"})
        wait_routes(routers, ip, ["node1"])
        wait_reported(lab, lab.nodes[1], routers[0].name, err="white space")


def test_a_v1beta1_peer(lab: Lab, routers: list[Router], ip: str) -> None:
    selector = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["node2"]}]}
    for router in routers:
        router.configure(port=1179, password="old")
        lab.api.create(f"{METALLB}/namespaces/{lab.namespace}/bgppeers", {
            "apiVersion": "metallb.io/v1beta1", "kind": "BGPPeer", "metadata": {"name": router.name},
            "spec": {"myASN": NODE_ASN, "peerASN": ROUTER_ASN, "peerAddress": router.ip, "peerPort": 1179, "password": "old",
                     "holdTime": "30s", "routerID": "192.0.2.8", "sourceAddress": lab.nodes[1].ip, "nodeSelectors": [selector]}})
    wait_routes(routers, ip, ["node2"])
    for router in routers:
        session = router.sessions()["node2"]
        assert (session.hold_time, session.router_id) == (30, "192.0.2.8"), router


# ---- timers ----

@pytest.mark.parametrize(("spec", "hold_time"), [
    ({}, 60), ({"holdTime": "30.5s"}, 30), ({"keepaliveTime": "7s"}, 21), ({"holdTime": "2m"}, 60), ({"holdTime": "0s"}, 0),
], ids=["default", "holdTime", "keepaliveTime", "shorter-on-the-router", "off"])
def test_negotiated_hold_time(lab: Lab, routers: list[Router], spec: dict[str, Any], hold_time: int) -> None:
    connect(lab, routers, {"hold_time": 60}, **spec)
    for router in routers:
        assert {session.hold_time for session in router.wait_established().values()} == {hold_time}, router


def test_the_mode_sets_the_default_hold_time(lab: Lab, routers: list[Router]) -> None:
    with frr_mode(lab, "node1"):
        connect(lab, routers)
        for router in routers:
            assert [session.hold_time for _, session in sorted(router.wait_established().items())] == [180, 90, 90], router


def test_a_refused_hold_time_is_not_raised(lab: Lab, routers: list[Router]) -> None:
    frrs = [router for router in routers if isinstance(router, Frr)]  # BIRD 2.0 has no minimum
    connect(lab, frrs, {"extra": "bgp minimum-holdtime 30"}, holdTime="9s")
    assert_never_established(frrs)
    patch_peers(lab, frrs, holdTime=None)
    for router in frrs:
        assert {session.hold_time for session in router.wait_established().values()} == {90}, router


def mean_interval(lab: Lab, router: Router, bpf_filter: str, suffix: bytes = b"") -> float:
    """Returns the mean time between the next four matching packets from node1 to the router's BGP port."""
    capture = Capture(lab, router.host, bpf_filter=f"src {lab.nodes[0].ip} and dst port 179 and {bpf_filter}")
    lab.after_test.append(capture.stop)

    def times() -> list[float]:
        return [at for at, frame in capture.timed_frames() if frame.endswith(suffix)]
    router.wait("four packets have arrived", lambda: len(times()) >= 4)
    return (times()[3] - times()[0]) / 3


def test_keepalive_time(lab: Lab, routers: list[Router], ip: str) -> None:
    connect(lab, routers, holdTime="30s", keepaliveTime="1s")
    with undisturbed(routers, ip):
        assert 0.6 < mean_interval(lab, routers[0], "tcp", KEEPALIVE) < 1.3


def test_connect_time(lab: Lab, router: Router) -> None:
    bgp.peer(lab, router, peerAddress=router.host.ip, peerPort=179, connectTime="1s")
    assert 0.6 < mean_interval(lab, router, "tcp[tcpflags] = tcp-syn") < 1.3


def test_in_an_frr_mode_the_speaker_leaves_a_router_that_is_silent_for_the_hold_time(lab: Lab, routers: list[Router], ip: str) -> None:
    def connections() -> set[str]:
        return {line.split()[2] for line in lab.nodes[0].exec("ss", "-Htn", "state", "established", "dport = 179").splitlines()}

    with frr_mode(lab, "node1"):
        connect(lab, routers, holdTime="4s")
        with undisturbed(routers, ip):
            time.sleep(5)
        before = connections()
        assert len(before) == len(routers)
        for router in routers:
            router.pause()
        lab.wait_for("the speaker has closed its connections", lambda: not before & connections(), 10, 0.5)


# ---- changes ----

def test_node_selectors_follow_the_labels(lab: Lab, routers: list[Router], ip: str) -> None:
    connect(lab, routers, nodeSelectors=[*bgp.on_nodes("node1"), {"matchLabels": {"rack": "a"}}])
    wait_routes(routers, ip, ["node1"])
    for rack, nodes in (("a", ["node1", "node2"]), (None, ["node1"])):
        lab.api.patch(lab.nodes[1].path(), {"metadata": {"labels": {"rack": rack}}})
        wait_routes(routers, ip, nodes, timeout=AT_ONCE_S)
    for router in routers:
        assert router.wait_established(["node1"])["node1"].resets == 0, router


@pytest.mark.parametrize("changing", [("frr", "bird3"), ("frr10", "bird")], ids="-".join)
def test_a_change_to_one_peer_leaves_the_others_alone(lab: Lab, routers: list[Router], ip: str, changing: tuple[str, ...]) -> None:
    changed, others = [r for r in routers if r.name in changing], [r for r in routers if r.name not in changing]
    connect(lab, others)
    with undisturbed(others, ip):
        others[0].wait_reachable(ip)
        connections = others[0].open_connections(ip)
        connect(lab, changed)
        wait_routes(changed, ip)
        patch_peers(lab, changed, holdTime="33s")
        for router in changed:
            router.wait("the new hold time applies", lambda: {s.hold_time for s in router.sessions().values()} == {33}, AT_ONCE_S)
            router.wait_established()
            router.wait_next_hops(ip)
            bgp.delete(lab, "BGPPeer", router.name)
            router.wait_next_hops(ip, [], AT_ONCE_S)
            router.wait("it knows the reason", lambda: "peer de-configured" in router.log().lower())
    assert connections.stop(timeout=5) + connections.resets == 0


def test_changes_of_routes_and_metadata_reset_nothing(lab: Lab, routers: list[Router], ip: str) -> None:
    connect(lab, routers)
    with undisturbed(routers, ip):
        for router in routers:
            lab.api.patch(bgp.path(lab, "BGPPeer", router.name), {"metadata": {"labels": {"changed": "yes"}}})
        lab.service("other", lab.web)
        other = lab.wait_address("other")
        wait_routes(routers, other)
        lab.delete_service("other")
        wait_routes(routers, other, [])


def test_route_refresh_sends_both_families_again(lab: Lab, routers: list[Router], ips: list[str]) -> None:
    connect(lab, routers, dualStackAddressFamily=True)
    wait_routes(routers, ips[1])
    with undisturbed(routers, ips[0]):
        for router in routers:
            before = router.updates_received()
            router.request_refresh()
            router.wait("two UPDATEs came from each", lambda: all(n >= before[name] + 2 for name, n in router.updates_received().items()))


@pytest.mark.parametrize("end", [Router.stop, Router.kill], ids=["stop", "kill"])
def test_a_restarted_router_gets_the_current_routes(lab: Lab, routers: list[Router], ip: str, end: Any) -> None:
    connect(lab, routers)
    wait_routes(routers, ip)
    for router in routers:
        end(router)
    lab.service("new", lab.web)
    new = lab.wait_address("new")
    lab.delete_service("web")
    for router in routers:
        router.start()
    wait_routes(routers, new, timeout=15)
    for router in routers:
        assert router.prefixes() == {as_prefix(new)}, router
