# SPDX-License-Identifier: Apache-2.0
"""One cluster for all tests: it takes longer to come up than most of them. Every test finds it without a release of ours and
leaves it so, unless its file keeps one (`release`). With LAB_KEEP=1 the run ends at the first failure and the cluster stays."""
from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Any

import pytest

from test.cluster.cluster import Cluster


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


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """What fills the cluster comes last: it goes together with it."""
    items.sort(key=lambda i: i.get_closest_marker("last") is not None)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: Any) -> Iterator[None]:
    """A failure shows what the cluster says of its pods; one of a wait has it already."""
    outcome = yield
    report = outcome.get_result()
    item.failed = getattr(item, "failed", False) or report.failed  # type: ignore[attr-defined]
    shared_cluster = getattr(item, "funcargs", {}).get("shared_cluster")
    if report.failed and isinstance(shared_cluster, Cluster) and "NAMESPACE" not in str(report.longrepr):
        report.sections.append(("the cluster", "\n".join(shared_cluster.tails())))
