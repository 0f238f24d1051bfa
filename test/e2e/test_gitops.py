# SPDX-License-Identifier: Apache-2.0
"""Checks for drift with Argo CD's own diff engine (test/gitops) and its default settings, after the programs have run for a while. What the
programs write (certificates, CA bundles, statuses, annotations, a Secret, a Lease) must not show as drift; real changes must.

The webhooks are enabled. GITOPS_SECONDS is how long the programs run before the comparison (default 60)."""
from __future__ import annotations

import base64
import json
import os
import time
from collections.abc import Iterator
from typing import Any

import pytest
import yaml

from test.chart.chart import CHART_TESTS, Objects, objects, render
from test.lab.api import METALLB
from test.lab.lab import Lab, tool
from test.lab.process import NotYet

NS = "metallb"
RUNS_S = float(os.environ.get("GITOPS_SECONDS", "60"))
TRACKING = "argocd.argoproj.io/tracking-id"
DIFF_MODES = {"default", "structured", "server"}
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
HOOKS = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/metallb-webhook-configuration"
USER = CHART_TESTS / "users/gitops"


def tracked(found: Objects, argo_major: int) -> Objects:
    """Adds Argo CD's tracking mark: an annotation in Argo CD 3, and in Argo CD 2 a label that replaces the release's instance label."""
    for o in found:
        meta = o["metadata"]
        if argo_major == 3:
            meta.setdefault("annotations", {})[TRACKING] = f"lb:{o['kind']}:{NS}/{meta['name']}"
        else:
            meta.setdefault("labels", {})["app.kubernetes.io/instance"] = "the-application"
    return found


def argo_diff(lab: Lab, found: list[dict[str, Any]]) -> dict[str, dict[str, Any]]:
    out = lab.sandbox.run([tool("argodiff"), "-namespace", NS, "-kubeconfig", str(lab.kubeconfig)], netns=lab.cp.name,
                          input="".join(json.dumps(o) + "\n" for o in found), timeout=120).stdout
    return {f"{v['kind']}/{v['name']}": v for v in map(json.loads, out.splitlines())}


def drifted(lab: Lab, found: list[dict[str, Any]]) -> dict[str, Any]:
    results = argo_diff(lab, found)
    assert len(results) == len(found) and all(v["live"] for v in results.values())
    return {k: v["different"] for k, v in results.items() if v["different"]}


def apply_like_argo(lab: Lab, found: Objects, *args: str) -> None:
    """Applies the objects in the order of Argo CD's sync waves, one call per wave."""
    for crds in (True, False):
        part = [o for o in found if (o["kind"] == "CustomResourceDefinition") == crds]
        lab.kubectl("apply", "--field-manager=argocd-controller", *args, "-n", NS, "-f", "-", input=yaml.safe_dump_all(part))
        lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")


def user_objects() -> Objects:
    """Returns the user's pools and Services, which Argo CD also applies."""
    names = ("IPAddressPool.yaml", "L2Advertisement.yaml", "services.yaml")
    found = Objects(o for n in names for o in objects((USER / n).read_text()))
    for o in found:
        o["metadata"]["namespace"] = "default" if o["kind"] == "Service" else NS
    return found


