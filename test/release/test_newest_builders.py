# SPDX-License-Identifier: Apache-2.0
"""Runs `make deploy` from a fresh clone with the newest buildah, podman and Docker, until a client reaches a Service. The programs
are precompiled."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from test.cluster.cluster import Cluster
from test.cluster.test_install import assert_dual_stack_service_works, assert_ready_with_least_privilege
from test.release.builders import NEWEST, Builder
from test.release.layers import CACHE
from test.release.precompiled import clone_with
from test.release.workstation import PLAIN, TRUSTED, Workstation, running_images

# New versions may migrate an image store, so they do not share the one of the packaged tools.
NEWEST_CACHE = CACHE / "metallb-c-lab/newest-builders"


def fill_layer_cache(builder: Builder, home: Path, checkout: Path, env: dict[str, str]) -> None:
    """Builds the images outside the test network, which has no route to a package mirror."""
    base = NEWEST_CACHE / "metallb-c-lab/trixie-slim.tar"
    base.parent.mkdir(parents=True, exist_ok=True)
    if not os.path.lexists(base):
        base.symlink_to(CACHE / "metallb-c-lab" / base.name)
    with builder.running(home, NEWEST_CACHE):
        subprocess.run(["make", "-s", "images", f"CONTAINER_TOOL={builder.name}"], cwd=checkout, check=True,
                       env={**os.environ, **env, "PATH": f"{home}/bin:{os.environ['PATH']}"})


@pytest.fixture
def plain_registry(cluster: Cluster, registries: None) -> Iterator[None]:
    for machine in cluster.machines.values():
        machine.trust_registry(f"http://{PLAIN}", cluster.ca)
    yield
    for machine in cluster.machines.values():
        shutil.rmtree(machine.files / "registries" / PLAIN)


@pytest.mark.usefixtures("plain_registry")
@pytest.mark.parametrize("builder", NEWEST, ids=str)
def test_deploy_ends_in_a_reachable_service(programs: Path, cluster: Cluster, builder: Builder) -> None:
    """Docker pushes to a registry with plain HTTP, as users of kind, k3d and MicroK8s do."""
    registry = f"{PLAIN if builder.name == 'docker' else TRUSTED}/{builder}"
    home = cluster.dir / str(builder)
    env = builder.configure(home, NEWEST_CACHE)
    (home / "insecure-registries").write_text(PLAIN)
    user = Workstation(cluster, clone_with(programs, home / "clone"), NEWEST_CACHE)
    fill_layer_cache(builder, home, user.checkout, env)

    path = f"{user.path_with('kubectl', 'helm')}:{home}/bin"
    with builder.running(home, NEWEST_CACHE, f"/proc/{cluster.sandbox.init_pid}/root/run/netns/{cluster.cp.name}"):
        r = user.run(path, "make", "-s", "-C", str(user.checkout), "deploy", f"REGISTRY={registry}", **env)
    assert f" with {builder.name}." in r.stdout and not r.stderr, r.stdout + r.stderr
    assert {image.rpartition(":")[0] for image in running_images(cluster)} == {f"{registry}/controller", f"{registry}/speaker"}
    assert_dual_stack_service_works(cluster)
    assert_ready_with_least_privilege(cluster)
