# SPDX-License-Identifier: Apache-2.0
"""Extends the lab to a full Kubernetes cluster: the controller manager creates Pods, the scheduler places them, and kubelets run them from
the images of `make images`. The programs under test are installed with Helm or kubectl, as a user would."""

import hashlib
import io
import json
import os
import subprocess
import tarfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from test.chart.chart import pack
from test.cluster.node import PAUSE, Machine, Runtime
from test.lab import network, root
from test.lab.lab import API_PORT, NAMESPACE, Lab, Node, tool
from test.lab.process import NotYet, Process
from test.lab.sandbox import ROOT

HOME_LAN = "192.168.1"  # a second subnet on the same LAN, typical of home networks
PRIVILEGED = {f"pod-security.kubernetes.io/{m}": "privileged" for m in ("enforce", "audit", "warn")}
CORE = "/api/v1/namespaces"


def images(build: Path) -> list[Path]:
    """Returns the controller and speaker image archives. Builds them in `build` unless $IMAGES names a directory that holds them."""
    directory = Path(os.environ.get("IMAGES") or build / "images")
    if "IMAGES" not in os.environ:
        subprocess.run(["make", "-s", "images", f"BUILD={build}"], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    return [directory / "controller.tar", directory / "speaker.tar"]


def write_image(tar: Path, name: str, program: Path, files: dict[str, Path] | None = None) -> None:
    """Writes an image that holds one program, and these files by their paths, in the format of `docker save`."""
    def add(to: tarfile.TarFile, path: str, data: bytes, mode: int = 0o644) -> None:
        info = tarfile.TarInfo(path)
        info.size, info.mode = len(data), mode
        to.addfile(info, io.BytesIO(data))
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as t:
        for path, source in {program.name: program, **(files or {})}.items():
            add(t, path, source.read_bytes(), 0o755)
    digest = hashlib.sha256(layer.getvalue()).hexdigest()
    config = {"architecture": os.uname().machine.replace("x86_64", "amd64").replace("aarch64", "arm64"), "os": "linux",
              "config": {"Entrypoint": [f"/{program.name}"]}, "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}
    with tarfile.open(tar, "w") as t:
        add(t, "config.json", json.dumps(config).encode())
        add(t, "layer.tar", layer.getvalue())
        add(t, "manifest.json", json.dumps([{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]).encode())


# The tolerations that Pods get in a default cluster. This cluster marks a node unreachable and evicts its Pods within seconds.
DEFAULT_TOLERATIONS = [{"key": f"node.kubernetes.io/{state}", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}
                       for state in ("not-ready", "unreachable")]


class Cluster(Lab):
    extra_users = {f"kubelet-node{n}": (f"system:node:node{n}", ["system:nodes"]) for n in (1, 2, 3)}

    def __init__(self, grace_s: int = 10, load_images: bool = True, runtimes: dict[str, Runtime] | None = None) -> None:
        """grace_s: seconds without a heartbeat after which a node and its Pods become not ready. The Kubernetes default is 50 s.
        load_images: imports the images of `make images` on every node. Otherwise the nodes must pull them."""
        root.require("A kubelet")
        self.grace_s, self.runtimes = grace_s, runtimes or {}
        self.machines: dict[str, Machine] = {}
        self.load_images, self.chart = load_images, pack()
        self.audit_start = 0  # audit log position at the start of the current test
        super().__init__(manifests=None)

    # ---- setting up ----

    def _start(self) -> None:
        self.tars = images(self.dir) if self.load_images else []
        started = time.monotonic()
        super()._start()
        for n in self.nodes:
            n.exec("ip", "addr", "add", f"{HOME_LAN}.{n.host.number}/24", "dev", "eth0")
        self.client.run("ip", "addr", "add", f"{HOME_LAN}.{self.client.host.number}/24", "dev", "eth0")
        for name, more in (("kube-controller-manager", [
                f"--root-ca-file={self.ca}", f"--service-account-private-key-file={self.dir}/pki/sa.key",
                f"--cluster-cidr={network.PODS4},{network.PODS6}", "--allocate-node-cidrs=false",
                "--node-monitor-period=1s", f"--node-monitor-grace-period={self.grace_s}s", "--kube-api-qps=500",
                "--kube-api-burst=1000"]), ("kube-scheduler", [])):
            self.process(name, [tool(name), f"--kubeconfig={self.kubeconfig}", "--leader-elect=false",
                                "--bind-address=127.0.0.1", f"--cert-dir={self.dir}/home", *more], netns=self.cp.name).start()
        self.wait_nodes()
        self.seconds["all"] = time.monotonic() - started

    def _apiserver_argv(self) -> list[str]:
        replaced = ("--endpoint-reconciler-type", "--disable-admission-plugins", "--authorization-mode")
        return [*(a for a in super()._apiserver_argv() if not a.startswith(replaced)), "--authorization-mode=Node,RBAC",
                "--enable-aggregator-routing=true", "--kubelet-preferred-address-types=InternalIP",
                "--default-not-ready-toleration-seconds=5", "--default-unreachable-toleration-seconds=5"]

    def _node_object(self, node: Node) -> dict[str, Any]:
        """Omits the status that the kubelet reports itself, including the Ready condition."""
        made = super()._node_object(node)
        made["status"] = {"conditions": [c for c in made["status"]["conditions"] if c["type"] != "Ready"]}
        return made

    def _start_kube_proxy(self, netns: str, hostname: str) -> Process:
        """Called once per node after the Node objects exist. The first call boots all machines."""
        if not self.machines:
            self.pod_tar = self.dir / "pod.tar"
            write_image(self.pod_tar, PAUSE, self.build / "cluster/pod")
            for n in self.nodes:
                self.machines[n.name] = Machine(self.sandbox, n.host, (f"https://{self.cp.ip}:{API_PORT}", self.ca), self.tokens,
                                                self.build / "cluster/pod", self.runtimes.get(n.name, Runtime()))
            with ThreadPoolExecutor(3) as pool:
                list(pool.map(self.power_on, self.machines.values()))
        proxy = self.machines[netns].kube_proxy
        assert proxy
        return proxy

    def power_on(self, machine: Machine) -> None:
        machine.boot()
        machine.start(self._kube_proxy_argv(machine.name, machine.name), [self.pod_tar, *self.tars])
        self.processes += machine.processes()

    def wait_nodes(self, timeout: float = 90) -> None:
        """Waits until every node is Ready."""
        def ready() -> bool | NotYet:
            for o in self.api.items("/api/v1/nodes"):
                if not any(c["type"] == "Ready" and c["status"] == "True" for c in o["status"]["conditions"]):
                    return NotYet(f"{o['metadata']['name']}: {o['status'].get('conditions')}")
            return True
        self.wait_for("all nodes are ready", ready, timeout, 0.2)

    def tails(self) -> list[str]:
        pods = [self.kubectl("get", "pods", "-A", "-o", "wide", check=False),
                self.kubectl("get", "events", "-A", "--field-selector=type=Warning", check=False)[-3000:]]
        logs = [self.kubectl("logs", "-n", p["metadata"]["namespace"], p["metadata"]["name"], "--tail=8", check=False)
                for p in self.api.items("/api/v1/pods") if "metallb" in p["metadata"].get("labels", {}).get(
                    "app.kubernetes.io/name", p["metadata"].get("labels", {}).get("app", ""))]
        return [p.tail(5) for p in self.processes if not p.alive] + pods + logs

    # ---- user operations ----

    def make_namespace(self, name: str) -> None:
        self.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": PRIVILEGED}})

    def helm(self, *args: str, check: bool = True, timeout: float = 180) -> str:
        home_dir = self.dir / "home"
        env = {"KUBECONFIG": str(self.kubeconfig), **{f"HELM_{k}_HOME": str(home_dir / k) for k in ("CACHE", "CONFIG", "DATA")}}
        r = self.sandbox.run([tool("helm"), *args], netns=self.cp.name, env=env, timeout=timeout, check=check)
        return r.stdout + ("" if check else r.stderr)

    def install(self, *args: str, release: str = "metallb", namespace: str = NAMESPACE) -> str:
        """Runs `helm install --wait` on the packed chart and returns the output, including the NOTES."""
        self.make_namespace(namespace)
        return self.helm("install", release, str(self.chart), "-n", namespace, "--wait", "--timeout=120s", *args)

    def configure(self, *args: str, text: str | None = None) -> None:
        """Applies pools and L2Advertisements, retrying while the webhook is unreachable. The API server can reach the webhook only shortly
        after Helm and kubectl see its Pod ready."""
        def applied() -> bool | NotYet:
            output = self.kubectl("apply", *args, "-f", "-", input=text, check=False)
            errors = [line for line in output.split("\n") if "rror" in line]
            assert all("failed calling webhook" in line for line in errors), output  # do not retry a rejection
            return not errors or NotYet(errors)
        self.wait_for("the pools are accepted", applied, 30, 0.5)

    def uninstall(self) -> None:
        """Removes any installation, from Helm or from manifests. Deletes the Pods first, because the namespace controller rechecks a
        namespace that still has Pods only after a delay."""
        spaces = [n for n in (NAMESPACE, "metallb") if self.api.find(f"{CORE}/{n}")]
        for n in spaces:
            for kind in ("deployments", "daemonsets"):
                self.api.delete(f"/apis/apps/v1/namespaces/{n}/{kind}")
            self.api.call("DELETE", f"{CORE}/{n}/pods", {"gracePeriodSeconds": 1})
        for kind in ("admissionregistration.k8s.io/v1/validatingwebhookconfigurations",
                     "rbac.authorization.k8s.io/v1/clusterroles", "rbac.authorization.k8s.io/v1/clusterrolebindings",
                     "apiextensions.k8s.io/v1/customresourcedefinitions"):
            for o in self.api.items(f"/apis/{kind}"):
                if "metallb" in o["metadata"]["name"]:
                    self.api.delete(f"/apis/{kind}/{o['metadata']['name']}")
        for n in spaces:
            self.wait_for("the Pods are deleted", lambda n=n: not (left := self.api.items(f"{CORE}/{n}/pods")) or NotYet(
                [p["metadata"]["name"] for p in left]), 180, 0.1)
            self.api.delete(f"{CORE}/{n}")
        self.wait_for("the namespaces are deleted", lambda: not any(self.api.find(f"{CORE}/{n}") for n in spaces), 60, 0.1)
        self.wait_for("the CRDs are deleted", lambda: not [
            o for o in self.api.items("/apis/apiextensions.k8s.io/v1/customresourcedefinitions")
            if "metallb" in o["metadata"]["name"]], 60, 0.1)

    def clean(self) -> None:
        """Deletes all Services and the installation, for the next test."""
        self.api.delete(f"{CORE}/default/services?fieldSelector=metadata.name!%3Dkubernetes")
        self.uninstall()

    def deploy(self, name: str, ports: list[int], *, labels: dict[str, str] | None = None, replicas: int = 1,
               tolerations: list[dict[str, Any]] | None = None) -> None:
        """Creates a Deployment that serves TCP and UDP on these ports, and waits for the rollout."""
        labels = labels or {"app": name}
        self.apply({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": "default"},
            "spec": {"replicas": replicas, "selector": {"matchLabels": labels}, "template": {
                "metadata": {"labels": labels}, "spec": {
                    "terminationGracePeriodSeconds": 1, "automountServiceAccountToken": False, "tolerations": tolerations or [],
                    "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "kubernetes.io/hostname",
                                                   "whenUnsatisfiable": "ScheduleAnyway",
                                                   "labelSelector": {"matchLabels": labels}}],
                    "containers": [{"name": "pod", "image": PAUSE, "args": [str(p) for p in ports]}]}}}})
        self.kubectl("rollout", "status", f"deployment/{name}", "--timeout=60s", timeout=70)

    def delete_endpoint_slices(self, name: str, namespace: str = "default") -> None:
        """Waits for kube-controller-manager to delete the EndpointSlices of a deleted Service."""
        path = f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices"
        self.wait_for(f"the EndpointSlices of {name} are deleted", lambda: not (
            left := self.api.items(path, labels=f"kubernetes.io/service-name={name}")) or NotYet(left), 180, 0.2)

    def program_pods(self, component: str, terminating: bool = False) -> list[dict[str, Any]]:
        """Returns a component's Pods. Falls back to app.kubernetes.io/component, the only component label of the upstream chart.
        Terminating Pods linger for some seconds after their replacement is ready, and are included only on request."""
        found = self.api.items("/api/v1/pods", labels=f"component={component}") or self.api.items(
            "/api/v1/pods", labels=f"app.kubernetes.io/component={component}")
        return [p for p in found if terminating or "deletionTimestamp" not in p["metadata"] and p["status"].get("phase") not in (
            "Succeeded", "Failed")]

    def wait_response(self, ip: str, port: int, timeout: float = 30) -> str:
        """Waits until a client on the LAN gets a response from ip:port, and returns the body."""
        output = self.wait_for(f"{ip}:{port} answers", lambda: self.client.tcp(ip, port) or NotYet(self.client.neighbour(ip)), timeout)
        return output.decode().strip()
