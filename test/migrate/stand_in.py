# SPDX-License-Identifier: Apache-2.0
"""A working stand-in for MetalLB in each BGP mode, as a Helm release or as plain manifests.

It has MetalLB's names, labels, roles, flags and metrics ports (test/chart/upstream.py). The programs are those of metallb-c under MetalLB's
image names, without graceful restart. In the FRR modes they do only layer 2, and a real FRR in a Pod holds the sessions. A thread does
what MetalLB's speakers and FRR-K8s do with FRRConfigurations."""
from __future__ import annotations

import contextlib
import copy
import re
import shutil
import subprocess
import threading
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from test.chart import upstream, upstream_bgp
from test.chart.chart import VERSION, Objects, render
from test.cluster.cluster import CORE, Cluster, write_image
from test.lab.api import ApiError
from test.lab.lab import NAMESPACE, tools_dir
from test.lab.routers import NODE_ASN, Router

FRR_IMAGE = "quay.io/frrouting/frr:8"
FRR_CONFIGURATIONS = f"/apis/frrk8s.metallb.io/v1beta1/namespaces/{NAMESPACE}/frrconfigurations"
VERSIONS = {"helm": "0.16.1", "manifests": "0.14.5"}
MODE_VALUES = {"native": "frrk8s.enabled=false", "frr": "frrk8s.enabled=false,speaker.frr.enabled=true", "frr-k8s": "frrk8s.enabled=true"}
# Under FRR-K8s, the session exists only while the node has a file in /control.
RUN_FRR = """
mkdir -p /var/run/frr /var/tmp /etc/frr
: >/etc/frr/vtysh.conf
trap exit TERM
start() { name=$1; shift; /usr/lib/frr/$name -u root -g root -P 0 --log stdout "$@" & sleep 1; }
start zebra -f /dev/null
[ -z "$BFD" ] || start bfdd -f /dev/null
start bgpd -p 0 -f /startup/bgpd.conf
last=
while sleep 0.5; do
        if [ ! -d /control ] || [ -e /control/$NODE ]; then wanted=no; else wanted=; fi
        [ "$wanted" = "$last" ] || { vtysh -c configure -c 'router bgp' -c "$wanted neighbor $ROUTER shutdown" && last=$wanted; }
done
"""


def write_frr_image(directory: Path) -> Path:
    tree = tools_dir() / "routers/frr"
    files = {f"bin/{name}": Path(shutil.which(name) or name) for name in ("sh", "sleep", "mkdir")}
    files |= {path: tree / path for path in ("usr/bin/vtysh", "usr/lib/frr/zebra", "usr/lib/frr/bgpd", "usr/lib/frr/bfdd")}
    libraries = ":".join(str(p) for pattern in ("lib/*-linux-*", "usr/lib/*-linux-*", "usr/lib/*-linux-*/frr") for p in tree.glob(pattern))
    linked = subprocess.run(["ldd", *files.values()], env={"LD_LIBRARY_PATH": libraries}, capture_output=True, text=True, check=True).stdout
    for path in re.findall(r"(/\S+) \(0x", linked):
        files[path[1:] if "/ld-" in path else f"usr/lib/{Path(path).name}"] = Path(path)
    files["pam_permit.so"] = next(Path("/usr/lib").glob("*/security/pam_permit.so"))
    for name, text in {"passwd": "root:x:0:0::/:/bin/sh\n", "group": "root:x:0:\nfrrvty:x:0:root\n",
                       "pam.d/frr": "auth sufficient /pam_permit.so\naccount sufficient /pam_permit.so\n"}.items():
        files[f"etc/{name}"] = directory / f"frr-image-{Path(name).name}"
        files[f"etc/{name}"].write_text(text)
    write_image(directory / "frr.tar", FRR_IMAGE, files["bin/sh"], files)
    return directory / "frr.tar"


