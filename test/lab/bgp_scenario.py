# SPDX-License-Identifier: Apache-2.0
"""Restarts and failures of nodes that announce one Service to several routers, as the routers and their clients see them. The tests and the
benchmarks share this code."""

import contextlib
import json
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from test.lab import bgp
from test.lab.api import METALLB, STRATEGIC
from test.lab.lab import Lab, Node
from test.lab.process import NotYet
from test.lab.routers import Router
from test.lab.routers.model import family_of

CONNECTIONS = 20  # through each router
PROFILE = "profile"
GAP_S = 2  # between two speakers of a node; longer than BFD's default detection time
SETTLE_S = 1.5  # A route that a change has put at risk is gone by then.
AT_ONCE_S = 2
FAST = {"holdTime": "9s"}  # fields of a BGPPeer, as in the manual
HOLD_TIMER_GOAL_S, BFD_GOAL_S = 10, 1.2  # the first is for FAST


@dataclass(frozen=True)
class Disruption:
    route_changes: int = 0
    broken_connections: int = 0


def reported_session(lab: Lab, node: Node, peer: str) -> dict[str, Any]:
    """Returns a peer's entry in the node report, or {}."""
    state = lab.api.find(f"{METALLB}/namespaces/{lab.namespace}/configurationstates/speaker-{node.name}") or {"metadata": {}}
    report = json.loads(state["metadata"].get("annotations", {}).get("metallb.io/node-report", "{}"))
    return next((session for session in report.get("bgp", {}).get("sessions", []) if session["n"] == peer), {})


def wait_reported(lab: Lab, node: Node, peer: str, **parts: str) -> None:
    """Waits until these members of the peer's entry contain these texts."""
    def matches() -> bool | NotYet:
        session = reported_session(lab, node, peer)
        return all(part in session.get(key, "") for key, part in parts.items()) or NotYet(session)
    lab.wait_for(f"{node.name} reports {parts} for {peer}", matches, 60, 0.25)


