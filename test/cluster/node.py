# SPDX-License-Identifier: Apache-2.0
"""A node of the full cluster: a lab network namespace plus private PID, mount, UTS and IPC namespaces and a private /run and /var. PID 1 is
pod.c; when that process dies, all processes on the node die at once."""

import json
import os
import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from test.lab import linux, network, pki
from test.lab.lab import tool, tools_dir
from test.lab.process import Process, wait_until
from test.lab.sandbox import Sandbox

PAUSE = "docker.io/lab/pod:1"
CNI = "/usr/lib/cni"
# The weight of all Pods of a cluster in cgroup v1 and v2: that of 20 processes. With the default, they would together get as much CPU time
# on a busy machine as one kubelet.
CPU_WEIGHTS = {"cpu.shares": 20 * 1024, "cpu.weight": 20 * 100}
# Host-wide sysctls that the kubelet sets. Each node gets private files in their place.
SYSCTLS = "vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys " \
          "kernel/keys/root_maxbytes"

# The sandbox's /etc consists of symlinks into /run/etc, so the node keeps that directory. Containers need the host's cgroups, and other
# processes need a sysfs that shows the node's own network devices.
BOOT = f"""
set -e
mount -t proc proc /proc
mkdir -p "$DIR/run"
mount -t tmpfs -o mode=755 tmpfs "$DIR/run"
mkdir -p "$DIR/run/etc" "$DIR/run/cgroup" "$DIR/run/lock" "$DIR/run/netns" "$DIR/run/sysctl" "$DIR/run/mount"
mount --rbind /run/etc "$DIR/run/etc"
mount -n --move "$DIR/run" /run
mount -t tmpfs -o mode=755 tmpfs /var
mkdir -p /var/lib /var/log /var/tmp /var/cache
ln -s /run /var/run
mount --rbind /sys/fs/cgroup /run/cgroup
mount -t sysfs sysfs /sys
mount -n --move /run/cgroup /sys/fs/cgroup
for f in {SYSCTLS}; do
        mine=/run/sysctl/$(echo $f | tr / .)
        cat /proc/sys/$f >$mine
        mount --bind $mine /proc/sys/$f
done
hostname "$NAME"
touch "$DIR/booted"
exec "$POD"
"""


@dataclass(frozen=True)
class Runtime:
    version: str = ""  # of containerd: "newest", or "" for this machine's package
    socket: str = "/run/containerd/containerd.sock"


class NodeProcess(Process):
    """A process on a node. The direct child is nsenter, so signals go to nsenter's child."""

    @property
    def pid(self) -> int:
        children = linux.children(super().pid)
        if not children:
            raise ProcessLookupError(f"{self.name} ended")
        return children[0]

    def signal(self, number: int) -> None:
        os.kill(self.pid, number)

    def kill(self) -> int:
        assert self.child is not None
        if self.alive:
            self.signal(signal.SIGKILL)
        return self.child.wait()


