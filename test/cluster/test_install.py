# SPDX-License-Identifier: Apache-2.0
"""Tests both installation methods: Helm with default values, and `kubectl apply` of the manifest. Each must yield reachable IPs, and the
Pods must run with only the privileges that the chart requests."""

import re
from typing import Any

from test.chart.chart import CHART
from test.cluster.cluster import CORE, Cluster
from test.lab.lab import NAMESPACE
from test.lab.process import NotYet
from test.lab.sandbox import ROOT

NET_RAW = 1 << 13
POOL_YAML = """
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: both, namespace: metallb-system}
spec: {addresses: [10.4.11.0/28, "fd00:10:4::b:0-fd00:10:4::b:f"]}
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: both, namespace: metallb-system}
"""


def proc_status(cluster: Cluster, pod: dict[str, Any], program: str) -> dict[str, str]:
    """Returns /proc/PID/status of the Pod's program plus its file descriptor count. Reads them on the node, since the images have no
    shell."""
    node = cluster.machines[pod["spec"]["nodeName"]]
    text = node.run("sh", "-c", f"for d in /proc/[0-9]*; do [ \"$(readlink $d/exe)\" != /{program} ] || "
                                '{ cat $d/status; printf "descriptors:\\t%s\\n" "$(ls $d/fd | wc -l)"; }; done')
    return dict(line.split(":\t", 1) for line in text.split("\n") if ":\t" in line)


def assert_least_privilege(cluster: Cluster, component: str, capabilities: int) -> None:
    for pod in cluster.program_pods(component):
        found = proc_status(cluster, pod, component)
        assert found["Uid"].split() == ["65534"] * 4, f"{component} runs as {found['Uid']}"
        assert int(found["CapEff"], 16) & ~capabilities == 0 and int(found["CapBnd"], 16) == capabilities, found
        assert found["NoNewPrivs"] == "1" and found["Seccomp"] == "2", found
    if component == "speaker":
        assert int(found["CapPrm"], 16) == NET_RAW, "NET_RAW must come from the file capability; runtimes set no ambient one"


def assert_dual_stack_service_works(cluster: Cluster) -> None:
    """Creates a pool, a Deployment and a dual-stack Service, and checks that both IPs are reachable."""
    cluster.configure(text=POOL_YAML)
    cluster.deploy("web", [8080], replicas=2)
    cluster.apply(cluster.service_object("web", ipFamilyPolicy="RequireDualStack", selector={"app": "web"}))
    cluster.wait_address("web")
    ips = cluster.addresses("web")
    assert sorted(":" in ip for ip in ips) == [False, True], ips
    for ip in ips:
        assert cluster.wait_response(ip, 80).startswith("web-")
        assert (cluster.client.udp(ip, 80, b"twice") or b"").endswith(b" twice")
        assert cluster.client.neighbour(ip) in {n.mac for n in cluster.nodes}


def assert_ready_without_restarts(cluster: Cluster, component: str, count: int) -> None:
    pods = cluster.program_pods(component)
    assert len(pods) == count
    for pod in pods:
        (status,) = pod["status"]["containerStatuses"]
        assert status["ready"] and status["restartCount"] == 0, status
    warnings = [e for e in cluster.api.items(f"{CORE}/{NAMESPACE}/events") if e["type"] == "Warning"
                and e["reason"] in ("BackOff", "Failed", "FailedCreate") and component in e["involvedObject"]["name"]]
    assert not warnings, warnings


def assert_ready_with_least_privilege(cluster: Cluster) -> None:
    for component, count, capabilities in (("controller", 1, 0), ("speaker", 3, NET_RAW)):
        assert_ready_without_restarts(cluster, component, count)
        assert_least_privilege(cluster, component, capabilities)


def assert_pods_match_docs(cluster: Cluster, index: int) -> None:
    """Compares the Pod list with docs/install.md, ignoring name suffixes and ages."""
    def normalize(text: str) -> list[list[str]]:
        text = re.sub(r"(?<=controller)-[a-z0-9]+-[a-z0-9]{5}(?= )|(?<=speaker)-[a-z0-9]{5}(?= )", "-x", text)
        return [re.sub(r"\b\d+s\b", "AGE", line).split() for line in text.strip().split("\n")]
    command = "kubectl get pods -n metallb-system"
    documented = re.findall(rf"^\$ {command}\n(.*?)^```$", (ROOT / "docs/install.md").read_text(), re.M | re.S)

    def matches() -> bool | NotYet:  # `helm --wait` returns while one speaker is still not ready
        output = normalize(cluster.kubectl(*command.split()[1:]))
        return output == normalize(documented[index]) or NotYet(output)
    cluster.wait_for("the Pods match docs/install.md", matches, 60, 0.5)


def test_helm_install_and_wait(cluster: Cluster) -> None:
    output = cluster.install()
    assert "kind: IPAddressPool" in output
    assert_pods_match_docs(cluster, 0)
    assert_dual_stack_service_works(cluster)
    assert_ready_with_least_privilege(cluster)


def test_kubectl_apply(cluster: Cluster) -> None:
    cluster.kubectl("apply", "-f", str(ROOT / "manifests/metallb.yaml"))
    for name in ("deployment/controller", "daemonset/speaker"):
        cluster.kubectl("rollout", "status", name, "-n", NAMESPACE, "--timeout=60s", timeout=70)
    assert_pods_match_docs(cluster, 1)
    assert_dual_stack_service_works(cluster)
    assert_ready_with_least_privilege(cluster)


def test_a_post_quantum_group_alone_serves_the_webhook(cluster: Cluster) -> None:
    """MetalLB accepts this value. The images' OpenSSL has the group, and the API server offers it."""
    cluster.install("--set", "tls.curvePreferences=4588")
    cluster.configure(text=POOL_YAML)
    assert_ready_with_least_privilege(cluster)


def install_with_seccomp_profiles(cluster: Cluster, *args: str) -> None:
    """Follows docs/security.md: copies the profiles to every node, then installs."""
    directory = "/var/lib/kubelet/seccomp/metallb"
    for machine in cluster.machines.values():
        machine.run("mkdir", "-p", directory)
        machine.run("cp", *(f"{CHART}/files/seccomp/{c}.json" for c in ("controller", "speaker")), directory)
    cluster.install("--set", "seccomp.enabled=true", *args)


def test_helm_install_with_the_seccomp_profiles(cluster: Cluster) -> None:
    install_with_seccomp_profiles(cluster)
    assert_dual_stack_service_works(cluster)
    assert_ready_with_least_privilege(cluster)
