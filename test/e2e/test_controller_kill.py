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

from test.lab.allocation_checker import AllocationChecker
from test.lab.churn import STABLE_SERVICES, Churn, create_stable_services
from test.lab.lab import Lab

VARIANT = "asan"
LAB = {"nodes": 1}
PROGRAMS = REVIVE = False
KILLS = int(os.environ.get("CTL_KILLS", "50"))
SEED = int(os.environ.get("CTL_SEED", "0")) or random.SystemRandom().randrange(1, 1 << 32)


@pytest.fixture
def checker(lab: Lab) -> Iterator[AllocationChecker]:
    with AllocationChecker(lab) as j:
        yield j


def start(lab: Lab) -> float:
    """Starts the controller; how long it took until it led."""
    assert lab.controller
    started = time.monotonic()
    lab.controller.start()
    lab.wait_for("it leads", lambda: lab.controller.lines(event="leader") or not lab.controller.alive, 30, pause=0.02)
    return time.monotonic() - started


def kill_repeatedly(lab: Lab, checker: AllocationChecker, kills: int) -> list[float]:
    """So often, while users are at work; how long each start took until it led."""
    print(f"CTL_SEED={SEED} CTL_KILLS={kills}")
    rng = random.Random(SEED)
    if not lab.controller:
        lab.prepare_programs()
    assert lab.controller
    if not lab.controller.alive:
        start(lab)
    before = create_stable_services(lab)
    churn, times_to_lead = Churn(lab, SEED), []
    try:
        for _ in range(kills):
            time.sleep(rng.uniform(0, 0.7))
            lab.controller.kill()
            times_to_lead.append(start(lab))
    finally:
        churn.stop()
    lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)
    checker.wait_steady_state()
    print(
        f"{churn.ops} operations, {len(checker.history())} versions; leading after {sorted(times_to_lead)[len(times_to_lead) // 2]:.2f} s "
          f"(at most {max(times_to_lead):.2f})")
    violations = checker.duplicates() + checker.unjustified_losses(set(STABLE_SERVICES))
    assert not violations, "\n".join(violations)
    assert {name: lab.addresses(name)[0] for name in STABLE_SERVICES} == before
    assert churn.ops > kills
    return times_to_lead


@pytest.mark.gate
def test_allocations_survive_three_kills(lab: Lab, checker: AllocationChecker) -> None:
    """The same in seconds, whatever else the machine does."""
    kill_repeatedly(lab, checker, 3)


def test_allocations_survive_kills_at_random_moments(lab: Lab, checker: AllocationChecker) -> None:
    times_to_lead = kill_repeatedly(lab, checker, KILLS)
    assert max(times_to_lead) < 8, "the same identity takes its own lease again at once; another one waits for twelve seconds"
