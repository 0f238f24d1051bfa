# SPDX-License-Identifier: Apache-2.0
"""Finds the conditions in C source, and wraps each in a call that can force its value at run time (mutant.h).

A condition is each operand of && and ||, each other condition of an `if` or `?:`, and each comparison that initializes a named bool.
Assertions, loop bounds and the arguments of MIN and MAX are left out. A forced condition is still evaluated, so its side effects stay."""

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass

import tree_sitter_c
from tree_sitter import Language, Node, Parser

LOGICAL = ("&&", "||")
BOUNDS = ("<", "<=", ">", ">=")
COMPARISONS = ("==", "!=", *BOUNDS)
LOOPS = ("for_statement", "while_statement", "do_statement")
IGNORED_CALLS = (b"assert", b"static_assert", b"_Static_assert", b"MIN", b"MAX")
# The parser does not expand macros, so those that are neither a call nor a name are blanked out, as is `struct` in container_of().
MACROS = re.compile(rb"\b(CLEANUP|DEFINE_CLEANUP|HASH_ITER|TREE_FOREACH|PRINTF_LIKE) ?\([^()]*\)|\bMUST_CHECK\b"
                    rb"|(?<=, )struct(?= \w+, \w+\))")


@dataclass(frozen=True)
class Condition:
    function: str
    text: str  # ends with " #2" for the second condition with this text in the function, and so on
    line: int
    start: int
    end: int


def operator(node: Node) -> str:
    found = node.child_by_field_name("operator")
    return found.type if found else ""


def core(node: Node) -> Node:
    """Returns the expression inside any parentheses and negations."""
    while node.type == "parenthesized_expression" or operator(node) == "!":
        node = next(child for child in node.named_children if child.type != "comment")
    return node


def tested_by(node: Node) -> list[Node]:
    """Returns the children of the node that are used as a truth value."""
    field = node.child_by_field_name
    if operator(node) in LOGICAL:
        return [field("left"), field("right")]
    if node.type == "if_statement":
        return [next(child for child in field("condition").named_children if child.type != "comment")]
    if node.type == "conditional_expression":
        return [field("condition")]
    if node.type == "init_declarator" and node.parent.child_by_field_name("type").text == b"bool":
        return [field("value")] if operator(core(field("value"))) in COMPARISONS else []
    return []


def find_in(node: Node, in_loop_condition: bool = False) -> Iterator[Node]:
    if node.type == "call_expression" and node.child_by_field_name("function").text in IGNORED_CALLS:
        return
    for tested in tested_by(node):
        if operator(core(tested)) not in (*LOGICAL, *(BOUNDS if in_loop_condition else ())):
            yield tested
    loop_condition = node.child_by_field_name("condition") if node.type in LOOPS else None
    for child in node.named_children:
        yield from find_in(child, in_loop_condition or child == loop_condition)


def name_of(function: Node) -> str:
    while function.type != "identifier":
        function = function.child_by_field_name("declarator")
    return function.text.decode()


def descendants(node: Node) -> Iterator[Node]:
    yield node
    for child in node.children:
        yield from descendants(child)


def find(source: bytes) -> list[Condition]:
    """Raises SyntaxError if the parser does not understand the source, because it might then miss a condition."""
    root = Parser(Language(tree_sitter_c.language())).parse(MACROS.sub(lambda m: b" " * len(m[0]), source)).root_node
    if root.has_error:
        bad = next((n for n in descendants(root) if n.is_error or n.is_missing), root)
        raise SyntaxError(f"cannot parse line {bad.start_point.row + 1}. If a macro is the cause, add it to MACROS in {__name__}.")
    found = []
    for function in (n for n in descendants(root) if n.type == "function_definition"):
        seen: Counter[str] = Counter()
        for node in sorted(find_in(function), key=lambda n: (n.start_byte, -n.end_byte)):
            text = " ".join(node.text.decode().split()).replace("( ", "(")
            seen[text] += 1
            suffix = f" #{seen[text]}" if seen[text] > 1 else ""
            found.append(Condition(name_of(function), text + suffix, node.start_point.row + 1, node.start_byte, node.end_byte))
    return found


def instrument(source: bytes, conditions: list[Condition], first_number: int) -> bytes:
    insertions = [(c.start, f"mutant_filter({number}, (".encode()) for number, c in enumerate(conditions, first_number)]
    insertions += [(c.end, b"))") for c in conditions]
    for at, text in reversed(sorted(insertions, key=lambda insertion: insertion[0])):
        source = source[:at] + text + source[at:]
    return source
