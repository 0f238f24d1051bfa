# SPDX-License-Identifier: Apache-2.0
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
    """Our member, built with AddressSanitizer."""
    build = os.path.relpath(BUILD, ROOT)  # as make itself names it: under another name it knows no header of an object
    program = f"{build}/asan/interop/member"
    subprocess.run(["make", "-s", "-j2", f"BUILD={build}", "VARIANT=asan", program], cwd=ROOT, check=True)
    return str(ROOT / program)
