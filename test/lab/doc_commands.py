# SPDX-License-Identifier: Apache-2.0
"""Extracts the helm and kubectl commands from the docs, and runs them in a shell.

Every command is assigned to a test automatically. test/chart/test_install.py and test/cluster/test_install.py run the install commands,
test/e2e/docs/test_docs_live.py runs the quick start and the queries that need only the API server, and
test/cluster/test_docs.py runs the rest.
test/release runs the commands of docs/development/releasing.md, and test/e2e/bgp those of docs/bgp.md.

test/release/test_guides.py runs the helm and make commands again, in the state that the quick start leaves.
test/e2e/docs/test_docs_failures.py pastes whole blocks, and lets their commands fail."""
from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path
from typing import NamedTuple

from test.lab.lab import Lab, tools_dir
from test.lab.sandbox import ROOT

DOCS = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
MARKDOWN_PART = re.compile(r"^#+ (?P<heading>[^\n]*)$|^```(?P<kind>\w*)\n(?P<body>.*?)^```$|`(?P<spoken>(?:kubectl|helm) [^`]+)`",
                           re.M | re.S)
# A command continues on the next line in a here-document, and within single quotes.
COMMAND_LINE = re.compile(r"^(?:\w+=\$\()?(?:kubectl|helm) (?:[^\n]*<<EOF\n.*?^EOF|[^\n']*'[^'\n]*\n[^']*'[^\n]*|[^\n]*)$", re.M | re.S)
BITNAMI_STEPS = ("migrate.md", "From Bitnami's chart")
QUERY = re.compile(r"kubectl (get|describe|explain|label node|metallb)\b")
PLACEHOLDERS = {"SERVICE": "web", "NODE": "node1", "REVISION": "1", "NAMESPACE": "metallb-system"}  # values that a reader would substitute


class Command(NamedTuple):
    file: str
    heading: str
    kind: str  # the code block's language, console or sh; "" for running text
    text: str
    expected_output: str = ""  # the lines below the command in a console block

    @property
    def is_install(self) -> bool:
        return self.file in ("install.md", "upgrade.md") and self.kind != ""

    @property
    def is_quick_start(self) -> bool:
        return self.heading == "Quick start"

    @property
    def is_query(self) -> bool:
        return not self.is_install and not self.is_quick_start and bool(QUERY.match(self.text))

    @property
    def needs_cluster(self) -> bool:
        return not (self.is_install or self.is_quick_start or self.is_query)


def section(page: str, heading: str) -> str:
    """Returns the text below a heading, up to the next one."""
    return re.split(r"(?m)^##+ ", (ROOT / "docs" / page).read_text().split(f"# {heading}\n")[1])[0]


def blocks(page: str, heading: str, kind: str) -> list[str]:
    return [part["body"] for part in MARKDOWN_PART.finditer(section(page, heading)) if part["kind"] == kind]


def unchained(block: str) -> str:
    """Removes each && that ends a line, so that the lines can be run one by one."""
    return re.sub(r" &&\n *", "\n", block)


def without_bitnami(path: Path) -> str:
    """Returns a page without the steps that need a release of Bitnami's chart. test/migrate/test_bitnami.py follows those."""
    return path.read_text().replace(section(*BITNAMI_STEPS), "")


def commands() -> list[Command]:
    """Returns the helm and kubectl commands in document order. Skips mentions without an argument, such as `kubectl drain` or `helm install
    --wait`, in running text."""
    found = []
    for path in (p for p in DOCS if p.name not in ("bgp.md", "releasing.md")):
        heading = ""
        for part in MARKDOWN_PART.finditer(without_bitnami(path)):
            heading = part["heading"] or heading
            inline = " ".join((part["spoken"] or "").split())
            if part["kind"] == "console":
                found += [Command(path.name, heading, "console", *c.split("\n", 1)) for c in re.split(r"(?m)^\$ ", part["body"]) if c]
            elif part["kind"] in ("", "sh"):
                found += [Command(path.name, heading, "sh", line) for line in COMMAND_LINE.findall(unchained(part["body"]))]
            elif any(not arg.startswith("-") for arg in inline.split()[2:]):
                found.append(Command(path.name, heading, "", inline))
    return found


def run_doc_command(lab: Lab, command: str, directory: Path, timeout: float = 60, *, shell: str = "sh",
                    kubernetes: str = "") -> subprocess.CompletedProcess[str]:
    """Runs a command as a reader would type it, in a directory that holds the files it names. `kubernetes` chooses another kubectl than
    the lab's."""
    text = re.sub(r"\b[A-Z]+\b", lambda m: PLACEHOLDERS.get(m[0], m[0]), command)
    tools = tools_dir() / (kubernetes or lab.kubernetes)
    return lab.sandbox.run([shell, "-c", f"cd {directory} && {text}"], netns=lab.cp.name, check=False, timeout=timeout, env={
        "KUBECONFIG": str(lab.kubeconfig), "PATH": f"{lab.build}:{tools}:{tools_dir()}:{os.environ['PATH']}"})
