# SPDX-License-Identifier: Apache-2.0
"""Replaces MetalLB's BGP daemon one node at a time and goes back, in the order of the manual. The routers must always have a route,
and old and new nodes must share the traffic.

MetalLB itself does not run. Real FRR takes its place on each node, and sends the attributes of the mode. The sessions are iBGP, where the
modes differ in LOCAL_PREF."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from test.lab import bgp
from test.lab.lab import Lab, Node
from test.lab.process import NotYet
from test.lab.routers import NODE_ASN, Router, new_router

LAB = {"nodes": 2}
ROUTERS = ("frr10", "bird")
REVIVE = False
LOCAL_PREF = {"native": 0, "frr": 100, "frr-k8s": 100}
OLD_MARK = "64500:1"  # a community that tells the paths of the old daemon apart


@dataclass
class Migration:
    lab: Lab
    routers: list[Router]
    old: dict[str, Router]  # the old daemon of each node
    ip: str
    mode: str

    def start_old(self, node: Node, graceful_restart: bool) -> None:
        lines = ["route-map mode permit 1", f"set community {OLD_MARK}", *["set local-preference 0"] * (self.mode == "native"), "exit",
                 f"router bgp {NODE_ASN}", f"bgp router-id {node.ip}", "no bgp network import-check",
                 *["bgp graceful-restart", "bgp graceful-restart preserve-fw-state"] * graceful_restart,
                 *(f"neighbor {r.ip} {setting}" for r in self.routers for setting in ("remote-as internal", "timers connect 3")),
                 "address-family ipv4 unicast", f"network {self.ip}/32 route-map mode", ""]
        self.old[node.name].configure([], text="\n".join(lines), on=node, port=0)

    def start_new(self, node: Node) -> None:
        speaker = self.lab.speakers[node.name]
        speaker.start(env={"METALLB_BGP_TYPE": self.mode})
        self.lab.wait_for(f"{speaker.name} is ready", lambda: self.lab.program_ready(speaker), 90)

    def wait_path(self, node: Node, *, old: bool) -> None:
        def arrived(router: Router) -> bool | NotYet:
            path = router.paths(self.ip).get(node.name)
            return path is not None and (OLD_MARK in path.communities) == old or NotYet(router.sessions())
        for router in self.routers:
            router.wait(f"the {'old' if old else 'new'} path of {node.name} arrives", lambda r=router: arrived(r))

    def assert_traffic_is_shared(self) -> None:
        for router in self.routers:
            assert {path.local_pref for path in router.wait_paths(self.ip).values()} == {LOCAL_PREF[self.mode]}
            router.wait_next_hops(self.ip)
            router.wait_reachable(self.ip)
            assert set(router.connections(self.ip, 40)) == {"web1", "web2"}

    @contextlib.contextmanager
    def route_throughout(self) -> Iterator[None]:
        self.assert_traffic_is_shared()
        with contextlib.ExitStack() as stack:
            watches = {router: stack.enter_context(router.watch_routes()) for router in self.routers}
            yield
        for router, watch in watches.items():
            assert all(change.next_hops for change in watch.of(self.ip)), (router, watch.changes)


@pytest.fixture(scope="module")
def old_daemons(shared_lab: Lab) -> dict[str, Router]:
    return {node.name: new_router(shared_lab, "frr10", f"old-{node.name}") for node in shared_lab.nodes}


@pytest.fixture
def migration(lab: Lab, routers: list[Router], old_daemons: dict[str, Router], bgp_pool: list[str], mode: str) -> Migration:
    """A Service and its BGP configuration, with neither speakers nor old daemons."""
    lab.after_test += [daemon.kill for daemon in old_daemons.values()]
    for speaker in lab.speakers.values():
        speaker.stop()
    for router in routers:
        router.configure(router_asn=NODE_ASN, families=(4,))
        bgp.peer(lab, router)
    bgp.advertisement(lab)
    lab.service("web", lab.web, externalTrafficPolicy="Local")
    return Migration(lab, routers, old_daemons, lab.wait_address("web"), mode)


@pytest.mark.parametrize("mode,graceful_restart", [("native", False), ("frr", False), ("frr-k8s", False), ("frr-k8s", True)])
def test_one_node_at_a_time_and_back(lab: Lab, migration: Migration, graceful_restart: bool) -> None:
    """The old daemon must end before the speaker starts. BIRD lets each new connection from an address displace the last, so two daemons
    on every node would lose the route."""
    for node in lab.nodes:
        migration.start_old(node, graceful_restart)
    with migration.route_throughout():
        for node in lab.nodes:
            migration.old[node.name].kill()
            migration.start_new(node)
            assert all(node.name in router.established() for router in migration.routers), "the rollout continues at readiness"
            migration.wait_path(node, old=False)
            migration.assert_traffic_is_shared()
        for node in lab.nodes:
            lab.speakers[node.name].begin_replacement()
            migration.start_old(node, graceful_restart)
            migration.wait_path(node, old=True)
            migration.assert_traffic_is_shared()
