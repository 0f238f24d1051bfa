# SPDX-License-Identifier: Apache-2.0
"""Checks that names, selectors, ports, mounts and keys match upstream MetalLB, in both the chart and the plain manifests. In-place upgrades
and users' scripts, dashboards and patches depend on them."""

import re
from collections.abc import Callable
from typing import Any

import pytest
import yaml

from test.chart.chart import CHART, ROOT, VERSION, objects, render

PLAIN = objects((ROOT / "manifests/metallb.yaml").read_text())
CHART_OBJECTS = render()
MODES = {"chart": CHART_OBJECTS, "manifests": PLAIN}
BGP_MODES = {"chart": "frr-k8s", "manifests": "native"}

HELM_SELECTOR = {"app.kubernetes.io/name": "metallb", "app.kubernetes.io/instance": "metallb"}
NAMES = [  # kind, names in the chart, names in the plain manifests
    ("Deployment", {"metallb-controller"}, {"controller"}), ("DaemonSet", {"metallb-speaker"}, {"speaker"}),
    ("ServiceAccount", {"metallb-controller", "metallb-speaker"}, {"controller", "speaker"}),
    ("ClusterRole", {"metallb:controller", "metallb:speaker"}, {"metallb-system:controller", "metallb-system:speaker"}),
    ("ClusterRoleBinding", {"metallb:controller", "metallb:speaker"},
     {"metallb-system:controller", "metallb-system:speaker"}),
    ("Role", {"metallb-pod-lister", "metallb-controller"}, {"pod-lister", "controller"}),
    ("RoleBinding", {"metallb-pod-lister", "metallb-controller"}, {"pod-lister", "controller"}),
    ("ConfigMap", {"metallb-excludel2"}, {"metallb-excludel2"}),
    ("Secret", {"metallb-webhook-cert"}, {"metallb-webhook-cert"}),
    ("Service", {"metallb-webhook-service"}, {"metallb-webhook-service"}),
    ("ValidatingWebhookConfiguration", {"metallb-webhook-configuration"}, {"metallb-webhook-configuration"}),
    ("Namespace", set(), {"metallb-system"})]
CRDS = {  # served versions (the last is the storage version), printer columns
    "ipaddresspools": (["v1beta1"], ["Auto Assign", "Avoid Buggy IPs", "Addresses"]),
    "l2advertisements": (["v1beta1"], ["IPAddressPools", "IPAddressPool Selectors", "Interfaces", "Node Selectors"]),
    "bgpadvertisements": (["v1beta1"], ["IPAddressPools", "IPAddressPool Selectors", "Peers", "Node Selectors"]),
    "bgppeers": (["v1beta1", "v1beta2"], ["Address", "ASN", "BFD Profile", "Multi Hops"]),
    "bfdprofiles": (["v1beta1"], ["Passive Mode", "Transmit Interval", "Receive Interval", "Multiplier"]),
    "communities": (["v1beta1"], []),
    "servicel2statuses": (["v1beta1"], ["Allocated Node", "Service Name", "Service Namespace"]),
    "servicebgpstatuses": (["v1beta1"], ["Node", "Service Name", "Service Namespace"]),
    "configurationstates": (["v1beta1"], ["Result", "ErrorSummary", "Age"])}
WEBHOOKS = {  # in the chart's order: path, resource, version, operations
    "bgppeer": ("/validate-metallb-io-v1beta2-bgppeer", "bgppeers", "v1beta2", ["CREATE", "UPDATE"]),
    "ipaddresspool": ("/validate-metallb-io-v1beta1-ipaddresspool", "ipaddresspools", "v1beta1", ["CREATE", "UPDATE"]),
    "bgpadvertisement": ("/validate-metallb-io-v1beta1-bgpadvertisement", "bgpadvertisements", "v1beta1",
                         ["CREATE", "UPDATE"]),
    "community": ("/validate-metallb-io-v1beta1-community", "communities", "v1beta1", ["CREATE", "UPDATE"]),
    "bfdprofile": ("/validate-metallb-io-v1beta1-bfdprofile", "bfdprofiles", "v1beta1", ["CREATE", "DELETE"]),
    "l2advertisement": ("/validate-metallb-io-v1beta1-l2advertisement", "l2advertisements", "v1beta1",
                        ["CREATE", "UPDATE"]),
    "protected.ipaddresspool": ("/validate-metallb-io-v1beta1-ipaddresspool", "ipaddresspools", "v1beta1", ["DELETE"])}

