# SPDX-License-Identifier: Apache-2.0
"""Finds a case that catches each mutant, and compares the survivors with survivors.txt."""

import json
import math
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from itertools import groupby
from pathlib import Path

from test.mutation.cases import OUT, Case, Mutant, SetupError

CAUGHT_PERCENT_MIN = 97
LIST = Path(__file__).with_name("survivors.txt")
LAST_RUN = OUT / "caught.json"  # the name of each caught mutant, and of the case that caught it


def read_last_run() -> dict[str, str]:
    return json.loads(LAST_RUN.read_text()) if LAST_RUN.exists() else {}


def hunt(mutants: list[Mutant], cases: list[Case], jobs: int, budget_s: float = math.inf) -> None:
    """Updates LAST_RUN for these mutants. Gives up on a mutant when its cases have used the CPU time budget_s."""
    caught = read_last_run()
    successes = Counter((name.split(":")[0], case) for name, case in caught.items())
    named = [(case.name, case) for case in cases]

    def try_cases(mutant: Mutant) -> None:
        # The case that caught the mutant last time goes first, then those that are cheap or caught others in the same function.
        last, place, spent_s = caught.get(mutant.name), mutant.place, 0.0
        reaching = [(name, case) for name, case in named if mutant.number in case.reached]
        for name, case in sorted(reaching, key=lambda c: (c[0] != last, c[1].cpu_s / (1 + 20 * successes[place, c[0]]))):
            if case.catches(mutant):
                caught[mutant.name] = name
                successes[place, name] += 1
                return
            spent_s += case.cpu_s
            if spent_s > budget_s:
                break
        caught.pop(mutant.name, None)

    with ThreadPoolExecutor(jobs) as pool:
        list(pool.map(Case.measure, cases))
        for _, of_file in groupby(mutants, key=lambda m: m.file):  # An interrupted run keeps the results of the finished files.
            list(pool.map(try_cases, of_file))
            LAST_RUN.write_text(json.dumps(caught, indent=0))


def parse_list(text: str) -> set[str]:
    """Returns the names of the listed mutants. One or more names are followed by their indented reason."""
    listed: set[str] = set()
    for entry in text.split("\n\n"):
        lines = [line for line in entry.splitlines() if line and not line.startswith("#")]
        if lines and not lines[-1].startswith(" "):
            raise SetupError(f"{LIST.name} gives no reason for {lines[-1]}. Add one in an indented line below it.")
        listed |= {line for line in lines if not line.startswith(" ")}
    return listed


def findings(mutants: list[Mutant], cases: list[Case], caught: set[str], listed: set[str]) -> dict[str, list[str]]:
    """Returns each requirement, with the lines that show how it is violated."""
    survivors = [m for m in mutants if m.name not in caught]
    n, n_caught = len(mutants), len(mutants) - len(survivors)
    enough = n > 0 and 100 * n_caught >= CAUGHT_PERCENT_MIN * n
    return {
        "each case passes without a mutant": [case.name for case in cases if not case.passes],
        f"the tests catch {n_caught} of {n} mutants ({100 * n_caught / max(n, 1):.1f} %)":
            [] if enough else [f"At least {CAUGHT_PERCENT_MIN} % are required. Add tests, or delete conditions that change nothing."],
        f"each survivor is in {LIST.name}": [f"{m.name} (line {m.condition.line})" for m in survivors if m.name not in listed],
        f"each entry of {LIST.name} exists": sorted(listed - {m.name for m in mutants}),
    }
