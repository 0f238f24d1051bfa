# SPDX-License-Identifier: Apache-2.0
"""What a reviewer should not have to say: format, banned functions, rooms, purity, size budgets, warnings.

`python3 -m test.lint` prints every breach and exits 1 if there is one. test.run calls checks() and counts each.
"""

import contextlib
import hashlib
import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
FILE_LINES, FUNCTION_LINES = 900, 120

BANNED = re.compile(
    r"(?<![A-Za-z0-9_.>])(gets|strcpy|strcat|sprintf|vsprintf|strtok|strncpy|atoi|atol|atof|alloca|asprintf|vasprintf|"
    r"inet_ntoa|inet_addr|gethostbyname|localtime|gmtime|ctime|system|popen|rand|srand|mktemp|tmpnam)\s*\("
)
IMPURE = re.compile(
    r'#include\s+(<uv\.h>|<curl/|<pcap|<sys/socket\.h>|<libwebsockets\.h>|<libmnl|"common/log\.h"|"common/kube/kube\.h")'
    r"|(?<![A-Za-z0-9_])(getenv|time|clock_gettime|gettimeofday|random|getrandom|uv_now|uv_hrtime)\s*\("
)
EXPLAINS = ("common/explain/", "common/diagnose/condition.c", "cli/", "controller/main.c", "test/")  # who may include common/explain/
ZERO_TIMER = re.compile(r"uv_timer_start\s*\([^;]*\b0,\s*0\s*\)")
PURE_MARK = re.compile(r"\bPure[.:]")
CALLS_WITH_EFFECT = re.compile(r"\bassert\s*\([^;]*(\+\+|--|[^=!<>]=[^=])")


def sources(*suffixes: str) -> list[Path]:
    """Files that git tracks or would track."""
    out = subprocess.run(
        ["git", "ls-files", "-co", "--exclude-standard"], cwd=ROOT, check=True, capture_output=True, text=True
    ).stdout.split("\n")
    return [ROOT / f for f in out if f.endswith(suffixes) and (ROOT / f).is_file()]


def code_of(text: str) -> str:
    """The text with comments and string contents blanked, line numbers kept."""

    def blank(m: re.Match) -> str:
        s = m.group(0)
        return re.sub(r"[^\n]", " ", s) if s.startswith("/") else '"' + " " * (len(s) - 2) + '"'

    return re.sub(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"', blank, text, flags=re.S)


def rel(p: Path) -> str:
    return str(p.relative_to(ROOT))


def tool(*names: str) -> str | None:
    return next((n for n in names if shutil.which(n)), None)


def check_format() -> list[str]:
    fmt = tool("clang-format-14", "clang-format")
    if not fmt:
        return ["clang-format is missing"]
    r = subprocess.run(
        [fmt, "--dry-run", "-Werror", *map(str, sources(".c", ".h"))], capture_output=True, text=True
    )
    return sorted({ln.split(": error")[0] for ln in r.stderr.split("\n") if ": error" in ln})


def check_banned() -> list[str]:
    bad = []
    for p in sources(".c", ".h"):
        for n, line in enumerate(code_of(p.read_text()).split("\n"), 1):
            for m in BANNED.finditer(line):
                bad.append(f"{rel(p)}:{n}: banned function {m.group(1)}")
            if CALLS_WITH_EFFECT.search(line):
                bad.append(f"{rel(p)}:{n}: assert with a side effect")
    return bad


def check_timers() -> list[str]:
    """Our loops look at their sockets between two runs of a timer; see common/runtime/timer.h. Requests to the API begin at once."""
    bad = []
    for p in sources(".c"):
        if rel(p).startswith("test/") or rel(p) == "common/kube/client.c":
            continue
        code = code_of(p.read_text())
        for m in ZERO_TIMER.finditer(code):
            n = code.count("\n", 0, m.start()) + 1
            bad.append(f"{rel(p)}:{n}: a timer of 0 ms, where timer_soon() or timer_at() belongs")
    return bad


def is_pure(p: Path) -> bool:
    """A file is pure when its own top comment, or that of its header, says so."""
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


def check_rooms() -> list[str]:
    may = {"common": ("common",), "controller": ("common", "controller"), "speaker": ("common", "speaker"),
           "cli": ("common", "cli")}
    bad = []
    for p in sources(".c", ".h"):
        room = rel(p).split("/")[0]
        for n, line in enumerate(p.read_text().split("\n"), 1):
            m = re.match(r'#include "([^"]+)"', line)
            if not m:
                continue
            if not (ROOT / m.group(1)).is_file():
                bad.append(f"{rel(p)}:{n}: includes are named from the root: {m.group(1)}")
            elif room in may and m.group(1).split("/")[0] not in may[room]:
                bad.append(f"{rel(p)}:{n}: {room} must not include {m.group(1)}")
            elif m.group(1).startswith("common/explain/") and not rel(p).startswith(EXPLAINS):
                bad.append(f"{rel(p)}:{n}: the command is entered by programs' main alone: {m.group(1)}")
    return bad


def check_sizes() -> list[str]:
    bad = []
    for p in sources(".c", ".h", ".py"):
        lines = p.read_text().count("\n")
        if lines > FILE_LINES:
            bad.append(f"{rel(p)}: {lines} lines, at most {FILE_LINES}")
    files = list(map(str, sources(".c")))
    r = subprocess.run(
        ["ctags", "-f", "-", "--languages=C", "--kinds-C=f", "--fields=ne", "--sort=no", *files],
        capture_output=True, text=True,
    )
    if r.returncode != 0:
        return bad + [f"ctags: {r.stderr.strip()[:200]}"]
    for line in r.stdout.split("\n"):
        m = re.search(r"^(\S+)\t(\S+)\t.*\tline:(\d+)\tend:(\d+)", line)
        if m and int(m.group(4)) - int(m.group(3)) + 1 > FUNCTION_LINES:
            n = int(m.group(4)) - int(m.group(3)) + 1
            bad.append(f"{rel(Path(m.group(2)))}:{m.group(3)}: {m.group(1)} has {n} lines, at most {FUNCTION_LINES}")
    return bad


def check_licence() -> list[str]:
    return [f"{rel(p)}: no SPDX line" for p in sources(".c", ".h", ".py", ".sh")
            if "SPDX-License-Identifier" not in p.read_text()[:200] and p.stat().st_size > 0]


def scripts(interpreter: str) -> list[str]:
    """Files without a suffix whose first line names it."""
    return [rel(p) for p in sources("") if not p.suffix and re.match(rf"#!.*\b{interpreter}", p.read_bytes()[:40].decode("latin-1"))]


def check_shell() -> list[str]:
    r = subprocess.run(["shellcheck", "--severity=warning", "--format=gcc", *scripts("(ba)?sh")], cwd=ROOT, capture_output=True, text=True)
    return (r.stdout + r.stderr).split("\n")[:-1]


def check_python() -> list[str]:
    r = subprocess.run([sys.executable, "-m", "ruff", "check", "--quiet", "--output-format=concise", "--config=test/ruff.toml", "test",
                        *scripts("python3")], cwd=ROOT, capture_output=True, text=True)
    return (r.stdout + r.stderr).split("\n")[:-1]


def check_parts() -> list[str]:
    """Each file of tests runs in a part of `make test-all`."""
    listed = (ROOT / "test/run.py").read_text()
    return [f"{rel(p)}: no part of test/run.py names it" for p in sources(".py") if p.name.startswith("test_")
            and p.parent.name not in ("cluster", "boards") and f'"{p.stem.removeprefix("test_")}"' not in listed
            and rel(p) not in listed]


def build(cc: str) -> list[str]:
    r = subprocess.run(["make", "-s", "-k", "-j2", f"CC={cc}", "all"], cwd=ROOT, capture_output=True, text=True)
    return [] if r.returncode == 0 else [ln for ln in r.stderr.split("\n") if "error" in ln][:20] or [r.stderr[-500:]]


def check_gcc() -> list[str]:
    return build("gcc")


def check_clang() -> list[str]:
    cc = tool("clang-14", "clang")
    return build(cc) if cc else ["clang is missing"]


INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)
CLEAN = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "metallb-c-lab/tidy"  # an empty file for each clean text
CLEAN_DAYS = 30
FINDING = re.compile(r": (warning|error): ")


