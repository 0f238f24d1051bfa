# SPDX-License-Identifier: Apache-2.0
"""Upgrades an upstream MetalLB release, including its runtime state, with `helm upgrade` and returns with `helm rollback`. No Service may
get a different IP, node port or cluster IP. The commands are those of docs/migrate-by-hand.md."""

import base64
import copy
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from test.chart import upstream
from test.chart.chart import CHART, CHART_TESTS, FORCE_CONFLICTS, IS_HELM_4, ROOT, helm_in, render
from test.lab.api import METALLB
from test.lab.doc_commands import blocks
from test.lab.failover import responders
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet
from test.lab.upstream_speakers import UpstreamSpeakers, elected_node, wait_elected_owners

LAB = {"nodes": 2, "manifests": None, "prefix": "metallb-", "api_args": ["--enable-aggregator-routing=true"]}
PROGRAMS = False
KEY = base64.b64encode(b"Qm9yaW5nIG9sZCBrZXkuLg").decode()
# Not in allocation order, so that a controller that reallocates is detected.
ASSIGNED_IPS = {"a": "10.4.15.9", "b": "10.4.15.3", "c": "10.4.15.12"}
POOL_ANNOTATIONS = {"0.14.5": "metallb.universe.tf/ip-allocated-from-pool", "0.16.1": "metallb.io/ip-allocated-from-pool"}


def helm(lab: Lab, *args: str) -> str:
    return helm_in(lab, *args, "-n", NAMESPACE).stdout


def upstream_chart(lab: Lab, version: str, directory: Path) -> Path:
    """Writes a chart like the 0.14.5 chart of test/chart/upstream.py. The 0.16.1 chart has all nine CRDs and no caBundle."""
    (directory / "templates").mkdir(parents=True)
    (directory / "Chart.yaml").write_text(f"apiVersion: v2\nname: metallb\nversion: {version}\nappVersion: v{version}\n")
    found = copy.deepcopy(upstream.release(render(), lab.ca))
    if version == "0.16.1":
        kept = {o["metadata"]["name"] for o in found if o["kind"] == "CustomResourceDefinition"}
        found += [o for o in upstream.crds(render(), lab.ca, version) if o["metadata"]["name"] not in kept]
        peers = next(o for o in found if o["metadata"]["name"] == "bgppeers.metallb.io")
        del peers["spec"]["conversion"]["webhook"]["clientConfig"]["caBundle"]
    text = yaml.safe_dump_all(found).replace("0.14.5", version)
    (directory / "templates/all.yaml").write_text(text.replace("{{", "{{ `{{` }}"))
    return directory


def create_upstream_state(lab: Lab, version: str) -> None:
    """Creates the objects that the upstream controller and speakers write at run time."""
    ns = f"/api/v1/namespaces/{NAMESPACE}"
    deployment = lab.api.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/metallb-controller")
    lab.api.create(f"{ns}/secrets", {"metadata": {"name": "metallb-memberlist", "ownerReferences": [{
        "apiVersion": "apps/v1", "kind": "Deployment", "name": "metallb-controller", "uid": deployment["metadata"]["uid"]}]},
        "data": {"secretkey": KEY}})
    lab.pool("pool", "10.4.15.0-10.4.15.15")
    lab.advertisement("all")
    for name, ip in ASSIGNED_IPS.items():
        lab.service(name, lab.web, annotations={POOL_ANNOTATIONS[version]: "pool"})
        lab.api.patch(f"/api/v1/namespaces/default/services/{name}/status?fieldManager=controller", {
            "status": {"loadBalancer": {"ingress": [{"ip": ip, "ipMode": "VIP"}]}}})
        made = lab.api.create(f"{METALLB}/namespaces/{NAMESPACE}/servicel2statuses", {
            "apiVersion": "metallb.io/v1beta1", "kind": "ServiceL2Status", "metadata": {
                "name": f"l2-{name}x7qz", "labels": {"metallb.io/node": "node1", "metallb.io/service-name": name,
                                                    "metallb.io/service-namespace": "default"}}})
        lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/servicel2statuses/{made['metadata']['name']}/status", {
            "status": {"node": "node1", "serviceName": name, "serviceNamespace": "default"}})


def services(lab: Lab) -> dict[str, Any]:
    """Returns the fields of each Service that must not change."""
    found = {}
    for name in ASSIGNED_IPS:
        o = lab.api.get(f"/api/v1/namespaces/default/services/{name}")
        found[name] = (o["metadata"]["uid"], o["spec"]["clusterIP"], [p.get("nodePort") for p in o["spec"]["ports"]],
                       [i["ip"] for i in o["status"]["loadBalancer"]["ingress"]])
    return found


