# SPDX-License-Identifier: Apache-2.0
"""Runs the controller and the speakers as the kubelet would, from the Deployment and DaemonSet that manifests/metallb.yaml installed: the
same arguments, environment, service account files, ConfigMaps, Secrets, user and capabilities. The lab therefore tests what users install.

The speakers decide by what Kubernetes says about their Pods, so a test must choose the right way to stop one:

    replace_pod()  a rolling update: the Pod is deleted before SIGTERM, and a new Pod takes its place
    crash()        SIGKILL, after which the Pod's status shows the container as terminated
    stop()         a reboot: SIGTERM, and no report
    kill()         a power loss: SIGKILL, and no report
    pause()        a hang: no report

start() reports a speaker's container as running, with a higher restartCount if it has run in that Pod before.
`kubectl logs` does not work. Use Process.log() instead."""

import base64
import contextlib
import secrets
import shutil
import time
from pathlib import Path
from typing import Any

from test.lab import network, root
from test.lab.api import STRATEGIC, Api
from test.lab.process import Process, wait_until
from test.lab.sandbox import Sandbox

SA_DIR = "/run/secrets/kubernetes.io/serviceaccount"
CORE = "/api/v1/namespaces"

# The shell function `place DIR` creates a mount point without changing the host's file system. It covers the nearest existing parent with a
# tmpfs that holds symlinks to the original entries.
MOUNT = """
ours=/etc
place() {
    [ ! -d "$1" ] || return 0
    near=$1
    while [ ! -d "$near" ]; do near=${near%/*}; done
    if [ "${near#/etc}" = "$near" ] && [ "${ours#*$near}" = "$ours" ]; then
        real=$(mktemp -d /run/real.XXXXXX)
        mount --rbind "$near" "$real"
        mount -t tmpfs -o mode=755 tmpfs "$near"
        for entry in "$real"/*; do ln -s "$entry" "$near/"; done
        ours="$ours $near"
    fi
    mkdir -p "$1"
}
"""


def timestamp() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


