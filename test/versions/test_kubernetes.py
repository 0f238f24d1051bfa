# SPDX-License-Identifier: Apache-2.0
"""Runs the main job on the oldest and the newest supported Kubernetes, installed from the manifest and from the chart.

The API server and kube-proxy have the version under test. `test/deps --versions` provides them."""

import json
import os
import re
from collections.abc import Iterator

import pytest

from test.lab.api import ApiError
from test.lab.doc_commands import blocks, run_doc_command
from test.lab.lab import NAMESPACE, Lab, tool
from test.lab.process import NotYet
from test.lab.sandbox import ROOT

VERSIONS = {"oldest": "1.25", "newest": "1.37"}
PROXY_MODES = {"oldest": "iptables", "newest": "nftables"}  # 1.25 has no nftables mode
POOL = ("10.4.11.0-10.4.11.15", "fd00:10:4:0:cafe::/120")


def run(lab: Lab, *argv: str) -> str:
    """Runs a client of the API server, and returns its output including warnings."""
    r = lab.sandbox.run(list(argv), netns=lab.cp.name, check=False, timeout=120,
                        env={"KUBECONFIG": str(lab.kubeconfig), "PATH": f"{lab.build}:{os.environ['PATH']}"})
    assert r.returncode == 0, r.stdout + r.stderr
    return r.stdout + r.stderr


def install(lab: Lab, method: str) -> None:
    if method == "manifest":
        lab.kubectl("apply", "--validate=strict", "--warnings-as-errors", "-f", str(ROOT / "manifests/metallb.yaml"))
    else:
        out = run(lab, tool("helm"), "install", "metallb", str(ROOT / "charts/metallb"), "-n", NAMESPACE, "--create-namespace")
        assert not re.search(r"unknown field|deprecated in v1", out), out
    lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=60s")


@pytest.fixture(scope="module", params=[(k, m) for k in VERSIONS for m in ("manifest", "chart")], ids="-".join)
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    kubernetes, method = request.param
    with Lab(nodes=2, kubernetes=kubernetes, proxy_mode=PROXY_MODES[kubernetes], manifests=None,
             prefix="metallb-" if method == "chart" else "", api_args=["--enable-aggregator-routing=true"]) as lab:
        install(lab, method)
        lab.webhook_endpoints()
        if kubernetes == "oldest":  # this API server finds a webhook through Endpoints, not EndpointSlices
            lab.api.create(f"/api/v1/namespaces/{NAMESPACE}/endpoints", {
                "metadata": {"name": "metallb-webhook-service"},
                "subsets": [{"addresses": [{"ip": lab.cp.ip}], "ports": [{"port": 9443}]}]})
        lab.start_programs(["--failback-delay=0"])
        lab.web = [lab.pod(f"web{n}", n) for n in (1, 2)]
        lab.wait_for("the API server calls the webhook", lambda: webhook_is_reachable(lab), 30, 0.3)
        lab.advertisement("lan")
        lab.service("web", lab.web, ipFamilyPolicy="RequireDualStack", externalTrafficPolicy="Local")
        lab.wait_address("web")
        yield lab


def webhook_is_reachable(lab: Lab) -> bool | NotYet:
    """Creates the pool. The API server learns the webhook's CA shortly after the controller is ready."""
    try:
        lab.pool("lan", *POOL)
    except ApiError as e:
        return NotYet(e)
    return True


def wait_reachable(lab: Lab, *pods: str) -> None:
    for ip in lab.addresses("web"):
        lab.wait_for(f"the client reaches one of {pods} at {ip}", lambda ip=ip: any(p in (lab.client.curl(ip) or "") for p in pods), 30)


def test_kubernetes_has_the_expected_version(lab: Lab) -> None:
    expected = f"v{VERSIONS[lab.kubernetes]}."
    assert lab.api.get("/version")["gitVersion"].startswith(expected)
    assert expected in run(lab, tool("kube-proxy", lab.kubernetes), "--version")


def test_the_chart_requires_the_oldest_tested_version() -> None:
    assert f'kubeVersion: ">= {VERSIONS["oldest"]}.0-0"' in (ROOT / "charts/metallb/Chart.yaml").read_text()


def test_a_client_connects_over_ipv4_and_ipv6(lab: Lab) -> None:
    assert lab.addresses("web") == ["10.4.11.0", "fd00:10:4:0:cafe::"]
    wait_reachable(lab, "web1", "web2")
    lab.wait_announced()
    lab.wait_for("the pool's status counts the IP", lambda: lab.pool_status("lan").get("assignedIPv4") == 1)
    lab.wait_for("the Service has events", lambda: {"IPAllocated", "nodeAssigned"} <= {e["reason"] for e in lab.events("web")})


def test_the_webhook_rejects_an_overlapping_pool(lab: Lab) -> None:
    with pytest.raises(ApiError, match="admission webhook .* denied the request.*overlaps"):
        lab.pool("second", "10.4.11.8/29")


def test_the_plugin_names_the_announcing_node(lab: Lab) -> None:
    node = lab.node_of_mac(lab.client.wait_owner(lab.wait_address("web"), tails=lab.tails))
    lab.wait_announced()
    kubectl = tool("kubectl", lab.kubernetes)
    assert node.name in run(lab, kubectl, "metallb", "why", "web").split("\n")[0]
    assert "10.4.11.0" in run(lab, kubectl, "metallb", "status")


def test_the_backup_has_only_loadbalancer_services(lab: Lab) -> None:
    r = run_doc_command(lab, blocks("operate.md", "Backup and restore", "sh")[0], lab.dir)
    assert r.returncode == 0, r.stderr
    (line,) = (lab.dir / "services.txt").read_text().splitlines()
    assert line.startswith("default web ") and '"metallb.io/assigned-ips": "10.4.11.0' in line


def test_no_request_is_invalid_or_deprecated(lab: Lab) -> None:
    lab.wait_announced()
    requests = [r for r in map(json.loads, (lab.dir / "audit.log").read_text().split("\n")[:-1])
                if r["user"]["username"].startswith(f"system:serviceaccount:{NAMESPACE}:")]
    assert requests
    assert [(r["verb"], r["requestURI"], r.get("responseStatus")) for r in requests
            if r.get("responseStatus", {}).get("code") in (400, 403, 415, 422) or "k8s.io/deprecated" in r.get("annotations", {})] == []


def test_the_other_node_takes_over_after_a_power_loss(lab: Lab) -> None:
    wait_reachable(lab, "web1", "web2")
    failed = lab.node_of_mac(lab.client.wait_owner(lab.wait_address("web"), tails=lab.tails))
    (survivor,) = (pod for pod in lab.web if pod.node is not failed)
    failed.power_off()
    wait_reachable(lab, survivor.name)
