# SPDX-License-Identifier: Apache-2.0
"""Argo CD beside us: its own engine (test/gitops) compares what the chart renders with what is there after the programs have
run for a while, with the settings that Argo CD has when nobody touched them. Whatever the programs write - certificates,
CA bundles, statuses, annotations, a Secret, a Lease - must not look like drift, and what is really changed must.

The webhooks are on. GITOPS_SECONDS is how long the programs run before they are judged (default 60)."""
from __future__ import annotations

import base64
import json
import os
import time
from collections.abc import Iterator
from typing import Any

import pytest
import yaml

from test.chart.chart import HERE, Objects, objects, render
from test.lab.api import METALLB
from test.lab.lab import Lab, tool
from test.lab.process import Not

NS = "metallb"
RUNS_S = float(os.environ.get("GITOPS_SECONDS", "60"))
TRACKING = "argocd.argoproj.io/tracking-id"
WAYS = {"default", "structured", "server"}
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
HOOKS = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/metallb-webhook-configuration"
USER = HERE / "users/gitops"


def tracked(found: Objects, era: int) -> Objects:
    """As Argo CD marks what it applies: 3 by an annotation, 2 by a label that replaces the release's."""
    for o in found:
        meta = o["metadata"]
        if era == 3:
            meta.setdefault("annotations", {})[TRACKING] = f"lb:{o['kind']}:{NS}/{meta['name']}"
        else:
            meta.setdefault("labels", {})["app.kubernetes.io/instance"] = "the-application"
    return found


def judged(lab: Lab, found: list[dict[str, Any]]) -> dict[str, dict[str, Any]]:
    out = lab.box.run([tool("argodiff"), "-namespace", NS, "-kubeconfig", str(lab.kubeconfig)], netns=lab.cp.name,
                      input="".join(json.dumps(o) + "\n" for o in found), timeout=120).stdout
    return {f"{v['kind']}/{v['name']}": v for v in map(json.loads, out.splitlines())}


def different(lab: Lab, found: list[dict[str, Any]]) -> dict[str, Any]:
    verdicts = judged(lab, found)
    assert len(verdicts) == len(found) and all(v["live"] for v in verdicts.values())
    return {k: v["different"] for k, v in verdicts.items() if v["different"]}


def applied(lab: Lab, found: Objects, *args: str) -> None:
    """In the order of Argo CD's waves; those of one wave at once."""
    for crds in (True, False):
        part = [o for o in found if (o["kind"] == "CustomResourceDefinition") == crds]
        lab.kubectl("apply", "--field-manager=argocd-controller", *args, "-n", NS, "-f", "-", input=yaml.safe_dump_all(part))
        lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")


def own_objects() -> Objects:
    """The user's pools and Services, which Argo CD applies as well."""
    names = ("IPAddressPool.yaml", "L2Advertisement.yaml", "services.yaml")
    found = Objects(o for n in names for o in objects((USER / n).read_text()))
    for o in found:
        o["metadata"]["namespace"] = "default" if o["kind"] == "Service" else NS
    return found


