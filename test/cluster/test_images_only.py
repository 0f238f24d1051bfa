# SPDX-License-Identifier: Apache-2.0
"""Replaces only the images of an upstream MetalLB installation. The programs must work with the upstream arguments, environment, probes,
mounts, roles and CRDs, and must log what those do not allow."""

import json
from typing import Any

import pytest
import yaml

from test.chart import upstream
from test.chart.chart import Objects, render
from test.cluster.cluster import CORE, Cluster
from test.cluster.test_install import assert_dual_stack_service_works
from test.lab.lab import NAMESPACE
from test.lab.process import NotYet

EXPECTED_WARNINGS = {"controller": ["no RBAC permission to patch a status", "no RBAC permission to use Leases",
                                    "no condition metallb.io/Announced"],
                     "speaker": ["using the default list of excluded interfaces"]}


def warnings(cluster: Cluster, component: str) -> list[dict[str, Any]]:
    found = []
    for pod in cluster.program_pods(component):
        text = cluster.kubectl("logs", "-n", NAMESPACE, pod["metadata"]["name"], "--tail=-1", check=False)
        lines = [json.loads(line) for line in text.split("\n") if line.startswith("{")]
        found += [line for line in lines if line["level"] in ("warn", "error")]
    return found


def has_leader(cluster: Cluster) -> bool:
    return any('"event":"leader"' in cluster.kubectl("logs", "-n", NAMESPACE, pod["metadata"]["name"], check=False)
               for pod in cluster.program_pods("controller"))


def all_ready(cluster: Cluster, component: str, count: int) -> bool | NotYet:
    pods = cluster.program_pods(component)
    state = [(p["metadata"]["name"], s["ready"]) for p in pods for s in p["status"].get("containerStatuses", [])]
    return len(pods) == len(state) == count and all(ready for _, ready in state) or NotYet(state)


@pytest.mark.parametrize("version", upstream.UPSTREAM_VERSIONS)
def test_images_work_with_upstream_manifests(cluster: Cluster, version: str) -> None:
    rendered = render()
    release = upstream.UpstreamRelease(version, {c: rendered.container(k)["image"]
                                                 for k, c in (("Deployment", "controller"), ("DaemonSet", "speaker"))})
    cluster.make_namespace(NAMESPACE)
    crds = upstream.crds(Objects(rendered.of("CustomResourceDefinition")), cluster.ca, version)
    cluster.kubectl("apply", "--server-side", "-f", "-", input=yaml.safe_dump_all(crds))
    cluster.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
    cluster.apply(release.objects(rendered))
    for name in (f"deployment/{release.prefix}controller", f"daemonset/{release.prefix}speaker"):
        cluster.kubectl("rollout", "status", name, "-n", NAMESPACE, "--timeout=120s", timeout=130)
    # The controller needs some seconds to conclude that these roles lack Leases, and the 0.14 probes do not wait for that.
    cluster.wait_for("the controller leads", lambda: has_leader(cluster), 15, 0.5)
    assert_dual_stack_service_works(cluster)
    for component, count in (("controller", 1), ("speaker", 3)):
        assert all_ready(cluster, component, count)
        assert not any(p["status"]["containerStatuses"][0]["restartCount"] for p in cluster.program_pods(component))

        def all_logged(component: str = component) -> list[str] | NotYet:
            found = [json.dumps(line) for line in warnings(cluster, component)]
            left = [text for text in EXPECTED_WARNINGS[component] if not any(text in line for line in found)]
            return NotYet((left, found)) if left else found
        found = cluster.wait_for(f"the {component} logs what is missing", all_logged, 60, 0.5)
        assert len(found) < 20 * count, found
    node = cluster.nodes[0]
    status, page = cluster.http(node.host, 9120 if release.is_0_16 else 7472, "/metrics")
    assert (status == 200 and "process_resident_memory_bytes" in page) == (not release.is_0_16), (status, page[:200])

    # The new Pod may start before the old one is gone, because the upstream grace period is zero or two seconds.
    (pod,) = [p for p in cluster.program_pods("speaker") if p["spec"]["nodeName"] == node.name]
    cluster.api.delete(f"{CORE}/{NAMESPACE}/pods/{pod['metadata']['name']}")
    cluster.wait_for("the speaker Pod is replaced", lambda: pod["metadata"]["uid"] not in {
        p["metadata"]["uid"] for p in cluster.program_pods("speaker")} and all_ready(cluster, "speaker", 3), 60, 0.5)
    for ip in cluster.addresses("web"):
        assert cluster.wait_response(ip, 80).startswith("web-")
