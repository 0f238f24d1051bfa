# SPDX-License-Identifier: Apache-2.0
"""Runs churn.py for a few minutes ($SOAK_S seconds, $SOAK_SEED); `make bench` runs it for an hour. No Service may lose or share its IP, no
IP may be unreachable for long, memory and file descriptors must not grow, and API writes must stay bounded."""

import os
from collections.abc import Iterator

import pytest

from test.cluster.churn import GRACE_S, TESTED, soak
from test.cluster.cluster import Cluster

SECONDS = float(os.environ.get("SOAK_S", "300"))
SEED = int(os.environ.get("SOAK_SEED", "1"))  # fixed here; `make bench` uses a random seed


@pytest.fixture(scope="module")
def shared_cluster() -> Iterator[Cluster]:
    """A separate cluster whose grace period keeps every node Ready."""
    with Cluster(GRACE_S) as c:
        yield c


def test_soak_stays_within_bounds(cluster: Cluster) -> None:
    print(f"SOAK_SEED={SEED}")
    result = soak(cluster, SEED, SECONDS * 0.4, SECONDS * 0.6)
    print(result)
    assert result.ips_after == result.ips_before
    assert result.unrouted_ms < TESTED.silent_ms
    for a in result.lan.values():
        assert a["longest_silence_ms"] < TESTED.silent_ms and a["longest_double_ms"] < TESTED.double_ms, a
    assert result.aftermath and all(seen.is_harmless(TESTED.silent_ms / 1000) for seen in result.aftermath), result.aftermath
    for pod, now in result.late.items():
        then = result.early[pod]
        assert now.own - then.own < then.resident * TESTED.memory / 100 + 512, (pod, then, now)
        assert now.descriptors <= then.descriptors + TESTED.descriptors, (pod, then, now)
    assert sum(result.written.values()) < TESTED.writes * result.calm_count + 60, result.written
