# SPDX-License-Identifier: Apache-2.0
"""Follows the manual's backup in one cluster, and its restore in a new one with another Service range. Both have Calico's CRD of
BGPPeers, and a garbage collector. Each application's own tool creates its Service, and upgrades it after the restore."""
from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

import pytest
import yaml

from test.lab import doc_commands
from test.lab.doc_commands import run_doc_command
from test.lab.lab import NAMESPACE, Lab, tool, tools_dir

BACKUP = ("operate.md", "Backup and restore")
CALICO = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: bgppeers.crd.projectcalico.org}
spec:
  group: crd.projectcalico.org
  scope: Cluster
  names: {kind: BGPPeer, plural: bgppeers, singular: bgppeer}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
"""
CONFIGURATION = [
    ("v1beta1", "IPAddressPool", "routed", {"addresses": ["10.99.0.0/28", "fd00:99::/124"]}),
    ("v1beta1", "L2Advertisement", "lan", {"ipAddressPools": ["routed"]}),
    ("v1beta1", "Community", "names", {"communities": [{"name": "internal", "value": "64500:1"}]}),
    ("v1beta2", "BGPPeer", "router", {"myASN": 64500, "peerASN": 64501, "peerAddress": "10.4.0.201", "enableGracefulRestart": True}),
    ("v1beta1", "BGPAdvertisement", "routed", {"ipAddressPools": ["routed"], "peers": ["router"], "communities": ["internal"]})]
WRITTEN_BY_THE_PROGRAMS = {"ConfigurationState", "ServiceL2Status", "ServiceBGPStatus"}
SAVE, ANNOTATE, CREATE = doc_commands.blocks(*BACKUP, "sh")
MANIFESTS = yaml.safe_dump_all(
    {"apiVersion": f"metallb.io/{version}", "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec}
    for version, kind, name, spec in CONFIGURATION)
NEW_SERVICE_RANGE = "10.112.0.0/16,fd12::/108"
SHARING_KEY = "metallb.io/allow-shared-ip"
ODD_KEY = 'two lines,\n"quotes", \'more\', {$HOME} \\ `id` & <\u00fc>'
READERS = {"dash": {"shell": "dash"}, "zsh": {"shell": "zsh"}, "oldest-kubectl": {"shell": "bash", "kubernetes": "oldest"}}


class Application(NamedTuple):
    namespace: str
    name: str
    installer: str
    fields: dict[str, Any] = {}


APPLICATIONS = [
    Application("shop", "web", "helm", {"ipFamilyPolicy": "RequireDualStack"}),
    Application("default", "web", "apply --server-side", {"annotations": {"metallb.io/address-pool": "routed"}}),
    Application("default", "dns", "apply", {"annotations": {SHARING_KEY: "pair"}, "port": 53}),
    Application("default", "mail", "helm4", {"annotations": {SHARING_KEY: "pair"}, "port": 25}),
    Application("default", "odd", "apply"),
    Application("data", "db", "owner")]


class Backup(NamedTuple):
    files: dict[str, str]
    services: dict
    configuration: dict


@contextmanager
def cluster(*api_args: str) -> Iterator[Lab]:
    with Lab(nodes=1, webhooks=True, api_args=["--enable-aggregator-routing=true", *api_args]) as lab:
        lab.process("kube-controller-manager", [
            tool("kube-controller-manager"), f"--kubeconfig={lab.kubeconfig}", "--leader-elect=false", "--secure-port=0",
            "--controllers=garbage-collector-controller"], netns=lab.cp.name).start()
        lab.apply(CALICO)
        lab.kubectl("wait", "--for=condition=Established", "crd", "--all")
        lab.apply({"apiVersion": "crd.projectcalico.org/v1", "kind": "BGPPeer", "metadata": {"name": "calico"}})
        assert "projectcalico" in lab.kubectl("get", "bgppeers", "-o", "name"), "kubectl prefers Calico's CRD"
        lab.start_programs()
        lab.connect_webhooks()
        yield lab


def paste(lab: Lab, block: str, **reader: str) -> subprocess.CompletedProcess[str]:
    r = run_doc_command(lab, block, lab.dir, **reader)
    assert r.returncode == 0, r.stdout + r.stderr
    return r


def quoted(text: str) -> str:
    assert f"`{text}`" in " ".join(doc_commands.section(*BACKUP).split())
    return text


def install_with_helm(lab: Lab, app: Application, service: dict, version: int) -> None:
    chart = lab.dir / f"chart-of-{app.name}"
    (chart / "templates").mkdir(parents=True, exist_ok=True)
    (chart / "Chart.yaml").write_text(f"apiVersion: v2\nname: {app.name}\nversion: {version}.0.0\n")
    (chart / "templates/service.yaml").write_text(yaml.safe_dump(service))
    paste(lab, f"{app.installer} upgrade --install {app.name} {chart} -n {app.namespace}")


def install_with_owner(lab: Lab, app: Application, service: dict) -> None:
    """Writes the Service as an operator does. A ConfigMap stands for the operator's resource."""
    lab.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": app.name, "namespace": app.namespace}})
    uid = lab.api.get(f"/api/v1/namespaces/{app.namespace}/configmaps/{app.name}")["metadata"]["uid"]
    service["metadata"]["ownerReferences"] = [{"apiVersion": "v1", "kind": "ConfigMap", "name": app.name, "uid": uid}]
    lab.kubectl("apply", "--server-side", "--field-manager=operator", "-f", "-", input=json.dumps(service))


