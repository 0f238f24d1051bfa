# SPDX-License-Identifier: Apache-2.0
"""Compiles each set of images once, before the parts that need it. Their own builds then only copy from the builder's layer cache."""

import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from test.lab import history
from test.lab.sandbox import ROOT
from test.results import FAIL, Result

NATIVE, ALL_PLATFORMS, PREVIOUS_RELEASE = "native", "all platforms", "previous release"
NO_CONTAINER_TOOL = "no container tool found"  # in the error of packaging/images


def build(images: str) -> Iterator[Result]:
    """Yields a Result only if the build fails. The parts themselves report a missing container tool or Git history."""
    with tempfile.TemporaryDirectory() as d:
        tree = ROOT
        if images == PREVIOUS_RELEASE:
            if not history.has(history.RELEASE):
                return
            tree = history.extract(history.RELEASE, Path(d, "release"))
        target = "images-multiarch" if images == ALL_PLATFORMS else "images"
        r = subprocess.run(["make", "-s", target, f"BUILD={d}"], cwd=tree, capture_output=True, text=True, errors="replace")
    has_failed = r.returncode != 0 and NO_CONTAINER_TOOL not in r.stderr
    if has_failed:
        yield Result(f"build of the images, {images}", FAIL, r.stderr[-3000:])
