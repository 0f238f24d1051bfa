# SPDX-License-Identifier: Apache-2.0
"""Fixtures for the memberlist interoperability tests."""
import os
import subprocess
from collections.abc import Iterator

import pytest

from test.interop.memberlist import BUILD, MemberlistCluster
from test.lab.sandbox import ROOT


@pytest.fixture(scope="session")
def shared_cluster() -> Iterator[MemberlistCluster]:
    r = MemberlistCluster()
    yield r
    r.close()


@pytest.fixture
def cluster(shared_cluster: MemberlistCluster) -> Iterator[MemberlistCluster]:
    yield shared_cluster
    shared_cluster.clear()


@pytest.fixture(scope="session")
def asan_member() -> str:
    """Builds the C member with AddressSanitizer and returns its path."""
    # Use the same path as make does: under another path, make does not find the header dependencies of an object.
    build = os.path.relpath(BUILD, ROOT)
    program = f"{build}/asan/interop/member"
    subprocess.run(["make", "-s", "-j2", f"BUILD={build}", "VARIANT=asan", program], cwd=ROOT, check=True)
    return str(ROOT / program)
