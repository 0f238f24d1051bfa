# SPDX-License-Identifier: Apache-2.0
"""Runs measurements at one size and at a tenth of it, and makes rows of the results."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from test.bench.row import Row

MAX_GROWTH = 12


@dataclass(frozen=True)
class Goal:
    what: str
    limit: float | None  # at the larger size
    unit: str


def compare(size_format: str, measure: Callable[[int], dict[Goal, float]], size: int, max_growth: float = MAX_GROWTH) -> Iterator[Row]:
    small, large = measure(size // 10), measure(size)
    for goal, value in large.items():
        what = f"{goal.what}, {size_format.format(size)}"
        yield Row(what, value, goal.limit, goal.unit)
        yield Row(f"{what} against {size // 10:,}", value / small[goal], max_growth, "x", f"{small[goal]:.3g}{goal.unit}")