class BgpScenario:
    """Needs a pool. The faults hit `node`, which runs no Pod of the Service, and leaving the `with` block ends them."""

    def __init__(self, lab: Lab, routers: list[Router]) -> None:
        self.lab, self.routers = lab, routers
        self.node = lab.nodes[0]
        self.speaker = lab.speakers[self.node.name]
        self.others = [node.name for node in lab.nodes[1:]]
        self.undo = contextlib.ExitStack()
        self.ips: list[str] = []
        self._fault_at = 0.0

    def __enter__(self) -> BgpScenario:
        return self

    def __exit__(self, *_: object) -> None:
        self.undo.close()

    # ---- setting up ----

    def use_only(self, *names: str) -> None:
        self.routers = [router for router in self.routers if router.name in names]
        assert len(self.routers) == len(names)

    def create(self, bfd: dict[str, Any] | None = None, peer: dict[str, Any] | None = None,
               bfd_options: dict[type[Router], str] | None = None, **settings: Any) -> None:
        """`bfd` is the spec of a BFDProfile, and `peer` has fields of each BGPPeer. `settings` go to Router.configure()."""
        if bfd is not None:
            bgp.create(self.lab, "BFDProfile", PROFILE, **bfd)
        bgp.advertisement(self.lab)
        self.lab.service("web", self.lab.web[1:], ipFamilyPolicy="PreferDualStack")
        self.lab.wait_address("web")
        self.ips = sorted(self.lab.addresses("web"), key=family_of)
        over_ipv6, unnumbered = settings.get("over") == 6, settings.get("unnumbered")
        if not unnumbered:
            self.ips = [self.ips[over_ipv6]]
        for router in self.routers:
            router.configure(**{"bfd": bfd is not None, "bfd_options": (bfd_options or {}).get(type(router), ""), **settings})
            address = router.ip6 if over_ipv6 else router.ip
            where = {"interface": router.name} if unnumbered else {"peerAddress": address}
            bgp.peer(self.lab, router, **{"bfdProfile": None if bfd is None else PROFILE, **where, **(peer or {})})

    def serve(self, **arguments: Any) -> None:
        self.create(**arguments)
        self.wait_healthy()

    def wait_healthy(self) -> None:
        """Checks twice, because FRR may restart BFD and BGP once when both have first come up."""
        self._wait_for_routes()
        time.sleep(SETTLE_S)
        self._wait_for_routes()

    def _wait_for_routes(self) -> None:
        for router in self.routers:
            if router.neighbors[0].bfd:
                router.wait_bfd()
            router.wait_established()
            for ip in self.ips:
                router.wait_paths(ip)
                if not router.neighbors[0].multihop:
                    router.wait_next_hops(ip)

    # ---- measuring ----

    def disruption(self, action: Callable[[], Any]) -> dict[str, Disruption]:
        """Runs `action` under open connections. Returns an entry for each router that saw a disruption."""
        for router in self.routers:
            router.wait_reachable(self.ips[0])
        watches = [self.undo.enter_context(router.watch_routes()) for router in self.routers]
        clients = [router.open_connections(self.ips[0], CONNECTIONS) for router in self.routers]
        try:
            action()
            self.wait_healthy()
        finally:
            broken = [client.stop(5) + client.resets for client in clients]
        seen = {router.name: Disruption(len(watch.stop()), n) for router, watch, n in zip(self.routers, watches, broken)}
        return {name: disruption for name, disruption in seen.items() if disruption != Disruption()}

    def withdrawal_times(self, fault: Callable[[], Any], timeout: float = 60) -> dict[str, float]:
        """Returns the seconds from the fault until each router's kernel has stopped using the node."""
        watches = {router: self.undo.enter_context(router.watch_routes()) for router in self.routers}
        self._fault_at = time.perf_counter()
        fault()
        times = {}
        for router, watch in watches.items():
            without = router.wait(f"the route through {self.node.name} is gone",
                                  lambda w=watch: [change for change in w.of(self.ips[0]) if self.node.name not in change.next_hops],
                                  timeout)
            times[router.name] = without[0].at - self._fault_at
        return times

    # ---- restarts ----

    def wait_ready(self) -> None:
        for speaker in self.lab.speakers.values():
            self.lab.wait_for(f"{speaker.name} is ready", lambda s=speaker: self.lab.program_ready(s), 60)

    def rolling_update(self) -> None:
        for speaker in self.lab.speakers.values():
            speaker.replace_pod(GAP_S)
            self.wait_ready()

    def restart_after(self, stop: Callable[[], Any], gap: float = GAP_S) -> None:
        stop()
        time.sleep(gap)
        self.speaker.start()
        self.wait_ready()

    def crash_and_restart(self) -> None:
        self.restart_after(self.speaker.crash)

    # ---- faults ----

    def power_off(self) -> None:
        self.node.power_off()
        self.undo.callback(self.wait_ready)
        self.undo.callback(self.node.power_on)

    def shut_down(self) -> None:
        """SIGTERM, while the Node and the Pod show nothing."""
        self.speaker.stop()
        self.power_off()

    def _delete_pod_and_shut_down(self) -> None:
        time.sleep(0.5)  # The speaker sees the change of its Node first.
        self._fault_at = time.perf_counter()
        self.speaker.begin_replacement()
        self.power_off()

    def shut_down_after_drain(self) -> None:
        self.lab.api.patch(self.node.path(), {"spec": {"unschedulable": True}})
        self.undo.callback(self.lab.api.patch, self.node.path(), {"spec": {"unschedulable": None}})
        self._delete_pod_and_shut_down()

    def shut_down_gracefully(self) -> None:
        """The kubelet's graceful node shutdown."""
        def set_ready(**condition: str) -> None:
            self.lab.api.patch(f"{self.node.path()}/status", {"status": {"conditions": [{"type": "Ready", **condition}]}}, STRATEGIC)
        set_ready(status="False", reason="KubeletNotReady", message="node is shutting down")
        self.undo.callback(set_ready, status="True", reason="KubeletReady", message="")
        self._delete_pod_and_shut_down()

    def taint(self, key: str, effect: str) -> None:
        taints = self.lab.api.get(self.node.path())["spec"].get("taints", [])
        self.lab.api.patch(self.node.path(), {"spec": {"taints": [*taints, {"key": key, "effect": effect}]}})
        self.undo.callback(self.lab.api.patch, self.node.path(), {"spec": {"taints": taints}})

    def shut_down_by_autoscaler(self) -> None:
        self.taint("ToBeDeletedByClusterAutoscaler", "NoSchedule")
        self._delete_pod_and_shut_down()

    def shut_down_after_taint(self) -> None:
        """The DaemonSet controller deletes the Pod, which sets no condition."""
        self.taint("example.com/retired", "NoExecute")
        self._delete_pod_and_shut_down()

    def shut_down_after_eviction(self) -> None:
        self.lab.api.patch(f"{self.speaker.pod_path}/status", {"status": {"conditions": [{"type": "DisruptionTarget", "status": "True"}]}},
                           STRATEGIC)
        self._delete_pod_and_shut_down()

    def shut_down_without_daemon_set(self) -> None:
        daemon_sets = f"/apis/apps/v1/namespaces/{self.lab.namespace}/daemonsets"
        saved = self.lab.api.get(f"{daemon_sets}/speaker")
        self.lab.api.delete(f"{daemon_sets}/speaker")
        self.undo.callback(self.lab.api.create, daemon_sets, {"metadata": {"name": "speaker"}, "spec": saved["spec"]})
        self._delete_pod_and_shut_down()

    def lose_packets(self, seconds: float) -> None:
        """Disconnects the routers from the LAN. Their links keep their carrier."""
        for router in self.routers:
            self.lab.switch("ip", "link", "set", router.name, "nomaster")
        try:
            time.sleep(seconds)
        finally:
            for router in self.routers:
                self.lab.switch("ip", "link", "set", router.name, "master", "br0")

    def patch_peers(self, **spec: Any) -> None:
        for router in self.routers:
            bgp.patch(self.lab, "BGPPeer", router.name, **spec)

    def deselect_in_peers(self) -> None:
        self.patch_peers(nodeSelectors=bgp.on_nodes(*self.others))
        self.undo.callback(self.patch_peers, nodeSelectors=None)

    def deselect_in_advertisement(self) -> None:
        bgp.patch(self.lab, "BGPAdvertisement", "all", nodeSelectors=bgp.on_nodes(*self.others))
        self.undo.callback(bgp.patch, self.lab, "BGPAdvertisement", "all", nodeSelectors=None)

    def delete_peers(self) -> None:
        self.lab.api.delete(bgp.path(self.lab, "BGPPeer"))

    def recover(self) -> None:
        """Ends the faults, and waits for all routes. After a failure that was not planned, BIRD refuses the node for a minute."""
        self.undo.close()
        self.wait_healthy()