def install(lab: Lab, app: Application, version: int) -> None:
    """Installs or upgrades an application. Each version has another target port."""
    service = lab.service_object(app.name, namespace=app.namespace, target=8080 + version, **app.fields)
    lab.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": app.namespace}})
    if app.installer.startswith("helm"):
        install_with_helm(lab, app, service, version)
    elif app.installer == "owner":
        install_with_owner(lab, app, service)
    else:
        lab.kubectl(*app.installer.split(), "-f", "-", input=json.dumps(service))


def stored(lab: Lab, app: Application) -> dict:
    return lab.api.get(f"/api/v1/namespaces/{app.namespace}/services/{app.name}")


def services(lab: Lab) -> dict:
    """Waits for the IPs of each application, and returns them with the annotations that the backup saves."""
    found = {}
    for app in APPLICATIONS:
        lab.wait_address(app.name, app.namespace)
        annotations = stored(lab, app)["metadata"]["annotations"]
        found[app.namespace, app.name] = ([entry["ip"] for entry in stored(lab, app)["status"]["loadBalancer"]["ingress"]],
                                          {key: value for key, value in annotations.items() if key.startswith("metallb.")})
    return found


def configuration(lab: Lab) -> dict:
    """Returns the objects of every kind that users write. No kind may be empty."""
    crds = [crd for crd in json.loads(lab.kubectl("get", "crds", "-o", "json"))["items"] if crd["spec"]["group"] == "metallb.io"]
    found = []
    for name in (crd["metadata"]["name"] for crd in crds if crd["spec"]["names"]["kind"] not in WRITTEN_BY_THE_PROGRAMS):
        items = json.loads(lab.kubectl("get", name, "-A", "-o", "json"))["items"]
        assert items, f"the cluster has no {name}"
        found += items
    for o in found:  # kubectl create rewrites this annotation
        o["metadata"].setdefault("annotations", {}).pop("kubectl.kubernetes.io/last-applied-configuration", None)
    return {(o["kind"], o["metadata"]["namespace"], o["metadata"]["name"]):
            (o["spec"], o["metadata"].get("labels"), o["metadata"]["annotations"]) for o in found}