@pytest.fixture(scope="module")
def argo() -> Iterator[tuple[Lab, Objects]]:
    """Applies the gitops user's release with Argo CD's defaults and runs the programs."""
    with Lab(2, manifests=None, namespace=NS, prefix="metallb-", api_args=["--enable-aggregator-routing=true"]) as lab:
        lab.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NS}})
        found = tracked(render(USER / "values.yaml", namespace=NS), 3)
        apply_like_argo(lab, found)
        lab.api.create(f"/apis/discovery.k8s.io/v1/namespaces/{NS}/endpointslices", {
            "addressType": "IPv4", "ports": [{"name": "", "port": 9443, "protocol": "TCP"}],
            "metadata": {"name": "webhook", "labels": {"kubernetes.io/service-name": "metallb-webhook-service"}},
            "endpoints": [{"addresses": [lab.cp.ip], "conditions": {"ready": True}}]})
        lab.start_programs()
        started = time.monotonic()
        user_owned = tracked(user_objects(), 3)

        def accepted() -> bool | NotYet:
            output = lab.kubectl("apply", "--field-manager=argocd-controller", "-f", "-", input=yaml.safe_dump_all(user_owned),
                                 check=False)
            return "Error" not in output or NotYet(output)

        lab.wait_for("the webhooks answer", accepted, 30, 1)
        for name, pod in (("web-service", lab.pod("web", 1, 8080)), ("database", lab.pod("postgres", 2, 5432))):
            lab.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
                "addressType": "IPv4", "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
                "ports": [{"name": "", "port": pod.port, "protocol": "TCP"}],
                "endpoints": [{"addresses": [pod.ip], "nodeName": pod.node.name, "conditions": {"ready": True}}]})
            lab.client.wait_owner(lab.wait_address(name), tails=lab.tails)
        lab.wait_for("statuses are there", lambda: lab.api.items(f"{METALLB}/servicel2statuses") and
                     lab.api.get(f"{METALLB}/namespaces/{NS}/ipaddresspools/primary").get("status"))
        time.sleep(max(0.0, started + RUNS_S - time.monotonic()))
        yield lab, Objects([*found, *user_owned])


def runtime_fields(lab: Lab) -> list[str]:
    """Returns the fields that the programs fill in, "" where unset. Each would show as drift if the chart set it."""
    peers = lab.api.get(f"{CRDS}/bgppeers.metallb.io")["spec"]["conversion"]["webhook"]["clientConfig"]
    hooks = [w["clientConfig"] for w in lab.api.get(HOOKS)["webhooks"]]
    secret = lab.api.get(f"/api/v1/namespaces/{NS}/secrets/metallb-webhook-cert")
    web = lab.api.get("/api/v1/namespaces/default/services/web-service")
    return [peers.get("caBundle", ""), *(h.get("caBundle", "") for h in hooks), secret.get("data", {}).get("tls.key", ""),
            (web["metadata"].get("annotations") or {}).get("metallb.io/ip-allocated-from-pool", "")]


@pytest.mark.gate
def test_nothing_drifts(argo: tuple[Lab, Objects]) -> None:
    lab, found = argo
    assert all(runtime_fields(lab)), "the programs should have filled in the fields that commonly cause drift"
    assert drifted(lab, found) == {}


def test_argo_cd_reports_healthy(argo: tuple[Lab, Objects]) -> None:
    """Argo CD has no health check for these kinds, which counts as healthy; a Service needs an IP. Workloads are not checked, because no
    controller fills in their status here."""
    lab, found = argo
    results = argo_diff(lab, found)
    for name, v in results.items():
        kind = name.split("/")[0]
        if name in ("Service/web-service", "Service/database"):
            assert v["health"] == "Healthy", v
        elif kind in ("IPAddressPool", "L2Advertisement", "ValidatingWebhookConfiguration", "Secret"):
            assert v["health"] == "", v


def test_crds_are_in_an_earlier_sync_wave(argo: tuple[Lab, Objects]) -> None:
    lab, found = argo
    waves = {k: v["wave"] for k, v in argo_diff(lab, found).items()}
    assert {w for k, w in waves.items() if k.startswith("CustomResourceDefinition/")} == {-1}
    assert {w for k, w in waves.items() if not k.startswith("CustomResourceDefinition/")} == {0}


def test_runtime_objects_have_no_argo_cd_tracking_marks(argo: tuple[Lab, Objects]) -> None:
    """Argo CD prunes objects that carry its tracking mark and are not in Git."""
    lab, _ = argo
    runtime = [*lab.api.items(f"{METALLB}/servicel2statuses"), *lab.api.items(f"{METALLB}/configurationstates"),
               lab.api.get(f"/api/v1/namespaces/{NS}/secrets/metallb-memberlist"),
               *lab.api.items(f"/apis/coordination.k8s.io/v1/namespaces/{NS}/leases")]
    assert len(runtime) >= 2 + 3 + 1 + 1
    for o in runtime:
        meta = o["metadata"]
        assert TRACKING not in (meta.get("annotations") or {}), meta["name"]
        assert "app.kubernetes.io/instance" not in (meta.get("labels") or {}), meta["name"]


