# SPDX-License-Identifier: Apache-2.0
"""Measures what only the simulator can: clusters of 100 and 1,000 nodes, a day of packet loss, and 100,000 random schedules. The simulator
runs the shipped state machines on a virtual clock.

$SIM_ROUNDS sets the number of schedules, $SIM_DEATHS the node failures per cluster (half as many in the largest), $SIM_HOURS the hours of
packet loss."""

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
GOAL_S = {3: 1.0, 100: 1.0, 1000: 1.0}


def sim(*args: str) -> subprocess.CompletedProcess:
    # Use the same path as make does: under another path, make does not find the header dependencies of an object.
    build = os.environ.get("LAB_BUILD") or "build"
    with BUILDING:
        subprocess.run(["make", "-s", f"BUILD={build}", "sim"], cwd=ROOT, check=True)
    return subprocess.run([ROOT / build / "sim", *args], capture_output=True, text=True)


def figures(*args: str) -> list[float]:
    """Runs the simulator and returns the numbers in its output."""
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
    """Runs random schedules, half of them with announced IPs."""
    half = SCHEDULES // 2
    with ThreadPoolExecutor(2) as pool:
        done = list(pool.map(lambda f: sim("--first", str(f), "--rounds", str(min(CHUNK, half - f)),
                                           "--failover-rounds", str(min(CHUNK, half - f))), range(0, half, CHUNK)))
    bad = [line for r in done if r.returncode != 0
           for line in re.findall(r".*FAILED.*", r.stdout) or [f"the simulator ended with status {r.returncode}"]]
    for line in bad:
        print(f"   {line}", flush=True)
    yield Row(f"random schedules that break a rule, of {2 * half}", len(bad), 0)


def false_alarms() -> Iterator[Row]:
    each = PAIRS // 2
    with ThreadPoolExecutor(2) as pool:
        done = list(pool.map(lambda seed: figures("--false-alarms", f"{HOURS}:{each}:{LOST_OF_1000}:{seed}"), (1, 1001)))
    yield Row(f"false take-overs in {HOURS} hours at {LOST_OF_1000 / 10:g}% loss, {sum(int(d[2]) for d in done)} watched pairs",
              sum(d[0] for d in done), 0, "", f"{sum(int(d[-1]) for d in done)} packets lost")


def packets() -> Iterator[Row]:
    pair, at_rest = figures("--watch-cost", "100")
    yield Row("packets a second for a watched pair", pair, 20, "", f"a member that watches nobody: {at_rest:g}")


def failover_cost() -> Iterator[Row]:
    """Measures ownership messages, checks and their replies at rest. Memberlist's own packets are not included."""
    pair, mean, most, heap_kib = figures("--failover-cost", "100:1000")
    yield Row("packets per second between an owner and its standby, 100 nodes and 1,000 IPs (simulated)", pair, 25, "",
              f"3 nodes and 1,000 IPs: {figures('--failover-cost', '3:1000')[0]:g}")
    yield Row("packets per second that one node sends for failover, highest node", most, None, "", f"mean {mean:g}")
    yield Row("heap of one node's failover state, highest node", heap_kib / 1024, 2, " MiB")


def bench() -> Iterator[Row]:
    yield from packets()
    yield from failover_cost()
    yield from outage()