both = pytest.mark.parametrize("mode", MODES)


@both
def test_flux_prunes_neither_the_crds_nor_the_namespace(mode: str) -> None:
    """No test runs a Flux controller."""
    kept = [*MODES[mode].of("CustomResourceDefinition"), *MODES[mode].of("Namespace")]
    assert {o["metadata"]["annotations"]["kustomize.toolkit.fluxcd.io/prune"] for o in kept} == {"disabled"}


def pod(mode: str, kind: str) -> dict[str, Any]:
    return MODES[mode].get(kind)["spec"]["template"]["spec"]


def env(mode: str, kind: str) -> dict[str, Any]:
    return {e["name"]: e.get("value") or e["valueFrom"]["fieldRef"]["fieldPath"]
            for e in MODES[mode].container(kind)["env"]}


def mounts(mode: str, kind: str) -> dict[str, str]:
    return {v["name"]: v["mountPath"] for v in MODES[mode].container(kind)["volumeMounts"]}


def probes(mode: str, kind: str) -> list[Any]:
    return [MODES[mode].container(kind)[f"{p}Probe"]["httpGet"] for p in ("liveness", "readiness")]


def selector(mode: str, component: str) -> dict[str, str]:
    return {**HELM_SELECTOR, "app.kubernetes.io/component": component} if mode == "chart" else {
        "app": "metallb", "component": component}


@pytest.mark.parametrize("kind,chart,plain", NAMES, ids=[n[0] for n in NAMES])
def test_names(kind: str, chart: set[str], plain: set[str]) -> None:
    assert (CHART_OBJECTS.names(kind), PLAIN.names(kind)) == (chart, plain)


def test_nothing_else_is_rendered() -> None:
    kinds = {n[0] for n in NAMES} | {"CustomResourceDefinition"}
    assert {o["kind"] for o in CHART_OBJECTS + PLAIN} == kinds
    assert not re.search(r"frrouting|frrk8s\.metallb\.io|helm.sh/hook", str(CHART_OBJECTS + PLAIN))


