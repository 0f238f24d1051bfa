# SPDX-License-Identifier: Apache-2.0
"""Applies the chart and the manifests to a real API server without kubelets. All objects are accepted, a second apply changes nothing, and
upgrading from upstream MetalLB and rolling back loses no object.

No controller serves the webhooks here, so tests that create pools first delete the webhook configuration."""

import json
import re
import shlex
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from test.chart import nulls, upstream
from test.chart.chart import CHART, CHART_TESTS, FORCE_CONFLICTS, IS_HELM_4, ROOT, Objects, helm_in, nested, objects, render, umbrella
from test.lab.api import METALLB
from test.lab.doc_commands import commands
from test.lab.lab import Lab

V2 = "/apis/metallb.io/v1beta2"
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
HOOKS = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
PRIVILEGED = {f"pod-security.kubernetes.io/{m}": "privileged" for m in ("enforce", "audit", "warn")}


@pytest.fixture(scope="module")
def shared() -> Iterator[Lab]:
    with Lab(nodes=1, manifests=None) as lab:
        yield lab


@pytest.fixture
def lab(shared: Lab) -> Iterator[Lab]:
    """Yields an empty cluster, and deletes the test's objects afterwards."""
    yield shared
    for path in (HOOKS, f"{RBAC}/clusterroles", f"{RBAC}/clusterrolebindings"):
        for o in shared.api.items(path):
            if o["metadata"]["name"].startswith("metallb"):
                shared.api.delete(f"{path}/{o['metadata']['name']}")
    for o in shared.api.items(CRDS):
        shared.api.delete(f"{CRDS}/{o['metadata']['name']}")
    shared.wait_for("the CRDs are deleted", lambda: not shared.api.items(CRDS))
    shared.api.delete("/api/v1/namespaces/default/services?fieldSelector=metadata.name!%3Dkubernetes")
    for ns in ("metallb", "metallb-system"):  # no namespace controller runs here, so delete the contents explicitly
        for path in ("/api/v1/{}/pods", "/api/v1/{}/secrets", "/api/v1/{}/configmaps", "/api/v1/{}/serviceaccounts",
                     "/api/v1/{}/services", "/apis/apps/v1/{}/deployments", "/apis/apps/v1/{}/daemonsets",
                     "/apis/policy/v1/{}/poddisruptionbudgets", "/apis/networking.k8s.io/v1/{}/networkpolicies",
                     RBAC + "/{}/roles", RBAC + "/{}/rolebindings"):
            for o in shared.api.items(path.format(f"namespaces/{ns}")):
                shared.api.call("DELETE", path.format(f"namespaces/{ns}") + "/" + o["metadata"]["name"],
                                {"gracePeriodSeconds": 0, "propagationPolicy": "Background"})


def namespace(lab: Lab, name: str) -> None:
    lab.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": PRIVILEGED}})


def apply_strict(lab: Lab, items: list[dict[str, Any]], *args: str) -> str:
    """Runs `kubectl apply --server-side` and returns the output. Warnings and unknown fields are errors."""
    return lab.kubectl("apply", "--server-side", "--validate=strict", "--warnings-as-errors", *args, "-f", "-",
                       input=yaml.safe_dump_all(items))


def as_argo(lab: Lab, found: Objects, ns: str) -> None:
    """Applies in Argo CD's order: CRDs, built-in objects (both after a server-side dry run), then custom resources."""
    namespace(lab, ns)
    crds = found.of("CustomResourceDefinition")
    apply_strict(lab, crds, "--dry-run=server")
    apply_strict(lab, crds)
    lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
    rest = [o for o in found if o["kind"] != "CustomResourceDefinition" and "metallb.io" not in o["apiVersion"]]
    apply_strict(lab, rest, "-n", ns, "--dry-run=server")
    apply_strict(lab, rest, "-n", ns)
    lab.api.delete(f"{HOOKS}/metallb-webhook-configuration")
    own = [o for o in found if "metallb.io" in o["apiVersion"]]
    if own:
        apply_strict(lab, own, "-n", ns)


def helm(lab: Lab, *args: str, check: bool = True) -> str:
    r = helm_in(lab, *args, check=check)
    return r.stdout + ("" if check else r.stderr)


def create_pods(lab: Lab, ns: str) -> None:
    """Creates the Pods that the workload controllers would. This validates the templates and lets tests query the labels."""
    for kind in ("deployments", "daemonsets"):
        for o in lab.api.items(f"/apis/apps/v1/namespaces/{ns}/{kind}"):
            template = o["spec"]["template"]
            lab.api.create(f"/api/v1/namespaces/{ns}/pods", {
                "metadata": {"name": o["metadata"]["name"] + "-x1", "labels": template["metadata"]["labels"]},
                "spec": template["spec"]})


