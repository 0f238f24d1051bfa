# SPDX-License-Identifier: Apache-2.0
"""Runs the documented commands that need Pods or a Helm release: all those that test/lab/doc_commands.py does not assign to other tests."""

import re

import pytest

from test.chart.chart import CHART, CHART_TESTS
from test.cluster.cluster import Cluster
from test.cluster.test_bgp import FRRK8S_HEADING
from test.cluster.test_install import POOL_YAML
from test.lab.doc_commands import blocks, commands, run_doc_command
from test.lab.lab import NAMESPACE
from test.lab.sandbox import ROOT

SKIPPED = {
    "kubectl create -f backup.yaml": "needs an empty cluster; covered by test/e2e/docs/test_docs_restore.py",
    "kubectl apply set-last-applied -f FILE": "as above",
    "helm template charts/metallb -f values.yaml": "this helm build needs --kube-version; covered by test/chart/test_values.py",
    "kubectl edit configmap kube-proxy -n kube-system": "kube-proxy is not a Pod here and has no ConfigMap",
    "kubectl rollout restart daemonset/kube-proxy -n kube-system": "as above",
}
UNINSTALL_MANIFESTS = blocks("install.md", "Uninstall", "sh")[1].strip()
REMAINING = [UNINSTALL_MANIFESTS, *dict.fromkeys(c.text for c in commands() if c.needs_cluster and c.heading != FRRK8S_HEADING)]
FOR_MANIFESTS = re.compile(r"manifests|(deploy|deployment|daemonset)/(controller|speaker)\b")  # Helm's names start with the release name


def ensure_installed(cluster: Cluster, name: str) -> None:
    """Installs as documented, with an announced Service, unless already installed. An earlier command may have removed the installation."""
    if cluster.api.find(f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/{name}"):
        return
    cluster.uninstall()
    if name == "controller":
        cluster.kubectl("apply", "-f", str(ROOT / "manifests/metallb.yaml"))
        for workload in ("deployment/controller", "daemonset/speaker"):
            cluster.kubectl("rollout", "status", workload, "-n", NAMESPACE, "--timeout=60s", timeout=70)
    else:
        cluster.install()
    cluster.configure(text=POOL_YAML)
    cluster.apply(cluster.service_object("web", selector={"app": "web"}))
    cluster.wait_response(cluster.wait_address("web"), 80)


@pytest.mark.parametrize("name", ["metallb-controller", "controller"])
def test_commands_work(cluster: Cluster, name: str) -> None:
    """Runs the commands against a Helm release and against the plain manifests."""
    assert SKIPPED.keys() <= set(REMAINING), "a skipped command is no longer in the docs"
    work_dir = cluster.dir / f"reader-of-{name}"
    work_dir.mkdir()
    for file, target in (("charts", CHART.parent), ("manifests", ROOT / "manifests"),
                         ("values.yaml", CHART_TESTS / "users/gitops/values.yaml")):
        (work_dir / file).symlink_to(target)
    cluster.deploy("web", [8080])
    selected = [c for c in REMAINING if c not in SKIPPED and bool(FOR_MANIFESTS.search(c)) == (name == "controller")]
    assert len(selected) >= 2
    for command in selected:
        ensure_installed(cluster, name)
        r = run_doc_command(cluster, command, work_dir, 300)
        assert r.returncode == 0, f"{command}: {r.returncode}\n{r.stdout[-2000:]}{r.stderr[-2000:]}"
