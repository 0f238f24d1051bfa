# SPDX-License-Identifier: Apache-2.0
"""Only the images of a MetalLB that is there are changed: our programs run under its own arguments, environment, probes, mounts,
roles and kinds, say what these do not allow, and do their work."""
from __future__ import annotations

import json
from typing import Any

import pytest
import yaml

from test.chart import upstream
from test.chart.chart import Objects, render
from test.cluster.cluster import CORE, Cluster
from test.cluster.test_install import answers_in_both_families
from test.lab.lab import NAMESPACE
from test.lab.process import Not

SAID = {"controller": ["may not patch a status", "may not use Leases", "services get no condition metallb.io/Announced"],
        "speaker": ["the usual interfaces are excluded"]}


def warnings(cluster: Cluster, component: str) -> list[dict[str, Any]]:
    found = []
    for pod in cluster.program_pods(component):
        text = cluster.kubectl("logs", "-n", NAMESPACE, pod["metadata"]["name"], "--tail=-1", check=False)
        lines = [json.loads(line) for line in text.split("\n") if line.startswith("{")]
        found += [line for line in lines if line["level"] in ("warn", "error")]
    return found


def leads(cluster: Cluster) -> bool:
    return any('"event":"leader"' in cluster.kubectl("logs", "-n", NAMESPACE, pod["metadata"]["name"], check=False)
               for pod in cluster.program_pods("controller"))


def whole(cluster: Cluster, component: str, count: int) -> bool | Not:
    pods = cluster.program_pods(component)
    state = [(p["metadata"]["name"], s["ready"]) for p in pods for s in p["status"].get("containerStatuses", [])]
    return len(pods) == len(state) == count and all(ready for _, ready in state) or Not(state)


@pytest.mark.parametrize("era", upstream.ERAS)
def test_our_images_under_their_manifests(cluster: Cluster, era: str) -> None:
    ours = render()
    release = upstream.Theirs(era, {c: ours.container(k)["image"] for k, c in (("Deployment", "controller"), ("DaemonSet", "speaker"))})
    cluster.make_namespace(NAMESPACE)
    kinds = upstream.kinds(Objects(ours.of("CustomResourceDefinition")), cluster.ca, era)
    cluster.kubectl("apply", "--server-side", "-f", "-", input=yaml.safe_dump_all(kinds))
    cluster.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
    cluster.apply(release.objects(ours))
    for name in (f"deployment/{release.prefix}controller", f"daemonset/{release.prefix}speaker"):
        cluster.kubectl("rollout", "status", name, "-n", NAMESPACE, "--timeout=120s", timeout=130)
    # That these roles know no Leases is believed after some seconds; the probes of 0.14 do not wait for it.
    cluster.wait_for("the controller leads", lambda: leads(cluster), 15, 0.5)
    answers_in_both_families(cluster)
    for component, count in (("controller", 1), ("speaker", 3)):
        assert whole(cluster, component, count)
        assert not any(p["status"]["containerStatuses"][0]["restartCount"] for p in cluster.program_pods(component))

        def all_said(component: str = component) -> list[str] | Not:
            found = [json.dumps(line) for line in warnings(cluster, component)]
            left = [words for words in SAID[component] if not any(words in line for line in found)]
            return Not((left, found)) if left else found
        found = cluster.wait_for(f"the {component} says what is missing", all_said, 60, 0.5)
        assert len(found) < 20 * count, found
    node = cluster.nodes[0]
    status, page = cluster.http(node.place, 9120 if release.new else 7472, "/metrics")
    assert (status == 200 and "process_resident_memory_bytes" in page) == (not release.new), (status, page[:200])

    # The next pod may come before the last one is gone: their grace is nothing at all, or two seconds.
    (pod,) = [p for p in cluster.program_pods("speaker") if p["spec"]["nodeName"] == node.name]
    cluster.api.delete(f"{CORE}/{NAMESPACE}/pods/{pod['metadata']['name']}")
    cluster.wait_for("it is replaced", lambda: pod["metadata"]["uid"] not in {
        p["metadata"]["uid"] for p in cluster.program_pods("speaker")} and whole(cluster, "speaker", 3), 60, 0.5)
    for ip in cluster.addresses("web"):
        assert cluster.ask(ip, 80).startswith("web-")