def test_the_chart_as_argo_cd_applies_it(lab: Lab) -> None:
    found = render({"controller": {"replicas": 2}, "networkpolicies": {"enabled": True, "defaultDeny": True}})
    as_argo(lab, found, "metallb-system")
    rest = [o for o in found if o["kind"] not in ("CustomResourceDefinition", "ValidatingWebhookConfiguration")]
    before = {o["metadata"]["name"]: o["metadata"]["resourceVersion"] for o in lab.api.items(CRDS)}
    apply_strict(lab, [*found.of("CustomResourceDefinition"), *rest], "-n", "metallb-system")
    assert {o["metadata"]["name"]: o["metadata"]["resourceVersion"] for o in lab.api.items(CRDS)} == before
    text = yaml.safe_dump_all(rest)
    assert lab.kubectl("diff", "--server-side", "-n", "metallb-system", "-f", "-", input=text) == "", "nothing drifts"


def test_the_manifests(lab: Lab) -> None:
    text = (ROOT / "manifests/metallb.yaml").read_text()
    lab.kubectl("apply", "-f", "-", input=text)
    lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
    apply_strict(lab, objects(text), "--dry-run=server", "--force-conflicts")
    assert "unchanged" in lab.kubectl("apply", "-f", "-", input=text)
    create_pods(lab, "metallb-system")
    for selector in ("app=metallb,component=speaker", "component=speaker", "app.kubernetes.io/component=speaker"):
        assert "speaker-x1" in lab.kubectl("get", "pods", "-n", "metallb-system", "-l", selector)


def test_custom_kustomization(lab: Lab, tmp_path: Path) -> None:
    shutil.copytree(ROOT / "manifests", tmp_path / "base")
    own = tmp_path / "own"
    own.mkdir()
    (own / "kustomization.yaml").write_text(json.dumps({
        "namespace": "lb", "resources": ["../base"], "patches": [{
            "target": {"kind": "DaemonSet", "name": "speaker"},
            "patch": json.dumps([{"op": "add", "path": "/spec/template/spec/containers/0/args/-",
                                  "value": "--ignore-exclude-lb"}])}]}))
    found = objects(lab.kubectl("kustomize", str(own)))
    assert "metallb-system" not in {o["metadata"].get("namespace") for o in found}
    assert found.get("Namespace")["metadata"]["name"] == "lb"
    assert {s["namespace"] for o in found if "subjects" in o for s in o["subjects"]} == {"lb"}
    hooks = found.get("ValidatingWebhookConfiguration")["webhooks"]
    assert {w["clientConfig"]["service"]["namespace"] for w in hooks} == {"lb"}
    peers = found.get("CustomResourceDefinition", "bgppeers.metallb.io")["spec"]["conversion"]["webhook"]
    assert peers["clientConfig"]["service"]["namespace"] == "lb"
    assert "--ignore-exclude-lb" in found.container("DaemonSet")["args"]


def test_documented_kustomize_images(lab: Lab, tmp_path: Path) -> None:
    (documented,) = re.findall(r"^```yaml\n(apiVersion: kustomize.config.*?)^```$", (ROOT / "docs/install.md").read_text(), re.M | re.S)
    shutil.copytree(ROOT / "manifests", tmp_path / "manifests")
    (tmp_path / "kustomization.yaml").write_text(documented)
    found = objects(lab.kubectl("kustomize", str(tmp_path)))
    assert all(found.container(kind)["image"].startswith("registry.example/") for kind in ("Deployment", "DaemonSet"))


@pytest.mark.parametrize("address", ["192.168.77.200", "fd00::200"])
def test_single_ip_is_rejected_with_a_sentence(lab: Lab, address: str) -> None:
    """No webhook runs here, so the message comes from the CRD."""
    apply_strict(lab, render().of("CustomResourceDefinition"))
    lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
    output = lab.kubectl("apply", "-f", "-", check=False, input=json.dumps({
        "apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": {"name": "one"},
        "spec": {"addresses": ["10.0.0.0/28", address]}}))
    assert "spec.addresses[1]" in output and "write a single IP as 192.0.2.1/32" in output and "should match" not in output, output


