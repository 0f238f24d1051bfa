# SPDX-License-Identifier: Apache-2.0
"""Rules that keep the product's decisions readable: cyclomatic complexity, and no conditional operator inside another.

The parsers are imported where they are used, because `make list-parts` loads this module without the tests' Python packages."""

from collections.abc import Iterator
from typing import Any

from test.lint.files import rel
from test.lint.structure import product_sources

COMPLEXITY = 15
# Functions that would be harder to read if they were split, with their complexity. This list can only shrink.
COMPLEX_FUNCTIONS: dict[str, int] = {}


def complexities() -> dict[str, tuple[str, int]]:
    """The place and the complexity of each function, by "file:function". A switch counts once, whatever its number of cases."""
    import lizard

    analyze = lizard.FileAnalyzer(lizard.get_extensions(["modified"]))
    return {f"{rel(p)}:{f.name}": (f"{rel(p)}:{f.start_line}: {f.name}", f.cyclomatic_complexity)
            for p in product_sources() for f in analyze(str(p)).function_list}


def check_complexity() -> list[str]:
    found = complexities()
    too_complex = [f"{place} has a cyclomatic complexity of {n}, at most {COMPLEX_FUNCTIONS.get(name, COMPLEXITY)}; split it"
                   for name, (place, n) in found.items() if n > COMPLEX_FUNCTIONS.get(name, COMPLEXITY)]
    return too_complex + [f"{name} is simpler now; lower or remove its entry in test/lint/decisions.py"
                          for name, allowed in COMPLEX_FUNCTIONS.items() if found.get(name, ("", 0))[1] < allowed]


def conditionals(node: Any) -> Iterator[Any]:
    """The outermost conditional expressions below a tree-sitter node."""
    for child in node.named_children:
        if child.type == "conditional_expression":
            yield child
        else:
            yield from conditionals(child)


def check_nested_conditionals() -> list[str]:
    import tree_sitter
    import tree_sitter_c

    parser = tree_sitter.Parser(tree_sitter.Language(tree_sitter_c.language()))
    return [f"{rel(p)}:{outer.start_point.row + 1}: nested ?:; use if statements, a switch or a table"
            for p in product_sources() for outer in conditionals(parser.parse(p.read_bytes()).root_node) if any(conditionals(outer))]
