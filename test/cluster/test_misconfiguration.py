# SPDX-License-Identifier: Apache-2.0
"""Installations that are wrong, or not alone: the programs say what is wrong and what to do, keep running where they can, and
readiness tells the truth."""
from __future__ import annotations

import json
import time
from typing import Any

import yaml

from test.chart import upstream
from test.chart.chart import CHART, Objects, render
from test.cluster.cluster import CORE, Cluster
from test.cluster.node import PAUSE
from test.cluster.test_install import KINDS, answers_in_both_families
from test.lab.lab import NAMESPACE
from test.lab.process import Not

OLD_CONFIG = """
address-pools:
- name: default
  protocol: layer2
  addresses: [192.168.1.240-192.168.1.250]
"""
ROLES = ("ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding")


def lines(cluster: Cluster, component: str, namespace: str = NAMESPACE, **fields: Any) -> list[dict[str, Any]]:
    """Log lines of all pods of a component that have these fields."""
    found = []
    for text in cluster.kubectl("logs", "-n", namespace, "-l", f"component={component}", "--tail=-1", check=False).split("\n"):
        if text.startswith("{"):
            line = json.loads(text)
            if all(line.get(k) == v for k, v in fields.items()):
                found.append(line)
    return found


def warns(cluster: Cluster, component: str, words: str, **kw: Any) -> dict[str, Any]:
    """The first line above info with these words; there must not be many."""
    def said() -> list[dict[str, Any]] | Not:
        found = lines(cluster, component, **kw)
        return [line for line in found if line["level"] in ("warn", "error") and words in json.dumps(line)] or Not(
            [line for line in found if line["level"] in ("warn", "error")])
    found = cluster.wait_for(f"the {component} says {words!r}", said, 60, 0.5)
    assert len(found) < 20, found
    first: dict[str, Any] = found[0]
    return first


def ready(cluster: Cluster, component: str, want: bool, count: int) -> None:
    def state() -> bool | Not:
        pods = cluster.program_pods(component)
        found = [s["ready"] for p in pods for s in p["status"].get("containerStatuses", [])]
        return found == [want] * count or Not(found)
    cluster.wait_for(f"{count} of {component} say ready={want}", state, 90, 0.5)


def test_kinds_of_an_older_release(cluster: Cluster) -> None:
    """Without conditions in a pool's status, without ConfigurationState: everything works but for what has no place."""
    cluster.make_namespace(NAMESPACE)
    kinds = upstream.kinds(Objects(render().of("CustomResourceDefinition")), cluster.ca)
    cluster.kubectl("apply", "--server-side", "-f", "-", input=yaml.safe_dump_all(kinds))
    cluster.install("--set", "crds.enabled=false")
    answers_in_both_families(cluster)
    for component, count in (("controller", 1), ("speaker", 3)):
        line = warns(cluster, component, "the ConfigurationState cannot be kept")
        assert "CustomResourceDefinitions" in line["mend"], line
        ready(cluster, component, True, count)
    since = cluster.audit.mark()
    time.sleep(5)
    mine = [e for e in cluster.audit.writes(since) if "metallb" in e.user and e.resource.startswith("ipaddresspools")]
    assert len(mine) <= 1, "what is pruned is not written again and again"


def test_roles_are_missing_and_come(cluster: Cluster) -> None:
    cluster.make_namespace(NAMESPACE)
    cluster.helm("install", "metallb", str(CHART), "-n", NAMESPACE, "--set", "rbac.create=false")
    ready(cluster, "controller", False, 1)
    line = warns(cluster, "controller", "forbidden")
    assert "cannot" in json.dumps(line), line
    roles = [o for o in render() if o["kind"] in ROLES]
    cluster.kubectl("apply", "-n", NAMESPACE, "-f", "-", input=yaml.safe_dump_all(roles))
    ready(cluster, "controller", True, 1)
    ready(cluster, "speaker", True, 3)
    answers_in_both_families(cluster)
    assert sum(p["status"]["containerStatuses"][0]["restartCount"] for p in cluster.program_pods("controller")) == 0