def test_kubectl_explain_has_descriptions(lab: Lab) -> None:
    apply_strict(lab, render().of("CustomResourceDefinition"))
    lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")

    def text() -> str:
        return lab.kubectl("explain", "ipaddresspool.spec", check=False)

    lab.wait_for("kubectl explain knows the kind", lambda: "addresses" in text(), 30)
    output = text()
    for expected in ("-required-", "Which Services may use the pool", "autoAssign\t<boolean>", '("192.0.2.10-192.0.2.20")'):
        assert expected in output, output
    deep = lab.kubectl("explain", "l2advertisement", "--recursive")
    assert "nodeSelectors" in deep and "preferredNodeSelectors" in deep
    selector = "ipaddresspool.spec.serviceAllocation.namespaceSelectors.matchExpressions"
    assert "<empty>" not in output + lab.kubectl("explain", selector)


SAMPLES: list[tuple[str, str, dict[str, Any]]] = [
    ("ipaddresspools", METALLB, {"spec": {
        "addresses": ["10.4.11.0 - 10.4.15.254", "2001:db8::/120"], "avoidBuggyIPs": True, "serviceAllocation": {
            "priority": 50, "namespaces": ["a"],
            "serviceSelectors": [{"matchExpressions": [{"key": "k", "operator": "In", "values": ["v"]}]}]}}}),
    ("l2advertisements", METALLB, {"spec": {"ipAddressPools": ["x"], "interfaces": ["eth0"], "nodeSelectors": [
        {"matchLabels": {"kubernetes.io/hostname": "n"}}]}}),
    ("bgpadvertisements", METALLB, {"spec": {"aggregationLength": 32, "communities": ["64512:1"], "peers": ["p"]}}),
    ("bfdprofiles", METALLB, {"spec": {"receiveInterval": 380, "detectMultiplier": 3}}),
    ("communities", METALLB, {"spec": {"communities": [{"name": "vpn", "value": "1234:1"}]}}),
    ("bgppeers", V2, {"spec": {"myASN": 64512, "peerASN": 64513, "peerAddress": "10.0.0.1",
                               "passwordSecret": {"name": "s"}}})]


def create_samples(lab: Lab, ns: str) -> None:
    for plural, group, body in SAMPLES:
        lab.wait_for(f"{plural} are served", lambda: lab.api.exchange("GET", f"{group}/{plural}")[0] == 200)
        kind = lab.api.get(f"{CRDS}/{plural}.metallb.io")["spec"]["names"]["kind"]
        lab.api.create(f"{group}/namespaces/{ns}/{plural}", {
            "apiVersion": group.removeprefix("/apis/"), "kind": kind, "metadata": {"name": "kept"}, **body})


def assert_samples_exist(lab: Lab, ns: str) -> None:
    for plural, group, body in SAMPLES:
        found = lab.api.get(f"{group}/namespaces/{ns}/{plural}/kept")
        for k, v in body["spec"].items():
            assert found["spec"][k] == v, plural


def test_crds_upgrade_from_upstream_and_back(lab: Lab, tmp_path: Path) -> None:
    """Uses server-side apply in both directions, with a caBundle written by upstream MetalLB in between."""
    chart_crds = Objects(render().of("CustomResourceDefinition"))
    namespace(lab, "metallb-system")
    apply_strict(lab, upstream.crds(chart_crds, lab.ca))
    create_samples(lab, "metallb-system")
    rotated = tmp_path / "two.crt"
    rotated.write_bytes(lab.ca.read_bytes() * 2)
    lab.api.call("PATCH", f"{CRDS}/bgppeers.metallb.io?fieldManager=MetalLB", {"spec": {"conversion": {"webhook": {
        "clientConfig": {"caBundle": upstream.ca_bundle(rotated)}}}}}, "application/merge-patch+json")
    for crds in (chart_crds, upstream.crds(chart_crds, lab.ca), chart_crds):
        apply_strict(lab, crds, "--force-conflicts")
        lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
        assert_samples_exist(lab, "metallb-system")
    client = lab.api.get(f"{CRDS}/bgppeers.metallb.io")["spec"]["conversion"]["webhook"]["clientConfig"]
    assert client["service"]["path"] == "/convert"


