# SPDX-License-Identifier: Apache-2.0
"""Follows the steps of docs/upgrade*.md on the release that they are for, while clients open connections. A test fails if its section has
a step that it does not name."""
from __future__ import annotations

import contextlib
import json
import re
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from test.chart.chart import CHART, VERSION
from test.cluster.churn import wait_rollout
from test.cluster.cluster import Cluster
from test.cluster.test_bgp import configure, serve
from test.cluster.test_release_upgrade import (
    FAILBACK_S,
    REPOSITORY,
    create_services,
    install_release,
    release,  # noqa: F401 - a fixture
    rollout_under_traffic,
)
from test.lab import bgp
from test.lab.api import METALLB
from test.lab.doc_commands import commands, run_doc_command
from test.lab.lab import NAMESPACE
from test.lab.routers import NODE_ASN, Router
from test.lab.sandbox import ROOT

SERVICES = "/api/v1/namespaces/default/services"
REQUEST = "metallb.io/loadBalancerIPs"
WITH_HELM = "With Helm and published images"
TAINT = "maintenance:PreferNoSchedule"


class Reader:
    """Types the commands of one section of the page."""

    def __init__(self, cluster: Cluster, heading: str) -> None:
        pages = "\n## ".join(page.read_text() for page in ROOT.glob("docs/upgrade*.md"))
        section = pages.split(f"\n## {heading}\n")[1].split("\n## ")[0]
        self.cluster, self.steps_left = cluster, [" ".join(step.split()) for step in re.split(r"(?m)^- ", section)[1:]]
        self.directory = cluster.dir / heading.replace(" ", "-")
        self.directory.mkdir()
        (self.directory / "charts").symlink_to(CHART.parent)
        self.upgrade_command, self.rollback_command = (c.text for c in commands() if (c.heading, c.kind) == (WITH_HELM, "sh"))

    def step(self, *phrases: str) -> None:
        """Ticks off the one step that has all these phrases."""
        (step,) = (step for step in self.steps_left if all(phrase in step for phrase in phrases))
        self.steps_left.remove(step)

    def leave_to(self, test: str, phrase: str) -> None:
        """Ticks off a step whose new behavior the test FILE::NAME covers."""
        file, name = test.split("::")
        assert f"\ndef {name}(" in (ROOT / "test" / file).read_text()
        self.step(phrase)

    def untested(self, phrase: str) -> None:
        """Ticks off a step that no test follows."""
        self.step(phrase)

    def run(self, command: str) -> str:
        r = run_doc_command(self.cluster, command, self.directory, 300)
        assert r.returncode == 0, f"{command}: {r.stdout}{r.stderr}"
        return r.stdout

    def try_values(self, values: dict[str, Any]) -> subprocess.CompletedProcess[str]:
        (self.directory / "values.yaml").write_text(json.dumps(values))
        return run_doc_command(self.cluster, f"{self.upgrade_command} -f values.yaml", self.directory, 300)

    def upgrade(self, values: dict[str, Any]) -> None:
        r = self.try_values(values)
        assert r.returncode == 0, r.stderr
        wait_rollout(self.cluster)


@contextlib.contextmanager
def clients_behind(routers: list[Router], ip: str) -> Iterator[None]:
    """Asserts that no new connection fails during the block, and that no open one breaks."""
    probers, connections = [router.prober(ip) for router in routers], [router.open_connections(ip, 10) for router in routers]
    try:
        yield
    finally:
        for prober in probers:
            prober.stop()
        broken = [c.stop(5) + c.resets for c in connections]
    assert all(prober.good for prober in probers)
    assert not any(broken) and not any(prober.errors for prober in probers), (broken, [prober.errors for prober in probers])


def install_with_bgp(cluster: Cluster, tree: Path, routers: list[Router]) -> str:
    install_release(cluster, tree)
    for router in routers:
        router.configure()
    configure(cluster, routers)
    return serve(cluster, routers)


def annotate(cluster: Cluster, path: str, key: str, value: str | None) -> None:
    cluster.api.patch(path, {"metadata": {"annotations": {key: value}}})


def provide_images(cluster: Cluster) -> None:
    """Gives the new images the repository that the release's values name."""
    for machine in cluster.machines.values():
        for program in ("controller", "speaker"):
            machine.run("ctr", "-n", "k8s.io", "images", "tag", "--force",
                        *(f"docker.io/{repository}/{program}:v{VERSION}" for repository in ("metallb-c", REPOSITORY)))


def hold_times(routers: list[Router]) -> set[int | None]:
    return {session.hold_time for router in routers for session in router.wait_established().values()}


def max_unavailable(value: int | str) -> dict[str, Any]:
    return {"updateStrategy": {"rollingUpdate": {"maxUnavailable": value}}}


def update_strategy(cluster: Cluster) -> dict[str, Any]:
    return cluster.api.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/daemonsets/metallb-speaker")["spec"]["updateStrategy"]


