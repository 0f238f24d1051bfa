# SPDX-License-Identifier: Apache-2.0
"""The versions of podman, buildah and Docker that the tests use, each with a configuration and an image store of its own."""

import contextlib
import json
import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from test.lab import linux
from test.lab.lab import tool, tools_dir
from test.lab.process import wait_until

# dockerd gets private mount and PID namespaces, so it cannot see a Docker of this machine and leaves no mount or process behind.
DOCKERD = """
set -e
for directory in /run/docker /run/containerd; do
        mkdir -p $directory
        mount -t tmpfs tmpfs $directory
done
exec "$@"
"""


def pinned_tool(name: str, age: str) -> Path:
    """Returns the "oldest" or "newest" version of a tool, or for "" the one that all other tests use."""
    if not age:
        return Path(tool(name))
    path = tools_dir() / age / ("containers/bin" if name in ("buildah", "podman") else "") / name
    assert path.exists(), f"{path} is missing: run `make deps-all`"
    return path


def with_own_libseccomp(program: Path) -> str:
    """Returns a script that runs the program with conda-forge's libseccomp in place of the older one of this machine. For each build
    step podman runs a copy of itself from memory, which finds only the system's libraries."""
    system = next(Path("/usr/lib").glob("*/libseccomp.so.2"))
    bind = f"{tool('mount')} -n --bind {program.parent}/../lib/libseccomp.so.2 {system}"
    return f"#!/bin/sh\nexec {tool('unshare')} --mount /bin/sh -ec '{bind}; exec {program} \"$@\"' sh \"$@\"\n"


@dataclass(frozen=True)
class Builder:
    name: str
    age: str

    def __str__(self) -> str:
        return f"{self.name}-{self.age or 'packaged'}"

    def configure(self, home: Path, cache: Path) -> dict[str, str]:
        """Puts the program in home/bin and its configuration in `home`. Returns the environment, without PATH."""
        (home / "bin").mkdir(parents=True, exist_ok=True)
        program, path = pinned_tool(self.name, self.age), home / "bin" / self.name
        if self == Builder("podman", "newest"):
            path.write_text(with_own_libseccomp(program))
            path.chmod(0o755)
        else:
            path.symlink_to(program)
        more = docker_settings(home) if self.name == "docker" else containers_settings(home, cache)
        return {"XDG_CACHE_HOME": str(cache), **more}

    def running(self, home: Path, cache: Path, netns: str | None = None) -> contextlib.AbstractContextManager[None]:
        """Runs the builder's daemon, if it has one. netns is the path of a network namespace."""
        return dockerd(home, cache, netns) if self.name == "docker" else contextlib.nullcontext()


DOCKER = Builder("docker", "newest")  # the newest client and buildx, with the distribution's daemon
NEWEST = [Builder("buildah", "newest"), Builder("podman", "newest"), DOCKER]
DAEMONLESS = [Builder(name, age) for name in ("buildah", "podman") for age in ("oldest", "", "newest")]


def containers_settings(home: Path, cache: Path) -> dict[str, str]:
    """podman uses the store that packaging/lib/container.sh chooses for buildah, and runs the build steps without an OCI runtime."""
    store = cache / "metallb-c-lab/containers"
    driver = "overlay" if (store / "overlay-images").exists() else "vfs"
    (home / "storage.conf").write_text(f'[storage]\ndriver = "{driver}"\ngraphroot = "{store}"\nrunroot = "{store}/run"\n')
    # The default limits are higher than those of a container without CAP_SYS_RESOURCE, in which the tests may run.
    (home / "containers.conf").write_text('[containers]\ndefault_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]\n'
                                          f'[engine]\nhelper_binaries_dir = ["{tools_dir()}/newest/containers/lib/podman"]\n')
    return {"CONTAINERS_STORAGE_CONF": str(home / "storage.conf"), "CONTAINERS_CONF": str(home / "containers.conf"),
            "BUILDAH_ISOLATION": "chroot", "PODMAN_IGNORE_CGROUPSV1_WARNING": "1"}


def docker_settings(home: Path) -> dict[str, str]:
    (home / "docker/cli-plugins").mkdir(parents=True)
    (home / "docker/cli-plugins/docker-buildx").symlink_to(pinned_tool("docker-buildx", "newest"))
    (home / "docker/config.json").write_text("{}")
    return {"DOCKER_CONFIG": str(home / "docker"), "DOCKER_HOST": f"unix://{home}/docker.sock"}


@contextlib.contextmanager
def dockerd(home: Path, cache: Path, netns: str | None) -> Iterator[None]:
    """Runs a daemon that changes no network setting. It allows plain HTTP to registries on loopback and in home/insecure-registries."""
    insecure = home / "insecure-registries"
    log = home / "dockerd.log"
    with tempfile.TemporaryDirectory() as state, log.open("w") as output:
        config = Path(state, "daemon.json")
        config.write_text(json.dumps({
            "hosts": [f"unix://{home}/docker.sock"], "data-root": str(cache / "metallb-c-lab/docker"), "exec-root": "/run/docker",
            "pidfile": f"{state}/pid", "bridge": "none", "iptables": False, "ip6tables": False, "ip-forward": False, "ip-masq": False,
            "userland-proxy": False, "exec-opts": ["native.cgroupdriver=cgroupfs"],
            "insecure-registries": insecure.read_text().split() if insecure.exists() else []}))
        enter = ["nsenter", f"--net={netns}"] if netns else []
        daemon = subprocess.Popen(
            [*enter, "setpriv", "--pdeathsig=KILL", "unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
             "sh", "-c", DOCKERD, "sh", tool("dockerd"), f"--config-file={config}"],
            env={"PATH": f"{tools_dir()}:/usr/sbin:/usr/bin:/sbin:/bin"}, stdin=subprocess.DEVNULL, stdout=output, stderr=output)

        def listens() -> bool:
            assert daemon.poll() is None, log.read_text()[-3000:]
            return "API listen on" in log.read_text()
        try:
            wait_until(listens, "dockerd listens", 120, 0.2)
            yield
            os.kill(linux.children(daemon.pid)[0], signal.SIGTERM)  # so that it saves its build cache
            daemon.wait(60)
        finally:
            daemon.kill()
            daemon.wait()
