# SPDX-License-Identifier: Apache-2.0
"""Runs an hour ($SOAK_S seconds) of churn on a full cluster. test/cluster/churn.py defines the actions and the bounds. $SOAK_SEED repeats a
run."""

import os
import random
from collections.abc import Iterator

from test.bench.row import Row
from test.cluster.churn import GRACE_S, MEASURED, soak
from test.cluster.cluster import Cluster

SECONDS = float(os.environ.get("SOAK_S", "3600"))
SEED = int(os.environ.get("SOAK_SEED", "0")) or random.randrange(1 << 32)
TENTH_MINUTE = 600.0
PAUSED_MS = 6000  # A node that has returned from a link cut counts as paused, and gets 5 s before its next takeover.


def bench() -> Iterator[Row]:
    print(f"   SOAK_SEED={SEED}", flush=True)  # printed first because the run may abort
    disruptive_s = min(TENTH_MINUTE, SECONDS / 3)
    with Cluster(GRACE_S) as cluster:
        result = soak(cluster, SEED, disruptive_s, SECONDS - disruptive_s)
    print(result, flush=True)
    what = f"soak of {SECONDS / 60:.0f} minutes, seed {SEED}"
    done = sum(result.done.values())
    yield Row(f"{what}: IPs changed", sum(result.ips_before[n] != result.ips_after[n] for n in result.ips_before), 0, "",
              f"{done} operations")
    yield Row(f"{what}: growth of anonymous memory after minute {disruptive_s / 60:.0f}", result.growth(), MEASURED.memory, " %",
              f"{max(now.resident for now in result.late.values())} KiB at most")
    yield Row(f"{what}: growth in file descriptors",
              max(now.descriptors - result.early[pod].descriptors for pod, now in result.late.items()), MEASURED.descriptors)
    yield Row(f"{what}: longest time without a reply", result.worst("longest_silence_ms"), PAUSED_MS, " ms")
    yield Row(f"{what}: longest time without a BGP route", result.unrouted_ms, MEASURED.silent_ms, " ms")
    yield Row(f"{what}: longest split brain", result.worst("longest_double_ms"), MEASURED.double_ms, " ms")
    yield Row(f"{what}: API writes for each operation", sum(result.written.values()) / max(result.calm_count, 1), MEASURED.writes)