@pytest.fixture
def tainted(cluster: Cluster) -> Iterator[str]:
    name = cluster.nodes[0].name
    yield name
    cluster.kubectl("taint", "node", name, f"{TAINT}-", check=False)


@pytest.mark.parametrize("release", ["1.3.0"], indirect=True)
def test_from_1_3_0(release: Path, cluster: Cluster, routers: list[Router]) -> None:  # noqa: F811
    reader, ip, node_ip = Reader(cluster, "From 1.3.0"), install_with_bgp(cluster, release, routers), cluster.nodes[1].ip6
    pool = f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools/mixed"
    cluster.pool("mixed", f"{node_ip}/128", "10.33.0.0/30")
    cluster.apply(cluster.service_object("pending", ipFamilies=["IPv6"]))
    cluster.wait_for("the Service is refused", lambda: "belongs to a node" in str(cluster.events("pending")))
    provide_images(cluster)

    with clients_behind(routers, ip):
        reader.step("all node IPs", "`metallb.io/reserved-addresses`")
        annotate(cluster, pool, "metallb.io/reserved-addresses", node_ip)
        reader.run(reader.upgrade_command)
        wait_rollout(cluster)
        assert not cluster.addresses("pending")
        annotate(cluster, pool, "metallb.io/reserved-addresses", None)
        assert cluster.wait_address("pending") == node_ip
        reader.run(reader.rollback_command)
        wait_rollout(cluster)
    assert cluster.addresses("pending") == [node_ip]
    reader.leave_to("chart/test_deployed_images.py::test_without_a_cluster_the_label_follows_the_tag", "`images.metallb.io/TAG`")
    reader.leave_to("migrate/test_argo.py::test_a_slow_commit_a_revert_and_frr_k8s", "`TIMEOUT`")
    assert not reader.steps_left


@pytest.mark.parametrize("release", ["1.2.0"], indirect=True)
def test_from_1_2_0(release: Path, cluster: Cluster, routers: list[Router], tainted: str) -> None:  # noqa: F811
    reader, ip = Reader(cluster, "From 1.2.0"), install_with_bgp(cluster, release, routers)
    others, node_ip = [node.name for node in cluster.nodes[1:]], cluster.nodes[1].ip6
    cluster.pool("gold", "10.33.0.1/32", autoAssign=False)
    cluster.pool("nodes", f"{node_ip}/128")
    cluster.apply([cluster.service_object("spaced"), cluster.service_object("pending", ipFamilies=["IPv6"])])
    cluster.wait_address("spaced")
    annotate(cluster, f"{SERVICES}/spaced", "metallb.io/address-pool", "gold ")
    annotate(cluster, bgp.path(cluster, "BGPAdvertisement", "all"), "metallb.io/avoid-taints", TAINT.partition(":")[0])
    cluster.kubectl("taint", "node", tainted, TAINT)
    for router in routers:
        router.wait_paths(ip, others)
    assert not cluster.addresses("pending") and cluster.addresses("spaced") != ["10.33.0.1"]
    pool_of_nodes = f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools/nodes"
    provide_images(cluster)

    with clients_behind(routers, ip):
        reader.step("nothing but node IPs", "`autoAssign: false`")
        cluster.api.patch(pool_of_nodes, {"spec": {"autoAssign": False}})
        reader.run(reader.upgrade_command)
        wait_rollout(cluster)

        reader.step("`metallb.io/assigned-ips`")
        cluster.wait_for("the IP is recorded", lambda: ip == cluster.api.get(
            f"{SERVICES}/web")["metadata"]["annotations"].get("metallb.io/assigned-ips"))
        reader.step("values are trimmed")
        cluster.wait_for("the Service moves to its pool", lambda: cluster.addresses("spaced") == ["10.33.0.1"])
        reader.step("worse route")
        for router in routers:
            router.wait_paths(ip)
            router.wait_next_hops(ip, others)
        assert not cluster.addresses("pending")
        cluster.api.patch(pool_of_nodes, {"spec": {"autoAssign": True}})
        assert cluster.wait_address("pending") == node_ip

    reader.step("Roll back only while no node has such a taint")
    cluster.kubectl("taint", "node", tainted, f"{TAINT}-")
    for router in routers:
        router.wait_next_hops(ip)
    with clients_behind(routers, ip):
        reader.run(reader.rollback_command)
        wait_rollout(cluster)
    reader.leave_to("release/test_guides.py::test_upgrade_step_for_images_from_a_registry", "`REGISTRY=none`")
    reader.leave_to("chart/test_alerts.py::test_pool_alert_labels_and_annotations", "Alertmanager routes")
    reader.leave_to("e2e/bgp/test_bgp_rollout_peers.py::test_node_selectors_prevent_the_pause_at_a_node_that_the_router_does_not_list",
                    "routers know different nodes")
    assert not reader.steps_left