def create_webhook_endpoint(lab: Lab) -> None:
    """Creates the EndpointSlice of the webhook Service, as kube-controller-manager would."""
    where = f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices"
    if not lab.api.find(f"{where}/webhook"):
        lab.api.create(where, {
            "addressType": "IPv4", "ports": [{"name": "", "port": 9443, "protocol": "TCP"}],
            "metadata": {"name": "webhook", "labels": {"kubernetes.io/service-name": "metallb-webhook-service"}},
            "endpoints": [{"addresses": [lab.cp.ip], "conditions": {"ready": True}}]})


def start_installed_programs(lab: Lab) -> None:
    """Starts the programs from the current release. uninstall() has deleted the Pods of the previous one."""
    for p in lab.programs() if lab.controller else []:
        p.reload()
        p.create_pod()
    lab.start_programs()


@pytest.fixture
def lab(shared_lab: Lab) -> Lab:
    """Overrides the conftest.py fixture, whose cleanup needs the CRDs. Each test here cleans up after itself."""
    return shared_lab


@pytest.fixture(scope="module")
def namespace(shared_lab: Lab) -> Iterator[None]:
    shared_lab.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}})
    yield


@pytest.mark.parametrize("version", POOL_ANNOTATIONS)
def test_helm_upgrade_and_rollback_keep_services_unchanged(lab: Lab, namespace: None, version: str, tmp_path: Path) -> None:
    helm(lab, "install", "metallb", str(upstream_chart(lab, version, tmp_path / "theirs")))
    lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
    create_upstream_state(lab, version)
    before = services(lab)
    since = lab.audit.mark()

    helm(lab, "upgrade", "metallb", str(CHART), "-f", str(CHART_TESTS / f"values/{version}.yaml"), "--set", "speaker.frr.enabled=false")
    create_webhook_endpoint(lab)
    start_installed_programs(lab)
    statuses = f"{METALLB}/servicel2statuses"

    def one_status_each() -> bool | NotYet:
        """Each Service has one ServiceL2Status: the upstream ones are adopted or deleted."""
        now = {s["status"].get("serviceName"): s["status"].get("node") for s in lab.api.items(statuses) if "status" in s}
        return len(lab.api.items(statuses)) == len(now) == len(ASSIGNED_IPS) or NotYet(lab.api.items(statuses))

    for ip in ASSIGNED_IPS.values():
        lab.client.wait_owner(ip, tails=lab.tails)
    lab.wait_for("each Service has one status", one_status_each, 40)
    assert services(lab) == before
    assert lab.api.get(f"/api/v1/namespaces/{NAMESPACE}/secrets/metallb-memberlist")["data"]["secretkey"] == KEY
    assert not lab.audit.entries(since, user=lambda u: u.startswith("metallb-"), code=403)
    lab.service("new", lab.web)
    assert lab.wait_address("new") == "10.4.15.0"

    lab.wait_for("the controller writes the caBundle", lambda: lab.controller.lines(name="bgppeers.metallb.io"), 30)
    for p in lab.programs():
        p.stop()
    assert f"metallb-{version}" in helm(lab, "history", "metallb").split("\n")[1]
    if IS_HELM_4 and version == "0.14.5":  # that chart sets a caBundle, which the controller has replaced
        assert "caBundle" in helm_in(lab, "rollback", "metallb", "1", "-n", NAMESPACE, check=False).stderr
        helm(lab, "rollback", "metallb", "1", *FORCE_CONFLICTS)
        # After a failed rollback, Helm forgets the objects that only the newer revision has.
        lab.kubectl("delete", "crd/configurationstates.metallb.io", "crd/servicebgpstatuses.metallb.io",
                    "validatingwebhookconfiguration/metallb-webhook-configuration")
    else:
        helm(lab, "rollback", "metallb", "1")
    assert services(lab) == before
    assert lab.pool_status("pool") is not None and lab.addresses("new") == ["10.4.15.0"]
    lab.delete_service("new")
    uninstall(lab)


def uninstall(lab: Lab) -> None:
    for name in ASSIGNED_IPS:
        lab.delete_service(name)
    lab.kubectl("delete", "ipaddresspools,l2advertisements,servicel2statuses", "--all", "-n", NAMESPACE)
    helm(lab, "uninstall", "metallb")
    lab.kubectl("delete", "crds", "-l", "app.kubernetes.io/name=metallb")
    lab.kubectl("delete", "pods", "--all", "--force", "-n", NAMESPACE)  # The lab has no garbage collector.
    lab.kubectl("delete", "secret", "metallb-memberlist", "-n", NAMESPACE)
    lab.wait_for("the CRDs are deleted", lambda: not lab.api.items("/apis/apiextensions.k8s.io/v1/customresourcedefinitions"))


