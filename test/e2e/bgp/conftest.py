# SPDX-License-Identifier: Apache-2.0
"""Fixtures for the BGP tests, in addition to those of test/e2e/conftest.py.

The module variable ROUTERS lists the kinds of routers that a file uses. The default is FRR and BIRD, each old and new. A router runs from
its configure() to the end of the test. The BGP objects are deleted after each test."""

from collections.abc import Iterator

import pytest

from test.lab import bgp
from test.lab.bgp_scenario import BgpScenario
from test.lab.lab import Lab
from test.lab.routers import FRR_AND_BIRD, Router, new_router


@pytest.fixture
def lab(lab: Lab) -> Lab:
    lab.after_test.append(lambda: bgp.delete_all(lab))
    return lab


@pytest.fixture(scope="module")
def shared_routers(shared_lab: Lab, request: pytest.FixtureRequest) -> list[Router]:
    return [new_router(shared_lab, kind) for kind in getattr(request.module, "ROUTERS", FRR_AND_BIRD)]


@pytest.fixture
def routers(lab: Lab, shared_routers: list[Router]) -> list[Router]:
    lab.after_test += [router.kill for router in shared_routers]
    return shared_routers


@pytest.fixture
def router(routers: list[Router]) -> Router:
    return routers[0]


@pytest.fixture
def bgp_pool(lab: Lab) -> list[str]:
    """Creates the pool "pool" outside the LAN, without an advertisement. Returns its ranges, a /24 and a /120 that no other test uses."""
    number = next(lab.blocks)
    ranges = [f"10.32.{number}.0/24", f"fd00:10:32:{number + 1}::/120"]
    lab.pool("pool", *ranges, avoidBuggyIPs=True)
    if lab.controller and lab.controller.alive:
        lab.wait_for("the controller counts the pool", lambda: lab.pool_status("pool").get("availableIPv4"), 60)
    return ranges


@pytest.fixture
def s(lab: Lab, routers: list[Router], bgp_pool: list[str]) -> Iterator[BgpScenario]:
    with BgpScenario(lab, routers) as scenario:
        yield scenario