@pytest.fixture(scope="module")
def argo() -> Iterator[tuple[Lab, Objects]]:
    """The first user's release, applied as Argo CD does by default, and its programs at work."""
    with Lab(2, manifests=None, namespace=NS, prefix="metallb-", api_args=["--enable-aggregator-routing=true"]) as lab:
        lab.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NS}})
        found = tracked(render(USER / "values.yaml", namespace=NS), 3)
        applied(lab, found)
        lab.api.create(f"/apis/discovery.k8s.io/v1/namespaces/{NS}/endpointslices", {
            "addressType": "IPv4", "ports": [{"name": "", "port": 9443, "protocol": "TCP"}],
            "metadata": {"name": "webhook", "labels": {"kubernetes.io/service-name": "metallb-webhook-service"}},
            "endpoints": [{"addresses": [lab.cp.ip], "conditions": {"ready": True}}]})
        lab.start_programs()
        begun = time.monotonic()
        mine = tracked(own_objects(), 3)

        def accepted() -> bool | Not:
            said = lab.kubectl("apply", "--field-manager=argocd-controller", "-f", "-", input=yaml.safe_dump_all(mine),
                               check=False)
            return "Error" not in said or Not(said)

        lab.wait_for("the webhooks answer", accepted, 30, 1)
        for name, pod in (("web-service", lab.pod("web", 1, 8080)), ("database", lab.pod("postgres", 2, 5432))):
            lab.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
                "addressType": "IPv4", "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
                "ports": [{"name": "", "port": pod.port, "protocol": "TCP"}],
                "endpoints": [{"addresses": [pod.ip], "nodeName": pod.node.name, "conditions": {"ready": True}}]})
            lab.client.wait_owner(lab.wait_address(name), tails=lab.tails)
        lab.wait_for("statuses are there", lambda: lab.api.items(f"{METALLB}/servicel2statuses") and
                     lab.api.get(f"{METALLB}/namespaces/{NS}/ipaddresspools/primary").get("status"))
        time.sleep(max(0.0, begun + RUNS_S - time.monotonic()))
        yield lab, Objects([*found, *mine])


def what_we_wrote(lab: Lab) -> list[str]:
    """What would be drift if the chart said anything about it; empty where it is not there."""
    peers = lab.api.get(f"{CRDS}/bgppeers.metallb.io")["spec"]["conversion"]["webhook"]["clientConfig"]
    hooks = [w["clientConfig"] for w in lab.api.get(HOOKS)["webhooks"]]
    secret = lab.api.get(f"/api/v1/namespaces/{NS}/secrets/metallb-webhook-cert")
    web = lab.api.get("/api/v1/namespaces/default/services/web-service")
    return [peers.get("caBundle", ""), *(h.get("caBundle", "") for h in hooks), secret.get("data", {}).get("tls.key", ""),
            (web["metadata"].get("annotations") or {}).get("metallb.io/ip-allocated-from-pool", "")]


@pytest.mark.gate
def test_nothing_drifts(argo: tuple[Lab, Objects]) -> None:
    lab, found = argo
    assert all(what_we_wrote(lab)), "the programs have written what people suffer from"
    assert different(lab, found) == {}


def test_it_is_healthy(argo: tuple[Lab, Objects]) -> None:
    """Argo CD has no opinion on these kinds, which counts as healthy; of Services it wants an address. (Workloads have no
    controller here that would fill their status.)"""
    lab, found = argo
    of = judged(lab, found)
    for name, v in of.items():
        kind = name.split("/")[0]
        if name in ("Service/web-service", "Service/database"):
            assert v["health"] == "Healthy", v
        elif kind in ("IPAddressPool", "L2Advertisement", "ValidatingWebhookConfiguration", "Secret"):
            assert v["health"] == "", v


def test_kinds_come_first(argo: tuple[Lab, Objects]) -> None:
    lab, found = argo
    waves = {k: v["wave"] for k, v in judged(lab, found).items()}
    assert {w for k, w in waves.items() if k.startswith("CustomResourceDefinition/")} == {-1}
    assert {w for k, w in waves.items() if not k.startswith("CustomResourceDefinition/")} == {0}


def test_nothing_of_ours_is_taken_for_argos(argo: tuple[Lab, Objects]) -> None:
    """What carries Argo CD's mark and is not in git gets pruned."""
    lab, _ = argo
    runtime = [*lab.api.items(f"{METALLB}/servicel2statuses"), *lab.api.items(f"{METALLB}/configurationstates"),
               lab.api.get(f"/api/v1/namespaces/{NS}/secrets/metallb-memberlist"),
               *lab.api.items(f"/apis/coordination.k8s.io/v1/namespaces/{NS}/leases")]
    assert len(runtime) >= 2 + 3 + 1 + 1
    for o in runtime:
        meta = o["metadata"]
        assert TRACKING not in (meta.get("annotations") or {}), meta["name"]
        assert "app.kubernetes.io/instance" not in (meta.get("labels") or {}), meta["name"]