def test_a_value_can_be_changed_after_lists_were_removed(lab: Lab, namespace: None, tmp_path: Path) -> None:
    """Removes the lists as `make migrate` advises, and goes on with the manual's command."""
    values = tmp_path / "values.yaml"
    flags = {"extraArgs": ["--no-such-flag"]}
    values.write_text(yaml.safe_dump({"controller": flags, "speaker": flags,
                                      "ipAddressPools": [{"name": "ignored", "addresses": ["192.0.2.0/28"]}]}))
    helm(lab, "install", "metallb", str(upstream_chart(lab, "0.14.5", tmp_path / "theirs")), "-f", str(values))
    lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
    create_upstream_state(lab, "0.14.5")
    helm(lab, "upgrade", "metallb", str(CHART), "--reset-values", "-f", str(values),
         "--set", "controller.extraArgs=null,speaker.extraArgs=null", "--set", "ipAddressPools=null")
    create_webhook_endpoint(lab)
    start_installed_programs(lab)

    def speaker_args() -> list[str]:
        found = lab.api.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/daemonsets/metallb-speaker")
        return found["spec"]["template"]["spec"]["containers"][0]["args"]

    before = speaker_args()
    command = blocks("install.md", "Changing a Helm value", "sh")[0]
    assert "--reuse-values --set speaker.logLevel=debug" in command and "--no-such-flag" not in before
    helm_in(lab, *(str(CHART) if word == "charts/metallb" else word for word in command.split()[1:]))
    assert set(speaker_args()) ^ set(before) == {"--log-level=info", "--log-level=debug"}
    assert [p["metadata"]["name"] for p in lab.api.items(f"{METALLB}/ipaddresspools")] == ["pool"]
    for p in lab.programs():
        p.stop()
    uninstall(lab)


def denied_permissions(lab: Lab, release: list[dict[str, Any]]) -> set[tuple[str, str, str]]:
    """Returns (component, verb, resource) for the reads and status updates that `release` grants and the API server now denies."""
    roles = {(o["kind"], o["metadata"]["name"]): o["rules"] for o in release if "rules" in o}
    granted = {(subject["name"], verb, rule["apiGroups"][0], resource, NAMESPACE if binding["kind"] == "RoleBinding" else "")
               for binding in release if "roleRef" in binding for subject in binding["subjects"]
               for rule in roles[binding["roleRef"]["kind"], binding["roleRef"]["name"]] if "resourceNames" not in rule
               for resource in rule["resources"] for verb in rule["verbs"] if verb in ("list", "watch", "update")}
    return {(account.removeprefix("metallb-"), verb, resource) for account, verb, group, resource, ns in granted
            if not lab.api.create("/apis/authorization.k8s.io/v1/subjectaccessreviews", {"spec": {
                "user": f"system:serviceaccount:{NAMESPACE}:{account}", "resourceAttributes": {
                    "verb": verb, "group": group, "namespace": ns, "resource": resource.partition("/")[0],
                    "subresource": resource.partition("/")[2]}}})["status"]["allowed"]}


