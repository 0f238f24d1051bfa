# SPDX-License-Identifier: Apache-2.0
"""The tests share one clone and one cluster with registries. Each test starts with nodes that have only MetalLB's images."""
from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from test.cluster.cluster import Cluster
from test.cluster.conftest import pytest_runtest_makereport  # noqa: F401 - adds the cluster's state to a failure report
from test.lab.routers import Router, new_router
from test.migrate import stand_in
from test.migrate.site import Site
from test.release.conftest import cluster, registries, shared_cluster  # noqa: F401 - fixtures
from test.release.test_bare_deploy import builder, provision  # noqa: F401 - a fixture
from test.release.workstation import Workstation


@pytest.fixture(scope="session")
def router(shared_cluster: Cluster) -> Router:  # noqa: F811
    return new_router(shared_cluster, "frr")


@pytest.fixture(scope="session")
def frr_image(shared_cluster: Cluster) -> Path:  # noqa: F811
    return stand_in.write_frr_image(shared_cluster.dir)


@pytest.fixture
def site(builder: Workstation, cluster: Cluster, registries: None, router: Router, frr_image: Path) -> Iterator[Site]:  # noqa: F811
    for machine in cluster.machines.values():
        provision(cluster, machine)
    stand_in.load_images(cluster, builder.checkout / "build/images", frr_image)
    made = Site(builder, router)
    yield made
    made.stop()
