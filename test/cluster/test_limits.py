# SPDX-License-Identifier: Apache-2.0
"""Checks that a 32 MiB limit per program is enough for 1,000 Services, with network policies enabled."""

import pytest
import yaml

from test.cluster.cluster import Cluster
from test.cluster.test_install import POOL_YAML
from test.lab.lab import NAMESPACE
from test.lab.process import NotYet

N = 1000
VALUES = {
    "controller": {"resources": {"requests": {"memory": "16Mi"}, "limits": {"memory": "32Mi"}}},
    "speaker": {"resources": {"requests": {"memory": "16Mi"}, "limits": {"memory": "32Mi"}}},
    "networkpolicies": {"enabled": True, "defaultDeny": True},
}


@pytest.mark.last
def test_32_mib_are_enough_for_1000_services(shared_cluster: Cluster) -> None:
    """Runs last and skips cleanup, because deleting this many objects is slower than discarding the cluster."""
    cluster = shared_cluster
    values = cluster.dir / "values.yaml"
    values.write_text(yaml.safe_dump(VALUES))
    cluster.install("-f", str(values))
    policies = cluster.kubectl("get", "networkpolicies", "-n", NAMESPACE, "-o", "name").split()
    assert [name.split("/")[1] for name in policies] == ["controller", "default-deny", "metallb-test"]
    cluster.configure(text=POOL_YAML.replace("10.4.11.0/28", "10.4.8.0/22"))
    cluster.deploy("web", [8080])
    for n in range(N):
        cluster.api.create("/api/v1/namespaces/default/services", cluster.service_object(
            f"s{n}", selector={"app": "web"}, allocateLoadBalancerNodePorts=False))

    def all_have() -> bool | NotYet:
        left = [s for s in cluster.api.items("/api/v1/namespaces/default/services")
                if s["spec"]["type"] == "LoadBalancer" and not s["status"]["loadBalancer"].get("ingress")]
        return not left or NotYet(f"{len(left)} wait, such as {left[0]['metadata']['name']}")
    cluster.wait_for("all have addresses", all_have, 120, 1)
    for n in (0, N // 2, N - 1):
        cluster.wait_response(cluster.addresses(f"s{n}")[0], 80, 120)
    for component in ("controller", "speaker"):
        for pod in cluster.program_pods(component):
            (status,) = pod["status"]["containerStatuses"]
            assert status["ready"] and status["restartCount"] == 0, status