def with_headers(name: str, seen: dict[str, bytes]) -> dict[str, bytes]:
    """This file and all of ours that it includes."""
    if name not in seen and (ROOT / name).is_file():
        seen[name] = (ROOT / name).read_bytes()
        for header in INCLUDE.findall(seen[name].decode()):
            with_headers(header, seen)
    return seen


def check_tidy() -> list[str]:
    """clang-tidy with the flags of check_clang(), over what it has not found clean before."""
    tidy, flags = tool("clang-tidy-14", "clang-tidy"), ROOT / "build/obj/release-clang/flags"
    if not tidy or not flags.exists():
        return [f"{'flags' if tidy else 'clang-tidy'} missing"]
    options = [o for o in shlex.split(flags.read_text())[1:] if not o.startswith("-ffile-prefix-map=")]
    version = subprocess.run([tidy, "--version"], capture_output=True, text=True).stdout
    rules = f"{version}{options}{(ROOT / '.clang-tidy').read_text()}".encode()

    def mark(name: str) -> Path:
        texts = with_headers(name, {})
        return CLEAN / hashlib.sha256(b"\0".join([rules, *(x for n in sorted(texts) for x in (n.encode(), texts[n]))])).hexdigest()

    def one(files: list[str]) -> list[str]:
        r = subprocess.run([tidy, "--quiet", *files, "--", *options], cwd=ROOT, capture_output=True, text=True)
        found = [line.removeprefix(f"{ROOT}/") for line in r.stdout.split("\n") if FINDING.search(line)]
        if r.returncode != 0 and not found:
            return [f"{' '.join(files)}: clang-tidy ended with {r.returncode}: {r.stderr[-500:]}"]
        for f in files if not found else []:
            marks[f].touch()
        return found

    CLEAN.mkdir(parents=True, exist_ok=True)
    for old in CLEAN.iterdir():
        with contextlib.suppress(FileNotFoundError):  # another run may do the same
            if old.stat().st_mtime < time.time() - CLEAN_DAYS * 86400:
                old.unlink()
    marks = {f: mark(f) for f in map(rel, sources(".c"))}
    files = [f for f, m in marks.items() if not m.exists()]
    with ThreadPoolExecutor(os.cpu_count() or 2) as pool:
        said = pool.map(one, (files[n:n + 8] for n in range(0, len(files), 8)))
        return sorted({line for lines in said for line in lines})


CHECKS = [check_format, check_banned, check_timers, check_pure, check_rooms, check_sizes, check_licence, check_shell, check_python,
          check_parts, check_gcc, check_clang, check_tidy]


def main() -> int:
    failed = 0
    for check in CHECKS:
        bad = check()
        failed += bool(bad)
        for line in bad:
            print(f"{check.__name__.removeprefix('check_')}: {line}")
    print("lint: clean" if not failed else f"lint: {failed} of {len(CHECKS)} checks failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
