# SPDX-License-Identifier: Apache-2.0
"""Runs BGP with the chart and the images against real routers."""

import contextlib
import json
import time
from typing import Any

from test.chart import upstream_bgp
from test.chart.chart import CHART
from test.cluster.churn import wait_rollout
from test.cluster.cluster import DEFAULT_TOLERATIONS, Cluster
from test.cluster.node import PAUSE
from test.cluster.test_install import NET_RAW, assert_least_privilege, install_with_seccomp_profiles
from test.lab import bgp
from test.lab.doc_commands import commands, run_doc_command
from test.lab.lab import NAMESPACE
from test.lab.routers import Router

FRRK8S_HEADING = "From FRR-K8s"  # in docs/migrate-by-hand.md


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


def assert_rollout_breaks_nothing(cluster: Cluster, routers: list[Router], ip: str, *helm_command: str) -> None:
    pods = {p["metadata"]["uid"] for p in cluster.program_pods("speaker")}
    with contextlib.ExitStack() as stack:
        watches = [stack.enter_context(router.watch_routes()) for router in routers]
        connections = [router.open_connections(ip, 10) for router in routers]
        try:
            cluster.helm(*helm_command, "-n", NAMESPACE)
            wait_rollout(cluster)
            for router in routers:
                router.wait_established()
        finally:
            broken = [c.stop(5) + c.resets for c in connections]
    assert not pods & {p["metadata"]["uid"] for p in cluster.program_pods("speaker")}
    assert not any(broken) and not any(watch.changes for watch in watches), (broken, [watch.changes for watch in watches])


def upgrade(cluster: Cluster) -> list[str]:
    return ["upgrade", "metallb", str(cluster.chart), "--reuse-values", "--set=speaker.podAnnotations.a=b"]


def test_default_installation_gives_three_paths_and_upgrades_without_loss(cluster: Cluster, routers: list[Router]) -> None:
    cluster.install()
    for router in routers:
        router.configure()
    configure(cluster, routers)
    assert_rollout_breaks_nothing(cluster, routers, serve(cluster, routers), *upgrade(cluster))
    cluster.helm("test", "metallb", "-n", NAMESPACE, "--logs")


def test_md5_and_bfd_work_under_the_seccomp_profile_and_a_narrow_role(cluster: Cluster, routers: list[Router]) -> None:
    install_with_seccomp_profiles(cluster, "--set=speaker.bgp.passwordSecrets={router}")
    for router in routers:
        router.configure(password="secret", bfd=True)
    bgp.secret(cluster, "router", "secret")
    configure(cluster, routers, passwordSecret={"name": "router"}, bfdProfile="default")
    for router in routers:
        router.wait_bfd()
    assert_rollout_breaks_nothing(cluster, routers, serve(cluster, routers), *upgrade(cluster))


def test_upgrade_whose_speakers_get_no_session_stops_after_one_node(cluster: Cluster, routers: list[Router]) -> None:
    def updated() -> list[dict[str, Any]]:
        return [p for p in cluster.program_pods("speaker") if "a" in p["metadata"].get("annotations", {})]

    def wait_pause() -> dict[str, Any]:
        cluster.wait_for("the new speaker pauses the update", lambda: any(
            "RolloutPaused" in cluster.kubectl("describe", "pod", "-n", NAMESPACE, p["metadata"]["name"]) for p in updated()), 90, 2)
        time.sleep(10)
        (pod,) = updated()
        return pod

    cluster.install()
    for router in routers:
        router.configure(password="secret")
    bgp.secret(cluster, "router", "secret")
    configure(cluster, routers, passwordSecret={"name": "router"})
    ip = serve(cluster, routers)
    cluster.kubectl("delete", "secret", "router", "-n", NAMESPACE)
    cluster.helm(*upgrade(cluster), "-n", NAMESPACE)
    cluster.kubectl("delete", "pod", "-n", NAMESPACE, wait_pause()["metadata"]["name"])
    others = {node.name for node in cluster.nodes} - {wait_pause()["spec"]["nodeName"]}
    for router in routers:
        router.wait_next_hops(ip, others)
        router.wait_reachable(ip)

    bgp.secret(cluster, "router", "secret")
    wait_rollout(cluster)
    for router in routers:
        router.wait_next_hops(ip)


def test_eviction_and_uninstall_withdraw_at_once(cluster: Cluster, routers: list[Router]) -> None:
    """The timeouts are shorter than the restart time."""
    cluster.install()
    for router in routers:
        router.configure()
    configure(cluster, routers)
    ip, (first, *others) = serve(cluster, routers), (node.name for node in cluster.nodes)
    cluster.kubectl("taint", "node", first, "retired:NoExecute")
    try:
        for router in routers:
            router.wait_next_hops(ip, others, 6)
    finally:
        cluster.kubectl("taint", "node", first, "retired:NoExecute-")
    for router in routers:
        router.wait_next_hops(ip)
    cluster.kubectl("delete", "daemonset", "metallb-speaker", "-n", NAMESPACE)
    for router in routers:
        router.wait_next_hops(ip, [], 8)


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

    *upgrade, remove_pod, finish = (c.text for c in commands() if (c.heading, c.kind) == (FRRK8S_HEADING, "sh"))
    for command in upgrade:
        run(command)
    assert "Set it to OnDelete" in run_doc_command(cluster, finish, directory).stderr
    assert cluster.api.find("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/frrconfigurations.frrk8s.metallb.io")
    for done, node in enumerate(cluster.nodes):
        assert {p["spec"]["nodeName"] for p in cluster.program_pods("frr-k8s")} == {n.name for n in cluster.nodes[done:]}
        run(remove_pod.replace("NODE", node.name))
        for router in routers:
            router.wait_established([n.name for n in cluster.nodes[:done + 1]], 120)
    run(finish)
    assert "frr" not in cluster.kubectl("get", "pods,daemonsets,clusterroles,crds", "-n", NAMESPACE, "-o", "name")
    serve(cluster, routers)
