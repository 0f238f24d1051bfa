# SPDX-License-Identifier: Apache-2.0
"""`make bench COMPARE=1`: runs the benchmarks named as arguments on the previous release and then on this checkout, and prints the ratio
of each result. Each runs its own `make bench`, so that it also has its own chart, images and libraries."""

import re
import subprocess
import sys
from pathlib import Path

from test.lab import history
from test.lab.sandbox import ROOT

TABLE_ROW = re.compile(r"^\| (.+?) +\| (-?(?:\d[\d.]*(?:e[-+]\d+)?|inf))([^(|]*?) [(|]", re.M)

type Results = dict[str, tuple[float, str]]  # the value and the unit of each row


def parse(output: str) -> Results:
    return {what: (float(value), unit) for what, value, unit in TABLE_ROW.findall(output)}


def table(release: Results, checkout: Results) -> list[str]:
    """Leaves out a row that only one of them has."""
    lines = ["| what | release | checkout | ratio |", "|---|---|---|---|"]
    for what in (what for what in checkout if what in release):
        (then, then_unit), (now, unit) = release[what], checkout[what]
        is_comparable = then != 0 and then_unit == unit
        ratio = f"{now / then:.2f}" if is_comparable else "-"
        lines.append(f"| {what} | {then:g}{then_unit} | {now:g}{unit} | {ratio} |")
    return lines


def measure(tree: Path, parts: list[str]) -> Results:
    """Ignores the exit code, which also reports a missed goal."""
    print(f"== {tree}", flush=True)
    output = ""
    with subprocess.Popen(["make", "-s", "bench", f"PART={' '.join(parts)}", "COMPARE="], cwd=tree, stdout=subprocess.PIPE,
                          text=True) as make:
        for line in make.stdout or ():
            print(line, end="", flush=True)
            output += line
    return parse(output) or sys.exit(f"bench: there is no result for {tree}. The lines above give the reason.")


def main(parts: list[str]) -> None:
    (ROOT / "build").mkdir(exist_ok=True)
    tree = history.extract(history.RELEASE, ROOT / f"build/release-{history.RELEASE}")
    print("", *table(measure(tree, parts), measure(ROOT, parts)), sep="\n")


if __name__ == "__main__":
    main(sys.argv[1:])
