# SPDX-License-Identifier: Apache-2.0
"""Measures how long new connections fail after a node's power loss, with and without --mark-dead-pods. The Service has the policy Cluster
and a Pod on each of three nodes, and the node controller has its default grace period."""

import os
from collections.abc import Iterator

from test.bench.row import Row
from test.cluster import dead_node
from test.cluster.cluster import Cluster

ROUNDS = int(os.environ.get("DEAD_ROUNDS", "10"))
GRACE_S = 50


def measure(cluster: Cluster, *, mark: bool, rounds: int, seconds: float) -> Iterator[Row]:
    ip, results = dead_node.install(cluster, mark=mark), []
    for n in range(rounds):
        dead_node.replace_controller(cluster, ip)
        dead_node.wait_healthy(cluster, ip, mark=mark)
        results.append(dead_node.lose_power(cluster, ip, seconds, prefer_owner=n % 2 == 0))
    what, worst = f"power loss, markDeadPods {'on' if mark else 'off'}", max(results, key=lambda r: r.percent)
    yield Row(f"{what}: new connections that fail from the third second on", worst.percent, 1 if mark else None, "%",
              f"{worst.failed} of {worst.attempts} in {seconds:g} s, worst of {rounds}")
    yield Row(f"{what}: last failed connection", max(r.last_failure_s for r in results), dead_node.DEADLINE_S if mark else None, " s",
              f"worst of {rounds}")


def bench() -> Iterator[Row]:
    with Cluster(GRACE_S) as cluster:
        yield from measure(cluster, mark=True, rounds=ROUNDS, seconds=10)
        cluster.clean()
        yield from measure(cluster, mark=False, rounds=1, seconds=GRACE_S + 10)
