# SPDX-License-Identifier: Apache-2.0
"""One row of the benchmark table."""

from dataclasses import dataclass

from test.bench import missed

MEMORY_TRIM_S = 40  # three checks of an idle process by common/runtime/memtrim.h, plus a margin


@dataclass(frozen=True)
class Row:
    what: str
    value: float
    goal: float | None  # None: informational, no goal
    unit: str = ""
    detail: str = ""  # the numbers behind a ratio

    @property
    def met(self) -> bool:
        return self.goal is None or self.value <= self.goal

    @property
    def fails(self) -> bool:
        return not self.met and self.value > missed.LIMITS.get(self.unit, {}).get(self.what.lower(), 0)

    @property
    def verdict(self) -> str:
        if self.met:
            return "met"
        return "FAILED" if self.fails else "MISSED"

    @property
    def measured(self) -> str:
        return f"{self.value:.4g}{self.unit}" + (f" ({self.detail})" if self.detail else "")

    @property
    def goal_text(self) -> str:
        return "-" if self.goal is None else f"<= {self.goal:g}{self.unit}"

    def line(self) -> str:
        return f"{self.what}: {self.measured}, goal {self.goal_text}{'' if self.met else '  ' + self.verdict}"