class Machine:
    """One node. boot() creates the namespaces, start() runs the daemons, and `files` is the configuration directory."""

    def __init__(self, sandbox: Sandbox, host: network.Host, api: tuple[str, Path], tokens: pki.Tokens,
                 pod: Path, runtime: Runtime) -> None:
        self.runtime = runtime
        self.sandbox, self.host, self.name, self.pod = sandbox, host, host.name, pod
        self.path = f"{tools_dir()}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
        self.files = sandbox.dir / "nodes" / host.name
        self.server, self.ca, self.token = *api, tokens[f"kubelet-{host.name}"]
        self.cgroup = f"{sandbox.dir.name}/{host.name}"
        self.containerd = self._process("containerd", [tool("containerd", runtime.version), "--config", f"{self.files}/containerd.toml"])
        self.kubelet = self._process("kubelet", [
            tool("kubelet"), f"--config={self.files}/kubelet.json", f"--kubeconfig={self.files}/kubeconfig",
            f"--hostname-override={self.name}", f"--node-ip={host.ip},{host.ip6}", "--root-dir=/var/lib/kubelet"])
        self.kube_proxy: NodeProcess | None = None
        self._init: subprocess.Popen | None = None

    def _process(self, name: str, argv: list[str]) -> NodeProcess:
        return NodeProcess(self.sandbox, f"{name}-{self.name}", argv, env={"PATH": self.path})

    @property
    def pid(self) -> int:
        """The node's PID 1, as numbered in the test's PID namespace."""
        assert self._init is not None
        return linux.children(self._init.pid)[0]

    @property
    def alive(self) -> bool:
        return self._init is not None and self._init.poll() is None

    def enter_argv(self) -> list[str]:
        """Returns the argv prefix that runs a command on this node from inside the sandbox."""
        return ["nsenter", f"--target={linux.pids_of(self.pid)[1]}", "--mount", "--uts", "--ipc", "--net", "--pid", "--root",
                "--wd", "--"]

    def run(self, *argv: str, **kw: Any) -> str:
        env = {"PATH": self.path, "CONTAINERD_ADDRESS": self.runtime.socket}
        return self.sandbox.run([*self.enter_argv(), *argv], env=env, **kw).stdout

    def trust_registry(self, url: str, ca: Path) -> None:
        """Lets containerd pull from this registry, from the next pull on."""
        directory = self.files / "registries" / url.partition("://")[2]
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "hosts.toml").write_text(f'server = "{url}"\n[host."{url}"]\nca = "{ca}"\n')

    def remove_images(self) -> None:
        """Removes every image except the one that the test Pods use."""
        rows = [line.split() for line in self.run("ctr", "-n", "k8s.io", "images", "list").splitlines()[1:]]
        keep = next(row[2] for row in rows if row[0] == PAUSE)
        if names := [row[0] for row in rows if row[2] != keep]:
            self.run("ctr", "-n", "k8s.io", "images", "remove", "--sync", *names)

    def restart_kubelet(self, **settings: Any) -> None:
        """Applies these fields of the KubeletConfiguration until the next call."""
        path = self.files / "kubelet.json"
        self.kubelet.stop()
        self._write_files()
        path.write_text(json.dumps(json.loads(path.read_text()) | settings))
        self._start(self.kubelet)

    def kill(self) -> None:
        """Simulates a power loss."""
        assert self._init is not None
        os.kill(self.pid, signal.SIGKILL)
        self._init.wait()

    # ---- starting ----

    def boot(self) -> None:
        self._write_files()
        self._make_cgroups()
        (self.files / "booted").unlink(missing_ok=True)
        self._init = self.sandbox.popen(
            ["nsenter", f"--net=/run/netns/{self.name}", "unshare", "--mount", "--propagation=private", "--uts", "--ipc",
             "--pid", "--fork", "--kill-child", "sh", "-c", BOOT],
            env={"DIR": str(self.files), "NAME": self.name, "POD": str(self.pod)}, stderr=subprocess.PIPE, text=True)
        wait_until(self._booted, f"{self.name} boots", 30)

    def _booted(self) -> bool:
        assert self._init is not None
        if self._init.poll() is not None:
            assert self._init.stderr
            raise RuntimeError(f"{self.name} does not boot: {self._init.stderr.read()}")
        return (self.files / "booted").exists()

    def start(self, kube_proxy: list[str], images: list[Path]) -> None:
        self.kube_proxy = self.kube_proxy or self._process("kube-proxy", kube_proxy)
        for p in (self.containerd, self.kube_proxy):
            self._start(p)
        wait_until(self._containerd_answers, f"containerd of {self.name} answers", 60)
        for image in images:
            self.run("ctr", "-n", "k8s.io", "images", "import", "--no-unpack", str(image), timeout=120)
        self._start(self.kubelet)

    def _containerd_answers(self) -> bool:
        if not self.containerd.alive:
            raise RuntimeError(self.containerd.tail(30))
        return "Server:" in self.run("ctr", "version", check=False)

    def _start(self, p: NodeProcess) -> None:
        plain, p.argv = p.argv, [*self.enter_argv(), *p.argv]
        p.start()
        p.argv = plain

    def processes(self) -> list[NodeProcess]:
        return [p for p in (self.containerd, self.kube_proxy, self.kubelet) if p]

    def _write_files(self) -> None:
        self.files.mkdir(parents=True, exist_ok=True)
        pki.write_kubeconfig(self.files / "kubeconfig", self.server, self.ca, self.token)
        cni = self.files / "cni"
        cni.mkdir(exist_ok=True)
        (cni / "lab.conflist").write_text(json.dumps({"cniVersion": "1.0.0", "name": "lab", "plugins": [{
            "type": "bridge", "bridge": "cni0", "isGateway": True, "hairpinMode": True, "ipam": {
                "type": "host-local", "dataDir": "/run/cni", "routes": [{"dst": "0.0.0.0/0"}, {"dst": "::/0"}],
                "ranges": [[{"subnet": f"{self.host.pod_ip(0)}/24"}], [{"subnet": f"{self.host.pod_ip6(0)}/64"}]]}}]}))
        cri = 'plugins."io.containerd.grpc.v1.cri"'
        (self.files / "containerd.toml").write_text(f"""version = 2
disabled_plugins = ["io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.zfs",
                    "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.aufs"]
[grpc]
address = "{self.runtime.socket}"
[{cri}]
sandbox_image = "{PAUSE}"
restrict_oom_score_adj = true
disable_apparmor = true
[{cri}.containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
[{cri}.registry]
config_path = "{self.files}/registries"
[{cri}.cni]
bin_dir = "{CNI}"
conf_dir = "{cni}"
""")
        (self.files / "kubelet.json").write_text(json.dumps({
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
            "containerRuntimeEndpoint": f"unix://{self.runtime.socket}",
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"}, "cgroupDriver": "cgroupfs", "cgroupRoot": f"/{self.cgroup}",
            "failCgroupV1": False, "failSwapOn": False, "oomScoreAdj": 0, "makeIPTablesUtilChains": False,
            "evictionHard": {"memory.available": "1Mi", "nodefs.available": "0%", "nodefs.inodesFree": "0%",
                             "imagefs.available": "0%"}, "imageGCHighThresholdPercent": 100,
            "serializeImagePulls": False, "resolvConf": "", "volumePluginDir": "/var/lib/kubelet/plugins",
            "nodeStatusUpdateFrequency": "2s", "nodeLeaseDurationSeconds": 8,
            "configMapAndSecretChangeDetectionStrategy": "Watch", "syncFrequency": "10s"}))

    def _make_cgroups(self) -> None:
        for top in linux.cgroup_roots():
            group = top
            for name in self.cgroup.split("/"):
                if (group / "cgroup.subtree_control").exists():  # cgroup v2
                    for one in (group / "cgroup.controllers").read_text().split():
                        (group / "cgroup.subtree_control").write_text(f"+{one}")
                below = group / name
                below.mkdir(exist_ok=True)
                for f in ("cpuset.cpus", "cpuset.mems"):
                    if (below / f).exists() and not (below / f).read_text().strip():
                        (below / f).write_text((group / f).read_text())
                group = below
            for name, weight in CPU_WEIGHTS.items():
                if (group.parent / name).exists():
                    (group.parent / name).write_text(str(weight))
