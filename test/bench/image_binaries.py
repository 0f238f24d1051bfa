# SPDX-License-Identifier: Apache-2.0
"""Extracts the statically linked binaries from the container images. Memory is measured on these binaries."""

import os
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

from test.chart.image import Image
from test.lab.sandbox import ROOT

NAMES = ("controller", "speaker")


@cache
def images() -> dict[str, Image]:
    if "IMAGES" not in os.environ:
        subprocess.run(["make", "-s", "images"], cwd=ROOT, check=True)
    directory = Path(os.environ.get("IMAGES") or ROOT / "build/images")
    return {name: Image(directory / f"{name}.tar") for name in NAMES}


@contextmanager
def programs() -> Iterator[str]:
    """Yields a directory for Lab(build=...) that holds the images' binaries and the lab tools."""
    with tempfile.TemporaryDirectory(dir=ROOT / "build" if (ROOT / "build").is_dir() else None) as d:
        Path(d).chmod(0o755)
        for name, image in images().items():
            image.extract(name, Path(d))
        (Path(d) / "lab").symlink_to(ROOT / "build/lab")
        yield d
