# SPDX-License-Identifier: Apache-2.0
"""Migrates each mode and installation method there and back, and with each fault, while clients open connections."""
from __future__ import annotations

import json
import os
import re
import signal
import subprocess
from pathlib import Path

import pytest
import yaml

from test.chart.chart import render
from test.lab import bgp
from test.lab.lab import NAMESPACE
from test.migrate import stand_in
from test.migrate.site import REGISTRY, Site
from test.release.test_bare_deploy import descendants, start_make
from test.release.workstation import PLAIN, only_error

ALL_NODES = {"node1", "node2", "node3"}


@pytest.mark.parametrize("method,mode,registry,bfd,awk,helm", [
    ("helm", "frr-k8s", "REGISTRY=", False, "original-awk", "helm4"), ("helm", "frr", REGISTRY, False, "mawk", "helm"),
    ("helm", "native", REGISTRY, False, "gawk", "helm4"), ("manifests", "frr-k8s", REGISTRY, True, "gawk", "helm"),
    ("manifests", "frr", REGISTRY, False, "original-awk", "helm"), ("manifests", "native", "REGISTRY=", False, "mawk", "helm")],
    ids=lambda value: value.partition("=")[0] if isinstance(value, str) else None)
def test_there_and_back(site: Site, monkeypatch: pytest.MonkeyPatch, method: str, mode: str, registry: str, bfd: bool, awk: str,
                        helm: str) -> None:
    monkeypatch.setattr(site.user, "programs", {"awk": awk, "helm": helm})
    site.start(method, mode, bfd=bfd)
    names, template = site.names(), site.daemonset()["spec"]["template"]
    with site.serving():
        output = site.make("migrate", registry, "YES=1").stdout
        assert output.index(f"BGP mode: {mode}") < output.index("Open connections are reset") < output.index("Building")
        assert output.count(f"BGP sessions with {site.router.ip};") == 6 and "make migrate-back" in output.splitlines()[-1]
        site.assert_migrated()
        assert "kind: BGPPeer" in (site.backup / "configuration-before-metallb-c.yaml").read_text()
        assert "--log-level=debug" in str(site.daemonset()) or "--failback-delay=0" in str(site.daemonset()), "the user's settings stay"
        if bfd:
            site.router.wait_bfd()
        assert "nothing to migrate" in site.make("migrate").stdout

        site.make("migrate-back", "YES=1")
        assert site.nodes_with_metallb() == ALL_NODES and site.daemonset()["spec"]["template"] == template
        assert names <= site.names() and not any("migration" in name for name in site.names())
        site.assert_settled()
        if bfd:
            site.router.wait_bfd()


def test_nothing_changes_without_consent_or_images_or_if_something_would_be_lost(site: Site) -> None:
    site.start("helm", "frr-k8s")
    pods, names = site.pod_uids(), site.names()

    def refusal(*args: str) -> str:
        r = site.make(*args, check=False)
        assert "Building" not in r.stdout
        return only_error(r)

    check = site.check()
    assert check.returncode == 0 and len(re.findall(r"^\w+ +RBAC", check.stdout, re.M)) == 1, check.stdout
    assert re.search(r"already runs MetalLB.*make migrate.*REGISTRY=none.*use-context", refusal("deploy"))
    assert "add YES=1" in refusal("migrate", REGISTRY)
    assert "no speakers of MetalLB" in refusal("migrate", "NAMESPACE=other")
    assert "the chart rejects the values" in refusal("migrate", "YES=1", "HELM_ARGS=--set speaker.announceRate=1")
    assert "would now create objects (Community)" in refusal("migrate", "YES=1", "HELM_ARGS=--set communities[0].name=a")
    site.cluster.apply(stand_in.frr_configuration("mine", "192.0.2.1"))
    assert f"FRRConfiguration {NAMESPACE}/mine needs FRR-K8s" in refusal("migrate", "YES=1")
    site.cluster.api.delete(f"{stand_in.FRR_CONFIGURATIONS}/mine")
    bgp.patch(site.cluster, "BGPPeer", site.router.name, sourceAddress="10.4.0.11")
    assert "ignores sourceAddress" in refusal("migrate", "YES=1")
    bgp.patch(site.cluster, "BGPPeer", site.router.name, sourceAddress=None)

    error = only_error(site.make("migrate", f"REGISTRY={PLAIN}", "INSECURE=1", "YES=1", check=False))
    assert re.search(r"no Pod was replaced, because node node\d cannot pull", error)
    assert (site.pod_uids(), site.names()) == (pods, names)


@pytest.mark.parametrize("method,mode,bfd", [("helm", "frr", False), ("manifests", "frr-k8s", True)])
def test_a_node_with_a_wrong_password_is_given_back(site: Site, method: str, mode: str, bfd: bool) -> None:
    site.start(method, mode, password="right", bfd=bfd)
    with site.serving():
        error = only_error(site.make("migrate", REGISTRY, "YES=1", "TIMEOUT=45", check=False))
        assert f"node node1 did not work with metallb-c, and runs MetalLB again: no BGP session with {site.router.ip} (" in error
        assert site.nodes_with_metallb() == ALL_NODES and site.router.established() == ALL_NODES
        assert not stand_in.is_metallb(site.daemonset()["spec"]["template"]["spec"]), "the template still agrees with its source"

        bgp.patch(site.cluster, "BGPPeer", site.router.name, password="right")
        assert "is continued" in site.make("migrate", REGISTRY, "YES=1").stdout
        site.assert_migrated()


