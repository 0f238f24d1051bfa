# SPDX-License-Identifier: Apache-2.0
"""Reads earlier releases from the Git history, which needs a full clone."""
from __future__ import annotations

import re
import subprocess
from pathlib import Path

from test.lab.sandbox import ROOT

COMMITS = dict(re.findall(r"(?m)^\| (\S+) \| ([0-9a-f]{7,}) \|$", (ROOT / "docs/releasing.md").read_text()))  # oldest first


def since(version: str) -> list[str]:
    """Returns that version and all later ones."""
    return list(COMMITS)[list(COMMITS).index(version):]


def extract(version: str, directory: Path, *paths: str) -> Path:
    """Writes the version's files below `paths`, or all of them, to the directory, and returns that."""
    directory.mkdir(exist_ok=True)
    archive = subprocess.run(["git", "archive", COMMITS[version], *paths], cwd=ROOT, check=True, stdout=subprocess.PIPE).stdout
    subprocess.run(["tar", "-xf", "-"], cwd=directory, check=True, input=archive)
    return directory