# Required fields of the workloads and Pod templates. The expected value is a function of the mode where chart and manifests differ.
type Check = Callable[[str], Any]
TABLE: list[tuple[str, Check, Any]] = [
    ("selector of the Deployment", lambda m: MODES[m].get("Deployment")["spec"]["selector"],
     lambda m: {"matchLabels": selector(m, "controller")}),
    ("selector of the DaemonSet", lambda m: MODES[m].get("DaemonSet")["spec"]["selector"],
     lambda m: {"matchLabels": selector(m, "speaker")}),
    ("selector of the webhook Service", lambda m: MODES[m].get("Service")["spec"]["selector"],
     lambda m: selector(m, "controller") if m == "chart" else {"component": "controller"}),
    ("port of the webhook Service", lambda m: MODES[m].get("Service")["spec"]["ports"],
     [{"port": 443, "targetPort": 9443}]),
    ("the webhook Secret is empty", lambda m: {"data", "stringData", "type"} & set(MODES[m].get("Secret")), set()),
    ("name of the controller's container", lambda m: MODES[m].container("Deployment")["name"], "controller"),
    ("name of the speaker's container", lambda m: MODES[m].container("DaemonSet")["name"], "speaker"),
    ("ports of the controller", lambda m: MODES[m].container("Deployment")["ports"],
     [{"name": "metricshttps", "containerPort": 9120},
      {"name": "webhook-server", "containerPort": 9443, "protocol": "TCP"}]),
    ("ports of the speaker", lambda m: MODES[m].container("DaemonSet")["ports"],
     [{"name": "metricshttps", "containerPort": 9120},
      {"name": "memberlist-tcp", "containerPort": 7946, "protocol": "TCP"},
      {"name": "memberlist-udp", "containerPort": 7946, "protocol": "UDP"}]),
    ("mounts of the controller", lambda m: mounts(m, "Deployment"),
     {"cert": "/tmp/k8s-webhook-server/serving-certs"}),
    ("mounts of the speaker", lambda m: mounts(m, "DaemonSet"),
     {"memberlist": "/etc/ml_secret_key", "metallb-excludel2": "/etc/metallb",
      "memberlist-config": "/etc/metallb/memberlist", "state": "/var/lib/metallb"}),
    ("volumes of the controller", lambda m: pod(m, "Deployment")["volumes"],
     [{"name": "cert", "secret": {"secretName": "metallb-webhook-cert", "defaultMode": 0o644, "optional": True}}]),
    ("volumes of the speaker", lambda m: pod(m, "DaemonSet")["volumes"], lambda m: [
        {"name": "memberlist", "secret": {"secretName": "metallb-memberlist" if m == "chart" else "memberlist",
                                          "defaultMode": 0o644}},
        {"name": "metallb-excludel2", "configMap": {"name": "metallb-excludel2", "defaultMode": 0o444}},
        {"name": "memberlist-config", "configMap": {"name": "metallb-memberlist-config", "defaultMode": 0o444,
                                                    "optional": True}},
        {"name": "state", "emptyDir": {"sizeLimit": "16Mi"}}]),
    ("environment of the controller", lambda m: env(m, "Deployment"), lambda m: {
        "METALLB_POD_NAME": "metadata.name", "METALLB_BGP_TYPE": BGP_MODES[m],
        "METALLB_ML_SECRET_NAME": "metallb-memberlist" if m == "chart" else "memberlist",
        "METALLB_DEPLOYMENT": "metallb-controller" if m == "chart" else "controller"}),
    ("environment of the speaker, in order", lambda m: list(env(m, "DaemonSet").items()), lambda m: [
        ("METALLB_NODE_NAME", "spec.nodeName"), ("METALLB_HOST", "status.hostIP"),
        ("METALLB_ML_BIND_ADDR", "status.podIP"),
        ("METALLB_ML_LABELS", "app.kubernetes.io/name=metallb,app.kubernetes.io/component=speaker" if m == "chart"
         else "app=metallb,component=speaker"),
        ("METALLB_ML_BIND_PORT", "7946"), ("METALLB_ML_SECRET_KEY_PATH", "/etc/ml_secret_key"),
        ("METALLB_BGP_TYPE", BGP_MODES[m]), ("METALLB_POD_NAME", "metadata.name")]),
    ("flags of the controller", lambda m: MODES[m].container("Deployment")["args"],
     ["--port=9120", "--metrics-plain-http=false", "--health-probe-port=17472", "--log-level=info", "--webhook-mode=enabled"]),
    ("flags of the speaker", lambda m: MODES[m].container("DaemonSet")["args"],
     ["--port=9120", "--metrics-plain-http=false", "--health-probe-port=17472", "--log-level=info"]),
    ("probes of the controller", lambda m: probes(m, "Deployment"),
     [{"path": "/healthz", "port": 17472}, {"path": "/readyz", "port": 17472}]),
    ("probes of the speaker", lambda m: probes(m, "DaemonSet"),
     [{"path": "/healthz", "port": 17472, "host": "127.0.0.1"}, {"path": "/readyz", "port": 17472, "host": "127.0.0.1"}]),
    ("the controller's rights in its Pod", lambda m: (pod(m, "Deployment")["securityContext"],
                                                      MODES[m].container("Deployment")["securityContext"]),
     ({"runAsNonRoot": True, "runAsUser": 65534, "fsGroup": 65534},
      {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]},
       "seccompProfile": {"type": "RuntimeDefault"}})),
    ("the speaker's rights in its Pod", lambda m: (pod(m, "DaemonSet").get("securityContext"),
                                                   MODES[m].container("DaemonSet")["securityContext"]),
     (None, {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "runAsNonRoot": True,
             "runAsUser": 65534, "runAsGroup": 65534, "capabilities": {"drop": ["ALL"], "add": ["NET_RAW"]},
             "seccompProfile": {"type": "RuntimeDefault"}})),
    ("the speaker is on the host's network, and nothing else of the host", lambda m: {
        k for k in pod(m, "DaemonSet") if k.startswith("host")}, {"hostNetwork"}),
    ("the speaker has time to hand over", lambda m: pod(m, "DaemonSet")["terminationGracePeriodSeconds"], 10),
    ("tolerations of the speaker", lambda m: [t["key"] for t in pod(m, "DaemonSet")["tolerations"]],
     ["node-role.kubernetes.io/master", "node-role.kubernetes.io/control-plane"]),
    ("the exclusion list", lambda m: [*MODES[m].get("ConfigMap")["data"]], ["excludel2.yaml"])]


