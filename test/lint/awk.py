# SPDX-License-Identifier: Apache-2.0
"""Runs every awk command of the scripts, the Makefile and the Dockerfiles with each awk that users have."""

import re
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from test.lab.lab import tool
from test.lint.files import ROOT, rel, scripts, sources

AWKS = ("mawk", "gawk", "original-awk")  # of Debian, of most other distributions, and of macOS
# The commands that run awk, and the arguments that they give it.
CALLERS: dict[str, Callable[[list[str]], list[str]]] = {
    "awk": lambda args: args,
    "peers_where": lambda args: args,
    "filter_objects": lambda args: ["-f", "packaging/migration/objects.awk", *args],
}
EXPANSIONS = ("simple_expansion", "expansion", "command_substitution", "process_substitution")
MENTION = re.compile(r"^[^#\n]*?(?<![\w./-])awk +[-'\"]", re.M)
ASSIGNMENT = re.compile(r"\w+=")


def shell_code(path: Path) -> str:
    """Of a Makefile or Dockerfile, only the lines with awk remain."""
    text = path.read_text()
    if path.name == "Makefile":
        text = text.replace("$(Q)", "").replace("\t@", "\t").replace("$$", "$")
    elif not path.name.startswith("Dockerfile"):
        return text
    return "\n".join(line if MENTION.match(line) else "" for line in text.split("\n"))


def find(node: Any, types: tuple[str, ...]) -> Iterator[Any]:
    if node.type in types:
        yield node
    for child in node.children:
        yield from find(child, types)


def value_of(word: Any) -> str:
    """Removes the quotes. Each expansion becomes 1, which is valid as a number, a regular expression and a condition."""
    text = word.text
    for expansion in find(word, EXPANSIONS):
        text = text.replace(expansion.text, b"1", 1)
    return subprocess.run(["bash", "-fc", b"printf %s " + text], capture_output=True, text=True, check=True).stdout


def without_files(args: list[str]) -> list[str]:
    """Keeps the options, the program and the assignments."""
    n = 0
    while n < len(args) and re.match("-.", args[n]):
        n += 2 if args[n] in ("-f", "-v", "-F") else 1
    if "-f" not in args[:n]:
        n += 1
    return args[:n] + [arg for arg in args[n:] if ASSIGNMENT.match(arg)]


def commands(code: str) -> Iterator[tuple[int, list[str]]]:
    """Yields the line number and the arguments of each awk command."""
    import tree_sitter  # not at the top, because `make list-parts` runs without these packages
    import tree_sitter_bash

    tree = tree_sitter.Parser(tree_sitter.Language(tree_sitter_bash.language())).parse(code.encode())
    for command in find(tree.root_node, ("command",)):
        name = command.child_by_field_name("name")
        if caller := CALLERS.get(name.text.decode()):
            args = [value_of(word) for word in command.children_by_field_name("argument")]
            yield name.start_point[0] + 1, without_files(caller(args))


def findings(code: str) -> Iterator[tuple[int, str]]:
    found = list(commands(code))
    mentioned = {code.count("\n", 0, m.end()) + 1 for m in MENTION.finditer(code)}
    for line in mentioned - {line for line, _ in found}:
        yield line, "this awk command cannot be checked; make it a simple command outside of quotes"
    for line, args in found:
        for awk in AWKS:
            r = subprocess.run([tool(awk), *args], cwd=ROOT, input="a b c\n", capture_output=True, text=True)
            if r.stderr:
                yield line, f"{awk} does not accept this: {' '.join(r.stderr.split())}"


def check_awk() -> list[str]:
    paths = [ROOT / name for name in ("Makefile", *scripts("(ba)?sh"))] + sources(".sh")
    paths += [p for p in sources("") if p.name.startswith("Dockerfile")]
    return [f"{rel(p)}:{line}: {text}" for p in paths for line, text in findings(shell_code(p))]
