# SPDX-License-Identifier: Apache-2.0
"""Runs BGP with the chart and the images against real routers."""
from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator
from typing import Any

import pytest

from test.chart import upstream_bgp
from test.chart.chart import CHART
from test.cluster.churn import wait_rollout
from test.cluster.cluster import DEFAULT_TOLERATIONS, Cluster
from test.cluster.node import PAUSE
from test.cluster.test_install import NET_RAW, assert_least_privilege, install_with_seccomp_profiles
from test.lab import bgp
from test.lab.doc_commands import commands, run_doc_command
from test.lab.lab import NAMESPACE
from test.lab.routers import Router, new_router

FRRK8S_HEADING = "From FRR-K8s"  # in docs/migrate.md


@pytest.fixture(scope="module")
def shared_routers(shared_cluster: Cluster) -> list[Router]:
    return [new_router(shared_cluster, kind) for kind in ("frr", "bird")]


@pytest.fixture
def routers(shared_routers: list[Router]) -> Iterator[list[Router]]:
    yield shared_routers
    for router in shared_routers:
        router.kill()


def configure(cluster: Cluster, routers: list[Router], **peer: Any) -> None:
    cluster.configure(text=json.dumps({"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "spec": {"addresses": ["10.32.0.8/29"]},
                                       "metadata": {"name": "routed", "namespace": NAMESPACE}}))
    bgp.create(cluster, "BFDProfile", "default")
    bgp.advertisement(cluster)
    for router in routers:
        bgp.peer(cluster, router, **peer)


def serve(cluster: Cluster, routers: list[Router]) -> str:
    """Creates a Service, and returns its IP once each router has a path through each of the three nodes."""
    cluster.deploy("web", [8080], replicas=3, tolerations=DEFAULT_TOLERATIONS)
    cluster.apply(cluster.service_object("web", selector={"app": "web"}))
    ip = cluster.wait_address("web")
    for router in routers:
        assert len(router.wait_next_hops(ip)) == 3
        router.wait_reachable(ip)
    assert_least_privilege(cluster, "speaker", NET_RAW)
    return ip


def assert_upgrade_breaks_nothing(cluster: Cluster, routers: list[Router], ip: str) -> None:
    pods = {p["metadata"]["uid"] for p in cluster.program_pods("speaker")}
    with contextlib.ExitStack() as stack:
        watches = [stack.enter_context(router.watch_routes()) for router in routers]
        connections = [router.open_connections(ip, 10) for router in routers]
        try:
            cluster.helm("upgrade", "metallb", str(cluster.chart), "-n", NAMESPACE, "--reuse-values", "--set=speaker.podAnnotations.a=b")
            wait_rollout(cluster)
            for router in routers:
                router.wait_established()
        finally:
            broken = [c.stop(5) + c.resets for c in connections]
    assert not pods & {p["metadata"]["uid"] for p in cluster.program_pods("speaker")}
    assert not any(broken) and not any(watch.changes for watch in watches), (broken, [watch.changes for watch in watches])


def test_default_installation_gives_three_paths_and_upgrades_without_loss(cluster: Cluster, routers: list[Router]) -> None:
    cluster.install()
    for router in routers:
        router.configure()
    configure(cluster, routers)
    assert_upgrade_breaks_nothing(cluster, routers, serve(cluster, routers))
    cluster.helm("test", "metallb", "-n", NAMESPACE, "--logs")


def test_md5_and_bfd_work_under_the_seccomp_profile_and_a_narrow_role(cluster: Cluster, routers: list[Router]) -> None:
    install_with_seccomp_profiles(cluster, "--set=speaker.bgp.passwordSecrets={router}")
    for router in routers:
        router.configure(password="secret", bfd=True)
    bgp.secret(cluster, "router", "secret")
    configure(cluster, routers, passwordSecret={"name": "router"}, bfdProfile="default")
    for router in routers:
        router.wait_bfd()
    assert_upgrade_breaks_nothing(cluster, routers, serve(cluster, routers))


def test_documented_commands_remove_frrk8s_one_node_at_a_time(cluster: Cluster, routers: list[Router]) -> None:
    """The Pods of the old release are idle. test/e2e/bgp/test_bgp_migration.py has the same order with real FRR."""
    directory = cluster.dir / "reader-of-frr-k8s"
    cluster.make_namespace(NAMESPACE)
    cluster.helm("install", "metallb", str(upstream_bgp.chart(directory / "old", "frr-k8s", PAUSE)), "-n", NAMESPACE, "--wait")
    (directory / "charts").symlink_to(CHART.parent)
    (directory / "values.yaml").write_text("{}")
    for router in routers:
        router.configure()
    configure(cluster, routers)

    def run(command: str) -> None:
        r = run_doc_command(cluster, command, directory, 300)
        assert r.returncode == 0, f"{command}: {r.stderr}"

    *upgrade, remove_pod, remove_rest, restore = (c.text for c in commands() if (c.heading, c.kind) == (FRRK8S_HEADING, "sh"))
    for command in upgrade:
        run(command)
    assert "Set it to OnDelete" in run_doc_command(cluster, restore, directory).stderr
    for done, node in enumerate(cluster.nodes):
        assert {p["spec"]["nodeName"] for p in cluster.program_pods("frr-k8s")} == {n.name for n in cluster.nodes[done:]}
        run(remove_pod.replace("NODE", node.name))
        for router in routers:
            router.wait_established([n.name for n in cluster.nodes[:done + 1]], 120)
    run(remove_rest)
    run(restore)
    assert "frr" not in cluster.kubectl("get", "pods,daemonsets,clusterroles,crds", "-n", NAMESPACE, "-o", "name")
    serve(cluster, routers)