def test_the_memberlist_secret_is_deleted(cluster: Cluster) -> None:
    """A new pod cannot start without it; the controller makes another one."""
    cluster.install()
    old = cluster.api.get(f"{CORE}/{NAMESPACE}/secrets/metallb-memberlist")["metadata"]["uid"]
    cluster.kubectl("delete", "secret", "metallb-memberlist", "-n", NAMESPACE)
    warns(cluster, "controller", "memberlist secret was deleted")
    new = cluster.wait_for("it is there again", lambda: cluster.api.find(f"{CORE}/{NAMESPACE}/secrets/metallb-memberlist"), 30)
    assert new["metadata"]["uid"] != old
    cluster.kubectl("rollout", "restart", "daemonset/metallb-speaker", "-n", NAMESPACE)
    cluster.kubectl("rollout", "status", "daemonset/metallb-speaker", "-n", NAMESPACE, "--timeout=120s", timeout=130)
    answers_in_both_families(cluster)


def imitation(namespace: str, component: str, kind: str) -> dict[str, Any]:
    """A workload with the names and labels of MetalLB's chart, and a program that does nothing."""
    labels = {"app.kubernetes.io/name": "metallb", "app.kubernetes.io/instance": "old", "app.kubernetes.io/component": component}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": f"old-{component}", "namespace": namespace},
            "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": {
                "terminationGracePeriodSeconds": 0, "containers": [{"name": component, "image": PAUSE}]}}}}


def test_what_was_left_behind_is_named(cluster: Cluster) -> None:
    """A MetalLB that still runs, in another namespace, and a ConfigMap that it read long ago."""
    cluster.make_namespace("metallb")
    cluster.apply([imitation("metallb", "controller", "Deployment"), imitation("metallb", "speaker", "DaemonSet")])
    cluster.kubectl("rollout", "status", "deployment/old-controller", "-n", "metallb", "--timeout=60s")
    cluster.make_namespace(NAMESPACE)
    cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config", "namespace": NAMESPACE},
                   "data": {"config": OLD_CONFIG}})
    cluster.install()
    line = warns(cluster, "controller", "another controller gives out addresses")
    assert line["whose"] == "MetalLB" and line["namespace"] == "metallb" and line["pod"].startswith("old-controller"), line
    line = warns(cluster, "controller", "ConfigMap")
    assert line["configmap"] == "config" and "IPAddressPool" in line["msg"], line
    answers_in_both_families(cluster)
    ready(cluster, "controller", True, 1)


def test_who_may_not_look_for_others(cluster: Cluster) -> None:
    """rbac.findOthers=false: what else was left behind is named, and the refusals are no complaint."""
    cluster.make_namespace(NAMESPACE)
    cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config", "namespace": NAMESPACE},
                   "data": {"config": OLD_CONFIG}})
    cluster.install("--set", "rbac.findOthers=false")
    warns(cluster, "controller", "ConfigMap", configmap="config")
    assert not [line for line in lines(cluster, "controller") if "forbidden" in json.dumps(line)]
    ready(cluster, "controller", True, 1)


def test_two_releases_in_one_cluster(cluster: Cluster) -> None:
    """Helm refuses the second; who makes it by hand nevertheless is told by both."""
    cluster.install()
    cluster.make_namespace("metallb")
    said = cluster.helm("install", "second", str(CHART), "-n", "metallb", check=False)
    assert "invalid ownership metadata" in said and NAMESPACE in said
    second = [o for o in render(release="second", namespace="metallb")
              if o["kind"] not in ("CustomResourceDefinition", "ValidatingWebhookConfiguration", "DaemonSet")]
    cluster.kubectl("apply", "-n", "metallb", "-f", "-", input=yaml.safe_dump_all(second))
    cluster.kubectl("rollout", "status", "deployment/second-metallb-controller", "-n", "metallb", "--timeout=60s")
    line = warns(cluster, "controller", "another controller gives out addresses", namespace="metallb")
    assert line["whose"] == "another release of this program" and line["namespace"] == NAMESPACE, line
    cluster.kubectl("delete", "deployment/second-metallb-controller", "-n", "metallb")
    cluster.configure(text=KINDS)
    answers_in_both_families(cluster)
