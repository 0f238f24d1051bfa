# SPDX-License-Identifier: Apache-2.0
"""Tests broken and duplicate installations. The programs must log the problem and the fix, keep running where possible, and report
readiness accurately."""

import json
import time
from typing import Any

import yaml

from test.chart import upstream
from test.chart.chart import CHART, Objects, render
from test.cluster.cluster import CORE, Cluster
from test.cluster.node import PAUSE
from test.cluster.test_install import POOL_YAML, assert_dual_stack_service_works
from test.lab.lab import NAMESPACE
from test.lab.process import NotYet

OLD_CONFIG = """
address-pools:
- name: default
  protocol: layer2
  addresses: [192.168.1.240-192.168.1.250]
"""
ROLES = ("ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding")


def lines(cluster: Cluster, component: str, namespace: str = NAMESPACE, **fields: Any) -> list[dict[str, Any]]:
    """Returns the log lines with these fields from all Pods of a component."""
    found = []
    for text in cluster.kubectl("logs", "-n", namespace, "-l", f"component={component}", "--tail=-1", check=False).split("\n"):
        if text.startswith("{"):
            line = json.loads(text)
            if all(line.get(k) == v for k, v in fields.items()):
                found.append(line)
    return found


def wait_warning(cluster: Cluster, component: str, expected: str, **kw: Any) -> dict[str, Any]:
    """Waits for a warning or error that contains `expected`, and returns the first. Asserts that the line is not repeated often."""
    def reported() -> list[dict[str, Any]] | NotYet:
        found = lines(cluster, component, **kw)
        return [line for line in found if line["level"] in ("warn", "error") and expected in json.dumps(line)] or NotYet(
            [line for line in found if line["level"] in ("warn", "error")])
    found = cluster.wait_for(f"the {component} logs {expected!r}", reported, 60, 0.5)
    assert len(found) < 20, found
    first: dict[str, Any] = found[0]
    return first


def wait_readiness(cluster: Cluster, component: str, want: bool, count: int) -> None:
    def state() -> bool | NotYet:
        pods = cluster.program_pods(component)
        found = [s["ready"] for p in pods for s in p["status"].get("containerStatuses", [])]
        return found == [want] * count or NotYet(found)
    cluster.wait_for(f"{count} {component} Pods have ready={want}", state, 90, 0.5)


def test_works_with_crds_of_an_older_release(cluster: Cluster) -> None:
    """Old CRDs lack pool conditions and ConfigurationState. Everything else must still work."""
    cluster.make_namespace(NAMESPACE)
    crds = upstream.crds(Objects(render().of("CustomResourceDefinition")), cluster.ca)
    cluster.kubectl("apply", "--server-side", "-f", "-", input=yaml.safe_dump_all(crds))
    cluster.install("--set", "crds.enabled=false")
    assert_dual_stack_service_works(cluster)
    for component, count in (("controller", 1), ("speaker", 3)):
        line = wait_warning(cluster, component, "cannot update the ConfigurationState")
        assert "the CRD is not installed" in line["mend"], line
        wait_readiness(cluster, component, True, count)
    since = cluster.audit.mark()
    time.sleep(5)
    pool_writes = [e for e in cluster.audit.writes(since) if "metallb" in e.user and e.resource.startswith("ipaddresspools")]
    assert len(pool_writes) <= 1, "pruned fields must not be rewritten repeatedly"


def test_recovers_when_missing_roles_are_added(cluster: Cluster) -> None:
    cluster.make_namespace(NAMESPACE)
    cluster.helm("install", "metallb", str(CHART), "-n", NAMESPACE, "--set", "rbac.create=false")
    wait_readiness(cluster, "controller", False, 1)
    line = wait_warning(cluster, "controller", "forbidden")
    assert "cannot" in json.dumps(line), line
    roles = [o for o in render() if o["kind"] in ROLES]
    cluster.kubectl("apply", "-n", NAMESPACE, "-f", "-", input=yaml.safe_dump_all(roles))
    wait_readiness(cluster, "controller", True, 1)
    wait_readiness(cluster, "speaker", True, 3)
    assert_dual_stack_service_works(cluster)
    assert sum(p["status"]["containerStatuses"][0]["restartCount"] for p in cluster.program_pods("controller")) == 0


