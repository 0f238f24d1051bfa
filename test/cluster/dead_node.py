# SPDX-License-Identifier: Apache-2.0
"""Sets up a release with --mark-dead-pods, and measures what clients see when a node loses power. For the tests and the benchmark."""

import json
import time
from dataclasses import dataclass
from typing import Any

from test.cluster.churn import is_ready
from test.cluster.cluster import CORE, DEFAULT_TOLERATIONS, Cluster
from test.cluster.node import PAUSE
from test.cluster.test_install import POOL_YAML
from test.lab.client_traffic import TcpProber
from test.lab.failover import owner
from test.lab.lab import NAMESPACE, Node
from test.lab.process import NotYet

STATES = f"/apis/metallb.io/v1beta1/namespaces/{NAMESPACE}/configurationstates"
REPORT = "metallb.io/node-report"
DEADLINE_S = 2  # the third second begins here


def install(cluster: Cluster, *, mark: bool) -> str:
    """Installs a release, and a Service with the policy Cluster and one Pod on each node. Returns the Service's IP."""
    cluster.install("--set", f"controller.markDeadPods={str(mark).lower()}", "--set", "speaker.failbackDelay=never",
                    "--set-json", f"controller.tolerations={json.dumps(DEFAULT_TOLERATIONS)}")
    cluster.configure(text=POOL_YAML)
    cluster.apply({
        "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "everywhere", "namespace": "default"},
        "spec": {"selector": {"matchLabels": {"app": "everywhere"}}, "template": {
            "metadata": {"labels": {"app": "everywhere"}}, "spec": {
                "terminationGracePeriodSeconds": 1, "automountServiceAccountToken": False,
                "containers": [{"name": "pod", "image": PAUSE, "args": ["8080"]}]}}}})
    cluster.apply(cluster.service_object("everywhere", selector={"app": "everywhere"}))
    return cluster.wait_address("everywhere", timeout=60)


def watched(cluster: Cluster) -> dict[str, dict[str, bool]]:
    """Returns, for the node of each speaker, whether the nodes that it watches are silent."""
    return {o["metadata"]["name"].removeprefix("speaker-"): {
        w["n"]: w.get("silent", False) for w in json.loads(o["metadata"].get("annotations", {}).get(REPORT, "{}")).get("watched", [])}
        for o in cluster.api.items(STATES) if o["metadata"]["name"].startswith("speaker-")}


def wait_healthy(cluster: Cluster, ip: str, *, mark: bool = True) -> None:
    """Waits until the Pods of all nodes serve the IP and, with `mark`, every node is watched by both others."""
    names = {n.name for n in cluster.nodes}
    cluster.wait_nodes()

    def healthy() -> bool | NotYet:
        if len({cluster.client.tcp(ip, 80) for _ in range(20)} - {None, b""}) < len(names):
            return NotYet("not all Pods respond")
        if sum(is_ready(p) for p in cluster.program_pods("speaker") + cluster.program_pods("controller")) != len(names) + 1:
            return NotYet("not all speakers and the controller are ready")
        found = watched(cluster)
        return found == {n: dict.fromkeys(names - {n}, False) if mark else {} for n in names} or NotYet(found)
    cluster.wait_for("the cluster is healthy", healthy, 180, 0.5)


def controller_node(cluster: Cluster) -> str:
    (pod,) = cluster.program_pods("controller")
    return str(pod["spec"]["nodeName"])


def replace_controller(cluster: Cluster, ip: str) -> None:
    """A new controller does not know which nodes were marked in the last five minutes. It avoids the node that announces the IP, so that
    this node can be powered off."""
    cluster.wait_response(ip, 80, 120)
    (old,), announcer = cluster.program_pods("controller"), owner(cluster, ip)
    cluster.api.patch(announcer.path(), {"spec": {"unschedulable": True}})
    cluster.api.delete(f"{CORE}/{NAMESPACE}/pods/{old['metadata']['name']}")

    def leads() -> bool:
        return any(is_ready(p) and "caches are synced" in cluster.kubectl("logs", "-n", NAMESPACE, p["metadata"]["name"], check=False)
                   for p in cluster.program_pods("controller"))
    try:
        cluster.wait_for("a new controller leads", leads, 120, 0.5)
    finally:
        cluster.api.patch(announcer.path(), {"spec": {"unschedulable": None}})


def ready_condition(cluster: Cluster, node: Node, app: str = "everywhere") -> dict[str, Any]:
    (pod,) = cluster.api.items(f"{CORE}/default/pods", labels=f"app={app}", fields=f"spec.nodeName={node.name}")
    return next(c for c in pod["status"]["conditions"] if c["type"] == "Ready")


@dataclass(frozen=True)
class PowerLoss:
    was_owner: bool  # the dead node announced the IP
    attempts: int  # new connections from the third second on
    failed: int
    last_failure_s: float  # from the power loss to the start of the last connection that failed
    reason: str  # of the Pod's Ready condition at the end

    @property
    def percent(self) -> float:
        return 100 * self.failed / self.attempts


def lose_power(cluster: Cluster, ip: str, seconds: float, *, prefer_owner: bool) -> PowerLoss:
    """Powers off a node that does not run the controller, opens 100 connections a second for `seconds`, and powers the node on again."""
    announcer, spared = owner(cluster, ip), controller_node(cluster)
    node = max((n for n in cluster.nodes if n.name != spared), key=lambda n: (n is announcer) == prefer_owner)
    prober = TcpProber(cluster.sandbox, ip, interval=0.01)
    try:
        time.sleep(0.5)
        node.unplug()
        start = time.perf_counter()
        cluster.machines[node.name].kill()
        time.sleep(max(0, start + seconds - time.perf_counter()))
        reason = ready_condition(cluster, node).get("reason", "")
    finally:
        prober.stop()
        node.plug()
        if not cluster.machines[node.name].alive:
            cluster.power_on(cluster.machines[node.name])
    failed, good = (sum(t >= start + DEADLINE_S for t in times) for times in (prober.failed, prober.good))
    return PowerLoss(node is announcer, failed + good, failed, max(prober.failed, default=start) - start, reason)