@pytest.mark.parametrize("release", ["1.1.0"], indirect=True)
def test_from_1_1_0(release: Path, cluster: Cluster, routers: list[Router]) -> None:  # noqa: F811
    reader, ip = Reader(cluster, "From 1.1.0"), install_with_bgp(cluster, release, routers)
    assert hold_times(routers) == {9}
    image = {"image": {"pullPolicy": "IfNotPresent"}}

    with clients_behind(routers, ip):
        reader.step("`bgpPeers`", "Helm refuses")
        peer = {"name": routers[0].name, "myASN": NODE_ASN, "peerASN": routers[0].asn, "peerAddress": routers[0].ip}
        assert "invalid ownership metadata" in reader.try_values({"bgpPeers": [peer]}).stderr

        reader.step("`speaker.bgp.restartTime=30`")
        reader.step("`image.pullPolicy=IfNotPresent`")
        reader.upgrade({"controller": image, "speaker": {**image, "bgp": {"restartTime": 30}}})
        containers = [p["spec"]["containers"][0] for p in cluster.program_pods("speaker")]
        assert all(c["imagePullPolicy"] == "IfNotPresent" and re.search(r"restart-time=30\b", str(c["args"])) for c in containers)

        reader.step("`holdTime: 9s`", "after the upgrade")
        assert hold_times(routers) <= {90, 180}
        for router in routers:
            bgp.patch(cluster, "BGPPeer", router.name, holdTime="9s")
        cluster.wait_for("all sessions have the short hold time", lambda: hold_times(routers) == {9}, 60, 0.5)
        time.sleep(3)  # for a router to drop the routes that it has kept

    reader.step("`get` their own DaemonSet")
    cluster.kubectl("auth", "can-i", "get", "daemonset/metallb-speaker", "-n", NAMESPACE,
                    f"--as=system:serviceaccount:{NAMESPACE}:metallb-speaker")
    reader.leave_to("e2e/bgp/test_bgp_nodes.py::test_only_a_node_announces_its_own_address", "its own `InternalIP`")
    assert not reader.steps_left


@pytest.mark.parametrize("release", ["1.0.0"], indirect=True)
def test_from_1_0_0(release: Path, cluster: Cluster, routers: list[Router]) -> None:  # noqa: F811
    reader, router, node_ip = Reader(cluster, "From 1.0.0"), routers[0], cluster.nodes[1].ip
    install_release(cluster, release, "--set", "speaker.updateStrategy.rollingUpdate.maxUnavailable=100%")
    elected = create_services(cluster)
    router.configure()
    bgp.peer(cluster, router)
    bgp.advertisement(cluster)
    cluster.pool("nodes", f"{node_ip}/32", autoAssign=False)
    cluster.apply(cluster.service_object("refused", annotations={REQUEST: node_ip}))
    cluster.wait_for("the request is refused", lambda: "belongs to a node" in str(cluster.events("refused")))
    speaker = {"failbackDelay": FAILBACK_S}

    with rollout_under_traffic(cluster, elected, "upgrade") as impacts:
        reader.step("Spread groups", "`nodeSelectors`")
        cluster.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/l2advertisements/both",
                          {"spec": {"nodeSelectors": bgp.on_nodes(*(node.name for node in cluster.nodes))}})
        reader.step("values that are now rejected")
        assert "logLevel" in reader.try_values({"speaker": {"loglevel": "debug"}}).stderr

        reader.step("`kubectl get bgppeers.metallb.io,bgpadvertisements.metallb.io -A`", "`speaker.bgp.enabled=false`")
        assert router.ip in reader.run("kubectl get bgppeers.metallb.io,bgpadvertisements.metallb.io -A")
        reader.step("images together with the chart")
        reader.upgrade({"speaker": {**speaker, **max_unavailable("100%"), "bgp": {"enabled": False}}})
        assert not router.established() and update_strategy(cluster)["rollingUpdate"]["maxUnavailable"] == "100%"

        reader.step("`maxUnavailable` back to 1")
        reader.step("the namespace's Secrets")
        reader.upgrade({"speaker": {**speaker, **max_unavailable(1), "bgp": {"passwordSecrets": []}}})
        assert update_strategy(cluster)["rollingUpdate"]["maxUnavailable"] == 1
        router.wait_paths(next(iter(elected)))
    assert not any(impact.broken or impact.refused for impact in impacts.values()), impacts

    reader.step("remove it and add it again")
    assert not cluster.addresses("refused")
    annotate(cluster, f"{SERVICES}/refused", REQUEST, None)
    cluster.wait_address("refused")
    annotate(cluster, f"{SERVICES}/refused", REQUEST, node_ip)
    cluster.wait_for("the Service has the node's IP", lambda: cluster.addresses("refused") == [node_ip])
    reader.untested("on ARMv7")
    reader.leave_to("e2e/migration/test_gitops.py::test_first_sync_with_a_load_balancer_service", "sync wave")
    assert not reader.steps_left
