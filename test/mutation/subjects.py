# SPDX-License-Identifier: Apache-2.0
"""The code that is mutated, and the tests that must catch its mutants."""

from dataclasses import dataclass
from pathlib import Path

from test.lint.files import ROOT


@dataclass(frozen=True)
class Subject:
    name: str
    files: tuple[Path, ...]
    programs: tuple[str, ...]  # unit tests, or "sim"
    base: Path  # A mutant's name has its file relative to this folder.

    @property
    def out(self) -> Path:
        return ROOT / "build/mutation" / self.name

    @property
    def survivors(self) -> Path:
        return Path(__file__).with_name(f"survivors-{self.name}.txt")


def matching(*patterns: str, but: tuple[str, ...] = ()) -> tuple[Path, ...]:
    return tuple(sorted(p for pattern in patterns for p in ROOT.glob(pattern) if p.stem.removeprefix("check_") not in but))


def stems(paths: tuple[Path, ...]) -> tuple[str, ...]:
    return tuple(p.stem for p in paths)


FAILOVER = "speaker/layer2/failover"
OTHER_MODULES = ("selftest", "spread_support")  # They share that folder, but are no part of the state machine.
SUBJECTS = {s.name: s for s in (
    Subject("failover", matching(f"{FAILOVER}/*.[ch]", but=OTHER_MODULES),
            (*stems(matching(f"test/unit/{FAILOVER}/check_*.c", but=OTHER_MODULES)), "sim"), ROOT / FAILOVER),
    Subject("bgp", matching("speaker/bgp/session/*.[ch]", "speaker/bgp/bfd/session.[ch]", "common/bgp/*.[ch]"),
            (*stems(matching("test/unit/speaker/bgp/session/check_*.c", "test/unit/common/bgp/check_*.c")), "check_bfd_session",
             "check_bgp_route_safety"), ROOT),
)}
