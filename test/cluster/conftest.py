# SPDX-License-Identifier: Apache-2.0
"""All tests share one cluster, because starting a cluster takes longer than most tests. Each test starts and ends without a metallb-c
release, unless its file keeps one in a module fixture. With LAB_KEEP=1 the run stops at the first failure and leaves the cluster up."""

import os
import re
from collections.abc import Iterator
from typing import Any

import pytest

from test.cluster.cluster import Cluster
from test.lab.routers import Router, new_router

POD_TABLE = re.compile(r"NAMESPACE +NAME +READY")


@pytest.fixture(scope="session")
def shared_cluster() -> Iterator[Cluster]:
    with Cluster() as c:
        yield c


@pytest.fixture
def cluster(shared_cluster: Cluster, request: pytest.FixtureRequest) -> Iterator[Cluster]:
    shared_cluster.audit_start = shared_cluster.audit.mark()
    yield shared_cluster
    if os.environ.get("LAB_KEEP") and getattr(request.node, "failed", False):
        pytest.exit("LAB_KEEP: the cluster stays as the failed test left it\n" + shared_cluster.keep(), 1)
    shared_cluster.clean()


@pytest.fixture(scope="session")
def shared_routers(shared_cluster: Cluster) -> list[Router]:
    return [new_router(shared_cluster, kind) for kind in ("frr", "bird")]


@pytest.fixture
def routers(shared_routers: list[Router]) -> Iterator[list[Router]]:
    yield shared_routers
    for router in shared_routers:
        router.kill()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Runs tests marked `last` at the end. They fill the cluster, and their objects are discarded with the cluster."""
    items.sort(key=lambda i: i.get_closest_marker("last") is not None)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: Any) -> Iterator[None]:
    """Adds Pod states, events and logs to a failure report, unless a failed wait has already included them."""
    outcome = yield
    report = outcome.get_result()
    item.failed = getattr(item, "failed", False) or report.failed  # type: ignore[attr-defined]
    shared_cluster = getattr(item, "funcargs", {}).get("shared_cluster")
    if report.failed and isinstance(shared_cluster, Cluster) and not POD_TABLE.search(str(report.longrepr)):
        report.sections.append(("the cluster", "\n".join(shared_cluster.tails())))
