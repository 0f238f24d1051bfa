# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
from collections.abc import Iterator

import pytest

from test.interop.memberlist import BUILD, Ring
from test.lab.sandbox import ROOT


@pytest.fixture(scope="session")
def world() -> Iterator[Ring]:
    r = Ring()
    yield r
    r.close()


@pytest.fixture
def ring(world: Ring) -> Iterator[Ring]:
    yield world
    world.clear()


@pytest.fixture(scope="session")
def checked() -> str:
    """Our member, built with AddressSanitizer."""
    build = os.path.relpath(BUILD, ROOT)  # as make itself names it: under another name it knows no header of an object
    program = f"{build}/asan/interop/member"
    subprocess.run(["make", "-s", "-j2", f"BUILD={build}", "VARIANT=asan", program], cwd=ROOT, check=True)
    return str(ROOT / program)
