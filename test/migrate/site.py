# SPDX-License-Identifier: Apache-2.0
"""A user's cluster with MetalLB, a router, three Services, and clients that open connections to them."""

import contextlib
import json
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from test.cluster.cluster import CORE, DEFAULT_TOLERATIONS
from test.lab import bgp
from test.lab.client import ArpSocket
from test.lab.client_traffic import TcpProber, longest_gap
from test.lab.lab import NAMESPACE
from test.lab.routers import Router
from test.migrate.command import Command
from test.migrate.stand_in import StandIn, is_metallb
from test.release.test_bare_deploy import TOOLS
from test.release.workstation import TRUSTED, Workstation

REGISTRY = f"REGISTRY={TRUSTED}/me"
ALL_NODES = {"node1", "node2", "node3"}
ROUTED = {"cluster": "10.32.0.8", "local": "10.32.0.9"}
ON_LINK = "10.4.11.1"
INTERVAL_S = 0.1
SILENCE_S = 2  # Linux gives up on a neighbor after three ARP requests, a second apart


class Site:
    def __init__(self, user: Workstation, router: Router) -> None:
        self.user, self.cluster, self.router = user, user.cluster, router
        self.old: Any = None
        self.namespace = NAMESPACE
        self.commands: list[Command] = []
        self.backup = user.checkout / "metallb-backup/lab"

    def install(self, old: StandIn, install: Callable[[StandIn], None]) -> None:
        self.old = old
        self.cluster.make_namespace(self.namespace)
        install(old)
        old.start()
        self.wait_rollout()

    def wait_rollout(self) -> None:
        for name in (f"deployment/{self.old.prefix}controller", f"daemonset/{self.old.prefix}speaker"):
            self.cluster.kubectl("rollout", "status", name, "-n", self.namespace, "--timeout=180s", timeout=190)

    def start(self, method: str, mode: str, *, peered: list[str] | None = None, password: str = "", bfd: bool = False, version: str = "",
              install: Callable[[StandIn], None] = StandIn.install, **peer: Any) -> None:
        """`password` is that of the router and of FRR. The other keywords are fields of the BGPPeer."""
        self.router.configure(password=password, bfd=bfd, families=(4,))
        if peered is not None:
            self.router.configure([n for n in self.router.neighbors if n.name in peered])
        self.install(StandIn(self.cluster, self.router, method, mode, list(ROUTED.values()), password, bfd, version), install)
        self._configure(bfd, peer)
        self.cluster.deploy("web", [8080], replicas=3, tolerations=DEFAULT_TOLERATIONS)
        for name, ip in {**ROUTED, "on-link": ON_LINK}.items():
            self.cluster.apply(self.cluster.service_object(name, selector={"app": "web"}, annotations={"metallb.io/loadBalancerIPs": ip},
                                                           externalTrafficPolicy="Local" if name == "local" else "Cluster"))
        self.wait_routes()
        self.cluster.wait_response(ON_LINK, 80, 60)

    def _configure(self, bfd: bool, peer: dict[str, Any]) -> None:
        for name, addresses, kind in (("routed", "10.32.0.8/29", "BGPAdvertisement"), ("on-link", "10.4.11.0/28", "L2Advertisement")):
            for made, spec in (("IPAddressPool", {"addresses": [addresses]}), (kind, {"ipAddressPools": [name]})):
                self.cluster.configure(text=json.dumps({"apiVersion": "metallb.io/v1beta1", "kind": made, "spec": spec,
                                                        "metadata": {"name": name, "namespace": NAMESPACE}}))
        if bfd:
            bgp.create(self.cluster, "BFDProfile", "default")
        bgp.peer(self.cluster, self.router, bfdProfile="default" if bfd else None, **peer)

    def wait_routes(self) -> None:
        for ip in ROUTED.values():
            self.router.wait_next_hops(ip, timeout=120)
            self.router.wait_reachable(ip)

    def stop(self) -> None:
        for command in self.commands:
            command.interrupt()
        if self.old:
            self.old.stop()
        self.router.kill()
        shutil.rmtree(self.backup, ignore_errors=True)
        for kind in ("clusterroles", "clusterrolebindings", "validatingwebhookconfigurations"):
            names = [name for name in self.cluster.kubectl("get", kind, "-o", "name").split() if "frr-k8s" in name]
            if names:
                self.cluster.kubectl("delete", *names)

    @contextlib.contextmanager
    def answering(self, ip: str, port: int = 80) -> Iterator[None]:
        """Asserts that no new connection fails, and that ARP requests are answered, because the client's cache hides a silent IP."""
        prober, replies, ended = TcpProber(self.cluster.sandbox, ip, port, interval=INTERVAL_S), [time.monotonic()], threading.Event()

        def ask() -> None:
            with ArpSocket(self.cluster.sandbox) as arp:
                while not ended.wait(INTERVAL_S):
                    replies.extend(time.monotonic() for _ in arp.replies(ip, INTERVAL_S, first_only=True))
        thread = threading.Thread(target=ask, daemon=True)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()
            replies.append(time.monotonic())
            prober.stop()
        assert prober.good and not prober.failed, prober.errors
        assert longest_gap(replies) < SILENCE_S

    @contextlib.contextmanager
    def serving(self) -> Iterator[None]:
        """Asserts that no new connection fails, that the router always has a route, and that no IP changes."""
        probers = {ip: TcpProber(self.cluster.sandbox, ip, 80, self.router.client.host, INTERVAL_S) for ip in ROUTED.values()}
        try:
            with self.router.watch_routes() as watch, self.answering(ON_LINK):
                yield
        finally:
            for prober in probers.values():
                prober.stop()
        assert all(change.next_hops for change in watch.changes), watch.changes
        assert all(p.good and not p.failed for p in probers.values()), {ip: (len(p.good), p.errors) for ip, p in probers.items()}
        assert [self.cluster.addresses(name) for name in (*ROUTED, "on-link")] == [[ip] for ip in (*ROUTED.values(), ON_LINK)]

    # ---- the user's commands ----

    def make(self, *args: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        r = self.user.make(*args, tools=TOOLS, check=False)
        print(f"$ make {' '.join(args)}\n{r.stdout}{r.stderr}")
        assert not check or (r.returncode, r.stderr) == (0, ""), r.stderr
        return r

    def begin(self, *args: str) -> Command:
        self.commands.append(Command(self.user, *args, "YES=1"))
        return self.commands[-1]

    def check(self) -> subprocess.CompletedProcess[str]:
        return self.user.run(str(self.cluster.build / "kubectl-metallb"), "check", check=False)

    # ---- the state ----

    def nodes_with_metallb(self) -> set[str]:
        return {p["spec"]["nodeName"] for p in self.cluster.program_pods("speaker") if is_metallb(p["spec"])}

    def daemonset(self) -> dict[str, Any]:
        return self.cluster.api.get(f"/apis/apps/v1/namespaces/{self.namespace}/daemonsets/{self.old.prefix}speaker")

    def pod_uids(self) -> set[str]:
        pods = self.cluster.api.items(f"{CORE}/{self.namespace}/pods")
        return {p["metadata"]["uid"] for p in pods if "deletionTimestamp" not in p["metadata"]}

    def names(self) -> set[str]:
        kinds = "daemonsets,deployments,configmaps,serviceaccounts,roles,rolebindings,clusterroles,clusterrolebindings,crds"
        return set(self.cluster.kubectl("get", kinds, "-n", NAMESPACE, "-o", "name").split())

    def assert_settled(self) -> None:
        """The strategy is the user's again, and it has nothing left to replace."""
        self.cluster.wait_for("the DaemonSet has a status",
                              lambda: (d := self.daemonset())["status"]["observedGeneration"] == d["metadata"]["generation"])
        daemonset = self.daemonset()
        assert daemonset["spec"]["updateStrategy"]["type"] == "RollingUpdate" and daemonset["status"]["updatedNumberScheduled"] == 3
        self.wait_routes()

    def assert_migrated(self) -> None:
        assert not self.nodes_with_metallb() and not any(is_metallb(p["spec"]) for p in self.cluster.program_pods("controller"))
        assert {name for name in self.names() if "frr" in name or "migration" in name} == {"configmap/metallb-migration-backup"}
        assert len(self.pod_uids()) == 4
        (speaker,) = self.daemonset()["spec"]["template"]["spec"]["containers"]
        assert {"name": "METALLB_BGP_TYPE", "value": self.old.mode} in speaker["env"]
        self.assert_settled()
