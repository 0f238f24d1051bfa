# SPDX-License-Identifier: Apache-2.0
"""A user's machine inside the test network: a fresh clone, a PATH with few tools, and real registries on the control plane's host.

The test network has no route to a package mirror, so image builds in it depend on a layer cache that a fixture has filled before."""

import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from test.chart.chart import HELM
from test.cluster.cluster import Cluster
from test.lab import network
from test.lab.lab import tool
from test.lab.sandbox import ROOT
from test.release.builders import containers_settings

VERSION = (ROOT / "VERSION").read_text().strip()
# A registry with TLS that the nodes trust, one with plain HTTP, one that requires a login, and a closed port.
TRUSTED, PLAIN, PRIVATE, CLOSED = (f"{network.CONTROL_PLANE.ip}:{port}" for port in range(5000, 5004))
# The programs that `make deploy` and `make images` may assume. Linux and macOS both have them.
BASIC_TOOLS = ("awk", "bash", "cat", "cksum", "cut", "dirname", "git", "grep", "gzip", "id", "make", "mkdir", "mktemp", "rm", "sed", "sh",
               "sleep", "sort", "tail", "tar", "tr", "uname", "wc")


def clone(directory: Path) -> Path:
    """Clones the current commit. Uncommitted changes are not tested."""
    subprocess.run(["git", "clone", "-q", "--depth=1", f"file://{ROOT}", directory], check=True)
    return directory


def make_dist(checkout: Path, **env: str) -> Path:
    subprocess.run(["make", "-s", "dist", "CONTAINER_TOOL=buildah"], cwd=checkout, env={**os.environ, **env}, check=True)
    return checkout / "build/dist"


def german_locale(directory: Path) -> dict[str, str]:
    """Compiles a locale with a decimal comma and more letters between a and z. Returns the variables that select it."""
    compiled = directory / "de_DE.UTF-8"
    if not compiled.exists():
        subprocess.run(["localedef", "--inputfile=de_DE", "--charmap=UTF-8", compiled], check=True)
    return {"LOCPATH": str(directory), "LANG": compiled.name, "LC_ALL": ""}


def start_registries(cluster: Cluster) -> None:
    tls = {"tls": {"certificate": f"{cluster.dir}/pki/server.crt", "key": f"{cluster.dir}/pki/server.key"}}
    login = {"auth": {"htpasswd": {"realm": "test", "path": f"{cluster.dir}/htpasswd"}}}
    for address, http, more in ((TRUSTED, tls, {}), (PLAIN, {}, {}), (PRIVATE, tls, login)):
        name = f"registry-{address.partition(':')[2]}"
        config = cluster.dir / f"{name}.yaml"
        config.write_text(json.dumps({"version": "0.1", "storage": {"filesystem": {"rootdirectory": f"{cluster.dir}/{name}"}},
                                      "http": {"addr": address, **http}, **more}))
        registry = cluster.process(name, [tool("docker-registry"), "serve", str(config)], netns=cluster.cp.name)
        registry.start()
        cluster.wait_for(f"{name} listens", lambda: "listening on" in registry.log_path.read_text(), 60)
    for machine in cluster.machines.values():
        machine.trust_registry(f"https://{TRUSTED}", cluster.ca)


class Workstation:
    def __init__(self, cluster: Cluster, checkout: Path, cache: Path) -> None:
        self.cluster, self.checkout, self.cache = cluster, checkout, cache
        self.home = cluster.dir / "home"
        settings = Path(tempfile.mkdtemp(dir=self.home))  # all workstations of a cluster have one home, but not one cache
        self.env = {"KUBECONFIG": str(cluster.kubeconfig), "SSL_CERT_FILE": str(cluster.ca), "XDG_CACHE_HOME": str(cache),
                    "HELM_CACHE_HOME": str(self.home / "helm"), "COSIGN_PASSWORD": "test", "REPRODUCIBLE": "1",
                    **containers_settings(settings, cache), **german_locale(self.home)}
        self.programs = {"awk": "gawk", "helm": HELM}  # what these commands are in path_with()

    def run(self, *argv: str, check: bool = True, input: str | None = None, **env: str) -> subprocess.CompletedProcess[str]:
        """Runs a command in the home directory, outside the checkout."""
        return self.cluster.sandbox.run([shutil.which("env") or "env", "-C", str(self.home), *argv], netns=self.cluster.cp.name,
                                        env={**self.env, **env}, check=check, input=input, timeout=900)

    def path_with(self, *names: str) -> str:
        """Returns a PATH assignment for BASIC_TOOLS and these tools only."""
        directory = Path(tempfile.mkdtemp(dir=self.home))
        for name in (*BASIC_TOOLS, *names):
            (directory / name).symlink_to(tool(self.programs.get(name, name)))
        (directory / "flock").symlink_to(tool("flock"))  # optional, but Linux has it
        return f"PATH={directory}"

    def make(self, *args: str, tools: tuple[str, ...] | None = None, check: bool = True) -> subprocess.CompletedProcess[str]:
        path = [] if tools is None else [self.path_with(*tools)]
        return self.run(*path, "make", "--no-print-directory", "-C", str(self.checkout), *args, check=check)

    def manifest(self, image: str) -> Any:
        return json.loads(self.run("skopeo", "inspect", "--raw", f"docker://{image}").stdout)


def only_error(r: subprocess.CompletedProcess[str]) -> str:
    """Returns the error message of a failed command, which must be one line besides the line of make."""
    lines = [line for line in r.stderr.splitlines() if not line.startswith("make: ***")]
    assert r.returncode != 0 and len(lines) == 1, r.stdout + r.stderr
    return lines[0]


def running_images(cluster: Cluster) -> set[str]:
    return {p["spec"]["containers"][0]["image"] for component in ("controller", "speaker") for p in cluster.program_pods(component)}
