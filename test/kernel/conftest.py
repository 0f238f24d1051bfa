# SPDX-License-Identifier: Apache-2.0
"""Fixtures for the tests on User-Mode Linux. All files share one guest. After a failure, the logs are copied to build/lab-logs/kernel."""

import shutil
from collections.abc import Iterator

import pytest

from test.kernel.lab import KernelLab
from test.lab.sandbox import ROOT


@pytest.fixture(scope="session")
def lab(request: pytest.FixtureRequest) -> Iterator[KernelLab]:
    with KernelLab() as lab:
        yield lab
        if request.session.testsfailed:
            shutil.copytree(lab.dir / "logs", ROOT / "build/lab-logs/kernel", dirs_exist_ok=True)