@pytest.fixture(scope="module")
def backups() -> dict[str, Backup]:
    """The backup that each reader makes of the old cluster."""
    assert (tools_dir() / "oldest/kubectl").exists(), "run `test/deps --all`"
    made = {}
    with cluster() as old:
        old.apply(MANIFESTS)
        paste(old, doc_commands.blocks("bgp.md", "BFD", "sh")[0])
        for app in APPLICATIONS:
            install(old, app, 1)
            old.wait_address(app.name, app.namespace)
        old.kubectl("annotate", "service/odd", f"{SHARING_KEY}={ODD_KEY}", "other=not saved")
        found = services(old)
        assert found["default", "dns"][0] == found["default", "mail"][0] and len(found["shop", "web"][0]) == 2
        for name, reader in READERS.items():
            paste(old, SAVE, **reader)
            made[name] = Backup({file: (old.dir / file).read_text() for file in re.findall(r"> (\S+)\.new", SAVE)}, found, configuration(old))
    return made


@contextmanager
def new_cluster(backup: Backup) -> Iterator[Lab]:
    with cluster(f"--service-cluster-ip-range={NEW_SERVICE_RANGE}") as new:
        for file, text in backup.files.items():
            (new.dir / file).write_text(text)
        yield new


@pytest.mark.parametrize("name", READERS)
def test_applications_get_their_ips_back_and_can_be_upgraded(backups: dict[str, Backup], name: str) -> None:
    backup, reader = backups[name], READERS[name]
    late, *others = APPLICATIONS
    with new_cluster(backup) as new:
        new.service("newcomer")
        for app in reversed(others):
            install(new, app, 2)
        assert run_doc_command(new, ANNOTATE, new.dir, **reader).stderr.count("not found") == 1
        install(new, late, 2)
        assert not paste(new, ANNOTATE, **reader).stderr
        paste(new, CREATE, **reader)
        assert services(new) == backup.services and configuration(new) == backup.configuration
        assert all(new.wait_address("newcomer") not in ips for ips, _ in backup.services.values())
        assert all(stored(new, app)["spec"]["clusterIP"].startswith("10.112.") for app in APPLICATIONS)
        assert "other" not in new.api.get("/api/v1/namespaces/default/services/odd")["metadata"]["annotations"]

        for app in APPLICATIONS:
            install(new, app, 3)
            assert stored(new, app)["spec"]["ports"][0]["targetPort"] == 8083
        assert services(new) == backup.services

        (new.dir / "FILE").write_text(MANIFESTS)
        assert quoted("must be specified for an update") in run_doc_command(new, "kubectl apply -f FILE", new.dir).stderr
        paste(new, quoted("kubectl apply set-last-applied -f FILE") + " && kubectl apply -f FILE")
        assert services(new) == backup.services and configuration(new) == backup.configuration

        new.kubectl("delete", "configmap/db", "-n", "data")
        new.wait_for("the garbage collector deletes the Service with its owner",
                     lambda: not new.api.find("/api/v1/namespaces/data/services/db"), 60)


def test_step_2_does_no_harm_if_the_pools_arrive_first(backups: dict[str, Backup]) -> None:
    """One Service requests its old IP. The others have got new ones, and keep them."""
    backup = backups["dash"]
    (old_ip,), _ = backup.services["data", "db"]
    *others, db = APPLICATIONS
    with new_cluster(backup) as new:
        paste(new, CREATE)
        for app in db._replace(fields={"annotations": {"metallb.io/loadBalancerIPs": old_ip}}), *reversed(others):
            install(new, app, 2)
            new.wait_address(app.name, app.namespace)
        before = {key: ips for key, (ips, _) in services(new).items()}
        assert before["data", "db"] == [old_ip] and before["shop", "web"] != backup.services["shop", "web"][0]
        paste(new, ANNOTATE)
        new.wait_for("each Service's record shows its present IPs", lambda: all(
            annotations["metallb.io/assigned-ips"] == ",".join(ips) for ips, annotations in services(new).values()))
        assert {key: ips for key, (ips, _) in services(new).items()} == before
