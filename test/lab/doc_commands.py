# SPDX-License-Identifier: Apache-2.0
"""Extracts the helm and kubectl commands from the docs, and runs them in a shell.

Every command is assigned to a test automatically. test/chart/test_install.py and test/cluster/test_install.py run the install commands,
test/e2e/docs/test_docs_live.py runs the quick start and the queries that need only the API server, and
test/cluster/test_docs.py runs the rest. The exceptions are TASKS, the commands of docs/development/releasing.md, which test/release runs,
and those of docs/bgp.md, which test/e2e/bgp runs.

test/release/test_guides.py runs the helm and make commands again, in the state that the quick start leaves.
test/e2e/docs/test_docs_failures.py pastes whole blocks, and lets their commands fail."""

import os
import re
import subprocess
from pathlib import Path
from typing import NamedTuple

from test.lab.lab import Lab, tools_dir
from test.lab.process import NotYet
from test.lab.sandbox import ROOT

DOCS = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
MARKDOWN_PART = re.compile(r"^#+ (?P<heading>[^\n]*)$|^```(?P<kind>\w*)\n(?P<body>.*?)^```$|`(?P<spoken>(?:kubectl|helm) [^`]+)`",
                           re.M | re.S)
# A command continues on the next line in a here-document, and within single quotes.
COMMAND_LINE = re.compile(r"^(?:\w+=\$\()?(?:kubectl|helm) (?:[^\n]*<<EOF\n.*?^EOF|[^\n']*'[^'\n]*\n[^']*'[^\n]*|[^\n]*)$", re.M | re.S)
BITNAMI_STEPS = ("migrate.md", "From Bitnami's chart")
QUERY = re.compile(r"kubectl (get|describe|explain|label node|metallb)\b")
PLACEHOLDERS = {"SERVICE": "web", "NODE": "node1", "REVISION": "1", "NAMESPACE": "metallb-system"}  # values that a reader would substitute
VARIABLE_PARTS = ((r"node\d+", "NODE"), (r"\b\d+[smh](\d+s)?\b", "AGE"), (r"(?<![\d.])\d+\.\d+\.\d+(?![\d.])", "VERSION"),
                  (r"(?<=LoadBalancer ) *[\d.]+", "CLUSTER-IP"), (r":3\d{4}/", ":NODEPORT/"),
                  (r"\bl2-\w{5}\b", "L2"), (r"speaker-x\d+", "POD"), (r"([0-9a-f]{2}:){5}[0-9a-f]{2}", "MAC"),
                  (r"\d{4}-\d\d-\d\dT[\d:]{8}Z", "TIME"), (r"[ \t]+", " "))
# The sections that a test of test/cluster follows from top to bottom, with reader.py. No other test types their blocks.
TASKS = {("addresses.md", "Give each team its pool"), ("addresses.md", "Renumber a pool"), ("addresses.md", "Undo a wrong change"),
         ("addresses.md", "Find who had an IP"), ("operate.md", "Replace a node"), ("operate.md", "Choose when a new node takes its IPs"),
         ("operate.md", "Rotate the memberlist key"), ("install.md", "Reinstall"),
         ("addresses.md", "Renumber a dual-stack Service"), ("addresses.md", "Renumber a shared IP"),
         ("addresses.md", "Renumber a team's pool")}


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


def text_to_follow(path: Path) -> str:
    """Returns a page without the tasks, and without the steps that need a release of Bitnami's chart. test/migrate/test_bitnami.py follows
    those."""
    text = path.read_text()
    for steps in (BITNAMI_STEPS, *TASKS):
        text = text.replace(section(*steps), "")
    return text


def console_commands(block: str) -> list[tuple[str, str]]:
    """Returns each command of a console block, with the lines below it."""
    return [(command, output) for command, _, output in (c.partition("\n") for c in re.split(r"(?m)^\$ ", block) if c)]


def commands() -> list[Command]:
    """Returns the helm and kubectl commands in document order. Skips mentions without an argument, such as `kubectl drain` or `helm install
    --wait`, in running text."""
    found = []
    for path in (p for p in DOCS if p.name not in ("bgp.md", "releasing.md")):
        heading = ""
        for part in MARKDOWN_PART.finditer(text_to_follow(path)):
            heading = part["heading"] or heading
            inline = " ".join((part["spoken"] or "").split())
            if part["kind"] == "console":
                found += [Command(path.name, heading, "console", *c) for c in console_commands(part["body"])]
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


def normalize(text: str) -> str:
    for pattern, placeholder in VARIABLE_PARTS:
        text = re.sub(pattern, placeholder, text)
    return re.sub(r" *\n *", "\n", text.strip() + "\n")


def output_matches(lab: Lab, command: str, output: str, directory: Path | None = None) -> bool | NotYet:
    """Runs the command and returns whether it prints the documented output."""
    r = run_doc_command(lab, command, directory or lab.dir)
    want = "".join(r"(?:.*\n)*?" if line == "..." else re.escape(line) + r"\n" for line in normalize(output).splitlines())
    got = normalize(r.stdout + r.stderr)
    return bool(re.fullmatch(want, got)) or NotYet(f"{command}\n{got}\nwant\n{normalize(output)}")
