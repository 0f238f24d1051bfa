# SPDX-License-Identifier: Apache-2.0
"""Tests the lint of the rules for C23. Each rule has code that breaks it, and similar code that does not."""

import pytest

from test.lint import c23


@pytest.mark.parametrize("advice,bad,good", [
    ("nullptr", "p = NULL;", 'p = nullptr; /* NULL */ t = "NULL";'),
    ("{}", "struct a x = { 0 };", "struct a x = {}, y = { 0, 1 };"),
    ("{}", "struct a x = { .n = 0 };", 'struct a x = { .text = "" };'),
    ("{}", "char *v[2] = { nullptr };", "char *v[] = { nullptr };"),
    ("maybe_unused", "int f(int a __attribute__((unused)));", "int f([[maybe_unused]] int a);"),
    ("unnamed", "int f(int a)\n{\n        (void)a;\n}\n", "int f(int)\n{\n        int a = g();\n\n        (void)a;\n}\n"),
    ("stdckdint", "if (n > SIZE_MAX / size)\n        alloc_failed();", "if (ckd_mul(&bytes, n, size))\n        alloc_failed();"),
    ("stdckdint", "__builtin_add_overflow(a, b, &c);", "ckd_add(&c, a, b);"),
    ("type", "auto x = f();", "bool auto_assign;"),
    ("assert", "unreachable();", "is_unreachable();"),
    ("constexpr", "#define N 4", "#define PCRE2_CODE_UNIT_WIDTH 8"),
    ("constexpr", "#define N ((size_t)4 << 20)", '#define N "4"'),
    ("constexpr", "#define N (UINT64_C(4) * 2)", "#define N(x) (4 * (x))"),
    ("enum", "        uint8_t state; /* An enum a. */", "        uint8_t users; /* A set of enum a. */"),
    ("above", "uint64_t\n        due_ms; /* When. */", "/* When. */\nuint64_t due_ms;\nint n; /* How many. */"),
    ("above", "int f(\n        int a); /* Why. */", "if (a)\n        return; /* Why. */"),
])
def test_rule(advice: str, bad: str, good: str) -> None:
    ((_, found),) = c23.findings(bad)
    assert advice in found
    assert not list(c23.findings(good))
