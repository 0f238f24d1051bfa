# SPDX-License-Identifier: Apache-2.0
"""Installs the three example users' setups (test/chart/users) on a full cluster as Argo CD would: CRDs first, then the rest. Each test runs
the commands from that user's documents and ends with a client reaching a Service."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from test.chart.chart import CHART_TESTS, Objects, render, umbrella
from test.cluster.cluster import Cluster
from test.lab.lab import NAMESPACE
from test.lab.process import NotYet


def as_argo_cd(cluster: Cluster, found: Objects, namespace: str) -> None:
    """Runs `helm template --include-crds | kubectl apply --server-side` in two steps, retrying the second until all objects are
    accepted."""
    cluster.make_namespace(namespace)
    crds = found.of("CustomResourceDefinition")
    cluster.kubectl("apply", "--server-side", "-f", "-", input=yaml.safe_dump_all(crds))
    cluster.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
    rest = yaml.safe_dump_all(o for o in found if o not in crds)

    def synced() -> bool | NotYet:
        output = cluster.kubectl("apply", "--server-side", "-n", namespace, "-f", "-", input=rest, check=False)
        return "rror" not in output or NotYet(output)
    cluster.wait_for("all objects are applied", synced, 90, 1)
    for name in ("deployment/metallb-controller", "daemonset/metallb-speaker"):
        cluster.kubectl("rollout", "status", name, "-n", namespace, "--timeout=90s", timeout=100)


def rows(text: str) -> list[list[str]]:
    return [line.split() for line in text.strip().split("\n")][1:]


def answered(cluster: Cluster, service: str, port: int) -> str:
    ip = cluster.wait_address(service)
    cluster.wait_response(ip, port)
    assert cluster.client.neighbour(ip) in {n.mac for n in cluster.nodes}
    return ip


def wait_kubectl_output(cluster: Cluster, expected: str, *args: str) -> str:
    """Waits until kubectl's output contains `expected`, and returns the output."""
    def matches() -> str | NotYet:
        text = cluster.kubectl(*args, check=False)
        return text if expected in text else NotYet(text)
    found: str = cluster.wait_for(f"kubectl {' '.join(args)} prints {expected!r}", matches, 30, 0.3)
    return found


def assert_no_forbidden_requests(cluster: Cluster) -> None:
    refused = [e for e in cluster.audit.entries(cluster.audit_start) if e.code == 403 and "metallb" in e.user]
    assert not refused, f"requests were forbidden: {refused[:5]}"


@pytest.fixture
def apps(cluster: Cluster) -> Cluster:
    """Deploys the applications that the users' Services select."""
    cluster.deploy("web-app", [8080])
    cluster.deploy("postgres", [5432])
    cluster.deploy("my-app", [5432])
    return cluster


def test_gitops_user(apps: Cluster) -> None:
    files = CHART_TESTS / "users/gitops"
    as_argo_cd(apps, render(files / "values.yaml", namespace="metallb"), "metallb")
    for name in ("IPAddressPool.yaml", "L2Advertisement.yaml"):
        apps.configure("-n", "metallb", text=(files / name).read_text())
    apps.kubectl("apply", "-f", str(files / "services.yaml"))
    assert {answered(apps, "web-service", 80), answered(apps, "database", 5432)} == {"10.4.11.0", "10.4.11.1"}

    wait_kubectl_output(apps, "10.4.11.0 - 10.4.15.254", "get", "ipaddresspools", "-n", "metallb")
    (pool,) = rows(apps.kubectl("get", "ipaddresspools", "-n", "metallb"))
    assert pool[:3] == ["primary", "true", "false"]
    wait_kubectl_output(apps, "10.4.11.0", "logs", "-n", "metallb", "deployment/metallb-controller")
    found = rows(apps.kubectl("get", "pods", "-n", "metallb", "-l", "app.kubernetes.io/component=speaker"))
    assert [r[1:4] for r in found] == [["1/1", "Running", "0"]] * 3, found

    def counted() -> bool | NotYet:  # the pool status is written at most once a second
        status = apps.api.get("/apis/metallb.io/v1beta1/namespaces/metallb/ipaddresspools/primary")["status"]
        return (status["assignedIPv4"], status["availableIPv4"]) == (2, 1279 - 2) or NotYet(status)
    apps.wait_for("the pool's status counts both addresses", counted, 10)
    assert_no_forbidden_requests(apps)


def test_gitops_user_with_helm_install(apps: Cluster) -> None:
    files = CHART_TESTS / "users/gitops"
    apps.install("-f", str(files / "values.yaml"), namespace="metallb")
    for name in ("IPAddressPool.yaml", "L2Advertisement.yaml"):
        apps.configure("-n", "metallb", text=(files / name).read_text())
    apps.kubectl("apply", "-f", str(files / "services.yaml"))
    answered(apps, "web-service", 80)


