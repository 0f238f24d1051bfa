# SPDX-License-Identifier: Apache-2.0
"""Measures installation time, and the impact of rolling updates on clients, in a full cluster with images, kubelets and Helm."""

import os
import statistics
import time
from collections.abc import Iterator

from test.bench.row import Row
from test.cluster.cluster import CORE, Cluster
from test.cluster.test_install import POOL_YAML
from test.cluster.traffic import traffic
from test.lab.failover import owner
from test.lab.lab import NAMESPACE

ROUNDS = int(os.environ.get("CLUSTER_ROUNDS", "3"))


def wait_answer(cluster: Cluster) -> str:
    ip = next(ip for ip in cluster.wait_for("addresses", lambda: cluster.addresses("web"), 60, 0.01) if ":" not in ip)
    cluster.wait_for("an answer", lambda: cluster.client.tcp(ip, 80, 0.2), 60, 0.01)
    return ip


def starts(cluster: Cluster) -> Iterator[float]:
    """Yields, per component, the seconds from container start to Pod readiness. Polls, because API timestamps have whole seconds only."""
    path = f"{CORE}/{NAMESPACE}/pods"
    for component in ("controller", "speaker"):
        before = {p["metadata"]["uid"]: p["metadata"]["name"] for p in cluster.program_pods(component)}
        cluster.api.delete(f"{path}/{next(iter(before.values()))}")
        ran = 0.0

        def ready() -> bool:
            nonlocal ran
            now = time.perf_counter()
            for p in cluster.program_pods(component):
                for status in p["status"].get("containerStatuses", []):
                    if p["metadata"]["uid"] not in before and "running" in status["state"]:
                        ran = ran or now
                        return bool(status["ready"])
            return False
        cluster.wait_for(f"the new {component} is ready", ready, 60, 0.01)
        yield time.perf_counter() - ran


def bench() -> Iterator[Row]:
    with Cluster() as cluster:
        yield Row("three nodes, from nothing to Ready", cluster.seconds["all"], None, " s")
        cluster.deploy("web", [8080], replicas=3)
        took = []
        for n in range(ROUNDS):
            cluster.uninstall()
            cluster.make_namespace(NAMESPACE)
            started = time.perf_counter()
            cluster.install()
            cluster.kubectl("apply", "-f", "-", input=POOL_YAML)
            cluster.apply(cluster.service_object("web", ipFamilyPolicy="RequireDualStack", selector={"app": "web"}))
            ip = wait_answer(cluster)
            took.append(time.perf_counter() - started)
            if n < ROUNDS - 1:
                cluster.delete_service("web")
        yield Row("helm install to first answered address", statistics.median(took), 10, " s", f"median of {ROUNDS}")
        yield Row("pod start to ready", max(starts(cluster)), 1, " s", "the longer of controller and speaker")
        owner(cluster, ip)
        impacts = []
        for _ in range(ROUNDS):
            with traffic(cluster, ip) as one:
                cluster.kubectl("rollout", "restart", "daemonset/metallb-speaker", "-n", NAMESPACE)
                cluster.kubectl("rollout", "status", "daemonset/metallb-speaker", "-n", NAMESPACE, "--timeout=120s", timeout=130)
            impacts.append(one)
        yield Row("rolling update: datagrams lost", sum(f.lost for f in impacts), 0, "", f"of {sum(f.sent for f in impacts)}")
        yield Row("rolling update: ARP silence, the longest", max(f.silent_ms for f in impacts), 20, " ms")
