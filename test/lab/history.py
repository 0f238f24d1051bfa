# SPDX-License-Identifier: Apache-2.0
"""Reads earlier releases from the Git history, which needs a full clone."""
from __future__ import annotations

import subprocess
from pathlib import Path

from test.lab.sandbox import ROOT


def extract(commit: str, directory: Path, *paths: str) -> Path:
    """Writes the commit's files below `paths`, or all of them, to the directory, and returns that."""
    directory.mkdir(exist_ok=True)
    archive = subprocess.run(["git", "archive", commit, *paths], cwd=ROOT, check=True, stdout=subprocess.PIPE).stdout
    subprocess.run(["tar", "-xf", "-"], cwd=directory, check=True, input=archive)
    return directory
