# SPDX-License-Identifier: Apache-2.0
"""What only a simulator can measure: rings of 100 and 1,000 nodes, a day of lost packets, 100,000 random schedules. It runs the
shipped cores under a virtual clock. $SIM_ROUNDS schedules, $SIM_DEATHS deaths a ring (half in the largest), $SIM_HOURS hours."""
from __future__ import annotations

import os
import re
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from test.bench.row import Row
from test.lab.sandbox import ROOT

SCHEDULES = int(os.environ.get("SIM_ROUNDS", "100000"))
DEATHS = int(os.environ.get("SIM_DEATHS", "100"))
HOURS = int(os.environ.get("SIM_HOURS", "24"))
PAIRS, LOST_OF_1000, CHUNK = 100, 50, 500
BUILDING = threading.Lock()
GOAL_S = {3: None, 100: 0.7, 1000: 0.8}


def sim(*args: str) -> subprocess.CompletedProcess:
    build = os.environ.get("LAB_BUILD") or "build"  # as make itself names it: under another name it knows no header of an object
    with BUILDING:
        subprocess.run(["make", "-s", f"BUILD={build}", "sim"], cwd=ROOT, check=True)
    return subprocess.run([ROOT / build / "sim", *args], capture_output=True, text=True)


def figures(*args: str) -> list[float]:
    """The numbers of its answer."""
    r = sim(*args)
    assert r.returncode == 0, r.stdout + r.stderr
    return [float(n) for n in re.findall(r"\d+(?:\.\d+)?", r.stdout)]


def outage() -> Iterator[Row]:
    for members, goal in GOAL_S.items():
        deaths = DEATHS if members < 1000 else max(1, DEATHS // 2)
        _, p50, _, p99, worst, n = figures("--outage", f"{members}:{deaths}")
        yield Row(f"a node loses power, {members} nodes (simulated): outage, p99 of {n:.0f}", p99, goal, " s",
                  f"p50 {p50:.3f} s, worst {worst:.3f} s")


def schedules() -> Iterator[Row]:
    """Half of them with addresses that are announced."""
    half = SCHEDULES // 2
    with ThreadPoolExecutor(2) as pool:
        done = list(pool.map(lambda f: sim("--first", str(f), "--rounds", str(min(CHUNK, half - f)),
                                           "--duty-rounds", str(min(CHUNK, half - f))), range(0, half, CHUNK)))
    bad = [r for r in done if r.returncode != 0]
    first = next((line for r in bad for line in r.stdout.split("\n") if "FAILED" in line), "")
    yield Row(f"random schedules that break a rule, of {2 * half}", len(bad), 0, "", first)


def false_alarms() -> Iterator[Row]:
    each = PAIRS // 2
    with ThreadPoolExecutor(2) as pool:
        done = list(pool.map(lambda seed: figures("--false-alarms", f"{HOURS}:{each}:{LOST_OF_1000}:{seed}"), (1, 1001)))
    yield Row(f"false take-overs in {HOURS} hours at {LOST_OF_1000 / 10:g}% loss, {sum(int(d[2]) for d in done)} watched pairs",
              sum(d[0] for d in done), 0, "", f"{sum(int(d[-1]) for d in done)} pings missed")


def packets() -> Iterator[Row]:
    pair, at_rest = figures("--watch-cost", "100")
    yield Row("packets a second for a watched pair", pair, 20, "", f"a member that watches nobody: {at_rest:g}")


def bench() -> Iterator[Row]:
    yield from packets()
    yield from outage()
