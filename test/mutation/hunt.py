# SPDX-License-Identifier: Apache-2.0
"""Finds a case that catches each mutant, and compares the survivors with their list."""

import json
import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import groupby

from test.mutation.cases import Case, Mutant, SetupError
from test.mutation.subjects import Subject

CAUGHT_PERCENT_MIN = 97
LISTED_BUDGET_S = 0.25  # A listed mutant is expected to survive, and all cases together take 10 s. It counts as a survivor after this time.
LAST_RUN = "caught.json"  # the name of each caught mutant, and of the case that caught it


def read_last_run(subject: Subject) -> dict[str, str]:
    path = subject.out / LAST_RUN
    return json.loads(path.read_text()) if path.exists() else {}


def take_turns(cases: list[Case], group: Callable[[Case], str], cost: Callable[[Case], float]) -> list[Case]:
    """Orders the cases so that each group gets the same share of the time, and keeps the order within a group."""
    spent: defaultdict[str, float] = defaultdict(float)

    def finish_time(case: Case) -> float:
        spent[group(case)] += cost(case)
        return spent[group(case)]

    return sorted(cases, key=finish_time)


def best_first(cases: list[Case], successes: Counter[str]) -> list[Case]:
    """Prefers cases that are cheap or have caught similar mutants. Rows of one test, and tests of one program, tend to miss together."""

    def cost(case: Case) -> float:
        return case.cpu_s / (1 + 20 * successes[case.name])

    by_test = take_turns(sorted(cases, key=cost), lambda case: case.name.partition(":")[0], cost)
    return take_turns(by_test, lambda case: case.program.name, cost)


def hunt(subject: Subject, mutants: list[Mutant], cases: list[Case], jobs: int, budget_s: float = math.inf) -> None:
    """Updates LAST_RUN for these mutants. Gives up on a mutant when its cases have used the CPU time budget_s."""
    caught, listed = read_last_run(subject), read_list(subject)
    by_name = {case.name: case for case in cases}
    successes: defaultdict[str, Counter[str]] = defaultdict(Counter)  # for each function, the cases that have caught mutants there
    for name, killer in caught.items():
        successes[name.partition(":")[0]][killer] += 1

    def attempts(mutant: Mutant) -> Iterator[Case]:
        last = by_name.get(caught.get(mutant.name, ""))
        if last and mutant.number in last.reached:
            yield last
        yield from best_first([case for case in cases if mutant.number in case.reached], successes[mutant.place])

    def try_cases(mutant: Mutant) -> None:
        left_s = min(budget_s, LISTED_BUDGET_S) if mutant.name in listed else budget_s
        for case in attempts(mutant):
            if case.catches(mutant):
                caught[mutant.name] = case.name
                successes[mutant.place][case.name] += 1
                return
            left_s -= case.cpu_s
            if left_s < 0:
                break
        caught.pop(mutant.name, None)

    with ThreadPoolExecutor(jobs) as pool:
        list(pool.map(Case.measure, cases))
        for _, of_file in groupby(mutants, key=lambda m: m.file):  # An interrupted run keeps the results of the finished files.
            list(pool.map(try_cases, of_file))
            (subject.out / LAST_RUN).write_text(json.dumps(caught, indent=0))


def read_list(subject: Subject) -> set[str]:
    """Returns the names of the listed mutants. One or more names are followed by their indented reason."""
    listed: set[str] = set()
    for entry in subject.survivors.read_text().split("\n\n"):
        lines = [line for line in entry.splitlines() if line and not line.startswith("#")]
        if lines and not lines[-1].startswith(" "):
            raise SetupError(f"{subject.survivors.name} gives no reason for {lines[-1]}. Add one in an indented line below it.")
        listed |= {line for line in lines if not line.startswith(" ")}
    return listed


def findings(subject: Subject, mutants: list[Mutant], cases: list[Case]) -> dict[str, list[str]]:
    """Returns each requirement, with the lines that show how it is violated."""
    caught, listed = read_last_run(subject), read_list(subject)
    survivors = [m for m in mutants if m.name not in caught]
    n, n_caught = len(mutants), len(mutants) - len(survivors)
    enough = n > 0 and 100 * n_caught >= CAUGHT_PERCENT_MIN * n
    return {
        f"each case of {subject.name} passes without a mutant": [case.name for case in cases if not case.passes],
        f"the tests catch {n_caught} of {n} mutants of {subject.name} ({100 * n_caught / max(n, 1):.1f} %)":
            [] if enough else [f"At least {CAUGHT_PERCENT_MIN} % are required. Add tests, or delete conditions that change nothing."],
        f"each survivor is in {subject.survivors.name}": [f"{m.name} (line {m.condition.line})" for m in survivors if m.name not in listed],
        f"each entry of {subject.survivors.name} exists and survives": sorted(listed - {m.name for m in survivors}),
    }
