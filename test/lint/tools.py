# SPDX-License-Identifier: Apache-2.0
"""Checks that run an external tool: formatter, shellcheck, ruff, mypy, both compilers and clang-tidy."""

import contextlib
import hashlib
import os
import re
import shlex
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from test.lint.files import ROOT, rel, scripts, sources, tool
from test.lint.structure import INCLUDE

# Holds an empty file, named by a hash, for each version of a source file that has passed clang-tidy.
TIDY_CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "metallb-c-lab/tidy"
TIDY_CACHE_DAYS = 30
FINDING = re.compile(r": (warning|error): ")


def clang_format(*options: str) -> list[str]:
    """Runs clang-format on all C files, and returns the places of its errors."""
    fmt = tool("clang-format")
    if not fmt:
        return ["clang-format is missing; install it with make deps"]
    r = subprocess.run([fmt, *options, *map(str, sources(".c", ".h"))], capture_output=True, text=True)
    places = sorted({ln.split(": error")[0] for ln in r.stderr.split("\n") if ": error" in ln})
    return places if places or r.returncode == 0 else [f"{fmt} failed: {r.stderr[-500:]}"]


def check_format() -> list[str]:
    return clang_format("--dry-run", "-Werror")


def check_shell() -> list[str]:
    """A library (*.sh) is checked as part of each script that sources it, so that the checks of variables see both."""
    r = subprocess.run(["shellcheck", "--external-sources", "--check-sourced", "--severity=warning", "--format=gcc", *scripts("(ba)?sh")],
                       cwd=ROOT, capture_output=True, text=True)
    return sorted(set((r.stdout + r.stderr).splitlines()))


def check_python() -> list[str]:
    r = subprocess.run([sys.executable, "-m", "ruff", "check", "--quiet", "--output-format=concise", "--config=test/ruff.toml",
                        *map(rel, sources(".py")), *scripts("python3")], cwd=ROOT, capture_output=True, text=True)
    return (r.stdout + r.stderr).split("\n")[:-1]


def check_python_types() -> list[str]:
    """mypy, for the Python outside test/."""
    files = [f for f in (*map(rel, sources(".py")), *scripts("python3")) if not f.startswith("test/")]
    r = subprocess.run([sys.executable, "-m", "mypy", "--strict", "--scripts-are-modules", "--no-error-summary",
                        "--cache-dir=build/mypy", *files], cwd=ROOT, capture_output=True, text=True)
    return (r.stdout + r.stderr).splitlines() if r.returncode else []


def build(cc: str) -> list[str]:
    r = subprocess.run(["make", "-s", "-k", "-j2", f"CC={cc}", "all"], cwd=ROOT, capture_output=True, text=True)
    return [] if r.returncode == 0 else [ln for ln in r.stderr.split("\n") if "error" in ln][:20] or [r.stderr[-500:]]


def check_gcc() -> list[str]:
    return build("gcc")


def check_clang() -> list[str]:
    return build("clang")


def with_headers(name: str, seen: dict[str, bytes]) -> dict[str, bytes]:
    """The contents of this file and of all project headers that it includes, by name."""
    if name not in seen and (ROOT / name).is_file():
        seen[name] = (ROOT / name).read_bytes()
        for header in INCLUDE.findall(seen[name].decode()):
            with_headers(header, seen)
    return seen


def check_tidy() -> list[str]:
    """Runs clang-tidy with the flags of check_clang(). Skips files that passed before and have not changed."""
    tidy, flags = tool("clang-tidy"), ROOT / "build/obj/release-clang/flags"
    if not tidy or not flags.exists():
        return [f"{'flags' if tidy else 'clang-tidy'} missing"]
    options = [o for o in shlex.split(flags.read_text())[1:] if not o.startswith("-ffile-prefix-map=")]
    version = subprocess.run([tidy, "--version"], capture_output=True, text=True).stdout
    rules = f"{version}{options}{(ROOT / '.clang-tidy').read_text()}".encode()

    def cache_entry(name: str) -> Path:
        texts = with_headers(name, {})
        content = b"\0".join([rules, *(x for n in sorted(texts) for x in (n.encode(), texts[n]))])
        return TIDY_CACHE / hashlib.sha256(content).hexdigest()

    def run_batch(files: list[str]) -> list[str]:
        r = subprocess.run([tidy, "--quiet", *files, "--", *options], cwd=ROOT, capture_output=True, text=True)
        found = [line.removeprefix(f"{ROOT}/") for line in r.stdout.split("\n") if FINDING.search(line)]
        if r.returncode != 0 and not found:
            return [f"{' '.join(files)}: clang-tidy ended with {r.returncode}: {r.stderr[-500:]}"]
        for f in files if not found else []:
            entries[f].touch()
        return found

    TIDY_CACHE.mkdir(parents=True, exist_ok=True)
    for old in TIDY_CACHE.iterdir():
        with contextlib.suppress(FileNotFoundError):  # a concurrent run may have removed it
            if old.stat().st_mtime < time.time() - TIDY_CACHE_DAYS * 86400:
                old.unlink()
    entries = {f: cache_entry(f) for f in map(rel, sources(".c"))}
    files = [f for f, m in entries.items() if not m.exists()]
    with ThreadPoolExecutor(os.cpu_count() or 2) as pool:
        findings = pool.map(run_batch, (files[n:n + 8] for n in range(0, len(files), 8)))
        return sorted({*lines for lines in findings})
