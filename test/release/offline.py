# SPDX-License-Identifier: Apache-2.0
"""A machine with only a loopback interface and a registry on it. The scripts of packaging/ run there with real tools, but the
Dockerfiles compile nothing, so a build takes seconds."""

import contextlib
import json
import re
import shutil
import subprocess
import tarfile
from pathlib import Path
from typing import Any

from test.lab.lab import tool
from test.lab.process import Process, wait_until
from test.lab.sandbox import ROOT, Sandbox
from test.release.builders import Builder
from test.release.workstation import BASIC_TOOLS

REGISTRY = "localhost:5000"
# Replaces the steps of the build stage. Each "program" holds its architecture and an ID that changes when the toolchain step runs again.
STEPS = """
COPY VERSION /src/
ARG TARGETARCH
RUN read -r id </proc/sys/kernel/random/uuid && echo $TARGETARCH $id >/toolchain
ARG VERSION
ARG FRESH
ARG SOURCE_DATE_EPOCH
RUN for p in controller speaker kubectl-metallb; do mkdir -p /image/$p/licenses && cd /image/$p && cp /toolchain $p && \\
        echo $SOURCE_DATE_EPOCH >sbom.spdx.json && touch -d @$SOURCE_DATE_EPOCH * . || exit 1; done
"""
# A cluster whose nodes have the architectures in $NODES, and in which everything is ready at once.
KUBECTL = """case "$*" in
*current-context*) echo test ;;
*nodeInfo.architecture*) printf '%s\\n' ${NODES:-$(uname -m)} ;;
esac
"""


def copy_checkout(checkout: Path) -> None:
    for name in ("packaging", "charts", "manifests", "docs", "test/tools"):
        shutil.copytree(ROOT / name, checkout / name)
    for name in ("Makefile", "VERSION", "LICENSE", ".dockerignore", ".python-version", "test/deps", "test/requirements.txt"):
        shutil.copy(ROOT / name, checkout / name)
    for name in ("Dockerfile.controller", "Dockerfile.speaker"):
        text = (ROOT / name).read_text()
        (checkout / name).write_text(text[:text.index("\nRUN ")] + STEPS + text[text.index("FROM scratch"):])


def write_base_image(tar: Path) -> None:
    """Writes a root file system with the programs of STEPS, which the scripts import because they cannot pull."""
    programs = [f"/bin/{name}" for name in ("sh", "cp", "mkdir", "touch")]
    libraries = re.findall(r"(/\S+) \(0x", subprocess.run(["ldd", *programs], capture_output=True, text=True, check=True).stdout)
    tar.parent.mkdir(parents=True)
    with tarfile.open(tar, "w", dereference=True) as archive:
        for path in {*programs, *libraries}:
            archive.add(path)


class Offline:
    def __init__(self, sandbox: Sandbox, cleanup: contextlib.ExitStack) -> None:
        self.sandbox, self.cleanup = sandbox, cleanup
        self.home, self.checkout, self.cache = (sandbox.dir / name for name in ("home", "checkout", "cache"))
        self.env = {"PATH": f"{self.home}/bin", "XDG_CACHE_HOME": str(self.cache), "COSIGN_PASSWORD": "test", "REPRODUCIBLE": "1"}
        (self.home / "bin").mkdir(parents=True)
        for name in (*BASIC_TOOLS, "nsenter", "iptables", "sha256sum"):  # podman 3 looks for the first two
            self.install(name)
        copy_checkout(self.checkout)
        write_base_image(self.cache / "metallb-c-lab/trixie-slim.tar")

    def install(self, name: str, path: Path | None = None) -> None:
        (self.home / "bin" / name).unlink(missing_ok=True)
        (self.home / "bin" / name).symlink_to(path or tool(name))

    def fake(self, name: str, script: str) -> None:
        (self.home / "bin" / name).unlink(missing_ok=True)
        (self.home / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.home / "bin" / name).chmod(0o755)

    def fake_cluster(self) -> None:
        self.fake("kubectl", KUBECTL)
        self.fake("helm", f'echo "$*" >>{self.home}/helm-calls')

    def install_builder(self, builder: Builder, start: bool = True) -> None:
        self.env |= builder.configure(self.home, self.cache)
        if start:
            self.cleanup.enter_context(builder.running(self.home, self.cache, f"/proc/{self.sandbox.init_pid}/ns/net"))

    def start_registry(self) -> None:
        config = self.home / "registry.yaml"
        config.write_text(json.dumps({"version": "0.1", "storage": {"inmemory": {}}, "http": {"addr": REGISTRY}}))
        registry = Process(self.sandbox, "registry", [tool("docker-registry"), "serve", str(config)])
        registry.start()
        wait_until(lambda: "listening on" in registry.log(), "the registry listens", 60)

    def run(self, *argv: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Runs a command in the checkout. It may start with variable assignments."""
        return self.sandbox.run(["env", "-C", str(self.checkout), *(f"{k}={v}" for k, v in self.env.items()), *argv],
                                check=check, timeout=600)

    def make(self, *args: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        return self.run("make", *args, check=check)

    def manifest(self, image: str) -> Any:
        return json.loads(self.run(tool("skopeo"), "inspect", "--raw", "--tls-verify=false", f"docker://{image}").stdout)

    def deployed_image(self, program: str) -> str:
        """Returns the image that the fake helm was told to install."""
        (found,) = re.findall(rf"{program}\.image\.repository=(\S+),{program}\.image\.tag=(\S+)", (self.home / "helm-calls").read_text())
        return ":".join(found)