def test_deleted_memberlist_secret_is_recreated(cluster: Cluster) -> None:
    """A new speaker Pod cannot start without the Secret, so the controller recreates the Secret."""
    cluster.install()
    old = cluster.api.get(f"{CORE}/{NAMESPACE}/secrets/metallb-memberlist")["metadata"]["uid"]
    cluster.kubectl("delete", "secret", "metallb-memberlist", "-n", NAMESPACE)
    wait_warning(cluster, "controller", "memberlist Secret was deleted")
    new = cluster.wait_for("the Secret is recreated", lambda: cluster.api.find(f"{CORE}/{NAMESPACE}/secrets/metallb-memberlist"), 30)
    assert new["metadata"]["uid"] != old
    cluster.kubectl("rollout", "restart", "daemonset/metallb-speaker", "-n", NAMESPACE)
    cluster.kubectl("rollout", "status", "daemonset/metallb-speaker", "-n", NAMESPACE, "--timeout=120s", timeout=130)
    assert_dual_stack_service_works(cluster)


def fake_upstream_workload(namespace: str, component: str, kind: str) -> dict[str, Any]:
    """Returns a workload with the names and labels of the upstream chart, running a program that does nothing."""
    labels = {"app.kubernetes.io/name": "metallb", "app.kubernetes.io/instance": "old", "app.kubernetes.io/component": component}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": f"old-{component}", "namespace": namespace},
            "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": {
                "terminationGracePeriodSeconds": 0, "containers": [{"name": component, "image": PAUSE}]}}}}


def test_leftover_upstream_installation_is_reported(cluster: Cluster) -> None:
    """The controller reports an upstream MetalLB that still runs in another namespace, and a legacy ConfigMap."""
    cluster.make_namespace("metallb")
    cluster.apply([fake_upstream_workload("metallb", "controller", "Deployment"),
                   fake_upstream_workload("metallb", "speaker", "DaemonSet")])
    cluster.kubectl("rollout", "status", "deployment/old-controller", "-n", "metallb", "--timeout=60s")
    cluster.make_namespace(NAMESPACE)
    cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config", "namespace": NAMESPACE},
                   "data": {"config": OLD_CONFIG}})
    cluster.install()
    line = wait_warning(cluster, "controller", "another controller also assigns IPs")
    assert line["whose"] == "MetalLB" and line["namespace"] == "metallb" and line["pod"].startswith("old-controller"), line
    line = wait_warning(cluster, "controller", "ConfigMap")
    assert line["configmap"] == "config" and "IPAddressPool" in line["msg"], line
    assert_dual_stack_service_works(cluster)
    wait_readiness(cluster, "controller", True, 1)


def test_find_others_false_logs_no_forbidden_errors(cluster: Cluster) -> None:
    """With rbac.findOthers=false the controller still reports the legacy ConfigMap, and does not log the denied requests."""
    cluster.make_namespace(NAMESPACE)
    cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config", "namespace": NAMESPACE},
                   "data": {"config": OLD_CONFIG}})
    cluster.install("--set", "rbac.findOthers=false")
    wait_warning(cluster, "controller", "ConfigMap", configmap="config")
    assert not [line for line in lines(cluster, "controller") if "forbidden" in json.dumps(line)]
    wait_readiness(cluster, "controller", True, 1)


def test_second_release_is_reported(cluster: Cluster) -> None:
    """Helm rejects a second release. If a user applies one manually, the controller logs a warning."""
    cluster.install()
    cluster.make_namespace("metallb")
    output = cluster.helm("install", "second", str(CHART), "-n", "metallb", check=False)
    assert "invalid ownership metadata" in output and NAMESPACE in output
    second = [o for o in render(release="second", namespace="metallb")
              if o["kind"] not in ("CustomResourceDefinition", "ValidatingWebhookConfiguration", "DaemonSet")]
    cluster.kubectl("apply", "-n", "metallb", "-f", "-", input=yaml.safe_dump_all(second))
    cluster.kubectl("rollout", "status", "deployment/second-metallb-controller", "-n", "metallb", "--timeout=60s")
    line = wait_warning(cluster, "controller", "another controller also assigns IPs", namespace="metallb")
    assert line["whose"] == "another metallb-c installation" and line["namespace"] == NAMESPACE, line
    cluster.kubectl("delete", "deployment/second-metallb-controller", "-n", "metallb")
    cluster.configure(text=POOL_YAML)
    assert_dual_stack_service_works(cluster)
