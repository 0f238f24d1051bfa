# SPDX-License-Identifier: Apache-2.0
"""Tests how the benchmarks judge their results. No benchmark runs."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from test.bench import against_release, missed
from test.bench.row import Row
from test.lab import history

# Prints each row that fails with a result at its limit. The goal of 0 is always missed.
FAILING_ROWS = """
import json, sys
from test.bench.row import Row
for unit, limits in json.load(sys.stdin).items():
    for what, limit in limits.items():
        if Row(what, limit, 0, unit).fails:
            print(what)
"""


@pytest.fixture(scope="module")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if not history.has(history.RELEASE):
        pytest.skip("this clone lacks the previous release; run `git fetch --unshallow`")
    return history.extract(history.RELEASE, tmp_path_factory.mktemp("release"), "test/__init__.py", "test/bench")


def raised(limits: dict[str, dict[str, float]], release: Path) -> list[str]:
    """Returns the rows whose limit allows a result that the release's own code refuses."""
    return subprocess.run([sys.executable, "-c", FAILING_ROWS], cwd=release, input=json.dumps(limits), stdout=subprocess.PIPE, text=True,
                          check=True).stdout.splitlines()


def test_no_limit_is_higher_than_in_the_previous_release(release: Path) -> None:
    assert raised(missed.LIMITS, release) == [], "these limits in test/bench/missed.py have risen, or are new. Improve the result instead"


def test_a_higher_or_new_limit_is_found(release: Path) -> None:
    what = next(iter(missed.LIMITS[" MiB"]))
    assert raised({" MiB": {what: 0.1}}, release) == []
    assert raised({" MiB": {what: 10000, "a new row": 0.1}}, release) == [what, "a new row"]


@pytest.mark.parametrize("what,value,unit,verdict", [
    ("Known", 20, " s", "met"), ("Known", 30, " s", "MISSED"), ("Known", 30.1, " s", "FAILED"), ("Known", 21, " ms", "FAILED"),
    ("other", 21, " s", "FAILED")])
def test_a_missed_goal_fails_only_above_its_limit(monkeypatch: pytest.MonkeyPatch, what: str, value: float, unit: str,
                                                  verdict: str) -> None:
    monkeypatch.setattr(missed, "LIMITS", {" s": {"known": 30}})
    assert Row(what, value, 20, unit).verdict == verdict


def test_a_comparison_has_the_rows_of_both() -> None:
    release = """   filling: 4 ms, goal <= 50 ms
| what     | measured | goal | |
|----------|---|---|---|
| filling  | 4 ms (peak 9) | <= 50 ms | met |
| growth   | 1.5e+04x | - | met |
| failures | 0 (3 s) | <= 0 | met |
| start    | 2 s | - | met |
| old      | 1 | - | met |
"""
    checkout = release.replace("4 ms", "5 ms").replace("2 s", "900 ms").replace("old", "new")
    assert against_release.table(against_release.parse(release), against_release.parse(checkout))[2:] == [
        "| filling | 4 ms | 5 ms | 1.25 |", "| growth | 15000x | 15000x | 1.00 |", "| failures | 0 | 0 | - |",
        "| start | 2 s | 900 ms | - |"]
