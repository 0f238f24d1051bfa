# SPDX-License-Identifier: Apache-2.0
"""The speakers keep or move an IP by what real kubelets report about their Pods. All settings have their defaults."""

import json
import time
from collections.abc import Iterator
from typing import Any

import pytest

from test.cluster.churn import is_ready, wait_rollout
from test.cluster.cluster import CORE, DEFAULT_TOLERATIONS, Cluster
from test.cluster.slow_registry import slow_registry
from test.cluster.test_install import POOL_YAML
from test.cluster.test_updates import assert_undisturbed
from test.cluster.traffic import traffic
from test.lab.failover import owner
from test.lab.lab import NAMESPACE, Node
from test.lab.process import NotYet

APP = "local-web"
PULL_S = 20


@pytest.fixture(scope="module")
def live(shared_cluster: Cluster) -> Iterator[Cluster]:
    """A cluster with a release, and a Service with the policy Local and a Pod on each node."""
    try:
        shared_cluster.install()
        shared_cluster.configure(text=POOL_YAML)
        shared_cluster.deploy(APP, [8080], replicas=3, tolerations=DEFAULT_TOLERATIONS)
        shared_cluster.apply(shared_cluster.service_object(APP, externalTrafficPolicy="Local", selector={"app": APP}))
        yield shared_cluster
    finally:
        shared_cluster.kubectl("delete", "deployment", APP, "--ignore-not-found")
        shared_cluster.clean()


@pytest.fixture
def ip(live: Cluster) -> str:
    address = live.wait_address(APP)
    live.wait_response(address, 80)
    assert len({p["spec"]["nodeName"] for p in app_pods(live)}) > 1, "the IP needs a standby"
    time.sleep(2)  # the standby must have learned who the owner is
    return address


def app_pods(cluster: Cluster) -> list[dict[str, Any]]:
    return cluster.api.items(f"{CORE}/default/pods", labels=f"app={APP}")


def speaker_pod(cluster: Cluster, node: Node) -> dict[str, Any]:
    return next(p for p in cluster.program_pods("speaker") if p["spec"]["nodeName"] == node.name)


def container(pod: dict[str, Any]) -> dict[str, Any]:
    return pod["status"]["containerStatuses"][0]


def send_signal(cluster: Cluster, pod: dict[str, Any], signal: str) -> None:
    """Signals the Pod's container without the kubelet."""
    cluster.machines[pod["spec"]["nodeName"]].run("ctr", "-n", "k8s.io", "tasks", "kill", "--signal", signal,
                                                  container(pod)["containerID"].removeprefix("containerd://"))


def test_rolling_update_with_a_slow_image_pull_resets_nothing(live: Cluster, ip: str) -> None:
    try:
        with slow_registry(live, live.tars[1], PULL_S) as image, traffic(live, ip) as impact:
            started = time.monotonic()
            speaker = {"name": "speaker", "image": image, "imagePullPolicy": "IfNotPresent"}  # the default image has Never
            live.kubectl("patch", "daemonset/metallb-speaker", "-n", NAMESPACE,
                         "-p", json.dumps({"spec": {"template": {"spec": {"containers": [speaker]}}}}))
            live.kubectl("rollout", "status", "daemonset/metallb-speaker", "-n", NAMESPACE, "--timeout=240s", timeout=250)
            assert time.monotonic() - started > len(live.nodes) * PULL_S
    finally:
        # A node of this cluster loses its images in a reboot, and could not pull this one again.
        live.kubectl("rollout", "undo", "daemonset/metallb-speaker", "-n", NAMESPACE)
        wait_rollout(live)
    assert_undisturbed(impact)


def test_speaker_that_crashes_three_times_resets_nothing(live: Cluster, ip: str) -> None:
    """The kubelet restarts the container at once, then after 10 s, and then after 20 s."""
    node = owner(live, ip)
    before = container(speaker_pod(live, node))["restartCount"]

    def restarted(times: int) -> bool | NotYet:
        pod = speaker_pod(live, node)
        return container(pod)["restartCount"] == before + times and is_ready(pod) or NotYet(container(pod))
    with traffic(live, ip) as impact:
        for n in (1, 2, 3):
            send_signal(live, speaker_pod(live, node), "SIGKILL")
            live.wait_for("the speaker runs again", lambda: restarted(n), 90, 0.2)
    assert_undisturbed(impact)


def test_reboot_without_a_drain_costs_less_than_a_second(live: Cluster, ip: str) -> None:
    """As with systemd: the kubelet stops first, then the containers get SIGTERM, and the kernel stays up for some seconds."""
    node = owner(live, ip)
    machine = live.machines[node.name]
    pods = [speaker_pod(live, node), *(p for p in app_pods(live) if p["spec"]["nodeName"] == node.name)]
    try:
        with traffic(live, ip) as impact:
            machine.kubelet.stop()
            for pod in pods:
                send_signal(live, pod, "SIGTERM")
            time.sleep(5)
            node.unplug()
            machine.kill()
            time.sleep(2)
    finally:
        node.plug()
        if machine.alive:
            machine.kill()
        live.power_on(machine)
        live.wait_nodes()
        wait_rollout(live)
    assert impact.outage_ms < 1000 and impact.moves == 1, impact
