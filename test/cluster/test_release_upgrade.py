# SPDX-License-Identifier: Apache-2.0
"""Upgrades the previous release with Helm and rolls it back, while clients use an IP on every node. The previous release's chart and images
are built from Git history, so this test needs a full clone."""

import contextlib
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from test.cluster.churn import wait_rollout
from test.cluster.cluster import DEFAULT_TOLERATIONS, Cluster
from test.cluster.test_bgp import assert_rollout_breaks_nothing, configure, serve
from test.cluster.test_install import POOL_YAML
from test.cluster.traffic import TrafficImpact, traffic
from test.lab import history
from test.lab.election import winner
from test.lab.failover import wait_owner
from test.lab.lab import NAMESPACE, Node
from test.lab.routers import Router
from test.lab.sandbox import ROOT

REPOSITORY = "previous"  # tells the Pods of the two releases apart
FAILBACK_S = 5
ARGS = ("--set", f"speaker.extraArgs={{--failback-delay={FAILBACK_S}}}")
SILENT_MS = 1000


@pytest.fixture(scope="session")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Returns the source tree of the previous release, with its images in build/images."""
    tree = tmp_path_factory.getbasetemp() / "release"
    if not (tree / "build/images/speaker.tar").exists():  # Each file that imports this fixture has an instance of it.
        history.extract(history.RELEASE, tree)
        subprocess.run(["make", "-s", "images"], cwd=tree, env={**os.environ, "PREFIX": f"docker.io/{REPOSITORY}"}, check=True)
    return tree


def install_release(cluster: Cluster, tree: Path, *args: str) -> None:
    shared = cluster.dir / tree.name  # the nodes cannot see the host's temporary directory
    shutil.copytree(tree / "charts/metallb", shared / "chart", dirs_exist_ok=True)
    for program in ("controller", "speaker"):
        image = shutil.copy(tree / f"build/images/{program}.tar", shared)
        for machine in cluster.machines.values():
            machine.run("ctr", "-n", "k8s.io", "images", "import", "--no-unpack", str(image), timeout=120)
    cluster.make_namespace(NAMESPACE)
    cluster.helm("install", "metallb", str(shared / "chart"), "-n", NAMESPACE, "--wait", "--timeout=120s", *ARGS, *args, "--set",
                 f"controller.image.repository={REPOSITORY}/controller,speaker.image.repository={REPOSITORY}/speaker")


def create_services(cluster: Cluster) -> dict[str, Node]:
    """Creates one Service for each node to announce. The first is dual-stack. Returns the elected node of each IP."""
    cluster.configure(text=POOL_YAML)
    cluster.deploy("web", [8080], replicas=3, tolerations=DEFAULT_TOLERATIONS)
    names, elected = [n.name for n in cluster.nodes], {}
    for node in cluster.nodes:
        ips = [next(ip for ip in (f"10.4.11.{n}" for n in range(16)) if winner(names, ip) == node.name)]
        ips += [] if elected else ["fd00:10:4::b:1"]
        cluster.apply(cluster.service_object(f"web-{node.name}", annotations={"metallb.io/loadBalancerIPs": ",".join(ips)},
                                             ipFamilyPolicy="SingleStack" if elected else "RequireDualStack", selector={"app": "web"}))
        elected.update(dict.fromkeys(ips, node))
    for ip, node in elected.items():
        wait_owner(cluster, ip, node)
        cluster.wait_response(ip, 80)
    return elected


@contextlib.contextmanager
def rollout_under_traffic(cluster: Cluster, elected: dict[str, Node], step: str) -> Iterator[dict[str, TrafficImpact]]:
    """Measures each IP until the rollout that the block starts is complete and every IP is on its elected node."""
    with contextlib.ExitStack() as stack:
        impacts = {ip: stack.enter_context(traffic(cluster, ip)) for ip in elected}
        yield impacts
        wait_rollout(cluster)
        time.sleep(FAILBACK_S + 1)
        for ip, node in elected.items():
            wait_owner(cluster, ip, node)
    for ip, impact in impacts.items():
        print(f"{step}, {ip}: silent for {impact.silent_ms:.0f} ms, {impact.moves} moves, {impact.broken} connections broken")


def speaker_images(cluster: Cluster) -> list[str]:
    return [p["spec"]["containers"][0]["image"].split("/")[-2] for p in cluster.program_pods("speaker")]


def test_upgrade_restart_and_rollback(release: Path, cluster: Cluster) -> None:
    install_release(cluster, release)
    elected = create_services(cluster)

    with rollout_under_traffic(cluster, elected, "upgrade") as upgrade:
        cluster.helm("upgrade", "metallb", str(cluster.chart), "-n", NAMESPACE, "--wait", "--reset-values", *ARGS)
    assert speaker_images(cluster) == ["metallb-c"] * 3

    pods = {p["metadata"]["uid"] for p in cluster.program_pods("speaker")}
    with rollout_under_traffic(cluster, elected, "restart") as restart:
        cluster.kubectl("rollout", "restart", "daemonset/metallb-speaker", "-n", NAMESPACE)
    assert not pods & {p["metadata"]["uid"] for p in cluster.program_pods("speaker")}

    with rollout_under_traffic(cluster, elected, "rollback") as rollback:
        cluster.helm("rollback", "metallb", "1", "-n", NAMESPACE, "--wait")
    assert speaker_images(cluster) == [REPOSITORY] * 3

    for impacts in (upgrade, restart, rollback):
        assert all(i.silent_ms < SILENT_MS for i in impacts.values()), impacts
        for ip, i in impacts.items():
            assert i.moves == i.broken == i.cut == i.refused == 0 and set(i.owners) == {elected[ip].mac}, impacts


def test_the_images_change_before_the_chart(release: Path, cluster: Cluster) -> None:
    """Flux turns one commit into two upgrades, of which the first has only the new values. So it does with a revert."""
    install_release(cluster, release)
    elected, old_chart = create_services(cluster), cluster.dir / release.name / "chart"
    tags = {repository: f"v{(tree / 'VERSION').read_text().strip()}" for repository, tree in ((REPOSITORY, release), ("metallb-c", ROOT))}
    for chart, repository in ((old_chart, "metallb-c"), (cluster.chart, "metallb-c"), (cluster.chart, REPOSITORY)):
        images = [f"--set={p}.image.repository={repository}/{p},{p}.image.tag={tags[repository]}" for p in ("controller", "speaker")]
        with rollout_under_traffic(cluster, elected, f"{chart} with {repository}") as impacts:
            cluster.helm("upgrade", "metallb", str(chart), "-n", NAMESPACE, "--wait", *ARGS, *images)
        assert speaker_images(cluster) == [repository] * 3
        assert not any(i.broken or i.refused for i in impacts.values()), impacts
        cluster.apply(cluster.service_object("new", selector={"app": "web"}))
        cluster.wait_response(cluster.wait_address("new"), 80)
        cluster.kubectl("delete", "service/new")


def test_upgrade_and_rollback_break_no_bgp_connection(release: Path, cluster: Cluster, routers: list[Router]) -> None:
    install_release(cluster, release)
    for router in routers:
        router.configure()
    configure(cluster, routers)
    ip = serve(cluster, routers)
    assert_rollout_breaks_nothing(cluster, routers, ip, "upgrade", "metallb", str(cluster.chart), "--reset-values")
    assert speaker_images(cluster) == ["metallb-c"] * 3
    assert_rollout_breaks_nothing(cluster, routers, ip, "rollback", "metallb", "1")
    assert speaker_images(cluster) == [REPOSITORY] * 3
