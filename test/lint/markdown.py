# SPDX-License-Identifier: Apache-2.0
"""Wraps the prose of Markdown files at one width. `make format` applies it, and `make lint` checks it."""

import re
from pathlib import Path

from test.lint.files import ROOT, rel

WIDTH = 140  # as in .editorconfig
GENERATED = (ROOT / "docs/flags.md", ROOT / "charts/metallb/README.md")
LIST_MARKER = r"(?:[-*+]|\d+\.) "
OTHER_BLOCK = r"[|>]|#+ |<!--|```"
BLOCK = re.compile(rf"^ *```(?s:.*?)^ *```$"
                   rf"|^(?P<prefix> *(?:{LIST_MARKER})?)(?!{OTHER_BLOCK})(?P<prose>\S.*(?:\n *(?!{LIST_MARKER}|{OTHER_BLOCK})\S.*)*)", re.M)
# A line never breaks inside a code span or a link, so that a search finds them, nor before a word that would start a new block.
WORD = re.compile(rf"(?:\[[^\]]*\]\([^)]*\)|`[^`]*`|\S| (?={LIST_MARKER}|{OTHER_BLOCK}))+")


def pages() -> list[Path]:
    return sorted(p for pattern in ("*.md", "docs/**/*.md") for p in ROOT.glob(pattern) if p not in GENERATED)


def wrap_block(block: re.Match[str]) -> str:
    if not block["prose"]:
        return block[0]
    first, *words = WORD.findall(re.sub(r" *\n *", " ", block["prose"]))
    lines = [block["prefix"] + first]
    for word in words:
        if len(lines[-1]) + 1 + len(word) <= WIDTH:
            lines[-1] += " " + word
        else:
            lines.append(" " * len(block["prefix"]) + word)
    return "\n".join(lines)


def wrap(text: str) -> str:
    return BLOCK.sub(wrap_block, text)


def rewrap(paths: list[Path]) -> None:
    for path in paths:
        path.write_text(wrap(path.read_text()))


def long_lines(text: str) -> list[str]:
    """Returns the lines that are too long and that wrap() would break."""
    wrapped = set(wrap(text).splitlines())
    return [line for line in text.splitlines() if len(line) > WIDTH and line not in wrapped]


def check_wrapping() -> list[str]:
    return [f"{rel(p)}: prose is wider than {WIDTH} columns; run make format" for p in pages() if long_lines(p.read_text())]