def load_images(cluster: Cluster, built: Path, frr: Path) -> None:
    """Gives each node MetalLB's images. `built` has the files of `make images`."""
    for machine in cluster.machines.values():
        ctr = ("ctr", "-n", "k8s.io", "images")
        for tar in (built / "controller.tar", built / "speaker.tar", frr):
            machine.run(*ctr, "import", "--no-unpack", str(tar), timeout=120)
        for program in ("controller", "speaker"):
            machine.run(*ctr, "tag", "--force", f"docker.io/metallb-c/{program}:v{VERSION}",
                        *(f"quay.io/metallb/{program}:v{version}" for version in VERSIONS.values()))


def is_metallb(pod_spec: dict[str, Any]) -> bool:
    return not any("--metrics-plain-http" in arg for c in pod_spec["containers"] for arg in c.get("args", []))


@dataclass
class StandIn:
    cluster: Cluster
    router: Router
    method: str  # "helm" or "manifests"
    mode: str
    routed: list[str]  # the IPs that FRR announces
    password: str = ""
    bfd: bool = False

    def __post_init__(self) -> None:
        self.prefix = "metallb-" if self.method == "helm" else ""
        self._control = self.cluster.dir / "frr-k8s-control"
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._reconcile, daemon=True)

    # ---- the objects ----

    def _frr_startup(self, name: str) -> dict[str, Any]:
        settings = [f"remote-as {self.router.asn}", "timers connect 1", "shutdown", *[f"password {self.password}"] * bool(self.password),
                    *["bfd"] * self.bfd]
        lines = [f"router bgp {NODE_ASN}", "no bgp ebgp-requires-policy", "no bgp network import-check",
                 *(f"neighbor {self.router.ip} {setting}" for setting in settings), "address-family ipv4 unicast",
                 *(f"network {ip}/32" for ip in self.routed), f"neighbor {self.router.ip} route-map none in", ""]
        return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": NAMESPACE},
                "data": {"bgpd.conf": "\n".join(lines)}}

    def _add_frr(self, pod: dict[str, Any], startup: str) -> None:
        volumes = [{"name": "startup", "configMap": {"name": startup}}]
        volumes += [{"name": "control", "hostPath": {"path": str(self._control)}}] * (self.mode == "frr-k8s")
        env = [upstream.field("NODE", "spec.nodeName"), {"name": "ROUTER", "value": self.router.ip},
               {"name": "BFD", "value": "1" * self.bfd}]
        pod["volumes"] = pod.get("volumes", []) + volumes
        pod["containers"] = [
            {"name": "frr", "image": FRR_IMAGE, "args": ["-c", RUN_FRR], "env": env, "securityContext": {"privileged": True},
             "volumeMounts": [{"name": v["name"], "mountPath": f"/{v['name']}"} for v in volumes]},
            {"name": "reloader", "image": FRR_IMAGE, "args": ["-c", "trap exit TERM; sleep 1d & wait"]}, *pod.get("containers", [])]

    def _frrk8s(self) -> list[dict[str, Any]]:
        name = "metallb-frr-k8s" if self.method == "helm" else "frr-k8s-daemon"
        labels = upstream_bgp.FRRK8S_LABELS if self.method == "helm" else {"app": "frr-k8s"}
        pod = {"hostNetwork": True, "terminationGracePeriodSeconds": 0 if self.method == "helm" else 10, "serviceAccountName": name}
        self._add_frr(pod, f"{name}-frr-startup")
        crd = copy.deepcopy(upstream_bgp.FRRK8S_CRD)
        crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["x-kubernetes-preserve-unknown-fields"] = True
        return [crd, self._frr_startup(f"{name}-frr-startup"), *upstream.binding("Cluster", name, name),
                *({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE}}
                  for kind in ("ServiceAccount", "Secret")),
                {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": name, "namespace": NAMESPACE, "labels": labels},
                 "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}}]

    def objects(self) -> Objects:
        version, rendered = VERSIONS[self.method], render()
        release = upstream.UpstreamRelease(version, {c: f"quay.io/metallb/{c}:v{version}" for c in ("controller", "speaker")})
        found = Objects([*upstream.crds(Objects(rendered.of("CustomResourceDefinition")), self.cluster.ca, version),
                         *release.objects(rendered)])
        for kind in ("Deployment", "DaemonSet"):
            container = found.container(kind)
            container["env"] = [e for e in container["env"] if e["name"] != "METALLB_BGP_TYPE"]
            container["env"] += [{"name": "METALLB_BGP_TYPE", "value": self.mode}] * (self.mode != "native")
            container["readinessProbe"] |= {"initialDelaySeconds": 2, "periodSeconds": 2}
            if self.method == "helm":
                found.get(kind)["metadata"]["labels"] = {"helm.sh/chart": f"metallb-{version}", **found.get(kind)["metadata"]["labels"]}
        # The migration carries the arguments over to metallb-c, but not the command.
        found.container("DaemonSet")["command"] = ["/speaker", "--bgp-graceful-restart=false", "--bgp-protect-rollout=false",
                                                   *["--bgp=false"] * (self.mode != "native")]
        found.container("DaemonSet")["args"] += ["--failback-delay=0"]
        if self.mode == "frr":
            self._add_frr(found.get("DaemonSet")["spec"]["template"]["spec"], f"{self.prefix}frr-startup")
            found.append(self._frr_startup(f"{self.prefix}frr-startup"))
        return Objects(found + (self._frrk8s() if self.mode == "frr-k8s" else []))

    # ---- running ----

    def install(self) -> None:
        shutil.rmtree(self._control, ignore_errors=True)
        self._control.mkdir()
        self.cluster.make_namespace(NAMESPACE)
        text = yaml.safe_dump_all([copy.deepcopy(o) for o in self.objects()], width=1000)
        if self.method == "helm":
            chart = self.cluster.dir / "stand-in"
            (chart / "templates").mkdir(parents=True, exist_ok=True)
            (chart / "Chart.yaml").write_text(f"apiVersion: v2\nname: metallb\nversion: {VERSIONS['helm']}\n")
            (chart / "templates/all.yaml").write_text(text)
            self.cluster.helm("install", "metallb", str(chart), "-n", NAMESPACE, f"--set={MODE_VALUES[self.mode]},speaker.logLevel=debug")
        else:
            self.cluster.apply(text)
        if self.mode == "frr-k8s":
            self._thread.start()
        for name in (f"deployment/{self.prefix}controller", f"daemonset/{self.prefix}speaker"):
            self.cluster.kubectl("rollout", "status", name, "-n", NAMESPACE, "--timeout=180s", timeout=190)

    def stop(self) -> None:
        self._ended.set()
        if self._thread.is_alive():
            self._thread.join()

    def _reconcile(self) -> None:
        while not self._ended.wait(0.5):
            with contextlib.suppress(ApiError):  # the CRD is missing while metallb-c runs
                self._reconcile_once()

    def _reconcile_once(self) -> None:
        api = self.cluster.api
        configured = {o["metadata"]["name"].removeprefix("metallb-") for o in api.items(FRR_CONFIGURATIONS)}
        for pod in api.items(f"{CORE}/{NAMESPACE}/pods", fields="status.phase=Running"):
            is_speaker = pod["spec"]["containers"][0]["name"] == "speaker" and "deletionTimestamp" not in pod["metadata"]
            if is_speaker and is_metallb(pod["spec"]) and pod["spec"]["nodeName"] not in configured:
                api.create(FRR_CONFIGURATIONS, frr_configuration(f"metallb-{pod['spec']['nodeName']}", self.router.ip))
        for node in self.cluster.nodes:
            if node.name in configured:
                (self._control / node.name).touch()
            else:
                (self._control / node.name).unlink(missing_ok=True)


def frr_configuration(name: str, neighbor: str) -> dict[str, Any]:
    return upstream_bgp.frr_configuration(name) | {"spec": {"bgp": {"routers": [{"neighbors": [{"address": neighbor}]}]}}}