class Program(Process):
    """One container of a workload, running on one lab host."""

    in_guest = False  # The process runs on another kernel, so this machine's /proc does not have it.

    def __init__(self, sandbox: Sandbox, api: Api, binary: Path, token: str, ca: Path, server: tuple[str, int],
                 workload: dict[str, Any], pod_name: str, host: network.Host, ips: list[str] | None = None) -> None:
        super().__init__(sandbox, f"{workload['metadata']['name']}-{host.name}" if host.is_node
                         else workload["metadata"]["name"], [], netns=host.name)
        self.api, self.binary, self.host, self.pod_name, self.server = api, binary, host, pod_name, server
        self.ips = ips or [host.ip, host.ip6]  # the Pod's IPs, primary first
        self.namespace: str = workload["metadata"]["namespace"]
        self._workload = workload["metadata"]["name"]
        self._owners = [{"apiVersion": "apps/v1", "kind": "DaemonSet", "name": self._workload, "uid": workload["metadata"]["uid"],
                         "controller": True}] if "updateStrategy" in workload["spec"] else []
        self.revision = "1"  # of the DaemonSet, for the next Pod
        self._template = workload["spec"]["template"]
        self._pod_spec = self._template["spec"]
        self._container = self._pod_spec["containers"][0]
        self._pod_dir = sandbox.dir / "pods" / pod_name
        self._starts = 0  # of the container, in the current Pod
        self.extra_args: list[str] = []  # used by every start() that passes no args
        self.keep_restart_count = False  # False: each start simulates a new Pod, without a restart history
        self.launcher: list[str] = []  # optional wrapper command; runs with the program's user and capabilities
        account = self._pod_dir / "sa"
        account.mkdir(parents=True)
        self.token_file = account / "token"
        self.token_file.write_text(token)
        (account / "namespace").write_text(self.namespace)
        shutil.copy(ca, account / "ca.crt")

    def reload(self) -> None:
        """Rereads the Pod template from the workload, as needed after an upgrade. The Pod object is unchanged."""
        kind, name = ("daemonsets" if self.host.is_node else "deployments"), self._workload
        found = self.api.get(f"/apis/apps/v1/namespaces/{self.namespace}/{kind}/{name}")
        self._template = found["spec"]["template"]
        self._pod_spec = self._template["spec"]
        self._container = self._pod_spec["containers"][0]

    # ---- the Pod object ----

    @property
    def pod_path(self) -> str:
        return f"{CORE}/{self.namespace}/pods/{self.pod_name}"

    def create_pod(self, running: bool = True) -> None:
        """Creates the Pod object with the fields that the scheduler and the kubelet would set."""
        self._starts = 0
        ips = [{"ip": ip} for ip in self.ips]
        labels = self._template["metadata"].get("labels", {}) | ({"controller-revision-hash": self.revision} if self._owners else {})
        self.api.create(f"{CORE}/{self.namespace}/pods", {
            "metadata": {"name": self.pod_name, "labels": labels, "ownerReferences": self._owners,
                         "annotations": self._template["metadata"].get("annotations", {})},
            "spec": {"nodeName": self.host.name, "hostNetwork": self._pod_spec.get("hostNetwork", False),
                     "serviceAccountName": self._pod_spec.get("serviceAccountName", "default"),
                     "automountServiceAccountToken": False,
                     "containers": [{"name": self._container["name"], "image": self._container["image"]}]}})
        status: dict[str, Any] = {"podIP": self.ips[0], "podIPs": ips, "hostIP": self.ips[0]}
        if running:
            status |= {"phase": "Running",
                       "conditions": [{"type": t, "status": "True"} for t in ("PodScheduled", "Ready", "ContainersReady")]}
        self.api.patch(f"{self.pod_path}/status", {"status": status})

    def delete_pod(self) -> None:
        self.api.call("DELETE", self.pod_path, {"gracePeriodSeconds": 0})

    def _report(self, phase: str, state: str, **details: Any) -> None:
        """Writes the container's state to the Pod's status. The report is lost if the API server is down or the Pod is gone."""
        running = state == "running"
        container = {"name": self._container["name"], "image": self._container["image"], "imageID": "", "state": {state: details},
                     "ready": running, "started": running, "restartCount": max(self._starts - 1, 0)}
        status = {"phase": phase, "containerStatuses": [container],
                  "conditions": [{"type": t, "status": str(running)} for t in ("Ready", "ContainersReady")]}
        if self._starts == 0:
            status["startTime"] = timestamp()
        with contextlib.suppress(OSError):
            self.api.exchange("PATCH", f"{self.pod_path}/status", {"status": status}, STRATEGIC, timeout=5)

    def report_creating(self) -> None:
        """Reports the Pod as one that the kubelet has just accepted. Speakers that start together wait for such Pods."""
        self._starts = 0
        self._report("Pending", "waiting", reason="ContainerCreating")

    def clear_state(self) -> None:
        """Empties the state directory, as in a new Pod."""
        shutil.rmtree(self._pod_dir / "state", ignore_errors=True)

    # ---- stopping ----

    def crash(self) -> None:
        """Kills the program, and reports that as a kubelet does."""
        self.kill()
        self._report("Running", "terminated", exitCode=137, reason="Error", finishedAt=timestamp())

    def terminate_pod(self) -> int:
        """Does what `kubectl delete pod` causes: marks the Pod as being deleted, sends SIGTERM, and removes the Pod when the program has
        exited. Returns the exit code."""
        self.api.delete(self.pod_path)
        code = self.stop()
        self.delete_pod()
        self.clear_state()
        return code

    def begin_replacement(self) -> None:
        """Terminates the Pod and creates one with a new name, as a rolling update does. The new Pod is pending until start()."""
        self.terminate_pod()
        self.pod_name = f"{self._workload}-{secrets.token_hex(3)}"
        self.create_pod(running=False)
        self.report_creating()

    def replace_pod(self, gap: float) -> None:
        """Replaces the Pod as a rolling update does. The program is down for `gap` seconds, and starts with a new Pod name and no state."""
        self.begin_replacement()
        time.sleep(gap)
        self.start()

    # ---- starting ----

    def _field(self, path: str) -> str:
        """Resolves a field of the downward API."""
        return {"metadata.name": self.pod_name, "metadata.namespace": self.namespace, "spec.nodeName": self.host.name,
                "status.podIP": self.ips[0], "status.hostIP": self.ips[0]}[path]

    def _environment(self) -> dict[str, str]:
        env = {e["name"]: e["value"] if "value" in e else self._field(e["valueFrom"]["fieldRef"]["fieldPath"])
               for e in self._container.get("env", [])}
        return {"KUBERNETES_SERVICE_HOST": self.server[0], "KUBERNETES_SERVICE_PORT": str(self.server[1]), **env}

    def _files_of(self, volume: dict[str, Any]) -> dict[str, bytes]:
        where = f"{CORE}/{self.namespace}"
        if "configMap" in volume:
            found = self.api.find(f"{where}/configmaps/{volume['configMap']['name']}") or {}
            return {k: v.encode() for k, v in found.get("data", {}).items()}
        if "secret" in volume:
            found = self.api.find(f"{where}/secrets/{volume['secret']['secretName']}") or {}
            return {k: base64.b64decode(v) for k, v in found.get("data", {}).items()}
        return {}

    def secrets_exist(self) -> bool:
        """Returns True if all required Secrets exist, which the kubelet waits for. The controller creates the speakers' Secret at
        startup."""
        where = f"{CORE}/{self.namespace}/secrets"
        return all(self.api.find(f"{where}/{v['secret']['secretName']}") is not None
                   for v in self._pod_spec.get("volumes", []) if "secret" in v and not v["secret"].get("optional"))

    def _mount_points(self) -> list[tuple[Path, str]]:
        """Returns (host directory, container path) for each volume mount, outer mounts first."""
        return [(self._pod_dir / m["name"], m["mountPath"]) for m in
                sorted(self._container.get("volumeMounts", []), key=lambda m: m["mountPath"])]

    def _mounts(self) -> list[tuple[Path, str]]:
        """Fills the volume directories and returns the mounts. If the API server is down, the files keep their contents, as with a
        kubelet."""
        volumes = {v["name"]: v for v in self._pod_spec.get("volumes", [])}
        mounts = [(self._pod_dir / "sa", SA_DIR)]
        for directory, where in self._mount_points():
            directory.mkdir(exist_ok=True)
            if "emptyDir" in volumes[directory.name]:
                directory.chmod(0o777)
            with contextlib.suppress(OSError):
                for name, content in self._files_of(volumes[directory.name]).items():
                    (directory / name).write_bytes(content)
            for outer, path in mounts:  # create the mount point of a nested mount, as the kubelet does
                if where.startswith(path + "/"):
                    (outer / where[len(path) + 1:]).mkdir(parents=True, exist_ok=True)
            mounts.append((directory, where))
        return mounts

    def file(self, path: str) -> Path:
        """Returns the host path of a file in one of the container's volumes."""
        directory, mount = next((a, b) for a, b in reversed(self._mount_points()) if path.startswith(b + "/"))
        return directory / path[len(mount) + 1:]

    def _privileges(self) -> list[str]:
        """Returns the setpriv prefix for the user and capabilities of the container's securityContext. An ambient capability has the same
        effect here as the image's file capability."""
        context = self._container.get("securityContext", {})
        user = context.get("runAsUser", self._pod_spec.get("securityContext", {}).get("runAsUser", 0))
        caps = context.get("capabilities", {}).get("add", [])
        keep = ",".join(["-all"] + [f"+{c.lower().removeprefix('cap_')}" for c in caps])
        argv = ["setpriv", "--no-new-privs", f"--bounding-set={keep}"]
        if not user:
            return argv + ["--inh-caps=-all"]
        argv += [f"--inh-caps={keep}", f"--ambient-caps={keep}"]
        if root.is_only_user():
            return argv + ["--securebits=+noroot,+noroot_locked"]  # the ID 0 then gets no capability of its own
        return argv + [f"--reuid={user}", f"--regid={user}", "--clear-groups"]

    def start(self, *, args: list[str] | None = None, env: dict[str, str] | None = None,
              server: tuple[str, int] | None = None) -> None:
        """Starts the program. `args` follow the manifest's arguments; `server` overrides the API server address, as for the fault proxy."""
        if server:
            self.server = server
        if not self.keep_restart_count:
            (self._pod_dir / "state/announced.starts").unlink(missing_ok=True)
        program = self._pod_dir / self.binary.name
        if not self.alive:
            program.unlink(missing_ok=True)  # run a copy, because the build may change during the test
            shutil.copy(self.binary, program)
            program.chmod(0o755)
        script = MOUNT + "".join(f"place '{b}'\nmount --bind '{a}' '{b}'\n" for a, b in self._mounts())
        script += "mount -o remount,bind,ro /\n"
        self.argv = ["sh", "-ec", script + 'exec "$@"', "sh", *self._privileges(), *self.launcher, str(program),
                     *self._container.get("args", []), *(self.extra_args if args is None else args)]
        self.env = {**self._environment(), **(env or {})}
        super().start()
        self._starts += 1
        if self._container["name"] == "speaker":
            wait_until(self._has_started, f"{self.name} is executed", 30, 0.005)
            self._report("Running", "running", startedAt=timestamp())

    def _has_started(self) -> bool:
        """Returns True once the shell that prepares the mounts has executed the program, or has exited."""
        return self.in_guest or not self.alive or Path(f"/proc/{self.pid}/comm").read_text() == f"{self.binary.name}\n"

    def restart(self, **kw: Any) -> None:
        self.stop()
        self.start(**kw)
