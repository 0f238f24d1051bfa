# SPDX-License-Identifier: Apache-2.0
"""Rules for C code that no compiler checks: banned functions, uninitialized errors, zero-delay timers, purity and function length."""

import re
import subprocess
from pathlib import Path

from test.lint.files import code_of, rel, sources

FUNCTION_LINES = 120
BANNED = re.compile(
    r"(?<![A-Za-z0-9_.>])(gets|strcpy|strcat|sprintf|vsprintf|strtok|strncpy|atoi|atol|atof|alloca|asprintf|vasprintf|"
    r"inet_ntoa|inet_addr|gethostbyname|localtime|gmtime|ctime|system|popen|rand|srand|mktemp|tmpnam)\s*\("
)
ALLOCATOR = re.compile(r"(?<![A-Za-z0-9_.>])(malloc|calloc|realloc|reallocarray|strdup|strndup)\s*\(")
ALLOC_FILE = "common/base/alloc.c"
IMPURE = re.compile(
    r'#include\s+(<uv\.h>|<curl/|<pcap|<sys/socket\.h>|<libwebsockets\.h>|<libmnl|'
    r'"common/runtime/log\.h"|"common/kube/kube\.h")'
    r"|(?<![A-Za-z0-9_])(getenv|time|clock_gettime|gettimeofday|random|getrandom|uv_now|uv_hrtime)\s*\("
)
ZERO_TIMER = re.compile(r"uv_timer_start\s*\([^;]*\b0,\s*0\s*\)")
FUNCTION_BODY = re.compile(r"^\{$.*?^\}$", re.M | re.S)
UNSET_ERROR = re.compile(r"\bstruct err \w+(\[\w*\])?[;,]")
PURE_MARK = re.compile(r"\bPure[.:]")
CALLS_WITH_EFFECT = re.compile(r"\bassert\s*\([^;]*(\+\+|--|[^=!<>]=[^=])")


def check_banned() -> list[str]:
    bad = []
    for p in sources(".c", ".h"):
        may_allocate = rel(p).startswith("test/") or rel(p) == ALLOC_FILE
        for n, line in enumerate(code_of(p.read_text()).split("\n"), 1):
            for m in BANNED.finditer(line):
                bad.append(f"{rel(p)}:{n}: banned function {m.group(1)}")
            if not may_allocate:
                bad += [f"{rel(p)}:{n}: only {ALLOC_FILE} may call {name}(); use x{name}()" for name in ALLOCATOR.findall(line)]
            if CALLS_WITH_EFFECT.search(line):
                bad.append(f"{rel(p)}:{n}: assert with a side effect")
    return bad


def check_errors() -> list[str]:
    """err_set() follows the pointer in a struct err, and no compiler warns if that is not initialized."""
    bad = []
    for p in sources(".c", ".h"):
        code = code_of(p.read_text())
        for body in FUNCTION_BODY.finditer(code):
            for m in UNSET_ERROR.finditer(code, body.start(), body.end()):
                n = code.count("\n", 0, m.start()) + 1
                bad.append(f"{rel(p)}:{n}: a struct err is not initialized; add = {{}}")
    return bad


def check_timers() -> list[str]:
    """A timer must let the loop poll its sockets between two runs; see common/runtime/timer.h.

    The Kubernetes client is exempt, because a request must start at once.
    """
    bad = []
    for p in sources(".c"):
        if rel(p).startswith("test/") or rel(p) == "common/kube/client.c":
            continue
        code = code_of(p.read_text())
        for m in ZERO_TIMER.finditer(code):
            n = code.count("\n", 0, m.start()) + 1
            bad.append(f"{rel(p)}:{n}: a 0 ms timer can starve the loop; use timer_soon() or timer_at()")
    return bad


def is_pure(p: Path) -> bool:
    """A file is pure if its top comment, or that of its header, contains "Pure." or "Pure:"."""
    header = p.with_suffix(".h")
    texts = [p.read_text()] + ([header.read_text()] if header.is_file() else [])
    return any(PURE_MARK.search(t[: t.find("*/", 60) + 2]) for t in texts)


def check_pure() -> list[str]:
    bad = []
    for p in sources(".c", ".h"):
        if rel(p).startswith("test/") or not is_pure(p):
            continue
        text = p.read_text()
        for n, (line, code) in enumerate(zip(text.split("\n"), code_of(text).split("\n")), 1):
            m = IMPURE.search(line if line.startswith("#include") else code)
            if m:
                bad.append(f"{rel(p)}:{n}: a pure file does I/O or reads a clock: {m.group(0)}")
    return bad


def check_function_length() -> list[str]:
    bad = []
    files = list(map(str, sources(".c")))
    r = subprocess.run(
        ["ctags", "-f", "-", "--languages=C", "--kinds-C=f", "--fields=ne", "--sort=no", *files],
        capture_output=True, text=True,
    )
    if r.returncode != 0:
        return [f"ctags: {r.stderr.strip()[:200]}"]
    for line in r.stdout.split("\n"):
        m = re.search(r"^(\S+)\t(\S+)\t.*\tline:(\d+)\tend:(\d+)", line)
        if m and int(m.group(4)) - int(m.group(3)) + 1 > FUNCTION_LINES:
            n = int(m.group(4)) - int(m.group(3)) + 1
            bad.append(f"{rel(Path(m.group(2)))}:{m.group(3)}: {m.group(1)} has {n} lines, at most {FUNCTION_LINES}")
    return bad