def test_homelab_user(apps: Cluster) -> None:
    files = CHART_TESTS / "users/homelab"
    as_argo_cd(apps, render(), NAMESPACE)
    for name in ("ipaddresspool.yaml", "l2advertisement.yaml"):
        apps.configure(text=(files / name).read_text())
    apps.kubectl("apply", "-f", str(files / "services.yaml"))
    assert answered(apps, "my-service", 5432) == "192.168.1.200"
    assert answered(apps, "my-service-at-205", 5432) == "192.168.1.205"

    (row,) = rows(apps.kubectl("get", "svc", "my-service"))
    assert row[:2] == ["my-service", "LoadBalancer"] and row[3] == "192.168.1.200" and row[4].startswith("5432:3")
    found = rows(apps.kubectl("get", "pods", "-n", NAMESPACE))
    assert len(found) == 4 and all(r[1:3] == ["1/1", "Running"] for r in found), found
    for expected in ("nodeAssigned", "IPAllocated", '"192.168.1.200"'):
        wait_kubectl_output(apps, expected, "describe", "svc", "my-service")
    assert "192.168.1.200-192.168.1.220" in apps.kubectl("get", "ipaddresspool", "-n", NAMESPACE)
    assert "default" in apps.kubectl("get", "l2advertisement", "-n", NAMESPACE)
    logs = wait_kubectl_output(apps, "announcing", "logs", "-n", NAMESPACE, "-l", "component=speaker")
    assert any("announcing" in line and "192.168.1.200" in line for line in logs.split("\n")), logs
    arp = apps.client.run("arp", "-a").stdout
    (line,) = [line for line in arp.split("\n") if "192.168.1.200" in line]
    assert any(n.mac in line for n in apps.nodes), arp
    assert_no_forbidden_requests(apps)


REQUESTED_IPS = {"ingress-internal": "192.168.1.241", "ingress-external": "192.168.1.242", "kanidmd": "192.168.1.243",
                 "free": "192.168.1.244"}


def check_umbrella_services(cluster: Cluster) -> None:
    """Creates the umbrella user's Services, one of which requests an IP outside the pool."""
    def service(name: str, ip: str) -> dict[str, Any]:
        return cluster.service_object(name, annotations={"metallb.universe.tf/loadBalancerIPs": ip}, selector={"app": "web-app"})
    cluster.apply([service(name, ip) for name, ip in [*REQUESTED_IPS.items(), ("jellyfin", "192.168.1.231")]])
    for name, ip in REQUESTED_IPS.items():
        assert answered(cluster, name, 80) == ip
    output = wait_kubectl_output(cluster, "AllocationFailed", "describe", "svc", "jellyfin")
    assert "192.168.1.231" in output and '"default"' in output, "the nearest pool is named"
    assert "<pending>" in cluster.kubectl("get", "svc", "jellyfin")


def test_umbrella_chart_user(apps: Cluster, tmp_path: Path) -> None:
    as_argo_cd(apps, render(chart=umbrella(tmp_path)), NAMESPACE)
    check_umbrella_services(apps)
    for component in ("controller", "speaker"):
        for pod in apps.program_pods(component):
            (container,) = pod["spec"]["containers"]
            assert container["resources"] == {"requests": {"cpu": "25m", "memory": "32Mi"}, "limits": {"memory": "64Mi"}}
            probe = container["livenessProbe"]
            assert (probe["periodSeconds"], probe["timeoutSeconds"]) == (30, 5)
            assert pod["status"]["containerStatuses"][0]["restartCount"] == 0
    assert_no_forbidden_requests(apps)


def test_umbrella_chart_user_with_helm_install(apps: Cluster, tmp_path: Path) -> None:
    """On a new cluster Helm rejects a release that holds both a pool and its CRD. The install succeeds once the CRDs exist."""
    chart = umbrella(tmp_path)
    apps.make_namespace(NAMESPACE)
    output = apps.helm("install", "metallb", str(chart), "-n", NAMESPACE, check=False)
    assert "ensure CRDs are installed first" in output, output
    crds = render().of("CustomResourceDefinition")
    apps.kubectl("apply", "--server-side", "-f", "-", input=yaml.safe_dump_all(crds))
    apps.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
    args = ["upgrade", "--install", "metallb", str(chart), "-n", NAMESPACE, "--take-ownership", "--wait", "--timeout=120s"]

    def installed() -> bool | NotYet:  # retry until the webhooks are reachable
        output = apps.helm(*args, check=False)
        return "STATUS: deployed" in output or NotYet(output)
    apps.wait_for("helm has installed the release", installed, 120, 1)
    apps.apply(apps.service_object("ingress", selector={"app": "web-app"}))
    assert answered(apps, "ingress", 80) == "192.168.1.240"