def test_helm_upgrade_from_upstream_and_rollback(lab: Lab, tmp_path: Path) -> None:
    """Installs upstream, upgrades to this chart, upgrades with --reuse-values and rolls back. No step hits an immutable field or loses a
    pool."""
    namespace(lab, "metallb-system")
    old = upstream.chart(render(), lab.ca, tmp_path / "old")
    where = ["-n", "metallb-system"]
    helm(lab, "install", "metallb", str(old), *where)
    create_samples(lab, "metallb-system")
    deployment = "/apis/apps/v1/namespaces/metallb-system/deployments/metallb-controller"
    daemonset = "/apis/apps/v1/namespaces/metallb-system/daemonsets/metallb-speaker"
    uid = lab.api.get(deployment)["metadata"]["uid"]

    def ports(path: str) -> list[tuple[str, int, str]]:
        """Returns the container's ports. A merge that confuses TCP and UDP on the same port number would drop one."""
        (container,) = lab.api.get(path)["spec"]["template"]["spec"]["containers"]
        return sorted((p["name"], p["containerPort"], p["protocol"]) for p in container["ports"])

    upgrade = ["upgrade", "metallb", str(CHART)]
    for args in (upgrade, [*upgrade, "--reuse-values"], ["rollback", "metallb", "1"],
                 [*upgrade, "-f", str(CHART_TESTS / "values/0.14.5.yaml")]):
        helm(lab, *args, *where)
        if lab.api.find(f"{HOOKS}/metallb-webhook-configuration"):
            lab.api.delete(f"{HOOKS}/metallb-webhook-configuration")
        assert_samples_exist(lab, "metallb-system")
        assert lab.api.get(deployment)["metadata"]["uid"] == uid, "the Deployment was replaced, not changed"
        old_port = args[0] == "rollback" or "-f" in args
        metrics = ("monitoring", 7472, "TCP") if old_port else ("metricshttps", 9120, "TCP")
        for component, path in (("controller", deployment), ("speaker", daemonset)):
            assert ports(path) == sorted([metrics, *upstream.PORTS[component][1:]]), args
    args_now = lab.api.get(deployment)["spec"]["template"]["spec"]["containers"][0]["args"]
    assert "--metrics-plain-http" in args_now and "--port=7472" in args_now
    assert_uninstall_keeps_samples(lab)


def test_reuse_values_keeps_the_objects_after_nulls(lab: Lab, tmp_path: Path) -> None:
    """Reuses the values twice, because each upgrade stores other defaults with the release."""
    namespace(lab, "metallb-system")
    where = ["-n", "metallb-system"]
    values = tmp_path / "values.yaml"
    for group, paths in nulls.groups().items():
        values.write_text(yaml.safe_dump(nested(dict.fromkeys(paths))))
        helm(lab, "upgrade", "--install", "metallb", str(CHART), "-f", str(values), *where)
        installed = objects(helm(lab, "get", "manifest", "metallb", *where))
        assert installed.of("DaemonSet")
        for _ in range(2):
            helm(lab, "upgrade", "metallb", str(CHART), "--reuse-values", *where)
            assert objects(helm(lab, "get", "manifest", "metallb", *where)) == installed, group


def test_reuse_values_after_a_null_for_keep_without_the_crds(lab: Lab) -> None:
    namespace(lab, "metallb-system")
    release = ["metallb", str(CHART), "-n", "metallb-system"]
    helm(lab, "install", *release, "--set", "crds.enabled=false,crds.keep=null")
    for _ in range(2):
        helm(lab, "upgrade", *release, "--reuse-values")
    assert not lab.api.items(CRDS)


def take_over_from_manifests(lab: Lab) -> list[str]:
    """Installs the manifests and some objects, and prepares the takeover as the manual says. Returns the arguments for Helm."""
    lab.kubectl("apply", "-f", str(ROOT / "manifests/metallb.yaml"))
    remove_webhooks(lab)
    create_samples(lab, "metallb-system")
    lab.kubectl("apply", "-f", str(ROOT / "manifests/metallb.yaml"))  # restores the webhooks
    lab.kubectl("delete", "-n", "metallb-system", "deployment/controller", "daemonset/speaker")
    return ["metallb", str(CHART), "-n", "metallb-system", "--take-ownership"]


def assert_uninstall_keeps_samples(lab: Lab) -> None:
    helm(lab, "uninstall", "metallb", "-n", "metallb-system")
    assert [o for o in lab.api.items(CRDS) if "deletionTimestamp" not in o["metadata"]] == lab.api.items(CRDS) != []
    assert_samples_exist(lab, "metallb-system")


def test_uninstall_after_a_takeover_keeps_pools(lab: Lab) -> None:
    """With Helm 4 this takeover fails on field conflicts, and uninstalling is the obvious next step."""
    output = helm(lab, "install", *take_over_from_manifests(lab), check=False)
    assert ("conflict" if IS_HELM_4 else "STATUS: deployed") in output, output
    assert_uninstall_keeps_samples(lab)