def test_real_drift_is_detected(argo: tuple[Lab, Objects]) -> None:
    lab, found = argo
    where = f"/apis/apps/v1/namespaces/{NS}/deployments/metallb-controller"
    was = lab.api.get(where)["spec"]["template"]["spec"]["containers"][0]["args"]
    patch = [{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--planted"}]
    lab.api.patch(where, patch, "application/json-patch+json")
    try:
        seen = drifted(lab, found)
        assert set(seen) == {"Deployment/metallb-controller"}
        assert set(seen["Deployment/metallb-controller"]) == DIFF_MODES and "--planted" in str(seen)
    finally:
        patch = [{"op": "replace", "path": "/spec/template/spec/containers/0/args", "value": was}]
        lab.api.patch(where, patch, "application/json-patch+json")
    assert drifted(lab, found) == {}


def test_ca_bundle_in_git_is_detected_as_drift(argo: tuple[Lab, Objects]) -> None:
    """The upstream chart had a caBundle until 0.14.9. This test proves that the drift check would catch such a field."""
    lab, found = argo
    upstream_crd = json.loads(json.dumps(found.get("CustomResourceDefinition", "bgppeers.metallb.io")))
    upstream_crd["spec"]["conversion"]["webhook"]["clientConfig"]["caBundle"] = base64.b64encode(lab.ca.read_bytes()).decode()
    assert set(drifted(lab, [upstream_crd])["CustomResourceDefinition/bgppeers.metallb.io"]) == DIFF_MODES


def test_runtime_fields_are_restored_after_a_replace(argo: tuple[Lab, Objects]) -> None:
    """A sync with Replace=true clears the caBundles, the Secret's data and the Service's annotation. The controller must restore them
    without losing an IP or writing endlessly."""
    lab, found = argo
    ips = [lab.addresses(s) for s in ("web-service", "database")]
    kinds = {"ValidatingWebhookConfiguration", "Secret"}
    since = lab.audit.mark()
    for o in found:
        if o["kind"] in kinds or o["metadata"]["name"] in ("bgppeers.metallb.io", "web-service"):
            lab.kubectl("replace", "-n", o["metadata"].get("namespace", NS), "-f", "-", input=json.dumps(o))
    lab.wait_for("everything is filled again", lambda: all(runtime_fields(lab)) or NotYet(runtime_fields(lab)), 30)
    assert [lab.addresses(s) for s in ("web-service", "database")] == ips
    for (ip,) in ips:
        lab.client.wait_owner(ip, tails=lab.tails)
    wrote = lab.audit.writes(since, user="metallb-controller") or lab.audit.writes(since, user="controller")
    assert 4 <= len([e for e in wrote if e.resource != "leases" and e.code < 300]) < 30, wrote
    assert drifted(lab, found) == {}


def test_nothing_drifts_with_server_side_apply(argo: tuple[Lab, Objects]) -> None:
    """Syncs with ServerSideApply=true over a client-side apply, then switches to the default values with Argo CD 2 tracking. The last apply
    needs no --force-conflicts, because no other manager owns a field of the chart."""
    lab, found = argo
    before = runtime_fields(lab)
    apply_like_argo(lab, Objects(o for o in found if o["kind"] != "Service"), "--server-side", "--force-conflicts")
    assert drifted(lab, found) == {}
    defaults = tracked(render(namespace=NS), 2)
    apply_like_argo(lab, defaults, "--server-side", "--force-conflicts")
    assert lab.controller
    lab.controller.restart()
    lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)
    user_owned = [o for o in found if "metallb.io" in o["apiVersion"] or o["metadata"].get("namespace") == "default"]
    assert drifted(lab, [*defaults, *user_owned]) == {}
    apply_like_argo(lab, defaults, "--server-side")
    assert runtime_fields(lab) == before, "the runtime fields must not be rewritten"
