# SPDX-License-Identifier: Apache-2.0
"""The tests of a process share one cluster with registries. Each test starts with nodes that have only MetalLB's images."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from test.cluster.cluster import Cluster
from test.cluster.conftest import pytest_runtest_makereport  # noqa: F401 - adds the cluster's state to a failure report
from test.lab.routers import Router, new_router
from test.migrate import stand_in
from test.migrate.argo import ArgoCD
from test.migrate.site import Site
from test.release.conftest import cluster, kuberc, layers, native_images, registries, shared_cluster  # noqa: F401 - fixtures
from test.release.test_bare_deploy import builder, user  # noqa: F401 - fixtures
from test.release.workstation import Workstation


@pytest.fixture(scope="session")
def router(shared_cluster: Cluster) -> Router:  # noqa: F811
    return new_router(shared_cluster, "frr")


@pytest.fixture(scope="session")
def old_images(native_images: Path, shared_cluster: Cluster) -> list[Path]:  # noqa: F811
    directory = shared_cluster.dir / "stand-in-images"
    directory.mkdir()
    return [stand_in.write_frr_image(directory), stand_in.write_speaker_image(directory, native_images),
            stand_in.write_controller_image(directory, native_images)]


@pytest.fixture
def site(user: Workstation, cluster: Cluster, registries: None, router: Router, old_images: list[Path]) -> Iterator[Site]:  # noqa: F811
    stand_in.load_images(cluster, old_images)
    made = Site(user, router)
    yield made
    made.stop()


@pytest.fixture
def argo(site: Site) -> Iterator[ArgoCD]:
    made = ArgoCD(site.cluster)
    try:
        made.start()
        yield made
    finally:
        made.stop()