def test_takeover_can_be_repeated_with_force_conflicts(lab: Lab) -> None:
    args = take_over_from_manifests(lab)
    helm(lab, "upgrade", "--install", *args, check=False)
    helm(lab, "upgrade", "--install", *args, *FORCE_CONFLICTS)
    helm(lab, "upgrade", *args[:-1])
    selector = lab.api.get("/api/v1/namespaces/metallb-system/services/metallb-webhook-service")["spec"]["selector"]
    pod = lab.api.get("/apis/apps/v1/namespaces/metallb-system/deployments/metallb-controller")["spec"]["template"]
    assert selector.items() <= pod["metadata"]["labels"].items()
    assert_uninstall_keeps_samples(lab)


@pytest.mark.parametrize("start", ["this chart", "upstream"])
def test_strategy_can_change_to_recreate(lab: Lab, tmp_path: Path, start: str) -> None:
    """Server-side apply cannot remove the defaults that the API server added to an older release."""
    namespace(lab, "metallb-system")
    first = CHART if start == "this chart" else upstream.chart(render(), lab.ca, tmp_path / "old")
    helm(lab, "install", "metallb", str(first), "-n", "metallb-system")
    upgrade = ["upgrade", "metallb", str(CHART), "-n", "metallb-system", "--set", "controller.strategy.type=Recreate"]
    if IS_HELM_4 and start == "upstream":
        assert "rollingUpdate: Forbidden" in helm(lab, *upgrade, check=False)
        upgrade.append("--server-side=false")
    helm(lab, *upgrade)
    assert lab.api.get("/apis/apps/v1/namespaces/metallb-system/deployments/metallb-controller")["spec"]["strategy"] == {"type": "Recreate"}


# ---- commands from the docs ----

def run(lab: Lab, command: str) -> str:
    """Runs a helm or kubectl command as if from the repository root."""
    files = {"charts/metallb": CHART, "manifests": ROOT / "manifests", "manifests/metallb.yaml": ROOT / "manifests/metallb.yaml",
             "values.yaml": CHART_TESTS / "values/0.14.5.yaml"}
    program, *args = [str(files.get(arg, arg)) for arg in shlex.split(command)]
    return helm(lab, *args, check=False) if program == "helm" else lab.kubectl(*args)


INSTALL_COMMANDS = [c for c in commands() if c.is_install]


@pytest.mark.parametrize("heading", dict.fromkeys(c.heading for c in INSTALL_COMMANDS if c.kind == "sh"))
def test_the_commands_of_install_md(lab: Lab, heading: str) -> None:
    """Each section starts with an empty cluster, or with an installed release if the section needs one."""
    if heading in ("Changing a Helm value", "With Helm and published images", "Uninstall"):
        helm(lab, "install", "metallb", str(CHART), "-n", "metallb-system", "--create-namespace")
    for command in (c.text for c in INSTALL_COMMANDS if c.heading == heading):
        assert "error" not in run(lab, command).lower(), command
    if heading == "Uninstall":  # its last command deletes them
        lab.wait_for("the CRDs are deleted", lambda: not lab.api.items(CRDS))
    else:
        assert lab.api.items("/apis/apps/v1/namespaces/metallb-system/daemonsets")


# README commands and their documented output. test/cluster checks the output of `kubectl get pods`.
README = {c.text.split("#")[0].strip(): c.expected_output
          for c in INSTALL_COMMANDS if c.kind == "console" and not c.text.startswith("kubectl get")}


@pytest.mark.parametrize("command,documented", README.items(), ids=README)
def test_readme_output_matches(lab: Lab, command: str, documented: str) -> None:
    """In the documented output, "..." matches anything and line breaks are ignored. The namespace persists between tests."""
    if "upgrade" in command:
        helm(lab, "install", "metallb", str(CHART), "-n", "metallb-system", "--create-namespace")
    output = run(lab, command)

    def normalize(text: str) -> str:
        return " ".join(re.sub(r"\b(unchanged|configured)\b", "created", text).split())

    want = re.escape(normalize(documented)).replace(re.escape("..."), ".*")
    assert re.fullmatch(want, normalize(output)), output


