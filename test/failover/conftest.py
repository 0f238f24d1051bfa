# SPDX-License-Identifier: Apache-2.0
"""Marks a failed test as test/e2e does, so that the fixture `labs` keeps its logs."""
from test.e2e.conftest import pytest_runtest_makereport

__all__ = ["pytest_runtest_makereport"]
