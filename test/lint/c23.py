# SPDX-License-Identifier: Apache-2.0
"""Holds the rules of ARCHITECTURE.md, "C23", as far as the text of a file shows them."""

import re
from collections.abc import Iterator

from test.lint.files import code_of, rel, sources

RULES = {
    r"\bNULL\b": "write nullptr",
    r"(?<!\[\] = )(?<!\[\]\))\{ (0|nullptr|false) \}|= \{ \.\w+ = (0|nullptr|false) \};": "clear an object with {}",
    r"__attribute__\(\(unused\)\)": "leave the parameter unnamed, or write [[maybe_unused]]",
    r"\b__builtin_\w+_overflow\b|\bSIZE_MAX / \w+\)(?=\n +alloc_failed)": "check for an overflow with <stdckdint.h>",
    r"\b(auto|__auto_type)\b": "write the type",
    r"\b(__builtin_)?unreachable\(": "use assert(), which is defined if it is reached after all",
}
NUMERIC_MACRO = re.compile(r"^#define (\w+) +\(*(?:\(\w+\)|U?INT\d+_C\()?-?\d", re.M)
PREPROCESSOR_NEEDS = re.compile(r"PCRE2_CODE_UNIT_WIDTH|TCP_RTO_MAX_MS|SERVICE_\w+_MAX")  # for a library, an #ifndef or a text
FUNCTION = re.compile(r"^(?P<head>\w[^;{}]*\))\n\{$(?P<body>.*?)^\}$", re.M | re.S)
CAST_TO_VOID = re.compile(r"\(void\)(\w+)[;,]")
ENUM_IN_A_BYTE = re.compile(r"^ *uint8_t \w+; /\* (An )?enum \w+\.? \*/", re.M)
COMPLETE_LINE = re.compile(r"^\s*(#.*)?$|([;{}):\\]|\belse|\bdo)\s*$")


def line_at(text: str, offset: int) -> int:
    return text.count("\n", 0, offset) + 1


def unused_parameters(code: str) -> Iterator[int]:
    for function in FUNCTION.finditer(code):
        names = set(re.findall(r"(\w+)[,)\[]", function["head"]))
        yield from (line_at(code, m.start()) for m in CAST_TO_VOID.finditer(code, *function.span("body")) if m[1] in names)


def comments_after_several_lines(text: str, code: str) -> Iterator[int]:
    """The formatter splits a declaration at any point to make room for a trailing comment."""
    lines, codes = text.split("\n"), [line.rstrip() for line in code.split("\n")]
    for n in range(1, len(lines)):
        has_comment = codes[n].endswith(";") and lines[n][len(codes[n]):].startswith(" /*")
        is_continued = not COMPLETE_LINE.search(codes[n - 1]) and codes[n].strip() != "};"
        if has_comment and is_continued:
            yield n + 1


def findings(text: str) -> Iterator[tuple[int, str]]:
    code = code_of(text)
    for pattern, advice in RULES.items():
        yield from ((line_at(code, m.start()), advice) for m in re.finditer(pattern, code))
    for m in NUMERIC_MACRO.finditer(code):
        if not PREPROCESSOR_NEEDS.fullmatch(m[1]):
            yield line_at(code, m.start()), "make the constant constexpr"
    yield from ((line_at(text, m.start()), "declare the enum with : uint8_t, and use its type") for m in ENUM_IN_A_BYTE.finditer(text))
    yield from ((n, "leave the parameter unnamed") for n in unused_parameters(code))
    yield from ((n, "put the comment above") for n in comments_after_several_lines(text, code))


def check_c23() -> list[str]:
    return [f"{rel(p)}:{n}: {advice}" for p in sources(".c", ".h") for n, advice in sorted(findings(p.read_text()))]
