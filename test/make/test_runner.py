# SPDX-License-Identifier: Apache-2.0
"""Checks that the parts which the gate runs in the background cannot fail unnoticed or outlive the run."""
from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator

from test.background import NICE, Part, run_beside
from test.stages import FAIL, PASS, ROOT, Result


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