def test_going_back_names_the_lost_settings_and_works_without_the_controller(site: Site) -> None:
    site.start("manifests", "native")
    site.make("migrate", REGISTRY, "YES=1")
    site.cluster.kubectl("annotate", "-n", NAMESPACE, "l2advertisement/on-link", "metallb.io/avoid-taints=maintenance")
    plan = site.make("migrate-back", check=False).stdout
    assert re.search(r"^  - L2Advertisement \S*on-link\S* MetalLB ignores avoid-taints", plan, re.M) and "did not say" not in plan

    # The old ReplicaSet would keep a working controller, because the Pod with the missing image never becomes ready.
    site.cluster.kubectl("set", "image", "-n", NAMESPACE, "deployment/controller", f"controller={PLAIN}/missing")
    site.cluster.kubectl("delete", "-n", NAMESPACE, "replicasets", "-l", "component=controller", "--cascade=foreground")
    plan = site.make("migrate-back", "YES=1").stdout
    assert "The controller did not say which of your settings MetalLB ignores" in plan
    assert site.nodes_with_metallb() == ALL_NODES
    site.assert_settled()


def test_an_unpeered_node_needs_no_session(site: Site) -> None:
    site.start("manifests", "native", peered=["node2", "node3"])
    with site.serving():
        assert re.search(r"node1 runs metallb-c after \d+ s: no BGP session", site.make("migrate", REGISTRY, "YES=1").stdout)
        site.assert_migrated()


def interrupt(site: Site, step: str, *args: str) -> None:
    """Presses Ctrl-C a moment after the line that begins the step."""
    process = start_make(site.user, *args, "YES=1")
    lines = []
    while not lines or not lines[-1].startswith(step):
        lines.append(process.stdout.readline())
        assert lines[-1], "".join(lines)
    make = next(pid for pid in descendants(process.pid) if Path(f"/proc/{pid}/comm").read_text() == "make\n")
    with pytest.raises(subprocess.TimeoutExpired):
        process.wait(1.5 if step.startswith("Replacing") else 0.3)
    os.killpg(os.getpgid(make), signal.SIGINT)
    print("".join(lines), "^C", process.communicate(timeout=120)[0])
    assert process.returncode != 0 and "clusterrole.rbac.authorization.k8s.io/metallb-system:migration-metrics" not in site.names()


def test_ctrl_c_at_every_step(site: Site) -> None:
    site.start("helm", "frr-k8s")
    nodes = [f"Replacing the speaker on node node{n}" for n in (1, 3)]
    with site.serving():
        for step in ("Reading what", "Building", "Checking that each node", "Upgrading the release", "Waiting for the controller", *nodes,
                     "Deleting what", "Restoring the update strategy"):
            interrupt(site, step, "migrate", REGISTRY)
        site.make("migrate", REGISTRY, "YES=1")
        site.assert_migrated()
        for step in ("Restoring MetalLB's objects", nodes[0], "Rolling back"):
            interrupt(site, step, "migrate-back")
        site.make("migrate-back", "YES=1")
        assert site.nodes_with_metallb() == ALL_NODES
        site.assert_settled()


def test_under_argo_cd_the_user_commits_and_the_command_does_the_nodes(site: Site) -> None:
    """Argo CD's part is played by `kubectl apply` of the rendered chart. test/e2e/migration/test_gitops.py runs its real engine."""
    site.start("helm", "frr-k8s")
    site.cluster.kubectl("annotate", "-n", NAMESPACE, "daemonset/metallb-speaker", "argocd.argoproj.io/tracking-id=")
    site.cluster.kubectl("delete", "secrets", "-n", NAMESPACE, "-l", "owner=helm")

    def sync(values: dict) -> None:
        site.cluster.kubectl("apply", "--server-side", "--force-conflicts", "--field-manager=argocd-controller", "-f", "-",
                             input=json.dumps({"apiVersion": "v1", "kind": "List", "items": render(values)}))
        # Helm owns the command of the stand-in, so another field manager does not remove it. MetalLB has no command.
        site.cluster.kubectl("patch", "-n", NAMESPACE, "daemonset/metallb-speaker", "--type=json",
                             "-p", json.dumps([{"op": "remove", "path": "/spec/template/spec/containers/0/command"}]))

    spec = site.daemonset()["spec"]
    with site.serving():
        r = site.make("migrate", REGISTRY, "YES=1", "TIMEOUT=20", check=False)
        assert "installed by Argo CD" in r.stdout and "does not have the template of metallb-c" in only_error(r)
        assert site.daemonset()["spec"] == spec
        assert "Prune=false" in site.cluster.kubectl("get", "daemonset/metallb-frr-k8s", "-n", NAMESPACE, "-o", "yaml")
        values = yaml.safe_load(r.stdout[r.stdout.index("\ncontroller:"):r.stdout.index("\nWaiting for that change")])
        sync(values)
        spec = site.daemonset()["spec"]
        assert "Now commit the last change" in site.make("migrate", REGISTRY, "YES=1").stdout
        assert site.daemonset()["spec"] == spec and not site.nodes_with_metallb()
        assert not any("frr" in name for name in site.names())
        site.wait_routes()
