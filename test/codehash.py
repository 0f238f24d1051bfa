# SPDX-License-Identifier: Apache-2.0
"""Prints a hash of the code and data of each product source file, to show that a refactoring changed no behaviour.

Run `python3 -m test.codehash` before and after moving files, renaming identifiers, editing comments or adding assertions, and
compare the two outputs. The `compare` build variant leaves out assertions and the file and line of log calls. The hash covers
every section of an object, including relocations, except the tables of symbol and section names.
"""

import hashlib
import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
OBJECTS = Path("build/obj/compare")
NAME_TABLES = (".symtab", ".strtab", ".shstrtab")
SECTION = re.compile(r"^ *\[ *\d+\] (\.\S+) +(\S+) +[0-9a-f]+ ([0-9a-f]+) ([0-9a-f]+) ", re.M)  # name, type, offset, size


def object_hash(path: Path) -> str:
    data, digest = path.read_bytes(), hashlib.sha256()
    table = subprocess.run(["readelf", "--sections", "--wide", path], check=True, capture_output=True, text=True).stdout
    for name, kind, offset, size in SECTION.findall(table):
        if name not in NAME_TABLES:
            start = int(offset, 16)
            digest.update(f"{name} {size}".encode())
            digest.update(b"" if kind == "NOBITS" else data[start:start + int(size, 16)])
    return digest.hexdigest()[:16]


def main() -> int:
    sources = sorted(p.relative_to(ROOT) for top in ("cli", "common", "controller", "speaker") for p in (ROOT / top).rglob("*.c"))
    objects = [OBJECTS / p.with_suffix(".o") for p in sources]
    if subprocess.run(["make", "-s", f"-j{os.cpu_count() or 2}", "VARIANT=compare", *objects], cwd=ROOT, stdout=sys.stderr).returncode:
        return 1
    for source, built in zip(sources, objects):
        print(object_hash(ROOT / built), source)
    return 0


if __name__ == "__main__":
    sys.exit(main())
