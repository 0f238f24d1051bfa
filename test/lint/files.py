# SPDX-License-Identifier: Apache-2.0
"""Finds and reads the files that the lint checks examine."""

import re
import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def sources(*suffixes: str) -> list[Path]:
    """The files with one of these suffixes that git tracks or would track."""
    out = subprocess.run(
        ["git", "ls-files", "-co", "--exclude-standard"], cwd=ROOT, check=True, capture_output=True, text=True
    ).stdout.split("\n")
    return [ROOT / f for f in out if f.endswith(suffixes) and (ROOT / f).is_file()]


def code_of(text: str) -> str:
    """Blanks out the comments and string contents of C source text, and keeps its line numbers."""

    def blank(m: re.Match) -> str:
        s = m.group(0)
        return re.sub(r"[^\n]", " ", s) if s.startswith("/") else '"' + " " * (len(s) - 2) + '"'

    return re.sub(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"', blank, text, flags=re.S)


def rel(p: Path) -> str:
    return str(p.relative_to(ROOT))


def tool(*names: str) -> str | None:
    return next((n for n in names if shutil.which(n)), None)


def scripts(interpreter: str) -> list[str]:
    """The files without a suffix whose #! line names this interpreter."""
    return [rel(p) for p in sources("") if not p.suffix and re.match(rf"#!.*\b{interpreter}", p.read_bytes()[:40].decode("latin-1"))]
