# SPDX-License-Identifier: Apache-2.0
"""Kills the controller (kill -9) at random moments while Services and pools change. No Service may be renumbered, no IP may be allocated
twice, and in the end no Service may be pending while an IP is free for it.

CTL_SEED repeats a run's random choices; CTL_KILLS sets the number of kills."""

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
    """Starts the controller and returns the seconds until it became leader."""
    assert lab.controller
    started = time.monotonic()
    lab.controller.start()
    lab.wait_for("the controller is leader", lambda: lab.controller.lines(event="leader") or not lab.controller.alive, 30, pause=0.02)
    return time.monotonic() - started


def kill_repeatedly(lab: Lab, checker: AllocationChecker, kills: int) -> list[float]:
    """Kills the controller `kills` times under churn. Returns the time to leadership of each restart."""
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
    """A short run without a timing assertion, so that it passes on a busy machine."""
    kill_repeatedly(lab, checker, 3)


def test_allocations_survive_kills_at_random_moments(lab: Lab, checker: AllocationChecker) -> None:
    times_to_lead = kill_repeatedly(lab, checker, KILLS)
    assert max(times_to_lead) < 8, "a restarted holder must reacquire its Lease at once; only another identity waits 12 s"
