# SPDX-License-Identifier: Apache-2.0
"""Decides which test parts and files may run at the same time. The numbers suit two cores."""

from dataclasses import dataclass

CAPACITY = 4  # a process that mostly waits takes one unit, and a timed or computing part two


@dataclass(frozen=True)
class Needs:
    is_timed: bool = False  # load can fail its tests
    computes: bool = False  # it keeps the cores busy
    processes: int = 1  # each runs some of its files, with a cluster of its own

    @property
    def units(self) -> int:
        needs_a_core = self.is_timed or self.computes
        return 2 if needs_a_core else self.processes


def disturbs(others: list[Needs]) -> bool:
    """A timed part tolerates one other process, which must not compute."""
    return sum(part.processes for part in others) > 1 or any(part.computes for part in others)


def fit(parts: list[Needs]) -> bool:
    if sum(part.units for part in parts) > CAPACITY:
        return False
    return not any(part.is_timed and disturbs(parts[:i] + parts[i + 1:]) for i, part in enumerate(parts))


def next_part(waiting: dict[str, Needs], running: list[Needs]) -> str | None:
    """Returns the first waiting part that may start now."""
    for name, part in waiting.items():
        if fit([*running, part]):
            return name
        if part.is_timed:
            return None  # if later parts overtook it, the load would never fall
    return None


def split(minutes: dict[str, int], processes: int) -> list[list[str]]:
    """Divides the files into groups that take about the same time. Each group keeps the order of `minutes`."""
    groups: list[set[str]] = [set() for _ in range(processes)]
    for name in sorted(minutes, key=lambda name: -minutes[name]):
        min(groups, key=lambda group: sum(minutes[member] for member in group)).add(name)
    return [[name for name in minutes if name in group] for group in groups if group]