def test_stalled_migration_keeps_ips_served_and_rolls_back(lab: Lab, namespace: None, tmp_path: Path) -> None:
    """The new images cannot be pulled: the rollout removes one speaker and starts nothing.

    MetalLB itself does not run. Its release is test/chart/upstream.py's copy of the 0.16.1 objects. Its speakers are the simulated ones
    (Go memberlist, MetalLB's election, an ARP responder), which never call the API server, so the permissions that real Pods would keep
    and lose are checked with SubjectAccessReviews. The test stops and starts the speaker in place of the kubelet."""
    images = {c: f"quay.io/metallb/{c}:v0.16.1" for c in ("controller", "speaker")}
    release = [o for o in upstream.UpstreamRelease("0.16.1", images).objects(render())
               if o["kind"] != "ValidatingWebhookConfiguration"]  # no controller serves it
    chart = upstream_chart(lab, "0.16.1", tmp_path / "upstream")
    (chart / "templates/all.yaml").write_text(yaml.safe_dump_all([*upstream.crds(render(), lab.ca, "0.16.1"), *release]))
    helm(lab, "install", "metallb", str(chart))
    lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
    create_upstream_state(lab, "0.16.1")
    before, ips = services(lab), list(ASSIGNED_IPS.values())
    speakers = UpstreamSpeakers(lab, "metallb-memberlist", ips)
    stalled = elected_node(lab, ips[0])
    (other,) = [n for n in lab.nodes if n is not stalled]

    def speaker_image() -> str:
        found = lab.api.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/daemonsets/metallb-speaker")
        return found["spec"]["template"]["spec"]["containers"][0]["image"]

    def wait_served() -> None:
        for ip in ips:
            lab.wait_for(f"a client reaches {ip}", lambda ip=ip: lab.client.tcp(ip, 80) is not None)

    try:
        speakers.speaker(other, [])
        replaced = speakers.speaker(stalled, [other])
        wait_elected_owners(lab, ips)
        assert not denied_permissions(lab, release)

        helm(lab, "upgrade", "metallb", str(CHART), "--set", "speaker.image.repository=registry.invalid/speaker")
        assert speaker_image().startswith("registry.invalid/")
        speakers.stop(replaced)
        lab.wait_for("the remaining speaker announces every IP", lambda: all(responders(lab, ip) == [other.mac] for ip in ips))
        wait_served()
        assert not denied_permissions(lab, release)
        helm(lab, "upgrade", "metallb", str(CHART), "--reuse-values")  # Helm now finds neither a workload nor a Pod of MetalLB.
        lab.wait_for("the roles are narrower", lambda: ("speaker", "list", "configmaps") in denied_permissions(lab, release))
        needed = {("controller", "update", "services/status"),
                  *((c, v, r) for c in ("controller", "speaker") for v in ("list", "watch")
                    for r in ("services", "nodes", "endpointslices", "pods", "ipaddresspools", "l2advertisements", "bgppeers",
                              "bgpadvertisements", "bfdprofiles", "communities"))}
        assert not needed & denied_permissions(lab, release)

        lab.api.create(f"/api/v1/namespaces/{NAMESPACE}/pods", {"metadata": {"name": "old", "labels": {
            "app.kubernetes.io/name": "metallb", "app.kubernetes.io/instance": "metallb"}},
            "spec": {"containers": [{"name": "speaker", "image": "mirror.example/speaker"}]}})
        helm(lab, "upgrade", "metallb", str(CHART), "--reuse-values")
        lab.wait_for("the remaining Pod has its permissions", lambda: not denied_permissions(lab, release))
        lab.api.delete(f"/api/v1/namespaces/{NAMESPACE}/pods/old")

        helm(lab, "rollback", "metallb", "1")
        assert speaker_image() == images["speaker"]
        lab.wait_for("MetalLB has its permissions again", lambda: not denied_permissions(lab, release))
        speakers.speaker(stalled, [other])
        wait_elected_owners(lab, ips)
        wait_served()
        assert services(lab) == before and lab.api.find(f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools/pool")
    finally:
        speakers.clear()
    uninstall(lab)


def test_leftover_upstream_controller_is_reported(lab: Lab, namespace: None) -> None:
    """An upstream controller remains in another namespace, as after an unfinished migration. The controller reports this in its log, in
    events and in a gauge, and keeps working."""
    helm(lab, "install", "metallb", str(CHART), "--set", "prometheus.plainHTTP=true")
    create_webhook_endpoint(lab)
    lab.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "old"}})
    lab.api.create("/api/v1/namespaces/old/pods", {
        "metadata": {"name": "controller-5f784ff8c7-x", "labels": {"app": "metallb", "component": "controller"}},
        "spec": {"automountServiceAccountToken": False,
                 "containers": [{"name": "controller", "image": "quay.io/metallb/controller:v0.14.5"}]}})
    lab.api.patch("/api/v1/namespaces/old/pods/controller-5f784ff8c7-x/status", {"status": {"phase": "Running"}})
    start_installed_programs(lab)
    assert lab.controller
    lab.wait_for("the controller logs the other controller", lambda: lab.controller.lines(level="warn", whose="MetalLB", namespace="old"),
                 30)
    for ns in ("old", NAMESPACE):
        lab.wait_for(f"an event in {ns}", lambda ns=ns: [e for e in lab.api.items(f"/api/v1/namespaces/{ns}/events")
                                                        if e["reason"] == "AnotherController"])
    assert "Uninstalling upstream MetalLB deletes the shared CRDs" in lab.controller.log()
    assert lab.metrics(lab.controller)["metallb_controller_rivals"] == 1
    lab.wait_for("a pool can be made", lambda: "created" in lab.kubectl(
        "apply", "-n", NAMESPACE, "-f", "-", check=False, input=yaml.safe_dump({
            "apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": {"name": "pool"},
            "spec": {"addresses": ["10.4.15.0-10.4.15.15"]}})), 30, 1)
    lab.service("goes-on", lab.web)
    assert lab.wait_address("goes-on") == "10.4.15.0"


def test_documented_helm_commands_are_the_tested_ones() -> None:
    """The tests above cover every helm command in docs/migrate-by-hand.md."""
    text = (ROOT / "docs/migrate-by-hand.md").read_text()
    subcommands = {re.sub(r" .*", "", m) for m in re.findall(r"^ *helm (\w+ metallb[^\n]*)", text, re.M)}
    assert subcommands == {"upgrade", "history", "rollback"}, subcommands
