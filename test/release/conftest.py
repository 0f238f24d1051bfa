# SPDX-License-Identifier: Apache-2.0
"""The tests of a process share one run of `make dist` and one cluster. Each test starts with nodes that have no metallb-c image."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from test.cluster.cluster import Cluster
from test.cluster.conftest import pytest_runtest_makereport  # noqa: F401 - adds the cluster's state to a failure report
from test.cluster.node import Runtime
from test.lab.lab import tool
from test.release.layers import LayerCache, layer_cache
from test.release.precompiled import export_programs
from test.release.workstation import Workstation, clone, make_dist, start_registries

K3S_SOCKET = "/run/k3s/containerd/containerd.sock"


@pytest.fixture(scope="session")
def layers() -> Iterator[LayerCache]:
    with layer_cache() as cache:
        yield cache


@pytest.fixture(scope="session")
def native_images(tmp_path_factory: pytest.TempPathFactory, layers: LayerCache) -> Path:
    """Returns the directory with the files of `make images`. Their layers are in the cache afterwards."""
    checkout = clone(tmp_path_factory.mktemp("images"))
    subprocess.run(["make", "-s", "images", "CONTAINER_TOOL=buildah"], cwd=checkout, check=True)
    layers.update()
    return checkout / "build/images"


@pytest.fixture(scope="session")
def programs(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return export_programs(tmp_path_factory.mktemp("programs"))


@pytest.fixture(scope="session")
def dist(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make_dist(clone(tmp_path_factory.mktemp("dist")))


@pytest.fixture(scope="session")
def shared_cluster() -> Iterator[Cluster]:
    runtimes = {"node1": Runtime("newest"), "node2": Runtime("newest"), "node3": Runtime("newest", K3S_SOCKET)}
    with Cluster(grace_s=50, load_images=False, runtimes=runtimes) as c:
        yield c


@pytest.fixture(scope="session")
def registries(shared_cluster: Cluster) -> None:
    start_registries(shared_cluster)


@pytest.fixture(scope="session")
def user(dist: Path, shared_cluster: Cluster, registries: None, layers: LayerCache) -> Workstation:
    """Depends on `dist` for the layers of all platforms."""
    layers.update()
    return Workstation(shared_cluster, clone(shared_cluster.dir / "clone"), layers.directory)


@pytest.fixture
def cluster(shared_cluster: Cluster) -> Iterator[Cluster]:
    yield shared_cluster
    shared_cluster.clean()
    for machine in shared_cluster.machines.values():
        machine.remove_images()


@pytest.fixture
def kuberc(user: Workstation, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest) -> None:
    """Gives the user the defaults that the Kubernetes manual recommends. kubectl 1.34 ignores a path in KUBERC, so the file is in HOME.
    The user gets another HOME, because the tests' own kubectl must not ask. A parameter names more options of `apply`."""
    options = {"delete": ["interactive"], "apply": ["server-side", *getattr(request, "param", "").split()]}
    defaults = [{"command": verb, "options": [{"name": name, "default": "true"} for name in names]} for verb, names in options.items()]
    home = user.home / "with-kuberc"
    (home / ".kube").mkdir(parents=True, exist_ok=True)
    (home / ".kube/kuberc").write_text(
        json.dumps({"apiVersion": "kubectl.config.k8s.io/v1beta1", "kind": "Preference", "defaults": defaults}))
    monkeypatch.setitem(user.env, "HOME", str(home))
    probe = json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kuberc"}})
    assert "serverside-applied" in user.run(tool("kubectl"), "apply", "-f", "-", input=probe).stdout
    assert "Do you want to continue?" in user.run(tool("kubectl"), "delete", "configmap/kuberc").stdout
    user.cluster.kubectl("delete", "configmap/kuberc")
