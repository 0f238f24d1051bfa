# SPDX-License-Identifier: Apache-2.0
"""The commands of the documents, and a shell in which tests type them. Each is run by somebody, so that a new one needs no line of
test: those that install by test/chart/test_install.py and test/cluster/test_install.py, what the API server alone can answer by
test_docs_live.py, and whatever else there is by test/cluster/test_docs.py."""
from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path
from typing import NamedTuple

from test.lab.lab import Lab, tools_dir
from test.lab.sandbox import ROOT

DOCS = [ROOT / "README.md", *sorted((ROOT / "docs").glob("*.md"))]
PART = re.compile(r"^#+ (?P<heading>[^\n]*)$|^```(?P<kind>\w*)\n(?P<body>.*?)^```$|`(?P<spoken>(?:kubectl|helm) [^`]+)`", re.M | re.S)
LINE = re.compile(r"^(?:kubectl|helm) (?:[^\n]*<<EOF\n.*?^EOF|[^\n]*)$", re.M | re.S)
ASKS = re.compile(r"kubectl (get|describe|explain|label node|metallb)\b")
NAMES = {"SERVICE": "web", "NODE": "node1", "REVISION": "1"}  # what a reader puts there


class Command(NamedTuple):
    file: str
    heading: str
    kind: str  # of its block: console or sh; "" in running text
    text: str
    shown: str = ""  # below it, in a console

    @property
    def installs(self) -> bool:
        return self.file == "install.md" and self.kind == "sh" or self.heading == "Install it" and self.kind == "console"

    @property
    def asks(self) -> bool:
        return not self.installs and bool(ASKS.match(self.text))


def commands() -> list[Command]:
    """Those of helm and kubectl, in their order. In running text `kubectl drain` or `helm install --wait` is a name, not a command."""
    found = []
    for path in DOCS:
        heading = ""
        for part in PART.finditer(path.read_text()):
            heading = part["heading"] or heading
            spoken = " ".join((part["spoken"] or "").split())
            if part["kind"] == "console":
                found += [Command(path.name, heading, "console", *c.split("\n", 1)) for c in re.split(r"(?m)^\$ ", part["body"]) if c]
            elif part["kind"] in ("", "sh"):
                found += [Command(path.name, heading, "sh", line) for line in LINE.findall(part["body"])]
            elif any(not word.startswith("-") for word in spoken.split()[2:]):
                found.append(Command(path.name, heading, "", spoken))
    return found


def typed(lab: Lab, command: str, folder: Path, timeout: float = 60) -> subprocess.CompletedProcess[str]:
    """As a reader types it, in a folder that has the files it names."""
    text = re.sub(r"\b[A-Z]+\b", lambda m: NAMES.get(m[0], m[0]), command)
    return lab.box.run(["sh", "-c", f"cd {folder} && {text}"], netns=lab.cp.name, check=False, timeout=timeout, env={
        "KUBECONFIG": str(lab.kubeconfig), "PATH": f"{lab.build}:{tools_dir()}:{os.environ['PATH']}"})