def test_a_planted_drift_is_seen(argo: tuple[Lab, Objects]) -> None:
    lab, found = argo
    where = f"/apis/apps/v1/namespaces/{NS}/deployments/metallb-controller"
    was = lab.api.get(where)["spec"]["template"]["spec"]["containers"][0]["args"]
    plant = [{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--planted"}]
    lab.api.patch(where, plant, "application/json-patch+json")
    try:
        seen = different(lab, found)
        assert set(seen) == {"Deployment/metallb-controller"}
        assert set(seen["Deployment/metallb-controller"]) == WAYS and "--planted" in str(seen)
    finally:
        plant = [{"op": "replace", "path": "/spec/template/spec/containers/0/args", "value": was}]
        lab.api.patch(where, plant, "application/json-patch+json")
    assert different(lab, found) == {}


def test_a_bundle_in_git_would_be_seen(argo: tuple[Lab, Objects]) -> None:
    """What MetalLB's chart had until 0.14.9, so that this test can fail for the reason it exists."""
    lab, found = argo
    theirs = json.loads(json.dumps(found.get("CustomResourceDefinition", "bgppeers.metallb.io")))
    theirs["spec"]["conversion"]["webhook"]["clientConfig"]["caBundle"] = base64.b64encode(lab.ca.read_bytes()).decode()
    assert set(different(lab, [theirs])["CustomResourceDefinition/bgppeers.metallb.io"]) == WAYS


def test_a_tool_that_empties_what_we_filled(argo: tuple[Lab, Objects]) -> None:
    """Replace=true: caBundles, the Secret's data and the Service's annotation go, and come back; no address is lost, and
    nobody writes without end."""
    lab, found = argo
    ips = [lab.addresses(s) for s in ("web-service", "database")]
    kinds = {"ValidatingWebhookConfiguration", "Secret"}
    since = lab.audit.mark()
    for o in found:
        if o["kind"] in kinds or o["metadata"]["name"] in ("bgppeers.metallb.io", "web-service"):
            lab.kubectl("replace", "-n", o["metadata"].get("namespace", NS), "-f", "-", input=json.dumps(o))
    lab.wait_for("everything is filled again", lambda: all(what_we_wrote(lab)) or Not(what_we_wrote(lab)), 30)
    assert [lab.addresses(s) for s in ("web-service", "database")] == ips
    for (ip,) in ips:
        lab.client.wait_owner(ip, tails=lab.tails)
    wrote = lab.audit.writes(since, user="metallb-controller") or lab.audit.writes(since, user="controller")
    assert 4 <= len([e for e in wrote if e.resource != "leases" and e.code < 300]) < 30, wrote
    assert different(lab, found) == {}


def test_applied_by_the_server_nothing_drifts_either(argo: tuple[Lab, Objects]) -> None:
    """The sync option ServerSideApply=true over what was applied the other way, then the defaults instead of the user's
    values, tracked as Argo CD 2 does. Nothing has to be forced the second time: no field of the chart's is anybody else's."""
    lab, found = argo
    before = what_we_wrote(lab)
    applied(lab, Objects(o for o in found if o["kind"] != "Service"), "--server-side", "--force-conflicts")
    assert different(lab, found) == {}
    defaults = tracked(render(namespace=NS), 2)
    applied(lab, defaults, "--server-side", "--force-conflicts")
    assert lab.controller
    lab.controller.restart()
    lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)
    mine = [o for o in found if "metallb.io" in o["apiVersion"] or o["metadata"].get("namespace") == "default"]
    assert different(lab, [*defaults, *mine]) == {}
    applied(lab, defaults, "--server-side")
    assert what_we_wrote(lab) == before, "nobody wrote anything anew"
