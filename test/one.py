# SPDX-License-Identifier: Apache-2.0
"""`make e2e`: builds the programs, and runs Python test files by name. The first argument selects tests, as pytest's -k does."""

import subprocess
import sys

from test.lab import root
from test.lint.files import ROOT, rel


def main(expression: str, *names: str) -> int | str:
    if not names:
        return "Name a test file, as in: make e2e T=test_webhook"
    files = sorted((ROOT / "test").rglob("test_*.py"))
    found = {name: [rel(p) for p in files if name in (p.stem, rel(p))] for name in names}
    for name, paths in found.items():
        if len(paths) != 1:
            return f"{name} names {len(paths)} test files. Choose one of: {' '.join(paths or sorted({p.stem for p in files}))}"
    if subprocess.run(["make", "-s", "-j2", "all", "labtools"], cwd=ROOT).returncode != 0:
        return 1
    return subprocess.run([root.PRIVILEGED, sys.executable, "-m", "pytest", "-k", expression, *(paths[0] for paths in found.values())],
                          cwd=ROOT).returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