def test_uninstall_keeps_the_crds(lab: Lab) -> None:
    namespace(lab, "metallb-system")
    output = helm(lab, "install", "metallb", str(CHART), "-n", "metallb-system")
    assert "kind: IPAddressPool" in output and "kubectl get pods -n metallb-system" in output, "the notes"
    remove_webhooks(lab)
    create_samples(lab, "metallb-system")
    helm(lab, "uninstall", "metallb", "-n", "metallb-system")
    assert_samples_exist(lab, "metallb-system")


def remove_webhooks(lab: Lab) -> None:
    lab.api.delete(f"{HOOKS}/metallb-webhook-configuration")


def test_two_releases_in_one_cluster_are_refused(lab: Lab) -> None:
    namespace(lab, "metallb-system")
    namespace(lab, "metallb")
    helm(lab, "install", "metallb", str(CHART), "-n", "metallb-system")
    output = helm(lab, "install", "second", str(CHART), "-n", "metallb", check=False)
    assert "invalid ownership metadata" in output and "metallb-system" in output


# ---- the three example users in users/ ----


def lines(text: str) -> list[list[str]]:
    return [line.split() for line in text.strip().split("\n")]


def test_gitops_user(lab: Lab) -> None:
    """Argo CD, release metallb in namespace metallb, no FRR."""
    files = CHART_TESTS / "users/gitops"
    as_argo(lab, render(files / "values.yaml", namespace="metallb"), "metallb")
    for name in ("IPAddressPool.yaml", "L2Advertisement.yaml"):
        lab.kubectl("apply", "-n", "metallb", "-f", "-", input=(files / name).read_text())
    lab.kubectl("apply", "-f", "-", input=(files / "services.yaml").read_text())
    create_pods(lab, "metallb")
    header, row = lines(lab.kubectl("get", "ipaddresspools", "-n", "metallb"))
    assert header[:6] == ["NAME", "AUTO", "ASSIGN", "AVOID", "BUGGY", "IPS"] and row[0] == "primary" and row[1] == "true"
    assert "10.4.11.0 - 10.4.15.254" in lab.kubectl("get", "ipaddresspools", "-n", "metallb")
    (_, speaker) = lines(lab.kubectl("get", "pods", "-n", "metallb", "-l", "app.kubernetes.io/component=speaker"))
    assert speaker[0] == "metallb-speaker-x1" and speaker[1] == "0/1", "one container, not four"
    assert "metallb-controller" in lab.kubectl("get", "-n", "metallb", "deployment/metallb-controller")
    assert "web-service" in lab.kubectl("get", "svc") and "<pending>" in lab.kubectl("get", "svc", "database")


def test_homelab_user(lab: Lab) -> None:
    """Installs the chart and a directory of manifests, and selects Pods with `-l component=speaker`."""
    files = CHART_TESTS / "users/homelab"
    as_argo(lab, render(), "metallb-system")
    for name in ("ipaddresspool.yaml", "l2advertisement.yaml"):
        lab.kubectl("apply", "-f", "-", input=(files / name).read_text())
    lab.kubectl("apply", "-f", "-", input=(files / "services.yaml").read_text())
    create_pods(lab, "metallb-system")
    assert {r[0] for r in lines(lab.kubectl("get", "pods", "-n", "metallb-system"))[1:]} == {
        "metallb-controller-x1", "metallb-speaker-x1"}
    assert "metallb-speaker-x1" in lab.kubectl("get", "pods", "-n", "metallb-system", "-l", "component=speaker")
    assert lines(lab.kubectl("get", "svc", "my-service"))[1][:2] == ["my-service", "LoadBalancer"]
    assert "metallb.universe.tf/loadBalancerIPs: 192.168.1.205" in lab.kubectl("describe", "svc", "my-service-at-205")
    assert "192.168.1.200-192.168.1.220" in lab.kubectl("get", "ipaddresspool", "-n", "metallb-system")
    assert "default" in lab.kubectl("get", "l2advertisement", "-n", "metallb-system")


def test_umbrella_chart_user(lab: Lab, tmp_path: Path) -> None:
    """Installs an umbrella chart that contains a pool: CRDs first, then the rest."""
    as_argo(lab, render(chart=umbrella(tmp_path)), "metallb-system")
    (pool,) = lab.api.items(f"{METALLB}/namespaces/metallb-system/ipaddresspools")
    assert pool["metadata"]["name"] == "default" and pool["spec"]["autoAssign"] is True
    create_pods(lab, "metallb-system")
    for o in lab.api.items("/api/v1/namespaces/metallb-system/pods"):
        (only,) = o["spec"]["containers"]
        assert only["resources"]["limits"] == {"memory": "64Mi"} and only["livenessProbe"]["timeoutSeconds"] == 5
