# SPDX-License-Identifier: Apache-2.0
"""Checks that parts which run at the same time cannot be omitted, fail unnoticed or outlive the run."""

import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from test import lint
from test.background import NICE, Part, run_beside, run_chains
from test.run import LONG, long_chains
from test.stages import FAIL, PASS, ROOT, Result, lint_stage, run_pytest


def priority() -> Iterator[Result]:
    yield Result("nice", PASS, str(os.nice(0)))


def outcomes(**parts: Part) -> dict[str, list[str]]:
    return {name: [r.outcome for r in results] for name, results, _ in run_beside("lab", priority, parts)}


def test_only_the_background_has_low_priority() -> None:
    before = os.nice(0)
    found = {name: int(results[0].message) for name, results, _ in run_beside("lab", priority, {"other": priority})}
    assert found == {"lab": before, "other": NICE}


def test_an_exception_fails_its_part() -> None:
    def broken() -> Iterator[Result]:
        yield from priority()
        raise RuntimeError("broken")

    assert outcomes(broken=broken, good=priority) == {"lab": [PASS], "broken": [PASS, FAIL], "good": [PASS]}


def test_a_part_fails_if_the_background_process_exits() -> None:
    assert outcomes(lost=lambda: os._exit(0)) == {"lab": [PASS], "lost": [FAIL]}


def test_background_commands_end_with_the_runner() -> None:
    script = """if True:
        import subprocess
        from test.background import run_beside
        list(run_beside("lab", list, {"slow": lambda: subprocess.run(["sh", "-c", "echo started; exec sleep 60"])}))"""
    with subprocess.Popen([sys.executable, "-c", script], cwd=ROOT, stdout=subprocess.PIPE, text=True) as runner:
        assert runner.stdout and runner.stdout.readline() == "started\n"
        runner.kill()
        runner.communicate(timeout=30)  # returns when the last process has closed the pipe


def test_an_interrupted_test_does_not_pass(tmp_path: Path) -> None:
    tests = tmp_path / "test_interrupted.py"
    tests.write_text("def test_good(): pass\ndef test_interrupted(): raise KeyboardInterrupt\n")
    assert [r.outcome for r in run_pytest(str(tests), as_root=False)] == [PASS, FAIL]


def test_every_long_part_is_in_one_chain() -> None:
    assert sorted(name for chain in long_chains() for name in chain) == sorted(LONG)


def test_chains_overlap_and_keep_their_order() -> None:
    both = threading.Barrier(2, timeout=30)
    second_started = threading.Event()

    def meet() -> Iterator[Result]:
        both.wait()
        yield Result("meet", FAIL if second_started.wait(0.2) else PASS)

    def second() -> Iterator[Result]:
        second_started.set()
        raise RuntimeError("broken")

    def other() -> Iterator[Result]:
        both.wait()
        yield Result("other", PASS)

    reports = run_chains([{"first": meet, "second": second, "third": priority}, {"other": other}], 2)
    assert {name: [r.outcome for r in results] for name, results, _ in reports} == {
        "first": [PASS], "second": [FAIL], "third": [PASS], "other": [PASS]}


@pytest.mark.parametrize("is_pinned,werror,expected", [(False, "", []), (False, "1", [FAIL]), (True, "", [FAIL])])
def test_a_newer_linter_only_warns(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], is_pinned: bool, werror: str,
                                   expected: list[str]) -> None:
    monkeypatch.setattr(lint, "CHECKS", [lambda: ["a new finding"]])
    monkeypatch.setattr(lint, "UNPINNED", set() if is_pinned else set(lint.CHECKS))
    monkeypatch.setenv("WERROR", werror)
    assert [r.outcome for r in lint_stage()] == expected
    assert ("a new finding" in capsys.readouterr().out) == (not expected)
