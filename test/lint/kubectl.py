# SPDX-License-Identifier: Apache-2.0
"""Checks that the kubectl commands of the manual, the messages, the chart and the scripts name the API group of our resources.

kubectl silently takes a name without a group for the first CRD that has it. Only a command that displays objects may omit the group, and
never that of `bgppeers`, because Calico has a CRD of that name. Resources that a variable holds are not checked."""

import re
from collections.abc import Iterator

from test.lint.files import ROOT, rel, scripts, sources

NAMES = set(re.findall(r"^    (?:plural|singular): (\w+)$", (ROOT / "manifests/metallb.yaml").read_text(), re.M))
CONTESTED = {"bgppeer", "bgppeers"}
# A command continues on the next line after a backslash, and in C from one string literal to the next.
CONTINUATION = r'"[ \t]*\\?\n\s*"|\\\n'
TEMPLATE_ACTION = r"\{\{.*?\}\}"
COMMAND = re.compile(rf"(?<![\w/-])(?P<tool>kubectl|kube) (?!metallb )(?P<arguments>(?:{CONTINUATION}|{TEMPLATE_ACTION}|[^\n`|;&])*)")
CHANGES = re.compile(r"(?<!\S)(annotate|apply|delete|edit|label|patch|replace)\s")
SAVES = re.compile(r"(?<!\S)(-o|--output)(?![ =]?wide)|\s>")
RESOURCE = re.compile(r"""(?<![^\s,"'])(?P<name>\w+)(?P<suffix>(?:\.\w+)*)(?![\w=-]|":)""")


def findings(text: str) -> Iterator[tuple[int, str]]:
    """Yields the line number and the name of each resource that lacks its group. `kube` is the scripts' wrapper of kubectl."""
    for command in COMMAND.finditer(text):
        arguments = re.sub(f"{CONTINUATION}|{TEMPLATE_ACTION}", "", command["arguments"])
        needs_group = command["tool"] == "kube" or CHANGES.search(arguments) or SAVES.search(arguments)
        for resource in RESOURCE.finditer(arguments):
            is_checked = resource["name"].lower() in (NAMES if needs_group else CONTESTED)
            has_group = resource["suffix"].endswith((".metallb.io", ".yaml"))  # the second is a file
            if is_checked and not has_group:
                yield text.count("\n", 0, command.start()) + 1, resource["name"]


def check_resource_groups() -> list[str]:
    paths = sources(".md", ".c", ".h", ".sh", ".txt", ".tpl", ".yaml", ".yml", "Makefile") + [ROOT / name for name in scripts("")]
    return [f"{rel(p)}:{line}: kubectl may take {name} for another project's resource; write {name}.metallb.io"
            for p in paths if not rel(p).startswith("test/") for line, name in findings(p.read_text())]
