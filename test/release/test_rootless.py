# SPDX-License-Identifier: Apache-2.0
"""Runs the quick start's `make deploy` as an ordinary user, with rootless podman, Helm 4, the awk of macOS and a German locale. The
programs are precompiled."""

import shutil
import subprocess
from pathlib import Path

from test.cluster.cluster import Cluster
from test.cluster.test_install import assert_dual_stack_service_works, assert_ready_with_least_privilege
from test.lab.lab import tool
from test.lab.sandbox import ROOT
from test.release.layers import CACHE
from test.release.precompiled import clone_with
from test.release.test_bare_deploy import provision, write_loader_image
from test.release.workstation import german_locale

BASE = "docker.io/library/debian:trixie-slim"
# The PID namespace ends the process that podman leaves running. The build steps run without an OCI runtime, because that
# may refuse this machine's cgroups.
PID_NAMESPACE = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
PODMAN_SETTINGS = ["env", "BUILDAH_ISOLATION=chroot", "STORAGE_DRIVER=overlay"]


def test_deploy_with_rootless_podman(programs: Path, cluster: Cluster, tmp_path: Path) -> None:
    as_user = [*PID_NAMESPACE, str(clone_with(programs, tmp_path) / "test/as-user"), *PODMAN_SETTINGS]
    files = cluster.dir / "rootless"  # the user cannot read root's cache
    files.mkdir()
    for name, program in {"kubectl": "kubectl", "helm": "helm4", "awk": "original-awk"}.items():
        shutil.copy(tool(program), files / name)
    shutil.copyfile(cluster.kubeconfig, files / "kubeconfig")
    # Without access to Docker Hub, only root can create the base image.
    subprocess.run([ROOT / "packaging/images", "--base"], check=True)
    if (tar := CACHE / "metallb-c-lab/trixie-slim.tar").exists():
        with tar.open("rb") as content:
            subprocess.run([*as_user, "sh", "-c", f"podman image exists {BASE} || podman import - {BASE}"], stdin=content, check=True)
    env = {"PATH": f"{files}:/usr/bin:/bin", "KUBECONFIG": files / "kubeconfig", "CONTAINER_TOOL": "podman", **german_locale(files)}
    make = [*as_user, *(f"{name}={value}" for name, value in env.items()), "make"]
    subprocess.run([*make, "images"], check=True)  # fills the layer cache, because the test network has no package mirror

    write_loader_image(cluster.dir / "loader.tar")
    for machine in cluster.machines.values():
        provision(cluster, machine)
    with cluster.sandbox.in_netns(cluster.cp.name):
        r = subprocess.run([*make, "deploy", "REPRODUCIBLE=1"], capture_output=True, text=True)
    assert (r.returncode, r.stderr) == (0, "") and " with podman." in r.stdout, r.stdout + r.stderr
    assert_ready_with_least_privilege(cluster)
    assert_dual_stack_service_works(cluster)
