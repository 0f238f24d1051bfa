# SPDX-License-Identifier: Apache-2.0
"""Finds files that call each other in a circle, from the symbols of the objects that check_gcc() has built."""

import subprocess
from collections import defaultdict

from test.lint.files import ROOT, rel
from test.lint.structure import product_sources

CIRCLE_FILES = 4
OBJECTS = ROOT / "build/obj/release"


def callees() -> dict[str, set[str]]:
    """For each source file, the files whose symbols it uses."""
    source_of = {rel(p.with_suffix(".o")): rel(p) for p in product_sources() if p.suffix == ".c"}
    listing = subprocess.run(["nm", "--extern-only", "--portability", "--print-file-name", *source_of], capture_output=True, text=True,
                             cwd=OBJECTS, check=True).stdout
    defined, used = {}, defaultdict(set)
    for path, symbol, kind, *_ in (line.split() for line in listing.splitlines()):
        source = source_of[path.removesuffix(":")]
        if kind == "U":
            used[source].add(symbol)
        else:
            defined[symbol] = source
    return {source: {defined[s] for s in used[source] if s in defined} for source in source_of.values()}


def reachable(graph: dict[str, set[str]], start: str) -> set[str]:
    seen, pending = set(), [start]
    while pending:
        new = graph[pending.pop()] - seen
        seen |= new
        pending += new
    return seen


def check_call_circles() -> list[str]:
    try:
        graph = callees()
    except subprocess.CalledProcessError:
        return ["the objects are missing or incomplete; run make first"]
    reach = {source: reachable(graph, source) for source in graph}
    circles = {tuple(sorted(other for other in reach[source] if source in reach[other])) for source in graph}
    return [f"{len(files)} files call each other in a circle, at most {CIRCLE_FILES}; make the calls go one way: {' '.join(files)}"
            for files in sorted(circles) if len(files) > CIRCLE_FILES]
