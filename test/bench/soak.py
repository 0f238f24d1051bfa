# SPDX-License-Identifier: Apache-2.0
"""An hour ($SOAK_S seconds) of churn on a whole cluster: test/cluster/churn.py, which also says within what bounds. $SOAK_SEED does
the same things again."""
from __future__ import annotations

import os
import random
from collections.abc import Iterator

from test.bench.row import Row
from test.cluster.churn import GRACE_S, MEASURED, soak
from test.cluster.cluster import Cluster

SECONDS = float(os.environ.get("SOAK_S", "3600"))
SEED = int(os.environ.get("SOAK_SEED", "0")) or random.randrange(1 << 32)
TENTH_MINUTE = 600.0


def bench() -> Iterator[Row]:
    print(f"   SOAK_SEED={SEED}", flush=True)  # now, since it may end early
    rough = min(TENTH_MINUTE, SECONDS / 3)
    with Cluster(GRACE_S) as cluster:
        said = soak(cluster, SEED, rough, SECONDS - rough)
    print(said, flush=True)
    what = f"soak of {SECONDS / 60:.0f} minutes, seed {SEED}"
    done = sum(said.done.values())
    yield Row(f"{what}: addresses changed", sum(said.begun[n] != said.ended[n] for n in said.begun), 0, "", f"{done} things done")
    yield Row(f"{what}: memory of a program since minute {rough / 60:.0f}", said.growth(), MEASURED.memory, " %",
              f"{max(now.resident for now in said.late.values())} KiB at most")
    yield Row(f"{what}: descriptors more", max(now.descriptors - said.early[pod].descriptors for pod, now in said.late.items()),
              MEASURED.descriptors)
    yield Row(f"{what}: nobody answers, the longest", said.worst("longest_silence_ms"), MEASURED.silent_ms, " ms")
    yield Row(f"{what}: two answer, the longest", said.worst("longest_double_ms"), MEASURED.double_ms, " ms")
    yield Row(f"{what}: writes for each thing done", sum(said.written.values()) / max(said.calm, 1), MEASURED.writes)
