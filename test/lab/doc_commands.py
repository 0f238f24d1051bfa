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
MARKDOWN_PART = re.compile(r"^#+ (?P<heading>[^\n]*)$|^```(?P<kind>\w*)\n(?P<body>.*?)^```$|`(?P<spoken>(?:kubectl|helm) [^`]+)`",
                           re.M | re.S)
COMMAND_LINE = re.compile(r"^(?:kubectl|helm) (?:[^\n]*<<EOF\n.*?^EOF|[^\n]*)$", re.M | re.S)
QUERY = re.compile(r"kubectl (get|describe|explain|label node|metallb)\b")
PLACEHOLDERS = {"SERVICE": "web", "NODE": "node1", "REVISION": "1"}  # what a reader puts there


class Command(NamedTuple):
    file: str
    heading: str
    kind: str  # of its block: console or sh; "" in running text
    text: str
    expected_output: str = ""  # below it, in a console

    @property
    def is_install(self) -> bool:
        return self.file == "install.md" and self.kind == "sh" or self.heading == "Install it" and self.kind == "console"

    @property
    def is_query(self) -> bool:
        return not self.is_install and bool(QUERY.match(self.text))


def commands() -> list[Command]:
    """Those of helm and kubectl, in their order. In running text `kubectl drain` or `helm install --wait` is a name, not a command."""
    found = []
    for path in DOCS:
        heading = ""
        for part in MARKDOWN_PART.finditer(path.read_text()):
            heading = part["heading"] or heading
            inline = " ".join((part["spoken"] or "").split())
            if part["kind"] == "console":
                found += [Command(path.name, heading, "console", *c.split("\n", 1)) for c in re.split(r"(?m)^\$ ", part["body"]) if c]
            elif part["kind"] in ("", "sh"):
                found += [Command(path.name, heading, "sh", line) for line in COMMAND_LINE.findall(part["body"])]
            elif any(not arg.startswith("-") for arg in inline.split()[2:]):
                found.append(Command(path.name, heading, "", inline))
    return found


def run_doc_command(lab: Lab, command: str, directory: Path, timeout: float = 60) -> subprocess.CompletedProcess[str]:
    """As a reader types it, in a folder that has the files it names."""
    text = re.sub(r"\b[A-Z]+\b", lambda m: PLACEHOLDERS.get(m[0], m[0]), command)
    return lab.sandbox.run(["sh", "-c", f"cd {directory} && {text}"], netns=lab.cp.name, check=False, timeout=timeout, env={
        "KUBECONFIG": str(lab.kubeconfig), "PATH": f"{lab.build}:{tools_dir()}:{os.environ['PATH']}"})
