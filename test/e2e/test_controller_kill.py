# SPDX-License-Identifier: Apache-2.0
"""kill -9 of the controller at random moments while Services and pools change: nothing is renumbered, nothing is given
twice, nobody who could have an address waits in the end.

CTL_SEED repeats a run's choices, CTL_KILLS changes how many rounds there are.
"""
from __future__ import annotations

import os
import random
import time
from collections.abc import Iterator

import pytest

from test.lab.allocation_checker import Judge
from test.lab.churn import SETTLED, Churn, settle
from test.lab.lab import Lab

VARIANT = "asan"
LAB = {"nodes": 1}
PROGRAMS = REVIVE = False
KILLS = int(os.environ.get("CTL_KILLS", "50"))
SEED = int(os.environ.get("CTL_SEED", "0")) or random.SystemRandom().randrange(1, 1 << 32)


@pytest.fixture
def judge(lab: Lab) -> Iterator[Judge]:
    with Judge(lab) as j:
        yield j


def start(lab: Lab) -> float:
    """Starts the controller; how long it took until it led."""
    assert lab.controller
    begun = time.monotonic()
    lab.controller.start()
    lab.wait_for("it leads", lambda: lab.controller.lines(event="leader") or not lab.controller.alive, 30, pause=0.02)
    return time.monotonic() - begun


def kill(lab: Lab, judge: Judge, kills: int) -> list[float]:
    """So often, while users are at work; how long each start took until it led."""
    print(f"CTL_SEED={SEED} CTL_KILLS={kills}")
    rng = random.Random(SEED)
    if not lab.controller:
        lab.prepare_programs()
    assert lab.controller
    if not lab.controller.alive:
        start(lab)
    before = settle(lab)
    churn, led = Churn(lab, SEED), []
    try:
        for _ in range(kills):
            time.sleep(rng.uniform(0, 0.7))
            lab.controller.kill()
            led.append(start(lab))
    finally:
        churn.stop()
    lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)
    judge.wait_for_rest()
    print(f"{churn.ops} operations, {len(judge.history())} versions; leading after {sorted(led)[len(led) // 2]:.2f} s "
          f"(at most {max(led):.2f})")
    accused = judge.twice() + judge.taken(set(SETTLED))
    assert not accused, "\n".join(accused)
    assert {name: lab.addresses(name)[0] for name in SETTLED} == before
    assert churn.ops > kills
    return led


@pytest.mark.gate
def test_three_kills(lab: Lab, judge: Judge) -> None:
    """The same in seconds, whatever else the machine does."""
    kill(lab, judge, 3)


def test_kill_at_random_moments(lab: Lab, judge: Judge) -> None:
    led = kill(lab, judge, KILLS)
    assert max(led) < 8, "the same identity takes its own lease again at once; another one waits for twelve seconds"