@both
@pytest.mark.parametrize("what,found,expected", TABLE, ids=[t[0] for t in TABLE])
def test_workload_fields(mode: str, what: str, found: Check, expected: Any) -> None:
    assert found(mode) == (expected(mode) if callable(expected) else expected)


@both
@pytest.mark.parametrize("component", ["controller", "speaker"])
def test_pods_have_both_label_styles(mode: str, component: str) -> None:
    o = MODES[mode].get("Deployment" if component == "controller" else "DaemonSet")
    labels = o["spec"]["template"]["metadata"]["labels"]
    assert {"app": "metallb", "component": component, "app.kubernetes.io/name": "metallb",
            "app.kubernetes.io/component": component}.items() <= labels.items()
    assert o["spec"]["selector"]["matchLabels"].items() <= labels.items()


def test_labels_of_objects() -> None:
    common = {"helm.sh/chart": f"metallb-{VERSION}", **HELM_SELECTOR, "app.kubernetes.io/version": f"v{VERSION}",
              "app.kubernetes.io/managed-by": "Helm"}
    for o in CHART_OBJECTS:
        if o["kind"] != "CustomResourceDefinition":
            assert common.items() <= o["metadata"]["labels"].items(), o["metadata"]["name"]
    for o in PLAIN:
        if o["kind"] not in ("CustomResourceDefinition", "Namespace"):
            assert o["metadata"]["labels"]["app"] == "metallb"
    assert PLAIN.get("Namespace")["metadata"]["labels"] == {
        f"pod-security.kubernetes.io/{mode}": "privileged" for mode in ("enforce", "audit", "warn")}


@both
def test_webhooks(mode: str) -> None:
    hooks = MODES[mode].get("ValidatingWebhookConfiguration")["webhooks"]
    found = {w["name"].removesuffix("validationwebhook.metallb.io"): dict(w) for w in hooks}
    if mode == "manifests":
        found["bgppeer"] = found.pop("bgppeers")
        assert [w["name"].removesuffix("validationwebhook.metallb.io") for w in hooks] == [
            "bgppeers", "bfdprofile", "bgpadvertisement", "community", "ipaddresspool", "l2advertisement", "protected.ipaddresspool"]
    else:
        assert list(found) == list(WEBHOOKS)
    assert found["protected.ipaddresspool"].pop("objectSelector") == {"matchLabels": {"metallb.io/protected": "true"}}
    for name, (path, resource, version, operations) in WEBHOOKS.items():
        assert found[name] == {
            "name": found[name]["name"],
            "admissionReviewVersions": ["v1"], "sideEffects": "None", "failurePolicy": "Fail",
            "clientConfig": {"service": {"name": "metallb-webhook-service", "namespace": "metallb-system", "path": path}},
            "rules": [{"apiGroups": ["metallb.io"], "apiVersions": [version], "operations": operations,
                       "resources": [resource]}]}


@both
def test_crds(mode: str) -> None:
    found = {o["spec"]["names"]["plural"]: o for o in MODES[mode].of("CustomResourceDefinition")}
    assert set(found) == set(CRDS)
    for plural, (versions, columns) in CRDS.items():
        spec = found[plural]["spec"]
        assert spec["scope"] == "Namespaced" and set(spec["names"]) == {"kind", "listKind", "plural", "singular"}
        assert [v["name"] for v in spec["versions"]] == versions
        assert [v["name"] for v in spec["versions"] if v["storage"]] == versions[-1:]
        for v in spec["versions"]:
            assert v["served"] and v["subresources"] == {"status": {}}
            assert [c["name"] for c in v.get("additionalPrinterColumns", [])][:len(columns)] == columns
        assert ("conversion" in spec) == (plural == "bgppeers")
        assert len(str(found[plural])) < 60_000, "client-side apply keeps a copy in an annotation"
    client = found["bgppeers"]["spec"]["conversion"]["webhook"]["clientConfig"]
    assert client == {"service": {"name": "metallb-webhook-service", "namespace": "metallb-system", "path": "/convert"}}
    assert "caBundle" not in str(MODES[mode])


def undescribed_fields(schema: dict[str, Any], path: str) -> list[str]:
    """Returns the fields that lack a description for `kubectl explain`."""
    missing = [] if schema.get("description") or path.endswith(".metadata") else [path]
    for name, field in schema.get("properties", {}).items():
        missing += undescribed_fields(field, f"{path}.{name}")
    items = schema.get("items", {})
    for name, field in items.get("properties", {}).items():
        missing += undescribed_fields(field, f"{path}.{name}")
    return missing


def test_every_field_has_a_description() -> None:
    for o in PLAIN.of("CustomResourceDefinition"):
        for v in o["spec"]["versions"]:
            assert not undescribed_fields(v["schema"]["openAPIV3Schema"], f"{o['metadata']['name']} {v['name']}")


def test_roles_have_no_wildcards() -> None:
    """The speakers read the Secrets that BGPPeers name, which the chart knows only from speaker.bgp.passwordSecrets."""
    for mode in MODES.values():
        for role in mode.of("ClusterRole") + mode.of("Role"):
            for rule in role["rules"]:
                assert "*" not in rule["verbs"] + rule["resources"] + rule["apiGroups"]
                if "secrets" in rule["resources"] and role["metadata"]["name"].endswith("pod-lister"):
                    assert (role["kind"], rule["verbs"]) == ("Role", ["list", "watch"])
                elif "secrets" in rule["resources"] and rule["verbs"] != ["create"]:
                    assert rule["resourceNames"], "Secrets only by name"
        for binding in mode.of("ClusterRoleBinding") + mode.of("RoleBinding"):
            assert binding["roleRef"]["name"] == binding["metadata"]["name"], "roleRef cannot be changed"


@both
def test_upstream_controller_may_still_update_service_status(mode: str) -> None:
    """An upgrade replaces the roles before the controller. The upstream controller writes with PUT, metallb-c with PATCH."""
    roles = MODES[mode].of("ClusterRole")
    (verbs,) = [rule["verbs"] for o in roles for rule in o["rules"] if "services/status" in rule["resources"]]
    assert sorted(verbs) == ["patch", "update"]


def test_manifests_match_the_chart() -> None:
    import runpy
    script = runpy.run_path(str(ROOT / "manifests/generate"))
    assert script["generate"]() == (ROOT / "manifests/metallb.yaml").read_text(), "run `make manifests`"
    assert script["generate_migration"]() == (ROOT / "manifests/migration/rbac.yaml").read_text(), "run `make manifests`"


def test_docs_and_chart_agree_on_the_minimum_kubernetes() -> None:
    """The minimum is 1.25, where the API server enforces the CRDs' validation rules by default."""
    pages = (CHART / "README.md", *(ROOT / "docs").glob("*.md"))
    documented = {*re.findall(r"Kubernetes (1\.\d+) or later", page.read_text()) for page in pages}
    assert len(documented) == 1 and f'\nkubeVersion: ">= {documented.pop()}.0-0"\n' in (CHART / "Chart.yaml").read_text()


def test_one_version_everywhere() -> None:
    """The file VERSION is the source. The Dockerfiles need not name a version, but must not name another one."""
    parent, crds = (yaml.safe_load((chart / "Chart.yaml").read_text()) for chart in (CHART, CHART / "charts/crds"))
    assert {(c["version"], c["appVersion"]) for c in (parent, crds)} == {(VERSION, f"v{VERSION}")}
    assert [d["version"] for d in parent["dependencies"]] == [VERSION]
    for kind, component in (("Deployment", "controller"), ("DaemonSet", "speaker")):
        assert PLAIN.container(kind)["image"] == f"metallb-c/{component}:v{VERSION}"
    for recipe in ROOT.glob("Dockerfile.*"):
        assert set(re.findall(r"^ARG VERSION=(.*)$", recipe.read_text(), re.M)) <= {VERSION}, recipe.name
